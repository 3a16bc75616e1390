/*
 * spare_limit.c - the greatest age of a spare connection to one provider.
 *
 * A request that crosses the server's FIN has an unknown outcome, so a spare
 * must be used well before the server's timeout, which is usually 10 s or more.
 * When one worker sees a shorter timeout, all must know, including those that
 * start later.  The size of a file is the age in milliseconds at which a spare
 * was closed: one system call reads or writes it, and no lock is needed.
 *
 * Callers in lock-step could all meet a short timeout at once.  So a second
 * file has the greatest age at which a spare was seen open.  Only the holder of
 * its lock goes beyond that age, so a short timeout parks at most one request,
 * unless a worker stalls between taking its spare and sending on it.
 */
#include "transfer/spare_limit.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/scope.h"

#define SPARE_CLOSED_MS		10000	/* assumed until one is closed sooner */
#define SPARE_SHORTEST_MS	250
#define SPARE_REMEMBER_S	86400
#define SPARE_PROVEN		"%s.open"

/* Applies to this process if the file cannot be written. */
static int64_t	unwritten_ms = SPARE_CLOSED_MS;

static int64_t
known_closed_ms(const char *path)
{
	struct stat st;

	if (stat(path, &st) != 0 ||
	    time(NULL) - st.st_mtime >= SPARE_REMEMBER_S)
		return unwritten_ms;
	return MIN(st.st_size, unwritten_ms);
}

int64_t
spare_limit_ms(const char *path)
{
	const int64_t limit_ms = known_closed_ms(path) / 2;

	return limit_ms < SPARE_SHORTEST_MS ? 0 : limit_ms;
}

void
spare_limit_lower(const char *path, int64_t closed_ms)
{
	closed_ms = MAX(closed_ms, 1);
	if (closed_ms >= known_closed_ms(path))
		return;

	SCOPED_FD int fd = open(path,
	    O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);

	if (fd == -1 || ftruncate(fd, (off_t)closed_ms) == -1) {
		log_warn("cannot write %s", path);
		unwritten_ms = closed_ms;
	}
	log_info("a spare connection was closed after %lld ms: spares are kept "
	    "for %lld ms, for a day or until %s is removed",
	    (long long)closed_ms, (long long)spare_limit_ms(path), path);
}

int64_t
spare_limit_proven_ms(const char *path)
{
	char name[PATH_MAX];
	struct stat st;

	(void)snprintf(name, sizeof(name), SPARE_PROVEN, path);
	if (stat(name, &st) != 0 ||
	    time(NULL) - st.st_mtime >= SPARE_REMEMBER_S)
		return 0;
	return st.st_size;
}

static int
open_proven(const char *path)
{
	char name[PATH_MAX];

	(void)snprintf(name, sizeof(name), SPARE_PROVEN, path);
	return open(name, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
}

/* A race or a failure leaves a lower age, which only costs handshakes. */
void
spare_limit_prove(const char *path, int64_t open_ms)
{
	SCOPED_FD int fd = open_proven(path);

	if (fd == -1 || ftruncate(fd, (off_t)open_ms) == -1)
		log_debug("cannot write " SPARE_PROVEN, path);
}

int
spare_limit_try(const char *path)
{
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
	int fd = open_proven(path);

	if (fd != -1 && fcntl(fd, F_OFD_SETLK, &lock) == -1)
		fd_close(&fd);
	return fd;
}

/*
 * spare_limit.c - the greatest age of a spare connection to one provider.
 *
 * A request that crosses the server's FIN has an unknown outcome, so a spare
 * must be used well before the server's timeout, which is usually 10 s or more.
 * When one worker sees a shorter timeout, all must know, including those that
 * start later.  The size of a file is the age in milliseconds at which a spare
 * was closed: one system call reads or writes it, and no lock is needed.
 */
#include "common/transfer/spare_limit.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "common/log.h"

#define SPARE_CLOSED_MS		10000	/* assumed until one is closed sooner */
#define SPARE_SHORTEST_MS	250
#define SPARE_REMEMBER_S	86400

/* Applies to this process if the file cannot be written. */
static int64_t	unwritten_ms = SPARE_CLOSED_MS;

static int64_t
known_closed_ms(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && st.st_size < unwritten_ms &&
	    time(NULL) - st.st_mtime < SPARE_REMEMBER_S ? st.st_size :
	    unwritten_ms;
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
	int fd = -1;

	if (closed_ms < 1)
		closed_ms = 1;
	if (closed_ms >= known_closed_ms(path))
		return;
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
	if (fd == -1 || ftruncate(fd, (off_t)closed_ms) == -1) {
		log_warn("cannot write %s", path);
		unwritten_ms = closed_ms;
	}
	if (fd != -1)
		(void)close(fd);
	log_info("a spare connection was closed after %lld ms: spares are kept "
	    "for %lld ms, for a day or until %s is removed",
	    (long long)closed_ms, (long long)spare_limit_ms(path), path);
}

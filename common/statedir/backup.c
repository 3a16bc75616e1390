/*
 * backup.c - copies of the paid files that local programs are working on.
 *
 * The copy of artifacts/TASK.ATTEMPT/NAME is work/TASK.ATTEMPT@DIGEST@NAME.
 * Any process can restore it from that name, and a purge of the task removes
 * it.  Its mode is 0 until it is complete.
 *
 * Concurrent runs share one copy, since a later run may find the file damaged
 * already.  Each copy has two bytes in work/.lock: every run that uses it holds
 * a read lock on the first, and the second is a mutex.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "common/statedir/backup.h"

#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <linux/fs.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/sha256.h"

#define NO_DIGEST	"none"
/* A program may have left a link or a FIFO in the file's place. */
#define READ_FLAGS	(O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)

enum { FREE_SHARE = 4, PIECE = 65536, LOCK_PAUSE_MS = 10 };

struct copy {
	char	path[PATH_MAX];
	char	dir[PATH_MAX];		/* of the original */
	char	original[PATH_MAX];
	char	sha256[SHA256_TEXT];	/* or NO_DIGEST */
	off_t	users, mutex;		/* offsets in the lock file */
};

/* False if the name is not that of a copy. */
static bool
parse_name(const struct backup *b, const char *name, struct copy *c)
{
	const char	*first = strchr(name, '@'), *last = strrchr(name, '@');
	uint64_t	 hash = 0;
	int		 len;

	if (first == last || strchr(name, '/') != NULL)
		return false;
	for (const char *at = name; *at != '\0'; at++)
		hash = hash * 131 + (uint8_t)*at;
	c->users = (off_t)(hash & (UINT64_MAX >> 3)) * 2;
	c->mutex = c->users + 1;
	(void)snprintf(c->sha256, sizeof(c->sha256), "%.*s",
	    (int)(last - first - 1), first + 1);
	(void)snprintf(c->dir, PATH_MAX, "%s/artifacts/%.*s", b->state_dir,
	    (int)(first - name), name);
	len = snprintf(c->original, PATH_MAX, "%s/%s", c->dir, last + 1);
	if (len >= PATH_MAX)
		return false;
	len = snprintf(c->path, PATH_MAX, "%s/work/%s", b->state_dir, name);
	return len < PATH_MAX;
}

static void
beat(const struct backup *b)
{
	if (b->on_busy != NULL)
		b->on_busy(b->arg);
}

/* It polls, because a worker must send heartbeats while it waits. */
static int
set_lock(const struct backup *b, off_t at, short type)
{
	struct flock	lock = { .l_type = type, .l_start = at, .l_len = 1 };

	while (fcntl(b->lock, F_OFD_SETLK, &lock) == -1) {
		if (errno != EAGAIN && errno != EACCES)
			return PO_EIO;
		beat(b);
		(void)poll(NULL, 0, LOCK_PAUSE_MS);
	}
	return 0;
}

static bool
has_other_users(const struct backup *b, const struct copy *c)
{
	struct flock	lock = { .l_type = F_WRLCK, .l_start = c->users,
			    .l_len = 1 };

	if (fcntl(b->lock, F_OFD_GETLK, &lock) == -1)
		return true;
	return lock.l_type != F_UNLCK;
}

/* Takes the lock of sweep_host().  Returns a descriptor to close, or -1. */
static int
lock_out_purges(const struct backup *b)
{
	char	path[PATH_MAX];
	int	fd;

	(void)snprintf(path, sizeof(path), "%s/receipts", b->state_dir);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	while (fd != -1 && fd_lock(fd) == PO_EBUSY) {
		beat(b);
		(void)poll(NULL, 0, LOCK_PAUSE_MS);
	}
	return fd;
}

/* Creates a file like `from`.  Unless it is a reflink, it counts in *room. */
static int
duplicate(const struct backup *b, int from, const char *path, uint64_t *room)
{
	struct stat st;

	if (fstat(from, &st) == -1)
		return PO_EIO;

	SCOPED_FD int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
	    0);
	int rc;

	if (to == -1)
		return PO_EIO;
	if (ioctl(to, FICLONE, from) == 0)
		rc = 0;
	else if ((uint64_t)st.st_size > *room)
		rc = PO_ERANGE;
	else {
		*room -= (uint64_t)st.st_size;
		rc = fd_copy(from, 0, st.st_size, to, b->on_busy, b->arg);
	}
	if (rc == 0) {
		/* An application may read results through their group. */
		(void)!fchown(to, (uid_t)-1, st.st_gid);
		if (fchmod(to, st.st_mode & ACCESSPERMS) == 0)
			return 0;
		rc = PO_EIO;
	}
	(void)unlink(path);
	return rc;
}

static int
sync_file(const char *path)
{
	SCOPED_FD int fd = open(path, READ_FLAGS);

	if (fd == -1 || fsync(fd) != 0)
		return PO_EIO;
	return 0;
}

/* Comparing the bytes is cheaper than a digest, and safer than a timestamp. */
static bool
is_unchanged(const struct backup *b, const struct copy *c, int copy)
{
	SCOPED_FD int fd = open(c->original, READ_FLAGS);

	if (fd == -1)
		return false;
	for (off_t at = 0;;) {
		char saved[PIECE], found[PIECE];
		const ssize_t n = pread(copy, saved, PIECE, at);
		const ssize_t m = pread(fd, found, PIECE, at);

		beat(b);
		if (n < 0 || n != m || memcmp(saved, found, (size_t)n) != 0)
			return false;
		if (n == 0)
			return true;
		at += n;
	}
}

/* Never writes into the damaged file, which may be linked to an output. */
static int
replace_original(const struct backup *b, const struct copy *c, int copy)
{
	uint64_t	room = UINT64_MAX;
	char		part[PATH_MAX + 16];
	int		rc = fd_mkdir_p(c->dir, 0750);

	if (rc != 0)
		return rc;
	if (access(c->dir, R_OK | W_OK | X_OK) == -1)
		(void)chmod(c->dir, 0750);
	if (fd_remove_tree(c->original) != 0)
		return PO_EIO;
	/* A rename also works if the program has filled the disk. */
	if (!has_other_users(b, c)) {
		if (rename(c->path, c->original) == 0)
			return 0;
	}
	(void)snprintf(part, sizeof(part), "%s.restored.part", c->original);
	(void)unlink(part);
	rc = duplicate(b, copy, part, &room);
	if (rc != 0)
		return rc;
	return rename(part, c->original) == 0 ? 0 : PO_EIO;
}

/* PO_EINVAL: the copy has another digest.  PO_ENOENT: it was purged. */
static int
restore(const struct backup *b, const struct copy *c, int copy)
{
	char sum[SHA256_TEXT] = NO_DIGEST;
	int rc = 0;

	if (strcmp(c->sha256, NO_DIGEST) != 0)
		rc = sha256_file(copy, b->on_busy, b->arg, sum);
	if (rc != 0)
		return rc;
	if (strcmp(sum, c->sha256) != 0)
		return PO_EINVAL;

	[[maybe_unused]] SCOPED_FD int purges = lock_out_purges(b);

	if (access(c->path, F_OK) == -1)
		return errno == ENOENT ? PO_ENOENT : PO_EIO;
	if ((rc = replace_original(b, c, copy)) != 0)
		return rc;
	if ((rc = sync_file(c->original)) != 0)
		return rc;
	return fd_sync_dir(c->dir);
}

/* Returns false if the copy must stay for another try. */
static bool
restore_and_warn(const struct backup *b, const struct copy *c, int copy)
{
	char	task[32] = "";
	int	rc;

	if (b->task != 0)
		(void)snprintf(task, sizeof(task), "task=%llu ",
		    (unsigned long long)b->task);
	rc = restore(b, c, copy);
	if (rc == 0)
		log_warnx("%srestored the paid file %s, which a local program "
		    "had changed or removed; programs should only read their "
		    "parents' files", task, c->original);
	else if (rc == PO_EINVAL)
		log_warnx("%scannot restore the paid file %s: its copy does "
		    "not have the recorded digest", task, c->original);
	else if (rc != PO_ENOENT) {
		log_warnx("%scannot restore the paid file %s from %s: %s; this "
		    "is retried", task, c->original, c->path, po_strerrno(rc));
		return false;
	}
	return true;
}

/* Repairs the original, and deletes an unused copy.  Needs the mutex. */
static void
settle(const struct backup *b, const struct copy *c)
{
	struct stat st;

	if (lstat(c->path, &st) == -1)
		return;
	if ((st.st_mode & ACCESSPERMS) == 0) {
		(void)unlink(c->path);
		return;
	}

	SCOPED_FD int copy = open(c->path, READ_FLAGS);

	if (copy == -1)
		return;
	if (!is_unchanged(b, c, copy) && !restore_and_warn(b, c, copy))
		return;
	if (!has_other_users(b, c))
		(void)unlink(c->path);
}

/* Needs the mutex.  A missing original is left for the program to report. */
static void
save(struct backup *b, const struct copy *c)
{
	SCOPED_FD int from = open(c->original, READ_FLAGS);
	int rc = PO_EIO;

	if (from == -1 && errno == ENOENT)
		return;
	if (from != -1)
		rc = duplicate(b, from, c->path, &b->room);
	/* Without a digest, damage from a power failure would not show. */
	if (rc == 0 && strcmp(c->sha256, NO_DIGEST) == 0)
		rc = sync_file(c->path);
	if (rc != 0) {
		const char *why = po_strerrno(rc);

		if (rc == PO_ERANGE)
			why = "the copies would take over a quarter of the "
			    "free space";
		log_warnx("task=%llu runs without a copy of the paid file %s: "
		    "%s", (unsigned long long)b->task, c->original, why);
		return;
	}
	/* A purge that ran meanwhile may have missed the new copy. */
	if (access(c->dir, F_OK) == -1 && errno == ENOENT)
		(void)unlink(c->path);
}

int
backup_open(struct backup *b)
{
	char		path[PATH_MAX];
	struct statvfs	fs;

	(void)snprintf(path, sizeof(path), "%s/work/.lock", b->state_dir);
	b->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
	if (b->lock == -1)
		return PO_EIO;
	/* Some file systems report no size. */
	b->room = UINT64_MAX;
	if (fstatvfs(b->lock, &fs) == 0 && fs.f_blocks > 0)
		b->room = (uint64_t)fs.f_bavail * fs.f_frsize / FREE_SHARE;
	return 0;
}

int
backup_add(struct backup *b, const char *name, const char *sha256)
{
	const size_t	  len = strcspn(name, "/");
	char		**names;
	struct copy	  c;
	int		  rc;

	/* Only a result that a person has supplied can have such a name. */
	if (name[len] == '\0' || strpbrk(name + len + 1, "/@") != NULL)
		return 0;
	names = mem_grow(b->names, b->count + 1, sizeof(*names));
	if (names == NULL)
		return PO_ENOMEM;
	b->names = names;
	names[b->count] = mem_printf("%.*s@%s@%s", (int)len, name,
	    text_or(sha256, NO_DIGEST), name + len + 1);
	if (names[b->count] == NULL)
		return PO_ENOMEM;
	b->count++;
	if (!parse_name(b, names[b->count - 1], &c))
		return 0;
	rc = set_lock(b, c.mutex, F_WRLCK);
	if (rc != 0)
		return rc;
	settle(b, &c);
	rc = set_lock(b, c.users, F_RDLCK);
	if (rc == 0 && access(c.path, F_OK) == -1)
		save(b, &c);
	(void)set_lock(b, c.mutex, F_UNLCK);
	return rc;
}

static void
release(const struct backup *b, const struct copy *c)
{
	if (set_lock(b, c->mutex, F_WRLCK) != 0)
		return;
	(void)set_lock(b, c->users, F_UNLCK);
	settle(b, c);
	(void)set_lock(b, c->mutex, F_UNLCK);
}

void
backup_close(struct backup *b)
{
	struct copy	c;

	for (size_t i = 0; i < b->count; i++) {
		if (parse_name(b, b->names[i], &c))
			release(b, &c);
		mem_free(b->names[i]);
	}
	mem_free(b->names);
	b->names = NULL;
	b->count = 0;
	fd_close(&b->lock);
}

void
backup_recover(const char *state_dir, void (*on_busy)(void *), void *arg)
{
	struct backup		 b = { .state_dir = state_dir, .lock = -1,
				    .on_busy = on_busy, .arg = arg };
	const struct dirent	*e;
	struct copy		 c;
	char			 path[PATH_MAX];
	DIR			*dir;

	(void)snprintf(path, sizeof(path), "%s/work", state_dir);
	dir = opendir(path);
	if (dir == NULL)
		return;
	while ((e = readdir(dir)) != NULL) {
		if (!parse_name(&b, e->d_name, &c))
			continue;
		if (b.lock == -1 && backup_open(&b) != 0)
			break;
		if (!has_other_users(&b, &c))
			release(&b, &c);
	}
	(void)closedir(dir);
	backup_close(&b);
}

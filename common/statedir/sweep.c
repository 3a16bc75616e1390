/*
 * sweep.c - removes this host's copies of purged tasks.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "common/statedir/sweep.h"

#include <sys/file.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/receipt/redact.h"
#include "common/statedir/recording.h"

enum { RESCANS_MAX = 100 };

struct purged {
	int64_t	task, created_us;
};

struct sweep {
	const char	*state_dir;
	struct purged	*tasks;
	size_t		 count;
	bool		 has_failed, is_busy;
	bool		 has_moved;	/* a receipt, while it was listed */
};

static int
compare(const void *a, const void *b)
{
	const struct purged	*x = a, *y = b;

	return (x->task > y->task) - (x->task < y->task);
}

static bool
is_purged(int64_t task, int64_t created_us, void *arg)
{
	const struct sweep	*s = arg;
	const struct purged	*p = bsearch(&(struct purged){ task, 0 },
	    s->tasks, s->count, sizeof(*p), compare);

	return p != NULL && (created_us == 0 || created_us == p->created_us);
}

static void
fail(struct sweep *s, const char *path)
{
	if (!s->has_failed)
		log_warn("cannot purge %s", text_or(path, s->state_dir));
	s->has_failed = true;
}

/* Calls fn with the path of each entry of parent/name, then syncs it. */
static void
scan(struct sweep *s, const char *parent, const char *name,
    void (*fn)(struct sweep *, const char *))
{
	SCOPED_TEXT char *top = mem_printf("%s/%s", parent, name);

	if (top == NULL) {
		fail(s, NULL);
		return;
	}

	DIR *dir = opendir(top);

	if (dir == NULL) {
		if (errno != ENOENT && errno != ENOTDIR)
			fail(s, top);
		return;
	}
	for (const struct dirent *e; (errno = 0, e = readdir(dir)) != NULL;) {
		if (e->d_name[0] == '.')
			continue;

		SCOPED_TEXT char *path = mem_printf("%s/%s", top, e->d_name);

		if (path == NULL)
			fail(s, top);
		else
			fn(s, path);
	}
	if (errno != 0 || fsync(dirfd(dir)) == -1)
		fail(s, top);
	(void)closedir(dir);
}

/* The names of all files and directories of a task begin with "TASK.". */
static void
remove_entry(struct sweep *s, const char *path)
{
	const char	*at = strrchr(path, '/') + 1;
	int64_t		 task = num_take(&at);

	if (at[-1] == '.' && is_purged(task, 0, s) && fd_remove_tree(path) != 0)
		fail(s, path);
}

static void
redact_file(struct sweep *s, const char *path)
{
	int	rc = receipt_redact(s->state_dir, path, is_purged, s);

	if (rc == PO_ENOENT)
		s->has_moved = true;
	else if (rc == PO_EBUSY)
		s->is_busy = true;
	else if (rc != 0)
		fail(s, path);
}

static void
redact_folder(struct sweep *s, const char *path)
{
	if (strcmp(strrchr(path, '/'), "/open") != 0)
		scan(s, path, ".", redact_file);
}

/* The tasks are sorted, so those of one directory are adjacent. */
static void
sweep_recordings(struct sweep *s)
{
	char	*dir, *last = NULL;

	for (size_t i = 0; i < s->count; i++) {
		dir = recording_archive_dir(s->state_dir,
		    (uint64_t)s->tasks[i].task);
		if (dir == NULL)
			fail(s, NULL);
		else if (last == NULL || strcmp(dir, last) != 0) {
			scan(s, dir, ".", remove_entry);
			(void)rmdir(dir);	/* if it is empty */
		}
		mem_free(last);
		last = dir;
	}
	mem_free(last);
}

/* Open receipts come first, because they move to the other directories. */
static void
sweep_all(struct sweep *s)
{
	int	scans = 0;

	scan(s, s->state_dir, "artifacts", remove_entry);
	sweep_recordings(s);	/* second, because they move there */
	scan(s, s->state_dir, "work", remove_entry);
	do {
		s->has_moved = s->is_busy = false;
		scan(s, s->state_dir, "receipts/open", redact_file);
	} while (s->has_moved && ++scans < RESCANS_MAX);
	scan(s, s->state_dir, "receipts", redact_folder);
}

/* Sweeps under a lock on the receipts' directory, if that exists. */
static void
sweep_locked(struct sweep *s, const char *lock)
{
	SCOPED_FD int fd = open(lock, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if ((fd == -1 && errno != ENOENT) ||
	    (fd != -1 && flock(fd, LOCK_EX) == -1))
		fail(s, lock);
	else
		sweep_all(s);
}

int
sweep_host(const char *state_dir, const char *pending)
{
	struct sweep s = { .state_dir = state_dir };
	SCOPED_TEXT char *lock = mem_printf("%s/receipts", state_dir);
	size_t blanks = 0;

	for (size_t i = 0; pending[i] != '\0'; i++)
		blanks += pending[i] == ' ';
	s.tasks = mem_array(blanks / 2 + 1, sizeof(*s.tasks));
	(void)num_take(&pending);
	for (; s.tasks != NULL && s.count < blanks / 2; s.count++) {
		s.tasks[s.count].task = num_take(&pending);
		s.tasks[s.count].created_us = num_take(&pending);
	}
	if (s.tasks == NULL || lock == NULL)
		fail(&s, lock);
	else
		sweep_locked(&s, lock);
	mem_free(s.tasks);
	if (s.has_failed)
		return SWEEP_FAILED;
	return s.is_busy || s.has_moved ? SWEEP_BUSY : SWEEP_DONE;
}

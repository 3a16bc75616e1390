/*
 * host_lock.c - keeps two hosts from opening one state directory, also on a
 * file system whose locks are local to each.
 *
 * Whoever has the lock creates run/holder exclusively, and rewrites a counter
 * in it twice a second.  A start that finds a record watches it, unless it can
 * see that the writer has died.  A record that does not change is left over
 * from a copy, a power cut or a removed container, and is replaced.  If its
 * writer was only suspended, it notices that and stops before the new holder
 * goes on, or else as soon as it wakes up.
 *
 * The record has a line each for the pid, the machine, the host name, the PID
 * namespace, a random token and the counter.  Under the image's wrapper, a
 * seventh line has the container's name.
 */
#include "frontend/instance/site/host_lock.h"

#include <sys/param.h>
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

enum {
	BEAT_MS = 500,
	WATCH_MS = 4000,
	CONFIRM_MS = 1200,	/* for a rival to replace it, or to stop */
	SILENT_MS = 1500,	/* a shorter watch is not mentioned */
	RECENT_S = 60,		/* allows for the clocks of two hosts */
	TICK_MS = 50
};

/* A process has at most one. */
static struct {
	struct site	*site;
	char		 head[HOST_LOCK_MAX];	/* all before the counter */
	int		 dir;			/* follows a rename */
	int		 wake[2];		/* ends the thread */
	pthread_t	 thread;
	bool		 has_thread;
} own = { .dir = -1, .wake = { -1, -1 } };

static unsigned long long
pid_namespace(void)
{
	struct stat	 st = { .st_ino = 0 };

	(void)stat("/proc/self/ns/pid", &st);
	return st.st_ino;
}

/* The file is opened anew, so that a network file system revalidates it. */
static bool
read_text(int dir, char ret[HOST_LOCK_MAX])
{
	SCOPED_FD int fd = openat(dir, HOST_LOCK_FILE, O_RDONLY | O_CLOEXEC);

	ret[0] = '\0';
	if (fd == -1)
		return false;

	const ssize_t len = read(fd, ret, HOST_LOCK_MAX - 1);

	ret[MAX(len, 0)] = '\0';
	return len >= 0;
}

static void
parse(const char *text, struct host_lock *ret)
{
	char		 copy[HOST_LOCK_MAX], *next = copy;
	const char	*line[7];

	(void)strlcpy(copy, text, sizeof(copy));
	for (size_t i = 0; i < countof(line); i++)
		line[i] = text_or_empty(strsep(&next, "\n"));
	ret->pid = num_take(&line[0]);
	ret->is_foreign = strcmp(line[1], lock_owner_machine()) != 0 ||
	    (line[3][0] != '\0' &&
	    (unsigned long long)num_take(&line[3]) != pid_namespace());
	(void)strlcpy(ret->host, line[2], sizeof(ret->host));
	(void)strlcpy(ret->container, line[6], sizeof(ret->container));
	ret->beat = line[5][0] != '\0' ? num_take(&line[5]) : -1;
}

bool
host_lock_read(const char *state, struct host_lock *ret)
{
	char text[HOST_LOCK_MAX];
	SCOPED_FD int dir = open(state, O_PATH | O_CLOEXEC);
	const bool is_read = read_text(dir, text);

	parse(text, ret);
	return is_read;
}

/* Without a boot id, the machine's name begins with a blank and says little. */
static bool
has_died(const struct host_lock *c)
{
	if (c->is_foreign || lock_owner_machine()[0] == ' ')
		return false;

	SCOPED_TEXT char *dir = mem_printf("/proc/%lld", c->pid);
	SCOPED_TEXT char *text = directory_read_in(dir, "stat",
	    HOST_LOCK_MAX * 4);

	return c->pid == getpid() || text == NULL ||
	    strstr(text, ") Z ") != NULL;
}

bool
host_lock_may_be_live(const char *state)
{
	struct host_lock	 c;
	struct stat		 st;
	char			 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" HOST_LOCK_FILE, state);
	return host_lock_read(state, &c) && !has_died(&c) &&
	    stat(path, &st) == 0 && time(NULL) - st.st_mtime < RECENT_S;
}

/* Returns whether the record has changed, and is still there. */
static bool
watch(const struct site *s, const char *first, bool *ret_is_stale)
{
	const struct mono	 began = mono_now();
	char			 text[HOST_LOCK_MAX];
	bool			 is_said = false;

	while (mono_diff_ms(mono_now(), began) < WATCH_MS) {
		(void)poll(NULL, 0, TICK_MS);
		if (!read_text(own.dir, text) && errno == ENOENT)
			return false;
		if (strcmp(text, first) != 0)
			return true;
		if (!is_said && mono_diff_ms(mono_now(), began) > SILENT_MS) {
			cli_fail(s->cli, NULL, "%s was not closed; checking "
			    "for a few seconds that no other host or container "
			    "uses it", s->dir);
			is_said = true;
		}
	}
	*ret_is_stale = true;
	return false;
}

static int
refuse(const struct site *s)
{
	struct host_lock	 c;

	(void)host_lock_read(s->dir, &c);
	return lock_owner_refuse_host(s->cli, s->dir, c.host);
}

/* Returns 0 or an errno.  The pid in the lock file is for people. */
static int
create(const struct site *s)
{
	SCOPED_FD int fd = openat(own.dir, HOST_LOCK_FILE,
	    O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	char host[HOST_NAME_MAX + 1] = "";

	if (fd == -1)
		return errno;
	(void)gethostname(host, sizeof(host) - 1);
	(void)snprintf(own.head, sizeof(own.head), "%ld\n%s\n%s\n%llu\n"
	    "%08x%08x\n", (long)getpid(), lock_owner_machine(), host,
	    pid_namespace(), arc4random(), arc4random());
	if (dprintf(fd, "%s%012d\n%.127s", own.head, 0,
	    text_or_empty(getenv("PAYONCE_CONTAINER"))) < 0) {
		const int error = errno;

		(void)unlinkat(own.dir, HOST_LOCK_FILE, 0);
		return error;
	}
	if (ftruncate(s->lock_fd, 0) == 0)
		(void)dprintf(s->lock_fd, "%ld\n", (long)getpid());
	return 0;
}

/*
 * Writes the counter, and returns false if the record is no longer ours.  A
 * rival makes a new file, so a late write cannot damage its record.
 */
static bool
refresh(long long beat)
{
	SCOPED_FD int fd = openat(own.dir, HOST_LOCK_FILE, O_RDWR | O_CLOEXEC);
	char text[HOST_LOCK_MAX];
	const size_t len = strlen(own.head);
	ssize_t n;

	if (fd == -1 || (n = read(fd, text, len)) == -1)
		return errno != ENOENT;
	if ((size_t)n != len || memcmp(text, own.head, len) != 0)
		return false;
	(void)!write(fd, text, (size_t)snprintf(text, sizeof(text), "%012lld\n",
	    beat));
	return true;
}

/*
 * An orderly stop would write a checkpoint into the new holder's cluster, and
 * delete its keys.  payonced gets SIGTERM from the kernel, and saves receipts.
 */
static void
give_way(void)
{
	static const char	 why[] = "payonce: the state directory was "
				    "removed, or another host has taken it "
				    "over; stopping at once\n";
	const pid_t		 server =
				    own.site->children[CHILD_POSTGRES].pid;

	if (server > 0)
		(void)kill(server, SIGKILL);
	(void)!write(STDOUT_FILENO, why, strlen(why));
	_exit(EXIT_CODE_FATAL);
}

/* A thread, because initdb or a migration blocks the keeper for seconds. */
static void *
keep_refreshing(void *arg)
{
	struct pollfd	 wake = { own.wake[0], POLLIN, 0 };

	for (long long beat = 1; poll(&wake, 1, BEAT_MS) <= 0; beat++)
		if (!refresh(beat))
			give_way();
	return arg;
}

static int
start_thread(void)
{
	sigset_t	 all, before;
	int		 error;

	if (pipe2(own.wake, O_CLOEXEC) != 0)
		return errno;
	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&own.thread, NULL, keep_refreshing, NULL);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	own.has_thread = error == 0;
	return error;
}

/* A guest has no database, and its command has joined the site that has. */
int
host_lock_take(struct site *s)
{
	const bool		 is_guest = s->guest[0] != '\0';
	struct host_lock	 c;
	char			 text[HOST_LOCK_MAX];
	bool			 is_stale = false;
	int			 error;

	own.site = s;
	own.dir = open(s->dir, O_PATH | O_CLOEXEC);
	if (read_text(own.dir, text) || errno != ENOENT) {
		parse(text, &c);
		if (!is_guest && !has_died(&c) && watch(s, text, &is_stale))
			return refuse(s);
		if (is_guest || is_stale || has_died(&c))
			(void)unlinkat(own.dir, HOST_LOCK_FILE, 0);
	}
	if ((error = create(s)) == 0 && is_stale) {
		(void)poll(NULL, 0, CONFIRM_MS);
		error = refresh(0) ? 0 : EEXIST;
	}
	if (error == EEXIST)
		return refuse(s);
	s->is_held = error == 0;
	if (error == 0 && (is_guest || (error = start_thread()) == 0))
		return 0;
	cli_fail(s->cli, NULL, "%s/" HOST_LOCK_FILE ": %s", s->dir,
	    strerror(error));
	return EXIT_CODE_FAILED;
}

void
host_lock_release(const struct site *s)
{
	if (own.has_thread) {
		(void)!write(own.wake[1], "", 1);
		(void)pthread_join(own.thread, NULL);
		own.has_thread = false;
	}
	if (s->is_held && refresh(0))
		(void)unlinkat(own.dir, HOST_LOCK_FILE, 0);
	fd_close(&own.wake[0]);
	fd_close(&own.wake[1]);
	fd_close(&own.dir);
}

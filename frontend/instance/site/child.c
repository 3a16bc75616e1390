/*
 * child.c - a site's programs: start, restart, stop in order.
 *
 * Each runs in its own process group, so that Ctrl-C at the terminal reaches
 * their parent alone and it can stop them in order; and each gets its stop
 * signal from the kernel should the parent be killed.
 */
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

enum {
	BACKOFF_FIRST_MS = 100,
	BACKOFF_MAX_MS = 5000,
	HEALTHY_MS = 10000,	/* ran that long: the backoff starts anew */
	STOP_MS = 20000,	/* then SIGKILL */
	READY_MS = 60000,
	TICK_MS = 5,
	TAIL_BYTES = 8192,
	TAIL_LINES = 8,
	WORDS_MAX = 32
};

int
child_signals(struct site *s)
{
	sigset_t	 set;

	(void)sigemptyset(&set);
	(void)sigaddset(&set, SIGCHLD);
	(void)sigaddset(&set, SIGINT);
	(void)sigaddset(&set, SIGTERM);
	(void)sigaddset(&set, SIGHUP);
	if (sigprocmask(SIG_BLOCK, &set, NULL) == -1 ||
	    (s->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK)) ==
	    -1) {
		cli_fail(s->cli, NULL, "signalfd: %s", strerror(errno));
		return EXIT_CODE_FAILED;
	}
	return 0;
}

/* PostgreSQL gets only these variables, so it never sees a key. */
static void
reduce_environment(void)
{
	static const char *const names[] = { "PATH=", "TZ=",
	    "LD_LIBRARY_PATH=" };
	char	**to = environ;

	for (char **from = environ; from != NULL && *from != NULL; from++)
		for (size_t i = 0; i < countof(names); i++)
			if (strncmp(*from, names[i], strlen(names[i])) == 0)
				*to++ = *from;
	if (to != NULL)
		*to = NULL;
}

/* The program that this process executes gets fd under that number. */
static void
inherit(int fd, int number)
{
	if (dup2(fd, number) == -1)
		fatal("cannot set up descriptor %d", number);
	if (fcntl(number, F_SETFD, 0) == -1)
		fatal("cannot keep descriptor %d open", number);
}

/* In the child: never returns. */
static void
become(const struct site *s, const char *log_name, int death_signal,
    pid_t parent, char *command)
{
	SCOPED_TEXT char *path = mem_printf("%s/log/%s.log", s->dir, log_name);
	char *argv[WORDS_MAX + 1] = { command };
	sigset_t none;
	int in, out, n = 1, last = STDERR_FILENO;

	(void)strsep(&command, "\n");
	while (n < WORDS_MAX && (argv[n] = strsep(&command, "\n")) != NULL)
		n++;
	in = open("/dev/null", O_RDONLY);
	if (in == -1)
		fatal("cannot open /dev/null");
	out = open(path, O_WRONLY | O_CREAT | O_APPEND, 0640);
	if (out == -1)
		fatal("cannot open %s", path);
	inherit(in, STDIN_FILENO);
	inherit(out, STDOUT_FILENO);
	inherit(out, STDERR_FILENO);
	if (strcmp(log_name, "postgres") == 0 ||
	    strcmp(log_name, "initdb") == 0) {
		reduce_environment();
		/* A bundle's PostgreSQL reads ../postgresql. */
		if (chdir(s->dir) != 0)
			fatal("cannot enter %s", s->dir);
		if (chdir("run") != 0)
			fatal("cannot enter %s/run", s->dir);
		if (s->preload != NULL)
			(void)setenv("LD_PRELOAD", s->preload, 1);
		if (s->cluster_fd != -1)
			inherit(s->cluster_fd, ++last);
	}
	(void)setpgid(0, 0);
	/* a change of user ids would clear it: root has done that before */
	(void)prctl(PR_SET_PDEATHSIG, death_signal);
	if (getppid() != parent) {
		log_warnx("%s is not started: its parent has exited", log_name);
		_exit(EXIT_CODE_ORPHAN);
	}
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	closefrom(last + 1);
	(void)execv(argv[0], argv);
	(void)dprintf(STDERR_FILENO, "%s: %s\n", argv[0], strerror(errno));
	_exit(EXIT_CODE_FATAL);
}

static pid_t
spawn(const struct site *s, const char *log_name, int death_signal,
    char *command)
{
	pid_t	 parent = getpid(), pid;

	(void)fflush(stdout);
	if ((pid = fork()) == 0)
		become(s, log_name, death_signal, parent, command);
	if (pid == -1)
		cli_fail(s->cli, NULL, "fork: %s", strerror(errno));
	return pid;
}

int
child_start(struct site *s, enum child_index i, char *command)
{
	struct child	*c = &s->children[i];
	pid_t		 pid;

	if (command != c->command) {
		mem_free(c->command);
		c->command = command;
		c->backoff_ms = 0;
	}
	c->start_at = (struct mono){ 0 };
	if ((pid = spawn(s, c->name, c->stop_signal, command)) == -1)
		return EXIT_CODE_FAILED;
	c->pid = pid;
	c->started_at = mono_now();
	return 0;
}

int
child_run(const struct site *s, const char *log_name, char *command)
{
	pid_t	 pid = spawn(s, log_name, SIGKILL, command);
	int	 status;

	mem_free(command);
	if (pid == -1)
		return -1;
	while (waitpid(pid, &status, 0) == -1)
		if (errno != EINTR)
			return -1;
	return status;
}

static void
say_end(const struct site *s, const struct child *c, int status)
{
	if (s->is_quiet)
		return;
	if (WIFSIGNALED(status))
		(void)printf("%s was killed by signal %d (%s); it starts "
		    "again\n", c->name, WTERMSIG(status),
		    strsignal(WTERMSIG(status)));
	else
		(void)printf("%s ended with status %d; it starts again "
		    "(log: %s/log/%s.log)\n", c->name, WEXITSTATUS(status),
		    s->dir, c->name);
	(void)fflush(stdout);
}

/*
 * Notes when a dead program starts again.  The pause doubles: one that keeps
 * dying must not fill the disk with its log.
 */
static void
note_end(struct site *s, struct child *c, int status)
{
	c->pid = 0;
	if (mono_diff_ms(mono_now(), c->started_at) > HEALTHY_MS ||
	    c->backoff_ms == 0)
		c->backoff_ms = BACKOFF_FIRST_MS;
	else if (c->backoff_ms < BACKOFF_MAX_MS)
		c->backoff_ms *= 2;
	c->start_at = mono_add_ms(mono_now(), c->backoff_ms);
	c->restarts++;
	say_end(s, c, status);
}

static void
reap(struct site *s, struct child_end *other)
{
	pid_t	 pid;
	int	 status;
	size_t	 i;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		for (i = 0; i < CHILD_MAX; i++)
			if (s->children[i].pid == pid)
				break;
		if (i == CHILD_MAX) {
			if (other != NULL) {
				other->pid = pid;
				other->status = status;
			}
		} else if (mono_is_set(s->children[i].kill_at)) {
			s->children[i].pid = 0;
			s->children[i].kill_at = (struct mono){ 0 };
		} else {
			note_end(s, &s->children[i], status);
		}
	}
}

static void
wait_signal(struct site *s, int timeout_ms)
{
	struct signalfd_siginfo	 info;
	struct pollfd		 pfd = { .fd = s->signal_fd, .events = POLLIN };

	(void)poll(&pfd, 1, timeout_ms);	/* EINTR: we read anyway */
	while (read(s->signal_fd, &info, sizeof(info)) == (ssize_t)sizeof(info))
		if (info.ssi_signo != SIGCHLD)
			s->is_stopped = true;
}

bool
child_wait(struct site *s, int timeout_ms, struct child_end *other)
{
	struct child	*c;
	struct mono	 due;

	for (c = s->children; c < s->children + CHILD_MAX; c++) {
		due = c->pid == 0 ? c->start_at : c->kill_at;
		if (mono_is_set(due) &&
		    (timeout_ms < 0 || mono_left_ms(due) < timeout_ms))
			timeout_ms = (int)mono_left_ms(due);
	}
	wait_signal(s, timeout_ms);
	reap(s, other);
	for (enum child_index i = 0; i < CHILD_MAX; i++) {
		c = &s->children[i];
		due = c->pid == 0 ? c->start_at : c->kill_at;
		if (!mono_is_set(due) || mono_left_ms(due) > 0)
			continue;
		if (c->pid != 0 && c->stop_signal == SIGINT) {
			(void)kill(c->pid, c->stop_signal = SIGQUIT);
			c->kill_at = mono_add_ms(mono_now(), STOP_MS);
		} else if (c->pid != 0) {
			cli_fail(s->cli, NULL, "%s did not stop in time; it is "
			    "killed", c->name);
			(void)kill(c->pid, SIGKILL);
			c->kill_at = mono_add_ms(mono_now(), STOP_MS);
		} else if (s->is_stopped)
			c->start_at = (struct mono){ 0 };
		else
			(void)child_start(s, i, c->command);
	}
	return !s->is_stopped;
}

int
child_await(struct site *s, enum child_index i, unsigned int restarts,
    bool (*is_ready)(struct site *))
{
	const struct mono	 deadline = mono_add_ms(mono_now(), READY_MS);
	const struct child	*c = &s->children[i];

	restarts += c->restarts;
	while (!is_ready(s)) {
		if (c->restarts > restarts || mono_left_ms(deadline) == 0)
			return child_fail(s, c->name, "did not start");
		if (!child_wait(s, TICK_MS, NULL))
			return EXIT_CODE_FAILED;
	}
	return 0;
}

void
child_stop(struct site *s, enum child_index i)
{
	struct child	*c = &s->children[i];

	c->start_at = (struct mono){ 0 };
	/* A second SIGTERM would make payonced leave at once. */
	if (c->pid == 0 || mono_is_set(c->kill_at))
		return;
	if (!s->is_quiet) {
		(void)printf("stopping %s\n", c->name);
		(void)fflush(stdout);
	}
	(void)kill(c->pid, c->stop_signal);

	int patience_ms = STOP_MS;

	if (i == CHILD_POSTGRES)
		patience_ms = SITE_FAST_MS;
	else if (i == CHILD_SUPERVISOR && s->is_real)
		patience_ms = SITE_KILL_MS;
	c->kill_at = mono_add_ms(mono_now(), patience_ms);
}

/* The supervisor ends first: its last reports go to the database. */
void
child_stop_all(struct site *s)
{
	s->is_stopped = true;
	for (enum child_index i = CHILD_MAX; i-- > 0;) {
		child_stop(s, i);
		while (s->children[i].pid != 0)
			(void)child_wait(s, -1, NULL);
	}
}

int
child_fail(const struct site *s, const char *log_name, const char *what)
{
	SCOPED_TEXT char *path = mem_printf("%s/log/%s.log", s->dir, log_name);
	SCOPED_FD int fd = open(path, O_RDONLY | O_CLOEXEC);
	char tail[TAIL_BYTES], *p;
	const off_t size = lseek(fd, 0, SEEK_END);
	const ssize_t len = pread(fd, tail, TAIL_BYTES - 1,
	    MAX(size - TAIL_BYTES + 1, 0));
	size_t lines = 0;

	cli_fail(s->cli, NULL, "%s %s", log_name, what);
	if (len > 0) {
		tail[len] = '\0';
		for (p = tail + len; p > tail && lines <= TAIL_LINES; p--)
			lines += p[-1] == '\n';
		(void)fprintf(stderr, "  the end of %s:\n%s", path,
		    p > tail ? p + 1 : tail);
	}
	return EXIT_CODE_FAILED;
}

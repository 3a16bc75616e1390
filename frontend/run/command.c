/*
 * command.c - runs the user's command, and passes signals on to it.
 *
 * It stays in our process group, so it keeps the terminal.
 */
#include <sys/prctl.h>
#include <sys/wait.h>

#include <errno.h>
#include <signal.h>
#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/scope.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/lib/command/wait.h"
#include "frontend/run/keys.h"
#include "frontend/run/run.h"
#include "frontend/run/run_instance.h"
#include "sql/connect.h"

static const int	passed[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1,
			    SIGUSR2, SIGALRM, SIGWINCH };

static void
become(const struct cli *cli, char **argv, const sigset_t *mask, pid_t parent)
{
	/* A user may write NAME=KEY before the program, as in a shell. */
	SCOPED_TEXT char *name = hidden_keys_quote(argv[0]);
	int error;

	/* SIGKILL can be passed on only by the kernel. */
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent) {
		cli_fail(cli, NULL, "%s is not started: the run has exited",
		    name);
		_exit(CANNOT_EXECUTE);
	}
	/* A signal that is already pending must not reach our handler. */
	for (size_t i = 0; i < countof(passed); i++)
		if (signal(passed[i], SIG_DFL) == SIG_IGN)
			(void)signal(passed[i], SIG_IGN);
	(void)sigprocmask(SIG_SETMASK, mask, NULL);
	connect_restore_environment();
	(void)execvp(argv[0], argv);
	error = errno;
	cli_fail(cli, NULL, "%s: %s", name, strerror(error));
	_exit(error == ENOENT ? NOT_FOUND : CANNOT_EXECUTE);
}

/* As PID 1 we inherit the orphans.  Returns whether the command has ended. */
static bool
reap(struct attempt *a, pid_t command, int *ret_status)
{
	pid_t	 pid;
	int	 status;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0 && pid != command)
		if (pid == a->watcher)
			a->watcher = 0;
	if (pid == command)
		*ret_status = status;
	return pid != 0;
}

/*
 * A container that is being stopped will be killed in a few seconds, so a call
 * that the program still makes could be billed and lost.
 */
static void
note_signal(struct attempt *a, int sig)
{
	const bool	 was_terminated = wait_is_terminated();

	if (sig == SIGTERM || sig == SIGINT || sig == SIGHUP)
		wait_note_signal(sig);
	if (sig == SIGTERM && !was_terminated && a->own != NULL &&
	    a->own->options.is_final) {
		run_instance_halt(a->cli, a->own, a->name);
		(void)report_put(a, "?killed");
	}
}

int
command_run(struct attempt *a, char **argv, bool *ret_is_killed)
{
	const struct cli *cli = a->cli;
	const struct timespec now = { 0 };
	const pid_t parent = getpid();
	sigset_t set, before;
	siginfo_t info;
	pid_t pid;
	int status = -1;

	(void)sigemptyset(&set);
	(void)sigaddset(&set, SIGCHLD);
	for (size_t i = 0; i < countof(passed); i++)
		(void)sigaddset(&set, passed[i]);
	(void)signal(SIGCHLD, SIG_DFL);
	(void)sigprocmask(SIG_BLOCK, &set, &before);
	/* The handler may have caught one since the caller looked. */
	if (wait_is_interrupted())
		(void)raise(wait_is_terminated() ? SIGTERM : SIGINT);
	watcher_start(a);
	if ((pid = fork()) == 0) {
		if (keys_withhold(a) != 0) {
			cli_fail(a->cli, NULL, "cannot set the program's "
			    "environment: %s", strerror(errno));
			_exit(CANNOT_EXECUTE);
		}
		become(cli, argv, &a->mask, parent);
	}
	if (pid == -1)
		cli_fail(cli, NULL, "fork: %s", strerror(errno));
	*ret_is_killed = false;
	while (pid != -1 && !reap(a, pid, &status)) {
		if (sigwaitinfo(&set, &info) <= 0 || info.si_signo == SIGCHLD)
			continue;
		*ret_is_killed |= info.si_signo == SIGTERM ||
		    info.si_signo == SIGINT;
		note_signal(a, info.si_signo);
		/* The terminal sends its keys to the command as well. */
		if (info.si_code != SI_KERNEL || (info.si_signo == SIGHUP &&
		    getsid(0) == parent))
			(void)kill(pid, info.si_signo);
	}
	*ret_is_killed |= pid != -1 && WIFSIGNALED(status);
	watcher_stop(a);
	/* One that ended the command must not suppress the closing line. */
	while (sigtimedwait(&set, &info, &now) > 0)
		note_signal(a, info.si_signo);
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	return status;
}

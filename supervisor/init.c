/*
 * init.c - the init process of a container.
 *
 * When a container's main process exits, all others are killed, including
 * workers that wait for a paid response.  So the supervisor runs as a child of
 * this process, which restarts it and exits only after the last worker.
 */
#include <sys/prctl.h>
#include <sys/wait.h>

#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/log.h"
#include "common/process/exitcodes.h"
#include "supervisor/supervisor.h"

#define RESTART_S	1

struct init {
	pid_t	supervisor;	/* -1: none is running */
	int	code;
	bool	is_stopping;
	bool	has_crashed;
};

static void
note_exit(struct init *in, int status)
{
	in->supervisor = -1;
	in->has_crashed = WIFSIGNALED(status);
	if (in->has_crashed) {
		in->code = 128 + WTERMSIG(status);
		log_warnx("init: the supervisor died of signal %d",
		    WTERMSIG(status));
	} else {
		in->code = WEXITSTATUS(status);
	}
	if (in->code == EXIT_CODE_OK)
		in->is_stopping = true;
	else
		(void)alarm(RESTART_S);
}

/* Returns whether a child is left. */
static bool
reap(struct init *in)
{
	pid_t pid = 0;
	int status = 0;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		if (pid == in->supervisor)
			note_exit(in, status);
	return pid == 0;
}

/* Returns when a new supervisor is due.  A refusal to start is passed on. */
static void
watch(struct init *in, const sigset_t *set)
{
	siginfo_t info;
	int sig = 0;

	do {
		sig = sigwaitinfo(set, &info);
		if (sig == SIGTERM || sig == SIGINT)
			in->is_stopping = true;
		/* A terminal has already signaled the whole group. */
		if (in->supervisor > 0 && sig > 0 && sig != SIGCHLD &&
		    sig != SIGALRM && (sig != SIGINT ||
		    info.si_code != SI_KERNEL))
			(void)kill(in->supervisor, sig);
		if (!reap(in) && (in->is_stopping || !in->has_crashed))
			_exit(in->code);
	} while (sig != SIGALRM || in->supervisor > 0 || in->is_stopping);
}

void
init_run(void)
{
	static const int signals[] = { SIGALRM, SIGCHLD, SIGHUP, SIGINT,
	    SIGTERM, SIGUSR1 };
	struct init in = { .code = EXIT_CODE_FATAL };
	const pid_t self = getpid();
	sigset_t set, former;

	(void)sigemptyset(&set);
	for (size_t i = 0; i < countof(signals); i++)
		(void)sigaddset(&set, signals[i]);
	(void)signal(SIGCHLD, SIG_DFL);
	(void)signal(SIGPIPE, SIG_IGN);
	if (sigprocmask(SIG_BLOCK, &set, &former) != 0 ||
	    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0)
		fatal("cannot act as init");
	while ((in.supervisor = fork()) != 0) {
		if (in.supervisor == -1) {
			log_warn("init: cannot fork");
			(void)alarm(RESTART_S);
		}
		watch(&in, &set);
	}
	if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != self ||
	    sigprocmask(SIG_SETMASK, &former, NULL) != 0)
		fatalx("the init process is gone");
}

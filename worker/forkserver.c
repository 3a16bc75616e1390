/*
 * forkserver.c - forks submit workers from a process that is already set up.
 *
 * Linking the libraries and parsing the trust store cost far more time and
 * memory than a request.  The fork server does both once, and its workers share
 * the pages.  It has dropped its privileges and never reads a task or the
 * network.  Each worker installs its own seccomp and Landlock rules.
 */
#include "worker/worker.h"

#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/handoff.h"
#include "transfer/trust.h"

/*
 * Forks twice, so that the worker becomes a child of the supervisor, which is a
 * subreaper.  Returns 0 in the worker and its process id in the server.
 */
static pid_t
fork_orphan(const int channel[2])
{
	pid_t pid = fork();

	if (pid == 0) {
		if ((pid = fork()) == 0)
			return 0;
		if (fd_write_all(channel[1], &pid, sizeof(pid)) != 0)
			fatal("cannot report a new worker's process id");
		_exit(0);
	}
	while (pid != -1 && waitpid(pid, NULL, 0) == -1 && errno == EINTR)
		;
	/* The worker itself writes nothing before it has received SETUP. */
	if (pid == -1 || read(channel[0], &pid, sizeof(pid)) !=
	    (ssize_t)sizeof(pid) || pid == -1)
		fatalx("cannot fork a worker: check the limits on processes "
		    "and memory");
	return pid;
}

bool
forkserver_run(const struct worker *w, const char *ca_file)
{
	int channel[2] = { -1, -1 };
	char request = 0;
	bool is_open = true;

	if (fcntl(PROTO_FD, F_SETFL, 0) == -1)
		fatal("descriptor %d is not a channel", PROTO_FD);
	trust_warm_up(ca_file);
	setproctitle("%s fork server", w->kind);
	mem_fill_gaps();
	while (is_open && read(PROTO_FD, &request, 1) == 1) {
		pid_t pid = -1;

		if (fd_pair(channel) != 0)
			fatal("cannot create a channel for a worker");
		if ((pid = fork_orphan(channel)) != 0)
			is_open = handoff_send(PROTO_FD, &pid, sizeof(pid),
			    channel, 1) == 0;
		else if (dup2(channel[1], PROTO_FD) == -1)
			fatal("cannot take the channel");
		fd_close(&channel[0]);
		fd_close(&channel[1]);
		if (pid == 0)
			return true;
	}
	return false;
}

/*
 * fetch.c - the launcher: a small process outside the server's sandbox that
 * takes task numbers, and nothing else, and runs `payonce fetch` for each.
 * For the console it also runs `payonce parked --search`, which only reads.
 */
#include "frontend/lib/server/fetch.h"

#include <sys/socket.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "conf/conf.h"
#include "conf/snapshot.h"
#include "common/fdutil.h"
#include "common/statedir/locate.h"
#include "common/log.h"
#include "common/num.h"
#include "common/process/handoff.h"

enum { RUNNING_MAX = 8, SEARCH = 0 /* in place of a task number */ };

/* It fits the socket, so the server never waits for the command. */
#define SEARCH_IDS_MAX	(64u << 10)

static int	launcher_fd = -1;
static bool	has_store;

pid_t
fetch_spawn(const struct conf *conf, const char *task, int fd)
{
	const pid_t	 pid = fork();
	const char	*program;

	if (pid != 0)
		return pid;
	if ((program = locate_command()) != NULL &&
	    (fd == -1 || dup2(fd, STDIN_FILENO) != -1))
		(void)execl(program, program, "-c", conf->path, "fetch", task,
		    (char *)NULL);
	log_warn("cannot run payonce fetch");
	_exit(1);
}

static pid_t
search_spawn(const struct conf *conf, int fd)
{
	const pid_t	 pid = fork();
	const char	*program;

	if (pid != 0)
		return pid;
	if ((program = locate_command()) != NULL &&
	    fcntl(fd, F_SETFL, 0) != -1 && dup2(fd, STDIN_FILENO) != -1 &&
	    dup2(fd, STDOUT_FILENO) != -1)
		(void)execl(program, program, "-c", conf->path, "parked",
		    "--search", (char *)NULL);
	log_warn("cannot run payonce parked");
	_exit(1);
}

static void
launch(const struct conf *conf, bool may_search)
{
	int64_t	 id;
	char	 task[24];
	int	 fd, running = 0;

	while (handoff_receive(STDIN_FILENO, &id, sizeof(id), &fd, 1) == 0) {
		while (waitpid(-1, NULL, running < RUNNING_MAX ? WNOHANG : 0) >
		    0)
			running--;
		(void)snprintf(task, sizeof(task), "%llu",
		    (unsigned long long)id);
		if (id != SEARCH)
			running += fetch_spawn(conf, task, fd) > 0;
		else if (may_search)
			running += search_spawn(conf, fd) > 0;
		fd_close(&fd);
	}
}

void
fetch_start_launcher(const struct conf *conf, bool may_search)
{
	int	 pair[2];
	pid_t	 pid;

	has_store = conf->store.is_read;
	if (!has_store && !may_search)
		return;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == -1 ||
	    fcntl(pair[1], F_SETFL, O_NONBLOCK) == -1 || (pid = fork()) == -1)
		fatal("cannot start");
	if (pid == 0) {
		if (dup2(pair[0], STDIN_FILENO) == -1)
			fatal("the launcher cannot take its channel");
		(void)close(STDERR_FILENO + 1);
		closefrom(snapshot_is_inherited() ? SNAPSHOT_FD + 1 :
		    SNAPSHOT_FD);
		launch(conf, may_search);
		_exit(0);
	}
	fd_close(&pair[0]);
	launcher_fd = pair[1];
}

static int
order(int64_t id)
{
	int	 pair[2];

	if (launcher_fd == -1 || fd_pair(pair) != 0)
		return -1;
	if (handoff_send(launcher_fd, &id, sizeof(id), &pair[1], 1) != 0) {
		/* A confined server gets a new launcher only by a restart. */
		if (errno == EPIPE || errno == ECONNRESET)
			fatalx("the fetch launcher has died");
		fd_close(&pair[0]);
	}
	fd_close(&pair[1]);
	return pair[0];
}

int
fetch_order(const char *task)
{
	int64_t id;

	if (!has_store || num_parse_i64(task, 1, INT64_MAX, &id) != 0)
		return -1;
	return order(id);
}

int
fetch_order_search(const char *ids)
{
	const size_t len = strlen(ids);
	if (len > SEARCH_IDS_MAX)
		return -1;

	int fd = order(SEARCH);
	if (fd != -1 && (write(fd, ids, len) != (ssize_t)len ||
	    write(fd, "\n", 1) != 1))
		fd_close(&fd);
	return fd;
}

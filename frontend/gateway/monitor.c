/*
 * monitor.c - the gateway's parent process.
 *
 * It reads the configuration and owns the listening socket, but no request.  It
 * forks the server, and a relay for each free request.  On SIGHUP it forks a
 * new server on the same socket while the old one finishes its calls.  On
 * SIGTERM it waits until all servers have finished theirs.
 */
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conf/snapshot.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/handoff.h"
#include "frontend/gateway/gateway.h"
#include "frontend/lib/server/database.h"
#include "frontend/lib/server/fetch.h"
#include "transfer/trust.h"

enum { CHILDREN_MAX = 1024, CHANNEL_FD = 3 };

struct monitor {
	struct cli	*cli;
	struct service	*service;
	const char	*listen;	/* --listen, or NULL */
	struct conf	*conf;
	struct gateway	*gateway;	/* as each server begins */
	struct keys	*keys;
	int		 signal_fd;
	int		 channel;	/* from payonced, or -1 */
	int		 orders[2];	/* for relays: our end, the servers' */
	uint32_t	 listener;
	pid_t		 server;
	pid_t		 servers[CHILDREN_MAX];	/* with those that drain */
	int		 nservers;
	int		 children;
	pid_t		 parent;
	bool		 is_stopping;
};

static void
unload(struct gateway *g, struct conf *conf)
{
	if (g != NULL) {
		mem_free(g->clients.list);
		mem_free(g->served);
		keys_free_vendors(g);
		buf_done(&g->key_digests);
		mem_free(g->files);
		mem_free(g->bodies);
	}
	mem_free(g);
	conf_free(&conf);
}

/* payonced sends a snapshot before its signal.  Otherwise the old one stays. */
static void
receive_snapshot(const struct monitor *m)
{
	char	 byte;
	int	 fd;

	while (m->channel != -1 &&
	    handoff_receive(m->channel, &byte, 1, &fd, 1) == 0) {
		if (dup2(fd, SNAPSHOT_FD) == -1)
			fatal("cannot take the new configuration");
		fd_close(&fd);
	}
}

/* Replaces the configuration, or leaves everything as it is.  An exit code. */
static int
load(struct monitor *m)
{
	struct service	*s = m->service;
	struct conf	*conf = db_conf(m->cli, "correct the file",
			    "give -c FILE");
	struct gateway	*g = mem_alloc(sizeof(*g));
	const char	*former = s->listen;
	int		 rc = EXIT_CODE_FAILED;

	if (conf != NULL && g != NULL) {
		s->listen = text_or(m->listen,
		    text_or(conf->gateway.listen, GATEWAY_LISTEN));
		g->keys = m->keys;
		rc = gateway_prepare(g, m->cli, conf, s->listen,
		    m->conf != NULL);
	}
	if (rc == 0 && (m->conf == NULL || strcmp(former, s->listen) != 0))
		rc = service_bind(m->cli, s);
	if (rc != 0) {
		s->listen = former;
		unload(g, conf);
		return rc;
	}
	unload(m->gateway, m->conf);
	m->gateway = g;
	m->conf = conf;
	keys_publish(g);
	return 0;
}

static pid_t
fork_child(struct monitor *m)
{
	sigset_t	 hup;
	pid_t		 pid;

	(void)fflush(stdout);
	if ((pid = fork()) == -1)
		log_warn("cannot fork");
	else if (pid > 0)
		m->children++;
	else {
		fd_close(&m->signal_fd);
		fd_close(&m->channel);
		fd_close(&m->orders[0]);
		/* The server unblocks SIGUSR1 once it can drain. */
		(void)sigemptyset(&hup);
		(void)sigaddset(&hup, SIGHUP);
		(void)sigaddset(&hup, SIGUSR1);
		(void)sigprocmask(SIG_SETMASK, &hup, NULL);
	}
	return pid;
}

static void
start_server(struct monitor *m)
{
	struct gateway	*g = m->gateway;
	pid_t		 parent = getpid(), pid = fork_child(m);
	int		 rc;

	if (pid == 0) {
		fetch_start_launcher(m->conf, false);
		database_expect(m->cli, m->conf);
		g->monitor_fd = m->orders[1];
		(void)snprintf(g->listener, sizeof(g->listener), "%u",
		    m->listener);
		rc = service_read_login(&g->cli, m->conf, "gateway");
		if (rc == 0)
			rc = service_drop(m->cli, m->conf);
		if (rc != 0)
			exit(rc);	/* They have said why. */
		if (prctl(PR_SET_PDEATHSIG, SIGKILL) == -1)
			fatal("cannot tie the server to its monitor");
		if (getppid() != parent)
			fatalx("the server's monitor has exited");
		exit(gateway_serve(g, m->service, m->server != 0));
	}
	if (pid == -1)
		fatalx("there is no server");
	m->server = pid;
	if (m->nservers < CHILDREN_MAX)
		m->servers[m->nservers++] = pid;
}

static void
handle_message(const struct monitor *m, const char *message)
{
	if (strcmp(message, MONITOR_RELOAD) == 0)
		(void)raise(SIGHUP);
	/* `payonce ready` fails until payonced has this byte. */
	if (strcmp(message, MONITOR_SERVING) == 0 && m->channel != -1)
		(void)send(m->channel, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void
start_relay(struct monitor *m)
{
	const struct conf_provider	*p;
	struct relay_order		 order;
	size_t				 i;

	if (!relay_receive(m->orders[0], &order)) {
		handle_message(m, order.provider);
		return;
	}
	p = conf_find_provider(m->conf, order.provider);
	if (p != NULL && strncmp(provider_base(p->provider), "https", 5) == 0)
		(void)trust_load(provider_ca_file(p->provider));
	if (p != NULL && fork_child(m) == 0) {
		fd_close(&m->orders[1]);
		fd_close(&m->service->fd);
		keys_unmap(m->keys);
		relay_run(m->conf, &order);
	}
	for (i = 0; i < RELAY_FDS; i++)
		fd_close(&order.fds[i]);
}

/* The exit code once the server has ended (all, at a stop), else -1. */
static int
reap(struct monitor *m)
{
	pid_t	 pid;
	int	 status;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		m->children--;
		for (int i = 0; i < m->nservers; i++)
			if (m->servers[i] == pid)
				m->servers[i] = m->servers[--m->nservers];
		if (pid != m->server || (m->is_stopping && status == 0))
			continue;
		if (WIFEXITED(status))
			return WEXITSTATUS(status);
		log_warnx("the server died of signal %d", WTERMSIG(status));
		return EXIT_CODE_FAILED;
	}
	return m->is_stopping && m->nservers == 0 ? 0 : -1;
}

/*
 * Nobody waits after a second signal, or if payonced has died: its successor
 * needs the address.  payonced's own signal may follow one to the whole group.
 */
static void
stop(struct monitor *m)
{
	bool is_urgent = m->is_stopping;

	if (m->service->is_started)
		is_urgent = getppid() != m->parent;
	m->is_stopping = true;
	fd_close(&m->service->fd);
	for (int i = 0; i < m->nservers; i++)
		(void)kill(m->servers[i], is_urgent ? SIGUSR2 : SIGTERM);
}

static int
loop(struct monitor *m)
{
	struct pollfd		 fds[] = { { m->signal_fd, POLLIN, 0 },
				    { m->orders[0], POLLIN, 0 } };
	struct signalfd_siginfo	 sig;
	int			 rc = -1;

	while (rc == -1) {
		fds[1].events = m->children < CHILDREN_MAX ? POLLIN : 0;
		if (poll(fds, 2, -1) == -1 && errno != EINTR)
			return EXIT_CODE_FAILED;
		if (fds[1].revents != 0)
			start_relay(m);
		if (read(m->signal_fd, &sig, sizeof(sig)) != sizeof(sig))
			continue;
		if (sig.ssi_signo == SIGCHLD)
			rc = reap(m);
		else if (sig.ssi_signo != SIGHUP)
			stop(m);
		else if (!m->is_stopping) {
			/* New connections wait for the new configuration. */
			(void)kill(m->server, SIGUSR1);
			/* Revoke first, and even if the rest fails to load. */
			(void)keys_read(m->gateway);
			sandbox_key_admit(m->gateway);
			keys_publish(m->gateway);
			receive_snapshot(m);
			(void)load(m);
			start_server(m);
		}
	}
	return rc;
}

int
monitor_run(struct cli *cli, struct service *s)
{
	static const int signals[] = { SIGHUP, SIGCHLD, SIGINT, SIGTERM };
	struct monitor	 m = { .cli = cli, .service = s, .listen = s->listen,
			    .listener = arc4random_uniform(INT32_MAX),
			    .parent = getppid() };
	struct rlimit	 fds;
	sigset_t	 set;
	int		 rc;

	(void)sigemptyset(&set);
	for (size_t i = 0; i < countof(signals); i++)
		(void)sigaddset(&set, signals[i]);
	m.signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	(void)sigaddset(&set, SIGUSR1);
	if (m.signal_fd == -1 || sigprocmask(SIG_BLOCK, &set, NULL) == -1 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK,
	    0, m.orders) == -1)
		fatal("cannot start");
	if (getrlimit(RLIMIT_NOFILE, &fds) == 0) {
		fds.rlim_cur = fds.rlim_max;
		(void)setrlimit(RLIMIT_NOFILE, &fds);
	}
	m.channel = snapshot_is_inherited() ? CHANNEL_FD : -1;
	m.keys = keys_map();
	if ((rc = service_enter(cli, s)) == 0 && (rc = load(&m)) == 0) {
		start_server(&m);
		rc = loop(&m);
	}
	unload(m.gateway, m.conf);
	service_done(s);
	return rc;
}

/*
 * keeper.c - the process that manages a state directory, and its lifecycle.
 *
 * It runs in a session of its own, so that killing a command loses no response.
 * Each command that uses the instance is a member while it stays connected; a
 * buyer is a member that has brought keys.  README.md draws the states.
 */
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/evloop.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/runs.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/keeper/drain.h"
#include "frontend/instance/keeper/totals.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/lib/db/execute.h"
#include "frontend/lib/report/report.h"

enum {
	MEMBERS_MAX = 900,
	READY_FD = 3,
	REQUEST_S = 5,		/* for a request to arrive whole */
	TICK_MS = 50,
	LINGER_MS = 1000,	/* the database waits for the next command */
	DRAIN_RESTARTS = 5,	/* of a payonced that keeps failing */
	WAIT = -1		/* beside the exit codes */
};

enum state {
	STATE_DATABASE,		/* only PostgreSQL runs, and no key is stored */
	STATE_SERVING,		/* payonced runs for at least one buyer */
	STATE_DRAINING,		/* it collects the calls that buyers left */
	STATE_STOPPING,		/* it waits for sent requests, and exits */
	STATE_DOWN		/* the keeper exits */
};

struct member {
	int			 fd;
	enum instance_role	 role;
	pid_t			 pid;
	char			 run[RUN_NAME_MAX + 1];
	bool			 is_joined;
	char			 guest[GUEST_NAME_SIZE];	/* it keeps */
	bool			 is_leaving;	/* waits for us to close fd */
	bool			 is_final;	/* and for the instance's end */
	bool			 is_outside;	/* of our PID namespace */
	struct mono		 keys_until;	/* unset: while it is joined */
	bool			 uses[SDKS];	/* like plan.vendors */
	struct buf		 options;	/* see options_read() */
};

struct keeper {
	struct site	 site;
	struct conf_plan plan;
	struct drain	 drain;
	struct totals	 totals;
	struct instance	 shared;	/* a guest is a member of it */
	enum state	 state;
	struct mono	 entered_at;	/* that state */
	struct mono	 used_at;	/* by any command */
	unsigned int	 restarts;	/* payonced's, at entered_at */
	bool		 is_patient;	/* the last buyer was no gateway */
	bool		 has_console;
	struct timespec	 accounts_at;	/* of the running console's accounts */
	int		 listen_fd;
	bool		 cannot_accept;	/* The log says so already. */
	struct member	 members[MEMBERS_MAX];
	size_t		 count;
};

static void
enter(struct keeper *k, enum state state)
{
	static const char *const names[] = { "database", "serving", "draining",
	    "stopping", "down" };

	k->state = state;
	k->entered_at = mono_now();
	k->restarts = k->site.children[CHILD_SUPERVISOR].restarts;
	(void)dprintf(STDOUT_FILENO, "%lld keeper %ld: %s\n",
	    (long long)time(NULL), (long)getpid(), names[state]);
	if (state == STATE_STOPPING)
		child_stop(&k->site, CHILD_SUPERVISOR);
}

/* How many members have one of these roles, which are bits. */
static size_t
count_roles(const struct keeper *k, unsigned int roles)
{
	size_t	 n = 0;

	for (size_t i = 0; i < k->count; i++)
		n += k->members[i].is_joined &&
		    (roles & 1u << k->members[i].role) != 0;
	return n;
}

#define BUYERS	(1u << INSTANCE_RUN | 1u << INSTANCE_BATCH | \
		    1u << INSTANCE_GATEWAY)
#define VIEWERS	(1u << INSTANCE_CONSOLE | 1u << INSTANCE_GATEWAY)

/* ---- the console --------------------------------------------------------- */

static struct timespec
accounts_time(const struct site *s)
{
	char		 path[SITE_PATH_MAX];
	struct stat	 st = { .st_size = 0 };

	(void)stat(directory_path(s, "secrets/console.users", path), &st);
	return st.st_mtim;
}

static bool
is_console_up(struct site *s)
{
	const struct sockaddr_in a = { .sin_family = AF_INET,
	    .sin_port = htons((uint16_t)s->console_port),
	    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	SCOPED_FD int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	return connect(fd, (const void *)&a, sizeof(a)) == 0;
}

static int
start_console(struct keeper *k)
{
	struct site	*s = &k->site;

	if (s->console == NULL &&
	    site_add_console(s, site_find_port(CONSOLE_PORT)) != 0)
		return EXIT_CODE_FAILED;
	while (!k->has_console && s->children[CHILD_CONSOLE].pid != 0)
		(void)child_wait(s, -1, NULL);
	k->accounts_at = accounts_time(s);
	if (!k->has_console && child_start(s, CHILD_CONSOLE, mem_printf("%s\n"
	    "-c\n%s\n--listen\n127.0.0.1:%d",
	    text_or(s->place.console, "payonce-console"), s->conf,
	    s->console_port)) != 0)
		return EXIT_CODE_FAILED;
	k->has_console = true;
	return child_await(s, CHILD_CONSOLE, 2, is_console_up);
}

/* It reads its accounts only at its start. */
static void
tend_console(struct keeper *k)
{
	const struct timespec	 at = accounts_time(&k->site);
	const pid_t		 pid = k->site.children[CHILD_CONSOLE].pid;

	if (count_roles(k, VIEWERS) == 0) {
		child_stop(&k->site, CHILD_CONSOLE);
		k->has_console = false;
	} else if (memcmp(&at, &k->accounts_at, sizeof(at)) != 0 && pid > 0) {
		k->accounts_at = at;
		(void)kill(pid, SIGTERM);
	}
}

/* ---- joining ------------------------------------------------------------- */

/* Discards what this request has printed so far. */
static void
clear_said(void)
{
	(void)!ftruncate(STDERR_FILENO, 0);
	(void)lseek(STDERR_FILENO, 0, SEEK_SET);
}

static int
ask_to_wait(const char *why)
{
	clear_said();
	(void)fputs(why, stderr);
	return WAIT;
}

/* See stopped_work.sql; a NULL guest stands for all sites. */
static int
stop_work(const struct keeper *k, const char *guest)
{
	return db_execute(k->site.cli, "SELECT payonce.stop_site($1)", 1,
	    &guest);
}

/* Holds a batch's kinds until it is confirmed. */
static int
hold_kinds(const struct keeper *k)
{
	if (message_get(&k->plan.request, "cancels") != NULL)
		return instance_hold_more(k->site.cli, k->site.guest);
	return instance_hold(k->site.cli, k->site.guest);
}

static int
begin_serving(struct keeper *k, const struct member *m, struct buf *request,
    struct buf *vendors)
{
	const bool is_batch = m->role == INSTANCE_BATCH;
	int rc;

	if (site_has_former(&k->site))
		return ask_to_wait("the payonced of a killed instance is "
		    "finishing its requests");
	if ((rc = stop_work(k, k->site.guest)) != 0)
		return rc;
	rc = conf_plan_begin(&k->plan, request, &m->options, is_batch, vendors);
	if (rc == 0 && is_batch)
		rc = hold_kinds(k);
	if (drain_resume(&k->drain, rc == 0) != 0)
		rc = EXIT_CODE_FAILED;
	if (rc == 0 && conf_plan_only_replays(&k->plan))
		rc = site_start_gateway(&k->site);
	else if (rc == 0)
		rc = site_start_supervisor(&k->site);
	enter(k, rc == 0 ? STATE_SERVING : STATE_STOPPING);
	return rc;
}

/* Notes which of the plan's vendors a member has got. */
static void
note_vendors(const struct conf_plan *p, struct member *m, const char *names)
{
	for (size_t i = 0; i < p->nvendors; i++)
		m->uses[i] |= conf_lists_vendor(names, p->vendors[i].name);
}

static const char *
name_command(const struct member *m)
{
	static char text[RUN_NAME_MAX + 64];
	const char *verb = "gateway";

	if (m->role == INSTANCE_RUN)
		verb = "run ";
	else if (m->role == INSTANCE_BATCH)
		verb = "batch";
	(void)snprintf(text, sizeof(text), "`payonce %s%s` (process %ld)", verb,
	    m->run, (long)m->pid);
	return text;
}

/* A buyer that uses this vendor of the plan, or with SDKS any; or NULL. */
static const struct member *
find_buyer(const struct keeper *k, size_t vendor)
{
	for (const struct member *m = k->members; m < k->members + k->count;
	    m++)
		if (m->is_joined && m->role >= INSTANCE_RUN &&
		    (vendor == SDKS || m->uses[vendor]))
			return m;
	return NULL;
}

/* A reload lets the calls in flight end in the processes that have them. */
static int
extend_serving(struct keeper *k, const struct member *m,
    const struct buf *request, struct buf *vendors)
{
	const pid_t		 payonced =
				    k->site.children[CHILD_SUPERVISOR].pid;
	struct conf_plan	*p = &k->plan;
	bool			 is_new;
	int			 rc;

	for (size_t i = 0; i < p->nvendors; i++)
		p->vendors[i].is_used = find_buyer(k, i) != NULL;
	rc = conf_plan_extend(p, request, &m->options, vendors, &is_new);
	if (rc == CONF_PLAN_BUSY) {
		clear_said();
		(void)fprintf(stderr, "run %s awaits a response under another "
		    "key or base URL", p->busy_run);
		return WAIT;
	}
	if (is_new && payonced > 0)
		(void)kill(payonced, SIGHUP);
	return rc;
}

static int
share_serving(struct keeper *k, const struct member *m,
    const struct buf *request, struct buf *vendors)
{
	const struct member *other = find_buyer(k, SDKS);
	const bool	 is_alone = other == NULL;
	const char	*conflict =
			    conf_plan_conflict(&k->plan, request, is_alone);
	int		 rc;

	clear_said();
	/* A replay sends nothing, so it can use anybody's gateway. */
	if (message_get(request, "replays") != NULL && !is_alone &&
	    k->plan.provider == NULL && !conf_plan_only_replays(&k->plan))
		return 0;
	if (conflict != NULL && is_alone) {
		/* A command that cannot start must not end the drain. */
		if ((rc = conf_plan_check_key(&k->plan, request)) != 0)
			return rc;
		drain_suspend(&k->drain);
		enter(k, STATE_STOPPING);
		return ask_to_wait("an earlier command's requests are ending");
	}
	if (conflict != NULL && m->role == INSTANCE_BATCH)
		return ask_to_wait("another command is buying there");
	if (conflict != NULL) {
		cli_fail(k->site.cli, "wait for it to end. " SITE_OTHER_STATE,
		    "another running command uses %s %s: %s", k->site.dir,
		    conflict, name_command(other));
		return EXIT_CODE_FAILED;
	}
	if ((rc = extend_serving(k, m, request, vendors)) == 0)
		enter(k, STATE_SERVING);
	return rc;
}

static int
admit_buyer(struct keeper *k, struct member *m, struct buf *request,
    struct buf *vendors)
{
	if (options_read(&k->site, request, &m->options) != 0)
		return EXIT_CODE_FAILED;
	if (k->state == STATE_DATABASE)
		return begin_serving(k, m, request, vendors);
	return share_serving(k, m, request, vendors);
}

static int
admit(struct keeper *k, struct member *m, struct buf *request,
    struct buf *vendors)
{
	const enum instance_role role = m->role;
	char host[HOST_NAME_MAX + 1] = "";
	int rc;

	/* After an upgrade or a move, the command needs its own keeper. */
	if (!text_is_same(message_get(request, "version"), PACKAGE_VERSION) ||
	    access(k->site.place.payonced, X_OK) != 0) {
		k->site.is_stopped |= count_roles(k, ~0u) == 0;
		return ask_to_wait(MESSAGE_RELEASE);
	}
	/*
	 * Only the database can be reached from another container.  One that
	 * shares our network would lose its calls when this one ends.
	 */
	if ((role != INSTANCE_VERB || message_get(request, "guest") != NULL) &&
	    (!text_is_same(message_get(request, "machine"),
	    lock_owner_machine()) ||
	    (m->is_outside && role != INSTANCE_CONSOLE)) &&
	    gethostname(host, sizeof(host) - 1) == 0)
		return lock_owner_refuse_host(k->site.cli, k->site.dir, host);
	if (k->site.is_stopped ||
	    (role >= INSTANCE_RUN && k->state == STATE_STOPPING))
		return ask_to_wait("an earlier command's requests are ending");
	stale_keys_remove(&k->site, message_get(request, "usual"));
	if (role != INSTANCE_VERB && k->state == STATE_DATABASE &&
	    (rc = needs_seccomp(&k->site, message_get(request, "settings"),
	    message_get(request, "settings_path"))) != 0)
		return rc;
	if ((rc = postgres_await(&k->site)) != 0)
		return rc;
	totals_admit(&k->totals, &k->site, message_get(request, "usual"),
	    role == INSTANCE_BATCH);
	if (role >= INSTANCE_RUN &&
	    (rc = admit_buyer(k, m, request, vendors)) != 0)
		return rc;
	if ((VIEWERS & 1u << role) == 0)
		return 0;
	return start_console(k);
}

static void
add_holders(const struct keeper *k, struct buf *reply)
{
	for (size_t i = 0; i < k->plan.nvendors; i++) {
		const struct member *m = find_buyer(k, i);

		if (m == NULL)
			continue;
		buf_puts(reply, MESSAGE_HOLDER);
		message_add(reply, k->plan.vendors[i].name, name_command(m));
	}
}

static void
reply(const struct keeper *k, int fd, int rc, const char *vendors)
{
	SCOPED_TEXT char *key = directory_read(&k->site, "gateway.key");
	SCOPED_TEXT char *said = NULL;
	SCOPED_BUF struct buf m = { .max = MESSAGE_MAX };
	char status[16];

	(void)snprintf(status, sizeof(status), "%d", rc);
	(void)lseek(STDERR_FILENO, 0, SEEK_SET);
	(void)fd_read_all(STDERR_FILENO, MESSAGE_MAX / 2, &said, NULL);
	message_add(&m, "status", rc == WAIT ? MESSAGE_WAIT : status);
	message_add(&m, "said", said);
	message_add(&m, "version", PACKAGE_VERSION);
	message_add(&m, "origin", k->plan.origin);
	message_add(&m, "key", key);
	message_add(&m, "vendors", vendors);
	add_holders(k, &m);
	message_add(&m, "console", k->site.console);
	message_add(&m, "conninfo", k->site.conninfo);
	message_add_flag(&m, "draining", k->state == STATE_DRAINING);
	message_add_flag(&m, "serving", k->state == STATE_SERVING);
	if (buf_status(&m) == 0)
		(void)message_send(fd, &m);
}

static void
send_success(int fd)
{
	SCOPED_BUF struct buf m = { .max = MESSAGE_MAX };

	message_add(&m, "status", "0");
	(void)message_send(fd, &m);
}

/* A run that is a member brings one more key. */
static void
adopt(struct keeper *k, struct member *m, const struct buf *request)
{
	SCOPED_BUF struct buf vendors = { .max = MESSAGE_MAX };
	int rc = WAIT;

	clear_said();
	if (m->role == INSTANCE_RUN && k->state == STATE_SERVING &&
	    postgres_await(&k->site) == 0)
		rc = extend_serving(k, m, request, &vendors);
	if (rc == 0)
		note_vendors(&k->plan, m, buf_text(&vendors));
	reply(k, m->fd, rc, buf_text(&vendors));
}

/* Whether every buyer expects to be killed, and has let go of its keys. */
static bool
are_keys_released(const struct keeper *k)
{
	for (const struct member *m = k->members; m < k->members + k->count;
	    m++)
		if (m->is_joined && m->role >= INSTANCE_RUN &&
		    (!mono_is_set(m->keys_until) ||
		    mono_left_ms(m->keys_until) > 0))
			return false;
	return true;
}

/* It has waited for its own work, and nothing can be collected after it. */
static void
hear_final(struct keeper *k, struct member *m)
{
	m->is_final = true;
	if (m->role >= INSTANCE_RUN) {
		k->is_patient = false;
		if (are_keys_released(k))
			drain_remove_all_keys(&k->drain);
		/* Its closing lines must not promise a collection. */
		if (count_roles(k, BUYERS) == 0)
			(void)stop_work(k, k->site.guest);
	}
	send_success(m->fd);
}

/* Handles a request or a hangup.  A member that is done gets the fd -1. */
static void
hear(struct keeper *k, struct member *m)
{
	SCOPED_BUF struct buf request = {};
	const bool is_heard = message_receive(m->fd, &request);
	const char *role = message_get(&request, "role");
	const char *guest = message_get(&request, "guest");
	const char *run = message_get(&request, "run");
	const char *keys_ms = message_get(&request, "keys_ms");

	if (m->is_joined && message_get(&request, "adopted_at") != NULL)
		adopt(k, m, &request);
	else if (m->is_joined && keys_ms != NULL)
		m->keys_until = mono_add_ms(mono_now(), num_take(&keys_ms));
	else if (m->is_joined) {
		if (m->role >= INSTANCE_RUN) {
			k->is_patient = m->role != INSTANCE_GATEWAY;
			k->drain.leaves_jobs = message_get(&request,
			    "leaves_jobs") != NULL;
			memcpy(k->drain.run, m->run, sizeof(m->run));
		}
		/* A guest's keeper that was killed has left its work active. */
		if (m->guest[0] != '\0' && !is_heard)
			(void)stop_work(k, m->guest);
		m->is_joined = false;
		m->is_leaving = is_heard;
		if (message_get(&request, "is_final") != NULL)
			hear_final(k, m);
	} else if (role != NULL && role[0] >= '0' &&
	    role[0] <= '0' + INSTANCE_GATEWAY) {
		SCOPED_BUF struct buf vendors = { .max = MESSAGE_MAX };

		m->role = (enum instance_role)(role[0] - '0');
		(void)strlcpy(m->guest, text_or_empty(guest), sizeof(m->guest));
		(void)strlcpy(m->run, text_or_empty(run), sizeof(m->run));
		clear_said();

		const int rc = admit(k, m, &request, &vendors);

		reply(k, m->fd, rc, buf_text(&vendors));
		m->is_joined = rc == 0;
		note_vendors(&k->plan, m, buf_text(&vendors));
	} else
		m->is_leaving = false;
	if (!m->is_joined && !m->is_leaving)
		fd_close(&m->fd);
	k->used_at = mono_now();
}

static void
accept_member(struct keeper *k)
{
	struct ucred	 peer;
	socklen_t	 len = sizeof(peer);
	int		 fd = accept4(k->listen_fd, NULL, NULL, SOCK_CLOEXEC);

	if (fd == -1 && !k->cannot_accept)
		(void)dprintf(STDOUT_FILENO, "cannot accept a connection; "
		    "retrying: %s\n", strerror(errno));
	if ((k->cannot_accept = fd == -1)) {
		(void)poll(NULL, 0, EVLOOP_ACCEPT_PAUSE_MS);
		return;
	}
	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) != 0 ||
	    (peer.uid != geteuid() && peer.uid != 0)) {
		fd_close(&fd);
		return;
	}
	message_set_timeout(fd, REQUEST_S);
	k->members[k->count++] = (struct member){ .fd = fd,
	    .pid = peer.pid, .is_outside = peer.pid == 0 };
}

/* ---- the lifecycle ------------------------------------------------------- */

/* Any member but an ordinary run waits until PostgreSQL has stopped. */
static bool
is_unused(const struct keeper *k)
{
	bool	 is_awaited = false;

	for (size_t i = 0; i < k->count; i++) {
		if (!k->members[i].is_leaving)
			return false;
		is_awaited |= k->members[i].role != INSTANCE_RUN ||
		    k->members[i].is_final;
	}
	return is_awaited || mono_diff_ms(mono_now(), k->used_at) > LINGER_MS;
}

/* Asks the guests to stop, and returns whether one still needs the database. */
static bool
stop_guests(const struct keeper *k)
{
	bool	 has_guest = false;

	for (const struct member *m = k->members; m < k->members + k->count;
	    m++)
		if (m->is_joined && m->guest[0] != '\0') {
			(void)shutdown(m->fd, SHUT_WR);
			has_guest = true;
		}
	return has_guest;
}

static enum state
next_state(struct keeper *k)
{
	const struct child	*payonced = &k->site.children[CHILD_SUPERVISOR];
	const bool		 is_stopped = k->site.is_stopped;

	switch (k->state) {
	case STATE_DATABASE:
		return is_stopped || is_unused(k) ? STATE_DOWN : k->state;
	case STATE_SERVING:
		if (!is_stopped && count_roles(k, BUYERS) > 0)
			return k->state;
		if (k->is_patient && !is_stopped && drain_begin(&k->drain))
			return STATE_DRAINING;
		return STATE_STOPPING;
	case STATE_DRAINING:
		if (is_stopped ||
		    payonced->restarts - k->restarts >= DRAIN_RESTARTS ||
		    !drain_has_calls(&k->drain))
			return STATE_STOPPING;
		return k->state;
	case STATE_STOPPING:
		return payonced->pid == 0 ? STATE_DATABASE : k->state;
	default:
		return k->state;
	}
}

static void
advance(struct keeper *k)
{
	const bool	 awaits_guest = k->site.is_stopped && stop_guests(k);
	enum state	 next;

	while ((next = next_state(k)) != k->state &&
	    (next != STATE_DOWN || !awaits_guest)) {
		if (k->state == STATE_STOPPING) {
			(void)conf_plan_end(&k->plan);
			/* For reports; begin_serving() does not rely on it. */
			(void)stop_work(k, k->site.guest);
		}
		if (k->state == STATE_STOPPING && k->shared.is_joined)
			PQclear(db_try(k->site.cli, "SELECT "
			    "payonce.guest_stopped($1)", 1,
			    (const char *[]){ k->site.guest }));
		enter(k, next);
	}
	if (k->state == STATE_DRAINING)
		drain_remove_idle_keys(&k->drain);
	if (k->state == STATE_SERVING && are_keys_released(k))
		drain_remove_all_keys(&k->drain);
	if (k->has_console)
		tend_console(k);
}

/*
 * A leaving member waits for the keys' removal, but not for a long call.  A
 * batch also waits for the responses to its requests, to write them out.
 */
static void
dismiss(struct keeper *k, bool may_close)
{
	const bool	 is_settled = k->state == STATE_DATABASE ||
			    k->state == STATE_SERVING ||
			    (k->state == STATE_DRAINING && mono_diff_ms(
			    mono_now(), k->plan.is_batch ?
			    k->drain.requested_at : k->entered_at) > LINGER_MS);

	for (size_t i = k->count; i-- > 0;) {
		if (may_close && k->members[i].is_leaving && is_settled)
			fd_close(&k->members[i].fd);
		if (k->members[i].fd == -1) {
			buf_done(&k->members[i].options);
			k->members[i] = k->members[--k->count];
		}
	}
}

static void
turn(struct keeper *k)
{
	static struct pollfd	 fds[MEMBERS_MAX + 3];
	const size_t		 n = k->count;
	const struct mono	 began = mono_now();

	for (size_t i = 0; i < n; i++)
		fds[i] = (struct pollfd){ k->members[i].fd, POLLIN, 0 };
	fds[n] = (struct pollfd){ k->listen_fd, n < MEMBERS_MAX ? POLLIN : 0,
	    0 };
	fds[n + 1] = (struct pollfd){ k->site.signal_fd, POLLIN, 0 };
	fds[n + 2] = (struct pollfd){ k->shared.is_joined &&
	    !k->site.is_stopped ? k->shared.fd : -1, POLLIN, 0 };
	(void)poll(fds, n + 3, TICK_MS);
	k->site.is_stopped |= fds[n + 2].revents != 0;
	(void)child_wait(&k->site, 0, NULL);
	/* A command that has ended must not be in the way of the next one. */
	for (size_t i = 0; i < n; i++)
		if (fds[i].revents != 0 && k->members[i].is_joined) {
			hear(k, &k->members[i]);
			fds[i].revents = 0;
		}
	for (size_t i = 0; i < n; i++)
		if (fds[i].revents != 0)
			hear(k, &k->members[i]);
	if (fds[n].revents != 0)
		accept_member(k);
	dismiss(k, false);
	advance(k);
	/* A command's next report must have what it has changed. */
	totals_update(&k->totals, &k->site, !mono_is_before(k->used_at,
	    began) || !mono_is_before(k->entered_at, began));
	dismiss(k, true);
}

/* tar would warn of it. */
static void
remove_socket(const struct site *s)
{
	char	 path[SITE_PATH_MAX];

	(void)unlink(directory_path(s, "run/" MESSAGE_SOCKET, path));
}

static int
start_listening(struct keeper *k)
{
	struct sockaddr_un	 address = { .sun_family = AF_UNIX };

	(void)snprintf(address.sun_path, sizeof(address.sun_path),
	    "%s/" MESSAGE_SOCKET, k->site.run_dir);
	(void)unlink(address.sun_path);
	k->listen_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (k->listen_fd != -1 && bind(k->listen_fd, (void *)&address,
	    sizeof(address)) == 0 && listen(k->listen_fd, MEMBERS_MAX) == 0)
		return 0;
	cli_fail(k->site.cli, NULL, "%s: %s", address.sun_path,
	    strerror(errno));
	return EXIT_CODE_FAILED;
}

/*
 * Lets go of the first command's terminal and pipes.  From now on stdout is the
 * log, and stderr collects the text for the next reply.
 */
static int
detach(const struct site *s)
{
	char	 path[SITE_PATH_MAX];
	int	 fds[] = { open("/dev/null", O_RDONLY), open(directory_path(s,
		    "log/keeper.log", path), O_WRONLY | O_CREAT | O_APPEND,
		    0600), memfd_create("said", 0) };
	int	 rc = 0;

	for (int i = 0; i < 3; i++) {
		if (rc == 0 && dup2(fds[i], i) == -1) {
			cli_fail(s->cli, NULL, "cannot open %s", path);
			rc = EXIT_CODE_FAILED;
		}
		if (fds[i] > STDERR_FILENO)
			fd_close(&fds[i]);
	}
	(void)!chdir("/");
	return rc;
}

static int
start_database(struct keeper *k)
{
	int rc;

	/* A guest learns its database only now, and rewrites payonce.conf. */
	if (k->site.guest[0] != '\0') {
		if ((rc = guest_start(&k->site, &k->shared)) != 0)
			return rc;
		return conf_plan_end(&k->plan);
	}
	needs_local_disk(&k->site);
	if ((rc = guest_refuse_stray(&k->site)) != 0)
		return rc;
	if ((rc = postgres_start(&k->site)) != 0)
		return rc;
	if ((rc = drain_learn_expiry(&k->site)) != 0)
		return rc;
	return stop_work(k, NULL);
}

static int
start(struct keeper *k, const char *state)
{
	int rc;

	if ((rc = site_open(&k->site, state)) != 0)
		return rc;
	if ((rc = conf_plan_end(&k->plan)) != 0)
		return rc;
	if ((rc = start_database(k)) != 0)
		return rc;
	if ((rc = start_listening(k)) != 0)
		return rc;
	return detach(&k->site);
}

int
instance_keep(struct cli *cli, const char *state)
{
	static struct keeper k;

	(void)signal(SIGPIPE, SIG_IGN);
	k.site = site_new(cli);
	k.site.is_real = k.site.is_quiet = true;
	k.plan.site = &k.site;
	k.drain.plan = &k.plan;
	k.listen_fd = -1;

	const int rc = start(&k, state);

	(void)!write(READY_FD, rc == 0 || k.site.is_taken ? "" : "F", 1);
	(void)close(READY_FD);
	k.used_at = mono_now();
	if (rc == 0) {
		network_remove_certificates(&k.site);
		enter(&k, STATE_DATABASE);
		while (k.state != STATE_DOWN)
			turn(&k);
	}
	if (k.listen_fd != -1)
		remove_socket(&k.site);
	fd_close(&k.listen_fd);
	drain_done(&k.drain);
	totals_done(&k.totals);
	site_close(&k.site);
	instance_leave(&k.shared);
	/* Members can tell this end from a kill. */
	for (size_t i = 0; i < k.count; i++)
		if (k.members[i].is_joined)
			send_success(k.members[i].fd);
	return rc;
}

/*
 * control.c - the control socket, run_dir/payonced.sock: an operator on this
 * host asks for the state, a reload or a drain and reads the answer.
 *
 * Owns the socket and its few clients.  Only root and the user that payonced
 * runs as may ask: the file's mode keeps others out, and the kernel's word
 * about the peer (SO_PEERCRED, unix(7)) is looked at where the mode was
 * changed.  A request is one short line; who sends more, or nothing for some
 * seconds, is let go.  What was asked is done in the turn, not in the event.
 */
#include "common/process/control.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/listener.h>

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "supervisor/supervisor.h"

#define CONTROL_CLIENTS_MAX	8
#define CONTROL_ANSWER_MAX	((size_t)1 << 20)
#define CONTROL_PATIENCE_MS	5000
#define CONTROL_REST_MS		1000	/* without a descriptor */
#define CONTROL_RECHECK_MS	10	/* while a service starts */

enum control_client_state {
	CLIENT_READING,		/* until its line is here, or a few seconds */
	CLIENT_ASKED,		/* until the end of the turn */
	CLIENT_RELOADING,	/* until the new database was tried */
	CLIENT_ANSWERED,	/* until it has read, or a few seconds */
	CLIENT_DRAINING		/* until we end */
};

struct control_client {
	TAILQ_ENTRY(control_client)	 link;
	struct control			*control;
	struct bufferevent		*bev;
	enum control_client_state	 state;
	enum control_verb		 verb;	/* asked for */
	struct ucred			 peer;
};

struct control {
	struct super			*super;
	struct evconnlistener		*listener;
	struct sockaddr_un		 address;
	TAILQ_HEAD(, control_client)	 clients;
	unsigned int			 nclients;
	struct mono			 rests_until;	/* unset: it hears */
};

static int	control_listen(struct control *);
static void	control_on_accept(struct evconnlistener *, evutil_socket_t,
		    struct sockaddr *, int, void *);
static void	control_on_error(struct evconnlistener *, void *);
static void	control_on_read(struct bufferevent *, void *);
static void	control_on_written(struct bufferevent *, void *);
static void	control_on_event(struct bufferevent *, short, void *);
static void	control_refuse(struct control_client *, const char *);
static void	control_answer(struct control_client *, const char *text,
		    size_t len);
static void	control_do(struct control_client *);
static void	control_client_free(struct control_client *);

/* Without it signals still do the same: no reason not to start. */
void
control_open(struct super *super)
{
	struct control *c = mem_alloc(sizeof(*c));
	int fd = -1;

	if (c == NULL)
		return;
	c->super = super;
	TAILQ_INIT(&c->clients);
	if (control_address(super->conf->run_dir, &c->address) != 0) {
		log_info("no control socket: the path of run_dir %s is too "
		    "long for one; signals do the same",
		    super->conf->run_dir);
		mem_free(c);
		return;
	}
	fd = control_listen(c);
	if (fd != -1)
		c->listener = evconnlistener_new(super->base,
		    control_on_accept, c, LEV_OPT_CLOSE_ON_FREE |
		    LEV_OPT_CLOSE_ON_EXEC, 0, fd);
	if (c->listener == NULL) {
		log_warn("continuing without the control socket %s",
		    c->address.sun_path);
		fd_close(&fd);
		mem_free(c);
		return;
	}
	evconnlistener_set_error_cb(c->listener, control_on_error);
	super->control = c;
}

/* A file that nobody answers at is left from a process that was killed. */
static int
control_listen(struct control *c)
{
	const struct sockaddr *sa = (const void *)&c->address;
	mode_t mask = 0;
	int fd = -1, rc = 0;

	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd == -1)
		return -1;
	if (connect(fd, sa, sizeof(c->address)) == 0) {
		errno = EADDRINUSE;
		goto fail;
	}
	if (errno == ECONNREFUSED && unlink(c->address.sun_path) != 0)
		goto fail;
	mask = umask(0177);
	rc = bind(fd, sa, sizeof(c->address));
	(void)umask(mask);	/* cannot fail */
	if (rc == 0 && listen(fd, CONTROL_CLIENTS_MAX) == 0)
		return fd;
fail:
	fd_close(&fd);
	return -1;
}

void
control_close(struct super *super, bool is_done)
{
	struct control *c = super->control;
	struct control_client *cl = NULL;
	const char *last = super->is_retired ? "retired: this host can be "
	    "removed\n" CONTROL_DONE "\n" : CONTROL_DONE "\n";

	if (c == NULL)
		return;
	/* the last words: no turn follows, and the kernel keeps a few bytes */
	while ((cl = TAILQ_FIRST(&c->clients)) != NULL) {
		if (is_done && cl->state == CLIENT_DRAINING &&
		    (super->is_retired || (cl->verb == CONTROL_DRAIN &&
		    !super->conf->retires_on_stop)))
			(void)send(bufferevent_getfd(cl->bev), last,
			    strlen(last), MSG_NOSIGNAL);
		control_client_free(cl);
	}
	evconnlistener_free(c->listener);
	(void)unlink(c->address.sun_path);	/* a stale one is no one */
	mem_free(c);
	super->control = NULL;
}

void
control_run(struct super *super)
{
	struct control_client *cl = NULL, *next = NULL;
	struct control *c = super->control;

	if (c == NULL)
		return;
	if (mono_is_set(c->rests_until) &&
	    !mono_is_before(mono_now(), c->rests_until)) {
		c->rests_until = (struct mono){ .ns = 0 };
		if (c->nclients < CONTROL_CLIENTS_MAX)
			(void)evconnlistener_enable(c->listener);
	}
	TAILQ_FOREACH_SAFE(cl, &c->clients, link, next) {
		if (cl->state == CLIENT_ASKED ||
		    (cl->state == CLIENT_RELOADING &&
		    db_probe_has_ended(super->probe)))
			control_do(cl);
	}
}

static void
control_on_accept(struct evconnlistener *listener, evutil_socket_t fd,
    struct sockaddr *sa, int salen, void *arg)
{
	const struct timeval patience = ms_to_timeval(CONTROL_PATIENCE_MS);
	struct control *c = arg;
	struct control_client *cl = mem_alloc(sizeof(*cl));
	socklen_t len = sizeof(cl->peer);
	int own = fd;

	(void)sa;	/* has no name */
	(void)salen;
	if (cl != NULL && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cl->peer,
	    &len) == 0)
		cl->bev = bufferevent_socket_new(c->super->base, fd,
		    BEV_OPT_CLOSE_ON_FREE);
	if (cl == NULL || cl->bev == NULL) {
		mem_free(cl);
		fd_close(&own);
		return;
	}
	cl->control = c;
	TAILQ_INSERT_TAIL(&c->clients, cl, link);
	if (++c->nclients == CONTROL_CLIENTS_MAX)
		(void)evconnlistener_disable(listener);	/* others wait */
	bufferevent_setcb(cl->bev, control_on_read, control_on_written,
	    control_on_event, cl);
	bufferevent_setwatermark(cl->bev, EV_READ, 0, CONTROL_LINE_MAX);
	if (bufferevent_set_timeouts(cl->bev, &patience, &patience) != 0) {
		control_client_free(cl);
		return;
	}
	if (cl->peer.uid != 0 && cl->peer.uid != geteuid()) {
		log_warnx("control: uid=%ld pid=%ld is refused",
		    (long)cl->peer.uid, (long)cl->peer.pid);
		control_refuse(cl, "only root and the user that payonced runs "
		    "as may do this; use sudo");
		return;
	}
	if (bufferevent_enable(cl->bev, EV_READ) != 0)
		control_client_free(cl);
}

/* Who waits goes on waiting, and would wake us again at once. */
static void
control_on_error(struct evconnlistener *listener, void *arg)
{
	struct control *c = arg;

	log_warn("control: cannot accept a connection; retrying");
	c->rests_until = mono_add_ms(mono_now(), CONTROL_REST_MS);
	(void)evconnlistener_disable(listener);
}

static void
control_on_read(struct bufferevent *bev, void *arg)
{
	struct evbuffer *in = bufferevent_get_input(bev);
	struct control_client *cl = arg;
	char *line = NULL;
	size_t len = 0;

	if (cl->state != CLIENT_READING)
		return;
	line = evbuffer_readln(in, &len, EVBUFFER_EOL_LF);
	if (line == NULL) {
		if (evbuffer_get_length(in) >= CONTROL_LINE_MAX)
			control_refuse(cl, "the line is too long: a verb is "
			    "one word");
		return;
	}
	if (control_parse(line, len, &cl->verb) == 0) {
		cl->state = CLIENT_ASKED;
		if (cl->verb != CONTROL_HEALTH && cl->verb != CONTROL_READY)
			log_info("control: uid=%ld pid=%ld asks for %s",
			    (long)cl->peer.uid, (long)cl->peer.pid,
			    control_verb_name(cl->verb));
	} else
		control_refuse(cl, "there is no such verb; use state, reload, "
		    "drain, retire, health or ready");
	free(line);	/* evbuffer_readln(3) allocated it */
}

static void
control_on_written(struct bufferevent *bev, void *arg)
{
	struct control_client *cl = arg;

	(void)bev;
	if (cl->state == CLIENT_ANSWERED)
		control_client_free(cl);
}

/*
 * A peer may close its side after its line: it still reads.  Who has asked is
 * answered first, however late our turn comes; a peer that is gone shows then.
 */
static void
control_on_event(struct bufferevent *bev, short what, void *arg)
{
	struct control_client *cl = arg;

	(void)bev;
	if (cl->state == CLIENT_ASKED || cl->state == CLIENT_RELOADING ||
	    ((what & BEV_EVENT_EOF) != 0 && cl->state == CLIENT_ANSWERED))
		return;
	control_client_free(cl);
}

static void
control_refuse(struct control_client *cl, const char *why)
{
	struct buf b;

	cl->state = CLIENT_ANSWERED;
	buf_init(&b, CONTROL_ANSWER_MAX);
	if (buf_printf(&b, "error: %s\n", why) == 0)
		control_answer(cl, buf_text(&b), buf_left(&b));
	else
		control_client_free(cl);
	buf_done(&b);
}

/* Frees the client where that fails. */
static void
control_answer(struct control_client *cl, const char *text, size_t len)
{
	if (bufferevent_write(cl->bev, text, len) != 0 ||
	    bufferevent_enable(cl->bev, EV_WRITE) != 0)
		control_client_free(cl);
}

/* NULL if the services accept requests. */
static const char *
control_why_starting(const struct super *super, char *text, size_t size)
{
	const char *service = services_starting(super);

	if (service == NULL)
		return NULL;
	(void)snprintf(text, size, CONTROL_UNREADY "the %s is starting",
	    service);
	return text;
}

/* NULL if it is ready once its services have started. */
static const char *
control_why_unready(struct super *super, char *text, size_t size)
{
	const char *service = services_missing(super);
	const char *error = db_write_error(super->db);

	if (super->state >= SUPER_STOPPING)
		return CONTROL_UNREADY "stopping";
	if (!db_is_up(super->db))
		return CONTROL_UNREADY "no connection to the database";
	if (super->session.state < SESSION_CLAIMS)
		(void)snprintf(text, size, CONTROL_UNREADY "%s",
		    super->session.refusal != NULL ? super->session.refusal :
		    "checking the database");
	else if (error != NULL)
		(void)snprintf(text, size, CONTROL_UNREADY CONTROL_NO_WRITES
		    "%s", error);
	else if (service != NULL)
		(void)snprintf(text, size, CONTROL_UNREADY "the %s is not "
		    "running", service);
	else
		return NULL;
	return text;
}

static void
control_do(struct control_client *cl)
{
	struct super *super = cl->control->super;
	struct buf told, b;
	const char *why = NULL;
	char text[512];
	int err = 0;

	/* A script may ask as soon as payonced itself has started. */
	if (cl->verb == CONTROL_READY && services_are_imminent(super) &&
	    control_why_unready(super, text, sizeof(text)) == NULL) {
		wake_within(super, CONTROL_RECHECK_MS);
		return;
	}
	buf_init(&told, CONTROL_ANSWER_MAX);
	buf_init(&b, 2 * CONTROL_ANSWER_MAX);
	cl->state = CLIENT_ANSWERED;
	switch (cl->verb) {
	case CONTROL_STATE:
		err = status_print(super, &told);
		break;
	case CONTROL_RELOAD:
		if ((err = reload_run(super, &told)) != PO_EAGAIN)
			break;
		cl->state = CLIENT_RELOADING;
		buf_done(&told);
		return;
	case CONTROL_CHECK:
		err = reload_check(super, &told);
		break;
	case CONTROL_DRAIN:
	case CONTROL_RETIRE:
		super->is_retiring |= cl->verb == CONTROL_RETIRE;
		super->is_draining = true;
		cl->state = CLIENT_DRAINING;
		err = buf_printf(&told, "waiting for %lu tasks in flight\n",
		    task_count(super));
		(void)bufferevent_set_timeouts(cl->bev, NULL, NULL);
		break;
	case CONTROL_HEALTH:
		err = buf_puts(&told, "alive\n");
		break;
	case CONTROL_READY:
		why = control_why_unready(super, text, sizeof(text));
		if (why == NULL)
			why = control_why_starting(super, text, sizeof(text));
		if (why == NULL)
			err = buf_puts(&told, "ready\n");
		if (!super->is_foreground && access("/dev/log", F_OK) != 0)
			err = buf_puts(&told, CONTROL_NO_LOG "\n");
		break;
	case CONTROL_VERB_MAX:
		break;
	}
	if (why != NULL)
		err = buf_printf(&b, "error: %s\n", why);
	else if (err == 0)
		err = buf_puts(&b, CONTROL_OK "\n");
	else
		err = buf_printf(&b, "error: %s\n",
		    cl->verb == CONTROL_RELOAD ? "refused, nothing has changed"
		    : po_strerrno(err));
	if (err == 0)
		err = buf_puts(&b, buf_text(&told));
	if (err == 0)
		control_answer(cl, buf_text(&b), buf_left(&b));
	else
		control_client_free(cl);
	buf_done(&told);
	buf_done(&b);
}

static void
control_client_free(struct control_client *cl)
{
	struct control *c = cl->control;

	TAILQ_REMOVE(&c->clients, cl, link);
	if (c->nclients-- == CONTROL_CLIENTS_MAX)
		(void)evconnlistener_enable(c->listener);
	bufferevent_free(cl->bev);
	mem_free(cl);
}

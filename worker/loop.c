/*
 * loop.c - the event loop of a worker: its settings, its channel, its beats
 * and its end.
 *
 * Owns the event base, the channel and what SETUP brings.  Reads frames, checks
 * that they are allowed for this role, and hands structs to the role's handlers
 * (struct role_ops).
 */
#include "common/evloop.h"
#include "provider/identity.h"
#include "worker/worker.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <event2/event.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "provider/batch/carrier.h"
#include "common/process/exitcodes.h"
#include "worker/fence/fence.h"
#include "transfer/flush.h"
#include "transfer/http.h"

#define LOOP_TITLE_MAX	128
#define LOOP_REQUESTS	64u	/* at once, where SETUP names no number */

static void	loop_on_read(evutil_socket_t, short, void *);
static void	loop_take(struct worker *, int rc);
static void	loop_send(struct worker *);
static void	loop_on_write(evutil_socket_t, short, void *);
static void	loop_on_beat(evutil_socket_t, short, void *);
static void	loop_beat(struct worker *);
static int	loop_dispatch(struct worker *, const struct frame *);
static int	loop_dispatch_setup(struct worker *, const struct frame *);
static int	loop_take_setup(struct worker *, const struct msg_setup *);
static int	loop_take_provider(struct worker *, struct mp_bytes);
static int	loop_take_command(struct worker *, struct mp_bytes);
static void	loop_forget_setup(struct worker *);
static void	loop_orphan(struct worker *, int rc);
static void	loop_bad(struct worker *, const char *what, int rc);

int
loop_run(struct worker *w)
{
	int rc = 0;

	w->exit_code = EXIT_CODE_FATAL;
	if ((w->base = evloop_new()) == NULL)
		fatal("cannot create an event loop");
	if ((rc = chan_new(PROTO_FD, S2W, &w->chan)) == PO_ENOMEM)
		fatalx("out of memory for the channel");
	if (rc < 0)
		fatal("descriptor %d is not a channel: payonced starts this "
		    "program", PROTO_FD);
	w->ev_read = event_new(w->base, PROTO_FD, EV_READ | EV_PERSIST,
	    loop_on_read, w);
	w->ev_write = event_new(w->base, PROTO_FD, EV_WRITE, loop_on_write, w);
	w->ev_beat = event_new(w->base, -1, EV_PERSIST, loop_on_beat, w);
	if (w->ev_read == NULL || w->ev_write == NULL || w->ev_beat == NULL ||
	    event_add(w->ev_read, NULL) == -1)
		fatal("cannot watch the channel");
	if (event_base_dispatch(w->base) == -1)
		log_warn("the event loop failed");
	if (w->is_ready)
		w->ops->stop(w);
	flush_free(&w->flush);
	event_free(w->ev_read);
	event_free(w->ev_write);
	event_free(w->ev_beat);
	/* a last report; if it does not arrive, the row decides */
	(void)chan_flush(w->chan);
	chan_free(&w->chan);
	event_base_free(w->base);
	loop_forget_setup(w);
	return w->exit_code;
}

void
loop_leave(struct worker *w, int exit_code)
{
	if (w->is_leaving)
		return;
	w->is_leaving = true;
	w->exit_code = exit_code;
	(void)event_base_loopbreak(w->base);
}

/*
 * One answer may bring a dozen tasks on.  Their reports leave together, behind
 * all that is ready now: the supervisor wakes up once, and writes them to their
 * rows with one statement.
 */
void
loop_flush(struct worker *w)
{
	if (!w->is_orphan)
		event_active(w->ev_write, EV_WRITE, 0);
}

bool
loop_is_heard(struct worker *w)
{
	loop_send(w);
	return !w->is_orphan && chan_pending(w->chan) == 0;
}

void
loop_dispatch_all(struct worker *w)
{
	struct frame f;
	int rc = 0;

	while (!w->is_leaving) {
		if ((rc = chan_next(w->chan, &f)) == PO_EAGAIN)
			return;
		if (rc < 0) {
			loop_bad(w, "bad frame from the supervisor", rc);
			return;
		}
		if ((rc = loop_dispatch(w, &f)) < 0) {
			loop_bad(w, msg_name(f.type), rc);
			return;
		}
	}
}

void
loop_wait_frame(struct worker *w, struct mono until)
{
	struct mono wake = until;
	int rc = 0;

	/*
	 * Frames that come with this one may be left over when the gate is
	 * done.  No new byte would wake the loop for them: this does.
	 */
	event_active(w->ev_read, EV_READ, 0);
	if (mono_is_before(w->beat_at, wake))
		wake = w->beat_at;
	rc = chan_wait(w->chan, (int)(mono_left_ms(wake) > 30000 ? 30000 :
	    mono_left_ms(wake)));
	loop_beat_due(w);
	if (rc == PO_EAGAIN)
		return;
	loop_take(w, rc < 0 ? rc : chan_read(w->chan));
}

void
loop_beat_due(void *arg)
{
	struct worker *w = arg;

	if (!mono_is_before(mono_now(), w->beat_at))
		loop_beat(w);
}

void
loop_set_title(struct worker *w, const char *fmt, ...)
{
	char text[LOOP_TITLE_MAX];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);	/* cut is fine */
	va_end(ap);
	setproctitle("%s %s %s", w->kind, role_name(w->role), text);
}

static void
loop_on_read(evutil_socket_t fd, short what, void *arg)
{
	struct worker *w = arg;

	(void)fd;
	(void)what;
	if (!w->is_orphan)
		loop_take(w, chan_read(w->chan));
}

/* Hands out what chan_read() has read, then looks at what it returned. */
static void
loop_take(struct worker *w, int rc)
{
	loop_dispatch_all(w);
	if (rc == PO_ENOMEM)
		loop_bad(w, "cannot read a frame", rc);
	else if (rc < 0 && rc != PO_EAGAIN)
		loop_orphan(w, rc);
}

/* What does not fit waits until the channel can be written. */
static void
loop_send(struct worker *w)
{
	int rc = 0;

	if (w->is_orphan)
		return;
	rc = chan_flush(w->chan);
	if (rc == PO_EAGAIN) {
		if (event_add(w->ev_write, NULL) == -1)
			loop_bad(w, "cannot wait for the channel", PO_ENOMEM);
	} else if (rc < 0)
		loop_orphan(w, rc);
}

static void
loop_on_write(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	loop_send(arg);
}

static void
loop_on_beat(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	loop_beat(arg);
}

static void
loop_beat(struct worker *w)
{
	struct msg_beat m = { .tasks = w->ops->count(w) };
	int rc = 0;

	if (mono_is_set(w->silent_since))
		m.silent_ms = (uint64_t)mono_diff_ms(mono_now(),
		    w->silent_since);
	w->has_told_silence = m.silent_ms > 0;
	w->beat_at = mono_add_ms(mono_now(), w->lease_ms / 3);
	/*
	 * Names cannot be looked up any more.  A worker with a paid request
	 * stays, because it only waits for the answer.
	 */
	if ((w->role == ROLE_POLL || m.tasks == 0) && sandbox_is_stale()) {
		log_warnx("the name service's files were replaced, and this "
		    "worker may not read the new ones; exiting, another worker "
		    "takes over");
		loop_leave(w, EXIT_CODE_FATAL);
		return;
	}
	/* beats to a supervisor that does not read would fill our memory */
	if (!loop_is_heard(w))
		return;
	if ((rc = msg_pack_beat(chan_out(w->chan), &m)) < 0) {
		log_warnx("cannot send a heartbeat: %s", po_strerror(rc));
		return;
	}
	loop_send(w);
}

void
loop_end_silence(struct worker *w)
{
	w->silent_since = (struct mono){};
	if (w->has_told_silence && !w->is_orphan)
		loop_beat(w);
}

#define DISPATCH(NAME, name, call)					\
	case MSG_##NAME: {						\
		struct msg_##name m;					\
		if ((rc = msg_unpack_##name(f->body, f->len, &m)) < 0)	\
			return rc;					\
		call;							\
		return 0;						\
	}

static int
loop_dispatch(struct worker *w, const struct frame *f)
{
	const unsigned int state = w->is_ready ?
	    C_IDLE | C_BUSY | C_DRAINING : C_STARTING;
	int rc = 0;

	if ((rc = msg_check(f->type, S2W, 1u << w->role, state, f->len)) < 0)
		return rc;
	switch (f->type) {
	case MSG_SETUP:
		return loop_dispatch_setup(w, f);
	DISPATCH(ASSIGN, assign, w->ops->assign(w, &m))
	DISPATCH(MARKED, marked, w->ops->marked(w, &m))
	DISPATCH(MARK_REFUSED, mark_refused, w->ops->refused(w, &m))
	DISPATCH(RENEWED, renewed, w->ops->renewed(w, &m))
	DISPATCH(STORED, stored, w->ops->stored(w, &m))
	DISPATCH(CANCEL, cancel, w->ops->cancel(w, &m))
	DISPATCH(POLL_NOW, poll_now, w->ops->poll_now(w, &m))
	case MSG_DRAIN: {
		struct msg_drain m;

		if ((rc = msg_unpack_drain(f->body, f->len, &m)) < 0)
			return rc;
		w->is_draining = true;
		if (w->is_ready)
			w->ops->drain(w, m.stop_ms > INT32_MAX ? INT32_MAX :
			    (int64_t)m.stop_ms);
		else
			loop_leave(w, EXIT_CODE_OK);
		return 0;
	}
	default:
		return PO_EINVAL;
	}
}

static int
loop_dispatch_setup(struct worker *w, const struct frame *f)
{
	struct msg_setup m;
	struct msg_hello h;
	struct timeval tv;
	int rc = 0;

	if ((rc = msg_unpack_setup(f->body, f->len, &m)) < 0)
		return rc;
	if ((rc = loop_take_setup(w, &m)) < 0)
		return rc;
	peer_init(w->state_dir);
	if (w->is_sandboxed)
		sandbox_files(w);
	if ((rc = w->ops->start(w)) < 0)
		return rc;
	h = (struct msg_hello){
		.version = PROTO_VERSION,
		.pid = (uint64_t)getpid(),
		.role = w->role,
		.slot = m.slot,
		.generation = m.generation,
	};
	if ((rc = msg_pack_hello(chan_out(w->chan), &h)) < 0)
		return rc;
	w->is_ready = true;
	w->beat_at = mono_add_ms(mono_now(), w->lease_ms / 3);
	tv = ms_to_timeval(w->lease_ms / 3 > 0 ? w->lease_ms / 3 : 1);
	if (event_add(w->ev_beat, &tv) == -1)
		return PO_ENOMEM;
	loop_set_title(w, "idle");
	loop_flush(w);
	return 0;
}

/* SETUP becomes the worker's settings.  0, PO_EVERSION, PO_EINVAL, ... */
static int
loop_take_setup(struct worker *w, const struct msg_setup *m)
{
	const uint64_t wanted = m->max_requests > 0 ? m->max_requests :
	    LOOP_REQUESTS;

	if (m->version != PROTO_VERSION)
		return PO_EVERSION;
	if (m->role != (uint64_t)w->role ||
	    m->kind.len != strlen(w->kind) ||
	    memcmp(m->kind.p, w->kind, m->kind.len) != 0 ||
	    m->lease_ms == 0 || m->lease_ms > INT_MAX ||
	    m->timeout_ms > INT64_MAX || m->max_artifact > INT64_MAX ||
	    m->timeline > INT64_MAX || m->state_dir.len == 0)
		return PO_EINVAL;
	w->lease_ms = (int64_t)m->lease_ms;
	w->timeout_ms = (int64_t)m->timeout_ms;
	w->max_artifact = (int64_t)m->max_artifact;
	w->timeline = (int64_t)m->timeline;
	w->checks = m->checks;
	w->checks_url = m->checks_url;
	w->max_requests = http_most(HTTP_REQUESTS);
	if (wanted < w->max_requests)
		w->max_requests = (unsigned int)wanted;
	if ((w->state_dir = mp_dup(m->state_dir)) == NULL ||
	    (w->host = mp_dup(m->host)) == NULL ||
	    (w->system_id = mp_dup(m->system_id)) == NULL ||
	    (w->installation = mp_dup(m->installation)) == NULL ||
	    (w->incarnation = mp_dup(m->incarnation)) == NULL ||
	    (w->model = mp_dup(m->model)) == NULL ||
	    (w->provider_name = mp_dup(m->provider)) == NULL)
		return PO_ENOMEM;
	if (w->role == ROLE_EXEC || w->role == ROLE_STORE)
		return loop_take_command(w, m->command);
	return loop_take_provider(w, m->desc);
}

/* A program prints another token each time, so its path stands for the key. */
static int
loop_digest_key(struct worker *w, const struct desc *desc)
{
	char key[KEY_DIGEST], account[ACCOUNT_DIGEST_SIZE];
	int rc = provider_digest_key(w->provider, mono_is_set(w->token_at) ?
	    w->secret_path : w->secret, key);

	if (rc == 0 && (rc = provider_digest_account(desc, account)) == 0)
		(void)snprintf(w->key_digest, sizeof(w->key_digest), "%s%s%s",
		    key, account[0] != '\0' ? "+" : "", account);
	return rc;
}

static int
loop_take_provider(struct worker *w, struct mp_bytes bytes)
{
	const bool is_carrier = strstr(w->provider_name, CARRIER_PROVIDER) !=
	    NULL;
	struct desc *desc = NULL;
	char *error = NULL;
	int rc = 0;

	if ((rc = desc_deserialize(bytes.p, bytes.len, &desc)) < 0)
		return rc;
	rc = is_carrier ? provider_compile(desc, &w->provider, &error) :
	    provider_compile_plain(desc, &w->provider, &error);
	if (rc < 0)
		log_warnx("provider=%s cannot be compiled: %s",
		    w->provider_name,
		    error != NULL ? error : po_strerror(rc));
	if (provider_carrier(w->provider) != NULL)
		w->provider = provider_carrier(w->provider);
	mem_free(error);
	if (rc == 0)
		rc = loop_digest_key(w, desc);
	desc_free(&desc);
	return rc;
}

/* NUL-terminated words, one after another; the last byte must be a NUL. */
static int
loop_take_command(struct worker *w, struct mp_bytes bytes)
{
	size_t i = 0, at = 0, count = 0;

	if (bytes.len == 0 || bytes.p[bytes.len - 1] != '\0')
		return PO_EINVAL;
	for (i = 0; i < bytes.len; i++)
		count += bytes.p[i] == '\0';
	if ((w->command = mem_array(count + 1, sizeof(char *))) == NULL)
		return PO_ENOMEM;
	for (i = 0; i < count; i++) {
		if ((w->command[i] = mem_strdup(bytes.p + at)) == NULL)
			return PO_ENOMEM;
		at += strlen(bytes.p + at) + 1;
	}
	return 0;
}

static void
loop_forget_setup(struct worker *w)
{
	size_t i = 0;

	provider_free(&w->provider);
	for (i = 0; w->command != NULL && w->command[i] != NULL; i++)
		mem_free(w->command[i]);
	mem_free(w->command);
	mem_free(w->state_dir);
	mem_free(w->host);
	mem_free(w->system_id);
	mem_free(w->incarnation);
	mem_free(w->installation);
	mem_free(w->provider_name);
	mem_free(w->model);
}

/*
 * The channel has ended: the supervisor has closed it or is dead, or reading
 * failed.  The role decides whether the worker goes on alone for a while.
 */
static void
loop_orphan(struct worker *w, int rc)
{
	if (w->is_orphan || w->is_leaving)
		return;
	if (rc != PO_EOF)
		log_warnx("channel: %s; finishing without the supervisor",
		    po_strerrno(rc));
	w->is_orphan = true;
	(void)event_del(w->ev_read);
	(void)event_del(w->ev_write);
	if (w->is_draining || !w->is_ready)
		log_debug("the supervisor closed the channel");
	if (w->is_ready)
		w->ops->orphan(w);
	else
		loop_leave(w, EXIT_CODE_ORPHAN);
}

static void
loop_bad(struct worker *w, const char *what, int rc)
{
	if (rc == PO_EVERSION)
		log_warnx("payonced speaks another protocol version than %d: "
		    "install both programs from one release", PROTO_VERSION);
	else
		log_warnx("channel: %s: %s, exiting", what, po_strerrno(rc));
	loop_leave(w, rc == PO_ENOMEM || rc == PO_EIO ? EXIT_CODE_FATAL :
	    EXIT_CODE_PROTO);
}

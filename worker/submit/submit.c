/*
 * submit.c - a submit worker: one task, one request at a time.
 *
 * Owns the task and its state, and takes what the supervisor says.  The way of
 * the request goes on in submit/send.c, that of its answer in submit/answer.c.
 */
#include "worker/submit/submit.h"

#include <stdio.h>
#include <string.h>

#include <event2/event.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/inject.h"
#include "transfer/fetch.h"
#include "worker/submit/deadman.h"
#include "worker/submit/record.h"

static int	submit_start(struct worker *);
static void	submit_assign(struct worker *, const struct msg_assign *);
static void	submit_marked(struct worker *, const struct msg_marked *);
static void	submit_mark_refused(struct worker *,
		    const struct msg_mark_refused *);
static void	submit_renewed(struct worker *, const struct msg_renewed *);
static void	submit_stored(struct worker *, const struct msg_stored *);
static bool	submit_can_refuse(const struct submit *);
static void	submit_cancel(struct worker *, const struct msg_cancel *);
static void	submit_drain(struct worker *, int64_t);
static void	submit_orphan(struct worker *);
static uint64_t	submit_count(const struct worker *);
static void	submit_stop(struct worker *);
static void	submit_end(struct submit *, bool is_stored);
static void	submit_on_retry(evutil_socket_t, short, void *);

const struct role_ops submit_ops = {
	.start = submit_start,
	.assign = submit_assign,
	.marked = submit_marked,
	.refused = submit_mark_refused,
	.renewed = submit_renewed,
	.stored = submit_stored,
	.cancel = submit_cancel,
	.drain = submit_drain,
	.orphan = submit_orphan,
	.count = submit_count,
	.stop = submit_stop,
};

/* What the handshake has freed is not needed while the provider works. */
static void
submit_on_slow(evutil_socket_t, short, void *)
{
	mem_trim();
}

static int
submit_start(struct worker *w)
{
	struct submit *s = mem_alloc(sizeof(*s));

	if (s == NULL)
		return PO_ENOMEM;
	s->w = w;
	s->ev_retry = event_new(w->base, -1, 0, submit_on_retry, s);
	s->ev_limit = event_new(w->base, -1, 0, submit_on_limit, s);
	s->ev_trim = event_new(w->base, -1, 0, submit_on_slow, NULL);
	if (s->ev_retry == NULL || s->ev_limit == NULL || s->ev_trim == NULL) {
		if (s->ev_trim != NULL)
			event_free(s->ev_trim);
		if (s->ev_retry != NULL)
			event_free(s->ev_retry);
		if (s->ev_limit != NULL)
			event_free(s->ev_limit);
		mem_free(s);
		return PO_ENOMEM;
	}
	w->state = s;
	if (w->checks > 0)
		submit_check(s);
	return 0;
}

static void
submit_stop(struct worker *w)
{
	struct submit *s = w->state;

	http_cancel(&s->call);
	http_cancel(&s->removal);
	submit_end(s, false);
	receipt_close(&s->spare, true);
	http_free(&s->http);
	event_free(s->ev_retry);
	event_free(s->ev_limit);
	event_free(s->ev_trim);
	mem_free(s);
	w->state = NULL;
}

int
submit_need_http(struct submit *s)
{
	const struct worker *w = s->w;
	char *path = NULL;
	int rc = 0;

	if (s->http != NULL ||
	    (rc = http_new(w->base, w->provider, &s->http)) < 0 ||
	    !provider_keeps_spares(w->provider))
		return rc;
	/* Most workers that are forked for a burst get only one request. */
	if ((path = mem_printf("%s/spares/%s", w->state_dir,
	    w->provider_name)) != NULL)
		http_keep_spares(s->http, path, w->is_forked);
	mem_free(path);
	return 0;
}

void
submit_set_state(struct submit *s, enum submit_state to)
{
	static const char *const names[] = {
		[SUBMIT_STATE_IDLE] = "idle",
		[SUBMIT_STATE_PREPARING] = "preparing",
		[SUBMIT_STATE_UNSENT] = "connecting",
		[SUBMIT_STATE_SENT] = "sent",
		[SUBMIT_STATE_LOOKING] = "looking up",
		[SUBMIT_STATE_FETCHING] = "fetching",
		[SUBMIT_STATE_REPORTED] = "reported",
		[SUBMIT_STATE_CHECKING] = "checking",
	};

	if (s->state == to)
		return;
	log_debug("task=%llu attempt=%llu submit %s -> %s",
	    (unsigned long long)s->job.task,
	    (unsigned long long)s->job.attempt, names[s->state], names[to]);
	s->state = to;
	if (to == SUBMIT_STATE_IDLE)
		loop_set_title(s->w, "idle");
	else
		loop_set_title(s->w, "task %llu %s",
		    (unsigned long long)s->job.task, names[to]);
}

/* submit_end() closes the task; is_stored: the row has the outcome. */
static void
submit_end(struct submit *s, bool is_stored)
{
	(void)event_del(s->ev_retry);
	(void)event_del(s->ev_limit);
	s->w->silent_since = (struct mono){};
	(void)event_del(s->ev_trim);
	s->is_canceled = false;
	fetch_free(&s->fetch);
	record_free(s);
	find_pages_done(&s->pages);
	buf_done(&s->candidates);
	buf_done(&s->first_line);
	buf_done(&s->load.mark);
	if (s->receipt != NULL && is_stored)
		receipt_keep(&s->receipt, &s->spare);
	receipt_close(&s->receipt, false);
	submit_verdict_done(&s->verdict);
	memset(&s->verdict, 0, sizeof(s->verdict));
	poll_verdict_done(&s->final);
	memset(&s->final, 0, sizeof(s->final));
	mem_free(s->detail);
	s->detail = NULL;
	submit_upload_done(s);
	mem_free(s->quote);
	s->quote = NULL;
	mem_free(s->quote_currency);
	s->quote_currency = NULL;
	http_call_done(&s->call);
	memset(&s->facts, 0, sizeof(s->facts));
	s->is_unwritten = false;
	s->gate = SUBMIT_GATE_CLOSED;
	s->tries = 0;
	/* Most workers that are forked for a burst get only one request. */
	if (s->w->is_forked && !s->has_used_key)
		mem_trim();
	s->has_used_key = true;
	submit_set_state(s, SUBMIT_STATE_IDLE);
	job_done(&s->job);
	if (s->w->is_orphan)
		loop_leave(s->w, EXIT_CODE_ORPHAN);
	else if (s->w->is_draining)
		loop_leave(s->w, EXIT_CODE_OK);
}

void
submit_reported(struct submit *s)
{
	submit_set_state(s, SUBMIT_STATE_REPORTED);
	/*
	 * Without a supervisor the receipt is the only place for the outcome:
	 * then the process stays until the disk has taken it.
	 */
	if (s->w->is_orphan && !s->is_unwritten)
		submit_end(s, false);
}

static void
submit_assign(struct worker *w, const struct msg_assign *m)
{
	struct submit *s = w->state;
	int rc = 0;

	/* a new task means that no STORED will come for the last one */
	if (s->state == SUBMIT_STATE_REPORTED)
		submit_end(s, false);
	if (w->is_leaving)
		return;
	if (s->state != SUBMIT_STATE_IDLE || (m->mode != ASSIGN_SUBMIT &&
	    m->mode != ASSIGN_RESEND && m->mode != ASSIGN_LOOKUP)) {
		log_warnx("task=%llu assigned out of turn, exiting",
		    (unsigned long long)m->task);
		loop_leave(w, EXIT_CODE_PROTO);
		return;
	}
	rc = job_init(&s->job, m);
	if (rc == PO_EIO) {
		submit_unsent(s, "input_unreadable", po_strerrno(rc));
		return;
	}
	if (rc < 0) {
		log_warnx("task=%llu cannot be taken: %s, exiting",
		    (unsigned long long)m->task, po_strerror(rc));
		loop_leave(w, EXIT_CODE_FATAL);
		return;
	}
	if (s->job.mode == ASSIGN_LOOKUP)
		submit_find(s);
	else
		submit_prepare(s);
}

static void
submit_marked(struct worker *w, const struct msg_marked *m)
{
	struct submit *s = w->state;

	if (job_is(&s->job, m->task, m->attempt) &&
	    s->gate == SUBMIT_GATE_ASKING)
		s->gate = SUBMIT_GATE_MARKED;
}

static void
submit_mark_refused(struct worker *w, const struct msg_mark_refused *m)
{
	struct submit *s = w->state;

	if (!job_is(&s->job, m->task, m->attempt) ||
	    s->gate != SUBMIT_GATE_ASKING)
		return;
	s->gate = SUBMIT_GATE_REFUSED;
	(void)snprintf(s->why, sizeof(s->why), "mark_lost");
}

static void
submit_renewed(struct worker *w, const struct msg_renewed *m)
{
	struct submit *s = w->state;

	if (!job_is(&s->job, m->task, m->attempt) ||
	    m->deadline_ns > INT64_MAX)
		return;
	/*
	 * A resend may leave for as long as the provider remembers the key of
	 * the first request.  That was checked for the first lease, not for
	 * this one.
	 */
	if (s->job.mode == ASSIGN_RESEND && !s->call.is_out)
		return;
	s->job.lease_end.ns = (int64_t)m->deadline_ns;
	/* the timer runs for as long as a request may still leave */
	if ((s->state == SUBMIT_STATE_UNSENT ||
	    (s->state == SUBMIT_STATE_SENT && !s->call.is_out)) &&
	    deadman_arm(s->job.lease_end) < 0)
		log_warn("task=%llu cannot re-arm the dead-man timer; it "
		    "stays at the old lease", (unsigned long long)m->task);
}

static void
submit_stored(struct worker *w, const struct msg_stored *m)
{
	struct submit *s = w->state;

	if (!job_is(&s->job, m->task, m->attempt) ||
	    s->state != SUBMIT_STATE_REPORTED)
		return;
	INJECT("submit.stored");
	if (m->what == MSG_RESULT && !m->is_final)
		submit_result_stored(s);
	else
		submit_end(s, true);
}

/* Whether nothing paid can be out. */
static bool
submit_can_refuse(const struct submit *s)
{
	return s->state == SUBMIT_STATE_PREPARING ||
	    s->state == SUBMIT_STATE_UNSENT ||
	    (s->state == SUBMIT_STATE_LOOKING &&
	    s->job.mode == ASSIGN_LOOKUP);
}

static void
submit_cancel(struct worker *w, const struct msg_cancel *m)
{
	struct submit *s = w->state;
	char why[LIM_WORD + 1];

	if (!job_is(&s->job, m->task, m->attempt))
		return;
	(void)snprintf(why, sizeof(why), "%.*s", (int)m->reason.len,
	    m->reason.p);
	if (submit_can_refuse(s))
		submit_refuse(s, why[0] != '\0' ? why : "canceled");
	else if (s->state == SUBMIT_STATE_REPORTED &&
	    strcmp(why, "unstorable") == 0)
		submit_end(s, false);	/* the receipt alone has the answer */
	else if (s->state == SUBMIT_STATE_SENT && s->call.easy != NULL &&
	    strcmp(why, "canceled") == 0) {
		s->is_canceled = true;
		if (record_is_stream(s))
			submit_limit(s);
	}
	/* else a request has left: it is paid for, and its answer is awaited */
}

static void
submit_drain(struct worker *w, int64_t stop_ms)
{
	struct submit *s = w->state;

	(void)stop_ms;	/* a request that has left ends by its own timeout */
	if (s->state == SUBMIT_STATE_IDLE)
		loop_leave(w, EXIT_CODE_OK);
	else if (submit_can_refuse(s))
		submit_refuse(s, "drain");
}

/*
 * The supervisor is gone.  A request that has not left does not leave, and the
 * receipt says so.  For one that has left the process waits: the answer is
 * paid for and goes into the receipt, then submit_reported() ends the worker.
 */
static void
submit_orphan(struct worker *w)
{
	struct submit *s = w->state;

	switch (s->state) {
	case SUBMIT_STATE_UNSENT:
		submit_refuse(s, "orphaned");
		break;
	case SUBMIT_STATE_SENT:
		log_info("task=%llu attempt=%llu sent, but the supervisor is "
		    "gone: waiting for the response to write its receipt",
		    (unsigned long long)s->job.task,
		    (unsigned long long)s->job.attempt);
		break;
	case SUBMIT_STATE_REPORTED:
		submit_reported(s);
		break;
	case SUBMIT_STATE_IDLE:
	case SUBMIT_STATE_PREPARING:
	case SUBMIT_STATE_LOOKING:
	case SUBMIT_STATE_FETCHING:
	case SUBMIT_STATE_CHECKING:
		loop_leave(w, w->is_draining ? EXIT_CODE_OK :
		    EXIT_CODE_ORPHAN);
		break;
	}
}

static uint64_t
submit_count(const struct worker *w)
{
	const struct submit *s = w->state;

	return s->state != SUBMIT_STATE_IDLE;
}

/*
 * Tries again what has failed.  That may be the writing of the receipt, and one
 * other thing, which the state names.
 */
static void
submit_on_retry(evutil_socket_t fd, short what, void *arg)
{
	struct submit *s = arg;

	(void)fd;
	(void)what;
	if (s->is_unwritten) {
		submit_write_outcome(s);
		if (!s->is_unwritten && s->state == SUBMIT_STATE_REPORTED)
			submit_reported(s);
	}
	if (s->call.easy != NULL)
		return;
	if (s->state == SUBMIT_STATE_SENT)
		submit_conclude(s);
	else if (s->state == SUBMIT_STATE_LOOKING)
		submit_find(s);
	else if (s->state == SUBMIT_STATE_FETCHING)
		submit_fetch(s);
	else if (s->state == SUBMIT_STATE_CHECKING)
		submit_check(s);
}

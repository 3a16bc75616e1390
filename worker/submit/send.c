/*
 * send.c - from an assigned task to the one request that may leave.
 *
 * The order is the product.  Before the connection: the dead-man timer, the
 * whole request, the intent on the disk.  When connection and TLS are up,
 * libcurl asks submit_gate() whether the request may leave (http/gate.c asks
 * only once).  There the supervisor is asked for the mark: the note on the row
 * that this attempt may have been billed.  Without the mark nothing leaves.
 */
#include "worker/submit/submit.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <event2/event.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/inject.h"
#include "provider/callback.h"
#include "provider/forward.h"
#include "worker/file/splice.h"
#include "worker/submit/deadman.h"
#include "worker/submit/record.h"

#define SUBMIT_GATE_MS	30000

static constexpr int64_t SUBMIT_TRIM_MS = 500;

static int	submit_build(struct submit *, struct request *);
static int	submit_intent(struct submit *);
static int	submit_gate(void *);
static int	submit_ask_mark(struct submit *);
static bool	submit_has_lease(const struct submit *);
static int	submit_gate_refused(struct submit *, const char *why);
static void	submit_on_out(void *);
static void	submit_on_piece(void *, const void *, size_t);

void
submit_send(struct submit *s)
{
	struct request request;

	memset(&request, 0, sizeof(request));
	submit_set_state(s, SUBMIT_STATE_UNSENT);
	s->why[0] = '\0';
	if (deadman_arm(s->job.lease_end) < 0) {
		log_warn("task=%llu not sent: cannot arm the dead-man timer",
		    (unsigned long long)s->job.task);
		submit_unsent(s, "deadman_failed", NULL);
		return;
	}
	INJECT("submit.assigned");
	if (submit_build(s, &request) < 0 || submit_intent(s) < 0)
		goto out;
	INJECT("submit.intent");
	body_init(&s->call.body, s->w->state_dir, s->job.task,
	    s->job.attempt);
	s->call.on_gate = submit_gate;
	s->call.on_out = submit_on_out;
	s->call.on_piece = submit_on_piece;
	s->call.is_untimed = true;
	s->call.on_done = submit_on_answer;
	s->call.arg = s;
	if (submit_need_http(s) < 0 ||
	    http_start(s->http, HTTP_PAID, &request, &s->call) < 0)
		submit_unsent(s, "no_memory", "libcurl cannot start");
	else
		submit_limit(s);
out:
	request_done(&request);
}

void
submit_limit(struct submit *s)
{
	const struct timeval tv = ms_to_timeval(s->is_canceled ? 0 :
	    s->call.request.timeout_ms);

	if (event_add(s->ev_limit, &tv) == -1)
		fatalx("cannot limit the time of a request");
}

/* A stream may last for as long as it is not silent. */
static void
submit_on_piece(void *arg, const void *data, size_t len)
{
	struct submit *s = arg;

	loop_end_silence(s->w);
	record_piece(arg, data, len);
	if (record_is_stream(arg))
		submit_limit(arg);
}

void
submit_on_limit(evutil_socket_t fd, short what, void *arg)
{
	struct submit *s = arg;

	(void)fd;
	(void)what;
	if (s->call.easy != NULL && s->call.use == HTTP_PAID)
		http_end(&s->call, s->is_canceled && record_is_stream(s) ?
		    CURLE_ABORTED_BY_CALLBACK : CURLE_OPERATION_TIMEDOUT);
}

void
submit_refuse(struct submit *s, const char *why)
{
	if (s->gate != SUBMIT_GATE_CLOSED) {
		/*
		 * submit_gate() is waiting for a message and has called us, so
		 * libcurl is on the stack and its call cannot be ended here.
		 * submit_gate() refuses when it goes on.  A MARKED that came in
		 * the same read changes nothing: no byte has left.
		 */
		(void)submit_gate_refused(s, why);
		return;
	}
	http_cancel(&s->call);
	submit_unsent(s, why, NULL);
}

void
submit_unsent(struct submit *s, const char *reason, const char *detail)
{
	submit_disarm(s);
	submit_keep_outcome(s, RECEIPT_UNSENT, reason, detail);
	submit_discard(s);
	report_unsent(s->w, &s->job, reason, detail);
	submit_reported(s);
}

void
submit_disarm(const struct submit *s)
{
	if (deadman_disarm() < 0)
		log_warn("task=%llu cannot disarm the dead-man timer",
		    (unsigned long long)s->job.task);
}

static int
submit_build(struct submit *s, struct request *ret)
{
	char *error = NULL;
	int rc = 0;

	rc = record_build(s, ret, &error);
	if (rc == 0)
		rc = callback_attach(s->w->provider, s->job.request == NULL ||
		    forward_is_templated(s->w->provider), ret, s->job.callback);
	if (rc == 0)
		rc = splice_request(s->job.splice, ret, &s->call, &error);
	if (rc < 0)
		submit_unbuilt(s, rc, error);
	mem_free(error);
	return rc;
}

void
submit_unbuilt(struct submit *s, int rc, const char *error)
{
	if (rc == PO_ENOMEM)
		submit_unsent(s, "no_memory", NULL);
	else if (rc == PO_EIO)
		submit_unsent(s, "input_unreadable", po_strerrno(rc));
	else if (s->job.mode == ASSIGN_RESEND)
		submit_unsent(s, "bad_input", error);
	else {
		submit_disarm(s);
		report_refused(s->w, &s->job, VERDICT_REJECTED, "bad_input",
		    error, NULL, -1);
		submit_reported(s);
	}
}

/*
 * Writes to the disk that this attempt is about to send.  After a crash the
 * receipt then tells what the row may not know.
 */
static int
submit_intent(struct submit *s)
{
	const char *why = NULL;
	char *detail = NULL;
	int rc = 0;

	submit_fill_facts(s, RECEIPT_INTENT, NULL, NULL);
	errno = 0;
	/*
	 * For a resend the row says that the same request may leave again, so
	 * a receipt without an answer does not forbid it.
	 */
	if (s->job.mode == ASSIGN_RESEND)
		rc = receipt_reopen(s->w->state_dir, &s->facts, &s->receipt);
	else
		rc = receipt_open(s->w->state_dir, &s->facts, &s->spare,
		    &s->receipt);
	if (rc == 0)
		return 0;
	s->receipt = NULL;
	if (rc == PO_EEXIST) {
		log_warnx("task=%llu attempt=%llu not sent: a receipt of this "
		    "attempt says that a request was sent",
		    (unsigned long long)s->job.task,
		    (unsigned long long)s->job.attempt);
		submit_disarm(s);
		report_unknown(s->w, &s->job, "receipt_exists",
		    "a receipt of this attempt says that a request was sent",
		    false);
		submit_reported(s);
		return rc;
	}
	why = po_strerrno(rc);
	detail = mem_printf("%s/receipts: %s", s->w->state_dir, why);
	log_warnx("task=%llu not sent: receipt in %s/receipts: %s",
	    (unsigned long long)s->job.task, s->w->state_dir, why);
	submit_unsent(s, "receipt_unwritable", detail);
	mem_free(detail);
	return rc;
}

/*
 * submit_gate() is called by libcurl, through http/gate.c, once the connection
 * is up.  0 lets the request leave.  NOTHING THAT TAKES TIME MAY STAND BEHIND
 * THE LAST CHECK OF THE LEASE: when the lease is over, another worker may have
 * the task.
 */
static int
submit_gate(void *arg)
{
	struct submit *s = arg;

	INJECT("submit.before_mark");
	if (s->w->is_leaving || s->state != SUBMIT_STATE_UNSENT)
		return submit_gate_refused(s, "leaving");
	if (!submit_has_lease(s))
		return submit_gate_refused(s, "lease_lost");
	if (!http_take_connection(&s->call))
		return submit_gate_refused(s, "connection_closed");
	/*
	 * After a slow connect, the request would be billed with little of its
	 * timeout left, so the timeout starts again.  It includes the wait for
	 * the mark, because the row's send_until counts from the mark.
	 */
	(void)event_base_update_cache_time(s->w->base);
	submit_limit(s);
	/* the row of a resend has its mark since the first request */
	if (s->job.mode != ASSIGN_RESEND && submit_ask_mark(s) < 0)
		return -1;
	submit_set_state(s, SUBMIT_STATE_SENT);
	return 0;
}

/*
 * Asks the supervisor for the mark and waits for the answer inside libcurl's
 * callback, at most until the lease ends: this process has no other task.  0
 * when the row is marked and the lease is still ours.
 */
static int
submit_ask_mark(struct submit *s)
{
	const struct mono until = mono_add_ms(mono_now(), SUBMIT_GATE_MS);

	s->gate = SUBMIT_GATE_ASKING;
	report_mark(s->w, &s->job, s->quote, s->quote_currency, &s->bound);
	INJECT("submit.marking");
	/* frames that were read already wake nobody */
	loop_dispatch_all(s->w);
	while (s->gate == SUBMIT_GATE_ASKING && !s->w->is_leaving &&
	    mono_is_before(mono_now(), until) && submit_has_lease(s))
		loop_wait_frame(s->w, mono_is_before(until,
		    s->job.lease_end) ? until : s->job.lease_end);
	if (s->gate == SUBMIT_GATE_REFUSED)
		return -1;
	if (s->gate != SUBMIT_GATE_MARKED)
		return submit_gate_refused(s, "mark_timeout");
	receipt_note_marked(s->receipt);
	INJECT("submit.marked");
	if (http_is_closed(&s->call))
		return submit_gate_refused(s, "connection_closed");
	/* the machine may have slept here until the lease was over */
	if (s->w->is_orphan || s->w->is_leaving || !submit_has_lease(s))
		return submit_gate_refused(s, "lease_lost");
	return 0;
}

static bool
submit_has_lease(const struct submit *s)
{
	return mono_is_before(mono_now(), s->job.lease_end);
}

static int
submit_gate_refused(struct submit *s, const char *why)
{
	s->gate = SUBMIT_GATE_REFUSED;
	(void)snprintf(s->why, sizeof(s->why), "%s", why);
	return -1;
}

/*
 * The last byte of the request has left.  From here on the process must
 * outlive its lease, to keep the answer that is paid for.
 */
static void
submit_on_out(void *arg)
{
	const struct submit *s = arg;
	const struct timeval tv = ms_to_timeval(SUBMIT_TRIM_MS);

	submit_disarm(s);
	(void)event_add(s->ev_trim, &tv);
	if (s->call.status == 0)
		s->w->silent_since = mono_now();
	INJECT("submit.sent");
}

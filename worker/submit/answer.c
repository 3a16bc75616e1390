/*
 * answer.c - what follows from the answer to a paid request.
 *
 * The order: judge it, write the outcome to the receipt, report it.  What the
 * request came to is decided in outcome.c alone.  A sync provider's answer is
 * the result itself: it is saved on the row first, then its artifacts are
 * brought to the disk, then the task is done.
 */
#include "worker/submit/submit.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include <event2/event.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/inject.h"
#include "common/process/secret.h"
#include "provider/batch/carrier.h"
#include "provider/quota.h"
#include "common/text.h"
#include "transfer/failure.h"
#include "transfer/fetch.h"
#include "transfer/result.h"
#include "transfer/outcome.h"
#include "worker/submit/record.h"

#define SUBMIT_READS		10u	/* tries to read an answer */
#define SUBMIT_EXCERPT		2000u	/* bytes of an unclear answer kept */
#define SUBMIT_RETRY_MS		1000

static bool	submit_is_put_off(struct submit *, int rc);
static int	submit_judge(struct submit *, struct outcome_facts *);
static int	submit_read_result(struct submit *, const struct task_context *,
		    const struct answer *);
static void	submit_check_verdict(struct submit *);
static void	submit_apply(struct submit *, const struct outcome *);
static char	*submit_excerpt(struct submit *);
static bool	submit_is_settled(const struct submit *);
static void	submit_on_fetch(void *, enum fetch_event);

void
submit_on_answer(struct http_call *c, void *arg)
{
	struct submit *s = arg;

	if (c->is_passed)
		INJECT("submit.answered");
	submit_disarm(s);
	loop_end_silence(s->w);
	s->tries = 0;
	submit_conclude(s);
}

/* Also of a broken response: its id finds the charge on the vendor's bill. */
static void
submit_note_trace(struct submit *s)
{
	struct answer a = { 0 };

	if (s->job.trace_id == NULL && http_answer(&s->call, &a) == 0)
		s->job.trace_id = provider_trace_id(s->w->provider, &a,
		    s->final.result);
	mem_free(a.headers);
}

static void
submit_note_quota(struct submit *s)
{
	struct answer a = { 0 };
	struct quota q;

	if (http_answer(&s->call, &a) == 0 && quota_read(&a, s->job.input_len,
	    time(NULL), &q))
		report_quota(s->w, &s->job, &q);
	mem_free(a.headers);
}

/* A 401 for a token that its program may have renewed since. */
static bool
submit_has_old_token(const struct submit *s, const struct outcome *o)
{
	return o->class == OUTCOME_ACCOUNT && s->call.status == 401 &&
	    !s->verdict.may_be_billed && mono_is_set(s->w->token_at) &&
	    (s->has_used_key ||
	    mono_diff_ms(mono_now(), s->w->token_at) > KEY_FRESH_MS);
}

/* Reports the failures after which the task goes on or parks. */
static void
submit_note_failure(struct submit *s, const struct outcome *o)
{
	const char *why = s->verdict.error;

	if (o->class != OUTCOME_THROTTLED && o->class != OUTCOME_ACCOUNT &&
	    o->class != OUTCOME_UNKNOWN &&
	    (o->class != OUTCOME_UNSENT || s->call.gate_count > 0))
		return;
	if (why == NULL && record_is_stream(s))
		why = "the stream ended early";
	report_failure(s->w, &s->job, provider_is_carrier(s->w->provider) ?
	    "create" : "submit", &s->call, why);
}

void
submit_conclude(struct submit *s)
{
	const struct http_call *c = &s->call;
	struct outcome_facts f;
	struct outcome o;

	memset(&f, 0, sizeof(f));
	f.code = (int)c->code;
	f.gate_count = c->gate_count;
	f.is_passed = c->is_passed;
	f.is_too_big = c->is_too_big;
	f.status = c->status;
	if (c->code == CURLE_OK && c->status != 0) {
		if (submit_is_put_off(s, submit_judge(s, &f)))
			return;
	} else if (!c->is_passed)
		f.why = s->why[0] != '\0' ? s->why : NULL;
	s->tries = 0;
	outcome_decide(&f, &o);
	if (provider_is_carrier(s->w->provider))
		submit_judge_create(s, &o);
	/* A web page counts as an error, after which the look-up is brief. */
	if (provider_is_carrier(s->w->provider) && failure_is_page(c) &&
	    strcmp(o.reason, "accepted_without_id") == 0)
		(void)snprintf(o.reason, sizeof(o.reason), "http_%d", f.status);
	/* A gateway caller sees only the response to the new token. */
	if (submit_has_old_token(s, &o))
		(void)snprintf(o.reason, sizeof(o.reason), "key_expired");
	else
		record_finish(s, &o);
	if (c->status != 0)
		submit_note_quota(s);
	if (s->is_canceled && c->code == CURLE_ABORTED_BY_CALLBACK &&
	    o.class != OUTCOME_ACCEPTED) {
		(void)body_keep(&s->call.body);
		o.class = OUTCOME_FAILED;
		(void)snprintf(o.reason, sizeof(o.reason), "stream_canceled");
	}
	if (c->status != 0 && o.class != OUTCOME_ACCEPTED)
		submit_note_trace(s);
	log_debug("task=%llu attempt=%llu response: %s %s, curl %d, gate %u, "
	    "http %d", (unsigned long long)s->job.task,
	    (unsigned long long)s->job.attempt, outcome_name(o.class),
	    o.reason, f.code, f.gate_count, f.status);
	submit_note_failure(s, &o);
	submit_apply(s, &o);
}

void
submit_fill_facts(struct submit *s, enum receipt_class class,
    const char *reason, const char *detail)
{
	struct receipt_facts *f = &s->facts;
	struct submit_verdict *v = &s->verdict;

	memset(f, 0, sizeof(*f));
	f->task = (int64_t)s->job.task;
	f->attempt = (int)s->job.attempt;
	f->token = (int64_t)s->job.token;
	f->own_id = s->job.own_id;
	f->order = s->job.order;
	f->kind = s->w->kind;
	f->provider = s->w->provider_name;
	f->system_id = s->w->system_id;
	f->timeline = s->w->timeline;
	f->incarnation = s->w->incarnation;
	f->created_us = s->job.created_us;
	f->host = s->w->host;
	f->class = class;
	/* copies: the outcome may have to be written again later */
	mem_free(s->detail);
	s->detail = detail != NULL ? mem_strdup(detail) : NULL;
	f->detail = s->detail;
	(void)snprintf(s->reason, sizeof(s->reason), "%s",
	    reason != NULL ? reason : "");
	f->reason = s->reason[0] != '\0' ? s->reason : NULL;
	f->http_status = s->call.status;
	/* The task's cause, and so its fallback, depends on the response. */
	if (class == RECEIPT_REJECTED)
		f->result = v->refusal;
	if (class != RECEIPT_SUBMITTED && class != RECEIPT_RESULT)
		return;
	f->request_id = v->request_id;
	f->poll_url = v->poll_url;
	f->result_url = v->result_url;
	f->cancel_url = v->cancel_url;
	f->cost = v->cost;
	f->currency = v->currency;
	if (class == RECEIPT_RESULT) {
		f->result = s->final.result;
		f->cost = s->final.cost != NULL ? s->final.cost : v->cost;
		f->currency = s->final.currency != NULL ?
		    s->final.currency : v->currency;
	}
}

void
submit_keep_outcome(struct submit *s, enum receipt_class class,
    const char *reason, const char *detail)
{
	submit_fill_facts(s, class, reason, detail);
	submit_write_outcome(s);
}

/*
 * A disk that refuses does not hold the report up: the row keeps an outcome
 * more safely than the receipt does.  The facts stay in memory, and are written
 * again every second until the row has them.
 */
void
submit_write_outcome(struct submit *s)
{
	const struct timeval tv = ms_to_timeval(SUBMIT_RETRY_MS);
	bool is_first = !s->is_unwritten;

	if (s->receipt == NULL || !submit_is_settled(s))
		return;
	s->is_unwritten = receipt_write_outcome(s->receipt, &s->facts) < 0;
	if (!s->is_unwritten) {
		INJECT("submit.receipt");
		return;
	}
	if (is_first)
		log_warn("task=%llu attempt=%llu its outcome is not on the "
		    "disk (request id %s): free some space in %s",
		    (unsigned long long)s->job.task,
		    (unsigned long long)s->job.attempt,
		    s->verdict.request_id != NULL ? s->verdict.request_id :
		    "none", s->w->state_dir);
	if (event_add(s->ev_retry, &tv) == -1)
		log_warnx("cannot try the receipt again: out of memory");
}

void
submit_result_stored(struct submit *s)
{
	if (s->final.class != POLL_DONE) {
		/* nobody could make sense of the answer: a person decides */
		report_unknown(s->w, &s->job, s->final.reason != NULL ?
		    s->final.reason : "ended_with_nothing", s->final.error,
		    true);
		submit_reported(s);
		return;
	}
	if (s->fetch != NULL) {
		/* stored again, with the list of the artifacts that are lost */
		s->job.finding = fetch_finding(s->fetch);
		report_unknown(s->w, &s->job, "artifact_lost",
		    fetch_loss(s->fetch), false);
		submit_reported(s);
		return;
	}
	/* the row has the result: the receipt has done its part */
	if (s->receipt != NULL)
		receipt_keep(&s->receipt, &s->spare);
	s->is_unwritten = false;
	(void)event_del(s->ev_retry);
	submit_set_state(s, SUBMIT_STATE_FETCHING);
	submit_fetch(s);
}

void
submit_fetch(struct submit *s)
{
	if (s->fetch == NULL && fetch_new(job_attempt(&s->job, s->w), s->http,
	    &s->final, submit_on_fetch, s, &s->fetch) < 0)
		submit_on_fetch(s, FETCH_LATER);
	else
		submit_on_fetch(s, fetch_step(s->fetch));
}

/*
 * An answer that is paid for is not given up because memory or disk are short
 * just now: true when it will be read again a second later.
 */
static bool
submit_is_put_off(struct submit *s, int rc)
{
	const struct timeval tv = ms_to_timeval(SUBMIT_RETRY_MS);

	if ((rc != PO_ENOMEM && rc != PO_EIO) || s->tries >= SUBMIT_READS ||
	    s->state != SUBMIT_STATE_SENT || event_add(s->ev_retry, &tv) == -1)
		return false;
	if (s->tries++ == 0)
		log_warnx("task=%llu attempt=%llu its response cannot be read "
		    "now, retrying: %s", (unsigned long long)s->job.task,
		    (unsigned long long)s->job.attempt, po_strerrno(rc));
	submit_verdict_done(&s->verdict);
	poll_verdict_done(&s->final);
	return true;
}

static int
submit_judge(struct submit *s, struct outcome_facts *f)
{
	struct task_context ctx;
	struct answer a;
	int rc = 0;

	memset(&a, 0, sizeof(a));
	job_context(&s->job, s->w, &ctx);
	ctx.is_foreground = s->is_foreground;
	if ((rc = http_answer(&s->call, &a)) == 0)
		rc = record_is_stream(s) ? record_judge(s, &ctx, &a) :
		    provider_read_submit(s->w->provider, &ctx, &a, &s->verdict);
	if (rc == 0) {
		submit_check_verdict(s);
		f->verdict = s->verdict.class;
		f->has_id = s->verdict.request_id != NULL &&
		    *s->verdict.request_id != '\0';
		f->why = s->verdict.reason;
		s->job.has_own_error = s->verdict.has_own_error;
		s->job.is_overload = s->verdict.is_overload;
		if (f->verdict == SUBMIT_RESULT && !record_is_stream(s)) {
			record_withhold_token(s, &a);
			rc = submit_read_result(s, &ctx, &a);
		}
	}
	f->has_verdict = rc == 0;
	mem_free(a.headers);
	return rc;
}

/*
 * Reads the result out of a sync provider's answer, and makes files of what is
 * too long for the row.  When it is tried for the last time, the row gets the
 * answer as it is: a short one whole, of a longer one the name of its file.
 */
static int
submit_read_result(struct submit *s, const struct task_context *ctx,
    const struct answer *a)
{
	int rc = provider_read_result(s->w->provider, ctx, a, &s->final);

	job_check_bill(&s->final.cost, &s->final.currency);
	if (rc == 0 && s->final.class != POLL_DONE)
		rc = body_hide_key(&s->call.body, s->w->secret);
	if (rc == 0)
		rc = result_prepare(job_attempt(&s->job, s->w),
		    &s->call.body, &s->final);
	if (rc == 0 || s->tries < SUBMIT_READS)
		return rc;
	if (s->final.result != NULL && s->call.body.len <= BODY_MEMORY)
		return 0;
	return result_leave(&s->call.body, &s->final, po_strerrno(rc));
}

/*
 * Drops what no message can hold.  A message with one field over its limit is
 * not sent at all, and the id would be lost with it; a URL, an id or a price
 * that was cut would be wrong.
 */
static void
submit_check_verdict(struct submit *s)
{
	struct submit_verdict *v = &s->verdict;
	char **const urls[] = { &v->poll_url, &v->result_url, &v->cancel_url };
	size_t i = 0;

	for (i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
		if (*urls[i] == NULL || strlen(*urls[i]) <= LIM_URL)
			continue;
		log_warnx("task=%llu a URL of %zu bytes is dropped",
		    (unsigned long long)s->job.task, strlen(*urls[i]));
		mem_free(*urls[i]);
		*urls[i] = NULL;
	}
	job_check_bill(&v->cost, &v->currency);
	/* without an id the outcome is unknown: a person adopts it */
	if (v->request_id != NULL && strlen(v->request_id) > LIM_ID) {
		mem_free(v->request_id);
		v->request_id = NULL;
	}
}

static bool
has_links(const struct poll_verdict *v)
{
	for (size_t i = 0; i < v->nartifacts; i++)
		if (strcmp(v->artifacts[i].encoding, "url") == 0)
			return true;
	return false;
}

/* A result without files is saved by the commit that ends its task. */
static bool
submit_report_done(struct submit *s)
{
	char *text = NULL;
	size_t i = 0, len = 0;

	if (s->final.class != POLL_DONE || s->job.mode != ASSIGN_SUBMIT ||
	    strstr(s->final.result, ARTIFACT_MARK) != NULL)
		return false;
	for (i = 0; i < s->final.nartifacts; i++)
		if (strcmp(s->final.artifacts[i].encoding, "text") != 0 ||
		    s->final.artifacts[i].lost != NULL)
			return false;
	if (result_finish(s->final.result, strlen(s->final.result), "[]", &text,
	    &len) < 0)
		return false;
	report_done(s->w, &s->job, text, len, s->facts.cost, s->facts.currency);
	mem_free(text);
	return true;
}

/* A refusal that may be billed fails its task, and proves nothing on disk. */
static void
submit_refused(struct submit *s, const struct outcome *o)
{
	static const struct {
		enum receipt_class	receipt;
		enum verdict		verdict;
	} rows[OUTCOME_MAX] = {
		[OUTCOME_REJECTED] = { RECEIPT_REJECTED, VERDICT_REJECTED },
		[OUTCOME_THROTTLED] = { RECEIPT_THROTTLED, VERDICT_THROTTLED },
		[OUTCOME_ACCOUNT] = { RECEIPT_ACCOUNT, VERDICT_ACCOUNT },
	};
	const struct submit_verdict *v = &s->verdict;

	if (v->may_be_billed && o->class != OUTCOME_REJECTED) {
		submit_keep_outcome(s, RECEIPT_UNKNOWN, o->reason, v->error);
		report_billable_refusal(s->w, &s->job, rows[o->class].verdict,
		    o->reason, v);
		return;
	}
	submit_keep_outcome(s, rows[o->class].receipt, o->reason, v->error);
	submit_discard(s);
	report_refused(s->w, &s->job, rows[o->class].verdict, o->reason,
	    v->error, v->refusal, v->retry_after_ms);
}

static void
submit_apply(struct submit *s, const struct outcome *o)
{
	const char *detail = s->verdict.error;
	char *excerpt = NULL;

	/* no SUBMITTED will carry the id of a request that ended at once */
	if ((o->class == OUTCOME_RESULT || o->class == OUTCOME_FAILED) &&
	    s->verdict.request_id != NULL && s->job.request_id == NULL)
		s->job.request_id = mem_strdup(s->verdict.request_id);
	switch (o->class) {
	case OUTCOME_UNSENT:
		submit_unsent(s, o->reason, s->call.code != CURLE_OK ?
		    http_error(&s->call) : NULL);
		return;
	case OUTCOME_ACCEPTED:
		submit_keep_outcome(s, RECEIPT_SUBMITTED, NULL, NULL);
		report_submitted(s->w, &s->job, &s->verdict);
		break;
	case OUTCOME_RESULT:
		submit_keep_outcome(s, RECEIPT_RESULT, NULL, NULL);
		if (submit_report_done(s))
			break;
		report_result(s->w, &s->job, s->final.result,
		    strlen(s->final.result), s->facts.cost,
		    s->facts.currency,
		    provider_fetch_within_ms(s->w->provider),
		    has_links(&s->final));
		break;
	case OUTCOME_REJECTED:
	case OUTCOME_THROTTLED:
	case OUTCOME_ACCOUNT:
		submit_refused(s, o);
		break;
	case OUTCOME_FAILED:
		/*
		 * The receipt has no word for it: should the host die before
		 * the row has the report, a person decides.
		 */
		submit_keep_outcome(s, RECEIPT_UNKNOWN, o->reason, detail);
		report_failed(s->w, &s->job, o->reason, detail,
		    s->verdict.refusal, s->verdict.cost, s->verdict.currency);
		break;
	case OUTCOME_DUPLICATE:
	case OUTCOME_UNKNOWN:
	case OUTCOME_MAX:
		excerpt = submit_excerpt(s);
		submit_keep_outcome(s, RECEIPT_UNKNOWN, o->reason, excerpt);
		if (o->class == OUTCOME_DUPLICATE &&
		    provider_has_find(s->w->provider)) {
			mem_free(excerpt);
			http_call_done(&s->call);
			submit_find(s);
			return;
		}
		report_unknown(s->w, &s->job, o->reason, excerpt,
		    o->is_provider);
		mem_free(excerpt);
		break;
	}
	INJECT("submit.reported");
	submit_reported(s);
}

/*
 * Describes an unclear answer with the start of its body, for the receipt and
 * for the person who decides; the caller frees the text.  A longer body may be
 * what was paid for, so the whole of it becomes a file.
 */
static char *
submit_excerpt(struct submit *s)
{
	struct http_call *c = &s->call;
	size_t len = buf_left(&c->body.text);
	char *body = NULL, *text = NULL, status[32];

	if (body_hide_key(&c->body, s->w->secret) < 0)
		log_warn("task=%llu its response cannot be searched for the "
		    "key", (unsigned long long)s->job.task);
	if (c->body.len > SUBMIT_EXCERPT && !c->is_too_big &&
	    body_keep(&c->body) < 0)
		log_warn("task=%llu its response cannot be saved",
		    (unsigned long long)s->job.task);
	if (len > SUBMIT_EXCERPT)
		len = SUBMIT_EXCERPT;
	if (len > 0)
		body = mem_strndup(buf_text(&c->body.text), len);
	if (body != NULL)
		text_clean(body, strlen(body));
	(void)snprintf(status, sizeof(status), "http %d, ", c->status);
	text = mem_printf("%s%s%s%s%s%s", c->status != 0 ? status : "",
	    c->code == CURLE_OK ? "whole response" : http_error(c),
	    c->body.path != NULL ? ", kept in " : "",
	    c->body.path != NULL ? c->body.path : "",
	    body != NULL ? ": " : "", body != NULL ? body : "");
	mem_free(body);
	return text;
}

/*
 * Whether the facts may stand in the receipt.  It speaks of the whole attempt.
 * A resend that did not leave, or that was refused, says nothing about the
 * request before it, which may have been billed: of a resend only an id, a
 * result or another silence is written.
 */
static bool
submit_is_settled(const struct submit *s)
{
	return s->job.mode != ASSIGN_RESEND ||
	    s->facts.class == RECEIPT_SUBMITTED ||
	    s->facts.class == RECEIPT_RESULT ||
	    s->facts.class == RECEIPT_UNKNOWN;
}

static void
submit_on_fetch(void *arg, enum fetch_event event)
{
	struct submit *s = arg;
	struct timeval tv;
	char *text = NULL;
	size_t len = 0;

	while (event == FETCH_REMINT || event == FETCH_MORE) {
		/* a sync provider cannot be asked for a new URL */
		if (event == FETCH_REMINT)
			fetch_remint(s->fetch, NULL);
		event = fetch_step(s->fetch);
	}
	report_download(s->w, &s->job, s->fetch);
	if (event == FETCH_BUSY)
		return;
	if (event == FETCH_DONE &&
	    result_finish(s->final.result, strlen(s->final.result),
	    fetch_entries(s->fetch), &text, &len) == 0) {
		if (fetch_has_loss(s->fetch))
			report_result(s->w, &s->job, text, len, NULL, NULL,
			    -1, false);
		else
			report_done(s->w, &s->job, text, len, NULL, NULL);
		mem_free(text);
		submit_reported(s);
		return;
	}
	tv = ms_to_timeval(s->fetch != NULL ? fetch_delay_ms(s->fetch) :
	    SUBMIT_RETRY_MS);
	if (event_add(s->ev_retry, &tv) == -1)
		log_warnx("task=%llu cannot continue fetching: out of memory",
		    (unsigned long long)s->job.task);
}

/*
 * report.c - what a worker tells its supervisor.
 *
 * Owns nothing.  Texts for people are cut to their limit; what identifies or
 * costs money is never cut: a field that does not fit is the caller's to
 * handle.  A report that cannot be packed ends the worker: its lease then
 * expires, and row and receipt decide.
 */
#include "worker/worker.h"

#include <stddef.h>
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/process/exitcodes.h"
#include "provider/quota.h"
#include "common/text.h"
#include "transfer/failure.h"
#include "transfer/fetch.h"

static struct mp_bytes	report_clip(const char *, size_t max);
static void		report_note(struct worker *, const struct job *,
			    int permille, const char *note, bool is_account,
			    const char *code);
static struct msg_ended	report_verdict(enum verdict, const char *reason,
			    const char *detail);
static void		report_ended(struct worker *, const struct job *,
			    struct msg_ended *);
static void		report_sent(struct worker *, const struct job *,
			    const char *name, int rc);

#define REPORT(w, j, name, m)						\
	report_sent((w), (j), #name,					\
	    (w)->is_orphan ? 0 : msg_pack_##name(chan_out((w)->chan), (m)))

void
report_mark(struct worker *w, const struct job *j, const char *cost,
    const char *currency, const struct bound *bound)
{
	const struct msg_mark m = { .task = j->task, .attempt = j->attempt,
		.rows = mp_str(j->rows),
		.cost = mp_str(cost), .currency = mp_str(currency),
		.bound = mp_str(bound->amount), .caveat = mp_str(bound->caveat),
		.most = mp_str(bound->most), .is_listed = bound->is_listed,
		.bound_currency = mp_str(bound->currency),
		.caveat_code = mp_str(bound->caveat_code),
		.tariff = mp_str(bound->tariff),
		.is_by_unit = bound->is_by_unit, .lacks_fee = bound->lacks_fee,
		.guess = mp_str(bound->guess), .callback = mp_str(j->callback),
		.key_digest = mp_str(w->key_digest) };

	REPORT(w, j, mark, &m);
}

void
report_quota(struct worker *w, const struct job *j, const struct quota *q)
{
	const struct msg_quota m = { .left = (uint64_t)q->left,
		.limit = (uint64_t)q->limit,
		.reset_ms = (uint64_t)q->reset_ms };

	REPORT(w, j, quota, &m);
}

static void
report_request(struct worker *w, struct job *j, const char *request,
    const char *cause)
{
	const struct msg_failure m = { .task = j->task, .attempt = j->attempt,
		.request = mp_str(request), .cause = mp_str(cause) };

	j->noted = request;
	j->is_failing = cause != NULL;
	REPORT(w, j, failure, &m);
}

void
report_failure(struct worker *w, struct job *j, const char *request,
    const struct http_call *c, const char *why)
{
	char cause[FAILURE_MAX];
	const uint64_t hash = failure_hash(failure_describe(c, why, w->secret,
	    cause));

	if (j->is_failing && j->cause == hash && strcmp(j->noted, request) == 0)
		return;
	j->cause = hash;
	report_request(w, j, request, cause);
}

/* The first success is reported too: an earlier worker may have failed. */
void
report_success(struct worker *w, struct job *j, const char *request)
{
	if (j->is_failing == text_is_same(j->noted, request))
		report_request(w, j, request, NULL);
}

void
report_download(struct worker *w, struct job *j, const struct fetch *f)
{
	if (fetch_failure(f) != NULL)
		report_failure(w, j, "download", NULL, fetch_failure(f));
	else if (j->is_failing)
		report_success(w, j, "download");
}

void
report_submitted(struct worker *w, const struct job *j,
    const struct submit_verdict *v)
{
	const struct msg_submitted m = {
		.task = j->task,
		.attempt = j->attempt,
		.request_id = mp_str(v->request_id),
		.poll_url = mp_str(v->poll_url),
		.result_url = mp_str(v->result_url),
		.cancel_url = mp_str(v->cancel_url),
		.cost = mp_str(v->cost),
		.currency = mp_str(v->currency),
		.lookalikes = mp_str(j->lookalikes),
	};

	REPORT(w, j, submitted, &m);
}

void
report_streaming(struct worker *w, const struct job *j)
{
	const struct msg_streaming m = { .task = j->task, .attempt = j->attempt,
		.request_id = mp_str(j->request_id) };

	REPORT(w, j, streaming, &m);
}

void
report_marker(struct worker *w, const struct job *j, const char *url,
    const char *other)
{
	const struct msg_marker m = { .task = j->task, .attempt = j->attempt,
		.url = mp_str(url), .other = mp_str(other) };

	REPORT(w, j, marker, &m);
}

void
report_progress(struct worker *w, const struct job *j, int permille,
    const char *code, const char *note)
{
	report_note(w, j, permille, note, false, code);
}

void
report_account(struct worker *w, const struct job *j, const char *note)
{
	report_note(w, j, -1, note, true, NOTE_INFO);
}

static void
report_note(struct worker *w, const struct job *j, int permille,
    const char *note, bool is_account, const char *code)
{
	const struct msg_progress m = {
		.task = j->task,
		.attempt = j->attempt,
		.permille = permille,
		.note = report_clip(note, LIM_TEXT),
		.code = mp_str(code),
		.is_account = is_account,
	};

	REPORT(w, j, progress, &m);
}

void
report_result(struct worker *w, const struct job *j, const char *result,
    size_t len, const char *cost, const char *currency,
    int64_t fetch_within_ms, bool has_links)
{
	const struct msg_result m = {
		.task = j->task,
		.attempt = j->attempt,
		.result = mp_bytes(result, len),
		.cost = mp_str(cost),
		.currency = mp_str(currency),
		.fetch_within_ms = fetch_within_ms,
		.has_links = has_links,
	};

	REPORT(w, j, result, &m);
}

void
report_done(struct worker *w, const struct job *j, const char *result,
    size_t len, const char *cost, const char *currency)
{
	struct msg_ended m = report_verdict(VERDICT_DONE, NULL, NULL);

	m.result = mp_bytes(result, len);
	m.cost = mp_str(cost);
	m.currency = mp_str(currency);
	report_ended(w, j, &m);
}

void
report_refused(struct worker *w, const struct job *j, enum verdict verdict,
    const char *reason, const char *detail, const char *result,
    int64_t retry_after_ms)
{
	struct msg_ended m = report_verdict(verdict, reason, detail);

	m.result = mp_str(result);
	m.retry_after_ms = retry_after_ms;
	report_ended(w, j, &m);
}

void
report_billable_refusal(struct worker *w, const struct job *j,
    enum verdict refusal, const char *reason, const struct submit_verdict *v)
{
	struct msg_ended m = report_verdict(VERDICT_FAILED, reason, v->error);

	m.result = mp_str(v->refusal);
	m.cost = mp_str(v->cost);
	m.currency = mp_str(v->currency);
	m.retry_after_ms = v->retry_after_ms;
	m.refusal = refusal;
	report_ended(w, j, &m);
}

void
report_failed(struct worker *w, const struct job *j, const char *reason,
    const char *detail, const char *result, const char *cost,
    const char *currency)
{
	struct msg_ended m = report_verdict(VERDICT_FAILED, reason, detail);

	m.result = mp_str(result);
	m.cost = mp_str(cost);
	m.currency = mp_str(currency);
	report_ended(w, j, &m);
}

void
report_unknown(struct worker *w, const struct job *j, const char *reason,
    const char *detail, bool is_provider)
{
	struct msg_ended m = report_verdict(VERDICT_UNKNOWN, reason, detail);

	m.is_provider = is_provider;
	report_ended(w, j, &m);
}

void
report_unsent(struct worker *w, const struct job *j, const char *reason,
    const char *detail)
{
	struct msg_ended m = report_verdict(VERDICT_UNSENT, reason, detail);

	report_ended(w, j, &m);
}

/* An ending with all its other fields absent. */
static struct msg_ended
report_verdict(enum verdict verdict, const char *reason, const char *detail)
{
	const struct msg_ended m = {
		.verdict = verdict,
		.reason = report_clip(reason, LIM_WORD),
		.detail = report_clip(detail, LIM_TEXT),
		.result = mp_str(NULL),
		.cost = mp_str(NULL),
		.currency = mp_str(NULL),
		.retry_after_ms = -1,
	};

	return m;
}

static void
report_ended(struct worker *w, const struct job *j, struct msg_ended *m)
{
	m->task = j->task;
	m->attempt = j->attempt;
	m->request_id = mp_str(j->request_id);
	m->trace_id = mp_str(j->trace_id);
	m->key_digest = mp_str(w->key_digest);
	if (j->omits_account)
		m->key_digest.len = (uint32_t)strcspn(w->key_digest, "+");
	m->finding = mp_str(j->finding);
	m->lookalikes = mp_str(j->lookalikes);
	m->has_own_error = j->has_own_error;
	m->is_overload = j->is_overload;
	if (m->cost.len == 0 && j->estimate.amount[0] != '\0') {
		m->estimate = mp_str(j->estimate.amount);
		m->missing_fee = mp_str(j->estimate.missing);
		m->currency = mp_str(j->estimate.currency);
	}
	report_sent(w, j, verdict_name(m->verdict),
	    w->is_orphan ? 0 : msg_pack_ended(chan_out(w->chan), m));
}

/*
 * Bad bytes travel as '?' (proto.h), so only the length is cut here, before
 * a broken character rather than inside one.
 */
static struct mp_bytes
report_clip(const char *s, size_t max)
{
	size_t len = 0;

	if (s == NULL)
		return mp_str(NULL);
	len = strnlen(s, max + 1);
	return mp_bytes(s, text_clip(s, len, max));
}

static void
report_sent(struct worker *w, const struct job *j, const char *name, int rc)
{
	if (w->is_orphan)
		return;
	if (rc < 0) {
		log_warnx("task=%llu attempt=%llu cannot report %s: %s; "
		    "exiting, the row and the receipt decide",
		    (unsigned long long)j->task,
		    (unsigned long long)j->attempt, name, po_strerror(rc));
		loop_leave(w, EXIT_CODE_FATAL);
		return;
	}
	loop_flush(w);
}

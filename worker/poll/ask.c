/*
 * ask.c - one generation from the first question to the finished task: ask the
 * provider, save the result on the row, bring its artifacts to the disk,
 * report it done.
 *
 * Asking is free, so nothing here is uncertain: a GET that fails is a missed
 * poll, and a word that the provider's file does not list means "still going".
 * Once the result is saved (poll_save()) the task can no longer fail.  If one
 * of its files cannot be had it is parked: what is paid for is not called a
 * success without it.
 */
#include "worker/poll/poll.h"

#include <sys/param.h>

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/inject.h"
#include "provider/batch/carrier.h"
#include "transfer/failure.h"
#include "transfer/result.h"

#define POLL_GRACE_MS	60000
#define POLL_CONFIRM_MS	1000
#define CANCEL_TRIES	5

static int	poll_build(const struct poll_task *,
		    const struct task_context *, struct request *,
		    char **ret_error);
static int	poll_read(const struct poll_task *, const struct answer *,
		    struct poll_verdict *);
static void	poll_refuse(struct poll_task *);
static void	poll_on_answer(struct http_call *, void *);
static void	poll_act(struct poll_task *, struct body *,
		    struct poll_verdict *);
static void	poll_act_pending(struct poll_task *,
		    const struct poll_verdict *);
static void	poll_act_cancel(struct poll_task *,
		    const struct poll_verdict *);
static void	poll_cancel_missed(struct poll_task *, const char *why,
		    int64_t retry_ms);
static void	poll_note(struct poll_task *, const char *code,
		    const char *fmt, ...)
		    __attribute__((format(printf, 3, 4)));
static void	poll_act_done(struct poll_task *, struct body *,
		    struct poll_verdict *);
static void	poll_end(struct poll_task *, const struct poll_verdict *);
static void	poll_save(struct poll_task *, struct body *,
		    struct poll_verdict *);
static void	poll_reminted(struct poll_task *, struct poll_verdict *);
static void	poll_on_fetch(void *, enum fetch_event);
static void	poll_fetch_act(struct poll_task *, enum fetch_event);
static void	poll_done(struct poll_task *);

static const char *
poll_request_name(const struct poll_task *t)
{
	return t->want == POLL_WANT_CANCEL ? "cancel" :
	    t->want == POLL_WANT_RESULT ? "result" : "poll";
}

/* With a saved result only new URLs are wanted: the download's error stays. */
static void
poll_tell(struct poll_task *t, const struct http_call *c, const char *why)
{
	if (t->final == NULL)
		report_failure(t->p->w, &t->job, poll_request_name(t), c, why);
}

void
poll_ask(struct poll_task *t)
{
	struct worker *w = t->p->w;
	struct task_context ctx;
	struct request request;
	char *error = NULL;
	int rc = PO_ENOMEM;

	memset(&request, 0, sizeof(request));
	job_context(&t->job, w, &ctx);
	ctx.poll = t->answer;
	if (t->want == POLL_WANT_STATUS &&
	    !provider_can_poll(w->provider, &ctx)) {
		poll_refuse(t);
		return;
	}
	/* its answer was lost: a sync provider has nothing but the result */
	if (t->want == POLL_WANT_STATUS && provider_is_sync(w->provider))
		t->want = POLL_WANT_RESULT;
	poll_set_state(t, POLL_STATE_ASKING);
	if ((t->call = mem_alloc(sizeof(*t->call))) == NULL)
		goto out;
	if ((rc = poll_build(t, &ctx, &request, &error)) < 0)
		goto out;
	body_init(&t->call->body, w->state_dir, t->job.task, t->job.attempt);
	t->call->on_done = poll_on_answer;
	t->call->arg = t;
	rc = http_start(t->p->http, HTTP_READ, &request, t->call);
out:
	request_done(&request);
	if (rc == 0) {
		INJECT("poll.polling");
	} else {
		mem_free(t->call);
		t->call = NULL;
		poll_tell(t, NULL, error != NULL ? error : po_strerrno(rc));
		poll_missed(t, error != NULL ? error : po_strerrno(rc), -1);
	}
	mem_free(error);
}

void
poll_give_up(struct poll_task *t, const char *why)
{
	char detail[256];

	(void)snprintf(detail, sizeof(detail), "not finished at its poll "
	    "deadline; %u polls in a row failed%s%.100s", t->missed,
	    why != NULL ? ", the last: " : "", why != NULL ? why : "");
	poll_set_state(t, POLL_STATE_REPORTED);
	if (t->missed == 0)
		t->job.finding = "running";
	report_unknown(t->p->w, &t->job, "poll_deadline", detail, false);
}

void
poll_cancel(struct poll_task *t)
{
	struct task_context ctx;

	if (t->final != NULL || t->state == POLL_STATE_REPORTED)
		return;		/* it has ended, and the row will say how */
	job_context(&t->job, t->p->w, &ctx);
	if (!provider_can_cancel(t->p->w->provider, &ctx)) {
		poll_note(t, NOTE_INFO,
		    "cannot be canceled at %s: its file has no "
		    "cancel.url; the task continues", t->p->w->provider_name);
		return;
	}
	t->is_canceled = true;
	t->cancels = CANCEL_TRIES;
	if (t->state == POLL_STATE_WAITING && t->want == POLL_WANT_STATUS)
		poll_enqueue(t, POLL_WANT_STATUS);
}

void
poll_keep_cost(struct poll_task *t, struct poll_verdict *v)
{
	if (v->cost == NULL)
		return;
	mem_free(t->cost);
	mem_free(t->currency);
	t->cost = v->cost;
	t->currency = v->currency;
	v->cost = NULL;
	v->currency = NULL;
}

void
poll_saved(struct poll_task *t)
{
	if (t->unload != NULL) {
		unload_next(t);
		return;
	}
	if (t->final->class != POLL_DONE) {
		poll_set_state(t, POLL_STATE_REPORTED);
		report_unknown(t->p->w, &t->job, t->final->reason != NULL ?
		    t->final->reason : "ended_with_nothing",
		    t->final->error, false);
		return;
	}
	if (t->fetch != NULL) {
		/* saved again, with the list of the artifacts that are lost */
		poll_set_state(t, POLL_STATE_REPORTED);
		t->job.finding = fetch_finding(t->fetch);
		report_unknown(t->p->w, &t->job, "artifact_lost",
		    fetch_loss(t->fetch), false);
		return;
	}
	if (fetch_new(job_attempt(&t->job, t->p->w), t->p->http,
	    t->final, poll_on_fetch,
	    t, &t->fetch) < 0) {
		log_warnx("task=%llu artifacts: out of memory, exiting",
		    (unsigned long long)t->job.task);
		loop_leave(t->p->w, EXIT_CODE_FATAL);
		return;
	}
	poll_enqueue(t, POLL_WANT_ARTIFACT);
	poll_pump(t->p);
}

void
poll_fetch(struct poll_task *t)
{
	poll_set_state(t, POLL_STATE_FETCHING);
	poll_fetch_act(t, fetch_step(t->fetch));
}

static int
poll_build(const struct poll_task *t, const struct task_context *ctx,
    struct request *ret, char **ret_error)
{
	const struct provider *p = t->p->w->provider;

	switch (t->want) {
	case POLL_WANT_CANCEL:
		return provider_build_cancel(p, ctx, ret, ret_error);
	case POLL_WANT_RESULT:
		return provider_build_result(p, ctx, ret, ret_error);
	default:
		return provider_build_poll(p, ctx, ret, ret_error);
	}
}

/*
 * For a task with an id that the provider cannot be asked about: a person has
 * adopted it.  It is parked at once.  Waiting for its poll deadline would hold
 * a place of the kind's concurrency for nothing.
 */
static void
poll_refuse(struct poll_task *t)
{
	struct worker *w = t->p->w;

	if (t->final != NULL) {
		/* it was asked only for new URLs: its result is saved */
		poll_reminted(t, NULL);
		return;
	}
	poll_set_state(t, POLL_STATE_REPORTED);
	report_unknown(w, &t->job, "nothing_to_poll",
	    provider_is_sync(w->provider) ? "the provider's file says sync = "
	    "yes and has no result.url: the response to the submission is the "
	    "only result" :
	    "poll.url of the provider's file needs the URL that came with the "
	    "response to the submission, and this task has none", false);
}

static int
poll_read(const struct poll_task *t, const struct answer *a,
    struct poll_verdict *ret)
{
	const struct provider *p = t->p->w->provider;
	struct task_context ctx;

	job_context(&t->job, t->p->w, &ctx);
	switch (t->want) {
	case POLL_WANT_CANCEL:
		return provider_read_cancel(p, &ctx, a, ret);
	case POLL_WANT_RESULT:
		return provider_read_result(p, &ctx, a, ret);
	default:
		return provider_read_poll(p, &ctx, a, ret);
	}
}

/* A page of HTML comes from a proxy or a front end, and not from the API. */
static bool
says_absent(const struct http_call *c)
{
	const char *type = http_header(c, "Content-Type");

	return c->code == CURLE_OK && (c->status == 404 || c->status == 410) &&
	    (type == NULL || strcasestr(type, "html") == NULL);
}

/*
 * A mistyped id must not hold a slot until its deadline.  Nor does its absence
 * mean that the request has expired or was canceled, whatever the provider's
 * file says.  A carrier's id is judged by unload_disown().
 */
static bool
poll_deny_id(struct poll_task *t, int64_t retry_ms)
{
	enum { DENIALS_MIN = 3, DENIAL_PAUSE_MS = 2000 };
	enum { DENIAL_GRACE_MS = 10000 };
	char detail[LIM_TEXT];

	if (!t->job.is_id_unconfirmed || t->final != NULL)
		return false;
	if (provider_is_carrier(t->p->w->provider))
		return false;
	if (++t->denials < DENIALS_MIN) {
		/* A recheck begins at its deadline. */
		if (t->is_last_ask)
			t->deadline = mono_add_ms(mono_now(), DENIAL_GRACE_MS);
		t->is_last_ask = false;
		/* The provider's own interval may be an hour. */
		poll_wait(t, MAX(retry_ms, DENIAL_PAUSE_MS));
		return true;
	}
	(void)snprintf(detail, sizeof(detail), "the entered id was %.300s",
	    t->job.request_id);
	poll_set_state(t, POLL_STATE_REPORTED);
	report_unknown(t->p->w, &t->job, "id_not_found", detail, false);
	return true;
}

static void
poll_on_answer(struct http_call *c, void *arg)
{
	struct poll_task *t = arg;
	struct poll *p = t->p;
	struct poll_verdict v;
	struct answer a;
	char failure[FAILURE_MAX];
	int rc = PO_EIO;

	memset(&v, 0, sizeof(v));
	memset(&a, 0, sizeof(a));
	v.retry_after_ms = -1;
	if (c->code == CURLE_OK && (rc = http_answer(c, &a)) == 0)
		rc = poll_read(t, &a, &v);
	mem_free(a.headers);
	t->call = NULL;
	/* Any 2xx takes a cancel, but a page does not come from the API. */
	if (rc == 0 && t->want == POLL_WANT_CANCEL && v.class == POLL_PENDING &&
	    failure_is_page(c))
		v.class = POLL_MISSED;
	t->job.finding = t->want != POLL_WANT_CANCEL && says_absent(c) ?
	    "absent" : NULL;
	if (rc != 0 || v.class == POLL_MISSED || v.class == POLL_ACCOUNT ||
	    (v.class == POLL_GONE && c->status / 100 != 2))
		poll_tell(t, c, rc != 0 ? po_strerrno(rc) : v.error);
	else {
		report_success(p->w, &t->job, poll_request_name(t));
		t->job.is_id_unconfirmed = false;
	}
	if (t->job.finding != NULL && unload_disown(t))
		goto out;
	if (t->job.finding != NULL && poll_deny_id(t, v.retry_after_ms))
		goto out;
	if (rc == 0 && t->want == POLL_WANT_CANCEL && v.class != POLL_PENDING &&
	    v.class != POLL_CANCELED && v.class != POLL_DONE) {
		poll_missed(t, failure_describe(c, v.error, p->w->secret,
		    failure), v.retry_after_ms);
	} else if (rc == 0) {
		job_check_bill(&v.cost, &v.currency);
		if (v.estimate.amount[0] != '\0')
			t->job.estimate = v.estimate;
		if (v.class == POLL_PENDING && t->want == POLL_WANT_STATUS &&
		    provider_is_carrier(p->w->provider))
			unload_note_progress(t, c);
		poll_act(t, &c->body, &v);
	} else
		poll_missed(t, c->code != CURLE_OK ?
		    http_error(c) : po_strerrno(rc), -1);
out:
	poll_verdict_done(&v);
	http_call_done(c);
	mem_free(c);
	poll_pump(p);
}

static void
poll_act(struct poll_task *t, struct body *body, struct poll_verdict *v)
{
	char note[LIM_TEXT];

	if (t->want == POLL_WANT_CANCEL) {
		poll_act_cancel(t, v);
		return;
	}
	/*
	 * With its result saved, the task is asked about for new URLs only.
	 * An answer that calls it unfinished again has none.
	 */
	if (v->class == POLL_PENDING && t->final != NULL)
		v->class = POLL_MISSED;
	if (v->class != POLL_MISSED && v->class != POLL_ACCOUNT)
		t->missed = 0;
	if (v->unlisted != NULL && !t->told_word) {
		t->told_word = true;
		poll_note(t, NOTE_INFO,
		    "unlisted status \"%.200s\", treated as pending",
		    v->unlisted);
	}
	if (v->class != POLL_PENDING && v->class != POLL_ACCOUNT &&
	    v->class != POLL_MISSED)
		stream_close(t);	/* it has told all */
	switch (v->class) {
	case POLL_PENDING:
		poll_act_pending(t, v);
		break;
	case POLL_DONE:
		poll_act_done(t, body, v);
		break;
	case POLL_PARK:
		/* a person decides, and finds the answer on the row */
		poll_keep_cost(t, v);
		if (t->final != NULL)
			poll_end(t, v);
		else
			poll_save(t, body, v);
		break;
	case POLL_ACCOUNT:
		if (!t->told_account) {
			t->told_account = true;
			(void)snprintf(note, sizeof(note), "the provider "
			    "refuses our key: %.500s", v->error != NULL ?
			    v->error : "no reason given");
			report_account(t->p->w, &t->job, note);
		}
		poll_missed(t, "the key is refused", v->retry_after_ms);
		/* A command stops unless the next poll succeeds soon. */
		if (t->missed == 1 && t->state == POLL_STATE_WAITING &&
		    v->retry_after_ms < 0)
			poll_wait(t, POLL_CONFIRM_MS);
		break;
	case POLL_MISSED:
		poll_missed(t, v->reason != NULL ? v->reason :
		    "not a usable response", v->retry_after_ms);
		break;
	case POLL_FAILED:
	case POLL_CANCELED:
	case POLL_GONE:
	case POLL_CLASS_MAX:
		poll_end(t, v);
		break;
	}
}

/* Every report is a write, and a long queue moves between any two polls. */
static void
poll_report_place(struct poll_task *t, int place)
{
	enum { EVERY_MS = 5000 };
	const struct mono now = mono_now();
	char note[64] = "in progress at the provider";

	if (place == QUEUE_UNKNOWN || place == t->place)
		return;
	/* A note about a cancel or a problem must stay. */
	if (t->is_canceled || t->told_account || t->told_word)
		return;
	if (place != QUEUE_LEFT) {
		if (mono_is_before(now, t->next_place))
			return;
		(void)snprintf(note, sizeof(note), "number %d in the "
		    "provider's queue", place);
	}
	t->place = place;
	t->next_place = mono_add_ms(now, EVERY_MS);
	report_progress(t->p->w, &t->job, t->permille, NOTE_QUEUE, note);
}

void
poll_progress(struct poll_task *t, const struct poll_verdict *v)
{
	const int permille = v->progress;

	if (v->unlisted == NULL)
		poll_report_place(t, v->place);
	if (permille < 0 || permille > 1000 || permille == t->permille)
		return;
	t->permille = (int16_t)permille;
	report_progress(t->p->w, &t->job, permille, NOTE_INFO, NULL);
}

static void
poll_act_pending(struct poll_task *t, const struct poll_verdict *v)
{
	poll_progress(t, v);
	/*
	 * Some providers take a cancel of a finished request as the wish to
	 * delete what was paid for.  So it goes out now, not by the queue, and
	 * not on a word that is only taken for "still going".  The answer that
	 * came has made room for one more request.
	 */
	if (t->cancels > 0 && t->want == POLL_WANT_STATUS &&
	    v->unlisted == NULL) {
		t->cancels--;
		t->want = POLL_WANT_CANCEL;
		poll_ask(t);
	} else if (t->is_last_ask)
		poll_give_up(t, NULL);
	else {
		/* what is done at once needs no stream */
		if (v->unlisted == NULL)
			stream_open(t);
		poll_wait_longer(t, v->retry_after_ms);
	}
}

/* The cancel was understood.  Unless it ended the task, the next poll tells. */
static void
poll_act_cancel(struct poll_task *t, const struct poll_verdict *v)
{
	const char *name = t->p->w->provider_name;

	switch (v->class) {
	case POLL_CANCELED:
		poll_end(t, v);
		return;
	case POLL_PENDING:
		t->is_cancel_sent = true;
		poll_note(t, NOTE_CANCEL_SENT,
		    "%s was asked to cancel it, and may still finish "
		    "it", name);
		break;
	default:
		poll_note(t, NOTE_CANCEL_SENT,
		    "too late to cancel it: %s says that it has "
		    "ended", name);
		break;
	}
	t->cancels = 0;
	poll_enqueue(t, POLL_WANT_STATUS);
}

/* A request to cancel that was not understood; why: the last fault. */
static void
poll_cancel_missed(struct poll_task *t, const char *why, int64_t retry_ms)
{
	const unsigned int tried = CANCEL_TRIES - t->cancels;
	const int64_t ms = provider_poll_delay_ms(t->p->w->provider,
	    mono_diff_ms(mono_now(), t->submitted_at), tried);

	log_debug("task=%llu cancel failed: %s",
	    (unsigned long long)t->job.task, why);
	if (t->cancels == 0)
		poll_note(t, NOTE_CANCEL_FAILED,
		    "%s could not be asked to cancel it, %u times; it "
		    "continues; the last error: %.500s", t->p->w->provider_name,
		    tried, why);
	t->want = POLL_WANT_STATUS;
	poll_wait_longer(t, ms > retry_ms ? ms : retry_ms);
}

/* For people, and for the events of the task. */
static void
poll_note(struct poll_task *t, const char *code, const char *fmt, ...)
{
	char note[LIM_TEXT];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(note, sizeof(note), fmt, ap);	/* cut is fine */
	va_end(ap);
	log_info("task=%llu %s", (unsigned long long)t->job.task, note);
	report_progress(t->p->w, &t->job, -1, code, note);
}

/* In place of a new URL, a poll may bring the bytes.  False: they are lost. */
static bool
poll_keep_inline(struct poll_task *t, struct body *body, struct poll_verdict *v)
{
	for (size_t i = 0; i < v->nartifacts; i++)
		if (strcmp(v->artifacts[i].encoding, "base64") == 0)
			return result_prepare(job_attempt(&t->job, t->p->w),
			    body, v) == 0;
	return true;
}

static void
poll_act_done(struct poll_task *t, struct body *body, struct poll_verdict *v)
{
	const int64_t within = provider_fetch_within_ms(t->p->w->provider);

	poll_keep_cost(t, v);
	if (provider_is_carrier(t->p->w->provider))
		unload_begin(t, body);
	else if (t->want == POLL_WANT_STATUS &&
	    provider_has_result_fetch(t->p->w->provider)) {
		if (within >= 0 && !mono_is_set(t->urgent_at))
			t->urgent_at = mono_add_ms(mono_now(), within);
		/*
		 * Finished in time, even if only seen at the deadline: the
		 * request for its result gets a minute of its own.
		 */
		if (t->is_last_ask)
			t->deadline = mono_add_ms(mono_now(), POLL_GRACE_MS);
		t->is_last_ask = false;
		mem_free(t->answer);
		t->answer = buf_steal(&body->text, NULL);
		poll_enqueue(t, POLL_WANT_RESULT);
	} else if (t->final != NULL)
		poll_reminted(t, poll_keep_inline(t, body, v) ? v : NULL);
	else
		poll_save(t, body, v);
}

/* The provider has spoken its last word, and it is no result. */
static void
poll_end(struct poll_task *t, const struct poll_verdict *v)
{
	struct worker *w = t->p->w;

	if (t->final != NULL) {
		/* it was asked only for new URLs: its result is saved */
		poll_reminted(t, NULL);
		return;
	}
	poll_set_state(t, POLL_STATE_REPORTED);
	/*
	 * Some providers forget what they have canceled.  Who asked for that
	 * may have died before it could say so; a person has nothing to decide
	 * about a result that nobody wants.
	 */
	if (v->class == POLL_FAILED || v->class == POLL_CANCELED ||
	    (v->class == POLL_GONE && t->is_canceled))
		report_failed(w, &t->job, v->class == POLL_FAILED ?
		    "failed_by_provider" : "canceled_by_provider", v->error,
		    v->result,
		    v->cost != NULL ? v->cost : t->cost,
		    v->cost != NULL ? v->currency : t->currency);
	else
		report_unknown(w, &t->job, "gone", v->error, false);
}

void
poll_missed(struct poll_task *t, const char *why, int64_t retry_ms)
{
	if (t->want == POLL_WANT_CANCEL) {
		poll_cancel_missed(t, why, retry_ms);
		return;
	}
	t->missed++;
	/* the 4th, the 8th, the 16th ... in a row */
	if (t->missed >= 4 && (t->missed & (t->missed - 1)) == 0)
		log_warnx("task=%llu %u polls in a row failed, the last: %s",
		    (unsigned long long)t->job.task, t->missed, why);
	else
		log_debug("task=%llu poll failed: %s",
		    (unsigned long long)t->job.task, why);
	if (t->final != NULL && t->missed >= 4)
		poll_reminted(t, NULL);
	else if (t->is_last_ask && t->final == NULL && !poll_extend(t))
		poll_give_up(t, why);
	else
		poll_wait_longer(t, retry_ms);
}

/*
 * Takes over a verdict that is POLL_DONE or POLL_PARK, and has it saved on the
 * row.  poll_saved() goes on when the supervisor says that it is there.
 */
static void
poll_save(struct poll_task *t, struct body *body, struct poll_verdict *v)
{
	struct worker *w = t->p->w;
	int rc = PO_ENOMEM;

	if (v->class == POLL_PARK)
		(void)body_hide_key(body, w->secret);
	if ((t->final = mem_alloc(sizeof(*t->final))) != NULL)
		rc = result_prepare(job_attempt(&t->job, w),
		    body, v);
	if (rc < 0) {
		const char *why = po_strerrno(rc);

		mem_free(t->final);
		t->final = NULL;
		report_failure(w, &t->job, "download", NULL, why);
		poll_missed(t, why, -1);
		return;
	}
	*t->final = *v;
	memset(v, 0, sizeof(*v));
	INJECT("poll.done");
	poll_set_state(t, POLL_STATE_SAVING);
	report_result(w, &t->job, t->final->result,
	    strlen(t->final->result), t->cost, t->currency,
	    provider_fetch_within_ms(w->provider), false);
}

/* poll_reminted() goes on with new URLs, or without when v is NULL. */
static void
poll_reminted(struct poll_task *t, struct poll_verdict *v)
{
	fetch_remint(t->fetch, v);
	poll_enqueue(t, POLL_WANT_ARTIFACT);
}

static void
poll_on_fetch(void *arg, enum fetch_event event)
{
	struct poll_task *t = arg;
	struct poll *p = t->p;

	poll_fetch_act(t, event);
	poll_pump(p);
}

static void
poll_fetch_act(struct poll_task *t, enum fetch_event event)
{
	report_download(t->p->w, &t->job, t->fetch);
	switch (event) {
	case FETCH_BUSY:
		break;
	case FETCH_MORE:
		poll_enqueue(t, POLL_WANT_ARTIFACT);
		break;
	case FETCH_LATER:
		poll_wait(t, fetch_delay_ms(t->fetch));
		break;
	case FETCH_REMINT:
		t->missed = 0;
		poll_enqueue(t, POLL_WANT_STATUS);
		break;
	case FETCH_DONE:
		poll_done(t);
		break;
	}
}

static void
poll_done(struct poll_task *t)
{
	const char *saved = t->final->result;
	char *text = NULL;
	size_t len = 0;

	if (result_finish(saved, strlen(saved), fetch_entries(t->fetch),
	    &text, &len) < 0)
		log_warnx("task=%llu its list of artifacts is too long for "
		    "the row; the files are on the disk",
		    (unsigned long long)t->job.task);
	INJECT("poll.fetched");
	if (!fetch_has_loss(t->fetch)) {
		poll_set_state(t, POLL_STATE_REPORTED);
		report_done(t->p->w, &t->job, text, len, t->cost,
		    t->currency);
	} else if (text != NULL) {
		poll_set_state(t, POLL_STATE_SAVING);
		report_result(t->p->w, &t->job, text, len, NULL, NULL, -1,
		    false);
	} else
		poll_saved(t);
	mem_free(text);
}

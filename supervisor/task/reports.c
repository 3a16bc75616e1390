/*
 * reports.c - what a worker says about its task, and what follows from it.
 *
 * The frame has passed the permission of its row in messages.def.  Here its
 * task is found, the table of table.c is asked whether the worker may say that
 * now, and the words are copied into the task's report; then the table acts.
 * What an ending means for the whole kind (breaker, backoff, hold) is said to
 * it here as well.  A handler returns 0, or the reason why the sender must go.
 */
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/task/note.h"
#include "common/text.h"
#include "provider/forward.h"
#include "common/process/secret.h"
#include "supervisor/supervisor.h"
#include "supervisor/task/health.h"
#include "supervisor/task/marker.h"

typedef int	handler(struct child *, const struct frame *);

static handler	on_hello, on_beat, on_mark, on_submitted, on_progress;
static handler	on_result, on_ended, on_quota, on_failure, on_streaming;

static handler *const handlers[MSG_TYPE_MAX] = {
	[MSG_HELLO] = on_hello,
	[MSG_BEAT] = on_beat,
	[MSG_MARK] = on_mark,
	[MSG_SUBMITTED] = on_submitted,
	[MSG_PROGRESS] = on_progress,
	[MSG_RESULT] = on_result,
	[MSG_ENDED] = on_ended,
	[MSG_QUOTA] = on_quota,
	[MSG_FAILURE] = on_failure,
	[MSG_STREAMING] = on_streaming,
	[MSG_MARKER] = marker_take,
};

/* What each verdict of ENDED means, for the task and beside it. */
static const struct ending {
	enum tevent		 event;
	enum receipt_class	 class;	/* its proof; RECEIPT_INTENT: none */
	const char		*word;	/* where the worker gives no reason */
	enum brake_note		 note;	/* what the kind's brake hears */
} endings[VERDICT_MAX] = {
	[VERDICT_DONE] = {
	    TE_W_DONE, RECEIPT_RESULT, NULL, BRAKE_ANSWERED },
	[VERDICT_REJECTED] = {
	    TE_W_REJECTED, RECEIPT_REJECTED, "rejected", BRAKE_ANSWERED },
	[VERDICT_THROTTLED] = {
	    TE_W_LATER, RECEIPT_THROTTLED, "throttled", BRAKE_THROTTLED },
	[VERDICT_ACCOUNT] = {
	    TE_W_LATER, RECEIPT_ACCOUNT, "account", BRAKE_ANSWERED },
	[VERDICT_FAILED] = {
	    TE_W_FAILED, RECEIPT_INTENT, "failed", BRAKE_ANSWERED },
	[VERDICT_UNKNOWN] = {
	    TE_W_UNKNOWN, RECEIPT_UNKNOWN, "unknown", BRAKE_AMBIGUOUS },
	[VERDICT_UNSENT] = {
	    TE_W_UNSENT, RECEIPT_UNSENT, "unsent", BRAKE_UNSENT },
};

int
reports_take(struct child *c, const struct frame *f)
{
	c->beat = mono_now();
	c->has_beaten = true;
	return f->type < MSG_TYPE_MAX && handlers[f->type] != NULL ?
	    handlers[f->type](c, f) : PO_EINVAL;
}

/*
 * Finds the task that a worker speaks of.  Returns 0 with *ret NULL where there
 * is nothing to do: the task is over or no longer this worker's, because the
 * report and our CANCEL have crossed.  PO_EPERM: it may not say that now.
 */
static int
find_task(struct child *c, uint64_t id, uint64_t attempt, enum tevent ev,
    struct task **ret)
{
	struct task *t = NULL;

	*ret = NULL;
	if (id == 0 || id > INT64_MAX)
		return PO_ERANGE;
	t = task_find(&c->super->tasks, (int64_t)id);
	if ((t == NULL || t->child != c) && !TAILQ_EMPTY(&c->tasks) &&
	    TAILQ_FIRST(&c->tasks)->replaced > 0 &&
	    TAILQ_FIRST(&c->tasks)->id == (int64_t)id)
		t = TAILQ_FIRST(&c->tasks);
	if (t == NULL || t->child != c || (uint64_t)t->attempt != attempt) {
		log_debug("worker=%s %s for task=%llu.%llu, which it no longer "
		    "owns",
		    c->name, task_event_name(ev), (unsigned long long)id,
		    (unsigned long long)attempt);
		return 0;
	}
	switch (task_permits(t, ev)) {
	case CELL_DO:
		*ret = t;
		return 0;
	case CELL_IGNORE:
		return 0;
	case CELL_VIOLATION:
	case CELL_BUG:
	default:
		log_warnx("worker=%s may not send %s: task=%lld is %s",
		    c->name, task_event_name(ev), (long long)t->id,
		    task_state_name(t->state));
		return PO_EPERM;
	}
}

/* Copies a text so that the database can hold it, whatever bytes came. */
static int
take_words(char **to, struct mp_bytes from)
{
	*to = from.len > 0 ? array_clean(from.p, from.len) : NULL;
	return from.len > 0 && *to == NULL ? PO_ENOMEM : 0;
}

static int
take_reason(struct task *t, struct mp_bytes reason, struct mp_bytes detail,
    const char *other)
{
	int err = take_words(&t->report.reason, reason);

	if (err == 0 && t->report.reason == NULL) {
		t->report.reason = mem_strdup(other);
		err = t->report.reason == NULL ? PO_ENOMEM : 0;
	}
	if (err == 0)
		err = take_words(&t->report.detail, detail);
	return err;
}

static int
take_cost(struct task *t, struct mp_bytes cost, struct mp_bytes currency)
{
	int err = mp_dup_opt(cost, &t->report.cost);

	return err != 0 ? err : mp_dup_opt(currency, &t->report.currency);
}

/* These outlive the report, which a lease that is given up has already lost. */
static int
take_finding(struct task *t, struct mp_bytes digest, struct mp_bytes finding)
{
	int err = 0;

	mem_free(t->key_digest);
	mem_free(t->finding);
	t->key_digest = t->finding = NULL;
	err = mp_dup_opt(digest, &t->key_digest);
	return err != 0 ? err : mp_dup_opt(finding, &t->finding);
}

static int
take_lookalikes(struct task *t, struct mp_bytes ids)
{
	mem_free(t->lookalikes);
	t->lookalikes = NULL;
	return mp_dup_opt(ids, &t->lookalikes);
}

/* Empties the report; STORED will name the message that it came by. */
static void
begin_report(struct task *t, unsigned int what)
{
	report_done(&t->report);
	t->report.what = what;
	t->report.class = RECEIPT_INTENT;
}

static bool
has_default_model(const struct task *t)
{
	const struct conf_kind *k = t->kind->conf;

	return t->model == NULL || (k != NULL && k->model != NULL &&
	    strcmp(t->model, k->model) == 0);
}

static void
note_accepted(struct super *super, const struct task *t)
{
	struct limit *l = limit_get(super, t->kind, t->model);
	int64_t ms = 0;

	refusal_note_accepted(&t->kind->refusals, has_default_model(t));
	hold_kind_accepted(super, t->kind, t->id);
	if (l == NULL)
		return;
	refusal_note_accepted(&l->refusals, true);
	pace_note_accepted(&l->pace);
	brake_note(&l->brake, BRAKE_ANSWERED, -1, mono_now(), &ms);
}

static int
on_hello(struct child *c, const struct frame *f)
{
	struct msg_hello m;
	int err = msg_unpack_hello(f->body, f->len, &m);

	if (err != 0)
		return err;
	if (m.version != PROTO_VERSION)
		return PO_EVERSION;
	if (m.role != c->pool->role || m.slot != c->slot ||
	    m.generation != c->generation || m.pid != (uint64_t)c->pid)
		return PO_EINVAL;
	child_event(c, CE_HELLO);
	if (c->is_check)
		child_drain(c);
	return 0;
}

static int
on_beat(struct child *c, const struct frame *f)
{
	struct msg_beat m;
	int err = msg_unpack_beat(f->body, f->len, &m);

	if (err == 0)
		health_note_beat(c, m.silent_ms);
	return err;
}

static int
on_quota(struct child *c, const struct frame *f)
{
	const struct task *t = TAILQ_FIRST(&c->tasks);
	struct limit *l = NULL;
	struct msg_quota m;
	int err = msg_unpack_quota(f->body, f->len, &m);

	if (err == 0 && (m.left | m.limit | m.reset_ms) > INT32_MAX)
		err = PO_EINVAL;
	if (err == 0 && t != NULL &&
	    (l = limit_get(c->super, t->kind, t->model)) != NULL)
		pace_note_quota(&l->pace, &(struct quota){
		    (int64_t)m.left, (int64_t)m.limit, (int64_t)m.reset_ms },
		    c->turn, c->since, mono_now());
	return err;
}

static int
on_mark(struct child *c, const struct frame *f)
{
	struct msg_mark m;
	struct task *t = NULL;
	int err = msg_unpack_mark(f->body, f->len, &m);

	if (err == 0)
		err = find_task(c, m.task, m.attempt, TE_W_MARK, &t);
	if (err != 0 || t == NULL)
		return err;
	begin_report(t, MSG_MARK);
	if ((err = take_cost(t, m.cost, m.currency)) != 0 ||
	    (err = take_finding(t, m.key_digest, mp_str(NULL))) != 0 ||
	    (err = mp_dup_opt(m.bound, &t->report.bound)) != 0 ||
	    (err = mp_dup_opt(m.most, &t->report.most)) != 0 ||
	    (err = mp_dup_opt(m.guess, &t->report.guess)) != 0 ||
	    (err = mp_dup_opt(m.tariff, &t->report.tariff)) != 0 ||
	    (err = mp_dup_opt(m.caveat, &t->report.caveat)) != 0 ||
	    (err = mp_dup_opt(m.caveat_code, &t->report.caveat_code)) != 0 ||
	    (err = mp_dup_opt(m.rows, &t->report.rows)) != 0 ||
	    (err = mp_dup_opt(m.callback, &t->report.callback)) != 0 ||
	    (err = mp_dup_opt(m.bound_currency,
	    &t->report.bound_currency)) != 0)
		return err;	/* nothing was sent */
	t->report.is_listed = m.is_listed;
	t->report.is_by_unit = m.is_by_unit;
	t->report.lacks_fee = m.lacks_fee;
	flow_note_mark(t);
	task_event(c->super, t, TE_W_MARK);
	return 0;
}

static int
on_submitted(struct child *c, const struct frame *f)
{
	struct msg_submitted m;
	struct task *t = NULL;
	struct report *r = NULL;
	int err = msg_unpack_submitted(f->body, f->len, &m);

	if (err == 0 && m.request_id.len == 0)
		err = PO_EINVAL;
	if (err == 0)
		err = find_task(c, m.task, m.attempt, TE_W_SUBMITTED, &t);
	if (err != 0 || t == NULL)
		return err;
	begin_report(t, MSG_SUBMITTED);
	r = &t->report;
	/*
	 * What a look-up found is evidence only as payonce.write() judges it,
	 * and can be looked up again: nothing is lost without this lease.
	 */
	r->class = t->mode == ASSIGN_LOOKUP ? RECEIPT_INTENT :
	    RECEIPT_SUBMITTED;
	err = mp_dup_opt(m.request_id, &r->request_id);
	if (err == 0)
		err = mp_dup_opt(m.poll_url, &r->poll_url);
	if (err == 0)
		err = mp_dup_opt(m.result_url, &r->result_url);
	if (err == 0)
		err = mp_dup_opt(m.cancel_url, &r->cancel_url);
	if (err == 0)
		err = take_lookalikes(t, m.lookalikes);
	if (err == 0)
		err = take_cost(t, m.cost, m.currency);
	if (err != 0)
		return err;	/* its receipt has the id */
	if (t->mode == ASSIGN_SUBMIT) {
		t->kind->is_sync = false;
		t->kind->has_polled = true;
	}
	t->health = HEALTH_GOOD;
	flow_note_submitted(t);
	note_accepted(c->super, t);
	hold_kind_note(c->super, t->kind, BRAKE_ANSWERED, -1, &r->delay_ms,
	    NULL);
	task_event(c->super, t, TE_W_SUBMITTED);
	return 0;
}

/* Without a lease the id reaches the row with the stream's end or receipt. */
static int
on_streaming(struct child *c, const struct frame *f)
{
	struct msg_streaming m;
	struct task *t = NULL;
	int err = msg_unpack_streaming(f->body, f->len, &m);

	if (err == 0 && m.request_id.len == 0)
		err = PO_EINVAL;
	if (err == 0)
		err = find_task(c, m.task, m.attempt, TE_W_SUBMITTED, &t);
	if (err != 0 || t == NULL || t->state != TS_SENT ||
	    t->request_id != NULL)
		return err;
	if ((err = mp_dup_opt(m.request_id, &t->request_id)) == 0)
		progress_note_id(c->super, t);
	return err;
}

static const char *
find_note_code(struct mp_bytes code)
{
	static const char *const codes[] = { NOTE_CANCEL_SENT,
	    NOTE_CANCEL_FAILED, NOTE_STORE_FAILED, NOTE_QUEUE };

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++)
		if (code.len == strlen(codes[i]) &&
		    memcmp(code.p, codes[i], code.len) == 0)
			return codes[i];
	return NOTE_INFO;
}

static int
on_progress(struct child *c, const struct frame *f)
{
	struct msg_progress m;
	struct task *t = NULL;
	char *text = NULL;
	int err = msg_unpack_progress(f->body, f->len, &m);

	if (err == 0)
		err = find_task(c, m.task, m.attempt, TE_W_PROGRESS, &t);
	if (err != 0 || t == NULL)
		return err;
	err = take_words(&text, m.note);
	if (err != 0)
		return err;
	/*
	 * Nothing more is bought with a key that can fetch nothing.  But the
	 * refusal of one old request must not hold the kind for a week.
	 */
	if (m.is_account && c->pool->role == ROLE_POLL) {
		if (sched_renew_key(c, mono_diff_ms(mono_now(), c->born) >
		    KEY_FRESH_MS)) {
			mem_free(text);
			return 0;
		}
		if (!t->is_slow_poll)
			hold_kind_account(c->super, t->kind, text);
	}
	/* A store worker reports nothing else. */
	t->has_failed_upload = c->pool->role == ROLE_STORE;
	if (m.permille >= 0)
		t->permille = m.permille > 1000 ? 1000 : (int)m.permille;
	else
		t->permille = -1;
	if (text != NULL) {
		mem_free(t->note);
		t->note = text;
		t->note_code = find_note_code(m.code);
	}
	task_event(c->super, t, TE_W_PROGRESS);
	return 0;
}

/* It changes no state, so it is allowed in any. */
static int
on_failure(struct child *c, const struct frame *f)
{
	struct msg_failure m;
	struct task *t = NULL;
	bool is_news = false;
	int err = msg_unpack_failure(f->body, f->len, &m);

	if (err != 0 || m.task > INT64_MAX || m.request.len == 0)
		return err != 0 ? err : PO_EINVAL;
	t = task_find(&c->super->tasks, (int64_t)m.task);
	if (t == NULL || t->child != c || (uint64_t)t->attempt != m.attempt)
		return 0;
	/* For a task that was not recovered, a success waits for a write. */
	is_news = m.cause.len > 0 || t->error != NULL || t->marked_us != 0;
	mem_free(t->error_request);
	mem_free(t->error);
	t->error = NULL;
	if ((err = take_words(&t->error_request, m.request)) == 0)
		err = take_words(&t->error, m.cause);
	if (err == 0 && is_news)
		progress_note_error(c->super, t);
	return err;
}

static int
on_result(struct child *c, const struct frame *f)
{
	struct msg_result m;
	struct task *t = NULL;
	int err = msg_unpack_result(f->body, f->len, &m);

	if (err == 0 && m.result.len == 0)
		err = PO_EINVAL;
	if (err == 0)
		err = find_task(c, m.task, m.attempt, TE_W_RESULT, &t);
	if (err != 0 || t == NULL)
		return err;
	begin_report(t, MSG_RESULT);
	if (c->pool->role == ROLE_SUBMIT)
		t->report.class = RECEIPT_RESULT;
	t->report.fetch_ms = m.fetch_within_ms;
	t->report.has_links = m.has_links;
	err = mp_dup_opt(m.result, &t->report.result);
	if (err == 0)
		err = take_cost(t, m.cost, m.currency);
	if (err != 0)
		return err;
	task_event(c->super, t, TE_W_RESULT);
	return 0;
}

/*
 * What the row is told by attempt, should the lease turn out to be lost;
 * RECEIPT_INTENT where the ending proves nothing.  A refusal and "unsent" speak
 * for one request, so they do not where another host may have sent the attempt
 * again since.
 */
static enum receipt_class
evidence_of(const struct child *c, const struct task *t,
    const struct ending *end)
{
	switch (end->class) {
	case RECEIPT_UNKNOWN:
		return RECEIPT_UNKNOWN;
	case RECEIPT_RESULT:
		return c->pool->role == ROLE_SUBMIT &&
		    t->report.result != NULL ? RECEIPT_RESULT : RECEIPT_INTENT;
	default:
		return t->mode == ASSIGN_SUBMIT &&
		    recover_is_sent_once(c->super, t->provider) ? end->class :
		    RECEIPT_INTENT;
	}
}

/*
 * Whether the provider can be asked again about a request that it has not
 * answered.  One that has just been asked, and does not know it, cannot.
 */
static bool
can_be_asked(const struct child *c, const struct task *t)
{
	const struct conf_provider *p = t->provider != NULL ?
	    conf_find_provider(c->super->conf, t->provider) : NULL;

	return task_permits(t, TE_W_SILENT) == CELL_DO && !t->row.has_result &&
	    strncmp(t->report.reason, "lookup_", 7) != 0 && (p == NULL ||
	    (t->request != NULL ? forward_has_lookup(p->provider) :
	    provider_has_find(p->provider)) ||
	    provider_idempotency_ttl_s(p->provider) > 0);
}

/* Whether a request did not leave because we did not want it to. */
static bool
is_our_wish(const char *reason)
{
	static const char *const ours[] = { "canceled", "drain", "lease_lost",
	    "mark_lost", "mark_timeout", "connection_closed" };
	size_t i = 0;

	for (i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (text_is_same(reason, ours[i]))
			return true;
	return false;
}

/* What the brake hears, where the verdict alone does not say it. */
static enum brake_note
note_of(const struct task *t, const struct ending *end, bool is_provider)
{
	switch (end->event) {
	case TE_W_UNKNOWN:
		return is_provider ? end->note : BRAKE_NEUTRAL;
	case TE_W_UNSENT:
		return is_our_wish(t->report.reason) ? BRAKE_NEUTRAL :
		    end->note;
	default:
		return end->note;
	}
}

static int
take_ending(struct task *t, const struct msg_ended *m,
    const struct ending *end)
{
	int err = 0;

	begin_report(t, MSG_ENDED);
	t->report.has_own_error = m->has_own_error;
	err = mp_dup_opt(m->result, &t->report.result);
	if (err == 0)
		err = mp_dup_opt(m->estimate, &t->report.estimate);
	if (err == 0)
		err = mp_dup_opt(m->missing_fee, &t->report.missing_fee);
	if (err == 0)
		err = take_cost(t, m->cost, m->currency);
	if (err == 0)
		err = take_finding(t, m->key_digest, m->finding);
	if (err == 0)
		err = take_lookalikes(t, m->lookalikes);
	if (err == 0 && end->word != NULL)
		err = take_reason(t, m->reason, m->detail, end->word);
	return err;
}

static struct refusal
refusal_of(const struct task *t, uint64_t verdict)
{
	struct refusal r = {
		.task = t->id,
		.at = mono_now(),
		.is_throttled = verdict == VERDICT_THROTTLED,
		.reason = t->report.reason,
		.message = t->report.detail,
		.body = t->report.result,
		.model = t->model,
		.is_default_model = has_default_model(t),
	};

	if (r.is_throttled && refusal_is_spending_cap(&r))
		r.is_throttled = false;
	return r;
}

/* Throttled refusals are judged by the fate of the same model's tasks. */
static enum refusal_action
judge_refusal(struct kind *k, struct limit *l, const struct refusal *r,
    int64_t *ret_backoff_ms)
{
	return refusal_decide(r->is_throttled && l != NULL ? &l->refusals :
	    &k->refusals, r, ret_backoff_ms);
}

static void
throttle(struct super *super, struct kind *k, struct limit *l,
    const struct refusal *r, int64_t asked_ms, int64_t *ret_delay_ms)
{
	const bool is_shared = refusal_is_account_limit(r);

	hold_kind_note(super, k, is_shared || l == NULL ? BRAKE_THROTTLED :
	    BRAKE_ANSWERED, asked_ms, ret_delay_ms, r->message);
	if (is_shared)
		hold_share_pause(super, k, r->message);
	else if (l != NULL)
		hold_model_pause(super, k, l, asked_ms, ret_delay_ms,
		    r->message);
}

/*
 * A refusal that may be billed has failed its task.  No task can be deferred
 * to find out whether the account works, so in doubt the kind stops.
 */
static void
note_billable_refusal(struct super *super, const struct task *t,
    const struct msg_ended *m)
{
	const struct refusal refusal = refusal_of(t, m->refusal);
	struct kind *k = t->kind;
	struct limit *l = limit_get(super, k, t->model);
	int64_t ms = 0;

	if (judge_refusal(k, l, &refusal, &ms) == REFUSAL_FAIL_TASK)
		return;
	if (refusal.is_throttled)
		throttle(super, k, l, &refusal, m->retry_after_ms, &ms);
	if (!refusal.is_throttled ||
	    (l != NULL && pace_note_throttled(&l->pace, mono_now(), ms)))
		hold_kind_account(super, k, refusal.message);
}

/*
 * Replaces the pool's workers after a refusal, if the key may have changed.  A
 * gateway caller has already got that refusal, unless it was "key_expired".
 */
static bool
has_new_key(struct child *c, const struct task *t, uint64_t verdict)
{
	const char *reason = t->report.reason;

	return (verdict == VERDICT_ACCOUNT || (verdict == VERDICT_REJECTED &&
	    strcmp(reason, "refused_for_now") == 0)) &&
	    sched_renew_key(c, strcmp(reason, "key_expired") == 0);
}

/* Applies a throttled or account verdict; returns how the task ends. */
static const struct ending *
take_refusal(struct super *super, struct task *t, const struct msg_ended *m)
{
	const struct ending *end = &endings[m->verdict];
	struct report *r = &t->report;
	const struct refusal refusal = refusal_of(t, m->verdict);
	struct limit *l = limit_get(super, t->kind, t->model);
	int64_t backoff_ms = 0;
	/*
	 * A resend can neither fail nor wait in the queue.  What is denied to
	 * one vendor batch is denied to all.
	 */
	const enum refusal_action action = t->mode != ASSIGN_SUBMIT ||
	    (t->kind->rows != NULL && !refusal.is_throttled) ?
	    REFUSAL_STOP_KIND : judge_refusal(t->kind, l, &refusal,
	    &backoff_ms);

	if (l != NULL && t->child != NULL && refusal.is_throttled &&
	    action != REFUSAL_FAIL_TASK && refusal_is_rate_limit(&refusal))
		pace_note_refusal(&l->pace, t->child->turn, t->child->since);
	if (action == REFUSAL_STOP_KIND && refusal.is_throttled) {
		throttle(super, t->kind, l, &refusal, m->retry_after_ms,
		    &r->delay_ms);
		return end;
	}
	hold_kind_note(super, t->kind, BRAKE_ANSWERED, -1, &r->delay_ms, NULL);
	if (action == REFUSAL_FAIL_TASK)
		return &endings[VERDICT_REJECTED];
	if (action == REFUSAL_DEFER_TASK)
		r->delay_ms = m->retry_after_ms > backoff_ms ?
		    m->retry_after_ms : backoff_ms;
	else if (action == REFUSAL_DOUBT_KIND)
		hold_kind_doubt(super, t->kind, r->detail);
	else
		hold_kind_account(super, t->kind, r->detail);
	return end;
}

/* If the kind's other requests fill the provider's slots, it needs no pause. */
static bool
awaits_slot(struct task *t, const struct msg_ended *m)
{
	const struct refusal refusal = refusal_of(t, m->verdict);

	if (!refusal.is_throttled || t->mode != ASSIGN_SUBMIT ||
	    t->request != NULL || t->kind->rows != NULL ||
	    !refusal_is_slot_limit(&refusal) || !slots_note_refusal(
	    &t->kind->flow.slots, m->retry_after_ms, refusal.at))
		return false;
	t->report.delay_ms = m->retry_after_ms > 0 ? m->retry_after_ms : 0;
	return true;
}

/* Endpoint and event back off apart, so one bad event blocks no other. */
static void
note_delivery(struct super *super, struct task *t, const struct msg_ended *m)
{
	struct report *r = &t->report;
	int64_t ms = 0;

	if (m->verdict == VERDICT_DONE)
		hold_kind_note(super, t->kind, BRAKE_ANSWERED, -1, &ms, NULL);
	if (!r->is_counted)
		return;
	hold_kind_note(super, t->kind, BRAKE_UNSENT, -1, &ms, r->detail);
	ms = t->requeues < 12 ? 1000 << t->requeues : 3600 * 1000;
	r->delay_ms = m->retry_after_ms > ms ? m->retry_after_ms : ms;
}

static enum window_end
window_end_of(const struct task *t, uint64_t verdict)
{
	const struct refusal refusal = refusal_of(t, verdict);

	if (verdict == VERDICT_DONE)
		return WINDOW_ANSWERED;
	if (refusal.reason == NULL || is_our_wish(refusal.reason))
		return WINDOW_DROPPED;
	return refusal.is_throttled && refusal_is_rate_limit(&refusal) ?
	    WINDOW_THROTTLED : WINDOW_FAILED;
}

static int
on_ended(struct child *c, const struct frame *f)
{
	const struct ending *end = NULL;
	struct msg_ended m;
	struct task *t = NULL;
	struct report *r = NULL;
	int err = msg_unpack_ended(f->body, f->len, &m);

	if (err == 0)
		err = verdict_check(m.verdict, 1u << c->pool->role);
	if (err != 0)
		return err;
	end = &endings[m.verdict];
	err = find_task(c, m.task, m.attempt, end->event, &t);
	if (err != 0 || t == NULL)
		return err;
	err = take_ending(t, &m, end);
	if (err == 0 && t->trace_id == NULL)
		err = mp_dup_opt(m.trace_id, &t->trace_id);
	if (err == 0 && c->pool->role == ROLE_SUBMIT &&
	    (m.verdict == VERDICT_DONE || m.verdict == VERDICT_FAILED))
		err = mp_dup_opt(m.request_id, &t->report.request_id);
	if (err != 0)
		return err;
	r = &t->report;
	if (c->pool->role == ROLE_SUBMIT)
		t->health = health_of(t, &m, is_our_wish(r->reason));
	flow_note_end(t, window_end_of(t, m.verdict));
	r->can_ask_again = m.verdict == VERDICT_UNKNOWN && can_be_asked(c, t);
	if (has_new_key(c, t, m.verdict))
		log_info("kind=%s: the key was refused, and is read again",
		    t->kind->name);
	else if (awaits_slot(t, &m))
		log_debug("kind=%s: the provider accepts %u requests at once",
		    t->kind->name, t->kind->flow.slots.accepted);
	else if (end->event == TE_W_LATER)
		end = take_refusal(c->super, t, &m);
	else if (c->pool->role == ROLE_SUBMIT && m.verdict == VERDICT_FAILED &&
	    m.refusal != 0)
		note_billable_refusal(c->super, t, &m);
	else if (c->pool->role == ROLE_SUBMIT)
		hold_kind_note(c->super, t->kind, note_of(t, end,
		    m.is_provider), m.retry_after_ms, &r->delay_ms, r->detail);
	r->class = evidence_of(c, t, end);
	if (m.verdict == VERDICT_DONE && c->pool->role == ROLE_SUBMIT) {
		note_accepted(c->super, t);
		t->kind->is_sync = true;
	}
	/* A local program that asks for another run may not do so for ever. */
	if (m.verdict == VERDICT_UNSENT && c->pool->role == ROLE_EXEC &&
	    !is_our_wish(r->reason)) {
		r->is_counted = true;
		r->delay_ms = 1000;
	}
	if (pool_is_webhook(c->pool))
		note_delivery(c->super, t, &m);
	task_event(c->super, t, r->can_ask_again ? TE_W_SILENT : end->event);
	return 0;
}

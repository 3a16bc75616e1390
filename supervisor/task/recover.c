/*
 * recover.c - what is to be done with a row that was claimed: the row decides
 * (DESIGN, law 3), through recovery_for().
 *
 * One case needs a look at our own disk first: an attempt that was marked and
 * has no request id.  Its worker wrote a receipt.  While that file is locked,
 * the worker still lives, and the task waits for it.  If the receipt proves
 * what became of the request, that is written to the row, and the row decides
 * at the next claim.
 */
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "supervisor/supervisor.h"

#define ORPHAN_MS	200

/* Asks recovery_for(), and tells the table what it says. */
static void
decide_by_row(struct super *super, struct task *t)
{
	enum recovery what = recovery_for(&t->row);
	enum tevent ev = TE_ROW_REQUEUE;

	/* A poll also follows a reload, a restart and an adoption. */
	if (t->is_slow_poll)
		log_debug("task=%lld.%d: slow poll", (long long)t->id,
		    t->attempt);
	else if (what == RECOVERY_POLL)
		log_info("task=%lld.%d: polling continues", (long long)t->id,
		    t->attempt);
	else
		log_info("task=%lld.%d recovered: %s", (long long)t->id,
		    t->attempt, recovery_name(what));
	switch (what) {
	case RECOVERY_POLL:
		ev = TE_ROW_POLL;
		break;
	case RECOVERY_REQUEUE:
		task_say(t, "worker_died", NULL);
		t->report.is_counted = true;
		break;
	case RECOVERY_RESEND:
		t->mode = ASSIGN_RESEND;
		ev = TE_ROW_AGAIN;
		break;
	case RECOVERY_LOOKUP:
		t->mode = ASSIGN_LOOKUP;
		ev = TE_ROW_AGAIN;
		break;
	case RECOVERY_PARK:
		if (t->report.reason == NULL)
			task_say(t, "died_in_send_window", NULL);
		ev = TE_ROW_PARK;
		break;
	case RECOVERY_NONE:
	case RECOVERY_MAX:
	default:
		log_warnx("task=%lld claimed as %s; checking again after a "
		    "lease",
		    (long long)t->id, task_status_name(t->row.status));
		ev = TE_LEASE_LOST;
		break;
	}
	task_event(super, t, ev);
}

/*
 * The words of a receipt become the task's report, which is written to the row
 * next.  They move: the facts are empty afterwards.
 */
void
recover_take_receipt(struct task *t, struct receipt_facts *f)
{
	struct report *r = &t->report;

	report_done(r);
	t->sent_s = f->intent_s;
	r->class = f->class;
	r->token = f->token;
	r->request_id = f->request_id;
	r->poll_url = f->poll_url;
	r->result_url = f->result_url;
	r->cancel_url = f->cancel_url;
	r->result = f->result;
	r->cost = f->cost;
	r->currency = f->currency;
	r->reason = f->reason;
	r->detail = f->detail;
	f->request_id = f->poll_url = f->result_url = f->cancel_url = NULL;
	f->result = f->cost = f->currency = f->reason = f->detail = NULL;
}

bool
recover_is_sent_once(const struct super *super, const char *provider)
{
	const struct conf_provider *p = provider != NULL ?
	    conf_find_provider(super->conf, provider) : NULL;

	return p != NULL && provider_idempotency_ttl_s(p->provider) == 0;
}

/*
 * Whether a receipt proves what became of its attempt.  An id or a result
 * always does.  A refusal and "unsent" speak for one request, so they do only
 * where the attempt cannot have been sent a second time.  The database still
 * compares the receipt with the row, and may refuse it.
 */
bool
recover_is_proof(const struct super *super, const struct receipt_facts *f)
{
	switch (f->class) {
	case RECEIPT_SUBMITTED:
	case RECEIPT_RESULT:
		return true;
	case RECEIPT_REJECTED:
	case RECEIPT_THROTTLED:
	case RECEIPT_ACCOUNT:
	case RECEIPT_UNSENT:
		return recover_is_sent_once(super, f->provider);
	default:
		return false;
	}
}

/*
 * The row says that a request may have left, and not what became of it.  The
 * receipt may know.  One without an answer has at least the reason why, which
 * is kept for the case that the task parks.
 */
static void
decide_by_receipt(struct super *super, struct task *t)
{
	struct receipt_facts f = { .task = 0 };
	int err = receipt_read(super->conf->state_dir, t->id, t->attempt, &f);

	/* The receipt of a lost task that had the same number. */
	if (err == 0 && f.created_us != 0 && f.created_us != t->created_us)
		err = PO_ENOENT;
	/* An earlier try says nothing about the request that was marked. */
	if (err == 0 && f.token != t->mark_token &&
	    (f.class == RECEIPT_UNSENT || f.class == RECEIPT_THROTTLED ||
	    f.class == RECEIPT_ACCOUNT))
		err = PO_ENOENT;
	switch (err) {
	case PO_EBUSY:
		if (t->state != TS_ORPHAN)
			log_info("task=%lld.%d: its worker is still running; "
			    "waiting for it", (long long)t->id, t->attempt);
		task_event(super, t, TE_ROW_ORPHAN);
		break;
	case 0:
		if (recover_is_proof(super, &f)) {
			recover_take_receipt(t, &f);
			log_info("task=%lld.%d: its receipt says %s",
			    (long long)t->id, t->attempt,
			    receipt_class_name(t->report.class));
			task_event(super, t, TE_ROW_EVIDENCE);
			break;
		}
		if (f.class == RECEIPT_UNKNOWN)
			recover_take_receipt(t, &f);
		decide_by_row(super, t);
		break;
	default:
		if (err != PO_ENOENT)
			log_warnx("task=%lld.%d: its receipt cannot be read: "
			    "%s", (long long)t->id, t->attempt,
			    po_strerrno(err));
		decide_by_row(super, t);
		break;
	}
	receipt_facts_done(&f);
}

void
recover_decide(struct super *super, struct task *t, bool was_expired)
{
	if (was_expired && !t->row.is_local && t->row.is_marked &&
	    !t->row.has_request_id && !t->row.has_result) {
		decide_by_receipt(super, t);
		return;
	}
	if (was_expired) {
		decide_by_row(super, t);
		return;
	}
	t->mode = t->row.is_local ? ASSIGN_EXEC : ASSIGN_SUBMIT;
	task_event(super, t,
	    t->row.is_local ? TE_ROW_EXEC : TE_ROW_SUBMIT);
}

/*
 * A worker that is stopped or hangs may hold its receipt for ever, and the task
 * waits as long.  Only a person can end that process, so the log asks for it
 * once a minute.
 */
static void
complain(struct task *t, struct mono now)
{
	if (mono_diff_ms(now, t->warned_at) < 60000)
		return;
	log_warnx("task=%lld.%d waits for its worker of a former supervisor, "
	    "which still holds its receipt; end that process and the task "
	    "continues", (long long)t->id, t->attempt);
	t->warned_at = now;
}

/* Looks again at the receipts whose workers outlived their supervisor. */
void
recover_watch(struct super *super)
{
	struct task *t = NULL, *next = NULL;
	struct mono now = mono_now();

	if (!TAILQ_EMPTY(&super->orphans))
		wake_within(super, ORPHAN_MS);

	TAILQ_FOREACH_SAFE(t, &super->orphans, list_link, next) {
		if (mono_diff_ms(now, t->retry_at) < ORPHAN_MS)
			continue;
		t->retry_at = now;
		decide_by_receipt(super, t);
		if (t->state == TS_ORPHAN)
			complain(t, now);
		if (t->state == TS_ORPHAN || t->state == TS_CLOSED)
			continue;
		t->is_watched = false;
		TAILQ_REMOVE(&super->orphans, t, list_link);
	}
}

/*
 * Files the receipt of an attempt whose outcome is on the row.  Its worker does
 * this itself when it hears STORED; this one is dead.
 */
void
recover_acknowledge(struct super *super, const struct task *t)
{
	int err = receipt_acknowledge(super->conf->state_dir, t->id,
	    t->attempt);

	if (err != 0 && err != PO_ENOENT)
		log_warnx("task=%lld.%d: its receipt cannot be archived: %s",
		    (long long)t->id, t->attempt, po_strerrno(err));
}

/*
 * The request id has been written to the row.  The task keeps what the report
 * brought, for the poll worker, and its patience starts now.
 */
void
recover_keep_report(struct task *t)
{
	struct report *r = &t->report;

	mem_free(t->request_id);
	mem_free(t->poll_url);
	mem_free(t->result_url);
	mem_free(t->cancel_url);
	t->request_id = r->request_id;
	t->poll_url = r->poll_url;
	t->result_url = r->result_url;
	t->cancel_url = r->cancel_url;
	r->request_id = r->poll_url = r->result_url = r->cancel_url = NULL;
	t->row.status = TASK_SUBMITTED;
	t->row.has_request_id = true;
	t->read_at = mono_now();
	t->poll_left_ms =
	    (int64_t)conf_poll_deadline_s(t->kind->conf) * 1000;
}

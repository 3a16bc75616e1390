/*
 * table.c - the states of a task under our lease: what each one waits for,
 * what happens then, and the functions that do it.
 *
 * The life of one paid task that meets no fault:
 *
 *   NEW          the claim has read its row, which says: submit it
 *   SUBMIT_WAIT  waits until a submit worker is free, and is given to it
 *   SUBMIT       the worker connects to the provider and asks for the mark
 *   MARKING      the mark is written to the row
 *   SENT         the worker was permitted to send, and reports the request id
 *   RECORDING    the id is written to the row; that worker is free again
 *   POLL_WAIT    the task is given to the poll worker of its kind
 *   POLL         the worker asks until the provider has a result
 *   SAVING       the result is written to the row; back to POLL for its files
 *   ENDING       SUCCEEDED is written to the row, and the task is CLOSED
 *
 * A row of the table reads: on this event, go to that state and call this
 * function.  without_row() says what becomes of all other events.  Six
 * functions know more than the table and may go on to another state: go_on(),
 * complete(), give_back_done(), cancel_upload(), write_evidence() and
 * end_unstorable().
 * doc/internals/STATES.md shows the same rows, and a test compares the two.
 *
 * move() is the only writer of a state.  No function here waits: what is
 * written to the database is answered by D_WON, D_LOST or D_ERROR later, and
 * at most one write of a task is under way.
 */
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/statedir/locate.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/inject.h"
#include "supervisor/supervisor.h"
#include "supervisor/task/fetch.h"

#define FORGOTTEN_MS	60000

typedef void	action(struct super *, struct task *);

struct cell {
	enum tstate	 next;
	action		*act;
	const char	*name;		/* of act; NULL: no such row */
};

static action	queue_task, give_task, watch;
static action	write_mark, write_id, write_result, write_evidence;
static action	permit, await_mark, hand_over, go_on;
static action	complete, fail, reject, park, park_unstorable, end_unstorable;
static action	release, release_unsent, release_unbegun, release_forgotten;
static action	give_back_done, cancel_upload, end_upload;
static action	unmark, expire, expire_answered, expire_silent;
static action	tell_cancel, tell_drain, tell_lost;
static action	finish, finish_unstored, close_task, close_given_up;

#define ON(event, state, act)	[TE_##event] = { TS_##state, act, #act }
#define IGNORE(event)		[TE_##event] = { TS_MAX, NULL, "" }

static const struct cell table[TS_MAX][TE_MAX] = {
	/* The row was claimed; recover.c says in the same turn what it is. */
	[TS_NEW] = {
		ON(ROW_SUBMIT,	 SUBMIT_WAIT,	queue_task),
		ON(ROW_AGAIN,	 AGAIN_WAIT,	queue_task),
		ON(ROW_POLL,	 POLL_WAIT,	queue_task),
		ON(ROW_EXEC,	 EXEC_WAIT,	queue_task),
		ON(ROW_REQUEUE,	 ENDING,	release),
		ON(ROW_PARK,	 ENDING,	park),
		ON(ROW_ORPHAN,	 ORPHAN,	watch),
		ON(ROW_EVIDENCE, APPLYING,	write_evidence),
		ON(GIVE_BACK,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},

	/* ---- submitting: with a submit worker --------------------------- */

	[TS_SUBMIT_WAIT] = {
		ON(WORKER,	 SUBMIT,	give_task),
		ON(CANCEL,	 ENDING,	release_unbegun),
		ON(GIVE_BACK,	 ENDING,	release_unbegun),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	/* Nothing has been sent: the worker has to ask for the mark first. */
	[TS_SUBMIT] = {
		ON(W_MARK,	 MARKING,	write_mark),
		ON(W_REJECTED,	 ENDING,	reject),
		ON(W_LATER,	 ENDING,	release),
		ON(W_UNKNOWN,	 ENDING,	release_forgotten),
		ON(W_UNSENT,	 ENDING,	release_unsent),
		ON(DEAD,	 EXPIRING,	expire),
		ON(CANCEL,	 SUBMIT,	tell_cancel),
		ON(GIVE_BACK,	 SUBMIT,	tell_drain),
		ON(LEASE_LOST,	 LOST,		child_send_kill),
	},
	[TS_MARKING] = {
		ON(D_WON,	 SENT,		permit),
		ON(D_LOST,	 SUBMIT,	child_send_refused),
		ON(D_ERROR,	 SUBMIT,	child_send_refused),
		ON(W_UNSENT,	 UNMARKING,	await_mark),
		ON(DEAD,	 UNMARKING,	await_mark),
	},
	/* As MARKING, but nobody is there any more who could be permitted. */
	[TS_UNMARKING] = {
		ON(D_WON,	 ENDING,	unmark),
		ON(D_LOST,	 ENDING,	unmark),
		ON(D_ERROR,	 ENDING,	unmark),
		IGNORE(DEAD),
	},
	/* Money may flow: the worker answers, or the row decides. */
	[TS_SENT] = {
		ON(W_SUBMITTED,	 RECORDING,	write_id),
		ON(W_RESULT,	 SAVING_SYNC,	write_result),
		ON(W_DONE,	 ENDING,	complete),
		ON(W_REJECTED,	 ENDING,	reject),
		ON(W_LATER,	 ENDING,	release_unsent),
		ON(W_FAILED,	 ENDING,	fail),
		ON(W_UNKNOWN,	 ENDING,	park),
		ON(W_SILENT,	 EXPIRING,	expire_silent),
		ON(W_UNSENT,	 ENDING,	release_unsent),
		ON(DEAD,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 LOST,		tell_lost),
	},

	/* The attempt was sent before: send it again under its key, or ask. */
	[TS_AGAIN_WAIT] = {
		ON(WORKER,	 AGAIN,	give_task),
		ON(GIVE_BACK,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	/* As SENT, but a refusal proves nothing about the first request. */
	[TS_AGAIN] = {
		ON(W_SUBMITTED,	 RECORDING,	write_id),
		ON(W_RESULT,	 SAVING_SYNC,	write_result),
		ON(W_REJECTED,	 ENDING,	park),
		ON(W_LATER,	 EXPIRING,	expire_answered),
		ON(W_FAILED,	 ENDING,	park),
		ON(W_UNKNOWN,	 ENDING,	park),
		ON(W_SILENT,	 EXPIRING,	expire_silent),
		ON(W_UNSENT,	 EXPIRING,	expire_answered),
		ON(DEAD,	 EXPIRING,	expire),
		ON(GIVE_BACK,	 AGAIN,	tell_drain),
		ON(LEASE_LOST,	 LOST,		tell_lost),
	},

	[TS_RECORDING] = {
		ON(D_WON,	 POLL_WAIT,	hand_over),
		ON(D_LOST,	 EVIDENCE,	write_evidence),
		ON(D_ERROR,	 ENDING,	park_unstorable),
		IGNORE(DEAD),
	},
	/* A provider that answers with the result itself: no poll follows. */
	[TS_SAVING_SYNC] = {
		ON(D_WON,	 FETCH_SYNC,	go_on),
		ON(D_LOST,	 EVIDENCE,	write_evidence),
		ON(D_ERROR,	 ENDING,	park_unstorable),
		IGNORE(DEAD),
	},
	[TS_FETCH_SYNC] = {
		ON(W_RESULT,	 SAVING_SYNC,	write_result),
		ON(W_DONE,	 ENDING,	complete),
		ON(W_UNKNOWN,	 ENDING,	park),
		ON(DEAD,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 LOST,		tell_lost),
	},

	/* ---- polling: with the poll worker ------------------------------ */

	[TS_POLL_WAIT] = {
		ON(WORKER,	 POLL,		give_task),
		ON(GIVE_BACK,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	[TS_POLL] = {
		ON(W_PROGRESS,	 POLL,		progress_note),
		ON(W_RESULT,	 SAVING,	write_result),
		ON(W_DONE,	 ENDING,	complete),
		ON(W_FAILED,	 ENDING,	fail),
		ON(W_UNKNOWN,	 ENDING,	park),
		ON(DEAD,	 EXPIRING,	expire),
		ON(CANCEL,	 POLL,		tell_cancel),
		ON(GIVE_BACK,	 EXPIRING,	expire),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	[TS_SAVING] = {
		ON(D_WON,	 POLL,		go_on),
		ON(D_LOST,	 CLOSED,	close_task),
		ON(D_ERROR,	 ENDING,	park_unstorable),
		IGNORE(DEAD),
	},

	/* ---- a local program: with an exec worker ----------------------- */

	[TS_EXEC_WAIT] = {
		ON(WORKER,	 EXEC,		give_task),
		ON(CANCEL,	 ENDING,	release_unbegun),
		ON(GIVE_BACK,	 ENDING,	release_unbegun),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	[TS_EXEC] = {
		ON(W_PROGRESS,	 EXEC,		progress_note),
		ON(W_DONE,	 ENDING,	complete),
		ON(W_FAILED,	 ENDING,	fail),
		ON(W_UNSENT,	 ENDING,	release_unsent),
		ON(DEAD,	 EXPIRING,	expire),
		ON(CANCEL,	 EXEC,		tell_cancel),
		ON(GIVE_BACK,	 EXEC,		tell_drain),
		ON(LEASE_LOST,	 LOST,		tell_lost),
	},

	/* ---- its files go to the store: with the store worker ----------- */

	[TS_STORE_WAIT] = {
		ON(WORKER,	 STORE,		give_task),
		ON(CANCEL,	 STORE_WAIT,	cancel_upload),
		ON(GIVE_BACK,	 EXPIRING,	give_back_done),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},
	/* The result is here: another worker uploads it again. */
	[TS_STORE] = {
		ON(W_PROGRESS,	 STORE,		progress_note),
		ON(W_DONE,	 ENDING,	complete),
		ON(W_FAILED,	 ENDING,	end_upload),
		ON(DEAD,	 STORE_WAIT,	queue_task),
		ON(CANCEL,	 STORE,		cancel_upload),
		ON(GIVE_BACK,	 EXPIRING,	give_back_done),
		ON(LEASE_LOST,	 CLOSED,	close_task),
	},

	/* ---- ends ------------------------------------------------------- */

	/* The last write of this claim: succeeded, failed, parked, released. */
	[TS_ENDING] = {
		ON(D_WON,	 CLOSED,	finish),
		ON(D_LOST,	 EVIDENCE,	write_evidence),
		ON(D_ERROR,	 ENDING,	end_unstorable),
		IGNORE(DEAD),
	},
	/* The lease is given up, and the next claim decides by the row. */
	[TS_EXPIRING] = {
		ON(D_WON,	 CLOSED,	close_given_up),
		ON(D_LOST,	 CLOSED,	close_given_up),
		ON(D_ERROR,	 CLOSED,	close_given_up),
	},
	/*
	 * The lease is lost.  A worker that has not sent is killed.  One that
	 * has is heard to the end, for its answer is still worth money.
	 */
	[TS_LOST] = {
		ON(W_SUBMITTED,	 EVIDENCE,	write_evidence),
		ON(W_RESULT,	 EVIDENCE,	write_evidence),
		ON(W_DONE,	 EVIDENCE,	write_evidence),
		ON(W_REJECTED,	 EVIDENCE,	write_evidence),
		ON(W_LATER,	 EVIDENCE,	write_evidence),
		ON(W_UNSENT,	 EVIDENCE,	write_evidence),
		ON(W_FAILED,	 CLOSED,	finish),
		ON(W_UNKNOWN,	 CLOSED,	finish),
		ON(W_SILENT,	 CLOSED,	finish),
		ON(DEAD,	 CLOSED,	close_task),
		IGNORE(W_MARK),		/* the two crossed; it is killed */
	},
	/* What is proven about an attempt goes to its row without a lease. */
	[TS_EVIDENCE] = {
		ON(D_WON,	 CLOSED,	finish),
		ON(D_LOST,	 CLOSED,	finish_unstored),
		ON(D_ERROR,	 CLOSED,	finish_unstored),
		IGNORE(DEAD),
	},
	[TS_CLOSED] = { IGNORE(DEAD) },	/* freed at the end of the turn */

	/* ---- after a supervisor's death: its worker, its receipt -------- */

	[TS_ORPHAN] = {
		ON(ROW_AGAIN,	 AGAIN_WAIT,	queue_task),
		ON(ROW_REQUEUE,	 ENDING,	release),
		ON(ROW_PARK,	 ENDING,	park),
		ON(ROW_EVIDENCE, APPLYING,	write_evidence),
		ON(GIVE_BACK,	 CLOSED,	close_task),
		ON(LEASE_LOST,	 CLOSED,	close_task),
		IGNORE(ROW_ORPHAN),	/* that worker still lives */
	},
	[TS_APPLYING] = {
		ON(D_WON,	 EXPIRING,	expire_answered),
		ON(D_LOST,	 EXPIRING,	expire_answered),
		ON(D_ERROR,	 ENDING,	park_unstorable),
	},
};

/*
 * What an event means that has no row in a state.  Progress is only news for
 * people.  CANCEL, GIVE_BACK and LEASE_LOST change nothing there: the write
 * that is under way answers for itself, or what was sent is waited for.  So
 * these are ignored.  A worker that says anything else out of turn breaks the
 * rules and is ended.  All other events would be a fault of our own code.
 */
static enum task_cell
without_row(enum tevent ev)
{
	switch (ev) {
	case TE_W_PROGRESS:
	case TE_CANCEL:
	case TE_GIVE_BACK:
	case TE_LEASE_LOST:
		return CELL_IGNORE;
	case TE_W_MARK:
	case TE_W_SUBMITTED:
	case TE_W_RESULT:
	case TE_W_DONE:
	case TE_W_REJECTED:
	case TE_W_LATER:
	case TE_W_FAILED:
	case TE_W_UNKNOWN:
	case TE_W_SILENT:
	case TE_W_UNSENT:
		return CELL_VIOLATION;
	default:
		return CELL_BUG;
	}
}

enum task_cell
task_look(enum tstate state, enum tevent ev, enum tstate *ret_next,
    const char **ret_act)
{
	const struct cell *c = &table[state][ev];

	*ret_next = c->next;
	*ret_act = c->name;
	if (c->act != NULL)
		return CELL_DO;
	return c->name != NULL ? CELL_IGNORE : without_row(ev);
}

enum task_cell
task_permits(const struct task *t, enum tevent ev)
{
	enum tstate next = TS_MAX;
	const char *act = NULL;

	return task_look(t->state, ev, &next, &act);
}

static void
move(struct super *super, struct task *t, enum tstate next, const char *why)
{
	if (t->state == next)
		return;
	super->ntasks[t->state]--;
	super->ntasks[next]++;
	if (next == TS_SUBMIT && t->state != TS_SUBMIT)
		super->assigned_at = mono_now();
	log_debug("task=%lld.%d state %s -> %s, %s", (long long)t->id,
	    t->attempt, task_state_name(t->state), task_state_name(next), why);
	t->state = next;
}

void
task_event(struct super *super, struct task *t, enum tevent ev)
{
	const struct cell *c = &table[t->state][ev];

	switch (task_permits(t, ev)) {
	case CELL_DO:
		move(super, t, c->next, task_event_name(ev));
		c->act(super, t);
		return;
	case CELL_IGNORE:
		return;
	case CELL_VIOLATION:
	case CELL_BUG:
		panic("task=%lld state %s: event %s cannot happen",
		    (long long)t->id, task_state_name(t->state),
		    task_event_name(ev));
	}
}

/* ---- waiting for a worker ---------------------------------------------- */

static void
queue_task(struct super *super, struct task *t)
{
	enum worker_role role = t->state == TS_POLL_WAIT ? ROLE_POLL :
	    t->state == TS_EXEC_WAIT ? ROLE_EXEC :
	    t->state == TS_STORE_WAIT ? ROLE_STORE : ROLE_SUBMIT;
	struct pool *p = pool_get(super, t->kind, role == ROLE_STORE ? NULL :
	    t->provider, role);

	if (p == NULL) {
		log_warnx("task=%lld: out of memory for a worker pool; "
		    "releasing the task", (long long)t->id);
		task_event(super, t, TE_GIVE_BACK);
		return;
	}
	if ((role == ROLE_STORE || !fetch_body(super, t)) &&
	    (role == ROLE_POLL || !fetch_parents(super, t)))
		pool_push(p, t);
}

void
task_fetched(struct super *super, struct task *t, bool is_ok)
{
	if (t->state != TS_SUBMIT_WAIT && t->state != TS_EXEC_WAIT &&
	    t->state != TS_AGAIN_WAIT && t->state != TS_POLL_WAIT)
		return;
	if (is_ok)
		queue_task(super, t);
	else if (t->state == TS_AGAIN_WAIT || t->state == TS_POLL_WAIT)
		task_event(super, t, TE_GIVE_BACK);
	else {
		move(super, t, TS_ENDING, "its input files are not here");
		if (t->body != NULL && access(t->body, F_OK) != 0)
			task_say(t, "input_unreadable", "its file could not be "
			    "fetched into state_dir/bodies; check that disk's "
			    "free space, and payonced's log");
		else
			task_say(t, "store_unreadable", NULL);
		t->report.delay_ms = FETCH_RETRY_MS;
		release(super, t);
	}
}

static void
give_task(struct super *super, struct task *t)
{
	if (t->state == TS_POLL)
		t->mode = t->row.has_result ? ASSIGN_FETCH : ASSIGN_POLL;
	if (t->state == TS_STORE)
		t->mode = ASSIGN_STORE;
	child_send_assign(t);
	/* Asked for before: this worker has to ask the provider for it. */
	if (t->state == TS_POLL && t->is_canceled)
		tell_cancel(super, t);
	if (t->state == TS_STORE && t->is_canceled)
		cancel_upload(super, t);
	if (t->child->pool->role == ROLE_SUBMIT || t->state == TS_STORE)
		return;		/* the next worker will need the texts, too */
	/* Thousands are polled at once: only their worker keeps the texts. */
	mem_free(t->input);
	mem_free(t->result);
	mem_free(t->parents);
	mem_free(t->request);
	mem_free(t->order);
	t->input = t->result = t->parents = t->request = t->order = NULL;
}

/* recover_watch() looks whether the worker of a former supervisor has ended. */
static void
watch(struct super *super, struct task *t)
{
	t->retry_at = t->warned_at = mono_now();
	if (t->is_watched)
		return;
	t->is_watched = true;
	TAILQ_INSERT_TAIL(&super->orphans, t, list_link);
}

/* ---- writes, and what their worker hears ------------------------------- */

static void
put(struct super *super, struct task *t, enum db_op op)
{
	db_push(db_queues(super->db), op, t);
}

static void
write_mark(struct super *super, struct task *t)
{
	put(super, t, OP_MARK);
}

static void
write_id(struct super *super, struct task *t)
{
	INJECT("super.recording");
	put(super, t, OP_RECORD);
}

static void
write_result(struct super *super, struct task *t)
{
	put(super, t, OP_RESULT);
}

/*
 * Whether the report proves something about the attempt, whoever holds its
 * lease.  An id or a result always does.  A refusal or "unsent" does only if
 * the mark was ours: from a worker that never won it, "unsent" would undo the
 * mark of the host that did.
 */
static bool
is_evidence(const struct task *t)
{
	switch (t->report.class) {
	case RECEIPT_SUBMITTED:
	case RECEIPT_RESULT:
		return true;
	case RECEIPT_INTENT:
	case RECEIPT_UNKNOWN:
		return false;
	default:
		return t->row.is_marked;
	}
}

static void
write_evidence(struct super *super, struct task *t)
{
	if (is_evidence(t)) {
		put(super, t, OP_EVIDENCE);
		return;
	}
	/*
	 * A park is refused if a receipt came first, and the row keeps our
	 * lease.  A renewal must end it, or the next claim exceeds the limit.
	 */
	super->claims.has_lost = super->claims.is_late_wanted = true;
	move(super, t, TS_CLOSED, "nothing is proven");
	finish(super, t);
}

/* The mark is committed: exactly one request may leave now. */
static void
permit(struct super *super, struct task *t)
{
	t->row.is_marked = true;
	t->sent_s = time(NULL);
	child_send_marked(t);
	if (t->is_canceled)
		tell_cancel(super, t);
}

/* Nothing to do yet: once the mark is known, UNMARKING takes it back. */
static void
await_mark(struct super *super, struct task *t)
{
	(void)super;
	(void)t;
}

/*
 * The report is on the row, or proved nothing.  The worker hears so and files
 * its receipt; with is_final it is free for another task.  Where the worker is
 * dead, the receipt is filed here.
 */
static void
tell_stored(struct super *super, struct task *t, bool is_final)
{
	struct child *c = t->child;

	if (c != NULL)
		child_send_stored(t, is_final);
	else if (is_final && !t->row.is_local && !t->keeps_receipt_open)
		recover_acknowledge(super, t);
	if (is_final && c != NULL) {
		c->ndone++;
		restart_note_success(&c->pool->restart);
		child_drop_task(c, t);
	}
	report_done(&t->report);
}

/* The id is on the row: the submit worker is free, the poll worker goes on. */
static void
hand_over(struct super *super, struct task *t)
{
	recover_keep_report(t);
	t->health = HEALTH_NONE;
	mem_free(t->error);
	t->error = NULL;
	tell_stored(super, t, true);
	queue_task(super, t);
}

/*
 * The result is on the row, and the worker fetches its files.  If it died
 * meanwhile, the next claim finds the result and gives it to another one.
 */
static void
go_on(struct super *super, struct task *t)
{
	if (t->child == NULL) {
		move(super, t, TS_EXPIRING, "its worker died meanwhile");
		expire(super, t);
		return;
	}
	t->row.has_result = true;
	tell_stored(super, t, false);
}

/* ---- the last write of a claim ----------------------------------------- */

/*
 * Where there is a store, the result's files go there before it is called
 * SUCCEEDED.  Its worker is free: what was paid for is on the row and on the
 * disk.  The result stays here until the store worker brings it back.
 */
static void
complete(struct super *super, struct task *t)
{
	static const char no_files[] = "\"artifacts\":[]}";
	const char *result = t->report.result;
	size_t len = result != NULL ? strlen(result) : 0;

	if (super->conf->store.url == NULL || t->mode == ASSIGN_STORE ||
	    len < sizeof(no_files) ||
	    (strcmp(result + len - sizeof(no_files) + 1, no_files) == 0 &&
	    locate_response((struct jtext){ result, len }, (uint64_t)t->id,
	    (uint64_t)t->attempt).at == NULL)) {
		INJECT("super.completing");
		put(super, t, OP_DONE);
		return;
	}
	move(super, t, TS_STORE_WAIT, "its files go to the store");
	mem_free(t->input);
	mem_free(t->parents);
	mem_free(t->result);
	t->input = t->parents = NULL;
	t->result = t->report.result;
	t->report.result = NULL;
	tell_stored(super, t, true);
	queue_task(super, t);
	/* The cancel may have crossed the program's end. */
	if (t->is_canceled)
		task_event(super, t, TE_CANCEL);
}

/*
 * A stop: what was paid for has its result on the row, and the next claim
 * fetches its files again.  A local program runs again, which does not count
 * against it.  Where a reload has removed the store, the task is done.
 */
static void
give_back_done(struct super *super, struct task *t)
{
	if (super->conf->store.url != NULL && !t->row.is_local) {
		expire(super, t);
		return;
	}
	pool_remove(t);
	if (t->child != NULL)
		tell_drain(super, t);
	move(super, t, TS_ENDING, "it does not wait for the store");
	task_say(t, "drain", NULL);
	if (super->conf->store.url != NULL) {
		release(super, t);
		return;
	}
	report_done(&t->report);
	t->report.result = t->result;
	t->result = NULL;
	put(super, t, OP_DONE);
}

/* A paid result is stored in spite of a cancel (law 7). */
static void
cancel_upload(struct super *super, struct task *t)
{
	if (!t->row.is_local)
		return;
	if (t->child != NULL) {
		tell_cancel(super, t);
		return;
	}
	pool_remove(t);
	move(super, t, TS_ENDING, "it was canceled");
	task_say(t, "canceled", NULL);
	release(super, t);
}

/* The store has refused just this file, or a local task was canceled. */
static void
end_upload(struct super *super, struct task *t)
{
	if (t->row.is_local)
		fail(super, t);
	else
		park(super, t);
}

static void
fail(struct super *super, struct task *t)
{
	put(super, t, OP_FAIL);
}

/* Failed without any cost: the provider, or we, refused the request. */
static void
reject(struct super *super, struct task *t)
{
	put(super, t, OP_REJECT);
}

static void
park(struct super *super, struct task *t)
{
	put(super, t, OP_PARK);
}

/*
 * We still have the lease, but the database cannot hold what the provider
 * answered, a request id or a result.  It was paid for, so a person has to look
 * at it; the receipt has the words.
 */
static void
park_unstorable(struct super *super, struct task *t)
{
	unsigned int what = t->report.what;

	t->keeps_receipt_open = true;
	task_say(t, "unstorable", NULL);
	t->report.what = what;
	park(super, t);
}

/*
 * The database refused the words of a final report, a byte that is no UTF-8
 * for example.  Tries once more with a text of ours.  If that is refused as
 * well, the task is dropped: its lease runs out, and the next claim ends it.
 */
static void
end_unstorable(struct super *super, struct task *t)
{
	unsigned int what = t->report.what;

	t->keeps_receipt_open = true;
	if (t->report.reason != NULL &&
	    strcmp(t->report.reason, "unstorable") == 0) {
		log_warnx("task=%lld could not be ended; retrying later",
		    (long long)t->id);
		move(super, t, TS_CLOSED, "its end cannot be stored");
		finish(super, t);
		return;
	}
	task_say(t, "unstorable", "the database cannot store what "
	    "was reported");
	t->report.what = what;
	if (t->row.is_local)
		fail(super, t);
	else if (t->row.is_marked)
		park(super, t);
	else
		reject(super, t);
}

/* The task is PENDING again, for any host. */
static void
release(struct super *super, struct task *t)
{
	put(super, t, OP_RELEASE);
}

/* It is proven that nothing was bought, so the row loses its mark, too. */
static void
release_unsent(struct super *super, struct task *t)
{
	t->report.is_unmark = true;
	release(super, t);
}

/* Canceled, held or stopped before any worker had it. */
static void
release_unbegun(struct super *super, struct task *t)
{
	pool_remove(t);
	task_say(t, "not_started", NULL);
	release(super, t);
}

/*
 * A receipt of this attempt says that a request left, and the row knows
 * nothing of it: the database has forgotten.  Nothing is sent, nothing is
 * called failed; the task waits and says why, and the receipts that hold an
 * id come to the row when the supervisor starts.
 */
static void
release_forgotten(struct super *super, struct task *t)
{
	t->report.delay_ms = FORGOTTEN_MS;
	release(super, t);
}

/*
 * The answer about the mark is in, and its worker was never permitted to
 * send: nothing left, whether the mark is on the row or not.  A death counts,
 * so that a task which kills its worker each time comes to an end.
 */
static void
unmark(struct super *super, struct task *t)
{
	if (t->child == NULL) {
		task_say(t, "worker_died", NULL);
		t->report.is_counted = true;
	}
	t->report.class = RECEIPT_UNSENT;
	release_unsent(super, t);
}

/* ---- giving up the lease: the next claim decides by the row ------------ */

/* Only a stop finds a worker here, a poll worker, which forgets the task. */
static void
expire(struct super *super, struct task *t)
{
	pool_remove(t);
	if (t->child != NULL)
		tell_drain(super, t);
	put(super, t, OP_EXPIRE);
}

/*
 * What was reported is on the row, or proves nothing about the first request:
 * the receipt is filed, and its worker is free.
 */
static void
expire_answered(struct super *super, struct task *t)
{
	tell_stored(super, t, true);
	expire(super, t);
}

/*
 * The request left, and there is no usable answer.  That is the same as the
 * death of its worker: the provider knows our key or our own id, so the next
 * claim sends again or asks.  The receipt stays open, and the row gets the
 * reason, for the case that it parks then.
 */
static void
expire_silent(struct super *super, struct task *t)
{
	struct report r = t->report;

	t->keeps_receipt_open = true;
	t->report.reason = t->report.detail = NULL;	/* not to be freed */
	tell_stored(super, t, true);
	t->report.reason = r.reason;
	t->report.detail = r.detail;
	t->report.can_ask_again = true;
	tick_expect_late(super);
	expire(super, t);
}

/* ---- workers that are to stop, and tasks that are over ----------------- */

static void
tell_cancel(struct super *super, struct task *t)
{
	(void)super;
	child_send_cancel(t, "canceled");
}

static void
tell_drain(struct super *super, struct task *t)
{
	(void)super;
	child_send_cancel(t, "drain");
}

static void
tell_lost(struct super *super, struct task *t)
{
	(void)super;
	child_send_cancel(t, "lease_lost");
}

static void
finish(struct super *super, struct task *t)
{
	tell_stored(super, t, true);
	close_task(super, t);
}

static void
finish_unstored(struct super *super, struct task *t)
{
	t->keeps_receipt_open = true;
	finish(super, t);
}

/*
 * Another host may claim it next, or has already, and would park what our
 * receipt knows the answer to.  So the receipts are told again once somebody
 * has it: while the task was ours, they were told without this one.
 */
static void
close_given_up(struct super *super, struct task *t)
{
	if (!t->row.is_local)
		receipts_hurry(super);
	close_task(super, t);
}

/* Others may hold it until the turn ends, when sched_close_tasks() frees it. */
static void
close_task(struct super *super, struct task *t)
{
	pool_remove(t);
	if (t->child != NULL)
		tell_lost(super, t);	/* a poll: its worker forgets it */
	if (t->is_watched)
		TAILQ_REMOVE(&super->orphans, t, list_link);
	t->is_watched = false;
	if (t->is_progress)
		TAILQ_REMOVE(&super->progress, t, progress_link);
	t->is_progress = false;
	task_remove(&super->tasks, t);
	TAILQ_INSERT_TAIL(&super->closed, t, list_link);
}

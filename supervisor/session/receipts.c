/*
 * receipts.c - what the receipts of dead workers prove is told to the database.
 *
 * A worker writes what it sent and what came back into a file of its own, its
 * receipt, before it tells anybody.  Where it dies before the row knows, the
 * file is the only proof of what was paid.  payonce.replay_receipts() holds it
 * against the row, without a lease; a receipt leaves the open folder once the
 * database has answered for it.  One that is locked belongs to a living worker,
 * and is left for a later round.  A task that the database has lost is restored
 * first (sql/functions/task/restore/restore.sql).
 */
#include "supervisor/session/history.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/jout.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/receipt/receipt.h"
#include "common/statedir/recording.h"
#include "provider/batch/carrier.h"
#include "supervisor/supervisor.h"

#define RETRY_MS	1000
#define ROUND_MS	60000
#define CLEAN_MS	3600000
#define CLEAN_MAX	200		/* files, a few milliseconds */
#define CLEAN_REST_MS	20
#define ROUND_MAX	500
#define ROUND_BYTES	(8u << 20)	/* of results, when it holds one */
#define LIST_MAX	((size_t)512 << 20)

/* One walk over the receipts, told to the database in batches: a round. */
struct receipts {
	struct super		*super;
	void			(*fn)(struct super *, bool, size_t);
	struct receipt_walk	*walk;
	struct buf		 list;		/* of this batch, as JSON */
	size_t			 count;		/* in this batch */
	size_t			 singly;	/* that many go one by one */
	int64_t			 task;		/* the last one gathered */
	int			 attempt;
	int64_t			 refused_task;	/* 0: none was refused */
	int			 refused_attempt;
	size_t			 nlocked;	/* older than the incarnation */
	int64_t			 since;
	bool			 is_all;	/* the database may know none */
	bool			 is_end;
};

static void	round_next(struct receipts *);
static void	receipts_on_round(struct super *, bool is_ok, size_t nlocked);
static void	receipts_clean(struct super *);
static void	receipts_orphan(struct receipts *, int64_t task, int attempt);
static void	report_aside(struct super *, const char *name, const char *what,
		    size_t *told);

static bool
is_refused(const struct receipts *r, int64_t task, int64_t attempt)
{
	return task == r->refused_task && attempt == r->refused_attempt;
}

static int64_t
deadline_s_of(const struct conf *conf, const struct receipt_facts *f)
{
	const struct conf_provider *p = f->provider != NULL ?
	    conf_find_provider(conf, f->provider) : NULL;

	if (p != NULL && provider_is_carrier(p->provider))
		return carrier_deadline_s(p->provider);
	return conf_poll_deadline_s(f->kind != NULL ?
	    conf_find_kind(conf, f->kind) : NULL);
}

static void
put_facts(struct receipts *r, const struct receipt_facts *f, const char *class)
{
	const struct receipt_facts bare = { .task = f->task,
	    .created_us = f->created_us, .attempt = f->attempt,
	    .token = f->token, .intent_s = f->intent_s };

	db_put_receipt(&r->list, is_refused(r, f->task, f->attempt) ? &bare : f,
	    class, deadline_s_of(r->super->conf, f));
}

/*
 * What the database hears of a receipt, or NULL: nothing.  Where it may have
 * forgotten a mark, it hears that the request may have left; one that was
 * started under another history counts as sent.  Of one whose facts it has
 * refused it hears no more than that.
 */
static const char *
class_for(const struct receipts *r, const struct receipt_facts *f)
{
	const struct super *super = r->super;
	bool is_bare = is_refused(r, f->task, f->attempt);

	/* A filed "unsent" was applied, but a new history may have its mark. */
	if (recover_is_proof(super, f) && !is_bare &&
	    !(f->class == RECEIPT_UNSENT && f->is_filed &&
	    (!r->is_all || f->order == NULL)))
		return receipt_class_name(f->class);
	if (f->may_have_left || is_bare)
		return r->is_all || r->since != RECEIPT_OPEN_ONLY ? "sent" :
		    NULL;
	if (!r->is_all || f->class == RECEIPT_UNSENT ||
	    (f->incarnation != NULL &&
	    strcmp(f->incarnation, super->history.incarnation) == 0))
		return NULL;
	return "sent";
}

/* Ours while we hold the task: its own claim reads the receipt. */
static bool
is_held(const struct receipts *r, const struct receipt_facts *f)
{
	const struct task *t = NULL;

	if (r->is_all || f->is_filed)
		return false;
	t = task_find(&r->super->tasks, f->task);
	return t != NULL && (f->created_us == 0 ||
	    f->created_us == t->created_us);
}

/*
 * A dying worker releases its lock before it can be reaped, and only reaping
 * records that it was never allowed to send.  In a new history its intent would
 * count as sent, so the receipt is treated as locked until then.
 */
static bool
awaits_reaping(const struct receipts *r, const struct receipt_facts *f)
{
	const struct task *t = task_find(&r->super->tasks, f->task);

	return f->class == RECEIPT_INTENT && !f->may_have_left && t != NULL &&
	    t->token == f->token && t->child != NULL && !t->row.is_marked;
}

/* A request in flight, whose task the database may have lost. */
static bool
is_sending(const struct receipts *r, const struct receipt_facts *f)
{
	return r->is_all && f->order != NULL && (f->may_have_left ||
	    f->class == RECEIPT_SUBMITTED || f->class == RECEIPT_RESULT);
}

static int
gather(struct receipts *r)
{
	struct receipt_facts f = { .task = 0 };
	const char *class = NULL;
	size_t max = ROUND_MAX, nbytes = 0;
	bool is_locked = false;
	int err = 0;

	if (r->singly > 0) {
		r->singly--;
		max = 1;
	}
	receipt_walk_keep(r->walk);
	while (r->count < max && nbytes < ROUND_BYTES) {
		err = receipt_walk_next(r->walk, &f, &is_locked);
		if (err == PO_ENOENT) {
			r->is_end = true;
			return 0;
		}
		if (err != 0)
			return err;
		is_locked = is_locked || awaits_reaping(r, &f);
		if (is_locked && f.task <= r->super->history.max_task_id)
			r->nlocked++;
		/*
		 * An orphaned worker sends no message, and another host may
		 * park its task meanwhile.  So its outcome is polled for.
		 */
		if (is_locked && f.class == RECEIPT_INTENT &&
		    task_find(&r->super->tasks, f.task) == NULL)
			receipts_hurry(r->super);
		if (is_locked)
			class = is_sending(r, &f) ? "sending" : NULL;
		else
			class = is_held(r, &f) ? NULL : class_for(r, &f);
		if (class != NULL) {
			put_facts(r, &f, class);
			r->count++;
			r->task = f.task;
			r->attempt = f.attempt;
			nbytes += f.result != NULL ? strlen(f.result) : 0;
			/* A carrier's order may restore a thousand rows. */
			nbytes += f.order != NULL ? 16 * strlen(f.order) : 0;
		}
		receipt_facts_done(&f);
	}
	return 0;
}

/* The task was lost, and a repeat of its order has taken its place. */
static void
move_files(const char *state_dir, int64_t task, int64_t attempt, const char *to)
{
	static const char *const suffixes[] = { "", RECORDING_SUFFIX };
	char *old = NULL, *new = NULL;
	size_t i = 0;

	for (i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
		old = i > 0 ? recording_find(state_dir, (uint64_t)task,
		    (uint64_t)attempt) : mem_printf("%s/artifacts/%lld.%lld",
		    state_dir, (long long)task, (long long)attempt);
		new = mem_printf("%s/artifacts/%s.%lld%s", state_dir, to,
		    (long long)attempt, suffixes[i]);
		if (old == NULL || new == NULL || (access(new, F_OK) == -1 &&
		    rename(old, new) == -1 && errno != ENOENT))
			log_warn("task=%s: cannot take over the files of task "
			    "%lld", to, (long long)task);
		mem_free(old);
		mem_free(new);
	}
}

static void
file_receipts(struct receipts *r, PGresult *res)
{
	struct super *super = r->super;
	const char *verdict = NULL;
	int64_t task = 0, attempt = 0;
	int i = 0, err = 0;

	for (i = 0; i < PQntuples(res); i++) {
		if (num_parse_i64(PQgetvalue(res, i, 0), 1, INT64_MAX,
		    &task) != 0 ||
		    num_parse_i64(PQgetvalue(res, i, 1), 1, INT32_MAX,
		    &attempt) != 0)
			continue;
		verdict = PQgetvalue(res, i, 2);
		if (!PQgetisnull(res, i, 3))
			move_files(super->conf->state_dir, task, attempt,
			    PQgetvalue(res, i, 3));
		if (strcmp(verdict, "unknown") == 0) {
			receipts_orphan(r, task, (int)attempt);
			continue;
		}
		if (is_refused(r, task, attempt) ||
		    (strcmp(verdict, "noted") == 0 && !r->is_all))
			continue;	/* it is read once more */
		if (strcmp(verdict, "superseded") == 0)
			log_warnx("task=%lld.%lld receipt: superseded, an "
			    "attempt that is not the row's may have been paid: "
			    "payonce show %lld says what is known",
			    (long long)task, (long long)attempt,
			    (long long)task);
		else if (strcmp(verdict, "known") != 0 &&
		    strcmp(verdict, "noted") != 0)
			log_info("task=%lld.%lld receipt: %s",
			    (long long)task, (long long)attempt, verdict);
		err = receipt_acknowledge(super->conf->state_dir, task,
		    (int)attempt);
		/* news to a database that had answered for it before */
		if (!r->is_all && (strcmp(verdict, "forgotten") == 0 ||
		    (err == PO_ENOENT && strcmp(verdict, "applied") == 0)))
			super->history.is_behind = true;
		if (err != 0 && err != PO_ENOENT)
			log_warnx("task=%lld.%lld: its receipt cannot be "
			    "archived: %s", (long long)task, (long long)attempt,
			    po_strerrno(err));
	}
}

/* failure is NULL if the receipts have been applied. */
static void
round_report(struct receipts *r, const char *failure)
{
	struct super *super = r->super;
	void (*fn)(struct super *, bool, size_t) = r->fn;
	size_t nlocked = r->nlocked;

	if (failure != NULL)
		log_warnx("receipts in %s cannot be applied: %s",
		    super->conf->state_dir, failure);
	receipts_done(super);
	fn(super, failure == NULL, nlocked);
}

static void
round_end(struct receipts *r, int err)
{
	if (err == 0 && (err = receipt_walk_again(r->walk)) == 0) {
		r->is_end = false;
		round_next(r);
		return;
	}
	round_report(r, err == PO_ENOENT ? NULL : po_strerrno(err));
}

/*
 * A batch that the database refuses goes again one by one, and one that it
 * refuses alone goes without its facts: it must not keep the others from
 * being heard, nor its own row from the warning.
 */
static bool
can_split(struct receipts *r)
{
	if (r->count == 1 && is_refused(r, r->task, r->attempt))
		return false;
	if (r->count == 1) {
		log_warnx("task=%lld.%d: the database rejected its receipt "
		    "(error %s): it stays in %s/receipts/open and is applied "
		    "again at the next start; fix the trigger or constraint "
		    "that rejects it, or read it and resolve the task",
		    (long long)r->task, r->attempt,
		    db_sqlstate(r->super->db), r->super->conf->state_dir);
		r->refused_task = r->task;
		r->refused_attempt = r->attempt;
	}
	r->singly = r->count;
	r->is_end = false;
	receipt_walk_back(r->walk);
	return true;
}

static void
on_applied(struct super *super, enum db_outcome outcome, PGresult *res,
    void *arg)
{
	struct receipts *r = arg;

	if (outcome == DB_REFUSED && can_split(r)) {
		round_next(r);
		return;
	}
	if (outcome != DB_OK) {
		round_report(r, outcome == DB_REFUSED ?
		    "the database refuses them" :
		    "the database is not available");
		return;
	}
	file_receipts(r, res);
	claim_want(super, NULL, true);
	if (r->is_end)
		round_end(r, 0);
	else
		round_next(r);
}

static int
send_round(struct receipts *r)
{
	struct super *super = r->super;
	struct db_call *c = NULL;

	c = db_call_new("apply receipts",
	    "select * from payonce.replay_receipts($1, $2)");
	jout_end_array(&r->list);
	db_call_add_text(c, super->host);
	db_call_add_buf(c, &r->list);
	return db_call_send(super->db, &c, on_applied, r);
}

static void
round_next(struct receipts *r)
{
	int err = 0;

	r->count = 0;
	buf_init(&r->list, LIST_MAX);
	jout_array(&r->list, NULL);
	err = gather(r);
	if (err == 0 && r->count > 0)
		err = send_round(r);
	buf_done(&r->list);
	if (err != 0 || r->count == 0)
		round_end(r, err);
}

void
receipts_apply(struct super *super, int64_t since,
    void (*fn)(struct super *, bool is_ok, size_t nlocked))
{
	struct history *h = &super->history;
	struct receipts *r = mem_alloc(sizeof(*r));
	int64_t bound = RECEIPT_ALL;
	int err = 0;

	h->has_news = false;
	if (r == NULL) {
		log_warnx("out of memory for receipts; retrying");
		fn(super, false, 0);
		return;
	}
	r->super = super;
	r->fn = fn;
	r->since = since;
	r->is_all = !h->is_told || since == RECEIPT_ALL;
	h->round = r;
	if (since != RECEIPT_OPEN_ONLY)
		bound = replay_bound(super);
	err = receipt_walk_open_from(super->conf->state_dir, since, bound,
	    &r->walk);
	if (err == 0)
		round_next(r);
	else
		round_end(r, err);
}

bool
receipts_are_applied(struct super *super)
{
	struct receipts r = { .super = super, .since = RECEIPT_OPEN_ONLY };
	struct receipt_facts f = { .task = 0 };
	bool is_open = false;
	int err = receipt_walk_open(super->conf->state_dir, r.since, &r.walk);

	while (err == 0 && !is_open &&
	    (err = receipt_walk_next(r.walk, &f, &is_open)) == 0) {
		is_open = is_open || class_for(&r, &f) != NULL;
		receipt_facts_done(&f);
	}
	receipt_walk_free(&r.walk);
	return err == PO_ENOENT;
}

void
receipts_done(struct super *super)
{
	struct receipts *r = super->history.round;

	super->history.round = NULL;
	if (r == NULL)
		return;
	receipt_walk_free(&r->walk);
	mem_free(r);
}

/* Once a minute, and when a worker has died: it may say what no message did. */
void
receipts_run(struct super *super)
{
	struct history *h = &super->history;
	struct mono now = mono_now();

	if (h->round != NULL)
		return;
	if (!mono_is_before(now, h->next_clean))
		receipts_clean(super);
	if (!h->has_news && mono_is_before(now, h->next_round))
		return;
	h->next_round = mono_add_ms(now, ROUND_MS);
	receipts_apply(super, RECEIPT_OPEN_ONLY, receipts_on_round);
}

/* After a purge the receipts of its tasks are removed at once. */
void
receipts_note_purge(struct super *super, const char *age_s)
{
	struct history *h = &super->history;
	int64_t age = 0;

	if (num_parse_i64(age_s, 1, INT64_MAX, &age) != 0)
		age = 0;
	if (age != 0 && (h->purged_age_s == 0 || age < h->purged_age_s))
		h->next_clean = mono_now();
	h->purged_age_s = age;
}

static int64_t
retention_s_of(const struct super *super)
{
	const struct conf *conf = super->conf;
	const int64_t purged = super->history.purged_age_s;

	if (purged == 0 || purged > conf->receipt_retention_s)
		return conf->receipt_retention_s;
	return purged > conf->receipt_min_s ? purged : conf->receipt_min_s;
}

/*
 * An hour of a busy host has a hundred thousand receipts.  They go a few at a
 * time: whoever waits for a mark, or for its lease, waits behind them.
 */
static void
receipts_clean(struct super *super)
{
	const int64_t retention_s = retention_s_of(super);
	int rc = receipt_clean(super->conf->state_dir, retention_s, CLEAN_MAX);

	super->history.next_clean = mono_add_ms(mono_now(),
	    rc == RECEIPT_MORE ? CLEAN_REST_MS : CLEAN_MS);
	if (rc == RECEIPT_MORE)
		wake_within(super, CLEAN_REST_MS);
	else if (rc != 0)
		log_warn("cannot remove old receipts in %s",
		    super->conf->state_dir);
}

static void
receipts_on_round(struct super *super, bool is_ok, size_t nlocked)
{
	(void)nlocked;	/* the next round asks for them again */
	if (!is_ok)
		super->history.next_round = mono_add_ms(mono_now(), RETRY_MS);
	else if (super->history.is_behind)
		session_set(super, SESSION_SAFE);
}

/* The database knows no such task: only a person can make use of it. */
static void
receipts_orphan(struct receipts *r, int64_t task, int attempt)
{
	int err = receipt_walk_orphan(r->walk, task, attempt);

	/* it is given again by a later walk, or was told before */
	if (err == PO_EBUSY || err == PO_EEXIST)
		return;
	log_warnx("task=%lld.%d: the database does not know this task; its "
	    "receipt %s %s/receipts/orphaned and may name a paid request: "
	    "read it, settle that request, then remove the file",
	    (long long)task, attempt, err == 0 ? "is kept in" :
	    "cannot be kept in", r->super->conf->state_dir);
}

struct damage {
	char	*first;		/* path, or NULL */
	size_t	 count;
};

static int
on_damaged(const char *path, void *arg)
{
	struct damage *d = arg;

	if (d->first == NULL && (d->first = mem_strdup(path)) == NULL)
		return PO_ENOMEM;
	d->count++;
	return 0;
}

/* Not again at each connect: told is how many were there the last time. */
static void
report_aside(struct super *super, const char *name, const char *what,
    size_t *told)
{
	struct damage d = { .first = NULL };
	int err = receipt_scan_aside(super->conf->state_dir, name, on_damaged,
	    &d);

	if (err != 0)
		log_warnx("%s receipts in %s cannot be listed: %s", name,
		    super->conf->state_dir, po_strerrno(err));
	if (d.count > 0 && d.count != *told)
		log_warnx("%zu %s receipt%s set aside%s, the first is %s: "
		    "each may name a paid request; read it, settle its task, "
		    "then remove the file", d.count, name,
		    d.count == 1 ? " was" : "s were", what, d.first);
	*told = d.count;
	mem_free(d.first);
}

/* What is set aside is never applied: only a person can read it. */
void
receipts_report_aside(struct super *super)
{
	report_aside(super, "damaged", "", &super->history.told_damaged);
	report_aside(super, "orphaned",
	    " (the database does not know their tasks)",
	    &super->history.told_orphaned);
}

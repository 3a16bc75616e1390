/*
 * sched.c - which waiting task goes to which worker, and when to fork one.
 *
 * Each pool has its own queue and its own processes, so one kind cannot
 * starve another.
 */
#include <limits.h>

#include "common/log.h"
#include "common/text.h"
#include "supervisor/base/usable.h"
#include "supervisor/supervisor.h"
#include "supervisor/task/health.h"

#define POLL_OUT_MAX	((size_t)4 << 20)	/* bytes on the way to it */
#define STARTING_MAX	32u	/* workers of a pool that start at once */

static void
give(struct super *super, struct child *c, struct task *t)
{
	pool_remove(t);
	child_take_task(c, t);
	task_event(super, t, TE_WORKER);
}

/* A paid kind that is told to wait sends nothing; a look-up waits as well. */
static bool
is_paused(const struct pool *p)
{
	return p->role == ROLE_SUBMIT &&
	    brake_is_paused(&p->kind->brake, mono_now());
}

/*
 * While the provider has just left submissions without a usable answer, no
 * more are under way than the breaker still lets pass: an outage must not
 * park as many tasks as there are workers.  Overdue requests may hang until
 * their timeouts, long after the provider is back, so they do not count.
 */
static unsigned int
submit_allowance(const struct pool *p)
{
	const struct kind *k = p->kind;
	unsigned int allowed = 0;

	if (p->role != ROLE_SUBMIT || k->brake.ambiguous == 0 ||
	    k->conf == NULL || k->conf->breaker <= 0)
		return UINT_MAX;
	allowed = (unsigned int)k->conf->breaker > k->brake.ambiguous ?
	    (unsigned int)k->conf->breaker - k->brake.ambiguous : 1;
	allowed += k->parked + health_count_overdue(p);
	return allowed > p->nassigned ? allowed - p->nassigned : 0;
}

static bool
is_paced(const struct limit *l)
{
	return l->pace.quota_us != 0 || l->pace.interval_us != 0 ||
	    mono_is_set(l->pace.ceiling_at);
}

/* Whether another kind can send under this limit, and has waited longer. */
static bool
is_others_turn(struct super *super, const struct kind *k, const struct limit *l)
{
	const struct pool *p = NULL;
	const struct task *t = NULL;

	if (!is_paced(l))
		return false;
	TAILQ_FOREACH(p, &super->pools, link)
		if (p->role == ROLE_SUBMIT && p->kind->turn < k->turn &&
		    (t = TAILQ_FIRST(&p->waiting)) != NULL &&
		    limit_get(super, p->kind, t->model) == l &&
		    !is_paused(p) && submit_allowance(p) > 0 &&
		    p->in_state[CS_IDLE] > 0 && flow_admits(p, t))
			return true;
	return false;
}

static bool
take_turn(struct super *super, struct child *c, struct task *t)
{
	struct kind *k = c->pool->kind;
	struct limit *l = NULL;
	int64_t wait_ms = 0;

	if (c->pool->role != ROLE_SUBMIT ||
	    (l = limit_get(super, k, t->model)) == NULL)
		return true;
	if (!flow_admits(c->pool, t))
		return false;
	if (brake_is_paused(&l->brake, mono_now()))
		wait_ms = mono_left_ms(l->brake.paused_until) + 1;
	else if (is_others_turn(super, k, l))
		return false;
	if (wait_ms > 0 || (wait_ms = pace_take(&l->pace, mono_now())) > 0) {
		k->flow.paced_at = mono_now();
		wake_within(super, wait_ms);
		return false;
	}
	flow_note_sent(c->pool, t);
	c->turn = l->pace.turns;
	k->turn = ++super->turns;
	/* A kind that has let this one go first may be next. */
	if (is_paced(l))
		wake_now(super);
	return true;
}

/* The first waiting task whose model may be sent now. */
static struct task *
next_task(struct super *super, struct child *c)
{
	struct task *t = NULL, *tried = NULL;

	TAILQ_FOREACH(t, &c->pool->waiting, wait_link) {
		if (tried != NULL && text_is_same(t->model, tried->model))
			continue;
		if (take_turn(super, c, t))
			break;
		tried = t;
	}
	return t;
}

static void
assign_one_each(struct super *super, struct pool *p)
{
	struct child *c = NULL, *next = NULL;
	struct task *t = NULL;
	unsigned int left = submit_allowance(p);

	TAILQ_FOREACH_SAFE(c, &p->children, pool_link, next) {
		if (left == 0)
			return;
		if (c->state != CS_IDLE)
			continue;
		if ((t = next_task(super, c)) == NULL)
			return;
		give(super, c, t);
		left--;
	}
}

static void
assign_many(struct super *super, struct pool *p)
{
	struct child *c = NULL;
	struct task *t = NULL;

	TAILQ_FOREACH(c, &p->children, pool_link) {
		if (c->state == CS_IDLE || c->state == CS_BUSY)
			break;
	}
	if (c == NULL)
		return;
	while ((t = TAILQ_FIRST(&p->waiting)) != NULL &&
	    chan_pending(c->chan) < POLL_OUT_MAX && c->state != CS_DYING)
		give(super, c, t);
}

static void
spawn_wanted(struct pool *p)
{
	unsigned int limit = pool_limit(p), starting = 0, leaving = 0;
	unsigned int want = 0, alive = 0;
	int64_t wait_ms = 0;

	if (limit == 0) {
		if (!p->is_warned)
			log_warnx("kind=%s: %u task%s for %s%s, which is "
			    "not defined; define it and reload",
			    p->kind->name, p->nwaiting,
			    p->nwaiting == 1 ? " waits" : "s wait",
			    p->provider != NULL ? "provider " : "a command",
			    p->provider != NULL ? p->provider : "");
		p->is_warned = true;
		return;
	}
	starting = p->in_state[CS_STARTING] + p->forkserver.pending;
	/* A poll worker that leaves makes room at once: it sends nothing. */
	leaving = pool_is_shared(p) ? p->in_state[CS_DRAINING] +
	    p->in_state[CS_DYING] : 0;
	alive = p->nchildren + p->forkserver.pending - leaving;
	want = pool_is_shared(p) ? 1 : p->nwaiting;
	if (want > STARTING_MAX)
		want = STARTING_MAX;
	wait_ms = restart_wait_ms(&p->restart, mono_now());
	/* Who has put the key right, and released the kind, wants to see it. */
	if (wait_ms > 0 && p->stamp != pool_stamp(p)) {
		p->stamp = pool_stamp(p);
		p->restart = (struct restart){ .failures = 0 };
		wait_ms = 0;
	}
	if (wait_ms > 0) {
		wake_within(p->super, wait_ms);
		return;
	}
	while (starting < want && alive < limit) {
		if (!forkserver_request(p, reports_take) &&
		    child_spawn(p, reports_take) != 0) {
			(void)restart_note_death(&p->restart, DEATH_EARLY,
			    mono_now());
			return;
		}
		starting++;
		alive++;
	}
}

/*
 * Its task comes back by the claim, two round trips from now; a process needs
 * about as long to start, so it starts at once.
 */
void
sched_replace(struct pool *p)
{
	if (p->super->state != SUPER_READY || p->kind->is_holding ||
	    is_paused(p) ||
	    p->nchildren + p->forkserver.pending >= pool_limit(p) ||
	    restart_wait_ms(&p->restart, mono_now()) > 0)
		return;
	if (child_spawn(p, reports_take) != 0)
		(void)restart_note_death(&p->restart, DEATH_EARLY, mono_now());
}

/*
 * The kind is being held: nothing that has not begun may be spent.  Or the
 * configuration has no store any more.
 */
static void
give_back_waiting(struct super *super, struct pool *p)
{
	struct task *t = NULL, *next = NULL;

	TAILQ_FOREACH_SAFE(t, &p->waiting, wait_link, next) {
		if (t->state != TS_AGAIN_WAIT)
			task_event(super, t, TE_GIVE_BACK);
	}
}

static void
give_back_paused(struct super *super, struct pool *p)
{
	const struct limit *l = NULL;
	struct task *t = NULL, *next = NULL;

	TAILQ_FOREACH_SAFE(t, &p->waiting, wait_link, next) {
		if (t->state == TS_SUBMIT_WAIT &&
		    (l = limit_get(super, p->kind, t->model)) != NULL &&
		    hold_model_yields(super, p->kind, l))
			task_event(super, t, TE_GIVE_BACK);
	}
}

/* Whether the pool's provider is gone.  carrier.c has its own rule for that. */
static bool
lacks_provider(const struct super *super, const struct pool *p)
{
	if (p->provider == NULL || p->kind->rows != NULL)
		return false;
	return !usable_has_provider(super->conf, p->provider);
}

/*
 * These tasks would keep their slots for good.  The database is told first,
 * since a key may have been removed without a reload.
 */
static void
give_back_unserved(struct super *super, struct pool *p)
{
	struct task *t = NULL, *next = NULL;

	log_warnx("kind=%s: the provider %s or its key is gone; `payonce "
	    "status` names the tasks that wait for it", p->kind->name,
	    p->provider);
	super->session.has_new_rules = true;	/* sent in this turn */
	TAILQ_FOREACH_SAFE(t, &p->waiting, wait_link, next)
		task_event(super, t, TE_GIVE_BACK);
}

static void
sched_pool(struct super *super, struct pool *p)
{
	if (p->nwaiting > 0 && lacks_provider(super, p))
		give_back_unserved(super, p);
	if ((p->kind->is_holding && p->role == ROLE_SUBMIT) ||
	    (p->role == ROLE_STORE && pool_limit(p) == 0))
		give_back_waiting(super, p);
	if (p->role == ROLE_SUBMIT && mono_is_before(mono_now(),
	    super->paused_until))
		give_back_paused(super, p);
	if (p->nwaiting == 0 || is_paused(p))
		return;
	if (pool_is_shared(p))
		assign_many(super, p);
	else
		assign_one_each(super, p);
	/* a poll worker that is only full for now needs no second one */
	if (p->nwaiting > 0 && p->in_state[CS_IDLE] == 0 &&
	    (!pool_is_shared(p) || p->in_state[CS_BUSY] == 0))
		spawn_wanted(p);
}

void
sched_run(struct super *super)
{
	struct pool *p = NULL;

	limit_expire(super);
	TAILQ_FOREACH(p, &super->pools, link) {
		forkserver_check(p);
		if (super->state == SUPER_READY || stop_keeps_pool(p))
			sched_pool(super, p);
		if (super->state == SUPER_READY && p->role == ROLE_SUBMIT)
			flow_publish(super, p->kind);
	}
}

/* A poll worker with the old words hands its tasks back: a poll is free. */
static void
give_back_polls(struct child *c)
{
	struct task *t = NULL, *next = NULL;

	TAILQ_FOREACH_SAFE(t, &c->tasks, child_link, next)
		task_event(c->super, t, TE_GIVE_BACK);
}

/* The results are here: the next store worker gets them. */
static void
take_back_results(struct child *c)
{
	struct task *t = NULL;

	while ((t = TAILQ_FIRST(&c->tasks)) != NULL) {
		child_drop_task(c, t);
		task_event(c->super, t, TE_DEAD);
	}
}

/* A worker reads its provider's key once, at its start. */
static bool
has_old_key(const struct child *c)
{
	const struct conf_provider *p = c->pool->provider != NULL ?
	    conf_find_provider(c->super->conf, c->pool->provider) : NULL;
	int64_t life_ms = p != NULL ? provider_key_life_ms(p->provider) : 0;

	if (c->pool->role == ROLE_STORE)
		life_ms = c->super->conf->store.key_life_s * INT64_C(1000);
	return life_ms > 0 && mono_diff_ms(mono_now(), c->born) >= life_ms;
}

bool
sched_renew_key(struct child *c, bool is_old)
{
	struct pool *p = c->pool;

	p->key_reads += is_old && c->stamp == p->stamp;
	p->stamp = pool_stamp(p);
	if (c->stamp == p->stamp)
		return false;
	sched_retire(c->super);
	return true;
}

void
sched_retire(struct super *super)
{
	struct child *c = NULL, *next = NULL;

	TAILQ_FOREACH_SAFE(c, &super->children, all_link, next) {
		if (c->state == CS_DYING || c->state == CS_GONE ||
		    c->state == CS_DRAINING)
			continue;
		if (c->stamp != c->pool->stamp)
			log_info("worker=%s is replaced: its configuration has "
			    "changed", c->name);
		else if (has_old_key(c))
			log_debug("worker=%s is replaced: its key is about to "
			    "expire",
			    c->name);
		else
			continue;
		if (c->pool->role == ROLE_POLL)
			give_back_polls(c);
		if (c->pool->role == ROLE_STORE)
			take_back_results(c);
		child_drain(c);
	}
}

/* A place in flight is free again: who has more waiting may claim. */
void
sched_close_tasks(struct super *super)
{
	struct task *t = NULL;

	while ((t = TAILQ_FIRST(&super->closed)) != NULL) {
		TAILQ_REMOVE(&super->closed, t, list_link);
		flow_note_end(t, WINDOW_DROPPED);
		if (t->kind->flow.full_by != BOTTLENECK_NONE)
			wake_now(super);
		if (!t->is_slow_poll)
			t->kind->inflight--;
		if (t->is_parked)
			t->kind->parked--;
		/* A kind that runs empty is not busy: it keeps its NOTIFY. */
		if (t->kind->inflight == 0)
			t->kind->news = 0;
		if (t->kind->has_more)
			super->claims.is_wanted = true;
		super->ntasks[TS_CLOSED]--;
		task_free(&t);
	}
}

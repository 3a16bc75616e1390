/*
 * refusal.c - whether a refusal concerns one task or its whole kind.
 *
 * Providers use 402 for an empty account and for one request that is too dear,
 * 403 for a locked account and for one expired file, 429 for a rate limit and
 * for a request that can never fit into it, and 500 for an outage and for a
 * prompt that is too long.  One bad task must not stop the kind, and one bad
 * key must not fail the queue.  The message decides where it is clear;
 * otherwise the fate of other tasks does.  Only an unbilled request is ever
 * sent again, so a wrong guess costs no money.
 */
#include "supervisor/pool/refusal.h"

#include <sys/param.h>

#include <string.h>

#include "common/mem.h"

enum {
	SUSPECT_STREAK = 3,	/* tasks in a row: the provider is suspected */
	CERTAIN_STREAK = 32,
	REPEATS = 7,		/* with their backoffs, over two minutes */
	LONE_REPEATS = 11,	/* 25 minutes */
	DOUBLINGS_MAX = 9,	/* of a backoff of one second */
	TOP_UP_MS = 60000,	/* the longest backoff after a 402 */
	MODEL_NAME_MIN = 4,	/* a shorter one is in any sentence */
	TASKS_MAX = 65536,
	FORGET_MS = 2 * 3600 * 1000
};

struct refused_task {
	RB_ENTRY(refused_task)		 by_id;
	TAILQ_ENTRY(refused_task)	 by_age;
	int64_t				 task;
	struct mono			 at;
	struct mono			 unpaid_since;	/* a 402 */
	unsigned int			 count;
	unsigned int			 repeats;	/* held against it */
	uint64_t			 accepted;	/* when they began */
	uint64_t			 refused;
};

static const char *const about_account[] = { "balance", "credits",
    "credit limit", "in credit", "billing", "payment", "overdue", "is locked",
    "suspended", "deactivated", "usage limit", "budget limit", "quota",
    "your account", "location is not supported", NULL };
static const char *const about_access[] = { "model", "must be verified",
    "insufficient permissions", NULL };
static const char *const about_key[] = { "api key", "api_key", "api-key",
    "apikey", "invalid key", "wrong key", "key limit", "invalid token",
    "expired token", "access token", "security token", "bearer",
    "authenticat", "credential", NULL };
static const char *const about_any_key[] = { "key", "token", "authenticat",
    "credential", NULL };
static const char *const about_size[] = { "request too large", NULL };
static const char *const about_no_quota[] = { "limit: 0,", "limit 0,", NULL };
static const char *const about_spending[] = { "spending cap", "spend cap",
    "spending limit", "spend limit", NULL };
static const char *const about_slots[] = { "concurren", "simultaneous",
    "parallel", "active tasks", NULL };
static const char *const about_overload[] = { "overload", "unavailable",
    "capacity", "high demand", "slow_down", "slow down", "busy", NULL };
static const char *const about_shared_limit[] = { "account", "concurren",
    "all models", "creating predictions", NULL };

static int
compare(const struct refused_task *a, const struct refused_task *b)
{
	return (a->task > b->task) - (a->task < b->task);
}

RB_PROTOTYPE(refused_tree, refused_task, by_id, compare)
RB_GENERATE(refused_tree, refused_task, by_id, compare)

static void
forget(struct refusal_history *h, struct refused_task *t)
{
	RB_REMOVE(refused_tree, &h->by_id, t);
	TAILQ_REMOVE(&h->by_age, t, by_age);
	h->ntasks--;
	mem_free(t);
}

/* The entry of the refused task; NULL without memory. */
static struct refused_task *
remember(struct refusal_history *h, const struct refusal *r)
{
	struct refused_task	 key = { .task = r->task }, *t;

	while ((t = TAILQ_FIRST(&h->by_age)) != NULL && (h->ntasks >
	    TASKS_MAX || mono_diff_ms(r->at, t->at) > FORGET_MS))
		forget(h, t);
	if (h->ntasks == 0)
		TAILQ_INIT(&h->by_age);
	if ((t = RB_FIND(refused_tree, &h->by_id, &key)) != NULL)
		TAILQ_REMOVE(&h->by_age, t, by_age);
	else if ((t = mem_alloc(sizeof(*t))) != NULL) {
		*t = (struct refused_task){ .task = r->task,
		    .accepted = h->accepted, .refused = ++h->refused };
		RB_INSERT(refused_tree, &h->by_id, t);
		h->ntasks++;
		h->streak++;
	} else
		return NULL;
	TAILQ_INSERT_TAIL(&h->by_age, t, by_age);
	t->at = r->at;
	return t;
}

void
refusal_done(struct refusal_history *h)
{
	while (h->ntasks > 0)
		forget(h, TAILQ_FIRST(&h->by_age));
}

static bool
has_word(const char *text, const char *const *words)
{
	for (; text != NULL && *words != NULL; words++)
		if (strcasestr(text, *words) != NULL)
			return true;
	return false;
}

static bool
mentions(const struct refusal *r, const char *const *words)
{
	return has_word(r->message, words);
}

static bool
has_status(const struct refusal *r, const char *status)
{
	return strncmp(r->reason, "http_", 5) == 0 &&
	    strncmp(r->reason + 5, status, strlen(status)) == 0;
}

static bool
names_model(const struct refusal *r)
{
	const char *const name[] = { r->model, NULL };

	return r->model != NULL && strlen(r->model) >= MODEL_NAME_MIN &&
	    mentions(r, name);
}

bool
refusal_is_rate_limit(const struct refusal *r)
{
	return has_status(r, "429") && !mentions(r, about_overload);
}

bool
refusal_is_account_limit(const struct refusal *r)
{
	return has_status(r, "402") || (has_status(r, "429") &&
	    !names_model(r) && mentions(r, about_shared_limit));
}

bool
refusal_is_slot_limit(const struct refusal *r)
{
	return has_status(r, "429") && mentions(r, about_slots) &&
	    !mentions(r, about_no_quota);
}

bool
refusal_is_spending_cap(const struct refusal *r)
{
	return has_status(r, "429") && mentions(r, about_spending);
}

/* Only a few tasks fail without evidence that the account works. */
static enum refusal_action
fail_or_defer(struct refusal_history *h, const struct refused_task *t)
{
	if (t->accepted != h->accepted)
		return REFUSAL_FAIL_TASK;
	if (h->failed >= SUSPECT_STREAK)
		return REFUSAL_DEFER_TASK;
	h->failed++;
	return REFUSAL_FAIL_TASK;
}

/*
 * The account is named as the cause.  If other tasks are accepted between each
 * two refusals of this one, the message is misleading.
 */
static enum refusal_action
decide_named(const struct refusal_history *h, struct refused_task *t)
{
	if (t->accepted == h->accepted) {
		t->repeats = 0;
		return REFUSAL_STOP_KIND;
	}
	t->accepted = h->accepted;
	return ++t->repeats >= REPEATS ? REFUSAL_FAIL_TASK : REFUSAL_DEFER_TASK;
}

/*
 * Neither the account nor the request is named.  The next tasks show which it
 * is, and while several in a row are refused, nothing counts against this one.
 */
static enum refusal_action
decide_unclear(struct refusal_history *h, struct refused_task *t)
{
	if (h->streak >= SUSPECT_STREAK) {
		if (t->count > 1 || h->streak >= CERTAIN_STREAK)
			return REFUSAL_DOUBT_KIND;
		return REFUSAL_DEFER_TASK;
	}
	t->repeats += t->count > 1;
	if (t->repeats >= REPEATS)
		return fail_or_defer(h, t);
	return REFUSAL_DEFER_TASK;
}

/*
 * An empty account gets the same words as a request that is too dear for the
 * balance.  A top-up cures both, so no task fails.  In a quiet shop no other
 * task shows which it is, so a minute without an acceptance holds the kind.
 */
static enum refusal_action
decide_unpaid(const struct refusal_history *h, struct refused_task *t,
    int64_t *backoff_ms)
{
	if (!mono_is_set(t->unpaid_since) || t->accepted != h->accepted)
		t->unpaid_since = t->at;
	t->accepted = h->accepted;
	if (*backoff_ms > TOP_UP_MS)
		*backoff_ms = TOP_UP_MS;
	if (h->streak >= SUSPECT_STREAK ||
	    mono_diff_ms(t->at, t->unpaid_since) >= TOP_UP_MS)
		return REFUSAL_DOUBT_KIND;
	return REFUSAL_DEFER_TASK;
}

static enum refusal_action
decide_account(struct refusal_history *h, struct refused_task *t,
    const struct refusal *r)
{
	const bool	 is_403 = has_status(r, "403");
	const bool	 is_401 = has_status(r, "401");

	if (!is_403 && !is_401 && !has_status(r, "400"))
		return REFUSAL_STOP_KIND;
	/* A 400 is the account's by a rule, which often tests its code. */
	if (mentions(r, about_account) ||
	    (!is_401 && !is_403 && has_word(r->body, about_account)) ||
	    (is_401 && mentions(r, about_any_key)))
		return decide_named(h, t);
	if ((is_401 || is_403) &&
	    (mentions(r, about_access) || names_model(r))) {
		if (is_403 && !r->is_default_model)
			return REFUSAL_FAIL_TASK;
		return fail_or_defer(h, t);
	}
	if (is_401 || mentions(r, about_key))
		return decide_named(h, t);
	if (is_403 && (!r->is_default_model || h->serves_other_models))
		return fail_or_defer(h, t);
	return decide_unclear(h, t);
}

/*
 * A server error that is not overload.  Without other traffic, a bad request
 * cannot be told from an outage, so it gets much longer.
 */
static enum refusal_action
decide_error(const struct refusal_history *h, struct refused_task *t)
{
	if (h->streak >= SUSPECT_STREAK)
		return t->count == 1 ? REFUSAL_STOP_KIND : REFUSAL_DEFER_TASK;
	t->repeats += t->count > 1;
	if (t->repeats >= (t->accepted != h->accepted ? REPEATS : LONE_REPEATS))
		return REFUSAL_FAIL_TASK;
	return REFUSAL_DEFER_TASK;
}

/*
 * Each task pauses its model once.  After a 429 it fails if it stays throttled
 * for minutes in which other tasks were accepted and no new one was throttled.
 */
static enum refusal_action
decide_throttled(struct refusal_history *h, struct refused_task *t,
    const struct refusal *r)
{
	if (mentions(r, about_size))
		return REFUSAL_FAIL_TASK;
	if (mentions(r, about_no_quota))
		return fail_or_defer(h, t);
	if (has_status(r, "50") && !mentions(r, about_overload) &&
	    !has_word(r->body, about_overload))
		return decide_error(h, t);
	if (t->count == 1)
		return REFUSAL_STOP_KIND;
	if (!refusal_is_rate_limit(r))
		return REFUSAL_DEFER_TASK;
	if (t->refused != h->refused) {
		t->refused = h->refused;
		t->accepted = h->accepted;
		t->repeats = 0;
	}
	t->repeats++;
	if (t->repeats >= REPEATS && t->accepted != h->accepted)
		return REFUSAL_FAIL_TASK;
	return REFUSAL_DEFER_TASK;
}

void
refusal_note_accepted(struct refusal_history *h, bool is_default_model)
{
	h->accepted++;
	h->streak = 0;
	h->failed = 0;
	if (!is_default_model)
		h->serves_other_models = true;
}

enum refusal_action
refusal_decide(struct refusal_history *h, const struct refusal *r,
    int64_t *ret_backoff_ms)
{
	struct refused_task	*t = remember(h, r);

	*ret_backoff_ms = 1000;
	if (t == NULL)
		return REFUSAL_STOP_KIND;
	*ret_backoff_ms <<= MIN(t->count, DOUBLINGS_MAX);
	t->count++;
	if (r->is_throttled)
		return decide_throttled(h, t, r);
	if (has_status(r, "402"))
		return decide_unpaid(h, t, ret_backoff_ms);
	return decide_account(h, t, r);
}

/*
 * turns.c - decides which calls the next transaction of a connection takes.
 *
 * A queue has one client's calls of one operation, oldest first.  The queues
 * take turns, one call at a time, until the transaction is full.  So a crowd
 * delays only itself, and a lone queue gets the whole transaction.
 *
 * All results arrive with the commit, so a transaction must also be short.  An
 * order takes anything from one millisecond to a second, and only the database
 * knows which.  It therefore skips the statements that would begin after a
 * quarter of a second, and their calls keep their places.
 */
#include <string.h>

#include "common/mem.h"
#include "frontend/gateway/call.h"

enum {
	CALLS_MAX = 256,	/* a statement may admit many paid calls */
	STORE_BYTES = 2 << 20	/* no large body is added after so many */
};

struct queue {
	TAILQ_ENTRY(queue)	 entry;
	char			 client[CLIENT_MAX];
	enum call_type		 type;
	const struct api_route	*operation;
	const struct conf_kind	*kind;
	enum served		 what;
	struct call		*first, *last;	/* only during a fill */
	int			 served;	/* in the last transaction */
};

/* The transaction that is being filled. */
struct round {
	struct pipeline	*pipeline;
	void		(*step)(struct call *);
	int		 calls;
};

bool
turns_is_waiting(const struct call *c, const struct pipeline *p)
{
	return (c->state == CALL_ADMIT || c->state == CALL_STORE) &&
	    call_is_due(c) && call_pipeline(c) == p;
}

static struct queue *
find_queue(struct queues *queues, const struct call *c)
{
	struct queue	*q;

	TAILQ_FOREACH(q, queues, entry)
		if (q->type == c->type && q->operation == c->api.route &&
		    q->kind == c->route.kind && q->what == c->route.url.what &&
		    strcmp(q->client, c->client) == 0)
			return q;
	q = mem_alloc(sizeof(*q));
	if (q == NULL)
		return NULL;
	memcpy(q->client, c->client, sizeof(q->client));
	q->type = c->type;
	q->operation = c->api.route;
	q->kind = c->route.kind;
	q->what = c->route.url.what;
	TAILQ_INSERT_TAIL(queues, q, entry);
	return q;
}

/* Without memory for its queue, a call waits for a later transaction. */
static void
enqueue(struct queues *queues, struct call *c)
{
	struct queue	*q = find_queue(queues, c);

	if (q == NULL)
		return;
	c->turn.queue = q;
	c->turn.next = NULL;
	if (q->first == NULL)
		q->first = c;
	else {
		q->last->turn.next = c;
		/* It may never get a statement that would tell it so. */
		c->turn.is_blocked |= q->last->turn.is_blocked;
	}
	q->last = c;
}

/* Frees the empty queues, and puts those that were just served last. */
static void
rotate(struct queues *queues)
{
	struct queues	 served = TAILQ_HEAD_INITIALIZER(served);
	struct queue	*q, *next;

	for (q = TAILQ_FIRST(queues); q != NULL; q = next) {
		next = TAILQ_NEXT(q, entry);
		if (q->first == NULL) {
			TAILQ_REMOVE(queues, q, entry);
			mem_free(q);
		} else if (q->served > 0) {
			q->served = 0;
			TAILQ_REMOVE(queues, q, entry);
			TAILQ_INSERT_TAIL(&served, q, entry);
		}
	}
	TAILQ_CONCAT(queues, &served, entry);
}

static bool
is_full(const struct round *r)
{
	return pipeline_is_full(r->pipeline) || r->calls >= CALLS_MAX;
}

/* A large estimate is not stored, but is sent whole each time it is skipped. */
static bool
sends_large_body(const struct call *c)
{
	return c->state == CALL_STORE ||
	    (c->api.is_read && c->order.spool != NULL);
}

static void
take_turn(struct round *r, struct queue *q)
{
	struct call	*c = q->first;

	q->first = c->turn.next;
	if (sends_large_body(c) && pipeline_bytes(r->pipeline) >= STORE_BYTES)
		return;
	/* The statement of an earlier call may have taken it along. */
	if (turns_is_waiting(c, r->pipeline)) {
		c->turn.may_skip = r->calls > 0;
		r->step(c);
	}
	if (c->state != CALL_ADMITTING && c->state != CALL_STORING)
		return;
	r->calls++;
	q->served++;
}

void
turns_fill(struct gateway *g, struct pipeline *p, struct queues *queues,
    void (*step)(struct call *))
{
	struct round	 r = { .pipeline = p, .step = step };
	struct call	*c;
	struct queue	*q;
	int		 waiting = 0;
	bool		 has_more = true;

	TAILQ_FOREACH(c, &g->calls, entry)
		if (turns_is_waiting(c, p)) {
			enqueue(queues, c);
			waiting++;
		}
	rotate(queues);
	/* The time begins here, after the statements for the whole list. */
	if (waiting > 1 && !is_full(&r))
		pipeline_add(p, "SELECT set_config('payonce.turn_ends', "
		    "(clock_timestamp() + interval '250 ms')::text, true)", 0,
		    (const char *[]){ NULL }, NULL, NULL, NULL);
	while (has_more && !is_full(&r)) {
		has_more = false;
		TAILQ_FOREACH(q, queues, entry) {
			if (q->first != NULL && !is_full(&r))
				take_turn(&r, q);
			has_more |= q->first != NULL;
		}
	}
	TAILQ_FOREACH(q, queues, entry)
		q->first = NULL;
}

bool
turns_give_back(struct call *c, const PGresult *res)
{
	if (PQntuples(res) > 0)
		return false;
	/* Not all calls of a group may have been counted. */
	if (c->turn.queue->served > 0)
		c->turn.queue->served--;
	/* It may be sent again before a tick sees it waiting. */
	overload_tick(c);
	return true;
}

void
turns_free(struct queues *queues)
{
	/* Between two fills all of them are empty. */
	rotate(queues);
}

/*
 * call_sync.c - the statements that keep the database in step with the list of
 * calls: the lease that holds them, their ends, their objects and their polls.
 */
#include <stdlib.h>
#include <string.h>

#include "common/jout.h"
#include "common/log.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum { RENEW_MS = 250 };

constexpr size_t CLIENTS_JSON_MAX = 256u << 20;

static bool
is_held(const struct call *c)
{
	return !caller_is_over(&c->caller);
}

static bool
is_delivered(const struct call *c)
{
	return c->caller.state == CALLER_DELIVERED;
}

static bool
is_undelivered(const struct call *c)
{
	return c->caller.state == CALLER_UNDELIVERED;
}

/* A poll whose reply is outstanding or lost may have detached such a call. */
static bool
is_withdrawn(const struct call *c)
{
	return is_undelivered(c) && c->caller.status == 0 && c->paid.is_async &&
	    !c->paid.is_attached;
}

static bool
is_polled(const struct call *c)
{
	return c->state == CALL_AWAIT && call_is_due(c);
}

static bool
is_detachable(const struct call *c)
{
	return c->paid.is_async && !c->order.is_stream && is_polled(c) &&
	    !mono_is_before(c->gateway->now, c->paid.queued_at);
}

/* Runs a step for each row, whose first column is the id of a waiting call. */
static void
for_rows(struct gateway *g, const PGresult *res,
    void (*step)(struct call *, const PGresult *, int row))
{
	struct call	*c;

	for (int row = 0; row < PQntuples(res); row++)
		TAILQ_FOREACH(c, &g->calls, entry)
			if (c->state == CALL_AWAIT &&
			    caller_is_open(&c->caller) &&
			    strcmp(c->id, PQgetvalue(res, row, 0)) == 0)
				step(c, res, row);
}

static void
on_entered(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;

	g->has_lease = res != NULL;
	if (db_optional(res, 0, "lease_ms") != NULL)
		g->lease_ms = db_i64(res, 0, "lease_ms", g->lease_ms);
}

/*
 * The database decides by this what each client and its webhook may learn.  A
 * sandbox's owner stands in for an application, and so learns no more than one.
 */
static void
name_clients(struct gateway *g)
{
	SCOPED_BUF struct buf json = { .max = CLIENTS_JSON_MAX };

	jout_array(&json, NULL);
	for (size_t i = 0; i < g->clients.count; i++) {
		const char *name = g->clients.list[i].name;
		const struct conf_client *c = conf_find_client(g->conf, name);

		jout_object(&json, NULL);
		jout_string(&json, "name", name);
		jout_string(&json, "kinds", c != NULL ? c->kinds : NULL);
		jout_bool(&json, "is_owner", !g->is_sandbox &&
		    text_is_same(name, g->conf->gateway.owner));
		jout_end_object(&json);
	}
	jout_end_array(&json);
	if (buf_status(&json) != 0)
		fatalx("out of memory for the clients");
	pipeline_add(g->pipeline, "SELECT payonce.note_clients($1)", 1,
	    (const char *[]){ buf_text(&json) }, NULL, NULL, NULL);
}

/*
 * After a failed admission or lost commits, the database may hold a call for us
 * that we do not know.  A new number lets go of it.
 */
void
call_sync_lease(struct gateway *g)
{
	if (!g->has_lease) {
		SCOPED_BUF struct buf held = {};
		char former[ID_TEXT];

		memcpy(former, g->number, sizeof(former));
		(void)snprintf(g->number, sizeof(g->number), "-%u",
		    1 + arc4random_uniform(INT32_MAX));
		(void)call_list(g, is_held, &held);
		pipeline_add(g->pipeline, "SELECT payonce.gateway_enter($1, "
		    "nullif($2, '')::int, $3, $4, $5)", 5,
		    (const char *[]){ g->number, former, g->address,
		    g->listener, buf_text(&held) }, NULL, NULL, NULL);
		name_clients(g);
	} else if (mono_is_before(g->now, g->renew_at))
		return;
	g->renew_at = mono_add_ms(g->now, RENEW_MS);
	pipeline_add(g->pipeline, g->has_lease ?
	    "SELECT payonce.gateway_keep($1, $2, $3)" :
	    "SELECT payonce.gateway_renew($1, $2, $3), "
	    "payonce.gateway_lease_ms() AS lease_ms", 3,
	    (const char *[]){ g->number, g->address, g->listener }, NULL,
	    on_entered, g);
}

static void
on_closed(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;
	struct call	*c, *next;

	for (c = TAILQ_FIRST(&g->calls); c != NULL; c = next) {
		next = TAILQ_NEXT(c, entry);
		if (c->state == CALL_CLOSING && res != NULL)
			call_free(c);
		else if (c->state == CALL_CLOSING)
			call_move(c, CALL_AWAIT);
	}
}

void
call_sync_closes(struct gateway *g)
{
	SCOPED_BUF struct buf delivered = {};
	SCOPED_BUF struct buf undelivered = {};
	SCOPED_BUF struct buf withdrawn = {};
	struct call *c;
	const int n = call_list(g, is_delivered, &delivered);

	if (call_list(g, is_withdrawn, &withdrawn) > 0)
		pipeline_add(g->pipeline, "SELECT payonce.call_withdraw($1)", 1,
		    (const char *[]){ buf_text(&withdrawn) }, NULL, NULL, NULL);
	if (n + call_list(g, is_undelivered, &undelivered) > 0)
		pipeline_add(g->pipeline,
		    "SELECT payonce.call_close($1, $2, $3)", 3,
		    (const char *[]){ g->number, buf_text(&delivered),
		    buf_text(&undelivered) }, NULL, on_closed, g);
	TAILQ_FOREACH(c, &g->calls, entry)
		if (c->id[0] != '\0' && !is_held(c))
			call_move(c, CALL_CLOSING);
}

static void
on_owned(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;
	struct call	*c;

	if (res == NULL)
		return;
	buf_consume(&g->objects, g->objects_sent);
	TAILQ_FOREACH(c, &g->calls, entry)
		if (c->replay.owner_end > g->objects_sent)
			c->replay.owner_end -= g->objects_sent;
		else if (c->replay.owner_end > 0)
			replay_release(c);
}

void
call_sync_objects(struct gateway *g)
{
	if ((g->objects_sent = buf_left(&g->objects)) > 0)
		pipeline_add(g->pipeline,
		    "SELECT payonce.call_own(('[' || $1 || "
		    "']')::json)", 1,
		    (const char *[]){ buf_text(&g->objects) + 1 }, NULL,
		    on_owned, g);
}

static bool
wants_resend(const struct call *c)
{
	return c->state == CALL_RESEND && c->caller.state == CALLER_WAITING;
}

static void
defer_resend(struct call *c, const PGresult *res, int row)
{
	(void)res;
	(void)row;
	if (c->caller.state == CALLER_WAITING)
		paid_call_defer(c);
}

static void
on_resends(void *arg, const PGresult *res)
{
	for_rows(arg, res, defer_resend);
}

void
call_sync_resends(struct gateway *g)
{
	SCOPED_BUF struct buf ids = {};
	struct call *c;

	TAILQ_FOREACH(c, &g->calls, entry)
		if (wants_resend(c))
			caller_probe(&c->caller);
	if (call_list(g, wants_resend, &ids) > 0)
		pipeline_add(g->pipeline,
		    "SELECT * FROM payonce.call_resend($1, "
		    "$2)", 2, (const char *[]){ g->number, buf_text(&ids) },
		    NULL, on_resends, g);
	TAILQ_FOREACH(c, &g->calls, entry) {
		/* Each call of a run needs a statement, so some may wait. */
		if (wants_resend(c) && pipeline_is_full(g->pipeline))
			continue;
		if (wants_resend(c))
			run_rebuy(c);
		if (c->state == CALL_RESEND)
			call_move(c, CALL_AWAIT);
	}
}

static void
lose(struct call *c, const PGresult *res, int row)
{
	(void)res;
	(void)row;
	paid_call_lose(c);
}

static void
on_lost(void *arg, const PGresult *res)
{
	for_rows(arg, res, lose);
}

static void
refuse_unleased(struct call *c, const PGresult *res, int row)
{
	(void)res;
	(void)row;
	if (c->caller.state == CALLER_WAITING)
		stop_refuse(caller_release(&c->caller));
	else {
		/* The caller gets what was recorded, and then the cut. */
		c->replay.is_abandoned = true;
		replay_pump(c);
	}
}

static void
on_unleased(void *arg, const PGresult *res)
{
	for_rows(arg, res, refuse_unleased);
}

/* A call without a row may have been lost with the last commits. */
static void
on_polls(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;

	g->misses_calls = PQntuples(res) < g->polled;
	for_rows(g, res, paid_call_update);
}

void
call_sync_polls(struct gateway *g)
{
	SCOPED_BUF struct buf due = {};
	SCOPED_BUF struct buf async = {};
	SCOPED_BUF struct buf held = {};
	struct call *c;

	/*
	 * A caller may have left while the gateway was stalled.  If its call
	 * were detached and the gateway then died, it would be bought.
	 */
	TAILQ_FOREACH(c, &g->calls, entry)
		if (is_detachable(c))
			caller_probe(&c->caller);
	(void)call_list(g, is_detachable, &async);
	if ((g->polled = call_list(g, is_polled, &due)) > 0) {
		pipeline_add(g->pipeline, "SELECT payonce.call_advance($1, $2, "
		    "$3)", 3, (const char *[]){ buf_text(&due), g->host,
		    buf_text(&async) }, NULL, NULL, NULL);
		pipeline_add(g->pipeline, "SELECT * FROM "
		    "payonce.call_states($1, true)", 1,
		    (const char *[]){ buf_text(&due) }, NULL, on_polls, g);
		if (g->misses_calls) {
			(void)call_list(g, is_held, &held);
			pipeline_add(g->pipeline, "SELECT * FROM "
			    "payonce.call_lost($1)", 1, (const char *[]){
			    buf_text(&held) }, NULL, on_lost, g);
		}
		if (stop_is_overdue(g))
			pipeline_add(g->pipeline, "SELECT * FROM "
			    "payonce.call_unleased($1)", 1, (const char *[]){
			    buf_text(&due) }, NULL, on_unleased, g);
	}
	TAILQ_FOREACH(c, &g->calls, entry)
		if (is_polled(c))
			paid_call_schedule(c);
}

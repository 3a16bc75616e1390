/*
 * paid_call.c - a paid call: its task, and which response its caller gets.
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum { CHECK_LOCAL_MS = 100, CHECK_MAX_MS = 1000, PART = 1 << 20 };

/* The row is polled with backoff, for the ends that leave no recording. */
void
paid_call_schedule(struct call *c)
{
	const struct mono now = mono_now();
	int64_t	 ms = mono_diff_ms(now, c->arrived_at);

	ms = c->paid.is_local ? CHECK_LOCAL_MS + ms : 1 + ms / 16;
	/* Streams are due at the same moment, so one statement polls them. */
	if (c->caller.state == CALLER_RECEIVING && ms >= CHECK_MAX_MS)
		ms = CHECK_MAX_MS -
		    mono_diff_ms(now, (struct mono){}) % CHECK_MAX_MS;
	c->due_at = mono_add_ms(now, MIN(ms, CHECK_MAX_MS));
}

bool
paid_call_leave(struct call *c)
{
	/* Its client may have given up, and its retry may have overtaken it. */
	caller_probe(&c->caller);
	memcpy(c->paid.holder, c->gateway->number, sizeof(c->paid.holder));
	return caller_is_open(&c->caller);
}

bool
paid_call_return(struct call *c, const PGresult *res)
{
	call_move(c, CALL_ADMIT);
	pipeline_request(c->gateway->pipeline);
	if (res == NULL || strcmp(c->paid.holder, c->gateway->number) != 0)
		c->gateway->has_lease = false;
	if (res == NULL)
		c->paid.stored = 0;
	return res != NULL;
}

static void
on_admitted(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	if (!paid_call_return(c, res) || turns_give_back(c, res) ||
	    call_is_refused(c, res))
		return;
	if (db_text(res, 0, "call_id") == NULL)
		lane_enter(c);
	else
		paid_call_admitted(c, res, 0);
}

void
paid_call_admitted(struct call *c, const PGresult *res, int row)
{
	(void)snprintf(c->id, ID_TEXT, "%s", db_text(res, row, "call_id"));
	call_set_task(c, db_text(res, row, "task_id"));
	call_move(c, CALL_AWAIT);
	c->paid.is_attached = text_is_same(db_optional(res, row, "is_old"),
	    "t");
	c->paid.is_local = db_bool(res, row, "is_local");
	order_done(&c->order);
	if (c->paid.is_attached)
		spool_free(&c->order.spool);
	if (!caller_is_open(&c->caller))
		return;
	answer_add_header(c->caller.request, "x-payonce-task", c->task);
	answer_add_header(c->caller.request, "x-payonce-attached",
	    c->paid.is_attached ? "yes" : "no");
	if (c->paid.is_attached)
		call_flush(c->gateway);
	else {
		paid_call_schedule(c);
		replay_attempt(c, 1);	/* the worker may have been faster */
	}
}

/* Without an input the call can only attach. */
static void
send_open(struct call *c, const char *input)
{
	struct gateway		*g = c->gateway;
	const struct order	*o = &c->order;
	/* The last part of a large body has just been stored. */
	const bool		 may_skip = c->turn.may_skip &&
				    c->state == CALL_ADMIT;
	char			 reclaim[ID_TEXT], waited[ID_TEXT];
	const char		*params[] = { g->number, g->host, c->client,
				    o->print, o->key, c->route.kind->name,
				    o->model, input, o->customer, reclaim,
				    waited,
				    text_if(input != NULL, buf_text(&o->words)),
				    c->token, c->route.kind->prefix,
				    buf_text(&o->rivals),
				    bool_param(c->route.is_prefixed),
				    o->identity, bool_param(may_skip) };

	if (!paid_call_leave(c))
		return;
	(void)snprintf(reclaim, sizeof(reclaim), "%d",
	    g->conf->gateway.reclaim_s);
	(void)snprintf(waited, sizeof(waited), "%d",
	    (int)mono_diff_ms(g->now, c->arrived_at));
	call_send(c, "SELECT * FROM payonce.call_admit($1, $2, $3, "
	    "CASE $15 WHEN '' THEN $4 ELSE payonce.call_fingerprint($4, $5, "
	    "$14, string_to_array($15, ' '), $16) END, "
	    "$5, $6, $7, $8, $9, $10, $11, string_to_array($12, ' '), $13, "
	    "$19, $17)" WHERE_IN_TIME("$18"), 18, params, &o->envelope,
	    on_admitted);
}

/* A retry of a large call attaches without storing its body again. */
void
paid_call_admit(struct call *c)
{
	send_open(c, c->order.spool == NULL ? buf_text(&c->order.input) : NULL);
}

static void
on_stored(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_return(c);
	c->paid.stored = res != NULL ? c->paid.stored + PART : 0;
	if (res != NULL)
		c->lane->stored_at = mono_now();
}

static void
on_lane_used(void *arg, const PGresult *res)
{
	struct lane	*l = arg;

	if (res != NULL)
		l->stored_at = mono_now();
}

void
paid_call_store(struct call *c)
{
	static const char sql[] =
	    "SELECT payonce.call_store($1, $2, $3, $4, $5)";
	const struct order *o = &c->order;
	const size_t left = o->size - c->paid.stored;
	char at[ID_TEXT], size[ID_TEXT];
	const char *params[] = { c->token, at, size,
	    bool_param(o->is_abridged) };
	SCOPED_BUF struct buf part = { .max = PART };
	SCOPED_BUF struct buf input = { .max = o->input_len };

	(void)snprintf(at, sizeof(at), "%zu", c->paid.stored);
	(void)snprintf(size, sizeof(size), "%zu", o->size);

	int rc = spool_read(o->spool, c->paid.stored, MIN(left, PART), &part);

	if (rc == 0 && left <= PART)
		rc = spool_read(o->spool, o->size, o->input_len, &input);
	if (rc != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else if (left > PART)
		call_send(c, sql, 4, params, &part, on_stored);
	else if (!c->gateway->has_lease)
		call_move(c, CALL_ADMIT);
	else {
		pipeline_add(call_pipeline(c), sql, 4, params, &part,
		    on_lane_used, c->lane);
		send_open(c, buf_text(&input));
	}
}

/* Such a task was canceled by payonce.cancel_blocked_calls(). */
static bool
is_blocked(const PGresult *res, int row)
{
	const char	*reason = db_text(res, row, "reason");

	return text_is_same(db_text(res, row, "status"), "PENDING") &&
	    (text_is_same(reason, "budget") ||
	    text_is_same(reason, "kind_held"));
}

/* A background stream ends with the result, like one in the foreground. */
bool
paid_call_awaits_result(const struct call *c)
{
	return !c->paid.is_async || (c->order.is_stream &&
	    provider_is_awaited(c->route.provider, "{}", 2));
}

void
paid_call_defer(struct call *c)
{
	answer_add_header(c->caller.request, "Retry-After", HOLD_RETRY);
	caller_fail(&c->caller, 503, "kind_held", "The last attempt failed, "
	    "and nothing is sent until the provider is back. Retry.");
}

void
paid_call_lose(struct call *c)
{
	if (c->caller.state == CALLER_RECEIVING) {
		c->replay.is_abandoned = true;
		replay_pump(c);
		return;
	}
	answer_add_header(c->caller.request, "x-should-retry", "true");
	caller_fail(&c->caller, 503, "call_lost", "payonce lost track of this "
	    "call while its database was unavailable. Retry, with the same "
	    "Idempotency-Key if there was one.");
}

void
paid_call_update(struct call *c, const PGresult *res, int row)
{
	const char	*token = db_text(res, row, "token");
	const char	*id = db_text(res, row, "request_id");
	const char	*reason = db_text(res, row, "reason");
	int64_t		 attempt = db_i64(res, row, "attempt", 1);
	bool		 is_over = db_bool(res, row, "is_over");
	bool		 is_detached = db_bool(res, row, "is_detached");

	if (is_over && (text_is_same(reason, "caller_left") ||
	    text_is_same(reason, "order_lost"))) {
		paid_call_lose(c);
		return;
	}
	/* A restored task has another number if its own was taken. */
	call_set_task(c, db_text(res, row, "task_id"));
	if (c->caller.state == CALLER_RECEIVING) {
		c->replay.is_abandoned = is_over || attempt > c->replay.attempt;
		replay_pump(c);
		return;
	}
	/* If it left during the poll, its number can still be withdrawn. */
	if (is_detached)
		caller_probe(&c->caller);
	if (!caller_is_open(&c->caller))
		return;
	if (c->paid.is_attached && id != NULL)
		rebuild_allow_link(c, res, row);
	if (token != NULL && !db_bool(res, row, "is_decided") &&
	    !task_row_has_old_urls(c, res, row)) {
		(void)snprintf(c->token, sizeof(c->token), "%s", token);
		c->replay.is_abandoned = is_over;
		c->response.has_succeeded = text_is_same(db_text(res, row,
		    "status"), "SUCCEEDED");
		replay_attempt(c, attempt);
	}
	if (c->caller.state != CALLER_WAITING || c->replay.owner_end > 0 ||
	    task_row_fetch(c, res, row))
		return;
	/* The standing decision may requeue it; ask once for each attempt. */
	if (text_is_same(db_text(res, row, "status"), "OUTCOME_UNKNOWN") &&
	    c->paid.parked_attempt != attempt) {
		c->paid.parked_attempt = attempt;
		call_move(c, CALL_RESEND);
		c->due_at = c->arrived_at;
		call_flush(c->gateway);
		return;
	}
	is_over |= is_blocked(res, row);
	if (paid_call_awaits_result(c)) {
		if (is_over)
			task_row_send_result(c, res, row);
	} else if (is_over || is_detached || id != NULL)
		task_row_send_state(c, res, row, text_or(id, c->task));
	if (c->caller.state == CALLER_WAITING && stop_is_overdue(c->gateway) &&
	    !text_is_same(db_text(res, row, "status"), "RUNNING")) {
		caller_set_refusal(&c->caller, "stopping");
		stop_refuse(caller_release(&c->caller));
	}
}

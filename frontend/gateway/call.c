/*
 * call.c - a call and its state, and what its steps have in common.
 */
#include "frontend/gateway/call.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/text.h"
#include "frontend/gateway/db_pipeline.h"
#include "frontend/lib/server/fetch.h"

enum { RETRY_MS = 50, LIST_MAX = 16 << 20 };

#define TO(state)	(1u << CALL_##state)

static const struct {
	const char	*name;
	unsigned int	 next;
} states[CALL_STATES] = {
	[CALL_READ] = { "read", TO(ADMIT) | TO(STORE) | TO(QUEUE) |
	    TO(RELAY) | TO(WATCH) },
	[CALL_ADMIT] = { "admit", TO(ADMITTING) | TO(AWAIT) | TO(FETCH) |
	    TO(STORE) | TO(QUEUE) | TO(RELAY) | TO(WATCH) },
	[CALL_ADMITTING] = { "admitting", TO(ADMIT) },
	[CALL_STORE] = { "store", TO(STORING) | TO(ADMIT) },
	[CALL_STORING] = { "storing", TO(STORE) | TO(ADMIT) },
	[CALL_WATCH] = { "watch", TO(ADMIT) },
	[CALL_AWAIT] = { "await", TO(RESEND) | TO(FETCH) | TO(CLOSING) },
	[CALL_RESEND] = { "resend", TO(AWAIT) | TO(CLOSING) },
	[CALL_FETCH] = { "fetch", TO(ADMIT) | TO(AWAIT) | TO(CLOSING) },
	[CALL_QUEUE] = { "queue", TO(RELAY) },
	[CALL_RELAY] = { "relay", TO(ADMIT) },
	[CALL_CLOSING] = { "closing", TO(AWAIT) }
};

void
call_move(struct call *c, enum call_state to)
{
	if (to != c->state && (states[c->state].next & (1u << to)) == 0)
		fatalx("a call cannot go from %s to %s", states[c->state].name,
		    states[to].name);
	if (to != c->state)
		log_debug("call=%s task=%s %s -> %s", c->token, c->task,
		    states[c->state].name, states[to].name);
	if (c->state == CALL_READ)
		c->read_at = mono_now();
	c->state = to;
}

bool
call_is_due(const struct call *c)
{
	return caller_is_open(&c->caller) &&
	    !mono_is_before(c->gateway->now, c->due_at);
}

static void
close_event(struct event *ev)
{
	if (ev == NULL)
		return;
	(void)event_del(ev);
	(void)close(event_get_fd(ev));
	event_free(ev);
}

void
call_drop_ticket(struct call *c)
{
	struct ticket	*t = &c->ticket;

	mem_free(t->rules);
	mem_free(t->head);
	mem_free(t->body);
	mem_free(t->fields);
	*t = (struct ticket){ .rules = NULL };
}

struct call_bucket *
call_bucket(struct gateway *g, const char *task)
{
	return &g->by_task[(uint64_t)num_take(&task) % CALL_BUCKETS];
}

static void
leave_bucket(struct call *c)
{
	if (c->by_task.le_prev != NULL)
		LIST_REMOVE(c, by_task);
}

void
call_set_task(struct call *c, const char *task)
{
	leave_bucket(c);
	(void)snprintf(c->task, ID_TEXT, "%s", task);
	LIST_INSERT_HEAD(call_bucket(c->gateway, c->task), c, by_task);
}

void
call_free(struct call *c)
{
	TAILQ_REMOVE(&c->gateway->calls, c, entry);
	leave_bucket(c);
	twins_end(c);
	close_event(c->ev_relay);
	close_event(c->ev_fetch);
	fd_close(&c->replay.fd);
	order_done(&c->order);
	spool_free(&c->order.spool);
	sha256_free(&c->api.upload.sum);
	route_done(&c->route);
	if (c->ended.body != NULL)
		evbuffer_free(c->ended.body);
	mem_free(c->run.upload);
	mem_free(c->run.upload_type);
	mem_free(c->preloaded.response);
	mem_free(c->preloaded.urls);
	call_drop_ticket(c);
	mem_free(c->run.former);
	mem_free(c->run.last_seen);
	buf_done(&c->run.times);
	buf_done(&c->run.inner);
	buf_done(&c->response.ids);
	buf_done(&c->response.body);
	mem_free(c->response.named);
	mem_free(c->url);
	mem_free(c->origin);
	mem_free(c);
}

struct call *
call_new(struct gateway *g, struct evhttp_request *request, const char *client,
    void (*on_drained)(void *))
{
	struct call	*c = mem_alloc(sizeof(*c));

	if (c == NULL)
		return NULL;
	c->gateway = g;
	c->replay.fd = -1;
	c->rights = conf_find_client(g->conf, client);
	c->created_at = c->arrived_at = c->due_at = mono_now();
	(void)snprintf(c->client, sizeof(c->client), "%s", client);
	(void)snprintf(c->token, sizeof(c->token), "%08x%08x", arc4random(),
	    arc4random());
	caller_attach(&c->caller, request, on_drained, c);
	TAILQ_INSERT_TAIL(&g->calls, c, entry);
	pipeline_request(g->pipeline);
	return c;
}

/* NULL: it belongs on the gateway's first connection. */
static struct lane *
current_lane(const struct call *c)
{
	if (c->api.is_read)
		return &c->gateway->lanes[LANE_READ];
	if (c->state == CALL_STORE || c->state == CALL_STORING)
		return c->lane;
	return NULL;
}

struct pipeline *
lane_pipeline(const struct lane *l)
{
	if (pipeline_is_unavailable(l->pipeline))
		return l->gateway->pipeline;
	return l->pipeline;
}

struct pipeline *
call_pipeline(const struct call *c)
{
	const struct lane *l = current_lane(c);

	if (l == NULL)
		return c->gateway->pipeline;
	return lane_pipeline(l);
}

void
call_request_turn(struct call *c)
{
	const struct lane	*l = current_lane(c);

	if (l != NULL)
		pipeline_request(l->pipeline);
	pipeline_request(call_pipeline(c));
}

void
call_send(struct call *c, const char *sql, int nparams,
    const char *const *params, const struct buf *bytes,
    pipeline_handler *handler)
{
	call_move(c, c->state == CALL_STORE ? CALL_STORING : CALL_ADMITTING);
	pipeline_add(call_pipeline(c), sql, nparams, params, bytes, handler, c);
}

void
call_return(struct call *c)
{
	call_move(c, c->state == CALL_STORING ? CALL_STORE : CALL_ADMIT);
}

void
call_relay(struct call *c, const char *provider, short flags,
    event_callback_fn on_signal)
{
	const int	 fd = relay_request(c->gateway->monitor_fd, provider,
			    &c->order.envelope, c->order.spool, &c->replay.fd);

	call_move(c, CALL_RELAY);
	if (fd != -1 && (c->ev_relay = event_new(c->gateway->base, fd,
	    (short)(EV_READ | flags), on_signal, c)) == NULL)
		(void)close(fd);
	if (c->ev_relay == NULL || event_add(c->ev_relay, NULL) == -1)
		caller_fail(&c->caller, 503, "overloaded", "Too many free "
		    "requests are under way. Retry.");
}

static void
on_fetched(evutil_socket_t fd, short what, void *arg)
{
	struct call	*c = arg;

	(void)fd;
	(void)what;
	if (c->state != CALL_FETCH)
		return;
	call_move(c, c->id[0] != '\0' ? CALL_AWAIT : CALL_ADMIT);
	c->arrived_at = c->due_at = mono_now();
	call_flush(c->gateway);
}

bool
call_fetch(struct call *c, const char *task)
{
	const int	 fd = c->ev_fetch == NULL ? fetch_order(task) : -1;

	if (fd != -1 && (c->ev_fetch = event_new(c->gateway->base, fd, EV_READ,
	    on_fetched, c)) == NULL)
		(void)close(fd);
	else if (fd != -1 && event_add(c->ev_fetch, NULL) == 0)
		call_move(c, CALL_FETCH);
	return c->state == CALL_FETCH;
}

static void
refuse(struct call *c, const char *state, const char *message)
{
	static const struct {
		const char	*state;		/* a prefix of the SQLSTATE */
		int		 status;
		const char	*code;
	} errors[] = {
		{ "53400", HTTP_OVER_BUDGET, "budget_exceeded" },
		{ "55000", HTTP_PARKED, "kind_held" },
		{ "PO503", 503, "kind_held" },
		{ "PO403", 403, "forbidden" },
		{ "PO409", 409, "not_retryable" },
		{ "PO421", HTTP_PARKED, "other_address" },
		{ "PO423", HTTP_PARKED, "run_killed" },
		{ "PO424", HTTP_PARKED, "not_recorded" },
		{ "PO427", HTTP_PARKED, "stale_object" },
		{ "PO426", HTTP_PARKED, "not_rebought" },
		{ "PO428", 401, "foreign_key" },
		{ "PO431", HTTP_PARKED, "new_signature" },
		{ "PO432", HTTP_PARKED, "new_time" },
		{ "PO433", HTTP_PARKED, "new_signature_and_time" },
		{ "PO410", 410, "purged" },
		{ "PO419", 409, "superseded" },
		{ "PO420", 409, "idempotency_key_reuse" },
		{ "23505", 422, "idempotency_key_reuse" },
		{ "54", 413, "too_large" },
		{ "22", 400, "bad_input" },
		{ "23", 400, "bad_input" },
		{ "P0002", 404, "no_such_object" },
		{ "", 503, "database_away" }
	};
	const bool	 is_full = strcmp(state, "53100") == 0;
	size_t		 i = 0;

	while (strncmp(state, errors[i].state, strlen(errors[i].state)) != 0)
		i++;
	if (strcmp(state, "PO503") == 0)
		answer_add_header(c->caller.request, "Retry-After", HOLD_RETRY);
	else if (strcmp(state, "PO412") == 0)
		message = "payonce's database failed after admitting this "
		    "call, so it may have been bought. Retry: a response that "
		    "was paid for is returned without a second purchase.";
	else if (errors[i].status == 503) {
		log_warnx("database: %s", message);
		message = is_full ? "The disk of payonce's database is full. "
		    "Nothing was bought." : "payonce's database failed. "
		    "Nothing was bought.";
	}
	caller_fail(&c->caller, errors[i].status, errors[i].code, message);
	if (is_full)
		caller_set_refusal(&c->caller, "disk_full");
}

bool
call_is_refused(struct call *c, const PGresult *res)
{
	const char	*state = db_text(res, 0, "state");

	c->turn.is_blocked = text_is_same(state, "55P03");
	if (state == NULL)
		return false;
	if (c->turn.is_blocked || strncmp(state, "40", 2) == 0)
		c->due_at = mono_add_ms(mono_now(), RETRY_MS);
	else if (caller_is_open(&c->caller))
		refuse(c, state, db_text(res, 0, "message"));
	return true;
}

int
call_list(struct gateway *g, bool (*fits)(const struct call *), struct buf *ret)
{
	const struct call	*c;
	int			 rc, n = 0;

	buf_init(ret, LIST_MAX);
	rc = buf_putc(ret, '{');
	TAILQ_FOREACH(c, &g->calls, entry)
		if (rc == 0 && c->id[0] != '\0' && fits(c))
			rc = buf_printf(ret, "%s%s", n++ > 0 ? "," : "", c->id);
	if (rc != 0 || buf_putc(ret, '}') != 0)
		fatalx("out of memory for the list of calls");
	return n;
}

void
call_flush(struct gateway *g)
{
	g->is_flush_due = true;
	pipeline_request(g->pipeline);
}

char *
call_read_recording(const struct call *c, int64_t offset, int64_t len)
{
	char	*data = mem_alloc((size_t)len + 1);

	if (data != NULL &&
	    pread(c->replay.fd, data, (size_t)len, offset) != len) {
		mem_free(data);
		return NULL;
	}
	return data;
}

enum poll_class
call_read_poll(const struct call *c, int status, const char *body, size_t len)
{
	const struct answer	 a = { .status = status, .body = body,
				    .body_len = len,
				    .headers = (const char *[]){ NULL } };
	const struct task_context task = { .input = "{}", .input_len = 2 };
	struct poll_verdict	 v = { .class = POLL_MISSED };
	enum poll_class		 class;

	(void)provider_read_poll(c->route.provider, &task, &a, &v);
	class = v.class;
	poll_verdict_done(&v);
	return class;
}

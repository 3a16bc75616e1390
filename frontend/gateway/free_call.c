/*
 * free_call.c - calls that cost nothing: polls, cancels, uploads, token counts.
 *
 * They are no tasks.  Once the database has confirmed that the objects named
 * are the client's own, a relay process sends them with the provider's key.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

/* These are fal's exact words, which Vercel's provider compares. */
#define IN_PROGRESS	"Request is still in progress"

enum { RELAY_WAIT_MS = 60000, ID_POLL_MS = 250 };
enum { BUSY_RELAYS = 4, BUSY_MS = 250 };

static void
on_relay(evutil_socket_t fd, short what, void *arg)
{
	struct call	*c = arg;
	char		 signals[256];
	ssize_t		 n = read(fd, signals, sizeof(signals));

	(void)what;
	if (n == 0 || (n == -1 && errno != EAGAIN)) {
		c->replay.is_abandoned = true;
		(void)event_del(c->ev_relay);
	}
	if (c->run.step == RUN_COPY || poll_cache_intercept(c))
		return;
	object_status_note_poll(c);
	if (!object_status_intercept(c) && !upload_holds(c) &&
	    !storage_holds(c) && !ticket_holds(c) && caller_is_open(&c->caller))
		replay_pump(c);
}

void
free_call_send(struct call *c)
{
	struct pollfd	 monitor = { c->gateway->monitor_fd, POLLOUT, 0 };

	if (poll(&monitor, 1, 0) == 0 &&
	    mono_diff_ms(mono_now(), c->arrived_at) < RELAY_WAIT_MS) {
		call_move(c, CALL_QUEUE);
		return;
	}
	call_relay(c, c->route.kind->provider, EV_PERSIST, on_relay);
	order_done(&c->order);
	spool_free(&c->order.spool);
}

/* Only an unlisted request's response may be of any size. */
void
free_call_forward(struct call *c, const char *poll_url)
{
	if (c->run.only_replays) {
		object_status_withhold(c);
		return;
	}
	if (c->run.serves_all && c->route.url.what == SERVED_FREE &&
	    c->task[0] == '\0' && c->route.is_prefixed &&
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_GET)
		(void)unlisted_path_route(c);
	if (order_pack(&c->order, c->caller.request, &c->route, c->token,
	    poll_url) == 0)
		free_call_send(c);
	else
		caller_fail(&c->caller, 413, "too_large", GATEWAY_TOO_LARGE);
}

/* The provider knows no task numbers, so such a call waits for its id. */
static void
forward_by_number(struct call *c, const PGresult *res)
{
	const char		*id = db_text(res, 0, "request_id");
	struct served_url	*u = &c->route.url;
	char			*url = NULL, *bare = c->route.bare;

	if (id == NULL && !db_bool(res, 0, "is_over")) {
		c->arrived_at = mono_now();	/* the database did respond */
		c->due_at = mono_add_ms(c->arrived_at, ID_POLL_MS);
		return;
	}
	if (id != NULL)
		url = mem_printf("%.*s%s%s", (int)(u->id - bare), bare, id,
		    u->id + u->id_len);
	if (url == NULL || !provider_read_url(c->route.provider,
	    gateway_method(c->caller.request), url, u)) {
		mem_free(url);
		caller_fail(&c->caller, 404, "no_such_request", "The task has "
		    "no request id at the provider; poll its status.");
		return;
	}
	mem_free(bare);
	c->route.bare = url;
	free_call_forward(c, db_text(res, 0, "poll_url"));
}

/* A DELETE may also remove a finished result, so the poll worker sends it. */
static bool
is_delete_cancel(const struct call *c)
{
	return c->route.url.what == SERVED_CANCEL && evhttp_request_get_command(
	    c->caller.request) == EVHTTP_REQ_DELETE;
}

static void
send_stored(struct call *c, const PGresult *res)
{
	if (task_row_fetch(c, res, 0))
		return;
	if (db_bool(res, 0, "is_over"))
		object_status_note_end(c, NULL);
	if (c->route.url.what != SERVED_RESULT)
		task_row_send_state(c, res, 0, c->order.object);
	else if (db_bool(res, 0, "is_over"))
		task_row_send_result(c, res, 0);
	else
		caller_fail(&c->caller, 400, "still_running", IN_PROGRESS);
}

/* They count as busy a little longer, or each that ends would be replaced. */
static bool
are_relays_busy(struct gateway *g)
{
	const struct mono	 now = mono_now();
	const struct call	*c;
	int			 relays = 0;

	if (mono_is_before(now, g->relays_busy_until))
		return true;
	TAILQ_FOREACH(c, &g->calls, entry)
		if ((c->state == CALL_QUEUE || c->state == CALL_RELAY) &&
		    caller_is_open(&c->caller))
			relays++;
	if (relays < BUSY_RELAYS)
		return false;
	g->relays_busy_until = mono_add_ms(now, BUSY_MS);
	return true;
}

/*
 * fal's Python client polls ten times a second, and a relay costs ten times as
 * much as the row.  A run's program must see what a rerun would replay.
 */
static bool
spares_relay(const struct call *c, const PGresult *res)
{
	if (c->route.url.what != SERVED_POLL || c->run.name[0] != '\0' ||
	    !provider_has_plain_status(c->route.provider))
		return false;
	if (!text_is_same(db_text(res, 0, "status"), "SUBMITTED") ||
	    !text_is_same(db_text(res, 0, "request_id"), c->order.object))
		return false;
	return are_relays_busy(c->gateway);
}

static void
on_authorized(void *arg, const PGresult *res)
{
	struct call	*c = arg;
	const char	*task;
	bool		 is_number, is_stored;

	call_move(c, CALL_ADMIT);
	if (res == NULL || turns_give_back(c, res) ||
	    call_is_refused(c, res) || !caller_is_open(&c->caller))
		return;
	is_number = db_bool(res, 0, "is_number");
	/* The whole account is its owner's, also what was made elsewhere. */
	if (c->run.serves_all && c->order.object != NULL &&
	    db_text(res, 0, "object_kind") == NULL &&
	    db_text(res, 0, "foreign_id") == NULL && unlisted_path_route(c)) {
		free_call_forward(c, NULL);
		return;
	}
	if (db_text(res, 0, "foreign_id") != NULL || (c->order.object != NULL &&
	    !route_to_owner(c->gateway, &(struct route_query){ .url = c->url,
	    .request = c->caller.request }, db_text(res, 0, "object_kind"),
	    &c->route))) {
		caller_fail(&c->caller, 404, "no_such_request", "payonce has "
		    "no such request or object of this client.");
		return;
	}
	if ((task = db_text(res, 0, "task_id")) != NULL && c->task[0] == '\0') {
		(void)snprintf(c->task, ID_TEXT, "%s", task);
		answer_add_header(c->caller.request, "x-payonce-task", task);
	}
	if (gemini_files_serve(c, res) || poll_cache_serve(c, res))
		return;
	is_stored = task != NULL && c->route.url.what != SERVED_FREE &&
	    (is_number || is_delete_cancel(c) || c->run.only_replays ||
	    spares_relay(c, res));
	if (is_stored)
		send_stored(c, res);
	else if (is_number && task != NULL)
		forward_by_number(c, res);
	else if (is_number)
		caller_fail(&c->caller, 404, "no_such_request", "The task was "
		    "purged.");
	else
		free_call_forward(c, db_text(res, 0, "poll_url"));
}

void
free_call_begin(struct call *c)
{
	if (!upload_begin(c) && c->order.object == NULL &&
	    buf_left(&c->order.words) == 0)
		free_call_forward(c, NULL);
	else
		call_move(c, CALL_ADMIT);
}

void
free_call_admit(struct call *c)
{
	const char	*params[] = { c->client, c->order.object,
			    buf_text(&c->order.words), NULL, c->run.attempt,
			    bool_param(c->turn.may_skip) };

	if (c->route.url.what == SERVED_CANCEL && !c->run.only_replays)
		params[3] = is_delete_cancel(c) ? "task" : "forwarded";
	if (!c->run.only_replays)
		upload_drop(c);
	poll_cache_note_delete(c);
	call_send(c, "SELECT * FROM payonce.call_access($1, "
	    "$2, string_to_array($3, ' '), $4) o LEFT JOIN LATERAL "
	    "payonce.call_saved($1, o.object_task, $5) a ON true"
	    WHERE_IN_TIME("$6"), 6, params, NULL, on_authorized);
}

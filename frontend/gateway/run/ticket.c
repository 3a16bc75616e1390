/*
 * ticket.c - relays a request for an upload's ticket, and points the address in
 * its response at the gateway; see ticket.h.
 */
#include <string.h>

#include "common/choice.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/unlisted_api.h"

enum { TOKENS_MAX = 16 << 20, RESPONSE_MAX = 4 << 20 };

int
ticket_examine(struct call *c)
{
	/* The same path may also take the file itself, in one step. */
	if (c->ticket.rules != NULL ||
	    strstr(buf_text(&c->order.body), ";base64,") != NULL)
		return 0;
	return unlisted_api_find_uploads(c->route.provider,
	    gateway_method(c->caller.request), c->route.bare, &c->ticket.rules);
}

bool
ticket_begin(struct call *c)
{
	if (c->ticket.rules == NULL)
		return false;
	/* The run has its own records of an object that a task has made. */
	if (c->run.owns_object || c->run.last_seen != NULL ||
	    c->response.source[0] != '\0') {
		call_drop_ticket(c);
		return false;
	}
	c->type = CALL_FREE;
	c->run.step = RUN_TICKET;
	return true;
}

/* Each line has a name, a space and a value. */
static void
add_headers(struct call *c, const char *lines, const char *urls)
{
	SCOPED_TEXT char *copy = mem_strdup(lines);

	for (char *rest = copy; rest != NULL;) {
		char *value = strsep(&rest, "\n");
		const char *name = strsep(&value, " ");
		SCOPED_TEXT char *link = ticket_link_make(c, urls, value);

		answer_add_header(c->caller.request, name,
		    text_or(link, value));
	}
}

/* Copies a body, with a link in place of each JSON string that is in urls. */
static int
put_body(const struct call *c, const char *body, const char *urls,
    struct buf *out)
{
	SCOPED_BUF struct buf clean = { .max = RESPONSE_MAX };

	if (jtext_clean(body, strlen(body), &clean) != 0)
		return buf_puts(out, body);

	const char *done = buf_text(&clean);
	struct jtext string;

	for (const char *at = done; jtext_next_string(&at, &string);) {
		SCOPED_TEXT char *text = NULL;

		if (jtext_dup_text(string, &text) != 0)
			continue;

		SCOPED_TEXT char *link = ticket_link_make(c, urls, text);

		if (link == NULL)
			continue;
		buf_put(out, done, (size_t)(string.at - done));
		text_put_json(out, link, strlen(link));
		done = at;
	}
	buf_puts(out, done);
	return buf_status(out);
}

void
ticket_pretend(struct call *c, const PGresult *res, const char *body)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL ||
	    (body != NULL && evbuffer_add(out, body, strlen(body)) != 0))
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		caller_send_json(&c->caller, (int)db_i64(res, 0, "status", 200),
		    out);
}

static void
send_ticket(struct call *c, const PGresult *res)
{
	const char *urls = db_text(res, 0, "urls");
	const char *headers = db_text(res, 0, "headers");
	const char *body = db_text(res, 0, "response");
	SCOPED_BUF struct buf linked = { .max = RESPONSE_MAX };

	if (headers != NULL)
		add_headers(c, headers, urls);
	if (body == NULL || put_body(c, body, urls, &linked) == 0)
		ticket_pretend(c, res, buf_text(&linked));
	else
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
}

static void
on_noted(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res) ||
	    !caller_is_open(&c->caller))
		return;
	c->run.step = RUN_NONE;
	if (c->run.only_replays || db_text(res, 0, "urls") != NULL)
		send_ticket(c, res);
	else if (c->ticket.status[0] != '\0') {
		call_move(c, CALL_RELAY);
		replay_pump(c);
	} else if (buf_left(&c->order.envelope) > 0)
		free_call_send(c);	/* It was packed like a paid call. */
	else
		free_call_forward(c, NULL);
}

/* The tokens of the requests for tickets that have no response yet. */
static void
list_waiting(const struct gateway *g, struct buf *out)
{
	const struct call	*c;

	TAILQ_FOREACH(c, &g->calls, entry) {
		if (c->state == CALL_READ || c->ticket.rules == NULL ||
		    c->caller.state != CALLER_WAITING)
			continue;
		if (buf_printf(out, "%s ", c->token) != 0)
			fatalx("out of memory for the list of calls");
	}
}

void
ticket_admit(struct call *c)
{
	const struct ticket *t = &c->ticket;
	const struct conf_kind *k = c->route.kind;
	SCOPED_BUF struct buf waiting = { .max = TOKENS_MAX };

	list_waiting(c->gateway, &waiting);
	call_send(c, "SELECT * FROM payonce.run_note_ticket($1, $2, $3, $4, "
	    "$5, $6, $7, string_to_array($8, ' '), $9, nullif($10, '')::int, "
	    "$11, $12)", 12, (const char *[]){ c->client, c->run.name,
	    c->run.attempt, k->prefix, provider_base(k->account->api),
	    c->response.request, c->token, buf_text(&waiting), t->rules,
	    t->status, t->head, t->body }, NULL, on_noted);
}

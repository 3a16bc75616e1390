/*
 * callback.c - receives a provider's callback.
 *
 * The secret in the URL names the attempt.  If that lacks its request id, a
 * relay process checks the callback (callback_verify.c), and then the id is
 * stored.
 */
#include <string.h>
#include <unistd.h>

#include <event2/keyvalq_struct.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/callback.h"
#include "provider/forward.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

static void
acknowledge(struct call *c, const char *json)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out != NULL && evbuffer_add(out, json, strlen(json)) == 0)
		caller_send_json(&c->caller, 200, out);
}

static void
on_verdict(evutil_socket_t fd, short what, void *arg)
{
	struct call	*c = arg;
	char		 verdict = '\0';

	(void)what;
	if (!caller_is_open(&c->caller))
		return;
	if (read(fd, &verdict, 1) == 1 && verdict == CONFIRM_YES) {
		call_move(c, CALL_ADMIT);
		pipeline_request(c->gateway->pipeline);
	} else if (verdict == CONFIRM_FORGED)
		caller_fail(&c->caller, 401, "bad_signature", "The signature "
		    "or its timestamp is not valid.");
	else
		caller_fail(&c->caller, 503, "not_confirmed", "The provider "
		    "did not confirm this request id. Retry.");
}

/* The envelope has the secret for a token, and the model for a URL. */
static int
pack(struct call *c, const char *model, const struct answer *a)
{
	struct buf *b = &c->order.envelope;
	struct evkeyval *h;

	buf_init(b, FORWARD_MAX);
	buf_printf(b, "%c %s - POST %.*s\n", FORWARD_CALLBACK, c->secret,
	    (int)strcspn(model, "\n"), model);
	TAILQ_FOREACH(h, evhttp_request_get_input_headers(c->caller.request),
	    next)
		buf_printf(b, "%s: %s\n", h->key, h->value);
	buf_putc(b, '\n');
	buf_put(b, a->body, a->body_len);
	return buf_status(b);
}

static void
examine(struct call *c, const struct conf_provider *p, const char *model,
    bool is_open)
{
	struct evbuffer *in =
	    evhttp_request_get_input_buffer(c->caller.request);
	struct answer a = { .status = 200, .body = "",
	    .body_len = evbuffer_get_length(in) };
	SCOPED_TEXT char *echo = NULL;

	if (a.body_len > 0)
		a.body = (const char *)evbuffer_pullup(in, -1);
	(void)callback_read(p->provider, &a, &c->order.object, &echo);
	if (echo != NULL || !is_open)
		acknowledge(c, text_or(echo, "{}"));
	else if (c->order.object == NULL || pack(c, model, &a) != 0)
		caller_fail(&c->caller, 400, "bad_input", "The callback has no "
		    "request id.");
	else
		call_relay(c, p->desc->name, 0, on_verdict);
}

static void
on_taken(void *arg, const PGresult *res)
{
	struct call			*c = arg;
	const struct conf_provider	*p;

	call_move(c, CALL_ADMIT);
	if (res == NULL || !caller_is_open(&c->caller) ||
	    (PQntuples(res) > 0 && call_is_refused(c, res)))
		return;
	if (PQntuples(res) == 0 || (p = conf_find_provider(c->gateway->conf,
	    db_text(res, 0, "provider"))) == NULL)
		caller_fail(&c->caller, 404, "no_such_callback", "No attempt "
		    "has this callback URL.");
	else if (c->order.object == NULL)
		examine(c, p, text_or_empty(db_text(res, 0, "model")),
		    db_bool(res, 0, "is_open"));
	else if (db_bool(res, 0, "is_open"))
		caller_fail(&c->caller, 409, "id_of_another", "This request id "
		    "belongs to another task.");
	else
		acknowledge(c, "{}");
}

void
callback_begin(struct gateway *g, struct evhttp_request *request)
{
	const char	*url = evhttp_request_get_uri(request);
	struct call	*c;

	url += strlen(CALLBACK_PREFIX);
	if (evhttp_request_get_command(request) != EVHTTP_REQ_POST ||
	    strspn(url, "0123456789abcdef") != CALLBACK_SECRET)
		answer_send_error(request, 404, "no_such_callback", "No "
		    "attempt has this callback URL.");
	else if ((c = call_new(g, request, "", replay_pump)) == NULL)
		evhttp_send_reply(request, 503, NULL, NULL);
	else {
		caller_watch(&c->caller);
		c->type = CALL_CALLBACK;
		memcpy(c->secret, url, CALLBACK_SECRET);
		call_move(c, CALL_ADMIT);
	}
}

/* The object is the request id; by now a relay has confirmed it. */
void
callback_admit(struct call *c)
{
	call_send(c, "SELECT * FROM payonce.callback_take($1, $2, $3)", 3,
	    (const char *[]){ c->secret, c->order.object, c->gateway->host },
	    NULL, on_taken);
}

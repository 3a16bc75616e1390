/*
 * replicate_stream.c - serves the stream URL of a prediction that has ended.
 *
 * Replicate's JavaScript SDK sends no key there.  Like Replicate's own URL, the
 * one from urls.c is itself the permission: it has the call's random token.
 */
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"

enum { NUMBER_MAX = 18 };

static void
on_found(void *arg, const PGresult *res)
{
	struct call *c = arg;
	const struct conf_kind *kind = NULL;

	call_move(c, CALL_ADMIT);
	if (res == NULL || !caller_is_open(&c->caller))
		return;

	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return;
	if (PQntuples(res) > 0)
		kind = conf_find_kind(c->gateway->conf,
		    db_text(res, 0, "kind"));
	c->route.provider = kind != NULL ? kind->api : NULL;
	if (c->route.provider == NULL ||
	    rebuild_put_stream(c, res, 0, "/predictions", out) != 200)
		caller_fail(&c->caller, 404, "no_such_request", "payonce has "
		    "no such stream.");
	else
		caller_send_body(&c->caller, "text/event-stream", out);
}

/* The query is STREAM_LINK, the task's number, a dot and the token. */
bool
replicate_stream_begin(struct gateway *g, struct evhttp_request *request)
{
	const char	*at = strstr(evhttp_request_get_uri(request),
			    "?" STREAM_LINK);
	struct call	*c;
	size_t		 len;

	if (at == NULL || evhttp_request_get_command(request) != EVHTTP_REQ_GET)
		return false;
	at += strlen("?" STREAM_LINK);
	len = strspn(at, "0123456789");
	if (len == 0 || len > NUMBER_MAX || at[len] != '.')
		return false;
	if ((c = call_new(g, request, "", replay_pump)) == NULL) {
		evhttp_send_reply(request, 503, NULL, NULL);
		return true;
	}
	caller_watch(&c->caller);
	c->type = CALL_STREAMLINK;
	memcpy(c->task, at, len);
	at += len + 1;
	(void)snprintf(c->token, sizeof(c->token), "%.*s",
	    (int)strspn(at, "0123456789abcdef"), at);
	call_move(c, CALL_ADMIT);
	return true;
}

void
replicate_stream_admit(struct call *c)
{
	call_send(c, "SELECT * FROM payonce.call_saved(payonce.call_client($1, "
	    "$2), $1, '')", 2, (const char *[]){ c->task, c->token }, NULL,
	    on_found);
}

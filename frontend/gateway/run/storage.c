/*
 * storage.c - relays the requests for gateway.free_hosts, and records the
 * digests of the files that are uploaded there.
 *
 * payonce.run_note_upload() describes fal's uploads.  A response is held until
 * its upload is recorded, because the next call may name the file.
 */
#include <string.h>

#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/forward.h"

enum { RESPONSE_MAX = 64 << 10 };

bool
storage_route(struct call *c)
{
	const struct conf_kind	*k;
	const char		*method = gateway_method(c->caller.request);

	if (c->preloaded.origin[0] == '\0' ||
	    (k = unlisted_path_kind(c)) == NULL ||
	    !forward_is_free_host(k->api, c->preloaded.origin) ||
	    !unlisted_path_route(c))
		return false;
	c->found = ROUTE_FOUND;
	c->route.url.what = SERVED_FREE;
	c->preloaded.is_upload = strcmp(method, "PUT") == 0 ||
	    strcmp(method, "POST") == 0;
	return true;
}

/* A response that names no file may have a token, and is not passed on. */
static char *
read_response(const struct call *c, const struct recording_info *info)
{
	const size_t len = (size_t)(info->size - info->body_at);

	if (len > RESPONSE_MAX)
		return NULL;

	SCOPED_TEXT char *body = call_read_recording(c, info->body_at,
	    (int64_t)len);

	if (body == NULL || text_valid_len(body, len) != len)
		return NULL;
	if (strstr(body, "\"file_url\"") == NULL &&
	    strstr(body, "\"access_url\"") == NULL)
		return NULL;
	return scope_take(&body);
}

static void
begin_record(struct call *c, char *response)
{
	c->preloaded.response = response;
	c->run.step = RUN_UPLOAD;
	call_move(c, CALL_ADMIT);
	c->arrived_at = c->due_at = mono_now();
	call_flush(c->gateway);
}

bool
storage_holds(struct call *c)
{
	struct recording_info	 info;

	if (!c->preloaded.is_upload)
		return false;
	if (!recording_read(c->replay.fd, &info))
		return !c->replay.is_abandoned;
	/* A long response or a stream does not answer an upload. */
	c->preloaded.is_upload = info.state != RECORDING_LIVE;
	if (!c->replay.is_abandoned)
		return c->preloaded.is_upload;
	if (info.state != RECORDING_COMPLETE || info.status >= 300)
		return false;
	begin_record(c, read_response(c, &info));
	return true;
}

/* One response has the members that any step of an upload reads. */
bool
storage_pretend(struct call *c)
{
	const char *origin = c->preloaded.origin;

	if (!c->preloaded.is_upload || (strstr(c->url, "/upload") == NULL &&
	    strstr(c->url, "/storage/auth/") == NULL))
		return false;

	SCOPED_TEXT char *url = mem_printf("%s/upload/x%s", origin, c->token);
	SCOPED_BUF struct buf json = { .max = RESPONSE_MAX };

	jout_object(&json, NULL);
	if (strstr(c->url, "/initiate") != NULL)
		jout_string(&json, "file_url", url);
	else
		jout_string(&json, "access_url", url);
	jout_string(&json, "upload_url", url);
	jout_string(&json, "base_url", origin);
	jout_string(&json, "uploadId", "none");
	jout_string(&json, "token", "none");
	jout_string(&json, "token_type", "Bearer");
	jout_string(&json, "expires_at", "2999-01-01T00:00:00+00:00");
	jout_end_object(&json);
	if (url == NULL || buf_status(&json) != 0)
		return false;
	begin_record(c, buf_steal(&json, NULL));
	return true;
}

static void
send_pretended(struct call *c)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	answer_add_header(c->caller.request, "ETag", "none");
	if (out == NULL ||
	    evbuffer_add_printf(out, "%s", c->preloaded.response) < 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		caller_send_json(&c->caller, 200, out);
}

static void
on_recorded(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res) ||
	    !caller_is_open(&c->caller))
		return;
	c->run.step = RUN_NONE;
	call_move(c, CALL_RELAY);
	if (c->run.only_replays)
		send_pretended(c);
	else
		replay_pump(c);
}

void
storage_record(struct call *c)
{
	call_send(c, "SELECT * FROM payonce.run_note_upload($1, $2, $3, "
	    "$4 || $5, nullif($6, ''), $7)", 7, (const char *[]){ c->client,
	    c->run.name, gateway_method(c->caller.request),
	    c->preloaded.origin, c->route.bare, c->order.digest,
	    c->preloaded.response }, NULL, on_recorded);
}

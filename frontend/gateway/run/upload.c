/*
 * upload.c - replays a run's uploads, so that the requests that name their
 * ids stay the same.
 *
 * Only a request with all of the file's bytes counts.  One that merely
 * announces a file, as at fal, could stand for other content.
 */
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"
#include "frontend/gateway/http/scoped_evbuffer.h"

enum { RESPONSE_MAX = 64 << 10 };

bool
upload_begin(struct call *c)
{
	struct evhttp_request	*request = c->caller.request;

	if (c->run.name[0] == '\0' || c->order.object != NULL ||
	    c->route.is_unlisted ||
	    evhttp_request_get_command(request) != EVHTTP_REQ_POST)
		return false;
	if (c->order.digest[0] != '\0') {
		if (!google_upload_identify(c))
			return false;
	} else if (!form_is_type(header_find(request, "Content-Type")) ||
	    identity_compute(c) != 0)
		return false;
	c->run.step = RUN_TAKE;
	return true;
}

/* The body of a successful response that names an object, or NULL. */
static char *
read_response(const struct call *c, struct recording_info *info)
{
	if (!recording_read(c->replay.fd, info) || info->status >= 300 ||
	    info->state != RECORDING_COMPLETE || info->object[0] == '\0')
		return NULL;

	const size_t len = (size_t)(info->size - info->body_at);

	if (len > RESPONSE_MAX)
		return NULL;

	SCOPED_TEXT char *body = call_read_recording(c, info->body_at,
	    (int64_t)len);

	if (body == NULL || strlen(body) != len ||
	    text_valid_len(body, len) != len)
		return NULL;
	return scope_take(&body);
}

bool
upload_holds(struct call *c)
{
	struct recording_info	 info;
	char			*body;

	if (c->run.upload == NULL || !c->replay.is_abandoned)
		return c->run.upload != NULL;
	if ((body = read_response(c, &info)) == NULL)
		return false;
	mem_free(body);
	c->run.step = RUN_SAVE;
	call_move(c, CALL_ADMIT);
	c->arrived_at = c->due_at = mono_now();
	call_flush(c->gateway);
	return true;
}

void
upload_send(struct call *c, const PGresult *res, bool is_replay)
{
	const char *body = db_text(res, 0, "response");
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL || evbuffer_add(out, body, strlen(body)) != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else {
		answer_add_header(c->caller.request, "Content-Type",
		    "application/json");
		answer_add_header(c->caller.request, "x-payonce-attached",
		    is_replay ? "yes" : "no");
		if (c->order.digest[0] != '\0')
			answer_add_header(c->caller.request,
			    "x-goog-upload-status", "final");
		caller_start(&c->caller, (int)db_i64(res, 0, "status", 200),
		    (int64_t)strlen(body));
		caller_write(&c->caller, out);
		caller_finish(&c->caller, true);
	}
}

static void
on_saved(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res != NULL && caller_is_open(&c->caller))
		upload_send(c, res, false);
}

void
upload_save(struct call *c)
{
	struct recording_info info;
	SCOPED_TEXT char *body = read_response(c, &info);
	char status[ID_TEXT];
	const char *slash;

	if (body == NULL)
		return;
	slash = strrchr(info.object, '/');
	(void)snprintf(status, sizeof(status), "%d", info.status);
	call_send(c, "SELECT * FROM payonce.run_save_upload("
	    "$1, $2, $3, $4, $5, $6)", 6, (const char *[]){ c->run.upload,
	    c->client, c->route.kind->name, slash != NULL ? slash + 1 :
	    info.object, status, body }, NULL, on_saved);
}

void
upload_drop(struct call *c)
{
	if (c->route.url.what == SERVED_FREE && c->order.object != NULL &&
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_DELETE)
		pipeline_add(c->gateway->pipeline,
		    "SELECT payonce.run_drop_upload("
		    "$1, $2)", 2, (const char *[]){ c->client,
		    c->order.object }, NULL, NULL, NULL);
}

/*
 * task_row.c - responses for calls that have no recording on this host.
 *
 * These are tasks of an earlier release or of another host, results that a
 * look-up or a person supplied, and requests by task number.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "frontend/lib/report/causes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/events.h"
#include "transfer/artifact.h"

#define JSON	"application/json"
#define SSE	"text/event-stream"

bool
task_row_has_old_urls(const struct call *c, const PGresult *res, int row)
{
	const char	*files = db_text(res, row, "files");

	return c->preloaded.origin[0] == '\0' &&
	    answer_is_old(res, row, c->route.provider) && files != NULL &&
	    strstr(files, "\"url\":") != NULL;
}

bool
task_row_fetch(struct call *c, const PGresult *res, int row)
{
	const char	*files = db_text(res, row, "files");
	const char	*output = db_text(res, row, "output");

	return text_is_same(db_text(res, row, "status"), "SUCCEEDED") &&
	    ((files != NULL && strstr(files, "\"store_url\":") != NULL) ||
	    (output != NULL && strstr(output, ARTIFACT_MARK) != NULL) ||
	    db_text(res, row, "stream_path") != NULL) && call_fetch(c, c->task);
}

/* Of the errors that answer_put() makes, those that are not the provider's. */
static void
note_refusal(struct call *c, const PGresult *res, int row, int status)
{
	const char	*state = db_text(res, row, "status"), *code = NULL;
	const char	*refusal = db_text(res, row, "output");

	if (status < 400 || text_is_same(state, "FAILED") ||
	    c->caller.refusal[0] != '\0')
		return;
	if (text_is_same(state, "OUTCOME_UNKNOWN"))
		code = "outcome_unknown";
	else if (text_is_same(state, "PENDING") && refusal != NULL)
		code = refusal;		/* see payonce.call_states() */
	else if (text_is_same(state, "CANCELED"))
		code = "canceled";
	else
		code = "files_elsewhere";
	(void)strlcpy(c->caller.refusal, code, sizeof(c->caller.refusal));
}

static void
put_parked_in_run(const struct call *c, const char *cause, struct evbuffer *out)
{
	SCOPED_TEXT char *text = cause_error(cause, c->task, true);

	(void)evbuffer_drain(out, evbuffer_get_length(out));
	answer_put_error(out, HTTP_PARKED, "outcome_unknown",
	    text_or_empty(text));
}

/* A 424 for a task that has not failed leaves the call open for a retry. */
static void
respond(struct call *c, const PGresult *res, int row, int status,
    const char *type, struct evbuffer *out)
{
	const char	*trace = provider_trace_header(c->route.provider);

	note_refusal(c, res, row, status);
	if (status / 100 == 2)
		gemini_files_own(c, res, row);
	if (c->run.name[0] != '\0' &&
	    strcmp(c->caller.refusal, "outcome_unknown") == 0)
		put_parked_in_run(c, db_text(res, row, "reason"), out);
	answer_add_header(c->caller.request, "Content-Type", type);
	if (status != 429 && status < 500)
		answer_add_header(c->caller.request, "x-should-retry", "false");
	else if (status == 503 &&
	    text_is_same(db_text(res, row, "status"), "PENDING"))
		answer_add_header(c->caller.request, "Retry-After", HOLD_RETRY);
	if (trace != NULL)
		answer_add_header(c->caller.request, trace, c->task);
	caller_start(&c->caller, status, (int64_t)evbuffer_get_length(out));
	response_put_buffer(c, out);
	caller_write(&c->caller, out);
	caller_finish(&c->caller, status != HTTP_PARKED ||
	    text_is_same(db_text(res, row, "status"), "FAILED"));
}

/*
 * An SDK reads JSON in place of a stream as an empty answer.  So JSON is sent
 * only if the provider itself sent it, at an API without known events.
 */
static int
put_as_stream(struct call *c, const PGresult *res, int row,
    struct evbuffer *out)
{
	const int	 rc = rebuild_make_events(c->url, out);
	char		 text[256];

	if (rc == 0 || (rc == PO_ENOENT && !db_bool(res, row, "is_decided")))
		return 200;
	(void)snprintf(text, sizeof(text), "payonce task %s is paid and its "
	    "result is saved, but it cannot be sent as a stream. `payonce show "
	    "%s --json` has the result.", c->task, c->task);
	(void)evbuffer_drain(out, evbuffer_get_length(out));
	(void)strlcpy(c->caller.refusal, "not_streamable",
	    sizeof(c->caller.refusal));
	answer_put_error(out, HTTP_PARKED, c->caller.refusal, text);
	return HTTP_PARKED;
}

void
task_row_send_result(struct call *c, const PGresult *res, int row)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	const char *type = JSON;
	char first = '\0';
	bool is_stream = db_text(res, row, "stream") != NULL ||
	    db_text(res, row, "stream_path") != NULL;
	int status;

	if (out == NULL)
		return;
	status = answer_put(out, res, row, c->route.provider,
	    c->gateway->files, c->preloaded.origin[0] != '\0', &type);
	if (status == 200 && !is_stream && strcmp(type, JSON) == 0 &&
	    (c->order.is_stream || events_in_url(c->url))) {
		status = put_as_stream(c, res, row, out);
		(void)evbuffer_copyout(out, &first, 1);
		is_stream = first != '{';
	}
	(void)evbuffer_copyout(out, &first, 1);
	if (status == 200 && is_stream)
		type = first == '[' ? JSON : SSE;
	respond(c, res, row, status, type, out);
}

void
task_row_send_state(struct call *c, const PGresult *res, int row,
    const char *id)
{
	const bool is_first = c->route.url.what == SERVED_SUBMIT;
	const char *output = db_text(res, row, "output");
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	int status = 0;

	if (out == NULL)
		return;
	/* A prediction is also the response to its order, and has more URLs. */
	if (is_first && c->ended.token[0] != '\0' && output != NULL &&
	    strstr(output, "\"urls\":") != NULL)
		status = rebuild_put_poll(c, res, row, out);
	if (status == 0)
		status = rebuild_put_state(c, res, row, id, out);
	if (status == 200 && is_first)
		status = provider_accept_status(c->route.provider);
	if (status != 0)
		respond(c, res, row, status, JSON, out);
}

/*
 * error.c - the gateway's own error responses.
 */
#include "frontend/gateway/gateway.h"

#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/http/scoped_evbuffer.h"

enum { TEXT_MAX = 256 << 20 };	/* an error has its message three times */

void
answer_add_header(struct evhttp_request *request, const char *name,
    const char *value)
{
	(void)evhttp_add_header(evhttp_request_get_output_headers(request),
	    name, value);
}

/* By default, nginx would hold a short stream until its end. */
void
answer_disable_buffering(struct evhttp_request *request)
{
	struct evkeyvalq *headers = evhttp_request_get_output_headers(request);

	if (evhttp_find_header(headers, "X-Accel-Buffering") == NULL)
		answer_add_header(request, "X-Accel-Buffering", "no");
}

/* Sends the JSON as a line, unless a part of it is missing. */
static void
add_line(struct evbuffer *out, struct buf *json)
{
	buf_putc(json, '\n');
	if (buf_status(json) == 0)
		(void)evbuffer_add(out, buf_head(json), buf_left(json));
}

/*
 * OpenAI's clients read error.code, Anthropic's the two types, Replicate's
 * title, detail and status, fal's message and detail.
 */
void
answer_put_error(struct evbuffer *out, int status, const char *code,
    const char *message)
{
	SCOPED_BUF struct buf json = { .max = TEXT_MAX };

	jout_object(&json, NULL);
	jout_string(&json, "type", "error");
	jout_object(&json, "error");
	jout_string(&json, "type", "payonce_error");
	jout_string(&json, "param", NULL);
	jout_string(&json, "code", code);
	jout_string(&json, "message", message);
	jout_end_object(&json);
	jout_int(&json, "status", status);
	jout_string(&json, "title", code);
	jout_string(&json, "detail", message);
	jout_string(&json, "message", message);
	jout_end_object(&json);
	add_line(out, &json);
}

/* RFC 9457, for payonce's own API. */
static void
put_problem(struct evbuffer *out, int status, const char *code,
    const char *message)
{
	SCOPED_BUF struct buf json = { .max = TEXT_MAX };
	char title[64], type[256];

	(void)snprintf(type, sizeof(type), "urn:payonce:%s", code);
	(void)strlcpy(title, code, sizeof(title));
	for (char *at = title; (at = strchr(at, '_')) != NULL;)
		*at = ' ';
	jout_object(&json, NULL);
	jout_string(&json, "type", type);
	jout_string(&json, "title", title);
	jout_int(&json, "status", status);
	jout_string(&json, "detail", message);
	jout_end_object(&json);
	add_line(out, &json);
}

void
answer_send_error(struct evhttp_request *request, int status, const char *code,
    const char *message)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	const bool is_api = strncmp(evhttp_request_get_uri(request), API_PREFIX,
	    strlen(API_PREFIX)) == 0;

	answer_add_header(request, "Content-Type", is_api ?
	    "application/problem+json" : "application/json");
	if (status == 401)
		answer_add_header(request, "WWW-Authenticate", "Bearer");
	if (status < 500)
		answer_add_header(request, "x-should-retry", "false");
	if (out != NULL && is_api)
		put_problem(out, status, code, message);
	else if (out != NULL)
		answer_put_error(out, status, code, message);
	if (evhttp_request_get_command(request) == EVHTTP_REQ_HEAD)
		evhttp_send_reply(request, status, NULL, NULL);
	else
		evhttp_send_reply(request, status, NULL, out);
}

void
answer_drop(struct evhttp_request *request, bool is_begun)
{
	if (request == NULL || evhttp_request_get_connection(request) != NULL)
		return;
	if (is_begun)
		evhttp_send_reply_end(request);
	else
		evhttp_send_reply(request, 503, NULL, NULL);
}

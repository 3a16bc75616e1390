/*
 * callback_verify.c - in a relay process: verifies a callback's signature, and
 * polls its request id with our key.
 *
 * Only a lost response leads here, or a very early callback, so the signing
 * keys are fetched each time.  The process ends after it, and frees nothing.
 */
#include <string.h>
#include <time.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "provider/callback.h"
#include "provider/forward.h"
#include "frontend/gateway/gateway.h"
#include "transfer/wait.h"

enum { HEADERS_MAX = 256 };

static bool
fetch(const struct provider *p, struct request *request, struct http_call *call,
    struct answer *ret)
{
	*call = (struct http_call){ .put_fd = -1 };
	body_init(&call->body, NULL, 0, 0);
	return http_wait(p, HTTP_READ, request, -1, call) == 0 &&
	    call->code == CURLE_OK && http_answer(call, ret) == 0 &&
	    ret->status / 100 == 2;
}

static char
refuse(char verdict, const char *why)
{
	log_warnx("a provider's callback was not accepted: %s", why);
	return verdict;
}

char
confirm_callback(const struct provider *p, const char *key,
    const struct forward *f)
{
	const char		*headers[HEADERS_MAX + 1] = { NULL };
	struct answer		 callback = { .status = 200, .body = f->body,
				    .body_len = f->body_len }, response;
	struct task_context	 task = { .key = key, .model = f->url };
	struct http_call	 call;
	struct request		 request;
	char			*lines = mem_strdup(f->headers), *id, *text;
	int			 i, rc;

	if (callback_read(p, &callback, &id, &text) != 0 || id == NULL)
		return refuse(CONFIRM_NO, "it has no request id");
	task.request_id = id;
	callback.headers = headers;
	for (i = 0; i < HEADERS_MAX && lines != NULL && *lines != '\0'; i++)
		headers[i] = strsep(&lines, "\n");
	rc = callback_build_keys(p, &task, &request, &text);
	if (rc != PO_ENOENT &&
	    (rc != 0 || !fetch(p, &request, &call, &response)))
		return refuse(CONFIRM_NO, "cannot fetch callback.keys");
	if (!callback_is_authentic(p, &callback, rc == 0 ? &response : NULL,
	    f->token, time(NULL)))
		return refuse(CONFIRM_FORGED, "wrong signature or timestamp");
	if (provider_build_poll(p, &task, &request, &text) == 0 &&
	    fetch(p, &request, &call, &response) &&
	    callback_is_confirmed(p, &task, &response))
		return CONFIRM_YES;
	return refuse(CONFIRM_NO, "a poll does not confirm its request id");
}

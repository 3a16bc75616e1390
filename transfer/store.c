/*
 * store.c - requests to an object store.
 */
#include "transfer/store.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "transfer/wait.h"

enum { WAIT_MS = 15000, DOWNLOAD_MS = 3600000, HEADERS_MAX = 3 };

/* The text of an element of an error response, or "". */
static void
read_element(const struct http_call *c, const char *tag, char ret[STORE_WHY])
{
	const char	*at = strstr(buf_text(&c->body.text), tag);

	at = at != NULL ? at + strlen(tag) : "";
	(void)snprintf(ret, STORE_WHY, "%.*s", (int)strcspn(at, "<"), at);
}

/* A store may refuse early and hang up, so a refusal outranks a send error. */
bool
store_took(const struct http_call *c, char *why, size_t max)
{
	char	 code[STORE_WHY], message[STORE_WHY];

	read_element(c, "<Code>", code);
	read_element(c, "<Message>", message);
	if (c->code != CURLE_OK && c->status < 400)
		(void)snprintf(why, max, "%s", http_error(c));
	else
		(void)snprintf(why, max, "http %d %.60s%s%.170s", c->status,
		    code, text_if(message[0] != '\0', ": "), message);
	text_clean(why, strlen(why));
	return c->code == CURLE_OK && c->status >= 200 && c->status <= 299;
}

bool
store_refuses_object(const struct http_call *c)
{
	static const char *const codes[] = { "EntityTooLarge", "InvalidKey",
	    "InvalidMimeType", "InvalidObjectName", "KeyTooLong",
	    "KeyTooLongError", "XAmzContentSHA256Mismatch",
	    "XMinioInvalidObjectName", "XMinioInvalidResourceName" };
	char	 code[STORE_WHY];

	if (c->status / 100 != 4)
		return false;
	read_element(c, "<Code>", code);
	for (size_t i = 0; i < countof(codes); i++)
		if (strcmp(code, codes[i]) == 0)
			return true;
	/* A proxy's limit on a request's size has no code. */
	return c->status == 413 && c->code == CURLE_OK && code[0] == '\0';
}

char *
store_url(const struct store_access *s, const char *name)
{
	SCOPED_BUF struct buf b = {
		.max = strlen(s->url) + 3 * strlen(name) + 2 };

	buf_printf(&b, "%s/", s->url);
	(void)codec_put_percent(&b, name, strlen(name), CODEC_PATH);
	if (buf_status(&b) != 0)
		return NULL;
	return buf_steal(&b, NULL);
}

/* Adds the body and the headers.  Only a text may have a further header. */
static int
fill_request(struct request *r, const char *text, const char *header)
{
	char sum[SHA256_TEXT], signed_sum[SHA256_TEXT + 32];
	const char *headers[] = { signed_sum, NULL, header };

	if (r->url == NULL || r->method == NULL || r->headers == NULL)
		return PO_ENOMEM;
	if (text != NULL) {
		if ((r->body = mem_strdup(text)) == NULL)
			return PO_ENOMEM;
		r->body_len = strlen(text);
		headers[1] = "Content-Type: text/plain";
	}

	const int rc = sha256_text(text_or_empty(text), r->body_len, sum);

	if (rc != 0)
		return rc;
	(void)snprintf(signed_sum, sizeof(signed_sum),
	    "x-amz-content-sha256: %s", sum);
	for (int i = 0; i < HEADERS_MAX && headers[i] != NULL; i++)
		if ((r->headers[i] = mem_strdup(headers[i])) == NULL)
			return PO_ENOMEM;
	return 0;
}

int
store_prepare(const struct store_access *s, const char *method,
    const char *name, const char *text, const char *header, struct request *r)
{
	*r = (struct request){ .max_body = STORE_ANSWER, .timeout_ms = WAIT_MS,
	    .url = store_url(s, name), .method = mem_strdup(method),
	    .headers = mem_array(HEADERS_MAX + 1, sizeof(char *)) };

	const int rc = fill_request(r, text, header);

	if (rc != 0)
		request_done(r);
	return rc;
}

int
store_request(const struct store_access *s, const char *method,
    const char *name, int fd, char why[STORE_WHY])
{
	struct http_call	 c = { .store = s, .is_raw = true,
				    .put_fd = -1 };
	enum http_use		 use = HTTP_READ;
	struct request		 r;
	int			 status = 0;

	(void)snprintf(why, STORE_WHY, "libcurl cannot start");
	if (store_prepare(s, method, name, NULL, NULL, &r) != 0)
		return 0;
	if (strcmp(method, "PUT") == 0)
		use = HTTP_PUT;
	else if (fd != -1) {
		use = HTTP_DOWNLOAD;
		r.timeout_ms = DOWNLOAD_MS;
	}
	body_init(&c.body, NULL, 0, 0);
	if (http_wait(NULL, use, &r, fd, &c) == 0 &&
	    (store_took(&c, why, STORE_WHY) || c.status >= 300))
		status = c.status;
	request_done(&r);
	http_call_done(&c);
	return status;
}

/* The object's whole size, also from a store that ignores ranges; or -1. */
static int64_t
size_of(const struct http_call *c)
{
	const char	*text = http_header(c, "Content-Length");
	int64_t		 bytes = -1;

	if (c->status == 206) {
		text = strchr(text_or_empty(http_header(c, "Content-Range")),
		    '/');
		if (text == NULL)
			return -1;
		text++;
	}
	if (text == NULL || num_parse_i64(text, 0, INT64_MAX, &bytes) != 0)
		return -1;
	return bytes;
}

static enum store_copy
judge_copy(const struct http_call *c, int64_t bytes, char why[STORE_WHY])
{
	const char	*class = http_header(c, "x-amz-storage-class");

	(void)store_took(c, why, STORE_WHY);
	if (c->status == 0 || c->status == 408 || c->status == 429 ||
	    c->status >= 500)
		return STORE_COPY_UNKNOWN;
	if (c->status != 200 && c->status != 206)
		return STORE_COPY_LACKING;
	/* Such an object is given only for the days of a restore. */
	if (text_is_same(class, "GLACIER") ||
	    text_is_same(class, "DEEP_ARCHIVE")) {
		(void)snprintf(why, STORE_WHY, "the object is archived");
		return STORE_COPY_LACKING;
	}
	if (size_of(c) == bytes)
		return STORE_COPY_WHOLE;
	(void)snprintf(why, STORE_WHY, "the object does not have the file's "
	    "%lld bytes", (long long)bytes);
	return STORE_COPY_LACKING;
}

/* It asks for the first byte, since a HEAD succeeds for an archived object. */
enum store_copy
store_check_copy(const struct store_access *s, const char *name, int64_t bytes,
    char why[STORE_WHY])
{
	struct http_call	 c = { .store = s, .is_raw = true,
				    .put_fd = -1 };
	enum store_copy		 copy = STORE_COPY_UNKNOWN;
	struct request		 r;

	(void)snprintf(why, STORE_WHY, "libcurl cannot start");
	if (store_prepare(s, "GET", name, NULL, NULL, &r) != 0)
		return copy;
	if (bytes > 0)
		r.headers[1] = mem_strdup("Range: bytes=0-0");
	body_init(&c.body, NULL, 0, 0);
	if (http_wait(NULL, HTTP_READ, &r, -1, &c) == 0)
		copy = judge_copy(&c, bytes, why);
	request_done(&r);
	http_call_done(&c);
	return copy;
}

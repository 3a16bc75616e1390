/*
 * google_upload.c - Google's uploads.  A first request announces the file, and
 * its response names the URL that takes the bytes.
 *
 * That URL is rewritten to lead through the gateway, which so learns who owns
 * the file, and in a run its digest.  SDKs send no key there, and the bytes do
 * not show their type, so the URL carries both.
 */
#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "provider/forward.h"

#define TYPE_PARAMETER	"payonce_type"

enum { URL_MAX = 16 << 10 };

void
google_upload_take_type(struct call *c)
{
	c->run.upload_type = url_take_parameter(c->url, TYPE_PARAMETER);
}

static void
put_encoded(struct buf *out, const char *before, const char *text)
{
	if (text == NULL)
		return;
	buf_puts(out, before);
	(void)codec_put_percent(out, text, strlen(text), CODEC_COMPONENT);
}

int
google_upload_put_origin(const struct call *c, struct buf *out)
{
	buf_puts(out, c->origin);
	if (c->run.name[0] != '\0') {
		put_encoded(out, "/run/", c->run.name);
		put_encoded(out, "/", c->run.attempt);
	}
	return buf_status(out);
}

bool
google_upload_redirect(struct call *c, const char *name, const char *value)
{
	struct evhttp_request *request = c->caller.request;
	const char *query = strchr(value, '?');
	SCOPED_BUF struct buf url = { .max = URL_MAX };

	if (strcasecmp(name, "x-goog-upload-url") != 0 || query == NULL)
		return false;
	google_upload_put_origin(c, &url);
	buf_printf(&url, "%.*s%s", (int)strcspn(c->url, "?"), c->url, query);
	put_encoded(&url, "&key=", header_key(request));
	put_encoded(&url, "&" TYPE_PARAMETER "=",
	    header_find(request, "X-Goog-Upload-Header-Content-Type"));
	if (buf_status(&url) != 0)
		return false;
	answer_add_header(request, name, buf_text(&url));
	return true;
}

static bool
has_command(const struct call *c, const char *word)
{
	const char	*command = header_find(c->caller.request,
			    "X-Goog-Upload-Command");

	return command != NULL && strcasestr(command, word) != NULL;
}

/* Its URL names the session.  A file in one piece has no parts. */
bool
google_upload_put_part(const struct call *c, char ret[GOOGLE_UPLOAD_PART])
{
	const char	*at = header_find(c->caller.request,
			    "X-Goog-Upload-Offset");
	const bool	 is_last = has_command(c, "finalize");
	char		 session[SHA256_TEXT];
	uint64_t	 offset;

	if (!forward_is_upload(c->route.bare, &c->route.url) || at == NULL ||
	    num_parse_u64(at, INT64_MAX, &offset) != 0)
		return false;
	if ((is_last && offset == 0) || (!is_last && !has_command(c, "upload")))
		return false;
	if (sha256_text(c->url, strlen(c->url), session) != 0)
		return false;

	size_t size = c->order.size;

	if (c->order.spool == NULL)
		size = evbuffer_get_length(
		    evhttp_request_get_input_buffer(c->caller.request));
	(void)snprintf(ret, GOOGLE_UPLOAD_PART, "{\"session\":\"%s\",\"start\":"
	    "%llu,\"size\":%zu,\"digest\":\"%s\",\"is_last\":%s}", session,
	    (unsigned long long)offset, size, c->order.digest,
	    bool_text(is_last));
	return true;
}

/* The URL names a session that is new each time, so it does not count. */
bool
google_upload_identify(struct call *c)
{
	if (c->order.digest[0] == '\0' || !has_command(c, "finalize") ||
	    (!c->run.has_parts && !text_is_same(header_find(c->caller.request,
	    "X-Goog-Upload-Offset"), "0")))
		return false;

	SCOPED_TEXT char *text = mem_printf("%s %s", c->order.digest,
	    text_or_empty(c->run.upload_type));
	const bool is_made = text != NULL &&
	    sha256_text(text, strlen(text), c->run.identity) == 0;

	memcpy(c->run.print, c->run.identity, sizeof(c->run.print));
	return is_made;
}

/* The last request is replayed, so the others need no provider. */
bool
google_upload_pretend(struct call *c)
{
	char	 query[sizeof("?upload_id=") + RECORDING_TOKEN];

	if (!forward_is_upload(c->route.bare, &c->route.url) ||
	    has_command(c, "finalize"))
		return false;
	(void)snprintf(query, sizeof(query), "?upload_id=%s", c->token);
	if (has_command(c, "start"))
		(void)google_upload_redirect(c, "x-goog-upload-url", query);
	answer_add_header(c->caller.request, "x-goog-upload-status", "active");
	caller_start(&c->caller, 200, 0);
	caller_finish(&c->caller, true);
	return true;
}

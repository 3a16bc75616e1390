/*
 * resumable.c - Google's uploads.  A first request announces the file, and its
 * response names the URL that takes the bytes.
 *
 * That URL is rewritten to lead through the gateway, which so learns who owns
 * the file, and in a run its digest.  SDKs send no key there, and the bytes do
 * not show their type, so the URL carries both.
 */
#include <string.h>
#include <strings.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "gateway/call.h"

#define TYPE_PARAMETER	"payonce_type"

enum { URL_MAX = 16 << 10 };

void
resumable_take_type(struct call *c)
{
	c->run.upload_type = url_take_parameter(c->url, TYPE_PARAMETER);
}

static int
put_encoded(struct buf *out, const char *before, const char *text)
{
	if (text == NULL)
		return 0;
	return buf_puts(out, before) != 0 ? PO_ENOMEM : codec_put_percent(out,
	    text, strlen(text), CODEC_COMPONENT);
}

bool
resumable_redirect(struct call *c, const char *name, const char *value)
{
	struct evhttp_request	*request = c->caller.request;
	const char		*query = strchr(value, '?');
	const bool		 is_in_run = c->run.name[0] != '\0';
	struct buf		 url;
	bool			 is_made;

	if (strcasecmp(name, "x-goog-upload-url") != 0 || query == NULL)
		return false;
	buf_init(&url, URL_MAX);
	is_made = buf_puts(&url, c->origin) == 0 &&
	    put_encoded(&url, "/run/", is_in_run ? c->run.name : NULL) == 0 &&
	    put_encoded(&url, "/", is_in_run ? c->run.attempt : NULL) == 0 &&
	    buf_printf(&url, "%.*s%s", (int)strcspn(c->url, "?"), c->url,
	    query) == 0 &&
	    put_encoded(&url, "&key=", header_key(request)) == 0 &&
	    put_encoded(&url, "&" TYPE_PARAMETER "=", header_find(request,
	    "X-Goog-Upload-Header-Content-Type")) == 0;
	if (is_made)
		answer_add_header(request, name, buf_text(&url));
	buf_done(&url);
	return is_made;
}

/* The URL names a session that is new each time, so it does not count. */
bool
resumable_identify(struct call *c)
{
	struct evhttp_request	*request = c->caller.request;
	const char		*command = header_find(request,
				    "X-Goog-Upload-Command");
	char			*text;
	bool			 is_made;

	if (c->order.digest[0] == '\0' || command == NULL ||
	    strcasestr(command, "finalize") == NULL ||
	    !text_is_same(header_find(request, "X-Goog-Upload-Offset"), "0"))
		return false;
	text = mem_printf("%s %s", c->order.digest, c->run.upload_type != NULL ?
	    c->run.upload_type : "");
	is_made = text != NULL && sha256_text(text, strlen(text),
	    c->run.identity) == 0;
	memcpy(c->run.print, c->run.identity, sizeof(c->run.print));
	mem_free(text);
	return is_made;
}

/*
 * urls.c - points the URLs in a provider's response to the gateway.
 *
 * Poll and cancel URLs need payonce's key, and so do some downloads.
 * Replicate's stream URL needs none, but it expires, so that of a task that has
 * ended leads to poll_cache.c.
 */
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "provider/json.h"

enum { BASE_MAX = 4096 };

/* An unlisted path is served only within its run. */
static char *
link_base(const struct call *c)
{
	SCOPED_BUF struct buf b = { .max = BASE_MAX };

	if (!c->route.is_unlisted)
		return mem_printf("%s%.*s", c->origin, (int)c->route.base_len,
		    c->url);
	google_upload_put_origin(c, &b);
	buf_printf(&b, "/%s", c->route.kind->prefix);
	if (buf_status(&b) != 0)
		return NULL;
	return buf_steal(&b, NULL);
}

/*
 * The path stays, because Replicate's JavaScript SDK recognizes a stream of
 * files by it.  A preloaded program may quote a response that has the output,
 * and needs no stream then.
 */
static int
link_stream(const struct call *c, const char *body, size_t len, struct buf *out)
{
	SCOPED_BUF struct buf clean = { .max = URLS_BODY_MAX };

	if (memmem(body, len, "\"stream\"", 8) == NULL ||
	    jtext_clean(body, len, &clean) != 0)
		return PO_ENOENT;
	if (c->preloaded.origin[0] != '\0' &&
	    !jtext_is_empty(json_at(jtext_of(&clean), "output")))
		return PO_ENOENT;

	const struct jtext url = json_at(jtext_of(&clean), "urls/stream");

	if (url.at == NULL || !jtext_starts(url, "http"))
		return PO_ENOENT;

	const char *end = url.at + url.len - 1;
	const char *path = url.at + 1 + url_origin_len(url.at + 1);

	if (path[0] != '/' || path >= end)
		path = "/\"";
	return buf_printf(out, "%.*s\"%s%.*s?" STREAM_LINK "%s.%s%s",
	    (int)(url.at - buf_text(&clean)), buf_text(&clean), c->origin,
	    (int)strcspn(path, "?#\""), path, c->task, c->ended.token, end);
}

static bool
has_poll_urls(const struct call *c)
{
	return c->preloaded.origin[0] == '\0' &&
	    provider_saves_urls(c->route.provider);
}

bool
urls_may_change(const struct call *c)
{
	return c->origin[0] != '\0' && (has_poll_urls(c) ||
	    c->ended.token[0] != '\0');
}

bool
urls_redirect(const struct call *c, const char *body, size_t len,
    struct evbuffer *out)
{
	SCOPED_BUF struct buf polled = { .max = (size_t)2 * URLS_BODY_MAX };
	SCOPED_BUF struct buf linked = { .max = polled.max };
	SCOPED_TEXT char *base = NULL;
	bool is_changed = false;

	if (has_poll_urls(c))
		base = link_base(c);
	if (base != NULL && provider_redirect_urls(c->route.provider, body, len,
	    c->origin, base, &polled) == 0) {
		body = buf_text(&polled);
		len = buf_left(&polled);
		is_changed = true;
	}
	if (c->ended.token[0] != '\0' &&
	    link_stream(c, body, len, &linked) == 0) {
		body = buf_text(&linked);
		len = buf_left(&linked);
		is_changed = true;
	}
	return is_changed && evbuffer_add(out, body, len) == 0;
}

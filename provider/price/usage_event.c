/*
 * usage_event.c - stream_options.include_usage; see usage_event.h.
 *
 * The option adds a last chunk without choices, which breaks callers that read
 * choices[0], and "usage":null to every other chunk.
 */
#include "provider/price/usage_event.h"

#include <string.h>

#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/parts.h"
#include "provider/price/usage.h"

enum { LINE_MAX_BYTES = 64 << 20 };

/* Azure rejects the option in old API versions and with data sources. */
static bool
should_ask(const struct request *r, struct jtext body)
{
	const struct jtext	 options = json_at(body, "stream_options");
	const struct jtext	 stream = json_at(body, "stream");
	const struct jtext	 asked = json_at(options, "include_usage");
	const char		*version = strstr(r->url, "api-version=20");

	return jtext_type(stream) == JTEXT_BOOL && *stream.at == 't' &&
	    (jtext_type(options) <= JTEXT_NULL ||
	    jtext_type(options) == JTEXT_OBJECT) &&
	    (jtext_type(asked) <= JTEXT_NULL || *asked.at == 'f') &&
	    json_at(body, "data_sources").at == NULL &&
	    (version == NULL || strcmp(version, "api-version=2024-09") >= 0);
}

/* Appends the members but one, and closes the object that out is in. */
static void
put_others(struct buf *out, struct jtext object, const char *except)
{
	struct jtext_iter it;
	struct jtext key, v;

	for (jtext_iter_init(&it, object); jtext_iter_next(&it, &key, &v);)
		if (!jtext_is(key, except))
			buf_printf(out, ",%.*s:%.*s", (int)key.len, key.at,
			    (int)v.len, v.at);
	jout_end_object(out);
}

/* The caller's bytes are kept unless they have options to merge with. */
static void
put_request(struct buf *out, const struct request *r, struct jtext body)
{
	const struct jtext options = json_at(body, "stream_options");
	const char *start = memchr(r->body, '{', r->body_len);

	jout_object(out, NULL);
	jout_object(out, "stream_options");
	jout_bool(out, "include_usage", true);
	if (options.at != NULL) {
		put_others(out, options, "include_usage");
		put_others(out, body, "stream_options");
		return;
	}
	jout_end_object(out);
	buf_putc(out, ',');
	buf_put(out, start + 1, r->body_len - (size_t)(start + 1 - r->body));
}

int
usage_event_ask(const struct provider *p, struct request *r)
{
	/* A re-send under an idempotency key must be identical. */
	if (!p->stream_rules.asks_usage || p->idem_ttl_s > 0 ||
	    r->body == NULL ||
	    memmem(r->body, r->body_len, "\"stream\"", 8) == NULL)
		return 0;

	SCOPED_BUF struct buf clean = { .max = 6 * r->body_len + 64 };
	SCOPED_BUF struct buf out = { .max = 6 * r->body_len + 128 };
	const int rc = jtext_clean(r->body, r->body_len, &clean);

	if (rc == PO_ENOMEM)
		return rc;
	if (rc != 0 || !should_ask(r, jtext_of(&clean)))
		return 0;
	put_request(&out, r, jtext_of(&clean));
	if (buf_status(&out) != 0)
		return PO_ENOMEM;
	mem_free(r->body);
	r->body = buf_steal(&out, &r->body_len);
	return 1;
}

void
usage_filter_init(struct usage_filter *f)
{
	*f = (struct usage_filter){ 0 };
	buf_init(&f->line, LINE_MAX_BYTES);
}

void
usage_filter_done(struct usage_filter *f)
{
	buf_done(&f->line);
}

static bool
is_usage_event(const char *line, size_t len)
{
	SCOPED_BUF struct buf clean = { .max = 6 * len + 64 };

	if (len < 5 || memcmp(line, "data:", 5) != 0 ||
	    memmem(line, len, "_tokens\"", 8) == NULL)
		return false;
	if (jtext_clean(line + 5, len - 5, &clean) != 0)
		return false;
	return !jtext_is_empty(json_at(jtext_of(&clean), "usage")) &&
	    jtext_is_empty(json_at(jtext_of(&clean), "choices")) &&
	    jtext_is_empty(json_at(jtext_of(&clean), "error"));
}

/* Quotes inside a JSON string are escaped, so these match only a member. */
static int
put_line(struct usage_filter *f, struct buf *out)
{
	static const char *const nulls[] = { ",\"usage\":null",
	    ", \"usage\": null", NULL };
	const char		*line = buf_text(&f->line), *at;
	const size_t		 len = buf_left(&f->line);
	const char *const	*null;
	size_t			 head;

	if (f->is_dropping || is_usage_event(line, len)) {
		f->is_dropping = strspn(line, "\r\n") < len;
		return 0;
	}
	for (null = nulls; *null != NULL; null++) {
		if ((at = memmem(line, len, *null, strlen(*null))) == NULL)
			continue;
		head = (size_t)(at - line);
		if (buf_put(out, line, head) != 0)
			return PO_ENOMEM;
		return buf_put(out, at + strlen(*null),
		    len - head - strlen(*null));
	}
	return buf_put(out, line, len);
}

int
usage_filter_feed(struct usage_filter *f, const char *data, size_t len,
    struct buf *out)
{
	const char	*end;
	size_t		 n;
	int		 rc = 0;

	if (len == 0 && buf_left(&f->line) > 0) {
		rc = put_line(f, out);
		buf_reset(&f->line);
	}
	for (; rc == 0 && len > 0; data += n, len -= n) {
		end = memchr(data, '\n', len);
		n = end != NULL ? (size_t)(end - data) + 1 : len;
		if ((rc = buf_put(&f->line, data, n)) == 0 && end != NULL) {
			rc = put_line(f, out);
			buf_reset(&f->line);
		}
	}
	return rc;
}

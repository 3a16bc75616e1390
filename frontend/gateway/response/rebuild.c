/*
 * rebuild.c - rebuilds the provider's final responses about a task that has
 * ended: to a poll, to the request for its result, and as a stream.
 *
 * Each function takes a row of payonce.call_saved(), and returns the HTTP
 * status, or 0 if the row does not have that response.
 */
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/events.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "frontend/gateway/response/result_files.h"

enum { RESPONSE_MAX = 128 << 20 };

static bool
has_succeeded(const PGresult *res, int row)
{
	return text_is_same(db_text(res, row, "status"), "SUCCEEDED");
}

static bool
keeps_urls(const struct call *c)
{
	return c->preloaded.origin[0] != '\0';
}

static int
give_up(struct evbuffer *out)
{
	(void)evbuffer_drain(out, evbuffer_get_length(out));
	return 0;
}

/* The contents of a buffer as a string, which lasts until it changes. */
static const char *
text_in(struct evbuffer *b)
{
	if (evbuffer_add(b, "", 1) != 0)
		return NULL;
	return (const char *)evbuffer_pullup(b, -1);
}

/*
 * The row may also have an operator's result, the summary of a stream, or the
 * response to another request than a poll.
 */
static bool
ends_polls(const struct call *c, const PGresult *res, int row, int status,
    const struct buf *body)
{
	const enum poll_class	 class = call_read_poll(c, status,
				    buf_text(body), buf_left(body));

	if (has_succeeded(res, row))
		return class == POLL_DONE;
	return class != POLL_PENDING && class != POLL_MISSED &&
	    class != POLL_ACCOUNT;
}

/* The final poll with its files, and with the provider's own URLs. */
static int
put_last_poll(const struct call *c, const PGresult *res, int row,
    struct evbuffer *out)
{
	const char *relayed = db_optional(res, row, "response");
	const int64_t said = db_i64(res, row, "http_status", 200);
	const int status = said >= 400 && said < 600 ? (int)said : 200;
	SCOPED_BUF struct buf body = { .max = RESPONSE_MAX };

	if (db_text(res, row, "output") == NULL ||
	    (provider_has_result_fetch(c->route.provider) &&
	    (has_succeeded(res, row) || status != 200)))
		return 0;
	if (relayed != NULL && buf_puts(&body, relayed) != 0)
		return give_up(out);
	if (relayed == NULL && !read_output(res, row, c->gateway->files, &body))
		return give_up(out);
	if (!ends_polls(c, res, row, status, &body))
		return give_up(out);
	if (!put_json(out, buf_text(&body), c->gateway->files, res, row,
	    c->route.provider, keeps_urls(c)))
		return give_up(out);
	return status;
}

int
rebuild_put_poll(struct call *c, const PGresult *res, int row,
    struct evbuffer *out)
{
	SCOPED_EVBUFFER struct evbuffer *own = evbuffer_new();

	if (own == NULL)
		return 0;

	const int status = put_last_poll(c, res, row, own);

	if (status == 0)
		return 0;

	const size_t len = evbuffer_get_length(own);
	const char *text = text_in(own);

	if (text == NULL)
		return 0;
	rebuild_allow_link(c, res, row);
	if (urls_may_change(c) && urls_redirect(c, text, len, out))
		return status;
	if (evbuffer_remove_buffer(own, out, len) == -1)
		return 0;
	return status;
}

void
rebuild_allow_link(struct call *c, const PGresult *res, int row)
{
	const char	*token = db_text(res, row, "token");
	const char	*output = db_text(res, row, "output");

	if (token != NULL && db_text(res, row, "age_s") != NULL &&
	    output != NULL && output[0] == '{')
		(void)strlcpy(c->ended.token, token, sizeof(c->ended.token));
}

int
rebuild_put_state(const struct call *c, const PGresult *res, int row,
    const char *id, struct evbuffer *out)
{
	SCOPED_TEXT char *base = NULL;

	if (keeps_urls(c))
		base = preload_base(c);
	else
		base = mem_printf("%s%.*s", c->origin, (int)c->route.base_len,
		    c->url);
	if (base == NULL)
		return 0;
	return answer_put_state(out, res, row, c->route.provider, id, base,
	    c->gateway->files, keeps_urls(c),
	    c->route.url.what == SERVED_SUBMIT);
}

int
rebuild_put_result(const struct call *c, const PGresult *res, int row,
    struct evbuffer *out, const char **ret_type)
{
	const char *relayed = db_text(res, row, "response");

	if (relayed != NULL) {
		if (!put_json(out, relayed, c->gateway->files, res, row,
		    c->route.provider, keeps_urls(c)))
			return give_up(out);
		return 200;
	}

	const int status = answer_put(out, res, row, c->route.provider,
	    c->gateway->files, keeps_urls(c), ret_type);

	if (has_succeeded(res, row) && status != 200)
		return give_up(out);
	return status;
}

int
rebuild_make_events(const char *url, struct evbuffer *out)
{
	const size_t len = evbuffer_get_length(out);
	SCOPED_BUF struct buf clean = { .max = RESPONSE_MAX };
	SCOPED_BUF struct buf stream = { .max = RESPONSE_MAX };
	int rc = jtext_clean_saved((const char *)evbuffer_pullup(out, -1), len,
	    &clean);

	if (rc != 0)
		return rc;
	if ((rc = events_put(&stream, url, jtext_of(&clean))) != 0)
		return rc;
	if (evbuffer_add(out, buf_head(&stream), buf_left(&stream)) != 0 ||
	    evbuffer_drain(out, len) != 0)
		return PO_ENOMEM;
	return 0;
}

int
rebuild_put_stream(const struct call *c, const PGresult *res, int row,
    const char *url, struct evbuffer *out)
{
	const char	*type = NULL;

	if (rebuild_has_stream(res, row)) {
		if (answer_put(out, res, row, c->route.provider,
		    c->gateway->files, true, &type) != 200)
			return give_up(out);
		return 200;
	}
	if (put_last_poll(c, res, row, out) != 200 ||
	    rebuild_make_events(url, out) != 0)
		return give_up(out);
	return 200;
}

bool
rebuild_has_stream(const PGresult *res, int row)
{
	return has_succeeded(res, row) && (db_text(res, row, "stream") !=
	    NULL || db_text(res, row, "stream_path") != NULL);
}

/* Whether a member of the JSON in this line of an event has that value. */
static bool
has_member(const char *line, size_t len, const char *name, const char *value)
{
	SCOPED_BUF struct buf clean = { .max = 6 * len + 64 };

	if (len <= 5 || strncmp(line, "data:", 5) != 0 ||
	    jtext_clean(line + 5, len - 5, &clean) != 0)
		return false;

	const struct jtext v = jtext_child(jtext_of(&clean), name);

	return jtext_is(v, value) || (v.at != NULL && v.len == strlen(value) &&
	    memcmp(v.at, value, v.len) == 0);
}

bool
rebuild_skip_events(struct evbuffer *events, const char *name,
    const char *value)
{
	const size_t	 size = evbuffer_get_length(events);
	const char	*start = (const char *)evbuffer_pullup(events, -1);
	const char	*end;
	size_t		 at, len;
	bool		 is_found = false;

	for (at = 0; start != NULL && at < size; at += len + 1) {
		if ((end = memchr(start + at, '\n', size - at)) == NULL)
			break;
		len = (size_t)(end - start) - at;
		if (is_found && len <= (start[at] == '\r'))
			return evbuffer_drain(events, at + len + 1) == 0;
		is_found = is_found || has_member(start + at, len, name, value);
	}
	return false;
}

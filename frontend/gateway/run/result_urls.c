/*
 * result_urls.c - keeps the URLs of a run's results usable after they have
 * expired.
 *
 * Other callers get such a file as a data: URL, which many libraries cannot
 * fetch.  A preloaded program gets the original URL.  The preload diverts its
 * download here, and a new call that names it has the file inlined.
 */
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "frontend/gateway/response/result_files.h"

enum { RETRY_MS = 20, PATIENCE_MS = 5000 };

static bool
is_answered(const struct call *c)
{
	return !caller_is_open(&c->caller) &&
	    c->caller.state != CALLER_UNDELIVERED;
}

/* A response that its host never stores must not stop unrelated downloads. */
void
result_urls_look_up(struct call *c, const char *sql, const char *urls,
    const char *fifth, void (*handler)(void *, const PGresult *))
{
	SCOPED_BUF struct buf answered = {};

	(void)call_list(c->gateway, is_answered, &answered);
	call_send(c, sql, fifth != NULL ? 5 : 4, (const char *[]){ c->client,
	    c->run.name, urls,
	    mono_diff_ms(mono_now(), c->arrived_at) < PATIENCE_MS ?
	    buf_text(&answered) : NULL, fifth }, NULL, handler);
}

bool
result_urls_is_known(struct call *c, const PGresult *res)
{
	call_move(c, CALL_ADMIT);
	if (res == NULL || !caller_is_open(&c->caller))
		return false;
	for (int row = 0; row < PQntuples(res); row++)
		if (db_bool(res, row, "is_pending")) {
			c->due_at = mono_add_ms(mono_now(), RETRY_MS);
			return false;
		}
	return true;
}

static void
on_found(void *arg, const PGresult *res)
{
	struct call *c = arg;

	if (!result_urls_is_known(c, res))
		return;

	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return;
	if (db_text(res, 0, "type") == NULL ||
	    !put_whole(out, db_text(res, 0, "path"), c->gateway->files))
		caller_fail(&c->caller, 410, "purged", "payonce's copy of this "
		    "file was removed after the program had started.");
	else
		caller_send_body(&c->caller, db_text(res, 0, "type"), out);
}

/* The last segment of the path is the digest of the file's URL. */
void
result_urls_send(struct call *c)
{
	const char	*slash = strrchr(c->url, '/');
	const bool	 is_valid = slash != NULL &&
			    strlen(slash) == SHA256_TEXT && strspn(slash + 1,
			    "0123456789abcdef") == SHA256_TEXT - 1;

	result_urls_look_up(c, "SELECT * FROM payonce.run_file_of($1, $2, "
	    "decode($3, 'hex'), $4)", is_valid ? slash + 1 : "", NULL,
	    on_found);
}

/* Where the file cannot be inlined, the vendor gets the URL. */
void
result_urls_inline(struct call *c, struct jtext url, const PGresult *res,
    int row)
{
	const char *name = db_text(res, row, "kind");

	if (name == NULL)
		return;

	const struct conf_kind *kind = conf_find_kind(c->gateway->conf, name);

	if (kind == NULL || kind->api == NULL ||
	    !answer_is_old(res, row, kind->api))
		return;

	struct buf *old = &c->order.envelope;
	const char *start = buf_text(old), *body = strstr(start, "\n\n");

	if (body == NULL)
		return;

	const char *at = memmem(body, strlen(body), url.at, url.len);
	SCOPED_EVBUFFER struct evbuffer *file = evbuffer_new();
	SCOPED_TEXT char *quoted = mem_strndup(url.at, url.len);

	if (at == NULL || file == NULL || quoted == NULL)
		return;
	if (!put_json(file, quoted, c->gateway->files, res, row, kind->api,
	    false) || evbuffer_pullup(file, -1) == NULL)
		return;

	const size_t before = (size_t)(at - start);
	struct buf new = { .max = GATEWAY_INPUT_MAX };

	buf_put(&new, start, before);
	buf_put(&new, evbuffer_pullup(file, -1), evbuffer_get_length(file));
	buf_put(&new, at + url.len, buf_left(old) - before - url.len);
	if (buf_status(&new) != 0) {
		buf_done(&new);
		return;
	}
	buf_done(old);
	*old = new;
}

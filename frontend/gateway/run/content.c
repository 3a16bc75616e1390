/*
 * content.c - identifies a call by the content of the files that it names.
 *
 * Only the identity changes.  The envelope and the task's input are complete by
 * then, so the vendor gets the upload's URL.
 *
 * An SDK with a base URL gets an old result as a data: URL
 * (response/result_files.c), and may pass it to a call that was bought with the
 * original URL.  That form of the request therefore counts if the run does not
 * know the one that was sent.
 *
 * A ticket's file has a new name at each start.  That name is replaced inside
 * a text too, such as a tool's result or a link, whichever vendor gets it.
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "provider/forward.h"
#include "provider/unlisted_api.h"

enum { URL_MAX = 16 << 10, PIECE = 4096, FILE_NAME_MAX = 2048 };
enum { TEXT_MAX = 1 << 20 };

/* The copy of a body in which files have their stand-ins. */
struct rewrite {
	struct buf	*body;
	const char	*done;		/* the original is copied up to here */
	const PGresult	*res;
	int		 row;		/* the next one to read */
};

static bool
is_url(struct jtext string)
{
	return string.len < URL_MAX && (jtext_starts(string,
	    "https://") || jtext_starts(string, "http://"));
}

static bool
is_inline(struct jtext string)
{
	return jtext_starts(string, "data:") &&
	    memchr(string.at, ',', string.len) != NULL;
}

static bool
has_tickets(const struct call *c)
{
	const struct conf_kind	*k = unlisted_path_kind(c);

	return k != NULL && unlisted_api_has_uploads(k->api);
}

/* A ticket's file is named by an id, or by a URI with the vendor's scheme. */
static bool
may_name_file(struct jtext string, bool with_tickets)
{
	const bool	 is_key = string.at[string.len] == ':';

	if (is_url(string))
		return true;
	if (!with_tickets || is_key || string.len > FILE_NAME_MAX ||
	    is_inline(string))
		return false;
	return memchr(string.at, ' ', string.len) == NULL ||
	    memmem(string.at, string.len, "://", 3) != NULL;
}

/* Appends [the digest of an inline file], which is "" if it is not base64. */
static int
put_digest(struct buf *list, struct jtext string)
{
	const char		*end = string.at + string.len - 1;
	const char		*at = string.at + strcspn(string.at, ",") + 1;
	struct codec_decoder	 decoder = { .is_hex = false };
	struct evp_md_ctx_st	*sum;
	uint8_t			 bytes[PIECE];
	char			 digest[SHA256_TEXT];
	bool			 is_valid = true;

	if (sha256_new(&sum) != 0)
		return PO_ENOMEM;
	while (is_valid && at < end) {
		size_t	 len = MIN((size_t)(end - at), PIECE);
		size_t	 used = 0;

		is_valid = codec_decode(&decoder, at, len, bytes, &used) == 0;
		sha256_add(sum, bytes, used);
		at += len;
	}
	if (sha256_end(&sum, digest) != 0)
		return PO_ENOMEM;
	return buf_printf(list, "[\"%s\"]", text_if(is_valid, digest));
}

/* As ticket_name_each().  A very long string is a file's bytes. */
static int
each_name(struct jtext string, ticket_name_fn *visit, void *arg)
{
	if (string.len > TEXT_MAX || is_inline(string))
		return 0;
	return ticket_name_each(string, visit, arg);
}

static void
put_separator(struct buf *list)
{
	buf_putc(list, buf_left(list) > 0 ? ',' : '[');
}

static int
collect_name(void *arg, const char *name, size_t len)
{
	struct buf *list = arg;

	put_separator(list);
	buf_puts(list, "{\"name\":");
	ticket_name_put(list, name, len);
	buf_putc(list, '}');
	return buf_status(list);
}

int
content_collect(struct call *c)
{
	if (!run_is_owned(c->gateway, &c->run, c->client))
		return 0;

	const bool with_tickets = has_tickets(c);
	const char *at = buf_text(&c->order.body);
	SCOPED_BUF struct buf list = { .max = FORWARD_MAX };
	struct jtext string;

	while (jtext_next_string(&at, &string)) {
		if (may_name_file(string, with_tickets)) {
			put_separator(&list);
			buf_put(&list, string.at, string.len);
		} else if (is_inline(string)) {
			put_separator(&list);
			if (put_digest(&list, string) != 0)
				return PO_ENOMEM;
		}
		if (buf_status(&list) != 0 ||
		    each_name(string, collect_name, &list) != 0)
			return PO_ENOMEM;
	}
	if (buf_left(&list) == 0)
		return 0;
	if (buf_putc(&list, ']') != 0)
		return PO_ENOMEM;
	c->preloaded.urls = buf_steal(&list, NULL);
	return 0;
}

void
content_begin(struct call *c, void (*then)(struct call *))
{
	c->preloaded.on_resolved = then;
	c->run.step = RUN_CONTENT;
	call_move(c, CALL_ADMIT);
}

static int
replace_name(void *arg, const char *name, size_t len)
{
	struct rewrite	*r = arg;
	const char	*quoted = db_text(r->res, r->row++, "stand_in");
	int		 rc;

	/* The whole string, or a longer name, may have been replaced. */
	if (quoted == NULL || name < r->done)
		return 0;
	rc = buf_put(r->body, r->done, (size_t)(name - r->done));
	r->done = name + len;
	if (rc != 0)
		return rc;
	return ticket_name_respell(r->body, quoted, name, len);
}

/*
 * The result has a row for each URL, inline file and name, in order.  The
 * fallback also has the original URL of each inline result.
 */
static int
identify(struct call *c, const PGresult *res, bool is_fallback)
{
	const struct buf	 sent = c->order.body;
	const char		*at = buf_text(&sent), *name;
	struct buf		*body = &c->order.body;
	struct rewrite		 r = { .body = body, .done = at, .res = res };
	struct jtext		 string;
	const bool		 with_tickets = has_tickets(c);
	bool			 is_link, is_changed = false;
	int			 rc = 0;

	buf_init(body, sent.max);
	while (rc == 0 && jtext_next_string(&at, &string)) {
		is_link = may_name_file(string, with_tickets);
		name = NULL;
		if (is_link && !is_fallback)
			result_urls_inline(c, string, res, r.row);
		if (is_link || is_inline(string))
			name = db_text(res, r.row++,
			    is_link ? "stand_in" : "address");
		if (name != NULL && (is_link || is_fallback)) {
			rc = buf_printf(body, "%.*s%s",
			    (int)(string.at - r.done), r.done, name);
			is_changed |= !is_link;
			r.done = at;
		}
		if (rc == 0)
			rc = each_name(string, replace_name, &r);
	}
	if (!is_fallback)
		is_changed = r.done != buf_text(&sent);
	if (rc == 0 && is_changed && (rc = buf_puts(body, r.done)) == 0) {
		if (is_fallback)
			rc = identity_add_fallback(c);
		else
			rc = identity_compute(c);
	}
	buf_done(body);
	*body = sent;
	return rc;
}

static void
on_resolved(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	if (!result_urls_is_known(c, res))
		return;
	if (identify(c, res, false) != 0 || identify(c, res, true) != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		c->preloaded.on_resolved(c);
	if (c->order.spool != NULL)
		buf_done(&c->order.body);
}

/* A text may have thousands of ids, so they are looked up only for tickets. */
void
content_resolve(struct call *c)
{
	result_urls_look_up(c, "SELECT f.*, coalesce('\"payonce-upload:' || "
	    "f.content || '\"', CASE WHEN (SELECT payonce.run_has_tickets($1, "
	    "$2)) THEN payonce.run_file_stand_in($1, $2, $5, "
	    "coalesce(u.string->'name', u.string)) END) AS stand_in "
	    "FROM json_array_elements($3) WITH ORDINALITY u(string, n) "
	    "LEFT JOIN LATERAL (SELECT * FROM payonce.run_file_of($1, $2, "
	    "coalesce(decode(u.string->>0, 'hex'), sha256(convert_to("
	    "u.string #>> '{}', 'UTF8'))), $4) WHERE u.string->'name' IS NULL "
	    "OFFSET 0) f ON true ORDER BY u.n", c->preloaded.urls,
	    c->run.attempt, on_resolved);
}

/*
 * abridge.c - a short form of JSON that is too large for a task's input.
 *
 * Each omission carries a digest, so equal short forms mean equal requests.
 * What is omitted is not validated; the provider does that.
 */
#include <string.h>

#include "common/err.h"
#include "common/jtext.h"
#include "common/scope.h"
#include "frontend/gateway/http/spool.h"

enum {
	LISTS_AFTER = 1 << 20,	/* of output: from here on lists are cut */
	TEXT_MAX = 8 << 20,
	PREFIX_MAX = 64		/* of a long string, such as "data:image/png" */
};

struct abridger {
	struct spool	*body;
	struct buf	 text;
	char		 open[JTEXT_DEPTH + 1];
	size_t		 depth;
	const char	*cut_at;	/* NULL: nothing is being omitted */
	size_t		 cut_depth;
};

/* Returns what follows the string that begins at the quote, or NULL. */
static const char *
string_end(struct spool *body, const char *quote)
{
	const char	*at = quote;

	while ((at = spool_find(body, at + 1, "\"", 1)) != NULL) {
		if (!jtext_is_escaped(at))
			return at + 1;
		spool_pass(body, at);
	}
	return NULL;
}

static int
put_omitted(struct abridger *a, const char *from, size_t kept, const char *to)
{
	if (buf_printf(&a->text, "\"%.*s", (int)kept, from) != 0)
		return PO_ENOMEM;
	if (spool_put_omitted(a->body, from + kept, (size_t)(to - from) - kept,
	    &a->text) != 0)
		return PO_ENOMEM;
	return buf_putc(&a->text, '"');
}

static int
put_string(struct abridger *a, const char *at, const char *end)
{
	size_t	 kept = 0;

	if ((size_t)(end - at) <= ABRIDGE_STRING)
		return buf_put(&a->text, at, (size_t)(end - at));
	at++;
	while (kept < PREFIX_MAX && at[kept] >= ' ' && at[kept] <= '~' &&
	    at[kept] != '\\')
		kept++;
	return put_omitted(a, at, kept, end - 1);
}

static int
put_mark(struct abridger *a, const char *at)
{
	int	 rc = 0;

	if (*at == '{' || *at == '[') {
		if (a->depth == sizeof(a->open))
			return PO_ERANGE;
		a->open[a->depth++] = *at;
	} else if (*at == '}' || *at == ']') {
		if (a->depth == 0)
			return PO_EINVAL;
		if (a->depth-- == a->cut_depth && a->cut_at != NULL) {
			rc = put_omitted(a, a->cut_at, 0, at);
			a->cut_at = NULL;
		}
	}
	if (rc != 0 || a->cut_at != NULL || *at == ' ' || *at == '\n' ||
	    *at == '\r' || *at == '\t')
		return rc;
	if (*at == ',' && a->depth > 0 && a->open[a->depth - 1] == '[' &&
	    buf_left(&a->text) > LISTS_AFTER) {
		a->cut_at = at + 1;
		a->cut_depth = a->depth;
	}
	return buf_putc(&a->text, *at);
}

static void
abridger_done(struct abridger *a)
{
	buf_done(&a->text);
}

int
abridge_json(struct spool *body, struct buf *out,
    int (*on_string)(void *, const char *, size_t), void *arg)
{
	SCOPED(abridger_done) struct abridger a = { .body = body,
	    .text.max = TEXT_MAX };
	const char *end = body->at + body->len;

	for (const char *at = body->at, *next; at < end; at = next) {
		int rc;

		spool_pass(body, at);
		next = at + 1;
		if (*at != '"')
			rc = put_mark(&a, at);
		else if ((next = string_end(body, at)) == NULL)
			rc = PO_EINVAL;
		else if (a.cut_at == NULL)
			rc = put_string(&a, at, next);
		else
			rc = on_string(arg, at, (size_t)(next - at));
		if (rc != 0)
			return rc;
	}
	return jtext_clean(buf_text(&a.text), buf_left(&a.text), out);
}

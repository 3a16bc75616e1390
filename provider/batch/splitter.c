/*
 * splitter.c - takes the response out of a line that is too long for memory.
 *
 * It follows only strings and nesting.  Both parts are parsed afterwards, so a
 * line that is not JSON is found out then.
 */
#include <string.h>

#include "common/err.h"
#include "provider/batch/lines.h"
#include "provider/parts.h"

#define STAND_IN	"{\"response\":true}"
#define SLACK		64	/* the stand-in, and a NUL */

void
splitter_init(struct splitter *s, const struct provider *p, size_t max)
{
	*s = (struct splitter){ .path = &p->rows->batch.response.v[0] };
	buf_init(&s->rest, max + SLACK);
}

void
splitter_done(struct splitter *s)
{
	buf_done(&s->rest);
}

/* Returns how many bytes belong to the open string, with its closing quote. */
static size_t
skip_string(struct splitter *s, const char *data, size_t len)
{
	const char	*at = data, *const end = data + len;
	const char	*quote = NULL, *escape;

	while (at < end && s->is_string) {
		if (s->is_escaped) {
			s->is_escaped = false;
			at++;
			continue;
		}
		if ((quote == NULL || quote < at) &&
		    (quote = memchr(at, '"', (size_t)(end - at))) == NULL)
			quote = end;
		escape = memchr(at, '\\', (size_t)(quote - at));
		s->is_escaped = escape != NULL;
		s->is_string = escape != NULL || quote == end;
		if (escape != NULL)
			at = escape + 1;
		else
			at = quote + (quote < end);
	}
	return (size_t)(at - data);
}

/* Whether the last string is the name of the next segment. */
static bool
is_on_path(const struct splitter *s)
{
	const char	*name, *last = buf_text(&s->rest) + s->string;

	if (s->is_found || s->depth != s->matched + 1 ||
	    s->matched == s->path->count)
		return false;
	name = s->path->segments[s->matched];
	return last[0] == '"' && strncmp(last + 1, name, strlen(name)) == 0 &&
	    last[1 + strlen(name)] == '"';
}

/* Takes a character outside of strings. */
static void
step(struct splitter *s, char c)
{
	const bool	 is_next = s->is_next;

	if (c == ' ' || c == '\t' || c == '\r')
		return;
	s->is_next = c == ':' && is_on_path(s);
	if (c == '"') {
		s->is_string = true;
		s->string = buf_left(&s->rest);
	} else if (c == '{' || c == '[') {
		s->depth++;
		if (is_next && c == '{' && ++s->matched == s->path->count)
			s->is_inside = s->is_found = true;
	} else if ((c == '}' || c == ']') && s->depth > 0) {
		s->depth--;
		if (s->matched > 0 && s->matched >= s->depth) {
			s->matched--;
			s->is_inside = false;
		}
	}
}

int
splitter_put(struct splitter *s, const char *data, size_t len,
    struct jtext *ret)
{
	size_t	 n;
	int	 rc = 0;

	*ret = (struct jtext){ .at = data };
	for (size_t i = 0; rc == 0 && i < len; i += n) {
		const bool	 was_inside = s->is_inside;

		n = 1;
		if (s->is_string)
			n = skip_string(s, data + i, len - i);
		else
			step(s, data[i]);
		if (s->is_inside && !was_inside) {
			*ret = (struct jtext){ .at = data + i, .len = 1 };
			rc = buf_puts(&s->rest, STAND_IN);
		} else if (was_inside)
			ret->len += n;
		else if (buf_left(&s->rest) + n + SLACK > s->rest.max)
			rc = PO_ERANGE;
		else
			rc = buf_put(&s->rest, data + i, n);
	}
	return rc;
}

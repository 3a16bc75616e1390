/*
 * json_edit.c - sets one member in a caller's JSON, and keeps its other bytes.
 *
 * jtext reads only clean text, and cleaning would change a prompt that has a
 * NUL or a lone surrogate.
 */
#include "provider/json_edit.h"

#include <string.h>

#include "common/choice.h"
#include "common/err.h"

static bool
is_among(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

static const char *
skip(const char *at, const char *end, const char *set)
{
	while (at < end && is_among(*at, set))
		at++;
	return at;
}

static const char *
end_of_string(const char *at, const char *end)
{
	for (at++; at < end && *at != '"'; at++)
		if (*at == '\\' && at + 1 < end)
			at++;
	return at < end ? at + 1 : end;
}

static const char *
end_of_value(const char *at, const char *end)
{
	int depth = 0;

	while (at < end && (depth > 0 || !is_among(*at, ",}] \t\r\n"))) {
		if (*at == '"') {
			at = end_of_string(at, end);
			continue;
		}
		depth += is_among(*at, "{[");
		depth -= is_among(*at, "}]");
		at++;
	}
	return at;
}

/* The value of the last member with that name, as in jtext; or absent. */
static struct slice
find_member(struct slice object, const char *name, size_t len)
{
	const char *end = object.at + object.len, *at = object.at + 1;
	struct slice found = {};

	while ((at = skip(at, end, ", \t\r\n")) < end && *at == '"') {
		const char *key_end = end_of_string(at, end);
		const char *value = skip(key_end, end, ": \t\r\n");
		const bool is_it = (size_t)(key_end - at) == len + 2 &&
		    memcmp(at + 1, name, len) == 0;

		at = end_of_value(value, end);
		if (is_it)
			found = (struct slice){ value, (size_t)(at - value) };
	}
	return found;
}

/* Appends "a":{"b":VALUE}. */
static void
put_member(const char *path, const char *value, struct buf *out)
{
	size_t depth = 0;

	for (const char *slash; (slash = strchr(path, '/')) != NULL;
	    path = slash + 1, depth++)
		buf_printf(out, "\"%.*s\":{", (int)(slash - path), path);
	buf_printf(out, "\"%s\":%s", path, value);
	while (depth-- > 0)
		buf_putc(out, '}');
}

int
json_edit_set(struct slice text, const char *path, const char *value,
    struct buf *out)
{
	const char *end = text.at + text.len;
	const char *start = memchr(text.at, '{', text.len);

	if (start == NULL)
		return PO_EINVAL;

	struct slice v = { start, (size_t)(end - start) };

	/* It ends at the deepest value on the path that the text has. */
	while (*path != '\0' && v.len > 0 && *v.at == '{') {
		const size_t len = strcspn(path, "/");
		const struct slice member = find_member(v, path, len);

		if (member.at == NULL)
			break;
		v = member;
		path += len + (path[len] == '/');
	}

	const char *rest = v.at + v.len;

	buf_put(out, text.at, (size_t)(v.at - text.at));
	if (*path == '\0') {
		buf_puts(out, value);
	} else if (slice_is(v, "null")) {
		buf_putc(out, '{');
		put_member(path, value, out);
		buf_putc(out, '}');
	} else if (v.len > 0 && *v.at == '{') {
		const char *next = skip(v.at + 1, end, " \t\r\n");

		rest = v.at + 1;
		buf_putc(out, '{');
		put_member(path, value, out);
		buf_puts(out, text_if(next < end && *next != '}', ","));
	} else {
		return PO_EINVAL;
	}
	buf_put(out, rest, (size_t)(end - rest));
	return buf_status(out);
}

/*
 * statements.c - finds the statements of payonce.conf in its text.
 *
 * libconfuse does not say where one begins or ends.  The text is edited in
 * place, so that a message has the line number of the original file.
 */
#include "frontend/lib/command/statements.h"

#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"

#define BLANKS	" \t\n"
#define SIGNS	"{}=,+()"

static const char *
skip_blanks(const char *at)
{
	return at + strspn(at, BLANKS);
}

static const char *
skip_token(const char *at)
{
	const char	 first = *at;

	if (first == '\0')
		return at;
	if (strchr(SIGNS, first) != NULL)
		return at + 1;
	if (strncmp(at, "${", 2) == 0 && strchr(at, '}') != NULL)
		return strchr(at, '}') + 1;
	if (first != '"' && first != '\'')
		return at + strcspn(at, BLANKS SIGNS "\"'");
	for (at++; *at != '\0' && *at != first; at++)
		if (*at == '\\' && at[1] != '\0')
			at++;
	return *at != '\0' ? at + 1 : at;
}

/* One token, or everything up to the matching brace. */
static const char *
skip_value(const char *at)
{
	int	 depth = 0;

	do {
		at = skip_blanks(at);
		if (*at == '{')
			depth++;
		else if (*at == '}')
			depth--;
		at = skip_token(at);
	} while (depth > 0 && *at != '\0');
	return at;
}

/* Copies a token without its quotes, and returns the next one. */
static const char *
take_name(const char *at, char *ret, size_t size)
{
	const char	*end = skip_token(at);
	int		 len = (int)(end - at);

	if (len >= 2 && (*at == '"' || *at == '\'')) {
		at++;
		len -= 2;
	}
	(void)snprintf(ret, size, "%.*s", len, at);
	return skip_blanks(end);
}

bool
statement_read(const char *text, size_t offset, struct statement *ret)
{
	const char	*at = skip_blanks(text + offset);

	if (*at == '\0' || *at == '}')
		return false;
	*ret = (struct statement){ .start = (size_t)(at - text) };
	at = take_name(at, ret->key, sizeof(ret->key));
	if (*at == '=' || *at == '+') {
		at += strspn(at, "+=");
	} else {
		if (*at != '{')
			at = take_name(at, ret->title, sizeof(ret->title));
		ret->body = (size_t)(skip_token(at) - text);
	}
	ret->end = (size_t)(skip_value(at) - text);
	return true;
}

int
statement_find(const char *text, const char *key, const char *title,
    struct statement *ret)
{
	SCOPED_TEXT char *plain = conf_without_comments(text);

	for (size_t at = 0; statement_read(plain, at, ret); at = ret->end)
		if (ret->body != 0 && strcmp(ret->key, key) == 0 &&
		    strcmp(ret->title, title) == 0)
			return 0;
	return PO_ENOENT;
}

int
statement_add_keys(struct buf *text, const char *key, const char *title,
    const char *keys)
{
	struct statement section;

	if (statement_find(buf_text(text), key, title, &section) != 0)
		return buf_printf(text, "%s %s%s{ %s }\n", key, title,
		    text_if(title[0] != '\0', " "), keys);

	SCOPED_TEXT char *rest = mem_strdup(buf_text(text) + section.body);
	buf_truncate(text, section.body);
	return buf_printf(text, " %s %s", keys, rest);
}

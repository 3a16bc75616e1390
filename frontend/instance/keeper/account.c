/*
 * account.c - turns the SDKs' variables for an organization, project or
 * workspace into a batch's account_header.
 *
 * Under a run the SDK sends these headers itself.  They are stored only in
 * payonce.conf, which conf_plan_end() rewrites when it removes the keys.
 */
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"

#define ID_LETTERS	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" \
			"0123456789_-.:/@+=, "
#define BLANKS		" \t\r"

/* In lines of "Name: value", the last value of this header, or NULL. */
static const char *
find_header(const char *lines, const char *name)
{
	const size_t	 len = strlen(name);
	const char	*found = NULL, *colon;

	for (; lines != NULL; lines = strchr(lines, '\n')) {
		lines += strspn(lines, BLANKS "\n");
		if (strncasecmp(lines, name, len) != 0)
			continue;
		colon = lines + len + strspn(lines + len, BLANKS);
		/* NOLINTNEXTLINE(*ArrayBound): strspn() stays in the string. */
		if (*colon == ':')
			found = colon + 1;
	}
	return found;
}

/* As in the SDKs, the variable with whole headers takes precedence. */
static int
put_header(const struct conf_plan *p, const struct sdk *s, size_t n,
    struct buf *list)
{
	const char *variable = s->custom_headers;
	const char *value = NULL;
	size_t len = 0;

	if (variable != NULL)
		value = find_header(getenv(variable), s->headers[n]);
	if (value != NULL) {
		len = strcspn(value, "\n");
	} else if (s->accounts[n] != NULL) {
		variable = s->accounts[n];
		value = text_or_empty(getenv(variable));
		len = strlen(value);
	}
	while (len > 0 && strchr(BLANKS "\n", value[len - 1]) != NULL)
		len--;
	for (; len > 0 && strchr(BLANKS, *value) != NULL; len--)
		value++;
	if (len == 0)
		return 0;
	if (strspn(value, ID_LETTERS) >= len)
		return buf_printf(list, ", '%s: %.*s'", s->headers[n], (int)len,
		    value);
	cli_fail(p->site->cli, "correct or unset that variable", "%s must give "
	    "a plain id for %s, without quotes, braces or line breaks; nothing "
	    "was sent", variable, s->headers[n]);
	return EXIT_CODE_FAILED;
}

/* The user's settings take precedence. */
static bool
has_header(const struct desc *d, const char *name)
{
	const struct desc_item	*own = desc_find(d, "header");

	for (size_t i = 0; own != NULL && i < own->nvalues; i++)
		if (find_header(own->values[i], name) != NULL)
			return true;
	return desc_find(d, "account_header") != NULL;
}

int
account_put_keys(const struct conf_plan *p, const struct vendor *v,
    const struct desc *d, struct buf *keys)
{
	const struct sdk *s = sdks_list();
	SCOPED_BUF struct buf list = { .max = MESSAGE_MAX };

	if (!p->is_batch && p->site->guest[0] == '\0')
		return 0;
	while (s->vendor != NULL && strcmp(s->vendor, v->name) != 0)
		s++;
	for (size_t n = 0; s->headers[n] != NULL; n++)
		if (!has_header(d, s->headers[n]) &&
		    put_header(p, s, n, &list) != 0)
			return EXIT_CODE_FAILED;
	if (buf_left(&list) == 0)
		return 0;
	return buf_printf(keys, " account_header = {%s}", buf_text(&list) + 2);
}

/*
 * service_words.c - names a batch's service in a command that others may read.
 */
#include "frontend/batch/job/service_words.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"

constexpr size_t CONNINFO_MAX = 1 << 20;

static void
put_setting(struct buf *b, const PQconninfoOption *o)
{
	const bool is_quoted = o->val[0] == '\0' ||
	    strpbrk(o->val, " \t\r\n\f\v'\\") != NULL;

	buf_printf(b, "%s%s=%s", text_if(buf_left(b) > 0, " "), o->keyword,
	    text_if(is_quoted, "'"));
	for (const char *c = o->val; *c != '\0'; c++) {
		if (*c == '\'' || *c == '\\')
			buf_putc(b, '\\');
		buf_putc(b, *c);
	}
	buf_puts(b, text_if(is_quoted, "'"));
}

/* libpq marks its passwords with "*", and SCRAM's keys with "D". */
static bool
is_secret(const PQconninfoOption *o)
{
	return o->dispchar[0] == '*' || strstr(o->keyword, "scram_") != NULL;
}

/* Returns NULL if the text cannot be read, and so might hide a secret. */
static char *
without_secrets(const char *conninfo, bool *ret_had_secret)
{
	/* libpq takes such a text for the name of a database. */
	if (strchr(conninfo, '=') == NULL && strstr(conninfo, "://") == NULL)
		return mem_strdup(conninfo);

	PQconninfoOption *options = PQconninfoParse(conninfo, NULL);
	SCOPED_BUF struct buf b = { .max = CONNINFO_MAX };

	if (options == NULL)
		return NULL;
	for (const PQconninfoOption *o = options; o->keyword != NULL; o++) {
		if (o->val != NULL && is_secret(o))
			*ret_had_secret = true;
		else if (o->val != NULL)
			put_setting(&b, o);
	}
	PQconninfoFree(options);
	return buf_status(&b) == 0 ? mem_strdup(buf_text(&b)) : NULL;
}

static char *
format_option(const char *option, const char *value)
{
	SCOPED_TEXT char *word = words_quote(value);

	return mem_printf(" %s %s", option, word);
}

char *
service_words(const struct cli *cli, bool *ret_lacks_secret)
{
	const char *conf = text_or(cli->conf_path, getenv("PAYONCE_CONF"));
	char path[PATH_MAX];

	*ret_lacks_secret = false;
	if (cli->conninfo != NULL) {
		SCOPED_TEXT char *shown = without_secrets(cli->conninfo,
		    ret_lacks_secret);

		return shown != NULL ? format_option("-d", shown) : NULL;
	}
	if (conf == NULL || realpath(conf, path) == NULL)
		return mem_strdup("");
	return format_option("-c", path);
}

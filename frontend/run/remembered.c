/*
 * remembered.c - the opening line with the options that a start has from
 * earlier ones.  They decide what is replayed and bought, but are not on its
 * command line.
 */
#include <stdlib.h>
#include <string.h>

#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/protected_host.h"
#include "frontend/run/run.h"

static void
put_option(FILE *out, const char *option, const char *value)
{
	(void)fprintf(out, " %s", option);
	if (value != NULL)
		again_print_word(out, value);
}

static bool
is_given(const char *const *values, const char *value)
{
	for (; *values != NULL; values++)
		if (strcmp(*values, value) == 0)
			return true;
	return false;
}

static void
put_list(const struct attempt *a, const char *member, const char *option,
    const char *const *given, FILE *out)
{
	struct jtext_iter	 it;
	struct jtext		 value;
	char			 text[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, member));
	while (jtext_iter_next(&it, NULL, &value))
		if (!is_given(given, text_of(value, "", text)))
			put_option(out, option, text);
}

static void
put_amount(const struct attempt *a, const char *member, const char *option,
    const char *given, FILE *out)
{
	char	 amount[TEXT_MAX];

	(void)text_of(report_member(a, member), "", amount);
	if (given == NULL && amount[0] != '\0')
		put_option(out, option, amount);
}

/* A host without a scheme is in the list twice. */
static void
put_hosts(FILE *out)
{
	const struct protected_host	*first = protected_host_list_recalled();

	for (const struct protected_host *h = first; h->origin[0] != '\0';
	    h++) {
		const char			*host = strstr(h->origin, "//");
		const struct protected_host	*same = first;

		while (strcmp(strstr(same->origin, "//"), host) != 0)
			same++;
		if (same == h)
			put_option(out, "--protect", host + 2);
	}
}

static void
put_options(const struct attempt *a, FILE *out)
{
	const struct run_options	*c = &a->choices;

	put_hosts(out);
	if (!c->ignores_signatures &&
	    is_true(report_member(a, "options/ignores_signatures")))
		put_option(out, "--ignore-signatures", NULL);
	if (!c->ignores_clock &&
	    is_true(report_member(a, "options/ignores_clock")))
		put_option(out, "--ignore-clock", NULL);
	/* The others concern only purchases. */
	if (c->only_replays)
		return;
	put_amount(a, "limit", c->limit_option, c->limit, out);
	put_amount(a, "options/estimate", "--estimate", c->estimate, out);
	put_list(a, "options/prices", "--price", c->price, out);
	put_list(a, "options/passes", "--pass", c->pass, out);
}

void
remembered_print(const struct attempt *a)
{
	SCOPED_LINE char *words = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&words, &len);

	if (out == NULL)
		return;
	put_options(a, out);
	if (fclose(out) == 0 && len > 0)
		(void)fprintf(stderr, "payonce: run %s remembers%s\n", a->name,
		    words);
}

/*
 * protect_advice.c - the closing lines that offer --protect, or question it.
 *
 * payonce cannot tell a generation API from a database, whose replayed reads
 * are stale and whose replayed writes are lost.  So the option is never named
 * without its condition.  A start that has stopped gets whole commands.  Any
 * other gets only the options, because a command that was pasted unread would
 * give old data, or buy outside the limit.
 */
#include "frontend/run/protect_advice.h"

#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/prices.h"

#define NEVER	"Never protect a database or an index: its reads and writes " \
		"would be replayed."

static bool
has_limit(const struct attempt *a)
{
	return jtext_type(report_member(a, "budget")) == JTEXT_STRING;
}

/* --keep would take a host without a dot for a variable or a vendor. */
static const char *
shorten(const char *origin)
{
	const size_t	 scheme = strlen("https://");

	if (strncmp(origin, "https://", scheme) == 0 &&
	    strchr(origin, '.') != NULL)
		return origin + scheme;
	return origin;
}

static bool
is_refused(const struct attempt *a, const char *host)
{
	struct jtext_iter	 it;
	struct jtext		 origin;
	char			 text[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "unknown_hosts"));
	while (jtext_iter_next(&it, NULL, &origin))
		if (strcmp(shorten(text_of(origin, "", text)), host) == 0)
			return true;
	return false;
}

void
protect_advice_bypassed(const struct attempt *a, const char *host)
{
	const char *name = text_or(host, "HOST");

	/* The advice for its refused calls covers the others. */
	if (is_refused(a, name)) {
		(void)fputc('\n', stderr);
		return;
	}
	(void)fprintf(stderr, " Only if %s generates something, add --protect "
	    "%s", host != NULL ? "it" : "a host", name);
	if (has_limit(a))
		(void)fprintf(stderr, " --price %s/=USD, the most that a "
		    "request costs", name);
	(void)fputs("; that buys its calls once more, with those that build on "
	    "them. " NEVER "\n", stderr);
}

/*
 * One command names all refused hosts, so that it is not refused again.  Its
 * price is for the whole host, since a program that has died at the first path
 * may need others.
 */
static void
print_command(const struct attempt *a, const char *option, bool has_prices)
{
	struct jtext_iter it;
	struct jtext origin;
	char text[TEXT_MAX], price[TEXT_MAX + MONEY_MAX];
	SCOPED_LINE char *words = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&words, &len);

	if (out == NULL)
		return;
	jtext_iter_init(&it, report_member(a, "unknown_hosts"));
	while (jtext_iter_next(&it, NULL, &origin)) {
		const char *host = strstr(text_of(origin, "", text), "//");

		(void)fprintf(out, " %s", option);
		again_print_word(out, shorten(text));
		if (!has_prices || host == NULL)
			continue;
		(void)snprintf(price, sizeof(price), "%s/=USD", host + 2);
		(void)fputs(" --price", out);
		again_print_word(out, price);
	}
	if (has_prices)
		prices_put_options(a, out);
	if (fclose(out) == 0 && len > 0)
		again_print(stderr, &(struct again){ .option = words + 1 });
}

void
protect_advice_refused(const struct attempt *a, struct jtext cause)
{
	const bool is_one = count_of(jtext_child(cause, "paths")) <= 1;

	if (!a->choices.only_replays) {
		(void)fprintf(stderr, "  " NEVER " If %s something, this "
		    "protects it from now on%s:\n", is_one ?
		    "that host generates" : "each host generates",
		    text_if(has_limit(a),
		    "; replace USD by the most that a request there costs"));
		print_command(a, "--protect", has_limit(a));
	}
	(void)fputs("  To let the calls through, " UNPROTECTED ":\n", stderr);
	print_command(a, "--keep", false);
}

void
protect_advice_replayed(const struct attempt *a)
{
	struct jtext_iter it;
	struct jtext host;
	char origin[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "replayed_hosts"));
	while (jtext_iter_next(&it, NULL, &host)) {
		const long long calls = count_of(jtext_child(host, "calls"));
		const char *name =
		    shorten(text_of(jtext_child(host, "origin"), "", origin));

		(void)fprintf(stderr, "payonce: %lld call%s to the protected "
		    "host %s %s replayed.", calls, plural_s(calls), name,
		    plural(calls, "was", "were"));
		if (!a->choices.only_replays)
			(void)fprintf(stderr, " If it is a database or an "
			    "index, the program got old data: from now on give "
			    "--keep %s%s, which sends its calls directly and "
			    "uncounted.", name,
			    text_if(a->choices.protect[0] != NULL,
			    " in place of its --protect"));
		(void)fputc('\n', stderr);
	}
}

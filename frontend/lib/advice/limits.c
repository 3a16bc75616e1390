/*
 * limits.c - says what has used a spending limit; see limits.h.
 */
#include "frontend/lib/advice/limits.h"

#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/scope.h"
#include "provider/json.h"

enum { SENTENCES_MAX = 2048 };

#define COPY(member)	json_copy(jtext_child(report, #member), ret->member, \
			    sizeof(ret->member))

bool
limits_read(struct jtext report, struct limit_use *ret)
{
	const struct jtext	 fits = jtext_child(report, "fits");

	*ret = (struct limit_use){ .fits = fits.at != NULL && *fits.at == 't' };
	ret->holders = jtext_child(report, "holders");
	COPY(name);
	COPY(owner);
	COPY(per);
	COPY(currency);
	COPY(until);
	COPY(limit);
	COPY(spent);
	COPY(reserved);
	COPY(at_risk);
	COPY(enough);
	return ret->limit[0] != '\0';
}

static void
print_holder(const struct cli *cli, struct jtext holder, FILE *out)
{
	SCOPED_TEXT char *text = NULL;
	SCOPED_TEXT char *command = NULL;

	if (jtext_dup_text(jtext_child(holder, "text"), &text) == 0)
		term_wrap(cli, out, "  ", "  ", text);
	if (jtext_type(jtext_child(holder, "command")) == JTEXT_STRING &&
	    jtext_dup_text(jtext_child(holder, "command"), &command) == 0)
		(void)fprintf(out, "  What it does not use is free again once "
		    "its command has finished:\n    %s\n", command);
}

void
limits_explain(const struct cli *cli, const struct limit_use *u, FILE *out)
{
	const bool is_own = strcmp(u->owner, "payonce batch") == 0 ||
	    strcmp(u->owner, "payonce run") == 0;
	SCOPED_BUF struct buf used = { .max = SENTENCES_MAX };
	SCOPED_BUF struct buf text = { .max = SENTENCES_MAX };
	struct jtext_iter it;
	struct jtext holder;
	char limit[80];

	words_price(u->limit, u->currency, limit, sizeof(limit));
	words_add_money(&used, u->spent, u->currency, "spent");
	words_add_money(&used, u->reserved, u->currency, "reserved");
	words_add_money(&used, u->at_risk, u->currency, "at risk");
	(void)buf_printf(&text, "The %s%s (%s) has no room for the most that "
	    "the next request can cost: %s.", is_own ? "limit" : "budget ",
	    text_if(!is_own, u->name), limit, buf_text(&used));
	if (u->at_risk[0] != '\0')
		(void)buf_puts(&text, " A lost response counts with the most "
		    "that it can have cost, which may be far more than usual.");
	if (u->until[0] != '\0')
		(void)buf_printf(&text, " The next %s begins at %s.", u->per,
		    u->until);
	term_wrap(cli, out, "  ", "  ", buf_text(&text));
	jtext_iter_init(&it, u->holders);
	while (u->holders.at != NULL && jtext_iter_next(&it, NULL, &holder))
		print_holder(cli, holder, out);
}

void
limits_advise_instance(const struct limit_use *u, FILE *out,
    const char *command)
{
	(void)fprintf(out, "  To raise it, also while a command is waiting:\n"
	    "    %s budget --limit %s --per %s\n", text_or(command, "payonce"),
	    u->enough, u->per);
}

void
limits_describe_fees(const char *fees, const char *unit, bool is_private,
    char ret[LIMITS_TEXT_MAX])
{
	(void)snprintf(ret, LIMITS_TEXT_MAX, "the fee for %.200s is unknown, "
	    "so the bill can exceed the amounts shown, and a limit. With %s, "
	    "each further such %s counts with at least that amount", fees,
	    is_private ? "--estimate USD" : "an estimate for the kind", unit);
}

/*
 * room.c - the closing lines about a limit that has had no room for a call.
 *
 * A run may need a decision too.  Either option alone would fail, so the one
 * that makes room is added to every command that the closing lines advise.
 */
#include "frontend/run/room.h"

#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/limits.h"
#include "frontend/run/cap.h"
#include "provider/parts.h"

/* Introduces the command that makes room; "" if there is none. */
static char heading[TEXT_MAX];

static bool
has_cause(const struct attempt *a, const char *code)
{
	return report_find(a, "causes", "code", code).at != NULL;
}

void
room_print_demand(struct jtext demand)
{
	const struct jtext source = jtext_child(demand, "source");
	char amount[TEXT_MAX], currency[TEXT_MAX], money[MONEY_MAX];

	words_money(text_of(jtext_child(demand, "amount"), "0", amount),
	    text_of(jtext_child(demand, "currency"), "USD", currency), money,
	    sizeof(money));
	(void)fprintf(stderr, "%s, ", money);
	if (jtext_is(source, "tokens"))
		(void)fprintf(stderr, "since it asks for up to %lld output "
		    "tokens (max_tokens)",
		    count_of(jtext_child(demand, "tokens")));
	else if (jtext_is(source, "capped"))
		(void)fprintf(stderr, "since it asks for up to %lld output "
		    "tokens, which --max-output lowers if it can",
		    count_of(jtext_child(demand, "tokens")));
	else if (jtext_is(source, "open"))
		(void)fputs("by the model's maximum, since it leaves the size "
		    "of its input or output open", stderr);
	else if (jtext_is(source, "estimate"))
		(void)fputs("which is the run's --estimate", stderr);
	else
		(void)fputs("by its price, quote or estimate", stderr);
}

static void
explain_refusal(const struct attempt *a, const struct limit_use *use)
{
	const struct jtext demand = report_member(a, "limits/demand");

	limits_explain(a->cli, use, stderr);
	if (jtext_is_empty(demand))
		return;
	(void)fputs("  That request needs ", stderr);
	room_print_demand(demand);
	(void)fputs(".\n", stderr);
}

static void
explain_wait(const struct attempt *a)
{
	(void)fprintf(stderr, "payonce: calls waited for each other, since the "
	    "limit had room for %lld of %lld at once. One reserves ",
	    report_count(a, "waited/running"), report_count(a, "waited/calls"));
	room_print_demand(report_member(a, "waited/demand"));
	(void)fputs(".\n", stderr);
}

/* Whether other closing lines print commands with a decision. */
static bool
needs_decision(const struct attempt *a)
{
	return report_count(a, "parked") > 0 || has_cause(a, "new_signature") ||
	    has_cause(a, "new_time") || has_cause(a, "new_signature_and_time");
}

static void
amend(const struct attempt *a, const char *option, const char *value)
{
	again_amend(option, value, NULL);
	if (needs_decision(a))
		(void)fprintf(stderr, "  The commands below therefore also "
		    "have %s %s.\n", option, value);
	else
		room_finish();
}

/* enough: for the refused call, or NULL if none was refused. */
static void
make_room(const struct attempt *a, const char *enough, bool has_waited)
{
	const long long cap = cap_choose(a);
	const char *whom = text_if(has_waited,
	    ", with room for all of them at once");
	char for_all[TEXT_MAX], tokens[24];

	(void)text_of(report_member(a, "waited/limit/enough"), "0", for_all);
	if (has_waited && (enough == NULL || decimal_is_above(for_all, enough)))
		enough = for_all;
	if (cap == 0) {
		(void)snprintf(heading, sizeof(heading), "To continue under a "
		    "higher limit%s", whom);
		amend(a, a->choices.limit_option, enough);
		return;
	}
	(void)fprintf(stderr, "  A cap on each answer lowers that amount. It "
	    "cuts a longer answer, which is then named here. Without a cap, "
	    "the limit would have to be $%s.\n", enough);
	(void)snprintf(heading, sizeof(heading), "To continue under the same "
	    "limit%s", whom);
	(void)snprintf(tokens, sizeof(tokens), "%lld", cap);
	amend(a, "--max-output", tokens);
}

/* A parked call keeps its reservation beside that of its second purchase. */
static void
make_room_to_rebuy(const struct attempt *a)
{
	struct limit_use use;

	if (!limits_read(report_member(a, "rebuy_limit"), &use) || use.fits)
		return;
	(void)fprintf(stderr, "payonce: the limit has no room to buy a parked "
	    "call again, so the command for that also has %s %s.\n",
	    a->choices.limit_option, use.enough);
	again_amend(a->choices.limit_option, use.enough, "retry-parked");
}

static void
advise_instance(const struct attempt *a, const struct limit_use *use)
{
	SCOPED_TEXT char *command = summary_verb_command(a);

	limits_advise_instance(use, stderr, command);
}

bool
room_print(const struct attempt *a, bool has_failed)
{
	struct limit_use own, instance, awaited;
	const bool is_refused = has_cause(a, "run_limit") &&
	    limits_read(report_member(a, "limits/run"), &own);
	const bool is_over_budget = has_cause(a, "budget_exceeded") &&
	    limits_read(report_member(a, "limits/instance"), &instance);
	const bool has_waited =
	    limits_read(report_member(a, "waited/limit"), &awaited);
	/* A program that has succeeded was patient enough. */
	const bool may_time_out = has_waited && has_failed;
	const bool has_waited_for_own = may_time_out &&
	    strcmp(awaited.owner, "payonce run") == 0;

	if (is_refused)
		explain_refusal(a, &own);
	if (is_over_budget) {
		explain_refusal(a, &instance);
		advise_instance(a, &instance);
	}
	if (has_waited)
		explain_wait(a);
	if (may_time_out && !is_over_budget &&
	    strcmp(awaited.owner, LIMITS_OF_INSTANCE) == 0)
		advise_instance(a, &awaited);
	if (!is_refused && !has_waited_for_own) {
		make_room_to_rebuy(a);
		return false;
	}
	make_room(a, is_refused ? own.enough : NULL, has_waited_for_own);
	return true;
}

void
room_finish(void)
{
	if (heading[0] == '\0' || again_has_amended())
		return;
	(void)fprintf(stderr, "  %s:\n", heading);
	again_print(stderr, &(struct again){ .option = NULL });
}

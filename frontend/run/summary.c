/*
 * summary.c - the closing lines of an attempt: why it stopped and how to
 * continue, why a request was not replayed, and last what it cost.
 */
#include <sys/wait.h>

#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/cap.h"
#include "frontend/run/preload.h"
#include "frontend/run/prices.h"
#include "frontend/run/protect_advice.h"
#include "frontend/run/room.h"
#include "frontend/run/run_instance.h"
#include "provider/json.h"
#include "provider/parts.h"

static struct jtext
cause_of(const struct attempt *a, const char *code)
{
	return report_find(a, "causes", "code", code);
}

static void
print_money(const struct attempt *a, const char *name, const char *word)
{
	struct jtext_iter it;
	struct jtext key, sum;
	char amount[TEXT_MAX], currency[TEXT_MAX];
	char money[MONEY_MAX];
	int n = 0;

	jtext_iter_init(&it, report_member(a, name));
	while (it.is_object && jtext_iter_next(&it, &key, &sum)) {
		words_money(text_of(sum, "0", amount), text_of(key, "",
		    currency), money, sizeof(money));
		(void)fprintf(stderr, "%s%s", text_if(n++ > 0, " + "), money);
	}
	(void)fprintf(stderr, "%s %s", text_if(n == 0, "$0.00"), word);
}

void
summary_print_again(const char *option, const char *value)
{
	again_print(stderr, &(struct again){ .option = option, .value = value,
	    .dropped = option });
}

char *
summary_verb_command(const struct attempt *a)
{
	if (a->own != NULL && a->own->has_state_option)
		return again_command("--state", a->own->state);
	if (a->own != NULL)
		return again_command(NULL, NULL);
	if (a->cli->conf_path != NULL)
		return again_command("-c", a->cli->conf_path);
	return NULL;
}

static void
explain_decision(const struct attempt *a)
{
	const bool has_failed = is_true(report_member(a, "is_error"));
	char why[TEXT_MAX], task[24];

	if (*text_of(report_member(a, "not_rebought"), "", why) == '\0')
		return;
	(void)snprintf(task, sizeof(task), "%lld", report_count(a,
	    "not_rebought_task"));
	(void)fprintf(stderr, "%s%s did not buy task %s again%s: %s.\n",
	    has_failed ? "payonce: " : "  ", a->choices.rebuy_option, task,
	    text_if(has_failed, ", which was billed for an error"), why);
	if (is_true(report_member(a, "is_output_bound")))
		(void)fputs("  " REBUY_EXPECTED " USD goes by what this run's "
		    "calls have cost.\n", stderr);
	if (a->choices.remembered.is_yes)
		(void)fputs("  `payonce rebuy` shows and changes that "
		    "decision.\n", stderr);
	if (has_failed) {
		(void)fputs("  To buy it again all the same:\n", stderr);
		summary_print_again("--redo", task);
	}
}

/* Whether `payonce rebuy yes` would cover one of the parked calls. */
static bool
has_cheap_parked(const struct attempt *a)
{
	char	 cost[TEXT_MAX];

	if (*text_of(report_member(a, "rebuy_cost"), "", cost) == '\0')
		return false;
	return decimal_is_above(RESEND_BELOW, cost);
}

static void
advise_rebuy(void)
{
	SCOPED_TEXT char *program = again_command(NULL, NULL);

	(void)fprintf(stderr, "  To always risk that for cheap calls:\n"
	    "    %s rebuy yes\n", program);
}

/* An error that has stopped a call is printed with that call's advice. */
static void
print_errors(const struct attempt *a)
{
	struct jtext_iter it;
	struct jtext error;
	char text[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "errors"));
	while (jtext_iter_next(&it, NULL, &error)) {
		text[0] = '\0';
		json_copy(jtext_child(error, "last_error"), text, sizeof(text));
		if (report_find(a, "stops", "detail", text).at != NULL)
			continue;

		SCOPED_TEXT char *sentence = errors_sentence(error);

		if (sentence != NULL)
			term_wrap(a->cli, stderr, "payonce: ", "  ", sentence);
	}
}

static void
advise_stops(const struct attempt *a, bool may_repeat)
{
	SCOPED_TEXT char *command = summary_verb_command(a);
	struct stops s = { .cli = a->cli, .out = stderr, .noun = "call",
	    .prefix = "payonce: ", .command = command, .steps = may_repeat ?
	    STEP(REPEAT) : 0 };

	if (may_repeat && report_count(a, "refused") == 0 &&
	    jtext_is_empty(report_member(a, "stops")))
		(void)fputs("payonce: the program failed or was stopped.\n",
		    stderr);
	stops_explain(&s, report_member(a, "stops"));
	if (a->own != NULL &&
	    jtext_type(report_member(a, "key_refused")) == JTEXT_STRING)
		stops_explain_cause(&s, "key");
	explain_decision(a);
	/* If nothing can be asked, a plain rerun stops at the same call. */
	if (s.steps == (cause_find("lost")->steps | STEP(REPEAT)) ||
	    s.steps == (cause_find("lagging_search")->steps | STEP(REPEAT)))
		s.steps &= ~STEP(REPEAT);
	stops_advise(&s);
	if ((s.steps & (STEP(BUY) | STEP(BUY_IF_UNLISTED))) != 0 &&
	    run_options_lack_rebuy(a) && has_cheap_parked(a))
		advise_rebuy();
	if (a->own == NULL && s.has_parked)
		(void)fputs("  At a service, --retry-parked needs an "
		    "operator's rights.\n", stderr);
}

/* Returns whether the run needs another option in order to continue. */
static bool
advise_refused(const struct attempt *a)
{
	const struct jtext unpriced = cause_of(a, "unpriced_path");

	prices_advise(a);
	if (cause_of(a, "misplaced_key").at != NULL)
		variables_print_misplaced(a, cause_of(a, "misplaced_key"));
	if (a->choices.only_replays) {
		(void)fputs("  To get what is missing from the provider, with "
		    "its key:\n", stderr);
		again_print(stderr, &(struct again){ .dropped = "--replay-only",
		    .option = a->own != NULL && !a->own->says_real_money ?
		    "--real-money" : NULL });
		return true;
	}
	return unpriced.at != NULL ||
	    cause_of(a, "misplaced_key").at != NULL ||
	    cause_of(a, "not_rebought").at != NULL ||
	    cause_of(a, "no_price").at != NULL ||
	    cause_of(a, "run_limit").at != NULL;
}

static bool
is_stuck(const struct attempt *a)
{
	return !jtext_is_empty(report_member(a, "stuck"));
}

/* Only an error or an unusable answer is worth buying again. */
static void
print_last(const struct attempt *a, bool is_signaled)
{
	char	 task[24], fault[TEXT_MAX];

	(void)snprintf(task, sizeof(task), "%lld", report_count(a,
	    "last_task"));
	(void)text_of(report_member(a, "last_fault"), "", fault);
	/* Other lines have the cause, or the user has stopped the program. */
	if (fault[0] == '\0' && (is_signaled || report_count(a, "refused") +
	    report_count(a, "parked") + report_count(a, "stuck/tasks/0") > 0))
		return;
	(void)fprintf(stderr, "payonce: the last call that the program "
	    "received is task %s%s%s\n", task, fault[0] != '\0' ? ": " : ".",
	    fault);
	if (fault[0] == '\0' || report_count(a, "refused") +
	    report_count(a, "failed/tasks/0") +
	    (is_stuck(a) && (report_count(a, "stuck/tasks/0") > 0 ||
	    !is_true(report_member(a, "stuck/is_paid")))) +
	    is_true(report_member(a, "missing/has_other_key")) +
	    report_count(a, "parked") + report_count(a, "open/calls") > 0)
		return;
	(void)fputs("  If that response made it fail, buy it again and keep "
	    "the others:\n", stderr);
	summary_print_again("--redo", task);
}

static void
print_count(long long count, const char *words)
{
	if (count > 0)
		(void)fprintf(stderr, "; %lld %s", count, words);
}

static void
print_sums(const struct attempt *a, bool may_lack_calls)
{
	static const char *const amounts[][2] = {
	    { "unbilled", "of it estimated" }, { "reserved", "reserved" },
	    { "at_risk", "at risk" } };
	static const char *const counts[][2] = {
	    { "without_result", "got no result" },
	    { "replayed_refusals", "got a recorded refusal" },
	    { "parked", "with an unknown outcome" },
	    { "rebought", "bought again" }, { "unpriced", "without a price" } };

	(void)fprintf(stderr, "payonce: run %s: %lld replayed, ", a->name,
	    report_count(a, "replayed"));
	print_money(a, "saved", "saved");
	(void)fprintf(stderr, "; %lld bought, ", report_count(a, "bought"));
	print_money(a, report_member(a, "settled").at != NULL ? "settled" :
	    "spent", "spent");
	for (size_t i = 0; i < countof(amounts); i++)
		if (!jtext_is_empty(report_member(a, amounts[i][0]))) {
			(void)fputs("; ", stderr);
			print_money(a, amounts[i][0], amounts[i][1]);
		}
	for (size_t i = 0; i < countof(counts); i++)
		print_count(report_count(a, counts[i][0]), counts[i][1]);
	print_count(refusals_count(a), "refused");
	print_count(report_count(a, "queued/calls"), "queued");
	if (may_lack_calls)
		(void)fputs("; other calls may have gone past payonce, so the "
		    "amounts may be incomplete", stderr);
	else if (report_count(a, "unpriced") > 0)
		(void)fputs("; the amounts are incomplete", stderr);
	(void)fputc('\n', stderr);
}

/* --retry-parked buys calls even if the program does not ask for them. */
static bool
has_no_sums(const struct attempt *a)
{
	return a->own != NULL && !a->choices.only_replays &&
	    report_count(a, "bought") + report_count(a, "parked") == 0 &&
	    jtext_is_empty(report_member(a, "at_risk"));
}

/*
 * The program has loaded a module, and its calls have arrived before, so it
 * needs no advice on connecting.  The last line still says that none came.
 */
static bool
is_known_to_connect(const struct attempt *a)
{
	return bypass_is_preloaded(a) && report_count(a, "recorded") > 0 &&
	    has_no_sums(a);
}

void
summary_print(const struct attempt *a, int status)
{
	const bool has_failed = status != 0;
	const bool has_started = !WIFEXITED(status) || (WEXITSTATUS(status) !=
	    NOT_FOUND && WEXITSTATUS(status) != CANNOT_EXECUTE);
	const bool is_unreached = has_started && !report_has_requests(a) &&
	    !bypass_has_hosts(a);
	const struct jtext passed = cause_of(a, "passed");
	char path[TEXT_MAX];
	struct refusal_needs needs = { false, false };
	bool needs_option, may_lack_calls;

	if (a->cli->is_json) {
		(void)fprintf(stderr, "%s\n", buf_text(&a->report));
		return;
	}
	prices_print_notes(a);
	if (is_unreached && !is_known_to_connect(a))
		variables_print_unused(a, has_failed);
	if (passed.at != NULL)
		(void)fprintf(stderr, "payonce: warning: --pass forwarded %lld "
		    "unprotected and uncounted: %s%s\n",
		    count_of(jtext_child(passed, "calls")),
		    text_of(jtext_child(passed, "path"), "", path),
		    text_if(count_of(jtext_child(passed, "paths")) > 1,
		    " and others"));
	notes_print_repeated(a, has_failed);
	notes_print_differences(a);
	print_errors(a);
	refusals_print(a);
	needs_option = room_print(a, has_failed);
	if (report_count(a, "refused") > 0) {
		needs = refusals_advise(a);
		needs_option |= advise_refused(a) || needs.change;
	}
	if (is_stuck(a))
		repeat_failure_print(a);
	needs_option |= is_stuck(a) || objects_print(a, has_failed);
	needs_option |= notes_print_clock(a, true);
	advise_stops(a, !needs_option && (needs.rerun ||
	    (has_failed && report_count(a, "arrived") > 0)));
	room_finish();
	notes_print_lookups(a);
	notes_print_open(a);
	notes_print_partial(a);
	cap_print_cut(a);
	notes_print_queued(a);
	notes_print_expiry(a);
	if (has_failed && report_count(a, "last_task") > 0 &&
	    !cap_has_cut(a, report_count(a, "last_task")))
		print_last(a, WIFSIGNALED(status));
	prices_print_paths(a);
	(void)notes_print_fees(a);
	notes_print_corrections(a);
	protect_advice_replayed(a);
	may_lack_calls = bypass_print(a);
	if (is_unreached && has_no_sums(a))
		(void)fprintf(stderr, "payonce: run %s: no call arrived, so "
		    "what the program has spent is unknown\n", a->name);
	else
		print_sums(a, may_lack_calls);
}

/*
 * notes.c - closing lines about what neither the refusals nor the sums show.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/limits.h"
#include "frontend/run/run.h"
#include "frontend/run/run_instance.h"

/* Ends a sentence that names two requests. */
static void
print_place(struct jtext d, const char *elsewhere)
{
	char	 text[TEXT_MAX];

	if (jtext_type(jtext_child(d, "path")) != JTEXT_STRING) {
		(void)fprintf(stderr, ", although their bodies are equal. A "
		    "header may differ, or the address, the path or the order "
		    "within a schema%s.\n", elsewhere);
		return;
	}
	(void)fprintf(stderr, " at %s:\n", text_of(jtext_child(d, "path"), "",
	    text));
	(void)fprintf(stderr, "    before  %s\n", text_of(jtext_child(d, "old"),
	    "(absent)", text));
	(void)fprintf(stderr, "    now     %s\n", text_of(jtext_child(d, "new"),
	    "(absent)", text));
}

bool
notes_print_clock(const struct attempt *a, bool has_ended)
{
	const bool needs_both =
	    is_true(report_member(a, "clock_miss/needs_signatures"));

	if (report_count(a, "clock_miss/task") == 0)
		return false;
	(void)fprintf(stderr, "payonce: a request is not replayed because it "
	    "has the current time%s. Task %lld differs from task %lld",
	    text_if(needs_both, " and a new signature"),
	    report_count(a, "clock_miss/task"),
	    report_count(a, "clock_miss/old_task"));
	print_place(report_member(a, "clock_miss"), "");
	(void)fprintf(stderr, "  To replay such calls instead of buying them "
	    "again, %sadd --ignore-clock. The answers are then those of the "
	    "earlier time%s:\n", text_if(!has_ended, "stop this command and "),
	    text_if(needs_both, ", and about the earlier content of that URL"));
	again_print(stderr, &(struct again){ .option = needs_both ?
	    "--ignore-clock --ignore-signatures" : "--ignore-clock" });
	return true;
}

static void
print_unused(const struct attempt *a)
{
	const long long unused = report_count(a, "difference/unused");

	(void)fprintf(stderr, "payonce: calls were bought while %lld earlier "
	    "response%s stayed unused.", unused, plural_s(unused));
	if (report_count(a, "difference/task") !=
	    report_count(a, "clock_miss/task")) {
		(void)fprintf(stderr, " Task %lld differs from task %lld",
		    report_count(a, "difference/task"),
		    report_count(a, "difference/old_task"));
		print_place(report_member(a, "difference"), "");
		(void)fputs("  Either the program has skipped those calls, as "
		    "one that keeps its own results does, or their requests "
		    "have changed and it has paid for them again.", stderr);
	}
	if (report_count(a, "difference/calls") > 0) {
		(void)fputs(" Unused: ", stderr);
		objects_print_bill(report_member(a, "difference"));
		(void)fputc('.', stderr);
	}
	(void)fputc('\n', stderr);
}

void
notes_print_partial(const struct attempt *a)
{
	const long long first = report_count(a, "partial/0");
	struct jtext_iter it;
	struct jtext task;

	if (first == 0)
		return;
	(void)fputs("payonce: warning: the program got only partial output "
	    "from", stderr);
	jtext_iter_init(&it, report_member(a, "partial"));
	while (jtext_iter_next(&it, NULL, &task))
		(void)fprintf(stderr, " task %lld,", count_of(task));

	SCOPED_TEXT char *command = summary_verb_command(a);

	(void)fprintf(stderr, " since the vendor's wait ended before the job. "
	    "A rerun gets the same, because later requests may build on it.\n  "
	    "Let the program poll the job to its end. To see the whole "
	    "result:\n    %s show %lld\n", text_or(command, "payonce"), first);
}

void
notes_print_differences(const struct attempt *a)
{
	if (report_count(a, "difference/unused") > 0)
		print_unused(a);
	if (report_count(a, "miss/old_task") > 0) {
		(void)fprintf(stderr, "payonce: the first request without a "
		    "recorded response differs from task %lld",
		    report_count(a, "miss/old_task"));
		print_place(report_member(a, "miss"), "; or it is one more "
		    "sample");
	}
}

/* Whether the program shows that it keeps results of its own. */
static bool
skips_work(const struct attempt *a, bool has_failed)
{
	return is_true(report_member(a, "repeated/was_fresh")) ||
	    is_true(report_member(a, "repeated/skips_first")) ||
	    (!has_failed && is_true(report_member(a, "repeated/asks_fewer")));
}

void
notes_print_repeated(const struct attempt *a, bool has_failed)
{
	const long long	 samples = report_count(a, "repeated/samples");
	const long long	 calls = report_count(a, "repeated/calls");
	char		 cost[TEXT_MAX], money[MONEY_MAX] = "no known price";

	if (samples == 0 || a->choices.only_replays || a->choices.is_fresh)
		return;
	if (!skips_work(a, has_failed)) {
		if (is_true(report_member(a, "repeated/is_unclear")))
			(void)fprintf(stderr, "payonce: the first %lld samples "
			    "were replayed. If the program skips finished "
			    "work, see \"Ask one prompt several times\" in "
			    "RUNS.md.\n", samples);
		return;
	}
	if (*text_of(report_member(a, "repeated/cost"), "", cost) != '\0')
		words_money(cost, "USD", money, sizeof(money));
	(void)fprintf(stderr, "payonce: %lld samples of a repeated prompt "
	    "were replayed. A program with its own cache or checkpoint gets "
	    "duplicates that way, and needs --no-replay, which would have "
	    "bought %lld more calls (%s).\n", samples, calls, money);
}

/* A job with an id can always be polled, so parking it gains nothing. */
void
notes_print_open(const struct attempt *a)
{
	const long long calls = report_count(a, "open/calls");
	struct jtext_iter it;
	struct jtext task;
	char first[24];
	long long shown = 0;

	if (calls == 0)
		return;
	(void)fprintf(stderr, "payonce: %lld call%s still open: task", calls,
	    plural(calls, " is", "s are"));
	jtext_iter_init(&it, report_member(a, "open/tasks"));
	for (const char *joint = plural_s(calls);
	    jtext_iter_next(&it, NULL, &task); joint = ",", shown++)
		(void)fprintf(stderr, "%s %lld", joint, count_of(task));
	(void)snprintf(first, sizeof(first), "%lld", report_count(a,
	    "open/tasks/0"));
	(void)fprintf(stderr, "%s. Task %s was sent %lld s ago. ",
	    text_if(shown < calls, " and others"), first,
	    report_count(a, "open/age_s"));
	if (a->own != NULL && a->own->options.is_abandoned &&
	    a->own->options.shares_fate) {
		(void)fputs("A rerun takes over the accepted jobs. A response "
		    "that has not arrived is lost with the container, and its "
		    "call may be billed and parked.\n", stderr);
		return;
	}
	(void)fprintf(stderr, "A rerun takes %s over, which costs nothing.\n",
	    plural(calls, "it", "them"));
	if (is_true(report_member(a, "open/has_id")))
		return;
	(void)fputs("  If it hangs, park it, so that you can decide to buy it "
	    "again:\n", stderr);
	summary_print_again("--park", first);
}

/* `cancel --job` would also give up the jobs that are paid for. */
void
notes_print_queued(const struct attempt *a)
{
	const long long calls = report_count(a, "queued/calls");
	const char *them = plural(calls, "it", "them");
	struct jtext_iter it;
	struct jtext task;
	long long shown = 0;

	if (calls == 0)
		return;

	SCOPED_TEXT char *command = summary_verb_command(a);

	(void)fprintf(stderr, "payonce: %lld queued job%s may still be bought "
	    "%s. The amounts below leave %s out.\n  To cancel %s:\n    %s "
	    "cancel", calls, plural_s(calls),
	    is_true(report_member(a, "queued/are_stopped")) ?
	    "at the run's next start" : "after this command has ended",
	    them, them, text_or(command, "payonce"));
	jtext_iter_init(&it, report_member(a, "queued/tasks"));
	for (; jtext_iter_next(&it, NULL, &task); shown++)
		(void)fprintf(stderr, " %lld", count_of(task));
	(void)fputc('\n', stderr);
	if (shown < calls)
		(void)fprintf(stderr, "  Those are the first %lld. With --job "
		    "%lld in their place, it cancels all, also those that were "
		    "sent.\n", shown, report_count(a, "job_id"));
}

/* After any other end, the instance collects the open calls. */
void
notes_print_expiry(const struct attempt *a)
{
	char	 advice[TEXT_MAX];

	if (a->own != NULL && (a->own->options.leaves_jobs ||
	    a->own->options.shares_fate ||
	    is_true(report_member(a, "expiry/is_stopped")) ||
	    jtext_type(report_member(a, "key_refused")) == JTEXT_STRING) &&
	    *text_of(report_member(a, "expiry/advice"), "", advice) != '\0')
		(void)fprintf(stderr, "payonce: %s\n", advice);
}

void
notes_print_lookups(const struct attempt *a)
{
	struct jtext_iter	 it;
	struct jtext		 kind;

	jtext_iter_init(&it, report_member(a, "findable_kinds"));
	while (a->own != NULL && jtext_iter_next(&it, NULL, &kind))
		if (is_true(report_kind(a, kind, "needs_lookups"))) {
			(void)fputs("payonce: with --lookups, later responses "
			    "that get lost like this are recovered for free. "
			    "The vendor then stores the prompts and answers.\n",
			    stderr);
			return;
		}
}

void
notes_print_corrections(const struct attempt *a)
{
	struct jtext_iter	 it;
	struct jtext		 note;
	char			 text[TEXT_MAX];

	jtext_iter_init(&it, report_member(a, "corrections"));
	while (jtext_iter_next(&it, NULL, &note))
		(void)fprintf(stderr, "payonce: warning: %s.\n",
		    text_of(note, "", text));
}

bool
notes_print_fees(const struct attempt *a)
{
	char	 fees[TEXT_MAX], text[LIMITS_TEXT_MAX];

	if (*text_of(report_member(a, "missing_fees"), "", fees) == '\0')
		return false;
	limits_describe_fees(fees, "call", a->own != NULL, text);
	(void)fprintf(stderr, "payonce: warning: %s.\n", text);
	return true;
}

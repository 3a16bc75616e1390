/*
 * objects.c - closing lines about a run's objects at the vendor: those that are
 * missing, have other content, have failed or are left unused.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/run.h"

enum { REDO_MAX = 2000 };

void
objects_print_bill(struct jtext bill)
{
	const long long calls = count_of(jtext_child(bill, "calls"));
	const long long unpriced = count_of(jtext_child(bill, "unpriced"));
	char text[TEXT_MAX], money[MONEY_MAX];

	(void)fprintf(stderr, "%lld call%s (%s%s", calls, plural_s(calls),
	    text_of(jtext_child(bill, "first"), "", text),
	    text_if(calls > 1, " and others"));
	if (unpriced < calls) {
		words_money(text_of(jtext_child(bill, "cost"), "0",
		    text), "USD", money, sizeof(money));
		(void)fprintf(stderr, "; %s", money);
	}
	if (unpriced > 0)
		(void)fprintf(stderr, "; %lld without a known price", unpriced);
	(void)fputc(')', stderr);
}

void
objects_print_quote(struct jtext quote, const char *end)
{
	const struct jtext	 later = jtext_child(quote, "later_calls");

	objects_print_bill(quote);
	(void)fputs(" again, and the calls that build on that", stderr);
	if (count_of(jtext_child(later, "calls")) > 0) {
		(void)fputs(". Of those that have finished, that is at most ",
		    stderr);
		objects_print_bill(later);
	}
	(void)fputs(end, stderr);
}

/* A GET has missed it, and no new paid call has needed it. */
static void
print_absent(const struct attempt *a, const char *name)
{
	if (is_true(report_member(a, "missing/is_gone"))) {
		(void)fprintf(stderr, "payonce: the provider does not have %s. "
		    "It was deleted or has expired.\n  Let", name);
	} else {
		(void)fprintf(stderr, "payonce: the provider did not serve %s. "
		    "It is not ready, its path is wrong, or it was deleted or "
		    "has expired.\n  To ask again; " SAME_IS_FREE ":\n", name);
		again_print(stderr, &(struct again){ .option = NULL });
		(void)fputs("  If it is gone, let", stderr);
	}
	(void)fprintf(stderr, " the program skip it, or see \"Objects\" in "
	    "payonce-run(1) to replace task %lld, which buys ",
	    report_count(a, "missing/task"));
	objects_print_quote(report_member(a, "missing"), ".\n");
}

/* A program that succeeds may well have asked for a path that never existed. */
static bool
print_missing(const struct attempt *a, bool has_failed)
{
	const long long later = report_count(a, "missing/later");
	char object[TEXT_MAX], path[TEXT_MAX], task[24];

	(void)text_of(report_member(a, "missing/object"), "", object);
	(void)text_of(report_member(a, "missing/path"), "", path);
	(void)snprintf(task, sizeof(task), "%lld", report_count(a,
	    "missing/task"));
	if (is_true(report_member(a, "missing/has_other_key")) &&
	    (object[0] != '\0' || has_failed)) {
		(void)fprintf(stderr, "payonce: the provider does not show %s, "
		    "but task %s was sent with another key or base URL, so it "
		    "may still exist.\n  If that key is lost, see \"Objects\" "
		    "in payonce-run(1). Otherwise set it again, and repeat "
		    "the command, which costs nothing:\n",
		    text_filled_or(object, path), task);
		again_print(stderr, &(struct again){ .option = NULL });
		return true;
	}
	if (!has_failed && !is_true(report_member(a, "missing/is_for_call")))
		return false;
	if (object[0] == '\0' && path[0] == '\0')
		return false;
	if (report_count(a, "missing/task") > 0 &&
	    !is_true(report_member(a, "missing/is_for_call"))) {
		print_absent(a, text_filled_or(object, path));
		return true;
	}
	(void)fprintf(stderr, "payonce: the program needs %s, which this run "
	    "has made, but it was deleted or has expired.\n", object);
	if (report_count(a, "missing/task") == 0) {
		(void)fputs("  A rerun uploads it again:\n", stderr);
		again_print(stderr, &(struct again){ .option = NULL });
		return true;
	}
	if (later > 0)
		(void)fprintf(stderr, "  Uploads that it has not reached may "
		    "be gone too. If it has no new call for those, leave out "
		    "the last %lld of the tasks below.\n", later);
	(void)fprintf(stderr, "  To make %s anew, which buys ",
	    report_count(a, "missing/tasks/1") > 0 ? "them" : "it");
	objects_print_quote(report_member(a, "missing"), ":\n");
	objects_print_redo(report_member(a, "missing/tasks"));
	return true;
}

void
objects_print_redo(struct jtext tasks)
{
	struct jtext_iter it;
	struct jtext task;
	SCOPED_BUF struct buf options = { .max = (size_t)32 * REDO_MAX };

	jtext_iter_init(&it, tasks);
	for (int n = 0; n < REDO_MAX && jtext_iter_next(&it, NULL, &task);
	    n++) {
		if (n < REPEATS_MAX)
			buf_printf(&options, "%s--redo ", text_if(n > 0, " "));
		else
			buf_putc(&options, ',');
		buf_printf(&options, "%lld", count_of(task));
	}
	again_print(stderr, &(struct again){ .option = buf_text(&options),
	    .dropped = "--replay-only" });
}

static bool
print_stale(const struct attempt *a)
{
	const bool has_others = report_count(a, "stale/tasks/1") > 0;
	char object[TEXT_MAX];

	if (*text_of(report_member(a, "stale/object"), "", object) == '\0')
		return false;
	(void)fprintf(stderr, "payonce: an earlier start put other documents "
	    "or turns into %s%s, so an answer would be wrong.\n  To make %s "
	    "anew, which buys ", object, text_if(has_others, " and others"),
	    has_others ? "them" : "it");
	objects_print_quote(report_member(a, "stale"), ":\n");
	objects_print_redo(report_member(a, "stale/tasks"));
	return true;
}

static bool
print_failed(const struct attempt *a)
{
	const long long task = report_count(a, "failed/tasks/0");
	const long long jobs = report_length(a, "failed/tasks");

	if (task == 0)
		return false;
	(void)fprintf(stderr, "payonce: the job%s of task %lld%s failed at the "
	    "provider, %s. A rerun replays the failure.\n  To order %lld job%s "
	    "again, and keep the other calls:\n", plural_s(jobs), task,
	    text_if(jobs > 1, " and others"),
	    is_true(report_member(a, "failed/are_free")) ? "at no cost" :
	    "and may have been billed", jobs, plural_s(jobs));
	objects_print_redo(report_member(a, "failed/tasks"));
	return true;
}

bool
objects_print(const struct attempt *a, bool has_failed)
{
	char	 path[TEXT_MAX];

	if (*text_of(report_member(a, "recalled"), "", path) != '\0' &&
	    !a->choices.only_replays)
		(void)fprintf(stderr, "payonce: the provider no longer shows "
		    "%s, so the program got what this run last saw.\n", path);
	(void)objects_print_unused_batch(a);
	return print_missing(a, has_failed) || print_stale(a) ||
	    print_failed(a);
}

bool
objects_print_unused_batch(const struct attempt *a)
{
	const long long batches = report_count(a, "unused_batch/batches");
	char id[TEXT_MAX];

	if (batches > 0)
		(void)fprintf(stderr, "payonce: warning: the program has "
		    "created another vendor batch, while %s (task %lld)%s "
		    "unused. Their requests differ, perhaps only in an id or a "
		    "time. Each is billed unless you cancel it at the "
		    "vendor.\n", text_of(report_member(a, "unused_batch/id"),
		    "the earlier one", id),
		    report_count(a, "unused_batch/task"),
		    plural(batches, " is", " and others are"));
	return batches > 0;
}

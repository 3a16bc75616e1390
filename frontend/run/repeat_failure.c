/*
 * repeat_failure.c - the closing lines of a rerun that has failed after the
 * same request as the start before it (sql/functions/run/run_progress.sql).
 */
#include "frontend/lib/advice/again.h"
#include "frontend/run/run.h"

#define OWN_ERROR	"See the program's own error. Once its cause is " \
			"corrected, this replays what was paid for"

static void
print_request(const struct attempt *a)
{
	const long long	 status = report_count(a, "stuck/status");
	char		 method[TEXT_MAX], path[TEXT_MAX];

	(void)fprintf(stderr, "payonce: this start got no further than the one "
	    "before. Its last request was again %s %s, ",
	    text_of(report_member(a, "stuck/method"), "", method),
	    text_of(report_member(a, "stuck/path"), "", path));
	if (status > 0)
		(void)fprintf(stderr, "with the status %lld.\n", status);
	else
		(void)fputs("which got no response.\n", stderr);
}

static bool
has_verdict(const struct attempt *a, const char *verdict)
{
	return jtext_is(report_member(a, "stuck/verdict"), verdict);
}

static void
print_repeat(const char *text)
{
	(void)fprintf(stderr, "  %s:\n", text);
	again_print(stderr, &(struct again){ .option = NULL });
}

static void
print_redo(const struct attempt *a, const char *introduction)
{
	(void)fprintf(stderr, "  %s, which buys ", introduction);
	objects_print_quote(report_member(a, "stuck"), ":\n");
	objects_print_redo(report_member(a, "stuck/tasks"));
}

/* The job may only be slow, so there is no command to paste. */
static void
mention_redo(const struct attempt *a, const char *condition)
{
	if (report_count(a, "stuck/tasks/0") == 0)
		return;
	(void)fprintf(stderr, "  Only if %s, add --redo with task %lld, which "
	    "buys ", condition, report_count(a, "stuck/task"));
	objects_print_quote(report_member(a, "stuck"), ".\n");
}

static void
advise_replayed(const struct attempt *a, long long task)
{
	if (has_verdict(a, "gone")) {
		(void)fprintf(stderr, "  Task %lld was replayed, but what it "
		    "has made was deleted or has expired.\n", task);
		print_redo(a, "To make it anew");
	} else if (has_verdict(a, "failed")) {
		(void)fprintf(stderr, "  Task %lld was replayed, but what it "
		    "has made has failed at the provider.\n", task);
		print_repeat("If the program can go on without it, this "
		    "replays what was paid for");
		print_redo(a, "If it needs that result, order it anew");
	} else if (has_verdict(a, "suspect")) {
		print_repeat(OWN_ERROR);
		print_redo(a, "If that response is an error, or its link has "
		    "expired, order it anew");
	} else {
		print_repeat(OWN_ERROR);
		mention_redo(a, "the job has failed or expired");
	}
}

/* A purchase is advised only if no free step remains (law 10). */
void
repeat_failure_print(const struct attempt *a)
{
	const long long	 task = report_count(a, "stuck/task");
	const long long	 status = report_count(a, "stuck/status");

	print_request(a);
	if (has_verdict(a, "unfinished")) {
		(void)fprintf(stderr, "  The job of task %lld had not "
		    "finished. It may still finish and be billed, so repeat "
		    "the command later; " SAME_IS_FREE ":\n", task);
		again_print(stderr, &(struct again){ .option = NULL });
	} else if (is_true(report_member(a, "stuck/has_other_key"))) {
		(void)fprintf(stderr, "  Task %lld was sent with another key "
		    "or base URL, so what it has made may still exist.\n",
		    task);
		print_repeat("If that key is lost, see \"Objects\" in "
		    "payonce-run(1). Otherwise set it again, and repeat the "
		    "command, which costs nothing");
	} else if (has_verdict(a, "absent")) {
		print_repeat("The result is not ready, the path is wrong, or "
		    "it has expired. To ask again; " SAME_IS_FREE);
		mention_redo(a, "it has expired");
	} else if (report_count(a, "stuck/tasks/0") > 0 &&
	    !is_true(report_member(a, "missing/is_for_call")))
		advise_replayed(a, task);
	else if (objects_print(a, true))
		return;
	else if (status == 0 || status == 408 || status == 429 || status >= 500)
		print_repeat("That may pass. Repeat the command later; "
		    SAME_IS_FREE);
	else
		print_repeat(OWN_ERROR);
}

/*
 * watch_summary.c - a job's progress in lines that can be drawn again.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/report/progress.h"
#include "frontend/lib/report/report.h"

/* Prints exactly one line, so that it can be erased again. */
static void
print_fitted(const struct cli *cli, const char *text)
{
	SCOPED_TEXT char *clean = term_clean(text);
	SCOPED_TEXT char *fit = NULL;

	if (cli->width > 0)
		fit = term_fit(clean, (size_t)cli->width, cli->has_utf8);
	(void)puts(text_or(fit, clean));
}

size_t
watch_summary(struct cli *cli, const char *job, const struct progress *p)
{
	SCOPED_TEXT char *money = job_money(cli, job);
	size_t lines = 2;

	print_fitted(cli, p->counts);
	print_fitted(cli, text_or_empty(money));
	if (p->obstacle[0] != '\0') {
		print_fitted(cli, p->obstacle);
		lines++;
	}
	return lines + errors_print(cli, stdout, "", progress_errors(p));
}

/*
 * retry_parked.c - --retry-parked: finishes a batch's or a run's parked tasks.
 *
 * The free steps come first.  It then offers to buy what has no free step, and
 * what the provider has just said that it does not have.  If its list lags, the
 * offer says that it may pay twice.
 */
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/report/causes.h"
#include "frontend/lib/report/progress.h"
#include "frontend/lib/report/report.h"
#include "frontend/tasks/here.h"
#include "frontend/tasks/retry.h"
#include "sql/queries.h"

static const char	parked_sql[] =
    "SELECT array_agg(task_id) AS ids, count(*) AS n FROM payonce.job_task "
    "WHERE job_id = $1 AND status = 'OUTCOME_UNKNOWN'";
static const char	left_sql[] =
    "SELECT count(*) AS n FROM payonce.generation_task "
    "WHERE id = ANY ($1::bigint[]) AND status = 'OUTCOME_UNKNOWN'";

static int
confirm(struct cli *cli, const char *ids, const struct retry_options *o,
    FILE *out)
{
	struct quote again = { .tasks = 0 }, risk = { .tasks = 0 };
	char text[SUMMARY_MAX];

	if (quote_add(cli, &again, sql_requeue_quote, 2,
	    (const char *[]){ ids, "f" }) != 0)
		return EXIT_CODE_FAILED;
	if (quote_add(cli, &risk, sql_requeue_quote, 2,
	    (const char *[]){ ids, "t" }) != 0)
		return EXIT_CODE_FAILED;
	if (again.tasks == 0)
		return 0;
	(void)fprintf(out, "at risk %s: parked, and possibly billed already\n",
	    quote_text(&risk, text));
	(void)fprintf(out, "again   %s\n", quote_text(&again, text));
	if (!o->is_dry && !o->is_yes && !input_confirm(cli))
		return EXIT_CODE_FAILED;
	return 0;
}

static void
warn_of_lag(const PGresult *plan, FILE *out)
{
	int	 n = 0;

	for (int i = 0; i < PQntuples(plan); i++)
		n += cause_is_lagging(db_text(plan, i, "cause")) &&
		    text_is_same(db_text(plan, i, "action"), "requeue");
	if (n > 0)
		(void)fprintf(out, "warning the provider lists requests late, "
		    "and may still have %d: this may pay twice\n", n);
}

/* A refused task stays parked, and the summary shows it. */
static void
decide(struct cli *cli, const PGresult *plan, int row,
    const struct retry_options *o)
{
	const char	*id = db_text(plan, row, "id");
	const char	*action = db_text(plan, row, "action");

	if (!text_is_same(action, "requeue") && !text_is_same(action, "failed"))
		return;
	if (worker_is_sending(cli, id))
		cli_fail(cli, "run this command again later", "task %s: a "
		    "worker still waits for its response", id);
	else
		recheck_resolve(cli, plan, row, o);
}

static int
retry(struct cli *cli, const PGresult *parked, const struct retry_options *o,
    FILE *out)
{
	const char *listed = db_text(parked, 0, "ids");
	SCOPED_ROWS PGresult *plan = recheck_run(cli, listed, o, out);

	if (plan == NULL)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *left = db_query(cli, left_sql, 1, &listed);
	SCOPED_TEXT char *ids = recheck_ids(plan, "requeue");
	const int64_t found =
	    db_i64(parked, 0, "n", 0) - db_i64(left, 0, "n", 0);

	if (left != NULL && found > 0)
		(void)fprintf(out, "found   %lld parked at the provider, which "
		    "%s fetched for free\n", (long long)found,
		    plural(found, "is", "are"));
	warn_of_lag(plan, out);
	if (left == NULL || confirm(cli, ids, o, out) != 0)
		return EXIT_CODE_FAILED;
	for (int i = 0; !o->is_dry && i < PQntuples(plan); i++)
		decide(cli, plan, i, o);
	return 0;
}

PGresult *
parked_list(struct cli *cli, const char *job)
{
	return db_query(cli, parked_sql, 1, &job);
}

int
parked_retry(struct cli *cli, const PGresult *parked,
    const struct retry_options *o, FILE *out)
{
	if (parked == NULL)
		return EXIT_CODE_FAILED;
	if (db_i64(parked, 0, "n", 0) > 0)
		return retry(cli, parked, o, out);
	(void)fputs("parked  nothing\n", out);
	return 0;
}

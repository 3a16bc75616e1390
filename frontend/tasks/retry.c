/*
 * retry.c - orders failed or canceled tasks again.
 */
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/report/progress.h"
#include "frontend/lib/report/report.h"
#include "frontend/tasks/retry.h"

/* Reports the tasks that get no new retry; false if one was refused. */
static bool
report_skipped(const struct cli *cli, const PGresult *res)
{
	bool	 is_ok = true;

	for (int i = 0; i < PQntuples(res); i++) {
		const char	*id = db_text(res, i, "task_id");
		const char	*refusal = db_text(res, i, "refusal");

		is_ok &= refusal == NULL;
		if (refusal != NULL)
			cli_fail(cli, NULL, "task %s cannot be retried: %s", id,
			    refusal);
		else if (!db_bool(res, i, "is_new") && !cli->is_json)
			(void)printf("task %s was already retried as task %s\n",
			    id, db_text(res, i, "retry_id"));
	}
	return is_ok;
}

static int
order(struct cli *cli, const char *ids, const struct retry_options *o)
{
	const char *params[] = { ids, o->actor, o->note };
	SCOPED_ROWS PGresult *res = db_query(cli,
	    "SELECT * FROM payonce.retry_tasks($1::bigint[], $2, $3)", 3,
	    params);
	const bool is_ok = res != NULL && report_skipped(cli, res);

	for (int i = 0; i < PQntuples(res); i++)
		if (cli->is_json)
			json_print_row(res, i);
		else if (db_bool(res, i, "is_new"))
			(void)printf("task %s is retried as task %s\n",
			    db_text(res, i, "task_id"),
			    db_text(res, i, "retry_id"));
	return is_ok ? 0 : EXIT_CODE_FAILED;
}

static int
follow_plan(struct cli *cli, const char *ids, const struct retry_plan *plan,
    const struct retry_options *o)
{
	char text[SUMMARY_MAX];

	if (plan->quote.tasks > 0)
		(void)fprintf(cli->is_json ? stderr : stdout,
		    "%s\nRetry: %s.\n", plan->spent,
		    quote_text(&plan->quote, text));
	else if (PQntuples(plan->tasks) == 0 && !cli->is_json)
		(void)puts("nothing to retry");
	if (o->is_dry) {
		const bool is_ok = report_skipped(cli, plan->tasks);

		if (cli->is_json)
			quote_print_json(&plan->quote);
		return is_ok ? 0 : EXIT_CODE_FAILED;
	}
	if (plan->quote.tasks != 0 && !o->is_yes && !input_confirm(cli))
		return EXIT_CODE_FAILED;
	return order(cli, ids, o);
}

int
retry_ids(struct cli *cli, const char *ids, const struct retry_options *o)
{
	struct retry_plan plan;
	const int rc = quote_retry(cli, ids, &plan);
	SCOPED_ROWS PGresult *tasks = plan.tasks;

	if (rc != 0)
		return rc;
	return follow_plan(cli, ids, &plan, o);
}

PGresult *
retry_list(struct cli *cli, const char *job)
{
	PGresult	*res = db_query(cli,
	    "SELECT count(*) AS total, array_agg("
	    "task_id) FILTER (WHERE status IN ('FAILED', 'CANCELED') AND "
	    "(status = effective_status OR NOT payonce.is_left_out(task_id))) "
	    "AS ids FROM payonce.job_task WHERE job_id = $1", 1, &job);

	if (res == NULL || db_i64(res, 0, "total", 0) > 0)
		return res;
	cli_fail(cli, NULL, "no task has the job %s", job);
	PQclear(res);
	return NULL;
}

int
retry_job(struct cli *cli, const char *job, const struct retry_options *o)
{
	SCOPED_ROWS PGresult *res = retry_list(cli, job);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	return retry_ids(cli, db_text(res, 0, "ids"), o);
}

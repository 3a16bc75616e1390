/*
 * job.c - payonce job: steps that feed each other, from a file; and what show
 * and watch tell of a whole job.
 */
#include <string.h>

#include "frontend/cli/cmd/cmd.h"
#include "frontend/lib/command/attach.h"
#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/report/paths.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { STEPS_SHOWN = 50 };

static const char	file_next[] = "the file has a job, such as {\"steps\": "
    "{\"still\": {\"kind\": \"image\", \"input\": {\"prompt\": \"a red "
    "fox\"}}}}; payonce(1), JOBS, has more";

static const char	events_sql[] =
    "SELECT e.task_id, t.step, e.attempt, e.from_status::text AS from_status, "
    "e.to_status::text AS to_status, e.reason, e.detail, e.actor, e.host, "
    "e.at, to_char(extract(epoch FROM e.at - min(t.created_at) OVER ()), "
    "'FM999999990.0') AS after_s, NULL AS text_only, "
    "coalesce(t.step, '#' || t.id) AS who, "
    "payonce.detail_summary(t.provider, e.detail) AS summary "
    "FROM payonce.task_event e JOIN payonce.generation_task t "
    "ON t.id = e.task_id WHERE t.job_id = $1::bigint ORDER BY e.at, e.id";

static void
put_step(const struct cli *cli, struct table *t, const PGresult *res, int row,
    bool has_estimates)
{
	const char	*status = db_text(res, row, "status");
	const char	*estimated = db_text(res, row, "estimated");
	const char	*vendor = db_text(res, row, "vendor");
	const char	*model = db_text(res, row, "vendor_model");
	char		 cost[80], percent[PERCENT_MAX];

	tasks_cost(res, row, cost, sizeof(cost));
	table_cell(t, COLOUR_BOLD, db_text(res, row,
	    db_text(res, row, "name") != NULL ? "name" : "step"));
	table_cellf(t, COLOUR_NONE, "#%s", db_text(res, row, "id"));
	table_cell(t, COLOUR_NONE, folder_label(cli, db_text(res, row,
	    "kind")));
	table_cell(t, words_task_colour(res, row), words_task_status(res, row));
	table_cell(t, COLOUR_NONE, cost);
	if (has_estimates) {
		table_money(t, COLOUR_NONE, estimated, db_text(res, row,
		    "currency"), "");
		table_cell(t, COLOUR_NONE, comparison_percent(db_text(res, row,
		    "difference"), percent));
	}
	table_cellf(t, COLOUR_NONE, "%s%s%s", text_or_empty(vendor),
	    text_if(vendor != NULL && model != NULL, ", "),
	    text_or_empty(model));
	table_cell(t, COLOUR_NONE, db_text(res, row, "after_text"));
	if (db_bool(res, row, "is_replaced"))
		table_cell(t, COLOUR_DIM, "replaced by a later call");
	else if (strcmp(status, "SUCCEEDED") == 0)
		table_cell(t, COLOUR_NONE, NULL);
	else
		table_cell(t, COLOUR_DIM, db_text(res, row, "why"));
}

/* The table may have cut the reason short. */
static void
put_fell_back(const struct cli *cli, const PGresult *res, int row)
{
	SCOPED_TEXT char *text = mem_printf("step %s fell back to %s, #%s: %s",
	    db_text(res, row, "step"), db_text(res, row, "fallback"),
	    db_text(res, row, "fell_back_to"),
	    text_or_empty(db_text(res, row, "why")));

	term_wrap(cli, stdout, "  note  ", "        ", text);
}

/* A fallback has the outcome of its pair. */
static void
put_pair_end(const PGresult *res, int row)
{
	const char *first = db_text(res, row, "fallback_for");
	const char *status = db_text(res, row, "status");

	if (first == NULL)
		return;
	if (strcmp(status, "SUCCEEDED") == 0)
		(void)printf("  note  step %s has run in place of step %s\n",
		    db_text(res, row, "step"), first);
	else if (text_is_same(db_text(res, row, "effective_status"), "FAILED"))
		(void)printf("  next  `payonce retry %s` orders step %s and "
		    "its fallback again\n", db_text(res, row, "id"), first);
	else if (strcmp(status, "FAILED") == 0)
		(void)printf("  note  step %s is optional, so the job does not "
		    "fail with it\n", first);
}

/* The files that the job was for, and what a person can do for the rest. */
static void
put_ends(const struct cli *cli, const PGresult *res)
{
	const char	*files, *status, *id;
	char		*copy, *next, *path;
	int		 i;

	for (i = 0; i < PQntuples(res); i++) {
		files = db_text(res, i, "files");
		status = db_text(res, i, "status");
		id = db_text(res, i, "id");
		if (db_bool(res, i, "is_replaced"))
			continue;
		copy = next = files != NULL ? mem_strdup(files) : NULL;
		while ((path = strsep(&next, "\n")) != NULL)
			term_wrap(cli, stdout, "  file  ", "        ", path);
		mem_free(copy);
		if (strcmp(status, "OUTCOME_UNKNOWN") == 0)
			(void)printf("  next  a person decides about #%s: "
			    "`payonce show %s`\n", id, id);
		else if (db_text(res, i, "fell_back_to") != NULL)
			put_fell_back(cli, res, i);
		else if (db_text(res, i, "fallback") != NULL ||
		    db_text(res, i, "fallback_for") != NULL)
			put_pair_end(res, i);
		else if (!text_is_same(status, db_text(res, i,
		    "effective_status")))
			(void)printf("  note  step %s is optional, so the job "
			    "does not fail with it\n", db_text(res, i, "step"));
		else if (strcmp(status, "FAILED") == 0 &&
		    text_is_same(db_text(res, i, "step"), db_text(res, i,
		    "name")) && db_text(res, i, "dedupe_key") != NULL)
			(void)printf("  next  change step %s, and enqueue "
			    "the job again under its key, or `payonce retry "
			    "%s`\n", db_text(res, i, "step"), id);
	}
}

static int
show_text(struct cli *cli, const char *job, const PGresult *res,
    const PGresult *events)
{
	struct table	*t = table_new();
	const char	*key = db_text(res, 0, "dedupe_key");
	char		*money = job_money(cli, job), sums[COMPARISON_MAX];
	const bool	 has_estimates = *comparison_of_job(cli, job, sums) !=
			    '\0';
	int		 i, rc;

	(void)printf("%sjob %s%s%s%s  %s\n", colour_on(cli, COLOUR_BOLD), job,
	    colour_off(cli, COLOUR_BOLD), key != NULL ? "  " : "",
	    key != NULL ? key : "", money != NULL ? money : "");
	mem_free(money);
	if (has_estimates)
		term_wrap(cli, stdout, "", "  ", sums);
	(void)putchar('\n');
	table_column(t, "STEP", 0);
	table_column(t, "TASK", COLUMN_RIGHT);
	table_column(t, "KIND", 0);
	table_column(t, "STATUS", 0);
	table_column(t, "COST", COLUMN_RIGHT);
	if (has_estimates) {
		table_column(t, "ESTIMATED", COLUMN_RIGHT);
		table_column(t, "DIFF", COLUMN_RIGHT);
	}
	table_column(t, "BY", COLUMN_SHRINK);
	table_column(t, "AFTER", COLUMN_SHRINK);
	table_column(t, "WHY", COLUMN_SHRINK);
	for (i = 0; i < PQntuples(res); i++)
		put_step(cli, t, res, i, has_estimates);
	rc = table_print(t, cli, stdout);
	table_free(&t);
	if (events == NULL)
		return rc != 0 ? EXIT_CODE_FAILED : EXIT_CODE_OK;
	put_ends(cli, res);
	(void)putchar('\n');
	return rc != 0 ? EXIT_CODE_FAILED : story_print(cli, events);
}

int
job_show(struct cli *cli, const char *job)
{
	const char	*params[] = { job, NULL };
	PGresult	*res, *events = NULL;
	struct progress	 p;
	int		 rc = EXIT_CODE_FAILED;

	if (progress_read(cli, job, &p) != 0)
		return rc;
	if (p.total > STEPS_SHOWN && !cli->is_json)
		params[1] = "50";
	res = db_query(cli, sql_job_steps, 2, params);
	paths_locate_results(cli->conf, res);
	paths_locate_lines(cli->conf, res, "files");
	if (res != NULL && PQntuples(res) == 0) {
		cli_fail(cli, "`payonce list` shows the tasks",
		    "no task has the job %s", job);
	} else if (res != NULL && params[1] != NULL) {
		rc = show_text(cli, job, res, NULL);
		(void)printf("%s; --json lists all tasks\n", p.counts);
	} else if (res != NULL &&
	    (events = db_query(cli, events_sql, 1, &job)) != NULL) {
		if (cli->is_json) {
			(void)printf("{\"job\":%s,\"steps\":", job);
			json_put_rows(res);
			(void)fputs(",\"events\":", stdout);
			json_put_rows(events);
			(void)printf(",\"errors\":%s}\n", p.errors);
			rc = EXIT_CODE_OK;
		} else {
			rc = show_text(cli, job, res, events);
		}
	}
	if (!cli->is_json)
		(void)errors_print(cli, stdout, "", progress_errors(&p));
	PQclear(events);
	PQclear(res);
	return rc;
}

/* Quotes the tasks that the open transaction has created. */
static int
job_quote(struct cli *cli, const char *job)
{
	struct quote	 q = { .tasks = 0 };
	char		 text[SUMMARY_MAX];

	if (quote_tasks(cli, &q, "WITH n AS (SELECT *, false AS is_half "
	    "FROM payonce.generation_task "
	    "WHERE job_id = $1 AND created_at = now() "
	    "AND fallback_for IS NULL)", 1, &job) != 0)
		return EXIT_CODE_FAILED;
	if (quote_fallbacks(cli, &q, "SELECT FROM payonce.generation_task "
	    "WHERE job_id = $1 AND created_at = now() AND fallback_for IS NOT "
	    "NULL", job) != 0)
		return EXIT_CODE_FAILED;
	if (cli->is_json) {
		quote_print_json(&q);
	} else {
		(void)printf("to buy  %s\nnothing was enqueued\n",
		    quote_text(&q, text));
	}
	return EXIT_CODE_OK;
}

static void
job_warn(struct cli *cli, const char *job)
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT unnest(warnings) "
	    "FROM payonce.job WHERE id = $1::bigint", 1, &job);

	for (int i = 0; i < PQntuples(res); i++)
		advice_printf(cli, stderr, "payonce: warning: %s\n",
		    PQgetvalue(res, i, 0));
}

static int
job_enqueue(struct cli *cli, const char *const *params, bool is_dry)
{
	PGresult	*res = db_try(cli, "SELECT payonce.enqueue_job_json("
			    "$1::json, $2::text, $3::text) AS job", 3, params);
	PGresult	*kinds;
	const char	*job;
	int		 i, rc = EXIT_CODE_OK;

	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		db_explain(cli, res);
		PQclear(res);
		return EXIT_CODE_FAILED;
	}
	job = PQgetvalue(res, 0, 0);
	job_warn(cli, job);
	if (is_dry)
		rc = job_quote(cli, job);
	else if (cli->is_json)
		json_print_rows(res);
	else
		(void)printf("%s\n", job);
	kinds = db_query(cli, "SELECT DISTINCT kind FROM "
	    "payonce.generation_task WHERE job_id = $1::bigint", 1, &job);
	for (i = 0; kinds != NULL && i < PQntuples(kinds); i++)
		kind_warn(cli, PQgetvalue(kinds, i, 0));
	PQclear(kinds);
	PQclear(res);
	return rc;
}

int
cmd_job(struct cli *cli, int argc, char **argv)
{
	const char	*params[3] = { NULL, NULL, NULL }, *files = NULL;
	bool		 is_dry = false;
	const struct opt opts[] = {
		OPT("dedupe", "KEY", &params[1],
		    "updates that job, and buys only changed steps"),
		OPT("customer", "C", &params[2], NULL),
		OPT("files", "DIR", &files, NULL),
		OPT_FLAG("dry-run", &is_dry, NULL) };
	char		*text = NULL;
	int		 rc;

	if ((rc = opts_parse(cli, argc, argv, opts, 4, 1, 1)) < 0)
		return opts_status(rc);
	if ((rc = input_read_file(cli, argv[0], file_next, &text)) == 0 &&
	    (rc = db_open(cli)) == 0) {
		if (is_dry)
			PQclear(PQexec(cli->db, "BEGIN"));
		rc = attach_all(cli, &text, argv[0], files);
		params[0] = text;
		if (rc == 0)
			rc = job_enqueue(cli, params, is_dry);
		if (is_dry)
			PQclear(PQexec(cli->db, "ROLLBACK"));
	}
	mem_free(text);
	return rc;
}

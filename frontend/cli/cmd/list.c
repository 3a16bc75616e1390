/*
 * list.c - payonce list: the tasks that fit, newest first; the console's page
 * Find looks and speaks the same.
 */
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/report/others.h"
#include "frontend/lib/report/paths.h"
#include "sql/queries.h"

enum { MONEY_MAX = 4096 };

#define LIMIT_MAX	"1000000"
/* A look-up of an id that does not exist must stay quick. */
#define WORD_DEPTH	"10000"

static PGresult *
read_content(struct cli *cli, const PGresult *res, int row)
{
	return db_query(cli, sql_task_content, 1,
	    (const char *[]){ db_text(res, row, "id") });
}

/* One task at a time, since all inputs together may not fit into memory. */
static int
list_json(struct cli *cli, const PGresult *res, int limit, bool has_answers)
{
	PGresult	*content;

	for (int i = 0; i < PQntuples(res) && i < limit; i++) {
		if (!has_answers) {
			json_print_row(res, i);
			continue;
		}
		if ((content = read_content(cli, res, i)) == NULL)
			return EXIT_CODE_FAILED;
		(void)putchar('{');
		json_put_members(res, i);
		if (PQntuples(content) > 0) {
			(void)putchar(',');
			json_put_members(content, 0);
		}
		(void)puts("}");
		PQclear(content);
	}
	return EXIT_CODE_OK;
}

static void
answer_cell(struct cli *cli, struct table *t, const PGresult *res, int row)
{
	PGresult	*content = read_content(cli, res, row);
	const char	*text = NULL;

	if (PQntuples(content) > 0 &&
	    (text = db_text(content, 0, "answer")) == NULL)
		text = db_text(content, 0, "tool_calls");
	table_cell(t, COLOUR_NONE, text != NULL ? text :
	    db_text(res, row, "file"));
	PQclear(content);
}

static void
list_row(const struct cli *cli, struct table *t, const PGresult *res, int row)
{
	char		*what = tasks_what(res, row);
	char		 ago[32], money[64];

	words_ago(db_i64(res, row, "age_s", 0), ago, sizeof(ago));
	tasks_cost(res, row, money, sizeof(money));
	table_cell(t, COLOUR_BOLD, db_text(res, row, "id"));
	table_cell(t, COLOUR_NONE, folder_label(cli, db_text(res, row,
	    "kind")));
	table_cell(t, words_task_colour(res, row), words_task_status(res, row));
	table_cell(t, COLOUR_NONE, ago);
	table_cell(t, COLOUR_NONE, money);
	table_cell(t, COLOUR_NONE, db_text(res, row, "model"));
	if (db_text(res, row, "name") != NULL && what != NULL)
		table_cellf(t, COLOUR_NONE, "%s: %s", db_text(res, row, "name"),
		    what);
	else
		table_cell(t, COLOUR_NONE, what);
	mem_free(what);
}

static int
list_table(struct cli *cli, const PGresult *res, int limit, bool has_answers)
{
	struct table	*t = table_new();
	int		 i, rc, n = PQntuples(res);

	table_column(t, "ID", COLUMN_RIGHT);
	table_column(t, "KIND", 0);
	table_column(t, "STATUS", 0);
	table_column(t, "CREATED", 0);
	table_column(t, "COST", COLUMN_RIGHT);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "WHAT", COLUMN_SHRINK);
	if (has_answers)
		table_column(t, "ANSWER", COLUMN_SHRINK);
	for (i = 0; i < n && i < limit; i++) {
		list_row(cli, t, res, i);
		if (has_answers)
			answer_cell(cli, t, res, i);
	}
	rc = table_print(t, cli, stdout);
	if (n > limit)
		(void)printf("%sthere are more; --limit shows them%s\n",
		    colour_on(cli, COLOUR_DIM), colour_off(cli, COLOUR_DIM));
	table_free(&t);
	return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

/* The column has an amount for each of the row's currencies. */
static void
money_cell(struct table *t, const PGresult *res, int row, const char *column)
{
	const char	*list = db_text(res, row, column);
	char		*both = list == NULL ? NULL : mem_printf("%s\n%s", list,
			    db_text(res, row, "currencies"));
	char		*currencies = both;
	char		*amounts = strsep(&currencies, "\n");
	char		*amount, *currency, money[64];
	struct buf	 b;

	buf_init(&b, MONEY_MAX);
	while ((amount = strsep(&amounts, " ")) != NULL &&
	    (currency = strsep(&currencies, " ")) != NULL) {
		words_money(amount, currency, money, sizeof(money));
		if (strpbrk(amount, "123456789") != NULL)
			(void)buf_printf(&b, "%s%s", buf_left(&b) > 0 ? " + " :
			    "", money);
	}
	table_cell(t, COLOUR_NONE, buf_text(&b));
	buf_done(&b);
	mem_free(both);
}

static int
runs_table(const struct cli *cli, const PGresult *res, int limit)
{
	struct table	*t = table_new();
	int64_t		 unpriced = 0;
	bool		 has_open = false;
	int		 rc;

	for (int i = 0; i < PQntuples(res); i++)
		has_open |= db_i64(res, i, "open", 0) > 0;
	table_column(t, "JOB", COLUMN_RIGHT);
	table_column(t, "RUN", 0);
	table_column(t, "STARTED", 0);
	table_column(t, "LAST CALL", 0);
	table_column(t, "CALLS", COLUMN_RIGHT);
	table_column(t, "PARKED", COLUMN_RIGHT);
	table_column(t, "SPENT", COLUMN_RIGHT);
	table_column(t, "AT RISK", COLUMN_RIGHT);
	if (has_open)
		table_column(t, "RESERVED", COLUMN_RIGHT);
	for (int i = 0; i < PQntuples(res) && i < limit; i++) {
		table_cell(t, COLOUR_BOLD, db_text(res, i, "job_id"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "name"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "started_text"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "last_text"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "calls"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "parked"));
		money_cell(t, res, i, "spent_list");
		money_cell(t, res, i, "at_risk_list");
		if (has_open)
			money_cell(t, res, i, "reserved_list");
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	rc = table_print(t, cli, stdout);
	if (unpriced > 0)
		(void)printf("calls without a known price: %lld\n",
		    (long long)unpriced);
	if (PQntuples(res) > limit)
		(void)puts("there are more; --limit shows them");
	table_free(&t);
	return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

static int
list_runs(struct cli *cli, const struct task_filter *f, int limit)
{
	PGresult	*res;
	int		 rc;

	if (f->word != NULL || f->kind != NULL || f->status != NULL ||
	    f->customer != NULL || f->job != NULL || f->since != NULL ||
	    f->until != NULL || f->text != NULL)
		return cli_usage(cli, "--runs takes only --limit");
	if ((rc = db_open(cli)) != 0 ||
	    (res = db_query(cli, sql_run_list, 2, (const char *[]){ f->limit,
	    cli->is_json ? "f" : "t" })) == NULL)
		return EXIT_CODE_FAILED;
	if (cli->is_json)
		for (int i = 0; i < PQntuples(res) && i < limit; i++)
			json_print_row(res, i);
	else if (PQntuples(res) == 0)
		(void)puts("no runs");
	else
		rc = runs_table(cli, res, limit);
	PQclear(res);
	return rc != 0 || cli->is_json ? rc : others_print(cli, stdout, true);
}

static void
advise_search(const char *word)
{
	(void)fflush(stdout);
	(void)fputs("  To search all prompts, answers and response ids for "
	    "it:\n", stderr);
	again_print(stderr, &(struct again){ .replaced = word,
	    .option = "--search", .value = word, .is_whole = true });
}

int
cmd_list(struct cli *cli, int argc, char **argv)
{
	struct task_filter	 f = { .limit = NULL };
	bool			 has_runs = false, has_answers = false;
	const struct opt	 opts[] = {
		OPT("kind", "K", &f.kind, NULL),
		OPT("status", "S", &f.status, "waiting, pending, running, "
		    "submitted, succeeded, failed, canceled, parked"),
		OPT("customer", "C", &f.customer, NULL),
		OPT("job", "N", &f.job, "a job's number, or a run's name"),
		OPT("since", "TIME", &f.since,
		    "and --until filter by creation: 2h, or a time"),
		OPT("until", "TIME", &f.until, NULL),
		OPT("limit", "N", &f.limit, "default 50"),
		OPT_FLAG("runs", &has_runs,
		    "lists runs instead, with their dates, calls and money"),
		OPT("search", "TEXT", &f.text,
		    "finds this text in prompts and answers"),
		OPT_FLAG("answers", &has_answers,
		    "adds them; with --json, all prompts and answers in full")
	};
	PGresult		*res = NULL;
	char			*fault;
	int64_t			 limit;
	int			 rc;

	rc = opts_parse(cli, argc, argv, opts, sizeof(opts) / sizeof(opts[0]),
	    0, 1);
	if (rc < 0)
		return opts_status(rc);
	if (rc == 1)
		f.word = argv[0];
	if (f.limit == NULL)
		f.limit = has_answers && cli->is_json ? LIMIT_MAX : "50";
	f.depth = f.text != NULL || f.job != NULL ? LIMIT_MAX : WORD_DEPTH;
	if (!opts_i64(cli, "--limit", f.limit, 1, &limit))
		return EXIT_CODE_USAGE;
	if (limit > 1000000)
		return cli_usage(cli, "--limit is %s, at most 1000000",
		    f.limit);
	if (has_runs && has_answers)
		return cli_usage(cli, "--runs takes only --limit");
	if (has_runs)
		return list_runs(cli, &f, (int)limit);
	if ((rc = opts_job(cli, &f.job)) != 0)
		return rc;
	if ((fault = tasks_fault(&f)) == NULL && (rc = db_open(cli)) != 0)
		return rc;
	if (fault == NULL)
		res = tasks_find(cli, &f, &fault);
	paths_locate_lines(cli->conf, res, "file");
	if (res == NULL) {
		rc = fault != NULL ? cli_usage(cli, "%s", fault) :
		    EXIT_CODE_FAILED;
		mem_free(fault);
		return rc;
	}
	if (cli->is_json)
		rc = list_json(cli, res, (int)limit, has_answers);
	else if (PQntuples(res) == 0)
		cli_advise(cli, stdout, argc == 0 ? "no tasks\n" : "no such "
		    "tasks; `payonce list` shows all\n");
	else
		rc = list_table(cli, res, (int)limit, has_answers);
	if (PQntuples(res) == 0 && f.word != NULL && f.text == NULL &&
	    !cli->is_json)
		advise_search(f.word);
	PQclear(res);
	return rc;
}

/*
 * parked.c - payonce parked: the tasks that wait for a person, and what that
 * person can do.
 *
 * An outage parks dozens for one reason.  These are told as one group, with
 * commands that decide about all of them.
 */
#include <string.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/cli/try/try.h"
#include "frontend/lib/opts/when.h"
#include "frontend/tasks/here.h"
#include "frontend/tasks/retry.h"
#include "sql/queries.h"

enum { DETAIL_SHOWN = 1000, IDS_MAX = 64 << 20, STAKE_MAX = 4096 };

/* A carrier has no cost of its own, and stands for its rows. */
static const char	stake_sql[] =
    "SELECT currency, sum(cost_actual) AS billed, sum(cost_estimated) FILTER "
    "(WHERE cost_actual IS NULL) AS estimated, count(*) FILTER (WHERE "
    "num_nonnulls(cost_actual, cost_estimated) = 0) AS unpriced "
    "FROM payonce.generation_task t WHERE status = 'OUTCOME_UNKNOWN' AND NOT "
    "payonce.is_carrier(provider) AND (id = ANY ($1::bigint[]) OR "
    "payonce.carrier_of(t) = ANY ($1)) GROUP BY currency ORDER BY currency";

/* The statement takes the filter and the job; further parameters are NULL. */
static int
find(struct cli *cli, const char *sql, int nparams,
    const struct parked_filter *f, PGresult **ret)
{
	const char	*params[7] = { f->kind, f->provider, f->reason,
		    f->since };
	PGresult	*res;
	struct when	 since;
	const char	*state;
	int		 rc = EXIT_CODE_FAILED;

	if (!when_for_sql(&params[3], WHEN_LOCAL, &since))
		return cli_usage(cli, "--since %s: %s", f->since, since.error);
	if (opts_job(cli, &params[4]) != 0)
		return EXIT_CODE_FAILED;
	res = db_try(cli, sql, nparams, params);
	if (PQresultStatus(res) == PGRES_TUPLES_OK) {
		*ret = res;
		return 0;
	}
	state = res != NULL ? PQresultErrorField(res, PG_DIAG_SQLSTATE) : NULL;
	if (f->since != NULL && state != NULL && (strcmp(state, "22007") == 0 ||
	    strcmp(state, "22008") == 0))
		rc = cli_usage(cli, "--since must be an age such as 2h or "
		    "30min, or a time such as '2027-01-31 03:00' or 'today "
		    "03:00', not \"%s\"", f->since);
	else
		db_explain(cli, res);
	PQclear(res);
	return rc;
}

int
parked_find(struct cli *cli, const struct parked_filter *f, PGresult **ret)
{
	return find(cli, sql_parked_list, 5, f, ret);
}

int
parked_find_unbilled(struct cli *cli, const struct parked_filter *f,
    PGresult **ret)
{
	return find(cli, sql_unbilled_list, 7, f, ret);
}

/* The ids of some rows as PostgreSQL reads an array; the caller frees. */
static char *
ids_of(const PGresult *res, int row, int count)
{
	struct buf	 b;
	int		 i;

	buf_init(&b, IDS_MAX);
	(void)buf_putc(&b, '{');
	for (i = row; i < row + count; i++)
		(void)buf_printf(&b, "%s%s", i > row ? "," : "",
		    db_text(res, i, "id"));
	if (buf_putc(&b, '}') != 0) {
		buf_done(&b);
		return NULL;
	}
	return buf_steal(&b, NULL);
}

/*
 * "$1.05 estimated, $0.30 billed, no price known for 2": the money of some
 * rows; the caller frees.  PostgreSQL adds it up, because money is no double.
 */
static char *
stake_of(struct cli *cli, const PGresult *res, int row, int count)
{
	char		*ids = ids_of(res, row, count);
	const char	*params[] = { ids };
	PGresult	*sums = ids == NULL ? NULL : db_query(cli, stake_sql, 1,
	    params);
	const char	*currency;
	struct buf	 b;
	int64_t		 unpriced = 0;
	int		 i;

	buf_init(&b, STAKE_MAX);
	for (i = 0; i < PQntuples(sums); i++) {
		currency = db_text(sums, i, "currency");
		words_add_money(&b, db_text(sums, i, "estimated"), currency,
		    "estimated");
		words_add_money(&b, db_text(sums, i, "billed"), currency,
		    "billed");
		unpriced += db_i64(sums, i, "unpriced", 0);
	}
	if (unpriced > 0)
		(void)buf_printf(&b, "%sno price known for %lld",
		    buf_left(&b) > 0 ? ", " : "", (long long)unpriced);
	PQclear(sums);
	mem_free(ids);
	return buf_steal(&b, NULL);
}

static const char *
estimate_of(const PGresult *res, int row)
{
	return db_text(res, row, db_text(res, row, "batch_rows") != NULL ?
	    "batch_amount" : "cost_estimated");
}

int
parked_table(struct cli *cli, const PGresult *res, int row, int count)
{
	struct table	*t = table_new();
	const char	*billed;
	char		*stake, money[64];
	int		 i, rc;

	table_column(t, "ID", COLUMN_RIGHT);
	table_column(t, "KIND", 0);
	table_column(t, "PROVIDER", 0);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "REASON", COLUMN_SHRINK);
	table_column(t, "SENT", 0);
	table_column(t, "COST", COLUMN_RIGHT);
	for (i = row; i < row + count; i++) {
		billed = db_text(res, i, "cost_actual");
		words_money(billed != NULL ? billed : estimate_of(res, i),
		    db_text(res, i, "currency"), money, sizeof(money));
		table_cell(t, COLOUR_BOLD, db_text(res, i, "id"));
		table_cell(t, COLOUR_NONE, folder_label(cli, db_text(res, i,
		    "kind")));
		table_cell(t, COLOUR_NONE, db_text(res, i, "provider"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "model"));
		if (db_text(res, i, "unwanted") != NULL)
			table_cellf(t, COLOUR_YELLOW, "%s; %s", db_text(res, i,
			    "unwanted"), db_text(res, i, "reason"));
		else
			table_cell(t, COLOUR_NONE, db_text(res, i, "reason"));
		if (words_is_sent_later(db_text(res, i, "reason")))
			table_cellf(t, COLOUR_NONE, "after %s", db_text(res, i,
			    "marked_text"));
		else
			table_cell(t, COLOUR_NONE, db_text(res, i,
			    "marked_text"));
		table_cellf(t, COLOUR_NONE, "%s%s", billed == NULL &&
		    money[0] != '\0' ? "~" : "", money);
	}
	rc = table_print(t, cli, stdout);
	table_free(&t);
	if (rc != 0 || (stake = stake_of(cli, res, row, count)) == NULL)
		return EXIT_CODE_FAILED;
	(void)printf("%d parked task%s, at risk: %s\n", count,
	    count == 1 ? "" : "s", stake);
	mem_free(stake);
	return 0;
}

static void
why(const struct cli *cli, const PGresult *res, int row, const char *whose)
{
	const char	*reason = db_text(res, row, "reason");
	const char	*detail = db_text(res, row, "detail");
	const char	*words = words_reason("OUTCOME_UNKNOWN", reason);
	char		*brief, *text;

	if (words != NULL || reason != NULL)
		term_wrap(cli, stdout, "  ", "  ", words != NULL ? words :
		    reason);
	if (detail != NULL && (brief = term_brief(detail,
	    DETAIL_SHOWN)) != NULL) {
		text = mem_printf("%s%s", whose, brief);
		if (text != NULL)
			term_wrap(cli, stdout, "  ", "  ", text);
		mem_free(text);
		mem_free(brief);
	}
}

static void
parked_entry(const struct cli *cli, const PGresult *res, int row)
{
	const char	*model = db_text(res, row, "model");
	char		 ago[32], money[64], rows[ROWS_TEXT];

	words_ago(db_i64(res, row, "parked_s", 0), ago, sizeof(ago));
	words_money(estimate_of(res, row), db_text(res, row, "currency"), money,
	    sizeof(money));
	(void)printf("%s#%s%s  %s%s%s  parked %s%s%s%s\n",
	    colour_on(cli, COLOUR_YELLOW),
	    db_text(res, row, "id"), colour_off(cli, COLOUR_YELLOW),
	    folder_label(cli, db_text(res, row, "kind")),
	    model != NULL ? " " : "",
	    model != NULL ? model : "", ago,
	    money[0] != '\0' ? ", about " : "", money,
	    money[0] != '\0' ? " at risk" : "");
	words_batch_rows(res, row, rows);
	if (rows[0] != '\0')
		(void)printf("  This is %s; one decision covers all.\n", rows);
	why(cli, res, row, "");
	damaged_print(cli, db_text(res, row, "id"), "  ", "  ");
	advice_print(cli, stdout, res, row, "  ");
}

static int
parked_group(struct cli *cli, const PGresult *res, int row, int count)
{
	const char	*provider = db_text(res, row, "provider");
	int		 i, rc;

	(void)printf("%s%d tasks%s  %s%s%s\n", colour_on(cli, COLOUR_YELLOW),
	    count, colour_off(cli, COLOUR_YELLOW),
	    folder_label(cli, db_text(res, row, "kind")),
	    provider != NULL ? " by " : "", provider != NULL ? provider : "");
	why(cli, res, row, "the first of them: ");
	if ((rc = parked_table(cli, res, row, count)) != 0)
		return rc;
	for (i = row; i < row + count; i++)
		damaged_print(cli, db_text(res, i, "id"), "  ", "  ");
	advice_print_group(cli, stdout, res, row, count, "  ");
	return 0;
}

int
cmd_parked(struct cli *cli, int argc, char **argv)
{
	const struct parked_filter	 all = { .kind = NULL };
	const char			*candidates = NULL;
	bool				 is_search = false;
	const struct opt		 opts[] = {
		OPT("candidates", "ID", &candidates, "asks the provider for "
		    "requests with that task's input; needs its key"),
		OPT_FLAG("search", &is_search,
		    "for the console: the same for the ids on stdin, as JSON")
	};
	PGresult			*res;
	int				 i, count, rc, entries = 0;

	if ((rc = opts_parse(cli, argc, argv, opts, 2, 0, 0)) < 0)
		return opts_status(rc);
	if (is_search)
		return search_for_console(cli);
	if (candidates != NULL)
		return parked_candidates(cli, candidates);
	if ((rc = db_open(cli)) != 0 ||
	    (rc = parked_find(cli, &all, &res)) != 0)
		return rc;
	if (cli->is_json)
		json_print_rows(res);
	else if (PQntuples(res) == 0)
		(void)printf("nothing is parked: no task waits for a "
		    "person\n");
	for (i = 0; !cli->is_json && rc == 0 && i < PQntuples(res);
	    i += count) {
		count = (int)db_i64(res, i, "alike", 1);
		if (db_text(res, i, "carrier") != NULL)
			continue;
		if (entries++ > 0)
			(void)putchar('\n');
		if (count > 1)
			rc = parked_group(cli, res, i, count);
		else
			parked_entry(cli, res, i);
	}
	PQclear(res);
	return rc;
}

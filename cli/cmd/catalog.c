/*
 * catalog.c - payonce catalog: what a task should cost, and what it does.
 *
 * Providers change their prices without a word to payonce.conf: the dearest
 * surprise stands first.
 */
#include "cli/cli.h"
#include "common/process/exitcodes.h"

enum { DRIFT_RED = 10 };	/* per cent */

static const char	catalog_sql[] =
    "SELECT kind, provider, model, currency, documented, billed, tasks, "
    "drift, since, NULL AS text_only, round(drift)::bigint AS percent "
    "FROM payonce.catalog ORDER BY catalog.drift DESC NULLS LAST, kind, model";

static void
catalog_row(struct table *t, const PGresult *res, int row)
{
	const char	*currency = db_text(res, row, "currency");
	int64_t		 percent = db_i64(res, row, "percent", 0);

	table_cell(t, COLOUR_BOLD, db_text(res, row, "kind"));
	table_cell(t, COLOUR_NONE, db_text(res, row, "model"));
	table_money(t, COLOUR_NONE, db_text(res, row, "documented"), currency,
	    "unknown");
	table_money(t, COLOUR_NONE, db_text(res, row, "billed"), currency,
	    "unknown");
	if (db_text(res, row, "drift") == NULL)
		table_cell(t, COLOUR_DIM, "-");
	else
		table_cellf(t, percent >= DRIFT_RED ? COLOUR_RED : percent <=
		    -DRIFT_RED ? COLOUR_YELLOW : COLOUR_GREEN, "%s%lld %%",
		    percent > 0 ? "+" : "", (long long)percent);
	table_cell(t, COLOUR_NONE, db_text(res, row, "since"));
	table_cell(t, COLOUR_NONE, db_text(res, row, "tasks"));
}

static int
catalog_table(const struct cli *cli, const PGresult *res)
{
	struct table	*t = table_new();
	int		 i, rc;

	table_column(t, "KIND", 0);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "DOCUMENTED", COLUMN_RIGHT);
	table_column(t, "BILLED", COLUMN_RIGHT);
	table_column(t, "DRIFT", COLUMN_RIGHT);
	table_column(t, "SINCE", 0);
	table_column(t, "BILLS", COLUMN_RIGHT);
	for (i = 0; i < PQntuples(res); i++)
		catalog_row(t, res, i);
	rc = table_print(t, cli, stdout);
	table_free(&t);
	return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

int
cmd_catalog(struct cli *cli, int argc, char **argv)
{
	PGresult	*res;
	int		 rc;

	if ((rc = opts_parse(cli, argc, argv, NULL, 0, 0, 0)) < 0)
		return opts_status(rc);
	if ((rc = db_open(cli)) != 0)
		return rc;
	if ((res = db_query(cli, catalog_sql, 0, NULL)) == NULL)
		return EXIT_CODE_FAILED;
	if (cli->is_json)
		json_print_rows(res);
	else if (PQntuples(res) == 0)
		(void)printf("no prices: no host has registered a kind with a "
		    "provider\n");
	else
		rc = catalog_table(cli, res);
	PQclear(res);
	return rc;
}

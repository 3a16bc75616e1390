/*
 * reconcile.c - payonce reconcile: compares a vendor's export with the books.
 */
#include <stdcountof.h>
#include <string.h>

#include "frontend/cli/cmd/bill.h"
#include "common/choice.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/lib/report/spend.h"
#include "frontend/lib/opts/when.h"

#define SHOWN	"20"

/* "openai" also covers openai_chat; a list with a comma is taken literally. */
static const char	providers_sql[] =
    "WITH p AS (SELECT provider FROM payonce.kind UNION SELECT provider FROM "
    "payonce.spend_part) SELECT array_agg(provider) AS list, "
    "string_agg(provider, ', ' ORDER BY provider) AS names, "
    "count(*) = count(provider) AS is_found, (SELECT string_agg(provider, "
    "', ' ORDER BY provider) FROM p) AS known "
    "FROM unnest(string_to_array(lower($1), ',')) w LEFT JOIN p ON "
    "lower(provider) = trim(w) OR (starts_with(lower(provider), lower($1) || "
    "'_') AND provider <> 'openai_compatible') WHERE w <> ''";

#define FINDINGS(tasks)							\
    "SELECT verdict, request_id, day, model, currency, billed, booked, "\
    tasks " AS tasks, is_applied FROM payonce.reconcile($1, $2, $3, $4) "
#define ORDERED	"ORDER BY verdict, day, model, request_id"

/* The first rows of each verdict, each with the sums of all. */
static const char	summary_sql[] =
    "SELECT * FROM (SELECT *, count(*) OVER w AS rows, sum(billed) OVER w AS "
    "all_billed, sum(booked) OVER w AS all_booked, count(*) FILTER (WHERE "
    "is_applied) OVER w AS applied, row_number() OVER (w ORDER BY "
    "abs(coalesce(billed, 0) - coalesce(booked, 0)) DESC, day) AS nth FROM ("
    FINDINGS("array_to_string(tasks[:10], ' ')") ") f WINDOW w AS (PARTITION "
    "BY verdict, currency)) s WHERE nth <= " SHOWN " ORDER BY array_position("
    "'{matches,differs,estimated,possible,unknown}', verdict), currency, nth";

static const char *const meanings[][2] = {
	{ "differs", "Billed at another amount" },
	{ "estimated", "Billed; the books had only an estimate, or no price" },
	{ "possible", "Billed; these tasks, whose response or request id is "
	    "missing, could explain it" },
	{ "unknown", "Billed, and unknown here" },
	{ "not_billed", "In the books but not in the export, which proves "
	    "nothing" },
};

static int
print_findings(const struct cli *cli, const PGresult *res,
    const char *const meaning[2])
{
	SCOPED(table_free) struct table *t = table_new();
	int64_t count = 0;

	table_column(t, "DAY", 0);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "REQUEST", 0);
	table_column(t, "BILLED", COLUMN_RIGHT);
	table_column(t, "BOOKS", COLUMN_RIGHT);
	table_column(t, "TASKS", COLUMN_SHRINK);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *currency = db_text(res, i, "currency");

		if (!text_is_same(db_text(res, i, "verdict"), meaning[0]))
			continue;
		if (db_i64(res, i, "nth", 0) == 1)
			count += db_i64(res, i, "rows", 0);
		table_cell(t, COLOUR_NONE, db_text(res, i, "day"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "model"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "request_id"));
		table_price(t, COLOUR_BOLD, db_text(res, i, "billed"), currency,
		    "-");
		table_price(t, COLOUR_NONE, db_text(res, i, "booked"), currency,
		    "-");
		table_cell(t, COLOUR_NONE, db_text(res, i, "tasks"));
	}
	if (count == 0)
		return 0;
	(void)printf("\n%s:\n", meaning[1]);
	if (table_print(t, cli, stdout) != 0)
		return EXIT_CODE_FAILED;
	if (count > (int64_t)table_rows(t))
		(void)puts("these are the largest; --csv lists all");
	return 0;
}

static int
print_report(const struct cli *cli, const PGresult *res, const char *actor)
{
	SCOPED(table_free) struct table *t = table_new();
	long long applied = 0, due = 0;

	table_column(t, "VERDICT", 0);
	table_column(t, "COUNT", COLUMN_RIGHT);
	table_column(t, "BILLED", COLUMN_RIGHT);
	table_column(t, "BOOKS", COLUMN_RIGHT);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *verdict = db_text(res, i, "verdict");
		const char *currency = db_text(res, i, "currency");

		if (db_i64(res, i, "nth", 0) != 1)
			continue;
		applied += db_i64(res, i, "applied", 0);
		if (text_is_same(verdict, "differs") ||
		    text_is_same(verdict, "estimated"))
			due += db_i64(res, i, "rows", 0);
		table_cell(t, text_is_same(verdict, "matches") ? COLOUR_GREEN :
		    COLOUR_YELLOW, verdict);
		table_cell(t, COLOUR_NONE, db_text(res, i, "rows"));
		table_price(t, COLOUR_NONE, db_text(res, i, "all_billed"),
		    currency, "-");
		table_price(t, COLOUR_NONE, db_text(res, i, "all_booked"),
		    currency, "-");
	}
	if (table_print(t, cli, stdout) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; i < countof(meanings); i++)
		if (print_findings(cli, res, meanings[i]) != 0)
			return EXIT_CODE_FAILED;
	if (actor != NULL)
		(void)printf("\namounts recorded by %s: %lld\n", actor,
		    applied);
	if (actor != NULL && applied < due)
		(void)printf("not recorded: %lld (unsettled tasks, a shared "
		    "request id, a fee or a credit)\n", due - applied);
	if (actor == NULL && due > 0)
		(void)puts("\nNothing was changed; --apply records the billed "
		    "amounts.");
	return EXIT_CODE_OK;
}

static void
print_source(const struct bill *b, const char *providers)
{
	(void)printf("providers: %s\nrows: %zu", providers, b->rows);
	if (b->skipped > 0)
		(void)printf(", and %zu skipped as totals or without an amount",
		    b->skipped);
	(void)fputs("\ncolumns:", stdout);
	for (int f = 0; f < BILL_FIELDS; f++)
		if (b->used[f] != NULL)
			(void)printf(" %s", b->used[f]);
	(void)puts("\n");
}

static const char *
findings_sql(const struct cli *cli, bool is_csv)
{
	if (cli->is_json)
		return FINDINGS("to_json(tasks)") ORDERED;
	if (is_csv)
		return FINDINGS("array_to_string(tasks, ' ')") ORDERED;
	return summary_sql;
}

static int
compare(struct cli *cli, char **argv, const struct bill *b, const char *actor,
    bool is_csv)
{
	if (db_open(cli) != 0)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *found = db_query(cli, providers_sql, 1,
	    (const char *[]){ argv[0] });

	if (found == NULL)
		return EXIT_CODE_FAILED;

	const char *providers = db_text(found, 0, "list");

	if (providers == NULL || !db_bool(found, 0, "is_found"))
		return cli_usage(cli, "no provider \"%s\" is in use; there "
		    "are: %s", argv[0],
		    text_or_empty(db_text(found, 0, "known")));

	SCOPED_ROWS PGresult *res = db_query(cli, findings_sql(cli, is_csv), 4,
	    (const char *[]){ providers, buf_text(&b->charges), actor,
	    argv[1] });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (cli->is_json) {
		json_print_rows(res);
		return EXIT_CODE_OK;
	}
	if (is_csv)
		return spend_print_csv(res);
	print_source(b, db_text(found, 0, "names"));
	return print_report(cli, res, actor);
}

static void
report_unpriced(FILE *out, const struct bill *b)
{
	for (size_t i = 0; i < b->unpriced && i < BILL_UNPRICED_MAX; i++)
		(void)fprintf(out, "%s %zu: the amount is empty, so the row is "
		    "not compared\n", b->place, b->unpriced_at[i]);
	if (b->unpriced > BILL_UNPRICED_MAX)
		(void)fprintf(out, "%zu more rows have no amount\n",
		    b->unpriced - BILL_UNPRICED_MAX);
}

static void
bill_done(struct bill *b)
{
	buf_done(&b->charges);
}

int
cmd_reconcile(struct cli *cli, int argc, char **argv)
{
	SCOPED(bill_done) struct bill b = {};
	const char *actor = cli_who(), *mark = "";
	bool is_applied = false, is_csv = false, is_dmy = false, is_mdy = false;
	const struct opt opts[] = {
		OPT("id", "COLUMN", &b.columns[BILL_ID], "and the like name "
		    "columns that are not recognized; none ignores one"),
		OPT("date", "COLUMN", &b.columns[BILL_DATE], NULL),
		OPT("model", "COLUMN", &b.columns[BILL_MODEL], NULL),
		OPT("amount", "COLUMN", &b.columns[BILL_AMOUNT], NULL),
		OPT("currency", "C", &b.currency,
		    "of amounts that name none; default USD"),
		OPT("scale", "N", &b.scale,
		    "multiplies each amount, such as 0.01 for cents"),
		OPT("decimal", "MARK", &mark, NULL),
		OPT_FLAG("day-first", &is_dmy, NULL),
		OPT_FLAG("month-first", &is_mdy, NULL),
		OPT_FLAG("csv", &is_csv, NULL),
		OPT_FLAG("apply", &is_applied,
		    "records the billed amounts; nothing is ever sent"),
		OPT("actor", "A", &actor, NULL) };
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 2, 2);

	if (n < 0)
		return opts_status(n);
	if (b.scale != NULL && num_decimal_check(b.scale) != 0)
		return cli_usage(cli, "--scale takes a number such as 0.01");
	if (strlen(mark) > 1 || strchr(".,", mark[0]) == NULL)
		return cli_usage(cli, "--decimal takes . or ,");
	b.decimal_mark = mark[0];
	if (is_dmy)
		b.date_flags = WHEN_DAY_FIRST;
	else if (is_mdy)
		b.date_flags = WHEN_MONTH_FIRST;
	if (!bill_read(&b, argv[1])) {
		cli_fail(cli, "nothing was changed; `payonce help reconcile` "
		    "has options for columns, dates and numbers", "%s: %s",
		    argv[1], b.error);
		return EXIT_CODE_FAILED;
	}
	report_unpriced(cli->is_json || is_csv ? stderr : stdout, &b);
	if (b.has_more)
		cli_fail(cli, "append the remaining pages to the file",
		    "%s is incomplete (has_more)", argv[1]);
	if (b.has_more && is_applied && b.used[BILL_ID] == NULL)
		return EXIT_CODE_FAILED;
	return compare(cli, argv, &b, is_applied ? actor : NULL, is_csv);
}

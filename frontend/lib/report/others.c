/*
 * others.c - words the totals of batches that have an instance of their own.
 *
 * sql/functions/batch/totals.sql says where they come from.
 */
#include "frontend/lib/report/others.h"

#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"

static const char	list_sql[] =
    "SELECT coalesce(folder, CASE WHEN is_known THEN 'other work in ' ELSE "
    "'the batch in ' END || state) AS name, command, is_known, currency, "
    "nullif(spent, 0) AS spent, nullif(reserved, 0) AS reserved, "
    "nullif(at_risk, 0) AS at_risk, unpriced, count(*) OVER (PARTITION BY "
    "state, job_id) AS currencies FROM payonce.other_amounts "
    "ORDER BY folder, state, job_id, currency";

static const char	sum_sql[] =
    "SELECT coalesce(currency, 'USD') AS currency, nullif(sum(spent), 0) AS "
    "spent, nullif(sum(reserved), 0) AS reserved, nullif(sum(at_risk), 0) AS "
    "at_risk, sum(unpriced) AS unpriced, count(*) OVER () AS currencies, "
    "true AS is_known, (SELECT count(*) FROM payonce.other_batch WHERE "
    "amounts IS NULL) AS unknown FROM (SELECT currency, spent, reserved, "
    "at_risk, unpriced FROM payonce.other_amounts UNION ALL SELECT currency, "
    "spent, reserved, at_risk, unpriced FROM payonce.spend_amounts) a "
    "GROUP BY 1 ORDER BY 1";

PGresult *
others_read(struct cli *cli)
{
	return db_query(cli, list_sql, 0, NULL);
}

int
others_describe(const PGresult *res, int row, char ret[OTHERS_TEXT_MAX])
{
	const int end = row + (int)db_i64(res, row, "currencies", 1);
	SCOPED_BUF struct buf b = { .max = OTHERS_TEXT_MAX };
	int64_t unpriced = 0;

	for (int i = row; i < end; i++) {
		const char *currency = db_text(res, i, "currency");

		words_add_money(&b, db_text(res, i, "spent"), currency,
		    "spent");
		words_add_money(&b, db_text(res, i, "reserved"), currency,
		    "reserved");
		words_add_money(&b, db_text(res, i, "at_risk"), currency,
		    "at risk");
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	if (unpriced > 0)
		(void)buf_printf(&b, "%s%lld sent at an unknown price",
		    text_if(buf_left(&b) > 0, ", "), (long long)unpriced);
	if (db_bool(res, row, "is_known"))
		(void)strlcpy(ret, text_filled_or(buf_text(&b),
		    "nothing spent"), OTHERS_TEXT_MAX);
	else
		(void)strlcpy(ret, "total unknown", OTHERS_TEXT_MAX);
	return end;
}

void
others_sum(struct cli *cli, char ret[OTHERS_TEXT_MAX])
{
	SCOPED_ROWS PGresult *res = db_query(cli, sum_sql, 0, NULL);

	ret[0] = '\0';
	if (PQntuples(res) == 0)
		return;

	const long long n = db_i64(res, 0, "unknown", 0);
	char sums[OTHERS_TEXT_MAX], unknown[64] = "";

	(void)others_describe(res, 0, sums);
	if (n > 0)
		(void)snprintf(unknown, sizeof(unknown), ", apart from %lld "
		    "unknown total%s", n, plural_s(n));
	(void)snprintf(ret, OTHERS_TEXT_MAX, "All runs and batches together: "
	    "%.400s%s", sums, unknown);
}

int
others_print(struct cli *cli, FILE *out, bool has_sum)
{
	SCOPED_ROWS PGresult *res = others_read(cli);
	char text[OTHERS_TEXT_MAX];

	(void)fflush(stdout);
	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) == 0)
		return 0;
	term_wrap(cli, out, "", "", OTHERS_TITLE ". " OTHERS_NOTE);
	for (int row = 0, next; row < PQntuples(res); row = next) {
		SCOPED_TEXT char *name = term_clean(db_text(res, row, "name"));
		SCOPED_TEXT char *command = term_clean(db_text(res, row,
		    "command"));

		next = others_describe(res, row, text);
		(void)fprintf(out, "  %s: %s\n    %s\n", name, text, command);
	}
	if (has_sum) {
		others_sum(cli, text);
		term_wrap(cli, out, "", "  ", text);
	}
	return 0;
}

char *
others_json(struct cli *cli)
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT json_agg(o ORDER BY "
	    "folder, state, job_id)::jsonb AS list FROM payonce.other_batch o",
	    0, NULL);

	if (res == NULL || db_text(res, 0, "list") == NULL)
		return NULL;
	return mem_strdup(db_text(res, 0, "list"));
}

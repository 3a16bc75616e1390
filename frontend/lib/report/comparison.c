/*
 * comparison.c - estimates beside their bills.
 *
 * sql/functions/money/comparison.sql decides which amounts are compared.
 */
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/report/comparison.h"

struct amounts {
	char	 estimated[64], billed[64], percent[PERCENT_MAX];
};

char *
comparison_percent(const char *difference, char ret[PERCENT_MAX])
{
	ret[0] = '\0';
	if (difference == NULL)
		return ret;

	const bool is_more = difference[0] != '-' &&
	    strcmp(difference, "0.0") != 0;
	(void)snprintf(ret, PERCENT_MAX, "%s%s %%", text_if(is_more, "+"),
	    difference);
	return ret;
}

static struct amounts
read_amounts(const PGresult *res, int row)
{
	const char	*currency = db_text(res, row, "currency");
	const char	*estimated = db_text(res, row, "estimated");
	const char	*billed = db_text(res, row, "billed");
	struct amounts	 a;

	words_money(estimated, currency, a.estimated, sizeof(a.estimated));
	words_money(billed, currency, a.billed, sizeof(a.billed));
	(void)comparison_percent(db_text(res, row, "difference"), a.percent);
	return a;
}

char *
comparison_of_task(struct cli *cli, const char *task, char ret[COMPARISON_MAX])
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT * FROM "
	    "payonce.compared_task WHERE task_id = $1", 1, &task);

	ret[0] = '\0';
	if (PQntuples(res) > 0) {
		const struct amounts a = read_amounts(res, 0);

		(void)snprintf(ret, COMPARISON_MAX, "%s billed (estimate was "
		    "%s, %s)", a.billed, a.estimated, a.percent);
	}
	return ret;
}

char *
comparison_of_job(struct cli *cli, const char *job, char ret[COMPARISON_MAX])
{
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT currency, count(*), "
	    "sum(estimated) AS estimated, sum(billed) AS billed, "
	    "payonce.difference(sum(estimated), sum(billed)) FROM "
	    "payonce.compared_task WHERE job_id = $1 GROUP BY 1 ORDER BY 1", 1,
	    &job);

	ret[0] = '\0';
	for (int i = 0; i < PQntuples(res); i++) {
		const struct amounts a = read_amounts(res, i);
		const long long count = db_i64(res, i, "count", 0);
		const size_t len = strlen(ret);

		(void)snprintf(ret + len, COMPARISON_MAX - len, "%s%lld %s "
		    "estimated at %s and billed at %s (%s)",
		    text_if(i > 0, "; "), count,
		    plural(count, "request was", "requests were"), a.estimated,
		    a.billed, a.percent);
	}
	return ret;
}

PGresult *
comparison_corrections(struct cli *cli, const char *job)
{
	return db_query(cli, "SELECT * FROM payonce.correction_notes($1) note",
	    1, &job);
}

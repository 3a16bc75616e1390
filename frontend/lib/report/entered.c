/*
 * entered.c - checks an amount that a person enters for parked tasks.
 */
#include "frontend/lib/report/entered.h"

#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "sql/queries.h"

static void
add_total(const PGresult *res, int row, struct entered_total *e)
{
	const size_t len = strlen(e->total);
	char money[64];

	words_price(db_text(res, row, "total"), db_text(res, row, "currency"),
	    money, sizeof(money));
	(void)snprintf(e->total + len, sizeof(e->total) - len,
	    "%s%s for %s task%s", text_if(len > 0, " and "), money,
	    db_text(res, row, "tasks"), plural_s(db_i64(res, row, "tasks", 0)));
}

static void
warn(const PGresult *res, int row, const char *cost, struct entered_total *e)
{
	char	 each[64], estimate[64];

	words_price(cost, db_text(res, row, "currency"), each, sizeof(each));
	words_money(db_text(res, row, "estimate"),
	    db_text(res, row, "estimate_currency"), estimate, sizeof(estimate));
	(void)snprintf(e->warning, sizeof(e->warning),
	    "%s is more than ten times the estimate of %s.", each, estimate);
}

int
entered_total(struct cli *cli, const char *ids, const char *cost,
    const char *currency, struct entered_total *ret)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_entered_total, 3,
	    (const char *[]){ ids, cost, currency });

	ret->total[0] = ret->warning[0] = '\0';
	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		add_total(res, i, ret);
		if (db_i64(res, i, "unusual", 0) > 0)
			warn(res, i, cost, ret);
	}
	return EXIT_CODE_OK;
}

/*
 * quote.c - what an order or a retry would cost, before it is placed.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/report/progress.h"

enum { PARAMS_MAX = 8 };

static const char	plan_sql[] =
    "WITH r AS (SELECT * FROM payonce.retry_tasks($1::bigint[], 'preview')) "
    "SELECT r.*, CASE WHEN row_number() OVER () = 1 THEN ARRAY(SELECT task_id "
    "FROM r WHERE is_new) END AS ids FROM r";

static const char	spent_sql[] =
    "SELECT currency, nullif(sum(spent - estimated), 0) AS billed, "
    "nullif(sum(estimated + at_risk), 0) AS unsure, count(*) FILTER (WHERE "
    "spent + at_risk IS NULL) AS unpriced FROM payonce.attempt_cost "
    "WHERE task_id = ANY ($1::bigint[]) GROUP BY 1 ORDER BY 1";

static bool
add_amount(struct quote *q, const char *amount, const char *currency)
{
	char sum[sizeof(q->sums[0].amount)];
	int i = 0;

	while (i < QUOTE_CURRENCIES && q->sums[i].amount[0] != '\0' &&
	    strcmp(q->sums[i].currency, currency) != 0)
		i++;
	if (i == QUOTE_CURRENCIES)
		return false;
	if (num_decimal_add(text_filled_or(q->sums[i].amount, "0"), amount, sum,
	    sizeof(sum)) != 0)
		return false;
	memcpy(q->sums[i].amount, sum, sizeof(sum));
	(void)strlcpy(q->sums[i].currency, currency,
	    sizeof(q->sums[i].currency));
	return true;
}

int
quote_add(struct cli *cli, struct quote *q, const char *sql, int nparams,
    const char *const *params)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql, nparams, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		const char *cost = db_text(res, i, "cost");
		const char *currency = db_text(res, i, "currency");
		const char *kind = db_text(res, i, "unknown_kind");

		q->tasks += db_i64(res, i, "tasks", 0);
		if (cost == NULL ||
		    add_amount(q, cost, text_or(currency, "USD")))
			q->unpriced += db_i64(res, i, "unpriced", 0);
		else
			q->unpriced += db_i64(res, i, "tasks", 0);
		q->unbounded += db_i64(res, i, "unbounded", 0);
		q->stored += db_i64(res, i, "stored", 0);
		if (kind != NULL)
			(void)strlcpy(q->unknown_kind, kind,
			    sizeof(q->unknown_kind));
	}
	return 0;
}

int
quote_tasks(struct cli *cli, struct quote *q, const char *with, int nparams,
    const char *const *params)
{
	SCOPED_TEXT char *sql = mem_printf("%s, known AS (SELECT $%d::jsonb), "
	    "%s", with, nparams + 1, sql_quote_sums);
	const char *all[PARAMS_MAX + 1];

	for (int i = 0; i <= PARAMS_MAX; i++)
		all[i] = i < nparams ? params[i] : q->bases;
	return quote_add(cli, q, sql, nparams + 1, all);
}

int
quote_fallbacks(struct cli *cli, struct quote *q, const char *sql,
    const char *param)
{
	const int64_t count = db_count(cli, sql, 1, &param);

	if (count < 0)
		return EXIT_CODE_FAILED;
	q->tasks += count;
	return 0;
}

void
quote_merge(struct quote *q, const struct quote *more)
{
	bool	 is_whole = true;

	for (int i = 0; i < QUOTE_CURRENCIES && more->sums[i].amount[0]; i++)
		is_whole &= add_amount(q, more->sums[i].amount,
		    more->sums[i].currency);
	q->tasks += more->tasks;
	q->unpriced += is_whole ? more->unpriced : more->tasks;
	q->unbounded += more->unbounded;
	q->stored += more->stored;
}

char *
quote_text(const struct quote *q, char ret[SUMMARY_MAX])
{
	char part[128];

	(void)snprintf(ret, SUMMARY_MAX, "%lld task%s", (long long)q->tasks,
	    plural_s(q->tasks));
	for (int i = 0; i < QUOTE_CURRENCIES && q->sums[i].amount[0]; i++) {
		words_money(q->sums[i].amount, q->sums[i].currency, part,
		    sizeof(part));
		(void)strlcat(ret, i == 0 ? ", about " : " and ", SUMMARY_MAX);
		(void)strlcat(ret, part, SUMMARY_MAX);
	}
	(void)snprintf(part, sizeof(part), " plus %lld of unknown cost",
	    (long long)q->unpriced);
	if (q->unpriced > 0)
		(void)strlcat(ret, q->sums[0].amount[0] ? part :
		    ", cost unknown", SUMMARY_MAX);
	return ret;
}

void
quote_put_sums(struct buf *json, const char *name, const struct quote *q)
{
	jout_array(json, name);
	for (int i = 0; i < QUOTE_CURRENCIES && q->sums[i].amount[0]; i++) {
		jout_object(json, NULL);
		jout_string(json, "cost", q->sums[i].amount);
		jout_string(json, "currency", q->sums[i].currency);
		jout_end_object(json);
	}
	jout_end_array(json);
}

void
quote_put_json(struct buf *json, const struct quote *q)
{
	jout_int(json, "new_tasks", q->tasks);
	jout_int(json, "unpriced", q->unpriced);
	quote_put_sums(json, "estimate", q);
}

void
quote_print_json(const struct quote *q)
{
	SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

	jout_object(&json, NULL);
	quote_put_json(&json, q);
	json_print_object(&json);
}

static int
describe_spent(struct cli *cli, const char *ids, char ret[SUMMARY_MAX])
{
	SCOPED_ROWS PGresult *res = db_query(cli, spent_sql, 1, &ids);
	SCOPED_BUF struct buf b = { .max = SUMMARY_MAX };
	int64_t unpriced = 0;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		words_add_money(&b, db_text(res, i, "billed"),
		    db_text(res, i, "currency"), "billed");
		words_add_money(&b, db_text(res, i, "unsure"),
		    db_text(res, i, "currency"), "possibly billed");
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	if (unpriced > 0)
		(void)buf_printf(&b, "%s%lld possibly billed at an unknown "
		    "price", text_if(buf_left(&b) > 0, ", "),
		    (long long)unpriced);
	(void)snprintf(ret, SUMMARY_MAX, "Earlier attempts: %s.",
	    text_filled_or(buf_text(&b), "nothing billed"));
	return 0;
}

int
quote_retry(struct cli *cli, const char *ids, struct retry_plan *ret)
{
	memset(ret, 0, sizeof(*ret));
	PQclear(PQexec(cli->db, "BEGIN"));
	if (PQtransactionStatus(cli->db) != PQTRANS_INTRANS) {
		db_explain(cli, NULL);
		return EXIT_CODE_FAILED;
	}
	ret->tasks = db_query(cli, plan_sql, 1, &ids);
	PQclear(PQexec(cli->db, "ROLLBACK"));
	if (ret->tasks == NULL)
		return EXIT_CODE_FAILED;
	ids = PQntuples(ret->tasks) > 0 ? db_text(ret->tasks, 0, "ids") : "{}";
	if (describe_spent(cli, ids, ret->spent) != 0)
		return EXIT_CODE_FAILED;
	if (quote_fallbacks(cli, &ret->quote, "SELECT FROM payonce."
	    "generation_task WHERE id = ANY ($1::bigint[]) AND fallback_for IS "
	    "NOT NULL", ids) != 0)
		return EXIT_CODE_FAILED;
	/* A retry is a new row, so it does not keep an earlier price. */
	return quote_tasks(cli, &ret->quote, "WITH n AS (SELECT t.kind, "
	    "payonce.next_model(t) AS model, t.input, t.job_id, "
	    "payonce.wants_half_price(t) AND b.keeps_half_price IS NOT TRUE AS "
	    "is_half FROM payonce.generation_task t LEFT JOIN "
	    "payonce.batch_task b ON b.task_id = t.id WHERE t.id = ANY "
	    "($1::bigint[]) AND t.fallback_for IS NULL)", 1, &ids);
}

/*
 * preview.c - what a start of a batch will buy, and what all its rows would
 * cost after a trial.  Nothing is enqueued here.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/match/model.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/batch/sheet/inputs.h"
#include "frontend/batch/terminal/preview.h"
#include "sql/queries.h"

#define QUOTE(tasks)	"WITH n AS (SELECT kind, model, input, false AS " \
			"is_half, nullif($1, '')::bigint AS job_id FROM (" \
			tasks ") t)"
#define WAITING		"SELECT * FROM payonce.batch_waiting(nullif($1, '')" \
			"::bigint, $2::json, $3, $4)"
#define NEW_ROWS	"SELECT * FROM " ADD_ROWS("true")

static const char	all_rows_sql[] = QUOTE("SELECT k.kind, i.input, "
    "coalesce($4, i.input->>k.input_model) AS model FROM payonce.kind k, "
    "json_to_recordset($2::json) i(input jsonb) WHERE k.kind = $3");

static const char	bases_sql[] =
    "SELECT jsonb_object_agg(concat(kind, '/', model), payonce.quote_basis("
    "kind, model, nullif($1, '')::bigint)) AS bases FROM (SELECT kind, "
    "coalesce($3, model) AS model FROM payonce.kind WHERE kind = $2 UNION "
    "SELECT kind, model FROM payonce.generation_task WHERE job_id = "
    "nullif($1, '')::bigint AND status = 'SUCCEEDED') m";

/* With long prompts a chunk has few rows, so the bills are read only once. */
static int
quote_rows(struct batch *b, chunk_fn *take, struct preview *p)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, bases_sql, 3,
	    (const char *[]){ b->job.id, b->kind, b->model });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	p->all.bases = p->added.bases = p->raised.bases = db_text(res, 0,
	    "bases");

	const int rc = chunks_send(b, take, p);

	p->all.bases = p->added.bases = p->raised.bases = NULL;
	return rc;
}

static int64_t
count_quoted(const struct preview *p)
{
	return p->added.tasks + p->all.tasks + p->raised.tasks;
}

static int
quote_chunk(struct batch *b, const char *const *params, void *arg)
{
	struct preview *p = arg;
	const int64_t before = count_quoted(p);
	const char *waiting_sql = p->may_raise ?
	    QUOTE(WAITING " WHERE NOT is_half") : QUOTE(WAITING);

	if (quote_tasks(b->cli, &p->added, QUOTE(NEW_ROWS), 5, params) != 0)
		return EXIT_CODE_FAILED;
	if (p->has_waiting &&
	    quote_tasks(b->cli, &p->all, waiting_sql, 4, params) != 0)
		return EXIT_CODE_FAILED;
	if (p->may_raise && quote_tasks(b->cli, &p->raised,
	    QUOTE(WAITING " WHERE is_half"), 4, params) != 0)
		return EXIT_CODE_FAILED;
	if (count_quoted(p) > before && names_find(b, params) != 0)
		return EXIT_CODE_FAILED;
	if ((count_quoted(p) > before || p->buys_again) &&
	    doubts_find(b, params) != 0)
		return EXIT_CODE_FAILED;
	return legacy_rows_find(b, params);
}

/* Also for a kind that has half_price itself. */
static int
read_half_price(struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT wait_s, "
	    "is_default FROM payonce.batch_queue WHERE kind = $1 AND provider "
	    "IS NOT NULL", 1, &b->kind);
	const bool is_possible = PQntuples(res) > 0;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (is_possible &&
	    (b->job.is_half_price || db_bool(res, 0, "is_default")))
		b->job.vendor_hours = 1 +
		    (db_i64(res, 0, "wait_s", 0) - 1) / 3600;
	if (is_possible || !b->job.is_half_price)
		return 0;
	cli_fail(b->cli, "leave out --half-price; it needs a provider file "
	    "with a section batch { }, such as openai_chat or anthropic",
	    "%s%s has no vendor batches", b->kind != NULL ? "the kind " :
	    "a job of steps", text_or_empty(b->kind));
	return EXIT_CODE_FAILED;
}

static void
halve(struct quote *q)
{
	for (int i = 0; i < QUOTE_CURRENCIES && q->sums[i].amount[0]; i++) {
		char	 half[sizeof(q->sums[i].amount)];

		if (num_decimal_mul(q->sums[i].amount, "0.5", half,
		    sizeof(half)) == 0)
			memcpy(q->sums[i].amount, half, sizeof(half));
	}
}

/* What earlier starts have left. */
static int
read_earlier(struct batch *b, struct preview *p)
{
	if (b->job.id[0] == '\0')
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_earlier, 2,
	    (const char *[]){ b->job.id, b->kind });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	p->has_waiting = db_bool(res, 0, "has_waiting");
	p->has_bought = db_bool(res, 0, "has_bought");
	p->may_raise = !b->job.is_half_price &&
	    db_bool(res, 0, "had_half_price");
	p->at_vendor = db_i64(res, 0, "at_vendor", 0);
	return 0;
}

static void
print_purchase(const struct batch *b, struct preview *p, FILE *out)
{
	const long long waiting = p->all.tasks - p->added.tasks;
	char text[SUMMARY_MAX], full[SUMMARY_MAX];

	(void)quote_text(&p->all, full);
	if (b->job.vendor_hours > 0) {
		halve(&p->all);
		halve(&p->added);
	}
	if (p->all.tasks > 0)
		(void)fprintf(out, "to buy  %s\n", quote_text(&p->all, text));
	else
		(void)fputs("to buy  nothing new\n", out);
	if (p->buys_again && b->job.id[0] != '\0')
		(void)fputs("        besides what is bought again, which is "
		    "quoted below\n", out);
	if (waiting > 0)
		(void)fprintf(out, "        including %lld that an earlier "
		    "start has left waiting\n", waiting);
	if (b->job.vendor_hours > 0 && p->all.tasks > 0)
		(void)fprintf(out, "        in vendor batches, which may take "
		    "%lld hours\n        at full price: %s\n",
		    (long long)b->job.vendor_hours, full);
	if (p->raised.tasks > 0) {
		(void)quote_text(&p->raised, full);
		halve(&p->raised);
		(void)fprintf(out, "        waiting at half price so far, and "
		    "now at full price: %s\n        with --half-price again: "
		    "%s\n", full, quote_text(&p->raised, text));
	}
	if (p->at_vendor > 0)
		(void)fprintf(out, "sent    %lld in vendor batches; those that "
		    "the vendor does not run are sent again\n",
		    (long long)p->at_vendor);
}

/* The lines of a vendor batch do not ask for storage. */
static void
print_storage(const struct batch *b, const struct preview *p, FILE *out)
{
	if (p->all.stored == 0 || b->job.vendor_hours > 0)
		return;
	(void)fprintf(out, "stored  the vendor is asked to store each request "
	    "and answer, so that a lost\n        response can be fetched for "
	    "free; %s declines that%s\n", b->request.has_steps ?
	    "\"store\": false" : "--set store=false", text_if(p->has_bought,
	    ",\n        but buys the finished rows again"));
}

/* A service sends the waiting rows whether or not the command runs. */
static bool
would_buy(const struct batch *b, const struct preview *p)
{
	if (p->added.tasks > 0 || p->buys_again)
		return true;
	return b->real != NULL && p->all.tasks > 0;
}

int
preview_show(struct batch *b, struct preview *p)
{
	FILE *out = batch_text_stream(b);

	if (read_earlier(b, p) != 0 || prompt_hint_check(b) != 0)
		return EXIT_CODE_FAILED;
	if (quote_rows(b, quote_chunk, p) != 0)
		return EXIT_CODE_FAILED;
	if (inputs_admit(b, p->added.tasks) != 0)
		return EXIT_CODE_FAILED;
	quote_merge(&p->added, &p->raised);
	quote_merge(&p->all, &p->added);
	if (legacy_rows_admit(b, would_buy(b, p)) != 0)
		return EXIT_CODE_FAILED;
	if (b->match.only_collects)
		*p = (struct preview){ .at_vendor = p->at_vendor };
	else if (doubts_admit(b) != 0)
		return EXIT_CODE_FAILED;
	if (p->added.unknown_kind[0] != '\0') {
		cli_fail(b->cli, "`payonce status` lists the kinds", "no host "
		    "has ever served the kind %s", p->added.unknown_kind);
		return EXIT_CODE_FAILED;
	}
	if (read_half_price(b) != 0)
		return EXIT_CODE_FAILED;
	(void)fprintf(out, "rows    %zu, attached files: %zu\n", b->nrows,
	    b->request.attachments.count);
	if (b->limit > 0 && (size_t)b->limit < b->nrows)
		(void)fprintf(out, "limit   the first %lld\n",
		    (long long)b->limit);
	if (b->sheet.hidden != NULL && b->sheet.report.hidden_rows > 0)
		(void)fprintf(out, "hidden  %zu in the sheet, with --hidden "
		    "%s\n", b->sheet.report.hidden_rows, b->sheet.hidden);
	folder_record_report(b, out);
	legacy_rows_report(b, out);
	if (!b->match.only_collects)
		names_print(b, out);
	print_storage(b, p, out);
	print_purchase(b, p, out);
	if (model_report(b, p->all.tasks > 0, out) != 0)
		return EXIT_CODE_FAILED;
	if (!b->match.only_collects)
		takes_report(b, p, out);
	if (limit_plan(b, &p->all, out) != 0 || duplicates_report(b, out) != 0)
		return EXIT_CODE_FAILED;
	names_advise(b, out);
	(void)fflush(out);
	return 0;
}

static int
project_chunk(struct batch *b, const char *const *params, void *arg)
{
	struct preview	*p = arg;

	return quote_tasks(b->cli, &p->all, all_rows_sql, 4, params);
}

/* Rows of steps, and rows without a quote, are taken at the trial's mean. */
void
preview_project(struct batch *b, struct buf *json)
{
	struct preview p = { .has_waiting = false };
	struct quote *q = &p.all;
	char rows[24], money[64];

	(void)snprintf(rows, sizeof(rows), "%zu", b->nrows);

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_projection, 2,
	    (const char *[]){ b->job.id, rows });

	if (res == NULL)
		return;

	const char *cost = db_text(res, 0, "cost");
	const char *currency = db_text(res, 0, "currency");

	if (cost != NULL && !b->request.has_steps &&
	    b->folder.succeeded < b->nrows &&
	    quote_rows(b, project_chunk, &p) == 0 && q->unpriced == 0 &&
	    q->sums[0].amount[0] != '\0' && q->sums[1].amount[0] == '\0') {
		if (b->job.vendor_hours > 0)
			halve(q);
		cost = q->sums[0].amount;
		currency = q->sums[0].currency;
	}
	words_money(cost, currency, money, sizeof(money));
	if (json != NULL) {
		jout_string(json, "projected_cost", cost);
		jout_string(json, "currency", currency);
	} else
		(void)printf("projected cost of all %s rows: %s%s\n", rows,
		    cost != NULL ? "about " : "unknown", money);
}

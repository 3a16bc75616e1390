/*
 * recheck.c - takes the free steps of parked tasks before any is bought again.
 *
 * Workers repeat the poll, download or look-up (recheck.sql).  A
 * list that only a person's command reads is searched from here.
 */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/report/causes.h"
#include "frontend/lib/report/report.h"
#include "frontend/tasks/retry.h"
#include "sql/queries.h"

enum { POLL_MS = 100, IDS_MAX = 64 << 20, CAUSES_SHOWN = 10 };

/* A task that its recheck has moved on is still being saved. */
static const char	open_sql[] =
    "SELECT count(*) AS n, coalesce((SELECT 'waiting for a running host' WHERE "
    "NOT EXISTS (SELECT FROM payonce.alive_hosts())), "
    "min(last_error) FILTER (WHERE last_error !~ '^(submit|create):')) AS "
    "error FROM payonce.generation_task WHERE id = ANY ($1::bigint[]) AND "
    "payonce.is_rechecking(id)";

static int
await_rechecks(struct cli *cli, const char *ids, FILE *out)
{
	SCOPED_TEXT char *last_error = NULL;

	for (bool is_first = true;; is_first = false) {
		SCOPED_ROWS PGresult *res = db_query(cli, open_sql, 1, &ids);

		if (res == NULL)
			return EXIT_CODE_FAILED;
		if (db_i64(res, 0, "n", 0) <= 0)
			return 0;

		const char *error = db_text(res, 0, "error");

		if (is_first)
			(void)fputs("asking  the provider again about what is "
			    "parked, which is free\n", out);
		if (error != NULL && !text_is_same(error, last_error))
			term_wrap(cli, out, "        ", "        ", error);
		(void)fflush(out);
		mem_free(last_error);
		last_error = error != NULL ? mem_strdup(error) : NULL;
		(void)poll(NULL, 0, POLL_MS);
	}
}

static void
add_id(struct buf *list, const char *id)
{
	buf_printf(list, "%s%s", text_if(buf_left(list) > 1, ","), id);
}

char *
recheck_ids(const PGresult *plan, const char *action)
{
	struct buf	 list;

	buf_init(&list, IDS_MAX);
	(void)buf_putc(&list, '{');
	for (int i = 0; i < PQntuples(plan); i++)
		if (text_is_same(db_text(plan, i, "action"), action))
			add_id(&list, db_text(plan, i, "id"));
	if (buf_putc(&list, '}') != 0)
		buf_done(&list);
	return buf_steal(&list, NULL);
}

/* Whether no worker looks the task up. */
static bool
needs_search(const PGresult *plan, int row)
{
	const char	*cause = db_text(plan, row, "cause");

	if (db_text(plan, row, "candidates") != NULL)
		return db_text(plan, row, "lookup_until") == NULL;
	return text_is_same(cause, "lost") ||
	    text_is_same(cause, "lagging_search");
}

/* Without the provider's key, as for most users of a service, it is skipped. */
static bool
can_search(const struct cli *cli, const PGresult *plan, int row)
{
	if (!needs_search(plan, row) ||
	    (cause_steps(cli->conf, plan, row) & STEP(SEARCH)) == 0)
		return false;

	SCOPED_TEXT char *key =
	    conf_secret_path(cli->conf, db_text(plan, row, "provider"));

	return key != NULL && access(key, R_OK) == 0;
}

/* Adopts unique matches, and lists in settled what must not be bought. */
static int
search(struct cli *cli, const PGresult *plan, const struct retry_options *o,
    struct buf *settled)
{
	SCOPED_BUF struct buf ids = { .max = IDS_MAX };

	buf_putc(&ids, '{');
	for (int i = 0; i < PQntuples(plan); i++)
		if (can_search(cli, plan, i))
			add_id(&ids, db_text(plan, i, "id"));
	buf_putc(&ids, '}');
	if (buf_status(&ids) != 0)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *res =
	    search_adopt(cli, buf_text(&ids), o, NULL, NULL);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	buf_putc(settled, '{');
	for (int i = 0; i < PQntuples(res); i++)
		if (strcmp(db_text(res, i, "outcome"), "none") != 0)
			add_id(settled, db_text(res, i, "id"));
	buf_putc(settled, '}');
	return buf_status(settled) == 0 ? 0 : EXIT_CODE_FAILED;
}

/* A refusal is printed, and leaves the task parked. */
static void
adopt(struct cli *cli, const PGresult *plan, int row,
    const struct retry_options *o)
{
	const char	*action = db_text(plan, row, "action");

	if (text_is_same(action, "match"))
		PQclear(db_query(cli, "SELECT payonce.adopt_found($1, $2, $3)",
		    3, (const char *[]){ db_text(plan, row, "match"), o->actor,
		    o->note }));
	else if (text_is_same(action, "adopt"))
		recheck_resolve(cli, plan, row, o);
}

void
recheck_resolve(struct cli *cli, const PGresult *plan, int row,
    const struct retry_options *o)
{
	/* A silent host's receipt is waited for. */
	PQclear(db_query(cli, "SELECT payonce.resolve(id, $3, $4, $5, force => "
	    "$3 = 'requeue' AND payonce.silent_sender(id, attempt) IS NULL) "
	    "FROM payonce.generation_task WHERE id = $1 AND lease_token IS NOT "
	    "DISTINCT FROM $2 AND status = 'OUTCOME_UNKNOWN'", 5,
	    (const char *[]){ db_text(plan, row, "id"), db_text(plan, row,
	    "token"), db_text(plan, row, "action"), o->actor, o->note }));
}

static void
explain_kept(const struct cli *cli, const PGresult *plan, FILE *out)
{
	int n = 0;

	for (int i = 0; i < PQntuples(plan); i++) {
		if (db_text(plan, i, "action") != NULL || n++ >= CAUSES_SHOWN)
			continue;

		const struct cause *c = cause_find(db_text(plan, i, "cause"));
		const char *why = c->explanation;

		if ((c->steps & STEP(BUY_IF_ABSENT)) != 0)
			why = "The provider has not just said that it does not "
			    "have it.";

		SCOPED_TEXT char *text =
		    mem_printf("task %s is not bought again. %s %s",
		    db_text(plan, i, "id"), why,
		    text_or_empty(db_text(plan, i, "detail")));

		term_wrap(cli, out, "kept    ", "        ", text);
		advice_print_candidates(cli, out, "        ", db_text(plan, i,
		    "id"), db_text(plan, i, "candidates"));
	}
	if (n > CAUSES_SHOWN)
		(void)fprintf(out, "        and %d more\n", n - CAUSES_SHOWN);
}

PGresult *
recheck_run(struct cli *cli, const char *ids, const struct retry_options *o,
    FILE *out)
{
	const char *params[] = { ids, NULL, "{}" };
	SCOPED_ROWS PGresult *began = NULL;
	SCOPED_BUF struct buf settled = { .max = IDS_MAX };

	if (!o->is_dry) {
		began = db_query(cli, "SELECT statement_timestamp() AS at, "
		    "payonce.deciding_tasks($1) AS ids, "
		    "payonce.request_rechecks($1)", 1, &ids);
		if (began == NULL)
			return NULL;
		if (await_rechecks(cli, db_text(began, 0, "ids"), out) != 0)
			return NULL;
		params[1] = db_text(began, 0, "at");
	}

	SCOPED_ROWS PGresult *first = db_query(cli, sql_parked_plan, 3, params);

	if (first == NULL || search(cli, first, o, &settled) != 0)
		return NULL;
	for (int i = 0; !o->is_dry && i < PQntuples(first); i++)
		adopt(cli, first, i, o);
	params[2] = buf_text(&settled);

	PGresult *plan = db_query(cli, sql_parked_plan, 3, params);

	explain_kept(cli, plan, out);
	return plan;
}

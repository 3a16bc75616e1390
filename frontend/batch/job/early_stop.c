/*
 * early_stop.c - ends a private batch that cannot succeed.
 *
 * early_stop.sql decides that, and keeps the other rows unsent.
 */
#include "frontend/batch/job/early_stop.h"

#include <string.h>

#include "common/jout.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/db/execute.h"
#include "frontend/lib/report/progress.h"

static const char	stopper_sql[] =
    "SELECT coalesce(payonce.error_text(t), t.reason) AS error, "
    "t.submit_started_at IS NULL AS is_free, CASE WHEN payonce.has_no_quota("
    "t.reason, t.detail) THEN 'key' ELSE payonce.failed_cause(t) END AS cause "
    "FROM payonce.generation_task t WHERE t.id = $1";

static int
execute(const struct batch *b, const char *sql, const char *param)
{
	return db_execute(b->cli, sql, 1, &param);
}

/* A vendor batch takes up to 1,000 rows at once, so it has no first ones. */
static bool
is_watched(const struct batch *b)
{
	return b->real != NULL && b->job.vendor_hours == 0;
}

int
early_stop_begin(struct batch *b)
{
	if (!is_watched(b))
		return 0;
	return execute(b, "SELECT payonce.first_rows_begin($1)", b->job.id);
}

int
early_stop_check(struct batch *b, const struct progress *p)
{
	if (!is_watched(b) || p->is_held ||
	    (p->failed == 0 && strcmp(p->errors, "[]") == 0))
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli,
	    "SELECT payonce.batch_stopper($1)", 1,
	    (const char *[]){ b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	(void)strlcpy(b->job.stopper, PQgetvalue(res, 0, 0),
	    sizeof(b->job.stopper));
	return 0;
}

void
early_stop_trim(const struct batch *b, struct progress *p)
{
	if (b->job.stopper[0] == '\0' || b->cli->is_json)
		return;
	p->counts[p->counts_len] = '\0';
	p->obstacle[0] = '\0';
	(void)strlcpy(p->errors, "[]", sizeof(p->errors));
}

static PGresult *
read_stopper(const struct batch *b)
{
	if (b->job.stopper[0] == '\0')
		return NULL;
	return db_query(b->cli, stopper_sql, 1,
	    (const char *[]){ b->job.stopper });
}

/* Rows that may have been billed are explained like any that have failed. */
void
early_stop_explain(const struct batch *b, struct stops *s)
{
	SCOPED_ROWS PGresult *res = read_stopper(b);

	if (PQntuples(res) == 0)
		return;
	if (!db_bool(res, 0, "is_free")) {
		(void)puts("The batch has stopped, because its first rows all "
		    "failed alike.");
		return;
	}
	(void)puts("The batch has stopped, because its rows are refused:");
	term_wrap(b->cli, stdout, "  ", "  ", db_text(res, 0, "error"));
	stops_explain_cause(s, db_text(res, 0, "cause"));
	(void)puts("  A refusal costs nothing, so the next start sends those "
	    "rows again, after the others.");
	s->steps &= ~(STEP(RETRY_CORRECTED) | STEP(RETRY));
	s->steps |= STEP(REPEAT);
}

void
early_stop_put_json(const struct batch *b, struct buf *json)
{
	SCOPED_ROWS PGresult *res = read_stopper(b);

	if (PQntuples(res) > 0)
		jout_string(json, "stopped_by", db_text(res, 0, "error"));
}

/* The listings are written by now, so they still show each row's error. */
int
early_stop_end(struct batch *b)
{
	if (!is_watched(b))
		return 0;
	if (b->job.stopper[0] != '\0' && execute(b, "SELECT count(*) FROM "
	    "payonce.retry_tasks(payonce.refused_like($1), 'payonce batch', "
	    "'it was refused at no cost')", b->job.stopper) != 0)
		return EXIT_CODE_FAILED;
	return execute(b, "DELETE FROM payonce.first_rows WHERE job_id = $1",
	    b->job.id);
}

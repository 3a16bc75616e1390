/*
 * pending.c - why pending tasks have not been claimed.
 *
 * A limit is named only if the database shows that it is reached.
 */
#include "frontend/lib/report/pending.h"

#include "common/buf.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/lib/report/progress.h"
#include "frontend/lib/report/report.h"

enum { LIMITS_MAX = 2048 };

static bool
is_private(const struct cli *cli)
{
	return cli->command != NULL;
}

/* Starts the next sentence of the list. */
static void
separate(struct buf *b)
{
	if (buf_left(b) > 0)
		(void)buf_puts(b, ". Also, ");
}

static void
add_setting(const struct cli *cli, struct buf *b, const char *key)
{
	if (is_private(cli))
		(void)buf_printf(b, "; raise its `%s` in --settings", key);
	else
		(void)buf_printf(b, "; raise its `%s` in payonce.conf, and "
		    "reload payonced", key);
}

static void
add_slots(const struct cli *cli, struct buf *b, const PGresult *res,
    const char *host)
{
	(void)buf_printf(b, "all slots of the kind are in use (%s",
	    db_text(res, 0, "slots"));
	if (host[0] != '\0')
		(void)buf_printf(b, " on %s, which has its parents' files",
		    host);
	(void)buf_putc(b, ')');
	if (db_bool(res, 0, "is_fixed"))
		return;
	if (is_private(cli))
		(void)buf_puts(b, "; raise --concurrency, or its `concurrency` "
		    "if --settings defines the kind");
	else
		add_setting(cli, b, "concurrency");
}

static void
add_limits(const struct cli *cli, struct buf *b, const PGresult *res,
    const char *host)
{
	const char	*pace = progress_bottleneck(db_i64(res, 0, "bottleneck",
			    0));

	if (db_bool(res, 0, "is_full"))
		add_slots(cli, b, res, host);
	if (db_bool(res, 0, "is_at_total")) {
		separate(b);
		(void)buf_printf(b, "the kind is at its limit for all hosts "
		    "(%s)", db_text(res, 0, "total"));
		add_setting(cli, b, "concurrency_total");
	}
	if (db_bool(res, 0, "is_at_rate")) {
		separate(b);
		(void)buf_printf(b, "the kind is at its rate limit (%s a "
		    "minute)", db_text(res, 0, "per_minute"));
		add_setting(cli, b, "rate");
	}
	/* The provider's own limits and the window of `concurrency = auto`. */
	if (buf_left(b) == 0 && pace != NULL)
		(void)buf_printf(b, "the kind is %s", pace);
}

/* host: the only one that can run the tasks, or "". */
static char *
explain_limits(struct cli *cli, const char *kind, const char *host)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_kind_limits, 2,
	    (const char *[]){ kind, host });
	SCOPED_BUF struct buf b = { .max = LIMITS_MAX };

	if (PQntuples(res) > 0)
		add_limits(cli, &b, res, host);
	if (buf_left(&b) == 0)
		return NULL;
	return buf_steal(&b, NULL);
}

char *
pending_explain_kind(struct cli *cli, const char *kind)
{
	return explain_limits(cli, kind, "");
}

static char *
pending_advise_unserved(struct cli *cli, const char *kind)
{
	SCOPED_ROWS PGresult *res = db_query(cli,
	    "SELECT payonce.sandbox_advice($1) AS advice", 1, &kind);

	if (PQntuples(res) > 0 && db_text(res, 0, "advice") != NULL)
		return mem_strdup(db_text(res, 0, "advice"));
	return mem_printf("start payonced with a `kind %s` in its "
	    "configuration", kind);
}

static char *
explain_unserved(struct cli *cli, const char *kind, const char *task)
{
	SCOPED_TEXT char *advice = pending_advise_unserved(cli, kind);

	return mem_printf("waits: no running host serves the kind %s; %s, or "
	    "`payonce cancel %s`", kind, advice, task);
}

/* For a task that nothing but a limit can hold back. */
static char *
explain_ready(struct cli *cli, const PGresult *res)
{
	const char *host = db_text(res, 0, "files_host");
	SCOPED_TEXT char *limits = NULL;

	if (db_bool(res, 0, "is_for_vendor_batch"))
		return mem_strdup("waits to be sent in a vendor batch");
	if (db_bool(res, 0, "due"))
		limits = explain_limits(cli, db_text(res, 0, "kind"), host);
	if (limits != NULL)
		return mem_printf("waits: %s", limits);
	if (host[0] != '\0')
		return mem_printf("waits to be claimed by %s, which has its "
		    "parents' files", host);
	return mem_strdup("waits to be claimed");
}

static char *
explain(struct cli *cli, const PGresult *res)
{
	const char	*hold = db_text(res, 0, "hold_reason");
	const char	*kind = db_text(res, 0, "kind");
	const char	*advice = db_text(res, 0, "files_advice");
	const char	*provider = db_text(res, 0, "provider_advice");
	const int64_t	 due = db_i64(res, 0, "due_s", 0);
	const int64_t	 pause = db_i64(res, 0, "pause_s", 0);
	char		 span[32];

	if (due > 0) {
		words_span(due, span, sizeof(span));
		return mem_printf("not before %s from now", span);
	}
	if (db_bool(res, 0, "awaits_order"))
		return mem_printf("waits: a restore has lost the latest steps "
		    "of its job; repeat the order under the same key, or run "
		    "`payonce cancel --job %s`", db_text(res, 0, "job_id"));
	if (db_bool(res, 0, "is_stopped"))
		return mem_strdup("waits: its batch or run is stopped; "
		    "`payonce status` shows how to continue it");
	if (provider != NULL)
		return mem_printf("waits: no running host has its provider; %s",
		    provider);
	if (hold != NULL)
		return mem_printf("waits: its kind is held (%s); `payonce "
		    "status` shows how to resume it", hold);
	if (advice != NULL)
		return mem_printf("waits for the files of its parents, on %s: "
		    "%s", db_text(res, 0, "files_host"), advice);
	if (!db_bool(res, 0, "is_served"))
		return explain_unserved(cli, kind, db_text(res, 0, "id"));
	if (pause > 0) {
		words_span(pause, span, sizeof(span));
		return mem_printf("waits: its kind pauses for %s; `payonce "
		    "status` shows why", span);
	}
	if (db_bool(res, 0, "is_barred"))
		return mem_strdup("waits: the database may have lost the "
		    "record of its payment; `payonce status` says for how "
		    "long, or for which hosts");
	return explain_ready(cli, res);
}

char *
pending_explain_task(struct cli *cli, const char *task)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_pending_task, 1, &task);

	if (PQntuples(res) == 0)
		return NULL;
	return explain(cli, res);
}

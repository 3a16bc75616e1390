/*
 * progress.c - a job's counts, remaining time and money.
 */
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/task/bottleneck.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { MONEY_MAX = 4096, RATE_SAMPLES_MIN = 5 };

static const char *const bottlenecks[BOTTLENECK_MAX] = {
	[BOTTLENECK_CONCURRENCY] = "limited by the concurrency",
	[BOTTLENECK_RATE] = "at the rate limit",
	[BOTTLENECK_GROWING] = "speeding up",
	[BOTTLENECK_SLOWER] = "limited by the server's speed",
	[BOTTLENECK_FAILURES] = "limited by failing requests",
	[BOTTLENECK_RISK] = "limited by $1 in flight",
	[BOTTLENECK_NO_PRICE] = "limited by an unknown price",
	[BOTTLENECK_SIZE] = "limited by the size of the rows",
	[BOTTLENECK_SLOTS] = "at the provider's limit on concurrent requests"
};

/* Steps that cannot start until a parked task is resolved. */
static const char	blocked_sql[] =
    "WITH RECURSIVE b AS (SELECT id, status FROM payonce.generation_task WHERE "
    "job_id = $1 AND status = 'OUTCOME_UNKNOWN' UNION SELECT t.id, t.status "
    "FROM b JOIN payonce.task_dep d ON d.parent = b.id JOIN "
    "payonce.generation_task t ON t.id = d.child WHERE t.status = 'WAITING' "
    "AND t.job_id = $1) SELECT FROM b WHERE status = 'WAITING' AND (SELECT "
    "payonce.is_counted_step(t) FROM payonce.generation_task t WHERE t.id = "
    "b.id)";

const char *
progress_bottleneck(int64_t n)
{
	if (n <= BOTTLENECK_NONE || n >= BOTTLENECK_MAX)
		return NULL;
	return bottlenecks[n];
}

char *
job_money(struct cli *cli, const char *job)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_job_money, 1, &job);
	struct buf b = { .max = MONEY_MAX };

	if (res == NULL)
		return NULL;
	for (int i = 0; i < PQntuples(res); i++) {
		const char *currency = db_text(res, i, "currency");

		words_add_money(&b, db_text(res, i, "spent"), currency,
		    "spent");
		words_add_money(&b, db_text(res, i, "estimated"), currency,
		    "of it estimated");
		words_add_money(&b, db_text(res, i, "reserved"), currency,
		    "reserved");
		words_add_money(&b, db_text(res, i, "at_risk"), currency,
		    "at risk");
		words_add_money(&b, db_text(res, i, "coming"), currency,
		    "to come");
		if (db_i64(res, i, "unpriced", 0) > 0)
			(void)buf_printf(&b, "%s%s sent at an unknown price",
			    text_if(buf_left(&b) > 0, ", "),
			    db_text(res, i, "unpriced"));
	}
	if (buf_left(&b) == 0)
		(void)buf_puts(&b, "nothing spent");
	return buf_steal(&b, NULL);
}

static void
add_count(struct buf *b, int64_t n, const char *word)
{
	if (n > 0)
		(void)buf_printf(b, "%lld %s, ", (long long)n, word);
}

static void
add_rate(struct buf *b, const struct progress *p, const PGresult *pace)
{
	const int64_t recent = db_i64(pace, 0, "recent", 0) - 1;
	const int64_t ms = db_i64(pace, 0, "recent_ms", 0);
	if (p->in_flight == 0 || recent + 1 < RATE_SAMPLES_MIN || ms < 1000)
		return;

	const double per_s = 1000.0 * (double)recent / (double)ms;
	if (per_s < 1)
		(void)buf_printf(b, ", %.2g/min", 60 * per_s);
	else if (per_s < 10)
		(void)buf_printf(b, ", %.1f/s", per_s);
	else
		(void)buf_printf(b, ", %.0f/s", per_s);

	char span[32];
	words_span(1 + p->open * ms / recent / 1000, span, sizeof(span));
	(void)buf_printf(b, ", about %s left", span);
}

static void
describe(struct progress *p, const PGresult *pace, const PGresult *wait)
{
	const char *limit = progress_bottleneck(db_i64(pace, 0, "bottleneck",
	    0));
	SCOPED_BUF struct buf b = { .max = SUMMARY_MAX };

	add_count(&b, p->failed, "failed");
	add_count(&b, p->unusable, "unusable");
	add_count(&b, p->parked, "parked");
	add_count(&b, p->canceled, "canceled");
	(void)buf_printf(&b, "%lld of %lld done", (long long)p->done,
	    (long long)p->total);
	p->counts_len = buf_left(&b);
	if (!db_bool(wait, 0, "is_held"))
		add_rate(&b, p, pace);
	if (PQntuples(wait) > 0)
		(void)buf_printf(&b, ", %s waiting for %s", db_text(wait, 0,
		    "n"), db_text(wait, 0, "what"));
	else if (p->in_flight > 0 && limit != NULL)
		(void)buf_printf(&b, ", %s", limit);
	(void)strlcpy(p->counts, buf_text(&b), SUMMARY_MAX);
	(void)strlcpy(p->obstacle, text_or_empty(db_text(wait, 0, "why")),
	    SUMMARY_MAX);
	p->is_held = db_bool(wait, 0, "is_held");
	p->awaits_budget = db_bool(wait, 0, "awaits_budget");
}

struct jtext
progress_errors(const struct progress *p)
{
	return (struct jtext){ p->errors, strlen(p->errors) };
}

static int
read_errors(struct cli *cli, const char *job, struct progress *p)
{
	SCOPED_BUF struct buf list = {};
	const int rc = errors_read(cli, job, &list);
	const bool fits = rc == 0 && buf_left(&list) < ERRORS_MAX;

	(void)strlcpy(p->errors, fits ? buf_text(&list) : "[]", ERRORS_MAX);
	p->refusal = REFUSED_NOTHING;
	if (strcmp(p->errors, "[]") == 0)
		return rc;

	SCOPED_ROWS PGresult *res = db_query(cli, sql_job_refusal, 1, &job);
	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		p->refusal = db_bool(res, 0, "is_batches") ? REFUSED_BATCHES :
		    REFUSED_ACCOUNT;
	return 0;
}

int
progress_read(struct cli *cli, const char *job, struct progress *p)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql_job_counts, 1, &job);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	p->total = db_i64(res, 0, "total", 0);
	p->done = db_i64(res, 0, "done", 0);
	p->failed = db_i64(res, 0, "failed", 0);
	p->canceled = db_i64(res, 0, "canceled", 0);
	p->parked = db_i64(res, 0, "parked", 0);
	p->in_flight = db_i64(res, 0, "in_flight", 0);
	p->unusable = db_i64(res, 0, "unusable", 0);
	p->open = p->total - p->done - p->unusable - p->failed - p->canceled -
	    p->parked;
	p->is_blocked = p->parked > 0 && p->open == db_i64(res, 0, "waiting",
	    0) && p->open == db_count(cli, blocked_sql, 1, &job);

	SCOPED_ROWS PGresult *pace = db_query(cli, sql_job_pace, 1, &job);
	if (pace == NULL)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *wait = db_query(cli, sql_job_waits, 1, &job);
	if (wait == NULL)
		return EXIT_CODE_FAILED;
	describe(p, pace, wait);
	return read_errors(cli, job, p);
}

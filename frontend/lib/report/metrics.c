/*
 * metrics.c - what a monitoring system is told, in Prometheus' text format.
 *
 * Owns the names, which rules and dashboards of other people use.  A label has
 * only values that somebody has configured, or it is cut: each new value is a
 * series that Prometheus keeps for weeks.
 */
#include <string.h>

#include "frontend/lib/report/report.h"
#include "common/buf.h"
#include "common/process/exitcodes.h"
#include "sql/queries.h"

enum { METRICS_PER_QUERY = 3 };

/* What one query tells.  A metric's value is in the column of its name. */
struct source {
	const char	*sql;
	struct {
		const char	*name;		/* without "payonce_" */
		const char	*type;
		const char	*labels;	/* columns; NULL: left out */
		const char	*help;
	} metrics[METRICS_PER_QUERY];
};

/* One that ended as it should, or is silent for a day, is not waited for. */
static const char	hosts_sql[] =
    "SELECT owner AS host, extract(epoch FROM seen_at) AS "
    "host_seen_timestamp_seconds FROM payonce.host WHERE pid <> 0 AND left_at "
    "IS NULL AND seen_at > now() - interval '1 day' ORDER BY owner";

static const char	finished_sql[] =
    "SELECT kind, nullif(provider, '') AS provider, lower(status::text) AS "
    "status, sum(tasks) AS tasks_finished_total FROM (SELECT kind, provider, "
    "status, tasks FROM payonce.spend_total UNION ALL SELECT kind, provider, "
    "s, 0 FROM payonce.kind, unnest('{SUCCEEDED, FAILED, CANCELED}'::"
    "payonce.task_status[]) s WHERE provider IS NOT NULL) t GROUP BY 1, 2, 3 "
    "ORDER BY 1, 2, 3";

/*
 * In spend_total is what has ended; of the rest only lost answers are told.  An
 * attempt that goes on would leave one sum a minute before the other has it.
 */
static const char	money_sql[] =
    "SELECT kind, provider, currency, sum(spent) AS spent, sum(at_risk) AS "
    "at_risk, sum(unpriced) AS unpriced FROM (SELECT kind, provider, currency, "
    "spent, 0 AS at_risk, unpriced FROM payonce.spend_total WHERE provider <> "
    "'' UNION ALL SELECT kind, provider, coalesce(currency, 'USD'), 0, 0, 0 "
    "FROM payonce.kind WHERE provider IS NOT NULL UNION ALL SELECT kind, "
    "provider, coalesce(currency, 'USD'), spent, at_risk, (spent + at_risk IS "
    "NULL)::int FROM payonce.attempt_cost WHERE status = 'OUTCOME_UNKNOWN' AND "
    "provider IS NOT NULL) s GROUP BY 1, 2, 3 ORDER BY 1, 2, 3";

/* An application may name any model with a task: the configured ones first. */
static const char	durations_sql[] =
    "SELECT kind, nullif(d.model, '') AS model, d.usual_ms / 1000.0 AS "
    "usual_seconds, d.late_ms / 1000.0 AS late_seconds FROM payonce.duration "
    "d JOIN payonce.kind k USING (kind) WHERE d.usual_ms IS NOT NULL ORDER BY "
    "d.model <> coalesce(k.model, ''), kind, d.model LIMIT 100";

static const char	findings_sql[] =
    "SELECT finding, subject, CASE WHEN is_alarm THEN 'alarm' ELSE 'notice' "
    "END AS level, greatest(0, extract(epoch FROM now() - min(since))) AS "
    "finding_seconds FROM payonce.findings() GROUP BY 1, 2, 3 ORDER BY 1, 2, 3";

static const struct source	sources[] = {
	{ findings_sql, {
	    { "finding_seconds", "gauge", "finding subject level", "The age of "
		"each finding that needs a person; 0 if it is unknown." } } },
	{ sql_metrics_kinds, {
	    { "tasks", "gauge", "kind status", "Open tasks; a number above "
		"10000 means more." },
	    { "oldest_pending_seconds", "gauge", "kind", "How long the oldest "
		"task that could begin has waited." },
	    { "oldest_parked_seconds", "gauge", "kind", "How long the oldest "
		"parked task has waited for a person." } } },
	{ "SELECT kind, reason, 1 AS kind_held FROM payonce.kind_hold ORDER BY "
	    "kind", {
	    { "kind_held", "gauge", "kind reason", "1 for each kind that is "
		"not sent until it is released." } } },
	{ "SELECT kind, owner AS host, reason, left_s AS kind_paused_seconds "
	    "FROM payonce.pause_status ORDER BY kind, owner", {
	    { "kind_paused_seconds", "gauge", "kind host reason", "How long a "
		"host still waits before it sends more of a kind." } } },
	{ "SELECT kind, count(*) AS store_waiting FROM payonce.generation_task "
	    "WHERE " WAITS_FOR_STORE " GROUP BY kind ORDER BY kind", {
	    { "store_waiting", "gauge", "kind", "Finished tasks whose files "
		"the store has not taken." } } },
	{ "SELECT count(*) AS hosts_alive FROM payonce.alive_hosts()", {
	    { "hosts_alive", "gauge", "", "Hosts whose payonced was seen "
		"within its lease." } } },
	{ "SELECT noted_s AS barrier_seconds FROM payonce.barrier", {
	    { "barrier_seconds", "gauge", "", "How long tasks have waited "
		"after a failover or restore; absent while they do not." } } },
	{ "SELECT owner AS host, 1 AS host_awaited FROM payonce.awaited ORDER "
	    "BY owner", {
	    { "host_awaited", "gauge", "host", "1 for each host whose receipts "
		"those tasks wait for." } } },
	{ hosts_sql, {
	    { "host_seen_timestamp_seconds", "gauge", "host", "When a host "
		"that has not shut down was last seen." } } },
	{ "SELECT coalesce(sum(refusals), 0) AS gateway_overloaded_total FROM "
	    "payonce.gateway_overload", {
	    { "gateway_overloaded_total", "counter", "", "Requests that a "
		"gateway refused after they had waited for their turn." } } },
	{ finished_sql, {
	    { "tasks_finished_total", "counter", "kind provider status",
		"Tasks that ended after their request was sent." } } },
	/* no counter: a bill may be lower than the estimate before it */
	{ money_sql, {
	    { "spent", "gauge", "kind provider currency", "Money spent on what "
		"has ended: what was billed, or else the estimate." },
	    { "at_risk", "gauge", "kind provider currency", "Cost of lost "
		"responses, which may or may not have been billed." },
	    { "unpriced", "gauge", "kind provider currency", "Requests without "
		"a known price, which are in no sum." } } },
	{ sql_token_totals, {
	    { "input_tokens_total", "counter", "kind provider", "Input tokens "
		"that providers reported, cached ones included." },
	    { "cached_tokens_total", "counter", "kind provider", "Input tokens "
		"that were read from a provider's cache." },
	    { "output_tokens_total", "counter", "kind provider", "Output "
		"tokens that providers reported, reasoning included." } } },
	{ "SELECT (" TABLE_BYTES ") AS database_bytes", {
	    { "database_bytes", "gauge", "", "Disk space of payonce's tables "
		"and indexes." } } },
	{ "SELECT owner AS host, state_bytes, free_bytes AS state_free_bytes "
	    "FROM payonce.alive_hosts() ORDER BY owner", {
	    { "state_bytes", "gauge", "host", "Disk space of a host's "
		"state_dir." },
	    { "state_free_bytes", "gauge", "host", "Free space on the file "
		"system of a host's state_dir." } } },
	{ sql_metrics_budgets, {
	    { "budget_used", "gauge", "budget customer currency", "Money that "
		"is spent or reserved in the period of a budget." },
	    { "budget_limit", "gauge", "budget customer currency", "Money that "
		"a budget allows in its period." } } },
	{ durations_sql, {
	    { "usual_seconds", "gauge", "kind model", "Median duration of "
		"recent generations." },
	    { "late_seconds", "gauge", "kind model", "95th percentile of the "
		"duration of recent generations." } } }
};

/* One label, if the row has it; sep: what stands before it. */
static int
put_label(struct buf *b, char sep, const char *name, size_t len,
    const char *value)
{
	int	 rc = buf_printf(b, "%c%.*s=\"", sep, (int)len, name);

	for (; rc == 0 && *value != '\0'; value++)
		if (*value == '\n')
			rc = buf_puts(b, "\\n");
		else if (*value == '\\' || *value == '"')
			rc = buf_printf(b, "\\%c", *value);
		else
			rc = buf_putc(b, *value);
	return rc != 0 ? rc : buf_putc(b, '"');
}

static int
put_sample(struct buf *b, const PGresult *res, int row, const char *name,
    const char *labels)
{
	const char	*number = db_text(res, row, name), *value;
	char		 column[32], sep = '{';
	size_t		 len;
	int		 rc;

	if (number == NULL)
		return 0;
	rc = buf_printf(b, "payonce_%s", name);
	for (; rc == 0 && *labels != '\0'; labels += len) {
		labels += strspn(labels, " ");
		len = strcspn(labels, " ");
		(void)snprintf(column, sizeof(column), "%.*s", (int)len,
		    labels);
		if ((value = db_text(res, row, column)) == NULL)
			continue;
		rc = put_label(b, sep, column, len, value);
		sep = ',';
	}
	if (rc == 0 && sep == ',')
		rc = buf_putc(b, '}');
	return rc != 0 ? rc : buf_printf(b, " %s\n", number);
}

static int
put_source(struct buf *b, const struct source *s, const PGresult *res)
{
	int	 i, row, rc = 0;

	for (i = 0; i < METRICS_PER_QUERY && s->metrics[i].name != NULL; i++) {
		rc = buf_printf(b, "# HELP payonce_%s %s\n# TYPE payonce_%s "
		    "%s\n", s->metrics[i].name, s->metrics[i].help,
		    s->metrics[i].name, s->metrics[i].type);
		for (row = 0; rc == 0 && row < PQntuples(res); row++)
			rc = put_sample(b, res, row, s->metrics[i].name,
			    s->metrics[i].labels);
		if (rc != 0)
			break;
	}
	return rc;
}

int
metrics_put(struct cli *cli, struct buf *b)
{
	PGresult	*res;
	size_t		 i;
	int		 rc;

	for (i = 0; i < sizeof(sources) / sizeof(sources[0]); i++) {
		if ((res = db_query(cli, sources[i].sql, 0, NULL)) == NULL)
			return EXIT_CODE_FAILED;
		rc = put_source(b, &sources[i], res);
		PQclear(res);
		if (rc != 0) {
			cli_fail(cli, NULL, "out of memory");
			return EXIT_CODE_FAILED;
		}
	}
	return EXIT_CODE_OK;
}

/*
 * spend.c - builds the queries of cost reports, and writes their rows as CSV.
 */
#include "frontend/lib/report/spend.h"

#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/sheet/sheet.h"
#include "frontend/lib/opts/when.h"
#include "sql/queries.h"

enum { COLUMNS_MAX = 32 };

#define DAYS(view)	"(SELECT *, NULL::bigint AS job_id FROM " view ") a "
#define ATTEMPTS(view)							\
    "(SELECT *, (at AT TIME ZONE 'UTC')::date AS day, 1 AS attempts, "	\
    "(spent + at_risk IS NULL)::int AS unpriced FROM " view ") a "

static const struct spend_group	groups[SPEND_GROUPS] = {
	{ "kind", "kind", "KIND", "-" },
	{ "provider", "provider", "PROVIDER", "local" },
	{ "model", "model", "MODEL", "no model" },
	{ "customer", "customer", "CUSTOMER", "no customer" },
	{ "day", "day", "DAY (UTC)", "-" },
	{ "month", "period", "MONTH", "-" },
	{ "job", "job_id", "JOB", "no job" },
};

static const char	attempts_sql[] =
    "SELECT to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS') AS "
    "time_utc, task_id, attempt, status::text, kind, provider, model, "
    "customer, job_id, request_id, coalesce(currency, 'USD') AS currency, "
    "CASE WHEN unpriced = 0 THEN spent END AS spent, estimated, at_risk "
    "FROM " ATTEMPTS("payonce.attempt_cost") SPEND_FILTERS
    "ORDER BY at, task_id, attempt";

static bool
has_group(const struct spend *s, const char *name)
{
	for (size_t i = 0; i < s->nby; i++)
		if (strcmp(s->by[i]->name, name) == 0)
			return true;
	return false;
}

static bool
refuse_group(struct spend *s, const char *text, size_t len)
{
	const char *names[SPEND_GROUPS];
	char word[64];

	for (size_t i = 0; i < SPEND_GROUPS; i++)
		names[i] = groups[i].name;
	(void)snprintf(word, sizeof(word), "%.*s", (int)len, text);

	const char *near = text_nearest(word, names, SPEND_GROUPS);
	if (near != NULL)
		(void)snprintf(s->error, sizeof(s->error), "there is no --by "
		    "\"%s\"; did you mean \"%s\"?", word, near);
	else
		(void)snprintf(s->error, sizeof(s->error), "there is no --by "
		    "\"%s\"; use kind, provider, model, customer, day, month "
		    "or job", word);
	return false;
}

bool
spend_group_by(struct spend *s, const char *names)
{
	size_t	 i, len;

	do {
		len = strcspn(names, ", ");
		for (i = 0; i < SPEND_GROUPS; i++)
			if (strlen(groups[i].name) == len &&
			    strncmp(groups[i].name, names, len) == 0)
				break;
		if (i == SPEND_GROUPS)
			return refuse_group(s, names, len);
		if (!has_group(s, groups[i].name))
			s->by[s->nby++] = &groups[i];
		names += len + strspn(names + len, ", ");
	} while (*names != '\0');
	return true;
}

static const char *
spell_out(const char *text)
{
	if (strcmp(text, "last") == 0)
		return "last month";
	if (strcmp(text, "this") == 0)
		return "this month";
	return text;
}

static bool
read_day(struct spend *s, const char *option, const char *text, char *ret)
{
	if (text == NULL)
		return true;

	struct when w;
	int rc = when_parse(spell_out(text), 0, time(NULL), &w);
	if (strcmp(option, "month") == 0 &&
	    (rc != 0 || w.end - w.start <= 86400)) {
		w.error = "expected a month such as 2026-11, last or this";
		rc = -1;
	}
	if (rc != 0) {
		(void)snprintf(s->error, sizeof(s->error), "%s \"%.60s\": %s",
		    option, text, w.error);
		return false;
	}

	const bool is_last_day = ret == s->until && w.end > w.start;
	const time_t at = is_last_day ? w.end - 1 : w.start;
	struct tm tm;
	return strftime(ret, sizeof(s->since), "%F", gmtime_r(&at, &tm)) > 0;
}

bool
spend_period(struct spend *s, const char *month, const char *since,
    const char *until)
{
	const char	*error = NULL;

	if (!read_day(s, "month", month, s->since) ||
	    !read_day(s, "month", month, s->until) ||
	    !read_day(s, "since", since, s->since) ||
	    !read_day(s, "until", until, s->until))
		return false;
	if (month != NULL && (since != NULL || until != NULL))
		error = "month cannot be combined with since or until";
	else if (s->until[0] != '\0' && strcmp(s->since, s->until) > 0)
		error = "since is later than until";
	if (error != NULL)
		(void)snprintf(s->error, sizeof(s->error), "%s", error);
	return error == NULL;
}

static const char *
source_of(const struct spend *s)
{
	const bool by_attempt = s->job != NULL || has_group(s, "job");

	if (by_attempt && s->is_shown)
		return ATTEMPTS("payonce.attempt_amounts");
	if (by_attempt)
		return ATTEMPTS("payonce.attempt_cost");
	if (s->is_shown)
		return DAYS("payonce.spend_amounts");
	return DAYS("payonce.spend_part");
}

/* The part of "spent" that is for requests in flight, unless is_shown. */
static const char *
reserved_of(const struct spend *s)
{
	if (s->is_shown)
		return "sum(reserved) AS reserved ";
	if (!s->has_reserved)
		return "0 AS reserved ";
	if (s->job != NULL || has_group(s, "job"))
		return "coalesce(sum(estimated) FILTER (WHERE status IN "
		    "('RUNNING', 'SUBMITTED')), 0) AS reserved ";
	return "coalesce(sum(reserved - at_risk), 0) AS reserved ";
}

void
spend_query(const struct spend *s, enum spend_form form,
    char sql[SPEND_SQL_MAX], const char *params[SPEND_PARAMS])
{
	const char *values[] = { text_filled_or(s->since, NULL),
	    text_filled_or(s->until, NULL), s->job, s->kind, s->provider,
	    s->model, s->customer };

	memcpy((void *)params, (void *)values, sizeof(values));
	if (form == SPEND_ATTEMPTS) {
		memcpy(sql, attempts_sql, sizeof(attempts_sql));
		return;
	}

	char by[128] = "";
	for (size_t i = 0; i < s->nby; i++)
		(void)snprintf(by + strlen(by), sizeof(by) - strlen(by), "%s%s",
		    text_if(i > 0, ", "), s->by[i]->column);

	const bool is_report = form == SPEND_REPORT;
	const char *counts = is_report ?
	    "is_total, attempts, unpriced, today, month" : "attempts, unpriced";
	const char *provider = text_if(is_report && strcmp(by, "kind") == 0,
	    "CASE WHEN NOT is_total THEN only_provider END AS provider, ");
	const char *job_names = text_if(has_group(s, "job"),
	    "(SELECT r.name FROM payonce.run r WHERE r.job_id = m.job_id) AS "
	    "run, (SELECT f.label FROM payonce.batch_folder f WHERE "
	    "f.job_id = m.job_id) AS folder, ");
	const char *last = s->has_reserved ? "reserved" : sql_spend_bars;
	const char *totals = text_if(is_report, ", (money)");
	const char *dearest_first = text_if(s->nby <= 1 &&
	    !has_group(s, "day") && !has_group(s, "month"),
	    "spent + coalesce(at_risk, 0) DESC NULLS LAST, ");

	(void)snprintf(sql, SPEND_SQL_MAX, "SELECT %s, currency, %s, spent, "
	    "estimated, at_risk, %s$1 AS since, $2 AS until, %s%s FROM (SELECT "
	    "*, nullif(max(coalesce(spent, 0) + coalesce(at_risk, 0)) "
	    "OVER (PARTITION BY currency, is_total), 0) AS most FROM ("
	    "SELECT %s, money AS currency, grouping(%s) > 0 AS is_total, %s, %s"
	    "FROM (SELECT *, to_char(day, 'YYYY-MM') AS period, "
	    "coalesce(currency, 'USD') AS money FROM %s" SPEND_FILTERS ") p "
	    "GROUP BY GROUPING SETS ((%s, money)%s)"
	    " HAVING " SPEND_EXISTS ") s) m ORDER BY currency, is_total, %s%s",
	    by, counts, provider, job_names, last, by, by, sql_spend_sums,
	    reserved_of(s), source_of(s), by, totals, dearest_first, by);
}

int
spend_put_csv(struct buf *out, const PGresult *res, int row)
{
	const char *cells[COLUMNS_MAX];
	const int most = MIN(PQnfields(res), COLUMNS_MAX);
	int n = 0;

	if (row < 0 && buf_puts(out, SHEET_BOM) != 0)
		return PO_ENOMEM;
	for (; n < most && strcmp(PQfname(res, n), "text_only") != 0; n++) {
		if (row < 0)
			cells[n] = PQfname(res, n);
		else
			cells[n] = PQgetvalue(res, row, n);
	}
	return sheet_put_row(out, cells, (size_t)n);
}

int
spend_print_csv(const PGresult *res)
{
	SCOPED_BUF struct buf line = { .max = 16 << 20 };

	for (int row = -1; row < PQntuples(res); row++) {
		buf_reset(&line);
		if (spend_put_csv(&line, res, row) != 0)
			return EXIT_CODE_FAILED;
		(void)fputs(buf_text(&line), stdout);
	}
	return EXIT_CODE_OK;
}

/*
 * run.c - a named run as a table of its calls, with costs and savings.
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "conf/runs.h"
#include "frontend/console/console.h"
#include "sql/queries.h"

enum { LABELS_MAX = 1 << 16, PAGE_CALLS = 60 };

static const char	sums_sql[] =
    "SELECT currency, count(*) FILTER (WHERE is_replay) AS replays, "
    "coalesce(sum(cost) FILTER (WHERE is_replay), 0) AS saved, "
    "count(DISTINCT attempt) AS attempts FROM payonce.run_use "
    "WHERE job_id = $1 GROUP BY currency ORDER BY currency";

PGresult *
run_find(struct page *p, const char *job)
{
	PGresult	*res = html_query(p, "SELECT name, client FROM "
			    "payonce.run WHERE job_id = $1", 1, &job);

	if (PQntuples(res) == 1)
		return res;
	PQclear(res);
	return NULL;
}

/* Why the latest attempt bought calls although it left older answers unused. */
static void
explain_miss(struct page *p, const char *job)
{
	SCOPED_BUF struct buf labels = { .max = LABELS_MAX };

	(void)conf_put_labels(p->console->conf, &labels);

	SCOPED_ROWS PGresult *res = html_query(p, "SELECT task, old_task, "
	    "unused, path, coalesce(old, '(absent)') AS old, "
	    "coalesce(new, '(absent)') AS new FROM payonce.run_difference($1, "
	    "NULL, string_to_array($2, ' '))", 2,
	    (const char *[]){ job, buf_text(&labels) });
	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<p>A rerun bought calls and left %s unused. "
		    "<a href=\"/task/%s\">#%s</a> differs from <a href=\"/task/"
		    "%s\">#%s</a> ", db_text(res, i, "unused"), db_text(res, i,
		    "task"), db_text(res, i, "task"), db_text(res, i,
		    "old_task"), db_text(res, i, "old_task"));
		if (db_text(res, i, "path") == NULL)
			html_put(p, "in its address, its path, a header, or "
			    "the order within a schema.</p>");
		else
			html_put(p, "at <code>%s</code>:</p><pre>before  %s\n"
			    "now     %s</pre>", db_text(res, i, "path"),
			    db_text(res, i, "old"), db_text(res, i, "new"));
	}
}

void
run_savings(struct page *p, const char *job)
{
	SCOPED_ROWS PGresult *res = html_query(p, sums_sql, 1, &job);

	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<p>");
		html_money(p, db_text(res, i, "saved"), db_text(res, i,
		    "currency"));
		html_put(p, " saved by %s replay%s in %s run attempt%s</p>",
		    db_text(res, i, "replays"),
		    plural_s(db_i64(res, i, "replays", 0)),
		    db_text(res, i, "attempts"),
		    plural_s(db_i64(res, i, "attempts", 0)));
	}
	explain_miss(p, job);
}

static void
put_answer(struct page *p, const PGresult *res, int i)
{
	const char	*status = words_status(db_text(res, i, "status"));

	if (db_text(res, i, "answer") != NULL)
		html_put(p, "<p>%s</p>", db_text(res, i, "answer"));
	if (db_text(res, i, "tools") != NULL)
		html_put(p, "<p><code>%s</code></p>", db_text(res, i, "tools"));
	if (db_text(res, i, "path") != NULL)
		(void)task_media(p, db_text(res, i, "id"), "0", db_text(res, i,
		    "path"), db_text(res, i, "type"));
	if (db_bool(res, i, "is_purged"))
		html_put(p, "<p class=\"dim\">purged</p>");
	else if (strcmp(status, "succeeded") != 0)
		html_put(p, "<p><span class=\"status %s\">%s</span> %s</p>",
		    status, status, db_text(res, i, "why"));
}

static void
put_call(struct page *p, const PGresult *res, int i)
{
	const char	*id = db_text(res, i, "id");
	const int64_t	 replays = db_i64(res, i, "replays", 0);
	char		 cost[80];

	tasks_cost(res, i, cost, sizeof(cost));
	html_put(p, "<tr><th><a href=\"/task/%s\" title=\"%s\">#%s</a></th>"
	    "<td class=\"what dim\"><p>%s</p></td><td class=\"what\">", id,
	    db_text(res, i, "model"), id, db_text(res, i, "prompt"));
	put_answer(p, res, i);
	html_put(p, "</td>");
	html_amount_cell(p, cost, NULL);
	html_put(p, "<td class=\"time\">%s</td>"
	    "<td class=\"n\" data-label=\"replays\">",
	    db_text(res, i, "use"));
	if (replays > 0)
		html_put(p, "%d", (int)replays);
	html_put(p, "</td></tr>");
}

static void
put_calls(struct page *p, const PGresult *res, int count)
{
	html_put(p, "<div class=\"stack\"><table class=\"calls\"><thead><tr>"
	    "<th>Call</th><th>Prompt</th><th>Answer</th><th class=\"n\">Cost"
	    "</th><th>Last start</th><th class=\"n\">Replays</th></tr></thead>"
	    "<tbody>");
	for (int i = 0; i < count; i++)
		put_call(p, res, i);
	html_put(p, "</tbody></table></div>");
}

void
run_calls(struct page *p, const char *job, const char *status)
{
	const char *text = html_field(p, "text");
	const char *after = html_field(p, "after");
	int64_t id;

	if (after != NULL && num_parse_i64(after, 0, INT64_MAX, &id) != 0)
		after = NULL;
	html_put(p, "<form id=\"search\" class=\"filter\"><input type=\"hidden"
	    "\" name=\"status\" value=\"%s\"><input type=\"search\" name=\""
	    "text\" value=\"%s\" aria-label=\"Search\" placeholder=\"Text in a "
	    "prompt or answer, or a response id\"><button>Search</button>"
	    "</form>", status, text);

	SCOPED_ROWS PGresult *res = html_query(p, sql_run_calls, 4,
	    (const char *[]){ job, text_or(after, "0"), status, text });
	if (res == NULL)
		return;

	const char *next = db_text(res, 0, "resume");
	if (db_text(res, 0, "id") == NULL) {
		html_put(p, "<p>No call matches%s.</p>",
		    text_if(next != NULL, " so far"));
	} else {
		put_calls(p, res, MIN(PQntuples(res), PAGE_CALLS));
		if (PQntuples(res) > PAGE_CALLS)
			next = db_text(res, PAGE_CALLS - 1, "id");
	}
	html_put(p, "<p class=\"buttons\">");
	if (after != NULL)
		html_put(p, "<button form=\"search\">First</button>");
	if (next != NULL)
		html_put(p, "<button form=\"search\" name=\"after\" value=\"%s"
		    "\">Next</button>", next);
	html_put(p, "</p>");
}

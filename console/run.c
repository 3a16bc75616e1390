/*
 * run.c - a named run as a conversation, with costs and savings.
 */
#include <string.h>

#include "common/conf/runs.h"
#include "console/console.h"
#include "sql/queries.h"

enum { LABELS_MAX = 1 << 16 };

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
	struct buf	 labels;
	PGresult	*res;

	buf_init(&labels, LABELS_MAX);
	(void)conf_put_labels(p->console->conf, &labels);
	res = html_query(p, "SELECT task, old_task, unused, path, "
	    "coalesce(old, '(absent)') AS old, coalesce(new, '(absent)') AS "
	    "new FROM payonce.run_difference($1, NULL, string_to_array($2, "
	    "' '))", 2, (const char *[]){ job, buf_text(&labels) });
	buf_done(&labels);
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
	PQclear(res);
}

void
run_savings(struct page *p, const char *job)
{
	PGresult	*res = html_query(p, sums_sql, 1, &job);

	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<p>");
		html_money(p, db_text(res, i, "saved"), db_text(res, i,
		    "currency"));
		html_put(p, " saved by %s replay%s in %s run attempt%s</p>",
		    db_text(res, i, "replays"),
		    db_i64(res, i, "replays", 0) == 1 ? "" : "s",
		    db_text(res, i, "attempts"),
		    db_i64(res, i, "attempts", 0) == 1 ? "" : "s");
	}
	PQclear(res);
	explain_miss(p, job);
}

static void
reply(struct page *p, const PGresult *res, int i)
{
	const char	*id = db_text(res, i, "id");
	const char	*status = words_status(db_text(res, i, "status"));
	const int64_t	 replays = db_i64(res, i, "replays", 0);
	char		 cost[80];

	html_put(p, "<div class=\"said model\"><b>%s</b>", db_text(res, i,
	    "model"));
	if (db_text(res, i, "answer") != NULL)
		html_put(p, "<p>%s</p>", db_text(res, i, "answer"));
	if (db_text(res, i, "tools") != NULL)
		html_put(p, "<p><code>%s</code></p>", db_text(res, i, "tools"));
	if (db_text(res, i, "path") != NULL) {
		html_put(p, "<figure>");
		(void)task_media(p, id, "0", db_text(res, i, "path"),
		    db_text(res, i, "type"));
		html_put(p, "</figure>");
	}
	if (strcmp(status, "succeeded") != 0 || db_bool(res, i, "is_purged"))
		html_put(p, "<p><span class=\"status %s\">%s</span> %s</p>",
		    status, status, db_text(res, i, "why"));
	tasks_cost(res, i, cost, sizeof(cost));
	html_put(p, "<small><a href=\"/task/%s\">#%s</a> %s", id, id, cost);
	if (replays > 0)
		html_put(p, " &middot; replayed %d time%s", (int)replays,
		    replays == 1 ? "" : "s");
	if (replays > 0 && db_text(res, i, "saved") != NULL) {
		html_put(p, ", saving ");
		html_money(p, db_text(res, i, "saved"), db_text(res, i,
		    "currency"));
	}
	html_put(p, "</small></div>");
}

bool
run_conversation(struct page *p, const char *const params[3], int most)
{
	PGresult	*res = html_query(p, sql_run_calls, 3, params);
	int		 i, calls = 0;
	bool		 has_more;

	for (i = 0; i < PQntuples(res) && calls < most; i++) {
		if (db_text(res, i, "said") != NULL)
			html_put(p, "<div class=\"said\"><b>%s</b><p>%s</p>"
			    "</div>", db_text(res, i, "role"), db_text(res, i,
			    "said"));
		if (db_bool(res, i, "is_last")) {
			reply(p, res, i);
			calls++;
		}
	}
	has_more = i < PQntuples(res);
	PQclear(res);
	return has_more;
}

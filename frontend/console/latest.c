/*
 * latest.c - the latest runs and batches on Home.
 */
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/others.h"
#include "sql/queries.h"

static void
put_trouble(struct page *p, const PGresult *res, int i, const char *status)
{
	if (db_i64(res, i, status, 0) > 0)
		html_put(p, ", <span class=\"status %s\">%s %s</span>", status,
		    db_text(res, i, status), status);
}

static void
put_job(struct page *p, const PGresult *res, int i)
{
	char	 ago[32], money[80];

	words_ago(db_i64(res, i, "age_s", 0), ago, sizeof(ago));
	html_put(p, "<tr><th class=\"what\"><a href=\"/job/%s\">%s</a></th><td "
	    "class=\"dim\">%s</td><td>%s of %s done", db_text(res, i, "id"),
	    db_text(res, i, "name"), db_bool(res, i, "is_run") ? "run" :
	    "batch", db_text(res, i, "done"), db_text(res, i, "total"));
	put_trouble(p, res, i, "failed");
	put_trouble(p, res, i, "unusable");
	put_trouble(p, res, i, "parked");
	words_money(db_text(res, i, "spent"), db_text(res, i, "currency"),
	    money, sizeof(money));
	if (db_i64(res, i, "currencies", 0) > 1)
		(void)strlcat(money, " and more", sizeof(money));
	html_put(p, "</td>");
	html_amount_cell(p, money, NULL);
	html_put(p, "<td class=\"time\">%s</td></tr>", ago);
}

void
latest_table(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_job_latest, 0, NULL);

	if (PQntuples(res) == 0)
		return;
	html_put(p, "<h2>Latest runs and batches</h2><div class=\"stack\">"
	    "<table><thead><tr><th>Name</th><th>Type</th><th>Progress</th>"
	    "<th class=\"n\">Spent</th><th>Started</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++)
		put_job(p, res, i);
	html_put(p, "</tbody></table></div><p><a href=\"/jobs\">All jobs</a>"
	    "</p>");
}

bool
latest_stopped(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_stopped_jobs, 0, NULL);

	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<section class=\"card\"><h2>%s is stopped</h2>",
		    db_text(res, i, "name"));
		if (db_text(res, i, "sent") != NULL)
			html_put(p, "<p>%s</p>", db_text(res, i, "sent"));
		html_put(p, "<p>The %s:</p><pre>%s</pre></section>",
		    db_text(res, i, "text"), text_or(db_text(res, i, "command"),
		    db_text(res, i, "advice")));
	}

	SCOPED_ROWS PGresult *others = html_query(p,
	    "TABLE payonce.other_stopped", 0, NULL);
	for (int i = 0; i < PQntuples(others); i++)
		html_put(p, "<section class=\"card\"><h2>%s is stopped</h2>"
		    "<p>%s</p><p>It has an instance of its own. To see its "
		    "command:</p><pre>%s</pre></section>",
		    db_text(others, i, "folder"), db_text(others, i, "advice"),
		    db_text(others, i, "command"));
	return PQntuples(res) > 0 || PQntuples(others) > 0;
}

void
latest_others(struct page *p)
{
	SCOPED_ROWS PGresult *res = others_read(&p->console->reader);
	char text[OTHERS_TEXT_MAX];

	p->is_unanswered |= res == NULL;
	if (PQntuples(res) == 0)
		return;
	html_put(p, "<section><h2>" OTHERS_TITLE "</h2><p>" OTHERS_NOTE "</p>");
	for (int row = 0, next; row < PQntuples(res); row = next) {
		next = others_describe(res, row, text);
		html_put(p, "<p><b>%s</b>: %s</p><pre>%s</pre>", db_text(res,
		    row, "name"), text, db_text(res, row, "command"));
	}
	others_sum(&p->console->reader, text);
	html_put(p, "<p>%s</p></section>", text);
}

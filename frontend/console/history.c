/*
 * history.c - the decisions that people have made: the latest on Home, and all
 * of them in pages.
 */
#include <string.h>

#include "common/num.h"
#include "common/scope.h"
#include "frontend/console/console.h"
#include "sql/queries.h"

/* As in home_decisions.sql. */
constexpr int PAGE_DECISIONS = 50;

static const char *
decision_words(const char *action)
{
	if (strcmp(action, "adopt") == 0)
		return "asked the provider for";
	if (strcmp(action, "unadopt") == 0)
		return "took back the id of";
	if (strcmp(action, "requeue") == 0)
		return "resent";
	if (strcmp(action, "failed") == 0)
		return "gave up";
	if (strcmp(action, "succeeded") == 0)
		return "took the result of";
	return "corrected the amount of";
}

/* Amounts that were entered together are corrected together. */
static void
put_correction(struct page *p, const char *words)
{
	if (words == NULL || p->account->is_reader)
		return;
	html_form(p, "/confirm");
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\"><button "
	    "name=\"action\" value=\"correct\">Correct the amounts</button>"
	    "</form>", words);
}

static void
decision_row(struct page *p, const PGresult *res, int row)
{
	const char	*task = db_text(res, row, "task");
	const int	 more = (int)db_i64(res, row, "tasks", 1) - 1;

	html_put(p, "<tr><td class=\"time\">%s</td><th class=\"name\">%s</th>"
	    "<td>%s <a href=\"/task/%s\">#%s</a>", db_text(res, row, "time"),
	    db_text(res, row, "actor"),
	    decision_words(db_text(res, row, "action")), task, task);
	if (more > 0) {
		html_put(p, " <details><summary>and %d more</summary>", more);
		html_task_links(p, db_text(res, row, "others"));
		put_correction(p, db_text(res, row, "form_words"));
		html_put(p, "</details>");
	}
	html_put(p, "</td><td class=\"what dim\">%s</td>",
	    db_text(res, row, "note"));
	html_money_cell(p, res, row, "cost", NULL);
	html_put(p, "</tr>");
}

static void
put_table(struct page *p, const PGresult *res)
{
	html_put(p, "<div class=\"stack\" data-key=\"decisions\"><table><thead>"
	    "<tr><th>Time (UTC)</th><th>Who</th><th>Decision</th><th>Why</th>"
	    "<th class=\"n\">Amount entered</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res) && i < PAGE_DECISIONS; i++)
		decision_row(p, res, i);
	html_put(p, "</tbody></table></div>");
}

/* Attempts that nobody has decided about can fill all that Home reads. */
static bool
has_unread_attempts(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT FROM payonce."
	    "past_attempt OFFSET 2000 LIMIT 1", 0, NULL);

	return PQntuples(res) > 0;
}

void
history_latest(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_home_decisions, 1,
	    (const char *[]){ "0" });

	if (PQntuples(res) > 0) {
		html_put(p, "<h2>Latest decisions</h2>");
		put_table(p, res);
	}
	if (PQntuples(res) > 0 || has_unread_attempts(p))
		html_put(p, "<p><a href=\"/?decisions=1\">All decisions</a>"
		    "</p>");
}

int
history_page(struct page *p)
{
	const char *number = html_field(p, "decisions");
	int64_t page;

	if (num_parse_i64(number, 1, 1000000, &page) != 0) {
		html_begin(p, "/", "There is no such page of decisions");
		html_end(p);
		return 404;
	}

	SCOPED_ROWS PGresult *res = html_query(p, sql_home_decisions, 1,
	    &number);

	/* It reads every decision, and so is not repeated every few seconds. */
	p->is_static = true;
	html_begin(p, "/", "Decisions");
	if (PQntuples(res) > 0)
		put_table(p, res);
	else if (res != NULL)
		html_put(p, "<p>There are none.</p>");
	html_put(p, "<p class=\"buttons\">");
	if (page > 1)
		html_put(p, "<a href=\"/?decisions=%d\">Newer</a>",
		    (int)page - 1);
	if (PQntuples(res) > PAGE_DECISIONS)
		html_put(p, "<a href=\"/?decisions=%d\">Older</a>",
		    (int)page + 1);
	html_put(p, "</p>");
	html_end(p);
	return 200;
}

/*
 * home.c - the first page: its figures, what needs a decision, and the latest
 * decisions.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/findings.h"
#include "sql/queries.h"

static void
figure_begin(struct page *p, const char *href, const char *label, bool is_alarm)
{
	html_put(p, "<a class=\"%s\" href=\"%s\"><span>%s</span><b>",
	    text_if(is_alarm, "urgent"), href, label);
}

static void
parked_figure(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_home_risk, 0, NULL);
	int64_t tasks = 0, unpriced = 0;
	bool has_amount = false;

	for (int i = 0; i < PQntuples(res); i++) {
		tasks += db_i64(res, i, "tasks", 0);
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	figure_begin(p, "/find?status=parked", "Parked", tasks > 0);
	html_put(p, "%d</b><small>", (int)tasks);
	for (int i = 0; i < PQntuples(res); i++) {
		if (db_text(res, i, "cost") == NULL)
			continue;
		if (has_amount)
			html_put(p, " and ");
		html_money(p, db_text(res, i, "cost"),
		    db_text(res, i, "currency"));
		has_amount = true;
	}
	if (unpriced > 0)
		html_put(p, has_amount ? " or more" : "an unknown amount");
	html_put(p, "%s at risk</small></a>", text_if(tasks == 0, "nothing"));
}

static bool
is_finding(const PGresult *findings, int row, const char *code)
{
	return text_is_same(db_text(findings, row, "finding"), code);
}

static void
held_figure(struct page *p, const PGresult *findings)
{
	const char *separator = "";
	int held = 0;

	for (int i = 0; i < PQntuples(findings); i++)
		held += is_finding(findings, i, "held");
	figure_begin(p, "/live", "Held kinds", held > 0);
	html_put(p, "%d</b><small>", held);
	for (int i = 0; i < PQntuples(findings); i++) {
		if (!is_finding(findings, i, "held"))
			continue;
		html_put(p, "%s%s", separator, folder_label(&p->console->reader,
		    db_text(findings, i, "subject")));
		separator = ", ";
	}
	html_put(p, "</small></a>");
}

static void
queue_figures(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_home_figures, 0, NULL);
	const int64_t oldest = db_i64(res, 0, "oldest_s", -1);
	char span[32] = "none";

	figure_begin(p, "/live", "Under way", false);
	html_put(p, "%s</b></a>", db_text(res, 0, "under_way"));
	if (oldest >= 0)
		words_span(oldest, span, sizeof(span));
	figure_begin(p, "/find?status=pending", "Oldest wait", false);
	html_put(p, "%s</b><small>%s ready to start</small></a>", span,
	    db_text(res, 0, "ready"));
}

static void
spent_figure(struct page *p, const PGresult *res, int row)
{
	const char	*currency = db_text(res, row, "currency");
	const int64_t	 used = db_i64(res, row, "used", 1000);

	if (db_text(res, row, "spent") == NULL)
		html_put(p, "unknown");
	html_money(p, db_text(res, row, "spent"), currency);
	if (db_text(res, row, "hard") == NULL) {
		html_put(p, "</b><small>no overall daily limit</small></a>");
		return;
	}
	html_put(p, "</b><small>of ");
	html_money(p, db_text(res, row, "hard"), currency);
	html_put(p, " a day</small><meter min=\"0\" max=\"1000\" high=\"800\" "
	    "value=\"%d\" title=\"With what is reserved and at risk\"></meter>"
	    "</a>", (int)used);
}

static void
spent_figures(struct page *p)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_home_today, 0, NULL);

	for (int i = 0; i < PQntuples(res); i++) {
		figure_begin(p, "/money?since=today", "Spent today (UTC)",
		    db_text(res, i, "hard") != NULL &&
		    db_i64(res, i, "used", 1000) == 1000);
		spent_figure(p, res, i);
	}
	if (res != NULL && PQntuples(res) == 0) {
		figure_begin(p, "/money", "Spent today (UTC)", false);
		html_put(p, "nothing</b></a>");
	}
}

static void
finding_card(struct page *p, const PGresult *res, int row)
{
	const char *subject = db_text(res, row, "subject");
	const int64_t age_s = db_i64(res, row, "age_s", -1);
	SCOPED_TEXT char *command = finding_command(&p->console->reader, res,
	    row);
	char span[32];

	html_put(p, "<section class=\"finding %s\" data-key=\"%s %s\">",
	    db_bool(res, row, "is_alarm") ? "alarm" : "card",
	    db_text(res, row, "finding"), subject);
	if (db_text(res, row, "hold_word") != NULL && !p->account->is_reader) {
		live_resume_form(p, subject, db_text(res, row, "hold_word"));
		html_put(p, "<button name=\"action\" value=\"release\">Resume"
		    "</button></form>");
	}
	html_put(p, "<h2>%s</h2>", db_text(res, row, "title"));
	if (db_text(res, row, "cause") != NULL)
		html_put(p, "<p>%s</p>", db_text(res, row, "cause"));
	if (age_s >= 0) {
		words_span(age_s, span, sizeof(span));
		html_put(p, "<p class=\"dim\">for %s</p>", span);
	}
	html_put(p, "<p>Next: %s%s</p>", db_text(res, row, "advice"),
	    command != NULL ? ":" : ".");
	if (command != NULL)
		html_put(p, "<pre>%s</pre>", command);
	html_put(p, "</section>");
}

int
home_page(struct page *p)
{
	if (html_field(p, "task") != NULL || html_field(p, "job") != NULL)
		return decide_page(p);
	if (html_field(p, "decisions") != NULL)
		return history_page(p);

	SCOPED_ROWS PGresult *findings = html_query(p, sql_findings, 0, NULL);
	html_begin(p, "/", "Home");
	html_put(p, "<div class=\"glance\">");
	parked_figure(p);
	held_figure(p, findings);
	queue_figures(p);
	spent_figures(p);
	html_put(p, "</div>");

	/* The parked tasks get their forms instead. */
	for (int i = 0; i < PQntuples(findings); i++)
		if (!is_finding(findings, i, "parked"))
			finding_card(p, findings, i);

	bool has_work = PQntuples(findings) > 0;
	has_work |= decide_groups(p, NULL, NULL);
	has_work |= entered_list(p, NULL);
	has_work |= latest_stopped(p);
	if (!has_work && !p->is_unanswered)
		html_put(p, "<section class=\"calm\"><h2>Nothing waits for you"
		    "</h2><p>No task is parked, no kind is held, and no host "
		    "or vendor keeps failing.</p></section>");

	history_latest(p);
	latest_table(p);
	latest_others(p);
	html_end(p);
	return 200;
}

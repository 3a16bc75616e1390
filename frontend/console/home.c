/*
 * home.c - the first page: its figures, and the order of what needs a person.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "frontend/console/console.h"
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

static void
held_figure(struct page *p, const PGresult *findings)
{
	const char *separator = "";
	int held = 0;

	for (int i = 0; i < PQntuples(findings); i++)
		held += finding_is(findings, i, "held");
	figure_begin(p, "/live", "Held kinds", held > 0);
	html_put(p, "%d</b><small>", held);
	for (int i = 0; i < PQntuples(findings); i++) {
		if (!finding_is(findings, i, "held"))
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
failed_figure(struct page *p, const PGresult *findings)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_home_failures, 0, NULL);
	const char *billed = db_text(res, 0, "billed");
	bool is_alarm = false;

	for (int i = 0; i < PQntuples(findings); i++)
		is_alarm |= finding_is(findings, i, "failing") ||
		    finding_is(findings, i, "refused");
	figure_begin(p, "/find?status=failed", "Failed, last hour", is_alarm);
	html_put(p, "%s%s</b><small>", db_text(res, 0, "failed"),
	    text_if(db_bool(res, 0, "is_cut"), "+"));
	html_money(p, billed, db_text(res, 0, "currency"));
	html_put(p, "%s", text_if(billed != NULL, " billed"));
	if (db_i64(res, 0, "fell_back", 0) > 0)
		html_put(p, "%s%s fell back", text_if(billed != NULL, "; "),
		    db_text(res, 0, "fell_back"));
	html_put(p, "</small></a>");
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

/* The parked tasks come last, so that their forms hide no other alarm. */
static void
put_findings(struct page *p, const PGresult *res, bool are_alarms)
{
	int parked = -1;

	for (int i = 0; i < PQntuples(res); i++) {
		if (db_bool(res, i, "is_alarm") != are_alarms)
			continue;
		if (finding_is(res, i, "parked"))
			parked = i;
		else
			finding_card(p, res, i);
	}
	if (parked >= 0)
		finding_card(p, res, parked);
}

static bool
put_parked(struct page *p)
{
	html_put(p, "<div id=\"parked\" data-key=\"parked\">");

	const bool has_any = decide_groups(p, NULL, NULL);

	html_put(p, "</div>");
	return has_any;
}

/* Returns whether anything waits for a person. */
static bool
put_work(struct page *p, const PGresult *findings)
{
	bool has_work = PQntuples(findings) > 0, is_parked_notice = false;

	for (int i = 0; i < PQntuples(findings); i++)
		is_parked_notice |= finding_is(findings, i, "parked") &&
		    !db_bool(findings, i, "is_alarm");
	put_findings(p, findings, true);
	if (!is_parked_notice)
		has_work |= put_parked(p);
	put_findings(p, findings, false);
	if (is_parked_notice)
		has_work |= put_parked(p);
	has_work |= entered_list(p, NULL);
	has_work |= latest_stopped(p);
	return has_work;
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
	failed_figure(p, findings);
	spent_figures(p);
	html_put(p, "</div>");

	if (!put_work(p, findings) && !p->is_unanswered)
		html_put(p, "<section class=\"calm unless-stale\"><h2>Nothing "
		    "waits for you</h2><p>No task is parked, no kind is held, "
		    "and no host or vendor keeps failing.</p></section>");

	history_latest(p);
	latest_table(p);
	latest_others(p);
	html_end(p);
	return 200;
}

/*
 * money.c - where the money goes: by day, and for what.
 *
 * Sums of two currencies never meet.  A price that nobody knows is said, not
 * counted as nothing.
 */
#include <string.h>

#include "frontend/console/console.h"
#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/spend.h"
#include "sql/queries.h"

enum { PARTS = 50, PLOT_HEIGHT = 160 };

static void
amount(struct page *p, const PGresult *res, int row, const char *column)
{
	if (db_text(res, row, column) == NULL)
		html_put(p, "unknown");
	else
		html_money(p, db_text(res, row, column), db_text(res, row,
		    "currency"));
}

/* Places are in per cent, so that the labels keep their size on a phone. */
static void
put_place(struct page *p, const char *name, int share)
{
	html_put(p, " %s=\"%d.%d%%\"", name, share / 10, share % 10);
}

static void
put_rect(struct page *p, const char *class, int x, int width, int y, int height)
{
	html_put(p, "<rect class=\"%s\" y=\"%d\" height=\"%d\"", class, y,
	    height);
	put_place(p, "x", x);
	put_place(p, "width", width);
	html_put(p, "/>");
}

/* What is only estimated stands on top, paler. */
static void
days(struct page *p, const PGresult *res, int row, int bars)
{
	static const char *const ticks[] = { "top", "half", "zero" };
	const int	 width = 800 / (bars > 8 ? bars : 8);
	int		 i, x, y, high, guessed;

	html_put(p, "<svg class=\"days\" role=\"img\" aria-label=\"%s over the "
	    "period\">", db_text(res, row, "currency"));
	for (i = 0; i < 3; i++) {
		y = i * PLOT_HEIGHT / 2;
		html_put(p, "<line x2=\"100%%\" y1=\"%d\" y2=\"%d\"/><text "
		    "class=\"axis\" x=\"-8\" y=\"%d\">", y, y, y + 4);
		amount(p, res, row, ticks[i]);
		html_put(p, "</text>");
	}
	for (i = 0; i < bars; i++, row++) {
		x = (2 * i + 1) * 500 / bars - width / 2;
		if (i % (bars / 11 + 1) == 0) {
			html_put(p, "<text y=\"%d\"", PLOT_HEIGHT + 18);
			put_place(p, "x", x + width / 2);
			html_put(p, ">%s</text>", db_text(res, row, "name"));
		}
		if (db_text(res, row, "bar") == NULL)
			continue;
		high = (int)db_i64(res, row, "high", 0) * PLOT_HEIGHT / 1000;
		guessed = (int)db_i64(res, row, "guessed", 0) * PLOT_HEIGHT /
		    1000;
		y = PLOT_HEIGHT - high;
		html_put(p, "<g><title>%s: ", db_text(res, row, "name"));
		amount(p, res, row, "spent");
		html_put(p, "</title>");
		put_rect(p, "", x, width, y + guessed, high - guessed);
		put_rect(p, "guess", x, width, y, guessed);
		html_put(p, "</g>");
	}
	html_put(p, "</svg>");
}

static void
totals(struct page *p, const struct spend *s)
{
	static const char *const figures[][2] = {
		{ "total", "in this period" }, { "today", "today (UTC)" },
		{ "month", "this month" }, { "reserved", "reserved" },
		{ "at_risk", "at risk in lost responses" }
	};
	const char	*params[] = { s->since, s->until };
	PGresult	*res = html_query(p, sql_spend_days, 2, params);
	int		 i, f, bars;

	if (res != NULL && PQntuples(res) == 0)
		html_put(p, "<p class=\"dim\">Nothing was bought in this "
		    "period.</p>");
	for (i = 0; i < PQntuples(res); i += bars) {
		bars = (int)db_i64(res, i, "bars", 1);
		html_put(p, "<section class=\"card\"><div class=\"figures\">");
		for (f = 0; f < 5; f++) {
			html_put(p, "<div><b>");
			amount(p, res, i, figures[f][0]);
			html_put(p, "</b><span>%s</span></div>", figures[f][1]);
		}
		html_put(p, "</div>");
		if (db_i64(res, i, "unpriced", 0) > 0)
			html_put(p, "<p>Requests of unknown cost, not in "
			    "these sums: %s</p>", db_text(res, i,
			    "unpriced"));
		days(p, res, i, bars);
		html_put(p, "</section>");
	}
	PQclear(res);
}

static void
budgets(struct page *p)
{
	PGresult	*res = html_query(p, sql_budget_page, 0, NULL);
	const char	*customer;
	int		 i;

	if (PQntuples(res) > 0)
		html_put(p, "<h2>Budgets</h2><div class=\"stack money\"><table>"
		    "<thead><tr><th>Budget</th><th>Used</th>"
		    "<th class=\"n\">Limit</th>"
		    "<th class=\"n\">Spent</th>"
		    "<th class=\"n\">Reserved</th><th class=\"n\">At risk</th>"
		    "<th class=\"n\">Left</th>"
		    "<th>Resets (UTC)</th></tr></thead><tbody>");
	for (i = 0; i < PQntuples(res); i++) {
		customer = db_text(res, i, "customer");
		html_put(p, "<tr><th>%s%s%s</th><td><meter min=\"0\" max="
		    "\"1000\" high=\"800\" value=\"%s\"></meter></td>",
		    db_text(res, i, "name"), customer != NULL ? ", " : "",
		    customer, db_text(res, i, "used"));
		html_money_cell(p, res, i, "hard", "limit");
		html_money_cell(p, res, i, "spent", "spent");
		html_money_cell(p, res, i, "reserved", "reserved");
		html_money_cell(p, res, i, "at_risk", "at risk");
		html_money_cell(p, res, i, "left", "left");
		html_put(p, "<td class=\"time\" data-label=\"resets\">%s</td>"
		    "</tr>", db_text(res, i, "turns"));
	}
	if (PQntuples(res) > 0)
		html_put(p, "</tbody></table></div>");
	PQclear(res);
}

static void
parts(struct page *p, struct spend s, const char *title, const char *by)
{
	const char	*params[SPEND_PARAMS], *text;
	char		 all[SPEND_SQL_MAX], sql[2 * SPEND_SQL_MAX];
	PGresult	*res;
	size_t		 k;
	int		 i;

	s.is_shown = true;
	(void)spend_group_by(&s, by);
	spend_query(&s, SPEND_EXPORT, all, params);
	(void)snprintf(sql, sizeof(sql), "SELECT %s, currency, attempts, "
	    "spent, estimated, at_risk FROM (%s) e ORDER BY e.spent DESC "
	    "NULLS LAST LIMIT %d", by, all, PARTS);
	if (PQntuples(res = html_query(p, sql, SPEND_PARAMS, params)) == 0) {
		PQclear(res);
		return;
	}
	html_put(p, "<h2>%s</h2><div class=\"stack money\"><table><thead><tr>",
	    title);
	for (k = 0; k < s.nby; k++)
		html_put(p, "<th class=\"group\">%s</th>", s.by[k]->name);
	html_put(p, "<th class=\"n\">Requests</th><th class=\"n\">Spent</th>"
	    "<th class=\"n\">Of that estimated</th><th class=\"n\">At risk"
	    "</th></tr></thead><tbody>");
	for (i = 0; i < PQntuples(res); i++) {
		html_put(p, "<tr>");
		for (k = 0; k < s.nby; k++) {
			text = folder_label(&p->console->reader, db_text(res, i,
			    s.by[k]->column));
			html_put(p, "<td>%s</td>", text != NULL ? text :
			    s.by[k]->none);
		}
		html_put(p, "<td class=\"n\" data-label=\"requests\">%s</td>",
		    db_text(res, i, "attempts"));
		html_money_cell(p, res, i, "spent", "spent");
		html_money_cell(p, res, i, "estimated", "of that estimated");
		html_money_cell(p, res, i, "at_risk", "at risk");
		html_put(p, "</tr>");
	}
	html_put(p, "</tbody></table></div><p class=\"dim\">%s<a href=\""
	    "/money.csv?since=%s&amp;until=%s&amp;by=%s\">Download CSV</a></p>",
	    i == PARTS ? "These are the 50 largest; the CSV has all. " : "",
	    s.since, s.until, by);
	PQclear(res);
}

static void
estimates(struct page *p, const struct spend *s)
{
	PGresult	*res = html_query(p, "SELECT * FROM payonce."
			    "compared_models($1, $2) ORDER BY abs(billed - "
			    "estimated) DESC, kind, model LIMIT 50", 2,
			    (const char *[]){ s->since, s->until });
	char		 percent[PERCENT_MAX];

	if (PQntuples(res) == 0) {
		PQclear(res);
		return;
	}
	html_put(p, "<h2>Estimated and billed</h2><div class=\"stack money\">"
	    "<table><thead><tr><th>Kind</th><th>Model</th>"
	    "<th class=\"n\">Bills</th>"
	    "<th class=\"n\">Estimated</th><th class=\"n\">Billed</th>"
	    "<th class=\"n\">Difference</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<tr><td>%s</td><td>%s</td><td class=\"n\" "
		    "data-label=\"bills\">%s</td>",
		    folder_label(&p->console->reader, db_text(res, i, "kind")),
		    db_text(res, i, "model"), db_text(res, i, "bills"));
		html_money_cell(p, res, i, "estimated", "estimated");
		html_money_cell(p, res, i, "billed", "billed");
		html_put(p, "<td class=\"n\" data-label=\"difference\">%s</td>"
		    "</tr>",
		    comparison_percent(db_text(res, i, "difference"), percent));
	}
	html_put(p, "</tbody></table></div>");
	PQclear(res);
	res = comparison_corrections(&p->console->reader, NULL);
	for (int i = 0; i < PQntuples(res); i++)
		html_put(p, "<p>%s.</p>", db_text(res, i, "note"));
	PQclear(res);
}

static bool
read_period(const struct page *p, struct spend *s)
{
	const char	*since = html_field(p, "since");
	const char	*until = html_field(p, "until");

	if (html_field(p, "month") != NULL)
		return spend_period(s, html_field(p, "month"), since, until);
	return spend_period(s, NULL, since != NULL ? since : "29d",
	    until != NULL ? until : "today");
}

static int
money_show(struct page *p, const struct spend *s, bool is_valid)
{
	html_begin(p, "/money", "Money");
	html_put(p, "<form id=\"search\" class=\"search\" action=\"/money\">"
	    "<label>From (UTC)<input type=\"date\" name=\"since\" value=\"%s\">"
	    "</label><label>Through<input type=\"date\" name=\"until\" value="
	    "\"%s\"></label><button class=\"period\">Show</button></form>"
	    "<p class=\"periods\"><a href=\"/money?since=today\">Today</a> "
	    "<a href=\"/money\">"
	    "Last 30 days</a> <a href=\"/money?month=this\">This "
	    "month</a> <a href=\"/money?month=last\">Last month</a>"
	    "</p>", s->since, s->until);
	if (is_valid) {
		totals(p, s);
		latest_others(p);
		budgets(p);
		parts(p, *s, "By kind", "kind");
		parts(p, *s, "By customer", "customer");
		parts(p, *s, "By model", "kind,provider,model");
		html_put(p, "<p class=\"dim\">In a CSV, <code>spent</code> "
		    "includes requests in flight. Subtract its last column, "
		    "<code>reserved</code>, to get Spent as shown here.</p>");
		estimates(p, s);
		amount_list_unbilled(p, s->since, s->until);
	} else
		html_put(p, "<p role=\"alert\">%s</p>", s->error);
	html_end(p);
	return is_valid ? 200 : 400;
}

int
money_page(struct page *p)
{
	struct spend	 s = { 0 };

	return money_show(p, &s, read_period(p, &s));
}

int
money_csv(struct page *p)
{
	struct spend	 s = { 0 };
	const char	*by = html_field(p, "by"), *params[SPEND_PARAMS];
	char		 sql[SPEND_SQL_MAX], name[80];
	struct buf	 csv;
	PGresult	*res;
	int		 row, rc = 0;

	if (!read_period(p, &s) ||
	    !spend_group_by(&s, by != NULL ? by : "customer"))
		return money_show(p, &s, false);
	s.has_reserved = true;
	spend_query(&s, SPEND_EXPORT, sql, params);
	if ((res = html_query(p, sql, SPEND_PARAMS, params)) == NULL) {
		(void)money_show(p, &s, false);
		return 503;
	}
	buf_init(&csv, 64 << 20);
	for (row = -1; rc == 0 && row < PQntuples(res); row++)
		rc = spend_put_csv(&csv, res, row);
	p->is_short = rc != 0 ||
	    evbuffer_add(p->out, buf_head(&csv), buf_left(&csv)) != 0;
	buf_done(&csv);
	PQclear(res);
	(void)snprintf(name, sizeof(name), "attachment; filename="
	    "\"cost-%s-%s.csv\"", s.since, s.until);
	(void)evhttp_remove_header(p->headers, "Content-Type");
	(void)evhttp_add_header(p->headers, "Content-Type",
	    "text/csv; charset=utf-8");
	(void)evhttp_add_header(p->headers, "Content-Disposition", name);
	return 200;
}

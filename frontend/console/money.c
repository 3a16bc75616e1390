/*
 * money.c - where the money goes: by day, and for what.
 *
 * Sums of two currencies never meet.  A price that nobody knows is said, not
 * counted as nothing.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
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
budget_row(struct page *p, const PGresult *res, int row)
{
	const char *name = db_text(res, row, "name");
	const char *customer = db_text(res, row, "customer");

	html_put(p, "<tr><th>");
	if (db_bool(res, row, "has_customer_in_name")) {
		html_link_text(p, "/find?customer=", customer, name);
	} else {
		html_put(p, "%s%s", name, text_if(customer != NULL, ", "));
		html_link(p, "/find?customer=", customer);
	}
	html_put(p, "</th><td><meter min=\"0\" max=\"1000\" high=\"800\" "
	    "value=\"%s\"></meter></td>", db_text(res, row, "used"));
	html_money_cell(p, res, row, "hard", "limit");
	html_money_cell(p, res, row, "spent", "spent");
	html_money_cell(p, res, row, "reserved", "reserved");
	html_money_cell(p, res, row, "at_risk", "at risk");
	html_money_cell(p, res, row, "left", "left");
	html_put(p, "<td class=\"time\" data-label=\"resets\">%s</td></tr>",
	    db_text(res, row, "turns"));
}

static int
omitted_budgets(const PGresult *res, const char *scope)
{
	for (int i = PQntuples(res) - 1; i >= 0; i--)
		if (text_is_same(db_text(res, i, "scope"), scope))
			return (int)(db_i64(res, i, "total", 0) -
			    db_i64(res, i, "rank", 0));
	return 0;
}

static void
budgets(struct page *p)
{
	const char *part = html_field(p, "customer");
	SCOPED_ROWS PGresult *res = html_query(p, sql_budget_page, 1, &part);
	const int customers = omitted_budgets(res, "customer");
	const int jobs = omitted_budgets(res, "job");

	if (PQntuples(res) == 0)
		return;
	html_put(p, "<h2>Budgets</h2><div class=\"stack money\"><table>"
	    "<thead><tr><th>Budget</th><th>Used</th><th class=\"n\">Limit</th>"
	    "<th class=\"n\">Spent</th><th class=\"n\">Reserved</th>"
	    "<th class=\"n\">At risk</th><th class=\"n\">Left</th>"
	    "<th>Resets (UTC)</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++)
		budget_row(p, res, i);
	html_put(p, "</tbody></table></div>");
	if (customers > 0)
		html_put(p, "<p class=\"dim\">Not shown: %d more limit%s of "
		    "customers, with a smaller share used. The field Customer "
		    "above finds any of them.</p>", customers,
		    plural_s(customers));
	if (jobs > 0)
		html_put(p, "<p class=\"dim\">Not shown: %d more limit%s of "
		    "runs and batches. <code>payonce budget</code> lists them."
		    "</p>", jobs, plural_s(jobs));
}

/* The largest sums.  The field "customer" narrows a list of customers. */
static PGresult *
read_parts(struct page *p, const struct spend *s, const char *by)
{
	const char *params[SPEND_PARAMS + 1];
	char all[SPEND_SQL_MAX];
	const bool is_narrowed = strcmp(by, "customer") == 0 &&
	    html_field(p, "customer") != NULL;

	spend_query(s, SPEND_EXPORT, all, params);
	params[SPEND_PARAMS] = html_field(p, "customer");

	SCOPED_TEXT char *where = mem_printf("WHERE payonce.name_contains("
	    "customer, (SELECT payonce.search_form($%d)))", SPEND_PARAMS + 1);
	SCOPED_TEXT char *sql = mem_printf("SELECT %s, currency, attempts, "
	    "spent, estimated, at_risk, count(*) OVER () AS total FROM (%s) e "
	    "%s ORDER BY e.spent DESC NULLS LAST LIMIT %d", by, all,
	    text_if(is_narrowed, where), PARTS);

	return html_query(p, sql, SPEND_PARAMS + is_narrowed, params);
}

static void
part_row(struct page *p, const struct spend *s, const PGresult *res, int row)
{
	html_put(p, "<tr>");
	for (size_t k = 0; k < s->nby; k++) {
		const char *text = db_text(res, row, s->by[k]->column);

		html_put(p, "<td>");
		if (text == NULL)
			html_put(p, "%s", s->by[k]->none);
		else if (strcmp(s->by[k]->name, "customer") == 0)
			html_link(p, "/find?customer=", text);
		else
			html_put(p, "%s",
			    folder_label(&p->console->reader, text));
		html_put(p, "</td>");
	}
	html_put(p, "<td class=\"n\" data-label=\"requests\">%s</td>",
	    db_text(res, row, "attempts"));
	html_money_cell(p, res, row, "spent", "spent");
	html_money_cell(p, res, row, "estimated", "of that estimated");
	html_money_cell(p, res, row, "at_risk", "at risk");
	html_put(p, "</tr>");
}

static void
parts(struct page *p, struct spend s, const char *title, const char *by)
{
	const bool is_by_customer = strcmp(by, "customer") == 0;

	s.is_shown = true;
	(void)spend_group_by(&s, by);

	SCOPED_ROWS PGresult *res = read_parts(p, &s, by);
	const int omitted = (int)db_i64(res, 0, "total", 0) - PQntuples(res);

	if (res != NULL && PQntuples(res) == 0 && is_by_customer &&
	    html_field(p, "customer") != NULL)
		html_put(p, "<h2>%s</h2><p>No customer with that in their name "
		    "has bought anything in this period.</p>", title);
	if (PQntuples(res) == 0)
		return;
	html_put(p, "<h2>%s</h2><div class=\"stack money\"><table><thead><tr>",
	    title);
	for (size_t k = 0; k < s.nby; k++)
		html_put(p, "<th class=\"group\">%s</th>", s.by[k]->name);
	html_put(p, "<th class=\"n\">Requests</th><th class=\"n\">Spent</th>"
	    "<th class=\"n\">Of that estimated</th><th class=\"n\">At risk"
	    "</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++)
		part_row(p, &s, res, i);
	html_put(p, "</tbody></table></div><p class=\"dim\">");
	if (omitted > 0)
		html_put(p, "These are the %d largest, and %d more %s not "
		    "shown. %sThe CSV has all. ", PARTS, omitted,
		    omitted == 1 ? "is" : "are", text_if(is_by_customer,
		    "The field Customer above finds any of them. "));
	html_put(p, "<a href=\"/money.csv?since=%s&amp;until=%s&amp;by=%s\">"
	    "Download CSV</a></p>", s.since, s.until, by);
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
	const char	*customer = text_or_empty(html_field(p, "customer"));

	if (text_valid_len(customer, strlen(customer)) != strlen(customer)) {
		(void)strlcpy(s->error, "The customer's name must be UTF-8.",
		    sizeof(s->error));
		return false;
	}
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
	    "\"%s\"></label><label>Customer<input name=\"customer\" value="
	    "\"%s\" placeholder=\"any part of a name\"></label>"
	    "<button class=\"period\">Show</button></form>"
	    "<p class=\"periods\"><a href=\"/money?since=today\">Today</a> "
	    "<a href=\"/money\">"
	    "Last 30 days</a> <a href=\"/money?month=this\">This "
	    "month</a> <a href=\"/money?month=last\">Last month</a>"
	    "</p>", s->since, s->until, html_field(p, "customer"));
	if (is_valid) {
		if (html_field(p, "customer") != NULL)
			html_put(p, "<p>Budgets and By customer have only the "
			    "customers with that in their names. All other "
			    "sums are the whole service's.</p>");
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

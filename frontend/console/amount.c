/*
 * amount.c - an amount that a person enters: its field, the confirmation of an
 * unusual one, and the amounts that can be corrected.
 */
#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/entered.h"
#include "sql/queries.h"

constexpr int UNBILLED_SHOWN = 100;

/* False: the form has no valid amount. */
static bool
read_total(struct page *p, const char *ids, struct entered_total *ret)
{
	const char	*cost = html_field(p, "cost");

	if (cost == NULL || num_decimal_check(cost) != 0)
		return false;
	if (entered_total(&p->console->reader, ids, cost, NULL, ret) != 0) {
		p->is_unanswered = true;
		return false;
	}
	return true;
}

/* The tick names its total, so it does not confirm another amount. */
void
amount_field(struct page *p, const char *ids, bool is_required)
{
	struct entered_total e;

	html_put(p, "<label>What was billed for each%s<input name=\"cost\" "
	    "value=\"%s\" inputmode=\"decimal\" maxlength=\"40\" "
	    "placeholder=\"0.03\"%s></label>",
	    text_if(!is_required, ", if you know it"),
	    html_field(p, "cost"), text_if(is_required, " required"));
	if (!read_total(p, ids, &e) || e.warning[0] == '\0')
		return;
	html_put(p, "<p class=\"alarm\">%s <label><input type=\"checkbox\" "
	    "name=\"total\" value=\"%s\"> That is right: book %s.</label></p>",
	    e.warning, e.total, e.total);
}

bool
amount_is_agreed(struct page *p, const char *ids)
{
	struct entered_total	 e;

	if (!read_total(p, ids, &e))
		return !p->is_unanswered;
	return e.warning[0] == '\0' ||
	    text_is_same(html_field(p, "total"), e.total);
}

static void
put_cost(struct page *p, const PGresult *res, int row)
{
	if (db_text(res, row, "cost") == NULL)
		html_put(p, "an unknown amount");
	else
		html_money(p, db_text(res, row, "cost"),
		    db_text(res, row, "currency"));
}

void
amount_buttons(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT attempt, cost, "
	    "currency, is_entered, payonce.form_word(task_id, attempt) FROM "
	    "payonce.correctable_cost WHERE task_id = $1 ORDER BY attempt", 1,
	    &task);

	for (int i = 0; i < PQntuples(res); i++) {
		const char *attempt = db_text(res, i, "attempt");
		const bool is_entered = db_bool(res, i, "is_entered");

		html_form(p, "/confirm");
		html_put(p, "<input type=\"hidden\" name=\"id\" "
		    "value=\"%s\">", db_text(res, i, "form_word"));
		html_put(p, "<p class=\"buttons\">%s ", is_entered ?
		    "A person entered" : "Without a bill, the books have");
		put_cost(p, res, i);
		html_put(p, " for attempt %s. <button name=\"action\" value=\""
		    "correct\">Correct the amount</button></p></form>",
		    attempt);
	}
}

bool
amount_present(struct page *p, const struct selection *s)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_selection_amounts, 3,
	    (const char *[]){ buf_text(&s->ids), buf_text(&s->attempts),
	    buf_text(&s->seen) });
	bool has_any = false;

	for (int i = 0; i < PQntuples(res); i++) {
		const char *id = db_text(res, i, "id");
		const char *attempt = db_text(res, i, "attempt");

		html_put(p, "<p class=\"%s\">Attempt %s of <a href=\"/task/%s\""
		    ">#%s</a> has ", text_if(s->count == 1, "big"), attempt, id,
		    id);
		if (db_text(res, i, "change") != NULL) {
			html_put(p, "changed since it was shown: %s</p>",
			    db_text(res, i, "change"));
			continue;
		}
		if (!db_bool(res, i, "is_correctable")) {
			html_put(p, "no amount to correct</p>");
			continue;
		}
		put_cost(p, res, i);
		html_put(p, " in the books</p><input type=\"hidden\" "
		    "name=\"id\" value=\"%s\">", db_text(res, i, "form_word"));
		has_any = true;
	}
	return has_any;
}

static void
put_unbilled(struct page *p, const PGresult *res, int row)
{
	const char *id = db_text(res, row, "id");

	html_put(p, "<tr><td class=\"time\">");
	selection_checkbox(p, res, row, false);
	html_put(p, "<a href=\"/task/%s\">#%s</a>, attempt %s</td><td>%s</td>"
	    "<td>%s</td><td>%s</td><td class=\"time\">%s</td>", id, id,
	    db_text(res, row, "attempt"),
	    folder_label(&p->console->reader, db_text(res, row, "kind")),
	    db_text(res, row, "model"), db_text(res, row, "customer"),
	    db_text(res, row, "day"));
	html_money_cell(p, res, row, "cost", "counts as");
	html_put(p, "</tr>");
}

void
amount_list_unbilled(struct page *p, const char *since, const char *until)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_unbilled_list, 7,
	    (const char *[7]){ [5] = since, until });
	const int count = PQntuples(res);

	if (count == 0)
		return;
	html_put(p, "<h2>Lost requests without a bill</h2>");
	html_form(p, "/confirm");
	html_put(p, "<div class=\"stack money\"><table><thead><tr><th>Task</th>"
	    "<th>Kind</th><th>Model</th><th>Customer</th><th>Sent (UTC)</th>"
	    "<th class=\"n\">Counts as</th></tr></thead><tbody>");
	for (int i = 0; i < count && i < UNBILLED_SHOWN; i++)
		put_unbilled(p, res, i);
	html_put(p, "</tbody></table></div>");
	if (count > UNBILLED_SHOWN)
		html_put(p, "<p class=\"dim\">These are the %d largest of %d."
		    "</p>", UNBILLED_SHOWN, count);
	if (!p->account->is_reader)
		html_put(p, "<p class=\"buttons\"><button name=\"action\" "
		    "value=\"correct\">Correct the ticked amounts</button>"
		    "<button type=\"button\" class=\"scripted\" data-tick="
		    "\"all\">Select all</button></p>");
	html_put(p, "</form>");
}

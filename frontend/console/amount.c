/*
 * amount.c - an amount that a person enters: its field, the confirmation of an
 * unusual one, and its correction.
 */
#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/entered.h"

static const char	entered_sql[] =
    "SELECT task_id, attempt, cost, currency FROM payonce.entered_cost WHERE "
    "task_id = $1 AND attempt = coalesce($2, attempt) ORDER BY attempt";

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

	html_put(p, "<label>What was billed%s<input name=\"cost\" value=\"%s\" "
	    "inputmode=\"decimal\" maxlength=\"40\" placeholder=\"0.03\"%s>"
	    "</label>", text_if(!is_required, " for each, if you know it"),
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

void
amount_buttons(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, entered_sql, 2,
	    (const char *[]){ task, NULL });

	for (int i = 0; i < PQntuples(res); i++) {
		const char *attempt = db_text(res, i, "attempt");

		html_form(p, "/confirm");
		html_put(p, "<input type=\"hidden\" name=\"id\" "
		    "value=\"%s.%s\">", task, attempt);
		html_put(p, "<p class=\"buttons\">A person entered ");
		html_money(p, db_text(res, i, "cost"),
		    db_text(res, i, "currency"));
		html_put(p, " for attempt %s. <button name=\"action\" value=\""
		    "correct\">Correct the amount</button></p></form>",
		    attempt);
	}
}

bool
amount_present(struct page *p, const struct shown *t)
{
	SCOPED_ROWS PGresult *res = html_query(p, entered_sql, 2,
	    (const char *[]){ t->id, t->attempt });
	const bool is_found = PQntuples(res) > 0;

	html_put(p, "<p class=\"big\">Attempt %s of <a href=\"/task/%s\">#%s"
	    "</a> has ", t->attempt, t->id, t->id);
	if (is_found)
		html_money(p, db_text(res, 0, "cost"),
		    db_text(res, 0, "currency"));
	else
		html_put(p, "no entered amount");
	html_put(p, " in the books</p><input type=\"hidden\" name=\"id\" value="
	    "\"%s.%s\">", t->id, t->attempt);
	return is_found;
}

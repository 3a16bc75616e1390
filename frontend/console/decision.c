/*
 * decision.c - a decision about parked tasks, in two steps: a page that says
 * what it means in money, and the order itself.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/causes.h"
#include "sql/queries.h"

/* What the confirmation says of each decision; causes.c has their buttons. */
static const struct action {
	const char	*name;		/* of payonce.resolve(), or search */
	const char	*title;
	const char	*means;
} actions[] = {
	{ "adopt", "Ask for them again", "This costs nothing: the provider is "
	    "asked for what is paid already." },
	{ "search", "Search and adopt", "This costs nothing. Each task with "
	    "exactly one matching request at the provider takes its result; "
	    "the others stay parked." },
	{ "requeue", "Send them again", "This buys them again. Where the "
	    "provider did take an earlier request, it bills that one too." },
	{ "succeeded", "Take the saved results", "This costs nothing. Files "
	    "that could not be fetched stay missing." },
	{ "failed", "Give them up", "This costs nothing more. What the "
	    "provider may have billed stays in the books as estimated. It is "
	    "final: an id that turns up later can no longer be adopted." },
	{ "correct", "Correct the amount", "Budgets and estimates follow the "
	    "new amount. The correction is recorded under your name." },
	{ "unadopt", "Take the id back", "This costs nothing. The order is "
	    "parked again, and the id is free for its true owner. Clients no "
	    "longer get this result, or anything that was made from it." }
};

static const struct action *
action_find(const char *name)
{
	for (size_t i = 0; i < countof(actions); i++)
		if (text_is_same(actions[i].name, name))
			return &actions[i];
	return NULL;
}

static bool
is_correction(const struct action *a)
{
	return strcmp(a->name, "correct") == 0;
}

static bool
is_taking_back(const struct action *a)
{
	return strcmp(a->name, "unadopt") == 0;
}

/* Whether it is about tasks that need not be parked. */
static bool
is_undoing(const struct action *a)
{
	return is_correction(a) || is_taking_back(a);
}

/* "found" is an adoption of the ids that were entered. */
static const struct action *
read_action(const struct page *p, bool *ret_is_found)
{
	const char	*name = html_field(p, "action");

	*ret_is_found = text_is_same(name, "found");
	return action_find(*ret_is_found ? "adopt" : name);
}

/* "This means 37 tasks and $1.48."  Returns how many may still be running. */
static int64_t
put_stake(struct page *p, const PGresult *res, bool is_bought)
{
	int64_t sending = 0, unpriced = 0;

	html_put(p, "<p class=\"big\">");
	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "%s%s task%s", text_if(i > 0, ", "),
		    db_text(res, i, "tasks"),
		    plural_s(db_i64(res, i, "tasks", 0)));
		if (db_text(res, i, "cost") != NULL) {
			html_put(p, is_bought ? " for about " : ", about ");
			html_money(p, db_text(res, i, "cost"), db_text(res, i,
			    "currency"));
		}
		sending += db_i64(res, i, "sending", 0);
		unpriced += db_i64(res, i, "unpriced", 0);
	}
	html_put(p, "</p>");
	if (unpriced > 0 && is_bought)
		html_put(p, "<p>No price is known for %d of them.</p>",
		    (int)unpriced);
	return sending;
}

/* If every task would be refused, the form cannot be sent without the tick. */
static void
put_wait(struct page *p, const PGresult *res, int64_t sending)
{
	int64_t tasks = 0;

	for (int i = 0; i < PQntuples(res); i++)
		tasks += db_i64(res, i, "tasks", 0);
	html_put(p, "<p class=\"alarm\">The provider may still be running %d "
	    "of these requests. Sending those again is refused until %s UTC; "
	    "reload this page then. <label><input type=\"checkbox\" "
	    "name=\"force\" value=\"yes\"%s%s> Send them now: I know that it "
	    "may pay twice.</label></p>", (int)sending,
	    db_text(res, 0, "until"), text_if(sending == tasks, " required"),
	    text_if(html_field(p, "force") != NULL, " checked"));
}

static void
put_entered_ids(struct page *p, const struct selection *s)
{
	for (size_t i = 0; i < s->count; i++) {
		const struct shown	*t = &s->tasks[i];

		html_put(p, "<p>Task #%s gets the id <code>%s</code>.",
		    t->id, t->request_id);
		unadopt_describe(p, t->id);
		html_put(p, "</p>");
		html_put(p, "<input type=\"hidden\" name=\"found-%s\" "
		    "value=\"%s\">", t->word, t->request_id);
	}
}

/* After an error, the fields have what was typed before. */
static void
put_fields(struct page *p, const struct action *a, const char *ids)
{
	html_put(p, "<p>%s</p><label>Why? It is kept with each task.<input "
	    "name=\"note\" value=\"%s\" required maxlength=\"500\" autofocus>"
	    "</label>", a->means, html_field(p, "note"));
	html_put(p, "<input type=\"hidden\" name=\"action\" value=\"%s\">",
	    html_field(p, "action"));
	/* After an adoption the provider will say. */
	if (strcmp(a->name, "adopt") != 0 && strcmp(a->name, "search") != 0 &&
	    !is_taking_back(a))
		amount_field(p, ids, is_correction(a));
}

static void
put_end(struct page *p, const char *class, const char *button)
{
	html_put(p, "<p class=\"buttons\">");
	if (button != NULL && !p->is_unanswered)
		html_put(p, "<button class=\"%s\">%s</button> ", class, button);
	html_back(p, "/");
	html_put(p, "</p></form></section>");
}

static void
put_form(struct page *p, const struct action *a, const struct selection *s,
    const char *ids, bool is_found)
{
	const char *params[] = { ids, bool_param(is_found) };
	const bool is_bought = strcmp(a->name, "requeue") == 0;
	SCOPED_ROWS PGresult *res = html_query(p, sql_parked_stake, 2, params);

	html_put(p, "<section class=\"card\">");
	html_form(p, "/decide");

	const int64_t sending = put_stake(p, res, is_bought);
	selection_list(p, ids, false);
	if (sending > 0 && is_bought)
		put_wait(p, res, sending);
	if (is_found)
		put_entered_ids(p, s);
	put_fields(p, a, ids);
	put_end(p, is_bought ? "costs" : "main", a->title);
}

static void
put_correction(struct page *p, const struct action *a,
    const struct selection *s)
{
	bool	 is_found;

	html_put(p, "<section class=\"card\">");
	html_form(p, "/decide");
	if (is_correction(a))
		is_found = amount_present(p, s);
	else
		is_found = unadopt_present(p, &s->tasks[0]);
	if (is_found)
		put_fields(p, a, buf_text(&s->ids));
	put_end(p, "main", is_found ? a->title : NULL);
}

int
decision_confirm(struct page *p)
{
	bool is_found;
	const struct action *a = read_action(p, &is_found);
	SCOPED(selection_done) struct selection s = {};
	const bool is_valid = selection_read(p, is_found, &s) && a != NULL;
	SCOPED_TEXT char *ids = NULL;

	html_begin(p, "/", is_valid ? a->title : "Nothing was done");
	if (is_valid && s.entered > 0)
		html_put(p, "<p class=\"alarm\">Tasks whose ids you have "
		    "entered are left out (%d). Go back, and fetch them or "
		    "clear their ids.</p>", (int)s.entered);
	if (!is_valid)
		html_put(p, "<p>The form names no action, or a task without "
		    "its attempt. Open the page again.</p>");
	else if (s.count == 0 && is_found)
		html_put(p, "<p>Enter the ids that the provider shows first."
		    "</p>");
	else if (s.count == 0)
		html_put(p, "<p>No%s task is ticked.</p>",
		    text_if(s.entered > 0, " other"));
	else if (!is_undoing(a))
		ids = selection_check(p, &s, html_field(p, "action"));
	if (ids != NULL && (!is_found || selection_has_own_ids(p, &s, true)))
		put_form(p, a, &s, ids, is_found);
	else if (is_valid && s.count > 0 && is_undoing(a))
		put_correction(p, a, &s);
	else
		html_back(p, "/");
	html_end(p);
	return is_valid ? 200 : 400;
}

constexpr size_t LINKED_IDS_MAX = 8 << 20;

enum outcome { DECIDED, REPEATED, REFUSED, OUTCOME_MAX };

static enum outcome
decide(struct page *p, const struct action *a, const struct shown *t)
{
	const char *force = bool_param(html_field(p, "force") != NULL);
	const char *params[] = { t->id, t->attempt, t->seen, a->name,
	    p->account->name, html_field(p, "note"), t->request_id, force,
	    html_field(p, "cost") };
	SCOPED_ROWS PGresult *res = db_try(&p->console->actor, "SELECT * FROM "
	    "payonce.resolve_shown($1, $2, $3, $4, $5, $6, $7, $8, $9)",
	    countof(params), params);

	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		html_task_note(p, t->id, text_or(db_refusal(res), "the "
		    "connection to the database was lost; look at the task "
		    "before you decide again"));
		return REFUSED;
	}
	if (db_text(res, 0, "refusal") == NULL)
		return DECIDED;
	html_task_note(p, t->id, db_text(res, 0, "refusal"));
	return db_bool(res, 0, "is_repeat") ? REPEATED : REFUSED;
}

static void
put_booked(struct page *p, const struct selection *s)
{
	const char *params[] = { buf_text(&s->ids), html_field(p, "cost") };
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT DISTINCT currency "
	    "FROM payonce.entered_cost WHERE task_id = ANY ($1::bigint[]) AND "
	    "cost = $2::numeric ORDER BY 1", 2, params);

	if (PQntuples(res) == 0)
		return;
	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, i == 0 ? "<p>The books have " : " or ");
		html_money(p, params[1], db_text(res, i, "currency"));
	}
	html_put(p, " for each. A task's page can correct that.</p>");
}

static void
decide_all(struct page *p, const struct action *a, const struct selection *s,
    bool is_found)
{
	SCOPED_BUF struct buf decided = { .max = LINKED_IDS_MAX };
	int n[OUTCOME_MAX] = {};

	html_put(p, "<ul>");
	for (size_t i = 0; i < s->count; i++) {
		const enum outcome outcome = decide(p, a, &s->tasks[i]);

		n[outcome]++;
		if (outcome == DECIDED)
			buf_printf(&decided, "%s ", s->tasks[i].id);
	}
	html_put(p, "</ul>");
	if (is_correction(a) && n[DECIDED] > 0)
		html_put(p, "<p class=\"big\">%d amount%s corrected</p>",
		    n[DECIDED], plural_s(n[DECIDED]));
	else
		html_outcome(p, "decided", n[DECIDED], n[REPEATED], n[REFUSED]);
	html_put(p, "<p>");
	html_task_links(p, buf_text(&decided));
	html_put(p, "</p>");
	if (n[DECIDED] > 0 && html_field(p, "cost") != NULL)
		put_booked(p, s);
	if (n[DECIDED] > 0 && is_taking_back(a))
		unadopt_outcome(p, s->tasks[0].id);
	if (n[REFUSED] > 0)
		html_put(p, "<p><a href=\"/confirm/%s\">Back to the form, with "
		    "your note</a></p>", p->key);
	if (is_found && n[DECIDED] > 0)
		html_put(p, "<p>Home lists each id until a poll has "
		    "confirmed it.</p>");
}

static void
put_left(struct page *p, const PGresult *res, const struct search_miss *miss)
{
	int n = 0;

	for (int i = 0; i < PQntuples(res); i++)
		n += strcmp(db_text(res, i, "outcome"), miss->outcome) == 0;
	if (n == 0)
		return;
	html_put(p, "<p>%d left, %s:", n, miss->why);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *id = db_text(res, i, "id");

		if (strcmp(db_text(res, i, "outcome"), miss->outcome) == 0)
			html_put(p, " <a href=\"/task/%s\">#%s</a>", id, id);
	}
	html_put(p, "</p>");
}

/* It is called twice: to order the search, and with its findings. */
static void
search(struct page *p, const struct selection *s)
{
	p->search = selection_check(p, s, "search");
	if (p->search == NULL)
		return;
	if (p->found == NULL || p->found[0] == '\0') {
		html_put(p, "<p>The search could not be run. The log may say "
		    "why; <code>payonce resolve FILTER adopt</code> does the "
		    "same.</p>");
		return;
	}

	const char *params[] = { p->found, p->account->name,
	    html_field(p, "note") };
	SCOPED_ROWS PGresult *res = db_query(&p->console->actor,
	    "SELECT * FROM payonce.adopt_found($1, $2, $3)", 3, params);
	int n = 0;

	p->is_unanswered |= res == NULL;
	for (int i = 0; i < PQntuples(res); i++)
		n += strcmp(db_text(res, i, "outcome"), "adopted") == 0;
	html_put(p, "<p class=\"big\">%d task%s found and adopted</p>", n,
	    plural_s(n));
	for (size_t i = 0; search_misses[i].outcome != NULL; i++)
		put_left(p, res, &search_misses[i]);
}

/* What is wrong with the typed fields; NULL if nothing is. */
static const char *
check_fields(const struct page *p)
{
	const char	*note = html_field(p, "note");
	const char	*cost = html_field(p, "cost");

	if (note == NULL || note[strspn(note, " ")] == '\0')
		return "Nothing was decided: give a reason, and submit again.";
	if (cost != NULL && num_decimal_check(cost) != 0)
		return "Nothing was decided: an amount is written like 0.03, "
		    "without a currency.";
	return NULL;
}

int
decision_act(struct page *p)
{
	bool is_found;
	const struct action *a = read_action(p, &is_found);
	const char *problem = check_fields(p);
	SCOPED(selection_done) struct selection s = {};
	const bool is_read = selection_read(p, is_found, &s);

	if (is_read && problem == NULL &&
	    !amount_is_agreed(p, buf_text(&s.ids)))
		problem = "Nothing was decided: check the amount, and correct "
		    "or confirm it.";
	if (is_read && is_found && problem == NULL &&
	    !selection_has_own_ids(p, &s, false))
		problem = "Nothing was decided.";
	if (!is_read || s.count == 0 || a == NULL || problem != NULL)
		return kept_redirect(p, "/confirm/", problem);
	p->is_result = true;
	if (strcmp(a->name, "search") == 0)
		search(p, &s);
	else
		decide_all(p, a, &s, is_found);
	html_begin_late(p, "/", a->title);
	html_put(p, "<p><a href=\"/\">What else waits</a></p>");
	html_end(p);
	return 200;
}

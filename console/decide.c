/*
 * decide.c - the first page: what waits for a person, and the decision.
 *
 * An outage parks dozens for one reason, within minutes.  These are one group,
 * with one decision for all of them, or for those that stay ticked.  A decision
 * is two steps: a page that says what it means in money, and the order itself.
 */
#include <inttypes.h>
#include <string.h>

#include "console/console.h"
#include "common/report/causes.h"
#include "common/report/spend.h"
#include "common/buf.h"
#include "common/mem.h"
#include "common/num.h"
#include "sql/queries.h"

enum { IDS_MAX = 4 << 20, FEW = 5 };

static const char	held_sql[] =
    "SELECT kind, reason, detail, to_char(since AT TIME ZONE 'UTC', "
    "'YYYY-MM-DD HH24:MI') AS since, to_char(until_at AT TIME ZONE 'UTC', "
    "'YYYY-MM-DD HH24:MI') AS until, " HOLD_NEEDS_RELEASE("h") " AS "
    "needs_release FROM payonce.kind_hold h WHERE by_host IS DISTINCT "
    "FROM 'payonce batch' ORDER BY kind";

static const char	today_sql[] =
    "SELECT coalesce(currency, 'USD') AS currency, sum(attempts) AS attempts, "
    SPEND_SUM("true")
    " AS spent FROM payonce.spend_amounts WHERE day = (now() AT TIME ZONE "
    "'UTC')::date GROUP BY 1 HAVING " SPEND_EXISTS " ORDER BY 1";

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
	    "provider did take the first request, it bills both." },
	{ "succeeded", "Take the saved results", "This costs nothing. Files "
	    "that could not be fetched stay missing." },
	{ "failed", "Give them up", "This costs nothing more. What the "
	    "provider may have billed stays in the books as estimated." }
};

static const struct action *
action_find(const char *name)
{
	size_t	 i;

	for (i = 0; name != NULL && i < sizeof(actions) / sizeof(actions[0]);
	    i++)
		if (strcmp(actions[i].name, name) == 0)
			return &actions[i];
	return NULL;
}

static void
held_kinds(struct page *p)
{
	PGresult	*res = html_query(p, held_sql, 0, NULL);
	const char	*until, *reason, *why;
	int		 i;

	for (i = 0; i < PQntuples(res); i++) {
		until = db_text(res, i, "until");
		reason = db_text(res, i, "reason");
		why = words_hold(reason);
		html_put(p, "<section class=\"alarm\"><h2>No %s is begun</h2>"
		    "<p>Held (%s): %s%s%s</p><p class=\"dim\">since %s UTC%s"
		    "%s</p>", folder_label(&p->console->reader, db_text(res, i,
		    "kind")), reason, why != NULL ?
		    why : "", why != NULL ? ": " : "",
		    db_text(res, i, "detail"),
		    db_text(res, i, "since"), until != NULL ?
		    "; resumes by itself at " : "", until);
		if (!db_bool(res, i, "needs_release") &&
		    advice_hold(reason) != NULL)
			html_put(p, "<p>It resumes %s.</p>",
			    advice_hold(reason));
		html_form(p, "/kind");
		html_put(p, "<input type=\"hidden\" name=\"kind\" value=\"%s\""
		    "><button name=\"action\" value=\"release\">It is fixed: "
		    "resume</button></form></section>",
		    db_text(res, i, "kind"));
	}
	PQclear(res);
}

/* Whose receipts to wait for; of one task, since the others have its reason. */
static void
group_host(struct page *p, const char *task)
{
	const char	*params[] = { task };
	PGresult	*res = html_query(p, "SELECT payonce.silent_sender(id, "
			    "attempt) AS host FROM payonce.generation_task "
			    "WHERE id = $1::bigint", 1, params);

	if (db_text(res, 0, "host") != NULL)
		html_put(p, "<p><strong>Host %s may have sent them and is "
		    "silent. Start payonced there first: its receipts may have "
		    "the responses.</strong></p>",
		    folder_label(&p->console->reader, db_text(res, 0,
		    "host")));
	PQclear(res);
}

static void
group_advice(struct page *p, const PGresult *res, int row, unsigned int steps)
{
	if (!db_bool(res, row, "has_result") &&
	    db_text(res, row, "request_id") == NULL)
		group_host(p, db_text(res, row, "id"));
	html_put(p, "<p>%s</p><p class=\"dim\">%s (%s)</p>",
	    cause_find(db_text(res, row, "cause"))->explanation,
	    db_text(res, row, "last_error"), db_text(res, row, "replied"));
	if ((steps & STEP(ENTER_ID)) != 0)
		html_put(p, "<p>Look in the dashboard of %s for requests of "
		    "that time (UTC), and enter their ids below.</p>",
		    db_text(res, row, "provider"));
	if ((steps & STEP(SUPPLY)) != 0)
		html_put(p, "<p>%s gives no result by an id. If its dashboard "
		    "has one, <code>payonce show</code> says how to supply "
		    "it.</p>", db_text(res, row, "provider"));
}

/* A purchase that a free step may make needless is not among the buttons. */
static void
group_buttons(struct page *p, unsigned int steps)
{
	html_put(p, "<p class=\"buttons\">");
	for (enum step n = 0; n < STEP_MAX; n++)
		if ((steps & 1u << n) != 0 && next_steps[n].form != NULL)
			html_put(p, "<button name=\"action\" value=\"%s\">%s"
			    "</button>", next_steps[n].form,
			    next_steps[n].button);
	html_put(p, "</p>");
	if (cause_is_withheld(steps))
		html_put(p, "<details><summary>If you insist</summary><p>The "
		    "provider may have these results.</p><p class=\"buttons\">"
		    "<button name=\"action\" value=\"requeue\">Pay again "
		    "anyway</button></p></details>");
}

/* A task's checkbox and description.  An unwanted task is not preselected. */
static void
put_choice(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*customer = db_text(res, row, "customer");
	const char	*unwanted = db_text(res, row, "unwanted");
	char		 rows[ROWS_TEXT];

	words_batch_rows(res, row, rows);
	html_put(p, "<td class=\"time\"><input type=\"checkbox\" name=\"id\" "
	    "value=\"%s\"%s aria-label=\"Select task %s\"> ", id,
	    unwanted == NULL ? " checked" : "", id);
	html_put(p, "<a href=\"/task/%s\">#%s</a></td>", id, id);
	html_put(p, "<td class=\"what\">%s",
	    rows[0] != '\0' ? rows : db_text(res, row, "input"));
	if (customer != NULL)
		html_put(p, "<br><span class=\"dim\">Customer: %s</span>",
		    customer);
	if (unwanted != NULL)
		html_put(p, "<br><b class=\"status parked\">It was %s, so its "
		    "result is no longer needed.</b>", unwanted);
	html_put(p, "</td>");
}

static void
group_rows(struct page *p, const PGresult *res, int row, int count,
    bool has_field)
{
	const char	*id, *request;
	bool		 is_open = count <= FEW;
	int		 i;

	/* A closed list would hide that some tasks are not selected. */
	for (i = row; i < row + count; i++)
		is_open |= db_text(res, i, "unwanted") != NULL;
	/* few are open from the start: their ids are wanted */
	html_put(p, is_open ? "<details open data-open>" : "<details>");
	html_put(p, "<summary>%d task%s</summary><div class="
	    "\"stack\"><table><thead><tr><th>Task</th><th>What</th><th>Sent"
	    "</th><th>Request at the provider</th><th class=\"n\">Cost</th>"
	    "</tr></thead><tbody>", count, count == 1 ? "" : "s");
	for (i = row; i < row + count; i++) {
		id = db_text(res, i, "id");
		request = db_text(res, i, "request_id");
		html_put(p, "<tr>");
		put_choice(p, res, i);
		html_put(p, "<td>%s%s</td><td>", words_is_sent_later(
		    db_text(res, i, "reason")) ? "after " : "",
		    db_text(res, i, "sent"));
		if (!has_field)
			html_put(p, "%s", request);
		else
			html_put(p, "<input name=\"found-%s\" aria-label=\"The "
			    "id of task %s at the provider\" placeholder=\"its "
			    "id, if it is there\">", id, id);
		html_put(p, "</td><td class=\"n\">");
		html_money(p, db_text(res, i, "cost"), db_text(res, i,
		    "currency"));
		html_put(p, "</td></tr>");
	}
	html_put(p, "</tbody></table></div></details>");
}

static void
group(struct page *p, const PGresult *res, int row, int count)
{
	const char	*reason = db_text(res, row, "reason");
	const char	*words = words_reason("OUTCOME_UNKNOWN", reason);
	const char	*provider = db_text(res, row, "provider");
	const char	*last = db_text(res, row, "last");
	int64_t		 unpriced = db_i64(res, row, "unpriced", 0);
	const unsigned int steps = cause_steps(p->console->conf, res, row);

	html_put(p, "<section class=\"card\"><div class=\"stake\"><b>");
	html_money(p, db_text(res, row, "at_risk"), db_text(res, row,
	    "currency"));
	html_put(p, "</b><span>%s%s</span></div><h2>%d × %s%s%s</h2><p>%s</p>"
	    "<p class=\"dim\">sent %s%s%s%s UTC</p>", unpriced > 0 ?
	    "and some without a known price" : "", unpriced == 0 ? "at risk" :
	    "", count, folder_label(&p->console->reader, db_text(res, row,
	    "kind")), provider != NULL ? " at " :
	    "", provider, words != NULL ? words : reason,
	    words_is_sent_later(reason) ? "after " : "",
	    db_text(res, row, "first"), last != NULL ? " – " : "", last);
	group_advice(p, res, row, steps);
	html_form(p, "/confirm");
	group_rows(p, res, row, count, (steps & STEP(ENTER_ID)) != 0);
	if (db_text(res, row, "sending_until") != NULL)
		html_put(p, "<p>The provider may still be running these "
		    "requests, so sending them again is refused until %s UTC, "
		    "unless you override that.</p>",
		    db_text(res, row, "sending_until"));
	group_buttons(p, steps);
	html_put(p, "</form></section>");
}

static void
nothing(struct page *p)
{
	PGresult	*res = html_query(p, today_sql, 0, NULL);
	int		 i;

	html_put(p, "<section class=\"calm\"><h2>Nothing waits for you</h2>"
	    "<p>No task is parked.");
	for (i = 0; i < PQntuples(res); i++) {
		html_put(p, " Today %s request%s went out, for ", db_text(res,
		    i, "attempts"), db_i64(res, i, "attempts", 0) == 1 ? "" :
		    "s");
		if (db_text(res, i, "spent") == NULL)
			html_put(p, "an unknown sum");
		html_money(p, db_text(res, i, "spent"), db_text(res, i,
		    "currency"));
		html_put(p, ".");
	}
	html_put(p, "</p></section>");
	PQclear(res);
}

int
decide_page(struct page *p)
{
	PGresult	*res = latest_read(p);
	bool		 has_stopped, has_entered;
	int		 i, count;

	html_begin(p, "/", PQntuples(res) > 0 ? "Latest runs and batches" :
	    "Decide");
	latest_table(p, res);
	has_stopped = latest_stopped(p);
	held_kinds(p);
	has_entered = entered_list(p);
	if ((res = html_query(p, sql_parked_groups, 0, NULL)) != NULL &&
	    PQntuples(res) == 0 && !has_stopped && !has_entered)
		nothing(p);
	for (i = 0; i < PQntuples(res); i += count) {
		count = (int)db_i64(res, i, "tasks", 1);
		group(p, res, i, count);
	}
	PQclear(res);
	latest_others(p);
	html_end(p);
	return 200;
}

/*
 * Whether a field names a task that is meant, and which.  One whose id at the
 * provider was entered is there, and paid: no decision about the others of its
 * group buys it again.
 */
static const char *
chosen(const struct page *p, const struct evkeyval *field, bool is_found)
{
	const char	*id = is_found && strncmp(field->key, "found-", 6) ==
			    0 && field->value[0] != '\0' ? field->key + 6 :
			    !is_found && strcmp(field->key, "id") == 0 ?
			    field->value : NULL;
	char		 found[32];
	int64_t		 n;

	if (id == NULL || num_parse_i64(id, 1, INT64_MAX, &n) != 0)
		return NULL;
	(void)snprintf(found, sizeof(found), "found-%" PRId64, n);
	return is_found || html_field(p, found) == NULL ? id : NULL;
}

/* The ids as PostgreSQL reads an array; NULL: none, or no memory. */
static char *
chosen_ids(const struct page *p, bool is_found)
{
	const struct evkeyval	*field;
	const char		*id;
	struct buf		 b;
	bool			 has_any = false;

	buf_init(&b, IDS_MAX);
	(void)buf_putc(&b, '{');
	TAILQ_FOREACH(field, &p->form, next) {
		if ((id = chosen(p, field, is_found)) == NULL)
			continue;
		(void)buf_printf(&b, "%s%s", has_any ? "," : "", id);
		has_any = true;
	}
	if (!has_any || buf_putc(&b, '}') != 0) {
		buf_done(&b);
		return NULL;
	}
	return buf_steal(&b, NULL);
}

/* "This means 37 tasks and $1.48."  Returns how many may still be running. */
static int64_t
put_stake(struct page *p, const PGresult *res, bool is_bought)
{
	int64_t	 sending = 0, unpriced = 0;
	int	 i;

	html_put(p, "<p class=\"big\">");
	for (i = 0; i < PQntuples(res); i++) {
		html_put(p, "%s%s task%s", i > 0 ? ", " : "", db_text(res, i,
		    "tasks"), db_i64(res, i, "tasks", 0) == 1 ? "" : "s");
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
	int64_t	 tasks = 0;

	for (int i = 0; i < PQntuples(res); i++)
		tasks += db_i64(res, i, "tasks", 0);
	html_put(p, "<p class=\"alarm\">The provider may still be running %d "
	    "of these requests. Sending those again is refused until %s UTC; "
	    "open this page again then. <label><input type=\"checkbox\" "
	    "name=\"force\" value=\"yes\"%s> Send them now: I know that it may "
	    "pay twice.</label></p>", (int)sending, db_text(res, 0, "until"),
	    sending == tasks ? " required" : "");
}

int
decide_confirm(struct page *p)
{
	const char		*name = html_field(p, "action");
	const bool		 is_found = name != NULL &&
				    strcmp(name, "found") == 0;
	const struct action	*a = action_find(is_found ? "adopt" : name);
	char			*ids = chosen_ids(p, is_found);
	const char		*params[] = { ids, is_found ? "t" : "f" };
	const struct evkeyval	*field;
	const char		*id;
	PGresult		*res = NULL;
	bool			 is_bought;
	int64_t			 sending;

	html_begin(p, "/", a != NULL ? a->title : "Choose an action.");
	if (a == NULL || ids == NULL || (res = html_query(p, sql_parked_stake,
	    2, params)) == NULL || PQntuples(res) == 0) {
		html_put(p, "<p>%s</p><p><a href=\"/\">Back</a></p>", is_found ?
		    "Enter the ids that the provider shows first." :
		    "No task that still waits for a decision is ticked.");
		goto out;
	}
	is_bought = strcmp(a->name, "requeue") == 0;
	html_put(p, "<section class=\"card\">");
	html_form(p, "/decide");
	if ((sending = put_stake(p, res, is_bought)) > 0 && is_bought)
		put_wait(p, res, sending);
	TAILQ_FOREACH(field, &p->form, next) {
		if (is_found && (id = chosen(p, field, true)) != NULL)
			html_put(p, "<p>Task #%s gets the id <code>%s</code>."
			    "</p>", id, field->value);
	}
	html_put(p, "<p>%s</p><label>Why? It is kept with each task.<input "
	    "name=\"note\" required maxlength=\"500\" autofocus></label>"
	    "<input type=\"hidden\" name=\"action\" value=\"%s\">", a->means,
	    name);
	/* After an adoption the provider will say. */
	if (strcmp(a->name, "adopt") != 0 && strcmp(a->name, "search") != 0)
		html_put(p, "<label>What was billed for each, if you know it"
		    "<input name=\"cost\" inputmode=\"decimal\" maxlength="
		    "\"40\" placeholder=\"0.03\"></label>");
	TAILQ_FOREACH(field, &p->form, next) {
		if ((id = chosen(p, field, is_found)) != NULL)
			html_put(p, "<input type=\"hidden\" name=\"%s\" value="
			    "\"%s\">", field->key, field->value);
	}
	html_put(p, "<p class=\"buttons\"><button class=\"%s\">%s</button> <a "
	    "href=\"/\">Back</a></p></form></section>", is_bought ? "costs" :
	    "", a->title);
out:
	html_end(p);
	PQclear(res);
	mem_free(ids);
	return 200;
}

/* One decision; false after the page says why it was refused. */
static bool
decide(struct page *p, const char *id, const char *action,
    const char *request_id, const char *note)
{
	const char	*params[] = { id, action, p->account->name, note,
			    request_id, html_field(p, "force") != NULL ? "t" :
			    "f", html_field(p, "cost") };
	PGresult	*res = db_try(&p->console->actor, "SELECT "
			    "payonce.resolve($1::bigint, $2::text, $3::text, "
			    "$4::text, request_id => $5::text, force => "
			    "$6::boolean, cost => $7::numeric)", 7, params);
	const char	*why = db_refusal(res);
	bool		 is_done = PQresultStatus(res) == PGRES_TUPLES_OK;

	if (!is_done)
		html_put(p, "<li><a href=\"/task/%s\">#%s</a>: %s</li>", id,
		    id, why != NULL ? why : "the connection to the database "
		    "was lost; look at the task before you decide again");
	PQclear(res);
	return is_done;
}

static void
put_left(struct page *p, const PGresult *res, const struct search_miss *miss)
{
	const char	*id;
	int		 n = 0;

	for (int i = 0; i < PQntuples(res); i++)
		n += strcmp(db_text(res, i, "outcome"), miss->outcome) == 0;
	if (n == 0)
		return;
	html_put(p, "<p>%d left, %s:", n, miss->why);
	for (int i = 0; i < PQntuples(res); i++)
		if (strcmp(db_text(res, i, "outcome"), miss->outcome) == 0) {
			id = db_text(res, i, "id");
			html_put(p, " <a href=\"/task/%s\">#%s</a>", id, id);
		}
	html_put(p, "</p>");
}

/* It is called twice: to order the search, and with its findings. */
static void
search(struct page *p, const char *note)
{
	PGresult	*res;
	int		 n = 0;

	if (p->found == NULL)
		p->search = chosen_ids(p, false);
	if (p->found == NULL || p->found[0] == '\0') {
		html_put(p, "<p>The search could not be run. The log may say "
		    "why; <code>payonce resolve FILTER adopt</code> does the "
		    "same.</p>");
		return;
	}
	res = db_query(&p->console->actor, "SELECT * FROM payonce.adopt_found("
	    "$1, $2, $3)", 3, (const char *[]){ p->found, p->account->name,
	    note });
	p->is_unanswered |= res == NULL;
	for (int i = 0; i < PQntuples(res); i++)
		n += strcmp(db_text(res, i, "outcome"), "adopted") == 0;
	html_put(p, "<p class=\"big\">%d task%s found and adopted</p>", n,
	    n == 1 ? "" : "s");
	for (size_t i = 0; search_misses[i].outcome != NULL; i++)
		put_left(p, res, &search_misses[i]);
	PQclear(res);
}

int
decide_act(struct page *p)
{
	const char		*name = html_field(p, "action");
	const char		*note = html_field(p, "note");
	const char		*cost = html_field(p, "cost");
	const bool		 is_found = name != NULL &&
				    strcmp(name, "found") == 0;
	const struct action	*a = action_find(is_found ? "adopt" : name);
	const struct evkeyval	*field;
	const char		*id;
	int			 done = 0, refused = 0;

	html_begin(p, "/", a != NULL ? a->title : "Choose an action.");
	if (a == NULL || note == NULL || (cost != NULL &&
	    num_decimal_check(cost) != 0)) {
		html_put(p, "<p>%s</p><p><a href=\"/\">Back</a></p>", a ==
		    NULL || note == NULL ? "Give a reason, and submit again." :
		    "Nothing was decided: an amount is written like 0.03.");
		html_end(p);
		return 400;
	}
	if (strcmp(a->name, "search") == 0) {
		search(p, note);
		goto out;
	}
	html_put(p, "<ul>");
	TAILQ_FOREACH(field, &p->form, next) {
		if ((id = chosen(p, field, is_found)) == NULL)
			continue;
		if (decide(p, id, a->name, is_found ? field->value : NULL,
		    note))
			done++;
		else
			refused++;
	}
	html_put(p, "</ul><p class=\"big\">%d task%s decided", done, done == 1 ?
	    "" : "s");
	if (refused > 0)
		html_put(p, "; %d refused, and left as they were", refused);
	html_put(p, "</p>");
	if (is_found && done > 0)
		html_put(p, "<p>Decide lists each id until a poll has "
		    "confirmed it.</p>");
out:
	html_put(p, "<p><a href=\"/\">What else waits</a></p>");
	html_end(p);
	return 200;
}

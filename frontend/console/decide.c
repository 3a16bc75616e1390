/*
 * decide.c - the parked tasks, which wait for a person.
 *
 * An outage parks dozens for one reason, within minutes.  These are one group,
 * with one decision for all of them, or for those that stay ticked.
 */
#include "frontend/console/console.h"
#include "frontend/lib/report/causes.h"
#include "common/num.h"
#include "sql/queries.h"

/* Whose receipts to wait for; of one task, since the others have its reason. */
static void
group_host(struct page *p, const char *task)
{
	const char	*params[] = { task };
	PGresult	*res = html_query(p, "SELECT payonce.silent_sender(id, "
			    "attempt) AS host FROM payonce.generation_task "
			    "WHERE id = $1::bigint", 1, params);

	if (db_text(res, 0, "host") != NULL)
		html_put(p, "<p class=\"alarm\">Host %s may have sent them "
		    "and is silent. Start payonced there first: its receipts "
		    "may have the responses.</p>",
		    folder_label(&p->console->reader, db_text(res, 0,
		    "host")));
	PQclear(res);
}

static void
group_advice(struct page *p, const PGresult *res, int row, unsigned int steps)
{
	const char	*provider = db_text(res, row, "provider");

	html_put(p, "<details class=\"more\"><summary>More about this</summary>"
	    "<p>%s</p>", cause_find(db_text(res, row, "cause"))->explanation);
	if ((steps & STEP(ENTER_ID)) != 0 && !p->account->is_reader)
		html_put(p, "<p>Look in the dashboard of %s for requests of "
		    "that time (UTC), and enter their ids below.</p>",
		    provider);
	if ((steps & STEP(SUPPLY)) != 0)
		html_put(p, "<p>%s gives no result by an id. If its dashboard "
		    "has one, <code>payonce show</code> says how to supply "
		    "it.</p>", provider);
	if (db_text(res, row, "sending_until") != NULL)
		html_put(p, "<p>The provider may still be running these "
		    "requests, so sending them again is refused until %s UTC, "
		    "unless you override that.</p>",
		    db_text(res, row, "sending_until"));
	html_put(p, "<p class=\"dim\">%s (%s)</p></details>",
	    db_text(res, row, "last_error"), db_text(res, row, "replied"));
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

/* An unwanted task is preselected only on a page that is about it alone. */
static void
put_choice(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");

	html_put(p, "<td class=\"time\">");
	selection_checkbox(p, res, row, db_text(res, row, "unwanted") == NULL ||
	    html_field(p, "task") != NULL);
	html_put(p, "<a href=\"/task/%s\">#%s</a></td>", id, id);
	selection_describe(p, res, row);
}

static void
group_row(struct page *p, const PGresult *res, int row, bool has_field)
{
	const char	*id = db_text(res, row, "id");

	html_put(p, "<tr>");
	put_choice(p, res, row);
	html_put(p, "<td class=\"time\">%s%s</td><td class=\"request\">",
	    words_is_sent_later(db_text(res, row, "reason")) ? "after " : "",
	    db_text(res, row, "sent"));
	if (has_field)
		html_put(p, "<input name=\"found-%s\" aria-label=\"The id "
		    "of task %s at the provider\" autocomplete=\"off\" "
		    "placeholder=\"its id, if it is there\">",
		    db_text(res, row, "form_word"), id);
	else
		html_put(p, "%s", db_text(res, row, "request_id"));
	html_put(p, "</td>");
	html_money_cell(p, res, row, "cost", NULL);
	html_put(p, "</tr>");
}

static void
group_rows(struct page *p, const PGresult *res, int row, int count,
    bool has_field)
{
	bool	 is_open = false;

	/* The fold must not hide a task that is unticked or was lost again. */
	for (int i = row + FIRST_ROWS; i < row + count; i++) {
		is_open |= db_text(res, i, "unwanted") != NULL;
		is_open |= db_i64(res, i, "paid_attempts", 0) > 1;
	}
	html_put(p, "<div class=\"stack group\"><table><thead><tr><th>Task</th>"
	    "<th>What</th><th>Sent (UTC)</th><th>Request at the provider</th>"
	    "<th class=\"n\">At risk</th></tr></thead><tbody>");
	for (int i = 0; i < count; i++) {
		if (i == FIRST_ROWS)
			selection_fold(p, count - i, is_open);
		group_row(p, res, row + i, has_field);
	}
	html_put(p, count > FIRST_ROWS ? "</tbody></table></details></div>" :
	    "</tbody></table></div>");
	if (count > 1 && !p->account->is_reader)
		html_put(p, "<p class=\"buttons scripted\"><button type=\""
		    "button\" data-tick=\"all\">Select all</button><button "
		    "type=\"button\" data-tick=\"none\">Select none</button>"
		    "</p>");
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

	html_put(p, "<section class=\"card\" data-key=\"%s %s %s %s\">",
	    db_text(res, row, "kind"), reason, db_text(res, row, "form"),
	    db_text(res, row, "first"));
	html_put(p, "<div class=\"stake\"><b>");
	html_money(p, db_text(res, row, "at_risk"), db_text(res, row,
	    "currency"));
	html_put(p, "</b><span>%s</span></div><h2>%d × %s%s%s ", unpriced > 0 ?
	    "and some without a known price" : "at risk", count,
	    folder_label(&p->console->reader, db_text(res, row, "kind")),
	    provider != NULL ? " at " : "", provider);
	html_put(p, "<small>sent %s%s%s%s UTC</small></h2><p>%s</p>",
	    words_is_sent_later(reason) ? "after " : "",
	    db_text(res, row, "first"), last != NULL ? " – " : "", last,
	    words != NULL ? words : reason);
	if (!db_bool(res, row, "has_result") &&
	    db_text(res, row, "request_id") == NULL)
		group_host(p, db_text(res, row, "id"));
	group_advice(p, res, row, steps);
	html_form(p, "/confirm");
	group_rows(p, res, row, count, (steps & STEP(ENTER_ID)) != 0 &&
	    !p->account->is_reader);
	if (!p->account->is_reader)
		group_buttons(p, steps);
	html_put(p, "</form></section>");
}

bool
decide_groups(struct page *p, const char *task, const char *job)
{
	PGresult	*res = html_query(p, sql_parked_groups, 2,
			    (const char *[]){ task, job });
	const int	 rows = PQntuples(res);
	int		 count;

	for (int i = 0; i < rows; i += count) {
		count = (int)db_i64(res, i, "tasks", 1);
		group(p, res, i, count);
	}
	PQclear(res);
	return rows > 0;
}

/* Only the parked tasks of the page that links here, so no other is ticked. */
int
decide_page(struct page *p)
{
	const char	*task = html_field(p, "task");
	const char	*job = task == NULL ? html_field(p, "job") : NULL;
	const char	*id = task != NULL ? task : job;
	char		 title[64];
	int64_t		 n;
	bool		 has_work;

	if (num_parse_i64(id, INT64_MIN, INT64_MAX, &n) != 0) {
		html_begin(p, "/", "There is no such task or job");
		html_end(p);
		return 404;
	}
	(void)snprintf(title, sizeof(title), "Decide about %s %.20s",
	    task != NULL ? "task" : "job", id);
	html_begin(p, "/", title);
	has_work = decide_groups(p, task, job);
	has_work |= task != NULL && entered_list(p, task);
	if (!has_work && !p->is_unanswered)
		html_put(p, "<p>It does not wait for a decision.</p>");
	html_put(p, "<p><a href=\"/\">What else waits</a></p>");
	html_end(p);
	return 200;
}

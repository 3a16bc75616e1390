/*
 * bulk.c - retry and cancel, for one task, a selection or a whole job.
 *
 * The confirmation names the attempts that it lists, so submitting it later or
 * twice cannot reach tasks that failed or were sent again in between.
 */
#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { NOTES_SHOWN = 20 };

void
bulk_checkbox(struct page *p, const PGresult *res, int row)
{
	if (db_bool(res, row, "is_selectable") &&
	    strcmp(db_text(res, row, "status"), "OUTCOME_UNKNOWN") != 0)
		selection_checkbox(p, res, row, false);
}

void
bulk_buttons(struct page *p, const char *retry, const char *cancel)
{
	html_put(p, "<p class=\"buttons\">");
	if (retry != NULL)
		html_put(p, "<button name=\"action\" value=\"retry\">%s"
		    "</button>", retry);
	if (cancel != NULL)
		html_put(p, "<button name=\"action\" value=\"cancel\">%s"
		    "</button>", cancel);
	html_put(p, "</p>");
}

void
bulk_selection_end(struct page *p)
{
	html_put(p, "<div class=\"selection\">");
	bulk_buttons(p, "Retry selected", "Cancel selected");
	html_put(p, "</div></form>");
}

/* Lists the tasks that a retry leaves alone; returns the number of others. */
static int
list_skipped(struct page *p, const PGresult *res)
{
	int skipped = 0;

	html_put(p, "<ul>");
	for (int i = 0; i < PQntuples(res); i++) {
		const char *why = db_text(res, i, "refusal");

		if (!db_bool(res, i, "is_new") && skipped++ < NOTES_SHOWN)
			html_task_note(p, db_text(res, i, "task_id"),
			    text_or(why, "already retried"));
	}
	if (skipped > NOTES_SHOWN)
		html_put(p, "<li>and %d more</li>", skipped - NOTES_SHOWN);
	html_put(p, "</ul>");
	return PQntuples(res) - skipped;
}

/* The form has only the tasks whose price it shows. */
static void
confirm_retry(struct page *p, const PGresult *chosen)
{
	struct retry_plan plan = {};
	char text[SUMMARY_MAX];

	if (quote_retry(&p->console->actor, db_text(chosen, 0, "ids"),
	    &plan) != 0) {
		p->is_unanswered = true;
	} else if (list_skipped(p, plan.tasks) > 0) {
		html_put(p, "<p class=\"big\">%s</p>",
		    quote_text(&plan.quote, text));
		selection_list(p, db_text(plan.tasks, 0, "ids"), true);
		html_put(p, "<p>%s</p><label>Note (optional)<input name=\""
		    "note\" value=\"%s\" maxlength=\"500\"></label><p class=\""
		    "buttons\"><button class=\"costs\" name=\"action\" value="
		    "\"retry\">Buy again</button></p>", plan.spent,
		    html_field(p, "note"));
	}
	PQclear(plan.tasks);
}

static void
confirm_cancel(struct page *p, const PGresult *chosen)
{
	html_put(p, "<p class=\"big\">Tasks to cancel: %s</p>",
	    db_text(chosen, 0, "n"));
	selection_list(p, db_text(chosen, 0, "ids"), false);
	html_put(p, "<p>Steps that depend on them are canceled too. A provider "
	    "may still bill a request that it has received.</p>");
	bulk_buttons(p, NULL, "Cancel them");
}

static bool
is_retry(const struct page *p)
{
	return text_is_same(html_field(p, "action"), "retry");
}

static bool
read_form(struct page *p, struct selection *ret)
{
	const char	*job = html_field(p, "job");
	int64_t		 n;

	if (!selection_read(p, false, ret))
		return false;
	if (job != NULL && num_parse_i64(job, INT64_MIN, INT64_MAX, &n) != 0)
		return false;
	return is_retry(p) || text_is_same(html_field(p, "action"), "cancel");
}

static PGresult *
choose(struct page *p, const char *ids)
{
	return html_query(p, sql_chosen_tasks, 3, (const char *[]){ ids,
	    html_field(p, "job"), html_field(p, "action") });
}

/* The Back button leads to the confirmation of a job's retry that is done. */
static bool
is_job_retried(struct page *p)
{
	const char *job = html_field(p, "job");

	if (job == NULL || !is_retry(p))
		return false;

	SCOPED_ROWS PGresult *res = html_query(p, "SELECT FROM payonce."
	    "generation_task WHERE job_id = $1 AND retried_as IS NOT NULL "
	    "LIMIT 1", 1, &job);
	return PQntuples(res) > 0;
}

static const char *
title_of(const struct page *p)
{
	return is_retry(p) ? "Retry" : "Cancel";
}

/* The page to go back to; chosen may be NULL. */
static const char *
way_back(const PGresult *chosen)
{
	if (chosen == NULL)
		return "/find";
	return db_text(chosen, 0, "back");
}

static void
put_question(struct page *p, const PGresult *chosen)
{
	const bool has_tasks = chosen != NULL && db_i64(chosen, 0, "n", 0) != 0;

	if (has_tasks && is_retry(p))
		confirm_retry(p, chosen);
	else if (has_tasks)
		confirm_cancel(p, chosen);
	else if (is_job_retried(p))
		html_put(p, "<p>The tasks of this job have already been "
		    "retried.</p>");
	else
		html_put(p, "<p>No task is selected.</p>");
}

int
bulk_confirm(struct page *p)
{
	SCOPED(selection_done) struct selection s = {};
	SCOPED_ROWS PGresult *chosen = NULL;
	const bool is_valid = read_form(p, &s);

	html_begin(p, "", title_of(p));
	html_put(p, "<section class=\"card\">");
	if (is_valid) {
		SCOPED_TEXT char *ids = selection_check(p, &s,
		    html_field(p, "action"));

		chosen = choose(p, ids);
	}
	html_form(p, "/tasks");
	html_put(p, "<input type=\"hidden\" name=\"confirmed\" value=\"yes\">");
	if (is_valid)
		put_question(p, chosen);
	else
		html_put(p, "<p>The form names no action, or a task without "
		    "its attempt. Open the page again.</p>");
	html_put(p, "</form><p>");
	html_back(p, way_back(chosen));
	html_put(p, "</p></section>");
	html_end(p);
	return is_valid ? 200 : 400;
}

static void
put_result(struct page *p, const PGresult *res)
{
	int	 done = 0, repeated = 0, notes = 0;

	html_put(p, "<ul>");
	for (int i = 0; i < PQntuples(res); i++) {
		const char	*why = db_text(res, i, "why");

		done += db_bool(res, i, "is_new");
		repeated += db_bool(res, i, "is_repeat");
		if (why != NULL && notes++ < NOTES_SHOWN)
			html_task_note(p, db_text(res, i, "task_id"), why);
	}
	if (notes > NOTES_SHOWN)
		html_put(p, "<li>and %d more</li>", notes - NOTES_SHOWN);
	html_put(p, "</ul>");
	html_outcome(p, is_retry(p) ? "ordered again" :
	    "canceled or asked to stop", done, repeated,
	    PQntuples(res) - done - repeated);
}

static int
act(struct page *p, const struct selection *s)
{
	const char *ids = buf_text(&s->ids), *attempts = buf_text(&s->attempts);
	SCOPED_ROWS PGresult *res = NULL;

	if (is_retry(p))
		res = db_query(&p->console->actor, sql_selection_retry, 4,
		    (const char *[]){ ids, attempts, p->account->name,
		    html_field(p, "note") });
	else
		res = db_query(&p->console->actor, sql_selection_cancel, 4,
		    (const char *[]){ ids, attempts, buf_text(&s->seen),
		    p->account->name });
	if (res == NULL)
		return kept_redirect(p, "/tasks/", "The database did not "
		    "confirm that; the log of the console says why. Submitting "
		    "it again does nothing twice.");

	SCOPED_ROWS PGresult *chosen = choose(p, buf_text(&s->ids));
	p->is_result = true;
	html_begin(p, "", title_of(p));
	html_put(p, "<section class=\"card\">");
	put_result(p, res);
	html_put(p, "<p><a href=\"%s\">Back</a></p></section>",
	    way_back(chosen));
	html_end(p);
	return 200;
}

int
bulk_act(struct page *p)
{
	SCOPED(selection_done) struct selection s = {};

	if (read_form(p, &s) && s.count > 0 &&
	    html_field(p, "confirmed") != NULL)
		return act(p, &s);
	return kept_redirect(p, "/tasks/", NULL);
}

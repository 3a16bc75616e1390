/*
 * bulk.c - retry and cancel, for one task, a selection or a whole job.
 *
 * The confirmation lists the task ids, so submitting it twice cannot retry
 * tasks that failed in between.
 */
#include <string.h>

#include "common/num.h"
#include "common/text.h"
#include "console/console.h"
#include "common/report/progress.h"
#include "sql/queries.h"

enum { IDS_MAX = 4 << 20, NOTES_SHOWN = 20 };

static const char	retry_sql[] =
    "SELECT * FROM payonce.retry_tasks($1::bigint[], $2, $3)";

/* Children first, or they would be canceled as dependents. */
static const char	cancel_sql[] =
    "SELECT id AS task_id, c IN ('canceled', 'requested') AS is_new, CASE c "
    "WHEN 'ended' THEN 'it has already ended' WHEN 'too_late' THEN 'it is too "
    "late to cancel' END AS refusal FROM (SELECT unnest($1::bigint[]) AS id "
    "ORDER BY 1 DESC) t, payonce.cancel(id) c";

void
bulk_checkbox(struct page *p, const char *id, const char *status)
{
	if (!p->account->is_reader && strcmp(status, "SUCCEEDED") != 0 &&
	    strcmp(status, "OUTCOME_UNKNOWN") != 0)
		html_put(p, "<input type=\"checkbox\" name=\"id\" value=\"%s\" "
		    "aria-label=\"Select task %s\"> ", id, id);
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

/* Lists the tasks that are left alone; returns the number of the others. */
static int
list_skipped(struct page *p, const PGresult *res)
{
	int	 skipped = 0;

	html_put(p, "<ul>");
	for (int i = 0; i < PQntuples(res); i++) {
		const char	*id = db_text(res, i, "task_id");
		const char	*why = db_text(res, i, "refusal");

		if (!db_bool(res, i, "is_new") && skipped++ < NOTES_SHOWN)
			html_put(p, "<li><a href=\"/task/%s\">#%s</a>: %s</li>",
			    id, id, why != NULL ? why : "already retried");
	}
	if (skipped > NOTES_SHOWN)
		html_put(p, "<li>and %d more</li>", skipped - NOTES_SHOWN);
	html_put(p, "</ul>");
	return PQntuples(res) - skipped;
}

static void
confirm(struct page *p, const PGresult *chosen, bool is_retry)
{
	struct retry_plan	 plan = { .tasks = NULL };
	char			 text[SUMMARY_MAX];

	html_form(p, "/tasks");
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\"><input "
	    "type=\"hidden\" name=\"confirmed\" value=\"yes\">",
	    db_text(chosen, 0, "list"));
	if (!is_retry) {
		html_put(p, "<p class=\"big\">Tasks to cancel: %s</p><p>Steps "
		    "that depend on them are canceled too. A provider may "
		    "still bill a request that it has received.</p>",
		    db_text(chosen, 0, "n"));
		bulk_buttons(p, NULL, "Cancel them");
	} else if (quote_retry(&p->console->actor, db_text(chosen, 0, "ids"),
	    &plan) != 0) {
		p->is_unanswered = true;
	} else if (list_skipped(p, plan.tasks) > 0) {
		html_put(p, "<p class=\"big\">%s</p><p>%s</p><label>Note "
		    "(optional)<input name=\"note\" maxlength=\"500\"></label>"
		    "<p class=\"buttons\"><button class=\"costs\" name=\""
		    "action\" value=\"retry\">Buy again</button></p>",
		    quote_text(&plan.quote, text), plan.spent);
	}
	html_put(p, "</form>");
	PQclear(plan.tasks);
}

static void
act(struct page *p, const PGresult *chosen, bool is_retry)
{
	const char	*params[] = { db_text(chosen, 0, "ids"),
			    p->account->name, html_field(p, "note") };
	PGresult	*res = db_query(&p->console->actor, is_retry ?
			    retry_sql : cancel_sql, is_retry ? 3 : 1, params);
	const int	 n = list_skipped(p, res);

	if (res == NULL)
		p->is_unanswered = true;
	else
		html_put(p, "<p class=\"big\">%d task%s %s</p>", n, n == 1 ?
		    "" :
		    "s", is_retry ? "ordered again" : "canceled or asked to "
		    "stop");
	PQclear(res);
}

int
bulk_page(struct page *p)
{
	const char		*action = html_field(p, "action");
	const char		*job = html_field(p, "job");
	const bool		 is_retry = text_is_same(action, "retry");
	const struct evkeyval	*f;
	PGresult		*chosen = NULL;
	struct buf		 ids;
	int64_t			 n;
	bool			 is_valid;

	is_valid = (is_retry || text_is_same(action, "cancel")) &&
	    (job == NULL || num_parse_i64(job, INT64_MIN, INT64_MAX, &n) == 0);
	buf_init(&ids, IDS_MAX);
	TAILQ_FOREACH(f, &p->form, next)
		if (strcmp(f->key, "id") == 0)
			is_valid &= f->value[strspn(f->value, "0123456789 ")] ==
			    '\0' && buf_printf(&ids, " %s", f->value) == 0;
	if (is_valid)
		chosen = html_query(p, sql_chosen_tasks, 3,
		    (const char *[]){ buf_text(&ids), job, action });
	html_begin(p, "", is_retry ? "Retry" : "Cancel");
	html_put(p, "<section class=\"card\" data-static>");
	if (chosen == NULL || db_i64(chosen, 0, "n", 0) == 0)
		html_put(p, "<p>No task is selected.</p>");
	else if (html_field(p, "confirmed") == NULL || job != NULL)
		confirm(p, chosen, is_retry);
	else
		act(p, chosen, is_retry);
	html_put(p, "<p><a href=\"%s\">Back</a></p></section>", chosen != NULL ?
	    db_text(chosen, 0, "back") : "/find");
	html_end(p);
	PQclear(chosen);
	buf_done(&ids);
	return is_valid ? 200 : 400;
}

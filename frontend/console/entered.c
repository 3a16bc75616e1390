/*
 * entered.c - the part of Home with request ids that no poll has confirmed.
 *
 * An id that the provider denies is withdrawn (entered_id.sql).  This list has
 * the others, such as those whose polls fail or have not begun.
 */
#include "common/scope.h"
#include "frontend/console/console.h"

static const char	entered_sql[] =
    "SELECT id, payonce.form_word(id, attempt), kind, provider, "
    "remote_request_id, decided_by, "
    "coalesce(last_error, CASE WHEN parked_at IS NOT NULL THEN "
    "coalesce(detail, reason) END) AS reply, replied "
    "FROM payonce.generation_task t, payonce.reply_time(t) "
    "WHERE payonce.has_unconfirmed_id(t) AND ($1::bigint IS NULL OR id = $1) "
    "ORDER BY id LIMIT 200";

static void
put_task(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");

	html_put(p, "<tr><td><a href=\"/task/%s\">#%s</a> %s</td><td><code>%s"
	    "</code> by %s</td><td>", id, id, folder_label(&p->console->reader,
	    db_text(res, row, "kind")), db_text(res, row, "remote_request_id"),
	    db_text(res, row, "decided_by"));
	if (db_text(res, row, "reply") != NULL)
		html_put(p, "%s<br><span class=\"dim\">%s</span>",
		    db_text(res, row, "reply"), db_text(res, row, "replied"));
	else
		html_put(p, "None yet. It is polled as soon as its kind has a "
		    "free slot.");
	html_put(p, "</td><td>");
	if (!p->account->is_reader)
		html_put(p, "<input name=\"found-%s\" aria-label=\"The "
		    "correct id of task %s\" autocomplete=\"off\" placeholder="
		    "\"the correct id\">", db_text(res, row, "form_word"), id);
	html_put(p, "</td></tr>");
}

bool
entered_list(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, entered_sql, 1, &task);

	if (PQntuples(res) == 0)
		return false;
	html_put(p, "<section class=\"card\"><h2>Ids that the provider has not "
	    "confirmed</h2><p>A task leaves this list when a poll succeeds, or "
	    "is parked again if the provider does not know its id.</p>");
	html_form(p, "/confirm");
	html_put(p, "<div class=\"stack\"><table><thead><tr><th>Task</th>"
	    "<th>Entered</th><th>The provider's reply</th><th>Correction</th>"
	    "</tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++)
		put_task(p, res, i);
	html_put(p, "</tbody></table></div><p class=\"buttons\">"
	    "<button name=\"action\" value=\"found\">Correct the id"
	    "</button></p></form></section>");
	return true;
}

/*
 * unadopt.c - the parts of the pages that take back an entered request id.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "frontend/console/console.h"
#include "sql/queries.h"

static const char	entered_sql[] =
    "SELECT payonce.form_word(id, attempt), remote_request_id FROM "
    "payonce.generation_task t WHERE id = $1::bigint AND "
    "payonce.unadopt_refusal(t) IS NULL";

static const char	owner_sql[] =
    "SELECT customer, " SHORT_PROMPT_OF("t.input") " AS prompt, reason, "
    "to_char(payonce.sent_at(t) AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS') "
    "AS sent FROM payonce.generation_task t WHERE id = $1::bigint";

void
unadopt_describe(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, owner_sql, 1, &task);
	const char *customer = db_text(res, 0, "customer");
	const bool is_later = words_is_sent_later(db_text(res, 0, "reason"));

	html_put(p, "<br>");
	if (customer != NULL)
		html_put(p, "Customer: %s. ", customer);
	html_put(p, "Sent %s %s UTC.<br>%s", is_later ? "after" : "at",
	    db_text(res, 0, "sent"), db_text(res, 0, "prompt"));
}

void
unadopt_button(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, entered_sql, 1, &task);

	if (PQntuples(res) == 0 || p->account->is_reader)
		return;
	html_form(p, "/confirm");
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\">",
	    db_text(res, 0, "form_word"));
	html_put(p, "<p class=\"buttons\">A person chose its request id. "
	    "<button name=\"action\" value=\"unadopt\">Take the id back"
	    "</button></p></form>");
}

/* The ids are separated by spaces. */
static void
list_withheld(struct page *p, const char *ids)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_withheld_tasks, 1, &ids);

	html_put(p, "<ul>");
	for (int i = 0; i < PQntuples(res); i++) {
		const char *id = db_text(res, i, "id");
		const char *cost = db_text(res, i, "cost");

		html_put(p, "<li><a href=\"/task/%s\">#%s</a> <b>%s</b> %s%s",
		    id, id, db_text(res, i, "step"),
		    folder_label(&p->console->reader, db_text(res, i, "kind")),
		    text_if(cost != NULL, ", "));
		html_money(p, cost, db_text(res, i, "currency"));
		html_put(p, "</li>");
	}
	html_put(p, "</ul>");
}

/* Only the take-back itself knows what it reaches, so it is rolled back. */
static void
preview(struct page *p, const char *task)
{
	struct cli *actor = &p->console->actor;

	PQclear(PQexec(actor->db, "BEGIN"));
	if (PQtransactionStatus(actor->db) != PQTRANS_INTRANS) {
		p->is_unanswered = true;
		return;
	}
	PQclear(db_query(actor, "SELECT payonce.resolve($1::bigint, "
	    "'unadopt', 'preview', 'preview')", 1, &task));

	SCOPED_ROWS PGresult *res = db_query(actor, sql_taken_back, 1, &task);

	PQclear(PQexec(actor->db, "ROLLBACK"));
	p->is_unanswered |= res == NULL;
	if (db_text(res, 0, "ids") == NULL)
		return;
	html_put(p, "<p class=\"alarm\">These tasks use its result. Theirs "
	    "will be withheld, and a retry pays for them again:</p>");
	list_withheld(p, db_text(res, 0, "ids"));
}

bool
unadopt_present(struct page *p, const struct shown *t)
{
	const char *params[] = { t->id, t->attempt, t->seen };
	/* This comes first, so that the check covers the id that is shown. */
	SCOPED_ROWS PGresult *res = html_query(p, entered_sql, 1, params);
	SCOPED_ROWS PGresult *since = html_query(p, "SELECT change FROM "
	    "payonce.change_since($1, $2, $3)", 3, params);

	if (db_text(since, 0, "change") != NULL) {
		html_put(p, "<p><a href=\"/task/%s\">Task #%s</a> has changed "
		    "since it was shown: %s.</p>", t->id, t->id,
		    db_text(since, 0, "change"));
		return false;
	}
	if (PQntuples(res) == 0) {
		html_put(p, "<p>Task #%s has no entered id that can be taken "
		    "back.</p>", t->id);
		return false;
	}
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\"><p>"
	    "Task #%s loses the id <code>%s</code>.", t->word, t->id,
	    db_text(res, 0, "remote_request_id"));
	unadopt_describe(p, t->id);
	html_put(p, "</p>");
	preview(p, t->id);
	return true;
}

void
unadopt_outcome(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_taken_back, 1, &task);
	const char *parked = db_text(res, 0, "parked");

	html_put(p, "<p>The order is parked as <a href=\"/?task=%s\">task #%s"
	    "</a>.</p>", parked, parked);
	if (db_text(res, 0, "ids") == NULL)
		return;
	html_put(p, "<p>These tasks were made from the wrong result, so theirs "
	    "are withheld too. Retry them once the order has its own:</p>");
	list_withheld(p, db_text(res, 0, "ids"));
}

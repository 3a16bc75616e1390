/*
 * find.c - looks for tasks among all there are, newest first.
 *
 * The search is in the address, so it can be kept and sent to somebody.  The
 * buttons below the table belong to its form, too, and take the fields along.
 */
#include <string.h>
#include <strings.h>

#include "frontend/console/console.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/task/task.h"
#include "sql/queries.h"

enum { PAGE_ROWS = 50 };
/* find_similar.sql returns one more. */
constexpr int CUSTOMERS_SHOWN = 20;

/* A statement ends after two seconds. */
#define SEARCH_DEPTH	"3000"
#define SPACES		" \t\r\n"

static void
field(struct page *p, const char *name, const char *label, const char *hint)
{
	html_put(p, "<label>%s<input name=\"%s\" value=\"%s\" placeholder=\""
	    "%s\"></label>", label, name, html_field(p, name), hint);
}

static bool
has_filter(const struct page *p)
{
	const struct evkeyval	*f;

	TAILQ_FOREACH(f, &p->form, next)
		if (f->value[0] != '\0' && strcmp(f->key, "word") != 0 &&
		    strcmp(f->key, "before") != 0)
			return true;
	return false;
}

static void
search(struct page *p, const char *status)
{
	const char	*word;
	int		 i;

	html_put(p, "<details%s><summary>Filters</summary><form id=\"search\" "
	    "class=\"search\" action=\"/find\">",
	    has_filter(p) ? " open data-open" : "");
	html_put(p, "<input type=\"hidden\" name=\"word\" value=\"%s\">",
	    html_field(p, "word"));
	field(p, "text", "Text in a prompt or answer", "any");
	field(p, "kind", "Kind", "any");
	html_put(p, "<label>Status<select name=\"status\"><option value=\"\"%s"
	    ">any</option>", status == NULL ? " selected" : "");
	for (i = 0; i < TASK_STATUS_MAX; i++) {
		word = words_status(task_status_name(i));
		html_put(p, status != NULL && strcmp(status, word) == 0 ?
		    "<option selected>%s</option>" : "<option>%s</option>",
		    word);
	}
	html_put(p, "</select></label>");
	field(p, "customer", "Customer", "any");
	field(p, "job", "Job", "any");
	field(p, "since", "Created since (UTC)", "2h, or 2027-01-31 03:00");
	field(p, "until", "Created until (UTC)", "now");
	html_put(p, "<p class=\"buttons\"><button>Find</button> <a href=\"/find"
	    "\">All tasks</a></p></form></details>");
}

static void
task_row(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*status = words_task_status(res, row);
	const char	*job = db_text(res, row, "job_id");
	char		*what = tasks_what(res, row);
	char		 cost[80], title[JOB_NAME_MAX], again[AGAIN_TEXT];

	tasks_cost(res, row, cost, sizeof(cost));
	html_put(p, "<tr><td class=\"time\">");
	bulk_checkbox(p, res, row);
	html_put(p, "<a href=\"/task/%s\">#%s</a></td><td>%s</td><td>"
	    "<span class=\"status %s\">%s</span></td>"
	    "<td class=\"date\">%s</td>", id, id,
	    folder_label(&p->console->reader, db_text(res, row, "kind")),
	    status, status, db_text(res, row, "created_text"));
	html_amount_cell(p, cost, NULL);
	html_put(p, "<td class=\"name\">%s</td><td class=\"name\">",
	    db_text(res, row, "model"));
	html_link(p, "/find?customer=", db_text(res, row, "customer"));
	html_put(p, "</td><td class=\"what\">");
	if (job != NULL)
		html_put(p, "<a href=\"/job/%s\">%s</a> <b>%s</b> ", job,
		    job_name(p, job, title), db_text(res, row, "name"));
	if (db_text(res, row, "decided_by") != NULL &&
	    db_text(res, row, "retried_as") == NULL)
		html_put(p, "Decided by %s: %s",
		    db_text(res, row, "decided_by"),
		    db_text(res, row, "detail"));
	else if (strcmp(status, "parked") == 0 &&
	    db_text(res, row, "prompt") != NULL)
		html_put(p, "%s", db_text(res, row, "prompt"));
	else
		html_put(p, "%s", what);
	if (*tasks_lost_again(res, row, again) != '\0')
		html_put(p, "<br><b class=\"status parked\">%s</b>", again);
	html_put(p, "</td></tr>");
	mem_free(what);
}

static void
suggest(struct page *p, const char *typed, bool has_keys)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_find_similar, 2,
	    (const char *[]){ typed, bool_param(has_keys) });
	int customers = 0;

	if (PQntuples(res) == 0)
		return;
	for (int i = 0; i < PQntuples(res); i++) {
		const bool is_customer = db_bool(res, i, "is_customer");

		if (is_customer && ++customers > CUSTOMERS_SHOWN)
			continue;
		html_put(p, i == 0 ? "<p>Did you mean: " : ", ");
		html_link(p, is_customer ? "/find?customer=" : "/find?word=",
		    db_text(res, i, "name"));
	}
	html_put(p, "</p>");
	if (customers > CUSTOMERS_SHOWN)
		html_put(p, "<p>More customers have that in their names. Type "
		    "a longer part.</p>");
}

static void
nothing_found(struct page *p, const struct task_filter *f)
{
	html_put(p, "<p>No task matches.</p>");
	if (f->word != NULL || f->kind != NULL || f->customer != NULL)
		html_put(p, "<p class=\"dim\">An id, a key, a kind and a "
		    "customer must be given whole, in any letter case.</p>");
	if (f->word != NULL)
		suggest(p, f->word, true);
	else if (f->customer != NULL)
		suggest(p, f->customer, false);
}

static void
found(struct page *p, const PGresult *res, const struct task_filter *f)
{
	const char	*before = f->before;
	const int	 n = PQntuples(res);
	int		 i;

	if (n == 0 && before != NULL)
		html_put(p, "<p>There are no older ones.</p>");
	else if (n == 0)
		nothing_found(p, f);
	html_form(p, "/tasks");
	if (n > 0)
		html_put(p, "<div class=\"stack\"><table><thead><tr><th>Task"
		    "</th><th>Kind</th><th>Status</th><th>Created (UTC)"
		    "</th><th class=\"n\">Cost</th><th>Model</th><th>Customer"
		    "</th><th>What</th></tr></thead><tbody>");
	for (i = 0; i < n && i < PAGE_ROWS; i++)
		task_row(p, res, i);
	if (n > 0)
		html_put(p, "</tbody></table></div>");
	bulk_selection_end(p);
	html_put(p, "<p class=\"buttons\">");
	if (before != NULL)
		html_put(p, "<button form=\"search\">Newest</button>");
	if (n > PAGE_ROWS)
		html_put(p, "<button form=\"search\" name=\"before\" value=\""
		    "%s\">Older</button>", db_text(res, PAGE_ROWS - 1, "id"));
	html_put(p, "</p>");
}

/*
 * The field without surrounding spaces, in place; NULL if nothing else is in
 * it.
 */
static const char *
trimmed(struct page *p, const char *name)
{
	struct evkeyval	*field;

	TAILQ_FOREACH(field, &p->form, next) {
		const char	*start = field->value + strspn(field->value,
				    SPACES);
		size_t		 len = strlen(start);

		if (strcmp(field->key, name) != 0)
			continue;
		while (len > 0 && strchr(SPACES, start[len - 1]) != NULL)
			len--;
		memmove(field->value, start, len);
		field->value[len] = '\0';
	}
	return html_field(p, name);
}

/* Untrimmed, since a stored name may have spaces around it too. */
static const char *
as_typed(const struct page *p, const char *name)
{
	const char	*value = html_field(p, name);

	if (value == NULL || value[strspn(value, SPACES)] == '\0')
		return NULL;
	return value;
}

/* Whether the word is a customer's whole name, in any letter case. */
static bool
is_customer(struct page *p, const char *word)
{
	PGresult	*res = db_try(&p->console->reader, "SELECT FROM "
			    "payonce.find_any_case(NULL, NULL, NULL, $1, NULL, "
			    "NULL, NULL, NULL, 1, true)", 1, &word);
	const bool	 is_found = PQntuples(res) > 0;

	PQclear(res);
	return is_found;
}

/* The number in "Job 9", as the pages call a job; NULL for any other word. */
static const char *
job_number(const char *word)
{
	if (word == NULL || strncasecmp(word, "job ", strlen("job ")) != 0)
		return NULL;
	word += strlen("job ");

	const size_t len = strspn(word, "0123456789");
	return len > 0 && len <= 18 && word[len] == '\0' ? word : NULL;
}

/* A word that names both a task and a customer finds the task, with a link. */
static PGresult *
find_word(struct page *p, const struct task_filter *f, bool *ret_is_both,
    char **ret_fault)
{
	struct cli		*reader = &p->console->reader;
	struct task_filter	 other = *f;
	PGresult		*res;

	*ret_is_both = false;
	if (f->word == NULL || f->customer != NULL || !is_customer(p, f->word))
		return tasks_find(reader, f, ret_fault);
	res = tasks_find(reader, f, ret_fault);
	*ret_is_both = PQntuples(res) > 0;
	if (res == NULL || *ret_is_both)
		return res;
	PQclear(res);
	other.customer = f->word;
	other.word = NULL;
	return tasks_find(reader, &other, ret_fault);
}

int
find_page(struct page *p)
{
	char				 limit[16];
	const struct task_filter	 f = {
		.text = trimmed(p, "text"), .depth = SEARCH_DEPTH,
		.word = as_typed(p, "word"), .kind = trimmed(p, "kind"),
		.status = html_field(p, "status"),
		.customer = as_typed(p, "customer"),
		.job = trimmed(p, "job"), .since = trimmed(p, "since"),
		.until = trimmed(p, "until"),
		.before = html_field(p, "before"), .limit = limit,
		.is_brief = true, .is_any_case = true, .is_utc = true
	};
	PGresult			*res;
	char				*fault;
	bool				 is_both;

	(void)snprintf(limit, sizeof(limit), "%d", PAGE_ROWS);
	res = find_word(p, &f, &is_both, &fault);
	if (res != NULL && PQntuples(res) == 0 && f.job == NULL &&
	    job_number(f.word) != NULL) {
		struct task_filter of_job = f;

		of_job.job = job_number(f.word);
		of_job.word = NULL;
		PQclear(res);
		res = tasks_find(&p->console->reader, &of_job, &fault);
	}
	html_begin(p, "/find", "Find");
	search(p, f.status);
	if (is_both) {
		html_put(p, "<p>There is also a customer ");
		html_link(p, "/find?customer=", f.word);
		html_put(p, ".</p>");
	}
	if (f.text != NULL && PQntuples(res) <= PAGE_ROWS)
		html_put(p, "<p class=\"dim\">Of the tasks that fit the other "
		    "fields, the newest " SEARCH_DEPTH " are searched for "
		    "text. <code>payonce list --search</code> goes further."
		    "</p>");
	if (res != NULL)
		found(p, res, &f);
	else if (fault != NULL)
		html_put(p, "<p class=\"alarm\">The search is invalid: %s.</p>",
		    fault);
	else
		p->is_unanswered = true;
	html_end(p);
	PQclear(res);
	mem_free(fault);
	return fault != NULL ? 400 : 200;
}

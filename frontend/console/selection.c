/*
 * selection.c - the tasks that a form names, each with the attempt that its
 * page has shown.
 */
#include <inttypes.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/console/console.h"
#include "sql/queries.h"

#define FOUND	"found-"

enum { IDS_MAX = 8 << 20 };

static bool
parse_shown(const char *word, size_t len, struct shown *ret)
{
	char text[sizeof(ret->word)];
	int64_t id, attempt, seen = 0;

	if (len >= sizeof(text))
		return false;
	memcpy(text, word, len);
	text[len] = '\0';
	memcpy(ret->word, text, len + 1);

	char *dash = strchr(text, '-');
	if (dash != NULL) {
		*dash = '\0';
		if (num_parse_i64(dash + 1, 1, INT64_MAX, &seen) != 0)
			return false;
	}

	char *dot = strchr(text, '.');
	if (dot == NULL)
		return false;
	*dot = '\0';
	if (num_parse_i64(text, 1, INT64_MAX, &id) != 0)
		return false;
	if (num_parse_i64(dot + 1, 0, INT32_MAX, &attempt) != 0)
		return false;
	(void)snprintf(ret->id, sizeof(ret->id), "%" PRId64, id);
	(void)snprintf(ret->attempt, sizeof(ret->attempt), "%d", (int)attempt);
	(void)snprintf(ret->seen, sizeof(ret->seen), "%" PRId64, seen);
	return true;
}

/* The tasks that this field names, separated by spaces. */
static const char *
words_of(const struct evkeyval *field, bool is_found)
{
	if (!is_found)
		return text_if(strcmp(field->key, "id") == 0, field->value);
	if (strncmp(field->key, FOUND, strlen(FOUND)) != 0)
		return "";
	return text_if(field->value[0] != '\0', field->key + strlen(FOUND));
}

/* Each task has one dot. */
static size_t
count_most(const struct page *p, bool is_found)
{
	const struct evkeyval	*field;
	size_t			 count = 0;

	TAILQ_FOREACH(field, &p->form, next)
		for (const char *c = words_of(field, is_found); *c != '\0'; c++)
			count += *c == '.';
	return count;
}

/*
 * A task whose id at the provider was entered is there, and paid.  No decision
 * about the rest of its group buys it again.
 */
static bool
has_entered_id(const struct page *p, const struct shown *task)
{
	char name[sizeof(FOUND) + sizeof(task->word)];

	(void)snprintf(name, sizeof(name), FOUND "%s", task->word);
	return html_field(p, name) != NULL;
}

static bool
read_field(const struct page *p, const struct evkeyval *field, bool is_found,
    struct selection *s)
{
	const char	*word = words_of(field, is_found);

	while (*word != '\0') {
		const size_t	 len = strcspn(word, " ");
		struct shown	 task = { .request_id = NULL };

		if (!parse_shown(word, len, &task))
			return false;
		if (is_found)
			task.request_id = field->value;
		if (is_found || !has_entered_id(p, &task))
			s->tasks[s->count++] = task;
		else
			s->entered++;
		word += len;
		word += strspn(word, " ");
	}
	return true;
}

static bool
write_arrays(struct selection *s)
{
	buf_putc(&s->ids, '{');
	buf_putc(&s->attempts, '{');
	buf_putc(&s->seen, '{');
	for (size_t i = 0; i < s->count; i++) {
		const char *comma = text_if(i > 0, ",");

		buf_printf(&s->ids, "%s%s", comma, s->tasks[i].id);
		buf_printf(&s->attempts, "%s%s", comma, s->tasks[i].attempt);
		buf_printf(&s->seen, "%s%s", comma, s->tasks[i].seen);
	}
	buf_putc(&s->ids, '}');
	buf_putc(&s->attempts, '}');
	buf_putc(&s->seen, '}');
	return buf_status(&s->ids) == 0 && buf_status(&s->attempts) == 0 &&
	    buf_status(&s->seen) == 0;
}

bool
selection_read(struct page *p, bool is_found, struct selection *ret)
{
	const size_t most = count_most(p, is_found);
	const struct evkeyval *field;

	*ret = (struct selection){
		.tasks = mem_alloc((most + 1) * sizeof(*ret->tasks)),
		.ids.max = IDS_MAX,
		.attempts.max = IDS_MAX,
		.seen.max = IDS_MAX
	};
	TAILQ_FOREACH(field, &p->form, next)
		if (!read_field(p, field, is_found, ret))
			return false;
	if (!write_arrays(ret))
		p->is_short = true;
	return !p->is_short;
}

void
selection_done(struct selection *s)
{
	mem_free(s->tasks);
	buf_done(&s->ids);
	buf_done(&s->attempts);
	buf_done(&s->seen);
}

char *
selection_check(struct page *p, const struct selection *s, const char *action)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_selection_check, 4,
	    (const char *[]){ buf_text(&s->ids), buf_text(&s->attempts),
	    buf_text(&s->seen), action });

	if (PQntuples(res) > 1) {
		html_put(p, "<p>These have changed since they were shown, and "
		    "are left out:</p><ul>");
		for (int i = 1; i < PQntuples(res); i++)
			html_task_note(p, db_text(res, i, "id"),
			    db_text(res, i, "why"));
		html_put(p, "</ul>");
	}
	if (res == NULL || db_text(res, 0, "ids") == NULL)
		return NULL;
	return mem_strdup(db_text(res, 0, "ids"));
}

bool
selection_has_own_ids(struct page *p, const struct selection *s,
    bool is_listing)
{
	SCOPED_BUF struct buf json = { .max = IDS_MAX };

	jout_object(&json, NULL);
	for (size_t i = 0; i < s->count; i++)
		jout_string(&json, s->tasks[i].id, s->tasks[i].request_id);
	jout_end_object(&json);
	p->is_short |= buf_status(&json) != 0;

	SCOPED_ROWS PGresult *res = html_query(p, "SELECT * FROM payonce."
	    "entered_id_faults($1)", 1, (const char *[]){ buf_text(&json) });

	if (is_listing && PQntuples(res) > 0) {
		html_put(p, "<p class=\"alarm\">A request belongs to one task. "
		    "Go back, and correct these ids:</p><ul>");
		for (int i = 0; i < PQntuples(res); i++)
			html_task_note(p, db_text(res, i, "task_id"),
			    db_text(res, i, "fault"));
		html_put(p, "</ul>");
	}
	return res != NULL && PQntuples(res) == 0;
}

void
selection_checkbox(struct page *p, const PGresult *res, int row, bool is_ticked)
{
	const char *id = db_text(res, row, "id");

	if (p->account->is_reader)
		return;
	/* A browser would restore the ticks by position; see selection.js. */
	html_put(p, "<input type=\"checkbox\" name=\"id\" value=\"%s\"%s "
	    "autocomplete=\"off\" aria-label=\"Select task %s\"> ",
	    db_text(res, row, "form_word"), text_if(is_ticked, " checked"), id);
}

void
selection_fold(struct page *p, int more, bool is_open)
{
	html_put(p, "</tbody></table><details%s><summary>%d more task%s"
	    "</summary><table><tbody>", text_if(is_open, " open data-open"),
	    more, plural_s(more));
}

void
selection_describe(struct page *p, const PGresult *res, int row)
{
	const char *customer = db_text(res, row, "customer");
	const char *unwanted = db_text(res, row, "unwanted");
	char rows[ROWS_TEXT], again[AGAIN_TEXT];

	words_batch_rows(res, row, rows);
	html_put(p, "<td class=\"what\">%s",
	    text_filled_or(rows, db_text(res, row, "prompt")));
	if (customer != NULL)
		html_put(p, "<br><span class=\"dim\">Customer: %s</span>",
		    customer);
	if (*tasks_lost_again(res, row, again) != '\0')
		html_put(p, "<br><b class=\"status parked\">%s</b>", again);
	if (unwanted != NULL)
		html_put(p, "<br><b class=\"status parked\">It was %s, so its "
		    "result is no longer needed.</b>", unwanted);
	html_put(p, "</td>");
}

static void
put_task(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*status = words_status(db_text(res, row, "status"));

	html_put(p, "<tr><td class=\"name\"><a href=\"/task/%s\">#%s</a> %s "
	    "<b>%s</b>", id, id,
	    folder_label(&p->console->reader, db_text(res, row, "kind")),
	    db_text(res, row, "name"));
	if (db_text(res, row, "fallback_for") != NULL)
		html_put(p, "<br><span class=\"dim\">bought only instead of %s"
		    "</span>", db_text(res, row, "fallback_for"));
	html_put(p, "</td>");
	selection_describe(p, res, row);
	html_put(p, "<td>");
	html_status(p, status);
	html_put(p, "</td>");
	if (db_text(res, row, "cost") != NULL)
		html_money_cell(p, res, row, "cost", NULL);
	else if (db_bool(res, row, "is_local"))
		html_amount_cell(p, "local, free", NULL);
	else
		html_amount_cell(p, "no known price", NULL);
	html_put(p, "</tr>");
}

void
selection_list(struct page *p, const char *ids, bool is_retry)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_selection_list, 2,
	    (const char *[]){ ids, bool_param(is_retry) });
	const int listed = PQntuples(res);
	bool is_open = false;

	if (listed == 0)
		return;
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\">",
	    db_text(res, 0, "attempts"));
	html_put(p, "<div class=\"stack listed\"><table><thead><tr><th>Task"
	    "</th><th>What</th><th>Status</th><th class=\"n\">Amount</th></tr>"
	    "</thead><tbody>");
	for (int i = FIRST_ROWS; i < listed; i++)
		is_open |= db_i64(res, i, "paid_attempts", 0) > 1;
	for (int i = 0; i < listed; i++) {
		if (i == FIRST_ROWS)
			selection_fold(p, listed - i, is_open);
		put_task(p, res, i);
	}
	html_put(p, "</tbody></table>");
	if (listed > FIRST_ROWS)
		html_put(p, "</details>");
	html_put(p, "</div>");

	const int more = (int)db_i64(res, 0, "total", 0) - listed;
	if (more > 0)
		html_put(p, "<p>And %d more.</p>", more);
}

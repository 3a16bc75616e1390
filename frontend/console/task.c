/*
 * task.c - one task: its story, its money, its files.
 */
#include <sys/stat.h>

#include <string.h>

#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/paths.h"
#include "frontend/lib/report/pending.h"
#include "frontend/console/console.h"
#include "frontend/lib/server/download.h"
#include "frontend/lib/server/service.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/lib/report/causes.h"
#include "common/text.h"
#include "sql/queries.h"

static const char	events_sql[] =
    "SELECT e.from_status::text AS from_status, e.to_status::text AS "
    "to_status, e.reason, e.detail, coalesce(e.host, e.actor) AS who, "
    "to_char(e.at, 'YYYY-MM-DD HH24:MI:SS') AS time "
    "FROM payonce.task_event e WHERE e.task_id = "
    "$1::bigint ORDER BY e.id LIMIT 500";

static const char	files_sql[] =
    "SELECT a.n - 1 AS n, a.file->>'path' AS path, a.file->>'type' AS type, "
    "a.file->>'store_url' AS store_url, a.file->>'error' AS error, "
    "coalesce((SELECT e.host FROM payonce.task_event e WHERE e.task_id = t.id "
    "AND e.to_status = 'SUCCEEDED' LIMIT 1), 'another host') AS host FROM "
    "payonce.generation_task t, jsonb_array_elements(CASE jsonb_typeof("
    "t.result->'artifacts') WHEN 'array' THEN t.result->'artifacts' END) "
    "WITH ORDINALITY a(file, n) WHERE t.id = $1::bigint ORDER BY a.n "
    "LIMIT 100";

static void
fact(struct page *p, const char *name, const char *text)
{
	if (text != NULL && text[0] != '\0')
		html_put(p, "<dt>%s</dt><dd>%s</dd>", name, text);
}

static void
fact_link(struct page *p, const char *name, const char *prefix,
    const char *value)
{
	if (value == NULL)
		return;
	html_put(p, "<dt>%s</dt><dd>", name);
	html_link(p, prefix, value);
	html_put(p, "</dd>");
}

static void
fact_job(struct page *p, const char *job)
{
	char	 name[JOB_NAME_MAX];

	if (job != NULL)
		html_put(p, "<dt>Part of</dt><dd><a href=\"/job/%s\">%s</a>"
		    "</dd>", job, job_name(p, job, name));
}

static void
fact_pending(struct page *p, const char *id)
{
	char	*why = pending_explain_task(&p->console->reader, id);

	fact(p, "Now", why);
	mem_free(why);
}

/* "clip (submitted)", or "#7 (submitted)" for a task that is no step. */
static void
put_relative(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*step = db_text(res, row, "step");
	const char	*status = words_task_status(res, row);

	if (step != NULL)
		html_put(p, "<a href=\"/task/%s\">%s</a>", id, step);
	else
		html_put(p, "<a href=\"/task/%s\">#%s</a>", id, id);
	html_put(p, " (<b class=\"status %s\">%s</b>)", status, status);
}

static int
count_unlisted(const PGresult *res)
{
	if (PQntuples(res) == 0)
		return 0;
	return (int)db_i64(res, 0, "total", 0) - PQntuples(res);
}

bool
task_awaited(struct page *p, const char *id, const char *lead)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_task_awaited, 1, &id);

	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "%s", i == 0 ? lead : ", ");
		put_relative(p, res, i);
	}
	if (count_unlisted(res) > 0)
		html_put(p, " and %d more", count_unlisted(res));
	return PQntuples(res) > 0;
}

void
task_fell_back(struct page *p, const PGresult *res, int row)
{
	const char *fallback = db_text(res, row, "fell_back_to");

	if (fallback != NULL)
		html_put(p, "<p class=\"why\">Its fallback, <a href=\"/task/%s"
		    "\">%s</a>, %s.</p>", fallback,
		    db_text(res, row, "fallback"),
		    words_fallback(db_text(res, row, "fallback_status")));
}

static void
relatives(struct page *p, const char *id)
{
	PGresult	*res = html_query(p, sql_task_relatives, 1, &id);

	for (int i = 0; i < PQntuples(res); i++) {
		html_put(p, "<dt>%s</dt><dd>", db_text(res, i, "how"));
		put_relative(p, res, i);
		html_put(p, "</dd>");
	}
	if (count_unlisted(res) > 0)
		html_put(p, "<dt>Depends on</dt><dd>%d more</dd>",
		    count_unlisted(res));
	PQclear(res);
}

static void
actions(struct page *p, const PGresult *res)
{
	const char	*status = db_text(res, 0, "status");
	const char	*id = db_text(res, 0, "id");
	const bool	 can_retry = db_bool(res, 0, "can_retry");

	html_form(p, "/tasks");
	html_put(p, "<input type=\"hidden\" name=\"id\" value=\"%s\">",
	    db_text(res, 0, "form_word"));
	bulk_buttons(p, can_retry ? "Retry" : NULL, words_is_ended(status) ?
	    NULL : "Cancel");
	html_put(p, "</form>");
	if (db_text(res, 0, "result") != NULL)
		html_put(p, "<a href=\"/file/%s/result\" download=\"%s.json\">"
		    "Download the response</a>", id, id);
}

static void
facts(struct page *p, const PGresult *res)
{
	const char	*status = db_text(res, 0, "status");
	const char	*words = words_reason(status, db_text(res, 0,
			    "reason"));
	const char	*billed = db_text(res, 0, "cost_actual");
	const char	*cost = billed != NULL ? billed : words_guess(
			    db_text(res, 0, "reason"), db_text(res, 0,
			    "cost_estimated"));
	/* For a step that fell back, its fallback's page has the advice. */
	const char	*cause = db_text(res, 0, "fell_back_to") == NULL ?
			    db_text(res, 0, "cause") : NULL;
	int64_t		 left = db_i64(res, 0, "left_s", 0);
	char		 span[32], compared[COMPARISON_MAX], again[AGAIN_TEXT];

	html_put(p, "<section class=\"card\"><p class=\"big\"><span class="
	    "\"status %s\">%s</span></p><p>%s %s</p><p>%s</p>",
	    words_task_status(res, 0), words_task_status(res, 0),
	    words != NULL ? words : db_text(res, 0, "reason"),
	    cause_find(cause)->explanation,
	    db_text(res, 0, "detail"));
	task_fell_back(p, res, 0);
	html_put(p, "<dl>");
	words_span(left, span, sizeof(span));
	if (strcmp(status, "PENDING") == 0)
		fact_pending(p, db_text(res, 0, "id"));
	fact(p, "Last error", db_text(res, 0, "last_error"));
	fact(p, "Reported", db_text(res, 0, "replied"));
	if (db_bool(res, 0, "is_id_unconfirmed") && !p->account->is_reader)
		html_put(p, "<dt>Entered id</dt><dd>No poll has confirmed it. "
		    "<a href=\"/?task=%s\">Correct it</a></dd>",
		    db_text(res, 0, "id"));
	fact(p, "Done in about", left > 0 ? span : NULL);
	if (*comparison_of_task(&p->console->reader, db_text(res, 0, "id"),
	    compared) != '\0') {
		fact(p, "Cost", compared);
	} else if (cost != NULL) {
		html_put(p, "<dt>Cost</dt><dd>");
		html_money(p, cost, db_text(res, 0, "currency"));
		html_put(p, " %s</dd>", billed != NULL ? "billed" :
		    words_unbilled(db_text(res, 0, "status")));
	}
	fact(p, "All attempts", tasks_lost_again(res, 0, again));
	fact(p, "Vendor", db_text(res, 0, "vendor"));
	fact(p, "Model", db_text(res, 0, "vendor_model"));
	fact(p, "At the provider", db_text(res, 0, "remote_request_id"));
	fact(p, "HTTP request id", db_text(res, 0, "trace_id"));
	fact_link(p, "Customer", "/find?customer=",
	    db_text(res, 0, "customer"));
	fact_job(p, db_text(res, 0, "job_id"));
	fact(p, "Name", db_text(res, 0, "name"));
	relatives(p, db_text(res, 0, "id"));
	fact(p, "Created (UTC)", db_text(res, 0, "created"));
	html_put(p, "</dl>");
	actions(p, res);
	amount_buttons(p, db_text(res, 0, "id"));
	unadopt_button(p, db_text(res, 0, "id"));
	if (strcmp(status, "OUTCOME_UNKNOWN") == 0)
		html_put(p, "<p><a href=\"/?task=%s\">Resolve it</a></p>",
		    db_text(res, 0, "id"));
	html_put(p, "</section>");
}

static bool
is_here(const struct page *p, const char *path)
{
	struct stat	 st;
	int		 fd = service_open_file(p->console->files, path, &st);
	bool		 is_open = fd != -1;

	fd_close(&fd);
	return is_open;
}

bool
task_media(struct page *p, const char *id, const char *n, const char *path,
    const char *type)
{
	const char	*tag = download_tag(type);

	if (path == NULL || !is_here(p, path))
		return false;
	if (text_is_same(tag, "img"))
		html_put(p, "<a href=\"/file/%s/%s\"><img src=\"/file/%s/%s\" "
		    "loading=\"lazy\" alt=\"Result %s of task %s\"></a>", id, n,
		    id, n, n, id);
	else if (tag != NULL)
		html_put(p, "<%s controls preload=\"metadata\" src=\"/file/%s/"
		    "%s\"></%s>", tag, id, n, tag);
	return true;
}

/* The files of another host are named, and no picture stays broken. */
static void
files(struct page *p, const PGresult *res, const char *id)
{
	html_put(p, "<section class=\"files\">");
	for (int i = 0; i < PQntuples(res); i++) {
		const char	*path = db_text(res, i, "path");
		const char	*n = db_text(res, i, "n");

		html_put(p, "<figure>");
		if (task_media(p, id, n, path, db_text(res, i, "type")))
			html_put(p, "<figcaption><a href=\"/file/%s/%s\" "
			    "download>Download</a> ", id, n);
		else if (path != NULL)
			html_put(p, "<figcaption>on %s: ", db_text(res, i,
			    "host"));
		else
			html_put(p, "<figcaption>");
		html_put(p, "%s%s %s</figcaption></figure>", path, db_text(res,
		    i, "error"), db_text(res, i, "store_url"));
	}
	html_put(p, "</section>");
}

static void
story(struct page *p, const PGresult *res, const char *id)
{
	const char	*reason, *detail;
	int		 i;

	html_put(p, "<section><h2>History</h2>");
	timeline_task(p, id);
	html_put(p, "<div class=\"stack\"><table><thead><tr><th>Time "
	    "(UTC)</th><th>What happened</th><th>Where, or who</th></tr>"
	    "</thead><tbody>");
	for (i = 0; i < PQntuples(res); i++) {
		reason = db_text(res, i, "reason");
		detail = db_text(res, i, "detail");
		html_put(p, "<tr><td class=\"time\">%s</td><td class=\"what\">"
		    "%s%s%s</td><td class=\"name\">%s</td></tr>",
		    db_text(res, i, "time"),
		    story_sentence(db_text(res, i, "from_status"),
		    db_text(res, i, "to_status"), reason),
		    detail != NULL ? ": " : "", detail,
		    folder_label(&p->console->reader, db_text(res, i, "who")));
	}
	html_put(p, "</tbody></table></div></section>");
}

static void
past(struct page *p, const PGresult *res)
{
	const char	*billed, *note;
	int		 i;

	if (PQntuples(res) == 0)
		return;
	html_put(p, "<section><h2>Attempts before this one</h2><ul>");
	for (i = 0; i < PQntuples(res); i++) {
		billed = db_text(res, i, "cost_actual");
		note = db_text(res, i, "note");
		html_put(p, "<li>Attempt %s, ended by %s (%s)%s%s",
		    db_text(res, i, "attempt"), db_text(res, i,
		    "superseded_by"), db_text(res, i, "action"),
		    note != NULL ? ", " : "", note);
		if (db_bool(res, i, "is_counted")) {
			html_put(p, ": ");
			html_money(p, billed != NULL ? billed : db_text(res, i,
			    "cost_estimated"), db_text(res, i, "currency"));
			html_put(p, billed != NULL ? " billed" :
			    " may have been billed");
		}
		html_put(p, "</li>");
	}
	html_put(p, "</ul></section>");
}

static void
folded(struct page *p, const char *name, const char *text)
{
	if (text != NULL)
		html_put(p, "<details data-key=\"%s\"><summary>%s</summary>"
		    "<pre>%s</pre></details>", name, name, text);
}

int
task_page(struct page *p)
{
	const char	*id = p->path;
	const char	*params[] = { id };
	PGresult	*res = NULL, *part = NULL;
	int64_t		 n;
	char		 title[128];

	if (num_parse_i64(id, 1, INT64_MAX, &n) != 0 ||
	    (res = html_query(p, sql_task_page, 1, params)) == NULL ||
	    PQntuples(res) == 0) {
		PQclear(res);
		html_begin(p, "",
		    p->is_unanswered ? "Task" : "There is no such task");
		html_end(p);
		return 404;
	}
	(void)snprintf(title, sizeof(title), "Task %s: %.80s", id,
	    folder_label(&p->console->reader, db_text(res, 0, "kind")));
	html_begin(p, "", title);
	html_put(p, "<p class=\"prompt\">%s</p>", db_text(res, 0, "prompt"));
	if (db_text(res, 0, "answer")[0] != '\0')
		html_put(p, "<pre class=\"answer\">%s</pre>", db_text(res, 0,
		    "answer"));
	facts(p, res);
	part = html_query(p, files_sql, 1, params);
	paths_locate_lines(p->console->conf, part, "path");
	if (part != NULL)
		files(p, part, id);
	PQclear(part);
	if ((part = html_query(p, events_sql, 1, params)) != NULL)
		story(p, part, id);
	PQclear(part);
	if ((part = html_query(p, sql_task_attempts, 1, params)) != NULL)
		past(p, part);
	PQclear(part);
	folded(p, "Dedupe key", db_text(res, 0, "dedupe_key"));
	folded(p, "Input", db_text(res, 0, "input"));
	folded(p, "Result", db_text(res, 0, "result"));
	PQclear(res);
	html_end(p);
	return 200;
}

/* The response as the row has it, or the file that it was moved to. */
static const char	response_sql[] =
    "SELECT result AS text, CASE jsonb_typeof(result->'output') WHEN 'string' "
    "THEN payonce.response_file(result->'output', id) END AS path, "
    "id || '.json' AS filename FROM payonce.generation_task "
    "WHERE id = $1::bigint";

static const char	file_sql[] =
    "SELECT a->>'path' AS path, a->>'type' AS type, concat(coalesce((SELECT "
    "name FROM payonce.job_task WHERE task_id = t.id), t.id::text), '~' || "
    "nullif($2::int + 1, 1), substring(a->>'path' FROM '[.]\\w+$')) AS "
    "filename FROM payonce.generation_task t, coalesce(t.result->'artifacts'->"
    "$2::int) a WHERE t.id = $1::bigint";

static int
send_file(struct page *p, const PGresult *res)
{
	const char	*path = db_text(res, 0, "path");
	const char	*text = db_optional(res, 0, "text");
	struct stat	 st;
	int		 fd = path == NULL ? -1 :
			    service_open_file(p->console->files, path, &st);

	if (fd != -1) {
		/* A job's page is refreshed, but its results never change. */
		(void)evhttp_remove_header(p->headers, "Cache-Control");
		(void)evhttp_add_header(p->headers, "Cache-Control",
		    "private, max-age=60");
		return download_prepare(p->request_headers, p->headers, p->out,
		    fd, db_optional(res, 0, "type"),
		    db_text(res, 0, "filename"));
	}
	if (path != NULL)
		(void)snprintf(p->missing, sizeof(p->missing), "%.*s",
		    (int)strcspn(p->path, "/"), p->path);
	if (text == NULL)
		return 404;
	(void)evhttp_remove_header(p->headers, "Content-Type");
	(void)evhttp_add_header(p->headers, "Content-Type", "application/json");
	p->is_short = evbuffer_add(p->out, text, strlen(text)) != 0;
	return 200;
}

/* /file/42/0: the first artifact of task 42; /file/42/result: its JSON. */
int
task_file(struct page *p)
{
	char		 id[48], *which = id;
	PGresult	*res = NULL;
	int64_t		 n;
	int		 status;

	(void)strlcpy(id, p->path, sizeof(id));
	(void)strsep(&which, "/");
	if (which != NULL && num_parse_i64(id, 1, INT64_MAX, &n) == 0) {
		const char	*params[] = { id, which };

		if (strcmp(which, "result") == 0)
			res = html_query(p, response_sql, 1, params);
		else if (num_parse_i64(which, 0, 9999, &n) == 0)
			res = html_query(p, file_sql, 2, params);
	}
	if ((status = PQntuples(res) == 1 ? send_file(p, res) : 404) == 404) {
		html_begin(p, "", "No such file here, or it was purged");
		html_end(p);
	}
	PQclear(res);
	return status;
}

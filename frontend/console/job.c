/*
 * job.c - the list of jobs and batches, and one job as a grid of its results.
 */
#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { PAGE_TILES = 60, PAGE_JOBS = 30 };

/* A job that has not failed has no need of the steps that have. */
static const char	state_sql[] =
    "SELECT s.*, s.status = 'RUNNING' AND EXISTS (SELECT FROM "
    "payonce.stopped_job WHERE job_id = $1) AS is_stopped, "
    "EXISTS (SELECT FROM payonce.job_task WHERE job_id = $1 AND status IN "
    "('FAILED', 'CANCELED') AND payonce.can_retry(task_id)) AS can_retry "
    "FROM (SELECT nullif(payonce.combined_status(array_agg(DISTINCT "
    "effective_status)), CASE WHEN count(fault) > 0 THEN 'SUCCEEDED' END) AS "
    "status, count(*) FILTER (WHERE effective_status = 'FAILED') AS required "
    "FROM payonce.job_task WHERE job_id = $1) s";

static const char	files_sql[] =
    "SELECT a.n - 1 AS n, a.file->>'path' AS path, a.file->>'type' AS type, "
    "a.file->>'error' AS error "
    "FROM payonce.generation_task t, jsonb_array_elements(t.result->"
    "'artifacts') WITH ORDINALITY a(file, n) WHERE t.id = $1 AND a.n > 1 "
    "ORDER BY a.n LIMIT 99";

static const char *
page_number(const struct page *p, int64_t *ret)
{
	const char *text = html_field(p, "page");

	*ret = 1;
	if (text == NULL || num_parse_i64(text, 1, 1000000, ret) != 0)
		return "1";
	return text;
}

static void
pager(struct page *p, int page, bool has_more, const char *status)
{
	html_put(p, "<p class=\"buttons\">");
	if (page > 1)
		html_put(p, "<a href=\"?status=%s&amp;page=%d\">Previous</a>",
		    status, page - 1);
	if (has_more)
		html_put(p, "<a href=\"?status=%s&amp;page=%d\">Next</a>",
		    status, page + 1);
	html_put(p, "</p>");
}

const char *
job_name(struct page *p, const char *job, char ret[JOB_NAME_MAX])
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_job_name, 1, &job);

	if (PQntuples(res) > 0 && db_text(res, 0, "name") != NULL)
		(void)strlcpy(ret, db_text(res, 0, "name"), JOB_NAME_MAX);
	else
		(void)snprintf(ret, JOB_NAME_MAX, "Job %s", job);
	ret[text_valid_len(ret, strlen(ret))] = '\0';
	return ret;
}

/* NULL for a batch that has ended with unusable answers. */
static const char *
job_status(const PGresult *res, int row)
{
	const char *status = db_text(res, row, "status");

	if (db_bool(res, row, "is_stopped"))
		return "stopped";
	return status != NULL ? words_status(status) : NULL;
}

static void
job_row(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*customer = db_text(res, row, "customer");
	char		 name[JOB_NAME_MAX];

	html_put(p, "<tr><th><a href=\"/job/%s\">%s</a></th><td>", id,
	    job_name(p, id, name));
	html_status(p, job_status(res, row));
	html_put(p, "</td><td class=\"status failed\">%s</td><td>%s of %s done"
	    "</td>"
	    "<td class=\"time\">%s UTC</td><td class=\"what\">",
	    db_text(res, row, "failed"), db_text(res, row, "done"),
	    db_text(res, row, "total"), db_text(res, row, "created"));
	if (customer != NULL)
		html_put(p, "Customer: %s<br>", customer);
	html_put(p, "<span class=\"dim\">%s</span></td></tr>",
	    db_text(res, row, "dedupe_key"));
}

int
jobs_page(struct page *p)
{
	int64_t page;
	const char *number = page_number(p, &page);
	SCOPED_ROWS PGresult *res = html_query(p, sql_job_list, 1, &number);

	html_begin(p, "/jobs", "Jobs and batches");
	if (res != NULL && PQntuples(res) == 0)
		html_put(p, "<p>None yet. <code>payonce batch</code> and <code>"
		    "payonce job</code> create them.</p>");
	html_put(p, "<div class=\"stack\"><table><thead><tr><th>Job</th><th>"
	    "Status</th><th>Problems</th><th>Progress</th><th>Created</th><th>"
	    "Customer and key</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res) && i < PAGE_JOBS; i++)
		job_row(p, res, i);
	html_put(p, "</tbody></table></div>");
	pager(p, (int)page, PQntuples(res) > PAGE_JOBS, "");
	html_end(p);
	return 200;
}

static void
figure(struct page *p, int64_t count, const char *status)
{
	if (count > 0)
		html_put(p, "<a href=\"?status=%s\"><b class=\"status %s\">%d"
		    "</b><span>%s</span></a>", status, status, (int)count,
		    text_filled_or(status, "in all"));
}

static void
vendor_batches(struct page *p, const char *job)
{
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT carrier, open_rows, "
	    "total_rows, amount, currency, status::text, "
	    "coalesce(last_error, detail, progress_note) AS note "
	    "FROM payonce.vendor_batch_status WHERE is_open AND job_id = $1 "
	    "ORDER BY 1 LIMIT 20", 1, &job);

	for (int i = 0; i < PQntuples(res); i++) {
		const char *id = db_text(res, i, "carrier");
		const char *note = db_text(res, i, "note");
		const char *amount = db_text(res, i, "amount");
		char money[80] = "";

		if (amount != NULL)
			words_money(amount, db_text(res, i, "currency"), money,
			    sizeof(money));
		html_put(p, "<p><a href=\"/task/%s\">Vendor batch %s</a>: %s, "
		    "%s of %s rows open%s%s%s%s</p>", id, id,
		    words_status(db_text(res, i, "status")),
		    db_text(res, i, "open_rows"), db_text(res, i, "total_rows"),
		    text_if(amount != NULL, ", about "), money,
		    text_if(note != NULL, "; "), note);
	}
}

static void
put_customer(struct page *p, const char *job)
{
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT string_agg(DISTINCT "
	    "customer, ', ') AS customer FROM payonce.generation_task "
	    "WHERE job_id = $1", 1, &job);

	if (db_text(res, 0, "customer") != NULL)
		html_put(p, "<p>Customer: %s</p>", db_text(res, 0, "customer"));
}

/* The keys of batches and runs are ours, and their titles have the names. */
static void
put_key(struct page *p, const char *job)
{
	SCOPED_ROWS PGresult *res = html_query(p, "SELECT dedupe_key FROM "
	    "payonce.job WHERE id = $1 AND dedupe_key !~ "
	    "'^(batch|payonce-run) '", 1, &job);

	if (PQntuples(res) > 0)
		html_put(p, "<p>Key of the order: <code>%s</code></p>",
		    db_text(res, 0, "dedupe_key"));
}

/* A cancel also reaches parked and replaced steps, which g does not count. */
static bool
can_cancel(struct page *p, const char *job, const struct progress *g)
{
	if (g->open > 0)
		return true;

	SCOPED_ROWS PGresult *res = html_query(p, sql_chosen_tasks, 3,
	    (const char *[]){ NULL, job, "cancel" });
	return db_i64(res, 0, "n", 0) > 0;
}

static void
put_failures(struct page *p, const struct progress *g, const PGresult *state)
{
	int64_t spared = g->failed - db_i64(state, 0, "required", 0);

	if (spared < 0 || text_is_same(db_text(state, 0, "status"), "FAILED"))
		spared = 0;
	figure(p, g->failed - spared, "failed");
	if (spared > 0)
		html_put(p, "<a href=\"?status=failed\"><b class=\"status\">%d"
		    "</b><span>failed, not required</span></a>", (int)spared);
}

static void
summary(struct page *p, const char *job, const struct progress *g,
    const PGresult *state, bool is_run)
{
	SCOPED_TEXT char *money = job_money(&p->console->reader, job);
	char sums[COMPARISON_MAX];

	put_customer(p, job);
	put_key(p, job);
	html_put(p, "<section class=\"card\">");
	if (job_status(state, 0) != NULL) {
		html_put(p, "<p class=\"big\">");
		html_status(p, job_status(state, 0));
		html_put(p, "</p>");
	}
	html_put(p, "<div class=\"figures\">");
	put_failures(p, g, state);
	figure(p, g->unusable, "unusable");
	figure(p, g->parked, "parked");
	figure(p, g->canceled, "canceled");
	figure(p, g->done, "succeeded");
	figure(p, g->total, "");
	html_put(p, "</div><p>%s</p>", money);
	if (*comparison_of_job(&p->console->reader, job, sums) != '\0')
		html_put(p, "<p>%s</p>", sums);
	html_put(p, "<p>%s</p><p class=\"alarm\">%s</p>",
	    text_if(g->open > 0, g->counts), g->obstacle);
	live_errors(p, progress_errors(g));
	if (is_run)
		run_savings(p, job);
	else
		vendor_batches(p, job);
	html_form(p, "/tasks");
	html_put(p, "<input type=\"hidden\" name=\"job\" value=\"%s\">", job);

	const bool can_retry = !is_run && db_bool(state, 0, "can_retry");
	bulk_buttons(p, can_retry ? "Retry all failed and canceled" : NULL,
	    can_cancel(p, job, g) ? "Cancel the rest" : NULL);
	if (g->parked > 0)
		html_put(p, "<p><a href=\"/?job=%s\">Resolve parked tasks</a>"
		    "</p>", job);
	html_put(p, "</form></section>");
}

static void
file_link(struct page *p, const char *id, const char *n, bool is_here,
    const char *error)
{
	if (is_here)
		html_put(p, "<a href=\"/file/%s/%s\" download>Download</a>", id,
		    n);
	else if (error != NULL)
		html_put(p, "<a href=\"/task/%s\">A file that could not be "
		    "downloaded</a>", id);
	else
		html_put(p, "<a href=\"/task/%s\">A file that is not on this "
		    "host</a>", id);
}

/* Each file after the first has a tile of its own. */
static void
further_tiles(struct page *p, const PGresult *tiles, int row)
{
	const char *id = db_text(tiles, row, "id");
	const char *name = db_text(tiles, row, "name");
	SCOPED_ROWS PGresult *res = html_query(p, files_sql, 1, &id);

	for (int i = 0; i < PQntuples(res); i++) {
		const char *n = db_text(res, i, "n");

		html_put(p, "<figure data-key=\"%s.%s\">", id, n);
		bool is_here = task_media(p, id, n, db_text(res, i, "path"),
		    db_text(res, i, "type"));
		html_put(p, "<figcaption><p><a href=\"/task/%s\"><b>%s%s</b>"
		    "</a></p><p class=\"dim\">file %d of %s</p>", id,
		    text_if(name == NULL, "#"), text_or(name, id), i + 2,
		    db_text(tiles, row, "files"));
		file_link(p, id, n, is_here, db_text(res, i, "error"));
		html_put(p, "</figcaption></figure>");
	}
}

static void
put_vendor(struct page *p, const PGresult *res, int row)
{
	const char *vendor = db_text(res, row, "vendor");
	const char *model = db_text(res, row, "vendor_model");

	html_put(p, "<p class=\"dim\">%s%s%s</p>", vendor,
	    text_if(vendor != NULL && model != NULL, ", "), model);
}

static void
put_why(struct page *p, const PGresult *res, int row)
{
	const char *id = db_text(res, row, "id");
	const char *status = db_text(res, row, "status");
	bool is_said = strcmp(status, "SUCCEEDED") == 0;

	html_put(p, "<p class=\"why\">");
	if (strcmp(status, "WAITING") == 0) {
		(void)task_awaited(p, id, "waits for ");
		is_said = true;
	} else if (text_is_same(db_text(res, row, "reason"), "parent_failed")) {
		is_said = task_awaited(p, id, "needed ");
	}
	if (!is_said)
		html_put(p, "%s", db_text(res, row, "why"));
	html_put(p, "</p>");
}

static void
tile(struct page *p, const PGresult *res, int i)
{
	const char *id = db_text(res, i, "id");
	const char *name = db_text(res, i, "name");
	const char *status = words_task_status(res, i);
	char cost[80];

	tasks_cost(res, i, cost, sizeof(cost));
	html_put(p, "<figure class=\"%s\" data-key=\"%s\">", status, id);

	const bool has_file = task_media(p, id, "0", db_text(res, i, "path"),
	    db_text(res, i, "type"));
	html_put(p, "<figcaption><p>");
	bulk_checkbox(p, res, i);
	html_put(p, "<a href=\"/task/%s\"><b>%s%s</b></a></p><p><span class=\""
	    "status %s\">%s</span> %s</p>", id, text_if(name == NULL, "#"),
	    text_or(name, id), status, status, cost);
	if (db_bool(res, i, "is_step"))
		put_vendor(p, res, i);
	html_put(p, "<p class=\"dim\">%s</p>", db_text(res, i, "role"));
	put_why(p, res, i);
	task_fell_back(p, res, i);
	html_put(p, "<p>%s</p>", db_text(res, i, "prompt"));
	if (db_bool(res, i, "is_purged"))
		html_put(p, "<p>Its input and its files were erased.</p>");
	else if (db_i64(res, i, "files", 0) > 0)
		file_link(p, id, "0", has_file, db_text(res, i, "file_error"));
	html_put(p, "</figcaption></figure>");
	if (db_i64(res, i, "files", 0) > 1)
		further_tiles(p, res, i);
}

static PGresult *
grid(struct page *p, const char *const *params)
{
	PGresult	*res = html_query(p, sql_job_tiles, 3, params);

	html_put(p, "<div class=\"grid\">");
	for (int i = 0; i < PQntuples(res) && i < PAGE_TILES; i++)
		tile(p, res, i);
	html_put(p, "</div>");
	return res;
}

/* The status that the address asks for, as the queries name it; or NULL. */
static const char *
wanted_status(const struct page *p)
{
	const char *word = html_field(p, "status");

	if (word == NULL || strcmp(word, "unusable") == 0)
		return word;
	return words_status_parse(word);
}

static void
put_tasks(struct page *p, const char *job, bool can_retry)
{
	int64_t page;
	const char *status = wanted_status(p);
	const char *params[] = { job, page_number(p, &page), status };

	html_form(p, "/tasks");

	SCOPED_ROWS PGresult *res = answers_table(p, params, PAGE_TILES);
	if (res == NULL)
		res = grid(p, params);
	html_put(p, "<div class=\"selection\">");
	bulk_buttons(p, can_retry ? "Retry selected" : NULL, "Cancel selected");
	html_put(p, "</div></form>");
	pager(p, (int)page, PQntuples(res) > PAGE_TILES, status);
}

int
job_page(struct page *p)
{
	const char *job = p->path;
	struct progress g = {};
	int64_t id;

	if (num_parse_i64(job, INT64_MIN, INT64_MAX, &id) == 0)
		p->is_unanswered = progress_read(&p->console->reader, job,
		    &g) != 0;
	if (g.total <= 0) {
		html_begin(p, "/jobs",
		    p->is_unanswered ? "Job" : "There is no such job");
		html_end(p);
		return 404;
	}

	SCOPED_ROWS PGresult *state = html_query(p, state_sql, 1, &job);
	SCOPED_ROWS PGresult *run = run_find(p, job);
	char title[JOB_NAME_MAX];

	html_begin(p, "/jobs", job_name(p, job, title));
	summary(p, job, &g, state, run != NULL);
	if (run != NULL) {
		run_calls(p, job, wanted_status(p));
	} else {
		put_tasks(p, job, db_bool(state, 0, "can_retry"));
		if (g.total <= PAGE_TILES)
			timeline_job(p, job);
	}
	html_end(p);
	return 200;
}

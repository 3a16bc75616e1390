/*
 * live.c - what goes on now: queues, hosts, and the tasks under way.
 *
 * Every query is bounded, so ten million ended tasks change nothing.
 */
#include <string.h>

#include "frontend/console/console.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/report/errors.h"
#include "frontend/lib/report/pending.h"
#include "sql/queries.h"

static const char	tasks_sql[] =
    "SELECT t.id, t.kind, t.model, t.status::text AS status, t.customer, "
    "payonce.left_s(t), round(t.progress * 100)::int AS percent, "
    "t.progress_note, extract(epoch FROM now() - coalesce(t.submitted_at, "
    "t.updated_at))::bigint AS since_s FROM payonce.generation_task t WHERE "
    "t.status IN ('RUNNING', 'SUBMITTED') AND t.kind NOT LIKE 'webhook-%' "
    "ORDER BY t.kind, t.id LIMIT 100";

static const char	hosts_sql[] =
    "SELECT owner, version, left_at, payonce.host_state(h) AS state, extract("
    "epoch FROM now() - coalesce(left_at, seen_at))::bigint AS seen_s FROM "
    "payonce.host h "
    "WHERE seen_at > now() - interval '1 day' AND pid <> 0 ORDER BY owner";

/* What it risks to end such a hold while its cause lasts; or NULL. */
static const char *
risk_of_resuming(const char *reason)
{
	if (strcmp(reason, "breaker") == 0)
		return "If the vendor is still down, the next orders may be "
		    "billed without a result. They are then parked, and wait "
		    "for a person.";
	if (strcmp(reason, "results") == 0)
		return "If results still cannot be collected, the next orders "
		    "are billed and parked.";
	return NULL;
}

void
live_resume(struct page *p, const char *kind, const PGresult *res, int row)
{
	const char *risk = risk_of_resuming(db_text(res, row, "hold_reason"));

	if (risk != NULL)
		html_put(p, "<details class=\"menu\" data-key=\"resume\">"
		    "<summary>Resume%s</summary><p>%s</p>",
		    text_if(!db_bool(res, row, "hold_needs_release"), " early"),
		    risk);
	html_form(p, "/kind");
	html_put(p, "<input type=\"hidden\" name=\"kind\" value=\"%s\"><input "
	    "type=\"hidden\" name=\"hold\" value=\"%s\"><button name=\"action"
	    "\" value=\"release\">Resume%s</button></form>", kind,
	    db_text(res, row, "hold_word"), text_if(risk != NULL, " anyway"));
	if (risk != NULL)
		html_put(p, "</details>");
}

static void
kind_button(struct page *p, const PGresult *res, int row)
{
	const char *kind = db_text(res, row, "kind");
	const char *reason = db_text(res, row, "hold_reason");

	/* A spent budget would hold the kind again at once. */
	if (reason != NULL && strcmp(reason, "budget") != 0) {
		live_resume(p, kind, res, row);
		return;
	}
	html_put(p, "<details class=\"menu\"><summary>Hold</summary>");
	html_form(p, "/kind");
	html_put(p, "<input type=\"hidden\" name=\"kind\" value=\"%s\"><label>"
	    "Why?<input name=\"note\" required pattern=\".*\\S.*\" "
	    "title=\"Give a reason.\" maxlength=\"300\"></label>"
	    "<button name=\"action\" value=\"hold\">Hold %s</button>"
	    "</form></details>", kind, folder_label(&p->console->reader, kind));
}

static void
count_cell(struct page *p, const char *kind, const char *status, int64_t n,
    const char *since)
{
	if (n == 0) {
		html_put(p, "<td class=\"n none\">0</td>");
		return;
	}
	html_put(p, "<td class=\"n\" data-label=\"%s\"><a class=\"status %s\" "
	    "href=\"/find?kind=%s&amp;status=%s&amp;since=%s\">", status,
	    status, kind, status, since);
	if (n > COUNT_MAX)
		html_put(p, COUNT_MORE "</a></td>");
	else
		html_put(p, "%d</a></td>", (int)n);
}

/* seconds: negative if no task is ready. */
static void
age_cell(struct page *p, int64_t seconds)
{
	char	 span[32];

	if (seconds < 0) {
		html_put(p, "<td class=\"n none\">–</td>");
		return;
	}
	words_span(seconds, span, sizeof(span));
	html_put(p, "<td class=\"n\" data-label=\"oldest ready\">%s</td>",
	    span);
}

/* The limits for which ready tasks wait. */
static void
limits(struct page *p, const PGresult *res)
{
	struct cli	*reader = &p->console->reader;

	for (int i = 0; i < PQntuples(res); i++) {
		const char	*kind = db_text(res, i, "kind");
		char		*text;

		if (db_text(res, i, "oldest_pending_s") == NULL ||
		    db_text(res, i, "hold_reason") != NULL)
			continue;
		text = pending_explain_kind(reader, kind);
		if (text != NULL)
			html_put(p, "<p><b>%s</b>: %s.</p>",
			    folder_label(reader, kind), text);
		mem_free(text);
	}
}

/* The tasks that wait for a budget are not ready, so limits() omits them. */
static void
deferred(struct page *p)
{
	PGresult	*res = html_query(p, sql_status_deferred, 0, NULL);

	for (int i = 0; i < PQntuples(res); i++) {
		const char	*task = db_text(res, i, "task");
		const bool	 is_one = db_i64(res, i, "tasks", 0) == 1;

		html_put(p, "<p><b>%s</b>: %s %s for a budget",
		    folder_label(&p->console->reader, db_text(res, i, "kind")),
		    db_text(res, i, "tasks"),
		    is_one ? "task waits" : "tasks wait");
		html_put(p, " (%s<a href=\"/task/%s\">#%s</a>): %s</p>",
		    is_one ? "" : "the oldest is ", task, task,
		    db_text(res, i, "detail"));
	}
	PQclear(res);
}

void
live_hold(struct page *p, const PGresult *res, int row)
{
	const char	*reason = db_text(res, row, "hold_reason");
	const char	*why = words_hold(reason);

	/* The detail of a person's hold is "NAME: NOTE". */
	if (strcmp(reason, "operator") == 0)
		html_put(p, "Held by ");
	else if (why != NULL)
		html_put(p, "Held because %s: ", why);
	else
		html_put(p, "Held (%s): ", reason);
	html_put(p, "%s", db_text(res, row, "hold_detail"));
}

static void
hold_row(struct page *p, const PGresult *res, int row)
{
	if (db_text(res, row, "hold_reason") == NULL)
		return;
	html_put(p, "<tr class=\"note\" data-key=\"%s hold\">"
	    "<td colspan=\"13\">", db_text(res, row, "kind"));
	live_hold(p, res, row);
	html_put(p, "</td></tr>");
}

static void
kinds(struct page *p)
{
	static const char *const	 counts[] = { "waiting", "pending",
		    "running", "submitted", "parked" };
	PGresult			*res = html_query(p, sql_status_kinds,
					    0, NULL);

	if (PQntuples(res) == 0) {
		PQclear(res);
		return;
	}
	html_put(p, "<div class=\"stack kinds\"><table><thead><tr><th>Kind</th>"
	    "<th>Last hour</th><th "
	    "class=\"n\">Waiting</th><th class=\"n\">Pending</th><th class="
	    "\"n\">Running</th><th class=\"n\">Submitted</th><th class="
	    "\"n\">Parked</th><th class=\"n\">Failed, 24 h</th><th class="
	    "\"n\">Succeeded, 24 h</th><th class=\"n\">Hosts</th>"
	    "<th class=\"n\">Slots</th><th class=\"n\">Oldest ready</th>"
	    "<th>Action</th></tr></thead><tbody>");
	for (int i = 0; i < PQntuples(res); i++) {
		const char	*kind = db_text(res, i, "kind");
		PGresult	*ended = html_query(p, sql_kind_trend, 1,
				    &kind);

		html_put(p, "<tr data-key=\"%s\"><th>%s", kind,
		    folder_label(&p->console->reader, kind));
		if (db_text(res, i, "hold_reason") != NULL)
			html_put(p, " <span class=\"status held\">held</span>");
		html_put(p, "</th>");
		trend_cell(p, ended);
		for (size_t n = 0; n < sizeof(counts) / sizeof(counts[0]); n++)
			count_cell(p, kind, counts[n], db_i64(res, i, counts[n],
			    0), "");
		count_cell(p, kind, "failed", db_i64(ended, 0, "failed_day", 0),
		    "24h");
		count_cell(p, kind, "succeeded", db_i64(ended, 0,
		    "succeeded_day", 0), "24h");
		PQclear(ended);
		if (db_i64(res, i, "hosts", 0) == 0 && db_count(
		    &p->console->reader, "TABLE payonce.stopped_job LIMIT 1", 0,
		    NULL) > 0)
			html_put(p, "<td class=\"n\">stopped");
		else if (db_i64(res, i, "hosts", 0) == 0)
			html_put(p, "<td class=\"n status failed\">no host");
		else
			html_put(p, "<td class=\"n\" data-label=\"hosts\">%s",
			    db_text(res, i, "hosts"));
		html_put(p, "</td><td class=\"n\" data-label=\"slots\">%s/%s"
		    "</td>", db_text(res, i, "slots_used"),
		    db_text(res, i, "slots"));
		age_cell(p, db_i64(res, i, "oldest_pending_s", -1));
		html_put(p, "<td>");
		kind_button(p, res, i);
		html_put(p, "</td></tr>");
		hold_row(p, res, i);
	}
	html_put(p, "</tbody></table></div><p class=\"legend\"><span class=\""
	    "succeeded\">succeeded</span><span class=\"failed\">failed</span>"
	    "<span class=\"parked\">parked</span>A bar is five minutes.</p>");
	limits(p, res);
	PQclear(res);
}

static void
progress(struct page *p, const PGresult *res, int row)
{
	int64_t	 percent = db_i64(res, row, "percent", -1);
	int64_t	 left = db_i64(res, row, "left_s", 0);
	char	 span[32];

	words_span(left, span, sizeof(span));
	if (percent >= 0)
		html_put(p, "<progress max=\"100\" value=\"%d\">%d %%"
		    "</progress>", (int)percent, (int)percent);
	else if (left > 0)
		html_put(p, "about %s left", span);
}

static void
tasks(struct page *p)
{
	PGresult	*res = html_query(p, tasks_sql, 0, NULL);
	const char	*status;
	char		 span[32];
	int		 i;

	html_put(p, "<h2>Under way</h2>");
	if (res != NULL && PQntuples(res) == 0)
		html_put(p, "<p class=\"dim\">Nothing is running.</p>");
	if (PQntuples(res) > 0)
		html_put(p, "<div class=\"stack\"><table><thead><tr><th>Task"
		    "</th><th>Kind</th><th>Model</th><th>Status</th><th class="
		    "\"n\">Since</th><th>Progress</th><th>Customer</th></tr>"
		    "</thead><tbody>");
	for (i = 0; i < PQntuples(res); i++) {
		status = words_status(db_text(res, i, "status"));
		words_span(db_i64(res, i, "since_s", 0), span, sizeof(span));
		html_put(p, "<tr><td><a href=\"/task/%s\">#%s</a></td><td>%s"
		    "</td><td class=\"name\">%s</td><td><span class=\""
		    "status %s\">%s</span></td><td class=\"n\">%s</td><td>",
		    db_text(res, i, "id"), db_text(res, i, "id"),
		    folder_label(&p->console->reader, db_text(res, i, "kind")),
		    db_text(res, i, "model"), status, status, span);
		progress(p, res, i);
		html_put(p, "</td><td class=\"name\">");
		html_link(p, "/find?customer=", db_text(res, i, "customer"));
		html_put(p, "</td></tr>");
	}
	if (PQntuples(res) > 0)
		html_put(p, "</tbody></table></div>");
	PQclear(res);
}

static void
hosts(struct page *p)
{
	PGresult	*res = html_query(p, hosts_sql, 0, NULL);
	char		 ago[32];
	int		 i;

	html_put(p, "<h2>Hosts</h2><p class=\"if-stale\">Their state is "
	    "unknown while this page is not up to date.</p><ul class=\""
	    "card unless-stale\">");
	if (res != NULL && PQntuples(res) == 0)
		html_put(p, "<li class=\"alarm\">No payonced has run in the "
		    "last day: nothing is sent.</li>");
	for (i = 0; i < PQntuples(res); i++) {
		const char	*owner = db_text(res, i, "owner");
		const char	*label = folder_label(&p->console->reader,
				    owner);

		/* After a dry run or a purge, a batch's host has no folder. */
		if (label == owner && strncmp(owner, "batch--", 7) == 0)
			continue;
		words_ago(db_i64(res, i, "seen_s", 0), ago, sizeof(ago));
		html_put(p, "<li>%s%s, payonce %s: %s%s %s</li>",
		    label != owner ? "The batch " : "", label,
		    db_text(res, i, "version"), db_text(res, i,
		    "state"), db_text(res, i, "left_at") != NULL ? "" :
		    ", seen", ago);
	}
	html_put(p, "</ul>");
	PQclear(res);
}

void
live_errors(struct page *p, struct jtext list)
{
	struct jtext_iter	 it;
	struct jtext		 error;

	jtext_iter_init(&it, list);
	while (jtext_iter_next(&it, NULL, &error)) {
		char	*sentence = errors_sentence(error);

		html_put(p, "<p class=\"alarm\">%s</p>", sentence);
		mem_free(sentence);
	}
}

static void
errors(struct page *p)
{
	struct buf	 list;

	p->is_unanswered |= errors_read(&p->console->reader, NULL, &list) != 0;
	live_errors(p, jtext_of(&list));
	buf_done(&list);
}

int
live_page(struct page *p)
{
	html_begin(p, "/live", "Live");
	kinds(p);
	deferred(p);
	errors(p);
	tasks(p);
	hosts(p);
	html_end(p);
	return 200;
}

/* Holds a kind or releases it, and shows what came of that. */
int
live_act(struct page *p)
{
	const char *action = html_field(p, "action");
	const char *kind = html_field(p, "kind");
	const bool is_hold = text_is_same(action, "hold");
	const char *note = is_hold ? html_field(p, "note") : NULL;

	if (kind == NULL || action == NULL)
		return 400;
	if (is_hold &&
	    (note == NULL || note[strspn(note, " \t\r\n")] == '\0')) {
		html_begin(p, "/live", "Nothing was held");
		html_put(p, "<p>Go back, and give a reason.</p>");
		html_end(p);
		return 400;
	}

	SCOPED_ROWS PGresult *res = db_try(&p->console->actor, "SELECT payonce."
	    "switch_shown_hold($1, $2, $3, $4) AS refusal", 4, (const char *[]){
	    kind, html_field(p, "hold"), p->account->name, note });

	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		db_explain(&p->console->actor, res);
		html_begin(p, "/live", "The database refused that");
		html_put(p, "<p>%s</p>", PQresultErrorField(res,
		    PG_DIAG_MESSAGE_PRIMARY));
		html_end(p);
		return 503;
	}
	if (db_text(res, 0, "refusal") == NULL) {
		(void)evhttp_add_header(p->headers, "Location", "/live");
		return 303;
	}
	p->is_result = true;
	html_begin(p, "/live", "Nothing was done");
	html_put(p, "<p>The kind %s has changed since it was shown: %s</p><p>"
	    "<a href=\"/live\">See it as it is now</a></p>",
	    folder_label(&p->console->reader, kind),
	    db_text(res, 0, "refusal"));
	html_end(p);
	return 200;
}

/*
 * timeline.c - bars that show how long a task, or each step of a job, has been
 * in each status.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/scope.h"
#include "frontend/console/console.h"
#include "sql/queries.h"

enum { SPAN_TEXT = 32, TENTHS_BELOW_MS = 10000 };

static const char *
format_span(int64_t ms, char ret[SPAN_TEXT])
{
	if (ms < TENTHS_BELOW_MS)
		(void)snprintf(ret, SPAN_TEXT, "%.1f s", (double)ms / 1000);
	else
		words_span(ms / 1000, ret, SPAN_TEXT);
	return ret;
}

static void
put_span(struct page *p, const PGresult *res, int row)
{
	const int width = (int)db_i64(res, row, "width", 0);
	if (width <= 0)
		return;

	const char *status = words_status(db_text(res, row, "span_status"));
	html_put(p, "<rect class=\"%s\" x=\"%d\" width=\"%d\" height=\"12\">"
	    "<title>%s from %s s</title></rect>", status,
	    (int)db_i64(res, row, "x", 0), width, status,
	    db_text(res, row, "from_s"));
}

/* Draws the task whose rows begin at first, and returns the next task's row. */
static int
put_bar(struct page *p, const PGresult *res, int first)
{
	const char	*id = db_text(res, first, "id");
	int		 row = first;

	html_put(p, "<svg class=\"line\" viewBox=\"0 0 1000 12\" "
	    "preserveAspectRatio=\"none\" role=\"img\" aria-label=\"How long "
	    "each part took\">");
	while (row < PQntuples(res) && strcmp(db_text(res, row, "id"), id) == 0)
		put_span(p, res, row++);
	html_put(p, "</svg>");
	return row;
}

static void
put_legend(struct page *p)
{
	static const char *const statuses[] = { "waiting", "pending", "running",
	    "submitted", "parked" };

	html_put(p, "<p class=\"legend\">");
	for (size_t i = 0; i < countof(statuses); i++)
		html_put(p, "<span class=\"%s\">%s</span>", statuses[i],
		    statuses[i]);
	html_put(p, "</p>");
}

void
timeline_task(struct page *p, const char *task)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_time_spans, 2,
	    (const char *[]){ task, NULL });

	if (PQntuples(res) > 0) {
		(void)put_bar(p, res, 0);
		put_legend(p);
	}
}

/* Returns the next step's row. */
static int
put_step(struct page *p, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*name = db_text(res, row, "name");
	const char	*status = words_task_status(res, row);
	const int64_t	 took_ms = db_i64(res, row, "took_ms", -1);
	char		 took[SPAN_TEXT];
	int		 next;

	html_put(p, "<tr><th scope=\"row\"><a href=\"/task/%s\">", id);
	if (name != NULL)
		html_put(p, "%s", name);
	else
		html_put(p, "#%s", id);
	html_put(p, "</a></th><td class=\"bar\">");
	next = put_bar(p, res, row);
	html_put(p, "</td><td class=\"n\">");
	if (strcmp(status, "succeeded") != 0)
		html_put(p, "<span class=\"status %s\">%s</span> ", status,
		    status);
	if (took_ms >= 0)
		html_put(p, "%s", format_span(took_ms, took));
	html_put(p, "</td></tr>");
	return next;
}

static void
put_steps(struct page *p, const PGresult *res)
{
	char	 length[SPAN_TEXT];
	int	 row = 0;

	html_put(p, "<section><h2>Timeline</h2><table class=\"timeline\">"
	    "<thead><tr><th>Step</th><th class=\"bar\"><div><span>0</span>"
	    "<span>%s</span></div></th><th class=\"n\">Took</th></tr></thead>"
	    "<tbody>", format_span(db_i64(res, 0, "axis_ms", 0), length));
	while (row < PQntuples(res))
		row = put_step(p, res, row);
	html_put(p, "</tbody></table>");
	put_legend(p);
	html_put(p, "</section>");
}

void
timeline_job(struct page *p, const char *job)
{
	SCOPED_ROWS PGresult *res = html_query(p, sql_time_spans, 2,
	    (const char *[]){ NULL, job });

	if (PQntuples(res) > 0)
		put_steps(p, res);
}

/*
 * answers.c - a page of a text batch as a table, with a column for each field.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jtext.h"
#include "common/scope.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

static void
put_cells(struct page *p, const char *json, bool is_title)
{
	SCOPED_BUF struct buf clean = { .max = 4 << 20 };
	struct jtext_iter it;
	struct jtext value;

	p->is_short |= jtext_clean(json, strlen(json), &clean) != 0;
	jtext_iter_init(&it, jtext_of(&clean));
	while (!p->is_short && jtext_iter_next(&it, NULL, &value)) {
		SCOPED_TEXT char *text = NULL;

		if (jtext_type(value) == JTEXT_STRING)
			p->is_short |= jtext_dup_text(value, &text) != 0;
		if (is_title)
			html_put(p, "<th>%s</th>", text);
		else
			html_put(p, "<td class=\"answer\">%s</td>", text);
	}
}

static void
put_row(struct page *p, const PGresult *res, int i)
{
	const char *id = db_text(res, i, "id");
	const char *fault = db_text(res, i, "fault");
	const char *status = words_status(db_text(res, i, "status"));
	char cost[80];

	tasks_cost(res, i, cost, sizeof(cost));
	html_put(p, "<tr><th>");
	bulk_checkbox(p, res, i);
	html_put(p, "<a href=\"/task/%s\">%s</a></th><td class=\"what dim\">%s"
	    "</td>", id, db_text(res, i, "name"), db_text(res, i, "prompt"));
	put_cells(p, db_text(res, i, "cells"), false);
	html_put(p, "<td><span class=\"status %s\">%s</span>",
	    fault != NULL ? "failed" : status, text_or(fault, status));
	if (fault != NULL || strcmp(status, "succeeded") != 0)
		html_put(p, "<p class=\"dim\">%s</p>", db_text(res, i, "why"));
	html_put(p, "</td>");
	html_amount_cell(p, cost, NULL);
	html_put(p, "</tr>");
}

PGresult *
answers_table(struct page *p, const char *const *params, int most)
{
	SCOPED_ROWS PGresult *fields = html_query(p, sql_answer_fields, 1,
	    params);
	if (PQntuples(fields) == 0)
		return NULL;

	PGresult *res = html_query(p, sql_answer_rows, 3, params);
	if (res == NULL)
		return NULL;
	html_put(p, "<div class=\"wide\"><table class=\"answers\"><thead><tr>"
	    "<th>Row</th><th>Prompt</th>");
	put_cells(p, db_text(fields, 0, "titles"), true);
	html_put(p, "<th>Status</th><th class=\"n\">Cost</th></tr></thead>"
	    "<tbody>");
	for (int i = 0; i < PQntuples(res) && i < most; i++)
		put_row(p, res, i);
	html_put(p, "</tbody></table></div>");
	return res;
}

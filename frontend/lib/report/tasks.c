/*
 * tasks.c - queries on tasks and kinds for the command and the console.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/text.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/opts/when.h"

char *
tasks_fault(const struct task_filter *f)
{
	int64_t	 n;

	if (text_is_same(f->status, "unneeded"))
		return mem_strdup("unneeded marks a fallback that did not have "
		    "to run, and is no filter; list its job or its kind");
	if (f->status != NULL && words_status_parse(f->status) == NULL)
		return mem_printf("status %s is none of waiting, pending, "
		    "running, submitted, succeeded, failed, canceled, parked",
		    f->status);
	if (f->job != NULL && num_parse_i64(f->job, INT64_MIN, INT64_MAX,
	    &n) != 0)
		return mem_printf("a job is a number, not \"%s\"", f->job);
	if (f->before != NULL && num_parse_i64(f->before, 1, INT64_MAX,
	    &n) != 0)
		return mem_printf("tasks before \"%s\" were requested, but "
		    "that is not a task id", f->before);
	return NULL;
}

char *
tasks_refusal(const PGresult *res)
{
	const char *state = PQresultErrorField(res, PG_DIAG_SQLSTATE);

	if (state == NULL || strncmp(state, "22", 2) != 0)
		return NULL;
	if (strcmp(state, "22021") == 0)
		return mem_strdup("the search text must be UTF-8");
	return mem_strdup("since and until take an age such as 2h or 30min, or "
	    "a time such as '2027-01-31 03:00'");
}

static PGresult *
find(struct cli *cli, const struct task_filter *f, const char *response,
    char **ret_fault)
{
	const char *status = f->status != NULL ? words_status_parse(f->status) :
	    NULL;
	const bool is_deep = f->text != NULL || response != NULL;
	const char *params[] = { f->word, f->kind, status, f->customer, f->job,
	    f->since, f->until, f->before, f->limit, bool_param(f->is_brief),
	    f->text, is_deep ? f->depth : NULL, response,
	    bool_param(f->is_any_case) };
	struct when times[2];

	if ((*ret_fault = tasks_fault(f)) != NULL)
		return NULL;
	for (int i = 0; i < 2; i++)
		if (!when_for_sql(&params[5 + i], f->is_utc ? 0 : WHEN_LOCAL,
		    &times[i])) {
			*ret_fault = mem_printf("%s: %s", params[5 + i],
			    times[i].error);
			return NULL;
		}

	PGresult *res = db_try(cli, sql_task_list, countof(params), params);
	if (PQresultStatus(res) == PGRES_TUPLES_OK)
		return res;
	if ((*ret_fault = tasks_refusal(res)) == NULL)
		db_explain(cli, res);
	PQclear(res);
	return NULL;
}

/* No index has the ids of responses, so they are looked for last. */
PGresult *
tasks_find(struct cli *cli, const struct task_filter *f, char **ret_fault)
{
	PGresult		*res = find(cli, f, NULL, ret_fault);
	struct task_filter	 rest = *f;

	if (res == NULL || PQntuples(res) > 0 || f->word == NULL ||
	    f->depth == NULL || f->word[strspn(f->word, "#0123456789")] == '\0')
		return res;
	PQclear(res);
	rest.word = NULL;
	return find(cli, &rest, f->word, ret_fault);
}

char *
tasks_what(const PGresult *res, int row)
{
	const char *percent = db_text(res, row, "percent");
	const char *reason = db_text(res, row, "reason");
	const char *detail = db_text(res, row, "detail");
	const char *status = db_text(res, row, "status");
	const char *words = words_reason(status, reason);
	const char *files = db_text(res, row, "files_host");
	const bool is_pending = text_is_same(status, "PENDING");
	const int64_t due = db_i64(res, row, "due_s", 0);

	if (db_text(res, row, "retried_as") != NULL)
		return mem_printf("retried as #%s", db_text(res, row,
		    "retried_as"));
	if (db_optional(res, row, "fell_back_to") != NULL)
		return mem_printf("fell back to #%s: %s", db_text(res, row,
		    "fell_back_to"), text_or_empty(text_or(detail, reason)));
	if (is_pending && due > 0) {
		char when[32];

		words_ago(-due, when, sizeof(when));
		if (words != NULL)
			return mem_printf("%s: %s", when, words);
		return mem_printf("%s, at %s", when,
		    db_text(res, row, "due_text"));
	}
	if (is_pending && strcmp(files, "vendor batch") == 0)
		return mem_strdup("for a vendor batch");
	if (is_pending && files[0] != '\0')
		return mem_printf("for files on %s", files);
	if (db_text(res, row, "cancel_requested_at") != NULL &&
	    !words_is_ended(status))
		return mem_strdup("to be canceled");
	if (percent != NULL && !words_is_ended(status))
		return mem_printf("%s %% done", percent);
	if (text_is_same(status, "SUCCEEDED"))
		words = NULL;
	else if (words == NULL)
		words = text_or(detail, reason);
	if (words == NULL)
		words = db_text(res, row, "prompt");
	return mem_strdup(text_or_empty(words));
}

void
tasks_cost(const PGresult *res, int row, char *ret, size_t cap)
{
	const char	*cost = db_text(res, row, "cost_actual");
	const char	*word = words_unbilled(db_text(res, row, "status"));
	const bool	 is_estimate = cost == NULL;
	char		 money[64];

	if (is_estimate)
		cost = words_guess(db_text(res, row, "reason"),
		    db_text(res, row, "cost_estimated"));
	words_money(cost, db_text(res, row, "currency"), money, sizeof(money));
	if (!is_estimate || money[0] == '\0')
		(void)snprintf(ret, cap, "%s", money);
	else if (strcmp(word, "estimated") == 0)
		(void)snprintf(ret, cap, "~%s", money);
	else
		(void)snprintf(ret, cap, "%s %s", word, money);
}

const char *
tasks_lost_again(const PGresult *res, int row, char ret[AGAIN_TEXT])
{
	char money[64];

	ret[0] = '\0';
	if (db_i64(res, row, "paid_attempts", 0) < 2)
		return ret;
	words_money(db_text(res, row, "attempts_cost"),
	    db_text(res, row, "attempts_currency"), money, sizeof(money));
	(void)snprintf(ret, AGAIN_TEXT,
	    "Attempt %s: %s requests may have cost %s in all.",
	    db_text(res, row, "attempt"), db_text(res, row, "paid_attempts"),
	    text_filled_or(money, "an unknown amount"));
	return ret;
}

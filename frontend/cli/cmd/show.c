/*
 * show.c - payonce show: one task, its story and what to do about it.
 *
 * The story is the task's events; everything else is the row.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/paths.h"
#include "frontend/lib/report/pending.h"
#include "frontend/tasks/here.h"
#include "sql/queries.h"

enum { FACT_MAX = 4000, WHO_MAX = 30 };

static const char	events_sql[] =
    "SELECT e.attempt, e.from_status::text AS from_status, "
    "e.to_status::text AS to_status, e.reason, e.detail, e.actor, e.host, "
    "e.at, to_char(extract(epoch FROM e.at - t.created_at), "
    "'FM999999990.0') AS after_s, NULL AS text_only, "
    "payonce.detail_summary(t.provider, e.detail) AS summary "
    "FROM payonce.task_event e "
    "JOIN payonce.generation_task t ON t.id = e.task_id "
    "WHERE e.task_id = $1::bigint ORDER BY e.id";

static void
fact(const struct cli *cli, const char *name, const char *text)
{
	char	 first[32], *brief;

	if (text == NULL || text[0] == '\0')
		return;
	(void)snprintf(first, sizeof(first), "  %-11s", name);
	if ((brief = term_brief(text, FACT_MAX)) != NULL)
		term_wrap(cli, stdout, first, "             ", brief);
	mem_free(brief);
}

/* A program's stderr keeps its lines and their indentation. */
static void
fact_lines(const struct cli *cli, const char *text)
{
	char	*copy, *next, *line;

	if (text == NULL || strpbrk(text, "\r\n") == NULL) {
		fact(cli, "", text);
		return;
	}
	copy = next = mem_strdup(text);
	while ((line = strsep(&next, "\r\n")) != NULL) {
		char	*clean = term_clean(line);

		if (clean != NULL && clean[0] != '\0')
			(void)printf("%13s%s\n", "", clean);
		mem_free(clean);
	}
	mem_free(copy);
}

static void
fact_money(struct cli *cli, const PGresult *res, int row)
{
	const char	*currency = db_text(res, row, "currency");
	char		 billed[64], guess[64], text[COMPARISON_MAX];

	words_money(db_text(res, row, "cost_actual"), currency, billed,
	    sizeof(billed));
	words_money(words_guess(db_text(res, row, "reason"), db_text(res, row,
	    "cost_estimated")), currency, guess, sizeof(guess));
	(void)comparison_of_task(cli, db_text(res, row, "id"), text);
	/* Releases before 0.10 recorded only the amount that was reserved. */
	if (billed[0] != '\0' && guess[0] != '\0' &&
	    db_text(res, row, "cost_source") == NULL)
		(void)snprintf(text, sizeof(text), "%s billed (estimate was "
		    "%s)", billed, guess);
	else if (text[0] == '\0' && billed[0] != '\0')
		(void)snprintf(text, sizeof(text), "%s billed", billed);
	else if (text[0] == '\0' && guess[0] != '\0')
		(void)snprintf(text, sizeof(text), "%s %s", guess,
		    words_unbilled(db_text(res, row, "status")));
	fact(cli, "money", text);
}

/* The list is "[12, 13]": the provider gave these the same request id. */
static void
fact_shared(const struct cli *cli, const char *list)
{
	char	 text[512];

	if (list == NULL)
		return;
	(void)snprintf(text, sizeof(text), "task %.*s has this request id, "
	    "too: see whether the provider shows one request or two, and "
	    "whose input the result fits", (int)strcspn(list + 1, "]"),
	    list + 1);
	fact(cli, "shared", text);
}

static void
fact_pair(const struct cli *cli, const PGresult *res)
{
	const char *status = db_text(res, 0, "fallback_status");

	fact(cli, "instead of", db_text(res, 0, "fallback_for"));
	if (status == NULL)
		return;

	const bool has_fallen_back = db_text(res, 0, "fell_back_to") != NULL;
	SCOPED_TEXT char *text = mem_printf("step %s, task %s%s%s",
	    db_text(res, 0, "fallback"), db_text(res, 0, "fallback_id"),
	    text_if(has_fallen_back, ", "),
	    text_if(has_fallen_back, words_fallback(status)));

	fact(cli, "fallback", text);
}

/* A string there says why a step's input could not be made: see detail. */
static bool
is_object(const char *json)
{
	return json != NULL && json[0] == '{';
}

static void
head(struct cli *cli, const PGresult *res)
{
	const enum colour colour = words_task_colour(res, 0);
	const char	*model = db_text(res, 0, "vendor_model");
	const char	*provider = db_text(res, 0, "vendor");
	char		 ago[32], text[256], rows[ROWS_TEXT];
	char		 again[AGAIN_TEXT];

	words_ago(db_i64(res, 0, "age_s", 0), ago, sizeof(ago));
	(void)printf("%stask %s%s  %s%s%s%s%s  %s%s%s\n",
	    colour_on(cli, COLOUR_BOLD), db_text(res, 0, "id"),
	    colour_off(cli, COLOUR_BOLD),
	    folder_label(cli, db_text(res, 0, "kind")),
	    provider != NULL ? " by " : "", provider != NULL ? provider : "",
	    model != NULL ? ", " : "", model != NULL ? model : "",
	    colour_on(cli, colour), words_task_status(res, 0),
	    colour_off(cli, colour));
	(void)snprintf(text, sizeof(text), "%s, %s", ago,
	    db_text(res, 0, "created_text"));
	fact(cli, "created", text);
	fact(cli, "job", db_text(res, 0, "job_id"));
	words_batch_rows(res, 0, rows);
	fact(cli, "carries", rows);
	fact(cli, "step", db_text(res, 0, "step"));
	fact_pair(cli, res);
	fact(cli, "dedupe key", db_text(res, 0, "dedupe_key"));
	fact(cli, "after", db_text(res, 0, "parents_text"));
	fact(cli, "input", db_text(res, 0, "input"));
	if (is_object(db_text(res, 0, "sent_input")))
		fact(cli, "sent", db_text(res, 0, "sent_input"));
	fact(cli, "request", db_text(res, 0, db_text(res, 0, "request_id") !=
	    NULL ? "request_id" : "trace_id"));
	fact_shared(cli, db_text(res, 0, "shared_with"));
	fact(cli, "poll URL", db_text(res, 0, "poll_url"));
	fact_money(cli, res, 0);
	fact(cli, "attempts", tasks_lost_again(res, 0, again));
}

/* What happens next by itself, when something does. */
static void
outlook(struct cli *cli, const PGresult *res)
{
	const char	*status = db_text(res, 0, "status");
	const char	*owner = db_text(res, 0, "lease_owner");
	int64_t		 lease = db_i64(res, 0, "lease_s", 0);
	int64_t		 left = db_i64(res, 0, "left_s", 0);
	char		 span[32], *why, *text = NULL;

	words_span(lease < 0 ? -lease : lease, span, sizeof(span));
	if (strcmp(status, "PENDING") == 0) {
		why = pending_explain_task(cli, db_text(res, 0, "id"));
		if (why != NULL)
			text = advice_text(cli, why);
		mem_free(why);
	} else if (db_text(res, 0, "provider_advice") != NULL) {
		why = mem_printf("it was sent, but no running host has its "
		    "provider; %s", db_text(res, 0, "provider_advice"));
		if (why != NULL)
			text = advice_text(cli, why);
		mem_free(why);
		left = 0;
	} else if (db_text(res, 0, "files_advice") != NULL) {
		text = mem_printf("its result is saved, and its files are on "
		    "%s: %s", db_text(res, 0, "files_host"), db_text(res,
		    0, "files_advice"));
	} else if (owner != NULL && lease >= 0) {
		text = mem_printf("leased to %s; if that host dies, another "
		    "takes over within %s", owner, span);
	} else if (owner != NULL) {
		text = mem_printf("its lease (%s) ran out %s ago; the next "
		    "claim takes it over", owner, span);
	}
	fact(cli, "now", text);
	fact(cli, "last error", db_text(res, 0, "last_error"));
	mem_free(text);
	if (left > 0) {
		words_span(left, span, sizeof(span));
		text = mem_printf("in about %s, as usual for its model", span);
		fact(cli, "done", text);
		mem_free(text);
	}
	if (db_text(res, 0, "cancel_requested_at") != NULL &&
	    !words_is_ended(status))
		fact(cli, "cancel", "a cancel was requested; see the events "
		    "below");
	if (strcmp(status, "SUBMITTED") == 0 &&
	    db_text(res, 0, "deadline_s") != NULL) {
		words_span(db_i64(res, 0, "deadline_s", 0), span,
		    sizeof(span));
		text = mem_printf("in %s it is parked, if the provider has "
		    "not finished", span);
		fact(cli, "deadline", text);
		mem_free(text);
	}
}

static void
artifacts(const struct cli *cli, const PGresult *res)
{
	const char	*text = db_text(res, 0, "artifacts_text");
	char		*copy = text != NULL ? mem_strdup(text) : NULL;
	char		*next = copy, *path;

	while ((path = strsep(&next, "\n")) != NULL)
		fact(cli, path == copy ? "artifacts" : "", path);
	if (db_bool(res, 0, "has_more"))
		fact(cli, "", "... and more: --json has them all");
	mem_free(copy);
}

static void
past_attempts(const struct cli *cli, const PGresult *past)
{
	char	*line, billed[64], at_risk[64];
	int	 i;

	for (i = 0; i < PQntuples(past); i++) {
		words_money(db_text(past, i, "cost_actual"),
		    db_text(past, i, "currency"), billed, sizeof(billed));
		words_money(db_text(past, i, "at_risk"),
		    db_text(past, i, "currency"), at_risk, sizeof(at_risk));
		line = mem_printf("%s%s%s%s%s", db_text(past, i, "told"),
		    billed[0] != '\0' ? "; billed " : "", billed,
		    at_risk[0] != '\0' ? "; at risk " : "", at_risk);
		fact(cli, i == 0 ? "before" : "", line);
		mem_free(line);
	}
}

static const char *
who_did(const PGresult *events, int row)
{
	const char	*who = db_optional(events, row, "who"); /* of a job */

	if (who == NULL)
		who = db_text(events, row, "host");
	if (who == NULL)
		who = db_text(events, row, "actor");
	return who != NULL ? who : "";
}

/* "  1.2 s  host  sentence (reason): detail", wrapped under the sentence. */
static int
story_line(const struct cli *cli, const PGresult *events, int row, int wide)
{
	const char	*from = db_text(events, row, "from_status");
	const char	*to = db_text(events, row, "to_status");
	const char	*reason = db_text(events, row, "reason");
	const char	*detail = db_text(events, row, "summary");
	enum colour	 colour = COLOUR_NONE;
	char		*text, *first, *rest, *who;
	int		 rc = EXIT_CODE_FAILED;

	if (from == NULL || to == NULL || strcmp(from, to) != 0)
		colour = words_status_colour(to);
	if (!story_is_worth_saying(reason))
		reason = NULL;
	text = mem_printf("%s%s%s%s%s%s", story_sentence(from, to,
	    db_text(events, row, "reason")), reason != NULL ? " (" : "",
	    reason != NULL ? reason : "", reason != NULL ? ")" : "",
	    detail != NULL ? ": " : "", detail != NULL ? detail : "");
	who = term_clean(who_did(events, row));
	first = who == NULL ? NULL : mem_printf("%9s s  %-*s  ",
	    db_text(events, row, "after_s"), wide, who);
	rest = mem_printf("%*s", 9 + 2 + 2 + wide + 2, "");
	if (text != NULL && first != NULL && rest != NULL) {
		(void)fputs(colour_on(cli, colour), stdout);
		term_wrap(cli, stdout, first, rest, text);
		(void)fputs(colour_off(cli, colour), stdout);
		rc = EXIT_CODE_OK;
	}
	mem_free(text);
	mem_free(who);
	mem_free(first);
	mem_free(rest);
	return rc;
}

int
story_print(const struct cli *cli, const PGresult *events)
{
	size_t	 wide = 0, n;
	int	 i, rc = EXIT_CODE_OK;

	for (i = 0; i < PQntuples(events); i++) {
		n = term_width(who_did(events, i));
		if (n > wide)
			wide = n;
	}
	if (wide > WHO_MAX)
		wide = WHO_MAX;
	for (i = 0; i < PQntuples(events) && rc == EXIT_CODE_OK; i++)
		rc = story_line(cli, events, i, (int)wide);
	return rc;
}

static int
show_text(struct cli *cli, const PGresult *res, const PGresult *past,
    const PGresult *events)
{
	const char	*status = db_text(res, 0, "status");
	const char	*reason = db_text(res, 0, "reason");
	const char	*words = words_reason(status, reason);
	bool		 is_parked = strcmp(status, "OUTCOME_UNKNOWN") == 0;
	SCOPED_TEXT char *program = advice_command(cli);
	int		 rc;

	head(cli, res);
	past_attempts(cli, past);
	outlook(cli, res);
	if (is_parked || strcmp(status, "FAILED") == 0 ||
	    (strcmp(status, "PENDING") == 0 && words != NULL)) {
		fact(cli, "why", words != NULL ? words : reason);
		if (db_text(res, 0, "provider") == NULL)
			fact_lines(cli, db_text(res, 0, "detail"));
		else
			fact(cli, "", db_text(res, 0, "detail"));
	}
	damaged_print(cli, db_text(res, 0, "id"), "  receipt   ",
	    "            ");
	fact(cli, "result", db_text(res, 0, "result"));
	artifacts(cli, res);
	(void)putchar('\n');
	rc = story_print(cli, events);
	if (is_parked) {
		(void)printf("\n%sa person decides:%s\n",
		    colour_on(cli, COLOUR_YELLOW),
		    colour_off(cli, COLOUR_YELLOW));
		advice_print(cli, stdout, res, 0, "  ");
	} else if (db_text(res, 0, "retried_as") != NULL) {
		(void)printf("\nretried as task %s\n", db_text(res, 0,
		    "retried_as"));
	} else if (db_text(res, 0, "fell_back_to") != NULL) {
		(void)printf("\nits fallback %s: `%s show %s`\n",
		    words_fallback(db_text(res, 0, "fallback_status")), program,
		    db_text(res, 0, "fell_back_to"));
	} else if (strcmp(status, "FAILED") == 0) {
		(void)puts("\nnext:");
		advice_print(cli, stdout, res, 0, "  ");
	}
	return rc;
}

static void
show_json(const struct cli *cli, const PGresult *res, const PGresult *past,
    const PGresult *events)
{
	char	*damaged = damaged_receipts(cli, db_text(res, 0, "id"));

	(void)putchar('{');
	json_put_members(res, 0);
	(void)fputs(",\"past_attempts\":", stdout);
	json_put_rows(past);
	(void)fputs(",\"events\":", stdout);
	json_put_rows(events);
	if (damaged != NULL) {
		(void)fputs(",\"damaged_receipts\":", stdout);
		json_put_lines(damaged);
	}
	(void)puts("}");
	mem_free(damaged);
}

int
cmd_show(struct cli *cli, int argc, char **argv)
{
	const char *const	*params = (const char *const *)argv;
	const char		*job = NULL;
	PGresult		*res = NULL, *past = NULL, *events = NULL;
	int			 rc;
	const struct opt opt = OPT("job", "N", &job, "shows all its tasks");

	if ((rc = opts_task_or_job(cli, argc, argv, &opt, 1)) < 0)
		return opts_status(rc);
	if ((rc = db_open(cli)) != 0)
		return rc;
	if (job != NULL)
		return job_show(cli, job);
	rc = EXIT_CODE_FAILED;
	if ((res = db_query(cli, sql_show_task, 1, params)) == NULL)
		goto out;
	if (PQntuples(res) == 0) {
		cli_fail(cli, "`payonce list` shows the tasks",
		    "there is no task %s", argv[0]);
		goto out;
	}
	if ((past = db_query(cli, sql_show_attempts, 1, params)) == NULL ||
	    (events = db_query(cli, events_sql, 1, params)) == NULL)
		goto out;
	paths_locate_results(cli->conf, res);
	paths_locate_results(cli->conf, past);
	paths_locate_lines(cli->conf, res, "artifacts_text");
	if (cli->is_json) {
		show_json(cli, res, past, events);
		rc = EXIT_CODE_OK;
	} else {
		rc = show_text(cli, res, past, events);
	}
out:
	PQclear(res);
	PQclear(past);
	PQclear(events);
	return rc;
}

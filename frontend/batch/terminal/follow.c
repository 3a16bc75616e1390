/*
 * follow.c - shows a batch's progress and collects its results until it ends.
 */
#include <poll.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/job/early_stop.h"
#include "frontend/batch/terminal/preview.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/report/comparison.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { POLL_MS = 250, LOG_MS = 10000, IDLE_FACTOR = 10 };

/* The cursor may stand behind the terminal's echo of Ctrl-C. */
static void
erase(size_t lines)
{
	if (lines > 0)
		(void)printf("%s\033[%zuA\033[J",
		    text_if(wait_is_interrupted(), "\r"), lines);
}

/* Whether these rows have stopped for one error, which the advice repeats. */
static bool
share_error(const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++)
		if (!db_bool(res, i, "is_explained") ||
		    !text_is_same(db_text(res, i, "why"),
		    db_text(res, 0, "why")))
			return false;
	return true;
}

/* Prints the first failures and the summary; returns the number of lines. */
static size_t
draw(struct batch *b, const struct progress *p, size_t drawn, bool is_last)
{
	SCOPED_ROWS PGresult *res = NULL;

	if (p->failed + p->parked + p->unusable > 0)
		res = db_query(b->cli, sql_batch_problems, 2,
		    (const char *[]){ b->job.id, b->job.began });

	SCOPED(table_free) struct table *t = table_new();
	const bool has_errors = !is_last || !share_error(res);
	size_t lines = 0;

	table_column(t, "ROW", COLUMN_SHRINK);
	table_column(t, "TASK", COLUMN_RIGHT);
	table_column(t, "STATUS", 0);
	if (has_errors)
		table_column(t, "ERROR", COLUMN_SHRINK);
	for (int i = 0; i < PQntuples(res); i++) {
		const char *status = db_text(res, i, "status");
		const char *fault = db_text(res, i, "fault");

		table_cell(t, COLOUR_BOLD, db_text(res, i, "name"));
		table_cell(t, COLOUR_NONE, db_text(res, i, "task_id"));
		if (fault != NULL)
			table_cell(t, COLOUR_RED, fault);
		else
			table_cell(t, words_status_colour(status),
			    words_status(status));
		if (has_errors)
			table_cell(t, COLOUR_NONE, db_text(res, i, "why"));
	}
	erase(drawn);
	if (PQntuples(res) > 0 && table_print(t, b->cli, stdout) == 0)
		lines = table_rows(t) + 1;
	return lines + watch_summary(b->cli, b->job.id, p);
}

static void
print_json(struct batch *b, const struct progress *p)
{
	SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

	jout_object(&json, NULL);
	jout_raw(&json, "job", b->job.id);
	jout_int(&json, "rows", (int64_t)b->nrows);
	jout_int(&json, "succeeded", p->done);
	jout_int(&json, "failed", p->failed);
	jout_int(&json, "canceled", p->canceled);
	jout_int(&json, "parked", p->parked);
	jout_int(&json, "open", p->open);
	jout_int(&json, "not_copied", (int64_t)b->folder.unsaved);
	jout_int(&json, "unusable", p->unusable);
	jout_int(&json, "purged", (int64_t)b->folder.purged);
	jout_int(&json, "misread", (int64_t)b->match.misread);
	jout_raw(&json, "errors", p->errors);
	jout_optional(&json, "page", text_filled_or(b->folder.page, NULL));
	if (b->limit > 0)
		preview_project(b, &json);
	savings_print(b, &json);
	early_stop_put_json(b, &json);
	if (buf_status(&json) != 0)
		return;
	/* The last members are a query's row, which is printed directly. */
	(void)fputs(buf_text(&json), stdout);
	summary_put_sent(b);
	(void)puts("}");
}

static bool
is_collected(const struct batch *b)
{
	return b->folder.succeeded + b->folder.unusable +
	    b->folder.purged == b->job.members;
}

/* With so few open rows, a batch listens for their ends. */
enum { LAST_ROWS = 256 };

struct sleeper {
	bool	 is_listening, was_woken;
};

static void
print_warning(const struct batch *b, size_t *lines, const char *text)
{
	erase(*lines);
	*lines = 0;
	term_wrap(b->cli, batch_text_stream(b), "warning ", "        ", text);
}

static void
warn_of_costs(struct batch *b, size_t *lines)
{
	SCOPED_ROWS PGresult *res = NULL;
	char text[LIMITS_TEXT_MAX];

	if (!b->job.has_named_corrections)
		res = comparison_corrections(b->cli, b->job.id);
	if (!b->job.has_named_fees && limit_read_fees(b, text)) {
		b->job.has_named_fees = true;
		print_warning(b, lines, text);
	}
	for (int i = 0; i < PQntuples(res); i++) {
		b->job.has_named_corrections = true;
		print_warning(b, lines, db_text(res, i, "note"));
	}
}

/*
 * Sleeps until the next look, or until the last rows have ended.  Notifications
 * may be those of other work, so only every second sleep can end early.
 */
static void
rest(struct cli *cli, int64_t open, struct sleeper *s)
{
	if (!s->is_listening && open > 0 && open <= LAST_ROWS) {
		wait_start(cli);
		s->is_listening = true;
	}
	s->was_woken = wait_for_ends(cli, s->was_woken || open == 0 ?
	    INT64_MAX : open, POLL_MS);
}

/* Counting a large batch takes long, so it is done less often. */
static int
watch(struct batch *b, struct collector *c, size_t *lines,
    struct progress *held)
{
	struct cli	*cli = b->cli;
	struct progress	 p = { .open = 0 };
	struct sleeper	 sleeper = { .is_listening = false };
	struct mono	 count_at = mono_now(), logged = count_at, start;
	uint64_t	 told = 0;
	bool		 is_idle, is_explained = cli->is_json;

	for (;; rest(cli, p.open, &sleeper)) {
		const bool	 is_due = !mono_is_before(mono_now(), count_at);

		if (collect_rows(c, is_due, &is_idle) != 0)
			return EXIT_CODE_FAILED;
		if (wait_is_interrupted() || is_collected(b))
			return 0;
		if (!is_due && !is_idle)
			continue;
		start = mono_now();
		if (progress_read(cli, b->job.id, &p) != 0)
			return EXIT_CODE_FAILED;
		/* Nobody else would release its kind, or mend its key. */
		if (limit_is_reached(b, &p) ||
		    (b->real != NULL && (p.refusal != REFUSED_NOTHING ||
		    (p.is_held && p.in_flight == 0)))) {
			*held = p;
			return 0;
		}
		if (early_stop_check(b, &p) != 0)
			return EXIT_CODE_FAILED;
		if (p.open == 0 || p.is_blocked || b->job.stopper[0] != '\0')
			return 0;
		warn_of_costs(b, lines);
		if (!p.awaits_budget)
			is_explained = cli->is_json;
		else if (!is_explained && p.in_flight == 0) {
			erase(*lines);
			*lines = 0;
			is_explained = limit_explain_wait(b);
		}
		if (!cli->is_json && cli->is_tty) {
			*lines = draw(b, &p, *lines, false);
		} else if (!cli->is_json &&
		    mono_diff_ms(start, logged) > LOG_MS) {
			(void)watch_summary(cli, b->job.id, &p);
			logged = start;
		} else
			errors_announce(cli, stdout, "", progress_errors(&p),
			    &told);
		(void)fflush(stdout);
		count_at = mono_add_ms(mono_now(),
		    IDLE_FACTOR * mono_diff_ms(mono_now(), start));
	}
}

/*
 * Writes the listings for the last time, and counts the rows.  A row that ends
 * meanwhile may be missing from them, so it is reported as not finished.
 */
static int
finish(struct batch *b, struct collector *c, struct progress *p)
{
	struct progress before = { .open = 0 };

	if (!is_collected(b) && progress_read(b->cli, b->job.id, &before) != 0)
		return EXIT_CODE_FAILED;
	if (collect_finish(c) != 0 || progress_read(b->cli, b->job.id, p) != 0)
		return EXIT_CODE_FAILED;
	if (!is_collected(b) && p->open < before.open)
		*p = before;
	return 0;
}

/*
 * After Ctrl-C, waits for the responses to the requests in flight, so that they
 * are written out.  Stopping may clear the tasks' errors; held keeps them.
 */
static int
stop_buying(struct batch *b, size_t *lines, struct progress *held)
{
	if (instance_hold(b->cli, b->real->guest) != 0)
		return EXIT_CODE_FAILED;
	b->real->leaves_jobs = held->refusal != REFUSED_NOTHING;
	if (b->real->is_final && !is_collected(b)) {
		erase(*lines);
		*lines = 0;
	}
	if (!wait_is_interrupted() || is_collected(b))
		return summary_stop(b);
	if (progress_read(b->cli, b->job.id, held) != 0)
		return EXIT_CODE_FAILED;
	held->obstacle[0] = '\0';
	held->refusal = REFUSED_NOTHING;
	if (b->real->is_final) {
		summary_await(b);
	} else if (held->in_flight > 0 && !b->cli->is_json) {
		erase(*lines);
		*lines = 0;
		(void)puts("stopping once the requests in flight have their "
		    "responses");
	}
	return instance_stop_buying(b->cli, b->real);
}

static void
close_collector(struct collector **c)
{
	collect_close(*c);
}

int
follow_batch(struct batch *b)
{
	struct cli *cli = b->cli;
	SCOPED(close_collector) struct collector *c = NULL;
	struct progress p, held = { .refusal = REFUSED_NOTHING };
	size_t lines = 0;

	wait_catch_signals();
	if (collect_open(b, &c) != 0 || watch(b, c, &lines, &held) != 0)
		return EXIT_CODE_FAILED;
	if (b->real != NULL && stop_buying(b, &lines, &held) != 0)
		return EXIT_CODE_FAILED;
	if (finish(b, c, &p) != 0)
		return EXIT_CODE_FAILED;
	/* The batch's own hold has replaced the one that stopped it. */
	if (held.obstacle[0] != '\0') {
		(void)strlcpy(p.obstacle, held.obstacle, sizeof(p.obstacle));
		p.awaits_budget = held.awaits_budget;
		if (p.open == held.open && p.done == held.done &&
		    p.parked == held.parked && p.unusable == held.unusable) {
			(void)strlcpy(p.counts, held.counts, sizeof(p.counts));
			p.counts_len = held.counts_len;
		}
	}
	if (p.open > 0 && held.errors[0] != '\0' && strcmp(p.errors, "[]") == 0)
		memcpy(p.errors, held.errors, sizeof(p.errors));
	p.refusal = held.refusal;
	early_stop_trim(b, &p);
	warn_of_costs(b, &lines);
	if (cli->is_json) {
		print_json(b, &p);
	} else {
		erase(lines);
		if (b->limit > 0 && collect_has_answers(c))
			collect_show(c);
		/* The advice or the last error has the same cause. */
		if (b->job.is_at_limit || (p.refusal != REFUSED_NOTHING &&
		    strcmp(p.errors, "[]") != 0))
			p.obstacle[0] = '\0';
		(void)draw(b, &p, 0, true);
		if (b->limit > 0)
			preview_project(b, NULL);
		summary_advise(b, &p, collect_has_answers(c));
		savings_print(b, NULL);
	}
	b->terminal.is_closed = true;
	if (early_stop_end(b) != 0 || b->folder.succeeded != b->job.members)
		return EXIT_CODE_FAILED;
	return 0;
}

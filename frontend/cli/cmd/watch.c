/*
 * watch.c - payonce watch: tasks on their way.
 *
 * A terminal gets a table that is drawn anew; a pipe gets one line for each
 * change of a status.  Ends when every named task has ended or is parked;
 * without names it goes on until it is interrupted.
 */
#include <sys/ioctl.h>

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "common/buf.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/process/exitcodes.h"
#include "common/text.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/report/progress.h"
#include "sql/queries.h"

enum { ROWS_MAX = 1000, IDS_MAX = 64 * 1024 };

struct watch {
	const char	*ids;		/* "{1,2}", or NULL */
	const char	*job;
	PGresult	*before;	/* what was told last time */
	size_t		 lines;		/* drawn last time */
	struct progress	 progress;	/* of the job */
};

/* What keeps the task, or the word for how it came to its status; or NULL. */
static const char *
why_of(const PGresult *res, int row)
{
	const char	*waits = db_text(res, row, "waits");
	const char	*error = db_text(res, row, "last_error");

	if (error != NULL)
		return error;
	return waits != NULL ? waits : db_text(res, row, "reason");
}

/*
 * True when the last answer had the task with another status, held by
 * something else, or not at all.  Both are in the order of ids: *at is the
 * place in the last one.
 */
static bool
is_news(const PGresult *before, int *at, const PGresult *res, int row)
{
	int64_t	 id = db_i64(res, row, "id", 0);

	while (*at < PQntuples(before) && db_i64(before, *at, "id", 0) < id)
		(*at)++;
	return *at == PQntuples(before) ||
	    db_i64(before, *at, "id", 0) != id ||
	    !text_is_same(db_text(before, *at, "status"),
	    db_text(res, row, "status")) ||
	    !text_is_same(db_text(before, *at, "waits"),
	    db_text(res, row, "waits")) ||
	    !text_is_same(db_text(before, *at, "last_error"),
	    db_text(res, row, "last_error"));
}

static void
say_changes(const struct cli *cli, const PGresult *before,
    const PGresult *res)
{
	char		*why;
	int		 i, at = 0;

	for (i = 0; i < PQntuples(res); i++) {
		if (!is_news(before, &at, res, i))
			continue;
		why = why_of(res, i) != NULL ? term_clean(why_of(res, i)) :
		    NULL;
		if (cli->is_json)
			json_print_row(res, i);
		else
			(void)printf("task %s %s %s%s%s\n",
			    db_text(res, i, "id"), db_text(res, i,
			    db_text(res, i, "name") != NULL ? "name" : "kind"),
			    words_task_status(res, i), why != NULL ? ": " : "",
			    why != NULL ? why : "");
		mem_free(why);
	}
	(void)fflush(stdout);
}

/*
 * A bar, by what the task tells or else by how long such tasks take.  Each step
 * of a job has one: full when it has succeeded, half bright where nobody knows.
 */
static void
bar_cell(const struct cli *cli, const struct watch *w, struct table *t,
    const PGresult *res, int row)
{
	static const char *const bright[] = { "-", "=", "#",
		    "\xe2\x96\x91", "\xe2\x96\x92", "\xe2\x96\x88" };
	const char	*status = db_text(res, row, "status");
	int64_t		 percent = db_i64(res, row, "percent", -1);
	int64_t		 left = db_i64(res, row, "left_s", -1);
	int64_t		 since = db_i64(res, row, "since_s", 0);
	char		 bar[64] = "", span[32], note[48] = "";
	int		 i, rest = 0;

	if (w->job != NULL && strcmp(status, "SUCCEEDED") == 0)
		percent = 100;
	else if (words_is_ended(status) ||
	    (w->job == NULL && percent < 0 && left <= 0)) {
		table_cell(t, COLOUR_NONE, NULL);
		return;
	}
	if (percent >= 0) {
		(void)snprintf(note, sizeof(note), " %3lld %%",
		    (long long)percent);
	} else if (left > 0) {
		percent = since > 0 ? since * 100 / (since + left) : 0;
		words_span(left, span, sizeof(span));
		(void)snprintf(note, sizeof(note), " about %s left", span);
	} else if (strcmp(status, "RUNNING") == 0 ||
	    strcmp(status, "SUBMITTED") == 0) {
		rest = 1;
	}
	for (i = 0; i < 10; i++)
		(void)strlcat(bar, bright[(percent > i * 10 ? 2 : rest) +
		    (cli->has_utf8 ? 3 : 0)], sizeof(bar));
	table_cellf(t, COLOUR_CYAN, "%s%s", bar, note);
}

static void
draw_row(const struct cli *cli, const struct watch *w, struct table *t,
    const PGresult *res, int row)
{
	const char	*status = db_text(res, row, "status");
	char		 span[32], cost[80];

	tasks_cost(res, row, cost, sizeof(cost));
	words_span(db_i64(res, row, "since_s", 0), span, sizeof(span));
	table_cell(t, COLOUR_BOLD, db_text(res, row, "id"));
	if (w->job != NULL)
		table_cell(t, COLOUR_BOLD, db_text(res, row, "name"));
	table_cell(t, COLOUR_NONE, folder_label(cli, db_text(res, row,
	    "kind")));
	table_cell(t, words_task_colour(res, row), words_task_status(res, row));
	table_cell(t, COLOUR_DIM, span);
	bar_cell(cli, w, t, res, row);
	table_cell(t, COLOUR_NONE, cost);
	table_cell(t, COLOUR_DIM, text_is_same(status, "SUCCEEDED") ? NULL :
	    why_of(res, row));
}

static int
terminal_rows(void)
{
	struct winsize	 ws;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &ws) == 0 && ws.ws_row > 6)
		return ws.ws_row - 6;
	return 20;
}

/* The table has room only for its start.  Returns the number of lines. */
static size_t
print_error(const struct cli *cli, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++)
		if (db_text(res, i, "last_error") != NULL)
			return errors_print_task(cli, db_text(res, i, "id"),
			    db_text(res, i, "last_error"));
	return 0;
}

static int
draw(struct cli *cli, struct watch *w, const PGresult *res)
{
	struct table	*t = table_new();
	int		 i, rc, n = PQntuples(res), most = terminal_rows();

	table_column(t, "ID", COLUMN_RIGHT);
	if (w->job != NULL)
		table_column(t, "STEP", 0);
	table_column(t, "KIND", 0);
	table_column(t, "STATUS", 0);
	table_column(t, "SINCE", 0);
	table_column(t, "PROGRESS", 0);
	table_column(t, "COST", COLUMN_RIGHT);
	table_column(t, "WHY", COLUMN_SHRINK);
	for (i = 0; i < n && i < most; i++)
		draw_row(cli, w, t, res, i);
	if (w->lines > 0)
		(void)printf("\033[%zuA\033[J", w->lines);
	rc = table_print(t, cli, stdout);
	w->lines = table_rows(t) + 1;
	if (n > most) {
		(void)printf("and %lld more\n", (long long)(w->job != NULL ?
		    w->progress.total : n) - most);
		w->lines++;
	} else if (n == 0) {
		(void)printf("nothing is running; waiting (Ctrl-C ends)\n");
		w->lines++;
	}
	if (w->job != NULL)
		w->lines += watch_summary(cli, w->job, &w->progress);
	else
		w->lines += print_error(cli, res);
	(void)fflush(stdout);
	table_free(&t);
	return rc == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

/* All ended?  *ret_good: every one of them succeeded, or their job did. */
static bool
all_ended(const struct watch *w, const PGresult *res, bool *ret_good)
{
	const char	*column = w->job != NULL ? "effective_status" :
			    "status";
	const char	*status;
	int		 i;

	*ret_good = true;
	for (i = 0; i < PQntuples(res); i++) {
		status = db_text(res, i, column);
		if (!words_is_ended(status))
			return false;
		if (strcmp(status, "SUCCEEDED") != 0)
			*ret_good = false;
	}
	return true;
}

static int
watch_run(struct cli *cli, struct watch *w)
{
	const char	*params[] = { w->ids, w->job, NULL };
	struct mono	 start;
	PGresult	*res;
	bool		 is_good, is_over = false;
	int		 rc = EXIT_CODE_OK;

	while (!is_over && !wait_is_interrupted() && rc == EXIT_CODE_OK) {
		start = mono_now();
		if (w->job != NULL &&
		    progress_read(cli, w->job, &w->progress) != 0)
			return EXIT_CODE_FAILED;
		params[2] = cli->is_tty && !cli->is_json && (w->job == NULL ||
		    w->progress.total > terminal_rows()) ? "t" : "f";
		if ((res = db_query(cli, sql_watch_tasks, 3, params)) == NULL)
			return EXIT_CODE_FAILED;
		if ((w->ids != NULL || w->job != NULL) &&
		    PQntuples(res) == 0) {
			cli_fail(cli, "`payonce list` shows the tasks",
			    "%s%s", w->job != NULL ? "no task has the job " :
			    "there is no such task", w->job != NULL ?
			    w->job : "");
			PQclear(res);
			return EXIT_CODE_FAILED;
		}
		if (cli->is_tty && !cli->is_json)
			rc = draw(cli, w, res);
		else
			say_changes(cli, w->before, res);
		if (w->ids != NULL || w->job != NULL)
			is_over = all_ended(w, res, &is_good) &&
			    w->progress.open == 0;
		PQclear(w->before);
		w->before = res;
		/* A busy job notifies faster than it can be counted. */
		if (!is_over && w->job != NULL)
			(void)poll(NULL, 0, 4 * (int)mono_diff_ms(mono_now(),
			    start));
		if (!is_over && rc == EXIT_CODE_OK)
			rc = wait_next(cli, 1000);
	}
	if (is_over && w->job != NULL && !cli->is_tty && !cli->is_json)
		(void)watch_summary(cli, w->job, &w->progress);
	if (is_over && !is_good)
		rc = EXIT_CODE_FAILED;
	return rc;
}

int
watch_ids(struct cli *cli, int n, char **words, char **ret)
{
	struct buf	 b;
	int64_t		 id;
	int		 i, rc;

	buf_init(&b, IDS_MAX);
	for (i = 0; i < n; i++) {
		if ((rc = opts_task(cli, words[i], &id)) != 0) {
			buf_done(&b);
			return rc;
		}
		(void)buf_printf(&b, "%s%lld", i == 0 ? "{" : ",",
		    (long long)id);
	}
	if (buf_putc(&b, '}') != 0) {
		buf_done(&b);
		cli_fail(cli, "name a job: --job N", "too many tasks");
		return EXIT_CODE_FAILED;
	}
	*ret = buf_steal(&b, NULL);
	return 0;
}

int
cmd_watch(struct cli *cli, int argc, char **argv)
{
	struct watch	 w = { .ids = NULL };
	const struct opt opts[] = { OPT("job", "N", &w.job, NULL) };
	char		*ids = NULL;
	int		 n, rc;

	if ((n = opts_parse(cli, argc, argv, opts, 1, 0, ROWS_MAX)) < 0)
		return opts_status(n);
	if (n > 0 && w.job != NULL)
		return cli_usage(cli, "name tasks or a job, not both");
	if (n == 0 && (rc = opts_job(cli, &w.job)) != 0)
		return rc;
	if (n > 0 && (rc = watch_ids(cli, n, argv, &ids)) != 0)
		return rc;
	w.ids = ids;
	if ((rc = db_open(cli)) == 0) {
		instance_warn_idle(cli);
		wait_catch_signals();
		wait_start(cli);
		rc = watch_run(cli, &w);
	}
	PQclear(w.before);
	mem_free(ids);
	return rc;
}

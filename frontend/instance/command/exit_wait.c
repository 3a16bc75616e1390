/*
 * exit_wait.c - waits for a command's own paid work; see exit_wait.h.
 *
 * The command remains a buyer meanwhile, so the keeper serves it as before.
 */
#include "frontend/instance/command/exit_wait.h"

#include <sys/param.h>

#include <poll.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/message.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/report/report.h"
#include "sql/queries.h"

enum {
	TICK_MS = 100,
	SILENT_MS = 300,	/* a shorter wait is not mentioned */
	KEYS_MS = 7000		/* `docker stop` kills after 10 seconds */
};

struct wait {
	struct cli	*cli;
	struct instance	*instance;
	const char	*job;
	char		 last[24];	/* "": no task was read yet */
	int		 signals;	/* at the last message; -1: none yet */
	bool		 has_said_error;
	bool		 has_stopped;	/* the job, so that it buys no more */
	bool		 is_polled;	/* a worker has the key for that */
};

void
exit_wait_stop_job(struct cli *cli, const char *job)
{
	PQclear(db_query(cli, "SELECT payonce.collect_jobs(ARRAY[$1::bigint])",
	    1, &job));
}

void
exit_wait_expect_kill(struct instance *o)
{
	SCOPED_BUF struct buf m = { .max = MESSAGE_MAX };
	char ms[24];

	if (!wait_is_terminated() || mono_is_set(o->keys_until))
		return;
	o->keys_until = mono_add_ms(mono_now(), KEYS_MS);
	(void)snprintf(ms, sizeof(ms), "%d", KEYS_MS);
	if (o->shares_fate && message_add(&m, "keys_ms", ms))
		(void)message_send(o->fd, &m);
}

static void
say_wait(struct wait *w, const PGresult *res)
{
	static const char *const nouns[] = { "response", "accepted job",
	    "queued job" };
	const long long counts[] = { db_i64(res, 0, "requests", 0),
	    w->is_polled ? db_i64(res, 0, "jobs", 0) : 0,
	    db_i64(res, 0, "queued", 0) };
	const char *before = "payonce: waiting for";

	w->signals = wait_count_signals();
	for (size_t i = 0; i < countof(nouns); i++)
		if (counts[i] > 0) {
			(void)fprintf(stderr, "%s %lld %s%s", before, counts[i],
			    nouns[i], plural_s(counts[i]));
			before = " and";
		}
	(void)fprintf(stderr, ", because %s; %s. %s ends the wait%s.\n",
	    w->instance->has_stop_option ? "of --stop" :
	    "the container ends with this command",
	    db_i64(res, 0, "unsent", 0) == 0 ? "nothing new is bought" :
	    "queued jobs are bought meanwhile, until a signal arrives",
	    w->signals > 0 ? "Another signal" : "A second signal",
	    text_if(counts[0] > 0, ", and may lose what is paid for"));
	/* A SIGKILL would leave no time for the closing lines. */
	if (wait_is_terminated() && db_text(res, 0, "advice") != NULL)
		(void)fprintf(stderr, "  If this command is killed first: %s\n",
		    db_text(res, 0, "advice"));
}

static void
say_error(struct wait *w, const char *error)
{
	SCOPED_TEXT char *shown = term_clean(error);

	w->has_said_error = true;
	cli_fail(w->cli, NULL, "still trying: %s", shown);
}

/* Once the keys are deleted, no further worker can start to poll. */
static bool
has_open_work(struct wait *w, bool may_say)
{
	const struct mono keys_until = w->instance->keys_until;
	SCOPED_ROWS PGresult *res = db_query(w->cli, sql_ending_open, 2,
	    (const char *[]){ w->job, text_filled_or(w->last, NULL) });

	if (res == NULL)
		return false;
	if (!w->has_stopped && db_i64(res, 0, "unsent", 0) > 0 &&
	    (w->instance->leaves_jobs || wait_count_signals() > 0)) {
		exit_wait_stop_job(w->cli, w->job);
		w->has_stopped = true;
		return true;
	}
	(void)strlcpy(w->last, PQgetvalue(res, 0, PQfnumber(res, "last")),
	    sizeof(w->last));
	if (!mono_is_set(keys_until) || mono_left_ms(keys_until) > 0)
		w->is_polled = !w->instance->leaves_jobs &&
		    db_i64(res, 0, "jobs", 0) > 0;
	if (db_i64(res, 0, "requests", 0) <= 0 &&
	    db_i64(res, 0, "queued", 0) <= 0 &&
	    (!w->is_polled || db_i64(res, 0, "jobs", 0) <= 0))
		return false;
	if (may_say && w->signals != wait_count_signals())
		say_wait(w, res);
	if (may_say && !w->has_said_error && db_text(res, 0, "error") != NULL)
		say_error(w, db_text(res, 0, "error"));
	return true;
}

/* The signals that it took to end the program count as one. */
void
exit_wait_await(struct cli *cli, struct instance *o, const char *job)
{
	struct wait w = { .cli = cli, .instance = o, .job = job,
	    .signals = -1 };
	const struct mono say_at = mono_add_ms(mono_now(), SILENT_MS);
	const int tolerated = MAX(wait_count_signals(), 1);

	(void)fflush(stdout);
	while (!(o->is_abandoned = wait_count_signals() > tolerated) &&
	    has_open_work(&w, !cli->is_json && mono_left_ms(say_at) == 0)) {
		exit_wait_expect_kill(o);
		(void)poll(NULL, 0, TICK_MS);
	}
}

/*
 * stop.c - payonce cancel: what a person may stop.
 */
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/task/note.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/lib/command/wait.h"

enum { CANCEL_LOOKS = 20 };

/* What its worker has said since, and how it ended, if it did. */
static const char	told_sql[] =
    "SELECT t.status::text AS status, t.reason, (SELECT e.detail "
    "FROM payonce.task_event e WHERE e.task_id = t.id AND e.reason = 'note' "
    "AND e.id > $2::bigint ORDER BY e.id DESC LIMIT 1) AS note, "
    NOTE_CODE_SQL " = '" NOTE_CANCEL_FAILED "' AS is_untold, "
    "t.last_error FROM payonce.generation_task t WHERE t.id = $1::bigint";

#define CANCEL_SQL(tasks) \
    "SELECT t.id, t.answer, NULL AS text_only, " \
    "(SELECT max(e.id) FROM payonce.task_event e WHERE e.task_id = t.id) " \
    "AS last_event, (SELECT coalesce(payonce.carrier_of(g), CASE WHEN " \
    "payonce.is_carrier(g.provider) THEN g.id END) FROM " \
    "payonce.generation_task g WHERE g.id = t.id) AS carrier FROM (" tasks ") t"

/* The id $1, once the person $2 is named for the events of this statement. */
#define ID_BY_ACTOR \
    "(SELECT $1::bigint FROM set_config('payonce.actor', $2, true))"

static const char	cancel_sql[] = CANCEL_SQL(
    "SELECT $1::bigint AS id, payonce.cancel(" ID_BY_ACTOR ") AS answer");

static const char	cancel_job_sql[] = CANCEL_SQL(
    "SELECT task_id AS id, answer FROM payonce.cancel_job(" ID_BY_ACTOR ") "
    "WHERE answer <> 'ended'");

/* By a living host, or the database does not say. */
static bool
kind_is_served(struct cli *cli, const char *kind)
{
	return db_count(cli, "SELECT 1 FROM payonce.alive_hosts() "
	    "WHERE kinds ? $1", 1, &kind) != 0;
}

void
kind_warn(struct cli *cli, const char *kind)
{
	if (!kind_is_served(cli, kind))
		(void)fprintf(stderr, "payonce: note: no running host serves "
		    "the kind %s; the task waits until one does.  `payonce "
		    "status` lists the kinds\n", kind);
	if (db_count(cli, "SELECT 1 FROM payonce.kind_hold WHERE kind = $1",
	    1, &kind) > 0)
		cli_advise(cli, stderr, "payonce: note: the kind %s is held, "
		    "and the task waits; `payonce status` shows how to resume "
		    "it\n", kind);
}

/*
 * Somebody works on the task and was told.  Waits a little for what comes of
 * it: only its worker knows whether it was sent, and what the provider says.
 * The tasks of a job share the looks that are left.
 */
static int
cancel_tell(struct cli *cli, struct cancel *c, const char *id,
    const char *since)
{
	const char	*params[2] = { id, since };
	const char	*status, *why;
	FILE		*out = cli->is_json ? stderr : stdout;
	PGresult	*res;
	int		 rc = EXIT_CODE_OK;

	while ((res = db_query(cli, told_sql, 2, params)) != NULL &&
	    !words_is_ended(db_text(res, 0, "status")) &&
	    db_text(res, 0, "note") == NULL && --c->looks > 0) {
		PQclear(res);
		if (wait_next(cli, CANCEL_LOOK_MS) != 0)
			return EXIT_CODE_FAILED;
	}
	if (res == NULL)
		return EXIT_CODE_FAILED;
	status = db_text(res, 0, "status");
	if (words_is_ended(status)) {
		why = words_reason(status, db_text(res, 0, "reason"));
		(void)fprintf(out, "task %s: %s%s%s\n", id,
		    words_status(status), why != NULL ? ". " : "",
		    why != NULL ? why : "");
		if (strcmp(status, "CANCELED") != 0)
			rc = EXIT_CODE_FAILED;
	} else if ((why = db_text(res, 0, "note")) != NULL) {
		(void)fprintf(out, "task %s: %s\n", id, why);
		if (db_bool(res, 0, "is_untold"))
			rc = cancel_untold(cli, c);
	} else {
		why = db_text(res, 0, "last_error");
		cli_advise(cli, out, "the cancel of task %s is requested, but "
		    "not yet processed%s%s; `payonce show %s` shows the "
		    "outcome\n", id, why != NULL ? ": " : "",
		    why != NULL ? why : "", id);
		if (strcmp(status, "SUBMITTED") == 0)
			rc = cancel_untold(cli, c);
	}
	PQclear(res);
	return rc;
}

/* What payonce.cancel() has answered for one task; the exit code. */
static int
cancel_say(struct cli *cli, struct cancel *c, const PGresult *res, int row)
{
	const char	*id = db_text(res, row, "id");
	const char	*answer = db_text(res, row, "answer");
	char		 next[64];

	if (strcmp(answer, "requested") == 0)
		return cancel_tell(cli, c, id, db_text(res, row, "last_event"));
	if (strcmp(answer, "canceled") == 0) {
		(void)printf("task %s is canceled\n", id);
		return EXIT_CODE_OK;
	}
	(void)snprintf(next, sizeof(next), "`payonce show %s` shows more", id);
	if (db_count(cli, "SELECT 1 FROM payonce.parked WHERE id = $1 AND "
	    "unwanted = 'canceled'", 1, &id) > 0) {
		cli_fail(cli, next, "task %s stays parked, because it may have "
		    "been billed; the cancel was recorded, so it is not bought "
		    "again automatically", id);
		return EXIT_CODE_FAILED;
	}
	cli_fail(cli, next, strcmp(answer, "ended") == 0 ?
	    "task %s has ended already" : "task %s cannot be canceled any "
	    "more: its result is there, or it is parked", id);
	return EXIT_CODE_FAILED;
}

/* The rows of a vendor batch are told once, with the first of them. */
static int
cancel_say_once(struct cli *cli, struct cancel *c, const PGresult *res, int row)
{
	const int	 column = PQfnumber(res, "carrier");
	const char	*carrier = PQgetvalue(res, row, column);

	for (int i = row + 1; i < PQntuples(res); i++)
		if (strcmp(PQgetvalue(res, i, column), carrier) == 0 &&
		    strcmp(db_text(res, i, "answer"), "requested") == 0)
			return EXIT_CODE_OK;
	return cancel_tell_batch(cli, c, carrier);
}

/* Cancels c.task or c.job, and says what came of it. */
static int
cancel_and_say(struct cli *cli, struct cancel c)
{
	PGresult	*res;
	const char	*job = c.job, *answer;
	const char	*params[] = { job != NULL ? job : c.task, cli_who() };
	char		 next[64];
	int		 i, rc, said;

	if ((res = db_query(cli, job != NULL ? cancel_job_sql : cancel_sql, 2,
	    params)) == NULL)
		return EXIT_CODE_FAILED;
	rc = cancel_reach_vendor(cli, &c);
	if (PQntuples(res) == 0) {
		(void)snprintf(next, sizeof(next), "`payonce show --job %s` "
		    "shows more", job);
		cli_fail(cli, next, "nothing of job %s is left to cancel",
		    job);
		rc = EXIT_CODE_FAILED;
	}
	if (cli->is_json)
		json_print_rows(res);
	for (i = PQntuples(res) - 1; i >= 0; i--) {
		answer = db_text(res, i, "answer");
		if (strcmp(answer, "requested") != 0)
			said = !cli->is_json ? cancel_say(cli, &c, res, i) :
			    strcmp(answer, "canceled") != 0;
		else if (cli->is_json && !c.is_private)
			said = EXIT_CODE_OK;
		else if (db_text(res, i, "carrier") != NULL)
			said = cancel_say_once(cli, &c, res, i);
		else
			said = cancel_say(cli, &c, res, i);
		if (said != EXIT_CODE_OK)
			rc = EXIT_CODE_FAILED;
	}
	PQclear(res);
	return rc;
}

/* A mistyped id cancels nothing.  The end of a queue goes first. */
static int
cancel_each(struct cli *cli, struct cancel c, char **words, int count)
{
	char	 number[24];
	int64_t	 id = 0;
	int	 i, rc = 0;

	for (i = 0; rc == 0 && i < count; i++)
		rc = opts_task(cli, words[i], &id);
	if (rc != 0 || (rc = db_open(cli)) != 0)
		return rc;
	wait_start(cli);
	c.task = number;
	while (count-- > 0) {
		if (opts_task(cli, words[count], &id) != 0)
			return EXIT_CODE_FAILED;
		(void)snprintf(number, sizeof(number), "%lld", (long long)id);
		if (cancel_and_say(cli, c) != 0)
			rc = EXIT_CODE_FAILED;
	}
	return rc;
}

int
cmd_cancel(struct cli *cli, int argc, char **argv)
{
	struct cancel	 c = { .looks = CANCEL_LOOKS };
	const struct opt opts[] = {
		OPT("job", "N", &c.job, "all its tasks that have not ended"),
		OPT("key-file", "FILE", &c.key_file, "the key, if a stopped "
		    "private instance must tell the vendor") };
	int		 n, rc;

	if ((n = opts_parse(cli, argc, argv, opts, 2, 0, argc)) < 0)
		return opts_status(n);
	if ((n > 0) == (c.job != NULL))
		return cli_usage(cli, n > 0 ? "name a task or a job, not both" :
		    "an argument is missing: the task's id");
	if (n > 0)
		return cancel_each(cli, c, argv, n);
	if ((rc = opts_job(cli, &c.job)) != 0 || (rc = db_open(cli)) != 0)
		return rc;
	wait_start(cli);
	return cancel_and_say(cli, c);
}

/*
 * cancel_sent.c - payonce cancel for tasks that are at their vendor.
 *
 * A vendor batch is canceled whole, so it gets one line for all its rows.  A
 * stopped private instance is started with the key for as long as that takes,
 * unless it is still collecting those tasks with the key of their command.
 */
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/task/note.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/command/wait.h"

#define ASKED	"t.cancel_requested_at IS NOT NULL AND (t.id = $1::bigint OR " \
		"t.job_id = $2::bigint)"

static const char	sent_sql[] =
    "SELECT coalesce(b.provider, t.provider) AS provider, t.model, "
    "payonce.guest_of(t.kind) AS guest, bool_and(t.job_id IS NOT NULL AND "
    "t.last_error IS NULL AND NOT payonce.is_stopped(t, (SELECT "
    "payonce.stopped_work()))) OVER () AS is_served FROM "
    "payonce.generation_task t LEFT JOIN payonce.vendor_batch_status b ON "
    "b.carrier = t.id WHERE t.submit_started_at IS NOT NULL AND t.result IS "
    "NULL AND (t.status = 'SUBMITTED' OR b.status = 'RUNNING') AND " ASKED
    " ORDER BY t.id DESC LIMIT 1";

static const char	batch_sql[] =
    "SELECT s.*, NOT s.is_open OR s.status = 'OUTCOME_UNKNOWN' AS is_over, "
    "(SELECT " NOTE_CODE_SQL " FROM payonce.generation_task WHERE "
    "id = carrier) = '" NOTE_CANCEL_SENT "' AS is_told, "
    "(SELECT count(*) FROM "
    "payonce.rows_of(b) r WHERE NOT r.is_canceled AND s.cancel_requested_at IS "
    "NULL) AS wanted FROM payonce.vendor_batch_status s JOIN "
    "payonce.vendor_batch b USING (carrier) WHERE carrier = $1";

static void
advise_again(struct cli *cli, const struct cancel *c, const char *sentence)
{
	SCOPED_TEXT char *command = advice_command(cli);
	SCOPED_TEXT char *file = NULL;

	if (c->key_file != NULL)
		file = words_quote(c->key_file);
	(void)fflush(stdout);
	(void)fprintf(stderr, "payonce cancel: the vendor has not been told, "
	    "and may go on billing.  %s, which costs nothing:\n"
	    "    %s cancel %s%s%s%s\n", sentence, text_or(command, "payonce"),
	    text_if(c->job != NULL, "--job "), text_or(c->job, c->task),
	    text_if(file != NULL, " --key-file "), text_or_empty(file));
}

int
cancel_untold(struct cli *cli, struct cancel *c)
{
	if (!c->is_private)
		return EXIT_CODE_OK;
	if (!c->is_advised)
		advise_again(cli, c, "Try again");
	c->is_advised = true;
	return EXIT_CODE_FAILED;
}

int
cancel_reach_vendor(struct cli *cli, struct cancel *c)
{
	if (instance_site_of(NULL) == NULL)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(cli, sent_sql, 2,
	    (const char *[]){ c->task, c->job });

	if (res == NULL)
		return EXIT_CODE_FAILED;

	const bool is_sent = PQntuples(res) > 0;
	const char *guest = is_sent ? db_text(res, 0, "guest") : NULL;

	if (!instance_is_idle(guest))
		return instance_resume_canceled(cli, guest, c->task, c->job);
	if (is_sent && !db_bool(res, 0, "is_served") &&
	    (instance_serve_cancel(cli, guest, db_text(res, 0, "provider"),
	    db_text(res, 0, "model"), c->key_file) != 0 ||
	    instance_resume_canceled(cli, guest, c->task, c->job) != 0)) {
		advise_again(cli, c, "Run this with the key that bought it");
		c->is_private = false;
		c->looks = 0;
		return EXIT_CODE_FAILED;
	}
	c->is_private = is_sent;
	c->looks = is_sent ? 6 * c->looks : 0;
	return 0;
}

/* A last_error settles nothing: it may be from an earlier try. */
static bool
is_settled(const PGresult *res)
{
	return PQntuples(res) == 0 || db_text(res, 0, "marked_at") == NULL ||
	    db_i64(res, 0, "wanted", 0) > 0 || db_bool(res, 0, "is_over") ||
	    db_bool(res, 0, "is_told");
}

static void
print_batch(struct cli *cli, const PGresult *res)
{
	const char	*id = db_text(res, 0, "carrier");
	const char	*rows = db_text(res, 0, "total_rows");
	const char	*error = db_text(res, 0, "last_error");

	if (db_text(res, 0, "marked_at") == NULL)
		(void)printf("vendor batch %s was not sent, and its canceled "
		    "rows will not be\n", id);
	else if (db_i64(res, 0, "wanted", 0) > 0)
		cli_advise(cli, stdout, "vendor batch %s goes on for its other "
		    "rows, so the canceled ones may still be billed; `payonce "
		    "cancel %s` stops all %s\n", id, id, rows);
	else if (db_bool(res, 0, "is_over"))
		cli_advise(cli, stdout, "vendor batch %s has ended; `payonce "
		    "show %s` shows how\n", id, id);
	else if (db_bool(res, 0, "is_told"))
		(void)printf("vendor batch %s: %s was asked to cancel its %s "
		    "rows; those that have finished are billed, and are "
		    "kept\n", id, db_text(res, 0, "provider"), rows);
	else
		cli_advise(cli, stdout, "the cancel of vendor batch %s is "
		    "requested, but has not reached the vendor%s%s; `payonce "
		    "show %s` shows the outcome\n", id,
		    text_if(error != NULL, ": "), text_or_empty(error), id);
}

int
cancel_tell_batch(struct cli *cli, struct cancel *c, const char *carrier)
{
	for (;;) {
		SCOPED_ROWS PGresult *res = db_query(cli, batch_sql, 1,
		    &carrier);

		if (res == NULL)
			return EXIT_CODE_FAILED;
		if (!is_settled(res) && --c->looks > 0) {
			if (wait_next(cli, CANCEL_LOOK_MS) != 0)
				return EXIT_CODE_FAILED;
			continue;
		}
		if (PQntuples(res) > 0 && !cli->is_json)
			print_batch(cli, res);
		if (is_settled(res))
			return EXIT_CODE_OK;
		return cancel_untold(cli, c);
	}
}

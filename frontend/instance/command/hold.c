/*
 * hold.c - holds the kinds of a batch's site while the batch is not confirmed.
 */
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/db/execute.h"
#include "frontend/lib/report/report.h"

#define IS_OWN		"coalesce(payonce.guest_of(kind), '') = $1"
#define HOLD_KINDS	"INSERT INTO payonce.kind_hold (kind, reason, " \
			"detail, by_host) SELECT kind, 'operator', 'the " \
			"batch is not running', 'payonce batch' FROM " \
			"(SELECT kind FROM payonce.kind WHERE " IS_OWN ") k"

int
instance_hold(struct cli *cli, const char *guest)
{
	return db_execute(cli, "WITH old AS (DELETE FROM payonce.kind_hold "
	    "WHERE " IS_OWN " RETURNING 1) " HOLD_KINDS ", (SELECT count(*) "
	    "FROM old) n", 1, &guest);
}

/* A hold that could end by itself is replaced. */
int
instance_hold_more(struct cli *cli, const char *guest)
{
	return db_execute(cli, HOLD_KINDS " ON CONFLICT (kind) DO UPDATE SET "
	    "reason = excluded.reason, detail = excluded.detail, by_host = "
	    "excluded.by_host, until_at = NULL, probe_task = NULL WHERE "
	    "kind_hold.reason <> 'operator'", 1, &guest);
}

/* A person's hold on a provider's name also applies to its guests. */
#define INHERITS(kind)	"p.reason = 'operator' AND p.by_host IS NULL AND " \
			"p.kind || '--' || $1 = " kind

int
instance_release(struct cli *cli, const char *guest)
{
	if (db_execute(cli, "UPDATE payonce.kind_hold h SET by_host = NULL, "
	    "detail = p.detail FROM payonce.kind_hold p WHERE "
	    INHERITS("h.kind"), 1, &guest) != 0)
		return EXIT_CODE_FAILED;
	if (db_execute(cli, "DELETE FROM payonce.kind_hold WHERE by_host = "
	    "'payonce batch' AND " IS_OWN " RETURNING pg_notify('payonce_new', "
	    "kind)", 1, &guest) != 0)
		return EXIT_CODE_FAILED;
	return db_execute(cli, "SELECT payonce.resend_lost()", 0, NULL);
}

void
instance_advise_hold(struct cli *cli, const struct instance *o,
    const char *kind)
{
	if (db_count(cli, "SELECT FROM payonce.kind_hold p WHERE "
	    INHERITS("$2"), 2, (const char *[]){ o->guest, kind }) <= 0)
		return;

	SCOPED_TEXT char *command = again_command("--state", o->shared);

	if (command != NULL)
		(void)printf("  First end the hold on %s:\n    %s release %s\n",
		    o->provider, command, o->provider);
}

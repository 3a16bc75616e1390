/*
 * server.c - the database: reached, durable, of this version, asked by
 * the right role, and held back by nobody's old transaction.
 */
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/report/report.h"
#include "sql/migrate.h"
#include "sql/migrations.h"
#include "sql/queries.h"

int
doctor_connection(struct doctor *d)
{
	struct cli	*cli = d->cli;
	const char	*conninfo = cli->conninfo;
	char		*why = NULL, *next = NULL;
	int		 rc;

	if (conninfo == NULL && d->conf != NULL)
		conninfo = d->conf->database;
	if (conninfo == NULL) {
		doctor_say(d, HEALTH_SKIP, "connection", "correct the "
		    "configuration first, or give -d", "not tried: the "
		    "configuration names it");
		return EXIT_CODE_FAILED;
	}
	/* what root alone can reach is of no use to payonced */
	if ((rc = db_connect(cli, conninfo, d->starter, &next, &why)) != 0)
		doctor_say(d, HEALTH_FAIL, "connection", next, "%s: %s",
		    cli->where != NULL ? cli->where : "",
		    why != NULL ? why : "out of memory");
	else
		doctor_say(d, HEALTH_OK, "connection", NULL,
		    "%s, PostgreSQL %s", cli->where != NULL ? cli->where : "",
		    PQparameterStatus(cli->db, "server_version"));
	mem_free(next);
	mem_free(why);
	return rc;
}

int
doctor_schema(struct doctor *d)
{
	PGresult	*res = db_try(d->cli, "SELECT coalesce(max(version), 0)"
	    " AS version FROM payonce.migration", 0, NULL);
	int		 wanted = migrations[nmigrations - 1].version;
	int64_t		 is = 0, serves_from = 0;
	bool		 is_good;

	if (PQresultStatus(res) == PGRES_TUPLES_OK)
		is = db_i64(res, 0, "version", 0);
	PQclear(res);
	/* release 6937d36 lacks it */
	res = db_try(d->cli, "SELECT payonce.serves_from()", 0, NULL);
	if (PQresultStatus(res) == PGRES_TUPLES_OK)
		serves_from = db_i64(res, 0, "serves_from", 0);
	else if (is >= wanted)
		is = 0;
	PQclear(res);
	is_good = is >= wanted && wanted >= serves_from;
	if (is_good)
		doctor_say(d, HEALTH_OK, "schema", NULL, "version %lld%s",
		    (long long)is, is > wanted ? ", made by a newer payonce "
		    "that other hosts have" : "");
	else if (is == 0)
		doctor_say(d, HEALTH_FAIL, "schema", "run `payonce migrate`; "
		    "or let its owner GRANT this role payonce_app or "
		    "payonce_operator", "there is none, or role %s may not "
		    "see it", PQuser(d->cli->db));
	else
		doctor_say(d, HEALTH_FAIL, "schema", is < wanted ?
		    "run `payonce migrate`" : "use a payonce as new as the "
		    "schema", "version %lld, this payonce needs %d",
		    (long long)is, wanted);
	return is_good ? 0 : EXIT_CODE_FAILED;
}

/* Some managed servers replicate by other means, so this is only a warning. */
static void
check_standby(struct doctor *d)
{
	PGresult	*res = doctor_ask(d, "standby", "SELECT "
	    "current_setting('synchronous_standby_names') = '' OR NOT EXISTS "
	    "(SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', "
	    "'quorum') OR sync_state IS NULL) AS is_missing", 0, NULL);

	if (res != NULL && db_bool(res, 0, "is_missing"))
		doctor_say(d, HEALTH_WARN, "standby", "set up a synchronous "
		    "standby, or remove lossless_failover; see "
		    "reference/CLUSTERS.md",
		    "lossless_failover is set, but PostgreSQL has no "
		    "synchronous standby, so a failover could pay twice");
	PQclear(res);
}

#define SETTINGS_WITH(problem)	"SELECT system_id, timeline, " problem \
				" AS problem FROM payonce.settings_for($1)"

/*
 * Asks the function that payonced itself asks at its start.  A role that may
 * not call it still reads the three settings that matter most.
 */
void
doctor_settings(struct doctor *d)
{
	const bool	 is_trusted = d->conf != NULL &&
			    d->conf->has_durable_storage;
	const bool	 is_lossless = d->conf != NULL &&
			    d->conf->has_lossless_failover;
	const char	*params[] = { is_trusted ? "t" : "f" };
	PGresult	*res = db_try(d->cli, is_lossless ?
	    SETTINGS_WITH("coalesce(problem, payonce.lossless_problem())") :
	    SETTINGS_WITH("problem"), 1, params);
	const char	*problem;

	if (PQresultStatus(res) == PGRES_TUPLES_OK) {
		problem = db_text(res, 0, "problem");
		if (problem != NULL)
			doctor_say(d, HEALTH_FAIL, "settings", "change that: "
			    "payonced refuses to run here", "%s", problem);
		else
			doctor_say(d, HEALTH_OK, "settings", NULL, "commits "
			    "are durable%s (system %s, timeline %s)",
			    is_trusted ? ", if durable_storage is right" : "",
			    db_text(res, 0, "system_id"),
			    db_text(res, 0, "timeline"));
		if (!is_lossless && db_i64(res, 0, "timeline", 0) > UINT32_MAX)
			doctor_say(d, HEALTH_WARN, "timeline", "see \"Managed "
			    "PostgreSQL\" in DEPLOYMENT.md", "WAL functions "
			    "are refused: each restart counts as a failover");
		PQclear(res);
		if (is_lossless)
			check_standby(d);
		return;
	}
	PQclear(res);
	if ((res = doctor_ask(d, "settings", "SELECT string_agg(name || ' is ' "
	    "|| setting, ', ') AS off FROM pg_settings WHERE name IN ('fsync', "
	    "'full_page_writes', 'synchronous_commit') AND setting = 'off'",
	    0, NULL)) == NULL)
		return;
	problem = db_text(res, 0, "off");
	doctor_say(d, problem != NULL ? HEALTH_WARN : HEALTH_OK, "settings",
	    problem != NULL ? "set it on: this role's commits may be lost "
	    "(payonced checks its own role)" :
	    NULL, "%s%s%s", problem != NULL ? problem : "commits are durable",
	    problem != NULL ? " for role " : "", problem != NULL ?
	    PQuser(d->cli->db) : "");
	PQclear(res);
}

/*
 * Asks what the role may do, not only which roles it has: the owner of the
 * schema may do everything without a grant.
 */
static const char	role_sql[] =
    "SELECT current_user AS me, (SELECT rolsuper FROM pg_roles WHERE rolname "
    "= current_user) AS is_super, (SELECT bool_or(has_function_privilege("
    "oid, 'EXECUTE')) FROM pg_proc WHERE proname = 'claim_tasks' AND "
    "pronamespace = 'payonce'::regnamespace) AS may_run, concat_ws(', ', "
    "(SELECT 'owner of the schema' FROM pg_namespace WHERE nspname = "
    "'payonce' AND pg_has_role(current_user, nspowner, 'USAGE')), (SELECT "
    "string_agg(rolname, ', ' ORDER BY rolname) FROM pg_roles WHERE rolname "
    "IN ('payonce_app', 'payonce_operator', 'payonce_supervisor') AND "
    "pg_has_role(current_user, oid, 'USAGE'))) AS roles";

void
doctor_role(struct doctor *d)
{
	PGresult	*res = doctor_ask(d, "role", role_sql, 0, NULL);
	const char	*roles, *me;

	if (res == NULL)
		return;
	roles = db_text(res, 0, "roles");
	me = db_text(res, 0, "me");
	if (db_bool(res, 0, "is_super"))
		doctor_say(d, HEALTH_WARN, "role", "fine in a sandbox; "
		    "elsewhere give payonced a login of its own: `payonce "
		    "setup` does, or CREATE ROLE payonce LOGIN IN ROLE "
		    "payonce_supervisor, payonce_operator",
		    "%s is a superuser: nothing stops its mistakes", me);
	else if (d->conf != NULL && !db_bool(res, 0, "may_run"))
		doctor_say(d, HEALTH_FAIL, "role", "`payonce setup` gives "
		    "it the right, or the owner of the schema does: GRANT "
		    "payonce_supervisor TO it",
		    "%s is the role of `database`, but may not run payonced",
		    me);
	else if (d->conf != NULL && (d->conf->console.listen != NULL ||
	    d->conf->gateway.listen != NULL) && db_count(d->cli, "SELECT "
	    "set_config('role', 'payonce_operator', true)", 0, NULL) != 1)
		doctor_say(d, HEALTH_FAIL, "role", "`payonce migrate` makes "
		    "the owner of the schema an operator; for another login: "
		    "GRANT payonce_operator TO it", "%s cannot become "
		    "payonce_operator, as console and gateway do", me);
	else if (roles[0] == '\0')
		doctor_say(d, HEALTH_WARN, "role", "let the owner of the "
		    "schema GRANT it payonce_app or payonce_operator",
		    "%s has none of payonce's roles", me);
	else
		doctor_say(d, HEALTH_OK, "role", NULL, "%s: %s", me, roles);
	PQclear(res);
}

/* The roles belong to the whole server: a dump of a database has none. */
void
doctor_roles(struct doctor *d)
{
	PGresult	*res = doctor_ask(d, "roles", sql_missing_roles, 0,
			    NULL), *may = NULL;
	const char	*missing = res != NULL ? db_text(res, 0, "missing") :
			    NULL;
	static const char next[] = "run `payonce migrate` as the owner of the "
			    "schema: it creates them and grants their rights";

	if (missing != NULL)
		doctor_say(d, HEALTH_FAIL, "roles", next, "not all are there, "
		    "as after a dump was restored on another server: %s",
		    missing);
	else if (res != NULL && (may = doctor_ask(d, "roles", "SELECT "
	    "has_schema_privilege('payonce_app', 'payonce', 'USAGE') AS may",
	    0, NULL)) != NULL && !db_bool(may, 0, "may"))
		doctor_say(d, HEALTH_FAIL, "roles", next, "they have no rights "
		    "here, as after a dump was restored without them");
	else if (may != NULL)
		doctor_say(d, HEALTH_OK, "roles", NULL, "all are there, with "
		    "their rights");
	PQclear(res);
	PQclear(may);
}

void
doctor_snapshots(struct doctor *d)
{
	const char	*params[] = { d->age };
	PGresult	*res, *may;
	char		 span[32], next[256];
	bool		 sees_all;
	int		 i;

	may = doctor_ask(d, "transactions", "SELECT pg_has_role(current_user, "
	    "'pg_read_all_stats', 'USAGE') AS may", 0, NULL);
	if (may == NULL)
		return;
	sees_all = db_bool(may, 0, "may");
	if (!sees_all)
		doctor_say(d, HEALTH_SKIP, "transactions", "GRANT "
		    "pg_read_all_stats to it, or ask as the owner",
		    "role %s sees its own sessions only", PQuser(d->cli->db));
	PQclear(may);
	if ((res = doctor_ask(d, "transactions", sql_doctor_snapshots, 1,
	    params)) == NULL)
		return;
	for (i = 0; i < PQntuples(res); i++) {
		words_span(db_i64(res, i, "age_s", 0), span, sizeof(span));
		(void)snprintf(next, sizeof(next), "end it: while it is open, "
		    "vacuum cleans nothing behind it and claims get slower: "
		    "%s",
		    db_text(res, i, "remedy"));
		doctor_say(d, HEALTH_WARN, "transactions", next,
		    "%s%s%s", db_text(res, i, "who"),
		    db_text(res, i, "age_s") != NULL ? ", open for " : "",
		    db_text(res, i, "age_s") != NULL ? span : "");
	}
	if (PQntuples(res) == 0 && sees_all)
		doctor_say(d, HEALTH_OK, "transactions", NULL,
		    "none is older than %s s", d->age);
	PQclear(res);
}

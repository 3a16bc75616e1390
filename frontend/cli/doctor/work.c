/*
 * work.c - hosts and tasks: who is there, what stands still, and what
 * waits for a person.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/mem.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/cli/doctor/doctor.h"
#include "frontend/lib/report/findings.h"
#include "sql/queries.h"

/* One line for each row: check, state, text and what to do about it. */
struct work_rule {
	const char	*check;
	enum health	 health;
	const char	*sql;		/* -> text, next */
	const char	*good;		/* when there is no row; NULL: silent */
};

static const struct work_rule rules[] = {
	{ "hosts", HEALTH_OK,
	    "SELECT owner || ' is alive, version ' || version || ', serves ' "
	    "|| coalesce((SELECT string_agg(k, ', ' ORDER BY k) FROM "
	    "jsonb_object_keys(kinds) k), 'nothing') AS text, NULL AS next "
	    "FROM payonce.alive_hosts() ORDER BY owner", NULL },
	{ "hosts", HEALTH_OK,
	    "SELECT owner || ' was stopped ' || to_char(left_at, 'YYYY-MM-DD "
	    "HH24:MI TZ') AS text, NULL AS next FROM payonce.host WHERE "
	    "left_at > now() - interval '1 day' AND owner NOT IN (SELECT "
	    "owner FROM payonce.awaited) ORDER BY owner", NULL },
	{ "barrier", HEALTH_WARN,
	    "SELECT 'tasks up to ' || max_task_id || ', and newer ones with a "
	    "key, wait because the database may have lost commits (' || cause "
	    "|| ')' AS text, CASE WHEN awaited > 0 THEN NULL WHEN left_s > 0 "
	    "THEN 'they resume by themselves in ' || left_s || ' s' ELSE 'they "
	    "resume as soon as a payonced is running' END AS next "
	    "FROM payonce.barrier", NULL },
	{ "kinds", HEALTH_WARN, sql_doctor_models, NULL },
	{ "versions", HEALTH_WARN,
	    "SELECT 'the hosts run ' || string_agg(version, ', ' ORDER BY "
	    "regexp_match(version, '([0-9]+)[.]([0-9]+)')::numeric[], version) "
	    "AS text, 'upgrade the older ones' AS next FROM (SELECT DISTINCT "
	    "version FROM payonce.alive_hosts()) h "
	    "HAVING count(version) > 1", NULL },
	{ "pauses", HEALTH_WARN,
	    "SELECT kind || ' pauses on ' || owner || ' for ' || left_s || "
	    "' s more (' || reason || ')' || coalesce(': ' || detail, '') AS "
	    "text, 'it resumes by itself; a reload of payonced tries at once' "
	    "AS next FROM payonce.pause_status ORDER BY kind, owner", NULL },
	{ "batches", HEALTH_WARN,
	    "SELECT 'vendor batch ' || carrier || ', with ' || open_rows || "
	    "' open rows of kind ' || kind || ': ' || last_error AS text, "
	    "'payonce show ' || carrier AS next FROM "
	    "payonce.vendor_batch_status WHERE is_open AND last_error IS NOT "
	    "NULL AND status <> 'OUTCOME_UNKNOWN' ORDER BY carrier LIMIT 20",
	    NULL },
	/*
	 * Somebody can still compare them with the provider's monthly bill.
	 * Events name the tasks whose equal ids were noticed.  Two ids that
	 * were recorded in the same moment went unnoticed, so the tasks in
	 * flight are compared, too.
	 */
	{ "requests", HEALTH_WARN, sql_doctor_requests,
	    "no two tasks have one request id" },
	/* any claim takes over an expired lease within seconds */
	{ "leases", HEALTH_WARN, sql_doctor_leases,
	    "none is stuck" },
	{ "deadlines", HEALTH_WARN,
	    "SELECT 'task ' || id || ': its finished result was to be fetched "
	    "before ' || to_char(fetch_before, 'YYYY-MM-DD HH24:MI:SS TZ') AS "
	    "text, 'payonce show ' || id AS next "
	    "FROM payonce.generation_task WHERE fetch_before < now() "
	    "AND status IN ('RUNNING', 'SUBMITTED') "
	    "ORDER BY id LIMIT 20", NULL },
	{ "table", HEALTH_WARN,
	    "SELECT n_dead_tup || ' dead rows beside ' || n_live_tup || ' "
	    "live ones, last vacuum ' || "
	    "coalesce(to_char(greatest(last_vacuum, last_autovacuum), "
	    "'YYYY-MM-DD HH24:MI TZ'), 'never') AS text, 'check that "
	    "autovacuum is on and that no old transaction (below) holds it "
	    "back; VACUUM payonce.' || relname AS next FROM "
	    "pg_stat_user_tables WHERE schemaname = 'payonce' AND n_dead_tup > "
	    "100000 AND n_dead_tup > n_live_tup",
	    "vacuum keeps up" },
};

static void
apply(struct doctor *d, const struct work_rule *r)
{
	const char	*params[] = { d->age };
	int		 n = strstr(r->sql, "$1") != NULL ? 1 : 0, i;
	PGresult	*res = doctor_ask(d, r->check, r->sql, n, params);

	for (i = 0; i < PQntuples(res); i++)
		doctor_say(d, r->health, r->check, db_text(res, i, "next"),
		    "%s", db_text(res, i, "text"));
	if (res != NULL && i == 0 && r->good != NULL)
		doctor_say(d, HEALTH_OK, r->check, NULL, "%s", r->good);
	PQclear(res);
}

/* The check under which a finding is shown, unless that is its own code. */
static const struct {
	const char *finding;
	const char *check;
	const char *good;	/* if there is no such finding */
} checks[] = {
	{ "no_host", "hosts", NULL },
	{ "silent_host", "hosts", NULL },
	{ "awaited", "barrier", NULL },
	{ "lost_order", "jobs", NULL },
	{ "missing_provider", "providers", NULL },
	{ "account_failures", "accounts", NULL },
	{ "limit", "budgets", NULL },
	{ "unserved", "kinds",
	    "each kind with pending tasks has a running host" },
	{ "held", "holds", "no kind is held" },
	{ "parked", "parked", "no task waits for a person" },
};

static void
say_finding(struct doctor *d, const PGresult *res, int row)
{
	const char *code = db_text(res, row, "finding"), *check = code;
	const char *cause = db_text(res, row, "cause");
	const bool is_fatal = text_is_same(code, "no_host") &&
	    db_i64(res, row, "tasks", 0) > 0;
	char *headline = finding_headline(res, row);
	char *command = finding_command(d->cli, res, row);
	char *next = mem_printf("%s%s%s", db_text(res, row, "advice"),
	    command != NULL ? ": " : "", command != NULL ? command : "");

	for (size_t i = 0; i < countof(checks); i++)
		if (text_is_same(checks[i].finding, code))
			check = checks[i].check;
	doctor_say(d, is_fatal ? HEALTH_FAIL : HEALTH_WARN, check, next,
	    "%s%s%s", headline, cause != NULL ? ". " : "",
	    cause != NULL ? cause : "");
	mem_free(next);
	mem_free(command);
	mem_free(headline);
}

static bool
has_finding(const PGresult *res, const char *code)
{
	for (int i = 0; i < PQntuples(res); i++)
		if (text_is_same(db_text(res, i, "finding"), code))
			return true;
	return false;
}

/* A private instance's hosts come and go with its commands. */
static bool
applies(const struct doctor *d, const char *check)
{
	return !d->is_private || (strcmp(check, "hosts") != 0 &&
	    strcmp(check, "kinds") != 0);
}

static void
findings(struct doctor *d)
{
	SCOPED_ROWS PGresult *res = doctor_ask(d, "findings", sql_findings, 0,
	    NULL);

	if (res == NULL)
		return;
	for (int i = 0; i < PQntuples(res); i++)
		say_finding(d, res, i);
	for (size_t i = 0; i < countof(checks); i++)
		if (checks[i].good != NULL && applies(d, checks[i].check) &&
		    !has_finding(res, checks[i].finding))
			doctor_say(d, HEALTH_OK, checks[i].check, NULL, "%s",
			    checks[i].good);
}

/* The last reload decides about a budget, on whichever host that was. */
static void
budgets(struct doctor *d)
{
	const struct conf_budget	*b;
	const char			*params[5];
	PGresult			*res;
	size_t				 i;

	for (i = 0; d->conf != NULL && i < d->conf->nbudgets; i++) {
		b = &d->conf->budgets[i];
		params[0] = b->name;
		params[1] = b->hard;
		params[2] = b->soft;
		params[3] = b->currency;
		params[4] = b->per;
		res = doctor_ask(d, "budgets", "SELECT by_host, concat_ws(', ',"
		    " 'limit ' || hard, 'soft ' || soft, currency, 'per ' || "
		    "per) AS rule FROM payonce.budget WHERE name = $1 AND "
		    "(hard, soft, currency, per) IS DISTINCT FROM ($2::numeric,"
		    " $3::numeric, $4::text, $5::text)", 5, params);
		if (PQntuples(res) > 0)
			doctor_say(d, HEALTH_WARN, "budgets", "write the same "
			    "into the payonce.conf of each host, and reload "
			    "payonced", "budget %s differs from this "
			    "payonce.conf: %s reloaded last, so all hosts use "
			    "%s", b->name, db_text(res, 0, "by_host"),
			    db_text(res, 0, "rule"));
		PQclear(res);
	}
}

/* In a private instance, work waits for its command and not for a host. */
static void
stopped(struct doctor *d)
{
	PGresult	*res = doctor_ask(d, "stopped", sql_stopped_jobs, 0,
			    NULL);

	for (int i = 0; i < PQntuples(res); i++)
		doctor_say(d, HEALTH_WARN, "stopped", "`payonce status` shows "
		    "how", "%s", db_text(res, i, "text"));
	PQclear(res);
}

void
doctor_work(struct doctor *d)
{
	size_t	 i;

	for (i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (applies(d, rules[i].check))
			apply(d, &rules[i]);
	findings(d);
	if (d->is_private)
		stopped(d);
	budgets(d);
	doctor_money(d);
}

/*
 * session.c - from a new connection to the first claim.
 *
 * Behind a new connection may stand another server, or the same one with an
 * older memory.  So after each connect the steps of enum session_state are
 * taken in their order, and nothing relies on a step that was not taken: no
 * mark is written before the server is known to keep it, and nothing is claimed
 * before our receipts are told.  history.c takes the later steps.
 */
#include "supervisor/session/session.h"

#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "sql/connect.h"
#include "sql/migrations.h"
#include "supervisor/session/history.h"
#include "supervisor/supervisor.h"

#define RETRY_MS	1000
#define REFUSED_MS	60000	/* before the same is told again */
#define REFUSAL_MAX	1024	/* a longer path is cut */
#define SETTINGS_OF(problem)	"select system_id, timeline, "		\
	"schema_version, coalesce(to_jsonb(s) ->> 'serves_from', '1'), " \
	problem ", current_setting('transaction_read_only')::boolean "	\
	"from payonce."

static const char *const state_names[] = {
	[SESSION_NEW] = "new",
	[SESSION_SAFE] = "safe",
	[SESSION_ENTERED] = "entered",
	[SESSION_CLAIMS] = "claims",
	[SESSION_READY] = "ready",
};

static void	session_look(struct super *);
static void	session_on_settings(struct super *, enum db_outcome, PGresult *,
		    void *);
static int	session_note_server(struct super *, const char *system_id,
		    int64_t timeline);
static void	session_refuse(struct super *, const char *what);
static void	session_refuse_schema(struct super *, int64_t version);
static void	session_refuse_database(struct super *, const char *sqlstate);

void
session_run(struct super *super)
{
	struct session *s = &super->session;

	if (!db_is_up(super->db) || super->state >= SUPER_LEAVING)
		return;
	if (s->state >= SESSION_SAFE)
		history_run(super);
	else if (!s->is_asking && !mono_is_before(mono_now(), s->next_step))
		session_look(super);
}

void
session_begin(struct super *super)
{
	super->session.is_fresh = true;
	session_set(super, SESSION_NEW);
}

/* The only writer of the state. */
void
session_set(struct super *super, enum session_state state)
{
	struct session *s = &super->session;

	if (s->state == state)
		return;
	log_debug("session %s -> %s", state_names[s->state],
	    state_names[state]);
	s->state = state;
	s->next_step = mono_now();
	wake_now(super);	/* the next step waits for no other event */
	/* A mark that the server may forget is none. */
	db_allow_marks(super->db, state >= SESSION_ENTERED);
	if (state < SESSION_CLAIMS)
		return;
	claim_want(super, NULL, true);
	if (super->state == SUPER_STARTING) {
		super->state = SUPER_READY;
		log_info("ready, owner %s, system %s timeline %lld",
		    super->host, s->system_id, (long long)s->timeline);
	}
}

void
session_retry(struct super *super)
{
	super->session.next_step = mono_add_ms(mono_now(), RETRY_MS);
	wake_within(super, RETRY_MS);
}

void
session_done(struct super *super)
{
	mem_free(super->session.system_id);
	mem_free(super->session.refusal);
}

/* Release 6937d36 has no serves_from, and must still tell its age. */
static struct db_call *
settings_call(const struct conf *conf)
{
	struct db_call *c = NULL;

	if (!conf->has_lossless_failover)
		return db_call_new("settings", conf->has_durable_storage ?
		    SETTINGS_OF("problem") "settings_for(true) s" :
		    SETTINGS_OF("problem") "settings() s");
	c = db_call_new("settings",
	    SETTINGS_OF("coalesce(problem, payonce.lossless_problem())")
	    "settings_for($1) s");
	db_call_add_bool(c, conf->has_durable_storage);
	return c;
}

/*
 * After a refusal the connections are made anew first: a server tells a role's
 * settings at the connect, so that ALTER ROLE, which may have mended what was
 * refused, would not be seen on the old ones.
 */
static void
session_look(struct super *super)
{
	struct session *s = &super->session;
	struct db_call *c = NULL;

	if (s->refusal != NULL && !s->is_fresh) {
		db_renew(super->db);
		return;
	}
	c = settings_call(super->conf);
	s->is_asking = db_call_send(super->db, &c, session_on_settings,
	    NULL) == 0;
	s->is_fresh = false;
}

static void
session_on_settings(struct super *super, enum db_outcome outcome,
    PGresult *res, void *arg)
{
	struct session *s = &super->session;
	const int64_t known = migrations[nmigrations - 1].version;
	int64_t version = 0, timeline = 0, serves_from = 0;

	(void)arg;
	s->is_asking = false;
	if (outcome == DB_GONE)
		return;
	if (outcome != DB_OK) {
		session_retry(super);
		session_refuse_database(super, db_sqlstate(super->db));
		return;
	}
	if (PQntuples(res) != 1 || num_parse_i64(PQgetvalue(res, 0, 1), 0,
	    INT64_MAX, &timeline) != 0 || num_parse_i64(PQgetvalue(res, 0, 2),
	    0, INT32_MAX, &version) != 0 || num_parse_i64(PQgetvalue(res, 0,
	    3), 0, INT32_MAX, &serves_from) != 0) {
		session_refuse(super, "the database's schema is not "
		    "recognized; run \"payonce migrate\"");
		return;
	}
	if (version < known || known < serves_from) {
		session_refuse_schema(super, version);
		return;
	}
	if (!PQgetisnull(res, 0, 4)) {
		session_refuse(super, PQgetvalue(res, 0, 4));
		return;
	}
	if (*PQgetvalue(res, 0, 5) == 't') {
		session_wait(super, CONNECT_READ_ONLY);
		return;
	}
	if (s->refusal != NULL)
		log_info("the database is usable again");
	mem_free(s->refusal);
	s->refusal = NULL;
	if (session_note_server(super, PQgetvalue(res, 0, 0), timeline) == 0)
		session_set(super, SESSION_SAFE);
	else
		session_retry(super);
}

/* Workers write it into their receipts, for people. */
static int
session_note_server(struct super *super, const char *system_id,
    int64_t timeline)
{
	struct session *s = &super->session;
	char *copy = NULL;

	if (s->system_id != NULL && strcmp(s->system_id, system_id) == 0 &&
	    s->timeline == timeline)
		return 0;
	copy = mem_strdup(system_id);
	if (copy == NULL)
		return PO_ENOMEM;
	if (s->system_id != NULL)
		log_warnx("database is now system %s timeline %lld (was %s, "
		    "%lld)", system_id, (long long)timeline, s->system_id,
		    (long long)s->timeline);
	mem_free(s->system_id);
	s->system_id = copy;
	s->timeline = timeline;
	return 0;
}

/*
 * At the start the operator reads the sentence and acts, so the process ends.
 * Later the database may be on its way to health, and what was sent must still
 * be answered: the process stays, and claims nothing.
 */
static void
session_refuse(struct super *super, const char *what)
{
	if (super->session.system_id == NULL)
		fatalx("refusing to start: %s", what);
	session_wait(super, what);
}

/* Claims nothing, and looks again soon. */
void
session_wait(struct super *super, const char *what)
{
	struct session *s = &super->session;
	struct mono now = mono_now();

	session_retry(super);
	if (s->refusal != NULL && strcmp(s->refusal, what) == 0 &&
	    mono_diff_ms(now, s->refused_at) < REFUSED_MS)
		return;
	log_warnx("not claiming tasks: %s", what);
	mem_free(s->refusal);
	s->refusal = mem_strdup(what);	/* NULL: told once more */
	s->refused_at = now;
}

static void
session_refuse_schema(struct super *super, int64_t version)
{
	int64_t known = migrations[nmigrations - 1].version;
	char text[REFUSAL_MAX];

	if (version < known)
		(void)snprintf(text, sizeof(text), "the database has schema "
		    "version %lld, this program needs %lld; %srun `payonce -c "
		    "%s migrate`", (long long)version, (long long)known,
		    version < BASELINE_VERSION ? "stop all hosts and " : "",
		    super->conf_path);
	else
		(void)snprintf(text, sizeof(text), "the database has schema "
		    "version %lld, which no longer serves this program "
		    "(%lld); install the newer payonced", (long long)version,
		    (long long)known);	/* both fit */
	session_refuse(super, text);
}

/* Even the question failed: the error may tell what an operator can mend. */
static void
session_refuse_database(struct super *super, const char *sqlstate)
{
	char text[REFUSAL_MAX];

	if (strcmp(sqlstate, "3F000") == 0 || strcmp(sqlstate, "42883") == 0)
		(void)snprintf(text, sizeof(text), "the database has no "
		    "payonce schema of this version; run `payonce -c %s "
		    "migrate`", super->conf_path);
	else if (strcmp(sqlstate, "42501") == 0)
		(void)snprintf(text, sizeof(text), "role %s may not run the "
		    "supervisor; let the owner of the schema GRANT "
		    "payonce_supervisor TO %s, or name another user= in "
		    "`database` of %s", db_role(super->db),
		    db_role(super->db), super->conf_path);
	else
		return;
	session_refuse(super, text);
}

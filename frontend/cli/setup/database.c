/*
 * database.c - makes the database, its schema and its logins.
 */
#include "frontend/cli/setup/setup.h"

#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/installation.h"
#include "frontend/cli/doctor/password.h"
#include "sql/connect.h"
#include "sql/migrate.h"
#include "sql/remedy.h"

/* What payonced asks for, and `payonce resolve`. */
static const char	ready_sql[] =
    "SELECT max(version) = $1::int AND (SELECT bool_and("
    "has_function_privilege(oid, 'EXECUTE')) FROM pg_proc WHERE proname IN "
    "('claim_tasks', 'resolve') AND pronamespace = 'payonce'::regnamespace) "
    "AS ready "
    "FROM payonce.migration";

static const char	login_sql[] =
    "SELECT pg_has_role($1::name, 'payonce_supervisor', 'USAGE') AND "
    "pg_has_role($1::name, 'payonce_operator', 'USAGE') AS ready";

static const char	owner_sql[] =
    "SELECT pg_has_role(datdba, 'USAGE') AS ready FROM pg_database "
    "WHERE datname = $1";

static const char *
string_of(const struct setup *s)
{
	return text_or(s->database, s->conf->database);
}

/*
 * Connects as that user of the system, or as root if it is NULL.  A login or a
 * database that is NULL comes from the connection string.
 */
static void
connect_to(const struct setup *s, const char *user, const char *login,
    const char *database)
{
	static const char *const keys[] = { "dbname", "user", "dbname", NULL };
	const char *values[] = { string_of(s), login, database, NULL };

	PQfinish(s->cli->db);
	if (user != NULL)
		s->cli->db = db_connect_as(user, keys, values);
	else
		s->cli->db = connect_database(keys, values);
}

/* Whether the query returns one row, with a true column "ready". */
static bool
is_true(struct cli *cli, const char *sql, const char *param)
{
	SCOPED_ROWS PGresult *res = db_try(cli, sql, 1, &param);

	return PQresultStatus(res) == PGRES_TUPLES_OK && PQntuples(res) == 1 &&
	    db_bool(res, 0, "ready");
}

/* The service's own login finds all that it needs; else s->why may say more. */
bool
service_can(struct setup *s)
{
	connect_to(s, s->user, NULL, NULL);

	const PGconn *db = s->cli->db;

	mem_free(s->login);
	mem_free(s->name);
	mem_free(s->why);
	/* In a dry run the user may not exist, and then nothing connects. */
	if (db == NULL) {
		s->login = mem_strdup(s->user);
		s->name = mem_strdup("payonce");
		s->why = mem_strdup("");
		return false;
	}
	s->login = mem_strdup(PQuser(db));
	s->name = mem_strdup(PQdb(db));
	s->why = term_clean(PQerrorMessage(db));
	return PQstatus(db) == CONNECTION_OK &&
	    is_true(s->cli, ready_sql, s->version);
}

/* A string's password or passfile may be readable only by root. */
static bool
has_installation(struct setup *s, const char *id)
{
	static const char	 sql[] =
	    "SELECT payonce.installation() = $1 AS ready";

	connect_to(s, s->user, NULL, NULL);
	if (PQstatus(s->cli->db) != CONNECTION_OK)
		connect_to(s, NULL, NULL, NULL);
	return PQstatus(s->cli->db) == CONNECTION_OK &&
	    is_true(s->cli, sql, id);
}

/* False if the configured database cannot be asked. */
static bool
has_no_tasks(const struct setup *s)
{
	const struct setup	 old = { .cli = s->cli, .conf = s->conf };

	connect_to(&old, s->user, NULL, NULL);
	return PQstatus(s->cli->db) == CONNECTION_OK && is_true(s->cli,
	    "SELECT NOT EXISTS (SELECT FROM payonce.generation_task LIMIT $1) "
	    "AS ready", "1");
}

/* It is not wrapped, so that it can be pasted.  A password is never shown. */
static void
print_return(const struct setup *s)
{
	SCOPED_TEXT char *command = advice_command(s->cli);
	SCOPED_TEXT char *line = mem_printf("database = \"%s\"",
	    s->conf->database);
	SCOPED_TEXT char *quoted = words_quote(s->conf->database);

	if (command != NULL && quoted != NULL &&
	    !password_is_in(line, strlen(line)))
		(void)printf("      to return to it: %s setup %s --database "
		    "%s\n", command, s->provider, quoted);
}

void
warn_of_move(struct setup *s)
{
	char	 id[INSTALLATION_ID_SIZE];

	if (s->database == NULL || strcmp(s->database, s->conf->database) == 0)
		return;
	/* The service has never run. */
	if (installation_read(s->conf->state_dir, id) == NULL)
		return;
	if (has_no_tasks(s) || has_installation(s, id))
		return;
	doctor_say(&s->says, HEALTH_WARN, "database", NULL, "this service has "
	    "used another database, and its tasks, decisions and spending stay "
	    "there. In the new one a repeated order may be bought again, and "
	    "decided tasks may come back parked");
	if (!s->cli->is_json && !s->is_dry)
		print_return(s);
}

/* Not by db_query(), which opens a transaction: CREATE DATABASE wants none. */
static int
execute(struct setup *s, const char *verb, const char *name, const char *rest)
{
	char *quoted = PQescapeIdentifier(s->cli->db, name, strlen(name));
	SCOPED_ROWS PGresult *res = NULL;

	if (quoted != NULL) {
		SCOPED_TEXT char *sql = mem_printf("%s %s %s", verb, quoted,
		    rest);

		PQfreemem(quoted);
		res = PQexec(s->cli->db, sql);
	}
	if (PQresultStatus(res) == PGRES_COMMAND_OK)
		return 0;
	db_explain(s->cli, res);
	return EXIT_CODE_FAILED;
}

/*
 * Connects as the administrator, or says what to do about a refusal.  At
 * another host that is the one of the login that was given: nobody is postgres
 * there.
 */
static int
administer(struct setup *s, const char *database)
{
	SCOPED_TEXT char *next = NULL;

	connect_to(s, ADMIN, ADMIN, database);
	if (PQstatus(s->cli->db) == CONNECTION_OK)
		return 0;
	if (s->is_elsewhere) {
		if (s->why[0] != '\0')
			next = db_remedy(string_of(s), NULL, s->why);
		else
			next = mem_strdup("name the login that owns it");
		cli_fail(s->cli, next, "%s cannot create the schema in the "
		    "database %s: %s", s->login, s->name,
		    text_filled_or(s->why, "it is not the owner"));
		return EXIT_CODE_FAILED;
	}

	SCOPED_TEXT char *why = term_clean(s->cli->db == NULL ?
	    "this machine has no user " ADMIN : PQerrorMessage(s->cli->db));

	next = mem_printf("%s.  setup creates databases only on a local "
	    "PostgreSQL server (apt-get install postgresql); elsewhere "
	    "--database names a login that owns one", remedy_connect(why));
	cli_fail(s->cli, next, "no connection to the database %s as " ADMIN
	    ": %s", database, why);
	return EXIT_CODE_FAILED;
}

/*
 * The login that the string names owns the database, as on a managed server.
 * Root asks, who can read its password before the service can.  Without user=
 * PostgreSQL would take root for the login.
 */
static bool
login_owns(struct setup *s)
{
	const PGconn	*db;

	connect_to(s, NULL, NULL, NULL);
	db = s->cli->db;
	s->is_elsewhere = PQhost(db) != NULL && PQhost(db)[0] != '/';
	mem_free(s->why);
	s->why = term_clean(PQerrorMessage(db));
	return PQstatus(db) == CONNECTION_OK && strcmp(PQuser(db), "root") !=
	    0 && is_true(s->cli, owner_sql, PQdb(db));
}

static int
make_schema(struct setup *s)
{
	SCOPED_TEXT char *error = NULL;
	int applied = 0, rc = 0;

	if (s->is_dry)
		applied = !is_true(s->cli, ready_sql, s->version);
	else
		rc = migrate_run(s->cli->db, &applied, &error);
	if (rc != 0) {
		cli_fail(s->cli, remedy_migrate(rc, error), "%s: %s", s->name,
		    text_or(error, po_strerror(rc)));
		return EXIT_CODE_FAILED;
	}
	step(s, applied == 0, "schema", "version %s", s->version);
	if (!s->is_dry && remedy_upgrade(applied) != NULL)
		cli_fail(s->cli, NULL, "warning: %s", remedy_upgrade(applied));
	return 0;
}

static int
make_login(struct setup *s)
{
	const char	*login = s->login;
	bool		 is_right = is_true(s->cli, login_sql, login);

	if (!is_right && !s->is_dry) {
		if (db_count(s->cli, "SELECT FROM pg_roles WHERE rolname = $1",
		    1, &login) == 0 && execute(s, "CREATE ROLE", login,
		    "LOGIN") != 0)
			return EXIT_CODE_FAILED;
		if (execute(s, "GRANT payonce_supervisor, payonce_operator TO",
		    login, "") != 0)
			return EXIT_CODE_FAILED;
	}
	step(s, is_right, "login", "%s, for the user of that name", login);
	return 0;
}

/* With the rights of the server's administrator. */
static int
make_all(struct setup *s)
{
	const char *name = s->name;

	if (administer(s, ADMIN) != 0)
		return EXIT_CODE_FAILED;

	const bool is_there = db_count(s->cli, "SELECT FROM pg_database WHERE "
	    "datname = $1", 1, &name) == 1;

	if (!is_there && !s->is_dry && execute(s, "CREATE DATABASE", name,
	    "TEMPLATE template0 ENCODING 'UTF8'") != 0)
		return EXIT_CODE_FAILED;
	step(s, is_there, "database", "%s", name);
	if ((is_there || !s->is_dry) && administer(s, name) != 0)
		return EXIT_CODE_FAILED;
	if (make_schema(s) != 0)
		return EXIT_CODE_FAILED;
	return make_login(s);
}

int
make_database(struct setup *s)
{
	if (service_can(s)) {
		step(s, true, "database", "%s, schema version %s, login %s",
		    s->name, s->version, s->login);
		return 0;
	}
	if (login_owns(s)) {
		if (make_schema(s) != 0)
			return EXIT_CODE_FAILED;
	} else if (make_all(s) != 0) {
		return EXIT_CODE_FAILED;
	}
	if (s->is_dry ||
	    logins_make(s->cli, string_of(s), s->conf->secrets_dir))
		step(s, false, "login", "one for the gateway, one for the "
		    "console");
	else
		doctor_say(&s->says, HEALTH_WARN, "login", "see secrets_dir in "
		    "payonce.conf(5)", "cannot create logins with passwords "
		    "here: gateway and console will use that of payonced");
	if (s->is_dry || service_can(s))
		return 0;

	SCOPED_TEXT char *next = db_remedy(string_of(s), s->user, s->why);

	cli_fail(s->cli, next, "everything exists, but user %s cannot use the "
	    "database %s: %s", s->user, s->name, s->why);
	return EXIT_CODE_FAILED;
}

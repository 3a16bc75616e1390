/*
 * migrate.c - bring a database to the version that this program knows.
 *
 * Owns no state but the schema it makes.  Must not change a migration that
 * is applied already, and must not leave a half-applied one.
 */
#include <limits.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "sql/migrate.h"
#include "sql/migrations.h"
#include "sql/queries.h"

/* A digest of the installed definitions, to notice a change made by hand. */
#define INSTALLED_SQL							\
	"(SELECT encode(sha256(textsend(string_agg(d, '' ORDER BY d "	\
	"COLLATE \"C\"))), 'hex') FROM (SELECT pg_get_functiondef(oid) "\
	"FROM pg_proc WHERE pronamespace = 'payonce'::regnamespace AND "\
	"prokind = 'f' UNION ALL SELECT definition FROM pg_views WHERE "\
	"schemaname = 'payonce') s (d))"

/* Release 6937d36, by the digest of its 13 checksums. */
#define FORMAT1_SQL							\
	"SELECT FROM payonce.migration HAVING encode(sha256(textsend("	\
	"string_agg(checksum, '' ORDER BY version))), 'hex') = "	\
	"'403e1f4f43eaba7e1911c96546e46c8d"				\
	"d7436328784a4e5ec8867d45f31d7c60'"
#define FORMAT1		"upgrading from release 6937d36"

static int	make_roles(PGconn *, char **);
static int	try_roles(PGconn *, char **);
static int	upgrade(PGconn *, size_t *, char **);
static int	exec_checked(PGconn *, const char *, const char *, char **);
static int	exec_format1(PGconn *, const char *, char **);
static int	upgrade_format1(PGconn *, char **);
static int	count_applied(PGconn *, size_t *, char **);
static int	check_row(PGresult *, int, char **);
static int	check_functions(PGconn *, bool *, char **);
static int	apply_migrations(PGconn *, size_t, size_t, char **);
static int	apply_functions(PGconn *, char **);
static int	exec_ok(PGconn *, const char *, const char *, char **);
static int	explain(char **, char *, int);

int
migrate_run(PGconn *conn, int *ret_applied, char **ret_error)
{
	size_t	have = 0;
	int	rc;

	*ret_error = NULL;
	(void)PQsetErrorContextVisibility(conn, PQSHOW_CONTEXT_NEVER);
	rc = make_roles(conn, ret_error);
	if (rc == 0)
		rc = exec_ok(conn, sql_begin_migration,
		    "preparing the schema payonce", ret_error);
	if (rc == 0)
		rc = upgrade(conn, &have, ret_error);
	if (rc == 0)
		rc = exec_ok(conn, "COMMIT", "committing", ret_error);
	if (PQtransactionStatus(conn) != PQTRANS_IDLE)
		PQclear(PQexec(conn, "ROLLBACK"));
	*ret_applied = rc == 0 ? (int)(nmigrations - have) : 0;
	return rc;
}

/* First of all, so that nothing is half done where they cannot be made. */
static int
make_roles(PGconn *conn, char **ret_error)
{
	/* who may not make the schema hears of that, and not of roles */
	int	rc = exec_ok(conn, sql_begin_migration,
		    "preparing the schema payonce", ret_error);

	PQclear(PQexec(conn, "ROLLBACK"));
	/* another database of this server may make the same ones just now */
	if (rc == 0)
		do
			rc = try_roles(conn, ret_error);
		while (rc == PO_EAGAIN);
	return rc;
}

static int
try_roles(PGconn *conn, char **ret_error)
{
	PGresult	*res = PQexec(conn, sql_missing_roles), *made = NULL;
	const char	*missing, *state;
	int		 rc = 0;

	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		rc = explain(ret_error, mem_printf("looking for payonce's "
		    "roles: %s", PQerrorMessage(conn)), PO_EIO);
		goto out;
	}
	if (PQgetisnull(res, 0, 0))
		goto out;
	missing = PQgetvalue(res, 0, 0);
	made = PQexec(conn, missing);
	if (PQresultStatus(made) == PGRES_COMMAND_OK)
		goto out;
	state = PQresultErrorField(made, PG_DIAG_SQLSTATE);
	if (state != NULL && (strcmp(state, "42710") == 0 ||
	    strcmp(state, "23505") == 0))
		rc = PO_EAGAIN;
	else
		rc = explain(ret_error, mem_printf("%s cannot create payonce's "
		    "roles (%s): %s;", PQuser(conn), state != NULL ?
		    PQresultErrorField(made, PG_DIAG_MESSAGE_PRIMARY) :
		    "the connection was lost", missing), PO_EPERM);
out:
	PQclear(made);
	PQclear(res);
	return rc;
}

/* A current schema only gets its grants again, which locks no table. */
static int
upgrade(PGconn *conn, size_t *ret_have, char **ret_error)
{
	PGresult	*res = PQexec(conn, FORMAT1_SQL);
	bool		 is_format1 = PQntuples(res) == 1, is_current = false;
	int		 rc = 0;

	if (PQresultStatus(res) != PGRES_TUPLES_OK)
		rc = explain(ret_error, mem_printf("reading payonce.migration: "
		    "%s", PQerrorMessage(conn)), PO_EIO);
	else if (!is_format1)
		rc = count_applied(conn, ret_have, ret_error);
	PQclear(res);
	if (rc == 0 && *ret_have == nmigrations)
		rc = check_functions(conn, &is_current, ret_error);
	if (rc != 0)
		return rc;
	if (is_current)
		return exec_ok(conn, sql_rights, "rights", ret_error);
	rc = exec_ok(conn, sql_lock, "locking the tables", ret_error);
	if (rc == 0)
		rc = exec_ok(conn, sql_save_grants, "grants", ret_error);
	if (rc == 0 && is_format1)
		rc = upgrade_format1(conn, ret_error);
	if (rc == 0)
		rc = apply_migrations(conn, is_format1 ? BASELINE_VERSION :
		    *ret_have, nmigrations, ret_error);
	if (rc == 0)
		rc = apply_functions(conn, ret_error);
	if (rc == 0)
		rc = exec_checked(conn, sql_retire_hosts, "hosts", ret_error);
	if (rc == 0 && is_format1)
		rc = exec_format1(conn, sql_format1_attach, ret_error);
	if (rc == 0)
		rc = exec_ok(conn, sql_restore_grants, "grants", ret_error);
	return rc;
}

/* For a step that refuses because of something that the operator can change. */
static int
exec_checked(PGconn *conn, const char *sql, const char *what, char **ret_error)
{
	int	rc = exec_ok(conn, sql, what, ret_error);

	return rc == PO_EIO ? PO_EINVAL : rc;
}

static int
exec_format1(PGconn *conn, const char *sql, char **ret_error)
{
	return exec_checked(conn, sql, FORMAT1, ret_error);
}

/* Takes the tables of release 6937d36 to the baseline. */
static int
upgrade_format1(PGconn *conn, char **ret_error)
{
	int	rc = exec_format1(conn, sql_format1_detach, ret_error);

	if (rc == 0)
		rc = apply_migrations(conn, 0, BASELINE_VERSION, ret_error);
	if (rc == 0)
		rc = exec_format1(conn, sql_format1_copy, ret_error);
	return rc;
}

static int
count_applied(PGconn *conn, size_t *ret_have, char **ret_error)
{
	PGresult	*res = PQexec(conn, "SELECT version, name, checksum "
			    "FROM payonce.migration ORDER BY version");
	int		 i, have = PQntuples(res), rc = 0;

	if (PQresultStatus(res) != PGRES_TUPLES_OK)
		rc = explain(ret_error, mem_printf("reading payonce.migration: "
		    "%s", PQerrorMessage(conn)), PO_EIO);
	for (i = 0; i < have && rc == 0; i++)
		rc = check_row(res, i, ret_error);
	if (rc == 0 && have > 0 && have < BASELINE_VERSION)
		rc = explain(ret_error, mem_printf("an earlier release stopped "
		    "after migration %d of %d: let its `payonce migrate` "
		    "finish first", have, BASELINE_VERSION), PO_EVERSION);
	*ret_have = (size_t)have;
	PQclear(res);
	return rc;
}

/* Row i must be migration i + 1 of ours, by number, name and checksum. */
static int
check_row(PGresult *res, int i, char **ret_error)
{
	const char	*version = PQgetvalue(res, i, 0);
	const char	*name = PQgetvalue(res, i, 1);
	int64_t		 number = 0;

	if (num_parse_i64(version, 1, INT_MAX, &number) != 0 ||
	    number > (int64_t)nmigrations)
		return explain(ret_error, mem_printf("the database has "
		    "migration %s (%s), this program knows only %zu: install "
		    "the newer payonce", version, name, nmigrations),
		    PO_EVERSION);
	if (number != i + 1 || strcmp(name, migrations[i].name) != 0)
		return explain(ret_error, mem_printf("the database has "
		    "migration %s (%s) where this program has %d (%s): the "
		    "schema payonce was not made by payonce", version, name,
		    migrations[i].version, migrations[i].name), PO_EVERSION);
	if (strcmp(PQgetvalue(res, i, 2), migrations[i].checksum) != 0)
		return explain(ret_error, mem_printf("migration %s (%s) was "
		    "changed after it had been applied to this database: an "
		    "applied migration stays as it is, a change is a new one",
		    version, name), PO_EVERSION);
	return 0;
}

/*
 * The schema version orders releases.  Among builds of one version, the older
 * is the one whose functions this database has already replaced.
 */
static int
check_functions(PGconn *conn, bool *ret_current, char **ret_error)
{
	const char	*values[] = { sql_checksum };
	PGresult	*res;
	int		 rc = 0;

	res = PQexecParams(conn, "SELECT id < (SELECT max(id) FROM "
	    "payonce.function_set), installed = " INSTALLED_SQL " FROM "
	    "payonce.function_set WHERE checksum = $1", 1, NULL, values, NULL,
	    NULL, 0);
	if (PQresultStatus(res) != PGRES_TUPLES_OK)
		rc = explain(ret_error, mem_printf("reading "
		    "payonce.function_set: %s", PQerrorMessage(conn)), PO_EIO);
	else if (PQntuples(res) == 1 && *PQgetvalue(res, 0, 0) == 't')
		rc = explain(ret_error, mem_strdup("the database has newer "
		    "functions than this program: install the newer payonce"),
		    PO_EVERSION);
	*ret_current = PQntuples(res) == 1 && *PQgetvalue(res, 0, 1) == 't';
	PQclear(res);
	return rc;
}

/* Takes the tables from one schema version to another. */
static int
apply_migrations(PGconn *conn, size_t from, size_t to, char **ret_error)
{
	const struct migration	*m;
	char			*sql;
	int			 rc = 0;

	for (m = migrations + from; m < migrations + to && rc == 0; m++) {
		sql = mem_printf("%s;INSERT INTO payonce.migration (version, "
		    "name, checksum) VALUES (%d, '%s', '%s')", m->text,
		    m->version, m->name, m->checksum);
		rc = sql == NULL ? PO_ENOMEM : exec_ok(conn, sql, m->name,
		    ret_error);
		mem_free(sql);
	}
	return rc;
}

static int
apply_functions(PGconn *conn, char **ret_error)
{
	const struct sql_file	*f;
	char			*sql;
	int			 rc;

	for (f = sql_functions; f->name != NULL; f++)
		if ((rc = exec_ok(conn, f->text, f->name, ret_error)) != 0)
			return rc;
#ifdef PAYONCE_INJECT
	if ((rc = exec_ok(conn, sql_strict, "strict.sql", ret_error)) != 0)
		return rc;
#endif
	sql = mem_printf("%s;INSERT INTO payonce.function_set (checksum, "
	    "installed) VALUES ('%s', " INSTALLED_SQL ") ON CONFLICT "
	    "(checksum) DO UPDATE SET installed = EXCLUDED.installed",
	    sql_rights, sql_checksum);
	rc = sql == NULL ? PO_ENOMEM : exec_ok(conn, sql, "rights", ret_error);
	mem_free(sql);
	return rc;
}

static int
exec_ok(PGconn *conn, const char *sql, const char *what, char **ret_error)
{
	PGresult	*res;
	ExecStatusType	 status;

	res = PQexec(conn, sql);
	status = PQresultStatus(res);
	PQclear(res);
	if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK)
		return 0;
	return explain(ret_error, mem_printf("%s: %s", what,
	    PQerrorMessage(conn)), PO_EIO);
}

/* explain() takes text, which may be NULL, and returns the code for it. */
static int
explain(char **ret_error, char *text, int rc)
{
	size_t	len;

	if (text == NULL)
		return PO_ENOMEM;
	/* libpq's messages end with a newline */
	len = strlen(text);
	while (len > 0 && text[len - 1] == '\n')
		text[--len] = '\0';
	*ret_error = text;
	return rc;
}

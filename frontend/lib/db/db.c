/*
 * db.c - the command's one connection, and its errors in a person's words.
 *
 * Owns cli->db, cli->where and cli->conf.  Never prints a password: what
 * is said about a connection is host, port, dbname and user only.
 */
#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/lib/db/db.h"
#include "common/buf.h"
#include "conf/conf.h"
#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "sql/connect.h"
#include "sql/remedy.h"

enum { WHERE_MAX = 4096 };

static bool	 was_denied;

static char *
find_where(const char *conninfo)
{
	static const char *const	 keys[] = { "dbname", "host", "port",
		    "user", NULL };
	PQconninfoOption		*opts, *o;
	struct buf			 b;
	size_t				 i;

	/* a single word is the name of a database */
	if (strpbrk(conninfo, "=:") == NULL && conninfo[0] != '\0')
		return mem_printf("dbname=%s", conninfo);
	if ((opts = PQconninfoParse(conninfo, NULL)) == NULL)
		return mem_strdup("(a connection string that does not parse)");
	buf_init(&b, WHERE_MAX);
	for (i = 0; keys[i] != NULL; i++) {
		for (o = opts; o->keyword != NULL; o++) {
			if (strcmp(o->keyword, keys[i]) != 0 || o->val == NULL)
				continue;
			(void)buf_printf(&b, "%s%s=%s",
			    buf_left(&b) > 0 ? " " : "", keys[i], o->val);
		}
	}
	PQconninfoFree(opts);
	if (buf_left(&b) == 0)
		(void)buf_puts(&b, "(libpq's defaults)");
	return buf_steal(&b, NULL);
}

static struct conf *
load_conf(struct cli *cli, typeof(conf_load) *load, const char *next_broken,
    const char *next_missing)
{
	struct conf	*conf = NULL;
	const char	*path = conf_default_path(cli->conf_path);
	char		*error = NULL;

	if (load(path, &conf, &error) != 0)
		cli_fail(cli, access(path, F_OK) == 0 ? next_broken :
		    next_missing, "the configuration cannot be used:\n%s",
		    error != NULL ? error : path);
	mem_free(error);
	return conf;
}

struct conf *
db_conf(struct cli *cli, const char *next_broken, const char *next_missing)
{
	return load_conf(cli, conf_load, next_broken, next_missing);
}

struct conf *
db_conf_for_prices(struct cli *cli)
{
	return load_conf(cli, conf_load_unpriced, "correct it",
	    "name it with -c");
}

/* The connection string: -d, else the configuration's; caller frees. */
static char *
find_conninfo(struct cli *cli)
{
	if (cli->conninfo != NULL)
		return mem_strdup(cli->conninfo);
	if (cli->locate != NULL && cli->locate(cli) != 0)
		return NULL;
	conf_free(&cli->conf);
	cli->conf = db_conf(cli, "correct the file; -d 'host=... dbname=...' "
	    "works without it", "give -c FILE, or -d 'host=... dbname=...'; "
	    "`payonce sandbox DIR` needs neither, nor do `payonce run` and "
	    "`payonce batch` with --real-money");
	return cli->conf != NULL ? mem_strdup(cli->conf->database) : NULL;
}

/* PostgreSQL's notices are not for the person at the terminal. */
static void
ignore_notice(void *arg, const PGresult *res)
{
	(void)arg;
	(void)res;
}

/* libpq's message without its line ends. */
static char *
one_line(const char *message)
{
	char	*s = term_clean(message);
	size_t	 n;

	if (s == NULL)
		return NULL;
	for (n = strlen(s); n > 0 && s[n - 1] == ' '; n--)
		s[n - 1] = '\0';
	return s;
}

/* libpq passes over a file with passwords that it cannot read. */
char *
db_remedy(const char *conninfo, const char *user, const char *why)
{
	PQconninfoOption	*opts = PQconninfoParse(conninfo, NULL), *o;
	const struct passwd	*me = getpwuid(geteuid());
	char			*next = NULL;

	for (o = opts; o != NULL && o->keyword != NULL; o++)
		if (strcmp(o->keyword, "passfile") == 0 && o->val != NULL &&
		    why != NULL && strstr(why, "password") != NULL &&
		    priv_can_read(user, o->val) != 0) {
			if (user == NULL || geteuid() != 0)
				user = me != NULL ? me->pw_name : "you";
			next = mem_printf("%s cannot read %s: the file must "
			    "belong to %s, with mode 600, in a directory that "
			    "it may enter", user, o->val, user);
		}
	PQconninfoFree(opts);
	return next != NULL ? next : mem_strdup(remedy_connect(why));
}

/* What to do about a failed connection, and where its string is written. */
static char *
say_next(const struct cli *cli, const char *conninfo, const char *user,
    const char *why)
{
	char	*remedy = db_remedy(conninfo, user, why), *next;

	if (cli->conninfo != NULL)
		next = mem_printf("%s (the string is that of -d)",
		    remedy != NULL ? remedy : "");
	else
		next = mem_printf("%s (the string is `database` in %s)",
		    remedy != NULL ? remedy : "",
		    conf_default_path(cli->conf_path));
	mem_free(remedy);
	return next;
}

PGconn *
db_connect_as(const char *user, const char *const *keys,
    const char *const *values)
{
	PGconn	*db;
	char	*home = getenv("HOME");
	uid_t	 uid;
	gid_t	 gid;

	if (user == NULL || geteuid() != 0 ||
	    priv_find(user, &uid, &gid) != 0 || seteuid(uid) != 0)
		return NULL;
	/* libpq refuses TLS if it cannot search $HOME for a certificate. */
	if (home != NULL && (home = mem_strdup(home)) != NULL)
		(void)unsetenv("HOME");
	db = connect_database(keys, values);
	if (home != NULL)
		(void)setenv("HOME", home, 1);
	mem_free(home);
	if (seteuid(0) != 0)
		fatal("cannot regain root privileges");
	return db;
}

static const char *
option_of(const PQconninfoOption *o, const char *keyword)
{
	for (; o != NULL && o->keyword != NULL; o++)
		if (strcmp(o->keyword, keyword) == 0)
			return o->val;
	return NULL;
}

/* A login's host only replaces a Unix socket, never another server. */
static const char *
login_host(const PQconninfoOption *login, const char *conninfo)
{
	PQconninfoOption	*opts = PQconninfoParse(conninfo, NULL);
	const char		*host = option_of(opts, "host");
	bool			 is_socket = host == NULL || host[0] == '/';

	PQconninfoFree(opts);
	return is_socket ? option_of(login, "host") : NULL;
}

int
db_connect(struct cli *cli, const char *conninfo, const char *user,
    char **ret_next, char **ret_why)
{
	static const char *const	 keys[] = {
		    "fallback_application_name", "dbname", "user", "password",
		    "host", NULL };
	const char	*values[] = { "payonce", conninfo,
			    option_of(cli->login, "user"),
			    option_of(cli->login, "password"),
			    login_host(cli->login, conninfo), NULL };

	mem_free(cli->where);
	cli->where = find_where(conninfo);
	if (connect_names_private(conninfo))
		connect_make_private();
	/*
	 * PostgreSQL knows the service by the name of its user.  Root asks as
	 * that user, so it needs no login and sees what the service sees.
	 */
	PQfinish(cli->db);
	cli->db = db_connect_as(user, keys, values);
	if (cli->db == NULL)
		cli->db = connect_database(keys, values);
	if (PQstatus(cli->db) != CONNECTION_OK) {
		*ret_why = one_line(PQerrorMessage(cli->db));
		*ret_next = say_next(cli, conninfo, user, *ret_why);
		return EXIT_CODE_FAILED;
	}
	(void)PQsetNoticeReceiver(cli->db, ignore_notice, NULL);
	return 0;
}

int
db_open(struct cli *cli)
{
	char		*conninfo, *why = NULL, *next = NULL;
	char		*own_why = NULL, *own_next = NULL;
	const char	*user;
	int		 rc;

	if (cli->db != NULL)
		return 0;
	if ((conninfo = find_conninfo(cli)) == NULL)
		return EXIT_CODE_FAILED;
	user = cli->conf != NULL ? cli->conf->user : NULL;
	rc = db_connect(cli, conninfo, user, &next, &why);
	/* root may have a login, or a way to the socket, of its own */
	if (rc != 0 && user != NULL && geteuid() == 0)
		rc = db_connect(cli, conninfo, NULL, &own_next, &own_why);
	if (rc != 0)
		cli_fail(cli, next, "no connection to the database %s: %s",
		    cli->where != NULL ? cli->where : "",
		    why != NULL ? why : "out of memory");
	mem_free_secret(conninfo, strlen(conninfo));
	mem_free(next);
	mem_free(why);
	mem_free(own_next);
	mem_free(own_why);
	return rc;
}

void
db_close(struct cli *cli)
{
	PQfinish(cli->db);
	cli->db = NULL;
	mem_free(cli->where);
	cli->where = NULL;
	conf_free(&cli->conf);
}

/* What PostgreSQL says by itself, and what a person does about it. */
static const struct {
	const char	*state;		/* the beginning of a SQLSTATE */
	const char	*next;
} remedies[] = {
	{ "22021", "give every argument in UTF-8; `locale` shows what the "
	    "terminal writes" },
	{ "22", "check which argument it refers to; `payonce help VERB` shows "
	    "what belongs where" },
	{ "25006", "this server (or this role) is read-only: connect to the "
	    "primary, or see its default_transaction_read_only" },
	{ "40", "run the command again: it conflicted with another "
	    "transaction" },
	{ "53100", "free some disk space on the database server" },
	{ "53", "the database server is short of resources: see its log" },
	{ "54", "use a smaller input" },
	{ "55P03", "another transaction has locked the row; run the command "
	    "again" },
	{ "57014", "the statement was canceled: see statement_timeout" },
};

const char *
db_refusal(const PGresult *res)
{
	const char	*text = PQresultErrorField(res,
	    PG_DIAG_MESSAGE_PRIMARY);

	return text != NULL && strncmp(text, "payonce: ", 9) == 0 ? text + 9 :
	    text;
}

static void
explain_refusal(struct cli *cli, const PGresult *res, const char *state)
{
	const char	*text = db_refusal(res);
	const char	*hint = PQresultErrorField(res, PG_DIAG_MESSAGE_HINT);
	const char	*detail = PQresultErrorField(res,
	    PG_DIAG_MESSAGE_DETAIL);
	const char	*who = "the database says: ";
	size_t		 i;

	/* our own functions need nobody else's name */
	if (text != PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY))
		who = "";
	for (i = 0; *who != '\0' && i < sizeof(remedies) /
	    sizeof(remedies[0]); i++)
		if (strncmp(state, remedies[i].state,
		    strlen(remedies[i].state)) == 0) {
			hint = remedies[i].next;
			break;
		}
	cli_fail(cli, hint, "%s%s%s%s%s", who,
	    text != NULL ? text : "an error without a message",
	    detail != NULL ? " (" : "", detail != NULL ? detail : "",
	    detail != NULL ? ")" : "");
}

bool
db_was_denied(void)
{
	return was_denied;
}

void
db_explain(struct cli *cli, const PGresult *res)
{
	const char	*state = res == NULL ? NULL :
	    PQresultErrorField(res, PG_DIAG_SQLSTATE);
	char		*why;

	if (state == NULL || PQstatus(cli->db) != CONNECTION_OK) {
		why = one_line(PQerrorMessage(cli->db));
		cli_fail(cli, "the last command may or may not have taken "
		    "effect: check with `payonce show` before you repeat it",
		    "the connection to %s was lost: %s",
		    cli->where != NULL ? cli->where : "the database",
		    why != NULL ? why : "out of memory");
		mem_free(why);
	} else if (strcmp(state, "3F000") == 0 ||
	    strcmp(state, "42P01") == 0 || strcmp(state, "42883") == 0 ||
	    strcmp(state, "42703") == 0) {
		cli_fail(cli, "run `payonce migrate`",
		    "the database %s has no payonce schema, or an older one "
		    "(%s)", cli->where != NULL ? cli->where : "",
		    PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY));
	} else if (strcmp(state, "42501") == 0) {
		was_denied = true;
		cli_fail(cli, "let its owner GRANT it payonce_app (to read and "
		    "enqueue) or payonce_operator (to decide)",
		    "role %s has no right to this: %s", PQuser(cli->db),
		    PQresultErrorField(res, PG_DIAG_MESSAGE_PRIMARY));
	} else {
		explain_refusal(cli, res, state);
	}
}

/*
 * Reads the answers up to the sync behind the statements.  Returns the first
 * error, else the last answer; NULL when no sync came, because then nobody
 * knows whether the transaction was committed.  A NULL ends the answers to one
 * statement; two in a row mean that the connection is lost.
 */
static PGresult *
read_answers(PGconn *db)
{
	PGresult	*res, *kept = NULL;
	int		 nulls = 0;

	while (nulls < 2) {
		if ((res = PQgetResult(db)) == NULL) {
			nulls++;
			continue;
		}
		nulls = 0;
		if (PQresultStatus(res) == PGRES_PIPELINE_SYNC) {
			PQclear(res);
			return kept;
		}
		if (kept != NULL && PQresultStatus(kept) ==
		    PGRES_FATAL_ERROR) {
			PQclear(res);
		} else {
			PQclear(kept);
			kept = res;
		}
	}
	if (PQresultStatus(kept) != PGRES_FATAL_ERROR) {
		PQclear(kept);
		kept = NULL;
	}
	return kept;
}

/*
 * Runs a statement without the server's JIT compiler, which takes 0.1 to 0.3 s
 * for each statement as soon as the tables are large.  The setting holds for
 * this transaction only: a pooler may give the session to somebody else next.
 * The statements go out together, in one round trip.
 */
PGresult *
db_try(struct cli *cli, const char *sql, int nparams,
    const char *const *params)
{
	PGresult	*res = NULL;
	const bool	 is_new = PQtransactionStatus(cli->db) == PQTRANS_IDLE;
	bool		 is_sent;

	if (PQenterPipelineMode(cli->db) == 0)
		return NULL;
	is_sent = (!is_new || PQsendQueryParams(cli->db, CONNECT_ISOLATION_SQL,
	    0, NULL, NULL, NULL, NULL, 0) == 1) &&
	    PQsendQueryParams(cli->db, "SELECT set_config(split_part(s, "
	    "'=', 1), split_part(s, '=', 2), true) FROM unnest(string_to_array("
	    "rtrim('jit=off datestyle=ISO intervalstyle=postgres ' || $1), "
	    "' ')) s", 1, NULL,
	    (const char *[]){ cli->settings }, NULL, NULL, 0) == 1 &&
	    PQsendQueryParams(cli->db, sql, nparams, NULL, params, NULL, NULL,
	    0) == 1;
	if (PQpipelineSync(cli->db) == 1)
		res = read_answers(cli->db);
	if (!is_sent) {
		PQclear(res);
		res = NULL;
	}
	/* fails only on a lost connection, which the next call reports */
	(void)PQexitPipelineMode(cli->db);
	return res;
}

PGresult *
db_query(struct cli *cli, const char *sql, int nparams,
    const char *const *params)
{
	PGresult	*res = db_try(cli, sql, nparams, params);

	if (PQresultStatus(res) == PGRES_TUPLES_OK ||
	    PQresultStatus(res) == PGRES_COMMAND_OK)
		return res;
	db_explain(cli, res);
	PQclear(res);
	return NULL;
}

int
db_count(struct cli *cli, const char *sql, int nparams,
    const char *const *params)
{
	PGresult	*res = db_try(cli, sql, nparams, params);
	int		 n = PQresultStatus(res) == PGRES_TUPLES_OK ?
	    PQntuples(res) : -1;

	PQclear(res);
	return n;
}

const char *
db_text(const PGresult *res, int row, const char *column)
{
#ifdef PAYONCE_INJECT
	if (PQnfields(res) > 0 && PQfnumber(res, column) < 0)
		panic("the query that begins with column %s has no column %s",
		    PQfname(res, 0), column);
#endif
	return db_optional(res, row, column);
}

const char *
db_optional(const PGresult *res, int row, const char *column)
{
	int	 n = PQfnumber(res, column);

	if (n < 0 || PQgetisnull(res, row, n))
		return NULL;
	return PQgetvalue(res, row, n);
}

int64_t
db_i64(const PGresult *res, int row, const char *column, int64_t none)
{
	const char	*s = db_text(res, row, column);
	int64_t		 n;

	if (s == NULL || num_parse_i64(s, INT64_MIN, INT64_MAX, &n) != 0)
		return none;
	return n;
}

bool
db_bool(const PGresult *res, int row, const char *column)
{
	const char	*s = db_text(res, row, column);

	return s != NULL && s[0] == 't';
}

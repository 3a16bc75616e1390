/*
 * database.c - recognizes a refused login and another installation's database.
 *
 * A gateway on the wrong database knows none of its callers' keys, and would
 * buy their calls again.  Only two ids that differ prove that, so an outage
 * never keeps a reloaded server from starting.
 */
#include "frontend/lib/server/database.h"

#include <string.h>

#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/installation.h"
#include "conf/conf.h"
#include "frontend/lib/db/db.h"

static char	 own_id[INSTALLATION_ID_SIZE];
static char	 refusal[INSTALLATION_TEXT_SIZE];	/* empty with -d */

void
database_expect(const struct cli *cli, const struct conf *conf)
{
	if (cli->conninfo != NULL)
		return;
	(void)installation_read(conf->state_dir, own_id);
	(void)installation_refusal(conf->state_dir, refusal);
}

bool
database_is_unidentified(void)
{
	return refusal[0] != '\0' && own_id[0] == '\0';
}

const char *
database_refusal(const PGresult *res)
{
	if (refusal[0] == '\0' || PQntuples(res) != 1 || PQgetisnull(res, 0, 0))
		return NULL;
	/* On a new host, the servers start before payonced records the id. */
	if (own_id[0] == '\0')
		(void)strlcpy(own_id, PQgetvalue(res, 0, 0), sizeof(own_id));
	return strcmp(own_id, PQgetvalue(res, 0, 0)) != 0 ? refusal : NULL;
}

int
database_check(struct cli *cli)
{
	SCOPED_ROWS PGresult *res = db_try(cli, DATABASE_ID_SQL, 0, NULL);
	const char *why = database_refusal(res);

	if (why == NULL)
		return 0;
	cli_fail(cli, NULL, "%s", why);
	return EXIT_CODE_FAILED;
}

/* libpq's message has a part for each address that it has tried. */
static const char *
last_connect_error(const PGconn *db)
{
	const char	*last = "";

	for (const char *at = PQerrorMessage(db);
	    (at = strstr(at, "connection to server ")) != NULL; at++)
		last = at;
	return last;
}

/*
 * A failed connection has no SQLSTATE, and the server's message may be
 * translated.  So any error that it sends after the password counts, unless it
 * is full.  Two spaces follow the severity of such an error.  They are absent
 * if libpq itself gives up, as it does on a standby during a failover.
 */
bool
database_refuses_login(const PGconn *db)
{
	const char	*error = last_connect_error(db);

	if (PQstatus(db) == CONNECTION_OK || !PQconnectionUsedPassword(db))
		return false;
	return PQconnectionNeedsPassword(db) || (strstr(error, ":  ") != NULL &&
	    strstr(error, "too many") == NULL &&
	    strstr(error, "connection slots") == NULL);
}

/*
 * own.c - keeps a command from mixing one installation's files with the tasks
 * of another.
 */
#include "frontend/cli/cmd/own.h"

#include "common/process/exitcodes.h"
#include "common/statedir/installation.h"
#include "conf/conf.h"
#include "frontend/lib/db/db.h"

int
db_open_own(struct cli *cli)
{
	char		 id[INSTALLATION_ID_SIZE], text[INSTALLATION_TEXT_SIZE];
	PGresult	*res;
	int		 rc = db_open(cli);

	if (rc != 0 || cli->conf == NULL ||
	    installation_read(cli->conf->state_dir, id) == NULL)
		return rc;
	if ((res = db_query(cli, "SELECT WHERE payonce.installation() <> $1", 1,
	    (const char *[]){ id })) == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0) {
		cli_fail(cli, NULL, "%s",
		    installation_refusal(cli->conf->state_dir, text));
		rc = EXIT_CODE_FAILED;
	}
	PQclear(res);
	return rc;
}

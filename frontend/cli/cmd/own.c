/*
 * own.c - keeps a command from mixing one installation's files with the tasks
 * of another.
 */
#include "frontend/cli/cmd/own.h"

#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/installation.h"
#include "conf/conf.h"
#include "frontend/lib/db/db.h"

int
db_open_own(struct cli *cli)
{
	char id[INSTALLATION_ID_SIZE], text[INSTALLATION_TEXT_SIZE];

	if (db_open(cli) != 0)
		return EXIT_CODE_FAILED;
	if (cli->conf == NULL ||
	    installation_read(cli->conf->state_dir, id) == NULL)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT WHERE "
	    "payonce.installation() <> $1", 1, (const char *[]){ id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) == 0)
		return 0;
	cli_fail(cli, NULL, "%s",
	    installation_refusal(cli->conf->state_dir, text));
	return EXIT_CODE_FAILED;
}

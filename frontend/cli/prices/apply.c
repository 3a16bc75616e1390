/*
 * apply.c - puts a service's changed price list to use.
 */
#include "frontend/cli/prices/apply.h"

#include <string.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/lib/command/control.h"

constexpr size_t host_id_max = 256;

/* This is only advice, so it needs no database. */
static void
name_other_hosts(struct cli *cli, const struct conf *conf, FILE *out)
{
	SCOPED_TEXT char *path = mem_printf("%s/host_id", conf->state_dir);
	SCOPED_TEXT char *own = NULL;
	SCOPED_TEXT char *next = NULL;
	SCOPED_TEXT char *why = NULL;

	if (fd_read_file(path, host_id_max, &own, NULL) != 0 ||
	    db_connect(cli, conf->database, conf->user, &next, &why) != 0) {
		(void)fputs("If the service has other hosts, repeat this "
		    "command on each.\n", out);
		return;
	}
	own[strcspn(own, "\r\n")] = '\0';

	SCOPED_ROWS PGresult *res = db_try(cli, "SELECT owner FROM "
	    "payonce.alive_hosts() WHERE owner <> $1 ORDER BY 1", 1,
	    (const char *[]){ own });

	if (PQntuples(res) > 0)
		(void)fputs("Each host has its own list, so repeat this "
		    "command on:\n", out);
	for (int i = 0; i < PQntuples(res); i++) {
		SCOPED_TEXT char *name = term_clean(db_text(res, i, "owner"));

		(void)fprintf(out, "  %s\n", name);
	}
}

int
prices_apply(struct cli *cli, const struct conf *conf)
{
	static const char ok[] = CONTROL_OK "\n";
	SCOPED_TEXT char *reply = control_answer(conf->run_dir, CONTROL_RELOAD);
	FILE *out = cli->is_json ? stderr : stdout;

	if (reply != NULL && strncmp(reply, ok, strlen(ok)) != 0) {
		cli_fail(cli, "correct that, and run `payonce reload`", "the "
		    "prices are saved, but payonced did not reload: %s", reply);
		return EXIT_CODE_FAILED;
	}
	if (reply != NULL)
		(void)fprintf(out, "%sThis host has reloaded, and uses these "
		    "prices.\n", reply + strlen(ok));
	else
		(void)fputs("No payonced replied here. If one runs, `payonce "
		    "reload` applies the list.\n", out);
	name_other_hosts(cli, conf, out);
	return EXIT_CODE_OK;
}

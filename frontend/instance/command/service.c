/*
 * service.c - chooses between this machine's service and a private instance.
 *
 * The packages install a payonce.conf whether or not anybody wants a service.
 * It therefore counts only once it was edited, or payonced has started with it.
 */
#include "frontend/instance/command/service.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/report/report.h"

/* What this user cannot inspect counts as used. */
static bool
is_unused(const char *path)
{
	SCOPED_TEXT char *text = NULL;

	if (fd_read_file(path, strlen(packaged_conf), &text, NULL) != 0 ||
	    strcmp(text, packaged_conf) != 0)
		return false;
	return access(PAYONCE_STATEDIR "/host_id", F_OK) != 0 &&
	    errno == ENOENT;
}

bool
instance_is_shadowed(void)
{
	const char	*variable = getenv("PAYONCE_CONF");
	const char	*path = conf_default_path(NULL);

	return (variable != NULL && variable[0] != '\0') ||
	    (access(path, F_OK) == 0 && !is_unused(path));
}

/* Whether the command has gone to the service without being told to. */
static bool
passes_instance(const struct cli *cli, struct instance *runs)
{
	return opts_line.use_state != NULL && cli->command == NULL &&
	    cli->conf_path == NULL && cli->conninfo == NULL &&
	    instance_is_shadowed() &&
	    instance_default_state(runs, INSTANCE_RUNS) &&
	    instance_exists(runs->state);
}

static bool
is_denied(const char *path, int mode)
{
	return access(path, mode) != 0 && errno == EACCES;
}

void
service_advise_state(const struct cli *cli)
{
	struct instance	 runs = { .state = NULL };

	if (!passes_instance(cli, &runs))
		return;
	(void)fflush(stdout);
	(void)fputs("  That is this machine's service.  For your own runs and "
	    "batches:\n", stderr);
	again_print(stderr, &(struct again){ .option = "--state",
	    .value = runs.state, .is_whole = true });
}

bool
service_has_denied(const struct cli *cli)
{
	if (cli->db == NULL)
		return is_denied(conf_default_path(NULL), R_OK);
	return PQstatus(cli->db) != CONNECTION_OK || db_was_denied();
}

bool
service_denies_console(struct cli *cli)
{
	struct instance runs = {};

	if (opts_find("help") != NULL || !passes_instance(cli, &runs))
		return false;

	SCOPED(conf_free) struct conf *conf = db_conf(cli, "correct the file",
	    "give -c FILE");

	if (conf == NULL)
		return true;
	if (!is_denied(conf->secrets_dir, X_OK))
		return false;
	cli_fail(cli, "run it as root, or as the user of payonced", "%s: %s",
	    conf->secrets_dir, strerror(EACCES));
	service_advise_state(cli);
	return true;
}

bool
models_has_service(const struct cli *cli)
{
	return cli->conf_path != NULL ||
	    (instance_is_shadowed() && !instance_is_named());
}

/*
 * server.c - payonce gateway and payonce console: execute the server's program.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/start.h"
#include "frontend/lib/command/place.h"

/* Returns only if it fails, with errno set. */
static void
execute(const struct cli *cli, const char *name, int argc, char **argv)
{
	SCOPED_TEXT char *path = place_program(name);

	if (path == NULL) {
		errno = ENOENT;
		return;
	}

	const char **args = mem_array((size_t)argc + 4, sizeof(*args));
	int n = 0;

	args[n++] = path;
	if (cli->conf_path != NULL) {
		args[n++] = "-c";
		args[n++] = cli->conf_path;
	} else if (cli->conninfo != NULL) {
		args[n++] = "-d";
		args[n++] = cli->conninfo;
	}
	for (int i = 0; i < argc; i++)
		args[n++] = argv[i];
	(void)execv(path, (char *const *)(uintptr_t)args);
	mem_free(args);
}

int
cmd_server(struct cli *cli, int argc, char **argv)
{
	char name[32];
	int rc;

	/* The server's program knows its options, and checks them. */
	if (!opts_scan(argc, argv, NULL, 0))
		return EXIT_CODE_FAILED;
	if (opts_find("real-money") != NULL)
		return instance_gateway(cli, argc, argv);
	if (opts_line.use_state != NULL && opts_find("help") == NULL &&
	    (rc = opts_line.use_state(cli)) != 0)
		return rc;
	argc = 0;
	for (const struct arg *a = opts_line.args;
	    a < opts_line.args + opts_line.count; a++)
		if (a->opt.value == NULL || a->value == NULL)
			argv[argc++] = (char *)(uintptr_t)a->word;
	if ((rc = instance_console(cli, argc)) >= 0)
		return rc;
	if (argc == 0 && strcmp(cli->verb->name, "gateway") == 0 &&
	    start_need_service(cli) != 0)
		return EXIT_CODE_FAILED;
	(void)snprintf(name, sizeof(name), "payonce-%s", cli->verb->name);
	execute(cli, name, argc, argv);
	cli_fail(cli, "`make install`, or name its directory in "
	    "PAYONCE_LIBEXEC", "%s cannot be run: %s", name, strerror(errno));
	return EXIT_CODE_FAILED;
}

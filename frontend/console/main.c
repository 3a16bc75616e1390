/*
 * main.c - payonce-console, the program behind `payonce console`.
 */
#include "common/mem.h"
#include "frontend/console/console.h"
#include "frontend/lib/report/servers.h"
#include "frontend/lib/server/service.h"

int
main(int argc, char **argv)
{
	const struct verb verb = { "console", cmd_console, CONSOLE_USAGE };

	mem_exit_on_failure();
	return service_main(&verb, argc, argv);
}

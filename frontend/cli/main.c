/*
 * main.c - payonce: reads the options before the verb, and runs the verb.
 */
#include <sys/ioctl.h>

#include <errno.h>
#include <langinfo.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/instance/instance.h"
#include "frontend/instance/command/service.h"
#include "frontend/cli/verbs.h"
#include "frontend/lib/command/wait.h"
#include "conf/cache.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/report/report.h"

/* What the terminal can show; a pipe gets everything, plain and uncut. */
static void
look_at_terminal(struct cli *cli)
{
	struct winsize	 ws;
	const char	*columns = getenv("COLUMNS"), *term = getenv("TERM");
	int64_t		 n;

	cli->has_utf8 = setlocale(LC_CTYPE, "") != NULL &&
	    strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
	/* widths need a UTF-8 locale even where the person has none */
	if (!cli->has_utf8)
		(void)setlocale(LC_CTYPE, "C.UTF-8");
	cli->is_tty = isatty(STDOUT_FILENO) == 1;
	if (!cli->is_tty)
		return;
	cli->has_colour = getenv("NO_COLOR") == NULL &&
	    (term == NULL || strcmp(term, "dumb") != 0);
	cli->width = 80;
	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &ws) == 0 && ws.ws_col > 0)
		cli->width = ws.ws_col;
	else if (columns != NULL && num_parse_i64(columns, 20, 10000, &n) == 0)
		cli->width = (int)n;
	if (cli->width < 40)
		cli->width = 40;
}

/* The options before the verb; returns the verb's place, or < 0. */
static int
global_options(struct cli *cli, int argc, char **argv, const char **ret_state)
{
	int	 i;

	for (i = 1; i < argc; i++) {
		if (strcmp(argv[i], "-c") == 0 || strcmp(argv[i], "-d") == 0) {
			if (i + 1 >= argc)
				return -cli_usage(cli, "%s needs a value",
				    argv[i]);
			if (argv[i][1] == 'c')
				cli->conf_path = argv[++i];
			else
				cli->conninfo = argv[++i];
		} else if (strcmp(argv[i], "--state") == 0) {
			if (i + 1 >= argc)
				return -cli_usage(cli, "--state needs a value");
			*ret_state = argv[++i];
		} else if (strcmp(argv[i], "--json") == 0) {
			cli->is_json = true;
		} else if (strcmp(argv[i], "--all") == 0 && i + 2 == argc &&
		    (strcmp(argv[i + 1], "-h") == 0 ||
		    strcmp(argv[i + 1], "--help") == 0)) {
			argv[i + 1] = argv[i];
			argv[i] = (char *)(uintptr_t)"help";
			return i;
		} else if (strcmp(argv[i], "-h") == 0 ||
		    strcmp(argv[i], "--help") == 0) {
			argv[i] = (char *)(uintptr_t)"help";
			return i;
		} else if (strcmp(argv[i], "-V") == 0 ||
		    strcmp(argv[i], "--version") == 0) {
			argv[i] = (char *)(uintptr_t)"version";
			return i;
		} else if (strncmp(argv[i], "--json=", 7) == 0) {
			return -cli_usage(cli, "--json takes no value");
		} else if (argv[i][0] == '-') {
			return -cli_usage(cli, "there is no option %s",
			    argv[i]);
		} else {
			return i;
		}
	}
	help_print(stderr);
	return -EXIT_CODE_USAGE;
}

int
main(int argc, char **argv)
{
	struct cli		 cli = { .db = NULL };
	const struct verb	*v;
	const char		*state = NULL;
	int			 at, status;

	mem_exit_on_failure();
	conf_cache_enable();
	if (argc == 3 && strcmp(argv[1], INSTANCE_KEEPER) == 0)
		return instance_keep(&cli, argv[2]);
	if (getpid() == 1)
		wait_act_as_init();
	look_at_terminal(&cli);
	at = global_options(&cli, argc, argv, &state);
	if (at < 0)
		return -at;
	if (cli.conf_path != NULL && cli.conninfo != NULL)
		return cli_usage(&cli, "-c and -d both name a database; "
		    "give one");
	if ((v = verb_find(argv[at])) == NULL)
		return verb_unknown(&cli, argv[at]);
	cli.verb = v;
	opts_line.start = argv;
	opts_line.nstart = at + 1;
	if ((status = instance_offer(&cli, state)) == 0)
		status = v->run(&cli, argc - at - 1, argv + at + 1);
	if (status == EXIT_CODE_FAILED && service_has_denied(&cli))
		service_advise_state(&cli);
	db_close(&cli);
	instance_withdraw(&cli);
	if (fflush(stdout) != 0 || ferror(stdout)) {
		/* a full disk or a closed pipe must not look like success */
		cli_fail(&cli, NULL, "its output cannot be written: %s",
		    strerror(errno));
		if (status == EXIT_CODE_OK)
			status = EXIT_CODE_FAILED;
	}
	return status;
}

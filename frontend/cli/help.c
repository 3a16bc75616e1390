/*
 * help.c - payonce help: one screen by default, and the rest under --all.
 */
#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/verb.h"
#include "frontend/cli/verbs.h"
#include "frontend/run/verb.h"

/* A verb that no group names belongs to the last one. */
static const struct {
	const char	*title, *names;
} groups[] = {
	{ "Prices and costs", "models prices cost budget catalog reconcile" },
	{ "What was bought", "list show console watch status trace purge" },
	{ "What has stopped", "parked resolve retry rebuy cancel" },
	{ "Queues and providers", "enqueue job gateway hold release try "
	    "sandbox" },
	{ "Running a service", "setup migrate doctor metrics state health "
	    "ready reload drain waive fetch" },
	{ "Other", "" }
};

enum { GROUPS = countof(groups) };

static size_t
group_of(const struct verb *v)
{
	const size_t	 len = strlen(v->name);
	size_t		 i;

	for (i = 0; i + 1 < GROUPS; i++)
		for (const char *s = groups[i].names; *s != '\0';
		    s += strcspn(s, " "), s += *s == ' ')
			if (strcspn(s, " ") == len &&
			    strncmp(s, v->name, len) == 0)
				return i;
	return i;
}

static void
print_line(FILE *out, const struct verb *v)
{
	(void)fprintf(out, "  %-9s %s\n", v->name, v->help);
}

static void
print_examples(FILE *out)
{
	(void)fputs("payonce: paid calls to generative APIs, bought once\n\n",
	    out);
	print_line(out, verb_find("run"));
	(void)fputs("\n    payonce run my-eval --real-money --max-spend 5 -- "
	    "python3 eval.py\n\n", out);
	print_line(out, verb_find("batch"));
	(void)fputs("\n    payonce batch gpt-5.4-mini tickets.csv --out "
	    "answers --real-money \\\n"
	    "        --prompt 'Classify: {{ticket}}'\n\n"
	    "--real-money needs no setup, and uses your own key from "
	    "OPENAI_API_KEY,\nANTHROPIC_API_KEY, ... or --env-file .env.  "
	    "--max-spend is a limit in USD.\n", out);
}

/* A bundle may be anywhere, and man(1) does not search a wheel. */
static void
print_bundled_manual(FILE *out)
{
	char top[PATH_MAX], *slash;

	if (realpath("/proc/self/exe", top) == NULL)
		return;
	for (int i = 0; i < 2 && (slash = strrchr(top, '/')) != NULL; i++)
		*slash = '\0';

	SCOPED_TEXT char *pages = mem_printf("%s/share/doc/payonce/doc", top);
	SCOPED_TEXT char *quoted = words_quote(top);

	if (quoted != NULL && access(pages, R_OK) == 0)
		(void)fprintf(out, "The manual: %s\nThe reference: man -M "
		    "%s/share/man payonce\n", pages, quoted);
}

void
help_print(FILE *out)
{
	static const char *const usual[] = { "models", "cost", "budget", "list",
	    "console", "parked", "rebuy", "purge" };
	static const char *const service[] = { "sandbox", "status", "doctor",
	    "resolve" };

	print_examples(out);
	(void)fputs("Repeat a command to continue it: what is paid for is "
	    "replayed.  A call whose\nresponse was lost is parked, until you "
	    "add --retry-parked.\n\n", out);
	for (size_t i = 0; i < countof(usual); i++)
		print_line(out, verb_find(usual[i]));
	(void)fputs("\npayonce is also a service, with a job queue and a "
	    "gateway for applications:\n", out);
	for (size_t i = 0; i < countof(service); i++)
		print_line(out, verb_find(service[i]));
	(void)fputs("\n`payonce help VERB` explains a verb, and `payonce help "
	    "--all` lists them all.\n", out);
	print_bundled_manual(out);
}

static void
print_all_verbs(void)
{
	print_examples(stdout);
	for (size_t i = 0; i < GROUPS; i++) {
		(void)printf("\n%s:\n", groups[i].title);
		for (const struct verb *v = verbs; v->name != NULL; v++)
			if (group_of(v) == i && v->run != cmd_run &&
			    v->run != cmd_batch)
				print_line(stdout, v);
	}
	(void)puts("\nusage: payonce [-c FILE | -d CONNINFO | --state DIR] "
	    "VERB ... [--json]\n\n"
	    "The database comes from -d, else from the configuration: -c, "
	    "else\nPAYONCE_CONF, else the installed payonce.conf.  Without "
	    "any, it is that of\n--real-money; --state DIR names another, such "
	    "as a batch's.\n"
	    "`payonce help VERB` explains a verb.  Exit: 0 done, 1 failed, "
	    "2 usage.");
	print_bundled_manual(stdout);
}

int
cmd_help(struct cli *cli, int argc, char **argv)
{
	bool			 is_all = false;
	const struct opt	 opts[] = { OPT_FLAG("all", &is_all,
				    "includes the rarer verbs or options") };
	static char		 help[] = "--help", all[] = "--all";
	const struct verb	*v;
	const int		 n = opts_parse(cli, argc, argv, opts, 1, 0, 1);

	if (n < 0)
		return opts_status(n);
	if (n == 1 && (v = verb_find(argv[0])) == NULL)
		return verb_unknown(cli, argv[0]);
	if (n == 1) {
		cli->verb = v;
		return v->run(cli, 1 + is_all, (char *[]){ help, all, NULL });
	}
	if (is_all)
		print_all_verbs();
	else
		help_print(stdout);
	return EXIT_CODE_OK;
}

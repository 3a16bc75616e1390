/*
 * hold.c - payonce hold and release: stop claiming kinds, and resume them.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/cmd/cmd.h"

enum { NAMES_MAX = 1 << 20 };

struct hold {
	const char	*name;		/* NULL with --all */
	const char	*actor;
	const char	*note;
	bool		 is_all;
};

static const char	release_all_sql[] =
    "SELECT count(*) > 0 AS was_held, "
    "string_agg(kind, ', ' ORDER BY kind) AS kinds "
    "FROM payonce.kind_hold WHERE payonce.release_kind(kind, $1)";

static bool
is_private(const struct cli *cli)
{
	return cli->command != NULL;
}

/* Takes the operand or --all, and connects.  Returns an exit code. */
static int
begin(struct cli *cli, struct hold *h, int count, char **words)
{
	if (count == 0 && !h->is_all)
		return cli_usage(cli, "an argument is missing: a kind, or "
		    "--all");
	if (count > 0 && h->is_all)
		return cli_usage(cli, "name a kind or give --all, not both");
	/* Each run or batch adds kinds, which would not be held. */
	if (h->is_all && is_private(cli))
		return cli_usage(cli, "--all is for a service; name a provider "
		    "or a batch's folder");
	if (count > 0)
		h->name = words[0];
	return db_open(cli);
}

/* Runs a query whose $1 is the list of the configuration's kinds. */
static PGresult *
query_known(struct cli *cli, const char *sql, int nparams, const char **params)
{
	SCOPED_BUF struct buf names = { .max = NAMES_MAX };

	for (size_t i = 0; cli->conf != NULL && i < cli->conf->nkinds; i++)
		buf_printf(&names, "%s%s", text_if(i > 0, " "),
		    cli->conf->kinds[i].name);
	if (buf_status(&names) != 0) {
		cli_fail(cli, NULL, "out of memory");
		return NULL;
	}
	params[0] = buf_text(&names);
	return db_query(cli, sql, nparams, params);
}

static void
refuse_name(struct cli *cli, const struct hold *h, const char *kinds)
{
	SCOPED_TEXT char *command = advice_command(cli);
	SCOPED_TEXT char *note = words_quote(h->note);
	SCOPED_TEXT char *next = NULL;

	if (is_private(cli)) {
		cli_fail(cli, "`payonce models` lists the providers",
		    "nothing was held: \"%s\" is neither a provider nor a "
		    "batch's folder", h->name);
	} else if (kinds == NULL) {
		cli_fail(cli, NULL, "nothing was held: there is no kind "
		    "\"%s\", and no other", h->name);
	} else {
		if (command != NULL && note != NULL)
			next = mem_printf("name one of them, or hold them all: "
			    "%s hold --all --note %s", command, note);
		cli_fail(cli, next, "nothing was held: there is no kind "
		    "\"%s\"; the kinds are %s", h->name, kinds);
	}
}

/* Refuses a name that would hold nothing.  Returns an exit code. */
static int
check_name(struct cli *cli, const struct hold *h)
{
	/* A provider's hold also applies to the runs and batches to come. */
	if (is_private(cli) && cli->conf != NULL &&
	    conf_find_provider(cli->conf, h->name) != NULL)
		return EXIT_CODE_OK;

	const char *params[2] = { NULL, h->name };
	SCOPED_ROWS PGresult *res = query_known(cli, sql_hold_known, 2, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (db_bool(res, 0, "is_known"))
		return EXIT_CODE_OK;
	refuse_name(cli, h, db_text(res, 0, "kinds"));
	return EXIT_CODE_FAILED;
}

/* operand is what `payonce release` takes to undo it, as a word of a shell. */
static void
print_held(struct cli *cli, const char *kinds, const char *verb,
    const char *operand)
{
	SCOPED_TEXT char *command = advice_command(cli);

	if (cli->is_json)
		(void)puts("{\"held\":true}");
	else
		(void)printf("%s %s held: nothing new is claimed; tasks in "
		    "flight continue\n  back: %s release %s\n", kinds, verb,
		    text_or(command, "payonce"), operand);
}

static int
hold_named(struct cli *cli, const struct hold *h)
{
	if (check_name(cli, h) != 0)
		return EXIT_CODE_FAILED;

	SCOPED_ROWS PGresult *res = db_query(cli, sql_hold_named, 4,
	    (const char *[]){ h->name, cli->batch, h->actor, h->note });
	SCOPED_TEXT char *quoted = words_quote(h->name);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		print_held(cli, h->name, "is", text_or(quoted, h->name));
	else if (cli->is_json)
		(void)puts("{\"held\":false}");
	else
		(void)puts("nothing is held: no active batch matches, and a "
		    "stopped one buys nothing");
	return EXIT_CODE_OK;
}

static int
hold_all(struct cli *cli, const struct hold *h)
{
	const char *params[3] = { NULL, h->actor, h->note };
	SCOPED_ROWS PGresult *res = query_known(cli, sql_hold_all, 3, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;

	const char *kinds = db_text(res, 0, "kinds");

	if (kinds == NULL) {
		cli_fail(cli, NULL, "nothing was held: there is no kind");
		return EXIT_CODE_FAILED;
	}
	print_held(cli, kinds, strchr(kinds, ',') != NULL ? "are" : "is",
	    "--all");
	return EXIT_CODE_OK;
}

int
cmd_hold(struct cli *cli, int argc, char **argv)
{
	struct hold h = { .actor = cli_who() };
	const struct opt opts[] = {
		OPT_FLAG("all", &h.is_all, "every kind of a service, except "
		    "webhooks and alert"),
		OPT("actor", "A", &h.actor, NULL),
		OPT("note", "N", &h.note, NULL) };
	const int count = opts_parse(cli, argc, argv, opts, countof(opts), 0,
	    1);

	if (count < 0)
		return opts_status(count);
	if (h.note == NULL || h.note[0] == '\0')
		return cli_usage(cli, "--note is missing; give the reason for "
		    "the hold");
	if (h.actor[0] == '\0')
		return cli_usage(cli, "--actor is empty; name who holds it");

	const int rc = begin(cli, &h, count, argv);

	if (rc != 0)
		return rc;
	if (h.is_all)
		return hold_all(cli, &h);
	return hold_named(cli, &h);
}

static void
print_released(struct cli *cli, const struct hold *h, const PGresult *res)
{
	const bool	 was_held = db_bool(res, 0, "was_held");

	if (h->is_all && was_held)
		(void)printf("claimed again: %s\n", db_text(res, 0, "kinds"));
	else if (h->is_all)
		(void)puts("no kind was held");
	else if (was_held)
		(void)printf("%s is claimed again\n", h->name);
	else if (db_count(cli, "SELECT 1 FROM payonce.pause_status WHERE "
	    "kind = $1", 1, &h->name) > 0)
		cli_advise(cli, stdout, "%s was not held; it is paused: "
		    "`payonce status` shows for how long\n", h->name);
	else
		(void)printf("%s was not held\n", h->name);
}

int
cmd_release(struct cli *cli, int argc, char **argv)
{
	struct hold h = { .actor = cli_who() };
	const struct opt opts[] = {
		OPT_FLAG("all", &h.is_all, "every held kind of a service"),
		OPT("actor", "A", &h.actor, NULL) };
	const int count = opts_parse(cli, argc, argv, opts, countof(opts), 0,
	    1);

	if (count < 0)
		return opts_status(count);

	const int rc = begin(cli, &h, count, argv);
	SCOPED_ROWS PGresult *res = NULL;

	if (rc != 0)
		return rc;
	if (h.is_all)
		res = db_query(cli, release_all_sql, 1, &h.actor);
	else
		res = db_query(cli, sql_release_named, 3,
		    (const char *[]){ h.name, cli->batch, h.actor });
	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (cli->is_json)
		json_print_rows(res);
	else
		print_released(cli, &h, res);
	return EXIT_CODE_OK;
}

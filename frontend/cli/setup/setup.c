/*
 * setup.c - payonce setup: from `make install` to the first task.
 *
 * Each step looks first, makes only what is missing, and says so in a line.
 * What a person wrote stays: a changed payonce.conf leaves the old one beside
 * it, and somebody else's folder is not taken over.
 */
#include "frontend/cli/setup/setup.h"

#include <readpassphrase.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/lib/command/input.h"
#include "sql/migrations.h"

static void
say_next(const struct setup *s)
{
	SCOPED_TEXT char *command = advice_command(s->cli);
	SCOPED_TEXT char *input = words_quote(
	    text_filled_or(s->example.input, "{}"));

	if (s->cli->is_json || s->is_dry || command == NULL)
		return;
	if (input != NULL)
		(void)printf("\nnext: %s%s enqueue %s %s --wait\n",
		    text_if(getenv("SUDO_USER") != NULL, "sudo "), command,
		    s->kind, input);
	if (s->is_vendor)
		(void)printf("or, for SDKs and the task API: %s gateway --add "
		    "NAME\n", command);
}

static int
make_state_dir(struct setup *s)
{
	return make_folder(s, s->conf->state_dir, 0755);
}

static int
make_secrets_dir(struct setup *s)
{
	return make_folder(s, s->conf->secrets_dir, 0700);
}

/* The questions come first, so that giving up at one changes nothing. */
static int
set_up(struct setup *s)
{
	static int (*const changes[])(struct setup *) = { make_user,
	    make_state_dir, adopt_secrets, make_secrets_dir, configure,
	    make_database, store_key, check_key, serve };
	int rc;

	if ((rc = choose_provider(s)) != 0)
		return rc;
	choose_vendor(s);
	if ((rc = check_vars(s)) != 0)
		return rc;
	if ((rc = choose_kind(s)) != 0)
		return rc;
	choose_siblings(s);
	if (s->database == NULL && !s->is_dry && !service_can(s))
		s->database = ask(s, 2, RPP_ECHO_ON, "database",
		    s->conf->database);
	warn_of_move(s);
	if ((rc = read_key(s)) != 0)
		return rc;
	if (!s->is_dry && !s->conf->has_resend)
		s->decision = input_offer_decision();
	for (size_t i = 0; i < countof(changes); i++)
		if ((rc = changes[i](s)) != 0)
			return rc;
	say_next(s);
	return 0;
}

/*
 * A shell that tries things still has the sandbox's PAYONCE_CONF, and there
 * setup would make a user, and give the sandbox's folders away to it.
 */
static bool
is_of_sandbox(const char *path)
{
	SCOPED_TEXT char *lock = mem_printf("%.*s/sandbox.lock",
	    (int)(strrchr(path, '/') - path), path);

	return access(lock, F_OK) == 0;
}

static void
setup_done(struct setup *s)
{
	conf_free(&s->conf);
	free(s->path);		/* realpath(3) allocated it */
	mem_free(s->user);
	mem_free(s->moved);
	mem_free(s->key_path);
	mem_free(s->old_key_path);
	mem_free(s->login);
	mem_free(s->name);
	mem_free(s->why);
	mem_free(s->decision);
	buf_done(&s->siblings);
	mem_free_secret(s->key, strlen(text_or_empty(s->key)));
	explicit_bzero(s->typed, sizeof(s->typed));
}

int
cmd_setup(struct cli *cli, int argc, char **argv)
{
	SCOPED(setup_done) struct setup s = { .cli = cli, .says.cli = cli,
	    .siblings.max = FILE_CAP };
	const struct opt opts[] = {
		OPT("model", "M", &s.model,
		    "instead of the one in the provider's file"),
		OPT("key-file", "FILE", &s.key_file, "has the provider's key; "
		    "else it is asked for, or read from stdin"),
		OPT("database", "D", &s.database, "such as dbname=payonce"),
		OPT_FLAG("dry-run", &s.is_dry, "says what it would do") };
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 0, 1);

	if (n < 0)
		return opts_status(n);
	if (n == 1)
		s.provider = argv[0];
	if (cli->conninfo != NULL)
		return cli_usage(cli, "give --database instead of -d");
	if (geteuid() != 0) {
		cli_fail(cli, "sudo payonce setup", "only root can create a "
		    "user and start a service");
		return EXIT_CODE_FAILED;
	}
	(void)snprintf(s.version, sizeof(s.version), "%d",
	    migrations[nmigrations - 1].version);
	s.conf = db_conf(cli, "correct the file, then run the command again",
	    "`make install` creates it; or give -c FILE");
	if (s.conf == NULL)
		return EXIT_CODE_FAILED;
	s.user = mem_strdup(text_or(s.conf->user, USER));
	s.path = realpath(s.conf->path, NULL);
	if (s.path == NULL)
		return EXIT_CODE_FAILED;
	if (is_of_sandbox(s.path)) {
		cli_fail(cli, "`unset PAYONCE_CONF` leads back to the "
		    "installed one", "%s belongs to a sandbox, which needs no "
		    "setup", s.path);
		return EXIT_CODE_FAILED;
	}
	return set_up(&s);
}

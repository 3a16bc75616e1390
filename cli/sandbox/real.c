/*
 * real.c - --real-money: the sandbox's private database and supervisor, with
 * the user's own key and a real provider instead of the mock.
 *
 * Each provider file that uses the key gets a kind of the same name.
 */
#include <sys/wait.h>

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/sandbox/sandbox.h"
#include "common/buf.h"
#include "common/conf/conf.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "common/sha256.h"
#include "common/server/service.h"

enum { FILE_MAX = 1 << 19 };

bool
real_has_options(const struct real_options *o)
{
	return o->state != NULL || o->key_file != NULL || o->settings != NULL ||
	    o->concurrency != NULL ||
	    o->estimate != NULL;
}

int
real_read_text(const struct cli *cli, const char *path, char **ret)
{
	char	 error[DECODE_ERROR_MAX];
	size_t	 len;
	int	 rc = path != NULL ? fd_read_file(path, FILE_MAX, ret, &len) :
	    0;

	if (path == NULL || (rc == 0 && decode_text(ret, &len, error) == 0))
		return 0;
	cli_fail(cli, NULL, "%s: %s", path, rc != 0 ? po_strerrno(rc) : error);
	return EXIT_CODE_FAILED;
}

/* Each state directory is asked once. */
static void
offer_decision(struct sandbox *sb)
{
	char	 path[PATH_MAX + 16];

	(void)snprintf(path, sizeof(path), "%s/decision.conf", sb->real->state);
	if (sb->real->asks_nothing || isatty(STDIN_FILENO) != 1 ||
	    access(path, F_OK) == 0 || (sb->settings != NULL &&
	    strstr(sb->settings, "unknown {") != NULL))
		return;
	if ((sb->decision = input_offer_decision()) == NULL)
		sb->decision = mem_strdup("# no standing decision\n");
}

/* One in the user's settings takes precedence. */
static int
add_decision(struct sandbox *sb, const struct conf *conf, struct buf *text)
{
	char	 path[PATH_MAX];
	int	 rc = 0;

	(void)snprintf(path, sizeof(path), "%s/decision.conf", sb->dir);
	if (sb->decision != NULL)
		rc = files_write(sb, "decision.conf", sb->decision);
	else if (access(path, F_OK) == 0)
		rc = real_read_text(sb->cli, path, &sb->decision);
	if (rc == 0 && sb->decision != NULL && !conf->has_resend &&
	    buf_printf(text, "%s\n", sb->decision) != 0)
		rc = EXIT_CODE_FAILED;
	return rc;
}

int
real_prepare(struct sandbox *sb)
{
	struct real_options	*o = sb->real;

	if (o->concurrency != NULL && !opts_i64(sb->cli, "--concurrency",
	    o->concurrency, 1, &sb->concurrency))
		return EXIT_CODE_USAGE;
	if (o->estimate != NULL && num_decimal_check(o->estimate) != 0)
		return cli_usage(sb->cli, "--estimate takes an amount such as "
		    "0.03");
	if (o->model != NULL && strpbrk(o->model, "'\\\n") != NULL)
		return cli_usage(sb->cli, "--model has a quote or backslash");
	if (real_read_text(sb->cli, o->key_file, &sb->key) != 0 ||
	    real_read_text(sb->cli, o->settings, &sb->settings) != 0)
		return EXIT_CODE_FAILED;
	offer_decision(sb);
	return 0;
}

/* No child process inherits the key. */
static void
take_variable(struct sandbox *sb, const char *name)
{
	const char	*value = getenv(name);

	if (sb->key == NULL && value != NULL && *value != '\0')
		sb->key = mem_strdup(value);
	(void)unsetenv(name);
}

static int
store_key(struct sandbox *sb, const struct conf *conf)
{
	const char	*name = basename(sb->key_path), *fault;
	char		 variable[96];
	const char	*usual = variable;
	size_t		 len;

	(void)snprintf(variable, sizeof(variable), "%s_API_KEY", name);
	for (char *p = variable; *p != '\0'; p++)
		*p = (char)toupper((unsigned char)*p);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (usual == variable && strcmp(name, s->vendor) == 0)
			usual = s->keys[0];
	take_variable(sb, usual);
	take_variable(sb, variable);
	len = sb->key != NULL ? strlen(sb->key) : 0;
	fault = len == 0 ? "there is no key" : secret_clean(sb->key, &len);
	if (fault != NULL) {
		cli_fail(sb->cli, NULL, "%s; set %s or give --key-file FILE",
		    fault, usual);
		return EXIT_CODE_FAILED;
	}
	if (fd_replace_file(conf->secrets_dir, name, sb->key) == 0)
		return 0;
	cli_fail(sb->cli, NULL, "%s: %s", sb->key_path, strerror(errno));
	return EXIT_CODE_FAILED;
}

int
real_add_kind(struct sandbox *sb, const struct conf *conf, const char *name,
    struct buf *text)
{
	const bool	 is_named = sb->real->provider == NULL ||
			    strcmp(name, sb->real->provider) == 0;
	const char	*model = is_named ? sb->real->model : NULL;
	struct example	 e;

	if (conf_find_kind(conf, name) != NULL)
		return 0;
	example_read(conf, name, &e);
	if (is_named && sb->real->estimate != NULL) {
		(void)strlcat(e.more, "  estimate = ", sizeof(e.more));
		(void)strlcat(e.more, sb->real->estimate, sizeof(e.more));
	}
	if (model == NULL && e.has_model)
		model = e.model;
	if (model == NULL && is_named && sb->real->is_batch)
		return cli_usage(sb->cli, "%s needs --model", name);
	return buf_printf(text, "kind %s { provider = %s  model = '%s'%s  "
	    "models = {'*'}  concurrency = %lld }\n", name, name,
	    model != NULL ?
	    model : "MODEL", e.more, sb->concurrency > 0 ?
	    (long long)sb->concurrency : e.concurrency) == 0 ? 0 :
	    EXIT_CODE_FAILED;
}

/* Without an account, any local user could spend through the gateway. */
static int
make_gateway_key(struct sandbox *sb, const struct conf *conf)
{
	char	 path[PATH_MAX], password[PASSWORD_LEN + 1];
	char	 key[ACCOUNT_KEY_MAX];

	(void)snprintf(path, sizeof(path), "%s/gateway.key", sb->dir);
	if (access(path, F_OK) != 0 && (accounts_add(sb->cli, conf->secrets_dir,
	    "gateway", "you", false, password, key) != 0 ||
	    files_write(sb, "gateway.key", key) != 0))
		return EXIT_CODE_FAILED;
	return 0;
}

static int
add_all_kinds(struct sandbox *sb, const struct conf *conf, struct buf *text)
{
	struct buf	 list, said;
	char		*copy;
	bool		 is_added;

	buf_init(&list, FILE_MAX);
	buf_init(&said, FILE_MAX);
	vendors_put_environment(&list);
	vendors_clear_environment();
	copy = buf_steal(&list, NULL);
	if (!(is_added = vendors_add(sb, conf, copy, text, &said)))
		cli_fail(sb->cli, NULL, "%s", buf_text(&said));
	else if (!sb->real->is_detached)
		(void)fprintf(stderr, "REAL MONEY at %s\nstate   %s\n",
		    buf_text(&said), sb->dir);
	mem_free(copy);
	buf_done(&said);
	return is_added ? make_gateway_key(sb, conf) : EXIT_CODE_FAILED;
}

static int
add_kinds(struct sandbox *sb, const struct conf *conf, struct buf *text)
{
	const char	*provider = sb->real->provider, *unset, *api;
	size_t		 at = 0;
	int		 rc;

	if (provider == NULL)
		return add_all_kinds(sb, conf, text);
	if (conf_find_provider(conf, provider) == NULL) {
		cli_fail(sb->cli, "--real-money takes a provider, such as fal, "
		    "replicate or openai_image", "there is no provider \"%s\" "
		    "in %s", provider, sb->place.providers);
		return EXIT_CODE_USAGE;
	}
	if ((unset = example_unset_variable(conf, provider)) != NULL)
		return cli_usage(sb->cli, "%s needs your own value for %s, in "
		    "--settings FILE", provider, unset);
	if ((sb->key_path = conf_secret_path(conf, provider)) == NULL)
		return EXIT_CODE_FAILED;
	rc = store_key(sb, conf);
	while (rc == 0 && (api = example_next_api(conf, provider, &at)) != NULL)
		rc = real_add_kind(sb, conf, api, text);
	return rc;
}

static int
write_and_load(struct sandbox *sb, const struct buf *text, struct conf **ret)
{
	conf_free(ret);
	if (files_write(sb, "payonce.conf", buf_text(text)) != 0)
		return EXIT_CODE_FAILED;
	sb->cli->conf_path = sb->conf;
	*ret = db_conf(sb->cli, "correct the file given to --settings", NULL);
	sb->cli->conf_path = NULL;
	return *ret != NULL ? 0 : EXIT_CODE_FAILED;
}

int
real_write_conf(struct sandbox *sb)
{
	const struct conf_kind	*kind;
	struct conf		*conf = NULL;
	struct buf		 text;
	char			 path[PATH_MAX];
	int			 rc = 0;

	buf_init(&text, 2 * FILE_MAX);
	(void)snprintf(path, sizeof(path), "%s/settings.conf", sb->dir);
	if (sb->settings != NULL)
		rc = files_write(sb, "settings.conf", sb->settings);
	else if (access(path, F_OK) == 0)
		rc = real_read_text(sb->cli, path, &sb->settings);
	/* First, so that errors have the line numbers of the user's file. */
	if (rc == 0 && sb->settings != NULL &&
	    buf_printf(&text, "%s\n", sb->settings) != 0)
		rc = EXIT_CODE_FAILED;
	if (rc == 0 && (rc = files_conf_head(sb, &text)) == 0 &&
	    (rc = write_and_load(sb, &text, &conf)) == 0 &&
	    (rc = add_kinds(sb, conf, &text)) == 0 &&
	    (rc = add_decision(sb, conf, &text)) == 0 &&
	    (rc = write_and_load(sb, &text, &conf)) == 0 &&
	    sb->real->provider != NULL &&
	    (kind = conf_find_kind(conf, sb->real->provider)) != NULL) {
		(void)fprintf(stderr, "REAL MONEY at %s, model %s, concurrency "
		    "%d\nstate   %s\n", kind->name, kind->model != NULL ?
		    kind->model : "per task", kind->concurrency, sb->dir);
		if (kind->resend_by != NULL)
			(void)fprintf(stderr, "unknown outcomes are bought "
			    "again below %s, for at most %s a day\n",
			    kind->resend_below, kind->resend_per_day);
		rc = make_gateway_key(sb, conf);
	}
	conf_free(&conf);
	buf_done(&text);
	if (rc != 0)
		return rc;
	return sb->real->is_batch ? real_hold(sb->cli) : real_release(sb->cli);
}

static int
execute(struct cli *cli, const char *sql)
{
	PGresult	*res = db_query(cli, sql, 0, NULL);
	int		 rc = res != NULL ? 0 : EXIT_CODE_FAILED;

	PQclear(res);
	return rc;
}

int
real_hold(struct cli *cli)
{
	return execute(cli, "WITH old AS (DELETE FROM payonce.kind_hold "
	    "RETURNING 1) INSERT INTO payonce.kind_hold (kind, reason, detail, "
	    "by_host) SELECT kind, 'operator', 'the batch is not running', "
	    "'payonce batch' FROM payonce.kind, (SELECT count(*) FROM old) n");
}

int
real_release(struct cli *cli)
{
	const int	 rc = execute(cli, "DELETE FROM payonce.kind_hold "
			    "WHERE by_host = 'payonce batch' "
			    "RETURNING pg_notify('payonce_new', kind)");

	return rc != 0 ? rc : execute(cli, "SELECT payonce.resend_lost()");
}

void
real_say_ready(const struct sandbox *sb)
{
	(void)printf("ready\n\nconsole  %s\ngateway  http://127.0.0.1:%d/  "
	    "(GET / lists the routes)\n         clients use the API key in "
	    "%s/gateway.key\ncommand  export PAYONCE_CONF=%s\n\nCtrl-C stops "
	    "everything.\n", sb->console, sb->gateway_port, sb->dir, sb->conf);
	(void)fflush(stdout);
}

/* Root runs the instance as another user, who cannot enter root's home. */
int
real_choose_state(const struct cli *cli, struct real_options *o,
    const char *name)
{
	const char	*xdg = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
	const bool	 has_xdg = xdg != NULL && xdg[0] == '/';

	if (cli->conf_path != NULL || cli->conninfo != NULL)
		return cli_usage(cli, "--real-money has its own database; "
		    "leave out -c and -d");
	if (o->state != NULL)
		return 0;
	if (!has_xdg && geteuid() == 0 && o->provider == NULL) {
		o->state = "/var/lib/payonce-" SHARE_STATE;
		return 0;
	}
	if (!has_xdg && (home == NULL || geteuid() == 0))
		return cli_usage(cli, "as root or without HOME, name a "
		    "directory with --state DIR");
	(void)snprintf(o->default_state, sizeof(o->default_state),
	    "%s%s/payonce/%s", has_xdg ? xdg : home, has_xdg ? "" :
	    "/.local/state", name);
	o->state = o->default_state;
	return 0;
}

int
real_gateway(struct cli *cli, int argc, char **argv)
{
	struct real_options	 o = { .provider = NULL };
	const struct opt	 opts[] = { { "real-money", &o.provider, NULL },
	    { "state", &o.state, NULL }, { "model", &o.model, NULL },
	    REAL_OPTIONS(o) };
	static char		 bare[] = "--real-money=";
	int			 rc;

	/* Its value is optional. */
	for (int i = 0; i < argc; i++)
		if (strcmp(argv[i], "--real-money") == 0 &&
		    (i + 1 == argc || argv[i + 1][0] == '-'))
			argv[i] = bare;
	if ((rc = opts_parse(cli, argc, argv, opts, sizeof(opts) /
	    sizeof(opts[0]), 0, 0)) < 0)
		return opts_status(rc);
	if (o.provider == NULL || strpbrk(o.provider, "/.") != NULL)
		return cli_usage(cli, "--real-money takes a provider's name");
	if (o.provider[0] == '\0')
		o.provider = NULL;
	if (o.provider == NULL && (o.model != NULL || o.key_file != NULL))
		return cli_usage(cli, "--model and --key-file need a provider");
	if ((rc = real_choose_state(cli, &o, o.provider != NULL ? o.provider :
	    SHARE_STATE)) != 0)
		return rc;
	return sandbox_run_real(cli, &o, -1);
}

int
real_start(struct cli *cli, struct real_options *o, const char *batch_key)
{
	char	 name[SHA256_TEXT], byte;
	int	 ready[2], rc;

	/* Its own instance: starting one batch must not resume another. */
	if (sha256_text(batch_key, strlen(batch_key), name) != 0)
		return EXIT_CODE_FAILED;
	name[12] = '\0';
	if ((rc = real_choose_state(cli, o, name)) != 0)
		return rc;
	o->is_batch = true;
	(void)fflush(stdout);
	if (pipe2(ready, O_CLOEXEC) != 0 || (o->pid = fork()) == -1) {
		cli_fail(cli, NULL, "fork: %s", strerror(errno));
		return EXIT_CODE_FAILED;
	}
	if (o->pid == 0) {
		fd_close(&ready[0]);
		_exit(sandbox_run_real(cli, o, ready[1]));
	}
	fd_close(&ready[1]);
	rc = read(ready[0], &byte, 1) == 1 ? 0 : EXIT_CODE_FAILED;
	fd_close(&ready[0]);
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", o->state);
	cli->conf_path = o->conf;
	return rc;
}

void
real_stop(struct cli *cli, struct real_options *o)
{
	if (o->pid <= 0)
		return;
	db_close(cli);
	cli->conf_path = NULL;
	(void)fflush(stdout);
	(void)kill(o->pid, SIGTERM);
	(void)waitpid(o->pid, NULL, 0);
}

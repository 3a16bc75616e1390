/*
 * run.c - payonce run: one attempt of a named run (doc/RUNS.md).
 *
 * It finds a gateway and a client key, and points the command's SDKs at them.
 * It needs no database connection.
 */
#include <sys/wait.h>

#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/codec.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/sandbox.h"
#include "common/text.h"
#include "conf/runs.h"
#include "frontend/instance/command/exit_wait.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/instance/start.h"
#include "frontend/lib/advice/hidden_keys.h"
#include "frontend/lib/command/wait.h"
#include "frontend/lib/vendors/sdks.h"
#include "frontend/run/keyring.h"
#include "frontend/run/keys.h"
#include "frontend/run/preload.h"
#include "frontend/run/protected_host.h"
#include "frontend/run/run.h"
#include "frontend/run/run_instance.h"
#include "frontend/run/verb.h"

enum { KEY_MAX = 4096, START_MS = 5000, OWN_START_MS = 60000, TICK_MS = 20 };

/*
 * In a sandbox any key will do, but each is another client.
 * run_job_key() in SQL knows this one.
 */
#define DEFAULT_KEY	"payonce-run"

static bool
read_key(struct attempt *a, const char *path)
{
	if (path == NULL || fd_read_file(path, KEY_MAX, &a->key, NULL) != 0)
		return false;
	a->key[strcspn(a->key, "\r\n")] = '\0';
	return true;
}

/* A gateway of --real-money has its key beside its configuration. */
static int
read_conf(struct attempt *a)
{
	SCOPED(conf_free) struct conf *conf =
	    db_conf(a->cli, "correct the file", "add --real-money to use your "
	    "own keys without a service, or set PAYONCE_GATEWAY");

	if (conf == NULL)
		return EXIT_CODE_FAILED;

	const char *listen = text_or(conf->gateway.listen, GATEWAY_LISTEN);
	const char *port = strrchr(listen, ':');
	SCOPED_TEXT char *path =
	    mem_printf("%s/../gateway.key", conf->state_dir);

	if (conf->gateway.public_url != NULL && conf->gateway.listen == NULL)
		a->origin = mem_strdup(conf->gateway.public_url);
	else if (strncmp(listen, "0.0.0.0:", 8) == 0)
		a->origin = mem_printf("http://127.0.0.1%s", port);
	else if (strncmp(listen, "[::]:", 5) == 0)
		a->origin = mem_printf("http://[::1]%s", port);
	else
		a->origin = mem_printf("http://%s", listen);
	if (a->key == NULL && conf->mock_port != 0)
		a->key = sandbox_read_key(conf->secrets_dir);
	if (a->key == NULL)
		(void)read_key(a, path);
	return 0;
}

static int
find_gateway(struct attempt *a, const char *key_file)
{
	static const char *const names[][2] = { { "PAYONCE_GATEWAY" },
				    { "PAYONCE_KEY" } };

	if (a->cli->conninfo != NULL && (!a->choices.retries_parked ||
	    sdk_variable(names[0]) == NULL))
		return cli_usage(a->cli, "-d names no gateway; give -c FILE, "
		    "or set PAYONCE_GATEWAY");
	if (key_file != NULL && !read_key(a, key_file)) {
		cli_fail(a->cli, NULL, "%s cannot be read", key_file);
		return EXIT_CODE_FAILED;
	}
	if (a->key == NULL && sdk_variable(names[1]) != NULL)
		a->key = mem_strdup(getenv(names[1][0]));
	if (a->cli->conf_path != NULL || sdk_variable(names[0]) == NULL) {
		if (start_need_service(a->cli) != 0)
			return EXIT_CODE_FAILED;
		return read_conf(a);
	}
	a->origin = mem_strdup(getenv(names[0][0]));

	const size_t len = strlen(a->origin);

	if (len > 0 && a->origin[len - 1] == '/')
		a->origin[len - 1] = '\0';
	return 0;
}

/* A proxy cannot reach a gateway on loopback. */
static void
bypass_proxy(const struct attempt *a)
{
	static const char *const proxies[] = { "http_proxy", "HTTP_PROXY",
				    "all_proxy", "ALL_PROXY", NULL };
	static const char *const lists[] = { "no_proxy", "NO_PROXY", NULL };
	const char *old = sdk_value(lists);

	if (sdk_variable(proxies) == NULL ||
	    strstr(a->origin, "//127.0.0.1:") == NULL ||
	    text_is_same(old, "*"))
		return;

	SCOPED_TEXT char *list = mem_printf("127.0.0.1%s%s",
	    text_if(old != NULL, ","), text_or_empty(old));

	for (size_t i = 0; lists[i] != NULL; i++)
		(void)setenv(lists[i], list, 1);
}

/* A user of the gateway may have a client key in an SDK's variable. */
static bool
try_sdk_keys(struct attempt *a)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		const char *key = sdk_value(s->keys), *url = sdk_value(s->urls);

		if (a->status != 401 || key == NULL)
			continue;
		/* A vendor's key must not go to another machine. */
		if (url == NULL && strstr(a->origin, "//127.0.0.1:") == NULL)
			continue;
		if (url != NULL &&
		    strncmp(url, a->origin, strlen(a->origin)) != 0)
			continue;
		mem_free(a->key);
		a->key = mem_strdup(key);
		if (report_get(a, ""))
			return true;
	}
	return false;
}

/*
 * The id of a replay lets the gateway take any key; see
 * adopted_key_is_replay().
 */
static int
make_id(struct attempt *a)
{
	char nonce[REPLAY_NONCE + 1], digest[SHA256_TEXT];

	(void)snprintf(nonce, sizeof(nonce), "%08x%08x", arc4random(),
	    arc4random());
	(void)strlcpy(a->id, nonce, sizeof(a->id));
	if (a->own == NULL || !a->choices.only_replays)
		return 0;
	if (keyring_digest(a->key, digest) != 0)
		return EXIT_CODE_FAILED;
	return conf_make_replay_id(digest, a->name, nonce, a->id);
}

static void
report_failed_start(const struct attempt *a, bool is_own)
{
	const char *next = "start payonced with a gateway { } section, or add "
	    "--real-money";

	if (a->status == 400)
		next = NULL;
	else if (is_own)
		next = "see log/payonced.log in the state directory";
	cli_fail(a->cli, next, "the gateway at %s: %s", a->origin,
	    a->status == 200 ? "it does not serve all of your keys" : a->error);
}

/* vendors: what our own instance is about to serve; NULL without one. */
static int
begin(struct attempt *a, const char *vendors)
{
	const struct mono deadline =
	    mono_add_ms(mono_now(), vendors != NULL ? OWN_START_MS : START_MS);
	const bool has_key = a->key != NULL;
	char refusal[sizeof(a->error)] = "";
	SCOPED_BUF struct buf name = { .max = 3 * strlen(a->name) + 1 };

	if (!has_key)
		a->key = mem_strdup(DEFAULT_KEY);
	if (make_id(a) != 0)
		return EXIT_CODE_FAILED;
	if (codec_put_percent(&name, a->name, strlen(a->name),
	    CODEC_COMPONENT) != 0)
		return EXIT_CODE_FAILED;
	a->url = mem_printf("%s/run/%s/%s", a->origin, buf_text(&name), a->id);
	bypass_proxy(a);
	do {
		if (report_get(a, text_if(vendors != NULL, "?keys"))) {
			if (vendors == NULL || keys_are_loaded(a, vendors))
				return 0;
			continue;
		}
		/* It may have the name under which this key's runs are. */
		(void)strlcpy(refusal, a->error, sizeof(refusal));
		if (!has_key && try_sdk_keys(a))
			return 0;
	} while ((a->status == 0 || a->status == 200 || a->status == 503) &&
	    mono_left_ms(deadline) > 0 && poll(NULL, 0, TICK_MS) == 0);
	if (a->status == 401)
		cli_fail(a->cli, "set PAYONCE_KEY to that key, or give "
		    "--key-file FILE", "the gateway at %s needs a valid client "
		    "key: %s", a->origin, refusal);
	else
		report_failed_start(a, vendors != NULL);
	return EXIT_CODE_FAILED;
}

/* A service's provider files may name the variables of further vendors. */
static void
learn_sdks(struct attempt *a)
{
	if (a->own == NULL && report_get(a, "?sdks"))
		sdks_add_json(report_member(a, "sdks"));
}

/* A shell exits with 128 plus the signal that has ended its child. */
static bool
is_own_failure(int status)
{
	return status != 0 && (WEXITSTATUS(status) <= 128 ||
	    WEXITSTATUS(status) >= 128 + NSIG);
}

static int
run_command(struct attempt *a, char **argv)
{
	bool		 is_killed, is_whole;
	const int	 status = command_run(a, argv, &is_killed);

	if (status == -1)
		return EXIT_CODE_FAILED;
	/* The signal has reached only the command's first process. */
	if (is_killed)
		(void)report_put(a, "?killed");
	else if (is_own_failure(status))
		(void)report_put(a, "?failed");
	if (a->own != NULL)
		run_instance_await(a->cli, a->own, a->name);
	if ((is_whole = report_get(a, "?settled")))
		summary_print(a, status);
	else
		(void)fprintf(stderr, "payonce: run %s: its cost is not known: "
		    "%s\n", a->name, a->error);
	a->is_interrupted = WIFSIGNALED(status) && WTERMSIG(status) == SIGINT;
	is_whole = is_whole && report_count(a, "refused") +
	    report_count(a, "parked") == 0;
	/* The next start goes by this if its requests have a new time. */
	if (status == 0 && is_whole)
		(void)report_put(a, "?whole");
	if (status == 0 && !is_whole && !a->choices.is_lenient)
		return NOT_WHOLE;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int
check_words(const struct attempt *a, const struct run_instance *instance,
    bool is_own, const char *key_file)
{
	if (!text_is_run_name(a->name))
		return cli_usage(a->cli, "NAME must be 1 to %d bytes of UTF-8 "
		    "without control characters, and not . or ..",
		    RUN_NAME_MAX);
	if (is_own && key_file != NULL)
		return cli_usage(a->cli, "--real-money takes its keys from the "
		    "environment, or from --env-file FILE");
	if (!is_own && run_instance_has_options(instance))
		return start_refuse_option(a->cli, "--state, --settings, "
		    "--estimate, --concurrency, --lookups and --stop need "
		    "--real-money");
	return run_options_check(a, is_own);
}

static int
run_attempt(struct attempt *a, char **argv)
{
	int rc = begin(a, a->own != NULL ? a->own->vendors : NULL);

	if (rc != 0)
		return rc;
	a->is_new = jtext_type(report_member(a, "job_id")) == JTEXT_NULL;
	a->owns_sandbox = is_true(report_member(a, "sandbox/is_owner"));
	context_warn(a);
	learn_sdks(a);
	/* The settings may have named further variables. */
	keys_hide_exported();
	if (a->own != NULL && (rc = keys_check_exported(a)) != 0)
		return rc;
	if ((rc = run_options_apply(a)) != 0)
		return rc;
	if (a->own != NULL && (rc = protected_host_remember(a)) != 0)
		return rc;
	if ((rc = variables_export(a)) != 0)
		return rc;
	if (wait_is_interrupted())
		return 128 + (wait_is_terminated() ? SIGTERM : SIGINT);
	return run_command(a, argv);
}

/* Under --stop these signals end only the command, once it has started. */
static void
defer_signals(struct attempt *a, bool awaits_stop)
{
	sigset_t	 set;

	(void)sigemptyset(&set);
	if (awaits_stop) {
		(void)sigaddset(&set, SIGTERM);
		(void)sigaddset(&set, SIGHUP);
	}
	(void)sigprocmask(SIG_BLOCK, &set, &a->mask);
}

int
cmd_run(struct cli *cli, int argc, char **argv)
{
	struct attempt a = { .cli = cli, .watcher_fd = -1 };
	struct run_options *c = &a.choices;
	struct run_instance instance = { .origin = NULL };
	const char *key_file = NULL;
	const char *max_spend = NULL, *expected = NULL;
	bool is_own = false;
	const struct opt opts[] = {
		OPT_FLAG("real-money", &is_own,
		    "buys with your keys: OPENAI_API_KEY, FAL_KEY, ..."),
		OPT("env-file", "FILE", &c->env_file,
		    "reads those keys from a file such as .env"),
		OPT("max-spend", "USD", &max_spend,
		    "a limit over all starts of this run, or none"),
		OPT_FLAG("retry-parked", &c->retries_parked, "buys parked "
		    "calls again, whose responses were lost; it "
		    "asks", OPT_ONCE),
		OPT("redo", "TASK", c->redo, "buys that call again; \"last\" "
		    "is the last one", OPT_REPEATS | OPT_ONCE),
		OPT_FLAG("replay-only", &c->only_replays,
		    "needs no key and buys nothing"),
		OPT_FLAG("yes", &c->is_yes, "does not ask", OPT_ONCE),
		OPT_GROUP("More options"),
		OPT_FLAG("strict", &c->is_strict, "exits with 75 if a call was "
		    "refused or parked (the default)"),
		OPT_FLAG("no-strict", &c->is_lenient,
		    "exits with the program's status even then"),
		OPT("park", "TASK", &c->park, "stops waiting for an open call, "
		    "so that you can decide", OPT_ONCE),
		OPT("new-address", "A", &c->new_address,
		    "at a new base URL: replay the answers, or buy"),
		OPT_FLAG("no-replay", &c->is_fresh, "for a program with its "
		    "own cache: buys a fresh answer in place of one that it "
		    "has received"),
		OPT_FLAG("ignore-signatures", &c->ignores_signatures,
		    "replays a call whose URL was only signed anew"),
		OPT_FLAG("ignore-clock", &c->ignores_clock,
		    "replays a call that differs only in the current time"),
		OPT_FLAG("buy-changed", &c->buys_changed,
		    "buys such calls anew", OPT_ONCE),
		OPT("keep", "NAME", c->keep, "leaves a variable alone, or lets "
		    "calls to a vendor or host through", OPT_REPEATS),
		OPT("key-file", "FILE", &key_file,
		    "has a service's client key, as does PAYONCE_KEY"),
		OPT("limit", "USD", &c->limit, "another name for --max-spend"),
		OPT_GROUP("With --real-money"),
		OPT("max-output", "TOKENS", &c->max_output_text, "caps each "
		    "answer, so that more calls fit under the limit at once"),
		OPT("protect", "HOST", c->protect, "protects the POSTs to an "
		    "API without a provider file", OPT_REPEATS),
		OPT("state", "DIR", &instance.options.state,
		    "holds the recorded calls"),
		SITE_OPTIONS(instance.options),
		OPT("price", "PATH=USD", c->price, "what a POST to a path "
		    "without a price counts", OPT_REPEATS),
		OPT("pass", "PATH", c->pass,
		    "forwards an unlisted path, unprotected", OPT_REPEATS),
		OPT_FLAG("lookups", &instance.options.has_lookups,
		    "recovers lost responses; the vendor stores the prompts"),
		OPT_FLAG("no-preload", &c->skips_preload,
		    "loads no module into Python, Node.js and Bun"),
		OPT_FLAG("stop", &instance.options.leaves_jobs,
		    "returns only when the instance has stopped"),
		OPT_GROUP("In place of `payonce rebuy`, for one start"),
		OPT("rebuy-expected", "USD", &expected, "lets the program's "
		    "retry buy a lost call again if it is expected to cost "
		    "less"),
		OPT("rebuy-below", "USD", &c->rebuy_below,
		    "the same by the most that the call can cost"),
		OPT("rebuy-total", "USD", &c->rebuy_total,
		    "the most that the run buys again (default: 2)") };
	const size_t nopts = countof(opts);
	int rc;

	opts_line.has_command = true;
	if (!opts_scan(argc, argv, opts, nopts) || !hidden_keys_begin())
		return EXIT_CODE_FAILED;
	keys_hide_exported();
	if ((rc = suggest_run(cli)) != 0)
		return rc;
	if ((rc = opts_apply(cli, argv, opts, nopts, 1, 1)) < 0)
		return opts_status(rc);
	for (size_t i = opts_line.count; i > 0 &&
	    opts_line.args[i - 1].role == ARG_LITERAL; i--)
		argc--;
	if (argv[argc] == NULL)
		return cli_usage(cli, "the command is missing; it follows --");
	if ((rc = run_options_merge(cli, c, max_spend, expected)) != 0)
		return rc;
	a.name = argv[0];
	c->estimate = instance.options.estimate;
	instance.says_real_money = is_own;
	/* A replay spends no money, so --state is enough. */
	is_own |= c->only_replays && run_instance_has_options(&instance);
	sdks_keep(c->keep, is_own && !c->skips_preload);
	instance.options.asks_nothing = c->is_yes || c->rebuy_below != NULL;
	instance.options.only_replays = c->only_replays;
	instance.options.protected_hosts = protected_host_list();
	if ((rc = check_words(&a, &instance, is_own, key_file)) != 0)
		return rc;
	if ((rc = protected_host_parse(&a, is_own)) != 0)
		return rc;
	/* It applies to the run alone, and may be "none". */
	instance.options.estimate = NULL;
	if (!is_own && c->env_file != NULL)
		return start_refuse_option(cli, START_NEEDED);
	if (is_own && (rc = needs_proc(cli)) != 0)
		return rc;
	if (c->env_file != NULL &&
	    (rc = start_run(cli, &instance.options, c->env_file)) != 0)
		return rc;
	keys_hide_exported();
	instance.options.is_final = is_own && container_ends_with_us();
	defer_signals(&a, instance.options.leaves_jobs &&
	    !instance.options.is_final);
	if (!is_own)
		rc = find_gateway(&a, key_file);
	else if ((rc = run_instance_join(cli, &instance, a.name)) == 0) {
		a.own = &instance;
		a.origin = mem_strdup(instance.origin);
		a.key = mem_strdup(instance.key);
	}
	if (rc == 0)
		rc = run_attempt(&a, argv + argc);
	preload_end(&a);
	run_instance_leave(cli, &instance);
	buf_done(&a.report);
	mem_free(a.origin);
	mem_free(a.key);
	mem_free(a.url);
	/* A shell leaves its loop only if Ctrl-C has killed its child. */
	if (a.is_interrupted) {
		(void)signal(SIGINT, SIG_DFL);
		(void)raise(SIGINT);
	}
	return rc;
}

/*
 * start.c - finds a command's provider and keys; see start.h.
 */
#include "frontend/instance/start.h"

#include <stdcountof.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/site/site.h"
#include "frontend/instance/unserved.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/prices/pricefile.h"
#include "frontend/lib/prices/renewal.h"
#include "frontend/lib/vendors/envfile.h"
#include "frontend/lib/vendors/sdks.h"

#define PROVIDER_FILE	".payonce-provider"

static void
advise(const char *text, struct again change)
{
	change.is_whole = true;
	(void)fprintf(stderr, "  %s:\n", text);
	again_print(stderr, &change);
}

static void
advise_real_money(void)
{
	advise("To buy with your own API keys, without a service",
	    (struct again){ .option = "--real-money", .dropped = "--no-wait" });
}

bool
start_lacks_service(const struct cli *cli)
{
	return cli->conninfo == NULL && !models_has_service(cli);
}

bool
start_has_keys(void)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (sdk_variable(s->keys) != NULL)
			return true;
	return false;
}

int
start_need_service(const struct cli *cli)
{
	if (!start_lacks_service(cli))
		return 0;
	cli_fail(cli, NULL, "no service is configured: %s %s, and "
	    "there is no -c FILE%s", conf_default_path(NULL),
	    access(conf_default_path(NULL), F_OK) == 0 ?
	    "has not been set up" : "does not exist",
	    text_if(strcmp(cli->verb->name, "run") == 0,
	    " or PAYONCE_GATEWAY"));
	advise_real_money();
	return EXIT_CODE_FAILED;
}

int
start_refuse_option(const struct cli *cli, const char *why)
{
	const int	 rc = cli_usage(cli, "%s", why);

	if (start_lacks_service(cli))
		advise_real_money();
	return rc;
}

static int
refuse_key(const struct cli *cli, const char *variable)
{
	cli_fail(cli, NULL, "%s is not set, but ./.env has it", variable);
	advise("To read the keys from that file",
	    (struct again){ .option = "--env-file .env" });
	return EXIT_CODE_FAILED;
}

int
start_run(const struct cli *cli, const struct instance *o, const char *env_file)
{
	/* The settings may name the variables of further vendors. */
	if (o->settings != NULL) {
		struct conf *conf = models_load_conf(o->settings);

		conf_free(&conf);
	}
	return envfile_load(cli, NULL, env_file);
}

/* A name with a version may be that of a model that is newer than the list. */
static void
advise_prices(const struct models *all, const char *name)
{
	struct instance usual = {};

	if (instance_is_shadowed())
		(void)instance_default_state(&usual, INSTANCE_RUNS);

	SCOPED_TEXT char *command = again_command("--state", usual.state);
	const struct renewal r = { all->conf, models_guess(all, name), name,
	    command, stderr };

	if (r.provider == NULL && strpbrk(name, "0123456789") == NULL)
		return;
	if (r.provider != NULL &&
	    (strpbrk(name, "-/") == NULL || !renewal_is_needed(&r)))
		return;
	renewal_advise(&r);
}

static int
refuse_name(const struct cli *cli, struct models *all, const char *name)
{
	const char *near[NEAREST_MAX];
	char list[NEAREST_MAX * (MODEL_NAME_MAX + 2) + 32] = "";
	SCOPED_TEXT char *prices = pricefile_read_user(cli);

	/* A damaged list may be why the model is unknown. */
	if (prices == NULL)
		return EXIT_CODE_FAILED;
	models_list(all);

	const size_t count = models_nearest(all, name, near);

	for (size_t i = 0; i < count; i++)
		(void)snprintf(list + strlen(list), sizeof(list) - strlen(list),
		    "%s%s", i > 0 ? ", " : "; the nearest: ", near[i]);
	cli_fail(cli, NULL, "there is no provider or model \"%s\"%s", name,
	    list);
	advise_prices(all, name);
	if (count > 0)
		advise("To use the nearest name instead",
		    (struct again){ .replaced = name, .by = near[0] });
	(void)fputs("  `payonce models` lists them.  For a model that is not "
	    "listed, you can also\n  name its provider, and add --model NAME."
	    "\n", stderr);
	return EXIT_CODE_USAGE;
}

/* A batch remembers its settings, which may define a provider. */
static bool
may_have_settings(const struct instance *o, const struct start *s)
{
	return o->settings == NULL && (s->has_dedupe ||
	    access(s->out, F_OK) == 0 ||
	    (o->state != NULL && access(o->state, F_OK) == 0));
}

static bool
may_be_defined(const struct instance *o, const struct start *s)
{
	SCOPED_TEXT char *key = directory_read_in(s->out, BATCH_MARKER, 4096);
	SCOPED(conf_free) struct conf *conf = NULL;

	if (o->state != NULL)
		conf = instance_load_conf(o, NULL);
	if (!may_have_settings(o, s))
		return false;
	if (s->has_dedupe || key != NULL)
		return true;
	if (o->state == NULL)
		return strpbrk(o->provider, "0123456789") == NULL;
	return conf == NULL || conf_find_provider(conf, o->provider) != NULL;
}

/* Whether the provider of an earlier start, with that model or "", fits. */
static bool
fits_earlier(const struct models *all, const char *provider, const char *model,
    const char *name)
{
	if (model == NULL || conf_find_provider(all->conf, provider) == NULL)
		return false;
	if (model[0] != '\0')
		return strcmp(model, name) == 0;
	return models_is_served(all, provider, name);
}

/*
 * A row's key depends on its provider.  Another set of keys or a newer price
 * list must therefore not move a batch to another one.
 */
static int
choose(const struct cli *cli, const struct conf *conf, struct instance *o,
    struct start *s)
{
	SCOPED_TEXT char *earlier = directory_read_in(s->out, PROVIDER_FILE,
	    4096);
	SCOPED(models_done) struct models all = {};
	char *model = earlier;
	const char *provider = earlier;
	int rc = 0;

	(void)strsep(&model, " ");
	models_read(&all, conf);
	if (!fits_earlier(&all, earlier, model, o->provider)) {
		provider = models_choose(&all, o->provider);
		if (provider == NULL && (text_is_same(earlier, o->provider) ||
		    (earlier == NULL && may_be_defined(o, s))))
			return 0;
		if (provider == NULL)
			return refuse_name(cli, &all, o->provider);
		if (o->model == NULL && !may_have_settings(o, s))
			rc = unserved_check(cli, conf, provider, o->provider,
			    o->settings);
	}
	(void)strlcpy(s->provider, provider, sizeof(s->provider));
	s->model = o->provider;
	o->model = text_or(o->model, o->provider);
	o->provider = s->provider;
	return rc;
}

int
start_batch(const struct cli *cli, struct instance *o, struct start *s)
{
	SCOPED(conf_free) struct conf *conf = models_load_conf(o->settings);
	char variable[KEY_VARIABLE_MAX];
	int rc = envfile_load(cli, conf, s->env_file);

	s->model = o->model;
	/* The instance says what is wrong with the settings. */
	if (rc != 0 || conf == NULL)
		return rc;
	if (conf_find_provider(conf, o->provider) == NULL &&
	    (rc = choose(cli, conf, o, s)) != 0)
		return rc;
	if (conf_find_provider(conf, o->provider) != NULL &&
	    s->env_file == NULL && o->key_file == NULL &&
	    envfile_has_key(conf, o->provider, variable))
		return refuse_key(cli, variable);
	return 0;
}

/* A key in ./.env counts only if the environment has none at all. */
static bool
has_key(const struct conf *conf, const char *provider)
{
	char variable[KEY_VARIABLE_MAX];

	if (conf == NULL || conf_find_provider(conf, provider) == NULL)
		return false;
	if (start_has_keys())
		return models_has_key(conf, provider);
	return envfile_has_key(conf, provider, variable);
}

/* The first common vendor whose key is present; else the help's example. */
static void
propose_by_key(const struct conf *conf, char ret[MODEL_NAME_MAX])
{
	static const char *const common[] = { "openai_chat", "anthropic",
	    "gemini", "mistral", "groq", "deepseek", "xai_chat", "openrouter",
	    "fal", "replicate" };
	size_t first = 0;

	for (size_t i = countof(common); i-- > 0;)
		if (has_key(conf, common[i]))
			first = i;
	(void)strlcpy(ret, first > 0 ? common[first] : "gpt-5.4-mini",
	    MODEL_NAME_MAX);
}

/* For an existing batch nothing is guessed: another model buys every row. */
void
start_propose(const struct conf *conf, const char *out, const char *model,
    char ret[MODEL_NAME_MAX])
{
	SCOPED_TEXT char *provider = directory_read_in(out, PROVIDER_FILE,
	    4096);
	SCOPED_TEXT char *key = directory_read_in(out, BATCH_MARKER, 4096);
	char *earlier = provider;

	(void)strsep(&earlier, " ");
	if (earlier != NULL && (model == NULL || strcmp(model, earlier) == 0))
		(void)strlcpy(ret, text_filled_or(earlier, provider),
		    MODEL_NAME_MAX);
	else if (model != NULL && (key == NULL || earlier != NULL))
		(void)strlcpy(ret, model, MODEL_NAME_MAX);
	else if (key == NULL)
		propose_by_key(conf, ret);
}

void
start_remember(const struct instance *o, const struct start *s)
{
	SCOPED_TEXT char *text = mem_printf("%s %s", o->provider,
	    text_or_empty(s->model));

	(void)fd_replace_file(s->out, PROVIDER_FILE, text);
}

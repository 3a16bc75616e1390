/*
 * prices_set.c - payonce prices set: a user's own token rates for a model.
 */
#include <ctype.h>
#include <stdcountof.h>
#include <string.h>
#include <time.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/cmd/prices.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/vendors/models.h"
#include "provider/parts.h"
#include "provider/price/user_rates.h"

enum { RATE_NAMES = 4 };

static const char *const rate_names[][2] = { { "in", "--input" },
    { "out", "--output" }, { "cached", "--cached" },
    { "write", "--cache-write" } };

struct setting {
	struct cli			*cli;
	const struct conf_provider	*api;
	const char			*model;
	struct buf			 block;		/* empty to remove */
	bool				 may_fall;	/* below a tenth */
};

static bool
is_model_name(const char *name)
{
	for (const char *c = name; *c != '\0'; c++)
		if (!isgraph((unsigned char)*c) || strchr("*#=", *c) != NULL)
			return false;
	return name[0] != '\0' && strlen(name) < MODEL_NAME_MAX;
}

/* Users know xAI as "xai", which is the name of its video API. */
static const struct conf_provider *
find_token_api(const struct conf *conf, const struct conf_provider *named)
{
	for (size_t i = 0; named->provider->cost.format == NULL &&
	    i < conf->nproviders; i++)
		if (conf->providers[i].provider->cost.format != NULL &&
		    strcmp(provider_secret_name(conf->providers[i].provider),
		    named->desc->name) == 0)
			return &conf->providers[i];
	return named;
}

static const struct conf_provider *
choose_api(const struct cli *cli, const struct conf *conf, const char *name,
    const char *model)
{
	if (name == NULL) {
		SCOPED(models_done) struct models all = {};

		models_read(&all, conf);
		name = models_choose(&all, model);
		if (name == NULL)
			name = models_guess(&all, model);
	}

	const struct conf_provider *api;
	struct slice block;

	if (name == NULL || (api = conf_find_provider(conf, name)) == NULL) {
		(void)cli_usage(cli, "name the provider of %s before it, such "
		    "as openai_chat; `payonce models` lists them", model);
		return NULL;
	}
	if (provider_listing(api->provider, model, &block).at != NULL)
		return api;
	return find_token_api(conf, api);
}

/* Today's rates for a million tokens; negative where there is none. */
static void
read_rates(const struct setting *s, double ret[RATE_NAMES])
{
	const struct rate_query	 now = { .time_s = time(NULL), .tier = "" };
	struct slice		 block;
	struct rates		 rates;

	pricelist_rates(provider_listing(s->api->provider, s->model, &block),
	    &now, &rates);
	for (int i = 0; i < RATE_NAMES; i++)
		ret[i] = rates_number(&rates, rate_names[i][0]) * 1e6;
}

/* Bills that state only tokens can never correct a rate that is too low. */
static int
refuse_fall(const struct setting *s, const double before[RATE_NAMES])
{
	double	 after[RATE_NAMES];
	char	 old[DECIMAL_MAX], new[DECIMAL_MAX];

	read_rates(s, after);
	for (int i = 0; i < RATE_NAMES; i++) {
		/* The margin is for rounding at exactly a tenth. */
		if (after[i] <= 0 || after[i] * 10.000001 >= before[i])
			continue;
		pricelist_format(before[i], old);
		pricelist_format(after[i], new);
		cli_fail(s->cli, NULL, "%s would fall from %s/M to %s/M, below "
		    "a tenth, so nothing was saved\n  Rates are in USD for a "
		    "million tokens, and one that is too low lets a bill\n  "
		    "exceed its limit. If the vendor's page has another unit, "
		    "convert them.\n  If the price has really fallen:",
		    rate_names[i][1], old, new);
		again_print(stderr, &(struct again){ .option = "--yes" });
		return EXIT_CODE_FAILED;
	}
	return 0;
}

static void
compare_rates(const struct setting *s, const double before[RATE_NAMES])
{
	double		 after[RATE_NAMES];
	char		 old[DECIMAL_MAX], new[DECIMAL_MAX];
	const char	*zeroed = NULL;

	read_rates(s, after);
	for (int i = 0; i < RATE_NAMES; i++) {
		if (before[i] < 0 || after[i] < 0)
			continue;
		pricelist_format(before[i], old);
		pricelist_format(after[i], new);
		if (!s->cli->is_json)
			(void)printf("%s was %s/M, and is now %s/M\n",
			    rate_names[i][1], old, new);
		if (zeroed == NULL && after[i] == 0 && before[i] > 0)
			zeroed = rate_names[i][1];
	}
	if (zeroed != NULL && buf_left(&s->block) > 0)
		cli_fail(s->cli, NULL, "warning: %s falls to zero, so no limit "
		    "counts those tokens", zeroed);
}

/* Refuses rates that would not count. */
static int
check_model(const struct setting *s)
{
	const struct provider	*p = s->api->provider;
	const struct rate_query	 now = { .time_s = time(NULL), .tier = "" };
	struct slice		 block;
	const struct slice	 entry = provider_listing(p, s->model, &block);
	struct rates		 rates;

	pricelist_rates(entry, &now, &rates);
	if (provider_price_source(p, s->model) == PRICE_FIXED ||
	    (entry.at != NULL && block.at == NULL))
		cli_fail(s->cli, "change or remove it there", "the settings of "
		    "%s price %s by cost.price or cost.rates, which take "
		    "precedence", s->api->desc->name, s->model);
	else if (p->cost.format == NULL ||
	    (entry.at != NULL && rates_number(&rates, "in") < 0))
		cli_fail(s->cli, "give its price as cost.rates in the "
		    "settings; see PRICE LIST in provider.conf(5)", "%s does "
		    "not price %s by tokens", s->api->desc->name, s->model);
	else
		return 0;
	return EXIT_CODE_FAILED;
}

static int
put_rate(struct setting *s, const char *option, const char *key,
    const char *given)
{
	char text[DECIMAL_MAX];
	double value = -1;

	if (given == NULL)
		return 0;
	given += given[0] == '$';
	if (given[0] != '-' && num_decimal_check(given) == 0)
		value = pricelist_number(given);
	if (value < 0 || (value > 0 && value < TOKEN_RATE_MIN) ||
	    value > TOKEN_RATE_MAX)
		return cli_usage(s->cli, "%s takes the vendor's price in USD "
		    "for a million tokens, such as 2.50, not \"%.40s\"", option,
		    given);
	pricelist_format(value, text);
	buf_printf(&s->block, "%s=%s/M", key, text);
	return 0;
}

static int
make_block(struct setting *s, const struct rate_options *o)
{
	const struct provider *p = s->api->provider;
	const char *const rates[][3] = { { "--input", "\tin", o->input },
	    { "--output", " out", o->output },
	    { "--cached", " cached", o->cached },
	    { "--cache-write", " write", o->cache_write } };
	const time_t now = time(NULL);
	char today[16] = "", list[MODEL_NAME_MAX];
	struct tm tm;

	if (o->input == NULL ||
	    (o->output == NULL && strstr(s->model, "embed") == NULL))
		return cli_usage(s->cli, "give --input USD and --output USD, "
		    "the vendor's prices for a million tokens");
	(void)strftime(today, sizeof(today), "%F", gmtime_r(&now, &tm));
	slice_copy(provider_vendor(p), list, sizeof(list));
	buf_printf(&s->block, "vendor " OWN_VENDOR " date=%s account=%s%s%s"
	    "\nmodel %s\n", today, provider_secret_name(p),
	    text_if(list[0] != '\0', " list="), list, s->model);
	for (size_t i = 0; i < countof(rates); i++)
		if (put_rate(s, rates[i][0], rates[i][1], rates[i][2]) != 0)
			return EXIT_CODE_USAGE;
	buf_putc(&s->block, '\n');
	if (buf_status(&s->block) != 0)
		return EXIT_CODE_FAILED;
	return check_model(s);
}

/* Copies the list without the model's former rates, and adds the new ones. */
static int
edit_list(const struct setting *s, const char *text, struct buf *out)
{
	struct slice rest = slice_of(text), block, entry;

	while (pricelist_next(&rest, "vendor", &block)) {
		enum name_match match = NAME_OTHER;
		struct slice entries = block;

		if (user_rates_apply(s->api->provider, block))
			pricelist_find(block, s->model, &match, &entry);
		if (match != NAME_EXACT)
			continue;
		(void)slice_line(&entries);
		if (entries.len == entry.len)
			entry = block;
		buf_put(out, text, (size_t)(entry.at - text));
		text = entry.at + entry.len;
	}
	buf_printf(out, "%s%s", text, buf_text(&s->block));
	return buf_status(out);
}

static int
apply(const struct setting *s, struct conf *conf, bool is_dry)
{
	SCOPED(pricefile_close) struct pricefile file = { .lock_fd = -1 };
	SCOPED_BUF struct buf list = { .max = PRICELIST_MAX };
	double before[RATE_NAMES];
	int rc = prices_open(s->cli, conf, is_dry, &file);

	if (rc != 0)
		return rc;
	read_rates(s, before);
	if (edit_list(s, file.text, &list) != 0 ||
	    !models_use_prices(conf, buf_text(&list))) {
		cli_fail(s->cli, NULL, "out of memory");
		return EXIT_CODE_FAILED;
	}
	if (!s->may_fall && refuse_fall(s, before) != 0)
		return EXIT_CODE_FAILED;
	if (buf_left(&s->block) == 0 && strcmp(file.text, buf_text(&list)) == 0)
		cli_fail(s->cli, NULL, "%s has no rates of yours for %s at %s",
		    file.path, s->model, s->api->desc->name);
	else
		rc = prices_save(s->cli, conf, &file, buf_text(&list), is_dry);
	if (rc != 0)
		return rc;
	prices_show(s->cli, s->api, s->model);
	compare_rates(s, before);
	return 0;
}

int
prices_set(struct cli *cli, struct conf *conf, int argc, char **argv,
    const struct rate_options *o, bool is_dry)
{
	struct setting s = { .cli = cli, .block.max = PRICELIST_MAX,
	    .may_fall = o->is_yes || o->is_removal };
	int rc = 0;

	if (argc < 1 || argc > 2)
		return cli_usage(cli, "set takes a model, or a provider and a "
		    "model");
	s.model = argv[argc - 1];
	if (strncmp(s.model, "models/", strlen("models/")) == 0)
		s.model += strlen("models/");
	if (!is_model_name(s.model))
		return cli_usage(cli, "a model's name has 1 to %d ASCII "
		    "characters, and no blank, *, # or =", MODEL_NAME_MAX - 1);
	s.api = choose_api(cli, conf, argc == 2 ? argv[0] : NULL, s.model);
	if (s.api == NULL)
		return EXIT_CODE_USAGE;
	if (!o->is_removal)
		rc = make_block(&s, o);
	if (rc == 0)
		rc = apply(&s, conf, is_dry);
	buf_done(&s.block);
	return rc;
}

/*
 * models.c - payonce models: the providers and their models, with prices.
 */
#include <stdcountof.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/prices/pricefile.h"
#include "frontend/lib/vendors/envfile.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/vendors/sdks.h"
#include "provider/price/pricing.h"
#include "provider/price/retirement.h"

enum { SHOWN_MAX = 4, PRICE_MAX = 200 };

/* The amounts are in USD, and "" where they do not apply. */
struct price_summary {
	char	input[DECIMAL_MAX], output[DECIMAL_MAX];	/* a million */
	char	text[PRICE_MAX];
};

struct conf *
models_conf(struct cli *cli, bool wants_settings)
{
	const struct instance o = { .state = instance_chosen_state() };

	if (models_has_service(cli))
		return db_conf_for_prices(cli);

	SCOPED_TEXT char *prices = pricefile_read_user(cli);
	struct conf *conf = NULL;

	if (prices == NULL)
		return NULL;
	if (o.state != NULL && (wants_settings || instance_is_named()))
		conf = instance_load_conf(&o, NULL);
	if (conf != NULL)
		sdks_add(conf);
	else
		conf = models_load_conf(NULL);
	if (conf == NULL) {
		cli_fail(cli, "`make install`, or name their directory in "
		    "PAYONCE_LIBEXEC", "the provider files cannot be read");
		return NULL;
	}
	if (!instance_is_named())
		return conf;

	SCOPED_TEXT char *list = pricefile_for_state(o.state, prices);

	if (list != NULL && pricelist_check(slice_of(list)) == 0)
		(void)models_use_prices(conf, list);
	return conf;
}

static const char *
or_null(const char *text)
{
	return text_filled_or(text, NULL);
}

static bool
per_million(const struct rates *rates, const char *name, char *ret)
{
	char	 each[DECIMAL_MAX];

	return rates_get(rates, name, each) &&
	    num_decimal_mul(each, "1000000", ret, DECIMAL_MAX) == 0;
}

/* A media price depends on the request, so it is that of a usual one. */
static bool
describe_formula(const struct rates *rates, char *ret)
{
	char	 amount[DECIMAL_MAX], money[80], thousand[1001] = "";
	SCOPED_BUF struct buf speech = { .max = 3 * sizeof(thousand) };
	const char *const units[] = { "each", "for 5 seconds",
		    "per 1K characters" };

	memset(thousand, 'a', sizeof(thousand) - 1);
	jout_object(&speech, NULL);
	jout_string(&speech, "text", thousand);
	jout_string(&speech, "input", thousand);
	jout_end_object(&speech);

	const char *const inputs[] = { "{}", "{\"duration\":5}",
	    buf_text(&speech) };

	for (size_t i = 0; rates->formula.at != NULL && i < 3; i++) {
		if (formula_exact_value(rates->formula, (struct jtext){
		    inputs[i], strlen(inputs[i]) }, amount) != 0)
			continue;
		words_price(amount, "USD", money, sizeof(money));
		(void)snprintf(ret, PRICE_MAX, "%s%s %s",
		    text_if(rates->formula_kind != FORMULA_COST, "about "),
		    money, units[i]);
		return true;
	}
	return false;
}

static void
describe(const struct provider *p, const char *model, struct price_summary *s)
{
	const struct rate_query	 q = { time(NULL), "", 0, { "{}", 2 } };
	const enum price_source	 source = provider_price_source(p, model);
	char			 each[DECIMAL_MAX], in[80], out[80];
	struct slice		 vendor;
	struct rates		 rates;

	*s = (struct price_summary){ .text = "" };
	if (source == PRICE_FIXED) {
		(void)strlcpy(s->text, "set by cost.price", PRICE_MAX);
		return;
	}
	pricelist_rates(provider_listing(p, model, &vendor), &q, &rates);
	(void)per_million(&rates, "in", s->input);
	(void)per_million(&rates, "out", s->output);
	words_price(s->input, "USD", in, sizeof(in));
	words_price(or_null(s->output), "USD", out, sizeof(out));
	if (describe_formula(&rates, s->text))
		return;
	if (s->input[0] != '\0') {
		(void)snprintf(s->text, PRICE_MAX, "%s/M in%s%s%s", in,
		    text_if(out[0] != '\0', ", "), out,
		    text_if(out[0] != '\0', "/M out"));
	} else if (rates_get(&rates, "seconds", each)) {
		words_price(each, "USD", in, sizeof(in));
		(void)snprintf(s->text, PRICE_MAX, "%s per second", in);
	} else if (source == PRICE_NONE) {
		(void)strlcpy(s->text, "unknown", PRICE_MAX);
	} else if (source == PRICE_RESPONSE) {
		(void)strlcpy(s->text, "stated in the response", PRICE_MAX);
	} else {
		(void)strlcpy(s->text, "depends on the request", PRICE_MAX);
	}
}

static bool
has_key(const struct cli *cli, const struct conf *conf, const char *provider)
{
	if (models_has_service(cli)) {
		SCOPED_TEXT char *path = conf_secret_path(conf, provider);

		if (access(path, F_OK) == 0)
			return true;
	}
	return models_has_key(conf, provider);
}

static void
put_row(const struct cli *cli, const struct conf *conf, const struct model *m,
    const struct retirement *end, struct table *t)
{
	const bool is_ready = has_key(cli, conf, m->provider);
	char own[KEY_VARIABLE_MAX];
	const char *variable = models_key_variable(conf, m->provider, own);
	struct price_summary s;

	describe(conf_find_provider(conf, m->provider)->provider, m->name, &s);
	if (cli->is_json) {
		SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

		jout_object(&json, NULL);
		jout_string(&json, "provider", m->provider);
		jout_string(&json, "model", or_null(m->name));
		jout_string(&json, "price", s.text);
		jout_string(&json, "input_per_million", or_null(s.input));
		jout_string(&json, "output_per_million", or_null(s.output));
		jout_string(&json, "key_variable", variable);
		jout_string(&json, "ends", or_null(end->day));
		jout_string(&json, "successor", or_null(end->successor));
		jout_bool(&json, "has_key", is_ready);
		json_print_object(&json);
		return;
	}
	table_cellf(t, is_ready ? COLOUR_GREEN : COLOUR_NONE, "%s%s",
	    m->provider, text_if(is_ready && cli->is_tty, " *"));
	table_cell(t, COLOUR_NONE, text_filled_or(m->name, "(yours)"));
	if (end->day[0] == '\0')
		table_cell(t, COLOUR_NONE, s.text);
	else
		table_cellf(t, COLOUR_NONE, "%s; %s %s", s.text,
		    end->has_ended ? "ended" : "ends", end->day);
	if (cli->is_tty)
		return;
	if (is_ready)
		table_cell(t, COLOUR_NONE, "present");
	else
		table_cellf(t, COLOUR_NONE, "set %s", variable);
}

/* A terminal gets a few models of each provider with a key, and those last. */
static size_t
put_rows(const struct cli *cli, const struct models *all, const char *text,
    bool has_ended, struct table *t, size_t *ret_hidden)
{
	const bool		 is_brief = cli->is_tty && !cli->is_json &&
				    text == NULL && !has_ended;
	size_t			 count = 0, shown = 0;
	struct retirement	 end;

	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; i < all->count; i++) {
			const struct model	*m = &all->v[i];

			if (m->is_default)
				shown = 0;
			if ((text != NULL && !strcasestr(m->name, text) &&
			    !strcasestr(m->provider, text)) ||
			    (is_brief && shown >= (pass ? SHOWN_MAX : 1)) ||
			    has_key(cli, all->conf, m->provider) !=
			    (pass == cli->is_tty))
				continue;
			retirement_find(conf_find_provider(all->conf,
			    m->provider)->provider, m->name, &end);
			if (!has_ended && (end.has_ended || m->is_retired)) {
				++*ret_hidden;
				continue;
			}
			put_row(cli, all->conf, m, &end, t);
			count++;
			shown++;
		}
	return count;
}

static int
refuse(const struct cli *cli, const struct models *all, const char *text,
    size_t hidden)
{
	const char	*near[NEAREST_MAX];

	if (hidden > 0)
		return cli_usage(cli, "every model with \"%s\" in its name was "
		    "shut down; --all lists them", text);
	if (models_nearest(all, text, near) == 0)
		return cli_usage(cli, "no provider or model has \"%s\" in its "
		    "name", text);
	return cli_usage(cli, "no provider or model has \"%s\" in its name; "
	    "did you mean \"%s\"?", text, near[0]);
}

int
models_print(struct cli *cli, const struct conf *conf, const char *text,
    bool has_ended)
{
	SCOPED(table_free) struct table *t = table_new();
	SCOPED(models_done) struct models all = {};
	size_t hidden = 0;

	table_column(t, "PROVIDER", 0);
	table_column(t, "MODEL", COLUMN_SHRINK);
	table_column(t, "PRICE", 0);
	if (!cli->is_tty)
		table_column(t, "KEY", 0);
	models_read(&all, conf);
	models_list(&all);
	if (put_rows(cli, &all, text, has_ended, t, &hidden) == 0 &&
	    text != NULL)
		return refuse(cli, &all, text, hidden);
	if (cli->is_json)
		return EXIT_CODE_OK;
	if (table_print(t, cli, stdout) != 0)
		return EXIT_CODE_FAILED;
	if (cli->is_tty)
		(void)printf("\n* its key is present    /M per million "
		    "tokens\n`payonce models TEXT` searches all %zu models, as "
		    "in `payonce models gpt`.\n%s", all.count, text_if(
		    hidden > 0, "--all adds those that were shut down.\n"));
	return EXIT_CODE_OK;
}

int
cmd_models(struct cli *cli, int argc, char **argv)
{
	const char *env_file = NULL;
	bool has_ended = false;
	const struct opt opts[] = {
		OPT_FLAG("all", &has_ended, "also those that were shut down"),
		OPT("env-file", "FILE", &env_file, "also looks for keys there")
	};
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 0, 1);

	if (n < 0)
		return opts_status(n);

	SCOPED(conf_free) struct conf *conf = models_conf(cli, false);

	if (conf == NULL)
		return EXIT_CODE_FAILED;

	const int rc = envfile_load(cli, conf, env_file);

	if (rc != 0)
		return rc;
	return models_print(cli, conf, n > 0 ? argv[0] : NULL, has_ended);
}

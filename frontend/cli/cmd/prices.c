/*
 * prices.c - payonce prices: shows the prices in use, and imports newer ones.
 */
#include "frontend/cli/cmd/prices.h"

#include <stdlib.h>
#include <string.h>

#include "frontend/cli/cmd/cmd.h"
#include "frontend/cli/prices/decreases.h"
#include "frontend/cli/prices/import.h"
#include "frontend/cli/prices/merge.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/command/exchange.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/vendors/sdks.h"
#include "conf/conf.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "provider/price/user_rates.h"
#include "common/text.h"
#include "transfer/proxy.h"
#include "frontend/lib/opts/when.h"

#define DEFAULT_SOURCE	"https://raw.githubusercontent.com/pydantic/" \
			"genai-prices/main/prices/new_data/v2/data.json"

enum { SOURCE_MAX = 16 << 20 };

struct import_options {
	const char	*date;
	bool		 is_dry, is_printed, is_yes;
};

static const char	formats[] = "give the data.json of genai-prices, a "
			    "response of fal's pricing API, or the word fal";

/* A proxy that inspects TLS needs the certificates that the user has named. */
static const char *
find_certificates(const struct provider *p)
{
	if (p != NULL && provider_ca_file(p) != NULL)
		return provider_ca_file(p);
	return sdk_value((const char *[]){ "SSL_CERT_FILE", "CURL_CA_BUNDLE",
	    NULL });
}

/* A request with a provider's key follows no redirect. */
static int
download(struct cli *cli, const struct provider *p, const char *url,
    char **headers, struct buf *body)
{
	struct exchange	 x = { .url = url, .headers = headers, .timeout_s = 60,
			    .is_download = true, .may_redirect = p == NULL,
			    .proxy = p != NULL && models_has_service(cli) ?
			    proxy_for(p, url) : NULL,
			    .ca_file = find_certificates(p) };
	const CURLcode	 code = exchange_run(&x, body);

	if (code == CURLE_OK)
		return 0;
	if (p != NULL && x.status == 404)
		return PO_ENOENT;
	cli_fail(cli, "no price was changed", "cannot download %s: %s", url,
	    code == CURLE_WRITE_ERROR ? "it exceeds 16 MiB" : x.error);
	return PO_EIO;
}

static int
convert(struct cli *cli, const char *name, const struct buf *text,
    struct import *im)
{
	struct buf	 json;
	int		 rc;

	buf_init(&json, (size_t)3 * SOURCE_MAX);
	if ((rc = jtext_clean(buf_text(text), buf_left(text), &json)) != 0) {
		cli_fail(cli, formats, "%s is not complete JSON", name);
	} else {
		import_json(im, jtext_of(&json));
		if ((rc = im->rc) != 0)
			cli_fail(cli, formats, "%s: %s", name, rc == PO_ERANGE ?
			    "a price is negative or not a number" :
			    "too many prices");
	}
	buf_done(&json);
	return rc;
}

static int
read_source(struct cli *cli, const char *source, struct import *im)
{
	char		 error[DECODE_ERROR_MAX], block[8192];
	struct buf	 text;
	FILE		*file;
	size_t		 n = sizeof(block);
	int		 rc = 0;

	buf_init(&text, SOURCE_MAX);
	if (strncmp(source, "https://", 8) == 0 ||
	    strncmp(source, "http://", 7) == 0) {
		rc = download(cli, NULL, source, NULL, &text);
	} else if ((file = decode_open(source, error)) == NULL) {
		cli_fail(cli, formats, "%s: %s", source, error);
		rc = PO_EIO;
	} else {
		while (rc == 0 && n == sizeof(block)) {
			n = fread(block, 1, sizeof(block), file);
			rc = buf_put(&text, block, n);
		}
		(void)fclose(file);
		if (rc != 0)
			cli_fail(cli, formats, "%s exceeds 16 MiB", source);
	}
	if (rc == 0)
		rc = convert(cli, source, &text, im);
	buf_done(&text);
	return rc;
}

static int
ask_model(struct cli *cli, const struct provider *p, const char *key,
    const char *model, struct import *im)
{
	const struct task_context	 task = { .key = key, .model = model };
	struct slice			 entry;
	enum name_match			 known = NAME_OTHER;
	struct request			 r = { 0 };
	struct buf			 body;
	char				*error = NULL;
	int				 rc;

	pricelist_find(slice_of(buf_text(&im->list)), model, &known, &entry);
	pricelist_find(slice_of(buf_text(&im->timed)), model, &known, &entry);
	if (model == NULL || known == NAME_EXACT)
		return 0;
	buf_init(&body, SOURCE_MAX);
	if ((rc = provider_build_pricing(p, &task, &r, &error)) != 0) {
		cli_fail(cli, formats, "cannot request prices (cost.url): %s",
		    error != NULL ? error : po_strerror(rc));
	} else if ((rc = download(cli, p, r.url, r.headers, &body)) == 0) {
		rc = convert(cli, r.url, &body, im);
	} else if (rc == PO_ENOENT) {
		cli_fail(cli, NULL, "the vendor has no price for %s", model);
		im->skipped++;
		rc = 0;
	}
	mem_free(error);
	request_done(&r);
	buf_done(&body);
	return rc;
}

/* A service has it in a file, and a user in the environment. */
static int
read_key(const struct cli *cli, const struct conf *conf, const char *provider,
    char **ret, size_t *ret_len)
{
	char		 own[KEY_VARIABLE_MAX], *path;
	const char	*variable, *value;
	int		 rc = PO_ENOMEM;

	if (models_has_service(cli)) {
		if ((path = conf_secret_path(conf, provider)) != NULL &&
		    (rc = confine_read_secret(path, ret, ret_len)) != 0)
			cli_fail(cli, "run this as a user who can read the key",
			    "cannot read %s", path);
		mem_free(path);
		return rc;
	}
	variable = models_key_variable(conf, provider, own);
	if ((value = getenv(variable)) == NULL || value[0] == '\0') {
		cli_fail(cli, "export it", "the pricing API of %s needs the "
		    "key in %s", provider, variable);
		return PO_EINVAL;
	}
	*ret_len = strlen(value);
	return (*ret = mem_strdup(value)) != NULL ? 0 : rc;
}

/* Without named models: those of its kinds, and those used in 90 days. */
static int
ask_provider(struct cli *cli, const struct conf *conf, int argc, char **argv,
    struct import *im)
{
	const struct provider	*p;
	const char		*name = argv[0], *conf_path = cli->conf_path;
	char			*key = NULL, *next = NULL, *why = NULL;
	PGresult		*used = NULL;
	size_t			 len = 0, k;
	int			 i, rc;

	p = conf_find_provider(conf, name)->provider;
	rc = read_key(cli, conf, name, &key, &len);
	for (i = 1; rc == 0 && i < argc; i++)
		rc = ask_model(cli, p, key, argv[i], im);
	for (k = 0; rc == 0 && argc == 1 && k < conf->nkinds; k++)
		if (text_is_same(conf->kinds[k].provider, name))
			rc = ask_model(cli, p, key, conf->kinds[k].model, im);
	if (rc == 0 && argc == 1 && (models_has_service(cli) ?
	    db_connect(cli, conf->database, conf->user, &next, &why) == 0 :
	    cli->locate != NULL && db_open(cli) == 0))
		used = db_try(cli, "SELECT DISTINCT model FROM "
		    "payonce.spend_part WHERE provider = $1 AND day > "
		    "current_date - 90", 1, &name);
	cli->conf_path = conf_path;
	for (i = 0; rc == 0 && i < PQntuples(used); i++)
		rc = ask_model(cli, p, key, db_text(used, i, "model"), im);
	PQclear(used);
	mem_free_secret(key, len);
	if (rc == 0 && argc == 1 && im->models + im->skipped == 0) {
		cli_fail(cli, "name the models after the provider", "no model "
		    "of %s has been used in the last 90 days", name);
		rc = PO_ENOENT;
	}
	mem_free(next);
	mem_free(why);
	return rc;
}

/* The payonce.conf of a private instance also leads to the user's list. */
static bool
is_for_service(const struct cli *cli)
{
	return models_has_service(cli) && instance_chosen_state() == NULL;
}

int
prices_open(const struct cli *cli, const struct conf *conf, bool is_dry,
    struct pricefile *ret)
{
	return pricefile_open(cli, is_for_service(cli) ? conf->prices_path :
	    NULL, is_dry, ret);
}

int
prices_save(const struct cli *cli, const struct pricefile *f, const char *text,
    bool is_dry)
{
	bool	 is_changed;
	int	 rc = is_dry ? 0 : pricefile_write(cli, f, text);

	/* This lets `payonce reload` apply it to a private gateway. */
	if (rc == 0 && !is_dry && models_has_service(cli) &&
	    !is_for_service(cli))
		rc = pricefile_copy(cli, instance_chosen_state(), text,
		    &is_changed);
	if (rc != 0 || cli->is_json)
		return rc;
	if (is_dry)
		(void)printf("not written: %s\n", f->path);
	else
		(void)printf("wrote %s\n%s\n", f->path, is_for_service(cli) ?
		    "This is the service's list; `payonce reload` applies it." :
		    "Your runs and batches with --real-money use it from their "
		    "next start.");
	return 0;
}

/* Takes the decreases out of the import unless they are confirmed. */
static int
confirm_decreases(const struct cli *cli, const struct import_options *o,
    const char *imported, struct import *im, size_t *ret_kept)
{
	struct buf	 safe;
	int		 rc;

	buf_init(&safe, PRICELIST_MAX);
	rc = decreases_remove(slice_of(imported), slice_of(buf_text(&im->list)),
	    cli->is_json ? stderr : stdout, &safe, ret_kept);
	if (rc == 0 && *ret_kept > 0 && !o->is_dry && !cli->is_json &&
	    input_ask("The source may be out of date, and a price that is too "
	    "low lets a bill exceed\nits limit.  Lower these prices?"))
		*ret_kept = 0;
	if (rc == 0 && *ret_kept > 0) {
		buf_reset(&im->list);
		rc = buf_puts(&im->list, buf_text(&safe));
	}
	buf_done(&safe);
	return rc;
}

static int
save(const struct cli *cli, const struct conf *conf, struct import *im,
    const struct import_options *o, bool may_lower)
{
	FILE			*out = cli->is_json ? stderr : stdout;
	struct pricefile	 file;
	struct buf		 old, merged;
	size_t			 changed = 0, kept = 0, removed = 0;
	int			 rc = prices_open(cli, conf, o->is_dry, &file);

	buf_init(&merged, PRICELIST_MAX);
	buf_init(&old, PRICELIST_MAX);
	if (rc == 0 && !may_lower)
		rc = confirm_decreases(cli, o, file.text, im, &kept);
	if (rc == 0)
		rc = prices_remove_fal(cli, file.text,
		    slice_of(buf_text(&im->timed)), &old, &removed);
	if (rc == 0)
		rc = prices_merge(cli, slice_of(buf_text(&old)),
		    slice_of(buf_text(&im->list)), &merged, &changed);
	if (rc < 0) {
		cli_fail(cli, "no price was changed", "too many prices");
		rc = EXIT_CODE_FAILED;
	}
	if (rc == 0 && !cli->is_json)
		(void)printf("models read: %zu, new or changed: %zu, without a "
		    "price: %zu\n", im->models, changed + removed, im->skipped);
	if (rc == 0)
		rc = prices_save(cli, &file, buf_text(&merged), o->is_dry);
	if (rc == 0 && kept > 0) {
		(void)fprintf(out, "The prices of %zu model%s were not "
		    "lowered, since the source may be out of date.\n  To lower "
		    "them too:\n", kept, kept == 1 ? "" : "s");
		again_print(out, &(struct again){ .option = "--yes",
		    .is_whole = true });
	}
	buf_done(&old);
	buf_done(&merged);
	pricefile_close(&file);
	return rc;
}

static int
load(struct cli *cli, const struct conf *conf, int argc, char **argv,
    struct import *im)
{
	int	 rc = PO_EINVAL;

	if (conf_find_provider(conf, argv[0]) != NULL)
		rc = ask_provider(cli, conf, argc, argv, im);
	else if (argc == 1)
		rc = read_source(cli, argv[0], im);
	else
		(void)cli_usage(cli, "import one file at a time");
	if (rc == 0 && ((im->models == 0 && buf_left(&im->timed) == 0) ||
	    pricelist_check(slice_of(buf_text(&im->list))) != 0)) {
		cli_fail(cli, formats, "%s has %s", argv[0], im->models == 0 ?
		    "no prices" : "a malformed date or time");
		rc = PO_EINVAL;
	}
	return rc;
}

void
prices_show(const struct cli *cli, const struct conf_provider *cp,
    const char *model)
{
	static const char *const names[] = {
		[PRICE_RESPONSE] = "the response", [PRICE_FIXED] = "cost.price",
		[PRICE_RATES] = "cost.rates", [PRICE_LISTED] = "the price list"
	};
	enum price_source from = provider_price_source(cp->provider, model);
	const char	*source = names[from];
	struct slice	 vendor = { 0 }, entry = { 0 };

	if (from != PRICE_FIXED)
		entry = provider_listing(cp->provider, model, &vendor);
	if (from == PRICE_LISTED && user_rates_is_block(vendor))
		source = "payonce prices set";
	if (cli->is_json) {
		prices_put_json("{\"provider\":", slice_of(cp->desc->name));
		prices_put_json(",\"model\":", slice_of(model));
		prices_put_json(",\"source\":", slice_of(source));
		prices_put_json(",\"entry\":", entry);
		(void)puts("}");
		return;
	}
	(void)printf("%s %s: %s%s\n", cp->desc->name, model, source != NULL ?
	    "priced by " : "no price", source != NULL ? source : "");
	prices_print_entry("  ", slice_line(&vendor));
	prices_print_entry("  ", entry);
}

/* A word that is no model is searched for. */
static int
show_model(struct cli *cli, const struct conf *conf, const char *model)
{
	struct models	 all;
	const char	*provider = models_read(&all, conf) ?
			    models_choose(&all, model) : NULL;

	if (provider != NULL)
		prices_show(cli, conf_find_provider(conf, provider), model);
	models_done(&all);
	return provider != NULL ? 0 : models_print(cli, conf, model, true);
}

static int
show_all(struct cli *cli, const struct conf *conf, int argc, char **argv)
{
	const struct conf_kind	*k;
	int			 i;

	if (argc == 0 && !models_has_service(cli))
		return models_print(cli, conf, NULL, false);
	if (argc == 1)
		return show_model(cli, conf, argv[0]);
	if (argc > 1 && !conf_find_provider(conf, argv[0]))
		return cli_usage(cli, "expected a provider and a model, such "
		    "as: openai gpt-5");
	for (i = 1; i < argc; i++)
		prices_show(cli, conf_find_provider(conf, argv[0]), argv[i]);
	for (k = conf->kinds; argc == 0 && k < conf->kinds + conf->nkinds; k++)
		if (k->provider != NULL && k->model != NULL)
			prices_show(cli, conf_find_provider(conf, k->provider),
			    k->model);
	return EXIT_CODE_OK;
}

static void
advise_estimate(const struct cli *cli, struct slice models)
{
	struct slice	 entry, name;

	while (pricelist_next(&models, "model", &entry)) {
		name = pricelist_name(entry);
		if (pricelist_shipped_entry("fal", name).at != NULL)
			continue;
		cli_fail(cli, "give its run or batch --estimate USD, or its "
		    "kind an estimate, with the price of one request from the "
		    "model's page", "%.*s has no price: fal lists a rate by "
		    "compute time, which may be far below what it bills",
		    (int)name.len, name.at);
	}
}

static int
import(struct cli *cli, const struct conf *conf, int argc, char **argv,
    const struct import_options *o)
{
	char		 usual[] = DEFAULT_SOURCE;
	struct when	 day;
	struct import	 im = { .date = day.text };
	int		 rc;

	if (when_parse(o->date, 0, time(NULL), &day) != 0)
		return cli_usage(cli, "--date: %s", day.error);
	day.text[10] = '\0';
	buf_init(&im.list, PRICELIST_MAX);
	buf_init(&im.timed, PRICELIST_MAX);
	if ((argc > 0 ? load(cli, conf, argc, argv, &im) :
	    load(cli, conf, 1, (char *[]){ usual }, &im)) != 0)
		rc = EXIT_CODE_FAILED;
	else if (o->is_printed)
		rc = fputs(buf_text(&im.list), stdout) >= 0 ? 0 :
		    EXIT_CODE_FAILED;
	else
		rc = save(cli, conf, &im, o, argc > 0 || o->is_yes);
	if (rc == 0)
		advise_estimate(cli, slice_of(buf_text(&im.timed)));
	buf_done(&im.timed);
	buf_done(&im.list);
	return rc;
}

int
cmd_prices(struct cli *cli, int argc, char **argv)
{
	struct import_options	 o = { .date = "today" };
	struct rate_options	 r = { .is_removal = false };
	const struct opt	 opts[] = {
		OPT("date", "DAY", &o.date,
		    "when the source was published; default today"),
		OPT_FLAG("dry-run", &o.is_dry,
		    "shows the changes without saving them"),
		OPT_FLAG("print", &o.is_printed,
		    "prints the converted list without saving it"),
		OPT_FLAG("yes", &o.is_yes, "lowers prices without asking"),
		OPT("input", "USD", &r.input, "for a million input tokens"),
		OPT("output", "USD", &r.output,
		    "the same for output; a new model's highest rate, as for "
		    "its pictures"),
		OPT("cached", "USD", &r.cached, "the same for cached input"),
		OPT("cache-write", "USD", &r.cache_write,
		    "the same for writes to the cache"),
		OPT_FLAG("remove", &r.is_removal, "returns to the listed rates")
	};
	struct conf		*conf;
	bool			 is_set, has_rates;
	int			 n, rc;

	if ((n = opts_parse(cli, argc, argv, opts, sizeof(opts) / sizeof(*opts),
	    0, -1)) < 0)
		return opts_status(n);
	is_set = n > 0 && strcmp(argv[0], "set") == 0;
	has_rates = opts_find("input|output|cached|cache-write") != NULL;
	if (!is_set && (has_rates || r.is_removal))
		return cli_usage(cli, "rates and --remove need `prices set`");
	if (is_set && opts_find("date|print") != NULL)
		return cli_usage(cli, "--date and --print are for an import");
	if (has_rates && r.is_removal)
		return cli_usage(cli, "--remove takes no rates");
	if ((conf = models_conf(cli, is_set)) == NULL)
		return EXIT_CODE_FAILED;
	r.is_yes = o.is_yes;
	if (is_set)
		rc = prices_set(cli, conf, n - 1, argv + 1, &r, o.is_dry);
	else if (n > 0 && strcmp(argv[0], "import") == 0)
		rc = import(cli, conf, n - 1, argv + 1, &o);
	else
		rc = show_all(cli, conf, n, argv);
	conf_free(&conf);
	return rc;
}

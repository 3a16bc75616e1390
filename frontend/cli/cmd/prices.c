/*
 * prices.c - payonce prices: shows the prices in use, and imports newer ones.
 */
#include "frontend/cli/cmd/prices.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/cli/cmd/cmd.h"
#include "frontend/cli/prices/apply.h"
#include "frontend/cli/prices/decreases.h"
#include "frontend/cli/prices/import.h"
#include "frontend/cli/prices/merge.h"
#include "frontend/cli/prices/models_dev.h"
#include "frontend/cli/prices/tiers.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/command/exchange.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/vendors/sdks.h"
#include "conf/conf.h"
#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "provider/json.h"
#include "provider/price/user_rates.h"
#include "common/scope.h"
#include "common/text.h"
#include "transfer/proxy.h"
#include "frontend/lib/opts/when.h"

#define DEFAULT_SOURCE	"https://raw.githubusercontent.com/pydantic/" \
			"genai-prices/main/prices/new_data/v2/data.json"
#define CATALOG_SOURCE	"https://models.dev/experimental/v2.0/providers/"

enum { SOURCE_MAX = 16 << 20 };

struct import_options {
	const char	*date;
	bool		 is_dry, is_printed, is_yes;
};

static const char	formats[] = "give the data.json of genai-prices, a "
			    "provider of models.dev, a response of fal's "
			    "pricing API, or the word fal";

/* A proxy that inspects TLS needs the certificates that the user has named. */
static const char *
find_certificates(const struct provider *p)
{
	if (p != NULL && provider_ca_file(p) != NULL)
		return provider_ca_file(p);
	return sdk_value((const char *[]){ "SSL_CERT_FILE", "CURL_CA_BUNDLE",
	    NULL });
}

/*
 * A request with a provider's key follows no redirect.  PO_ENOENT is a 404.
 * After any failure, x->error says why.
 */
static int
fetch(const struct cli *cli, const struct provider *p, struct exchange *x,
    struct buf *body)
{
	x->timeout_s = 60;
	x->is_download = true;
	x->may_redirect = p == NULL;
	x->ca_file = find_certificates(p);
	if (p != NULL && models_has_service(cli))
		x->proxy = proxy_for(p, x->url);

	const CURLcode code = exchange_run(x, body);

	if (code == CURLE_OK)
		return 0;
	if (code == CURLE_WRITE_ERROR)
		(void)strlcpy(x->error, "it exceeds 16 MiB", sizeof(x->error));
	return x->status == 404 ? PO_ENOENT : PO_EIO;
}

static int
download(struct cli *cli, const struct provider *p, const char *url,
    char **headers, struct buf *body)
{
	struct exchange x = { .url = url, .headers = headers };
	const int rc = fetch(cli, p, &x, body);

	if (rc != 0 && (rc != PO_ENOENT || p == NULL))
		cli_fail(cli, "no price was changed", "cannot download %s: %s",
		    url, x.error);
	return rc;
}

/* Appends one provider of models.dev; false if none of them is to be used. */
static bool
add_catalog_provider(struct cli *cli, struct slice id, struct import *im)
{
	static const char next[] = "no price of models.dev was changed; those "
	    "of genai-prices still apply";
	SCOPED_TEXT char *name = mem_printf("%.*s", (int)id.len, id.at);
	SCOPED_TEXT char *url = mem_printf(CATALOG_SOURCE "%s.json", name);
	SCOPED_BUF struct buf text = { .max = SOURCE_MAX };
	SCOPED_BUF struct buf json = { .max = (size_t)3 * SOURCE_MAX };
	struct exchange x = { .url = url };
	const int rc = fetch(cli, NULL, &x, &text);

	/* One provider that has been renamed must not stop the others. */
	if (rc == PO_ENOENT) {
		cli_fail(cli, NULL, "%s does not exist, so its prices stay as "
		    "they are", url);
		return true;
	}
	if (rc != 0) {
		cli_fail(cli, next, "cannot download %s: %s", url, x.error);
		return false;
	}
	im->rc = jtext_clean(buf_text(&text), buf_left(&text), &json);
	if (im->rc == 0 && !jtext_is(json_at(jtext_of(&json), "id"), name))
		im->rc = PO_EINVAL;
	if (im->rc == 0)
		models_dev_import(im, jtext_of(&json));
	if (im->rc != 0)
		cli_fail(cli, next, "%s does not have the format that this "
		    "release reads", url);
	return im->rc == 0;
}

static void
import_done(struct import *im)
{
	buf_done(&im->timed);
	buf_done(&im->list);
}

/* Appends all that the provider files map from models.dev, or nothing. */
static void
add_catalog(struct cli *cli, struct import *im)
{
	SCOPED(import_done) struct import catalog = { .rules = im->rules,
	    .date = im->date, .list.max = PRICELIST_MAX - buf_left(&im->list) };

	for (size_t i = 0; i < im->rules->count; i++)
		if (im->rules->v[i].is_first_of_id &&
		    !add_catalog_provider(cli, im->rules->v[i].id, &catalog))
			return;
	buf_puts(&im->list, buf_text(&catalog.list));
	im->models += catalog.models;
	im->skipped += catalog.skipped;
}

static int
convert(struct cli *cli, const char *name, const struct buf *text,
    struct import *im)
{
	SCOPED_BUF struct buf json = { .max = (size_t)3 * SOURCE_MAX };
	const int rc = jtext_clean(buf_text(text), buf_left(text), &json);

	if (rc != 0) {
		cli_fail(cli, formats, "%s is not complete JSON", name);
		return rc;
	}
	if (models_dev_is_source(jtext_of(&json)))
		models_dev_import(im, jtext_of(&json));
	else
		import_json(im, jtext_of(&json));
	if (im->rc == PO_EINVAL)
		cli_fail(cli, formats, "%s does not have the format of "
		    "models.dev that this release reads", name);
	else if (im->rc == PO_ERANGE)
		cli_fail(cli, formats, "%s: a price is negative or not a "
		    "number", name);
	else if (im->rc != 0)
		cli_fail(cli, formats, "%s: too many prices", name);
	return im->rc;
}

static int
read_file(struct cli *cli, const char *path, struct buf *text)
{
	char error[DECODE_ERROR_MAX], block[8192];
	FILE *file = decode_open(path, error);
	size_t n;

	if (file == NULL) {
		cli_fail(cli, formats, "%s: %s", path, error);
		return PO_EIO;
	}
	do
		n = fread(block, 1, sizeof(block), file);
	while (buf_put(text, block, n) == 0 && n == sizeof(block));
	(void)fclose(file);
	if (buf_status(text) != 0)
		cli_fail(cli, formats, "%s exceeds 16 MiB", path);
	return buf_status(text);
}

static int
read_source(struct cli *cli, const char *source, struct import *im)
{
	SCOPED_BUF struct buf text = { .max = SOURCE_MAX };
	int rc;

	if (strncmp(source, "https://", 8) == 0 ||
	    strncmp(source, "http://", 7) == 0)
		rc = download(cli, NULL, source, NULL, &text);
	else
		rc = read_file(cli, source, &text);
	if (rc != 0)
		return rc;
	return convert(cli, source, &text, im);
}

static int
ask_model(struct cli *cli, const struct provider *p, const char *key,
    const char *model, struct import *im)
{
	struct slice entry;
	enum name_match known = NAME_OTHER;

	pricelist_find(slice_of(buf_text(&im->list)), model, &known, &entry);
	pricelist_find(slice_of(buf_text(&im->timed)), model, &known, &entry);
	if (model == NULL || known == NAME_EXACT)
		return 0;

	const struct task_context task = { .key = key, .model = model };
	SCOPED(request_done) struct request r = {};
	SCOPED_BUF struct buf body = { .max = SOURCE_MAX };
	SCOPED_TEXT char *error = NULL;
	int rc = provider_build_pricing(p, &task, &r, &error);

	if (rc != 0) {
		cli_fail(cli, formats, "cannot request prices (cost.url): %s",
		    text_or(error, po_strerror(rc)));
		return rc;
	}
	rc = download(cli, p, r.url, r.headers, &body);
	if (rc == 0)
		return convert(cli, r.url, &body, im);
	if (rc != PO_ENOENT)
		return rc;
	cli_fail(cli, NULL, "the vendor has no price for %s", model);
	im->skipped++;
	return 0;
}

/* A service has it in a file, and a user in the environment. */
static int
read_key(const struct cli *cli, const struct conf *conf, const char *provider,
    char **ret, size_t *ret_len)
{
	if (models_has_service(cli)) {
		SCOPED_TEXT char *path = conf_secret_path(conf, provider);
		const int rc = confine_read_secret(path, ret, ret_len);

		if (rc != 0)
			cli_fail(cli, "run this as a user who can read the key",
			    "cannot read %s", path);
		return rc;
	}

	char own[KEY_VARIABLE_MAX];
	const char *variable = models_key_variable(conf, provider, own);
	const char *value = getenv(variable);

	if (value == NULL || value[0] == '\0') {
		cli_fail(cli, "export it", "the pricing API of %s needs the "
		    "key in %s", provider, variable);
		return PO_EINVAL;
	}
	*ret = mem_strdup(value);
	*ret_len = strlen(value);
	return 0;
}

/* The provider's models of the last 90 days; NULL without a database. */
static PGresult *
query_used_models(struct cli *cli, const struct conf *conf, const char *name)
{
	const char *conf_path = cli->conf_path;
	SCOPED_TEXT char *next = NULL, *why = NULL;
	bool is_open;

	if (models_has_service(cli))
		is_open = db_connect(cli, conf->database, conf->user, &next,
		    &why) == 0;
	else
		is_open = cli->locate != NULL && db_open(cli) == 0;
	cli->conf_path = conf_path;
	if (!is_open)
		return NULL;
	return db_try(cli, "SELECT DISTINCT model FROM payonce.spend_part "
	    "WHERE provider = $1 AND day > current_date - 90", 1, &name);
}

/* Asks for the models of the provider's kinds, and for those that were used. */
static int
ask_usual_models(struct cli *cli, const struct conf *conf, const char *name,
    const char *key, struct import *im)
{
	const struct provider *p = conf_find_provider(conf, name)->provider;
	int rc;

	for (size_t i = 0; i < conf->nkinds; i++) {
		if (!text_is_same(conf->kinds[i].provider, name))
			continue;
		rc = ask_model(cli, p, key, conf->kinds[i].model, im);
		if (rc != 0)
			return rc;
	}

	SCOPED_ROWS PGresult *used = query_used_models(cli, conf, name);

	for (int i = 0; i < PQntuples(used); i++) {
		rc = ask_model(cli, p, key, db_text(used, i, "model"), im);
		if (rc != 0)
			return rc;
	}
	if (im->models + im->skipped > 0)
		return 0;
	cli_fail(cli, "name the models after the provider", "no model of %s "
	    "has been used in the last 90 days", name);
	return PO_ENOENT;
}

static int
ask_provider(struct cli *cli, const struct conf *conf, int argc, char **argv,
    struct import *im)
{
	const struct provider *p = conf_find_provider(conf, argv[0])->provider;
	char *key = NULL;
	size_t len = 0;
	int rc = read_key(cli, conf, argv[0], &key, &len);

	if (rc == 0 && argc == 1)
		rc = ask_usual_models(cli, conf, argv[0], key, im);
	for (int i = 1; rc == 0 && i < argc; i++)
		rc = ask_model(cli, p, key, argv[i], im);
	mem_free_secret(key, len);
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
prices_save(struct cli *cli, const struct conf *conf, const struct pricefile *f,
    const char *text, bool is_dry)
{
	if (is_dry) {
		if (!cli->is_json)
			(void)printf("not written: %s\n", f->path);
		return 0;
	}

	int rc = pricefile_write(cli, f, text);
	bool is_changed;

	if (rc != 0)
		return rc;
	/* This lets `payonce reload` apply it to a private gateway. */
	if (models_has_service(cli) && !is_for_service(cli))
		rc = pricefile_copy(cli, instance_chosen_state(), text,
		    &is_changed);
	if (rc != 0)
		return rc;
	if (!cli->is_json)
		(void)printf("wrote %s\n", f->path);
	if (is_for_service(cli))
		return prices_apply(cli, conf);
	if (!cli->is_json)
		(void)puts("Your runs and batches with --real-money use it "
		    "from their next start.");
	return 0;
}

/* Takes the decreases out of the import unless they are confirmed. */
static int
confirm_decreases(const struct cli *cli, const struct import_options *o,
    const char *imported, struct import *im, size_t *ret_kept)
{
	SCOPED_BUF struct buf safe = { .max = PRICELIST_MAX };
	const int rc = decreases_remove(slice_of(imported),
	    slice_of(buf_text(&im->list)), cli->is_json ? stderr : stdout,
	    &safe, ret_kept);

	if (rc != 0 || *ret_kept == 0)
		return rc;
	if (!o->is_dry && !cli->is_json &&
	    input_ask("The source may be out of date, and a price that is too "
	    "low lets a bill exceed\nits limit.  Lower these prices?")) {
		*ret_kept = 0;
		return 0;
	}
	buf_reset(&im->list);
	return buf_puts(&im->list, buf_text(&safe));
}

static int
refuse_size(const struct cli *cli)
{
	cli_fail(cli, "no price was changed", "too many prices");
	return EXIT_CODE_FAILED;
}

static int
keep_tiers(struct import *im)
{
	SCOPED_BUF struct buf whole = { .max = PRICELIST_MAX };
	const int rc = tiers_keep(slice_of(buf_text(&im->list)), &whole);

	if (rc != 0)
		return rc;
	buf_reset(&im->list);
	return buf_puts(&im->list, buf_text(&whole));
}

static int
save(struct cli *cli, const struct conf *conf, struct import *im,
    const struct import_options *o, bool may_lower)
{
	SCOPED(pricefile_close) struct pricefile file = { .lock_fd = -1 };
	SCOPED_BUF struct buf old = { .max = PRICELIST_MAX };
	SCOPED_BUF struct buf merged = { .max = PRICELIST_MAX };
	size_t changed = 0, kept = 0, removed = 0;
	int rc = prices_open(cli, conf, o->is_dry, &file);

	if (rc != 0)
		return rc;
	if (keep_tiers(im) != 0)
		return refuse_size(cli);
	if (!may_lower && confirm_decreases(cli, o, file.text, im, &kept) != 0)
		return refuse_size(cli);
	if (prices_remove_fal(cli, file.text, slice_of(buf_text(&im->timed)),
	    &old, &removed) != 0)
		return refuse_size(cli);
	if (prices_merge(cli, slice_of(buf_text(&old)),
	    slice_of(buf_text(&im->list)), &merged, &changed) != 0)
		return refuse_size(cli);
	if (!cli->is_json)
		(void)printf("models read: %zu, new or changed: %zu, without a "
		    "price: %zu\n", im->models, changed + removed, im->skipped);
	rc = prices_save(cli, conf, &file, buf_text(&merged), o->is_dry);
	if (rc != 0 || kept == 0)
		return rc;

	FILE *out = cli->is_json ? stderr : stdout;

	(void)fprintf(out, "The prices of %zu model%s were not lowered, since "
	    "the source may be out of date.\n  To lower them too:\n", kept,
	    plural_s((int64_t)kept));
	again_print(out, &(struct again){ .option = "--yes",
	    .is_whole = true });
	return 0;
}

static int
load(struct cli *cli, const struct conf *conf, int argc, char **argv,
    struct import *im)
{
	int rc = PO_EINVAL;

	if (conf_find_provider(conf, argv[0]) != NULL)
		rc = ask_provider(cli, conf, argc, argv, im);
	else if (argc == 1)
		rc = read_source(cli, argv[0], im);
	else
		(void)cli_usage(cli, "import one file at a time");
	if (rc != 0)
		return rc;
	if ((im->models > 0 || buf_left(&im->timed) > 0) &&
	    pricelist_check(slice_of(buf_text(&im->list))) == 0)
		return 0;
	cli_fail(cli, formats, "%s has %s", argv[0],
	    im->models == 0 ? "no prices" : "a malformed date or time");
	return PO_EINVAL;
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
	const char *source = names[from];
	struct slice vendor = {}, entry = {};

	if (from != PRICE_FIXED)
		entry = provider_listing(cp->provider, model, &vendor);
	if (from == PRICE_LISTED && user_rates_is_block(vendor))
		source = "payonce prices set";
	if (cli->is_json) {
		prices_print_json((const struct prices_member[]){
		    { "provider", slice_of(cp->desc->name) },
		    { "model", slice_of(model) },
		    { "source", slice_of(source) }, { "entry", entry }, {} });
		return;
	}
	(void)printf("%s %s: %s%s\n", cp->desc->name, model,
	    text_if(source != NULL, "priced by "), text_or(source, "no price"));
	prices_print_entry("  ", slice_line(&vendor));
	prices_print_entry("  ", entry);
}

/* A word that is no model is searched for. */
static int
show_model(struct cli *cli, const struct conf *conf, const char *model)
{
	SCOPED(models_done) struct models all = {};

	models_read(&all, conf);

	const char *provider = models_choose(&all, model);

	if (provider == NULL)
		return models_print(cli, conf, model, true);
	prices_show(cli, conf_find_provider(conf, provider), model);
	return 0;
}

static int
show_all(struct cli *cli, const struct conf *conf, int argc, char **argv)
{
	if (argc == 0 && !models_has_service(cli))
		return models_print(cli, conf, NULL, false);
	if (argc == 1)
		return show_model(cli, conf, argv[0]);
	if (argc > 1 && !conf_find_provider(conf, argv[0]))
		return cli_usage(cli, "expected a provider and a model, such "
		    "as: openai gpt-5");
	for (int i = 1; i < argc; i++)
		prices_show(cli, conf_find_provider(conf, argv[0]), argv[i]);
	for (size_t i = 0; argc == 0 && i < conf->nkinds; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->provider != NULL && k->model != NULL)
			prices_show(cli, conf_find_provider(conf, k->provider),
			    k->model);
	}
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
	struct when day;

	if (when_parse(o->date, 0, time(NULL), &day) != 0)
		return cli_usage(cli, "--date: %s", day.error);
	day.text[10] = '\0';

	SCOPED(models_dev_rules_done) struct catalog_rules rules = {};
	SCOPED(import_done) struct import im = { .rules = &rules,
	    .date = day.text, .list.max = PRICELIST_MAX,
	    .timed.max = PRICELIST_MAX };
	char usual[] = DEFAULT_SOURCE;
	int rc;

	models_dev_rules_init(&rules, conf);
	if (argc > 0)
		rc = load(cli, conf, argc, argv, &im);
	else
		rc = load(cli, conf, 1, (char *[]){ usual }, &im);
	if (rc != 0)
		return EXIT_CODE_FAILED;
	if (argc == 0)
		add_catalog(cli, &im);
	if (!o->is_printed)
		rc = save(cli, conf, &im, o, argc > 0 || o->is_yes);
	else if (fputs(buf_text(&im.list), stdout) < 0)
		rc = EXIT_CODE_FAILED;
	if (rc == 0)
		advise_estimate(cli, slice_of(buf_text(&im.timed)));
	return rc;
}

int
cmd_prices(struct cli *cli, int argc, char **argv)
{
	struct import_options o = { .date = "today" };
	struct rate_options r = {};
	const struct opt opts[] = {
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
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 0, -1);

	if (n < 0)
		return opts_status(n);

	const bool is_set = n > 0 && strcmp(argv[0], "set") == 0;
	const bool has_rates =
	    opts_find("input|output|cached|cache-write") != NULL;

	if (!is_set && (has_rates || r.is_removal))
		return cli_usage(cli, "rates and --remove need `prices set`");
	if (is_set && opts_find("date|print") != NULL)
		return cli_usage(cli, "--date and --print are for an import");
	if (has_rates && r.is_removal)
		return cli_usage(cli, "--remove takes no rates");

	SCOPED(conf_free) struct conf *conf = models_conf(cli, is_set);

	if (conf == NULL)
		return EXIT_CODE_FAILED;
	r.is_yes = o.is_yes;
	if (is_set)
		return prices_set(cli, conf, n - 1, argv + 1, &r, o.is_dry);
	if (n > 0 && strcmp(argv[0], "import") == 0)
		return import(cli, conf, n - 1, argv + 1, &o);
	return show_all(cli, conf, n, argv);
}

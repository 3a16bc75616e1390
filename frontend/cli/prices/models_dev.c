/*
 * models_dev.c - converts the providers of models.dev; see models_dev.h.
 *
 * Its prices only fill gaps, so a model that the shipped list has from another
 * source is left out.  The API is experimental.  A cost with a member that we
 * do not know is therefore skipped, since that member may change its meaning.
 */
#include "frontend/cli/prices/models_dev.h"

#include <sys/param.h>

#include <string.h>

#include "common/err.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/prices/models_dev_cost.h"
#include "provider/json.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"

constexpr size_t name_max = 128;

/* Finds the next rule of any provider, even if `like` has only copied it. */
static bool
next_rule(const struct conf *conf, struct catalog_rule *at)
{
	for (; at->provider < conf->nproviders; at->provider++, at->index = 0) {
		const struct provider *p =
		    conf->providers[at->provider].provider;

		if (p == NULL || at->index >= p->cost.catalog.count)
			continue;
		at->text = slice_of(p->cost.catalog.v[at->index++]);
		at->is_billed = p->cost.values.count > 0 ||
		    pricelist_attribute(at->text, "usage").at != NULL;
		return true;
	}
	return false;
}

static bool
has_same(const struct catalog_rule *a, const struct catalog_rule *b,
    const char *key)
{
	const struct slice x = pricelist_attribute(a->text, key);
	const struct slice y = pricelist_attribute(b->text, key);

	return (x.at == NULL && y.at == NULL) || slice_equal(x, y);
}

bool
models_dev_next(const struct conf *conf, struct catalog_rule *at)
{
	while (next_rule(conf, at)) {
		struct catalog_rule first = {};

		/* One provider fills a list, so that it has one block. */
		while (next_rule(conf, &first) && !has_same(&first, at, "list"))
			continue;
		if (first.provider == at->provider &&
		    has_same(&first, at, "id"))
			return true;
	}
	return false;
}

static bool
is_first_with(const struct conf *conf, const struct catalog_rule *rule,
    const char *key)
{
	struct catalog_rule first = {};

	while (models_dev_next(conf, &first) && !has_same(&first, rule, key))
		continue;
	return first.text.at == rule->text.at;
}

bool
models_dev_is_first(const struct conf *conf, const struct catalog_rule *rule)
{
	return is_first_with(conf, rule, "id");
}

static bool
is_provider(struct jtext json)
{
	return jtext_type(json_at(json, "models")) == JTEXT_OBJECT;
}

bool
models_dev_is_source(struct jtext json)
{
	struct jtext_iter it;
	struct jtext first;

	jtext_iter_init(&it, json);
	return is_provider(json) || (it.is_object &&
	    jtext_iter_next(&it, NULL, &first) && is_provider(first));
}

/* A name with other characters could match other models, or be a rate. */
static bool
read_name(struct jtext model, char ret[name_max])
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
	    "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@~";
	const struct jtext id = json_at(model, "id");

	ret[0] = '\0';
	json_copy(id, ret, name_max);
	return ret[0] != '\0' && id.len < name_max &&
	    ret[strspn(ret, allowed)] == '\0';
}

static bool
is_for_tokens(const struct catalog_rule *rule)
{
	return pricelist_attribute(rule->text, "size").at == NULL;
}

static bool
has_type(const struct catalog_rule *rule, struct jtext model)
{
	static const char *const by_token[] = { "chat", "image", "video",
	    "speech", "embedding", NULL };
	char type[DECIMAL_MAX];

	if (is_for_tokens(rule))
		return json_is_among(json_at(model, "type"), by_token);
	slice_copy(pricelist_attribute(rule->text, "type"), type, sizeof(type));
	return jtext_is(json_at(model, "type"), type);
}

static bool
put_rates(const struct catalog_rule *rule, struct jtext model, struct buf *out)
{
	const struct jtext cost = json_at(model, "cost");

	if (!models_dev_is_known(cost))
		return false;
	if (!is_for_tokens(rule))
		return models_dev_put_units(cost, rule->text, rule->is_billed,
		    out);
	return models_dev_put_tokens(cost,
	    !jtext_is(json_at(model, "type"), "embedding"), out);
}

static void
put_price(struct import *im, const struct catalog_rule *rule, const char *name,
    struct jtext model, struct buf *out)
{
	const size_t start = buf_left(out);
	struct slice block;

	if (listed_search((struct slice){}, pricelist_attribute(rule->text,
	    "list"), name, &block).at != NULL) {
		im->models++;
		return;
	}
	buf_printf(out, "model %s\n", name);
	if (put_rates(rule, model, out)) {
		im->models++;
	} else {
		im->skipped++;
		buf_truncate(out, start);
	}
}

static void
put_maxima(const char *name, struct jtext limit, struct buf *out)
{
	const int64_t context = MAX(json_count(json_at(limit, "context")),
	    json_count(json_at(limit, "input")));
	const int64_t output = json_count(json_at(limit, "output"));

	if (context <= 0 || MAX(context, output) > INT32_MAX ||
	    pricelist_find_shipped("maxima", name, NAME_OTHER).at != NULL)
		return;
	buf_printf(out, "model %s\n\tcontext=%lld", name, (long long)context);
	if (output > 0)
		buf_printf(out, " output=%lld", (long long)output);
	buf_putc(out, '\n');
}

static void
put_block(struct import *im, struct slice list, const char *suffix,
    const struct buf *entries)
{
	if (buf_left(entries) > 0)
		buf_printf(&im->list, "vendor %.*s-%s date=%s source=models.dev"
		    "\n%s", (int)list.len, list.at, suffix, im->date,
		    buf_text(entries));
	if (im->rc == 0)
		im->rc = buf_status(entries);
	if (im->rc == 0)
		im->rc = buf_status(&im->list);
}

/* Appends the blocks of a rule's list, with the models of all its rules. */
static void
put_list(struct import *im, const struct catalog_rule *first,
    struct jtext models)
{
	const struct slice list = pricelist_attribute(first->text, "list");
	SCOPED_BUF struct buf prices = { .max = PRICELIST_MAX };
	SCOPED_BUF struct buf maxima = { .max = PRICELIST_MAX };

	for (struct catalog_rule rule = {}; models_dev_next(im->conf, &rule);) {
		struct jtext_iter it;
		struct jtext model;
		char name[name_max];

		if (!has_same(&rule, first, "list"))
			continue;
		jtext_iter_init(&it, models);
		while (jtext_iter_next(&it, NULL, &model)) {
			if (!has_type(&rule, model) || !read_name(model, name))
				continue;
			put_price(im, &rule, name, model, &prices);
			if (is_for_tokens(&rule))
				put_maxima(name, json_at(model, "limit"),
				    &maxima);
		}
	}
	put_block(im, list, CATALOG_PRICES, &prices);
	put_block(im, list, CATALOG_MAXIMA, &maxima);
}

static bool
has_known_model(struct jtext models)
{
	struct jtext_iter it;
	struct jtext model;

	for (jtext_iter_init(&it, models); jtext_iter_next(&it, NULL, &model);)
		if (jtext_type(json_at(model, "type")) == JTEXT_STRING &&
		    models_dev_is_known(json_at(model, "cost")))
			return true;
	return false;
}

static void
put_provider(struct import *im, struct jtext provider)
{
	const struct jtext models = json_at(provider, "models");
	char id[DECIMAL_MAX] = "";

	json_copy(json_at(provider, "id"), id, sizeof(id));
	if (id[0] == '\0')
		im->rc = PO_EINVAL;
	for (struct catalog_rule rule = {}; im->rc == 0 &&
	    models_dev_next(im->conf, &rule);) {
		if (!slice_is(pricelist_attribute(rule.text, "id"), id) ||
		    !is_first_with(im->conf, &rule, "list"))
			continue;
		if (has_known_model(models))
			put_list(im, &rule, models);
		else
			im->rc = PO_EINVAL;
	}
}

void
models_dev_import(struct import *im, struct jtext json)
{
	struct jtext_iter it;
	struct jtext provider;

	if (!models_dev_is_source(json)) {
		im->rc = PO_EINVAL;
		return;
	}
	if (is_provider(json)) {
		put_provider(im, json);
		return;
	}
	jtext_iter_init(&it, json);
	while (im->rc == 0 && jtext_iter_next(&it, NULL, &provider))
		put_provider(im, provider);
}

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
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/prices/models_dev_cost.h"
#include "provider/json.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"

constexpr size_t name_max = 128;

static bool
is_same(struct slice a, struct slice b)
{
	return (a.at == NULL && b.at == NULL) || slice_equal(a, b);
}

static void
add_rule(struct catalog_rules *rules, struct catalog_rule rule)
{
	rule.is_first_of_id = rule.is_first_of_list = true;
	for (size_t i = 0; i < rules->count; i++) {
		const struct catalog_rule *earlier = &rules->v[i];
		const bool shares_id = is_same(earlier->id, rule.id);
		const bool shares_list = is_same(earlier->list, rule.list);

		/* One provider fills a list, so that it has one block. */
		if (shares_list &&
		    (earlier->provider != rule.provider || !shares_id))
			return;
		rule.is_first_of_id &= !shares_id;
		rule.is_first_of_list &= !shares_list;
	}
	rules->v = mem_grow(rules->v, rules->count + 1, sizeof(rule));
	rules->v[rules->count++] = rule;
}

/* A provider has its rules even if `like` has only copied them. */
void
models_dev_rules_init(struct catalog_rules *rules, const struct conf *conf)
{
	*rules = (struct catalog_rules){};
	for (size_t n = 0; n < conf->nproviders; n++) {
		const struct provider *p = conf->providers[n].provider;

		for (size_t i = 0; p != NULL && i < p->cost.catalog.count;
		    i++) {
			const struct slice text =
			    slice_of(p->cost.catalog.v[i]);

			add_rule(rules, (struct catalog_rule){ .text = text,
			    .id = pricelist_attribute(text, "id"),
			    .list = pricelist_attribute(text, "list"),
			    .provider = n,
			    .is_billed = p->cost.values.count > 0 ||
			    pricelist_attribute(text, "usage").at != NULL });
		}
	}
}

void
models_dev_rules_done(struct catalog_rules *rules)
{
	mem_free(rules->v);
	*rules = (struct catalog_rules){};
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

	if (listed_search((struct slice){}, rule->list, name,
	    &block).at != NULL) {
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
put_list(struct import *im, struct slice list, struct jtext models)
{
	SCOPED_BUF struct buf prices = { .max = PRICELIST_MAX };
	SCOPED_BUF struct buf maxima = { .max = PRICELIST_MAX };

	for (size_t i = 0; i < im->rules->count; i++) {
		const struct catalog_rule *rule = &im->rules->v[i];
		struct jtext_iter it;
		struct jtext model;
		char name[name_max];

		if (!is_same(rule->list, list))
			continue;
		jtext_iter_init(&it, models);
		while (jtext_iter_next(&it, NULL, &model)) {
			if (!has_type(rule, model) || !read_name(model, name))
				continue;
			put_price(im, rule, name, model, &prices);
			if (is_for_tokens(rule))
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
	for (size_t i = 0; im->rc == 0 && i < im->rules->count; i++) {
		const struct catalog_rule *rule = &im->rules->v[i];

		if (!rule->is_first_of_list || !slice_is(rule->id, id))
			continue;
		if (has_known_model(models))
			put_list(im, rule->list, models);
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

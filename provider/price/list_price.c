/*
 * list_price.c - prices a response by the price lists that apply to its
 * provider.
 */
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"
#include "provider/price/user_rates.h"

/* The attribute may have one "*", for a region. */
static bool
has_host(struct slice vendor, struct slice host)
{
	const struct slice name = pricelist_attribute(vendor, "host");
	const char *star = memchr(text_or_empty(name.at), '*', name.len);

	if (star == NULL)
		return slice_equal(name, host);

	const size_t head = (size_t)(star - name.at);
	const size_t tail = name.len - head - 1;

	return host.len >= name.len && memcmp(host.at, name.at, head) == 0 &&
	    memcmp(host.at + host.len - tail, star + 1, tail) == 0;
}

/* A copy of one vendor's file that points to another gets the latter's list. */
static struct slice
find_vendor(const struct provider *p)
{
	const struct slice	*v;
	struct url_parts	 url;
	struct slice		 host;

	if (p->cost.list == NULL || strcmp(p->cost.list, "none") == 0 ||
	    url_split(p->base, &url) != 0)
		return (struct slice){ 0 };
	/* Hosts are listed for their language models. */
	if (p->cost.format == NULL && strcmp(p->cost.list, "auto") != 0)
		return slice_of(p->cost.list);
	host = (struct slice){ url.host, url.host_len };
	for (v = pricelist_vendors(); v->at != NULL; v++)
		if (has_host(*v, host))
			return pricelist_name(*v);
	if (strcmp(p->cost.list, "auto") == 0)
		return (struct slice){};
	return slice_of(p->cost.list);
}

struct slice
provider_vendor(const struct provider *p)
{
	struct listing_cache	*c = (struct listing_cache *)&p->cost.cache;

	if (!c->has_vendor)
		c->vendor = find_vendor(p);
	c->has_vendor = true;
	return c->vendor;
}

struct slice
listed_resells(struct slice vendor)
{
	const struct slice	*v = pricelist_next_block(vendor, NULL);

	if (v == NULL)
		return (struct slice){};
	return pricelist_attribute(*v, "resells");
}

bool
listed_next_name(struct slice *list, struct slice *ret)
{
	const char	*comma;

	if (list->len == 0)
		return false;
	*ret = *list;
	if ((comma = memchr(list->at, ',', list->len)) != NULL)
		ret->len = (size_t)(comma - list->at);
	list->at += ret->len + (comma != NULL);
	list->len -= ret->len + (comma != NULL);
	return true;
}

struct slice
listed_block_name(const struct provider *p, const char *suffix,
    char ret[BLOCK_NAME_MAX])
{
	const struct slice vendor = provider_vendor(p);

	if (vendor.at == NULL || suffix == NULL)
		return (struct slice){};
	(void)snprintf(ret, BLOCK_NAME_MAX, "%.*s-%s", (int)vendor.len,
	    vendor.at, suffix);
	return slice_of(ret);
}

static bool
is_supplement(const struct provider *p, struct slice block, const char *suffix)
{
	char name[BLOCK_NAME_MAX];

	return slice_equal(pricelist_name(block),
	    listed_block_name(p, suffix, name));
}

int
provider_import_prices(struct provider *p, struct desc *d, struct slice list)
{
	const struct slice vendor = provider_vendor(p);
	const struct slice resold = listed_resells(vendor);
	SCOPED_BUF struct buf text = { .max = PRICELIST_MAX };
	struct slice rest = list, block;

	while (pricelist_next(&rest, "vendor", &block)) {
		struct slice others = resold, name = vendor;

		if (is_supplement(p, block, CATALOG_PRICES) ||
		    is_supplement(p, block, CATALOG_MAXIMA))
			buf_put(&text, block.at, block.len);
		do {
			if (slice_equal(pricelist_name(block), name))
				buf_put(&text, block.at, block.len);
		} while (listed_next_name(&others, &name));
	}
	if (user_rates_put(p, list, &text) != 0)
		return PO_ENOMEM;
	if (buf_left(&text) == 0 && p->cost.imported == NULL)
		return 0;

	const int rc = desc_set(d, "cost.imported",
	    (const char *[]){ buf_text(&text) }, 1, NULL, 0);

	mem_free(p->cost.imported);
	p->cost.cache = (struct listing_cache){};
	p->cost.imported = buf_steal(&text, NULL);
	return rc;
}

struct search {
	const char	*model;
	enum name_match	 match;
	struct slice	 entry, vendor;
};

const char *
listed_rank_date(struct slice block)
{
	if (user_rates_is_block(block))
		return "9999-99-99";
	/* An import has the rates of the vendor's main platform. */
	if (pricelist_attribute(block, "platform").at != NULL)
		return "9999-00-00";
	return pricelist_attribute(block, "date").at;
}

/* Of two equally good matches, the one from the newer list is kept. */
static void
search_block(struct search *s, const struct slice *block, bool is_shipped)
{
	enum name_match	 match = NAME_OTHER;
	struct slice	 entry = { 0 };

	if (is_shipped)
		pricelist_find_in_block(block, s->model, &match, &entry);
	else
		pricelist_find(*block, s->model, &match, &entry);
	if (match == NAME_OTHER || match < s->match || (match == s->match &&
	    strncmp(listed_rank_date(*block), listed_rank_date(s->vendor),
	    10) < 0))
		return;
	*s = (struct search){ s->model, match, entry, *block };
}

static void
search_vendor(struct search *s, struct slice imported, struct slice vendor)
{
	struct slice		 block;
	const struct slice	*v = NULL;

	while ((v = pricelist_next_block(vendor, v)) != NULL)
		search_block(s, v, true);
	while (pricelist_next(&imported, "vendor", &block))
		if (slice_equal(pricelist_name(block), vendor))
			search_block(s, &block, false);
}

static void
search_supplement(struct search *s, const struct provider *p,
    const char *suffix)
{
	char text[BLOCK_NAME_MAX];
	const struct slice name = listed_block_name(p, suffix, text);

	if (name.at != NULL)
		search_vendor(s, slice_of(p->cost.imported), name);
}

static void
search_resold(struct search *s, struct slice imported, struct slice vendor)
{
	struct slice	 others = listed_resells(vendor);

	do
		search_vendor(s, imported, vendor);
	while (s->entry.at == NULL && listed_next_name(&others, &vendor));
}

struct slice
listed_search(struct slice imported, struct slice vendor, const char *model,
    struct slice *ret_block)
{
	struct search	 s = { .model = model };

	search_resold(&s, imported, vendor);
	*ret_block = s.vendor;
	return s.entry;
}

static struct slice
own_listing(const struct provider *p, const char *model)
{
	enum name_match	 match = NAME_OTHER;
	struct slice	 entry = { 0 };

	pricelist_find(slice_of(p->cost.rates), model, &match, &entry);
	return entry;
}

struct slice
provider_listing(const struct provider *p, const char *model,
    struct slice *ret_vendor)
{
	struct search	 s = { .model = model, .entry = own_listing(p, model) };
	struct slice	 imported = slice_of(p->cost.imported);

	*ret_vendor = s.vendor;
	if (s.entry.at != NULL || model == NULL)
		return s.entry;
	if (strncmp(model, "models/", 7) == 0)
		s.model += 7;
	if (imported.at != NULL)
		search_vendor(&s, imported, slice_of(OWN_VENDOR));
	search_supplement(&s, p, p->cost.platform);
	if (provider_vendor(p).at != NULL)
		search_resold(&s, imported, provider_vendor(p));
	if (s.entry.at == NULL)
		search_supplement(&s, p, CATALOG_PRICES);
	*ret_vendor = s.vendor;
	return s.entry;
}

bool
listed_has_model(const struct provider *p, const char *model)
{
	struct search s = { .model = model };

	if (model == NULL || provider_vendor(p).at == NULL)
		return false;
	search_resold(&s, (struct slice){}, provider_vendor(p));
	return s.entry.at != NULL;
}

/* A person's rates for the requested model hold whatever a response names. */
static bool
has_own_rates(const struct provider *p, const char *model)
{
	struct slice	 block;

	return (p->cost.rates != NULL || p->cost.imported != NULL) &&
	    provider_listing(p, model, &block).at != NULL &&
	    (block.at == NULL || user_rates_is_block(block));
}

enum price_source
provider_price_source(const struct provider *p, const char *model)
{
	const struct task_context	 task = { .model = model,
					    .created_us = INT64_MAX };
	struct slice			 vendor;

	if (p->cost.values.count > 0)
		return PRICE_RESPONSE;
	if (cost_price_for(&p->cost, &task) != NULL)
		return PRICE_FIXED;
	if (provider_listing(p, model, &vendor).at == NULL)
		return PRICE_NONE;
	return vendor.at != NULL ? PRICE_LISTED : PRICE_RATES;
}

/* The result is in the provider's cache, or else in spare. */
static const struct listing_slot *
find_listing(const struct provider *p, const char *model,
    struct listing_slot *spare)
{
	struct listing_cache *c = (struct listing_cache *)&p->cost.cache;
	struct slice block;

	for (size_t i = 0; model != NULL && i < countof(c->slots); i++)
		if (c->slots[i].currency != NULL &&
		    strcmp(c->slots[i].model, model) == 0)
			return &c->slots[i];
	spare->entry = provider_listing(p, model, &block);
	spare->is_guess = catalog_is_block(block);
	spare->currency = "USD";
	if (block.at == NULL)
		spare->currency = text_or(p->cost.currency.code, "USD");
	if (model != NULL && strlcpy(spare->model, model,
	    sizeof(spare->model)) < sizeof(spare->model))
		c->slots[c->next++ % countof(c->slots)] = *spare;
	return spare;
}

struct slice
listed_entry(const struct provider *p, const char *model,
    const char **ret_currency)
{
	struct listing_slot spare;
	const struct listing_slot *found = find_listing(p, model, &spare);

	*ret_currency = found->currency;
	return found->entry;
}

bool
listed_is_guess(const struct provider *p, const char *model)
{
	struct listing_slot spare;

	return find_listing(p, model, &spare)->is_guess;
}

bool
listed_counts_balance(const struct provider *p, const struct task_context *task)
{
	const char		*base = p->base;
	struct slice		 block, hosts, host;
	struct url_parts	 url;

	/* The operator's own rates are in the operator's currency. */
	(void)provider_listing(p, task->model, &block);
	if (block.at == NULL)
		return true;
	if (!text_is_same(p->cost.currency.code, "USD"))
		return false;
	if (task->origin != NULL)
		base = task->origin;
	if (url_split(base, &url) != 0)
		return false;
	hosts = pricelist_attribute(block, "yuan");
	while (listed_next_name(&hosts, &host))
		if (host.len == url.host_len &&
		    strncasecmp(host.at, url.host, host.len) == 0)
			return false;
	return true;
}

struct slice
listed_supplement(const struct provider *p, const char *suffix,
    const char *model)
{
	struct search s = { .model = model };

	if (model == NULL)
		return s.entry;
	if (strncmp(model, "models/", 7) == 0)
		s.model += 7;
	search_supplement(&s, p, suffix);
	return s.entry;
}

struct rate_query
listed_query(const struct provider *p, const struct task_context *task,
    const char *tier, int64_t input_tokens)
{
	struct rate_query q = { .time_s = task->marked_us / 1000000,
	    .tier = text_or(p->cost.tier, tier), .input_tokens = input_tokens };

	if (task->marked_us <= 0)
		q.time_s = time(NULL);
	return q;
}

static int
add_tokens(const struct provider *p, const struct task_context *task,
    const struct usage *t, char *sum, const char **ret_currency)
{
	const struct rate_query	 q = listed_query(p, task, t->tier,
				    t->counts[METER_IN]);
	struct rates		 rates;

	pricelist_rates(listed_entry(p, text_filled_or(t->model, task->model),
	    ret_currency), &q, &rates);
	/* The standard rates give only an estimate for another tier. */
	if (!rates_cover(&rates, &q))
		return PO_ENOENT;
	return tokens_price(t, &rates, sum);
}

/* InvokeModel's bodies differ by model, but its headers do not. */
static void
read_bedrock_headers(const struct answer *a, struct usage *t)
{
	static const struct {
		const char	*name;
		enum meter	 meter;
	} headers[] = {
		{ "x-amzn-bedrock-input-token-count", METER_IN },
		{ "x-amzn-bedrock-output-token-count", METER_OUT },
		{ "x-amzn-bedrock-cache-read-input-token-count", METER_CACHED },
		{ "x-amzn-bedrock-cache-write-input-token-count", METER_WRITE }
	};

	for (size_t i = 0; i < countof(headers); i++) {
		const struct slice text =
		    slice_of(answer_header(a, headers[i].name));
		const int64_t n =
		    json_count((struct jtext){ text.at, text.len });

		if (n >= 0) {
			t->counts[headers[i].meter] = n;
			t->is_reported = true;
		}
	}
	t->counts[METER_IN] += t->counts[METER_CACHED] + t->counts[METER_WRITE];
}

int
listed_cost(const struct provider *p, const struct task_context *task,
    const struct view *view, char *sum, const char **ret_currency)
{
	const struct jtext response = cost_root(p, view);
	struct jtext_iter it;
	struct jtext entry;
	struct usage total;

	usage_read(p->cost.format, response, &total);
	if (strcmp(p->cost.format, "bedrock") == 0) {
		/* The model in a body is its maker's name, not Bedrock's. */
		total.model[0] = '\0';
		if (!total.is_reported)
			read_bedrock_headers(view->answer, &total);
	}
	if (!total.is_reported)
		return PO_ENOENT;
	if (has_own_rates(p, task->model))
		total.model[0] = '\0';
	/* The totals omit compaction and advisors, which have other rates. */
	jtext_iter_init(&it, json_at(response, "usage/iterations"));
	while (jtext_iter_next(&it, NULL, &entry)) {
		memset(total.counts, 0, METER_SECONDS * sizeof(int64_t));

		struct usage step = total;

		usage_read_iteration(entry, &step);

		const int rc = add_tokens(p, task, &step, sum, ret_currency);

		if (rc != 0)
			return rc;
	}
	return add_tokens(p, task, &total, sum, ret_currency);
}

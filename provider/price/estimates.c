/*
 * estimates.c - exports a provider's prices for payonce.estimate().
 *
 * Each element is [pattern, date, rules, source, block], from which SQL chooses
 * as list_price.c does: by source, then by match, date and block.
 * The rules are lines of the price list, or "[above=SIZE] tokens=IN,OUT".
 */
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "provider/price/catalog.h"
#include "provider/price/user_rates.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"

enum { MODEL_MAX = 256 };

/* Sorts after every date. */
static const char	configured[] = "9999-99-99";

/* Where an entry stands; payonce.list_price explains source. */
struct origin {
	const char	*date;
	int		 source, block;
};

static void
read_rate(const struct price *own, const struct rates *rates, const char *name,
    char ret[DECIMAL_MAX])
{
	size_t	 i;

	(void)rates_get(rates, name, ret);
	for (i = 0; own != NULL && i < own->count; i++)
		if (text_is_same(own->parts[i].usage, name))
			(void)snprintf(ret, DECIMAL_MAX, "%s",
			    own->parts[i].each);
}

/* Turns each formula for tokens into one for money. */
static void
put_priced(struct slice entry, const char *each, struct buf *rules)
{
	(void)slice_line(&entry);
	for (size_t i = 0; i < entry.len; i++) {
		const char *at = entry.at + i;

		buf_putc(rules, *at);
		if (*at == '+' || (i >= 5 && strncmp(at - 5, "about=", 6) == 0))
			buf_printf(rules, "%s*", each);
	}
}

/* How many tokens a picture or speech of the model has, if the list says so. */
static struct slice
output_tokens(const char *model)
{
	return pricelist_find_shipped("output-tokens", model, NAME_OTHER);
}

static void
put_token_rules(const struct provider *p, const char *model,
    const struct price *own, const struct rates *rates, struct buf *rules)
{
	const bool	 is_image = strcmp(p->cost.format, "images") == 0;
	struct slice	 tokens = { 0 };
	char		 in[DECIMAL_MAX] = "0", out[DECIMAL_MAX] = "0";

	read_rate(own, rates, "in", in);
	read_rate(own, rates, "out", out);
	read_rate(own, rates, "out_image", out);
	if (is_image || strcmp(p->cost.format, "gemini") == 0)
		tokens = output_tokens(model);
	if (tokens.at != NULL)
		put_priced(tokens, out, rules);
	else if (!is_image)
		buf_printf(rules, "tokens=%s,%s", in, out);
	else if (own != NULL || rates_get(rates, "in_image", in))
		buf_printf(rules, "about=%s*%d*/n|1\n"
		    "/quality=low about=%s*%d*/n|1\n"
		    "/quality=high about=%s*%d*/n|1", out, IMAGE_TOKENS_MEDIUM,
		    out, IMAGE_TOKENS_LOW, out, IMAGE_TOKENS_HIGH);
}

/* Adds a rule for each size above which the entry has other rates. */
static void
put_long_rules(struct slice entry, struct rate_query q, struct buf *rules)
{
	for (struct slice rest = entry; rest.len > 0;) {
		const struct slice above =
		    pricelist_attribute(slice_line(&rest), "above");
		const int64_t size =
		    json_count((struct jtext){ above.at, above.len });
		char in[DECIMAL_MAX] = "0", out[DECIMAL_MAX] = "0";
		struct rates rates;

		if (size < q.input_tokens)
			continue;
		q.input_tokens = size + 1;
		pricelist_rates(entry, &q, &rates);
		(void)rates_get(&rates, "in", in);
		(void)rates_get(&rates, "out", out);
		buf_printf(rules, "\nabove=%lld tokens=%s,%s", (long long)size,
		    in, out);
	}
}

static void
put_model(const struct provider *p, const char *model, struct slice pattern,
    const struct origin *o, struct slice entry, struct buf *out)
{
	const struct task_context task = { .model = model,
	    .created_us = INT64_MAX };
	const struct rate_query q = listed_query(p, &task, "", 0);
	const struct price *own = cost_price_for(&p->cost, &task);
	SCOPED_BUF struct buf rules = { .max = PRICELIST_MAX };
	struct slice lines = entry;
	struct rates rates = {};

	if (own == NULL)
		pricelist_rates(entry, &q, &rates);
	(void)slice_line(&lines);
	if (own == NULL && (rates.formula.at != NULL || p->cost.format == NULL))
		buf_put(&rules, lines.at, lines.len);
	else if (p->cost.format != NULL)
		put_token_rules(p, model, own, &rates, &rules);
	if (own == NULL && strncmp(buf_text(&rules), "tokens=", 7) == 0)
		put_long_rules(entry, q, &rules);
	out->has_failed |= rules.has_failed;

	buf_puts(out, ",[");
	jout_bytes(out, NULL, pattern.at, pattern.len);
	jout_bytes(out, NULL, o->date, strnlen(o->date, 10));
	jout_bytes(out, NULL, buf_text(&rules), buf_left(&rules));
	jout_int(out, NULL, o->source);
	jout_int(out, NULL, o->block);
	jout_end_array(out);
}

static void
put_block(const struct provider *p, struct slice block,
    const struct origin *o, struct buf *out)
{
	struct slice entry, name;

	while (pricelist_next(&block, "model", &entry)) {
		struct slice rest = entry, names = slice_line(&rest);

		(void)slice_word(&names);
		while ((name = slice_word(&names)).len > 0) {
			char model[MODEL_MAX];

			slice_copy(name, model, sizeof(model));
			model[1 + strcspn(model + 1, "*")] = '\0';
			put_model(p, model + (model[0] == '*'), name, o, entry,
			    out);
		}
	}
}

static void
put_vendor(const struct provider *p, struct slice vendor, int source,
    struct buf *out)
{
	struct slice rest = slice_of(p->cost.imported), block;
	const struct slice *v = pricelist_vendors();

	for (struct origin o = { .source = source }; vendor.at != NULL;
	    o.block++) {
		if (v->at != NULL)
			block = *v++;
		else if (!pricelist_next(&rest, "vendor", &block))
			return;
		if (!slice_equal(pricelist_name(block), vendor))
			continue;
		o.date = listed_rank_date(block);
		put_block(p, block, &o, out);
	}
}

int
provider_put_estimates(const struct provider *p, const char *model,
    struct buf *out)
{
	struct origin o = { .date = configured, .source = -(model != NULL) };
	struct slice vendor = provider_vendor(p), block;
	char name[BLOCK_NAME_MAX];

	if (!text_is_same(p->cost.currency.code, "USD"))
		return 0;
	if (model != NULL) {
		put_model(p, model, slice_of(model), &o,
		    provider_listing(p, model, &block), out);
		return buf_status(out);
	}
	put_block(p, slice_of(p->cost.rates), &o, out);
	if (p->cost.imported != NULL)
		put_vendor(p, slice_of(OWN_VENDOR), 1, out);
	put_vendor(p, listed_block_name(p, p->cost.platform, name), 1, out);
	for (struct slice others = listed_resells(vendor); vendor.at != NULL;) {
		put_vendor(p, vendor, ++o.source, out);
		if (!listed_next_name(&others, &vendor))
			break;
	}
	put_vendor(p, listed_block_name(p, CATALOG_PRICES, name), o.source + 1,
	    out);
	return buf_status(out);
}

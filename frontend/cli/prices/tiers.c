/*
 * tiers.c - keeps the shipped service tiers that an import lacks.
 *
 * Vendors price a tier as a multiple of the standard rates.  So where those
 * have changed, a tier keeps its proportion to them.
 */
#include "frontend/cli/prices/tiers.h"

#include <time.h>

#include "common/buf.h"
#include "frontend/cli/prices/merge.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"

/* The standard rates of a model's shipped and imported entries. */
struct change {
	struct rates old, new;
};

static bool
has_tier(struct slice entry, struct slice tier)
{
	while (entry.len > 0)
		if (slice_equal(pricelist_attribute(slice_line(&entry), "tier"),
		    tier))
			return true;
	return false;
}

static void
put_word(struct slice word, const struct change *c, struct buf *out)
{
	struct slice value = word;
	char name[DECIMAL_MAX], old[DECIMAL_MAX], new[DECIMAL_MAX];
	char price[DECIMAL_MAX];

	slice_copy(slice_until(&value, '='), name, sizeof(name));
	slice_copy(slice_until(&value, '/'), price, sizeof(price));
	if (!slice_is(value, "M") || !tokens_rate(&c->old, name, old) ||
	    !tokens_rate(&c->new, name, new) || pricelist_number(old) <= 0) {
		buf_put(out, word.at, word.len);
		return;
	}
	pricelist_format(pricelist_number(price) * pricelist_number(new) /
	    pricelist_number(old), price);
	buf_printf(out, "%s=%s/M", name, price);
}

static void
put_missing(struct slice shipped, struct slice entry, struct buf *out)
{
	const struct rate_query now = { .time_s = time(NULL), .tier = "" };
	struct change c;

	pricelist_rates(shipped, &now, &c.old);
	pricelist_rates(entry, &now, &c.new);
	while (shipped.len > 0) {
		struct slice line = slice_line(&shipped), word;
		const struct slice tier = pricelist_attribute(line, "tier");

		if (tier.at == NULL || has_tier(entry, tier))
			continue;
		for (char blank = '\t'; (word = slice_word(&line)).len > 0;
		    blank = ' ') {
			buf_putc(out, blank);
			put_word(word, &c, out);
		}
		buf_putc(out, '\n');
	}
}

/* An entry of another vendor or model says nothing about this one's tiers. */
static struct slice
find_shipped(struct slice block, struct slice entry)
{
	enum name_match match = NAME_OTHER;
	struct slice found;
	char model[256];

	slice_copy(pricelist_name(entry), model, sizeof(model));

	const struct slice shipped = listed_search((struct slice){},
	    pricelist_name(block), model, &found);

	if (!slice_equal(pricelist_name(found), pricelist_name(block)))
		return (struct slice){};
	pricelist_find(shipped, model, &match, &found);
	return match == NAME_EXACT ? shipped : (struct slice){};
}

int
tiers_keep(struct slice source, struct buf *out)
{
	struct slice block;

	while (pricelist_next(&source, "vendor", &block)) {
		struct slice rest = block, entry = slice_line(&rest);

		buf_printf(out, "%.*s\n", (int)entry.len, entry.at);
		while (pricelist_next(&rest, "model", &entry)) {
			buf_put(out, entry.at, entry.len);
			if (!slice_equal(prices_converted(block, entry), entry))
				put_missing(find_shipped(block, entry), entry,
				    out);
		}
	}
	return buf_status(out);
}

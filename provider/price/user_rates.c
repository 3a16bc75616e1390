/*
 * user_rates.c - completes a user's rates from the listed ones.
 */
#include "provider/price/user_rates.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/text.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"

enum { WORD_MAX = 256 };

struct scaling {
	struct rates	 own, listed;	/* the standard rates */
	struct buf	*out;
};

bool
user_rates_is_block(struct slice block)
{
	return slice_is(pricelist_name(block), OWN_VENDOR);
}

bool
user_rates_apply(const struct provider *p, struct slice block)
{
	return p->cost.format != NULL && user_rates_is_block(block) &&
	    (slice_is(pricelist_attribute(block, "account"),
	    provider_secret_name(p)) || slice_equal(pricelist_attribute(block,
	    "list"), provider_vendor(p)));
}

static void
put(struct scaling *s, const char *before, struct slice text)
{
	buf_printf(s->out, "%s%.*s", before, (int)text.len,
	    text_or_empty(text.at));
}

static void
put_number(struct scaling *s, double value)
{
	char	 text[DECIMAL_MAX];

	pricelist_format(value, text);
	put(s, "", slice_of(text));
}

/* The user's rate divided by the listed one, or else fallback. */
static double
ratio(const struct scaling *s, const char *name, double fallback)
{
	const double	 own = rates_number(&s->own, name);
	const double	 listed = rates_number(&s->listed, name);

	return own >= 0 && listed > 0 ? own / listed : fallback;
}

/* The factor for a word of the listed entry; negative if it stays as it is. */
static double
factor_for(const struct scaling *s, const char *key)
{
	static const char *const followers[][3] = {
		{ "in?(_*)", "in", "in" },
		{ "cached?(_*)", "cached", "in" },
		{ "write?(_*)", "write", "in" },
		{ "@(out?(_*)|reasoning|cost|bound|about|most)", "out", "in" }
	};

	for (size_t i = 0; i < countof(followers); i++)
		if (fnmatch(followers[i][0], key, FNM_EXTMATCH) == 0)
			return ratio(s, followers[i][1],
			    ratio(s, followers[i][2], 1));
	return -1;
}

static void
put_word(struct scaling *s, struct slice word, bool is_standard)
{
	const char	*blank = buf_text(s->out)[buf_left(s->out) - 1] ==
			    '\n' ? "\t" : " ";
	struct slice	 value = word;
	char		 key[WORD_MAX];
	double		 factor;

	slice_copy(slice_until(&value, '='), key, sizeof(key));
	if (is_standard && rates_number(&s->own, key) >= 0)
		return;
	if ((factor = factor_for(s, key)) < 0) {
		put(s, blank, word);
		return;
	}
	put(s, blank, slice_of(key));
	if (pricelist_formula_kind(word) == FORMULA_NONE) {
		const struct rates	 one = { .count = 1, .prices[0] = value,
					    .names[0] = slice_of(key) };

		put(s, "", slice_of("="));
		put_number(s, rates_number(&one, key) * factor * 1e6);
		put(s, "", slice_of("/M"));
		return;
	}
	for (const char *sign = "="; value.len > 0; sign = "+") {
		put(s, "", slice_of(sign));
		put_number(s, factor);
		put(s, "*", slice_until(&value, '+'));
	}
}

static void
put_line(struct scaling *s, struct slice line, bool is_standard)
{
	struct slice	 word;

	while ((word = slice_word(&line)).len > 0 && *word.at != '#')
		if (!is_standard || pricelist_attribute(word, "from").len == 0)
			put_word(s, word, is_standard);
	if (buf_text(s->out)[buf_left(s->out) - 1] != '\n')
		put(s, "", slice_of("\n"));
}

/* An announced change is left out, since the user's rates may include it. */
static bool
has_begun(struct slice line)
{
	char	 from[16];
	int64_t	 day;

	slice_copy(pricelist_attribute(line, "from"), from, sizeof(from));
	return day_parse(from, &day) != 0 || day <= time(NULL) / 86400;
}

/* The entry's lines from the one that has today's standard rates. */
static struct slice
find_standard(struct slice entry, struct rates *ret)
{
	const struct rate_query	 now = { .time_s = time(NULL), .tier = "" };
	struct slice		 found = { 0 };

	(void)slice_line(&entry);
	while (entry.len > 0) {
		const struct slice	 rest = entry;
		const struct slice	 line = slice_line(&entry);
		struct rates		 rates = { 0 };

		rates_apply_line(line, &now, &rates);
		if (rates_number(&rates, "in") >= 0 &&
		    pricelist_attribute(line, "hours").at == NULL &&
		    pricelist_attribute(line, "days").at == NULL) {
			*ret = rates;
			found = rest;
		}
	}
	return found;
}

static bool
is_set(const struct provider *p, struct slice list, const char *model)
{
	enum name_match	 match = NAME_OTHER;
	struct slice	 block, entry;

	while (pricelist_next(&list, "vendor", &block))
		if (user_rates_apply(p, block))
			pricelist_find(block, model, &match, &entry);
	return match == NAME_EXACT;
}

/* An entry may also name other models that happen to have the same price. */
static bool
is_alias(struct slice name, const char *model, bool is_first)
{
	char	 pattern[WORD_MAX + 1], stem[WORD_MAX];
	size_t	 len;

	slice_copy(name, stem, sizeof(stem));
	for (len = strlen(stem); len > 0 && strchr("*@-", stem[len - 1]); len--)
		stem[len - 1] = '\0';
	(void)snprintf(pattern, sizeof(pattern), "%s*", model);
	return pricelist_match(slice_of(pattern), stem + (*stem == '*')) !=
	    NAME_OTHER || (is_first && fnmatch("*-latest", stem, 0) == 0);
}

static void
put_entry(const struct provider *p, struct slice list, struct slice own,
    struct scaling *s)
{
	/* Anthropic charges these multiples for the cache of every model. */
	static const char	 claude[] = "model\nin=1 write=1.25 write_1h=2";
	const struct rate_query	 now = { .time_s = time(NULL), .tier = "" };
	struct slice		 block, listed, lines, names, name;
	char			 model[WORD_MAX], alias[WORD_MAX];
	char			 catalog[BLOCK_NAME_MAX];
	bool			 is_listed;

	slice_copy(pricelist_name(own), model, sizeof(model));
	listed = listed_supplement(p, p->cost.platform, model);
	if (listed.at == NULL)
		listed = listed_search(list, provider_vendor(p), model, &block);
	if (listed.at == NULL)
		listed = listed_search(list, listed_block_name(p,
		    CATALOG_PRICES, catalog), model, &block);
	is_listed = listed.at != NULL;
	if (!is_listed && text_is_same(p->cost.format, "anthropic"))
		listed = slice_of(claude);
	pricelist_rates(own, &now, &s->own);
	put(s, "", slice_line(&own));
	lines = listed;
	names = slice_line(&lines);
	(void)slice_word(&names);
	while ((name = slice_word(&names)).len > 0) {
		slice_copy(name, alias, sizeof(alias));
		if (is_alias(name, model, slice_is(pricelist_name(listed),
		    model)) && !is_set(p, list, alias))
			put(s, " ", name);
	}
	put(s, "", slice_of("\n"));
	for (size_t i = 0; i < s->own.count; i++) {
		put(s, i == 0 ? "\t" : " ", s->own.names[i]);
		put(s, "=", s->own.prices[i]);
	}
	/* Rates of 0 alone would mean that the model has another unit. */
	if (!is_listed && rates_number(&s->own, "in") == 0 &&
	    rates_number(&s->own, "out") <= 0)
		put(s, " ", slice_of("cost=0"));
	lines = find_standard(listed, &s->listed);
	put_line(s, slice_line(&lines), true);
	while (lines.len > 0) {
		const struct slice	 line = slice_line(&lines);

		if (has_begun(line))
			put_line(s, line, false);
	}
}

int
user_rates_put(const struct provider *p, struct slice list, struct buf *out)
{
	struct scaling	 s = { .out = out };
	struct slice	 rest = list, block, entry;

	while (buf_status(out) == 0 &&
	    pricelist_next(&rest, "vendor", &block)) {
		if (!user_rates_apply(p, block))
			continue;
		put(&s, "\n", slice_line(&block));
		put(&s, "", slice_of("\n"));
		/* An entry reads the last byte, so there must be one. */
		while (buf_status(out) == 0 &&
		    pricelist_next(&block, "model", &entry))
			put_entry(p, list, entry, &s);
	}
	return buf_status(out);
}

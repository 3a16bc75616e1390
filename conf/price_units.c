/*
 * price_units.c - warns of token prices that lack their unit.
 *
 * "in=2.5" is the price of one token, where "in=2.5/M" was meant.  Earlier
 * releases accepted it, so it is not an error.
 */
#include <fnmatch.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "conf/parse.h"
#include "provider/price/user_rates.h"

enum { WORD_MAX = 256, TEXT_MAX = 64 << 10 };

#define TOKEN_RATES	"@(@(in|out|cached|write)?(_*)|reasoning|citations)"

/* A price without a name applies to the first usage. */
static bool
counts_tokens(const struct desc *d, struct slice name)
{
	const struct desc_item	*usages = desc_find(d, "cost.usage");
	char			 text[WORD_MAX];

	for (size_t i = 0; usages != NULL && i < usages->nvalues; i++) {
		struct slice	 usage = slice_of(usages->values[i]);

		if (name.len > 0 &&
		    !slice_equal(slice_until(&usage, '='), name))
			continue;
		return strcasestr(usages->values[i], "token") != NULL;
	}
	slice_copy(name, text, sizeof(text));
	return fnmatch(TOKEN_RATES, text, FNM_EXTMATCH) == 0;
}

/*
 * Appends a word of a line; a token price is written as that of a million.
 * Returns whether the given price exceeds the bound.
 */
static bool
put_corrected(const struct desc *d, struct slice word, struct buf *out)
{
	struct slice	 unit = word, name = slice_of(""), number;
	char		 text[DECIMAL_MAX];
	double		 value = 0;

	if (memchr(word.at, '=', word.len) != NULL)
		name = slice_until(&unit, '=');
	number = slice_until(&unit, '/');
	slice_copy(number, text, sizeof(text));
	if (num_decimal_check(text) == 0 && counts_tokens(d, name))
		value = pricelist_number(text);
	if (value < TOKEN_RATE_MIN) {
		(void)buf_printf(out, " %.*s", (int)word.len, word.at);
		return false;
	}
	(void)buf_printf(out, " %.*s%s/M", (int)(number.at - word.at), word.at,
	    value > TOKEN_RATE_MAX ? "PRICE" : text);
	if (slice_is(unit, "K"))
		value *= 1e3;
	else if (unit.len == 0)
		value *= 1e6;
	return value > TOKEN_RATE_MAX;
}

/* Providers that are copied with "like" share their lines. */
static void
add_warning(struct conf *conf, const struct desc_item *item, const char *line)
{
	char *old = conf->warnings;
	SCOPED_TEXT char *text = mem_printf("%s:%d: %s: a million tokens would "
	    "cost more than %d. A price without /M is not that of a million; "
	    "if that was meant, write:%s", text_or(item->file, conf->path),
	    item->line, item->key, TOKEN_RATE_MAX, line);

	if (old == NULL) {
		conf->warnings = scope_take(&text);
	} else if (text != NULL && strstr(old, text) == NULL) {
		conf->warnings = mem_printf("%s\n%s", old, text);
		mem_free(old);
	}
}

static void
check_line(struct conf *conf, const struct desc *d,
    const struct desc_item *item, struct slice line)
{
	struct slice word = slice_word(&line);
	SCOPED_BUF struct buf corrected = { .max = TEXT_MAX };
	bool is_too_high = false;

	if (slice_is(word, "model"))
		return;
	for (; word.len > 0 && *word.at != '#'; word = slice_word(&line))
		is_too_high |= put_corrected(d, word, &corrected);
	if (is_too_high)
		add_warning(conf, item, buf_text(&corrected));
}

static void
check_key(struct conf *conf, const struct desc *d, const char *key)
{
	const struct desc_item	*item = desc_find(d, key);

	for (size_t i = 0; item != NULL && i < item->nvalues; i++) {
		struct slice	 rest = slice_of(item->values[i]);

		while (rest.len > 0)
			check_line(conf, d, item, slice_line(&rest));
	}
}

void
price_units_check(struct conf *conf)
{
	for (size_t i = 0; i < conf->nproviders; i++) {
		check_key(conf, conf->providers[i].desc, "cost.price");
		check_key(conf, conf->providers[i].desc, "cost.rates");
	}
}

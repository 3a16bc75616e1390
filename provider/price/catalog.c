/*
 * catalog.c - checks the rules of cost.catalog; see catalog.h.
 */
#include "provider/price/catalog.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/err.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"

/* An id becomes a part of a URL, and the others words of a price list. */
static bool
is_name(struct slice s)
{
	for (size_t i = 0; i < s.len; i++)
		if (!isalnum((unsigned char)s.at[i]) && s.at[i] != '-' &&
		    s.at[i] != '_')
			return false;
	return s.len > 0 && s.len < DECIMAL_MAX;
}

static bool
is_attribute(struct slice word)
{
	static const char *const names[] = { "id", "list", "type", "unit",
	    "usage" };
	const struct slice key = slice_until(&word, '=');
	char value[DECIMAL_MAX];

	if (slice_is(key, "size"))
		return formula_value(word, (struct jtext){}, value) !=
		    PO_EINVAL && memchr(word.at, '+', word.len) == NULL;
	for (size_t i = 0; i < countof(names); i++)
		if (slice_is(key, names[i]))
			return is_name(word);
	/* Any other is an option of the request, with its pointer. */
	return is_name(key) && word.len > 1 && word.at[0] == '/' &&
	    memchr(word.at, '=', word.len) == NULL;
}

static bool
has(const char *rule, const char *key)
{
	return pricelist_attribute(slice_of(rule), key).at != NULL;
}

bool
catalog_rule_is_valid(const char *rule)
{
	struct slice rest = slice_of(rule), word;

	while ((word = slice_word(&rest)).len > 0)
		if (!is_attribute(word))
			return false;
	return strchr(rule, '\n') == NULL && has(rule, "id") &&
	    has(rule, "list") && has(rule, "size") == has(rule, "type") &&
	    has(rule, "size") == has(rule, "unit");
}

/* Whether a rule of the provider fills its own price list. */
static bool
covers(const struct provider *p)
{
	for (size_t i = 0; i < p->cost.catalog.count; i++)
		if (slice_equal(provider_vendor(p), pricelist_attribute(
		    slice_of(p->cost.catalog.v[i]), "list")))
			return true;
	return false;
}

enum catalog_import
catalog_import_of(const struct provider *p)
{
	if (slice_is(provider_vendor(p), "fal"))
		return CATALOG_IMPORT_BY_MODEL;
	if (p->cost.format != NULL || covers(p))
		return CATALOG_IMPORT_GENERAL;
	return CATALOG_IMPORT_NONE;
}

bool
catalog_is_block(struct slice block)
{
	static const char suffix[] = "-" CATALOG_PRICES;
	const struct slice name = pricelist_name(block);
	const size_t len = strlen(suffix);

	return name.len > len &&
	    memcmp(name.at + name.len - len, suffix, len) == 0;
}

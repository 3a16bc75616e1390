/*
 * renewal.c - advises `payonce prices import` and `set`; see renewal.h.
 */
#include "frontend/lib/prices/renewal.h"

#include <time.h>

#include "common/choice.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/user_rates.h"

static const struct provider *
find_provider(const struct renewal *r)
{
	if (r->conf == NULL || r->model == NULL || r->provider == NULL)
		return NULL;

	const struct conf_provider *cp = conf_find_provider(r->conf,
	    r->provider);
	return cp != NULL ? cp->provider : NULL;
}

static bool
is_fal(const struct provider *p)
{
	return p != NULL && catalog_import_of(p) == CATALOG_IMPORT_BY_MODEL;
}

/* Whether `prices set` may apply, as it does to a provider that is unknown. */
static bool
may_have_tokens(const struct renewal *r)
{
	const struct provider *p = find_provider(r);

	return p == NULL || p->cost.format != NULL;
}

static bool
has_fixed_price(const struct provider *p, const char *model)
{
	return cost_price_for(&p->cost, &(struct task_context){ .model = model,
	    .created_us = INT64_MAX }) != NULL;
}

/* The name comes from a program or a sheet. */
static void
print_model(const struct renewal *r)
{
	SCOPED_TEXT char *clean = term_clean(r->model);
	SCOPED_TEXT char *quoted = words_quote(clean);

	(void)fputs(text_or(quoted, "MODEL"), r->out);
}

static void
print_verb(const struct renewal *r, const char *before)
{
	(void)fprintf(r->out, "%s%s prices ", before,
	    text_or(r->command, "payonce"));
}

static void
print_import(const struct renewal *r, const char *before)
{
	print_verb(r, before);
	(void)fputs("import", r->out);
	if (is_fal(find_provider(r))) {
		(void)fputs(" fal ", r->out);
		print_model(r);
	}
}

/* An example amount would be pasted, and the limit would then rely on it. */
static void
print_set(const struct renewal *r, const char *before)
{
	print_verb(r, before);
	(void)fprintf(r->out, "set %s ", text_or(r->provider, "PROVIDER"));
	print_model(r);
	(void)fputs(" --input USD --output USD", r->out);
}

bool
renewal_is_needed(const struct renewal *r)
{
	const struct provider	*p = find_provider(r);
	struct slice		 block;

	return p != NULL && catalog_import_of(p) != CATALOG_IMPORT_NONE &&
	    !has_fixed_price(p, r->model) &&
	    provider_listing(p, r->model, &block).at == NULL;
}

void
renewal_advise(const struct renewal *r)
{
	print_import(r, "  If the model is new, import the current prices, and "
	    "repeat this command:\n    ");
	if (may_have_tokens(r))
		print_set(r, "\n  Or replace each USD by the vendor's price "
		    "for a million tokens.  If the\n  model's pictures, sound "
		    "or video have a higher output price, give that:\n    ");
	(void)fputc('\n', r->out);
}

/* One import serves all vendors but fal.  Returns the number of lines. */
static size_t
list_imports(const struct renewal *list, size_t count)
{
	bool	 has_general = false;
	size_t	 lines = 0;

	for (const struct renewal *r = list; r < list + count; r++) {
		const bool	 is_general = !is_fal(find_provider(r));

		if (is_general && has_general)
			continue;
		has_general |= is_general;
		print_import(r, "    ");
		(void)fputc('\n', r->out);
		lines++;
	}
	return lines;
}

size_t
renewal_advise_briefly(const struct renewal *list, size_t count)
{
	size_t	 lines;
	bool	 has_tokens = false;

	if (count == 0)
		return 0;
	for (const struct renewal *r = list; r < list + count; r++)
		has_tokens |= may_have_tokens(r);
	(void)fputs("  Import the current prices", list->out);
	if (has_tokens)
		(void)fputs(", or set the model's highest prices for a "
		    "million tokens, which are 0 for a local model", list->out);
	(void)fputs(". Then repeat the command:\n", list->out);
	lines = list_imports(list, count);
	for (const struct renewal *r = list; r < list + count; r++)
		if (may_have_tokens(r)) {
			print_set(r, "    ");
			(void)fputc('\n', r->out);
			lines++;
		}
	return lines;
}

void
renewal_note_missing(const struct renewal *r, const char *prefix)
{
	(void)fputs(prefix, r->out);
	print_model(r);
	print_import(r, " is not in the price list; try `");
	if (may_have_tokens(r))
		print_set(r, "`, or give its rates for a million tokens, with "
		    "its highest output rate, in `");
	(void)fputs("`\n", r->out);
}

static bool
is_recent(struct slice block)
{
	char	 date[16];
	int64_t	 day;

	slice_copy(pricelist_attribute(block, "date"), date, sizeof(date));
	return day_parse(date, &day) == 0 &&
	    time(NULL) / 86400 - day <= RENEWAL_DAYS;
}

/* fal's API renews its own prices, and the usual import the others it has. */
static bool
is_source_of(struct slice imported, const struct provider *p,
    bool is_importable)
{
	if (user_rates_is_block(imported))
		return false;
	if (slice_is(pricelist_name(imported), "fal"))
		return is_fal(p);
	return is_importable;
}

bool
renewal_note_age(const struct renewal *r, const char *prefix)
{
	const struct provider	*p = find_provider(r);
	struct slice		 block = { 0 }, rest, imported, entry = { 0 };
	struct rates		 rates;
	bool			 is_importable;

	if (p != NULL && !has_fixed_price(p, r->model))
		entry = provider_listing(p, r->model, &block);
	if (p == NULL || block.at == NULL || is_recent(block))
		return false;
	pricelist_rates(entry, &(struct rate_query){ .time_s = time(NULL),
	    .tier = "" }, &rates);
	is_importable = rates_number(&rates, "in") >= 0 ||
	    catalog_is_block(block);
	rest = slice_of(r->conf->prices);
	while (pricelist_next(&rest, "vendor", &imported))
		if (is_recent(imported) &&
		    is_source_of(imported, p, is_importable))
			return false;
	(void)fprintf(r->out, "%sthe limit relies on prices of %.10s, over %d "
	    "days old; ", prefix, pricelist_attribute(block, "date").at,
	    RENEWAL_DAYS);
	if (user_rates_is_block(block)) {
		print_set(r, "renew them with `");
	} else if (is_importable || is_fal(p)) {
		print_import(r, "renew them with `");
	} else {
		print_verb(r, "compare the vendor's page with `");
		(void)fprintf(r->out, "%s ", r->provider);
		print_model(r);
	}
	(void)fputs("`\n", r->out);
	return true;
}

/*
 * tariff.c - a digest of the settings that price a model.
 *
 * Bills correct the requests of one tariff, so a correction ends when the user
 * changes any of these (sql/functions/money/correction.sql).
 */
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "provider/parts.h"
#include "provider/price/pricing.h"

/* In an entry, the lines after this one price further requests. */
static const char	amendments[] = "\t# same tariff\n";

/* The shipped files have gained these since 0.12, whose digests must match. */
static const struct {
	const char	*name, *member;
} later_usages[] = {
	{ "balance", "quota" },
	{ "source", "input_seconds" },
	{ "pictures", "input_image_count" },
	{ "megapixels_in", "image_input_megapixel_count" },
	{ "megapixels", "image_output_megapixel_count" }
};

/* FNV-1a. */
static void
add_byte(uint64_t *hash, char byte)
{
	*hash = (*hash ^ (uint8_t)byte) * UINT64_C(0x100000001b3);
}

static void
add_bytes(uint64_t *hash, struct slice text)
{
	for (size_t i = 0; i < text.len; i++)
		add_byte(hash, text.at[i]);
}

static void
add_slice(uint64_t *hash, struct slice text)
{
	add_bytes(hash, text);
	add_byte(hash, '\0');
}

/* "/n|5|9" becomes "/n|5", and "/n|auto|9" becomes "/n". */
static struct slice
without_maximum(struct slice factor)
{
	struct slice		 rest = factor;
	const struct slice	 name = slice_until(&rest, '|');
	const struct slice	 fallback = slice_until(&rest, '|');

	if (rest.len == 0)
		return factor;
	if (slice_is(fallback, "auto"))
		return name;
	return (struct slice){ factor.at, name.len + 1 + fallback.len };
}

/*
 * A maximum length is not a price, so it is left out.  Every other byte counts,
 * even in a comment, because the digests of earlier releases must still match.
 */
static void
add_entry(uint64_t *hash, struct slice entry)
{
	struct slice	 piece = { entry.at, 0 };
	bool		 is_comment = false;
	const char	*end = NULL;

	if (entry.len > 0)
		end = memmem(entry.at, entry.len, amendments,
		    strlen(amendments));
	if (end != NULL)
		entry.len = (size_t)(end - entry.at);
	for (size_t i = 0; i < entry.len; i++) {
		const char	 c = entry.at[i];

		if (!is_comment && strchr("*+# \t\r\n", c) == NULL) {
			piece.len++;
			continue;
		}
		add_bytes(hash, without_maximum(piece));
		add_byte(hash, c);
		piece = (struct slice){ entry.at + i + 1, 0 };
		if (c == '#')
			is_comment = true;
		else if (c == '\n')
			is_comment = false;
	}
	add_slice(hash, without_maximum(piece));
}

static bool
is_later_usage(const struct cost_term *term)
{
	const struct selector	*s = &term->selector;

	if (term->name == NULL || s->count == 0)
		return false;
	for (size_t i = 0; i < countof(later_usages); i++)
		if (strcmp(term->name, later_usages[i].name) == 0 && strcmp(
		    s->segments[s->count - 1], later_usages[i].member) == 0)
			return true;
	return false;
}

static void
add_terms(uint64_t *hash, const struct cost_terms *terms)
{
	for (size_t i = 0; i < terms->count; i++) {
		const struct selector	*s = &terms->v[i].selector;

		if (is_later_usage(&terms->v[i]))
			continue;
		add_slice(hash, slice_of(s->header));
		for (size_t n = 0; n < s->count; n++)
			add_slice(hash, slice_of(s->segments[n]));
	}
}

void
tariff_digest(const struct provider *p, const struct task_context *task,
    char ret[TARIFF_TEXT])
{
	const struct price	*own = cost_price_for(&p->cost, task);
	const char		*currency;
	uint64_t		 hash = UINT64_C(0xcbf29ce484222325);

	if (own == NULL)
		add_entry(&hash, listed_entry(p, task->model, &currency));
	for (size_t i = 0; own != NULL && i < own->count; i++)
		add_slice(&hash, slice_of(own->parts[i].each));
	for (size_t i = 0; i < p->cost.bounds.count; i++)
		if (bound_rule_applies(p->cost.bounds.v[i], task->model))
			add_slice(&hash, slice_of(p->cost.bounds.v[i]));
	add_terms(&hash, &p->cost.values);
	add_terms(&hash, &p->cost.usages);
	add_slice(&hash, slice_of(p->cost.scale));
	add_terms(&hash, &p->quote_cost.values);
	add_slice(&hash, slice_of(p->quote_cost.scale));
	(void)snprintf(ret, TARIFF_TEXT, "%016llx", (unsigned long long)hash);
}

uint64_t
tariff_rules_digest(const struct provider *p)
{
	uint64_t	 hash = 0;

	for (size_t i = 0; i < p->cost.bounds.count; i++)
		add_slice(&hash, slice_of(p->cost.bounds.v[i]));
	add_terms(&hash, &p->quote_cost.values);
	add_slice(&hash, slice_of(p->quote_cost.scale));
	add_slice(&hash, slice_of(p->cost.scale));
	return hash;
}

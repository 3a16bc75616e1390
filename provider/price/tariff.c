/*
 * tariff.c - a digest of the settings that price a model.
 *
 * Bills correct the requests of one tariff, so a correction ends when the user
 * changes any of these (sql/functions/money/correction.sql).
 */
#include <stdio.h>

#include "provider/parts.h"
#include "provider/price/pricing.h"

/* FNV-1a, with a NUL after each text. */
static void
add_slice(uint64_t *hash, struct slice text)
{
	for (size_t i = 0; i <= text.len; i++)
		*hash = (*hash ^ (i < text.len ? (uint8_t)text.at[i] : 0)) *
		    UINT64_C(0x100000001b3);
}

static void
add_terms(uint64_t *hash, const struct cost_terms *terms)
{
	for (size_t i = 0; i < terms->count; i++) {
		const struct selector	*s = &terms->v[i].selector;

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
		add_slice(&hash, listed_entry(p, task->model, &currency));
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

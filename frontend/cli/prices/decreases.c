/*
 * decreases.c - compares new entries with those in use; see decreases.h.
 *
 * Two entries are compared under every combination of the conditions that
 * either has, so a surcharge that the source lacks counts as a decrease.
 */
#include "frontend/cli/prices/decreases.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/scope.h"
#include "frontend/cli/prices/merge.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"

enum { VALUES_MAX = 8, WORD_MAX = 256, DAY_S = 86400 };

/* In the order in which an entry's lines must be nested. */
enum axis { AXIS_FROM, AXIS_HOURS, AXIS_TIER, AXIS_ABOVE, AXES };

static const char *const keys[AXES] = { "from", "hours", "tier", "above" };

struct comparison {
	struct slice	 old, new;
	/* Each condition's values, sorted; the first is "", for its absence. */
	char		 values[AXES][VALUES_MAX][DECIMAL_MAX];
	size_t		 counts[AXES];
	struct buf	 maxima;	/* lines with the greater rates */
	char		 decrease[WORD_MAX];	/* the first, or "" */
	bool		 has_increase, loses_tier, is_incomplete;
};

struct filter {
	struct slice	 imported, block;
	FILE		*report;
	struct buf	*out;
	size_t		 count;
};

static int
compare_values(const void *a, const void *b)
{
	return strverscmp(a, b);
}

static void
collect_values(struct comparison *c, enum axis axis, struct slice entry)
{
	char	 value[DECIMAL_MAX];
	int64_t	 day;

	while (entry.len > 0) {
		slice_copy(pricelist_attribute(slice_line(&entry), keys[axis]),
		    value, sizeof(value));
		if (bsearch(value, c->values[axis], c->counts[axis],
		    DECIMAL_MAX, compare_values) != NULL ||
		    (day_parse(value, &day) == 0 && day <= time(NULL) / DAY_S))
			continue;
		if ((c->is_incomplete |= c->counts[axis] == VALUES_MAX))
			return;
		memcpy(c->values[axis][c->counts[axis]++], value, DECIMAL_MAX);
		qsort(c->values[axis], c->counts[axis], DECIMAL_MAX,
		    compare_values);
	}
}

/* The rates under these conditions, on a day on which its peak hours apply. */
static void
read_rates(struct slice entry, const char *const at[AXES], struct rates *ret)
{
	struct rate_query	 q = { .tier = at[AXIS_TIER] };
	int64_t			 day = time(NULL) / DAY_S;

	(void)day_parse(at[AXIS_FROM], &day);
	q.time_s = day * DAY_S;
	if (at[AXIS_ABOVE][0] != '\0')
		q.input_tokens = 1 + json_count((struct jtext){ at[AXIS_ABOVE],
		    strlen(at[AXIS_ABOVE]) });
	*ret = (struct rates){ 0 };
	(void)slice_line(&entry);
	while (entry.len > 0) {
		struct slice		 line = slice_line(&entry);
		const struct slice	 hours = pricelist_attribute(line,
					    "hours");
		char			 from[DECIMAL_MAX];
		int64_t			 first;

		slice_copy(pricelist_attribute(line, "from"), from,
		    sizeof(from));
		if (slice_is(hours, at[AXIS_HOURS]) &&
		    (day_parse(from, &first) != 0 || first <= day))
			while (line.at < hours.at)
				(void)slice_word(&line);
		else if (hours.at != NULL)
			continue;
		rates_apply_line(line, &q, ret);
	}
}

/* What a unit is billed at, if need be as a part of another. */
static double
effective(const struct rates *r, const char *name)
{
	char text[DECIMAL_MAX];

	if (rates_get(r, name, text) || tokens_rate(r, name, text))
		return pricelist_number(text);
	return 0;
}

static bool
has_tier(const struct rates *r, const char *const at[AXES])
{
	return at[AXIS_TIER][0] == '\0' || r->has_tier;
}

static void
put_rate(struct comparison *c, const struct rates *r, size_t i)
{
	buf_printf(&c->maxima, "%.*s=%.*s ", (int)r->names[i].len,
	    r->names[i].at, (int)r->prices[i].len, r->prices[i].at);
}

/* How many units a price is for, by its last letter. */
static double
units_per_price(char suffix)
{
	if (suffix == 'M')
		return 1e6;
	if (suffix == 'K')
		return 1e3;
	return 1;
}

/* Appends the greater rates.  line is where their conditions begin. */
static void
compare_rates(struct comparison *c, const char *const at[AXES], size_t line)
{
	const int	 conditions = (int)(buf_left(&c->maxima) - line);
	struct rates	 old, new;
	char		 name[WORD_MAX], now[DECIMAL_MAX];

	read_rates(c->old, at, &old);
	read_rates(c->new, at, &new);
	c->loses_tier |= old.has_tier && !new.has_tier;
	for (size_t i = 0; has_tier(&new, at) && i < new.count; i++) {
		slice_copy(new.names[i], name, sizeof(name));
		c->has_increase |= effective(&new, name) >
		    effective(&old, name);
		if (!has_tier(&old, at) ||
		    effective(&new, name) >= rates_number(&old, name))
			put_rate(c, &new, i);
	}
	for (size_t i = 0; has_tier(&old, at) && i < old.count; i++) {
		const struct slice	 price = old.prices[i];
		const char		 unit = price.at[price.len - 1];

		slice_copy(old.names[i], name, sizeof(name));
		/* A line with only fees would claim to price the tier. */
		if (effective(&new, name) >= effective(&old, name) ||
		    (!has_tier(&new, at) && unit != 'M'))
			continue;
		put_rate(c, &old, i);
		pricelist_format(effective(&new, name) * units_per_price(unit),
		    now);
		if (c->decrease[0] == '\0')
			(void)snprintf(c->decrease, sizeof(c->decrease), "%.*s"
			    "%.32s=%.*s would be %s", conditions,
			    buf_text(&c->maxima) + line, name, (int)price.len,
			    price.at, now);
	}
}

static void
compare_at(struct comparison *c, const char *const at[AXES])
{
	const size_t start = buf_left(&c->maxima);

	buf_putc(&c->maxima, '\t');
	for (enum axis axis = 0; axis < AXES; axis++)
		if (at[axis][0] != '\0')
			buf_printf(&c->maxima, "%s=%s ", keys[axis], at[axis]);
	if (c->is_incomplete || buf_status(&c->maxima) != 0)
		return;

	const size_t rates = buf_left(&c->maxima);

	compare_rates(c, at, start + 1);
	if (buf_left(&c->maxima) == rates) {
		buf_truncate(&c->maxima, start);
		return;
	}
	buf_truncate(&c->maxima, buf_left(&c->maxima) - 1);
	buf_putc(&c->maxima, '\n');
}

static void
comparison_done(struct comparison *c)
{
	buf_done(&c->maxima);
}

/* The factor that begins a formula, which is the price of one unit. */
static double
unit_price(struct slice formula)
{
	char text[DECIMAL_MAX];

	slice_copy(slice_until(&formula, '*'), text, sizeof(text));
	return pricelist_number(text);
}

/* A line's conditions on the request, which precede its prices. */
static struct slice
conditions_of(struct slice line)
{
	struct slice rest = line, word;

	while ((word = slice_word(&rest)).len > 0 && word.at[0] == '/')
		continue;
	return (struct slice){ line.at, (size_t)(word.at - line.at) };
}

/* A catalog entry's price under a line's conditions, or else its highest. */
static double
unit_price_like(struct slice entry, struct slice like)
{
	(void)slice_line(&entry);

	double price = unit_price(pricelist_attribute(entry, "about"));

	while (entry.len > 0) {
		const struct slice line = slice_line(&entry);

		if (slice_equal(conditions_of(line), conditions_of(like)))
			price = unit_price(pricelist_attribute(line, "about"));
	}
	return price;
}

/* No formula gives the greater of two, so a decrease keeps the old entry. */
static void
compare_formulas(struct comparison *c)
{
	struct slice rest = c->new;

	c->has_increase = false;
	(void)slice_line(&rest);
	while (rest.len > 0 && c->decrease[0] == '\0') {
		const struct slice line = slice_line(&rest);
		const double old = unit_price_like(c->old, line);
		const double new =
		    unit_price(pricelist_attribute(line, "about"));

		if (new < old)
			(void)snprintf(c->decrease, sizeof(c->decrease),
			    "%g for a unit would be %g", old, new);
	}
}

/* Compares an entry with the one in use for a name. */
static void
compare(const struct filter *f, struct slice name, struct slice entry,
    struct comparison *c)
{
	char		 model[WORD_MAX];
	struct slice	 block;
	size_t		 total = 1;

	slice_copy(name, model, sizeof(model));
	model[1 + strcspn(model + 1, "*")] = '\0';
	*c = (struct comparison){ .new = entry, .old = listed_search(
	    f->imported, pricelist_name(f->block), model + (model[0] == '*'),
	    &block) };
	buf_init(&c->maxima, PRICELIST_MAX);
	for (enum axis axis = 0; axis < AXES; axis++) {
		c->counts[axis] = 1;
		collect_values(c, axis, c->old);
		collect_values(c, axis, c->new);
		total *= c->counts[axis];
	}
	for (size_t i = 0; c->old.at != NULL && i < total; i++) {
		const char	*at[AXES];
		size_t		 rest = i;

		for (int axis = AXES - 1; axis >= 0; axis--) {
			at[axis] = c->values[axis][rest % c->counts[axis]];
			rest /= c->counts[axis];
		}
		compare_at(c, at);
	}
	c->is_incomplete |= buf_status(&c->maxima) != 0;
	if (catalog_is_block(f->block) &&
	    pricelist_formula_kind(c->old) == FORMULA_ABOUT)
		compare_formulas(c);
	if (c->old.at != NULL && c->decrease[0] == '\0' && (c->is_incomplete ||
	    pricelist_formula_kind(c->old) > pricelist_formula_kind(c->new)))
		(void)strlcpy(c->decrease, "its prices cannot be compared",
		    sizeof(c->decrease));
}

static void
report(struct filter *f, struct slice name, const struct comparison *c)
{
	const struct slice	 vendor = pricelist_name(f->block);

	f->count++;
	(void)fprintf(f->report, "lower at %.*s: %.*s: %s\n", (int)vendor.len,
	    vendor.at, (int)name.len, name.at, c->decrease);
}

/* Leaves out each alias that has a dearer entry of its own. */
static void
put_names(struct filter *f, const struct comparison *first)
{
	struct slice entry = first->new, name;
	struct slice names = slice_line(&entry);

	buf_puts(f->out, "model");
	(void)slice_word(&names);
	while ((name = slice_word(&names)).len > 0) {
		SCOPED(comparison_done) struct comparison c = {};

		compare(f, name, first->new, &c);
		if (c.decrease[0] != '\0' && c.old.at != first->old.at)
			report(f, name, &c);
		else
			buf_printf(f->out, " %.*s", (int)name.len, name.at);
	}
	buf_putc(f->out, '\n');
}

static void
filter_entry(struct filter *f, struct slice entry)
{
	const bool was_imported = prices_namesake(prices_namesake(f->imported,
	    "vendor", f->block), "model", entry).at != NULL;
	SCOPED(comparison_done) struct comparison c = {};
	struct slice lines = entry;

	compare(f, pricelist_name(entry), entry, &c);
	if (c.decrease[0] != '\0')
		report(f, pricelist_name(entry), &c);
	if ((c.decrease[0] == '\0' && !c.loses_tier) ||
	    (c.has_increase && !c.is_incomplete)) {
		(void)slice_line(&lines);
		if (c.decrease[0] != '\0')
			lines = slice_of(buf_text(&c.maxima));
	} else if (was_imported) {
		/* Otherwise the merge would give an old entry today's date. */
		lines = c.old;
		(void)slice_line(&lines);
	} else {
		return;
	}
	put_names(f, &c);
	buf_put(f->out, lines.at, lines.len);
}

static void
filter_block(struct filter *f)
{
	const struct slice old = prices_namesake(f->imported, "vendor",
	    f->block);
	struct slice rest = f->block, entry = slice_line(&rest);

	buf_printf(f->out, "%.*s\n", (int)entry.len, entry.at);
	/* The merge drops a repeated shipped entry, so corrections stay. */
	while (buf_status(f->out) == 0 &&
	    pricelist_next(&rest, "model", &entry))
		if (prices_namesake(old, "model", entry).at != NULL ||
		    !slice_equal(prices_converted(f->block, entry), entry))
			filter_entry(f, entry);
}

int
decreases_remove(struct slice imported, struct slice source, FILE *stream,
    struct buf *out, size_t *ret_count)
{
	struct filter f = { .imported = imported, .report = stream,
	    .out = out };

	while (pricelist_next(&source, "vendor", &f.block))
		filter_block(&f);
	*ret_count = f.count;
	return buf_status(out);
}

/*
 * models_dev_cost.c - converts the cost of one model of models.dev.
 *
 * A cost has a "meter" for each modality and direction, such as video/output.
 * A meter has a price, and overrides of which the last that applies counts.
 * Multipliers apply to the whole cost.  Wherever we cannot tell whether one of
 * these applies, the higher price counts.
 */
#include "frontend/cli/prices/models_dev_cost.h"

#include <sys/param.h>

#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "provider/json.h"

/* A price below this would be written as 0. */
constexpr double price_min = 1e-9;
constexpr double price_max = 9000;
constexpr size_t line_max = 1024;

static const char *const modalities[] = { "text", "image", "audio", "video",
    NULL };

/* Negative if the value is no number, or is out of range. */
static double
number(struct jtext v)
{
	char text[DECIMAL_MAX];

	if (jtext_type(v) != JTEXT_NUMBER || v.len >= sizeof(text) ||
	    v.at[0] == '-')
		return -1;
	slice_copy((struct slice){ v.at, v.len }, text, sizeof(text));

	const double n = pricelist_number(text);

	return n <= price_max ? n : -1;
}

static bool
has_only(struct jtext object, const char *const *names)
{
	struct jtext_iter it;
	struct jtext key, v;

	for (jtext_iter_init(&it, object); jtext_iter_next(&it, &key, &v);)
		if (!json_is_among(key, names))
			return false;
	return jtext_type(object) == JTEXT_OBJECT;
}

static bool
is_list_or_absent(struct jtext v)
{
	return v.at == NULL || jtext_type(v) == JTEXT_ARRAY;
}

static bool
is_known_meter(struct jtext meter)
{
	static const char *const members[] = { "unit", "price", "cache",
	    "reasoning", "overrides", NULL };
	static const char *const changes[] = { "when", "price", "cache",
	    "reasoning", NULL };
	const struct jtext overrides = json_at(meter, "overrides");
	struct jtext_iter it;
	struct jtext v;

	for (jtext_iter_init(&it, overrides); jtext_iter_next(&it, NULL, &v);) {
		const struct jtext price = json_at(v, "price");

		if (!has_only(v, changes) ||
		    (price.at != NULL && number(price) < 0))
			return false;
	}
	return has_only(meter, members) && is_list_or_absent(overrides) &&
	    number(json_at(meter, "price")) >= 0;
}

static bool
is_known_modality(struct jtext modality)
{
	static const char *const directions[] = { "input", "output", NULL };
	struct jtext_iter it;
	struct jtext meter;

	jtext_iter_init(&it, modality);
	while (jtext_iter_next(&it, NULL, &meter))
		if (!is_known_meter(meter))
			return false;
	return has_only(modality, directions);
}

/* The greatest number in a factor, which may be a tree; negative if unsound. */
static double
greatest_factor(struct jtext factor)
{
	struct jtext_iter stack[JTEXT_DEPTH + 1];
	double most = 0;
	int depth = 0;

	do {
		if (jtext_type(factor) == JTEXT_OBJECT && depth <= JTEXT_DEPTH)
			jtext_iter_init(&stack[depth++], factor);
		else if (number(factor) < 0)
			return -1;
		else
			most = MAX(most, number(factor));
		while (depth > 0 &&
		    !jtext_iter_next(&stack[depth - 1], NULL, &factor))
			depth--;
	} while (depth > 0);
	return most;
}

bool
models_dev_is_known(struct jtext cost)
{
	static const char *const members[] = { "text", "image", "audio",
	    "video", "web_search", "multipliers", NULL };
	const struct jtext multipliers = json_at(cost, "multipliers");
	struct jtext_iter it;
	struct jtext key, v;

	for (jtext_iter_init(&it, cost); jtext_iter_next(&it, &key, &v);)
		if (json_is_among(key, modalities) && !is_known_modality(v))
			return false;
	for (jtext_iter_init(&it, multipliers); jtext_iter_next(&it, NULL, &v);)
		if (greatest_factor(json_at(v, "factor")) < 0)
			return false;
	return has_only(cost, members) && is_list_or_absent(multipliers);
}

/* The prompt size above which an override or multiplier applies, or -1. */
static int64_t
long_prompt(struct jtext rule)
{
	return MAX(json_count(json_at(rule, "when/context/gt")),
	    json_count(json_at(rule, "when/context/gte")) - 1);
}

/* Tiers are left out, so a request that names one has no listed price. */
static bool
may_apply(struct jtext rule, bool is_long)
{
	const struct jtext batch = json_at(rule, "when/batch/equals");

	return json_at(rule, "when/service_tier").at == NULL &&
	    (jtext_type(batch) != JTEXT_BOOL || batch.at[0] == 'f') &&
	    (is_long || long_prompt(rule) < 0);
}

/* Discounts are left out.  A region's surcharge would falsify most bills. */
static double
surcharge(struct jtext cost, bool is_long, bool is_billed)
{
	struct jtext_iter it;
	struct jtext v;
	double product = 1;

	jtext_iter_init(&it, json_at(cost, "multipliers"));
	while (jtext_iter_next(&it, NULL, &v) && product <= price_max)
		if (may_apply(v, is_long) &&
		    (!is_billed || json_at(v, "when/region").at == NULL))
			product *= MAX(1,
			    greatest_factor(json_at(v, "factor")));
	return product;
}

/* The highest value of a meter's member; negative if it has none. */
static double
highest(struct jtext meter, const char *member, bool is_long)
{
	double most = number(json_at(meter, member));
	struct jtext_iter it;
	struct jtext v;

	jtext_iter_init(&it, json_at(meter, "overrides"));
	while (jtext_iter_next(&it, NULL, &v))
		if (may_apply(v, is_long))
			most = MAX(most, number(json_at(v, member)));
	return most;
}

static bool
has_unit(struct jtext meter, struct slice unit)
{
	char name[DECIMAL_MAX];

	if (json_at(meter, "unit").at == NULL)
		return slice_is(unit, "token");
	slice_copy(unit, name, sizeof(name));
	return jtext_is(json_at(meter, "unit"), name);
}

static void
put_number(struct buf *out, double n)
{
	char text[DECIMAL_MAX];

	pricelist_format(n, text);
	buf_puts(out, text);
}

/* ---- tokens -------------------------------------------------------------- */

static const struct {
	const char *name, *meter, *member;
} token_rates[] = {
	{ "in", "text/input", "price" },
	{ "in_audio", "audio/input", "price" },
	{ "in_image", "image/input", "price" },
	{ "in_video", "video/input", "price" },
	{ "cached", "text/input", "cache/read" },
	{ "cached_audio", "audio/input", "cache/read" },
	{ "cached_image", "image/input", "cache/read" },
	{ "write", "text/input", "cache/write" },
	{ "write", "text/input", "cache/write/5m" },
	{ "write_1h", "text/input", "cache/write/1h" },
	{ "out_audio", "audio/output", "price" },
	{ "out_image", "image/output", "price" },
	{ "out_video", "video/output", "price" },
	{ "reasoning", "text/output", "reasoning" }
};

/* A model that writes no text has the rate of what it makes. */
static double
output_rate(struct jtext cost, bool is_long)
{
	double rate = -1;

	for (const char *const *m = modalities; *m != NULL && rate < price_min;
	    m++)
		rate = highest(json_at(json_at(cost, *m), "output"), "price",
		    is_long);
	return rate;
}

static void
put_token_rate(struct buf *out, const char *name, double rate)
{
	if (rate < price_min)
		return;
	buf_printf(out, "%s%s=", text_if(strcmp(name, "in") != 0, " "), name);
	put_number(out, rate);
	buf_puts(out, "/M");
}

static void
put_token_line(struct jtext cost, bool is_long, struct buf *out)
{
	const double factor = surcharge(cost, is_long, true);

	for (size_t i = 0; i < countof(token_rates); i++)
		put_token_rate(out, token_rates[i].name, factor * highest(
		    json_at(cost, token_rates[i].meter), token_rates[i].member,
		    is_long));
	put_token_rate(out, "out", factor * output_rate(cost, is_long));
	buf_putc(out, '\n');
}

static void
lower_to_threshold(struct jtext rules, int64_t *least)
{
	struct jtext_iter it;
	struct jtext v;

	for (jtext_iter_init(&it, rules); jtext_iter_next(&it, NULL, &v);)
		if (may_apply(v, true) && long_prompt(v) >= 0)
			*least = MIN(*least, long_prompt(v));
}

bool
models_dev_put_tokens(struct jtext cost, bool has_output, struct buf *out)
{
	int64_t above = INT64_MAX;

	for (size_t i = 0; i < 2 * (countof(modalities) - 1); i++) {
		const struct jtext meter = json_at(json_at(cost,
		    modalities[i / 2]), i % 2 == 0 ? "input" : "output");

		if (!has_unit(meter, slice_of("token")))
			return false;
		lower_to_threshold(json_at(meter, "overrides"), &above);
	}
	lower_to_threshold(json_at(cost, "multipliers"), &above);
	if (highest(json_at(cost, "text/input"), "price", false) < price_min ||
	    (has_output && output_rate(cost, false) < price_min))
		return false;
	buf_putc(out, '\t');
	put_token_line(cost, false, out);
	if (above != INT64_MAX) {
		buf_printf(out, "\tabove=%lld ", (long long)above);
		put_token_line(cost, true, out);
	}
	return true;
}

/* ---- seconds, pictures and characters ------------------------------------ */

struct units {
	struct slice rule;
	struct jtext meter;
	double factor;		/* of the surcharges */
	bool is_per_million;
	struct buf *out;
};

/* A choice cannot have a space, but one that begins with "~" ignores them. */
static bool
put_choice(struct jtext v, struct buf *out)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
	    "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:_- ";
	char text[DECIMAL_MAX] = "";

	json_copy(v, text, sizeof(text));
	if (v.len >= sizeof(text) || strspn(text, allowed) != strlen(text) ||
	    strspn(text, "- ") == strlen(text))
		return false;
	if (strchr(text, ' ') != NULL)
		buf_putc(out, '~');
	for (const char *c = text; *c != '\0'; c++)
		if (*c != ' ')
			buf_putc(out, *c);
	return true;
}

/* For a switch, the rule points to a member that is present if it is on. */
static bool
put_choices(struct jtext test, struct buf *out)
{
	const struct jtext equals = json_at(test, "equals");
	const struct jtext among = json_at(test, "in");
	struct jtext_iter it;
	struct jtext v;

	if (jtext_type(equals) == JTEXT_BOOL) {
		buf_putc(out, equals.at[0] == 't' ? '*' : '-');
		return true;
	}
	if (jtext_is_empty(among) || jtext_type(among) != JTEXT_ARRAY)
		return put_choice(equals, out);
	jtext_iter_init(&it, among);
	for (int n = 0; jtext_iter_next(&it, NULL, &v); n++) {
		buf_puts(out, text_if(n > 0, ","));
		if (!put_choice(v, out))
			return false;
	}
	return true;
}

static bool
put_test(struct slice rule, struct jtext key, struct jtext test,
    struct buf *out)
{
	char option[DECIMAL_MAX] = "";

	json_copy(key, option, sizeof(option));

	const struct slice pointer = pricelist_attribute(rule, option);

	if (pointer.len == 0 || pointer.at[0] != '/' || jtext_is(key, "size"))
		return false;
	buf_printf(out, "%.*s=", (int)pointer.len, pointer.at);
	if (!put_choices(test, out))
		return false;
	buf_putc(out, ' ');
	return true;
}

static bool
put_tests(struct slice rule, struct jtext tests, struct buf *out)
{
	struct jtext_iter it;
	struct jtext key, test;

	for (jtext_iter_init(&it, tests); jtext_iter_next(&it, &key, &test);)
		if (!put_test(rule, key, test, out))
			return false;
	return jtext_type(tests) == JTEXT_OBJECT;
}

/* Writes an override's conditions; false if the rule cannot express them. */
static bool
read_conditions(struct slice rule, struct jtext override, struct buf *ret)
{
	static const char *const only_all[] = { "all", NULL };
	const struct jtext when = json_at(override, "when");
	struct jtext_iter it;
	struct jtext tests;

	buf_reset(ret);
	if (!has_only(when, only_all))
		return put_tests(rule, when, ret) && buf_status(ret) == 0;
	jtext_iter_init(&it, json_at(when, "all"));
	while (jtext_iter_next(&it, NULL, &tests))
		if (!put_tests(rule, tests, ret))
			return false;
	return buf_left(ret) > 0 && buf_status(ret) == 0;
}

static bool
put_unit_line(const struct units *u, const char *conditions, double price)
{
	const struct slice usage = pricelist_attribute(u->rule, "usage");
	const struct slice size = pricelist_attribute(u->rule, "size");
	const double each = price * u->factor / (u->is_per_million ? 1e6 : 1);

	buf_printf(u->out, "\t%s", conditions);
	if (usage.at != NULL) {
		buf_printf(u->out, "%.*s=", (int)usage.len, usage.at);
		put_number(u->out, price * u->factor);
		buf_puts(u->out, u->is_per_million ? "/M " : " ");
	}
	buf_puts(u->out, "about=");
	put_number(u->out, each);
	buf_printf(u->out, "*%.*s\n", (int)size.len, size.at);
	return each >= price_min;
}

/*
 * Adds "POINTER=* " for each option that these conditions compare with a value.
 * A request that leaves such an option out gets the vendor's default, which
 * need not be the one that has the base price.
 */
static void
require_options(const char *conditions, struct buf *stated)
{
	struct slice rest = slice_of(conditions), choices;

	while ((choices = slice_word(&rest)).len > 0) {
		const struct slice pointer = slice_until(&choices, '=');
		char key[line_max];

		slice_copy(pointer, key, sizeof(key));
		if (!slice_is(choices, "*") && !slice_is(choices, "-") &&
		    pricelist_attribute(slice_of(buf_text(stated)), key).at ==
		    NULL)
			buf_printf(stated, "%s=* ", key);
	}
}

/* Appends the lines that lower the highest price for certain requests. */
static bool
put_cheaper_lines(const struct units *u)
{
	const struct jtext overrides = json_at(u->meter, "overrides");
	SCOPED_BUF struct buf conditions = { .max = line_max };
	SCOPED_BUF struct buf stated = { .max = line_max };
	struct jtext_iter it;
	struct jtext v;
	/* An override that the rule cannot express may apply to any line. */
	double least = 0;

	for (jtext_iter_init(&it, overrides); jtext_iter_next(&it, NULL, &v);) {
		if (!may_apply(v, true))
			continue;
		if (read_conditions(u->rule, v, &conditions))
			require_options(buf_text(&conditions), &stated);
		else
			least = MAX(least, number(json_at(v, "price")));
	}

	const double base = MAX(least, number(json_at(u->meter, "price")));

	if (buf_status(&stated) != 0 || (buf_left(&stated) > 0 &&
	    !put_unit_line(u, buf_text(&stated), base)))
		return false;
	for (jtext_iter_init(&it, overrides); jtext_iter_next(&it, NULL, &v);) {
		const double price = number(json_at(v, "price"));

		if (price >= 0 && may_apply(v, true) &&
		    read_conditions(u->rule, v, &conditions) &&
		    !put_unit_line(u, buf_text(&conditions),
		    MAX(least, price)))
			return false;
	}
	return true;
}

bool
models_dev_put_units(struct jtext cost, struct slice rule, bool is_billed,
    struct buf *out)
{
	const struct slice unit = pricelist_attribute(rule, "unit");
	const bool is_by_text = slice_is(unit, "character");
	char type[DECIMAL_MAX];

	slice_copy(pricelist_attribute(rule, "type"), type, sizeof(type));

	struct units u = { .rule = rule, .out = out,
	    .meter = json_at(json_at(cost, type), "output"),
	    .factor = surcharge(cost, true, is_billed),
	    .is_per_million = is_by_text || slice_is(unit, "token") };

	if (is_by_text && highest(json_at(cost, "audio/output"), "price",
	    true) > 0)
		return false;
	if (is_by_text)
		u.meter = json_at(cost, "text/input");
	if (!has_unit(u.meter, unit) ||
	    !put_unit_line(&u, "", highest(u.meter, "price", true)))
		return false;
	return !is_billed || put_cheaper_lines(&u);
}

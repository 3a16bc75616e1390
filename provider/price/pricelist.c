/*
 * pricelist.c - finds models and their rates in a price list; see pricelist.h.
 */
#include "provider/price/pricelist.h"

#include <sys/param.h>

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/num.h"
#include "provider/parts.h"
#include "provider/price/usage.h"

struct slice
slice_of(const char *text)
{
	return (struct slice){ text, strlen(text_or_empty(text)) };
}

bool
slice_equal(struct slice a, struct slice b)
{
	return a.at != NULL && b.at != NULL && a.len == b.len &&
	    memcmp(a.at, b.at, a.len) == 0;
}

bool
slice_is(struct slice s, const char *text)
{
	return slice_equal(s, slice_of(text));
}

void
slice_copy(struct slice s, char *ret, size_t size)
{
	(void)snprintf(ret, size, "%.*s", (int)s.len, text_or_empty(s.at));
}

static struct slice
take(struct slice *rest, size_t len)
{
	const struct slice	 front = { rest->at, len };

	if (len > 0)
		*rest = (struct slice){ rest->at + len, rest->len - len };
	return front;
}

struct slice
slice_until(struct slice *rest, char separator)
{
	const char *end = memchr(text_or_empty(rest->at), separator, rest->len);

	if (end == NULL)
		return take(rest, rest->len);

	const struct slice front = take(rest, (size_t)(end - rest->at));

	(void)take(rest, 1);
	return front;
}

struct slice
slice_line(struct slice *rest)
{
	return slice_until(rest, '\n');
}

struct slice
slice_word(struct slice *rest)
{
	size_t	 len = 0;

	while (rest->len > 0 && (unsigned char)rest->at[0] <= ' ')
		(void)take(rest, 1);
	while (len < rest->len && (unsigned char)rest->at[len] > ' ')
		len++;
	return take(rest, len);
}

/* Advances to the next line whose first word is keyword. */
static void
seek(struct slice *rest, const char *keyword)
{
	const size_t	 len = strlen(keyword);
	struct slice	 next, line;

	for (next = *rest; next.len > 0; *rest = next) {
		line = slice_line(&next);
		while (line.len > 0 && (*line.at == ' ' || *line.at == '\t'))
			(void)take(&line, 1);
		if (line.len > len && *line.at == *keyword &&
		    slice_is(slice_word(&line), keyword))
			return;
	}
}

bool
pricelist_next(struct slice *rest, const char *keyword, struct slice *ret)
{
	seek(rest, keyword);
	if (rest->len == 0)
		return false;
	*ret = *rest;
	(void)slice_line(rest);
	seek(rest, keyword);
	ret->len -= rest->len;
	return true;
}

struct slice
pricelist_name(struct slice block)
{
	(void)slice_word(&block);
	return slice_word(&block);
}

struct slice
pricelist_attribute(struct slice block, const char *key)
{
	struct slice	 line = slice_line(&block), word;

	while ((word = slice_word(&line)).len > 0)
		if (slice_is(slice_until(&word, '='), key))
			return word;
	return (struct slice){ 0 };
}

/* '9' in form stands for any digit. */
static bool
has_form(struct slice s, const char *form)
{
	if (s.len != strlen(form))
		return false;
	for (size_t i = 0; i < s.len; i++) {
		if (form[i] == '9' && isdigit((unsigned char)s.at[i]))
			continue;
		if (s.at[i] != form[i])
			return false;
	}
	return true;
}

/* "-preview-05-20" and "-v1:0" are versions; "-mini" and "-5" are models. */
static bool
is_version(const char *suffix)
{
	struct slice	 word;

	for (; *suffix != '\0' && *suffix != ':'; suffix += word.len) {
		suffix += strspn(suffix, "-@");
		word = (struct slice){ suffix, strcspn(suffix, "-@:") };
		if (!slice_is(word, "latest") && !slice_is(word, "preview") &&
		    !slice_is(word, "exp") && !has_form(word, "v9") &&
		    (word.len < 2 || strspn(suffix, "0123456789") < word.len))
			return false;
	}
	return true;
}

static enum name_match
match_start(struct slice name, bool has_versions, const char *model)
{
	if (strncasecmp(model, name.at, name.len) != 0)
		return NAME_OTHER;
	model += name.len;
	if (*model == '\0')
		return NAME_EXACT;
	if (has_versions && is_version(model))
		return NAME_VERSION;
	if (*model != '-' && *model != '@')
		return NAME_OTHER;
	if (has_form(slice_of(model + 1), "2099-99-99") ||
	    has_form(slice_of(model + 1), "20999999"))
		return NAME_DATED;
	return NAME_OTHER;
}

enum name_match
pricelist_match(struct slice name, const char *model)
{
	const bool	 has_prefixes = name.len > 1 && name.at[0] == '*';
	const bool	 has_versions = name.len > 2 &&
			    name.at[name.len - 1] == '*';
	enum name_match	 match;

	if (name.len == 0 || model == NULL)
		return NAME_OTHER;
	if (slice_is(name, "*"))
		return NAME_DATED;
	(void)take(&name, has_prefixes);
	name.len -= has_versions;
	if ((match = match_start(name, has_versions, model)) != NAME_OTHER)
		return match;
	while (has_prefixes && (model = strpbrk(model, "./")) != NULL)
		if (match_start(name, has_versions, ++model) != NAME_OTHER)
			return NAME_DATED;
	return NAME_OTHER;
}

void
pricelist_find(struct slice text, const char *model, enum name_match *best,
    struct slice *ret)
{
	struct slice	 block, rest, names, name;
	enum name_match	 match;

	while (*best != NAME_EXACT && pricelist_next(&text, "model", &block)) {
		rest = block;
		names = slice_line(&rest);
		(void)slice_word(&names);
		while ((name = slice_word(&names)).len > 0)
			if ((match = pricelist_match(name, model)) > *best) {
				*best = match;
				*ret = block;
			}
	}
}

struct slice
pricelist_shipped_entry(const char *vendor, struct slice model)
{
	char	 name[256];

	slice_copy(model, name, sizeof(name));
	return pricelist_find_shipped(vendor, name, NAME_VERSION);
}

static bool
read_price(struct slice text, char ret[DECIMAL_MAX])
{
	const char *scale = "1";
	char number[DECIMAL_MAX];

	slice_copy(slice_until(&text, '/'), number, sizeof(number));
	if (slice_is(text, "M"))
		scale = "0.000001";
	else if (slice_is(text, "K"))
		scale = "0.001";
	else if (text.len > 0)
		return false;
	return number[0] != '-' && num_decimal_check(number) == 0 &&
	    num_decimal_mul(number, scale, ret, DECIMAL_MAX) == 0;
}

static long
minute_of(const char *text)
{
	return (text[0] - '0') * 600L + (text[1] - '0') * 60L +
	    (text[3] - '0') * 10L + (text[4] - '0');
}

static enum formula_kind
formula_kind(struct slice key)
{
	if (slice_is(key, "cost"))
		return FORMULA_COST;
	if (slice_is(key, "bound"))
		return FORMULA_BOUND;
	if (slice_is(key, "most"))
		return FORMULA_MOST;
	if (slice_is(key, "about"))
		return FORMULA_ABOUT;
	return FORMULA_NONE;
}

enum formula_kind
pricelist_formula_kind(struct slice model)
{
	enum formula_kind	 kind, best = FORMULA_NONE;
	struct slice		 word;

	while ((word = slice_word(&model)).len > 0) {
		kind = formula_kind(slice_until(&word, '='));
		if (word.len > 0 && kind > best)
			best = kind;
	}
	return best;
}

bool
pricelist_has_rate(struct slice model, const char *name)
{
	struct slice	 word;

	while ((word = slice_word(&model)).len > 0)
		if (slice_is(slice_until(&word, '='), name) && word.len > 0)
			return true;
	return false;
}

/* A member's value without its quotes; empty if it has none. */
static struct jtext
stated_value(struct jtext object, const char *path)
{
	struct jtext	 v = json_at(object, path);

	if (jtext_type(v) == JTEXT_STRING)
		v = (struct jtext){ v.at + 1, v.len - 2 };
	else if (jtext_type(v) <= JTEXT_NULL ||
	    (jtext_type(v) == JTEXT_ARRAY && jtext_is_empty(v)))
		v.len = 0;
	return v;
}

/* A condition cannot contain a space, so those in the value are skipped. */
static bool
has_text_at(struct jtext v, size_t at, const char *text, size_t len)
{
	size_t	 matched = 0;

	for (size_t i = at; i < v.len && matched < len; i++) {
		if (strncasecmp(v.at + i, text + matched, 1) == 0)
			matched++;
		else if (v.at[i] != ' ' || matched == 0)
			return false;
	}
	return matched == len;
}

static bool
has_substring(struct jtext v, const char *text, size_t len)
{
	for (size_t i = 0; i + len <= v.len; i++)
		if (has_text_at(v, i, text, len))
			return true;
	return false;
}

/* "-" is no value, "*" is any, and "~TEXT" is one that contains TEXT. */
static bool
fits_choice(struct jtext v, struct slice choice)
{
	if (v.len == 0)
		return slice_is(choice, "-");
	if (slice_is(choice, "*"))
		return true;
	if (choice.len == v.len && strncasecmp(choice.at, v.at, v.len) == 0)
		return true;
	return choice.len > 1 && choice.at[0] == '~' &&
	    has_substring(v, choice.at + 1, choice.len - 1);
}

static bool
is_chosen(struct jtext v, struct slice choices)
{
	struct slice	 choice;

	while ((choice = slice_until(&choices, ',')).len > 0)
		if (fits_choice(v, choice))
			return true;
	return false;
}

/* One element's value suffices.  "-" holds only if no element has any. */
static bool
elements_match(struct jtext array, const char *path, struct slice choices)
{
	struct jtext_iter	 it;
	struct jtext		 element, v;
	bool			 has_value = false;

	jtext_iter_init(&it, array);
	while (!it.is_object && jtext_iter_next(&it, NULL, &element)) {
		v = stated_value(element, path);
		if (v.len > 0 && is_chosen(v, choices))
			return true;
		has_value |= v.len > 0;
	}
	return !has_value && is_chosen((struct jtext){ "", 0 }, choices);
}

/* One segment of the pointer may be "*", for the elements of an array. */
static bool
input_matches(struct jtext input, struct slice pointer, struct slice choices)
{
	char	 path[256], *star;

	slice_copy(pointer, path, sizeof(path));
	star = strstr(path + 1, "/*/");
	if (star == NULL)
		return is_chosen(stated_value(input, path + 1), choices);
	*star = '\0';
	return elements_match(json_at(input, path + 1), star + 3, choices);
}

/* retirement.c reads the notes. */
enum term { TERM_BAD, TERM_RATE, TERM_NOTE, TERM_HOLDS, TERM_FAILS };

static enum term
read_term(struct slice key, struct slice value, const struct rate_query *q)
{
	char	 text[DECIMAL_MAX];
	int64_t	 n;
	bool	 holds;

	if (key.len == 0 || value.len == 0)
		return TERM_BAD;
	if (key.at[0] == '/')
		return input_matches(q->input, key, value) ? TERM_HOLDS :
		    TERM_FAILS;
	if (formula_kind(key) != FORMULA_NONE)
		return TERM_RATE;
	if (slice_is(key, "successor"))
		return TERM_NOTE;
	if (value.len >= sizeof(text))
		return TERM_BAD;
	memcpy(text, value.at, value.len);
	text[value.len] = '\0';
	if (slice_is(key, "ends")) {
		if (!has_form(value, "9999-99-99") || day_parse(text, &n) != 0)
			return TERM_BAD;
		return TERM_NOTE;
	}
	if (slice_is(key, "tier")) {
		holds = strcasecmp(text, q->tier) == 0;
	} else if (slice_is(key, "from")) {
		if (day_parse(text, &n) != 0)
			return TERM_BAD;
		holds = q->time_s / 86400 >= n;
	} else if (slice_is(key, "above")) {
		if (num_parse_i64(text, 0, INT64_MAX, &n) != 0)
			return TERM_BAD;
		holds = q->input_tokens > n;
	} else if (slice_is(key, "hours")) {
		if (!has_form(value, "99:99-99:99"))
			return TERM_BAD;
		n = 1440 - minute_of(text);
		holds = (q->time_s / 60 + n) % 1440 <
		    (minute_of(text + 6) + n) % 1440;
	} else if (slice_is(key, "days")) {
		if (!has_form(value, "9-9"))
			return TERM_BAD;
		/* Monday is 1; the epoch was a Thursday. */
		n = '1' + (q->time_s / 86400 + 3) % 7;
		holds = n >= text[0] && n <= text[2];
	} else {
		return TERM_RATE;
	}
	return holds ? TERM_HOLDS : TERM_FAILS;
}

static void
rates_set(struct rates *r, struct slice name, struct slice price)
{
	size_t	 i = 0;

	if (formula_kind(name) == FORMULA_MOST) {
		r->most = price;
		return;
	}
	if (formula_kind(name) != FORMULA_NONE) {
		r->formula = price;
		r->formula_kind = formula_kind(name);
		return;
	}
	while (i < r->count && !slice_equal(r->names[i], name))
		i++;
	if (i == RATES_MAX)
		return;
	r->names[i] = name;
	r->prices[i] = price;
	r->count += i == r->count;
}

/* A condition on the request amends the rates; other lines replace them. */
void
rates_apply_line(struct slice line, const struct rate_query *q, struct rates *r)
{
	struct slice	 key, value;
	enum term	 term;
	bool		 amends = false, has_tier = false;

	while ((value = slice_word(&line)).len > 0 && *value.at != '#') {
		key = slice_until(&value, '=');
		if ((term = read_term(key, value, q)) == TERM_HOLDS) {
			has_tier |= slice_is(key, "tier");
			amends |= has_tier || slice_is(key, "above") ||
			    key.at[0] == '/';
			continue;
		}
		if (term == TERM_NOTE)
			continue;
		if (term != TERM_RATE)
			return;
		if (!amends)
			*r = (struct rates){ 0 };
		amends = true;
		r->has_tier |= has_tier;
		rates_set(r, key, value);
	}
}

void
pricelist_rates(struct slice model, const struct rate_query *q,
    struct rates *ret)
{
	*ret = (struct rates){ 0 };
	(void)slice_line(&model);
	while (model.len > 0)
		rates_apply_line(slice_line(&model), q, ret);
}

bool
rates_cover(const struct rates *r, const struct rate_query *q)
{
	static const char *const standard[] = { "", "default", "standard",
	    "auto", "standard_only", "on_demand", "unspecified", NULL };
	const char *const	*name = standard;

	while (*name != NULL && strcasecmp(*name, q->tier) != 0)
		name++;
	return *name != NULL || r->has_tier;
}

bool
rates_bound(const struct rates *r, const struct rate_query *q)
{
	return rates_cover(r, q) || strcmp(q->tier, "flex") == 0 ||
	    strcmp(q->tier, "batch") == 0;
}

bool
rates_get(const struct rates *r, const char *name, char ret[DECIMAL_MAX])
{
	size_t	 i;

	for (i = 0; i < r->count; i++)
		if (slice_is(r->names[i], name))
			return read_price(r->prices[i], ret);
	return false;
}

double
pricelist_number(const char *text)
{
	int64_t	 n;

	if (decimal_to_i64(text, "1000000000000000", &n) == 0)
		return (double)n / 1e15;
	if (decimal_to_i64(text, "1", &n) == 0)
		return (double)n;
	return 1e19;
}

double
rates_number(const struct rates *r, const char *name)
{
	char	 text[DECIMAL_MAX];

	if (!rates_get(r, name, text))
		return -1;
	return pricelist_number(text);
}

void
pricelist_format(double value, char ret[DECIMAL_MAX])
{
	int	 len = snprintf(ret, DECIMAL_MAX, "%.9f", MIN(value, 1e9));

	while (ret[len - 1] == '0')
		len--;
	ret[len - (ret[len - 1] == '.')] = '\0';
}

static bool
is_rate_line(struct slice line)
{
	const struct rate_query any = { .tier = "" };
	struct slice value;
	size_t count = 0;

	while ((value = slice_word(&line)).len > 0 && *value.at != '#') {
		const struct slice key = slice_until(&value, '=');
		const enum term term = read_term(key, value, &any);
		char price[DECIMAL_MAX];

		if (formula_kind(key) != FORMULA_NONE) {
			if (formula_value(value, any.input, price) == PO_EINVAL)
				return false;
		} else if (term == TERM_RATE) {
			if (!read_price(value, price))
				return false;
		} else if (term == TERM_BAD || (term != TERM_NOTE && count > 0))
			return false;
		count += term == TERM_RATE || term == TERM_NOTE;
	}
	return count > 0 && count <= RATES_MAX;
}

int
pricelist_check(struct slice text)
{
	struct slice	 line, rest, word;
	bool		 has_model = false, is_good;
	int		 n;

	for (n = 1; text.len > 0; n++) {
		rest = line = slice_line(&text);
		if ((word = slice_word(&rest)).len == 0 || *word.at == '#')
			continue;
		if (slice_is(word, "vendor")) {
			has_model = false;
			is_good = has_form(pricelist_attribute(line, "date"),
			    "9999-99-99");
		} else if (slice_is(word, "model")) {
			is_good = has_model = slice_word(&rest).len > 0;
		} else {
			is_good = has_model && is_rate_line(line);
		}
		if (!is_good)
			return n;
	}
	return 0;
}

/*
 * formula.c - evaluates sums of products of a request's members, such as
 * "0.002+0.05*length:/text".  payonce.formula() is the same in SQL.
 */
#include <sys/param.h>

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/err.h"
#include "common/num.h"
#include "provider/forward.h"
#include "provider/price/usage.h"

enum { FORMULA_MAX = 512, MEGAPIXEL = 1 << 20 };

/* The size of the file that a large call's input omits here, or 0. */
static int64_t
omitted_bytes(struct jtext v)
{
	if (!jtext_starts(v, "data:"))
		return 0;

	const char *mark = memmem(v.at, v.len, FORWARD_OMITTED,
	    strlen(FORWARD_OMITTED));

	if (mark == NULL)
		return 0;

	const char *at = memrchr(v.at, '[', (size_t)(mark - v.at));

	if (at == NULL)
		return 0;
	at++;
	return num_take(&at);
}

/* An omitted file counts as its base64 would. */
static int64_t
length(struct jtext v)
{
	const int64_t omitted = omitted_bytes(v);
	int64_t n = (int64_t)v.len - 2;

	if (omitted > 0 && omitted <= INT32_MAX)
		n += omitted / 3 * 4;
	return n;
}

/* Of {"width": 1024, "height": 768}, "1024x768" or a fal preset, rounded up. */
static int64_t
megapixels(struct jtext v)
{
	int64_t	 w = json_count(json_at(v, "width"));
	int64_t	 h = json_count(json_at(v, "height"));
	char	 text[DECIMAL_MAX] = "", *rest = text;

	if (jtext_is(v, "square") || jtext_is(v, "square_hd") ||
	    jtext_starts(v, "portrait_") || jtext_starts(v, "landscape_"))
		return 1;
	json_copy(v, text, sizeof(text));
	if (num_parse_i64(strsep(&rest, "x*"), 1, MEGAPIXEL, &w) == 0 &&
	    (rest == NULL || num_parse_i64(rest, 1, MEGAPIXEL, &h) != 0))
		return -1;
	if (w <= 0 || h <= 0 || w > MEGAPIXEL || h > MEGAPIXEL)
		return -1;
	return (w * h + MEGAPIXEL - 1) / MEGAPIXEL;
}

/* Of 8, "8" or "8s". */
static int64_t
quantity(struct jtext v)
{
	if (jtext_type(v) == JTEXT_STRING && v.len > 3 &&
	    v.at[v.len - 2] == 's')
		v = (struct jtext){ v.at + 1, v.len - 3 };
	return json_count(v);
}

/* Code points: continuation bytes and low surrogates do not count. */
static int64_t
characters(struct jtext v)
{
	int64_t	 n = 0;
	size_t	 i;

	for (i = 1; jtext_type(v) == JTEXT_STRING && i + 1 < v.len; i++) {
		n += ((unsigned char)v.at[i] & 0xc0) != 0x80;
		if (v.at[i] != '\\')
			continue;
		if (v.at[++i] == 'u') {
			n -= (v.at[i + 1] | 0x20) == 'd' &&
			    (v.at[i + 2] | 0x20) >= 'c';
			i += 4;
		}
	}
	return n;
}

/* Of a list, such as the turns of a dialogue, each member "text" counts. */
static int64_t
all_characters(struct jtext v)
{
	struct jtext_iter	 it;
	struct jtext		 element;
	int64_t			 n = 0;

	if (jtext_type(v) != JTEXT_ARRAY)
		return characters(v);
	jtext_iter_init(&it, v);
	while (jtext_iter_next(&it, NULL, &element))
		n += characters(jtext_child(element, "text"));
	return n;
}

/* Of the parts of a song.  Each has a duration, or a range of another song. */
static int64_t
milliseconds(struct jtext v)
{
	struct jtext_iter it;
	struct jtext part;
	int64_t sum = 0;

	jtext_iter_init(&it, v);
	while (!it.is_object && jtext_iter_next(&it, NULL, &part)) {
		int64_t n = json_count(jtext_child(part, "duration_ms"));

		if (n < 0)
			n = json_count(json_at(part, "range/end_ms")) - MAX(0,
			    json_count(json_at(part, "range/start_ms")));
		if (n <= 0 || n > INT32_MAX)
			return -1;
		sum += n;
	}
	return sum;
}

/* Whether a value leaves the length to the model: -1, -1.0 or "auto". */
static bool
is_auto(struct jtext v)
{
	size_t	 len;

	if (jtext_type(v) == JTEXT_STRING)
		v = (struct jtext){ v.at + 1, v.len - 2 };
	if (v.len == 4 && strncasecmp(v.at, "auto", 4) == 0)
		return true;
	if (v.len < 2 || memcmp(v.at, "-1", 2) != 0)
		return false;
	len = v.len;
	while (v.at[len - 1] == '0')
		len--;
	return v.len == 2 || (len == 3 && v.at[2] == '.');
}

static bool
is_amount(const char *text)
{
	return text[0] != '-' && num_decimal_check(text) == 0;
}

/* NUMBER, [UNIT:]/POINTER[|DEFAULT], or /POINTER|DEFAULT|MAXIMUM. */
struct factor {
	const char	*name;
	const char	*path;		/* within name; NULL for a number */
	const char	*fallback;	/* for an absent member, or NULL */
	const char	*maximum;	/* for an is_auto() member, or NULL */
};

static bool
factor_split(char *text, struct factor *f)
{
	f->name = strsep(&text, "|");
	f->path = strchr(f->name, '/');
	f->fallback = strsep(&text, "|");
	f->maximum = text;
	if (strchr(f->name, ' ') != NULL)
		return false;
	if (f->path == NULL)
		return f->fallback == NULL && is_amount(f->name);
	if (f->maximum == NULL)
		return f->fallback == NULL || is_amount(f->fallback);
	if (f->path != f->name || !is_amount(f->maximum))
		return false;
	return strcmp(f->fallback, "auto") == 0 || is_amount(f->fallback);
}

static bool
factor_is_at_maximum(const struct factor *f, struct jtext v)
{
	if (f->maximum == NULL)
		return false;
	if (jtext_type(v) <= JTEXT_NULL)
		return strcmp(f->fallback, "auto") == 0;
	return is_auto(v);
}

static int
factor_value(char *text, struct jtext input, bool allows_maximum,
    char ret[DECIMAL_MAX])
{
	struct factor	 f;
	struct jtext	 v;
	int64_t		 n;

	if (!factor_split(text, &f))
		return PO_EINVAL;
	if (f.path == NULL)
		return num_decimal_mul(f.name, "1", ret, DECIMAL_MAX);
	v = json_at(input, f.path + 1);
	if (f.path == f.name)
		n = quantity(v);
	else if (strncmp(f.name, "length:/", 8) == 0)
		n = length(v);
	else if (strncmp(f.name, "characters:/", 12) == 0)
		n = all_characters(v);
	else if (strncmp(f.name, "megapixels:/", 12) == 0)
		n = megapixels(v);
	else if (strncmp(f.name, "milliseconds:/", 14) == 0)
		n = milliseconds(v);
	else
		return PO_EINVAL;
	if (factor_is_at_maximum(&f, v)) {
		if (!allows_maximum)
			return PO_ENOENT;
		return num_decimal_mul(f.maximum, "1", ret, DECIMAL_MAX);
	}
	if (jtext_type(v) <= JTEXT_NULL && f.fallback != NULL)
		return num_decimal_mul(f.fallback, "1", ret, DECIMAL_MAX);
	(void)snprintf(ret, DECIMAL_MAX, "%lld", (long long)n);
	return n > 0 ? 0 : PO_ENOENT;
}

static int
evaluate(struct slice formula, struct jtext input, bool allows_maximum,
    char ret[DECIMAL_MAX])
{
	char	 text[FORMULA_MAX], *terms = text, *factors;
	char	 sum[DECIMAL_MAX] = "0", value[DECIMAL_MAX];
	bool	 is_known = true;
	int	 rc;

	if (formula.len == 0 || formula.len >= sizeof(text))
		return PO_EINVAL;
	(void)snprintf(text, sizeof(text), "%.*s", (int)formula.len,
	    formula.at);
	while ((factors = strsep(&terms, "+")) != NULL) {
		char	 product[DECIMAL_MAX] = "1";

		while (factors != NULL) {
			rc = factor_value(strsep(&factors, "*"), input,
			    allows_maximum, value);
			if (rc == PO_EINVAL)
				return rc;
			is_known = is_known && rc == 0 && num_decimal_mul(
			    product, value, product, DECIMAL_MAX) == 0;
		}
		is_known = is_known && decimal_add_times(sum, 1, product) == 0;
	}
	if (!is_known)
		return PO_ENOENT;
	memcpy(ret, sum, DECIMAL_MAX);
	return 0;
}

int
formula_value(struct slice formula, struct jtext input, char ret[DECIMAL_MAX])
{
	return evaluate(formula, input, true, ret);
}

int
formula_exact_value(struct slice formula, struct jtext input,
    char ret[DECIMAL_MAX])
{
	return evaluate(formula, input, false, ret);
}

/* The length of a link says nothing about its file. */
static bool
factor_is_measured(const struct factor *f, struct jtext input)
{
	struct jtext	 v;

	if (strncmp(f->name, "length:/", 8) != 0 &&
	    strncmp(f->name, "characters:/", 12) != 0)
		return false;
	v = json_at(input, f->path + 1);
	return jtext_type(v) == JTEXT_STRING && !jtext_starts(v, "http");
}

bool
formula_is_measured(struct slice formula, struct jtext input)
{
	char		 text[FORMULA_MAX], *factors = text;
	struct factor	 f;

	slice_copy(formula, text, sizeof(text));
	while (factors != NULL)
		if (factor_split(strsep(&factors, "+*"), &f) &&
		    factor_is_measured(&f, input))
			return true;
	return false;
}

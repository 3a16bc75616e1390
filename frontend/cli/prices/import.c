/*
 * import.c - reads the JSON of genai-prices and of fal's pricing API.
 */
#include "frontend/cli/prices/import.h"

#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/num.h"
#include "provider/price/usage.h"
#include "provider/price/user_rates.h"

enum { WORD_MAX = 256, VARIANTS_MAX = 64 };

static const struct unit {
	const char	*theirs, *ours, *per, *factor;
} units[] = {
	{ "input_mtok", "in", "/M", "1" },
	{ "input_audio_mtok", "in_audio", "/M", "1" },
	{ "input_image_mtok", "in_image", "/M", "1" },
	{ "input_video_mtok", "in_video", "/M", "1" },
	{ "cache_read_mtok", "cached", "/M", "1" },
	{ "cache_audio_read_mtok", "cached_audio", "/M", "1" },
	{ "cache_image_read_mtok", "cached_image", "/M", "1" },
	{ "cache_video_read_mtok", "cached_video", "/M", "1" },
	{ "cache_write_mtok", "write", "/M", "1" },
	{ "cache_write_1h_mtok", "write_1h", "/M", "1" },
	{ "output_mtok", "out", "/M", "1" },
	{ "output_audio_mtok", "out_audio", "/M", "1" },
	{ "output_image_mtok", "out_image", "/M", "1" },
	{ "output_video_mtok", "out_video", "/M", "1" },
	{ "output_reasoning_mtok", "reasoning", "/M", "1" },
	{ "output_citation_mtok", "citations", "/M", "1" },
	{ "web_searches_kcount", "searches", "/K", "1" },
	{ "storage_searches_kcount", "file_searches", "/K", "1" },
	{ "requests_kcount", "requests", "/K", "1" },
	{ "audio_hours", "seconds", "", "0.00027777777778" },
	{ NULL, NULL, NULL, NULL }
};

__attribute__((format(printf, 2, 3))) static void
put(struct import *im, const char *format, ...)
{
	char	 text[4 * WORD_MAX];
	va_list	 ap;

	va_start(ap, format);
	(void)vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	if (im->rc == 0)
		im->rc = buf_puts(&im->list, text);
}

static bool
read_word(struct jtext object, const char *path, char ret[WORD_MAX])
{
	ret[0] = '\0';
	json_copy(json_at(object, path), ret, WORD_MAX);
	return ret[0] != '\0' && strpbrk(ret, " \\*#") == NULL;
}

/* Copies a regular expression's literal start; returns the remainder. */
static const char *
literal_of(const char *re, char ret[WORD_MAX])
{
	size_t	 n = 0;

	for (re += *re == '^'; *re != '\0'; re++) {
		if (re[0] == '\\' && re[1] == '\\' && re[2] == '.')
			re += 2;
		else if (strchr("\\.[(*+?{|$ #", *re) != NULL)
			break;
		ret[n++] = *re;
	}
	ret[n] = '\0';
	return re;
}

/* The sources hold binary floats; ten decimals drop their rounding noise. */
static void
put_price(struct import *im, const struct unit *u, struct jtext v)
{
	char	 text[DECIMAL_MAX] = "";
	int	 len;

	if (v.at != NULL && v.len < sizeof(text))
		memcpy(text, v.at, v.len);
	json_copy(v, text, sizeof(text));
	if (text[0] == '-' ||
	    num_decimal_mul(text, u->factor, text, sizeof(text)) != 0 ||
	    num_decimal_add(text, "0.000000000051", text, sizeof(text)) != 0 ||
	    strchr(text, '.') == NULL) {
		im->rc = PO_ERANGE;
		return;
	}
	len = (int)strnlen(text, strcspn(text, ".") + 11);
	while (len > 1 && text[len - 1] == '0')
		len--;
	if (len > 1 && text[len - 1] == '.')
		len--;
	put(im, "%s=%.*s%s", u->ours, len, text, u->per);
}

static void
put_alias(struct import *im, const char *id, struct jtext rule)
{
	char		 name[WORD_MAX], re[WORD_MAX] = "";
	const char	*rest;

	if (read_word(rule, "equals", name) && strcmp(name, id) != 0)
		put(im, " %s", name);
	if (read_word(rule, "starts_with", name))
		put(im, " %s*", name);
	if (read_word(rule, "ends_with", name))
		put(im, " *%s", name);
	if (read_word(rule, "contains", name))
		put(im, " *%s*", name);
	/* Other expressions add a date, which every name may have here. */
	json_copy(json_at(rule, "regex"), re, sizeof(re));
	rest = literal_of(re, name);
	if (name[0] != '\0' && strcmp(rest, "$") == 0)
		put(im, " %s", name);
	if (name[0] != '\0' && strcmp(rest, "\\\\d") == 0)
		put(im, " %s*", name);
}

static void
put_aliases(struct import *im, const char *id, struct jtext rule)
{
	struct jtext_iter	 stack[JTEXT_DEPTH + 1];
	int			 depth = 0;

	do {
		put_alias(im, id, rule);
		/* "X but not X-tts": a name never matches such a suffix. */
		if (jtext_starts(json_at(rule, "and/1/regex"), "^(?!"))
			put_alias(im, id, json_at(rule, "and/0"));
		jtext_iter_init(&stack[depth++], json_at(rule, "or"));
		while (depth > 0 &&
		    !jtext_iter_next(&stack[depth - 1], NULL, &rule))
			depth--;
	} while (depth > 0);
}

/* The price that starts at above (-1: the base); lowers *next to the next. */
static struct jtext
price_at(struct jtext v, int64_t above, int64_t *next)
{
	struct jtext_iter	 it;
	struct jtext		 tier, found = { 0 };
	int64_t			 start;

	if (above < 0)
		found = jtext_type(v) == JTEXT_OBJECT ? json_at(v, "base") : v;
	jtext_iter_init(&it, json_at(v, "tiers"));
	while (jtext_iter_next(&it, NULL, &tier)) {
		start = json_count(json_at(tier, "start"));
		if (start == above)
			found = json_at(tier, "price");
		else if (start > above && start < *next)
			*next = start;
	}
	return found;
}

static void
put_conditions(struct import *im, struct jtext entry, const char *tier,
    int64_t above)
{
	char	 from[WORD_MAX], to[WORD_MAX];

	put(im, "\t");
	if (tier != NULL)
		put(im, "tier=%s ", tier);
	if (read_word(entry, "constraint/start_date", from))
		put(im, "from=%s ", from);
	if (read_word(entry, "constraint/start_time", from) &&
	    read_word(entry, "constraint/end_time", to))
		put(im, "hours=%.5s-%.5s ", from, to);
	if (above >= 0)
		put(im, "above=%lld ", (long long)above);
}

static void
put_rates(struct import *im, struct jtext entry, const char *tier)
{
	const struct jtext prices = json_at(entry, "prices");

	for (int64_t above = -1, next; above != INT64_MAX && im->rc == 0;
	    above = next) {
		int count = 0;

		next = INT64_MAX;
		for (const struct unit *u = units; u->ours != NULL; u++) {
			const struct jtext v = price_at(json_at(prices,
			    u->theirs), above, &next);

			if (jtext_type(v) <= JTEXT_NULL)
				continue;
			if (count++ == 0)
				put_conditions(im, entry, tier, above);
			else
				put(im, " ");
			put_price(im, u, v);
		}
		if (count > 0)
			put(im, "\n");
	}
}

/* There the first variant that applies wins, here the last. */
static void
put_variants(struct import *im, struct jtext list)
{
	struct jtext_iter	 it;
	struct jtext		 variants[VARIANTS_MAX], when;
	char			 tier[WORD_MAX];
	size_t			 n = 0;

	jtext_iter_init(&it, list);
	while (n < VARIANTS_MAX && jtext_iter_next(&it, NULL, &variants[n]))
		n++;
	while (n-- > 0) {
		when = json_at(variants[n], "when");
		if ((read_word(when, "service_tier", tier) ||
		    read_word(when, "processing", tier)) &&
		    memchr(when.at, ',', when.len) == NULL)
			put_rates(im, variants[n], tier);
	}
}

static bool
put_model(struct import *im, struct jtext model)
{
	const size_t		 start = buf_left(&im->list);
	struct jtext_iter	 it;
	struct jtext		 entry = json_at(model, "prices");
	char			 id[WORD_MAX];
	size_t			 rates;

	if (!read_word(model, "id", id))
		return false;
	put(im, "model %s", id);
	put_aliases(im, id, json_at(model, "match"));
	put(im, "\n");
	rates = buf_left(&im->list);
	jtext_iter_init(&it, entry);
	if (jtext_type(entry) != JTEXT_ARRAY)
		put_rates(im, model, NULL);
	else
		while (jtext_iter_next(&it, NULL, &entry))
			put_rates(im, entry, NULL);
	if (buf_left(&im->list) == rates) {
		buf_truncate(&im->list, start);
		return false;
	}
	put_variants(im, json_at(model, "price_variants"));
	return true;
}

static void
put_vendor(struct import *im, struct jtext vendor)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	char			 word[WORD_MAX], re[WORD_MAX] = "";
	const char		*separator = " resells=", *rest;

	if (!read_word(vendor, "id", word) || strcmp(word, OWN_VENDOR) == 0)
		return;
	put(im, "vendor %s date=%s source=genai-prices", word, im->date);
	json_copy(json_at(vendor, "api_pattern"), re, sizeof(re));
	rest = literal_of(re, word);
	if (strncmp(word, "https://", 8) == 0 && !strchr(word + 8, '/') &&
	    (*rest == '\0' || strcmp(rest, "(?:/|$)") == 0))
		put(im, " host=%s", word + 8);
	jtext_iter_init(&it, json_at(vendor, "fallback_model_providers"));
	for (; jtext_iter_next(&it, NULL, &v) && read_word(v, "", word);
	    separator = ",")
		put(im, "%s%s", separator, word);
	put(im, "\n");
	jtext_iter_init(&it, json_at(vendor, "models"));
	while (jtext_iter_next(&it, NULL, &v))
		if (put_model(im, v))
			im->models++;
		else
			im->skipped++;
}

/* The API has no multipliers for resolution or audio, so this is a guess. */
static const char *
fal_quantity(struct jtext unit)
{
	static const char *const known[][2] = {
		{ "image", "/num_images|1" }, { "second", "/duration" },
		{ "megapixel", "/num_images|1*megapixels:/image_size|1" },
		{ "1000 character", "0.001*length:/text" }, { "videos", "1" },
		{ "audios", "1" }, { "generation", "1" }, { "request", "1" }
	};

	for (size_t i = 0; i < countof(known); i++)
		if (jtext_starts(unit, known[i][0]))
			return known[i][1];
	return NULL;
}

/* The shipped formulas stay valid unless the unit price has changed. */
static void
put_fal_rates(struct import *im, struct jtext price, struct slice shipped)
{
	static const struct unit	 rate = { NULL, "units", "", "1" };
	static const struct unit	 about = { NULL, " about", "*", "1" };
	const char	*quantity = fal_quantity(json_at(price, "unit"));
	const size_t	 start = buf_left(&im->list);
	struct slice	 rest = shipped, first = slice_word(&rest);

	put_price(im, &rate, json_at(price, "unit_price"));
	if (im->rc != 0)
		return;
	if (slice_is(first, buf_text(&im->list) + start)) {
		im->rc = buf_put(&im->list, rest.at, rest.len);
	} else if (first.len > 0 && strncmp(first.at, "units=", 6) != 0) {
		im->rc = buf_printf(&im->list, " %.*s",
		    (int)(first.len + rest.len), first.at);
	} else {
		if (quantity != NULL)
			put_price(im, &about, json_at(price, "unit_price"));
		put(im, "%s\n", text_or_empty(quantity));
	}
}

static void
put_fal(struct import *im, struct jtext price)
{
	char		 id[WORD_MAX], unit[WORD_MAX] = "";
	const bool	 has_id = read_word(price, "endpoint_id", id);
	struct slice	 shipped = pricelist_shipped_entry("fal", slice_of(id));

	if (!has_id || !jtext_is(json_at(price, "currency"), "USD")) {
		im->skipped++;
		return;
	}
	/* For some models that bill by output, the API has a machine's rate. */
	json_copy(json_at(price, "unit"), unit, sizeof(unit));
	if (strcasestr(unit, "compute") != NULL ||
	    strcasestr(unit, "gpu") != NULL) {
		im->skipped++;
		if (im->rc == 0)
			im->rc = buf_printf(&im->timed, "model %s\n", id);
		return;
	}
	if (im->models++ == 0)
		put(im, "vendor fal date=%s source=fal-pricing-api\n",
		    im->date);
	put(im, "model %s\n\t", id);
	(void)slice_line(&shipped);
	put_fal_rates(im, price, shipped);
}

void
import_json(struct import *im, struct jtext json)
{
	const struct jtext fal = json_at(json, "prices");
	const struct jtext wrapped = json_at(json, "providers");
	struct jtext_iter it;
	struct jtext v;

	if (fal.at != NULL)
		json = fal;
	else if (wrapped.at != NULL)
		json = wrapped;
	jtext_iter_init(&it, json);
	while (jtext_iter_next(&it, NULL, &v))
		if (fal.at != NULL)
			put_fal(im, v);
		else
			put_vendor(im, v);
}

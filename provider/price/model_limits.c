/*
 * model_limits.c - the most tokens that a model takes and returns.
 */
#include <string.h>

#include "common/num.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"

enum {
	/* For a model without known maxima; no listed model has more. */
	CONTEXT_MAX = 2 << 20,
	OUTPUT_MAX = 1 << 19,
	IMAGE_PIXELS_MAX = 3840 * 2160,
	IMAGE_INPUT_TOKENS = 16384,	/* one image to edit, at any fidelity */
	IMAGE_EXTRA_TOKENS = 1024	/* partial images, and text */
};

/* The model's entry in the blocks "maxima", or else in those of its vendor. */
static void
listed_maxima(const struct provider *p, const char *model, struct rates *ret)
{
	const struct rate_query any = { .tier = "" };
	struct slice entry = pricelist_find_shipped("maxima", model,
	    NAME_OTHER);

	if (entry.at == NULL)
		entry = listed_supplement(p, CATALOG_MAXIMA, model);
	pricelist_rates(entry, &any, ret);
}

static int64_t
maximum(const struct rates *own, const struct rates *listed, const char *name,
    int64_t fallback)
{
	char	 text[DECIMAL_MAX];
	int64_t	 n;

	if (!rates_get(own, name, text) && !rates_get(listed, name, text))
		return fallback;
	if (num_parse_i64(text, 1, INT32_MAX, &n) != 0)
		return fallback;
	return n;
}

void
model_maxima_find(const struct provider *p, const char *model,
    struct model_maxima *ret)
{
	const struct rate_query any = { .tier = "" };
	struct rates own, listed;
	struct slice vendor;

	pricelist_rates(provider_listing(p, model, &vendor), &any, &own);
	listed_maxima(p, model, &listed);
	ret->context = maximum(&own, &listed, "context", 0);
	ret->output = maximum(&own, &listed, "output", 0);
}

static void
raise_to(int64_t *n, int64_t least)
{
	if (*n < least)
		*n = least;
}

void
token_limits_widen(struct token_limits *l, const struct provider *p,
    const char *model, const struct rates *own)
{
	struct rates	 listed;

	if (!l->is_in_open && !l->is_out_open)
		return;
	listed_maxima(p, model, &listed);
	if (l->is_in_open)
		raise_to(&l->in, maximum(own, &listed, "context", CONTEXT_MAX));
	if (l->is_out_open)
		raise_to(&l->out, l->choices * maximum(own, &listed, "output",
		    OUTPUT_MAX));
}

static int64_t
image_pixels(struct jtext size)
{
	char	 text[32] = "", *rest = text;
	int64_t	 width, height;

	json_copy(size, text, sizeof(text));
	if (num_parse_i64(strsep(&rest, "x"), 1, 1 << 16, &width) != 0 ||
	    rest == NULL || num_parse_i64(rest, 1, 1 << 16, &height) != 0)
		return IMAGE_PIXELS_MAX;
	return width * height;
}

static bool
is_family(const char *model, const char *name)
{
	return model != NULL && strstr(model, name) != NULL;
}

bool
token_limits_guess_picture(struct token_limits *l, const char *format,
    const char *model, const struct rates *own, struct jtext request)
{
	const struct rate_query q = { .tier = "", .input = request };
	/* `payonce prices set` gives a new model no rate for its pictures. */
	const bool has_name = strcmp(format, "gemini") == 0 &&
	    (is_family(model, "-image") || is_family(model, "banana"));
	char text[DECIMAL_MAX];

	if (!l->is_out_open)
		return false;
	if (!has_name && !rates_get(own, "out_image", text))
		return false;

	struct slice entry = pricelist_find_shipped("output-tokens", model,
	    NAME_OTHER);
	struct rates table;
	int64_t tokens;

	if (entry.at == NULL)
		entry = pricelist_shipped_entry("output-tokens",
		    slice_of("other-picture"));
	pricelist_rates(entry, &q, &table);
	if (formula_value(table.formula, request, text) != 0 ||
	    num_parse_i64(text, 1, INT32_MAX, &tokens) != 0)
		return false;
	l->out = l->choices * tokens;
	return true;
}

/*
 * The gpt-image-1 models have three sizes.  Later ones use a grid whose long
 * side depends on the quality, and more tokens per cell for more pixels.
 */
int64_t
image_maximum(const char *model, struct jtext request)
{
	const struct jtext quality = json_at(request, "quality");
	const bool is_low = jtext_is(quality, "low");
	const bool is_medium = jtext_is(quality, "medium");
	int64_t tokens = IMAGE_TOKENS_HIGH, side = 96;

	if (is_low) {
		tokens = IMAGE_TOKENS_LOW;
		side = 16;
	} else if (is_medium) {
		tokens = IMAGE_TOKENS_MEDIUM;
		side = 48;
	}
	if (is_family(model, "gpt-image-1"))
		return tokens;
	if (is_family(model, "gpt-image-2.5") &&
	    (is_medium || jtext_is(quality, "high")))
		side /= 2;
	if (is_family(model, "gpt-image-2.6") && is_low)
		side = 33;
	return 1 + side * side * (2000000 + image_pixels(json_at(request,
	    "size"))) / 4000000;
}

void
token_limits_widen_image(struct token_limits *l, const char *model,
    struct jtext request)
{
	static const char *const inputs[] = { "image", "image[]", "images",
	    "mask", NULL };
	const char *const	*name;
	struct jtext_iter	 it;
	struct jtext		 v;

	for (name = inputs; *name != NULL; name++) {
		v = json_at(request, *name);
		if (jtext_type(v) != JTEXT_ARRAY) {
			if (!jtext_is_empty(v))
				l->in += IMAGE_INPUT_TOKENS;
			continue;
		}
		jtext_iter_init(&it, v);
		while (jtext_iter_next(&it, NULL, &v))
			l->in += IMAGE_INPUT_TOKENS;
	}
	raise_to(&l->out, l->choices * image_maximum(model, request));
	l->out += l->choices * IMAGE_EXTRA_TOKENS;
}

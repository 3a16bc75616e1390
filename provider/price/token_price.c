/*
 * token_price.c - prices token counts by a list of rates.
 */
#include "provider/price/usage.h"

#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/num.h"

#define NONE		METER_MAX
/* OpenAI's factor on the input rate, where write_12h is not listed. */
#define WRITE_12H	"2.5"

/* A part without a rate is billed as a part of its parents. */
static const struct {
	const char	*name;
	enum meter	 parent, modality;
} meters[METER_MAX] = {
	[METER_IN] = { "in", NONE, NONE },
	[METER_IN_AUDIO] = { "in_audio", METER_IN, NONE },
	[METER_IN_IMAGE] = { "in_image", METER_IN, NONE },
	[METER_IN_VIDEO] = { "in_video", METER_IN, NONE },
	[METER_CACHED] = { "cached", METER_IN, NONE },
	[METER_CACHED_AUDIO] = { "cached_audio", METER_CACHED, METER_IN_AUDIO },
	[METER_CACHED_IMAGE] = { "cached_image", METER_CACHED, METER_IN_IMAGE },
	[METER_CACHED_VIDEO] = { "cached_video", METER_CACHED, METER_IN_VIDEO },
	[METER_WRITE] = { "write", METER_IN, NONE },
	[METER_WRITE_1H] = { "write_1h", METER_WRITE, NONE },
	[METER_WRITE_12H] = { "write_12h", METER_WRITE, NONE },
	[METER_OUT] = { "out", NONE, NONE },
	[METER_OUT_AUDIO] = { "out_audio", METER_OUT, NONE },
	[METER_OUT_IMAGE] = { "out_image", METER_OUT, NONE },
	[METER_OUT_VIDEO] = { "out_video", METER_OUT, NONE },
	[METER_REASONING] = { "reasoning", METER_OUT, NONE },
	[METER_CITATIONS] = { "citations", NONE, NONE },
	[METER_SECONDS] = { "seconds", NONE, NONE },
	[METER_REQUESTS] = { "requests", NONE, NONE },
};

int
decimal_add_times(char sum[DECIMAL_MAX], int64_t count, const char *each)
{
	char part[DECIMAL_MAX];

	(void)snprintf(part, sizeof(part), "%lld", (long long)count);

	const int rc = num_decimal_mul(part, each, part, sizeof(part));

	if (rc != 0)
		return rc;
	return num_decimal_add(sum, part, sum, DECIMAL_MAX);
}

static bool
meter_rate(const struct rates *rates, enum meter m, char ret[DECIMAL_MAX])
{
	return rates_get(rates, meters[m].name, ret) ||
	    (meters[m].modality != NONE && rates_get(rates, "cached", ret)) ||
	    (m == METER_WRITE_12H && rates_get(rates, "in", ret) &&
	    num_decimal_mul(ret, WRITE_12H, ret, DECIMAL_MAX) == 0);
}

bool
tokens_rate(const struct rates *rates, const char *name, char ret[DECIMAL_MAX])
{
	enum meter	 m = 0;

	while (m != NONE && strcmp(meters[m].name, name) != 0)
		m++;
	while (m != NONE && !meter_rate(rates, m, ret))
		m = meters[m].parent;
	return m != NONE;
}

int
tokens_price(const struct usage *t, const struct rates *rates,
    char sum[DECIMAL_MAX])
{
	char each[DECIMAL_MAX];
	int64_t left[METER_MAX + 1] = {};
	bool is_priced = false;

	memcpy(left, t->counts, sizeof(t->counts));
	for (int m = METER_MAX - 1; m >= 0; m--) {
		int rc = 0;

		if (left[m] <= 0 || !meter_rate(rates, m, each))
			continue;
		is_priced = true;
		if (t->is_regional && m < METER_SECONDS)
			rc = num_decimal_mul(each, REGIONAL_FACTOR, each,
			    sizeof(each));
		if (rc != 0)
			return rc;
		if ((rc = decimal_add_times(sum, left[m], each)) != 0)
			return rc;
		left[meters[m].modality] -= left[m];
		for (enum meter up = meters[m].parent; up != NONE;
		    up = meters[up].parent)
			left[up] -= left[m];
	}
	if (!is_priced && !rates_get(rates, "in", each))
		return PO_ENOENT;
	return 0;
}

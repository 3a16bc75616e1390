/*
 * output_cap.h - lowers the most output tokens that a text request allows.
 */
#ifndef PAYONCE_PROVIDER_OUTPUT_CAP_H
#define PAYONCE_PROVIDER_OUTPUT_CAP_H

#include "provider/price/pricelist.h"
#include "provider/provider.h"

/* OpenAI's Responses API refuses a lower maximum. */
constexpr int64_t OUTPUT_CAP_MIN = 16;

struct output_cap {
	int64_t tokens;
	const char *model;
	const char *url;	/* of the request */
};

/*
 * Fills out with the body under the cap, whose other bytes are unchanged, and
 * returns 1.  Returns 0 if the request needs no change or must stay as it is,
 * or PO_ENOMEM.  The caller releases out in any case.
 */
[[nodiscard]] int output_cap_apply(const struct provider *,
    const struct output_cap *, struct slice body, struct buf *out);

#endif

/*
 * fees.h - work that a vendor bills in addition to the model's own.
 */
#ifndef PAYONCE_PROVIDER_PRICE_FEES_H
#define PAYONCE_PROVIDER_PRICE_FEES_H

#include <stdint.h>

#include "common/jtext.h"
#include "provider/price/pricelist.h"

enum fee {
	FEE_SEARCH, FEE_FILE_SEARCH, FEE_MAPS, FEE_RETRIEVAL, FEE_CODE,
	FEE_IMAGE, FEE_GUARDRAIL, FEE_OTHER, FEE_MAX
};

enum { FEE_QUERIES_MAX = 128 };

struct fees {
	/* Counts for the whole response, which a stream may repeat. */
	int64_t	 totals[FEE_MAX];
	/* The calls in the output.  They count where there is no total. */
	int64_t	 calls[FEE_MAX];
	bool	 has_total[FEE_MAX];
	/* The response shows the work, perhaps without counting it. */
	bool	 is_shown[FEE_MAX];
	bool	 is_code_free;
	/* Hashes of Gemini's distinct queries; any beyond these all count. */
	uint64_t queries[FEE_QUERIES_MAX];
	int64_t	 nqueries;
};

/* Adds what a response, or one event of a stream, shows.  Start from zeros. */
void	fees_scan(struct fees *, struct jtext);
/* The same for an API that is not priced by cost.format. */
void	fees_scan_media(struct fees *, struct jtext);
/* For a stream: a total of 0 says nothing about the output after it. */
void	fees_forget_zeros(struct fees *);
bool	fees_are_same(const struct fees *, const struct fees *);
/* How many times the fee is due; -1 if the response does not count that. */
int64_t	fees_count(const struct fees *, enum fee);

struct provider;
struct task_context;

/* fee_price.c: the rate of a fee for the task's model; false if it has none. */
bool	fees_rate(const struct provider *, const struct task_context *,
	    enum fee, const char *currency, char ret[DECIMAL_MAX]);

/* tool_fees.c: which fees the tools of a request may incur. */
void	fees_of_request(struct jtext, bool ret[FEE_MAX]);
/* Whether the vendor may run a tool for this request, with a fee or without. */
bool	fees_has_vendor_tools(struct jtext);

#endif

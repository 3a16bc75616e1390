/*
 * user_rates.h - the token rates that a user has set with `payonce prices set`.
 *
 * The imported list has one block for each such model:
 *
 *	vendor own date=2027-03-01 account=openai list=openai
 *	model gpt-7
 *		in=20/M out=100/M
 *
 * Its other rates are derived from the model's listed entry whenever the list
 * is loaded, so they follow imports and upgrades.
 */
#ifndef PAYONCE_PROVIDER_PRICE_USER_RATES_H
#define PAYONCE_PROVIDER_PRICE_USER_RATES_H

#include "provider/price/pricing.h"

#define OWN_VENDOR	"own"

/* USD for a million tokens.  A lower rate is probably that of one token. */
#define TOKEN_RATE_MIN	0.0005
#define TOKEN_RATE_MAX	9000

bool	user_rates_is_block(struct slice block);
/* Whether the block has rates for this provider's account or price list. */
bool	user_rates_apply(const struct provider *, struct slice block);
/* Appends the provider's blocks in list, completed.  0 or PO_ENOMEM. */
int	user_rates_put(const struct provider *, struct slice list,
	    struct buf *out);

#endif

/*
 * pricing.h - a provider's listed prices, and upper bounds for its requests.
 */
#ifndef PAYONCE_PROVIDER_PRICE_PRICING_H
#define PAYONCE_PROVIDER_PRICE_PRICING_H

#include "provider/price/pricelist.h"
#include "provider/provider.h"

enum price_source {
	PRICE_NONE,
	PRICE_RESPONSE,		/* the provider states it */
	PRICE_FIXED,		/* cost.price */
	PRICE_RATES,		/* cost.rates */
	PRICE_LISTED		/* the price list */
};

#define TARIFF_TEXT	17

struct bound {
	char		 amount[DECIMAL_MAX];	/* "": unknown */
	/* With the model's maxima for what the request leaves open, or "". */
	char		 most[DECIMAL_MAX];
	/*
	 * What payonce guesses that it costs, or "".  With a caveat this is the
	 * amount.  Without one, the amount is the model's documented maximum.
	 * Without an amount, it is that of the dearest listed model, in USD.
	 */
	char		 guess[DECIMAL_MAX];
	const char	*currency;
	const char	*caveat;	/* why it may be exceeded, or NULL */
	/* "unbilled" or "measured" for those kinds of guess, or else NULL. */
	const char	*caveat_code;
	bool		 is_listed;	/* amount is the model's formula */
	bool		 has_tools;	/* that run at the vendor */
	bool		 lacks_fee;	/* one has no price; see caveat */
	bool		 is_unbilled;	/* a guess that no bill will replace */
	bool		 is_measured;	/* a guess by a text's or file's size */
	/* The guess, or else the amount, is also an estimate. */
	bool		 is_by_unit;
	char		 tariff[TARIFF_TEXT];
};

/* tariff.c */
void		 tariff_digest(const struct provider *,
		    const struct task_context *, char ret[TARIFF_TEXT]);
/* Covers the rules for bounds and quotes, which estimates.c leaves out. */
uint64_t	 tariff_rules_digest(const struct provider *);

/* list_price.c */

/* The provider's vendor in the price list; absent if it uses none. */
struct slice	 provider_vendor(const struct provider *);
/* Adds the blocks of an imported list that concern it.  0 or PO_ENOMEM. */
int		 provider_import_prices(struct provider *, struct desc *,
		    struct slice list);
/* The model's entry; *ret_vendor is absent for the operator's cost.rates. */
struct slice	 provider_listing(const struct provider *, const char *model,
		    struct slice *ret_vendor);
/* Whether that entry is from the catalog, which makes it a guess. */
bool		 listed_is_guess(const struct provider *, const char *model);
/* A vendor's entry in the shipped list or this one, without a user's rates. */
struct slice	 listed_search(struct slice imported, struct slice vendor,
		    const char *model, struct slice *ret_block);
/* Of two equally good matches, the block with the later such date counts. */
const char	*listed_rank_date(struct slice block);
/* Where a model's cost comes from. */
enum price_source provider_price_source(const struct provider *,
		    const char *model);

/* estimates.c */

/* Appends ",[...]" for the model, or (NULL) for each listed one. */
int		 provider_put_estimates(const struct provider *,
		    const char *model, struct buf *out);

/* bound.c */

/* Whether this rule of cost.bound is for the model. */
bool		 bound_rule_applies(const char *rule, const char *model);
/* The most that the task's request can cost.  0 or PO_ENOMEM. */
int		 provider_bound(const struct provider *,
		    const struct task_context *, struct bound *ret);
/* Why no request for the model (NULL: any) has a firm bound, or NULL. */
const char	*provider_bound_caveat(const struct provider *,
		    const char *model);
/* Whether that is because payonce can only guess, until a bill comes. */
bool		 provider_guesses_bound(const struct provider *,
		    const char *model);
/* Whether its responses state a cost, or units that have a price. */
bool		 provider_states_bill(const struct provider *,
		    const char *model);
/* Whether a request for the model (NULL: a listed one) gets an amount. */
bool		 provider_can_reserve(const struct provider *,
		    const char *model);

#endif

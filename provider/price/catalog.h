/*
 * catalog.h - the rules of cost.catalog, which map models.dev to a price list.
 *
 * A rule is a line of attributes, which provider.conf(5) describes.  The prices
 * that it yields go into the block LIST-catalog, where they are guesses, and
 * the maxima of models that are priced by tokens into LIST-maxima.
 */
#ifndef PAYONCE_PROVIDER_PRICE_CATALOG_H
#define PAYONCE_PROVIDER_PRICE_CATALOG_H

#include "provider/price/pricelist.h"
#include "provider/provider.h"

#define CATALOG_PRICES	"catalog"
#define CATALOG_MAXIMA	"maxima"

bool	catalog_rule_is_valid(const char *rule);
/* Whether a rule of the provider fills its own price list. */
bool	catalog_covers(const struct provider *);
/* Whether this block, which may be absent, is a LIST-catalog. */
bool	catalog_is_block(struct slice block);

#endif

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

/* How `payonce prices import` can give a provider's new model a price. */
enum catalog_import {
	CATALOG_IMPORT_NONE,	/* no source has this vendor */
	CATALOG_IMPORT_GENERAL,	/* without arguments */
	CATALOG_IMPORT_BY_MODEL	/* fal is asked for each model */
};

bool	catalog_rule_is_valid(const char *rule);
enum catalog_import catalog_import_of(const struct provider *);
/* Whether this block, which may be absent, is a LIST-catalog. */
bool	catalog_is_block(struct slice block);

#endif

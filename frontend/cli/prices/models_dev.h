/*
 * models_dev.h - converts the providers of models.dev's API, version 2.0.
 */
#ifndef PAYONCE_CLI_MODELS_DEV_H
#define PAYONCE_CLI_MODELS_DEV_H

#include "frontend/cli/prices/import.h"
#include "provider/price/pricelist.h"

/* One rule of cost.catalog, as models_dev_next() has found it. */
struct catalog_rule {
	struct slice text;
	bool is_billed;		/* a response states its amount or its units */
	size_t provider, index;	/* where the search continues */
};

/* Finds the next rule whose list no earlier provider fills.  Begin with {}. */
bool	models_dev_next(const struct conf *, struct catalog_rule *at);
/* Whether this is the first rule for its id, so that each is read once. */
bool	models_dev_is_first(const struct conf *, const struct catalog_rule *);
/* Whether the JSON is meant to be one of its providers, or all of them. */
bool	models_dev_is_source(struct jtext);
/* Appends such JSON.  im->rc is PO_EINVAL if its format is not known. */
void	models_dev_import(struct import *, struct jtext);

#endif

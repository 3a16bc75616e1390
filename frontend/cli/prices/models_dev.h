/*
 * models_dev.h - converts the providers of models.dev's API, version 2.0.
 */
#ifndef PAYONCE_CLI_MODELS_DEV_H
#define PAYONCE_CLI_MODELS_DEV_H

#include "frontend/cli/prices/import.h"
#include "provider/price/pricelist.h"

struct conf;

/* One rule of cost.catalog.  Its texts are borrowed from the configuration. */
struct catalog_rule {
	struct slice text, id, list;
	size_t provider;
	bool is_billed;		/* a response states its amount or its units */
	bool is_first_of_id;	/* each id is downloaded once */
	bool is_first_of_list;
};

struct catalog_rules {
	struct catalog_rule *v;
	size_t count;
};

/* Collects the rules whose list no earlier provider fills. */
void	models_dev_rules_init(struct catalog_rules *, const struct conf *);
void	models_dev_rules_done(struct catalog_rules *);
/* Whether the JSON is meant to be one of its providers, or all of them. */
bool	models_dev_is_source(struct jtext);
/* Appends such JSON.  im->rc is PO_EINVAL if its format is not known. */
void	models_dev_import(struct import *, struct jtext);

#endif

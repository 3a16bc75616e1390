/*
 * models_dev_cost.h - converts the cost of one model of models.dev.
 */
#ifndef PAYONCE_CLI_MODELS_DEV_COST_H
#define PAYONCE_CLI_MODELS_DEV_COST_H

#include "provider/price/pricelist.h"

/* Whether a cost has only members whose meaning we know, and sound prices. */
bool	models_dev_is_known(struct jtext cost);
/*
 * These append the lines of an entry for a known cost.  They return false if it
 * has another unit or a price of 0, and the caller then discards the lines.
 */
bool	models_dev_put_tokens(struct jtext cost, bool has_output,
	    struct buf *out);
/* is_billed: a response will state its amount or its units. */
bool	models_dev_put_units(struct jtext cost, struct slice rule,
	    bool is_billed, struct buf *out);

#endif

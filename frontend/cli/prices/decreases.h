/*
 * decreases.h - takes the price decreases out of a list that may be stale.
 */
#ifndef PAYONCE_CLI_DECREASES_H
#define PAYONCE_CLI_DECREASES_H

#include "frontend/lib/report/report.h"
#include "provider/price/pricelist.h"

/*
 * Writes source to out, changed so that its merge into imported lowers no rate.
 * Prints and counts the models that it would have lowered.  0 or PO_ENOMEM.
 */
int	decreases_remove(struct slice imported, struct slice source, FILE *,
	    struct buf *out, size_t *ret_count);

#endif

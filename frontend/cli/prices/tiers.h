/*
 * tiers.h - keeps the shipped service tiers that an import lacks.
 */
#ifndef PAYONCE_CLI_TIERS_H
#define PAYONCE_CLI_TIERS_H

#include "provider/price/pricelist.h"

/* Copies the source's list, with those tiers added.  0 or PO_ENOMEM. */
[[nodiscard]] int tiers_keep(struct slice source, struct buf *out);

#endif

/*
 * runs.h - what named runs need to know of all provider files.
 */
#ifndef PAYONCE_CONF_RUNS_H
#define PAYONCE_CONF_RUNS_H

#include "common/buf.h"
#include "common/conf/conf.h"

/* Both return 0 or PO_ENOMEM. */

/* Puts the paths of gateway.labels, separated by blanks. */
int	conf_put_labels(const struct conf *, struct buf *);
/*
 * Puts the sdk { } sections as a JSON array of objects.  Each has the name of
 * the vendor's key file as "vendor", and each key of the section as a list.
 */
int	conf_put_sdks(const struct conf *, struct buf *);

#endif

/*
 * apply.h - puts a service's changed price list to use.
 */
#ifndef PAYONCE_CLI_APPLY_H
#define PAYONCE_CLI_APPLY_H

#include "frontend/lib/report/report.h"

/* Reloads this host, and names the others.  Returns an exit code. */
int	prices_apply(struct cli *, const struct conf *);

#endif

/*
 * prices.h - the parts of `payonce prices`.
 */
#ifndef PAYONCE_CLI_CMD_PRICES_H
#define PAYONCE_CLI_CMD_PRICES_H

#include "frontend/lib/prices/pricefile.h"

struct conf_provider;

/* The options of `prices set`, in USD for a million tokens; NULL: not given. */
struct rate_options {
	const char	*input, *output, *cached, *cache_write;
	bool		 is_removal, is_yes;
};

/* An int is 0, or an exit code after saying what is wrong. */

/* prices.c */

void	prices_show(const struct cli *, const struct conf_provider *,
	    const char *model);
/* Opens the list that this command changes: the service's, or the user's. */
int	prices_open(const struct cli *, const struct conf *, bool is_dry,
	    struct pricefile *ret);
/* Writes it, reloads a service's host, and says where the list applies. */
int	prices_save(struct cli *, const struct conf *, const struct pricefile *,
	    const char *text, bool is_dry);

/* prices_set.c */

/* argv is [PROVIDER] MODEL. */
int	prices_set(struct cli *, struct conf *, int argc, char **argv,
	    const struct rate_options *, bool is_dry);

#endif

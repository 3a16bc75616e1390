/*
 * import.h - converts other parties' prices to payonce's price list format.
 */
#ifndef PAYONCE_CLI_IMPORT_H
#define PAYONCE_CLI_IMPORT_H

#include "common/jtext.h"

struct catalog_rules;

struct import {
	const struct catalog_rules *rules;	/* for models.dev */
	struct buf	 list;
	struct buf	 timed;		/* fal's models with a machine's rate */
	const char	*date;
	size_t		 models;
	size_t		 skipped;	/* without a usable price */
	int		 rc;		/* the first failure */
};

/* import.c */

/* Appends genai-prices' data.json, or a response of fal's pricing API. */
void	import_json(struct import *, struct jtext);

#endif

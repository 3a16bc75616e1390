/*
 * merge.h - merges new prices into a host's imported price list.
 */
#ifndef PAYONCE_CLI_MERGE_H
#define PAYONCE_CLI_MERGE_H

#include "provider/price/pricelist.h"
#include "frontend/lib/report/report.h"

/* Prints each change and builds the new list in out.  0 or PO_ENOMEM. */
int	prices_merge(const struct cli *, struct slice old, struct slice new,
	    struct buf *out, size_t *ret_changed);
/* Copies the list without these models of fal.  0 or PO_ENOMEM. */
int	prices_remove_fal(const struct cli *, const char *list,
	    struct slice models, struct buf *out, size_t *ret_removed);
/* Prints each line of an entry after a prefix. */
void	prices_print_entry(const char *prefix, struct slice);

struct prices_member {
	const char	*name;		/* NULL ends a list */
	struct slice	 text;		/* null if it is absent */
};

/* Prints the members as a JSON object in a line. */
void	prices_print_json(const struct prices_member *);
/* The block in text that has the same name as like. */
struct slice	prices_namesake(struct slice text, const char *keyword,
		    struct slice like);
/* This entry of a source's block as it was when the shipped list was made. */
struct slice	prices_converted(struct slice block, struct slice entry);

#endif

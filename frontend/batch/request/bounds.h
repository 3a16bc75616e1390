/*
 * bounds.h - how firmly a limit can bound a batch's rows.
 */
#ifndef PAYONCE_CLI_BOUNDS_H
#define PAYONCE_CLI_BOUNDS_H

#include "frontend/batch/batch.h"

/* From the firmest to the weakest; doc/reference/LIMITS.md has the terms. */
enum bounds_class {
	BOUNDS_FIRM,
	BOUNDS_MAXIMUM,		/* firm, by the model's documented maximum */
	BOUNDS_OPEN,
	BOUNDS_UNKNOWN,		/* no price, steps, or no configuration here */
	BOUNDS_STATED,		/* as good as a person's estimate */
	BOUNDS_GUESSED,
	BOUNDS_UNBILLED		/* guessed, and no bill will come */
};

struct bounds {
	bool			has_limit;	/* any hard limit applies */
	bool			has_tools;	/* that run at the vendor */
	enum bounds_class	weakest;	/* among the rows */
	char			maximum[64];	/* the highest such bound */
};

/*
 * Reads the rows only if a limit applies.  A missing or old price is named in
 * notes, unless that is NULL.  0, or an exit code.
 */
int	bounds_read(struct batch *, FILE *notes, struct bounds *ret);

#endif

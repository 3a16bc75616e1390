/*
 * preview.h - the quotes of a batch.
 */
#ifndef PAYONCE_CLI_PREVIEW_H
#define PAYONCE_CLI_PREVIEW_H

#include "frontend/batch/batch.h"
#include "frontend/lib/report/progress.h"

/* preview.c */

struct preview {
	struct quote	raised;		/* rows that leave half price */
	struct quote	added;		/* those and new ones: need consent */
	struct quote	all;		/* also those that are waiting */
	int64_t		at_vendor;	/* rows in open vendor batches */
	bool		buys_again;	/* --retry or --retry-parked */
	bool		has_waiting, has_bought, may_raise;
};

int	preview_show(struct batch *, struct preview *);
/* After --limit: a line, or members of json if given, with all rows' cost. */
void	preview_project(struct batch *, struct buf *json);

#endif

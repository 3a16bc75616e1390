/*
 * model.h - what a preview says about a batch's model, and its successor.
 */
#ifndef PAYONCE_CLI_BATCH_MODEL_H
#define PAYONCE_CLI_BATCH_MODEL_H

#include "frontend/batch/batch.h"

/* Sets match.predecessors and match.shifts. */
int	model_find_predecessors(struct batch *);
/* Follows the quote; is_quoted: it has any rows. */
int	model_report(struct batch *, bool is_quoted, FILE *);
/* Whether the provider has refused a model that --model can replace. */
bool	model_is_refused(const struct batch *);
/* What another model does to the finished rows, or NULL; the caller frees. */
char	*model_describe_change(const struct batch *);
/* At the end: offers the successor if the vendor refuses an ended model. */
void	model_advise(struct batch *);

#endif

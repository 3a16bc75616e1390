/*
 * early_stop.h - ends a private batch that cannot succeed.
 */
#ifndef PAYONCE_BATCH_JOB_EARLY_STOP_H
#define PAYONCE_BATCH_JOB_EARLY_STOP_H

#include "frontend/batch/batch.h"

struct stops;

/* Those that return int: 0, or an exit code after printing the error. */

/* In the transaction that enqueues the rows. */
int	early_stop_begin(struct batch *);
/* Sets batch.stopper if the batch cannot succeed. */
int	early_stop_check(struct batch *, const struct progress *);
/* Its rows wait for nothing now, and the closing lines have their error. */
void	early_stop_trim(const struct batch *, struct progress *);
/* Prints the provider's message, and collects the steps that go on. */
void	early_stop_explain(const struct batch *, struct stops *);
/* Adds that message as a member to the JSON result. */
void	early_stop_put_json(const struct batch *, struct buf *);
/* Queues the rows that were refused for free again, for the next start. */
int	early_stop_end(struct batch *);

#endif

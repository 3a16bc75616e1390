/*
 * doubts.h - refuses the rows that the user has probably not meant to buy.
 */
#ifndef PAYONCE_CLI_BATCH_DOUBTS_H
#define PAYONCE_CLI_BATCH_DOUBTS_H

#include "frontend/batch/batch.h"

/*
 * Notes a row's first doubt, unless the row is skipped.  It takes over remark,
 * which says what is wrong, and remedy, the value of the option that mends it.
 * Both may be NULL.
 */
void	doubts_note(struct slot *, enum doubt, char *remark, char *remedy);
/* Appends the members that a row needs, if any. */
void	doubts_put(const struct batch *, size_t row, struct buf *out);
/* Finds the doubtful rows that would be bought; params are batch_add()'s. */
int	doubts_find(struct batch *, const char *const *params);
/* Refuses the start if there are any; 0 or an exit code. */
int	doubts_admit(const struct batch *);

#endif

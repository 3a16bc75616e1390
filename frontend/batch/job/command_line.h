/*
 * command_line.h - a batch's stored command, and `payonce batch DIR`.
 */
#ifndef PAYONCE_BATCH_JOB_COMMAND_LINE_H
#define PAYONCE_BATCH_JOB_COMMAND_LINE_H

#include "frontend/lib/report/report.h"

/*
 * This command, for any working directory; NULL if it cannot be stored.  With
 * names_no_service it lacks -c and -d, of which the latter may have a password.
 */
char	*command_line_format(bool names_no_service);
/*
 * Notes whether this command is now the stored one.  Advice then names only the
 * folder out, unless that is NULL.
 */
void	 command_line_note(const char *out, bool is_stored);
/* Whether `payonce batch DIR` repeats this command. */
bool	 command_line_is_recallable(void);
/*
 * Call it after opts_scan().  If the arguments name only a batch's folder, it
 * adds the stored ones to opts_line, and enters their working directory.
 * Returns 0, or an exit code after printing the error.
 */
int	 command_line_recall(struct cli *, const struct opt *, size_t nopts);

#endif

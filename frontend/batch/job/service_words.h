/*
 * service_words.h - names a batch's service in a command that others may read.
 */
#ifndef PAYONCE_BATCH_JOB_SERVICE_WORDS_H
#define PAYONCE_BATCH_JOB_SERVICE_WORDS_H

#include "frontend/lib/report/report.h"

/*
 * Returns " -c FILE", " -d CONNINFO" without its secrets, or "" for the default
 * service; NULL if it cannot be named safely.  The caller frees.
 */
char	*service_words(const struct cli *, bool *ret_lacks_secret);

#endif

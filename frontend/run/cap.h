/*
 * cap.h - the closing lines about --max-output.
 */
#ifndef PAYONCE_CLI_RUN_CAP_H
#define PAYONCE_CLI_RUN_CAP_H

#include "frontend/run/run.h"

/* A cap under which the calls that lacked room fit at once, or 0. */
int64_t cap_choose(const struct attempt *);
/* Names the answers that a cap has cut, with the command that buys them. */
void cap_print_cut(const struct attempt *);
bool cap_has_cut(const struct attempt *, long long task);

#endif

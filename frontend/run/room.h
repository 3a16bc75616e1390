/*
 * room.h - the closing lines about a limit that has had no room for a call.
 */
#ifndef PAYONCE_CLI_RUN_ROOM_H
#define PAYONCE_CLI_RUN_ROOM_H

#include "frontend/run/run.h"

/* Prints an amount and its source from a payonce.run_demand(). */
void room_print_demand(struct jtext);
/*
 * Explains refusals and waits, and adds the option that ends them to all later
 * advice.  Returns whether the same command would meet them again.
 */
bool room_print(const struct attempt *, bool has_failed);
/* Prints the command with that option, unless other advice has had it. */
void room_finish(void);

#endif

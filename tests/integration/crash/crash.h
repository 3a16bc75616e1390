/*
 * crash.h - what check_crash and check_stall share.
 */
#ifndef PAYONCE_TEST_CRASH_H
#define PAYONCE_TEST_CRASH_H

#include "tests/integration/crash/fault_table.h"

/*
 * Runs one task in a new rig, injects the action at the row's point, and checks
 * the task, the ledger and the receipts against the row.
 */
void	crash_run(const struct fault *, const char *action, int lease_s);
/* Returns NULL if the table has no such row. */
const struct fault *crash_find(const struct fault *, size_t nfaults,
	    const char *action, const char *point);
/* Whether an argument such as "kill submit.sent" selects a case; NULL does. */
bool	crash_is_wanted(const char *wanted, const char *action,
	    const char *point);

#endif

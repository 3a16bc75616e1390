/*
 * execute.h - a statement whose rows nobody reads.
 */
#ifndef PAYONCE_DB_EXECUTE_H
#define PAYONCE_DB_EXECUTE_H

#include "common/process/exitcodes.h"
#include "frontend/lib/db/db.h"

/* 0, or EXIT_CODE_FAILED after saying why. */
static inline int
db_execute(struct cli *cli, const char *sql, int nparams,
    const char *const *params)
{
	SCOPED_ROWS PGresult *res = db_query(cli, sql, nparams, params);

	return res != NULL ? 0 : EXIT_CODE_FAILED;
}

#endif

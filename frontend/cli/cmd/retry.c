/*
 * retry.c - payonce retry: order failed or canceled tasks again.
 */
#include <stdcountof.h>

#include "common/scope.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/tasks/retry.h"

int
cmd_retry(struct cli *cli, int argc, char **argv)
{
	struct retry_options o = { .actor = cli_who() };
	const char *job = NULL;
	const struct opt opts[] = {
		OPT("job", "N", &job, NULL), OPT("actor", "A", &o.actor, NULL),
		OPT("note", "N", &o.note, NULL),
		OPT_FLAG("yes", &o.is_yes, NULL, OPT_ONCE),
		OPT_FLAG("dry-run", &o.is_dry, NULL) };
	const int n = opts_parse(cli, argc, argv, opts, countof(opts), 0, -1);
	SCOPED_TEXT char *ids = NULL;
	int rc;

	if (n < 0)
		return opts_status(n);
	if ((n > 0) == (job != NULL))
		return cli_usage(cli, "name either tasks or a job");
	if (job != NULL && (rc = opts_job(cli, &job)) != 0)
		return rc;
	if (n > 0 && (rc = watch_ids(cli, n, argv, &ids)) != 0)
		return rc;
	if ((rc = db_open(cli)) != 0)
		return rc;
	if (job != NULL)
		return retry_job(cli, job, &o);
	return retry_ids(cli, ids, &o);
}

/*
 * retry_parked.c - --retry-parked: finishes a batch's or a run's parked tasks.
 *
 * What can be had for free comes first: requests that the provider lists, and
 * those with a known id or a saved response.  The rest is bought again.
 */
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "common/conf/conf.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/report/progress.h"
#include "sql/queries.h"

/* Only the attempt that was shown.  A silent host's receipt is waited for. */
static const char	resolve_sql[] =
    "SELECT payonce.resolve(id, $3, $4, $5, force => $3 = 'requeue' AND "
    "payonce.silent_sender(id, attempt) IS NULL) FROM payonce.generation_task "
    "WHERE id = $1 AND attempt = $2 AND status = 'OUTCOME_UNKNOWN'";

/* Without the provider's key, as for most users of a service, it is skipped. */
static void
adopt_listed(struct cli *cli, const PGresult *parked,
    const struct retry_options *o, FILE *out)
{
	const char	*provider = db_text(parked, 0, "provider");
	char		*key = cli->conf != NULL && provider != NULL ?
			    conf_secret_path(cli->conf, provider) : NULL;
	PGresult	*res = NULL;
	int		 n = 0;

	if (key != NULL && access(key, R_OK) == 0)
		res = search_adopt(cli, db_text(parked, 0, "ids"), o, NULL,
		    NULL);
	for (int i = 0; i < PQntuples(res); i++)
		n += db_text(res, i, "status") != NULL;
	if (n > 0)
		(void)fprintf(out, "found   %d parked at the provider, which "
		    "%s fetched for free\n", n, o->is_dry ? "would be" :
		    n == 1 ? "is" : "are");
	PQclear(res);
	mem_free(key);
}

static int
confirm(struct cli *cli, const PGresult *parked, const struct retry_options *o,
    FILE *out)
{
	const char	*ids = db_text(parked, 0, "paid");
	struct quote	 again = { .tasks = 0 }, risk = { .tasks = 0 };
	char		 text[SUMMARY_MAX];

	if (db_i64(parked, 0, "free", 0) > 0)
		(void)fprintf(out, "known   %s parked, which the provider is "
		    "asked for again, for free\n", db_text(parked, 0, "free"));
	if (ids == NULL)
		return 0;
	if (quote_add(cli, &again, QUOTE_SQL("SELECT * FROM "
	    "payonce.generation_task WHERE id = ANY ($1::bigint[])"), 1,
	    &ids) != 0 || quote_add(cli, &risk, "SELECT currency, sum(c) AS "
	    "cost, count(*) AS tasks, count(*) - count(c) AS unpriced, NULL AS "
	    "unknown_kind FROM payonce.generation_task, coalesce(cost_actual, "
	    "cost_estimated) c WHERE id = ANY ($1::bigint[]) GROUP BY 1", 1,
	    &ids) != 0)
		return EXIT_CODE_FAILED;
	(void)fprintf(out, "at risk %s: parked, and possibly billed already\n",
	    quote_text(&risk, text));
	(void)fprintf(out, "again   %s\n", quote_text(&again, text));
	return o->is_dry || o->is_yes || input_confirm(cli) ? 0 :
	    EXIT_CODE_FAILED;
}

/* A refused task stays parked, and the summary shows it. */
static void
resolve_row(struct cli *cli, const PGresult *parked, int row,
    const struct retry_options *o)
{
	const char	*id = db_text(parked, row, "id");
	const bool	 is_free = db_bool(parked, row, "is_free");

	if (!is_free && worker_is_sending(cli, id))
		cli_fail(cli, "run this command again later", "task %s: a "
		    "worker still waits for its response", id);
	else
		PQclear(db_query(cli, resolve_sql, 5, (const char *[]){ id,
		    db_text(parked, row, "attempt"), is_free ? "adopt" :
		    "requeue", o->actor, o->note }));
}

int
parked_retry(struct cli *cli, const char *job, const struct retry_options *o,
    FILE *out)
{
	PGresult	*res = db_query(cli, sql_batch_parked, 1, &job);
	int		 rc = 0;

	if (PQntuples(res) > 0) {
		adopt_listed(cli, res, o, out);
		PQclear(res);
		res = db_query(cli, sql_batch_parked, 1, &job);
	} else if (res != NULL)
		(void)fputs("parked  nothing\n", out);
	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) > 0)
		rc = confirm(cli, res, o, out);
	for (int i = 0; rc == 0 && !o->is_dry && i < PQntuples(res); i++)
		resolve_row(cli, res, i, o);
	PQclear(res);
	return rc;
}

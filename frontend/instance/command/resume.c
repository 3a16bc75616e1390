/*
 * resume.c - serves stopped work for a command that has not ordered it.
 *
 * A gateway and a cancel do that at the user's request, and only at the servers
 * that the work has recorded.  stopped_work.sql has the rule.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/report/report.h"

enum { ADDRESSES_MAX = 1 << 20 };

/* Puts the base URL of each provider that a site serves, in JSON. */
static bool
put_addresses(struct buf *json, const char *site)
{
	SCOPED(conf_free) struct conf *conf = NULL;
	SCOPED_TEXT char *path = mem_printf("%s/payonce.conf", site);
	SCOPED_TEXT char *error = NULL;

	if (conf_load(path, &conf, &error) != 0)
		return false;
	jout_object(json, NULL);
	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->api != NULL && k->provider != NULL)
			jout_string(json, k->provider, provider_base(k->api));
	}
	jout_end_object(json);
	return buf_status(json) == 0;
}

/* The addresses become $1, and the first of these parameters $2. */
static PGresult *
query_at(struct cli *cli, const char *site, const char *sql, const char *second,
    const char *third)
{
	SCOPED_BUF struct buf addresses = { .max = ADDRESSES_MAX };

	if (!put_addresses(&addresses, site)) {
		cli_fail(cli, NULL, "%s/payonce.conf cannot be read", site);
		return NULL;
	}
	return db_query(cli, sql, 3,
	    (const char *[]){ buf_text(&addresses), second, third });
}

static int
resume_jobs(struct cli *cli, const struct instance *o)
{
	const char *batches = text_or(cli->batch,
	    text_if(o->provider != NULL, "%"));
	SCOPED_ROWS PGresult *res = query_at(cli, o->state, "SELECT "
	    "payonce.resume_job(id, $1) FROM payonce.site_jobs($2) s(id) JOIN "
	    "payonce.job USING (id) WHERE dedupe_key NOT LIKE 'batch %' OR "
	    "payonce.batch_name(dedupe_key) LIKE $3", o->guest, batches);

	if (res == NULL || instance_release(cli, o->guest) != 0)
		return EXIT_CODE_FAILED;
	if (db_count(cli, "SELECT FROM payonce.site_jobs($1) s(job_id) JOIN "
	    "payonce.stopped_job USING (job_id), payonce.open_tasks(job_id) "
	    "LIMIT 1", 1, (const char *[]){ o->guest }) > 0)
		cli_fail(cli, NULL, "note: the open tasks of other batches, "
		    "and those for other servers, wait for their own commands");
	return 0;
}

int
instance_resume_all(struct cli *cli, const struct instance *o)
{
	cli->conf_path = o->conf;

	int rc = db_open(cli);

	if (rc == 0)
		rc = resume_jobs(cli, o);
	db_close(cli);
	cli->conf_path = NULL;
	return rc;
}

int
instance_resume_canceled(struct cli *cli, const char *guest, const char *task,
    const char *job)
{
	SCOPED_ROWS PGresult *res = query_at(cli, instance_site_of(guest),
	    "SELECT is_moved, CASE WHEN NOT is_moved THEN "
	    "payonce.resume_task(id) END FROM (SELECT DISTINCT coalesce("
	    "payonce.carrier_of(t), t.id) AS id, coalesce(t.job_id, b.job_id) "
	    "AS job FROM payonce.generation_task t LEFT JOIN "
	    "payonce.vendor_batch b ON b.carrier = t.id WHERE (t.id = $2 OR "
	    "t.job_id = $3) AND t.submit_started_at IS NOT NULL AND "
	    "t.finished_at IS NULL) c, payonce.has_moved(job, $1) is_moved "
	    "ORDER BY 1 DESC", task, job);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) == 0 || !db_bool(res, 0, "is_moved"))
		return 0;
	cli_fail(cli, "set the base URL as it was then, and let any command "
	    "that uses another one end", "that was bought at another server");
	return EXIT_CODE_FAILED;
}

/*
 * disk.c - the space that tables and hosts take, and whether anything frees it.
 */
#include <sys/param.h>

#include "common/choice.h"
#include "common/scope.h"
#include "frontend/lib/advice/former_store.h"
#include "frontend/cli/doctor/doctor.h"
#include "conf/conf.h"
#include "frontend/lib/report/report.h"

enum { DAY_S = 86400, LOCAL_DAYS = 7 };

/* With a store, the other keys would delete the only copy of a sold file. */
static void
advise_retention(struct doctor *d)
{
	const struct conf *conf = d->conf;
	const bool has_store = conf != NULL && conf->store.url != NULL;
	char advice[256];

	if (has_store && conf->store.is_read) {
		const int days = MAX(LOCAL_DAYS,
		    (conf->receipt_retention_s + DAY_S - 1) / DAY_S);

		(void)snprintf(advice, sizeof(advice), "add to payonce.conf: "
		    "retain { local = %dd }. It frees the disk, and the store "
		    "keeps the files", days);
	} else {
		(void)snprintf(advice, sizeof(advice), "add to payonce.conf, "
		    "for example: retain { content = 7d  tasks = 90d }. That "
		    "deletes inputs, results and files%s after 7 days, and the "
		    "tasks after 90",
		    text_if(has_store, ", also in the store,"));
	}
	doctor_say(d, HEALTH_WARN, "retention", advice, "nothing is ever "
	    "purged, so the tables and state_dir grow with every task");
}

static void
say_retention(struct doctor *d, const PGresult *res)
{
	const char	*ages = db_text(res, 0, "ages");
	const char	*purged = db_text(res, 0, "purged");

	if (ages != NULL)
		doctor_say(d, HEALTH_OK, "retention", NULL, "keeps %s", ages);
	else if (purged != NULL)
		doctor_say(d, HEALTH_OK, "retention", NULL, "not configured; "
		    "the last purge was on %s", purged);
	else if (d->is_private)
		doctor_say(d, HEALTH_OK, "retention", NULL, "results are kept "
		    "until you purge them");
	else if (db_bool(res, 0, "has_content"))
		advise_retention(d);
	else
		doctor_say(d, HEALTH_OK, "retention", NULL, "not configured; "
		    "no task has ended yet");
	if (db_i64(res, 0, "elsewhere", 0) > 0)
		doctor_say(d, HEALTH_WARN, "retention", FORMER_STORE_ADVICE,
		    "%s objects of purged tasks remain under a former URL of "
		    "the store", db_text(res, 0, "elsewhere"));
	/* A call's recording becomes due even if there is no store. */
	if (d->conf != NULL && d->conf->store.url == NULL)
		return;
	if (db_i64(res, 0, "objects", 0) > 0)
		doctor_say(d, HEALTH_WARN, "retention", "unless a purge is "
		    "running, check that the store's key may delete; `payonce "
		    "purge --expired` shows the store's error", "the "
		    "store still has %s objects of purged tasks",
		    db_text(res, 0, "objects"));
}

void
doctor_disk(struct doctor *d)
{
	SCOPED_ROWS PGresult *use = doctor_ask(d, "disk", sql_disk_use, 0,
	    NULL);
	struct conf_retain ages = {};
	char content[16], tasks[16], local[16];

	for (int i = 0; i < PQntuples(use); i++)
		doctor_say(d, HEALTH_OK, "disk", NULL, "%s",
		    db_text(use, i, "text"));
	if (d->conf != NULL)
		ages = d->conf->retain;
	(void)snprintf(content, sizeof(content), "%d", ages.content_s);
	(void)snprintf(tasks, sizeof(tasks), "%d", ages.tasks_s);
	(void)snprintf(local, sizeof(local), "%d", ages.local_s);

	SCOPED_ROWS PGresult *res = doctor_ask(d, "retention",
	    sql_disk_retention, 3, (const char *[]){ content, tasks, local });

	if (res != NULL)
		say_retention(d, res);
}

/*
 * drain.c - collects sent requests after the last run or batch has left.
 *
 * Results expire at their providers, so payonced and the keys stay until the
 * open calls have ended.  Vendor batches are not waited for, since they may
 * take days.  sql/functions/base/stopped_work.sql keeps a batch from buying
 * meanwhile.
 */
#include "frontend/instance/keeper/drain.h"

#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "provider/protected_host.h"
#include "sql/queries.h"

enum { REFUSAL_GRACE_MS = 5000, MARK_MS = 1000 };

static const char	open_sql[] =
    "SELECT FROM payonce.generation_task t, payonce.stopped_work() s WHERE "
    "status IN ('PENDING', 'RUNNING', 'SUBMITTED') AND kind = ANY ("
    "string_to_array($1, ' ')) AND NOT payonce.is_stopped(t, s) AND NOT "
    "payonce.is_batch_row(t) LIMIT 1";

static const char	served_sql[] =
    "SELECT jobs, ARRAY(SELECT task_id FROM payonce.task_exception JOIN "
    "payonce.generation_task t ON t.id = task_id WHERE awaits = 'key' AND "
    "job_id = ANY (jobs)) AS keyless FROM payonce.served_jobs($1) jobs";

static const char	continued_sql[] =
    "SELECT DISTINCT payonce.command_name(job_id) AS name FROM "
    "payonce.generation_task t, payonce.stopped_work() s WHERE t.id = ANY ("
    "s.served) AND job_id = ANY ($1)";

static struct cli *
reconnect(const struct drain *d)
{
	struct cli	*cli = d->plan->site->cli;

	if (PQstatus(cli->db) != CONNECTION_OK)
		PQreset(cli->db);
	return cli;
}

/* If the site cannot be kept from buying, it must stop instead. */
bool
drain_begin(struct drain *d)
{
	const char	*guest = d->plan->site->guest;

	d->began_at = d->requested_at = d->accepted_at = mono_now();
	return !d->plan->is_batch || (db_count(reconnect(d), "SELECT FROM "
	    "payonce.collect_jobs(payonce.served_jobs($1))", 1, &guest) > 0 &&
	    instance_hold_more(d->plan->site->cli, guest) == 0);
}

/*
 * A stop would make the next command wait for a request that hangs.  A refusal
 * of the key that outlasts the longest interval between two polls has been
 * repeated, and nobody is there to correct the key.
 */
bool
drain_has_calls(struct drain *d)
{
	const char *params[] = { d->plan->kinds, d->leaves_jobs ? d->run : NULL,
	    bool_param(mono_diff_ms(mono_now(), d->began_at) < MARK_MS) };

	if (conf_plan_only_replays(d->plan))
		return false;

	SCOPED_ROWS PGresult *res = db_query(reconnect(d), sql_drain_calls, 3,
	    params);

	if (res == NULL)
		return false;
	if (db_bool(res, 0, "has_request"))
		d->requested_at = mono_now();
	if (!db_bool(res, 0, "is_refused"))
		d->accepted_at = mono_now();
	return db_bool(res, 0, "awaits_response") ||
	    (db_bool(res, 0, "has_calls") && mono_diff_ms(mono_now(),
	    d->accepted_at) <= REFUSAL_GRACE_MS + d->plan->poll_ms);
}

/* One vendor's open calls must not keep the keys for others on disk. */
void
drain_remove_idle_keys(struct drain *d)
{
	struct conf_plan	*p = d->plan;

	for (struct vendor *v = p->vendors; v < p->vendors + p->nvendors; v++)
		if (p->nvendors > 1 && v->is_stored && db_count(p->site->cli,
		    open_sql, 1, (const char *[]){ v->kinds }) == 0) {
			if (protected_host_is_name(v->name))
				protected_host_remove_tokens(p->site->dir);
			vendor_remove_key(p->site->dir, v->name);
			v->is_stored = false;
		}
}

void
drain_remove_all_keys(struct drain *d)
{
	struct conf_plan	*p = d->plan;
	bool			 is_stored = false;

	for (size_t i = 0; i < p->nvendors; i++) {
		is_stored |= p->vendors[i].is_stored;
		p->vendors[i].is_stored = false;
	}
	if (!is_stored)
		return;
	network_remove_passwords(p);
	vendors_remove_keys(p->site->dir, p->conf);
}

/* The instance may serve other runs meanwhile, so this goes by kinds. */
int
drain_end(struct conf_plan *p, const char *kinds, const char *own)
{
	struct cli *cli = reconnect(&(struct drain){ .plan = p });
	const bool is_running = p->site->children[CHILD_SUPERVISOR].pid != 0;
	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT * FROM "
	    "payonce.end_collection(string_to_array($1, ' '), $2)", 2,
	    (const char *[]){ kinds, bool_param(is_running) });
	int rc = 0;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		const char *name = db_text(res, i, "name");

		if (db_bool(res, i, "is_busy")) {
			(void)strlcpy(p->busy_run, name, sizeof(p->busy_run));
			rc = CONF_PLAN_BUSY;
		} else if (!text_is_same(name, own))
			cli_fail(cli, NULL, "note: this command has ended the "
			    "background collection of %s. %s", name,
			    db_text(res, i, "advice"));
	}
	return rc;
}

void
drain_suspend(struct drain *d)
{
	const struct conf_plan *p = d->plan;

	drain_done(d);
	buf_init(&d->accounts, MESSAGE_MAX);
	for (size_t i = 0; i < p->nvendors; i++) {
		if (p->vendors[i].kinds == NULL)
			return;
		buf_printf(&d->accounts, "account=%s%s", p->vendors[i].account,
		    p->vendors[i].kinds);
		buf_putc(&d->accounts, '\0');
	}
	if (buf_status(&d->accounts) == 0)
		d->served = db_query(reconnect(d), served_sql, 1,
		    (const char *[]){ p->site->guest });
}

static bool
has_account(const struct conf_plan *p, const char *account, size_t len)
{
	for (size_t i = 0; len > 0 && i < p->nvendors; i++)
		if (strncmp(p->vendors[i].account, account, len) == 0)
			return !conf_plan_only_replays(p);
	return false;
}

static int
end_lost_accounts(struct drain *d, bool has_plan)
{
	SCOPED_BUF struct buf kinds = { .max = MESSAGE_MAX };
	const char *at = NULL;

	while ((at = message_next(&d->accounts, "account", at)) != NULL)
		if (!has_plan || !has_account(d->plan, at, strcspn(at, " ")))
			buf_puts(&kinds, at + strcspn(at, " "));
	if (buf_status(&kinds) != 0)
		return EXIT_CODE_FAILED;
	return drain_end(d->plan, buf_text(&kinds), NULL);
}

static void
say_continued(const struct site *s, const char *jobs)
{
	SCOPED_ROWS PGresult *res = db_query(s->cli, continued_sql, 1, &jobs);

	for (int i = 0; i < PQntuples(res); i++)
		cli_fail(s->cli, NULL, "note: the sent requests of %s are "
		    "still being collected, and count toward the concurrency",
		    db_text(res, i, "name"));
}

int
drain_resume(struct drain *d, bool has_plan)
{
	if (d->served == NULL)
		return 0;

	const struct site *s = d->plan->site;
	const char *params[] = { db_text(d->served, 0, "jobs"),
	    db_text(d->served, 0, "keyless") };
	int rc = EXIT_CODE_FAILED;

	if (db_count(s->cli, "SELECT payonce.await_key($2), count(*) FROM "
	    "payonce.collect_jobs($1)", 2, params) == 1)
		rc = end_lost_accounts(d, has_plan);
	if (rc == 0 && s->guest[0] == '\0')
		say_continued(s, params[0]);
	drain_done(d);
	return rc;
}

void
drain_done(struct drain *d)
{
	PQclear(d->served);
	d->served = NULL;
	buf_done(&d->accounts);
}

static void
learn_kind(const struct site *s, const PGresult *kinds, int row)
{
	const char *guest = db_text(kinds, row, "guest");
	SCOPED_TEXT char *dir = mem_printf("%s%s%s", s->dir,
	    text_if(guest != NULL, "/" GUESTS "/"), text_or_empty(guest));
	SCOPED(conf_free) struct conf *conf = instance_load_conf(
	    &(struct instance){ .state = dir }, NULL);
	const struct conf_provider *api = NULL;
	char seconds[24];

	if (conf != NULL)
		api = conf_find_provider(conf, db_text(kinds, row, "provider"));
	if (api == NULL)
		return;
	(void)snprintf(seconds, sizeof(seconds), "%d",
	    (int)(provider_fetch_within_ms(api->provider) / 1000));
	PQclear(db_query(s->cli, "UPDATE payonce.kind SET fetch_within_s = $2 "
	    "WHERE kind = $1", 2,
	    (const char *[]){ db_text(kinds, row, "kind"), seconds }));
}

int
drain_learn_expiry(const struct site *s)
{
	SCOPED_ROWS PGresult *res = db_query(s->cli, "SELECT kind, provider, "
	    "payonce.guest_of(kind) AS guest FROM payonce.kind k WHERE "
	    "fetch_within_s IS NULL AND provider IS NOT NULL AND EXISTS ("
	    "SELECT FROM payonce.generation_task t WHERE t.kind = k.kind AND "
	    "t.status IN ('RUNNING', 'SUBMITTED'))", 0, NULL);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++)
		learn_kind(s, res, i);
	return 0;
}

/*
 * drain.c - collects sent requests after the last run or batch has left.
 *
 * Results expire at their providers, so payonced and the keys stay until the
 * open calls have ended.  Vendor batches are not waited for, since they may
 * take days.  sql/functions/stopped.sql keeps a batch from buying meanwhile.
 */
#include "cli/instance/drain.h"

#include <string.h>

#include "cli/cli.h"
#include "cli/instance/instance.h"
#include "common/conf/conf.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "provider/protected.h"
#include "sql/queries.h"

enum { ACCOUNTS_MAX = 1 << 16, REFUSAL_GRACE_MS = 5000, MARK_MS = 1000 };

static const char	open_sql[] =
    "SELECT FROM payonce.generation_task t, payonce.stopped_work() s WHERE "
    "status IN ('PENDING', 'RUNNING', 'SUBMITTED') AND kind = ANY ("
    "string_to_array($1, ' ')) AND NOT payonce.is_stopped(t, s) AND NOT "
    "payonce.is_batch_row(t) LIMIT 1";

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
	const char	*params[] = { d->plan->kinds,
			    d->leaves_jobs ? d->run : NULL,
			    mono_diff_ms(mono_now(), d->began_at) < MARK_MS ?
			    "t" : "f" };
	PGresult	*res;
	bool		 has_calls;

	if (plan_only_replays(d->plan) ||
	    (res = db_query(reconnect(d), sql_drain_calls, 3, params)) == NULL)
		return false;
	if (db_bool(res, 0, "has_request"))
		d->requested_at = mono_now();
	if (!db_bool(res, 0, "is_refused"))
		d->accepted_at = mono_now();
	has_calls = db_bool(res, 0, "awaits_response") ||
	    (db_bool(res, 0, "has_calls") && mono_diff_ms(mono_now(),
	    d->accepted_at) <= REFUSAL_GRACE_MS + d->plan->poll_ms);
	PQclear(res);
	return has_calls;
}

/* One vendor's open calls must not keep the keys for others on disk. */
void
drain_remove_idle_keys(struct drain *d)
{
	struct plan	*p = d->plan;

	for (struct vendor *v = p->vendors; v < p->vendors + p->nvendors; v++)
		if (p->nvendors > 1 && v->is_stored && db_count(p->site->cli,
		    open_sql, 1, (const char *[]){ v->kinds }) == 0) {
			if (protected_is_name(v->name))
				protected_remove_tokens(p->site->dir);
			vendor_remove_key(p->site->dir, v->name);
			v->is_stored = false;
		}
}

void
drain_remove_all_keys(struct drain *d)
{
	struct plan	*p = d->plan;
	bool		 is_stored = false;

	for (size_t i = 0; i < p->nvendors; i++) {
		is_stored |= p->vendors[i].is_stored;
		p->vendors[i].is_stored = false;
	}
	if (!is_stored)
		return;
	network_remove_passwords(p);
	vendors_remove_keys(p->site->dir, p->conf);
}

void
drain_suspend(struct drain *d)
{
	const struct plan	*p = d->plan;
	PGresult		*res = db_query(reconnect(d), "SELECT "
				    "payonce.served_jobs($1)", 1,
				    (const char *[]){ p->site->guest });
	struct buf		 accounts;

	drain_done(d);
	buf_init(&accounts, ACCOUNTS_MAX);
	for (size_t i = 0; i < p->nvendors; i++)
		if (p->vendors[i].is_stored)
			(void)buf_printf(&accounts, "%s ",
			    p->vendors[i].account);
	if (res != NULL && (d->accounts = buf_steal(&accounts, NULL)) != NULL)
		d->jobs = mem_strdup(PQgetvalue(res, 0, 0));
	buf_done(&accounts);
	PQclear(res);
}

static bool
has_accounts(const struct drain *d)
{
	const struct plan	*p = d->plan;
	size_t			 len = 0;

	for (size_t i = 0; i < p->nvendors; i++)
		if (p->vendors[i].account[0] != '\0' &&
		    strstr(d->accounts, p->vendors[i].account) != NULL)
			len += strlen(p->vendors[i].account) + 1;
	return len == strlen(d->accounts);
}

/*
 * Tells a command what it has done to the collection of these jobs, an SQL
 * array.  own is a run that is about to take over its calls, or NULL.
 */
static void
say_collection(const struct site *s, const char *jobs, bool continues,
    const char *own)
{
	PGresult	*res = db_query(s->cli, "SELECT coalesce(r.name, "
	    "f.label) AS name, u.advice FROM payonce.uncollected() u LEFT JOIN "
	    "payonce.run r USING (job_id) LEFT JOIN payonce.batch_folder f "
	    "USING (job_id) WHERE job_id = ANY ($1) AND (r.name = $2) IS NOT "
	    "TRUE", 2, (const char *[]){ jobs, own });

	for (int i = 0; i < PQntuples(res); i++)
		if (!continues)
			cli_fail(s->cli, NULL, "note: this command has ended "
			    "the background collection of %s. %s",
			    db_text(res, i, "name"), db_text(res, i, "advice"));
		else if (s->guest[0] == '\0')
			cli_fail(s->cli, NULL, "note: the sent requests of %s "
			    "are still being collected, and count toward the "
			    "concurrency", db_text(res, i, "name"));
	PQclear(res);
}

void
drain_resume(struct drain *d, bool has_plan)
{
	const char	*jobs = d->jobs;
	bool		 continues;

	if (jobs == NULL)
		return;
	continues = has_plan && !plan_only_replays(d->plan) && has_accounts(d);
	if (continues)
		PQclear(db_query(d->plan->site->cli, "SELECT "
		    "payonce.collect_jobs($1)", 1, &jobs));
	say_collection(d->plan->site, jobs, continues, NULL);
	drain_done(d);
}

int
drain_end_kinds(struct plan *p, const char *kinds, const char *own)
{
	PGresult	*res = db_query(reconnect(&(struct drain){ .plan = p }),
			    "SELECT * FROM payonce.stop_kinds(string_to_array("
			    "$1, ' '))", 1, &kinds);
	const char	*busy;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	busy = db_text(res, 0, "busy_run");
	(void)strlcpy(p->busy_run, busy != NULL ? busy : "",
	    sizeof(p->busy_run));
	if (busy == NULL)
		say_collection(p->site, db_text(res, 0, "jobs"), false, own);
	PQclear(res);
	return p->busy_run[0] != '\0' ? PLAN_BUSY : 0;
}

void
drain_done(struct drain *d)
{
	mem_free(d->jobs);
	mem_free(d->accounts);
	d->jobs = d->accounts = NULL;
}

static void
learn_kind(const struct site *s, const PGresult *kinds, int row)
{
	const char			*guest = db_text(kinds, row, "guest");
	const struct conf_provider	*api = NULL;
	char				 dir[SITE_PATH_MAX], seconds[24];
	struct conf			*conf;

	(void)snprintf(dir, sizeof(dir), "%s%s%s", s->dir, guest != NULL ?
	    "/" GUESTS "/" : "", guest != NULL ? guest : "");
	conf = instance_load_conf(&(struct instance){ .state = dir }, NULL);
	if (conf != NULL)
		api = conf_find_provider(conf, db_text(kinds, row, "provider"));
	if (api != NULL) {
		(void)snprintf(seconds, sizeof(seconds), "%d",
		    (int)(provider_fetch_within_ms(api->provider) / 1000));
		PQclear(db_query(s->cli, "UPDATE payonce.kind SET "
		    "fetch_within_s = $2 WHERE kind = $1", 2, (const char *[]){
		    db_text(kinds, row, "kind"), seconds }));
	}
	conf_free(&conf);
}

int
drain_learn_expiry(const struct site *s)
{
	PGresult	*res = db_query(s->cli, "SELECT kind, provider, "
	    "payonce.guest_of(kind) AS guest FROM payonce.kind k WHERE "
	    "fetch_within_s IS NULL AND provider IS NOT NULL AND EXISTS ("
	    "SELECT FROM payonce.generation_task t WHERE t.kind = k.kind AND "
	    "t.status IN ('RUNNING', 'SUBMITTED'))", 0, NULL);
	const int	 rc = res != NULL ? 0 : EXIT_CODE_FAILED;

	for (int i = 0; i < PQntuples(res); i++)
		learn_kind(s, res, i);
	PQclear(res);
	return rc;
}

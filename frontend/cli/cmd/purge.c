/*
 * purge.c - payonce purge: removes old tasks, or the content of chosen ones.
 *
 * The database logs what it purges for the hosts and the object store, so the
 * next purge completes an interrupted one.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/process/secret.h"
#include "common/statedir/sweep.h"
#include "conf/conf.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/cli/cmd/own.h"
#include "frontend/instance/instance.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/advice/former_store.h"
#include "transfer/store.h"

enum { HOST_MAX = 1024, REFUSALS_SHOWN = 20 };

struct purge {
	struct cli	*cli;
	char		*before;	/* a time, fixed for the whole run */
	char		*host;		/* this one, as the database knows it */
	const char	*state_dir;	/* that is being swept */
	PGresult	*batch;
	const char	*task, *customer, *job;
	int64_t		 kept;		/* tasks that were refused */
	int64_t		 objects;	/* deleted from the store */
	int64_t		 elsewhere;	/* objects under another URL */
	int64_t		 erased;	/* --expired: tasks without content */
	int64_t		 uploads;	/* --customer: her files */
	int64_t		 left;		/* --customer: of her deleted tasks */
	int64_t		 local;		/* --expired: copies of stored files */
	bool		 is_upkeep;	/* only what erasures have left */
	bool		 is_expired;	/* what retain { } says */
	bool		 is_run;	/* --job names one */
	bool		 with_batches;	/* the guests of a private instance */
	bool		 with_store;
	bool		 is_trial;
};

static int
refuse_age(struct cli *cli, const char *age, const char *age_s)
{
	char least[64] = "a day";

	if (cli->conf->receipt_min_s != 86400)
		(void)snprintf(least, sizeof(least), "receipt_retention (%d "
		    "seconds)", cli->conf->receipt_min_s);
	return cli_usage(cli, "--older-than must be more than %s, and \"%s\" "
	    "is %s seconds; write days as 90d, months as '6 months'", least,
	    age, age_s);
}

/* The age as a time.  Receipts of a task must be gone before it is. */
static int
find_before(struct purge *p, const char *age)
{
	struct cli	*cli = p->cli;
	char		*kept = mem_printf("%d", cli->conf->receipt_min_s);
	const char	*params[] = { age, kept }, *state;
	PGresult	*res = db_try(cli, "SELECT now() - $1::interval AS t, "
	    "extract(epoch FROM $1::interval)::bigint AS age_s, "
	    "$1::interval > $2::int * interval '1 second' AS is_old", 2,
	    params);
	int		 rc = 0;

	state = res != NULL ? PQresultErrorField(res, PG_DIAG_SQLSTATE) : NULL;
	if (state != NULL && (strncmp(state, "22", 2) == 0))
		rc = cli_usage(cli, "--older-than must be an age such as 90d "
		    "or '6 months', not \"%s\"", age);
	else if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		db_explain(cli, res);
		rc = EXIT_CODE_FAILED;
	} else if (!db_bool(res, 0, "is_old"))
		rc = refuse_age(cli, age, db_text(res, 0, "age_s"));
	else if ((p->before = mem_strdup(db_text(res, 0, "t"))) == NULL)
		rc = EXIT_CODE_FAILED;
	mem_free(kept);
	PQclear(res);
	return rc;
}

/* The name that payonced keeps with its files; "": it never ran here. */
static int
find_host(struct purge *p)
{
	char	*path = mem_printf("%s/host_id", p->cli->conf->state_dir);

	if (path == NULL || fd_read_file(path, HOST_MAX, &p->host, NULL) != 0)
		p->host = mem_strdup("");
	mem_free(path);
	if (p->host == NULL)
		return EXIT_CODE_FAILED;
	p->host[strcspn(p->host, "\r\n")] = '\0';
	return 0;
}

/* For priv_call(): a folder of the service's is no place for root. */
static int
check_files(void *arg)
{
	const struct purge	*p = arg;
	char			*path = mem_printf("%s/artifacts",
				    p->cli->conf->state_dir);
	const bool		 is_ok = path != NULL &&
				    (access(path, W_OK | X_OK) == 0 ||
				    errno == ENOENT);

	if (!is_ok)
		cli_fail(p->cli, "the tasks are unchanged; fix that and run "
		    "the command again", "cannot remove files in %s: %s",
		    path != NULL ? path : "state_dir", strerror(errno));
	mem_free(path);
	return is_ok ? 0 : EXIT_CODE_FAILED;
}

/*
 * One batch is one transaction; *next is "" after the last one.  Files are
 * removed later, so an interruption leaves no task without its files.
 */
static int
purge_batch(struct purge *p, char **next, int64_t *count)
{
	const char	*params[] = { p->before, p->with_store ? "t" : "f",
		    *next, p->is_trial ? "t" : "f" };
	PGresult	*res = db_query(p->cli, "SELECT next_after, "
	    "cardinality(tasks) AS n FROM payonce.purge_old($1, $2, $3, $4)",
	    4, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	*count += db_i64(res, 0, "n", 0);
	mem_free(*next);
	*next = mem_strdup(PQgetvalue(res, 0, 0));
	PQclear(res);
	return *next != NULL ? 0 : EXIT_CODE_FAILED;
}

static void
count_erased(struct purge *p, const PGresult *res, int64_t *count)
{
	for (int row = 0; row < PQntuples(res); row++)
		if (db_text(res, row, "refusal") == NULL)
			++*count;
		else if (p->kept++ < REFUSALS_SHOWN)
			(void)fprintf(stderr, "task %s is not purged: %s\n",
			    db_text(res, row, "task_id"),
			    db_text(res, row, "refusal"));
}

static int
erase_job(struct purge *p, int64_t *count)
{
	const char	*params[] = { p->job, p->with_store ? "t" : "f",
		    p->is_trial ? "t" : "f" };
	PGresult	*res;

	p->is_run = db_count(p->cli, "SELECT FROM payonce.run WHERE job_id = "
	    "$1", 1, params) > 0;
	if ((res = db_query(p->cli, "SELECT * FROM payonce.purge_job($1, $2, "
	    "$3)", 3, params)) == NULL)
		return EXIT_CODE_FAILED;
	count_erased(p, res, count);
	PQclear(res);
	if (p->kept == 0)
		return 0;
	cli_fail(p->cli, "`payonce parked` shows how to resolve a parked task; "
	    "let an open one end, or cancel it", "nothing of job %s was purged",
	    p->job);
	return EXIT_CODE_FAILED;
}

/* Names the guests with tasks that --batches would reach; returns how many. */
static int
report_left_out(const struct purge *p)
{
	struct cli	*cli = p->cli;
	char		 age[16];
	PGresult	*res;
	int		 count;

	if (p->with_batches || cli->batch != NULL || p->task != NULL ||
	    p->job != NULL || instance_site_of(NULL) == NULL)
		return 0;
	(void)snprintf(age, sizeof(age), "%d", p->is_expired ?
	    cli->conf->retain.content_s : 0);
	res = db_query(cli, "SELECT label FROM payonce.batch_folder f WHERE "
	    "EXISTS (SELECT FROM payonce.generation_task t WHERE t.job_id = "
	    "f.job_id AND payonce.guest_of(kind) IS NOT NULL AND (finished_at "
	    "< $1 OR purged_at IS NULL AND (customer = btrim($2) OR "
	    "finished_at < now() - nullif($3, 0) * interval '1 second'))) "
	    "ORDER BY 1", 3, (const char *[]){ p->before, p->customer, age });
	(void)fflush(stdout);
	for (count = 0; count < PQntuples(res); count++)
		term_wrap(cli, stderr, "left out: the batch ", "  ",
		    db_text(res, count, "label"));
	PQclear(res);
	if (count > 0) {
		(void)fputs("  To purge batches too:\n", stderr);
		again_print(stderr, &(struct again){ .option = "--batches" });
	}
	return count;
}

static int
erase_uploads(struct purge *p)
{
	const char	*sql = "SELECT FROM unnest("
			    "payonce.erase_uploads(btrim($1), NULL))";

	if (p->is_trial)
		sql = "SELECT DISTINCT attachment FROM "
		    "payonce.attachment_upload WHERE customer = btrim($1)";
	p->uploads = db_count(p->cli, sql, 1, &p->customer);
	return p->uploads >= 0 ? 0 : EXIT_CODE_FAILED;
}

/* The objects that a purge by age has left in the store. */
static int
erase_left_objects(struct purge *p)
{
	const char	*sql = "SELECT payonce.erase_left_objects(btrim($1), "
			    "NULL) AS n";

	if (p->is_trial)
		sql = "SELECT count(*) AS n FROM payonce.purge_object "
		    "WHERE customer = btrim($1)";

	SCOPED_ROWS PGresult *res = db_query(p->cli, sql, 1, &p->customer);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	p->left = db_i64(res, 0, "n", 0);
	return 0;
}

/* Purges the tasks of erased customers that have ended since. */
static int
continue_erasures(struct purge *p)
{
	PGresult	*res;
	int64_t		 count;

	do {
		res = db_query(p->cli, "SELECT payonce.continue_erasures() "
		    "AS n", 0, NULL);
		if (res == NULL)
			return EXIT_CODE_FAILED;
		count = db_i64(res, 0, "n", 0);
		p->erased += count;
		PQclear(res);
	} while (count > 0);
	return 0;
}

/*
 * As purge_batch(), for --task and --customer.  If this host has no store, one
 * that has deletes the customer's objects.
 */
static int
erase_batch(struct purge *p, char **next, int64_t *count)
{
	const char	*params[] = { p->task, p->customer, *next,
		    p->with_store || p->customer != NULL ? "t" : "f",
		    p->is_trial ? "t" : "f" };
	PGresult	*res = db_query(p->cli, "SELECT * FROM "
	    "payonce.purge_content(CASE WHEN $1::bigint > 0 THEN ARRAY[$1] "
	    "ELSE ARRAY(SELECT id FROM payonce.generation_task WHERE customer "
	    "= btrim($2) AND id > $3 AND payonce.in_purge_scope(kind, job_id) "
	    "ORDER BY id LIMIT 1000) END, $4, $5)", 5, params);
	const int	 rows = PQntuples(res);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	count_erased(p, res, count);
	mem_free(*next);
	*next = mem_strdup(rows > 0 && p->task == NULL ?
	    db_text(res, rows - 1, "task_id") : "");
	PQclear(res);
	if (*count + p->kept + p->uploads + p->left > 0)
		return *next != NULL ? 0 : EXIT_CODE_FAILED;
	if (report_left_out(p) > 0)
		cli_fail(p->cli, NULL, "customer \"%s\" has no tasks outside "
		    "batches, so nothing was purged", p->customer);
	else
		cli_fail(p->cli, "`payonce cost --by customer` lists the "
		    "customers", "customer \"%s\" has no tasks or uploads",
		    p->customer);
	return EXIT_CODE_FAILED;
}

/* A pause as long as each step leaves the server to others. */
static int
expire(struct purge *p, const char *sql, int age_s, int64_t *count)
{
	char		 age[16], reclaim[16], next[24] = "0";
	const char	*params[] = { age, reclaim, p->with_store ? "t" : "f",
		    next, p->is_trial ? "t" : "f" };
	struct mono	 began;
	PGresult	*res;

	(void)snprintf(age, sizeof(age), "%d", age_s);
	(void)snprintf(reclaim, sizeof(reclaim), "%d",
	    p->cli->conf->gateway.reclaim_s);
	while (age_s > 0 && next[0] != '\0') {
		began = mono_now();
		if ((res = db_query(p->cli, sql, 5, params)) == NULL)
			return EXIT_CODE_FAILED;
		*count += db_i64(res, 0, "n", 0);
		(void)strlcpy(next, PQgetvalue(res, 0, 0), sizeof(next));
		PQclear(res);
		(void)poll(NULL, 0, (int)mono_diff_ms(mono_now(), began));
	}
	return 0;
}

/* A row that cannot be deleted must not keep any content. */
static bool
expire_all(struct purge *p, int64_t *count)
{
	const struct conf_retain	*r = &p->cli->conf->retain;
	int				 rows_rc, content_rc, local_rc = 0;

	rows_rc = expire(p, "SELECT * FROM "
	    "payonce.expire_tasks($1, $2, $3, $4, $5)", r->tasks_s, count);
	content_rc = expire(p, "SELECT * FROM "
	    "payonce.expire_content($1, $2, $3, $4, $5)", r->content_s,
	    &p->erased);
	if (r->local_s > 0)
		local_rc = purge_local(p->cli, p->is_trial, &p->local);
	return rows_rc == 0 && content_rc == 0 && local_rc == 0;
}

static int
purge_records(struct purge *p)
{
	const char	*before = p->before;
	PGresult	*res;
	bool		 has_more = true;

	while (has_more) {
		if ((res = db_query(p->cli, "SELECT payonce.purge_records($1) "
		    "AS more", 1, &before)) == NULL)
			return EXIT_CODE_FAILED;
		has_more = db_bool(res, 0, "more");
		PQclear(res);
	}
	return 0;
}

static int
sweep_batch(void *arg)
{
	const struct purge	*p = arg;

	return sweep_host(p->state_dir, PQgetvalue(p->batch, 0, 0));
}

/* Does now what that host's payonced would do at its next heartbeat. */
static int
sweep(struct purge *p, const char *host, const char *state_dir)
{
	char		 position[24] = "0";
	const char	*params[] = { host, position }, *pending;
	int		 rc = SWEEP_DONE;

	p->state_dir = state_dir;
	while (rc == SWEEP_DONE) {
		if ((p->batch = db_query(p->cli, "SELECT payonce.purge_pending("
		    "$1, $2), payonce.purge_swept($1, $2)", 2, params)) == NULL)
			return EXIT_CODE_FAILED;
		if (PQgetisnull(p->batch, 0, 0)) {
			PQclear(p->batch);
			return 0;
		}
		pending = PQgetvalue(p->batch, 0, 0);
		(void)snprintf(position, sizeof(position), "%lld",
		    (long long)num_take(&pending));
		rc = priv_call(p->cli->conf->user, sweep_batch, p);
		PQclear(p->batch);
	}
	if (rc == SWEEP_BUSY)
		return 0;
	cli_fail(p->cli, "run it as root or as the service's user; payonced "
	    "also retries", "the database is purged, but copies remain in %s",
	    state_dir);
	return EXIT_CODE_FAILED;
}

/* All hosts of a private instance are here, and most of them are stopped. */
static int
sweep_here(struct purge *p)
{
	PGresult	*res;
	char		*dir;
	int		 rc = sweep(p, p->host, p->cli->conf->state_dir);

	if (rc != 0 || instance_site_of(NULL) == NULL)
		return rc;
	if ((res = db_query(p->cli, "SELECT owner, payonce.guest_of(owner) AS "
	    "guest FROM payonce.host WHERE pid <> 0 AND swept < (SELECT "
	    "max(id) FROM payonce.purge_log)", 0, NULL)) == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; rc == 0 && i < PQntuples(res); i++) {
		dir = mem_printf("%s/state", instance_site_of(db_text(res, i,
		    "guest")));
		if (dir == NULL)
			rc = EXIT_CODE_FAILED;
		else if (access(dir, F_OK) == 0)
			rc = sweep(p, db_text(res, i, "owner"), dir);
		mem_free(dir);
	}
	PQclear(res);
	return rc;
}

/* The bucket may have been copied, so every object is deleted here too. */
static bool
delete_object(struct purge *p, const struct store_access *store,
    const PGresult *due, int row)
{
	const char	*name = db_text(due, row, "name");
	const char	*elsewhere = db_text(due, row, "elsewhere");
	const char	*params[] = { db_text(due, row, "id"), store->url };
	char		 why[STORE_WHY], *shown;
	const int	 status = store_request(store, "DELETE", name, -1, why);

	if (status / 100 != 2 &&
	    (status != 404 || strstr(why, "NoSuchKey") == NULL)) {
		cli_fail(p->cli, "check that the store is up and its key may "
		    "delete, then run this command again",
		    "cannot delete %s from the store: %s", name, why);
		return false;
	}
	if (elsewhere == NULL) {
		p->objects++;
		return db_count(p->cli, "SELECT payonce.purge_deleted($1)", 1,
		    params) == 1;
	}
	if (p->elsewhere++ < REFUSALS_SHOWN) {
		shown = term_clean(name);
		(void)fprintf(stderr, "%s/%s is not deleted\n", elsewhere,
		    shown != NULL ? shown : "");
		mem_free(shown);
	}
	return db_count(p->cli, "SELECT payonce.purge_deleted_copy($1, $2)", 2,
	    params) == 1;
}

/* Returns the number of objects that were due, or -1. */
static int
delete_batch(struct purge *p, const struct store_access *store)
{
	PGresult	*res = db_query(p->cli, "SELECT * FROM "
	    "payonce.due_objects($1)", 1, (const char *[]){ store->url });
	int		 rows = res != NULL ? PQntuples(res) : -1;

	for (int row = 0; row < rows; row++)
		if (!delete_object(p, store, res, row))
			rows = -1;
	PQclear(res);
	return rows;
}

static int
delete_objects(struct purge *p)
{
	const struct conf	*conf = p->cli->conf;
	char			*path = conf_store_secret(conf), *key = NULL;
	size_t			 len = 0;
	int			 n = -1;

	if (path != NULL && confine_read_secret(path, &key, &len) == 0 &&
	    priv_drop(conf->user) == 0) {
		const struct store_access store = { conf->store.url,
		    conf->store.region, conf->store.proxy, key };

		do
			n = delete_batch(p, &store);
		while (n > 0);
	} else
		cli_fail(p->cli, "`payonce doctor` checks it; then run this "
		    "command again", "cannot use the store's key");
	mem_free_secret(key, len);
	mem_free(path);
	return n == 0 ? 0 : EXIT_CODE_FAILED;
}

static void
print_summary(const struct purge *p, long long count, const char *hosts)
{
	const char	*s = count == 1 ? "" : "s";
	const long long	 erased = p->is_expired ? p->erased : count;

	if (p->before != NULL)
		(void)printf("%lld task%s %s, with %s files\n", count, s,
		    p->is_trial ? "would be "
		    "deleted" : count == 1 ? "was deleted" :
		    "were deleted", count == 1 ? "its" : "their");
	if (p->is_expired ? p->cli->conf->retain.content_s > 0 || erased > 0 :
	    p->before == NULL)
		(void)printf("the content of %lld task%s %s purged\n", erased,
		    erased == 1 ? "" : "s", p->is_trial ? "would be" : "is");
	if (p->is_expired && p->cli->conf->retain.local_s > 0)
		(void)printf("local copies of stored files that %s removed: "
		    "%lld\n", p->is_trial ? "would be" : "are",
		    (long long)p->local);
	if (p->uploads > 0)
		(void)printf("uploads that %s purged, unless a task or another "
		    "customer holds the file: %lld\n", p->is_trial ?
		    "would be" : "are", (long long)p->uploads);
	if (p->left > 0)
		(void)printf("objects of deleted tasks that %s purged: %lld\n",
		    p->is_trial ? "would be" : "are", (long long)p->left);
	if (p->is_run)
		(void)printf("the run's name %s free\n", p->is_trial ?
		    "would be" : "is");
	if (p->kept > 0)
		(void)printf("not purged: %lld\n", (long long)p->kept);
	if (p->with_store && !p->is_trial)
		(void)printf("objects deleted from the store: %lld\n",
		    (long long)p->objects);
	else if (!p->with_store && p->cli->conf->store.url != NULL)
		(void)printf("without --store, the store keeps its copies\n");
	if (hosts != NULL)
		(void)printf("payonced has yet to remove the copies on: %s\n",
		    hosts);
}

static int
report(const struct purge *p, long long count)
{
	PGresult	*res = db_query(p->cli, "SELECT string_agg(owner, ', ')"
	    " AS text, to_json(coalesce(array_agg(owner), '{}')) AS json FROM "
	    "payonce.host WHERE pid <> 0 AND (retired_at = left_at OR "
	    "waived_at > seen_at) IS NOT TRUE AND swept < (SELECT max(id) FROM "
	    "payonce.purge_log)", 0, NULL);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (p->cli->is_json)
		(void)printf("{\"purged\":%lld,\"kept\":%lld,\"objects\":%lld,"
		    "\"uploads\":%lld,\"local\":%lld,\"pending_hosts\":%s}\n",
		    count + p->erased, (long long)p->kept,
		    (long long)p->objects, (long long)p->uploads,
		    (long long)p->local, db_text(res, 0, "json"));
	else
		print_summary(p, count, db_text(res, 0, "text"));
	PQclear(res);
	(void)report_left_out(p);
	if (p->elsewhere > 0)
		cli_fail(p->cli, FORMER_STORE_ADVICE, "objects that are not "
		    "deleted, because they were stored under another URL: "
		    "%lld", (long long)p->elsewhere);
	return p->kept + p->elsewhere > 0 ? EXIT_CODE_FAILED : 0;
}

static int
prepare_expired(struct purge *p)
{
	const struct conf	*conf = p->cli->conf;
	char			 age[32];

	if (conf->retain.content_s == 0 && conf->retain.tasks_s == 0 &&
	    conf->retain.local_s == 0 && !p->is_upkeep &&
	    db_count(p->cli, "SELECT WHERE payonce.is_erasure_due($1, '0')", 1,
	    (const char *[]){ conf->store.url }) != 1)
		return cli_usage(p->cli, "--expired needs a section retain { } "
		    "in %s; PURGE.md says what each of its keys deletes",
		    conf->path);
	p->with_store |= conf->store.url != NULL;
	if (p->is_upkeep)
		return 0;
	(void)snprintf(age, sizeof(age), "%d seconds", conf->retain.tasks_s);
	return conf->retain.tasks_s > 0 ? find_before(p, age) : 0;
}

/* Guests are reached only with --batches, or if --state selects one. */
static int
set_scope(struct purge *p)
{
	struct cli	*cli = p->cli;
	const char	*job = NULL;

	if (opts_job(cli, &job) != 0)
		return EXIT_CODE_FAILED;
	if (job != NULL || p->with_batches)
		(void)snprintf(cli->settings, sizeof(cli->settings),
		    "payonce.purge_scope=%s", job != NULL ? job : "*");
	else if ((p->task != NULL || p->job != NULL) && db_count(cli, "SELECT "
	    "FROM payonce.generation_task WHERE (id = $1 OR job_id = $2) AND "
	    "payonce.guest_of(kind) IS NOT NULL LIMIT 1", 2,
	    (const char *[]){ p->task, p->job }) > 0) {
		cli_fail(cli, NULL, "that belongs to a batch, so nothing was "
		    "purged.  To purge it:");
		again_print(stderr, &(struct again){ .option = "--batches" });
		return EXIT_CODE_FAILED;
	}
	return 0;
}

/* It deletes what was paid for, so the private instance must be named. */
static int
need_state(const struct cli *cli)
{
	struct instance	 runs = { .state = NULL };

	if (cli->command != NULL || cli->conf_path != NULL ||
	    instance_is_shadowed() ||
	    !instance_default_state(&runs, INSTANCE_RUNS) ||
	    !instance_exists(runs.state))
		return 0;
	cli_fail(cli, NULL, "no service is configured, and nothing was "
	    "purged.  To purge the private instance, name it:");
	again_print(stderr, &(struct again){ .option = "--state",
	    .value = runs.state });
	return EXIT_CODE_FAILED;
}

static int
prepare(struct purge *p, const char *age)
{
	struct cli	*cli = p->cli;
	int64_t		 id;
	int		 rc;
	const int	 modes = (age != NULL) + (p->task != NULL) +
			    (p->customer != NULL) + (p->job != NULL) +
			    p->is_expired;

	if (modes == 0)
		return cli_usage(cli, "--job, --expired, --task, --customer or "
		    "--older-than is missing");
	if (modes > 1)
		return cli_usage(cli, "give only one of --task, --customer, "
		    "--job, --older-than and --expired");
	if (p->task != NULL && !opts_i64(cli, "--task", p->task, 1, &id))
		return EXIT_CODE_USAGE;
	if (cli->conninfo != NULL)
		return cli_usage(cli, "files are removed as well, so it needs "
		    "the configuration of this host, -c FILE, and not -d");
	if ((rc = need_state(cli)) != 0 || (rc = db_open_own(cli)) != 0 ||
	    (p->job != NULL && (rc = opts_job(cli, &p->job)) != 0) ||
	    (rc = set_scope(p)) != 0 ||
	    (p->is_expired && (rc = prepare_expired(p)) != 0) ||
	    (age != NULL && (rc = find_before(p, age)) != 0))
		return rc;
	if (p->with_store && cli->conf->store.url == NULL)
		return cli_usage(cli, "--store needs a store { } section in "
		    "the configuration");
	p->with_store |= p->customer != NULL && cli->conf->store.url != NULL;
	if (age != NULL && !p->is_trial &&
	    priv_call(cli->conf->user, check_files, p) != 0)
		return EXIT_CODE_FAILED;
	return find_host(p);
}

int
cmd_purge(struct cli *cli, int argc, char **argv)
{
	struct purge	 p = { .cli = cli };
	const char	*age = NULL;
	const struct opt opts[] = {
		OPT("older-than", "AGE", &age, NULL),
		OPT_FLAG("dry-run", &p.is_trial,
		    "count the tasks and change nothing"),
		OPT("task", "ID", &p.task, NULL),
		OPT("customer", "C", &p.customer, NULL),
		OPT("job", "NAME", &p.job,
		    "erase a run's content, and free its name"),
		OPT_FLAG("store", &p.with_store,
		    "also delete the files from the object store"),
		OPT_FLAG("expired", &p.is_expired,
		    "apply retain { } now, as payonced does by itself"),
		OPT_FLAG("batches", &p.with_batches,
		    "include the batches of the private instance"),
		OPT_FLAG("service", &p.is_upkeep, NULL) };
	char		*next;
	int64_t		 count = 0;
	bool		 is_complete = true;
	int		 rc;

	if ((rc = opts_parse(cli, argc, argv, opts, 9, 0, 0)) < 0)
		return opts_status(rc);
	next = mem_strdup("0");
	rc = next != NULL ? prepare(&p, age) : EXIT_CODE_FAILED;
	if (rc == 0 && p.is_expired && !p.is_trial)
		is_complete = continue_erasures(&p) == 0;
	if (rc == 0 && p.is_expired && !p.is_upkeep)
		is_complete &= expire_all(&p, &count);
	if (rc == 0 && p.customer != NULL && cli->batch == NULL)
		rc = erase_uploads(&p);
	if (rc == 0 && p.customer != NULL && cli->batch == NULL)
		rc = erase_left_objects(&p);
	if (rc == 0 && p.job != NULL)
		rc = erase_job(&p, &count);
	while (rc == 0 && !p.is_expired && p.job == NULL && next[0] != '\0')
		rc = age != NULL ? purge_batch(&p, &next, &count) :
		    erase_batch(&p, &next, &count);
	if (rc == 0 && !p.is_trial && p.before != NULL && cli->batch == NULL)
		is_complete &= purge_records(&p) == 0;
	if (rc == 0 && !p.is_trial)
		rc = sweep_here(&p);
	if (rc == 0 && !p.is_trial && p.with_store)
		rc = delete_objects(&p);
	if (rc == 0)
		rc = is_complete ? report(&p, count) : EXIT_CODE_FAILED;
	mem_free(p.before);
	mem_free(p.host);
	mem_free(next);
	return rc;
}

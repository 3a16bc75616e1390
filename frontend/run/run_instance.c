/*
 * run_instance.c - joins and leaves the private instance; see run_instance.h.
 */
#include "frontend/run/run_instance.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/command/exit_wait.h"
#include "frontend/lib/command/wait.h"
#include "frontend/run/protected_host.h"

#define PLACEHOLDER	"replay-only"

enum { TICK_MS = 20, SILENT_MS = 3000, JOB_SIZE = 24 };

static const char	addresses_sql[] =
    "SELECT DISTINCT ON (a.account) a.account, a.address "
    "FROM payonce.run r LEFT JOIN payonce.run_address a USING (job_id) "
    "WHERE r.name = $1 ORDER BY a.account, a.added_at DESC";

bool
run_instance_has_options(const struct run_instance *o)
{
	return instance_has_options(&o->options) || o->options.leaves_jobs ||
	    o->options.has_lookups;
}

/* A base URL's path is part of a request, so the recorded one is set too. */
static void
pretend_vendor(const struct sdk *s, const struct conf *conf,
    const char *address)
{
	const struct conf_provider *p = NULL;

	if (conf != NULL)
		p = conf_find_provider(conf, s->vendor);
	if (sdk_variable(s->keys) == NULL && s->fallback != NULL)
		(void)setenv(s->fallback, PLACEHOLDER, 1);
	else if (sdk_variable(s->keys) == NULL)
		for (size_t i = 0; s->keys[i] != NULL; i++)
			(void)setenv(s->keys[i], PLACEHOLDER, 1);
	if (s->urls[0] != NULL && sdk_variable(s->urls) == NULL && p != NULL &&
	    strcmp(provider_base(p->provider), address) != 0)
		(void)setenv(s->urls[0], address, 1);
}

/* Where one key serves two accounts, the second has its provider's name. */
static const char *
vendor_of(const struct conf *conf, const char *account)
{
	if (conf == NULL || account == NULL)
		return account;

	const struct conf_provider *p = conf_find_provider(conf, account);

	if (p == NULL)
		return account;
	return provider_secret_name(p->provider);
}

/* The vendors that the run has used get placeholders, and so do real keys. */
static void
pretend_keys(const struct run_instance *o, const PGresult *res)
{
	SCOPED(conf_free) struct conf *conf =
	    instance_load_conf(&o->options, NULL);
	const char *variable;

	if (conf != NULL)
		sdks_add(conf);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if ((variable = sdk_variable(s->keys)) != NULL)
			(void)setenv(variable, PLACEHOLDER, 1);
		for (int row = 0; row < PQntuples(res); row++)
			if (text_is_same(vendor_of(conf, db_text(res, row,
			    "account")), s->vendor) && !sdk_is_kept(s) &&
			    !sdks_is_exempt(s->vendor))
				pretend_vendor(s, conf, db_text(res, row,
				    "address"));
	}
}

static int
refuse_replay(const struct cli *cli, const struct run_instance *o,
    const char *run)
{
	cli_fail(cli, "restore the state directory, or name it with --state; "
	    "to record the run, leave out --replay-only", "%s has no run %s to "
	    "replay", o->options.state, run);
	return EXIT_CODE_FAILED;
}

/* The run's addresses, after its protected hosts were recalled; or NULL. */
static PGresult *
read_addresses(struct cli *cli, const char *run)
{
	if (db_open(cli) != 0)
		return NULL;

	PGresult *res = db_query(cli, addresses_sql, 1, &run);

	if (res == NULL || protected_host_recall(cli, run) == 0)
		return res;
	PQclear(res);
	return NULL;
}

static int
join_replay(struct cli *cli, struct run_instance *o, const char *run)
{
	struct instance visit = { .state = o->options.state };
	int rc;

	if (access(visit.state, F_OK) != 0)
		return refuse_replay(cli, o, run);
	if ((rc = instance_join(cli, &visit, INSTANCE_VERB)) != 0)
		return rc;
	cli->conf_path = visit.conf;

	SCOPED_ROWS PGresult *res = read_addresses(cli, run);

	db_close(cli);
	cli->conf_path = NULL;
	if (res == NULL) {
		rc = EXIT_CODE_FAILED;
	} else if (PQntuples(res) == 0) {
		rc = refuse_replay(cli, o, run);
	} else {
		pretend_keys(o, res);
		rc = instance_join(cli, &o->options, INSTANCE_RUN);
	}
	instance_leave(&visit);
	return rc;
}

int
run_instance_join(struct cli *cli, struct run_instance *o, const char *run)
{
	struct instance	*i = &o->options;
	int		 rc;

	i->run = run;
	o->has_state_option = i->state != NULL || instance_is_shadowed();
	/* instance_join() explains -c, -d and a missing HOME. */
	if (i->only_replays && cli->conf_path == NULL &&
	    cli->conninfo == NULL &&
	    (i->state != NULL || instance_default_state(i, INSTANCE_RUNS)))
		rc = join_replay(cli, o, run);
	else
		rc = instance_join(cli, i, INSTANCE_RUN);
	if (rc != 0)
		return rc;
	o->origin = o->options.origin;
	o->key = o->options.key;
	o->vendors = o->options.vendors;
	o->state = o->options.state;
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", o->state);
	return 0;
}

/* Connects to the database; false if that fails, or the run has no job. */
static bool
open_job(struct cli *cli, const struct run_instance *o, const char *run,
    char ret[JOB_SIZE])
{
	SCOPED_ROWS PGresult *res = NULL;

	cli->conf_path = o->conf;
	if (db_open(cli) == 0)
		res = db_query(cli, "SELECT job_id FROM payonce.run WHERE name "
		    "= $1", 1, &run);
	cli->conf_path = NULL;
	if (PQntuples(res) == 0)
		return false;
	(void)strlcpy(ret, PQgetvalue(res, 0, 0), JOB_SIZE);
	return ret[0] != '\0';
}

void
run_instance_halt(struct cli *cli, struct run_instance *o, const char *run)
{
	char	 job[JOB_SIZE];

	if (!o->options.only_replays && open_job(cli, o, run, job))
		exit_wait_stop_job(cli, job);
	db_close(cli);
	exit_wait_expect_kill(&o->options);
}

void
run_instance_await(struct cli *cli, struct run_instance *o, const char *run)
{
	char	 job[JOB_SIZE];

	if (o->options.is_final && !o->options.only_replays &&
	    open_job(cli, o, run, job))
		exit_wait_await(cli, &o->options, job);
	db_close(cli);
}

void
run_instance_leave(const struct cli *cli, struct run_instance *o)
{
	const char	*state = o->options.state;

	instance_leave(&o->options);
	for (int64_t ms = 0; o->options.leaves_jobs && state != NULL &&
	    !(o->options.is_final && wait_count_signals() > 1) &&
	    instance_is_running(state); ms += TICK_MS) {
		if (ms == SILENT_MS && !cli->is_json)
			cli_fail(cli, NULL, "waiting for %s to stop: a request "
			    "is in flight, or another command uses it", state);
		(void)poll(NULL, 0, TICK_MS);
	}
}

/*
 * batch_site.c - where a batch's state is.
 *
 * A batch's name is a digest of its key.  A state that has been made under that
 * name is always found again, so only the first start chooses a place.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/totals.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

#define RECORD	".payonce-state"	/* in the output directory */

static bool
name_batch(const char *key, char ret[GUEST_NAME_SIZE])
{
	char	 digest[SHA256_TEXT];

	if (sha256_text(key, strlen(key), digest) != 0)
		return false;
	(void)strlcpy(ret, digest, GUEST_NAME_SIZE);
	return true;
}

/* The state directory that an output directory names, or NULL. */
static char *
read_record(const char *out)
{
	SCOPED_TEXT char *text = directory_read_in(out, RECORD, PATH_MAX);

	if (text == NULL || text[0] != '/')
		return NULL;
	text[strcspn(text, "\n")] = '\0';
	return scope_take(&text);
}

static void
set_state(struct instance *o, const char *state, const char *guest)
{
	char	 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s%s%s", state,
	    text_if(guest != NULL, "/" GUESTS "/"), text_or_empty(guest));
	(void)strlcpy(o->default_state, path, sizeof(o->default_state));
	o->state = o->default_state;
}

static bool
has_guest(const char *state, const char *name)
{
	char	 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/" GUESTS "/%s", state, name);
	return instance_exists(path);
}

static bool
find_guest(struct instance *o, const char *state, const char *name)
{
	if (!has_guest(state, name))
		return false;
	set_state(o, state, name);
	return true;
}

/* Sets the state, if the batch has one. */
static bool
find_state(struct instance *o, const char *name, const char *record)
{
	struct instance	 usual = { .state = NULL };

	/* Release 0.5 refuses a guest's batch, but leaves an empty state. */
	if ((record == NULL || !has_guest(record, name)) &&
	    instance_default_state(&usual, name) &&
	    instance_exists(usual.state))
		set_state(o, usual.state, NULL);
	else if (instance_default_state(&usual, INSTANCE_RUNS) &&
	    find_guest(o, usual.state, name))
		return true;
	else if (record == NULL || !instance_exists(record))
		return false;
	else if (!find_guest(o, record, name))
		set_state(o, record, NULL);
	return true;
}

int
instance_refuse_missing(const struct cli *cli, const char *out)
{
	SCOPED_TEXT char *record = read_record(out);
	SCOPED_TEXT char *shown = term_clean(text_or_empty(record));

	cli_fail(cli, NULL, "%s belongs to a batch that was purged, or whose "
	    "state is not here; nothing was bought\n"
	    "  next: copy %s%s from the machine on which the batch ran, and "
	    "add --state COPY.  Another --out buys every row again", out,
	    record != NULL ? "the directory " :
	    "the state directory that its first start printed", shown);
	return EXIT_CODE_FAILED;
}

int
instance_select_batch(struct cli *cli, struct instance *o)
{
	static char name[GUEST_NAME_SIZE];
	const char *out = o->state;
	SCOPED_TEXT char *key = directory_read_in(out, BATCH_MARKER, PATH_MAX);
	char state[PATH_MAX];

	if (key == NULL) {
		if (guest_split(out, state, name))
			cli->batch = name;
		return 0;
	}

	SCOPED_TEXT char *record = read_record(out);

	if (name_batch(key, name))
		cli->batch = name;
	if (!find_state(o, name, record))
		return instance_refuse_missing(cli, out);
	return 0;
}

static int
query(struct cli *cli, const char *state, const char *sql, const char *key,
    PGresult **ret)
{
	struct instance visited = { .state = state };
	int rc = instance_join(cli, &visited, INSTANCE_VERB);

	cli->conf_path = visited.conf;
	if (rc == 0 && (db_open(cli) != 0 ||
	    (*ret = db_query(cli, sql, 1, &key)) == NULL))
		rc = EXIT_CODE_FAILED;
	db_close(cli);
	cli->conf_path = NULL;
	instance_leave(&visited);
	return rc;
}

/* A folder from someone else could name a state that came with it. */
static int
refuse_record(const struct cli *cli, const char *out, const char *record)
{
	SCOPED_TEXT char *shown = term_clean(record);

	cli_fail(cli, "if that directory is yours, name it with --state",
	    "%s names the state directory %s, which is not known on this "
	    "account, so its stored command is not run", out, shown);
	return EXIT_CODE_FAILED;
}

int
instance_query_batch(struct cli *cli, const char *state, const char *key,
    const char *out, const char *sql, PGresult **ret)
{
	struct instance o = { .state = state };
	SCOPED_TEXT char *record = read_record(out);
	const bool is_known = record != NULL && totals_is_registered(record);
	char name[GUEST_NAME_SIZE];

	if (state != NULL && !instance_exists(state))
		return instance_refuse_missing(cli, out);
	if (state != NULL || (name_batch(key, name) &&
	    find_state(&o, name, is_known ? record : NULL))) {
		const bool is_guest = guest_split(o.state, o.shared, o.guest);

		return query(cli, is_guest ? o.shared : o.state, sql, key, ret);
	}
	if (record == NULL)
		return 0;
	if (!is_known && instance_exists(record))
		return refuse_record(cli, out, record);
	return instance_refuse_missing(cli, out);
}

/* A dry run or a failed start leaves a directory, but no job. */
static int
has_started(struct cli *cli, const struct instance *o, const char *key,
    bool *ret)
{
	SCOPED_ROWS PGresult *res = NULL;
	const int rc = query(cli, o->shared, "SELECT FROM payonce.job WHERE "
	    "dedupe_key = $1", key, &res);

	*ret = PQntuples(res) > 0 || instance_is_running(o->state);
	return rc;
}

static int
go_alone(struct cli *cli, struct instance *o, const char *name, const char *why)
{
	if (!instance_default_state(o, name) ||
	    instance_read_limit(cli, o) != 0)
		return EXIT_CODE_FAILED;
	if (o->limit_left[0] == '\0') {
		cli_fail(cli, NULL, "this batch gets a state directory of its "
		    "own, because %s; the shared budgets do not count it", why);
		return 0;
	}
	cli_fail(cli, NULL, "this batch needs a state directory of its own, "
	    "because %s; the limit of `payonce budget` cannot count it there, "
	    "so nothing was bought", why);
	instance_advise_limited(o, stderr);
	return EXIT_CODE_FAILED;
}

/* A state in any other place was named by the user at an earlier start. */
static int
stay_alone(struct cli *cli, struct instance *o, const char *name)
{
	struct instance	 usual = { .state = NULL };

	if (!instance_default_state(&usual, name) ||
	    strcmp(usual.state, o->state) != 0)
		return 0;
	if (instance_read_limit(cli, o) != 0)
		return EXIT_CODE_FAILED;
	if (o->limit_left[0] != '\0')
		cli_fail(cli, NULL, "this batch has a state directory of its "
		    "own, which the limit of `payonce budget` cannot count; "
		    "this start only collects what is paid for");
	return 0;
}

static int
place_new(struct cli *cli, struct instance *o, const char *name)
{
	struct instance	 shared = { .state = NULL };
	const char	*why;

	if (!instance_default_state(&shared, INSTANCE_RUNS))
		return cli_usage(cli, "without HOME, name a directory with "
		    "--state DIR");
	set_state(o, shared.state, name);
	if ((why = guest_rules_obstacle(o, shared.state)) != NULL)
		return go_alone(cli, o, name, why);
	(void)strlcpy(o->shared, shared.state, sizeof(o->shared));
	return 0;
}

static int
check_guest(struct cli *cli, struct instance *o, const char *key,
    bool is_fixed)
{
	const char	*why = guest_rules_obstacle(o, NULL);
	char		 name[GUEST_NAME_SIZE];
	int		 rc;

	if (why == NULL)
		return 0;
	if (!is_fixed && (rc = has_started(cli, o, key, &is_fixed)) != 0)
		return rc;
	if (!is_fixed) {
		memcpy(name, o->guest, sizeof(name));
		o->shared[0] = '\0';
		return go_alone(cli, o, name, why);
	}
	cli_fail(cli, "leave that out; or name another --out, which buys every "
	    "row again", "this batch was started in the shared instance %s, "
	    "and cannot continue there because %s", o->shared, why);
	return EXIT_CODE_FAILED;
}

static int
choose(struct cli *cli, struct instance *o, const char *key, const char *out)
{
	const bool is_named = o->state != NULL;
	SCOPED_TEXT char *record = out != NULL ? read_record(out) : NULL;
	char name[GUEST_NAME_SIZE];

	if (name_batch(key, name) && is_named) {
		(void)find_guest(o, o->state, name);
	} else if (!find_state(o, name, record)) {
		if (out != NULL)
			return instance_refuse_missing(cli, out);
		return place_new(cli, o, name);
	}
	if (!guest_split(o->state, o->shared, o->guest)) {
		if (is_named)
			return 0;
		return stay_alone(cli, o, name);
	}
	if (strcmp(o->guest, name) != 0)
		return cli_usage(cli, "%s is the state of another batch",
		    o->state);
	return check_guest(cli, o, key, is_named || out != NULL);
}

int
instance_join_batch(struct cli *cli, struct instance *o, const char *key,
    const char *out)
{
	/* It keeps the database running until the batch has joined. */
	SCOPED(instance_leave) struct instance reader = {};
	int rc;

	if ((rc = instance_check_alone(cli)) != 0)
		return rc;
	if ((rc = choose(cli, o, key, out)) != 0)
		return rc;
	if ((rc = instance_choose_defaults(cli, o, key, &reader)) != 0)
		return rc;
	if ((rc = instance_join(cli, o, INSTANCE_BATCH)) != 0)
		return rc;
	cli->conf_path = o->conf;
	return 0;
}

int
instance_record(const struct cli *cli, const struct instance *o,
    const char *out)
{
	const char	*state = o->guest[0] != '\0' ? o->shared : o->state;
	char		 text[PATH_MAX + 1];

	if (realpath(state, text) != NULL) {
		if (o->guest[0] == '\0')
			totals_register(text);
		(void)strlcat(text, "\n", sizeof(text));
		if (fd_replace_file(out, RECORD, text) == 0)
			return 0;
	}
	cli_fail(cli, NULL, "%s: %s", out, strerror(errno));
	return EXIT_CODE_FAILED;
}

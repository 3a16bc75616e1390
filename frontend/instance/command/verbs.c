/*
 * verbs.c - how other verbs, the console and the gateway use an instance.
 */
#include <sys/signalfd.h>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/command/service.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/totals.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

/* The one that this process's verb uses. */
static struct instance	 visited;
/* The same, while the verb lends it a key. */
static struct instance	 served;
static bool		 may_be_new;
static bool		 is_named;

static bool
has_file(const char *state, const char *name)
{
	char	 path[SITE_PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/%s", state, name);
	return access(path, F_OK) == 0;
}

static int
visit(struct cli *cli, enum instance_role role)
{
	int	 rc;

	cli->locate = NULL;
	if ((rc = directory_check_owner(cli, visited.state)) != 0)
		return rc;
	if (!may_be_new && !has_file(visited.state, SITE_MARKER)) {
		cli_fail(cli, "a batch is found by its --out directory; a "
		    "sandbox takes -c DIR/payonce.conf", "%s is not the state "
		    "directory of a command with --real-money", visited.state);
		return EXIT_CODE_FAILED;
	}
	if ((rc = instance_join(cli, &visited, role)) == 0)
		cli->conf_path = visited.conf;
	return rc;
}

static int
locate(struct cli *cli)
{
	return visit(cli, INSTANCE_VERB);
}

/* Verbs that order tasks are missing: the next run would buy them unasked. */
static bool
may_visit(const struct verb *verb)
{
	static const char *const names[] = { "budget", "cancel", "catalog",
	    "console", "cost", "doctor", "hold", "list", "metrics", "parked",
	    "purge", "reconcile", "release", "resolve", "retry", "show",
	    "status", "trace", "watch", "models", "prices" };

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(verb->name, names[i]) == 0)
			return true;
	return false;
}

/*
 * The directory of a configuration, if it is an instance's.  One of an earlier
 * release cannot be joined while it runs, and payonced's own children must not
 * keep theirs alive.
 */
static void
follow_conf(const struct cli *cli)
{
	char	*dir = visited.default_state;

	if (realpath(conf_default_path(cli->conf_path), dir) == NULL ||
	    strcmp(strrchr(dir, '/'), "/payonce.conf") != 0)
		return;
	*strrchr(dir, '/') = '\0';
	if (has_file(dir, SITE_MARKER) &&
	    opts_find("expired|search|service") == NULL &&
	    (!instance_is_running(dir) ||
	    has_file(dir, "run/" MESSAGE_SOCKET)))
		visited.state = dir;
}

/* Such a report creates the runs' instance if only those batches exist. */
static bool
reports_others(const struct verb *verb)
{
	return (strcmp(verb->name, "cost") == 0 ||
	    strcmp(verb->name, "console") == 0 ||
	    strcmp(verb->name, "status") == 0 ||
	    (strcmp(verb->name, "list") == 0 &&
	    opts_find("runs") != NULL)) && totals_exist();
}

static int
use_state(struct cli *cli)
{
	const char *state = visited.state;

	if (opts_find("state") != NULL)
		state = opts_value("state");
	if (state != NULL && (cli->conf_path != NULL || cli->conninfo != NULL))
		return cli_usage(cli, "--state names a database; leave out -c "
		    "and -d");
	is_named = state != NULL;
	visited.state = state;
	if (state != NULL) {
		SCOPED_TEXT char *quoted = words_quote(state);

		if (quoted != NULL)
			cli->command = mem_printf("payonce --state %s", quoted);
	} else if (cli->conninfo != NULL)
		return 0;
	else if (cli->conf_path != NULL || instance_is_shadowed()) {
		follow_conf(cli);
		if (visited.state != NULL)
			cli->command = advice_command(cli);
	} else if ((strcmp(cli->verb->name, "purge") != 0 ||
	    opts_find("job") != NULL) &&
	    instance_default_state(&visited, INSTANCE_RUNS) &&
	    (has_file(visited.state, SITE_MARKER) ||
	    (may_be_new = reports_others(cli->verb))))
		cli->command = mem_strdup("payonce");
	if (cli->command == NULL)
		return 0;
	cli->locate = locate;
	return instance_select_batch(cli, &visited);
}

int
instance_offer(struct cli *cli, const char *state)
{
	visited.state = state;
	opts_line.use_state = may_visit(cli->verb) ? use_state : NULL;
	if (state != NULL && !may_visit(cli->verb))
		return cli_usage(cli, "--state cannot precede this verb");
	return 0;
}

const char *
instance_chosen_state(void)
{
	return visited.state;
}

bool
instance_is_named(void)
{
	return is_named;
}

bool
instance_allow_new(struct cli *cli, bool may_create)
{
	may_be_new = may_create;
	if (may_create && cli->locate == NULL && visited.state != NULL) {
		cli->command = mem_strdup("payonce");
		cli->locate = locate;
	}
	return visited.state != NULL;
}

void
instance_withdraw(struct cli *cli)
{
	instance_leave(&served);
	instance_leave(&visited);
	mem_free(cli->command);
	cli->command = NULL;
}

const char *
instance_site_of(const char *guest)
{
	static char path[SITE_PATH_MAX];
	const char *top = visited.guest[0] != '\0' ? visited.shared :
	    visited.state;

	if (!visited.is_joined)
		return NULL;
	if (guest == NULL)
		return top;
	(void)snprintf(path, sizeof(path), "%s/" GUESTS "/%s", top, guest);
	return path;
}

/* A site whose keeper does not run has no payonced either. */
static void
look_at_site(const char *guest, struct instance *ret)
{
	struct cli	 cli = { .db = NULL };

	*ret = (struct instance){ .state = instance_site_of(guest) };
	if (ret->state != NULL && instance_is_running(ret->state))
		(void)instance_join(&cli, ret, INSTANCE_VERB);
	instance_leave(ret);
}

bool
instance_is_idle(const char *guest)
{
	struct instance	 site;

	look_at_site(guest, &site);
	return site.state != NULL && !site.is_serving;
}

int
instance_serve_cancel(struct cli *cli, const char *guest, const char *provider,
    const char *model, const char *key_file)
{
	const char	*conf_path = cli->conf_path;
	int		 rc;

	served = (struct instance){ .provider = provider, .model = model,
	    .state = served.default_state, .key_file = key_file,
	    .asks_nothing = true, .only_cancels = true };
	(void)strlcpy(served.default_state, instance_site_of(guest), PATH_MAX);
	cli->conf_path = NULL;
	rc = instance_join(cli, &served, INSTANCE_BATCH);
	cli->conf_path = conf_path;
	return rc;
}

void
instance_warn_idle(struct cli *cli)
{
	const char *guest = visited.guest;
	struct instance site;
	bool is_idle = false;

	if (!visited.is_joined)
		return;

	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT DISTINCT "
	    "payonce.guest_of(kind) AS guest FROM payonce.count_open() WHERE "
	    "pending + scheduled + running + submitted > 0 AND $1 IN ('', "
	    "payonce.guest_of(kind))", 1, &guest);

	if (res == NULL)
		return;
	for (int i = 0; !is_idle && i < PQntuples(res); i++) {
		look_at_site(db_text(res, i, "guest"), &site);
		is_idle = !site.is_serving && !site.is_draining;
	}
	(void)fflush(stdout);
	if (is_idle || db_count(cli, "SELECT FROM payonce.generation_task t, "
	    "payonce.stopped_work() s WHERE status IN ('PENDING', 'RUNNING', "
	    "'SUBMITTED') AND payonce.is_stopped(t, s) AND $1 IN ('', "
	    "payonce.guest_of(kind)) LIMIT 1", 1, &guest) > 0)
		(void)fputs("payonce: their run or batch is not active, so "
		    "open tasks wait until you start it again\n", stderr);
}

/* Blocks the signals that end a command, and returns their descriptor. */
static int
catch_signals(void)
{
	sigset_t	 set;

	(void)sigemptyset(&set);
	(void)sigaddset(&set, SIGINT);
	(void)sigaddset(&set, SIGTERM);
	(void)sigaddset(&set, SIGHUP);
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC);
}

/* Stops a gateway, and says by when the calls that it leaves are needed. */
static void
stop_gateway(struct cli *cli, struct instance *o)
{
	SCOPED_ROWS PGresult *res = NULL;

	cli->conf_path = o->conf;
	if (instance_stop_buying(cli, o) == 0 && db_open(cli) == 0)
		res = db_query(cli, "SELECT advice, payonce.command_name("
		    "job_id) AS name FROM payonce.uncollected() WHERE "
		    "uncollected > 0 AND (job_id IS NULL OR job_id IN (SELECT "
		    "payonce.site_jobs($1)))", 1, (const char *[]){ o->guest });
	for (int i = 0; i < PQntuples(res); i++)
		if (db_text(res, i, "name") != NULL)
			cli_fail(cli, "repeat its command", "%s: %s",
			    db_text(res, i, "name"), db_text(res, i, "advice"));
		else
			cli_fail(cli, "run this command again, which buys "
			    "nothing twice", "%s", db_text(res, i, "advice"));
	db_close(cli);
	cli->conf_path = NULL;
}

/* Prints the last line, and remains a member until a signal comes. */
static int
stay(struct cli *cli, struct instance *o)
{
	struct pollfd	 fds[] = { { catch_signals(), POLLIN, 0 },
			    { o->fd, POLLIN, 0 } };
	int		 rc = 0;

	(void)puts("\nCtrl-C stops it.");
	(void)fflush(stdout);
	while (poll(fds, 2, -1) == -1)
		continue;
	if (fds[1].revents != 0 && !message_receive(o->fd, &o->reply)) {
		cli_fail(cli, "run this command again", "the instance in %s "
		    "was killed", o->state);
		rc = EXIT_CODE_FAILED;
	}
	if (fds[1].revents == 0 && o->role == INSTANCE_GATEWAY)
		stop_gateway(cli, o);
	fd_close(&fds[0].fd);
	instance_leave(o);
	return rc;
}

/* With options, the ordinary program runs, and inherits the membership. */
int
instance_console(struct cli *cli, int argc)
{
	int	 rc;

	if (cli->locate == NULL)
		return service_denies_console(cli) ? EXIT_CODE_FAILED : -1;
	if ((rc = visit(cli, argc > 0 ? INSTANCE_VERB : INSTANCE_CONSOLE)) != 0)
		return rc;
	if (argc > 0)
		return fcntl(visited.fd, F_SETFD, 0) == 0 ? -1 :
		    EXIT_CODE_FAILED;
	(void)printf("console  %s\n", visited.console);
	return stay(cli, &visited);
}

int
instance_serve(struct cli *cli, struct instance *o)
{
	char dir[PATH_MAX];
	int rc;

	if (o->state != NULL && (rc = instance_select_batch(cli, o)) != 0)
		return rc;
	if ((rc = instance_join(cli, o, INSTANCE_GATEWAY)) != 0)
		return rc;
	if ((rc = instance_resume_all(cli, o)) != 0) {
		instance_leave(o);
		return rc;
	}
	if (realpath(o->state, dir) == NULL)
		(void)strlcpy(dir, o->state, sizeof(dir));
	if (o->provider == NULL)
		(void)fprintf(stderr, "REAL MONEY at %s\nstate   %s\n",
		    o->vendors, dir);
	if (o->listen != NULL)
		(void)fprintf(stderr, "listen  %s, without TLS; every client "
		    "needs the key\n", o->listen);
	(void)snprintf(o->conf, sizeof(o->conf), "%s/payonce.conf", dir);

	SCOPED_TEXT char *conf = words_quote(o->conf);

	(void)printf("ready\n\nconsole  %s\n", o->console);
	if (o->guest[0] == '\0')
		(void)printf("gateway  %s/  (GET / lists the routes)\n"
		    "         clients use the API key in %s/gateway.key\n",
		    o->origin, dir);
	(void)printf("command  export PAYONCE_CONF=%s\n",
	    text_or(conf, o->conf));
	return stay(cli, o);
}

int
instance_gateway(struct cli *cli, int argc, char **argv)
{
	struct instance o = {};
	const struct opt opts[] = {
		OPT("real-money", "PROVIDER", &o.provider, NULL, OPT_OPTIONAL),
		OPT("state", "DIR", &o.state, "holds the recorded calls"),
		OPT("model", "M", &o.model, NULL),
		OPT("listen", "ADDRESS", &o.listen, NULL), INSTANCE_OPTIONS(o)
	};
	int rc;

	opts_line.use_state = NULL;
	if ((rc = opts_parse(cli, argc, argv, opts, countof(opts), 0, 0)) < 0)
		return opts_status(rc);
	if (o.provider == NULL || strpbrk(o.provider, "/.") != NULL)
		return cli_usage(cli, "--real-money takes a provider's name");
	if (o.provider[0] == '\0')
		o.provider = NULL;
	if (o.provider == NULL && (o.model != NULL || o.key_file != NULL))
		return cli_usage(cli, "--model and --key-file need a provider");
	return instance_serve(cli, &o);
}

/*
 * gateway.c - payonce gateway: an application sets the base URL of its client
 * to this machine, and a request that is sent again buys nothing.
 *
 * Here is the life of the server process; see README.md.
 */
#include <sys/inotify.h>

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/statedir/bodies.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/confine/confine.h"
#include "frontend/lib/server/database.h"
#include "common/statedir/sandbox.h"
#include "transfer/divert.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum { TICK_MS = 20, STALE_CHECK_MS = 1000, OBJECTS_MAX = 16 << 20 };
enum { REPLACE_MS = 5000, ENDED_TASKS_MAX = 1 << 20 };

/* A refused server asks for a successor no earlier than this. */
static struct mono	 replace_at;

/* ---- the server ---------------------------------------------------------- */

static void
on_files(evutil_socket_t fd, short what, void *arg)
{
	static char	 room[1 << 16]
			    __attribute__((aligned(sizeof(uint64_t))));
	struct inotify_event *e;
	ssize_t		 at, n = read(fd, room, sizeof(room));

	(void)what;
	for (at = 0; at < n; at += (ssize_t)(sizeof(*e) + e->len)) {
		e = (void *)(room + at);
		if (e->len > 0)
			life_on_recording(arg, e->name);
	}
}

/* payonced makes these two, and may start after us. */
static void
find_host(struct gateway *g)
{
	char	*path = mem_printf("%s/host_id", g->conf->state_dir), *id;

	if (path != NULL && fd_read_file(path, sizeof(g->host), &id,
	    NULL) == 0) {
		(void)snprintf(g->host, sizeof(g->host), "%.*s",
		    (int)strcspn(id, "\r\n"), id);
		mem_free(id);
	}
	mem_free(path);
	g->is_watching = inotify_add_watch(event_get_fd(g->ev_files), g->files,
	    IN_MODIFY) != -1;
}

static void
tell_monitor(const struct gateway *g, const char *message)
{
	(void)send(g->monitor_fd, message, strlen(message), MSG_DONTWAIT);
}

/* Starts the timer, which runs while there are calls. */
static void
gateway_wake(struct gateway *g)
{
	const struct timeval	 tick = ms_to_timeval(TICK_MS);

	g->busy_at = mono_now();
	if (!g->is_draining && mono_is_before(g->stale_check_at, g->busy_at)) {
		g->stale_check_at = mono_add_ms(g->busy_at, STALE_CHECK_MS);
		if (sandbox_is_stale())
			tell_monitor(g, MONITOR_RELOAD);
	}
	if (!g->is_watching || g->host[0] == '\0')
		find_host(g);
	if (!evtimer_pending(g->ev_tick, NULL))
		(void)evtimer_add(g->ev_tick, &tick);
}

/* The threads may be reading requests, which are freed next. */
static void
leave(struct gateway *g)
{
	lanes_stop(g);
	(void)event_base_loopbreak(g->base);
}

/* A draining server stays until its connections have closed or timed out. */
static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct gateway	*g = arg;

	(void)fd;
	(void)what;
	life_tick(g);
	if (stop_tick(g))
		leave(g);
	else if (health_tick() || mono_is_set(g->end_at) ||
	    !TAILQ_EMPTY(&g->calls) || !LIST_EMPTY(&g->passes) ||
	    buf_left(&g->objects) > 0 || buf_left(&g->refusals) > 0)
		g->busy_at = mono_now();
	else if (!g->is_draining)
		(void)event_del(g->ev_tick);
	else if (mono_diff_ms(mono_now(), g->busy_at) / 1000 > GATEWAY_IDLE_S ||
	    (!listener_has_clients(g->service) &&
	    pipeline_is_idle(g->pipeline)))
		leave(g);
}

static void
on_gathered(evutil_socket_t, short, void *arg)
{
	const struct gateway *g = arg;

	pipeline_request(g->pipeline);
}

static void
on_drain(evutil_socket_t fd, short what, void *arg)
{
	struct gateway	*g = arg;

	(void)fd;
	(void)what;
	listener_close(g->service);
	g->is_draining = true;
	/* Under a connection limit, the successor needs its place. */
	pipeline_retire(g->lanes[LANE_READ].pipeline);
	gateway_wake(g);
}

/* The monitor's SIGUSR2 leaves no time; SIGTERM and SIGINT do. */
static void
on_stop(evutil_socket_t sig, short what, void *arg)
{
	struct gateway	*g = arg;

	(void)what;
	stop_server(g, sig == SIGUSR2 ? 0 : g->conf->stop_timeout_s * 1000LL);
	gateway_wake(g);
}

/*
 * The sandbox hides the files with passwords, so only a successor can read them
 * again.  This server then stops, since its calls need the database to end.
 */
static void
on_refused(void *arg, const struct pipeline *p)
{
	struct gateway	*g = arg;

	/* A read is no reason to give up a first connection that works. */
	if (p == g->lanes[LANE_READ].pipeline)
		return;
	if (g->is_draining) {
		stop_server(g, g->conf->stop_timeout_s * 1000LL);
		gateway_wake(g);
	} else if (mono_is_before(replace_at, mono_now())) {
		replace_at = mono_add_ms(mono_now(), REPLACE_MS);
		log_info("the gateway is replaced, to read its login again");
		tell_monitor(g, MONITOR_RELOAD);
	}
}

static void
on_body(struct gateway *g, struct evhttp_request *request, struct spool *spool)
{
	gateway_wake(g);
	if (spool == NULL && pass_sandbox_file(g, request))
		return;
	request_take(g, request, spool);
}

static void
on_request(struct evhttp_request *request, void *arg)
{
	life_on_next(arg, evhttp_request_get_connection(request));
	request_receive(arg, request, on_body);
}

static void
fill(void *arg)
{
	health_fill(arg);
	life_fill(arg);
}

static int
gateway_begin(struct event_base *base, void *arg)
{
	struct gateway	*g = arg;
	sigset_t	 drain;
	int		 fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);

	if (fd == -1)
		fatal("inotify; see fs.inotify.max_user_instances");
	g->base = base;
	evhttp_set_bevcb(g->service->http, intake_connection, NULL);
	evhttp_set_default_content_type(g->service->http, NULL);
	g->ev_tick = event_new(base, -1, EV_PERSIST, on_tick, g);
	g->ev_gather = evtimer_new(base, on_gathered, g);
	buf_init(&g->ended_tasks, ENDED_TASKS_MAX);
	g->ev_files = event_new(base, fd, EV_READ | EV_PERSIST, on_files, g);
	g->ev_drain = evsignal_new(base, SIGUSR1, on_drain, g);
	g->ev_end = evsignal_new(base, SIGUSR2, on_stop, g);
	pipeline_on_refusal(on_refused, g);
	g->pipeline = pipeline_new(base, g->cli.db, fill, g);
	if (g->ev_tick == NULL || g->ev_files == NULL || g->ev_drain == NULL ||
	    g->ev_gather == NULL || g->ev_end == NULL ||
	    event_add(g->ev_end, NULL) == -1 ||
	    g->pipeline == NULL || event_add(g->ev_files, NULL) == -1 ||
	    event_add(g->ev_drain, NULL) == -1 || pass_open(g) != 0)
		fatalx("out of memory at startup");
	for (struct lane *l = g->lanes; l < g->lanes + LANES; l++) {
		l->gateway = g;
		l->pipeline = pipeline_new_like(g->pipeline, life_fill_lane, l);
		TAILQ_INIT(&l->queues);
		if (l->pipeline == NULL)
			fatalx("out of memory at startup");
	}
	find_host(g);
	service_confine_server(&g->cli, g->conf, g->bodies);
	g->cli.db = NULL;	/* the pipeline has it */
	(void)sigemptyset(&drain);
	(void)sigaddset(&drain, SIGUSR1);
	(void)sigprocmask(SIG_UNBLOCK, &drain, NULL);
	tell_monitor(g, MONITOR_SERVING);
	return 0;
}

static void
gateway_end(void *arg)
{
	struct gateway	*g = arg;

	if (g->base == NULL)
		return;
	pass_close(g);
	pipeline_free(g->pipeline);
	for (int i = 0; i < LANES; i++)
		pipeline_free(g->lanes[i].pipeline);
	life_end(g);
	event_free(g->ev_tick);
	event_free(g->ev_gather);
	event_free(g->ev_files);
	event_free(g->ev_drain);
	event_free(g->ev_end);
	buf_done(&g->objects);
	buf_done(&g->refusals);
	buf_done(&g->ended_tasks);
}

int
gateway_serve(struct gateway *g, struct service *s, bool is_reload)
{
	char	 name[256] = "";
	int	 rc;

	if (is_reload && g->cli.conninfo == NULL)	/* not the file */
		g->cli.conninfo = g->conf->database;
	rc = service_connect(&g->cli, "payonce_gateway", "");
	if (rc != 0 || (rc = database_check(&g->cli)) != 0)
		replace_at = mono_add_ms(mono_now(), REPLACE_MS);
	hashed_names_load(g, rc == 0);
	(void)gethostname(name, sizeof(name) - 1);
	(void)snprintf(g->address, sizeof(g->address), "%s/%.200s", name,
	    s->listen);
	spool_prepare(g->bodies, !is_reload);
	g->service = s;
	s->arg = g;
	s->answer = on_request;
	s->begin = gateway_begin;
	s->end = gateway_end;
	s->stop = on_stop;
	if (rc == 0 || (is_reload && g->cli.db != NULL))
		rc = service_run(&g->cli, s);
	db_close(&g->cli);
	hashed_names_done(&g->names);
	return rc;
}

/* ---- before it starts ---------------------------------------------------- */

/*
 * Without clients, callers send the vendors' keys, and a sandbox takes any.  So
 * it listens to this machine alone then.
 */
static int
check_address(const struct gateway *g, const char *listen)
{
	if (g->clients.are_required || service_is_loopback(listen))
		return 0;
	cli_fail(&g->cli, "`payonce gateway --add NAME` makes a key for a "
	    "client; or let it listen on " GATEWAY_LISTEN, "the gateway has no "
	    "keys of clients, and needs them to listen on %s", listen);
	return EXIT_CODE_USAGE;
}

static void
announce_routes(const struct gateway *g)
{
	struct buf	 b;

	buf_init(&b, 1 << 16);
	if (routes_list(g, &b) > 0)
		(void)buf_puts(&b, ", ");
	(void)buf_puts(&b, API_PREFIX "v1");
	if (g->cli.is_logged)
		log_info("it serves %s", buf_text(&b));
	else
		(void)printf("it serves %s\n", buf_text(&b));
	buf_done(&b);
}

/* A misspelled name would leave a client without its restrictions. */
static void
warn_of_unknown_clients(const struct gateway *g)
{
	const char	*name;
	size_t		 i, n;

	for (i = 0; i < g->conf->nclients; i++) {
		name = g->conf->clients[i].name;
		for (n = 0; n < g->clients.count &&
		    strcmp(g->clients.list[n].name, name) != 0; n++)
			;
		if (n == g->clients.count)
			log_warnx("client %s has no key, so its section has no "
			    "effect; see `payonce gateway --add`", name);
	}
}

int
gateway_prepare(struct gateway *g, struct cli *cli, const struct conf *conf,
    const char *listen, bool is_reload)
{
	int	 rc;

	TAILQ_INIT(&g->calls);
	TAILQ_INIT(&g->queues);
	LIST_INIT(&g->passes);
	buf_init(&g->objects, OBJECTS_MAX);
	buf_init(&g->refusals, OBJECTS_MAX);
	g->cli = *cli;
	g->conf = conf;
	g->files = mem_printf("%s/artifacts", conf->state_dir);
	g->bodies = mem_printf("%s/" BODIES_DIR, conf->state_dir);
	if (g->files == NULL || g->bodies == NULL || route_open(g) != 0)
		return EXIT_CODE_FAILED;
	if (!keys_read(g) && !is_reload)
		return EXIT_CODE_FAILED;
	g->is_sandbox = sandbox_takes_any_key(conf->secrets_dir);
	if (keys_read_vendors(g) != 0)
		return EXIT_CODE_FAILED;
	sandbox_key_admit(g);
	divert_init(conf->state_dir);
	if ((rc = check_address(g, listen)) == 0)
		announce_routes(g);
	warn_of_unknown_clients(g);
	return rc;
}

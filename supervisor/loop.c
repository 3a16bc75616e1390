/*
 * loop.c - the event loop: events and signals, then the phases of a turn in
 * fixed order.
 *
 * Events only collect (messages, answers, flags); what follows from them is
 * done once per turn.  So all that came in one turn goes out in one batch.
 */
#include <errno.h>
#include <signal.h>

#include "common/err.h"
#include "common/log.h"
#include "supervisor/session/upkeep.h"
#include "supervisor/supervisor.h"
#include "supervisor/task/health.h"
#include "supervisor/task/fetch.h"

static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct super *super = arg;

	(void)fd;	/* a timer has none */
	(void)what;
	/*
	 * A late tick means that we slept, not the workers: their heartbeats
	 * are waiting in the channels.
	 */
	if (mono_diff_ms(mono_now(), super->last_tick) > 2 * SUPER_TICK_MS) {
		log_info("stalled for %lld ms; reading the workers' messages "
		    "first",
		    (long long)mono_diff_ms(mono_now(), super->last_tick));
		child_forgive_all(super);
	}
	super->last_tick = mono_now();
	db_check(super->db);
	child_check_all(super);
	sched_retire(super);
	kind_find_programs(super);
	tick_second(super);
	health_report_silence(super);
	upkeep_run(super);
	status_title(super);
}

static int
set_tick(struct super *super)
{
	struct timeval tv = ms_to_timeval(SUPER_TICK_MS);

	super->ev_tick = event_new(super->base, -1, EV_PERSIST, on_tick,
	    super);
	if (super->ev_tick == NULL || event_add(super->ev_tick, &tv) != 0)
		return PO_ENOMEM;
	super->last_tick = mono_now();	/* a stop may come before the first */
	return 0;
}

/*
 * One turn.  First what the world has told us (dead children, signals, an
 * operator), then what follows from it for the session and for each task, then
 * what is new: claims and renewals.  Everything that these steps want to say is
 * only collected.  The last lines send it, one batch to the database and one
 * write to each worker, however much has happened.
 */
static void
turn(struct super *super)
{
	if (super->got_child)
		reap_all(super);
	reload_run_signal(super);
	if (super->got_state)
		status_log(super);
	control_run(super);
	if (db_probe_has_ended(super->probe))
		db_probe_free(&super->probe);
	session_run(super);
	background_run(super);
	services_run(super);
	recover_watch(super);
	stop_run(super);
	sched_run(super);
	rules_run(super);
	sched_close_tasks(super);
	fetch_run(super);
	tick_run(super);
	claim_run(super);
	renew_run(super);
	progress_run(super);
	db_send_all(super->db);
	child_flush_all(super);
	child_free_gone(super);
}

int
loop_run(struct super *super)
{
	int rc = 0;

	if (set_tick(super) != 0) {
		log_warnx("cannot watch events, exiting: out of memory");
		return PO_ENOMEM;
	}
	db_start(super->db);
	while (super->state != SUPER_DONE) {
		rc = event_base_loop(super->base, EVLOOP_ONCE |
		    (super->is_soon ? EVLOOP_NONBLOCK : 0));
		if (rc < 0) {
			log_warn("the event loop failed");
			return PO_EIO;
		}
		super->is_soon = false;
		turn(super);
	}
	return 0;
}

static void
on_signal(evutil_socket_t sig, short what, void *arg)
{
	struct super *super = arg;

	(void)what;
	switch (sig) {
	case SIGCHLD:
		super->got_child = true;
		break;
	case SIGHUP:
		super->got_reload = true;
		break;
	case SIGUSR1:
		super->got_state = true;
		break;
	default:
		super->got_stop++;
		break;
	}
}

/* A reload that is asked for while we start or leave must not end us. */
int
signals_block(void)
{
	sigset_t set;

	(void)sigemptyset(&set);	/* cannot fail */
	(void)sigaddset(&set, SIGHUP);
	(void)sigaddset(&set, SIGUSR1);
	return sigprocmask(SIG_BLOCK, &set, NULL) != 0 ? PO_EIO : 0;
}

int
signals_init(struct super *super)
{
	static const int list[] = { SIGCHLD, SIGHUP, SIGUSR1, SIGTERM,
	    SIGINT };
	struct sigaction sa = { .sa_handler = SIG_IGN };
	sigset_t none;
	size_t i = 0;

	/* A worker that is gone is an error of write, not our end. */
	if (sigaction(SIGPIPE, &sa, NULL) != 0)
		return PO_EIO;
	for (i = 0; i < sizeof(list) / sizeof(list[0]); i++) {
		super->ev_signals[i] = evsignal_new(super->base, list[i],
		    on_signal, super);
		if (super->ev_signals[i] == NULL ||
		    event_add(super->ev_signals[i], NULL) != 0)
			return PO_ENOMEM;
	}
	(void)sigemptyset(&none);	/* cannot fail */
	return sigprocmask(SIG_SETMASK, &none, NULL) != 0 ? PO_EIO : 0;
}

void
signals_done(struct super *super)
{
	size_t i = 0;

	(void)signals_block();	/* we leave, whatever comes of it */
	for (i = 0; i < sizeof(super->ev_signals) /
	    sizeof(super->ev_signals[0]); i++) {
		if (super->ev_signals[i] != NULL)
			event_free(super->ev_signals[i]);
		super->ev_signals[i] = NULL;
	}
}

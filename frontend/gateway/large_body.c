/*
 * large_body.c - keeps large requests out of the way of small ones.
 *
 * A lane has a thread that reads bodies, and a database connection that stores
 * them.  Both begin with its first call.  One lane takes the bodies up to a
 * megabyte, such as an agent's transcript, and another the rest.  A third has
 * the task API's uploads and erasures, and a fourth its reads and estimates.
 * While a lane cannot connect, its calls use the gateway's first connection.
 */
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"

enum { MEDIUM_MAX = 1 << 20 };

struct job {
	struct call	*call;
	void		(*work)(struct call *);
	void		(*done)(struct call *);
};

struct reader {
	pthread_t	 thread;
	int		 jobs[2], results[2];
	struct event	*ev_result;
	atomic_bool	 is_stopping;
};

static void *
run(void *arg)
{
	struct reader	*r = arg;
	struct job	 job;

	while (read(r->jobs[0], &job, sizeof(job)) == sizeof(job) &&
	    !r->is_stopping) {
		job.work(job.call);
		if (write(r->results[1], &job, sizeof(job)) != sizeof(job))
			break;
	}
	return NULL;
}

static void
on_result(evutil_socket_t fd, short what, void *arg)
{
	struct job	 job;

	(void)what;
	(void)arg;
	if (read(fd, &job, sizeof(job)) == sizeof(job))
		job.done(job.call);
}

static void
reader_free(struct reader *r)
{
	if (r->ev_result != NULL)
		event_free(r->ev_result);
	for (int i = 0; i < 2; i++) {
		fd_close(&r->jobs[i]);
		fd_close(&r->results[i]);
	}
	mem_free(r);
}

static bool
open_pipes(struct reader *r, struct event_base *base)
{
	if (pipe2(r->jobs, O_CLOEXEC) != 0 || pipe2(r->results, O_CLOEXEC) != 0)
		return false;
	if (fd_set_nonblock(r->jobs[1]) != 0)
		return false;
	r->ev_result = event_new(base, r->results[0], EV_READ | EV_PERSIST,
	    on_result, NULL);
	return r->ev_result != NULL && event_add(r->ev_result, NULL) == 0;
}

static struct reader *
reader_new(struct event_base *base)
{
	struct reader	*r = mem_alloc(sizeof(*r));
	sigset_t	 all, former;
	int		 rc = -1;

	if (r == NULL)
		return NULL;
	r->jobs[0] = r->jobs[1] = r->results[0] = r->results[1] = -1;
	if (open_pipes(r, base)) {
		(void)sigfillset(&all);
		(void)sigdelset(&all, SIGSYS);
		(void)pthread_sigmask(SIG_SETMASK, &all, &former);
		rc = pthread_create(&r->thread, NULL, run, r);
		(void)pthread_sigmask(SIG_SETMASK, &former, NULL);
	}
	if (rc == 0)
		return r;
	reader_free(r);
	return NULL;
}

static struct lane *
lane_of(const struct call *c)
{
	if (c->api.is_slow)
		return &c->gateway->lanes[LANE_API];
	if (c->api.is_read)
		return &c->gateway->lanes[LANE_READ];
	if (c->order.size > MEDIUM_MAX)
		return &c->gateway->lanes[LANE_LARGE];
	return &c->gateway->lanes[LANE_MEDIUM];
}

bool
lane_read(struct call *c, void (*work)(struct call *),
    void (*done)(struct call *))
{
	struct lane		*l = lane_of(c);
	const struct job	 job = { c, work, done };

	/* A small compressed body may be a large one. */
	if (l == &c->gateway->lanes[LANE_MEDIUM] &&
	    header_encoding(c->caller.request) != NULL &&
	    c->order.size >= MEDIUM_MAX / 8)
		l = &c->gateway->lanes[LANE_LARGE];
	if (l->reader == NULL)
		l->reader = reader_new(c->gateway->base);
	return l->reader != NULL &&
	    write(l->reader->jobs[1], &job, sizeof(job)) == sizeof(job);
}

void
lane_enter(struct call *c)
{
	call_move(c, CALL_STORE);
	c->lane = lane_of(c);
	call_request_turn(c);
}

void
lanes_stop(struct gateway *g)
{
	struct reader	*r;

	for (struct lane *l = g->lanes; l < g->lanes + LANES; l++) {
		if ((r = l->reader) == NULL)
			continue;
		r->is_stopping = true;
		fd_close(&r->jobs[1]);
		(void)pthread_join(r->thread, NULL);
		reader_free(r);
		l->reader = NULL;
	}
}

/*
 * stop.c - refuses new calls while this host or this gateway is stopping, and
 * ends the server once the calls in flight have finished.  A host's stop can
 * take a quarter of an hour, so reads are served until the gateway's own.
 *
 * A stopping payonced holds a lock on state_dir/host_id.  So a gateway that it
 * did not start notices too, and the state ends with that process.
 */
#include <fcntl.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

enum {
	MOVE_MS = 3000,		/* for another host to claim an unsent call */
	LINGER_MS = 5000	/* for the database to learn of deliveries */
};

static bool
host_is_stopping(const struct gateway *g)
{
	SCOPED_TEXT char *path = mem_printf("%s/host_id", g->conf->state_dir);

	if (path == NULL)
		return false;

	SCOPED_FD int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct flock lock = { .l_type = F_WRLCK };

	return fd != -1 && fcntl(fd, F_GETLK, &lock) == 0 &&
	    lock.l_type != F_UNLCK;
}

bool
stop_has_begun(struct gateway *g)
{
	if (!mono_is_set(g->end_at) && !host_is_stopping(g))
		g->move_until = (struct mono){ .ns = 0 };
	else if (!mono_is_set(g->move_until))
		g->move_until = mono_add_ms(mono_now(), MOVE_MS);
	return mono_is_set(g->move_until);
}

bool
stop_refuses(struct gateway *g, struct evhttp_request *request)
{
	if (!stop_has_begun(g))
		return false;
	if (mono_is_set(g->end_at))
		return true;
	return evhttp_request_get_command(request) != EVHTTP_REQ_GET;
}

bool
stop_is_overdue(const struct gateway *g)
{
	return mono_is_set(g->move_until) && mono_left_ms(g->move_until) == 0;
}

void
stop_refuse(struct evhttp_request *request)
{
	(void)evhttp_remove_header(evhttp_request_get_output_headers(request),
	    "Connection");
	answer_add_header(request, "Connection", "close");
	answer_add_header(request, "x-should-retry", "true");
	answer_add_header(request, "Retry-After", "1");
	answer_send_error(request, 503, "stopping", "This host is stopping. "
	    "Retry, with the same Idempotency-Key if there was one.");
}

void
stop_server(struct gateway *g, int64_t within_ms)
{
	const struct mono	 at = mono_add_ms(mono_now(), within_ms);

	if (!mono_is_set(g->end_at) || mono_is_before(at, g->end_at))
		g->end_at = at;
}

/* A buffered response, such as a download, may have no call any more. */
static int
is_writing(const struct event_base *base, const struct event *ev, void *arg)
{
	(void)base;
	(void)arg;
	return (event_get_events(ev) & EV_WRITE) != 0;
}

bool
stop_tick(struct gateway *g)
{
	const bool	 is_late = mono_is_set(g->end_at) &&
			    mono_left_ms(g->end_at) == 0;
	bool		 is_busy = !LIST_EMPTY(&g->passes), has_refused = false;
	struct call	*c;

	if (!stop_has_begun(g))
		return false;
	TAILQ_FOREACH(c, &g->calls, entry) {
		if (mono_is_set(g->end_at))
			c->api.wait_until = c->arrived_at;
		if (is_late && c->caller.state == CALLER_WAITING &&
		    c->state != CALL_READ) {
			stop_refuse(caller_release(&c->caller));
			has_refused = true;
		}
		is_busy |= c->caller.state < CALLER_WRITTEN;
	}
	if (!mono_is_set(g->end_at) || has_refused)
		return false;
	if (is_late)
		return true;
	if (is_busy || !mono_is_set(g->linger_until))
		g->linger_until = mono_add_ms(mono_now(), LINGER_MS);
	return !is_busy && event_base_foreach_event(g->base, is_writing,
	    NULL) == 0 && (mono_left_ms(g->linger_until) == 0 ||
	    (TAILQ_EMPTY(&g->calls) && buf_left(&g->objects) == 0));
}

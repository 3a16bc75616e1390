/*
 * listener.c - a server's listening socket, and the connections from it.
 */
#include <sys/socket.h>

#include <netinet/in.h>

#include <event2/bufferevent.h>
#include <event2/listener.h>

#include "common/evloop.h"
#include "common/fdutil.h"
#include "common/mono.h"
#include "common/process/handoff.h"
#include "frontend/lib/server/service.h"

/* libevent gives a listener's error callback no argument of ours. */
static struct service	*served;

/* The local port of a TCP socket, in network byte order; otherwise 0. */
static uint16_t
port_of(int fd)
{
	union {
		struct sockaddr		 any;
		struct sockaddr_in	 v4;
		struct sockaddr_in6	 v6;
	}		 a = { .v6 = { 0 } };
	socklen_t	 len = sizeof(a);

	if (getsockname(fd, &a.any, &len) != 0)
		return 0;
	if (a.any.sa_family == AF_INET)
		return a.v4.sin_port;
	if (a.any.sa_family == AF_INET6)
		return a.v6.sin6_port;
	return 0;
}

int
listener_inherit(struct service *s)
{
	int		 domain = 0;
	socklen_t	 len = sizeof(domain);

	if (!s->is_started || getsockopt(LISTENER_FD, SOL_SOCKET, SO_DOMAIN,
	    &domain, &len) != 0)
		return -1;
	if (domain == AF_UNIX)
		return LISTENER_FD;
	s->fd = LISTENER_FD;
	return -1;
}

void
listener_share(const struct service *s, int *channel)
{
	/* If this fails, the next server binds a new socket. */
	if (*channel != -1)
		(void)handoff_send(*channel, "", 1, &s->fd, 1);
	fd_close(channel);
}

static void
on_resume(evutil_socket_t fd, short what, void *arg)
{
	const struct service	*s = arg;

	(void)fd;
	(void)what;
	if (s->bound != NULL)
		(void)evconnlistener_enable(
		    evhttp_bound_socket_get_listener(s->bound));
}

static void
on_error(struct evconnlistener *listener, void *arg)
{
	const struct timeval	 pause = ms_to_timeval(EVLOOP_ACCEPT_PAUSE_MS);

	(void)arg;
	evloop_accept_failed(served->name);
	if (event_base_once(evconnlistener_get_base(listener), -1, EV_TIMEOUT,
	    on_resume, served, &pause) == 0)
		(void)evconnlistener_disable(listener);
}

static int
note_descriptor(struct service *s, int fd)
{
	if (fd > s->highest_fd)
		s->highest_fd = fd;
	return 0;
}

static void
on_request(struct evhttp_request *request, void *arg)
{
	struct service	*s = arg;

	(void)note_descriptor(s, bufferevent_getfd(
	    evhttp_connection_get_bufferevent(
	    evhttp_request_get_connection(request))));
	s->answer(request, s->arg);
}

bool
listener_open(struct service *s)
{
	served = s;
	s->bound_port = port_of(s->fd);
	evhttp_set_gencb(s->http, on_request, s);
	s->bound = evhttp_accept_socket_with_handle(s->http, s->fd);
	if (s->bound != NULL)
		evconnlistener_set_error_cb(
		    evhttp_bound_socket_get_listener(s->bound), on_error);
	return s->bound != NULL;
}

static int
note_event(const struct event_base *base, const struct event *ev, void *arg)
{
	(void)base;
	return note_descriptor(arg, event_get_fd(ev));
}

void
listener_close(struct service *s)
{
	if (s->bound == NULL)
		return;
	evhttp_del_accept_socket(s->http, s->bound);
	s->bound = NULL;
	/* A connection that has not made a request is waiting to read one. */
	(void)event_base_foreach_event(s->base, note_event, s);
}

/* libevent 2.1 does not count its connections, so they are found by port. */
bool
listener_has_clients(struct service *s)
{
	while (s->highest_fd > 0 && port_of(s->highest_fd) != s->bound_port)
		s->highest_fd--;
	return s->highest_fd > 0;
}

/*
 * evloop.h - what the programs' event loops and listening sockets share.
 */
#ifndef PAYONCE_EVLOOP_H
#define PAYONCE_EVLOOP_H

/*
 * A socket stays readable after accept(2) has failed for lack of descriptors,
 * so its owner must ignore it for this long.
 */
#define EVLOOP_ACCEPT_PAUSE_MS	100

struct event_base;

/* event_base_new(), with libevent's own messages sent to our log. */
struct event_base *evloop_new(void);
/* Logs errno, unless accept(2) has also failed within the last minute. */
void	 evloop_accept_failed(const char *name);

#endif

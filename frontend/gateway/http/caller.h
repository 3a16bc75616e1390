/*
 * caller.h - a client connection that waits for a response, and whether the
 * response was delivered.
 *
 * A response is delivered when the client has taken its last byte, not when it
 * was written: a client that timed out at that moment discards it and retries.
 * A client may also close a stream at its stop reason.  The next identical
 * request then tells whether that was a delivery.
 * No function calls back when a caller ends; the owner looks at state.
 */
#ifndef PAYONCE_GATEWAY_HTTP_CALLER_H
#define PAYONCE_GATEWAY_HTTP_CALLER_H

#include <event2/buffer.h>
#include <event2/http.h>

#include "common/mono.h"

enum caller_state {
	CALLER_WAITING,		/* nothing was sent */
	CALLER_RECEIVING,	/* the headers were */
	CALLER_CUTTING,		/* the connection closes once it is drained */
	CALLER_FLUSHING,	/* the whole response is buffered */
	CALLER_WRITTEN,		/* the kernel has all of it */
	CALLER_STOPPED,		/* closed after taking the stop reason */
	CALLER_DELIVERED,
	CALLER_UNDELIVERED
};

struct caller {
	enum caller_state	  state;
	struct evhttp_connection *connection;
	struct evhttp_request	 *request;	/* until it is complete */
	void			(*on_drained)(void *);
	void			 *arg;
	struct mono		  quiet_at;
	struct mono		  written_at;	/* of its latest bytes */
	int			  status;	/* of the response */
	bool			  is_watched;
	bool			  is_chunked;
	bool			  has_chunk;	/* evhttp has sent one */
	bool			  is_last;	/* on its connection */
	bool			  has_stop;	/* a stop reason was written */
	char			  refusal[32];	/* the code of our own error */
};

void	caller_attach(struct caller *, struct evhttp_request *,
	    void (*on_drained)(void *), void *arg);
/* From now on a disconnect ends the caller, and frees its request. */
void	caller_watch(struct caller *);
bool	caller_is_open(const struct caller *);	/* it wants more bytes */
bool	caller_is_over(const struct caller *);
bool	caller_is_backlogged(const struct caller *);
/* Sends the status and the headers; length is -1 if it is not known. */
void	caller_start(struct caller *, int status, int64_t length);
void	caller_write(struct caller *, struct evbuffer *);
/*
 * The same for a piece of a stream.  With is_last it is queued, so that it can
 * leave together with the response's end.  After false, the caller must be cut.
 */
[[nodiscard]] bool caller_write_bytes(struct caller *, char *data, size_t len,
	    bool is_last);
/* Without is_final, an identical request attaches to the same call. */
void	caller_finish(struct caller *, bool is_final);
/* Sends a whole and final response with the status 200. */
void	caller_send_body(struct caller *, const char *type, struct evbuffer *);
/* Ends a started response so that no client takes it for complete. */
void	caller_cut(struct caller *);
/* Sends a whole response of our own, whose delivery does not matter. */
void	caller_send_json(struct caller *, int status, struct evbuffer *);
/* Leaves the response to whoever gets the request. */
struct evhttp_request	*caller_release(struct caller *);
/* Sends an error of payonce's own; that is never final. */
void	caller_fail(struct caller *, int status, const char *code,
	    const char *message);
/* Ends the wait of a caller whose task goes on. */
void	caller_ask_to_retry(struct caller *);
/* The cause in a run's report, where it is not the code of caller_fail(). */
void	caller_set_refusal(struct caller *, const char *cause);
/* The next request on the connection proves the delivery. */
void	caller_confirm(struct caller *);
/* Ends CALLER_STOPPED; a retry shows that the response was not taken. */
void	caller_settle(struct caller *, bool is_retried);
/* Notices a watched caller's disconnect before the event loop does. */
void	caller_probe(struct caller *);
void	caller_tick(struct caller *);

#endif

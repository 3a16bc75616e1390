/*
 * pipeline.h - the gateway's database connection, which never blocks its loop.
 *
 * One transaction is in flight at a time.  When there is none, the owner is
 * asked to fill the next with everything that is due.  Role and settings are
 * local to the transaction, so a pooler may stand in between.
 */
#ifndef PAYONCE_GATEWAY_PIPELINE_H
#define PAYONCE_GATEWAY_PIPELINE_H

#include <stdbool.h>

#include <event2/event.h>
#include <libpq-fe.h>

#include "common/buf.h"

struct batch;

/*
 * Called after the commit, in the order of batch_add().  With NULL the
 * transaction has failed, or its outcome is unknown.
 */
typedef void	batch_handler(void *arg, const PGresult *);

/* Takes over the connection. */
struct batch	*batch_new(struct event_base *, PGconn *,
		    void (*fill)(void *arg), void *arg);
/* The same with a connection like that one, which opens when it is needed. */
struct batch	*batch_new_like(struct event_base *, PGconn *,
		    void (*fill)(void *arg), void *arg);
/* Calls no handler. */
void	batch_free(struct batch *);
/* Has fill called as soon as possible, from the event loop. */
void	batch_request(struct batch *);
/*
 * For fill only.  bytes, if not NULL, is one more parameter.  The commit is
 * asynchronous unless a statement resets synchronous_commit, as each one does
 * that orders or cancels a task.
 */
void	batch_add(struct batch *, const char *sql, int nparams,
	    const char *const *params, const struct buf *bytes,
	    batch_handler *, void *arg);
/* Whether statements that can wait should be left for the next one. */
bool	batch_is_full(const struct batch *);
/* The size of the parameters in this transaction so far. */
size_t	batch_bytes(const struct batch *);

#endif

/*
 * connect.h - how every program connects to the database.
 *
 * libpq tries each address of each host in turn.  Only its blocking functions
 * give an address a deadline, and its asynchronous ones block on DNS as well.
 * So an event loop connects in a thread, through a connector.
 */
#ifndef PAYONCE_SQL_CONNECT_H
#define PAYONCE_SQL_CONNECT_H

#include <libpq-fe.h>

/*
 * The first statement of each transaction, whatever the database's default.
 * Our functions take a lock and then read what its last holder has committed,
 * which an older snapshot would hide.  It leaves no state in a pooled session.
 */
#define CONNECT_ISOLATION_SQL	"SET transaction_isolation = 'read committed'"

#define CONNECT_READ_ONLY	"the database is read-only " \
				"(default_transaction_read_only is on)"

struct connector;
struct event_base;

/* connect.c */

/*
 * PQconnectdbParams() with defaults: deadlines for the connect and for a silent
 * peer, and, among several hosts, target_session_attrs=primary.  PQreset()
 * keeps them.
 */
PGconn	*connect_database(const char *const *keys, const char *const *values);
/* Whether this session's transactions are read-only by default. */
bool	 connect_is_read_only(const PGconn *);

/* environment.c */

/* Whether the string names a private instance or a sandbox, and its user. */
bool	 connect_names_private(const char *conninfo);
/* Hides the PG* variables.  It must precede any thread. */
void	 connect_make_private(void);
/* For a child that is about to execute the user's program. */
void	 connect_restore_environment(void);

/* connector.c */

/*
 * Called from the event loop, when the connector is gone.  The handler owns the
 * connection, which may have failed, and is NULL without memory.
 */
typedef void	connector_handler(void *arg, PGconn *);

/* Both return NULL if no thread can start.  This one copies the values. */
struct connector *connector_start(struct event_base *, const char *const *keys,
	    const char *const *values, connector_handler *, void *arg);
/* Takes over a connection and resets it, without reading a password file. */
struct connector *connector_reset(struct event_base *, PGconn *,
	    connector_handler *, void *arg);
/* Abandons the attempt, or NULL, without calling its handler. */
void	 connector_cancel(struct connector *);
/* Whether a thread may hold a lock of libc, which a fork would inherit. */
bool	 connector_is_running(void);

#endif

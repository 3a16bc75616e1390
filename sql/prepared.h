/*
 * prepared.h - the statements that one pipelined connection has prepared.
 *
 * Behind a pooler the next transaction may have another backend.  So nothing is
 * prepared until prepared_check_route() has found that there is no pooler.
 */
#ifndef PAYONCE_SQL_PREPARED_H
#define PAYONCE_SQL_PREPARED_H

#include <libpq-fe.h>

constexpr int PREPARED_MAX = 96;

/* A new connection's is zeroed. */
struct prepared {
	bool	 is_direct;		/* the connection keeps its backend */
	char	*sql[PREPARED_MAX];
};

/* The arguments of PQsendQueryParams(). */
struct query {
	const char		*sql;
	int			 nparams;
	const char *const	*values;
	const int		*lengths, *formats;
};

/* backend_pid is what pg_backend_pid() has returned on this connection. */
void	prepared_check_route(struct prepared *, const PGconn *,
	    const char *backend_pid);
/*
 * Sends the query; false if libpq has failed.  If ret_slot is not NULL then,
 * the query is being prepared.  That has a result of its own, which comes first
 * and goes to prepared_confirm().
 */
[[nodiscard]] bool prepared_send(struct prepared *, PGconn *,
	    const struct query *, char ***ret_slot);
void	prepared_confirm(char **slot, const PGresult *);
/* Whether this error calls for a new connection, as after a migration. */
bool	prepared_is_stale(const struct prepared *, const PGresult *);
void	prepared_done(struct prepared *);

#endif

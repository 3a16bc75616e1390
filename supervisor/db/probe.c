/*
 * probe.c - tries a connection string without blocking the event loop.
 *
 * It connects as the supervisor does, and asks for the schema's version and the
 * installation.
 */
#include "supervisor/db/probe.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "common/statedir/installation.h"
#include "common/text.h"
#include "sql/migrations.h"
#include "sql/remedy.h"
#include "supervisor/db/conn.h"

/* `payonce reload` waits 30 seconds for the outcome. */
enum { PATIENCE_MS = 25000 };

#define CORRECT	"correct `database`, or run `payonce migrate` with this file"

struct db_probe {
	char			*database;
	char			*state_dir;
	struct connector	*connector;
	PGconn			*pg;
	struct event		*ev_read;
	struct event		*ev_deadline;
	bool			 has_ended;
	char			 error[INSTALLATION_TEXT_SIZE];
};

static void
fail(struct db_probe *p, const char *cause, const char *remedy)
{
	(void)snprintf(p->error, sizeof(p->error), "%.*s; %s",
	    (int)strcspn(cause, "\n"), cause, remedy);
	p->has_ended = true;
}

static void
on_deadline(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	fail(arg, "the server does not respond", "check its host and port");
}

static void
on_readable(evutil_socket_t fd, short what, void *arg)
{
	struct db_probe	*p = arg;
	PGresult	*res;
	const char	*state;

	(void)fd;
	(void)what;
	if (PQconsumeInput(p->pg) == 0) {
		fail(p, PQerrorMessage(p->pg), "reload again");
		return;
	}
	if (PQisBusy(p->pg) != 0)
		return;
	res = PQgetResult(p->pg);
	state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
	if (text_is_same(state, "42501"))
		fail(p, "its role may not run the supervisor",
		    "GRANT payonce_supervisor to that role");
	else if (PQresultStatus(res) != PGRES_TUPLES_OK)
		fail(p, PQerrorMessage(p->pg), CORRECT);
	else if (PQntuples(res) != 1)
		fail(p, "it has the schema of another release", CORRECT);
	else if (PQgetvalue(res, 0, 0)[0] == 't')
		(void)installation_refusal(p->state_dir, p->error);
	PQclear(res);
	p->has_ended = true;
}

static void
on_connected(void *arg, PGconn *pg)
{
	struct db_probe	*p = arg;
	char		 sql[192], id[INSTALLATION_ID_SIZE];
	const char	*own = installation_read(p->state_dir, id);

	p->connector = NULL;
	p->pg = pg;
	(void)snprintf(sql, sizeof(sql), "select payonce.installation() <> $1 "
	    "from payonce.settings() "
	    "where %lld between serves_from and schema_version",
	    (long long)migrations[nmigrations - 1].version);
	/* So short a statement fits the buffer of a new socket. */
	if (PQstatus(pg) != CONNECTION_OK ||
	    PQsendQueryParams(pg, sql, 1, NULL, &own, NULL, NULL, 0) == 0) {
		fail(p, PQerrorMessage(pg), remedy_connect(PQerrorMessage(pg)));
		return;
	}
	p->ev_read = event_new(event_get_base(p->ev_deadline), PQsocket(pg),
	    EV_READ | EV_PERSIST, on_readable, p);
	if (p->ev_read == NULL || event_add(p->ev_read, NULL) != 0)
		fail(p, "out of memory", "reload again");
}

struct db_probe *
db_probe_start(struct event_base *base, const char *database,
    const char *state_dir)
{
	const struct timeval	 patience = ms_to_timeval(PATIENCE_MS);
	struct db_probe		*p = mem_alloc(sizeof(*p));

	if (p == NULL)
		return NULL;
	p->database = mem_strdup(database);
	p->state_dir = mem_strdup(state_dir);
	p->ev_deadline = evtimer_new(base, on_deadline, p);
	if (p->database != NULL && p->state_dir != NULL &&
	    p->ev_deadline != NULL &&
	    evtimer_add(p->ev_deadline, &patience) == 0)
		p->connector = conn_start(base, database, on_connected, p);
	if (p->connector == NULL)
		db_probe_free(&p);
	return p;
}

void
db_probe_free(struct db_probe **pp)
{
	struct db_probe	*p = *pp;

	if (p == NULL)
		return;
	connector_cancel(p->connector);
	if (p->ev_read != NULL)
		event_free(p->ev_read);
	if (p->ev_deadline != NULL)
		event_free(p->ev_deadline);
	PQfinish(p->pg);
	mem_free(p->database);
	mem_free(p->state_dir);
	mem_free(p);
	*pp = NULL;
}

bool
db_probe_is_for(const struct db_probe *p, const char *database)
{
	return p != NULL && strcmp(p->database, database) == 0;
}

bool
db_probe_has_ended(const struct db_probe *p)
{
	return p != NULL && p->has_ended;
}

const char *
db_probe_error(const struct db_probe *p)
{
	return p->error[0] != '\0' ? p->error : NULL;
}

/*
 * pipeline.c - pipelined transactions on one connection; see pipeline.h.
 */
#include "gateway/pipeline.h"

#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/text.h"
#include "sql/connect.h"

enum {
	STATEMENTS_USUAL = 48,	/* PostgreSQL caches 64 subtransactions */
	STATEMENTS_MAX = 64,
	PARAMS_MAX = 24,
	OPTIONS_MAX = 128,
	SILENCE_MS = 20000,
	RETRY_MS = 200
};

/* statement_timeout includes the time that a large request takes to arrive. */
static const char	settings_sql[] =
    "SELECT set_config('role', 'payonce_gateway', true), "
    "set_config('synchronous_commit', 'off', true), "
    "set_config('statement_timeout', '60s', true), "
    "set_config('lock_timeout', '500ms', true), set_config('jit', 'off', true)";

enum state { UNOPENED, IDLE, BUSY, BACKOFF, CONNECTING };

struct statement {
	batch_handler	*handler;
	void		*arg;
	PGresult	*result;
};

struct batch {
	struct event_base	*base;
	PGconn			*db;
	void			(*fill)(void *);
	void			*arg;
	struct event		*ev_io, *ev_request;
	enum state		 state;
	struct connector	*connector;	/* has db while CONNECTING */
	bool			 is_broken;	/* connect again */
	bool			 is_reported;	/* the outage is in the log */
	bool			 has_error;
	PQconninfoOption	*options;	/* until there is a db */
	char			*password;
	size_t			 bytes;
	int			 count, answered;
	struct statement	 statements[STATEMENTS_MAX];
};

static void	on_io(evutil_socket_t, short, void *);

static void
await(struct batch *b, enum state state, short what, int ms)
{
	const struct timeval	 tv = ms_to_timeval(ms);

	b->state = state;
	if (event_assign(b->ev_io, b->base, what != 0 ? PQsocket(b->db) : -1,
	    what, on_io, b) == -1 || event_add(b->ev_io, &tv) == -1)
		fatalx("cannot wait for the database");
}

static void
report(struct batch *b, const char *why)
{
	if (!b->is_reported)
		log_warnx("database: %.*s; retrying", (int)strcspn(why, "\n"),
		    why);
	b->is_reported = b->has_error = true;
}

static void
finish(struct batch *b)
{
	struct statement	*s;

	for (s = b->statements; s < b->statements + b->count; s++) {
		if (s->handler != NULL)
			s->handler(s->arg, b->has_error ? NULL : s->result);
		PQclear(s->result);
	}
	b->count = b->answered = 0;
	b->bytes = 0;
	/* The primary may be elsewhere by now. */
	if (text_is_same(PQparameterStatus(b->db, "in_hot_standby"), "on")) {
		report(b, "the server is a standby");
		b->is_broken = true;
	}
	if (b->has_error)
		await(b, BACKOFF, 0, RETRY_MS);
	else {
		b->is_reported = false;
		b->state = IDLE;
		batch_request(b);
	}
}

static void
lose(struct batch *b, const char *why)
{
	report(b, why);
	b->is_broken = true;
	finish(b);
}

static void
flush(struct batch *b)
{
	int	 rc = PQflush(b->db);

	if (rc == -1)
		lose(b, PQerrorMessage(b->db));
	else
		await(b, BUSY, rc == 1 ? EV_READ | EV_WRITE : EV_READ,
		    SILENCE_MS);
}

static void
receive(struct batch *b)
{
	PGresult	*res;
	int		 nulls = 0;

	if (PQconsumeInput(b->db) == 0) {
		lose(b, PQerrorMessage(b->db));
		return;
	}
	while (nulls < 2 && PQisBusy(b->db) == 0) {
		if ((res = PQgetResult(b->db)) == NULL) {
			nulls++;
			continue;
		}
		nulls = 0;
		if (PQresultStatus(res) == PGRES_PIPELINE_SYNC) {
			PQclear(res);
			finish(b);
			return;
		}
		if (PQresultStatus(res) != PGRES_TUPLES_OK)
			report(b, PQresultErrorMessage(res));
		if (b->answered < b->count)
			b->statements[b->answered++].result = res;
		else
			PQclear(res);
	}
	if (nulls == 2)
		lose(b, PQerrorMessage(b->db));
	else
		flush(b);
}

static void
become_idle(struct batch *b)
{
	if (PQsetnonblocking(b->db, 1) != 0 ||
	    PQenterPipelineMode(b->db) == 0) {
		lose(b, PQerrorMessage(b->db));
		return;
	}
	b->is_broken = b->has_error = false;
	b->state = IDLE;
	batch_request(b);
}

static void
on_connected(void *arg, PGconn *db)
{
	struct batch	*b = arg;

	b->connector = NULL;
	b->db = db;
	if (PQstatus(db) == CONNECTION_OK)
		become_idle(b);
	else
		lose(b, PQerrorMessage(db));
}

/* The sandbox hides the files of passwords and services by now. */
static struct connector *
connect_like(struct batch *b)
{
	const char	*keys[OPTIONS_MAX] = { "password" };
	const char	*values[OPTIONS_MAX] = { b->password };
	size_t		 n = 1;

	for (const PQconninfoOption *o = b->options; o->keyword != NULL &&
	    n < OPTIONS_MAX - 1; o++)
		if (o->val != NULL && strcmp(o->keyword, "service") != 0) {
			keys[n] = o->keyword;
			values[n++] = o->val;
		}
	return connector_start(b->base, keys, values, on_connected, b);
}

static void
reconnect(struct batch *b)
{
	b->connector = b->db == NULL && b->options != NULL ? connect_like(b) :
	    connector_reset(b->base, b->db, on_connected, b);
	if (b->connector == NULL) {
		lose(b, "cannot start a thread");
		return;
	}
	b->db = NULL;
	b->state = CONNECTING;
}

static void
on_io(evutil_socket_t fd, short what, void *arg)
{
	struct batch	*b = arg;

	(void)fd;
	if (b->state == BACKOFF && b->is_broken)
		reconnect(b);
	else if (b->state == BACKOFF)
		become_idle(b);
	else if (what == EV_TIMEOUT)
		lose(b, "no response");
	else
		receive(b);
}

static void
on_request(evutil_socket_t fd, short what, void *arg)
{
	struct batch	*b = arg;

	(void)fd;
	(void)what;
	if (b->state != IDLE)
		return;
	b->fill(b->arg);
	if (b->count == 0)
		return;
	if (b->is_broken || PQpipelineSync(b->db) == 0)
		lose(b, PQerrorMessage(b->db));
	else
		flush(b);
}

struct batch *
batch_new(struct event_base *base, PGconn *db, void (*fill)(void *), void *arg)
{
	struct batch	*b = mem_alloc(sizeof(*b));

	if (b == NULL)
		return NULL;
	b->base = base;
	b->db = db;
	b->fill = fill;
	b->arg = arg;
	b->ev_io = evtimer_new(base, on_io, b);
	b->ev_request = evtimer_new(base, on_request, b);
	if (b->ev_io == NULL || b->ev_request == NULL) {
		batch_free(b);
		return NULL;
	}
	if (db != NULL)
		become_idle(b);
	return b;
}

struct batch *
batch_new_like(struct event_base *base, PGconn *db, void (*fill)(void *),
    void *arg)
{
	struct batch	*b = batch_new(base, NULL, fill, arg);

	if (b == NULL || ((b->options = PQconninfo(db)) != NULL &&
	    (b->password = mem_strdup(PQpass(db))) != NULL))
		return b;
	batch_free(b);
	return NULL;
}

void
batch_free(struct batch *b)
{
	if (b == NULL)
		return;
	connector_cancel(b->connector);
	while (b->answered > 0)
		PQclear(b->statements[--b->answered].result);
	if (b->ev_io != NULL)
		event_free(b->ev_io);
	if (b->ev_request != NULL)
		event_free(b->ev_request);
	PQfinish(b->db);
	PQconninfoFree(b->options);
	mem_free(b->password);
	mem_free(b);
}

void
batch_request(struct batch *b)
{
	if (b->state == UNOPENED)
		reconnect(b);
	else if (b->state == IDLE)
		event_active(b->ev_request, EV_TIMEOUT, 0);
}

void
batch_add(struct batch *b, const char *sql, int nparams,
    const char *const *params, const struct buf *bytes, batch_handler *handler,
    void *arg)
{
	const char	*values[PARAMS_MAX];
	int		 lengths[PARAMS_MAX] = { 0 };
	int		 formats[PARAMS_MAX] = { 0 };

	if (b->count == STATEMENTS_MAX || nparams >= PARAMS_MAX)
		fatalx("a transaction is too large");
	if (b->count == 0) {
		b->statements[b->count++] = (struct statement){ 0 };
		b->is_broken |= PQsendQueryParams(b->db, settings_sql, 0, NULL,
		    NULL, NULL, NULL, 0) == 0;
	}
	memcpy(values, params, (size_t)nparams * sizeof(*params));
	for (int i = 0; i < nparams; i++)
		b->bytes += params[i] != NULL ? strlen(params[i]) : 0;
	if (bytes != NULL) {
		b->bytes += buf_left(bytes);
		values[nparams] = buf_text(bytes);
		lengths[nparams] = (int)buf_left(bytes);
		formats[nparams++] = 1;
	}
	b->statements[b->count++] = (struct statement){ handler, arg, NULL };
	b->is_broken |= PQsendQueryParams(b->db, sql, nparams, NULL, values,
	    lengths, formats, 0) == 0;
}

bool
batch_is_full(const struct batch *b)
{
	return b->count >= STATEMENTS_USUAL;
}

size_t
batch_bytes(const struct batch *b)
{
	return b->bytes;
}

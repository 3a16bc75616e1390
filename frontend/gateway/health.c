/*
 * health.c - GET /healthz and GET /readyz, which need no key.
 *
 * Concurrent readiness probes share one query.
 */
#include <string.h>

#include <event2/buffer.h>

#include "common/choice.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"
#include "sql/connect.h"

#define NO_PRIMARY	"no primary database"

enum { PROBES_MAX = 64, TIMEOUT_MS = 2000 };

static struct evhttp_request	*probes[PROBES_MAX];
static int			 nprobes;
static struct mono		 deadline;

static void
reply(struct evhttp_request *request, const char *problem)
{
	answer_add_header(request, "Content-Type", "text/plain");
	(void)evbuffer_add_printf(evhttp_request_get_output_buffer(request),
	    "%s\n", text_or(problem, "ok"));
	evhttp_send_reply(request, problem == NULL ? 200 : 503, NULL, NULL);
}

static void
on_result(void *arg, const PGresult *res)
{
	const char *problem = NULL;

	(void)arg;
	if (PQntuples(res) != 1)
		problem = NO_PRIMARY;
	else if (*PQgetvalue(res, 0, 0) == 't')
		problem = CONNECT_READ_ONLY;
	while (nprobes > 0)
		reply(probes[--nprobes], problem);
}

bool
health_take(struct gateway *g, struct evhttp_request *request)
{
	const char	*uri = evhttp_request_get_uri(request);

	if (evhttp_request_get_command(request) != EVHTTP_REQ_GET)
		return false;
	if (strcmp(uri, "/healthz") == 0)
		reply(request, NULL);
	else if (strcmp(uri, "/readyz") != 0)
		return false;
	else if (stop_has_begun(g))
		stop_refuse(request);
	else if (nprobes == PROBES_MAX)
		reply(request, NO_PRIMARY);
	else {
		if (nprobes == 0)
			deadline = mono_add_ms(mono_now(), TIMEOUT_MS);
		probes[nprobes++] = request;
		pipeline_request(g->pipeline);
	}
	return true;
}

void
health_fill(struct gateway *g)
{
	static const char *const none[] = { NULL };

	if (nprobes > 0)
		pipeline_add(g->pipeline, "SELECT current_setting("
		    "'transaction_read_only')::boolean WHERE NOT "
		    "pg_is_in_recovery()", 0,
		    none, NULL, on_result, NULL);
}

bool
health_tick(void)
{
	if (mono_is_before(deadline, mono_now()))
		on_result(NULL, NULL);
	return nprobes > 0;
}

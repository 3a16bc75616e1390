/*
 * download.c - keeps the downloads of files that a run's paid calls have made,
 * and serves them once the vendor has dropped them (run/run_download.sql).
 *
 * The caller never waits for a save, so a failed one costs only the copy.
 */
#include <fcntl.h>
#include <string.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/scope.h"
#include "common/statedir/disk.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/forward.h"
#include "provider/unlisted_api.h"

/* Two segments of WAL.  Copies leave that much for the run's later requests. */
enum { MARGIN_BYTES = 32 << 20 };

/* The files on gateway.free_hosts are saved with their tasks' results. */
void
download_begin(struct call *c, const PGresult *res)
{
	struct run_response	*r = &c->response;
	const struct conf_kind	*k = unlisted_path_kind(c);
	const char		*source = db_text(res, 0, "source");

	if (source == NULL || k == NULL || r->method == NULL)
		return;
	(void)strlcpy(r->source, source, sizeof(r->source));
	r->is_exact = db_bool(res, 0, "is_exact");
	r->is_download = strcmp(r->method, "GET") == 0 &&
	    unlisted_api_classify(k->api, "POST",
	    c->route.bare) != UNLISTED_LIVE &&
	    !forward_is_free_host(k->api, c->preloaded.origin);
	r->has_copy = r->is_download && db_bool(res, 0, "has_copy");
	if (!r->is_download)
		r->scan.on_id = NULL;
	buf_init(&r->body, COPY_MAX + 1);
}

void
download_end(struct call *c)
{
	struct run_response	*r = &c->response;
	const char		*type;

	/* The status of one of the run's objects has rules of its own. */
	if (!r->is_download || c->caller.status != 200 || c->run.is_status_kept)
		return;
	type = evhttp_find_header(evhttp_request_get_output_headers(
	    c->caller.request), "Content-Type");
	(void)strlcpy(r->type, text_or(type, "application/octet-stream"),
	    sizeof(r->type));
	text_clean(r->type, strlen(r->type));
	r->needs_save = true;
	call_flush(c->gateway);
}

/* The database shares the state's disk, and writes a copy to its WAL too. */
static bool
has_room(const struct gateway *g, size_t size)
{
	const uint64_t unwritten = pipeline_bytes(g->pipeline) + size;
	SCOPED_FD int fd = open(g->bodies, O_PATH | O_CLOEXEC);

	return fd == -1 || disk_has_room(fd, 2 * unwritten + MARGIN_BYTES);
}

void
download_save(struct call *c)
{
	struct run_response	*r = &c->response;
	struct pipeline		*p = c->gateway->pipeline;

	if (!r->needs_save || pipeline_is_full(p) ||
	    pipeline_bytes(p) > COPY_MAX)
		return;
	if (has_room(c->gateway, buf_left(&r->body)))
		pipeline_add(p, "SELECT payonce.run_keep_download($1, $2, $3, "
		    "$4, $5)", 4, (const char *[]){ r->source, r->request,
		    c->route.bare, r->type }, &r->body, NULL, NULL);
	else
		log_warnx("task %s: a download is not copied, since the disk "
		    "is nearly full", r->source);
	r->needs_save = false;
	buf_done(&r->body);
}

void
download_recall(struct call *c)
{
	c->run.step = RUN_COPY;
	c->response.has_copy = false;
	call_move(c, CALL_ADMIT);
	c->arrived_at = c->due_at = mono_now();
	call_flush(c->gateway);
}

/* libpq leaves no room behind the bytes, so they are copied for the NUL. */
static bool
put_copy(struct call *c, const char *escaped, struct evbuffer *out)
{
	const struct buf	*body = &c->response.body;
	size_t			 len = 0;
	unsigned char		*bytes = PQunescapeBytea(
				    (const unsigned char *)escaped, &len);

	if (bytes == NULL)
		return false;
	response_put(c, (const char *)bytes, len);
	PQfreemem(bytes);
	if (buf_left(body) != len)
		return false;
	if (urls_may_change(c) && urls_redirect(c, buf_text(body), len, out))
		return true;
	return evbuffer_add(out, buf_text(body), len) == 0;
}

static void
on_copy(void *arg, const PGresult *res)
{
	struct call *c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || !caller_is_open(&c->caller))
		return;

	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return;
	if (db_text(res, 0, "body") == NULL)
		caller_fail(&c->caller, 410, "purged", "payonce's copy of this "
		    "file has just been purged.");
	else if (!put_copy(c, db_text(res, 0, "body"), out))
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else {
		count_request(c->gateway, &c->run, c->client, "recalled",
		    c->route.bare);
		(void)strlcpy(c->response.type, db_text(res, 0, "type"),
		    sizeof(c->response.type));
		caller_send_body(&c->caller, c->response.type, out);
	}
}

/* A transaction takes one copy, since all its results are in memory. */
void
download_admit(struct call *c)
{
	const struct call	*other;

	TAILQ_FOREACH(other, &c->gateway->calls, entry)
		if (other->state == CALL_ADMITTING &&
		    other->run.step == RUN_COPY) {
			c->arrived_at = mono_now();
			return;
		}
	call_send(c, "SELECT * FROM payonce.run_download_of($1, $2)", 2,
	    (const char *[]){ c->response.source, c->response.request }, NULL,
	    on_copy);
}

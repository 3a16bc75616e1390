/*
 * response.c - records the ids in a run's responses, and its last request.
 *
 * The ids show which paid call has made the file or job that a later request
 * names (run/run_download.sql).  The last request shows whether a rerun got
 * further (run/run_progress.sql).
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

enum { IDS_MAX = 64 << 10, BODY_MAX = 64 << 10, ENTRY_MAX = 1 << 20,
    PATH_SHOWN = 200, SCAN_PIECES = 64 };

/*
 * A call has not made an id that its request names.  It may have made an entry
 * for it below its path, as when a file is added to a vector store.
 */
static void
on_id(void *arg, const char *id)
{
	struct call		*c = arg;
	struct run_response	*r = &c->response;
	char			 word[2 * IDSCAN_MAX];

	(void)snprintf(word, sizeof(word), " %s ", id);
	if (strstr(c->route.bare, id) != NULL)
		return;
	if (strstr(r->named, word) != NULL) {
		if (!c->route.is_unlisted)
			return;
		(void)snprintf(word, sizeof(word), " %.*s/%s ", (int)text_clip(
		    c->route.bare, strcspn(c->route.bare, "?"), PATH_SHOWN),
		    c->route.bare, id);
	}
	if (strstr(buf_text(&r->ids), word) == NULL)
		(void)buf_puts(&r->ids, word);
}

void
response_begin(struct call *c)
{
	struct run_response	*r = &c->response;

	if (c->run.name[0] == '\0' || c->route.bare == NULL ||
	    unlisted_path_is_trace(c->url) ||
	    text_valid_len(c->url, strlen(c->url)) != strlen(c->url))
		return;
	if (c->type == CALL_PAID)
		memcpy(r->request, c->run.identity, sizeof(r->request));
	else if (identity_of_free(c, r->request) != 0)
		return;
	r->method = gateway_method(c->caller.request);
	buf_init(&r->ids, IDS_MAX);
	if (run_is_owned(c->gateway, &c->run, c->client) &&
	    (r->named = mem_printf(" %s ", buf_text(&c->order.words))) != NULL)
		r->scan = (struct idscan){ .on_id = on_id, .arg = c };
}

static const char *
task_of(const struct call *c)
{
	return text_filled_or(c->response.source, c->task);
}

static void
collect_download(struct call *c, const char *data, size_t len)
{
	struct run_response	*r = &c->response;

	if (r->is_download && (buf_left(&r->body) + len > COPY_MAX ||
	    buf_put(&r->body, data, len) != 0)) {
		r->is_download = false;
		buf_done(&r->body);
	}
}

void
response_put(struct call *c, const char *data, size_t len)
{
	struct run_response	*r = &c->response;

	if (len == 0)
		return;
	collect_download(c, data, len);
	/* JSON and events begin with one of these. */
	if (!r->is_begun && (task_of(c)[0] == '\0' || data[0] == '\0' ||
	    strchr("{[:deir \r\n", data[0]) == NULL))
		r->scan.on_id = NULL;
	r->is_begun = true;
	if (r->scan.on_id != NULL && buf_left(&r->ids) < IDS_MAX / 2)
		idscan_put(&r->scan, data, len);
}

void
response_put_buffer(struct call *c, struct evbuffer *body)
{
	struct evbuffer_iovec pieces[SCAN_PIECES];

	if (c->response.scan.on_id == NULL)
		return;

	const int n = evbuffer_peek(body, -1, NULL, pieces, SCAN_PIECES);

	for (int i = 0; i < n && i < SCAN_PIECES; i++)
		response_put(c, pieces[i].iov_base, pieces[i].iov_len);
}

/*
 * SQL reads a verdict from the body, and does not store it.  The content of a
 * file is no statement of the vendor's, even if it has a member "error".
 */
static void
put_request(const struct call *c, struct buf *out)
{
	const struct run_response *r = &c->response;
	const char		*body = buf_text(&r->body);
	const char		*url = c->route.bare;
	const size_t		 len = buf_left(&r->body);
	const bool		 is_file = r->type[0] != '\0' &&
				    strcasestr(r->type, "json") == NULL;

	jout_string(out, "request", r->request);
	jout_string(out, "method", r->method);
	jout_bytes(out, "path", url,
	    text_clip(url, strcspn(url, "?"), PATH_SHOWN));
	jout_int(out, "status", c->caller.status);
	jout_int(out, "is_paid", c->type == CALL_PAID);
	jout_int(out, "is_pending", r->is_pending);
	jout_int(out, "is_exact", r->is_exact);
	jout_int(out, "is_unlisted", c->route.is_unlisted);
	if (!is_file && len > 0 && len <= BODY_MAX && strlen(body) == len &&
	    text_valid_len(body, len) == len)
		jout_string(out, "response", body);
}

void
response_note(struct call *c)
{
	struct run_response *r = &c->response;
	const bool has_ended = !caller_is_open(&c->caller);
	const char *ids = buf_text(&r->ids) + r->ids_sent;
	SCOPED_BUF struct buf entry = { .max = ENTRY_MAX };

	/* A program that fails may delete its objects on the way out. */
	if (r->method == NULL || c->route.bare == NULL ||
	    (!has_ended && ids[0] == '\0') ||
	    (strcmp(r->method, "DELETE") == 0 && c->caller.status < 400))
		return;
	count_begin_entry(&entry, &c->run, c->client, "response");
	jout_string(&entry, "task", task_of(c));
	jout_string(&entry, "account", c->route.kind->prefix);
	jout_string(&entry, "ids", text_if(c->caller.status < 400, ids));
	if (has_ended)
		put_request(c, &entry);
	count_end_entry(c->gateway, &entry);
	r->ids_sent = buf_left(&r->ids);
	if (!has_ended)
		return;
	r->method = NULL;
	if (!r->needs_save)
		buf_done(&r->body);
}

/*
 * poll_cache.c - answers the free calls about a task that has ended from what
 * payonce has saved, since the provider may have forgotten it.
 *
 * In a few cases the provider may have a better response; see prefers_relay().
 * Such a call is relayed, and gets the saved response if the provider has none.
 */
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/events.h"
#include "frontend/lib/server/service.h"
#include "transfer/artifact.h"

#define JSON	"application/json"
#define SSE	"text/event-stream"

enum { LIST_MAX = 8 << 20, POLL_MAX = 4 << 20, SIGNATURE_LIFE_S = 300 };

/* What the request asks for, beyond its route. */
struct wish {
	bool		 is_stream;
	bool		 is_wider;	/* than a plain poll's response */
	const char	*cursor_name;	/* a member of the events */
	char		*cursor;	/* of the last event that it has */
};

static void
read_wish(const struct call *c, struct wish *ret)
{
	SCOPED_TEXT char *url = mem_strdup(c->route.bare);
	const size_t len = strcspn(c->route.bare, "?");

	*ret = (struct wish){ .cursor_name = "sequence_number" };
	if (url == NULL)
		return;

	SCOPED_TEXT char *stream = url_take_parameter(url, "stream");

	if (c->route.url.what == SERVED_POLL)
		ret->is_stream = strcasecmp(text_or_empty(stream), "true") == 0;
	else if (c->route.url.what == SERVED_FREE && len > 7)
		ret->is_stream = strncmp(url + len - 7, "/stream", 7) == 0;
	if ((ret->cursor = url_take_parameter(url, "starting_after")) == NULL) {
		ret->cursor = url_take_parameter(url, "last_event_id");
		ret->cursor_name = "event_id";
	}
	mem_free(url_take_parameter(url, "include_obfuscation"));
	ret->is_wider = strstr(url + len, "include") != NULL;
}

static bool
has_status(const PGresult *res, const char *status)
{
	return text_is_same(db_text(res, 0, "status"), status);
}

/* A purged task, and one that an operator has failed, have no output. */
static bool
has_ended(const PGresult *res)
{
	return has_status(res, "CANCELED") ||
	    (db_text(res, 0, "output") != NULL &&
	    (has_status(res, "SUCCEEDED") || has_status(res, "FAILED")));
}

/* A task that was bought again is no longer about its earlier request. */
static bool
is_current(const struct call *c, const PGresult *res)
{
	const char	*id = db_text(res, 0, "request_id");

	return id == NULL || db_bool(res, 0, "is_number") ||
	    strcmp(id, c->order.object) == 0;
}

static bool
is_here(const struct call *c, struct jtext file)
{
	const struct jtext name = jtext_child(file, "path");
	SCOPED_TEXT char *path = NULL;
	struct stat st;

	if (jtext_type(name) != JTEXT_STRING ||
	    jtext_dup_text(name, &path) != 0)
		return false;

	const int fd = service_open_file(c->gateway->files, path, &st);

	return fd != -1 && close(fd) == 0;
}

/*
 * Whether a poll may bring a URL that works in place of one that does not.
 * That is so if there is no copy of the file within reach, or if a signature
 * has an unknown lifetime and no preload will fetch the copy.
 */
static bool
needs_fresh_urls(const struct call *c, const PGresult *res)
{
	const char *files = db_text(res, 0, "files");
	const bool may_be_stale = !c->run.serves_all &&
	    provider_fetch_within_ms(c->route.provider) <= 0 &&
	    db_i64(res, 0, "age_s", 0) > SIGNATURE_LIFE_S;
	SCOPED_BUF struct buf list = { .max = LIST_MAX };
	struct jtext_iter it;
	struct jtext file;

	if (files == NULL ||
	    jtext_clean_saved(files, strlen(files), &list) != 0)
		return false;
	jtext_iter_init(&it, jtext_of(&list));
	while (jtext_iter_next(&it, NULL, &file)) {
		const struct jtext url = jtext_child(file, "url");

		if (url.at == NULL)
			continue;
		if (may_be_stale && memchr(url.at, '?', url.len) != NULL)
			return true;
		if (jtext_child(file, "store_url").at == NULL &&
		    !is_here(c, file))
			return true;
	}
	return false;
}

static bool
prefers_relay(const struct call *c, const PGresult *res, const struct wish *w)
{
	const enum served	 what = c->route.url.what;
	const bool		 has_result = has_status(res, "SUCCEEDED");

	if (what == SERVED_CANCEL || w->is_wider)
		return true;
	/* Events that are made from a result have other numbers. */
	if (w->is_stream)
		return w->cursor != NULL && !rebuild_has_stream(res, 0);
	if (provider_has_result_fetch(c->route.provider) && what == SERVED_POLL)
		return false;
	if (!has_result)
		return what == SERVED_RESULT &&
		    db_i64(res, 0, "http_status", 0) < 400;
	/* The run's next call may quote what an earlier release has relayed. */
	return !task_row_has_old_urls(c, res, 0) && (needs_fresh_urls(c, res) ||
	    (c->run.name[0] != '\0' && db_bool(res, 0, "is_inherited")));
}

static int
put_poll(struct call *c, const PGresult *res, struct evbuffer *out)
{
	const int	 status = rebuild_put_poll(c, res, 0, out);

	if (status != 0 || (!has_status(res, "CANCELED") &&
	    !provider_has_result_fetch(c->route.provider)))
		return status;
	return rebuild_put_state(c, res, 0, c->order.object, out);
}

/* fal's stream has one event for each status. */
static int
put_status_event(struct call *c, const PGresult *res, struct evbuffer *out)
{
	if (put_poll(c, res, out) != 200)
		return 0;
	if (evbuffer_prepend(out, "data: ", 6) != 0 ||
	    evbuffer_add(out, "\n\n", 2) != 0)
		return 0;
	return 200;
}

static int
put_stream(struct call *c, const PGresult *res, const struct wish *w,
    struct evbuffer *out)
{
	const char *bare = c->route.bare;
	SCOPED_TEXT char *parent = mem_strndup(bare,
	    (size_t)(c->route.url.id - bare) - 1);

	if (parent == NULL)
		return 0;

	const int status = rebuild_put_stream(c, res, 0, parent, out);

	/* If the cursor is unknown, repeating events loses nothing. */
	if (status == 200 && w->cursor != NULL)
		(void)rebuild_skip_events(out, w->cursor_name, w->cursor);
	return status;
}

static void
prepare(struct call *c, const PGresult *res, const struct wish *w)
{
	struct poll_cache	*e = &c->ended;
	const char		*type = w->is_stream ? SSE : JSON;

	if (e->body == NULL && (e->body = evbuffer_new()) == NULL)
		return;
	(void)evbuffer_drain(e->body, evbuffer_get_length(e->body));
	if (c->route.url.what == SERVED_RESULT)
		e->status = rebuild_put_result(c, res, 0, e->body, &type);
	else if (c->route.url.what == SERVED_FREE)
		e->status = put_status_event(c, res, e->body);
	else if (w->is_stream)
		e->status = put_stream(c, res, w, e->body);
	else
		e->status = put_poll(c, res, e->body);
	e->type = type;
	e->has_result = has_status(res, "SUCCEEDED");
}

static void
send_prepared(struct call *c)
{
	const struct poll_cache	*e = &c->ended;

	answer_add_header(c->caller.request, "Content-Type", e->type);
	if (e->status >= 400)
		answer_add_header(c->caller.request, "x-should-retry", "false");
	if (e->id[0] != '\0' &&
	    provider_trace_header(c->route.provider) != NULL)
		answer_add_header(c->caller.request,
		    provider_trace_header(c->route.provider), e->id);
	caller_start(&c->caller, e->status,
	    (int64_t)evbuffer_get_length(e->body));
	response_put_buffer(c, e->body);
	caller_write(&c->caller, e->body);
	caller_finish(&c->caller, true);
}

/* Only a response with inline files needs them from the object store. */
static bool
fetches_files(struct call *c, const PGresult *res)
{
	const char	*output = db_text(res, 0, "output");

	return has_status(res, "SUCCEEDED") &&
	    (task_row_has_old_urls(c, res, 0) ||
	    strstr(output, ARTIFACT_MARK) != NULL ||
	    db_text(res, 0, "stream_path") != NULL) &&
	    task_row_fetch(c, res, 0);
}

static bool
serve(struct call *c, const PGresult *res, const struct wish *w)
{
	if (fetches_files(c, res))
		return true;
	prepare(c, res, w);
	if (c->ended.status == 0)
		return false;
	(void)strlcpy(c->ended.id, c->order.object, sizeof(c->ended.id));
	gemini_files_own(c, res, 0);
	if (has_status(res, "FAILED"))
		count_request(c->gateway, &c->run, c->client, "failed",
		    c->task);
	if (!c->run.only_replays && !db_bool(res, 0, "is_number") &&
	    prefers_relay(c, res, w))
		return false;
	object_status_note_end(c, NULL);
	send_prepared(c);
	return true;
}

bool
poll_cache_serve(struct call *c, const PGresult *res)
{
	struct wish	 w;
	bool		 is_served;

	if (c->order.object == NULL || !has_ended(res) || !is_current(c, res) ||
	    (db_bool(res, 0, "is_deleted") && !c->run.only_replays) ||
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_DELETE)
		return false;
	read_wish(c, &w);
	/* A poll by number gets that number as the id; see task_row.c. */
	is_served = (w.is_stream || (c->route.url.what != SERVED_FREE &&
	    !db_bool(res, 0, "is_number"))) && serve(c, res, &w);
	mem_free(w.cursor);
	return is_served;
}

/* Some providers still answer a poll with 200 after they drop its output. */
static bool
has_dropped_result(const struct call *c, const struct recording_info *info)
{
	const size_t len = (size_t)(info->size - info->body_at);

	if (!c->ended.has_result || c->route.url.what != SERVED_POLL ||
	    strcmp(c->ended.type, SSE) == 0 || info->status >= 300 ||
	    info->state != RECORDING_COMPLETE || len > POLL_MAX)
		return false;

	SCOPED_TEXT char *body = call_read_recording(c, info->body_at,
	    (int64_t)len);

	return body != NULL &&
	    call_read_poll(c, info->status, body, len) != POLL_DONE;
}

bool
poll_cache_intercept(struct call *c)
{
	struct recording_info	 info;
	bool			 is_missing;

	if (c->ended.status == 0 || c->caller.state != CALLER_WAITING)
		return false;
	if (!recording_read(c->replay.fd, &info) ||
	    info.state == RECORDING_PENDING)
		is_missing = c->replay.is_abandoned;
	else
		is_missing = info.status == 403 || info.status == 404 ||
		    info.status == 410 || has_dropped_result(c, &info) ||
		    (info.status >= 400 && c->ended.has_result &&
		    c->route.url.what != SERVED_CANCEL);
	if (is_missing) {
		object_status_note_end(c, NULL);
		send_prepared(c);
	}
	return is_missing;
}

void
poll_cache_note_delete(struct call *c)
{
	const char *path = c->route.bare;
	const size_t len = strcspn(path, "?");
	const char *slash = memrchr(path, '/', len);

	if (evhttp_request_get_command(c->caller.request) != EVHTTP_REQ_DELETE)
		return;
	if (slash == NULL || text_valid_len(path, len) != len)
		return;

	SCOPED_TEXT char *id = mem_strndup(slash + 1,
	    (size_t)(path + len - slash - 1));

	if (id != NULL)
		pipeline_add(c->gateway->pipeline,
		    "SELECT payonce.call_note_delete($1, $2, $3)", 3,
		    (const char *[]){ c->client, id, c->run.attempt }, NULL,
		    NULL, NULL);
}

/*
 * object_status.c - what a run learns from the responses to its relayed
 * requests.
 *
 * A rerun gets the ids of objects that may be gone by now.  A GET that misses
 * one gets the status that the run last saw (run/run_status.sql), or else is
 * counted for the closing lines.  A DELETE that misses one has
 * what it wanted, and succeeds as it did the first time.  And --no-replay has
 * to know which jobs the program has polled to their end, and the closing lines
 * which of them have failed.
 */
#include <sys/param.h>

#include <string.h>

#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/unlisted_api.h"

enum { ID_MAX = 1024, POLL_MAX = 4 << 20, KEPT_MAX = 1 << 20 };

static void
send_deleted(struct call *c)
{
	const char *path = c->route.bare;
	const size_t len = strcspn(path, "?");
	const char *id = (const char *)memrchr(path, '/', len) + 1;
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	SCOPED_BUF struct buf json = { .max = (size_t)6 * ID_MAX + 32 };

	jout_object(&json, NULL);
	jout_bytes(&json, "id", id, (size_t)(path + len - id));
	jout_bool(&json, "deleted", true);
	jout_end_object(&json);
	if (out == NULL || buf_status(&json) != 0 ||
	    evbuffer_add_printf(out, "%s\n", buf_text(&json)) < 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		caller_send_json(&c->caller, 200, out);
}

static void	note_unlisted(struct call *, const struct answer *);

static void
send_last_seen(struct call *c)
{
	const struct answer a = { .status = 200, .body = c->run.last_seen,
	    .body_len = strlen(c->run.last_seen),
	    .headers = (const char *[]){ NULL } };
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	count_request(c->gateway, &c->run, c->client, "recalled",
	    c->route.bare);
	note_unlisted(c, &a);
	response_put(c, a.body, a.body_len);
	if (out == NULL || (!(urls_may_change(c) &&
	    urls_redirect(c, a.body, a.body_len, out)) &&
	    evbuffer_add(out, a.body, a.body_len) != 0))
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		caller_send_json(&c->caller, 200, out);
}

/*
 * Google does not tell a missing file from a forbidden one, and OpenAI may
 * report an expired container with 400.
 */
bool
object_status_intercept(struct call *c)
{
	struct recording_info	 info;

	if (!c->run.serves_all || c->run.is_examined ||
	    c->caller.state != CALLER_WAITING ||
	    !recording_read(c->replay.fd, &info) ||
	    info.state == RECORDING_PENDING)
		return false;
	c->run.is_examined = true;
	if (info.status != 403 && info.status != 404 && info.status != 410 &&
	    (info.status != 400 || c->response.source[0] == '\0'))
		return false;
	if (c->response.has_copy) {
		download_recall(c);
		return true;
	}
	if (c->run.last_seen != NULL)
		send_last_seen(c);
	else if (evhttp_request_get_command(c->caller.request) ==
	    EVHTTP_REQ_DELETE) {
		if (c->run.owns_object && (info.status > 403 ||
		    c->run.is_object_gone))
			send_deleted(c);
	} else if (info.status != 400)
		count_request(c->gateway, &c->run, c->client, "missing",
		    c->route.bare);
	return c->caller.state != CALLER_WAITING;
}

void
object_status_withhold(struct call *c)
{
	if (c->run.owns_object &&
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_DELETE)
		send_deleted(c);
	else if (c->response.has_copy)
		download_recall(c);
	else if (c->run.last_seen != NULL)
		send_last_seen(c);
	else if (unlisted_path_is_trace(c->url))
		caller_send_json(&c->caller, 204, NULL);
	else if (!storage_pretend(c) && !google_upload_pretend(c) &&
	    !protected_host_pretend(c))
		caller_fail(&c->caller, HTTP_PARKED, "not_relayed", "The "
		    "responses to such requests are not stored, and "
		    "--replay-only sends nothing to the provider.");
}

/*
 * The poll URL that response/urls.c puts into a response does not name its run.
 */
static bool
may_be_in_run(const struct call *c)
{
	return c->run.name[0] != '\0' || provider_saves_urls(c->route.provider);
}

void
object_status_note_end(struct call *c, const char *response)
{
	const enum served	 last = provider_has_result_fetch(
				    c->route.provider) ? SERVED_RESULT :
				    SERVED_POLL;

	if (c->route.url.what == last && c->task[0] != '\0' && may_be_in_run(c))
		count_collected(c, response);
}

/* A result that is small enough is kept for the run's later polls. */
static void
note_result(struct call *c, const struct answer *a)
{
	SCOPED_BUF struct buf clean = { .max = KEPT_MAX };

	if (jtext_clean(a->body, a->body_len, &clean) == 0)
		object_status_note_end(c, buf_text(&clean));
	else
		object_status_note_end(c, NULL);
}

/* The response of a listed poll or result fetch. */
static void
note_listed(struct call *c, const struct answer *a)
{
	SCOPED_TEXT char *id = mem_strndup(c->route.url.id,
	    c->route.url.id_len);
	const struct task_context task = { .request_id = id, .input = "{}",
	    .input_len = 2 };
	SCOPED(poll_verdict_done) struct poll_verdict v = {
	    .class = POLL_MISSED };
	const bool is_poll = c->route.url.what == SERVED_POLL;

	if (id != NULL && is_poll)
		(void)provider_read_poll(c->route.provider, &task, a, &v);
	else if (id != NULL && a->status != 200)
		(void)provider_read_result(c->route.provider, &task, a, &v);
	if (a->status == 200 && (!is_poll || v.class == POLL_DONE))
		note_result(c, a);
	else if (a->status == 200 && v.class != POLL_PENDING &&
	    v.class != POLL_MISSED && v.class != POLL_ACCOUNT)
		object_status_note_end(c, NULL);
	c->response.is_pending = v.class == POLL_PENDING;
	if (v.class == POLL_FAILED)
		count_request(c->gateway, &c->run, c->client, "failed",
		    c->task);
}

static void
note_unlisted(struct call *c, const struct answer *a)
{
	const struct conf	*conf = c->gateway->conf;
	enum unlisted_end	 end = UNLISTED_NO_FAILURE, one;

	for (size_t i = 0; a->status == 200 && i < conf->nkinds; i++) {
		if (conf->kinds[i].account != c->route.kind->account)
			continue;
		one = unlisted_api_read_poll(conf->kinds[i].api, c->route.bare,
		    a);
		end = MAX(one, end);
	}
	if (end != UNLISTED_NO_FAILURE)
		count_request(c->gateway, &c->run, c->client, end ==
		    UNLISTED_FAILED ? "failed" : "failed_free", c->route.bare);
}

/* As are the results of a vendor batch. */
static bool
is_json_lines(const char *text)
{
	return text[0] == '{' && strstr(text, "}\n{") != NULL;
}

/*
 * The text is kept as it came, since the program's next call may quote it.  A
 * path at which a POST would not be stored may return credentials.
 */
static void
note_object(struct call *c, const struct answer *a)
{
	SCOPED_BUF struct buf clean = { .max = KEPT_MAX };

	if (c->run.is_about_object && a->status == 200 &&
	    a->body_len <= KEPT_MAX && strlen(a->body) == a->body_len &&
	    text_valid_len(a->body, a->body_len) == a->body_len &&
	    (jtext_clean(a->body, a->body_len, &clean) == 0 ||
	    is_json_lines(a->body)) &&
	    unlisted_api_classify(c->route.provider, "POST", c->route.bare) !=
	    UNLISTED_LIVE)
		count_seen(c, a->body);
	c->run.is_about_object = false;
	if (c->run.owns_object)
		note_unlisted(c, a);
}

void
object_status_note_poll(struct call *c)
{
	const bool		 is_listed = c->task[0] != '\0' &&
				    (c->route.url.what == SERVED_POLL ||
				    c->route.url.what == SERVED_RESULT);
	struct recording_info	 info;
	struct answer		 a = { .headers = (const char *[]){ NULL } };

	if (!may_be_in_run(c) || (!is_listed && !c->run.owns_object &&
	    !c->run.is_about_object) || !caller_is_open(&c->caller) ||
	    !recording_read(c->replay.fd, &info) ||
	    info.state != RECORDING_COMPLETE)
		return;
	a.status = info.status;
	a.body_len = (size_t)(info.size - info.body_at);
	/* Only a result is long. */
	if (a.body_len > POLL_MAX) {
		if (is_listed && a.status == 200)
			object_status_note_end(c, NULL);
		return;
	}

	SCOPED_TEXT char *body = call_read_recording(c, info.body_at,
	    (int64_t)a.body_len);

	if (body == NULL)
		return;
	a.body = body;
	if (is_listed)
		note_listed(c, &a);
	else
		note_object(c, &a);
}

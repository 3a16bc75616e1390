/*
 * key_check.c - the free requests that show whether a held kind's provider
 * accepts the key, and serves the paid URL.  The worker takes no task; its exit
 * code is the result (proto/check.h).
 */
#include "worker/submit/submit.h"

#include <event2/event.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "proto/check.h"
#include "provider/url_check.h"

enum { TIMEOUT_MS = 3500, PAUSE_MS = 100 };

/* A worker checks only one kind. */
static int	key_result;
static uint64_t	passes;

static bool
is_down(const struct http_call *c)
{
	return c->status == 0 || c->status == 408 || c->status >= 500;
}

static void
start(struct submit *s, struct request *request,
    void (*on_done)(struct http_call *, void *))
{
	request->timeout_ms = TIMEOUT_MS;
	body_init(&s->call.body, s->w->state_dir, 0, 0);
	s->call.on_done = on_done;
	s->call.arg = s;
	if (submit_need_http(s) != 0 ||
	    http_start(s->http, HTTP_READ, request, &s->call) != 0)
		loop_leave(s->w, EXIT_CODE_FATAL);
	request_done(request);
}

static void
fail(struct submit *s, int code)
{
	loop_leave(s->w, passes > 0 ? code | CHECK_FLICKERS : code);
}

static void
pass(struct submit *s)
{
	const struct timeval tv = ms_to_timeval(PAUSE_MS);

	if (++passes >= s->w->checks)
		loop_leave(s->w, key_result);
	else if (event_add(s->ev_retry, &tv) != 0)
		loop_leave(s->w, EXIT_CODE_FATAL);
}

/* Some servers answer 501 to a method that they do not serve. */
static void
on_url_checked(struct http_call *c, void *arg)
{
	struct submit	*s = arg;

	if (is_down(c) && c->status != 501) {
		fail(s, key_result | CHECK_URL_DOWN);
		return;
	}
	http_call_done(c);
	pass(s);
}

static void
check_url(struct submit *s)
{
	struct request	 request = {};
	int		 rc = PO_ENOENT;

	if (s->w->checks_url)
		rc = url_check_build(s->w->provider, s->w->model, &request);
	if (rc == 0)
		start(s, &request, on_url_checked);
	else if (rc == PO_ENOENT)
		pass(s);
	else
		loop_leave(s->w, EXIT_CODE_FATAL);
}

static void
on_key_checked(struct http_call *c, void *arg)
{
	struct submit	*s = arg;

	if (is_down(c)) {
		fail(s, EXIT_CODE_DOWN);
		return;
	}
	if (c->status >= 401 && c->status <= 403 &&
	    !provider_key_is_restricted(c->status, buf_text(&c->body.text)))
		key_result = EXIT_CODE_SECRET;
	http_call_done(c);
	check_url(s);
}

void
submit_check(struct submit *s)
{
	struct request request = {};
	struct task_context ctx;
	SCOPED_TEXT char *error = NULL;

	submit_set_state(s, SUBMIT_STATE_CHECKING);
	key_result = EXIT_CODE_OK;
	job_context(&s->job, s->w, &ctx);
	if (!provider_has_key_check(s->w->provider))
		check_url(s);
	else if (provider_build_key_check(s->w->provider, &ctx, &request,
	    &error) == 0)
		start(s, &request, on_key_checked);
	else
		loop_leave(s->w, EXIT_CODE_FATAL);
}

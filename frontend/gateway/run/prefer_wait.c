/*
 * prefer_wait.c - a job that has outlasted its caller's "Prefer: wait".
 *
 * Some SDKs take the unfinished response as final, so its replay would stop
 * every rerun.  It stays if it has output, or if the run has polled the job to
 * its end, since later requests may build on what the program then got.
 */
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

enum { BODY_MAX = 4 << 20 };

bool
prefer_wait_replaces(struct call *c, const struct recording_info *info)
{
	struct run_response *r = &c->response;
	const size_t len = (size_t)(info->size - info->body_at);

	if (r->method == NULL || !c->paid.prefers_wait || !c->paid.is_async ||
	    c->order.is_stream || info->state != RECORDING_COMPLETE ||
	    info->status >= 300 || len > BODY_MAX)
		return false;

	SCOPED_TEXT char *body = call_read_recording(c, info->body_at,
	    (int64_t)len);
	SCOPED_BUF struct buf clean = { .max = BODY_MAX };

	if (body == NULL)
		return false;
	if (call_read_poll(c, 200, body, len) == POLL_PENDING &&
	    jtext_clean(body, len, &clean) == 0) {
		if (!jtext_is_empty(jtext_child(jtext_of(&clean), "output")))
			r->waited = WAITED_PARTIAL;
		else if (r->has_succeeded && c->paid.is_attached &&
		    !c->run.is_polled)
			r->waited = WAITED_REPLACED;
		else
			r->waited = WAITED_EMPTY;
	}
	r->is_pending = r->waited == WAITED_EMPTY && !r->has_succeeded;
	return r->waited == WAITED_REPLACED;
}

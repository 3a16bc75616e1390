/*
 * background.c - a stream whose request goes on at the provider without it.
 *
 * Its first event has the request id, which is saved at once (law 7).  However
 * such a stream ends early, the poll worker then finds the outcome.
 */
#include "worker/submit/submit.h"

#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "transfer/outcome.h"

static bool
is_background(const struct submit *s)
{
	static const char member[] = "\"background\"";
	const struct request *r = &s->call.request;
	SCOPED_BUF struct buf clean = { .max = 6 * r->body_len + 64 };

	if (s->job.mode != ASSIGN_SUBMIT || r->body == NULL ||
	    !provider_is_awaited(s->w->provider, "{}", 2) ||
	    memmem(r->body, r->body_len, member, sizeof(member) - 1) == NULL)
		return false;
	return jtext_clean(r->body, r->body_len, &clean) == 0 &&
	    !provider_is_awaited(s->w->provider, buf_text(&clean),
	    buf_left(&clean));
}

void
background_begin(struct submit *s, const struct answer *first_event)
{
	struct submit_verdict	 v = { 0 };
	struct task_context	 ctx;

	job_context(&s->job, s->w, &ctx);
	if (!is_background(s) ||
	    provider_read_submit(s->w->provider, &ctx, first_event, &v) != 0)
		return;
	if (v.class == SUBMIT_ACCEPTED) {
		s->job.request_id = v.request_id;
		v.request_id = NULL;
		submit_fill_facts(s, RECEIPT_SUBMITTED, NULL, NULL);
		s->facts.request_id = s->job.request_id;
		submit_write_outcome(s);
		report_streaming(s->w, &s->job);
	}
	submit_verdict_done(&v);
}

/* An error event alone may only be about the connection. */
static bool
has_failed(const struct submit *s, const struct answer *events)
{
	SCOPED(poll_verdict_done) struct poll_verdict v = {};
	struct task_context ctx;

	job_context(&s->job, s->w, &ctx);
	return provider_read_poll(s->w->provider, &ctx, events, &v) == 0 &&
	    v.class == POLL_FAILED;
}

void
background_end(struct submit *s, const struct answer *events, struct outcome *o)
{
	if (s->job.mode != ASSIGN_SUBMIT || s->job.request_id == NULL)
		return;
	mem_free(s->verdict.request_id);
	if ((s->verdict.request_id = mem_strdup(s->job.request_id)) == NULL)
		fatalx("out of memory; the receipt has the request id");
	if (o->class != OUTCOME_RESULT &&
	    (o->class != OUTCOME_FAILED || !has_failed(s, events)))
		*o = (struct outcome){ .class = OUTCOME_ACCEPTED };
}

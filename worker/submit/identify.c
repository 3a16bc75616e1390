/*
 * identify.c - the look-up of a vendor batch that has no label.
 *
 * Each listed batch that has ended and is about as old may be ours.  The first
 * line of its results tells, since every row's id begins with the carrier's.
 * If complete results lack such a line, nothing is proven and there is no end
 * to wait for, so the task parks.
 */
#include "worker/submit/submit.h"

#include <string.h>
#include <time.h>

#include "common/err.h"
#include "common/mem.h"
#include "provider/batch/carrier.h"
#include "provider/batch/lines.h"
#include "transfer/failure.h"

#define LINE_BYTES	(64u << 20)
#define LATE_S		3600	/* beyond the vendor's promise */

static void	try_next(struct submit *);
static void	on_results(struct http_call *, void *);

static int
on_data(void *arg, const void *data, size_t len)
{
	struct submit *s = arg;
	const char *end = memchr(data, '\n', len);

	if (end != NULL)
		len = (size_t)(end - (const char *)data);
	return buf_put(&s->first_line, data, len) != 0 || end != NULL;
}

static void
prepare_call(struct submit *s)
{
	s->call.on_data = on_data;
	s->call.on_done = on_results;
	s->call.arg = s;
}

/* Returns whether the call was a redirect, which is now being followed. */
static bool
follow_redirect(struct submit *s, struct http_call *c)
{
	const char		*location = http_header(c, "Location");
	struct task_context	 ctx;
	struct request		 request = { .url = NULL };

	job_context(&s->job, s->w, &ctx);
	if (c->code != CURLE_OK || c->status / 100 != 3 || location == NULL)
		return false;
	if (s->redirects++ == CARRIER_REDIRECTS)
		return false;
	if (carrier_build_redirect(s->w->provider, &ctx, c->request.url,
	    location, &request) != 0)
		return false;
	http_call_done(c);
	prepare_call(s);
	return http_start(s->http, HTTP_DOWNLOAD, &request, c) == 0;
}

static void
on_results(struct http_call *c, void *arg)
{
	struct submit	*s = arg;
	const char	*id = buf_text(&s->candidates);
	struct buf	 clean;
	bool		*doubt = &s->has_unclear;

	if (follow_redirect(s, c))
		return;
	/* on_data() ends the call after the first line. */
	if ((c->code != CURLE_OK && c->code != CURLE_WRITE_ERROR) ||
	    c->status / 100 != 2 || failure_is_page(c)) {
		s->tries++;
		doubt = &s->has_open;
		report_failure(s->w, &s->job, "look-up", c, NULL);
	}
	http_call_done(c);
	buf_init(&clean, LINE_BYTES);
	if (jtext_clean(buf_text(&s->first_line), buf_left(&s->first_line),
	    &clean) != 0)
		*doubt = true;
	else if (carrier_row_of(s->w->provider, s->job.own_id,
	    jtext_of(&clean)) > 0 &&
	    (s->verdict.request_id = mem_strdup(id)) == NULL)
		s->has_open = true;
	buf_done(&clean);
	buf_consume(&s->candidates, strlen(id) + 1);
	try_next(s);
}

/* What the look-up has found, once no candidate is left. */
static const char *
finding_of(const struct submit *s)
{
	if (s->has_open || s->has_unclear)
		return "pending_match";
	if (s->pages.pages > 0)
		return "absent";
	return NULL;
}

/* "not_found" while our vendor batch may still appear. */
static const char *
reason_of_miss(const struct submit *s)
{
	const struct provider *p = s->w->provider;
	const int64_t age_s = time(NULL) - s->job.marked_us / 1000000;
	int64_t patience_s = provider_find_retry_s(p);

	if (s->has_open)
		patience_s = carrier_limits(p)->wait_ms / 1000 + LATE_S;
	return age_s < patience_s ? "not_found" : "lookup_missed";
}

static void
try_next(struct submit *s)
{
	const struct provider *p = s->w->provider;
	struct task_context ctx;
	struct request request = {};

	buf_done(&s->first_line);
	buf_init(&s->first_line, LINE_BYTES);
	job_context(&s->job, s->w, &ctx);
	ctx.request_id = buf_text(&s->candidates);
	s->redirects = 0;
	prepare_call(s);
	if (buf_left(&s->candidates) == 0 && s->tries == 0)
		report_success(s->w, &s->job, "look-up");
	if (buf_left(&s->candidates) == 0)
		s->job.finding = finding_of(s);
	if (s->verdict.request_id != NULL)
		report_submitted(s->w, &s->job, &s->verdict);
	else if (buf_left(&s->candidates) == 0)
		report_unknown(s->w, &s->job, reason_of_miss(s), NULL, false);
	else if (carrier_build_results(p, &ctx, 0, &request) == 0 &&
	    http_start(s->http, HTTP_DOWNLOAD, &request, &s->call) == 0)
		return;
	else
		report_unsent(s->w, &s->job, "lookup_failed", "out of memory");
	submit_reported(s);
}

int
submit_identify(struct submit *s)
{
	struct task_context	 ctx;
	struct answer		 a = { .status = 0 };
	int			 rc = http_answer(&s->call, &a);

	if (s->pages.pages == 0) {
		buf_done(&s->candidates);
		buf_init(&s->candidates, LIM_JSON);
		s->has_open = s->has_unclear = false;
	}
	job_context(&s->job, s->w, &ctx);
	if (rc == 0)
		rc = carrier_read_list(s->w->provider, &ctx,
		    s->call.request.url, &a, &s->pages, &s->candidates,
		    &s->has_open);
	mem_free(a.headers);
	if (rc != 0)
		return rc;
	http_call_done(&s->call);
	s->tries = 0;
	if (s->pages.next_url != NULL)
		submit_find(s);
	else
		try_next(s);
	return 0;
}

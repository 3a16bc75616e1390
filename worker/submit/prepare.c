/*
 * prepare.c - what a paid request needs before it can be built, and what costs
 * nothing: the files of other steps, and the provider's price.
 *
 * All of it comes before the receipt, the dead-man timer and the mark, so
 * whatever fails here has sent nothing that is paid for.  The task goes back,
 * says why, and the kind pauses, as after any request that could not leave.
 */
#include "worker/submit/submit.h"

#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "provider/batch/carrier.h"
#include "provider/picture_stream.h"
#include "transfer/failure.h"
#include "worker/file/input.h"
#include "worker/file/splice.h"
#include "worker/submit/envelope.h"

static void	submit_on_upload(struct http_call *, void *);
static void	submit_put(struct submit *, const struct upload_target *);
static void	submit_on_put(struct http_call *, void *);
static void	submit_uploaded(struct submit *);
static void	submit_not_uploaded(struct submit *,
		    const struct submit_verdict *);
static void	submit_name_file(struct submit *, const char *address);
static void	submit_on_quote(struct http_call *, void *);

static int
submit_bound(struct submit *s)
{
	const int rc = envelope_apply_terms(s->w->provider, &s->job);
	struct task_context ctx;

	if (rc != 0)
		return rc;
	job_context(&s->job, s->w, &ctx);
	return provider_bound(s->w->provider, &ctx, &s->bound);
}

/* The caller of a gateway reads the stream itself.  1, 0 or an error. */
static int
asks_for_picture_stream(struct submit *s)
{
	struct task_context ctx;

	if (s->job.request != NULL)
		return 0;
	job_context(&s->job, s->w, &ctx);
	return picture_stream_is_asked(s->w->provider, &ctx);
}

void
submit_prepare(struct submit *s)
{
	const struct provider *p = s->w->provider;
	/* the row of a resend has its mark, and the price with it */
	bool is_first = s->job.mode != ASSIGN_RESEND;
	char *error = NULL;
	int rc = 0;

	submit_set_state(s, SUBMIT_STATE_PREPARING);
	if (provider_is_carrier(p)) {
		submit_load(s);
		return;
	}
	if (is_first)
		rc = asks_for_picture_stream(s);
	if (rc < 0) {
		submit_unbuilt(s, rc, NULL);
		return;
	}
	if (rc == 1) {
		submit_unbuilt(s, PO_EINVAL, "a task cannot save a streamed "
		    "picture; remove \"stream\" and \"partial_images\" from "
		    "its input");
		return;
	}
	if (is_first && provider_has_upload(p))
		rc = input_next_upload(s->w, &s->job, &s->upload,
		    &s->upload_mark, &error);
	if (rc == 1)
		submit_ask_free(s, provider_build_upload, submit_on_upload);
	else if (rc < 0 || (rc = input_fill(s->w, &s->job, &error)) < 0 ||
	    (rc = submit_bound(s)) < 0)
		submit_unbuilt(s, rc, error);
	else if (is_first && provider_asks_quote(p))
		submit_ask_free(s, provider_build_quote, submit_on_quote);
	else
		submit_send(s);
	mem_free(error);
}

/* ---- a file of another step -------------------------------------------- */

static void
submit_on_upload(struct http_call *c, void *arg)
{
	struct submit *s = arg;
	struct submit_verdict v = {
		.class = SUBMIT_UNKNOWN, .retry_after_ms = -1
	};
	struct answer a;
	struct upload_target target = { 0 };

	memset(&a, 0, sizeof(a));
	if (c->code == CURLE_OK && http_answer(c, &a) == 0)
		(void)provider_read_upload(s->w->provider, &a, &v, &target);
	mem_free(a.headers);
	if (v.class != SUBMIT_ACCEPTED) {
		submit_not_uploaded(s, &v);
	} else {
		s->upload_address = v.request_id;
		v.request_id = NULL;
		http_call_done(c);
		if (target.url != NULL)
			submit_put(s, &target);
		else
			submit_uploaded(s);
	}
	submit_verdict_done(&v);
	upload_target_done(&target);
}

/* The provider has said where the bytes go. */
static void
submit_put(struct submit *s, const struct upload_target *target)
{
	struct task_context ctx;
	struct request request;
	char *error = NULL;
	int rc = 0;

	memset(&request, 0, sizeof(request));
	job_context(&s->job, s->w, &ctx);
	ctx.upload = &s->upload;
	rc = provider_build_put(s->w->provider, &ctx, target, &request, &error);
	if (rc == 0 && request.body == NULL) {
		request.body = s->upload.data;
		request.body_len = s->upload.len;
		s->upload.data = NULL;
	}
	if (rc < 0)
		submit_unbuilt(s, rc, error);
	else
		submit_ask(s, &request, submit_on_put);
	mem_free(error);
}

static void
submit_on_put(struct http_call *c, void *arg)
{
	struct submit *s = arg;
	const struct submit_verdict v = { .retry_after_ms = -1,
		.class = c->code != CURLE_OK ? SUBMIT_UNKNOWN :
		    provider_put_class(c->status) };

	if (v.class != SUBMIT_ACCEPTED) {
		submit_not_uploaded(s, &v);
		return;
	}
	http_call_done(c);
	submit_uploaded(s);
}

static void
submit_uploaded(struct submit *s)
{
	report_success(s->w, &s->job, "upload");
	submit_name_file(s, s->upload_address);
}

/* A file that was uploaded only as a precaution still has its link. */
static void
submit_not_uploaded(struct submit *s, const struct submit_verdict *v)
{
	const bool is_refused = v->class == SUBMIT_REJECTED ||
	    v->class == SUBMIT_ACCOUNT;

	if (!is_refused || s->upload.link == NULL) {
		submit_unprepared(s, v, "upload_failed");
		return;
	}
	http_call_done(&s->call);
	submit_name_file(s, s->upload.link);
}

/* The input names the file by its address, and there may be another one. */
static void
submit_name_file(struct submit *s, const char *address)
{
	int rc = input_put_address(&s->job, s->upload_mark, address);

	submit_upload_done(s);
	if (rc < 0)
		submit_unbuilt(s, rc, NULL);
	else
		submit_prepare(s);
}

void
submit_upload_done(struct submit *s)
{
	mem_free(s->upload.name);
	mem_free(s->upload.type);
	mem_free(s->upload.data);
	mem_free(s->upload.link);
	memset(&s->upload, 0, sizeof(s->upload));
	mem_free(s->upload_mark);
	s->upload_mark = NULL;
	mem_free(s->upload_address);
	s->upload_address = NULL;
}

/* ---- the price --------------------------------------------------------- */

static void
submit_on_quote(struct http_call *c, void *arg)
{
	struct submit *s = arg;
	struct submit_verdict v = {
		.class = SUBMIT_UNKNOWN, .retry_after_ms = -1
	};
	struct task_context ctx;
	struct answer a;

	memset(&a, 0, sizeof(a));
	job_context(&s->job, s->w, &ctx);
	/* without memory to read it, it is no answer */
	if (c->code == CURLE_OK && http_answer(c, &a) == 0)
		(void)provider_read_quote(s->w->provider, &ctx, &a, &v);
	mem_free(a.headers);
	job_check_bill(&v.cost, &v.currency);
	if (v.class != SUBMIT_ACCEPTED) {
		submit_unprepared(s, &v, "quote_failed");
	} else {
		report_success(s->w, &s->job, "quote");
		s->quote = v.cost;
		s->quote_currency = v.currency;
		v.cost = v.currency = NULL;
		http_call_done(c);
		submit_send(s);
	}
	submit_verdict_done(&v);
}

/* ---- what these requests share ----------------------------------------- */

/* A request that is made of the provider's file and the task alone. */
void
submit_ask_free(struct submit *s, free_builder *build,
    void (*on_done)(struct http_call *, void *))
{
	struct task_context ctx;
	struct request request;
	char *error = NULL;
	int rc = 0;

	memset(&request, 0, sizeof(request));
	job_context(&s->job, s->w, &ctx);
	splice_restore_input(s->job.splice, &ctx);
	if (s->upload.data != NULL)
		ctx.upload = &s->upload;
	rc = build(s->w->provider, &ctx, &request, &error);
	if (rc < 0)
		submit_unbuilt(s, rc, error);
	else
		submit_ask(s, &request, on_done);
	mem_free(error);
}

/* Sends a request that costs nothing, and takes it over. */
void
submit_ask(struct submit *s, struct request *request,
    void (*on_done)(struct http_call *, void *))
{
	char *error = NULL;
	const int rc = splice_request(s->job.splice, request, &s->call, &error);

	body_init(&s->call.body, s->w->state_dir, s->job.task,
	    s->job.attempt);
	s->call.on_done = on_done;
	s->call.arg = s;
	if (rc < 0)
		submit_unbuilt(s, rc, error);
	else if (submit_need_http(s) < 0 ||
	    http_start(s->http, HTTP_READ, request, &s->call) < 0)
		submit_unsent(s, "no_memory", "libcurl cannot start");
	request_done(request);
	mem_free(error);
}

/* The last one did not bring what it was for. */
void
submit_unprepared(struct submit *s, const struct submit_verdict *v,
    const char *reason)
{
	static const enum verdict verdicts[SUBMIT_CLASS_MAX] = {
		[SUBMIT_REJECTED] = VERDICT_REJECTED,
		[SUBMIT_THROTTLED] = VERDICT_THROTTLED,
		[SUBMIT_ACCOUNT] = VERDICT_ACCOUNT,
	};
	char detail[FAILURE_MAX];

	(void)failure_describe(&s->call, v->error, s->w->secret, detail);
	report_failure(s->w, &s->job, strcmp(reason, "quote_failed") == 0 ?
	    "quote" : "upload", NULL, detail);
	if (v->class == SUBMIT_UNKNOWN)
		submit_unsent(s, reason, detail);
	else {
		report_refused(s->w, &s->job, verdicts[v->class], reason,
		    detail, NULL, v->retry_after_ms);
		submit_reported(s);
	}
}

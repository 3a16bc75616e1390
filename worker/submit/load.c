/*
 * load.c - a carrier's preparation: its rows become a file, which is uploaded.
 *
 * The input has the rows (payonce.with_rows()).  It is replaced by what the
 * templates of batch { } name: {"bytes"}, and then {"file"} or {"lines"}.
 * After a throttled create the upload is kept, and the next carrier of the same
 * rows finds it in its input.
 */
#include "worker/submit/submit.h"

#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/batch/carrier.h"
#include "provider/batch/lines.h"
#include "provider/json.h"
#include "transfer/outcome.h"
#include "worker/file/input.h"

#define FILE_MAX	(128u << 20)
#define INLINE_MAX	(31u << 20)	/* of rows in the create itself */
#define TRIES_FULL	2	/* creates that get a 429, of several rows */
#define TRIES_ALONE	100	/* of one row; they end before a file expires */
#define TRIES_UNREADY	6	/* creates that do not find the upload */

/* Leaves *ret unchanged unless the value is a string. */
static int
copy_text(struct jtext value, char **ret, size_t *ret_len)
{
	if (jtext_type(value) == JTEXT_STRING &&
	    jtext_dup_text(value, ret) != 0)
		return PO_ENOMEM;
	*ret_len = strlen(text_or_empty(*ret));
	return 0;
}

/* Adds an element to the "bounds" of payonce.mark_carrier(). */
static int
put_bound(struct submit *s, size_t n, const struct bound *b)
{
	struct buf *out = &s->load.mark;

	/* The rows share one caveat, and a refusal is to name the fee. */
	if (b->caveat != NULL && !s->bound.lacks_fee) {
		s->bound.caveat = b->caveat;
		s->bound.caveat_code = b->caveat_code;
	}
	s->bound.lacks_fee |= b->lacks_fee;
	if (n == 1) {
		jout_object(out, NULL);
		jout_array(out, "bounds");
	}
	jout_object(out, NULL);
	jout_bool(out, "has_caveat", b->caveat != NULL);
	if (b->lacks_fee)
		jout_bool(out, "lacks_fee", true);
	if (b->amount[0] != '\0') {
		memcpy(s->bound.tariff, b->tariff, sizeof(b->tariff));
		jout_raw(out, "bound", b->amount);
		jout_raw(out, "most", text_filled_or(b->most, "null"));
		jout_optional(out, "bound_in", b->currency);
	}
	jout_end_object(out);
	return buf_status(out);
}

static void
free_row_texts(struct job *j)
{
	mem_free(j->input);
	mem_free(j->parents);
}

static int
put_row(struct submit *s, struct jtext row, size_t n, struct buf *out,
    char **ret_error)
{
	SCOPED(free_row_texts) struct job j = { .task = s->job.task,
	    .model = s->job.model };

	if (copy_text(jtext_child(row, "input"), &j.input, &j.input_len) != 0)
		return PO_ENOMEM;
	if (copy_text(jtext_child(row, "parents"), &j.parents,
	    &j.parents_len) != 0)
		return PO_ENOMEM;

	int rc = input_fill(s->w, &j, ret_error);

	if (rc != 0)
		return rc;

	struct task_context ctx;
	struct bound bound = {};
	char own[LIM_ID];

	(void)snprintf(own, sizeof(own), "%s-%zu", s->job.own_id, n);
	job_context(&j, s->w, &ctx);
	ctx.own_id = own;
	ctx.task = json_count(jtext_child(row, "task"));
	ctx.created_us = s->job.created_us;
	rc = carrier_put_row(s->w->provider, &ctx, out, &bound, ret_error);
	if (rc != 0)
		return rc;
	return put_bound(s, n, &bound);
}

/* Rows that can never be sent are listed in refused. */
static int
put_rows(struct submit *s, char between, struct buf *out, struct buf *refused,
    char **ret_file)
{
	SCOPED_BUF struct buf clean = { .max = 6 * s->job.input_len + 64 };
	struct jtext_iter it;
	struct jtext row;
	size_t len;
	int rc = 0;

	if (s->job.input != NULL)
		rc = jtext_clean(s->job.input, s->job.input_len, &clean);
	if (rc != 0)
		return rc;

	const struct jtext input = jtext_of(&clean);

	s->load.refusals = json_count(jtext_child(input, "refusals"));
	if (copy_text(jtext_child(input, "file"), ret_file, &len) != 0)
		return PO_ENOMEM;
	jtext_iter_init(&it, jtext_child(input, "rows"));
	while (jtext_iter_next(&it, NULL, &row)) {
		SCOPED_TEXT char *error = NULL;
		const size_t n = ++s->load.rows;

		rc = put_row(s, row, n, out, &error);
		if (rc == PO_EINVAL) {
			line_put_refusal(n, "bad_input", error, refused);
			rc = buf_status(refused);
		} else if (rc == 0) {
			rc = buf_putc(out, between);
		}
		loop_beat_due(s->w);
		if (rc != 0)
			return rc;
	}
	return s->load.rows == 0 ? PO_ENOENT : 0;
}

/* Takes text over; false after reporting that it is NULL. */
static bool
set_input(struct submit *s, char *text)
{
	if (text == NULL) {
		submit_unbuilt(s, PO_ENOMEM, NULL);
		return false;
	}
	mem_free(s->job.input);
	s->job.input = text;
	s->job.input_len = strlen(text);
	return true;
}

/* False after reporting a failure. */
static bool
set_file(struct submit *s, const char *file)
{
	SCOPED_BUF struct buf input = { .max = LIM_SMALL };

	jout_object(&input, NULL);
	jout_string(&input, "file", file);
	jout_end_object(&input);
	if (buf_status(&input) != 0)
		return set_input(s, NULL);
	return set_input(s, buf_steal(&input, NULL));
}

/* The mark takes each row's bound to the database, and the upload's name. */
static void
create(struct submit *s, bool has_file)
{
	jout_end_array(&s->load.mark);
	jout_raw(&s->load.mark, "upload", has_file ? s->job.input : "null");
	jout_end_object(&s->load.mark);
	if (buf_status(&s->load.mark) != 0) {
		submit_unbuilt(s, PO_ENOMEM, NULL);
		return;
	}
	s->job.rows = buf_text(&s->load.mark);
	submit_send(s);
}

static void
on_uploaded(struct http_call *c, void *arg)
{
	struct submit		*s = arg;
	struct submit_verdict	 v = { .class = SUBMIT_UNKNOWN,
				    .retry_after_ms = -1 };
	struct answer		 a = { .status = 0 };
	struct upload_target	 unused = { 0 };

	if (c->code == CURLE_OK && http_answer(c, &a) == 0)
		(void)provider_read_upload(s->w->provider, &a, &v, &unused);
	mem_free(a.headers);
	if (v.class != SUBMIT_ACCEPTED) {
		submit_unprepared(s, &v, "upload_failed");
	} else if (set_file(s, v.request_id)) {
		report_success(s->w, &s->job, "upload");
		http_call_done(c);
		submit_upload_done(s);
		create(s, true);
	}
	submit_verdict_done(&v);
}

static void
on_upload_begun(struct http_call *c, void *arg)
{
	struct submit		*s = arg;
	struct task_context	 ctx;
	struct request		 request = { .url = NULL };
	struct answer		 a = { .status = 0 };

	job_context(&s->job, s->w, &ctx);
	if (c->code == CURLE_OK && c->status / 100 == 2 &&
	    http_answer(c, &a) == 0 &&
	    carrier_build_bytes(s->w->provider, &ctx, &a, &request) == 0) {
		request.body = s->upload.data;
		request.body_len = s->upload.len;
		s->upload.data = NULL;
		http_call_done(c);
		submit_ask(s, &request, on_uploaded);
	} else
		on_uploaded(c, s);
	mem_free(a.headers);
	request_done(&request);
}

static void
upload(struct submit *s, struct buf *file)
{
	struct upload	*u = &s->upload;

	u->name = mem_printf("payonce-%s.jsonl", s->job.own_id);
	u->type = mem_strdup("application/jsonl");
	u->data = buf_steal(file, &u->len);
	if (u->name == NULL || u->type == NULL || u->data == NULL) {
		submit_unbuilt(s, PO_ENOMEM, NULL);
		return;
	}
	if (!set_input(s, mem_printf("{\"bytes\":%zu}", u->len)))
		return;
	if (carrier_uploads_later(s->w->provider))
		submit_ask_free(s, provider_build_upload, on_upload_begun);
	else
		submit_ask_free(s, provider_build_upload, on_uploaded);
}

static void
on_discarded(struct http_call *c, void *arg)
{
	(void)arg;
	http_call_done(c);
}

/* The report does not wait for it, since a leftover file costs nothing. */
void
submit_discard(struct submit *s)
{
	struct task_context	 ctx;
	struct request		 request = { .url = NULL };

	if (!provider_is_carrier(s->w->provider) || s->load.keeps_file ||
	    s->job.mode != ASSIGN_SUBMIT || submit_need_http(s) != 0)
		return;
	job_context(&s->job, s->w, &ctx);
	if (carrier_build_remove(s->w->provider, &ctx, &request) != 0)
		return;
	http_cancel(&s->removal);
	body_init(&s->removal.body, NULL, s->job.task, s->job.attempt);
	s->removal.on_done = on_discarded;
	(void)http_start(s->http, HTTP_READ, &request, &s->removal);
	request_done(&request);
}

static bool
has_word(const char *text, const char *const *words)
{
	for (; text != NULL && *words != NULL; words++)
		if (strcasestr(text, *words) != NULL)
			return true;
	return false;
}

/* Google asks to check the plan in every 429, also that of a full queue. */
static bool
names_account(const char *message)
{
	static const char *const certain[] = { "limit: 0,", "limit 0,",
	    "free_tier", "free tier", NULL };
	static const char *const likely[] = { "account", " plan", "billing",
	    "credit", "balance", "payment", NULL };
	static const char *const usual[] = { "check your plan and billing",
	    "rate limit", "queue", NULL };

	return has_word(message, certain) ||
	    (has_word(message, likely) && !has_word(message, usual));
}

void
submit_judge_create(struct submit *s, struct outcome *o)
{
	const int status = s->call.status;
	int64_t tries = TRIES_UNREADY;

	if (status == 429)
		tries = s->load.rows > 1 ? TRIES_FULL : TRIES_ALONE;
	if (o->class != OUTCOME_THROTTLED)
		return;
	if (status == 429 && names_account(s->verdict.error)) {
		o->class = OUTCOME_ACCOUNT;
		return;
	}
	s->load.keeps_file = s->load.refusals + 1 < tries && !has_word(
	    s->verdict.error, (const char *[]){ "too large", NULL });
	if (s->load.keeps_file || status == 429)
		(void)snprintf(o->reason, sizeof(o->reason),
		    s->load.keeps_file ? "http_%d_busy" : "http_%d_full",
		    status);
	else
		o->class = OUTCOME_REJECTED;
}

/* payonce.dissolve() fails the listed rows, and gathers the others again. */
static void
give_up(struct submit *s, const char *reason, const char *detail,
    const struct buf *refused)
{
	SCOPED_TEXT char *result = NULL;

	if (refused != NULL) {
		if (buf_status(refused) == 0)
			result = mem_printf("{\"lines\":[%s]}",
			    buf_text(refused));
		if (result == NULL) {
			submit_unbuilt(s, PO_ENOMEM, NULL);
			return;
		}
	}
	submit_discard(s);
	report_refused(s->w, &s->job, VERDICT_REJECTED, reason, detail, result,
	    -1);
	submit_reported(s);
}

void
submit_load(struct submit *s)
{
	const bool has_file = provider_has_upload(s->w->provider);
	SCOPED_BUF struct buf lines = { .max = FILE_MAX };
	SCOPED_BUF struct buf refused = { .max = LIM_JSON - LIM_SMALL };
	SCOPED_TEXT char *file = NULL;

	s->bound = (struct bound){};
	buf_done(&s->load.mark);
	s->load = (struct load){ .mark.max = LIM_INLINE };

	const int rc = put_rows(s, has_file ? '\n' : ',', &lines, &refused,
	    &file);

	if (file != NULL && !set_file(s, file))
		return;
	if (rc == PO_ENOENT || buf_left(&refused) > 0)
		give_up(s, "bad_input", "a row cannot be sent", &refused);
	else if (rc != 0)
		submit_unbuilt(s, rc, NULL);
	else if (has_file && file != NULL)
		create(s, true);
	else if (has_file)
		upload(s, &lines);
	else if (buf_left(&lines) > INLINE_MAX)
		give_up(s, "http_413", "too large for a vendor batch", NULL);
	else if (set_input(s, mem_printf("{\"lines\":[%.*s]}",
	    (int)buf_left(&lines) - 1, buf_text(&lines))))
		create(s, false);
}

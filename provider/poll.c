/*
 * poll.c - what the answer to a poll means, to the result's GET and to a
 * cancel.
 *
 * Owns nothing.  A failed GET is a missed poll, never an outcome, unless a
 * predicate of the file shows why it is one.  The saved result is the text
 * {"output": <the provider's body>}; the artifacts are listed from that body,
 * now and from the row later on.
 */
#include <string.h>
#include <strings.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/key_mask.h"
#include "provider/parts.h"
#include "provider/speech.h"
#include "provider/unlisted_api.h"

static const char *const poll_keys[POLL_RULES] = {
	[POLL_PENDING] = "poll.pending_if",
	[POLL_DONE] = "poll.done_if",
	[POLL_FAILED] = "poll.failed_if",
	[POLL_CANCELED] = "poll.canceled_if",
	[POLL_GONE] = "poll.gone_if",
	[POLL_PARK] = "poll.park_if"
};
static const char *const result_keys[POLL_RULES] = {
	[POLL_PENDING] = "result.pending_if",
	[POLL_DONE] = "result.done_if",
	[POLL_FAILED] = "result.failed_if",
	[POLL_CANCELED] = "result.canceled_if",
	[POLL_GONE] = "result.gone_if"
};
static const char *const cancel_keys[POLL_RULES] = {
	[POLL_CANCELED] = "cancel.done_if",
	[POLL_DONE] = "cancel.too_late_if"
};
static const char *const word_keys[POLL_RULES] = {
	[POLL_PENDING] = "poll.pending",
	[POLL_DONE] = "poll.done",
	[POLL_FAILED] = "poll.failed",
	[POLL_CANCELED] = "poll.canceled",
	[POLL_GONE] = "poll.gone"
};

static int	by_predicates(const struct predicates *preds,
		    const char *const *keys, const struct view *view,
		    struct poll_verdict *v);
static int	not_an_answer(const struct view *view, struct poll_verdict *v);
static int	check_id(const struct poll_rules *rules,
		    const struct task_context *task, const struct view *view,
		    struct poll_verdict *v);
static int	status_word(const struct poll_rules *rules,
		    const struct view *view, char **ret);
static int	read_words(const struct provider *p, const struct view *view,
		    struct poll_verdict *v);
static int	read_place(const struct poll_rules *rules,
		    const struct view *view, struct poll_verdict *v);
static int	read_progress(const struct poll_rules *rules,
		    const struct view *view, struct poll_verdict *v);
static int	poll_finish(const struct provider *p,
		    const struct task_context *task, const struct view *view,
		    struct poll_verdict *v, bool is_result);
static int	set_reason(struct poll_verdict *v, const char *reason);
static int	result_fill(const struct provider *p, const struct view *view,
		    struct poll_verdict *v);
static int	put_result(const struct view *view, struct poll_verdict *v);
static bool	is_json(const char *text);
static bool	is_file(const struct answer *a);

int
provider_read_poll(const struct provider *p, const struct task_context *task,
    const struct answer *answer, struct poll_verdict *ret)
{
	const struct poll_rules *rules = &p->poll_rules;
	struct poll_verdict v = {
		.class = POLL_MISSED, .progress = -1, .retry_after_ms = -1
	};
	struct view view;
	struct buf clean;
	int rc = 0;

	rc = view_open(&view, answer, &clean);
	view.task = task;
	if (rc == 0)
		rc = check_id(rules, task, &view, &v);
	if (rc == 0 && v.reason == NULL) {
		rc = by_predicates(rules->preds, poll_keys, &view, &v);
		if (rc == 0 && v.class == POLL_CLASS_MAX)
			rc = read_words(p, &view, &v);
		if (rc == 0)
			rc = read_progress(rules, &view, &v);
		if (rc == 0 && rules->queue_position.count > 0)
			rc = read_place(rules, &view, &v);
	}
	if (rc == 0)
		rc = poll_finish(p, task, &view, &v, false);
	buf_done(&clean);
	if (rc < 0) {
		poll_verdict_done(&v);
		return rc;
	}
	*ret = v;
	return 0;
}

/*
 * Only a status in the body counts, and only with a result that the file can
 * recognize: some APIs answer "success" to say that they accepted a job.
 */
int
poll_read_first(const struct provider *p, const struct task_context *task,
    const struct view *view, struct submit_verdict *ret)
{
	const bool has_sign = p->result_rules.complete.count > 0;
	struct poll_verdict v = { 0 };
	int rc = 0;

	if (!has_sign || p->result.urls.count > 0 ||
	    p->poll_rules.status.count == 0 || view->answer->status / 100 != 2)
		return 0;
	rc = provider_read_poll(p, task, view->answer, &v);
	if (rc == 0 && (v.class == POLL_DONE || v.class == POLL_FAILED)) {
		ret->class = v.class == POLL_DONE ? SUBMIT_RESULT :
		    SUBMIT_FAILED;
		ret->rule = v.rule;
		mem_free(ret->reason);
		mem_free(ret->error);
		ret->error = v.error;
		ret->reason = v.error = NULL;
	}
	poll_verdict_done(&v);
	return rc;
}

int
provider_read_result(const struct provider *p,
    const struct task_context *task, const struct answer *answer,
    struct poll_verdict *ret)
{
	const struct result_rules *rules = &p->result_rules;
	struct poll_verdict v = {
		.class = POLL_MISSED, .progress = -1, .retry_after_ms = -1
	};
	struct view view;
	struct buf clean;
	int rc = 0;

	rc = view_open(&view, answer, &clean);
	view.task = task;
	if (rc == 0)
		rc = by_predicates(rules->preds, result_keys, &view, &v);
	if (rc == 0) {
		if (v.class != POLL_CLASS_MAX)
			;
		else if (answer->status / 100 != 2)
			rc = not_an_answer(&view, &v);
		else
			v.class = rules->preds[POLL_DONE].count > 0 ?
			    POLL_PENDING : POLL_DONE;
	}
	if (rc == 0)
		rc = poll_finish(p, task, &view, &v, true);
	buf_done(&clean);
	if (rc < 0) {
		poll_verdict_done(&v);
		return rc;
	}
	*ret = v;
	return 0;
}

int
provider_read_cancel(const struct provider *p,
    const struct task_context *task, const struct answer *answer,
    struct poll_verdict *ret)
{
	struct poll_verdict v = {
		.class = POLL_MISSED, .progress = -1, .retry_after_ms = -1
	};
	struct view view;
	struct buf clean;
	int rc = 0;

	rc = view_open(&view, answer, &clean);
	view.task = task;
	if (rc == 0)
		rc = check_id(&p->poll_rules, task, &view, &v);
	if (rc == 0 && v.reason == NULL)
		rc = by_predicates(p->cancel_preds, cancel_keys, &view, &v);
	if (rc == 0 && v.class == POLL_CLASS_MAX) {
		v.class = POLL_PENDING;
		if (answer->status / 100 != 2)
			rc = not_an_answer(&view, &v);
	}
	/* a refused key is noticed by the polls, too: they hold the kind */
	if (v.class == POLL_ACCOUNT)
		v.class = POLL_MISSED;
	v.retry_after_ms = view_retry_after(&p->poll_rules.retry_after, &view);
	/* who answers with the request, as to a poll, may tell the bill */
	if (rc == 0 && v.class == POLL_CANCELED && cost_is_at(p, "poll"))
		rc = cost_of(p, task, &view, false, &v.cost,
		    &v.currency, &v.estimate);
	if (rc == 0 && v.class != POLL_PENDING)
		rc = view_error(&p->poll_rules.error, &view, &v.error);
	buf_done(&clean);
	if (rc < 0) {
		poll_verdict_done(&v);
		return rc;
	}
	*ret = v;
	return 0;
}

void
poll_verdict_done(struct poll_verdict *v)
{
	size_t i = 0;

	for (i = 0; i < v->nartifacts; i++) {
		mem_free(v->artifacts[i].encoding);
		mem_free(v->artifacts[i].value);
	}
	mem_free(v->artifacts);
	mem_free(v->unlisted);
	mem_free(v->cost);
	mem_free(v->currency);
	mem_free(v->error);
	mem_free(v->reason);
	mem_free(v->result);
	*v = (struct poll_verdict){
		.class = POLL_MISSED, .progress = -1, .retry_after_ms = -1
	};
}

int
provider_read_saved(const struct provider *p, const struct task_context *task,
    const char *result, size_t len, struct poll_verdict *ret)
{
	struct poll_verdict v = {
		.class = POLL_DONE, .progress = -1, .retry_after_ms = -1
	};
	struct view view = { .task = task };
	struct buf clean;
	int rc = 0;

	buf_init(&clean, 6 * len + 64);
	rc = jtext_clean_saved(result, len, &clean);
	if (rc == 0) {
		view.body = jtext_child(jtext_of(&clean), "output");
		rc = view.body.at == NULL ? PO_EINVAL : 0;
	}
	if (rc == 0)
		rc = artifacts_list(p, &view, &v);
	if (rc == 0 && (v.result = mem_strndup(result, len)) == NULL)
		rc = PO_ENOMEM;
	buf_done(&clean);
	if (rc < 0) {
		poll_verdict_done(&v);
		return rc;
	}
	*ret = v;
	return 0;
}

/* by_predicates() gives POLL_CLASS_MAX when none holds. */
static int
by_predicates(const struct predicates *preds, const char *const *keys,
    const struct view *view, struct poll_verdict *v)
{
	static const enum poll_class order[] = {
		POLL_PENDING, POLL_CANCELED, POLL_FAILED, POLL_GONE,
		POLL_DONE, POLL_PARK
	};
	size_t i = 0;
	int rc = 0;

	for (i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
		v->class = order[i];
		rc = predicates_any(&preds[order[i]], view, keys[order[i]],
		    &v->rule);
		if (rc < 0 || v->rule.key != NULL)
			return rc;
	}
	v->class = POLL_CLASS_MAX;
	return 0;
}

static int
not_an_answer(const struct view *view, struct poll_verdict *v)
{
	int status = view->answer->status;

	v->class = status == 401 || status == 402 || status == 403 ?
	    POLL_ACCOUNT : POLL_MISSED;
	v->reason = mem_printf("http_%d", status);
	return v->reason != NULL ? 0 : PO_ENOMEM;
}

/*
 * A mixed-up cache in front of a provider answers with somebody else's
 * generation: no word of it is about this task.
 */
static int
check_id(const struct poll_rules *rules, const struct task_context *task,
    const struct view *view, struct poll_verdict *v)
{
	char *id = NULL;
	int rc = 0;

	rc = selectors_text(&rules->id, view, &id);
	if (rc == PO_ENOENT)
		return 0;
	if (rc == 0 && task->request_id != NULL &&
	    strcmp(id, task->request_id) != 0)
		rc = set_reason(v, "answer_of_another");
	mem_free(id);
	return rc;
}

/* Without a status selector the words are HTTP statuses. */
static int
status_word(const struct poll_rules *rules, const struct view *view,
    char **ret)
{
	if (rules->status.count > 0)
		return selectors_text(&rules->status, view, ret);
	*ret = mem_printf("%d", view->answer->status);
	return *ret != NULL ? 0 : PO_ENOMEM;
}

static int
read_words(const struct provider *p, const struct view *view,
    struct poll_verdict *v)
{
	static const enum poll_class order[] = {
		POLL_PENDING, POLL_FAILED, POLL_CANCELED, POLL_GONE, POLL_DONE
	};
	const struct poll_rules *rules = &p->poll_rules;
	char *word = NULL;
	size_t i = 0;
	int rc = 0;

	if (rules->status.count > 0 && view->answer->status / 100 != 2)
		return not_an_answer(view, v);
	rc = status_word(rules, view, &word);
	if (rc == PO_ENOENT) {
		v->class = POLL_MISSED;
		return set_reason(v, view->body.at == NULL ?
		    view_fault(view) : "no_status");
	}
	if (rc < 0)
		return rc;
	for (i = 0; i < sizeof(order) / sizeof(order[0]); i++)
		if (words_any(&rules->words[order[i]], word,
		    word_keys[order[i]], &v->rule)) {
			v->class = order[i];
			mem_free(word);
			return 0;
		}
	if (rules->status.count == 0 && view->answer->status / 100 != 2) {
		mem_free(word);
		return not_an_answer(view, v);
	}
	v->class = POLL_PENDING;
	v->unlisted = word;
	if (strlen(word) > 64)
		word[64] = '\0';	/* a word; whole ones are shorter */
	return 0;
}

static int
read_progress(const struct poll_rules *rules, const struct view *view,
    struct poll_verdict *v)
{
	char scaled[64] = "";
	char *text = NULL;
	int64_t permille = 0;
	int rc = 0;

	rc = selectors_text(&rules->progress, view, &text);
	if (rc == PO_ENOENT)
		return 0;
	if (rc < 0)
		return rc;
	if (num_decimal_mul(text, rules->progress_scale, scaled,
	    sizeof(scaled)) == 0 &&
	    decimal_to_i64(scaled, "1000", &permille) == 0 && permille >= 0)
		v->progress = permille > 1000 ? 1000 : (int)permille;
	mem_free(text);
	return 0;
}

static int
read_place(const struct poll_rules *rules, const struct view *view,
    struct poll_verdict *v)
{
	char *text = NULL;
	uint64_t ahead = 0;
	const int rc = selectors_text(&rules->queue_position, view, &text);

	v->place = QUEUE_LEFT;
	if (rc == 0 && num_parse_u64(text, INT32_MAX - 1, &ahead) == 0)
		v->place = (int)ahead + 1;
	mem_free(text);
	return rc == PO_ENOENT ? 0 : rc;
}

/* poll_finish() adds what a class needs beside its name. */
static int
poll_finish(const struct provider *p, const struct task_context *task,
    const struct view *view, struct poll_verdict *v, bool is_result)
{
	const struct selectors *errors = is_result ? &p->result_rules.error :
	    &p->poll_rules.error;
	bool has_hop = p->result.urls.count > 0;
	bool is_last = is_result || !has_hop;
	int rc = 0;

	v->retry_after_ms = view_retry_after(&p->poll_rules.retry_after, view);
	if (v->class == POLL_PENDING)
		return 0;
	if (v->class == POLL_DONE && is_last)
		rc = result_fill(p, view, v);
	/* A response without a result may be an error under a 200. */
	if (v->class == POLL_PARK)
		key_mask_text(v->result, task->key);
	if (rc == 0 && (cost_is_at(p, is_result ? "result" : "poll") ||
	    (is_last && cost_is_at(p, "result")) ||
	    (!has_hop && !p->is_sync && cost_is_at(p, "poll"))) &&
	    v->class != POLL_MISSED && v->class != POLL_ACCOUNT)
		rc = cost_of(p, task, view, v->class == POLL_DONE,
		    &v->cost, &v->currency, &v->estimate);
	if (rc == 0 && v->class != POLL_MISSED && v->class != POLL_ACCOUNT)
		rc = cost_settle(p, task, view, &v->cost, &v->currency);
	if (rc == 0 && (v->class == POLL_FAILED || v->class == POLL_CANCELED))
		rc = cost_waive(p, view, &v->cost, &v->currency);
	if (rc == 0 && v->cost == NULL && ((v->class == POLL_DONE && is_last) ||
	    v->class == POLL_FAILED))
		rc = estimate_response(p, task, view, &v->estimate);
	if (rc == 0 && (v->class == POLL_FAILED || v->class == POLL_CANCELED))
		rc = view_refusal(p, view, &v->result);
	if (rc == 0 && v->class != POLL_DONE && v->error == NULL)
		rc = view_error(errors, view, &v->error);
	if (rc < 0 || v->reason != NULL)
		return rc;
	switch (v->class) {
	case POLL_FAILED:
		return set_reason(v, "provider_failed");
	case POLL_CANCELED:
		return set_reason(v, "provider_canceled");
	case POLL_GONE:
		return set_reason(v, "provider_gone");
	case POLL_PARK:
		return set_reason(v, "ended_with_nothing");
	default:
		return 0;
	}
}

static int
set_reason(struct poll_verdict *v, const char *reason)
{
	v->reason = mem_strdup(reason);
	return v->reason != NULL ? 0 : PO_ENOMEM;
}

static int
result_fill(const struct provider *p, const struct view *view,
    struct poll_verdict *v)
{
	const struct result_rules *rules = &p->result_rules;
	bool is_cut = view->answer->is_cut && is_json(view->answer->body);
	struct rule complete = { 0 };
	int rc = predicates_any(&rules->complete, view, "result.complete_if",
	    &complete);

	if (rc < 0)
		return rc;
	/* An unlisted path may respond with anything but a web page. */
	if (provider_is_unlisted(p) && view->answer->body_len == 0)
		return (v->result = mem_strdup("{\"output\":{}}")) != NULL ? 0 :
		    PO_ENOMEM;
	/* what nobody asks to look into may be as long as it likes */
	if (view->body.at == NULL && (is_file(view->answer) ||
	    (provider_is_unlisted(p) && view->answer->body[strspn(
	    view->answer->body, " \t\r\n")] != '<') ||
	    (complete.key != NULL && view->answer->body_len > 0) ||
	    (is_cut && rules->artifacts.count + rules->complete.count == 0))) {
		if ((rc = poll_verdict_add_body(v)) == 0)
			speech_describe(v->artifacts, answer_header(
			    view->answer, "content-type"), view->body,
			    view->task);
		return rc;
	}
	if (view->body.at == NULL && !is_cut) {
		v->class = POLL_MISSED;
		v->reason = mem_strdup(view_fault(view));
		return v->reason != NULL ? 0 : PO_ENOMEM;
	}
	if (view->body.at == NULL) {
		v->class = POLL_PARK;
		v->reason = mem_strdup("result_too_large");
		v->error = mem_strdup("JSON of megabytes, beside the pictures "
		    "in it: too much to look for its artifacts");
		return v->reason == NULL || v->error == NULL ? PO_ENOMEM : 0;
	}
	rc = put_result(view, v);
	if (rc == 0)
		rc = artifacts_list(p, view, v);
	/* without a sign of completion, only artifacts show a result */
	if (complete.key != NULL && rules->min <= 1) {
		if (v->rule.key == NULL)
			v->rule = complete;
	} else if (rules->artifacts.count + rules->complete.count > 0 &&
	    (int64_t)v->nartifacts < rules->min)
		v->class = POLL_PARK;
	return rc;
}

static int
put_result(const struct view *view, struct poll_verdict *v)
{
	struct buf b;
	int rc = 0;

	buf_init(&b, view->body.len + 64);
	rc = buf_puts(&b, "{\"output\":");
	if (rc == 0)
		rc = buf_put(&b, view->body.at, view->body.len);
	if (rc == 0)
		rc = buf_putc(&b, '}');
	if (rc == 0 && (v->result = buf_steal(&b, NULL)) == NULL)
		rc = PO_ENOMEM;
	buf_done(&b);
	return rc;
}

static bool
is_json(const char *text)
{
	text += strspn(text, " \t\r\n");
	return *text == '{' || *text == '[';
}

/*
 * Speech, a picture or a film, sent as it is.  A page of a proxy that stands
 * in the way, or an error's text, has a type of its own.
 */
static bool
is_file(const struct answer *a)
{
	static const char *const types[] = {
		"audio/", "image/", "video/", "model/", "font/",
		"application/octet-stream", "application/pdf",
		"application/zip"
	};
	const char *said = answer_header(a, "content-type");
	size_t i = 0;

	for (i = 0; said != NULL && a->body_len > 0 &&
	    i < sizeof(types) / sizeof(types[0]); i++)
		if (strncasecmp(said, types[i], strlen(types[i])) == 0)
			return true;
	return false;
}

/*
 * submit.c - what the answer to a submit means.
 *
 * Owns nothing.  Only a refusal by HTTP's own terms, or what the file lists,
 * counts as unbilled, and "accepted" needs an id that can be kept.
 */
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "provider/json.h"
#include "provider/parts.h"

#define TRACE_MAX	200

static int	submit_class_of(const struct submit_rules *,
		    const struct view *, struct submit_verdict *);
static int	read_failure(const struct provider *,
		    const struct task_context *, const struct view *,
		    struct submit_verdict *);

/* Appends the trace id to the error: the provider's support asks for it. */
static int
add_trace(const struct selectors *trace, const struct view *view,
    char **error)
{
	char *id = NULL, *text = NULL;
	int rc = selectors_text(trace, view, &id);

	if (rc == PO_ENOENT || (rc == 0 && strlen(id) > TRACE_MAX)) {
		mem_free(id);
		return 0;
	}
	if (rc < 0)
		return rc;
	text = mem_printf("%s%s(trace %s)", *error != NULL ? *error : "",
	    *error != NULL ? " " : "", id);
	mem_free(id);
	if (text == NULL)
		return PO_ENOMEM;
	mem_free(*error);
	*error = text;
	return 0;
}

char *
provider_trace_id(const struct provider *p, const struct answer *answer,
    const char *result)
{
	struct view view = { .answer = answer };
	char *id = NULL;

	if (selectors_text(&p->submit_rules.trace, &view, &id) == PO_ENOENT &&
	    result != NULL) {
		view.body = jtext_child((struct jtext){ result,
		    strlen(result) }, "output");
		(void)selectors_text(&p->submit_rules.trace, &view, &id);
	}
	if (id != NULL && strlen(id) <= TRACE_MAX)
		return id;
	mem_free(id);
	return NULL;
}

bool
provider_key_is_restricted(int status, const char *body)
{
	static const char *const signs[] = {
		"missing scopes",		/* OpenAI */
		"is not authorized to perform",	/* AWS */
		"IAM_PERMISSION_DENIED",	/* Vertex AI */
		"missing_permissions"		/* ElevenLabs */
	};

	/* Without that right, a Bedrock key can make no request at all. */
	if ((status != 401 && status != 403) || body == NULL ||
	    strstr(body, "CallWithBearerToken") != NULL)
		return false;
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (strcasestr(body, signs[i]) != NULL)
			return true;
	return false;
}

/* A synchronous request with this status is over, whether billed or not. */
static bool
is_final_error(int status)
{
	return status / 100 == 4 && status != 408 && status != 409 &&
	    status != 429;
}

static bool
may_be_billed(const struct submit_rules *rules, enum submit_class class,
    int status)
{
	char word[16] = "";

	(void)snprintf(word, sizeof(word), "%d", status);
	return (class == SUBMIT_THROTTLED || class == SUBMIT_ACCOUNT) &&
	    words_have(&rules->maybe_billed, word);
}

int
submit_read_overload(const struct provider *p, const struct view *view,
    struct submit_verdict *v)
{
	struct rule rule = {};

	if (v->class != SUBMIT_THROTTLED)
		return 0;

	const int rc = predicates_any(&p->submit_rules.busy, view,
	    "submit.busy_if", &rule);

	v->is_overload = view->answer->status >= 500 || rule.key != NULL;
	return rc;
}

int
submit_read_bill(const struct provider *p, const struct view *view,
    bool is_stream, struct submit_verdict *v)
{
	bool is_billed = false;

	if (v->class != SUBMIT_THROTTLED && v->class != SUBMIT_ACCOUNT &&
	    v->class != SUBMIT_REJECTED)
		return 0;

	const int rc = cost_is_stated(p, view, is_stream, &is_billed);

	if (rc != 0 || !is_billed)
		return rc;
	/* The other two keep their class, by which the kind pauses or stops. */
	if (v->class == SUBMIT_REJECTED)
		v->class = SUBMIT_FAILED;
	else
		v->may_be_billed = true;
	return cost_of(p, view->task, view, false, &v->cost, &v->currency,
	    &v->estimate);
}

/* A message where the provider file or OpenAI's format has it. */
static bool
has_own_error(const struct submit_rules *rules, const struct view *view)
{
	char *text = NULL;
	const bool is_listed = view->body.at != NULL &&
	    selectors_text(&rules->error, view, &text) == 0;

	mem_free(text);
	return is_listed ||
	    !jtext_is_empty(json_at(view->body, "error/message"));
}

int
provider_read_submit(const struct provider *p,
    const struct task_context *task, const struct answer *answer,
    struct submit_verdict *ret)
{
	const struct submit_rules *rules = &p->submit_rules;
	struct submit_verdict v = { .retry_after_ms = -1 };
	struct view view;
	struct buf clean;
	bool is_accepted = false;
	int rc = 0;

	rc = view_open(&view, answer, &clean);
	if (rc < 0)
		goto out;
	view.task = task;
	rc = submit_class_of(rules, &view, &v);
	if (rc < 0)
		goto out;
	v.may_be_billed = may_be_billed(rules, v.class, answer->status);
	/* An API with an optional background mode is synchronous as well. */
	if (v.class == SUBMIT_UNKNOWN && is_final_error(answer->status) &&
	    provider_is_awaited(p, "{}", 2))
		v.class = SUBMIT_FAILED;
	if (v.class == SUBMIT_ACCEPTED && p->is_sync)
		v.class = SUBMIT_RESULT;
	/* that id is the request's, so what it stands for can be polled */
	else if (v.class == SUBMIT_DUPLICATE && rules->is_id_own)
		v.class = SUBMIT_ACCEPTED;
	is_accepted = v.class == SUBMIT_ACCEPTED;
	if (is_accepted)
		rc = submit_read_id(p, task, &rules->id, &view, &v);
	if (rc == 0 && v.class == SUBMIT_ACCEPTED)
		rc = submit_read_urls(p, &view, &v);
	/* A whole response that is not stored may have no id. */
	if (rc == 0 && (v.class == SUBMIT_ACCEPTED ||
	    (is_accepted && provider_is_awaited(p, "{}", 2))))
		rc = poll_read_first(p, task, &view, &v);
	if (rc == 0 && (v.class == SUBMIT_ACCEPTED ||
	    v.class == SUBMIT_RESULT)) {
		if (cost_is_at(p, "submit"))
			rc = cost_of(p, task, &view, true, &v.cost,
			    &v.currency, &v.estimate);
	} else if (rc == 0) {
		if (v.class != SUBMIT_UNKNOWN && v.class != SUBMIT_DUPLICATE)
			rc = view_refusal(p, &view, &v.refusal);
		if (rc == 0 && v.class == SUBMIT_FAILED)
			rc = read_failure(p, task, &view, &v);
		if (rc == 0 && v.class == SUBMIT_FAILED)
			rc = cost_waive(p, &view, &v.cost, &v.currency);
		if (rc == 0 && v.class == SUBMIT_FAILED && v.cost == NULL)
			rc = estimate_response(p, task, &view, &v.estimate);
		if (rc == 0)
			rc = submit_read_bill(p, &view, false, &v);
		if (rc == 0)
			rc = submit_read_overload(p, &view, &v);
		v.has_own_error = has_own_error(rules, &view);
		v.retry_after_ms = view_retry_after(&rules->retry_after,
		    &view);
		if (rc == 0 && v.error == NULL)
			rc = view_error(&rules->error, &view, &v.error);
		if (rc == 0)
			rc = add_trace(&rules->trace, &view, &v.error);
		/* a refusal in a 200 has a name of its own: see outcome.c */
		if (rc == 0 && v.reason == NULL && (answer->status / 100 != 2 ||
		    v.class == SUBMIT_UNKNOWN) &&
		    (v.reason = mem_printf("http_%d", answer->status)) == NULL)
			rc = PO_ENOMEM;
	}
out:
	buf_done(&clean);
	if (rc < 0) {
		submit_verdict_done(&v);
		return rc;
	}
	*ret = v;
	return 0;
}

/* Over, and maybe billed: where the answer has a figure, that counts. */
static int
read_failure(const struct provider *p, const struct task_context *task,
    const struct view *view, struct submit_verdict *v)
{
	v->reason = v->rule.key != NULL ? mem_strdup("failed_by_provider") :
	    mem_printf("http_%d", view->answer->status);
	if (v->reason == NULL)
		return PO_ENOMEM;
	return cost_is_at(p, "submit") || (p->is_sync ? cost_is_at(p,
	    "result") : v->request_id != NULL && p->cost.at != NULL) ?
	    cost_of(p, task, view, false, &v->cost, &v->currency,
	    &v->estimate) : 0;
}

void
submit_verdict_done(struct submit_verdict *v)
{
	mem_free(v->request_id);
	mem_free(v->poll_url);
	mem_free(v->result_url);
	mem_free(v->cancel_url);
	mem_free(v->cost);
	mem_free(v->currency);
	mem_free(v->error);
	mem_free(v->reason);
	mem_free(v->refusal);
	*v = (struct submit_verdict){
		.class = SUBMIT_UNKNOWN, .retry_after_ms = -1
	};
}

/*
 * Without submit.refusals, 401, 402, 403 and 429 are refusals all the same,
 * unless the file has a condition for that status.
 */
static enum submit_class
unlisted_class(const struct submit_rules *rules, int status)
{
	const enum submit_class class = usual_class(status);
	size_t i = 0;

	if (rules->refusals != NULL)
		return strcmp(rules->refusals, "none") != 0 ? class :
		    SUBMIT_UNKNOWN;
	if (class != SUBMIT_ACCOUNT && class != SUBMIT_THROTTLED)
		return SUBMIT_UNKNOWN;
	for (i = 0; i < rules->preds[class].count; i++)
		if (rules->preds[class].v[i].status == status)
			return SUBMIT_UNKNOWN;
	return class;
}

bool
provider_throttles_free(const struct provider *p)
{
	const struct submit_rules *rules = &p->submit_rules;

	return rules->maybe_billed.count == 0 &&
	    (unlisted_class(rules, 429) == SUBMIT_THROTTLED ||
	    rules->statuses[SUBMIT_THROTTLED].count > 0 ||
	    rules->preds[SUBMIT_THROTTLED].count > 0);
}

/*
 * The predicates come first, because they know more than a status; then the
 * plain statuses that the file lists, then the usual ones; refusals before
 * acceptance.  What is surely free is asked before what may have been billed:
 * so the file can name the few free cases of a status, and then the rest.
 */
static int
submit_class_of(const struct submit_rules *rules, const struct view *view,
    struct submit_verdict *v)
{
	static const struct {
		enum submit_class	 class;
		const char		*predicates, *statuses;
	} order[] = {
		{ SUBMIT_DUPLICATE, "submit.duplicate_if", NULL },
		{ SUBMIT_ACCOUNT, "submit.account_if", "submit.account" },
		{ SUBMIT_THROTTLED, "submit.throttled_if",
		    "submit.throttled" },
		{ SUBMIT_REJECTED, "submit.rejected_if", "submit.rejected" },
		{ SUBMIT_FAILED, "submit.failed_if", NULL },
	};
	const size_t count = sizeof(order) / sizeof(order[0]);
	char status[16] = "";
	size_t i = 0;
	int rc = 0;

	(void)snprintf(status, sizeof(status), "%d", view->answer->status);
	for (i = 0; i < count; i++) {
		v->class = order[i].class;
		rc = predicates_any(&rules->preds[v->class], view,
		    order[i].predicates, &v->rule);
		if (rc < 0 || v->rule.key != NULL)
			return rc;
	}
	for (i = 0; i < count; i++) {
		v->class = order[i].class;
		if (words_any(&rules->statuses[v->class], status,
		    order[i].statuses, &v->rule))
			return 0;
	}
	if (view->task != NULL && view->task->is_foreground) {
		v->class = SUBMIT_THROTTLED;
		rc = predicates_any(&rules->overloaded, view,
		    "submit.overloaded_if", &v->rule);
		if (rc < 0 || v->rule.key != NULL)
			return rc;
	}
	v->class = unlisted_class(rules, view->answer->status);
	if (v->class != SUBMIT_UNKNOWN) {
		v->rule.key = "submit.refusals";
		return 0;
	}
	v->class = SUBMIT_ACCEPTED;
	rc = predicates_any(&rules->preds[SUBMIT_ACCEPTED], view,
	    "submit.accept_if", &v->rule);
	if (rc < 0 || v->rule.key != NULL || words_any(
	    &rules->statuses[SUBMIT_ACCEPTED], status, "submit.accept",
	    &v->rule))
		return rc;
	/* Where the file lists none: an id has to be there anyway. */
	if (rules->statuses[SUBMIT_ACCEPTED].count == 0 &&
	    rules->preds[SUBMIT_ACCEPTED].count == 0 &&
	    view->answer->status >= 200 && view->answer->status <= 202) {
		v->rule.key = "submit.accept";
		return 0;
	}
	v->class = SUBMIT_UNKNOWN;
	return 0;
}

/*
 * refusals = usual: the statuses by which HTTP itself says that the request was
 * not carried out.  400 and 422 are none of them: providers also use them for
 * work that was done and then withheld.
 */
enum submit_class
usual_class(int status)
{
	switch (status) {
	case 401:
	case 402:
	case 403:
		return SUBMIT_ACCOUNT;
	case 429:
		return SUBMIT_THROTTLED;
	case 404:
	case 413:
		return SUBMIT_REJECTED;
	default:
		return SUBMIT_UNKNOWN;
	}
}

/* id_fault() says why an id cannot be kept, NULL when it can. */
static const char *
id_fault(const struct view *view, const char *id)
{
	const char *at = NULL;

	if (id == NULL && view->is_too_deep)
		return "accepted, but the body is JSON of more than 64 levels";
	if (id == NULL)
		return view->body.at == NULL ?
		    "accepted, but the body is not JSON" :
		    "accepted, but the response has no id";
	if (id[0] == '\0')
		return "accepted, but the id is empty";
	if (strlen(id) > PROVIDER_ID_MAX)
		return "accepted, but the id is longer than 1024 bytes";
	if (id[0] == '{' || id[0] == '[')
		return "accepted, but the id is neither a string nor a number";
	for (at = id; *at != '\0'; at++)
		if ((unsigned char)*at < 0x20 || *at == 0x7f)
			return "accepted, but the id has control characters";
	return NULL;
}

int
submit_read_id(const struct provider *p, const struct task_context *task,
    const struct selectors *ids, const struct view *view,
    struct submit_verdict *v)
{
	const char *fault = NULL;
	char *id = NULL;
	int rc = 0;

	if (p->submit_rules.is_id_own && ids == &p->submit_rules.id) {
		if (task->own_id != NULL &&
		    (id = mem_strdup(task->own_id)) == NULL)
			return PO_ENOMEM;
	} else {
		rc = selectors_text(ids, view, &id);
		if (rc < 0 && rc != PO_ENOENT)
			return rc;
	}
	if ((fault = id_fault(view, id)) == NULL) {
		v->request_id = id;
		return 0;
	}
	mem_free(id);
	v->class = SUBMIT_UNKNOWN;
	v->reason = mem_strdup("accepted_without_id");
	v->error = mem_strdup(fault);
	return v->reason == NULL || v->error == NULL ? PO_ENOMEM : 0;
}

/*
 * A URL that leads where the file allows nothing is dropped, the id is kept:
 * it was paid for.  poll.url may have a second form that does without; if it
 * has none, provider_build_poll() fails and the task parks with its id.
 */
static int
read_url(const struct provider *p, const char *name, const struct view *view,
    char **ret, bool *ret_is_foreign)
{
	const struct saved_urls *list = &p->submit_rules.saved_urls;
	char *ref = NULL, *url = NULL;
	bool has_key = false;
	size_t i = 0;
	int rc = PO_ENOENT;

	for (i = 0; rc == PO_ENOENT && i < list->count; i++)
		if (strcmp(list->v[i].name, name) == 0)
			rc = selector_text(&list->v[i].selector, view, &ref);
	if (rc == PO_ENOENT)
		return 0;
	/* An empty URL means none; resolved, it would be the base itself. */
	if (rc == 0 && *ref == '\0') {
		mem_free(ref);
		return 0;
	}
	if (rc == 0)
		rc = url_resolve(p->base, ref, &url);
	if (rc == 0 && provider_check_url(p, url, &has_key) < 0)
		rc = PO_EINVAL;
	mem_free(ref);
	if (rc == 0) {
		*ret = url;
		return 0;
	}
	mem_free(url);
	*ret_is_foreign = rc == PO_EINVAL;
	return rc == PO_EINVAL ? 0 : rc;
}

int
submit_read_urls(const struct provider *p, const struct view *view,
    struct submit_verdict *v)
{
	bool is_foreign = false, is_poll_foreign = false;
	int rc = 0;

	rc = read_url(p, "poll_url", view, &v->poll_url, &is_poll_foreign);
	if (rc == 0)
		rc = read_url(p, "result_url", view, &v->result_url,
		    &is_foreign);
	if (rc == 0)
		rc = read_url(p, "cancel_url", view, &v->cancel_url,
		    &is_foreign);
	if (rc < 0 || (!is_foreign && !is_poll_foreign))
		return rc;
	v->reason = mem_strdup(is_poll_foreign ? "foreign_poll_url" :
	    "foreign_url");
	v->error = mem_strdup("the response has a URL at a host that neither "
	    "hosts nor key_hosts names; it was not kept");
	return v->reason == NULL || v->error == NULL ? PO_ENOMEM : 0;
}

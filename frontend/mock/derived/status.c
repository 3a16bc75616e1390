/*
 * status.c - how far a request is, in the words of its provider file.
 */
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/mock/derived/derived.h"
#include "provider/parts.h"

#define FAILURE	"the model gave up"

enum { STATE_MAX = 64 << 10 };

static const enum poll_class classes[] = {
	[STAGE_PENDING] = POLL_PENDING, [STAGE_DONE] = POLL_DONE,
	[STAGE_FAILED] = POLL_FAILED, [STAGE_CANCELED] = POLL_CANCELED
};

/* The first that depends only on the response; status 0 stands for any. */
static const struct predicate *
find_predicate(const struct predicates *list, int status)
{
	for (size_t i = 0; i < list->count; i++) {
		const struct predicate	*found = &list->v[i];
		size_t			 n = 0;

		while (n < found->count &&
		    found->parts[n].source == PART_OF_RESPONSE)
			n++;
		if (n == found->count &&
		    (status == 0 || found->status == status))
			return found;
	}
	return NULL;
}

static bool
satisfy_one(struct reply *r, const struct predicates *list, int status)
{
	const struct predicate	*found = find_predicate(list, status);

	if (found != NULL)
		reply_satisfy(r, found);
	return found != NULL;
}

static int
first_status(const struct words *list, int otherwise)
{
	int64_t	 status = otherwise;

	if (list->count > 0)
		(void)num_parse_i64(list->v[0], 200, 599, &status);
	return (int)status;
}

static void
put_error(struct reply *r, const struct selectors *list, const char *message)
{
	char			 error[] = "error", name[] = "message";
	const struct selector	 usual = { .segments = { error, name },
				    .count = 2 };

	(void)reply_set_nth(r, list->count > 0 ? &list->v[0] : &usual, 0,
	    json_object_new_string(message));
}

/* With an optional background mode, a gateway's caller may await the result. */
bool
status_is_polled(const struct order *o)
{
	const char	*body = o->provider->submit.body;

	if (o->provider->is_sync)
		return false;
	return body == NULL || strstr(body, "\"background\"") == NULL ||
	    json_object_get_boolean(json_object_object_get(o->body,
	    "background"));
}

bool
status_is_idempotent(const struct order *o)
{
	return o->provider->idem_ttl_s > 0;
}

static bool
poll_has_stage(const struct provider *p, enum stage stage)
{
	const struct poll_rules	*rules = &p->poll_rules;

	return rules->words[classes[stage]].count > 0 ||
	    find_predicate(&rules->preds[classes[stage]], 0) != NULL;
}

static const struct predicates *
end_failures(const struct provider *p)
{
	if (p->is_sync)
		return &p->submit_rules.preds[SUBMIT_FAILED];
	return &p->result_rules.preds[POLL_FAILED];
}

bool
status_has_stage(const struct order *o, enum stage stage)
{
	if (poll_has_stage(o->provider, stage))
		return true;
	return stage == STAGE_FAILED &&
	    find_predicate(end_failures(o->provider), 0) != NULL;
}

/* It begins with what the gateway gives the vendor's SDK. */
static void
put_state(struct reply *r, const struct order *o, enum stage stage)
{
	const struct poll_rules *rules = &o->provider->poll_rules;
	const struct words *words = &rules->words[classes[stage]];
	const struct served_state state = { .id = o->id, .model = o->model,
	    .base = o->provider->base, .class = classes[stage],
	    .now_s = time(NULL) };
	SCOPED_BUF struct buf text = { .max = STATE_MAX };

	reply_init(r);
	if (provider_write_state(o->provider, &state, &text) == 0) {
		json_object_put(r->json);
		r->json = json_tokener_parse(buf_text(&text));
	}
	reply_set_first(r, &rules->id, o->id);
	if (stage == STAGE_FAILED)
		put_error(r, &rules->error, FAILURE);
	if (words->count == 0)
		(void)satisfy_one(r, &rules->preds[classes[stage]], 0);
	else if (rules->status.count > 0)
		reply_set_first(r, &rules->status, words->v[0]);
	else
		r->status = first_status(words, 200);
}

static struct json_object *
new_url(const struct order *o, const char *name)
{
	char	 url[PROVIDER_URL_MAX];

	(void)snprintf(url, sizeof(url), "%s/%s/%s", o->provider->base, name,
	    o->id);
	return json_object_new_string(url);
}

void
status_put_accepted(struct reply *r, const struct order *o)
{
	const struct provider		*p = o->provider;
	const struct submit_rules	*rules = &p->submit_rules;

	put_state(r, o, STAGE_PENDING);
	r->status = provider_accept_status(p);
	reply_set_first(r, &rules->id, o->id);
	for (size_t i = 0; i < rules->saved_urls.count; i++) {
		const struct saved_url	*url = &rules->saved_urls.v[i];

		/* The gateway knows only the URLs that the file can build. */
		if (!reply_has(r, &url->selector))
			(void)reply_set_nth(r, &url->selector, 0,
			    new_url(o, url->name));
	}
	(void)satisfy_one(r, &rules->preds[SUBMIT_ACCEPTED], 0);
	if (cost_is_at(p, "submit"))
		bill_put(r, o);
}

/* The URL of the result may be taken from the last poll, or a part of it. */
static void
put_result_url(struct reply *r, const struct order *o)
{
	const struct template *url = &o->provider->result.urls.v[0];

	for (size_t i = 0; i < url->count; i++) {
		const struct selector *at = &url->parts[i].selector;

		if (url->parts[i].place != PLACE_POLL)
			continue;
		if (i == 0)
			(void)reply_set_nth(r, at, 0, new_url(o, "result"));
		else
			(void)reply_set_nth(r, at, 0,
			    json_object_new_string(o->id));
	}
}

static bool
is_billed(const struct order *o, enum stage stage)
{
	return stage == STAGE_DONE || (stage == STAGE_FAILED && !o->is_free);
}

void
status_put_poll(struct reply *r, const struct order *o, enum stage stage)
{
	const struct provider	*p = o->provider;

	if (stage == STAGE_FAILED && !poll_has_stage(p, stage)) {
		put_state(r, o, STAGE_DONE);
		if (p->result.urls.count == 0)
			(void)satisfy_one(r, end_failures(p), 0);
		else
			put_result_url(r, o);
	} else {
		put_state(r, o, stage);
	}
	if (stage == STAGE_DONE && p->result.urls.count > 0)
		put_result_url(r, o);
	else if (stage == STAGE_DONE)
		output_put(r, o);
	if (is_billed(o, stage) && !text_is_same(p->cost.at, "submit"))
		bill_put(r, o);
}

void
status_put_end(struct reply *r, const struct order *o, enum stage stage)
{
	const struct provider	*p = o->provider;

	reply_init(r);
	if (is_billed(o, stage))
		bill_put(r, o);
	if (stage != STAGE_DONE) {
		put_error(r, p->is_sync ? &p->submit_rules.error :
		    &p->result_rules.error, FAILURE);
		(void)satisfy_one(r, end_failures(p), 0);
		return;
	}
	if (p->is_sync) {
		r->status = provider_accept_status(p);
		(void)satisfy_one(r, &p->submit_rules.preds[SUBMIT_ACCEPTED],
		    0);
	}
	reply_set_first(r, &p->submit_rules.trace, o->id);
	output_put(r, o);
}

static enum submit_class
class_of(const struct reply *r, const struct provider *p)
{
	const struct task_context task = { .input = "{}", .input_len = 2,
	    .model = "", .own_id = "" };
	struct answer answer;
	SCOPED_TEXT char *head = reply_as_answer(r, &answer);
	struct submit_verdict verdict;

	if (head == NULL ||
	    provider_read_submit(p, &task, &answer, &verdict) != 0)
		return SUBMIT_UNKNOWN;

	const enum submit_class class = verdict.class;
	submit_verdict_done(&verdict);
	return class;
}

static bool
is_refusal(enum submit_class class)
{
	return class == SUBMIT_REJECTED || class == SUBMIT_THROTTLED ||
	    class == SUBMIT_ACCOUNT;
}

/* A listed status has its plain meaning; any other needs a listed body. */
static enum submit_class
put_status(struct reply *r, const struct provider *p, int status,
    const char *message)
{
	static const enum submit_class listed[] = { SUBMIT_REJECTED,
	    SUBMIT_THROTTLED, SUBMIT_ACCOUNT, SUBMIT_FAILED };
	size_t count = countof(listed);

	reply_init(r);
	r->status = status;
	put_error(r, &p->submit_rules.error, message);
	if (is_refusal(class_of(r, p)))
		return class_of(r, p);
	/* A failure should not turn into a hold of the account. */
	if (class_of(r, p) == SUBMIT_FAILED && status == 400)
		count = 1;
	for (size_t i = 0; i < count; i++)
		if (satisfy_one(r, &p->submit_rules.preds[listed[i]], status))
			break;
	return class_of(r, p);
}

void
status_put_refusal(struct reply *r, const struct provider *p, int status,
    const char *message)
{
	static const int rejections[] = { 400, 422, 404, 413 };

	for (size_t i = 0; status == 0 && i < countof(rejections); i++) {
		if (put_status(r, p, rejections[i], message) == SUBMIT_REJECTED)
			return;
		reply_done(r);
	}
	(void)put_status(r, p, status != 0 ? status : 400, message);
}

void
status_put_prepared(struct reply *r, const struct provider *p)
{
	const struct upload_rules	*upload = &p->upload_rules;

	reply_init(r);
	reply_set_first(r, &upload->address, DERIVED_ORIGIN "/uploads/file");
	reply_set_first(r, &upload->put, DERIVED_ORIGIN "/uploads/");
	if (upload->fields.count > 0)
		(void)reply_set_nth(r, &upload->fields.v[0], 0,
		    json_tokener_parse("{\"key\":\"file\"}"));
	if (p->quote_cost.values.count > 0)
		(void)reply_set_nth(r, &p->quote_cost.values.v[0].selector, 0,
		    json_tokener_parse("0.03"));
}

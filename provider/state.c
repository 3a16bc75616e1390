/*
 * state.c - writes a task's status in the format of its provider.
 *
 * The text starts as the provider's final response, or else as gateway.pending.
 * Single members are then set where the provider file reads them.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/parts.h"

#define CANCELED	"The request was canceled."

bool
state_can_set(const struct selectors *list)
{
	if (list->count == 0 || list->v[0].header != NULL ||
	    list->v[0].count == 0)
		return false;
	for (size_t i = 0; i < list->v[0].count; i++)
		if (strspn(list->v[0].segments[i], "*0123456789") > 0)
			return false;
	return true;
}

/* Google's status is "done": true, and in JavaScript "false" is true. */
static void
put_value(struct buf *out, const char *text)
{
	if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
		buf_puts(out, text);
	else
		text_put_json(out, text, strlen(text));
}

/* Appends the value inside one object for each segment from depth on. */
static void
put_nested(struct buf *out, const struct selector *at, size_t depth,
    const char *text)
{
	for (size_t i = depth; i < at->count; i++) {
		buf_putc(out, '{');
		text_put_json(out, at->segments[i], strlen(at->segments[i]));
		buf_putc(out, ':');
	}
	put_value(out, text);
	for (size_t i = depth; i < at->count; i++)
		buf_putc(out, '}');
}

/* Replaces or adds one member of clean JSON, and keeps all others. */
static int
set_member(struct buf *json, const struct selector *at, const char *text)
{
	const char *start = buf_text(json);
	struct jtext place = jtext_of(json);
	size_t depth = 0;

	for (; depth < at->count; depth++) {
		const struct jtext child =
		    jtext_child(place, at->segments[depth]);

		if (child.at == NULL)
			break;
		place = child;
	}

	struct buf next = { .max = json->max };
	const char *rest = place.at + place.len;

	buf_put(&next, start, (size_t)(place.at - start));
	put_nested(&next, at, depth, text);
	/* The existing members follow in place of the last brace. */
	if (buf_status(&next) == 0 && depth < at->count &&
	    jtext_type(place) == JTEXT_OBJECT && !jtext_is_empty(place)) {
		buf_truncate(&next, buf_left(&next) - 1);
		buf_putc(&next, ',');
		rest = place.at + 1;
	}
	buf_puts(&next, rest);
	buf_done(json);
	*json = next;
	return buf_status(json);
}

static int
set_first(struct buf *json, const struct selectors *list, const char *text)
{
	if (text == NULL || !state_can_set(list))
		return 0;
	return set_member(json, &list->v[0], text);
}

/* Sets the URL of a later request, unless the file cannot build it. */
static int
set_url(struct buf *json, size_t nth, const char *base, struct scope *scope)
{
	const struct provider *p = scope->provider;
	const struct saved_urls *saved = &p->submit_rules.saved_urls;
	const struct templates *urls = &p->cancel.urls;
	SCOPED_BUF struct buf url = { .max = (size_t)2 * PROVIDER_URL_MAX };
	size_t i = 0;

	if (strcmp(saved->v[nth].name, "poll_url") == 0)
		urls = &p->poll.urls;
	else if (strcmp(saved->v[nth].name, "result_url") == 0)
		urls = &p->result.urls;
	while (i < urls->count && !template_suits(&urls->v[i], scope->task))
		i++;
	if (i == urls->count || saved->v[nth].selector.count == 0)
		return 0;
	if (buf_puts(&url, base) != 0)
		return PO_ENOMEM;

	const int rc = template_expand(&urls->v[i], TEMPLATE_URL, scope, &url);

	if (rc != 0)
		return rc == PO_ENOMEM ? rc : 0;
	return set_member(json, &saved->v[nth].selector, buf_text(&url));
}

static int
set_status(struct buf *json, const struct poll_rules *rules,
    const struct served_state *s)
{
	const struct words	*w = &rules->words[s->class];
	int			 rc = 0;

	/* Without a word of its own, a cancel is written as a failure. */
	if (s->class == POLL_CANCELED && w->count == 0) {
		w = &rules->words[POLL_FAILED];
		rc = set_first(json, &rules->error, CANCELED);
	}
	/* At fal and Google, a failure is "done" with an error. */
	if (w->count == 0)
		w = &rules->words[POLL_DONE];
	if (rc != 0 || w->count == 0)
		return rc;
	return set_first(json, &rules->status,
	    w->v[s->is_begun ? w->count - 1 : 0]);
}

static int
write_state(const struct served_state *s, struct scope *scope, struct buf *out)
{
	const struct provider *p = scope->provider;
	int rc;

	if (s->body == NULL && p->gateway.pending.body != NULL)
		rc = body_expand(p->gateway.pending.body, scope, out);
	else
		rc = buf_puts(out, text_or(s->body, "{}"));
	if (rc != 0)
		return rc;
	if (s->body == NULL && (rc = set_status(out, &p->poll_rules, s)) != 0)
		return rc;
	if ((rc = set_first(out, &p->poll_rules.id, s->id)) != 0)
		return rc;
	if ((rc = set_first(out, &p->submit_rules.id, s->id)) != 0)
		return rc;
	for (size_t i = 0; i < p->submit_rules.saved_urls.count; i++)
		if ((rc = set_url(out, i, s->base, scope)) != 0)
			return rc;
	return 0;
}

int
provider_write_state(const struct provider *p, const struct served_state *s,
    struct buf *out)
{
	const struct task_context task = { .request_id = s->id,
	    .model = text_or_empty(s->model), .marked_us = s->now_s * 1000000 };
	struct scope scope = { .provider = p, .task = &task };
	const int rc = write_state(s, &scope, out);

	mem_free(scope.error);
	return rc;
}

bool
provider_is_failure(const struct provider *p, const char *body)
{
	const struct task_context task = { .input = "{}", .input_len = 2 };
	const struct answer	 answer = { .status = 200, .body = body,
				    .body_len = strlen(body) };
	struct poll_verdict	 v;
	bool			 is_failure;

	if (provider_read_poll(p, &task, &answer, &v) != 0)
		return false;
	is_failure = v.class == POLL_FAILED || v.class == POLL_CANCELED;
	poll_verdict_done(&v);
	return is_failure;
}

int
provider_accept_status(const struct provider *p)
{
	const struct words	*w = &p->submit_rules.statuses[SUBMIT_ACCEPTED];
	int64_t			 status;

	if (w->count == 0 || num_parse_i64(w->v[0], 200, 299, &status) != 0)
		return 200;
	return (int)status;
}

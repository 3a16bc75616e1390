/*
 * state.c - writes a task's status in the format of its provider.
 *
 * The text starts as the provider's final response, or else as gateway.pending.
 * Single members are then set where the provider file reads them.
 */
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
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
static int
put_value(struct buf *out, const char *text)
{
	if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0)
		return buf_puts(out, text);
	return text_put_json(out, text, strlen(text));
}

/* Appends the value inside one object for each segment from depth on. */
static int
put_nested(struct buf *out, const struct selector *at, size_t depth,
    const char *text)
{
	int	 rc = 0;

	for (size_t i = depth; rc == 0 && i < at->count; i++) {
		rc = buf_putc(out, '{');
		if (rc == 0)
			rc = text_put_json(out, at->segments[i],
			    strlen(at->segments[i]));
		if (rc == 0)
			rc = buf_putc(out, ':');
	}
	if (rc == 0)
		rc = put_value(out, text);
	for (size_t i = depth; rc == 0 && i < at->count; i++)
		rc = buf_putc(out, '}');
	return rc;
}

/* Replaces or adds one member of clean JSON, and keeps all others. */
static int
set_member(struct buf *json, const struct selector *at, const char *text)
{
	const char	*start = buf_text(json), *rest;
	struct jtext	 place = jtext_of(json), child;
	struct buf	 next;
	size_t		 depth;
	int		 rc;

	for (depth = 0; depth < at->count; depth++) {
		child = jtext_child(place, at->segments[depth]);
		if (child.at == NULL)
			break;
		place = child;
	}
	rest = place.at + place.len;
	buf_init(&next, json->max);
	rc = buf_put(&next, start, (size_t)(place.at - start));
	if (rc == 0)
		rc = put_nested(&next, at, depth, text);
	/* The existing members follow in place of the last brace. */
	if (rc == 0 && depth < at->count &&
	    jtext_type(place) == JTEXT_OBJECT && !jtext_is_empty(place)) {
		buf_truncate(&next, buf_left(&next) - 1);
		rc = buf_putc(&next, ',');
		rest = place.at + 1;
	}
	if (rc == 0)
		rc = buf_puts(&next, rest);
	buf_done(json);
	*json = next;
	return rc;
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
	const struct provider	*p = scope->provider;
	const struct saved_urls	*saved = &p->submit_rules.saved_urls;
	const struct templates	*urls = &p->cancel.urls;
	struct buf		 url;
	size_t			 i = 0;
	int			 rc;

	if (strcmp(saved->v[nth].name, "poll_url") == 0)
		urls = &p->poll.urls;
	else if (strcmp(saved->v[nth].name, "result_url") == 0)
		urls = &p->result.urls;
	while (i < urls->count && !template_suits(&urls->v[i], scope->task))
		i++;
	if (i == urls->count || saved->v[nth].selector.count == 0)
		return 0;
	buf_init(&url, (size_t)2 * PROVIDER_URL_MAX);
	rc = buf_puts(&url, base);
	if (rc == 0)
		rc = template_expand(&urls->v[i], TEMPLATE_URL, scope, &url);
	if (rc == 0)
		rc = set_member(json, &saved->v[nth].selector, buf_text(&url));
	buf_done(&url);
	return rc == PO_ENOMEM ? rc : 0;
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

int
provider_write_state(const struct provider *p, const struct served_state *s,
    struct buf *out)
{
	const struct task_context task = { .request_id = s->id,
				    .model = s->model != NULL ? s->model : "",
				    .marked_us = s->now_s * 1000000 };
	const size_t		 nurls = p->submit_rules.saved_urls.count;
	struct scope		 scope = { .provider = p, .task = &task };
	int			 rc;

	if (s->body != NULL)
		rc = buf_puts(out, s->body);
	else if (p->gateway.pending.body != NULL)
		rc = body_expand(p->gateway.pending.body, &scope, out);
	else
		rc = buf_puts(out, "{}");
	if (rc == 0 && s->body == NULL)
		rc = set_status(out, &p->poll_rules, s);
	if (rc == 0)
		rc = set_first(out, &p->poll_rules.id, s->id);
	if (rc == 0)
		rc = set_first(out, &p->submit_rules.id, s->id);
	for (size_t i = 0; rc == 0 && i < nurls; i++)
		rc = set_url(out, i, s->base, &scope);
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

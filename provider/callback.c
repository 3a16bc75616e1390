/*
 * callback.c - puts a callback URL into a request, and reads the callback.
 */
#include "provider/callback.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "provider/parts.h"
#include "common/scope.h"
#include "common/text.h"

enum { ADDED_MAX = 8 * PROVIDER_URL_MAX };

/* These two return PO_EEXIST if the request has a callback of its own. */
static int
add_to_query(const char *name, const char *url, struct request *r)
{
	const char *at = strchr(r->url, '?');
	const char joint = at != NULL ? '&' : '?';
	const size_t len = strlen(name);
	SCOPED_BUF struct buf b = { .max = strlen(r->url) + ADDED_MAX };

	for (; at != NULL; at = strchr(at + 1, '&'))
		if (strncmp(at + 1, name, len) == 0 && at[1 + len] == '=')
			return PO_EEXIST;
	buf_printf(&b, "%s%c%s=", r->url, joint, name);
	(void)codec_put_percent(&b, url, strlen(url), CODEC_COMPONENT);
	if (buf_status(&b) != 0)
		return PO_ENOMEM;
	mem_free(r->url);
	r->url = buf_steal(&b, NULL);
	return 0;
}

/* Appends the members of an object, but those that the rules fill. */
static void
put_others(struct buf *b, const struct callback_rules *c, struct jtext object)
{
	struct jtext_iter it;
	struct jtext key, value;

	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &value)) {
		if (jtext_is(key, c->member))
			continue;
		if (c->secret_member != NULL && jtext_is(key, c->secret_member))
			continue;
		buf_putc(b, ',');
		buf_put(b, key.at, key.len + 1 + value.len);
	}
}

static int
add_to_body(const struct callback_rules *c, const char *url, const char *secret,
    struct request *r)
{
	const struct jtext body = { r->body, r->body_len };
	const char *extra = c->extra.body;
	SCOPED_BUF struct buf b = { .max = r->body_len + ADDED_MAX };

	if (r->body == NULL || r->body[0] != '{' ||
	    !jtext_is_empty(jtext_child(body, c->member)))
		return PO_EEXIST;
	jout_object(&b, NULL);
	jout_string(&b, c->member, url);
	if (c->secret_member != NULL)
		jout_string(&b, c->secret_member, secret);
	if (extra != NULL && extra[0] == '{')
		put_others(&b, c, (struct jtext){ extra, strlen(extra) });
	put_others(&b, c, body);
	jout_end_object(&b);
	if (buf_status(&b) != 0)
		return PO_ENOMEM;
	mem_free_secret(r->body, r->body_len);
	r->body = buf_steal(&b, &r->body_len);
	return 0;
}

int
callback_attach(const struct provider *p, bool may_change_body,
    struct request *r, char ret_hash[SHA256_TEXT])
{
	const struct callback_rules *c = &p->callback;
	struct url_parts to;
	char secret[CALLBACK_SECRET + 1];

	ret_hash[0] = '\0';
	/* A re-send under an idempotency key must equal the first request. */
	if (!c->is_used || c->address == NULL || p->idem_ttl_s > 0 ||
	    url_split(r->url, &to) != 0 || host_list_has(&c->except_hosts, &to))
		return 0;
	(void)snprintf(secret, sizeof(secret), "%08x%08x%08x%08x", arc4random(),
	    arc4random(), arc4random(), arc4random());

	SCOPED_TEXT char *url = mem_printf("%s" CALLBACK_PREFIX "%s",
	    c->address, secret);
	int rc = PO_EEXIST;

	if (url == NULL)
		return PO_ENOMEM;
	if (c->query != NULL)
		rc = add_to_query(c->query, url, r);
	else if (c->member != NULL && may_change_body)
		rc = add_to_body(c, url, secret, r);
	if (rc == 0)
		return sha256_text(secret, CALLBACK_SECRET, ret_hash);
	return rc == PO_EEXIST ? 0 : PO_ENOMEM;
}

int
callback_read(const struct provider *p, const struct answer *a, char **ret_id,
    char **ret_echo)
{
	const char *name = p->callback.challenge;
	SCOPED_BUF struct buf clean = {};
	struct view view;
	int rc = view_open(&view, a, &clean);

	*ret_id = *ret_echo = NULL;
	if (rc != 0)
		return rc;
	if (name != NULL) {
		const struct jtext value = jtext_child(view.body, name);

		if (!jtext_is_empty(value) && value.len <= PROVIDER_ID_MAX) {
			*ret_echo = mem_printf("{\"%s\":%.*s}", name,
			    (int)value.len, value.at);
			return 0;
		}
	}

	SCOPED(submit_verdict_done) struct submit_verdict v = {};

	rc = submit_read_id(p, &(struct task_context){}, &p->callback.id, &view,
	    &v);
	if (rc == 0)
		*ret_id = scope_take(&v.request_id);
	return rc;
}

bool
callback_is_confirmed(const struct provider *p, const struct task_context *task,
    const struct answer *a)
{
	SCOPED_BUF struct buf clean = {};
	SCOPED(poll_verdict_done) struct poll_verdict v = {};
	struct rule unknown = {};
	struct view view;

	if (view_open(&view, a, &clean) != 0 || a->status / 100 != 2)
		return false;
	if (predicates_any(&p->callback.unknown, &view, "callback.unknown_if",
	    &unknown) != 0 || unknown.key != NULL)
		return false;
	return provider_read_poll(p, task, a, &v) == 0 &&
	    v.class != POLL_MISSED;
}

/*
 * report.c - asks the gateway what it serves, and what an attempt has cost.
 */
#include <sys/param.h>

#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/command/exchange.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/run/run.h"
#include "provider/json.h"

enum { REPORT_MAX = 1 << 20, TIMEOUT_S = 30, PREFIX_MAX = 256 };

struct jtext
report_member(const struct attempt *a, const char *path)
{
	return json_at(jtext_of(&a->report), path);
}

struct jtext
report_kind(const struct attempt *a, struct jtext name, const char *member)
{
	char	 kind[PREFIX_MAX] = "";

	json_copy(name, kind, sizeof(kind));
	return jtext_child(jtext_child(report_member(a, "kinds"), kind),
	    member);
}

bool
report_has_requests(const struct attempt *a)
{
	return report_count(a, "arrived") > 0 ||
	    !jtext_is_empty(report_member(a, "causes")) ||
	    is_true(report_member(a, "has_responded"));
}

static CURLcode
transfer(struct attempt *a, const char *url, bool is_put, struct buf *body)
{
	SCOPED_TEXT char *authorization =
	    mem_printf("Authorization: Bearer %s", a->key);
	char *const headers[] = { authorization, NULL };
	struct exchange x = { .url = url, .method = is_put ? "PUT" : "GET",
	    .headers = headers, .timeout_s = TIMEOUT_S };
	const CURLcode code = exchange_run(&x, body);

	if (code == CURLE_OK)
		a->status = x.status;
	return code;
}

static bool
fetch(struct attempt *a, const char *query, bool is_put)
{
	SCOPED_TEXT char *url = mem_printf("%s%s", a->url, query);
	SCOPED_BUF struct buf body = { .max = REPORT_MAX };

	a->status = 0;

	const CURLcode code = transfer(a, url, is_put, &body);

	buf_done(&a->report);
	buf_init(&a->report, REPORT_MAX);
	if (jtext_clean(buf_text(&body), buf_left(&body), &a->report) != 0)
		buf_reset(&a->report);
	(void)strlcpy(a->error, code != CURLE_OK ? curl_easy_strerror(code) :
	    "this is not a gateway that supports runs", sizeof(a->error));
	buf_reset(&body);
	if (code == CURLE_OK && a->status != 404 &&
	    jtext_type(report_member(a, "message")) == JTEXT_STRING &&
	    jtext_put_text(report_member(a, "message"), &body) == 0)
		(void)strlcpy(a->error, buf_text(&body), sizeof(a->error));
	return a->status == 200 &&
	    jtext_type(report_member(a, "accounts")) == JTEXT_ARRAY;
}

bool
report_get(struct attempt *a, const char *query)
{
	return fetch(a, query, false);
}

bool
report_put(struct attempt *a, const char *query)
{
	return fetch(a, query, true);
}

/* An account's own prefix is preferred where its key serves several. */
struct jtext
report_prefix(const struct attempt *a, const char *vendor)
{
	struct jtext_iter it;
	struct jtext account, prefix = { 0 };

	jtext_iter_init(&it, report_member(a, "accounts"));
	while (!jtext_is(prefix, vendor) &&
	    jtext_iter_next(&it, NULL, &account))
		if (jtext_is(jtext_child(account, "key"), vendor))
			prefix = jtext_child(account, "prefix");
	if (jtext_type(prefix) != JTEXT_STRING)
		return (struct jtext){};
	return prefix;
}

struct jtext
report_find(const struct attempt *a, const char *list, const char *member,
    const char *text)
{
	struct jtext_iter	 it;
	struct jtext		 object;

	jtext_iter_init(&it, report_member(a, list));
	while (jtext_iter_next(&it, NULL, &object))
		if (jtext_is(jtext_child(object, member), text))
			return object;
	return (struct jtext){ 0 };
}

bool
report_openai_path(const struct attempt *a, char *ret, size_t cap)
{
	struct jtext_iter it;
	struct jtext account, prefix = report_prefix(a, "openai");
	/* "/openai/v1" is also the bare path of these two. */
	const bool collides = report_prefix(a, "groq").at != NULL ||
	    report_prefix(a, "azure_openai").at != NULL;
	char name[PREFIX_MAX] = "v1", path[TEXT_MAX];
	size_t chats = 0;

	if (prefix.at != NULL) {
		json_copy(prefix, name, sizeof(name));
		account = report_find(a, "accounts", "prefix", name);
		/* The gateway adds a path that is too long to repeat here. */
		if ((size_t)snprintf(ret, cap, "/%s%s", name, text_of(
		    jtext_child(account, "path"), text_if(!collides, "/v1"),
		    path)) >= cap)
			(void)snprintf(ret, cap, "/%s", name);
		return true;
	}
	jtext_iter_init(&it, report_member(a, "accounts"));
	while (jtext_iter_next(&it, NULL, &account)) {
		const struct jtext has_chat = jtext_child(account, "has_chat");

		if (is_true(has_chat)) {
			prefix = jtext_child(account, "prefix");
			chats++;
		}
	}
	/* Among several, the model chooses. */
	if (chats == 1)
		json_copy(prefix, name, sizeof(name));
	(void)snprintf(ret, cap, "/%s", name);
	return chats > 0;
}

bool
is_true(struct jtext v)
{
	return v.at != NULL && *v.at == 't';
}

long long
count_of(struct jtext v)
{
	const int64_t n = json_count(v);

	return MAX(n, 0);
}

long long
report_count(const struct attempt *a, const char *name)
{
	return count_of(report_member(a, name));
}

long long
report_length(const struct attempt *a, const char *name)
{
	struct jtext_iter	 it;
	struct jtext		 element;
	long long		 length = 0;

	jtext_iter_init(&it, report_member(a, name));
	while (jtext_iter_next(&it, NULL, &element))
		length++;
	return length;
}

const char *
text_of(struct jtext v, const char *absent, char ret[TEXT_MAX])
{
	SCOPED_TEXT char *text = NULL;

	if (jtext_type(v) == JTEXT_STRING)
		text = json_text_dup(v);
	(void)strlcpy(ret, text_or(text, absent), TEXT_MAX);
	text_clean(ret, strlen(ret));
	for (unsigned char *at = (unsigned char *)ret; *at != '\0'; at++)
		if (*at < ' ' || *at == 0x7f)
			*at = '?';
		else if (*at == 0xc2 && at[1] < 0xa0)
			at[0] = at[1] = '?';
	return ret;
}

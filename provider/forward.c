/*
 * forward.c - turns a gateway caller's request into the provider's request.
 *
 * The body, the query and the headers stay as they are.  The provider file
 * contributes the address, the key, and headers that the caller did not set.
 */
#include "provider/forward.h"

#include <sys/param.h>

#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "provider/parts.h"
#include "provider/protected_host.h"
#include "provider/unlisted_api.h"

enum { HEADER_MAX = 16 << 10, FOREGROUND_S = 900, PREFER_WAIT_S = 60,
    DAY_S = 86400 };

static int64_t
take_term(char **rest)
{
	const char *text = strsep(rest, ";");
	int64_t n = 0;

	if (text == NULL || num_parse_i64(text, 1, INT32_MAX, &n) != 0)
		return 0;
	return n;
}

struct forward_terms
forward_read_terms(const char *envelope)
{
	char word[128], *rest = word;
	struct forward_terms terms;

	(void)strlcpy(word, envelope, sizeof(word));
	word[strcspn(word, " \n")] = '\0';
	(void)strsep(&rest, ";");
	terms.max_output = take_term(&rest);
	terms.stored_tokens = take_term(&rest);
	return terms;
}

int
forward_parse(char *envelope, size_t len, struct forward *ret)
{
	char	*end = strstr(envelope, "\n\n"), *rest = envelope, *line;

	if (end == NULL)
		return PO_EINVAL;
	end[1] = '\0';
	line = strsep(&rest, "\n");
	ret->headers = rest;
	char *word = strsep(&line, " ");

	word[strcspn(word, ";")] = '\0';
	ret->price = word;
	ret->mode = ret->price[0];
	ret->price += ret->mode != '\0';
	ret->token = strsep(&line, " ");
	ret->origin = strsep(&line, " ");
	ret->method = strsep(&line, " ");
	ret->url = line;
	ret->body = end + 2;
	ret->rest_len = 0;
	ret->body_len = len - (size_t)(ret->body - envelope);
	return ret->url != NULL ? 0 : PO_EINVAL;
}

/*
 * A re-send is only safe if the first request had the idempotency key, so that
 * is never left out.  Nor is a key or an id that the provider requires.
 */
bool
forward_is_templated(const struct provider *p)
{
	return p->gateway.has_lookups || p->submit_rules.is_id_own ||
	    body_uses(&p->submit, PLACE_KEY) || (p->idem_ttl_s > 0 &&
	    (body_uses(&p->submit, PLACE_IDEM) ||
	    body_uses(&p->submit, PLACE_OWN)));
}

bool
forward_has_lookup(const struct provider *p)
{
	return provider_has_find(p) &&
	    (forward_is_templated(p) || !find_uses(p, PLACE_OWN));
}

/* A request in the background has an id before its response can get lost. */
bool
forward_needs_lookups(const struct provider *p)
{
	if (forward_is_templated(p) || !provider_can_serve(p))
		return false;
	if (provider_has_find(p))
		return !forward_has_lookup(p);
	return !p->is_sync && provider_is_awaited(p, "{}", 2);
}

bool
forward_is_listed(const struct provider *p, bool has_window)
{
	return provider_has_list(p) &&
	    (has_window || !provider_has_find(p) || forward_has_lookup(p));
}

/* A caller can make an asynchronous API wait for the generation. */
int
forward_timeout_s(const struct provider *p)
{
	int	 timeout_s = provider_submit_timeout_s(p);

	if (p->is_sync)
		return timeout_s;
	if (!provider_is_awaited(p, "{}", 2))
		return timeout_s + PREFER_WAIT_S;
	return MAX(timeout_s, FOREGROUND_S);
}

int
forward_object(const struct provider *p, const struct answer *a, char **ret)
{
	SCOPED_BUF struct buf clean = {};
	struct view view;

	*ret = NULL;
	if (a->status / 100 != 2 || (p->gateway.id.count == 0 && p->is_sync))
		return 0;

	const int rc = view_open(&view, a, &clean);

	if (rc != 0)
		return rc;
	if (p->gateway.id.count > 0)
		return selectors_text(&p->gateway.id, &view, ret);
	return selectors_text(&p->submit_rules.id, &view, ret);
}

static bool
has_name(const char *line, const char *name)
{
	size_t	 len = strlen(name);

	return strncasecmp(line, name, len) == 0 &&
	    (line[len] == ':' || line[len] == ';');
}

/* Appends a line, which it takes.  With wins it replaces those of its name. */
static int
set_header(char **list, const char *name, char *line, bool wins)
{
	size_t	 i, n = 0;

	if (line == NULL)
		return PO_ENOMEM;
	for (i = 0; list[i] != NULL; i++) {
		if (!has_name(list[i], name))
			list[n++] = list[i];
		else if (wins)
			mem_free(list[i]);
		else {
			mem_free(line);
			return 0;
		}
	}
	list[n] = line;
	list[n + 1] = NULL;
	return 0;
}

/* Whether a header has the API key, or the key that makes a re-send safe. */
static bool
is_required_header(const struct header *h, const struct scope *scope)
{
	if (template_uses(&h->value, PLACE_KEY))
		return true;
	if (scope->provider->idem_ttl_s <= 0 || scope->task->own_id == NULL)
		return false;
	return template_uses(&h->value, PLACE_IDEM) ||
	    template_uses(&h->value, PLACE_OWN);
}

static int
add_headers(char **list, const struct headers *from, bool with_optional,
    struct scope *scope)
{
	for (size_t i = 0; i < from->count; i++) {
		const struct header *h = &from->v[i];
		const bool is_required = is_required_header(h, scope);
		SCOPED_BUF struct buf line = { .max = HEADER_MAX };

		if (!is_required && !with_optional)
			continue;
		if (buf_printf(&line, "%s: ", h->name) != 0)
			return PO_ENOMEM;

		int rc = template_expand(&h->value, TEMPLATE_HEADER, scope,
		    &line);

		if (rc == PO_ENOENT && !is_required)
			continue;
		if (rc != 0)
			return rc;
		rc = set_header(list, h->name, buf_steal(&line, NULL),
		    is_required);
		if (rc != 0)
			return rc;
	}
	return 0;
}

static bool
headers_use_own(const struct headers *list)
{
	size_t	 i;

	for (i = 0; i < list->count; i++)
		if (template_uses(&list->v[i].value, PLACE_OWN))
			return true;
	return false;
}

static char *
copy_header(const struct forward *f, const char *line, size_t len,
    const struct scope *scope)
{
	const size_t mark = strlen(FORWARD_KEY_IN);

	if (forward_is_keyless(f) || strncmp(line, FORWARD_KEY_IN, mark) != 0 ||
	    !provider_is_unlisted(scope->provider))
		return mem_strndup(line, len);
	return mem_printf("%.*s%s", (int)(len - mark), line + mark,
	    scope->task->key);
}

static int
build_headers(const struct forward *f, bool is_paid, struct scope *scope,
    struct request *r)
{
	const struct provider *p = scope->provider;
	size_t count = 0;

	for (const char *at = f->headers; *at != '\0'; at++)
		count += *at == '\n';
	r->headers = mem_array(count + p->headers.count +
	    p->submit.headers.count + 2, sizeof(*r->headers));
	if (r->headers == NULL)
		return PO_ENOMEM;

	char **next = r->headers;

	for (const char *at = f->headers; *at != '\0'; next++) {
		const size_t len = strcspn(at, "\n");

		if ((*next = copy_header(f, at, len, scope)) == NULL)
			return PO_ENOMEM;
		at += len + 1;
	}
	if (forward_is_keyless(f))
		return 0;
	if (is_paid) {
		/* A list with our own id is there for look-ups. */
		const int rc = add_headers(r->headers, &p->submit.headers,
		    forward_is_templated(p) ||
		    !headers_use_own(&p->submit.headers), scope);

		if (rc != 0)
			return rc;
	}
	return add_headers(r->headers, &p->headers, true, scope);
}

bool
forward_is_plain_url(const char *url)
{
	const char *at = NULL, *end = url + strcspn(url, "?");

	for (at = url; *at != '\0'; at++)
		if ((unsigned char)*at <= ' ' || *at == '#' || (at < end &&
		    (*at == '\\' || strncmp(at, "..", 2) == 0 ||
		    strncmp(at, "/.", 2) == 0 || strncmp(at, "%25", 3) == 0 ||
		    strncmp(at, "%00", 3) == 0 ||
		    strncasecmp(at, "%2e", 3) == 0)))
			return false;
	return true;
}

bool
forward_is_upload(const char *url, const struct served_url *u)
{
	return u->what == SERVED_FREE && url[0] == '/' && u->base_len > 0 &&
	    strncmp(url + u->base_len, "/upload/v", 9) == 0;
}

bool
forward_is_keyless(const struct forward *f)
{
	return f->mode == FORWARD_KEYLESS || f->mode == FORWARD_UPLOAD;
}

bool
forward_is_free_host(const struct provider *p, const char *url)
{
	struct url_parts	 parts;

	return url_split(url, &parts) == 0 &&
	    host_list_has(&p->gateway.free_hosts, &parts);
}

static bool
read_url(const struct provider *p, const struct forward *f, bool is_paid,
    struct served_url *ret)
{
	if (!provider_is_unlisted(p))
		return provider_read_url(p, f->method, f->url, ret);
	*ret = (struct served_url){ .what = is_paid ? SERVED_SUBMIT :
	    SERVED_FREE };
	return f->url[0] == '/' && (forward_is_keyless(f) ||
	    forward_is_plain_url(f->url));
}

static bool
is_allowed_url(const struct provider *p, const struct forward *f, bool is_paid,
    const char *url)
{
	bool is_keyed = false;

	if (f->mode == FORWARD_UPLOAD)
		return !is_paid && p->gateway.uploads.count > 0 &&
		    provider_check_download(p, url, &is_keyed) == 0;
	if (provider_check_url(p, url, &is_keyed) != 0)
		return false;
	if (f->mode == FORWARD_KEYLESS)
		return forward_is_free_host(p, url);
	return is_keyed;
}

static int
build_url(const struct provider *p, const struct forward *f, bool is_paid,
    char **ret)
{
	struct served_url url;
	struct url_parts base;

	if (!read_url(p, f, is_paid, &url) ||
	    (url.what == SERVED_SUBMIT) != is_paid ||
	    url_split(p->base, &base) != 0)
		return PO_EINVAL;
	if (url.is_absolute)
		*ret = mem_strdup(f->url);
	else if (forward_is_upload(f->url, &url))
		*ret = mem_printf("%.*s%s", (int)(strrchr(p->base, '/') -
		    p->base), p->base, f->url + url.base_len);
	else if (strcmp(f->origin, "-") == 0 && f->url[0] == '/')
		/* The path may have another of gateway.versions. */
		*ret = mem_printf("%.*s%s", (int)url_origin_len(p->base),
		    p->base, f->url);
	else if (strcmp(f->origin, "-") == 0)
		*ret = mem_printf("%s%s", p->base, f->url + url.base_len);
	else if (url_origin_len(f->origin) == strlen(f->origin))
		*ret = mem_printf("%s%s%s", f->origin,
		    text_if(!provider_is_unlisted(p), base.rest),
		    f->url + url.base_len);
	else
		return PO_EINVAL;
	if (*ret == NULL)
		return PO_ENOMEM;
	return is_allowed_url(p, f, is_paid, *ret) ? 0 : PO_EINVAL;
}

/* Applies submit.body to the caller's JSON, whose member order is kept. */
static int
build_templated(const struct forward *f, struct scope *scope, struct request *r)
{
	struct task_context task = *scope->task;
	SCOPED_BUF struct buf clean = { .max = 6 * f->body_len + 64 };
	SCOPED(request_done) struct request own = {};

	if (jtext_clean(f->body, f->body_len, &clean) == 0)
		(void)provider_read_input(scope->provider, buf_text(&clean),
		    buf_left(&clean), &task.input, &task.input_len, NULL);
	mem_free(scope->error);
	if (task.input == scope->task->input && task.input != NULL &&
	    strstr(task.input, FORWARD_OMITTED) != NULL) {
		scope->error = mem_strdup("above 16 MiB the body must be valid "
		    "JSON, since the provider file builds this request");
		return PO_EINVAL;
	}

	int rc = provider_build_submit(scope->provider, &task, &own,
	    &scope->error);

	for (size_t i = 0; rc == 0 && own.headers[i] != NULL; i++)
		if (has_name(own.headers[i], "Content-Type"))
			rc = set_header(r->headers, "Content-Type",
			    mem_strdup(own.headers[i]), true);
	r->body = scope_take(&own.body);
	r->body_len = own.body_len;
	return rc;
}

static int
copy_body(const struct forward *f, struct request *r)
{
	r->rest_fd = f->rest_fd;
	r->rest_len = f->rest_len;
	if (f->body_len == 0)
		return 0;
	if ((r->body = mem_alloc(f->body_len + 1)) == NULL)
		return PO_ENOMEM;
	memcpy(r->body, f->body, f->body_len);
	r->body_len = f->body_len;
	return 0;
}

/* They are the first header, if the request is for a protected host. */
static const char *
take_references(struct forward *f)
{
	static const char	 mark[] = PROTECTED_HEADER ": ";
	const char		*line = f->headers;

	if (strncmp(line, mark, strlen(mark)) != 0)
		return NULL;
	f->headers = strchr(line, '\n') + 1;
	return line + strlen(mark);
}

static int
timeout_s_of(const struct provider *p, const struct forward *f, bool is_paid)
{
	if (is_paid)
		return forward_timeout_s(p);
	if (f->mode == FORWARD_UNLISTED || f->mode == FORWARD_UPLOAD)
		return DAY_S;
	return FOREGROUND_S;
}

/* The caller releases the request and the scope's error in any case. */
static int
fill_request(struct scope *scope, const struct forward *f, bool is_paid,
    struct request *r)
{
	const struct provider *p = scope->provider;
	struct forward rest = *f;
	const char *references = take_references(&rest);
	int rc = build_url(p, f, is_paid, &r->url);

	if (rc == PO_EINVAL)
		scope->error = mem_printf("%s: the provider file does not "
		    "allow %s %.200s", p->name, f->method, f->url);
	if (rc != 0)
		return rc;
	if ((r->method = mem_strdup(f->method)) == NULL)
		return PO_ENOMEM;
	if ((rc = build_headers(&rest, is_paid, scope, r)) != 0)
		return rc;
	if (references != NULL)
		rc = protected_host_restore(scope->task->key, references, r);
	if (rc == PO_EINVAL)
		scope->error = mem_printf("%s: the credentials of this request "
		    "are no longer stored", p->name);
	if (rc != 0)
		return rc;
	if (is_paid && forward_is_templated(p))
		return build_templated(f, scope, r);
	return copy_body(f, r);
}

static int
build(struct scope *scope, const struct forward *f, bool is_paid,
    struct request *ret, char **ret_error)
{
	const struct provider *p = scope->provider;
	struct request r = { .max_body = (size_t)p->submit.max_body,
	    .timeout_ms = (int64_t)timeout_s_of(p, f, is_paid) * 1000 };
	const int rc = fill_request(scope, f, is_paid, &r);

	if (rc < 0) {
		request_done(&r);
		*ret_error = scope->error;
		return rc == PO_ENOMEM ? rc : PO_EINVAL;
	}
	mem_free(scope->error);
	*ret_error = NULL;
	*ret = r;
	return 0;
}

int
forward_build_paid(const struct provider *p, const struct task_context *task,
    const struct forward *f, struct request *ret, char **ret_error)
{
	struct scope	 scope = { .provider = p, .task = task };

	return build(&scope, f, true, ret, ret_error);
}

int
forward_build_free(const struct provider *p, const struct task_context *task,
    const struct forward *f, struct request *ret, char **ret_error)
{
	struct scope	 scope = { .provider = p, .task = task };

	return build(&scope, f, false, ret, ret_error);
}

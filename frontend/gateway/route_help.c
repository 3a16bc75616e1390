/*
 * route_help.c - what the gateway says about its routes: lists, and 404 advice.
 */
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/gateway.h"

/*
 * The URL's path below a kind's base, or NULL; the caller frees.  A base
 * without a path would claim every bare URL.
 */
static char *
path_below(const struct gateway *g, const struct conf_kind *k, const char *url)
{
	const bool is_prefixed = conf_has_prefix(g->conf, k, url);
	SCOPED_TEXT char *bare = NULL;

	if (is_prefixed)
		bare = conf_bare_url(k, url, false);
	else
		bare = mem_strdup(url);
	if (bare == NULL)
		return NULL;

	const char *rest = provider_path(k->api, bare);

	if (rest == NULL || (!is_prefixed && rest == bare))
		return NULL;
	if (rest[0] != '/' || rest[1] == '\0')
		return NULL;
	return mem_strdup(rest);
}

/* The first kind of the one account that an unknown path can be meant for. */
static const struct conf_kind *
find_addressee(const struct gateway *g, const struct route_query *q)
{
	const struct conf_kind *best = NULL;
	int best_sign = -1;
	bool is_tied = false;

	for (size_t i = 0; i < g->conf->nkinds; i++) {
		if (g->served[i] == NULL)
			continue;

		const struct conf_kind *k = &g->conf->kinds[i];
		SCOPED_TEXT char *path = path_below(g, k, q->url);
		int sign;

		if (path == NULL)
			continue;
		if (conf_has_prefix(g->conf, k, q->url))
			sign = SIGN_VERSION + 1;
		else if (route_is_for_other(g, k->api, q->request))
			continue;
		else
			sign = (int)route_sign(g, k->api, q->request);
		if (sign > best_sign) {
			best = k;
			best_sign = sign;
			is_tied = false;
		} else if (best != NULL && sign == best_sign)
			is_tied |= k->account != best->account;
	}
	return is_tied ? NULL : best;
}

/* A list in payonce.conf replaces the provider file's, so it is repeated. */
static void
put_allowance(const struct gateway *g, const struct route_query *q,
    struct buf *out)
{
	const struct conf_kind *k = find_addressee(g, q);

	if (k == NULL)
		return;

	SCOPED_TEXT char *path = path_below(g, k, q->url);
	const struct desc_item *item = desc_find(
	    conf_find_provider(g->conf, k->provider)->desc, "gateway.free");

	if (path == NULL)
		return;
	(void)buf_printf(out, "If this request costs nothing, allow it in "
	    "payonce.conf: provider %s { gateway { free = {", k->provider);
	for (size_t i = 0; item != NULL && i < item->nvalues; i++)
		(void)buf_printf(out, "'%s', ", item->values[i]);
	(void)buf_printf(out, "'%s %.*s'} } } (write {id} for the id of an "
	    "object). ", gateway_method(q->request), (int)strcspn(path, "?'"),
	    path);
	(void)buf_puts(out, "If it is paid, add a provider that has this path "
	    "as its submit.url, and a kind for it; see provider.conf(5). ");
}

/* Whether the account of a kind has the path; ret is its route then. */
static bool
account_has_path(const struct gateway *g, const struct conf_kind *account,
    const struct route_query *q, struct route *ret)
{
	const struct conf_kind	*k = g->conf->kinds;

	for (; k < g->conf->kinds + g->conf->nkinds; k++)
		if (k->account == account && route_read(g, k, q, ret))
			return true;
	return false;
}

/*
 * The prefixes of the accounts that have the path, or with q NULL of all.  The
 * prefix of an ambiguous request is another account's bare path, so it is shown
 * without its version, which is not.
 */
static void
put_prefixes(const struct gateway *g, const struct route_query *q,
    struct buf *out)
{
	const struct conf_kind	*k = g->conf->kinds;
	const char		*comma = "";
	struct route		 r = { 0 };

	for (; k < g->conf->kinds + g->conf->nkinds; k++) {
		if (k->account != k ||
		    (q != NULL && !account_has_path(g, k, q, &r)))
			continue;
		(void)buf_printf(out, "%s/%s%s", comma, k->prefix,
		    text_if(!r.is_prefixed, conf_prefix_version(k)));
		comma = ", ";
	}
	if (comma[0] == '\0')
		(void)buf_puts(out, "none");
	route_done(&r);
}

void
routes_explain(const struct gateway *g, const struct route_query *q,
    enum route_result why, struct buf *out)
{
	if (why == ROUTE_NO_PATH) {
		put_allowance(g, q, out);
		(void)buf_puts(out, "This gateway serves " API_PREFIX
		    "v1/tasks, GET .../models, ");
		(void)routes_list(g, out);
		(void)buf_puts(out, ". A kind in payonce.conf adds the paths "
		    "of its provider. The accounts' prefixes are: ");
		put_prefixes(g, NULL, out);
		return;
	}
	if (why != ROUTE_NO_KIND) {
		if (why == ROUTE_AMBIGUOUS)
			(void)buf_puts(out, "Several accounts have this path");
		else
			(void)buf_puts(out, "The request's version header is "
			    "that of a vendor for which no kind has this path");
		(void)buf_puts(out, ", so nothing was sent. Put the account's "
		    "prefix in the base URL: ");
		put_prefixes(g, q, out);
		(void)buf_puts(out, q->model != NULL ? ". " : ".");
	}
	if (q->model != NULL)
		(void)buf_printf(out, "No kind takes the model %.200s at this "
		    "path%s. Add models = {'%.200s'} or a pattern to a kind in "
		    "payonce.conf.", q->model,
		    text_if(why == ROUTE_NO_KIND, ", so nothing was sent"),
		    q->model);
}

int
routes_list(const struct gateway *g, struct buf *out)
{
	struct task_context task = { .key = "-", .own_id = "-", .idem_key = "-",
	    .input = "{}", .input_len = 2 };
	int n = 0;

	for (size_t i = 0; i < g->conf->nkinds; i++) {
		const struct conf_kind *k = &g->conf->kinds[i];
		SCOPED_TEXT char *error = NULL;
		struct request request;

		task.model = text_or(k->model, "MODEL");
		if (g->served[i] == NULL || provider_build_submit(g->served[i],
		    &task, &request, &error) != 0)
			continue;

		const char *path = strchr(strstr(request.url, "://") + 3, '/');

		(void)buf_printf(out, "%sPOST %s", text_if(n++ > 0, ", "),
		    text_or(path, "/"));
		if (path != NULL && pass_find(g, k, path) != NULL)
			(void)buf_puts(out, " (passed on: each call is paid, "
			    "also one that is sent again)");
		request_done(&request);
	}
	return n;
}

/* Under a prefix, only the kinds of that account count. */
static bool
is_listed(const struct gateway *g, size_t kind, const char *url)
{
	const struct conf_kind	*k = g->conf->kinds;
	size_t			 i;

	for (i = 0; i < g->conf->nkinds; i++)
		if (conf_has_prefix(g->conf, &k[i], url) &&
		    !conf_has_prefix(g->conf, &k[kind], url))
			return false;
	return k[kind].model != NULL && g->served[kind] != NULL;
}

/* Several kinds may have one model, which is told once. */
static bool
is_told(const struct gateway *g, size_t kind, const char *url)
{
	const struct conf_kind	*k = g->conf->kinds;
	size_t			 i;

	for (i = 0; i < kind; i++)
		if (text_is_same(k[i].model, k[kind].model) &&
		    is_listed(g, i, url))
			return true;
	return false;
}

void
routes_put_models(const struct gateway *g, const char *url,
    struct evbuffer *out)
{
	SCOPED_BUF struct buf json = { .max = 64 << 20 };

	jout_object(&json, NULL);
	jout_string(&json, "object", "list");
	jout_bool(&json, "has_more", false);
	jout_array(&json, "data");
	for (size_t i = 0; i < g->conf->nkinds; i++) {
		if (!is_listed(g, i, url) || is_told(g, i, url))
			continue;
		jout_object(&json, NULL);
		jout_string(&json, "id", g->conf->kinds[i].model);
		jout_string(&json, "object", "model");
		jout_string(&json, "type", "model");
		jout_int(&json, "created", 0);
		jout_string(&json, "owned_by", "payonce");
		jout_end_object(&json);
	}
	jout_end_array(&json);
	jout_end_object(&json);
	if (buf_status(&json) == 0)
		(void)evbuffer_add_printf(out, "%s\n", buf_text(&json));
}

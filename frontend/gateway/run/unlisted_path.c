/*
 * unlisted_path.c - routes the requests of a run that no provider file lists.
 *
 * Such a request may cost anything, and goes out with the vendor's key.  So it
 * is open only to gateway.owner.
 */
#include <fnmatch.h>
#include <string.h>

#include "common/mem.h"
#include "frontend/gateway/call.h"
#include "provider/auth_token.h"
#include "provider/forward.h"
#include "provider/protected_host.h"
#include "provider/unlisted_api.h"

bool
run_is_owned(const struct gateway *g, const struct run_call *r,
    const char *client)
{
	return r->name[0] != '\0' && text_is_same(client,
	    g->conf->gateway.owner);
}

bool
unlisted_path_is_trace(const char *url)
{
	return url != NULL && fnmatch("*/traces/ingest", url, 0) == 0 &&
	    strstr(url, "/" PROTECTED_PREFIX) == NULL;
}

static bool
begins_with_version(const char *path)
{
	return strncmp(path, "/v", 2) == 0 && path[2] >= '0' && path[2] <= '9';
}

/*
 * A path that names a version of its own lies beside the base's version.  So
 * do Google's uploads and downloads.
 */
char *
unlisted_path_bare_url(const struct conf_kind *k, const char *url)
{
	const char	*rest = url + 1 + strcspn(url + 1, "/?");
	const char	*base = provider_base(k->api);
	const char	*path = provider_path(k->api, rest);
	const size_t	 version = strlen(conf_prefix_version(k));
	const char	*own = rest;

	if (strncmp(own, "/upload/", 8) == 0 ||
	    strncmp(own, "/download/", 10) == 0)
		own = strchr(own + 1, '/');
	if (version == 0 || !begins_with_version(own) ||
	    (path != NULL && *path == '/'))
		return conf_bare_url(k, url, false);
	base += url_origin_len(base);
	return mem_printf("%.*s%s", (int)(strlen(base) - version), base, rest);
}

const struct conf_kind *
unlisted_path_kind(const struct call *c)
{
	const struct conf	*conf = c->gateway->conf;
	const struct conf_kind	*k = conf->kinds, *end = k + conf->nkinds;

	while (k < end && !(provider_is_unlisted(k->api) &&
	    conf_has_prefix(conf, k, c->url)))
		k++;
	return k < end ? k : NULL;
}

/* A large body is in a file, and so this buffer is empty. */
static bool
asks_for_token(const struct call *c)
{
	struct evbuffer	*in = evhttp_request_get_input_buffer(
			    c->caller.request);
	const char	*body;

	return provider_is_protected(c->route.provider) &&
	    (body = (const char *)evbuffer_pullup(in, -1)) != NULL &&
	    auth_token_is_request(body, evbuffer_get_length(in));
}

bool
unlisted_path_route(struct call *c)
{
	const struct conf_kind	*k = unlisted_path_kind(c);
	char			*bare;

	if (k == NULL || !run_is_owned(c->gateway, &c->run, c->client) ||
	    text_valid_len(c->url, strlen(c->url)) != strlen(c->url) ||
	    (!forward_is_plain_url(c->url) && !c->ticket.has_bytes &&
	    !forward_is_free_host(k->api, c->preloaded.origin)))
		return false;
	/* The preload sends the whole path that the program has named. */
	if (c->preloaded.origin[0] == '\0')
		bare = unlisted_path_bare_url(k, c->url);
	else
		bare = mem_strdup(strchrnul(c->url + 1, '/'));
	if (bare == NULL)
		return false;
	route_done(&c->route);
	c->route = (struct route){ .kind = k, .provider = k->api, .bare = bare,
	    .is_prefixed = true, .is_unlisted = true };
	if (unlisted_api_classify(k->api, gateway_method(c->caller.request),
	    bare) == UNLISTED_LIVE || asks_for_token(c))
		c->route.url.what = SERVED_FREE;
	else
		c->route.url.what = SERVED_SUBMIT;
	return true;
}

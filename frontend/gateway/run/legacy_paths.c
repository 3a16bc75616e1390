/*
 * legacy_paths.c - the listed paths that were unlisted in an earlier release.
 *
 * A run may have recorded such a call under another URL and kind, and --price
 * and --pass still apply to it.
 */
#include <fnmatch.h>
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "provider/price/pricing.h"

static bool
has_path(const struct call *c, const char *url)
{
	return provider_read_url(c->route.provider, "POST", url,
	    &(struct served_url){ 0 });
}

/* OpenAI's SDK got /openai/v1, also if the base URL had another ending. */
static char *
former_openai_url(const struct call *c)
{
	const struct route *r = &c->route;
	const char *path = provider_path(r->provider, r->bare);

	if (path == NULL)
		return NULL;

	SCOPED_TEXT char *url = mem_printf("/openai/v1%s", path);

	if (url == NULL)
		return NULL;

	SCOPED_TEXT char *bare = unlisted_path_bare_url(r->kind, url);

	if (bare == NULL || text_is_same(bare, r->bare) || has_path(c, bare))
		return NULL;
	return scope_take(&bare);
}

static char *
former_gemini_url(const struct call *c)
{
	const struct route	*r = &c->route;
	const char		*base = provider_base(r->provider);

	base += url_origin_len(base);
	if (strncmp(r->bare + r->url.base_len, "/upload/v1/", 11) == 0)
		return unlisted_path_bare_url(r->kind, c->url);
	if (strncmp(r->bare, base, strlen(base)) == 0)
		return NULL;
	return mem_strdup(r->bare);
}

/* A copy of Kling's file has its price list, but may have another key. */
static bool
is_kling(const struct provider *p)
{
	return strcmp(provider_secret_name(p), "kling") == 0 ||
	    slice_is(provider_vendor(p), "kling");
}

/* Of ElevenLabs' further paths, only those for one voice were listed. */
static bool
is_elevenlabs_sound(const struct route *r)
{
	return r->url.is_further &&
	    strcmp(provider_secret_name(r->provider), "elevenlabs") == 0 &&
	    strstr(r->bare, "/text-to-speech/") == NULL;
}

bool
legacy_paths_is_poll(const struct call *c)
{
	return c->route.url.what == SERVED_POLL && is_kling(c->route.provider);
}

char *
legacy_paths_url(const struct call *c)
{
	const struct route	*r = &c->route;
	const char		*name = r->kind->provider;
	const char		*vendor = provider_secret_name(r->provider);
	char			*url = NULL;

	if (!r->is_prefixed || !run_is_owned(c->gateway, &c->run, c->client) ||
	    evhttp_request_get_command(c->caller.request) != EVHTTP_REQ_POST)
		return NULL;
	if (strcmp(vendor, "openai") == 0 &&
	    strcmp(conf_prefix_version(r->kind), "/v1") != 0)
		url = former_openai_url(c);
	if (url != NULL || r->is_unlisted)
		return url;
	if (strcmp(vendor, "gemini") == 0)
		return former_gemini_url(c);
	if (is_kling(r->provider) || is_elevenlabs_sound(r))
		return mem_strdup(r->bare);
	if (fnmatch("@(openai_@(compact|decisions)|together_text|"
	    "azure_openai_compact|@(ark|openrouter|xai)_image)", name,
	    FNM_EXTMATCH) == 0)
		return mem_strdup(r->bare);
	if (r->url.is_further &&
	    (strcmp(vendor, "runway") == 0 || strcmp(vendor, "luma") == 0))
		return mem_strdup(r->bare);
	return NULL;
}

bool
legacy_paths_unlist(struct call *c)
{
	if (c->route.is_unlisted || !unlisted_path_route(c))
		return c->route.is_unlisted;
	c->paid.is_async = false;
	return order_name_path(&c->order, &c->route) == 0;
}

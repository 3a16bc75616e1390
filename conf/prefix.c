/*
 * prefix.c - the accounts at the vendors, and their prefixes at the gateway.
 *
 * An account is a key together with a base URL.  A request under its prefix is
 * rewritten to the bare URL, which is what fingerprints and envelopes hold.
 */
#include <string.h>

#include "common/mem.h"
#include "conf/conf.h"
#include "conf/parse.h"
#include "provider/identity.h"

/* One base may lie below the other, as Azure's /openai/v1 does. */
static bool
is_same_account(const struct provider *a, const struct provider *b)
{
	const char	*x = provider_base(a), *y = provider_base(b);
	const size_t	 len = strnlen(x, strlen(y));

	return strcmp(provider_secret_name(a), provider_secret_name(b)) == 0 &&
	    strncmp(x, y, len) == 0 && strchr("/", x[len]) != NULL &&
	    strchr("/", y[len]) != NULL;
}

/*
 * The key file names the account.  Where a key serves several, as for fal and
 * fal_direct, those other than its own provider's take their provider's name.
 */
static const char *
name_account(const struct conf *conf, const struct conf_kind *first)
{
	const char			*key = provider_secret_name(first->api);
	const struct conf_provider	*own = conf_find_provider(conf, key);
	const struct conf_kind		*k;

	if (own != NULL && own->provider != NULL &&
	    is_same_account(own->provider, first->api))
		return key;
	for (k = conf->kinds; k < conf->kinds + conf->nkinds; k++)
		if (k->api != NULL && k->account != first &&
		    strcmp(provider_secret_name(k->api), key) == 0)
			return first->provider;
	return key;
}

void
prefix_assign(struct conf *conf)
{
	struct conf_kind		*k, *end = conf->kinds + conf->nkinds;
	const struct conf_provider	*p;
	const struct conf_kind		*first;

	for (k = conf->kinds; k < end; k++) {
		if (k->provider == NULL || (p = conf_find_provider(conf,
		    k->provider)) == NULL || (k->api = p->provider) == NULL)
			continue;
		for (first = conf->kinds; first->api == NULL ||
		    !is_same_account(first->api, k->api); first++)
			;
		k->account = first == k ? k : first->account;
	}
	for (k = conf->kinds; k < end; k++)
		if (k->api != NULL)
			k->prefix = name_account(conf, k->account);
}

static bool
is_name(const char *url, size_t len, const char *name)
{
	return strlen(name) == len && strncmp(url + 1, name, len) == 0;
}

bool
conf_has_prefix(const struct conf *conf, const struct conf_kind *kind,
    const char *url)
{
	const struct conf_kind	*k;
	size_t			 len;

	if (url[0] != '/' || kind->api == NULL)
		return false;
	len = strcspn(url + 1, "/?");
	for (k = conf->kinds; k < conf->kinds + conf->nkinds; k++)
		if (k->account == kind->account && (is_name(url, len,
		    k->prefix) || is_name(url, len, k->provider)))
			return true;
	return false;
}

static const char *
base_path(const struct conf_kind *k)
{
	return provider_base(k->api) + url_origin_len(provider_base(k->api));
}

/* SDKs differ in how much of the base path they append to a base URL. */
char *
conf_bare_url(const struct conf_kind *k, const char *url, bool is_absolute)
{
	const char	*rest = url + 1 + strcspn(url + 1, "/?");
	const char	*tail = base_path(k);
	const char	*path = provider_path(k->api, rest);
	const size_t	 version = strlen(conf_prefix_version(k));

	/* The whole base path, perhaps with another version. */
	if (!is_absolute && path != NULL && *path == '/')
		return mem_strdup(rest);
	/* Only another version, as Google's SDK appends to a proxy's path. */
	if (!is_absolute && *rest == '/' && version > 0 &&
	    provider_is_version(k->api, rest + 1, strcspn(rest + 1, "/?")))
		return mem_printf("%.*s%s", (int)(strlen(tail) - version), tail,
		    rest);
	while (*tail != '\0' && (strncmp(rest, tail, strlen(tail)) != 0 ||
	    strchr("/?", rest[strlen(tail)]) == NULL))
		tail = strchrnul(tail + 1, '/');
	rest += strlen(tail);
	if (is_absolute)
		return mem_printf("%s%s", provider_client_base(k->api), rest);
	return mem_printf("%s%s", base_path(k), rest);
}

const char *
conf_prefix_version(const struct conf_kind *k)
{
	const char	*last = strrchr(base_path(k), '/');

	if (last == NULL || last[1] != 'v' || last[2] < '0' || last[2] > '9')
		return "";
	return last;
}

/*
 * proxy.c - matches URLs against no_proxy.
 *
 * libcurl could do that, but peer.c must know whether a connection is direct.
 */
#include "transfer/proxy.h"

#include <arpa/inet.h>

#include <string.h>

#include <curl/curl.h>

#include "common/choice.h"
#include "common/num.h"
#include "common/scope.h"
#include "provider/provider.h"

enum { NAME_LEN = 300 };

/* Returns the length of the address, or 0 if it is none. */
static size_t
read_address(const char *text, uint8_t ret[16])
{
	char	 bare[NAME_LEN];

	(void)strlcpy(bare, text + (text[0] == '['), sizeof(bare));
	bare[strcspn(bare, "]/")] = '\0';
	if (inet_pton(AF_INET, bare, ret) == 1)
		return 4;
	if (inet_pton(AF_INET6, bare, ret) == 1)
		return 16;
	return 0;
}

static bool
is_in_network(const char *network, const char *host)
{
	const char	*slash = strchr(network, '/');
	uint8_t		 a[16], b[16];
	const size_t	 len = read_address(network, a);
	uint64_t	 bits = 8 * len;

	if (len == 0 || read_address(host, b) != len ||
	    (slash != NULL && num_parse_u64(slash + 1, 8 * len, &bits) != 0))
		return false;
	for (size_t i = 0; i < bits; i++)
		if (((a[i / 8] ^ b[i / 8]) & 0x80 >> i % 8) != 0)
			return false;
	return true;
}

static bool
is_in_domain(const char *domain, const char *host)
{
	size_t	 len, extra;
	uint8_t	 address[16];

	domain += strspn(domain, "*.");
	len = strlen(domain);
	if (len == 0 || strlen(host) < len || read_address(host, address) > 0)
		return false;
	extra = strlen(host) - len;
	return strcasecmp(host + extra, domain) == 0 &&
	    (extra == 0 || host[extra - 1] == '.');
}

static bool
covers(const char *entry, const char *host, const char *port)
{
	char	 name[NAME_LEN], *colon;

	if (strlcpy(name, entry, sizeof(name)) >= sizeof(name))
		return false;
	/* An IPv6 address has a port only behind brackets. */
	if ((colon = strrchr(name, ':')) != NULL &&
	    (colon == strchr(name, ':') || colon[-1] == ']')) {
		if (strcmp(colon + 1, port) != 0)
			return false;
		*colon = '\0';
	}
	return strcmp(name, "*") == 0 || is_in_network(name, host) ||
	    is_in_domain(name, host);
}

static void
free_curl_text(char **text)
{
	curl_free(*text);
}

static void
free_curl_url(CURLU **url)
{
	curl_url_cleanup(*url);
}

bool
proxy_is_bypassed(const char *entry, const char *url)
{
	const char *rest = strstr(entry, "://");

	if (rest != NULL) {
		rest += strlen("://");
		if (strncasecmp(entry, url, (size_t)(rest - entry)) != 0)
			return false;
		entry = text_filled_or(rest, "*");
	}

	SCOPED(free_curl_url) CURLU *parts = curl_url();
	SCOPED(free_curl_text) char *host = NULL;
	SCOPED(free_curl_text) char *port = NULL;

	if (parts == NULL ||
	    curl_url_set(parts, CURLUPART_URL, url, 0) != CURLUE_OK)
		return false;
	if (curl_url_get(parts, CURLUPART_HOST, &host, 0) != CURLUE_OK)
		return false;
	if (curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) !=
	    CURLUE_OK)
		return false;
	return covers(entry, host, port);
}

const char *
proxy_for(const struct provider *p, const char *url)
{
	const char	*entry;

	if (provider_proxy(p) == NULL)
		return NULL;
	for (size_t i = 0; (entry = provider_no_proxy(p, i)) != NULL; i++)
		if (proxy_is_bypassed(entry, url))
			return NULL;
	return provider_proxy(p);
}

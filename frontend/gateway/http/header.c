/*
 * header.c - which HTTP headers pass through the gateway.
 */
#include <string.h>
#include <strings.h>

#include "common/num.h"
#include "frontend/gateway/gateway.h"

static const char *const key_headers[] = { "x-payonce-key", "Authorization",
    "x-api-key", "api-key", "xi-api-key", "x-goog-api-key", "x-key", NULL };

static bool
is_among(const char *const *names, const char *name, size_t len)
{
	for (; *names != NULL; names++)
		if (strlen(*names) == len &&
		    strncasecmp(*names, name, len) == 0)
			return true;
	return false;
}

const char *
gateway_method_name(enum evhttp_cmd_type method)
{
	static const char *const names[] = { "GET", "POST", "HEAD", "PUT",
	    "DELETE", "OPTIONS", "TRACE", "CONNECT", "PATCH" };

	return names[ffs((int)method) - 1];
}

const char *
gateway_method(struct evhttp_request *request)
{
	return gateway_method_name(evhttp_request_get_command(request));
}

const char *
header_find(struct evhttp_request *request, const char *name)
{
	return evhttp_find_header(evhttp_request_get_input_headers(request),
	    name);
}

const char *
header_encoding(struct evhttp_request *request)
{
	const char	*value = header_find(request, "Content-Encoding");

	if (value == NULL || value[0] == '\0' ||
	    strcasecmp(value, "identity") == 0)
		return NULL;
	return value;
}

const char *
header_key(struct evhttp_request *request)
{
	for (const char *const *name = key_headers; *name != NULL; name++) {
		const char *key = header_find(request, *name);

		if (key != NULL)
			return key;
	}
	return NULL;
}

/* The SDKs of OpenAI, Anthropic and Groq count retries, and AWS's attempts. */
int64_t
header_try(struct evhttp_request *request)
{
	const char	*count = header_find(request,
			    "x-stainless-retry-count");
	const char	*aws = header_find(request, "amz-sdk-request");

	if (count != NULL)
		return num_take(&count) % INT32_MAX + 1;
	if (aws == NULL || (aws = strstr(aws, "attempt=")) == NULL)
		return 0;
	aws += strlen("attempt=");
	return num_take(&aws);
}

bool
header_is_key(const char *name)
{
	return is_among(key_headers, name, strlen(name));
}

bool
header_is_hop(const char *name, size_t len)
{
	static const char *const names[] = { "Connection", "Expect", "Host",
	    "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization",
	    "Proxy-Connection", "TE", "Trailer", "Transfer-Encoding", "Upgrade",
	    NULL };

	return is_among(names, name, len) ||
	    (len > 10 && strncasecmp(name, "x-payonce-", 10) == 0);
}

static bool
is_connection_option(struct evhttp_request *request, const char *name)
{
	const char	*at = header_find(request, "Connection");
	size_t		 len;

	for (; at != NULL && *at != '\0'; at += len + strspn(at + len, ", ")) {
		len = strcspn(at, ", ");
		if (len == strlen(name) && strncasecmp(at, name, len) == 0)
			return true;
	}
	return false;
}

/*
 * All clients share one account at the provider, where their Idempotency-Keys
 * could collide.  A method override would defeat the list of free requests.
 * The parts of an AWS signature belong to the caller's key.
 */
bool
header_is_forwarded(struct evhttp_request *request, const char *name)
{
	static const char *const names[] = { "Accept-Encoding",
	    "Content-Encoding", "Idempotency-Key", "X-HTTP-Method",
	    "X-HTTP-Method-Override", "X-Method-Override", TARGET_HEADER,
	    "X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Region-Set",
	    "X-Amz-Security-Token", NULL };
	size_t	 len = strlen(name);

	return len > 0 && strpbrk(name, " \t;") == NULL &&
	    !header_is_hop(name, len) && !is_among(names, name, len) &&
	    !header_is_key(name) && !is_connection_option(request, name);
}

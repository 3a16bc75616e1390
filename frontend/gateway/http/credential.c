/*
 * credential.c - finds a request's key, without what changes between retries.
 *
 * AWS's SDKs sign each try anew.  The signature is not verified: the access key
 * id takes the place of the API key.
 */
#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/gateway.h"

char *
url_take_parameter(char *url, const char *name)
{
	const size_t	 name_len = strlen(name);
	char		*at = strchr(url, '?'), *value = NULL;
	size_t		 len;

	while (at != NULL && *at != '\0') {
		len = 1 + strcspn(at + 1, "&");
		if (strncmp(at + 1, name, name_len) != 0 ||
		    at[1 + name_len] != '=') {
			at += len;
			continue;
		}
		if (value == NULL)
			value = codec_decode_percent(at + name_len + 2,
			    len - name_len - 2, NULL);
		if (at[len] == '\0')
			*at = '\0';
		else
			memmove(at + 1, at + len + 1, strlen(at + len));
	}
	return value;
}

/* "ID/20270131/us-east-1/bedrock/aws4_request"; a client key may have a "/". */
static char *
access_key_id(const char *scope)
{
	const char	*at = scope, *end = scope + strcspn(scope, ", ");

	while (at < end && (at[0] != '/' ||
	    strspn(at + 1, "0123456789") != 8 || at[9] != '/'))
		at++;
	return mem_strndup(scope, (size_t)(at - scope));
}

char *
credential_take(struct evhttp_request *request, char *url)
{
	static const char *const presigned[] = { "X-Amz-Algorithm",
	    "X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Expires",
	    "X-Amz-Region-Set", "X-Amz-Security-Token", "X-Amz-Signature",
	    "X-Amz-SignedHeaders" };
	const char *header = header_key(request);
	SCOPED_TEXT char *google = url_take_parameter(url, "key");
	SCOPED_TEXT char *aws = url_take_parameter(url, "X-Amz-Credential");

	for (size_t i = 0; i < countof(presigned); i++)
		mem_free(url_take_parameter(url, presigned[i]));
	if (header == NULL && aws != NULL)
		return access_key_id(aws);
	if (header == NULL)
		return mem_strdup(text_or_empty(google));

	const char *scope = strstr(header, "Credential=");

	if (strncasecmp(header, "AWS4-", 5) == 0 && scope != NULL)
		return access_key_id(scope + strlen("Credential="));
	return mem_strdup(header);
}

/*
 * protected_host.c - takes the credentials out of a request for a protected
 * host, before anything of it is stored; see provider/protected_host.h.
 */
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/protected_host.h"

#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/run/adopted_key.h"
#include "provider/auth_token.h"

enum { NAME_MAX_LEN = 256 };

void
protected_host_strip(struct call *c)
{
	struct evkeyvalq	*all = evhttp_request_get_input_headers(
				    c->caller.request);
	const char		*at = header_find(c->caller.request,
				    PROTECTED_HEADER);
	char			 name[NAME_MAX_LEN];

	for (; at != NULL && *at != '\0'; at += strspn(at, " ")) {
		(void)snprintf(name, sizeof(name), "%.*s",
		    (int)strcspn(at, "= "), at);
		at += strcspn(at, " ");
		if (name[0] == '?')
			mem_free(url_take_parameter(c->url, name + 1));
		else if (!header_is_hop(name, strlen(name)))
			while (evhttp_remove_header(all, name) == 0)
				continue;
	}
}

/*
 * `payonce run` examines the credentials.  A request without any is admitted by
 * the client key itself.
 */
bool
protected_host_leaks(const struct call *c)
{
	struct evhttp_request	*request = c->caller.request;
	struct evbuffer		*body = evhttp_request_get_input_buffer(
				    request);
	const char		*key = header_key(request);

	if (!protected_host_is_name(c->url + 1) || key == NULL ||
	    c->key_kind != NULL || adopted_key_is_replay(c->gateway, &c->run))
		return false;
	return evbuffer_search(body, key, strlen(key), NULL).pos >= 0;
}

bool
protected_host_pretend(struct call *c)
{
	if (!provider_is_protected(c->route.provider) ||
	    evhttp_request_get_command(c->caller.request) != EVHTTP_REQ_POST)
		return false;

	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return false;
	(void)evbuffer_add_printf(out, "%s", AUTH_TOKEN_PLACEHOLDER);
	caller_send_json(&c->caller, 200, out);
	return true;
}

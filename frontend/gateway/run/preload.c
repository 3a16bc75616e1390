/*
 * preload.c - reads the headers of a diverted request; see preload.h.
 */
#include <stdcountof.h>
#include <string.h>

#include <event2/keyvalq_struct.h>

#include "common/choice.h"
#include "common/mem.h"
#include "frontend/gateway/call.h"

#define VENDOR_LETTERS \
	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

enum { VENDOR_MAX = 64, MESSAGE_MAX = 4 * ORIGIN_MAX };

static void
remove_headers(struct evhttp_request *request)
{
	struct evkeyvalq	*all = evhttp_request_get_input_headers(
				    request);

	while (evhttp_remove_header(all, PRELOAD_HEADER) == 0 ||
	    evhttp_remove_header(all, PRELOAD_ORIGIN) == 0)
		continue;
}

bool
preload_is_origin(const char *text)
{
	const size_t	 len = strlen(text_or_empty(text));

	return len > 0 && len < ORIGIN_MAX && url_origin_len(text) == len &&
	    strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789:/._-[]") == len;
}

/* The runtime of a caller that would have the preload, or NULL. */
static const char *
find_runtime(struct evhttp_request *request)
{
	static const char *const marks[][2] = { { "python", "Python" },
	    { "bun/", "Bun" }, { "node", "Node.js" }, { "undici", "Node.js" },
	    { "axios/", "Node.js" }, { "/js ", "Node.js" } };
	const char		*agent = header_find(request, "User-Agent");

	for (size_t i = 0; agent != NULL && i < countof(marks); i++)
		if (strcasestr(agent, marks[i][0]) != NULL)
			return marks[i][1];
	return NULL;
}

bool
preload_refuse(struct gateway *g, struct evhttp_request *request,
    const struct run_call *run, const char *url)
{
	const char	*as = header_find(request, PRELOAD_HEADER);
	const char	*origin = header_find(request, PRELOAD_ORIGIN);
	char		 vendor[VENDOR_MAX], text[MESSAGE_MAX];

	if (url[0] != '/' || !preload_is_origin(origin))
		return false;
	(void)snprintf(vendor, sizeof(vendor), "%.*s",
	    (int)strspn(url + 1, VENDOR_LETTERS), url + 1);
	if (text_is_same(as, "not_mocked")) {
		(void)snprintf(text, sizeof(text), "This sandbox has no kind "
		    "for %s, so nothing was sent. `payonce run` has the next "
		    "step on its standard error.", origin);
		count_request(g, run, "", "not_mocked",
		    strcmp(vendor, "-") != 0 ? vendor : origin);
	} else if (text_is_same(as, "unknown_host")) {
		(void)snprintf(text, sizeof(text), "payonce could neither "
		    "count nor replay this call, because it does not know %s. "
		    "Nothing was sent. `payonce run` has the next step on its "
		    "standard error.", origin);
		count_request(g, run, "", "unknown_host", origin);
	} else if (text_is_same(as, "second_key")) {
		(void)snprintf(text, sizeof(text), "payonce could neither "
		    "count nor replay this call, because it does not have the "
		    "run's one API key for %s. Nothing was sent. Use that key, "
		    "or give `payonce run` --keep %s to let it through.",
		    vendor, vendor);
		count_request(g, run, "", "second_key", vendor);
	} else
		return false;
	answer_send_error(request, HTTP_PARKED, as, text);
	return true;
}

/*
 * The mock stands for all hosts of an account, so the origin is not passed on.
 * A sandbox has no unlisted paths.  It serves only those requests for a free
 * host that gateway.free lists by their whole URL.
 */
static bool
begin_mocked(struct call *c, bool is_for_free_host)
{
	struct evhttp_request	*request = c->caller.request;

	if (!is_for_free_host) {
		(void)evhttp_remove_header(evhttp_request_get_input_headers(
		    request), PRELOAD_ORIGIN);
		return true;
	}

	char *url = mem_printf("%s%s", c->preloaded.origin,
	    c->url[0] == '/' ? strchrnul(c->url + 1, '/') : "");

	if (url == NULL) {
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
		return false;
	}
	mem_free(c->url);
	c->url = url;
	remove_headers(request);
	return true;
}

bool
preload_begin(struct call *c)
{
	struct evhttp_request	*request = c->caller.request;
	struct preload		*p = &c->preloaded;
	const char		*as = header_find(request, PRELOAD_HEADER);
	const char		*origin = header_find(request, PRELOAD_ORIGIN);
	const char		*runtime;
	const bool		 is_owned = run_is_owned(c->gateway, &c->run,
				    c->client);

	if (as == NULL && is_owned &&
	    evhttp_request_get_command(request) == EVHTTP_REQ_POST &&
	    (runtime = find_runtime(request)) != NULL)
		count_request(c->gateway, &c->run, c->client, "without_preload",
		    runtime);
	if (as == NULL || !is_owned || strcmp(as, "loaded") == 0) {
		remove_headers(request);
		return true;
	}
	if (!preload_is_origin(origin)) {
		caller_fail(&c->caller, 400, "bad_input", PRELOAD_ORIGIN
		    " must be a scheme and a host.");
		return false;
	}
	(void)strlcpy(p->origin, origin, sizeof(p->origin));
	if (c->gateway->conf->mock_port != 0)
		return begin_mocked(c, strcmp(as, "keyless") == 0);
	if (protected_host_leaks(c))
		as = "misplaced";
	protected_host_strip(c);
	p->has_vendor_key = strcmp(as, "vendor") == 0;
	if (p->has_vendor_key || strcmp(as, "payonce") == 0 ||
	    strcmp(as, "keyless") == 0)
		return true;
	caller_watch(&c->caller);
	if (strcmp(as, "misplaced") == 0)
		caller_fail(&c->caller, 401, "misplaced_key", "This is "
		    "payonce's key, and it stands for no single account at the "
		    "address that the request names, so nothing was sent. Set "
		    "the key's base URL variable to that address, or give "
		    "`payonce run` the option --keep VARIABLE.");
	else if (strcmp(as, "withheld") == 0)
		caller_fail(&c->caller, HTTP_PARKED, "not_recorded", "This run "
		    "has no response from that address, and --replay-only "
		    "sends nothing to a vendor.");
	else if (strcmp(as, "unadopted") == 0)
		caller_fail(&c->caller, HTTP_PARKED, "not_adopted", "`payonce "
		    "run` has not adopted this key, so nothing was sent. It "
		    "says why on its standard error.");
	else if (strcmp(as, "saved") == 0) {
		c->type = CALL_FREE;
		c->run.step = RUN_DOWNLOAD;
		call_move(c, CALL_ADMIT);
	} else
		caller_fail(&c->caller, 400, "bad_input", PRELOAD_HEADER
		    " has an unknown value.");
	return false;
}

char *
preload_base(const struct call *c)
{
	const char	*base = provider_base(c->route.provider);

	return mem_printf("%s%s", c->preloaded.origin,
	    base + url_origin_len(base));
}

/*
 * request.c - authenticates a request, and makes a call of it.
 */
#include <string.h>

#include "conf/runs.h"
#include "common/choice.h"
#include "common/mem.h"
#include "provider/forward.h"
#include "provider/protected_host.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/run/adopted_key.h"

/* The body of a passed call is read only to choose among accounts. */
static bool
is_passed(const struct gateway *g, struct evhttp_request *request,
    struct spool *spool, struct route *ret)
{
	struct route_query q = { .request = request,
	    .url = evhttp_request_get_uri(request) };
	struct order order = { .spool = spool };

	if (g->conf->gateway.npass == 0)
		return false;

	enum route_result found = route_find(g, &q, ret);

	if (found == ROUTE_AMBIGUOUS && order_read(&order, request, ret) == 0) {
		q.model = order.model;
		found = route_find(g, &q, ret);
	}
	order_done(&order);
	return found == ROUTE_FOUND && ret->pass != NULL;
}

/* What our own URLs begin with; nothing for a client that names its target. */
static char *
origin_of(const struct call *c)
{
	const char	*host = header_find(c->caller.request, "Host");
	const char	*public_url = c->gateway->conf->gateway.public_url;
	const bool	 is_tls = text_is_same(header_find(c->caller.request,
			    "X-Forwarded-Proto"), "https");

	if (c->url[0] != '/')
		return mem_strdup("");
	if (public_url != NULL)
		return mem_strdup(public_url);
	if (host == NULL)
		host = c->gateway->service->listen;
	return mem_printf("http%s://%.*s", text_if(is_tls, "s"),
	    (int)text_valid_len(host, strlen(host)), host);
}

/* Reads where the request was meant to go; false if it needs no route. */
static bool
begin_diverted(struct call *c)
{
	if (ticket_link_is_valid(c->gateway, &c->run, c->url))
		return ticket_link_begin(c);
	return preload_begin(c);
}

static void
refuse_customer(struct call *c)
{
	char	 text[3 * CLIENT_MAX + 256];

	(void)snprintf(text, sizeof(text), "This client is tied to another "
	    "customer. To unbind it, remove any `customer` from its section in "
	    "payonce.conf, and get a new key: `payonce gateway --remove %s; "
	    "payonce gateway --add %s; payonce reload`.", c->client, c->client);
	caller_fail(&c->caller, 403, "forbidden", text);
}

static void
begin(struct call *c)
{
	const char	*named = header_find(c->caller.request,
			    "x-payonce-customer");

	google_upload_take_type(c);
	if ((c->origin = origin_of(c)) == NULL)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else if (named != NULL && c->rights != NULL &&
	    c->rights->customer != NULL &&
	    strcmp(named, c->rights->customer) != 0)
		refuse_customer(c);
	else if (!run_begin(c) && begin_diverted(c))
		request_body_begin(c);
}

/* Who has sent a request. */
struct sender {
	char			 client[CLIENT_MAX];
	const struct conf_kind	*key_kind;	/* these two: see struct call */
	const struct vendor_key	*vendor_key;
	char			*url;		/* without its credentials */
};

/* The attempt's own URL and the API could order something. */
static bool
is_vendors_url(const char *url)
{
	return url[0] != '\0' && url[0] != '?' &&
	    strncmp(url, API_PREFIX, strlen(API_PREFIX)) != 0;
}

static bool
is_replayed(const struct gateway *g, const struct run_call *run,
    const char *url)
{
	return url[0] == '/' && is_vendors_url(url) &&
	    adopted_key_is_replay(g, run);
}

/*
 * With KEY_VALID, the caller frees the URL.  In a run, a vendor's key stands
 * for gateway.owner, but only at that vendor: a placeholder such as "none" must
 * not open the others.  At a gateway without clients, request_body.c checks
 * that once the account is known.
 */
static enum key_check
authenticate(const struct gateway *g, struct evhttp_request *request,
    const char *uri, const struct run_call *run, struct sender *ret)
{
	SCOPED_TEXT char *url =
	    mem_strdup(text_or(header_find(request, TARGET_HEADER), uri));

	ret->key_kind = NULL;
	ret->vendor_key = NULL;
	ret->url = NULL;
	if (url == NULL)
		return KEY_TOO_NEW;

	SCOPED_TEXT char *key = credential_take(request, url);

	if (key == NULL)
		return KEY_TOO_NEW;

	char *vendor = strstr(key, PLACEHOLDER_INFIX);

	if (vendor != NULL && g->conf->gateway.owner != NULL)
		*vendor = '\0';

	enum key_check check = keys_check(g, key, ret->client);

	if (ticket_link_is_valid(g, run, url)) {
		(void)strlcpy(ret->client, g->conf->gateway.owner, CLIENT_MAX);
		check = KEY_VALID;
	}
	if (check == KEY_UNKNOWN && run->name[0] != '\0')
		ret->key_kind = keys_find_vendor(g, key, url);
	if (ret->key_kind != NULL ||
	    (check == KEY_UNKNOWN && is_replayed(g, run, url))) {
		(void)strlcpy(ret->client, g->conf->gateway.owner, CLIENT_MAX);
		check = KEY_VALID;
	}
	if (check == KEY_NO_CLIENTS && is_vendors_url(url))
		ret->vendor_key = keys_find_any_vendor(g, key);
	if (ret->vendor_key != NULL)
		check = KEY_VALID;
	if (check == KEY_VALID)
		ret->url = scope_take(&url);
	return check;
}

/* Whether the preload has found no credential for a protected host. */
static bool
lacks_credential(struct evhttp_request *request)
{
	return header_find(request, PRELOAD_HEADER) != NULL &&
	    header_find(request, PROTECTED_HEADER) == NULL &&
	    strstr(evhttp_request_get_uri(request), "/" PROTECTED_PREFIX) !=
	    NULL;
}

/* These refusals need no key (frontend/run/keys.c).  False: it is not one. */
static bool
refuse_early(struct gateway *g, struct evhttp_request *request,
    const struct run_call *run, const char *url)
{
	char	 vendor[64];

	if (url == NULL || run->name[0] == '\0')
		return false;
	if (strncmp(url, HELD_PREFIX, strlen(HELD_PREFIX)) != 0)
		return preload_refuse(g, request, run, url);
	url += strlen(HELD_PREFIX);
	(void)snprintf(vendor, sizeof(vendor), "%.*s", (int)text_clip(url,
	    strcspn(url, "/?"), sizeof(vendor) - 1), url);
	if (!unlisted_path_is_trace(url))
		count_request(g, run, "", "held_vendor", vendor);
	answer_send_error(request, HTTP_PARKED, "held_vendor", "Another "
	    "command uses this vendor with a different key or base URL, so "
	    "nothing was sent. `payonce run` has the next step on its standard "
	    "error.");
	return true;
}

static void
refuse_key(struct gateway *g, struct evhttp_request *request,
    const struct run_call *run, enum key_check check, const char *client)
{
	const char *cause = "no_such_client";

	if (check == KEY_TOO_NEW)
		cause = "overloaded";
	else if (lacks_credential(request))
		cause = "no_credential";
	if (!unlisted_path_is_trace(evhttp_request_get_uri(request)))
		count_request(g, run, "", cause, "");
	if (check == KEY_TOO_NEW)
		answer_send_error(request, 503, "overloaded", "This connection "
		    "is older than the key. Retry.");
	else if (lacks_credential(request))
		answer_send_error(request, 401, "no_such_client", "This "
		    "request has no credential in a header or its query, so "
		    "its process must inherit PAYONCE_PRELOAD from `payonce "
		    "run`. Nothing was sent.");
	else if (g->conf->gateway.owner != NULL && !g->is_sandbox &&
	    run->name[0] != '\0')
		answer_send_error(request, 401, "no_such_client", "This is "
		    "neither the key that `payonce run` has set, nor the "
		    "vendor's key that it was given.");
	else
		hashed_names_refuse(g, request, client);
}

static void
make_call(struct gateway *g, struct evhttp_request *request,
    const struct run_call *run, struct spool **spool)
{
	struct sender	 from;
	struct call	*c;
	struct route	 route = { 0 };
	enum key_check	 check = authenticate(g, request,
			    evhttp_request_get_uri(request), run, &from);

	/* A passed call is sent with its caller's own key, whatever that is. */
	if ((check == KEY_VALID || check == KEY_NO_CLIENTS) &&
	    header_find(request, TARGET_HEADER) == NULL &&
	    is_passed(g, request, *spool, &route))
		pass_begin(g, request, &route, spool);
	else if (check != KEY_VALID)
		refuse_key(g, request, run, check, from.client);
	else if ((c = call_new(g, request, from.client, replay_pump)) == NULL)
		evhttp_send_reply(request, 503, NULL, NULL);
	else {
		c->run = *run;
		c->url = from.url;
		c->key_kind = from.key_kind;
		c->vendor_key = from.vendor_key;
		c->order.spool = *spool;
		from.url = NULL;
		*spool = NULL;
		begin(c);
	}
	route_done(&route);
	mem_free(from.url);
}

static bool
is_callback(struct evhttp_request *request)
{
	return strncmp(evhttp_request_get_uri(request), CALLBACK_PREFIX,
	    strlen(CALLBACK_PREFIX)) == 0;
}

/* A program may send these headers to its vendor.  It still needs our key. */
static bool
is_from_browser(const struct gateway *g, struct evhttp_request *request)
{
	if (g->conf->gateway.owner != NULL && g->clients.are_required &&
	    header_find(request, PRELOAD_HEADER) != NULL)
		return false;
	return header_find(request, "Origin") != NULL ||
	    header_find(request, "Sec-Fetch-Site") != NULL;
}

/* For a request that is refused before it becomes a call. */
static void
count_early(struct gateway *g, struct evhttp_request *request,
    const char *cause)
{
	struct run_call	 run;
	const char	*rest = run_parse(g, evhttp_request_get_uri(request),
			    &run);

	if (rest == NULL || rest[0] != '/')
		return;
	count_request(g, &run, "", cause,
	    text_if(strcmp(cause, "too_large") == 0, count_account(g, rest)));
}

void
request_take(struct gateway *g, struct evhttp_request *request,
    struct spool *spool)
{
	struct run_call	 run;

	if (g->is_draining)
		answer_add_header(request, "Connection", "close");
	if (health_take(g, request)) {
		spool_free(&spool);
		return;
	}
	if (is_from_browser(g, request)) {
		count_early(g, request, "from_a_browser");
		answer_send_error(request, 403, "from_a_browser", "A page in a "
		    "browser may not buy here. Call payonce from your server.");
	} else if (is_callback(request))
		callback_begin(g, request);
	else if (stop_refuses(g, request)) {
		count_early(g, request, "stopping");
		stop_refuse(request);
	} else if (!replicate_stream_begin(g, request) &&
	    run_split(g, request, &run) &&
	    !refuse_early(g, request, &run, evhttp_request_get_uri(request)))
		make_call(g, request, &run, &spool);
	spool_free(&spool);
}

/* Only a client with a key may fill the disk. */
void
request_receive(struct gateway *g, struct evhttp_request *request,
    intake_handler *handler)
{
	struct intake_rules		 rules = { .handler = handler,
	    .on_refusal = count_early,
	    .is_in_memory = is_callback(request), .max = is_callback(request) ?
	    GATEWAY_WHOLE_MAX : FORWARD_BODY_MAX };
	const char			*uri = evhttp_request_get_uri(request);
	const char			*rest = NULL;
	struct sender			 from = { .url = NULL };
	struct run_call			 run;
	enum key_check			 check = KEY_VALID;

	if (!rules.is_in_memory && !intake_is_short(request)) {
		rest = run_parse(g, uri, &run);
		check = authenticate(g, request, text_or(rest, uri), &run,
		    &from);
		if (check == KEY_VALID && run_is_owned(g, &run, from.client))
			rules.max = GATEWAY_UPLOAD_MAX;
		if (check == KEY_VALID && api_is_upload(from.url))
			rules.max = GATEWAY_ATTACHMENT_MAX;
	}
	mem_free(from.url);
	/* Only its body may show whether a call is passed. */
	if (check == KEY_VALID ||
	    (check == KEY_NO_CLIENTS && g->conf->gateway.npass > 0))
		intake_begin(g, request, &rules);
	else {
		intake_skip(request);
		if (!refuse_early(g, request, &run, rest))
			refuse_key(g, request, &run, check, from.client);
	}
}

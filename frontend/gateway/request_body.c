/*
 * request_body.c - reads the body of a call and routes it.
 *
 * examine() may run in a lane's thread.  It reads the request and the
 * configuration, and changes only the call, which nothing else uses meanwhile.
 */
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "provider/forward.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/run/adopted_key.h"

/* The task's model if a run's request leaves that choice to the vendor. */
#define MODEL_UNNAMED	"default"

/* Where no single provider lists the models, they are those of the kinds. */
static bool
asks_for_models(const struct call *c)
{
	const size_t	 len = strcspn(c->url, "?");

	return evhttp_request_get_command(c->caller.request) ==
	    EVHTTP_REQ_GET && len >= 7 && c->preloaded.origin[0] == '\0' &&
	    strncmp(c->url + len - 7, "/models", 7) == 0;
}

static bool
send_models(struct call *c)
{
	if (!asks_for_models(c))
		return false;

	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return false;
	routes_put_models(c->gateway, c->url, out);
	caller_send_json(&c->caller, 200, out);
	return true;
}

static void
refuse_route(struct call *c, const struct route_query *q, enum route_result why)
{
	SCOPED_BUF struct buf text = { .max = 1 << 16 };

	if (send_models(c))
		return;
	routes_explain(c->gateway, q, why, &text);
	if (why == ROUTE_NO_PATH || why == ROUTE_OTHER_VENDOR)
		caller_fail(&c->caller, 404, "no_such_path", buf_text(&text));
	else
		caller_fail(&c->caller, 404, "no_such_model", buf_text(&text));
}

static void
refuse_body(struct call *c, int rc)
{
	if (rc == PO_ENOMEM)
		caller_fail(&c->caller, 413, "too_large", GATEWAY_TOO_LARGE);
	else if (rc == PO_EIO) {
		caller_fail(&c->caller, 503, "overloaded", SPOOL_NO_ROOM);
		caller_set_refusal(&c->caller, "disk_full");
	} else if (rc == PO_ECORRUPT)
		caller_fail(&c->caller, 400, "bad_input", "The body is not "
		    "valid in its Content-Encoding.");
	else if (rc == PO_ERANGE)
		caller_fail(&c->caller, 413, "too_large", "The body is nested "
		    "more than 60 levels deep, which is the limit.");
	else if (rc == PO_EPERM && c->type == CALL_PAID)
		caller_fail(&c->caller, 400, "bad_input", "Idempotency-Key and "
		    "the x-payonce headers must be UTF-8, and the key may have "
		    "at most 200 bytes. Send the SHA-256 of a longer one.");
	else if (rc == PO_EPERM)
		caller_fail(&c->caller, 400, "bad_input", "Idempotency-Key and "
		    "the x-payonce headers must be UTF-8.");
	else if (c->type == CALL_API)
		caller_fail(&c->caller, 400, "bad_input",
		    "The body must be a JSON object.");
	else
		caller_fail(&c->caller, 400, "bad_input", "The body must be a "
		    "JSON object, or a form of at most 2000 parts with "
		    "names of at most 1024 bytes.");
}

/*
 * A queued call is checked once a second, and Replicate's Python SDK gives up
 * half a second after its wait.
 */
enum { WAIT_MARGIN_MS = 2000 };

/* "Prefer: wait=10": how long a client waits for more than an id. */
static int64_t
preferred_wait_ms(struct evhttp_request *request)
{
	const char	*value = header_find(request, "Prefer");
	uint64_t	 seconds = 60;

	if (value == NULL || strncasecmp(value, "wait", 4) != 0)
		return 0;
	if (value[4] == '=')
		(void)num_parse_u64(value + 5, seconds, &seconds);
	return (int64_t)seconds * 1000;
}

/* The customer of a call that names none, or NULL. */
static const char *
default_customer(const struct call *c)
{
	if (c->rights != NULL && c->rights->customer != NULL)
		return c->rights->customer;
	if (c->gateway->clients.are_required)
		return c->client;
	return NULL;
}

static int
prepare_paid(struct call *c)
{
	struct order *o = &c->order;

	if (o->size > (run_is_owned(c->gateway, &c->run, c->client) ?
	    GATEWAY_UPLOAD_MAX : FORWARD_BODY_MAX))
		return PO_ENOMEM;
	buf_init(&o->rivals, GATEWAY_INPUT_MAX);

	int rc = order_fit(o, c->caller.request, &c->route, c->client,
	    default_customer(c));

	if (rc != 0)
		return rc;
	if ((rc = identity_compute(c)) != 0)
		return rc;
	if ((rc = content_collect(c)) != 0)
		return rc;
	if ((rc = route_put_rivals(c->gateway, &c->route, &o->rivals)) != 0)
		return rc;
	rc = order_pack(o, c->caller.request, &c->route, c->token, NULL);
	if (rc != 0)
		return rc;
	c->paid.is_async = !provider_is_awaited(c->route.provider,
	    buf_text(&o->body), buf_left(&o->body));
	c->paid.prefers_wait = preferred_wait_ms(c->caller.request) > 0;
	c->paid.queued_at = mono_add_ms(c->arrived_at,
	    preferred_wait_ms(c->caller.request) - WAIT_MARGIN_MS);
	if (o->spool != NULL && c->preloaded.urls == NULL)
		buf_done(&o->body);
	return 0;
}

static struct route_query
query_of(const struct call *c)
{
	return (struct route_query){ .request = c->caller.request,
	    .url = c->url, .rights = c->rights, .model = c->order.model };
}

/* Routes and reads it as unlisted, if its account has such a kind. */
static int
read_unlisted(struct call *c)
{
	int	 rc;

	if (asks_for_models(c) || !unlisted_path_route(c))
		return 0;
	c->found = ROUTE_FOUND;
	if (c->run.former == NULL)
		c->run.former = legacy_paths_url(c);
	if (c->route.url.what != SERVED_SUBMIT)
		return ticket_examine(c);
	order_done(&c->order);
	c->order.digest[0] = '\0';
	rc = order_read_any(&c->order, c->caller.request, &c->route);
	if (rc != 0)
		return rc;
	if ((rc = ticket_examine(c)) != 0)
		return rc;
	return prepare_paid(c);
}

static bool
lacks_model(const struct call *c)
{
	return c->order.model == NULL &&
	    provider_model_member(c->route.provider, &c->route.url) != NULL;
}

static bool
adds_model(const struct call *c)
{
	return !c->route.kind->is_for_runs || c->run.name[0] == '\0';
}

/*
 * A preloaded request must reach its vendor unchanged, also where the listed
 * path would refuse its body or add a model.
 */
static bool
is_unusual(const struct call *c, int rc)
{
	return c->preloaded.has_vendor_key && (rc == PO_EINVAL ||
	    rc == PO_ERANGE || (rc == 0 && lacks_model(c) && adds_model(c)));
}

/*
 * The task needs a model, or it would be priced as its kind's.  With the
 * vendor's own key, release 0.8 recorded such a request as an unlisted one.
 */
static int
leave_unnamed(struct call *c)
{
	if (c->run.former == NULL && c->preloaded.has_vendor_key &&
	    (c->run.former = mem_strdup(c->route.bare)) == NULL)
		return PO_ENOMEM;
	c->order.model = mem_strdup(MODEL_UNNAMED);
	return c->order.model != NULL ? 0 : PO_ENOMEM;
}

static int
read_provider_call(struct call *c)
{
	struct route_query	 q = query_of(c);
	int			 rc;

	if (c->ticket.has_bytes)
		return ticket_bytes_read(c);
	if (storage_route(c))
		return order_read_file(&c->order, c->caller.request);
	if ((c->found = route_find(c->gateway, &q, &c->route)) == ROUTE_NO_PATH)
		return read_unlisted(c);
	rc = order_read(&c->order, c->caller.request, &c->route);
	if (is_unusual(c, rc)) {
		order_done(&c->order);
		c->found = ROUTE_NO_PATH;
		return read_unlisted(c);
	}
	if (rc != 0)
		return rc;
	q = query_of(c);
	c->found = route_find(c->gateway, &q, &c->route);
	if (c->found == ROUTE_FOUND && c->route.pass != NULL)
		c->found = ROUTE_AMBIGUOUS;	/* is_passed() chose another */
	if (c->found == ROUTE_FOUND &&
	    (rc = order_check_models(&c->order, &c->route)) == PO_EPERM) {
		c->found = ROUTE_NO_KIND;
		rc = 0;
	}
	if (rc == 0 && c->found == ROUTE_FOUND)
		c->run.former = legacy_paths_url(c);
	if (rc == 0 && c->found == ROUTE_FOUND && lacks_model(c) &&
	    !adds_model(c) && (rc = leave_unnamed(c)) != 0)
		return rc;
	/* Without a model it would get its kind's, which 0.6 did not add. */
	if (c->run.former != NULL && c->order.model == NULL &&
	    c->route.url.what == SERVED_SUBMIT && unlisted_path_kind(c) != NULL)
		return read_unlisted(c);
	if (rc != 0 || c->route.url.what != SERVED_SUBMIT ||
	    (c->found != ROUTE_FOUND && c->order.object == NULL))
		return rc;
	return prepare_paid(c);
}

static int
decode(struct call *c)
{
	const char *encoding = header_encoding(c->caller.request);
	struct order *o = &c->order;
	int rc = 0;

	if (encoding != NULL)
		rc = decode_spool(&o->spool, encoding, c->gateway->bodies,
		    FORWARD_BODY_MAX);
	o->size = o->spool->len;
	memcpy(c->token, o->spool->name, sizeof(c->token));
	if (rc == PO_ERANGE)
		return PO_ENOMEM;
	if (rc == PO_EINVAL)
		return PO_ECORRUPT;
	return rc;
}

static void
examine(struct call *c)
{
	if (c->order.spool == NULL || (c->error = decode(c)) == 0) {
		if (c->type == CALL_API)
			c->error = api_read(c);
		else
			c->error = read_provider_call(c);
	}
	if (c->order.spool != NULL)
		spool_unmap(c->order.spool);
}

/* For a paid call that has its final identity. */
static void
admit_paid(struct call *c)
{
	if (c->route.is_unlisted || c->run.former != NULL)
		c->run.step = RUN_ROUTE;
	else if (c->run.name[0] != '\0')
		c->run.step = RUN_TAKE;
	else
		c->run.step = RUN_NONE;
	/* For run_awaits_stream() in SQL. */
	if (c->order.is_stream && !paid_call_awaits_result(c))
		count_request(c->gateway, &c->run, c->client, "streamed",
		    c->route.kind->name);
	response_begin(c);
	twins_begin(c);
	call_move(c, CALL_ADMIT);
}

/* Whether the caller has only a vendor's key, and that of another account. */
static bool
has_other_key(const struct call *c)
{
	if (c->key_kind != NULL)
		return c->key_kind->account != c->route.kind->account;
	/* Without a route, it can reach only an object that it has created. */
	if (c->vendor_key == NULL || c->found != ROUTE_FOUND)
		return false;
	return !keys_is_of_kind(c->gateway, c->vendor_key, c->route.kind);
}

static void
proceed_provider_call(struct call *c)
{
	const struct route_query	 q = query_of(c);

	/* The owner of an object tells its provider. */
	if (c->found != ROUTE_FOUND && c->order.object == NULL)
		refuse_route(c, &q, c->found);
	else if (c->order.object == NULL &&
	    !conf_client_allows(c->rights, c->route.kind->name))
		caller_fail(&c->caller, 403, "forbidden", "This client may not "
		    "use the kind for this path and model.");
	else if (has_other_key(c))
		caller_fail(&c->caller, 401, "no_such_client", "That is the "
		    "key of another vendor.");
	else if (adopted_key_refuse(c))
		return;
	else if (c->route.url.what != SERVED_SUBMIT) {
		c->type = CALL_FREE;
		c->run.read_unlisted = read_unlisted;
		response_begin(c);
		if (!rules_begin(c))
			free_call_begin(c);
	} else if (c->preloaded.urls != NULL)
		content_begin(c, admit_paid);
	else
		admit_paid(c);
}

static void
proceed(struct call *c)
{
	caller_watch(&c->caller);
	pipeline_request(c->gateway->pipeline);
	if (c->error != 0)
		refuse_body(c, c->error);
	else if (c->type != CALL_API)
		proceed_provider_call(c);
	else
		api_proceed(c);
}

static void
refuse_encoding(struct call *c, const char *encoding)
{
	char	 text[160];

	(void)snprintf(text, sizeof(text), "The Content-Encoding \"%.40s\" is "
	    "not supported. Send gzip, deflate, zstd or none.", encoding);
	answer_add_header(c->caller.request, "Accept-Encoding",
	    "gzip, deflate, zstd");
	caller_fail(&c->caller, 415, "bad_encoding", text);
}

void
request_body_begin(struct call *c)
{
	const char	*encoding = header_encoding(c->caller.request);

	if (strncmp(c->url, API_PREFIX, strlen(API_PREFIX)) == 0 &&
	    !api_begin(c))
		return;
	if (c->order.spool == NULL) {
		examine(c);
		proceed(c);
		return;
	}
	c->order.size = c->order.spool->len;
	if (encoding != NULL && !decode_knows(encoding))
		refuse_encoding(c, encoding);
	else if (!lane_read(c, examine, proceed))
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
}

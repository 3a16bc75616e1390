/*
 * api_customer.c - the argument of the operations below /customers: the name
 * in the path, the month in the query, and what sql/functions/api/api_limit.sql
 * needs of the configuration.
 */
#include <string.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

enum { ARGUMENT_MAX = 16 << 20 };

static int
put_name(struct buf *out, const char *url)
{
	const char *segment = url + strlen("/payonce/v1/customers/");
	size_t len;
	SCOPED_TEXT char *name = codec_decode_percent(segment,
	    strcspn(segment, "/?"), &len);

	if (name == NULL)
		return PO_ENOMEM;
	jout_bytes(out, "customer", name, len);
	return 0;
}

static void
put_bound_customers(struct buf *out, const struct conf *conf)
{
	jout_array(out, "bound");
	for (size_t i = 0; i < conf->nclients; i++)
		if (conf->clients[i].customer != NULL)
			jout_string(out, NULL, conf->clients[i].customer);
	jout_end_array(out);
}

/* Moves the body into the argument, where it cannot replace a right. */
static int
put_request(struct buf *out, struct call *c)
{
	const int rc = order_read_json(&c->order, c->caller.request);

	if (rc == 0) {
		jout_raw(out, "request", buf_text(&c->order.body));
		put_bound_customers(out, c->gateway->conf);
	}
	buf_reset(&c->order.body);
	return rc;
}

const char *
api_customer_month(const struct call *c)
{
	static const char start[] = "?month=";
	const char *query = strchr(c->url, '?');

	if (query == NULL || strncmp(query, start, strlen(start)) != 0)
		return NULL;
	if (evhttp_request_get_command(c->caller.request) != EVHTTP_REQ_GET)
		return NULL;
	return query + strlen(start);
}

int
api_customer_read(struct call *c)
{
	struct buf *out = &c->order.input;

	buf_init(out, ARGUMENT_MAX);
	jout_object(out, NULL);

	int rc = put_name(out, c->url);

	if (rc != 0)
		return rc;
	jout_optional(out, "month", api_customer_month(c));
	if (c->rights != NULL)
		jout_optional(out, "max_limit", c->rights->max_limit);
	if (evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_PUT &&
	    (rc = put_request(out, c)) != 0)
		return rc;
	jout_end_object(out);
	return buf_status(out);
}

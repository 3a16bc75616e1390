/*
 * api_caller.c - the rights of a caller of the task API, and its response.
 */
#include "frontend/gateway/call.h"

const char *
api_bound_customer(const struct call *c)
{
	return c->rights != NULL ? c->rights->customer : NULL;
}

const char *
api_default_customer(const struct call *c)
{
	if (c->order.customer == NULL && c->gateway->clients.are_required)
		return c->client;
	return c->order.customer;
}

const char *
api_allowed_kinds(const struct call *c)
{
	return c->rights != NULL ? c->rights->kinds : NULL;
}

bool
api_reads_sql_orders(const struct call *c)
{
	return c->rights != NULL && c->rights->reads_sql_orders;
}

void
api_send_json(struct call *c, int status, const PGresult *res, int row)
{
	struct evbuffer *out = evbuffer_new();

	if (out == NULL)
		return;
	if (evbuffer_add_printf(out, "%s\n", db_text(res, row, "body")) > 0) {
		if (status == 201)
			answer_add_header(c->caller.request, "Location",
			    db_text(res, row, "url"));
		caller_send_json(&c->caller, status, out);
	}
	evbuffer_free(out);
}

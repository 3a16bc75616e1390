/*
 * report.c - GET and PUT /run/NAME/ATTEMPT: what an attempt has cost, which
 * accounts it can use, and what its user decides.
 */
#include <string.h>

#include "conf/runs.h"
#include "common/err.h"
#include "common/mem.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/run/adopted_key.h"
#include "frontend/gateway/db_pipeline.h"
#include "provider/forward.h"

/* A program may see a job end one poll interval before our worker does. */
enum { SETTLE_MS = 1500, FAILURE_MS = 11000 };
enum { POLL_MS = 10, PARAMETER_MAX = 1 << 20 };

static bool
has_chat(const struct gateway *g, const struct conf_kind *account)
{
	const struct conf_kind	*k = g->conf->kinds;
	struct served_url	 url;
	bool			 is_found = false;
	char			*bare;

	for (; !is_found && k < g->conf->kinds + g->conf->nkinds; k++) {
		if (k->account != account || g->served[k - g->conf->kinds] ==
		    NULL)
			continue;
		bare = conf_bare_url(k, "/account/chat/completions", false);
		is_found = bare != NULL &&
		    provider_read_url(k->api, "POST", bare, &url) &&
		    url.what == SERVED_SUBMIT && url.model == NULL;
		mem_free(bare);
	}
	return is_found;
}

/* What the command needs to know of the kinds' providers. */
static void
put_kinds(const struct conf *conf, struct evbuffer *out)
{
	const char	*comma = "";

	(void)evbuffer_add_printf(out, ", \"kinds\" : {");
	for (const struct conf_kind *k = conf->kinds;
	    k < conf->kinds + conf->nkinds; k++) {
		if (k->api == NULL)
			continue;
		(void)evbuffer_add_printf(out, "%s\"%s\" : {\"poll_ms\" : "
		    "%lld, \"key\" : \"%s\", \"needs_lookups\" : %s}", comma,
		    k->name, (long long)provider_poll_delay_ms(k->api,
		    INT64_MAX, 0), provider_secret_name(k->api),
		    forward_needs_lookups(k->api) ? "true" : "false");
		comma = ", ";
	}
	(void)evbuffer_add_printf(out, "}");
}

/* OpenAI's SDK needs the path of a base URL that does not end in /v1. */
static void
end_account(const struct conf_kind *k, struct evbuffer *out)
{
	const char	*path = provider_base(k->api);

	path += url_origin_len(path);
	if (strcmp(provider_secret_name(k->api), "openai") == 0 &&
	    strcmp(conf_prefix_version(k), "/v1") != 0 &&
	    strpbrk(path, "\"\\") == NULL)
		(void)evbuffer_add_printf(out, ", \"path\" : \"%s\"", path);
	(void)evbuffer_add_printf(out, "}");
}

/* A command learns from these that a reload has brought its key. */
static void
put_key(const struct call *c, const struct conf_kind *k, struct evbuffer *out)
{
	const struct gateway	*g = c->gateway;
	const struct vendor_key	*key;

	if (adopted_key_has_kind(g, k))
		(void)evbuffer_add_printf(out, ", \"is_adopted\" : true");
	if (strcmp(c->url, "?keys") != 0 || g->is_sandbox ||
	    !run_is_owned(g, &c->run, c->client))
		return;
	key = &g->vendor_keys[k - g->conf->kinds];
	(void)evbuffer_add_printf(out, ", \"digest\" : \"%s\", \"stamp\" : "
	    "%lld", key->digest, (long long)key->stamp);
	if (key->index != NULL)
		(void)evbuffer_add_printf(out, ", \"credentials\" : \"%s\"",
		    key->index);
}

/* In a sandbox, the command makes the preload's map from these. */
static void
put_address(const struct conf_kind *k, struct evbuffer *out)
{
	if (strpbrk(provider_base(k->api), "\"\\") == NULL)
		(void)evbuffer_add_printf(out, ", \"provider\" : \"%s\", "
		    "\"base\" : \"%s\"", k->provider, provider_base(k->api));
}

static void
send_report(struct call *c, const char *body)
{
	const struct conf	*conf = c->gateway->conf;
	const struct conf_kind	*k = conf->kinds;
	struct evbuffer		*out = evbuffer_new();
	const char		*comma = "";
	struct buf		 sdks;

	if (out == NULL)
		return;
	(void)evbuffer_add_printf(out, "%.*s, \"accounts\" : [",
	    (int)strlen(body) - 1, body);
	for (; k < conf->kinds + conf->nkinds; k++) {
		if (k->account != k)
			continue;
		(void)evbuffer_add_printf(out, "%s{\"prefix\" : \"%s\", "
		    "\"key\" : \"%s\", \"has_chat\" : %s", comma, k->prefix,
		    provider_secret_name(k->api), has_chat(c->gateway, k) ?
		    "true" : "false");
		put_key(c, k, out);
		if (conf->mock_port != 0)
			put_address(k, out);
		end_account(k, out);
		comma = ", ";
	}
	(void)evbuffer_add_printf(out, "]");
	if (conf->mock_port != 0)
		(void)evbuffer_add_printf(out, ", \"sandbox\" : {\"is_owner\" "
		    ": %s}", run_is_owned(c->gateway, &c->run, c->client) ?
		    "true" : "false");
	if (strstr(body, "\"key_refused\": \"") != NULL ||
	    strstr(body, "\"lost_kinds\": [") != NULL)
		put_kinds(conf, out);
	buf_init(&sdks, PARAMETER_MAX);
	if (strcmp(c->url, "?sdks") == 0 && conf_put_sdks(conf, &sdks) == 0)
		(void)evbuffer_add_printf(out, ", \"sdks\" : %s",
		    buf_text(&sdks));
	buf_done(&sdks);
	(void)evbuffer_add_printf(out, "}\n");
	caller_send_json(&c->caller, 200, out);
	evbuffer_free(out);
}

static void
on_report(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res) ||
	    !caller_is_open(&c->caller))
		return;
	c->run.awaits_failure = db_bool(res, 0, "awaits_failure");
	if (db_bool(res, 0, "is_running") && c->run.may_wait)
		c->due_at = mono_add_ms(mono_now(), POLL_MS +
		    mono_diff_ms(mono_now(), c->arrived_at) / 2);
	else
		send_report(c, db_text(res, 0, "body"));
}

static int
put_pair(struct buf *out, const char *name, const char *value)
{
	return buf_printf(out, "%s\"%s\":", buf_left(out) > 1 ? "," : "",
	    name) != 0 ? PO_ENOMEM : text_put_json(out, value, strlen(value));
}

/* Begins a JSON object with the query; false if the method does not take it. */
static bool
read_query(const char *url, bool is_put, struct buf *out)
{
	static const char *const reads[] = { "settled", "waiting", "sdks",
				    "keys", NULL };
	static const char *const changes[] = { "limit", "redo", "new_address",
				    "begin", "killed", "paths", "price",
				    "replay", "park", "changed", "whole",
				    "signatures", "vendors", "clock", "zone",
				    "directory", "failed", NULL };
	const char *const	*names = is_put ? changes : reads;
	char			*copy = mem_strdup(url), *value;
	bool			 is_valid = copy != NULL &&
				    buf_putc(out, '{') == 0;

	for (; is_valid && *names != NULL; names++) {
		if ((value = url_take_parameter(copy, *names)) != NULL)
			is_valid = put_pair(out, *names, value) == 0;
		else if (*copy != '\0' && strcmp(copy + 1, *names) == 0) {
			is_valid = put_pair(out, *names, "") == 0;
			*copy = '\0';
		}
		mem_free(value);
	}
	is_valid = is_valid && *copy == '\0' && (!is_put || *url != '\0');
	mem_free(copy);
	return is_valid;
}

/*
 * Ends the query's object.  A private instance may also have the accounts of
 * other runs, so a run names its own vendors, and their kinds are added.
 */
static int
put_accounts(const struct call *c, struct buf *addresses, struct buf *query)
{
	const struct conf	*conf = c->gateway->conf;
	const struct conf_kind	*k = conf->kinds;
	char			*url = mem_strdup(c->url), *vendors;
	struct buf		 kinds;
	int			 rc;

	if (url == NULL)
		return PO_ENOMEM;
	vendors = url_take_parameter(url, "vendors");
	buf_init(&kinds, PARAMETER_MAX);
	if ((rc = buf_putc(addresses, '{')) == 0)
		rc = buf_putc(&kinds, '{');
	for (; rc == 0 && k < conf->kinds + conf->nkinds; k++) {
		if (k->account == NULL || (vendors != NULL &&
		    !conf_lists_vendor(vendors, provider_secret_name(k->api))))
			continue;
		if ((rc = put_pair(&kinds, k->name, k->account->prefix)) == 0 &&
		    k->account == k)
			rc = put_pair(addresses, k->prefix,
			    provider_base(k->api));
	}
	if (rc == 0 && vendors != NULL)
		rc = buf_printf(query, ",\"kinds\":%s}", buf_text(&kinds));
	if (rc == 0 && (rc = buf_putc(query, '}')) == 0)
		rc = buf_putc(addresses, '}');
	buf_done(&kinds);
	mem_free(vendors);
	mem_free(url);
	return rc;
}

void
report_admit(struct call *c)
{
	const enum evhttp_cmd_type method = evhttp_request_get_command(
				    c->caller.request);
	const bool		 is_put = method == EVHTTP_REQ_PUT;
	struct buf		 query, addresses, labels;

	buf_init(&query, PARAMETER_MAX);
	buf_init(&addresses, PARAMETER_MAX);
	buf_init(&labels, PARAMETER_MAX);
	c->run.may_wait = strcmp(c->url, "?settled") == 0 &&
	    mono_diff_ms(mono_now(), c->arrived_at) < (c->run.awaits_failure ?
	    FAILURE_MS : SETTLE_MS);
	if ((!is_put && method != EVHTTP_REQ_GET) ||
	    !read_query(c->url, is_put, &query))
		caller_fail(&c->caller, 400, "bad_input", "A run's own URL "
		    "takes GET, or PUT with limit=USD, redo=TASK or "
		    "new_address=replay|buy. Providers' paths follow it after "
		    "a slash.");
	else if (put_accounts(c, &addresses, &query) != 0 ||
	    conf_put_labels(c->gateway->conf, &labels) != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		call_send(c, "SELECT * FROM payonce.run_summary($1, $2, $3, "
		    "$4, $5, $6, $7, string_to_array($8, ' '), "
		    "string_to_array($9, ' '))", 9,
		    (const char *[]){ c->client, c->run.name, c->run.attempt,
		    is_put ? "t" : "f", buf_text(&query),
		    c->run.may_wait ? "f" : "t", buf_text(&addresses),
		    buf_text(&labels), buf_text(&c->gateway->key_digests) },
		    NULL, on_report);
	buf_done(&query);
	buf_done(&addresses);
	buf_done(&labels);
}

static void
on_miss(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res != NULL)
		(void)call_is_refused(c, res);
}

void
report_miss(struct call *c)
{
	const struct order	*o = &c->order;
	struct buf		 labels;

	buf_init(&labels, PARAMETER_MAX);
	(void)conf_put_labels(c->gateway->conf, &labels);
	call_send(c, "SELECT * FROM payonce.run_miss($1, $2, $3, $4, $5, $6, "
	    "string_to_array($7, ' '))", 7,
	    (const char *[]){ c->client, c->run.name, c->run.attempt,
	    c->route.kind->name, o->model, buf_left(&o->input) > 0 ?
	    buf_text(&o->input) : NULL, buf_text(&labels) }, NULL, on_miss);
	buf_done(&labels);
}

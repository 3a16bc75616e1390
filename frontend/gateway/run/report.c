/*
 * report.c - GET and PUT /run/NAME/ATTEMPT: what an attempt has cost, which
 * accounts it can use, and what its user decides.
 */
#include <string.h>

#include "conf/runs.h"
#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "frontend/gateway/run/adopted_key.h"
#include "frontend/gateway/db_pipeline.h"
#include "provider/forward.h"

/* A program may see a job end one poll interval before our worker does. */
enum { SETTLE_MS = 1500, FAILURE_MS = 11000 };
enum { POLL_MS = 10, PARAMETER_MAX = 1 << 20 };
constexpr size_t ADDITIONS_MAX = 16 << 20;

static bool
has_chat(const struct gateway *g, const struct conf_kind *account)
{
	for (size_t i = 0; i < g->conf->nkinds; i++) {
		const struct conf_kind *k = &g->conf->kinds[i];

		if (k->account != account || g->served[i] == NULL)
			continue;

		SCOPED_TEXT char *bare = conf_bare_url(k,
		    "/account/chat/completions", false);
		struct served_url url;

		if (bare != NULL &&
		    provider_read_url(k->api, "POST", bare, &url) &&
		    url.what == SERVED_SUBMIT && url.model == NULL)
			return true;
	}
	return false;
}

/* What the command needs to know of the kinds' providers. */
static void
put_kinds(const struct conf *conf, struct buf *out)
{
	jout_object(out, "kinds");
	for (const struct conf_kind *k = conf->kinds;
	    k < conf->kinds + conf->nkinds; k++) {
		if (k->api == NULL)
			continue;
		jout_object(out, k->name);
		jout_int(out, "poll_ms",
		    provider_poll_delay_ms(k->api, INT64_MAX, 0));
		jout_string(out, "key", provider_secret_name(k->api));
		jout_bool(out, "needs_lookups", forward_needs_lookups(k->api));
		jout_end_object(out);
	}
	jout_end_object(out);
}

/* OpenAI's SDK needs the path of a base URL that does not end in /v1. */
static void
put_path(const struct conf_kind *k, struct buf *out)
{
	const char	*path = provider_base(k->api);

	path += url_origin_len(path);
	if (strcmp(provider_secret_name(k->api), "openai") == 0 &&
	    strcmp(conf_prefix_version(k), "/v1") != 0 &&
	    strpbrk(path, "\"\\") == NULL)
		jout_string(out, "path", path);
}

/* A command learns from these that a reload has brought its key. */
static void
put_key(const struct call *c, const struct conf_kind *k, struct buf *out)
{
	const struct gateway	*g = c->gateway;
	const struct vendor_key	*key;

	if (adopted_key_has_kind(g, k))
		jout_bool(out, "is_adopted", true);
	if (strcmp(c->url, "?keys") != 0 || g->is_sandbox ||
	    !run_is_owned(g, &c->run, c->client))
		return;
	key = &g->vendor_keys[k - g->conf->kinds];
	jout_string(out, "digest", key->digest);
	jout_int(out, "stamp", key->stamp);
	jout_optional(out, "credentials", key->index);
}

/* In a sandbox, the command makes the preload's map from these. */
static void
put_address(const struct conf_kind *k, struct buf *out)
{
	if (strpbrk(provider_base(k->api), "\"\\") != NULL)
		return;
	jout_string(out, "provider", k->provider);
	jout_string(out, "base", provider_base(k->api));
}

static void
put_account(const struct call *c, const struct conf_kind *k, struct buf *out)
{
	jout_object(out, NULL);
	jout_string(out, "prefix", k->prefix);
	jout_string(out, "key", provider_secret_name(k->api));
	jout_bool(out, "has_chat", has_chat(c->gateway, k));
	put_key(c, k, out);
	if (c->gateway->conf->mock_port != 0)
		put_address(k, out);
	put_path(k, out);
	jout_end_object(out);
}

/* Reopens the database's object, and adds what only the gateway knows. */
static void
put_report(const struct call *c, const char *body, struct buf *out)
{
	const struct conf *conf = c->gateway->conf;
	SCOPED_BUF struct buf sdks = { .max = PARAMETER_MAX };

	buf_put(out, body, strlen(body) - 1);
	jout_array(out, "accounts");
	for (const struct conf_kind *k = conf->kinds;
	    k < conf->kinds + conf->nkinds; k++)
		if (k->account == k)
			put_account(c, k, out);
	jout_end_array(out);
	if (conf->mock_port != 0) {
		jout_object(out, "sandbox");
		jout_bool(out, "is_owner",
		    run_is_owned(c->gateway, &c->run, c->client));
		jout_end_object(out);
	}
	if (strstr(body, "\"key_refused\": \"") != NULL ||
	    strstr(body, "\"lost_kinds\": [") != NULL)
		put_kinds(conf, out);
	if (strcmp(c->url, "?sdks") == 0 && conf_put_sdks(conf, &sdks) == 0)
		jout_raw(out, "sdks", buf_text(&sdks));
	jout_end_object(out);
}

static void
send_report(struct call *c, const char *body)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	SCOPED_BUF struct buf json = { .max = strlen(body) + ADDITIONS_MAX };

	put_report(c, body, &json);
	if (out == NULL || buf_status(&json) != 0 ||
	    evbuffer_add_printf(out, "%s\n", buf_text(&json)) < 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		caller_send_json(&c->caller, 200, out);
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
				    "directory", "failed", "max_output", NULL };
	const char *const *names = is_put ? changes : reads;
	SCOPED_TEXT char *copy = mem_strdup(url);

	if (copy == NULL)
		return false;
	jout_object(out, NULL);
	for (; *names != NULL; names++) {
		SCOPED_TEXT char *value = url_take_parameter(copy, *names);

		if (value != NULL) {
			jout_string(out, *names, value);
		} else if (*copy != '\0' && strcmp(copy + 1, *names) == 0) {
			jout_string(out, *names, "");
			*copy = '\0';
		}
	}
	return buf_status(out) == 0 && *copy == '\0' &&
	    (!is_put || *url != '\0');
}

/*
 * Ends the query's object.  A private instance may also have the accounts of
 * other runs, so a run names its own vendors, and their kinds are added.
 */
static int
put_accounts(const struct call *c, struct buf *addresses, struct buf *query)
{
	const struct conf *conf = c->gateway->conf;
	SCOPED_TEXT char *url = mem_strdup(c->url);

	if (url == NULL)
		return PO_ENOMEM;

	SCOPED_TEXT char *vendors = url_take_parameter(url, "vendors");

	jout_object(addresses, NULL);
	if (vendors != NULL)
		jout_object(query, "kinds");
	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->account == NULL || (vendors != NULL &&
		    !conf_lists_vendor(vendors, provider_secret_name(k->api))))
			continue;
		if (vendors != NULL)
			jout_string(query, k->name, k->account->prefix);
		if (k->account == k)
			jout_string(addresses, k->prefix,
			    provider_base(k->api));
	}
	if (vendors != NULL)
		jout_end_object(query);
	jout_end_object(query);
	jout_end_object(addresses);
	if (buf_status(query) != 0)
		return PO_ENOMEM;
	return buf_status(addresses);
}

void
report_admit(struct call *c)
{
	const enum evhttp_cmd_type method =
	    evhttp_request_get_command(c->caller.request);
	const bool is_put = method == EVHTTP_REQ_PUT;
	SCOPED_BUF struct buf query = { .max = PARAMETER_MAX };
	SCOPED_BUF struct buf addresses = { .max = PARAMETER_MAX };
	SCOPED_BUF struct buf labels = { .max = PARAMETER_MAX };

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
		    bool_param(is_put), buf_text(&query),
		    bool_param(!c->run.may_wait), buf_text(&addresses),
		    buf_text(&labels), buf_text(&c->gateway->key_digests) },
		    NULL, on_report);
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
	const struct order *o = &c->order;
	SCOPED_BUF struct buf labels = { .max = PARAMETER_MAX };

	(void)conf_put_labels(c->gateway->conf, &labels);
	call_send(c, "SELECT * FROM payonce.run_miss($1, $2, $3, $4, $5, $6, "
	    "string_to_array($7, ' '))", 7,
	    (const char *[]){ c->client, c->run.name, c->run.attempt,
	    c->route.kind->name, o->model,
	    text_filled_or(buf_text(&o->input), NULL), buf_text(&labels) },
	    NULL, on_miss);
}

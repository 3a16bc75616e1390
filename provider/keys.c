/*
 * keys.c - the keys of a provider file: one row each, and how they are read.
 *
 * A new key is a row of the table and a member of struct provider (parts.h);
 * reading, checking, freeing and the way to the worker follow from these.  What
 * keys must not say together is in provider.c.  Owns nothing.
 */
#include "provider/keys.h"

#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/units.h"
#include "provider/parts.h"
#include "provider/price/catalog.h"
#include "provider/unlisted_api.h"

static int	read_yes(struct reading *r, const char *text, void *ret);
static int	refuse_number(struct reading *r, const char *what);
static int	read_number(struct reading *r, const char *text, void *ret);
static int	read_seconds(struct reading *r, const char *text, void *ret);
static int	read_text(const char *text, size_t len, void *ret);
static int	read_decimal(struct reading *r, const char *text, void *ret);
static int	read_choice(struct reading *r, const char *text, void *ret);
static int	read_path(struct reading *r, const char *text, void *ret);
static int	read_base(struct reading *r, const char *text, void *ret);
static int	read_proxy(struct reading *r, const char *text, void *ret);
static int	read_currency(struct reading *r, const char *text, void *ret);
static int	read_body(struct reading *r, const char *text, void *ret);
static int	read_json(struct reading *r, const char *text, void *ret);
static int	read_word(struct reading *r, const char *text, void *ret);
static int	read_status(struct reading *r, const char *text, void *ret);
static int	read_host(struct reading *r, const char *text, void *ret);
static int	read_any_host(struct reading *r, const char *text, void *ret);
static int	read_secret(struct reading *r, const char *text, void *ret);
static int	read_variable(struct reading *r, const char *text, void *ret);
static int	read_header(struct reading *r, const char *text, void *ret);
static int	read_route(struct reading *r, const char *text, void *ret);
static int	read_upload(struct reading *r, const char *text, void *ret);
static int	read_url(struct reading *r, const char *text, void *ret);
static int	read_selector(struct reading *r, const char *text, void *ret);
static int	read_predicate(struct reading *r, const char *text, void *ret);
static int	read_saved_url(struct reading *r, const char *text, void *ret);
static int	read_match(struct reading *r, const char *text, void *ret);
static int	read_artifact(struct reading *r, const char *text, void *ret);
static int	figure_parse(struct reading *r, const char *text, size_t len,
		    struct cost_term *ret);
static int	read_figure(struct reading *r, const char *text, void *ret);
static int	read_usage(struct reading *r, const char *text, void *ret);
static int	read_price(struct reading *r, const char *text, void *ret);
static int	read_rates(struct reading *r, const char *text, void *ret);
static int	read_bound(struct reading *r, const char *text, void *ret);
static int	read_catalog_rule(struct reading *r, const char *text,
		    void *ret);
static int	price_part(const char *text, size_t len, struct price *ret);
static void	text_done(void *value);
static void	currency_done(void *value);
static void	body_done(void *value);
static void	header_done(void *value);
static void	url_done(void *value);
static void	pointer_done(void *value);
static void	condition_done(void *value);
static void	match_done(void *value);
static void	figure_done(void *value);
static void	price_done(void *value);

/* Single values, and lists of values. */
#define ONE(type, fn, end)	{ sizeof(type), false, fn, end }
#define LIST(type, fn, end)	{ sizeof(type), true, fn, end }

static const struct value_type
    yes_or_no = ONE(bool, read_yes, NULL),
    number = ONE(int64_t, read_number, NULL),
    seconds = ONE(int64_t, read_seconds, NULL),	/* kept as milliseconds */
    decimal = ONE(char *, read_decimal, text_done),
    choice = ONE(char *, read_choice, text_done),
    path = ONE(char *, read_path, text_done),
    secret = ONE(char *, read_secret, text_done),
    base_url = ONE(char *, read_base, text_done),
    proxy_url = ONE(char *, read_proxy, text_done),
    currency = ONE(struct currency, read_currency, currency_done),
    json_body = ONE(struct call, read_body, body_done),
    json = ONE(char *, read_json, text_done),
    choices = LIST(char *, read_choice, text_done),
    words = LIST(char *, read_word, text_done),
    upload_rules = LIST(char *, read_upload, text_done),
    statuses = LIST(char *, read_status, text_done),
    hosts = LIST(char *, read_host, text_done),
    any_hosts = LIST(char *, read_any_host, text_done),
    variables = LIST(char *, read_variable, text_done),
    headers = LIST(struct header, read_header, header_done),
    routes = LIST(struct header, read_route, header_done),
    urls = LIST(struct template, read_url, url_done),
    selectors = LIST(struct selector, read_selector, pointer_done),
    predicates = LIST(struct predicate, read_predicate, condition_done),
    matches = LIST(struct match, read_match, match_done),
    /* These two begin with their selector, and have nothing else to free. */
    saved_urls = LIST(struct saved_url, read_saved_url, pointer_done),
    artifacts = LIST(struct artifact_rule, read_artifact, pointer_done),
    figures = LIST(struct cost_term, read_figure, figure_done),
    usages = LIST(struct cost_term, read_usage, figure_done),
    one_word = ONE(char *, read_word, text_done),
    price_list = ONE(char *, read_rates, text_done),
    bounds = LIST(char *, read_bound, text_done),
    catalog_rules = LIST(char *, read_catalog_rule, text_done),
    prices = LIST(struct price, read_price, price_done),
    /* conf/ has made the copy before the provider is compiled. */
    copied = { 0, false, NULL, NULL },
    /* carrier.c copies them, and they are read in the carrier's provider. */
    carried = { 0, false, NULL, NULL },
    carried_list = { 0, true, NULL, NULL },
    /* For people: payonce doctor repeats it. */
    noted = { 0, false, NULL, NULL };

#define KEY(key, kind, member, ...)	{ .name = key, .type = &(kind),	\
	.at = offsetof(struct provider, member), __VA_ARGS__ }

#define DAY_S		86400
#define ANSWER_MAX	"268435456"	/* an endless answer ends there */

static const char *const final_events[] = { "/type=message_stop",
    "/type=response.completed", "/type=response.incomplete",
    "/type=image_generation.completed", "/type=image_edit.completed",
    "/type=speech.audio.done", "/type=transcript.text.done",
    "/choices/*/finish_reason", "/candidates/*/finishReason",
    "/promptFeedback/blockReason", NULL };
static const char *const stop_events[] = { "/choices/*/finish_reason",
    "/delta/stop_reason", NULL };
static const char *const error_events[] = { "/error", "/type=error",
    "/type=response.failed", NULL };
static const char *const wrappers[] = { "/message", "/response", "/x_groq",
    NULL };

const struct provider_key provider_keys[] = {
	KEY("vars", variables, vars),		/* base may name them */
	{ .name = "like", .type = &copied },
	{ .name = "replaceable", .type = &copied },
	{ .name = "tried", .type = &noted },
	KEY("base", base_url, base),
	KEY("client_base", base_url, client_base),
	KEY("model_prefixes", words, model_prefixes),
	KEY("key", secret, secret),
	KEY("key_life", seconds, key_life_ms, .min = 1, .max = 365. * DAY_S),
	KEY("header", headers, headers),
	KEY("account_header", headers, account_headers),
	KEY("key_hosts", hosts, key_hosts),
	KEY("hosts", any_hosts, hosts),
	KEY("tls_groups", words, tls_groups, .is_single = true),
	KEY("reuse_connections", yes_or_no, reuses_connections, .usual = "no"),
	KEY("spare_connections", yes_or_no, keeps_spares, .usual = "yes"),
	KEY("ca_file", path, ca_file),
	KEY("proxy", proxy_url, proxy),
	KEY("no_proxy", words, no_proxy),
	KEY("concurrency", number, concurrency, .min = 1, .max = 100000),
	KEY("key_check", urls, key_check.urls, .is_single = true),

	KEY("submit.method", choice, submit.method, .usual = "POST",
	    .words = "POST PUT"),
	KEY("submit.url", urls, submit.urls, .is_single = true),
	KEY("submit.header", headers, submit.headers),
	KEY("submit.body", json_body, submit),
	KEY("submit.form", yes_or_no, submit.is_form),
	KEY("submit.brackets", yes_or_no, has_form_brackets),
	KEY("submit.files", choice, file_form, .words = "data_uri base64 url"),
	KEY("submit.query", words, submit.query),
	KEY("submit.timeout", seconds, submit.timeout_ms, .min = 1,
	    .max = 7200),
	KEY("submit.max_body", number, submit.max_body, .usual = ANSWER_MAX,
	    .min = 1024, .max = 1 << 30),
	KEY("submit.sync", yes_or_no, is_sync),
	KEY("submit.refusals", choice, submit_rules.refusals,
	    .words = "usual none anthropic google openai"),
	KEY("submit.accept", statuses, submit_rules.statuses[SUBMIT_ACCEPTED]),
	KEY("submit.accept_if", predicates,
	    submit_rules.preds[SUBMIT_ACCEPTED]),
	KEY("submit.duplicate_if", predicates,
	    submit_rules.preds[SUBMIT_DUPLICATE]),
	KEY("submit.account", statuses, submit_rules.statuses[SUBMIT_ACCOUNT]),
	KEY("submit.account_if", predicates,
	    submit_rules.preds[SUBMIT_ACCOUNT]),
	KEY("submit.throttled", statuses,
	    submit_rules.statuses[SUBMIT_THROTTLED]),
	KEY("submit.overloaded_if", predicates, submit_rules.overloaded),
	KEY("submit.throttled_if", predicates,
	    submit_rules.preds[SUBMIT_THROTTLED]),
	KEY("submit.busy_if", predicates, submit_rules.busy),
	KEY("submit.no_model_if", predicates, submit_rules.no_model),
	KEY("submit.maybe_billed", statuses, submit_rules.maybe_billed),
	KEY("submit.rejected", statuses,
	    submit_rules.statuses[SUBMIT_REJECTED]),
	KEY("submit.rejected_if", predicates,
	    submit_rules.preds[SUBMIT_REJECTED]),
	KEY("submit.failed_if", predicates, submit_rules.preds[SUBMIT_FAILED]),
	KEY("submit.id", selectors, submit_rules.id),
	KEY("submit.id_own", yes_or_no, submit_rules.is_id_own),
	KEY("submit.save", saved_urls, submit_rules.saved_urls),
	KEY("submit.trace", selectors, submit_rules.trace),
	KEY("submit.retry_after", selectors, submit_rules.retry_after),
	KEY("submit.error", selectors, submit_rules.error),

	KEY("variant.when", predicates, variant_when),
	KEY("variant.url", urls, variant.urls, .is_single = true),
	KEY("variant.body", json_body, variant),

	KEY("quote.ask", yes_or_no, is_quoted, .usual = "yes"),
	KEY("quote.method", choice, quote.method, .usual = "POST",
	    .words = "POST GET"),
	KEY("quote.url", urls, quote.urls, .is_single = true),
	KEY("quote.header", headers, quote.headers),
	KEY("quote.body", json_body, quote),
	KEY("quote.cost", figures, quote_cost.values),
	KEY("quote.scale", decimal, quote_cost.scale, .usual = "1"),
	KEY("quote.currency", currency, quote_cost.currency, .usual = "USD"),

	KEY("upload.method", choice, upload.method, .usual = "POST",
	    .words = "POST PUT"),
	KEY("upload.url", urls, upload.urls, .is_single = true),
	KEY("upload.header", headers, upload.headers),
	KEY("upload.body", json_body, upload),
	KEY("upload.form", yes_or_no, upload.is_form),
	KEY("upload.timeout", seconds, upload.timeout_ms, .usual = "300",
	    .min = 1, .max = 7200),
	/* The file is held in memory. */
	KEY("upload.max_size", number, upload_rules.max_size,
	    .usual = "104857600", .min = 1, .max = 100 << 20),
	KEY("upload.above", number, upload_rules.above, .min = 0,
	    .max = 100 << 20),
	KEY("upload.put", selectors, upload_rules.put),
	KEY("upload.fields", selectors, upload_rules.fields),
	KEY("upload.address", selectors, upload_rules.address),

	KEY("stream.done_if", predicates, stream_rules.done,
	    .usual_list = final_events),
	KEY("stream.failed_if", predicates, stream_rules.failed,
	    .usual_list = error_events),
	KEY("stream.stop_if", predicates, stream_rules.stop,
	    .usual_list = stop_events),
	KEY("stream.unwrap", selectors, stream_rules.unwrap,
	    .usual_list = wrappers),
	KEY("stream.ask_usage", yes_or_no, stream_rules.asks_usage),

	KEY("gateway.paid", urls, gateway.paid),
	KEY("gateway.free", routes, gateway.free),
	KEY("gateway.free_hosts", hosts, gateway.free_hosts),
	KEY("gateway.live", words, gateway.live),
	KEY("gateway.costless", words, gateway.costless),
	KEY("gateway.uploads", upload_rules, gateway.uploads),
	KEY("gateway.link", selectors, gateway.link, .is_single = true),
	KEY("gateway.versions", words, gateway.versions),
	KEY("gateway.id", selectors, gateway.id),
	KEY("gateway.labels", words, gateway.labels),
	KEY("gateway.headers", words, gateway.headers),
	KEY("gateway.pending", json_body, gateway.pending),
	KEY("gateway.lookups", yes_or_no, gateway.has_lookups),

	KEY("sdk.account_headers", words, sdk.account_headers),
	KEY("sdk.accounts", words, sdk.accounts),
	KEY("sdk.custom_headers", words, sdk.custom_headers, .is_single = true),
	KEY("sdk.keys", words, sdk.keys),
	KEY("sdk.urls", words, sdk.urls),
	KEY("sdk.path", path, sdk.path),
	KEY("sdk.fallback", words, sdk.fallback, .is_single = true),
	KEY("sdk.unset", words, sdk.unset),
	KEY("sdk.others", words, sdk.others),

	KEY("callback.use", yes_or_no, callback.is_used),
	KEY("callback.address", base_url, callback.address),
	KEY("callback.except_hosts", hosts, callback.except_hosts),
	KEY("callback.query", one_word, callback.query),
	KEY("callback.member", one_word, callback.member),
	KEY("callback.secret_member", one_word, callback.secret_member),
	KEY("callback.extra", json_body, callback.extra),
	KEY("callback.challenge", one_word, callback.challenge),
	KEY("callback.id", selectors, callback.id),
	KEY("callback.unknown_if", predicates, callback.unknown),
	KEY("callback.signature", one_word, callback.signature),
	KEY("callback.timestamp", one_word, callback.timestamp),
	KEY("callback.algorithm", choice, callback.algorithm,
	    .usual = "hmac-sha256", .words = "hmac-sha256 ed25519"),
	KEY("callback.encoding", choice, callback.encoding, .usual = "hex",
	    .words = "hex base64"),
	KEY("callback.prefix", one_word, callback.prefix),
	KEY("callback.signed", words, callback.parts),
	KEY("callback.keys", urls, callback.keys.urls, .is_single = true),
	KEY("callback.key", selectors, callback.key, .is_single = true),
	KEY("callback.key_prefix", one_word, callback.key_prefix),

	KEY("idempotency.ttl", number, idem_ttl_s, .min = 1,
	    .max = 365 * DAY_S),

	KEY("poll.method", choice, poll.method, .usual = "GET",
	    .words = "GET POST PUT"),
	KEY("poll.url", urls, poll.urls),
	KEY("poll.header", headers, poll.headers),
	KEY("poll.body", json_body, poll),
	KEY("poll.timeout", seconds, poll.timeout_ms, .usual = "120", .min = 1,
	    .max = 7200),
	KEY("poll.max_body", number, poll.max_body, .usual = ANSWER_MAX,
	    .min = 1024, .max = 1 << 30),
	KEY("poll.interval", seconds, interval_ms, .usual = "0.3", .min = 0.01,
	    .max = 3600),
	KEY("poll.interval_max", seconds, interval_max_ms, .min = 0.01,
	    .max = 3600),
	KEY("poll.rate", number, poll_rate, .min = 1, .max = 100000),
	KEY("poll.stream", urls, stream.urls),
	KEY("poll.id", selectors, poll_rules.id),
	KEY("poll.status", selectors, poll_rules.status),
	KEY("poll.pending", words, poll_rules.words[POLL_PENDING]),
	KEY("poll.pending_if", predicates, poll_rules.preds[POLL_PENDING]),
	KEY("poll.done", words, poll_rules.words[POLL_DONE]),
	KEY("poll.done_if", predicates, poll_rules.preds[POLL_DONE]),
	KEY("poll.failed", words, poll_rules.words[POLL_FAILED]),
	KEY("poll.failed_if", predicates, poll_rules.preds[POLL_FAILED]),
	KEY("poll.canceled", words, poll_rules.words[POLL_CANCELED]),
	KEY("poll.canceled_if", predicates, poll_rules.preds[POLL_CANCELED]),
	KEY("poll.gone", words, poll_rules.words[POLL_GONE]),
	KEY("poll.gone_if", predicates, poll_rules.preds[POLL_GONE]),
	KEY("poll.park_if", predicates, poll_rules.preds[POLL_PARK]),
	KEY("poll.progress", selectors, poll_rules.progress),
	KEY("poll.queue_position", selectors, poll_rules.queue_position),
	KEY("poll.progress_scale", decimal, poll_rules.progress_scale,
	    .usual = "1"),
	KEY("poll.error", selectors, poll_rules.error),
	KEY("poll.retry_after", selectors, poll_rules.retry_after),

	KEY("result.url", urls, result.urls),
	KEY("result.header", headers, result.headers),
	KEY("result.timeout", seconds, result.timeout_ms, .usual = "120",
	    .min = 1, .max = 7200),
	KEY("result.max_body", number, result.max_body, .usual = ANSWER_MAX,
	    .min = 1024, .max = 1 << 30),
	KEY("result.done_if", predicates, result_rules.preds[POLL_DONE]),
	KEY("result.pending_if", predicates, result_rules.preds[POLL_PENDING]),
	KEY("result.failed_if", predicates, result_rules.preds[POLL_FAILED]),
	KEY("result.canceled_if", predicates,
	    result_rules.preds[POLL_CANCELED]),
	KEY("result.gone_if", predicates, result_rules.preds[POLL_GONE]),
	KEY("result.complete_if", predicates, result_rules.complete),
	KEY("result.artifact", artifacts, result_rules.artifacts),
	KEY("result.artifact_key", yes_or_no, result_rules.is_keyed),
	KEY("result.min", number, result_rules.min, .usual = "1", .max = 1000),
	KEY("result.fetch_within", seconds, result_rules.fetch_within_ms,
	    .min = 1, .max = 3650. * DAY_S),
	KEY("result.error", selectors, result_rules.error),

	KEY("prompt.body", json, prompt.body),
	KEY("prompt.model_bodies", words, prompt.model_bodies),
	KEY("prompt.system", json, prompt.system),
	KEY("prompt.schema", json, prompt.schema),
	KEY("prompt.text", json, prompt.text),
	KEY("prompt.image", json, prompt.image),
	KEY("prompt.link", json, prompt.link),
	KEY("prompt.document", json, prompt.document),
	KEY("prompt.other_schema", json, prompt.other_schema),
	KEY("prompt.schema_models", words, prompt.schema_models),
	KEY("prompt.keywords", words, prompt.keywords),
	KEY("prompt.demands", choices, prompt.demands,
	    .words = "object closed required acyclic untyped_enums "
	    "plain_enums"),
	KEY("prompt.max_tokens", one_word, prompt.max_tokens),
	KEY("prompt.model", one_word, prompt.model),
	KEY("prompt.keyed_body", json, prompt.keyed_body),
	KEY("prompt.keyed_document", json, prompt.keyed_document),
	KEY("prompt.requires", words, prompt.requires),

	KEY("answer.text", selectors, answer.text),
	KEY("answer.delta", selectors, answer.delta),
	KEY("answer.tool", selectors, answer.tool),
	KEY("answer.arguments", selectors, answer.arguments),
	KEY("answer.embedding", selectors, answer.embedding),
	KEY("answer.refusal", selectors, answer.refusal),
	KEY("answer.stop", selectors, answer.stop),
	KEY("answer.complete", words, answer.complete),
	KEY("answer.truncated", words, answer.truncated),
	KEY("answer.refused", words, answer.refused),
	KEY("answer.media_models", words, answer.media_models),
	KEY("answer.thought_start", one_word, answer.thought_start),
	KEY("answer.thought_end", one_word, answer.thought_end),

	KEY("cost.at", choice, cost.at, .words = "submit poll result both"),
	KEY("cost.value", figures, cost.values),
	KEY("cost.free_if", predicates, cost.free),
	KEY("cost.scale", decimal, cost.scale, .usual = "1"),
	KEY("cost.usage", usages, cost.usages),
	KEY("cost.price", prices, cost.prices),
	KEY("cost.list", one_word, cost.list),
	KEY("cost.platform", one_word, cost.platform),
	KEY("cost.catalog", catalog_rules, cost.catalog),
	KEY("cost.format", choice, cost.format,
	    .words = "openai anthropic gemini bedrock images embeddings"),
	KEY("cost.root", path, cost.root),
	KEY("cost.tier", one_word, cost.tier),
	KEY("cost.rates", price_list, cost.rates),
	KEY("cost.imported", price_list, cost.imported),
	KEY("cost.bound", bounds, cost.bounds),
	KEY("cost.url", urls, pricing.urls),
	KEY("cost.currency", currency, cost.currency, .usual = "USD"),

	KEY("find.method", choice, find.method, .usual = "GET",
	    .words = "GET POST"),
	KEY("find.url", urls, find.urls),
	KEY("find.body", json_body, find),
	KEY("find.rows", selectors, find_rules.rows, .is_single = true),
	KEY("find.match", matches, find_rules.matches),
	KEY("find.id", selectors, find_rules.id),
	KEY("find.time", selectors, find_rules.time),
	KEY("find.status", selectors, find_rules.status),
	KEY("find.skip_if", predicates, find_rules.skip),
	KEY("find.ignore_if", predicates, find_rules.ignore),
	KEY("find.more_if", predicates, find_rules.more),
	KEY("find.next", selectors, find_rules.next),
	KEY("find.page_param", words, find_rules.page_param, .is_single = true),
	KEY("find.by_page", yes_or_no, find_rules.is_by_page),
	KEY("find.retry_for", seconds, find_rules.retry_ms, .min = 1,
	    .max = DAY_S),
	KEY("find.lag", number, lag_s, .max = 365 * DAY_S),
	KEY("find.keep", number, lookup_s, .usual = "86400",
	    .max = 365 * DAY_S),

	{ .name = "batch.url", .type = &carried },
	{ .name = "batch.body", .type = &carried },
	{ .name = "batch.id", .type = &carried },
	{ .name = "batch.poll", .type = &carried },
	{ .name = "batch.interval", .type = &carried },
	{ .name = "batch.cancel", .type = &carried },
	{ .name = "batch.upload", .type = &carried },
	{ .name = "batch.upload_body", .type = &carried },
	{ .name = "batch.list", .type = &carried },
	{ .name = "batch.list_rows", .type = &carried },
	{ .name = "batch.list_param", .type = &carried },
	{ .name = "batch.list_by_page", .type = &carried },
	{ .name = "batch.find_for", .type = &carried },
	{ .name = "batch.state", .type = &carried_list },
	{ .name = "batch.pending", .type = &carried_list },
	{ .name = "batch.ended", .type = &carried_list },
	{ .name = "batch.results", .type = &carried_list },
	{ .name = "batch.upload_header", .type = &carried_list },
	{ .name = "batch.file_id", .type = &carried_list },
	{ .name = "batch.label", .type = &carried_list },
	{ .name = "batch.list_more_if", .type = &carried_list },
	{ .name = "batch.list_next", .type = &carried_list },
	KEY("batch.line", json_body, batch.line),
	KEY("batch.max_rows", number, batch.limits.rows, .usual = "1000",
	    .min = 1, .max = CARRIER_ROWS_MAX),
	KEY("batch.max_bytes", number, batch.limits.bytes, .usual = "16777216",
	    .min = 1, .max = 24 << 20),
	KEY("batch.max_open", number, batch.limits.open, .usual = "1000",
	    .min = 1, .max = 100000),
	KEY("batch.gather", seconds, batch.limits.gather_ms, .usual = "10",
	    .max = DAY_S),
	KEY("batch.wait", seconds, batch.limits.wait_ms, .usual = "86400",
	    .min = 1, .max = 30 * DAY_S),
	KEY("batch.upload_to_header", headers, batch.upload_to_headers),
	KEY("batch.remove", urls, batch.remove),
	KEY("batch.upload_to", selectors, batch.upload_to),
	KEY("batch.created", selectors, batch.created),
	KEY("batch.finished", selectors, batch.finished),
	KEY("batch.total", selectors, batch.total),
	KEY("batch.faults", selectors, batch.faults),
	KEY("batch.line_id", selectors, batch.line_id),
	KEY("batch.response", selectors, batch.response),
	KEY("batch.status", selectors, batch.status),
	KEY("batch.error", selectors, batch.error),
	KEY("batch.full_if", predicates, batch.full),
	KEY("batch.invalid_if", predicates, batch.invalid),
	KEY("batch.expired_if", predicates, batch.expired),
	KEY("batch.canceled_if", predicates, batch.canceled),
	KEY("batch.free_if", predicates, batch.free),
	KEY("batch.retry_if", predicates, batch.retry),
	KEY("batch.late_if", predicates, batch.late),
	KEY("batch.openapi_schema", yes_or_no, batch.has_openapi_schema),

	KEY("cancel.method", choice, cancel.method, .usual = "POST",
	    .words = "POST PUT DELETE"),
	KEY("cancel.url", urls, cancel.urls),
	KEY("cancel.body", json_body, cancel),
	KEY("cancel.done_if", predicates, cancel_preds[POLL_CANCELED]),
	KEY("cancel.too_late_if", predicates, cancel_preds[POLL_DONE])
};

const size_t provider_keys_count =
    sizeof(provider_keys) / sizeof(provider_keys[0]);

static int
read_yes(struct reading *r, const char *text, void *ret)
{
	static const char *const yes[] = { "yes", "true", "on", "1" };
	static const char *const no[] = { "no", "false", "off", "0" };
	size_t i = 0;

	for (i = 0; i < 4; i++)
		if (strcmp(text, yes[i]) == 0 || strcmp(text, no[i]) == 0) {
			*(bool *)ret = strcmp(text, yes[i]) == 0;
			return 0;
		}
	r->why = "yes or no";
	return PO_EINVAL;
}

/* Tells the limits that stand in the key's row. */
static int
refuse_number(struct reading *r, const char *what)
{
	(void)snprintf(r->text, sizeof(r->text), "%s from %.10g to %.10g",
	    what, r->key->min, r->key->max);	/* fits */
	r->why = r->text;
	return PO_EINVAL;
}

static int
read_number(struct reading *r, const char *text, void *ret)
{
	return num_parse_i64(text, (int64_t)r->key->min,
	    (int64_t)r->key->max, ret) == 0 ? 0 :
	    refuse_number(r, "a whole number");
}

static int
read_seconds(struct reading *r, const char *text, void *ret)
{
	int64_t ms = 0;

	if ((units_duration_ms(text, &ms) < 0 &&
	    (num_decimal_check(text) < 0 ||
	    decimal_to_i64(text, "1000", &ms) < 0)) ||
	    (double)ms < r->key->min * 1000 || (double)ms > r->key->max * 1000)
		return refuse_number(r, "seconds");
	*(int64_t *)ret = ms;
	return 0;
}

static int
read_text(const char *text, size_t len, void *ret)
{
	char *copy = mem_strndup(text, len);

	if (copy == NULL)
		return PO_ENOMEM;
	*(char **)ret = copy;
	return 0;
}

static int
read_decimal(struct reading *r, const char *text, void *ret)
{
	r->why = "a decimal number such as 0.01";
	return num_decimal_check(text) < 0 ? PO_EINVAL :
	    read_text(text, strlen(text), ret);
}

/* The words are told as "submit, poll or result". */
static int
read_choice(struct reading *r, const char *text, void *ret)
{
	const char *word = r->key->words, *next = NULL;
	size_t len = 0, told = 0;

	for (; word != NULL; word = next) {
		len = strcspn(word, " ");
		next = word[len] != '\0' ? word + len + 1 : NULL;
		if (strlen(text) == len && strncmp(word, text, len) == 0)
			return read_text(text, len, ret);
		told += (size_t)snprintf(r->text + told, sizeof(r->text) -
		    told, "%s%.*s", told == 0 ? "" : next != NULL ? ", " :
		    " or ", (int)len, word);	/* a few short words */
	}
	r->why = r->text;
	return PO_EINVAL;
}

/* A relative path would start wherever the daemon was started. */
static int
read_path(struct reading *r, const char *text, void *ret)
{
	r->why = "an absolute path";
	return text[0] != '/' ? PO_EINVAL : read_text(text, strlen(text), ret);
}

/* {var:name} is the one placeholder that base may have. */
static int
read_base(struct reading *r, const char *text, void *ret)
{
	struct template t = { 0 };
	struct scope scope = { .provider = r->provider };
	struct url_parts parts;
	struct buf b;
	size_t i = 0;
	int rc = template_parse(text, &t, &r->why);

	r->why = "an https:// (or http://) URL without user";
	buf_init(&b, PROVIDER_URL_MAX);
	for (i = 0; i < t.count; i++)
		if (t.parts[i].place != PLACE_TEXT &&
		    t.parts[i].place != PLACE_VAR)
			rc = PO_EINVAL;
	if (rc == 0)
		rc = template_expand(&t, TEMPLATE_PLAIN, &scope, &b);
	while (rc == 0 && buf_left(&b) > 0 &&
	    buf_text(&b)[buf_left(&b) - 1] == '/')
		buf_truncate(&b, buf_left(&b) - 1);
	if (rc == 0 && (url_split(buf_text(&b), &parts) < 0 ||
	    parts.has_user || (strncmp(buf_text(&b), "https://", 8) != 0 &&
	    strncmp(buf_text(&b), "http://", 7) != 0)))
		rc = PO_EINVAL;
	if (rc == 0)
		rc = read_text(buf_text(&b), buf_left(&b), ret);
	mem_free(scope.error);
	template_done(&t);
	buf_done(&b);
	return rc == PO_ENOMEM || rc == 0 ? rc : PO_EINVAL;
}

static int
read_proxy(struct reading *r, const char *text, void *ret)
{
	static const char *const schemes[] = {
		"http://", "https://", "socks5h://"
	};
	size_t i = 0, len = 0;

	r->why = "\"http://host:port\", \"https://...\" or \"socks5h://...\"";
	for (i = 0; i < 3; i++) {
		len = strlen(schemes[i]);
		if (strncmp(text, schemes[i], len) == 0 && text[len] != '\0' &&
		    strpbrk(text, " \t") == NULL)
			return read_text(text, strlen(text), ret);
	}
	return PO_EINVAL;
}

static int
read_currency(struct reading *r, const char *text, void *ret)
{
	struct currency *c = ret;
	int rc = 0;

	if (strlen(text) == 3 &&
	    strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == 3)
		return read_text(text, 3, &c->code);
	rc = selector_parse(text, strlen(text), &c->selector, &r->why);
	r->why = "three capital letters such as USD, or a selector";
	return rc;
}

static int
read_body(struct reading *r, const char *text, void *ret)
{
	return body_compile(text, ret, &r->why);
}

static int
read_json(struct reading *r, const char *text, void *ret)
{
	struct buf b;
	int rc = 0;

	r->why = "JSON whose strings hold the placeholders";
	buf_init(&b, 1 << 20);
	if ((rc = jtext_clean(text, strlen(text), &b)) == 0)
		rc = read_text(buf_text(&b), buf_left(&b), ret);
	buf_done(&b);
	return rc == PO_ERANGE ? PO_EINVAL : rc;
}

static int
read_word(struct reading *r, const char *text, void *ret)
{
	r->why = "a word";
	return text[0] == '\0' ? PO_EINVAL : read_text(text, strlen(text), ret);
}

static int
read_status(struct reading *r, const char *text, void *ret)
{
	uint64_t status = 0;

	r->why = "HTTP statuses from 200 to 599";
	if (num_parse_u64(text, 599, &status) < 0 || status < 200)
		return PO_EINVAL;
	return read_text(text, strlen(text), ret);
}

static int
read_host(struct reading *r, const char *text, void *ret)
{
	const char *host = text + (strncmp(text, "*.", 2) == 0 ? 2 : 0);

	r->why = "\"host\", \"*.host\" or \"host:port\"";
	if (host[0] == '\0' || strpbrk(host, "/*@ ") != NULL)
		return PO_EINVAL;
	return read_text(text, strlen(text), ret);
}

/* Only a download may go to any host: it has no key with it. */
static int
read_any_host(struct reading *r, const char *text, void *ret)
{
	int rc = 0;

	if (strcmp(text, "*") == 0)
		return read_text(text, 1, ret);
	rc = read_host(r, text, ret);
	r->why = "\"host\", \"*.host\", \"host:port\" or \"*\"";
	return rc;
}

/* The name becomes a part of a path, so it must not lead elsewhere. */
static int
read_secret(struct reading *r, const char *text, void *ret)
{
	size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz"
	    "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");

	r->why = "the name of a file in secrets_dir (letters, digits, _ and "
	    "-), not the key itself";
	return len == 0 || text[len] != '\0' ? PO_EINVAL :
	    read_text(text, len, ret);
}

static int
read_variable(struct reading *r, const char *text, void *ret)
{
	r->why = "\"name=value\"";
	return strchr(text, '=') == NULL ? PO_EINVAL :
	    read_text(text, strlen(text), ret);
}

static int
read_header(struct reading *r, const char *text, void *ret)
{
	static const char name_chars[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	    "abcdefghijklmnopqrstuvwxyz0123456789-_.";
	struct header *h = ret;
	size_t len = strspn(text, name_chars);
	const char *at = NULL;
	int rc = 0;

	r->why = "\"Name: value\" on one line";
	if (len == 0 || text[len] != ':')
		return PO_EINVAL;
	for (at = text; *at != '\0'; at++)
		if ((unsigned char)*at < 0x20 || *at == 0x7f)
			return PO_EINVAL;
	at = text + len + 1;
	if ((rc = template_parse(at + strspn(at, " "), &h->value,
	    &r->why)) < 0)
		return rc;
	if ((rc = read_text(text, len, &h->name)) < 0)
		template_done(&h->value);
	return rc;
}

static int
read_route(struct reading *r, const char *text, void *ret)
{
	struct header *h = ret;
	size_t len = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
	int rc = 0;

	r->why = "a method and a path, such as \"GET /models\"";
	if (len == 0 || text[len] != ' ' || (text[len + 1] != '/' &&
	    strncmp(text + len, " http", 5) != 0))
		return PO_EINVAL;
	if ((rc = template_parse(text + len + 1, &h->value, &r->why)) == 0 &&
	    (rc = read_text(text, len, &h->name)) < 0)
		template_done(&h->value);
	return rc;
}

static int
read_upload(struct reading *r, const char *text, void *ret)
{
	r->why = "'METHOD /path url=SELECTOR name=SELECTOR fields=SELECTOR', "
	    "without fields, or only the method and the path";
	if (!unlisted_api_is_upload_rule(text))
		return PO_EINVAL;
	return read_text(text, strlen(text), ret);
}

static int
read_url(struct reading *r, const char *text, void *ret)
{
	return template_parse(text, ret, &r->why);
}

static int
read_selector(struct reading *r, const char *text, void *ret)
{
	return selector_parse(text, strlen(text), ret, &r->why);
}

static int
read_predicate(struct reading *r, const char *text, void *ret)
{
	return predicate_parse(text, ret, &r->why);
}

/* save = {'poll_url=/urls/get', ...} */
static int
read_saved_url(struct reading *r, const char *text, void *ret)
{
	static const char *const names[] = {
		"poll_url", "status_url", "result_url", "cancel_url"
	};
	struct saved_url *s = ret;
	size_t len = strcspn(text, "="), i = 0;

	for (i = 0; i < 4; i++)
		if (strlen(names[i]) == len &&
		    strncmp(names[i], text, len) == 0)
			break;
	r->why = "poll_url, result_url or cancel_url, then =selector";
	if (i == 4 || text[len] == '\0')
		return PO_EINVAL;
	s->name = names[i == 1 ? 0 : i];	/* the same by another name */
	return selector_parse(text + len + 1, strlen(text + len + 1),
	    &s->selector, &r->why);
}

/* match = {'/metadata/payonce={own}'} */
static int
read_match(struct reading *r, const char *text, void *ret)
{
	struct match *m = ret;
	size_t len = strcspn(text, "=");
	const char *bar = memmem(text, len, "|/", 2);
	const size_t first = bar != NULL ? (size_t)(bar - text) : len;
	int rc = 0;

	r->why = "selector=template";
	if (text[len] == '\0')
		return PO_EINVAL;
	*m = (struct match){ 0 };
	rc = selector_parse(text, first, &m->selector, &r->why);
	if (rc == 0 && bar != NULL)
		rc = selector_parse(bar + 1, len - first - 1, &m->fallback,
		    &r->why);
	if (rc == 0)
		rc = template_parse(text + len + 1, &m->value, &r->why);
	if (rc < 0)
		match_done(m);
	return rc;
}

static int
read_artifact(struct reading *r, const char *text, void *ret)
{
	static const char *const encodings[] = {
		"url", "base64", "hex", "text", "files", "link", "gemini_file"
	};
	const size_t count = sizeof(encodings) / sizeof(encodings[0]);
	struct artifact_rule *a = ret;
	size_t len = strcspn(text, " \t"), i = 0;
	const char *rest = text + len + strspn(text + len, " \t");

	for (i = 0; i < count; i++)
		if (strlen(encodings[i]) == len &&
		    strncmp(encodings[i], text, len) == 0)
			break;
	r->why = "url, base64, hex, text, files, link or gemini_file, then a "
	    "selector (get, body, gs and s3 are not supported yet by this "
	    "version)";
	if (i == count)
		return PO_EINVAL;
	a->encoding = encodings[i];
	if (*rest == '\0' && strcmp(a->encoding, "files") == 0)
		return 0;	/* an empty selector is the whole response */
	return selector_parse(rest, strlen(rest), &a->selector, &r->why);
}

/* A selector of the answer, 'sum:/pointer', or '{input:/pointer}'. */
static int
figure_parse(struct reading *r, const char *text, size_t len,
    struct cost_term *ret)
{
	ret->is_input = len > 8 && strncmp(text, "{input:", 7) == 0 &&
	    text[len - 1] == '}';
	if (ret->is_input) {
		text += 7;
		len -= 8;
	}
	ret->is_sum = strncmp(text, "sum:/", 5) == 0;
	if (ret->is_sum) {
		text += 4;
		len -= 4;
	}
	return selector_parse(text, len, &ret->selector, &r->why);
}

static int
read_figure(struct reading *r, const char *text, void *ret)
{
	return figure_parse(r, text, strlen(text), ret);
}

/* usage = {'in=/usage/input_tokens'} */
static int
read_usage(struct reading *r, const char *text, void *ret)
{
	struct cost_term *term = ret;
	size_t len = strcspn(text, "=/{: ");
	int rc = 0;

	r->why = "name=selector, such as 'in=/usage/input_tokens'";
	if (len == 0 || text[len] != '=')
		return PO_EINVAL;
	if ((rc = figure_parse(r, text + len + 1, strlen(text + len + 1),
	    term)) < 0)
		return rc;
	if ((rc = read_text(text, len, &term->name)) < 0)
		selector_done(&term->selector);
	return rc;
}

/*
 * price = {'0.05', 'owner/model: 0.20', '2027-01-01 m: in=1.25/M out=10/M'}
 * A model's name may have colons, but no blank behind one.
 */
static int
read_price(struct reading *r, const char *text, void *ret)
{
	struct price *p = ret;
	const char *colon = NULL, *at = NULL;
	size_t len = 0;
	int rc = 0;

	r->why = "'[YYYY-MM-DD] [model:] usage=price ...', where a price such "
	    "as 1.25/M is that of a million";
	if (strlen(text) > 10 && text[4] == '-' && text[10] == ' ' &&
	    day_parse(text, &p->since) == 0)
		text += 11;
	for (at = text; (at = strstr(at, ": ")) != NULL; at++)
		colon = at;
	if (colon != NULL) {
		if (memchr(text, ' ', (size_t)(colon - text)) != NULL)
			return PO_EINVAL;
		if ((rc = read_text(text, (size_t)(colon - text),
		    &p->model)) < 0)
			return rc;
		text = colon + 2;
	}
	while (rc == 0 && *(text += strspn(text, " ")) != '\0') {
		len = strcspn(text, " ");
		rc = price_part(text, len, p);
		text += len;
	}
	if (rc == 0 && p->count == 0)
		rc = PO_EINVAL;
	if (rc < 0)
		price_done(p);
	return rc;
}

static int
read_rates(struct reading *r, const char *text, void *ret)
{
	r->why = "a line \"model NAME\", then lines such as \"in=2/M "
	    "out=10/M\", conditions first";
	return pricelist_check(slice_of(text)) != 0 ? PO_EINVAL :
	    read_text(text, strlen(text), ret);
}

static int
read_bound(struct reading *r, const char *text, void *ret)
{
	r->why = "'[~][model: ]usage=factor*factor', such as "
	    "'seconds=/duration*/count|1'";
	return !bound_rule_is_valid(text) ? PO_EINVAL :
	    read_text(text, strlen(text), ret);
}

static int
read_catalog_rule(struct reading *r, const char *text, void *ret)
{
	r->why = "'id=ID list=LIST', followed for other units than tokens by "
	    "'type=video unit=second size=/duration'";
	if (!catalog_rule_is_valid(text))
		return PO_EINVAL;
	return read_text(text, strlen(text), ret);
}

/* "in=1.25/M", or the price alone */
static int
price_part(const char *text, size_t len, struct price *ret)
{
	const char *equals = memchr(text, '=', len);
	size_t name = equals != NULL ? (size_t)(equals - text) : 0;
	size_t skip = equals != NULL ? name + 1 : 0;
	char each[64] = "";
	bool is_million = len > skip + 2 && memcmp(text + len - 2, "/M",
	    2) == 0;
	int rc = 0;

	if (ret->count == PRICE_PARTS || len - skip >= sizeof(each) ||
	    (equals == NULL && ret->count > 0))
		return PO_EINVAL;
	(void)snprintf(each, sizeof(each), "%.*s",
	    (int)(len - skip - (is_million ? 2 : 0)), text + skip);
	if (num_decimal_check(each) < 0 || (is_million &&
	    num_decimal_mul(each, "0.000001", each, sizeof(each)) < 0))
		return PO_EINVAL;
	if (equals != NULL)
		rc = read_text(text, name, &ret->parts[ret->count].usage);
	if (rc == 0)
		rc = read_text(each, strlen(each),
		    &ret->parts[ret->count].each);
	ret->count++;		/* price_done() frees what is there */
	return rc;
}

static void
text_done(void *value)
{
	mem_free(*(char **)value);
}

static void
currency_done(void *value)
{
	struct currency *c = value;

	mem_free(c->code);
	selector_done(&c->selector);
}

static void
body_done(void *value)
{
	mem_free(((struct call *)value)->body);
}

static void
header_done(void *value)
{
	struct header *h = value;

	mem_free(h->name);
	template_done(&h->value);
}

static void
url_done(void *value)
{
	template_done(value);
}

static void
pointer_done(void *value)
{
	selector_done(value);
}

static void
condition_done(void *value)
{
	predicate_done(value);
}

static void
match_done(void *value)
{
	struct match *m = value;

	selector_done(&m->selector);
	selector_done(&m->fallback);
	template_done(&m->value);
}

static void
figure_done(void *value)
{
	struct cost_term *term = value;

	selector_done(&term->selector);
	mem_free(term->name);
}

static void
price_done(void *value)
{
	struct price *p = value;
	size_t i = 0;

	for (i = 0; i < p->count; i++) {
		mem_free(p->parts[i].usage);
		mem_free(p->parts[i].each);
	}
	mem_free(p->model);
	*p = (struct price){ .since = 0 };
}

/*
 * parts.h - what a compiled provider is made of; for this room alone.
 */
#ifndef PAYONCE_PARTS_H
#define PAYONCE_PARTS_H

#include "common/jtext.h"
#include "provider/batch/carrier.h"
#include "provider/price/pricelist.h"
#include "provider/provider.h"

#define SELECTOR_DEPTH	16
#define PROVIDER_ID_MAX		1024
#define PROVIDER_URL_MAX	4096
#define PROVIDER_TEXT_MAX	1000	/* a provider's words, for people */

/* What selectors look at: an answer with its body as clean JSON, or none. */
struct view {
	const struct answer	*answer;	/* NULL: a saved body alone */
	struct jtext		 body;
	bool			 is_too_deep;	/* so there is no body */
	const struct task_context *task;	/* for predicates, or NULL */
	const struct fees	*fees;		/* NULL: those of the body */
	bool			 is_listed;	/* {listed}, for cost.free_if */
};

struct selector {
	char	*header;		/* "header:Name", else NULL */
	char	*segments[SELECTOR_DEPTH];
	size_t	 count;
};

struct selectors {
	struct selector	*v;
	size_t		 count;
};

enum part_op { PART_THERE, PART_EQUALS, PART_CONTAINS, PART_ABOVE };

enum part_source {
	PART_OF_RESPONSE, PART_OF_INPUT, PART_OF_MODEL, PART_OF_LISTING
};

struct predicate_part {
	enum part_source source;
	bool		 is_negated;	/* "!" */
	bool		 may_be_empty;	/* "?" */
	struct selector	 selector;
	enum part_op	 op;
	char		*text;
};

struct predicate {
	int			 status;	/* 0: any 2xx */
	struct predicate_part	*parts;
	size_t			 count;
};

struct predicates {
	struct predicate	*v;
	size_t			 count;
};

struct words {
	char	**v;
	size_t	  count;
};

enum place {
	PLACE_TEXT,		/* as it is */
	PLACE_KEY, PLACE_MODEL, PLACE_ID, PLACE_OWN, PLACE_IDEM,
	PLACE_TASK, PLACE_ATTEMPT, PLACE_SINCE, PLACE_UNTIL, PLACE_INPUT,
	PLACE_POLL, PLACE_SAVED, PLACE_VAR, PLACE_FILE
};

struct template_part {
	enum place	 place;
	char		*text;		/* literal, or the argument */
	bool		 has_slashes;	/* {+x} */
	bool		 is_optional;	/* {?x} */
	struct selector	 selector;	/* of {input:/ptr}, {poll:/ptr} */
};

struct template {
	struct template_part	*parts;
	size_t			 count;
};

struct templates {
	struct template	*v;
	size_t		 count;
};

struct header {
	char		*name;
	struct template	 value;
};

struct headers {
	struct header	*v;
	size_t		 count;
};

/* How one request is built. */
struct call {
	char			*method;	/* NULL: GET */
	struct templates	 urls;		/* the first that works */
	struct headers		 headers;	/* beside the provider's */
	char			*body;		/* clean JSON with templates */
	unsigned int		 body_places;	/* what it uses: 1 << PLACE_ */
	bool			 is_form;	/* sent as form-data */
	struct words		 query;		/* members sent in the URL */
	int64_t			 timeout_ms;
	int64_t			 max_body;
};

enum { SUBMIT_RULES = SUBMIT_UNKNOWN, POLL_RULES = POLL_MISSED };

/* A URL of the answer that later requests may name: {saved:poll_url}. */
struct saved_url {
	struct selector	 selector;
	const char	*name;
};

struct saved_urls {
	struct saved_url	*v;	/* of one name the first there is */
	size_t			 count;
};

struct submit_rules {
	struct predicates	 preds[SUBMIT_RULES];
	struct words		 statuses[SUBMIT_RULES];
	struct predicates	 overloaded, busy, no_model;
	struct words		 maybe_billed;
	char			*refusals;	/* "usual"; NULL, "none" */
	struct selectors	 id, trace, retry_after, error;
	struct saved_urls	 saved_urls;
	bool			 is_id_own;
};

struct poll_rules {
	struct predicates	 preds[POLL_RULES];
	struct words		 words[POLL_RULES];
	struct selectors	 id, status, progress, error, retry_after;
	struct selectors	 queue_position;
	char			*progress_scale;
};

struct artifact_rule {
	struct selector	 selector;
	const char	*encoding;
};

struct artifact_rules {
	struct artifact_rule	*v;
	size_t			 count;
};

struct result_rules {
	struct predicates	 preds[POLL_RULES];
	struct artifact_rules	 artifacts;
	struct predicates	 complete;	/* a result needs no artifact */
	int64_t			 min;
	bool			 is_keyed;	/* downloads get the key */
	int64_t			 fetch_within_ms;	/* 0: not said */
	struct selectors	 error;
};

/* A value of a row, and what it must be. */
struct match {
	struct selector	 selector;
	struct selector	 fallback;	/* if the first finds nothing */
	struct template	 value;
};

struct matches {
	struct match	*v;
	size_t		 count;
};

struct find_rules {
	struct selectors	 rows;	/* of a list; none: the whole answer */
	struct matches		 matches;	/* all must hold */
	struct selectors	 id, time, status;
	struct predicates	 skip;		/* it cannot be listed */
	struct predicates	 ignore;	/* a row that is not ours */
	struct predicates	 more;		/* the list goes on */
	struct selectors	 next;		/* URL or cursor of a page */
	struct words		 page_param;	/* takes the cursor or offset */
	bool			 is_by_page;	/* the offset counts pages */
	int64_t			 retry_ms;	/* 0: by submit.timeout */
};

struct upload_rules {
	struct selectors	 address;	/* what an input gets */
	struct selectors	 put;		/* where the bytes go */
	struct selectors	 fields;	/* of a form that goes there */
	int64_t			 above;		/* in bytes; 0: any size */
	int64_t			 max_size;
};

struct cost_term {
	char		*name;		/* of a usage, else NULL */
	struct selector	 selector;
	bool		 is_input;	/* of the task's input */
	bool		 is_sum;	/* of all that the selector finds */
};

struct cost_terms {
	struct cost_term	*v;
	size_t			 count;
};

#define PRICE_PARTS	8

/* What one model costs from a day on, in all its parts. */
struct price {
	int64_t	 since;			/* days since 1970; 0: ever */
	char	*model;			/* NULL: any */
	size_t	 count;
	struct {
		char	*usage;		/* NULL: the only one there is */
		char	*each;		/* decimal */
	} parts[PRICE_PARTS];
};

struct prices {
	struct price	*v;
	size_t		 count;
};

struct currency {
	char		*code;		/* "EUR"; NULL: what selector finds */
	struct selector	 selector;
};

/* The last searches: a request and its response may name different models. */
struct listing_cache {
	bool		 has_vendor;
	struct slice	 vendor;
	unsigned int	 next;
	struct listing_slot {
		char		 model[128];
		struct slice	 entry;
		const char	*currency;	/* NULL: unused */
		bool		 is_guess;
	} slots[2];
};

struct cost_rules {
	char			*at;		/* "submit" ...; NULL: never */
	struct cost_terms	 values;	/* money: the first there is */
	char			*scale;		/* of these */
	struct cost_terms	 usages;	/* amounts that have a price */
	struct prices		 prices;
	struct currency		 currency;
	char			*list;		/* a vendor, "auto" or "none" */
	char			*platform;	/* or NULL */
	struct words		 catalog;	/* see price/catalog.h */
	char			*format;	/* of token usage, or NULL */
	char			*root, *tier;	/* for batches */
	char			*rates, *imported;	/* price list text */
	struct words		 bounds;
	struct predicates	 free;		/* failures that cost nothing */
	struct listing_cache	 cache;		/* list_price.c changes it */
};

struct gateway_rules {
	struct templates	 paid;
	struct headers		 free;		/* the name is the method */
	struct words		 live, costless;	/* see unlisted_api.h */
	struct words		 free_hosts;
	struct words		 uploads;	/* in two steps */
	struct selectors	 link;
	struct selectors	 id;
	struct words		 versions;	/* equal in the base's path */
	struct words		 labels;	/* see identity.h */
	struct words		 headers;
	struct call		 pending;	/* its body alone */
	bool			 has_lookups;
};

/* Environment variables; frontend/lib/vendors/sdks.h explains each list. */
struct sdk_rules {
	struct words		 account_headers, accounts, custom_headers;
	struct words		 keys, urls, fallback, unset, others;
	char			*path;
};

struct callback_rules {
	bool			 is_used;
	char			*address;	/* the gateway's; or NULL */
	struct words		 except_hosts;
	char			*query, *member, *secret_member, *challenge;
	struct call		 extra;		/* its body alone */
	struct selectors	 id;
	struct predicates	 unknown;
	char			*signature, *timestamp;		/* headers */
	char			*algorithm, *encoding, *prefix, *key_prefix;
	struct words		 parts;		/* of the signed text */
	struct call		 keys;
	struct selectors	 key;
};

struct stream_rules {
	struct predicates	 done, failed, stop;
	struct selectors	 unwrap;
	bool			 asks_usage;
};

/* JSON with the placeholders of frontend/batch/request/; NULL: unsupported. */
struct prompt_rules {
	char			*body, *system, *schema;
	char			*text, *image, *link, *document;
	char			*other_schema, *keyed_body, *keyed_document;
	char			*max_tokens, *model;	/* names, not JSON */
	struct words		 schema_models, keywords, demands;
	struct words		 model_bodies;	/* each "PATTERN JSON" */
	struct words		 requires;	/* an input has one of them */
};

struct answer_rules {
	struct selectors	 text, delta, tool, arguments, embedding;
	struct selectors	 refusal, stop;
	struct words		 complete, truncated, refused;
	struct words		 media_models;
	char			*thought_start, *thought_end;
};

/* What of batch { } has no place in the carrier's provider. */
struct batch_rules {
	struct carrier_limits	 limits;
	struct call		 line;		/* its body alone */
	struct selectors	 upload_to;
	struct headers		 upload_to_headers;
	struct templates	 remove;
	struct selectors	 created, finished, total, faults;
	struct predicates	 full, invalid, late;
	struct selectors	 line_id, response, status, error;
	struct predicates	 expired, canceled, free, retry;
	bool			 has_openapi_schema;
};

/* Lists are { v, count }, and numbers int64_t: keys.c fills them so. */
struct provider {
	char			*name;
	char			*secret;	/* its file; NULL: name */
	int64_t			 key_life_ms;	/* 0: for ever */
	char			*base;
	char			*client_base;	/* NULL: base */
	struct headers		 headers, account_headers;
	struct words		 key_hosts;
	struct words		 hosts;		/* "*": any, to download */
	char			*ca_file;	/* NULL: the system's */
	struct words		 tls_groups;
	bool			 reuses_connections;
	bool			 keeps_spares;
	char			*proxy;		/* NULL: none */
	struct words		 no_proxy;
	struct words		 model_prefixes;
	struct words		 vars;		/* "name=value" */
	bool			 is_sync;
	int64_t			 idem_ttl_s;
	int64_t			 lookup_s, lag_s;
	int64_t			 interval_ms;
	int64_t			 interval_max_ms;
	int64_t			 concurrency;	/* of a kind; 0: not said */
	int64_t			 poll_rate;	/* 0: no limit */
	struct call		 submit, poll, stream, result;
	struct call		 find, cancel, key_check, quote, upload;
	struct call		 pricing;
	bool			 has_form_brackets;
	char			*file_form;	/* NULL: not stated */
	struct call		 variant;	/* of submit: urls, body */
	struct predicates	 variant_when;
	struct batch_rules	 batch;
	struct provider		*carrier;	/* from batch { }, or NULL */
	struct provider		*rows;		/* of a carrier, else NULL */
	struct gateway_rules	 gateway;
	struct sdk_rules	 sdk;
	struct callback_rules	 callback;
	struct stream_rules	 stream_rules;
	struct prompt_rules	 prompt;
	struct answer_rules	 answer;
	struct find_rules	 find_rules;
	struct upload_rules	 upload_rules;
	struct submit_rules	 submit_rules;
	struct poll_rules	 poll_rules;
	struct result_rules	 result_rules;
	struct predicates	 cancel_preds[POLL_RULES];
	struct cost_rules	 cost;
	struct cost_rules	 quote_cost;	/* values alone */
	bool			 is_quoted;	/* it is asked for */
};

/* ---- selector.c: parsers give 0, PO_EINVAL with a reason, or PO_ENOMEM -- */

struct selector_walk {
	const struct selector	*selector;
	const char		*header;	/* still to be given */
	struct jtext		 body;
	struct jtext		 parent;	/* of the last member */
	struct jtext_iter	 iters[SELECTOR_DEPTH];
	size_t			 stars[SELECTOR_DEPTH];
	size_t			 depth;
	bool			 is_started;
};

int	selector_parse(const char *, size_t, struct selector *ret,
	    const char **ret_why);
void	selector_done(struct selector *);
void	selector_walk_init(struct selector_walk *, const struct selector *,
	    const struct view *);
/* a header's value comes back with is_header set, else JSON */
bool	selector_next(struct selector_walk *, struct jtext *ret,
	    bool *ret_is_header);
/* selector_text() is the first that is there and not null, as text. */
int	selector_text(const struct selector *, const struct view *,
	    char **ret);
int	selectors_text(const struct selectors *, const struct view *,
	    char **ret);

int	predicate_parse(const char *, struct predicate *ret,
	    const char **ret_why);
void	predicate_done(struct predicate *);
/* 0 or PO_ENOMEM: what could not be compared is not false */
int	predicate_holds(const struct predicate *, const struct view *,
	    bool *ret);
/* These two fill ret, with key, when one of the list fits. */
int	predicates_any(const struct predicates *, const struct view *,
	    const char *key, struct rule *ret);
bool	words_any(const struct words *, const char *, const char *key,
	    struct rule *ret);
bool	words_have(const struct words *, const char *);

/* ---- template.c --------------------------------------------------------- */

enum template_mode { TEMPLATE_PLAIN, TEMPLATE_URL, TEMPLATE_HEADER };

struct scope {
	const struct provider		*provider;
	const struct task_context	*task;
	struct jtext			 input;		/* clean */
	struct jtext			 poll;		/* clean, or absent */
	bool				 is_secret;	/* has {key} */
	char				*error;		/* for people */
};

int	template_parse(const char *, struct template *ret,
	    const char **ret_why);
void	template_done(struct template *);
bool	template_uses(const struct template *, enum place);
/* template_suits(): the id and the URLs that it names are those of the task. */
bool	template_suits(const struct template *, const struct task_context *);
/* template_var() is the value of {var:name}, or NULL. */
const char	*template_var(const struct provider *, const char *name);
/* PO_ENOENT: a value is absent (scope->error says which) */
int	template_expand(const struct template *, enum template_mode,
	    struct scope *, struct buf *out);

/* template_typed() finds the input's value behind a lone {input...}. */
bool	template_typed(const struct template *, struct scope *,
	    struct jtext *ret);

/* body_compile() fills body and body_places. */
int	body_compile(const char *, struct call *, const char **ret_why);
bool	body_uses(const struct call *, enum place);
int	body_expand(const char *clean, struct scope *, struct buf *out);

/* ---- request.c, batch/carrier.c ------------------------------------------ */

int	request_build(const struct provider *, const struct call *,
	    const struct task_context *, struct request *ret, char **ret_error);
/* Describes the carrier's provider; the caller frees that in any case. */
int	carrier_describe(const struct provider *, const struct desc *,
	    struct desc **ret);

/* ---- batch/batch_state.c ------------------------------------------------- */

/* 1, 0 or an error. */
int	batch_holds(const struct predicates *, const struct view *);
/* The first value that is not empty. */
struct jtext	batch_value(const struct selectors *, const struct view *);
/* The sum of the counts; -1 if there is none. */
int64_t	batch_count(const struct selectors *, const struct view *);
/* Appends a member, unless text is NULL or empty. */
void	batch_put_text(struct buf *, const char *name, const char *text);

/* ---- find.c ------------------------------------------------------------- */

/* The seconds since 1970 between which the task's request was made. */
void	find_window(const struct task_context *, int64_t *ret_since,
	    int64_t *ret_until);
/* Goes on from a page with this many rows; is_past: they reach far enough. */
int	find_next_page(const struct provider *, const struct view *,
	    const char *url, size_t rows, bool is_past, struct find_pages *);
/* Whether an object has the task's label, as a listed one must. */
int	find_matches(const struct provider *, const struct task_context *,
	    const struct view *, bool *ret);
/* find_uses() says whether the look-up or a match has that placeholder. */
bool	find_uses(const struct provider *, enum place);

/* ---- find_input.c ------------------------------------------------------- */

/* From the worst to the best. */
enum find_fit { FIT_NONE, FIT_EXCEPT_FILES, FIT_EXACT };

enum find_fit	find_input_compare(struct jtext copy, struct jtext input);
/* Whether the database has lost the whole input; see payonce.search_input(). */
bool		find_input_is_lost(struct jtext input);

/* ---- submit.c ----------------------------------------------------------- */

/* usual_class() is SUBMIT_UNKNOWN where the status proves nothing. */
enum submit_class	usual_class(int status);
/* Both fill the verdict of an accepted request, or say why they cannot. */
int	submit_read_id(const struct provider *, const struct task_context *,
	    const struct selectors *, const struct view *,
	    struct submit_verdict *);
int	submit_read_urls(const struct provider *, const struct view *,
	    struct submit_verdict *);

/* ---- poll.c ------------------------------------------------------------- */

/*
 * poll_read_first() turns an accepted submit into SUBMIT_RESULT or
 * SUBMIT_FAILED when the response already is what the last poll would return.
 */
int	poll_read_first(const struct provider *, const struct task_context *,
	    const struct view *, struct submit_verdict *);

/* ---- artifacts.c -------------------------------------------------------- */

bool	artifacts_is_link_rule(const struct artifact_rule *);
/* Appends only what the rules "link" and "gemini_file" find to download. */
int	artifacts_list_links(const struct provider *, const struct view *,
	    struct poll_verdict *);
/* artifacts_list() appends what result.artifact finds: 0 or PO_ENOMEM. */
int	artifacts_list(const struct provider *, const struct view *,
	    struct poll_verdict *);

/* ---- state.c ------------------------------------------------------------ */

/* Whether the first selector names a member, without an index or wildcard. */
bool	state_can_set(const struct selectors *);

/* ---- form.c ------------------------------------------------------------- */

/*
 * A member with the text FORM_FILE is the file that is uploaded.  PO_EINVAL: no
 * object, or a member that no form can hold.
 */
#define FORM_FILE	"payonce-upload:"
int	form_encode(const char *json, const char *boundary,
	    const struct upload *, bool has_brackets, struct buf *out);

/* ---- url.c -------------------------------------------------------------- */

struct url_parts {
	const char	*scheme, *host, *port, *rest;
	size_t		 scheme_len, host_len, port_len;
	bool		 has_user;
};

int	url_split(const char *, struct url_parts *ret);
bool	host_list_has(const struct words *, const struct url_parts *);

/* ---- money.c ------------------------------------------------------------ */

/* Under cost.at = both, reads the cost.value of a final response. */
int	cost_settle(const struct provider *, const struct task_context *,
	    const struct view *, char **cost, char **currency);
/* cost_is_at() says whether the price stands in that answer: "submit" ... */
bool	cost_is_at(const struct provider *, const char *place);
/*
 * cost_read() leaves *ret NULL when the answer does not say.  What the input
 * asks for counts only with a result: it is no bill.
 */
int	cost_read(const struct cost_rules *, const struct task_context *,
	    const struct view *, bool has_result, char **ret,
	    char **ret_currency);
/*
 * cost_of() is cost_read() with the price lists as the last resort, plus the
 * fees of tools.  If one has no price, the sum goes to ret_partial instead.
 */
int	cost_of(const struct provider *, const struct task_context *,
	    const struct view *, bool has_result, char **ret,
	    char **ret_currency, struct cost_estimate *ret_partial);
/* Whether the shipped price list has the model; users' rates do not count. */
bool	listed_has_model(const struct provider *, const char *model);
/* The response within the body, by cost.root. */
struct jtext	cost_root(const struct provider *, const struct view *);
/*
 * Whether an error states a cost or billable units above 0.  Tokens are no
 * such statement, and neither is any usage in the events of a stream.
 */
int	 cost_is_stated(const struct provider *, const struct view *,
	    bool is_stream, bool *ret);
/* Finds whether a throttled response reports an overload. */
int	 submit_read_overload(const struct provider *, const struct view *,
	    struct submit_verdict *);
/* Makes a refusal that states a bill final, and gives it that cost. */
int	 submit_read_bill(const struct provider *, const struct view *,
	    bool is_stream, struct submit_verdict *);
/* Sets a failure's cost to 0 if cost.free_if holds and it states no other. */
int	 cost_waive(const struct provider *, const struct view *, char **cost,
	    char **currency);
const struct price	*cost_price_for(const struct cost_rules *,
			    const struct task_context *);
/* decimal_to_i64() is text * factor, cut; PO_EINVAL or PO_ERANGE. */
int	decimal_to_i64(const char *, const char *factor, int64_t *ret);
bool	decimal_is_above(const char *, const char *);

/* ---- price/list_price.c, price/bound.c ----------------------------------- */

struct slice	listed_entry(const struct provider *, const char *model,
		    const char **ret_currency);
/* The vendors whose prices also apply, as "openai,anthropic". */
struct slice	listed_resells(struct slice vendor);
/* Takes the next name off such a list. */
bool		listed_next_name(struct slice *list, struct slice *ret);
/*
 * Whether the usage "balance", which is money, is in the currency of the
 * model's rates.  A block's attribute "yuan" names hosts at which it is not.
 */
bool		listed_counts_balance(const struct provider *,
		    const struct task_context *);
enum { BLOCK_NAME_MAX = 128 };
/* VENDOR-SUFFIX, in ret; absent if either part is. */
struct slice	listed_block_name(const struct provider *, const char *suffix,
		    char ret[BLOCK_NAME_MAX]);
/* The model's entry in the blocks of that name. */
struct slice	listed_supplement(const struct provider *, const char *suffix,
		    const char *model);
struct rate_query listed_query(const struct provider *,
		    const struct task_context *, const char *tier,
		    int64_t input_tokens);
/* Adds the cost of the response's tokens to sum; PO_ENOENT: unknown. */
int	listed_cost(const struct provider *, const struct task_context *,
	    const struct view *, char *sum, const char **ret_currency);
bool	bound_rule_is_valid(const char *);
/* Whether it is a token API, and its cost.price (or NULL) is for tokens. */
bool	cost_is_by_token(const struct provider *, const struct price *own);

/* ---- price/fee_price.c --------------------------------------------------- */

/* Adds the response's fees to the amount, and names those without a price. */
void	fees_add(const struct provider *, const struct task_context *,
	    const struct view *, struct cost_estimate *sum);
/* Names a fee that the request's tools may incur and that has no price. */
const char *fees_unpriced(const struct provider *, const struct task_context *,
	    struct jtext request, const char *currency);
void	fees_note_missing(struct cost_estimate *, const char *title);

/* ---- price/usage_estimate.c ---------------------------------------------- */

/* For a stream that brought so many tokens.  0 or PO_ENOMEM. */
int	estimate_stream(const struct provider *, const struct task_context *,
	    const struct view *, int64_t arrived, struct cost_estimate *ret);
/* For a whole response in which cost_of() found no cost.  0 or PO_ENOMEM. */
int	estimate_response(const struct provider *, const struct task_context *,
	    const struct view *, struct cost_estimate *ret);

/* ---- answer.c ----------------------------------------------------------- */

int	view_open(struct view *, const struct answer *, struct buf *clean);
/* view_fault() is the reason for which there is no body. */
const char	*view_fault(const struct view *);
int	view_error(const struct selectors *, const struct view *, char **ret);
/*
 * view_refusal() is {"http_status": 400, "error": <the body>}, with the member
 * "cause": "model" where submit.no_model_if holds.
 */
int	view_refusal(const struct provider *, const struct view *, char **ret);
int64_t	view_retry_after(const struct selectors *, const struct view *);
/* answer_header() is a header's value or NULL. */
const char	*answer_header(const struct answer *, const char *name);
/* day_parse() reads "2027-01-31..." as days since 1970; PO_EINVAL */
int	day_parse(const char *, int64_t *ret);
/* time_parse() reads that with a time, or seconds since 1970; PO_EINVAL */
int	time_parse(const char *, int64_t *ret);

#endif

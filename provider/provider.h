/*
 * provider.h - what a provider's declarative file means, compiled.
 *
 * A file is read by conf/ into a flat struct desc (key, values, where it
 * stood).  provider_compile() checks all of it and makes the parts that the
 * workers run: templates, selectors, predicates.  Everything here is pure:
 * no file, no socket, no clock.  The format: doc/provider.conf.5.
 *
 * Selector   JSON pointer (RFC 6901) where a segment "*" is every element,
 *            or "header:Name".
 * Predicate  [HTTP status] [selector[=text|~substring|>number]] ...; all
 *            parts must hold; a selector alone: there, not null, not empty.
 *            Texts are compared without case.  Without a status it holds for
 *            2xx answers alone.
 * Template   {key} {model} {id} {own} {idem} {task} {attempt} {since} {until}
 *            {input} {input:/ptr} {poll:/ptr} {saved:name} {var:name}, in an
 *            upload {file} {file:name} {file:type}; {+x} keeps slashes; {?x}
 *            drops the JSON member when absent.
 */
#ifndef PAYONCE_PROVIDER_H
#define PAYONCE_PROVIDER_H

#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/statedir/locate.h"

/* ---- desc.c: the flat description ------------------------------------ */

struct desc_item {
	char	 *key;		/* "submit.url", "base" */
	char	**values;	/* NULL-terminated */
	size_t	  nvalues;
	char	 *file;		/* where it stood; NULL = not from a file */
	int	  line;
	uint32_t  hash;		/* of the key */
};

struct desc {
	char			*name;
	struct desc_item	*items;
	size_t			 count;
};

int	 desc_new(const char *name, struct desc **ret);
void	 desc_free(struct desc **);
void	 desc_unset(struct desc *, const char *key);
/* desc_set() replaces a key's values. */
int	 desc_set(struct desc *, const char *key, const char *const *values,
	    size_t nvalues, const char *file, int line);
const struct desc_item	*desc_find(const struct desc *, const char *key);
/* desc_merge() copies every key that over sets; keeps the rest. */
int	 desc_merge(struct desc *, const struct desc *over);
/* desc_serialize() and desc_deserialize() carry it to a worker. */
int	 desc_serialize(const struct desc *, struct buf *);
int	 desc_deserialize(const void *, size_t, struct desc **ret);

/* ---- compile ----------------------------------------------------------- */

struct provider;

/*
 * provider_compile() returns 0 or PO_EINVAL/PO_ENOMEM with *ret_error (the
 * caller mem_free()s) as "file:line: key: what was expected, what was found".
 */
int	 provider_compile(const struct desc *, struct provider **ret,
	    char **ret_error);
/* The same without its carrier, which takes as much memory again. */
int	 provider_compile_plain(const struct desc *, struct provider **ret,
	    char **ret_error);
void	 provider_free(struct provider **);

bool		 provider_is_sync(const struct provider *);
/* How long after a submit its request may be missing from the list. */
int		 provider_find_lag_s(const struct provider *);
/* Whether a rate limit is a refusal, and no refusal may be billed. */
bool		 provider_throttles_free(const struct provider *);
bool		 provider_has_result_fetch(const struct provider *);
/* Whether a poll never has output, and the file gives its form, as fal's. */
bool		 provider_has_plain_status(const struct provider *);
/* whether a lost request is looked up, and not only shown to a person */
bool		 provider_has_find(const struct provider *);
bool		 provider_has_key_check(const struct provider *);
/* whether there is a look-up, if only for a person */
bool		 provider_has_list(const struct provider *);
/* Whether the look-up reads a list, and not the request itself. */
bool		 provider_finds_in_list(const struct provider *);
/* Whether a 404 for the look-up means that the provider lacks the request. */
bool		 provider_404_is_miss(const struct provider *);
/*
 * provider_find_echo() appends what a look-up recognizes a request by, as a
 * list of pointers into its input: ["/text"].  Equal inputs look the same then.
 * Nothing where an id of ours is found, which belongs to one attempt.
 */
int		 provider_find_echo(const struct provider *, struct buf *out);
/* whether the price is asked for before each submission */
bool		 provider_asks_quote(const struct provider *);
/* by an address that differs each time, so never where resends are safe */
bool		 provider_has_upload(const struct provider *);
size_t		 provider_upload_max(const struct provider *);
size_t		 provider_upload_above(const struct provider *);
const char	*provider_file_form(const struct provider *);
/* whether its files are downloaded without the key */
bool		 provider_has_keyless_links(const struct provider *);
/* whether a submit tells our own id, which is the idempotency key as well */
bool		 provider_sends_own(const struct provider *);
/* seconds for which a resend with the same key is safe; 0: no such key */
int		 provider_idempotency_ttl_s(const struct provider *);
/* seconds that a submission may take in all, rounded up */
int		 provider_submit_timeout_s(const struct provider *);
/* seconds for which a look-up may hit; 0: no look-up */
int		 provider_lookup_window_s(const struct provider *);
/*
 * provider_poll_delay_ms() is the time to the next question about a request
 * that has been out for out_ms, after so many missed polls in a row.
 */
int64_t		 provider_poll_delay_ms(const struct provider *,
		    int64_t out_ms, unsigned int missed);
/* the default concurrency of its kinds; 0: not said */
int		 provider_concurrency(const struct provider *);
/* questions a second for all tasks of a kind; 0: as many as there are */
int64_t		 provider_poll_rate(const struct provider *);
/* the URL in front of the paths of its requests */
const char	*provider_base(const struct provider *);
/* the file of secrets_dir that has the key */
const char	*provider_secret_name(const struct provider *);
/* for how long a key is good once it was read; 0: for ever */
int64_t		 provider_key_life_ms(const struct provider *);
/* certificates that are trusted, absolute path; NULL: the system's */
const char	*provider_ca_file(const struct provider *);
bool		 provider_keeps_spares(const struct provider *);
bool		 provider_reuses_connections(const struct provider *);
const char	*provider_tls_groups(const struct provider *);	/* or NULL */
/* the proxy that all its requests go through, as a URL; NULL: none */
const char	*provider_proxy(const struct provider *);
/* the nth exception to that; NULL after the last */
const char	*provider_no_proxy(const struct provider *, size_t n);
/* < 0: not said */
int64_t		 provider_fetch_within_ms(const struct provider *);

/* ---- requests ------------------------------------------------------------ */

/* A file that the provider has to have before the request that names it. */
struct upload {
	char	*name;
	char	*type;		/* "image/png" */
	char	*data;
	size_t	 len;
	char	*link;		/* serves if the upload is refused; or NULL */
};

/* Where the bytes of an upload go in a second request. */
struct upload_target {
	char	*url;		/* NULL: the first request had them */
	char	*fields;	/* of a form to POST, as JSON; NULL: PUT */
};

/* What templates may name.  Borrowed by the call. */
struct task_context {
	int64_t		 task;
	int		 attempt;
	int64_t		 created_us;
	int64_t		 marked_us;	/* the request left then; 0: ? */
	bool		 is_sent_later;	/* or at any time after that */
	const char	*key;		/* the provider's secret */
	const char	*model;
	const char	*own_id;
	const char	*idem_key;
	const char	*request_id;	/* NULL before it exists */
	const char	*poll_url;	/* saved:poll_url, or NULL */
	const char	*result_url;
	const char	*cancel_url;
	const char	*origin;	/* replaces that of base, or NULL */
	const char	*input;		/* JSON text */
	size_t		 input_len;
	/* Of the earlier response that the input names; 0: unknown. */
	int64_t		 stored_tokens;
	const char	*poll;		/* JSON, the poll's answer, or NULL */
	const struct upload *upload;	/* or NULL */
	bool		 omits_account;	/* as its paid request did */
	bool		 is_foreground;	/* the request awaits its result */
};

/* Of account_header; "" if there is none.  0 or PO_ENOMEM. */
enum { ACCOUNT_DIGEST_SIZE = 17 };
int	 provider_digest_account(const struct desc *,
	    char ret[ACCOUNT_DIGEST_SIZE]);

struct request {
	char	 *method;
	char	 *url;
	char	**headers;	/* "Name: value", NULL-terminated */
	char	 *body;		/* NULL: none */
	size_t	  body_len;
	int	  rest_fd;	/* borrowed: rest_len more bytes of the body */
	size_t	  rest_len;
	int64_t	  timeout_ms;
	size_t	  max_body;	/* of the answer */
};

void	 request_done(struct request *);

/* Whether this task's submit is a form, whose files have names. */
bool	 provider_sends_form(const struct provider *,
	    const struct task_context *);
/* Appends the ";name=..." by which a data: URL names a file of a form. */
int	 form_put_file_name(const char *name, struct buf *);

/* All: 0, PO_ENOMEM, or PO_EINVAL with *ret_error for people. */
int	 provider_build_submit(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
int	 provider_build_poll(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
/*
 * provider_can_poll() is false where no later time and no other key brings
 * anything: a poll by a saved URL alone has none for an id that a person
 * brought.  A sync provider has no poll; what is known by its id is fetched by
 * provider_build_result(), where its file has that.
 */
bool	 provider_can_poll(const struct provider *,
	    const struct task_context *);
int	 provider_build_result(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
int	 provider_build_find(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
int	 provider_build_quote(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
/*
 * provider_build_upload() begins to give the task's upload to the provider.
 * Where the answer names a URL for the bytes, they follow by
 * provider_build_put(), whose caller moves them into ret->body unless that has
 * a form.  No key goes there: the URL itself is the right to write.
 */
int	 provider_build_upload(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
int	 provider_build_put(const struct provider *,
	    const struct task_context *, const struct upload_target *,
	    struct request *ret, char **ret_error);
/*
 * provider_build_key_check() is a GET that the provider answers with 401 or 403
 * where it refuses the key, and that costs nothing.  PO_EINVAL: the file names
 * none.
 */
int	 provider_build_key_check(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
/* Whether a response to that shows a valid key that may not make this GET. */
bool	 provider_key_is_restricted(int status, const char *body);
/* provider_build_pricing() asks for the price of the task's model. */
int	 provider_build_pricing(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
/*
 * provider_build_cancel(): some providers delete a finished request and its
 * files for it, so send it only to one that has just been called unfinished.
 */
int	 provider_build_cancel(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
/* provider_build_stream() is a GET that ends when the generation does. */
int	 provider_build_stream(const struct provider *,
	    const struct task_context *, struct request *ret, char **ret_error);
bool	 provider_can_stream(const struct provider *,
	    const struct task_context *);
/* provider_can_cancel() is to it what provider_can_poll() is to the poll. */
bool	 provider_can_cancel(const struct provider *,
	    const struct task_context *);
/*
 * provider_build_download() is a GET; the key goes only to key_hosts.  How long
 * it may take is the caller's to say.
 */
int	 provider_build_download(const struct provider *,
	    const struct task_context *, const char *url, struct request *ret,
	    char **ret_error);

/* ---- answers --------------------------------------------------------- */

struct answer {
	int		  status;	/* HTTP status */
	const char	**headers;	/* "Name: value", NULL-terminated */
	const char	 *body;
	size_t		  body_len;
	bool		  is_cut;	/* body is only its beginning */
};

/* Which line of the file decided; key NULL: none did. */
struct rule {
	const char	*key;		/* "submit.rejected_if" */
	size_t		 nth;		/* of its values */
};

enum submit_class {
	SUBMIT_ACCEPTED,	/* request_id is set */
	SUBMIT_RESULT,		/* the answer is the result */
	SUBMIT_REJECTED,
	SUBMIT_THROTTLED,
	SUBMIT_ACCOUNT,
	SUBMIT_DUPLICATE,	/* our own id was accepted before */
	SUBMIT_FAILED,		/* over, with nothing, and maybe billed */
	SUBMIT_UNKNOWN,		/* nothing listed matched: ambiguous */
	SUBMIT_CLASS_MAX
};

/* Strings are mem_free()d by submit_verdict_done(); NULL = absent. */
/* What a response of unknown cost has probably cost. */
struct cost_estimate {
	char		 amount[64];	/* "": the reservation stands */
	const char	*currency;	/* the provider's, or a constant */
	char		 missing[160];	/* paid work that it leaves out */
};

struct submit_verdict {
	enum submit_class class;
	struct rule	 rule;
	char	*request_id;
	char	*poll_url;
	char	*result_url;
	char	*cancel_url;
	char	*cost;
	char	*currency;
	struct cost_estimate estimate;
	char	*error;		/* the provider's own words, and its trace */
	char	*reason;	/* machine word: http_503 */
	char	*refusal;	/* of a refusal or failure: the answer */
	bool	 may_be_billed;	/* throttled or account, yet never re-sent */
	bool	 is_overload;	/* throttled, and not by a rate limit */
	bool	 has_own_error;	/* the vendor's error body, not a proxy's */
	int64_t	 retry_after_ms;	/* < 0: not said */
};

enum poll_class {
	POLL_PENDING,
	POLL_DONE,		/* finished: go and see the result */
	POLL_FAILED,
	POLL_CANCELED,
	POLL_GONE,		/* the provider no longer knows it */
	POLL_PARK,		/* ended with nothing */
	POLL_MISSED,		/* not an answer: try again later */
	POLL_ACCOUNT,		/* 401 and the like: the kind is to be held */
	POLL_CLASS_MAX
};

struct artifact {
	char	*encoding;	/* "url", "base64", "hex", "text", "body" */
	char	*value;		/* the URL, or the encoded bytes */
	const char *lost;	/* a worker's: why it cannot be had, or NULL */
	char	 type[48];	/* of bare samples (speech.h), else "" */
};

enum {
	QUEUE_LEFT = -1,
	QUEUE_UNKNOWN		/* the provider never tells */
};

struct poll_verdict {
	enum poll_class	 class;
	struct rule	 rule;
	char		*unlisted;	/* a word the file does not list */
	int		 progress;	/* permille, < 0: not said */
	int		 place;		/* in the queue, from 1; or QUEUE_ */
	char		*cost;
	char		*currency;
	struct cost_estimate estimate;
	char		*error;
	char		*reason;
	int64_t		 retry_after_ms;
	/* filled by provider_read_result(), and by poll when they are one */
	char		*result;	/* JSON text, safe for jsonb, or NULL */
	struct artifact	*artifacts;
	size_t		 nartifacts;
};

/*
 * The readers return 0 with a verdict whatever the answer holds, or
 * PO_ENOMEM: after a submit that means "sent, no usable answer".
 *
 * submit: an accepted answer whose poll URL leads to a host that the file
 * does not allow stays SUBMIT_ACCEPTED, since its id is paid for; poll_url is
 * NULL, reason "foreign_poll_url", error says so.  poll.url may have a second
 * form that needs no saved URL (the shipped files do); without one
 * provider_can_poll() is false: park, with the id.
 *
 * poll, result: poll_verdict.result is {"output": <the provider's body>},
 * clean JSON that jsonb takes.  A task may get members beside "output";
 * provider_read_saved() looks at "output" alone.  Artifacts are all that
 * result.artifact finds; "text" ones count only where there is no other, and
 * need no download.  An answer that is a file itself (speech) is done without
 * a result: its one artifact is "body".  Where the provider says that it
 * failed, result is {"http_status": 400, "error": <its body>}, so that an
 * application sees why; submit_verdict.refusal is the same.
 *
 * cancel: POLL_CANCELED, or POLL_DONE: too late, it has ended by itself, or
 * POLL_PENDING: the provider was asked, and may still finish it.  All else is
 * POLL_MISSED.
 *
 * Reasons: provider_failed, provider_canceled, provider_gone,
 * ended_with_nothing, result_too_large, not_json, json_too_deep, no_status,
 * answer_of_another, http_NNN.
 */
int	 provider_read_submit(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct submit_verdict *ret);
int	 provider_read_poll(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct poll_verdict *ret);
int	 provider_read_result(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct poll_verdict *ret);
int	 provider_read_cancel(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct poll_verdict *ret);
/* a hit fills verdict like an accepted submit; a miss is SUBMIT_UNKNOWN */
int	 provider_read_find(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct submit_verdict *ret);
/* A look-up that follows paging.  It starts zeroed. */
struct find_pages {
	char			*next_url;	/* NULL: it is complete */
	size_t			 pages;
	size_t			 rows;
	bool			 is_ambiguous;	/* repeating will not help */
	struct submit_verdict	 hit;		/* request_id NULL: none */
	/*
	 * A JSON array of the ids of requests that differ only in files that
	 * cannot be compared.  It is NULL until a page has been read.
	 */
	char			*lookalikes;
};
/* Adds the 2xx response to url.  A hit counts once next_url is NULL. */
int	 provider_read_find_page(const struct provider *,
	    const struct task_context *, const char *url,
	    const struct answer *, struct find_pages *);
void	 find_pages_done(struct find_pages *);
/* For how long after the mark a look-up that misses is repeated. */
int64_t	 provider_find_retry_s(const struct provider *);
/* A request that looks like the task's; what its row does not say is NULL. */
struct find_hit {
	char	*id;
	char	*time;
	char	*status;
	bool	 is_exact;	/* its files were compared too */
};

/*
 * provider_read_hits() lists up to cap of them, for a person; is_cut: there may
 * be more.  PO_EINVAL: the answer is no JSON.  The caller ends each hit.
 */
int	 provider_read_hits(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct find_hit *ret, size_t cap, size_t *ret_count,
	    bool *ret_is_cut);
void	 find_hit_done(struct find_hit *);
/*
 * provider_read_quote(): nothing can have been bought, so each 4xx but 408 says
 * what it means.  SUBMIT_ACCEPTED has a cost, or none where the provider knows
 * no price; SUBMIT_UNKNOWN: ask again later.
 */
int	 provider_read_quote(const struct provider *,
	    const struct task_context *, const struct answer *,
	    struct submit_verdict *ret);
/*
 * provider_read_upload(): of SUBMIT_ACCEPTED request_id is the address or the
 * id by which an input names the file, and *ret_target where its bytes go.
 * provider_put_class() is about the answer to these.
 */
int	 provider_read_upload(const struct provider *, const struct answer *,
	    struct submit_verdict *ret, struct upload_target *ret_target);
void	 upload_target_done(struct upload_target *);
enum submit_class provider_put_class(int status);
/*
 * provider_read_saved() lists the artifacts of a result that was saved on
 * the row earlier (the text that poll_verdict.result held).  The task may be
 * NULL.
 */
int	 provider_read_saved(const struct provider *,
	    const struct task_context *, const char *result, size_t len,
	    struct poll_verdict *ret);
/*
 * provider_trace_id() is what submit.trace finds in the headers, or in a result
 * (may be NULL).  NULL: nothing usable.  The caller frees.
 */
char	*provider_trace_id(const struct provider *, const struct answer *,
	    const char *result);
/* The message in a usual error response, or NULL.  The caller frees. */
char	*answer_message(const struct answer *);
/* poll_verdict_add_body() lists the response itself as an artifact. */
int	 poll_verdict_add_body(struct poll_verdict *);
void	 submit_verdict_done(struct submit_verdict *);
void	 poll_verdict_done(struct poll_verdict *);

/* ---- serve.c: for a gateway that answers the provider's clients --------- */

struct jtext;

enum served {
	SERVED_SUBMIT, SERVED_RESULT, SERVED_POLL, SERVED_CANCEL, SERVED_FREE,
	SERVED_MAX
};

/* What a client asks for.  Texts are borrowed from its URL; NULL: not there. */
struct served_url {
	enum served	 what;
	size_t		 base_len;	/* so much stands before the path */
	const char	*model, *id;
	size_t		 model_len, id_len;
	const char	*query;		/* "?..." that the file has not */
	bool		 is_absolute;	/* the file names the whole URL */
	bool		 is_variant;
	bool		 is_further;	/* only gateway.paid has the path */
};

/* How it goes with a request, for a client that asks. */
struct served_state {
	const char	*id;
	const char	*model;
	const char	*base;		/* of the URLs that it is given */
	enum poll_class	 class;		/* pending, done, failed, canceled */
	bool		 is_begun;	/* a pending one: it runs */
	int64_t		 now_s;		/* for {since} */
	const char	*body;		/* the provider's last word, or NULL */
};

/* provider_can_serve() is false where the file does not say enough for it. */
bool	 provider_can_serve(const struct provider *);
/*
 * provider_read_url() takes a path below that of base, or a whole URL below
 * client_base.
 */
bool	 provider_read_url(const struct provider *, const char *method,
	    const char *url, struct served_url *ret);
const char	*provider_client_base(const struct provider *);
/* provider_path() is the rest of a client's URL after the base, or NULL. */
const char	*provider_path(const struct provider *, const char *url);
/* The body member that has the model, or NULL; valid until the next call. */
const char	*provider_model_member(const struct provider *,
		    const struct served_url *);
/* The same for a task's input: NULL if none of its members can be a model. */
const char	*provider_input_model(const struct provider *);
bool	 provider_has_header(const struct provider *, const char *name);
bool	 provider_saves_urls(const struct provider *);
/*
 * provider_redirect_urls() copies a NUL-terminated response with another base
 * in the URLs of submit.save, or another origin in those outside the provider's
 * base.  PO_ENOENT: it has none.
 */
int	 provider_redirect_urls(const struct provider *, const char *body,
	    size_t len, const char *origin, const char *base, struct buf *out);
/*
 * provider_read_input() finds the task's input in a client's body (clean JSON);
 * *ret is NULL when there is none.  *ret_unknown (or NULL) is the name of a
 * member that would get lost.  PO_ENOENT: the file's own body is too special.
 */
int	 provider_read_input(const struct provider *, const char *body,
	    size_t len, const char **ret, size_t *ret_len,
	    struct jtext *ret_unknown);
/* provider_is_awaited(): the client expects the result as its answer. */
bool	 provider_is_awaited(const struct provider *, const char *body,
	    size_t len);
/* For a queued call: the first of submit.accept, or else 200. */
int	 provider_accept_status(const struct provider *);
/* provider_trace_header() names a request on each answer; NULL: none does. */
const char	*provider_trace_header(const struct provider *);
/* Whether the body of a poll says that its request failed or was canceled. */
bool	 provider_is_failure(const struct provider *, const char *body);
/* Fills an empty buffer with JSON that this file would read so. */
int	 provider_write_state(const struct provider *,
	    const struct served_state *, struct buf *out);

/* ---- url.c ----------------------------------------------------------- */

/*
 * provider_check_url() says whether a URL may be fetched: https (http only
 * where base is http), no user part, host in hosts or key_hosts or that of
 * base.  A pattern is "host", "*.host" or "host:port"; a URL with a port that
 * is not the scheme's own needs a pattern with that port (base's port counts).
 * Returns 0 with *ret_with_key, or PO_EPERM.
 *
 * provider_check_download() is the same for a file of a result.  There alone
 * the pattern "*" counts, for every name: who answers a poll decides what was
 * bought, who has a file does not.  A sandbox also takes its mock's links.
 */
int	 provider_check_url(const struct provider *, const char *url,
	    bool *ret_with_key);
int	 provider_check_download(const struct provider *, const char *url,
	    bool *ret_with_key);
/*
 * provider_names_host() says whether the file names exactly this host or
 * address ("[...]" for IPv6), with or without a port: as that of base, in
 * hosts or in key_hosts.
 */
bool	 provider_names_host(const struct provider *, const char *host);
/* retry_after_ms() reads seconds, "30s" or an HTTP date; < 0: neither */
int64_t	retry_after_ms(const char *, const struct answer *);
/* url_origin_len() is the length of "scheme://host:port"; 0: no URL. */
size_t	 url_origin_len(const char *url);
/* url_resolve() makes a relative URL absolute (RFC 3986, 5.2, path only). */
int	 url_resolve(const char *base, const char *ref, char **ret);
/* A copy with spaces and non-ASCII bytes percent-encoded, or NULL. */
char	*url_escape(const char *);

#endif

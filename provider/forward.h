/*
 * forward.h - a gateway caller's request, as it travels to the process that
 * holds the provider's key.
 *
 * The envelope is the line "MODE TOKEN ORIGIN METHOD URL", one line for each
 * header, an empty line, and the body.  MODE is a letter; an unlisted request's
 * price in USD may follow it, and then a run's terms as ";CAP;STORED"
 * (sql/functions/money/call_terms.sql).
 */
#ifndef PAYONCE_FORWARD_H
#define PAYONCE_FORWARD_H

#include "provider/provider.h"

#define FORWARD_WAITING	'W'	/* the caller waits for the response */
#define FORWARD_QUEUED	'Q'	/* the caller was given a task number */
#define FORWARD_UNLISTED 'U'	/* the provider file lacks its path */
#define FORWARD_KEYLESS	'K'	/* it keeps the caller's credentials */
#define FORWARD_UPLOAD	'F'	/* a file for an address from gateway.uploads */
#define FORWARD_CALLBACK 'C'	/* a provider's request, to be verified */
#define FORWARD_MAX	(32u << 20)
#define FORWARD_BODY_MAX (256u << 20)	/* of a body in a file */
/* In the input of a call that is too large: "[N bytes omitted, sha256 HEX]". */
#define FORWARD_OMITTED	" bytes omitted, sha256 "

/* Precedes a header in the envelope to which the key is to be appended. */
#define FORWARD_KEY_IN	"x-payonce-key-in: "

/* The pointers lead into the envelope. */
struct forward {
	char		 mode;
	const char	*price;		/* "": none */
	const char	*token;		/* identifies the call's recording */
	const char	*origin;	/* replaces that of base; "-": no */
	const char	*method;
	const char	*url;		/* as provider_read_url() takes it */
	const char	*headers;	/* "Name: value\n" ... */
	const char	*body;
	size_t		 body_len;
	int		 rest_fd;	/* as in struct request */
	size_t		 rest_len;
};

/* Each is 0 if the envelope does not state it. */
struct forward_terms {
	int64_t		 max_output;
	int64_t		 stored_tokens;	/* as in struct task_context */
};

/* Needs only the envelope's first word. */
struct forward_terms	forward_read_terms(const char *envelope);
/* Splits a NUL-terminated envelope in place.  0 or PO_EINVAL. */
int	forward_parse(char *envelope, size_t len, struct forward *ret);
/* Builds the paid request; results as of provider_build_submit(). */
int	forward_build_paid(const struct provider *, const struct task_context *,
	    const struct forward *, struct request *ret, char **ret_error);
/* The same for a request that costs nothing.  It refuses any other. */
int	forward_build_free(const struct provider *, const struct task_context *,
	    const struct forward *, struct request *ret, char **ret_error);
/* Whether submit.body and submit.header apply to gateway calls. */
bool	forward_is_templated(const struct provider *);
/* Whether the lost response to a gateway call can be looked up. */
bool	forward_has_lookup(const struct provider *);
/* Whether gateway.lookups, which is off, would recover lost responses. */
bool	forward_needs_lookups(const struct provider *);
/*
 * Whether a search at the provider can find an attempt.  It cannot if it goes
 * by our id, which a gateway call lacks; such an attempt has no look-up window.
 */
bool	forward_is_listed(const struct provider *, bool has_window);
/*
 * Whether a free request is for Google's upload service.  A file lists it as
 * /upload/VERSION/..., and it lies beside the base's version, not below it.
 */
bool	forward_is_upload(const char *url, const struct served_url *);
bool	 forward_is_keyless(const struct forward *);
/* Whether the URL's host is in gateway.free_hosts. */
bool	forward_is_free_host(const struct provider *, const char *url);
/* Whether the provider will read the path as we do: no dot segments. */
bool	forward_is_plain_url(const char *url);
/* The time that a paid gateway call may take. */
int	forward_timeout_s(const struct provider *);
/* The id of the object that a response created, or NULL.  0 or PO_ENOMEM. */
int	forward_object(const struct provider *, const struct answer *,
	    char **ret);

#endif

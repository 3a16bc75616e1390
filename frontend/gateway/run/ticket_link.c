/*
 * ticket_link.c - the links that lead an upload's bytes through the gateway;
 * see ticket.h.
 *
 * In place of a ticket's address SCHEME://HOST/PATH, the program gets
 *
 *	/run/NAME/ATTEMPT/payonce-upload/PROOF/ACCOUNT/SCHEME/HOST/PATH
 *
 * An upload has no key, so PROOF admits it.  That admits nothing else, and
 * payonce.run_note_bytes() takes only the addresses that the vendor has named.
 */
#include <ctype.h>
#include <string.h>

#include <event2/keyvalq_struct.h>
#include <openssl/crypto.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

#define LINK_PREFIX	"/payonce-upload/"

enum { PROOF_LEN = 32, LINK_MAX = 64 << 10 };

struct segment {
	const char	*at;
	size_t		 len;
};

/* Only a holder of the owner's client key could compute it. */
static int
make_proof(const struct gateway *g, const struct run_call *run,
    char ret[SHA256_TEXT])
{
	char	 text[2 * RUN_NAME_MAX + 2 * SHA256_TEXT];

	for (size_t i = 0; i < g->clients.count; i++) {
		const struct account	*client = &g->clients.list[i];

		if (!run_is_owned(g, run, client->name))
			continue;
		(void)snprintf(text, sizeof(text), "upload\n%s\n%s\n%s",
		    run->name, run->attempt, client->hash);
		return sha256_text(text, strlen(text), ret);
	}
	return PO_ENOENT;
}

static bool
has_line(const char *lines, const char *text)
{
	const size_t	 len = strlen(text);

	while (lines != NULL) {
		if (strcspn(lines, "\n") == len &&
		    strncmp(lines, text, len) == 0)
			return true;
		lines = strchr(lines, '\n');
		if (lines != NULL)
			lines++;
	}
	return false;
}

char *
ticket_link_make(const struct call *c, const char *urls, const char *text)
{
	if (text == NULL || !has_line(urls, text))
		return NULL;

	const char *host = strstr(text, "://");
	SCOPED_BUF struct buf link = { .max = LINK_MAX };
	char proof[SHA256_TEXT];
	bool is_keyed;

	if (host == NULL ||
	    provider_check_download(c->route.provider, text, &is_keyed) != 0)
		return NULL;
	if (make_proof(c->gateway, &c->run, proof) != 0)
		return NULL;
	google_upload_put_origin(c, &link);
	buf_printf(&link, LINK_PREFIX "%.*s/%s/%.*s/%s", PROOF_LEN, proof,
	    c->route.kind->prefix, (int)(host - text), text,
	    host + strlen("://"));
	if (buf_status(&link) != 0)
		return NULL;
	return buf_steal(&link, NULL);
}

bool
ticket_link_is_valid(const struct gateway *g, const struct run_call *run,
    const char *url)
{
	char	 proof[SHA256_TEXT];

	if (strncmp(url, LINK_PREFIX, strlen(LINK_PREFIX)) != 0)
		return false;
	url += strlen(LINK_PREFIX);
	if (strcspn(url, "/") != PROOF_LEN || make_proof(g, run, proof) != 0)
		return false;
	return CRYPTO_memcmp(url, proof, PROOF_LEN) == 0;
}

/* A bucket gets no key, and none of the preload's own headers. */
static void
remove_headers(struct evkeyvalq *headers)
{
	const struct evkeyval	*h = TAILQ_FIRST(headers);

	while (h != NULL) {
		const struct evkeyval	*following = TAILQ_NEXT(h, next);

		if (header_is_key(h->key) ||
		    strncasecmp(h->key, "x-payonce-", 10) == 0)
			(void)evhttp_remove_header(headers, h->key);
		h = following;
	}
}

/* Takes the segment after the slash at *at, which is empty without one. */
static struct segment
take_segment(const char **at)
{
	struct segment	 segment = { *at, 0 };

	if (**at == '/') {
		segment.at++;
		segment.len = strcspn(segment.at, "/?");
		*at = segment.at + segment.len;
	}
	return segment;
}

/* Sets the call's origin and URL as for a diverted request. */
static int
read_link(struct call *c, const char *link)
{
	char		*origin = c->preloaded.origin, *url;
	struct segment	 account, scheme, host;

	if (!ticket_link_is_valid(c->gateway, &c->run, link))
		return PO_EINVAL;
	link += strlen(LINK_PREFIX) + PROOF_LEN;
	account = take_segment(&link);
	scheme = take_segment(&link);
	host = take_segment(&link);
	if (host.len == 0 ||
	    scheme.len + strlen("://") + host.len >= ORIGIN_MAX)
		return PO_EINVAL;
	(void)snprintf(origin, ORIGIN_MAX, "%.*s://%.*s", (int)scheme.len,
	    scheme.at, (int)host.len, host.at);
	for (char *at = origin; *at != '\0'; at++)
		*at = (char)tolower((unsigned char)*at);
	if (!preload_is_origin(origin))
		return PO_EINVAL;
	url = mem_printf("/%.*s%s%s", (int)account.len, account.at,
	    text_if(*link != '/', "/"), link);
	if (url == NULL)
		return PO_ENOMEM;
	mem_free(c->url);
	c->url = url;
	return 0;
}

bool
ticket_link_begin(struct call *c)
{
	struct evhttp_request	*request = c->caller.request;
	struct evkeyvalq	*headers = evhttp_request_get_input_headers(
				    request);
	const char		*method = gateway_method(request);
	int			 rc = PO_EINVAL;

	/* Authentication has taken the bucket's signature out of c->url. */
	if (strcmp(method, "POST") == 0 || strcmp(method, "PUT") == 0)
		rc = read_link(c, evhttp_request_get_uri(request));
	if (rc == PO_EINVAL) {
		caller_fail(&c->caller, 400, "bad_input", "This address takes "
		    "only the POST or PUT of an upload, and must stay as it "
		    "is.");
		return false;
	}
	remove_headers(headers);
	if (rc != 0 ||
	    evhttp_add_header(headers, PRELOAD_HEADER, "upload") != 0 ||
	    evhttp_add_header(headers, PRELOAD_ORIGIN,
	    c->preloaded.origin) != 0) {
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
		return false;
	}
	c->ticket.has_bytes = true;
	return true;
}

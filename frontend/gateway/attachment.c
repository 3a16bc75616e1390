/*
 * attachment.c - stores the body of POST /attachments, one part at a time.
 *
 * Uploads have a lane of their own, in which they take turns, so a photo does
 * not wait for a video.  sql/functions/api/api_upload.sql has the other half.
 */
#include <sys/param.h>

#include <string.h>
#include <strings.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "transfer/artifact.h"

enum { PART = 1 << 20, DROP_MS = 15000 };

int
attachment_read(struct call *c)
{
	struct evhttp_request	*request = c->caller.request;
	const char		*customer = header_find(request,
				    "x-payonce-customer");

	if (c->order.spool == NULL)
		c->order.size = evbuffer_get_length(
		    evhttp_request_get_input_buffer(request));
	/* The intake has checked only the encoded size. */
	if (c->order.size > GATEWAY_ATTACHMENT_MAX)
		return PO_ENOMEM;
	if (customer != NULL &&
	    text_valid_len(customer, strlen(customer)) != strlen(customer))
		return PO_EPERM;
	return sha256_new(&c->api.upload.sum);
}

static int
read_part(struct call *c, struct buf *part)
{
	const size_t	 at = c->api.upload.stored, left = c->order.size - at;
	const void	*body;

	if (left == 0)
		return 0;
	if (c->order.spool != NULL)
		return spool_read(c->order.spool, at, MIN(left, PART), part);
	body = evbuffer_pullup(evhttp_request_get_input_buffer(
	    c->caller.request), -1);
	if (body == NULL)
		return PO_ENOMEM;
	return buf_put(part, body, left);
}

/* A part may be sent several times, but is added to the digest once. */
static int
hash_part(struct call *c, const struct buf *part)
{
	struct api_upload	*u = &c->api.upload;

	if (u->sum == NULL || u->stored < u->hashed)
		return 0;
	sha256_add(u->sum, buf_text(part), buf_left(part));
	u->hashed += buf_left(part);
	if (u->hashed < c->order.size)
		return 0;
	return sha256_end(&u->sum, c->order.digest);
}

/* HTTP libraries send these two for any bytes. */
static bool
is_unstated(const char *type)
{
	return type == NULL || type[0] == '\0' ||
	    strcasecmp(type, "application/octet-stream") == 0 ||
	    strcasecmp(type, "application/x-www-form-urlencoded") == 0;
}

static const char *
media_type(const struct call *c, const struct buf *first_part)
{
	const char *type = header_find(c->caller.request, "Content-Type");

	if (is_unstated(type)) {
		SCOPED_TEXT char *name = NULL;

		(void)jtext_dup_text(jtext_child(jtext_of(&c->order.input),
		    "name"), &name);
		type = artifact_type_of_file(text_or_empty(name),
		    buf_head(first_part), buf_left(first_part));
	}
	/* Invalid UTF-8 would fail the transaction, which others share. */
	return text_valid_len(type, strlen(type)) == strlen(type) ? type : NULL;
}

static void
send_response(struct call *c, const char *body)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out != NULL && evbuffer_add_printf(out, "%s\n", body) > 0)
		caller_send_json(&c->caller, 201, out);
	else
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
}

static void
on_stored(void *arg, const PGresult *res)
{
	struct call		*c = arg;
	struct api_upload	*u = &c->api.upload;

	call_return(c);
	/* A lane takes the first calls of this list. */
	TAILQ_REMOVE(&c->gateway->calls, c, entry);
	TAILQ_INSERT_TAIL(&c->gateway->calls, c, entry);
	u->drop_until = mono_add_ms(mono_now(), DROP_MS);
	/* The database may have lost earlier parts too. */
	if (res == NULL) {
		u->stored = 0;
		return;
	}
	if (call_is_refused(c, res))
		return;
	c->lane->stored_at = mono_now();
	if (db_text(res, 0, "body") == NULL) {
		u->stored += PART;
		return;
	}
	u->drop_until = (struct mono){ 0 };
	if (caller_is_open(&c->caller))
		send_response(c, db_text(res, 0, "body"));
}

static void
send_part(struct call *c, const struct buf *part)
{
	const size_t	 at = c->api.upload.stored;
	char		 offset[ID_TEXT], size[ID_TEXT];
	const char	*params[] = {
		c->client,
		c->rights != NULL ? c->rights->customer : NULL,
		header_find(c->caller.request, "x-payonce-customer"),
		buf_text(&c->order.input),
		c->token,
		at == 0 ? media_type(c, part) : NULL,
		size,
		offset,
		at + buf_left(part) == c->order.size ? c->order.digest : NULL
	};

	(void)snprintf(offset, sizeof(offset), "%zu", at);
	(void)snprintf(size, sizeof(size), "%zu", c->order.size);
	call_send(c, "SELECT * FROM payonce.api_upload($1, $2, $3, $4, $5, $6, "
	    "$7, $8, $9, $10)", 9, params, part, on_stored);
}

void
attachment_store(struct call *c)
{
	SCOPED_BUF struct buf part = { .max = PART };

	if (read_part(c, &part) != 0 || hash_part(c, &part) != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
	else
		send_part(c, &part);
}

/* If the database stays away, a host's heartbeat deletes the parts later. */
bool
attachment_is_abandoned(const struct call *c)
{
	return c->state == CALL_STORE && !caller_is_open(&c->caller) &&
	    mono_is_before(mono_now(), c->api.upload.drop_until);
}

static void
on_dropped(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_return(c);
	if (res != NULL)
		c->api.upload.drop_until = (struct mono){ 0 };
}

void
attachment_drop(struct call *c)
{
	call_send(c, "SELECT payonce.api_drop_upload($1)", 1,
	    (const char *[]){ c->token }, NULL, on_dropped);
}

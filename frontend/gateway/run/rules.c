/*
 * rules.c - asks the attempt's row what applies to an unlisted or free
 * request of gateway.owner (DESIGN.md 9).
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"
#include "provider/forward.h"
#include "provider/protected_host.h"
#include "provider/unlisted_api.h"

enum { PATH_SHOWN = 200, TEXT_MAX = 1024 };

bool
rules_begin(struct call *c)
{
	if (!run_is_owned(c->gateway, &c->run, c->client) ||
	    text_valid_len(c->url, strlen(c->url)) != strlen(c->url))
		return false;
	c->run.step = RUN_ROUTE;
	call_move(c, CALL_ADMIT);
	return true;
}

static int
shown_len(const char *path)
{
	return (int)text_clip(path, strcspn(path, "?"), PATH_SHOWN);
}

static void
refuse_path(struct call *c)
{
	char	 text[TEXT_MAX];

	(void)snprintf(text, sizeof(text), "payonce serves %.*s only under "
	    "`payonce run --real-money`, so nothing was sent.",
	    shown_len(c->route.bare), c->route.bare);
	caller_fail(&c->caller, 404, "no_such_path", text);
}

/* What --price calls the request's vendor; see run_price.sql. */
static const char *
name_vendor(const struct call *c)
{
	const char	*base = provider_base(c->route.provider);

	if (provider_is_protected(c->route.provider))
		return strstr(base, "//") + 2;
	return c->route.kind->prefix;
}

static bool
is_costless(const struct call *c)
{
	return unlisted_api_classify(c->route.provider, "POST",
	    c->route.bare) == UNLISTED_COSTLESS;
}

bool
unlisted_refuse(struct call *c)
{
	char	 text[TEXT_MAX];

	if (!c->run.lacks_price)
		return false;
	(void)snprintf(text, sizeof(text), "A POST to %.*s has no known price, "
	    "and a limit applies, so nothing was sent. Give `payonce run` the "
	    "option --price %s%.*s=USD.", shown_len(c->route.bare),
	    c->route.bare, name_vendor(c), shown_len(c->route.bare),
	    c->route.bare);
	count_to_price(c->gateway, &c->run, c->client, name_vendor(c),
	    c->route.bare);
	caller_fail(&c->caller, HTTP_OVER_BUDGET, "unpriced_path", text);
	return true;
}

/* A paid call's envelope is packed already. */
static void
pass_on(struct call *c)
{
	const bool	 is_packed = c->type == CALL_PAID;

	count_request(c->gateway, &c->run, c->client, "passed", c->route.bare);
	answer_add_header(c->caller.request, "x-payonce-attached", "passed");
	c->type = CALL_FREE;
	call_drop_ticket(c);
	if (is_packed && !legacy_paths_unlist(c))
		refuse_path(c);
	else if (is_packed)
		free_call_send(c);
	else
		free_call_forward(c, NULL);
}

/* The price follows the first byte of the envelope; see forward.h. */
static int
insert_price(struct buf *envelope, const char *price)
{
	struct buf priced = { .max = FORWARD_MAX };

	buf_printf(&priced, "%c%s", FORWARD_UNLISTED, price);
	buf_put(&priced, buf_text(envelope) + 1, buf_left(envelope) - 1);
	if (buf_status(&priced) != 0) {
		buf_done(&priced);
		return PO_ENOMEM;
	}
	buf_done(envelope);
	*envelope = priced;
	return 0;
}

static void
begin_paid(struct call *c, const PGresult *res, const char *price)
{
	if (ticket_begin(c))
		return;
	c->run.step = RUN_TAKE;
	if (!c->route.is_unlisted && (price == NULL || !legacy_paths_unlist(c)))
		return;
	if (is_costless(c))
		price = "0";
	c->run.lacks_price = price == NULL && db_bool(res, 0, "has_budget");
	if (price != NULL && insert_price(&c->order.envelope, price) != 0)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
}

/*
 * If 0.6 recorded a run's uploads as unlisted calls, they stay such calls.  A
 * new id would make each call that names the file a new purchase.
 */
static void
begin_former(struct call *c, const PGresult *res)
{
	c->type = CALL_PAID;
	if (c->run.read_unlisted(c) != 0 || c->route.url.what != SERVED_SUBMIT)
		caller_fail(&c->caller, 413, "too_large", GATEWAY_TOO_LARGE);
	else
		begin_paid(c, res, "0");
}

/* Whether a free POST is also costless, so that a rerun gets its response. */
static bool
needs_replay(const struct call *c)
{
	return c->run.serves_all && is_costless(c) &&
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_POST;
}

static void
begin_free(struct call *c, const PGresult *res)
{
	const char	*digest = db_text(res, 0, "digest");
	const char	*last_seen = db_text(res, 0, "last_seen");

	download_begin(c, res);
	c->run.owns_object = db_text(res, 0, "is_gone") != NULL ||
	    db_text(res, 0, "is_file_gone") != NULL;
	c->run.is_object_gone = db_bool(res, 0, "is_gone") ||
	    db_bool(res, 0, "is_file_gone");
	c->run.is_about_object = db_bool(res, 0, "is_about_object");
	if (last_seen != NULL && c->run.last_seen == NULL)
		c->run.last_seen = mem_strdup(last_seen);
	if ((c->run.owns_object || c->response.source[0] != '\0') &&
	    evhttp_request_get_command(c->caller.request) == EVHTTP_REQ_DELETE)
		count_request(c->gateway, &c->run, c->client, "deleted",
		    c->route.bare);
	if ((c->run.has_parts = digest != NULL))
		(void)strlcpy(c->order.digest, digest, sizeof(c->order.digest));
	if (!ticket_begin(c))
		free_call_begin(c);
}

static void
on_rules(void *arg, const PGresult *res)
{
	struct call	*c = arg;

	call_move(c, CALL_ADMIT);
	if (res == NULL || call_is_refused(c, res) ||
	    !caller_is_open(&c->caller))
		return;
	c->run.step = RUN_NONE;
	c->run.serves_all = db_bool(res, 0, "serves_all");
	c->run.only_replays = db_bool(res, 0, "only_replays");
	if (c->ticket.has_bytes)
		c->run.step = RUN_BYTES;
	else if (db_bool(res, 0, "is_passed"))
		pass_on(c);
	else if (c->route.is_unlisted && !c->run.serves_all)
		refuse_path(c);
	else if (c->type == CALL_PAID)
		begin_paid(c, res, db_text(res, 0, "price"));
	else if (!c->route.is_unlisted &&
	    (db_bool(res, 0, "was_recorded") || needs_replay(c)))
		begin_former(c, res);
	else
		begin_free(c, res);
}

/* The user may name a path with or without the version in the base URL. */
void
rules_admit(struct call *c)
{
	const char *below = provider_path(c->route.provider, c->route.bare);
	const char *part = NULL, *method = NULL, *vendor = NULL;
	char part_json[GOOGLE_UPLOAD_PART];

	if (c->route.is_unlisted)
		poll_cache_note_delete(c);
	if (google_upload_put_part(c, part_json))
		part = part_json;
	if (c->route.url.what == SERVED_FREE || legacy_paths_is_poll(c))
		method = gateway_method(c->caller.request);
	/* Only a call that needs a price names its vendor. */
	if (c->type == CALL_PAID && !(c->route.is_unlisted && is_costless(c)))
		vendor = name_vendor(c);
	call_send(c, "SELECT * FROM payonce.run_route($1, $2, $3, ARRAY["
	    "split_part($4, '?', 1), split_part($5, '?', 1), "
	    "split_part($6, '?', 1)], $7, $8, $9, $11, $14) LEFT JOIN "
	    "payonce.run_recall($1, $2, $3, $10, $4, "
	    "string_to_array($12, ' ')) ON true LEFT JOIN "
	    "payonce.run_source($1, $2, $3, $10, $4, $11, $13) ON true", 14,
	    (const char *[]){ c->client, c->run.name, c->run.attempt,
	    c->route.bare, below, c->run.former,
	    bool_param(c->route.is_unlisted || c->run.former != NULL), part,
	    bool_param(c->type != CALL_PAID), method,
	    c->route.is_prefixed ? c->route.kind->prefix : NULL,
	    buf_text(&c->gateway->key_digests), c->response.request, vendor },
	    NULL, on_rules);
}

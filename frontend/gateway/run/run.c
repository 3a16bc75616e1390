/*
 * run.c - opens and closes the slots of named calls; see run.h.
 */
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/jout.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/db_pipeline.h"
#include "provider/unlisted_api.h"

#define RUN_PREFIX	"/run/"

enum { LIST_MAX = 16 << 20 };

static bool
is_account(const struct conf *conf, const char *url)
{
	for (size_t i = 0; i < conf->nkinds; i++)
		if (conf_has_prefix(conf, &conf->kinds[i], url))
			return true;
	return false;
}

/* Decodes the path segment that follows the slash at *at, and skips it. */
static bool
take_segment(const char **at, char ret[RUN_NAME_MAX + 1])
{
	if (**at != '/')
		return false;

	const size_t len = strcspn(*at + 1, "/?");
	size_t size = 0;
	SCOPED_TEXT char *text = codec_decode_percent(*at + 1, len, &size);

	if (len == 0 || text == NULL || strlen(text) != size ||
	    !text_is_run_name(text))
		return false;
	memcpy(ret, text, size + 1);
	*at += 1 + len;
	return true;
}

const char *
run_parse(const struct gateway *g, const char *uri, struct run_call *ret)
{
	const char	*at;

	*ret = (struct run_call){ .step = RUN_NONE };
	if (strncmp(uri, RUN_PREFIX, strlen(RUN_PREFIX)) != 0 ||
	    is_account(g->conf, uri))
		return uri;
	at = uri + strlen(RUN_PREFIX) - 1;
	/* With the attempt left out, all reruns would be the same attempt. */
	if (!take_segment(&at, ret->name) || is_account(g->conf, at) ||
	    !take_segment(&at, ret->attempt))
		return NULL;
	return at;
}

bool
run_split(const struct gateway *g, struct evhttp_request *request,
    struct run_call *ret)
{
	const char	*uri = evhttp_request_get_uri(request);
	const char	*rest = run_parse(g, uri, ret);

	ret->is_retry = header_try(request) > 1;
	if (ret->name[0] != '\0')
		ret->account = count_account(g, rest);
	if (rest == NULL)
		answer_send_error(request, 400, "bad_input", "A run's base URL "
		    "is /run/NAME/ATTEMPT/ACCOUNT, where ATTEMPT is new at "
		    "each start. NAME and ATTEMPT are 1 to 200 bytes of UTF-8, "
		    "percent-encoded.");
	else
		memmove((char *)(uintptr_t)uri, rest, strlen(rest) + 1);
	return rest != NULL;
}

/* The program has ended, so none of its callers will retry. */
static void
settle_callers(const struct call *report)
{
	struct call	*c;

	TAILQ_FOREACH(c, &report->gateway->calls, entry)
		if (c->state != CALL_READ &&
		    strcmp(c->run.attempt, report->run.attempt) == 0 &&
		    strcmp(c->client, report->client) == 0) {
			caller_probe(&c->caller);
			caller_settle(&c->caller, false);
		}
}

bool
run_begin(struct call *c)
{
	if (c->run.name[0] == '\0' || (c->url[0] != '\0' && c->url[0] != '?'))
		return false;
	if (strcmp(c->url, "?settled") == 0)
		settle_callers(c);
	c->run.step = RUN_REPORT;
	call_move(c, CALL_ADMIT);
	return true;
}

static void
on_taken(void *arg, const PGresult *res)
{
	struct call	*c = arg;
	char		**key = c->type == CALL_PAID ? &c->order.key :
			    &c->run.upload;

	call_move(c, CALL_ADMIT);
	if (res == NULL) {
		c->gateway->has_lease = false;
		return;
	}
	if (text_is_same(db_text(res, 0, "state"), "PO425")) {
		c->run.step = RUN_MISS;
		pipeline_request(c->gateway->pipeline);
		return;
	}
	if (call_is_refused(c, res))
		return;
	c->run.step = RUN_NONE;
	if (db_text(res, 0, "is_old") != NULL)
		c->run.slot = SLOT_OPEN;
	if (db_bool(res, 0, "is_old")) {
		if (db_bool(res, 0, "is_unlisted") &&
		    caller_is_open(&c->caller))
			(void)legacy_paths_unlist(c);
		c->run.is_polled = db_bool(res, 0, "is_polled");
		paid_call_admitted(c, res, 0);
		return;
	}
	if (!caller_is_open(&c->caller) || unlisted_refuse(c))
		return;
	if (db_text(res, 0, "response") != NULL) {
		upload_send(c, res, true);
		return;
	}
	mem_free(*key);
	if ((*key = mem_strdup(db_text(res, 0, "key"))) == NULL)
		caller_fail(&c->caller, 503, "overloaded", "Retry.");
}

static void
take(struct call *c)
{
	struct gateway *g = c->gateway;
	struct run_call *r = &c->run;
	const struct route *route = &c->route;
	const bool is_paid = c->type == CALL_PAID;
	char waited[ID_TEXT];
	const char *params[] = { g->number, g->host, c->client, r->name,
	    r->attempt, r->print, route->kind->prefix, route->kind->name,
	    is_paid ? c->order.key : NULL, waited, r->token, r->identity,
	    provider_base(route->kind->account->api),
	    text_if(is_paid, buf_text(&c->order.words)), r->aliases,
	    route->is_unlisted ? c->order.model : NULL,
	    bool_param(route->is_unlisted &&
	    unlisted_api_is_batch(route->bare)),
	    r->unsigned_identity, r->timeless_identity, buf_text(&r->times),
	    buf_text(&r->inner) };

	/* Its client may have given up, and its retry may have overtaken it. */
	caller_probe(&c->caller);
	if (!caller_is_open(&c->caller))
		return;
	/* A try with an unknown outcome may have left a slot behind. */
	(void)snprintf(r->token, sizeof(r->token), "%08x%08x%08x", arc4random(),
	    arc4random(), arc4random());
	memcpy(r->holder, g->number, sizeof(r->holder));
	(void)snprintf(waited, sizeof(waited), "%d",
	    (int)mono_diff_ms(g->now, c->arrived_at));
	call_send(c, "SELECT * FROM payonce.run_admit($1, $2, $3, $4, "
	    "$5, $6, $7, $8, $9, $10, $11, $12, $13, "
	    "string_to_array($14, ' '), string_to_array(rtrim($15), ' '), $16, "
	    "$17, $18, $19, $20, $21)", 21, params, NULL, on_taken);
}

void
run_admit(struct call *c)
{
	if (c->run.step == RUN_TAKE)
		take(c);
	else if (c->run.step == RUN_MISS)
		report_miss(c);
	else if (c->run.step == RUN_SAVE)
		upload_save(c);
	else if (c->run.step == RUN_ROUTE)
		rules_admit(c);
	else if (c->run.step == RUN_CONTENT)
		content_resolve(c);
	else if (c->run.step == RUN_UPLOAD)
		storage_record(c);
	else if (c->run.step == RUN_TICKET)
		ticket_admit(c);
	else if (c->run.step == RUN_BYTES)
		ticket_bytes_admit(c);
	else if (c->run.step == RUN_DOWNLOAD)
		result_urls_send(c);
	else if (c->run.step == RUN_COPY)
		download_admit(c);
	else
		report_admit(c);
}

/*
 * What payonce.run_settle() is to hear of an open slot, or NULL.  An error is
 * not waited for until it is delivered: the SDK's retry must find the slot
 * closed.
 */
static const char *
state_of(const struct call *c)
{
	const enum caller_state	 state = c->caller.state;

	if (state == CALLER_UNDELIVERED)
		return "left";
	if (state >= CALLER_FLUSHING && c->caller.status >= 400)
		return "error";
	if (state == CALLER_DELIVERED)
		return "received";
	return strcmp(c->run.holder, c->gateway->number) != 0 ? "open" : NULL;
}

static void
put_slot(const struct call *c, const char *state, struct buf *list)
{
	if (buf_left(list) == 0)
		jout_array(list, NULL);
	jout_object(list, NULL);
	jout_string(list, "token", c->run.token);
	jout_string(list, "state", state);
	if (c->id[0] != '\0' && mono_is_set(c->caller.written_at)) {
		const int64_t ns = c->gateway->now.ns - c->caller.written_at.ns;
		char age_ms[32];

		(void)snprintf(age_ms, sizeof(age_ms), "%.3f",
		    (double)ns / 1e6);
		jout_raw(list, "task", c->task);
		jout_raw(list, "age_ms", age_ms);
	}
	if (c->id[0] != '\0' && !paid_call_awaits_result(c) &&
	    c->response.waited != WAITED_REPLACED)
		jout_bool(list, "is_job", true);
	if (c->response.waited == WAITED_PARTIAL)
		jout_bool(list, "is_partial", true);
	jout_end_object(list);
}

static void
on_closed(void *arg, const PGresult *res)
{
	struct gateway	*g = arg;
	struct call	*c;

	TAILQ_FOREACH(c, &g->calls, entry) {
		if (c->run.slot == SLOT_RENEWING && res != NULL)
			memcpy(c->run.holder, g->number, sizeof(c->run.holder));
		if (c->run.slot == SLOT_CLOSING && res != NULL)
			c->run.slot = SLOT_NONE;
		else if (c->run.slot != SLOT_NONE)
			c->run.slot = SLOT_OPEN;
	}
}

void
run_closes(struct gateway *g)
{
	SCOPED_BUF struct buf list = { .max = LIST_MAX };
	struct call *c;
	const char *state;

	TAILQ_FOREACH(c, &g->calls, entry) {
		if (c->run.slot != SLOT_OPEN || (state = state_of(c)) == NULL)
			continue;
		put_slot(c, state, &list);
		if (buf_status(&list) != 0)
			fatalx("out of memory for the list of calls");
		c->run.slot = strcmp(state, "open") == 0 ? SLOT_RENEWING :
		    SLOT_CLOSING;
	}
	if (buf_left(&list) > 0)
		pipeline_add(g->pipeline, "SELECT payonce.run_settle($1, "
		    "($2 || ']')::json)", 2, (const char *[]){ g->number,
		    buf_text(&list) }, NULL, on_closed, g);
}

/* A call is freed only by a later transaction, since its caller was waiting. */
static void
on_rebuy(void *arg, const PGresult *res)
{
	struct call	*c = arg;
	const char	*action = res != NULL ? db_text(res, 0, "action") : "";

	if (c->caller.state != CALLER_WAITING || action == NULL)
		return;
	if (strcmp(action, "wait") == 0)
		c->run.rebought_attempt = c->paid.parked_attempt;
	else if (strcmp(action, "cut") == 0)
		caller_cut(&c->caller);
	else if (strcmp(action, "later") == 0)
		paid_call_defer(c);
	else	/* the transaction failed; ask again */
		c->paid.parked_attempt = 0;
}

void
run_rebuy(struct call *c)
{
	const bool	 is_retry = c->paid.is_attached &&
			    c->run.rebought_attempt == 0;

	if (c->run.slot != SLOT_NONE)
		pipeline_add(c->gateway->pipeline,
		    "SELECT payonce.run_rebuy($1, $2, "
		    "$3) AS action", 3, (const char *[]){ c->run.token, c->task,
		    bool_param(is_retry) }, NULL, on_rebuy, c);
}

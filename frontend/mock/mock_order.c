/*
 * mock_order.c - what a paid request in a sandbox asks for, and what it costs.
 *
 * It is read once and kept as JSON in the ledger, so that a mock that is
 * started again gives the same result.
 */
#include <sys/param.h>

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/mock/derived/derived.h"
#include "frontend/mock/mock.h"

constexpr size_t OTHER_MEMBERS_MAX = 4096;

static const char *const served_members[] = { "submit", "bill", "delay_ms",
    "retry_after", "once", "latency_ms", "never", "end", "price", "artifact",
    "text", NULL };

static const enum artifact_kind kinds[] = {
	[MEDIUM_IMAGE] = ARTIFACT_IMAGE, [MEDIUM_SOUND] = ARTIFACT_SOUND,
	[MEDIUM_CLIP] = ARTIFACT_CLIP, [MEDIUM_TEXT] = ARTIFACT_NONE,
	[MEDIUM_DATA] = ARTIFACT_NONE
};

/* The member of the script that this provider does not serve, or NULL. */
static const char *
find_unserved(const struct order *o, const struct script *script,
    struct json_object *members)
{
	struct json_object_iter	 it;

	if (members == NULL)
		return NULL;
	json_object_object_foreachC(members, it) {
		const char *const	*name = served_members;

		while (*name != NULL && strcmp(*name, it.key) != 0)
			name++;
		if (*name == NULL)
			return it.key;
	}
	if (script->submit == SUBMIT_NO_ID ||
	    script->submit == SUBMIT_FOREIGN_URL ||
	    script->submit == SUBMIT_REDIRECT)
		return "submit";
	if (script->end != END_DONE && (script->end != END_FAILED ||
	    !status_has_stage(o, STAGE_FAILED)))
		return "end";
	if (script->fault != FAULT_NONE)
		return "artifact";
	if (script->text != NULL && o->medium != MEDIUM_TEXT)
		return "text";
	return NULL;
}

static enum medium
choose_medium(const struct order *o, const struct row *row)
{
	const struct script	*script = script_of(row);

	if (row->shape == SHAPE_OPENAI && row->api >= API_CHAT)
		return MEDIUM_TEXT;
	for (int medium = MEDIUM_IMAGE; medium <= MEDIUM_TEXT; medium++)
		if (kinds[medium] == script->artifact)
			return (enum medium)medium;
	if (row->shape != SHAPE_DERIVED && script->text != NULL)
		return MEDIUM_TEXT;
	if (o->provider == NULL)
		return medium_of_model(row->shape == SHAPE_FAL ? "fal" :
		    "replicate", row->model);
	return medium_guess(o, row->conn->req.path);
}

/* SDKs need more members than payonce reads, and mock_chat.c has those. */
static enum api
choose_form(const struct order *o, const char *path)
{
	const char	*last = strrchr(path, '/');

	if (o->medium != MEDIUM_TEXT)
		return API_MAX;
	if (strcmp(last, "/completions") == 0 && strstr(path, "/chat/") != NULL)
		return API_CHAT;
	if (strcmp(last, "/messages") == 0)
		return API_MESSAGES;
	return strcmp(last, "/responses") == 0 ? API_RESPONSES : API_MAX;
}

/* The accepted request of the same attempt, or NULL. */
static const struct row *
find_original(const struct row *row)
{
	const struct row	*other;
	int64_t			 posts = 0, charged = 0;

	if (ledger_task_count(row->task, &posts, &charged) != 0 || posts < 2)
		return NULL;
	for (size_t i = 0; (other = ledger_row(i)) != NULL; i++)
		if (other->is_accepted && other->order != NULL &&
		    other->task == row->task && other->attempt == row->attempt)
			return other;
	return NULL;
}

/* A scripted error costs what payonce books, unless that parks the task. */
static void
price_error(const struct order *o, struct row *row)
{
	struct script	*script = row->script;
	struct reply	 r;

	if (!row->is_scripted || script->bill != -1)
		return;
	if (script->submit == SUBMIT_ERROR_200)
		status_put_refusal(&r, o->provider, 200, "scripted");
	else if (script->submit == SUBMIT_STATUS && script->status >= 300)
		status_put_refusal(&r, o->provider, script->status, "scripted");
	else
		return;
	if (bill_failure(&r, o, false, row->price))
		script->bill = strcmp(row->price, "0") != 0;
}

/* A hand-written vendor has more ways to fail; see README.md. */
static bool
fails_for_free(struct order o, const struct row *row)
{
	const enum end_how	 end = script_of(row)->end;
	char			 price[AMOUNT_LEN] = "";
	struct reply		 r;

	if (end != END_FAILED &&
	    !(end == END_DONE_ERROR && row->shape == SHAPE_FAL) &&
	    !(end == END_DONE_422 && row->shape == SHAPE_REPLICATE))
		return false;
	o.id = "";
	o.is_free = true;
	if (status_has_stage(&o, STAGE_PENDING))
		status_put_poll(&r, &o, STAGE_FAILED);
	else
		status_put_end(&r, &o, STAGE_FAILED);
	if (row->shape == SHAPE_FAL)
		(void)json_object_object_add(r.json, "error_type",
		    json_object_new_string("runner_error"));
	return bill_failure(&r, &o, true, price) && strcmp(price, "0") == 0;
}

/* The script's count of pictures, or else the request's. */
static int
count_pictures(const struct order *o, const struct row *row,
    struct json_object *script)
{
	static const char *const names[] = { "n", "num_images", "num_outputs",
	    "number_of_images", "numberOfImages", "numberResults",
	    "outputCount", "sampleCount" };

	if (o->medium != MEDIUM_IMAGE ||
	    json_object_object_get(script, "count") != NULL)
		return script_of(row)->count;
	for (size_t i = 0; i < countof(names); i++) {
		int n = json_object_get_int(member_search(o->body, names[i]));

		if (n > 0)
			return MIN(n, PICTURES_MAX);
	}
	return 1;
}

static void
store(struct row *row, const struct order *o)
{
	const char *answer = text_or(row->answer, "null");
	const char *call = json_object_to_json_string(row->call);

	row->order = NULL;
	if (call == NULL)
		return;

	SCOPED_BUF struct buf json = {
		.max = strlen(answer) + strlen(call) + OTHER_MEMBERS_MAX
	};

	jout_object(&json, NULL);
	jout_string(&json, "provider", row->conn->req.provider);
	jout_int(&json, "medium", o->medium);
	jout_int(&json, "form", row->api);
	jout_raw(&json, "text", answer);
	jout_raw(&json, "call", call);
	jout_int(&json, "free", o->is_free);
	jout_int(&json, "usage", o->usage);
	jout_string(&json, "quantity", o->quantity);
	jout_int(&json, "count", o->count);
	jout_end_object(&json);
	if (buf_status(&json) == 0)
		row->order = json_tokener_parse(buf_text(&json));
}

static void
plan_derived(struct row *row, const struct order *o)
{
	const struct request	*req = &row->conn->req;

	row->api = choose_form(o, req->path);
	row->is_background = status_is_polled(o);
	if (!row->is_background) {
		row->is_stream = strstr(req->path, ":stream") != NULL ||
		    json_object_get_boolean(json_object_object_get(o->body,
		    "stream"));
		row->body = json_object_get(o->body);
	}
	if (status_is_idempotent(o))
		row->original = find_original(row);
	(void)strlcpy(row->request_id, req->own, sizeof(row->request_id));
}

bool
order_parse(struct row *row, struct json_object *body,
    struct json_object *script, char *error, size_t cap)
{
	const struct request	*req = &row->conn->req;
	struct order		 o = { .model = row->model, .body = body };
	const char		*unserved = NULL;

	(void)snprintf(error, cap, "the sandbox has no such provider");
	o.provider = providers_find(req->provider);
	if (o.provider == NULL)
		return row->shape != SHAPE_DERIVED;
	o.medium = choose_medium(&o, row);
	/* The hand-written failure is a picture's, and states no bill. */
	if (row->shape == SHAPE_OPENAI && script_of(row)->end != END_DONE &&
	    script_of(row)->end != END_DONE_NOTHING)
		row->shape = SHAPE_DERIVED;
	if (row->shape == SHAPE_DERIVED)
		unserved = find_unserved(&o, script_of(row), script);
	/* Without --settings, fal and Replicate have no price list. */
	if ((row->shape >= SHAPE_OPENAI || bill_is_amount(&o)) &&
	    !bill_plan(&o, script_of(row)->price, row->price))
		unserved = "price";
	if (unserved != NULL) {
		(void)snprintf(error, cap, "mock script: this %.40s is not "
		    "served for %.60s", unserved, req->provider);
		return false;
	}
	price_error(&o, row);
	o.is_free = fails_for_free(o, row);
	o.count = count_pictures(&o, row, script);
	if (row->shape == SHAPE_DERIVED)
		plan_derived(row, &o);
	store(row, &o);
	(void)snprintf(error, cap, "out of memory");
	return row->order != NULL;
}

int
order_number(const struct row *row, const char *name)
{
	return json_object_get_int(json_object_object_get(row->order, name));
}

int
order_count(const struct row *row)
{
	int count = order_number(row, "count");

	return count > 0 ? count : script_of(row)->count;
}

enum artifact_kind
order_kind(const struct row *row)
{
	int medium = order_number(row, "medium");

	if (row->order == NULL)
		medium = (int)choose_medium(&(struct order){ .id = "" }, row);
	if (medium <= 0 || medium > MEDIUM_DATA)
		return ARTIFACT_BY_MODEL;
	return kinds[medium];
}

bool
order_is_free(const struct row *row)
{
	return script_of(row)->end != END_DONE && order_number(row, "free");
}

bool
order_restore(struct row *row, struct json_object *stored)
{
	const char	*answer = json_object_to_json_string(
			    json_object_object_get(stored, "text"));

	row->order = json_object_get(stored);
	row->api = (enum api)order_number(row, "form");
	row->is_background = true;
	row->call = json_object_get(json_object_object_get(stored, "call"));
	row->answer = answer != NULL ? mem_strdup(answer) : NULL;
	return row->answer != NULL && order_kind(row) != ARTIFACT_BY_MODEL;
}

bool
order_of(const struct row *row, struct order *ret)
{
	*ret = (struct order){
		.provider = providers_find(member_text(row->order, "provider")),
		.model = row->model,
		.id = row->request_id,
		.body = row->body,
		.text = member_text(row->order, "text"),
		.call = row->call,
		.is_free = order_is_free(row),
		.medium = (enum medium)order_number(row, "medium"),
		.usage = order_number(row, "usage")
	};
	(void)strlcpy(ret->quantity, member_text(row->order, "quantity"),
	    AMOUNT_LEN);
	return ret->provider != NULL;
}

/*
 * output.c - writes a result's file, text or embeddings.
 */
#include <string.h>

#include "common/codec.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/mock/derived/derived.h"
#include "provider/links.h"
#include "provider/parts.h"

enum { ENCODED_MAX = 64 << 20, DIMENSIONS = 8, DIMENSIONS_MAX = 4096 };

static bool
has_word(const struct selector *at, const char *word)
{
	for (size_t i = 0; i < at->count; i++)
		if (strcasestr(at->segments[i], word) != NULL)
			return true;
	return false;
}

static enum medium
medium_of(const struct artifact_rule *rule)
{
	if (strcmp(rule->encoding, "text") == 0)
		return MEDIUM_TEXT;
	if (has_word(&rule->selector, "video") ||
	    has_word(&rule->selector, "mp4"))
		return MEDIUM_CLIP;
	return has_word(&rule->selector, "audio") ? MEDIUM_SOUND : MEDIUM_IMAGE;
}

/* The first rule for the medium, or else for any file; NULL if it has none. */
static const struct artifact_rule *
find_rule(const struct order *o)
{
	const struct artifact_rules *rules =
	    &o->provider->result_rules.artifacts;
	const struct artifact_rule *other = NULL;

	for (size_t i = 0; i < rules->count; i++) {
		if (medium_of(&rules->v[i]) == o->medium)
			return &rules->v[i];
		if (other == NULL && medium_of(&rules->v[i]) != MEDIUM_TEXT)
			other = &rules->v[i];
	}
	return other;
}

static struct json_object *
new_base64(const char *prefix, const void *data, size_t len)
{
	SCOPED_TEXT char *text = mem_alloc(strlen(prefix) + 2 * len + 5);

	if (text == NULL)
		return NULL;
	text_base64(data, len, stpcpy(text, prefix));
	return json_object_new_string(text);
}

static struct json_object *
new_file(const struct order *o, int index, const char *encoding)
{
	const uint8_t *data = buf_head(&o->files[index]);
	const size_t len = buf_left(&o->files[index]);
	SCOPED_BUF struct buf text = { .max = ENCODED_MAX };

	if (strcmp(encoding, "base64") == 0)
		return new_base64("", data, len);
	if (strcmp(encoding, "hex") == 0) {
		for (size_t i = 0; i < len; i++)
			(void)buf_printf(&text, "%02x", data[i]);
		return json_object_new_string(buf_text(&text));
	}
	if (strcmp(encoding, "link") == 0) {
		(void)buf_printf(&text, "data:%s;base64,", o->type);
		return new_base64(buf_text(&text), data, len);
	}
	return json_object_new_string(o->links[index]);
}

static void
put_sibling(struct json_object *parent, const char *name,
    struct json_object *value)
{
	if (!json_object_is_type(parent, json_type_object) ||
	    json_object_object_add(parent, name, value) != 0)
		json_object_put(value);
}

static bool
has_timestamps(const struct order *o)
{
	return strstr(o->model, "/with-timestamps") != NULL;
}

/* ElevenLabs' times for each character of the text, at ten in a second. */
static struct json_object *
new_alignment(const char *text)
{
	struct json_object *characters = json_object_new_array();
	struct json_object *starts = json_object_new_array();
	struct json_object *ends = json_object_new_array();
	const bool has_lists = characters != NULL && starts != NULL &&
	    ends != NULL;

	for (int n = 0, len; has_lists && *text != '\0'; n++, text += len) {
		for (len = 1; (text[len] & 0xc0) == 0x80;)
			len++;
		(void)json_object_array_add(characters,
		    json_object_new_string_len(text, len));
		(void)json_object_array_add(starts,
		    json_object_new_double(n / 10.0));
		(void)json_object_array_add(ends,
		    json_object_new_double((n + 1) / 10.0));
	}

	struct json_object *ret = json_object_new_object();
	put_sibling(ret, "characters", characters);
	put_sibling(ret, "character_start_times_seconds", starts);
	put_sibling(ret, "character_end_times_seconds", ends);
	return ret;
}

/* Speech comes as the body, unless the API has more to say. */
static bool
is_body(const struct order *o, const struct artifact_rule *rule)
{
	return rule == NULL || (o->provider->is_sync && !has_timestamps(o) &&
	    o->medium == MEDIUM_SOUND && rule->selector.count == 1 &&
	    o->provider->result_rules.artifacts.count == 1 &&
	    o->provider->submit_rules.preds[SUBMIT_ACCEPTED].count == 0 &&
	    strcmp(rule->encoding, "base64") == 0);
}

/* Whether the selector has room for several files, in one list. */
static bool
is_list(const struct selector *at)
{
	size_t wildcards = 0;

	for (size_t i = 0; i < at->count; i++)
		wildcards += at->segments[i][0] == '*';
	return wildcards == 1;
}

static void
put_file(struct reply *r, const struct order *o, int index)
{
	const struct artifact_rule	*rule = find_rule(o);
	char				 output[] = "output";
	struct selector			 at = { .segments = { output },
					    .count = 1 };
	struct json_object		*parent;

	if (is_body(o, rule)) {
		json_object_put(r->json);
		r->json = NULL;
		return;
	}
	if (rule->selector.count > 0 || rule->selector.header != NULL)
		at = rule->selector;
	if (index > 0 && !is_list(&at))
		return;
	parent = reply_set_nth(r, &at, (size_t)index,
	    new_file(o, index, rule->encoding));
	if (has_timestamps(o))
		put_sibling(parent, "alignment",
		    new_alignment(member_text(o->body, "text")));
	/* Google's SDKs decode a part by these members. */
	if (has_word(&at, "inlineData") || has_word(&at, "bytesBase64"))
		put_sibling(parent, "mimeType",
		    json_object_new_string(o->type));
	if (has_word(&at, "[model_output]")) {
		put_sibling(parent, "mime_type",
		    json_object_new_string(o->type));
		put_sibling(parent, "type", json_object_new_string_len(o->type,
		    (int)strcspn(o->type, "/")));
	}
}

static bool
put_tool_call(struct reply *r, const struct order *o)
{
	const struct answer_rules	*rules = &o->provider->answer;
	struct json_object		*parent, *arguments;

	if (o->call == NULL || rules->tool.count == 0)
		return false;
	parent = reply_set_nth(r, &rules->tool.v[0], 0,
	    json_object_get(json_object_object_get(o->call, "name")));
	put_sibling(parent, has_word(&rules->tool.v[0], "toolUse") ?
	    "toolUseId" : "id", json_object_new_string(o->id));
	arguments = json_object_get(json_object_object_get(o->call,
	    "arguments"));
	if (rules->arguments.count > 0)
		(void)reply_set_nth(r, &rules->arguments.v[0], 0, arguments);
	else
		put_sibling(parent, "arguments", arguments);
	return true;
}

static void
put_text(struct reply *r, const struct order *o)
{
	const struct selectors		*texts = &o->provider->answer.text;
	const struct artifact_rule	*rule = find_rule(o);
	const char			*text = o->text;
	const struct selector		*at;
	struct json_object		*parent;

	if (put_tool_call(r, o) || (texts->count == 0 && rule == NULL))
		return;
	at = texts->count > 0 ? &texts->v[0] : &rule->selector;
	/* Such a vendor writes the file to the customer's own bucket. */
	if (has_word(at, "s3Uri"))
		text = "s3://" SANDBOX_FILE_HOST "/output";
	parent = reply_set_nth(r, at, 0, json_object_new_string(text));
	if (has_word(at, "[model_output]"))
		put_sibling(parent, "type", json_object_new_string("text"));
}

/* A unit vector along one axis, so that two inputs differ. */
static struct json_object *
new_embedding(const struct order *o, size_t nth)
{
	const char		*format = json_object_get_string(
				    member_search(o->body, "encoding_format"));
	float			 values[DIMENSIONS_MAX] = { 0 };
	struct json_object	*list;
	size_t			 count;

	count = (size_t)json_object_get_int(member_search(o->body,
	    "dimensions"));
	if (count == 0 || count > DIMENSIONS_MAX)
		count = DIMENSIONS;
	values[nth % count] = 1;
	if (format != NULL && strcmp(format, "base64") == 0)
		return new_base64("", values, count * sizeof(*values));
	list = json_object_new_array();
	for (size_t i = 0; list != NULL && i < count; i++)
		(void)json_object_array_add(list,
		    json_object_new_double(values[i]));
	return list;
}

static void
put_embeddings(struct reply *r, const struct order *o)
{
	const struct selectors	*places = &o->provider->answer.embedding;
	const struct selector	*at = &places->v[0];
	struct json_object	*inputs = member_search(o->body, "input");
	size_t			 count = 1;

	if (inputs == NULL)
		inputs = member_search(o->body, "requests");
	if (json_object_is_type(inputs, json_type_array))
		count = json_object_array_length(inputs);
	else
		for (size_t i = places->count; i-- > 0;)
			if (!has_word(&places->v[i], "*"))
				at = &places->v[i];
	for (size_t i = 0; i < count; i++) {
		struct json_object	*parent;

		parent = reply_set_nth(r, at, i, new_embedding(o, i));
		if (has_word(at, "data"))
			put_sibling(parent, "index",
			    json_object_new_int((int)i));
	}
}

void
output_put(struct reply *r, const struct order *o)
{
	const struct provider	*p = o->provider;
	const struct words	*complete = &p->answer.complete;

	reply_set_first(r, &p->answer.stop,
	    complete->count > 0 ? complete->v[0] : "stop");
	if (o->medium < MEDIUM_TEXT) {
		for (int i = 0; i < o->count; i++)
			put_file(r, o, i);
	} else if (o->medium == MEDIUM_TEXT) {
		put_text(r, o);
	} else if (p->answer.embedding.count > 0) {
		put_embeddings(r, o);
	} else if (p->result_rules.complete.count > 0) {
		reply_satisfy(r, &p->result_rules.complete.v[0]);
	}
}

/* Google's SDKs download by a name of letters and digits, at the gateway. */
char *
output_link(const struct order *o, int index, const char *ending)
{
	const struct headers	*paths = &o->provider->gateway.free;
	const char		*id = o->id;

	for (size_t i = 0; i < paths->count; i++) {
		const struct template	*path = &paths->v[i].value;

		if (path->count > 0 && text_is_same(
		    path->parts[path->count - 1].text, ":download"))
			return mem_printf("%s/files/%.8sx%.4sx%.4sx%.4sx%s"
			    LINK_DOWNLOAD, o->provider->base, id, id + 9,
			    id + 14, id + 19, id + 24);
	}
	return mem_printf("http://%s/files/%s/%d.%s", providers_gateway(), id,
	    index, ending);
}

static void
put_event(struct buf *out, struct json_object *event)
{
	buf_printf(out, "data: %s\n\n",
	    json_object_to_json_string_ext(event, JSON_C_TO_STRING_PLAIN));
}

/* A synchronous API's event is its result.  Google's Interactions wrap it. */
int
output_put_events(struct buf *out, struct reply *r, const struct order *o)
{
	const struct stream_rules *rules = &o->provider->stream_rules;
	struct json_object *result = r->json;

	if (o->provider->is_sync || rules->unwrap.count == 0 ||
	    rules->done.count == 0) {
		put_event(out, result);
		return buf_status(out);
	}

	struct json_object *delta = json_tokener_parse("{\"event_type\":"
	    "\"step.delta\",\"index\":0,\"delta\":{\"type\":\"text\"}}");
	put_sibling(json_object_object_get(delta, "delta"), "text",
	    json_object_new_string(o->text));
	if (o->medium == MEDIUM_TEXT && o->call == NULL)
		put_event(out, delta);
	json_object_put(delta);
	r->json = NULL;
	(void)reply_set_nth(r, &rules->unwrap.v[0], 0, result);
	reply_satisfy(r, &rules->done.v[0]);
	put_event(out, r->json);
	return buf_status(out);
}

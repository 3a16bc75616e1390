/*
 * mock_schema.c - an answer that fits the JSON Schema of a chat request, so
 * that structured output and forced function calls can be tried in the sandbox.
 */
#include <string.h>
#include <strings.h>

#include <json-c/json.h>

#include "common/mem.h"
#include "frontend/mock/derived/derived.h"
#include "frontend/mock/mock.h"

enum { DEPTH_MAX = 12, VALUES_MAX = 1000 };

struct sampler {
	struct json_object	*root;
	uint64_t		 seq;	/* varies the choices */
	int			 left;	/* values; schemas may be recursive */
};

static struct json_object *sample(struct sampler *, struct json_object *, int);

static struct json_object *
member(struct json_object *schema, const char *name, enum json_type type)
{
	struct json_object *value = json_object_object_get(schema, name);

	return json_object_is_type(value, type) ? value : NULL;
}

static struct json_object *
sample_object(struct sampler *s, struct json_object *properties, int depth)
{
	struct json_object *ret = json_object_new_object();
	struct json_object_iter it;

	json_object_object_foreachC(properties, it)
		(void)json_object_object_add(ret, it.key, sample(s, it.val,
		    depth + 1));
	return ret;
}

/* One item unless the schema says otherwise.  Further ones differ from it. */
static struct json_object *
sample_array(struct sampler *s, struct json_object *schema, int depth)
{
	struct json_object *most = member(schema, "maxItems", json_type_int);
	struct json_object *ret = json_object_new_array();
	int count = json_object_get_int(member(schema, "minItems",
	    json_type_int));

	if (count == 0 && depth < DEPTH_MAX / 2)
		count = most == NULL || json_object_get_int(most) > 0;
	for (int i = 0; ret != NULL && i < count && s->left > 0; i++) {
		s->seq += i > 0;
		(void)json_object_array_add(ret, sample(s,
		    json_object_object_get(schema, "items"), depth + 1));
	}
	return ret;
}

static struct json_object *
sample_type(struct sampler *s, struct json_object *schema, int depth)
{
	struct json_object *name = json_object_object_get(schema, "type");
	struct json_object *least = json_object_object_get(schema, "minimum");

	if (json_object_is_type(name, json_type_array))
		name = json_object_array_get_idx(name, 0);

	const char *type = json_object_get_string(name);
	if (type == NULL || strcasecmp(type, "string") == 0) {
		char text[32];

		(void)snprintf(text, sizeof(text), "Answer %llu",
		    (unsigned long long)s->seq);
		return json_object_new_string(text);
	}
	if (strcasecmp(type, "integer") == 0 ||
	    strcasecmp(type, "number") == 0) {
		if (least != NULL)
			return json_object_get(least);
		return json_object_new_int(1);
	}
	if (strcasecmp(type, "boolean") == 0)
		return json_object_new_boolean(s->seq % 2 == 0);
	if (strcasecmp(type, "array") == 0)
		return sample_array(s, schema, depth);
	if (strcasecmp(type, "object") == 0)
		return json_object_new_object();
	return NULL;
}

static struct json_object *
sample(struct sampler *s, struct json_object *schema, int depth)
{
	struct json_object *v;

	if (depth > DEPTH_MAX || s->left-- <= 0)
		return NULL;
	if ((v = member(schema, "$ref", json_type_string)) != NULL) {
		const char *ref = json_object_get_string(v);

		if (ref[0] != '#' ||
		    json_pointer_get(s->root, ref + 1, &v) != 0)
			return NULL;
		return sample(s, v, depth + 1);
	}
	if (json_object_object_get_ex(schema, "const", &v))
		return json_object_get(v);
	if ((v = member(schema, "enum", json_type_array)) != NULL &&
	    json_object_array_length(v) > 0)
		return json_object_get(json_object_array_get_idx(v,
		    s->seq % json_object_array_length(v)));
	if ((v = member(schema, "anyOf", json_type_array)) != NULL)
		return sample(s, json_object_array_get_idx(v, 0), depth + 1);
	if ((v = member(schema, "properties", json_type_object)) != NULL)
		return sample_object(s, v, depth);
	return sample_type(s, schema, depth);
}

/* The first member that has one of these names, which end with NULL. */
static struct json_object *
search_any(struct json_object *in, const char *const *names)
{
	struct json_object *found = NULL;

	while (found == NULL && *names != NULL)
		found = member_search(in, *names++);
	return found;
}

/* A word such as "required", or an object that has it or a name. */
static bool
is_forcing(struct json_object *choice)
{
	const char *word = json_object_get_string(choice);
	struct json_object *mode = search_any(choice,
	    (const char *[]){ "mode", "type", NULL });

	if (mode != NULL)
		word = json_object_get_string(mode);
	if (search_any(choice, (const char *[]){ "name", "any", NULL }) != NULL)
		return true;
	return word != NULL && (strcasecmp(word, "any") == 0 ||
	    strcmp(word, "required") == 0);
}

/* The function of that name, or the first.  A vendor's own tool is none. */
static struct json_object *
find_function(struct json_object *tools, struct json_object *name)
{
	struct json_object *list = search_any(tools, (const char *[]){
	    "functionDeclarations", "function_declarations", NULL });

	if (list == NULL)
		list = tools;
	for (size_t i = 0; json_object_is_type(list, json_type_array) &&
	    i < json_object_array_length(list); i++) {
		struct json_object *tool = json_object_array_get_idx(list, i);
		struct json_object *own = member_search(tool, "name");
		const char *type = json_object_get_string(member(tool, "type",
		    json_type_string));

		if (type != NULL && strstr("function custom", type) == NULL)
			continue;
		if (own != NULL &&
		    (name == NULL || json_object_equal(own, name)))
			return tool;
	}
	return NULL;
}

/* The function that the request makes the model call, or NULL. */
static struct json_object *
forced_function(struct json_object *body)
{
	struct json_object *choice = search_any(body, (const char *[]){
	    "tool_choice", "toolChoice", "functionCallingConfig",
	    "function_calling_config", NULL });
	struct json_object *name = search_any(choice, (const char *[]){ "name",
	    "allowedFunctionNames", "allowed_function_names", "tools", NULL });

	if (!is_forcing(choice))
		return NULL;
	if (json_object_is_type(name, json_type_array))
		name = json_object_array_get_idx(name, 0);
	if (json_object_is_type(name, json_type_object))
		name = member_search(name, "name");
	return find_function(member_search(body, "tools"), name);
}

static struct json_object *
find_schema(struct json_object *body, struct json_object *function)
{
	struct json_object *found = search_any(function, (const char *[]){
	    "input_schema", "parametersJsonSchema", "parameters_json_schema",
	    "parameters", "json", NULL });

	if (function == NULL)
		found = search_any(body, (const char *[]){ "responseJsonSchema",
		    "responseSchema", "response_json_schema", "response_schema",
		    "schema", NULL });
	return json_object_is_type(found, json_type_object) ? found : NULL;
}

/* The answer as a text, to be put. */
static struct json_object *
new_text(struct sampler *s, bool is_call)
{
	struct json_object *value, *text;
	char plain[32];

	(void)snprintf(plain, sizeof(plain), "Answer %llu",
	    (unsigned long long)s->seq);
	if (s->root == NULL)
		return json_object_new_string(is_call ? "{}" : plain);
	value = sample(s, s->root, 0);
	text = json_object_new_string(json_object_to_json_string(value));
	json_object_put(value);
	return text;
}

/* OpenAI's image tool is forced by its type, or by being the only one. */
static bool
forces_picture(struct json_object *body)
{
	struct json_object *choice = json_object_object_get(body,
	    "tool_choice");
	struct json_object *tools = member(body, "tools", json_type_array);

	if (tools != NULL && json_object_array_length(tools) == 1 &&
	    is_forcing(choice))
		choice = json_object_array_get_idx(tools, 0);
	return strcmp(member_text(choice, "type"), PICTURE_TOOL) == 0;
}

bool
schema_answer(struct json_object *body, struct row *row)
{
	struct json_object *function = forced_function(body), *text, *value;
	struct sampler s = { .root = find_schema(body, function),
	    .seq = row->seq, .left = VALUES_MAX };

	if (script_of(row)->text != NULL)
		text = json_tokener_parse(script_of(row)->text);
	else
		text = new_text(&s, function != NULL);
	row->answer = mem_strdup(json_object_to_json_string(text));
	if (function != NULL && text != NULL &&
	    (row->call = json_object_new_object()) != NULL) {
		value = json_tokener_parse(json_object_get_string(text));
		(void)json_object_object_add(row->call, "arguments", value);
		(void)json_object_object_add(row->call, "name",
		    json_object_get(member_search(function, "name")));
	}
	json_object_put(text);
	if (function == NULL && forces_picture(body))
		row->call = json_tokener_parse("{\"type\":\"" PICTURE_TOOL
		    "\"}");
	return row->answer != NULL && (function == NULL ||
	    member(row->call, "arguments", json_type_object) != NULL);
}

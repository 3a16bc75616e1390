/*
 * gemini_schema.c - rewrites a JSON Schema as the Schema object of the Gemini
 * API.
 *
 * That is a subset of OpenAPI 3.0: types are single and in capitals, null is a
 * flag, enums are of strings, and there are no references.  Gemini rejects any
 * other member, so a constraint without a counterpart goes to the description.
 * Only the line of a vendor batch is rewritten; the task keeps its input.
 */
#include <ctype.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/batch/carrier.h"

enum { DEPTH_MAX = 24, LAYERS_MAX = 8, SCHEMA_MAX = 2 << 20 };

static const char *const copied[] = { "title", "required", "minItems",
    "maxItems", "minLength", "maxLength", "minProperties", "maxProperties",
    "pattern", "minimum", "maximum", NULL };
static const char *const described[] = { "format", "enum", "const",
    "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "uniqueItems", NULL };
static const char *const types[] = { "string", "number", "integer", "boolean",
    "array", "object", NULL };

struct writer {
	struct jtext	 root;
	struct buf	*out;
	size_t		 start;		/* of the schema in out */
	int		 rc;		/* PO_ENOENT: it cannot be expressed */
};

/* A schema and those that it stands for; the first keyword counts. */
struct node {
	struct jtext	 layers[LAYERS_MAX];
	size_t		 count;
	bool		 is_nullable;
};

static void	put_schema(struct writer *, struct jtext, int depth);

static void
put(struct writer *w, const char *text, size_t len)
{
	if (w->rc == 0)
		w->rc = buf_put(w->out, text, len);
}

static void
put_text(struct writer *w, const char *text)
{
	put(w, text, strlen(text));
}

static void
put_comma(struct writer *w)
{
	if (w->rc == 0 &&
	    strchr("{[", buf_text(w->out)[buf_left(w->out) - 1]) == NULL)
		put_text(w, ",");
}

static void
put_name(struct writer *w, const char *name)
{
	put_comma(w);
	if (w->rc == 0)
		w->rc = buf_printf(w->out, "\"%s\":", name);
}

static void
put_element(struct writer *w, struct jtext v)
{
	put_comma(w);
	put(w, v.at, v.len);
}

static void
give_up(struct writer *w)
{
	if (w->rc == 0)
		w->rc = PO_ENOENT;
}

static struct jtext
get(const struct node *n, const char *name)
{
	struct jtext	 v = { 0 };

	for (size_t i = 0; v.at == NULL && i < n->count; i++)
		v = jtext_child(n->layers[i], name);
	return v;
}

/* The target of "#/a/b", or nothing. */
static struct jtext
follow(struct writer *w, struct jtext ref)
{
	SCOPED_TEXT char *text = NULL;
	struct jtext v = w->root;

	if (w->rc == 0)
		w->rc = jtext_dup_text(ref, &text);
	if (w->rc != 0 || strncmp(text, "#/", 2) != 0)
		return (struct jtext){};
	for (char *rest = text + 2; rest != NULL;)
		v = jtext_child(v, strsep(&rest, "/"));
	return v;
}

static bool
is_null(struct jtext v)
{
	return jtext_type(v) == JTEXT_NULL || jtext_is(v, "null") ||
	    jtext_is(jtext_child(v, "type"), "null");
}

static struct jtext
choices_of(struct jtext schema)
{
	const struct jtext	 any = jtext_child(schema, "anyOf");

	return any.at != NULL ? any : jtext_child(schema, "oneOf");
}

/* Counts the schemas or types of a list besides null, and gives the last. */
static size_t
count_choices(struct node *n, struct jtext list, struct jtext *ret)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	size_t			 count = 0;

	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);) {
		if (is_null(v)) {
			n->is_nullable = true;
			continue;
		}
		*ret = v;
		count++;
	}
	return count;
}

/* Adds what a reference or a lone choice leads to. */
static void
merge(struct writer *w, struct node *n)
{
	while (w->rc == 0) {
		const struct jtext	 last = n->layers[n->count - 1];
		const struct jtext	 all = jtext_child(last, "allOf");
		struct jtext		 next = { 0 };

		if (jtext_child(last, "$ref").at != NULL)
			next = follow(w, jtext_child(last, "$ref"));
		else if (all.at != NULL && jtext_child(all, "1").at == NULL)
			next = jtext_child(all, "0");
		else if (all.at == NULL &&
		    count_choices(n, choices_of(last), &next) != 1)
			return;
		if (jtext_type(next) != JTEXT_OBJECT || n->count == LAYERS_MAX)
			give_up(w);
		else
			n->layers[n->count++] = next;
	}
}

/* The values of an enum or a const, if all but null are strings. */
static bool
has_string_values(const struct node *n)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	bool			 has_string = false;

	if (get(n, "enum").at == NULL)
		return jtext_type(get(n, "const")) == JTEXT_STRING;
	jtext_iter_init(&it, get(n, "enum"));
	while (jtext_iter_next(&it, NULL, &v)) {
		if (jtext_type(v) == JTEXT_STRING)
			has_string = true;
		else if (jtext_type(v) != JTEXT_NULL)
			return false;
	}
	return has_string;
}

static void
put_enum(struct writer *w, struct node *n)
{
	struct jtext_iter	 it;
	struct jtext		 v;

	put_name(w, "enum");
	put_text(w, "[");
	if (get(n, "enum").at == NULL)
		put_element(w, get(n, "const"));
	jtext_iter_init(&it, get(n, "enum"));
	while (jtext_iter_next(&it, NULL, &v))
		if (jtext_type(v) == JTEXT_STRING)
			put_element(w, v);
		else
			n->is_nullable |= get(n, "type").at == NULL;
	put_text(w, "]");
}

/* Without propertyOrdering, Gemini sorts the members of an answer. */
static void
put_properties(struct writer *w, const struct node *n, int depth)
{
	const struct jtext	 properties = get(n, "properties");
	struct jtext_iter	 it;
	struct jtext		 key, v;

	if (jtext_type(properties) != JTEXT_OBJECT ||
	    jtext_is_empty(properties) ||
	    jtext_type(get(n, "additionalProperties")) == JTEXT_OBJECT)
		give_up(w);
	put_name(w, "properties");
	put_text(w, "{");
	jtext_iter_init(&it, properties);
	while (w->rc == 0 && jtext_iter_next(&it, &key, &v)) {
		put_element(w, key);
		put_text(w, ":");
		put_schema(w, v, depth + 1);
	}
	put_text(w, "}");
	put_name(w, "propertyOrdering");
	if ((v = get(n, "propertyOrdering")).at != NULL) {
		put(w, v.at, v.len);
		return;
	}
	put_text(w, "[");
	for (jtext_iter_init(&it, properties); jtext_iter_next(&it, &key, &v);)
		put_element(w, key);
	put_text(w, "]");
}

static void
put_type(struct writer *w, struct node *n, struct jtext type, int depth)
{
	const char *const	*name = types;

	while (*name != NULL && !jtext_is(type, *name))
		name++;
	if (*name == NULL) {
		give_up(w);
		return;
	}
	put_name(w, "type");
	put_text(w, "\"");
	for (const char *c = *name; *c != '\0'; c++)
		put(w, &(char){ (char)toupper((unsigned char)*c) }, 1);
	put_text(w, "\"");
	if (jtext_is(type, "object")) {
		put_properties(w, n, depth);
	} else if (jtext_is(type, "array")) {
		if (get(n, "prefixItems").at != NULL)
			give_up(w);
		put_name(w, "items");
		put_schema(w, get(n, "items"), depth + 1);
	} else if (jtext_is(type, "string") && has_string_values(n)) {
		put_enum(w, n);
	} else if (jtext_is(type, "string") &&
	    jtext_is(get(n, "format"), "date-time")) {
		put_name(w, "format");
		put_text(w, "\"date-time\"");
	}
}

/* A list of schemas, or of the node's types. */
static void
put_choices(struct writer *w, struct node *n, struct jtext list, int depth)
{
	struct jtext_iter	 it;
	struct jtext		 v;

	put_name(w, "anyOf");
	put_text(w, "[");
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);) {
		if (is_null(v))
			continue;
		put_comma(w);
		if (jtext_type(v) != JTEXT_STRING) {
			put_schema(w, v, depth + 1);
			continue;
		}
		put_text(w, "{");
		put_type(w, n, v, depth);
		put_text(w, "}");
	}
	put_text(w, "]");
}

static struct jtext
literal(const char *json)
{
	return (struct jtext){ json, strlen(json) };
}

/* The type that the other keywords imply, or nothing. */
static struct jtext
implied_type(const struct node *n)
{
	struct jtext value = get(n, "const");

	if (get(n, "enum").at != NULL)
		value = jtext_child(get(n, "enum"), "0");
	if (has_string_values(n))
		return literal("\"string\"");
	if (jtext_type(value) == JTEXT_NUMBER)
		return literal("\"number\"");
	if (jtext_type(value) == JTEXT_BOOL)
		return literal("\"boolean\"");
	if (get(n, "properties").at != NULL)
		return literal("\"object\"");
	if (get(n, "items").at != NULL)
		return literal("\"array\"");
	return (struct jtext){};
}

static void
put_description(struct writer *w, const struct node *n)
{
	SCOPED_BUF struct buf text = { .max = SCHEMA_MAX };

	if (w->rc != 0)
		return;
	if (jtext_type(get(n, "description")) == JTEXT_STRING)
		(void)jtext_put_text(get(n, "description"), &text);
	for (const char *const *name = described; *name != NULL; name++) {
		const struct jtext v = get(n, *name);

		if (v.at == NULL || jtext_is(v, "date-time"))
			continue;
		if (has_string_values(n) &&
		    (strcmp(*name, "enum") == 0 || strcmp(*name, "const") == 0))
			continue;
		buf_printf(&text, "%s(%s: %.*s)",
		    text_if(buf_left(&text) > 0, " "), *name, (int)v.len, v.at);
	}
	w->rc = buf_status(&text);
	if (w->rc != 0 || buf_left(&text) == 0)
		return;
	jout_bytes(w->out, "description", buf_text(&text), buf_left(&text));
	w->rc = buf_status(w->out);
}

/* A recursive schema ends at DEPTH_MAX, and one that explodes at SCHEMA_MAX. */
static void
put_schema(struct writer *w, struct jtext schema, int depth)
{
	struct node	 n = { .layers = { schema }, .count = 1 };
	struct jtext	 choices, type, v;

	if (jtext_type(schema) != JTEXT_OBJECT || depth > DEPTH_MAX ||
	    buf_left(w->out) - w->start > SCHEMA_MAX)
		give_up(w);
	merge(w, &n);
	if (w->rc != 0)
		return;
	choices = choices_of(n.layers[n.count - 1]);
	type = get(&n, "type");
	put_text(w, "{");
	if (choices.at != NULL && get(&n, "properties").at == NULL)
		put_choices(w, &n, choices, depth);
	else if (type.at == NULL)
		put_type(w, &n, implied_type(&n), depth);
	else if (jtext_type(type) != JTEXT_ARRAY)
		put_type(w, &n, type, depth);
	else if (count_choices(&n, type, &v) > 1)
		put_choices(w, &n, type, depth);
	else if (count_choices(&n, type, &v) == 1)
		put_type(w, &n, v, depth);
	else
		give_up(w);
	for (const char *const *name = copied; *name != NULL; name++) {
		if ((v = get(&n, *name)).at == NULL)
			continue;
		put_name(w, *name);
		put(w, v.at, v.len);
	}
	put_description(w, &n);
	if (n.is_nullable) {
		put_name(w, "nullable");
		put_text(w, "true");
	}
	put_text(w, "}");
}

/* Google's APIs take each name in both spellings. */
static struct jtext
find_member(struct jtext object, const char *name, const char *other,
    struct jtext *ret_key)
{
	struct jtext_iter	 it;
	struct jtext		 v;

	jtext_iter_init(&it, object);
	while (it.is_object && jtext_iter_next(&it, ret_key, &v))
		if (jtext_is(*ret_key, name) || jtext_is(*ret_key, other))
			return v;
	return (struct jtext){ 0 };
}

int
gemini_schema_convert(struct jtext input, struct buf *out)
{
	struct writer	 w = { .out = out };
	struct jtext	 key = { 0 };
	const struct jtext config = find_member(input, "generationConfig",
			    "generation_config", &key);
	const char	*end;

	w.root = find_member(config, "responseJsonSchema",
	    "response_json_schema", &key);
	if (w.root.at == NULL)
		return PO_ENOENT;
	end = w.root.at + w.root.len;
	put(&w, input.at, (size_t)(key.at - input.at));
	put_text(&w, "\"responseSchema\":");
	w.start = buf_left(out);
	put_schema(&w, w.root, 0);
	put(&w, end, (size_t)(input.at + input.len - end));
	return w.rc;
}

/*
 * fields.c - the JSON Schema of a batch's answers, from --fields or --schema.
 */
#include <stdcountof.h>
#include <string.h>

#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/command/json_text.h"

static const char *const	types[][2] = {
	{ "string,str,text", "string" }, { "integer,int", "integer" },
	{ "number,float", "number" }, { "boolean,bool", "boolean" },
	{ NULL, NULL }
};

static bool
is_integer(const char *s)
{
	int64_t	 n;
	char	 text[24];

	return num_parse_i64(s, INT64_MIN, INT64_MAX, &n) == 0 &&
	    snprintf(text, sizeof(text), "%lld", (long long)n) > 0 &&
	    strcmp(text, s) == 0;
}

/* Choices are integers if all of them are. */
static int
put_choices(struct buf *out, char *list)
{
	const char *choices[ROW_FIELDS_MAX];
	size_t n = 0;
	bool is_numeric = true;

	for (char *s; (s = strsep(&list, "|")) != NULL; n++) {
		if (n == ROW_FIELDS_MAX || *(s = decode_trim(s)) == '\0')
			return PO_EINVAL;
		choices[n] = s;
		is_numeric &= is_integer(s);
	}
	buf_printf(out, "{\"type\":\"%s\",\"enum\":[", is_numeric ?
	    "integer" : "string");
	for (size_t i = 0; i < n; i++) {
		(void)fill_prefix(out, NULL);
		if (is_numeric)
			buf_puts(out, choices[i]);
		else
			text_put_json(out, choices[i], strlen(choices[i]));
	}
	buf_puts(out, "]}");
	return buf_status(out);
}

static int
put_type(struct buf *out, char *type)
{
	const size_t len = strlen(type);
	char string[] = "string";

	if (fill_is_listed("list,array", type) ||
	    (len > 2 && strcmp(type + len - 2, "[]") == 0)) {
		if (type[len - 1] == ']')
			type[len - 2] = '\0';
		else
			type = string;
		buf_puts(out, "{\"type\":\"array\",\"items\":");

		const int rc = put_type(out, type);

		if (rc != 0)
			return rc;
		buf_putc(out, '}');
		return buf_status(out);
	}
	for (size_t i = 0; types[i][0] != NULL; i++)
		if (fill_is_listed(types[i][0], type))
			return buf_printf(out, "{\"type\":\"%s\"}",
			    types[i][1]);
	if (strchr(type, '|') == NULL || strchr("([{", *type) != NULL)
		return PO_EINVAL;
	return put_choices(out, type);
}

static int
add_field(struct batch *b, const char *name)
{
	struct prompt *p = &b->prompt;

	for (size_t i = 0; i < p->nfields; i++)
		if (strcmp(p->fields[i], name) == 0)
			return cli_usage(b->cli, "the field \"%s\" appears "
			    "twice", name);
	if (p->nfields == ANSWERS_MAX)
		return cli_usage(b->cli, "there are more than %d fields",
		    ANSWERS_MAX);
	p->fields[p->nfields++] = mem_strdup(name);
	return 0;
}

static int
put_field(struct batch *b, char *word)
{
	char string[] = "string", *type = word;
	char *name = decode_trim(strsep(&type, ":="));

	type = type != NULL ? decode_trim(type) : string;
	if (*name == '\0' || strpbrk(name, "|()[]{}") != NULL ||
	    fill_prefix(&b->prompt.schema, name) != 0 ||
	    put_type(&b->prompt.schema, type) != 0)
		return cli_usage(b->cli, "--fields: \"%s\": a field is NAME, "
		    "NAME:TYPE or NAME:A|B|C; the types are string, integer, "
		    "number, boolean and TYPE[]", name);
	return add_field(b, name);
}

/* Rows' keys hash this schema, so its bytes must not change. */
int
fields_parse(struct batch *b, const char *list)
{
	struct prompt *p = &b->prompt;
	SCOPED_TEXT char *copy = mem_strdup(list);

	buf_puts(&p->schema, "{\"type\":\"object\",\"properties\":{");
	for (char *rest = copy; rest != NULL;)
		if (put_field(b, strsep(&rest, ",")) != 0)
			return EXIT_CODE_USAGE;
	buf_puts(&p->schema, "},\"required\":[");
	for (size_t i = 0; i < p->nfields; i++) {
		(void)fill_prefix(&p->schema, NULL);
		text_put_json(&p->schema, p->fields[i], strlen(p->fields[i]));
	}
	p->is_strict = true;
	/* Other members in an answer do no harm. */
	buf_printf(&p->closed, "%s],\"additionalProperties\":false}",
	    buf_text(&p->schema));
	buf_puts(&p->schema, "]}");
	if (buf_status(&p->schema) != 0 || buf_status(&p->closed) != 0)
		return cli_usage(b->cli, "out of memory");
	return 0;
}

/* The closed copy of a schema.  Rows' keys hash it, so it must not change. */
struct closing {
	struct prompt	*prompt;
	struct jtext	 root;
	const char	*bad;		/* the first invalid keyword */
};

static void	close_schema(struct closing *, struct jtext);

static bool
is_of(struct jtext o, const char *key, enum jtext_type type)
{
	const struct jtext	 v = jtext_child(o, key);

	return v.at == NULL || jtext_type(v) == type;
}

static bool
is_set(struct jtext o, const char *key)
{
	return !is_of(o, key, JTEXT_NULL);
}

static size_t
count_children(struct jtext v)
{
	struct jtext_iter	 it;
	size_t			 n = 0;

	for (jtext_iter_init(&it, v); jtext_iter_next(&it, NULL, &v);)
		n++;
	return n;
}

struct jtext
fields_follow_ref(struct jtext v, struct jtext ref)
{
	if (!jtext_is(ref, "#") && !jtext_starts(ref, "#/"))
		return (struct jtext){};

	SCOPED_TEXT char *text = json_text_dup(ref);
	char *rest = text[1] == '/' ? text + 2 : NULL;

	for (char *name; (name = strsep(&rest, "/")) != NULL;) {
		for (char *at = name; (at = strchr(at, '~')) != NULL; at++) {
			if (at[1] != '0' && at[1] != '1')
				continue;
			*at = at[1] == '0' ? '~' : '/';
			memmove(at + 1, at + 2, strlen(at + 1));
		}
		v = jtext_child(v, name);
	}
	return v;
}

static bool
is_positive(struct jtext v)
{
	const char	*digit = v.at + strspn(v.at, "0.");

	return *digit >= '1' && *digit <= '9';
}

/* The keyword whose value payonce.schema_fault() could not use, or NULL. */
static const char *
bad_keyword(struct jtext o, struct jtext root)
{
	static const char *const arrays[] = { "required", "enum", "anyOf",
	    "oneOf", "allOf", "prefixItems" };
	const struct jtext step = jtext_child(o, "multipleOf");
	const struct jtext ref = jtext_child(o, "$ref");
	const struct jtext target = fields_follow_ref(root, ref);

	for (size_t i = 0; i < countof(arrays); i++)
		if (!is_of(o, arrays[i], JTEXT_ARRAY))
			return arrays[i];
	if (!is_of(o, "properties", JTEXT_OBJECT))
		return "properties";
	if (step.at != NULL && !is_positive(step))
		return "multipleOf";
	if (ref.at != NULL && (target.at == NULL || target.at == o.at))
		return "$ref";
	return NULL;
}

static void
put(struct closing *c, const char *text, size_t len)
{
	buf_put(&c->prompt->closed, text, len);
}

/* Copies a list or an object but for its last bracket, each child by close. */
static void
close_children(struct closing *c, struct jtext v,
    void (*close)(struct closing *, struct jtext key, struct jtext value))
{
	struct jtext_iter	 it;
	struct jtext		 key, value;
	const char		*done = v.at;

	for (jtext_iter_init(&it, v); jtext_iter_next(&it, &key, &value);) {
		put(c, done, (size_t)(value.at - done));
		close(c, key, value);
		done = value.at + value.len;
	}
	put(c, done, (size_t)(v.at + v.len - 1 - done));
}

static void
close_part(struct closing *c, struct jtext key, struct jtext value)
{
	(void)key;
	close_schema(c, value);
}

static void
close_keyword(struct closing *c, struct jtext key, struct jtext value)
{
	SCOPED_TEXT char *name = json_text_dup(key);

	if (fill_is_listed("oneOf,allOf,not,if", name) ||
	    (strcmp(name, "additionalProperties") == 0 && *value.at != 'f'))
		c->prompt->is_strict = false;
	if (fill_is_listed("items,prefixItems,anyOf,oneOf,allOf,"
	    "additionalProperties", name)) {
		close_schema(c, value);
	} else if (fill_is_listed("properties,$defs,definitions", name) &&
	    jtext_type(value) == JTEXT_OBJECT) {
		close_children(c, value, close_part);
		put(c, "}", 1);
	} else {
		put(c, value.at, value.len);
	}
}

/* Forbids other members where the schema does not say, as vendors' SDKs do. */
static void
close_schema(struct closing *c, struct jtext o)
{
	static const char closed[] = ",\"additionalProperties\":false";
	const struct jtext properties = jtext_child(o, "properties");
	const struct jtext required = jtext_child(o, "required");

	if (jtext_type(o) == JTEXT_ARRAY) {
		close_children(c, o, close_part);
		put(c, "]", 1);
		return;
	}
	if (jtext_type(o) != JTEXT_OBJECT) {
		put(c, o.at, o.len);
		return;
	}
	if (c->bad != NULL || (c->bad = bad_keyword(o, c->root)) != NULL)
		return;
	if (properties.at == NULL && jtext_is(jtext_child(o, "type"), "object"))
		c->prompt->is_strict = false;
	if (properties.at != NULL && (required.at == NULL ||
	    count_children(required) < count_children(properties)))
		c->prompt->is_strict = false;
	close_children(c, o, close_keyword);
	if (properties.at != NULL &&
	    jtext_child(o, "additionalProperties").at == NULL)
		put(c, closed, strlen(closed));
	put(c, "}", 1);
}

static int
add_fields(struct batch *b, struct jtext properties)
{
	struct jtext_iter it;
	struct jtext key, value;

	jtext_iter_init(&it, properties);
	while (it.is_object && jtext_iter_next(&it, &key, &value)) {
		SCOPED_TEXT char *name = json_text_dup(key);

		/* Of a name that is there twice, the last one counts. */
		if (jtext_child(properties, name).at == value.at &&
		    add_field(b, name) != 0)
			return EXIT_CODE_USAGE;
	}
	return 0;
}

static struct jtext
child_or_self(struct jtext o, const char *key)
{
	const struct jtext	 v = jtext_child(o, key);

	return v.at != NULL ? v : o;
}

static int
take_schema(struct batch *b, struct jtext given)
{
	/* A response_format of OpenAI's has it inside. */
	struct jtext o = child_or_self(child_or_self(given, "json_schema"),
	    "schema");
	struct closing c = { .prompt = &b->prompt, .root = o };

	if (!is_set(o, "type") && !is_set(o, "properties") &&
	    !is_set(o, "$ref"))
		return cli_usage(b->cli, "--schema: this is not a JSON Schema, "
		    "which has \"type\" and \"properties\"; try --fields");
	b->prompt.is_strict = true;
	close_schema(&c, o);
	if (c.bad != NULL)
		return cli_usage(b->cli, "--schema: a \"%s\" is invalid",
		    c.bad);
	if (buf_status(&b->prompt.closed) != 0 ||
	    buf_put(&b->prompt.schema, o.at, o.len) != 0)
		return cli_usage(b->cli, "--schema: it is too large or deep");
	if (is_set(o, "$ref"))
		o = fields_follow_ref(o, jtext_child(o, "$ref"));
	return add_fields(b, jtext_child(o, "properties"));
}

int
fields_read_schema(struct batch *b, const char *word)
{
	const char *path = word + (word[0] == '@');
	SCOPED_TEXT char *text = NULL;
	int rc;

	if (word[0] == '{' || *path == '\0')
		rc = input_read(b->cli, word, &text);
	else
		rc = input_read_file(b->cli, path, "--schema takes a JSON "
		    "Schema", &text);
	if (rc != 0)
		return rc;

	SCOPED_BUF struct buf clean = { .max = 2 * strlen(text) };

	if (jtext_clean(text, strlen(text), &clean) != 0)
		return cli_usage(b->cli, "--schema: it is too large or deep");
	return take_schema(b, jtext_of(&clean));
}

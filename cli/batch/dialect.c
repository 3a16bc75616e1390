/*
 * dialect.c - adapts a JSON Schema to the subset that an API enforces.
 *
 * The provider file's prompt.keywords and prompt.demands describe the subset.
 * Answers are checked against the original, so a constraint that the API does
 * not take only moves into the description, where the model still reads it.
 */
#include <string.h>

#include "cli/batch/batch.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/text.h"

enum { LAYERS_MAX = 8, DEPTH_MAX = 24, CYCLE_DEPTH = 100,
    CYCLE_STEPS = 1000000 };

/* Every API takes these. */
#define STRUCTURE	"type,properties,required,additionalProperties,items," \
			"enum,anyOf,$ref,$defs,definitions,title,description"
/* These say nothing about the answer. */
#define ANNOTATIONS	"$schema,$id,$comment,discriminator"

struct adapter {
	struct jtext	 root, keywords, demands;
	struct buf	*out;
	int		 rc;
	bool		 is_beyond;	/* the subset cannot express it */
};

/* A schema together with those that it refers to; the first keyword counts. */
struct merged {
	const struct merged	*parent;
	struct jtext		 layers[LAYERS_MAX];
	size_t			 count, depth;
	struct buf		 notes;		/* for the description */
};

static void	put_schema(struct adapter *, const struct merged *parent,
		    struct jtext);

static bool
demands(const struct adapter *a, const char *word)
{
	struct jtext_iter	 it;
	struct jtext		 v;

	for (jtext_iter_init(&it, a->demands); jtext_iter_next(&it, NULL, &v);)
		if (jtext_is(v, word))
			return true;
	return false;
}

/* An entry is KEYWORD or KEYWORD=VALUE|VALUE. */
static bool
is_entry_for(char *entry, const char *name, struct jtext value)
{
	const char	*keyword = strsep(&entry, "="), *word;

	if (strcmp(keyword, name) != 0 || entry == NULL)
		return strcmp(keyword, name) == 0;
	while ((word = strsep(&entry, "|")) != NULL)
		if (jtext_is(value, word) || (value.len == strlen(word) &&
		    memcmp(value.at, word, value.len) == 0))
			return true;
	return false;
}

static bool
takes(struct adapter *a, const char *name, struct jtext value)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	bool			 is_taken = false;

	if (jtext_is_empty(a->keywords) || fill_is_listed(STRUCTURE, name))
		return true;
	/* A grammar cannot look around, as Zod's pattern for e-mail does. */
	if (strcmp(name, "pattern") == 0)
		for (const char *s = "=!<"; *s != '\0'; s++)
			if (memmem(value.at, value.len,
			    (const char[]){ '(', '?', *s }, 3) != NULL)
				return false;
	jtext_iter_init(&it, a->keywords);
	while (!is_taken && a->rc == 0 && jtext_iter_next(&it, NULL, &v)) {
		char	*entry = NULL;

		is_taken = (a->rc = jtext_dup_text(v, &entry)) == 0 &&
		    is_entry_for(entry, name, value);
		mem_free(entry);
	}
	return is_taken;
}

/* A schema that takes very long to walk counts as recursive. */
static bool
is_recursive(struct jtext root, struct jtext v, int depth, size_t *steps)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;

	if (depth > CYCLE_DEPTH || ++*steps > CYCLE_STEPS)
		return true;
	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY)
		return false;
	for (jtext_iter_init(&it, v); jtext_iter_next(&it, &key, &value);)
		if (is_recursive(root, it.is_object && jtext_is(key, "$ref") ?
		    fields_follow_ref(root, value) : value, depth + 1, steps))
			return true;
	return false;
}

static void
put(struct adapter *a, const char *text, size_t len)
{
	if (a->rc == 0)
		a->rc = buf_put(a->out, text, len);
}

static void
put_member(struct adapter *a, const char *name, struct jtext value)
{
	if (a->rc == 0)
		a->rc = fill_prefix(a->out, name);
	if (value.at != NULL)
		put(a, value.at, value.len);
}

static void
put_name(struct adapter *a, const char *name)
{
	put_member(a, name, (struct jtext){ NULL, 0 });
}

static struct jtext
get(const struct merged *m, const char *name)
{
	struct jtext	 v = { NULL, 0 };

	for (size_t i = 0; v.at == NULL && i < m->count; i++)
		v = jtext_child(m->layers[i], name);
	return v;
}

static bool
is_open(const struct merged *m, struct jtext schema)
{
	for (; m != NULL; m = m->parent)
		for (size_t i = 0; i < m->count; i++)
			if (m->layers[i].at == schema.at)
				return true;
	return false;
}

static bool
has_one_child(struct jtext v)
{
	struct jtext_iter	 it;

	jtext_iter_init(&it, v);
	return jtext_iter_next(&it, NULL, &v) &&
	    !jtext_iter_next(&it, NULL, &v);
}

/*
 * A "$ref" may have no other keyword beside it, so its target is copied.
 * Returns the reference if it must stay: it is alone, or recursive.
 */
static struct jtext
merge(const struct adapter *a, struct merged *m)
{
	for (;; m->count++) {
		const struct jtext	 last = m->layers[m->count - 1];
		const struct jtext	 ref = jtext_child(last, "$ref");
		const struct jtext	 all = jtext_child(last, "allOf");
		struct jtext		 next = { NULL, 0 };

		if (ref.at != NULL)
			next = fields_follow_ref(a->root, ref);
		else if (all.at != NULL && has_one_child(all))
			next = jtext_child(all, "0");
		if (jtext_type(next) != JTEXT_OBJECT ||
		    m->count == LAYERS_MAX || is_open(m, next) ||
		    (ref.at != NULL && m->count == 1 && has_one_child(last)))
			return ref;
		m->layers[m->count] = next;
	}
}

/* A list of schemas, or an object of them. */
static void
put_schemas(struct adapter *a, const struct merged *m, struct jtext v)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;

	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY) {
		put(a, v.at, v.len);
		return;
	}
	put(a, v.at, 1);
	jtext_iter_init(&it, v);
	while (a->rc == 0 && jtext_iter_next(&it, &key, &value)) {
		put_name(a, NULL);
		if (it.is_object) {
			put(a, key.at, key.len);
			put(a, ":", 1);
		}
		put_schema(a, m, value);
	}
	put(a, v.at + v.len - 1, 1);
}

static void
add_note(struct adapter *a, struct merged *m, const char *name, struct jtext v)
{
	if (a->rc == 0 && (a->rc = buf_printf(&m->notes, "%s%s: ",
	    buf_left(&m->notes) > 0 ? ", " : "", name)) == 0)
		a->rc = jtext_put_text(v, &m->notes);
}

static void
put_untaken(struct adapter *a, struct merged *m, const char *name,
    struct jtext v)
{
	if (strcmp(name, "oneOf") == 0 && get(m, "anyOf").at == NULL) {
		put_name(a, "anyOf");
		put_schemas(a, m, v);
	} else if (strcmp(name, "const") == 0 && get(m, "enum").at == NULL &&
	    (jtext_type(v) == JTEXT_STRING || jtext_type(v) == JTEXT_NUMBER)) {
		put_name(a, "enum");
		put(a, "[", 1);
		put(a, v.at, v.len);
		put(a, "]", 1);
	} else if (fill_is_listed("allOf,prefixItems", name)) {
		a->is_beyond = true;
	} else {
		add_note(a, m, name, v);
	}
}

static void
put_keyword(struct adapter *a, struct merged *m, const char *name,
    struct jtext v)
{
	const bool	 has_properties = get(m, "properties").at != NULL;

	if (fill_is_listed(ANNOTATIONS ",$ref,description", name) ||
	    (strcmp(name, "allOf") == 0 && has_one_child(v)) ||
	    (strcmp(name, "default") == 0 && jtext_type(v) == JTEXT_NULL) ||
	    (strcmp(name, "required") == 0 && demands(a, "required")) ||
	    (strcmp(name, "additionalProperties") == 0 && has_properties &&
	    demands(a, "closed")))
		return;
	if (!takes(a, name, v)) {
		put_untaken(a, m, name, v);
	} else if (fill_is_listed("items,additionalProperties", name) &&
	    jtext_type(v) == JTEXT_OBJECT) {
		put_name(a, name);
		put_schema(a, m, v);
	} else if (fill_is_listed("properties,$defs,definitions,anyOf,oneOf,"
	    "allOf,prefixItems", name)) {
		put_name(a, name);
		put_schemas(a, m, v);
	} else {
		put_member(a, name, v);
	}
}

static void
put_description(struct adapter *a, const struct merged *m)
{
	const struct jtext	 given = get(m, "description");
	struct buf		 text;

	if (buf_left(&m->notes) == 0) {
		if (given.at != NULL)
			put_member(a, "description", given);
		return;
	}
	put_name(a, "description");
	buf_init(&text, INPUT_BYTES_MAX);
	if (a->rc == 0 && given.at != NULL)
		a->rc = jtext_put_text(given, &text);
	if (a->rc == 0 && (a->rc = buf_printf(&text, "%s{%s}",
	    buf_left(&text) > 0 ? "\n\n" : "", buf_text(&m->notes))) == 0)
		a->rc = text_put_json(a->out, buf_text(&text), buf_left(&text));
	buf_done(&text);
}

static void
close_object(struct adapter *a, const struct merged *m)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;

	if (demands(a, "required")) {
		put_name(a, "required");
		put(a, "[", 1);
		jtext_iter_init(&it, get(m, "properties"));
		while (jtext_iter_next(&it, &key, &value))
			put_member(a, NULL, key);
		put(a, "]", 1);
	}
	if (demands(a, "closed") || get(m, "additionalProperties").at == NULL)
		put_member(a, "additionalProperties",
		    (struct jtext){ "false", 5 });
}

static bool
has_type(const struct merged *m, const char *name)
{
	const struct jtext	 type = get(m, "type");

	return type.at != NULL &&
	    memmem(type.at, type.len, name, strlen(name)) != NULL;
}

/* A value of any type, a dictionary, or a list of anything. */
static bool
is_free_form(const struct merged *m)
{
	if (get(m, "anyOf").at != NULL || get(m, "oneOf").at != NULL ||
	    (get(m, "allOf").at != NULL && !has_one_child(get(m, "allOf"))))
		return false;
	return get(m, "type").at == NULL ||
	    (has_type(m, "object") && get(m, "properties").at == NULL) ||
	    (has_type(m, "array") &&
	    jtext_type(get(m, "items")) != JTEXT_OBJECT);
}

static void
put_keywords(struct adapter *a, struct merged *m)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;

	for (size_t i = 0; i < m->count; i++) {
		jtext_iter_init(&it, m->layers[i]);
		while (a->rc == 0 && jtext_iter_next(&it, &key, &value)) {
			char	*name = NULL;

			if ((a->rc = jtext_dup_text(key, &name)) == 0 &&
			    get(m, name).at == value.at)
				put_keyword(a, m, name, value);
			mem_free(name);
		}
	}
	if (get(m, "properties").at != NULL)
		close_object(a, m);
	put_description(a, m);
}

static void
put_schema(struct adapter *a, const struct merged *parent, struct jtext schema)
{
	struct merged	 m = { .parent = parent, .layers = { schema },
			    .count = 1,
			    .depth = parent != NULL ? parent->depth + 1 : 0 };
	struct jtext	 ref;

	if (jtext_type(schema) != JTEXT_OBJECT || m.depth > DEPTH_MAX) {
		a->is_beyond |= demands(a, "closed") || m.depth > DEPTH_MAX;
		put(a, schema.at, schema.len);
		return;
	}
	ref = merge(a, &m);
	if (parent == NULL && (ref.at != NULL || (demands(a, "object") &&
	    !jtext_is(get(&m, "type"), "object"))))
		a->is_beyond = true;
	put(a, "{", 1);
	if (ref.at != NULL) {
		put_member(a, "$ref", ref);
	} else {
		a->is_beyond |= demands(a, "closed") && is_free_form(&m);
		buf_init(&m.notes, INPUT_BYTES_MAX);
		put_keywords(a, &m);
		buf_done(&m.notes);
	}
	put(a, "}", 1);
}

bool
dialect_adapt(struct jtext schema, struct jtext rules, struct buf *out)
{
	struct adapter	 a = { .root = schema, .out = out,
			    .keywords = jtext_child(rules, "keywords"),
			    .demands = jtext_child(rules, "demands") };
	size_t		 steps = 0;

	if (demands(&a, "acyclic") && is_recursive(schema, schema, 0, &steps))
		return false;
	put_schema(&a, NULL, schema);
	return a.rc == 0 && !a.is_beyond;
}

/*
 * dialect.c - adapts a JSON Schema to the subset that an API enforces.
 *
 * The provider file's prompt.keywords and prompt.demands describe the subset.
 * Answers are checked against the original, so a constraint that the API does
 * not take only moves into the description, where the model still reads it.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/command/json_text.h"

enum { LAYERS_MAX = 8, DEPTH_MAX = 24, CYCLE_DEPTH = 100,
    CYCLE_STEPS = 1000000, MOVED_MAX = 1000, MOVED_NAME = 32 };

/* Every API takes these. */
#define STRUCTURE	"type,properties,required,additionalProperties,items," \
			"enum,anyOf,$ref,$defs,definitions,title,description"
/* These say nothing about the answer. */
#define ANNOTATIONS	"$schema,$id,$comment,discriminator"
#define NULL_VALUE	((struct jtext){ "null", 4 })
#define NULL_TYPE	((struct jtext){ "\"null\"", 6 })

struct adapter {
	struct jtext	 root, keywords, demands;
	struct buf	*out;
	bool		 is_beyond;	/* the subset cannot express it */
	struct jtext	 moved[MOVED_MAX];	/* to the root's $defs */
	size_t		 nmoved;
};

/* A schema together with those that it refers to; the first keyword counts. */
struct merged {
	const struct merged	*parent;
	struct jtext		 layers[LAYERS_MAX];
	size_t			 count, depth;
	struct buf		 notes;		/* for the description */
	bool			 drops_null;	/* an anyOf around it has it */
};

/* How a schema is used by its parent. */
enum use { USE_PLAIN, USE_OPTIONAL, USE_BRANCH };

static void	put_schema(struct adapter *, const struct merged *parent,
		    struct jtext, enum use);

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
takes(const struct adapter *a, const char *name, struct jtext value)
{
	struct jtext_iter it;
	struct jtext v;

	if (jtext_is_empty(a->keywords) || fill_is_listed(STRUCTURE, name))
		return true;
	/* A grammar cannot look around, as Zod's pattern for e-mail does. */
	if (strcmp(name, "pattern") == 0)
		for (const char *s = "=!<"; *s != '\0'; s++)
			if (memmem(value.at, value.len,
			    (const char[]){ '(', '?', *s }, 3) != NULL)
				return false;
	jtext_iter_init(&it, a->keywords);
	while (jtext_iter_next(&it, NULL, &v)) {
		SCOPED_TEXT char *entry = json_text_dup(v);

		if (is_entry_for(entry, name, value))
			return true;
	}
	return false;
}

/* A schema that takes very long to walk counts as recursive. */
static bool
is_recursive(struct jtext root, struct jtext v, int depth, size_t *steps)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (depth > CYCLE_DEPTH || ++*steps > CYCLE_STEPS)
		return true;
	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY)
		return false;
	for (jtext_iter_init(&it, v); jtext_iter_next(&it, &key, &value);) {
		if (it.is_object && jtext_is(key, "$ref"))
			value = fields_follow_ref(root, value);
		if (is_recursive(root, value, depth + 1, steps))
			return true;
	}
	return false;
}

/* References can multiply a schema, so every loop ends at the buffer's cap. */
static bool
has_room(const struct adapter *a)
{
	return buf_status(a->out) == 0;
}

static void
put(struct adapter *a, const char *text, size_t len)
{
	buf_put(a->out, text, len);
}

/* Begins a member or, without a name, an element.  Its value follows. */
static void
put_name(struct adapter *a, const char *name)
{
	jout_raw(a->out, name, "");
}

static void
copy_value(struct adapter *a, const char *name, struct jtext value)
{
	put_name(a, name);
	put(a, value.at, value.len);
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

/* Whether a list has this text; a single value counts as a list. */
static bool
has_item(struct jtext list, struct jtext item)
{
	struct jtext_iter	 it;
	struct jtext		 v;

	if (jtext_type(list) != JTEXT_ARRAY)
		return list.at != NULL && list.len == item.len &&
		    memcmp(list.at, item.at, item.len) == 0;
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);)
		if (jtext_type(v) != JTEXT_ARRAY && has_item(v, item))
			return true;
	return false;
}

static struct jtext
branches_of(const struct merged *m)
{
	const struct jtext any = get(m, "anyOf");

	if (any.at != NULL)
		return any;
	return get(m, "oneOf");
}

static bool
takes_null(struct jtext root, struct jtext schema, int depth)
{
	const struct merged	 m = { .layers = { schema }, .count = 1 };
	struct jtext_iter	 it;
	struct jtext		 v;

	if (depth > LAYERS_MAX || jtext_type(schema) != JTEXT_OBJECT)
		return false;
	if ((v = get(&m, "$ref")).at != NULL)
		return takes_null(root, fields_follow_ref(root, v), depth + 1);
	if ((v = get(&m, "enum")).at != NULL)
		return has_item(v, NULL_VALUE);
	if (jtext_type(branches_of(&m)) != JTEXT_ARRAY)
		return has_item(get(&m, "type"), NULL_TYPE);
	jtext_iter_init(&it, branches_of(&m));
	while (jtext_iter_next(&it, NULL, &v))
		if (takes_null(root, v, depth + 1))
			return true;
	return false;
}

/* Such a name is taken only if the root has a definition with it. */
static const char *
moved_name(const struct adapter *a, size_t n, char ret[MOVED_NAME])
{
	const struct jtext	 defs = jtext_child(a->root, "$defs");

	for (n++; snprintf(ret, MOVED_NAME, "shared%zu", n) > 0 &&
	    jtext_child(defs, ret).at != NULL; n += MOVED_MAX)
		continue;
	return ret;
}

/* An API resolves only the root and its $defs, so other targets move there. */
static void
put_ref(struct adapter *a, struct jtext ref)
{
	const struct jtext target = fields_follow_ref(a->root, ref);
	const size_t head = strlen("\"#/$defs/");
	char name[MOVED_NAME];
	size_t n = 0;

	if (target.at == NULL || jtext_is(ref, "#") ||
	    (jtext_starts(ref, "#/$defs/") &&
	    memchr(ref.at + head, '/', ref.len - head) == NULL)) {
		copy_value(a, "$ref", ref);
		return;
	}
	while (n < a->nmoved && a->moved[n].at != target.at)
		n++;
	if (n == MOVED_MAX)
		a->is_beyond = true;
	else if (n == a->nmoved)
		a->moved[a->nmoved++] = target;
	put_name(a, "$ref");
	buf_printf(a->out, "\"#/$defs/%s\"", moved_name(a, n, name));
}

/* It comes last, when the references of all other keywords are known. */
static void
put_definitions(struct adapter *a, const struct merged *root)
{
	const struct jtext defs = jtext_child(a->root, "$defs");
	struct jtext_iter it;
	struct jtext key, value;
	char name[MOVED_NAME];

	if (jtext_type(defs) != JTEXT_OBJECT && a->nmoved == 0)
		return;
	jout_object(a->out, "$defs");
	jtext_iter_init(&it, defs);
	while (has_room(a) && it.is_object &&
	    jtext_iter_next(&it, &key, &value)) {
		copy_value(a, NULL, key);
		put(a, ":", 1);
		put_schema(a, root, value, USE_PLAIN);
	}
	for (size_t n = 0; has_room(a) && n < a->nmoved; n++) {
		put_name(a, moved_name(a, n, name));
		put_schema(a, root, a->moved[n], USE_PLAIN);
	}
	jout_end_object(a->out);
}

/* A list of schemas, or an object of them, which are properties. */
static void
put_schemas(struct adapter *a, const struct merged *m, struct jtext v)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY) {
		put(a, v.at, v.len);
		return;
	}
	put(a, v.at, 1);
	jtext_iter_init(&it, v);
	while (has_room(a) && jtext_iter_next(&it, &key, &value)) {
		enum use use = USE_PLAIN;

		if (v.at == branches_of(m).at)
			use = USE_BRANCH;
		else if (it.is_object && demands(a, "required") &&
		    !has_item(get(m, "required"), key))
			use = USE_OPTIONAL;
		put_name(a, NULL);
		if (it.is_object) {
			put(a, key.at, key.len);
			put(a, ":", 1);
		}
		put_schema(a, m, value, use);
	}
	put(a, v.at + v.len - 1, 1);
}

static void
add_note(struct merged *m, const char *name, struct jtext v)
{
	buf_printf(&m->notes, "%s%s: ", text_if(buf_left(&m->notes) > 0, ", "),
	    name);
	(void)jtext_put_text(v, &m->notes);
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
		jout_array(a->out, "enum");
		copy_value(a, NULL, v);
		jout_end_array(a->out);
	} else if (fill_is_listed("allOf,prefixItems", name)) {
		a->is_beyond = true;
	} else {
		add_note(m, name, v);
	}
}

/* The branches of a union get its type, and an enumeration implies one. */
static bool
omits_type(const struct adapter *a, const struct merged *m)
{
	if (branches_of(m).at != NULL)
		return !jtext_is_empty(a->keywords) &&
		    get(m, "properties").at == NULL &&
		    get(m, "items").at == NULL;
	return demands(a, "untyped_enums") && get(m, "enum").at != NULL &&
	    (jtext_type(get(m, "type")) == JTEXT_ARRAY ||
	    has_item(get(m, "enum"), NULL_VALUE));
}

/* A list without null; a list of types with one that is left becomes that. */
static void
put_without_null(struct adapter *a, const char *name, struct jtext list)
{
	const bool is_type = strcmp(name, "type") == 0;
	const struct jtext null = is_type ? NULL_TYPE : NULL_VALUE;
	struct jtext_iter it;
	struct jtext v, kept = { NULL, 0 };
	size_t count = 0;

	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);)
		if (!has_item(v, null) && count++ == 0)
			kept = v;
	if (is_type && count == 1) {
		copy_value(a, name, kept);
		return;
	}
	jout_array(a->out, name);
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);)
		if (!has_item(v, null))
			copy_value(a, NULL, v);
	jout_end_array(a->out);
}

static void
put_keyword(struct adapter *a, struct merged *m, const char *name,
    struct jtext v)
{
	const bool has_properties = get(m, "properties").at != NULL;

	if (fill_is_listed(ANNOTATIONS ",$ref,$defs,definitions,description",
	    name) || (strcmp(name, "type") == 0 && omits_type(a, m)) ||
	    (strcmp(name, "allOf") == 0 && has_one_child(v)) ||
	    (strcmp(name, "default") == 0 && jtext_type(v) == JTEXT_NULL) ||
	    (strcmp(name, "required") == 0 && demands(a, "required")) ||
	    (strcmp(name, "additionalProperties") == 0 && has_properties &&
	    demands(a, "closed")))
		return;
	if (!takes(a, name, v)) {
		put_untaken(a, m, name, v);
	} else if (m->drops_null && fill_is_listed("type,enum", name) &&
	    jtext_type(v) == JTEXT_ARRAY) {
		put_without_null(a, name, v);
	} else if (fill_is_listed("items,additionalProperties", name) &&
	    jtext_type(v) == JTEXT_OBJECT) {
		put_name(a, name);
		put_schema(a, m, v, USE_PLAIN);
	} else if (fill_is_listed("properties,anyOf,oneOf,allOf,prefixItems",
	    name)) {
		put_name(a, name);
		put_schemas(a, m, v);
	} else {
		copy_value(a, name, v);
	}
}

static void
put_description(struct adapter *a, const struct merged *m)
{
	const struct jtext given = get(m, "description");
	SCOPED_BUF struct buf text = { .max = INPUT_BYTES_MAX };

	if (buf_left(&m->notes) == 0) {
		if (given.at != NULL)
			copy_value(a, "description", given);
		return;
	}
	if (given.at != NULL)
		(void)jtext_put_text(given, &text);
	buf_printf(&text, "%s{%s}", text_if(buf_left(&text) > 0, "\n\n"),
	    buf_text(&m->notes));
	a->is_beyond |= buf_status(&text) != 0;
	jout_bytes(a->out, "description", buf_text(&text), buf_left(&text));
}

static void
close_object(struct adapter *a, const struct merged *m)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (demands(a, "required")) {
		jout_array(a->out, "required");
		jtext_iter_init(&it, get(m, "properties"));
		while (jtext_iter_next(&it, &key, &value))
			copy_value(a, NULL, key);
		jout_end_array(a->out);
	}
	if (demands(a, "closed") || get(m, "additionalProperties").at == NULL)
		jout_bool(a->out, "additionalProperties", false);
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
	/* Closed branches would forbid the properties beside them. */
	if (branches_of(m).at != NULL)
		return get(m, "properties").at != NULL;
	if (get(m, "allOf").at != NULL && !has_one_child(get(m, "allOf")))
		return false;
	return get(m, "type").at == NULL ||
	    (has_type(m, "object") && get(m, "properties").at == NULL) ||
	    (has_type(m, "array") &&
	    jtext_type(get(m, "items")) != JTEXT_OBJECT);
}

static void
put_keywords(struct adapter *a, struct merged *m)
{
	struct jtext_iter it;
	struct jtext key, value;

	for (size_t i = 0; i < m->count; i++) {
		jtext_iter_init(&it, m->layers[i]);
		while (has_room(a) && jtext_iter_next(&it, &key, &value)) {
			SCOPED_TEXT char *name = json_text_dup(key);

			if (get(m, name).at == value.at)
				put_keyword(a, m, name, value);
		}
	}
	if (get(m, "properties").at != NULL)
		close_object(a, m);
	put_description(a, m);
}

/* text holds the layer that gives an untyped branch the type of its union. */
static void
inherit_type(struct adapter *a, struct merged *m, struct buf *text)
{
	const struct jtext type = get(m->parent, "type");

	if (type.at == NULL || get(m, "type").at != NULL ||
	    m->count == LAYERS_MAX || !omits_type(a, m->parent))
		return;
	jout_object(text, NULL);
	jout_raw(text, "type", "");
	buf_put(text, type.at, type.len);
	jout_end_object(text);
	if (buf_status(text) == 0)
		m->layers[m->count++] = jtext_of(text);
	else
		a->is_beyond = true;
}

static void
put_merged(struct adapter *a, struct merged *m, enum use use)
{
	SCOPED_BUF struct buf inherited = { .max = INPUT_BYTES_MAX };

	buf_init(&m->notes, INPUT_BYTES_MAX);
	if (use == USE_BRANCH)
		inherit_type(a, m, &inherited);
	a->is_beyond |= demands(a, "closed") && is_free_form(m);
	put_keywords(a, m);
	if (m->parent == NULL)
		put_definitions(a, m);
	a->is_beyond |= buf_status(&m->notes) != 0;
	buf_done(&m->notes);
}

/* Where every property is required, null stands for an absent one. */
static void
put_schema(struct adapter *a, const struct merged *parent, struct jtext schema,
    enum use use)
{
	struct merged m = { .parent = parent, .layers = { schema }, .count = 1,
	    .depth = parent != NULL ? parent->depth + 1 : 0 };

	if (jtext_type(schema) != JTEXT_OBJECT || m.depth > DEPTH_MAX) {
		a->is_beyond |= demands(a, "closed") || m.depth > DEPTH_MAX;
		put(a, schema.at, schema.len);
		return;
	}

	const struct jtext ref = merge(a, &m);

	if (parent == NULL && (ref.at != NULL || (demands(a, "object") &&
	    (!jtext_is(get(&m, "type"), "object") ||
	    branches_of(&m).at != NULL))))
		a->is_beyond = true;
	m.drops_null = parent != NULL && ref.at == NULL &&
	    demands(a, "plain_enums") &&
	    has_item(get(&m, "enum"), NULL_VALUE) &&
	    !has_one_child(get(&m, "enum"));

	const bool adds_null = m.drops_null ||
	    (use == USE_OPTIONAL && !takes_null(a->root, schema, 0));

	/* The caller has written the comma or the name. */
	put(a, "{", 1);
	if (adds_null) {
		jout_array(a->out, "anyOf");
		jout_object(a->out, NULL);
	}
	if (ref.at != NULL)
		put_ref(a, ref);
	else
		put_merged(a, &m, use);
	if (adds_null) {
		jout_end_object(a->out);
		jout_object(a->out, NULL);
		jout_string(a->out, "type", "null");
		jout_end_object(a->out);
		jout_end_array(a->out);
	}
	jout_end_object(a->out);
}

bool
dialect_adapt(struct jtext schema, struct jtext rules, struct buf *out)
{
	struct adapter a = { .root = schema, .out = out,
	    .keywords = jtext_child(rules, "keywords"),
	    .demands = jtext_child(rules, "demands") };
	size_t steps = 0;

	if (demands(&a, "acyclic") && is_recursive(schema, schema, 0, &steps))
		return false;
	put_schema(&a, NULL, schema, USE_PLAIN);
	return has_room(&a) && !a.is_beyond;
}

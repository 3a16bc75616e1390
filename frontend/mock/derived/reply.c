/*
 * reply.c - writes values where selectors and predicates look for them.
 */
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/num.h"
#include "frontend/mock/derived/derived.h"
#include "provider/parts.h"

enum { HEADERS_MAX = 16 << 10, LINES_MAX = 32, INDEX_MAX = 1000 };

void
reply_init(struct reply *r)
{
	*r = (struct reply){ .status = 200, .json = json_object_new_object() };
	buf_init(&r->headers, HEADERS_MAX);
}

void
reply_done(struct reply *r)
{
	json_object_put(r->json);
	buf_done(&r->headers);
}

/* The array element that a segment stands for, or -1 for a member. */
static int64_t
index_of(const char *segment, size_t nth)
{
	int64_t index;

	if (segment[0] == '*')
		return (int64_t)nth;
	if (num_parse_i64(segment, 0, INDEX_MAX, &index) != 0)
		return -1;
	return index;
}

static struct json_object *
child_of(struct json_object *parent, const char *segment, size_t nth)
{
	const int64_t	 index = index_of(segment, nth);

	if (index < 0)
		return json_object_object_get(parent, segment);
	if (!json_object_is_type(parent, json_type_array))
		return NULL;
	return json_object_array_get_idx(parent, (size_t)index);
}

static bool
put_child(struct json_object *parent, const char *segment, size_t nth,
    struct json_object *value)
{
	const int64_t	 index = index_of(segment, nth);
	int		 rc = -1;

	if (parent != NULL && index < 0)
		rc = json_object_object_add(parent, segment, value);
	else if (parent != NULL)
		rc = json_object_array_put_idx(parent, (size_t)index, value);
	if (rc != 0)
		json_object_put(value);
	return rc == 0;
}

/* NULL if value can have such a segment, or else an empty value that can. */
static struct json_object *
replacement(struct json_object *value, const char *segment)
{
	const bool is_index = index_of(segment, 0) >= 0;

	if (is_index && !json_object_is_type(value, json_type_array))
		return json_object_new_array();
	if (!is_index && !json_object_is_type(value, json_type_object))
		return json_object_new_object();
	return NULL;
}

/* "*[TYPE]" takes only the elements of that type. */
static void
put_type(struct json_object *element, const char *segment)
{
	if (strncmp(segment, "*[", 2) != 0 || segment[2] == '!' ||
	    !json_object_is_type(element, json_type_object))
		return;
	(void)json_object_object_add(element, "type",
	    json_object_new_string_len(segment + 2, (int)strlen(segment) - 3));
}

struct json_object *
reply_set_nth(struct reply *r, const struct selector *at, size_t nth,
    struct json_object *value)
{
	struct json_object	*place, *next;

	if (at->header != NULL)
		(void)buf_printf(&r->headers, "%s: %s\r\n", at->header,
		    json_object_get_string(value));
	if (at->count == 0) {
		json_object_put(value);
		return NULL;
	}
	next = replacement(r->json, at->segments[0]);
	if (next != NULL) {
		json_object_put(r->json);
		r->json = next;
	}
	place = r->json;
	for (size_t i = 0; i + 1 < at->count; i++) {
		next = replacement(child_of(place, at->segments[i], nth),
		    at->segments[i + 1]);
		if (next != NULL)
			(void)put_child(place, at->segments[i], nth, next);
		place = child_of(place, at->segments[i], nth);
		put_type(place, at->segments[i]);
	}
	if (!put_child(place, at->segments[at->count - 1], nth, value))
		return NULL;
	return place;
}

/* A provider file writes every value as a text. */
static struct json_object *
typed(const char *text)
{
	if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0 ||
	    strcmp(text, "[]") == 0 || num_decimal_check(text) == 0)
		return json_tokener_parse(text);
	return json_object_new_string(text);
}

void
reply_set_first(struct reply *r, const struct selectors *list, const char *text)
{
	if (list->count > 0)
		(void)reply_set_nth(r, &list->v[0], 0, typed(text));
}

bool
reply_has(const struct reply *r, const struct selector *at)
{
	struct json_object	*place = r->json;

	for (size_t i = 0; i < at->count; i++)
		place = child_of(place, at->segments[i], 0);
	return at->header == NULL && place != NULL;
}

void
reply_satisfy(struct reply *r, const struct predicate *predicate)
{
	if (predicate->status != 0)
		r->status = predicate->status;
	for (size_t i = 0; i < predicate->count; i++) {
		const struct predicate_part	*part = &predicate->parts[i];
		struct json_object		*value;

		if (part->source != PART_OF_RESPONSE || part->is_negated)
			continue;
		if (part->op == PART_THERE && reply_has(r, &part->selector))
			continue;
		if (part->op == PART_THERE)
			value = json_object_new_string("scripted");
		else if (part->op == PART_ABOVE)
			value = json_object_new_int64(
			    (int64_t)pricelist_number(part->text) + 1);
		else
			value = typed(part->text);
		(void)reply_set_nth(r, &part->selector, 0, value);
	}
}

void *
reply_as_answer(const struct reply *r, struct answer *ret)
{
	struct {
		const char	*lines[LINES_MAX + 1];
		char		 text[HEADERS_MAX];
	}	*head = mem_alloc(sizeof(*head));
	char	*rest = NULL;

	if (head == NULL)
		return NULL;
	(void)strlcpy(head->text, buf_text(&r->headers), sizeof(head->text));
	for (size_t i = 0; i < LINES_MAX; i++)
		head->lines[i] = strtok_r(i == 0 ? head->text : NULL, "\r\n",
		    &rest);
	*ret = (struct answer){ .status = r->status, .headers = head->lines };
	ret->body = json_object_to_json_string_length(r->json, 0,
	    &ret->body_len);
	return head;
}

/* json-c's parser limits the depth. */
struct json_object *
member_search(struct json_object *in, const char *name)
{
	struct json_object	*found = NULL;
	struct json_object_iter	 it;

	if (json_object_is_type(in, json_type_array))
		for (size_t i = 0; found == NULL &&
		    i < json_object_array_length(in); i++)
			found = member_search(json_object_array_get_idx(in, i),
			    name);
	if (!json_object_is_type(in, json_type_object))
		return found;
	found = json_object_object_get(in, name);
	json_object_object_foreachC(in, it)
		if (found == NULL && strcmp(it.key, "tools") != 0)
			found = member_search(it.val, name);
	return found;
}

const char *
member_text(struct json_object *in, const char *name)
{
	return text_or_empty(json_object_get_string(member_search(in, name)));
}

/*
 * selector.c - what finds something in an answer: selectors, and predicates.
 *
 * A selector is a JSON pointer with "*", or "header:Name".  A predicate is
 * "[HTTP status] [selector[=text|~substring|>number]] ..."; without a status it
 * holds for 2xx answers alone, because an error page that happens to have the
 * right member proves nothing.
 * Walks without recursion: each "*" has its place on a small stack.
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/parts.h"
#include "common/text.h"

#define HEADER_PREFIX	"header:"

#define PARTS_MAX	16

static bool	walk_down(struct selector_walk *w, struct jtext v, size_t seg,
		    struct jtext *ret);
static int	segment_parse(const char *s, size_t len, char **ret);
static int	part_parse(const char **at, struct predicate_part *part,
		    const char **ret_why);
static int	text_parse(const char **at, char **ret, const char **ret_why);
static int	part_holds(const struct predicate_part *part,
		    const struct view *view, bool *ret);
static int	task_part_holds(const struct predicate_part *part,
		    const struct task_context *task, bool *ret);
static bool	value_matches(const struct predicate_part *part,
		    const char *value);

/* "*", or "*[TYPE]" for the elements whose member "type" is TYPE. */
static bool
is_wildcard(const char *segment)
{
	return segment[0] == '*' && (segment[1] == '\0' ||
	    (segment[1] == '[' && segment[strlen(segment) - 1] == ']'));
}

/* For "*[!MEMBER]", which must be true, and "*[!MEMBER=TEXT]"; "*" is any. */
static bool
has_member(const char *condition, size_t len, struct jtext element)
{
	char name[128] = "", *text = name;
	struct jtext v = { 0 };

	(void)snprintf(name, sizeof(name), "%.*s", (int)len, condition);
	(void)strsep(&text, "=");
	v = jtext_child(element, name);
	if (text != NULL && strcmp(text, "*") == 0)
		return !jtext_is_empty(v);
	return text != NULL ? jtext_is(v, text) :
	    jtext_type(v) == JTEXT_BOOL && v.at[0] == 't';
}

/* The same for any condition of "*[!A][!B]". */
static bool
has_any_member(const char *conditions, struct jtext element)
{
	const char *end = NULL;

	while ((end = strstr(conditions, "][!")) != NULL) {
		if (has_member(conditions, (size_t)(end - conditions), element))
			return true;
		conditions = end + strlen("][!");
	}
	return has_member(conditions, strlen(conditions) - 1, element);
}

static bool
wildcard_takes(const char *segment, struct jtext element)
{
	struct jtext type = { 0 };

	if (segment[1] == '\0')
		return true;
	if (segment[2] == '!')
		return !has_any_member(segment + 3, element);
	/* The quotes take as much room as the brackets. */
	type = jtext_child(element, "type");
	return jtext_type(type) == JTEXT_STRING &&
	    type.len == strlen(segment + 1) &&
	    memcmp(type.at + 1, segment + 2, type.len - 2) == 0;
}

int
selector_parse(const char *s, size_t len, struct selector *ret,
    const char **ret_why)
{
	struct selector sel = { 0 };
	size_t prefix = strlen(HEADER_PREFIX), n = 0;
	const char *slash = NULL;
	int rc = 0;

	if (len > prefix && strncasecmp(s, HEADER_PREFIX, prefix) == 0) {
		sel.header = mem_strndup(s + prefix, len - prefix);
		if (sel.header == NULL)
			return PO_ENOMEM;
		*ret = sel;
		return 0;
	}
	*ret_why = "a JSON pointer such as /data/0/id, or header:Name";
	if (len == 0 || s[0] != '/')
		return PO_EINVAL;
	if (len == 1)		/* "/" would be the member named "" */
		return PO_EINVAL;
	while (rc == 0 && len > 0) {
		s++;
		len--;
		slash = memchr(s, '/', len);
		n = slash != NULL ? (size_t)(slash - s) : len;
		if (sel.count == SELECTOR_DEPTH) {
			*ret_why = "at most 16 segments";
			rc = PO_EINVAL;
			break;
		}
		if ((rc = segment_parse(s, n, &sel.segments[sel.count])) == 0)
			sel.count++;
		s += n;
		len -= n;
	}
	if (rc < 0) {
		selector_done(&sel);
		return rc;
	}
	*ret = sel;
	return 0;
}

void
selector_done(struct selector *sel)
{
	size_t i = 0;

	mem_free(sel->header);
	for (i = 0; i < sel->count; i++)
		mem_free(sel->segments[i]);
	*sel = (struct selector){ 0 };
}

void
selector_walk_init(struct selector_walk *w, const struct selector *sel,
    const struct view *view)
{
	memset(w, 0, sizeof(*w));
	w->selector = sel;
	if (sel->header == NULL)
		w->body = view->body;
	else if (view->answer != NULL)
		w->header = answer_header(view->answer, sel->header);
}

bool
selector_next(struct selector_walk *w, struct jtext *ret, bool *ret_is_header)
{
	struct jtext none = { 0 };
	bool is_first = !w->is_started;

	w->is_started = true;
	*ret_is_header = w->selector->header != NULL;
	if (*ret_is_header) {
		if (!is_first || w->header == NULL)
			return false;
		*ret = (struct jtext){ .at = w->header,
		    .len = strlen(w->header) };
		return true;
	}
	if (is_first)
		return walk_down(w, w->body, 0, ret);
	return w->depth > 0 && walk_down(w, none, w->selector->count, ret);
}

int
selector_text(const struct selector *sel, const struct view *view, char **ret)
{
	struct selector_walk w;
	struct jtext v = { 0 };
	bool is_header = false;

	selector_walk_init(&w, sel, view);
	while (selector_next(&w, &v, &is_header)) {
		if (!is_header && jtext_type(v) == JTEXT_NULL)
			continue;
		if (!is_header)
			return jtext_dup_text(v, ret);
		if ((*ret = mem_strndup(v.at, v.len)) == NULL)
			return PO_ENOMEM;
		text_clean(*ret, strlen(*ret));
		return 0;
	}
	return PO_ENOENT;
}

int
selectors_text(const struct selectors *list, const struct view *view,
    char **ret)
{
	size_t i = 0;
	int rc = PO_ENOENT;

	for (i = 0; rc == PO_ENOENT && i < list->count; i++)
		rc = selector_text(&list->v[i], view, ret);
	return rc;
}

int
predicate_parse(const char *s, struct predicate *ret, const char **ret_why)
{
	struct predicate p = { 0 };
	struct predicate_part *parts = NULL;
	size_t digits = 0;
	int rc = 0;

	s += strspn(s, " \t\n");
	digits = strspn(s, "0123456789");
	if (digits > 0) {
		*ret_why = "an HTTP status of three digits, then selectors";
		if (digits != 3 || s[0] < '1' || s[0] > '5' ||
		    (s[3] != '\0' && s[3] != ' '))
			return PO_EINVAL;
		p.status = (s[0] - '0') * 100 + (s[1] - '0') * 10 +
		    (s[2] - '0');
		s += 3;
	}
	for (s += strspn(s, " \t\n"); *s != '\0'; s += strspn(s, " \t\n")) {
		if (p.count == PARTS_MAX) {
			*ret_why = "at most 16 parts";
			rc = PO_EINVAL;
			goto out;
		}
		parts = mem_grow(p.parts, p.count + 1, sizeof(*parts));
		if (parts == NULL) {
			rc = PO_ENOMEM;
			goto out;
		}
		p.parts = parts;
		p.parts[p.count] = (struct predicate_part){ 0 };
		if ((rc = part_parse(&s, &p.parts[p.count++], ret_why)) < 0)
			goto out;
	}
	if (p.status == 0 && p.count == 0) {
		*ret_why = "a status or a selector";
		rc = PO_EINVAL;
		goto out;
	}
	*ret = p;
	return 0;
out:
	predicate_done(&p);
	return rc;
}

void
predicate_done(struct predicate *p)
{
	size_t i = 0;

	for (i = 0; i < p->count; i++) {
		selector_done(&p->parts[i].selector);
		mem_free(p->parts[i].text);
	}
	mem_free(p->parts);
	*p = (struct predicate){ 0 };
}

int
predicate_holds(const struct predicate *p, const struct view *view, bool *ret)
{
	int status = view->answer->status, rc = 0;
	size_t i = 0;

	*ret = p->status != 0 ? p->status == status : status / 100 == 2;
	for (i = 0; rc == 0 && *ret && i < p->count; i++) {
		if (p->parts[i].source == PART_OF_RESPONSE)
			rc = part_holds(&p->parts[i], view, ret);
		else if (p->parts[i].source == PART_OF_LISTING)
			*ret = view->is_listed;
		else
			rc = task_part_holds(&p->parts[i], view->task, ret);
		*ret = rc == 0 && *ret != p->parts[i].is_negated;
	}
	return rc;
}

int
predicates_any(const struct predicates *list, const struct view *view,
    const char *key, struct rule *ret)
{
	size_t i = 0;
	bool holds = false;
	int rc = 0;

	for (i = 0; i < list->count; i++) {
		rc = predicate_holds(&list->v[i], view, &holds);
		if (rc < 0)
			return rc;
		if (holds) {
			*ret = (struct rule){ .key = key, .nth = i };
			return 0;
		}
	}
	return 0;
}

bool
words_any(const struct words *words, const char *word, const char *key,
    struct rule *ret)
{
	size_t i = 0;

	for (i = 0; i < words->count; i++)
		if (strcasecmp(words->v[i], word) == 0) {
			*ret = (struct rule){ .key = key, .nth = i };
			return true;
		}
	return false;
}

bool
words_have(const struct words *words, const char *word)
{
	struct rule rule = { 0 };

	return words_any(words, word, NULL, &rule);
}

/*
 * walk_down() goes from v at segment seg to the end of the pointer, and back
 * to the last "*" that has another element whenever there is no way on.
 */
static bool
walk_down(struct selector_walk *w, struct jtext v, size_t seg,
    struct jtext *ret)
{
	const struct selector *sel = w->selector;
	struct jtext none = { 0 };

	for (;;) {
		while (v.at != NULL && seg < sel->count) {
			if (is_wildcard(sel->segments[seg])) {
				jtext_iter_init(&w->iters[w->depth], v);
				w->stars[w->depth++] = seg;
				v = none;
			} else {
				w->parent = v;
				v = jtext_child(v, sel->segments[seg++]);
			}
		}
		if (v.at != NULL) {
			*ret = v;
			return true;
		}
		while (w->depth > 0 &&
		    !jtext_iter_next(&w->iters[w->depth - 1], NULL, &v)) {
			w->depth--;
			v = none;
		}
		if (w->depth == 0)
			return false;
		seg = w->stars[w->depth - 1] + 1;
		if (!wildcard_takes(sel->segments[seg - 1], v))
			v = none;
	}
}

/* segment_parse() undoes ~1 and ~0 (RFC 6901). */
static int
segment_parse(const char *s, size_t len, char **ret)
{
	char *out = NULL;
	size_t i = 0, n = 0;

	if ((out = mem_array(len + 1, 1)) == NULL)
		return PO_ENOMEM;
	for (i = 0; i < len; i++) {
		if (s[i] == '~' && i + 1 < len && s[i + 1] == '1') {
			out[n++] = '/';
			i++;
		} else if (s[i] == '~' && i + 1 < len && s[i + 1] == '0') {
			out[n++] = '~';
			i++;
		} else
			out[n++] = s[i];
	}
	*ret = out;
	return 0;
}

static int
part_parse(const char **at, struct predicate_part *part, const char **ret_why)
{
	const char *s = *at;
	const char *end = s;
	size_t len = 0;
	int rc = 0;

	part->is_negated = *s == '!';
	if (part->is_negated)
		end = ++s;
	part->may_be_empty = *s == '?';
	if (part->may_be_empty)
		end = ++s;
	/* "~0" and "~1" belong to the pointer, another "~" is the operator */
	while (*end != '\0' && strchr(" \t\n=>", *end) == NULL &&
	    (*end != '~' || end[1] == '0' || end[1] == '1'))
		end++;
	len = (size_t)(end - s);
	if (len == 7 && strncmp(s, "{model}", 7) == 0)
		part->source = PART_OF_MODEL;
	else if (len == 8 && strncmp(s, "{listed}", 8) == 0)
		part->source = PART_OF_LISTING;
	else if (strncmp(s, "{input:", 7) == 0 && end[-1] == '}') {
		part->source = PART_OF_INPUT;
		rc = selector_parse(s + 7, len - 8, &part->selector, ret_why);
	} else
		rc = selector_parse(s, len, &part->selector, ret_why);
	if (rc < 0)
		return rc;
	switch (*end) {
	case '=':
		part->op = PART_EQUALS;
		break;
	case '~':
		part->op = PART_CONTAINS;
		break;
	case '>':
		part->op = PART_ABOVE;
		break;
	default:
		*at = end;
		return 0;
	}
	end++;
	if ((rc = text_parse(&end, &part->text, ret_why)) < 0)
		return rc;
	*at = end;
	if (part->op == PART_ABOVE && num_decimal_check(part->text) != 0) {
		*ret_why = "a number after >";
		return PO_EINVAL;
	}
	return 0;
}

/* A word up to a blank, or "text with blanks". */
static int
text_parse(const char **at, char **ret, const char **ret_why)
{
	const char *s = *at;
	const char *end = NULL;

	if (*s == '"') {
		if ((end = strchr(++s, '"')) == NULL) {
			*ret_why = "a closing \"";
			return PO_EINVAL;
		}
		*at = end + 1;
	} else {
		end = s + strcspn(s, " \t\n");
		*at = end;
	}
	*ret = mem_strndup(s, (size_t)(end - s));
	return *ret != NULL ? 0 : PO_ENOMEM;
}

static int
part_holds(const struct predicate_part *part, const struct view *view,
    bool *ret)
{
	struct selector_walk w;
	struct jtext v = { 0 };
	struct buf b;
	bool is_header = false;
	int rc = 0;

	*ret = false;
	selector_walk_init(&w, &part->selector, view);
	while (rc == 0 && !*ret && selector_next(&w, &v, &is_header)) {
		if (part->op == PART_THERE) {
			*ret = part->may_be_empty ||
			    (is_header ? v.len > 0 : !jtext_is_empty(v));
			continue;
		}
		if (!is_header && jtext_type(v) == JTEXT_NULL)
			continue;
		buf_init(&b, v.len);
		rc = is_header ? buf_put(&b, v.at, v.len) :
		    jtext_put_text(v, &b);
		if (rc == 0)
			*ret = value_matches(part, buf_text(&b));
		buf_done(&b);
	}
	return rc;
}

/* The input is parsed on demand: few predicates get as far as this. */
static int
task_part_holds(const struct predicate_part *part,
    const struct task_context *task, bool *ret)
{
	struct view view = { 0 };
	struct buf clean;
	int rc = 0;

	*ret = false;
	if (task != NULL && part->source == PART_OF_MODEL)
		*ret = task->model != NULL && (part->op == PART_THERE ||
		    value_matches(part, task->model));
	if (task == NULL || part->source == PART_OF_MODEL ||
	    task->input == NULL)
		return 0;
	buf_init(&clean, 6 * task->input_len + 64);
	if ((rc = jtext_clean(task->input, task->input_len, &clean)) == 0) {
		view.body = jtext_of(&clean);
		rc = part_holds(part, &view, ret);
	}
	buf_done(&clean);
	return rc == PO_ENOMEM ? rc : 0;
}

static bool
value_matches(const struct predicate_part *part, const char *value)
{
	switch (part->op) {
	case PART_EQUALS:
		return strcasecmp(value, part->text) == 0;
	case PART_CONTAINS:
		return strcasestr(value, part->text) != NULL;
	case PART_ABOVE:
		return decimal_is_above(value, part->text);
	default:
		return false;
	}
}

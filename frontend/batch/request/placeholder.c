/*
 * placeholder.c - what {{NAME}} stands for: a column, a value within a column's
 * JSON, or, in a second pair of double braces, itself.
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/command/json_text.h"

enum { SHOWN_MAX = 80 };

bool
placeholder_is_literal(const char *name, size_t len)
{
	return len >= 4 && strncmp(name, "{{", 2) == 0 &&
	    strncmp(name + len - 2, "}}", 2) == 0;
}

/* The column with the longest name that is followed by a path, or nothing. */
static const struct field *
find_column(const struct row *r, const char *name, size_t len, size_t *ret_len)
{
	const struct field	*f = fill_field(r, name, len);

	for (*ret_len = len; f == NULL && *ret_len > 1;)
		if (strchr(".[", name[--*ret_len]) != NULL)
			f = fill_field(r, name, *ret_len);
	return f;
}

bool
placeholder_check(struct row *r, const char *what, const char *name, size_t len)
{
	const int shown = (int)MIN(len, SHOWN_MAX);
	size_t used;

	if (placeholder_is_literal(name, len) ||
	    find_column(r, name, len, &used) != NULL)
		return true;
	r->lacks_column = true;
	(void)snprintf(r->error, sizeof(r->error), "the %s needs a column "
	    "\"%.*s\" (for literal braces, write {{{{%.*s}}}})", what, shown,
	    name, shown, name);
	return false;
}

/* A cell of a sheet may have JSON too. */
static int
follow_path(struct placeholder *p, const char *path)
{
	const struct field *whole = p->nested.whole;
	struct jtext v = whole->json;
	SCOPED_TEXT char *copy = mem_strdup(path);

	if (v.at == NULL) {
		const int rc = jtext_clean(whole->text, strlen(whole->text),
		    &p->json);

		if (rc != 0)
			return rc;
		v = jtext_of(&p->json);
	}
	for (char *rest = copy; rest != NULL;) {
		const char *step = decode_trim(strsep(&rest, ".[]"));

		if (*step != '\0' && (v = jtext_child(v, step)).at == NULL)
			return PO_EINVAL;
	}
	p->nested.json = v;
	if (jtext_type(v) == JTEXT_NULL)
		p->nested.text = mem_strdup("");
	else
		p->nested.text = json_text_dup(v);
	return 0;
}

int
placeholder_init(struct placeholder *p, struct row *r, const char *name,
    size_t len)
{
	size_t used;
	int rc;

	*p = (struct placeholder){ .field = find_column(r, name, len, &used) };
	buf_init(&p->json, INPUT_BYTES_MAX);
	if (p->field == NULL) {
		(void)placeholder_check(r, "template", name, len);
		return PO_EINVAL;
	}
	if (used == len)
		return 0;
	p->nested.whole = p->field;
	p->field = &p->nested;
	p->nested.name = mem_strndup(name, len);
	if ((rc = follow_path(p, p->nested.name + used)) != 0)
		(void)snprintf(r->error, sizeof(r->error), "there is no "
		    "{{%.80s}}: the column \"%.80s\" is %.200s", p->nested.name,
		    p->nested.whole->name,
		    text_filled_or(p->nested.whole->text, "empty"));
	return rc;
}

void
placeholder_done(struct placeholder *p)
{
	mem_free(p->nested.name);
	mem_free(p->nested.text);
	buf_done(&p->json);
}

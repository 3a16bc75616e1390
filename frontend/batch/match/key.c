/*
 * key.c - what a row's dedupe key is made of: its identity and its input.
 *
 * Released keys must match for ever.  The input that they hash is therefore
 * built in one fixed way, and the request that is sent is built beside it.
 */
#include <ctype.h>
#include <search.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/sheet/sheet.h"

#define FNV_PRIME	UINT64_C(0x100000001b3)
#define REFERENCE_LEN	(sizeof("\"attachment:") - 1 + 64)

/* Case is ignored because many file systems ignore it. */
static int
compare_seen(const void *a, const void *b)
{
	return strcasecmp(((const struct seen *)a)->key,
	    ((const struct seen *)b)->key);
}

struct seen *
key_see(struct batch *b, const char *key, size_t line)
{
	struct seen *s = mem_alloc(sizeof(*s) + strlen(key) + 1);

	memcpy(s->key, key, strlen(key));
	s->line = line;

	struct seen **node = tsearch(s, &b->match.seen, compare_seen);

	/* The command ends without memory, as it does in mem_alloc(). */
	if (node == NULL)
		fatalx("out of memory");
	if (*node != s)
		mem_free(s);
	return *node;
}

/* Of "attachment:CHECKSUM/NAME", the part that payonce.unnamed() keeps. */
static struct jtext
without_name(struct jtext v, char ret[REFERENCE_LEN + 1])
{
	if (v.len <= REFERENCE_LEN || v.at[REFERENCE_LEN] != '/' ||
	    !jtext_starts(v, "attachment:"))
		return v;
	memcpy(ret, v.at, REFERENCE_LEN);
	ret[REFERENCE_LEN] = '"';
	return (struct jtext){ ret, REFERENCE_LEN + 1 };
}

/* Like jsonb, this ignores the order of members and how a value is spelled. */
static uint64_t
hash_value(struct jtext v, uint64_t seed, bool has_names, struct buf *scratch)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;
	uint64_t		 h = (seed ^ jtext_type(v)) * FNV_PRIME, n = 0;
	char			 number[SHEET_NUMBER_MAX];
	char			 reference[REFERENCE_LEN + 1];
	const char		*s;

	if (jtext_type(v) == JTEXT_OBJECT || jtext_type(v) == JTEXT_ARRAY) {
		jtext_iter_init(&it, v);
		for (seed = h; jtext_iter_next(&it, &key, &value); n++) {
			if (!has_names && it.is_object && jtext_is(key, "from"))
				value = without_name(value, reference);
			h += hash_value(value, it.is_object ? hash_value(key,
			    seed, true, scratch) : (seed + n) * FNV_PRIME,
			    has_names, scratch);
		}
		return h;
	}
	buf_reset(scratch);
	(void)jtext_put_text(v, scratch);	/* it has held the whole row */
	s = buf_text(scratch);
	if (jtext_type(v) == JTEXT_NUMBER && strpbrk(s, "eE") != NULL &&
	    num_decimal_mul(s, "1", number, sizeof(number)) == 0)
		s = number;
	for (; *s != '\0'; s++)
		h = (h ^ (unsigned char)*s) * FNV_PRIME;
	h = (h ^ h >> 29) * FNV_PRIME;
	return h ^ h >> 32;
}

uint64_t
key_hash(struct batch *b, struct jtext input)
{
	return hash_value(input, 1, false, &b->request.filled);
}

uint64_t
key_hash_named(struct batch *b, struct jtext input)
{
	return hash_value(input, 1, true, &b->request.filled);
}

uint64_t
key_fingerprint(uint64_t hash, const char *name)
{
	for (; *name != '\0'; name++)
		hash = (hash ^ (unsigned char)*name) * FNV_PRIME;
	return hash;
}

size_t *
key_count(struct batch *b, uint64_t hash, int counter)
{
	char key[32];

	(void)snprintf(key, sizeof(key), "/%llx/%d", (unsigned long long)hash,
	    counter);
	return &key_see(b, key, 0)->count;
}

void
key_find_name(const struct batch *b, struct row *r, const char *usual)
{
	const char *wanted = text_or(b->sheet.name_column, usual);

	r->name = fill_field(r, wanted, strlen(wanted));
	/* A sheet of text often has a column of people's names. */
	if (b->sheet.name_column == NULL && b->prompt.text != NULL &&
	    r->name != NULL && (r->name->text[0] == '\0' ||
	    strlen(r->name->text) > ROW_NAME_MAX - 20))
		r->name = NULL;
}

void
key_put_name(const char *text, char name[ROW_NAME_MAX + 1])
{
	(void)strlcpy(name, text, ROW_NAME_MAX + 1);
	for (char *p = name; *p != '\0'; p++)
		if (iscntrl((unsigned char)*p) || strchr("/\\:*?\"<>|~", *p) ||
		    (p == name && (*p == '.' || *p == '-')))
			*p = '_';
	if (attach_is_media_path(name))
		*strrchr(name, '.') = '\0';
	if (strcasecmp(name, "results") == 0)
		(void)strlcat(name, "_", ROW_NAME_MAX);
}

int
key_build(struct batch *b, struct row *r, struct jtext body,
    const struct jtext *keyed, struct buf *out)
{
	struct buf *filled = &b->request.filled;
	int rc;

	(void)strlcpy(r->error, "the input exceeds 16 MB", sizeof(r->error));
	for (size_t i = 0; i < r->count; i++)
		r->fields[i].use = FIELD_UNUSED;
	buf_reset(filled);
	buf_reset(out);
	if (body.at != NULL)
		rc = buf_put(filled, body.at, body.len);
	else if (b->prompt.text != NULL)
		rc = prompt_fill(b, r, keyed, filled);
	else
		rc = fill_row(b, r, filled);
	if (rc != 0)
		return rc;
	if ((rc = settings_apply(b, &b->request.settings, r, filled)) != 0)
		return rc;
	if (keyed != NULL &&
	    (rc = settings_apply(b, &b->request.token_limit, r, filled)) != 0)
		return rc;
	if ((rc = attach_rewrite(&b->request.attachments, jtext_of(filled),
	    out)) != 0)
		(void)strlcpy(r->error, b->request.attachments.error,
		    sizeof(r->error));
	return rc;
}

void
key_build_trimmed(struct batch *b, struct row *r, struct buf *out)
{
	char *text = b->prompt.text;
	const char *rest = text, *name = NULL, *next;
	const struct field *f;
	size_t len = 0, end;

	buf_reset(out);
	while (text != NULL && (next = fill_next_name(&rest, &len)) != NULL)
		name = next;
	if (name == NULL || *rest != '\0' ||
	    (f = fill_field(r, name, len)) == NULL || f->text[0] != '\0')
		return;
	for (end = (size_t)(name - text) - 2; end > 0 &&
	    isspace((unsigned char)text[end - 1]); end--)
		continue;
	if (text + end + 2 == name)
		return;

	SCOPED_TEXT char *trimmed = mem_printf("%.*s", (int)end, text);

	b->prompt.text = trimmed;
	if (key_build(b, r, (struct jtext){ NULL, 0 }, NULL, out) != 0)
		buf_reset(out);
	b->prompt.text = text;
}

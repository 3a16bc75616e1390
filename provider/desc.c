/*
 * desc.c - a provider's description as flat keys with values.
 *
 * Owns struct desc.  Must not know what the keys mean: that is for keys.c.
 *
 * On the wire (to a worker of the same build, but read as if it came from
 * anywhere) it is texts that end with NUL: "PD2", name, count of items, and for
 * each item key, file, line, count of values, values.
 */
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/provider.h"

#define DESC_MAGIC	"PD2"
#define DESC_ITEMS_MAX	512u
#define DESC_ITEMS_STEP	32u
#define DESC_VALUES_MAX	1024u
#define DESC_LINE_MAX	100000000u

/* What is left to read; the texts are borrowed from it. */
struct reader {
	const char	*at;
	size_t		 left;
	int		 rc;
};

static uint32_t	hash_key(const char *);
static int	item_fill(struct desc_item *, const char *,
		    const char *const *, size_t, const char *, int);
static int	put_text(struct buf *, const char *);
static int	put_number(struct buf *, size_t);
static const char	*read_text(struct reader *);
static size_t	read_number(struct reader *, size_t max);
static void	read_item(struct reader *, struct desc *);

int
desc_new(const char *name, struct desc **ret)
{
	struct desc *d = NULL;

	if ((d = mem_alloc(sizeof(*d))) == NULL)
		return PO_ENOMEM;
	if ((d->name = mem_strdup(name)) == NULL) {
		mem_free(d);
		return PO_ENOMEM;
	}
	*ret = d;
	return 0;
}

void
desc_free(struct desc **dp)
{
	struct desc *d = *dp;
	size_t i = 0;

	if (d == NULL)
		return;
	for (i = 0; i < d->count; i++)
		mem_free(d->items[i].values);
	mem_free(d->items);
	mem_free(d->name);
	mem_free(d);
	*dp = NULL;
}

int
desc_set(struct desc *d, const char *key, const char *const *values,
    size_t nvalues, const char *file, int line)
{
	struct desc_item item = { 0 };
	struct desc_item *items = d->items;
	struct desc_item *old = (struct desc_item *)desc_find(d, key);
	int rc = 0;

	if ((rc = item_fill(&item, key, values, nvalues, file, line)) < 0)
		return rc;
	if (old != NULL) {
		mem_free(old->values);
		*old = item;
		return 0;
	}
	if (d->count % DESC_ITEMS_STEP == 0)
		items = mem_grow(items, d->count + DESC_ITEMS_STEP,
		    sizeof(*items));
	if (items == NULL) {
		mem_free(item.values);
		return PO_ENOMEM;
	}
	d->items = items;
	d->items[d->count++] = item;
	return 0;
}

void
desc_unset(struct desc *d, const char *key)
{
	struct desc_item *item = (struct desc_item *)desc_find(d, key);

	if (item == NULL)
		return;
	mem_free(item->values);
	d->count--;
	memmove(item, item + 1, (size_t)(d->items + d->count - item) *
	    sizeof(*item));
}

const struct desc_item *
desc_find(const struct desc *d, const char *key)
{
	const uint32_t hash = hash_key(key);
	size_t i = 0;

	for (i = 0; i < d->count; i++)
		if (d->items[i].hash == hash &&
		    strcmp(d->items[i].key, key) == 0)
			return &d->items[i];
	return NULL;
}

int
desc_merge(struct desc *d, const struct desc *over)
{
	const struct desc_item *item = NULL;
	size_t i = 0;
	int rc = 0;

	for (i = 0; rc == 0 && i < over->count; i++) {
		item = &over->items[i];
		rc = desc_set(d, item->key,
		    (const char *const *)item->values, item->nvalues,
		    item->file, item->line);
	}
	return rc;
}

int
desc_serialize(const struct desc *d, struct buf *out)
{
	const struct desc_item *item = NULL;
	size_t i = 0, k = 0;
	int rc = put_text(out, DESC_MAGIC);

	if (rc == 0)
		rc = put_text(out, d->name);
	if (rc == 0)
		rc = put_number(out, d->count);
	for (i = 0; rc == 0 && i < d->count; i++) {
		item = &d->items[i];
		rc = put_text(out, item->key);
		if (rc == 0)
			rc = put_text(out, item->file != NULL ?
			    item->file : "");
		if (rc == 0)
			rc = put_number(out, (size_t)item->line);
		if (rc == 0)
			rc = put_number(out, item->nvalues);
		for (k = 0; rc == 0 && k < item->nvalues; k++)
			rc = put_text(out, item->values[k]);
	}
	return rc;
}

int
desc_deserialize(const void *data, size_t len, struct desc **ret)
{
	struct reader r = { .at = data, .left = len };
	struct desc *d = NULL;
	const char *magic = read_text(&r), *name = read_text(&r);
	size_t count = read_number(&r, DESC_ITEMS_MAX);

	if (r.rc == 0)
		r.rc = strcmp(magic, DESC_MAGIC) == 0 ? desc_new(name, &d) :
		    PO_EINVAL;
	for (; r.rc == 0 && count > 0; count--)
		read_item(&r, d);
	if (r.rc == 0 && r.left != 0)
		r.rc = PO_EINVAL;
	if (r.rc < 0) {
		desc_free(&d);
		return r.rc;
	}
	*ret = d;
	return 0;
}

/* Loading a configuration looks up every known key in every provider. */
static uint32_t
hash_key(const char *key)
{
	uint32_t hash = 0;

	for (; *key != '\0'; key++)
		hash = hash * 31 + (unsigned char)*key;
	return hash;
}

static char *
append_text(char **at, const char *text)
{
	char *start = *at;

	*at = stpcpy(start, text) + 1;
	return start;
}

/* The array of values and all of the item's strings are one allocation. */
static int
item_fill(struct desc_item *item, const char *key, const char *const *values,
    size_t nvalues, const char *file, int line)
{
	size_t size = (nvalues + 1) * sizeof(*values) + strlen(key) + 1, i = 0;
	char *at = NULL;

	if (file != NULL)
		size += strlen(file) + 1;
	for (i = 0; i < nvalues; i++)
		size += strlen(values[i]) + 1;
	if ((item->values = mem_alloc(size)) == NULL)
		return PO_ENOMEM;
	at = (char *)(item->values + nvalues + 1);
	item->key = append_text(&at, key);
	item->file = file != NULL ? append_text(&at, file) : NULL;
	for (i = 0; i < nvalues; i++)
		item->values[i] = append_text(&at, values[i]);
	item->nvalues = nvalues;
	item->line = line;
	item->hash = hash_key(key);
	return 0;
}

static int
put_text(struct buf *out, const char *text)
{
	return buf_put(out, text, strlen(text) + 1);
}

static int
put_number(struct buf *out, size_t value)
{
	return buf_printf(out, "%zu%c", value, '\0');
}

static const char *
read_text(struct reader *r)
{
	const char *text = r->at;
	const char *end = r->rc == 0 ? memchr(text, 0, r->left) : NULL;

	if (end == NULL) {
		r->rc = PO_EINVAL;
		return "";
	}
	r->left -= (size_t)(end + 1 - text);
	r->at = end + 1;
	return text;
}

/* Only as put_number() writes it: one description has one form. */
static size_t
read_number(struct reader *r, size_t max)
{
	const char *text = read_text(r);
	uint64_t value = 0;

	if (num_parse_u64(text, max, &value) < 0 ||
	    (text[0] == '0' && text[1] != '\0'))
		r->rc = PO_EINVAL;
	return (size_t)value;
}

static void
read_item(struct reader *r, struct desc *d)
{
	const char *key = read_text(r), *file = read_text(r);
	int line = (int)read_number(r, DESC_LINE_MAX);
	size_t count = read_number(r, DESC_VALUES_MAX), i = 0;
	const char **values = NULL;

	/* each value takes a byte at least: a count cannot lie for free */
	if (r->rc == 0 && (count > r->left || key[0] == '\0' ||
	    desc_find(d, key) != NULL))
		r->rc = PO_EINVAL;
	if (r->rc < 0)
		return;
	if ((values = mem_array(count, sizeof(*values))) == NULL) {
		r->rc = PO_ENOMEM;
		return;
	}
	for (i = 0; i < count; i++)
		values[i] = read_text(r);
	if (r->rc == 0)
		r->rc = desc_set(d, key, values, count,
		    file[0] != '\0' ? file : NULL, line);
	mem_free(values);
}

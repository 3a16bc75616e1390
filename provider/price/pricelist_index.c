/*
 * pricelist_index.c - an index of the shipped price list's blocks and model
 * names.
 *
 * A block is indexed when it is first searched.  The tables are static, so a
 * look-up cannot fail, and a worker touches only the pages of its own vendor.
 */
#include <ctype.h>
#include <string.h>

#include "provider/price/pricelist.h"

enum { VENDORS_MAX = 320, NAMES_MAX = 16384 };

struct name {
	struct slice	 pattern, entry;
	/* A match has this character at this length, unless that is 0. */
	unsigned int	 stem_len;
	int		 last;
};

struct block_index {
	struct slice	 vendor;
	size_t		 first, end;	/* in names; both 0 until it is read */
};

static struct slice		 blocks[VENDORS_MAX + 1];
static struct block_index	 indexes[VENDORS_MAX];
static struct name		 names[NAMES_MAX];
static size_t			 nnames;

const struct slice *
pricelist_vendors(void)
{
	struct slice	 rest;

	if (blocks[0].at != NULL)
		return blocks;
	rest = slice_of(pricelist_shipped);
	for (size_t n = 0; n < VENDORS_MAX &&
	    pricelist_next(&rest, "vendor", &blocks[n]); n++)
		indexes[n].vendor = pricelist_name(blocks[n]);
	return blocks;
}

const struct slice *
pricelist_next_block(struct slice vendor, const struct slice *after)
{
	const struct slice *b = pricelist_vendors();

	if (after != NULL)
		b = after + 1;
	for (; b->at != NULL; b++)
		if (indexes[b - blocks].vendor.len == vendor.len &&
		    slice_equal(indexes[b - blocks].vendor, vendor))
			return b;
	return NULL;
}

static void
add_name(struct slice pattern, struct slice entry)
{
	struct name *n = &names[nnames++];

	*n = (struct name){ .pattern = pattern, .entry = entry };
	if (pattern.at[0] == '*')
		return;
	n->stem_len = (unsigned int)pattern.len -
	    (pattern.at[pattern.len - 1] == '*');
	n->last = tolower((unsigned char)pattern.at[n->stem_len - 1]);
}

static void
read_block(struct slice block, struct block_index *ret)
{
	struct slice	 entry, pattern;

	ret->first = nnames;
	while (pricelist_next(&block, "model", &entry)) {
		struct slice	 rest = entry, line = slice_line(&rest);

		(void)slice_word(&line);
		while (nnames < NAMES_MAX &&
		    (pattern = slice_word(&line)).len > 0)
			add_name(pattern, entry);
	}
	ret->end = nnames;
}

void
pricelist_find_in_block(const struct slice *block, const char *model,
    enum name_match *best, struct slice *ret)
{
	struct block_index	*index = &indexes[block - blocks];
	size_t			 len;
	enum name_match		 match;

	if (model == NULL)
		return;
	if (index->end == 0)
		read_block(*block, index);
	if (index->end == NAMES_MAX) {
		pricelist_find(*block, model, best, ret);
		return;
	}
	len = strlen(model);
	for (const struct name *n = names + index->first;
	    n < names + index->end && *best != NAME_EXACT; n++)
		if ((n->stem_len == 0 || (n->stem_len <= len && n->last ==
		    tolower((unsigned char)model[n->stem_len - 1]))) &&
		    (match = pricelist_match(n->pattern, model)) > *best) {
			*best = match;
			*ret = n->entry;
		}
}

struct slice
pricelist_find_shipped(const char *vendor, const char *model,
    enum name_match above)
{
	const struct slice	*block = NULL;
	struct slice		 entry = { 0 };

	while ((block = pricelist_next_block(slice_of(vendor), block)) != NULL)
		pricelist_find_in_block(block, model, &above, &entry);
	return entry;
}

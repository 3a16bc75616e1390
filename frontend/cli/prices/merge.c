/*
 * merge.c - merges new prices into a host's imported price list.
 *
 * That list holds only what differs from the shipped one, because it is read
 * with each configuration and sent to workers.  fal is imported model by model,
 * so its entries are all kept, to show which ones are current.
 */
#include "frontend/cli/prices/merge.h"

#include <stdcountof.h>

#include "common/buf.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"

void
prices_print_entry(const char *prefix, struct slice entry)
{
	struct slice	 line;

	while (entry.len > 0)
		if ((line = slice_line(&entry)).len > 0)
			(void)printf("%s%.*s\n", prefix, (int)line.len,
			    line.at);
}

void
prices_print_json(const struct prices_member *members)
{
	SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

	jout_object(&json, NULL);
	for (const struct prices_member *m = members; m->name != NULL; m++) {
		if (m->text.at != NULL)
			jout_bytes(&json, m->name, m->text.at, m->text.len);
		else
			jout_string(&json, m->name, NULL);
	}
	json_print_object(&json);
}

struct slice
prices_namesake(struct slice text, const char *keyword, struct slice like)
{
	const struct slice	 name = pricelist_name(like);
	struct slice		 block;

	while (pricelist_next(&text, keyword, &block))
		if (slice_equal(pricelist_name(block), name))
			return block;
	return (struct slice){ 0 };
}

struct slice
prices_converted(struct slice block, struct slice entry)
{
	const struct slice vendor = pricelist_name(block);
	SCOPED_TEXT char *name = mem_printf("%.*s-superseded", (int)vendor.len,
	    vendor.at);
	const struct slice *blocks[] = {
		pricelist_next_block(slice_of(name), NULL),
		pricelist_next_block(vendor, NULL)
	};
	struct slice found = {};

	for (size_t i = 0; i < countof(blocks) && found.at == NULL; i++)
		if (blocks[i] != NULL)
			found = prices_namesake(*blocks[i], "model", entry);
	return found;
}

static void
print_change(const struct cli *cli, struct slice vendor, struct slice before,
    struct slice after)
{
	if (cli->is_json) {
		prices_print_json((const struct prices_member[]){
		    { "vendor", vendor }, { "model",
		    pricelist_name(after.at != NULL ? after : before) },
		    { "before", before }, { "after", after }, {} });
		return;
	}
	prices_print_entry(before.at != NULL ? "changed at " : "new at ",
	    vendor);
	prices_print_entry("- ", before);
	prices_print_entry("+ ", after);
}

static bool
has_same_rates(struct slice a, struct slice b)
{
	(void)slice_line(&a);
	(void)slice_line(&b);
	return slice_equal(a, b);
}

static void
merge_vendor(const struct cli *cli, struct slice old, struct slice new,
    struct buf *out, size_t *changed)
{
	const bool is_fal = slice_is(pricelist_name(new), "fal");
	struct slice rest = new, model = slice_line(&rest);

	buf_printf(out, "%.*s\n", (int)model.len, model.at);
	while (buf_status(out) == 0 && pricelist_next(&rest, "model", &model)) {
		struct slice before = prices_namesake(old, "model", model);
		struct slice base;

		if (is_fal)
			base = pricelist_shipped_entry("fal",
			    pricelist_name(model));
		else
			base = prices_converted(new, model);
		if (before.at == NULL)
			before = base;
		if (!slice_equal(before, model) &&
		    !(is_fal && has_same_rates(before, model))) {
			print_change(cli, pricelist_name(new), before, model);
			++*changed;
		}
		if (is_fal || !slice_equal(base, model))
			buf_put(out, model.at, model.len);
	}
	while (pricelist_next(&old, "model", &model))
		if (prices_namesake(new, "model", model).at == NULL)
			buf_put(out, model.at, model.len);
}

int
prices_remove_fal(const struct cli *cli, const char *list, struct slice models,
    struct buf *out, size_t *ret_removed)
{
	struct slice rest = prices_namesake(slice_of(list), "vendor",
	    slice_of("vendor fal")), entry;

	*ret_removed = 0;
	while (pricelist_next(&rest, "model", &entry)) {
		if (prices_namesake(models, "model", entry).at == NULL)
			continue;
		/* A shipped model's price by output must not fall back. */
		if (pricelist_formula_kind(entry) != FORMULA_NONE &&
		    pricelist_shipped_entry("fal",
		    pricelist_name(entry)).at != NULL)
			continue;
		print_change(cli, slice_of("fal"), entry, (struct slice){ 0 });
		++*ret_removed;
		buf_put(out, list, (size_t)(entry.at - list));
		list = entry.at + entry.len;
	}
	buf_puts(out, list);
	return buf_status(out);
}

int
prices_merge(const struct cli *cli, struct slice old, struct slice new,
    struct buf *out, size_t *ret_changed)
{
	struct slice rest = new, vendor;

	*ret_changed = 0;
	buf_puts(out, "# Written by \"payonce prices\".\n");
	while (pricelist_next(&rest, "vendor", &vendor))
		merge_vendor(cli, prices_namesake(old, "vendor", vendor),
		    vendor, out, ret_changed);
	while (pricelist_next(&old, "vendor", &vendor))
		if (prices_namesake(new, "vendor", vendor).at == NULL)
			buf_put(out, vendor.at, vendor.len);
	return buf_status(out);
}

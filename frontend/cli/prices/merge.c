/*
 * merge.c - merges new prices into a host's imported price list.
 *
 * That list holds only what differs from the shipped one, because it is read
 * with each configuration and sent to workers.  fal is imported model by model,
 * so its entries are all kept, to show which ones are current.
 */
#include "frontend/cli/prices/merge.h"

#include "common/buf.h"
#include "common/mem.h"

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
prices_put_json(const char *before, struct slice s)
{
	char	*text = s.at != NULL ? mem_strndup(s.at, s.len) : NULL;

	(void)fputs(before, stdout);
	json_put_text(text);
	mem_free(text);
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

static void
print_change(const struct cli *cli, struct slice vendor, struct slice before,
    struct slice after)
{
	if (cli->is_json) {
		prices_put_json("{\"vendor\":", vendor);
		prices_put_json(",\"model\":", pricelist_name(
		    after.at != NULL ? after : before));
		prices_put_json(",\"before\":", before);
		prices_put_json(",\"after\":", after);
		(void)puts("}");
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

static int
merge_vendor(const struct cli *cli, struct slice old, struct slice new,
    struct buf *out, size_t *changed)
{
	const struct slice	 shipped = prices_namesake(slice_of(
				    pricelist_shipped), "vendor", new);
	const bool		 is_fal = slice_is(pricelist_name(new), "fal");
	struct slice		 rest = new, model, base, before;
	int			 rc;

	model = slice_line(&rest);
	rc = buf_printf(out, "%.*s\n", (int)model.len, model.at);
	while (rc == 0 && pricelist_next(&rest, "model", &model)) {
		base = !is_fal ? prices_namesake(shipped, "model", model) :
		    pricelist_shipped_entry("fal", pricelist_name(model));
		if ((before = prices_namesake(old, "model", model)).at == NULL)
			before = base;
		if (is_fal ? !has_same_rates(before, model) :
		    !slice_equal(before, model)) {
			print_change(cli, pricelist_name(new), before, model);
			++*changed;
		}
		if (is_fal || !slice_equal(base, model))
			rc = buf_put(out, model.at, model.len);
	}
	while (rc == 0 && pricelist_next(&old, "model", &model))
		if (prices_namesake(new, "model", model).at == NULL)
			rc = buf_put(out, model.at, model.len);
	return rc;
}

int
prices_remove_fal(const struct cli *cli, const char *list, struct slice models,
    struct buf *out, size_t *ret_removed)
{
	struct slice	 rest = prices_namesake(slice_of(list), "vendor",
			    slice_of("vendor fal")), entry;
	int		 rc = 0;

	*ret_removed = 0;
	while (rc == 0 && pricelist_next(&rest, "model", &entry)) {
		if (prices_namesake(models, "model", entry).at == NULL)
			continue;
		/* A shipped model's price by output must not fall back. */
		if (pricelist_formula_kind(entry) != FORMULA_NONE &&
		    pricelist_shipped_entry("fal",
		    pricelist_name(entry)).at != NULL)
			continue;
		print_change(cli, slice_of("fal"), entry, (struct slice){ 0 });
		++*ret_removed;
		rc = buf_put(out, list, (size_t)(entry.at - list));
		list = entry.at + entry.len;
	}
	return rc != 0 ? rc : buf_puts(out, list);
}

int
prices_merge(const struct cli *cli, struct slice old, struct slice new,
    struct buf *out, size_t *ret_changed)
{
	struct slice	 rest = new, vendor;
	int		 rc;

	*ret_changed = 0;
	rc = buf_puts(out, "# Written by \"payonce prices\".\n");
	while (rc == 0 && pricelist_next(&rest, "vendor", &vendor))
		rc = merge_vendor(cli, prices_namesake(old, "vendor", vendor),
		    vendor, out, ret_changed);
	while (rc == 0 && pricelist_next(&old, "vendor", &vendor))
		if (prices_namesake(new, "vendor", vendor).at == NULL)
			rc = buf_put(out, vendor.at, vendor.len);
	return rc;
}

/*
 * xlsx_drawing.c - counts the pictures that lie on a worksheet.
 *
 * They only get a warning, so a damaged drawing does not refuse the workbook.
 */
#include <string.h>

#include "common/num.h"
#include "frontend/batch/xlsx/xlsx_parts.h"

enum { COLUMNS_MAX = 16384, ROWS_MAX = 1 << 20 };

struct drawing {
	struct xlsx_book	*book;
	char			 path[XLSX_PATH_MAX];	/* "": none */
	char			 number[16];	/* the current element's text */
	bool			 is_in_from;
	int64_t			 column, row;	/* from 0; -1: unknown */
};

void
xlsx_note_picture(struct xlsx_book *b, int64_t column, int64_t row)
{
	char	 letters[16] = "";
	size_t	 at = sizeof(letters) - 1;

	if (b->report->pictures++ > 0 || column < 1 || row < 1)
		return;
	for (; column > 0; column = (column - 1) / 26)
		letters[--at] = (char)('A' + (column - 1) % 26);
	(void)snprintf(b->report->picture_cell, sizeof(b->report->picture_cell),
	    "%s%lld", letters + at, (long long)row);
}

/* Replaces the last component of path, as a relative link does. */
static void
follow(char path[XLSX_PATH_MAX], const char *target)
{
	size_t	 len = *target == '/' ? 0 : strlen(path);

	for (target += *target == '/';; target += 3, len -= len > 0) {
		while (len > 0 && path[len - 1] != '/')
			len--;
		if (strncmp(target, "../", 3) != 0)
			break;
	}
	(void)strlcpy(path + len, target, XLSX_PATH_MAX - len);
}

static void
on_link(void *arg, const char *name, const char **attributes)
{
	struct drawing	*d = arg;

	if (strcmp(name, "Relationship") == 0 && strcmp(basename(
	    xlsx_attribute(attributes, "Type")), "drawing") == 0) {
		(void)strlcpy(d->path, d->book->sheet_path, sizeof(d->path));
		follow(d->path, xlsx_attribute(attributes, "Target"));
	}
}

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct drawing	*d = arg;

	(void)attributes;
	d->number[0] = '\0';
	d->is_in_from |= strcmp(name, "from") == 0;
	if (strstr(name, "Anchor") != NULL)
		d->column = d->row = -1;
	else if (strcmp(name, "pic") == 0)
		xlsx_note_picture(d->book, d->column + 1, d->row + 1);
}

static void
on_end(void *arg, const char *name)
{
	struct drawing	*d = arg;

	if (d->is_in_from && strcmp(name, "col") == 0)
		(void)num_parse_i64(d->number, 0, COLUMNS_MAX, &d->column);
	else if (d->is_in_from && strcmp(name, "row") == 0)
		(void)num_parse_i64(d->number, 0, ROWS_MAX, &d->row);
	d->is_in_from &= strcmp(name, "from") != 0;
}

static void
on_text(void *arg, const char *text, size_t len)
{
	struct drawing	*d = arg;
	const size_t	 used = strlen(d->number);

	if (len < sizeof(d->number) - used) {
		memcpy(d->number + used, text, len);
		d->number[used + len] = '\0';
	}
}

void
xlsx_find_pictures(struct xlsx_book *b)
{
	struct drawing	 d = { .book = b, .column = -1, .row = -1 };
	char		 links[XLSX_PATH_MAX], name[XLSX_PATH_MAX + 16];

	if (b->rc != 0)
		return;
	(void)snprintf(name, sizeof(name), "_rels/%s.rels",
	    basename(b->sheet_path));
	(void)strlcpy(links, b->sheet_path, sizeof(links));
	follow(links, name);
	if (xlsx_parse(b, links, &(struct xlsx_handlers){ on_link, NULL, NULL },
	    &d) == 0 && d.path[0] != '\0')
		(void)xlsx_parse(b, d.path, &(struct xlsx_handlers){ on_start,
		    on_end, on_text }, &d);
	b->rc = 0;
	b->report->error[0] = '\0';
}

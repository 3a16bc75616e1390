/*
 * xlsx_sheet.c - writes the cells of a worksheet as CSV.
 *
 * The sheet is read twice, because its merged ranges follow its cells.
 */
#include <sys/param.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/text.h"
#include "frontend/batch/xlsx/xlsx_parts.h"
#include "frontend/lib/sheet/sheet.h"

enum { COLUMNS_MAX = XLSX_COLUMNS, GRID_COLUMNS = 16384, ROWS_MAX = 1 << 20,
    ROW_BYTES_MAX = 15 << 20, MERGES_MAX = 1 << 20 };

struct range {
	int64_t	top, left, bottom, right;	/* counted from 1 */
};

struct cell {
	int64_t	column;
	char	type[16], style[16];
	bool	has_formula, has_value;
	bool	is_collecting, is_phonetic, is_in_formula;
	bool	is_picture;	/* placed in the cell, or by a formula */
};

struct reader {
	struct xlsx_book	*book;
	FILE			*out;		/* NULL: the first pass */
	bool			 is_in_data, is_in_cell, is_hidden;
	bool			 has_results;	/* a formula is not 0 */
	bool			 has_cells;
	int64_t			 row, written_rows;
	size_t			 written_bytes;
	struct cell		 cell;
	struct buf		 stored;	/* the cell's raw text */
	struct buf		 texts;		/* of the row, each with NUL */
	size_t			 at[COLUMNS_MAX + 1];	/* in texts, or 0 */
	int64_t			 width;
	struct sheet_source	 source;	/* of the row */
	struct buf		 merges;	/* of struct range */
	size_t			 next_merge;
	const struct range	*merge[COLUMNS_MAX + 1];
	char			*merged[COLUMNS_MAX + 1];	/* by left */
	struct sheet_source	 merged_source[COLUMNS_MAX + 1];
	size_t			 merged_bytes;
	int64_t			 merged_width, merged_bottom;
};

static void
fail_row(struct reader *r, int code, const char *why)
{
	(void)xlsx_fail(r->book, code, "row %lld %s", (long long)r->row, why);
}

/* "B7" or "$B$7"; returns what follows. */
static const char *
read_reference(const char *s, int64_t *ret_column, int64_t *ret_row)
{
	*ret_column = *ret_row = 0;
	for (s += *s == '$'; (*s | 32) >= 'a' && (*s | 32) <= 'z' &&
	    *ret_column <= GRID_COLUMNS; s++)
		*ret_column = 26 * *ret_column + (*s | 32) - 'a' + 1;
	for (s += *s == '$'; *s >= '0' && *s <= '9' && *ret_row <= ROWS_MAX;
	    s++)
		*ret_row = 10 * *ret_row + *s - '0';
	return s;
}

static void
add_merge(struct reader *r, const char *text)
{
	struct range m;

	if (*(text = read_reference(text, &m.left, &m.top)) != ':')
		return;
	(void)read_reference(text + 1, &m.right, &m.bottom);
	m.right = MIN(m.right, COLUMNS_MAX);
	if (m.left > 0 && m.left <= m.right && m.top > 0 && m.top <= m.bottom &&
	    buf_put(&r->merges, &m, sizeof(m)) != 0)
		(void)xlsx_fail(r->book, PO_ERANGE, "it has more than a "
		    "million merged ranges");
}

static void
note_links(struct reader *r, struct range at)
{
	struct xlsx_report	*report = r->book->report;

	for (int64_t i = at.left - 1; i >= 0 && i < at.right &&
	    i < COLUMNS_MAX && at.top > 0; i++) {
		if (report->links[i].top == 0 || at.top < report->links[i].top)
			report->links[i].top = (uint32_t)at.top;
		if (at.bottom > report->links[i].bottom)
			report->links[i].bottom = (uint32_t)at.bottom;
	}
}

static void
add_link(struct reader *r, const char *text)
{
	struct range	 at;
	const char	*rest = read_reference(text, &at.left, &at.top);

	(void)read_reference(*rest == ':' ? rest + 1 : text, &at.right,
	    &at.bottom);
	note_links(r, at);
}

static void
note_formula(struct reader *r, const char *text, size_t len)
{
	if (memmem(text, len, "HYPERLINK(", 10) != NULL)
		note_links(r, (struct range){ r->row, r->cell.column, r->row,
		    r->cell.column });
	r->cell.is_picture |= memmem(text, len, "IMAGE(", 6) != NULL ||
	    memmem(text, len, "DISPIMG(", 8) != NULL;
}

static int
compare_ranges(const void *a, const void *b)
{
	const int64_t	 x = ((const struct range *)a)->top;
	const int64_t	 y = ((const struct range *)b)->top;

	return (x > y) - (x < y);
}

static const char *
own_text(const struct reader *r, int64_t column)
{
	return r->at[column] > 0 ? buf_text(&r->texts) + r->at[column] : NULL;
}

/* Remembers the values of the ranges that begin in this row. */
static void
begin_merges(struct reader *r)
{
	const struct range *all = (const void *)r->merges.data;
	const size_t count = buf_left(&r->merges) / sizeof(*all);

	for (; r->next_merge < count && all[r->next_merge].top <= r->row;
	    r->next_merge++) {
		const struct range *m = &all[r->next_merge];
		const char *text = own_text(r, m->left);
		char **kept = &r->merged[m->left];

		/* Ranges that overlap are invalid, and the first one counts. */
		if (m->top < r->row || text == NULL ||
		    (r->merge[m->left] != NULL &&
		    r->merge[m->left]->bottom >= r->row))
			continue;
		r->merged_bytes += strlen(text) - strlen(text_or_empty(*kept));
		r->merged_source[m->left] = r->source;
		mem_free(*kept);
		*kept = mem_strdup(text);
		if (r->merged_bytes > ROW_BYTES_MAX)
			fail_row(r, PO_ERANGE, "exceeds 15 MB");
		for (int64_t c = m->left; c <= m->right; c++)
			r->merge[c] = m;
		r->merged_width = MAX(r->merged_width, m->right);
		r->merged_bottom = MAX(r->merged_bottom, m->bottom);
	}
}

static void
put_quoted(struct reader *r, const char *prefix, const char *s)
{
	if ((r->written_bytes += strlen(s) + 3) > XLSX_BYTES_MAX) {
		fail_row(r, PO_ERANGE, "brings the sheet's text above 1 GB");
		return;
	}
	(void)fprintf(r->out, "\"%s", prefix);
	for (size_t len; *s != '\0'; s += len) {
		len = strcspn(s, "\"");
		len += s[len] == '"';
		(void)fwrite(s, len, 1, r->out);
		if (s[len - 1] == '"')
			(void)putc('"', r->out);
	}
	(void)putc('"', r->out);
}

static void
put_merged(struct reader *r, const struct range *m, int64_t column)
{
	const struct sheet_source	*from = &r->merged_source[m->left];

	put_quoted(r, SHEET_MERGED, r->merged[m->left]);
	r->source.values = sheet_digest_number(r->source.values,
	    from->values + (uint64_t)column);
	r->source.formats += from->formats;
}

static void
end_record(struct reader *r)
{
	(void)putc('\n', r->out);
	r->written_rows++;
	if (r->book->sources != NULL &&
	    buf_put(r->book->sources, &r->source, sizeof(r->source)) != 0)
		(void)xlsx_fail(r->book, PO_ENOMEM, "out of memory");
}

/* A heading that is merged across a row of its own is not repeated. */
static void
write_row(struct reader *r)
{
	int64_t	 width = r->width, values = 0;

	if (width == 0)
		return;
	begin_merges(r);
	if (r->merged_bottom >= r->row && r->merged_width > width)
		width = r->merged_width;
	for (int64_t c = 1; c <= r->width; c++)
		values += r->at[c] > 0;
	while (r->written_rows + 1 < r->row)
		end_record(r);
	for (int64_t c = 1; c <= width && r->book->rc == 0; c++) {
		const struct range	*m = r->merge[c];

		if (m != NULL && m->bottom >= r->row && (m->top < r->row ||
		    (m->left < c && values > 1)))
			put_merged(r, m, c);
		else if (r->at[c] > 0)
			put_quoted(r, "", own_text(r, c));
		if (c < width)
			(void)putc(',', r->out);
	}
	r->written_bytes += (size_t)width;
	r->source.is_hidden = r->is_hidden;
	end_record(r);
	r->has_cells = true;
	r->book->report->hidden_rows += r->is_hidden;
}

/* A program that cannot calculate stores nothing, or 0 for every formula. */
static bool
is_uncalculated(const struct reader *r, const char *stored)
{
	if (!r->cell.has_formula)
		return false;
	if (*stored == '\0')
		return !r->cell.has_value || strcmp(r->cell.type, "str") != 0;
	return r->book->is_recalculated && !r->has_results;
}

/* Stored digests must match in every later release, so this never changes. */
static void
add_source(struct reader *r, const char *text, const char *code)
{
	struct sheet_source	*s = &r->source;
	const char		*type = r->cell.type;
	const bool		 is_text = strcmp(type, "s") == 0 ||
				    strcasestr(type, "str") != NULL;

	s->values = sheet_digest_number(s->values, (uint64_t)r->cell.column);
	s->values = sheet_digest(s->values, is_text ? "s" : *type == 'b' ? "b" :
	    "n", 1);
	s->values = sheet_digest(s->values, text, strlen(text) + 1);
	s->formats = sheet_digest(sheet_digest_number(s->formats,
	    r->book->is_1904), code, strlen(code));
}

static void
note_unknown_format(struct reader *r, const char *code)
{
	struct xlsx_report *report = r->book->report;
	const size_t len = strlen(report->unknown_list);
	char letters[8] = "", *column = letters + 7;

	for (int64_t n = r->cell.column; n > 0 && column > letters;
	    n = (n - 1) / 26)
		*--column = (char)('A' + (n - 1) % 26);
	if (report->unknown_formats == 0) {
		(void)strlcpy(report->unknown_code, code,
		    sizeof(report->unknown_code));
		text_clean(report->unknown_code, strlen(report->unknown_code));
	}
	if (report->unknown_formats++ < 8)
		(void)snprintf(report->unknown_list + len,
		    sizeof(report->unknown_list) - len, "%s%s%lld",
		    text_if(len > 0, ", "), column, (long long)r->row);
	else if (report->unknown_formats == 9)
		(void)strlcat(report->unknown_list, " …",
		    sizeof(report->unknown_list));
}

static int
put_number(struct reader *r, const char *text, const char *code)
{
	if (strcmp(r->cell.type, "d") == 0)
		return xlsx_put_iso_date(r->book, text, code, &r->texts);

	const int rc = xlsx_put_number(r->book, text, code, &r->texts);

	if (rc != XLSX_UNKNOWN_FORMAT)
		return rc;
	note_unknown_format(r, code);
	return 0;
}

static int
put_type(struct reader *r, const char *text, const char *code)
{
	const char *type = r->cell.type;
	const size_t start = buf_left(&r->texts);
	const size_t unknown = r->book->report->unknown_formats;

	if (strchr("nd", *type) == NULL)
		return buf_putc(&r->texts, *type == 'b' ? 'b' : 's');
	if (buf_putc(&r->texts, 'n') != 0 || put_number(r, text, code) != 0)
		return PO_ENOMEM;
	if (num_decimal_check(buf_text(&r->texts) + start + 1) != 0) {
		buf_truncate(&r->texts, start);
		return buf_putc(&r->texts, 'd');
	}
	buf_putc(&r->texts, ' ');
	while (*code != '\0' && unknown == r->book->report->unknown_formats)
		buf_printf(&r->texts, "%02x", (unsigned char)*code++);
	return buf_status(&r->texts);
}

static int
put_value(struct reader *r, char *stored)
{
	const struct xlsx_book *b = r->book;
	const char *type = r->cell.type, *text = stored;
	const char *code = xlsx_list_at(&b->formats, r->cell.style);

	if (is_uncalculated(r, stored))
		return buf_puts(&r->texts, XLSX_UNCALCULATED);
	if (*stored == '\0')
		return 0;
	if (strcmp(type, "s") == 0 &&
	    (text = xlsx_list_at(&b->strings, decode_trim(stored))) == NULL) {
		fail_row(r, PO_EINVAL, "refers to a text that is missing");
		return 0;
	}
	if (r->cell.style[0] == '\0')
		code = xlsx_list_at(&b->formats, "0");
	code = text_or_empty(code);
	add_source(r, text, code);
	if (b->reading == XLSX_TYPES)
		return put_type(r, decode_trim(stored), code);
	/* A header shares its column's format, but must keep its name. */
	if (strcmp(type, "s") == 0 || strcasestr(type, "str") != NULL ||
	    strcmp(type, "e") == 0)
		return xlsx_put_string(b, text,
		    text_if(r->has_cells && *type != 'e', code), &r->texts);
	text = decode_trim(stored);
	if (strcmp(type, "b") == 0)
		return buf_puts(&r->texts, xlsx_is_true(text) ? "TRUE" :
		    "FALSE");
	return put_number(r, text, code);
}

static void
end_cell(struct reader *r)
{
	const int64_t	 column = r->cell.column;
	char		 empty[] = "";
	char		*stored = buf_left(&r->stored) > 0 ?
			    (char *)r->stored.data : empty;
	const size_t	 at = buf_left(&r->texts) + 1;

	if (r->out == NULL) {
		if (r->cell.is_picture)
			xlsx_note_picture(r->book, column, r->row);
		r->has_results |= r->cell.has_formula && *stored != '\0' &&
		    strcmp(stored, "0") != 0;
		return;
	}
	if (buf_putc(&r->texts, '\0') != 0 || put_value(r, stored) != 0)
		fail_row(r, PO_ERANGE, "exceeds 15 MB");
	else if (buf_left(&r->texts) == at)
		buf_truncate(&r->texts, at - 1);
	else if (column > COLUMNS_MAX)
		fail_row(r, PO_ERANGE, "has a value beyond column 1024");
	else if ((r->at[column] = at) > 0 && column > r->width)
		r->width = column;
}

static void
begin_row(struct reader *r, const char **attributes)
{
	int64_t number = 0;

	(void)num_parse_i64(xlsx_attribute(attributes, "r"), 1, INT32_MAX,
	    &number);
	r->row = MAX(number, r->row + 1);
	r->is_hidden = xlsx_is_true(xlsx_attribute(attributes, "hidden"));
	r->cell.column = 0;
	r->source = (struct sheet_source){ SHEET_DIGEST, SHEET_DIGEST, false };
	if (r->row > ROWS_MAX)
		fail_row(r, PO_ERANGE, "is beyond the last row of a sheet");
}

static void
end_row(struct reader *r)
{
	if (r->written_rows < r->row)
		write_row(r);
	memset(r->at, 0, ((size_t)r->width + 1) * sizeof(r->at[0]));
	r->width = 0;
	buf_reset(&r->texts);
}

static void
begin_cell(struct reader *r, const char **attributes)
{
	int64_t column, row;

	(void)read_reference(xlsx_attribute(attributes, "r"), &column, &row);
	if (column <= 0)
		column = r->cell.column + 1;
	r->cell = (struct cell){ .column = column };
	(void)strlcpy(r->cell.type, xlsx_attribute(attributes, "t"),
	    sizeof(r->cell.type));
	(void)strlcpy(r->cell.style, xlsx_attribute(attributes, "s"),
	    sizeof(r->cell.style));
	r->cell.is_picture = strcmp(r->cell.type, "e") == 0 &&
	    *xlsx_attribute(attributes, "vm") != '\0';
	r->is_in_cell = true;
	buf_reset(&r->stored);
}

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct reader	*r = arg;
	struct cell	*c = &r->cell;

	if (r->is_in_cell) {
		c->is_in_formula = strcmp(name, "f") == 0;
		c->has_formula |= c->is_in_formula;
		c->is_phonetic |= strcmp(name, "rPh") == 0;
		c->is_collecting = !c->is_phonetic &&
		    (strcmp(name, "v") == 0 || strcmp(name, "t") == 0);
		c->has_value |= c->is_collecting;
		/* An inline string takes the place of a value beside it. */
		if (strcmp(name, "is") == 0 ||
		    (c->is_collecting && *name == 'v'))
			buf_reset(&r->stored);
		if (strcmp(name, "is") == 0)
			(void)strlcpy(c->type, "inlineStr", sizeof(c->type));
	} else if (r->is_in_data && strcmp(name, "c") == 0) {
		begin_cell(r, attributes);
	} else if (r->is_in_data && strcmp(name, "row") == 0) {
		begin_row(r, attributes);
	} else if (strcmp(name, "sheetData") == 0) {
		r->is_in_data = true;
	} else if (r->out == NULL && strcmp(name, "mergeCell") == 0) {
		add_merge(r, xlsx_attribute(attributes, "ref"));
	} else if (strcmp(name, "hyperlink") == 0 &&
	    *xlsx_attribute(attributes, "id") != '\0') {
		add_link(r, xlsx_attribute(attributes, "ref"));
	}
}

static void
on_end(void *arg, const char *name)
{
	struct reader	*r = arg;

	r->cell.is_collecting = false;
	r->cell.is_phonetic &= strcmp(name, "rPh") != 0;
	if (r->is_in_cell && strcmp(name, "c") == 0) {
		r->is_in_cell = false;
		end_cell(r);
	} else if (r->is_in_data && strcmp(name, "row") == 0) {
		end_row(r);
	} else if (strcmp(name, "sheetData") == 0) {
		r->is_in_data = false;
	}
}

static void
on_text(void *arg, const char *text, size_t len)
{
	struct reader	*r = arg;

	if (r->is_in_cell && r->cell.is_in_formula && r->out == NULL)
		note_formula(r, text, len);
	if (!r->is_in_cell || !r->cell.is_collecting)
		return;
	if (buf_put(&r->stored, text, len) != 0)
		fail_row(r, PO_ERANGE, "exceeds 15 MB");
}

/* PO_EOF without a message: the sheet has no value. */
int
xlsx_write_sheet(struct xlsx_book *b, FILE *out)
{
	const struct xlsx_handlers handlers = { on_start, on_end, on_text };
	struct reader *r = mem_alloc(sizeof(*r));

	r->book = b;
	buf_init(&r->stored, ROW_BYTES_MAX);
	buf_init(&r->texts, ROW_BYTES_MAX);
	buf_init(&r->merges, MERGES_MAX * sizeof(struct range));
	(void)xlsx_parse(b, b->sheet_path, &handlers, r);
	if (buf_left(&r->merges) > 0)
		qsort(r->merges.data, buf_left(&r->merges) /
		    sizeof(struct range), sizeof(struct range), compare_ranges);
	r->out = out;
	r->row = 0;
	if (xlsx_parse(b, b->sheet_path, &handlers, r) == 0 &&
	    (fflush(out) != 0 || ferror(out)))
		(void)xlsx_fail(b, PO_EIO, "temporary file: %s",
		    strerror(errno));

	const bool has_cells = r->has_cells;

	for (size_t i = 0; i <= COLUMNS_MAX; i++)
		mem_free(r->merged[i]);
	buf_done(&r->merges);
	buf_done(&r->texts);
	buf_done(&r->stored);
	mem_free(r);
	if (b->rc == 0 && !has_cells)
		return PO_EOF;
	return b->rc;
}

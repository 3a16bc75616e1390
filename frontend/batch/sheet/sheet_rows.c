/*
 * sheet_rows.c - reads the rows of a CSV file or a workbook.
 */
#include <ctype.h>
#include <string.h>

#include "common/err.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/reader.h"

static void
require_columns(struct reader *r, const char *list)
{
	for (size_t n; list != NULL && *list != '\0';
	    list += n + (list[n] == ',')) {
		n = strcspn(list, ",");
		if (fill_field(&r->row, list, n) == NULL)
			(void)reader_complain(r, "there is no column \"%.*s\"",
			    (int)n, list);
	}
}

static struct sheet_source
source_of(const struct batch *b, const struct sheet *s)
{
	const struct sheet_source *all = (const void *)b->sheet.sources.data;

	if (s->line <= buf_left(&b->sheet.sources) / sizeof(*all))
		return all[s->line - 1];
	return (struct sheet_source){ .values = s->digest };
}

static bool
take_header(struct reader *r, const struct sheet *s)
{
	const struct batch	*b = r->batch;
	bool			 has_member =
				    buf_left(&b->request.template) > 0 ||
				    b->prompt.text != NULL;

	r->header = source_of(b, s);
	r->row.line = s->header_line;
	r->row.delimiter = s->delimiter;
	r->batch->sheet.is_delimited = b->sheet.workbook == NULL;
	r->batch->sheet.has_semicolons = s->delimiter == ';' && s->ncolumns > 1;
	for (size_t i = 0; i < s->ncolumns; i++) {
		char	*name = s->columns[i];

		if (*name != '\0' && fill_field(&r->row, name, strlen(name)))
			(void)reader_complain(r, "column \"%s\" appears twice",
			    name);
		r->row.fields[r->row.count++].name = name;
		has_member |= isalpha((unsigned char)*name) &&
		    strpbrk(name, " -.0123456789") == NULL;
	}
	reader_require_placeholders(r, b->prompt.text);
	reader_require_placeholders(r, b->prompt.system);
	require_columns(r, b->sheet.name_column);
	require_columns(r, b->sheet.text_columns);
	require_columns(r, b->sheet.attach_columns);
	require_columns(r, b->sheet.ignored_columns);
	if (!has_member) {
		(void)reader_complain(r,
		    "expected a header, such as name,prompt");
		if ((r->is_explained = r->errors == 1))
			prompt_hint_for_header(b);
	}
	if (s->title_rows > 0)
		cli_fail(b->cli, NULL, "%s: the header is on line %zu; the "
		    "rows above it are skipped", b->path, s->header_line);
	return r->errors == 0;
}

int
sheet_rows_open(const struct batch *b, struct sheet *s, FILE *file)
{
	const char *hints[] = { "name", "prompt", b->sheet.name_column, NULL };
	const char *prompt = b->prompt.text, *name;
	char used[ROW_NAME_MAX];
	size_t len;

	if (prompt != NULL && (name = fill_next_name(&prompt, &len)) != NULL) {
		(void)snprintf(used, sizeof(used), "%.*s", (int)len, name);
		hints[0] = hints[1] = used;
	}
	if (b->sheet.workbook != NULL)
		return sheet_open_grid(s, file, hints);
	return sheet_open_file(s, file, hints);
}

void
sheet_rows_read(struct reader *r, FILE *file)
{
	struct sheet s;
	int rc = sheet_rows_open(r->batch, &s, file);

	if (rc == 0 && take_header(r, &s))
		rc = sheet_next(&s);
	while (rc != 0 && r->errors < ERRORS_MAX) {
		if (rc < 0) {
			cli_fail(r->batch->cli, NULL, "%s: %s", r->batch->path,
			    s.error);
			r->errors++;
		} else {
			r->row.line = s.line;
			r->source = source_of(r->batch, &s);
			for (size_t i = 0; i < s.ncolumns; i++)
				r->row.fields[i].text = s.cells[i];
			(void)reader_take_row(r);
		}
		/* Reading goes on only after a row that has too many cells. */
		if (rc != 1 && rc != PO_ERANGE)
			break;
		rc = sheet_next(&s);
	}
	sheet_close(&s);
}

/*
 * answers.c - a row of answers.csv and answers.jsonl: its cells and its answer.
 */
#include <sys/param.h>

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/batch/batch.h"
#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/lib/sheet/sheet.h"

/* The members that only answers.jsonl has, and only where they apply. */
static const char *const	extras[] = { "embedding", "error", "response" };

enum { EXTRAS = countof(extras), SHOWN_MAX = 200, SHOWN_FIELDS = 8,
    SHOWN_INPUTS = 3 };

static bool
is_taken(const struct answers *a, size_t count, const char *title)
{
	for (size_t i = 0; i < a->batch->sheet.ncolumns; i++)
		if (strcasecmp(a->batch->sheet.columns[i], title) == 0)
			return true;
	for (size_t i = 0; i < count; i++)
		/* NOLINTNEXTLINE(*NonNullParamChecker): these titles exist. */
		if (strcmp(a->titles[i], title) == 0)
			return true;
	return false;
}

/* The user's columns keep their names; a new one becomes "team_2". */
static char *
make_title(const struct answers *a, size_t count, const char *name)
{
	char *title = mem_strdup(name);

	for (int n = 2; is_taken(a, count, title); n++) {
		mem_free(title);
		title = mem_printf("%s_%d", name, n);
	}
	return title;
}

void
answers_init(struct answers *a, struct batch *b)
{
	const struct prompt *p = &b->prompt;

	*a = (struct answers){ .batch = b, .count = MAX(p->nfields, 1),
	    .has_text = prompt_expects_answers(b),
	    .has_files = chain_is_media(b) };
	for (size_t i = 0; i < a->count; i++)
		a->titles[i] = make_title(a, i, p->nfields > 0 ? p->fields[i] :
		    "answer");
	for (size_t i = a->count; i < a->count + EXTRAS; i++)
		a->titles[i] = make_title(a, i, extras[i - a->count]);
	a->file_title = make_title(a, a->count, "file");
}

void
answers_done(struct answers *a)
{
	for (size_t i = 0; i < a->count + EXTRAS; i++)
		mem_free(a->titles[i]);
	mem_free(a->file_title);
}

const char *
answers_title(const struct answers *a, size_t n)
{
	const size_t own = a->batch->sheet.ncolumns;
	const size_t end = own + (a->has_text ? a->count : 0);

	if (n < own)
		return a->batch->sheet.columns[n];
	if (n < end)
		return a->titles[n - own];
	if (n == end && a->has_files)
		return a->file_title;
	return NULL;
}

/* A sheet with semicolons comes from a spreadsheet that expects them. */
static char
delimiter(const struct answers *a)
{
	return a->batch->sheet.has_semicolons ? ';' : ',';
}

int
answers_put_header(const struct answers *a, struct buf *csv)
{
	const char	*cells[ROW_FIELDS_MAX + ANSWERS_MAX + 2];
	size_t		 n = 0;

	while ((cells[n] = answers_title(a, n)) != NULL)
		n++;
	return sheet_put_delimited(csv, cells, n, delimiter(a));
}

static struct jtext
field_value(const struct answers *a, struct jtext value, size_t i)
{
	const struct prompt *p = &a->batch->prompt;

	if (p->nfields == 0)
		return value;
	return jtext_child(value, p->fields[i]);
}

/* NULL for an empty cell.  The caller frees it. */
static char *
cell_text(struct jtext v)
{
	if (v.len == 0 || jtext_type(v) == JTEXT_NULL)
		return NULL;
	return json_text_dup(v);
}

/* An absent value becomes null. */
static void
copy_value(struct buf *out, const char *name, struct jtext v)
{
	jout_raw(out, name, text_if(v.len == 0, "null"));
	buf_put(out, v.at, v.len);
}

static int
put_extras(const struct answers *a, const PGresult *res, int row,
    struct buf *jsonl)
{
	for (size_t i = 0; i < EXTRAS; i++) {
		const char *text = db_text(res, row, extras[i]);
		const char *title = a->titles[a->count + i];

		if (text == NULL)
			continue;
		if (strcmp(extras[i], "error") == 0) {
			jout_string(jsonl, title, text);
			continue;
		}
		jout_raw(jsonl, title, "");

		const int rc = jtext_clean_saved(text, strlen(text), jsonl);

		if (rc != 0)
			return rc;
	}
	return 0;
}

/* Appends a row of texts to csv, and frees them. */
static int
put_cells(const struct answers *a, char **cells, size_t count, struct buf *csv)
{
	const int rc = sheet_put_delimited(csv, (const char *const *)cells,
	    count, delimiter(a));

	for (size_t n = 0; n < count; n++)
		mem_free(cells[n]);
	return rc;
}

static int
put_lines(const struct answers *a, struct jtext own, struct jtext value,
    bool has_embedding, struct buf *csv, struct buf *jsonl)
{
	const struct batch_sheet *sheet = &a->batch->sheet;
	char *cells[ROW_FIELDS_MAX + ANSWERS_MAX] = {};
	struct jtext_iter it;
	struct jtext v;

	jtext_iter_init(&it, own);
	for (size_t n = 0; jtext_iter_next(&it, NULL, &v); n++) {
		cells[n] = cell_text(v);
		if (sheet->columns[n][0] != '\0')
			copy_value(jsonl, sheet->columns[n], v);
	}
	for (size_t i = 0; i < a->count; i++) {
		v = field_value(a, value, i);

		char *cell = cells[sheet->ncolumns + i] = cell_text(v);

		if (!has_embedding)
			copy_value(jsonl, a->titles[i], v);
		if (cell != NULL && jtext_type(v) == JTEXT_NUMBER &&
		    delimiter(a) == ';' && strchr(cell, '.') != NULL)
			*strchr(cell, '.') = ',';
	}
	return put_cells(a, cells, sheet->ncolumns + a->count, csv);
}

static int
read_value(const PGresult *res, int row, struct buf *ret)
{
	const char *text = db_text(res, row, "value");

	buf_init(ret, 4 * (size_t)INPUT_BYTES_MAX);
	/* One that is too deep stays empty. */
	if (text != NULL &&
	    jtext_clean_saved(text, strlen(text), ret) == PO_ENOMEM)
		return PO_ENOMEM;
	return 0;
}

/* The columns of the sheet may have given the title another suffix. */
static bool
is_title_of(struct jtext key, const char *name)
{
	if (!jtext_starts(key, name))
		return false;

	SCOPED_TEXT char *text = json_text_dup(key);

	return fnmatch("_[0-9]*", text + strlen(name), 0) == 0;
}

/* The answer's members are the last ones of a line of answers.jsonl. */
static struct jtext
kept_member(const struct answers *a, struct jtext line, const char *name)
{
	struct jtext_iter	 it;
	struct jtext		 key, value, found = { NULL, 0 };
	size_t			 left = 0;

	for (jtext_iter_init(&it, line); jtext_iter_next(&it, &key, &value);)
		left++;
	for (jtext_iter_init(&it, line); jtext_iter_next(&it, &key, &value);) {
		if (left-- > a->count)
			continue;
		if (jtext_is(key, name))
			return value;
		if (found.at == NULL && is_title_of(key, name))
			found = value;
	}
	return found;
}

static int
read_kept(const struct answers *a, struct jtext line, struct buf *value)
{
	const struct prompt *p = &a->batch->prompt;
	const struct jtext whole = kept_member(a, line, "answer");

	buf_reset(value);
	if (p->nfields == 0)
		return buf_put(value, whole.at, whole.len);
	jout_object(value, NULL);
	for (size_t i = 0; i < p->nfields; i++)
		copy_value(value, p->fields[i],
		    kept_member(a, line, p->fields[i]));
	jout_end_object(value);
	return buf_status(value);
}

int
answers_read_cells(const struct batch *b, const struct slot *slot, char **line,
    size_t *cap, struct jtext *ret)
{
	if (fseeko(b->sheet.cells, slot->cells_at, SEEK_SET) != 0)
		return PO_EIO;

	const ssize_t len = getline(line, cap, b->sheet.cells);

	if (len <= 0)
		return PO_EIO;
	*ret = (struct jtext){ *line, (size_t)len - 1 };
	return 0;
}

int
answers_put_row(const struct answers *a, const struct slot *slot,
    const PGresult *res, int row, const char *kept, struct buf *csv,
    struct buf *jsonl)
{
	SCOPED_BUF struct buf value = {};
	SCOPED_BUF struct buf earlier = { .max = jsonl->max };
	SCOPED_LINE char *line = NULL;
	struct jtext embedding = {}, own = {};
	size_t cap = 0;
	int rc;

	if ((rc = read_value(res, row, &value)) != 0)
		return rc;
	if (kept != NULL) {
		if ((rc = jtext_clean_saved(kept, strlen(kept), &earlier)) != 0)
			return rc;
		if ((rc = read_kept(a, jtext_of(&earlier), &value)) != 0)
			return rc;
		if (buf_left(&value) == 0)
			embedding = kept_member(a, jtext_of(&earlier),
			    extras[0]);
	}
	if ((rc = answers_read_cells(a->batch, slot, &line, &cap, &own)) != 0)
		return rc;
	jout_object(jsonl, NULL);
	rc = put_lines(a, own, jtext_of(&value), embedding.at != NULL ||
	    db_text(res, row, "embedding") != NULL, csv, jsonl);
	if (rc != 0)
		return rc;
	if (embedding.at != NULL)
		copy_value(jsonl, a->titles[a->count], embedding);
	if ((rc = put_extras(a, res, row, jsonl)) != 0)
		return rc;
	jout_end_object(jsonl);
	buf_putc(jsonl, '\n');
	return buf_status(jsonl);
}

/* A later batch must not buy anything from an unusable row's file. */
const char *
answers_usable_files(const struct slot *slot, const char *names)
{
	return text_if(slot->task >= 0, names);
}

/* A name that a spreadsheet would evaluate must stay a valid path. */
void
answers_file_cell(const char *names, char ret[NAME_MAX + 3])
{
	const int len = (int)strcspn(names, "|\n");

	(void)snprintf(ret, NAME_MAX + 3, "%s%.*s", text_if(len > 0 &&
	    strchr("=+@ ", *names) != NULL, "./"), len, names);
}

static int
put_own_cells(const struct answers *a, const struct slot *slot,
    const char *file, struct buf *csv)
{
	const size_t count = a->batch->sheet.ncolumns;
	char *cells[ROW_FIELDS_MAX + 1] = {};
	SCOPED_LINE char *line = NULL;
	struct jtext_iter it;
	struct jtext own, v;
	size_t cap = 0;

	if (answers_read_cells(a->batch, slot, &line, &cap, &own) != 0)
		return PO_EIO;
	jtext_iter_init(&it, own);
	for (size_t n = 0; jtext_iter_next(&it, NULL, &v); n++)
		cells[n] = cell_text(v);
	cells[count] = mem_strdup(file);
	return put_cells(a, cells, count + 1, csv);
}

int
answers_add_file(const struct answers *a, const struct slot *slot,
    const char *names, struct buf *csv)
{
	char	 file[NAME_MAX + 3];

	answers_file_cell(answers_usable_files(slot, names), file);
	if (!a->has_text) {
		buf_reset(csv);
		return put_own_cells(a, slot, file, csv);
	}
	buf_truncate(csv, buf_left(csv) - strlen("\r\n"));
	return sheet_put_delimited(csv, (const char *[]){ NULL, file }, 2,
	    delimiter(a));
}

void
answers_note_inputs(struct batch *b, const struct row *r)
{
	size_t	 count = 0;

	if (b->limit == 0 || b->slots[b->nrows - 1].is_skipped)
		return;
	for (size_t n = 0; n < b->sheet.ncolumns; n++)
		count += b->sheet.is_input[n];
	for (size_t n = 0; n < b->sheet.ncolumns && count < SHOWN_INPUTS; n++) {
		const struct field	*f = fill_field(r, b->sheet.columns[n],
					    strlen(b->sheet.columns[n]));

		if (!b->sheet.is_input[n] && f != NULL &&
		    f->use != FIELD_UNUSED) {
			b->sheet.is_input[n] = true;
			count++;
		}
	}
}

static void
show_cell(const struct answers *a, struct jtext v, const char *otherwise,
    struct table *t)
{
	SCOPED_TEXT char *text = cell_text(v);
	SCOPED_TEXT char *brief = NULL;

	if (text != NULL || otherwise != NULL)
		brief = term_fit(text_or(text, otherwise), SHOWN_MAX,
		    a->batch->cli->has_utf8);
	table_cell(t, COLOUR_NONE, brief);
}

static void
show_inputs(const struct answers *a, const struct slot *slot, struct table *t)
{
	struct jtext_iter it;
	struct jtext own = { "[]", 2 }, v;
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;

	if (slot != NULL)
		(void)answers_read_cells(a->batch, slot, &line, &cap, &own);
	jtext_iter_init(&it, own);
	for (size_t n = 0; n < a->batch->sheet.ncolumns; n++) {
		if (!jtext_iter_next(&it, NULL, &v))
			v = (struct jtext){ NULL, 0 };
		if (a->batch->sheet.is_input[n])
			show_cell(a, v, NULL, t);
	}
}

static void
show_row(const struct answers *a, const PGresult *res, int row, struct table *t)
{
	const char *fault = db_text(res, row, "fault");
	const char *status = db_text(res, row, "status");
	const char *embedding = db_text(res, row, "embedding");
	SCOPED_BUF struct buf value = {};

	(void)read_value(res, row, &value);
	table_cell(t, COLOUR_BOLD, db_text(res, row, "name"));
	if (fault != NULL)
		table_cell(t, COLOUR_RED, fault);
	else
		table_cell(t, words_status_colour(status),
		    words_status(status));
	show_inputs(a, rows_find(a->batch, db_i64(res, row, "line", 0)), t);
	for (size_t i = 0; i < a->count && i < SHOWN_FIELDS; i++)
		show_cell(a, field_value(a, jtext_of(&value), i), embedding, t);
}

void
answers_show(const struct answers *a, const PGresult *res)
{
	struct table *t = table_new();
	char *titles[SHOWN_INPUTS];
	size_t count = 0;

	table_column(t, "ROW", COLUMN_SHRINK);
	table_column(t, "STATUS", 0);
	for (size_t n = 0; n < a->batch->sheet.ncolumns; n++)
		if (a->batch->sheet.is_input[n]) {
			titles[count] = term_clean(a->batch->sheet.columns[n]);
			table_column(t, titles[count++], COLUMN_SHRINK);
		}
	for (size_t i = 0; i < a->count && i < SHOWN_FIELDS; i++)
		table_column(t, a->titles[i], COLUMN_SHRINK);
	for (int i = 0; i < PQntuples(res); i++)
		show_row(a, res, i, t);
	(void)table_print(t, a->batch->cli, stdout);
	table_free(&t);
	while (count > 0)
		mem_free(titles[--count]);
}

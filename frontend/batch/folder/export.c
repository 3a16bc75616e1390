/*
 * export.c - answers.xlsx: the cells of answers.csv, each with its type.
 *
 * A workbook's cells and JSON values keep their types.  CSV has none, so there
 * a column is numeric only if all its cells are plain numbers.
 */
#include <sys/param.h>

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/num.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/xlsx/xlsx_write.h"

#define NAME	"answers.xlsx"
#define DIGITS	"0123456789"

enum {
	COLUMNS = ROW_FIELDS_MAX + ANSWERS_MAX + 1,
	WIDTH_MIN = 8, WIDTH_MAX = 60, MARGIN = 3,
	EXACT_DIGITS = 15,	/* that a spreadsheet keeps */
	CODE_DIGITS = 10,	/* from here on, a CSV's integer is a code */
	FORMAT_MAX = 256,
	DAYS_TO_1970 = 25569, FIRST_TRUE_DAY = 61
};

struct export {
	const struct answers	*answers;
	struct batch		*batch;
	struct xlsx_writer	*writer;	/* NULL: the first pass */
	FILE			*spool;
	FILE			*types;		/* see XLSX_TYPES; or NULL */
	size_t			 types_read;	/* lines */
	struct line {
		char	*text;
		size_t	 cap;
	}			 own, answer, type;
	struct buf		 text;		/* of the current cell */
	size_t			 widths[COLUMNS];
	bool			 is_text[COLUMNS];	/* in a CSV file */
	size_t			 cut, first_cut;	/* cells; a line */
};

static bool
has_leading_zero(const char *number)
{
	number += *number == '-';
	return number[0] == '0' && strspn(number, DIGITS) > 1;
}

/* Whether a CSV's cell shows the same as a number, which ret then has. */
static bool
read_plain(const struct export *e, const char *text, char ret[SHEET_NUMBER_MAX])
{
	char	*comma;

	if (strlcpy(ret, text, SHEET_NUMBER_MAX) > EXACT_DIGITS + 1 ||
	    (e->batch->sheet.has_semicolons && strchr(ret, '.') != NULL))
		return false;
	if (e->batch->sheet.has_semicolons &&
	    (comma = strchr(ret, ',')) != NULL)
		*comma = '.';
	return num_decimal_check(ret) == 0 && !has_leading_zero(ret) &&
	    (strchr(ret, '.') != NULL || strlen(ret) < CODE_DIGITS);
}

/* The format has the decimals that are written, and no exponent. */
static void
write_decimal(struct export *e, const char *number)
{
	const size_t	 decimals = strlen(number + strcspn(number, "."));
	char		 format[EXACT_DIGITS + 3] = "";

	if (decimals <= EXACT_DIGITS && strpbrk(number, "eE") == NULL)
		(void)snprintf(format, sizeof(format), "0%.*s", (int)decimals,
		    ".00000000000000");
	xlsx_write_number(e->writer, number, format);
}

/* Spreadsheets disagree about the days before March 1900. */
static bool
write_date(struct export *e, const char *text)
{
	struct tm	 tm = { .tm_sec = 0 };
	const bool	 has_time = strchr(text, ' ') != NULL;
	const char	*end = strptime(text, has_time ? "%F %T" : "%F", &tm);
	const double	 days = DAYS_TO_1970 + (double)timegm(&tm) / 86400;
	char		 number[32];

	if (end == NULL || *end != '\0' || days < FIRST_TRUE_DAY ||
	    strspn(text, DIGITS) != 4)
		return false;
	(void)snprintf(number, sizeof(number), "%.17g", days);
	xlsx_write_number(e->writer, number, has_time ? "yyyy-mm-dd hh:mm:ss" :
	    "yyyy-mm-dd");
	return true;
}

static int
digit_value(char hex)
{
	return hex <= '9' ? hex - '0' : hex - 'a' + 10;
}

/* type is the cell under XLSX_TYPES.  False: it is text, and not written. */
static bool
write_as_typed(struct export *e, const char *text, char *type)
{
	char	 format[FORMAT_MAX] = "", *hex;

	type += strspn(type, "\"" SHEET_MERGED);
	if (*type == 'b') {
		xlsx_write_bool(e->writer, *text == 'T');
		return true;
	}
	if (*type != 'n' || has_leading_zero(type + 1) ||
	    (hex = strchr(type, ' ')) == NULL)
		return *type == 'd' && write_date(e, text);
	*hex++ = '\0';
	for (size_t n = 0, len = strcspn(hex, "\"") / 2; n < len &&
	    len < FORMAT_MAX; n++)
		format[n] = (char)(digit_value(hex[2 * n]) << 4 |
		    digit_value(hex[2 * n + 1]));
	if (format[0] == '\0' || strcasecmp(format, "General") == 0)
		write_decimal(e, type + 1);
	else
		xlsx_write_number(e->writer, type + 1, format);
	return true;
}

/* A spreadsheet would round a long integer, such as an id. */
static bool
write_as_json(struct export *e, struct jtext v, const char *text)
{
	if (jtext_type(v) == JTEXT_BOOL)
		xlsx_write_bool(e->writer, *text == 't');
	else if (jtext_type(v) == JTEXT_NUMBER &&
	    strspn(text + (*text == '-'), DIGITS) <= EXACT_DIGITS &&
	    fnmatch("*[eE]*[0-9][0-9][0-9]", text, 0) != 0)
		write_decimal(e, text);
	else
		return false;
	return true;
}

static void
widen(struct export *e, size_t column, const char *text)
{
	if (e->widths[column] >= WIDTH_MAX)
		return;

	const size_t width = MAX(e->widths[column], term_width(text) + MARGIN);

	e->widths[column] = MIN(width, WIDTH_MAX);
}

/* False: it is text, and not written. */
static bool
write_value(struct export *e, struct jtext v, const char *text, char *type)
{
	if (type != NULL && *text != '\0')
		return write_as_typed(e, text, type);
	return write_as_json(e, v, text);
}

static bool
take_cell(struct export *e, size_t line, size_t column, struct jtext v,
    char *type)
{
	char number[SHEET_NUMBER_MAX];

	buf_reset(&e->text);
	if (jtext_type(v) > JTEXT_NULL && jtext_put_text(v, &e->text) != 0)
		return false;

	const char *text = buf_text(&e->text);
	const bool is_plain = !e->is_text[column] &&
	    read_plain(e, text, number);

	if (e->writer == NULL) {
		widen(e, column, text);
		e->is_text[column] |= !is_plain && *text != '\0';
	} else if (is_plain)
		write_decimal(e, number);
	else if (!write_value(e, v, text, type) &&
	    !xlsx_write_text(e->writer, text) && e->cut++ == 0)
		e->first_cut = line;
	return true;
}

/* NOLINTBEGIN(*unix.Malloc): export_workbook() frees getline()'s buffers. */

/* The files' names follow the row's answer in the spool. */
static bool
take_file(struct export *e, const struct slot *s, size_t column)
{
	char	 file[NAME_MAX + 3];

	if (getline(&e->answer.text, &e->answer.cap, e->spool) <= 0)
		return false;
	answers_file_cell(answers_usable_files(s, e->answer.text), file);
	if (e->writer == NULL)
		widen(e, column, file);
	else
		(void)xlsx_write_text(e->writer, file);
	return true;
}

static bool
take_row(struct export *e, const struct slot *s)
{
	const struct batch *b = e->batch;
	struct jtext_iter it;
	struct jtext own, v;
	char *types = NULL;
	size_t n = 0;

	for (; e->types != NULL && e->types_read < s->line; e->types_read++) {
		types = NULL;
		if (getline(&e->type.text, &e->type.cap, e->types) > 0)
			types = e->type.text;
	}
	if (answers_read_cells(b, s, &e->own.text, &e->own.cap, &own) != 0)
		return false;
	if (fseeko(e->spool, s->at + s->len[RESULTS_CSV] + s->len[ANSWERS_CSV],
	    SEEK_SET) != 0 ||
	    getline(&e->answer.text, &e->answer.cap, e->spool) <= 0)
		return false;

	const struct jtext answer =
	    { e->answer.text, s->len[ANSWERS_JSONL] - 1 };

	for (jtext_iter_init(&it, own); n < b->sheet.ncolumns; n++) {
		if (!jtext_iter_next(&it, NULL, &v))
			v = (struct jtext){};
		if (!take_cell(e, s->line, n, v, strsep(&types, ",")))
			return false;
	}
	for (size_t i = 0; e->answers->has_text && i < e->answers->count; i++) {
		v = jtext_child(answer, e->answers->titles[i]);
		if (!take_cell(e, s->line, n++, v, NULL))
			return false;
	}
	return !e->answers->has_files || take_file(e, s, n);
}

static bool
take_rows(struct export *e)
{
	const struct batch	*b = e->batch;

	for (size_t i = 0; i < b->nrows; i++)
		if (b->slots[i].len[ANSWERS_JSONL] > 0 &&
		    !take_row(e, &b->slots[i]))
			return false;
	return true;
}

/* The first pass finds the columns' widths and types, and the second writes. */
static bool
write_book(struct export *e, FILE *out)
{
	const struct batch *b = e->batch;
	size_t columns = 0;

	while (answers_title(e->answers, columns) != NULL)
		columns++;
	for (size_t n = 0; n < columns; n++) {
		e->widths[n] = WIDTH_MIN;
		widen(e, n, answers_title(e->answers, n));
		e->is_text[n] = !b->sheet.is_delimited ||
		    n >= b->sheet.ncolumns ||
		    fill_is_listed(b->sheet.text_columns, b->sheet.columns[n]);
	}
	if (!take_rows(e))
		return false;
	e->types = b->sheet.types;
	if (e->types != NULL && fseeko(e->types, 0, SEEK_SET) != 0)
		return false;
	if ((e->writer = xlsx_writer_new(e->widths, columns)) == NULL)
		return false;
	for (size_t n = 0; n < columns; n++)
		(void)xlsx_write_text(e->writer, answers_title(e->answers, n));
	return xlsx_writer_end(e->writer, take_rows(e) ? out : NULL) == 0;
}

static void
export_done(struct export *e)
{
	buf_done(&e->text);
	free(e->own.text);
	free(e->answer.text);
	free(e->type.text);
}

/* Once it has been written, it is kept up to date without the option. */
int
export_workbook(struct output *o, const struct answers *a, FILE *spool)
{
	struct batch *b = o->batch;
	SCOPED(export_done) struct export e = { .answers = a, .batch = b,
	    .spool = spool, .text.max = 4 * (size_t)INPUT_BYTES_MAX };

	if (b->sheet.workbook == NULL && !b->folder.wants_workbook &&
	    faccessat(o->dir, "." NAME ".stamp", F_OK, 0) != 0)
		return 0;

	SCOPED_FILE FILE *out = output_begin_listing(o);

	if (out == NULL || !write_book(&e, out))
		return output_fail(b);
	if (output_end_listing(o, scope_take_file(&out), NAME, true) != 0)
		return EXIT_CODE_FAILED;
	b->folder.has_workbook = true;
	if (e.cut > 0)
		cli_fail(b->cli, NULL, "warning: a cell holds %d characters, "
		    "so " NAME " has only the beginning of a text of line %zu "
		    "(%zu in all); answers.jsonl has the whole", XLSX_CELL_MAX,
		    e.first_cut, e.cut);
	return 0;
}

/* NOLINTEND(*unix.Malloc) */

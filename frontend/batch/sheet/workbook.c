/*
 * workbook.c - opens a batch's file, and says what a workbook does not show.
 */
#include <sys/stat.h>

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/advice/again.h"

FILE *
workbook_open_zip(const char *path)
{
	struct stat st;
	char head[4];

	if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
		return NULL;

	SCOPED_FILE FILE *file = fopen(path, "re");

	if (file == NULL || fread(head, 4, 1, file) != 1 ||
	    memcmp(head, "PK\3\4", 4) != 0)
		return NULL;
	return scope_take_file(&file);
}

static FILE *
convert(const struct batch *b, enum xlsx_reading reading, struct buf *sources,
    struct xlsx_report *report)
{
	SCOPED_FILE FILE *out = tmpfile();

	if (out == NULL) {
		cli_fail(b->cli, NULL, "temporary file: %s", strerror(errno));
		return NULL;
	}

	const int rc = xlsx_convert(fileno(b->sheet.workbook), b->sheet.name,
	    reading, out, sources, report);

	if (rc == 0)
		return scope_take_file(&out);

	SCOPED_TEXT char *why = term_clean(report->error);

	cli_fail(b->cli, rc == PO_ENOENT ? "name a sheet with --sheet" :
	    "save the sheet again, as .xlsx or CSV",
	    "%s: the workbook cannot be read: %s", b->path, why);
	return NULL;
}

static FILE *
read_types(const struct batch *b)
{
	struct xlsx_report	 report;

	return convert(b, XLSX_TYPES, NULL, &report);
}

static char *
quote_name(const char *name)
{
	SCOPED_TEXT char *clean = term_clean(name);

	return words_quote(clean);
}

/* Earlier releases bought the rows of the first sheet even if it was hidden. */
static bool
report_hidden_sheet(const struct batch *b, const struct xlsx_report *report)
{
	SCOPED_TEXT char *hidden = quote_name(report->hidden_sheet);
	SCOPED_TEXT char *shown = quote_name(report->sheet);

	if (b->folder.is_earlier)
		cli_fail(b->cli, NULL, "%s: an earlier release may have "
		    "misread the workbook and bought its hidden first sheet; "
		    "--sheet %s keeps those rows, and --sheet %s "
		    "--redo-misread buys the visible ones", b->path, hidden,
		    shown);
	else
		cli_fail(b->cli, NULL, "%s: the sheet %s is hidden, so %s is "
		    "read", b->path, hidden, shown);
	return !b->folder.is_earlier;
}

void
workbook_name_sheets(const struct batch *b)
{
	SCOPED_TEXT char *read = quote_name(b->sheet.report.sheet);
	SCOPED_TEXT char *all = term_clean(b->sheet.report.sheets);

	if (b->sheet.report.nsheets > 1)
		cli_fail(b->cli, NULL, "%s: the sheet %s was read; --sheet "
		    "chooses among %s", b->path, read, all);
}

static void
warn_of_formats(const struct batch *b, const struct xlsx_report *report)
{
	SCOPED_TEXT char *code = term_clean(report->unknown_code);

	cli_fail(b->cli, NULL, "%s: cell %s: warning: the number format %s "
	    "cannot be interpreted, so the bare number is read (%zu in all); "
	    "if that is wrong, choose another format", b->path,
	    report->unknown_list, code, report->unknown_formats);
}

static void
warn_of_pictures(const struct batch *b, const struct xlsx_report *report)
{
	const bool has_cell = report->picture_cell[0] != '\0';

	cli_fail(b->cli, NULL, "%s: %s%s%swarning: pictures in the workbook "
	    "are not read (%zu in all); to send them, save them as files, and "
	    "write their names in a column of --attach", b->path,
	    text_if(has_cell, "cell "), report->picture_cell,
	    text_if(has_cell, ": "), report->pictures);
}

/* The next batch reads the listing of the previous one, not its folder. */
static bool
refuse_folder(const struct batch *b)
{
	const size_t len = strlen(b->path);

	if (len == 0)
		return false;

	SCOPED_TEXT char *listing = mem_printf("%s%sanswers.csv", b->path,
	    text_if(b->path[len - 1] != '/', "/"));

	if (access(listing, F_OK) != 0)
		return false;
	cli_fail(b->cli, NULL, "%s is a directory\n  To use the rows and "
	    "results of the batch in it:", b->path);
	again_print(stderr, &(struct again){ .replaced = b->path, .by = listing,
	    .is_whole = true });
	return true;
}

FILE *
workbook_open(struct batch *b)
{
	struct xlsx_report *report = &b->sheet.report;

	if (refuse_folder(b))
		return NULL;
	if ((b->sheet.workbook = workbook_open_zip(b->path)) == NULL) {
		if (b->sheet.name != NULL) {
			cli_fail(b->cli, NULL, "%s: --sheet needs an .xlsx "
			    "workbook", b->path);
			return NULL;
		}
		return encoding_open(b);
	}
	buf_init(&b->sheet.sources, 2 * INPUT_BYTES_MAX);

	/* A member of an input needs the bare number. */
	const enum xlsx_reading reading = b->prompt.text != NULL ?
	    XLSX_WITH_UNITS : XLSX_VALUES;
	SCOPED_FILE FILE *out = convert(b, reading, &b->sheet.sources, report);

	if (out == NULL)
		return NULL;
	if (report->hidden_sheet[0] != '\0' && !report_hidden_sheet(b, report))
		return NULL;
	/* For answers.xlsx.  The file may be edited before that is written. */
	b->sheet.types = read_types(b);
	if (report->unknown_formats > 0)
		warn_of_formats(b, report);
	if (report->pictures > 0)
		warn_of_pictures(b, report);
	return scope_take_file(&out);
}

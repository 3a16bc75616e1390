/*
 * rows.c - reads and checks all rows of a batch before anything is bought.
 */
#include <ctype.h>
#include <errno.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/chained_cells.h"
#include "frontend/batch/sheet/inputs.h"
#include "frontend/batch/sheet/missing_files.h"
#include "frontend/batch/sheet/reader.h"
#include "frontend/lib/command/input.h"

bool
rows_are_json(const struct batch *b, FILE *file)
{
	int	 first;

	(void)fseek(file, 0, SEEK_SET);
	do {
		first = getc(file);
	} while (isspace(first));
	(void)fseek(file, 0, SEEK_SET);
	return b->sheet.workbook == NULL && (first == '{' || first == '[' ||
	    first == '`' || strcasestr(basename(b->path), ".json") != NULL);
}

static void
reader_done(struct reader *r)
{
	buf_done(&r->keyed);
	buf_done(&r->trimmed);
	buf_done(&r->sent);
	buf_done(&r->quoted);
	buf_done(&r->actor);
}

/* Runs the checks that need all rows, and says what to do about any errors. */
static int
finish(struct reader *r)
{
	struct batch *b = r->batch;

	buf_done(&b->sheet.sources);
	chain_end(b, &r->chain);
	missing_files_end(b);
	if (r->errors == 0)
		r->errors = takes_report_missing(b);
	r->errors += check_end(r->check, r->errors > 0);
	if (fflush(b->rows) != 0 || ferror(b->rows) ||
	    fflush(b->sheet.cells) != 0)
		(void)reader_complain(r, "temporary file: %s", strerror(errno));
	if (r->errors == 0 && b->nrows == 0)
		(void)reader_complain(r, "the file has no rows");
	if (b->nrows == 0 || r->row.lacks_column)
		workbook_name_sheets(b);
	if (r->errors == 0) {
		inputs_warn(b);
		missing_files_warn_unnamed(b);
		return 0;
	}
	if (r->is_explained)
		return EXIT_CODE_FAILED;
	cli_fail(b->cli,
	    text_or(r->advice, "correct the file and run the command again"),
	    "%snothing was bought", text_if(r->errors >= ERRORS_MAX,
	    "the remaining rows were not checked; "));
	missing_files_offer_ignore(b);
	missing_files_offer_text(b);
	return EXIT_CODE_FAILED;
}

int
rows_read(struct batch *b, int (*load_rules)(struct batch *, void *), void *arg)
{
	SCOPED(reader_done) struct reader r = {
		.batch = b,
		.keyed.max = INPUT_BYTES_MAX,
		.trimmed.max = INPUT_BYTES_MAX,
		.sent.max = INPUT_BYTES_MAX,
		.quoted.max = 16 * ROW_NAME_MAX,
		.actor.max = INPUT_BYTES_MAX,
	};
	SCOPED_FILE FILE *file = workbook_open(b);
	int rc;

	if (file == NULL || count_admit(&r.count, b, file) != 0)
		return EXIT_CODE_FAILED;
	if ((rc = chained_cells_begin(b, load_rules, arg)) != 0)
		return rc;
	if (rows_are_json(b, file) && request_file_is_gemini(b, file) &&
	    (rc = load_rules(b, arg)) != 0)
		return rc;
	if ((b->rows = tmpfile()) == NULL ||
	    (b->sheet.cells = tmpfile()) == NULL) {
		cli_fail(b->cli, NULL, "%s: %s", b->path, strerror(errno));
		return EXIT_CODE_FAILED;
	}
	jout_string(&r.actor, NULL, cli_who());
	r.check = check_new(b);
	buf_init(&b->request.filled, INPUT_BYTES_MAX);
	chain_begin(b, &r.chain);
	if (rows_are_json(b, file))
		json_rows_read(&r, scope_take_file(&file));
	else
		sheet_rows_read(&r, scope_take_file(&file));
	return finish(&r);
}

const char *
rows_describe_scope(const struct batch *b)
{
	if (b->sheet.nwanted == b->nrows)
		return "";
	if (text_is_same(b->sheet.hidden, "skip"))
		return " that is not skipped";
	return " within --limit";
}

static int
compare_line(const void *line, const void *slot)
{
	const int64_t	 d = *(const int64_t *)line -
			    ((const struct slot *)slot)->line;

	return (d > 0) - (d < 0);
}

struct slot *
rows_find(const struct batch *b, int64_t line)
{
	return bsearch(&line, b->slots, b->nrows, sizeof(*b->slots),
	    compare_line);
}

void
rows_done(struct batch *b)
{
	tdestroy(b->match.seen, mem_free);
	buf_done(&b->request.filled);
	buf_done(&b->sheet.sources);
	if (b->sheet.workbook != NULL)
		(void)fclose(b->sheet.workbook);
	if (b->rows != NULL)
		(void)fclose(b->rows);
	if (b->sheet.types != NULL)
		(void)fclose(b->sheet.types);
	if (b->sheet.cells != NULL)
		(void)fclose(b->sheet.cells);
	while (b->sheet.ncolumns > 0)
		mem_free(b->sheet.columns[--b->sheet.ncolumns]);
	for (size_t i = 0; i < b->nrows; i++) {
		mem_free(b->slots[i].remark);
		mem_free(b->slots[i].remedy);
	}
	mem_free(b->sheet.answer_titles);
	mem_free(b->slots);
	mem_free(b->terminal.first_input);
	mem_free(b->terminal.bare_input);
	mem_free(b->terminal.proposal);
}

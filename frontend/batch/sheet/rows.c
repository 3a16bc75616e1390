/*
 * rows.c - reads and checks all rows of a batch before anything is bought.
 */
#include <ctype.h>
#include <errno.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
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

int
rows_read(struct batch *b, int (*load_rules)(struct batch *, void *), void *arg)
{
	struct reader	 r = { .batch = b };
	const char	*who = cli_who();
	FILE		*file = workbook_open(b);
	int		 rc;

	if (file == NULL)
		return EXIT_CODE_FAILED;
	if (count_admit(&r.count, b, file) != 0) {
		(void)fclose(file);
		return EXIT_CODE_FAILED;
	}
	rc = chained_cells_begin(b, load_rules, arg);
	if (rc == 0 && rows_are_json(b, file) &&
	    request_file_is_gemini(b, file))
		rc = load_rules(b, arg);
	if (rc != 0) {
		(void)fclose(file);
		return rc;
	}
	buf_init(&r.actor, INPUT_BYTES_MAX);
	if ((b->rows = tmpfile()) == NULL ||
	    (b->sheet.cells = tmpfile()) == NULL ||
	    text_put_json(&r.actor, who, strlen(who)) != 0 ||
	    (r.check = check_new(b)) == NULL) {
		cli_fail(b->cli, NULL, "%s: %s", b->path, strerror(errno));
		buf_done(&r.actor);
		(void)fclose(file);
		return EXIT_CODE_FAILED;
	}
	buf_init(&b->request.filled, INPUT_BYTES_MAX);
	buf_init(&r.keyed, INPUT_BYTES_MAX);
	buf_init(&r.trimmed, INPUT_BYTES_MAX);
	buf_init(&r.sent, INPUT_BYTES_MAX);
	buf_init(&r.quoted, 16 * ROW_NAME_MAX);
	chain_begin(b, &r.chain);
	if (rows_are_json(b, file))
		json_rows_read(&r, file);
	else
		sheet_rows_read(&r, file);
	buf_done(&b->sheet.sources);
	chain_end(b, &r.chain);
	missing_files_end(b);
	if (r.errors == 0)
		r.errors = takes_report_missing(b);
	r.errors += check_end(r.check, r.errors > 0);
	if (fflush(b->rows) != 0 || ferror(b->rows) ||
	    fflush(b->sheet.cells) != 0)
		(void)reader_complain(&r, "temporary file: %s",
		    strerror(errno));
	if (r.errors == 0 && b->nrows == 0)
		(void)reader_complain(&r, "the file has no rows");
	if (b->nrows == 0)
		workbook_name_sheets(b);
	if (r.errors == 0) {
		inputs_warn(b);
		missing_files_warn_unnamed(b);
	} else if (!r.is_explained) {
		cli_fail(b->cli, r.advice != NULL ? r.advice :
		    "correct the file and run the command again",
		    "%snothing was bought", r.errors >= ERRORS_MAX ?
		    "the remaining rows were not checked; " : "");
		missing_files_offer_ignore(b);
		missing_files_offer_text(b);
	}
	buf_done(&r.keyed);
	buf_done(&r.trimmed);
	buf_done(&r.sent);
	buf_done(&r.quoted);
	buf_done(&r.actor);
	return r.errors == 0 ? 0 : EXIT_CODE_FAILED;
}

const char *
rows_describe_scope(const struct batch *b)
{
	if (b->sheet.nwanted == b->nrows)
		return "";
	return text_is_same(b->sheet.hidden, "skip") ? " that is not skipped" :
	    " within --limit";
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

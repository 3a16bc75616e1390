/*
 * former.c - finds the rows that an earlier release bought with misread cells.
 *
 * Their keys hash the wrong cells.  If the job has tasks of such a release, the
 * workbook is therefore read again as that release read it, and a row that then
 * differs also carries its former identity and input to payonce.batch_add().
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/batch/batch.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/sheet/sheet.h"
#include "common/text.h"

enum { READINGS = 2, LISTED_ROWS = 20 };

struct former {
	FILE		*spool;		/* one JSON object a line */
	off_t		(*at)[READINGS];	/* by row, plus 1; 0: none */
	struct row	 row;
	struct buf	 input, identity;
};

static bool
take_row(struct batch *b, int reading)
{
	struct former		*f = b->former;
	const struct slot	*s = rows_find(b, (int64_t)f->row.line);
	char			 name[ROW_NAME_MAX + 1] = "";
	struct jtext		 value;
	uint64_t		 hash;

	key_find_name(b, &f->row, "name");
	if (f->row.name != NULL && b->prompt.text == NULL)
		key_put_name(f->row.name->text, name);
	/* That release bought no row that it could not build. */
	if (s == NULL || key_build(b, &f->row, (struct jtext){ NULL, 0 }, NULL,
	    &f->input) != 0)
		return true;
	value = jtext_of(&f->input);
	hash = key_hash(b, value);
	if (key_print(hash, name) == s->print)
		return true;
	buf_reset(&f->identity);
	if ((name[0] != '\0' ? text_put_json(&f->identity, name, strlen(name)) :
	    key_put_number(b, hash, 1 + reading, &f->identity)) != 0)
		return false;
	if (b->has_steps)
		value = jtext_child(value, "steps");
	f->at[s - b->slots][reading] = ftello(f->spool) + 1;
	return fprintf(f->spool, "{\"identity\":%s,\"%s\":%.*s}\n",
	    buf_text(&f->identity), b->has_steps ? "steps" : "input",
	    (int)value.len, value.at) > 0;
}

static int
read_again(struct batch *b, int reading)
{
	struct row	*row = &b->former->row;
	FILE		*file = workbook_convert(b, reading == 0 ?
			    XLSX_FORMER_0_7 : XLSX_FORMER_0_8);
	struct sheet	 s;
	bool		 is_ok = true;
	int		 rc;

	if (file == NULL)
		return EXIT_CODE_FAILED;
	rc = rows_open_sheet(b, &s, file);
	*row = (struct row){ .count = s.ncolumns, .delimiter = ',',
	    .is_former = true };
	for (size_t i = 0; rc == 0 && i < s.ncolumns; i++)
		row->fields[i].name = s.columns[i];
	while (rc == 0 && is_ok && sheet_next(&s) == 1) {
		row->line = s.line;
		for (size_t i = 0; i < s.ncolumns; i++)
			row->fields[i].text = xlsx_former_cell(s.cells[i]);
		is_ok = take_row(b, reading);
	}
	sheet_close(&s);
	if (is_ok && rc != PO_ENOMEM && fflush(b->former->spool) == 0)
		return 0;
	cli_fail(b->cli, NULL, "%s: %s", b->path, strerror(errno));
	return EXIT_CODE_FAILED;
}

int
former_read(struct batch *b)
{
	const char	*job = b->job;
	struct former	*f;
	PGresult	*res;
	bool		 is_needed;
	int		 rc = 0;

	if (b->workbook == NULL || job[0] == '\0')
		return 0;
	if ((res = db_query(b->cli, "SELECT FROM payonce.generation_task t "
	    "LEFT JOIN payonce.batch_task b ON b.task_id = t.id WHERE "
	    "t.job_id = $1 AND b.row_format IS NULL AND t.dedupe_key IS NOT "
	    "NULL LIMIT 1", 1, &job)) == NULL)
		return EXIT_CODE_FAILED;
	is_needed = PQntuples(res) > 0;
	PQclear(res);
	if (!is_needed)
		return 0;
	if ((f = b->former = mem_alloc(sizeof(*f))) == NULL ||
	    (f->at = mem_array(b->nrows, sizeof(*f->at))) == NULL ||
	    (f->spool = tmpfile()) == NULL) {
		cli_fail(b->cli, NULL, "%s: %s", b->path, strerror(errno));
		return EXIT_CODE_FAILED;
	}
	buf_init(&f->input, INPUT_BYTES_MAX);
	buf_init(&f->identity, 8 * ROW_NAME_MAX);
	for (int i = 0; rc == 0 && i < READINGS; i++)
		rc = read_again(b, i);
	return rc;
}

int
former_put(const struct batch *b, size_t row, struct buf *out)
{
	const struct former	*f = b->former;
	char			*line = NULL;
	size_t			 cap = 0, count = 0;
	int			 rc = 0;

	for (int i = 0; f != NULL && rc == 0 && i < READINGS; i++) {
		if (f->at[row][i] == 0)
			continue;
		rc = fseeko(f->spool, f->at[row][i] - 1, SEEK_SET) != 0 ||
		    getline(&line, &cap, f->spool) <= 0 ? PO_EIO :
		    buf_printf(out, "%s%s", count++ == 0 ? "\"former\":[" : ",",
		    line);
	}
	free(line);
	return rc != 0 || count == 0 ? rc : buf_printf(out, "],%s",
	    b->redoes_misread ? "\"redo_misread\":true," : "");
}

int
former_find(struct batch *b, const char *const *params)
{
	PGresult	*res;
	struct slot	*s;

	if (b->former == NULL)
		return 0;
	res = db_query(b->cli, "SELECT r->>'line' AS line, r->>'name' AS name "
	    "FROM json_array_elements($2::json) r WHERE payonce.batch_misread("
	    "$1, r, $3, $4, true) IS NOT NULL", 4, params);
	for (int i = 0; i < PQntuples(res); i++) {
		if ((s = rows_find(b, db_i64(res, i, "line", 0))) == NULL)
			continue;
		s->is_misread = true;
		b->misread++;
	}
	PQclear(res);
	return res != NULL ? 0 : EXIT_CODE_FAILED;
}

void
former_report(const struct batch *b, FILE *out)
{
	char	 lines[LISTED_ROWS * 12] = "", *text;
	size_t	 listed = 0;

	for (size_t i = 0; i < b->nrows && listed < LISTED_ROWS; i++)
		if (b->slots[i].is_misread)
			(void)snprintf(lines + strlen(lines), sizeof(lines) -
			    strlen(lines), "%s%u", listed++ > 0 ? ", " : "",
			    b->slots[i].line);
	if (listed == 0 || (text = mem_printf("line %s%s: an earlier release "
	    "sent other values than the cells have (%zu in all, marked in "
	    "results.csv); --redo-misread buys these rows again", lines,
	    listed < b->misread ? " and more" : "", b->misread)) == NULL)
		return;
	term_wrap(b->cli, out, "misread ", "        ", text);
	mem_free(text);
}

void
former_done(struct batch *b)
{
	struct former	*f = b->former;

	if (f == NULL)
		return;
	if (f->spool != NULL)
		(void)fclose(f->spool);
	buf_done(&f->input);
	buf_done(&f->identity);
	mem_free(f->at);
	mem_free(f);
}

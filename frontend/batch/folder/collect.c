/*
 * collect.c - reads each row once it has ended, and writes the listings.
 *
 * A row's lines go to a spool file, from which a listing is put together in the
 * order of the sheet.  Only rows that are not final are polled.
 */
#include <sys/file.h>

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/mono.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/chained_cells.h"
#include "frontend/lib/sheet/sheet.h"
#include "sql/queries.h"

enum { POLL_ROWS = 1000, READ_ROWS = 200, SHOWN_ROWS = 50, WRITE_FACTOR = 4 };

#define JOB_ROWS							\
	"sum(payonce.row_digest(b.name, t.dedupe_key)) AS digest FROM "	\
	"payonce.batch_task b JOIN payonce.generation_task t ON "	\
	"t.id = b.task_id WHERE b.job_id = $1 AND b.line IS NOT NULL"

static const char *const	names[] = { "results.csv", "answers.csv",
				    "answers.jsonl" };

struct collector {
	struct batch	*batch;
	struct output	 output;
	struct answers	 answers;
	struct answer_index *kept;
	FILE		*spool;
	off_t		 spooled;
	struct buf	 lines[LISTINGS];
	struct buf	 array;		/* of line numbers */
	struct slot	*due[READ_ROWS];
	size_t		 ndue;
	bool		 is_dirty;	/* the listings lack a row */
	bool		 is_last;	/* each row is read for the last time */
	struct mono	 write_at;
};

static struct slot *
find_slot(const struct batch *b, const PGresult *res, int row)
{
	return rows_find(b, db_i64(res, row, "line", 0));
}

int
collect_begin(struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT b.line, " JOB_ROWS
	    " GROUP BY 1", 1, (const char *[]){ b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		struct slot *s = find_slot(b, res, i);

		if (s == NULL)
			continue;
		s->digest = db_i64(res, i, "digest", 0);
		s->is_member = true;
		b->job.members++;
	}
	return 0;
}

/* Two starts of one batch take turns in its directory. */
#define SCOPED_LOCK	SCOPED(unlock_folder)

static int
lock_folder(const struct collector *c)
{
	(void)flock(c->output.dir, LOCK_EX);
	return c->output.dir;
}

static void
unlock_folder(const int *dir)
{
	(void)flock(*dir, LOCK_UN);
}

static int
open_indexes(struct collector *c)
{
	SCOPED_LOCK const int lock = lock_folder(c);
	struct output *o = &c->output;

	if (answer_index_open(o, &c->kept) != 0)
		return EXIT_CODE_FAILED;
	if (!file_index_open(o, answer_index_hash(c->batch, "", 0),
	    &o->contents))
		return output_fail(c->batch);
	if (!answer_index_list_files(c->kept, o->contents))
		return output_fail(c->batch);
	return edits_follow_rows(o);
}

int
collect_open(struct batch *b, struct collector **ret)
{
	struct collector *c = *ret = mem_alloc(sizeof(*c));

	c->batch = b;
	c->write_at = mono_now();
	for (int i = 0; i < LISTINGS; i++)
		buf_init(&c->lines[i], 16 * (size_t)INPUT_BYTES_MAX);
	buf_init(&c->array, 16 * (size_t)POLL_ROWS);
	if (output_open(&c->output, b) != 0)
		return EXIT_CODE_FAILED;

	const int rc = open_indexes(c);

	output_print_moves(b);
	if (rc != 0)
		return rc;
	answers_init(&c->answers, b);
	if ((c->spool = tmpfile()) == NULL)
		return output_fail(b);

	SCOPED_LOCK const int lock = lock_folder(c);

	return chained_cells_mark(&c->answers);
}

void
collect_close(struct collector *c)
{
	if (c == NULL)
		return;
	for (int i = 0; i < LISTINGS; i++)
		buf_done(&c->lines[i]);
	buf_done(&c->array);
	answers_done(&c->answers);
	answer_index_close(c->kept);
	file_index_close(c->output.contents);
	output_close(&c->output);
	if (c->spool != NULL)
		(void)fclose(c->spool);
	mem_free(c);
}

static PGresult *
query_lines(struct collector *c, const char *sql, struct slot *const *slots,
    size_t count)
{
	struct batch *b = c->batch;
	const char *params[] = { b->job.id, NULL,
	    text_filled_or(buf_text(&b->request.rules), NULL) };

	buf_reset(&c->array);
	for (size_t i = 0; i < count; i++)
		buf_printf(&c->array, "%c%u%s", i == 0 ? '{' : ',',
		    slots[i]->line, text_if(i + 1 == count, "}"));
	if (buf_status(&c->array) != 0) {
		(void)output_fail(b);
		return NULL;
	}
	params[1] = buf_text(&c->array);
	/* A new batch has no statistics yet; each line must use the indexes. */
	(void)strlcpy(b->cli->settings, "enable_seqscan=off jit=off "
	    "enable_bitmapscan=off", sizeof(b->cli->settings));

	PGresult *res = db_query(b->cli, sql, sql == sql_batch_poll ? 2 : 3,
	    params);

	b->cli->settings[0] = '\0';
	return res;
}

static PGresult *
read_lines(struct collector *c)
{
	const size_t	 count = c->ndue;

	c->ndue = 0;
	return query_lines(c, "SELECT * FROM payonce.batch_read($1, $2, $3)",
	    c->due, count);
}

static int
put_result(struct collector *c, const struct slot *s, const PGresult *res,
    int i)
{
	const struct output *o = &c->output;
	const char *status = text_or(db_text(res, i, "fault"),
	    words_status(db_text(res, i, "status")));
	const char *error = db_text(res, i, "error");

	if (error == NULL && s->is_misread)
		error = "bought with misread cells; --redo-misread buys it "
		    "again";
	if (o->error[0] != '\0') {
		status = "not copied";
		error = o->error;
	} else if (o->is_purged) {
		status = "purged";
	}

	const char *cells[] = { db_text(res, i, "name"),
	    db_text(res, i, "line"), status, buf_text(&o->files),
	    db_text(res, i, "cost"), db_text(res, i, "currency"), error,
	    db_text(res, i, "task") };

	return sheet_put_row(&c->lines[RESULTS_CSV], cells, countof(cells));
}

static int
spool_row(struct collector *c, struct slot *s, const PGresult *res, int i,
    const char *kept)
{
	for (int n = 0; n < LISTINGS; n++)
		buf_reset(&c->lines[n]);
	if (put_result(c, s, res, i) != 0)
		return output_fail(c->batch);
	if (answers_put_row(&c->answers, s, res, i, kept,
	    &c->lines[ANSWERS_CSV], &c->lines[ANSWERS_JSONL]) != 0)
		return output_fail(c->batch);
	if (buf_printf(&c->lines[FILE_NAMES], "%s\n",
	    buf_text(&c->output.files)) != 0)
		return output_fail(c->batch);
	s->hash = answer_index_hash(c->batch,
	    buf_text(&c->lines[ANSWERS_JSONL]),
	    buf_left(&c->lines[ANSWERS_JSONL]));
	s->is_indexed = false;
	s->at = c->spooled;
	for (int n = 0; n < LISTINGS; n++) {
		s->len[n] = (uint32_t)buf_left(&c->lines[n]);
		c->spooled += s->len[n];
		if (fwrite(buf_head(&c->lines[n]), s->len[n], 1, c->spool) != 1)
			return output_fail(c->batch);
	}
	c->is_dirty = true;
	return 0;
}

/* A row counts as purged only if the directory has no copy of its result. */
static int
find_kept(struct collector *c, const PGresult *res, int i, char **ret_line)
{
	struct batch *b = c->batch;
	const char *name = db_text(res, i, "name");
	const int64_t task = db_i64(res, i, "task", 0);
	const size_t len = strlen(b->folder.purged_names);
	const int restored = file_index_restore(c->output.contents, task, name);

	if (restored < 0)
		return output_fail(b);
	if (answer_index_find(c->kept, task, ret_line) != 0)
		return EXIT_CODE_FAILED;
	if (restored > 0 || (*ret_line != NULL &&
	    !file_index_has_media(c->output.contents, task)))
		c->output.is_purged = false;
	else if (len + strlen(name) + 1 < sizeof(b->folder.purged_names))
		(void)snprintf(b->folder.purged_names + len,
		    sizeof(b->folder.purged_names) - len, "%s%s",
		    text_if(len > 0, ","), name);
	return 0;
}

static bool
has_media(const struct output *o)
{
	char	 first[NAME_MAX + 3];

	answers_file_cell(buf_text(&o->files), first);
	return attach_is_media_path(first) ||
	    fnmatch("*.@(opus|pcm)", first, FNM_EXTMATCH) == 0;
}

static int
take_row(struct collector *c, const PGresult *res, int i)
{
	struct batch *b = c->batch;
	struct slot *s = find_slot(b, res, i);
	const char *error = c->output.error;
	const char *fault = db_text(res, i, "fault");
	const bool is_unusable = fault != NULL;
	const int64_t task = db_i64(res, i, "task", 0);
	SCOPED_LINE char *kept = NULL;

	/* The line may be another file's by now; collect_finish() says so. */
	if (s == NULL || s->digest != db_i64(res, i, "digest", 0))
		return 0;
	if (output_save_row(&c->output, task, db_text(res, i, "name"),
	    db_text(res, i, "files")) != 0)
		return EXIT_CODE_FAILED;
	if (!c->output.is_purged && error[0] == '\0' &&
	    !file_index_note(c->output.contents, task))
		return output_fail(b);
	if (c->output.is_purged && find_kept(c, res, i, &kept) != 0)
		return EXIT_CODE_FAILED;
	if (error[0] != '\0' && c->is_last && b->folder.unsaved++ == 0)
		term_wrap(b->cli, stderr, "payonce batch: ", "  ", error);
	if (c->output.linked_task != 0 && c->is_last && b->folder.linked++ == 0)
		b->folder.linked_task = c->output.linked_task;
	s->is_final = error[0] == '\0' &&
	    strcmp(db_text(res, i, "status"), "SUCCEEDED") == 0;
	if (s->is_final && c->output.is_purged)
		b->folder.purged++;
	else if (s->is_final && is_unusable)
		b->folder.unusable++;
	else if (s->is_final)
		b->folder.succeeded++;
	if (is_unusable)
		s->task = -task;
	else if (kept != NULL || db_text(res, i, "value") != NULL ||
	    db_text(res, i, "embedding") != NULL)
		s->task = task;
	else
		s->task = 0;
	c->answers.has_text |= s->task != 0;
	c->answers.has_files |= has_media(&c->output) ||
	    db_bool(res, i, "has_no_picture");
	b->folder.has_truncated |= is_unusable &&
	    fill_is_listed("truncated", fault);
	return spool_row(c, s, res, i, kept);
}

static int
take_due(struct collector *c)
{
	if (c->ndue == 0)
		return 0;

	SCOPED_ROWS PGresult *res = read_lines(c);

	if (res == NULL)
		return EXIT_CODE_FAILED;

	SCOPED_LOCK const int lock = lock_folder(c);

	for (int i = 0; i < PQntuples(res); i++)
		if (take_row(c, res, i) != 0)
			return EXIT_CODE_FAILED;
	return 0;
}

static int
add_due(struct collector *c, struct slot *s)
{
	c->due[c->ndue++] = s;
	if (c->ndue < READ_ROWS)
		return 0;
	return take_due(c);
}

/* Reads a row's line from the spool into collector.lines. */
static bool
read_line(struct collector *c, const struct slot *s, enum listing n)
{
	struct buf	*line = &c->lines[n];
	off_t		 at = s->at;
	uint8_t		*room;

	for (enum listing i = 0; i < n; i++)
		at += s->len[i];
	buf_reset(line);
	if ((room = buf_reserve(line, s->len[n])) == NULL ||
	    fseeko(c->spool, at, SEEK_SET) != 0 ||
	    fread(room, s->len[n], 1, c->spool) != 1)
		return false;
	line->len += s->len[n];
	return true;
}

static bool
copy_line(struct collector *c, const struct slot *s, enum listing n, FILE *to)
{
	struct buf *line = &c->lines[n];

	if (!read_line(c, s, n))
		return false;
	if (n == ANSWERS_CSV && c->answers.has_files) {
		if (!read_line(c, s, FILE_NAMES))
			return false;
		if (answers_add_file(&c->answers, s,
		    buf_text(&c->lines[FILE_NAMES]), line) != 0)
			return false;
	}
	return fwrite(buf_head(line), buf_left(line), 1, to) == 1;
}

static int
write_listing(struct collector *c, enum listing n)
{
	const struct batch *b = c->batch;
	struct buf *header = &c->lines[n];
	SCOPED_FILE FILE *file = output_begin_listing(&c->output);

	if (file == NULL)
		return output_fail(b);
	buf_reset(header);
	if (n == RESULTS_CSV) {
		buf_puts(header, SHEET_BOM "name,line,status,file,cost,"
		    "currency,error,task\r\n");
	} else if (n == ANSWERS_CSV) {
		buf_puts(header, SHEET_BOM);
		if (answers_put_header(&c->answers, header) != 0)
			return output_fail(b);
	}
	if (fputs(buf_text(header), file) == EOF)
		return output_fail(b);
	for (const struct slot *s = b->slots; s < b->slots + b->nrows; s++)
		if (s->len[n] > 0 && !copy_line(c, s, n, file))
			return output_fail(b);
	if (fseeko(c->spool, c->spooled, SEEK_SET) != 0)
		return output_fail(b);
	return output_end_listing(&c->output, scope_take_file(&file), names[n],
	    n != RESULTS_CSV);
}

/* Long listings are rewritten less often. */
static int
write_answers(struct collector *c)
{
	const struct mono start = mono_now();

	if (!c->answers.has_text || !c->is_dirty)
		return 0;

	SCOPED_LOCK const int lock = lock_folder(c);

	if (answer_index_protect(c->kept) != 0)
		return EXIT_CODE_FAILED;
	if (write_listing(c, ANSWERS_CSV) != 0 ||
	    write_listing(c, ANSWERS_JSONL) != 0)
		return EXIT_CODE_FAILED;
	answer_index_note_written(c->kept);
	c->is_dirty = false;
	c->write_at = mono_add_ms(mono_now(),
	    WRITE_FACTOR * mono_diff_ms(mono_now(), start));
	return 0;
}

struct round {
	size_t	changed, busy;
	bool	is_queued;	/* all rows of the last chunk are */
};

static int
poll_chunk(struct collector *c, struct slot *const *slots, size_t count,
    struct round *r)
{
	SCOPED_ROWS PGresult *res =
	    query_lines(c, sql_batch_poll, slots, count);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	r->is_queued = true;
	for (int i = 0; i < PQntuples(res); i++) {
		const int64_t seen = db_i64(res, i, "seen", 0);

		r->is_queued &= db_bool(res, i, "is_queued");
		if (db_bool(res, i, "is_busy")) {
			r->busy++;
		} else if (slots[i]->seen != seen) {
			slots[i]->seen = seen;
			r->changed++;
			if (add_due(c, slots[i]) != 0)
				return EXIT_CODE_FAILED;
		}
	}
	return 0;
}

/* Rows mostly start in order, so a quick round ends where the queue begins. */
int
collect_rows(struct collector *c, bool is_thorough, bool *ret_is_idle)
{
	const struct batch *b = c->batch;
	struct slot *chunk[POLL_ROWS];
	struct round r = { .is_queued = false };
	size_t i = 0;

	while (i < b->nrows && (is_thorough || !r.is_queued)) {
		size_t n = 0;

		for (; i < b->nrows && n < POLL_ROWS; i++)
			if (b->slots[i].is_member && !b->slots[i].is_final)
				chunk[n++] = &b->slots[i];
		if (n > 0 && poll_chunk(c, chunk, n, &r) != 0)
			return EXIT_CODE_FAILED;
	}
	*ret_is_idle = r.changed > 0 && r.busy == 0;
	if (take_due(c) != 0)
		return EXIT_CODE_FAILED;
	if (r.busy > 0 && mono_diff_ms(mono_now(), c->write_at) < 0)
		return 0;
	return write_answers(c);
}

static int
check_rows(const struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT " JOB_ROWS, 1,
	    (const char *[]){ b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;

	int64_t digest = db_i64(res, 0, "digest", 0);

	for (size_t i = 0; i < b->nrows; i++)
		digest -= b->slots[i].digest;
	if (digest == 0)
		return 0;
	cli_fail(b->cli, "run this command again, which keeps what is paid "
	    "for; two files need an --out each, and a new --out buys every row "
	    "again", "job %s no longer has the rows of %s, so %s is "
	    "incomplete: another batch replaced some, or they were purged or "
	    "lost in a failover", b->job.id, b->path, b->out);
	return EXIT_CODE_FAILED;
}

static bool
show_take(struct collector *c, struct page *page, const PGresult *res, int i)
{
	const struct slot	*s = find_slot(c->batch, res, i);
	struct buf		*files = &c->lines[FILE_NAMES];

	if (!db_bool(res, i, "is_current")) {
		if (!take_files_save(&c->output, c->output.contents, res, i))
			return false;
		files = &c->output.files;
	} else if (read_line(c, s, FILE_NAMES))
		buf_truncate(files, buf_left(files) - 1);
	else
		return false;
	if (i == 0 || find_slot(c->batch, res, i - 1) != s)
		page_begin_row(page, s, res, i);
	page_put_take(page, res, i, buf_text(files));
	if (i + 1 == PQntuples(res) || find_slot(c->batch, res, i + 1) != s)
		page_end_row(page, res, i);
	return true;
}

static int
show_due(struct collector *c, struct page *page)
{
	SCOPED_ROWS PGresult *res =
	    query_lines(c, sql_batch_page, c->due, c->ndue);

	c->ndue = 0;
	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++)
		if (!show_take(c, page, res, i))
			return output_fail(c->batch);
	return 0;
}

/* Leaves only the current takes in the directory, and writes the page. */
static int
write_takes(struct collector *c)
{
	struct batch *b = c->batch;
	struct page *page;
	int rc = 0;

	file_index_set_aside_former(c->output.contents);
	if (page_begin(&c->output, &page) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; rc == 0 && i < b->nrows; i++) {
		if (b->slots[i].len[FILE_NAMES] > 0)
			c->due[c->ndue++] = &b->slots[i];
		if (c->ndue == READ_ROWS || (c->ndue > 0 && i + 1 == b->nrows))
			rc = show_due(c, page);
	}
	if (page_end(page, rc == 0) != 0)
		return EXIT_CODE_FAILED;
	if (!take_files_remove_copies(&c->output, c->output.contents))
		return output_fail(b);
	return 0;
}

/* After a failure it still writes what it can. */
static int
write_last_files(struct collector *c)
{
	SCOPED_LOCK const int lock = lock_folder(c);
	int rc = 0;

	if (c->answers.has_files && !c->answers.has_text &&
	    write_listing(c, ANSWERS_CSV) != 0)
		rc = EXIT_CODE_FAILED;
	else if (c->answers.has_text || c->answers.has_files)
		rc = export_workbook(&c->output, &c->answers, c->spool);
	output_set_aside_stale(&c->output);
	if (c->answers.has_files && write_takes(c) != 0)
		rc = EXIT_CODE_FAILED;
	if (write_listing(c, RESULTS_CSV) != 0)
		rc = EXIT_CODE_FAILED;
	return rc;
}

int
collect_finish(struct collector *c)
{
	struct batch *b = c->batch;

	c->is_last = true;
	for (struct slot *s = b->slots; s < b->slots + b->nrows; s++)
		if (s->is_member && !s->is_final && add_due(c, s) != 0)
			return EXIT_CODE_FAILED;
	if (take_due(c) != 0 || check_rows(b) != 0)
		return EXIT_CODE_FAILED;
	/* Without any result, only the API can tell. */
	c->answers.has_files |= b->folder.succeeded + b->folder.unusable +
	    b->folder.purged == 0 && prompt_expects_files(b);
	if (write_answers(c) != 0)
		return EXIT_CODE_FAILED;
	if (c->answers.has_files &&
	    (chain_mark(b, c->answers.file_title) != 0 || takes_number(b) != 0))
		return EXIT_CODE_FAILED;
	return write_last_files(c);
}

bool
collect_has_answers(const struct collector *c)
{
	return c->answers.has_text;
}

void
collect_show(struct collector *c)
{
	struct batch *b = c->batch;

	for (size_t i = 0; i < b->nrows && c->ndue < SHOWN_ROWS; i++)
		if (!b->slots[i].is_skipped)
			c->due[c->ndue++] = &b->slots[i];

	SCOPED_ROWS PGresult *res = read_lines(c);

	if (res != NULL)
		answers_show(&c->answers, res);
}

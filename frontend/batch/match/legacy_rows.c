/*
 * legacy_rows.c - finds the rows that an earlier release bought with misread
 * cells.
 *
 * Their keys hash the wrong cells.  If source.c has recognized such a row, it
 * names its former tasks to payonce.batch_add() by their print.  Releases
 * before 0.6 stored no sources, so their misread rows look like edited ones.
 * Without --redo-misread, such a batch only collects what it has ordered.
 */
#include <sys/param.h>

#include <errno.h>
#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/chained_cells.h"
#include "frontend/lib/advice/again.h"

enum { LISTED_ROWS = 20 };
enum { FORMAT_0_5 = 2, FORMAT_0_6 };	/* see ROW_FORMAT */
/* For key_count(). */
enum { OWN = 1, HIGHEST, MISREAD, FORMER };

/* A row as it was read then. */
struct legacy_rows {
	uint64_t	print;		/* 0: as it is read now */
	uint32_t	number;		/* 0: it is named */
};

static int
fail(const struct batch *b)
{
	cli_fail(b->cli, NULL, "%s: %s", b->path, strerror(errno));
	return EXIT_CODE_FAILED;
}

bool
legacy_rows_differ(const struct batch *b, size_t row)
{
	return b->match.former != NULL && b->match.former[row].print != 0;
}

static uint32_t
next_number(struct batch *b, uint64_t hash, int counter)
{
	size_t *own = key_count(b, hash, OWN);
	size_t *highest = key_count(b, hash, HIGHEST);
	size_t number;

	if (counter == OWN)
		number = *own = *highest + 1;
	else
		number = *own + ++*key_count(b, hash, counter);
	*highest = MAX(*highest, number);
	return (uint32_t)number;
}

static void
number_rows(struct batch *b, bool are_misread)
{
	for (size_t i = 0; i < b->nrows; i++) {
		struct slot *s = &b->slots[i];

		if (s->number > 0 && legacy_rows_differ(b, i) == are_misread)
			s->number = next_number(b, s->print, OWN);
	}
}

/*
 * Rows that were sent alike are interchangeable, but a corrected row must not
 * take the task of one that really had this content.  The rows that still have
 * it therefore come first, then those that had it, and then those that get it.
 */
static void
renumber(struct batch *b)
{
	number_rows(b, false);
	for (size_t i = 0; i < b->nrows; i++) {
		struct legacy_rows *f = &b->match.former[i];

		if (f->number > 0)
			f->number = next_number(b, f->print, FORMER);
	}
	number_rows(b, true);
}

/*
 * Those numbers hold only for a misread row and for its equals, then or now.
 * The first pass notes their requests, and the second finds the equals.
 */
static void
mark_numbered(struct batch *b)
{
	for (size_t n = 0; n < 2 * b->nrows; n++) {
		const size_t row = n % b->nrows;
		struct slot *s = &b->slots[row];
		const uint64_t prints[] = { s->print, s->trimmed_print,
		    s->bare_prints[0], s->bare_prints[1], s->former_print };

		for (size_t i = 0; i < countof(prints); i++) {
			size_t *count = key_count(b, prints[i], MISREAD);

			*count += prints[i] != 0 && legacy_rows_differ(b, row);
			s->has_former_number |= *count > 0;
		}
	}
}

int
legacy_rows_read(struct batch *b)
{
	if (b->job.id[0] == '\0')
		return 0;
	if (source_match(b) != 0 || chained_cells_match(b) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; i < b->nrows; i++) {
		if (b->slots[i].former_print == 0)
			continue;
		if (b->match.former == NULL)
			b->match.former =
			    mem_array(b->nrows, sizeof(*b->match.former));
		b->match.former[i] = (struct legacy_rows){
		    b->slots[i].former_print, b->slots[i].number > 0 };
	}
	if (b->match.former != NULL) {
		renumber(b);
		mark_numbered(b);
	}
	return 0;
}

void
legacy_rows_put(const struct batch *b, size_t row, struct buf *out)
{
	if (!legacy_rows_differ(b, row))
		return;
	jout_object(out, "former");
	jout_int(out, "number", b->match.former[row].number);
	jout_int(out, "print",
	    source_stored_print(b, b->match.former[row].print));
	jout_end_object(out);
	if (b->match.redoes_misread)
		jout_bool(out, "redo_misread", true);
}

/* The newest row_format whose release may have misread this file; 0: none. */
static int
doubtful_format(const struct batch *b)
{
	/* Up to 0.6, the strings in a list or an object kept their escapes. */
	if (b->sheet.has_escapes)
		return FORMAT_0_6;
	if (b->sheet.workbook != NULL || b->sheet.encoding != NULL)
		return FORMAT_0_5;
	return 0;
}

/* A row of the last start, and the row of the sheet that is in its place. */
struct place {
	int64_t		 line;
	int64_t		 digest;	/* of its task's input */
	struct slot	*slot;
	bool		 is_same;	/* they have the same request */
	int64_t		 origin;	/* line with the slot's name or tasks */
};

struct places {
	struct place	*all;
	size_t		 count, next;
	bool		 has_unknown;	/* a slot among them has no tasks */
	bool		 has_pushed_row; /* a slot beyond them has some */
};

/* NULL also if that place still has its own row. */
static const struct place *
find_vacated(const struct places *p, int64_t line)
{
	size_t	 low = 0, high = p->count;

	while (low < high) {
		const size_t	 middle = low + (high - low) / 2;

		if (p->all[middle].line == line)
			return p->all[middle].is_same ? NULL : &p->all[middle];
		if (p->all[middle].line < line)
			low = middle + 1;
		else
			high = middle;
	}
	return NULL;
}

static int
compare_chunk(struct batch *b, const char *const *params, void *arg)
{
	struct places *p = arg;
	SCOPED_ROWS PGresult *res = db_query(b->cli,
	    "SELECT * FROM payonce.batch_origins($1, $2, $3, $4)", 4, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		const int64_t origin = db_i64(res, i, "origin", 0);
		const bool is_known = db_bool(res, i, "is_known");
		struct place *at = &p->all[p->next];

		/* The last element has no slot. */
		if (at->slot == NULL ||
		    at->slot->line != db_i64(res, i, "line", 0)) {
			p->has_pushed_row |= find_vacated(p, origin) != NULL;
			continue;
		}
		p->next++;
		p->has_unknown |= !is_known;
		at->is_same = (is_known && origin == at->line) ||
		    at->digest == db_i64(res, i, "digest", 0);
		at->origin = origin == at->line ? 0 : origin;
	}
	return 0;
}

/* Release 0.4 also counted the lines within a cell; then the order decides. */
static int
read_places(struct batch *b, struct places *p)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT b.line, "
	    "min(hashtextextended(t.input::text, 0)) AS digest FROM "
	    "payonce.batch_task b JOIN payonce.generation_task t ON t.id = "
	    "b.task_id WHERE b.job_id = $1 AND b.line IS NOT NULL GROUP BY 1 "
	    "ORDER BY 1", 1, (const char *[]){ b->job.id });
	bool has_all_lines = true;

	if (res == NULL)
		return EXIT_CODE_FAILED;
	p->count = (size_t)PQntuples(res);
	p->all = mem_array(p->count + 1, sizeof(*p->all));
	for (int i = 0; i < PQntuples(res); i++) {
		p->all[i].line = db_i64(res, i, "line", 0);
		p->all[i].digest = db_i64(res, i, "digest", 0);
		p->all[i].slot = rows_find(b, p->all[i].line);
		has_all_lines &= p->all[i].slot != NULL;
	}
	for (size_t i = 0; !has_all_lines && i < p->count; i++)
		p->all[i].slot = i < b->nrows ? &b->slots[i] : NULL;
	return chunks_send(b, compare_chunk, p);
}

/*
 * A row may by chance have the values that were sent for a misread one.  So
 * single rows with another place's tasks count only if more has changed.
 */
static bool
have_moved(const struct batch *b, const struct places *p)
{
	size_t	 same = 0, strays = 0;

	if (p->count > b->nrows || p->has_pushed_row)
		return true;
	for (const struct place *at = p->all; at < p->all + p->count; at++) {
		const struct place	*from = find_vacated(p, at->origin);

		same += at->is_same;
		if (at->is_same || from == NULL)
			continue;
		if (find_vacated(p, from->origin) != NULL)
			return true;
		strays++;
	}
	return strays > same || (strays > 0 && p->count < b->nrows);
}

static int
refuse_moved(const struct batch *b)
{
	SCOPED_TEXT char *command = summary_command(b);

	cli_fail(b->cli, NULL, "%s: rows were moved or deleted since the last "
	    "start, so it is not known\n  which results are theirs. With the "
	    "rows in their former order, this command\n  collects them.\n"
	    "  To read them without the file:\n    %s list --job %s --answers",
	    b->path, text_or(command, "payonce"), b->job.id);
	return legacy_rows_refuse(b);
}

/* Only its place ties a misread row to its result. */
static int
keep_places(struct batch *b, const struct places *p)
{
	if (have_moved(b, p))
		return refuse_moved(b);
	for (const struct place *at = p->all; at < p->all + p->count; at++) {
		if (buf_printf(&b->match.kept_lines, "%s%u",
		    text_if(at > p->all, ","), at->slot->line) != 0)
			return fail(b);
		if (!at->is_same && !at->slot->is_misread) {
			at->slot->is_misread = true;
			b->match.misread++;
		}
	}
	return 0;
}

int
legacy_rows_oldest_format(struct batch *b, int64_t *ret)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT "
	    "min(coalesce(row_format, 1)) AS format FROM payonce.batch_task "
	    "WHERE job_id = $1", 1, (const char *[]){ b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	*ret = db_i64(res, 0, "format", ROW_FORMAT);
	return 0;
}

static void
places_done(struct places *p)
{
	mem_free(p->all);
}

int
legacy_rows_admit(struct batch *b, bool would_buy)
{
	SCOPED(places_done) struct places places = {};
	int64_t oldest;

	/* The rows of those releases belong to the batch's first server. */
	if (b->job.id[0] == '\0' || b->match.redoes_misread ||
	    b->match.salt != 0 || doubtful_format(b) == 0)
		return 0;
	if (legacy_rows_oldest_format(b, &oldest) != 0)
		return EXIT_CODE_FAILED;
	if (oldest > doubtful_format(b))
		return 0;

	const int rc = read_places(b, &places);

	/* Beyond --limit, a misread row would only lose its result. */
	b->match.only_collects = would_buy || places.has_unknown;
	if (rc != 0 || !b->match.only_collects)
		return rc;
	return keep_places(b, &places);
}

int
legacy_rows_refuse(const struct batch *b)
{
	(void)fflush(stdout);
	cli_fail(b->cli, NULL, "nothing was bought: a release before 0.7 began "
	    "this batch, and rows\n  that it has misread cannot be told from "
	    "edited or new ones.\n  To buy the rows whose present cells have "
	    "no result:");
	again_print(stderr, &(struct again){ .option = "--redo-misread",
	    .is_whole = true, .may_ask = true });
	return EXIT_CODE_FAILED;
}

int
legacy_rows_find(struct batch *b, const char *const *params)
{
	if (b->match.former == NULL)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT r->>'line' AS "
	    "line, r->>'name' AS name FROM json_array_elements($2::json) r "
	    "WHERE payonce.batch_misread($1, r, $3, $4, true) IS NOT NULL", 4,
	    params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	for (int i = 0; i < PQntuples(res); i++) {
		struct slot *s = rows_find(b, db_i64(res, i, "line", 0));

		if (s == NULL)
			continue;
		b->match.misread++;
		s->is_misread = true;
	}
	return 0;
}

void
legacy_rows_report(const struct batch *b, FILE *out)
{
	SCOPED_BUF struct buf lines = { .max = LISTED_ROWS * 12 };
	size_t listed = 0;

	for (size_t i = 0; i < b->nrows && listed < LISTED_ROWS; i++)
		if (b->slots[i].is_misread)
			buf_printf(&lines, "%s%u", text_if(listed++ > 0, ", "),
			    b->slots[i].line);
	if (listed == 0)
		return;

	SCOPED_TEXT char *text = mem_printf("line %s%s: an earlier release "
	    "sent other values than the cells have (%zu in all, marked in "
	    "results.csv); --redo-misread buys these rows again",
	    buf_text(&lines), text_if(listed < b->match.misread, " and more"),
	    b->match.misread);

	term_wrap(b->cli, out, "misread ", "        ", text);
}

void
legacy_rows_done(struct batch *b)
{
	mem_free(b->match.former);
	b->match.former = NULL;
}

/*
 * chained_cells.c - the cells of a sheet that lies in another batch's folder.
 *
 * They lose the apostrophe that guards them against spreadsheets.  Those that a
 * model has written must not name attachments, so each folder lists its columns
 * of answers, including the ones that it has inherited.
 */
#include "frontend/batch/sheet/chained_cells.h"

#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/instance/site/site.h"
#include "sql/queries.h"

#define TITLES		".payonce-columns"	/* each between newlines */
#define ANY_TITLE	"\n*\n"			/* they are not known */

enum { TITLES_MAX = 1 << 20, COUNTER = -2 };	/* see key_count() */

int
chained_cells_mark(const struct answers *a)
{
	const struct batch *b = a->batch;
	SCOPED_BUF struct buf list = { .max = TITLES_MAX };

	buf_puts(&list, text_or_empty(b->sheet.answer_titles));
	for (size_t i = 0; i < a->count; i++)
		buf_printf(&list, "\n%s\n", a->titles[i]);

	SCOPED_TEXT char *former =
	    directory_read_in(b->out, TITLES, TITLES_MAX);

	if (buf_status(&list) != 0)
		return output_fail(b);
	if (text_is_same(former, buf_text(&list)))
		return 0;
	if (fd_replace_file(b->out, TITLES, buf_text(&list)) != 0)
		return output_fail(b);
	return 0;
}

/* Releases before 0.14 wrote no list, but the database may have the schema. */
static int
query_titles(struct batch *b, const char *key)
{
	SCOPED_ROWS PGresult *res =
	    db_query(b->cli, sql_batch_answer_titles, 1, &key);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	b->sheet.answer_titles =
	    mem_strdup(text_or(db_text(res, 0, "titles"), ANY_TITLE));
	return 0;
}

int
chained_cells_begin(struct batch *b, int (*open_db)(struct batch *, void *),
    void *arg)
{
	const char *dir = b->request.attachments.roots[0];

	if (dir[0] == '\0')
		return 0;

	SCOPED_TEXT char *key =
	    directory_read_in(dir, BATCH_MARKER, sizeof(b->job.key));

	if (key == NULL)
		return 0;
	b->sheet.answer_titles = directory_read_in(dir, TITLES, TITLES_MAX);
	if (b->sheet.answer_titles != NULL)
		return 0;

	const int rc = open_db(b, arg);

	if (rc != 0)
		return rc;
	return query_titles(b, key);
}

static bool
is_listed(const char *titles, const char *title)
{
	const size_t	 len = strlen(title);

	for (const char *at = titles; (at = strchr(at, '\n')) != NULL; at++)
		if (strncasecmp(at + 1, title, len) == 0 && at[len + 1] == '\n')
			return len > 0;
	return false;
}

static enum field_author
find_author(const struct batch *b, const struct chain *c, const char *title)
{
	const char	*titles = b->sheet.answer_titles;

	if (c->title != NULL && strcmp(title, c->title) == 0)
		return AUTHOR_USER;
	/* A title may have a guard too. */
	if (is_listed(titles, title + (title[0] == '\'')))
		return AUTHOR_MODEL;
	return strstr(titles, ANY_TITLE) != NULL ? AUTHOR_UNKNOWN : AUTHOR_USER;
}

/* The files that only this reading names are no attachments of the batch. */
static uint64_t
print_as_written(struct batch *b, struct row *r)
{
	const struct attachments own = b->request.attachments;
	char name[ROW_NAME_MAX + 1] = "";
	SCOPED_BUF struct buf input = { .max = INPUT_BYTES_MAX };
	uint64_t print = 0;

	b->request.attachments.by_path = b->request.attachments.list = NULL;
	key_find_name(b, r, "name");
	if (r->name != NULL && b->prompt.text == NULL)
		key_put_name(r->name->text, name);
	if (key_build(b, r, (struct jtext){ NULL, 0 }, NULL, &input) == 0)
		print = key_fingerprint(key_hash(b, jtext_of(&input)), name);
	attach_done(&b->request.attachments);
	b->request.attachments = own;
	return print;
}

static bool
has_guard(const struct batch *b, const struct row *r, const struct field *f)
{
	return b->sheet.is_delimited && sheet_has_guard(f->text, r->delimiter);
}

uint64_t
chained_cells_read(struct batch *b, const struct chain *c, struct row *r)
{
	bool		 may_differ = false;
	uint64_t	 print;

	if (b->sheet.answer_titles == NULL)
		return 0;
	for (struct field *f = r->fields; f < r->fields + r->count; f++) {
		f->author = AUTHOR_USER;
		f->had_guard = has_guard(b, r, f);
		may_differ |= f->had_guard;
		if (find_author(b, c, f->name) != AUTHOR_USER)
			may_differ |= strpbrk(f->text, ".$") != NULL;
	}
	print = may_differ ? print_as_written(b, r) : 0;
	for (struct field *f = r->fields; f < r->fields + r->count; f++) {
		f->author = find_author(b, c, f->name);
		f->text += f->had_guard;
	}
	return print;
}

/* The first batch's sheet is usually here, or beside its folder. */
static char *
find_directory(const struct batch *b, const char *name)
{
	if (b->request.attachments.roots[1][0] != '\0' || name[0] == '/')
		return NULL;
	if (access(name, R_OK) == 0)
		return mem_strdup(".");

	SCOPED_TEXT char *path =
	    mem_printf("%s/../%s", b->request.attachments.roots[0], name);

	if (access(path, R_OK) != 0)
		return NULL;
	path[strlen(path) - strlen(name)] = '\0';
	return scope_take(&path);
}

void
chained_cells_detach(struct batch *b, struct row *r, struct slot *s)
{
	char	*dir = NULL;

	for (struct field *f = r->fields; f < r->fields + r->count; f++) {
		if (!f->had_guard)
			continue;
		if (f->use != FIELD_ATTACHED)
			f->text--;
		else if (dir == NULL)
			dir = find_directory(b, f->text + (f->text[0] == '@'));
		f->author = AUTHOR_MODEL;
	}
	doubts_note(s, DOUBT_CHAINED, mem_printf("%s; paths are relative to "
	    "the sheet or to --files", r->error), dir);
}

/* The elements of an array in SQL; nothing if no row has such a print. */
static void
list_prints(const struct batch *b, struct buf *out)
{
	for (const struct slot *s = b->slots; s < b->slots + b->nrows; s++)
		if (s->guarded_print != 0 && s->guarded_print != s->print)
			buf_printf(out, "%c%lld",
			    buf_left(out) == 0 ? '{' : ',', (long long)
			    source_stored_print(b, s->guarded_print));
	if (buf_left(out) > 0)
		buf_putc(out, '}');
}

static void
take_prints(struct batch *b, const PGresult *res)
{
	for (int i = 0; i < PQntuples(res); i++) {
		const uint64_t stored = (uint64_t)db_i64(res, i, "print", 0);
		const uint64_t print = (uint64_t)source_stored_print(b, stored);

		*key_count(b, print, COUNTER) = 1;
	}
	for (struct slot *s = b->slots; s < b->slots + b->nrows; s++)
		if (*key_count(b, s->guarded_print, COUNTER) > 0 &&
		    s->guarded_print != s->print)
			s->former_print = s->guarded_print;
}

int
chained_cells_match(struct batch *b)
{
	SCOPED_BUF struct buf prints = { .max = 4 * INPUT_BYTES_MAX };

	list_prints(b, &prints);
	if (buf_status(&prints) != 0)
		return output_fail(b);
	if (buf_left(&prints) == 0)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, sql_batch_former_prints, 2,
	    (const char *[]){ b->job.id, buf_text(&prints) });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	take_prints(b, res);
	return 0;
}

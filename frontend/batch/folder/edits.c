/*
 * edits.c - a result file that the user has edited stays with its row.
 *
 * Before a start saves anything, each edited file gets its row's present name,
 * or goes to replaced/ if the row has another result now.  Rows may exchange
 * their names, so such files first wait in a hidden directory.  The index
 * records each step, and the next start completes an interrupted move.
 *
 * If the row has only been left out of the sheet, its edit is shelved in
 * replaced/, and comes back when the row returns with the same result.
 */
#include <sys/stat.h>

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/folder/renames.h"

#define WAITING		".moving"

struct mover {
	struct output	*output;
	PGresult	*rows;		/* the current tasks, with names */
	struct buf	 tasks;		/* of the index */
	struct buf	 files;		/* of a new record */
	struct buf	 renames;
	bool		 was_interrupted;
};

static bool
exists(const struct output *o, const char *path)
{
	struct stat	 st;

	return fstatat(o->dir, path, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool
has_changed(const struct output *o, const char *name, const char *digest)
{
	char		 present[SHA256_TEXT];
	struct stat	 st;

	return fstatat(o->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    S_ISREG(st.st_mode) && st.st_size > 0 &&
	    output_digest(o, name, present) &&
	    memcmp(present, digest, DIGEST_LEN) != 0;
}

bool
edits_has_changed(const struct output *o, int64_t task, const char *name)
{
	const struct record	*e = file_index_find(o->contents, task);
	const char		*at, *digest;
	char			 own[NAME_MAX + 1];

	if (e == NULL || e->placement != PLACEMENT_CURRENT)
		return false;
	for (at = e->files; (digest = file_index_next_file(&at, own)) != NULL;)
		if (strcmp(own, name) == 0)
			return has_changed(o, name, digest);
	return false;
}

static void
name_waiting(int64_t task, const char *name, char ret[PLACE_MAX])
{
	(void)snprintf(ret, PLACE_MAX, WAITING "/%lld%s", (long long)task,
	    file_index_suffix(name));
}

static bool
is_named_after(const struct record *e, const char *row)
{
	const char	*at = e->files;
	char		 name[NAME_MAX + 1];

	return row != NULL && file_index_next_file(&at, name) != NULL &&
	    strncmp(name, row, strlen(row)) == 0 &&
	    strcmp(name + strlen(row), file_index_suffix(name)) == 0;
}

static bool
list_rename(struct mover *m, const struct record *e, const char *row)
{
	struct rename	 r = { .task = e->task, .row = row };
	const char	*at = e->files;

	if (e->placement != PLACEMENT_CURRENT || is_named_after(e, row) ||
	    m->was_interrupted || file_index_next_file(&at, r.old_row) == NULL)
		return true;
	r.old_row[strlen(r.old_row) - strlen(file_index_suffix(r.old_row))] =
	    '\0';
	return buf_put(&m->renames, &r, sizeof(r)) == 0;
}

/* A task gives up names that are no longer its row's. */
static bool
leave(struct mover *m, const struct record *e, const char *row)
{
	const struct output *o = m->output;
	const bool stays = is_named_after(e, row);
	const char *at = e->files, *digest;
	char name[NAME_MAX + 1], path[PLACE_MAX];
	bool is_waiting = false;

	if (e->placement != PLACEMENT_CURRENT || (stays && !m->was_interrupted))
		return true;
	while ((digest = file_index_next_file(&at, name)) != NULL) {
		name_waiting(e->task, name, path);
		if (!exists(o, path) && has_changed(o, name, digest)) {
			(void)mkdirat(o->dir, WAITING, 0777);
			if (!output_rename(o, name, path))
				return false;
		}
		is_waiting |= exists(o, path);
	}
	if (stays && !is_waiting)
		return true;
	return file_index_put(o->contents, e->task, e->files,
	    is_waiting ? PLACEMENT_MOVING : PLACEMENT_FORMER);
}

/* After a purge, the edited file may be all that is left of that take. */
static bool
retire(struct mover *m, const struct record *e)
{
	const struct output *o = m->output;
	const char *at = e->files, *digest;
	char name[NAME_MAX + 1], path[PLACE_MAX];
	char edited[SHA256_TEXT];

	while ((digest = file_index_next_file(&at, name)) != NULL) {
		name_waiting(e->task, name, path);
		if (output_digest(o, path, edited))
			digest = edited;
		if (buf_printf(&m->files, "%.*s%s%s", DIGEST_LEN, digest, name,
		    text_if(*at != '\0', "|")) != 0)
			return false;
		if (exists(o, path) &&
		    !output_displace(o, path, name, DISPLACED_EDIT))
			return false;
	}
	if (!file_index_put(o->contents, -e->task, buf_text(&m->files),
	    PLACEMENT_SHELVED))
		return false;
	return file_index_put(o->contents, e->task, e->files, PLACEMENT_FORMER);
}

/* The user may have moved it back, or removed others with lower numbers. */
static bool
find_shelved(const struct output *o, const char *row, const char *name,
    const char *digest, char ret[PLACE_MAX])
{
	(void)snprintf(ret, PLACE_MAX, "%s%s", row, file_index_suffix(name));
	for (int n = 1, gaps = 0; gaps < GAPS_MAX; n++) {
		if (file_index_matches(o, ret, digest))
			return true;
		gaps += !exists(o, ret);
		(void)snprintf(ret, PLACE_MAX, REPLACED "edited-%d-%s", n,
		    name);
	}
	return false;
}

/* The shelved edits of a row that has returned join the waiting files. */
static bool
unshelve(struct mover *m, const struct record *e, const char *row)
{
	const struct output *o = m->output;
	const struct record *edit = file_index_find(o->contents, -e->task);
	const char *digest;
	char name[NAME_MAX + 1];
	char from[PLACE_MAX], to[PLACE_MAX];

	if (row == NULL || edit == NULL || edit->placement != PLACEMENT_SHELVED)
		return true;
	(void)mkdirat(o->dir, WAITING, 0777);
	for (const char *at = edit->files;
	    (digest = file_index_next_file(&at, name)) != NULL;) {
		name_waiting(e->task, name, to);
		if (!exists(o, to) && find_shelved(o, row, name, digest,
		    from) && !output_rename(o, from, to))
			return false;
	}
	if (!file_index_put(o->contents, e->task, e->files, PLACEMENT_MOVING))
		return false;
	return file_index_put(o->contents, edit->task, edit->files,
	    PLACEMENT_FORMER);
}

/* An edit no longer waits once its row has another take or request. */
static bool
end_shelving(struct mover *m, const struct record *e, const char *row)
{
	const struct output *o = m->output;
	const struct record *edit = file_index_find(o->contents, -e->task);
	char task[24];

	if (row != NULL || edit == NULL || edit->placement != PLACEMENT_SHELVED)
		return true;
	(void)snprintf(task, sizeof(task), "%lld", (long long)e->task);

	SCOPED_ROWS PGresult *res = db_query(o->batch->cli, "SELECT FROM "
	    "payonce.batch_task e JOIN payonce.batch_task c ON c.row_id = "
	    "e.row_id AND (c.task_id = e.row_id OR (c.row_id = e.row_id AND "
	    "c.row_id <> c.task_id)) WHERE e.task_id = $1 AND c.line IS NOT "
	    "NULL", 1, (const char *[]){ task });

	if (res == NULL)
		return false;
	if (PQntuples(res) == 0)
		return true;
	return file_index_put(o->contents, edit->task, edit->files,
	    PLACEMENT_FORMER);
}

/* The new names are vacated before the index gives them to the task. */
static bool
arrive(struct mover *m, const struct record *e, const char *row)
{
	const struct output	*o = m->output;
	const int64_t		 task = e->task;
	const char		*at = e->files;
	char			 name[NAME_MAX + 1], path[PLACE_MAX];

	if (e->placement != PLACEMENT_MOVING)
		return true;
	buf_reset(&m->files);
	if (row == NULL)
		return retire(m, e);
	while (file_index_next_file(&at, name) != NULL) {
		(void)snprintf(path, sizeof(path), "%s%s", row,
		    file_index_suffix(name));
		if (!output_set_aside(o, path))
			return false;
	}
	if (!file_index_rename(o->contents, e, row) ||
	    !file_index_sync(o->contents))
		return false;
	at = file_index_find(o->contents, task)->files;
	while (file_index_next_file(&at, name) != NULL) {
		name_waiting(task, name, path);
		if (exists(o, path) && !output_rename(o, path, name))
			return false;
	}
	return true;
}

static void
list_task(const void *record, void *arg)
{
	const struct record *e = record;
	struct mover *m = arg;

	buf_put(&m->tasks, &e->task, sizeof(e->task));
}

/* The records and the rows are both in the order of their tasks. */
static bool
apply(struct mover *m,
    bool (*step)(struct mover *, const struct record *, const char *row))
{
	const struct file_index	*c = m->output->contents;
	const int64_t		*tasks = (const void *)m->tasks.data;
	int			 n = 0;

	for (size_t i = 0; i < buf_left(&m->tasks) / sizeof(*tasks); i++) {
		const char	*row = NULL;
		int64_t		 task;

		for (; n < PQntuples(m->rows) &&
		    (task = db_i64(m->rows, n, "task_id", 0)) <= tasks[i]; n++)
			if (task == tasks[i])
				row = basename(db_text(m->rows, n, "name"));
		if (!step(m, file_index_find(c, tasks[i]), row))
			return false;
	}
	return file_index_sync(c);
}

static bool
move_files(struct mover *m)
{
	file_index_walk(m->output->contents, list_task, m);
	if (buf_status(&m->tasks) != 0 || !apply(m, list_rename))
		return false;
	if (!renames_accept(m->output, (void *)m->renames.data,
	    buf_left(&m->renames) / sizeof(struct rename)))
		return false;
	return apply(m, leave) && apply(m, unshelve) && apply(m, arrive) &&
	    apply(m, end_shelving);
}

static void
mover_done(struct mover *m)
{
	buf_done(&m->files);
	buf_done(&m->tasks);
	buf_done(&m->renames);
	PQclear(m->rows);
}

int
edits_follow_rows(struct output *o)
{
	struct batch *b = o->batch;
	SCOPED(mover_done) struct mover m = {
		.output = o,
		.was_interrupted = exists(o, WAITING),
		.files.max = 4 * INPUT_BYTES_MAX,
		.tasks.max = SIZE_MAX / 4,
		.renames.max = SIZE_MAX / 4,
	};
	int rc = 0;

	if (!file_index_had_index(o->contents))
		return 0;
	/* A row of steps is indexed under its last task. */
	if ((m.rows = db_query(b->cli, "SELECT max(task_id) AS task_id, "
	    "min(name) AS name FROM payonce.batch_task WHERE job_id = $1 AND "
	    "line IS NOT NULL GROUP BY line ORDER BY 1", 1,
	    (const char *[]){ b->job.id })) == NULL)
		return EXIT_CODE_FAILED;
	if (!move_files(&m))
		rc = output_fail(b);
	(void)unlinkat(o->dir, WAITING, AT_REMOVEDIR);
	return rc;
}

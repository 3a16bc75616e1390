/*
 * answer_index.c - knows which task each line of an earlier answers.jsonl came
 * from.
 *
 * After a purge, the output directory has the only copy of an answer.  An index
 * maps the hash of each line that was ever listed to its task, so it survives
 * edits and interruptions, and holds no content itself.
 */
#include <sys/stat.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/sheet/sheet.h"

#define INDEX		".answers.index"
#define LISTING		"answers.jsonl"
#define FNV_PRIME	UINT64_C(0x100000001b3)

/* Copying a directory gives its files the same time, in any order. */
enum { COPY_S = 2 };

struct listed {
	int64_t		hash;
	int64_t		task;	/* as in struct slot */
};

/* What the directory has of one task. */
struct copy {
	int64_t	 task;
	off_t	 at;		/* of its line in kept.lines; -1: none */
};

struct answer_index {
	struct output	*output;
	struct buf	 index;		/* of struct listed, sorted */
	off_t		 loaded;	/* bytes of the index file */
	struct stat	 written;	/* the listing as we left it */
	FILE		*lines;		/* NULL: not searched yet */
	void		*copies;	/* tsearch(3) */
};

int64_t
answer_index_hash(const struct batch *b, const char *line, size_t len)
{
	uint64_t	 h = 1;

	/* Task numbers of another batch may be from another database. */
	for (const char *s = b->job.key; *s != '\0'; s++)
		h = (h ^ (unsigned char)*s) * FNV_PRIME;
	while (len > 0 && (line[len - 1] == '\n' || line[len - 1] == '\r'))
		len--;
	for (size_t i = 0; i < len; i++)
		h = (h ^ (unsigned char)line[i]) * FNV_PRIME;
	return (int64_t)(h >> 1);
}

static int
compare_entries(const void *a, const void *b)
{
	const int64_t	 x = ((const struct listed *)a)->hash;
	const int64_t	 y = ((const struct listed *)b)->hash;

	return (x > y) - (x < y);
}

static int
compare_tasks(const void *a, const void *b)
{
	const int64_t	 x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

/* Reads what has been appended since the last call, also by another run. */
static bool
load_index(struct answer_index *k)
{
	SCOPED_FILE FILE *file =
	    output_open_file(k->output->dir, INDEX, O_RDONLY);
	char line[64];
	struct listed e;

	if (file == NULL)
		return errno == ENOENT;
	if (fseeko(file, k->loaded, SEEK_SET) != 0)
		return false;
	while (fgets(line, sizeof(line), file) != NULL) {
		char *rest = line, *hash = strsep(&rest, " ");
		char *task = strsep(&rest, ".");

		/* An interrupted write leaves a line without its period. */
		if (rest != NULL &&
		    num_parse_i64(hash, 0, INT64_MAX, &e.hash) == 0 &&
		    num_parse_i64(task, -INT64_MAX, INT64_MAX, &e.task) == 0)
			buf_put(&k->index, &e, sizeof(e));
	}
	k->loaded = ftello(file);
	if (buf_left(&k->index) > 0)
		qsort(k->index.data, buf_left(&k->index) / sizeof(e), sizeof(e),
		    compare_entries);
	return fclose(scope_take_file(&file)) == 0 &&
	    buf_status(&k->index) == 0;
}

/* Identical lines have several entries; returns their number. */
static size_t
find_entries(const struct answer_index *k, int64_t hash,
    const struct listed **ret)
{
	const struct listed	*all = (const void *)k->index.data;
	const size_t		 count = buf_left(&k->index) / sizeof(*all);
	size_t			 low = 0, high = count;

	while (low < high) {
		const size_t	 middle = low + (high - low) / 2;

		if (all[middle].hash < hash)
			low = middle + 1;
		else
			high = middle;
	}
	while (high < count && all[high].hash == hash)
		high++;
	if (high == low)
		return 0;
	*ret = &all[low];
	return high - low;
}

static void
put_entry(FILE *to, int64_t hash, int64_t task)
{
	(void)fprintf(to, "%lld %lld.\n", (long long)hash, (long long)task);
}

static bool
append(struct answer_index *k, const char *text, size_t len)
{
	if (len == 0)
		return true;

	SCOPED_FILE FILE *file = output_open_file(k->output->dir, INDEX,
	    O_WRONLY | O_APPEND | O_CREAT);

	if (file == NULL)
		return false;
	if (putc('\n', file) == EOF || fwrite(text, len, 1, file) != 1)
		return false;
	if (fflush(file) != 0 || fsync(fileno(file)) != 0)
		return false;
	return fclose(scope_take_file(&file)) == 0;
}

enum { NAME, LINE, STATUS, FILES, COST, CURRENCY, ERROR, TASK, RESULT_COLUMNS };

static bool
open_results(const struct answer_index *k, struct sheet *s)
{
	char	 path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/results.csv",
	    k->output->batch->out);
	return sheet_open(s, path, (const char *[]){ "task", NULL }) == 0 &&
	    s->ncolumns == RESULT_COLUMNS;
}

static int64_t
listed_task(const struct sheet *s)
{
	int64_t task;

	if (num_parse_i64(s->cells[TASK], 1, INT64_MAX, &task) != 0)
		return 0;
	if (fill_is_listed("succeeded", s->cells[STATUS]))
		return task;
	if (fill_is_listed("truncated,refused,invalid,empty", s->cells[STATUS]))
		return -task;
	return 0;
}

/*
 * Earlier releases wrote no index.  If their last run ended, it wrote
 * results.csv last, with the rows of answers.jsonl in the same order.
 */
static bool
index_earlier(struct answer_index *k, FILE *listing)
{
	const struct batch *b = k->output->batch;
	struct stat answers, results;
	SCOPED(sheet_close) struct sheet s = {};
	SCOPED_LINE char *line = NULL;
	SCOPED_LINE char *text = NULL;
	size_t cap = 0, size = 0;

	if (!b->folder.is_resumed || fstat(fileno(listing), &answers) != 0 ||
	    fstatat(k->output->dir, "results.csv", &results, 0) != 0 ||
	    answers.st_mtime > results.st_mtime + COPY_S)
		return true;

	SCOPED_FILE FILE *to = open_memstream(&text, &size);

	if (to == NULL)
		return false;
	if (!open_results(k, &s))
		return true;
	for (ssize_t len; (len = getline(&line, &cap, listing)) > 0;) {
		if (sheet_next(&s) != 1)
			return true;
		put_entry(to, answer_index_hash(b, line, (size_t)len),
		    listed_task(&s));
	}
	if (sheet_next(&s) != 0)
		return true;
	return fflush(to) == 0 && append(k, text, size);
}

/* Earlier releases listed a task's files only in results.csv. */
bool
answer_index_list_files(const struct answer_index *k,
    struct file_index *contents)
{
	SCOPED(sheet_close) struct sheet s = {};

	if (!open_results(k, &s) || !k->output->batch->folder.is_resumed)
		return true;
	while (sheet_next(&s) == 1) {
		const char *files = s.cells[FILES];

		if (listed_task(&s) <= 0 || files[0] == '\0')
			continue;
		/* A cell that a spreadsheet would evaluate has a guard. */
		if (files[0] == '\'' && strchr("=+-@", files[1]) != NULL)
			files++;
		if (!file_index_inherit(contents, listed_task(&s), files))
			return false;
	}
	return true;
}

int
answer_index_open(struct output *o, struct answer_index **ret)
{
	struct answer_index *k = *ret = mem_alloc(sizeof(*k));

	k->output = o;
	buf_init(&k->index, SIZE_MAX / 4);
	if (faccessat(o->dir, INDEX, F_OK, 0) != 0) {
		SCOPED_FILE FILE *listing =
		    output_open_file(o->dir, LISTING, O_RDONLY);

		if (listing != NULL && !index_earlier(k, listing))
			return output_fail(o->batch);
	}
	if (!load_index(k))
		return output_fail(o->batch);
	return 0;
}

void
answer_index_close(struct answer_index *k)
{
	if (k == NULL)
		return;
	if (k->lines != NULL)
		(void)fclose(k->lines);
	tdestroy(k->copies, mem_free);
	buf_done(&k->index);
	mem_free(k);
}

static bool
index_slots(struct answer_index *k)
{
	const struct batch *b = k->output->batch;
	const struct listed *e = NULL;
	SCOPED_LINE char *text = NULL;
	size_t size = 0, n;
	SCOPED_FILE FILE *to = open_memstream(&text, &size);

	if (to == NULL)
		return false;
	for (size_t i = 0; i < b->nrows; i++) {
		struct slot *s = &b->slots[i];

		if (s->len[ANSWERS_JSONL] == 0 || s->is_indexed)
			continue;
		s->is_indexed = true;
		for (n = find_entries(k, s->hash, &e); n > 0 &&
		    e[n - 1].task != s->task; n--)
			continue;
		if (n == 0)
			put_entry(to, s->hash, s->task);
	}
	return fflush(to) == 0 && append(k, text, size);
}

static bool
has_task(const int64_t *tasks, size_t count, int64_t task)
{
	return bsearch(&task, tasks, count, sizeof(task), compare_tasks) !=
	    NULL;
}

/* Whether the new listing has every answer and response of the present one. */
static bool
is_covered(const struct answer_index *k, FILE *listing)
{
	const struct batch *b = k->output->batch;
	int64_t *tasks = mem_array(b->nrows, sizeof(*tasks));
	const struct listed *e = NULL;
	SCOPED_LINE char *line = NULL;
	size_t cap = 0, n = 1;
	ssize_t len;

	for (size_t i = 0; i < b->nrows; i++)
		tasks[i] = b->slots[i].task;
	qsort(tasks, b->nrows, sizeof(*tasks), compare_tasks);
	while (n > 0 && (len = getline(&line, &cap, listing)) > 0)
		for (n = find_entries(k,
		    answer_index_hash(b, line, (size_t)len), &e); n > 0 &&
		    e->task != 0 && !has_task(tasks, b->nrows, e->task) &&
		    !has_task(tasks, b->nrows, llabs(e->task)); n--)
			e++;
	mem_free(tasks);
	return n > 0 && feof(listing);
}

static bool
is_as_written(const struct answer_index *k, FILE *listing)
{
	struct stat	 st;

	return fstat(fileno(listing), &st) == 0 &&
	    st.st_ino == k->written.st_ino &&
	    st.st_size == k->written.st_size &&
	    st.st_mtim.tv_sec == k->written.st_mtim.tv_sec &&
	    st.st_mtim.tv_nsec == k->written.st_mtim.tv_nsec;
}

/* Whether answers.jsonl can be replaced without losing an answer. */
static bool
is_replaceable(struct answer_index *k)
{
	SCOPED_FILE FILE *listing =
	    output_open_file(k->output->dir, LISTING, O_RDONLY);

	if (listing == NULL)
		return false;
	if (is_as_written(k, listing))
		return true;
	return load_index(k) && is_covered(k, listing);
}

int
answer_index_protect(struct answer_index *k)
{
	const struct output *o = k->output;

	if (!is_replaceable(k) && !(output_set_aside(o, "answers.csv") &&
	    output_set_aside(o, LISTING)))
		return output_fail(o->batch);
	if (!index_slots(k))
		return output_fail(o->batch);
	return 0;
}

void
answer_index_note_written(struct answer_index *k)
{
	(void)fstatat(k->output->dir, LISTING, &k->written, 0);
}

static struct copy *
add_copy(struct answer_index *k, int64_t task)
{
	struct copy *c = mem_alloc(sizeof(*c));

	*c = (struct copy){ .task = task, .at = -1 };

	struct copy **node = tsearch(c, &k->copies, compare_tasks);

	if (node == NULL || *node != c)
		mem_free(c);
	return node != NULL ? *node : NULL;
}

static bool
search_listing(struct answer_index *k, int dir, const char *name)
{
	SCOPED_FILE FILE *file = output_open_file(dir, name, O_RDONLY);
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;

	if (file == NULL)
		return true;
	for (ssize_t len; (len = getline(&line, &cap, file)) > 0;) {
		const off_t at = ftello(k->lines);
		const int64_t hash =
		    answer_index_hash(k->output->batch, line, (size_t)len);
		const struct listed *e = NULL;
		bool is_new = false;

		/* The first of identical lines serves all their tasks. */
		for (size_t n = find_entries(k, hash, &e); n > 0; n--, e++) {
			if (e->task <= 0)
				continue;

			struct copy *c = add_copy(k, e->task);

			if (c == NULL)
				return false;
			if (c->at == -1) {
				c->at = at;
				is_new = true;
			}
		}
		if (is_new)
			(void)fprintf(k->lines, "%.*s\n",
			    (int)strcspn(line, "\n"), line);
	}
	return true;
}

static bool
search(struct answer_index *k)
{
	char path[PATH_MAX];

	if ((k->lines = tmpfile()) == NULL)
		return false;
	if (!search_listing(k, k->output->dir, LISTING))
		return false;
	(void)snprintf(path, sizeof(path), "%s/replaced",
	    k->output->batch->out);

	SCOPED(output_close_dir) DIR *dir = opendir(path);

	for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
		if (fnmatch("*-" LISTING, e->d_name, 0) == 0 &&
		    !search_listing(k, dirfd(dir), e->d_name))
			return false;
	return true;
}

int
answer_index_find(struct answer_index *k, int64_t task, char **ret_line)
{
	size_t cap = 0;

	*ret_line = NULL;
	if (k->lines == NULL && !search(k))
		return output_fail(k->output->batch);

	struct copy **node = tfind(&task, &k->copies, compare_tasks);

	if (node == NULL || (*node)->at == -1)
		return 0;
	if (fseeko(k->lines, (*node)->at, SEEK_SET) != 0 ||
	    getline(ret_line, &cap, k->lines) <= 0)
		return output_fail(k->output->batch);
	return 0;
}

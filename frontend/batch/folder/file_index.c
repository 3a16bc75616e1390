/*
 * file_index.c - the index of a directory's files, which finds them by content.
 *
 * After a purge the output directory has the only copy of a file, and its name
 * may be a row's number, which changes when a row is inserted.  So an index has
 * a line with the digests and names of each task's files:
 *
 *	BATCH TASK DIGESTname.png|DIGESTname~2.png/PLACEMENT
 *
 * A task's last line counts.  One that ends with "?/" was taken from the
 * results.csv of an earlier release, and is replaced if the task has its files.
 * A negated task has the files as they were edited, once they are in replaced/.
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

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/folder/file_index.h"
#include "frontend/batch/folder/tree.h"

#define INDEX		".files.index"

/* A file that was in the directory when it was searched. */
struct found {
	char	 digest[SHA256_TEXT];
	ino_t	 inode;
	bool	 is_indexed;	/* some task has that digest */
	char	 path[PLACE_MAX];
};

struct file_index {
	struct output	*output;
	int64_t		 batch;
	int		 fd;		/* of the index, once it is written */
	bool		 had_index, is_searched;
	bool		 has_last_line;	/* it is this batch's */
	void		*records;	/* tsearch(3), by task */
	void		*names, *digests;		/* of all lines */
	void		*by_digest, *by_path;	/* both own a struct found */
};

static int
compare_tasks(const void *a, const void *b)
{
	const int64_t	 x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

static int
compare_digests(const void *a, const void *b)
{
	return memcmp(a, b, DIGEST_LEN);
}

static int
compare_paths(const void *a, const void *b)
{
	return strcmp(((const struct found *)a)->path,
	    ((const struct found *)b)->path);
}

static void *
find(const void *key, void *const *tree, comparison_fn_t compare)
{
	void *const	*node = tfind(key, tree, compare);

	return node != NULL ? *node : NULL;
}

static bool
set_record(struct file_index *c, int64_t task, const char *files, size_t len,
    bool is_inherited, enum placement placement)
{
	struct record *e = mem_alloc(sizeof(*e) + len + 1), **node;

	e->task = task;
	e->placement = placement;
	e->is_inherited = is_inherited;
	memcpy(e->files, files, len);
	if ((node = tsearch(e, &c->records, compare_tasks)) == NULL) {
		mem_free(e);
		return false;
	}
	if (*node != e)
		mem_free(*node);
	*node = e;
	return true;
}

const struct record *
file_index_find(const struct file_index *c, int64_t task)
{
	return find(&task, &c->records, compare_tasks);
}

void
file_index_walk(const struct file_index *c, void (*visit)(const void *, void *),
    void *arg)
{
	tree_walk(c->records, visit, arg);
}

const char *
file_index_suffix(const char *name)
{
	const char *suffix = strchr(name, '~');

	if (suffix != NULL)
		return suffix;
	return text_or_empty(strrchr(name, '.'));
}

const char *
file_index_next_file(const char **at, char ret_name[NAME_MAX + 1])
{
	const char	*digest = *at;
	const size_t	 len = strcspn(digest, "|");

	if (len <= DIGEST_LEN || memchr(digest, '/', len) != NULL)
		return NULL;
	(void)snprintf(ret_name, NAME_MAX + 1, "%.*s", (int)len - DIGEST_LEN,
	    digest + DIGEST_LEN);
	*at = strchrnul(digest, '|');
	if (**at == '|')
		(*at)++;
	return digest;
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

static bool
add_text(void **tree, const char *text, int len)
{
	char *copy = mem_printf("%.*s", len, text);
	char **node = tsearch(copy, tree, compare_names);

	if (node == NULL || *node != copy)
		mem_free(copy);
	return node != NULL;
}

static bool
note_files(struct file_index *c, const char *at, bool has_names)
{
	char		 name[NAME_MAX + 1];
	const char	*digest;

	while ((digest = file_index_next_file(&at, name)) != NULL)
		if (!add_text(&c->digests, digest, DIGEST_LEN) ||
		    (has_names && !add_text(&c->names, name, NAME_MAX)))
			return false;
	return true;
}

static void
forget_placement(const void *item, void *arg)
{
	const struct file_index	*c = arg;
	struct record		*e = find(item, &c->records, compare_tasks);

	if (e != NULL && e->placement == PLACEMENT_CURRENT)
		e->placement = PLACEMENT_FORMER;
}

/*
 * An interrupted write leaves a line without its slash.  Another batch in this
 * directory may have replaced any file.
 */
static bool
load_line(struct file_index *c, char *line)
{
	const char *key = strsep(&line, " "), *number = strsep(&line, " ");
	int64_t batch, task;

	if (line == NULL)
		return true;

	char *end = strchr(line, '/');

	if (end == NULL || end == line ||
	    num_parse_i64(key, 0, INT64_MAX, &batch) != 0 ||
	    num_parse_i64(number, -INT64_MAX, INT64_MAX, &task) != 0)
		return true;

	const bool is_inherited = end[-1] == '?';
	enum placement placement = PLACEMENT_UNKNOWN;

	if (strchr("+><-", end[1]) != NULL)
		placement = (enum placement)end[1];
	*(is_inherited ? end - 1 : end) = '\0';
	if (batch != c->batch && c->has_last_line)
		tree_walk(c->records, forget_placement, c);
	c->has_last_line = batch == c->batch;
	if (task >= 0 && !note_files(c, line, c->has_last_line))
		return false;
	if (!c->has_last_line)
		return true;
	return set_record(c, task, line, strlen(line), is_inherited, placement);
}

bool
file_index_open(struct output *o, int64_t batch, struct file_index **ret)
{
	struct file_index *c = *ret = mem_alloc(sizeof(*c));
	SCOPED_FILE FILE *file = output_open_file(o->dir, INDEX, O_RDONLY);
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;

	*c = (struct file_index){ .output = o, .batch = batch, .fd = -1 };
	if (file == NULL)
		return errno == ENOENT;
	c->had_index = true;
	while (getline(&line, &cap, file) > 0)
		if (!load_line(c, line))
			return false;
	return fclose(scope_take_file(&file)) == 0;
}

bool
file_index_sync(const struct file_index *c)
{
	return c->fd == -1 || fsync(c->fd) == 0;
}

void
file_index_close(struct file_index *c)
{
	if (c == NULL)
		return;
	(void)file_index_sync(c);
	fd_close(&c->fd);
	tdestroy(c->records, mem_free);
	tdestroy(c->names, mem_free);
	tdestroy(c->digests, mem_free);
	tdestroy(c->by_digest, mem_free);
	tdestroy(c->by_path, mem_free);
	mem_free(c);
}

bool
file_index_has_media(const struct file_index *c, int64_t task)
{
	const struct record	*e = file_index_find(c, task);
	const char		*at = e != NULL ? e->files : "";
	char			 name[NAME_MAX + 1];

	while (file_index_next_file(&at, name) != NULL)
		if (fnmatch("*.txt", name, 0) != 0)
			return true;
	return false;
}

bool
file_index_had_index(const struct file_index *c)
{
	return c->had_index;
}

bool
file_index_has_record(const struct file_index *c, int64_t task)
{
	return file_index_find(c, task) != NULL;
}

bool
file_index_has_digest(const struct file_index *c, const char *digest)
{
	return find(digest, &c->digests, compare_names) != NULL;
}

bool
file_index_has_name(const struct file_index *c, const char *name)
{
	return find(name, &c->names, compare_names) != NULL;
}

static void
set_aside_former(const void *item, void *output)
{
	const char	*name = item;

	if (name[0] != '.')
		output_set_aside_former(output, name);
}

void
file_index_set_aside_former(struct file_index *c)
{
	tree_walk(c->names, set_aside_former, c->output);
}

static bool
has_names(const struct record *e, const char *names)
{
	const char	*at = e->files;
	char		 name[NAME_MAX + 1];

	while (file_index_next_file(&at, name) != NULL) {
		if (strcspn(names, "|") != strlen(name) ||
		    strncmp(names, name, strlen(name)) != 0)
			return false;
		names += strlen(name) + (names[strlen(name)] == '|');
	}
	return *names == '\0';
}

static bool
append(struct file_index *c, int64_t task, const char *files, bool is_inherited,
    enum placement placement)
{
	SCOPED_TEXT char *line = mem_printf("\n%lld %lld %s%s/%c",
	    (long long)c->batch, (long long)task, files,
	    text_if(is_inherited, "?"), placement);

	if (c->fd == -1)
		c->fd = openat(c->output->dir, INDEX, O_WRONLY | O_APPEND |
		    O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
	if (c->fd == -1 || fd_write_all(c->fd, line, strlen(line)) != 0)
		return false;
	if (task >= 0 && !note_files(c, files, is_inherited))
		return false;
	return set_record(c, task, files, strlen(files), is_inherited,
	    placement);
}

bool
file_index_put(struct file_index *c, int64_t task, const char *files,
    enum placement placement)
{
	return append(c, task, files, false, placement);
}

bool
file_index_rename(struct file_index *c, const struct record *e, const char *row)
{
	const char *at = e->files, *digest;
	char name[NAME_MAX + 1];
	SCOPED_BUF struct buf files = { .max = 4 * INPUT_BYTES_MAX };

	while ((digest = file_index_next_file(&at, name)) != NULL)
		buf_printf(&files, "%.*s%s%s%s", DIGEST_LEN, digest, row,
		    file_index_suffix(name), text_if(*at != '\0', "|"));
	if (buf_status(&files) != 0)
		return false;
	return file_index_put(c, e->task, buf_text(&files), PLACEMENT_CURRENT);
}

bool
file_index_matches(const struct output *o, const char *path, const char *digest)
{
	char	 present[SHA256_TEXT];

	return output_digest(o, path, present) &&
	    compare_digests(present, digest) == 0;
}

/* A file that is missing gets a digest that no file has. */
static bool
add_record(struct file_index *c, int64_t task, const char *names,
    bool is_inherited)
{
	char name[PLACE_MAX], digest[SHA256_TEXT];
	SCOPED_BUF struct buf files = { .max = 4 * INPUT_BYTES_MAX };
	const bool is_former = is_inherited || c->output->prefix[0] != '\0';

	for (size_t len; *names != '\0'; names += len + (names[len] == '|')) {
		len = strcspn(names, "|");
		(void)snprintf(name, sizeof(name), "%.*s", (int)len, names);
		if (!output_digest(c->output, name, digest))
			memset(digest, '-', DIGEST_LEN);
		buf_printf(&files, "%s%.*s%s", text_if(buf_left(&files) > 0,
		    "|"), DIGEST_LEN, digest, output_base_name(name));
	}
	if (buf_status(&files) != 0)
		return false;
	return append(c, task, buf_text(&files), is_inherited,
	    is_former ? PLACEMENT_FORMER : PLACEMENT_CURRENT);
}

/* If a start of 0.8 was killed, its results.csv is older than its files. */
static bool
is_displaced(const struct file_index *c, const struct record *e)
{
	const char	*at = e->files, *digest;
	char		 name[NAME_MAX + 1], present[SHA256_TEXT];

	while ((digest = file_index_next_file(&at, name)) != NULL)
		if (output_digest(c->output, name, present) &&
		    compare_digests(present, digest) != 0 &&
		    file_index_has_digest(c, present))
			return true;
	return false;
}

bool
file_index_inherit(struct file_index *c, int64_t task, const char *names)
{
	const struct record *e = file_index_find(c, task);

	if (e == NULL)
		return add_record(c, task, names, true);
	if (e->is_inherited || e->placement != PLACEMENT_UNKNOWN)
		return true;
	if (has_names(e, names) && !is_displaced(c, e))
		return file_index_put(c, task, e->files, PLACEMENT_CURRENT);
	return file_index_put(c, task, e->files, PLACEMENT_FORMER);
}

bool
file_index_note(struct file_index *c, int64_t task)
{
	const struct record *e = file_index_find(c, task);
	const char *names = buf_text(&c->output->files);

	if (*names == '\0')
		return true;
	if (e != NULL && !e->is_inherited && (c->output->prefix[0] != '\0' ||
	    (e->placement == PLACEMENT_CURRENT && has_names(e, names))))
		return true;
	return add_record(c, task, names, false);
}

static bool
add_found(void **tree, const struct found *f, comparison_fn_t compare)
{
	struct found *copy = mem_alloc(sizeof(*copy));

	*copy = *f;

	struct found **node = tsearch(copy, tree, compare);

	if (node == NULL || *node != copy)
		mem_free(copy);
	return node != NULL;
}

static bool
search_folder(struct file_index *c, const char *folder)
{
	char path[PATH_MAX];
	struct found f = { .is_indexed = false };
	struct stat st;

	(void)snprintf(path, sizeof(path), "%s/%s", c->output->batch->out,
	    folder);

	SCOPED(output_close_dir) DIR *dir = opendir(path);

	if (dir == NULL)
		return errno == ENOENT;
	for (struct dirent *e; (e = readdir(dir)) != NULL;) {
		(void)snprintf(f.path, sizeof(f.path), "%s%s", folder,
		    e->d_name);
		if (e->d_name[0] == '.' || fstatat(c->output->dir, f.path, &st,
		    AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode) ||
		    !output_digest(c->output, f.path, f.digest))
			continue;
		f.inode = st.st_ino;
		if (!add_found(&c->by_digest, &f, compare_digests) ||
		    !add_found(&c->by_path, &f, compare_paths))
			return false;
	}
	return true;
}

static void
mark_indexed(const void *item, void *arg)
{
	struct file_index	*c = arg;
	const char		*at = ((const struct record *)item)->files,
				    *digest;
	char			 name[NAME_MAX + 1];
	struct found		*f;

	while ((digest = file_index_next_file(&at, name)) != NULL)
		if ((f = find(digest, &c->by_digest, compare_digests)) != NULL)
			f->is_indexed = true;
}

static bool
search(struct file_index *c)
{
	if (c->is_searched)
		return true;
	c->is_searched = true;
	if (!search_folder(c, "") || !search_folder(c, REPLACED))
		return false;
	tree_walk(c->records, mark_indexed, c);
	return true;
}

/* Another row's file may have displaced it since the search. */
static bool
follow(const struct file_index *c, struct found *f)
{
	char		 path[PLACE_MAX];
	struct stat	 st;

	(void)strlcpy(path, f->path, sizeof(path));
	for (int n = 1, gaps = 0; ; n++) {
		const bool	 exists = fstatat(c->output->dir, path, &st,
				    AT_SYMLINK_NOFOLLOW) == 0;

		if (exists && st.st_ino == f->inode)
			return strlcpy(f->path, path, sizeof(f->path)) > 0;
		if (!exists && ++gaps > GAPS_MAX)
			return false;
		(void)snprintf(path, sizeof(path), REPLACED "%d-%.*s", n,
		    NAME_MAX, output_base_name(f->path));
	}
}

/* Without a placement, a file that is no task's is taken for an edited one. */
static struct found *
locate(struct file_index *c, const struct record *e, const char *digest,
    const char *old_name)
{
	struct found *f = find(digest, &c->by_digest, compare_digests), key;

	if (f != NULL)
		return follow(c, f) ? f : NULL;
	if (!e->is_inherited && (e->placement != PLACEMENT_UNKNOWN ||
	    c->output->prefix[0] != '\0'))
		return NULL;
	(void)strlcpy(key.path, old_name, sizeof(key.path));
	if ((f = find(&key, &c->by_path, compare_paths)) != NULL)
		f = find(f->digest, &c->by_digest, compare_digests);
	if (f == NULL || f->is_indexed || !follow(c, f))
		return NULL;
	return f;
}

/* 1 if the file has that name now, 0 if it is missing, or -1 with errno. */
static int
restore_file(struct file_index *c, const struct record *e, const char *digest,
    const char *old_name, const char *name)
{
	struct output	*o = c->output;
	struct found	*f;
	struct stat	 st;

	if (file_index_matches(o, name, digest) ||
	    edits_has_changed(o, e->task, name))
		return output_adopt(o, name, name, false) ? 1 : -1;
	if (!search(c))
		return -1;
	if ((f = locate(c, e, digest, old_name)) == NULL)
		return 0;
	/* A file that the user has renamed, or was told of, stays in place. */
	if (!output_adopt(o, f->path, name, strcmp(f->path, old_name) == 0 ||
	    fnmatch(REPLACED "[0-9]*", f->path, 0) == 0) ||
	    fstatat(o->dir, name, &st, 0) != 0)
		return -1;
	(void)strlcpy(f->path, name, sizeof(f->path));
	f->inode = st.st_ino;
	return 1;
}

static int
restore_files(struct file_index *c, const struct record *e, const char *row)
{
	const char	*at = e->files, *digest;
	char		 old_name[NAME_MAX + 1], name[PLACE_MAX];
	int		 rc = 1, one;

	buf_reset(&c->output->files);
	while (rc >= 0 &&
	    (digest = file_index_next_file(&at, old_name)) != NULL) {
		(void)snprintf(name, sizeof(name), "%s%s%s", c->output->prefix,
		    basename(row), file_index_suffix(old_name));
		if ((one = restore_file(c, e, digest, old_name, name)) < rc)
			rc = one;
	}
	return rc;
}

int
file_index_restore(struct file_index *c, int64_t task, const char *row)
{
	const struct record *e = file_index_find(c, task);
	int rc;

	if (e == NULL)
		return 0;
	if ((rc = restore_files(c, e, row)) == 0 &&
	    (e = file_index_find(c, -task)) != NULL)
		rc = restore_files(c, e, row);
	if (rc < 0 || !output_own_name(c->output, row))
		return -1;
	if (rc == 1 && !file_index_note(c, task))
		return -1;
	return rc;
}

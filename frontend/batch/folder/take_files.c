/*
 * take_files.c - the files of the takes that are not current.
 *
 * Take N of a row is replaced/N-NAME.EXT.  Any displaced file first gets the
 * next free number there, so a take is saved under its own, and the copies that
 * result are removed afterwards.
 */
#include <sys/stat.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/folder/tree.h"

/* Longer numbers are more likely the user's product codes. */
#define ROW_NUMBER	"[1-9]?([0-9])?([0-9])?([0-9])?([0-9])"

/* A file of ours that is not in the place of a take. */
struct spare {
	off_t	size;
	char	digest[SHA256_TEXT];
	char	path[sizeof(REPLACED) + NAME_MAX];
};

struct spares {
	struct output	*output;
	struct spare	*v;
	size_t		 count;
};

/* Before 0.8 nothing indexed the files, which were set aside in their order. */
static bool
adopt_unindexed(struct output *o, struct file_index *contents, int64_t task,
    const char *row)
{
	static const char *const extensions[] = { "png", "jpg", "webp", "mp4",
	    "mp3", "wav" };
	char path[2 * NAME_MAX], digest[SHA256_TEXT];

	for (size_t i = 0; i < countof(extensions); i++) {
		(void)snprintf(path, sizeof(path), "%s%s.%s", o->prefix,
		    basename(row), extensions[i]);
		if (output_digest(o, path, digest) &&
		    !file_index_has_digest(contents, digest))
			return output_adopt(o, path, path, false) &&
			    file_index_note(contents, task);
	}
	return true;
}

static bool
save_or_restore(struct output *o, struct file_index *contents, int64_t task,
    const char *name, const char *files)
{
	if (output_save_row(o, task, name, files) != 0)
		return false;
	if (!o->is_purged && o->error[0] == '\0')
		return file_index_note(contents, task);
	if (file_index_has_record(contents, task))
		return file_index_restore(contents, task, name) >= 0;
	if (buf_left(&o->files) == 0)
		return adopt_unindexed(o, contents, task, name);
	return true;
}

bool
take_files_save(struct output *o, struct file_index *contents,
    const PGresult *res, int row)
{
	const char *name = db_text(res, row, "name");
	const char *files = db_text(res, row, "files");
	const int64_t task = db_i64(res, row, "task", 0);

	buf_reset(&o->files);
	if (files == NULL)
		return true;
	(void)snprintf(o->prefix, sizeof(o->prefix), REPLACED "%s-",
	    db_text(res, row, "take"));
	(void)mkdirat(o->dir, REPLACED, 0777);

	const bool is_ok = save_or_restore(o, contents, task, name, files);

	o->prefix[0] = '\0';
	return is_ok;
}

static int
compare_sizes(const void *a, const void *b)
{
	const off_t	 x = ((const struct spare *)a)->size;
	const off_t	 y = ((const struct spare *)b)->size;

	return (x > y) - (x < y);
}

static int
compare_spares(const void *a, const void *b)
{
	const int order = compare_sizes(a, b);

	if (order != 0)
		return order;
	return strcmp(((const struct spare *)a)->digest,
	    ((const struct spare *)b)->digest);
}

static bool
read_size(const struct output *o, const char *path, struct spare *ret)
{
	struct stat	 st;

	if (fstatat(o->dir, path, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
	    !S_ISREG(st.st_mode))
		return false;
	ret->size = st.st_size;
	return true;
}

static bool
list_spares(struct output *o, const char *folder, const char *pattern,
    struct buf *list)
{
	char path[PATH_MAX];
	struct spare s;

	(void)snprintf(path, sizeof(path), "%s/%s", o->batch->out, folder);

	SCOPED(output_close_dir) DIR *dir = opendir(path);

	if (dir == NULL)
		return errno == ENOENT;
	for (struct dirent *e; (e = readdir(dir)) != NULL;) {
		(void)snprintf(s.path, sizeof(s.path), "%s%s", folder,
		    e->d_name);
		if (fnmatch(pattern, e->d_name, FNM_EXTMATCH) == 0 &&
		    !output_has_name(o, s.path) && read_size(o, s.path, &s) &&
		    output_digest(o, s.path, s.digest))
			buf_put(list, &s, sizeof(s));
	}
	return buf_status(list) == 0;
}

static void
remove_copies_of(const void *item, void *arg)
{
	const struct spares *all = arg;
	const char *path = item;
	struct spare key;

	if (!read_size(all->output, path, &key))
		return;
	/* Most files are ruled out by their size, without being read. */
	if (!bsearch(&key, all->v, all->count, sizeof(key), compare_sizes))
		return;
	if (!output_digest(all->output, path, key.digest))
		return;

	struct spare *s = bsearch(&key, all->v, all->count, sizeof(key),
	    compare_spares);

	if (s == NULL)
		return;
	while (s > all->v && compare_spares(s - 1, &key) == 0)
		s--;
	for (; s < all->v + all->count && s->path[0] != '\0' &&
	    compare_spares(s, &key) == 0; s++) {
		(void)unlinkat(all->output->dir, s->path, 0);
		s->path[0] = '\0';
	}
}

bool
take_files_remove_copies(struct output *o, const struct file_index *contents)
{
	struct spares all = { .output = o };
	SCOPED_BUF struct buf list = { .max = SIZE_MAX / 4 };
	bool is_ok;

	/*
	 * After a new --name, earlier releases left the numbered files too.
	 * Once the directory has an index, such a file is the user's own copy.
	 */
	is_ok = list_spares(o, REPLACED, "+([0-9])-!(answers.*)", &list) &&
	    (o->batch->sheet.name_column == NULL ||
	    file_index_had_index(contents) ||
	    list_spares(o, "", ROW_NUMBER "[.~]*", &list));
	if (is_ok && buf_left(&list) > 0) {
		all.v = (void *)list.data;
		all.count = buf_left(&list) / sizeof(*all.v);
		qsort(all.v, all.count, sizeof(*all.v), compare_spares);
		tree_walk(o->names, remove_copies_of, &all);
	}
	(void)unlinkat(o->dir, REPLACED, AT_REMOVEDIR);
	return is_ok;
}

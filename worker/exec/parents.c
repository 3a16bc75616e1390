/*
 * parents.c - the files of a local program's parents: it lists them for the
 * program, and has the paid ones copied.
 */
#include "worker/exec/exec.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/statedir/locate.h"
#include "provider/json.h"

/* *ret is NULL unless the object has a string of that name. */
static int
dup_member(struct jtext object, const char *name, char **ret)
{
	const struct jtext	v = jtext_child(object, name);

	*ret = NULL;
	if (jtext_type(v) != JTEXT_STRING)
		return 0;
	return jtext_dup_text(v, ret);
}

int
exec_list_input(struct exec *x, const char *type, const char *path)
{
	if (type == NULL)
		type = "application/octet-stream";
	/* These characters would break the list. */
	if (strpbrk(path, "\n\t") != NULL || strpbrk(type, "\n\t") != NULL)
		return 0;
	return buf_printf(&x->inputs, "%s\t%s\n", type, path);
}

static int
add_file(struct exec *x, struct jtext file, bool is_paid)
{
	SCOPED_TEXT char *path = NULL;
	SCOPED_TEXT char *type = NULL;
	SCOPED_TEXT char *sha256 = NULL;

	if (dup_member(file, "path", &path) != 0)
		return PO_ENOMEM;
	/* Without a path the file was lost, and has only a URL. */
	if (path == NULL)
		return 0;
	if (dup_member(file, "type", &type) != 0 ||
	    dup_member(file, "sha256", &sha256) != 0)
		return PO_ENOMEM;
	if (exec_list_input(x, type, path) != 0)
		return PO_ENOMEM;
	if (buf_put(&x->parent_paths, path, strlen(path) + 1) != 0)
		return PO_ENOMEM;
	if (!is_paid)
		return 0;

	const char *name = locate_name(x->backup.state_dir, path);

	if (name == NULL)
		return 0;
	return backup_add(&x->backup, name, sha256);
}

/* A response that is too large for its row is a paid file too. */
static int
add_response(struct exec *x, struct jtext parent)
{
	const int64_t id = json_count(jtext_child(parent, "id"));
	const struct jtext file = locate_response(parent, (uint64_t)id, 0);

	if (file.at == NULL)
		return 0;

	const char *dir = file.at - 1;

	while (dir[-1] != '/')
		dir--;

	SCOPED_TEXT char *name = mem_strndup(dir,
	    (size_t)(file.at - dir) + file.len);

	if (name == NULL)
		return PO_ENOMEM;
	return backup_add(&x->backup, name, NULL);
}

static int
add_parent(struct exec *x, struct jtext parent)
{
	const bool is_paid =
	    jtext_type(jtext_child(parent, "provider")) == JTEXT_STRING;
	const struct jtext files = json_at(parent, "result/artifacts");
	struct jtext_iter it;
	struct jtext file;
	int rc;

	if (is_paid) {
		if (x->backup.lock == -1 && (rc = backup_open(&x->backup)) != 0)
			return rc;
		if ((rc = add_response(x, parent)) != 0)
			return rc;
	}
	if (jtext_type(files) != JTEXT_ARRAY)
		return 0;
	for (jtext_iter_init(&it, files); jtext_iter_next(&it, NULL, &file);)
		if ((rc = add_file(x, file, is_paid)) != 0)
			return rc;
	return 0;
}

static int
write_list(const struct exec *x, const char *path)
{
	SCOPED_FD int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
	    0640);

	if (fd == -1)
		return PO_EIO;
	return fd_write_all(fd, buf_text(&x->inputs), buf_left(&x->inputs));
}

int
exec_take_parents(struct exec *x, const char *list_path)
{
	const size_t len = x->job.parents_len;
	SCOPED_BUF struct buf clean = { .max = 6 * len + 1 };
	struct jtext_iter it;
	struct jtext parent;
	int rc = 0;

	buf_init(&x->inputs, LIM_JSON);
	buf_init(&x->parent_paths, LIM_JSON);
	if (len > 0)
		rc = jtext_clean_saved(x->job.parents, len, &clean);
	if (rc == PO_ENOMEM)
		return rc;
	/* A result that a person has supplied may be unreadable. */
	if (rc != 0)
		buf_reset(&clean);
	jtext_iter_init(&it, jtext_of(&clean));
	while (jtext_iter_next(&it, NULL, &parent)) {
		/* See payonce.worker_parents(). */
		if (jtext_type(jtext_child(parent, "id")) == JTEXT_ABSENT)
			rc = exec_take_attachments(x, jtext_of(&clean), parent);
		else
			rc = add_parent(x, parent);
		if (rc != 0)
			return rc;
	}
	return write_list(x, list_path);
}

const char *
exec_missing_parent(const struct exec *x)
{
	const char	*path = buf_text(&x->parent_paths);
	const char	*end = path + buf_left(&x->parent_paths);

	for (; path < end; path += strlen(path) + 1)
		if (access(path, F_OK) == -1)
			return path;
	return NULL;
}

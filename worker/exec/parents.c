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
#include "common/statedir/locate.h"
#include "provider/json.h"

/* *ret is NULL unless the object has a string of that name. */
static int
dup_member(struct jtext object, const char *name, char **ret)
{
	const struct jtext	v = jtext_child(object, name);

	*ret = NULL;
	return jtext_type(v) == JTEXT_STRING ? jtext_dup_text(v, ret) : 0;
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
	const char	*name = NULL;
	char		*path, *type = NULL, *sha256 = NULL;
	int		 rc = dup_member(file, "path", &path);

	/* Without a path the file was lost, and has only a URL. */
	if (path == NULL)
		return rc;
	rc = dup_member(file, "type", &type);
	if (rc == 0)
		rc = dup_member(file, "sha256", &sha256);
	if (rc == 0)
		rc = exec_list_input(x, type, path);
	if (rc == 0)
		rc = buf_put(&x->parent_paths, path, strlen(path) + 1);
	if (is_paid)
		name = locate_name(x->backup.state_dir, path);
	if (rc == 0 && name != NULL)
		rc = backup_add(&x->backup, name, sha256);
	mem_free(path);
	mem_free(type);
	mem_free(sha256);
	return rc;
}

/* A response that is too large for its row is a paid file too. */
static int
add_response(struct exec *x, struct jtext parent)
{
	const int64_t		 id = json_count(jtext_child(parent, "id"));
	const struct jtext	 file = locate_response(parent, (uint64_t)id,
				    0);
	const char		*dir;
	char			*name;
	int			 rc;

	if (file.at == NULL)
		return 0;
	dir = file.at - 1;
	while (dir[-1] != '/')
		dir--;
	name = mem_strndup(dir, (size_t)(file.at - dir) + file.len);
	if (name == NULL)
		return PO_ENOMEM;
	rc = backup_add(&x->backup, name, NULL);
	mem_free(name);
	return rc;
}

static int
add_parent(struct exec *x, struct jtext parent)
{
	const bool		is_paid = jtext_type(jtext_child(parent,
				    "provider")) == JTEXT_STRING;
	const struct jtext	files = json_at(parent, "result/artifacts");
	struct jtext_iter	it;
	struct jtext		file;
	int			rc = 0;

	if (is_paid && x->backup.lock == -1)
		rc = backup_open(&x->backup);
	if (is_paid && rc == 0)
		rc = add_response(x, parent);
	if (jtext_type(files) != JTEXT_ARRAY)
		return rc;
	jtext_iter_init(&it, files);
	while (rc == 0 && jtext_iter_next(&it, NULL, &file))
		rc = add_file(x, file, is_paid);
	return rc;
}

static int
write_list(const struct exec *x, const char *path)
{
	int	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
	int	rc;

	if (fd == -1)
		return PO_EIO;
	rc = fd_write_all(fd, buf_text(&x->inputs), buf_left(&x->inputs));
	fd_close(&fd);
	return rc;
}

int
exec_take_parents(struct exec *x, const char *list_path)
{
	const size_t		len = x->job.parents_len;
	struct jtext_iter	it;
	struct jtext		parent;
	struct buf		clean;
	int			rc = 0;

	buf_init(&x->inputs, LIM_JSON);
	buf_init(&x->parent_paths, LIM_JSON);
	buf_init(&clean, 6 * len + 1);
	if (len > 0)
		rc = jtext_clean_saved(x->job.parents, len, &clean);
	/* A result that a person has supplied may be unreadable. */
	if (rc != 0 && rc != PO_ENOMEM) {
		buf_reset(&clean);
		rc = 0;
	}
	jtext_iter_init(&it, jtext_of(&clean));
	while (rc == 0 && jtext_iter_next(&it, NULL, &parent)) {
		/* See payonce.worker_parents(). */
		if (jtext_type(jtext_child(parent, "id")) == JTEXT_ABSENT)
			rc = exec_take_attachments(x, jtext_of(&clean), parent);
		else
			rc = add_parent(x, parent);
	}
	buf_done(&clean);
	return rc == 0 ? write_list(x, list_path) : rc;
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

/*
 * renames.c - result files that the user has renamed along with their rows.
 *
 * A file with other content than its task's is normally an edit, even if it is
 * another row's picture.  Rows that pass their names on to each other form a
 * group.  The user has renamed a group's files if each new name has a file, no
 * original is left under its old name, and at least one is under its new name.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/batch/folder/renames.h"

static int
compare_old_names(const void *a, const void *b)
{
	return strcmp(((const struct rename *)a)->old_row,
	    ((const struct rename *)b)->old_row);
}

/* The member that stands for the group, as in a union-find structure. */
static struct rename *
find_group(struct rename *r)
{
	while (r->group != r)
		r = r->group = r->group->group;
	return r;
}

static void
form_groups(struct rename *v, size_t count)
{
	struct rename	 key, *giver;

	qsort(v, count, sizeof(*v), compare_old_names);
	for (size_t i = 0; i < count; i++)
		v[i].group = &v[i];
	for (size_t i = 0; i < count; i++) {
		if (v[i].row == NULL)
			continue;
		(void)strlcpy(key.old_row, v[i].row, sizeof(key.old_row));
		if ((giver = bsearch(&key, v, count, sizeof(*v),
		    compare_old_names)) != NULL)
			find_group(giver)->group = find_group(&v[i]);
	}
}

static void
examine(const struct output *o, struct rename *r)
{
	struct rename	*group = find_group(r);
	const char	*at = file_index_find(o->contents, r->task)->files;
	const char	*digest;
	char		 name[NAME_MAX + 1], path[PLACE_MAX];

	while (!group->is_refuted &&
	    (digest = file_index_next_file(&at, name)) != NULL) {
		group->is_refuted = file_index_matches(o, name, digest);
		if (group->is_refuted || r->row == NULL)
			continue;
		(void)snprintf(path, sizeof(path), "%s%s", r->row,
		    file_index_suffix(name));
		group->is_refuted = faccessat(o->dir, path, F_OK, 0) != 0;
		group->is_confirmed |= file_index_matches(o, path, digest);
	}
}

bool
renames_accept(const struct output *o, struct rename *v, size_t count)
{
	if (count == 0)
		return true;
	form_groups(v, count);
	for (size_t i = 0; i < count; i++)
		examine(o, &v[i]);
	for (size_t i = 0; i < count; i++) {
		const struct rename *group = find_group(&v[i]);
		const struct record *e =
		    file_index_find(o->contents, v[i].task);

		if (!group->is_confirmed || group->is_refuted)
			continue;
		if (v[i].row == NULL) {
			if (!file_index_put(o->contents, e->task, e->files,
			    PLACEMENT_FORMER))
				return false;
		} else if (!file_index_rename(o->contents, e, v[i].row))
			return false;
	}
	return true;
}

/*
 * locate.h - where this host keeps a task's files, and the payonce command.
 */
#ifndef PAYONCE_LOCATE_H
#define PAYONCE_LOCATE_H

#include <stdint.h>

#include "common/jtext.h"

/* A result refers to a file by this and a path; in SQL, file_mark(). */
#define ARTIFACT_MARK	"payonce-file:"

/*
 * The end of a result's path, "TASK.ATTEMPT/NAME", or NULL.  It is the same on
 * each host and in the object store.
 */
const char	*locate_artifact(const char *path);
/* The same, but never a part of this state_dir that only looks like one. */
const char	*locate_name(const char *state_dir, const char *path);
/*
 * A row keeps the path at which a file was first saved, perhaps on another host
 * or before state_dir moved.  locate_here() is where this host keeps that file,
 * whether or not it has it.  A path outside the tasks' directories is returned
 * unchanged.  The caller frees the result; NULL means out of memory.
 */
char		*locate_here(const char *state_dir, const char *path);
/* The same for a caller that knows only state_dir/artifacts. */
char		*locate_below(const char *artifacts_dir, const char *path);
/* locate_here() if the file is there, and otherwise a copy of the path. */
char		*locate_existing(const char *state_dir, const char *path);
/*
 * Replaces a path in *json wherever it is a whole string, or follows a file
 * mark.  Returns 0 or PO_ENOMEM.
 */
int		 locate_replace(char **json, const char *from, const char *to);
/*
 * Applies locate_existing() to each file of this result, wherever *json names
 * it.  The result must not point into *json.  Returns 0 or PO_ENOMEM.
 */
int		 locate_result(const char *state_dir, struct jtext result,
		    char **json);
/*
 * The name, such as "answer.json", by which a result or a part of it refers to
 * the response file of that attempt, or with 0 of any.  It points into the
 * text; at is NULL without one.  In SQL this is response_file().
 */
struct jtext	 locate_response(struct jtext json, uint64_t task,
		    uint64_t attempt);
/* The command that was installed with this program, to be freed, or NULL. */
char		*locate_command(void);

#endif

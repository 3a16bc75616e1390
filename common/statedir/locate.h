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

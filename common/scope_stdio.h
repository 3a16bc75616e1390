/*
 * scope_stdio.h - streams and their lines as scoped locals; see scope.h.
 */
#ifndef PAYONCE_SCOPE_STDIO_H
#define PAYONCE_SCOPE_STDIO_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/scope.h"

#ifndef __clang_analyzer__
/* It ignores an error of fclose(), so flush and check what was written. */
#define SCOPED_FILE	SCOPED(scope_close_file)
/* What getline() or open_memstream() has allocated; it starts as NULL. */
#define SCOPED_LINE	SCOPED(scope_free_line)
#else
/* Clang's analyzer runs no cleanup function, and would report both as leaks. */
#define SCOPED_FILE	[[clang::suppress]] SCOPED(scope_close_file)
#define SCOPED_LINE	static
#endif

static inline void
scope_close_file(FILE **file)
{
	const int saved = errno;

	if (*file != NULL)
		(void)fclose(*file);
	errno = saved;
}

static inline void
scope_free_line(char **line)
{
	free(*line);
}

/* Moves a stream out of its scope. */
[[nodiscard]] static inline FILE *
scope_take_file(FILE **file)
{
	FILE *taken = *file;

	*file = NULL;
	return taken;
}

#endif

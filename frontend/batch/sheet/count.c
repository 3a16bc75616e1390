/*
 * count.c - the limit on a batch's rows, and the progress of reading many.
 *
 * Checking a row takes far longer than reading it, so the rows are counted
 * first.  Only a file with more lines than the limit is parsed for that.
 */
#include "frontend/batch/sheet/count.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"

enum { ROWS_MAX = 1000000, SHOW_ROWS = 10000, FIRST_MS = 1000, SHOW_MS = 3000 };

void
count_show(struct count *c, const char *verb, size_t rows)
{
	if (rows % SHOW_ROWS != 0 || mono_is_before(mono_now(), c->show_at))
		return;
	c->show_at = mono_add_ms(mono_now(), SHOW_MS);
	cli_fail(c->batch->cli, NULL, "%s: %zu rows %s so far", c->batch->path,
	    rows, verb);
}

/* A line may end with CR, LF or both. */
static size_t
count_lines(FILE *file)
{
	size_t	 lines = 1;

	(void)fseek(file, 0, SEEK_SET);
	for (int c, last = 0; (c = getc_unlocked(file)) != EOF; last = c)
		lines += c == '\r' || (c == '\n' && last != '\r');
	return lines;
}

static size_t
count_objects(struct count *c, FILE *file)
{
	SCOPED_LINE char *line = NULL;
	size_t cap = 0, rows = 0;

	while (rows <= ROWS_MAX && getline(&line, &cap, file) > 0)
		if (*decode_trim(line) != '\0')
			count_show(c, "counted", ++rows);
	return rows;
}

/* The sheet closes its file.  rows_read() reports what is wrong with a row. */
static size_t
count_sheet(struct count *c, FILE *file)
{
	struct sheet s;
	size_t rows = 0;

	if (sheet_rows_open(c->batch, &s, file) == 0) {
		while (rows <= ROWS_MAX) {
			const int rc = sheet_next(&s);

			if (rc != 1 && rc != PO_ERANGE)
				break;
			count_show(c, "counted", ++rows);
		}
	}
	sheet_close(&s);
	return rows;
}

/* Another stream of the same file, at the same offset; NULL with errno. */
static FILE *
reopen(FILE *file)
{
	if (fflush(file) != 0)
		return NULL;

	int fd = fcntl(fileno(file), F_DUPFD_CLOEXEC, 0);

	if (fd == -1)
		return NULL;

	FILE *copy = fdopen(fd, "r");

	if (copy == NULL)
		fd_close(&fd);
	return copy;
}

int
count_admit(struct count *c, const struct batch *b, FILE *file)
{
	size_t	 rows = count_lines(file);
	FILE	*copy;

	*c = (struct count){ b, mono_add_ms(mono_now(), FIRST_MS) };
	if (rows > ROWS_MAX) {
		cli_fail(b->cli, NULL, "%s: counting the rows", b->path);
		if (rows_are_json(b, file))
			rows = count_objects(c, file);
		else if ((copy = reopen(file)) != NULL)
			rows = count_sheet(c, copy);
		else {
			cli_fail(b->cli, NULL, "%s: %s", b->path,
			    strerror(errno));
			return EXIT_CODE_FAILED;
		}
	}
	(void)fseek(file, 0, SEEK_SET);
	if (rows <= ROWS_MAX)
		return 0;
	cli_fail(b->cli, "split the file, and give each part its own --out",
	    "%s: a batch has at most %d rows; nothing was bought", b->path,
	    ROWS_MAX);
	return EXIT_CODE_FAILED;
}

/*
 * chunks.c - passes the checked rows to the database, in chunks of JSON.
 */
#include <stdlib.h>

#include "common/jout.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/doubts.h"

enum { CHUNK_BYTES = 256 << 10 };

/* Appends a row: what was found out about it, and then its checked line. */
static void
put_row(const struct batch *b, size_t row, const char *line, struct buf *chunk)
{
	jout_object(chunk, NULL);
	source_put(b, row, chunk);
	legacy_rows_put(b, row, chunk);
	doubts_put(b, row, chunk);
	match_put(b, row, chunk);
	/* The line has the last members and the closing brace. */
	jout_raw(chunk, NULL, line);
}

int
chunks_send(struct batch *b, chunk_fn *take, void *arg)
{
	const char *params[] =
	    { b->job.id, NULL, b->kind, b->model, b->customer };
	SCOPED_BUF struct buf chunk = { .max = 5 * INPUT_BYTES_MAX };
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;

	(void)fseek(b->rows, 0, SEEK_SET);
	for (size_t row = 0; row < b->nrows; row++) {
		const bool is_full = row + 1 == b->nrows ||
		    buf_left(&chunk) > CHUNK_BYTES;

		if (getline(&line, &cap, b->rows) < 0)
			return batch_fail_memory(b);
		if (buf_left(&chunk) == 0)
			jout_array(&chunk, NULL);
		put_row(b, row, line, &chunk);
		if (is_full)
			jout_end_array(&chunk);
		if (buf_status(&chunk) != 0)
			return batch_fail_memory(b);
		if (!is_full)
			continue;
		params[1] = buf_text(&chunk);

		const int rc = take(b, params, arg);

		if (rc != 0)
			return rc;
		buf_reset(&chunk);
	}
	return 0;
}

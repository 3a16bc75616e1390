/*
 * place.c - what the database knows of a batch's directory and command.
 */
#include <stdlib.h>

#include "cli/batch/batch.h"
#include "cli/batch/job/stored.h"
#include "cli/instance/instance.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"

int
place_record(struct batch *b)
{
	char		 path[PATH_MAX], *command;
	PGresult	*res;

	if (b->real == NULL)
		return 0;
	if (realpath(b->out, path) == NULL)
		return output_fail(b);
	if (instance_record(b->cli, b->real, b->out) != 0)
		return EXIT_CODE_FAILED;
	command = stored_format();
	res = db_query(b->cli, "UPDATE payonce.job SET out_path = $2, "
	    "command = $3 WHERE id = $1", 3,
	    (const char *[]){ b->job.id, path, command });
	stored_note(b->out, command != NULL);
	mem_free(command);
	if (res == NULL)
		return EXIT_CODE_FAILED;
	PQclear(res);
	return 0;
}

void
place_report(struct batch *b, FILE *out)
{
	PGresult	*res;
	char		*text;

	if (b->folder.is_resumed || b->job.has_dedupe || b->job.id[0] == '\0' ||
	    (res = db_query(b->cli, "SELECT created_at::date AS day FROM "
	    "payonce.job WHERE id = $1", 1,
	    (const char *[]){ b->job.id })) == NULL)
		return;
	text = mem_printf("%s is a new folder, but it continues the batch of "
	    "%s that had this path and was moved or deleted. They share their "
	    "answers, --max-spend and purges. For a separate batch, give "
	    "another --out", b->out, db_text(res, 0, "day"));
	if (text != NULL)
		term_wrap(b->cli, out, "note    ", "        ", text);
	mem_free(text);
	PQclear(res);
}

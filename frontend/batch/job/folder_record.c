/*
 * folder_record.c - what the database knows of a batch's directory and command.
 *
 * Folders that were moved or copied share one job, which has one command.  Each
 * folder therefore has a digest of the command that last wrote it.  While a
 * start replaces the command, the folder has both digests.
 */
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/job/command_line.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/db/execute.h"

#define DIGESTS	".payonce-command"

/* A folder of 0.8 has no digest. */
static bool
is_only_folder(const char *out, const PGresult *res)
{
	const char *last = db_text(res, 0, "out_path");
	char path[PATH_MAX], other[PATH_MAX];
	SCOPED_TEXT char *key = NULL;

	if (last != NULL && realpath(last, other) != NULL &&
	    realpath(out, path) != NULL && strcmp(path, other) != 0)
		key = directory_read_in(other, BATCH_MARKER, PATH_MAX);
	return !text_is_same(key, db_text(res, 0, "dedupe_key"));
}

bool
folder_record_has_command(const char *out, const PGresult *res)
{
	const char *command = db_text(res, 0, "command");
	SCOPED_TEXT char *digests = directory_read_in(out, DIGESTS, PATH_MAX);
	char digest[SHA256_TEXT];

	if (command == NULL)
		return false;
	if (digests == NULL)
		return is_only_folder(out, res);
	if (sha256_text(command, strlen(command), digest) != 0)
		return false;
	return strstr(digests, digest) != NULL;
}

static int
write_digests(const struct batch *b, const char *former)
{
	SCOPED_TEXT char *own = command_line_format(b->real == NULL);
	const char *commands[] = { text_or_empty(own), former };
	char text[2 * SHA256_TEXT] = "";

	for (int i = 0; i < 2 && commands[i] != NULL; i++) {
		(void)strlcat(text, text_if(i > 0, " "), sizeof(text));
		if (sha256_text(commands[i], strlen(commands[i]),
		    text + strlen(text)) != 0)
			return output_fail(b);
	}
	if (fd_replace_file(b->out, DIGESTS, text) != 0)
		return output_fail(b);
	return 0;
}

static int
announce_command(struct batch *b)
{
	SCOPED_ROWS PGresult *res = db_query(b->cli, "SELECT coalesce(command, "
	    "typed_command->>'command') AS command, coalesce(out_path, "
	    "typed_command->>'out_path') AS out_path, dedupe_key FROM "
	    "payonce.job WHERE id = $1", 1, (const char *[]){ b->job.id });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (folder_record_has_command(b->out, res))
		return write_digests(b, db_text(res, 0, "command"));
	return write_digests(b, NULL);
}

int
folder_record_confirm(struct batch *b)
{
	return write_digests(b, NULL);
}

int
folder_record_save(struct batch *b)
{
	const bool is_private = b->real != NULL;
	char path[PATH_MAX];

	if (realpath(b->out, path) == NULL)
		return output_fail(b);
	if (is_private && instance_record(b->cli, b->real, b->out) != 0)
		return EXIT_CODE_FAILED;
	if (announce_command(b) != 0)
		return EXIT_CODE_FAILED;

	SCOPED_TEXT char *command = command_line_format(!is_private);

	if (!is_private && text_valid_len(path, strlen(path)) != strlen(path))
		return 0;

	const char *params[] = { b->job.id, path, command };

	/* At a service, advice may be followed under another role. */
	command_line_note(is_private ? b->out : NULL, command != NULL);
	if (is_private)
		return db_execute(b->cli, "UPDATE payonce.job SET out_path = "
		    "$2, command = $3 WHERE id = $1", 3, params);
	return db_execute(b->cli, "SELECT payonce.batch_keep_command($1, $2, "
	    "$3)", 3, params);
}

void
folder_record_report(struct batch *b, FILE *out)
{
	if (b->folder.is_resumed || b->job.has_dedupe || b->job.id[0] == '\0')
		return;

	SCOPED_ROWS PGresult *res = db_query(b->cli,
	    "SELECT created_at::date AS day FROM payonce.job WHERE id = $1", 1,
	    (const char *[]){ b->job.id });

	if (res == NULL)
		return;

	SCOPED_TEXT char *text = mem_printf("%s is a new folder, but it "
	    "continues the batch of %s that had this path and was moved or "
	    "deleted. They share their answers, --max-spend and purges. For a "
	    "separate batch, give another --out", b->out,
	    db_text(res, 0, "day"));

	term_wrap(b->cli, out, "note    ", "        ", text);
}

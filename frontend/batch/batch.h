/*
 * batch.h - payonce batch: from the rows of a file to a directory of results.
 *
 * Unless noted, functions return 0, or an exit code after printing the error.
 */
#ifndef PAYONCE_CLI_BATCH_H
#define PAYONCE_CLI_BATCH_H

#include "common/process/exitcodes.h"
#include "frontend/batch/folder/folder.h"
#include "frontend/batch/job/job.h"
#include "frontend/batch/match/match.h"
#include "frontend/batch/request/request.h"
#include "frontend/batch/sheet/sheet.h"
#include "frontend/batch/terminal/terminal.h"

struct batch {
	struct cli		*cli;
	struct instance		*real;			/* NULL: a service */
	const char		*kind;
	const char		*path;
	const char		*out;
	const char		*model;
	const char		*customer;
	bool			 is_retry, retries_parked;
	int64_t			 limit;			/* 0: all rows */
	struct prompt		 prompt;		/* text NULL: none */
	FILE			*rows;	/* checked, one JSON object a line */
	struct slot		*slots;
	size_t			 nrows;
	struct batch_sheet	 sheet;
	struct batch_request	 request;
	struct batch_match	 match;
	struct batch_job	 job;
	struct batch_folder	 folder;
	struct batch_terminal	 terminal;
};

/* Where sentences go.  With --json, stdout has only the result. */
static inline FILE *
batch_text_stream(const struct batch *b)
{
	return b->cli->is_json ? stderr : stdout;
}

/* Reports a text that has outgrown its buffer's cap. */
static inline int
batch_fail_memory(const struct batch *b)
{
	cli_fail(b->cli, NULL, "out of memory");
	return EXIT_CODE_FAILED;
}

#endif

/*
 * reader.h - the state of one pass over a batch's file.
 */
#ifndef PAYONCE_CLI_BATCH_READER_H
#define PAYONCE_CLI_BATCH_READER_H

#include "frontend/batch/sheet/count.h"
#include "frontend/batch/sheet/sheet.h"

/* The reading stops after this many errors. */
enum { ERRORS_MAX = 50 };

struct reader {
	struct batch	*batch;
	struct row	 row;
	struct jtext	 body;		/* of a request file's envelope */
	const char	*id_member;	/* of that envelope */
	struct sheet_source header, source;
	struct check	*check;
	struct count	 count;
	struct chain	 chain;
	struct buf	 keyed, trimmed, sent, quoted;
	struct buf	 actor;		/* as JSON */
	size_t		 errors;
	bool		 is_explained;	/* the file is not at fault */
	bool		 lacks_column;	/* that the prompt names */
	const char	*advice;	/* NULL: to correct the file */
};

/* reader.c */
/* Prints and counts an error of the current row.  It returns false. */
bool	reader_complain(struct reader *, const char *, ...)
	    __attribute__((format(printf, 2, 3)));
void	reader_require_placeholders(struct reader *, const char *text);
bool	reader_take_row(struct reader *);

/* sheet_rows.c and json_rows.c: both close the file */
void	sheet_rows_read(struct reader *, FILE *);
void	json_rows_read(struct reader *, FILE *);

/* request_file.c */
bool	request_file_is_gemini(const struct batch *, FILE *);
/* Sets reader.body to what the line wraps.  It returns false after an error. */
bool	request_file_unwrap(struct reader *, struct jtext object);

#endif

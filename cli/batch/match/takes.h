/*
 * takes.h - the option --take, and the files and the page that show the takes.
 */
#ifndef PAYONCE_CLI_TAKES_H
#define PAYONCE_CLI_TAKES_H

#include "cli/batch/batch.h"

struct preview;

/* takes.c */

int	takes_parse(struct batch *);
/* The take that --take names for this row; 0: none, -1: several. */
int	takes_find(struct batch *, const struct row *, const char *name);
/* Reports the names that no row has, and returns how many. */
size_t	takes_report_missing(const struct batch *);
/* Numbers the job's takes.  In a transaction, it locks the job. */
int	takes_number(struct batch *);
/* The lines of the preview about --take and --redo. */
void	takes_report(const struct batch *, const struct preview *, FILE *);
void	takes_done(struct batch *);

/* replaced.c: all need the lock on the directory; false with errno */

/*
 * Puts the files of a take that is not current into replaced/, and lists them
 * in output.files.  res is a result of payonce.batch_takes().
 */
bool	replaced_save_take(struct output *, struct contents *,
	    const PGresult *res, int row);
/* Removes each displaced file that equals the file of a take. */
bool	replaced_remove_copies(struct output *, const struct contents *);

/* page.c */

struct page;

/* Chooses a file name that is free or has payonce's own page. */
int	page_begin(struct output *, struct page **ret);
/* res is a result of payonce.batch_takes(), which has a row for each take. */
void	page_begin_row(struct page *, const struct slot *, const PGresult *res,
	    int first);
/* files is "a.png|a~2.png", relative to the directory. */
void	page_put_take(struct page *, const PGresult *res, int row,
	    const char *files);
void	page_end_row(struct page *, const PGresult *res, int last);
/* Frees the page.  It replaces the earlier one only if is_whole. */
int	page_end(struct page *, bool is_whole);

/* Generated from page.css and page.js. */
extern const char	page_style[], page_script[];

#endif

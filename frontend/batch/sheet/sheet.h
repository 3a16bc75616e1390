/*
 * sheet.h - reading and checking a batch's rows.
 */
#ifndef PAYONCE_CLI_BATCH_SHEET_H
#define PAYONCE_CLI_BATCH_SHEET_H

#include "frontend/batch/row.h"
#include "frontend/batch/xlsx/xlsx.h"

enum { DOUBTS_SHOWN = 5 };

/* What inputs.c and missing_files.c have seen of a column. */
struct column_facts {
	bool	is_used, has_value;
	bool	is_shown;	/* a row's request or name has its cell */
	bool	has_caption;	/* in place of a link's address */
	bool	has_file;	/* that is attached without --attach */
	bool	lacks_file;	/* a cell names one that cannot be attached */
	bool	is_unnamed;	/* by the prompt; known only with those two */
};

/* A cell such as "@Scan 2.pdf", which is prose unless its column has files. */
struct suspect {
	size_t		 row, column;
	char		*remark;
	struct suspect	*next;
};

struct batch_sheet {
	const char		*name;			/* of a workbook */
	const char		*encoding;		/* or NULL */
	const char		*name_column;
	const char		*text_columns;		/* "a,b" */
	const char		*attach_columns;
	const char		*ignored_columns;
	const char		*hidden;	/* "skip", "buy" or NULL */
	bool			 has_paths_as_text;
	size_t			 nwanted;	/* rows that are not skipped */
	const struct slot	*doubtful[DOUBTS_SHOWN + 1];
	size_t			 ndoubtful;
	struct suspect		*suspects;	/* until the last row */
	char			*answer_titles;	/* see chained_cells.c */
	FILE			*cells;	/* as read, one JSON array a line */
	char			*columns[ROW_FIELDS_MAX];	/* of cells */
	size_t			 ncolumns;
	/* The last one stands for all columns beyond the limit. */
	struct column_facts	 facts[ROW_FIELDS_MAX + 1];
	bool			 has_local_path;	/* it was reported */
	bool			 is_input[ROW_FIELDS_MAX];	/* by column */
	bool			 is_delimited, has_semicolons;	/* CSV */
	bool			 has_escapes;	/* JSON Lines with \uXXXX */
	FILE			*workbook;		/* NULL: it is text */
	/* What the reader has noticed in the workbook. */
	struct xlsx_report	 report;
	FILE			*types;			/* of its cells */
	struct buf		 sources;		/* of its rows */
	char			 endpoint[128];	/* that a request file names */
};

/* rows.c: checks the whole file and fills batch.rows, cells and slots */
/* Calls load_rules first, if the file's meaning depends on the provider. */
int	rows_read(struct batch *, int (*load_rules)(struct batch *, void *),
	    void *);
bool	rows_are_json(const struct batch *, FILE *);
/* Qualifies "no row" if some rows are skipped. */
const char	*rows_describe_scope(const struct batch *);
struct slot	*rows_find(const struct batch *, int64_t line);
void	rows_done(struct batch *);

/* sheet_rows.c */
int	sheet_rows_open(const struct batch *, struct sheet *, FILE *);

/* json_rows.c: fills a row from a line; 0 or PO_ERANGE */
int	json_rows_split(struct row *, struct jtext);
void	json_rows_clear(struct row *);

/* request_file.c: what a line wraps; absent for any other line */
struct jtext	request_file_body(const struct batch *, const struct row *,
		    struct jtext);

/* chain.c */

struct chain {
	char	*title;		/* of the column; NULL: an ordinary sheet */
	bool	 must_be_used;
	size_t	 count, named;	/* rows that are left out */
	char	 names[2000];
};

/* Whether the output directory is marked as that of a media batch. */
bool	chain_is_media(const struct batch *);
int	chain_mark(const struct batch *, const char *title);
void	chain_begin(struct batch *, struct chain *);
bool	chain_leaves_out(struct batch *, struct chain *, struct row *);
/* Names the rows that were left out. */
void	chain_end(const struct batch *, struct chain *);

/* workbook.c: encoding_open() that also takes .xlsx; NULL after the error */
FILE	*workbook_open(struct batch *);
/* The file itself if it is a workbook; else NULL, without an error. */
FILE	*workbook_open_zip(const char *path);
/* After a missing column: the table may be on another sheet. */
void	workbook_name_sheets(const struct batch *);

/* encoding.c */
int	encoding_check(const struct batch *);
/* The decoded text of the rows; NULL after the error. */
FILE	*encoding_open(struct batch *);
/* As decode_text(), with --encoding. */
int	encoding_decode(struct batch *, const char *what, char **text,
	    size_t *len);
/* As input_read(), with --encoding: takes {JSON}, FILE or @FILE. */
int	encoding_read_json(struct batch *, const char *word, const char *next,
	    char **ret);

/* check.c: warnings of likely mistakes */
struct check;
struct check	*check_new(struct batch *);
/* Finds the cells that name files or models to no effect. */
void	check_columns(struct check *, const struct row *, struct slot *,
	    bool has_files);
void	check_total(struct check *, const struct row *);
/* check_end() prints its warning. */
void	check_units(struct check *, const struct row *);
/* Whether a word of the command line names this row. */
bool	check_is_row(const char *word, const struct row *, const char *name);
/* Whether --redo names this row. */
bool	check_redo(struct check *, const struct row *, const char *name);
/* Reports the names of --redo that no row has, returns how many, and frees. */
size_t	check_end(struct check *, bool is_quiet);
int	check_endpoint(const struct batch *);

#endif

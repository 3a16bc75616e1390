/*
 * folder.h - a batch's output directory: the files, the listings and the page.
 */
#ifndef PAYONCE_CLI_BATCH_FOLDER_H
#define PAYONCE_CLI_BATCH_FOLDER_H

#include <dirent.h>

#include "frontend/batch/row.h"

#define REPLACED	"replaced/"

struct batch_folder {
	bool			 wants_workbook;	/* --xlsx */
	bool			 has_workbook;	/* answers.xlsx is written */
	bool			 is_resumed;		/* out had the key */
	bool			 is_earlier;	/* an older release began it */
	/* At the end: the rows that succeeded, and the unusable answers. */
	size_t			 succeeded, unusable;
	size_t			 unsaved;		/* results not copied */
	size_t			 linked;	/* of those, never downloaded */
	int64_t			 linked_task;		/* the first of them */
	size_t			 purged;		/* rows with no copy */
	char			 purged_names[200];	/* the first of them */
	char			 page[24];	/* its file name; "": none */
	struct buf		 moves;		/* lines yet to be printed */
	char			 busy[NAME_MAX + 1];	/* it was not renamed */
	bool			 has_truncated;		/* answers */
};

/* output.c */

struct output {
	struct batch	*batch;
	int		 dir;
	struct file_index *contents;
	int64_t		 task;		/* of the current row */
	void		*names;		/* of rows, and of the files saved */
	struct buf	 files;		/* of the current row */
	/* Of their names: "replaced/N-" if take N is not current. */
	char		 prefix[32];
	char		 error[512];	/* why those are incomplete, or "" */
	int64_t		 linked_task;	/* has a file's link only, or 0 */
	bool		 is_purged;	/* its result is erased */
};

/* Sets batch.key from dedupe, the directory's marker, or its path. */
int	output_identify(struct batch *, const char *dedupe);
int	output_create(struct batch *);
int	output_mark(struct batch *);
int	output_open(struct output *, struct batch *);
void	output_close(struct output *);
/* Reports errno. */
int	output_fail(const struct batch *);
/* Saves the files that payonce.batch_read() lists for a row; NULL: none. */
int	output_save_row(struct output *, int64_t task, const char *name,
	    const char *files);
/* A listing is written under a temporary name, and then renamed. */
FILE	*output_begin_listing(const struct output *);
int	output_end_listing(struct output *, FILE *, const char *name,
	    bool keeps_edits);
/* Opens a file of a directory for reading or appending; NULL with errno. */
FILE	*output_open_file(int dir, const char *name, int flags);
/* For SCOPED(); *dir may be NULL. */
void	output_close_dir(DIR **dir);
/* ret has SHA256_TEXT bytes; false with errno. */
bool	output_digest(const struct output *, const char *path, char *ret);
/* Makes a file of the directory the current row's, under that name. */
bool	output_adopt(struct output *, const char *from, const char *name,
	    bool may_move);
/* Any other file that is named after this row will be set aside. */
bool	output_own_name(struct output *, const char *row);
/* Whether this start has saved or written that file. */
bool	output_has_name(const struct output *, const char *path);
/* Moves a file of an earlier start to replaced/, unless a row needs it. */
void	output_set_aside_former(const struct output *, const char *name);
/* A file's name without "replaced/N-". */
const char	*output_base_name(const char *path);
/* Within the directory; false with errno, and output_fail() names the file. */
bool	output_rename(const struct output *, const char *from, const char *to);
/* The user is told of all but the first. */
enum displaced {
	DISPLACED_OURS, DISPLACED_OTHER, DISPLACED_EDIT, DISPLACED_TRUNCATED
};
/* Moves the file at path, which had that name, to replaced/. */
bool	output_displace(const struct output *, const char *path,
	    const char *name, enum displaced);
void	output_print_moves(struct batch *);
/* Moves a file to replaced/, if it exists; false with errno. */
bool	output_set_aside(const struct output *, const char *name);
void	output_set_aside_stale(struct output *);

/* file_index.c: all need the lock on the directory; false with errno */

struct file_index;

/* batch: a hash of its key. */
bool	file_index_open(struct output *, int64_t batch,
	    struct file_index **ret);
void	file_index_close(struct file_index *);
/* Whether the task has a file that its line of answers.jsonl cannot replace. */
bool	file_index_has_media(const struct file_index *, int64_t task);
/* Whether an earlier start has indexed the directory. */
bool	file_index_had_index(const struct file_index *);
bool	file_index_has_record(const struct file_index *, int64_t task);
bool	file_index_has_digest(const struct file_index *, const char *digest);
bool	file_index_has_name(const struct file_index *, const char *name);
/* Sets aside each indexed file that no row has under that name now. */
void	file_index_set_aside_former(struct file_index *);
/* Indexes the files of the current row. */
bool	file_index_note(struct file_index *, int64_t task);
/* Completes an earlier release's index from its listing: "a.png|a~2.png". */
bool	file_index_inherit(struct file_index *, int64_t task,
	    const char *names);
/* Names a task's files after that row: 1, 0 if one is missing, or -1. */
int	file_index_restore(struct file_index *, int64_t task, const char *row);

/* edits.c: both need the lock on the directory */

/* Call it before any file is saved. */
int	edits_follow_rows(struct output *);
/* Whether that file is the task's, not empty, and no longer as it was saved. */
bool	edits_has_changed(const struct output *, int64_t task,
	    const char *name);

/* answer_index.c: all but the first need the lock on the directory */

struct answer_index;

int64_t	answer_index_hash(const struct batch *, const char *line, size_t len);
int	answer_index_open(struct output *, struct answer_index **ret);
void	answer_index_close(struct answer_index *);
/* Moves the listings to replaced/ unless the slots have all their answers. */
int	answer_index_protect(struct answer_index *);
void	answer_index_note_written(struct answer_index *);
/* A task's earlier line (to free(3)), or NULL. */
int	answer_index_find(struct answer_index *, int64_t task, char **ret_line);
bool	answer_index_list_files(const struct answer_index *,
	    struct file_index *);

/* answers.c: res is a result of payonce.batch_read(); 0 or a negative code */

struct answers {
	struct batch	*batch;
	char		*titles[ANSWERS_MAX + 3];
	size_t		 count;		/* then the three of answers.jsonl */
	char		*file_title;
	/* Whether the sheets have the answer's columns, and the column file. */
	bool		 has_text, has_files;
};

void	answers_init(struct answers *, struct batch *);
void	answers_done(struct answers *);
/* The title of a column of the sheets; NULL after the last. */
const char	*answers_title(const struct answers *, size_t column);
int	answers_put_header(const struct answers *, struct buf *csv);
/* kept is NULL, or the row's earlier line, whose answer is then listed. */
int	answers_put_row(const struct answers *, const struct slot *,
	    const PGresult *res, int row, const char *kept, struct buf *csv,
	    struct buf *jsonl);
/* The row's line of FILE_NAMES, or "" if the row is unusable. */
const char *answers_usable_files(const struct slot *, const char *names);
/* The cell of the column file, from a line of FILE_NAMES. */
void	answers_file_cell(const char *names, char ret[NAME_MAX + 3]);
/* Gives a row's line of answers.csv the columns of a media batch. */
int	answers_add_file(const struct answers *, const struct slot *,
	    const char *names, struct buf *csv);
/* A row's own cells as a JSON array; *line and *cap are for getline(3). */
int	answers_read_cells(const struct batch *, const struct slot *,
	    char **line, size_t *cap, struct jtext *ret);
/* Notes the columns that a trial's row has used. */
void	answers_note_inputs(struct batch *, const struct row *);
/* Prints the rows as a table, with those columns. */
void	answers_show(const struct answers *, const PGresult *res);

/* export.c: writes answers.xlsx, if it is wanted, from the collector's spool */
int	export_workbook(struct output *, const struct answers *, FILE *spool);

/* collect.c */

struct collector;

/* Notes the job's rows, in the transaction that enqueues them. */
int	collect_begin(struct batch *);
int	collect_open(struct batch *, struct collector **ret);
/*
 * Saves the rows that have ended since the last call.  *ret_is_idle: some did,
 * and no other is queued or running.
 */
int	collect_rows(struct collector *, bool is_thorough, bool *ret_is_idle);
/* Saves the rest and writes results.csv, unless the rows have changed. */
int	collect_finish(struct collector *);
bool	collect_has_answers(const struct collector *);
/* Prints the answers of the first rows. */
void	collect_show(struct collector *);
void	collect_close(struct collector *);

/* take_files.c: all need the lock on the directory; false with errno */

/*
 * Puts the files of a take that is not current into replaced/, and lists them
 * in output.files.  res is a result of payonce.batch_takes().
 */
bool	take_files_save(struct output *, struct file_index *,
	    const PGresult *res, int row);
/* Removes each displaced file that equals the file of a take. */
bool	take_files_remove_copies(struct output *, const struct file_index *);

/* page.c */

struct page;

/* Chooses a file name that is free or has payonce's own page. */
int	page_begin(struct output *, struct page **ret);
/* res is a result of sql_batch_page, which has a row for each take. */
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

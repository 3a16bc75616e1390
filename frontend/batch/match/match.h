/*
 * match.h - finding what each row has already bought.
 */
#ifndef PAYONCE_CLI_BATCH_MATCH_H
#define PAYONCE_CLI_BATCH_MATCH_H

#include "frontend/batch/row.h"

/* Raise it when the reader finds other formats for a workbook's cells. */
enum { CELL_FORMATS = 3 };
/* Stored with each task: 2 by release 0.5, 3 by 0.6, and none before. */
enum { ROW_FORMAT_0_13 = 4, ROW_FORMAT_0_15, ROW_FORMAT };

/* How an attachment begins in an input. */
#define FILE_REFERENCE	"\"from\":\"attachment:"

struct preview;

struct batch_match {
	const char		*redo[REPEATS_MAX + 1];	/* "a,b" each */
	const char		*take[REPEATS_MAX + 1];	/* "a=2,b=3" each */
	struct choice		*choices;		/* from those */
	size_t			 named_rows;	/* by --redo and --take */
	bool			 redoes_misread;
	bool			 only_collects;	/* see legacy_rows_admit() */
	bool			 ignores_signatures, buys_changed;
	bool			 has_signed_urls;
	bool			 has_links_within;	/* longer texts */
	int			 format;	/* of the tasks that it adds */
	uint64_t		 salt;		/* of its server; 0: none */
	uint64_t		 kind;		/* a digest of it */
	uint64_t		 target;	/* a digest of kind and model */
	uint64_t		 options;	/* and with the other options */
	uint64_t		 plain_options;	/* but without --encoding */
	struct legacy_rows	*former;		/* NULL: not needed */
	void			*seen;			/* see key_see() */
	char			*predecessors;		/* see model.c */
	char			*shifts;	/* of their prints, as JSON */
	struct buf		 moves;		/* see payonce.move_takes() */
	struct buf		 kept_lines;	/* with only_collects: "2,3" */
	size_t			 misread, moved;	/* rows */
};

/* match.c */

/* Notes the prints of a row's other forms.  0 or a negative code. */
int	match_note_forms(struct batch *, struct slot *, const struct buf *keyed,
	    const struct buf *trimmed);
/* Finds each row's earlier self and result; it needs the job and the salt. */
int	match_rows(struct batch *);
/* Appends that as members of the row. */
void	match_put(const struct batch *, size_t row, struct buf *out);
/* In the transaction that enqueues the rows, after them. */
int	match_commit(struct batch *);

/* key.c */

struct seen {
	size_t	line;		/* where it was first */
	size_t	count;		/* for the caller */
	char	key[];
};

/* Finds or adds a name, ignoring case. */
struct seen	*key_see(struct batch *, const char *key, size_t line);
/* Sets row.name from --name, or else from the column usual. */
void	key_find_name(const struct batch *, struct row *, const char *usual);
void	key_put_name(const char *text, char name[ROW_NAME_MAX + 1]);
/*
 * Builds the input that a row's key hashes or, given that as keyed, the one
 * that is sent.  body is that of a request file, or absent.  As fill_row().
 */
int	key_build(struct batch *, struct row *, struct jtext body,
	    const struct jtext *keyed, struct buf *out);
/*
 * If the prompt ends with a blank and a placeholder whose cell is empty, builds
 * the input that the row had before those were added.  Otherwise out is empty.
 */
void	key_build_trimmed(struct batch *, struct row *, struct buf *out);
/* Like payonce.batch_key(), it ignores the names of attachments. */
uint64_t key_hash(struct batch *, struct jtext input);
uint64_t key_hash_named(struct batch *, struct jtext input);
/* Differs if the input's hash does, or the name ("": none) in the identity. */
uint64_t key_fingerprint(uint64_t hash, const char *name);
/*
 * An unnamed row's identity is "the nth with this content".  This returns one
 * of that content's counters, of which reader.c uses 0.
 */
size_t	*key_count(struct batch *, uint64_t hash, int counter);

/* source.c */
void	source_take_options(struct batch *, const char *fields,
	    const char *const *settings);
/* input is the one that the row's key hashes. */
void	source_take_row(const struct batch *, struct slot *,
	    struct sheet_source header, struct sheet_source row,
	    const char *input);
/* After the rows were read; "" changes nothing. */
void	source_take_salt(struct batch *, const char *salt);
int64_t	source_stored_print(const struct batch *, uint64_t print);
/* A print for that model, xor this, is the print for the batch's model. */
int64_t	source_shift(const struct batch *, const char *model);
/* Appends the row's source, print and number as members. */
void	source_put(const struct batch *, size_t row, struct buf *out);
/* Sets each slot's former_print. */
int	source_match(struct batch *);

/* legacy_rows.c */
int	legacy_rows_read(struct batch *);
/* Appends the members that a row needs, if any. */
void	legacy_rows_put(const struct batch *, size_t row, struct buf *out);
/* Whether an earlier release has read this row differently. */
bool	legacy_rows_differ(const struct batch *, size_t row);
/* Of the job's tasks, or ROW_FORMAT if it has none; 0 or an exit code. */
int	legacy_rows_oldest_format(struct batch *, int64_t *ret);
/*
 * Sets only_collects if a purchase might repeat one of a release before 0.7.
 * The batch then keeps the tasks of its last start, row by row.
 */
int	legacy_rows_admit(struct batch *, bool would_buy);
/* Says why nothing was bought, and returns the exit code. */
int	legacy_rows_refuse(const struct batch *);
/* Marks the misread rows of a chunk; params are those of batch_add(). */
int	legacy_rows_find(struct batch *, const char *const *params);
void	legacy_rows_report(const struct batch *, FILE *);
void	legacy_rows_done(struct batch *);

/* takes.c */

int	takes_parse(struct batch *);
/* The take that --take names for this row; 0: none, -1: several. */
int	takes_find(struct batch *, const struct row *, const char *name);
/* Reports the names that no row has, and returns how many. */
size_t	takes_report_missing(const struct batch *);
/* Numbers the job's takes.  In a transaction, it locks the job. */
int	takes_number(struct batch *);
/* Refuses a row's --take, which was meant for another state of the sheet. */
int	takes_refuse_stale(const struct batch *, const struct slot *);
/* The lines of the preview about --take and --redo. */
void	takes_report(const struct batch *, const struct preview *, FILE *);
void	takes_done(struct batch *);

#endif

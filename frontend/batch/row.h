/*
 * row.h - a row of a batch while it is read, and what is kept of it.
 */
#ifndef PAYONCE_CLI_BATCH_ROW_H
#define PAYONCE_CLI_BATCH_ROW_H

#include <sys/types.h>

#include "frontend/lib/command/attach.h"
#include "frontend/lib/sheet/sheet.h"

#define ROW_NAME_MAX	200
#define ROW_FIELDS_MAX	1024
#define ANSWERS_MAX	256	/* columns that a batch adds */

struct batch;

/* The lines that the spool has for a row; the last has its files' names. */
enum listing { RESULTS_CSV, ANSWERS_CSV, ANSWERS_JSONL, FILE_NAMES, LISTINGS };

/* Why a row is not bought unless the user insists; see doubts.c. */
enum doubt {
	DOUBT_NONE, DOUBT_HIDDEN, DOUBT_SIGNED, DOUBT_PATH, DOUBT_CHAINED,
	DOUBT_MISSING
};

/* What stays in memory of a row. */
struct slot {
	uint32_t	line;
	uint32_t	len[LISTINGS];	/* of its lines in the spool */
	off_t		at;		/* where those begin */
	off_t		cells_at;	/* in batch.cells */
	uint64_t	print;		/* see key_fingerprint() */
	uint64_t	named_print;	/* as release 0.6 computed it */
	uint64_t	former_print;	/* of its source's tasks; 0: no other */
	uint64_t	guarded_print;	/* see chained_cells_read() */
	uint64_t	trimmed_print;	/* see match_note_forms(); or 0 */
	uint64_t	bare_prints[2];	/* print and that, unsigned; or 0 */
	uint64_t	bare_0_15[2];	/* see signed_url_strip_0_15() */
	uint64_t	bare_0_13[2];	/* see signed_url_strip_0_13() */
	uint64_t	loose_prints[2];	/* signed_url_strip_within() */
	uint32_t	bare_number;	/* among the rows with its bare print */
	bool		drops_words;	/* bare_prints are bare_0_13 */
	const char	*name;		/* owned by key_see() */
	int64_t		row_id, holder;	/* see payonce.batch_match() */
	int		take;		/* that --take names; or 0 */
	bool		is_numbered;	/* its name is only its position */
	bool		is_redone, drops_choice;
	bool		has_former_number;	/* see legacy_rows.c */
	struct sheet_source source;	/* see source.c */
	uint64_t	plain_values;	/* of that source without --encoding */
	uint32_t	number;		/* see key_count(); 0: keyed by name */
	int64_t		digest;		/* as enqueued */
	int64_t		seen;		/* its tasks' states when last read */
	int64_t		hash;		/* of its line of answers.jsonl */
	/* The task that answered; negated if its answer is unusable. */
	int64_t		task;
	bool		is_indexed;	/* answer_index.c has these two */
	bool		is_misread;	/* see legacy_rows.c */
	enum doubt	doubt;
	char		*remark, *remedy;	/* see doubts_note() */
	bool		is_skipped;	/* by --limit or --hidden skip */
	bool		is_member;	/* the job has it */
	bool		is_final;	/* it has succeeded and is saved */
};

enum field_use { FIELD_UNUSED, FIELD_SENT, FIELD_ATTACHED };
/* Only the user's cells attach files by themselves; see chained_cells.c. */
enum field_author { AUTHOR_USER, AUTHOR_MODEL, AUTHOR_UNKNOWN };

struct field {
	char		*name;
	char		*text;
	struct jtext	 json;		/* only from JSON Lines */
	enum field_use	 use;
	enum field_author author;
	bool		 had_guard;	/* see sheet_has_guard() */
	const struct field *whole;	/* the column of a nested value */
};

struct row {
	struct field	 fields[ROW_FIELDS_MAX];
	size_t		 count;
	size_t		 line;
	char		 delimiter;
	const struct field *name;	/* NULL: named by its number */
	bool		 repeats_name;	/* an earlier row has the same one */
	bool		 lacks_column;	/* this row or an earlier one */
	char		 error[512];
};

#endif

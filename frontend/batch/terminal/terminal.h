/*
 * terminal.h - a batch's preview, progress and closing lines.
 */
#ifndef PAYONCE_CLI_BATCH_TERMINAL_H
#define PAYONCE_CLI_BATCH_TERMINAL_H

#include "frontend/batch/row.h"

enum { NAMES_SHOWN = 5 };

struct progress;

struct batch_terminal {
	char			*first_input;	/* of the rows to be bought */
	const char		*names[NAMES_SHOWN + 1];	/* of those */
	size_t			 nnames;
	char			*bare_input;	/* see prompt_hint_note_row() */
	char			*proposal;	/* a prompt for that row */
	bool			 is_closed;	/* its result was printed */
};

/* savings.c */
int	savings_begin(struct batch *);
/* A line if rows were reused; or members of json, if that is given. */
void	savings_print(struct batch *, struct buf *json);

/* suggest.c */

/* 0, or an exit code after printing the command with what it lacks. */
int	suggest_batch(const struct cli *);

/* prompt_hint.c */

#define PROPOSE_NOTE	"  That --prompt sends only this column's cell. Add " \
			"your instructions to it.\n"

/*
 * A prompt for the batch's file, which the caller frees.  NULL if the file is
 * unreadable, or if its rows are requests by the rules' list "requires".  If
 * that list is absent, no row is taken for a request.
 */
char	*prompt_hint_make(const struct batch *, struct jtext required);
/* Keeps a first row whose columns are the members of this input. */
void	prompt_hint_note_row(struct batch *, const struct row *,
	    const char *input);
/* Fails if payonce.batch_add() refuses that row for want of a prompt. */
int	prompt_hint_check(struct batch *);
/* No column can be a member of an input, but a prompt may name any column. */
void	prompt_hint_for_header(const struct batch *);
/* After every row has failed, proposes a prompt if they seem to lack one. */
void	prompt_hint_after_failure(const struct batch *);

/* follow.c */
int	follow_batch(struct batch *);

/* names.c */

/* Notes the first rows that will be bought; params are those of batch_add(). */
int	names_find(struct batch *, const char *const *params);
void	names_print(const struct batch *, FILE *);
/* Says if files are renumbered, and suggests --name. */
void	names_advise(struct batch *, FILE *);

/* duplicates.c */
int	duplicates_report(struct batch *, FILE *);

/* summary.c */
/* The start of a command that reaches this batch's tasks; the caller frees. */
char	*summary_command(const struct batch *);

/* Where the instance ends with the command, waits for its sent requests. */
void	summary_await(struct batch *);
/* Leaves the batch's sent requests, if there are any, to its instance. */
int	summary_stop(struct batch *);
/* The same for a command that ends early; it says what becomes of them. */
void	summary_abandon(struct batch *);
/* Prints that as members of the JSON result. */
void	summary_put_sent(struct batch *);
void	summary_advise(struct batch *, const struct progress *,
	    bool has_answers);

#endif

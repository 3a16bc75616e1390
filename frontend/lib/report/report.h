/*
 * report.h - what the command, the console and the gateway share: queries
 * and wording.
 */
#ifndef PAYONCE_REPORT_H
#define PAYONCE_REPORT_H

#include "common/task/note.h"
#include "frontend/lib/opts/opts.h"
#include "sql/queries.h"

/* Tasks whose files the store has not taken; the note is a store worker's. */
#define WAITS_FOR_STORE	"status IN ('RUNNING', 'SUBMITTED') AND "	\
			NOTE_CODE_SQL " = '" NOTE_STORE_FAILED "'"

/* payonce.kind_status stops counting there: a larger number means "more". */
#define COUNT_MAX	10000
#define COUNT_MORE	"more than 10000"

struct buf;

/* table.c */

struct table;

enum column_flags {
	COLUMN_RIGHT = 1,	/* numbers */
	COLUMN_SHRINK = 2,	/* may be cut to fit the terminal */
	COLUMN_BAR = 4		/* table_bar(), as wide as there is room */
};

/* All: NULL or PO_ENOMEM when memory ran out; table_print() then says so. */
struct table	*table_new(void);
void	 table_column(struct table *, const char *title, int flags);
/* table_cell() fills the next cell, row by row; NULL is an empty cell. */
void	 table_cell(struct table *, enum colour, const char *text);
void	 table_cellf(struct table *, enum colour, const char *fmt, ...)
	    __attribute__((format(printf, 3, 4)));
/* table_money() is a cell with an amount, or none where there is none. */
void	 table_money(struct table *, enum colour, const char *amount,
	    const char *currency, const char *none);
/* The same without rounding. */
void	 table_price(struct table *, enum colour, const char *amount,
	    const char *currency, const char *none);
/* table_bar() fills a cell of COLUMN_BAR; both parts are thousandths. */
void	 table_bar(struct table *, enum colour, int64_t full, int64_t light);
size_t	 table_rows(const struct table *);
/* table_print() returns 0 or PO_ENOMEM. */
int	 table_print(const struct table *, const struct cli *, FILE *);
void	 table_free(struct table **);

/* words.c */

/* words_ago() and words_span(): "3 min ago", "3 min". */
void	 words_span(int64_t seconds, char *ret, size_t cap);
void	 words_ago(int64_t seconds, char *ret, size_t cap);
/* words_status() is the person's word for a status ("parked"). */
const char	*words_status(const char *status);
/* The same for a task's row.  A pair's unused task is no cancel or failure. */
const char	*words_task_status(const PGresult *, int row);
enum colour	 words_task_colour(const PGresult *, int row);
/* What has become of a fallback with this status: "has delivered". */
const char	*words_fallback(const char *status);
enum colour	 words_status_colour(const char *status);
/* words_status_parse() is the database's word, or NULL. */
const char	*words_status_parse(const char *word);
/* words_guess(): the estimate; NULL where a task ended with nothing sent. */
const char	*words_guess(const char *reason, const char *estimate);
/* With all its digits, for a limit or a list price; "" for no amount. */
void	 words_price(const char *amount, const char *currency, char *ret,
	    size_t cap);
/* Rounded to cents or, below 1, to three digits: "$0.00284", "1.20 EUR". */
void	 words_money(const char *amount, const char *currency, char *ret,
	    size_t cap);
/* words_add_money() adds ", $0.03 spent" to a list; nothing for no amount. */
void	 words_add_money(struct buf *, const char *amount,
	    const char *currency, const char *word);
#define ROWS_TEXT	160
/*
 * "a vendor batch with 3 rows, about $0.02", for a row with batch_rows,
 * batch_amount and currency; "" if it is no carrier.
 */
void	 words_batch_rows(const PGresult *, int row, char ret[ROWS_TEXT]);
/* words_is_ended(): nothing will happen by itself any more. */
bool	 words_is_ended(const char *status);
bool	 words_is_in_flight(const char *status);
/* What a task's cost_estimated is: "reserved", "at risk" or "estimated". */
const char	*words_unbilled(const char *status);
/* words_quote() makes a word safe to paste into a shell; caller frees. */
char	*words_quote(const char *);

/* reasons.c: a word without a sentence is shown as it is */

/* Whether, with this reason, sent_at() is only the earliest possible time. */
bool		 words_is_sent_later(const char *reason);
/* words_reason() is the sentence for a row's reason, or NULL. */
const char	*words_reason(const char *status, const char *reason);
/* words_hold() is why a kind is held, or NULL where the detail has it all. */
const char	*words_hold(const char *reason);
/* story_sentence() is what one event means; never NULL. */
const char	*story_sentence(const char *from, const char *to,
		    const char *reason);
/* story_is_worth_saying(): the sentence does not say that word already. */
bool	 story_is_worth_saying(const char *reason);

/* metrics.c */

#define METRICS_MAX	(8 << 20)	/* for buf_init() */

/* metrics_put() writes them all: 0, or an exit code after saying why not. */
int	 metrics_put(struct cli *, struct buf *);

/* json.c: to stdout, whose errors main() looks for at the end */

/* The cap of a buffer in which jout.h builds a line of --json. */
constexpr size_t JSON_OUTPUT_MAX = 1 << 28;

/* json_print_rows() prints each row as an object in a line of its own. */
void	 json_print_rows(const PGresult *);
void	 json_print_row(const PGresult *, int row);
/* Ends the object that is open in the buffer, and prints it as a line. */
void	 json_print_object(struct buf *);
/*
 * The others print parts of a larger object.  A row's members are its columns;
 * behind a column named text_only stand those that only people are shown.
 */
void	 json_put_members(const PGresult *, int row);	/* without the {} */
void	 json_put_rows(const PGresult *);		/* an array */
void	 json_put_text(const char *);			/* NULL is null */
void	 json_put_lines(const char *);			/* an array */

/* advice.c */

/*
 * advice_print() says what a person can do about a stopped task, and
 * advice_print_group() about the tasks of count rows that are alike.
 */
void	 advice_print(const struct cli *, FILE *, const PGresult *, int row,
	    const char *indent);
void	 advice_print_group(const struct cli *, FILE *, const PGresult *,
	    int row, int count, const char *indent);
/* advice_print_adopt() is the command that gives a task a request. */
void	 advice_print_adopt(const struct cli *, FILE *, const char *indent,
	    const char *task, const char *request_id);
/* The same for payonce.candidates() as compact JSON, unless that is NULL. */
void	 advice_print_candidates(const struct cli *, FILE *, const char *indent,
	    const char *task, const char *ids);

/* Why a search has left a task parked; the list ends with a NULL outcome. */
struct search_miss {
	const char	*outcome;	/* of payonce.adopt_found() */
	const char	*why;
	const char	*next;
};
extern const struct search_miss	 search_misses[];
/* advice_command() is "payonce" with the -c or -d in use; caller frees. */
char	*advice_command(const struct cli *);
/* advice_printf() is cli_advise() with that command, so also for a service. */
void	 advice_printf(const struct cli *, FILE *, const char *fmt, ...)
	    __attribute__((format(printf, 3, 4)));
/* advice_text() makes that of each `payonce VERB` in a text; caller frees. */
char	*advice_text(const struct cli *, const char *);

/* tasks.c */

/* Which tasks: what is NULL may be anything. */
struct task_filter {
	const char	*word;		/* an id or a dedupe key */
	const char	*text;		/* see payonce.mentions() */
	const char	*depth;		/* tasks searched without an index */
	const char	*kind;
	const char	*status;	/* a person's word or the database's */
	const char	*customer;
	const char	*job;
	const char	*since;		/* made then or later: time_of() */
	const char	*until;		/* made before */
	const char	*before;	/* with smaller ids than this */
	const char	*limit;
	bool		 is_brief;	/* see payonce.find_tasks() */
	bool		 is_any_case;	/* see any_case.sql */
	bool		 is_utc;	/* the default zone; else local */
};

/*
 * tasks_fault() says what is wrong with a filter, or NULL; the caller frees.
 * tasks_find() returns the newest that fit, and one more where there are more
 * than limit.  NULL: *ret_fault says that, or the database failed and said why.
 */
char	*tasks_fault(const struct task_filter *);
/* The same for what the database alone can tell; NULL: it is its own fault. */
char	*tasks_refusal(const PGresult *);
PGresult	*tasks_find(struct cli *, const struct task_filter *,
		    char **ret_fault);
/* Of such a row: what there is to say beside the status; the caller frees. */
char	*tasks_what(const PGresult *, int row);
/* And its cost: "$0.03", the estimate "~$0.03", or "reserved $0.03". */
void	 tasks_cost(const PGresult *, int row, char *ret, size_t cap);
/* Of a row of paid_attempts(); "" unless several attempts may be billed. */
enum { AGAIN_TEXT = 160 };
const char *tasks_lost_again(const PGresult *, int row, char ret[AGAIN_TEXT]);

#endif

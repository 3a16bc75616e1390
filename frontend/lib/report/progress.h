/*
 * progress.h - a job's progress, and the cost of an order or a retry, for the
 * command and the console.
 */
#ifndef PAYONCE_REPORT_PROGRESS_H
#define PAYONCE_REPORT_PROGRESS_H

#include "common/buf.h"
#include "frontend/lib/report/errors.h"

#define QUOTE_CURRENCIES	8
#define SUMMARY_MAX		512

struct quote {
	/* quote_basis() by "KIND/MODEL", to spare repeating it; or NULL. */
	const char *bases;
	int64_t	tasks;
	int64_t	unpriced;
	int64_t	unbounded;	/* without an output limit */
	int64_t	stored;		/* the vendor is asked to keep them */
	char	unknown_kind[72];
	struct {
		char	currency[72];
		char	amount[48];
	}	sums[QUOTE_CURRENCIES];
};

/* A refusal that waiting cannot cure, once no task in flight can go on. */
enum refusal_kind {
	REFUSED_NOTHING,
	REFUSED_ACCOUNT,	/* a wrong key, or no credit */
	REFUSED_BATCHES		/* the account's plan has no vendor batches */
};

struct progress {
	int64_t	total, done, failed, canceled, parked, open, in_flight;
	int64_t	unusable;		/* answers that a batch has rejected */
	bool	is_blocked;		/* by parked tasks, entirely */
	bool	is_held;		/* until a person acts */
	bool	awaits_budget;		/* the obstacle is a budget */
	char	counts[SUMMARY_MAX];	/* "5 failed, 494 of 500 done" */
	size_t	counts_len;		/* without the pace and the waits */
	char	obstacle[SUMMARY_MAX];	/* why tasks wait, or "" */
	char	errors[ERRORS_MAX];	/* see progress_errors() */
	enum refusal_kind refusal;
};

struct retry_plan {
	PGresult	*tasks;		/* task_id, retry_id, is_new, refusal */
	struct quote	 quote;
	char		 spent[SUMMARY_MAX];	/* a sentence */
};

/* Those that return int: 0, or an exit code after printing the error. */

/* progress.c */
int	 progress_read(struct cli *, const char *job, struct progress *);
/* "at the rate limit" for that enum bottleneck; NULL for none. */
const char *progress_bottleneck(int64_t);
/* The list for errors.h. */
struct jtext progress_errors(const struct progress *);
/* "$0.03 spent, $0.50 to come"; the caller frees. */
char	*job_money(struct cli *, const char *job);

/* watch_summary.c */
/* Prints counts, money and any obstacle; returns the number of lines. */
size_t	 watch_summary(struct cli *, const char *job, const struct progress *);

/* quote.c */

/* Adds the quote for the tasks of "WITH n AS (...)"; see quote_sums.sql. */
int	 quote_tasks(struct cli *, struct quote *, const char *with,
	    int nparams, const char *const *params);
/* Adds a task without a price for each row of sql: a pair is billed once. */
int	 quote_fallbacks(struct cli *, struct quote *, const char *sql,
	    const char *param);
/* Adds the result of a query with the columns of quote_sums.sql. */
int	 quote_add(struct cli *, struct quote *, const char *sql, int nparams,
	    const char *const *params);
void	 quote_merge(struct quote *, const struct quote *more);
/* Returns ret: "500 tasks, about $15.00". */
char	*quote_text(const struct quote *, char ret[SUMMARY_MAX]);
void	 quote_print_json(const struct quote *);
/* These add to an open JSON object: the quote's members, or only its sums. */
void	 quote_put_json(struct buf *, const struct quote *);
void	 quote_put_sums(struct buf *, const char *name, const struct quote *);
/* Tries a retry of ids ("{1,2}") and rolls it back.  PQclear() ret->tasks. */
int	 quote_retry(struct cli *, const char *ids, struct retry_plan *ret);

#endif

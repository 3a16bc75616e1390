/*
 * progress.h - a job's progress, and the cost of an order or a retry, for the
 * command and the console.
 */
#ifndef PAYONCE_REPORT_PROGRESS_H
#define PAYONCE_REPORT_PROGRESS_H

#include "common/buf.h"
#include "common/report/errors.h"

/* The estimates for a query that returns kind, model and input. */
#define QUOTE_SQL(tasks)	QUOTE_SQL_AT("e.cost", tasks)
#define QUOTE_SQL_AT(cost, tasks)					\
	"SELECT e.currency, sum(" cost ") AS cost, count(*) AS tasks, "	\
	"count(*) FILTER (WHERE e.cost IS NULL AND (k.kind IS NULL OR "	\
	"k.provider IS NOT NULL)) AS unpriced, min(n.kind) FILTER "	\
	"(WHERE k.kind IS NULL) AS unknown_kind FROM (" tasks ") n "	\
	"LEFT JOIN payonce.kind k ON k.kind = n.kind LEFT JOIN "	\
	"payonce.estimate(n.kind, n.input, n.model) e ON true GROUP BY 1"

#define QUOTE_CURRENCIES	8
#define SUMMARY_MAX		512

struct quote {
	int64_t	tasks;
	int64_t	unpriced;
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
/* The list for errors.h. */
struct jtext progress_errors(const struct progress *);
/* "$0.03 spent, $0.50 to come"; the caller frees. */
char	*job_money(struct cli *, const char *job);

/* quote.c */

/* Adds the result of a QUOTE_SQL() query. */
int	 quote_add(struct cli *, struct quote *, const char *sql, int nparams,
	    const char *const *params);
/* Returns ret: "500 tasks, about $15.00". */
char	*quote_text(const struct quote *, char ret[SUMMARY_MAX]);
void	 quote_put_json(const struct quote *);	/* members, to stdout */
/* Tries a retry of ids ("{1,2}") and rolls it back.  PQclear() ret->tasks. */
int	 quote_retry(struct cli *, const char *ids, struct retry_plan *ret);

#endif

/*
 * causes.h - what a stopped task's cause means, and what can be done next.
 *
 * payonce.task_cause() names the cause.  Every program that advises takes its
 * explanation and steps from here, and only chooses how to display them.
 */
#ifndef PAYONCE_REPORT_CAUSES_H
#define PAYONCE_REPORT_CAUSES_H

#include "frontend/lib/report/report.h"

/* They are offered in this order, so those that cost nothing come first. */
/* What repeating a run promises. */
#define SAME_IS_FREE	"identical requests are not bought again"

enum step {
	STEP_REPEAT,
	STEP_POLL,
	STEP_DOWNLOAD,
	STEP_STORE,
	STEP_KEEP_POLLING,
	STEP_TAKE_MATCH,
	STEP_SEARCH,
	STEP_SEARCH_AND_ASK,
	STEP_CANDIDATES,
	STEP_ENTER_ID,
	STEP_SUPPLY,
	STEP_ACCEPT,
	STEP_KEEP_ON_DISK,
	STEP_CORRECT_KEY,
	STEP_CORRECT_MODEL,
	STEP_FULL_PRICE,
	STEP_BUY_IF_ABSENT,
	STEP_BUY_IF_UNLISTED,
	STEP_BUY,
	STEP_BUY_UNPROVEN,
	STEP_RETRY_CORRECTED,
	STEP_RETRY,
	STEP_GIVE_UP,
	STEP_MAX
};

#define STEP(name)	(1u << STEP_##name)

/* A member is NULL if the step cannot be taken in that way. */
struct next_step {
	const char	*text;		/* introduces the command */
	const char	*verb;		/* "resolve"; the task follows it */
	const char	*action;	/* of resolve, with its options */
	const char	*note;		/* for that */
	const char	*option;	/* of a batch or run; "" adds none */
	const char	*dropped;	/* an option that this one leaves out */
	const char	*form;		/* the console's action */
	const char	*button;
};

struct cause {
	const char	*name;
	const char	*explanation;	/* NULL if the reason says it all */
	unsigned int	 steps;
};

extern const struct next_step	 next_steps[STEP_MAX];

/* Never NULL; an unknown name has no steps. */
const struct cause	*cause_find(const char *name);
/* Whether a miss in the provider's list does not show absence yet. */
bool	cause_is_lagging(const char *name);
/*
 * The steps that can work for a row with cause, provider, request_id, poll_url,
 * has_result and allows_lookup.
 * Without a configuration, the row alone decides.
 */
unsigned int	 cause_steps(const struct conf *, const PGresult *, int row);
/* The id of ours that the provider was given for that row, or NULL. */
const char	*cause_own_id(const struct conf *, const PGresult *, int row);
/* Whether a purchase is withheld, since the provider may have the result. */
bool		 cause_is_withheld(unsigned int steps);
/* The message of the gateway's error for a parked call; the caller frees. */
char		*cause_error(const char *name, const char *task, bool is_run);

#endif

/*
 * hold.h - when a kind slows down for a while, and when it is held.
 *
 * brake_note() only decides; the functions of a kind also tell the database.
 */
#ifndef PAYONCE_SUPERVISOR_HOLD_H
#define PAYONCE_SUPERVISOR_HOLD_H

#include <stdint.h>

#include "common/mono.h"

struct child;
struct frame;
struct kind;
struct limit;
struct super;

/* What the last submissions of a kind have come to. */
struct brake {
	unsigned int	 ambiguous;	/* in a row, without a usable answer */
	int64_t		 backoff_ms;	/* the last pause; 0: none */
	struct mono	 since;		/* the first of these pauses */
	struct mono	 paused_until;	/* no submission before this */
};

/* What a submission of the kind came to. */
enum brake_note {
	BRAKE_ANSWERED,		/* the provider answered with sense */
	BRAKE_AMBIGUOUS,	/* it did not: fewer are sent at once */
	BRAKE_THROTTLED,	/* it asks to slow down */
	BRAKE_UNSENT,		/* nothing was sent, whatever the cause */
	BRAKE_NEUTRAL		/* canceled, drained, or not its doing */
};

/* hold.c */

/*
 * asked_ms: the provider's Retry-After, < 0 when it named none.
 * *ret_delay_ms: how long the task should wait.
 */
void	brake_note(struct brake *, enum brake_note, int64_t asked_ms,
	    struct mono now, int64_t *ret_delay_ms);
bool	brake_is_paused(const struct brake *, struct mono now);
void	brake_reset(struct brake *);

/*
 * hold_kind_note() is brake_note() for a kind; what follows is written down
 * where other hosts and people see it.
 */
void	 hold_kind_note(struct super *, struct kind *, enum brake_note,
	    int64_t asked_ms, int64_t *ret_delay_ms, const char *detail);
/* Holds the kind, because its key or its account does not work. */
void	 hold_kind_account(struct super *, struct kind *, const char *detail);
/* Pauses the other kinds that use the key of this one. */
void	 hold_share_pause(struct super *, const struct kind *,
	    const char *detail);
/* Holds the kind for its account, until any of its requests is accepted. */
void	 hold_kind_doubt(struct super *, struct kind *, const char *detail);
void	 hold_kind_accepted(struct super *, struct kind *, int64_t task);
void	 hold_kind_release_account(struct super *);

/* Pauses a model after a throttled request of that kind. */
void	 hold_model_pause(struct super *, struct kind *, struct limit *,
	    int64_t asked_ms, int64_t *ret_delay_ms, const char *detail);
/*
 * Whether the kind's tasks of a paused model should return to the queue, so
 * that other models get their slots.  They are then not claimed for that time.
 */
bool	 hold_model_yields(struct super *, struct kind *, const struct limit *);

void	 hold_end_pauses(struct super *);	/* a person said so */

/* check.c */

void	 hold_check_start(struct super *, struct kind *, unsigned int checks,
	    bool checks_url,
	    int (*on_frame)(struct child *, const struct frame *));
/* status is that of the worker's exit. */
void	 hold_check_end(struct super *, struct kind *, int status);

#endif

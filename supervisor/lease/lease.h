/*
 * lease.h - how tasks come to this supervisor, and how it keeps them.
 *
 * All its tasks share one lease, renewed every third of it (renew.c).  claim.c
 * takes due tasks, and those whose holder is gone; tick.c asks the database
 * once a second whether there is anything to take.
 */
#ifndef PAYONCE_SUPERVISOR_LEASE_H
#define PAYONCE_SUPERVISOR_LEASE_H

#include <libpq-fe.h>
#include <stdint.h>

#include "common/mono.h"

struct event;
struct super;
struct task;

struct claims {
	bool		 is_asking;	/* one claim at a time */
	bool		 is_wanted;
	bool		 is_late_wanted;	/* with expired leases */
	unsigned int	 late_steps;	/* such claims in a row were full */
	struct mono	 asked_at;
	bool		 has_lost;	/* leases that we know nothing of */
	bool		 is_slow;	/* claims pass many dead rows */
};

struct tick {
	bool		 is_asking;
	bool		 is_wanted;
	bool		 wants_claim;	/* the next claim is its wish */
	struct mono	 asked_at;
	struct mono	 next;		/* not before */
	struct mono	 next_far;	/* also looks for expired leases */
	bool		 is_far;	/* the last one did */
	struct mono	 eager_until;	/* next_far comes each second */
	struct mono	 next_sweep;	/* for missed children */
	struct mono	 next_head;	/* of a busy kind with slow claims */
	struct mono	 next_busy;	/* looks at busy kinds */
	bool		 is_timed;	/* ev_due runs */
	struct event	*ev_due;	/* something is due then */
};

/* claim.c */
/* claim_hear() is told what the database announces. */
void	 claim_hear(struct super *, const char *channel, const char *payload);
void	 claim_run(struct super *);
/* claim_read_row() makes a task of a row: 0, or PO_E* and the log says why. */
int	 claim_read_row(struct super *, PGresult *, int row, struct task **ret);

/* tick.c */
void	 tick_run(struct super *);
void	 tick_note_claim(struct super *, int count);	/* it is answered */
void	 tick_second(struct super *);	/* one has passed */

/* renew.c */
void	 renew_run(struct super *);
void	 renew_cancel(struct super *, int64_t id);

#endif

/*
 * ceiling.h - the rate that a provider's free refusals show; a part of pace.h.
 */
#ifndef PAYONCE_SUPERVISOR_CEILING_H
#define PAYONCE_SUPERVISOR_CEILING_H

#include <stdint.h>

#include "common/mono.h"

/* Refusals that came together.  A turn is the number of a submission. */
struct ceiling_burst {
	uint64_t	 turn;		/* the first one that was refused */
	struct mono	 at;
	uint64_t	 refused;
	uint64_t	 end;		/* the latest turn at that time */
	double		 rate;		/* per second before it; 0: not known */
	double		 accepted;	/* from which that is measured */
	int64_t		 span_ms;
	bool		 is_confirmed;	/* by the measurement before */
	unsigned int	 misses;	/* measurements that disagreed */
};

/* All zero at first. */
struct ceiling {
	struct ceiling_burst	 last, previous;
	struct mono		 ignored_until;
	struct mono		 resumed_at;	/* after the last burst */
};

/* turn was sent at sent_at and refused; turns is the latest one. */
void	ceiling_note_refusal(struct ceiling *, uint64_t turn, uint64_t turns,
	    struct mono sent_at);
/* The microseconds from submission turn, made now, to the next; or 0. */
int64_t	ceiling_interval_us(struct ceiling *, uint64_t turn, struct mono now);

#endif

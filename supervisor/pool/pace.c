/*
 * pace.c - spaces the submissions of one model under one key.
 *
 * Once the provider's headers show less than half of the limit, what is left is
 * spread over the time until its reset.  That uses all of a fixed window, and
 * keeps a token bucket half full at its refill rate.
 *
 * Where a refusal may be billed, each one costs a task.  A pause alone would
 * lose a full burst every time it ends.  So the interval between submissions
 * doubles when the limit is reached and shrinks slowly with each success.
 * Further refusals in a row only lengthen the wait: the provider's window has
 * not ended yet.
 */
#include "supervisor/pool/pace.h"

#include <sys/param.h>

#include <stdlib.h>

enum {
	FIRST_US = 125000,
	MIN_US = 1000,
	MAX_US = 60000000,
	DECAY = 128,		/* 89 successes halve the interval */
	ROUNDS_MAX = 7,		/* at least three minutes of refusals */
	BURST_MS = 250,
	IDLE_MS = 300000
};

static void
forget_refusals(struct pace *p)
{
	p->interval_us = 0;
	p->rounds = 0;
	p->has_sent = false;
}

bool
pace_note_throttled(struct pace *p, struct mono now, int64_t pause_ms)
{
	static const int64_t waits_ms[ROUNDS_MAX] = { 0, 1000, 4000, 16000,
	    60000, 60000, 60000 };

	/* The refusals of one burst count once. */
	if (p->interval_us != 0 && !p->has_sent)
		return false;
	p->has_sent = false;
	if (p->rounds++ == 0)
		p->interval_us = p->interval_us == 0 ? FIRST_US :
		    p->interval_us < MAX_US / 2 ? p->interval_us * 2 : MAX_US;
	if (p->rounds >= ROUNDS_MAX) {
		p->rounds = 0;
		return true;
	}
	p->next_at = mono_add_ms(now, pause_ms > waits_ms[p->rounds] ?
	    pause_ms : waits_ms[p->rounds]);
	return false;
}

void
pace_note_accepted(struct pace *p)
{
	p->rounds = 0;
	/* An earlier request says nothing about this interval. */
	if (p->has_sent)
		p->interval_us -= p->interval_us / DECAY;
	if (p->interval_us < MIN_US)
		forget_refusals(p);
}

/*
 * Submissions that leave together reach the provider in any order.  Among their
 * responses, the one with the least left is therefore the most recent.
 */
void
pace_note_quota(struct pace *p, const struct quota *q, uint64_t turn,
    struct mono sent_at, struct mono now)
{
	const bool is_burst = turn <= p->quota_turns &&
	    llabs(mono_diff_ms(sent_at, p->quota_sent_at)) <= BURST_MS;
	int64_t left = 0;

	if ((turn < p->quota_turn && !is_burst) || turn > p->turns)
		return;
	if (!is_burst || q->left <= p->quota.left) {
		p->quota = *q;
		p->quota_turns = p->turns;
		p->quota_sent_at = sent_at;
		p->quota_until = mono_add_ms(now, q->reset_ms);
	}
	p->quota_turn = MAX(turn, p->quota_turn);
	q = &p->quota;
	left = q->left;
	/* The provider had not seen the submissions that followed. */
	if (mono_diff_ms(now, sent_at) < q->reset_ms)
		left -= (int64_t)(p->turns - p->quota_turn);
	if (2 * left >= q->limit)
		p->quota_us = 0;
	else
		p->quota_us = left > 0 ? q->reset_ms * 1000 / (left + 1) :
		    INT64_MAX;
}

void
pace_reset(struct pace *p)
{
	*p = (struct pace){ .turns = p->turns };
}

static int64_t
quota_wait_ms(const struct pace *p, struct mono now)
{
	if (p->quota_us == 0 || !mono_is_before(now, p->quota_until))
		return 0;
	return MIN(p->quota_us / 1000 - mono_diff_ms(now, p->last_at),
	    mono_diff_ms(p->quota_until, now) + 1);
}

int64_t
pace_take(struct pace *p, struct mono now)
{
	const int64_t wait_ms = quota_wait_ms(p, now);

	if (wait_ms > 0)
		return wait_ms;
	if (p->interval_us != 0 && mono_is_before(now, p->next_at))
		return mono_diff_ms(p->next_at, now) + 1;
	if (p->interval_us != 0 && mono_diff_ms(now, p->next_at) > IDLE_MS)
		forget_refusals(p);
	p->next_at = mono_add_ms(now, p->interval_us / 1000);
	p->has_sent = p->interval_us != 0;
	p->last_at = now;
	p->turns++;
	return 0;
}

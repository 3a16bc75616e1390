/*
 * pace.c - spaces the submissions of one model under one key.
 *
 * Once the provider's headers show less than half of the limit, what is left is
 * spread over the time until its reset.  That uses all of a fixed window, and
 * keeps a token bucket half full at its refill rate.
 *
 * Free refusals set a ceiling on the rate, also without headers (ceiling.c).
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
	CATCH_UP_MS = 50,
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
	if (p->rounds++ == 0) {
		p->interval_us = MIN(2 * p->interval_us, MAX_US);
		if (p->interval_us == 0)
			p->interval_us = FIRST_US;
	}
	if (p->rounds >= ROUNDS_MAX) {
		p->rounds = 0;
		return true;
	}
	p->next_at = mono_add_ms(now, MAX(pause_ms, waits_ms[p->rounds]));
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
 * The provider had not seen the submissions that followed the headers' own.  If
 * the response came after its reset, much of that was refilled meanwhile, so
 * the rate of refilling is used instead.
 */
static int64_t
quota_interval_us(const struct pace *p, struct mono now)
{
	const struct quota *q = &p->quota;
	const int64_t left = q->left - (int64_t)(p->turns - p->quota_turn);

	if (q->limit == 0 || 2 * left >= q->limit)
		return 0;
	if (mono_diff_ms(now, p->quota_sent_at) >= q->reset_ms)
		return q->reset_ms * (2 * q->left >= q->limit ? 900 : 1000) /
		    MAX(1, q->limit - q->left);
	if (left <= 0)
		return INT64_MAX;
	return q->reset_ms * 1000 / (left + 1);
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

	if ((turn < p->quota_turn && !is_burst) || turn > p->turns)
		return;
	if (!is_burst || q->left <= p->quota.left) {
		p->quota = *q;
		p->quota_turns = p->turns;
		p->quota_sent_at = sent_at;
		p->quota_until = mono_add_ms(now, MAX(q->reset_ms,
		    2 * mono_diff_ms(now, sent_at)));
	}
	p->quota_turn = MAX(turn, p->quota_turn);
	p->quota_us = quota_interval_us(p, now);
}

void
pace_note_refusal(struct pace *p, uint64_t turn, struct mono sent_at)
{
	if (turn <= p->turns)
		ceiling_note_refusal(&p->ceiling, turn, p->turns, sent_at);
}

/* Timers fire late, so the schedule continues from when this one was due. */
static void
schedule_next(struct pace *p, struct mono now)
{
	const int64_t us = ceiling_interval_us(&p->ceiling, p->turns, now);

	if (p->quota_us > 0 && mono_diff_ms(now, p->last_at) - CATCH_UP_MS <=
	    p->quota_us / 1000)
		p->last_at.ns += p->quota_us * 1000;
	else
		p->last_at = now;
	if (mono_diff_ms(now, p->ceiling_at) > CATCH_UP_MS)
		p->ceiling_at = now;
	p->ceiling_at.ns = us > 0 ? p->ceiling_at.ns + us * 1000 : 0;
}

void
pace_reset(struct pace *p)
{
	*p = (struct pace){ .turns = p->turns };
}

static int64_t
quota_wait_ms(const struct pace *p, struct mono now)
{
	int64_t reset_ms = p->quota.reset_ms -
	    mono_diff_ms(now, p->quota_sent_at);

	if (p->quota_us == 0)
		return 0;
	if (reset_ms <= 0)
		reset_ms = mono_diff_ms(p->quota_until, now) + 1;
	return MIN(p->quota_us / 1000 - mono_diff_ms(now, p->last_at),
	    reset_ms);
}

int64_t
pace_take(struct pace *p, struct mono now)
{
	int64_t wait_ms = 0;

	p->quota_us = 0;
	if (mono_is_before(now, p->quota_until))
		p->quota_us = quota_interval_us(p, now);
	if ((wait_ms = quota_wait_ms(p, now)) > 0)
		return wait_ms;
	if (mono_is_before(now, p->ceiling_at))
		return mono_diff_ms(p->ceiling_at, now) + 1;
	if (p->interval_us != 0 && mono_is_before(now, p->next_at))
		return mono_diff_ms(p->next_at, now) + 1;
	if (p->interval_us != 0 && mono_diff_ms(now, p->next_at) > IDLE_MS)
		forget_refusals(p);
	p->next_at = mono_add_ms(now, p->interval_us / 1000);
	p->has_sent = p->interval_us != 0;
	p->turns++;
	schedule_next(p, now);
	return 0;
}

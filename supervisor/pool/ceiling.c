/*
 * ceiling.c - the rate that a provider's free refusals show.
 *
 * At each refusal the provider's allowance is empty, so what it has accepted
 * between two refusals is its rate.  Submissions resume at about that rate and
 * speed up until the next refusal measures it again: slowly if the last two
 * measurements agree, and otherwise quickly.
 *
 * A spell of refusals in an outage measures as a very low rate.  So a low rate
 * must last for minutes to be confirmed, and until then it is left within a few
 * submissions.
 */
#include "supervisor/pool/ceiling.h"

#include <sys/param.h>

enum {
	FIRST_RATE = 16,	/* per second, after a single refusal */
	RATE_MAX = 2000,
	CUT_MAX = 8,		/* an outage must not pass for a low limit */
	SLOWEST_S = 8,		/* between submissions, unless confirmed */
	LASTING_MS = 120000,	/* this confirms a low rate */
	PROBE_US = 150000,
	MISSES_MAX = 5,
	STREAK = 8,		/* refusals within so many turns: */
	STREAK_TURNS = 16,
	FORGET_MS = 150000
};

/* Whether it has measured less than one submission a second. */
static bool
is_low(const struct ceiling_burst *b)
{
	return 1000 * b->accepted < (double)b->span_ms;
}

static void
measure(struct ceiling_burst *b, const struct ceiling_burst *previous)
{
	const double	 before = previous->rate;

	b->accepted = (double)(b->turn - previous->turn) -
	    (double)previous->refused;
	b->span_ms = MAX(1, mono_diff_ms(b->at, previous->at));
	/* A low rate is measured over several refusals. */
	if (is_low(b) && is_low(previous) && previous->span_ms < LASTING_MS) {
		b->accepted += previous->accepted;
		b->span_ms += previous->span_ms;
	}

	const double	 rate = 1000 * b->accepted / (double)b->span_ms;
	const bool	 agrees = rate > 0.8 * before && rate < 1.3 * before;

	b->is_confirmed = agrees && (!is_low(b) || b->span_ms >= LASTING_MS);
	b->misses = previous->misses + 1;
	if (previous->refused >= STREAK || (agrees && rate > 0.92 * before))
		b->misses = 0;
	b->rate = MAX(rate, before / CUT_MAX);
}

/* Refusals that come by chance are scattered, so a streak shows a limit. */
static bool
is_ignored(struct ceiling *c, uint64_t turns, struct mono sent_at)
{
	if (!mono_is_before(sent_at, c->ignored_until))
		return false;
	if (turns > c->last.turn + STREAK_TURNS)
		c->last = (struct ceiling_burst){ .turn = turns };
	if (++c->last.refused < STREAK)
		return true;
	c->ignored_until = (struct mono){ .ns = 0 };
	return false;
}

/* Refusals arrive in any order, so each one may correct the measurement. */
void
ceiling_note_refusal(struct ceiling *c, uint64_t turn, uint64_t turns,
    struct mono sent_at)
{
	struct ceiling_burst	*b = &c->last;

	if (turn <= c->previous.end || is_ignored(c, turns, sent_at))
		return;
	c->resumed_at = (struct mono){ .ns = 0 };
	if (b->rate <= 0 || turn > MAX(b->end, b->turn + b->refused)) {
		c->previous = *b;
		*b = (struct ceiling_burst){ .rate = FIRST_RATE };
	}
	if (b->refused++ == 0 || turn < b->turn) {
		b->turn = turn;
		b->at = sent_at;
	}
	b->end = turns;
	if (c->previous.rate > 0)
		measure(b, &c->previous);
	/* If the measurements never agree, the refusals have another cause. */
	if (b->misses > MISSES_MAX)
		*c = (struct ceiling){
		    .ignored_until = mono_add_ms(sent_at, FORGET_MS) };
}

int64_t
ceiling_interval_us(struct ceiling *c, uint64_t turn, struct mono now)
{
	const double	 sent = (double)(turn - c->last.end);
	double		 age, rate = c->last.rate;

	if (rate <= 0)
		return 0;
	if (!c->last.is_confirmed)
		rate = MAX(rate, 1.0 / SLOWEST_S);
	/* If the limit still holds, one submission is enough to show it. */
	if (!mono_is_set(c->resumed_at)) {
		c->resumed_at = now;
		return MAX(PROBE_US, (int64_t)(1e6 / rate));
	}
	age = (double)mono_diff_ms(now, c->resumed_at) / 1000;
	if (age * 1000 > FORGET_MS && age * c->last.rate > MIN(2 * sent, 200)) {
		*c = (struct ceiling){ .last.rate = 0 };
		return 0;
	}
	/*
	 * At a low rate, time alone would let a refusal follow too soon.  At a
	 * high one, the count alone would outrun the responses.
	 */
	if (c->last.is_confirmed) {
		age = MIN(age, sent / 2) / 40;
		rate *= 0.95 + age / 5 + age * age * age;
	} else {
		age = MIN(2 * age, sent / MIN(20, 14 * rate));
		rate *= 1 + age * age;
	}
	return rate < RATE_MAX ? (int64_t)(1e6 / rate) : 0;
}

/*
 * window.c - how many requests of a kind with `concurrency = auto` may be open.
 *
 * The window doubles after a round in which it was full, no request was refused
 * or failed, and responses took no longer than before.  If they took longer,
 * the provider only queues them, and the window is halved.  pace.c limits the
 * rate; a window that it keeps from filling does not grow.
 */
#include "supervisor/pool/window.h"

#include <sys/param.h>

#include "conf/conf.h"

enum {
	ANSWERS_AFTER_FAILURE = 64,
	JITTER_MS = 50,
	BILLS_KEPT = 16,
	PAUSE_ROUNDS_MAX = 64,
	BYTES_MAX = 64 << 20	/* of the inputs and their attachments */
};

/* A power cut loses the responses of all open requests. */
#define RISK_MAX_USD	1.0

unsigned int
window_size(const struct window *w)
{
	return (unsigned int)CONF_AUTO_FIRST << w->doublings;
}

static double
expected_cost(const struct window *w, size_t size)
{
	return MAX(w->last_risk, w->cost * MAX(1, (double)size / MAX(1,
	    w->size)));
}

enum bottleneck
window_cause(const struct window *w)
{
	if (w->bills == 0 && w->rounds > 0 && w->answers_until_growth == 0)
		return BOTTLENECK_NO_PRICE;
	return w->cause != BOTTLENECK_NONE ? w->cause : BOTTLENECK_GROWING;
}

enum bottleneck
window_check(const struct window *w, unsigned int open, size_t size)
{
	/* A task that was taken over has no place. */
	const unsigned int	 others = open - MIN(open, w->places);

	if (w->bytes > 0 && w->bytes + size > BYTES_MAX)
		return BOTTLENECK_SIZE;
	if (open < CONF_AUTO_FIRST)
		return BOTTLENECK_NONE;
	if (w->risk + others * w->cost + expected_cost(w, size) >
	    RISK_MAX_USD - 1e-9)
		return BOTTLENECK_RISK;
	if (open < window_size(w) && w->bills > 0)
		return BOTTLENECK_NONE;
	return window_cause(w);
}

void
window_enter(struct window *w, struct window_place *p, unsigned int open,
    size_t size, struct mono now)
{
	*p = (struct window_place){ .since = now, .size = (double)size,
	    .bytes = size, .risk = expected_cost(w, size) };
	w->bytes += size;
	if (w->sampled < window_size(w)) {
		w->sampled++;
		p->round = w->rounds + 1;
	}
	w->places += p->risk > 0;
	w->risk += p->risk;
	w->was_full |= open + 1 >= window_size(w) * 7 / 8;
}

/* A row may be dearer than the earlier ones by its options or attachments. */
void
window_note_bound(struct window *w, struct window_place *p, double usd)
{
	p->bound = usd;
	if (p->risk <= 0 || w->bound <= 0)
		return;
	w->last_risk = w->cost * usd / w->bound;
	w->risk += MAX(0, w->last_risk - p->risk);
	p->risk = MAX(p->risk, w->last_risk);
}

void
window_note_submitted(struct window *w, struct window_place *p)
{
	w->bytes -= MIN(w->bytes, p->bytes);
	p->bytes = 0;
}

static void
note_bill(struct window *w, const struct window_place *p, double usd)
{
	if (usd < 0 && p->bound <= 0) {
		w->bills = 0;
		return;
	}
	w->bills = MIN(w->bills + 1, BILLS_KEPT);
	w->cost += ((usd >= 0 ? usd : p->bound) - w->cost) / w->bills;
	w->size += (p->size - w->size) / w->bills;
	w->bound += (p->bound - w->bound) / w->bills;
}

/* Takes a round's mean response time, and returns whether it shows a queue. */
static bool
is_slow(struct window *w, double ms)
{
	/* If halving did not help, the answers themselves take longer. */
	if (w->usual_ms <= 0 || (w->doublings >= 2 && w->slow_ms > 0 &&
	    ms > 0.85 * w->slow_ms))
		w->usual_ms = ms;
	else if (w->doublings == 0 || ms < w->usual_ms ||
	    (w->slow_rounds == 0 && ms < 1.25 * w->usual_ms))
		w->usual_ms += (ms - w->usual_ms) / 2;
	w->slow_ms = 0;
	if (w->doublings > 0 &&
	    ms > JITTER_MS + w->usual_ms * (1.5 + 0.1 * w->doublings))
		w->slow_ms = ms;
	return w->slow_ms > 0;
}

/* One slow round may be chance, so only further ones delay the next try. */
static void
step_back(struct window *w)
{
	w->rounds_until_growth = MIN((1u << (2 * w->slow_rounds)) - 1,
	    PAUSE_ROUNDS_MAX);
	w->slow_rounds += w->rounds_until_growth < PAUSE_ROUNDS_MAX;
	w->slow_doublings = w->doublings--;
	w->cause = BOTTLENECK_SLOWER;
}

static void
resize(struct window *w)
{
	if (w->failed > 1 && w->failed * 20 > w->answered) {
		w->doublings -= w->doublings > 0;
		w->cause = BOTTLENECK_FAILURES;
	} else if (is_slow(w, w->sum_ms / w->answered))
		step_back(w);
	else if (w->answers_until_growth > 0)
		w->cause = BOTTLENECK_FAILURES;
	else if (w->rounds_until_growth > 0)
		w->rounds_until_growth--;
	else if (w->was_throttled)
		w->cause = BOTTLENECK_RATE;
	else if (window_size(w) >= CONF_AUTO_MOST)
		w->cause = BOTTLENECK_CONCURRENCY;
	else if (2 * window_size(w) * w->size > BYTES_MAX)
		w->cause = BOTTLENECK_SIZE;
	else if (w->was_full && w->bills > 0) {
		if (w->doublings++ > w->slow_doublings)
			w->slow_rounds = 0;
		w->cause = w->slow_rounds > 1 ? BOTTLENECK_SLOWER :
		    BOTTLENECK_GROWING;
	}
}

void
window_leave(struct window *w, struct window_place *p, enum window_end end,
    double usd, struct mono now)
{
	if (!mono_is_set(p->since))
		return;
	window_note_submitted(w, p);
	w->places -= p->risk > 0;
	w->risk = w->places > 0 ? w->risk - p->risk : 0;
	w->was_throttled |= end == WINDOW_THROTTLED;
	if (end == WINDOW_FAILED) {
		w->failed++;
		w->answers_until_growth = ANSWERS_AFTER_FAILURE;
	} else if (end == WINDOW_ANSWERED) {
		w->answers_until_growth -= w->answers_until_growth > 0;
		note_bill(w, p, usd);
	}
	if (p->round == w->rounds + 1 && end == WINDOW_ANSWERED) {
		w->answered++;
		w->sum_ms += (double)mono_diff_ms(now, p->since);
	} else if (p->round == w->rounds + 1)
		w->sampled--;
	*p = (struct window_place){ .round = 0 };
	/* A round does not wait for its slowest requests. */
	if (w->answered + w->failed < window_size(w) * 7 / 8)
		return;
	resize(w);
	w->rounds++;
	w->sampled = w->answered = w->failed = 0;
	w->sum_ms = 0;
	w->was_full = w->was_throttled = false;
}

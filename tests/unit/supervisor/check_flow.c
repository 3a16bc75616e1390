/*
 * check_flow.c - the pace and the window together, with a simulated clock and
 * vendor.
 */
#include <sys/param.h>

#include <stdio.h>
#include <stdlib.h>

#include "supervisor/pool/pace.h"
#include "supervisor/pool/slots.h"
#include "supervisor/pool/window.h"
#include "tests/unit/suite.h"

enum { OPEN_MAX = 256, STEP_MS = 5, FROM_MS = 20000, SEEDS = 10 };

static const struct scenario {
	const char	*name;
	double		 per_s, bucket_s;	/* its limit, or 0 */
	bool		 has_headers, is_fixed, varies, halves;
	int		 slots, answer_ms, seconds;
	int		 lag_ms;		/* for a mark, at most */
	unsigned int	 concurrency;		/* 0: auto */
	unsigned int	 most_open;		/* this must hold */
	double		 least_per_s;		/* and this */
	double		 most_refused;		/* of those accepted; 0: 5 % */
	double		 usd, errors, throttles;
} scenarios[] = {
	{ "headers", 50, 5, true, .least_per_s = 47 },
	{ "a large bucket", 50, 60, true, .seconds = 200, .least_per_s = 47 },
	{ "a small bucket", 50, 1, true, .least_per_s = 40 },
	{ "varying answers", 50, 5, true, .varies = true, .least_per_s = 45 },
	{ "slow answers", 10, 5, true, .answer_ms = 10000, .seconds = 600,
	    .least_per_s = 8 },
	{ "halved", 50, 5, true, .halves = true, .least_per_s = 34 },
	{ "no headers", 25, 5, .least_per_s = 22 },
	{ "no headers, varying", 25, 5, .varies = true, .least_per_s = 20 },
	{ "no headers, halved", 25, 5, .halves = true, .least_per_s = 16 },
	{ "no headers, a small bucket", 25, 1, .least_per_s = 19 },
	{ "no headers, a busy host", 25, 5, .lag_ms = 100, .least_per_s = 21 },
	{ "no headers, a slow host", 25, 5, .lag_ms = 500, .seconds = 200,
	    .least_per_s = 21 },
	{ "no headers, a high limit", 80, 2, .lag_ms = 100, .seconds = 200,
	    .least_per_s = 60 },
	{ "no headers, also random refusals", 25, 5, .throttles = 0.01,
	    .lag_ms = 100, .seconds = 300, .least_per_s = 5,
	    .most_refused = 0.2 },
	{ "no headers, by the minute", 25, 60, .is_fixed = true, .seconds = 620,
	    .least_per_s = 21 },
	{ "a low limit", 3, 5, true, .least_per_s = 2.7 },
	{ "a low limit, no headers", 3, 5, .least_per_s = 2.7 },
	{ "a low limit at 256", 3, 5, true, .concurrency = 256,
	    .least_per_s = 2.7 },
	{ "no headers at 256", 25, 5, .concurrency = 256, .least_per_s = 22 },
	{ "ten a minute", 1.0 / 6, 60, .seconds = 3000, .least_per_s = 0.15 },
	{ "three a minute", 0.05, 60, .seconds = 6000, .least_per_s = 0.045,
	    .most_refused = 0.12 },
	{ "six a minute", 0.1, 10, .seconds = 6000, .least_per_s = 0.08 },
	{ "no limit", .least_per_s = 120 },
	{ "random refusals", .concurrency = 256, .throttles = 0.01,
	    .seconds = 300, .least_per_s = 50 },
	{ "slots", .slots = 4, .answer_ms = 1000, .seconds = 600,
	    .least_per_s = 3.9, .most_open = 32 },
	{ "slots, varying", .slots = 4, .answer_ms = 1000, .varies = true,
	    .seconds = 600, .least_per_s = 3.6, .most_open = 32 },
	{ "errors", .errors = 0.2, .most_open = 16 },
	{ "no price", .usd = -1, .least_per_s = 3.9, .most_open = 8 },
	{ "dear", .usd = 0.2, .least_per_s = 3.9, .most_open = 8 },
	{ "four cents", .usd = 0.04, .least_per_s = 11, .most_open = 24 }
};

struct open_request {
	int64_t			 sent, due;
	uint64_t		 turn;
	bool			 has_arrived, is_retry;
	enum window_end		 end;
	struct quota		 quota;
	struct window_place	 place;
};

struct simulation {
	const struct scenario	*s;
	unsigned short		 random[3];
	struct pace		 pace;
	struct window		 window;
	struct open_request	 open[OPEN_MAX];
	unsigned int		 nopen, most_open, accepted, refused, retries;
	int64_t			 now, paused_until, pause_ms, slots[4];
	double			 per_s, credit;
};

static struct mono
at(int64_t ms)
{
	return mono_add_ms((struct mono){ .ns = 1 }, ms);
}

/* Varying answers take from 0.18 to 1.8 times the mean. */
static int64_t
answer_at(struct simulation *m)
{
	const double	 ms = (m->s->answer_ms > 0 ? m->s->answer_ms : 2000) *
			    (m->s->varies ? 0.182 + 1.636 * erand48(m->random) :
			    1);
	int64_t		*slot = m->slots;

	if (m->s->slots == 0)
		return m->now + (int64_t)ms;
	for (int i = 1; i < m->s->slots; i++)
		slot = m->slots[i] < *slot ? &m->slots[i] : slot;
	return *slot = MAX(*slot, m->now) + (int64_t)ms;
}

static void
receive(struct simulation *m, struct open_request *r)
{
	const double	 full = m->per_s * m->s->bucket_s;

	r->has_arrived = true;
	if ((m->per_s > 0 && m->credit < 1) ||
	    erand48(m->random) < m->s->throttles) {
		r->end = WINDOW_THROTTLED;
		r->due = m->now + 40;
		m->refused += m->now >= FROM_MS;
	} else {
		r->end = erand48(m->random) < m->s->errors ? WINDOW_FAILED :
		    WINDOW_ANSWERED;
		r->due = answer_at(m);
		m->credit--;
		m->accepted += m->now >= FROM_MS;
	}
	if (m->s->has_headers)
		r->quota = (struct quota){ (int64_t)m->credit, (int64_t)full,
		    (int64_t)(1000 * (full - m->credit) / m->per_s) };
}

static void
send_all(struct simulation *m)
{
	while (m->now >= m->paused_until && (m->s->concurrency > 0 ?
	    m->nopen < m->s->concurrency : window_check(&m->window, m->nopen,
	    100) == BOTTLENECK_NONE) && pace_take(&m->pace, at(m->now)) == 0) {
		struct open_request	*r = &m->open[m->nopen];

		*r = (struct open_request){ m->now, .turn = m->pace.turns };
		window_enter(&m->window, &r->place, m->nopen++, 100,
		    at(m->now));
		m->most_open = MAX(m->most_open, m->nopen);
		r->is_retry = m->retries > 0;
		m->retries -= r->is_retry;
		if (m->s->lag_ms == 0)
			receive(m, r);
		else
			r->due = m->now + nrand48(m->random) % m->s->lag_ms;
	}
}

/* As in hold.c and refusal.c: only a task's first refusal pauses the others. */
static void
back_off(struct simulation *m, const struct open_request *r)
{
	if (r->is_retry)
		return;
	m->retries++;
	if (m->now >= m->paused_until)
		m->pause_ms = MIN(m->pause_ms + 1000, 3000);
	m->paused_until = m->now + m->pause_ms;
}

static void
take_responses(struct simulation *m)
{
	unsigned int	 kept = 0;

	for (struct open_request *r = m->open; r < m->open + m->nopen; r++) {
		if (!r->has_arrived && r->due <= m->now)
			receive(m, r);
		if (r->due > m->now) {
			m->open[kept++] = *r;
			continue;
		}
		if (m->s->has_headers)
			pace_note_quota(&m->pace, &r->quota, r->turn,
			    at(r->sent), at(m->now));
		if (r->end == WINDOW_THROTTLED) {
			pace_note_refusal(&m->pace, r->turn, at(r->sent));
			back_off(m, r);
		} else if (m->now >= m->paused_until)
			m->pause_ms = 0;
		window_leave(&m->window, &r->place, r->end, m->s->usd,
		    at(m->now));
	}
	m->nopen = kept;
}

static void
simulate(const struct scenario *s, unsigned short seed)
{
	const int64_t		 end = s->seconds > 0 ? s->seconds * 1000 :
				    80000;
	struct simulation	 m = { s, { seed, seed, seed },
				    .per_s = s->per_s,
				    .credit = s->per_s * s->bucket_s };
	double			 per_s;

	for (; m.now < end; m.now += STEP_MS) {
		if (s->halves && m.now == (FROM_MS + end) / 2)
			m.per_s /= 2;
		if (!s->is_fixed)
			m.credit = MIN(m.per_s * s->bucket_s,
			    m.credit + m.per_s * STEP_MS / 1000);
		else if (m.now % 60000 == 0)
			m.credit = m.per_s * s->bucket_s;
		take_responses(&m);
		send_all(&m);
	}
	per_s = 1000.0 * m.accepted / (double)(end - FROM_MS);
	ck_assert_msg(per_s >= s->least_per_s &&
	    m.refused <= MAX(0.05, s->most_refused) * m.accepted &&
	    (s->most_open == 0 || m.most_open <= s->most_open),
	    "%s, seed %d: %.1f a second, %u refused of %u, %u open", s->name,
	    seed, per_s, m.refused, m.refused + m.accepted, m.most_open);
}

START_TEST(the_vendors_limit_is_found)
{
	const struct scenario	*s = &scenarios[_i];
	const bool		 is_random = s->varies || s->errors > 0 ||
				    s->throttles > 0 || s->lag_ms > 0;

	for (int seed = 1; seed <= (is_random ? SEEDS : 1); seed++)
		simulate(s, (unsigned short)seed);
}
END_TEST

/*
 * A shop orders twice a second, and for 90 s the vendor refuses all requests,
 * or those of every other period.  Expired steps waste some of the turns.
 */
START_TEST(a_spell_of_refusals_does_not_pass_for_a_low_limit)
{
	static const int	 periods_ms[] = { 90000, 2000, 5000, 20000 };
	const int		 period_ms = periods_ms[_i % 4];
	unsigned short		 random[3] = { (unsigned short)_i, 7, 7 };
	struct pace		 pace = {};
	int64_t			 next = 0, first = -1;
	int			 sent = 0;

	for (int64_t now = 0; now < 150000; now += STEP_MS) {
		if (now < next || pace_take(&pace, at(now)) != 0)
			continue;
		next = now + 500;
		if (now < 90000 && erand48(random) < 0.3)
			continue;
		if (now < 90000 && now / period_ms % 2 == 0) {
			pace_note_refusal(&pace, pace.turns, at(now));
			next = now + 1000 + nrand48(random) % 2000;
		} else if (now >= 90000 && first < 0)
			first = now;
		sent += now >= 120000;
	}
	ck_assert_msg(first >= 0 && first <= 100000 && sent >= 50,
	    "period %d ms: back at %lld ms, and %d of 60 sent later", period_ms,
	    (long long)first, sent);
}
END_TEST

START_TEST(a_dearer_row_counts_before_its_bill)
{
	struct window		 w = { .doublings = 3 };
	struct window_place	 p = { .round = 0 };

	window_enter(&w, &p, 0, 100, at(0));
	window_note_bound(&w, &p, 0.002);
	window_leave(&w, &p, WINDOW_ANSWERED, 0.001, at(1));
	ck_assert_int_eq(window_check(&w, 8, 100), BOTTLENECK_NONE);
	ck_assert_int_eq(window_check(&w, 8, 100000), BOTTLENECK_RISK);
	window_enter(&w, &p, 8, 100, at(2));
	window_note_bound(&w, &p, 1);
	ck_assert_int_eq(window_check(&w, 9, 100), BOTTLENECK_RISK);
	ck_assert_int_eq(window_check(&w, 7, 100), BOTTLENECK_NONE);
}
END_TEST

START_TEST(large_rows_limit_the_window)
{
	struct window		 w = { .doublings = 0 };
	struct window_place	 p;

	for (int i = 0; i < 1000; i++) {
		window_enter(&w, &p, window_size(&w) - 1, 3 << 20, at(i));
		window_leave(&w, &p, WINDOW_ANSWERED, 0.001, at(i + 1));
	}
	ck_assert_uint_eq(window_size(&w), 16);
	ck_assert_int_eq(window_cause(&w), BOTTLENECK_SIZE);
}
END_TEST

START_TEST(large_rows_limit_the_first_eight)
{
	struct window		 w = { .doublings = 0 };
	struct window_place	 p;

	ck_assert_int_eq(window_check(&w, 0, 99 << 20), BOTTLENECK_NONE);
	window_enter(&w, &p, 0, 40 << 20, at(0));
	ck_assert_int_eq(window_check(&w, 1, 20 << 20), BOTTLENECK_NONE);
	ck_assert_int_eq(window_check(&w, 1, 40 << 20), BOTTLENECK_SIZE);
	window_note_submitted(&w, &p);
	ck_assert_int_eq(window_check(&w, 1, 40 << 20), BOTTLENECK_NONE);
}
END_TEST

/* The share of its slots that ten minutes use, with responses of 2 s. */
static double
use_slots(struct slots *s, unsigned int limit, int from_ms, int *refused)
{
	int	 ends[8] = { 0 }, answered = 0;

	for (int ms = from_ms; ms < from_ms + 600000; ms += 10) {
		const struct mono	 now = mono_add_ms(at(0), ms);

		for (int i = 0; i < 8; i++) {
			if (ends[i] != 0 && ends[i] <= ms) {
				ends[i] = 0;
				s->open--;
				answered++;
			}
			if (ends[i] != 0 || slots_wait_ms(s, now) > 0)
				continue;
			slots_enter(s, now);
			if (s->open <= limit) {
				ends[i] = ms + 2000;
				continue;
			}
			s->open--;
			ck_assert(slots_note_refusal(s, -1, now));
			++*refused;
		}
	}
	s->open = 0;
	return answered / (300.0 * limit);
}

START_TEST(a_limit_on_concurrency_is_kept_and_probed)
{
	struct slots	 s = { .open = 0 };
	int		 refused = 0;

	ck_assert(!slots_note_refusal(&s, -1, at(0)));
	ck_assert(use_slots(&s, 2, 0, &refused) > 0.99);
	ck_assert(use_slots(&s, 6, 600000, &refused) > 0.9);
	ck_assert(use_slots(&s, 1, 1200000, &refused) > 0.99);
	ck_assert_int_lt(refused, 60);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("flow");
	TCase *tc = tcase_create("flow");

	tcase_add_loop_test(tc, the_vendors_limit_is_found, 0,
	    sizeof(scenarios) / sizeof(scenarios[0]));
	tcase_add_loop_test(tc,
	    a_spell_of_refusals_does_not_pass_for_a_low_limit, 0, 40);
	tcase_add_test(tc, a_dearer_row_counts_before_its_bill);
	tcase_add_test(tc, large_rows_limit_the_window);
	tcase_add_test(tc, large_rows_limit_the_first_eight);
	tcase_add_test(tc, a_limit_on_concurrency_is_kept_and_probed);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

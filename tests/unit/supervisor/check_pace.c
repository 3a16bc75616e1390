/*
 * check_pace.c - pacing against simulated rate limits.
 */
#include "supervisor/pool/pace.h"
#include "tests/unit/suite.h"

enum { TASKS = 2000 };

static const struct {
	int64_t	 requests, window_ms;
} limits[] = { { 1, 1000 }, { 30, 60000 }, { 50, 1000 }, { 500, 60000 } };

static struct mono
at(int64_t ms)
{
	return mono_add_ms((struct mono){ .ns = 1 }, ms);
}

/* The provider counts in fixed windows, and always asks for one second. */
START_TEST(most_of_a_queue_succeeds)
{
	struct pace p = { 0 };
	int64_t now = 0, window = 0, used = 0, failed = 0, wait = 0;

	for (int i = 0; i < TASKS; i++) {
		while ((wait = pace_take(&p, at(now))) > 0)
			now += wait;
		if (now / limits[_i].window_ms != window)
			used = 0;
		window = now / limits[_i].window_ms;
		if (used++ < limits[_i].requests) {
			pace_note_accepted(&p);
			continue;
		}
		failed++;
		ck_assert(!pace_note_throttled(&p, at(now), 1000));
	}
	ck_assert_int_gt(failed, 0);
	ck_assert_int_le(failed, TASKS * 5 / 100);
	ck_assert_int_le(window, 2 * (TASKS / limits[_i].requests));
}
END_TEST

/* The same limits, as windows and as buckets that report what is left. */
START_TEST(headers_avoid_every_refusal)
{
	const int64_t most = limits[_i / 2].requests;
	const int64_t span = limits[_i / 2].window_ms;
	const bool is_bucket = _i % 2;
	struct pace p = { 0 };
	struct quota q = { .limit = most };
	int64_t now = 0, last = 0, wait = 0, credit = most * span;

	for (int i = 0; i < TASKS; i++) {
		while ((wait = pace_take(&p, at(now))) > 0)
			now += wait;
		if (is_bucket)
			credit += (now - last) * most;
		if (credit > most * span ||
		    (!is_bucket && now / span != last / span))
			credit = most * span;
		last = now;
		ck_assert_int_ge(credit -= span, 0);
		q.left = credit / span;
		q.reset_ms = is_bucket ? span - credit / most :
		    span - now % span;
		pace_note_quota(&p, &q, p.turns, at(now), at(now));
	}
	ck_assert_int_le(now, TASKS * span / most * 105 / 100);
}
END_TEST

/*
 * 16 submissions leave 8 of 40, and the provider counts the last one first.
 * Each response frees a slot; they arrive in either order.
 */
START_TEST(a_reordered_burst_stays_within_the_limit)
{
	struct pace p = { 0 };
	struct quota q = { .limit = 40 };
	int sent = 0, turn = 0;

	for (int i = 0; i < 16; i++)
		ck_assert_int_eq(pace_take(&p, at(0)), 0);
	for (int done = 1; done <= 16; done++) {
		turn = _i == 0 ? done : 17 - done;
		q.left = 7 + turn;
		q.reset_ms = 50 * (40 - q.left);
		pace_note_quota(&p, &q, (uint64_t)turn, at(0), at(20));
		while (sent < done && pace_take(&p, at(20)) == 0)
			sent++;
	}
	ck_assert_int_le(sent, 8);
	/* The rest is spread over the 1600 ms until the reset. */
	ck_assert_int_eq(pace_take(&p, at(20 + 1600 / (9 - sent))), 0);
}
END_TEST

START_TEST(a_slow_response_does_not_replace_a_newer_one)
{
	struct pace p = { 0 };

	ck_assert_int_eq(pace_take(&p, at(0)), 0);
	ck_assert_int_eq(pace_take(&p, at(50000)), 0);
	pace_note_quota(&p, &(struct quota){ 32, 40, 12000 }, 2, at(50000),
	    at(50100));
	pace_note_quota(&p, &(struct quota){ 0, 40, 60000 }, 1, at(0),
	    at(50200));
	ck_assert_int_eq(pace_take(&p, at(50200)), 0);
}
END_TEST

START_TEST(a_lasting_limit_holds_the_kind)
{
	struct pace p = { 0 };
	int64_t now = 0;

	for (int i = 0; i < 64; i++)
		ck_assert(!pace_note_throttled(&p, at(now), 0));
	for (int round = 2; round <= 7; round++) {
		now += pace_take(&p, at(now));
		ck_assert_int_eq(pace_take(&p, at(now)), 0);
		ck_assert_int_gt(pace_take(&p, at(now)), 0);
		ck_assert(pace_note_throttled(&p, at(now), 0) == (round == 7));
	}
	ck_assert_int_gt(now, 180000);
}
END_TEST

START_TEST(an_idle_kind_starts_at_full_speed)
{
	struct pace p = { 0 };

	ck_assert(!pace_note_throttled(&p, at(0), 1000));
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(pace_take(&p, at(600000)), 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("pace");
	TCase *tc = tcase_create("pace");

	tcase_add_loop_test(tc, most_of_a_queue_succeeds, 0,
	    sizeof(limits) / sizeof(limits[0]));
	tcase_add_loop_test(tc, headers_avoid_every_refusal, 0,
	    2 * sizeof(limits) / sizeof(limits[0]));
	tcase_add_loop_test(tc, a_reordered_burst_stays_within_the_limit, 0, 2);
	tcase_add_test(tc, a_slow_response_does_not_replace_a_newer_one);
	tcase_add_test(tc, a_lasting_limit_holds_the_kind);
	tcase_add_test(tc, an_idle_kind_starts_at_full_speed);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

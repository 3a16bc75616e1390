/*
 * check_poll_times.c - when a poll worker polls next, and when it gives up.
 *
 * The tests read the timers that were set, and do not wait for them.
 */
#include <sys/time.h>

#include "worker/poll/poll.h"
#include "tests/unit/common/provider_tool.h"
#include "tests/unit/suite.h"

enum { LEASE_MS = 60000, INTERVAL_MAX_S = 600, DAY_MS = 86400000 };

static struct conf	*conf;
static struct worker	 worker = { .lease_ms = LEASE_MS };
static struct poll	 poller = { .w = &worker };
static struct poll_task	 task = { .p = &poller };

/* The task was submitted a day ago. */
static void
setup(void)
{
	conf = tool_conf("provider fal { poll { interval = 1 "
	    "interval_max = 600 } }");
	worker.provider = conf_find_provider(conf, "fal")->provider;
	ck_assert_ptr_nonnull(worker.base = event_base_new());
	ck_assert_int_eq(event_assign(&task.timer, worker.base, -1, 0,
	    poll_on_timer, &task), 0);
	task.submitted_at = mono_add_ms(mono_now(), -DAY_MS);
}

static void
teardown(void)
{
	event_base_free(worker.base);
	conf_free(&conf);
}

static time_t
schedule_poll_s(void)
{
	struct timeval	 due, now;

	poll_wait_longer(&task, -1);
	ck_assert(event_pending(&task.timer, EV_TIMEOUT, &due));
	ck_assert_int_eq(gettimeofday(&now, NULL), 0);
	return due.tv_sec - now.tv_sec;
}

START_TEST(measured_duration_respects_interval_max)
{
	task.early_ms = task.late_ms = (int64_t)3 * DAY_MS;
	ck_assert_int_lt(schedule_poll_s(), INTERVAL_MAX_S * 3 / 2);
}
END_TEST

START_TEST(age_does_not_delay_the_download_of_a_vendor_batch)
{
	static char	 answer[] = "{}";

	/* The roster is only compared with NULL. */
	task.roster = (struct roster *)&task;
	task.answer = answer;
	task.missed = 1;
	ck_assert_int_lt(schedule_poll_s(), INTERVAL_MAX_S / 10);
}
END_TEST

START_TEST(absent_request_is_polled_for_one_more_lease)
{
	poll_wait_first(&task);
	ck_assert(poll_extend(&task));
	ck_assert_int_gt(mono_left_ms(task.deadline), LEASE_MS);
	task.job.finding = "absent";
	ck_assert(poll_extend(&task));
	ck_assert_int_le(mono_left_ms(task.deadline), LEASE_MS);
}
END_TEST

int
main(void)
{
	Suite	*s = suite_create("poll times");
	TCase	*tc = tcase_create("poll times");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, measured_duration_respects_interval_max);
	tcase_add_test(tc, age_does_not_delay_the_download_of_a_vendor_batch);
	tcase_add_test(tc, absent_request_is_polled_for_one_more_lease);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

/*
 * check_clocks.c - leases are timed by CLOCK_BOOTTIME (law 9).
 *
 * That clock equals CLOCK_MONOTONIC until the machine is suspended, so a
 * comparison of times cannot tell the two apart.  This program replaces two
 * functions of the C library instead, and notes which clock they are given.
 */
#include <sys/syscall.h>

#include <errno.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "common/err.h"
#include "worker/submit/deadman.h"
#include "worker/submit/submit.h"
#include "tests/unit/suite.h"

static clockid_t	 last_clock;

int
clock_gettime(clockid_t clock_id, struct timespec *tp)
{
	last_clock = clock_id;
	return (int)syscall(SYS_clock_gettime, clock_id, tp);
}

int
timer_create(clockid_t clock_id, struct sigevent *evp, timer_t *timerid)
{
	(void)evp;
	(void)timerid;
	last_clock = clock_id;
	errno = EAGAIN;
	return -1;
}

START_TEST(time_includes_a_suspension)
{
	last_clock = CLOCK_REALTIME;
	(void)mono_now();
	ck_assert_int_eq(last_clock, CLOCK_BOOTTIME);
}
END_TEST

START_TEST(dead_man_timer_includes_a_suspension)
{
	last_clock = CLOCK_REALTIME;
	ck_assert_int_eq(deadman_arm((struct mono){ INT64_MAX }), PO_EIO);
	ck_assert_int_eq(last_clock, CLOCK_BOOTTIME);
}
END_TEST

/* A resend's idempotency key was checked only against its first lease. */
START_TEST(renewal_does_not_extend_a_resend)
{
	const struct msg_renewed m = { .task = 1, .attempt = 1,
				    .deadline_ns = 2000 };
	struct submit		 s = { .state = SUBMIT_STATE_PREPARING,
				    .job = { .task = 1, .attempt = 1,
				    .lease_end.ns = 1000 } };
	struct worker		 w = { .state = &s };

	s.job.mode = ASSIGN_RESEND;
	submit_ops.renewed(&w, &m);
	ck_assert_int_eq(s.job.lease_end.ns, 1000);
	s.job.mode = ASSIGN_SUBMIT;
	submit_ops.renewed(&w, &m);
	ck_assert_int_eq(s.job.lease_end.ns, 2000);
}
END_TEST

int
main(void)
{
	Suite	*s = suite_create("clocks");
	TCase	*tc = tcase_create("clocks");

	/* Check needs a working timer_create() for a test that it forks. */
	if (setenv("CK_FORK", "no", 1) != 0)
		return EXIT_FAILURE;
	tcase_add_test(tc, time_includes_a_suspension);
	tcase_add_test(tc, dead_man_timer_includes_a_suspension);
	tcase_add_test(tc, renewal_does_not_extend_a_resend);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

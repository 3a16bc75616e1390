/*
 * check_stall.c - a process stalls at a fault point for longer than its lease.
 *
 * The heartbeat and the dead-man timer must bring about the recovery that
 * doc/internals/FAULTPOINTS.md specifies, so these leases expire in real time.
 */
#include <stdio.h>

#include "tests/integration/crash/crash.h"
#include "tests/integration/suite.h"
#include "tests/lib/pgtest.h"

#define DELAY	"delay 5000"	/* exceeds RIG_SHORT_LEASE_S and a tick */

static const struct {
	const char	*point;
	const char	*action;
} stalls[] = {
	{ "submit.before_mark", "stop" },
	{ "submit.marked", "stop" },
	{ "submit.sent", "stop" },
	{ "submit.receipt", DELAY },
	{ "poll.polling", "stop" },
	{ "exec.started", "stop" },
	{ "super.claimed", DELAY },
	{ "super.marking", DELAY },
	{ "super.marked", DELAY },
	{ "super.recording", DELAY },
	{ "super.completing", DELAY },
};

START_TEST(test_stall)
{
	struct fault faults[FAULT_MAX];
	const size_t n = fault_table_read(rig_printf("%s/doc/internals/"
	    "FAULTPOINTS.md", rig_srcdir()), faults, FAULT_MAX);
	const char *point = stalls[_i].point;
	const struct fault *f = crash_find(faults, n, "delay", point);

	if (f == NULL)
		f = crash_find(faults, n, "kill", point);
	ck_assert_ptr_nonnull(f);
	crash_run(f, stalls[_i].action, RIG_SHORT_LEASE_S);
}
END_TEST

int
main(int argc, char **argv)
{
	Suite *s;
	TCase *tc;

	if (!rig_has_inject()) {
		(void)puts("SKIP: needs --enable-inject");
		return 77;
	}
	pgtest_start(argc, argv);
	s = suite_create("stall");
	tc = tcase_create("stall");
	tcase_set_timeout(tc, 180);
	for (int i = 0; i < (int)SUITE_COUNT(stalls); i++)
		if (crash_is_wanted(argv[1], stalls[i].action, stalls[i].point))
			tcase_add_loop_test(tc, test_stall, i, i + 1);
	suite_add_tcase(s, tc);
	return skip_run_suite(s);
}

/*
 * check_failover.c - the primary is killed in the middle of a busy run, its
 * standby takes over: nothing is paid twice, nothing is lost, also when the
 * standby lags and has forgotten marks and ids.
 */
#include <stdlib.h>

#include "tests/integration/crash/forget.h"

/* The hosts are known and the queue is full on both clusters. */
static void
set_up(int hosts)
{
	int i;

	rig->lenient_log = true;
	rig_mock_ask_no_marks(rig);
	rig_standby(rig, "open");
	rig->database = rig_printf("%s host=%s,%s/standby "
	    "target_session_attrs=read-write connect_timeout=3",
	    rig->conninfo, getenv("PGHOST"), getenv("PGHOST"));
	forget_know(hosts);
	for (i = 0; i < FORGET_TASKS; i++)
		(void)rig_enqueue(rig, i % 2 == 0 ? "image" : "pred",
		    FORGET_SLOW);
	rig_standby(rig, "caught-up");
}

static void
run_until_busy(int hosts)
{
	int h;

	for (h = 0; h < hosts; h++)
		rig_start_host(rig, h);
	rig_wait_posts(rig, 0, FORGET_TASKS / 3, 20000);
}

static void
wait_all(int64_t count)
{
	forget_lift_barrier();
	forget_wait_all(count);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.incarnation WHERE why = 'timeline' AND lifted_at IS NOT "
	    "NULL"), 1);
}

START_TEST(test_synchronous)
{
	set_up(1);
	rig_standby(rig, "sync");
	run_until_busy(1);
	rig_standby(rig, "promote");
	wait_all(FORGET_TASKS);
}
END_TEST

START_TEST(test_synchronous_killed)
{
	set_up(1);
	rig_standby(rig, "sync");
	run_until_busy(1);
	rig_kill(rig);
	rig_standby(rig, "promote");
	rig_start(rig);
	wait_all(FORGET_TASKS);
}
END_TEST

/* B31: the standby has nothing of the run. */
START_TEST(test_b31_lagging)
{
	set_up(1);
	rig_standby(rig, "stall");
	run_until_busy(1);
	rig_standby(rig, "promote");
	wait_all(FORGET_TASKS);
	ck_assert_int_ge(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE reason = 'receipt_recollected'"), 1);
}
END_TEST

START_TEST(test_lagging_killed)
{
	set_up(1);
	rig_standby(rig, "stall");
	run_until_busy(1);
	rig_kill(rig);
	rig_standby(rig, "promote");
	rig_start(rig);
	wait_all(FORGET_TASKS);
}
END_TEST

/* As reported of Aurora. */
START_TEST(test_lagging_without_wal_functions)
{
	(void)rig_sql(rig, "ALTER FUNCTION pg_current_wal_insert_lsn RENAME TO "
	    "hidden; CREATE FUNCTION pg_catalog.pg_current_wal_insert_lsn() "
	    "RETURNS pg_lsn LANGUAGE plpgsql AS "
	    "'BEGIN RAISE object_not_in_prerequisite_state; END'");
	set_up(1);
	rig_standby(rig, "stall");
	run_until_busy(1);
	rig_standby(rig, "promote");
	wait_all(FORGET_TASKS);
	ck_assert_int_gt(rig_sql_int(rig, "SELECT min(timeline) FROM "
	    "payonce.incarnation"), UINT32_MAX);
}
END_TEST

/* What the dead host bought is forgotten; the other one must not buy it. */
START_TEST(test_two_hosts)
{
	set_up(2);
	rig_standby(rig, "stall");
	run_until_busy(2);
	rig_kill(rig);
	rig_standby(rig, "promote");
	forget_host_waits(30000);
	rig_start_host(rig, 0);
	wait_all(FORGET_TASKS + 1);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_synchronous, test_synchronous_killed,
	    test_b31_lagging, test_lagging_killed, test_two_hosts,
	    test_lagging_without_wal_functions };

	suite_before = "pg-standby close";
	return suite_run(argc, argv, "failover", tests, SUITE_COUNT(tests),
	    120);
}

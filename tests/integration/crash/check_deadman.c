/*
 * check_deadman.c - never wake up and pay: submit workers stopped or held up
 * in every gap before their send, beyond their lease.  Somebody else, or a
 * person, finishes the task; who was stopped is continued and is dead.  The
 * ledger shows one charge.
 */
#include <sys/types.h>

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "tests/integration/suite.h"

#define LATE	"delay 30000"		/* far beyond the lease */

/* Every fault point of a submit worker before its request leaves. */
static const char *const points[] = {
	"submit.assigned", "submit.intent", "submit.before_mark",
	"submit.marking", "submit.marked",
};
#define NPOINTS	((int)SUITE_COUNT(points))

static pid_t	held[NPOINTS];

static void	dead_hold(const char *action);
static void	dead_finish(void);
static void	dead_continue(void);
static void	dead_reckon(void);
static void	dead_another_host(void);

/* The worker is stopped; its own supervisor gives the task to another. */
START_TEST(test_stopped_worker)
{
	dead_hold("stop");
	dead_finish();
	dead_continue();
	dead_reckon();
}
END_TEST

/*
 * The supervisor is stopped and its workers are late: nobody but the kernel
 * is left to kill them.
 */
START_TEST(test_stopped_supervisor)
{
	dead_hold(LATE);
	dead_another_host();
}
END_TEST

START_TEST(test_both_stopped)
{
	dead_hold("stop");
	dead_another_host();
}
END_TEST

/* One task per point; no worker is caught twice, for none goes on. */
static void
dead_hold(const char *action)
{
	int i;

	rig->lenient_log = true;
	rig->kinds = KIND_FAL("image", 8, "submit_workers = 8");
	rig_start(rig);
	for (i = 0; i < NPOINTS; i++)
		rig_inject(rig, points[i], action);
	for (i = 0; i < NPOINTS; i++)
		(void)rig_enqueue(rig, "image", NULL);
	for (i = 0; i < NPOINTS; i++)
		held[i] = rig_wait_taken(rig, points[i], 10000);
}

static void
dead_another_host(void)
{
	pid_t stopped = rig->hosts[0].pid;

	ck_assert_int_eq(kill(stopped, SIGSTOP), 0);
	rig_start_host(rig, 1);
	dead_finish();
	dead_continue();
	ck_assert_int_eq(kill(stopped, SIGCONT), 0);
	/* it learns of its losses, and serves on */
	rig_stop_host(rig, 1, 15000);
	(void)rig_enqueue(rig, "image", NULL);
	rig_wait_sql(rig, 15000, "SELECT bool_and(status = 'SUCCEEDED') FROM "
	    "payonce.generation_task");
	ck_assert_int_eq(rig_count_charges(rig, 0), NPOINTS + 1);
	dead_reckon();
}

/* What was marked is parked, and a person decides that it was not sent. */
static void
dead_finish(void)
{
	rig_wait_sql(rig, 25000, "SELECT bool_and(status IN ('SUCCEEDED', "
	    "'OUTCOME_UNKNOWN')) FROM payonce.generation_task");
	/* at least the one that had MARKED in its hands */
	ck_assert_int_ge(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN'"), 1);
	ck_assert_int_le(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN'"), 2);
	(void)rig_sql(rig, "SELECT count(payonce.resolve(id, 'requeue', "
	    "'ann', 'the provider lists nothing', force => true)) FROM "
	    "payonce.generation_task WHERE status = 'OUTCOME_UNKNOWN'");
	rig_wait_sql(rig, 15000, "SELECT bool_and(status = 'SUCCEEDED') FROM "
	    "payonce.generation_task");
}

/* SIGCONT finds nobody: gone, or a zombie of a stopped supervisor. */
static void
dead_continue(void)
{
	int i;

	for (i = 0; i < NPOINTS; i++) {
		(void)kill(held[i], SIGCONT);
		rig_wait_gone(rig, held[i], 1000);
	}
}

/* One request per task: none of those who were held has sent its own. */
static void
dead_reckon(void)
{
	int64_t tasks, i;

	tasks = rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task");
	for (i = 1; i <= tasks; i++) {
		ck_assert_int_eq(rig_count_posts(rig, i), 1);
		ck_assert_int_eq(rig_count_charges(rig, i), 1);
	}
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = {
		test_stopped_worker, test_stopped_supervisor,
		test_both_stopped,
	};

	if (!rig_has_inject()) {
		puts("fault points are not compiled in (--enable-inject)");
		return 77;
	}
	suite_lease_s = RIG_SHORT_LEASE_S;
	return suite_run(argc, argv, "deadman", tests, SUITE_COUNT(tests),
	    60);
}

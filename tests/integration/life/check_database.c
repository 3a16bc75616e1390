/*
 * check_database.c - the database goes away, comes back, sits behind a
 * pooler, is shared by two supervisors: nothing is paid twice, and nothing
 * stays behind.
 */
#include <sys/wait.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/integration/life/pooler.h"
#include "tests/integration/suite.h"
#include "tests/lib/pgtest.h"

#define TASK	"{\"mock\": {\"latency_ms\": 40, \"delay_ms\": 5}}"
#define OTHERS	"datname = current_database() AND pid <> pg_backend_pid() " \
	"AND application_name LIKE 'payonced%%'"

static void	database_enqueue(const char *kind, int count);
static void	database_wait_all(int64_t count, int timeout_ms);

/* Every connection is cut again and again while the queue is full. */
START_TEST(test_terminated_in_a_loop)
{
	int64_t end;

	rig->lenient_log = true;
	rig_start(rig);
	database_enqueue("image", 60);
	database_enqueue("pred", 30);
	end = rig_now_ms() + 4000;
	while (rig_now_ms() < end) {
		(void)rig_sql(rig, "SELECT count(pg_terminate_backend(pid)) "
		    "FROM pg_stat_activity WHERE " OTHERS);
		rig_pause_ms(60);
	}
	database_wait_all(90, 40000);
	ck_assert_int_eq(rig_count_charges(rig, 0), 90);
}
END_TEST

/* A restart of the server in the middle of it. */
START_TEST(test_restart)
{
	rig->lenient_log = true;
	rig_start(rig);
	database_enqueue("image", 40);
	rig_wait_posts(rig, 0, 8, 10000);
	rig_pg_ctl(rig, "restart");
	PQreset(rig->db);
	database_wait_all(40, 40000);
	ck_assert_int_eq(rig_count_charges(rig, 0), 40);
}
END_TEST

/*
 * The database is away for three leases.  A submitter that has not sent must
 * not send; one that has sent keeps its answer.
 */
START_TEST(test_away_for_three_leases)
{
	int64_t sent, unsent;
	pid_t worker = 0;

	rig->lease_s = RIG_SHORT_LEASE_S;
	rig->lenient_log = true;
	rig_start(rig);
	sent = rig_enqueue(rig, "pred", "{\"mock\": {\"delay_ms\": 900000}}");
	rig_wait_posts(rig, sent, 1, 10000);
	if (rig_has_inject())
		rig_inject(rig, "submit.before_mark", "stop");
	unsent = rig_enqueue(rig, "image", NULL);
	if (rig_has_inject())
		worker = rig_wait_taken(rig, "submit.before_mark", 10000);
	rig_pg_ctl(rig, "crash");
	if (worker != 0)
		(void)kill(worker, SIGCONT);	/* its lease may be over */
	rig_answer(rig);
	rig_pause_ms(3 * rig->lease_s * 1000);	/* the outage itself */
	if (rig_has_inject())
		ck_assert_int_eq(rig_count_posts(rig, unsent), 0);
	rig_pg_ctl(rig, "start");
	PQreset(rig->db);
	rig_wait_status(rig, sent, "SUCCEEDED", 30000);
	rig_wait_status(rig, unsent, "SUCCEEDED", 30000);
	ck_assert_int_eq(rig_count_posts(rig, sent), 1);
	ck_assert_int_eq(rig_count_posts(rig, unsent), 1);
}
END_TEST

/* A trigger of somebody's, against the id that the provider gave. */
static void
database_refuse_id(int64_t task)
{
	(void)rig_sql(rig, "CREATE FUNCTION no() RETURNS trigger LANGUAGE "
	    "plpgsql AS $$ BEGIN RAISE 'not that one'; END $$; CREATE TRIGGER "
	    "no BEFORE UPDATE ON payonce.generation_task FOR EACH ROW WHEN "
	    "(new.id = %lld AND new.remote_request_id IS NOT NULL) EXECUTE "
	    "FUNCTION no()", (long long)task);
}

/* What the row does not take stays in its receipt until it does. */
START_TEST(test_answer_refused)
{
	int64_t task;

	rig->lenient_log = true;
	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"delay_ms\": 900000}}");
	rig_wait_posts(rig, task, 1, 10000);
	database_refuse_id(task);
	rig_answer(rig);
	rig_wait_status(rig, task, "OUTCOME_UNKNOWN", 20000);
	ck_assert_str_eq(rig_reason(rig, task), "unstorable");
	/* not among those that go after receipt_retention */
	rig_pause_ms(500);
	ck_assert_int_eq(access(rig_printf("%s/receipts/open/%lld.1",
	    rig->hosts[0].state_dir, (long long)task), R_OK), 0);
	(void)rig_sql(rig, "DROP TRIGGER no ON payonce.generation_task");
	rig_stop(rig);
	rig_start(rig);
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	ck_assert_int_eq(rig_count_posts(rig, 0), 1);
}
END_TEST

/*
 * A server that is not safe any more is told of; nothing is claimed there, and
 * nothing marked.  Once that is put right, the work goes on by itself.
 */
START_TEST(test_unsafe_meanwhile)
{
	int64_t first, task;
	pid_t worker = 0;

	rig->lenient_log = true;
	rig_start(rig);
	if (rig_has_inject())
		rig_inject(rig, "submit.before_mark", "stop");
	first = rig_enqueue(rig, "image", NULL);
	if (rig_has_inject())
		worker = rig_wait_taken(rig, "submit.before_mark", 10000);
	else
		rig_wait_status(rig, first, "SUCCEEDED", 10000);
	(void)rig_sql(rig, "ALTER DATABASE %s SET synchronous_commit = off",
	    PQdb(rig->db));
	(void)rig_sql(rig, "SELECT count(pg_terminate_backend(pid)) FROM "
	    "pg_stat_activity WHERE " OTHERS);
	rig_wait_log(rig, 10000, "not claiming tasks: synchronous_commit is "
	    "off");
	if (worker != 0)
		(void)kill(worker, SIGCONT);	/* its lease may be over */
	task = rig_enqueue(rig, "image", NULL);
	rig_pause_ms(4000);	/* time to claim it */
	ck_assert_str_eq(rig_status(rig, task), "PENDING");
	if (rig_has_inject())
		ck_assert_int_eq(rig_count_posts(rig, 0), 0);
	(void)rig_sql(rig, "ALTER DATABASE %s RESET synchronous_commit",
	    PQdb(rig->db));
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	rig_wait_status(rig, first, "SUCCEEDED", 20000);
	ck_assert_int_eq(rig_count_posts(rig, 0), 2);
	ck_assert_int_eq(rig_count_log(rig, "not claiming tasks"), 1);
}
END_TEST

/* Of several receipts it refuses one: the others are heard. */
START_TEST(test_one_receipt_refused)
{
	int64_t tasks[3];
	size_t i;

	rig->lenient_log = true;
	rig_start(rig);
	for (i = 0; i < SUITE_COUNT(tasks); i++)
		tasks[i] = rig_enqueue(rig, "image",
		    "{\"mock\": {\"delay_ms\": 900000}}");
	rig_wait_posts(rig, 0, 3, 10000);
	rig_kill(rig);
	rig_answer(rig);
	for (i = 0; i < SUITE_COUNT(tasks); i++)
		while (!rig_has_receipt(rig, tasks[i], 1, "\"submitted\""))
			rig_pause_ms(20);
	database_refuse_id(tasks[1]);
	rig_start(rig);
	rig_wait_status(rig, tasks[0], "SUCCEEDED", 20000);
	rig_wait_status(rig, tasks[2], "SUCCEEDED", 20000);
	rig_wait_status(rig, tasks[1], "OUTCOME_UNKNOWN", 20000);
	rig_wait_log(rig, 20000, rig_printf("task=%lld.1: the database "
	    "rejected its receipt", (long long)tasks[1]));
	ck_assert_int_eq(rig_count_log(rig, "cannot be applied"), 0);
	(void)rig_sql(rig, "DROP TRIGGER no ON payonce.generation_task");
	rig_stop(rig);
	rig_start(rig);
	rig_wait_status(rig, tasks[1], "SUCCEEDED", 20000);
	ck_assert_int_eq(rig_count_posts(rig, 0), 3);
}
END_TEST

#define LISTENER	"FROM pg_stat_activity WHERE " OTHERS " AND " \
	"query ILIKE 'LISTEN%%'"

/* Only the listening connection dies: work is found all the same. */
START_TEST(test_listener_terminated)
{
	int64_t task;
	pid_t pid;

	rig->lenient_log = true;
	rig_start(rig);
	task = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	(void)rig_sql(rig, "SELECT count(pg_terminate_backend(pid)) "
	    LISTENER);
	task = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	/* nor is it missed where it only falls silent */
	rig_wait_sql(rig, 10000, "SELECT count(*) = 1 " LISTENER);
	pid = (pid_t)rig_sql_int(rig, "SELECT pid " LISTENER);
	ck_assert_int_eq(kill(pid, SIGSTOP), 0);
	task = rig_enqueue(rig, "image", NULL);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(kill(pid, SIGCONT), 0);
}
END_TEST

/* Two hosts on one database share the work, and no task is done twice. */
START_TEST(test_two_supervisors)
{
	rig_spawn_host(rig, 0);
	rig_spawn_host(rig, 1);
	rig_wait_ready(rig, 0, 20000);
	rig_wait_ready(rig, 1, 20000);
	database_enqueue("image", 80);
	database_enqueue("clip", 20);
	database_wait_all(100, 40000);
	ck_assert_int_eq(rig_count_posts(rig, 0), 100);
	ck_assert_int_eq(rig_count_charges(rig, 0), 100);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(DISTINCT host) FROM "
	    "payonce.task_event WHERE to_status = 'SUBMITTED'"), 2);
}
END_TEST

/* One of two hosts dies with its whole tree: the other takes over. */
START_TEST(test_host_lost)
{
	pid_t pids[64];
	size_t i, n;

	rig->lenient_log = true;
	rig_start_host(rig, 0);
	for (i = 0; i < 4; i++)
		(void)rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": "
		    "900000}}");
	rig_wait_sql(rig, 10000, "SELECT count(*) >= 4 FROM "
	    "payonce.generation_task WHERE status = 'SUBMITTED'");
	database_enqueue("image", 4);
	n = rig_list_workers(rig, "", pids, 64);
	rig_kill(rig);
	for (i = 0; i < n; i++)
		(void)kill(pids[i], SIGKILL);	/* it may have left by now */
	rig_expire_leases(rig);
	rig_finish(rig);
	rig_start_host(rig, 1);
	rig_wait_sql(rig, 30000, "SELECT count(*) = 0 FROM "
	    "payonce.generation_task WHERE status IN ('PENDING', 'RUNNING', "
	    "'SUBMITTED')");
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'"), 8);
	ck_assert_int_eq(rig_count_charges(rig, 0), 8);
}
END_TEST

/* A start of both at the same moment, on a full queue, again and again. */
START_TEST(test_two_starts_at_once)
{
	enum { ROUNDS = 20, TASKS = 6 };
	int i, round;

	rig->lenient_log = true;
	/* some are claimed by one dead payonced after the other */
	rig->kinds = KIND_FAL("image", 4, "max_requeues = 99");
	for (round = 0; round < ROUNDS; round++) {
		database_enqueue("image", TASKS);
		rig_spawn_host(rig, 0);
		rig_spawn_host(rig, 1);
		rig_wait_posts(rig, 0, rig_count_posts(rig, 0) + 2, 15000);
		for (i = 0; i < 2; i++) {
			(void)kill(rig->hosts[i].pid, SIGKILL);
			(void)rig_wait_exit(rig, i, 5000);
		}
	}
	rig_expire_leases(rig);
	rig_start_host(rig, 0);
	rig_start_host(rig, 1);
	rig_wait_sql(rig, 40000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status IN ('SUCCEEDED', "
	    "'OUTCOME_UNKNOWN')", ROUNDS * TASKS);
}
END_TEST

#define NEWS_OF_IMAGES "SELECT 'image' = ANY (news_of) FROM payonce.host_lease"

/* A host with a full queue asks for no announcements, until it is done. */
START_TEST(test_announcements)
{
	rig_start(rig);
	rig_wait_sql(rig, 10000, NEWS_OF_IMAGES);
	(void)rig_sql(rig, "SELECT count(payonce.enqueue('image', "
	    "'{\"mock\": {\"latency_ms\": 400}}')) "
	    "FROM generate_series(1, 60)");
	rig_wait_sql(rig, 10000, "SELECT NOT (" NEWS_OF_IMAGES ")");
	database_wait_all(60, 40000);
	rig_wait_sql(rig, 10000, NEWS_OF_IMAGES);
}
END_TEST

/*
 * A statement that we stop waiting for stops in the server, too: else it goes
 * on there, and the next one waits behind it.
 */
START_TEST(test_given_up_statement_ends)
{
	PGconn *other;
	int64_t end;

	rig->lenient_log = true;
	rig_start(rig);
	other = pgtest_connect(rig->db);
	pgtest_exec(other, "BEGIN; LOCK TABLE payonce.host_lease");
	rig_wait_log(rig, 50000, "no reply in time");
	end = rig_deadline(5000);
	while (rig_sql_int(rig, "SELECT count(*) FROM pg_stat_activity WHERE "
	    "wait_event_type = 'Lock' AND clock_timestamp() - query_start > "
	    "interval '29 s'") > 0) {
		ck_assert_msg(rig_now_ms() < end, "it goes on in the server");
		rig_pause_ms(20);
	}
	PQfinish(other);
}
END_TEST

/* Through a pooler in transaction mode: LISTEN is lost, polling is not. */
START_TEST(test_pgbouncer)
{
	struct pooler pooler;

	if (pooler_start(rig, &pooler) != 0) {
		puts("pgbouncer is not installed");
		return;
	}
	rig->lenient_log = true;
	rig->database = pooler.conninfo;
	rig_start(rig);
	database_enqueue("image", 20);
	database_wait_all(20, 40000);
	ck_assert_int_eq(rig_count_charges(rig, 0), 20);
	rig_stop(rig);
	pooler_stop(&pooler);
}
END_TEST

static void
database_enqueue(const char *kind, int count)
{
	(void)rig_sql(rig, "SELECT count(payonce.enqueue('%s', '%s')) FROM "
	    "generate_series(1, %d)", kind, TASK, count);
}

static void
database_wait_all(int64_t count, int timeout_ms)
{
	rig_wait_sql(rig, timeout_ms, "SELECT count(*) = %lld FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'",
	    (long long)count);
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = {
		test_terminated_in_a_loop, test_restart,
		test_away_for_three_leases, test_one_receipt_refused,
		test_answer_refused, test_unsafe_meanwhile,
		test_listener_terminated, test_two_supervisors,
		test_host_lost, test_two_starts_at_once, test_announcements,
		test_given_up_statement_ends, test_pgbouncer,
	};

	return suite_run(argc, argv, "database", tests, SUITE_COUNT(tests),
	    90);
}

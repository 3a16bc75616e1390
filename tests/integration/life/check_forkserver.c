/*
 * check_forkserver.c - many synchronous calls over TLS run at once, each in a
 * confined process of its own that does not depend on the fork server.
 */
#include <signal.h>
#include <string.h>

#include "tests/integration/suite.h"

#define CALLS	40

static void
start(void)
{
	rig->lenient_log = true;
	rig->lease_s = 10;
	rig_mock_use_tls(rig);
	rig->kinds = rig_printf("kind chat { provider = openai_chat model = m "
	    "concurrency = 100 }\n%s",
	    rig_mock_provider(rig, "openai_chat", "openai/v1"));
	rig_start(rig);
}

/* The mock holds the responses back until rig_answer(). */
static void
enqueue(int count)
{
	(void)rig_sql(rig, "SELECT count(payonce.enqueue('chat', "
	    "'{\"messages\": [], \"mock\": {\"delay_ms\": 600000}}')) FROM "
	    "generate_series(1, %d)", count);
}

static void
wait_succeeded(int count)
{
	rig_wait_sql(rig, 30000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED' AND "
	    "result_at IS NOT NULL", count);
}

static char *
privileges_of(pid_t pid)
{
	const char *const argv[] = { "grep", "-E",
	    "^(PPid|Uid|Gid|CapEff|NoNewPrivs|Seccomp)",
	    rig_printf("/proc/%d/status", (int)pid), NULL };
	char *out = NULL;

	ck_assert_int_eq(rig_run(rig, argv, &out), 0);
	return out;
}

START_TEST(test_a_crash_costs_one_attempt)
{
	pid_t by_exec, forked;

	start();
	enqueue(1);
	by_exec = rig_wait_worker(rig, "task 1 sent", 30000);
	enqueue(CALLS - 1);
	rig_wait_posts(rig, 0, CALLS, 30000);
	forked = rig_wait_worker(rig, rig_printf("task %d ", CALLS), 30000);
	ck_assert_str_eq(privileges_of(forked), privileges_of(by_exec));
	ck_assert_int_eq(kill(forked, SIGKILL), 0);
	ck_assert_int_eq(kill(rig_wait_worker(rig, "fork server", 5000),
	    SIGKILL), 0);
	rig_wait_status(rig, CALLS, "OUTCOME_UNKNOWN", 30000);
	enqueue(5);
	rig_wait_posts(rig, 0, CALLS + 5, 30000);
	rig_answer(rig);
	wait_succeeded(CALLS + 4);
	ck_assert_int_eq(rig_count_posts(rig, 0), CALLS + 5);
}
END_TEST

START_TEST(test_workers_outlive_the_supervisor)
{
	pid_t server;

	start();
	enqueue(CALLS);
	rig_wait_posts(rig, 0, CALLS, 30000);
	server = rig_wait_worker(rig, "fork server", 5000);
	rig_kill(rig);
	rig_wait_gone(rig, server, 10000);
	rig_answer(rig);
	rig_start(rig);
	rig_wait_sql(rig, 30000, "SELECT every(status = 'SUCCEEDED') FROM "
	    "payonce.generation_task");
	ck_assert_int_eq(rig_count_posts(rig, 0), CALLS);
}
END_TEST

START_TEST(test_new_key_ends_the_server)
{
	pid_t server;

	start();
	enqueue(8);
	rig_wait_posts(rig, 0, 8, 30000);
	server = rig_wait_worker(rig, "fork server", 5000);
	rig_write_file(rig, rig_printf("%s/secrets/openai", rig->dir),
	    "wrong\n", 0600);
	ck_assert_int_eq(kill(rig->hosts[0].pid, SIGHUP), 0);
	rig_wait_log(rig, 10000, "its configuration has changed");
	enqueue(1);
	rig_wait_log(rig, 10000, "kind=chat held, reason: account");
	rig_wait_gone(rig, server, 10000);
	rig_answer(rig);
	wait_succeeded(8);
}
END_TEST

START_TEST(test_unknown_tls_group_sends_nothing)
{
	rig->tls_groups = "no-such-group";
	start();
	enqueue(1);
	rig_wait_sql(rig, 30000, "SELECT reason = 'tls_failed' AND detail LIKE "
	    "'%%no-such-group%%' FROM payonce.generation_task");
	ck_assert_int_eq(rig_count_posts(rig, 0), 0);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_a_crash_costs_one_attempt,
	    test_workers_outlive_the_supervisor, test_new_key_ends_the_server,
	    test_unknown_tls_group_sends_nothing };

	return suite_run(argc, argv, "forkserver", tests, SUITE_COUNT(tests),
	    120);
}

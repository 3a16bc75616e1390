/*
 * check_lease.c - leases as the supervisor counts them: from before the
 * renewal was sent (law 9), and with everybody who has beaten.
 */
#include <string.h>

#include <event2/event.h>

#include "common/mem.h"
#include "supervisor/db/conn.h"
#include "supervisor/supervisor.h"
#include "tests/unit/suite.h"

#define LEASE_MS	3000

static struct conf	conf = { .lease_s = LEASE_MS / 1000 };
static struct super	super;
static struct pool	pool = { .role = ROLE_POLL };
static struct child	worker = { .pool = &pool };
static char		image[] = "image";
static struct kind	kind = { .name = image };
static struct task	*task;

/* One worker with task 7, and a connection that takes what is sent. */
static void
setup(void)
{
	super.conf = &conf;
	super.base = event_base_new();
	ck_assert_ptr_nonnull(super.base);
	RB_INIT(&super.tasks);
	TAILQ_INIT(&super.kinds);
	TAILQ_INSERT_TAIL(&super.kinds, &kind, link);
	TAILQ_INIT(&super.children);
	TAILQ_INSERT_TAIL(&super.children, &worker, all_link);
	ck_assert_int_eq(db_new(&super, &super_db_hooks, &super.db), 0);
	super.db->conns[0].state = CONN_IDLE;
	ck_assert_int_eq(task_new(7, &task), 0);
	task->child = &worker;
	ck_assert_int_eq(task_insert(&super.tasks, task), 0);
	super.ntasks[task->state]++;
	worker.has_beaten = true;
}

/* An answer of one row: names and values by turns, NULL at the end. */
static PGresult *
answer(const char *const *words)
{
	PGresAttDesc columns[48];
	PGresult *res = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);
	int i = 0, n = 0;

	memset(columns, 0, sizeof(columns));
	for (n = 0; words[2 * n] != NULL; n++)
		columns[n].name = (char *)(uintptr_t)words[2 * n];
	ck_assert_int_ne(PQsetResultAttrs(res, n, columns), 0);
	for (i = 0; i < n; i++)
		ck_assert_int_ne(PQsetvalue(res, 0, i,
		    (char *)(uintptr_t)words[2 * i + 1],
		    words[2 * i + 1] != NULL ?
		    (int)strlen(words[2 * i + 1]) : -1), 0);
	return res;
}

/* A claim has what is left of its host's lease. */
START_TEST(test_claimed)
{
	static const char *const row[] = { "id", "8", "kind", "image",
	    "status", "RUNNING", "lease_token", "5", "attempt", "1",
	    "created_us", "1", "marked_us", NULL, "provider", NULL, "model",
	    NULL, "own_id", NULL,
	    "idempotency_key", NULL, "remote_request_id", NULL, "poll_url",
	    NULL, "result_url", NULL, "cancel_url", NULL, "input", "{}",
	    "result", NULL, "parents", NULL, "poll_left_ms", NULL,
	    "fetch_left_ms", NULL, "out_ms", "0", "early_ms", NULL, "late_ms",
	    NULL, "is_marked", "f",
	    "has_result", "f", "idem_window", "0", "lookup_window", "0",
	    "cancel_requested", "f", "request", NULL, "requeues", "0",
	    "order_json", NULL, "is_budgeted", "f", "mark_token", NULL,
	    "omits_account", "f", "is_slow_poll", "f",
	    "is_id_unconfirmed", "f",
	    "body", NULL, "body_bytes", NULL, "origin", NULL,
	    NULL };
	struct task *t = NULL;
	PGresult *res = answer(row);

	super.claims.asked_at = mono_now();
	super.lease_end = mono_add_ms(super.claims.asked_at, 2000);
	ck_assert_int_eq(claim_read_row(&super, res, 0, &t), 0);
	ck_assert_int_eq(mono_diff_ms(t->deadline, super.lease_end), 0);
	PQclear(res);
}
END_TEST

START_TEST(test_renewed)
{
	static const char *const row[] = { "id", "7", "cancel_requested", "f",
	    NULL };
	struct db_call *call = NULL;
	PGresult *res = answer(row);
	struct mono sent;

	renew_run(&super);
	sent = mono_now();
	call = TAILQ_FIRST(&super.db->calls);
	ck_assert_ptr_nonnull(call);
	while (mono_diff_ms(mono_now(), sent) < 2)
		continue;
	call->fn(&super, DB_OK, res, call->arg);
	ck_assert(mono_is_set(task->deadline));
	ck_assert_int_le(mono_diff_ms(task->deadline, sent), LEASE_MS);
	ck_assert_int_eq(mono_diff_ms(task->deadline, super.lease_end), 0);
	PQclear(res);
}
END_TEST

/* A worker that may be hanging keeps the deadline that it has. */
START_TEST(test_silent_worker_is_not_renewed)
{
	static const char *const row[] = { "id", "7", "cancel_requested", "f",
	    NULL };
	struct db_call *call = NULL;
	PGresult *res = answer(row);

	worker.has_beaten = false;
	task->deadline.ns = 1234;
	renew_run(&super);
	call = TAILQ_FIRST(&super.db->calls);
	ck_assert_ptr_nonnull(call);
	call->fn(&super, DB_OK, res, call->arg);
	ck_assert_int_eq(task->deadline.ns, 1234);
	PQclear(res);
}
END_TEST

/* A renewal without memory is tried again, with all who had beaten. */
START_TEST(test_renew_without_memory)
{
	unsigned long n = 0;

	while (!super.is_renewing) {
		ck_assert(worker.has_beaten);
		memset(&super.next_renew, 0, sizeof(super.next_renew));
		mem_fail_after(++n);
		renew_run(&super);
		mem_fail_after(0);
	}
	ck_assert_uint_gt(n, 4);
	ck_assert(!worker.has_beaten);
	ck_assert_str_eq(TAILQ_FIRST(&super.db->calls)->params[1], "{7}");
}
END_TEST

/* One kind's shortage is its tasks' matter: the others go on. */
START_TEST(test_no_memory_for_a_pool)
{
	TAILQ_INIT(&super.pools);
	task->kind = &kind;
	mem_fail_after(1);
	task_event(&super, task, TE_ROW_SUBMIT);
	mem_fail_after(0);
	ck_assert_int_eq(task->state, TS_ENDING);
	ck_assert_int_eq(task->op, OP_RELEASE);
}
END_TEST

/* A slow tick is followed by a rest, but one that met an outage is not. */
START_TEST(test_rest_after_a_long_tick)
{
	const enum db_outcome outcome = _i == 0 ? DB_OK : DB_GONE;
	PGresult *res = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);
	struct db_call *call = NULL;

	super.state = SUPER_READY;
	super.session.state = SESSION_READY;
	super.tick.is_wanted = true;
	super.tick.next_far = mono_add_ms(mono_now(), 3600000);
	tick_run(&super);
	call = TAILQ_FIRST(&super.db->calls);
	ck_assert_ptr_nonnull(call);
	super.tick.asked_at = mono_add_ms(super.tick.asked_at, -31000);
	call->fn(&super, outcome, res, call->arg);
	ck_assert_int_eq(mono_left_ms(super.tick.next) > 1000,
	    outcome == DB_OK);
	PQclear(res);
}
END_TEST

/* Slow claims start at a head, and only a tick finds what lies before it. */
START_TEST(test_busy_kind_gets_ticks_while_claims_are_slow)
{
	static const struct {
		bool	 is_slow;
		int	 took_ms;
		bool	 gets_tick;
	} cases[] = { { true, 30, true }, { true, 31000, false },
	    { false, 30, false } };
	PGresult *res = PQmakeEmptyPGresult(NULL, PGRES_TUPLES_OK);

	super.state = SUPER_READY;
	super.session.state = SESSION_READY;
	super.tick.is_wanted = true;
	super.tick.next_far = mono_add_ms(mono_now(), 3600000);
	tick_run(&super);

	struct db_call *call = TAILQ_FIRST(&super.db->calls);

	super.tick.asked_at = mono_add_ms(mono_now(), -cases[_i].took_ms);
	call->fn(&super, DB_OK, res, call->arg);
	PQclear(res);
	kind.busy = 1;
	super.claims.is_slow = cases[_i].is_slow;
	super.state = SUPER_STOPPING;	/* so that the wish remains */
	super.tick.next_head = mono_add_ms(super.tick.next_head, -30000);
	tick_run(&super);
	ck_assert_int_eq(super.tick.is_wanted, cases[_i].gets_tick);
}
END_TEST

START_TEST(test_written_task_is_expected_for_two_periods)
{
	struct db_expected e = {};
	const struct mono now = mono_now();

	db_expected_add(&e, task, now);
	db_expected_add(&e, task, now);
	ck_assert_uint_eq(db_expected_count(&e, mono_add_ms(now, 100)), 1);
	db_expected_remove(&e, task);
	ck_assert_uint_eq(db_expected_count(&e, mono_add_ms(now, 100)), 0);
	db_expected_add(&e, task, mono_add_ms(now, 100));
	ck_assert_uint_eq(db_expected_count(&e, mono_add_ms(now, 300)), 0);
	db_expected_remove(&e, task);
	ck_assert_uint_eq(db_expected_count(&e, mono_add_ms(now, 300)), 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("lease");
	TCase *tc = tcase_create("lease");

	tcase_add_checked_fixture(tc, setup, NULL);
	tcase_add_test(tc, test_claimed);
	tcase_add_test(tc, test_renewed);
	tcase_add_test(tc, test_silent_worker_is_not_renewed);
	tcase_add_test(tc, test_renew_without_memory);
	tcase_add_test(tc, test_no_memory_for_a_pool);
	tcase_add_loop_test(tc, test_rest_after_a_long_tick, 0, 2);
	tcase_add_loop_test(tc, test_busy_kind_gets_ticks_while_claims_are_slow,
	    0, 3);
	tcase_add_test(tc, test_written_task_is_expected_for_two_periods);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

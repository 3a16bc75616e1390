/*
 * check_sql_receipts.c - what a receipt may do to a row, as a full table.
 */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "tests/integration/sql/sqltask.h"
#include "tests/lib/pgtest.h"
#include "tests/unit/suite.h"

#define NCLASSES	7
#define REJECTED	3
#define UNSENT		4

static const struct {
	const char	*class;
	const char	*request_id;
} classes[NCLASSES] = {
	{ "submitted", "r1" }, { "submitted", "r2" }, { "result", "NULL" },
	{ "rejected", "NULL" }, { "unsent", "NULL" }, { "throttled", "NULL" },
	{ "account", "NULL" }
};

/*
 * k known, s superseded (an event, nothing else); applied: P PENDING,
 * R RUNNING, S SUBMITTED, F FAILED
 */
static const struct {
	const char	*shape;
	const char	*want;
} table[] = {
	{ "waiting",		"SSRF" "kkk" },
	{ "pending",		"SSRF" "kkk" },
	{ "released",		"SSRF" "kkk" },
	{ "running_paid",	"SSRF" "kkk" },
	{ "marked",		"SSRF" "PPP" },
	{ "marked_result",	"SSks" "kss" },
	{ "submitted",		"ksSs" "kss" },
	{ "submitted_result",	"ksks" "kss" },
	{ "succeeded",		"ksks" "kss" },
	{ "failed",		"ksss" "kss" },
	{ "rejected",		"sssk" "kkk" },
	{ "canceled",		"ssss" "kkk" },
	{ "parked",		"SSSF" "PPP" },
	{ "parked_id",		"ksSs" "kss" },
};

#define NROWS	(sizeof(table) / sizeof(table[0]))

/* apply() gives one receipt and returns the verdict; the caller frees. */
static char *
apply(PGconn *db, long task, int attempt, int class)
{
	return pgtest_list(db, "SELECT verdict FROM payonce.apply_receipts("
	    "'h9', json_build_array(json_build_object('id', %ld, 'attempt', %d,"
	    " 'class', '%s', 'request_id', nullif('%s', 'NULL'), 'result', %s,"
	    " 'reason', 'why', 'detail', 'text', 'deadline_s', 600,"
	    " 'token', t.token(%ld))))", task, attempt,
	    classes[class].class, classes[class].request_id,
	    class == 2 ? "'{\"saved\":2}'" : "NULL", task);
}

static const char *
status_word(char letter)
{
	switch (letter) {
	case 'P': return "PENDING";
	case 'R': return "RUNNING";
	case 'S': return "SUBMITTED";
	case 'F': return "FAILED";
	default: return NULL;
	}
}

/* A request leaves behind a mark: the row must have had one. */
static bool
has_forgotten(const char *shape, int class)
{
	if (strcmp(shape, "running_paid") == 0)
		return class < REJECTED;
	return class <= REJECTED && (strcmp(shape, "waiting") == 0 ||
	    strcmp(shape, "pending") == 0 || strcmp(shape, "released") == 0);
}

static void
check_cell(PGconn *db, size_t row, int class)
{
	const char	*status;
	char		*before, *after, *verdict, *is;
	char		 want = table[row].want[class];
	long		 task, events;

	task = sqltask_make(db, table[row].shape);
	before = pgtest_value(db, "SELECT g FROM payonce.generation_task g"
	    " WHERE id = %ld", task);
	pgtest_exec(db, "DELETE FROM payonce.task_event");
	verdict = apply(db, task, 1, class);
	after = pgtest_value(db, "SELECT g FROM payonce.generation_task g"
	    " WHERE id = %ld", task);
	events = pgtest_int(db, "SELECT count(*) FROM payonce.task_event");
	is = sqltask_status(db, task);
	status = status_word(want);
	ck_assert_msg(strcmp(verdict, want == 'k' ? "known" : want == 's' ?
	    "superseded" : has_forgotten(table[row].shape, class) ?
	    "forgotten" : "applied") == 0, "%s(%s) on a %s task: %s",
	    classes[class].class, classes[class].request_id, table[row].shape,
	    verdict);
	if (status != NULL)
		ck_assert_msg(strcmp(is, status) == 0, "%s on a %s task: now "
		    "%s", classes[class].class, table[row].shape, is);
	else
		ck_assert_str_eq(before, after);
	/* one more where the row had forgotten that anything left */
	ck_assert_int_eq(events, want == 'k' ? 0 :
	    1 + has_forgotten(table[row].shape, class));
	free(verdict);
	mem_free(before);
	mem_free(after);
	mem_free(is);
}

START_TEST(every_pair)
{
	PGconn	*db = sqltask_new_db();
	int	 class;

	for (class = 0; class < NCLASSES; class++)
		check_cell(db, (size_t)_i, class);
	PQfinish(db);
}
END_TEST

/* Applied once, the same receipt is known from then on. */
START_TEST(repeat_is_known)
{
	PGconn	*db = sqltask_new_db();
	char	*verdict;
	long	 task;
	size_t	 row;
	int	 class;

	for (row = 0; row < NROWS; row++)
		for (class = 0; class < NCLASSES; class++) {
			if (status_word(table[row].want[class]) == NULL)
				continue;
			task = sqltask_make(db, table[row].shape);
			free(apply(db, task, 1, class));
			verdict = apply(db, task, 1, class);
			ck_assert_msg(strcmp(verdict, "known") == 0,
			    "second %s on a %s task: %s", classes[class].class,
			    table[row].shape, verdict);
			free(verdict);
		}
	PQfinish(db);
}
END_TEST

START_TEST(columns_after)
{
	PGconn	*db = sqltask_new_db();
	char	*list;
	long	 task = sqltask_make(db, "parked"), token;

	token = sqltask_token(db, task);
	free(apply(db, task, 1, 0));
	list = pgtest_list(db, "SELECT remote_request_id, lease_owner,"
	    " parked_at, attempt, poll_deadline_at >="
	    " created_at + interval '600 s'"
	    " FROM payonce.generation_task WHERE id = %ld", task);
	ck_assert_str_eq(list, "r1,,,1,t");
	free(list);
	/* the token of the life that parked it is dead */
	ck_assert_int_eq(sqltask_call(db, "park", task, token), 0);
	ck_assert_int_eq(sqltask_call(db, "complete", task, token), 0);

	task = sqltask_make(db, "marked");
	free(apply(db, task, 1, 4));
	list = pgtest_list(db, "SELECT attempt, submit_started_at, own_id,"
	    " reason, due FROM payonce.generation_task WHERE id = %ld", task);
	ck_assert_str_eq(list, "2,,,why,t");
	free(list);
	list = pgtest_list(db, "SELECT attempt, action, cost_actual,"
	    " submit_started_at IS NOT NULL, own_id IS NOT NULL FROM"
	    " payonce.past_attempt WHERE task_id = %ld", task);
	ck_assert_str_eq(list, "1,receipt,0,t,t");
	free(list);

	task = sqltask_make(db, "marked");
	free(apply(db, task, 1, 3));
	list = pgtest_list(db, "SELECT submit_started_at, cost_actual, reason"
	    " FROM payonce.generation_task WHERE id = %ld", task);
	ck_assert_str_eq(list, ",0,why");
	free(list);
	PQfinish(db);
}
END_TEST

START_TEST(a_person_has_the_last_word)
{
	PGconn	*db = sqltask_new_db();
	char	*verdict, *list;
	long	 task;
	int	 class;

	for (class = 0; class < NCLASSES; class++) {
		task = sqltask_make(db, "parked");
		pgtest_exec(db, "SELECT payonce.resolve(%ld, 'failed', 'bob',"
		    " 'gone')", task);
		verdict = apply(db, task, 1, class);
		ck_assert_str_eq(verdict, class == UNSENT ? "known" :
		    "superseded");
		free(verdict);
		task = sqltask_make(db, "parked");
		pgtest_exec(db, "SELECT payonce.resolve(%ld, 'requeue', 'bob',"
		    " 'gone')", task);
		verdict = apply(db, task, 1, class);
		ck_assert_str_eq(verdict, class == UNSENT ? "known" :
		    "superseded");
		free(verdict);
		/* but the money is known now */
		list = pgtest_list(db, "SELECT remote_request_id FROM"
		    " payonce.past_attempt WHERE task_id = %ld", task);
		ck_assert_str_eq(list, class < 2 ?
		    classes[class].request_id : "");
		free(list);
	}
	/* and counts: once for the attempt that was given up */
	task = sqltask_make(db, "parked");
	pgtest_exec(db, "SELECT payonce.resolve(%ld, 'requeue', 'bob',"
	    " 'gone')", task);
	list = pgtest_list(db, "SELECT verdict FROM payonce.apply_receipts("
	    "'h9', json_build_array(json_build_object('id', %ld, 'attempt', 1,"
	    " 'class', 'submitted', 'request_id', 'r7', 'cost', 0.75,"
	    " 'currency', 'USD', 'deadline_s', 60)))", task);
	ck_assert_str_eq(list, "superseded");
	free(list);
	list = pgtest_list(db, "SELECT attempt, spent, at_risk FROM"
	    " payonce.attempt_cost WHERE task_id = %ld", task);
	ck_assert_str_eq(list, "1,0.75,0");
	free(list);
	task = sqltask_make(db, "parked");
	pgtest_exec(db, "SELECT payonce.resolve(%ld, 'adopt', 'bob', 'seen',"
	    " request_id => 'r1')", task);
	verdict = apply(db, task, 1, 0);
	ck_assert_str_eq(verdict, "known");
	free(verdict);
	for (class = 1; class < NCLASSES; class++) {
		verdict = apply(db, task, 1, class);
		ck_assert_str_eq(verdict, class == UNSENT ? "known" :
		    "superseded");
		free(verdict);
	}
	list = pgtest_list(db, "SELECT status, remote_request_id, result FROM"
	    " payonce.generation_task WHERE id = %ld", task);
	ck_assert_str_eq(list, "SUBMITTED,r1,");
	free(list);
	PQfinish(db);
}
END_TEST

/*
 * "Unsent" speaks for one try of an attempt: it takes a mark back only where
 * that try won it, and where nothing can have been sent after it.
 */
START_TEST(unsent_speaks_for_itself)
{
	static const char *const changes[] = { "mark_token = mark_token - 1",
	    "mark_token = NULL", "idempotency_key = own_id" };
	PGconn	*db = sqltask_new_db();
	char	*verdict, *status;
	size_t	 i;
	long	 task;

	for (i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		task = sqltask_make(db, "parked");
		pgtest_exec(db, "UPDATE payonce.generation_task SET %s WHERE"
		    " id = %ld", changes[i], task);
		verdict = apply(db, task, 1, UNSENT);
		status = sqltask_status(db, task);
		ck_assert_str_eq(verdict, "known");
		ck_assert_str_eq(status, "OUTCOME_UNKNOWN");
		free(verdict);
		mem_free(status);
	}
	PQfinish(db);
}
END_TEST

/*
 * A failover lost a throttled try, so the attempt was sent again.  When
 * that refusal is replayed, it must not clear the second mark.  A mark that
 * was restored from a receipt has no token.
 */
START_TEST(refusal_keeps_another_mark)
{
	static const char *const shapes[] = { "marked", "parked" };
	static const char *const tokens[] = { "mark_token + 1", "NULL" };
	PGconn	*db = sqltask_new_db();

	for (int i = 0; i < 4; i++) {
		const long	 task = sqltask_make(db, shapes[i % 2]);
		char		*verdict;

		pgtest_exec(db, "UPDATE payonce.generation_task SET"
		    " mark_token = %s WHERE id = %ld", tokens[i / 2], task);
		verdict = apply(db, task, 1, _i);
		ck_assert_str_eq(verdict, "known");
		free(verdict);
	}
	ck_assert_int_eq(pgtest_int(db, "SELECT count(submit_started_at) FROM"
	    " payonce.generation_task WHERE attempt = 1"), 4);
	PQfinish(db);
}
END_TEST

/*
 * A refusal speaks for all requests of an attempt.  A look-up is none; with a
 * key there may have been a second one.
 */
START_TEST(refused_and_looked_up)
{
	PGconn	*db = sqltask_new_db();
	char	*verdict;
	long	 task = sqltask_make(db, "parked");

	pgtest_exec(db, "UPDATE payonce.generation_task SET lookup_until ="
	    " now() + interval '1 h', idempotency_key = own_id WHERE id = %ld",
	    task);
	verdict = apply(db, task, 1, REJECTED);
	ck_assert_str_eq(verdict, "known");
	free(verdict);
	pgtest_exec(db, "UPDATE payonce.generation_task SET idempotency_key ="
	    " NULL WHERE id = %ld", task);
	verdict = apply(db, task, 1, REJECTED);
	ck_assert_str_eq(verdict, "applied");
	free(verdict);
	verdict = sqltask_status(db, task);
	ck_assert_str_eq(verdict, "FAILED");
	mem_free(verdict);
	PQfinish(db);
}
END_TEST

START_TEST(many_at_once)
{
	PGconn	*db = sqltask_new_db();
	char	*list;

	sqltask_make(db, "parked");			/* 1 */
	sqltask_make(db, "marked");			/* 2 */
	sqltask_make(db, "submitted");			/* 3 */
	list = pgtest_list(db, "SELECT * FROM payonce.apply_receipts('h9',"
	    " (SELECT json_agg(r) FROM (VALUES"
	    " (3, 1, 'submitted', 'r1', NULL, NULL, NULL, NULL, 9),"
	    " (77, 1, 'unsent', NULL, NULL, NULL, NULL, NULL, 9),"
	    " (2, 1, 'rejected', NULL, NULL, NULL, 'a', 'b', 9),"
	    " (1, 1, 'submitted', 'r7', 0.5, 'EUR', NULL, NULL, 9),"
	    " (2, 2, 'unsent', NULL, NULL, NULL, NULL, NULL, 9))"
	    " r(id, attempt, class, request_id, cost, currency, reason, detail,"
	    " deadline_s))) ORDER BY id, attempt");
	ck_assert_str_eq(list, "1,1,applied;2,1,applied;2,2,known;"
	    "3,1,known;77,1,unknown");
	free(list);
	list = pgtest_list(db, "SELECT id, status, remote_request_id,"
	    " cost_actual, currency FROM payonce.generation_task ORDER BY id");
	ck_assert_str_eq(list, "1,SUBMITTED,r7,0.5,EUR;2,FAILED,,0,USD;"
	    "3,SUBMITTED,r1,,USD");
	free(list);
	/* receipts open the door for their own statement only */
	ck_assert_str_eq(pgtest_error(db, "BEGIN; SELECT payonce."
	    "apply_receipts('h9', json_build_array(json_build_object('id', %ld,"
	    " 'attempt', 1, 'class', 'rejected'))); UPDATE"
	    " payonce.generation_task SET status = 'FAILED', parked_at = NULL,"
	    " finished_at = now() WHERE id = %ld", sqltask_make(db, "parked"),
	    sqltask_make(db, "parked")), "23514");
	PQfinish(db);
}
END_TEST

static const char *const lacks_id[] = { "died_in_send_window", "lookup_missed",
    "lookup_failed", "lookup_shared" };

static long
park(PGconn *db, long task, const char *reason)
{
	return pgtest_int(db, "SELECT t.write('h1', %ld, %ld, '{\"op\":"
	    " \"park\", \"reason\": \"%s\"}')", task, sqltask_token(db, task),
	    reason);
}

/* A claim read the row before its receipt was told: it must not park that. */
START_TEST(what_is_told_is_not_parked)
{
	PGconn	*db = sqltask_new_db();
	long	 task = sqltask_make(db, "marked");
	char	*verdict = apply(db, task, 1, 0), *status;

	ck_assert_str_eq(verdict, "applied");
	free(verdict);
	ck_assert_int_eq(park(db, task, lacks_id[_i]), 0);
	status = sqltask_status(db, task);
	ck_assert_str_eq(status, "SUBMITTED");
	mem_free(status);
	/* A failed poll parks it, and so does that reason without an id. */
	ck_assert_int_eq(park(db, task, "http_404"), 1);
	task = sqltask_make(db, "marked");
	ck_assert_int_eq(park(db, task, lacks_id[_i]), 1);
	PQfinish(db);
}
END_TEST

START_TEST(a_lost_mark_counts_its_estimate)
{
	PGconn	*db = sqltask_new_db();
	long	 task = sqltask_make(db, "pending");

	pgtest_exec(db, "INSERT INTO payonce.kind (kind, estimate, by_host)"
	    " SELECT DISTINCT kind, 3, 'h' FROM payonce.generation_task;"
	    " SELECT payonce.apply_receipts('h', '[{\"id\": %ld,"
	    " \"attempt\": 1, \"class\": \"sent\"}]')",
	    task);
	ck_assert_int_eq(pgtest_int(db, "SELECT sum(coalesce(cost_estimated,"
	    " 0))::int FROM payonce.generation_task"), 3);
	PQfinish(db);
}
END_TEST

/* The id comes back only from the receipt of the row's own mark. */
START_TEST(a_finished_task_gets_its_lost_id)
{
	PGconn		*db = sqltask_new_db();
	const long	 task = sqltask_make(db, "marked");
	const bool	 is_other = _i >= 2;

	pgtest_exec(db, "SELECT t.call('%s', id, lease_token) FROM"
	    " payonce.generation_task; UPDATE payonce.generation_task SET"
	    " mark_token = mark_token + %d", _i % 2 ? "fail" : "complete",
	    is_other);
	for (int i = 0; i < 2; i++) {
		char *verdict = apply(db, task, 1, 0);

		ck_assert_str_eq(verdict, is_other ? "superseded" :
		    i == 0 ? "applied" : "known");
		free(verdict);
	}
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.generation_task WHERE finished_at IS NOT NULL AND"
	    " remote_request_id = 'r1'"), !is_other);
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.past_attempt"), 0);
	PQfinish(db);
}
END_TEST

int
main(int argc, char **argv)
{
	Suite	*suite = suite_create("sql_receipts");
	TCase	*tc = tcase_create("receipts");

	pgtest_start(argc, argv);
	suite_add_tcase(suite, tc);
	tcase_set_timeout(tc, 180);
	tcase_add_loop_test(tc, every_pair, 0, (int)NROWS);
	tcase_add_test(tc, repeat_is_known);
	tcase_add_test(tc, columns_after);
	tcase_add_test(tc, a_person_has_the_last_word);
	tcase_add_test(tc, unsent_speaks_for_itself);
	tcase_add_loop_test(tc, refusal_keeps_another_mark, UNSENT, NCLASSES);
	tcase_add_test(tc, refused_and_looked_up);
	tcase_add_test(tc, many_at_once);
	tcase_add_loop_test(tc, what_is_told_is_not_parked, 0,
	    (int)(sizeof(lacks_id) / sizeof(*lacks_id)));
	tcase_add_test(tc, a_lost_mark_counts_its_estimate);
	tcase_add_loop_test(tc, a_finished_task_gets_its_lost_id, 0, 4);
	return suite_run(suite);
}

/*
 * check_sql_shared.c - one request id for two tasks: noticed wherever an id
 * comes to a row, told once, and given by a person only when it is meant.
 */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "tests/integration/sql/sqltask.h"
#include "tests/lib/pgtest.h"
#include "tests/unit/suite.h"

/* "task: detail" of each event. */
#define TOLD	"SELECT string_agg(task_id || ': ' || detail, '; ' ORDER BY" \
	" task_id) FROM payonce.task_event WHERE reason = 'request_id_shared'"

static int	warnings;

static void
count_warning(void *arg, const char *text)
{
	(void)arg;
	warnings += strncmp(text, "INFO:", 5) != 0;
}

/* A database with tasks 1 to n, all marked, of kind and provider "a". */
static PGconn *
new_marked(long n)
{
	PGconn	*db = sqltask_new_db();

	warnings = 0;
	(void)PQsetNoticeProcessor(db, count_warning, NULL);
	pgtest_exec(db, "SELECT payonce.enqueue('a', '{}') FROM"
	    " generate_series(1, %ld); SELECT test.claim('h1', '{a}', '{a}',"
	    " '{m}', '{99}', 60, false); SELECT t.call('mark', id, t.token(id))"
	    " FROM payonce.generation_task", n);
	return db;
}

/* One batch: each of the tasks with the id beside it. */
static void
record(PGconn *db, const char *tasks, const char *ids)
{
	ck_assert_int_gt(pgtest_int(db, "SELECT count(*) FROM (SELECT"
	    " payonce.write('h1', json_agg(json_build_object('op', 'record',"
	    " 'id', i, 'token', t.token(i), 'request_id', r))) FROM"
	    " unnest('{%s}'::bigint[], '{%s}'::text[]) u(i, r)) x", tasks,
	    ids), 0);
}

static void
assert_told(PGconn *db, const char *want, int nwarnings)
{
	char	*told = pgtest_list(db, TOLD);

	ck_assert_str_eq(told, want);
	ck_assert_int_eq(warnings, nwarnings);
	free(told);
}

START_TEST(in_one_batch)
{
	PGconn	*db = new_marked(3);

	record(db, "1,2,3", "x,y,x");
	assert_told(db, "1: task 3 of a has it, too: x; "
	    "3: task 1 of a has it, too: x", 1);
	/* the batch comes again after a lost connection */
	record(db, "1,2,3", "x,y,x");
	assert_told(db, "1: task 3 of a has it, too: x; "
	    "3: task 1 of a has it, too: x", 1);
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.generation_task WHERE status = 'SUBMITTED'"), 3);
	PQfinish(db);
}
END_TEST

/* The first may have ended long before: a cache answers again. */
START_TEST(of_one_that_ended)
{
	PGconn	*db = new_marked(3);

	record(db, "1", "x");
	assert_told(db, "", 0);
	ck_assert_int_eq(sqltask_call(db, "complete", 1, sqltask_token(db,
	    1)), 1);
	record(db, "2,3", "x,z");
	assert_told(db, "1: task 2 of a has it, too: x; "
	    "2: task 1 of a has it, too: x", 1);
	PQfinish(db);
}
END_TEST

/* Another provider's ids are its own; a long one is compared as a whole. */
START_TEST(of_others)
{
	PGconn	*db = new_marked(4);

	pgtest_exec(db, "UPDATE payonce.generation_task SET provider = 'b'"
	    " WHERE id = 2");
	record(db, "1,2", "x,x");
	/* no compression makes 1024 bytes of these shorter */
	pgtest_exec(db, "SELECT payonce.write('h1', json_agg("
	    "json_build_object('op', 'record', 'id', 2 + n, 'token',"
	    " t.token(2 + n), 'request_id', k || n))) FROM (SELECT"
	    " left(string_agg(md5(i::text), ''),"
	    " 1023) AS k FROM generate_series(1, 32) i) x, generate_series(1,"
	    " 2) n");
	assert_told(db, "", 0);
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.generation_task WHERE status = 'SUBMITTED'"), 4);
	PQfinish(db);
}
END_TEST

START_TEST(by_a_receipt)
{
	PGconn	*db = new_marked(2);

	record(db, "1", "x");
	pgtest_exec(db, "SELECT payonce.apply_receipts('h9', '[{\"id\": 2,"
	    " \"attempt\": 1, \"class\": \"submitted\", \"request_id\": \"x\","
	    " \"deadline_s\": 60}]')");
	assert_told(db, "1: task 2 of a has it, too: x; "
	    "2: task 1 of a has it, too: x", 1);
	PQfinish(db);
}
END_TEST

/* Two tasks were parked in one second, and one request is found. */
START_TEST(by_a_person)
{
	PGconn	*db = new_marked(2);

	record(db, "1", "x");
	ck_assert_int_eq(sqltask_call(db, "park", 1, sqltask_token(db, 1)),
	    1);
	ck_assert_int_eq(sqltask_call(db, "park", 2, sqltask_token(db, 2)),
	    1);
	ck_assert_str_eq(pgtest_error(db, "SELECT payonce.resolve(2, 'adopt',"
	    " 'ann', 'found', request_id => 'x')"), "55000");
	assert_told(db, "", 0);
	pgtest_exec(db, "SELECT payonce.resolve(2, 'adopt', 'ann', 'found',"
	    " request_id => 'x', force => true)");
	assert_told(db, "1: task 2 of a has it, too: x; "
	    "2: task 1 of a has it, too: x", 1);
	ck_assert_int_eq(sqltask_call(db, "park", 2, pgtest_int(db, "SELECT"
	    " lease_token FROM test.claim('h1', '{a}', '{a}', '{m}', '{9}',"
	    " 60, true) WHERE id = 2")), 1);
	ck_assert_str_eq(pgtest_error(db, "SELECT payonce.resolve(2, 'adopt',"
	    " 'ann', 'found', request_id => repeat('x', 1025))"), "22023");
	/* the id that its own row has is asked again without more ado */
	pgtest_exec(db, "SELECT payonce.resolve(1, 'adopt', 'ann', 'again')");
	PQfinish(db);
}
END_TEST

/*
 * Task 1 has lost its answer, and the provider's list shows one request with
 * its input, x.  Where another task may have made it, it is no evidence.
 */
START_TEST(in_a_list)
{
	static const char	 same[] = "{\"text\": \"a\", \"n\": 1}";
	static const struct {
		const char	*name;
		const char	*input;		/* of task 2 */
		const char	*then;		/* what became of that */
		const char	*echo;
		bool		 is_shared;
	} cases[] = {
		{ "alone", NULL, "", "\"\"", false },
		{ "x is on its row", same, "SELECT t.call('record', 2,"
		    " t.token(2))", "\"\"", true },
		{ "it has another id", same, "SELECT payonce.write('h1',"
		    " json_build_array(json_build_object('op', 'record', 'id',"
		    " 2, 'token', t.token(2), 'request_id', 'y')))", "\"\"",
		    false },
		{ "still under way", same, "", "\"\"", true },
		{ "lost, too", same, "SELECT t.call('park', 2, t.token(2))",
		    "\"\"", true },
		{ "answered with its result", same, "SELECT t.call('complete',"
		    " 2, t.token(2))", "\"\"", true },
		{ "answered before", same, "SELECT t.call('complete', 2,"
		    " t.token(2)); UPDATE payonce.generation_task SET"
		    " finished_at = now() - interval '1 min' WHERE id = 2",
		    "\"\"", false },
		{ "sent long ago", same, "UPDATE payonce.generation_task SET"
		    " submit_started_at = now() - interval '2 h' WHERE id = 2",
		    "\"\"", false },
		{ "refused", same, "SELECT t.call('reject', 2, t.token(2))",
		    "\"\"", false },
		{ "of another model", same, "UPDATE payonce.generation_task"
		    " SET model = 'm2' WHERE id = 2", "\"\"", false },
		/* by another name, maybe with the same key */
		{ "of another provider", same, "UPDATE payonce.generation_task"
		    " SET provider = 'b' WHERE id = 2", "\"\"", true },
		{ "another input", "{\"text\": \"b\", \"n\": 1}", "",
		    "\"\"", false },
		{ "a default may stand in its place", "{\"text\": \"a\"}", "",
		    "\"\"", true },
		{ "the same text", "{\"text\": \"a\", \"n\": 2}", "",
		    "\"/text\"", true },
		{ "another text", "{\"text\": \"b\", \"n\": 1}", "",
		    "\"/text\"", false },
		{ "an attempt that a person gave up", NULL, "SELECT"
		    " t.call('park', 1, t.token(1)); SELECT payonce.resolve(1,"
		    " 'requeue', 'ann', 'lost', force => true); SELECT"
		    " test.claim('h1', '{a}', '{a}', '{m}', '{9}', 60, false);"
		    " SELECT t.call('mark', 1, t.token(1))", "\"\"", true },
	};
	PGconn	*db = sqltask_new_db();
	char	*status;
	size_t	 i;
	long	 won;

	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		pgtest_exec(db, "TRUNCATE payonce.generation_task,"
		    " payonce.past_attempt, payonce.task_event RESTART"
		    " IDENTITY CASCADE; SELECT payonce.enqueue('a', '%s');"
		    " %s%s%s SELECT test.claim('h1', '{a}', '{a}', '{m}',"
		    " '{9}', 60, false); SELECT t.call('mark', id,"
		    " t.token(id)) FROM payonce.generation_task; %s", same,
		    cases[i].input != NULL ? "SELECT payonce.enqueue('a', '" :
		    "", cases[i].input != NULL ? cases[i].input : "",
		    cases[i].input != NULL ? "');" : "", cases[i].then);
		won = pgtest_int(db, "SELECT count(*) FROM payonce.write('h1',"
		    " json_build_array(json_build_object('op', 'record', 'id',"
		    " 1, 'token', t.token(1), 'request_id', '%s', 'echo',"
		    " '[%s]'::json)))", strcmp(cases[i].name,
		    "x is on its row") == 0 ? "r1" : "x", cases[i].echo);
		status = pgtest_list(db, "SELECT concat_ws(' ', status,"
		    " reason, remote_request_id) FROM payonce.generation_task"
		    " WHERE id = 1");
		ck_assert_msg(won == !cases[i].is_shared && strcmp(status,
		    cases[i].is_shared ? "OUTCOME_UNKNOWN lookup_shared" :
		    "SUBMITTED x") == 0, "%s: %ld, %s", cases[i].name, won,
		    status);
		free(status);
	}
	PQfinish(db);
}
END_TEST

int
main(int argc, char **argv)
{
	Suite	*suite = suite_create("sql_shared");
	TCase	*tc = tcase_create("shared");

	pgtest_start(argc, argv);
	suite_add_tcase(suite, tc);
	tcase_set_timeout(tc, 180);
	tcase_add_test(tc, in_one_batch);
	tcase_add_test(tc, of_one_that_ended);
	tcase_add_test(tc, of_others);
	tcase_add_test(tc, by_a_receipt);
	tcase_add_test(tc, by_a_person);
	tcase_add_test(tc, in_a_list);
	return suite_run(suite);
}

/*
 * check_sql_big.c - the claim among a million finished tasks.
 *
 * Reads the plans that the functions really used (auto_explain) and the
 * number of rows that were touched, not only the planner's intention.
 */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "tests/lib/pgtest.h"
#include "tests/unit/suite.h"

#define PLANS_CAP	(1u << 20)

static char	plans[PLANS_CAP];

static void
take_notice(void *arg, const PGresult *res)
{
	const char	*text = PQresultErrorField(res,
			    PG_DIAG_MESSAGE_PRIMARY);
	size_t		 len = strlen(plans);

	(void)arg;
	if (text != NULL)
		snprintf(plans + len, sizeof(plans) - len, "%s\n", text);
}

static void
fill(PGconn *db)
{
	pgtest_exec(db, "SET synchronous_commit = off");
	pgtest_exec(db, "ALTER TABLE payonce.generation_task DISABLE TRIGGER"
	    " USER");
	pgtest_exec(db, "INSERT INTO payonce.generation_task (kind, status,"
	    " input, result, provider, finished_at) SELECT 'image',"
	    " 'SUCCEEDED', '{}', '{}', 'mock', now()"
	    " FROM generate_series(1, 1000000)");
	/* before all others, and for a host that is not there */
	pgtest_exec(db, "INSERT INTO payonce.generation_task (kind, input,"
	    " priority, files_host) SELECT 'image', '{}', 0, 'gone'"
	    " FROM generate_series(1, 100000)");
	pgtest_exec(db, "INSERT INTO payonce.generation_task (kind, input,"
	    " priority, run_at, due) SELECT CASE WHEN i %% 5 = 0 THEN 'clip'"
	    " ELSE 'image' END, '{}', i %% 7, CASE WHEN i %% 2 = 0 THEN now()"
	    " ELSE now() + interval '1 day' END, i %% 2 = 0"
	    " FROM generate_series(1, 100000) AS i");
	pgtest_exec(db, "ALTER TABLE payonce.generation_task ENABLE TRIGGER"
	    " USER");
}

static void
watch_plans(PGconn *db)
{
	plans[0] = '\0';
	PQsetNoticeReceiver(db, take_notice, NULL);
	pgtest_exec(db, "LOAD 'auto_explain'");
	pgtest_exec(db, "SET auto_explain.log_min_duration = 0;"
	    " SET auto_explain.log_nested_statements = on;"
	    " SET client_min_messages = log");
}

#define CLAIM								\
	"SELECT count(*) FROM test.claim('h', '{image,clip}',"	\
	" '{mock,mock}', '{m,m}', '{10,10}', 60, true)"

static void
check_claim(PGconn *db)
{
	plans[0] = '\0';
	ck_assert_int_eq(pgtest_int(db, CLAIM), 20);
	ck_assert_ptr_nonnull(strstr(plans, "using task_due on"));
	/* by the index itself or by a bitmap of it */
	ck_assert_ptr_nonnull(strstr(plans, " task_in_flight "));
	ck_assert_msg(strstr(plans, "Seq Scan on generation_task") == NULL,
	    "%s", plans);
}

/* the numbers of rows read by index and by scan, of the whole database */
static long
tuples_read(PGconn *db)
{
	pgtest_flush_stats(db);
	pgtest_exec(db, "SELECT pg_stat_clear_snapshot()");
	return pgtest_int(db, "SELECT seq_tup_read + idx_tup_fetch FROM"
	    " pg_stat_user_tables WHERE relname = 'generation_task'");
}

/* What a customer has waiting is set aside without a look at all that waits. */
static void
check_budget(PGconn *db)
{
	long	before, after;

	pgtest_exec(db, "SET client_min_messages = warning;"
	    " SELECT payonce.configure('h', '{\"kinds\": {}, \"budgets\":"
	    " {\"each\": {\"hard\": 0.01, \"currency\": \"USD\", \"per\":"
	    " \"day\", \"customer\": \"*\"}}}'), payonce.enqueue('image',"
	    " '{}', customer => 'acme', priority => 0) FROM"
	    " generate_series(1, 20)");
	/* from where the tasks of customers begin */
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM test.claim('h',"
	    " '{image}', '{mock}', '{m}', '{20}', 60, false, ARRAY[ROW(0, 1,"
	    " 0)::payonce.place])"), 20);
	before = tuples_read(db);
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM payonce.write("
	    "'h', (SELECT json_agg(json_build_object('op', 'mark', 'id', id,"
	    " 'token', lease_token, 'cost', 0.03)) FROM"
	    " payonce.generation_task WHERE status = 'RUNNING' AND customer ="
	    " 'acme'))"), 0);
	after = tuples_read(db);
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.generation_task WHERE customer = 'acme' AND NOT due"),
	    20);
	ck_assert_msg(after - before < 10000, "a full budget read %ld rows",
	    after - before);
}

START_TEST(claim_uses_its_index)
{
	PGconn	*db = pgtest_new_db(), *fresh;
	long	 before, after;

	/* A plan that was made while the table was empty has to do, too. */
	ck_assert_int_eq(pgtest_int(db, CLAIM), 0);
	fill(db);
	watch_plans(db);
	check_claim(db);

	before = tuples_read(db);
	pgtest_exec(db, "SET client_min_messages = warning");
	ck_assert_int_eq(pgtest_int(db, CLAIM), 20);
	after = tuples_read(db);
	ck_assert_msg(after - before < 500, "a claim of 20 read %ld rows",
	    after - before);

	/* and one with good statistics */
	pgtest_exec(db, "ANALYZE payonce.generation_task");
	fresh = pgtest_connect(db);
	watch_plans(fresh);
	check_claim(fresh);
	ck_assert_int_eq(pgtest_int(fresh, "SELECT count(*) FROM"
	    " payonce.generation_task WHERE status = 'RUNNING' AND priority"
	    " > 0"), 0);

	/* the others find their rows by the primary key */
	plans[0] = '\0';
	ck_assert_int_eq(pgtest_int(fresh, "SELECT count(*) FROM"
	    " payonce.write('h', (SELECT json_agg(json_build_object('op',"
	    " 'mark', 'id', id, 'token', lease_token)) FROM"
	    " payonce.generation_task WHERE status = 'RUNNING'))"), 60);
	ck_assert_ptr_nonnull(strstr(plans,
	    "using generation_task_pkey on generation_task t"));
	check_budget(fresh);
	PQfinish(fresh);
	PQfinish(db);
}
END_TEST

/* Four tasks from the queue to the end, and the children that they let go. */
static void
live(PGconn *db)
{
	static const char *const ops[] = { "'op', 'mark'", "'op', 'record',"
	    " 'request_id', 'r' || id, 'deadline_s', 60", "'op', 'result',"
	    " 'result', '{}'", "'op', 'done'" };
	size_t	 i;

	pgtest_exec(db, "SELECT payonce.enqueue('image', '{}', priority => 0,"
	    " after => ARRAY[payonce.enqueue('image', '{}', priority =>"
	    " 0)]) FROM generate_series(1, 3)");
	pgtest_exec(db, "DROP TABLE IF EXISTS c");
	pgtest_exec(db, "CREATE TEMP TABLE c AS SELECT * FROM test.claim('h',"
	    " '{image}', '{mock}', '{m}', '{4}', 60, false)");
	pgtest_exec(db, "SELECT payonce.renew('h', array_agg(id),"
	    " array_agg(lease_token), 60,"
	    " false, payonce.serves_from()) FROM c");
	for (i = 0; i < sizeof(ops) / sizeof(ops[0]); i++)
		ck_assert_int_gt(pgtest_int(db, "SELECT count(*) FROM"
		    " payonce.write('h', (SELECT json_agg(json_build_object("
		    "'id', id, 'token', lease_token, %s)) FROM c))", ops[i]),
		    2);
	pgtest_exec(db, "SELECT payonce.apply_receipts('h', json_build_array("
	    "json_build_object('id', id, 'attempt', 1, 'class', 'submitted',"
	    " 'request_id', 'r' || id, 'deadline_s', 60))) FROM c LIMIT 1");
}

/*
 * A few tasks were tried, and the server has counted them.  The next day there
 * are many, and the plans are those of the first day until a tick sees it.
 */
START_TEST(plans_outgrow_a_small_table)
{
	static const int few[] = { 0, 1, 4 };
	PGconn	*db = pgtest_new_db(), *worker;
	long	 before, after;
	int	 i;

	for (i = 0; i < few[_i]; i++)
		live(db);
	pgtest_exec(db, "ANALYZE");
	worker = pgtest_connect(db);
	live(worker);
	/* no ALTER TABLE, which would have the plans made anew */
	pgtest_exec(db, "INSERT INTO payonce.generation_task (kind, input)"
	    " SELECT 'image', '{}' FROM generate_series(1, 20000)");
	pgtest_exec(db, "SELECT payonce.tick('h', '{image}', true, '{}')");
	/* Otherwise this session could report its reads during the count. */
	pgtest_flush_stats(db);
	before = tuples_read(worker);
	live(worker);
	after = tuples_read(worker);
	ck_assert_msg(after - before < 2000, "four tasks read %ld rows",
	    after - before);
	PQfinish(worker);
	PQfinish(db);
}
END_TEST

START_TEST(each_row_of_a_preview_is_looked_up_once)
{
	PGconn	*db = pgtest_new_db();

	pgtest_exec(db, "INSERT INTO payonce.generation_task (kind, input,"
	    " dedupe_key) SELECT 'image', '{}', payonce.batch_key(1, i::text,"
	    " 'image', NULL, '{}') FROM generate_series(1, 100) AS i");
	pgtest_exec(db, "ANALYZE; SET track_functions = 'pl'; BEGIN");
	ck_assert_int_eq(pgtest_int(db, "SELECT count(*) FROM"
	    " payonce.batch_waiting(1, (SELECT json_agg(json_build_object("
	    "'identity', i::text, 'input', '{}'::json)) FROM"
	    " generate_series(1, 100) AS i), 'image', NULL)"), 100);
	ck_assert_int_eq(pgtest_int(db, "SELECT calls FROM"
	    " pg_stat_xact_user_functions WHERE funcname = 'batch_tasks'"),
	    100);
	PQfinish(db);
}
END_TEST

int
main(int argc, char **argv)
{
	Suite	*suite = suite_create("sql_big");
	TCase	*tc = tcase_create("big");

	pgtest_start(argc, argv);
	suite_add_tcase(suite, tc);
	tcase_set_timeout(tc, 180);
	tcase_add_test(tc, claim_uses_its_index);
	tcase_add_loop_test(tc, plans_outgrow_a_small_table, 0, 3);
	tcase_add_test(tc, each_row_of_a_preview_is_looked_up_once);
	return suite_run(suite);
}

/*
 * check_lives.c - leases that outlive the supervisor who took them, or that it
 * has lost sight of.
 *
 * A killed supervisor's claim goes on in the server and commits later: its
 * leases would be nobody's, beside as many as the next one takes.
 */
#include <sys/stat.h>

#include "tests/integration/suite.h"

#define GATE	"4711"		/* an advisory lock that the claim runs into */
#define LIMIT	2
#define LIVE	"SELECT count(*) FROM payonce.lease WHERE expires_at > " \
	"clock_timestamp()"
#define SLOW	"{\"mock\": {\"delay_ms\": 700}}"

/* A supervisor dies while its claim stands in the middle of its work. */
static void
lives_die_in_claim(void)
{
	rig->kinds = KIND_FAL("image", 2, "");
	rig_start(rig);
	(void)rig_sql(rig, "CREATE FUNCTION gate() RETURNS trigger LANGUAGE "
	    "plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(" GATE
	    "); RETURN new; END $$; CREATE TRIGGER gate BEFORE UPDATE ON "
	    "payonce.generation_task FOR EACH ROW WHEN (old.status = "
	    "'PENDING') EXECUTE FUNCTION gate()");
	(void)rig_sql(rig, "SELECT pg_advisory_lock(" GATE ")");
	(void)rig_sql(rig, "SELECT count(payonce.enqueue('image', '" SLOW
	    "')) FROM generate_series(1, %d)", 3 * LIMIT);
	rig_wait_sql(rig, 10000, "SELECT count(*) = 1 FROM pg_stat_activity "
	    "WHERE wait_event = 'advisory' AND query ~ "
	    "'[.](claim|take_over)_tasks[(]'");
	rig_kill(rig);
}

/* The next life waits for nothing, and holds no more than the limit. */
START_TEST(test_a_claim_outlives_its_supervisor)
{
	int64_t end;

	lives_die_in_claim();
	rig_start(rig);
	ck_assert_int_eq(rig_sql_int(rig, LIVE), 0);
	(void)rig_sql(rig, "SELECT pg_advisory_unlock(" GATE ")");
	end = rig_deadline(30000);
	while (rig_sql_int(rig, "SELECT count(*) FROM payonce.generation_task "
	    "WHERE status <> 'SUCCEEDED'") > 0) {
		ck_assert_int_le(rig_sql_int(rig, LIVE), LIMIT);
		ck_assert_msg(rig_now_ms() < end, "tasks do not end");
		rig_pause_ms(10);
	}
	ck_assert_int_eq(rig_count_charges(rig, 0), 3 * LIMIT);
}
END_TEST

/* Two machines with a copy of one state folder: each has leases of its own. */
START_TEST(test_copied_state_dir)
{
	const char *cp[] = { "/bin/cp", "-a", NULL, NULL, NULL };
	int i, runs = 6;

	rig->kinds = KIND_FAL("image", 2, "");
	rig_start(rig);
	cp[2] = rig_printf("%s/host_id", rig->hosts[0].state_dir);
	cp[3] = rig_printf("%s/", rig->hosts[1].state_dir);
	ck_assert_int_eq(mkdir(rig->hosts[1].state_dir, 0755), 0);
	ck_assert_int_eq(rig_run(rig, cp, NULL), 0);
	rig_start_host(rig, 1);
	for (i = 0; i < runs; i++)
		(void)rig_enqueue(rig, "image", SLOW);
	rig_wait_sql(rig, 30000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'", runs);
	ck_assert_int_eq(rig_count_charges(rig, 0), runs);
	rig_wait_sql(rig, 20000, "SELECT count(DISTINCT owner) = 2 FROM "
	    "payonce.host_lease");
}
END_TEST

/*
 * What we advise for a copy: a new name.  The database does not know it, and
 * has forgotten nothing for that.
 */
START_TEST(test_new_name)
{
	const char *rm[] = { "/bin/rm", NULL, NULL };

	rig->kinds = KIND_FAL("image", 2, "");
	rig_start(rig);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    20000);
	rig_stop(rig);
	rm[1] = rig_printf("%s/host_id", rig->hosts[0].state_dir);
	ck_assert_int_eq(rig_run(rig, rm, NULL), 0);
	(void)rig_enqueue(rig, "image", NULL);
	rig_start(rig);
	rig_wait_sql(rig, 20000, "SELECT count(*) = 2 FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'");
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.incarnation"), 1);
	ck_assert_int_eq(rig_count_charges(rig, 0), 2);
}
END_TEST

/*
 * A row says that it is ours, and nobody works on it (here: under a token that
 * we never had).  We renew our lease, so it would stay like that for ever.
 */
START_TEST(test_lost_sight)
{
	rig->kinds = KIND_FAL("image", 2, "");
	rig->lease_s = RIG_SHORT_LEASE_S;
	rig->lenient_log = true;
	rig_start(rig);
	(void)rig_enqueue(rig, "image", "{\"mock\": "
	    "{\"latency_ms\": 900000}}");
	rig_wait_sql(rig, 20000, "SELECT count(*) = 1 FROM "
	    "payonce.generation_task WHERE status = 'SUBMITTED'");
	(void)rig_sql(rig, "UPDATE payonce.generation_task SET lease_token = "
	    "nextval('payonce.lease_token_seq')");
	rig_finish(rig);
	rig_wait_sql(rig, 20000, "SELECT count(*) = 1 FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'");
	ck_assert_int_eq(rig_count_charges(rig, 0), 1);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = {
		test_a_claim_outlives_its_supervisor, test_copied_state_dir,
		test_new_name, test_lost_sight,
	};

	return suite_run(argc, argv, "lives", tests, SUITE_COUNT(tests), 90);
}

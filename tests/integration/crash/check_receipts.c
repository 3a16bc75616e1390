/*
 * check_receipts.c - what payonced makes of receipts: those of workers that
 * outlive it, large ones, late ones, old ones.
 */
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/integration/hostile/hostile.h"

#define MANY		4
#define LARGE		(3 << 20)	/* bytes; a round has 8 MB */

/*
 * payonced dies with requests out, for longer than two leases: the next one
 * waits for their workers, and nobody has anything to decide.
 */
START_TEST(test_supervisor_killed)
{
	int i;

	rig->lease_s = RIG_SHORT_LEASE_S;
	rig->lenient_log = true;
	rig_start(rig);
	for (i = 0; i < MANY; i++)
		(void)rig_enqueue(rig, "image", "{\"mock\": {\"delay_ms\": "
		    "900000}}");
	rig_wait_posts(rig, 0, MANY, 10000);
	rig_kill(rig);
	rig_start(rig);
	rig_pause_ms(2 * rig->lease_s * 1000);	/* the delay under test */
	rig_answer(rig);
	rig_wait_sql(rig, 20000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'", MANY);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.task_event WHERE from_status = 'RUNNING' AND to_status "
	    "NOT IN ('RUNNING', 'SUBMITTED')"), 0);
	ck_assert_int_eq(rig_count_posts(rig, 0), MANY);
}
END_TEST

/* The connections of payonced over which it tells and asks. */
#define WORKING								\
	"pg_stat_activity WHERE application_name = 'payonced' AND "	\
	"datname = current_database() AND query NOT ILIKE 'listen%%'"

/* One row of "rounds" for each time that receipts are told. */
static void
receipts_watch(const char *what)
{
	(void)rig_sql(rig, "CREATE TABLE rounds (n bigint); "
	    "ALTER FUNCTION payonce.apply_each RENAME TO applied; "
	    "CREATE FUNCTION payonce.apply_each(text, payonce.receipt[]) "
	    "RETURNS TABLE (n int, verdict text) LANGUAGE sql AS $$ INSERT "
	    "INTO public.rounds SELECT %s; SELECT * FROM payonce.applied($1, "
	    "$2) $$", what);
}

/* As many as fit: 500 large results are more than one statement holds. */
START_TEST(test_large_results)
{
	char *text = rig_printf("%0*d", LARGE, 0);
	int i;

	rig->lenient_log = true;
	rig_start(rig);
	rig_stop(rig);
	for (i = 1; i <= MANY; i++) {
		(void)rig_enqueue(rig, "image", NULL);
		rig_write_file(rig, rig_printf("%s/receipts/open/%d.1",
		    rig->hosts[0].state_dir, i), rig_printf("{\"v\":1,"
		    "\"event\":\"intent\",\"task\":%d,\"attempt\":1,"
		    "\"token\":1,\"timeline\":1}\n"
		    "{\"v\":1,\"event\":\"outcome\",\"class\":\"result\","
		    "\"result\":\"{\\\"a\\\":\\\"%s\\\"}\"}\n", i, text), 0640);
	}
	(void)rig_sql(rig, "SELECT payonce.write('h', json_agg("
	    "json_build_object('op', 'mark', 'id', id, 'token', lease_token)))"
	    " FROM test.claim('h', '{image}', '{fal}', '{m}', '{%d}', 60, "
	    "true)", MANY);
	(void)rig_sql(rig, "SELECT payonce.write('h', json_agg("
	    "json_build_object('op', 'park', 'id', id, 'token', lease_token)))"
	    " FROM payonce.generation_task");
	receipts_watch("sum(length(r.result)) FROM unnest($2) r");
	rig_start(rig);
	rig_wait_sql(rig, 20000, "SELECT count(*) = %d FROM "
	    "payonce.generation_task WHERE length(result->>'a') = %d", MANY,
	    LARGE);
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg((n / %d)::text, "
	    "' ') FROM rounds", LARGE), "3 1");
}
END_TEST

/*
 * Another history, and a worker that still holds an old receipt: the others
 * are told once, not until it has ended.  payonced tells them behind each new
 * connection, as it must; so one is cut when both are there and were told of:
 * whatever is claimed after a task was done over both is claimed behind that.
 */
START_TEST(test_told_once)
{
	struct flock lock = { .l_type = F_WRLCK };
	char *path;
	int fd, i;

	rig->lenient_log = true;
	rig_start(rig);
	rig_wait_sql(rig, 20000, "SELECT count(*) = 2 FROM " WORKING);
	for (i = 0; i < 2; i++)
		rig_wait_status(rig, rig_enqueue(rig, "image", NULL),
		    "SUCCEEDED", 20000);
	receipts_watch("cardinality($2)");
	path = rig_printf("%s/receipts/open/1.7", rig->hosts[0].state_dir);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(fcntl(fd, F_OFD_SETLK, &lock), 0);
	(void)rig_sql(rig, "UPDATE payonce.incarnation SET system_id = 'x'");
	ck_assert_str_eq(rig_sql(rig, "SELECT pg_terminate_backend(pid) FROM "
	    WORKING " LIMIT 1"), "t");
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM rounds)");
	rig_pause_ms(2500);	/* it looks each half second */
	ck_assert_str_eq(rig_sql(rig, "SELECT string_agg(n::text, ' ') FROM "
	    "rounds"), "2");
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.awaited"), 1);
	ck_assert_int_eq(unlink(path), 0);
	(void)close(fd);
	rig_wait_sql(rig, 20000, "SELECT NOT EXISTS (SELECT FROM "
	    "payonce.awaited)");
}
END_TEST

#define DEAR								\
	"provider dear {\n"						\
	"  base = \"http://127.0.0.1:%d\"\n"				\
	"  submit { url = '/s' body = '\"{input}\"' accept = {200} "	\
	"id = {\"/id\"} }\n"						\
	"  poll { url = '/p/{id}' status = {\"/status\"} done = {done} }\n" \
	"  result { artifact = {'text /output'} }\n"			\
	"  cost { at = submit value = {\"/price\"} "			\
	"currency = USD }\n"						\
	"}\n"								\
	"kind dear { provider = dear model = \"m\" concurrency = 1 }\n"

/*
 * A person gave it up, and its receipt comes after that: what it cost is in
 * the books, whatever the person believed.
 */
START_TEST(test_late_cost)
{
	static const struct rawd_script answer = { .path = "/s",
	    .head = RAW_OK("{\"id\":\"late-7\",\"price\":0.75"),
	    .piece = " ", .times = 10, .piece_ms = 100, .tail = "}" };
	struct rawd rawd;
	int64_t task;

	rig->lenient_log = true;
	rawd_listen(rig, &rawd);
	rawd_serve(rig, &rawd, &answer, 1);
	rig_write_file(rig, rig_printf("%s/secrets/dear", rig->dir),
	    "dear-key\n", 0600);
	rig->kinds = rig_printf(DEAR, rawd.port);
	rig_start(rig);
	task = rig_enqueue(rig, "dear", NULL);
	while (rawd_count(&rawd, "/s") == 0)
		rig_pause_ms(5);
	rig_kill(rig);
	while (!rig_has_receipt(rig, task, 1, "late-7"))
		rig_pause_ms(20);
	/* another host's claim has come meanwhile, and parks */
	(void)rig_sql(rig, "UPDATE payonce.generation_task SET "
	    "lease_expires_at = now(); SELECT payonce.write('h', json_agg("
	    "json_build_object('op', 'park', 'id', id, 'token', lease_token)))"
	    " FROM test.claim('h', '{dear}', '{dear}', '{m}', '{1}', 60, "
	    "true)");
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'failed', 'ann', "
	    "'not on the dashboard')", (long long)task);
	rig_start(rig);
	rig_wait_sql(rig, 20000, "SELECT EXISTS (SELECT FROM "
	    "payonce.task_event WHERE reason = 'receipt_superseded')");
	ck_assert_str_eq(rig_status(rig, task), "FAILED");
	ck_assert_ptr_nonnull(strstr(suite_cli("show", rig_printf("%lld",
	    (long long)task)), "its request id was late-7; billed $0.75"));
	ck_assert_str_eq(rig_sql(rig, "SELECT spent FROM payonce.spend"),
	    "0.75");
	rig_stop(rig);
	rawd_stop(rig, &rawd);
}
END_TEST

/* A receipt in the folder of the hour that was so many hours ago. */
static char *
receipts_file(int hours)
{
	time_t then = time(NULL) - hours * 3600;
	char name[32];
	struct tm tm;
	char *path;

	ck_assert_ptr_nonnull(gmtime_r(&then, &tm));
	ck_assert_uint_gt(strftime(name, sizeof(name), "%Y-%m-%dT%H", &tm),
	    0);
	path = rig_printf("%s/receipts/%s", rig->hosts[0].state_dir, name);
	ck_assert_int_eq(mkdir(path, 0750), 0);
	path = rig_printf("%s/4711.1", path);
	rig_write_file(rig, path, "", 0640);
	return path;
}

/* What is beyond receipt_retention goes, by itself. */
START_TEST(test_old_ones_go)
{
	int64_t end = rig_deadline(10000);
	char *old, *young;

	rig->kinds = "receipt_retention = 7200\n" KIND_FAL("image", 1, "");
	rig_start(rig);
	rig_stop(rig);
	old = receipts_file(4);
	young = receipts_file(1);
	rig_start(rig);
	while (access(old, F_OK) == 0) {
		ck_assert_int_lt(rig_now_ms(), end);
		rig_pause_ms(20);
	}
	ck_assert_int_eq(errno, ENOENT);
	ck_assert_int_eq(access(young, F_OK), 0);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_supervisor_killed, test_large_results,
	    test_late_cost, test_old_ones_go, test_told_once };

	return suite_run(argc, argv, "receipts", tests, SUITE_COUNT(tests),
	    60);
}

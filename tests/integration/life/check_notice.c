/*
 * check_notice.c - how the end of a generation is noticed: by the provider's
 * stream, by a question when it is likely, and by questions alone.
 */
#include "tests/integration/suite.h"

#define SELDOM	"interval = 600 interval_max = 600"	/* of questions */

/* How often the mock was asked for what, about all tasks. */
static int64_t
asked_for(const char *what)
{
	char *ledger = NULL;

	ck_assert_int_eq(rig_http(rig, "GET", "/_mock/ledger", &ledger), 200);
	return rig_sql_int(rig, "SELECT coalesce(sum((m->>'%s')::int), 0) FROM "
	    "jsonb_array_elements($$%s$$) m", what, ledger);
}

/* Without the stream there would be a question every tenth of a second. */
START_TEST(test_hears)
{
	int64_t task = 0;

	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": 2000}}");
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	ck_assert_int_eq(asked_for("streams"), 1);
	ck_assert_int_le(asked_for("polls"), 8);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": 100, "
	    "\"end\": \"failed\"}}");
	rig_wait_status(rig, task, "FAILED", 20000);
	rig_stop(rig);
}
END_TEST

/* Questions go on over the connections of earlier ones, beside many streams. */
START_TEST(test_keeps_connections)
{
	char *was = NULL, *now = NULL;

	rig->kinds = KIND_FAL("image", 100, "");
	rig_start(rig);
	rig_sql(rig, "SELECT payonce.enqueue('image', '{\"mock\": "
	    "{\"never\": true}}') FROM generate_series(1, 100)");
	while (asked_for("streams") < 100)
		rig_pause_ms(20);
	ck_assert_int_eq(rig_http(rig, "GET", "/_mock/summary", &was), 200);
	ck_assert_int_eq(rig_http(rig, "GET", rig_printf("/_mock/wait?polls="
	    "%lld", (long long)asked_for("polls") + 400), &now), 200);
	ck_assert_int_lt(rig_sql_int(rig, "SELECT ($$%s$$::jsonb->>"
	    "'connections')::int - ($$%s$$::jsonb->>'connections')::int", now,
	    was), 200);
}
END_TEST

/* A stream that is refused, breaks or never speaks costs no result. */
START_TEST(test_stream_fails)
{
	static const char *const how[] = {
		"status:404", "status:500", "drop", "drop_mid", "garbage",
		"empty", "hang", "word:SOMETHING"
	};
	int64_t task[8];
	size_t i;

	rig->kinds = KIND_FAL("image", 8, "");
	rig_start(rig);
	for (i = 0; i < 8; i++)
		task[i] = rig_enqueue(rig, "image", rig_printf("{\"mock\": "
		    "{\"latency_ms\": 900000, \"stream\": [\"%s\"]}}", how[i]));
	rig_wait_posts(rig, 0, 8, 20000);
	for (int polls = 0; asked_for("streams") < 8;)
		rig_backoff(&polls);
	rig_finish(rig);
	for (i = 0; i < 8; i++)
		rig_wait_status(rig, task[i], "SUCCEEDED", 20000);
	/* libcurl repeats a GET whose connection was gone */
	ck_assert_int_ge(asked_for("streams"), 8);
	rig_stop(rig);
}
END_TEST

/* Three generations tell when the next one is to be asked about. */
START_TEST(test_learns)
{
	int64_t task = 0;

	rig->fal_poll = "stream = {} interval = 0.02 interval_max = 0.1";
	rig_start(rig);
	rig_sql(rig, "SELECT payonce.enqueue('image', '{\"mock\": "
	    "{\"latency_ms\": 900}}') FROM generate_series(1, 3)");
	rig_wait_sql(rig, 30000, "SELECT cardinality(last_ms) = 3 AND usual_ms "
	    "= (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY (extract("
	    "epoch FROM result_at - submitted_at) * 1000)::int) FROM "
	    "payonce.generation_task) FROM payonce.duration");
	rig_stop(rig);
	rig->fal_poll = "stream = {} " SELDOM;
	rig_write_conf(rig, 0);
	rig_start_host(rig, 0);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": 900}}");
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	ck_assert_int_eq(asked_for("streams"), 0);
	rig_stop(rig);
}
END_TEST

/* The last generations were collected after a host had been off for days. */
START_TEST(test_learned_too_long)
{
	int64_t task = 0;

	rig->fal_poll = "stream = {} interval = 0.02 interval_max = 0.1";
	rig_start(rig);
	rig_sql(rig, "SELECT payonce.enqueue('image', '{}') "
	    "FROM generate_series(1, 3)");
	rig_wait_sql(rig, 30000, "SELECT count(usual_ms) = 1 FROM "
	    "payonce.duration");
	rig_sql(rig, "UPDATE payonce.duration SET early_ms = 259200000, "
	    "usual_ms = 259200000, late_ms = 259200000");
	task = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": 500}}");
	rig_wait_status(rig, task, "SUCCEEDED", 20000);
	rig_stop(rig);
}
END_TEST

/* Many tasks together ask no more often than the file allows. */
START_TEST(test_rate)
{
	int64_t begin = 0, polls = 0;

	rig->fal_poll = "stream = {} interval = 0.01 interval_max = 0.01 "
	    "rate = 20";
	rig->kinds = KIND_FAL("image", 100, "");
	rig_start(rig);
	begin = rig_now_ms();
	rig_sql(rig, "SELECT payonce.enqueue('image', '{\"mock\": "
	    "{\"latency_ms\": 1000}}') FROM generate_series(1, 40)");
	rig_wait_sql(rig, 60000, "SELECT count(*) = 40 FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'");
	polls = asked_for("polls") + asked_for("results");
	ck_assert_int_ge(polls, 80);
	ck_assert_int_le(polls, (rig_now_ms() - begin) / 50 + 20);
	rig_stop(rig);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_hears, test_keeps_connections,
		test_stream_fails, test_learns, test_learned_too_long,
		test_rate };

	return suite_run(argc, argv, "notice", tests, SUITE_COUNT(tests), 90);
}

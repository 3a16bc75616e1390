/*
 * check_paid.c - a paid task's whole life, seen from outside: the row, the
 * provider's ledger, the artifacts on the disk.
 */
#include <stdio.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "tests/integration/suite.h"

static void	paid_run(const char *kind, const char *mock, int64_t *ret_task);
static void	paid_wait_lost(int64_t task);
static void	paid_wait_polls(int64_t task, int count, int timeout_ms);
static int	paid_count_polls(int64_t task);

START_TEST(test_fal)
{
	int64_t task;

	paid_run("image", "\"latency_ms\": 60, \"price\": \"0.025\"", &task);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	ck_assert_int_eq(rig_count_charges(rig, task), 1);
	ck_assert_str_eq(rig_sql(rig, "SELECT (submit_started_at <= "
	    "submitted_at AND submitted_at <= finished_at AND attempt = 1 AND "
	    "lease_owner IS NULL AND requeues = 0)::text FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task),
	    "true");
	rig_check_artifacts(rig, task, 1);
}
END_TEST

START_TEST(test_replicate)
{
	int64_t task;

	paid_run("pred", "\"latency_ms\": 60", &task);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	rig_check_artifacts(rig, task, 1);
}
END_TEST

/* The answer to the POST is the result, and its tokens are the bill. */
START_TEST(test_openai)
{
	int64_t task, withheld;

	rig->lenient_log = true;
	rig->kinds = KIND_PICTURE("");
	paid_run("picture", "\"latency_ms\": 60, \"count\": 2", &task);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	ck_assert_int_eq(rig_count_charges(rig, task), 1);
	ck_assert_str_eq(rig_sql(rig, "SELECT trim_scale(cost_actual)::text "
	    "FROM payonce.generation_task WHERE id = %lld", (long long)task),
	    "0.0301");
	rig_check_artifacts(rig, task, 2);
	withheld = rig_enqueue(rig, "picture", "{\"mock\": {\"end\": "
	    "\"failed\"}}");
	rig_wait_status(rig, withheld, "FAILED", 10000);
	ck_assert_int_eq(rig_count_charges(rig, withheld), 1);
}
END_TEST

START_TEST(test_many_kinds_at_once)
{
	int i;

	rig_start(rig);
	for (i = 0; i < 8; i++) {
		(void)rig_enqueue(rig, "image", "{\"prompt\": \"a\"}");
		(void)rig_enqueue(rig, "clip", "{\"prompt\": \"b\"}");
		(void)rig_enqueue(rig, "pred", "{\"prompt\": \"c\"}");
	}
	rig_wait_sql(rig, 20000, "SELECT count(*) = 24 FROM "
	    "payonce.generation_task WHERE status = 'SUCCEEDED'");
	ck_assert_int_eq(rig_count_charges(rig, 0), 24);
}
END_TEST

START_TEST(test_words_in_any_case)
{
	int64_t a, b, c;

	paid_run("image", "\"case\": \"lower\", \"latency_ms\": 50", &a);
	b = rig_enqueue(rig, "image", "{\"mock\": {\"case\": \"mixed\", "
	    "\"latency_ms\": 50}}");
	c = rig_enqueue(rig, "pred", "{\"mock\": {\"case\": \"mixed\", "
	    "\"latency_ms\": 50}}");
	rig_wait_status(rig, a, "SUCCEEDED", 10000);
	rig_wait_status(rig, b, "SUCCEEDED", 10000);
	rig_wait_status(rig, c, "SUCCEEDED", 10000);
}
END_TEST

/* What the shipped files make of the provider's last word. */
START_TEST(test_ends)
{
	static const struct {
		const char	*kind;
		const char	*end;
		const char	*status;
	} ends[] = {
		{ "image", "done_error", "FAILED" },
		{ "image", "done_422", "FAILED" },
		/* it was paid, so a person looks at it */
		{ "image", "done_nothing", "OUTCOME_UNKNOWN" },
		{ "pred", "failed", "FAILED" },
		{ "pred", "canceled", "FAILED" },
	};
	int64_t tasks[SUITE_COUNT(ends)];
	size_t i;

	rig->lenient_log = true;
	rig_start(rig);
	for (i = 0; i < SUITE_COUNT(ends); i++)
		tasks[i] = rig_enqueue(rig, ends[i].kind, rig_printf(
		    "{\"mock\": {\"end\": \"%s\"}}", ends[i].end));
	for (i = 0; i < SUITE_COUNT(ends); i++) {
		rig_wait_status(rig, tasks[i], ends[i].status, 10000);
		ck_assert_str_ne(rig_reason(rig, tasks[i]), "");
		ck_assert_int_eq(rig_count_charges(rig, tasks[i]), 1);
	}
}
END_TEST

/* The shipped file's own timing, which all other tests override. */
START_TEST(test_asked_from_the_start)
{
	int64_t task;

	rig->fal_poll = "stream = {}";
	paid_run("image", "\"never\": true", &task);
	paid_wait_polls(task, 5, 20000);
}
END_TEST

/* The row knows how long a task is out, so a restart asks for it no sooner. */
START_TEST(test_asked_seldom_after_hours)
{
	int64_t old, task;
	int polls;

	rig->fal_poll = "stream = {} interval = 0.02 interval_max = 3600";
	paid_run("image", "\"never\": true", &old);
	rig_wait_status(rig, old, "SUBMITTED", 10000);
	rig_stop(rig);
	(void)rig_sql(rig, "UPDATE payonce.generation_task SET submitted_at = "
	    "submitted_at - interval '2 hours'");
	polls = paid_count_polls(old);
	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"never\": true}}");
	paid_wait_polls(task, 6, 20000);
	ck_assert_int_le(paid_count_polls(old), polls + 1);
}
END_TEST

/* Patience that ran out parks; the id stays, adopting it finds the result. */
START_TEST(test_poll_deadline)
{
	int64_t task;

	rig->lenient_log = true;
	rig->kinds = KIND_FAL("image", 4, "poll_deadline = 1 estimate = "
	    "\"0.03\"");
	paid_run("image", "\"latency_ms\": 900000", &task);
	rig_wait_status(rig, task, "OUTCOME_UNKNOWN", 10000);
	ck_assert_str_eq(rig_reason(rig, task), "poll_deadline");
	ck_assert_str_eq(rig_sql(rig, "SELECT at_risk FROM payonce.spend"),
	    "0.03");
	rig_finish(rig);
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'adopt', 'ann', "
	    "'the provider finished it', request_id => (SELECT "
	    "remote_request_id FROM payonce.generation_task WHERE id = %lld))",
	    (long long)task, (long long)task);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
	rig_check_artifacts(rig, task, 1);
}
END_TEST

/* The provider deleted the picture: the result stays, nobody says unpaid. */
START_TEST(test_artifact_gone)
{
	int64_t task;

	rig->lenient_log = true;
	paid_run("image", "\"artifact\": \"gone\", \"latency_ms\": 20",
	    &task);
	paid_wait_lost(task);
	ck_assert_str_eq(rig_sql(rig, "SELECT result->'artifacts'->0->>"
	    "'lost' FROM payonce.generation_task WHERE id = %lld",
	    (long long)task), "http 410");
	/* a fresh URL was asked for before it was called lost */
	ck_assert_str_eq(rig_sql(rig, "SELECT (result->'artifacts'->0->>"
	    "'url' <> result->'output'->'images'->0->>'url')::text FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task),
	    "true");
	/* good enough without it? a person says so */
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'succeeded', 'ann', "
	    "'the link will do')", (long long)task);
	ck_assert_str_eq(rig_status(rig, task), "SUCCEEDED");
}
END_TEST

/* What kept the file away is put right: it is fetched, and not paid again. */
START_TEST(test_artifact_fetched_later)
{
	char *adopt, *out;
	int64_t task;

	rig->lenient_log = true;
	rig->kinds = "max_artifact = 100K\n" KIND_FAL("image", 4, "");
	paid_run("image", "\"artifact\": \"huge:2000000\"", &task);
	paid_wait_lost(task);
	out = suite_cli("show", rig_printf("%lld", (long long)task));
	adopt = strstr(out, "read the saved response again and download its "
	    "files, which costs nothing:");
	ck_assert_msg(adopt != NULL && strstr(out, "too big: http") != NULL,
	    "payonce show: %s", out);
	rig->kinds = "max_artifact = 3M\n" KIND_FAL("image", 4, "");
	rig_write_conf(rig, 0);
	ck_assert_int_eq(kill(rig->hosts[0].pid, SIGHUP), 0);
	rig_wait_log(rig, 5000, "reloaded");
	(void)rig_sql(rig, "SELECT payonce.resolve(id, 'adopt', 'ann', "
	    "'3M now', request_id => remote_request_id) FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	rig_check_artifacts(rig, task, 1);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT bytes FROM "
	    "payonce.generation_task, jsonb_to_record(result->'artifacts'->0) "
	    "AS a(bytes int) WHERE id = %lld", (long long)task), 2000000);
	ck_assert_int_eq(rig_count_posts(rig, task), 1);
}
END_TEST

static void
paid_run(const char *kind, const char *mock, int64_t *ret_task)
{
	rig_start(rig);
	*ret_task = rig_enqueue(rig, kind, rig_printf("{\"prompt\": \"a "
	    "heron\", \"mock\": {%s}}", mock));
}

static void
paid_wait_lost(int64_t task)
{
	rig_wait_status(rig, task, "OUTCOME_UNKNOWN", 20000);
	ck_assert_str_eq(rig_reason(rig, task), "artifact_lost");
}

static void
paid_wait_polls(int64_t task, int count, int timeout_ms)
{
	int64_t end = rig_deadline(timeout_ms);

	rig_wait_posts(rig, task, 1, timeout_ms);
	while (paid_count_polls(task) < count) {
		ck_assert_msg(rig_now_ms() < end, "%d polls in %d ms",
		    paid_count_polls(task), timeout_ms);
		rig_pause_ms(20);
	}
}

static int
paid_count_polls(int64_t task)
{
	char *text = NULL;
	int polls = 0;

	ck_assert_int_eq(rig_http(rig, "GET", rig_printf("/_mock/ledger?task="
	    "%lld", (long long)task), &text), 200);
	text = strstr(text, "\"polls\":");
	ck_assert_ptr_nonnull(text);
	ck_assert_int_eq(sscanf(text, "\"polls\":%d", &polls), 1);
	return polls;
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = {
		test_fal, test_replicate, test_openai, test_many_kinds_at_once,
		test_words_in_any_case, test_ends, test_asked_from_the_start,
		test_asked_seldom_after_hours, test_poll_deadline,
		test_artifact_gone, test_artifact_fetched_later,
	};

	return suite_run(argc, argv, "paid", tests, SUITE_COUNT(tests), 40);
}

/*
 * check_cancel.c - cancel in each state, and tasks that wait for others.
 */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "tests/integration/suite.h"

static const char	*cancel(int64_t task);
static void		 wait_canceled(int64_t task);
static int		 count_cancels(int64_t task);
static void		 wait_note(int64_t task, const char *words);
static int64_t		 enqueue_after(const char *kind, const char *parents);

START_TEST(test_pending)
{
	int64_t task;

	task = rig_enqueue(rig, "image", NULL);
	ck_assert_str_eq(cancel(task), "canceled");
	ck_assert_str_eq(rig_status(rig, task), "CANCELED");
	ck_assert_str_eq(cancel(task), "ended");
	rig_start(rig);
	rig_wait_status(rig, rig_enqueue(rig, "image", NULL), "SUCCEEDED",
	    10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 0);
}
END_TEST

/* Claimed, connected, but the mark is not committed: nothing is bought. */
START_TEST(test_before_mark)
{
	int64_t task;
	pid_t worker;

	if (skip_if(!rig_has_inject(), "needs --enable-inject"))
		return;
	rig_start(rig);
	rig_inject(rig, "submit.before_mark", "stop");
	task = rig_enqueue(rig, "image", NULL);
	worker = rig_wait_taken(rig, "submit.before_mark", 10000);
	ck_assert_str_eq(cancel(task), "requested");
	ck_assert_int_eq(kill(worker, SIGCONT), 0);
	rig_wait_status(rig, task, "CANCELED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, task), 0);
	ck_assert_str_eq(rig_sql(rig, "SELECT (submit_started_at IS NULL)"
	    "::text FROM payonce.generation_task WHERE id = %lld",
	    (long long)task), "true");
}
END_TEST

#define LONG	"\"latency_ms\": 900000"	/* until the test says so */

/* What the provider does with a cancel, and what comes of the task. */
static const struct {
	const char	*kind, *mock;
	int		 cancels;	/* that reach the provider */
	const char	*status, *note;
} sent[] = {
	{ "image", LONG, 1, "CANCELED", NULL },
	{ "pred", LONG, 1, "CANCELED", NULL },
	/* it goes on, and its result is kept; or it stops later */
	{ "image", LONG ", \"cancel\": [\"word:x\"]", 1,
	    "SUCCEEDED", "fal was asked to cancel it" },
	{ "image", LONG ", \"cancel\": [\"word:x\"], "
	    "\"end\": \"canceled\"", 1, "CANCELED", "fal was asked to cancel "
	    "it" },
	/* it forgets what it has canceled */
	{ "image", LONG ", \"cancel\": [\"word:x\"], "
	    "\"end\": \"result_gone\"", 1, "CANCELED", NULL },
	/* it has ended between our question and the cancel */
	{ "image", "\"latency_ms\": 0, \"poll\": [\"pending\"]", 1,
	    "SUCCEEDED", "too late to cancel it" },
	/* it has ended, or may have: a cancel could delete the result */
	{ "image", "\"latency_ms\": 0", 0, "SUCCEEDED", NULL },
	{ "image", "\"latency_ms\": 0, \"poll\": [\"word:SHELVED\"]", 0,
	    "SUCCEEDED", "unlisted status" },
	/* what fails is sent again, five times at most */
	{ "image", LONG ", \"cancel\": [\"status:503\", "
	    "\"status:404\", \"status:401\", \"status:429\"]", 5, "CANCELED",
	    NULL },
	{ "image", LONG ", \"cancel\": [\"status:503\", "
	    "\"status:503\", \"status:503\", \"status:503\", "
	    "\"status:503\"]", 5, "SUCCEEDED",
	    "fal could not be asked to cancel it, 5 times" },
};

/* The wish comes before the id, so the first poll knows of it. */
START_TEST(test_after_mark)
{
	int64_t task;
	size_t i;

	rig_start(rig);
	for (i = 0; i < SUITE_COUNT(sent); i++) {
		task = rig_enqueue(rig, sent[i].kind, rig_printf("{\"mock\": "
		    "{\"delay_ms\": 900000, %s}}", sent[i].mock));
		rig_wait_posts(rig, task, 1, 10000);
		ck_assert_str_eq(cancel(task), "requested");
		rig_answer(rig);
		while (count_cancels(task) < sent[i].cancels)
			rig_pause_ms(5);
		rig_finish(rig);
		if (strcmp(sent[i].status, "CANCELED") == 0)
			wait_canceled(task);
		else
			rig_wait_status(rig, task, sent[i].status, 10000);
		ck_assert_int_eq(count_cancels(task), sent[i].cancels);
		ck_assert_int_eq(rig_count_charges(rig, task), 1);
		if (sent[i].note != NULL)
			wait_note(task, sent[i].note);
	}
}
END_TEST

START_TEST(test_note_codes)
{
	static const char *const cases[][2] = {
		{ "\"word:x\"", "cancel_sent" },
		{ "\"status:503\", \"status:503\", \"status:503\", "
		    "\"status:503\", \"status:503\"", "cancel_failed" },
	};

	rig_start(rig);
	for (size_t i = 0; i < SUITE_COUNT(cases); i++) {
		const int64_t task = rig_enqueue(rig, "image", rig_printf(
		    "{\"mock\": {" LONG ", \"cancel\": [%s]}}", cases[i][0]));

		rig_wait_status(rig, task, "SUBMITTED", 10000);
		ck_assert_str_eq(cancel(task), "requested");
		rig_wait_sql(rig, 10000, "SELECT progress_code = '%s' FROM "
		    "payonce.generation_task WHERE id = %lld", cases[i][1],
		    (long long)task);
	}
}
END_TEST

/* Neither the next poll nor the next renewal is waited for. */
START_TEST(test_submitted)
{
	int64_t task;
	char *out;

	rig->fal_poll = "interval = 3000 interval_max = 3000";
	rig->lease_s = 600;
	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {\"never\": true}}");
	rig_wait_status(rig, task, "SUBMITTED", 10000);
	out = suite_cli("cancel", rig_printf("%lld", (long long)task));
	ck_assert_msg(strstr(out, "fal was asked to cancel it") != NULL ||
	    strstr(out, ": canceled") != NULL, "%s", out);
	wait_canceled(task);
	ck_assert_str_eq(cancel(task), "ended");
}
END_TEST

/* The wish stands on the row, so nobody's death loses it. */
START_TEST(test_deaths)
{
	static const char *const points[] = { "poll.assigned", "poll.polling" };
	int64_t task;
	pid_t worker;
	size_t i;

	if (skip_if(!rig_has_inject(), "needs --enable-inject"))
		return;
	rig->lenient_log = true;
	rig_start(rig);
	for (i = 0; i < SUITE_COUNT(points); i++) {
		rig_inject(rig, points[i], "stop");
		task = rig_enqueue(rig, "image", "{\"mock\": {\"never\": "
		    "true}}");
		worker = rig_wait_taken(rig, points[i], 10000);
		ck_assert_str_eq(cancel(task), "requested");
		if (i == 1)
			rig_kill(rig);
		ck_assert_int_eq(kill(worker, SIGKILL), 0);
		if (i == 1)
			rig_start(rig);
		wait_canceled(task);
		ck_assert_int_eq(count_cancels(task), 1);
	}
}
END_TEST

START_TEST(test_no_cancel_at_provider)
{
	int64_t task;
	char *out;

	rig->fal_more = "cancel { url = {} }";
	rig_start(rig);
	task = rig_enqueue(rig, "image", "{\"mock\": {" LONG "}}");
	rig_wait_status(rig, task, "SUBMITTED", 10000);
	out = suite_cli("cancel", rig_printf("%lld", (long long)task));
	/* The command waits for five seconds, and then refers to `show`. */
	if (strstr(out, "not yet processed") != NULL) {
		rig_wait_sql(rig, 60000, "SELECT count(*) > 0 FROM "
		    "payonce.task_event WHERE detail LIKE 'cannot be %%'");
		out = suite_cli("show", rig_printf("%lld", (long long)task));
	}
	ck_assert_msg(strstr(out, "cannot be canceled at fal") != NULL, "%s",
	    out);
	rig_finish(rig);
	rig_wait_status(rig, task, "SUCCEEDED", 10000);
	ck_assert_int_eq(count_cancels(task), 0);
}
END_TEST

START_TEST(test_waiting)
{
	int64_t parent, child;

	parent = rig_enqueue(rig, "image", NULL);
	child = enqueue_after("image", rig_printf("%lld", (long long)parent));
	ck_assert_str_eq(rig_status(rig, child), "WAITING");
	ck_assert_str_eq(cancel(child), "canceled");
	rig_start(rig);
	rig_wait_status(rig, parent, "SUCCEEDED", 10000);
	ck_assert_str_eq(rig_status(rig, child), "CANCELED");
	ck_assert_int_eq(rig_count_posts(rig, child), 0);
}
END_TEST

/* A chain over three kinds: each starts when its parents are done. */
START_TEST(test_dependencies)
{
	int64_t image, sound, film;

	rig_start(rig);
	image = rig_enqueue(rig, "image", "{\"mock\": {\"latency_ms\": 80}}");
	sound = rig_enqueue(rig, "pred", "{\"mock\": {\"latency_ms\": 160}}");
	film = rig_sql_int(rig, "SELECT payonce.enqueue('render', "
	    "'{\"do\": \"ok\"}', after => ARRAY[%lld, %lld]::bigint[])",
	    (long long)image, (long long)sound);
	rig_wait_status(rig, film, "SUCCEEDED", 15000);
	ck_assert_str_eq(rig_sql(rig, "SELECT (min(e.at) >= (SELECT "
	    "max(finished_at) FROM payonce.generation_task WHERE id IN (%lld, "
	    "%lld)))::text FROM payonce.task_event e WHERE task_id = %lld AND "
	    "to_status = 'RUNNING'", (long long)image, (long long)sound,
	    (long long)film), "true");
}
END_TEST

START_TEST(test_parent_failed)
{
	int64_t parent, child, grandchild;

	parent = rig_enqueue(rig, "image", "{\"mock\": {\"submit\": "
	    "\"status:400\"}}");
	child = enqueue_after("image", rig_printf("%lld", (long long)parent));
	grandchild = enqueue_after("render", rig_printf("%lld",
	    (long long)child));
	rig_start(rig);
	rig_wait_status(rig, parent, "FAILED", 10000);
	rig_wait_status(rig, child, "CANCELED", 5000);
	rig_wait_status(rig, grandchild, "CANCELED", 5000);
	ck_assert_int_eq(rig_count_posts(rig, child), 0);
}
END_TEST

/* A parked parent is not a failed one: its children wait for the person. */
START_TEST(test_parent_parked)
{
	int64_t parent, child;

	rig->lenient_log = true;
	parent = rig_enqueue(rig, "image", "{\"mock\": {\"submit\": "
	    "\"drop_after_read\", \"once\": true}}");
	child = enqueue_after("image", rig_printf("%lld", (long long)parent));
	rig_start(rig);
	rig_wait_status(rig, parent, "OUTCOME_UNKNOWN", 10000);
	ck_assert_str_eq(rig_status(rig, child), "WAITING");
	(void)rig_sql(rig, "SELECT payonce.resolve(%lld, 'succeeded', 'ann', "
	    "'found it in the dashboard', result => '{\"url\": \"x\"}')",
	    (long long)parent);
	rig_wait_status(rig, child, "SUCCEEDED", 10000);
	ck_assert_int_eq(rig_count_posts(rig, parent), 1);
}
END_TEST

/* The most urgent task waits for its run_at; the others go by priority. */
START_TEST(test_order)
{
	int64_t late, low, high;

	rig->kinds = KIND_FAL("image", 1, "");
	late = rig_sql_int(rig, "SELECT payonce.enqueue('image', '{}', "
	    "priority => 1::smallint, run_at => now() + interval '1 hour')");
	low = rig_sql_int(rig, "SELECT payonce.enqueue('image', '{}', "
	    "priority => 50::smallint)");
	high = rig_sql_int(rig, "SELECT payonce.enqueue('image', '{}', "
	    "priority => 5::smallint)");
	rig_start(rig);
	rig_wait_status(rig, low, "SUCCEEDED", 15000);
	ck_assert_str_eq(rig_status(rig, late), "PENDING");
	/* the hour is over */
	(void)rig_sql(rig, "UPDATE payonce.generation_task SET run_at = now() "
	    "WHERE id = %lld", (long long)late);
	rig_wait_status(rig, late, "SUCCEEDED", 15000);
	ck_assert_str_eq(rig_sql(rig, "SELECT (h.submitted_at < "
	    "l.submitted_at)::text FROM payonce.generation_task h, "
	    "payonce.generation_task l WHERE h.id = %lld AND l.id = %lld",
	    (long long)high, (long long)low), "true");
}
END_TEST

static const char *
cancel(int64_t task)
{
	return rig_sql(rig, "SELECT payonce.cancel(%lld)", (long long)task);
}

/* Canceled there: it may have been billed, and nobody says that it was not. */
static void
wait_canceled(int64_t task)
{
	rig_wait_status(rig, task, "CANCELED", 10000);
	ck_assert_str_eq(rig_reason(rig, task), "canceled_by_provider");
	ck_assert_int_eq(rig_sql_int(rig, "SELECT count(*) FROM "
	    "payonce.generation_task WHERE id = %lld AND cost_actual = 0",
	    (long long)task), 0);
}

static int
count_cancels(int64_t task)
{
	char *text = NULL, *at = NULL;
	int count = -1;

	ck_assert_int_eq(rig_http(rig, "GET", rig_printf("/_mock/ledger?task="
	    "%lld", (long long)task), &text), 200);
	at = strstr(text, "\"cancels\":");
	ck_assert_ptr_nonnull(at);
	ck_assert_int_eq(sscanf(at, "\"cancels\":%d", &count), 1);
	return count;
}

/* Nobody waits with the end of a task until its notes are written. */
static void
wait_note(int64_t task, const char *words)
{
	rig_wait_sql(rig, 10000, "SELECT count(*) = 1 FROM payonce.task_event "
	    "WHERE task_id = %lld AND reason = 'note' AND detail LIKE "
	    "'%%%s%%'", (long long)task, words);
}

static int64_t
enqueue_after(const char *kind, const char *parents)
{
	return rig_sql_int(rig, "SELECT payonce.enqueue('%s', '{\"do\": "
	    "\"ok\"}', after => ARRAY[%s]::bigint[])", kind, parents);
}

int
main(int argc, char **argv)
{
	const TTest *tests[] = {
		test_pending, test_before_mark, test_after_mark,
		test_submitted, test_deaths, test_no_cancel_at_provider,
		test_waiting, test_dependencies,
		test_parent_failed, test_parent_parked, test_order,
		test_note_codes,
	};

	return suite_run(argc, argv, "cancel", tests, SUITE_COUNT(tests), 40);
}

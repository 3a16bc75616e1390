/*
 * check_find.c - an answer is lost, one way or another, and the provider itself
 * can tell: it is asked for the request by our own id, or gets the same one
 * again under the same key.  A hit is evidence, a miss is none, and neither
 * buys.
 */
#include <signal.h>
#include <string.h>
#include <time.h>

#include "tests/integration/hostile/hostile.h"

#define PROVIDER							\
	"provider %s {\n"						\
	"  base = \"http://127.0.0.1:%d\"\n"				\
	"  submit {\n"							\
	"    url = '/s/{input:/row}/{own}' body = '\"{input}\"'\n"	\
	"    accept = {200} id = {\"/id\"} %s\n"			\
	"    timeout = 3\n"						\
	"  }\n"								\
	"  %s\n"							\
	"  poll {\n"							\
	"    url = '/p/{id}' interval = 0.02 status = {\"/status\"}\n"	\
	"    done = {done}\n"						\
	"  }\n"								\
	"  result { artifact = {'text /output'} }\n"			\
	"}\n"								\
	"kind %s { provider = %s model = \"m\" concurrency = 8 "	\
	"submit_workers = 8 breaker = 1000 }\n"
#define FIND								\
	"find { url = '/f/{input:/row}/{own}' id = {\"/id\"} "	\
	"retry_for = 1 }"
#define LIST(paging)							\
	"find { url = '/l/{input:/row}?n=2' id = {\"/id\"} "		\
	"rows = '/rows/*' match = {'/m={model}', '/row={input:/row}'} "	\
	"time = {\"/at\"} " paging " }"
#define PAGE(url, body)	{ .path = "/l/" url, .head = RAW_OK(body) }
#define HIT(row, id)							\
	"\"rows\":[{},{\"m\":\"m\",\"row\":\"" row "\",\"id\":\"" id	\
	"\",\"at\":NOW}]"
/* The first answer is lost; what comes then belongs to the second request. */
#define LOST(row, ...)							\
	{ .path = "/s/" row "/*", __VA_ARGS__, .uses = 1 }
#define CLOSED	.head = ""
#define SILENT	.head = "", .end = RAWD_HANG
#define BROKEN	.head = RAW_JSON("502 Bad Gateway", "{}")
#define AGAIN(row)	{ .path = "/s/" row "/*", .head = RAW_ID(row) }
#define FOUND(row, answer)	{ .path = "/f/" row "/*", .head = answer }
#define MISSED	RAW_JSON("404 Not Found", "{}")
/* One way to lose an answer, and what each of the five kinds can do then. */
#define LOSS(word, ...)							\
	LOST(word "_same", __VA_ARGS__), AGAIN(word "_same"),		\
	LOST(word "_stale", __VA_ARGS__), AGAIN(word "_stale"),		\
	LOST(word "_hit", __VA_ARGS__),					\
	FOUND(word "_hit", RAW_ID(word "_hit")),			\
	LOST(word "_miss", __VA_ARGS__), FOUND(word "_miss", MISSED),	\
	LOST(word "_none", __VA_ARGS__), AGAIN(word "_none")

static struct rawd_script scripts[] = {
	LOSS("closed", CLOSED), LOSS("timeout", SILENT),
	LOSS("broken", BROKEN), LOSS("killed", SILENT),
	/* a whole answer without us is a miss, an outage is none */
	LOST("empty", CLOSED), FOUND("empty", RAW_OK("{\"items\":[]}")),
	LOST("late", CLOSED),
	{ .path = "/f/late/*", .head = RAW_JSON("503 Busy", "{}"), .uses = 2 },
	FOUND("late", RAW_ID("late")),
	{ .path = "/s/twin/*", .head = RAW_JSON("409 Twin", "{}") },
	FOUND("twin", RAW_ID("twin")),
	{ .path = "/s/odd/*", .head = RAW_JSON("409 Twin", "{}") },
	FOUND("odd", MISSED),
	LOST("unlisted", CLOSED), PAGE("unlisted?n=2", "{\"rows\":[]}"),
	LOST("nolist", CLOSED), { .path = "/l/nolist?n=2", .head = MISSED },
	LOST("slow", CLOSED),
	{ .path = "/l/slow?n=2", .head = RAW_OK("{\"rows\":[]}"), .uses = 1 },
	PAGE("slow?n=2", "{" HIT("slow", "slow") "}"),
	LOST("link", CLOSED), PAGE("link?n=2", "{\"next\":\"/l/link2\"}"),
	PAGE("link2", "{" HIT("link", "link") ",\"next\":null}"),
	LOST("two", CLOSED),
	PAGE("two?n=2", "{" HIT("two", "a") ",\"next\":\"/l/two2\"}"),
	PAGE("two2", "{" HIT("two", "b") "}"),
	LOST("away", CLOSED), PAGE("away?n=2", "{" HIT("away", "away")
	    ",\"next\":\"http://127.0.0.2:{port}/l\"}"),
	LOST("cursor", CLOSED), PAGE("cursor?n=2", "{\"next\":\"a&b\"}"),
	PAGE("cursor?n=2&After=a%26b", "{\"next\":\"c\"}"),
	PAGE("cursor?n=2&After=c", "{" HIT("cursor", "cursor") "}"),
	LOST("offset", CLOSED),
	PAGE("offset?n=2", "{" HIT("offset", "offset") ",\"more\":true}"),
	PAGE("offset?n=2&skip=2", "{" HIT("offset", "offset") "}"),
	{ .path = "/p/*", .head = RAW_OK("{\"status\":\"done\",\"output\":"
	    "\"fine\"}") },
};

static struct rawd	rawd;

static void
find_start(void)
{
	static const char *const kinds[][2] = {
		{ "same", "idempotency { ttl = 3600 }" },
		/* over before a worker could use it */
		{ "stale", "idempotency { ttl = 5 }" },
		{ "seek", FIND }, { "none", "" },
		{ "brief", LIST("retry_for = 1") },
		{ "link", LIST("next = {\"/next\"}") },
		{ "cursor", LIST("next = {\"/next\"} page_param = After") },
		{ "offset", LIST("more_if = {'/more'} page_param = skip") },
	};
	char *conf = rig_printf("%s", "");
	size_t i;

	for (i = 0; i < SUITE_COUNT(scripts); i++) {
		const char *head = scripts[i].head, *now = strstr(head, "NOW");

		if (now != NULL)
			scripts[i].head = rig_printf("%.*s%lld%s", (int)(now -
			    head), head, (long long)time(NULL) + 60, now + 3);
	}
	rig->lenient_log = true;
	rawd_listen(rig, &rawd);
	rawd_serve(rig, &rawd, scripts, SUITE_COUNT(scripts));
	for (i = 0; i < SUITE_COUNT(kinds); i++) {
		rig_write_file(rig, rig_printf("%s/secrets/%s", rig->dir,
		    kinds[i][0]), "some-key\n", 0600);
		conf = rig_printf("%s" PROVIDER, conf, kinds[i][0], rawd.port,
		    strstr(kinds[i][1], "rows") != NULL ? "" :
		    "duplicate_if = {'409'}",
		    kinds[i][1], kinds[i][0], kinds[i][0]);
	}
	rig->kinds = conf;
	rig_start(rig);
}

static int64_t
find_enqueue(const char *kind, const char *row)
{
	return rig_enqueue(rig, kind, rig_printf("{\"row\": \"%s\"}", row));
}

static void
find_expect(int64_t task, const char *row, const char *status,
    const char *reason, int posts)
{
	rig_wait_status(rig, task, status, 20000);
	ck_assert_str_eq(rig_reason(rig, task), reason);
	ck_assert_str_eq(rig_sql(rig, "SELECT remote_request_id FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task),
	    strcmp(status, "SUCCEEDED") == 0 ? row : "");
	ck_assert_int_eq(rawd_count(&rawd, rig_printf("/s/%s/*", row)),
	    posts);
	ck_assert_int_eq(rig_sql_int(rig, "SELECT attempt FROM "
	    "payonce.generation_task WHERE id = %lld", (long long)task), 1);
}

/* However the answer was lost, the row knows the same ways on. */
static const struct {
	const char	*kind, *row, *status, *reason;
	int		 posts;
} ways[] = {
	{ "same", "same", "SUCCEEDED", "", 2 },
	{ "stale", "stale", "OUTCOME_UNKNOWN", NULL, 1 },
	{ "seek", "hit", "SUCCEEDED", "", 1 },
	{ "seek", "miss", "OUTCOME_UNKNOWN", "lookup_missed", 1 },
	{ "none", "none", "OUTCOME_UNKNOWN", NULL, 1 },
};
#define WAYS	SUITE_COUNT(ways)

/* Each waits for its answer for three seconds: who is to die dies at once. */
static void
find_lose(const char *loss, int64_t tasks[WAYS])
{
	bool is_killed = strcmp(loss, "killed") == 0, is_out[WAYS] = { false };
	size_t i, left = WAYS;

	for (i = 0; i < WAYS; i++)
		tasks[i] = find_enqueue(ways[i].kind, rig_printf("%s_%s",
		    loss, ways[i].row));
	for (i = 0; left > 0; i = (i + 1) % WAYS) {
		if (is_out[i] || *rawd_last(&rawd, rig_printf("/s/%s_%s/*",
		    loss, ways[i].row)) == '\0') {
			rig_pause_ms(1);
			continue;
		}
		is_out[i] = true;
		left--;
		if (is_killed)
			ck_assert_int_eq(kill(rig_wait_worker(rig, rig_printf(
			    "submit task %lld ", (long long)tasks[i]), 5000),
			    SIGKILL), 0);
	}
}

/* A task that parks after an error response keeps that error as its reason. */
static const char *
find_reason(const char *of_way, const char *of_loss)
{
	return of_way == NULL || (*of_way != '\0' &&
	    strncmp(of_loss, "http_", 5) == 0) ? of_loss : of_way;
}

START_TEST(test_lost_answers)
{
	static const struct {
		const char	*word, *reason;
	} losses[] = {
		{ "killed", "died_in_send_window" },
		{ "closed", "no_answer" }, { "timeout", "timeout" },
		{ "broken", "http_502" },
	};
	int64_t tasks[SUITE_COUNT(losses)][WAYS];
	size_t i, k;

	find_start();
	for (i = 0; i < SUITE_COUNT(losses); i++)
		find_lose(losses[i].word, tasks[i]);
	for (i = 0; i < SUITE_COUNT(losses); i++)
		for (k = 0; k < WAYS; k++)
			find_expect(tasks[i][k], rig_printf("%s_%s",
			    losses[i].word, ways[k].row), ways[k].status,
			    find_reason(ways[k].reason, losses[i].reason),
			    ways[k].posts);
	/* that the worker died is said once, by the sentence for the reason */
	ck_assert_str_eq(rig_sql(rig, "SELECT count(*) > 0 AND count(detail) = "
	    "0 FROM payonce.generation_task WHERE reason = "
	    "'died_in_send_window'"), "t");
	/* what went twice went under one key: it is one purchase */
	for (i = 0; i < SUITE_COUNT(losses); i++)
		ck_assert_str_eq(rig_sql(rig, "SELECT '/s/%s_same/' || own_id "
		    "FROM payonce.generation_task WHERE id = %lld",
		    losses[i].word, (long long)tasks[i][0]), rawd_last(&rawd,
		    rig_printf("/s/%s_same/*", losses[i].word)));
	hostile_done(&rawd);
}
END_TEST

START_TEST(test_look_up)
{
	int64_t empty, late;

	find_start();
	empty = find_enqueue("seek", "empty");
	late = find_enqueue("seek", "late");
	find_expect(empty, "empty", "OUTCOME_UNKNOWN", "lookup_missed", 1);
	find_expect(late, "late", "SUCCEEDED", "", 1);
	hostile_done(&rawd);
}
END_TEST

START_TEST(test_pages_and_repeats)
{
	static const struct {
		const char	*kind, *row;
		bool		 is_found;
	} rows[] = {
		{ "link", "slow", true }, { "link", "link", true },
		{ "link", "two", false }, { "link", "away", false },
		{ "cursor", "cursor", true }, { "offset", "offset", true },
	};
	int64_t tasks[SUITE_COUNT(rows)];
	size_t i;

	find_start();
	for (i = 0; i < SUITE_COUNT(rows); i++)
		tasks[i] = find_enqueue(rows[i].kind, rows[i].row);
	for (i = 0; i < SUITE_COUNT(rows); i++)
		find_expect(tasks[i], rows[i].row, rows[i].is_found ?
		    "SUCCEEDED" : "OUTCOME_UNKNOWN", rows[i].is_found ? "" :
		    "lookup_missed", 1);
	hostile_done(&rawd);
}
END_TEST

/* Only the cause "absent" lets --retry-parked buy again. */
START_TEST(test_a_missing_list_denies_nothing)
{
	static const char *const rows[][3] = {
		{ "seek", "closed_miss", "absent" },
		{ "brief", "unlisted", "absent" },
		{ "brief", "nolist", "lookup" },
	};

	find_start();
	for (size_t i = 0; i < SUITE_COUNT(rows); i++) {
		const int64_t task = find_enqueue(rows[i][0], rows[i][1]);

		find_expect(task, rows[i][1], "OUTCOME_UNKNOWN",
		    "lookup_missed", 1);
		ck_assert_str_eq(rig_sql(rig, "SELECT payonce.task_cause(t) "
		    "FROM payonce.generation_task t WHERE id = %lld",
		    (long long)task), rows[i][2]);
	}
	hostile_done(&rawd);
}
END_TEST

/* "I have that already": then it knows the id, too. */
START_TEST(test_duplicate)
{
	int64_t twin, odd;

	find_start();
	twin = find_enqueue("seek", "twin");
	odd = find_enqueue("seek", "odd");
	find_expect(twin, "twin", "SUCCEEDED", "", 1);
	find_expect(odd, "odd", "OUTCOME_UNKNOWN", "lookup_missed", 1);
	hostile_done(&rawd);
}
END_TEST

int
main(int argc, char **argv)
{
	const TTest *tests[] = { test_lost_answers, test_look_up,
	    test_pages_and_repeats, test_a_missing_list_denies_nothing,
	    test_duplicate };

	return suite_run(argc, argv, "find", tests, SUITE_COUNT(tests), 60);
}

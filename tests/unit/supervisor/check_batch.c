/*
 * check_batch.c - natural batching without a database: order, limits, lost
 * connections, refused batches; and the text of arrays.
 */
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "supervisor/db/conn.h"
#include "supervisor/supervisor.h"
#include "tests/unit/suite.h"

#define MANY	1200

static struct db_queues	 queues;
static struct task	*tasks[MANY];
static char		 told[512];

static void
make(size_t n)
{
	size_t i = 0;

	db_queues_init(&queues);
	told[0] = '\0';
	for (i = 0; i < n; i++)
		ck_assert_int_eq(task_new((int64_t)i + 1, &tasks[i]), 0);
}

static void
on_told(struct task *t, enum tevent ev, void *arg)
{
	char text[32];

	ck_assert_ptr_eq(arg, &queues);
	ck_assert_int_eq(t->op, OP_NONE);
	(void)snprintf(text, sizeof(text), "%s%lld%c",
	    told[0] != '\0' ? " " : "", (long long)t->id,
	    ev == TE_D_WON ? 'w' : ev == TE_D_LOST ? 'l' : 'e');
	ck_assert_uint_lt(strlcat(told, text, sizeof(told)), sizeof(told));
}

static void
ids_of(const struct db_batch *b, char *to, size_t cap)
{
	const struct task *t = NULL;
	char text[32];

	to[0] = '\0';
	TAILQ_FOREACH(t, &b->tasks, op_link) {
		(void)snprintf(text, sizeof(text), "%s%lld",
		    to[0] != '\0' ? " " : "", (long long)t->id);
		(void)strlcat(to, text, cap);
	}
}

START_TEST(carrier_ends_its_batch)
{
	struct kind rows = { .rows = NULL }, carriers = { .rows = &rows };
	struct db_batch b;
	char text[32];

	make(3);
	tasks[0]->kind = &rows;
	tasks[1]->kind = tasks[2]->kind = &carriers;
	for (size_t i = 0; i < 3; i++)
		db_push(&queues, OP_RESULT, tasks[i]);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "1 2");
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "3");
}
END_TEST

START_TEST(next_batch_gathers)
{
	struct db_batch a, b, c;
	char text[256];

	make(6);
	db_push(&queues, OP_MARK, tasks[0]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_WRITE);
	db_take(&queues, LANE_WRITE, &a);
	/* two batches at a time: the next ones wait, whatever they are */
	db_push(&queues, OP_MARK, tasks[5]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_WRITE);
	db_take(&queues, LANE_WRITE, &c);
	db_push(&queues, OP_MARK, tasks[1]);
	db_push(&queues, OP_FAIL, tasks[2]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_NONE);
	db_push(&queues, OP_EVIDENCE, tasks[3]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_RECEIPTS);
	db_answer(&queues, &a, (struct db_verdict[]){ { .id = 1 } }, 1,
	    on_told, &queues);
	/* a renewal is not to wait for one mark after the other */
	ck_assert(!db_is_urgent(&queues, LANE_WRITE));
	db_push(&queues, OP_DONE, tasks[4]);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "2 3 5");
	ck_assert_uint_eq(b.ops, 1u << OP_MARK | 1u << OP_FAIL | 1u << OP_DONE);
	ck_assert_str_eq(told, "1w");
	db_answer(&queues, &c, (struct db_verdict[]){ { .id = 6 } }, 1,
	    on_told, &queues);
	ck_assert_str_eq(told, "1w 6w");
}
END_TEST

/* Somebody holds the rows: a mark waits for it once, the rest until it ends. */
START_TEST(locked_rows_are_tried_again)
{
	struct db_verdict list[] = { { .id = 2, .is_busy = true },
	    { .id = 1, .is_busy = true }, { .id = 3 } };
	struct db_batch b;
	const struct mono before = mono_now();

	make(3);
	db_push(&queues, OP_MARK, tasks[0]);
	db_push(&queues, OP_DONE, tasks[1]);
	db_push(&queues, OP_DONE, tasks[2]);
	db_take(&queues, LANE_WRITE, &b);
	db_answer(&queues, &b, list, 3, on_told, &queues);
	ck_assert_str_eq(told, "3w");
	ck_assert(!db_is_empty(&queues));
	ck_assert_int_eq(db_pick(&queues, before), LANE_NONE);
	ck_assert_int_eq(db_pick(&queues, mono_add_ms(mono_now(), 1000)),
	    LANE_WRITE);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 2);
	db_answer(&queues, &b, list, 2, on_told, &queues);
	ck_assert_str_eq(told, "3w 1l");
	ck_assert_int_eq(db_pick(&queues, mono_add_ms(mono_now(), 1000)),
	    LANE_WRITE);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_int_eq(TAILQ_FIRST(&b.tasks)->id, 2);
	db_answer(&queues, &b, (struct db_verdict[]){ { .id = 2 } }, 1,
	    on_told, &queues);
	ck_assert_str_eq(told, "3w 1l 2w");
	ck_assert(db_is_empty(&queues));
}
END_TEST

START_TEST(answer_tells_each)
{
	struct db_batch b;
	struct db_verdict won[] = { { .id = 9 }, { .id = 4 }, { .id = 2 } };
	size_t i = 0;

	make(4);
	for (i = 0; i < 4; i++)
		db_push(&queues, OP_DONE, tasks[i]);
	db_take(&queues, LANE_WRITE, &b);
	db_answer(&queues, &b, won, 3, on_told, &queues);
	ck_assert_str_eq(told, "1l 2w 3l 4w");
	ck_assert_uint_eq(b.count, 0);
}
END_TEST

START_TEST(answer_without_ids_loses_all)
{
	struct db_batch b;

	make(2);
	db_push(&queues, OP_MARK, tasks[0]);
	db_push(&queues, OP_MARK, tasks[1]);
	db_take(&queues, LANE_WRITE, &b);
	db_answer(&queues, &b, NULL, 0, on_told, &queues);
	ck_assert_str_eq(told, "1l 2l");
}
END_TEST

START_TEST(lost_connection_keeps_order)
{
	struct db_batch b;
	char text[256];
	size_t i = 0;

	make(5);
	for (i = 0; i < 3; i++)
		db_push(&queues, OP_RECORD, tasks[i]);
	db_take(&queues, LANE_WRITE, &b);
	db_push(&queues, OP_RECORD, tasks[3]);
	db_push(&queues, OP_RECORD, tasks[4]);
	db_give_back(&queues, &b);
	ck_assert_int_eq(tasks[0]->op, OP_RECORD);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "1 2 3 4 5");
	ck_assert_str_eq(told, "");
}
END_TEST

START_TEST(refused_batch_goes_one_by_one)
{
	struct db_batch b;
	char text[256];
	size_t i = 0;

	make(4);
	for (i = 0; i < 3; i++)
		db_push(&queues, OP_RESULT, tasks[i]);
	db_take(&queues, LANE_WRITE, &b);
	db_push(&queues, OP_RESULT, tasks[3]);
	db_split(&queues, &b);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "1");
	/* a lost connection in between does not join them again */
	db_give_back(&queues, &b);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 1);
	db_answer(&queues, &b, (struct db_verdict[]){
	    { .id = 1 } }, 1, on_told, &queues);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "2");
	db_refuse(&queues, &b, on_told, &queues);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "3");
	db_answer(&queues, &b, (struct db_verdict[]){
	    { .id = 3 } }, 1, on_told, &queues);
	db_take(&queues, LANE_WRITE, &b);
	ids_of(&b, text, sizeof(text));
	ck_assert_str_eq(text, "4");
	ck_assert_str_eq(told, "1w 2e 3w");
}
END_TEST

START_TEST(last_one_given_back_alone_stays_alone)
{
	struct db_batch b;

	make(3);
	db_push(&queues, OP_RESULT, tasks[0]);
	db_push(&queues, OP_RESULT, tasks[1]);
	db_take(&queues, LANE_WRITE, &b);
	db_split(&queues, &b);
	db_take(&queues, LANE_WRITE, &b);
	db_answer(&queues, &b, (struct db_verdict[]){
	    { .id = 1 } }, 1, on_told, &queues);
	db_push(&queues, OP_RESULT, tasks[2]);
	db_take(&queues, LANE_WRITE, &b);
	db_give_back(&queues, &b);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 1);
	ck_assert_int_eq(TAILQ_FIRST(&b.tasks)->id, 2);
}
END_TEST

START_TEST(batch_has_limits)
{
	struct db_batch b;
	size_t i = 0, got = 0;

	make(MANY);
	for (i = 0; i < MANY; i++)
		db_push(&queues, OP_EXPIRE, tasks[i]);
	while (queues.q[LANE_WRITE].count > 0) {
		db_take(&queues, LANE_WRITE, &b);
		ck_assert_uint_le(b.count, DB_BATCH_MAX);
		ck_assert_int_eq(TAILQ_FIRST(&b.tasks)->id, (int64_t)got + 1);
		got += b.count;
	}
	ck_assert_uint_eq(got, MANY);
}
END_TEST

START_TEST(batch_has_a_byte_limit)
{
	struct db_batch b;
	size_t i = 0, len = (size_t)3 << 20;

	make(4);
	for (i = 0; i < 4; i++) {
		tasks[i]->report.result = mem_alloc(len + 1);
		memset(tasks[i]->report.result, 'x', len);
		db_push(&queues, OP_RESULT, tasks[i]);
	}
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 2);	/* of 3 MB each */
	db_give_back(&queues, &b);
	/* one that is over the limit alone still goes */
	mem_free(tasks[0]->report.result);
	tasks[0]->report.result = mem_alloc((size_t)DB_BATCH_BYTES + 2);
	memset(tasks[0]->report.result, 'x', (size_t)DB_BATCH_BYTES + 1);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 1);
	ck_assert_int_eq(TAILQ_FIRST(&b.tasks)->id, 1);
}
END_TEST

/* Nobody knows yet whether this server keeps a mark: only marks wait. */
START_TEST(marks_wait_for_a_safe_server)
{
	struct db_batch b;

	make(2);
	queues.is_unmarked = true;
	db_push(&queues, OP_MARK, tasks[0]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_NONE);
	ck_assert(!db_is_urgent(&queues, LANE_WRITE));
	db_push(&queues, OP_RECORD, tasks[1]);
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_WRITE);
	db_take(&queues, LANE_WRITE, &b);
	ck_assert_uint_eq(b.count, 1);
	ck_assert_int_eq(TAILQ_FIRST(&b.tasks)->id, 2);
	db_answer(&queues, &b, NULL, 0, on_told, &queues);
	queues.is_unmarked = false;
	ck_assert(db_is_urgent(&queues, LANE_WRITE));
	ck_assert_int_eq(db_pick(&queues, mono_now()), LANE_WRITE);
}
END_TEST

START_TEST(server_that_cannot_now_gets_time)
{
	struct db_batch b;
	struct mono now = mono_now();
	int64_t want = 200;
	int i = 0;

	make(1);
	db_push(&queues, OP_MARK, tasks[0]);
	for (i = 0; i < 7; i++) {
		db_take(&queues, LANE_WRITE, &b);
		db_later(&queues, &b, now);
		ck_assert_int_eq(db_pick(&queues, mono_add_ms(now, want - 1)),
		    LANE_NONE);
		now = mono_add_ms(now, want);
		ck_assert_int_eq(db_pick(&queues, now), LANE_WRITE);
		want = want * 2 > 5000 ? 5000 : want * 2;
	}
	db_take(&queues, LANE_WRITE, &b);
	db_answer(&queues, &b, (struct db_verdict[]){
	    { .id = 1 } }, 1, on_told, &queues);
	db_push(&queues, OP_MARK, tasks[0]);
	db_take(&queues, LANE_WRITE, &b);
	db_later(&queues, &b, now);
	ck_assert_int_eq(db_pick(&queues, mono_add_ms(now, 200)),
	    LANE_WRITE);
}
END_TEST

START_TEST(few_tasks_wait_for_company)
{
	struct mono now = mono_now();
	int i = 0;

	make(DB_GATHER_MAX);
	db_push(&queues, OP_MARK, tasks[0]);
	queues.q[LANE_WRITE].since = now;
	ck_assert(!db_is_ripe(&queues, LANE_WRITE, now));
	ck_assert(!db_is_ripe(&queues, LANE_WRITE,
	    mono_add_ms(now, DB_GATHER_MS - 1)));
	ck_assert(db_is_ripe(&queues, LANE_WRITE,
	    mono_add_ms(now, DB_GATHER_MS)));
	for (i = 1; i < DB_GATHER_MAX; i++) {
		ck_assert(!db_is_ripe(&queues, LANE_WRITE, now));
		db_push(&queues, OP_MARK, tasks[i]);
	}
	ck_assert(db_is_ripe(&queues, LANE_WRITE, now));
}
END_TEST

START_TEST(second_write_is_a_bug)
{
	make(1);
	db_push(&queues, OP_MARK, tasks[0]);
	db_push(&queues, OP_PARK, tasks[0]);
}
END_TEST

/* A call with everything that one can hold: the text of its last array. */
static struct db_call *
fill_call(void)
{
	struct db_call *c = db_call_new("test", "select");
	struct array a;
	struct buf b;

	array_init(&a, 4096);
	array_put_text(&a, "a\"b\\c,{}");
	array_put_text(&a, NULL);
	array_put_text(&a, "");
	array_put_text(&a, "NULL");
	array_put_i64(&a, INT64_MIN);
	array_put_null(&a);
	buf_init(&b, 16);
	if (buf_puts(&b, "{}") != 0)
		db_call_free(&c);
	db_call_add_text(c, "word");
	db_call_add_text(c, NULL);
	db_call_add_i64(c, -1);
	db_call_add_bool(c, true);
	db_call_add_buf(c, &b);
	db_call_add_array(c, &a);
	array_done(&a);
	buf_done(&b);
	return c;
}

START_TEST(parameters)
{
	struct db_call *c = fill_call();

	ck_assert_int_eq(c->err, 0);
	ck_assert_int_eq(c->nparams, 6);
	ck_assert_str_eq(c->params[0], "word");
	ck_assert_ptr_null(c->params[1]);
	ck_assert_str_eq(c->params[2], "-1");
	ck_assert_str_eq(c->params[3], "t");
	ck_assert_str_eq(c->params[4], "{}");
	ck_assert_str_eq(c->params[5], "{\"a\\\"b\\\\c,{}\",NULL,\"\","
	    "\"NULL\",-9223372036854775808,NULL}");
	db_call_clear(c);
	ck_assert_int_eq(c->nparams, 0);
	db_call_free(&c);
}
END_TEST

/* Whatever is missing, the call is not sent, and is gone. */
START_TEST(missing_memory_is_remembered)
{
	struct db_call *c = NULL;
	unsigned long n;

	for (n = 1; n < 100; n++) {
		mem_fail_after(n);
		c = fill_call();
		mem_fail_after(0);
		if (c != NULL && c->err == 0)
			break;
		ck_assert_int_eq(db_call_send(NULL, &c, NULL, NULL),
		    PO_ENOMEM);
		ck_assert_ptr_null(c);
	}
	ck_assert_uint_ge(n, 6);
	ck_assert_uint_lt(n, 100);
	db_call_free(&c);
}
END_TEST

START_TEST(full_array_is_an_error)
{
	struct db_call *c = db_call_new("test", "select");
	struct array a;

	array_init(&a, 8);
	array_put_text(&a, "much too long");
	array_put_i64(&a, 1);	/* fits, and is not the array any more */
	ck_assert_int_eq(a.err, PO_ENOMEM);
	db_call_add_array(c, &a);
	array_done(&a);
	ck_assert_int_eq(db_call_send(NULL, &c, NULL, NULL), PO_ENOMEM);
}
END_TEST

static void
on_gone(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	(void)super;
	ck_assert_int_eq(outcome, DB_GONE);
	ck_assert_ptr_null(res);
	(*(int *)arg)++;
}

/* A server that comes back may have another history than they were for. */
START_TEST(waiting_calls_end_with_the_last_connection)
{
	struct super super = { .base = event_base_new() };
	struct db_call *c = db_call_new("test", "select 1");
	struct db *db = NULL;
	int ended = 0;

	ck_assert_int_eq(db_new(&super, &super_db_hooks, &db), 0);
	db->conns[0].state = db->conns[1].state = CONN_IDLE;
	db->was_up = true;
	ck_assert_int_eq(db_call_send(db, &c, on_gone, &ended), 0);
	db->conns[0].state = CONN_DOWN;
	db_on_lost(&db->conns[0]);
	ck_assert_int_eq(ended, 0);
	db->conns[1].state = CONN_DOWN;
	db_on_lost(&db->conns[1]);
	ck_assert_int_eq(ended, 1);
	ck_assert(TAILQ_EMPTY(&db->calls));
	db_free(&db);
	event_base_free(super.base);
}
END_TEST

/* A NULL takes a place as any other parameter does. */
START_TEST(too_many_parameters)
{
	struct db_call *c = db_call_new("test", "select 1");
	int i;

	for (i = 0; i < DB_PARAMS_MAX; i++)
		db_call_add_text(c, NULL);
	ck_assert_int_eq(c->nparams, DB_PARAMS_MAX);
	db_call_add_text(c, NULL);	/* panics */
}
END_TEST

START_TEST(words_become_utf8)
{
	char *s = array_clean("a\xff" "b\0c\xc3\xa4", 7);

	ck_assert_str_eq(s, "a?b?c\xc3\xa4");
	mem_free(s);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("batch");
	TCase *tc = tcase_create("batch");

	tcase_add_test(tc, next_batch_gathers);
	tcase_add_test(tc, locked_rows_are_tried_again);
	tcase_add_test(tc, answer_tells_each);
	tcase_add_test(tc, answer_without_ids_loses_all);
	tcase_add_test(tc, lost_connection_keeps_order);
	tcase_add_test(tc, refused_batch_goes_one_by_one);
	tcase_add_test(tc, last_one_given_back_alone_stays_alone);
	tcase_add_test(tc, batch_has_limits);
	tcase_add_test(tc, carrier_ends_its_batch);
	tcase_add_test(tc, batch_has_a_byte_limit);
	tcase_add_test(tc, marks_wait_for_a_safe_server);
	tcase_add_test(tc, server_that_cannot_now_gets_time);
	tcase_add_test(tc, few_tasks_wait_for_company);
	tcase_add_test_raise_signal(tc, second_write_is_a_bug, 6);
	tcase_add_test(tc, parameters);
	tcase_add_test(tc, missing_memory_is_remembered);
	tcase_add_test(tc, full_array_is_an_error);
	tcase_add_test(tc, waiting_calls_end_with_the_last_connection);
	tcase_add_test_raise_signal(tc, too_many_parameters, 6);
	tcase_add_test(tc, words_become_utf8);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

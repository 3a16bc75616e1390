/*
 * cap.c - the closing lines about --max-output.
 *
 * A cap is advised only after it has been tried on the requests that lacked
 * room, with the worker's own code.
 */
#include "frontend/run/cap.h"

#include <sys/param.h>

#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/run_instance.h"
#include "provider/output_cap.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"

/* A lower one would cut too many answers, so a higher limit is advised. */
static const int64_t caps[] = { 32000, 16000, 8000, 4000 };
constexpr size_t TASKS_TEXT_MAX = 1 << 16;
constexpr int TASKS_SHOWN = 10;

/* A larger amount counts as this, so that no sum overflows. */
constexpr int64_t MICROS_MAX = 1'000'000'000'000;

/* What the rows of payonce.run_cap_needs() reserve under one cap. */
struct trial {
	int64_t needed, all;	/* in millionths of a dollar */
	bool helps;	/* it changes a needed request */
};

static int64_t
micros_of(const char *dollars)
{
	int64_t micros;

	if (decimal_to_i64(dollars, "1000000", &micros) != 0)
		return MICROS_MAX;
	return MIN(micros, MICROS_MAX);
}

static int64_t
amount_of(const PGresult *res, int row, const char *column)
{
	return micros_of(text_or(db_text(res, row, column), "0"));
}

/* False unless the request has a firm bound under the cap. */
static bool
add_request(const struct conf *conf, const PGresult *res, int row,
    int64_t tokens, struct trial *t)
{
	const struct conf_provider *p = conf_find_provider(conf,
	    text_or_empty(db_text(res, row, "provider")));
	const char *input = db_text(res, row, "input");
	struct task_context task = { .model = db_text(res, row, "model"),
	    .input = input, .input_len = strlen(input), .created_us = INT64_MAX,
	    .stored_tokens = db_i64(res, row, "stored_tokens", 0) };
	SCOPED_BUF struct buf capped = {};
	struct bound b;

	if (p == NULL)
		return false;

	const bool is_capped = output_cap_apply(p->provider,
	    &(struct output_cap){ tokens, task.model, "" }, slice_of(input),
	    &capped) == 1;

	if (is_capped) {
		task.input = buf_text(&capped);
		task.input_len = buf_left(&capped);
	}
	if (provider_bound(p->provider, &task, &b) != 0 ||
	    b.amount[0] == '\0' || b.most[0] != '\0' || b.caveat != NULL ||
	    strcmp(b.currency, "USD") != 0)
		return false;

	const int64_t bound = micros_of(b.amount);
	const int64_t estimate = amount_of(res, row, "estimate");

	t->all += MAX(bound, estimate);
	if (db_bool(res, row, "is_needed")) {
		t->needed += MAX(bound, estimate);
		t->helps |= is_capped;
	}
	return true;
}

static bool
try_cap(const struct conf *conf, const PGresult *res, int64_t tokens,
    struct trial *ret)
{
	for (int row = 0; row < PQntuples(res); row++)
		if (!add_request(conf, res, row, tokens, ret))
			return false;
	return ret->helps;
}

static int64_t
choose(const struct conf *conf, const PGresult *res, int64_t present)
{
	const int64_t room = amount_of(res, 0, "room");

	/* A limit that is nearly spent would soon stop the program again. */
	if (room < amount_of(res, 0, "hard") / 10)
		return 0;
	for (size_t i = 0; i < countof(caps); i++) {
		struct trial t = {};

		if (present > 0 && caps[i] >= present)
			continue;
		if (!try_cap(conf, res, caps[i], &t))
			continue;
		/* Half of the room is left for the bills that come first. */
		if (t.all <= room / 2)
			return caps[i];
		if (t.needed <= room && i + 1 == countof(caps))
			return caps[i];
	}
	return 0;
}

int64_t
cap_choose(const struct attempt *a)
{
	if (a->own == NULL)
		return 0;

	SCOPED(conf_free) struct conf *conf =
	    instance_load_conf(&a->own->options, NULL);
	SCOPED_ROWS PGresult *res = NULL;
	char job[24];

	(void)snprintf(job, sizeof(job), "%lld", report_count(a, "job_id"));
	a->cli->conf_path = a->own->conf;
	if (conf != NULL && db_open(a->cli) == 0)
		res = db_try(a->cli, "SELECT * FROM payonce.run_cap_needs($1, "
		    "$2)", 2, (const char *[]){ job, a->id });
	db_close(a->cli);
	a->cli->conf_path = NULL;
	if (PQntuples(res) == 0)
		return 0;
	return choose(conf, res, a->choices.max_output);
}

bool
cap_has_cut(const struct attempt *a, long long task)
{
	struct jtext_iter it;
	struct jtext v;

	jtext_iter_init(&it, report_member(a, "cut/tasks"));
	while (jtext_iter_next(&it, NULL, &v))
		if (count_of(v) == task)
			return true;
	return false;
}

/* Under the same cap, the answers would only be cut again. */
static void
advise_redo(const struct attempt *a, const char *tasks)
{
	const long long present = a->choices.max_output;
	const long long twice = 2 * report_count(a, "cut/max_output");
	const bool lacks_money = a->own != NULL && !a->own->says_real_money;
	char cap[48] = "";

	if (present > 0)
		(void)snprintf(cap, sizeof(cap), "--max-output %lld ",
		    MAX(present, twice));

	SCOPED_TEXT char *options = mem_printf("%s%s--redo",
	    text_if(lacks_money, "--real-money "), cap);

	(void)fprintf(stderr, "  To buy %s again %s, and the calls that build "
	    "on that:\n", plural(report_count(a, "cut/calls"), "it", "them"),
	    present > 0 ? "under a higher cap" : "without a cap");
	again_print(stderr, &(struct again){ .option = options, .value = tasks,
	    .dropped = "--replay-only" });
}

void
cap_print_cut(const struct attempt *a)
{
	const long long calls = report_count(a, "cut/calls");
	SCOPED_BUF struct buf tasks = { .max = TASKS_TEXT_MAX };
	struct jtext_iter it;
	struct jtext task;

	if (calls == 0)
		return;
	(void)fprintf(stderr, "payonce: warning: --max-output has cut %lld "
	    "answer%s at up to %lld tokens: task%s", calls, plural_s(calls),
	    report_count(a, "cut/max_output"), plural_s(calls));
	jtext_iter_init(&it, report_member(a, "cut/tasks"));
	for (int n = 0; jtext_iter_next(&it, NULL, &task); n++) {
		buf_printf(&tasks, "%s%lld", text_if(n > 0, ","),
		    count_of(task));
		if (n < TASKS_SHOWN)
			(void)fprintf(stderr, "%s %lld", text_if(n > 0, ","),
			    count_of(task));
	}
	(void)fprintf(stderr, "%s.\n",
	    text_if(calls > TASKS_SHOWN, " and others"));
	advise_redo(a, buf_text(&tasks));
}

/*
 * check_load.c - a carrier's list of refused rows is whole, or is not sent.
 *
 * The linker's --wrap diverts the worker's reports to this file.
 */
#include <string.h>

#include "common/err.h"
#include "common/jout.h"
#include "common/scope.h"
#include "provider/json.h"
#include "tests/unit/provider/provider_tool.h"
#include "tests/unit/suite.h"
#include "worker/submit/submit.h"

/* With so many rows, the list has to grow several times. */
constexpr int ROWS = 20;
constexpr size_t TEXT_MAX = 1 << 16;

/* The rows in the report of the last load; 0 if it reported a shortage. */
static int listed;

void	on_unbuilt(struct submit *, int rc, const char *error)
	    __asm__("__wrap_submit_unbuilt");
void	on_refused(struct worker *, const struct job *, enum verdict,
	    const char *reason, const char *detail, const char *result,
	    int64_t retry_after_ms) __asm__("__wrap_report_refused");
void	on_reported(struct submit *) __asm__("__wrap_submit_reported");

void
on_unbuilt(struct submit *, int rc, const char *)
{
	ck_assert_int_eq(rc, PO_ENOMEM);
	listed = 0;
}

void
on_refused(struct worker *, const struct job *, enum verdict, const char *,
    const char *, const char *result, int64_t)
{
	SCOPED_BUF struct buf clean = { .max = TEXT_MAX };
	struct jtext_iter it;
	struct jtext line;

	mem_fail_after(0);
	ck_assert_msg(jtext_clean(result, strlen(result), &clean) == 0, "%s",
	    result);
	listed = 0;
	jtext_iter_init(&it, jtext_child(jtext_of(&clean), "lines"));
	while (jtext_iter_next(&it, NULL, &line)) {
		listed++;
		ck_assert_int_eq(json_count(jtext_child(line, "n")), listed);
		ck_assert(jtext_is(jtext_child(line, "status"), "FAILED"));
		ck_assert(jtext_is(jtext_child(line, "reason"), "bad_input"));
		ck_assert(jtext_is(jtext_child(line, "detail"), "no parent"));
		ck_assert(jtext_is(jtext_child(line, "cost"), "0"));
	}
}

void
on_reported(struct submit *)
{
}

/* An input that is a string says why the row cannot be sent. */
static void
put_bad_rows(struct buf *input)
{
	jout_object(input, NULL);
	jout_array(input, "rows");
	for (int i = 0; i < ROWS; i++) {
		jout_object(input, NULL);
		jout_string(input, "input", "\"no parent\"");
		jout_end_object(input);
	}
	jout_end_array(input);
	jout_end_object(input);
	ck_assert_int_eq(buf_status(input), 0);
}

/* A shortage may end the list early: the other rows are gathered again. */
START_TEST(test_refused_rows_are_listed_whole)
{
	SCOPED(conf_free) struct conf *conf = tool_conf("");
	SCOPED_BUF struct buf input = { .max = TEXT_MAX };
	struct worker w = { .beat_at = mono_add_ms(mono_now(), 3600000),
	    .provider = conf_find_provider(conf, "fal")->provider };
	int shortages = 0;

	put_bad_rows(&input);
	for (unsigned long n = 1; listed < ROWS; n++) {
		struct submit s = { .w = &w, .job.input = (char *)input.data,
		    .job.input_len = buf_left(&input) };

		listed = -1;
		mem_fail_after(n);
		submit_load(&s);
		mem_fail_after(0);
		ck_assert_int_ge(listed, 0);
		shortages += listed == 0;
	}
	ck_assert_int_gt(shortages, 0);
}
END_TEST

int
main(void)
{
	Suite *suite = suite_create("load");
	TCase *tc = tcase_create("load");

	tcase_add_test(tc, test_refused_rows_are_listed_whole);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}

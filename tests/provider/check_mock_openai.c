/*
 * check_mock_openai.c - the shape whose answer is the result.
 */
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/codec.h"
#include "tests/provider/check_mock.h"

#define PATH	"/openai/v1/images/generations"

/* The n-th picture of an answer, as text. */
static const char *
picture_of(struct json_object *body, size_t n)
{
	struct json_object *data;

	ck_assert(json_object_object_get_ex(body, "data", &data));
	return text_of(json_object_array_get_idx(data, n), "b64_json");
}

/* The same task's picture has the same bytes behind a URL of fal. */
START_TEST(answers_with_the_pictures)
{
	struct test_answer answer, file;
	struct test_mock m;
	struct json_object *body;
	char path[160], *id, *want;

	mock_start(&m, NULL);
	mock_call(&m, "POST", PATH, "X-Payonce-Task: 7.1\r\n",
	    "{\"prompt\":\"x\",\"n\":2}", &answer);
	ck_assert_int_eq(answer.status, 200);
	body = parse_body(&answer);
	id = accept_one(&m, "fal", 7, "{}");
	(void)snprintf(path, sizeof(path), "/files/%s/0.png", id);
	mock_call(&m, "GET", path, NULL, NULL, &file);
	ck_assert_int_eq(file.status, 200);
	want = malloc(file.body_len * 2);
	ck_assert_ptr_nonnull(want);
	text_base64(file.body, file.body_len, want);
	ck_assert_str_eq(picture_of(body, 0), want);
	ck_assert_uint_eq(strlen(picture_of(body, 1)), strlen(want));
	ck_assert_str_ne(picture_of(body, 1), want);
	ck_assert_str_eq(picture_of(body, 2), "");
	ck_assert_str_eq(text_of(body, "usage.output_tokens"), "1000");
	free(want);
	free(id);
	json_object_put(body);
	mock_answer_done(&file);
	mock_answer_done(&answer);
	mock_done(&m);
}
END_TEST

START_TEST(answers_when_the_generation_is_over)
{
	struct test_answer answer;
	struct test_mock m;
	int fd;

	mock_start(&m, "-n", "300", NULL);
	fd = mock_connect(&m, "127.0.0.1");
	mock_send(fd, "POST " PATH " HTTP/1.1\r\nHost: a\r\n"
	    "X-Payonce-Task: 4.1\r\nContent-Length: 2\r\n\r\n{}");
	mock_wait(&m, "charged=1&open=1");
	mock_read(fd, &answer);
	ck_assert_int_eq(answer.status, 200);
	mock_answer_done(&answer);
	ck_assert_int_eq(close(fd), 0);
	mock_done(&m);
}
END_TEST

static const struct {
	const char	*script;
	int		 status;
	const char	*body;
} answers[] = {
	{ "{\"submit\":\"status:400\"}", 400, "{\"error\":{\"message\":"
	    "\"scripted status\",\"type\":\"invalid_request_error\","
	    "\"param\":\"prompt\",\"code\":null}}" },
	{ "{\"submit\":\"status:401\"}", 401, "\"invalid_api_key\"" },
	{ "{\"submit\":\"status:429\"}", 429, "\"rate_limit_exceeded\"" },
	{ "{\"submit\":\"status:500\"}", 500, "\"server_error\"" },
	{ "{\"end\":\"done_nothing\"}", 200, "\"data\":[]," },
	{ "{\"end\":\"failed\"}", 400, "\"moderation_blocked\"" },
	{ "{\"count\":2}", 200, "\"},{\"b64_json\":\"" }
};

START_TEST(answers_as_documented)
{
	struct test_answer answer;
	struct test_mock m;

	mock_start(&m, NULL);
	submit(&m, "openai", 1, answers[_i].script, &answer);
	ck_assert_int_eq(answer.status, answers[_i].status);
	ck_assert_msg(strstr(answer.body, answers[_i].body) != NULL, "%s: %s",
	    answers[_i].script, answer.body);
	ck_assert_ptr_nonnull(strstr(answer.head, "\r\nx-request-id: "));
	mock_answer_done(&answer);
	mock_done(&m);
}
END_TEST

START_TEST(refuses_a_wrong_number_of_pictures)
{
	static const char *const bodies[] = {
		"{\"n\":0}", "{\"n\":11}", "{\"n\":\"2\"}"
	};
	struct test_answer answer;
	struct test_mock m;
	size_t i;

	mock_start(&m, NULL);
	for (i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		mock_call(&m, "POST", PATH, NULL, bodies[i], &answer);
		ck_assert_int_eq(answer.status, 422);
		mock_answer_done(&answer);
	}
	ck_assert_int_eq(mock_summary(&m, "charged_posts"), 0);
	mock_done(&m);
}
END_TEST

START_TEST(lists_models_to_who_has_the_key)
{
	struct test_answer answer;
	struct test_mock m;

	mock_start(&m, "-k", "k", NULL);
	mock_call(&m, "GET", "/openai/v1/models", "Authorization: Bearer k\r\n",
	    NULL, &answer);
	ck_assert_int_eq(answer.status, 200);
	ck_assert_ptr_nonnull(strstr(answer.body, "\"id\":\"gpt-image-2\""));
	mock_answer_done(&answer);
	mock_call(&m, "GET", "/openai/v1/models", "Authorization: Bearer x\r\n",
	    NULL, &answer);
	ck_assert_int_eq(answer.status, 401);
	mock_answer_done(&answer);
	mock_done(&m);
}
END_TEST

TCase *
openai_tcase(void)
{
	TCase *tcase = tcase_create("openai");

	tcase_set_timeout(tcase, 180);
	tcase_add_test(tcase, answers_with_the_pictures);
	tcase_add_test(tcase, answers_when_the_generation_is_over);
	tcase_add_loop_test(tcase, answers_as_documented, 0,
	    sizeof(answers) / sizeof(answers[0]));
	tcase_add_test(tcase, refuses_a_wrong_number_of_pictures);
	tcase_add_test(tcase, lists_models_to_who_has_the_key);
	return tcase;
}

/*
 * check_failure.c - descriptions of failed calls: their text, that they have no
 * secrets, and which of them count as the same cause.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/suite.h"
#include "common/text.h"
#include "conf/conf.h"
#include "tests/unit/provider/provider_tool.h"
#include "transfer/failure.h"
#include "transfer/key_filter.h"

#define KEY		"made-up-0123456789abcdefghij"
#define SIGNATURE	"Sig9f8e7d6c5b4a39281706f5e4"
#define COUNT(a)	((int)(sizeof(a) / sizeof((a)[0])))

static const struct {
	int		 status;
	const char	*header, *body, *want;
} responses[] = {
	{ 500, "", "{\"error\":{\"message\":\"Try\\nlater\\u001b.\"}}",
	    "http 500: Try later ." },
	{ 404, "", "", "http 404" },
	{ 200, "", "{}", "http 200: not the expected response" },
	{ 200, "", " <!doctype html><title>Guest network</title>", "http 200: "
	    "an HTML page instead of the expected response: Guest network" },
	{ 401, "", "{\"detail\":\"Bad key " KEY ".\"}",
	    "http 401: Bad key ...." },
	{ 302, "Location: https://ann:pw@cdn.example/a/" SIGNATURE "/b?s=1", "",
	    "http 302: a redirect to https://cdn.example/a/.../b" },
	{ 404, "", "Cannot GET /f.png?sig=" SIGNATURE " here",
	    "http 404: Cannot GET /f.png here" },
	{ 403, "", "<?xml version=\"1.0\"?><Error><Code>AccessDenied</Code>"
	    "<Message>Expired</Message><S>" SIGNATURE "</S></Error>",
	    "http 403: AccessDenied Expired" },
};

static const char *
describe(int status, const char *header, const char *body,
    char ret[FAILURE_MAX])
{
	struct http_call	 c = { .code = CURLE_OK, .status = status };

	buf_init(&c.head, BODY_MEMORY);
	body_init(&c.body, NULL, 1, 1);
	ck_assert_int_eq(buf_put(&c.head, header, strlen(header) + 1), 0);
	ck_assert_int_eq(body_put(&c.body, body, strlen(body)), 0);
	(void)failure_describe(&c, NULL, KEY, ret);
	http_call_done(&c);
	return ret;
}

START_TEST(test_text)
{
	char	 text[FAILURE_MAX];

	ck_assert_str_eq(describe(responses[_i].status, responses[_i].header,
	    responses[_i].body, text), responses[_i].want);
}
END_TEST

START_TEST(test_random_bodies_keep_no_secret)
{
	static const char *const pieces[] = { " ", "/", "://", "?", "@", "=",
	    "\n", "\xff", "\xc3\xa9", "<", "<title>", "<Error><Message>", "a",
	    KEY, " https://h/p?x=" SIGNATURE " ", " //h/p?x=" SIGNATURE " " };
	unsigned int	 seed = (unsigned int)_i;
	char		 body[8192], text[FAILURE_MAX];

	for (int round = 0; round < 500; round++) {
		body[0] = '\0';
		for (int n = rand_r(&seed) % 120; n > 0; n--)
			(void)strlcat(body, pieces[rand_r(&seed) %
			    COUNT(pieces)], sizeof(body));
		(void)describe(500, "", body, text);
		ck_assert_ptr_null(strstr(text, "made-up-0123"));
		ck_assert_ptr_null(strstr(text, "Sig9"));
		ck_assert_ptr_null(strchr(text, '\n'));
		ck_assert_uint_eq(text_valid_len(text, strlen(text)),
		    strlen(text));
	}
}
END_TEST

START_TEST(test_causes)
{
	const uint64_t	 hash = failure_hash("http 500: Request req_ab failed "
			    "at 12:00:01 (trace aBcD)");

	ck_assert(hash == failure_hash("http 500: Request req_xyz failed at "
	    "12:00:03 (trace qRsT)"));
	ck_assert(hash != failure_hash("http 502: Request req_ab failed at "
	    "12:00:01 (trace aBcD)"));
	ck_assert(hash != failure_hash("http 500: Request req_ab expired at "
	    "12:00:01 (trace aBcD)"));
}
END_TEST

static void
collect(void *out, const void *data, size_t len)
{
	ck_assert_int_eq(buf_put(out, data, len), 0);
}

/* Only the error loses the key, wherever the stream is cut. */
START_TEST(test_random_pieces_of_a_stream)
{
	static const char *const ends[] = { "\n\n", "\r\n\r\n", "\r\r" };
	struct conf *conf = tool_conf("");
	unsigned int seed = 1;

	for (int round = 0; round < 300; round++) {
		const char *end = ends[round % COUNT(ends)];
		struct buf in = { .max = 1 << 16 }, out = { .max = 1 << 16 };
		struct key_filter f = { .key = KEY, .form = KEY_FILTER_EVENTS,
		    .provider = tool_provider(conf, "openai_chat"),
		    .put = collect, .arg = &out };

		for (int n = rand_r(&seed) % 4; n > 0; n--)
			buf_printf(&in, "data: {\"text\":\"%.*s\"}%s",
			    rand_r(&seed) % 40, KEY, end);
		buf_printf(&in, "data: {\"error\":\"" KEY "\"}%s", end);
		for (size_t at = 0, n; at < buf_left(&in); at += n) {
			n = strnlen(buf_text(&in) + at,
			    1 + (size_t)rand_r(&seed) % 50);
			key_filter_feed(&f, buf_text(&in) + at, n);
		}
		key_filter_end(&f);
		memset(strstr(strstr((char *)buf_text(&in), "error"), KEY), '*',
		    strlen(KEY));
		ck_assert_str_eq(buf_text(&out), buf_text(&in));
		buf_done(&in);
		buf_done(&out);
	}
	conf_free(&conf);
}
END_TEST

int
main(void)
{
	Suite	*s = suite_create("failure");
	TCase	*tc = tcase_create("failure");

	tcase_add_loop_test(tc, test_text, 0, COUNT(responses));
	tcase_add_loop_test(tc, test_random_bodies_keep_no_secret, 1, 5);
	tcase_add_test(tc, test_random_pieces_of_a_stream);
	tcase_add_test(tc, test_causes);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

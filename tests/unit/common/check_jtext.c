/*
 * check_jtext.c - jtext_check() says what is wrong with a text, and where.
 */
#include <string.h>

#include "common/err.h"
#include "common/jtext.h"
#include "tests/unit/suite.h"

static const struct {
	const char	*text;
	int		 rc;
	size_t		 at;
	const char	*why;
} faults[] = {
	{ "", PO_EINVAL, 0, "end of data" },
	{ "{\"a\": ", PO_EINVAL, 6, "end of data" },
	{ "[\"a", PO_EINVAL, 3, "end of data" },
	{ "{a: 1}", PO_EINVAL, 1, "a name" },
	{ "{'a': 1}", PO_EINVAL, 1, "need double quotes" },
	{ "{\"a\" 1}", PO_EINVAL, 5, "colon" },
	{ "{\"a\": 1 \"b\": 2}", PO_EINVAL, 8, "comma or }" },
	{ "[1}", PO_EINVAL, 2, "comma or ]" },
	{ "[True]", PO_EINVAL, 1, "a value" },
	{ "[NaN]", PO_EINVAL, 1, "NaN" },
	{ "[01]", PO_EINVAL, 1, "number" },
	{ "[1.]", PO_EINVAL, 1, "number" },
	{ "{} x", PO_EINVAL, 3, "after the value" },
	{ "\xef\xbb\xbf{}", PO_EINVAL, 0, "a value" },
	{ "\"a\\x\"", PO_EINVAL, 2, "escape" },
	{ "\"\\u12\"", PO_EINVAL, 1, "hexadecimal" },
	{ "\"a\nb\"", PO_EINVAL, 2, "control character" },
	{ "\"a\xff\"", PO_EINVAL, 2, "UTF-8" },
	{ "\"a\\u0000\"", PO_ERANGE, 2, "\\u0000" },
	{ "\"\\ud83d!\"", PO_ERANGE, 1, "surrogate" },
	{ "\"\\ude00\"", PO_ERANGE, 1, "surrogate" }
};

START_TEST(test_fault)
{
	struct jtext_fault	 f;
	enum jtext_type		 type;

	ck_assert_int_eq(jtext_check(faults[_i].text, strlen(faults[_i].text),
	    &type, &f), faults[_i].rc);
	ck_assert_uint_eq(f.at, faults[_i].at);
	ck_assert_msg(strstr(f.why, faults[_i].why) != NULL, "%s", f.why);
}
END_TEST

START_TEST(test_valid)
{
	static const char	 text[] = " {\"\xc3\xa9\": [1e999, null, "
				    "123456789012345678901234567890, "
				    "\"\\ud83d\\ude00\\n\"]}\n";
	struct jtext_fault	 f;
	enum jtext_type		 type;

	ck_assert_int_eq(jtext_check(text, strlen(text), &type, &f), 0);
	ck_assert_int_eq(type, JTEXT_OBJECT);
}
END_TEST

START_TEST(test_depth)
{
	struct jtext_fault	 f;
	enum jtext_type		 type;
	char			 text[400];

	memset(text, '[', 200);
	memset(text + 200, ']', 200);
	ck_assert_int_eq(jtext_check(text + 72, 256, &type, &f), 0);
	ck_assert_int_eq(jtext_check(text, 400, &type, &f), PO_ERANGE);
	ck_assert_str_eq(f.why, "it is nested too deeply");
}
END_TEST

int
main(void)
{
	Suite	*s = suite_create("jtext");
	TCase	*tc = tcase_create("jtext");

	tcase_add_loop_test(tc, test_fault, 0,
	    (int)(sizeof(faults) / sizeof(faults[0])));
	tcase_add_test(tc, test_valid);
	tcase_add_test(tc, test_depth);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

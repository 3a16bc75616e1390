/*
 * check_text.c - common/text.c knows UTF-8 as PostgreSQL does.
 */
#include <string.h>

#include "common/text.h"
#include "tests/unit/suite.h"

static const struct {
	const char	*text;
	size_t		 len;
	size_t		 valid;
	const char	*clean;
} cases[] = {
	{ "", 0, 0, "" },
	{ "plain", 5, 5, "plain" },
	{ "gr\xc3\xbc\xc3\x9f", 6, 6, "gr\xc3\xbc\xc3\x9f" },
	{ "\xe2\x82\xac", 3, 3, "\xe2\x82\xac" },
	{ "\xf0\x9f\x98\x80!", 5, 5, "\xf0\x9f\x98\x80!" },
	{ "a\0b", 3, 1, "a?b" },
	{ "a\xff" "b", 3, 1, "a?b" },
	{ "\x80", 1, 0, "?" },
	{ "\xc3", 1, 0, "?" },
	{ "\xe2\x82", 2, 0, "??" },
	{ "\xe2\x82x", 3, 0, "??x" },
	{ "\xc0\x80", 2, 0, "??" },		/* overlong NUL */
	{ "\xc1\xbf", 2, 0, "??" },
	{ "\xe0\x9f\xbf", 3, 0, "???" },	/* overlong */
	{ "\xe0\xa0\x80", 3, 3, "\xe0\xa0\x80" },
	{ "\xed\x9f\xbf", 3, 3, "\xed\x9f\xbf" },
	{ "\xed\xa0\x80", 3, 0, "???" },	/* surrogate */
	{ "\xf0\x8f\xbf\xbf", 4, 0, "????" },	/* overlong */
	{ "\xf4\x8f\xbf\xbf", 4, 4, "\xf4\x8f\xbf\xbf" },
	{ "\xf4\x90\x80\x80", 4, 0, "????" },	/* above U+10FFFF */
	{ "\xf5\x80\x80\x80", 4, 0, "????" },
};

START_TEST(test_cases)
{
	char copy[16];

	ck_assert_uint_eq(text_valid_len(cases[_i].text, cases[_i].len),
	    cases[_i].valid);
	memcpy(copy, cases[_i].text, cases[_i].len);
	text_clean(copy, cases[_i].len);
	ck_assert_mem_eq(copy, cases[_i].clean, cases[_i].len);
	ck_assert_uint_eq(text_valid_len(copy, cases[_i].len), cases[_i].len);
}
END_TEST

/* What every release has written, one byte at a time. */
static void
put_json_plainly(struct buf *out, const char *text, size_t len)
{
	char clean[4096];

	memcpy(clean, text, len);
	text_clean(clean, len);
	buf_putc(out, '"');
	for (size_t i = 0; i < len; i++) {
		const unsigned char c = (unsigned char)clean[i];

		if (c == '"' || c == '\\')
			buf_printf(out, "\\%c", c);
		else if (c < 0x20 || c == 0x7f)
			buf_printf(out, "\\u%04x", c);
		else
			buf_putc(out, (char)c);
	}
	buf_putc(out, '"');
}

START_TEST(escaped_text_stays_byte_for_byte)
{
	static const char *const pieces[] = { "a", "\"", "\\", "\n", "\x7f",
	    "\xe2\x82\xac", "\xf0\x9f\x98\x80" };
	struct buf got = { .max = 1 << 16 }, want = { .max = 1 << 16 };
	unsigned int seed = 1;
	char text[4096];

	ck_assert_int_eq(text_put_json(&got, "\"\\/\n\x1f\x7f\0\xff", 8), 0);
	ck_assert_str_eq(buf_text(&got),
	    "\"\\\"\\\\/\\u000a\\u001f\\u007f??\"");
	for (int round = 0; round < 500; round++) {
		const size_t most = (size_t)rand_r(&seed) % (sizeof(text) - 4);
		size_t len = 0;

		while (len < most) {
			const char *piece = pieces[rand_r(&seed) % 7];

			if (round % 2 == 0 && rand_r(&seed) % 8 == 0)
				text[len++] = (char)rand_r(&seed);
			else
				len += strlcpy(text + len, piece, 5);
		}
		buf_reset(&got);
		buf_reset(&want);
		put_json_plainly(&want, text, len);
		ck_assert_int_eq(text_put_json(&got, text, len), 0);
		ck_assert(strcmp(buf_text(&got), buf_text(&want)) == 0);
	}
	buf_done(&got);
	buf_done(&want);
}
END_TEST

START_TEST(test_clip)
{
	const char *s = "a\xe2\x82\xac\xf0\x9f\x98\x80";	/* 1 + 3 + 4 */
	static const size_t want[] = { 0, 1, 1, 1, 4, 4, 4, 4, 8, 8 };
	size_t max = 0;

	for (max = 0; max < sizeof(want) / sizeof(want[0]); max++)
		ck_assert_uint_eq(text_clip(s, 8, max), want[max]);
}
END_TEST

START_TEST(test_nearest)
{
	static const char *const names[] = { "list", "show", "parked",
	    "resolve", "status", "job", "cost" };
	static const struct {
		const char	*wrong;
		const char	*near;
	} rows[] = {
		{ "lsit", "list" }, { "stat", "status" },
		{ "resovle", "resolve" }, { "park", "parked" },
		{ "shwo", "show" }, { "jbo", "job" }, { "staaus", "status" },
		{ "zebra", NULL }, { "x", NULL }, { "foo", NULL },
		{ "foot", NULL }, { "", NULL },
		{ "a word of more letters than anybody would give to a name, "
		    "so that a third of them are many", NULL },
	};
	size_t i;

	for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		ck_assert_pstr_eq(text_nearest(rows[i].wrong, names,
		    sizeof(names) / sizeof(names[0])), rows[i].near);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("text");
	TCase *tc = tcase_create("text");

	tcase_add_loop_test(tc, test_cases, 0,
	    (int)(sizeof(cases) / sizeof(cases[0])));
	tcase_add_test(tc, escaped_text_stays_byte_for_byte);
	tcase_add_test(tc, test_clip);
	tcase_add_test(tc, test_nearest);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

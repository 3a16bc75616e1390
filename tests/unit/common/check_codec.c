/*
 * check_codec.c - percent-encoding and base64: fixed cases, and seeded random
 * bytes against libcurl and libcrypto.
 */
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>
#include <openssl/evp.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "tests/unit/suite.h"

enum { SEEDS = 500, BYTES_MAX = 100 };

static size_t
draw(unsigned int *seed, char ret[BYTES_MAX])
{
	const size_t	 len = 1 + (size_t)rand_r(seed) % (BYTES_MAX - 1);

	for (size_t i = 0; i < len; i++)
		ret[i] = (char)(rand_r(seed) >> 8);
	return len;
}

START_TEST(test_base64)
{
	static const struct {
		const char	*bytes;
		size_t		 len;
		const char	*want;
	} rows[] = {
		{ "", 0, "" }, { "f", 1, "Zg==" }, { "fo", 2, "Zm8=" },
		{ "foo", 3, "Zm9v" }, { "foob", 4, "Zm9vYg==" },
		{ "\xff\xfe\0", 3, "//4A" }, { "\xfb\xf0", 2, "+/A=" }
	};
	char got[16];
	size_t i;

	for (i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		text_base64(rows[i].bytes, rows[i].len, got);
		ck_assert_str_eq(got, rows[i].want);
	}
}
END_TEST

/* Pieces of any size, in either alphabet, give the same bytes. */
START_TEST(test_base64_random)
{
	for (unsigned int n = 0; n < SEEDS; n++) {
		struct codec_decoder	 d = { 0 };
		unsigned int		 seed = n;
		char			 bytes[BYTES_MAX], text[2 * BYTES_MAX];
		uint8_t			 got[2 * BYTES_MAX];
		const size_t		 len = draw(&seed, bytes);
		size_t			 used = 0, piece;

		text_base64(bytes, len, text);
		(void)EVP_EncodeBlock(got, (uint8_t *)bytes, (int)len);
		ck_assert_str_eq(text, (char *)got);
		ck_assert_int_eq(codec_decode_base64(text, strlen(text), got,
		    &used), 0);
		ck_assert_msg(used == len && memcmp(got, bytes, len) == 0,
		    "seed %u", n);
		for (char *p = text; n % 2 && (p = strpbrk(p, "+/=")) != NULL;)
			*p = (char)(*p == '+' ? '-' : *p == '/' ? '_' : '\n');
		used = 0;
		for (const char *p = text; *p != '\0'; p += piece) {
			piece = strnlen(p, 1 + (size_t)rand_r(&seed) % 7);
			ck_assert_int_eq(codec_decode(&d, p, piece, got, &used),
			    0);
		}
		ck_assert_msg(codec_is_complete(&d) && used == len &&
		    memcmp(got, bytes, len) == 0, "seed %u", n);
	}
}
END_TEST

START_TEST(test_decode_faults)
{
	static const struct {
		const char	*text;
		bool		 is_hex, is_complete;
		int		 rc;
	} rows[] = {
		{ "Zg==Zg", false, true, PO_EINVAL },
		{ "Z*", false, true, PO_EINVAL }, { "Zm9vY", false, false, 0 },
		{ "4aF", true, false, 0 }, { "4a F0", true, true, 0 },
		{ "4g", true, true, PO_EINVAL },
		{ "4a=", true, true, PO_EINVAL }
	};
	uint8_t	 got[8];
	size_t	 used;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct codec_decoder	 d = { .is_hex = rows[i].is_hex };

		used = 0;
		ck_assert_int_eq(codec_decode(&d, rows[i].text,
		    strlen(rows[i].text), got, &used), rows[i].rc);
		ck_assert_int_eq(codec_is_complete(&d), rows[i].is_complete);
	}
	ck_assert_int_eq(codec_decode_base64("Zm 9v", 5, got, &used),
	    PO_EINVAL);
}
END_TEST

/* Each byte is a digit with its value, is skipped, or is refused. */
static void
check_digits(bool is_hex, const char *digits, const char *variants,
    const char *skipped)
{
	for (int byte = 0; byte < 256; byte++) {
		struct codec_decoder	 d = { .is_hex = is_hex };
		const char		 c = (char)byte;
		const char		*at = strchr(digits, byte);
		const char		*variant = strchr(variants, byte);
		const bool		 is_known = byte != 0 && (at != NULL ||
					    variant != NULL ||
					    strchr(skipped, byte) != NULL);
		uint8_t			 out[1];
		size_t			 used = 0;

		ck_assert_int_eq(codec_decode(&d, &c, 1, out, &used),
		    is_known ? 0 : PO_EINVAL);
		if (is_known && at != NULL)
			ck_assert_int_eq(d.bits, at - digits);
		else if (is_known && variant != NULL)
			ck_assert_int_eq(d.bits, strlen(digits) -
			    strlen(variant));
		else
			ck_assert_int_eq(d.nbits, 0);
	}
}

START_TEST(test_every_digit)
{
	check_digits(true, "0123456789abcdef", "ABCDEF", " \t\r\n");
	check_digits(false, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	    "abcdefghijklmnopqrstuvwxyz0123456789+/", "-_", "= \t\r\n");
}
END_TEST

START_TEST(test_percent)
{
	static const char *const want[] = {
		[CODEC_COMPONENT] = "a%2F%20%22%25%5C%0A%C3%A9~",
		[CODEC_PATH] = "a/%20%22%25%5C%0A%C3%A9~",
		[CODEC_URL] = "a/%20\"%\\\n%C3%A9~",
		[CODEC_FILE_NAME] = "a/ %22%%5C%0A\xc3\xa9~"
	};
	static const char	 text[] = "a/ \"%\\\n\xc3\xa9~";
	char			*plain = codec_decode_percent("+%4%zz%2f%41",
				    11, NULL);
	struct buf		 b;

	ck_assert_str_eq(plain, "+%4%zz/%4");
	mem_free(plain);
	for (int place = 0; place <= CODEC_FILE_NAME; place++) {
		buf_init(&b, BYTES_MAX);
		ck_assert_int_eq(codec_put_percent(&b, text, strlen(text),
		    (enum codec_place)place), 0);
		ck_assert_str_eq(buf_text(&b), want[place]);
		buf_done(&b);
	}
}
END_TEST

START_TEST(test_percent_random)
{
	for (unsigned int n = 0; n < SEEDS; n++) {
		unsigned int	 seed = n;
		char		 bytes[BYTES_MAX], *back;
		const size_t	 len = draw(&seed, bytes);
		char		*want = curl_easy_escape(NULL, bytes, (int)len);
		size_t		 back_len = 0;
		struct buf	 b;

		buf_init(&b, 3 * len);
		ck_assert_int_eq(codec_put_percent(&b, bytes, len,
		    CODEC_COMPONENT), 0);
		ck_assert_str_eq(buf_text(&b), want);
		back = codec_decode_percent(want, strlen(want), &back_len);
		ck_assert_msg(back_len == len && memcmp(back, bytes, len) == 0,
		    "seed %u", n);
		mem_free(back);
		curl_free(want);
		buf_done(&b);
	}
}
END_TEST

int
main(void)
{
	Suite	*s = suite_create("codec");
	TCase	*tc = tcase_create("codec");

	tcase_add_test(tc, test_base64);
	tcase_add_test(tc, test_base64_random);
	tcase_add_test(tc, test_decode_faults);
	tcase_add_test(tc, test_every_digit);
	tcase_add_test(tc, test_percent);
	tcase_add_test(tc, test_percent_random);
	suite_add_tcase(s, tc);
	return suite_run(s);
}

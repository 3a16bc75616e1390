/*
 * fuzz_retry.c - Retry-After: a number, "30s", or a date beside the answer's
 * own.
 *
 * The input is the header's value, a line break, and the value of Date.  What
 * comes out is held against the C library's reading of the same text.
 */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/log.h"
#include "common/mem.h"
#include "provider/parts.h"
#include "tests/fuzz/fuzz.h"

#define HOUR_MS		3600000
#define DATE_FORMAT	"%a, %d %b %Y %H:%M:%S GMT"

const char *const fuzz_name = "fuzz_retry";
const unsigned long fuzz_runs = 200000;

enum { OUT_NOTHING, OUT_SECONDS, OUT_PARTS, OUT_DATE, OUT_PAST, OUT_HOUR };

const struct fuzz_outcome fuzz_outcomes[] = {
	[OUT_NOTHING] = { "nothing", true },
	[OUT_SECONDS] = { "seconds", true },
	[OUT_PARTS] = { "parts of a second", true },
	[OUT_DATE] = { "date", true },
	[OUT_PAST] = { "date that is over", true },
	[OUT_HOUR] = { "cut to an hour", true },
	{ NULL, false }
};

void
fuzz_seed(void)
{
	static const char *const seeds[] = {
		"30\n", "1.5s\n", "0\n", "3601\n", "-17 years\n", "", ".\n",
		"99999999999999999999999999\n", "18446744073709551616\n",
		"000000000000000000000000000000007s\n",
		"0.00000000000000000000000000001\n", "1e3\n",
		"Sun, 06 Nov 1994 08:49:37 GMT\n"
		    "Sun, 06 Nov 1994 08:49:07 GMT",
		"Tue, 29 Feb 2028 23:59:59 GMT\n"
		    "Wed, 01 Mar 2028 00:00:00 GMT",
		"Fri, 31 Dec 9999 23:59:60 GMT\n"
		    "Thu, 01 Jan 1970 00:00:00 GMT",
		"Wed, 01 Mar 2028 00:00:00 GMT\n"
		    "Tue, 29 Feb 2028 23:59:59 GMT",
	};
	size_t i = 0;

	for (i = 0; i < sizeof(seeds) / sizeof(seeds[0]); i++)
		fuzz_add(seeds[i], strlen(seeds[i]));
}

/* What the C library reads is a date; we may take a sloppier one. */
static bool
read_date(const char *text, time_t *ret)
{
	struct tm tm = { 0 }, again;
	char back[64] = "";
	const char *end = strptime(text, DATE_FORMAT, &tm);

	if (end == NULL || *end != '\0')
		return false;
	again = tm;
	*ret = timegm(&again);
	return *ret >= 0 && tm.tm_sec < 60 &&
	    strftime(back, sizeof(back), DATE_FORMAT, &again) > 0 &&
	    strcmp(back, text) == 0;
}

/* Nothing but digits, and so few that no number type is in doubt. */
static bool
read_seconds(const char *text, int64_t *ret_ms)
{
	size_t zeros = strspn(text, "0"), len = strspn(text, "0123456789");
	size_t i = 0;

	if (len == 0 || text[len] != '\0')
		return false;
	*ret_ms = 0;
	for (i = zeros; i < len; i++)
		if ((*ret_ms = *ret_ms * 10 + (text[i] - '0')) > HOUR_MS)
			break;
	*ret_ms = *ret_ms > HOUR_MS / 1000 ? HOUR_MS : *ret_ms * 1000;
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const char *headers[2] = { NULL };
	const struct answer answer = { .status = 429, .headers = headers };
	char *text = mem_strndup((const char *)data, len), *date = NULL;
	char *header = NULL;
	time_t at = 0, now = 0;
	int64_t ms = 0, want = 0;

	if (text == NULL)
		fatalx("memory");
	if ((date = strchr(text, '\n')) != NULL)
		*date++ = '\0';
	header = mem_printf("Date: %s", date != NULL ? date : "");
	headers[0] = header;
	ms = retry_after_ms(text, &answer);
	fuzz_expect(ms >= -1 && ms <= HOUR_MS, "nothing, or up to an hour");
	fuzz_expect(strpbrk(text, "0123456789") != NULL || ms == -1,
	    "no time without a figure");
	if (ms < 0)
		fuzz_count(OUT_NOTHING);
	else if (ms == HOUR_MS)
		fuzz_count(OUT_HOUR);
	if (read_seconds(text, &want)) {
		fuzz_expect(ms == want, "the seconds that it says");
		fuzz_count(OUT_SECONDS);
	} else if (ms % 1000 > 0)
		fuzz_count(OUT_PARTS);
	if (date != NULL && read_date(text, &at) && read_date(date, &now)) {
		want = at <= now ? 0 : (at - now >= HOUR_MS / 1000 ? HOUR_MS :
		    (int64_t)(at - now) * 1000);
		fuzz_expect(ms == want, "the time between the two dates");
		fuzz_count(at > now ? OUT_DATE : OUT_PAST);
	}
	mem_free(header);
	mem_free(text);
	return 0;
}

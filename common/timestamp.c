/*
 * timestamp.c - finds the ISO 8601 timestamps in a text; see timestamp.h.
 */
#include "common/timestamp.h"

#include <string.h>

enum { DAYS_TO_1970 = 719468, FRACTION_MAX = 9 };

/* In a pattern, 0 stands for any digit. */
static bool
matches(const char *at, const char *end, const char *pattern)
{
	for (; *pattern != '\0'; pattern++, at++) {
		if (at >= end)
			return false;
		if (*pattern == '0' && *at >= '0' && *at <= '9')
			continue;
		if (*at != *pattern)
			return false;
	}
	return true;
}

static int
two_digits(const char *at)
{
	return (at[0] - '0') * 10 + at[1] - '0';
}

/* The year is counted from March, so that a leap day is its last. */
static int64_t
first_day(int year, int month)
{
	const int64_t	 y = year - (month < 3);

	return 365 * y + y / 4 - y / 100 + y / 400 +
	    (153 * ((month + 9) % 12) + 2) / 5 - DAYS_TO_1970;
}

static const char *
read_offset(const char *at, const char *end, struct timestamp *t)
{
	const char	*next;

	if ((t->has_offset = matches(at, end, "Z")))
		return at + 1;
	if (!matches(at, end, "+00") && !matches(at, end, "-00"))
		return at;
	t->has_offset = true;
	t->offset_s = two_digits(at + 1) * 3600;
	next = at + 3 + matches(at + 3, end, ":00");
	if (matches(next, end, "00")) {
		t->offset_s += two_digits(next) * 60;
		next += 2;
	}
	if (*at == '-')
		t->offset_s = -t->offset_s;
	return next;
}

/* The digits up to the minute have been checked. */
static bool
read_at(const char *at, const char *end, struct timestamp *ret)
{
	const int	 year = two_digits(at) * 100 + two_digits(at + 2);
	const int	 month = two_digits(at + 5), day = two_digits(at + 8);
	const int	 hour = two_digits(at + 11);
	const int	 minute = two_digits(at + 14);
	const int64_t	 days = first_day(year, month) + day - 1;
	const char	*next = at + 16;
	int		 second = 0;

	if (matches(next, end, ":00")) {
		second = two_digits(next + 1);
		next += 3;
		/* After a comma, digits may be the next field of a table. */
		if (matches(next, end, ".0"))
			for (int n = 0; matches(++next, end, "0") &&
			    n < FRACTION_MAX; n++)
				continue;
	}
	*ret = (struct timestamp){ .at = at,
	    .local_s = ((days * 24 + hour) * 60 + minute) * 60 + second };
	ret->len = (size_t)(read_offset(next, end, ret) - at);
	return month >= 1 && month <= 12 && day >= 1 &&
	    days < first_day(year, month + 1) && hour < 24 && minute < 60 &&
	    second < 60;
}

bool
timestamp_find(const char *text, size_t len, struct timestamp *ret)
{
	const char	*end = text + len, *dash = text;

	for (; dash < end && (dash = memchr(dash, '-', (size_t)(end - dash))) !=
	    NULL; dash++)
		if (dash - text >= 4 &&
		    (matches(dash - 4, end, "0000-00-00T00:00") ||
		    matches(dash - 4, end, "0000-00-00 00:00")) &&
		    read_at(dash - 4, end, ret))
			return true;
	return false;
}

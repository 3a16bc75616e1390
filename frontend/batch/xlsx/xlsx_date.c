/*
 * xlsx_date.c - dates, times and durations, in one form whatever their locale.
 */
#include <sys/param.h>

#include <string.h>
#include <time.h>

#include "common/choice.h"
#include "common/err.h"
#include "frontend/batch/xlsx/xlsx_parts.h"

#define DAY_MS	INT64_C(86400000)

enum { DAYS_MAX = 2958466, DAYS_TO_1904 = 1462, DAYS_TO_1970 = 25569 };

int
xlsx_put_day(struct buf *out, int64_t days)
{
	const time_t seconds = (time_t)(days - DAYS_TO_1970) * 86400;
	struct tm tm;

	if (gmtime_r(&seconds, &tm) == NULL)
		return PO_ENOMEM;
	return buf_printf(out, "%04d-%02d-%02d", tm.tm_year + 1900,
	    tm.tm_mon + 1, tm.tm_mday);
}

static int
put_clock(const struct xlsx_clock *f, int64_t ms, struct buf *out)
{
	const int64_t hours = ms / 3600000;
	const bool has_half = f->is_12_hours && hours < 24;
	const int64_t shown = has_half ? (hours + 11) % 12 + 1 : hours;

	buf_printf(out, "%02lld:%02d", (long long)shown,
	    (int)(ms / 60000 % 60));
	if (f->has_seconds || ms % 60000 != 0)
		buf_printf(out, ":%02d", (int)(ms / 1000 % 60));
	if (ms % 1000 != 0)
		buf_printf(out, ".%03d", (int)(ms % 1000));
	if (has_half)
		buf_puts(out, hours < 12 ? " AM" : " PM");
	return buf_status(out);
}

static int
put_moment(const struct xlsx_book *b, struct xlsx_clock *f, double value,
    struct buf *out)
{
	const int64_t step = f->has_milliseconds ? 1 : 1000;
	const int64_t ms = step * (int64_t)(MAX(value, -value) *
	    (double)(DAY_MS / step) + 0.5);
	int64_t days = ms / DAY_MS;

	/* In a time's format, a value of a few days is a duration. */
	if (f->is_elapsed || (!f->has_date && days < 366) ||
	    (days == 0 && ms > 0 && !b->is_1904)) {
		buf_puts(out, text_if(value < 0, "-"));
		return put_clock(f, ms, out);
	}
	/* Excel counts a 29 February 1900. */
	days += b->is_1904 ? DAYS_TO_1904 : days < 60;
	if (xlsx_put_day(out, days) != 0)
		return PO_ENOMEM;
	f->has_seconds = true;
	f->is_12_hours = false;
	if (ms % DAY_MS == 0)
		return 0;
	buf_putc(out, ' ');
	return put_clock(f, ms % DAY_MS, out);
}

/* LibreOffice has dates before the epoch, which Excel cannot show. */
static int
put_early_moment(const struct xlsx_book *b, double value, struct buf *out)
{
	const int64_t s = (int64_t)((value + DAYS_MAX) * 86400 + 0.5);

	if (xlsx_put_day(out, s / 86400 - DAYS_MAX +
	    (b->is_1904 ? DAYS_TO_1904 : 0)) != 0)
		return PO_ENOMEM;
	if (s % 86400 == 0)
		return 0;
	buf_putc(out, ' ');
	return put_clock(&(struct xlsx_clock){ .has_seconds = true },
	    s % 86400 * 1000, out);
}

static bool
is_early(const struct xlsx_clock *f, double value)
{
	return f->has_date && !f->is_elapsed && value < 0 && value > -600000;
}

bool
xlsx_is_moment(const struct xlsx_book *b, const struct xlsx_clock *f,
    double value)
{
	return is_early(f, value) ||
	    ((f->has_time || (f->has_date && (value > 0 || b->is_1904))) &&
	    value > (f->is_elapsed ? -DAYS_MAX : -366) && value < DAYS_MAX);
}

int
xlsx_put_moment(const struct xlsx_book *b, struct xlsx_clock f, double value,
    struct buf *out)
{
	if (is_early(&f, value))
		return put_early_moment(b, value, out);
	return put_moment(b, &f, value, out);
}

/* Reads an unsigned decimal at *s, and moves *s behind it. */
static bool
take_decimal(const char **s, double *ret)
{
	const size_t	 len = strspn(*s, "0123456789.");
	char		 text[XLSX_NUMBER_MAX];

	(void)snprintf(text, sizeof(text), "%.*s", (int)len, *s);
	*s += len;
	return xlsx_parse_number(text, ret) && *ret < 1e12;
}

/* "1DT2H3M4.5S".  Years and months have no fixed length. */
static bool
parse_duration(const char *s, double *ret)
{
	bool is_time = false;
	double n;

	for (*ret = 0; *s != '\0'; s++) {
		if (*s == 'T') {
			is_time = true;
			continue;
		}
		if (!take_decimal(&s, &n))
			return false;
		if (is_time && *s == 'H')
			*ret += n / 24;
		else if (is_time && *s == 'M')
			*ret += n / 1440;
		else if (is_time && *s == 'S')
			*ret += n / 86400;
		else if (!is_time && *s == 'D')
			*ret += n;
		else if (is_time || n > 0 || (*s != 'Y' && *s != 'M'))
			return false;
	}
	return true;
}

static bool
parse_time(const char *s, double *ret)
{
	double	 n, per_day = 24;

	*ret = 0;
	for (int i = 0; i < 3 && take_decimal(&s, &n); i++) {
		*ret += n / per_day;
		per_day *= 60;
		if (*s != ':')
			return i > 0 && s[*s == 'Z'] == '\0';
		s++;
	}
	return false;
}

bool
xlsx_parse_iso(const struct xlsx_book *b, const char *s, double *ret)
{
	struct tm tm = { .tm_isdst = 0 };
	const char *rest = strptime(s, "%Y-%m-%d", &tm);
	int64_t days;

	if (s[*s == '-'] == 'P') {
		if (!parse_duration(s + 1 + (*s == '-'), ret))
			return false;
		if (*s == '-')
			*ret = -*ret;
		return true;
	}
	if (rest == NULL)
		return parse_time(s + (*s == 'T'), ret);
	*ret = 0;
	if (rest[*rest == 'Z'] != '\0' &&
	    (*rest != 'T' || !parse_time(rest + 1, ret)))
		return false;
	days = timegm(&tm) / 86400 + DAYS_TO_1970;
	/* A bare time is written with one of the last two days of 1899. */
	if (days == 0 || days == 1)
		return true;
	days -= b->is_1904 ? DAYS_TO_1904 : days > 0 && days <= 60;
	*ret += (double)days;
	return true;
}

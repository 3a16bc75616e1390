/*
 * when.c - parses dates and times.
 *
 * PostgreSQL's parser is unsuitable for typed values: it reads 01.12.2026 as
 * 12 January and UTC+2 as two hours west of Greenwich.
 */
#include <ctype.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/num.h"
#include "common/units.h"
#include "frontend/lib/opts/when.h"

#define DIGITS		"0123456789"

enum { TEXT_MAX = 128, HOUR = 3600, ZONE_HOURS_MAX = 15 };

struct parts {
	struct tm	 date;
	struct tm	 clock;
	bool		 has_date;	/* otherwise relative to today */
	bool		 has_clock;
	bool		 is_month;
	bool		 is_clock_only;
	bool		 is_ambiguous;
	int		 shift;		/* days, or months if is_month */
	char		 fraction[8];	/* ".123456" */
	bool		 is_local;	/* by TZ; otherwise by offset_s */
	long		 offset_s;
	const char	*zone;		/* a name for TZ, or NULL */
};

static const char *
match_date(const char *s, const char *format, struct tm *ret)
{
	struct tm	 tm = { .tm_mday = 1 };
	const char	*end = strptime(s, format, &tm);

	/* %Y accepts a year of two digits, which is for %y to read. */
	if (end == NULL || strchr(" ,TZ", *end) == NULL || tm.tm_year < 0)
		return NULL;
	*ret = tm;
	return end;
}

static const char *
parse_either_order(const char *s, int flags, struct parts *p)
{
	static const char *const formats[][2] = {
		{ "%d/%m/%Y", "%m/%d/%Y" }, { "%d/%m/%y", "%m/%d/%y" },
		{ "%d-%m-%Y", "%m-%d-%Y" }
	};

	for (size_t i = 0; i < countof(formats); i++) {
		const char *day = NULL, *month = NULL;

		if (!(flags & WHEN_MONTH_FIRST))
			day = match_date(s, formats[i][0], &p->date);
		if (!(flags & WHEN_DAY_FIRST))
			month = match_date(s, formats[i][1], &p->date);
		p->is_ambiguous = day != NULL && month != NULL &&
		    p->date.tm_mday != p->date.tm_mon + 1;
		if (day != NULL || month != NULL)
			return text_or(day, month);
	}
	return NULL;
}

/* The parse functions return the rest of the text. */
static const char *
parse_date(const char *s, int flags, struct parts *p)
{
	static const char *const formats[] = { "%Y-%m-%d", "%Y/%m/%d",
	    "%Y.%m.%d", "%d.%m.%Y", "%d.%m.%y", "%d %b %Y", "%d-%b-%Y",
	    "%d-%b-%y", "%b %d, %Y", "%b %d %Y", "%a, %d %b %Y",
	    "%a, %b %d, %Y", "%Y-%m", "%b %Y" };
	static const struct { const char *word; int shift; } words[] = {
		{ "today", 0 }, { "yesterday", -1 }, { "tomorrow", 1 },
		{ "this month", 0 }, { "last month", -1 }
	};
	const char *end;

	for (size_t i = 0; i < countof(words); i++) {
		if (strncasecmp(s, words[i].word, strlen(words[i].word)) != 0)
			continue;
		p->shift = words[i].shift;
		p->is_month = strstr(words[i].word, "month") != NULL;
		return s + strlen(words[i].word);
	}
	if (strspn(s, DIGITS) == 8)
		end = match_date(s, "%Y%m%d", &p->date);
	else
		end = parse_either_order(s, flags, p);
	for (size_t i = 0; end == NULL && i < countof(formats); i++)
		if ((end = match_date(s, formats[i], &p->date)) != NULL)
			p->is_month = strstr(formats[i], "%d") == NULL;
	p->has_date = end != NULL;
	p->is_clock_only = end == NULL;
	return text_or(end, s);
}

static const char *
parse_clock(const char *s, struct parts *p)
{
	static const char *const formats[] = { "%I:%M:%S %p", "%I:%M %p",
	    "%I %p", "%H:%M:%S", "%H:%M" };

	for (size_t i = 0; i < countof(formats); i++) {
		struct tm tm = {};
		const char *end = strptime(s, formats[i], &tm);

		/* "09:00 America/Lima" does not end in "AM". */
		if (end == NULL || (*end != 'Z' &&
		    isalnum((unsigned char)*end)))
			continue;
		p->clock = tm;
		p->has_clock = true;
		if (*end != '.')
			return end;

		const size_t len = 1 + strspn(end + 1, DIGITS);
		memcpy(p->fraction, end, MIN(len, sizeof(p->fraction) - 1));
		return end + len;
	}
	return s;
}

static bool
parse_offset(const char *s, long *ret)
{
	if (*s != '+' && *s != '-')
		return *s == '\0';

	const char *format = "%H";
	if (strchr(s, ':') != NULL)
		format = "%H:%M";
	else if (strspn(s + 1, DIGITS) == 4)
		format = "%H%M";

	struct tm tm = {};
	const char *end = strptime(s + 1, format, &tm);
	*ret = (*s == '-' ? -60L : 60L) * (tm.tm_hour * 60 + tm.tm_min);
	return end != NULL && (*end == '\0' || strcmp(end, " UTC") == 0) &&
	    tm.tm_hour <= ZONE_HOURS_MAX;
}

static bool
parse_zone(const char *s, struct parts *p)
{
	static const struct { const char *name; long hours; } names[] = {
		{ "Z", 0 }, { "CET", 1 }, { "CEST", 2 }, { "EET", 2 },
		{ "EEST", 3 }, { "JST", 9 }, { "EST", -5 }, { "EDT", -4 },
		{ "MST", -7 }, { "MDT", -6 }, { "PST", -8 }, { "PDT", -7 }
	};
	char		 path[2 * TEXT_MAX];
	struct stat	 st;

	if (*s == '\0')
		return true;
	p->is_local = false;
	for (size_t i = 0; i < countof(names); i++)
		if (strcasecmp(s, names[i].name) == 0) {
			p->offset_s = names[i].hours * HOUR;
			return true;
		}
	if (strncasecmp(s, "UTC", 3) == 0 || strncasecmp(s, "GMT", 3) == 0)
		return parse_offset(s + 3 + strspn(s + 3, " "), &p->offset_s);
	if (!isupper((unsigned char)*s) || strchr(s, '.') != NULL)
		return parse_offset(s, &p->offset_s);
	p->is_local = true;
	p->zone = s;
	(void)snprintf(path, sizeof(path), "/usr/share/zoneinfo/%s", s);
	return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

/* The time that lies shift days or months after the date. */
static time_t
time_at(const struct parts *p, int shift)
{
	struct tm tm = p->clock;

	tm.tm_year = p->date.tm_year;
	if (p->is_month) {
		tm.tm_mon = p->date.tm_mon + shift;
		tm.tm_mday = 1;
	} else {
		tm.tm_mon = p->date.tm_mon;
		tm.tm_mday = p->date.tm_mday + shift;
	}
	tm.tm_isdst = -1;
	if (p->is_local)
		return mktime(&tm);
	return timegm(&tm) - p->offset_s;
}

static void
resolve(struct parts *p, int flags, time_t now, struct when *ret)
{
	const char *tz = getenv("TZ");
	const time_t shifted = now + p->offset_s;
	char saved[2 * TEXT_MAX];

	(void)strlcpy(saved, text_or_empty(tz), sizeof(saved));
	if (p->zone != NULL)
		(void)setenv("TZ", p->zone, 1);
	if (p->is_local)
		tzset();
	if (!p->has_date && p->is_local)
		(void)localtime_r(&now, &p->date);
	else if (!p->has_date)
		(void)gmtime_r(&shifted, &p->date);
	/* A time without a date is the next such time, or else the last. */
	if (p->is_clock_only && (flags & WHEN_FUTURE))
		p->shift = time_at(p, 0) < now;
	else if (p->is_clock_only)
		p->shift = -(time_at(p, 0) > now);
	ret->start = ret->end = time_at(p, p->shift);
	if (!p->has_clock)
		ret->end = time_at(p, p->shift + 1);
	if (p->zone == NULL)
		return;
	if (tz != NULL)
		(void)setenv("TZ", saved, 1);
	else
		(void)unsetenv("TZ");
	tzset();
}

static int
parse_calendar(const char *s, int flags, struct parts *p, struct when *ret)
{
	struct tm	 normal;

	s = parse_date(s, flags, p);
	s = parse_clock(s + strspn(s, " ,T"), p);
	if (p->is_ambiguous) {
		ret->is_ambiguous = true;
		ret->error = "day and month could be in either order; use "
		    "the form 2026-12-01";
		return PO_ERANGE;
	}
	if ((p->is_clock_only && !p->has_clock) ||
	    !parse_zone(s + strspn(s, " "), p))
		return PO_EINVAL;
	normal = p->date;
	(void)timegm(&normal);
	if (p->has_date && normal.tm_mday != p->date.tm_mday) {
		ret->error = "that month has no such day";
		return PO_ERANGE;
	}
	return 0;
}

/* "now", Unix time, or a duration from now. */
static bool
parse_instant(const char *s, int flags, time_t now, time_t *ret)
{
	char span[TEXT_MAX];
	const size_t len = strlcpy(span, s, sizeof(span));
	const bool has_in = strncmp(s, "in ", 3) == 0;
	const bool has_ago = len > 4 && strcmp(s + len - 4, " ago") == 0;
	int64_t n = 0;

	if ((len == 10 || len == 13) && num_parse_i64(s, 0, INT64_MAX,
	    &n) == 0) {
		*ret = len == 10 ? n : n / 1000;
		return true;
	}
	if (has_ago)
		span[len - 4] = '\0';
	if (strcasecmp(s, "now") != 0 &&
	    units_duration_ms(has_in ? span + 3 : span, &n) != 0)
		return false;
	if (has_in || (!has_ago && (flags & WHEN_FUTURE)))
		*ret = now + n / 1000;
	else
		*ret = now - n / 1000;
	return true;
}

int
when_parse(const char *text, int flags, time_t now, struct when *ret)
{
	struct parts	 p = { .is_local = (flags & WHEN_LOCAL) != 0 };
	struct tm	 tm;
	char		 copy[TEXT_MAX], stamp[32];
	int		 rc;

	ret->is_ambiguous = false;
	ret->error = "expected a date such as 2026-12-01, a time such as "
	    "'2026-12-01 09:00 +02:00', or a duration such as 2h";
	if (strlcpy(copy, text, sizeof(copy)) >= sizeof(copy))
		return PO_EINVAL;
	text = decode_trim(copy);
	if (parse_instant(text, flags, now, &ret->start))
		ret->end = ret->start;
	else if ((rc = parse_calendar(text, flags, &p, ret)) != 0)
		return rc;
	else
		resolve(&p, flags, now, ret);
	if (gmtime_r(&ret->start, &tm) == NULL || tm.tm_year < 0 ||
	    strftime(stamp, sizeof(stamp), "%F %T", &tm) != 19)
		return PO_ERANGE;
	(void)snprintf(ret->text, sizeof(ret->text), "%s%s UTC", stamp,
	    p.fraction);
	ret->error = NULL;
	return 0;
}

bool
when_for_sql(const char **text, int flags, struct when *ret)
{
	const char	*s = *text;
	int		 rc;

	/* These go by the database's clock. */
	if (s == NULL || strcmp(s, "now") == 0 || (!(flags & WHEN_FUTURE) &&
	    fnmatch("+([0-9])@(s|min|h|d)", s, FNM_EXTMATCH) == 0))
		return true;
	if ((rc = when_parse(s, flags, time(NULL), ret)) == 0)
		*text = ret->text;
	return rc == 0 || (rc == PO_EINVAL &&
	    fnmatch("[0-9]?([0-9])[-./ ]?( )[0-9]*", s, FNM_EXTMATCH) != 0 &&
	    fnmatch("*[A-Za-z][+-][0-9]*", s, 0) != 0);
}

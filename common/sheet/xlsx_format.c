/*
 * xlsx_format.c - the text of a stored number, by its cell's format.
 *
 * The format tells what the number is (ECMA-376, part 1, 18.8.31).  It never
 * rounds the value, and dates have one form whatever their locale.
 */
#include <ctype.h>
#include <fnmatch.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/err.h"
#include "common/sheet/xlsx_parts.h"

#define DIGITS	"0123456789"
#define DAY_MS	INT64_C(86400000)
#define PLACE	'\1'		/* of a digit, in format.pattern */

enum { DAYS_MAX = 2958466, DAYS_TO_1904 = 1462, DAYS_TO_1970 = 25569,
    NUMBER_MAX = 64 };

/* The first section of a format code. */
struct format {
	char	pattern[XLSX_CODE_MAX];	/* its literal text, and PLACEs */
	size_t	places;			/* before the decimal point */
	size_t	zeros, decimals;	/* the least digits on each side */
	bool	has_point;
	bool	is_scaled;	/* it shows another figure than the value */
	bool	has_date, has_time, has_seconds, has_milliseconds;
	bool	is_elapsed, is_12_hours;
};

const char *
xlsx_builtin_format(int64_t id, bool is_former)
{
	static const char *const	 times[] = { "h:mm AM/PM",
	    "h:mm:ss AM/PM", "h:mm", "h:mm:ss", "m/d/yy h:mm" };
	static const char *const	 spans[] = { "mm:ss", "[h]:mm:ss",
	    "mmss.0" };

	if (id >= 14 && id <= 22)
		return id < 18 ? "mm-dd-yy" : times[id - 18];
	if (id >= 45 && id <= 47)
		return spans[id - 45];
	/* The others are East Asian and Thai. */
	if (is_former)
		return "";
	if (id == 32 || id == 33 || id == 75 || id == 76 || id == 78)
		return "h:mm";
	if (id == 79)
		return spans[1];
	return (id >= 27 && id <= 36) || (id >= 50 && id <= 58) ||
	    (id >= 71 && id <= 81) ? "mm-dd-yy" : "";
}

bool
xlsx_parse_number(const char *s, double *ret)
{
	/* Cells are binary floating point, always written with a period. */
	const locale_t	 plain = s[strspn(s, DIGITS "+-.eE")] != '\0' ? NULL :
			    newlocale(LC_ALL_MASK, "C", NULL);
	char		*end;

	if (plain == NULL)
		return false;
	*ret = strtod_l(s, &end, plain);
	freelocale(plain);
	return end > s && *end == '\0' && *ret > -1e308 && *ret < 1e308;
}

static void
add_literal(struct format *f, const char *s, size_t len)
{
	const size_t	 used = strlen(f->pattern);

	(void)snprintf(f->pattern + used, sizeof(f->pattern) - used, "%.*s",
	    (int)len, s);
}

/* A currency, an elapsed time or a condition; colors and locales are not. */
static void
take_bracket(struct format *f, const char *s, size_t len)
{
	if (*s == '$') {
		add_literal(f, s + 1, strcspn(s + 1, "-]"));
	} else if (len > 0 && strspn(s, "hHmMsS") == len) {
		f->is_elapsed = f->has_time = true;
		f->has_seconds |= tolower((unsigned char)*s) == 's';
	} else {
		f->is_scaled |= strspn(s, "<>=") > 0;
	}
}

static void
take_placeholder(struct format *f, char c)
{
	if (f->has_seconds && f->has_point) {
		f->has_milliseconds = true;
		return;
	}
	add_literal(f, (const char[]){ PLACE }, 1);
	if (f->has_point) {
		f->decimals += c == '0';
	} else {
		f->places++;
		f->zeros += c == '0';
	}
}

/* s is outside quotes and brackets.  Returns the bytes that it takes. */
static size_t
take_symbol(struct format *f, const char *s, bool *has_month)
{
	const int	 c = tolower((unsigned char)*s);

	if (strncasecmp(s, "General", 7) == 0) {
		take_placeholder(f, '#');
		return 7;
	}
	if (strncasecmp(s, "AM/PM", 5) == 0 || strncasecmp(s, "A/P", 3) == 0) {
		f->is_12_hours = true;
		return s[1] == '/' ? 3 : 5;
	}
	if (strchr("0#?", c) != NULL)
		take_placeholder(f, *s);
	else if (c == '.')
		f->has_point = true;
	else if (c == ',')
		f->is_scaled |= s[1] == '\0' || strchr("0#?", s[1]) == NULL;
	else if (c == '%' || c == '/' || (c == 'e' && strspn(s + 1, "+-") > 0))
		f->is_scaled = true;
	else
		add_literal(f, s, 1);
	f->has_date |= c == 'd' || c == 'y';
	f->has_time |= c == 'h' || c == 's';
	f->has_seconds |= c == 's';
	*has_month |= c == 'm';
	return 1;
}

static size_t
character_len(const char *s)
{
	size_t	 len = *s != '\0';

	while (len > 0 && (s[len] & 0xc0) == 0x80)
		len++;
	return len;
}

static void
read_format(const char *s, struct format *f)
{
	bool	 has_month = false;
	size_t	 len;

	*f = (struct format){ .places = 0 };
	for (; *s != '\0' && *s != ';'; s += len) {
		if (*s == '"' || *s == '[') {
			len = strcspn(s + 1, *s == '"' ? "\"" : "]");
			(*s == '"' ? add_literal : take_bracket)(f, s + 1, len);
			len += 1 + (s[len + 1] != '\0');
		} else if (strchr("\\_*", *s) != NULL) {
			/* The other two make room, and show nothing. */
			len = character_len(s + 1);
			add_literal(f, s + 1, *s == '\\' ? len : 0);
			len++;
		} else {
			len = take_symbol(f, s, &has_month);
		}
	}
	/* Beside hours or seconds it means minutes. */
	f->has_date |= has_month && !f->has_time;
	/* Beside digits, such letters are a unit that lacks its quotes. */
	if (strchr(f->pattern, PLACE) != NULL)
		f->has_date = f->has_time = false;
}

int
xlsx_put_day(struct buf *out, int64_t days)
{
	const time_t	 seconds = (time_t)(days - DAYS_TO_1970) * 86400;
	struct tm	 tm;

	return gmtime_r(&seconds, &tm) == NULL ? PO_ENOMEM : buf_printf(out,
	    "%04d-%02d-%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday);
}

static int
put_clock(const struct format *f, int64_t ms, struct buf *out)
{
	const int64_t	 hours = ms / 3600000;
	const bool	 has_half = f->is_12_hours && hours < 24;
	int		 rc;

	rc = buf_printf(out, "%02lld:%02d", (long long)(has_half ?
	    (hours + 11) % 12 + 1 : hours), (int)(ms / 60000 % 60));
	if (rc == 0 && (f->has_seconds || ms % 60000 != 0))
		rc = buf_printf(out, ":%02d", (int)(ms / 1000 % 60));
	if (rc == 0 && ms % 1000 != 0)
		rc = buf_printf(out, ".%03d", (int)(ms % 1000));
	return rc != 0 || !has_half ? rc :
	    buf_puts(out, hours < 12 ? " AM" : " PM");
}

static int
put_moment(const struct xlsx_book *b, struct format *f, double value,
    struct buf *out)
{
	const int64_t	 step = f->has_milliseconds ? 1 : 1000;
	const int64_t	 ms = step * (int64_t)((value < 0 ? -value : value) *
			    (double)(DAY_MS / step) + 0.5);
	int64_t		 days = ms / DAY_MS;

	/* In a time's format, a value of a few days is a duration. */
	if (f->is_elapsed || (!f->has_date && days < 366) ||
	    (days == 0 && ms > 0 && !b->is_1904))
		return value < 0 && buf_putc(out, '-') != 0 ? PO_ENOMEM :
		    put_clock(f, ms, out);
	/* Excel counts a 29 February 1900. */
	days += b->is_1904 ? DAYS_TO_1904 : days < 60;
	if (xlsx_put_day(out, days) != 0)
		return PO_ENOMEM;
	f->has_seconds = true;
	f->is_12_hours = false;
	return ms % DAY_MS == 0 ? 0 : buf_putc(out, ' ') != 0 ? PO_ENOMEM :
	    put_clock(f, ms % DAY_MS, out);
}

/* LibreOffice has dates before the epoch, which Excel cannot show. */
static int
put_early_moment(const struct xlsx_book *b, double value, struct buf *out)
{
	const int64_t	 s = (int64_t)((value + DAYS_MAX) * 86400 + 0.5);

	if (xlsx_put_day(out, s / 86400 - DAYS_MAX +
	    (b->is_1904 ? DAYS_TO_1904 : 0)) != 0)
		return PO_ENOMEM;
	return s % 86400 == 0 ? 0 : buf_putc(out, ' ') != 0 ? PO_ENOMEM :
	    put_clock(&(struct format){ .has_seconds = true }, s % 86400 * 1000,
	    out);
}

/* A spreadsheet shows 15 digits; an integer that was stored whole keeps all. */
static void
spell_number(const char *stored, double value, char ret[NUMBER_MAX])
{
	const char	*digits = stored + (*stored == '-');
	char		 text[NUMBER_MAX], *end = ret;
	int		 exponent = 0;

	if (digits[strspn(digits, DIGITS)] == '\0' && *digits != '0' &&
	    strlcpy(ret, stored, NUMBER_MAX) < NUMBER_MAX)
		return;
	(void)snprintf(text, sizeof(text), "%.14e", value < 0 ? -value : value);
	for (const char *s = strchr(text, 'e') + 2; *s != '\0'; s++)
		exponent = 10 * exponent + *s - '0';
	if (value == 0 || exponent > 24) {
		(void)snprintf(ret, NUMBER_MAX, "%.15G",
		    value == 0 ? 0 : value);
		return;
	}
	if (strstr(text, "e-") != NULL)
		exponent = -exponent;
	text[1] = text[0];	/* the digits are now text[1] to text[15] */
	if (value < 0)
		*end++ = '-';
	for (int i = exponent < 0 ? exponent : 0; i < 15 || i <= exponent;
	    i++) {
		*end++ = (char)(i >= 0 && i < 15 ? text[i + 1] : '0');
		if (i == exponent)
			*end++ = '.';
	}
	while (end[-1] == '0')
		end--;
	end[end[-1] == '.' ? -1 : 0] = '\0';
}

/* A code such as 02134-0001: each digit takes a place, from the right. */
static int
put_code(const struct format *f, const char *digits, struct buf *out)
{
	size_t	 place = f->places, left = strlen(digits);
	int	 rc = 0;

	for (const char *s = f->pattern; rc == 0 && *s != '\0'; s++) {
		if (*s != PLACE) {
			rc = buf_putc(out, *s);
			continue;
		}
		if (left >= place) {
			rc = buf_put(out, digits, left - place + 1);
			digits += left - place + 1;
			left = place - 1;
		} else if (place <= f->zeros) {
			rc = buf_putc(out, '0');
		}
		place--;
	}
	return rc;
}

static int
put_with_unit(const struct format *f, const char *number, struct buf *out)
{
	const char	*first = strchr(f->pattern, PLACE);
	const char	*point = strchr(number, '.');
	size_t		 decimals = point != NULL ? strlen(point + 1) : 0;
	int		 rc;

	rc = buf_printf(out, "%.*s%s%s", (int)(first - f->pattern), f->pattern,
	    number, point == NULL && f->decimals > 0 ? "." : "");
	for (; rc == 0 && decimals < f->decimals; decimals++)
		rc = buf_putc(out, '0');
	return rc != 0 ? rc : buf_puts(out, strrchr(f->pattern, PLACE) + 1);
}

static bool
has_letter(const char *s)
{
	for (; *s != '\0'; s++)
		if ((*s | 32) >= 'a' && (*s | 32) <= 'z')
			return true;
	return false;
}

int
xlsx_put_number(const struct xlsx_book *b, const char *stored, const char *code,
    struct buf *out)
{
	struct format	 f;
	char		 number[NUMBER_MAX];
	double		 value;

	if (!xlsx_parse_number(stored, &value))
		return xlsx_put_text(out, stored);
	read_format(code, &f);
	if (f.has_date && !f.is_elapsed && value < 0 && value > -600000)
		return put_early_moment(b, value, out);
	if ((f.has_time || (f.has_date && (value > 0 || b->is_1904))) &&
	    value > (f.is_elapsed ? -DAYS_MAX : -366) && value < DAYS_MAX)
		return put_moment(b, &f, value, out);
	spell_number(stored, value, number);
	if (f.is_scaled || strchr(f.pattern, PLACE) == NULL ||
	    strchr(number, 'E') != NULL)
		return buf_puts(out, number);
	if (f.zeros > 1 && !f.has_point &&
	    number[strspn(number, DIGITS)] == '\0')
		return put_code(&f, number, out);
	return b->reading == XLSX_WITH_UNITS && has_letter(f.pattern) ?
	    put_with_unit(&f, number, out) : buf_puts(out, number);
}

int
xlsx_put_iso_date(const char *s, struct buf *out)
{
	const size_t	 len = strcspn(s, "T");

	if (fnmatch("*-*-*T*", s, 0) != 0)
		return buf_puts(out, s + (*s == 'T'));
	if (s[len + 1 + strspn(s + len + 1, "0:.Z")] == '\0')
		return buf_put(out, s, len);
	return buf_printf(out, "%.*s %s", (int)len, s, s + len + 1);
}

/*
 * xlsx_number.c - the text of a stored value, by its cell's format.
 *
 * The text is what the sheet shows, except that the value is never rounded and
 * has no thousands separators.  doc/internals/BATCHES.md has the rules.
 */
#include <sys/param.h>

#include <locale.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "frontend/batch/xlsx/xlsx_parts.h"

#define DIGITS		"0123456789"
#define SEPARATORS	" ,.'\u00a0\u202f\u2019"

/* A number without its sign, leading zeros and trailing zeros. */
struct figure {
	char	whole[2 * XLSX_NUMBER_MAX], decimals[2 * XLSX_NUMBER_MAX];
};

/* Where a section's pattern has its digits. */
struct layout {
	const char	*first, *last;	/* NULL: nowhere */
	size_t		 places;	/* before the decimal point */
	bool		 has_point;
	bool		 is_padded;	/* with leading zeros */
	bool		 is_divided;	/* by literals, as in 060-0001 */
	bool		 is_grouped;	/* by literal thousands separators */
};

bool
xlsx_parse_number(const char *s, double *ret)
{
	if (s[strspn(s, DIGITS "+-.eE")] != '\0')
		return false;

	/* Cells are binary floating point, always written with a period. */
	const locale_t plain = newlocale(LC_ALL_MASK, "C", NULL);
	char *end;

	if (plain == NULL)
		return false;
	*ret = strtod_l(s, &end, plain);
	freelocale(plain);
	return end > s && *end == '\0' && *ret > -1e308 && *ret < 1e308;
}

/* A spreadsheet shows 15 digits; an integer that was stored whole keeps all. */
void
xlsx_spell_number(const char *stored, double value, char ret[XLSX_NUMBER_MAX])
{
	const char *digits = stored + (*stored == '-');
	char text[XLSX_NUMBER_MAX], *end = ret;
	int exponent = 0;

	if (digits[strspn(digits, DIGITS)] == '\0' && *digits != '0' &&
	    strlcpy(ret, stored, XLSX_NUMBER_MAX) < XLSX_NUMBER_MAX)
		return;
	(void)snprintf(text, sizeof(text), "%.14e", value < 0 ? -value : value);
	for (const char *s = strchr(text, 'e') + 2; *s != '\0'; s++)
		exponent = 10 * exponent + *s - '0';
	if (value == 0 || exponent > 24) {
		(void)snprintf(ret, XLSX_NUMBER_MAX, "%.15G",
		    value == 0 ? 0 : value);
		return;
	}
	if (strstr(text, "e-") != NULL)
		exponent = -exponent;
	text[1] = text[0];	/* the digits are now text[1] to text[15] */
	if (value < 0)
		*end++ = '-';
	for (int i = MIN(exponent, 0); i < 15 || i <= exponent; i++) {
		*end++ = (char)(i >= 0 && i < 15 ? text[i + 1] : '0');
		if (i == exponent)
			*end++ = '.';
	}
	while (end[-1] == '0')
		end--;
	if (end[-1] == '.')
		end--;
	*end = '\0';
}

/* Moves the decimal point to the right, which rounds nothing. */
static void
make_figure(const char *number, int shift, struct figure *ret)
{
	char		 digits[2 * XLSX_NUMBER_MAX];
	const size_t	 len = strcspn(number, ".");
	const size_t	 point = 16 + len + (size_t)shift;
	size_t		 from = 0, end;

	(void)snprintf(digits, sizeof(digits), "%016d%.*s%s%016d", 0, (int)len,
	    number, number + len + (number[len] == '.'), 0);
	while (from < point && digits[from] == '0')
		from++;
	for (end = strlen(digits); end > point && digits[end - 1] == '0';)
		end--;
	(void)strlcpy(ret->whole, digits + from, point - from + 1);
	(void)strlcpy(ret->decimals, digits + point, end - point + 1);
}

static void
measure(const char *pattern, struct layout *l)
{
	size_t	 group = 0, first_group = 0;
	bool	 has_zero = false, has_other = false;

	*l = (struct layout){ .first = strpbrk(pattern,
	    XLSX_PLACES XLSX_POINT) };
	for (const char *s = l->first; s != NULL && *s != '\0'; s++) {
		if (*s == *XLSX_POINT) {
			l->has_point = true;
		} else if (strchr(XLSX_PLACES, *s) == NULL) {
			continue;
		} else if (!l->has_point) {
			if (l->last != NULL && l->last + 1 < s) {
				l->is_divided = true;
				has_other |= l->last + 1 +
				    strspn(l->last + 1, SEPARATORS) < s;
				group = 0;
			}
			group++;
			first_group += !l->is_divided;
			l->places++;
			l->is_padded |= has_zero;
			has_zero |= *s == *XLSX_ZERO;
		}
		l->last = s;
	}
	l->is_grouped = l->is_divided && !has_other && !l->is_padded &&
	    group == 3 && (has_zero || first_group < 3);
	l->is_divided &= !l->is_grouped;
}

/* Each digit takes a place, from the right; the first place takes the rest. */
static void
put_whole(const struct layout *l, const char **at, const char *digits,
    struct buf *out)
{
	size_t left = strlen(digits);

	if (l->places == 0)
		buf_puts(out, digits);
	for (size_t place = l->places; place > 0; ++*at) {
		if (strchr(XLSX_PLACES, **at) == NULL) {
			if (!l->is_grouped)
				buf_putc(out, **at);
			continue;
		}
		if (left >= place) {
			buf_put(out, digits, left - place + 1);
			digits += left - place + 1;
			left = place - 1;
		} else if (**at == *XLSX_ZERO) {
			buf_putc(out, '0');
		}
		place--;
	}
}

/* The last place takes the digits that the sheet would round away. */
static void
put_decimals(const struct layout *l, const char *s, const char *digits,
    struct buf *out)
{
	const bool is_shown = *digits != '\0' || strchr(s, *XLSX_ZERO) != NULL;
	const char *dot = memchr(l->first, '.', (size_t)(l->last - l->first));

	/* In 0\.0,"万" a literal is the decimal point. */
	if (!l->has_point && is_shown && (l->is_grouped || dot == NULL))
		buf_putc(out, '.');
	for (; s <= l->last; s++) {
		if (*s == *XLSX_POINT)
			buf_puts(out, text_if(is_shown, "."));
		else if (strchr(XLSX_PLACES, *s) == NULL)
			buf_putc(out, *s);
		else if (*digits != '\0')
			buf_putc(out, *digits++);
		else if (*s == *XLSX_ZERO)
			buf_putc(out, '0');
	}
	buf_puts(out, digits);
}

static void
put_digits(const struct xlsx_section *s, const struct layout *l,
    const char *number, struct buf *out)
{
	const char *at = l->first;
	struct figure f;

	if (strchr(number, 'E') != NULL) {
		buf_puts(out, number);
		return;
	}
	make_figure(number, s->shift, &f);
	/* An accounting format has a dash for zero, and then makes room. */
	if (strcmp(number, "0") == 0 && !s->is_first && !s->is_free &&
	    strchr(s->pattern, *XLSX_ZERO) == NULL &&
	    strchr(s->pattern, '-') != NULL)
		return;
	if (f.whole[0] == '\0')
		(void)strlcpy(f.whole, "0", sizeof(f.whole));
	if (s->is_free) {
		buf_printf(out, "%s%s%s", f.whole,
		    text_if(f.decimals[0] != '\0', "."), f.decimals);
		return;
	}
	put_whole(l, &at, f.whole, out);
	put_decimals(l, at, f.decimals, out);
}

/* Whether the section shows more than the number and its sign. */
static bool
has_more(const struct xlsx_section *s, const struct layout *l)
{
	const char	*rest = l->last + 1;

	return s->pattern + strspn(s->pattern, s->has_own_sign ? " -" : " ") <
	    l->first || rest[strspn(rest, " ")] != '\0';
}

static int
put_section(const struct xlsx_book *b, const struct xlsx_section *s,
    const char *number, struct buf *out)
{
	const bool is_negative = *number == '-';
	const char *start = s->pattern + strspn(s->pattern, " ");
	struct layout l;

	measure(s->pattern, &l);
	if (l.first == NULL || l.last == NULL)
		return buf_puts(out, b->reading == XLSX_WITH_UNITS ? start :
		    number);

	const bool is_code = !s->is_free && (l.is_padded || l.is_divided);

	if (b->reading == XLSX_WITH_UNITS) {
		if (!is_code && !has_more(s, &l))
			return buf_puts(out, number);
	} else if (!is_code || l.has_point || s->shift != 0 ||
	    number[strspn(number, DIGITS)] != '\0') {
		return buf_puts(out, number);
	}
	if (s->shift != 0 && strchr(number, 'E') != NULL)
		return buf_puts(out, number);
	buf_printf(out, "%s%.*s", text_if(is_negative && !s->has_own_sign, "-"),
	    (int)(l.first - start), start);
	put_digits(s, &l, number + is_negative, out);
	buf_puts(out, l.last + 1);
	return buf_status(out);
}

static int
put_value(const struct xlsx_book *b, const struct xlsx_section *s,
    const char *stored, double value, struct buf *out)
{
	char number[XLSX_NUMBER_MAX];

	if (xlsx_is_moment(b, &s->clock, value))
		return xlsx_put_moment(b, s->clock, value, out);
	xlsx_spell_number(stored, value, number);
	if (s->clock.has_date || s->clock.has_time)
		return buf_puts(out, number);
	return put_section(b, s, number, out);
}

int
xlsx_put_number(const struct xlsx_book *b, const char *stored, const char *code,
    struct buf *out)
{
	struct xlsx_section s;
	double value;

	if (!xlsx_parse_number(stored, &value))
		return xlsx_put_text(out, stored);

	const bool is_known = xlsx_choose_section(code, value, &s);

	if (put_value(b, &s, stored, value, out) != 0)
		return PO_ENOMEM;
	return is_known ? 0 : XLSX_UNKNOWN_FORMAT;
}

int
xlsx_put_iso_date(const struct xlsx_book *b, const char *stored,
    const char *code, struct buf *out)
{
	struct xlsx_section	 s;
	double			 value;

	if (!xlsx_parse_iso(b, stored, &value))
		return xlsx_put_text(out, stored);
	(void)xlsx_choose_section(code, value, &s);
	/* The cell's type says that it is no plain number. */
	if (!s.clock.has_date && !s.clock.has_time &&
	    s.pattern[strspn(s.pattern, XLSX_PLACES)] == '\0')
		(void)xlsx_choose_section(strchr(stored, 'P') != NULL ?
		    "[h]:mm:ss" : "yyyy-mm-dd hh:mm:ss", value, &s);
	return put_value(b, &s, stored, value, out);
}

int
xlsx_put_string(const struct xlsx_book *b, const char *stored, const char *code,
    struct buf *out)
{
	struct xlsx_section s;

	if (b->reading != XLSX_WITH_UNITS || *stored == '\0' ||
	    !xlsx_text_section(code, &s))
		return xlsx_put_text(out, stored);
	for (const char *p = s.pattern; *p != '\0'; p++) {
		if (strchr(XLSX_PLACES, *p) == NULL)
			buf_putc(out, *p == *XLSX_POINT ? '.' : *p);
		else if (xlsx_put_text(out, stored) != 0)
			break;
	}
	return buf_status(out);
}

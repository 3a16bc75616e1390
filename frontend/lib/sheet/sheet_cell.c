/*
 * sheet_cell.c - localized numbers in cells, digests, and formula-safe CSV.
 */
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/num.h"
#include "frontend/lib/sheet/sheet.h"

#define DIGITS	"0123456789"

uint64_t
sheet_digest(uint64_t digest, const void *data, size_t len)
{
	for (const uint8_t *p = data; len > 0; len--)
		digest = (digest ^ *p++) * UINT64_C(0x100000001b3);
	return digest;
}

uint64_t
sheet_digest_number(uint64_t digest, uint64_t number)
{
	for (int shift = 0; shift < 64; shift += 8)
		digest = sheet_digest(digest,
		    &(uint8_t){ (uint8_t)(number >> shift) }, 1);
	return digest;
}

/* The length of a thousands separator at s that three digits follow, or 0. */
static size_t
separator_len(const char *s, char mark)
{
	const char	*const separators[] = { mark == '.' ? "," : ".", " ",
	    "'", "\u00a0", "\u202f", "\u2019", NULL };

	for (const char *const *p = separators; *p != NULL; p++)
		if (strncmp(s, *p, strlen(*p)) == 0 &&
		    strspn(s + strlen(*p), DIGITS) == 3)
			return strlen(*p);
	return 0;
}

static bool
read_with_mark(const char *s, char mark, char *ret)
{
	char	 plain[SHEET_NUMBER_MAX + 2] = "", *out = plain;
	size_t	 n, skip;
	bool	 may_group;

	if (*s == '-' || strncmp(s, "\u2212", 3) == 0) {
		*out++ = '-';
		s += *s == '-' ? 1 : 3;
	} else if (*s == '+') {
		s++;
	}
	n = strspn(s, DIGITS);
	may_group = n >= 1 && n <= 3 && *s != '0';
	if (*s == mark)
		*out++ = '0';
	out = mempcpy(out, s, n);
	for (s += n; may_group && (skip = separator_len(s, mark)) > 0;
	    s += skip + 3)
		out = mempcpy(out, s + skip, 3);
	if (*s != mark && strchr("eE", *s) == NULL)
		return false;
	memcpy(out, s, strlen(s) + 1);
	if (*s == mark)
		*out = '.';
	if (strpbrk(plain, "eE") != NULL)
		return num_decimal_mul(plain, "1", ret, SHEET_NUMBER_MAX) == 0;
	(void)strlcpy(ret, plain, SHEET_NUMBER_MAX);
	return num_decimal_check(plain) == 0;
}

int
sheet_number(const char *s, char mark, char ret[SHEET_NUMBER_MAX])
{
	char comma[SHEET_NUMBER_MAX];
	bool has_point;

	if (strlen(s) >= SHEET_NUMBER_MAX)
		return PO_EINVAL;
	has_point = read_with_mark(s, '.', ret);
	if (!read_with_mark(s, ',', comma))
		return has_point ? 0 : PO_EINVAL;
	if (!has_point || mark == ',')
		(void)strlcpy(ret, comma, SHEET_NUMBER_MAX);
	if (mark == '\0' && strcmp(ret, comma) != 0)
		return PO_ERANGE;
	return 0;
}

/* A text that seems to have a guard gets one too, so that none is ambiguous. */
static bool
is_formula(const char *s, char delimiter)
{
	char	 plain[SHEET_NUMBER_MAX];

	s += strspn(s, "'");
	if (strspn(s + strspn(s, " \n"), "=+-@\t\r") == 0 ||
	    num_decimal_check(s) == 0)
		return false;
	return delimiter != ';' || *s != '-' ||
	    sheet_number(s, ',', plain) != 0;
}

bool
sheet_has_guard(const char *s, char delimiter)
{
	return *s == '\'' && is_formula(s, delimiter);
}

static void
put_cell(struct buf *out, const char *s, char delimiter)
{
	const bool needs_guard = is_formula(s, delimiter);

	if (!needs_guard && strpbrk(s, "\",;\t\r\n") == NULL) {
		buf_puts(out, s);
		return;
	}
	buf_printf(out, "\"%s", text_if(needs_guard, "'"));
	for (; *s != '\0'; s++) {
		if (*s == '"')
			buf_putc(out, '"');
		buf_putc(out, *s);
	}
	buf_putc(out, '"');
}

int
sheet_put_delimited(struct buf *out, const char *const *cells, size_t count,
    char delimiter)
{
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buf_putc(out, delimiter);
		if (cells[i] != NULL)
			put_cell(out, cells[i], delimiter);
	}
	buf_puts(out, "\r\n");
	return buf_status(out);
}

int
sheet_put_row(struct buf *out, const char *const *cells, size_t count)
{
	return sheet_put_delimited(out, cells, count, ',');
}

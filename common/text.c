/*
 * text.c - UTF-8 without NUL; see text.h.  Pure.
 *
 * PostgreSQL refuses a whole statement for one bad byte, so a provider's
 * broken error text must not travel as it came.
 */
#include "common/text.h"

#include <stdint.h>
#include <string.h>

#define NEAR_LEN_MAX	40

static constexpr size_t ESCAPE_MAX = 6;

static size_t	text_char_len(const uint8_t *, size_t);
static size_t	text_distance(const char *, const char *);

size_t
text_valid_len(const char *s, size_t len)
{
	const uint8_t *at = (const uint8_t *)s;
	size_t done = 0, n = 0;

	while (done < len) {
		if (at[done] > 0 && at[done] < 0x80)
			n = 1;
		else if ((n = text_char_len(at + done, len - done)) == 0)
			break;
		done += n;
	}
	return done;
}

bool
text_is_same(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

void
text_clean(char *s, size_t len)
{
	size_t done = text_valid_len(s, len);

	while (done < len) {
		s[done++] = '?';
		done += text_valid_len(s + done, len - done);
	}
}

size_t
text_clip(const char *s, size_t len, size_t max)
{
	if (len <= max)
		return len;
	/* back over the continuation bytes of the character that is cut */
	while (max > 0 && ((uint8_t)s[max] & 0xc0) == 0x80)
		max--;
	return max;
}

/* Bytes of the character at s, 0 when it is none (Unicode, table 3-7). */
static size_t
text_char_len(const uint8_t *s, size_t len)
{
	uint8_t low = 0x80, high = 0xbf;
	size_t need = 0, i = 0;

	if (s[0] >= 0x01 && s[0] <= 0x7f)
		return 1;
	if (s[0] >= 0xc2 && s[0] <= 0xdf)
		need = 2;
	else if (s[0] >= 0xe0 && s[0] <= 0xef)
		need = 3;
	else if (s[0] >= 0xf0 && s[0] <= 0xf4)
		need = 4;
	if (need == 0 || need > len)
		return 0;
	if (s[0] == 0xe0)
		low = 0xa0;		/* overlong */
	else if (s[0] == 0xed)
		high = 0x9f;		/* surrogates */
	else if (s[0] == 0xf0)
		low = 0x90;		/* overlong */
	else if (s[0] == 0xf4)
		high = 0x8f;		/* above U+10FFFF */
	if (s[1] < low || s[1] > high)
		return 0;
	for (i = 2; i < need; i++)
		if (s[i] < 0x80 || s[i] > 0xbf)
			return 0;
	return need;
}

/* Writes a byte of valid text as JSON has it, and returns its length there. */
static size_t
text_escape(uint8_t c, char ret[ESCAPE_MAX])
{
	if (c < 0x20 || c == 0x7f) {
		ret[0] = '\\';
		ret[1] = 'u';
		ret[2] = ret[3] = '0';
		ret[4] = (char)('0' + (c >> 4));
		ret[5] = "0123456789abcdef"[c & 15];
		return ESCAPE_MAX;
	}

	const bool is_escaped = c == '"' || c == '\\';

	ret[0] = '\\';
	ret[is_escaped] = (char)c;
	return 1 + is_escaped;
}

/* Appends valid text without its quotes. */
static int
text_put_escaped(struct buf *b, const char *s, size_t len)
{
	char part[1024];
	int rc = 0;

	for (size_t at = 0; rc == 0 && at < len;) {
		size_t n = 0;

		while (at < len && n <= sizeof(part) - ESCAPE_MAX)
			n += text_escape((uint8_t)s[at++], part + n);
		rc = buf_put(b, part, n);
		explicit_bzero(part, n);	/* it may be a key */
	}
	return rc;
}

/* Stored keys and digests depend on each byte that this writes. */
int
text_put_json(struct buf *b, const char *s, size_t len)
{
	int rc = buf_putc(b, '"');

	for (size_t at = 0; rc == 0 && at < len; at++) {
		const size_t good = text_valid_len(s + at, len - at);

		rc = text_put_escaped(b, s + at, good);
		at += good;
		if (rc == 0 && at < len)
			rc = buf_putc(b, '?');
	}
	return rc < 0 ? rc : buf_putc(b, '"');
}

const char *
text_nearest(const char *wrong, const char *const *names, size_t count)
{
	const size_t len = strlen(wrong);
	const char *best = NULL;
	size_t least = (len + 1) / 3 + 1;	/* a third of the letters */
	size_t i = 0, distance = 0;

	for (i = 0; i < count; i++) {
		distance = text_distance(wrong, names[i]);
		/* "stat" means "status", however much is missing */
		if (len >= 3 && strncmp(wrong, names[i], len) == 0)
			distance = 1;
		if (distance < least) {
			least = distance;
			best = names[i];
		}
	}
	return best;
}

/*
 * The number of letters to add, take away or change; two neighbours that have
 * changed places count as one.
 */
static size_t
text_distance(const char *a, const char *b)
{
	size_t d[NEAR_LEN_MAX + 1][NEAR_LEN_MAX + 1];
	const size_t alen = strlen(a), blen = strlen(b);
	size_t i = 0, k = 0, best = 0;

	if (alen > NEAR_LEN_MAX || blen > NEAR_LEN_MAX)
		return SIZE_MAX;
	for (i = 0; i <= alen; i++)
		d[i][0] = i;
	for (k = 0; k <= blen; k++)
		d[0][k] = k;
	for (i = 1; i <= alen; i++) {
		for (k = 1; k <= blen; k++) {
			best = d[i - 1][k - 1] + (a[i - 1] != b[k - 1]);
			if (d[i - 1][k] + 1 < best)
				best = d[i - 1][k] + 1;
			if (d[i][k - 1] + 1 < best)
				best = d[i][k - 1] + 1;
			if (i > 1 && k > 1 && a[i - 1] == b[k - 2] &&
			    a[i - 2] == b[k - 1] && d[i - 2][k - 2] + 1 < best)
				best = d[i - 2][k - 2] + 1;
			d[i][k] = best;
		}
	}
	return d[alen][blen];
}

/* URL parsers remove the segments "." and "..". */
bool
text_is_run_name(const char *name)
{
	const size_t	 len = strlen(name);

	for (size_t i = 0; i < len; i++)
		if ((unsigned char)name[i] < ' ' || name[i] == 0x7f)
			return false;
	return len > 0 && len <= RUN_NAME_MAX && strcmp(name, ".") != 0 &&
	    strcmp(name, "..") != 0 && text_valid_len(name, len) == len;
}

/*
 * codec.c - percent-encoding and base64; see codec.h.
 */
#include "common/codec.h"

#include <string.h>

#include "common/err.h"
#include "common/mem.h"

static bool
is_blank(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/* These tables have the value of each digit plus one, and 0 for other bytes. */
static const uint8_t	hex_digits[256] = {
	['0'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
	['A'] = 11, 12, 13, 14, 15, 16,
	['a'] = 11, 12, 13, 14, 15, 16
};

static const uint8_t	base64_digits[256] = {
	['A'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13,
	14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26,
	['a'] = 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39,
	40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52,
	['0'] = 53, 54, 55, 56, 57, 58, 59, 60, 61, 62,
	['+'] = 63, ['-'] = 63,
	['/'] = 64, ['_'] = 64
};

/*
 * The value of a digit, or -1.  Comparisons would be mispredicted for every
 * other character of a picture.
 */
static int
digit_value(char c, bool is_hex)
{
	const uint8_t	*table = is_hex ? hex_digits : base64_digits;

	return table[(uint8_t)c] - 1;
}

static bool
is_plain(unsigned char c, enum codec_place place)
{
	static const char	 unreserved[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
				    "abcdefghijklmnopqrstuvwxyz0123456789-._~";

	if (place == CODEC_URL)
		return c != ' ' && c <= 0x7f;
	if (place == CODEC_FILE_NAME)
		return c >= ' ' && c != 0x7f && c != '"' && c != '\\';
	return (c != '\0' && strchr(unreserved, c) != NULL) ||
	    (c == '/' && place == CODEC_PATH);
}

size_t
codec_percent(char c, enum codec_place place, char ret[4])
{
	static const char	 digits[] = "0123456789ABCDEF";
	const unsigned char	 byte = (unsigned char)c;

	if (is_plain(byte, place)) {
		ret[0] = c;
		ret[1] = '\0';
		return 1;
	}
	ret[0] = '%';
	ret[1] = digits[byte >> 4];
	ret[2] = digits[byte & 15];
	ret[3] = '\0';
	return 3;
}

int
codec_put_percent(struct buf *out, const char *s, size_t len,
    enum codec_place place)
{
	for (size_t i = 0; i < len; i++) {
		char text[4];

		if (buf_put(out, text, codec_percent(s[i], place, text)) != 0)
			return PO_ENOMEM;
	}
	return 0;
}

char *
codec_decode_percent(const char *s, size_t len, size_t *ret_len)
{
	char *text = mem_alloc(len + 1);
	size_t n = 0;

	if (text == NULL)
		return NULL;
	for (size_t i = 0; i < len; i++) {
		int high = -1, low = -1;

		if (s[i] == '%' && len - i > 2) {
			high = digit_value(s[i + 1], true);
			low = digit_value(s[i + 2], true);
		}
		if (high >= 0 && low >= 0) {
			text[n++] = (char)(high * 16 + low);
			i += 2;
		} else {
			text[n++] = s[i];
		}
	}
	text[n] = '\0';
	if (ret_len != NULL)
		*ret_len = n;
	return text;
}

void
text_base64(const void *data, size_t len, char *ret)
{
	static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	    "abcdefghijklmnopqrstuvwxyz0123456789+/";
	const unsigned char *in = data;
	unsigned int bits = 0;
	size_t i = 0;

	for (i = 0; i < len; i += 3) {
		bits = (unsigned int)in[i] << 16;
		if (len - i > 1)
			bits |= (unsigned int)in[i + 1] << 8;
		if (len - i > 2)
			bits |= in[i + 2];
		*ret++ = letters[bits >> 18];
		*ret++ = letters[bits >> 12 & 63];
		*ret++ = len - i > 1 ? letters[bits >> 6 & 63] : '=';
		*ret++ = len - i > 2 ? letters[bits & 63] : '=';
	}
	*ret = '\0';
}

int
text_put_base64(struct buf *out, const void *data, size_t len)
{
	const size_t all = (len + 2) / 3 * 4;
	uint8_t *room = buf_reserve(out, all);	/* and a byte for the NUL */

	if (room == NULL)
		return PO_ENOMEM;
	text_base64(data, len, (char *)room);
	out->len += all;
	return 0;
}

int
codec_decode(struct codec_decoder *decoder, const char *s, size_t len,
    uint8_t *out, size_t *used)
{
	/* Copies stay in registers; out could point to the originals. */
	struct codec_decoder	 d = *decoder;
	size_t			 n = *used;
	const unsigned int	 width = d.is_hex ? 4 : 6;
	int			 value;

	for (size_t i = 0; i < len; i++) {
		if ((value = digit_value(s[i], d.is_hex)) < 0) {
			if (s[i] == '=' && !d.is_hex)
				d.is_padded = true;
			else if (!is_blank(s[i]))
				return PO_EINVAL;
			continue;
		}
		if (d.is_padded)
			return PO_EINVAL;
		d.bits = (d.bits << width | (uint32_t)value) & 0xffffff;
		if ((d.nbits += width) >= 8) {
			d.nbits -= 8;
			out[n++] = (uint8_t)(d.bits >> d.nbits);
		}
	}
	*decoder = d;
	*used = n;
	return 0;
}

bool
codec_is_complete(const struct codec_decoder *d)
{
	return d->nbits < (d->is_hex ? 4U : 6U);
}

int
codec_decode_base64(const char *s, size_t len, uint8_t *ret, size_t *ret_len)
{
	struct codec_decoder	 d = { 0 };
	size_t			 n;

	for (n = 0; n < len && s[n] != '='; n++)
		if (is_blank(s[n]))
			return PO_EINVAL;
	*ret_len = 0;
	return codec_decode(&d, s, n, ret, ret_len);
}

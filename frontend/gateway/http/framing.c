/*
 * framing.c - finds the end of a request's body: by its length, or in chunks.
 */
#include <sys/param.h>

#include <ctype.h>
#include <string.h>

#include "frontend/gateway/http/framing.h"

int
framing_expect(struct framing *f, uint64_t len)
{
	if (len > f->max - f->total)
		return 413;
	f->total += f->left = len;
	if (len > 0)
		f->part = AT_DATA;
	else
		f->part = f->is_chunked ? AT_TRAILER : AT_END;
	return 0;
}

size_t
framing_number(const char *text, int base, uint64_t *ret)
{
	static const char	 digits[] = "0123456789abcdef";
	const char		*digit;
	size_t			 n;

	*ret = 0;
	for (n = 0; (digit = memchr(digits, tolower((unsigned char)text[n]),
	    (size_t)base)) != NULL; n++)
		if (*ret <= UINT32_MAX)
			*ret = *ret * (size_t)base + (size_t)(digit - digits);
	return n;
}

/* A line of the chunked coding, without its CRLF. */
static int
take_line(struct framing *f, size_t len)
{
	uint64_t	 size;
	const size_t	 digits = framing_number(f->line, 16, &size);

	if (strcspn(f->line, "\r") != len)
		return 400;
	if (f->part == AT_CHUNK_SIZE) {
		if (digits == 0 || strchr("; \t", f->line[digits]) == NULL)
			return 400;
		return framing_expect(f, size);
	}
	if (len == 0) {
		f->part = f->part == AT_CHUNK_END ? AT_CHUNK_SIZE : AT_END;
		return 0;
	}
	if (f->part == AT_CHUNK_END || ++f->trailers > FRAMING_TRAILERS_MAX)
		return 400;
	return 0;
}

static int
take_byte(struct framing *f, char byte)
{
	const size_t	 len = f->line_len;

	if (byte != '\n') {
		f->line[f->line_len++] = byte;
		return f->line_len < sizeof(f->line) ? 0 : 400;
	}
	if (len == 0 || f->line[len - 1] != '\r')
		return 400;
	f->line[len - 1] = '\0';
	f->line_len = 0;
	return take_line(f, len - 1);
}

int
framing_take(struct framing *f, const char **at, const char *end)
{
	size_t	 n;
	int	 status = 0;

	while (status == 0 && *at < end && f->part != AT_END) {
		if (f->part != AT_DATA) {
			status = take_byte(f, *(*at)++);
			continue;
		}
		n = MIN((size_t)(end - *at), f->left);
		status = f->keep(f->arg, *at, n);
		*at += n;
		if ((f->left -= n) == 0)
			f->part = f->is_chunked ? AT_CHUNK_END : AT_END;
	}
	return status;
}

/*
 * decode.c - converts a text file to UTF-8 with iconv(3), and never guesses.
 */
#include <sys/param.h>

#include <errno.h>
#include <iconv.h>
#include <stdint.h>
#include <string.h>

#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"

enum { CHUNK = 16384, FILE_MAX = 1 << 30, UTF8_MAX = 4 };

/* The mark of UTF-32LE begins with that of UTF-16LE. */
static const struct mark {
	const char	*bytes;
	size_t		 len;
	const char	*encoding;
} marks[] = {
	{ "\xef\xbb\xbf", 3, "UTF-8" },
	{ "\xff\xfe\0\0", 4, "UTF-32LE" },
	{ "\0\0\xfe\xff", 4, "UTF-32BE" },
	{ "\xff\xfe", 2, "UTF-16LE" },
	{ "\xfe\xff", 2, "UTF-16BE" },
	{ "", 0, NULL }
};

/* The valid UTF-8 with which a text begins. */
struct prefix {
	size_t	line;		/* in which it ends */
	int	next;		/* the byte after it, or EOF */
	bool	is_ascii;
};

static void
close_file(FILE **file)
{
	if (*file != NULL && *file != stdin)
		(void)fclose(*file);
}

static int
refuse(char *error, size_t line, const char *why)
{
	if (line > 0)
		(void)snprintf(error, DECODE_ERROR_MAX, "line %zu: %s", line,
		    why);
	else
		(void)strlcpy(error, why, DECODE_ERROR_MAX);
	return PO_EINVAL;
}

static struct prefix
read_prefix(FILE *in)
{
	struct prefix	 p = { .line = 1, .is_ascii = true };
	char		 chunk[CHUNK];
	size_t		 len = 0, valid;

	/* A chunk may end within a character. */
	do {
		len += fread(chunk + len, 1, sizeof(chunk) - len, in);
		valid = text_valid_len(chunk, len);
		for (size_t i = 0; i < valid; i++) {
			p.line += chunk[i] == '\n';
			p.is_ascii &= (unsigned char)chunk[i] < 0x80;
		}
		len -= valid;
		memmove(chunk, chunk + valid, len);
	} while (!feof(in) && !ferror(in) && len < UTF8_MAX);
	p.next = len > 0 ? (unsigned char)chunk[0] : EOF;
	return p;
}

/* Leaves the file positioned after its byte order mark. */
static int
choose_encoding(FILE *in, struct decoding *d, const char **ret, char *error)
{
	const struct mark	*mark = marks;
	struct prefix		 p;
	char			 head[4] = { 1, 1, 1, 1 };

	if (fread(head, 1, sizeof(head), in) == 0 && ferror(in))
		return refuse(error, 0, strerror(errno));
	if (memcmp(head, "PK\3\4", 4) == 0 ||
	    memcmp(head, "\xd0\xcf\x11\xe0", 4) == 0)
		return refuse(error, 0, "this is a workbook or an archive; "
		    "save the sheet as CSV");
	while (memcmp(head, mark->bytes, mark->len) != 0)
		mark++;
	if (fseek(in, 0, SEEK_SET) != 0)
		return refuse(error, 0, strerror(errno));
	p = read_prefix(in);
	if (fseek(in, (long)mark->len, SEEK_SET) != 0)
		return refuse(error, 0, strerror(errno));

	*ret = mark->encoding;
	if (*ret != NULL && strcmp(*ret, "UTF-8") != 0)
		return 0;
	/* Some encodings, such as ISO-2022-JP, use only the bytes of ASCII. */
	if (*ret == NULL && d->name != NULL && (p.next != EOF || p.is_ascii)) {
		*ret = d->name;
		return 0;
	}
	*ret = "UTF-8";
	if (p.next == EOF)
		return 0;
	if (mark->len == 0 && p.next == '\0')
		d->fault = DECODE_HAS_NUL;
	else if (mark->len == 0)
		d->fault = p.is_ascii ? DECODE_NOT_UTF8 : DECODE_PARTLY_UTF8;
	if (p.next == '\0')
		return refuse(error, p.line, "there is a NUL byte, so this is "
		    "not UTF-8 text; save it as UTF-8");
	return refuse(error, p.line,
	    "the text is not valid UTF-8; save it as UTF-8");
}

bool
decode_has_encoding(const char *name)
{
	iconv_t	 cd;

	/* These mean the locale's encoding, or dropping what does not fit. */
	if (*name == '\0' || strchr(name, '/') != NULL ||
	    (intptr_t)(cd = iconv_open("UTF-8", name)) == -1)
		return false;
	(void)iconv_close(cd);
	return true;
}

/* Returns 0, or the line that cannot be converted. */
static size_t
copy(iconv_t cd, FILE *in, FILE *out)
{
	char	 from[CHUNK], to[3 * CHUNK];
	size_t	 left = 0, line = 1, n;
	bool	 is_bad = false;

	do {
		char	*src = from, *dst = to;
		size_t	 room = sizeof(to);

		n = 0;
		if (!feof(in) && !ferror(in))
			n = fread(from + left, 1, CHUNK - left, in);
		left += n;
		/* At the end, a letter may still wait for its accent. */
		is_bad = iconv(cd, n > 0 ? &src : NULL, &left, &dst, &room) ==
		    (size_t)-1 && errno != EINVAL;
		is_bad |= memchr(to, '\0', sizeof(to) - room) != NULL;
		for (const char *s = to; s < dst && *s != '\0'; s++)
			line += *s == '\n';
		(void)fwrite(to, 1, sizeof(to) - room, out);
		memmove(from, src, left);
	} while (!is_bad && n > 0);
	return is_bad || left > 0 ? line : 0;
}

static int
convert(FILE *in, FILE *out, struct decoding *d, char *error)
{
	const char	*encoding = NULL;
	size_t		 line;
	iconv_t		 cd;

	if (choose_encoding(in, d, &encoding, error) != 0)
		return PO_EINVAL;
	cd = iconv_open("UTF-8", encoding);
	if ((intptr_t)cd == -1)
		return refuse(error, 0, "this system cannot convert the "
		    "file's encoding; save it as UTF-8");
	line = copy(cd, in, out);
	(void)iconv_close(cd);
	if (fflush(out) != 0 || ferror(out) || ferror(in))
		return refuse(error, 0, strerror(errno));
	if (line == 0)
		return 0;
	(void)snprintf(error, DECODE_ERROR_MAX, "line %zu: the text is not "
	    "valid %.40s; save it as UTF-8", line, encoding);
	return PO_EINVAL;
}

/* The result has its NUL once the stream is closed. */
static int
convert_text(char *text, size_t len, char *utf8, struct decoding *d,
    char *error)
{
	SCOPED(close_file) FILE *in = fmemopen(text, len, "r");
	SCOPED(close_file) FILE *out = fmemopen(utf8, 3 * (len + 1), "w");

	if (in == NULL || out == NULL)
		return PO_ENOMEM;
	return convert(in, out, d, error);
}

int
decode_text_as(char **text, size_t *len, struct decoding *d,
    char error[DECODE_ERROR_MAX])
{
	if (text_valid_len(*text, *len) == *len) {
		if (strncmp(*text, "\xef\xbb\xbf", 3) == 0) {
			*len -= 3;
			memmove(*text, *text + 3, *len + 1);
		}
		return 0;
	}
	(void)refuse(error, 0, "out of memory");

	SCOPED_TEXT char *utf8 = mem_array(*len + 1, 3);

	if (utf8 == NULL)
		return PO_ENOMEM;

	const int rc = convert_text(*text, *len, utf8, d, error);

	if (rc != 0)
		return rc;
	mem_free(*text);
	*text = scope_take(&utf8);
	*len = strlen(*text);
	return 0;
}

int
decode_text(char **text, size_t *len, char error[DECODE_ERROR_MAX])
{
	struct decoding	 d = { .name = NULL };

	return decode_text_as(text, len, &d, error);
}

/* The input is read twice, and a pipe cannot be rewound. */
static int
spool(FILE *in, FILE *out, char *error)
{
	char	 chunk[CHUNK];
	size_t	 total = 0, n;

	while (!feof(in) && !ferror(in)) {
		n = fread(chunk, 1, sizeof(chunk), in);
		if ((total += n) > FILE_MAX)
			return refuse(error, 0, "the file is larger than the "
			    "limit of 1 GB; split it");
		/* No text has eight NULs in a row, so it will be refused. */
		if (fwrite(chunk, 1, n, out) != n ||
		    memmem(chunk, n, "\0\0\0\0\0\0\0\0", 8) != NULL)
			break;
	}
	if (ferror(in) || ferror(out) || fseek(out, 0, SEEK_SET) != 0)
		return refuse(error, 0, strerror(errno));
	return 0;
}

static FILE *
open_snapshot(const char *path, char *error)
{
	FILE *in = stdin;
	FILE *out = NULL;

	if (strcmp(path, "-") != 0)
		in = fopen(path, "re");
	if (in != NULL)
		out = tmpfile();
	(void)refuse(error, 0, strerror(errno));
	if (out != NULL && spool(in, out, error) != 0) {
		(void)fclose(out);
		out = NULL;
	}
	close_file(&in);
	return out;
}

FILE *
decode_open_as(const char *path, struct decoding *d,
    char error[DECODE_ERROR_MAX])
{
	FILE *snapshot = open_snapshot(path, error);

	if (snapshot == NULL)
		return NULL;

	FILE *out = tmpfile();

	(void)refuse(error, 0, strerror(errno));
	if (out != NULL && (convert(snapshot, out, d, error) != 0 ||
	    fseek(out, 0, SEEK_SET) != 0)) {
		(void)fclose(out);
		out = NULL;
	}
	(void)fclose(snapshot);
	return out;
}

FILE *
decode_open(const char *path, char error[DECODE_ERROR_MAX])
{
	struct decoding	 d = { .name = NULL };

	return decode_open_as(path, &d, error);
}

static size_t
space_len(const char *s)
{
	if (*s == ' ' || (*s >= '\t' && *s <= '\r'))
		return 1;
	if ((unsigned char)*s < 0xc2)
		return 0;
	if (strncmp(s, "\u00a0", 2) == 0)
		return 2;
	if (strncmp(s, "\u200b", 3) == 0 || strncmp(s, "\u202f", 3) == 0 ||
	    strncmp(s, "\ufeff", 3) == 0)
		return 3;
	return 0;
}

char *
decode_trim(char *s)
{
	char	*end;
	size_t	 n;

	while ((n = space_len(s)) > 0)
		s += n;
	end = s;
	for (char *p = s; *p != '\0'; p += MAX(n, 1))
		if ((n = space_len(p)) == 0)
			end = p + 1;
	*end = '\0';
	return s;
}

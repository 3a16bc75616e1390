/*
 * ticket_name.c - finds what may be the name of a ticket's file inside a text;
 * see ticket.h.
 *
 * The database has only the names' digests, so they are found by their shape:
 *
 *	UUID			Leonardo, Luma
 *	file-ID			Together
 *	runway://TOKEN		Runway
 *	oss://FOLDER/FILE	DashScope, with the local file's name
 *
 * A wrong guess costs a look-up, and a missed name a purchase.  A text may be
 * JSON itself, so an escape may have several backslashes.
 */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "frontend/gateway/run/ticket.h"

#define HEX	"0123456789abcdefABCDEF"
#define ALNUM	HEX "ghijklmnopqrstuvwxyzGHIJKLMNOPQRSTUVWXYZ"
#define WORD	ALNUM "_-"
#define UUID	"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
#define FILE_ID	"file-"

enum { UUID_LEN = sizeof(UUID) - 1, FILE_ID_MIN = 12, SPELLED_MAX = 8 << 10 };

/* Each measure_ function returns the length of what begins at s, or 0. */
static size_t
measure_uuid(const char *s)
{
	for (size_t i = 0; i < UUID_LEN; i++)
		if (UUID[i] == '-' ? s[i] != '-' : !isxdigit((uint8_t)s[i]))
			return 0;
	return UUID_LEN;
}

static size_t
measure_id(const char *s)
{
	const size_t	 prefix = strlen(FILE_ID);
	size_t		 len;

	if (strncmp(s, FILE_ID, prefix) != 0)
		return measure_uuid(s);
	len = measure_uuid(s + prefix);
	if (len == 0)
		len = strspn(s + prefix, ALNUM);
	return len >= FILE_ID_MIN ? prefix + len : 0;
}

/* A word up to its last UUID, which may have another vendor's prefix. */
static size_t
measure_prefixed(const char *s, size_t word_len)
{
	for (size_t len = word_len; len > UUID_LEN; len--)
		if (measure_uuid(s + len - UUID_LEN) > 0)
			return len;
	return 0;
}

/* PHP escapes slashes. */
static size_t
measure_slash(const char *s)
{
	const size_t	 len = strspn(s, "\\");

	return s[len] == '/' ? len + 1 : 0;
}

/* A \u escape whose code is in this range. */
static size_t
measure_code(const char *s, const char *min, const char *max)
{
	const size_t	 len = strspn(s, "\\");
	const char	*code = s + len + 1;

	if (len == 0 || s[len] != 'u' || strspn(code, HEX) < 4)
		return 0;
	if (strncasecmp(code, min, 4) < 0 || strncasecmp(code, max, 4) > 0)
		return 0;
	return len + 5;
}

/* The letters of an escape begin no word. */
static size_t
measure_escape(const char *s)
{
	size_t	 len = measure_code(s, "0000", "ffff");

	if (len > 0)
		return len;
	len = strspn(s, "\\");
	return strchr("bfnrt", s[len]) != NULL ? len + 1 : len;
}

/* One character of a file's name. */
static size_t
measure_character(const char *s)
{
	size_t	 high, low;

	if (*s != '\\')
		return strchr("\":/", *s) == NULL;
	/* PostgreSQL refuses NUL, and a surrogate without its other half. */
	high = measure_code(s, "d800", "dbff");
	if (high > 0) {
		low = measure_code(s + high, "dc00", "dfff");
		return low > 0 ? high + low : 0;
	}
	if (measure_code(s, "dc00", "dfff") > 0)
		return 0;
	return measure_code(s, "0020", "ffff");
}

static size_t
measure_path(const char *s)
{
	size_t	 len = 0, slash;

	do {
		len += strspn(s + len, WORD ".=~");
		slash = measure_slash(s + len);
		len += slash;
	} while (slash > 0);
	/* It may end a sentence. */
	while (len > 0 && s[len - 1] == '.')
		len--;
	return len;
}

static size_t
measure_uri(const char *s, size_t word_len)
{
	const char	*path = s + word_len + 1;
	size_t		 slash;

	if (s[word_len] != ':' || strncmp(s, "http", 4) == 0)
		return 0;
	slash = measure_slash(path);
	if (slash == 0 || measure_slash(path + slash) == 0)
		return 0;
	return word_len + 1 + measure_path(path);
}

/* A file's name may have spaces, so only an extension shows where it ends. */
static size_t
measure_file_uri(const char *s, size_t uri_len)
{
	size_t	 len = uri_len, step;

	if (uri_len == 0 || strncmp(s, "oss:", 4) != 0)
		return 0;
	while ((step = measure_character(s + len)) > 0) {
		if (s[len] == '.' && isalpha((uint8_t)s[len + 1]))
			return len + measure_path(s + len);
		len += step;
	}
	return 0;
}

static int
offer(const char *s, size_t len, ticket_name_fn *visit, void *arg)
{
	if (len == 0 || len > SPELLED_MAX)
		return 0;
	return visit(arg, s, len);
}

static int
visit_word(const char *word, size_t len, ticket_name_fn *visit, void *arg)
{
	const size_t	 uri_len = measure_uri(word, len);
	const size_t	 prefixed_len = measure_prefixed(word, len);
	int		 rc;

	rc = offer(word, measure_file_uri(word, uri_len), visit, arg);
	if (rc == 0)
		rc = offer(word, uri_len, visit, arg);
	if (rc == 0 && prefixed_len > measure_id(word))
		rc = offer(word, prefixed_len, visit, arg);
	/* An id may be part of a word, as in thumb_ID_0.png. */
	for (size_t i = 0; rc == 0 && i + FILE_ID_MIN < len; i++)
		rc = offer(word + i, measure_id(word + i), visit, arg);
	return rc;
}

int
ticket_name_each(struct jtext string, ticket_name_fn *visit, void *arg)
{
	const char	*at = string.at + 1, *end = string.at + string.len - 1;
	int		 rc = 0;

	while (rc == 0 && at < end) {
		size_t	 len = strspn(at, WORD);

		if (len > 0)
			rc = visit_word(at, len, visit, arg);
		else if (*at == '\\')
			len = measure_escape(at);
		else
			len = 1;
		at += len;
	}
	return rc;
}

int
ticket_name_put(struct buf *out, const char *name, size_t len)
{
	buf_putc(out, '"');
	for (size_t i = 0; i < len; i++)
		if (name[i] != '\\' || name[i + 1] != '\\')
			buf_putc(out, name[i]);
	buf_putc(out, '"');
	return buf_status(out);
}

int
ticket_name_respell(struct buf *out, const char *quoted, const char *name,
    size_t len)
{
	const char	*escape = memchr(name, '\\', len);
	int		 rc = 0;

	for (const char *at = quoted + 1; rc == 0 && at[1] != '\0'; at++)
		if (*at == '\\' && escape != NULL)
			rc = buf_put(out, escape, strspn(escape, "\\"));
		else
			rc = buf_putc(out, *at);
	return rc;
}

/*
 * xlsx_xml.c - streams a part of a workbook's archive through expat, within
 * limits on its size, compression and nesting.
 */
#include <ctype.h>
#include <stdarg.h>
#include <string.h>

#include <expat.h>
#include <zip.h>

#include "common/err.h"
#include "common/text.h"
#include "frontend/batch/xlsx/xlsx_parts.h"

enum {
	/* As in Python, since xlsx2csv cut long texts at these boundaries. */
	CHUNK_BYTES = 2048,
	TAG_BYTES_MAX = 1 << 20,
	DEPTH_MAX = 64,
	/* Real sheets shrink to about a twentieth, and deflate to a 1000th. */
	RATIO_MAX = 300,
	RATIO_FROM_BYTES = 16 << 20
};

struct parsing {
	struct xlsx_book		*book;
	const char			*path;
	const struct xlsx_handlers	*handlers;
	void				*arg;
	XML_Parser			 parser;
	int				 depth;
	int				 skipped;	/* from this depth */
	size_t				 silent_bytes;	/* since an event */
};

int
xlsx_fail(struct xlsx_book *b, int code, const char *fmt, ...)
{
	char	*error = b->report->error;
	va_list	 ap;

	if (b->rc != 0)
		return b->rc;
	va_start(ap, fmt);
	(void)vsnprintf(error, sizeof(b->report->error), fmt, ap);
	va_end(ap);
	text_clean(error, strlen(error));
	return b->rc = code;
}

static const char *
local_name(const char *name)
{
	const char	*colon = strchr(name, ':');

	return colon != NULL ? colon + 1 : name;
}

const char *
xlsx_attribute(const char **attributes, const char *name)
{
	for (; *attributes != NULL; attributes += 2)
		if (strcmp(local_name(attributes[0]), name) == 0 &&
		    strncmp(attributes[0], "xmlns:", 6) != 0)
			return attributes[1];
	return "";
}

bool
xlsx_is_true(const char *value)
{
	return strcmp(value, "1") == 0 || strcasecmp(value, "true") == 0;
}

static void
on_start(void *arg, const char *name, const char **attributes)
{
	struct parsing	*p = arg;

	p->silent_bytes = 0;
	if (++p->depth > DEPTH_MAX)
		(void)xlsx_fail(p->book, PO_ERANGE, "%s is nested more than %d "
		    "levels deep", p->path, DEPTH_MAX);
	/* A Choice needs some program's extension; the Fallback does not. */
	if (p->skipped == 0 && strcmp(local_name(name), "Choice") == 0)
		p->skipped = p->depth;
	if (p->book->rc == 0 && p->skipped == 0 && p->handlers->start != NULL)
		p->handlers->start(p->arg, local_name(name), attributes);
}

static void
on_end(void *arg, const char *name)
{
	struct parsing	*p = arg;

	if (p->book->rc == 0 && p->skipped == 0 && p->handlers->end != NULL)
		p->handlers->end(p->arg, local_name(name));
	if (p->depth-- == p->skipped)
		p->skipped = 0;
}

static void
on_text(void *arg, const char *text, int len)
{
	struct parsing	*p = arg;

	p->silent_bytes = 0;
	if (p->book->rc == 0 && p->skipped == 0 && p->handlers->text != NULL)
		p->handlers->text(p->arg, text, (size_t)len);
}

/* No spreadsheet writes one, and its entities could expand without bound. */
static void
on_doctype(void *arg, const char *name, const char *system, const char *public,
    int has_subset)
{
	struct parsing	*p = arg;

	(void)name;
	(void)system;
	(void)public;
	(void)has_subset;
	(void)xlsx_fail(p->book, PO_EINVAL, "%s has a document type "
	    "declaration", p->path);
	(void)XML_StopParser(p->parser, XML_FALSE);
}

/* Part names ignore case, and some archivers write backslashes. */
static zip_int64_t
find_part(const struct xlsx_book *b, const char *path)
{
	zip_int64_t	 index = zip_name_locate(b->zip, path, ZIP_FL_NOCASE);
	char		 other[XLSX_PATH_MAX];

	if (index >= 0)
		return index;
	(void)strlcpy(other, path, sizeof(other));
	for (char *s = other; (s = strchr(s, '/')) != NULL;)
		*s = '\\';
	return zip_name_locate(b->zip, other, ZIP_FL_NOCASE);
}

bool
xlsx_has_part(const struct xlsx_book *b, const char *path)
{
	return find_part(b, path) >= 0;
}

static void
feed(struct parsing *p, zip_file_t *file, uint64_t left)
{
	char		 chunk[CHUNK_BYTES];
	zip_int64_t	 len = 1;

	XML_SetUserData(p->parser, p);
	XML_SetElementHandler(p->parser, on_start, on_end);
	XML_SetCharacterDataHandler(p->parser, on_text);
	XML_SetStartDoctypeDeclHandler(p->parser, on_doctype);
	for (; p->book->rc == 0 && len > 0; left -= (uint64_t)len) {
		if ((len = zip_fread(file, chunk, sizeof(chunk))) < 0 ||
		    (uint64_t)len > left)
			(void)xlsx_fail(p->book, PO_ECORRUPT, "%s is damaged",
			    p->path);
		else if ((p->silent_bytes += (size_t)len) > TAG_BYTES_MAX)
			(void)xlsx_fail(p->book, PO_ERANGE, "%s has a tag or "
			    "comment of more than 1 MB", p->path);
		else if (XML_Parse(p->parser, chunk, (int)len, len == 0) !=
		    XML_STATUS_OK)
			(void)xlsx_fail(p->book, PO_EINVAL, "%s: %s", p->path,
			    XML_ErrorString(XML_GetErrorCode(p->parser)));
	}
}

int
xlsx_parse(struct xlsx_book *b, const char *path,
    const struct xlsx_handlers *handlers, void *arg)
{
	const zip_int64_t	 index = find_part(b, path);
	struct parsing		 p = { .book = b, .path = path,
				    .handlers = handlers, .arg = arg };
	zip_stat_t		 st;
	zip_file_t		*file;

	if (b->rc != 0)
		return b->rc;
	if (index < 0 || zip_stat_index(b->zip, (uint64_t)index, 0, &st) != 0)
		return xlsx_fail(b, PO_EINVAL, "it has no %s", path);
	if (st.size > XLSX_BYTES_MAX || (st.size > RATIO_FROM_BYTES &&
	    st.size / RATIO_MAX > st.comp_size))
		return xlsx_fail(b, PO_ERANGE, "%s expands to %llu MB, and the "
		    "limit is 1 GB or %d times its compressed size", path,
		    (unsigned long long)st.size >> 20, RATIO_MAX);
	if ((file = zip_fopen_index(b->zip, (uint64_t)index, 0)) == NULL)
		return xlsx_fail(b, PO_ECORRUPT, "%s: %s", path,
		    zip_strerror(b->zip));
	if ((p.parser = XML_ParserCreate(NULL)) == NULL) {
		(void)xlsx_fail(b, PO_ENOMEM, "out of memory");
	} else {
		feed(&p, file, st.size);
		XML_ParserFree(p.parser);
	}
	(void)zip_fclose(file);
	return b->rc;
}

enum { ESCAPE_LEN = 7 };

/* The UTF-16 unit of an escape at s, or -1. */
static int32_t
read_escape(const char *s)
{
	int32_t	 unit = 0;

	if (strncmp(s, "_x", 2) != 0)
		return -1;
	for (int i = 2; i < ESCAPE_LEN - 1; i++) {
		if (!isxdigit((unsigned char)s[i]))
			return -1;
		unit = unit << 4 | (s[i] <= '9' ? s[i] - '0' :
		    (s[i] | 32) - 'a' + 10);
	}
	return s[ESCAPE_LEN - 1] == '_' ? unit : -1;
}

static void
put_character(struct buf *out, int32_t c)
{
	static const uint8_t leads[] = { 0, 0xc0, 0xe0, 0xf0 };
	const int tails = (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);
	uint8_t bytes[4];

	for (int i = tails; i > 0; i--, c >>= 6)
		bytes[i] = (uint8_t)(0x80 | (c & 0x3f));
	bytes[0] = (uint8_t)(leads[tails] | c);
	buf_put(out, bytes, (size_t)tails + 1);
}

int
xlsx_put_text(struct buf *out, const char *s)
{
	while (buf_status(out) == 0 && *s != '\0') {
		int32_t c = read_escape(s), low;

		if (c < 0) {
			const size_t len = 1 + strcspn(s + 1, "_");

			buf_put(out, s, len);
			s += len;
			continue;
		}
		s += ESCAPE_LEN;
		if (c >> 10 == 0x36 && (low = read_escape(s)) >= 0 &&
		    low >> 10 == 0x37) {
			c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
			s += ESCAPE_LEN;
		}
		/* U+0001 is SHEET_MERGED, and the others are no text. */
		put_character(out, c <= 1 || c >> 11 == 0x1b ? 0xfffd : c);
	}
	return buf_status(out);
}

/*
 * form.c - a request body, JSON or multipart, as clean JSON.
 *
 * A form becomes the JSON that the provider's file would make such a form of: a
 * file is a "data:" URL, and a field that is there several times is a list.  A
 * client draws a new boundary each time it sends a form, so the fingerprint is
 * taken behind that.
 */
#include <string.h>
#include <strings.h>

#include "frontend/gateway/gateway.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"

enum { BODY_MAX = 96 << 20, PARTS_MAX = 2000, BOUNDARY_MAX = 200 };
/* Each name is compared with all others. */
enum { PART_NAME_MAX = 1024 };

/* One field of a form.  Borrowed from the body. */
struct part {
	const char	*name, *type, *at;
	size_t		 name_len, type_len, len;	/* type NULL: no file */
};

/* "--" and what the header says; false: it is no form. */
static bool
read_boundary(const char *type, char ret[BOUNDARY_MAX])
{
	const char	*at;
	size_t		 len;

	if (type == NULL || strncasecmp(type, "multipart/form-data", 19) != 0 ||
	    (at = strcasestr(type, "boundary=")) == NULL)
		return false;
	at += 9 + (at[9] == '"');
	len = strcspn(at, "\"; ");
	if (len == 0 || len + 3 > BOUNDARY_MAX)
		return false;
	(void)snprintf(ret, BOUNDARY_MAX, "--%.*s", (int)len, at);
	return true;
}

/* What stands behind a name in the head of a part, up to one of end. */
static const char *
head_value(const char *head, size_t len, const char *name, const char *end,
    size_t *ret_len)
{
	const char	*at;
	size_t		 n = strlen(name);

	for (at = head; at + n < head + len; at++)
		if (strncasecmp(at, name, n) == 0) {
			at += n;
			*ret_len = 0;
			while (at + *ret_len < head + len &&
			    strchr(end, at[*ret_len]) == NULL)
				(*ret_len)++;
			return at;
		}
	return NULL;
}

static const char *
find(struct spool *spool, const char *at, const char *end, const char *text)
{
	if (spool != NULL)
		return spool_find(spool, at, text, strlen(text));
	return memmem(at, (size_t)(end - at), text, strlen(text));
}

/* Fills list; returns how many there are, or -1. */
static int
read_parts(const char *body, size_t len, const char *boundary,
    struct spool *spool, struct part list[PARTS_MAX])
{
	const size_t	 mark = strlen(boundary);
	const char	*at = body, *end = body + len, *head, *next;
	struct part	*p;
	size_t		 n;
	int		 count = 0;

	if (len < mark || memcmp(body, boundary, mark) != 0)
		return -1;
	for (at += mark; end - at >= 2 && memcmp(at, "--", 2) != 0; count++) {
		head = at;
		at = find(spool, head, end, "\r\n\r\n");
		if (at == NULL || count == PARTS_MAX)
			return -1;
		at += 4;
		next = at;
		while ((next = find(spool, next, end, boundary)) != NULL &&
		    memcmp(next - 2, "\r\n", 2) != 0)
			next++;
		if (next == NULL || next - 2 < at)
			return -1;
		p = &list[count];
		*p = (struct part){ .at = at, .len = (size_t)(next - 2 - at) };
		n = (size_t)(at - head);
		p->name = head_value(head, n, " name=\"", "\"", &p->name_len);
		if (p->name == NULL)	/* .NET does not quote it */
			p->name = head_value(head, n, " name=", ";\r",
			    &p->name_len);
		if (p->name == NULL || p->name_len > PART_NAME_MAX)
			return -1;
		if (head_value(head, n, "filename=", "\"", &p->type_len) !=
		    NULL && (p->type = head_value(head, n, "\nContent-Type: ",
		    "\r;", &p->type_len)) == NULL) {
			p->type = "application/octet-stream";
			p->type_len = strlen(p->type);
		}
		at = next + mark;
	}
	return end - at >= 2 ? count : -1;
}

static int
put_part(struct buf *out, const struct part *p, struct spool *spool)
{
	int	 rc;

	if (p->type == NULL && spool != NULL && p->len > ABRIDGE_STRING)
		return buf_putc(out, '"') == 0 && spool_put_omitted(spool,
		    p->at, p->len, out) == 0 ? buf_putc(out, '"') : PO_ENOMEM;
	if (p->type == NULL)
		return text_put_json(out, p->at, p->len);
	/* such a type could end the string and add members */
	if (memchr(p->type, '"', p->type_len) != NULL ||
	    memchr(p->type, '\\', p->type_len) != NULL)
		return PO_EINVAL;
	rc = buf_printf(out, "\"data:%.*s;base64,", (int)p->type_len, p->type);
	if (rc == 0)
		rc = spool != NULL ? spool_put_omitted(spool, p->at, p->len,
		    out) : text_put_base64(out, p->at, p->len);
	return rc == 0 ? buf_putc(out, '"') : rc;
}

static bool
is_same_name(const struct part *a, const struct part *b)
{
	return a->name_len == b->name_len &&
	    memcmp(a->name, b->name, a->name_len) == 0;
}

/* {"prompt":"...","image[]":["data:image/png;base64,...", ...]} */
static int
put_form(struct buf *out, const struct part *list, int count,
    struct spool *spool)
{
	int	 i, j, n, rc = buf_putc(out, '{');

	for (i = 0; rc == 0 && i < count; i++) {
		for (j = 0; j < i && !is_same_name(&list[j], &list[i]); j++)
			;
		if (j < i)
			continue;	/* it is in that list */
		for (n = 0, j = i; j < count; j++)
			n += is_same_name(&list[j], &list[i]);
		if (i > 0)
			rc = buf_putc(out, ',');
		if (rc == 0)
			rc = text_put_json(out, list[i].name,
			    list[i].name_len);
		if (rc == 0)
			rc = buf_puts(out, n > 1 ? ":[" : ":");
		for (j = i; rc == 0 && j < count; j++) {
			if (!is_same_name(&list[j], &list[i]))
				continue;
			if (j > i)
				rc = buf_putc(out, ',');
			if (rc == 0)
				rc = put_part(out, &list[j], spool);
		}
		if (rc == 0 && n > 1)
			rc = buf_putc(out, ']');
	}
	return rc == 0 ? buf_putc(out, '}') : rc;
}

bool
form_is_type(const char *type)
{
	char	 boundary[BOUNDARY_MAX];

	return read_boundary(type, boundary);
}

static void
free_parts(struct part **parts)
{
	mem_free(*parts);
}

int
form_read(const char *type, const char *text, size_t len, struct spool *spool,
    struct buf *out)
{
	char boundary[BOUNDARY_MAX];

	if (!read_boundary(type, boundary))
		return jtext_clean(text, len, out);

	SCOPED(free_parts) struct part *parts = mem_array(PARTS_MAX,
	    sizeof(*parts));
	SCOPED_BUF struct buf json = { .max = BODY_MAX };

	if (parts == NULL)
		return PO_ENOMEM;

	const int count = read_parts(text, len, boundary, spool, parts);

	if (count < 0)
		return PO_EINVAL;

	const int rc = put_form(&json, parts, count, spool);

	if (rc != 0)
		return rc;
	return jtext_clean(buf_text(&json), buf_left(&json), out);
}

/* As at S3, the file is the field "file", or else the last one. */
static int
split_upload(const struct part *list, int count, struct spool *spool,
    char digest[SHA256_TEXT], char **ret_fields)
{
	const struct part file = { .name = "file", .name_len = 4 };
	SCOPED_BUF struct buf json = { .max = BODY_MAX };
	int n = 0;

	while (n < count - 1 && !is_same_name(&list[n], &file))
		n++;
	if (list[n].type == NULL && !is_same_name(&list[n], &file))
		return PO_EINVAL;

	int rc = put_form(&json, list, n, spool);

	if (rc != 0)
		return rc;
	if (text_valid_len(buf_text(&json), buf_left(&json)) != buf_left(&json))
		return PO_EINVAL;
	if ((rc = sha256_text(list[n].at, list[n].len, digest)) != 0)
		return rc;
	*ret_fields = buf_steal(&json, NULL);
	return 0;
}

int
form_read_upload(const char *type, const char *text, size_t len,
    struct spool *spool, char digest[SHA256_TEXT], char **ret_fields)
{
	char boundary[BOUNDARY_MAX];

	if (!read_boundary(type, boundary))
		return PO_EINVAL;

	SCOPED(free_parts) struct part *parts = mem_array(PARTS_MAX,
	    sizeof(*parts));

	if (parts == NULL)
		return PO_ENOMEM;

	const int count = read_parts(text, len, boundary, spool, parts);

	if (count <= 0)
		return PO_EINVAL;
	return split_upload(parts, count, spool, digest, ret_fields);
}

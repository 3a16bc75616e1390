/*
 * body.c - the body of an answer, kept whole whatever its size; see body.h.
 *
 * Owns the file until it is kept.  Judges nothing: it only knows where JSON
 * strings and array elements begin and end.
 */
#include "transfer/body.h"

#include <sys/param.h>
#include <sys/random.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "provider/key_mask.h"

#define BODY_HEAD	2048	/* kept of a text that is too long */
#define BODY_PREFIX	256	/* "data:image/png;base64," is shorter */
#define BODY_READ	65536
#define BODY_KEY_MAX	8192
#define BODY_MARK_MAX	80	/* a mark with its numbers and quote */
#define OUTLINE_ITEMS	16	/* elements that every array keeps */
#define OUTLINE_CODE	256	/* longer base64 is taken out */

static int	body_start_file(struct body *);
static void	body_look(struct body *, const char *, size_t);
static int	body_look_file(struct body *, const char *path);
static int	body_outline(struct body *, const char *path);
static int	body_outline_char(struct body *, char);
static int	body_parse_mark(const struct body *, const char *mark,
		    int64_t *ret_at, int64_t *ret_len);
static int	body_look_string(struct body *, char);
static void	body_start_bytes(struct body *);
static int	body_end_bytes(struct body *, int64_t end);

void
body_init(struct body *b, const char *state_dir, uint64_t task,
    uint64_t attempt)
{
	memset(b, 0, sizeof(*b));
	b->state_dir = state_dir;
	b->task = task;
	b->attempt = attempt;
	b->file.fd = -1;
	b->memory = BODY_MEMORY;
	buf_init(&b->text, BODY_TEXT_MAX + BODY_MARK_MAX);
}

void
body_expect_events(struct body *b, size_t memory)
{
	b->is_events = true;
	b->memory = memory;
}

int
body_put(struct body *b, const void *data, size_t len)
{
	int rc = 0;

	if (b->file.dir == NULL && (b->state_dir == NULL ||
	    len <= b->memory - buf_left(&b->text))) {
		rc = buf_put(&b->text, data, len);
		b->len += rc == 0 ? (int64_t)len : 0;
		return rc;
	}
	if (b->file.dir == NULL && (rc = body_start_file(b)) < 0)
		return rc;
	if ((rc = artifact_write(&b->file, data, len)) < 0)
		return rc;
	body_look(b, data, len);
	(void)body_outline(b, b->file.tmp);	/* or it stays cut */
	return 0;
}

bool
body_is_cut(const struct body *b)
{
	return b->state == BODY_OVER;
}

int
body_keep(struct body *b)
{
	struct artifact_facts facts;
	int rc = 0;

	if (b->path != NULL)
		return 0;
	/* a short one is in memory, as it came */
	if (b->file.dir == NULL) {
		rc = artifact_open(&b->file, b->state_dir, b->task,
		    b->attempt, ARTIFACT_ANSWER, 0);
		if (rc == 0)
			rc = artifact_write(&b->file, buf_text(&b->text),
			    buf_left(&b->text));
		if (rc < 0) {
			artifact_abort(&b->file);
			return rc;
		}
	}
	/* when the disk refuses, the file stays as it is for another try */
	rc = artifact_seal(&b->file, b->said, &facts);
	if (rc == 0)
		rc = artifact_sync(&b->file, &facts);
	if (rc < 0) {
		artifact_facts_done(&facts);
		return rc;
	}
	b->path = facts.path;
	mem_free(facts.type);
	return 0;
}

int
body_hide_key(struct body *b, const char *key)
{
	(void)key_mask((char *)buf_text(&b->text), buf_left(&b->text), key);
	if (b->file.dir == NULL || b->path != NULL)
		return 0;

	SCOPED_TEXT char *data = mem_alloc(BODY_READ);
	SCOPED_FD int fd = open(b->file.tmp, O_RDWR | O_CLOEXEC | O_NOFOLLOW);

	if (data == NULL)
		return PO_ENOMEM;
	/* The reads overlap, so that one of them has the whole key. */
	for (int64_t at = 0; at < b->len; at += BODY_READ - BODY_KEY_MAX) {
		const ssize_t n = pread(fd, data, BODY_READ, at);

		if (n <= 0)
			return PO_EIO;
		if (key_mask(data, (size_t)n, key) &&
		    pwrite(fd, data, (size_t)n, at) != n)
			return PO_EIO;
	}
	return 0;
}

int
body_read(struct body *b, const char *path)
{
	int rc = body_look_file(b, path);

	if (rc == 0)
		rc = body_outline(b, path);
	if (rc == 0 && (b->path = mem_strdup(path)) == NULL)
		rc = PO_ENOMEM;
	return rc;
}

int
body_decode(const struct body *b, const char *mark, enum artifact_code code,
    struct artifact_file *to, void (*on_piece)(void *), void *arg)
{
	int64_t at = 0, len = 0;

	if (body_parse_mark(b, mark, &at, &len) < 0)
		return PO_ENOENT;
	return artifact_decode_from(to, code, b->path != NULL ? b->path :
	    b->file.tmp, at, len, on_piece, arg);
}

bool
body_has_mark(const struct body *b, struct jtext string)
{
	return b->mark[0] != '\0' &&
	    memmem(string.at, string.len, b->mark, strlen(b->mark)) != NULL;
}

int
body_restore(const struct body *b, struct jtext string, size_t max,
    struct buf *out)
{
	const char *mark = memmem(string.at, string.len, b->mark,
	    strlen(b->mark));
	int64_t at = 0, len = 0;
	char *text = NULL;
	size_t head = 0, size = 0;
	int fd = -1, rc = PO_EIO;

	if (mark == NULL || body_parse_mark(b, mark, &at, &len) < 0)
		return PO_EINVAL;
	head = (size_t)(mark - string.at);
	size = (size_t)len + 1;		/* with the closing quote */
	if (head + size > max)
		return PO_ERANGE;
	if ((text = mem_alloc(head + size)) == NULL)
		return PO_ENOMEM;
	memcpy(text, string.at, head);
	fd = open(b->path != NULL ? b->path : b->file.tmp,
	    O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY);
	if (fd != -1 && pread(fd, text + head, size, at) == (ssize_t)size)
		rc = jtext_clean(text, head + size, out);
	fd_close(&fd);
	mem_free(text);
	return rc;
}

void
body_done(struct body *b)
{
	if (b->file.dir != NULL)
		artifact_abort(&b->file);
	buf_done(&b->text);
	mem_free(b->path);
	memset(b, 0, sizeof(*b));
	b->file.fd = -1;
}

/*
 * The answer has become long: what memory holds of it is written to the file,
 * and body_look() keeps of it what can be looked into.
 */
static int
body_start_file(struct body *b)
{
	struct buf old = b->text;
	const char *data = buf_text(&old);
	int rc = artifact_open(&b->file, b->state_dir, b->task, b->attempt,
	    ARTIFACT_ANSWER, 0);

	if (rc < 0)
		return rc;
	if ((rc = artifact_write(&b->file, data, buf_left(&old))) < 0) {
		artifact_abort(&b->file);	/* memory still has it all */
		return rc;
	}
	b->len = 0;
	buf_init(&b->text, BODY_TEXT_MAX + BODY_MARK_MAX);
	if (b->is_events) {
		(void)buf_put(&b->text, data, MIN(buf_left(&old), BODY_HEAD));
		b->state = BODY_OVER;
	}
	body_look(b, data, buf_left(&old));
	buf_done(&old);
	return 0;
}

static int
body_look_file(struct body *b, const char *path)
{
	char *data = mem_alloc(BODY_READ);
	ssize_t n = 0;
	int fd = -1, rc = 0;

	if (data == NULL)
		return PO_ENOMEM;
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY);
	rc = fd == -1 ? PO_EIO : 0;
	while (rc == 0 && (n = read(fd, data, BODY_READ)) != 0) {
		if (n > 0)
			body_look(b, data, (size_t)n);
		else if (errno != EINTR)
			rc = PO_EIO;
	}
	fd_close(&fd);
	mem_free(data);
	return rc;
}

/* If the text is JSON that has overflowed, starts over to make its outline. */
static int
body_outline(struct body *b, const char *path)
{
	const char *text = buf_text(&b->text);
	const int64_t len = b->len;
	int rc = 0;

	if (b->state != BODY_OVER || b->is_outline || b->is_events)
		return 0;
	text += strspn(text, " \t\r\n");
	if (*text != '{' && *text != '[')
		return 0;
	b->is_outline = true;
	b->state = BODY_PLAIN;
	b->len = 0;
	buf_reset(&b->text);
	if ((rc = body_look_file(b, path)) < 0)
		b->state = BODY_OVER;
	b->len = len;
	return rc;
}

/*
 * Drops the array element that has just ended, unless it may hold a file.  One
 * that is not JSON stays, so that the outline is not JSON either.
 */
static void
body_outline_drop(struct body *b, const struct body_level *l)
{
	const struct jtext item = { .at = buf_text(&b->text) + l->start + 1,
	    .len = buf_left(&b->text) - l->start - 1 };
	struct buf clean;

	if (strstr(item.at, "\"http") != NULL ||
	    strstr(item.at, "\"data:") != NULL || body_has_mark(b, item))
		return;
	buf_init(&clean, 6 * item.len + 1);
	if (jtext_clean(item.at, item.len, &clean) == 0)
		buf_truncate(&b->text, l->start);
	buf_done(&clean);
}

/* Takes a character outside of strings. */
static int
body_outline_char(struct body *b, char c)
{
	struct body_level *l = b->depth > 0 && b->depth <= JTEXT_DEPTH ?
	    &b->levels[b->depth - 1] : NULL;

	if (l != NULL && l->is_array && (c == ',' || c == ']')) {
		if (++l->count > OUTLINE_ITEMS)
			body_outline_drop(b, l);
		l->start = (uint32_t)buf_left(&b->text);
	}
	if (c == '[' || c == '{') {
		if (b->depth < JTEXT_DEPTH)
			b->levels[b->depth] =
			    (struct body_level){ .is_array = c == '[' };
		b->depth++;
	} else if ((c == ']' || c == '}') && b->depth > 0)
		b->depth--;
	return buf_putc(&b->text, c);
}

static int
body_parse_mark(const struct body *b, const char *mark, int64_t *ret_at,
    int64_t *ret_len)
{
	const size_t prefix = strlen(b->mark);
	char numbers[BODY_MARK_MAX] = "", *plus = NULL;

	if (prefix == 0 || strncmp(mark, b->mark, prefix) != 0)
		return PO_ENOENT;
	(void)snprintf(numbers, sizeof(numbers), "%.*s",
	    (int)strcspn(mark + prefix, "\""), mark + prefix);
	if ((plus = strchr(numbers, '+')) == NULL)
		return PO_ENOENT;
	*plus = '\0';
	return num_parse_i64(numbers, 0, b->len, ret_at) < 0 ||
	    num_parse_i64(plus + 1, 1, b->len - *ret_at, ret_len) < 0 ?
	    PO_ENOENT : 0;
}

/* Letters that base64, hex and the head of a data URL are made of. */
static bool
is_code(char c)
{
	return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
	    (c >= '0' && c <= '9') || (c != '\0' &&
	    strchr("+/=-_\\:;,.", c) != NULL);
}

/* The first quote or backslash, or else end. */
static const char *
body_find_stop(const char *at, const char *end)
{
	const char *found = memchr(at, '\\', (size_t)(end - at));

	if (found != NULL)
		end = found;
	found = memchr(at, '"', (size_t)(end - at));
	return found != NULL ? found : end;
}

/*
 * Puts into text what can be looked into, without the long runs of encoded
 * bytes.  The text of an answer that is no JSON makes no sense then, which its
 * reader finds out.
 */
static void
body_look(struct body *b, const char *data, size_t len)
{
	const char *stop = NULL;
	size_t i = 0;
	int rc = 0;

	for (i = 0; i < len; i++) {
		switch (b->state) {
		case BODY_PLAIN:
			rc = b->is_outline ? body_outline_char(b, data[i]) :
			    buf_putc(&b->text, data[i]);
			if (data[i] != '"')
				break;
			b->state = BODY_STRING;
			b->string = buf_left(&b->text);
			b->from = b->len + (int64_t)i + 1;
			b->is_code = true;
			break;
		case BODY_STRING:
		case BODY_ESCAPE:
			rc = body_look_string(b, data[i]);
			break;
		case BODY_BYTES:
			stop = body_find_stop(data + i, data + len);
			i = (size_t)(stop - data);
			if (i == len)
				break;
			if (*stop == '\\')
				b->state = BODY_BYTES_ESCAPE;
			else
				rc = body_end_bytes(b, b->len + (int64_t)i);
			break;
		case BODY_BYTES_ESCAPE:
			b->state = BODY_BYTES;
			break;
		case BODY_OVER:
			i = len;
			break;
		}
		/*
		 * Without memory for the text, or with too much of it, only
		 * its beginning is kept here.  The file has everything.
		 */
		if (rc == PO_ENOMEM || buf_left(&b->text) >= BODY_TEXT_MAX) {
			if (buf_left(&b->text) > BODY_HEAD)
				buf_truncate(&b->text, BODY_HEAD);
			b->state = BODY_OVER;
			rc = 0;
		}
	}
	b->len += (int64_t)len;
}

static int
body_look_string(struct body *b, char c)
{
	int rc = buf_putc(&b->text, c);
	const size_t len = buf_left(&b->text) - b->string;

	if (b->state == BODY_ESCAPE)
		b->state = BODY_STRING;
	else if (c == '\\')
		b->state = BODY_ESCAPE;
	else if (c == '"') {
		b->state = BODY_PLAIN;
		return rc;
	}
	b->is_code = b->is_code && is_code(c);
	if (rc < 0 || b->state != BODY_STRING)
		return rc;
	if (len > BODY_MEMORY ? b->is_code || b->is_outline :
	    b->is_outline && b->is_code && len > OUTLINE_CODE &&
	    strncmp(buf_text(&b->text) + b->string, "http", 4) != 0)
		body_start_bytes(b);
	return rc;
}

/*
 * A string of 64 KiB without a blank is no prose but encoded bytes.  They are
 * taken out of the text; body_end_bytes() puts a mark in their place.
 */
static void
body_start_bytes(struct body *b)
{
	const char *text = buf_text(&b->text) + b->string, *comma = NULL;
	size_t prefix = 0;

	if (strncmp(text, "data:", 5) == 0 &&
	    (comma = memchr(text, ',', BODY_PREFIX)) != NULL)
		prefix = (size_t)(comma - text) + 1;
	buf_truncate(&b->text, b->string + prefix);
	b->from += (int64_t)prefix;
	b->state = BODY_BYTES;
}

static int
body_end_bytes(struct body *b, int64_t end)
{
	uint64_t key = 0;

	b->state = BODY_PLAIN;
	if (b->mark[0] == '\0') {
		if (getrandom(&key, sizeof(key), 0) != (ssize_t)sizeof(key))
			return PO_ENOMEM;
		(void)snprintf(b->mark, sizeof(b->mark), BODY_MARK "%016llx:",
		    (unsigned long long)key);
	}
	return buf_printf(&b->text, "%s%lld+%lld\"", b->mark,
	    (long long)b->from, (long long)(end - b->from));
}

/*
 * splice.c - sends spooled attachments without holding them in memory.
 *
 * Owns the spool file's descriptor.  A stand-in is a random nonce, which no
 * input can contain, and then the file's offset and length in decimal.
 */
#include "worker/file/splice.h"

#include <sys/param.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "provider/forward.h"
#include "transfer/http.h"

/* Multiples of 3, so that the nonce's base64 does not depend on the rest. */
enum { NONCE = 30, NUMBER = 9, STAND_IN = NONCE + 2 * NUMBER };
enum { CHUNK = 48 << 10 };

#define BASE64_LEN(n)	(((size_t)(n) + 2) / 3 * 4)

/* A stand-in within a text, and the range of the spool file that it names. */
struct place {
	const char	*at;
	size_t		 len;
	bool		 is_base64;
	size_t		 file_at, file_len;
};

struct splice {
	int		 fd;
	char		 nonce[NONCE + 1];
	char		 nonce_base64[BASE64_LEN(NONCE) + 1];
	char		*input;
	size_t		 input_len;
	/* The body of the current request, which its call owns. */
	const char	*body;
	size_t		 body_len;
	struct place	*places;
	size_t		 nplaces;
};

int
splice_new(const char *path, struct splice **ret)
{
	struct splice	*s = mem_alloc(sizeof(*s));

	if (s == NULL)
		return PO_ENOMEM;
	if ((s->fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)) == -1) {
		mem_free(s);
		return PO_EIO;
	}
	for (size_t i = 0; i < NONCE; i++)
		s->nonce[i] = "0123456789abcdef"[arc4random_uniform(16)];
	text_base64(s->nonce, NONCE, s->nonce_base64);
	*ret = s;
	return 0;
}

void
splice_free(struct splice **sp)
{
	if (*sp == NULL)
		return;
	fd_close(&(*sp)->fd);
	mem_free((*sp)->input);
	mem_free((*sp)->places);
	mem_free(*sp);
	*sp = NULL;
}

static bool
read_spool(const struct splice *s, size_t at, void *data, size_t len)
{
	errno = ENODATA;
	return pread(s->fd, data, len, (off_t)at) == (ssize_t)len;
}

int
splice_stand_in(const struct splice *s, size_t at, char **ret, size_t *len,
    char digest[SHA256_TEXT])
{
	SCOPED(sha256_free) struct evp_md_ctx_st *sum = NULL;
	char chunk[CHUNK];
	int rc = sha256_new(&sum);

	if (rc != 0)
		return rc;
	for (size_t done = 0, n; done < *len; done += n) {
		n = MIN(*len - done, sizeof(chunk));
		if (!read_spool(s, at + done, chunk, n))
			return PO_EIO;
		sha256_add(sum, chunk, n);
	}
	if ((rc = sha256_end(&sum, digest)) != 0)
		return rc;
	/* A file that is no longer than a stand-in needs none. */
	if (*len > STAND_IN) {
		*ret = mem_printf("%s%0*zu%0*zu", s->nonce, NUMBER, at, NUMBER,
		    *len);
		*len = STAND_IN;
	} else if ((*ret = mem_alloc(*len + 1)) != NULL)
		memcpy(*ret, chunk, *len);
	return *ret != NULL ? 0 : PO_ENOMEM;
}

/* Finds the first stand-in between from and end. */
static bool
find_place(const struct splice *s, const char *from, const char *end,
    struct place *p)
{
	const char *raw = memmem(from, (size_t)(end - from), s->nonce, NONCE);
	const char *encoded = memmem(from, (size_t)(text_or(raw, end) - from),
	    s->nonce_base64, BASE64_LEN(NONCE));
	char text[STAND_IN + 1] = "";
	const char *number = text + NONCE + NUMBER;
	size_t n = 0;

	if (encoded != NULL)
		*p = (struct place){ .at = encoded, .len = BASE64_LEN(STAND_IN),
		    .is_base64 = true };
	else
		*p = (struct place){ .at = raw, .len = STAND_IN };
	if (p->at == NULL || (size_t)(end - p->at) < p->len)
		return false;
	if (!p->is_base64)
		memcpy(text, p->at, STAND_IN);
	else if (codec_decode_base64(p->at, p->len, (uint8_t *)text, &n) != 0)
		return false;
	p->file_len = (size_t)num_take(&number);
	text[NONCE + NUMBER] = '\0';
	number = text + NONCE;
	p->file_at = (size_t)num_take(&number);
	return true;
}

int
splice_take_input(struct splice *s, struct buf *input)
{
	mem_free(s->input);
	if ((s->input = buf_steal(input, &s->input_len)) == NULL)
		return PO_ENOMEM;

	const char *at = s->input;
	struct place p;

	/* A formula finds the marker only in a data URL. */
	for (; find_place(s, at, s->input + s->input_len, &p);
	    at = p.at + p.len)
		buf_printf(input, "%.*s%s[%zu" FORWARD_OMITTED "-]",
		    (int)(p.at - at), at, text_if(p.at[-1] == '"', "data:,"),
		    p.file_len);
	buf_puts(input, at);
	return buf_status(input);
}

void
splice_restore_input(const struct splice *s, struct task_context *ctx)
{
	if (s != NULL && s->input != NULL) {
		ctx->input = s->input;
		ctx->input_len = s->input_len;
	}
}

static size_t
sent_len(const struct place *p)
{
	return p->is_base64 ? BASE64_LEN(p->file_len) : p->file_len;
}

/* Reads from offset at of the file as it is sent. */
static ssize_t
read_place(const struct splice *s, const struct place *p, size_t at, char *data,
    size_t max)
{
	char		 chunk[CHUNK], text[BASE64_LEN(CHUNK) + 1];
	const size_t	 first = at / 4 * 3;
	size_t		 n;

	if (!p->is_base64) {
		n = MIN(max, p->file_len - at);
		if (!read_spool(s, p->file_at + at, data, n))
			return -1;
		return (ssize_t)n;
	}
	n = MIN(sizeof(chunk), p->file_len - first);
	if (!read_spool(s, p->file_at + first, chunk, n))
		return -1;
	text_base64(chunk, n, text);
	n = MIN(max, BASE64_LEN(n) - at % 4);
	memcpy(data, text + at % 4, n);
	return (ssize_t)n;
}

/* The body alternates between texts in memory and files. */
static ssize_t
read_body(void *arg, size_t at, char *data, size_t max)
{
	const struct splice	*s = arg;
	const char		*text = s->body, *end = s->body + s->body_len;
	size_t			 n;

	for (size_t i = 0; i < s->nplaces; i++) {
		const struct place	*p = &s->places[i];

		if (at < (size_t)(p->at - text)) {
			end = p->at;
			break;
		}
		if ((at -= (size_t)(p->at - text)) < sent_len(p))
			return read_place(s, p, at, data, max);
		at -= sent_len(p);
		text = p->at + p->len;
	}
	n = MIN(max, (size_t)(end - text) - at);
	memcpy(data, text + at, n);
	return (ssize_t)n;
}

static bool
has_stand_in(const struct splice *s, const char *text)
{
	return strstr(text, s->nonce_base64) != NULL;
}

int
splice_request(struct splice *s, struct request *r, struct http_call *c,
    char **ret_error)
{
	struct place	 p, *places;
	bool		 is_misplaced;

	c->read_body = NULL;
	if (s == NULL)
		return 0;
	is_misplaced = has_stand_in(s, r->url);
	for (char **h = r->headers; h != NULL && *h != NULL; h++)
		is_misplaced |= has_stand_in(s, *h);
	if (is_misplaced) {
		*ret_error = mem_strdup("a large file does not fit into a URL "
		    "or a header");
		return *ret_error != NULL ? PO_EINVAL : PO_ENOMEM;
	}
	s->body = r->body;
	s->body_len = r->body_len;
	s->nplaces = 0;
	for (const char *at = r->body; at != NULL &&
	    find_place(s, at, r->body + r->body_len, &p); at = p.at + p.len) {
		if ((places = mem_grow(s->places, s->nplaces + 1,
		    sizeof(p))) == NULL)
			return PO_ENOMEM;
		s->places = places;
		s->places[s->nplaces++] = p;
		r->rest_len += sent_len(&p) - p.len;
		c->read_body = read_body;
		c->body_arg = s;
	}
	return 0;
}

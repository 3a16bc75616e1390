/*
 * envelope.c - the request of a gateway call, as the worker sends it.
 */
#include "worker/submit/envelope.h"

#include <sys/param.h>

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/output_cap.h"

/* Decodes the row's base64, with room for a large body; the caller frees. */
static char *
decode(const struct job *j, size_t *ret_len)
{
	struct codec_decoder d = {};
	uint8_t *out = mem_alloc(j->request_len + j->body_len + 1);

	if (out == NULL)
		return NULL;
	*ret_len = 0;
	if (codec_decode(&d, j->request, j->request_len, out, ret_len) != 0 ||
	    !codec_is_complete(&d))
		*ret_len = 0;
	out[*ret_len] = '\0';
	return (char *)out;
}

static int
append_body(const struct job *j, char *envelope, size_t *len)
{
	SCOPED_FD int fd = open(j->body, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	if (fd == -1)
		return PO_EIO;
	if (read(fd, envelope + *len, j->body_len) != (ssize_t)j->body_len)
		return PO_EIO;
	*len += j->body_len;
	return 0;
}

int
envelope_read(const struct job *j, char **ret_text, struct forward *ret)
{
	size_t len = 0;
	int rc;

	if ((*ret_text = decode(j, &len)) == NULL)
		return PO_ENOMEM;
	if (j->body != NULL && (rc = append_body(j, *ret_text, &len)) != 0)
		return rc;
	if ((rc = forward_parse(*ret_text, len, ret)) != 0)
		return rc;
	if (j->is_capped) {
		ret->body = j->input;
		ret->body_len = j->input_len;
	}
	return 0;
}

/* Most calls have none, so only the envelope's first word is decoded. */
static struct forward_terms
read_terms(const struct job *j)
{
	struct codec_decoder d = {};
	uint8_t start[128] = {};
	size_t len = 0;

	if (codec_decode(&d, j->request, MIN(j->request_len, sizeof(start) - 4),
	    start, &len) != 0)
		len = 0;
	start[len] = '\0';
	return forward_read_terms((const char *)start);
}

int
envelope_apply_terms(const struct provider *p, struct job *j)
{
	if (j->request == NULL || j->is_capped)
		return 0;

	const struct forward_terms terms = read_terms(j);

	j->stored_tokens = terms.stored_tokens;
	if (terms.max_output == 0)
		return 0;

	SCOPED_TEXT char *text = NULL;
	SCOPED_BUF struct buf body = {};
	struct forward f;
	int rc = envelope_read(j, &text, &f);

	if (rc != 0)
		return rc;
	rc = output_cap_apply(p, &(struct output_cap){ terms.max_output,
	    j->model, f.url }, (struct slice){ f.body, f.body_len }, &body);
	if (rc != 1)
		return rc;
	mem_free(j->input);
	j->input = buf_steal(&body, &j->input_len);
	j->is_capped = true;
	return j->input != NULL ? 0 : PO_ENOMEM;
}

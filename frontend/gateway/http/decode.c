/*
 * decode.c - undoes the Content-Encoding of a request, from file to file.
 */
#include <strings.h>
#include <unistd.h>

#include <zlib.h>
#include <zstd.h>

#include "common/err.h"
#include "common/mem.h"
#include "frontend/gateway/http/spool.h"

enum {
	PIECE = 128 << 10,
	GZIP_OR_ZLIB = MAX_WBITS + 32,
	ZSTD_WINDOW_LOG = 25	/* HTTP allows 8 MB (RFC 9659); this is 32 */
};

struct decoder {
	ZSTD_DCtx	*zstd;		/* NULL: zlib */
	z_stream	 zlib;
	bool		 is_at_end;	/* of a frame; another may follow */
	uint8_t		 in[PIECE], out[PIECE];
};

bool
decode_knows(const char *encoding)
{
	return strcasecmp(encoding, "gzip") == 0 ||
	    strcasecmp(encoding, "x-gzip") == 0 ||
	    strcasecmp(encoding, "deflate") == 0 ||
	    strcasecmp(encoding, "zstd") == 0;
}

/* Takes from in and fills out.  False: the data is corrupt. */
static bool
step(struct decoder *d, ZSTD_inBuffer *in, ZSTD_outBuffer *out)
{
	size_t	 left;
	int	 rc;

	if (d->zstd != NULL) {
		left = ZSTD_decompressStream(d->zstd, out, in);
		d->is_at_end = left == 0;
		return !ZSTD_isError(left);
	}
	if (d->is_at_end && inflateReset(&d->zlib) != Z_OK)
		return false;
	d->zlib.next_in = d->in + in->pos;
	d->zlib.avail_in = (uInt)(in->size - in->pos);
	d->zlib.next_out = d->out;
	d->zlib.avail_out = PIECE;
	rc = inflate(&d->zlib, Z_NO_FLUSH);
	in->pos = in->size - d->zlib.avail_in;
	out->pos = PIECE - d->zlib.avail_out;
	d->is_at_end = rc == Z_STREAM_END;
	return rc == Z_OK || rc == Z_STREAM_END || rc == Z_BUF_ERROR;
}

static int
run(struct decoder *d, const struct spool *from, struct spool *to, size_t max)
{
	ZSTD_inBuffer	 in;
	ZSTD_outBuffer	 out;
	ssize_t		 n;

	for (size_t at = 0; at < from->len; at += (size_t)n) {
		if ((n = pread(from->fd, d->in, PIECE, (off_t)at)) <= 0)
			return PO_EIO;
		in = (ZSTD_inBuffer){ d->in, (size_t)n, 0 };
		do {
			out = (ZSTD_outBuffer){ d->out, PIECE, 0 };
			if (!step(d, &in, &out))
				return PO_EINVAL;
			if (to->len + out.pos > max)
				return PO_ERANGE;
			if (spool_put(to, d->out, out.pos) != 0)
				return PO_EIO;
		} while (in.pos < in.size ||
		    (out.pos == PIECE && !d->is_at_end));
	}
	return d->is_at_end ? 0 : PO_EINVAL;
}

int
decode_spool(struct spool **sp, const char *encoding, const char *dir,
    size_t max)
{
	struct decoder	*d = mem_alloc(sizeof(*d));
	struct spool	*to = spool_new(dir);
	int		 rc = PO_ENOMEM;

	if (d != NULL && to != NULL && strcasecmp(encoding, "zstd") == 0) {
		if ((d->zstd = ZSTD_createDCtx()) != NULL &&
		    !ZSTD_isError(ZSTD_DCtx_setParameter(d->zstd,
		    ZSTD_d_windowLogMax, ZSTD_WINDOW_LOG)))
			rc = run(d, *sp, to, max);
		(void)ZSTD_freeDCtx(d->zstd);
	} else if (d != NULL && to != NULL &&
	    inflateInit2(&d->zlib, GZIP_OR_ZLIB) == Z_OK) {
		rc = run(d, *sp, to, max);
		(void)inflateEnd(&d->zlib);
	}
	mem_free(d);
	if (rc != 0) {
		spool_free(&to);
		return rc;
	}
	spool_free(sp);
	*sp = to;
	return 0;
}

/*
 * attachments.c - writes a task's attachments into its work directory, and puts
 * their paths into its input.
 *
 * A file is named attachment-N.EXT, so that no customer's text reaches a
 * command line.
 */
#include "worker/exec/exec.h"

#include <sys/param.h>

#include <ctype.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/codec.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/statedir/locate.h"
#include "common/text.h"
#include "provider/json.h"
#include "transfer/artifact.h"

enum { EXTENSION_MAX = 12, HEX_PIECE = 8192, INPUT_MAX = 1 << 30 };

static int
write_hex(struct jtext hex, int to)
{
	struct codec_decoder decoder = { .is_hex = true };

	for (size_t at = 1; at + 1 < hex.len; at += HEX_PIECE) {
		uint8_t bytes[HEX_PIECE];
		size_t used = 0;
		int rc = codec_decode(&decoder, hex.at + at,
		    MIN(hex.len - 1 - at, HEX_PIECE), bytes, &used);

		if (rc != 0)
			return rc;
		if ((rc = fd_write_all(to, bytes, used)) != 0)
			return rc;
	}
	return 0;
}

/* A small attachment has come with the claim, and a large one is spooled. */
static int
write_bytes(struct exec *x, struct jtext file, int to)
{
	if (x->job.body == NULL)
		return write_hex(jtext_child(file, "hex"), to);

	SCOPED_FD int spool = open(x->job.body,
	    O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

	if (spool == -1)
		return PO_EIO;
	return fd_copy(spool, json_count(jtext_child(file, "spooled_at")),
	    json_count(jtext_child(file, "bytes")), to, loop_beat_due, x->w);
}

/* PO_EINVAL: the bytes do not have the attachment's digest. */
static int
create_file(struct exec *x, struct jtext file, const char *path)
{
	SCOPED_FD int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC,
	    0640);
	char sum[SHA256_TEXT];

	if (fd == -1)
		return PO_EIO;

	int rc = write_bytes(x, file, fd);

	if (rc != 0)
		return rc;
	if ((rc = sha256_file(fd, loop_beat_due, x->w, sum)) != 0)
		return rc;
	return jtext_is(jtext_child(file, "sha256"), sum) ? 0 : PO_EINVAL;
}

static bool
is_extension(const char *text)
{
	size_t	len = 0;

	while (isalnum((unsigned char)text[len]))
		len++;
	return text[len] == '\0' && len > 0 && len <= EXTENSION_MAX;
}

/*
 * Browsers upload media under names such as "blob", so there the type decides.
 * For subtitles, fonts and the like, the name is usually more exact.
 */
static const char *
extension_of(const char *id, const char *type)
{
	const char	*known = artifact_extension(type);
	const char	*dot = strrchr(id, '.'), *slash = strchr(type, '/');
	const bool	 is_known = strcmp(known, "bin") != 0;

	if (is_known && (strncmp(type, "image/", 6) == 0 ||
	    strncmp(type, "audio/", 6) == 0 || strncmp(type, "video/", 6) == 0))
		return known;
	if (dot != NULL && is_extension(dot + 1))
		return dot + 1;
	if (is_known || slash == NULL)
		return known;
	if (strncmp(slash, "/x-", 3) == 0)
		slash += 2;
	return is_extension(slash + 1) ? slash + 1 : known;
}

/* Appends the path of attachment n, which is written at its first use. */
static int
put_path(struct exec *x, struct jtext file, unsigned int n, struct buf *out)
{
	SCOPED_TEXT char *id = NULL;
	SCOPED_TEXT char *type = NULL;

	if (jtext_dup_text(jtext_child(file, "path"), &id) != 0 ||
	    jtext_dup_text(jtext_child(file, "type"), &type) != 0)
		return PO_ENOMEM;

	SCOPED_TEXT char *path = mem_printf("%s/attachment-%u.%s", x->work, n,
	    extension_of(id, type));

	if (path == NULL)
		return PO_ENOMEM;
	if (access(path, F_OK) == -1) {
		int rc = create_file(x, file, path);

		if (rc != 0)
			return rc;
		if ((rc = exec_list_input(x, type, path)) != 0)
			return rc;
	}
	return text_put_json(out, path, strlen(path));
}

/*
 * Appends a string of the input, or the path that it stands for.  In a text
 * that only looks like a mark, payonce.worker_input() has escaped a letter.
 */
static int
put_string(struct exec *x, struct jtext files, struct jtext s, struct buf *out)
{
	const size_t		skip = strlen(ARTIFACT_MARK);
	struct jtext_iter	it;
	struct jtext		file;

	if (strncmp(s.at + 1, ARTIFACT_MARK, skip) != 0)
		return buf_put(out, s.at, s.len);
	jtext_iter_init(&it, files);
	for (unsigned int n = 1; jtext_iter_next(&it, NULL, &file); n++) {
		const struct jtext	id = jtext_child(file, "path");

		if (id.len == s.len - skip &&
		    memcmp(id.at + 1, s.at + 1 + skip, id.len - 1) == 0)
			return put_path(x, file, n, out);
	}
	return buf_put(out, s.at, s.len);
}

static int
fill_input(struct exec *x, struct jtext files)
{
	SCOPED_BUF struct buf out = { .max = INPUT_MAX };
	const char *done = x->job.input;
	struct jtext s;

	for (const char *at = done; jtext_next_string(&at, &s); done = at) {
		if (buf_put(&out, done, (size_t)(s.at - done)) != 0)
			return PO_ENOMEM;

		const int rc = put_string(x, files, s, &out);

		if (rc != 0)
			return rc;
	}
	if (buf_puts(&out, done) != 0)
		return PO_ENOMEM;
	mem_free(x->job.input);
	x->job.input = buf_steal(&out, &x->job.input_len);
	return 0;
}

int
exec_take_attachments(struct exec *x, struct jtext parents, struct jtext last)
{
	int	len = (int)(last.at - parents.at);

	/* The program sees only real parents. */
	if (parents.at[len - 1] == ',')
		len--;
	mem_free(x->job.parents);
	x->job.parents = mem_printf("%.*s]", len, parents.at);
	if (x->job.parents == NULL)
		return PO_ENOMEM;
	x->job.parents_len = (size_t)len + 1;
	if (x->job.input == NULL)
		return 0;
	return fill_input(x, json_at(last, "result/artifacts"));
}

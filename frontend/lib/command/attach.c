/*
 * attach.c - reads the files that an input names and stores them by checksum.
 */
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/sha256.h"
#include "frontend/lib/command/attach.h"
#include "frontend/lib/db/execute.h"
#include "transfer/artifact.h"
#include "transfer/store.h"

enum { ATTACH_MAX = 100 << 20, JOB_MAX = 128 << 20, PART_BYTES = 1 << 20 };

struct attachment {
	char			*path;
	char			 name[3 * NAME_MAX + 1];
	char			 sha256[SHA256_TEXT];
	size_t			 len;
	struct attachment	*next;
};

static int
refuse(struct attachments *a, const char *name, const char *why)
{
	(void)snprintf(a->error, sizeof(a->error), "%.300s: %s", name, why);
	return PO_EINVAL;
}

int
attach_init(const struct cli *cli, struct attachments *a, const char *source,
    const char *extra)
{
	const bool is_pipe = source == NULL ||
	    strcmp(source, "/dev/stdin") == 0 ||
	    strncmp(source, "/dev/fd/", 8) == 0;
	char copy[PATH_MAX];

	memset(a, 0, sizeof(*a));
	(void)strlcpy(copy, text_if(!is_pipe, source), sizeof(copy));
	if (realpath(dirname(copy), a->roots[0]) == NULL)
		a->roots[0][0] = '\0';
	if (extra != NULL && realpath(extra, a->roots[1]) == NULL)
		return cli_usage(cli, "--files %s: %s", extra, strerror(errno));
	return 0;
}

bool
attach_is_media_path(const char *text)
{
	const char	*dot = strrchr(text, '.');
	char		 word[16];

	if (dot == NULL || strpbrk(text, ":\n") != NULL || strlen(dot) > 5)
		return false;
	(void)snprintf(word, sizeof(word), "%s ", dot);
	return strcasestr(".png .jpg .jpeg .webp .gif .avif .heic .bmp .tif "
	    ".tiff .svg .mp4 .mov .webm .mp3 .wav .m4a .ogg .flac .aac .pdf "
	    ".glb .zip ", word) != NULL;
}

static bool
is_under(const char *path, const char *root)
{
	size_t	 n = strlen(root);

	return n == 1 || (n > 1 && strncmp(path, root, n) == 0 &&
	    path[n] == '/');
}

static int
locate(struct attachments *a, const char *name, char ret[PATH_MAX])
{
	char joined[3 * PATH_MAX];
	struct stat st;
	bool is_found = false;

	errno = ENOENT;
	for (int i = 0; i < 2 && !is_found; i++) {
		(void)snprintf(joined, sizeof(joined), "%s/%s",
		    text_if(name[0] != '/', a->roots[i]), name);
		for (char *p = joined; (p = strchr(p, '\\')) != NULL; p++)
			*p = '/';
		is_found = a->roots[i][0] != '\0' &&
		    realpath(joined, ret) != NULL;
	}
	if (!is_found || stat(ret, &st) != 0)
		return refuse(a, name, strerror(errno));
	if (!is_under(ret, a->roots[0]) && !is_under(ret, a->roots[1]))
		return refuse(a, name, "it is outside the input's directory; "
		    "allow its directory with --files DIR");
	if (!S_ISREG(st.st_mode) || st.st_size == 0 || st.st_size > ATTACH_MAX)
		return refuse(a, name, "an attachment must be a regular file "
		    "of 1 byte to 100 MB");
	return 0;
}

static int
compare_paths(const void *a, const void *b)
{
	const struct attachment *x = a, *y = b;
	const int order = strcmp(x->path, y->path);

	if (order != 0)
		return order;
	return strcmp(x->name, y->name);
}

/* The name as the user wrote it, escaped as browsers do it in a form. */
static void
set_name(struct attachment *f, const char *written)
{
	size_t	 n = 0;

	for (const char *p = written; *p != '\0'; p++)
		if (*p == '/' || *p == '\\')
			n = 0;
		else if (n + 4 <= sizeof(f->name))
			n += codec_percent(*p, CODEC_FILE_NAME, f->name + n);
	f->name[n] = '\0';
}

static int
measure(struct attachment *f)
{
	SCOPED_FD int fd = open(f->path, O_RDONLY | O_CLOEXEC);
	struct stat st;

	if (fd == -1 || fstat(fd, &st) != 0)
		return PO_EIO;
	f->len = (size_t)st.st_size;
	return sha256_file(fd, NULL, NULL, f->sha256);
}

/* Each file is read once, however many rows name it. */
static const struct attachment *
find_or_add(struct attachments *a, char *path, const char *written)
{
	struct attachment key = { .path = path };

	set_name(&key, written);

	struct attachment **found = tfind(&key, &a->by_path, compare_paths);
	if (found != NULL)
		return *found;

	const int rc = measure(&key);
	if (rc != 0) {
		(void)refuse(a, path, po_strerrno(rc));
		return NULL;
	}

	struct attachment *f = mem_alloc(sizeof(*f) + strlen(path) + 1);
	*f = key;
	f->path = memcpy(f + 1, path, strlen(path));
	f->next = a->list;
	if (tsearch(f, &a->by_path, compare_paths) == NULL) {
		mem_free(f);
		(void)refuse(a, path, po_strerrno(PO_ENOMEM));
		return NULL;
	}
	a->count++;
	a->list = f;
	return f;
}

static int
put_reference(struct attachments *a, struct jtext object, struct buf *out)
{
	struct jtext as = jtext_child(object, "as");

	if (as.at == NULL)
		as = (struct jtext){ "\"auto\"", 6 };
	if (!jtext_is(as, "auto") && !jtext_is(as, "file") &&
	    !jtext_is(as, "base64") && !jtext_is(as, "upload"))
		return refuse(a, "as", "expected auto, file, base64 or upload");

	SCOPED_TEXT char *name = NULL;
	const int rc = jtext_dup_text(jtext_child(object, "$file"), &name);
	if (rc != 0)
		return rc;

	char path[PATH_MAX];
	if (locate(a, name, path) != 0)
		return PO_EINVAL;

	const struct attachment *f = find_or_add(a, path, name);
	if (f == NULL)
		return PO_EINVAL;
	if ((a->input_bytes += f->len) > ATTACH_MAX)
		return refuse(a, path, "the task's attachments exceed 100 MB");
	return buf_printf(out, "{\"from\":\"attachment:%s/%s\",\"as\":%.*s}",
	    f->sha256, f->name, (int)as.len, as.at);
}

/* A provider cannot fetch a local path, and may charge for trying. */
static int
check_not_local(struct attachments *a, struct jtext key, struct jtext value)
{
	const bool is_address = jtext_is(key, "from") ||
	    memmem(key.at, key.len, "url", 3) != NULL;
	if (!is_address || value.len >= PATH_MAX)
		return 0;

	SCOPED_TEXT char *text = NULL;
	const int rc = jtext_dup_text(value, &text);
	if (rc != 0)
		return rc;
	if (!attach_is_media_path(text) || text[0] == '/')
		return 0;

	char path[PATH_MAX];
	if (text[0] != '@' && locate(a, text, path) != 0)
		return 0;
	(void)refuse(a, text, "this is a local file; attach it with "
	    "{\"$file\": \"PATH\"}");
	return PO_EPERM;
}

static int
rewrite(struct attachments *a, struct jtext v, struct buf *out)
{
	const bool is_object = jtext_type(v) == JTEXT_OBJECT;
	const char *done = v.at;
	struct jtext_iter it;
	struct jtext key, value;

	if (!is_object && jtext_type(v) != JTEXT_ARRAY)
		return buf_put(out, v.at, v.len);
	if (is_object && jtext_child(v, "$file").at != NULL)
		return put_reference(a, v, out);
	jtext_iter_init(&it, v);
	while (jtext_iter_next(&it, &key, &value)) {
		if (is_object && jtext_is(key, "input"))
			a->input_bytes = 0;	/* the next step of a job */

		int rc = buf_put(out, done, (size_t)(value.at - done));
		if (rc != 0)
			return rc;
		if (is_object && (rc = check_not_local(a, key, value)) != 0)
			return rc;
		if ((rc = rewrite(a, value, out)) != 0)
			return rc;
		done = value.at + value.len;
	}
	return buf_put(out, done, (size_t)(v.at + v.len - done));
}

int
attach_rewrite(struct attachments *a, struct jtext v, struct buf *out)
{
	a->input_bytes = 0;

	const int rc = rewrite(a, v, out);
	if (rc == PO_ENOMEM)
		return refuse(a, "the input", "it exceeds 16 MB, or memory ran "
		    "out");
	return rc;
}

/* Returns 1, 0 if another command has stored the file, or -1 after an error. */
static int
store_part(struct cli *cli, const struct attachment *f, const char *type,
    size_t at, const char *part, size_t len)
{
	char size[24], offset[24];

	(void)snprintf(size, sizeof(size), "%zu", f->len);
	(void)snprintf(offset, sizeof(offset), "%zu", at);

	SCOPED_ROWS PGresult *res = PQexecParams(cli->db,
	    "SELECT payonce.attach_part($1, $2, $3, $4, $5, $6)", 6, NULL,
	    (const char *[]){ f->sha256, type, f->name, size, offset, part },
	    (int [6]){ [5] = (int)len }, (int [6]){ [5] = 1 }, 0);
	if (PQresultStatus(res) != PGRES_TUPLES_OK) {
		db_explain(cli, res);
		return -1;
	}
	return *PQgetvalue(res, 0, 0) == 't';
}

/* After false, the caller must not commit. */
static bool
store_parts(struct cli *cli, const struct attachment *f,
    struct evp_md_ctx_st **sum)
{
	SCOPED_TEXT char *part = mem_alloc(PART_BYTES);
	SCOPED_FD int fd = open(f->path, O_RDONLY | O_CLOEXEC);
	const char *type = NULL;
	char digest[SHA256_TEXT];
	size_t at = 0;

	for (ssize_t n; fd != -1 && (n = read(fd, part, PART_BYTES)) > 0;) {
		const size_t len = (size_t)n;

		at += len;
		if (at > f->len)
			break;
		if (type == NULL)
			type = artifact_type_of_file(f->name, (uint8_t *)part,
			    len);
		sha256_add(*sum, part, len);

		const int rc = store_part(cli, f, type, at - len, part, len);
		if (rc != 1)
			return rc == 0;
	}
	if (at == f->len && sha256_end(sum, digest) == 0 &&
	    strcmp(digest, f->sha256) == 0)
		return true;
	cli_fail(cli, "run the command again", "%s changed after it was "
	    "checked", f->path);
	return false;
}

/* In one transaction, which may be the caller's; false: roll it back. */
static bool
store(struct cli *cli, const struct attachment *f)
{
	const bool is_own = PQtransactionStatus(cli->db) == PQTRANS_IDLE;
	SCOPED(sha256_free) struct evp_md_ctx_st *sum = NULL;

	if (sha256_new(&sum) != 0) {
		cli_fail(cli, NULL, "out of memory");
		return false;
	}
	if (is_own && db_execute(cli, "BEGIN", 0, NULL) != 0)
		return false;
	if (!store_parts(cli, f, &sum))
		return false;
	return !is_own || db_execute(cli, "COMMIT", 0, NULL) == 0;
}

int
attach_store(struct cli *cli, struct attachments *a)
{
	for (const struct attachment *f = a->list; f != NULL; f = f->next) {
		if (db_count(cli, "SELECT FROM payonce.attachment WHERE id = "
		    "'attachment:' || $1 || '/' || $2", 2,
		    (const char *[]){ f->sha256, f->name }) == 1)
			continue;
		if (!store(cli, f)) {
			PQclear(PQexec(cli->db, "ROLLBACK"));
			return EXIT_CODE_FAILED;
		}
	}
	return 0;
}

void
attach_done(struct attachments *a)
{
	tdestroy(a->by_path, mem_free);
	a->by_path = a->list = NULL;
}

int
attach_all(struct cli *cli, char **json, const char *source, const char *extra)
{
	SCOPED(attach_done) struct attachments a = {};
	const int rc = attach_init(cli, &a, source, extra);
	if (rc != 0)
		return rc;

	SCOPED_BUF struct buf clean = { .max = JOB_MAX };
	const int err = jtext_clean(*json, strlen(*json), &clean);
	if (err == PO_ENOMEM) {
		cli_fail(cli, NULL, "out of memory");
		return EXIT_CODE_FAILED;
	}
	/* The database explains any other reason why that fails. */
	if (err != 0)
		return 0;

	SCOPED_BUF struct buf out = { .max = JOB_MAX };
	if (attach_rewrite(&a, jtext_of(&clean), &out) != 0) {
		cli_fail(cli, NULL, "%s", a.error);
		return EXIT_CODE_FAILED;
	}
	if (a.count == 0)
		return 0;
	if (attach_store(cli, &a) != 0)
		return EXIT_CODE_FAILED;
	mem_free(*json);
	*json = buf_steal(&out, NULL);
	return 0;
}

const char *
attach_type(struct attachments *a, const char *name)
{
	char path[PATH_MAX];
	if (locate(a, name, path) != 0)
		return NULL;

	SCOPED_FILE FILE *file = fopen(path, "re");
	if (file == NULL) {
		(void)refuse(a, name, strerror(errno));
		return NULL;
	}

	uint8_t head[512];
	const size_t len = fread(head, 1, sizeof(head), file);
	return artifact_type_of_file(name, head, len);
}

/*
 * result_files.c - puts the bytes of a result's files back into its response.
 *
 * The row has references in their place (ARTIFACT_MARK).  result.h says which
 * strings are such references; all others are the provider's text.
 */
#include "frontend/gateway/response/result_files.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/codec.h"
#include "common/fdutil.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/server/service.h"
#include "provider/links.h"

#define PIECE		(3u << 14)	/* a multiple of 3: base64 has no end */

enum { TEXT_MAX = 64 << 20 };

bool
answer_is_old(const PGresult *res, int row, const struct provider *p)
{
	const int64_t	 life_ms = provider_fetch_within_ms(p);

	return life_ms > 0 && db_i64(res, row, "age_s", 0) * 1000 > life_ms / 2;
}

/* A file as base64 or hex; false: it is not here, or cannot be read. */
static bool
put_file(struct evbuffer *out, const char *files, const char *path, bool is_hex)
{
	static const char digits[] = "0123456789abcdef";
	struct stat st;
	SCOPED_TEXT char *bytes = mem_alloc(PIECE);
	SCOPED_TEXT char *text = mem_alloc(PIECE * 2 + 1);
	SCOPED_FD int fd = service_open_file(files, path, &st);
	uint8_t *piece = (uint8_t *)bytes;
	ssize_t n = -1;
	size_t len = 0, i;

	while (fd != -1 && piece != NULL && text != NULL) {
		n = read(fd, piece + len, PIECE - len);
		if (n == -1 && errno == EINTR)
			continue;
		if (n > 0)
			len += (size_t)n;
		if (n > 0 && len < PIECE)
			continue;	/* whole pieces, but for the last */
		for (i = 0; is_hex && i < 2 * len; i++)
			text[i] = digits[piece[i / 2] >> (i % 2 ? 0 : 4) & 15];
		text[i] = '\0';
		if (!is_hex && len > 0)
			text_base64(piece, len, text);
		if (evbuffer_add(out, text, strlen(text)) == -1)
			n = -1;
		len = 0;
		if (n <= 0)
			break;
	}
	return n == 0;
}

/* The path when a string has the form of a reference, to be freed, or NULL. */
static char *
marked_path(struct jtext string)
{
	const size_t	 mark = strlen(ARTIFACT_MARK);
	char		*text = NULL;

	if (!jtext_starts(string, ARTIFACT_MARK) ||
	    jtext_dup_text(string, &text) != 0)
		return NULL;
	memmove(text, text + mark, strlen(text) - mark + 1);
	return text;
}

static bool
is_here(const char *files, const char *path, struct stat *ret)
{
	const int	 fd = service_open_file(files, path, ret);

	return fd != -1 && close(fd) == 0;
}

/*
 * The file of the whole response if the output refers to it, to be freed, or
 * NULL.  A text that names this file does no harm: the file contains that text.
 */
char *
response_path(const char *json, int64_t task, const char *files)
{
	struct stat st;
	const char *at = json;
	struct jtext string = {};

	while (json != NULL && jtext_next_string(&at, &string)) {
		if (locate_response(string, (uint64_t)task, 0).at == NULL)
			continue;

		SCOPED_TEXT char *path = marked_path(string);

		if (path != NULL &&
		    (string.at == json || is_here(files, path, &st)))
			return scope_take(&path);
	}
	return NULL;
}

/*
 * The artifact that takes the place of a string: the inline file that it refers
 * to, or with is_old the download of that URL.
 */
static struct jtext
artifact_of(struct jtext string, struct jtext artifacts, bool is_old)
{
	SCOPED_TEXT char *path = marked_path(string);
	struct jtext_iter it;
	struct jtext file;

	jtext_iter_init(&it, artifacts);
	while ((path != NULL || is_old) && jtext_iter_next(&it, NULL, &file)) {
		const struct jtext url = jtext_child(file, "url");

		if (jtext_type(jtext_child(file, "path")) != JTEXT_STRING ||
		    jtext_type(jtext_child(file, "type")) != JTEXT_STRING)
			continue;
		if (url.at == NULL && path != NULL &&
		    jtext_is(jtext_child(file, "path"), path))
			return file;
		if (url.at != NULL && is_old && url.len == string.len &&
		    memcmp(url.at, string.at, url.len) == 0)
			return file;
	}
	return (struct jtext){};
}

/* How the provider had sent an inline file: the rule that finds it tells. */
static const char *
encoding_of(const struct provider *p, const char *json, struct jtext string,
    struct poll_verdict *cache)
{
	if (cache->result == NULL) {
		SCOPED_TEXT char *saved = mem_printf("{\"output\":%s}", json);

		if (saved != NULL)
			(void)provider_read_saved(p, NULL, saved, strlen(saved),
			    cache);
	}
	for (size_t i = 0; i < cache->nartifacts; i++)
		if (jtext_is(string, cache->artifacts[i].value))
			return cache->artifacts[i].encoding;
	return "base64";
}

/* encoding NULL: the string is a URL, which stays unless its file is here. */
static bool
put_artifact(struct evbuffer *out, struct jtext string, struct jtext file,
    const char *encoding, const char *files)
{
	const struct jtext type = jtext_child(file, "type");
	SCOPED_TEXT char *path = NULL;
	struct stat st;

	if (jtext_dup_text(jtext_child(file, "path"), &path) != 0)
		return false;
	if (encoding == NULL && is_here(files, path, &st) &&
	    st.st_size <= TEXT_MAX)
		encoding = "url";
	if (encoding == NULL)
		return evbuffer_add(out, string.at, string.len) == 0;
	if (evbuffer_add(out, "\"", 1) != 0)
		return false;
	if (strcmp(encoding, "url") == 0 && evbuffer_add_printf(out,
	    "data:%.*s;base64,", (int)type.len - 2, type.at + 1) <= 0)
		return false;
	if (!put_file(out, files, path, strcmp(encoding, "hex") == 0))
		return false;
	return evbuffer_add(out, "\"", 1) == 0;
}

/*
 * Gemini's SDKs ask the gateway for such a file by its id; see gemini_files.c.
 */
static bool
is_linked(const struct provider *p, struct jtext string)
{
	SCOPED_TEXT char *url = NULL;
	char id[LINK_ID_MAX];

	return jtext_dup_text(string, &url) == 0 && link_is_file(p, url, id);
}

/*
 * The JSON with the bytes of its files; false: one of them is not here.  A URL
 * past half of its lifetime becomes a "data:" URL, unless keeps_urls is set.
 */
bool
put_json(struct evbuffer *out, const char *json, const char *files,
    const PGresult *res, int row, const struct provider *p, bool keeps_urls)
{
	const bool is_old = !keeps_urls && answer_is_old(res, row, p);
	const char *list = db_text(res, row, "files");
	SCOPED(poll_verdict_done) struct poll_verdict cache = {};
	SCOPED_BUF struct buf artifacts = { .max = TEXT_MAX };
	const char *done = json;
	struct jtext string = {};

	if (list != NULL &&
	    jtext_clean_saved(list, strlen(list), &artifacts) != 0)
		return false;
	for (const char *at = json; jtext_next_string(&at, &string);) {
		const struct jtext file = artifact_of(string,
		    jtext_of(&artifacts), is_old);
		const char *encoding = NULL;

		if (file.at == NULL || is_linked(p, string))
			continue;
		if (evbuffer_add(out, done, (size_t)(string.at - done)) != 0)
			return false;
		if (jtext_starts(string, ARTIFACT_MARK))
			encoding = encoding_of(p, json, string, &cache);
		if (!put_artifact(out, string, file, encoding, files))
			return false;
		done = at;
	}
	return evbuffer_add(out, done, strlen(done)) == 0;
}

/* The whole answer is one file: speech, for one. */
bool
put_whole(struct evbuffer *out, const char *path, const char *files)
{
	struct stat	 st;
	int		 fd = service_open_file(files, path, &st);

	return fd != -1 && evbuffer_add_file(out, fd, 0, st.st_size) == 0;
}

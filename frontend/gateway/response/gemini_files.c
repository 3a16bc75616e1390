/*
 * gemini_files.c - serves the files that a result links to at the vendor's API,
 * such as those of Gemini's Files API.
 *
 * Google deletes them after two days, and a rerun may come later.  So a caller
 * gets the task's copy, and Gemini's file counts as processing until there is
 * one.
 */
#include <string.h>
#include <unistd.h>

#include "common/jout.h"
#include "common/jtext.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"
#include "frontend/gateway/http/scoped_evbuffer.h"
#include "frontend/lib/server/service.h"
#include "provider/links.h"
#include "transfer/artifact.h"

enum { LIST_MAX = 8 << 20, POLL_MS = 250 };

static void
open_list(const PGresult *res, int row, struct buf *list, struct jtext_iter *it)
{
	const char *files = db_text(res, row, "files");

	buf_init(list, LIST_MAX);
	if (files != NULL && jtext_clean_saved(files, strlen(files), list) != 0)
		buf_reset(list);
	jtext_iter_init(it, jtext_of(list));
}

static bool
id_of(const struct call *c, struct jtext file, char ret[LINK_ID_MAX])
{
	const struct jtext string = jtext_child(file, "url");
	SCOPED_TEXT char *url = NULL;

	return jtext_type(string) == JTEXT_STRING &&
	    jtext_dup_text(string, &url) == 0 &&
	    link_is_file(c->route.provider, url, ret);
}

void
gemini_files_own(struct call *c, const PGresult *res, int row)
{
	SCOPED_BUF struct buf list = {};
	struct jtext_iter it;
	struct jtext file;
	char id[LINK_ID_MAX];

	open_list(res, row, &list, &it);
	while (jtext_iter_next(&it, NULL, &file))
		if (id_of(c, file, id))
			replay_own_file(c, id);
}

/* Whether the request names this file's URL. */
static bool
is_at_url(const struct call *c, struct jtext file)
{
	const struct jtext string = jtext_child(file, "url");
	const char *wanted = c->route.bare + c->route.url.base_len;
	SCOPED_TEXT char *url = NULL;

	if (jtext_type(string) != JTEXT_STRING ||
	    jtext_dup_text(string, &url) != 0)
		return false;

	const char *path = provider_path(c->route.provider,
	    url + url_origin_len(url));

	return path != NULL && strcmp(path, wanted) == 0;
}

/* Such a request means the job's first file, whichever host has had it. */
static bool
asks_for_content(const struct call *c)
{
	const struct served_url *url = &c->route.url;

	if (url->id == NULL || provider_is_sync(c->route.provider) ||
	    !provider_saves_urls(c->route.provider))
		return false;
	return strcmp(url->id + url->id_len, "/content") == 0 ||
	    strcmp(url->id + url->id_len, "/content?index=0") == 0;
}

/* wanted is the id of a file of Gemini's, or NULL for the request's URL. */
static bool
is_wanted(const struct call *c, struct jtext file, const char *wanted)
{
	char id[LINK_ID_MAX];

	if (wanted == NULL)
		return asks_for_content(c) || is_at_url(c, file);
	return id_of(c, file, id) && strcmp(id, wanted) == 0;
}

/* The path of the task's copy, or NULL; the caller frees. */
static char *
find_copy(const struct call *c, const PGresult *res, const char *wanted)
{
	SCOPED_BUF struct buf list = {};
	struct jtext_iter it;
	struct jtext file;
	char *path = NULL;

	open_list(res, 0, &list, &it);
	while (path == NULL && jtext_iter_next(&it, NULL, &file))
		if (is_wanted(c, file, wanted) &&
		    jtext_type(jtext_child(file, "path")) == JTEXT_STRING)
			(void)jtext_dup_text(jtext_child(file, "path"), &path);
	return path;
}

/* type is NULL while the task has no copy. */
static bool
send_state(struct call *c, const char *id, const char *type, off_t size)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();
	SCOPED_TEXT char *name = mem_printf("files/%s", id);
	SCOPED_TEXT char *url = link_file_url(c->route.provider, id, "");
	SCOPED_TEXT char *download = link_file_url(c->route.provider, id,
	    LINK_DOWNLOAD);
	SCOPED_BUF struct buf json = { .max = LIST_MAX };
	char bytes[ID_TEXT];

	if (out == NULL || name == NULL || url == NULL || download == NULL)
		return false;
	jout_object(&json, NULL);
	jout_string(&json, "name", name);
	jout_string(&json, "uri", url);
	jout_string(&json, "downloadUri", download);
	jout_string(&json, "source", "GENERATED");
	if (type == NULL) {
		jout_string(&json, "state", "PROCESSING");
	} else {
		(void)snprintf(bytes, sizeof(bytes), "%lld", (long long)size);
		jout_string(&json, "state", "ACTIVE");
		jout_string(&json, "mimeType", type);
		jout_string(&json, "sizeBytes", bytes);
	}
	jout_end_object(&json);
	if (buf_status(&json) != 0 ||
	    evbuffer_add(out, buf_head(&json), buf_left(&json)) != 0)
		return false;
	caller_send_body(&c->caller, "application/json", out);
	return true;
}

/* Takes fd. */
static bool
send_bytes(struct call *c, int fd, const char *type, off_t size)
{
	SCOPED_EVBUFFER struct evbuffer *out = evbuffer_new();

	if (out == NULL || evbuffer_add_file(out, fd, 0, size) != 0) {
		(void)close(fd);
		return false;
	}
	caller_send_body(&c->caller, type, out);
	return true;
}

/* An id of digits alone would be taken for a task's number. */
static bool
is_gemini_file(const struct call *c, char ret[LINK_ID_MAX])
{
	return link_is_requested(c->route.provider, c->route.bare +
	    c->route.url.base_len, ret) &&
	    ret[strspn(ret, "0123456789")] != '\0';
}

bool
gemini_files_serve(struct call *c, const PGresult *res)
{
	struct stat		 st;
	char			 id[LINK_ID_MAX], *path;
	const char		*type;
	bool			 wants_bytes;
	int			 fd;

	if (db_text(res, 0, "task_id") == NULL ||
	    c->route.url.what != SERVED_FREE || c->route.bare == NULL ||
	    evhttp_request_get_command(c->caller.request) != EVHTTP_REQ_GET)
		return false;

	const bool is_gemini = is_gemini_file(c, id);

	wants_bytes = !is_gemini || strstr(c->route.bare, ":download") != NULL;
	if (is_gemini && !db_bool(res, 0, "is_over")) {
		if (!wants_bytes)
			return send_state(c, id, NULL, 0);
		c->arrived_at = mono_now();	/* the database did respond */
		c->due_at = mono_add_ms(c->arrived_at, POLL_MS);
		return true;
	}
	if ((path = find_copy(c, res, is_gemini ? id : NULL)) == NULL)
		return false;
	fd = service_open_file(c->gateway->files, path, &st);
	type = artifact_type_of(path);
	mem_free(path);
	if (fd == -1)
		return strstr(db_text(res, 0, "files"), "\"store_url\":") !=
		    NULL && call_fetch(c, c->task);
	if (wants_bytes)
		return send_bytes(c, fd, type, st.st_size);
	(void)close(fd);
	return send_state(c, id, type, st.st_size);
}

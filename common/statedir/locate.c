/*
 * locate.c - see locate.h.
 */
#include "common/jout.h"
#include "common/scope.h"
#include "common/statedir/locate.h"

#include <ctype.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/text.h"

#define DIGITS	"0123456789"
#define JSON_MAX	(1u << 30)

/* What follows the first "/artifacts/" that has a task's directory, or NULL. */
static const char *
find_task_dir(const char *at, const char *end)
{
	static const char	 dir[] = "/artifacts/";
	size_t			 len;

	while ((at = memmem(at, (size_t)(end - at), dir, strlen(dir))) !=
	    NULL) {
		at += strlen(dir) - 1;
		len = strspn(at + 1, DIGITS ".");
		if (len > 2 && at[1 + len] == '/' &&
		    memchr(at + 1, '.', len) != NULL)
			return at + 1;
	}
	return NULL;
}

const char *
locate_artifact(const char *path)
{
	if (path != NULL)
		path = find_task_dir(path, path + strlen(path));
	if (path == NULL || strstr(path, "/../") != NULL)
		return NULL;
	return path;
}

/* The state directory's own path may have a part like "/artifacts/1.0/". */
static const char *
name_below(const char *artifacts_dir, const char *path)
{
	const size_t	 len = strlen(artifacts_dir);

	if (path != NULL && strncmp(path, artifacts_dir, len) == 0 &&
	    path[len] == '/' && len >= strlen("/artifacts"))
		path += len - strlen("/artifacts");
	return locate_artifact(path);
}

const char *
locate_name(const char *state_dir, const char *path)
{
	char	 dir[PATH_MAX];

	(void)snprintf(dir, sizeof(dir), "%s/artifacts", state_dir);
	return name_below(dir, path);
}

char *
locate_below(const char *artifacts_dir, const char *path)
{
	const char	*name = name_below(artifacts_dir, path);

	if (name == NULL)
		return mem_strdup(path);
	return mem_printf("%s/%s", artifacts_dir, name);
}

char *
locate_here(const char *state_dir, const char *path)
{
	char	 dir[PATH_MAX];

	(void)snprintf(dir, sizeof(dir), "%s/artifacts", state_dir);
	return locate_below(dir, path);
}

char *
locate_existing(const char *state_dir, const char *path)
{
	SCOPED_TEXT char *here = locate_here(state_dir, path);

	if (here == NULL || strcmp(here, path) == 0 || access(here, F_OK) == 0)
		return scope_take(&here);
	return mem_strdup(path);
}

/* from and to are JSON strings without their opening quotes. */
static void
put_replaced(const char *json, const char *from, const char *to,
    struct buf *out)
{
	const size_t len = strlen(from);
	const char *done = json;
	struct jtext s;

	for (const char *at = json; jtext_next_string(&at, &s);) {
		const char *path = s.at + 1;

		/* A text that only looks like a mark begins with an escape. */
		if (strncmp(path, "payonce-", 8) == 0)
			path += strcspn(path, ":\"") + 1;
		if ((size_t)(s.at + s.len - path) != len ||
		    memcmp(path, from, len) != 0)
			continue;
		buf_printf(out, "%.*s%s", (int)(path - done), done, to);
		done = path + len;
	}
	buf_puts(out, done);
}

int
locate_replace(char **json, const char *from, const char *to)
{
	SCOPED_BUF struct buf old = { .max = JSON_MAX };
	SCOPED_BUF struct buf new = { .max = JSON_MAX };
	SCOPED_BUF struct buf out = { .max = JSON_MAX };

	if (strcmp(from, to) == 0)
		return 0;
	jout_string(&old, NULL, from);
	jout_string(&new, NULL, to);
	if (buf_status(&old) != 0 || buf_status(&new) != 0)
		return PO_ENOMEM;
	put_replaced(*json, buf_text(&old) + 1, buf_text(&new) + 1, &out);
	if (buf_status(&out) != 0)
		return PO_ENOMEM;
	mem_free(*json);
	*json = buf_steal(&out, NULL);
	return 0;
}

/* The string has a path after the prefix, or else nothing is done. */
static int
locate_string(const char *state_dir, struct jtext string, const char *prefix,
    char **json)
{
	SCOPED_TEXT char *text = NULL;

	if (!jtext_starts(string, prefix))
		return 0;
	if (jtext_dup_text(string, &text) != 0)
		return PO_ENOMEM;

	const char *path = text + strlen(prefix);
	SCOPED_TEXT char *here = locate_existing(state_dir, path);

	if (here == NULL)
		return PO_ENOMEM;
	return locate_replace(json, path, here);
}

int
locate_result(const char *state_dir, struct jtext result, char **json)
{
	struct jtext_iter	 files;
	struct jtext		 file;
	int			 rc;

	rc = locate_string(state_dir, jtext_child(result, "output"),
	    ARTIFACT_MARK, json);
	jtext_iter_init(&files, jtext_child(result, "artifacts"));
	while (rc == 0 && jtext_iter_next(&files, NULL, &file))
		rc = locate_string(state_dir, jtext_child(file, "path"), "",
		    json);
	return rc;
}

static bool
is_response_name(const char *name, const char *end)
{
	static const char	 stem[] = "answer.";

	if (strncmp(name, stem, strlen(stem)) != 0 ||
	    (name += strlen(stem)) == end)
		return false;
	while (isalnum((unsigned char)*name) || *name == '_')
		name++;
	return name == end;
}

struct jtext
locate_response(struct jtext json, uint64_t task, uint64_t attempt)
{
	static const char	 mark[] = "\"" ARTIFACT_MARK;
	const char		*at, *end = json.at, *name;
	char			 dir[80];
	size_t			 len;

	len = (size_t)snprintf(dir, sizeof(dir), "%llu.",
	    (unsigned long long)task);
	if (attempt > 0)
		len += (size_t)snprintf(dir + len, sizeof(dir) - len, "%llu",
		    (unsigned long long)attempt);
	while ((at = memmem(end, json.len - (size_t)(end - json.at), mark,
	    strlen(mark))) != NULL && (end = strchr(at + 1, '"')) != NULL) {
		if ((name = find_task_dir(at, end)) == NULL ||
		    strncmp(name, dir, len) != 0)
			continue;
		name += len;
		if (attempt == 0)
			name += strspn(name, DIGITS);
		if (name[-1] == '.' || *name != '/')
			continue;
		name++;
		if (is_response_name(name, end))
			return (struct jtext){ name, (size_t)(end - name) };
	}
	return (struct jtext){ 0 };
}

char *
locate_command(void)
{
	/* from a build tree, from sbin, and from libexec */
	static const char *const places[] = { "", "../bin/", "../../bin/" };
	char own[PATH_MAX] = "";

	if (readlink("/proc/self/exe", own, sizeof(own) - 1) <= 0)
		return NULL;

	const char *slash = strrchr(own, '/');

	for (size_t i = 0; slash != NULL && i < countof(places); i++) {
		SCOPED_TEXT char *path = mem_printf("%.*s/%spayonce",
		    (int)(slash - own), own, places[i]);

		if (path != NULL && access(path, X_OK) == 0)
			return scope_take(&path);
	}
	return NULL;
}

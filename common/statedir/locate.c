/*
 * locate.c - see locate.h.
 */
#include "common/statedir/locate.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

#define DIGITS	"0123456789"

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
	return path != NULL && strstr(path, "/../") == NULL ? path : NULL;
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
		if (name[-1] != '.' && *name++ == '/' &&
		    is_response_name(name, end))
			return (struct jtext){ name, (size_t)(end - name) };
	}
	return (struct jtext){ 0 };
}

char *
locate_command(void)
{
	/* from a build tree, from sbin, and from libexec */
	static const char *const places[] = { "", "../bin/", "../../bin/" };
	char	 own[PATH_MAX] = "", *slash, *path;
	size_t	 i;

	if (readlink("/proc/self/exe", own, sizeof(own) - 1) <= 0 ||
	    (slash = strrchr(own, '/')) == NULL)
		return NULL;
	for (i = 0; i < sizeof(places) / sizeof(*places); i++) {
		path = mem_printf("%.*s/%spayonce", (int)(slash - own), own,
		    places[i]);
		if (path != NULL && access(path, X_OK) == 0)
			return path;
		mem_free(path);
	}
	return NULL;
}

/*
 * locate.c - see locate.h.
 */
#include "common/statedir/locate.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

const char *
locate_artifact(const char *path)
{
	size_t	 len;

	while (path != NULL && (path = strstr(path, "/artifacts/")) != NULL) {
		path += strlen("/artifacts");
		len = strspn(path + 1, "0123456789.");
		if (len > 2 && path[1 + len] == '/' &&
		    memchr(path, '.', len) != NULL)
			return strstr(path, "/../") == NULL ? path + 1 : NULL;
	}
	return NULL;
}

struct jtext
locate_response(struct jtext json, uint64_t task, uint64_t attempt)
{
	static const char	 mark[] = "\"" ARTIFACT_MARK;
	const char		*at, *end = json.at, *name;
	char			 dir[80];
	size_t			 len;

	len = (size_t)snprintf(dir, sizeof(dir), "/artifacts/%llu.",
	    (unsigned long long)task);
	if (attempt > 0)
		len += (size_t)snprintf(dir + len, sizeof(dir) - len, "%llu",
		    (unsigned long long)attempt);
	while ((at = memmem(end, json.len - (size_t)(end - json.at), mark,
	    strlen(mark))) != NULL && (end = strchr(at + 1, '"')) != NULL) {
		if ((name = memmem(at, (size_t)(end - at), dir, len)) == NULL)
			continue;
		name += len;
		if (attempt == 0)
			name += strspn(name, "0123456789");
		if (strncmp(name++, "/answer.", 8) == 0 &&
		    name + strcspn(name, "/\\\"") == end)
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

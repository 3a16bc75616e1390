/*
 * links.c - results that a vendor delivers by a link; see links.h.
 */
#include "provider/links.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "provider/json.h"
#include "provider/parts.h"

#define FILES		"files/"
#define ID_LETTERS	"abcdefghijklmnopqrstuvwxyz0123456789-_" \
			"ABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* What follows the API's version in a URL, or NULL. */
static const char *
below_version(const char *url)
{
	struct url_parts parts;

	if (strncmp(url, "http", 4) != 0 || url_split(url, &parts) != 0)
		return NULL;

	const char *version = strstr(parts.rest, "/v1");

	if (version == NULL)
		return NULL;

	const char *slash = strchr(version + 1, '/');

	return slash != NULL ? slash + 1 : NULL;
}

static bool
read_id(const char *name, char ret[LINK_ID_MAX])
{
	size_t	 len;

	if (name == NULL || strncmp(name, FILES, strlen(FILES)) != 0)
		return false;
	name += strlen(FILES);
	len = strspn(name, ID_LETTERS);
	if (len == 0 || len >= LINK_ID_MAX || (name[len] != '\0' &&
	    strcmp(name + len, ":download") != 0 &&
	    strcmp(name + len, LINK_DOWNLOAD) != 0))
		return false;
	(void)snprintf(ret, LINK_ID_MAX, "%.*s", (int)len, name);
	return true;
}

bool
link_file_id(const char *link, char ret[LINK_ID_MAX])
{
	return read_id(link, ret) || read_id(below_version(link), ret);
}

bool
link_is_file(const struct provider *p, const char *url, char ret[LINK_ID_MAX])
{
	const size_t	 len = strlen(p->base);

	return strncmp(url, p->base, len) == 0 && url[len] == '/' &&
	    strstr(url + len, LINK_DOWNLOAD) != NULL &&
	    read_id(url + len + 1, ret);
}

bool
link_is_requested(const struct provider *p, const char *path,
    char ret[LINK_ID_MAX])
{
	const struct artifact_rules	*rules = &p->result_rules.artifacts;
	char				 name[2 * LINK_ID_MAX];
	bool				 is_gemini;

	(void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(path, "?"),
	    path);
	is_gemini = strstr(name, ":download") != NULL;
	for (size_t i = 0; i < rules->count; i++)
		is_gemini |= strcmp(rules->v[i].encoding, "gemini_file") == 0;
	return is_gemini && name[0] == '/' && read_id(name + 1, ret);
}

char *
link_file_url(const struct provider *p, const char *id, const char *suffix)
{
	return mem_printf("%s/" FILES "%s%s", p->base, id, suffix);
}

bool
link_is_processing(const char *json, size_t len)
{
	SCOPED_BUF struct buf clean = { .max = 6 * len + 64 };

	return jtext_clean(json, len, &clean) == 0 &&
	    jtext_is(json_at(jtext_of(&clean), "state"), "PROCESSING");
}

bool
link_is_in_bucket(const char *link)
{
	return strncmp(link, "gs://", 5) == 0 || strncmp(link, "s3://", 5) == 0;
}

bool
link_is_ordered(const char *link, const struct task_context *task)
{
	const char	*at = task->input, *end;
	size_t		 len;

	if (at == NULL || !link_is_in_bucket(link))
		return false;
	len = 5 + strcspn(link + 5, "/");
	end = at + task->input_len;
	while ((at = memmem(at, (size_t)(end - at), link, len)) != NULL) {
		if (at > task->input && at[-1] == '"' && at + len < end &&
		    (at[len] == '/' || at[len] == '"'))
			return true;
		at += len;
	}
	return false;
}

int
links_of_answer(const struct provider *p, const struct answer *a,
    struct poll_verdict *v)
{
	SCOPED_BUF struct buf clean = {};
	struct view view;

	/* Most responses name no file, and need not be parsed once more. */
	if (a->status / 100 != 2 || a->body_len == 0 ||
	    memmem(a->body, a->body_len, "files", 5) == NULL)
		return 0;

	const int rc = view_open(&view, a, &clean);

	if (rc != 0)
		return rc;
	return artifacts_list_links(p, &view, v);
}

/*
 * vendors.c - --real-money without a provider: serves each vendor whose key is
 * in the environment.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/sandbox/sandbox.h"
#include "common/buf.h"
#include "common/conf/conf.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"

/* The first of the vendor's APIs that needs no settings of the user's. */
static const char *
first_api(const struct conf *conf, const char *vendor)
{
	size_t	 at = 0;

	return conf_find_provider(conf, vendor) == NULL ? NULL :
	    example_next_api(conf, vendor, &at);
}

void
vendors_put_environment(struct buf *out)
{
	const char	*key, *url;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if ((key = sdk_variable(s->keys)) == NULL)
			continue;
		url = sdk_variable(s->urls);
		(void)buf_printf(out, "%s\x1f%s\x1f%s\x1e", s->vendor,
		    getenv(key), url != NULL ? getenv(url) : "");
	}
}

void
vendors_clear_environment(void)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		for (size_t i = 0; s->keys[i] != NULL; i++)
			(void)unsetenv(s->keys[i]);
}

/*
 * A key belongs to the base URL beside it, and must not go to the vendor whose
 * variable it only borrows.  The user's settings take precedence.
 */
static int
put_base(const struct sandbox *sb, const struct conf *conf, const char *api,
    const struct sdk *s, const char *url, struct buf *text)
{
	const struct desc_item	*base = desc_find(conf_find_provider(conf,
				    api)->desc, "base");
	size_t			 len = strlen(url);

	if (len == 0 || (base != NULL && base->file != NULL &&
	    strcmp(base->file, sb->conf) == 0))
		return 0;
	while (url[len - 1] == '/')
		len--;
	if (len >= strlen(s->path) && strncmp(url + len - strlen(s->path),
	    s->path, strlen(s->path)) == 0)
		len -= strlen(s->path);
	return buf_printf(text, "provider %s { base = '%.*s%s' }\n", api,
	    (int)len, url, s->path);
}

static bool
is_plain_url(const char *url)
{
	return (strncmp(url, "http://", 7) == 0 ||
	    strncmp(url, "https://", 8) == 0) &&
	    strpbrk(url, "'\\{} \r\n") == NULL;
}

/* Returns why the vendor cannot be served, or NULL. */
static const char *
add_vendor(struct sandbox *sb, const struct conf *conf, const struct sdk *s,
    char *key, const char *url, struct buf *text)
{
	char		**known = &sb->vendors[s - sdks_list()], *identity;
	const char	 *api, *fault;
	size_t		  len = strlen(key), at = 0;

	if ((fault = secret_clean(key, &len)) != NULL)
		return fault;
	if (url[0] != '\0' && !is_plain_url(url))
		return "the base URL beside it is no plain HTTP or HTTPS URL";
	if ((identity = mem_printf("%s %s", key, url)) == NULL)
		return "out of memory";
	if (*known != NULL) {
		fault = strcmp(*known, identity) == 0 ? NULL : "another run "
		    "shares this state with a different key or base URL; wait "
		    "for it to end, or give --state DIR";
		mem_free(identity);
		return fault;
	}
	*known = identity;
	if (fd_replace_file(conf->secrets_dir, s->vendor, key) != 0)
		return strerror(errno);
	while ((api = example_next_api(conf, s->vendor, &at)) != NULL)
		if (put_base(sb, conf, api, s, url, text) != 0 ||
		    real_add_kind(sb, conf, api, text) != 0)
			return "out of memory";
	return NULL;
}

bool
vendors_add(struct sandbox *sb, const struct conf *conf, char *list,
    struct buf *text, struct buf *said)
{
	const struct sdk	*s;
	const char		*fault = NULL, *last = "";
	char			*entry, *name, *key;
	bool			 is_seen[SDKS] = { false };

	while ((entry = strsep(&list, "\x1e")) != NULL && fault == NULL) {
		name = strsep(&entry, "\x1f");
		key = strsep(&entry, "\x1f");
		for (s = sdks_list(); s->vendor != NULL &&
		    strcmp(s->vendor, name) != 0;)
			s++;
		/* Of a vendor's two keys, the first counts. */
		if (entry == NULL || s->vendor == NULL ||
		    is_seen[s - sdks_list()] || first_api(conf, name) == NULL)
			continue;
		is_seen[s - sdks_list()] = true;
		last = s->vendor;
		if ((fault = add_vendor(sb, conf, s, key, entry, text)) == NULL)
			(void)buf_printf(said, "%s%s", buf_left(said) > 0 ?
			    " " : "", s->vendor);
	}
	if (fault == NULL && buf_left(said) > 0)
		return true;
	buf_reset(said);
	if (fault != NULL)
		(void)buf_printf(said, "the key for %s: %s", last, fault);
	else
		(void)buf_puts(said, VENDORS_NONE);
	return false;
}

void
vendors_done(struct sandbox *sb)
{
	char	 path[PATH_MAX];

	for (size_t i = 0; i < SDKS; i++) {
		if (sb->vendors[i] == NULL)
			continue;
		(void)snprintf(path, sizeof(path), "%s/secrets/%s", sb->dir,
		    sdks_list()[i].vendor);
		(void)unlink(path);
		mem_free_secret(sb->vendors[i], strlen(sb->vendors[i]));
	}
}

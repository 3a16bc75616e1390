/*
 * vendors.c - the keys that a command brings, each with the base URL beside it.
 */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "conf/conf.h"
#include "conf/runs.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/message.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/vendors/example.h"
#include "provider/protected_host.h"

enum { VARIABLE_MAX = 96 };

const char *
vendor_next_api(const struct conf_plan *p, const struct vendor *v, size_t *at)
{
	if (conf_find_provider(p->conf, v->provider) == NULL)
		return NULL;
	return example_next_api_at(p->conf, v->provider,
	    v->base != NULL && v->base[0] != '\0', at);
}

void
vendor_done(struct vendor *v)
{
	mem_free_secret(v->key, strlen(text_or_empty(v->key)));
	mem_free(v->base);
	mem_free(v->kinds);
	buf_done(&v->options);
	*v = (struct vendor){ .key = NULL };
}

/* Splits a "vendor" field of a request.  False if it is malformed. */
static bool
split(const char *field, struct vendor *ret)
{
	const char	*key = strchr(field, '\x1f');
	const char	*base = strrchr(field, '\x1f');

	*ret = (struct vendor){ .key = NULL };
	if (key == base)
		return false;
	(void)snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(key - field),
	    field);
	(void)strlcpy(ret->provider, ret->name, sizeof(ret->provider));
	ret->key = mem_strndup(key + 1, (size_t)(base - key - 1));
	ret->base = mem_strdup(base + 1);
	return true;
}

/* Cleans the key and sets the digest.  Returns why it cannot, or NULL. */
static const char *
complete(struct vendor *v)
{
	size_t len = strlen(text_or_empty(v->key));

	if (len == 0)
		return "there is no key";

	const char *fault = secret_clean(v->key, &len);

	if (fault != NULL)
		return fault;
	if (v->base[0] != '\0' && ((strncmp(v->base, "http://", 7) != 0 &&
	    strncmp(v->base, "https://", 8) != 0) ||
	    strpbrk(v->base, "'\\{} \r\n") != NULL))
		return "the base URL beside it is not a plain HTTP or HTTPS "
		    "URL";

	char *both = mem_printf("%s %s", v->name, v->key);

	if (sha256_text(both, strlen(both), v->digest) != 0)
		fault = "out of memory";
	mem_free_secret(both, strlen(both));
	return fault;
}

/* Of a vendor's two keys, the first counts. */
static int
read_all(const struct conf_plan *p, const struct buf *request,
    struct vendor *ret, size_t *count)
{
	const char	*field = NULL, *fault;
	struct vendor	*v;
	size_t		 at, i;

	while (*count < SDKS &&
	    (field = message_next(request, "vendor", field)) != NULL) {
		if (!split(field, v = &ret[*count]))
			continue;
		for (at = i = 0; strcmp(ret[i].name, v->name) != 0;)
			i++;
		if (i < *count || (!protected_host_is_name(v->name) &&
		    vendor_next_api(p, v, &at) == NULL)) {
			vendor_done(v);
			continue;
		}
		++*count;
		if (protected_host_is_name(v->name))
			protected_host_add_stored(p, v);
		v->is_adopted = message_get(request, "adopted_at") != NULL;
		if ((fault = complete(v)) != NULL) {
			cli_fail(p->site->cli, NULL, "the key for %s: %s",
			    v->name, fault);
			return EXIT_CODE_FAILED;
		}
	}
	if (*count > 0 || message_get(request, "adopts") != NULL)
		return 0;
	cli_fail(p->site->cli, NULL, "%s", message_get(request, "adopted_at") ==
	    NULL ? VENDORS_NONE : "the settings let no kind serve that vendor");
	return EXIT_CODE_FAILED;
}

/* A vendor that no SDK's variable names has its key in NAME_API_KEY. */
static const char *
own_variable(const char *vendor, char ret[VARIABLE_MAX])
{
	(void)snprintf(ret, VARIABLE_MAX, "%s_API_KEY", vendor);
	for (char *c = ret; *c != '\0'; c++)
		*c = (char)toupper((unsigned char)*c);
	return ret;
}

static int
check_usable(const struct conf_plan *p, const struct vendor *v)
{
	const char	*api;
	size_t		 at = 0;

	while ((api = vendor_next_api(p, v, &at)) != NULL)
		if (strcmp(api, p->provider) == 0)
			return 0;
	cli_fail(p->site->cli, NULL, "%s needs your own value for %s, in "
	    "--settings FILE", p->provider, example_unset_variable(p->conf,
	    p->provider));
	return EXIT_CODE_USAGE;
}

static const char *
read_variable(const struct buf *request, const char *name)
{
	const size_t	 len = strlen(name);
	const char	*field = NULL;

	while ((field = message_next(request, "env", field)) != NULL)
		if (strncmp(field, name, len) == 0 && field[len] == '=')
			return field + len + 1;
	return NULL;
}

/* A base URL of the environment belongs to the key beside it, not a file's. */
static int
read_one(const struct conf_plan *p, const struct buf *request,
    struct vendor *ret)
{
	const char	*name = provider_secret_name(conf_find_provider(p->conf,
			    p->provider)->provider);
	const char	*key = message_get(request, "key"), *field = NULL;
	const char	*fault, *usual;
	char		 variable[VARIABLE_MAX];

	usual = own_variable(name, variable);
	*ret = (struct vendor){ .key = NULL };
	while (key == NULL && ret->key == NULL &&
	    (field = message_next(request, "vendor", field)) != NULL)
		if (split(field, ret) && strcmp(ret->name, name) != 0)
			vendor_done(ret);
	if (ret->key == NULL && (key != NULL ||
	    (key = read_variable(request, usual)) != NULL))
		ret->key = mem_strdup(key);
	if (ret->base == NULL)
		ret->base = mem_strdup("");
	(void)strlcpy(ret->name, name, sizeof(ret->name));
	(void)strlcpy(ret->provider, p->provider, sizeof(ret->provider));
	if (check_usable(p, ret) != 0)
		return EXIT_CODE_USAGE;
	if ((fault = complete(ret)) == NULL)
		return 0;
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (usual == variable && strcmp(name, s->vendor) == 0)
			usual = s->keys[0];
	cli_fail(p->site->cli, NULL, "%s; set %s or give --key-file FILE",
	    fault, usual);
	return EXIT_CODE_FAILED;
}

int
vendors_read(const struct conf_plan *p, const struct buf *request,
    struct vendor *ret, size_t *ret_count)
{
	*ret_count = 0;
	if (p->provider == NULL)
		return read_all(p, request, ret, ret_count);
	if (conf_find_provider(p->conf, p->provider) == NULL) {
		cli_fail(p->site->cli, "`payonce models` lists the providers "
		    "and their models", "there is no provider "
		    "\"%s\" in %s", p->provider, p->site->place.providers);
		return EXIT_CODE_USAGE;
	}
	*ret_count = 1;
	return read_one(p, request, ret);
}

/* A short key, as for a local server, may be part of any value by chance. */
static bool
has_key(const char *variable, const struct vendor *v, size_t count)
{
	const char *value = variable + strcspn(variable, "=");

	for (; *value != '\0' && count > 0; v++, count--) {
		if (strcmp(value + 1, v->key) == 0)
			return true;
		if (strlen(v->key) >= 16 && strstr(value, v->key) != NULL)
			return true;
	}
	return false;
}

void
vendors_hide(const struct vendor *vendors, size_t count)
{
	char	**to = environ;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		for (size_t i = 0; s->keys[i] != NULL; i++)
			(void)unsetenv(s->keys[i]);
	for (char **from = environ; *from != NULL; from++)
		if (!has_key(*from, vendors, count))
			*to++ = *from;
	*to = NULL;
}

int
vendor_mark_key(const struct conf_plan *p, const struct vendor *v)
{
	char	 path[SITE_PATH_MAX];
	int	 fd;

	(void)snprintf(path, sizeof(path), "%s/%s" ADOPTED_SUFFIX,
	    p->conf->secrets_dir, v->name);
	if (!v->is_adopted)
		return unlink(path) == 0 || errno == ENOENT ? 0 : -1;
	fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	return fd == -1 ? -1 : close(fd);
}

/* fd_replace_file() may have been interrupted. */
void
vendor_remove_key(const char *state, const char *name)
{
	static const char *const suffixes[] = { "", ".new", ADOPTED_SUFFIX };
	char			 path[SITE_PATH_MAX];

	for (size_t i = 0; i < countof(suffixes); i++) {
		(void)snprintf(path, sizeof(path), "%s/secrets/%s%s", state,
		    name, suffixes[i]);
		(void)unlink(path);
	}
}

void
vendors_remove_keys(const char *state, const struct conf *conf)
{
	protected_host_remove_keys(state);
	for (size_t i = 0; i < conf->nproviders; i++)
		vendor_remove_key(state,
		    provider_secret_name(conf->providers[i].provider));
}

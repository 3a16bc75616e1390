/*
 * unlisted_api.c - the provider for paths that no file lists.
 */
#include "provider/unlisted_api.h"

#include <fnmatch.h>
#include <regex.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/auth_token.h"
#include "provider/batch/lines.h"
#include "provider/json.h"
#include "provider/parts.h"
#include "provider/protected_host.h"

enum { VALUES_MAX = 16, RULES_MAX = 1 << 20 };

/* At any vendor, a path with such a segment takes or returns credentials. */
#define CREDENTIALS	"*/@(credentials|?(client_)secrets|?(auth_)token?(s)|" \
			"single-use-token|?(?(admin_)api[-_])keys|webhooks|" \
			"webhook_endpoints|auth-connections|external_storage|" \
			"telemetry_destinations)?([/:]*)"
#define BATCHES		"*@(/batches|/batch/jobs|:batchGenerateContent)?([?]*)"

/* sql/functions/run/run_ticket.sql reads the selectors. */
#define SELECTOR	"(/[-_./[:alnum:]]+|header:[-_[:alnum:]]+)"
#define UPLOAD_RULE	"^[A-Z]+ /[[:graph:]]*( url=" SELECTOR " name=(" \
			SELECTOR "|[[:graph:]]*[{]key[}])( fields=" SELECTOR \
			")?)?$"

static const char *const copied[] = { "vars", "base", "header", "key_life",
    "key_hosts", "hosts", "tls_groups", "ca_file", "proxy", "no_proxy",
    "key_check", "submit.trace", "submit.retry_after", "gateway.versions",
    "gateway.live", "gateway.costless", "gateway.free_hosts",
    "gateway.uploads" };

/* A list ends with NULL. */
static const struct {
	const char	*key, *values[VALUES_MAX];
} fixed[] = {
	{ "submit.url", { "/" } },
	{ "submit.body", { "\"{input}\"" } },
	{ "submit.sync", { "yes" } },
	{ "submit.refusals", { "usual" } },
	{ "submit.accept", { "200", "201", "202", "204" } },
	{ "submit.rejected", { "400" } },
	/* A spare that the server has dropped would park the call. */
	{ "spare_connections", { "no" } },
	{ "cost.list", { "none" } },
	{ "gateway.id", { "/id", "/name" } },
	{ "gateway.headers", { "OpenAI-Organization", "OpenAI-Project",
	    "X-Goog-Upload-Command", "X-Goog-Upload-Offset",
	    "X-Goog-Upload-Header-Content-Length" } }
};

static int
set_fixed(struct desc *to)
{
	for (size_t i = 0; i < countof(fixed); i++) {
		size_t n = 0;

		while (fixed[i].values[n] != NULL)
			n++;

		const int rc = desc_set(to, fixed[i].key, fixed[i].values, n,
		    NULL, 0);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static int
copy_keys(const struct desc *from, struct desc *to)
{
	for (size_t i = 0; i < countof(copied); i++) {
		const struct desc_item *item = desc_find(from, copied[i]);

		if (item == NULL)
			continue;

		const int rc = desc_set(to, item->key,
		    (const char *const *)item->values, item->nvalues,
		    item->file, item->line);

		if (rc != 0)
			return rc;
	}
	return 0;
}

/* The gateway leads the URLs that a provider saves through itself. */
static int
set_link(const struct desc *from, struct desc *to)
{
	const struct desc_item *link = desc_find(from, "gateway.link");

	if (link == NULL || link->nvalues != 1)
		return 0;

	SCOPED_TEXT char *saved = mem_printf("result_url=%s", link->values[0]);

	if (saved == NULL)
		return PO_ENOMEM;
	return desc_set(to, "submit.save", (const char *[]){ saved }, 1,
	    link->file, link->line);
}

/*
 * The origin tells two protected hosts apart.  Of the other headers, only those
 * that are known to choose a result count, since the rest may change each time.
 */
static int
set_protected(const struct provider *p, struct desc *to)
{
	static const char *const names[] = { "x-payonce-origin", "Accept",
	    "Model", "X-Microsoft-OutputFormat" };

	if (!provider_is_protected(p))
		return 0;
	return desc_set(to, "gateway.headers", names, countof(names), NULL, 0);
}

int
unlisted_api_describe(const struct provider *p, const struct desc *from,
    const char *account, struct desc **ret)
{
	SCOPED_TEXT char *name = mem_printf("%s" UNLISTED_PROVIDER, account);

	if (name == NULL)
		return PO_ENOMEM;

	int rc = desc_new(name, ret);

	if (rc != 0)
		return rc;
	if ((rc = set_fixed(*ret)) != 0)
		return rc;
	if ((rc = copy_keys(from, *ret)) != 0)
		return rc;
	if ((rc = set_protected(p, *ret)) != 0)
		return rc;
	if ((rc = set_link(from, *ret)) != 0)
		return rc;
	return desc_set(*ret, "key",
	    (const char *[]){ provider_secret_name(p) }, 1, NULL, 0);
}

bool
provider_is_unlisted(const struct provider *p)
{
	return p != NULL && strstr(p->name, UNLISTED_PROVIDER) != NULL;
}

/* A pattern begins after the version, whichever that is. */
static const char *
skip_version(const struct provider *p, const char *url)
{
	const char	*path = provider_path(p, url), *at = url;

	if (path != NULL && *path == '/')
		return path;
	while ((at = strstr(at, "/v")) != NULL)
		if (*(at += 2) >= '0' && *at <= '9')
			return at + strcspn(at, "/?");
	return url;
}

static bool
matches(const struct words *patterns, const char *path)
{
	for (size_t i = 0; i < patterns->count; i++)
		if (fnmatch(patterns->v[i], path, FNM_PATHNAME) == 0)
			return true;
	return false;
}

enum unlisted_class
unlisted_api_classify(const struct provider *p, const char *method,
    const char *url)
{
	const char	*rest = skip_version(p, url);
	const size_t	 len = strcspn(rest, "?");
	char		 path[PROVIDER_URL_MAX];

	if (strcmp(method, "POST") != 0)
		return UNLISTED_LIVE;
	if (len >= sizeof(path))
		return UNLISTED_PAID;
	memcpy(path, rest, len);
	path[len] = '\0';
	if (matches(&p->gateway.live, path) ||
	    fnmatch(CREDENTIALS, path, FNM_EXTMATCH) == 0 ||
	    (provider_is_protected(p) && auth_token_is_path(path)))
		return UNLISTED_LIVE;
	if (matches(&p->gateway.costless, path))
		return UNLISTED_COSTLESS;
	return UNLISTED_PAID;
}

bool
unlisted_api_is_upload_rule(const char *text)
{
	regex_t	 rule;
	bool	 is_rule;

	if (regcomp(&rule, UPLOAD_RULE, REG_EXTENDED | REG_NOSUB) != 0)
		return false;
	is_rule = regexec(&rule, text, 0, NULL, 0) == 0;
	regfree(&rule);
	return is_rule;
}

bool
unlisted_api_has_uploads(const struct provider *p)
{
	return p->gateway.uploads.count > 0;
}

int
unlisted_api_find_uploads(const struct provider *p, const char *method,
    const char *url, char **ret)
{
	const char *path = skip_version(p, url);
	char request[PROVIDER_URL_MAX], pattern[PROVIDER_URL_MAX];
	SCOPED_BUF struct buf lines = { .max = RULES_MAX };

	(void)snprintf(request, sizeof(request), "%s %.*s", method,
	    (int)strcspn(path, "?"), path);
	for (size_t i = 0; i < p->gateway.uploads.count; i++) {
		const char *rule = p->gateway.uploads.v[i];
		const char *end = strchrnul(strchr(rule, '/'), ' ');

		(void)snprintf(pattern, sizeof(pattern), "%.*s",
		    (int)(end - rule), rule);
		if (fnmatch(pattern, request, FNM_PATHNAME) == 0)
			buf_printf(&lines, "%s\n", rule);
	}
	*ret = NULL;
	if (buf_status(&lines) != 0)
		return PO_ENOMEM;
	if (buf_left(&lines) > 0)
		*ret = buf_steal(&lines, NULL);
	return 0;
}

bool
unlisted_api_is_batch(const char *url)
{
	return strlen(url) < PROVIDER_URL_MAX &&
	    fnmatch(BATCHES, url, FNM_EXTMATCH) == 0;
}

enum unlisted_end
unlisted_api_read_poll(const struct provider *p, const char *url,
    const struct answer *a)
{
	SCOPED_BUF struct buf clean = {};
	struct view view;
	char state[32] = "";

	if (view_open(&view, a, &clean) != 0)
		return UNLISTED_NO_FAILURE;
	if (strstr(url, "/batches/") != NULL &&
	    (batch_holds(&p->batch.full, &view) > 0 ||
	    batch_holds(&p->batch.invalid, &view) > 0))
		return UNLISTED_FAILED_FREE;
	json_copy(json_at(view.body, "status"), state, sizeof(state));
	if (state[0] == '\0')
		json_copy(json_at(view.body, "metadata/state"), state,
		    sizeof(state));
	if (strcasestr(state, "failed") != NULL)
		return UNLISTED_FAILED;
	return UNLISTED_NO_FAILURE;
}

/*
 * variables.c - points the command's SDKs at the attempt.
 */
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/lib/vendors/sdks.h"
#include "frontend/run/keyring.h"
#include "frontend/run/keys.h"
#include "frontend/run/preload.h"
#include "frontend/run/run_instance.h"
#include "frontend/run/withhold.h"
#include "provider/json.h"

enum { PATH_LEN = 128 };

static bool
has_variables(const char *vendor)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (strcmp(s->vendor, vendor) == 0 && (sdk_variable(s->keys) !=
		    NULL || sdk_variable(s->urls) != NULL))
			return true;
	return false;
}

/*
 * OpenAI's JavaScript SDK reads OPENAI_BASE_URL for Azure too, and refuses an
 * endpoint beside it.  So a user of Azure alone does not get that variable.
 */
static bool
uses_only_azure(const struct attempt *a)
{
	return report_prefix(a, "azure_openai").at != NULL &&
	    has_variables("azure_openai") && !has_variables("openai");
}

/* The path that this SDK gets; false if it is not redirected. */
static bool
path_for(const struct attempt *a, const struct sdk *s, char *ret, size_t cap)
{
	const struct jtext	 prefix = report_prefix(a, s->vendor);

	/* A shared instance may also have the keys of other runs. */
	if (s->urls[0] == NULL || sdk_is_kept(s) ||
	    (a->own != NULL && (sdk_variable(s->keys) == NULL ||
	    !keyring_is_accepted(a, s->vendor))))
		return false;
	if (strcmp(s->vendor, "openai") == 0)
		return !uses_only_azure(a) && report_openai_path(a, ret, cap);
	ret[0] = '/';
	json_copy(prefix, ret + 1, cap - 1);
	return prefix.at != NULL;
}

/* Whether this SDK has no base URL, so only the preload connects it. */
static bool
needs_preload(const struct attempt *a, const struct sdk *s)
{
	if (a->notes[0] == '\0' || s->urls[0] != NULL ||
	    report_prefix(a, s->vendor).at == NULL)
		return false;
	/* A sandbox needs no key of the user's. */
	if (a->owns_sandbox)
		return !sdk_is_kept(s);
	return sdk_variable(s->keys) != NULL &&
	    keyring_is_accepted(a, s->vendor);
}

/*
 * A variable with a key other than the one that the instance holds must not buy
 * either.  0 or -1.
 */
static int
hide_key(struct attempt *a, const struct sdk *s)
{
	struct ring_key *held = keyring_find(s->vendor);
	SCOPED_TEXT char *placeholder = keyring_placeholder(a, s->vendor);
	char digest[SHA256_TEXT];

	for (const char *const *name = s->keys; *name != NULL; name++) {
		const char *key = getenv(*name);

		if (key == NULL || key[0] == '\0')
			continue;
		if (sdks_is_named(*name)) {
			a->exposed = *name;
			continue;
		}
		if (keyring_digest(key, digest) != 0)
			return -1;

		const bool is_held = strcmp(digest, held->digest) == 0;

		held->has_placeholder |= is_held;
		if (setenv(*name, is_held ? placeholder : KEY_WITHHELD, 1) != 0)
			return -1;
	}
	return 0;
}

/* It names the variables, since one such as GOOGLE_API_KEY has other uses. */
static void
say_keys(const struct attempt *a, const bool *is_replaced)
{
	const struct rebuy *usual = &a->choices.remembered;
	const char *comma = " with ";

	(void)fprintf(stderr, "payonce: run %s: real money", a->name);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (is_replaced[s - sdks_list()]) {
			(void)fprintf(stderr, "%s%s", comma,
			    sdk_variable(s->keys));
			comma = ", ";
		}
	if (comma[0] == ',')
		comma = "; also with ";
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (needs_preload(a, s)) {
			(void)fprintf(stderr, "%s%s", comma,
			    sdk_variable(s->keys));
			comma = ", ";
		}
	if (comma[0] == ' ' && a->notes[0] != '\0')
		(void)fputs(" with the program's own keys", stderr);
	if (comma[0] == ',' || (comma[0] == ' ' && a->notes[0] != '\0'))
		(void)fputs(" (protected in Python, Node.js and Bun only)",
		    stderr);
	if (usual->is_yes)
		(void)fprintf(stderr, ". A lost call is bought again below "
		    "$%s, for at most $%s a day; `payonce rebuy` changes that",
		    usual->below, usual->per_day);
	(void)fputs(".\n", stderr);
}

static void
say_opening(const struct attempt *a, const bool *is_replaced)
{
	if (a->cli->is_json)
		return;
	if (a->own != NULL && !a->choices.only_replays)
		say_keys(a, is_replaced);
	remembered_print(a);
	if (a->choices.only_replays)
		return;
	if (run_options_lack_rebuy(a))
		(void)fputs("payonce: retries after a server error will "
		    "fail; `payonce rebuy` changes that.\n", stderr);
	if (a->is_new)
		(void)fprintf(stderr, "payonce: the name %s is new, so every "
		    "call is bought.\n", a->name);
}

static void
warn_unprotected(struct attempt *a, const struct sdk *s, const char *name)
{
	char	 holder[HOLDER_SIZE];

	if (!sdk_is_kept(s) && keyring_is_taken(a, s->vendor, holder)) {
		(void)fprintf(stderr, "payonce: warning: another running "
		    "command, %s, uses %s with a different key or base URL, so "
		    "any calls with %s are refused.\n", holder, s->vendor,
		    name);
		return;
	}
	a->exposed = name;
	(void)fprintf(stderr, "payonce: warning: %s stays with the command, "
	    "and its calls are not protected: %s\n", name, s->urls[0] == NULL ?
	    "its SDK reads no base URL from the environment" :
	    "the gateway does not serve that vendor");
}

/* path is NULL unless that SDK gets a base URL.  0 or -1. */
static int
export_sdk(struct attempt *a, const struct sdk *s, const char *path)
{
	if (path != NULL) {
		SCOPED_TEXT char *url = mem_printf("%s%s", a->url, path);

		return sdk_redirect(s, url, a->key);
	}
	if (needs_preload(a, s) && a->owns_sandbox)
		return sdk_redirect(s, NULL, a->key);
	if (needs_preload(a, s))
		return hide_key(a, s);

	const char *kept = sdk_variable(s->keys);

	if (a->own != NULL && kept != NULL &&
	    !text_is_same(getenv(kept), a->key))
		warn_unprotected(a, s, kept);
	return 0;
}

int
variables_export(struct attempt *a)
{
	const struct sdk *all = sdks_list();
	char paths[SDKS][PATH_LEN] = {};
	bool is_replaced[SDKS] = {};
	int rc = setenv("PAYONCE_RUN_URL", a->url, 1) | setenv("PAYONCE_KEY",
	    a->key, 1);

	/* One SDK's choice may depend on another's variables, as they were. */
	for (size_t i = 0; all[i].vendor != NULL; i++)
		is_replaced[i] = path_for(a, &all[i], paths[i], PATH_LEN);
	if (preload_export(a, is_replaced) != 0)
		return EXIT_CODE_FAILED;
	say_opening(a, is_replaced);
	for (size_t i = 0; all[i].vendor != NULL; i++)
		rc |= export_sdk(a, &all[i], is_replaced[i] ? paths[i] : NULL);
	if (rc != 0 || (a->own == NULL && withhold_keys(a) != 0)) {
		cli_fail(a->cli, NULL, "out of memory");
		return EXIT_CODE_FAILED;
	}
	return 0;
}

void
variables_print_unused(const struct attempt *a, bool has_failed)
{
	const char	*name;

	(void)fputs("payonce: warning: no call arrived. If the program made "
	    "any, they were not protected.\n", stderr);
	if (a->own != NULL && !a->choices.only_replays)
		(void)fputs(HOW_TO_CONNECT, stderr);
	else
		(void)fputs("  It must read its base URL from the "
		    "environment.\n", stderr);
	if (a->notes[0] != '\0')
		(void)fputs("  Python, Node.js and Bun need only keep "
		    "PYTHONPATH, NODE_OPTIONS and BUN_OPTIONS.\n", stderr);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		if ((name = sdk_variable(s->keys)) == NULL)
			continue;
		if (has_failed && s->urls[0] != NULL &&
		    text_is_same(getenv(name), a->key))
			(void)fprintf(stderr, "  The program's %s is valid "
			    "only at the base URL $%s%s.\n", name, s->urls[0],
			    s->path);
		else if (s->urls[0] == NULL && !(a->owns_sandbox &&
		    bypass_is_preloaded(a)) &&
		    report_prefix(a, s->vendor).at != NULL)
			(void)fprintf(stderr, "  For %s, use the base URL "
			    "$PAYONCE_RUN_URL/%s and the key $PAYONCE_KEY.\n",
			    s->vendor, s->vendor);
	}
}

/* The base URL of the shipped API for chat completions there, or NULL. */
static const char *
find_chat_base(const struct conf *conf, const char *origin)
{
	for (size_t i = 0; conf != NULL && i < conf->nproviders; i++) {
		const struct conf_provider *p = &conf->providers[i];
		const struct desc_item	*url = desc_find(p->desc, "submit.url");
		const char		*base = provider_base(p->provider);

		if (url != NULL && url->nvalues > 0 &&
		    strcmp(url->values[0], "/chat/completions") == 0 &&
		    url_origin_len(base) == strlen(origin) &&
		    strncmp(base, origin, strlen(origin)) == 0)
			return base;
	}
	return NULL;
}

/* The key that a placeholder at this origin must stand for, or NULL. */
static const struct sdk *
find_meant_key(const struct conf *conf, const char *origin)
{
	const struct sdk *last = NULL;
	size_t count = 0;
	bool is_keyed;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		const struct ring_key *k = keyring_find(s->vendor);
		const struct conf_provider *p = NULL;

		if (sdks_find_key(s->vendor) != s ||
		    (!k->is_replaced && !k->has_placeholder))
			continue;
		/* Such as fal's storage, to which payonce sends no key. */
		if (conf != NULL)
			p = conf_find_provider(conf, s->vendor);
		if (p != NULL && k->has_placeholder &&
		    provider_check_url(p->provider, origin, &is_keyed) == 0)
			return s;
		last = s;
		count++;
	}
	return count == 1 ? last : NULL;
}

/*
 * The usual case is OpenAI's SDK with another vendor's address in the program.
 * If other calls were served, a new base URL might divert those too.
 */
void
variables_print_misplaced(const struct attempt *a, struct jtext cause)
{
	SCOPED(conf_free) struct conf *conf = models_load_conf(NULL);
	char origin[TEXT_MAX], variable[TEXT_MAX];
	const char *base = find_chat_base(conf,
	    text_of(jtext_child(cause, "path"), "", origin));
	const struct sdk *meant = find_meant_key(conf, origin);

	(void)fputs("  payonce's key is valid only at the base URL of the key "
	    "that it replaced.\n", stderr);
	if (base != NULL && count_of(jtext_child(cause, "paths")) <= 1 &&
	    text_is_same(getenv("OPENAI_API_KEY"), a->key) &&
	    report_count(a, "bought") + report_count(a, "replayed") == 0) {
		(void)fprintf(stderr, "  If OPENAI_API_KEY is your key for "
		    "%s:\n", origin);
		(void)snprintf(variable, sizeof(variable), "OPENAI_BASE_URL=%s",
		    base);
		again_print(stderr, &(struct again){ .variable = variable });
	} else {
		(void)fputs("  Set that base URL, such as OPENAI_BASE_URL, to "
		    "the program's address, or give\n  --keep VARIABLE.\n",
		    stderr);
		if (meant != NULL)
			keep_advice_print_key(a, meant);
	}
}

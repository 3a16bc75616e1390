/*
 * preload_map.c - decides which requests the preload diverts, and to which
 * account.
 *
 * preload/README.md has the format.  The first matching rule applies, so
 * put_rules() is the policy.  The gateway is told what key a request had:
 *
 *	vendor		the account's own, or its own placeholder
 *	payonce		the one that replaced it
 *	keyless		none that the gateway is to add
 *	saved		any, for the download of a result that the run has
 *	misplaced	payonce's, for an account at another address
 *	withheld	any, where --replay-only has no account
 *	unadopted	one of which the module has asked, without a reply
 *	second_key	none that the run has for that vendor
 *	unknown_host	any, at a generation API without an account
 *	not_mocked	any, at an API for which a sandbox has no account
 *
 * For "protected", the module chooses between vendor and unadopted.
 */
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/lib/vendors/models.h"
#include "frontend/run/keyring.h"
#include "frontend/run/preload.h"
#include "frontend/run/protected_host.h"
#include "frontend/run/run_instance.h"

enum { NAME_LEN = 64, KEYS_LEN = 256 };

#define ANY_METHOD	"[A-Z]+"
#define ANY_HTTPS	"|https://[^ ]+|"
#define TRACES		"https://api.openai.com/v1/traces"
/* A table or a function, which may be called "messages" or "embeddings". */
#define POSTGREST	"(rest/v1|rpc)/[^/ ]+/?( |$)"
#define WRITING		"(POST|PUT|PATCH|DELETE)"

/* An account at the gateway whose key this command has brought. */
struct held {
	const struct conf_kind	*kind;
	const char		*vendor;
	const char		*base;
	size_t			 len;	/* of base without its version */
	const struct desc	*desc;
	bool			 is_moved;	/* from its vendor's hosts */
	bool			 is_replaced;	/* its key, by payonce's */
	bool			 is_adopted;
	char			 header[NAME_LEN];	/* that has the key */
	/* Of the key, or of its own placeholder too: "A" or "(A|B)". */
	char			 digest[2 * SHA256_TEXT + 2];
};

struct map {
	const struct attempt	*attempt;
	const char		*saved;
	struct conf		*conf, *shipped;
	struct conf		*settled;	/* only with the settings */
	struct held		 held[SDKS];
	size_t			 count;
	char			 ours[SHA256_TEXT];
	struct buf		 placeholders;	/* their digests: "(A|B)" */
	struct buf		*out;
	struct buf		 origins;	/* "|A|B|" */
	struct buf		 where;		/* the same for the next rule */
	bool			 has_failed;	/* other than in out */
};

static char
lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static void
find_key_header(const struct desc *d, char ret[NAME_LEN])
{
	const struct desc_item	*item = desc_find(d, "header");

	(void)strlcpy(ret, "authorization", NAME_LEN);
	for (size_t i = 0; item != NULL && i < item->nvalues; i++)
		if (strstr(item->values[i], "{key}") != NULL)
			(void)snprintf(ret, NAME_LEN, "%.*s", (int)strcspn(
			    item->values[i], ":\"\\"), item->values[i]);
	for (; *ret != '\0'; ret++)
		*ret = lower(*ret);
}

/* ---- regular expressions for addresses ----------------------------------- */

static void
put_pattern(struct buf *out, const char *text, size_t len, bool is_origin)
{
	for (size_t i = 0; i < len; i++) {
		if (is_origin && text[i] == '*') {
			buf_puts(out, "[^/ ]+");
			continue;
		}
		if (strchr("\\^$.|?*+()[]{}", text[i]) != NULL)
			buf_putc(out, '\\');
		buf_putc(out, is_origin ? lower(text[i]) : text[i]);
	}
}

static void
add_once(struct map *m, struct buf *list, struct buf *one)
{
	buf_putc(one, '|');
	if (buf_status(one) != 0) {
		m->has_failed = true;
		return;
	}
	if (strstr(buf_text(list), buf_text(one)) == NULL)
		buf_puts(list, buf_text(one) + (buf_left(list) > 0));
	buf_truncate(one, buf_left(one) - 1);
}

/* Adds the first len bytes of a URL to the addresses of the next rule. */
static void
add_url(struct map *m, const char *url, size_t len)
{
	const char *host = strstr(url, "://");

	if (host == NULL)
		return;

	/* url_origin_len() would refuse a host with a wildcard. */
	const size_t origin =
	    (size_t)(host + 3 - url) + strcspn(host + 3, "/?#");
	const char *port = strncmp(url, "https", 5) == 0 ? ":443" : ":80";
	SCOPED_BUF struct buf one = { .max = MAP_MAX };
	size_t shown = origin;

	if (origin < strlen(port) || origin > len)
		return;
	if (strncmp(url + origin - strlen(port), port, strlen(port)) == 0)
		shown -= strlen(port);
	buf_putc(&one, '|');
	put_pattern(&one, url, shown, true);
	add_once(m, &m->origins, &one);
	put_pattern(&one, url + origin, len - origin, false);
	add_once(m, &m->where, &one);
}

static void
add_hosts(struct map *m, const struct desc *d, const char *key)
{
	const struct desc_item	*item = desc_find(d, key);
	char			 url[TEXT_MAX];

	for (size_t i = 0; item != NULL && i < item->nvalues; i++) {
		(void)snprintf(url, sizeof(url), "https://%s", item->values[i]);
		add_url(m, url, strlen(url));
	}
}

/* A vendor's addresses in the provider files, with the hosts in this key. */
static void
add_vendor(struct map *m, const char *vendor, const char *key)
{
	for (size_t i = 0; i < m->shipped->nproviders; i++) {
		const struct conf_provider *p = &m->shipped->providers[i];
		const char	*base = provider_base(p->provider);

		if (strcmp(provider_secret_name(p->provider), vendor) != 0)
			continue;
		add_url(m, base, url_origin_len(base));
		if (key != NULL)
			add_hosts(m, p->desc, key);
	}
}

/* ---- rules --------------------------------------------------------------- */

struct item {
	const char	*method;	/* NULL: any */
	const char	*header;	/* of the key; NULL: any */
	const char	*digest;	/* of the key; "": any; NULL: or none */
	const char	*rest;		/* follows the path's first slash */
	const char	*account, *as;
	bool		 unless_free;	/* the module asks that */
	const char	*ask;		/* the start of the question */
	bool		 presents;	/* payonce's key is not enough */
};

/* Writes a rule for the addresses that were added since the last one. */
static void
put_rule(struct map *m, struct item r)
{
	m->has_failed |= buf_status(&m->where) != 0;
	if (buf_left(&m->where) == 0)
		return;

	SCOPED_BUF struct buf pattern = { .max = MAP_MAX };

	buf_printf(&pattern, "^%s (%.*s)/%s", text_or(r.method, ANY_METHOD),
	    (int)buf_left(&m->where) - 2, buf_text(&m->where) + 1,
	    text_or_empty(r.rest));
	if (r.digest != NULL)
		buf_printf(&pattern, ".* %s=%s", text_or(r.header, "\\S+"),
		    r.digest);
	m->has_failed |= buf_status(&pattern) != 0;
	jout_object(m->out, NULL);
	jout_string(m->out, "if", buf_text(&pattern));
	if (r.as != NULL) {
		jout_string(m->out, "account", text_or(r.account, "-"));
		jout_string(m->out, "as", r.as);
	}
	if (r.unless_free) {
		SCOPED_TEXT char *unless =
		    mem_printf(ASK_IS_FREE "\t%s", r.account);

		jout_string(m->out, "unless", unless);
	}
	if (r.presents)
		jout_bool(m->out, "presents", true);
	jout_optional(m->out, "ask", r.ask);
	jout_end_object(m->out);
	buf_reset(&m->where);
}

/* There may be too many URLs for a variable, so they are in a file. */
static void
put_saved(struct map *m)
{
	const char	*line = m->saved;
	char		 url[TEXT_MAX];

	while (buf_left(&m->where) < MAP_MAX / 8 &&
	    (line = strchr(line, ' ')) != NULL) {
		(void)snprintf(url, sizeof(url), "%.*s", (int)strcspn(line + 1,
		    "\n"), line + 1);
		add_url(m, url, url_origin_len(url));
		line = strchrnul(line, '\n');
	}
	put_rule(m, (struct item){ .method = "GET", .as = "saved" });
}

/*
 * A kept key is exempt at its vendor, even if the vendor has a second one, and
 * in the end at any host for which there is no other rule.
 */
static void
put_kept(struct map *m, const struct sdk *s, bool is_anywhere)
{
	const char *key;
	char digest[SHA256_TEXT];

	for (const char *const *name = s->keys; *name != NULL; name++)
		if ((key = getenv(*name)) != NULL && *key != '\0' &&
		    sdk_variable((const char *[]){ *name, NULL }) == NULL) {
			m->has_failed |= keyring_digest(key, digest) != 0;
			if (is_anywhere)
				buf_puts(&m->where, ANY_HTTPS);
			else
				add_vendor(m, s->vendor, "key_hosts");
			put_rule(m, (struct item){ .digest = digest });
		}
}

/*
 * One server may have several accounts, as a company's proxy does.  payonce's
 * key then stands for all of them, and only its header can tell them apart.
 */
static void
put_base(struct map *m, const struct held *s)
{
	struct item	 r = { .digest = s->digest, .account = s->kind->prefix,
			    .as = "vendor", .presents = s->is_adopted };

	add_url(m, s->base, s->len);
	put_rule(m, r);
	if (!s->is_replaced)
		return;
	r.digest = m->ours;
	r.as = "payonce";
	for (const struct held *o = m->held; o < m->held + m->count; o++)
		if (o != s && o->is_replaced && o->len == s->len &&
		    strncmp(o->base, s->base, s->len) == 0) {
			r.header = s->header;
			if (strcmp(o->header, s->header) == 0)
				r.as = "misplaced";
		}
	add_url(m, s->base, s->len);
	put_rule(m, r);
}

/* The vendor's other paths and hosts, such as its regions and its storage. */
static void
put_hosts(struct map *m, const struct held *s, const char *digest,
    const char *as)
{
	add_url(m, s->base, s->is_moved ? s->len : url_origin_len(s->base));
	if (!s->is_moved)
		add_hosts(m, s->desc, "key_hosts");
	put_rule(m, (struct item){ .digest = digest, .account = s->kind->prefix,
	    .as = as, .presents = s->is_adopted });
}

/* The length of a base URL without a final slash or version, such as /v1. */
static size_t
without_version(const char *url)
{
	size_t len = strlen(url);
	const char *last;

	while (len > 0 && url[len - 1] == '/')
		len--;
	last = memrchr(url, '/', len);
	if (last != NULL && last >= url + url_origin_len(url) &&
	    last[1] == 'v' && last[2] >= '0' && last[2] <= '9')
		return (size_t)(last - url);
	return len;
}

/* The hosts that differ from the vendor's in a variable, as Azure's do. */
static void
add_variable_hosts(struct map *m, const char *vendor)
{
	const struct conf_provider *p = conf_find_provider(m->shipped, vendor);

	if (p == NULL)
		return;

	const struct desc_item *item = desc_find(p->desc, "base");

	if (item == NULL || item->nvalues == 0)
		return;

	const char *base = item->values[0];
	const char *from = strstr(base, "{var:"), *to;
	char url[TEXT_MAX];

	if (from == NULL || (to = strstr(from, "}.")) == NULL)
		return;
	(void)snprintf(url, sizeof(url), "%.*s*%.*s", (int)(from - base), base,
	    (int)strcspn(to + 1, "/"), to + 1);
	add_url(m, url, strlen(url));
}

static bool
is_moved(const struct map *m, const struct conf_provider *p)
{
	const struct conf_provider *usual = conf_find_provider(m->shipped,
				    p->desc->name);
	const char		*base = provider_base(p->provider);

	return usual == NULL || strncmp(provider_base(usual->provider), base,
	    url_origin_len(base)) != 0;
}

static void
find_vendor_header(const struct map *m, const char *vendor, char ret[NAME_LEN])
{
	const struct conf_provider *p = conf_find_provider(m->conf, vendor);

	ret[0] = '\0';
	if (p != NULL)
		find_key_header(p->desc, ret);
}

/* An outer `payonce run` may have set the variable. */
static const char *
variable_base(const struct sdk *s)
{
	const char *url = sdk_value(s->urls);

	if (url == NULL || strstr(url, "/run/") != NULL)
		return NULL;
	return url;
}

/* Whether a vendor's base, which may be NULL, is one that has_rival() seeks. */
static bool
is_rival(const struct map *m, const char *vendor, const char *base,
    const char *url, size_t len, const char *header)
{
	char theirs[NAME_LEN];

	if (base == NULL || strncmp(base, url, len) != 0 ||
	    strchr("/", base[len]) == NULL)
		return false;
	find_vendor_header(m, vendor, theirs);
	return header == NULL || strcmp(header, theirs) == 0;
}

/*
 * Whether the user has put another vendor at or below the first len bytes of a
 * URL.  Unless header is NULL, only a vendor whose key is in it counts.
 */
static bool
has_rival(const struct map *m, const char *vendor, const char *url, size_t len,
    const char *header)
{
	for (size_t i = 0; i < m->settled->nproviders; i++) {
		const struct conf_provider *p = &m->settled->providers[i];
		const char *other = provider_secret_name(p->provider);

		if (strcmp(other, vendor) != 0 && is_moved(m, p) &&
		    is_rival(m, other, provider_base(p->provider), url, len,
		    header))
			return true;
	}
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (strcmp(s->vendor, vendor) != 0 &&
		    is_rival(m, s->vendor, variable_base(s), url, len, header))
			return true;
	return false;
}

static void
put_question(struct map *m, const char *vendor, const char *base_from,
    bool needs_header)
{
	char header[NAME_LEN], ask[KEYS_LEN];

	find_vendor_header(m, vendor, header);
	(void)snprintf(ask, sizeof(ask), "%s\t%s\t%s", vendor, base_from,
	    header);
	put_rule(m, (struct item){ .header = needs_header ? header : NULL,
	    .digest = "", .as = "unadopted", .ask = ask });
}

/* One server may have several vendors, whose keys must not be confused. */
static void
put_chosen(struct map *m, const char *vendor, const char *url,
    const char *base_from)
{
	char header[NAME_LEN];
	size_t len = without_version(url);
	bool is_shared = has_rival(m, vendor, url, len, NULL);

	find_vendor_header(m, vendor, header);
	if (url[len] == '/' && has_rival(m, vendor, url, len, header))
		len += 1 + strcspn(url + len + 1, "/");
	if (!has_rival(m, vendor, url, len, header))
		add_url(m, url, len);
	put_question(m, vendor, base_from, is_shared);
}

static bool
may_adopt(const struct map *m, const struct sdk *s)
{
	return !m->attempt->choices.only_replays &&
	    !sdks_is_exempt(s->vendor) &&
	    keyring_find(s->vendor)->state == RING_NONE &&
	    (s == sdks_list() || strcmp(s[-1].vendor, s->vendor) != 0);
}

/* Where a key without a base URL would be sent, under the settings. */
static void
put_usual(struct map *m, const char *vendor)
{
	const struct conf_provider *p, *end = m->settled->providers +
				    m->settled->nproviders;
	const char		*last = "";

	for (p = m->settled->providers; p < end; p++)
		if (text_is_same(provider_secret_name(p->provider), vendor) &&
		    is_moved(m, p) && !text_is_same(provider_base(p->provider),
		    last))
			put_chosen(m, vendor, last = provider_base(p->provider),
			    BASE_NONE);
	for (p = m->settled->providers; p < end; p++)
		if (text_is_same(provider_secret_name(p->provider), vendor) &&
		    !is_moved(m, p)) {
			add_url(m, provider_base(p->provider),
			    url_origin_len(provider_base(p->provider)));
			add_hosts(m, p->desc, "key_hosts");
		}
	put_question(m, vendor, BASE_NONE, false);
	add_variable_hosts(m, vendor);
	put_question(m, vendor, BASE_ORIGIN, false);
}

/* A key is adopted for the account that it would have if it were exported. */
static void
put_questions(struct map *m)
{
	const struct sdk	*s;

	for (s = sdks_list(); s->vendor != NULL; s++)
		if (may_adopt(m, s) && variable_base(s) != NULL)
			put_chosen(m, s->vendor, variable_base(s),
			    BASE_VARIABLE);
	for (s = sdks_list(); s->vendor != NULL; s++)
		if (may_adopt(m, s))
			put_usual(m, s->vendor);
}

/* The servers that the user has chosen for a vendor. */
static void
add_servers(struct map *m, const char *vendor)
{
	const struct conf_provider	*p = m->settled->providers;
	const char			*url;

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		if (strcmp(s->vendor, vendor) == 0 &&
		    s->urls[0] != NULL && (url = getenv(s->urls[0])) != NULL)
			add_url(m, url, without_version(url));
	for (; p < m->settled->providers + m->settled->nproviders; p++)
		if (text_is_same(provider_secret_name(p->provider), vendor) &&
		    is_moved(m, p))
			add_url(m, provider_base(p->provider),
			    without_version(provider_base(p->provider)));
}

/* --keep lets the other requests for this vendor through. */
static void
put_exempt(struct map *m, const char *vendor)
{
	add_vendor(m, vendor, "key_hosts");
	add_variable_hosts(m, vendor);
	add_servers(m, vendor);
	put_rule(m, (struct item){ .method = NULL });
}

/* Only a POST can buy something.  Its key may be in its body. */
static void
put_second_key(struct map *m, const char *vendor)
{
	const bool	 only_replays = m->attempt->choices.only_replays;
	struct item	 r = { .method = "POST", .account = vendor,
			    .as = "second_key", .unless_free = true };
	const struct conf_provider *p = conf_find_provider(m->shipped, vendor);

	if (sdks_is_exempt(vendor) ||
	    (sdks_is_named(vendor) && !only_replays)) {
		put_exempt(m, vendor);
		return;
	}
	if (only_replays) {
		r = (struct item){ .as = "withheld" };
		add_vendor(m, vendor, NULL);
		put_rule(m, r);
		r.method = WRITING;
	} else if (p != NULL) {
		add_hosts(m, p->desc, "gateway.free_hosts");
		if (strcmp(vendor, "openai") == 0)
			add_url(m, TRACES, strlen(TRACES));
		put_rule(m, (struct item){ .method = NULL });
	}
	add_vendor(m, vendor, "key_hosts");
	add_variable_hosts(m, vendor);
	put_rule(m, r);
	/* The user's own server may have other services, which need no key. */
	for (const struct held *s = m->held; s < m->held + m->count; s++)
		if (s->is_moved && strcmp(s->vendor, vendor) == 0)
			add_url(m, s->base, s->len);
	r.digest = "";
	put_rule(m, r);
}

/* A placeholder at such a host needs other advice than the program's key. */
static void
put_unknown_hosts(struct map *m)
{
	const char *rest = PRELOAD_GENERATIONS "(?= .*credential$)";

	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		put_kept(m, s, true);
	buf_puts(&m->where, ANY_HTTPS);
	put_rule(m, (struct item){ .method = "POST", .rest = POSTGREST });
	buf_puts(&m->where, ANY_HTTPS);
	if (m->attempt->owns_sandbox) {
		put_rule(m, (struct item){ .method = "POST", .rest = rest,
		    .as = "not_mocked" });
		return;
	}
	put_rule(m, (struct item){ .method = "POST", .rest = rest,
	    .digest = buf_text(&m->placeholders), .as = "misplaced" });
	buf_puts(&m->where, ANY_HTTPS);
	put_rule(m, (struct item){ .method = "POST", .rest = rest,
	    .as = "unknown_host" });
}

/*
 * A proxy's results still lie on the vendor's hosts, and an SDK may add its key
 * to a download.  That needs no key, and so is sent without one.
 */
static void
put_misplaced(struct map *m)
{
	const struct held	*s, *end = m->held + m->count;
	const char		*ours = buf_text(&m->placeholders);

	for (s = m->held; s < end; s++) {
		add_hosts(m, s->desc, "gateway.free_hosts");
		put_rule(m, (struct item){ .method = "GET", .digest = ours,
		    .account = s->kind->prefix, .as = "keyless" });
	}
	for (s = m->held; s < end; s++) {
		add_url(m, s->base, s->len);
		add_hosts(m, s->desc, "gateway.free_hosts");
	}
	for (const struct sdk *sdk = sdks_list(); sdk->vendor != NULL; sdk++)
		add_vendor(m, sdk->vendor, "key_hosts");
	put_rule(m, (struct item){ .digest = ours, .as = "misplaced" });
}

/* The module itself finds the credentials of such a request. */
static void
put_protected(struct map *m)
{
	for (const struct protected_host *h = protected_host_list();
	    h->origin[0] != '\0'; h++) {
		if (strcmp(h->origin, m->attempt->origin) != 0)
			add_url(m, h->origin, strlen(h->origin));
		put_rule(m, (struct item){ .account = h->account,
		    .as = "protected" });
	}
}

static void
put_kept_hosts(struct map *m)
{
	for (const struct protected_host *h = protected_host_list_kept();
	    h->origin[0] != '\0'; h++)
		add_url(m, h->origin, strlen(h->origin));
	put_rule(m, (struct item){ .method = NULL });
}

static void
put_rules(struct map *m)
{
	const struct held	*s, *end = m->held + m->count;
	const struct sdk	*sdk;

	for (sdk = sdks_list(); sdk->vendor != NULL; sdk++)
		put_kept(m, sdk, false);
	put_saved(m);
	put_kept_hosts(m);
	put_protected(m);
	for (s = m->held; s < end; s++)
		put_base(m, s);
	for (s = m->held; s < end; s++) {
		if (!s->is_moved)
			put_hosts(m, s, s->digest, "vendor");
		if (!s->is_moved && s->is_replaced)
			put_hosts(m, s, m->ours, "payonce");
	}
	put_misplaced(m);
	for (s = m->held; s < end; s++) {
		/* A replay has only placeholders to compare a key with. */
		if (m->attempt->choices.only_replays)
			put_hosts(m, s, "", "vendor");
		if (!s->is_moved)
			add_hosts(m, s->desc, "gateway.free_hosts");
		put_rule(m, (struct item){ .method = WRITING,
		    .account = s->kind->prefix, .as = "keyless" });
	}
	put_questions(m);
	for (sdk = sdks_list(); sdk->vendor != NULL; sdk++)
		put_second_key(m, sdk->vendor);
	put_unknown_hosts(m);
}

/* ---- a sandbox, whose mock takes any key --------------------------------- */

/* A download without a key is free, and may be one of the program's inputs. */
static void
put_free_hosts(struct map *m, const struct desc *d, struct item r)
{
	add_hosts(m, d, "gateway.free_hosts");
	r.digest = "";
	put_rule(m, r);
	add_hosts(m, d, "gateway.free_hosts");
	r.digest = NULL;
	r.method = WRITING;
	put_rule(m, r);
	add_hosts(m, d, "gateway.free_hosts");
	put_rule(m, (struct item){ .method = NULL });
}

static void
put_mocked_base(struct map *m, struct jtext account, struct item r)
{
	char	 base[TEXT_MAX];

	(void)text_of(jtext_child(account, "base"), "", base);
	add_url(m, base, strlen(base));
	put_rule(m, r);
}

/* The base of a hand-written vendor is the mock's own address. */
static void
put_mocked_hosts(struct map *m, struct jtext account, struct item r)
{
	char			 name[TEXT_MAX];
	const struct conf_provider *p = conf_find_provider(m->shipped,
				    text_of(jtext_child(account, "provider"),
				    "", name));

	if (p != NULL) {
		const char *usual = provider_base(p->provider);

		put_free_hosts(m, p->desc, (struct item){ .account = r.account,
		    .as = "keyless" });
		add_url(m, usual, url_origin_len(usual));
		add_hosts(m, p->desc, "key_hosts");
		add_variable_hosts(m, name);
	}
	(void)text_of(jtext_child(account, "base"), "", name);
	if (strncmp(name, "https:", strlen("https:")) == 0)
		add_url(m, name, url_origin_len(name));
	put_rule(m, r);
}

static void
put_mocked(struct map *m, void (*put)(struct map *, struct jtext, struct item))
{
	struct jtext_iter	 it;
	struct jtext		 account;
	char			 prefix[TEXT_MAX];

	jtext_iter_init(&it, report_member(m->attempt, "accounts"));
	while (jtext_iter_next(&it, NULL, &account))
		put(m, account, (struct item){ .as = "payonce", .account =
		    text_of(jtext_child(account, "prefix"), "", prefix) });
}

static void
put_not_mocked(struct map *m, const char *vendor)
{
	const struct item r = { .account = vendor, .as = "not_mocked" };
	const struct conf_provider *p = conf_find_provider(m->shipped, vendor);

	if (p != NULL)
		put_free_hosts(m, p->desc, r);
	add_vendor(m, vendor, "key_hosts");
	add_variable_hosts(m, vendor);
	put_rule(m, r);
}

/* Only --keep lets a request reach a vendor. */
static void
put_sandbox_rules(struct map *m)
{
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		put_kept(m, s, false);
		if (sdks_is_named(s->vendor))
			put_exempt(m, s->vendor);
	}
	put_kept_hosts(m);
	put_mocked(m, put_mocked_base);
	put_mocked(m, put_mocked_hosts);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++)
		put_not_mocked(m, s->vendor);
	put_unknown_hosts(m);
}

/* ---- the accounts -------------------------------------------------------- */

/* It is in the map even where the program does not get it. */
static void
add_placeholder(struct map *m, struct held *s, const char *key_digest)
{
	SCOPED_TEXT char *placeholder =
	    keyring_placeholder(m->attempt, s->vendor);
	char digest[SHA256_TEXT] = "";

	m->has_failed |= keyring_digest(placeholder, digest) != 0;
	buf_printf(&m->placeholders, "|%s", digest);
	(void)snprintf(s->digest, sizeof(s->digest), "(%s|%s)", key_digest,
	    digest);
}

static void
add_held(struct map *m, const struct conf_kind *k)
{
	const char		*vendor = provider_secret_name(k->api);
	const struct ring_key	*key = keyring_find(vendor);
	const struct conf_provider *shipped = conf_find_provider(m->shipped,
				    k->provider);
	struct held		*s = &m->held[m->count];
	const char		*usual = shipped != NULL ?
				    provider_base(shipped->provider) : "";

	/* A shared instance may also have the keys of other runs. */
	if (key->state < RING_EXPORTED || m->count == SDKS)
		return;
	m->count++;
	*s = (struct held){ .kind = k, .vendor = vendor,
	    .base = provider_base(k->api),
	    .desc = conf_find_provider(m->conf, k->provider)->desc,
	    .is_replaced = key->is_replaced,
	    .is_adopted = key->state == RING_ADOPTED };
	s->len = strlen(s->base) - strlen(conf_prefix_version(k));
	s->is_moved = url_origin_len(usual) != url_origin_len(s->base) ||
	    strncmp(usual, s->base, url_origin_len(usual)) != 0;
	find_key_header(s->desc, s->header);
	if (s->is_adopted)
		(void)strlcpy(s->digest, key->digest, sizeof(s->digest));
	else
		add_placeholder(m, s, key->digest);
}

/* The longest base URL comes first, and then an account at its own vendor. */
static int
compare_held(const void *x, const void *y)
{
	const struct held *a = x, *b = y;

	if (a->len != b->len)
		return a->len > b->len ? -1 : 1;
	if (a->is_moved != b->is_moved)
		return a->is_moved - b->is_moved;
	return strcmp(a->kind->prefix, b->kind->prefix);
}

static void
put_key_headers(struct map *m)
{
	char name[NAME_LEN], quoted[NAME_LEN + 3];

	jout_array(m->out, "keys");
	jout_string(m->out, NULL, "?key");
	for (size_t i = 0; i < m->conf->nproviders; i++) {
		find_key_header(m->conf->providers[i].desc, name);
		(void)snprintf(quoted, sizeof(quoted), ",\"%s\"", name);
		if (strstr(buf_text(m->out), quoted) == NULL)
			jout_string(m->out, NULL, name);
	}
	jout_end_array(m->out);
}

static void
put_members(struct map *m)
{
	m->has_failed |= keyring_digest(m->attempt->key, m->ours) != 0;
	buf_printf(&m->placeholders, "(%s", m->ours);
	for (size_t i = 0; i < m->conf->nkinds; i++)
		if (m->conf->kinds[i].account == &m->conf->kinds[i])
			add_held(m, &m->conf->kinds[i]);
	qsort(m->held, m->count, sizeof(*m->held), compare_held);
	buf_putc(&m->placeholders, ')');
	put_key_headers(m);
	jout_array(m->out, "rules");
	if (m->attempt->owns_sandbox)
		put_sandbox_rules(m);
	else
		put_rules(m);
	/* The last rule matches every request, and lets it through. */
	jout_object(m->out, NULL);
	jout_string(m->out, "if", "");
	jout_end_object(m->out);
	jout_end_array(m->out);

	SCOPED_TEXT char *origins = mem_printf("^(%s)$", buf_text(&m->origins));

	jout_string(m->out, "origins", origins);
}

/* A sandbox's gateway lists its accounts, and so its files are not read. */
static int
load_confs(struct map *m, char **ret_error)
{
	const struct run_instance *own = m->attempt->own;

	m->shipped = models_parse_conf("");
	if (own != NULL)
		m->settled = instance_load_conf(&own->options, NULL);
	if (m->settled == NULL)
		m->settled = models_parse_conf("");
	if (m->shipped == NULL || m->settled == NULL)
		return PO_EINVAL;
	if (own != NULL)
		return conf_load(own->conf, &m->conf, ret_error);
	m->conf = models_parse_conf("");
	return m->conf != NULL ? 0 : PO_EINVAL;
}

static void
map_done(struct map *m)
{
	buf_done(&m->origins);
	buf_done(&m->where);
	buf_done(&m->placeholders);
	conf_free(&m->conf);
	conf_free(&m->shipped);
	conf_free(&m->settled);
}

bool
preload_map_put(const struct attempt *a, const char *saved, struct buf *out)
{
	SCOPED(map_done) struct map m = {
		.attempt = a,
		.out = out,
		.saved = saved,
		.origins.max = MAP_MAX,
		.where.max = MAP_MAX,
		.placeholders.max = MAP_MAX,
	};
	SCOPED_TEXT char *error = NULL;

	if (load_confs(&m, &error) != 0) {
		if (error != NULL)
			cli_fail(a->cli, NULL, "%s", error);
		return false;
	}
	put_members(&m);
	return !m.has_failed && buf_status(&m.origins) == 0 &&
	    buf_status(&m.placeholders) == 0 && buf_status(out) == 0;
}

/*
 * settings.c - the settings that a state directory remembers.
 *
 * They may hold a budget, so they apply until others are given.  They may also
 * hold an address, to which a later command's key must not go by accident.
 * settings.keys has the digests of the keys that they were given with.
 */
#include <string.h>

#include "common/choice.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/lib/report/report.h"

enum { TEXT_MAX = 1 << 20 };

/* The value of a setting that decides where a key is sent, or NULL. */
static const char *
address_in(const struct conf_plan *p, const struct desc_item *item)
{
	if (!text_is_same(item->file, p->site->conf) || item->nvalues == 0)
		return NULL;
	if (strcmp(item->key, "base") == 0 || strcmp(item->key, "proxy") == 0 ||
	    strcmp(item->key, "key_hosts") == 0)
		return item->values[0];
	for (size_t i = 0; i < item->nvalues; i++)
		if (strstr(item->values[i], "http://") != NULL ||
		    strstr(item->values[i], "https://") != NULL)
			return item->values[i];
	return NULL;
}

static bool
is_below(const char *url, const char *base)
{
	const size_t	 len = strlen(base);

	return strncmp(url, base, len) == 0 && strchr("/", url[len]) != NULL;
}

/* Whether a URL, or a bare host, is on the server of this base URL. */
static bool
has_host(const char *address, const char *base)
{
	const char	*scheme = strstr(address, "://");
	const char	*host = strstr(base, "://") + 3;
	const size_t	 len = strcspn(host, "/");

	if (scheme != NULL)
		address = scheme + 3;
	return strncmp(address, host, len) == 0 &&
	    strchr("/", address[len]) != NULL;
}

/*
 * A command means the base URL beside its key.  Without one it means the vendor
 * itself, unless the settings were given with that very key.
 */
static bool
is_meant(const struct vendor *v, const struct desc_item *item,
    const char *address, bool is_known)
{
	if (v->base[0] == '\0')
		return is_known;
	if (strcmp(item->key, "base") == 0)
		return is_below(address, v->base) || is_below(v->base, address);
	return is_known || has_host(address, v->base);
}

static int
refuse(const struct conf_plan *p, const struct vendor *v, const char *address)
{
	char path[SITE_PATH_MAX];
	SCOPED_TEXT char *quoted = words_quote(directory_path(p->site,
	    "settings.conf", path));

	cli_fail(p->site->cli, NULL, "the remembered settings in %s would send "
	    "the key for %s to %s, but %s%s; nothing was sent\n"
	    "  next: remove that address from the file; or, before any \"--\", "
	    "add one of\n"
	    "    --settings /dev/null    (forgets all of these settings)\n"
	    "    --settings %s    (sends this key there)", path, v->name,
	    address, v->base[0] != '\0' ? "its base URL is " : "they were not "
	    "given with this key", v->base, text_or(quoted, path));
	return EXIT_CODE_FAILED;
}

static int
check_vendor(const struct conf_plan *p, const struct vendor *v,
    const char *origin, bool is_known)
{
	const struct desc	*d;
	const char		*api, *address;
	size_t			 at = 0;

	while ((api = vendor_next_api(p, v, &at)) != NULL) {
		d = conf_find_provider(p->conf, api)->desc;
		for (size_t i = 0; i < d->count; i++)
			if ((address = address_in(p, &d->items[i])) != NULL &&
			    (origin == NULL || !has_host(address, origin)) &&
			    !is_meant(v, &d->items[i], address, is_known))
				return refuse(p, v, address);
	}
	return 0;
}

int
settings_check(const struct conf_plan *p, const struct vendor *v, size_t count,
    const char *origin)
{
	SCOPED_TEXT char *known = directory_read(p->site, "settings.keys");

	for (; count > 0; v++, count--)
		if (check_vendor(p, v, origin, known != NULL &&
		    strstr(known, v->digest) != NULL) != 0)
			return EXIT_CODE_FAILED;
	return 0;
}

static void
name_lost_budget(const struct conf_plan *p, const struct conf_budget *old)
{
	const char	*fate = "remove";
	char		 limit[80];

	for (const struct conf_budget *b = p->conf->budgets;
	    b < p->conf->budgets + p->conf->nbudgets; b++) {
		if (strcmp(b->name, old->name) != 0)
			continue;
		if (text_is_same(b->hard, old->hard) &&
		    text_is_same(b->per, old->per) &&
		    text_is_same(b->currency, old->currency) &&
		    text_is_same(b->kind, old->kind) &&
		    text_is_same(b->provider, old->provider) &&
		    text_is_same(b->customer, old->customer) &&
		    text_is_same(b->job, old->job))
			return;
		fate = "change";
	}
	words_price(text_or(old->hard, old->soft), old->currency, limit,
	    sizeof(limit));
	cli_fail(p->site->cli, NULL, "warning: these settings %s the "
	    "remembered budget %s (%s, per = %s); `payonce budget` sets a "
	    "limit that no settings file replaces", fate, old->name, limit,
	    old->per);
}

static void
name_lost_budgets(const struct conf_plan *p, const char *old_settings)
{
	SCOPED(conf_free) struct conf *old = instance_load_conf(
	    &(struct instance){ .state = p->site->dir }, old_settings);

	for (size_t i = 0; old != NULL && i < old->nbudgets; i++)
		name_lost_budget(p, &old->budgets[i]);
	if (old == NULL && strstr(old_settings, "budget") != NULL)
		cli_fail(p->site->cli, NULL, "warning: these settings replace "
		    "remembered ones that no longer load, and their budgets");
}

/* After a crash between the writes, no key counts as given with them. */
int
settings_save(const struct conf_plan *p, const struct vendor *v, size_t count)
{
	SCOPED_TEXT char *old = directory_read(p->site, "settings.conf");
	SCOPED_TEXT char *known = NULL;
	SCOPED_BUF struct buf text = { .max = TEXT_MAX };

	if (old != NULL && !text_is_same(old, p->settings))
		name_lost_budgets(p, old);
	if (text_is_same(old, p->settings))
		known = directory_read(p->site, "settings.keys");
	else if (directory_write(p->site, "settings.keys", "") != 0 ||
	    directory_write(p->site, "settings.conf", p->settings) != 0)
		return EXIT_CODE_FAILED;
	if (known != NULL && strlen(known) < TEXT_MAX / 2)
		buf_puts(&text, known);
	for (; count > 0; v++, count--)
		if (strstr(buf_text(&text), v->digest) == NULL)
			buf_printf(&text, "%s\n", v->digest);
	if (text_is_same(known, buf_text(&text)))
		return 0;
	return directory_write(p->site, "settings.keys", buf_text(&text));
}

void
settings_announce(const struct conf_plan *p)
{
	SCOPED_BUF struct buf list = { .max = TEXT_MAX };

	if (p->settings == NULL ||
	    p->settings[strspn(p->settings, " \t\r\n")] == '\0')
		return;
	for (size_t i = 0; i < p->conf->nbudgets; i++)
		buf_printf(&list, ", budget %s", p->conf->budgets[i].name);
	if (p->conf->has_resend)
		buf_puts(&list, ", unknown { }");
	if (p->conf->retain.content_s > 0 || p->conf->retain.tasks_s > 0)
		buf_puts(&list, ", retain { }");
	for (size_t i = 0; i < p->conf->nproviders; i++) {
		const struct desc_item *base = desc_find(
		    p->conf->providers[i].desc, "base");

		if (base != NULL && address_in(p, base) != NULL &&
		    strstr(buf_text(&list), base->values[0]) == NULL)
			buf_printf(&list, ", %s", base->values[0]);
	}
	cli_fail(p->site->cli, NULL, "using the remembered settings in "
	    "%s/settings.conf%s%s", p->site->dir,
	    text_if(buf_left(&list) > 0, ":"),
	    buf_text(&list) + (buf_left(&list) > 0));
}

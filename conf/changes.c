/*
 * changes.c - compares two configurations; see changes.h.
 *
 * A connection string, a URL, a command or a provider's header may contain a
 * secret.  A value is therefore shown only if its key is listed here.
 */
#include "conf/changes.h"

#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/parse.h"

enum { VALUE_MAX = 4 << 20 };

static const char *const	 public_keys[] = { "action", "below", "breaker",
    "breaker_cooldown", "breaker_probe_queued", "by", "concurrency",
    "concurrency_total", "content", "currency", "customer", "durable_storage",
    "estimate", "events", "half_price", "idle", "key_life", "kinds", "lease",
    "limit", "listen", "local", "lossless_failover",
    "max_artifact", "max_limit",
    "may_decide", "max_requeues", "model", "models",
    "name", "of", "owner", "pass", "per", "per_day", "poll_deadline", "price",
    "provider", "providers", "rate", "read", "receipt_retention", "reclaim",
    "region", "retire_on_stop", "run_dir", "sandbox", "secrets_dir",
    "shared_artifacts", "soft", "sql_orders", "state_dir", "stop_timeout",
    "submit_workers", "tasks", "timeout", "user", "wait", "worker_path", NULL };

static int	list_options(cfg_t *, const char *prefix, struct desc *);

static int
list_value(cfg_opt_t *opt, const char *prefix, struct desc *d)
{
	const bool is_list = (opt->flags & CFGF_LIST) != 0;
	SCOPED_TEXT char *key = mem_printf("%s%s", prefix, opt->name);
	SCOPED_BUF struct buf b = { .max = VALUE_MAX };

	buf_puts(&b, text_if(is_list, "{"));
	for (unsigned int i = 0; i < cfg_opt_size(opt); i++)
		buf_printf(&b, "%s%s", text_if(i > 0, ", "),
		    cfg_opt_getnstr(opt, i));
	buf_puts(&b, text_if(is_list, "}"));
	if (key == NULL || buf_status(&b) != 0)
		return PO_ENOMEM;
	return desc_set(d, key, (const char *[]){ buf_text(&b) }, 1, NULL, 0);
}

/* A section is an item without values.  A kind goes by its name alone. */
static int
list_section(cfg_t *sec, const char *outer, struct desc *d)
{
	const char *title = cfg_title(sec);
	SCOPED_TEXT char *prefix = NULL;

	if (title == NULL)
		prefix = mem_printf("%s%s: ", outer, sec->name);
	else if (strcmp(sec->name, "kind") == 0)
		prefix = mem_printf("%s: ", title);
	else
		prefix = mem_printf("%s %s: ", sec->name, title);
	if (prefix == NULL)
		return PO_ENOMEM;

	const int rc = desc_set(d, prefix, &title, 0, NULL, 0);

	if (rc != 0)
		return rc;
	return list_options(sec, prefix, d);
}

/* Providers are compared after their files and sections have been merged. */
static int
list_options(cfg_t *sec, const char *prefix, struct desc *d)
{
	int	 rc = 0;

	for (cfg_opt_t *o = sec->opts; rc == 0 && o->name != NULL; o++) {
		if (o->type != CFGT_SEC && (o->flags & CFGF_MODIFIED) != 0)
			rc = list_value(o, prefix, d);
		if (o->type != CFGT_SEC || strcmp(o->name, "provider") == 0)
			continue;
		for (unsigned int i = 0; rc == 0 && i < cfg_opt_size(o); i++)
			rc = list_section(cfg_opt_getnsec(o, i), prefix, d);
	}
	return rc;
}

int
changes_list_settings(const struct parse *p, struct desc **ret)
{
	const int	 rc = desc_new("settings", ret);

	if (rc != 0)
		return rc;
	return list_options(p->cfg, "", *ret);
}

static bool
is_same(const struct desc_item *a, const struct desc_item *b)
{
	if (a == NULL || b == NULL || a->nvalues != b->nvalues)
		return false;
	for (size_t i = 0; i < a->nvalues; i++)
		if (strcmp(a->values[i], b->values[i]) != 0)
			return false;
	return true;
}

/* The next key that differs, or NULL.  *at is 0 at first. */
static const struct desc_item *
next_change(const struct desc *old, const struct desc *next, size_t *at)
{
	while (*at < next->count) {
		const struct desc_item	*item = &next->items[(*at)++];

		if (!is_same(item, desc_find(old, item->key)))
			return item;
	}
	while (*at < next->count + old->count) {
		const struct desc_item	*item =
					    &old->items[(*at)++ - next->count];

		if (desc_find(next, item->key) == NULL)
			return item;
	}
	return NULL;
}

static bool
is_public(const char *key)
{
	const char	*blank = strrchr(key, ' ');
	const char	*name = blank != NULL ? blank + 1 : key;

	for (size_t i = 0; public_keys[i] != NULL; i++)
		if (strcmp(public_keys[i], name) == 0)
			return true;
	return false;
}

static const char *
value_of(const struct desc_item *item)
{
	return item != NULL ? item->values[0] : "(unset)";
}

void
changes_put_settings(const struct desc *old, const struct desc *next,
    struct buf *out)
{
	const struct desc_item	*item;
	size_t			 at = 0;

	while ((item = next_change(old, next, &at)) != NULL) {
		const struct desc_item	*from = desc_find(old, item->key);
		const struct desc_item	*to = desc_find(next, item->key);
		const char *blank = text_if(item->nvalues > 0, " ");

		if (item->nvalues > 0 && is_public(item->key))
			buf_printf(out, "%s %.200s -> %.200s\n", item->key,
			    value_of(from), value_of(to));
		else if (from == NULL)
			buf_printf(out, "%s%sadded\n", item->key, blank);
		else if (to == NULL)
			buf_printf(out, "%s%sremoved\n", item->key, blank);
		else
			buf_printf(out, "%s%schanged\n", item->key, blank);
	}
}

static void
put_provider(const struct desc *old, const struct desc *next, struct buf *out)
{
	const struct desc_item	*item;
	size_t			 at = 0, count = 0;

	while ((item = next_change(old, next, &at)) != NULL) {
		if (count++ == 0)
			(void)buf_printf(out, "provider %s:", next->name);
		(void)buf_printf(out, "%s %s", text_if(count > 1, ","),
		    strcmp(item->key, "cost.imported") == 0 ? "prices" :
		    item->key);
	}
	if (count > 0)
		(void)buf_puts(out, " changed\n");
}

void
changes_put_providers(const struct conf *old, const struct conf *next,
    struct buf *out)
{
	for (size_t i = 0; i < next->nproviders; i++) {
		const struct desc		*d = next->providers[i].desc;
		const struct conf_provider	*p = conf_find_provider(old,
						    d->name);

		if (p == NULL)
			(void)buf_printf(out, "provider %s: added\n", d->name);
		else
			put_provider(p->desc, d, out);
	}
	for (size_t i = 0; i < old->nproviders; i++) {
		const char	*name = old->providers[i].desc->name;

		if (conf_find_provider(next, name) == NULL)
			(void)buf_printf(out, "provider %s: removed\n", name);
	}
}

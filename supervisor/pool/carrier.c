/*
 * carrier.c - the kind of a kind's carriers, added when the database needs it.
 */
#include <stdio.h>
#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/batch/carrier.h"
#include "supervisor/base/usable.h"
#include "supervisor/supervisor.h"

/* Each worker holds a whole file in memory. */
#define SUBMIT_WORKERS	2

/* Without a provider of its rows' kind, it only collects what was sent. */
void
carrier_update(struct super *super, struct kind *k)
{
	static const struct conf_kind	 removed = { .timeout_s = 3600,
					    .max_requeues = 3 };
	const struct conf_kind		*rows = k->rows->conf != NULL ?
					    k->rows->conf : &removed;
	const struct conf_provider	*p;

	if (conf_carrier(super->conf, rows) != NULL)
		(void)snprintf(k->carrier_provider, sizeof(k->carrier_provider),
		    "%s" CARRIER_PROVIDER, rows->provider);
	k->conf = NULL;
	if ((p = conf_find_provider(super->conf, k->carrier_provider)) == NULL)
		return;
	k->carrier_conf = (struct conf_kind){
		.name = k->name, .provider = k->carrier_provider,
		.api = p->provider,
		.concurrency = (int)carrier_limits(p->provider)->open,
		.submit_workers = SUBMIT_WORKERS,
		.sync_workers = SUBMIT_WORKERS,
		.poll_deadline_s = carrier_deadline_s(p->provider),
		.timeout_s = rows->timeout_s, .breaker = rows->breaker,
		.breaker_cooldown_s = rows->breaker_cooldown_s,
		.max_requeues = rows->max_requeues
	};
	k->conf = &k->carrier_conf;
}

static struct kind *
kind_get(struct super *super, const char *name)
{
	if (kind_find(super, name) == NULL && kind_add(super, name) != 0)
		return NULL;
	return kind_find(super, name);
}

static void
serve(struct super *super, const char *rows_name, const char *provider)
{
	char		 name[2 * LIM_WORD];
	struct kind	*rows, *k;

	(void)snprintf(name, sizeof(name), "%s" CARRIER_KIND, rows_name);
	if ((rows = kind_get(super, rows_name)) == NULL ||
	    (k = kind_get(super, name)) == NULL || k->conf != NULL)
		return;
	k->rows = rows;
	(void)strlcpy(k->carrier_provider, provider,
	    sizeof(k->carrier_provider));
	(void)kind_update(super);	/* all kinds are there */
	claim_want(super, name, true);
	log_info("kind=%s: carries the vendor batches of %s", name, rows_name);
}

void
carrier_serve(struct super *super, struct kind *rows)
{
	if (conf_carrier(super->conf, rows->conf) != NULL)
		serve(super, rows->name, "");
}

void
carrier_list_providers(struct super *super, struct array *ret)
{
	const struct conf	*conf = super->conf;
	char			 name[2 * LIM_WORD];

	for (size_t i = 0; i < conf->nproviders; i++) {
		if (conf->providers[i].carrier == NULL)
			continue;
		(void)snprintf(name, sizeof(name), "%s" CARRIER_PROVIDER,
		    conf->providers[i].desc->name);
		if (usable_has_key(conf, name))
			array_put_text(ret, name);
	}
}

void
carrier_serve_sent(struct super *super, const char *list)
{
	if (list == NULL || *list == '\0')
		return;

	SCOPED_TEXT char *copy = mem_strdup(list);

	for (char *rest = copy; rest != NULL;) {
		char *provider = strsep(&rest, "\n");
		const char *kind = strsep(&provider, " ");

		if (provider != NULL)
			serve(super, kind, provider);
	}
}

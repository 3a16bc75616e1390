/*
 * guest_rules.c - whether a batch's settings let it share the runs' database.
 *
 * Most settings concern only the payonced that reads them.  The others would
 * reach the tasks of runs, or name kinds and jobs that are not the batch's.
 */
#include <string.h>

#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/guest.h"
#include "frontend/lib/command/settings_file.h"

/* The name of a kind of vendor batches must fit in 64 bytes. */
enum { PROVIDER_MAX = 37 };

static const char *
find_section(const struct conf *conf)
{
	if (conf->nkinds > 0)
		return "its settings have a kind or a webhook";
	if (conf->retain.content_s > 0 || conf->retain.tasks_s > 0)
		return "its settings have retain { }";
	if (conf->store.url != NULL)
		return "its settings have store { }";
	if (conf->gateway.listen != NULL || conf->console.listen != NULL)
		return "its settings start a gateway or a console";
	for (size_t i = 0; i < conf->nbudgets; i++)
		if (conf->budgets[i].job != NULL)
			return "its settings have a budget of one job";
	return NULL;
}

/* The database has one copy of these for each provider. */
static bool
is_published(const char *key)
{
	/* All of a user's sites have the same imported list. */
	if (strcmp(key, "cost.imported") == 0)
		return false;
	return strncmp(key, "cost.", 5) == 0 ||
	    strncmp(key, "prompt.", 7) == 0 || strncmp(key, "answer.", 7) == 0;
}

static bool
has_rules_of(const struct desc *a, const struct desc *b)
{
	const struct desc_item	*own;

	for (const struct desc_item *i = b->items; i < b->items + b->count;
	    i++) {
		if (!is_published(i->key))
			continue;
		if ((own = desc_find(a, i->key)) == NULL ||
		    own->nvalues != i->nvalues)
			return false;
		for (size_t n = 0; n < i->nvalues; n++)
			if (strcmp(own->values[n], i->values[n]) != 0)
				return false;
	}
	return true;
}

static bool
agrees_with_runs(const struct conf *conf, const char *provider,
    const char *runs)
{
	SCOPED(conf_free) struct conf *theirs = instance_load_conf(
	    &(struct instance){ .state = runs }, NULL);

	if (theirs == NULL)
		return true;

	const struct conf_provider *a = conf_find_provider(conf, provider);
	const struct conf_provider *b = conf_find_provider(theirs, provider);

	return a == NULL || b == NULL ||
	    (has_rules_of(a->desc, b->desc) && has_rules_of(b->desc, a->desc));
}

/* The keeper reports settings that cannot be read. */
const char *
guest_rules_obstacle(const struct instance *o, const char *runs)
{
	SCOPED(conf_free) struct conf *conf = NULL;
	char error[DECODE_ERROR_MAX], *text = NULL;

	if (o->has_steps)
		return "its template is a job of steps";
	if (strlen(o->provider) > PROVIDER_MAX)
		return "its provider's name is too long";
	if (o->settings == NULL && runs == NULL)
		return NULL;
	if (o->settings == NULL)
		conf = instance_load_conf(o, "");
	else if ((text = settings_file_read(o->settings, error)) != NULL)
		conf = instance_load_conf(o, text);
	settings_file_free(text);
	if (conf == NULL)
		return NULL;

	const char *why = find_section(conf);

	if (why != NULL || runs == NULL ||
	    agrees_with_runs(conf, o->provider, runs))
		return why;
	return "its provider's prices, prompts or answers differ from those in "
	    "the runs' settings";
}

/*
 * limit.c - the rate limit of one model under one key.
 *
 * Owns struct limit.  Callers choose the models, so entries are made on demand
 * and expire.  The list has the most recently used one first.
 */
#include "supervisor/pool/limit.h"

#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "supervisor/supervisor.h"

enum { LIMITS_MAX = 1024, IDLE_MS = 25 * 3600 * 1000 };

static void
limit_free(struct limit *l)
{
	refusal_done(&l->refusals);
	mem_free(l->key);
	mem_free(l->model);
	mem_free(l->detail);
	mem_free(l);
}

static struct limit *
limit_new(const char *key, const char *model)
{
	struct limit *l = mem_alloc(sizeof(*l));

	if (l == NULL)
		return NULL;
	l->key = mem_strdup(key);
	l->model = mem_strdup(model);
	if (l->key == NULL || l->model == NULL) {
		limit_free(l);
		return NULL;
	}
	return l;
}

struct limit *
limit_get(struct super *super, const struct kind *k, const char *model)
{
	const char *key = text_or(k->key, k->name);
	struct limit *l;

	model = text_or_empty(model);
	TAILQ_FOREACH(l, &super->limits, link)
		if (strcmp(l->model, model) == 0 && strcmp(l->key, key) == 0)
			break;
	if (l != NULL)
		TAILQ_REMOVE(&super->limits, l, link);
	else if ((l = limit_new(key, model)) != NULL)
		super->nlimits++;
	else
		return NULL;
	TAILQ_INSERT_HEAD(&super->limits, l, link);
	l->used_at = mono_now();
	return l;
}

static void
drop(struct super *super, struct limit *l)
{
	TAILQ_REMOVE(&super->limits, l, link);
	super->nlimits--;
	limit_free(l);
}

void
limit_expire(struct super *super)
{
	struct limit	*l;

	while ((l = TAILQ_LAST(&super->limits, limit_list)) != NULL &&
	    (super->nlimits > LIMITS_MAX ||
	    mono_diff_ms(mono_now(), l->used_at) > IDLE_MS))
		drop(super, l);
}

void
limit_done(struct super *super)
{
	while (super->nlimits > 0)
		drop(super, TAILQ_FIRST(&super->limits));
}

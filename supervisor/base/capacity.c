/*
 * capacity.c - how much work a kind may have, and what a stopping host takes.
 */
#include <sys/param.h>

#include <stdcountof.h>

#include "supervisor/supervisor.h"

unsigned int
kind_limit(const struct kind *k)
{
	if (k->conf == NULL)
		return 0;
	return (unsigned int)MAX(k->conf->concurrency, 0);
}

bool
stop_uploads(const struct super *super)
{
	return super->state == SUPER_STOPPING && super->conf->store.url != NULL;
}

bool
stop_polls(const struct super *super)
{
	/* A task that is not marked yet may still win its mark. */
	static const enum tstate awaited[] = { TS_SUBMIT, TS_MARKING, TS_SENT,
	    TS_AGAIN, TS_SAVING_SYNC, TS_FETCH_SYNC, TS_LOST };

	if (super->state != SUPER_STOPPING)
		return false;
	for (size_t i = 0; i < countof(awaited); i++)
		if (super->ntasks[awaited[i]] > 0)
			return true;
	return false;
}

bool
stop_keeps_pool(const struct pool *p)
{
	if (p->role == ROLE_POLL)
		return stop_polls(p->super);
	return p->role == ROLE_STORE && stop_uploads(p->super);
}

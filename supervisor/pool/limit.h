/*
 * limit.h - the rate limit of one model under one key.
 */
#ifndef PAYONCE_SUPERVISOR_LIMIT_H
#define PAYONCE_SUPERVISOR_LIMIT_H

#include <sys/queue.h>

#include "supervisor/pool/hold.h"
#include "supervisor/pool/pace.h"
#include "supervisor/pool/refusal.h"

/* Per host.  The kinds that have the same key share it. */
struct limit {
	TAILQ_ENTRY(limit)	 link;
	char			*key;		/* the path of its file */
	char			*model;		/* "": none */
	char			*detail;	/* of its last pause, or NULL */
	struct mono		 used_at;
	struct brake		 brake;
	struct pace		 pace;
	struct refusal_history	 refusals;
};

TAILQ_HEAD(limit_list, limit);

/* NULL without memory.  The result is valid until limit_expire(). */
struct limit	*limit_get(struct super *, const struct kind *,
		    const char *model);
/* Frees those that have not been used for a long time. */
void		 limit_expire(struct super *);
void		 limit_done(struct super *);

#endif

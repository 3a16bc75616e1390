/*
 * kind.h - the kinds of tasks at run time, and the pools of their workers.
 */
#ifndef PAYONCE_SUPERVISOR_KIND_H
#define PAYONCE_SUPERVISOR_KIND_H

#include <sys/queue.h>

#include <stdint.h>

#include "common/mono.h"
#include "conf/conf.h"
#include "supervisor/pool/child.h"
#include "supervisor/pool/flow.h"
#include "supervisor/pool/forkserver.h"
#include "supervisor/pool/hold.h"
#include "supervisor/pool/limit.h"
#include "supervisor/pool/refusal.h"
#include "supervisor/pool/restart.h"
#include "supervisor/task/task.h"

struct array;

/* A class of tasks at run time; kind.c owns it, it lives until the end. */
struct kind {
	TAILQ_ENTRY(kind)	 link;
	char			*name;
	const struct conf_kind	*conf;		/* NULL: no longer configured */
	struct kind		*rows;		/* of carriers; else NULL */
	struct conf_kind	 carrier_conf;	/* their conf */
	char			 carrier_provider[72];
	struct brake		 brake;
	struct flow		 flow;
	char			*key;		/* its path, or NULL */
	uint64_t		 turn;		/* of its last submission */
	struct refusal_history	 refusals;
	unsigned int		 inflight;	/* tasks that we hold */
	unsigned int		 parked;	/* those with is_parked */
	unsigned int		 asked;		/* by the claim in flight */
	bool			 has_more;	/* a claim may find more */
	bool			 has_late;	/* or expired leases */
	bool			 sees_late;	/* the last look found some */
	/* Submissions last as long as their generation. */
	bool			 is_sync;
	bool			 has_polled;	/* a submission got an id */
	bool			 lacks_program;	/* so nothing is claimed */
	bool			 is_holding;	/* hold_kind is under way */
	bool			 is_doubted;	/* see hold_kind_doubt() */
	unsigned int		 checks;	/* see check.c; or 0 */
	bool			 checks_url;
	/* tick.c: its new tasks, heard of or claimed, since the last second */
	unsigned int		 news;
	unsigned int		 busy;		/* seconds to go on looking */
	/* tick.c: where the next claim starts, as tick() said; "": in front */
	char			 head[64];
	struct mono		 told_until;	/* hold.c: what people see */
	struct mono		 model_told_at;	/* hold.c */
};

/* The processes of one kind, provider and role; kind.c owns it. */
struct pool {
	TAILQ_ENTRY(pool)	 link;
	struct super		*super;
	struct kind		*kind;
	char			*provider;	/* NULL: local */
	enum worker_role	 role;
	uint64_t		 stamp;		/* of the configuration */
	uint64_t		 key_reads;	/* changes the stamp */
	struct task_list	 waiting;
	unsigned int		 nwaiting;
	struct child_list	 children;
	unsigned int		 nchildren;	/* all but GONE */
	/*
	 * A burst leaves many idle workers, so child.c keeps the counts that
	 * each turn of the loop needs.
	 */
	unsigned int		 in_state[CS_MAX];
	unsigned int		 nassigned;	/* tasks that workers have */
	struct restart		 restart;
	struct forkserver	 forkserver;
	bool			 is_warned;	/* provider is not defined */
};

/* carrier.c */
void	 carrier_serve(struct super *, struct kind *rows);
/* The providers whose vendor batches this host can poll. */
void	 carrier_list_providers(struct super *, struct array *ret);
/* Serves the kinds that payonce.sent_carriers() has listed. */
void	 carrier_serve_sent(struct super *, const char *list);
void	 carrier_update(struct super *, struct kind *);

/* kind.c */
int	 kind_add(struct super *, const char *name);
int	 kind_update(struct super *);	/* from super->conf */
/* Resumes the kinds whose missing program has appeared. */
void	 kind_find_programs(struct super *);
struct kind	*kind_find(struct super *, const char *name);
unsigned int	 kind_submit_room(struct super *, const struct kind *);
void	 kind_done(struct super *);
struct pool	*pool_get(struct super *, struct kind *, const char *provider,
		    enum worker_role);
unsigned int	 pool_limit(const struct pool *);
uint64_t	 pool_stamp(const struct pool *);
bool	 pool_is_webhook(const struct pool *);
/* pool_secret_path() is where its key would be; the caller frees. */
char	*pool_secret_path(const struct pool *);
/* pool_is_shared(): one process has all tasks of the pool. */
bool	 pool_is_shared(const struct pool *);
void	 pool_push(struct pool *, struct task *);
void	 pool_remove(struct task *);

#endif

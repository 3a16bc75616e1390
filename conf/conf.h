/*
 * conf.h - payonce.conf and the provider files, parsed and checked as a whole.
 *
 * conf_load() either returns a complete, checked configuration or an error
 * that names file, line and what was expected; the running configuration is
 * never half-changed.  Start, -t and SIGHUP use the same function.
 */
#ifndef PAYONCE_CONF_H
#define PAYONCE_CONF_H

#include <stddef.h>
#include <stdint.h>

#include "common/decode.h"
#include "provider/provider.h"

/* The range of `concurrency = auto`. */
enum { CONF_AUTO_FIRST = 8, CONF_AUTO_MOST = 256 };

struct conf_kind {
	char	 *name;
	char	 *provider;		/* NULL for a local kind */
	const struct provider *api;	/* that provider, compiled */
	const struct conf_kind *account;	/* its account's first kind */
	const char *prefix;		/* the account's name: "openai" */
	char	 *model;		/* default model, or NULL */
	char	**models;		/* patterns, NULL-terminated; or NULL */
	/*
	 * The first pattern is empty, as in the kinds that a private instance
	 * generates for runs.  A run brings its own models and estimate.
	 */
	bool	  is_for_runs;
	char	**command;		/* NULL-terminated; NULL: paid */
	bool	  is_webhook;		/* command has its URL */
	char	 *events;		/* an SQL array, or NULL */
	int	  concurrency;		/* RUNNING + SUBMITTED on this host */
	bool	  is_auto;		/* see supervisor/pool/window.h */
	int	  submit_workers;	/* submit processes at most */
	int	  sync_workers;		/* the same, for synchronous calls */
	int	  poll_deadline_s;	/* 3600; conf_poll_deadline_s() */
	int	  timeout_s;		/* a command, a download: 3600 */
	int	  breaker;		/* 3 */
	int	  breaker_cooldown_s;	/* -1: adaptive; 0: no probes */
	bool	  probes_queue;		/* a queued task may be the probe */
	bool	  is_half_price;	/* its tasks go in vendor batches */
	int	  max_requeues;		/* 3 */
	char	 *estimate;		/* decimal text per task, or NULL */
	char	 *currency;		/* "USD" */
	int	  total;		/* in flight on all hosts; 0: any */
	int	  per_minute;		/* fresh ones, on all hosts; 0: any */
	/* lost answers are sent for again, in a person's name; NULL: never */
	char	 *resend_by;
	char	 *resend_below;		/* a task */
	char	 *resend_per_day;
	bool	  resends_expected;	/* by a task's expected cost */
	bool	  shares_resend;	/* these are of the top level */
	int	  line;
};

/* The defaults of unknown { }. */
#define RESEND_BELOW	"0.25"
#define RESEND_PER_DAY	"2.00"

/* Of each thing that it does not name, all count. */
struct conf_budget {
	char	 *name;
	char	 *hard;			/* NULL: only told */
	char	 *soft;
	char	 *estimate;		/* of a request without a price */
	char	 *currency;
	char	 *per;			/* day, month, ever */
	char	 *kind;
	char	 *provider;
	char	 *customer;		/* "*": each has its own */
	char	 *job;
};

struct conf_provider {
	struct desc	*desc;		/* overrides and like are merged */
	struct provider	*provider;	/* compiled */
	struct conf_provider *carrier;	/* NAME.batch, or NULL */
};

/* Where they listen unless somebody says more. */
#define CONSOLE_LISTEN	"127.0.0.1:8791"
#define GATEWAY_LISTEN	"127.0.0.1:8790"

struct conf_console {
	char	*listen;	/* NULL: payonced starts no console */
	char	*name;		/* a host's name that it answers to, or NULL */
};

/* Calls that are no tasks: those of that path, and of what lies below it. */
struct conf_pass {
	char			*path;		/* bare */
	const struct conf_kind	*kind;		/* they go to its provider */
};

/* What one client of the gateway may do. */
struct conf_client {
	char	*name;
	char	*customer;	/* NULL: any */
	char	*kinds;		/* with blanks; NULL: all paid kinds */
	char	*max_limit;	/* of customers' limits; NULL: it sets none */
	bool	 reads_sql_orders;
	bool	 may_decide;
};

struct conf_gateway {
	char	*public_url;	/* without a final slash; or NULL */
	char	*listen;	/* NULL: payonced starts no gateway */
	char	*owner;		/* the client whose keys these are; or NULL */
	int	 wait_s;	/* before a caller is sent to ask again: 240 */
	int	 reclaim_s;	/* how old an answer may be: 86400 */
	struct conf_pass *pass;
	size_t	 npass;
};

/* Where the files of results go, too; its key is conf_store_secret(). */
struct conf_store {
	char	*url;		/* of a bucket or a prefix in it; NULL: none */
	char	*region;
	char	*proxy;		/* or NULL */
	int	 key_life_s;	/* 0: the key does not expire */
	bool	 is_read;	/* hosts fetch each other's files */
};

/* How long after a task's end; 0: for ever. */
struct conf_retain {
	int	 content_s;
	int	 tasks_s;
	int	 local_s;	/* this host's copies of stored files */
};

/* What "payonce prices import" writes, beside payonce.conf. */
#define CONF_PRICES	"imported-prices.txt"
#define CONF_PRICES_MAX	(768 << 10)	/* fits a worker's SETUP */

struct conf {
	size_t			 extra_refs;	/* conf_free() drops one */
	char			*prices_path;
	char			*prices;	/* its text, or NULL */
	char			*path;
	char			*warnings;	/* one per line; NULL: none */
	char			*database;	/* libpq connection string */
	char			*state_dir;
	char			*run_dir;
	char			*worker_path;	/* payonce-worker, absolute */
	char			*secrets_dir;	/* one file per key */
	char			*user;		/* of workers, if root */
	struct conf_console	 console;
	struct conf_gateway	 gateway;
	struct conf_client	*clients;
	size_t			 nclients;
	struct conf_store	 store;
	struct conf_retain	 retain;
	bool			 has_resend;	/* a top-level unknown { } */
	bool			 is_sandboxed;	/* workers: yes */
	bool			 has_durable_storage;
	bool			 has_lossless_failover;
	bool			 retires_on_stop;
	bool			 shares_files;	/* all hosts see artifacts */
	int			 mock_port;	/* 0: no sandbox */
	int			 lease_s;		/* 60 */
	int			 stop_timeout_s;	/* 930, or more */
	int			 receipt_retention_s;	/* 7 days */
	/* The default retention yields to purges, down to this. */
	int			 receipt_min_s;		/* a day */
	int			 idle_s;		/* idle workers: 60 */
	int64_t			 max_artifact;		/* bytes: 1 GiB */
	struct conf_kind	*kinds;
	size_t			 nkinds;
	struct conf_budget	*budgets;
	size_t			 nbudgets;
	struct conf_provider	*providers;
	size_t			 nproviders;
};

/* conf.c */

/*
 * conf_load() returns 0, PO_EINVAL or PO_ENOMEM; *ret_error (mem_free) holds
 * every problem found, one per line, each "file:line: ...".
 */
int	conf_load(const char *path, struct conf **ret, char **ret_error);
/*
 * conf_load_unpriced() does not check that budgets can count their kinds.  It
 * is for the commands that supply a missing price.
 */
int	conf_load_unpriced(const char *path, struct conf **ret,
	    char **ret_error);
/*
 * conf_load_draft() also reads a provider's file that is not installed, in the
 * place of an installed one of the same name; NULL: none.
 */
int	conf_load_draft(const char *path, const char *draft,
	    struct conf **ret, char **ret_error);
void	conf_free(struct conf **);
/* conf_default_path(): option, else PAYONCE_CONF, else the installed file. */
const char	*conf_default_path(const char *option);
const struct conf_kind		*conf_find_kind(const struct conf *,
				    const char *);
const struct conf_provider	*conf_find_provider(const struct conf *,
				    const char *);
/*
 * conf_poll_deadline_s(): NULL is a kind that is no longer configured, and has
 * the default.
 */
int				 conf_poll_deadline_s(const struct conf_kind *);
/* conf_secret_path() is the file with a provider's key; caller frees. */
char	*conf_secret_path(const struct conf *, const char *provider);
/* conf_store_secret() is the file with the store's key; caller frees. */
char	*conf_store_secret(const struct conf *);

/* parse.c */

/* As decode_text(), but comments may be in any encoding. */
int	 conf_decode(char **text, size_t *len, char error[DECODE_ERROR_MAX]);
/* A copy to be freed, or NULL.  Comments become blanks, so no offset moves. */
char	*conf_without_comments(const char *text);

/* prefix.c */

/* Whether the URL begins with the name of the kind's account or provider. */
bool	 conf_has_prefix(const struct conf *, const struct conf_kind *,
	    const char *url);
/* Replaces that prefix by the provider's base, or its path; caller frees. */
char	*conf_bare_url(const struct conf_kind *, const char *url,
	    bool is_absolute);
/* What follows the name in the prefix that messages show: "/v1", or "". */
const char	*conf_prefix_version(const struct conf_kind *);

/* clients.c: a client without a section is NULL, and may use any paid kind */
const struct conf_client *conf_find_client(const struct conf *, const char *);
/* Makes a client without a customer its own; 0 or PO_ENOMEM. */
int	 conf_bind_client(struct conf *, const char *name);
/* Lets a client order local kinds too.  0 or a PO_E code. */
int	 conf_allow_all_kinds(struct conf *, const char *name);
bool	 conf_client_allows(const struct conf_client *, const char *kind);

/* The provider of a kind's vendor batches; NULL if it can have none. */
const struct provider	*conf_carrier(const struct conf *,
			    const struct conf_kind *);

#endif

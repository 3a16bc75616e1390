/*
 * supervisor.h - what the rooms of payonced share.
 *
 * One process, one event loop, one struct super.  Each struct has one owner
 * file; the prototypes stand under the name of their file.
 */
#ifndef PAYONCE_SUPERVISOR_H
#define PAYONCE_SUPERVISOR_H

#include <sys/queue.h>

#include <event2/event.h>
#include <stdint.h>

#include "common/buf.h"
#include "conf/conf.h"
#include "common/mono.h"
#include "supervisor/db/db.h"
#include "supervisor/db/probe.h"
#include "supervisor/session/history.h"
#include "supervisor/lease/lease.h"
#include "supervisor/pool/child.h"
#include "supervisor/pool/kind.h"
#include "supervisor/session/session.h"
#include "supervisor/task/task.h"

#define SUPER_TICK_MS	1000

/* Whether people have been told that this supervisor ends (stop.c). */
enum super_left {
	LEFT_UNTOLD,
	LEFT_TELLING,
	LEFT_TOLD		/* or it cannot be done */
};

enum super_state {
	SUPER_STARTING,		/* not claiming: settings, receipts */
	SUPER_READY,
	SUPER_STOPPING,		/* SIGTERM: no claims, wait for what is sent */
	SUPER_LEAVING,		/* wait for the workers to exit */
	SUPER_DONE
};

struct super_stats {
	unsigned long	 round_trips;
	unsigned long	 batches;
	unsigned long	 items[OP_MAX];
	unsigned long	 claims;
	unsigned long	 claimed;
	unsigned long	 spawned;
	unsigned long	 died;
	unsigned long	 reconnects;
};

enum service_index { SERVICE_CONSOLE, SERVICE_GATEWAY, SERVICE_MAX };

struct super {
	struct event_base	*base;
	struct event		*ev_tick;
	struct mono		 last_tick;
	bool			 is_soon;	/* the next turn is at once */
	struct event		*ev_signals[6];
	struct conf		*conf;
	const char		*conf_path;
	char			*host;		/* hostname/random */
	char			*owner;		/* of our leases: host#life */
	char			*hostname;
	int			 lock_fd;
	int			 pid_fd;	/* locked, in run_dir */
	int			 starter_fd;	/* background.c; -1: none */
	struct mono		 starter_until;
	bool			 is_foreground;
	bool			 is_debug;
	enum super_state	 state;
	struct mono		 stop_deadline;
	struct mono		 stop_db_deadline;	/* while it is down */
	bool			 stops_without_db;
	enum super_left		 left;
	bool			 is_retiring;	/* leaves for good */
	bool			 is_retired;	/* the database agreed */
	bool			 had_last_round;	/* of receipts */
	/* flags that signals set */
	bool			 got_child;
	bool			 got_reload;
	bool			 got_state;
	unsigned int		 got_stop;
	bool			 is_draining;	/* stop without a deadline */
	struct control		*control;	/* control.c; NULL: none */

	struct db		*db;
	unsigned long		 ntasks[TS_MAX];	/* in each state */
	struct mono		 assigned_at;	/* the last to TS_SUBMIT */
	struct task_tree	 tasks;
	struct task_list	 closed;	/* freed after the turn */
	struct task_list	 orphans;
	struct task_list	 progress;
	TAILQ_HEAD(, kind)	 kinds;
	struct limit_list	 limits;
	unsigned int		 nlimits;
	struct mono		 paused_until;	/* the last of the limits */
	uint64_t		 turns;		/* submissions so far */
	TAILQ_HEAD(, pool)	 pools;
	struct child_list	 children;
	struct child_list	 flush;
	uint64_t		 next_generation;

	struct session		 session;
	struct history		 history;
	struct claims		 claims;
	struct tick		 tick;
	struct event		*ev_wake;	/* wake_within() */
	struct mono		 wake_at;	/* unset: not armed */
	/* renew.c */
	bool			 is_renewing;
	struct mono		 lease_end;	/* of this host and its tasks */
	struct mono		 next_renew;
	/* progress.c */
	bool			 is_progressing;
	struct mono		 next_progress;
	struct {				/* task/health.c */
		bool		 is_asking;
		bool		 has_overdue;	/* in the database */
		struct mono	 next;
	}			 silence;

	struct service {			/* services.c */
		pid_t		 pid;		/* 0: does not run */
		struct mono	 start_at;	/* not before */
		struct mono	 serving_by;	/* if its start goes well */
		struct mono	 end_at;	/* set once it is stopping */
	}			 services[SERVICE_MAX];
	struct console_socket {			/* services.c */
		int		 fd;		/* listening; or -1 */
		int		 channel;	/* on which it arrives; or -1 */
		bool		 is_kept;	/* the console is replaced */
	}			 console_socket;
	int			 gateway_channel;	/* for new snapshots */
	/* reload.c */
	struct snapshot		*snapshot;	/* the files of conf */
	struct db_probe		*probe;		/* of a changed `database` */
	bool			 signal_awaits_probe;

	struct super_stats	 stats;
};

/* super.c */
extern const struct db_hooks	super_db_hooks;
int	 super_init(struct super *, struct conf *, const char *conf_path);
void	 super_done(struct super *);

/* background.c */
void	 background_enter(struct super *);	/* returns in the child */
/* background_run() lets the starting process go once we are ready. */
void	 background_run(struct super *);

/* init.c */
void	 init_run(void);	/* returns in each new supervisor */

/* loop.c */
int	 loop_run(struct super *);
int	 signals_block(void);		/* at the very start and end */
int	 signals_init(struct super *);
void	 signals_done(struct super *);

/* base/wake.c */
void	 wake_now(struct super *);	/* one more turn without waiting */
void	 wake_within(struct super *, int64_t ms);	/* a turn by then */
void	 claim_want(struct super *, const char *kind, bool is_late);
/* A lease that we have given up ends within seconds. */
void	 tick_expect_late(struct super *);
void	 receipts_hurry(struct super *);	/* a round in a second */

/* base/capacity.c */
unsigned int	 kind_limit(const struct kind *);	/* concurrency */
/* A stopping host finishes its uploads: no other host has those files. */
bool	 stop_uploads(const struct super *);
/*
 * A stopping host polls and downloads as long as it waits for a sent request.
 * That wait can outlast a result's link, and there may be no other host.
 */
bool	 stop_polls(const struct super *);
/* Whether this pool still takes tasks although the host is stopping. */
bool	 stop_keeps_pool(const struct pool *);

/* stop.c */
void	 stop_run(struct super *);

/* reload.c */
/*
 * reload_run() reads the configuration again.  0, or an error: nothing has
 * changed.  told, where not NULL, gets the lines that the log gets.
 * PO_EAGAIN: call it again once super->probe has ended.
 */
int	 reload_run(struct super *, struct buf *told);
/* The same after SIGHUP, for which the log has the outcome. */
void	 reload_run_signal(struct super *);
/* Lists what this process could not use of the file as it is now. */
int	 reload_check(const struct super *, struct buf *told);
/* reload_read() is conf_load(), and the string for libpq is looked at. */
int	 reload_read(const char *path, struct conf **ret,
	    struct snapshot **ret_snapshot, char **ret_errors);

/* control.c: the control socket */
void	 control_open(struct super *);
/* control_close() tells who waits for a drain that it is_done. */
void	 control_close(struct super *, bool is_done);
void	 control_run(struct super *);

/* services.c: what answers HTTP beside us */
void	 services_run(struct super *);
/* Whether the process was one of them. */
bool	 services_have_ended(struct super *, pid_t, int status);
/* The name of a configured service that is not running, or NULL. */
const char *services_missing(const struct super *);
/* The name of one that runs, but does not accept requests yet, or NULL. */
const char *services_starting(const struct super *);
/* Whether such a service was started only a moment ago. */
bool	 services_are_imminent(const struct super *);
/* Replaces them, now that the configuration is no longer this one. */
void	 services_reload(struct super *, const struct conf *old);
void	 services_close_socket(struct super *);
/* Asks the gateway to finish its calls and end; true once it has. */
bool	 services_stop(struct super *);

/* status.c */
int	 status_print(struct super *, struct buf *);	/* 0 or PO_ENOMEM */
void	 status_log(struct super *);
void	 status_title(struct super *);

/* statedir.c: what must be on the disk before anything starts */
void	 statedir_make(struct super *);	/* folders, their owner */
void	 statedir_lock(struct super *);	/* the pid file; again after a fork */
void	 statedir_leave(struct super *);	/* the init script's file */
void	 statedir_owner(struct super *);	/* host_id */
void	 statedir_stop(struct super *);	/* tells this host's gateways */

#endif

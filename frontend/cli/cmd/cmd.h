/*
 * cmd.h - the verbs of this directory, and what they share.
 *
 * The command needs a database and nothing else; three verbs need the
 * payonced of this host instead (control.c).  Every value reaches SQL as
 * a parameter.  A verb returns an exit code (common/process/exitcodes.h) and
 * has said on stderr what went wrong and what to do next.
 */
#ifndef PAYONCE_CLI_CMD_H
#define PAYONCE_CLI_CMD_H

#include "frontend/lib/report/folder.h"
#include "frontend/lib/report/report.h"

/* parked.c */

/* Which parked tasks: what is NULL may be anything. */
struct parked_filter {
	const char	*kind;
	const char	*provider;
	const char	*reason;
	const char	*since;		/* a time, or an age such as "2h" */
};

/* parked_find() returns them: 0, or an exit code after saying why not. */
int	 parked_find(struct cli *, const struct parked_filter *,
	    PGresult **ret);
/* The same for the attempts that a decision has left without a bill. */
int	 parked_find_unbilled(struct cli *, const struct parked_filter *,
	    PGresult **);
/* parked_table() prints count rows and the money that hangs on them. */
int	 parked_table(struct cli *, const PGresult *, int row, int count);

/* models.c */

/*
 * The service's configuration, or else the shipped one with the user's prices.
 * The remembered settings apply with --state or wants_settings.  NULL after the
 * error.
 */
struct conf	*models_conf(struct cli *, bool wants_settings);
/*
 * Lists those whose name or provider contains text, with has_ended also those
 * that were shut down; an exit code.
 */
int	 models_print(struct cli *, const struct conf *, const char *text,
	    bool has_ended);

/* the other files */

#define CANCEL_LOOK_MS	250

/* One payonce cancel; it has a task or a job. */
struct cancel {
	const char	*task, *job;
	const char	*key_file;
	int		 looks;		/* left, for all its tasks */
	bool		 is_private;	/* payonced runs only for it */
	bool		 is_advised;
};

/*
 * The exit code for a cancel that has not reached the vendor.  It is a failure
 * on a private instance, which does not try again once the command has ended.
 */
int	cancel_untold(struct cli *, struct cancel *);
/* Starts a stopped private instance if it has a cancel to send. */
int	cancel_reach_vendor(struct cli *, struct cancel *);
/* Waits a little until the vendor has been told, and says what came of it. */
int	cancel_tell_batch(struct cli *, struct cancel *, const char *carrier);

/*
 * kind_warn() says if no host serves a kind, most often a typing error.  And
 * it says that a kind is held: `enqueue --wait` would be silent for hours.
 */
void	kind_warn(struct cli *, const char *kind);
/* job_show() tells the story of all steps of a job; an exit code. */
int	job_show(struct cli *, const char *job);
/* Checks task ids and returns them as "{1,2}"; 0 or an exit code. */
int	watch_ids(struct cli *, int n, char **words, char **ret);
/* story_print() prints events, one a line; an exit code. */
int	story_print(const struct cli *, const PGresult *events);
int	cmd_budget(struct cli *, int, char **);
int	cmd_cancel(struct cli *, int, char **);
int	cmd_catalog(struct cli *, int, char **);
int	cmd_cost(struct cli *, int, char **);
int	cmd_health(struct cli *, int, char **);
int	cmd_ready(struct cli *, int, char **);
int	cmd_drain(struct cli *, int, char **);
int	cmd_enqueue(struct cli *, int, char **);
int	cmd_hold(struct cli *, int, char **);
int	cmd_job(struct cli *, int, char **);
int	cmd_list(struct cli *, int, char **);
int	cmd_metrics(struct cli *, int, char **);
int	cmd_migrate(struct cli *, int, char **);
int	cmd_models(struct cli *, int, char **);
int	cmd_parked(struct cli *, int, char **);
int	cmd_prices(struct cli *, int, char **);
int	cmd_reconcile(struct cli *, int, char **);
int	cmd_release(struct cli *, int, char **);
int	cmd_reload(struct cli *, int, char **);
int	cmd_fetch(struct cli *, int, char **);
int	cmd_purge(struct cli *, int, char **);
/* Applies retain { local }, and counts the files. */
int	purge_local(struct cli *, bool is_trial, int64_t *ret_count);
int	cmd_waive(struct cli *, int, char **);
int	cmd_resolve(struct cli *, int, char **);
int	cmd_retry(struct cli *, int, char **);
int	cmd_server(struct cli *, int, char **);
int	cmd_show(struct cli *, int, char **);
int	cmd_state(struct cli *, int, char **);
int	cmd_status(struct cli *, int, char **);
int	cmd_trace(struct cli *, int, char **);
int	cmd_watch(struct cli *, int, char **);

#endif

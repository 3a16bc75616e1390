/*
 * run.h - payonce run: what its files share.
 */
#ifndef PAYONCE_CLI_RUN_H
#define PAYONCE_CLI_RUN_H

#include <sys/types.h>

#include <limits.h>
#include <signal.h>

#include "common/buf.h"
#include "common/jtext.h"
#include "frontend/instance/command/rebuy.h"
#include "frontend/lib/report/errors.h"
#include "frontend/lib/report/report.h"

#define REBUY_EXPECTED	"--rebuy-expected"
#define REBUY_TOTAL	"2.00"
#define UNPROTECTED	"so that no limit counts them and each start buys them"

struct sdk;

enum { TEXT_MAX = 1024, MONEY_MAX = 96 };

/* The options that decide what is bought.  The lists end with NULL. */
struct run_options {
	const char	*env_file;
	const char	*limit;
	const char	*limit_option;	/* the user's name for it */
	const char	*rebuy_below, *rebuy_total;
	const char	*rebuy_option;	/* that has given rebuy_below */
	struct rebuy	 remembered;	/* is_yes: it has, instead */
	const char	*estimate;
	const char	*max_output_text;
	int64_t		 max_output;	/* 0: none */
	const char	*park;
	const char	*new_address;
	const char	*redo[REPEATS_MAX + 1];
	const char	*pass[REPEATS_MAX + 1];
	const char	*price[REPEATS_MAX + 1];	/* [VENDOR]/PATH=USD */
	const char	*protect[REPEATS_MAX + 1];
	const char	*keep[REPEATS_MAX + 1];
	bool		 retries_parked;
	bool		 is_yes;
	bool		 only_replays;
	bool		 is_fresh;	/* --no-replay */
	bool		 ignores_signatures;
	bool		 ignores_clock;
	bool		 buys_changed;
	bool		 is_strict;	/* as by default */
	bool		 is_lenient;	/* --no-strict */
	bool		 skips_preload;
};

struct attempt {
	struct cli		*cli;
	const char		*name;
	char			 id[64];	/* ATTEMPT */
	struct run_options	 choices;
	struct run_instance	*own;		/* NULL at a service */
	char			*origin;	/* of the gateway */
	char			*key;		/* a client key */
	char			*url;		/* origin/run/NAME/ATTEMPT */
	struct buf		 report;	/* the gateway's last */
	long			 status;	/* of that response; 0: none */
	char			 error[512];
	bool			 is_new;	/* the run's name */
	bool			 owns_sandbox;	/* it has the printed key */
	const char		*exposed;	/* has a real key; or NULL */
	char			 notes[PATH_MAX]; /* "": no preload */
	pid_t			 watcher;	/* 0: none */
	sigset_t		 mask;		/* the command's signal mask */
	bool			 is_interrupted; /* Ctrl-C killed the command */
	int			 watcher_fd;	/* closes if we are killed */
};

/* report.c */

/* Fetches the attempt's report.  query is "" or begins with a "?". */
bool	 report_get(struct attempt *, const char *query);
/* The same after the change that the query names. */
bool	 report_put(struct attempt *, const char *query);
struct jtext	 report_member(const struct attempt *, const char *path);
/* The first object of a list whose member has this text; absent without one. */
struct jtext	 report_find(const struct attempt *, const char *list,
		    const char *member, const char *text);
/* A count; 0 if it is absent. */
long long	 report_count(const struct attempt *, const char *path);
/* The number of a list's elements. */
long long	 report_length(const struct attempt *, const char *path);
long long	 count_of(struct jtext);
bool		 is_true(struct jtext);
/* Text of the program's or the provider's, made safe for a terminal. */
const char	*text_of(struct jtext, const char *absent, char ret[TEXT_MAX]);
/* A member of what the gateway says about the kind with this name. */
struct jtext	 report_kind(const struct attempt *, struct jtext name,
		    const char *member);
/* Whether the program has made any request that payonce has counted. */
bool	 report_has_requests(const struct attempt *);
/* The prefix of the account with that key file; absent without one. */
struct jtext	 report_prefix(const struct attempt *, const char *vendor);
/* The path for OpenAI's SDK, which many vendors speak; false: there is none. */
bool	 report_openai_path(const struct attempt *, char *ret, size_t cap);

/* run_options.c: 0, or an exit code after saying why not */

/* Takes the values of --max-spend and --rebuy-expected, which may be NULL. */
int	 run_options_merge(const struct cli *, struct run_options *,
	    const char *max_spend, const char *expected);
int	 run_options_check(const struct attempt *, bool is_own);
/* Makes the choices known, once the gateway has responded. */
int	 run_options_apply(struct attempt *);
/* Whether `payonce rebuy` would apply, and the user has not decided yet. */
bool	 run_options_lack_rebuy(const struct attempt *);

/* variables.c */

/* Points the SDKs' variables at the attempt; 0 or an exit code. */
int	 variables_export(struct attempt *);
/* A closing line for a command from which no call has arrived. */
void	 variables_print_unused(const struct attempt *, bool has_failed);
/* Closing lines for that cause of refusals, "misplaced_key". */
void	 variables_print_misplaced(const struct attempt *, struct jtext cause);

/* remembered.c */

/* The opening line with the options of earlier starts, if there are any. */
void	 remembered_print(const struct attempt *);

/* summary.c */

/* Prints the closing lines from the report and the command's wait status. */
void	 summary_print(const struct attempt *, int status);
/* Prints the command line with an option and its value; see again.h. */
void	 summary_print_again(const char *option, const char *value);
/* How other verbs reach the attempt's database, or NULL; the caller frees. */
char	*summary_verb_command(const struct attempt *);

/* refusals.c */

struct refusal_needs {
	bool	change;		/* the same command would fail again */
	bool	rerun;		/* it may succeed */
};

/* The refused calls, without retries and without those that are parked. */
long long	 refusals_count(const struct attempt *);
/* Prints the line that counts the refused calls by their causes. */
void	 refusals_print(const struct attempt *);
/* Prints the step of each cause that no other closing line has one for. */
struct refusal_needs	refusals_advise(const struct attempt *);

/* keep_advice.c: the steps for refusals that --keep lets through */

/* Prints the command that gives the program its real key in this entry. */
void	 keep_advice_print_key(const struct attempt *, const struct sdk *);
/* These take a cause of the report. */
void	 keep_advice_second_key(const struct attempt *, struct jtext);
void	 keep_advice_unknown_key(const struct attempt *, struct jtext);
void	 keep_advice_unreadable(const struct attempt *, struct jtext);
void	 keep_advice_not_mocked(const struct attempt *, struct jtext);
/* For the placeholders that a protected host did not get; false without any. */
bool	 keep_advice_placeholders(const struct attempt *);

/* objects.c */

/* Prints the calls and the cost that payonce.run_redo_bill() has counted. */
void	 objects_print_bill(struct jtext);
/* Ends "which buys " with a payonce.run_redo_quote(), and then with end. */
void	 objects_print_quote(struct jtext, const char *end);
/* Prints the command with --redo for as many of these tasks as it takes. */
void	 objects_print_redo(struct jtext tasks);
/* Closing lines; true if they have printed the command that continues. */
bool	 objects_print(const struct attempt *, bool has_failed);
/* False if there is none. */
bool	 objects_print_unused_batch(const struct attempt *);

/* repeat_failure.c */

/* In place of objects_print(), for a rerun that got no further. */
void	 repeat_failure_print(const struct attempt *);

/* context.c */

/* Appends the command's time zone and directory to a query. */
void	 context_put(const struct attempt *, struct buf *query);
/* Warns if the run was last started in another directory that still exists. */
void	 context_warn(const struct attempt *);

/* notes.c: further closing lines */

/* Names --ignore-clock if it would have replayed a call; false otherwise. */
bool	 notes_print_clock(const struct attempt *, bool has_ended);
void	 notes_print_partial(const struct attempt *);
void	 notes_print_differences(const struct attempt *);
void	 notes_print_repeated(const struct attempt *, bool has_failed);
void	 notes_print_open(const struct attempt *);
void	 notes_print_queued(const struct attempt *);
void	 notes_print_expiry(const struct attempt *);
void	 notes_print_lookups(const struct attempt *);
void	 notes_print_corrections(const struct attempt *);
/* Names the fees that the amounts leave out; false if there are none. */
bool	 notes_print_fees(const struct attempt *);

/* suggest.c */

/* 0, or an exit code after printing the command with what it lacks. */
int	 suggest_run(const struct cli *);

/* watcher.c */

void	 watcher_start(struct attempt *);
void	 watcher_stop(struct attempt *);

/* command.c */

enum { NOT_WHOLE = 75, CANNOT_EXECUTE = 126, NOT_FOUND = 127 };

/*
 * Runs it beside a watcher, and passes on signals.  Returns its wait status, or
 * -1.  *ret_is_killed: a signal has ended it, or was meant to.
 */
int	 command_run(struct attempt *, char **argv, bool *ret_is_killed);

#endif

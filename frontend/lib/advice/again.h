/*
 * again.h - the advice of a batch or run: its own command line, changed.
 */
#ifndef PAYONCE_CLI_AGAIN_H
#define PAYONCE_CLI_AGAIN_H

#include "common/jtext.h"
#include "frontend/lib/report/causes.h"

struct arg;

/* How the command line changes.  Options for one start only are left out. */
struct again {
	const char	*option;	/* added as it is; may be NULL */
	const char	*value;		/* added behind it; may be NULL */
	const char	*dropped;	/* options left out, or NULL */
	const char	*replaced, *by;	/* an operand; by may be NULL */
	const char	*file, *by_file;	/* a second operand */
	const char	*variable;	/* NAME=VALUE before it, or NULL */
	bool		 is_whole;	/* options for one start stay too */
	bool		 may_ask;	/* it needs a terminal, or --yes */
	bool		 names_no_service;	/* -c and -d are left out */
	bool		 is_for_storing;	/* in full, for any start */
};

/* again.c */

/* Prints `payonce batch FOLDER` from now on where it suffices, unless NULL. */
void	again_shorten(const char *folder);
/* Whether a pasted command can ask its user; otherwise it needs --yes. */
bool	again_can_ask(void);
/* The working directory, if it is no longer the user's. */
void	again_set_directory(const char *);
/*
 * Gives an option to all later commands that do not set it themselves.  With
 * only_beside, an option's name, only to the commands that add that one.
 */
void	again_amend(const char *option, const char *value,
	    const char *only_beside);
/* Whether a command has been printed with it. */
bool	again_has_amended(void);
/* Prints one indented line. */
void	again_print(FILE *, const struct again *);
/* Prints a blank and the word, quoted for a shell. */
void	again_print_word(FILE *, const char *);
void	again_print_arg(FILE *, const struct arg *);
/* This program with an option, unless value is NULL; the caller frees. */
char	*again_command(const char *option, const char *value);

/* stops.c */

struct stops {
	const struct cli	*cli;
	FILE			*out;
	const char		*prefix;	/* of each cause's first line */
	const char		*noun;		/* "row" or "call" */
	const char		*command;	/* for other verbs, or NULL */
	bool			 is_batch;
	unsigned int		 steps;		/* collected so far */
	bool			 has_parked;
	int64_t			 shown_task;	/* for `show`; 0: none */
	/* What a step does to finished work, as a sentence; or NULL. */
	const char		*effects[STEP_MAX];
};

/* Explains each element of payonce.causes_of(), and collects its steps. */
void	stops_explain(struct stops *, struct jtext causes);
/* The same for a cause that concerns no single task. */
void	stops_explain_cause(struct stops *, const char *cause);
/* Prints each collected step with its command, the free ones first. */
void	stops_advise(const struct stops *);

#endif

/*
 * term.h - a running verb, its error messages, and text on a terminal.
 */
#ifndef PAYONCE_COMMON_TERM_H
#define PAYONCE_COMMON_TERM_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <libpq-fe.h>

struct conf;
struct verb;

struct cli {
	const char		*conf_path;	/* -c, or NULL */
	const char		*conninfo;	/* -d, or NULL */
	const struct verb	*verb;		/* what runs */
	bool			 is_json;
	bool			 is_logged;	/* nobody reads stderr */
	bool			 is_tty;	/* stdout is a terminal */
	bool			 has_colour;
	bool			 has_utf8;
	int			 width;		/* columns; 0: no limit */
	PQconninfoOption	*login;		/* a server's own, or NULL */
	char			 settings[160];	/* "name=value ..." */
	PGconn			*db;		/* NULL until db_open() */
	char			*where;		/* the database, for people */
	struct conf		*conf;		/* NULL with -d */
	/* With a private instance: */
	int			(*locate)(struct cli *); /* sets conf_path */
	char			*command;	/* "payonce --state DIR" */
	const char		*batch;		/* that it selects, or NULL */
};

struct verb {
	const char	*name;
	int		(*run)(struct cli *, int argc, char **argv);
	const char	*args;		/* behind the name in the usage */
	const char	*help;		/* one line */
	const char	*more;		/* lines for `help VERB`; or NULL */
};

/* fail.c */

/* cli_fail() says what went wrong, and what to do next when next is set. */
void	cli_fail(const struct cli *, const char *next, const char *fmt, ...)
	    __attribute__((format(printf, 3, 4)));
/* cli_usage() is cli_fail() with the verb's usage line; EXIT_CODE_USAGE. */
int	cli_usage(const struct cli *, const char *fmt, ...)
	    __attribute__((format(printf, 2, 3)));
/* Prints text; the commands that it advises get cli->command, if it is set. */
void	cli_advise(const struct cli *, FILE *, const char *fmt, ...)
	    __attribute__((format(printf, 3, 4)));
/* The same with the command given; NULL leaves the text as it is. */
void	cli_vadvise(const char *command, FILE *, const char *fmt, va_list)
	    __attribute__((format(printf, 3, 0)));
void	cli_help(const struct verb *);
/* cli_who() is the person who calls, also behind sudo; for --actor. */
const char	*cli_who(void);

/* term.c */

enum colour {
	COLOUR_NONE,
	COLOUR_DIM,
	COLOUR_BOLD,
	COLOUR_RED,
	COLOUR_GREEN,
	COLOUR_YELLOW,
	COLOUR_CYAN,
	COLOUR_MAX
};

/* term_width() is the number of columns that a text takes. */
size_t	 term_width(const char *);
/* term_clean() copies without control characters; the caller frees. */
char	*term_clean(const char *);
/* term_fit() cuts a clean text to at most width columns; caller frees. */
char	*term_fit(const char *, size_t width, bool has_utf8);
/* term_brief() cuts long strings and what is beyond max bytes; caller frees. */
char	*term_brief(const char *, size_t max);
const char	*colour_on(const struct cli *, enum colour);
const char	*colour_off(const struct cli *, enum colour);
/* term_wrap() prints a text in lines of the terminal's width. */
void	 term_wrap(const struct cli *, FILE *, const char *first,
	    const char *rest, const char *text);

#endif

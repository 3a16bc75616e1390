/*
 * unserved.h - models that have a price, but that no shipped API takes as is.
 */
#ifndef PAYONCE_CLI_UNSERVED_H
#define PAYONCE_CLI_UNSERVED_H

struct cli;
struct conf;

/* 0, or an exit code after saying why.  settings is a path, or NULL. */
int	unserved_check(const struct cli *, const struct conf *,
	    const char *provider, const char *model, const char *settings);

#endif

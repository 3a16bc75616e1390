/*
 * sandbox.h - payonce sandbox: a site with the mock provider.
 *
 * Beside a site's files, its directory has
 *
 *   ledger.jsonl      what the mock provider charged
 *   mock.port         its port: the same at the next start
 */
#ifndef PAYONCE_SANDBOX_H
#define PAYONCE_SANDBOX_H

#include "cli/instance/site/site.h"

/* The file of --settings.  Without that option, both are NULL. */
struct sandbox_settings {
	const char	*path;
	char		*text;
};

/* files.c: writes payonce.conf and the mock's keys; 0 or an exit code */
int	files_write_conf(struct site *, int mock_port, const char *settings);

/* own_kinds.c; both return 0, or an exit code after saying why */
int	own_kinds_read(const struct cli *, struct sandbox_settings *);
/* Gives each kind the mock's key, and refuses one that has another server. */
int	own_kinds_prepare(const struct site *, int mock_port, const char *path);

/* demo.c: the demo's process; its exit code */
int	demo_run(struct site *, int64_t tasks);

#endif

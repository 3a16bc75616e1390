/*
 * here.c - what this host knows of a task and the database does not: that a
 * worker still waits for an answer, and where a damaged receipt lies.
 *
 * Both are in the configuration's state_dir: with -d there is nothing to find.
 */
#include <limits.h>
#include <string.h>

#include "cli/cli.h"
#include "common/buf.h"
#include "common/conf/conf.h"
#include "common/mem.h"
#include "common/receipt/receipt.h"

enum { PATHS_MAX = 1 << 20 };

bool
worker_is_sending(struct cli *cli, const char *id)
{
	const char	*params[] = { id };
	PGresult	*res;
	int64_t		 task, attempt;
	bool		 is_so = false;

	if (cli->conf == NULL)
		return false;
	res = db_try(cli, "SELECT id, attempt FROM payonce.generation_task "
	    "WHERE id = $1::bigint", 1, params);
	if (PQresultStatus(res) == PGRES_TUPLES_OK && PQntuples(res) == 1) {
		task = db_i64(res, 0, "id", 0);
		attempt = db_i64(res, 0, "attempt", 0);
		is_so = attempt <= INT_MAX && receipt_is_locked(
		    cli->conf->state_dir, task, (int)attempt);
	}
	PQclear(res);
	return is_so;
}

struct search {
	const char	*id;
	struct buf	 paths;		/* one a line */
};

/* Keeps a path that ends in "/<task>.<attempt>" for our task. */
static int
on_damaged(const char *path, void *arg)
{
	struct search	*s = arg;
	const char	*name = strrchr(path, '/');
	size_t		 len = strlen(s->id);

	if (name == NULL || strncmp(name + 1, s->id, len) != 0 ||
	    name[1 + len] != '.')
		return 0;
	return buf_printf(&s->paths, "%s\n", path);
}

char *
damaged_receipts(const struct cli *cli, const char *id)
{
	struct search	 s = { .id = id };

	buf_init(&s.paths, PATHS_MAX);
	/* an error is payonce doctor's to tell */
	if (cli->conf != NULL)
		(void)receipt_scan_aside(cli->conf->state_dir, "damaged",
		    on_damaged, &s);
	return buf_left(&s.paths) > 0 ? buf_steal(&s.paths, NULL) : NULL;
}

void
damaged_print(const struct cli *cli, const char *id, const char *first,
    const char *rest)
{
	char	*paths = damaged_receipts(cli, id), *next = paths, *path, *text;

	while ((path = strsep(&next, "\n")) != NULL && path[0] != '\0') {
		text = mem_printf("%s is its receipt, set aside as damaged: "
		    "read it (it is text), a request id in it names a paid "
		    "request; then remove it", path);
		if (text != NULL)
			term_wrap(cli, stdout, first, rest, text);
		mem_free(text);
	}
	mem_free(paths);
}

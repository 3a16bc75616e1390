/*
 * preload.c - makes Python and Node.js load the modules in preload/.
 */
#include "frontend/run/preload.h"

#include <dirent.h>
#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/statedir/locate.h"
#include "common/text.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/advice/again.h"
#include "frontend/run/keyring.h"
#include "frontend/run/protected_host.h"
#include "frontend/run/run_instance.h"

#define MAP_VARIABLE	"PAYONCE_PRELOAD"
#define SEED_VARIABLE	"PYTHONHASHSEED"

static bool
put_attempt(const struct attempt *a, struct buf *out)
{
	const char *host = strstr(a->origin, "//");
	const char *port = strrchr(a->origin, ':');

	if (host == NULL || port < host)
		return false;
	host += host[2] == '[' ? 3 : 2;
	jout_bytes(out, "host", host,
	    (size_t)(port - host) - (port[-1] == ']'));
	jout_raw(out, "port", port + 1);
	jout_string(out, "path", a->url + strlen(a->origin));
	jout_string(out, "key", a->key);
	if (a->choices.only_replays)
		jout_string(out, "any_key", "replay-only");
	jout_string(out, "credentials", PRELOAD_CREDENTIALS);
	jout_string(out, "paths", "/" PRELOAD_GENERATIONS "$");
	jout_string(out, "notes", a->notes);
	return true;
}

/* Puts ours before the variable's value, and into the map. */
static bool
prepend(const char *name, const char *ours, const char *separator,
    struct buf *out)
{
	const char *old = text_or_empty(getenv(name));
	SCOPED_TEXT char *value =
	    mem_printf("%s%s%s", ours, text_if(*old != '\0', separator), old);

	jout_array(out, NULL);
	jout_string(out, NULL, name);
	jout_string(out, NULL, ours);
	jout_string(out, NULL, separator);
	jout_end_array(out);
	return setenv(name, value, 1) == 0;
}

/*
 * Python orders a set anew at each start, and so would a prompt that is made
 * from one.  Recorded calls depend on this value, so it must never change.
 */
static bool
fix_hash_seed(const struct attempt *a, struct buf *out)
{
	const char *value = getenv(SEED_VARIABLE);
	char seed[16];
	uint32_t hash = 2166136261u;	/* FNV-1a */

	for (const char *c = a->name; *c != '\0'; c++)
		hash = (hash ^ (unsigned char)*c) * 16777619u;
	(void)snprintf(seed, sizeof(seed), "%u", hash | 1);
	value = text_filled_or(value, seed);
	jout_string(out, "seed", value);
	return setenv(SEED_VARIABLE, seed, value == seed) == 0;
}

static bool
is_here(const struct attempt *a, const char *path)
{
	if (locate_artifact(path) == NULL)
		return false;

	SCOPED_TEXT char *state_dir = mem_printf("%s/state", a->own->state);
	SCOPED_TEXT char *own = locate_here(state_dir, path);

	return own != NULL && access(own, R_OK) == 0;
}

/* Puts a line for each file of the run's results that is on this machine. */
static bool
list_saved(const struct attempt *a, struct buf *out)
{
	SCOPED_ROWS PGresult *res = NULL;
	char job[24];

	/* The links of a sandbox's results never expire. */
	if (a->is_new || a->owns_sandbox)
		return true;
	(void)snprintf(job, sizeof(job), "%lld", report_count(a, "job_id"));
	a->cli->conf_path = a->own->conf;
	if (db_open(a->cli) == 0)
		res = db_query(a->cli,
		    "SELECT * FROM payonce.run_list_saved($1)", 1,
		    (const char *[]){ job });
	db_close(a->cli);
	a->cli->conf_path = NULL;
	if (res == NULL)
		return false;
	for (int row = 0; row < PQntuples(res); row++)
		if (db_text(res, row, "path") == NULL ||
		    is_here(a, db_text(res, row, "path")))
			buf_printf(out, "%s %s\n", db_text(res, row, "digest"),
			    db_text(res, row, "url"));
	return buf_status(out) == 0;
}

/*
 * Some tools split NODE_OPTIONS at blanks, and do not remove quotes.  Bun
 * removes them only around a whole argument.
 */
static bool
export_map(const struct attempt *a, const char *dir, const char *saved)
{
	const char *quote = text_if(strchr(dir, ' ') != NULL, "\"");
	SCOPED_TEXT char *python = mem_printf("%s/python", dir);
	SCOPED_TEXT char *node =
	    mem_printf("--require=%s%s/node/start.cjs%s", quote, dir, quote);
	SCOPED_TEXT char *bun =
	    mem_printf("%s--preload=%s/node/bun.cjs%s", quote, dir, quote);
	SCOPED_BUF struct buf map = { .max = MAP_MAX };

	jout_object(&map, NULL);
	if (!preload_map_put(a, saved, &map))
		return false;
	if (!fix_hash_seed(a, &map) || !put_attempt(a, &map))
		return false;
	jout_array(&map, "variables");
	if (!prepend("PYTHONPATH", python, ":", &map) ||
	    !prepend("NODE_OPTIONS", node, " ", &map) ||
	    !prepend("BUN_OPTIONS", bun, " ", &map))
		return false;
	jout_end_array(&map);
	jout_end_object(&map);
	if (buf_status(&map) != 0)
		return false;
	return setenv(MAP_VARIABLE, buf_text(&map), 1) == 0;
}

/* A full disk can still take a directory, so a file is written to test it. */
static bool
make_notes_in(struct attempt *a, const char *parent, const char *saved)
{
	const char *file = saved[0] != '\0' ? ".saved" : ".room";

	(void)snprintf(a->notes, sizeof(a->notes), "%s/payonce-run.XXXXXX",
	    parent);
	if (mkdtemp(a->notes) == NULL)
		return false;
	if (fd_replace_file(a->notes, file, text_filled_or(saved, "\n")) != 0)
		return false;
	return a->owns_sandbox || key_adoption_open(a);
}

static bool
make_notes(struct attempt *a, const char *saved)
{
	const char *state = a->own != NULL ? a->own->state : NULL;
	const char *parents[] = { getenv("TMPDIR"), "/tmp", "/dev/shm", state };
	int error = 0;

	for (size_t i = 0; i < countof(parents); i++) {
		if (parents[i] == NULL || parents[i][0] != '/')
			continue;
		if (make_notes_in(a, parents[i], saved))
			return true;
		error = errno;
		preload_end(a);
	}
	a->notes[0] = '\0';
	cli_fail(a->cli, NULL, "the preload cannot write to TMPDIR, /tmp, "
	    "/dev/shm%s%s: %s", text_if(state != NULL, " or "),
	    text_or_empty(state), strerror(error));
	return false;
}

/* False after an error message. */
static bool
set_up(struct attempt *a, const bool *is_replaced, const char *dir)
{
	SCOPED_BUF struct buf saved = { .max = INT_MAX };

	if (!list_saved(a, &saved)) {
		cli_fail(a->cli, NULL,
		    "the run's saved files cannot be listed");
		return false;
	}
	if (!make_notes(a, buf_text(&saved)))
		return false;
	if ((a->owns_sandbox || keyring_begin(a, is_replaced)) &&
	    export_map(a, dir, buf_text(&saved)))
		return true;
	cli_fail(a->cli, NULL, "the preload's map of addresses cannot be made");
	return false;
}

/* The calls to a protected host would be bought again. */
static int
go_without(const struct attempt *a)
{
	const char	*origin = protected_host_list()->origin;

	if (origin[0] == '\0')
		return 0;
	origin = strstr(origin, "//") + 2;
	cli_fail(a->cli, NULL, "run %s protects %s, which needs the preload. "
	    "Start it with the preload, or with --keep %s, which buys the "
	    "calls to that host again", a->name, origin, origin);
	return EXIT_CODE_FAILED;
}

int
preload_export(struct attempt *a, const bool *is_replaced)
{
	/* This command may itself run under another. */
	(void)unsetenv(MAP_VARIABLE);
	if ((a->own == NULL && !a->owns_sandbox) || a->choices.skips_preload)
		return go_without(a);

	SCOPED_TEXT char *dir = place_preload();

	if (dir == NULL || strpbrk(dir, ":\"\\") != NULL) {
		cli_fail(a->cli, NULL, "warning: Python and Node.js run "
		    "without the preload: %s", dir == NULL ?
		    "share/payonce/preload is not installed" : "payonce's path "
		    "has a colon, a quote or a backslash");
		return go_without(a);
	}
	if (set_up(a, is_replaced, dir))
		return 0;
	/* Without it, an earlier attempt's calls would be bought again. */
	(void)fputs("  The program was not started. Once that is corrected:\n",
	    stderr);
	again_print(stderr, &(struct again){ .is_whole = true });
	return EXIT_CODE_FAILED;
}

bool
preload_publish(const struct attempt *a)
{
	SCOPED_TEXT char *saved =
	    directory_read_in(a->notes, ".saved", INT_MAX);
	SCOPED_BUF struct buf map = { .max = MAP_MAX };

	jout_object(&map, NULL);
	if (!preload_map_put(a, text_or_empty(saved), &map))
		return false;
	jout_end_object(&map);
	if (buf_status(&map) != 0)
		return false;
	return fd_replace_file(a->notes, ".map", buf_text(&map)) == 0;
}

void
preload_end(const struct attempt *a)
{
	DIR		*dir = opendir(a->notes);
	struct dirent	*entry;

	if (dir == NULL)
		return;
	while ((entry = readdir(dir)) != NULL)
		(void)unlinkat(dirfd(dir), entry->d_name, 0);
	(void)closedir(dir);
	(void)rmdir(a->notes);
}

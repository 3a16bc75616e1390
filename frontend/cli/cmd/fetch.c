/*
 * fetch.c - payonce fetch: copies a task's files from the object store to this
 * host.  payonced, the gateway and the console run it for files that they lack,
 * so none of them holds the store's key.
 */
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conf/conf.h"
#include "frontend/cli/cmd/cmd.h"
#include "frontend/cli/cmd/own.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/statedir/disk.h"
#include "common/statedir/locate.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/secret.h"
#include "common/statedir/recording.h"
#include "common/sha256.h"
#include "frontend/lib/server/service.h"
#include "transfer/store.h"

/* Returns the HTTP status, or 0.  The file appears whole or not at all. */
static int
download(const struct store_access *store, const char *name, const char *path,
    const char *sha256, char why[STORE_WHY])
{
	SCOPED_TEXT char *part = mem_printf("%s.%08x.part", path, arc4random());
	SCOPED_TEXT char *dir = mem_strndup(path,
	    (size_t)(strrchr(path, '/') - path));
	SCOPED_FD int fd = -1;

	if (fd_mkdir_p(dir, 0750) == 0)
		fd = open(part, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
	if (fd == -1) {
		(void)snprintf(why, STORE_WHY, "%s", strerror(errno));
		return 0;
	}

	int status = store_request(store, "GET", name, fd, why);
	char sum[SHA256_TEXT];

	if (status == 200 && sha256 != NULL &&
	    (sha256_file(fd, NULL, NULL, sum) != 0 ||
	    strcmp(sum, sha256) != 0)) {
		(void)snprintf(why, STORE_WHY, "its checksum differs");
		status = 0;
	} else if (status == 200 &&
	    (fsync(fd) == -1 || rename(part, path) == -1)) {
		(void)snprintf(why, STORE_WHY, "%s", strerror(errno));
		status = 0;
	}
	if (status != 200)
		(void)unlink(part);
	return status;
}

/* For a step, a file that the store has lost is the step's own error. */
static bool
fetch_row(struct cli *cli, const struct store_access *store,
    const PGresult *res, int row, bool is_for_step)
{
	const char *name = db_text(res, row, "name");
	const char *stored = db_text(res, row, "path");
	const char *prefix = db_text(res, row, "prefix");
	const char *sha256 = db_text(res, row, "sha256");
	SCOPED_TEXT char *path = NULL;
	char why[STORE_WHY] = "out of memory";
	int status = 0;

	if (name == NULL)
		name = locate_artifact(stored);
	if (name == NULL || strncmp(name, prefix, strlen(prefix)) != 0)
		return true;
	/* No row has the path of a recording. */
	if (stored == NULL)
		path = mem_printf("%s/artifacts/%s", cli->conf->state_dir,
		    name);
	else
		path = locate_here(cli->conf->state_dir, stored);
	if (path != NULL && access(path, F_OK) == 0)
		return true;
	if (path != NULL)
		status = download(store, name, path, sha256, why);
	/* Without the right to list, S3 says 403 for a missing object. */
	if (status == 200 || (sha256 == NULL && status / 100 == 4))
		return true;
	cli_fail(cli, "`payonce doctor` checks the store and its key",
	    "cannot fetch %s: %s", name, why);
	return is_for_step && status == 404;
}

static int
fetch_all(struct cli *cli, const PGresult *res, bool is_for_step)
{
	const struct conf *conf = cli->conf;
	SCOPED_TEXT char *path = conf_store_secret(conf);
	char *key = NULL;
	size_t len = 0;
	int rc = EXIT_CODE_FAILED;

	PQfinish(cli->db);
	cli->db = NULL;
	if (confine_read_secret(path, &key, &len) == 0)
		rc = service_drop(cli, conf);
	if (rc == 0) {
		const struct store_access store = { conf->store.url,
		    conf->store.region, conf->store.proxy, key };

		service_confine_fetch(conf);
		for (int row = 0; row < PQntuples(res); row++)
			if (!fetch_row(cli, &store, res, row, is_for_step))
				rc = EXIT_CODE_FAILED;
	}
	mem_free_secret(key, len);
	return rc;
}

/* Appends the part at *at.  Returns 1 if more follow, 0 at the end, or -1. */
static int
fetch_part(struct cli *cli, const char *task, int fd, size_t *at)
{
	char offset[24];

	(void)snprintf(offset, sizeof(offset), "%zu", *at);

	SCOPED_ROWS PGresult *res = PQexecParams(cli->db,
	    "SELECT * FROM payonce.body_part($1, $2)", 2, NULL,
	    (const char *[]){ task, offset }, NULL, NULL, 1);

	if (PQntuples(res) != 1 || PQgetisnull(res, 0, 0) == 1) {
		cli_fail(cli, NULL, "cannot fetch the body of task %s: %s",
		    task, PQntuples(res) == 1 ? "it has none" :
		    PQerrorMessage(cli->db));
		return -1;
	}

	const size_t len = (size_t)PQgetlength(res, 0, 0);

	if (!disk_has_room(fd, len) ||
	    fd_write_all(fd, PQgetvalue(res, 0, 0), len) != 0) {
		cli_fail(cli, NULL, "cannot write the body of task %s: %s",
		    task, strerror(errno));
		return -1;
	}
	*at += len;
	return *PQgetvalue(res, 0, 1) == 0;
}

/* Writes the file of a large request; see common/statedir/bodies.h. */
static int
fetch_body(struct cli *cli, const char *task, const char *path)
{
	int rc = 0;

	if (cli->conf != NULL && (rc = service_drop(cli, cli->conf)) != 0)
		return rc;

	SCOPED_FD int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
	    0640);
	size_t at = 0;

	if (fd == -1) {
		cli_fail(cli, NULL, "cannot create %s: %s", path,
		    strerror(errno));
		return EXIT_CODE_FAILED;
	}
	while ((rc = fetch_part(cli, task, fd, &at)) == 1)
		;
	if (rc == 0)
		return 0;
	(void)unlink(path);
	return EXIT_CODE_FAILED;
}

int
cmd_fetch(struct cli *cli, int argc, char **argv)
{
	bool is_for_step = false;
	const char *body = NULL;
	const struct opt opts[] = {
		OPT_FLAG("parents", &is_for_step,
		    "the files of the steps before it"),
		OPT("body", "FILE", &body, NULL) };
	int rc = opts_parse(cli, argc, argv, opts, countof(opts), 1, 1);
	int64_t id;

	if (rc < 0)
		return opts_status(rc);
	if (!opts_i64(cli, "ID", argv[0], 1, &id))
		return EXIT_CODE_USAGE;
	if ((rc = db_open_own(cli)) != 0)
		return rc;
	if (body != NULL)
		return fetch_body(cli, argv[0], body);
	if (cli->conf == NULL || cli->conf->store.url == NULL)
		return cli_usage(cli, "it needs a configuration with a store "
		    "{ } section, -c FILE");

	SCOPED_ROWS PGresult *res = db_query(cli, sql_fetch_files, 3,
	    (const char *[]){ argv[0], bool_param(is_for_step),
	    RECORDING_SUFFIX });

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (PQntuples(res) == 0) {
		cli_fail(cli, "`payonce show` prints its status", "task %s has "
		    "no result to fetch", argv[0]);
		return EXIT_CODE_FAILED;
	}
	rc = fetch_all(cli, res, is_for_step);
	if (rc == 0 && cli->is_json) {
		SCOPED_BUF struct buf json = { .max = JSON_OUTPUT_MAX };

		jout_object(&json, NULL);
		jout_int(&json, "fetched", id);
		json_print_object(&json);
	}
	return rc;
}

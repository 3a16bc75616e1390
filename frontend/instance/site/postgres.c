/*
 * postgres.c - a site's PostgreSQL: which server, its cluster, its start.
 */
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/instance/site/requirements.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"
#include "sql/migrate.h"
#include "sql/migrations.h"
#include "sql/queries.h"

#define STAMP	"pg.schema"

enum {
	OLDEST = 14,
	NEWEST = 40,
	FORMER_MS = 60000,
	FOREIGN_MS = 2000,
	TICK_MS = 20,
	RESTARTS_MAX = 4,
	OUTPUT_MAX = 4096
};

static int
number_at(const char *text)
{
	return text != NULL ? (int)num_take(&text) : 0;
}

/* The major version of the server in this directory; 0 if it does not run. */
static int
ask_version(const char *bin)
{
	SCOPED_TEXT char *path = mem_printf("%s/postgres", bin);
	SCOPED_TEXT char *text = NULL;
	int out[2], version = 0;
	pid_t pid;

	if (access(path, X_OK) != 0 || pipe2(out, O_CLOEXEC) != 0)
		return 0;
	(void)fflush(stdout);
	if ((pid = fork()) == 0) {
		if (dup2(out[1], STDOUT_FILENO) == -1)
			fatal("cannot capture the output of %s", path);
		(void)execl(path, path, "-V", (char *)NULL);
		fatal("cannot run %s", path);
	}
	fd_close(&out[1]);
	if (fd_read_all(out[0], OUTPUT_MAX, &text, NULL) == 0)
		version = number_at(strpbrk(text, "0123456789"));
	if (pid != -1)
		(void)waitpid(pid, NULL, 0);
	fd_close(&out[0]);
	return version;
}

/* The real path of bin if its server has that version, where 0 is any. */
static char *
if_version(const char *bin, int wanted)
{
	char real[PATH_MAX];

	if (bin == NULL || realpath(bin, real) == NULL)
		return NULL;

	const int version = ask_version(real);

	if (version <= 0 || (wanted != 0 && version != wanted))
		return NULL;
	return mem_strdup(real);
}

/* The newest, or the wanted one, of directories that have it in their names. */
static char *
find_numbered(const char *before, const char *more, int wanted)
{
	for (int v = NEWEST; v >= OLDEST; v--) {
		SCOPED_TEXT char *bin = mem_printf("%s%s%d/bin", before, more,
		    v);
		SCOPED_TEXT char *initdb = mem_printf("%s/initdb", bin);

		if ((wanted == 0 || v == wanted) && access(initdb, X_OK) == 0)
			return scope_take(&bin);
	}
	return NULL;
}

static char *
find_on_path(int wanted)
{
	const char *path = getenv("PATH");

	if (path == NULL)
		return NULL;

	SCOPED_TEXT char *initdb = place_search(path, "initdb", X_OK);

	if (initdb != NULL)
		*strrchr(initdb, '/') = '\0';
	return if_version(initdb, wanted);
}

/* A cluster opens only with the major version that made it. */
static char *
find_server(const struct site *s, int wanted)
{
	const char *env = getenv("PAYONCE_PG_BIN");
	char *bin = if_version(env, wanted);

	if (env != NULL && wanted == 0)
		return bin;
	if (bin == NULL)
		bin = find_numbered(s->place.lib, "/postgresql/", wanted);
	if (bin == NULL)
		bin = find_numbered("/usr/lib", "/postgresql/", wanted);
	if (bin == NULL)
		bin = find_numbered("/usr", "/pgsql-", wanted);
	if (bin == NULL)
		bin = find_on_path(wanted);
	if (bin != NULL || wanted == 0)
		return bin;

	SCOPED_TEXT char *last = directory_read(s, "pg.bin");

	return if_version(last, wanted);
}

static int
fail_no_server(const struct site *s, int wanted)
{
	const char *top = s->user != NULL ? "/opt" : "~";

	if (wanted == 0) {
		cli_fail(s->cli, "apt-get install postgresql, or name its "
		    "directory in PAYONCE_PG_BIN", "initdb of PostgreSQL was "
		    "not found, or this user may not run it");
		return EXIT_CODE_FAILED;
	}
	cli_fail(s->cli, NULL, "%s needs PostgreSQL %d, which is not "
	    "installed.  Do not delete that directory: it has the responses "
	    "that you paid for.\n"
	    "  next: install the package postgresql-%d, or a private copy, and "
	    "run this command again:\n"
	    "    micromamba create -y -p %s/postgresql-%d -c conda-forge "
	    "postgresql=%d\n"
	    "    export PAYONCE_PG_BIN=%s/postgresql-%d/bin", s->dir, wanted,
	    wanted, top, wanted, wanted, top, wanted);
	return EXIT_CODE_FAILED;
}

/* A server process that works in this directory of the site, or 0. */
static int
find_process(const struct site *s, const char *name)
{
	SCOPED(globfree) glob_t g = {};
	char path[SITE_PATH_MAX];
	struct stat data, cwd;

	if (stat(directory_path(s, name, path), &data) != 0 ||
	    glob("/proc/[1-9]*", GLOB_NOSORT, NULL, &g) != 0)
		return 0;
	for (size_t i = 0; i < g.gl_pathc; i++) {
		const int pid = number_at(g.gl_pathv[i] + strlen("/proc/"));
		SCOPED_TEXT char *command = NULL;

		(void)snprintf(path, sizeof(path), "/proc/%d/cwd", pid);
		if (stat(path, &cwd) != 0 || cwd.st_dev != data.st_dev ||
		    cwd.st_ino != data.st_ino)
			continue;
		(void)snprintf(path, sizeof(path), "/proc/%d/comm", pid);
		if (fd_read_file(path, OUTPUT_MAX, &command, NULL) == 0 &&
		    (strcmp(command, "postgres\n") == 0 ||
		    strcmp(command, "postmaster\n") == 0))
			return pid;
	}
	return 0;
}

static bool
has_status(const struct site *s, const char *line)
{
	SCOPED_TEXT char *text = directory_read(s, "pg/postmaster.pid");

	return text != NULL && strstr(text, line) != NULL;
}

/* The server of a killed predecessor may still be shutting down. */
static int
await_former(struct site *s)
{
	const struct mono	 deadline = mono_add_ms(mono_now(), FORMER_MS);
	int			 pid;

	while ((pid = find_process(s, "pg")) != 0 ||
	    (pid = find_process(s, "pg.new")) != 0) {
		if (mono_left_ms(deadline) < FORMER_MS - SITE_FAST_MS &&
		    has_status(s, "\nstopping"))
			(void)kill(pid, SIGQUIT);
		if (mono_left_ms(deadline) == 0 ||
		    !child_wait(s, TICK_MS, NULL)) {
			cli_fail(s->cli, "stop that process, and run this "
			    "command again", "a PostgreSQL server still runs "
			    "in %s, as process %d", s->dir, pid);
			return EXIT_CODE_FAILED;
		}
	}
	return 0;
}

/*
 * A server in another container is not among our processes.  Each of its own
 * keeps the lock on pg/, and that of an earlier release answers on the socket.
 * Without either, the lock files are stale, whatever pid they name.
 */
static int
lock_cluster(struct site *s)
{
	const struct mono	 deadline = mono_add_ms(mono_now(), FOREIGN_MS);
	char			 path[SITE_PATH_MAX];

	s->cluster_fd = open(directory_path(s, "pg", path), O_RDONLY |
	    O_DIRECTORY | O_CLOEXEC);
	while ((s->cluster_fd != -1 && fd_lock(s->cluster_fd) == PO_EBUSY) ||
	    PQping(s->conninfo) < PQPING_NO_RESPONSE)
		if (mono_left_ms(deadline) == 0 ||
		    !child_wait(s, TICK_MS, NULL)) {
			cli_fail(s->cli, "stop it there, and run this command "
			    "again", "a PostgreSQL server of another container "
			    "or host has %s open", path);
			return EXIT_CODE_FAILED;
		}
	(void)unlink(directory_path(s, "pg/postmaster.pid", path));
	(void)unlink(directory_path(s, "run/.s.PGSQL.5432.lock", path));
	return 0;
}

/* Records the server.  That of a bundle finds its files through the link. */
static int
note_server(const struct site *s, const char *bin)
{
	SCOPED_TEXT char *old = directory_read(s, "pg.bin");
	char link[SITE_PATH_MAX], home[SITE_PATH_MAX];
	int rc = 0;

	if (old == NULL || strcmp(old, bin) != 0)
		rc = directory_write(s, "pg.bin", bin);
	(void)unlink(directory_path(s, "postgresql", link));
	(void)snprintf(home, sizeof(home), "%s/../../../../share/payonce/"
	    "bundle-id", bin);
	if (access(home, F_OK) == 0) {
		(void)snprintf(home, sizeof(home), "%s/..", bin);
		(void)!symlink(home, link);
	}
	return rc;
}

/* Its wait status, or -1. */
static int
run_initdb(struct site *s, const char *bin, const char *data)
{
	SCOPED_FD int fd = -1;
	int status;

	if (getpwuid(geteuid()) == NULL &&
	    (fd = memfd_create("nameless", MFD_CLOEXEC)) != -1 &&
	    fd_write_all(fd, passwd_shim_library, passwd_shim_size) == 0)
		s->preload = mem_printf("/proc/%ld/fd/%d", (long)getpid(), fd);
	status = child_run(s, "initdb", mem_printf("%s/initdb\n--pgdata=%s\n"
	    "--username=payonce\n--auth=trust\n--encoding=UTF8\n"
	    "--locale=C.UTF-8", bin, data));
	mem_free(s->preload);
	s->preload = NULL;
	return status;
}

/* An interrupted initdb must not leave what looks like a whole cluster. */
static int
make_cluster(struct site *s, const char *bin)
{
	char	 data[SITE_PATH_MAX], new[SITE_PATH_MAX];

	if (access(directory_path(s, "pg", data), F_OK) == 0)
		return 0;
	if (!s->is_quiet)
		(void)printf("creating a database in %s\n", data);
	if (fd_remove_tree(directory_path(s, "pg.new", new)) != 0 ||
	    run_initdb(s, bin, new) != 0 || rename(new, data) == -1 ||
	    fd_sync_dir(s->dir) != 0)
		return child_fail(s, "initdb", "could not create the database");
	return 0;
}

static bool
is_listening(struct site *s)
{
	return PQping(s->conninfo) == PQPING_OK;
}

/* Each ping makes the server fork, so its own report is awaited first. */
static bool
has_started(struct site *s)
{
	return has_status(s, "\nready") && is_listening(s);
}

static void
make_database(const struct site *s)
{
	/* Of two names, libpq takes the last. */
	SCOPED_TEXT char *conninfo = mem_printf("%s dbname=postgres",
	    s->conninfo);
	PGconn *db = PQconnectdb(conninfo);
	SCOPED_ROWS PGresult *res = PQexec(db, "SELECT 1 FROM pg_database "
	    "WHERE datname = 'payonce'");
	SCOPED_ROWS PGresult *created = NULL;
	bool is_there = PQresultStatus(res) == PGRES_TUPLES_OK;

	if (is_there && PQntuples(res) == 0) {
		created = PQexec(db, "CREATE DATABASE payonce");
		is_there = PQresultStatus(created) == PGRES_COMMAND_OK;
	}
	if (!is_there)
		cli_fail(s->cli, NULL, "the database: %s", PQerrorMessage(db));
	PQfinish(db);
}

/* It changes with this build's SQL, and with any definition or grant. */
static char *
read_stamp(struct cli *cli)
{
	SCOPED_ROWS PGresult *res = db_try(cli, sql_schema_stamp, 1,
	    (const char *[]){ sql_checksum });

	if (PQntuples(res) != 1)
		return NULL;
	return mem_strdup(PQgetvalue(res, 0, 0));
}

/* If so, the database is open. */
static bool
is_migrated(const struct site *s)
{
	SCOPED_TEXT char *old = directory_read(s, STAMP);
	SCOPED_TEXT char *now = NULL, *next = NULL, *why = NULL;

	if (old != NULL &&
	    db_connect(s->cli, s->conninfo, NULL, &next, &why) == 0)
		now = read_stamp(s->cli);
	if (now != NULL && strcmp(old, now) == 0)
		return true;
	db_close(s->cli);
	return false;
}

/*
 * A migration rewrites the row of every function, and short commands end before
 * autovacuum comes.  So it is repeated only if something has changed.
 */
static int
migrate(struct site *s)
{
	struct cli *cli = s->cli;
	SCOPED_TEXT char *error = NULL;
	int applied = 0;

	cli->conf_path = NULL;
	cli->conninfo = s->conninfo;
	if (is_migrated(s))
		return 0;
	make_database(s);
	if (db_open(cli) != 0)
		return EXIT_CODE_FAILED;
	if (migrate_run(cli->db, &applied, &error) != 0) {
		cli_fail(cli, NULL, "the schema: %s",
		    text_or(error, "out of memory"));
		return EXIT_CODE_FAILED;
	}

	SCOPED_TEXT char *stamp = read_stamp(cli);

	if (stamp != NULL)
		(void)fd_replace_file(s->dir, STAMP, stamp);
	return 0;
}

/*
 * It is reachable only through a socket in a private directory.  fsync stays
 * on, in a sandbox too, because payonce's guarantees rest on it.  Old
 * segments of the log are removed, so a stopped instance keeps only one or two.
 */
static int
start_server(struct site *s, const char *bin)
{
	const char *memory = access("/dev/shm", W_OK) == 0 ? "posix" : "mmap";

	if (child_start(s, CHILD_POSTGRES, mem_printf("%s/postgres\n"
	    "-D\n%s/pg\n-c\nlisten_addresses=\n-c\nport=5432\n"
	    "-c\nunix_socket_directories=%s\n"
	    "-c\nunix_socket_permissions=0700\n"
	    "-c\nshared_buffers=32MB\n"
	    "-c\ndynamic_shared_memory_type=%s\n"
	    "-c\nmax_connections=400\n-c\nwal_recycle=off\n"
	    "-c\npayonce.is_private=%s", bin, s->dir, s->run_dir, memory,
	    s->is_real ? "on" : "off")) != 0)
		return EXIT_CODE_FAILED;
	return child_await(s, CHILD_POSTGRES, RESTARTS_MAX, has_started);
}

int
postgres_start(struct site *s)
{
	SCOPED_TEXT char *text = directory_read(s, "pg/PG_VERSION");
	const int wanted = number_at(text);
	SCOPED_TEXT char *bin = find_server(s, wanted);

	if (bin == NULL)
		return fail_no_server(s, wanted);
	if (await_former(s) != 0 || needs_shared_memory(s->cli) != 0)
		return EXIT_CODE_FAILED;
	if (note_server(s, bin) != 0 || make_cluster(s, bin) != 0)
		return EXIT_CODE_FAILED;
	if (lock_cluster(s) != 0 || start_server(s, bin) != 0)
		return EXIT_CODE_FAILED;
	return migrate(s);
}

/* A backend answers for a moment after its postmaster was killed. */
static bool
is_connected(struct site *s)
{
	if (db_count(s->cli, "SELECT", 0, NULL) != 1)
		PQreset(s->cli->db);
	return PQstatus(s->cli->db) == CONNECTION_OK && is_listening(s);
}

int
postgres_await(struct site *s)
{
	return child_await(s, CHILD_POSTGRES, 2 * RESTARTS_MAX, is_connected);
}

/*
 * holder.c - who has locked a state directory, for a command that must wait or
 * give up.
 *
 * run/holder has the keeper's pid, its machine and its host name, a line each.
 * Earlier releases write no such file.
 */
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/instance/site.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/process/exitcodes.h"

#define HOLDER	"run/holder"

enum { TEXT_MAX = 512 };

const char *
holder_machine(void)
{
	static char	 text[96];
	struct stat	 net = { .st_ino = 0 };
	char		*boot = directory_read_in("/proc/sys/kernel/random",
			    "boot_id", TEXT_MAX);

	(void)stat("/proc/self/ns/net", &net);
	(void)snprintf(text, sizeof(text), "%.36s %llu", boot != NULL ? boot :
	    "", (unsigned long long)net.st_ino);
	mem_free(boot);
	return text;
}

int
holder_write(const struct site *s)
{
	char	 host[HOST_NAME_MAX + 1] = "", text[TEXT_MAX];

	(void)gethostname(host, sizeof(host) - 1);
	(void)snprintf(text, sizeof(text), "%ld\n%s\n%s\n", (long)getpid(),
	    holder_machine(), host);
	return directory_write(s, HOLDER, text);
}

void
holder_remove(const struct site *s)
{
	char	 path[SITE_PATH_MAX];

	(void)unlink(directory_path(s, HOLDER, path));
}

/* An earlier release's supervisor has put its version into the database. */
static char *
ask_release(const char *state)
{
	const char	*keys[] = { "host", "port", "dbname", "user",
			    "connect_timeout", NULL };
	char		 host[48], *release = NULL;
	int		 dir = open(state, O_PATH | O_CLOEXEC);
	PGconn		*db;
	PGresult	*res;

	(void)snprintf(host, sizeof(host), "/proc/self/fd/%d/run", dir);
	db = PQconnectdbParams(keys, (const char *[]){ host, "5432", "payonce",
	    "payonce", "2", NULL }, 0);
	res = PQexec(db, "SELECT version FROM payonce.host WHERE left_at IS "
	    "NULL ORDER BY seen_at DESC LIMIT 1");
	if (PQntuples(res) > 0)
		release = term_clean(PQgetvalue(res, 0, 0));
	PQclear(res);
	PQfinish(db);
	fd_close(&dir);
	return release;
}

/* Release 0.4 writes no pid into the lock file, so the kernel is asked. */
static long long
find_locker(const char *state)
{
	char		 path[SITE_PATH_MAX], line[TEXT_MAX];
	char		*text = directory_read_in(state, SITE_LOCK, TEXT_MAX);
	const char	*at = text != NULL ? text : "";
	long long	 pid = num_take(&at);
	struct stat	 lock;
	FILE		*locks;

	mem_free(text);
	(void)snprintf(path, sizeof(path), "%s/" SITE_LOCK, state);
	if (pid != 0 || stat(path, &lock) != 0 ||
	    (locks = fopen("/proc/locks", "re")) == NULL)
		return pid;
	/* 1: FLOCK  ADVISORY  WRITE PID MAJOR:MINOR:INODE 0 EOF */
	while (pid == 0 && fgets(line, sizeof(line), locks) != NULL) {
		const char	*inode = strrchr(line, ':');

		if (inode == NULL || strstr(line, ": FLOCK") == NULL ||
		    (at = strstr(line, "WRITE ")) == NULL)
			continue;
		inode++;
		at += strlen("WRITE ");
		if ((ino_t)num_take(&inode) == lock.st_ino)
			pid = num_take(&at);
	}
	(void)fclose(locks);
	return pid;
}

/* An earlier release that no longer serves is stopping, so it is awaited. */
static bool
is_stopping_here(const char *state)
{
	char	 proc[48], *name, *release = NULL;
	bool	 is_stopping;

	(void)snprintf(proc, sizeof(proc), "/proc/%lld", find_locker(state));
	name = directory_read_in(proc, "comm", TEXT_MAX);
	is_stopping = name != NULL && strcmp(name, "payonce\n") == 0 &&
	    (release = ask_release(state)) == NULL;
	mem_free(release);
	mem_free(name);
	return is_stopping;
}

enum holder
holder_find(const char *state, char ret_host[HOST_NAME_MAX + 1])
{
	char		*text = directory_read_in(state, HOLDER, TEXT_MAX);
	char		*next = text;
	char		*lock = directory_read_in(state, SITE_LOCK, TEXT_MAX);
	const char	*pid = strsep(&next, "\n");
	const char	*machine = strsep(&next, "\n");
	const char	*host = strsep(&next, "\n"), *locker = lock;
	enum holder	 holder = HOLDER_UNKNOWN;
	int64_t		 keeper;

	if (host != NULL && lock != NULL &&
	    (keeper = num_take(&pid)) == num_take(&locker)) {
		if (strcmp(machine, holder_machine()) != 0)
			holder = HOLDER_ELSEWHERE;
		else if (kill((pid_t)keeper, 0) == 0 || errno != ESRCH)
			holder = HOLDER_HERE;
		(void)strlcpy(ret_host, host, HOST_NAME_MAX + 1);
	} else if (is_stopping_here(state))
		holder = HOLDER_HERE;
	mem_free(text);
	mem_free(lock);
	return holder;
}

int
holder_refuse_host(const struct cli *cli, const char *state, const char *host)
{
	char	*shown = term_clean(host);

	cli_fail(cli, "run this command there, or let that end. "
	    SITE_OTHER_STATE, "%s is in use by another host or container, %s",
	    state, shown != NULL ? shown : "");
	mem_free(shown);
	return EXIT_CODE_FAILED;
}

int
holder_refuse_release(const struct cli *cli, const char *state,
    const char *release, bool is_here)
{
	char	*found = release == NULL ? ask_release(state) : NULL;

	release = found != NULL ? found : release;
	if (release == NULL && !is_here)
		cli_fail(cli, "let that end. " SITE_OTHER_STATE, "%s is in use "
		    "by another host, or by an earlier release of payonce",
		    state);
	else
		cli_fail(cli, "let its commands end. " SITE_OTHER_STATE,
		    "%s is in use by another release of payonce%s%s, as "
		    "process %lld", state, release != NULL ? ", " : "",
		    release != NULL ? release : "", find_locker(state));
	mem_free(found);
	return EXIT_CODE_FAILED;
}

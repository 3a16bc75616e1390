/*
 * confine.c - a server's own database login, and its sandbox.
 */
#include <sys/prctl.h>

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "conf/conf.h"
#include "conf/snapshot.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/environ.h"
#include "common/process/exitcodes.h"
#include "common/confine/confine.h"
#include "common/scope.h"
#include "frontend/lib/report/report.h"
#include "frontend/lib/server/service.h"

enum { LOGIN_MAX = 4096 };

int
service_read_login(struct cli *cli, const struct conf *conf, const char *name)
{
	SCOPED_TEXT char *path = mem_printf("%s/%s.login", conf->secrets_dir,
	    name);
	SCOPED_TEXT char *text = NULL;

	errno = 0;
	if (path != NULL && fd_read_file(path, LOGIN_MAX, &text, NULL) == 0)
		cli->login = PQconninfoParse(text, NULL);
	if (cli->login != NULL || errno == ENOENT)
		return 0;
	if (errno == EACCES)
		cli_fail(cli, "run it as root, or as the user of payonced",
		    "%s: %s", path, strerror(errno));
	else
		cli_fail(cli, "correct the file or remove it", "%s/%s.login: "
		    "expected a readable file with user=NAME password=WORD",
		    conf->secrets_dir, name);
	return EXIT_CODE_CONFIG;
}

void
service_confine(const struct conf *conf, struct confine_paths *paths, int flags)
{
	explicit_bzero(conf->database, strlen(conf->database));
	snapshot_close_inherited();
	environ_erase();
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == -1)
		fatal("no_new_privs");
	if (!conf->is_sandboxed)
		return;
	paths->hidden[0] = conf->secrets_dir;
	paths->hidden[1] = conf->path;
	confine_files(paths);
	confine_calls(flags);
}

static void
allow(struct confine_paths *paths, const char *path)
{
	size_t	 i = 0;

	while (i < CONFINE_PATHS && paths->readable[i] != NULL)
		i++;
	if (i < CONFINE_PATHS)
		paths->readable[i] = path;
}

/*
 * Over a Unix socket PostgreSQL may take us for payonced, and so does payonced
 * itself.  Such sockets stay available only if our connection needs one.
 */
void
service_confine_server(const struct cli *cli, const struct conf *conf,
    const char *writable)
{
	const struct passwd *me = getpwuid(geteuid());
	struct confine_paths paths = { .writable = { writable } };
	PQconninfoOption *options = PQconninfo(cli->db);
	const char *host = PQhost(cli->db);
	bool is_unix = host == NULL || strchr("/@", host[0]) != NULL;
	SCOPED_TEXT char *files = mem_printf("%s/artifacts", conf->state_dir);
	SCOPED_TEXT char *host_id = mem_printf("%s/host_id", conf->state_dir);
	SCOPED_TEXT char *certificates = NULL;

	if (me != NULL)
		certificates = mem_printf("%s/.postgresql", me->pw_dir);
	allow(&paths, files);
	allow(&paths, host_id);
	allow(&paths, certificates);
	for (const PQconninfoOption *o = options;
	    o != NULL && o->keyword != NULL; o++)
		if (o->val != NULL && o->val[0] == '/' &&
		    strncmp(o->keyword, "ssl", 3) == 0)
			allow(&paths, o->val);
		else if (o->val != NULL && strcmp(o->keyword, "host") == 0)
			is_unix |= strpbrk(o->val, "/@") != NULL;
	for (size_t i = 0; i < conf->gateway.npass; i++)
		allow(&paths, provider_ca_file(
		    conf->gateway.pass[i].kind->api));
	service_confine(conf, &paths, CONFINE_SERVER |
	    (is_unix ? CONFINE_UNIX : 0));
	PQconninfoFree(options);
}

void
service_confine_fetch(const struct conf *conf)
{
	SCOPED_TEXT char *dir = mem_printf("%s/artifacts", conf->state_dir);
	struct confine_paths paths = { .writable = { dir } };

	if (dir == NULL || fd_mkdir_p(dir, 0750) != 0)
		fatal("cannot create %s/artifacts", conf->state_dir);
	service_confine(conf, &paths, 0);
}

/*
 * guest.c - a guest's directory, and how its keeper reaches the database.
 */
#include "frontend/instance/keeper/guest.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/message.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"

#define HOST_PREFIX	"batch" GUEST_MARK

bool
guest_split(const char *dir, char ret_state[PATH_MAX],
    char ret_name[GUEST_NAME_SIZE])
{
	const size_t	 tail = strlen("/" GUESTS "/") + GUEST_NAME_LEN;
	char		 path[SITE_PATH_MAX], *name;
	size_t		 len;

	if (realpath(dir, path) == NULL)
		(void)strlcpy(path, dir, PATH_MAX);
	ret_state[0] = ret_name[0] = '\0';
	if ((len = strlen(path)) <= tail)
		return false;
	name = path + len - GUEST_NAME_LEN;
	if (strncmp(path + len - tail, "/" GUESTS "/", tail - GUEST_NAME_LEN) !=
	    0 || strspn(name, "0123456789abcdef") != GUEST_NAME_LEN)
		return false;
	(void)strlcpy(ret_state, path, len - tail + 1);
	(void)strlcpy(ret_name, name, GUEST_NAME_SIZE);
	if (instance_exists(ret_state))
		return true;
	ret_state[0] = ret_name[0] = '\0';
	return false;
}

char *
guest_kind(const char *provider, const char *guest)
{
	return mem_printf("%s%s%s", provider,
	    text_if(guest[0] != '\0', GUEST_MARK), guest);
}

/* The console and the other verbs find all results in one directory. */
static int
share_artifacts(const struct site *s)
{
	char	 path[SITE_PATH_MAX];

	if (fd_mkdir_p(directory_path(s, "../../state/artifacts", path),
	    0750) == 0 && (symlink("../../../state/artifacts",
	    directory_path(s, "state/artifacts", path)) == 0 ||
	    errno == EEXIST))
		return 0;
	cli_fail(s->cli, NULL, "%s: %s", path, strerror(errno));
	return EXIT_CODE_FAILED;
}

static int
name_host(const struct site *s)
{
	char	 dir[SITE_PATH_MAX], path[SITE_PATH_MAX], name[32];

	(void)snprintf(name, sizeof(name), HOST_PREFIX "%s\n", s->guest);
	if (access(directory_path(s, "state/host_id", path), F_OK) == 0 ||
	    fd_replace_file(directory_path(s, "state", dir), "host_id",
	    name) == 0)
		return 0;
	cli_fail(s->cli, NULL, "%s: %s", path, strerror(errno));
	return EXIT_CODE_FAILED;
}

int
guest_start(struct site *s, struct instance *shared)
{
	*shared = (struct instance){ .state = s->shared,
	    .keeper_of = s->guest };
	if (share_artifacts(s) != 0 || name_host(s) != 0)
		return EXIT_CODE_FAILED;

	const int rc = instance_join(s->cli, shared, INSTANCE_VERB);

	if (rc != 0)
		return rc;

	const char *conninfo = message_get(&shared->reply, "conninfo");

	if (conninfo == NULL)
		return EXIT_CODE_FAILED;
	mem_free(s->conninfo);
	s->cli->conninfo = s->conninfo = mem_strdup(conninfo);
	return db_open(s->cli);
}

int
guest_refuse_stray(const struct site *s)
{
	SCOPED_TEXT char *host = directory_read(s, "state/host_id");

	if (s->guest[0] != '\0' || host == NULL || strchr(host, '/') != NULL ||
	    strncmp(host, HOST_PREFIX, strlen(HOST_PREFIX)) != 0)
		return 0;
	cli_fail(s->cli, "copy the whole state directory, which has this one "
	    "in " GUESTS "/, and name that", "%s is only a part of a state "
	    "directory, and has no database", s->dir);
	return EXIT_CODE_FAILED;
}

bool
guest_has_key_for(struct cli *cli, const char *task)
{
	char dir[SITE_PATH_MAX], state[PATH_MAX], own[GUEST_NAME_SIZE];

	(void)snprintf(dir, sizeof(dir), "%s/..", cli->conf->state_dir);
	(void)guest_split(dir, state, own);

	SCOPED_ROWS PGresult *res = db_query(cli, "SELECT j.out_path FROM "
	    "payonce.generation_task t LEFT JOIN payonce.job j ON j.id = "
	    "t.job_id WHERE t.id = $1 AND coalesce(payonce.guest_of(t.kind), "
	    "'') <> $2", 2, (const char *[]){ task, own });
	SCOPED_TEXT char *out = NULL;

	if (PQntuples(res) == 0)
		return res != NULL;
	if (!PQgetisnull(res, 0, 0))
		out = words_quote(PQgetvalue(res, 0, 0));
	if (out != NULL)
		cli_fail(cli, NULL, "task %s was bought with the key of a "
		    "batch; to search for it, add --state %s", task, out);
	else
		cli_fail(cli, NULL, "task %s was bought with the key of a run; "
		    "to search for it, leave out --state", task);
	return false;
}

/*
 * logins.c - database logins for the gateway and the console.
 *
 * Peer authentication would give them payonced's login, so they get passwords.
 * The names are random, since each host makes its own.
 */
#include <sys/stat.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/cli/setup/setup.h"
#include "frontend/lib/report/report.h"

static bool
execute(PGconn *db, const char *sql)
{
	SCOPED_ROWS PGresult *res = PQexec(db, sql);

	return PQresultStatus(res) == PGRES_COMMAND_OK;
}

static bool
can_log_in(const char *database, const char *text)
{
	SCOPED(db_close) struct cli probe = {
	    .login = PQconninfoParse(text, NULL) };
	SCOPED_TEXT char *next = NULL, *why = NULL;
	const bool can = probe.login != NULL &&
	    db_connect(&probe, database, NULL, &next, &why) == 0;

	PQconninfoFree(probe.login);
	return can;
}

/* A login of another database server is removed. */
static bool
keep_login(const char *database, const char *path)
{
	SCOPED_TEXT char *text = NULL;

	if (fd_read_file(path, 4096, &text, NULL) == 0 &&
	    can_log_in(database, text))
		return true;
	(void)unlink(path);
	return false;
}

static bool
save(const char *dir, const char *path, const char *text)
{
	struct stat	 st;
	mode_t		 mask = umask(077);
	bool		 is_saved = stat(dir, &st) == 0 && fd_replace_file(dir,
			    strrchr(path, '/') + 1, text) == 0 &&
			    lchown(path, st.st_uid, st.st_gid) == 0;

	(void)umask(mask);
	return is_saved;
}

static bool
listens_on_tcp(struct cli *admin)
{
	return db_count(admin, "SELECT WHERE "
	    "current_setting('listen_addresses') <> ''", 0, NULL) == 1;
}

static bool
make_login(struct cli *admin, const char *database, const char *dir,
    const char *server, const char *role)
{
	SCOPED_TEXT char *path = mem_printf("%s/%s.login", dir, server);
	char name[48], password[40], text[160];

	if (keep_login(database, path))
		return true;
	(void)snprintf(name, sizeof(name), "payonce_%s_%08x", server,
	    arc4random());
	(void)snprintf(password, sizeof(password), "%08x%08x%08x%08x",
	    arc4random(), arc4random(), arc4random(), arc4random());
	(void)snprintf(text, sizeof(text), "user=%s password=%s%s\n", name,
	    password, text_if(PQhost(admin->db)[0] == '/' &&
	    listens_on_tcp(admin), " host=localhost"));

	char *hash = PQencryptPasswordConn(admin->db, password, name, NULL);

	if (hash == NULL)
		return false;

	SCOPED_TEXT char *create = mem_printf("CREATE ROLE %s LOGIN PASSWORD "
	    "'%s' IN ROLE %s", name, hash, role);
	SCOPED_TEXT char *drop = mem_printf("DROP ROLE %s", name);

	PQfreemem(hash);
	if (!execute(admin->db, create))
		return false;
	if (can_log_in(database, text) && save(dir, path, text))
		return true;
	(void)execute(admin->db, drop);
	return false;
}

bool
logins_make(struct cli *admin, const char *database, const char *secrets_dir)
{
	return make_login(admin, database, secrets_dir, "gateway",
	    "payonce_gateway") && make_login(admin, database, secrets_dir,
	    "console", "payonce_operator");
}

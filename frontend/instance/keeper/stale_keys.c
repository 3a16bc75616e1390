/*
 * stale_keys.c - removes the keys that a power cut has left in other sites.
 *
 * A site without a keeper needs no key.  Its payonce.conf may have a proxy's
 * password and account headers, and its next keeper writes that file again.
 */
#include <sys/stat.h>

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/instance/instance.h"
#include "frontend/instance/keeper/conf_plan.h"
#include "frontend/instance/site/host_lock.h"

/* Most sites have only accounts, and their settings need not be loaded. */
static bool
may_have_key(const char *state)
{
	SCOPED_TEXT char *path = mem_printf("%s/secrets", state);
	DIR *dir = opendir(path);
	bool is_found = false;

	if (dir == NULL)
		return false;
	for (const struct dirent *e; !is_found && (e = readdir(dir)) != NULL;)
		is_found = e->d_name[0] != '.' &&
		    strstr(e->d_name, ".users") == NULL;
	(void)closedir(dir);
	return is_found;
}

static void
clean(const char *state)
{
	const struct instance site = { .state = state };
	struct stat st;

	if (stat(state, &st) != 0 || st.st_uid != geteuid() ||
	    !instance_exists(state) || !may_have_key(state))
		return;

	SCOPED_TEXT char *path = mem_printf("%s/" SITE_LOCK, state);
	SCOPED_FD int lock = open(path, O_RDWR | O_CLOEXEC);

	if (lock == -1 || fd_lock(lock) != 0)
		return;

	SCOPED(conf_free) struct conf *conf = instance_load_conf(&site, NULL);

	if (conf == NULL && (conf = instance_load_conf(&site, "")) == NULL)
		return;
	(void)fd_replace_file(state, "payonce.conf",
	    "# written again at the next start\n");
	vendors_remove_keys(state, conf);
}

/* Visits each directory entry whose path begins with this prefix. */
static void
for_each(const char *prefix, void (*visit)(const char *))
{
	const char *name = strrchr(prefix, '/') + 1;
	SCOPED_TEXT char *parent = mem_strndup(prefix, (size_t)(name - prefix));
	DIR *dir = opendir(parent);

	if (dir == NULL)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		SCOPED_TEXT char *path = mem_printf("%s%s", parent, e->d_name);

		if (e->d_name[0] != '.' &&
		    strncmp(e->d_name, name, strlen(name)) == 0)
			visit(path);
	}
	(void)closedir(dir);
}

static void
clean_with_guests(const char *state)
{
	SCOPED_TEXT char *guests = mem_printf("%s/" GUESTS "/", state);

	clean(state);
	for_each(guests, clean);
}

/* Its lock may be held on another host, where we cannot see it. */
static void
clean_unless_foreign(const char *state)
{
	if (instance_is_running(state) || !host_lock_may_be_live(state))
		clean_with_guests(state);
}

void
stale_keys_remove(const struct site *s, const char *usual)
{
	/* A guest's command has visited the shared instance first. */
	if (s->guest[0] != '\0')
		return;
	if (usual != NULL && usual[0] == '/')
		for_each(usual, clean_unless_foreign);
	clean_with_guests(s->dir);
}

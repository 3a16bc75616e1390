/*
 * usable.c - whether this process can use the keys and programs of its kinds.
 *
 * A service manager may hide files that an administrator's shell can see, so
 * only the running supervisor can tell.  It does not read the keys.
 */
#include "supervisor/base/usable.h"

#include <sys/stat.h>

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/secret.h"
#include "common/scope.h"
#include "common/text.h"

/* Under systemd, the setting of the shipped unit that hides a path, or NULL. */
static const char *
hidden_by(const char *path)
{
	char	 target[256] = "";

	if (getenv("INVOCATION_ID") == NULL)
		return NULL;
	if (readlink(path, target, sizeof(target) - 1) > 0 && target[0] == '/')
		path = target;
	if (fnmatch("/@(home|root|run/user)/*", path, FNM_EXTMATCH) == 0)
		return "the unit's ProtectHome=yes hides home directories, so "
		    "move the file";
	if (fnmatch("?(/var)/tmp/*", path, FNM_EXTMATCH) == 0)
		return "the unit's PrivateTmp=yes hides /tmp and /var/tmp, so "
		    "move the file";
	return NULL;
}

static void
explain_unreadable(const char *path, int error, struct buf *faults)
{
	struct stat	 st;

	(void)buf_printf(faults, "the key %s cannot be read: %s; ", path,
	    strerror(error));
	if (stat(path, &st) == 0 && st.st_uid != geteuid())
		(void)buf_printf(faults, "another user owns it, so run `chown "
		    "%u %s`", (unsigned int)geteuid(), path);
	else
		(void)buf_puts(faults, text_or(hidden_by(path),
		    "put it there, readable only by the service's user"));
	(void)buf_puts(faults, ", and then reload\n");
}

bool
usable_has_key(const struct conf *conf, const char *provider)
{
	SCOPED_TEXT char *path = conf_secret_path(conf, provider);

	return path == NULL || access(path, F_OK) == 0 || errno != ENOENT;
}

bool
usable_has_provider(const struct conf *conf, const char *provider)
{
	for (size_t i = 0; i < conf->nkinds; i++)
		if (text_is_same(conf->kinds[i].provider, provider))
			return true;
	if (conf_find_provider(conf, provider) == NULL)
		return false;
	return usable_has_key(conf, provider);
}

bool
usable_key(const char *path, struct buf *faults)
{
	struct stat	 st;

	if (access(path, R_OK) != 0 || stat(path, &st) != 0)
		explain_unreadable(path, errno, faults);
	else if (secret_is_outside(path))
		(void)buf_printf(faults, "the key %s links outside "
		    "secrets_dir; copy it there, and then reload\n", path);
	else if (!S_ISREG(st.st_mode) || st.st_size == 0)
		(void)buf_printf(faults, "the key %s is empty or not a file; "
		    "put the key there, and then reload\n", path);
	else if ((st.st_mode & 0007) != 0)
		(void)buf_printf(faults, "the key %s is refused, since others "
		    "can read it; run `chmod o= %s`, and then reload\n", path,
		    path);
	else
		return true;
	return false;
}

static bool
had_program(const struct conf *old, const struct conf_kind *k)
{
	if (old == NULL)
		return false;

	const struct conf_kind *was = conf_find_kind(old, k->name);

	return was != NULL && was->command != NULL &&
	    strcmp(was->command[0], k->command[0]) == 0;
}

bool
usable_programs(const struct conf *conf, const struct conf *old,
    struct buf *faults)
{
	const size_t	 before = buf_left(faults);

	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind *k = &conf->kinds[i];

		if (k->command == NULL || k->is_webhook ||
		    had_program(old, k) || access(k->command[0], X_OK) == 0)
			continue;

		const char *why = strerror(errno);

		(void)buf_printf(faults, "%s:%d: kind %s: command: expected an "
		    "executable program, found \"%s\" (%s); %s\n", conf->path,
		    k->line, k->name, k->command[0], why,
		    text_or(hidden_by(k->command[0]),
		    "install it, or correct the path"));
	}
	return buf_left(faults) == before;
}

/* Takes the path.  Several kinds may share a key. */
static void
check_once(char *path, struct buf *faults)
{
	SCOPED_TEXT char *taken = path;

	if (taken == NULL)
		return;

	SCOPED_TEXT char *named = mem_printf("key %s ", taken);

	if (named != NULL && strstr(buf_text(faults), named) == NULL)
		(void)usable_key(taken, faults);
}

bool
usable_all(const struct conf *conf, struct buf *faults)
{
	const size_t	 before = buf_left(faults);

	(void)usable_programs(conf, NULL, faults);
	for (size_t i = 0; i < conf->nkinds; i++) {
		const struct conf_kind	*k = &conf->kinds[i];

		if (k->is_webhook)
			check_once(conf_secret_path(conf, k->name), faults);
		else if (k->provider != NULL)
			check_once(conf_secret_path(conf, k->provider), faults);
	}
	if (conf->store.url != NULL)
		check_once(conf_store_secret(conf), faults);
	return buf_left(faults) == before;
}

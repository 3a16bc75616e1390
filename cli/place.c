/*
 * place.c - where payonce's programs and data files are.
 *
 * Installed or in a bundle, they lie around this program (bin/, sbin/,
 * libexec/payonce/); in a build tree, beside it.  PAYONCE_LIBEXEC names a
 * directory to look in first.
 */
#include "cli/place.h"

#include <sys/wait.h>

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "common/buf.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"

#define COPIES	"/var/lib/payonce-bundles"

/* The directory of this program, or of its copy. */
static const char *
own_directory(const char *replacement)
{
	static char	 own[PATH_MAX];
	char		*slash;

	if (replacement != NULL)
		(void)strlcpy(own, replacement, sizeof(own));
	else if (own[0] == '\0' && realpath("/proc/self/exe", own) != NULL &&
	    (slash = strrchr(own, '/')) != NULL)
		*slash = '\0';
	return own;
}

static char *
find_below(const char *directory, const char *name, int mode)
{
	char	 real[PATH_MAX], *path = mem_printf("%s/%s", directory, name);
	char	*ret = path != NULL && access(path, mode) == 0 &&
		    realpath(path, real) != NULL ? mem_strdup(real) : NULL;

	mem_free(path);
	return ret;
}

char *
place_search(const char *directories, const char *name, int mode)
{
	char	*copy = mem_strdup(directories), *next = copy;
	char	*directory, *ret = NULL;

	while (ret == NULL && (directory = strsep(&next, ":")) != NULL)
		ret = find_below(directory, name, mode);
	mem_free(copy);
	return ret;
}

/* The first line of a file near this program, or NULL. */
static char *
read_line(const char *name)
{
	char	*path = find_below(own_directory(NULL), name, R_OK);
	char	*text = NULL;

	if (path != NULL && fd_read_file(path, PATH_MAX, &text, NULL) == 0)
		text[strcspn(text, "\n")] = '\0';
	mem_free(path);
	return text;
}

/* This program's own files come before those of another installation. */
static char *
find(const char *name, int mode)
{
	static const char *const near[] = { ".", "../sbin",
	    "../libexec/payonce", "etc", "../etc/payonce", "../share/payonce",
	    NULL };
	const char	*env = getenv("PAYONCE_LIBEXEC");
	char		*source = read_line("uninstalled.dir"), *directory;
	char		*ret = env != NULL ? place_search(env, name, mode) :
			    NULL;

	for (size_t i = 0; ret == NULL && near[i] != NULL; i++) {
		directory = mem_printf("%s/%s", source != NULL &&
		    strcmp(near[i], "etc") == 0 ? source : own_directory(NULL),
		    near[i]);
		if (directory != NULL)
			ret = find_below(directory, name, mode);
		mem_free(directory);
	}
	mem_free(source);
	return ret != NULL ? ret : place_search(PAYONCE_LIBEXECDIR ":"
	    PAYONCE_SYSCONFDIR ":" PAYONCE_DATADIR, name, mode);
}

char *
place_program(const char *name)
{
	return find(name, X_OK);
}

char *
place_providers(void)
{
	char	*path = find("providers.d/fal.conf", R_OK);

	if (path != NULL)
		*strrchr(path, '/') = '\0';
	return path;
}

char *
place_preload(void)
{
	char	*source = read_line("uninstalled.dir");
	char	*path = source != NULL ? find_below(source, "preload", X_OK) :
		    find("preload/python/..", X_OK);

	mem_free(source);
	return path;
}

/* libconfuse expands nothing between single quotes. */
int
place_put_setting(struct buf *b, const char *key, const char *path,
    const char *suffix)
{
	const bool	 is_pattern = strchr(suffix, '*') != NULL;
	int		 rc = buf_printf(b, "%-12s = %s'", key,
			    is_pattern ? "{" : "");

	for (; rc == 0 && *path != '\0'; path++)
		rc = buf_printf(b, is_pattern && strchr("*?[", *path) != NULL ?
		    "[%c]" : strchr("'\\", *path) != NULL ? "\\%c" : "%c",
		    *path);
	return rc != 0 ? rc : buf_printf(b, "%s'%s\n", suffix,
	    is_pattern ? "}" : "");
}

static int
missing(const struct cli *cli, const char *what)
{
	cli_fail(cli, "`make install`, or call payonce from its build "
	    "directory, or name the directory in PAYONCE_LIBEXEC",
	    "%s was not found, or "
	    "this user may not run it", what);
	return EXIT_CODE_FAILED;
}

int
place_find(const struct cli *cli, struct place *ret)
{
	char	*source = read_line("uninstalled.dir");

	/* A build tree is on nobody's PATH. */
	ret->command = source == NULL ? mem_strdup("payonce") :
	    mem_printf("%s/payonce", own_directory(NULL));
	mem_free(source);
	ret->lib = mem_printf("%s/../lib", own_directory(NULL));
	ret->console = find("payonce-console", X_OK);
	ret->render = find("examples/render", X_OK);
	if (ret->command == NULL || ret->lib == NULL)
		return missing(cli, "this program's own directory");
	if ((ret->payonced = find("payonced", X_OK)) == NULL)
		return missing(cli, "payonced");
	if ((ret->worker = find("payonce-worker", X_OK)) == NULL)
		return missing(cli, "payonce-worker");
	if ((ret->mock = find("payonce-mock", X_OK)) == NULL)
		return missing(cli, "payonce-mock");
	if ((ret->providers = place_providers()) == NULL)
		return missing(cli, "providers.d/fal.conf");
	return 0;
}

void
place_done(struct place *p)
{
	mem_free(p->command);
	mem_free(p->payonced);
	mem_free(p->worker);
	mem_free(p->console);
	mem_free(p->mock);
	mem_free(p->providers);
	mem_free(p->render);
	mem_free(p->lib);
}

/* The copy gets its name when it is whole; another process may be faster. */
static void
copy_bundle(const char *copy)
{
	static const char	 script[] = "umask 022 && mkdir -p " COPIES
	    " && new=$(mktemp -d \"$2.XXXXXX\") && cp -RP \"$1/../.\" \"$new\" "
	    "&& chmod -R go=rX \"$new\" && sync -f \"$new\" && mv -T \"$new\" "
	    "\"$2\" 2>/dev/null || rm -rf \"$new\"";
	const pid_t		 pid = fork();

	if (pid == 0) {
		(void)execl("/bin/sh", "sh", "-c", script, "sh",
		    own_directory(NULL), copy, (char *)NULL);
		_exit(EXIT_CODE_FATAL);
	}
	while (pid != -1 && waitpid(pid, NULL, 0) == -1 && errno == EINTR)
		continue;
}

/* In a container, pip often installs below /root, which only root may enter. */
int
place_share(const struct cli *cli, const char *user)
{
	char	*id = read_line("../share/payonce/bundle-id");
	char	 path[PATH_MAX + 16];
	int	 rc = 0;

	(void)snprintf(path, sizeof(path), "%s/payonce", own_directory(NULL));
	if (id != NULL && priv_can_read(user, path) != 0) {
		(void)snprintf(path, sizeof(path), COPIES "/%s", id);
		if (access(path, F_OK) != 0)
			copy_bundle(path);
		(void)strlcat(path, "/bin", sizeof(path));
		if (access(path, X_OK) != 0) {
			cli_fail(cli, "move the bundle to /opt, or run it as "
			    "an ordinary user", "the user %s cannot reach %s, "
			    "and it cannot be copied to " COPIES, user,
			    own_directory(NULL));
			rc = EXIT_CODE_FAILED;
		}
		(void)own_directory(path);
	}
	mem_free(id);
	return rc;
}

/*
 * place.c - where payonce's programs and data files are.
 *
 * Installed or in a bundle, they lie around this program (bin/, sbin/,
 * libexec/payonce/); in a build tree, beside it.  PAYONCE_LIBEXEC names a
 * directory to look in first.
 */
#include "frontend/lib/command/place.h"

#include <sys/wait.h>

#include <errno.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/scope.h"
#include "common/sha256.h"
#include "frontend/lib/report/report.h"

#define COPIES		"/var/lib/payonce-bundles"
#define BUILD_FILES	"uninstalled.files"

/* Empty if this program is installed. */
static char	 build_directory[PATH_MAX];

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
	SCOPED_TEXT char *path = mem_printf("%s/%s", directory, name);
	char real[PATH_MAX];

	if (access(path, mode) != 0 || realpath(path, real) == NULL)
		return NULL;
	return mem_strdup(real);
}

char *
place_search(const char *directories, const char *name, int mode)
{
	SCOPED_TEXT char *copy = mem_strdup(directories);
	char *found = NULL;

	for (char *rest = copy; found == NULL && rest != NULL;)
		found = find_below(strsep(&rest, ":"), name, mode);
	return found;
}

/* The first line of a file near this program, or NULL. */
static char *
read_line(const char *name)
{
	SCOPED_TEXT char *path = find_below(own_directory(NULL), name, R_OK);
	char *text = NULL;

	if (path != NULL && fd_read_file(path, PATH_MAX, &text, NULL) == 0)
		text[strcspn(text, "\n")] = '\0';
	return text;
}

/* This program's own files come before those of another installation. */
static char *
find(const char *name, int mode)
{
	static const char *const near[] = { ".", "../sbin",
	    "../libexec/payonce", "etc", "../etc/payonce", "../share/payonce" };
	const char *env = getenv("PAYONCE_LIBEXEC");
	SCOPED_TEXT char *source = read_line("uninstalled.dir");
	char *found = NULL;

	if (env != NULL)
		found = place_search(env, name, mode);
	for (size_t i = 0; found == NULL && i < countof(near); i++) {
		const char *base = own_directory(NULL);

		if (source != NULL && strcmp(near[i], "etc") == 0)
			base = source;

		SCOPED_TEXT char *dir = mem_printf("%s/%s", base, near[i]);
		found = find_below(dir, name, mode);
	}
	if (found != NULL)
		return found;
	return place_search(PAYONCE_LIBEXECDIR ":" PAYONCE_SYSCONFDIR ":"
	    PAYONCE_DATADIR, name, mode);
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
	SCOPED_TEXT char *source = read_line("uninstalled.dir");

	if (source != NULL)
		return find_below(source, "frontend/run/preload", X_OK);
	return find("preload/python/..", X_OK);
}

/* libconfuse expands nothing between single quotes. */
int
place_put_setting(struct buf *b, const char *key, const char *path,
    const char *suffix)
{
	const bool is_pattern = strchr(suffix, '*') != NULL;

	buf_printf(b, "%-12s = %s'", key, text_if(is_pattern, "{"));
	for (; *path != '\0'; path++) {
		if (is_pattern && strchr("*?[", *path) != NULL)
			buf_printf(b, "[%c]", *path);
		else if (strchr("'\\", *path) != NULL)
			buf_printf(b, "\\%c", *path);
		else
			buf_putc(b, *path);
	}
	buf_printf(b, "%s'%s\n", suffix, text_if(is_pattern, "}"));
	return buf_status(b);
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
	SCOPED_TEXT char *source = read_line("uninstalled.dir");

	/* A build tree is on nobody's PATH. */
	if (source != NULL)
		(void)strlcpy(build_directory, own_directory(NULL), PATH_MAX);

	SCOPED_TEXT char *program = mem_printf("%s%spayonce", build_directory,
	    text_if(build_directory[0] != '\0', "/"));
	ret->command = words_quote(program);
	ret->lib = mem_printf("%s/../lib", own_directory(NULL));
	ret->console = find("payonce-console", X_OK);
	ret->render = find("examples/render", X_OK);
	if (ret->command == NULL)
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

/*
 * In both scripts, $1 is this program's directory and $2 the copy.  A bundle's
 * copy gets its name when it is whole; another process may be faster.
 */
static const char	copy_bundle[] =
    "umask 022; [ -e \"$2\" ] || { mkdir -p " COPIES " && "
    "new=$(mktemp -d \"$2.XXXXXX\") && cp -RP \"$1/../.\" \"$new\" && "
    "chmod -R go=rX \"$new\" && sync -f \"$new\" && "
    "mv -T \"$new\" \"$2\" 2>/dev/null || rm -rf \"$new\"; }; "
    "[ -d \"$2/bin\" ]";

/*
 * Of a build tree, only the listed files are copied.  Each is replaced when its
 * original has changed, so a running instance sees a rebuild as it would there.
 */
static const char	copy_build[] =
    "set -e; umask 022; cd \"$1\"; while read -r mode to from; do to=$2/$to; "
    "if [ ! -e \"$from\" ]; then rm -f \"$to\"; elif [ ! -e \"$to\" ] || "
    "[ \"$from\" -nt \"$to\" ] || [ \"$from\" -ot \"$to\" ]; then "
    "install -Dp -m $mode \"$from\" \"$to.$$\"; sync \"$to.$$\"; "
    "mv \"$to.$$\" \"$to\"; fi; done <" BUILD_FILES;

static bool
run_script(const char *script, const char *copy)
{
	const pid_t	 pid = fork();
	int		 status = -1;

	if (pid == 0) {
		(void)execl("/bin/sh", "sh", "-c", script, "sh",
		    own_directory(NULL), copy, (char *)NULL);
		perror("payonce: cannot run /bin/sh");
		_exit(EXIT_CODE_FATAL);
	}
	while (pid != -1 && waitpid(pid, &status, 0) == -1 && errno == EINTR)
		continue;
	return status == 0;
}

/* The name of a build tree's copy, or NULL if this program is installed. */
static char *
name_build(void)
{
	SCOPED_TEXT char *path = find_below(own_directory(NULL), BUILD_FILES,
	    R_OK);
	SCOPED_TEXT char *list = NULL;
	if (path == NULL || fd_read_file(path, 1 << 20, &list, NULL) != 0)
		return NULL;

	SCOPED_TEXT char *text = mem_printf("%s\n%s", path, list);
	char digest[SHA256_TEXT];
	if (sha256_text(text, strlen(text), digest) != 0)
		return NULL;
	return mem_printf("build-%.16s", digest);
}

/* For priv_call().  A clone and its build may have had different umasks. */
static int
reach_files(void *providers)
{
	SCOPED_TEXT char *program = find_below(own_directory(NULL), "payonce",
	    X_OK);

	if (program == NULL ||
	    (providers != NULL && access(providers, R_OK) != 0))
		return EACCES;
	return 0;
}

static int
make_copy(const struct cli *cli, const char *user, const char *script,
    const char *copy)
{
	if (run_script(script, copy))
		return 0;
	cli_fail(cli, "move it to /opt, or run it as an ordinary user",
	    "the user %s cannot reach %s, and it cannot be copied to " COPIES,
	    user, own_directory(NULL));
	return EXIT_CODE_FAILED;
}

/* Only root may enter its home, where a clone or pip's installation may be. */
int
place_share(const struct cli *cli, const char *user)
{
	SCOPED_TEXT char *providers = find("providers.d/fal.conf", R_OK);
	if (priv_call(user, reach_files, providers) == 0)
		return 0;

	SCOPED_TEXT char *name = read_line("../share/payonce/bundle-id");
	const bool is_bundle = name != NULL;
	if (!is_bundle)
		name = name_build();
	if (name == NULL)
		return 0;

	char path[PATH_MAX];
	(void)snprintf(path, sizeof(path), COPIES "/%s", name);

	const int rc = make_copy(cli, user,
	    is_bundle ? copy_bundle : copy_build, path);
	if (is_bundle)
		(void)strlcat(path, "/bin", sizeof(path));
	else
		(void)strlcpy(build_directory, own_directory(NULL), PATH_MAX);
	(void)own_directory(path);
	return rc;
}

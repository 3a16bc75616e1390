/*
 * directory.c - a state directory: its owner, its lock and its files.
 */
#include <sys/stat.h>

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/features.h"
#include "common/process/priv.h"
#include "common/scope.h"
#include "frontend/instance/site/host_lock.h"
#include "frontend/instance/site/site.h"
#include "frontend/lib/report/report.h"
#include "sql/connect.h"

enum { SOCKET_DIR_MAX = 80, FILE_MAX = 1 << 20 };

char *
directory_path(const struct site *s, const char *name, char ret[SITE_PATH_MAX])
{
	(void)snprintf(ret, SITE_PATH_MAX, "%s/%s", s->dir, name);
	return ret;
}

static bool
has_file(const struct site *s, const char *name)
{
	char	 path[SITE_PATH_MAX];

	return access(directory_path(s, name, path), F_OK) == 0;
}

static int
fail_errno(const struct site *s, const char *what)
{
	cli_fail(s->cli, NULL, "%s: %s", what, strerror(errno));
	return EXIT_CODE_FAILED;
}

static const char *
another(const struct site *s)
{
	if (s->is_real)
		return "name another directory. " SITE_OTHER_STATE;
	return "name a new directory, such as /tmp/payonce";
}

char *
directory_read(const struct site *s, const char *name)
{
	char	 path[SITE_PATH_MAX], *text = NULL;

	(void)fd_read_file(directory_path(s, name, path), FILE_MAX, &text,
	    NULL);
	return text;
}

char *
directory_read_in(const char *dir, const char *name, size_t max)
{
	char	 path[SITE_PATH_MAX], *text = NULL;

	(void)snprintf(path, sizeof(path), "%s/%s", dir, name);
	(void)fd_read_file(path, max, &text, NULL);
	return text;
}

int
directory_write(const struct site *s, const char *name, const char *text)
{
	char	 path[SITE_PATH_MAX];

	if (fd_replace_file(s->dir, name, text) != 0)
		return fail_errno(s, directory_path(s, name, path));
	return 0;
}

static bool
is_made_by_root(const char *dir)
{
	char		 path[SITE_PATH_MAX];
	struct stat	 st;

	(void)snprintf(path, sizeof(path), "%s/..", dir);
	return stat(path, &st) == 0 && st.st_uid == 0 &&
	    (st.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

/*
 * PostgreSQL refuses to run as root.  Returns the user that root becomes in a
 * directory with this owner, or NULL.  Many programs run as nobody, so that
 * owner is accepted only if there is no other choice or root has chosen it.
 */
static const struct passwd *
stand_in(const char *dir, uid_t owner)
{
	static const char *const names[] = { "payonce", "postgres", "nobody" };
	const struct passwd	*pw;
	bool			 is_first = true;

	for (size_t i = 0; i < 3; i++) {
		if ((pw = getpwnam(names[i])) == NULL || pw->pw_uid == 0)
			continue;
		if (owner == 0 || (owner == pw->pw_uid &&
		    (i < 2 || is_first || is_made_by_root(dir))))
			return pw;
		is_first = false;
	}
	return NULL;
}

int
directory_check_owner(const struct cli *cli, const char *dir)
{
	const struct passwd	*pw;
	struct stat		 st;
	char			 shared[PATH_MAX], guest[GUEST_NAME_SIZE];

	if (stat(dir, &st) != 0 || st.st_uid == geteuid() ||
	    (geteuid() == 0 && stand_in(guest_split(dir, shared, guest) ?
	    shared : dir, st.st_uid) != NULL))
		return 0;
	pw = getpwuid(st.st_uid);
	cli_fail(cli, "run this command as that user, or name a directory of "
	    "your own", "%s belongs to %s; nothing was touched or sent", dir,
	    pw != NULL ? pw->pw_name : "another user");
	return EXIT_CODE_FAILED;
}

static int
give_up_root(struct site *s, const char *dir)
{
	const struct passwd	*pw = NULL;
	struct stat		 st;
	int			 rc;

	if (stat(dir, &st) != 0 ||
	    (pw = stand_in(dir, st.st_uid)) == NULL) {
		cli_fail(s->cli, "run it as an ordinary user", "root cannot "
		    "run a database, and there is no user payonce, postgres or "
		    "nobody");
		return EXIT_CODE_FAILED;
	}
	if (chown(dir, pw->pw_uid, pw->pw_gid) == -1)
		return fail_errno(s, dir);
	s->user = mem_strdup(pw->pw_name);
	if (place_share(s->cli, s->user) != 0)
		return EXIT_CODE_FAILED;
	if ((rc = priv_drop(s->user)) != 0) {
		cli_fail(s->cli, NULL, "cannot become %s: %s", s->user,
		    rc == PO_EIO ? strerror(errno) : po_strerror(rc));
		return EXIT_CODE_FAILED;
	}
	if (access(dir, F_OK) != 0) {
		cli_fail(s->cli, another(s), "root runs the database as the "
		    "user %s, who may not enter a directory above %s", s->user,
		    dir);
		return EXIT_CODE_FAILED;
	}
	/* root's own HOME is closed to the programs from here on */
	(void)setenv("HOME", dir, 1);
	(void)setenv("USER", s->user, 1);
	return 0;
}

static int
take_lock(struct site *s)
{
	char path[SITE_PATH_MAX];

	s->lock_fd = open(directory_path(s, SITE_LOCK, path),
	    O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (s->lock_fd == -1)
		return fail_errno(s, path);

	const int rc = fd_lock(s->lock_fd);

	s->is_taken = rc == PO_EBUSY;
	if (s->is_taken)
		return EXIT_CODE_FAILED;
	if (rc != 0)
		return fail_errno(s, path);
	return 0;
}

/*
 * The directory gets another owner and is closed to everybody else.  That must
 * never happen to /etc or somebody's home, only to an empty one or our own.
 */
static int
check_unused(const struct site *s)
{
	DIR	*dir = opendir(s->dir);
	int	 n = -2;		/* "." and ".." */

	if (dir == NULL)
		return fail_errno(s, s->dir);
	/* In this order, since two runs may start in a new one at once. */
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		n += strncmp(e->d_name, FEATURE_PROBE,
		    strlen(FEATURE_PROBE)) != 0;
	(void)closedir(dir);
	if (n == 0 || has_file(s, SITE_LOCK))
		return 0;
	cli_fail(s->cli, another(s), "%s is not empty and is not a %s; nothing "
	    "was touched", s->dir, s->is_real ? "state directory" : "sandbox");
	return EXIT_CODE_FAILED;
}

/* Missing directories above it are open to everybody. */
static int
make_directory(struct site *s, const char *dir)
{
	char	 real[PATH_MAX];

	if (fd_mkdir_p(dir, 0755) != 0 || realpath(dir, real) == NULL) {
		cli_fail(s->cli, another(s), "%s: %s", dir, strerror(errno));
		return EXIT_CODE_FAILED;
	}
	/* Results have these paths in JSON, where SQL searches them as text. */
	for (const char *p = real; *p != '\0'; p++)
		if (*p == '"' || *p == '\\' || iscntrl((unsigned char)*p)) {
			cli_fail(s->cli, another(s), "the directory's name has "
			    "a double quote, a backslash or a control "
			    "character: %s", real);
			return EXIT_CODE_FAILED;
		}
	s->dir = mem_strdup(real);
	return 0;
}

/* Tasks ordered from the mock must never reach a vendor, nor the reverse. */
static int
claim_mode(const struct site *s)
{
	const bool	 is_real = has_file(s, SITE_MARKER);

	if ((is_real || has_file(s, "pg")) && is_real != s->is_real) {
		cli_fail(s->cli, another(s), "%s was created %s --real-money",
		    s->dir, is_real ? "with" : "without");
		return EXIT_CODE_FAILED;
	}
	if (!s->is_real || is_real)
		return 0;
	return directory_write(s, SITE_MARKER, PACKAGE_VERSION "\n");
}

static bool
fits_socket(const char *dir)
{
	for (const char *p = dir; *p != '\0'; p++)
		if (strchr(" ',$", *p) != NULL)
			return false;
	return strlen(dir) <= SOCKET_DIR_MAX;
}

/* The lock keeps systemd-tmpfiles from removing it for its age. */
static bool
open_alias(struct site *s, const char *path)
{
	struct stat	 st;

	s->alias_fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW |
	    O_CLOEXEC);
	if (s->alias_fd == -1 || fstat(s->alias_fd, &st) != 0 ||
	    st.st_uid != geteuid() || (st.st_mode & 077) != 0 ||
	    fd_lock(s->alias_fd) != 0) {
		fd_close(&s->alias_fd);
		return false;
	}
	(void)unlinkat(s->alias_fd, "state", 0);
	s->alias = mem_strdup(path);
	return true;
}

/*
 * A socket's address has 107 bytes, and PostgreSQL splits it at commas.  The
 * sockets stay in the directory, and are reached through a link in /tmp.  That
 * of a killed predecessor is used again.
 */
static int
make_alias(struct site *s)
{
	char fresh[] = "/tmp/payonce-link.XXXXXX";
	SCOPED_TEXT char *old = directory_read(s, "run/alias");
	const bool is_open = (old != NULL && open_alias(s, old)) ||
	    (mkdtemp(fresh) != NULL && open_alias(s, fresh));

	if (!is_open || symlinkat(s->dir, s->alias_fd, "state") != 0) {
		cli_fail(s->cli, another(s), "the path %s does not fit a "
		    "socket, and no link to it can be made in /tmp: %s", s->dir,
		    strerror(errno));
		return EXIT_CODE_FAILED;
	}
	s->run_dir = mem_printf("%s/state/run", s->alias);
	return directory_write(s, "run/alias", s->alias);
}

int
directory_take(struct site *s, const char *dir)
{
	static const char *const parts[] = { "run", "state", "log", "secrets" };
	char path[SITE_PATH_MAX];

	connect_make_private();
	/* Root must not create anything in another user's directory. */
	if (s->is_real && guest_split(dir, s->shared, s->guest) &&
	    geteuid() == 0 && give_up_root(s, s->shared) != 0)
		return EXIT_CODE_FAILED;
	if (make_directory(s, dir) != 0 || check_unused(s) != 0)
		return EXIT_CODE_FAILED;
	/* A sandbox holds no real key, so root may take any empty directory. */
	if (!s->is_real && geteuid() == 0 && !has_file(s, SITE_LOCK))
		(void)!chown(s->dir, 0, 0);
	if (directory_check_owner(s->cli, s->dir) != 0)
		return EXIT_CODE_FAILED;
	if (geteuid() == 0 && give_up_root(s, s->dir) != 0)
		return EXIT_CODE_FAILED;
	if (chmod(s->dir, 0700) == -1 || access(s->dir, W_OK | X_OK) == -1)
		return fail_errno(s, s->dir);
	(void)umask(077);	/* a key that others may read is refused */
	if (take_lock(s) != 0 || claim_mode(s) != 0)
		return EXIT_CODE_FAILED;
	for (size_t i = 0; i < countof(parts); i++)
		if (fd_mkdir_p(directory_path(s, parts[i], path), 0700) != 0)
			return fail_errno(s, path);
	if (host_lock_take(s) != 0)
		return EXIT_CODE_FAILED;
	if (fits_socket(s->dir))
		s->run_dir = mem_printf("%s/run", s->dir);
	else if (make_alias(s) != 0)
		return EXIT_CODE_FAILED;
	s->conf = mem_printf("%s/payonce.conf", s->dir);
	s->conninfo = mem_printf("host=%s port=5432 dbname=payonce "
	    "user=payonce", s->run_dir);
	return 0;
}

void
directory_release(struct site *s)
{
	if (s->alias != NULL) {
		(void)unlinkat(s->alias_fd, "state", 0);
		(void)rmdir(s->alias);
	}
	host_lock_release(s);
	fd_close(&s->alias_fd);
	fd_close(&s->lock_fd);
	mem_free(s->alias);
	mem_free(s->run_dir);
	mem_free(s->user);
	mem_free(s->dir);
	mem_free(s->conf);
	mem_free(s->conninfo);
}

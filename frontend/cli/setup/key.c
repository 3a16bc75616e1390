/*
 * key.c - reads, stores and checks the provider's key.
 */
#include "frontend/cli/setup/setup.h"

#include <sys/stat.h>

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <readpassphrase.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/process/priv.h"
#include "common/process/secret.h"
#include "common/scope.h"

/*
 * Reads the key into s->key, and returns what is wrong with it, or NULL.  It
 * must be one word, because it becomes a part of a header.
 */
static const char *
take_key(struct setup *s)
{
	const char *from = s->key_file;
	size_t len = 0;
	int rc = 0;

	if (from == NULL && isatty(STDIN_FILENO) == 1) {
		const char *typed = ask(s, 1, RPP_REQUIRE_TTY, "key",
		    "it is not shown");

		s->key = mem_strdup(text_or_empty(typed));
		len = strlen(s->key);
	} else if (from == NULL || strcmp(from, "-") == 0) {
		rc = fd_read_all(STDIN_FILENO, KEY_CAP, &s->key, &len);
	} else {
		rc = fd_read_file(from, KEY_CAP, &s->key, &len);
	}
	if (rc == PO_EIO)
		return strerror(errno);
	if (rc != 0)
		return po_strerror(rc);
	if (len > 0)
		(void)secret_clean(s->key, &len);
	if (len == 0)
		return "there is no key";
	for (size_t i = 0; i < len; i++)
		if (!isgraph((unsigned char)s->key[i]))
			return "that is not a key";
	return NULL;
}

/* The key is never an argument, since every user can read a command line. */
int
read_key(struct setup *s)
{
	s->key_path = conf_secret_path(s->conf, s->provider);
	s->old_key_path = mem_printf("%s.old", s->key_path);
	if (s->is_dry)
		return 0;
	if (s->key_file == NULL && access(s->key_path, F_OK) == 0)
		return 0;

	const char *fault = take_key(s);

	if (fault == NULL)
		return 0;
	cli_fail(s->cli, "give the key alone, in one line: on a terminal, "
	    "on stdin, or by --key-file FILE", "%s: %s",
	    text_or(s->key_file, "stdin"), fault);
	return EXIT_CODE_FAILED;
}

/* A link may lead to a file of root's that is no key. */
static bool
adopt_file(int dir, const char *name, uid_t uid, gid_t gid)
{
	SCOPED_FD int fd = openat(dir, name,
	    O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;

	if (fd == -1 || fstat(fd, &st) != 0)
		return false;
	if (!S_ISREG(st.st_mode) || st.st_nlink != 1 || st.st_uid != 0 ||
	    st.st_gid == gid)
		return false;
	return fchown(fd, uid, gid) == 0;
}

/*
 * Before the service's user exists, root may have stored a key for `payonce
 * try`.  Only the directory "secrets" beside payonce.conf is surely ours.
 */
int
adopt_secrets(struct setup *s)
{
	const char *path = s->conf->secrets_dir;
	const size_t len = (size_t)(strrchr(s->path, '/') - s->path);
	struct stat st;
	uid_t uid;
	gid_t gid;

	if (s->is_dry || strncmp(path, s->path, len) != 0 ||
	    strcmp(path + len, "/secrets") != 0)
		return 0;
	if (lstat(path, &st) != 0 || !S_ISDIR(st.st_mode))
		return 0;
	if (priv_find(s->user, &uid, &gid) != 0 ||
	    (st.st_uid != 0 && st.st_uid != uid))
		return 0;

	DIR *dir = opendir(path);
	int rc = 0;

	if (dir == NULL)
		return 0;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		if (adopt_file(dirfd(dir), e->d_name, uid, gid)) {
			step(s, false, "key", "%s/%s now belongs to %s", path,
			    e->d_name, s->user);
			s->is_changed = true;
		}
	if (st.st_uid != uid && fchown(dirfd(dir), uid, gid) != 0)
		rc = fail_errno(s, path);
	(void)closedir(dir);
	return rc;
}

enum { KEY_WRITTEN, KEY_SAME, KEY_FAILED };

/* For priv_call(): a folder of the service's is no place for root to write. */
static int
write_key(void *arg)
{
	const struct setup *s = arg;
	SCOPED_TEXT char *old = NULL;

	if (fd_read_file(s->key_path, KEY_CAP, &old, NULL) == 0 &&
	    strcmp(old, s->key) == 0)
		return KEY_SAME;
	(void)umask(077);
	(void)unlink(s->old_key_path);		/* of a run that was killed */
	if (link(s->key_path, s->old_key_path) != 0 && errno != ENOENT)
		return KEY_FAILED;
	if (fd_replace_file(s->conf->secrets_dir, strrchr(s->key_path, '/') + 1,
	    s->key) != 0 || chmod(s->key_path, 0400) != 0)
		return KEY_FAILED;
	return KEY_WRITTEN;
}

/* A key that the provider refuses must not stay in the place of a good one. */
static int
settle_key(void *arg)
{
	const struct setup	*s = arg;

	if (s->is_refused && rename(s->old_key_path, s->key_path) != 0)
		return unlink(s->key_path) != 0;
	(void)unlink(s->old_key_path);		/* the first key has none */
	return 0;
}

int
store_key(struct setup *s)
{
	int	 rc = KEY_SAME;

	if (s->key != NULL)
		rc = priv_call(s->user, write_key, s);
	if (rc != KEY_SAME && rc != KEY_WRITTEN) {
		cli_fail(s->cli, AGAIN, "user %s cannot write %s", s->user,
		    s->key_path);
		return EXIT_CODE_FAILED;
	}
	s->has_new_key = rc == KEY_WRITTEN;
	step(s, rc == KEY_SAME && access(s->key_path, F_OK) == 0, "key", "%s",
	    s->key_path);
	return 0;
}

/* `payonce try` asks the provider, which costs nothing, and says why not. */
int
check_key(struct setup *s)
{
	int status = 0;

	if (!s->is_dry)
		status = call(s, (const char *[]){ "/proc/self/exe", "-c",
		    s->path, "try", s->provider, "--key", NULL });
	s->is_refused = status == EXIT_CODE_FAILED;
	if (s->has_new_key && priv_call(s->user, settle_key, s) != 0)
		return fail_errno(s, s->key_path);
	if (s->is_refused) {
		cli_fail(s->cli, "run the command again with the right one; "
		    "--key-file FILE replaces one that is there",
		    "the key does not work%s",
		    text_if(s->has_new_key, ", and was removed"));
		return EXIT_CODE_FAILED;
	}
	s->is_changed = s->is_changed || s->has_new_key;
	if (status == 0)
		step(s, !s->is_dry, "check", "%s accepts the key", s->provider);
	else
		doctor_say(&s->says, HEALTH_SKIP, "check", NULL, "it is not "
		    "known yet whether %s accepts the key", s->provider);
	return 0;
}

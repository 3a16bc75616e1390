/*
 * secret.c - reads a key from its file, or from the program that prints it.
 */
#include "common/process/secret.h"

#include <sys/stat.h>
#include <sys/wait.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/decode.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/scope.h"

#define SECRET_MAX	16384
#define SECRET_RUN_S	20	/* a start may take 30 */

static int	confine_run_secret(const char *path, int *fd, pid_t *ret_pid);
static bool	confine_has_run(const char *path, pid_t);
static int	confine_check_secret(int fd, const char *path);

/* "export FAL_KEY = x".  The underscore tells it from padded base64. */
static char *
skip_assignment(char *s)
{
	char *name = s;

	if (strncmp(s, "export ", 7) == 0)
		name += 7;

	size_t len = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
	char *sign = name + len + strspn(name + len, " \t");

	if (*sign != '=' || sign[1] == '=')
		return s;
	if (memchr(name, '_', len) == NULL && strncmp(name, "KEY=", 4) != 0)
		return s;
	return decode_trim(sign + 1);
}

/* Blanks comments as in a .env file, unless they are all that there is. */
static char *
drop_comments(char *text)
{
	if (*text == '#' && strpbrk(text, "\r\n") == NULL)
		return text;
	for (char *p = text; (p = strchr(p, '#')) != NULL; p++)
		if (p == text || strchr(" \t\r\n", p[-1]) != NULL)
			memset(p, ' ', strcspn(p, "\r\n"));
	return decode_trim(text);
}

const char *
secret_clean(char *text, size_t *len)
{
	char *key = NULL;
	size_t n = *len;

	/* A key is ASCII, so UTF-16 only adds NULs. */
	if (strncmp(text, "\xff\xfe", 2) == 0 ||
	    strncmp(text, "\xfe\xff", 2) == 0) {
		n = 0;
		for (size_t i = 2; i < *len; i++)
			if (text[i] != '\0')
				text[n++] = text[i];
		text[n] = '\0';
	}
	if (strlen(text) != n)
		return "expected one line with the key, found a NUL byte";
	key = skip_assignment(drop_comments(decode_trim(text)));
	n = strlen(key);
	if (n >= 2 && (*key == '"' || *key == '\'') && key[n - 1] == *key) {
		key++;
		n -= 2;
	}
	memmove(text, key, n);
	explicit_bzero(text + n, *len - n);
	*len = n;
	if (n == 0 || strpbrk(text, "\r\n") != NULL)
		return "expected one line with the key";
	if (strstr(text, "\xe2\x80") != NULL)
		return "the key has curly quotes or other typographic "
		    "characters";
	return NULL;
}

bool
secret_is_outside(const char *path)
{
	const char *slash = strrchr(path, '/');
	char given[PATH_MAX], dir[PATH_MAX], real[PATH_MAX];

	(void)snprintf(given, sizeof(given), "%.*s.", slash != NULL ?
	    (int)(slash + 1 - path) : 0, path);
	return realpath(path, real) != NULL && realpath(given, dir) != NULL &&
	    dir[1] != '\0' && (strncmp(real, dir, strlen(dir)) != 0 ||
	    real[strlen(dir)] != '/');
}

/* Whether the machine is short of something, which is no fault of the key. */
static bool
is_shortage(int error)
{
	return error == ENFILE || error == EMFILE || error == ENOMEM ||
	    error == EIO || error == EINTR;
}

struct secret_text {
	char	*data;
	size_t	 len;
};

static void
secret_text_done(struct secret_text *text)
{
	mem_free_secret(text->data, text->len);
}

int
confine_read_secret(const char *path, char **ret, size_t *ret_len)
{
	if (secret_is_outside(path)) {
		log_warnx("secret file %s: links outside secrets_dir; point "
		    "secrets_dir at the directory with the file", path);
		return PO_EPERM;
	}

	SCOPED_FD int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);

	if (fd == -1) {
		const int rc = is_shortage(errno) ? PO_EIO : PO_ENOENT;

		log_warn("secret file %s: cannot open", path);
		return rc;
	}

	SCOPED(secret_text_done) struct secret_text text = {};
	pid_t pid = -1;
	int rc = confine_check_secret(fd, path);

	if (rc > 0)
		rc = confine_run_secret(path, &fd, &pid);
	if (rc < 0)
		return rc;
	rc = fd_read_all(fd, SECRET_MAX, &text.data, &text.len);
	if (rc < 0)
		log_warn("secret file %s: cannot read", path);
	if (pid != -1 && !confine_has_run(path, pid))
		return PO_EIO;
	if (rc < 0)
		return rc;

	const char *fault = secret_clean(text.data, &text.len);

	if (fault != NULL) {
		log_warnx("secret file %s: %s", path, fault);
		return PO_EINVAL;
	}
	if ((*ret = mem_strndup(text.data, text.len)) == NULL) {
		log_warn("secret file %s", path);
		return PO_ENOMEM;
	}
	*ret_len = text.len;
	return 0;
}

/*
 * A key that lives for an hour comes from a program, which asks for a new one
 * each time.  It runs with the rights of the start, and before any message was
 * read; the sandbox would forbid it later.
 */
static int
confine_run_secret(const char *path, int *fd, pid_t *ret_pid)
{
	char *const argv[] = { (char *)(uintptr_t)path, NULL };
	int out[2] = { -1, -1 };

	if (pipe2(out, O_CLOEXEC) == -1 || (*ret_pid = fork()) == -1) {
		log_warn("secret program %s: cannot start", path);
		fd_close(&out[0]);
		fd_close(&out[1]);
		return PO_EIO;
	}
	if (*ret_pid == 0) {
		(void)alarm(SECRET_RUN_S);
		if (dup2(out[1], STDOUT_FILENO) != -1) {
			closefrom(STDERR_FILENO + 1);	/* the channel, too */
			(void)execv(path, argv);
		}
		log_warn("secret program %s: cannot be run", path);
		_exit(127);
	}
	fd_close(&out[1]);
	fd_close(fd);
	*fd = out[0];
	return 0;
}

/* A program that failed says nothing of the key: another try may get it. */
static bool
confine_has_run(const char *path, pid_t pid)
{
	int status = 0;

	while (waitpid(pid, &status, 0) == -1 && errno == EINTR)
		;
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
		return true;
	if (WIFEXITED(status))
		log_warnx("secret program %s: it failed (exit %d)", path,
		    WEXITSTATUS(status));
	else
		log_warnx("secret program %s: it failed (signal %d)", path,
		    WTERMSIG(status));
	return false;
}

/* 1: it is a program that prints the key */
static int
confine_check_secret(int fd, const char *path)
{
	struct stat st;

	if (fstat(fd, &st) == -1) {
		log_warn("secret file %s: cannot stat", path);
		return PO_EIO;
	}
	if (!S_ISREG(st.st_mode)) {
		log_warnx("secret file %s: not a regular file", path);
		return PO_EINVAL;
	}
	if ((st.st_mode & 0007) != 0) {
		log_warnx("secret file %s: others can read it (mode %03o), "
		    "chmod it to 0600 (Kubernetes: defaultMode: 0440)", path,
		    st.st_mode & 0777);
		return PO_EPERM;
	}
	if ((st.st_mode & 0100) == 0 && st.st_size > SECRET_MAX) {
		log_warnx("secret file %s: longer than %d bytes", path,
		    SECRET_MAX);
		return PO_ERANGE;
	}
	return (st.st_mode & 0100) != 0;
}

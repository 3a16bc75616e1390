/*
 * pricefile.c - reads, locks and writes a price list; see pricefile.h.
 */
#include "frontend/lib/prices/pricefile.h"

#include <sys/file.h>
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "conf/conf.h"
#include "frontend/lib/command/statedir.h"
#include "provider/price/pricelist.h"

/* What precedes this line was imported into the state directory before 0.10. */
#define COPY_MARK	"\n# The rest is a copy of the user's list, and is " \
			"replaced at each start.\n"

/* A copy with LF after each line. */
static char *
normalize_lines(const char *text)
{
	char *lines = mem_alloc(strlen(text) + 2), *to = lines;

	for (const char *from = text; *from != '\0'; from++)
		if (*from != '\r')
			*to++ = *from;
		else if (from[1] != '\n')
			*to++ = '\n';
	if (to > lines && to[-1] != '\n')
		*to++ = '\n';
	*to = '\0';
	return lines;
}

static char *
load_list(const char *path, char error[DECODE_ERROR_MAX])
{
	SCOPED_TEXT char *text = NULL;
	size_t len = 0;

	const int rc = fd_read_file(path, CONF_PRICES_MAX, &text, &len);
	if (rc != 0) {
		(void)strlcpy(error, po_strerrno(rc), DECODE_ERROR_MAX);
		/* With --state, the home directory may be closed or absent. */
		if (access(path, F_OK) != 0)
			return mem_strdup("");
		return NULL;
	}
	if (decode_text(&text, &len, error) != 0)
		return NULL;

	SCOPED_TEXT char *lines = normalize_lines(text);
	const int line = pricelist_check(slice_of(lines));
	if (line == 0)
		return scope_take(&lines);
	(void)snprintf(error, DECODE_ERROR_MAX, "line %d is malformed", line);
	return NULL;
}

static char *
read_list(const struct cli *cli, const char *path)
{
	char error[DECODE_ERROR_MAX] = "out of memory";
	char *text = load_list(path, error);

	if (text == NULL && cli != NULL)
		cli_fail(cli, "correct that file (PRICE LIST in "
		    "provider.conf(5)), or remove it to use the shipped prices",
		    "the price list %s cannot be used: %s", path, error);
	return text;
}

char *
pricefile_read_user(const struct cli *cli)
{
	char path[PATH_MAX];

	if (!statedir_path(CONF_PRICES, path))
		return mem_strdup("");
	return read_list(cli, path);
}

static int
fail_write(const struct cli *cli, const char *path, const char *why)
{
	cli_fail(cli, NULL, "cannot write %s: %s", path, why);
	return EXIT_CODE_FAILED;
}

/*
 * Where the configuration is read-only, as in the container, the list is a link
 * to a file that need not exist yet.
 */
static void
follow_link(const char *path, char ret[PATH_MAX])
{
	char target[PATH_MAX] = "";

	if (readlink(path, target, sizeof(target) - 1) <= 0) {
		(void)strlcpy(ret, path, PATH_MAX);
		return;
	}
	(void)snprintf(ret, PATH_MAX, "%.*s",
	    target[0] == '/' ? 0 : (int)(basename(path) - path), path);
	(void)strlcat(ret, target, PATH_MAX);
}

int
pricefile_open(const struct cli *cli, const char *path, bool is_read_only,
    struct pricefile *f)
{
	*f = (struct pricefile){ .lock_fd = -1 };
	if (path != NULL)
		follow_link(path, f->path);
	else if (!statedir_path(CONF_PRICES, f->path))
		return cli_usage(cli, "without HOME, set XDG_STATE_HOME to the "
		    "directory that is to have the price list");
	(void)snprintf(f->dir, sizeof(f->dir), "%.*s.",
	    (int)(basename(f->path) - f->path), f->path);
	if (!is_read_only) {
		/* Root's instance must be able to pass through it. */
		const mode_t	 mask = umask(022);
		const int	 rc = fd_mkdir_p(f->dir, 0755);

		(void)umask(mask);
		if (rc != 0 || (f->lock_fd = open(f->dir, O_RDONLY |
		    O_CLOEXEC)) == -1)
			return fail_write(cli, f->path, strerror(errno));
		/* Some network file systems cannot lock a directory. */
		(void)flock(f->lock_fd, LOCK_EX);
	}
	f->text = read_list(cli, f->path);
	return f->text != NULL ? 0 : EXIT_CODE_FAILED;
}

/* payonced may run as another user than this command. */
static int
write_list(const struct cli *cli, const char *dir, const char *path,
    const char *text)
{
	if (strlen(text) >= CONF_PRICES_MAX)
		return fail_write(cli, path, "it would exceed 768 KiB");

	const mode_t mask = umask(022);
	const int rc = fd_replace_file(dir, basename(path), text);
	(void)umask(mask);
	if (rc != 0)
		return fail_write(cli, path, po_strerrno(rc));
	return 0;
}

int
pricefile_write(const struct cli *cli, const struct pricefile *f,
    const char *text)
{
	if (pricelist_check(slice_of(text)) != 0)
		return fail_write(cli, f->path, "the list would be malformed");
	return write_list(cli, f->dir, f->path, text);
}

void
pricefile_close(struct pricefile *f)
{
	fd_close(&f->lock_fd);
	mem_free(f->text);
	f->text = NULL;
}

static char *
read_state(const char *state, char ret_path[PATH_MAX])
{
	char	*text = NULL;

	(void)snprintf(ret_path, PATH_MAX, "%s/" CONF_PRICES, state);
	(void)fd_read_file(ret_path, CONF_PRICES_MAX, &text, NULL);
	return text;
}

char *
pricefile_for_state(const char *state, const char *text)
{
	char path[PATH_MAX];
	SCOPED_TEXT char *old = read_state(state, path);

	if (old != NULL && strstr(old, COPY_MARK) != NULL)
		*strstr(old, COPY_MARK) = '\0';
	return mem_printf("%s%s%s", text_or_empty(old),
	    text_if(text[0] != '\0', COPY_MARK), text);
}

int
pricefile_copy(const struct cli *cli, const char *state, const char *text,
    bool *ret_is_changed)
{
	char path[PATH_MAX];
	SCOPED_TEXT char *old = read_state(state, path);
	SCOPED_TEXT char *list = pricefile_for_state(state, text);

	*ret_is_changed = strcmp(text_or_empty(old), list) != 0;
	if (!*ret_is_changed)
		return 0;
	return write_list(cli, state, path, list);
}

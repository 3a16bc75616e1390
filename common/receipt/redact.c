/*
 * redact.c - erases results and details from receipts.
 *
 * It matches text instead of parsing JSON, so that torn lines and damaged files
 * are covered too.  Content never matches, because its quotes are escaped.
 */
#include "common/receipt/redact.h"

#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/receipt/receipt_file.h"
#include "common/scope.h"

enum { FILE_MAX = 128 << 20 };

/* The position after the first occurrence of key, or NULL. */
static const char *
after(const char *line, const char *end, const char *key)
{
	const char *at = memmem(line, (size_t)(end - line), key, strlen(key));

	return at != NULL ? at + strlen(key) : NULL;
}

/* Copies *line up to the end of a member's string, which becomes value. */
static int
erase_member(struct buf *out, const char **line, const char *end,
    const char *key, const char *value)
{
	const char	*at = after(*line, end, key);
	int		 rc;

	if (at == NULL)
		return 0;
	rc = buf_put(out, *line, (size_t)(at - *line));
	/* Zeros mark a line that was not synced, and must stay. */
	for (; rc == 0 && at < end && *at != '"' && *at != '\n'; at++)
		if (*at == '\0')
			rc = buf_putc(out, '\0');
		else if (*at == '\\' && (at[1] == '"' || at[1] == '\\'))
			at++;
	*line = at;
	return rc == 0 ? buf_puts(out, value) : rc;
}

static int
put_redacted(struct buf *out, const char *text, size_t len, redact_fn *selects,
    void *arg)
{
	const char	*line, *end, *task, *created;
	bool		 is_selected = false;
	int		 rc = 0;

	for (line = text; rc == 0 && line < text + len; line = end) {
		if ((end = after(line, text + len, "\n")) == NULL)
			end = text + len;
		if ((task = after(line, end, ",\"task\":")) != NULL) {
			created = after(line, end, ",\"created_us\":");
			is_selected = selects(num_take(&task),
			    created != NULL ? num_take(&created) : 0, arg);
		}
		if (is_selected && (rc = erase_member(out, &line, end,
		    ",\"result\":\"", "{\\\"purged\\\":true}")) == 0)
			rc = erase_member(out, &line, end, ",\"detail\":\"",
			    "");
		if (rc == 0)
			rc = buf_put(out, line, (size_t)(end - line));
	}
	return rc;
}

/* Keeps workers away from an open receipt, or takes it from an idle one. */
static int
lock_open(const char *state_dir, const char *path, int fd)
{
	struct flock	 lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET };
	const char	*name = strrchr(path, '/'), *at = name + 1;
	int64_t		 task = num_take(&at);
	int		 rc;

	if (strncmp(name - strlen("/open"), "/open", strlen("/open")) != 0 ||
	    fcntl(fd, F_OFD_SETLK, &lock) == 0)
		return 0;
	if (!receipt_is_idle(fd))
		return PO_EBUSY;
	rc = receipt_acknowledge(state_dir, task, (int)num_take(&at));
	return rc == 0 ? PO_ENOENT : rc;
}

/* Writes the text to fd, and syncs it.  Root gives it the old file's owner. */
static bool
write_copy(int fd, const struct stat *old, const struct buf *text)
{
	if (geteuid() == 0 && fchown(fd, old->st_uid, old->st_gid) != 0)
		return false;
	return fd_write_all(fd, buf_head(text), buf_left(text)) == 0 &&
	    fsync(fd) == 0;
}

/* Replaces path if it is still the file of old_fd, with old_len bytes. */
static int
replace(const char *state_dir, const char *path, int old_fd, size_t old_len,
    const struct buf *text)
{
	SCOPED_TEXT char *temp = receipt_path_folder(state_dir, ".redacted");

	if (temp == NULL)
		return PO_ENOMEM;

	SCOPED_FD int fd = open(temp,
	    O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0640);
	struct stat old, now;
	int rc = PO_EIO;

	if (fd == -1)
		return PO_EIO;
	if (fstat(old_fd, &old) == 0 && write_copy(fd, &old, text)) {
		if (lstat(path, &now) == -1 || now.st_ino != old.st_ino ||
		    now.st_size != (off_t)old_len)
			rc = PO_ENOENT;
		else if (rename(temp, path) == 0)
			return 0;
	}
	(void)unlink(temp);
	return rc;
}

int
receipt_redact(const char *state_dir, const char *path, redact_fn *selects,
    void *arg)
{
	SCOPED_BUF struct buf out = { .max = FILE_MAX };
	SCOPED_TEXT char *text = NULL;
	SCOPED_FD int fd = -1;
	size_t len = 0;
	int rc = receipt_check_lock(path, &fd);

	if (rc == PO_EINVAL)
		return 0;	/* not a regular file */
	if (rc != 0 && rc != PO_EBUSY)
		return rc;
	if ((rc = fd_read_all(fd, FILE_MAX, &text, &len)) != 0)
		return rc;
	if ((rc = put_redacted(&out, text, len, selects, arg)) != 0)
		return rc;
	if (len == 0 ||
	    (buf_left(&out) == len && memcmp(buf_head(&out), text, len) == 0))
		return 0;
	if ((rc = lock_open(state_dir, path, fd)) != 0)
		return rc;
	return replace(state_dir, path, fd, len, &out);
}

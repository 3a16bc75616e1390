/*
 * recording.c - writes and reads recorded responses; see recording.h.
 */
#include "common/choice.h"
#include "common/scope.h"
#include "common/text.h"
#include "common/statedir/recording.h"

#include <sys/stat.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/num.h"

#define MAGIC	"payonce-response-1"
#define CREDENTIAL "credential"	/* an optional last word of the status line */

enum { BUFFERED = 64 << 10, BUFFER_MAX = 16 << 20 };
enum { TASKS_PER_DIR = 10000, ENDED_S = 3600, ABANDONED_S = 7 * 86400 };
enum { READING = O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK };

char *
recording_path(const char *state_dir, uint64_t task, uint64_t attempt)
{
	return mem_printf("%s/artifacts/%llu.%llu" RECORDING_SUFFIX, state_dir,
	    (unsigned long long)task, (unsigned long long)attempt);
}

char *
recording_archive_dir(const char *state_dir, uint64_t task)
{
	return mem_printf("%s/artifacts/recordings/%llu", state_dir,
	    (unsigned long long)(task / TASKS_PER_DIR));
}

static char *
archived_path(const char *state_dir, uint64_t task, uint64_t attempt)
{
	SCOPED_TEXT char *dir = recording_archive_dir(state_dir, task);

	if (dir == NULL)
		return NULL;
	return mem_printf("%s/%llu.%llu" RECORDING_SUFFIX, dir,
	    (unsigned long long)task, (unsigned long long)attempt);
}

char *
recording_find(const char *state_dir, uint64_t task, uint64_t attempt)
{
	SCOPED_TEXT char *path = recording_path(state_dir, task, attempt);

	if (path == NULL || access(path, F_OK) == 0)
		return scope_take(&path);

	SCOPED_TEXT char *moved = archived_path(state_dir, task, attempt);

	if (moved != NULL && access(moved, F_OK) == 0)
		return scope_take(&moved);
	return scope_take(&path);
}

int
recording_open(const char *state_dir, uint64_t task, uint64_t attempt)
{
	SCOPED_TEXT char *path = recording_path(state_dir, task, attempt);

	if (path == NULL)
		return -1;

	const int fd = open(path, READING);

	if (fd != -1 || errno != ENOENT)
		return fd;

	SCOPED_TEXT char *moved = archived_path(state_dir, task, attempt);

	if (moved == NULL)
		return -1;
	return open(moved, READING);
}

/* A stream that is merely silent stays where its readers hear of new bytes. */
static bool
is_due(int dir, const char *name)
{
	struct recording_info info;
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == -1 ||
	    !S_ISREG(st.st_mode) || time(NULL) - st.st_mtime < ENDED_S)
		return false;

	SCOPED_FD int fd = openat(dir, name, READING);

	if (fd == -1)
		return false;
	if (recording_read(fd, &info) && info.state > RECORDING_LIVE)
		return true;
	return time(NULL) - st.st_mtime > ABANDONED_S;
}

static bool
has_credential(int dir, const char *name)
{
	SCOPED_FD int fd = openat(dir, name, READING);
	struct recording_info info;

	return fd != -1 && recording_read(fd, &info) && info.has_credential;
}

static bool
remove_credential(const char *state_dir, int from, const char *name)
{
	(void)state_dir;
	if (has_credential(from, name) && unlinkat(from, name, 0) == -1 &&
	    errno != ENOENT)
		log_warn("cannot delete the recording %s", name);
	return true;
}

static bool
move_to_archive(const char *state_dir, int from, const char *name)
{
	const char *at = name;
	SCOPED_TEXT char *dir = recording_archive_dir(state_dir,
	    (uint64_t)num_take(&at));

	if (dir == NULL)
		return false;

	SCOPED_TEXT char *path = mem_printf("%s/%s", dir, name);

	if (path == NULL || fd_mkdir_p(dir, 0750) != 0)
		return false;
	/* A purge may remove the file, or the directory while it is empty. */
	return renameat(from, name, AT_FDCWD, path) == 0 || errno == ENOENT;
}

/* False after an error, which the other files would have too. */
static bool
archive_entry(const char *state_dir, int from, const char *name)
{
	if (!is_due(from, name))
		return true;
	if (has_credential(from, name))
		return remove_credential(state_dir, from, name);
	if (move_to_archive(state_dir, from, name))
		return true;
	log_warn("cannot archive the recording %s", name);
	return false;
}

/* Visits the recordings that are not archived, until visit returns false. */
static void
walk(const char *state_dir, bool (*visit)(const char *, int, const char *))
{
	SCOPED_TEXT char *path = mem_printf("%s/artifacts", state_dir);

	if (path == NULL)
		return;

	DIR *dir = opendir(path);

	if (dir == NULL)
		return;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		if (text_is_same(strrchr(e->d_name, '.'), RECORDING_SUFFIX) &&
		    !visit(state_dir, dirfd(dir), e->d_name))
			break;
	(void)closedir(dir);
}

void
recording_archive(const char *state_dir)
{
	walk(state_dir, archive_entry);
}

void
recording_remove_credentials(const char *state_dir)
{
	walk(state_dir, remove_credential);
}

static void
fail(struct recording *r)
{
	log_warn("a response cannot be recorded for the gateway");
	recording_close(r);
}

static void
flush(struct recording *r)
{
	if (r->fd != -1 && fd_write_all(r->fd, buf_text(&r->unwritten),
	    buf_left(&r->unwritten)) != 0)
		fail(r);
	buf_reset(&r->unwritten);
}

void
recording_begin(struct recording *r, int fd, const char *token, int status,
    const struct buf *headers)
{
	const char	*at = buf_text(headers), *end = at + buf_left(headers);

	*r = (struct recording){ .fd = fd,
	    .info = { .status = status, .size = RECORDING_LINE } };
	buf_init(&r->unwritten, BUFFER_MAX);
	(void)snprintf(r->info.token, sizeof(r->info.token), "%s", token);
	if (fd == -1 || lseek(fd, RECORDING_LINE, SEEK_SET) == -1)
		fail(r);
	else
		(void)fcntl(fd, F_OFD_SETLK,
		    &(struct flock){ .l_type = F_WRLCK });
	for (; at < end; at += strlen(at) + 1) {
		recording_put(r, at, strlen(at));
		recording_put(r, "\n", 1);
	}
	recording_put(r, "\n", 1);
	r->info.body_at = r->info.size;
}

bool
recording_has_writer(int fd)
{
	struct flock	 lock = { .l_type = F_RDLCK };

	return fcntl(fd, F_OFD_GETLK, &lock) == -1 || lock.l_type != F_UNLCK;
}

void
recording_set_object(struct recording *r, const char *id)
{
	char	*object = r->info.object;
	char	*files = object + strcspn(object, RECORDING_FILE);

	if (id == NULL || strpbrk(id, " \n" RECORDING_FILE) != NULL ||
	    strlen(id) + strlen(files) >= sizeof(r->info.object))
		return;
	memmove(object + strlen(id), files, strlen(files) + 1);
	memcpy(object, id, strlen(id));
	r->is_changed = true;
}

void
recording_add_file(struct recording *r, const char *id)
{
	char		*object = r->info.object;
	const size_t	 len = strlen(object);

	if (len + 1 + strlen(id) >= sizeof(r->info.object))
		return;
	(void)snprintf(object + len, sizeof(r->info.object) - len,
	    RECORDING_FILE "%s", id);
	r->is_changed = true;
}

void
recording_set_stopped(struct recording *r, bool is_stopped)
{
	if (is_stopped == (r->info.stop_at > 0))
		return;
	r->info.stop_at = is_stopped ? r->info.size : 0;
	r->is_changed = true;
}

void
recording_set_credential(struct recording *r)
{
	r->info.has_credential = r->is_changed = true;
}

void
recording_put(struct recording *r, const void *data, size_t len)
{
	if (buf_left(&r->unwritten) > BUFFERED)
		flush(r);
	if (r->fd != -1 && buf_put(&r->unwritten, data, len) != 0)
		fail(r);
	r->info.size += (int64_t)len;
}

/*
 * The status line goes first, so that a reader knows the last bytes as such
 * and can end its response with them.
 */
void
recording_publish(struct recording *r, enum recording_state state)
{
	char	 line[RECORDING_LINE];
	int	 n;

	if (r->fd != -1 && (r->is_changed || state != r->info.state)) {
		n = snprintf(line, sizeof(line), MAGIC " %d %d %lld %lld %s %s "
		    "%lld%s", (int)state, r->info.status,
		    (long long)r->info.body_at, (long long)r->info.size,
		    r->info.token, r->info.object, (long long)r->info.stop_at,
		    text_if(r->info.has_credential, " " CREDENTIAL));
		memset(line + n, ' ', sizeof(line) - (size_t)n);
		line[sizeof(line) - 1] = '\n';
		if (pwrite(r->fd, line, sizeof(line), 0) != sizeof(line))
			fail(r);
	}
	r->info.state = state;
	r->is_changed = false;
	flush(r);
}

void
recording_close(struct recording *r)
{
	fd_close(&r->fd);
	buf_done(&r->unwritten);
}

static bool
parse_line(const char text[RECORDING_LINE], struct recording_info *ret)
{
	char	 line[RECORDING_LINE + 1] = "";
	char	*words[8], *rest = line;
	int64_t	 state, status;

	memcpy(line, text, RECORDING_LINE);
	for (size_t i = 0; i < countof(words); i++)
		if ((words[i] = strsep(&rest, " ")) == NULL)
			return false;
	if (strcmp(words[0], MAGIC) != 0 ||
	    num_parse_i64(words[1], 0, RECORDING_CUT, &state) != 0 ||
	    num_parse_i64(words[2], 200, 999, &status) != 0 ||
	    num_parse_i64(words[3], RECORDING_LINE, BUFFER_MAX,
	    &ret->body_at) != 0 ||
	    num_parse_i64(words[4], ret->body_at, INT64_MAX, &ret->size) != 0)
		return false;
	/* Earlier releases wrote blanks here. */
	if (num_parse_i64(words[7], 0, INT64_MAX, &ret->stop_at) != 0)
		ret->stop_at = 0;
	ret->has_credential = rest != NULL &&
	    strncmp(rest, CREDENTIAL, strlen(CREDENTIAL)) == 0;
	ret->state = (enum recording_state)state;
	ret->status = (int)status;
	(void)snprintf(ret->token, sizeof(ret->token), "%s", words[5]);
	(void)snprintf(ret->object, sizeof(ret->object), "%s", words[6]);
	return true;
}

bool
recording_reread(int fd, struct recording_seen *seen)
{
	char line[RECORDING_LINE], again[RECORDING_LINE];
	struct recording_info info;

	if (pread(fd, line, RECORDING_LINE, 0) != RECORDING_LINE)
		return false;
	if (line[0] != '\0' && memcmp(line, seen->line, RECORDING_LINE) == 0)
		return true;
	/* A read is not atomic against a write, so it is done twice. */
	if (pread(fd, again, RECORDING_LINE, 0) != RECORDING_LINE ||
	    memcmp(line, again, RECORDING_LINE) != 0 ||
	    !parse_line(line, &info))
		return false;
	memcpy(seen->line, line, RECORDING_LINE);
	seen->info = info;
	return true;
}

bool
recording_read(int fd, struct recording_info *ret)
{
	struct recording_seen seen = {};

	if (!recording_reread(fd, &seen))
		return false;
	*ret = seen.info;
	return true;
}

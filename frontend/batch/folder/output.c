/*
 * output.c - the output directory: its marker, and the files in it.
 *
 * A file appears under its name only when complete.  A different file of that
 * name, such as a row's earlier result, is moved to replaced/, unless it is the
 * user's edit of that file.
 */
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "frontend/batch/batch.h"
#include "conf/conf.h"
#include "common/choice.h"
#include "common/fdutil.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/statedir/locate.h"
#include "common/mem.h"
#include "common/pcm.h"
#include "common/process/exitcodes.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/lib/server/fetch.h"
#include "common/sha256.h"
#include "provider/json.h"

#define FORMAT		".payonce-format"	/* older releases wrote none */
#define LISTING_PART	".results.part"

enum { STAMP_MAX = 64, FULL_BYTES = 1 << 20, CHUNK_BYTES = 64 << 10 };

static bool
is_full(const char *path)
{
	struct statvfs	 fs;

	return statvfs(path, &fs) == 0 && fs.f_blocks > 0 &&
	    (uint64_t)fs.f_bavail * fs.f_frsize < FULL_BYTES;
}

/* The listings are put together in files of tmpfile(3). */
int
output_fail(const struct batch *b)
{
	const int error = errno;

	if (b->folder.busy[0] != '\0' && (error == EACCES || error == EPERM ||
	    error == EBUSY || error == ETXTBSY)) {
		cli_fail(b->cli, "if a spreadsheet or another program has it "
		    "open, close it and run this command again, which buys "
		    "nothing twice", "%s/%s: %s", b->out, b->folder.busy,
		    strerror(error));
		return EXIT_CODE_FAILED;
	}

	const char *next = NULL, *place = b->out;

	if (error == ENOSPC || error == EDQUOT)
		next = "free some space there, and run this command again, "
		    "which buys nothing twice";
	if (error == ENOSPC && is_full(P_tmpdir) && !is_full(b->out))
		place = P_tmpdir;
	cli_fail(b->cli, next, "%s: %s", place, strerror(error));
	return EXIT_CODE_FAILED;
}

void
output_close_dir(DIR **dir)
{
	if (*dir != NULL)
		(void)closedir(*dir);
}

static bool
has_files(const char *path)
{
	SCOPED(output_close_dir) DIR *dir = opendir(path);

	for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
		if (e->d_name[0] != '.')
			return true;
	return false;
}

/* realpath(3) for a path whose last components need not exist. */
static bool
absolute(const char *path, char ret[PATH_MAX])
{
	const char *dir = ".";
	char parent[PATH_MAX], *slash;

	if (realpath(path, ret) != NULL)
		return true;
	if (errno != ENOENT || strcmp(path, ".") == 0)
		return false;
	(void)strlcpy(parent, path, sizeof(parent));
	if ((slash = strrchr(parent, '/')) != NULL) {
		*slash = '\0';
		path = slash + 1;
		dir = text_filled_or(parent, "/");
	}
	if (!absolute(dir, ret))
		return false;
	if (*path != '\0' && ret[1] != '\0')
		(void)strlcat(ret, "/", PATH_MAX);
	return strlcat(ret, path, PATH_MAX) < PATH_MAX;
}

int
output_identify(struct batch *b, const char *dedupe)
{
	char path[PATH_MAX], host[HOST_NAME_MAX + 1] = "";
	SCOPED_TEXT char *saved = NULL;
	int len;

	(void)snprintf(path, sizeof(path), "%s/" BATCH_MARKER, b->out);
	if (fd_read_file(path, sizeof(b->job.key), &saved, NULL) != 0) {
		if (errno != ENOENT || !absolute(b->out, path))
			return output_fail(b);
		if (has_files(b->out)) {
			cli_fail(b->cli, "name a new or empty directory, where "
			    "every row is bought", "%s "
			    "has files, and is not a batch's output", b->out);
			return EXIT_CODE_FAILED;
		}
	}
	(void)gethostname(host, sizeof(host) - 1);
	if (dedupe != NULL)
		len = snprintf(b->job.key, sizeof(b->job.key), "batch %s",
		    dedupe);
	else if (saved != NULL)
		len = snprintf(b->job.key, sizeof(b->job.key), "%s", saved);
	else
		len = snprintf(b->job.key, sizeof(b->job.key), "batch %s:%s",
		    host, path);
	b->job.has_dedupe = dedupe != NULL;
	b->folder.is_resumed = saved != NULL && strcmp(saved, b->job.key) == 0;
	(void)snprintf(path, sizeof(path), "%s/" FORMAT, b->out);
	b->folder.is_earlier = b->folder.is_resumed && access(path, F_OK) != 0;
	if (len >= (int)sizeof(b->job.key))
		return cli_usage(b->cli, "--dedupe, or else the path of --out, "
		    "must be under 900 bytes");
	return 0;
}

int
output_create(struct batch *b)
{
	if (fd_mkdir_p(b->out, 0777) != 0 || access(b->out, W_OK | X_OK) != 0)
		return output_fail(b);
	return 0;
}

int
output_mark(struct batch *b)
{
	if (!b->folder.is_resumed &&
	    fd_replace_file(b->out, FORMAT, "2\n") != 0)
		return output_fail(b);
	if (fd_replace_file(b->out, BATCH_MARKER, b->job.key) != 0)
		return output_fail(b);
	return 0;
}

/* Takes over fd, which may be -1; NULL with errno. */
static FILE *
open_stream(int fd, const char *mode)
{
	if (fd == -1)
		return NULL;

	FILE *file = fdopen(fd, mode);

	if (file == NULL)
		fd_close(&fd);
	return file;
}

FILE *
output_open_file(int dir, const char *name, int flags)
{
	const int fd = openat(dir, name,
	    flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0666);

	return open_stream(fd, flags == O_RDONLY ? "r" : "a");
}

static int
open_plain(int dir, const char *path)
{
	return openat(dir, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK |
	    O_CLOEXEC);
}

/* What a file is to hold: these bytes, and then all of fd unless it is -1. */
struct content {
	const void	*head;
	size_t		 head_len;
	int		 fd;
};

/* Like pread(2), with at most CHUNK_BYTES. */
static ssize_t
read_content(const struct content *c, size_t at, uint8_t *chunk)
{
	if (at >= c->head_len && c->fd == -1)
		return 0;
	if (at >= c->head_len)
		return pread(c->fd, chunk, CHUNK_BYTES,
		    (off_t)(at - c->head_len));

	const size_t n = MIN(c->head_len - at, CHUNK_BYTES);

	memcpy(chunk, (const uint8_t *)c->head + at, n);
	return (ssize_t)n;
}

static bool
has_content(int dir, const char *name, const struct content *c)
{
	uint8_t wanted[CHUNK_BYTES], found[CHUNK_BYTES];
	SCOPED_FD int fd = open_plain(dir, name);
	ssize_t n;

	if (fd == -1)
		return false;
	for (size_t at = 0; (n = read_content(c, at, wanted)) > 0;
	    at += (size_t)n)
		if (read(fd, found, (size_t)n) != n ||
		    memcmp(wanted, found, (size_t)n) != 0)
			return false;
	return n == 0 && read(fd, found, 1) == 0;
}

const char *
output_base_name(const char *path)
{
	const char *name = basename(path);
	const size_t digits = strspn(name, "0123456789");

	if (name != path && digits > 0 && name[digits] == '-')
		return name + digits + 1;
	return name;
}

/* A power cut leaves the start of a file, on some file systems with zeros. */
static bool
is_truncated(int dir, const char *name, const struct content *c)
{
	uint8_t wanted[CHUNK_BYTES];
	SCOPED_FILE FILE *file = output_open_file(dir, name, O_RDONLY);
	ssize_t n = 0, same = 0;
	int byte = EOF;

	if (file == NULL)
		return false;
	for (size_t at = 0; same == n && (n = read_content(c, at, wanted)) > 0;
	    at += (size_t)n)
		for (same = 0; same < n && (byte = getc(file)) == wanted[same];)
			same++;
	while (byte == 0)
		byte = getc(file);
	return n > 0 && byte == EOF;
}

/* Its size and time, which change when somebody edits it. */
static bool
read_stamp(const struct output *o, const char *name, char ret[STAMP_MAX])
{
	struct stat	 st;

	return fstatat(o->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    snprintf(ret, STAMP_MAX, "%lld %lld.%09ld\n", (long long)st.st_size,
	    (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec) > 0;
}

static bool
is_as_stamped(const struct output *o, const char *name)
{
	char	 path[NAME_MAX], stamp[STAMP_MAX];

	(void)snprintf(path, sizeof(path), ".%s.stamp", name);
	return read_stamp(o, name, stamp) && has_content(o->dir, path,
	    &(struct content){ stamp, strlen(stamp), -1 });
}

/* Windows neither moves nor replaces a file that a program has open. */
bool
output_rename(const struct output *o, const char *from, const char *to)
{
	struct batch_folder *f = &o->batch->folder;

	f->busy[0] = '\0';
	if (renameat(o->dir, from, o->dir, to) == 0)
		return true;
	(void)strlcpy(f->busy, from[0] == '.' ? to : from, sizeof(f->busy));
	return false;
}

/* A take's file may displace replaced/N-NAME, so an edit has another name. */
bool
output_displace(const struct output *o, const char *path, const char *name,
    enum displaced what)
{
	static const char *const words[] = { [DISPLACED_OTHER] = "earlier",
	    [DISPLACED_EDIT] = "edited", [DISPLACED_TRUNCATED] = "truncated" };
	const bool is_labeled = what > DISPLACED_OTHER;
	char to[2 * NAME_MAX];
	struct stat st;
	int n = 0;

	(void)mkdirat(o->dir, REPLACED, 0777);
	do {
		(void)snprintf(to, sizeof(to), REPLACED "%s%s%d-%s",
		    text_if(is_labeled, words[what]), text_if(is_labeled, "-"),
		    ++n, name);
	} while (fstatat(o->dir, to, &st, AT_SYMLINK_NOFOLLOW) == 0);
	if (!output_rename(o, path, to))
		return false;
	if (what == DISPLACED_OURS)
		return true;

	SCOPED_TEXT char *line = mem_printf("the %s %s is in %s/%s",
	    words[what], name, o->batch->out, to);
	SCOPED_TEXT char *shown = term_clean(line);

	buf_printf(&o->batch->folder.moves, "%s\n", shown);
	return true;
}

void
output_print_moves(struct batch *b)
{
	(void)fputs(buf_text(&b->folder.moves), batch_text_stream(b));
	(void)fflush(stdout);
	buf_reset(&b->folder.moves);
}

bool
output_set_aside(const struct output *o, const char *name)
{
	const char	*base = output_base_name(name);
	char		 digest[SHA256_TEXT];
	struct stat	 st;
	enum displaced	 what = DISPLACED_OURS;

	if (fstatat(o->dir, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
		return errno == ENOENT;
	if (fnmatch("answers.@(csv|jsonl|xlsx)", name, FNM_EXTMATCH) == 0) {
		if (strcmp(name, "answers.csv") == 0 || !is_as_stamped(o, name))
			what = DISPLACED_OTHER;
	} else if (st.st_size > 0 && file_index_had_index(o->contents) &&
	    output_digest(o, name, digest) &&
	    !file_index_has_digest(o->contents, digest))
		what = base == name && file_index_has_name(o->contents, name) ?
		    DISPLACED_EDIT : DISPLACED_OTHER;
	return output_displace(o, name, base, what);
}

static int
open_part(const struct output *o, const char *name)
{
	(void)unlinkat(o->dir, name, 0);
	return openat(o->dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
	    0666);
}

static bool
save_content(const struct output *o, const char *name, const struct content *c)
{
	uint8_t chunk[CHUNK_BYTES];
	ssize_t n;
	size_t at = 0;
	int fd;

	if (has_content(o->dir, name, c))
		return true;
	if (edits_has_changed(o, o->task, name)) {
		if (!is_truncated(o->dir, name, c))
			return true;
		if (!output_displace(o, name, name, DISPLACED_TRUNCATED))
			return false;
	}
	if ((fd = open_part(o, ".file.part")) == -1)
		return false;
	while ((n = read_content(c, at, chunk)) > 0 &&
	    fd_write_all(fd, chunk, (size_t)n) == 0)
		at += (size_t)n;
	if (close(fd) != 0 || n != 0 || !output_set_aside(o, name))
		return false;
	return renameat(o->dir, ".file.part", o->dir, name) == 0;
}

static bool
save(const struct output *o, const char *name, const void *data, size_t len)
{
	return save_content(o, name, &(struct content){ data, len, -1 });
}

/* The state directory has moved, or another host has saved the file. */
static int
open_fetched(const struct conf *conf, const char *stored)
{
	const char *name = locate_artifact(stored);
	char task[24];
	pid_t pid;

	if (conf == NULL || name == NULL)
		return -1;

	SCOPED_TEXT char *path = locate_here(conf->state_dir, stored);

	if (path == NULL)
		return -1;
	(void)snprintf(task, sizeof(task), "%.*s", (int)strcspn(name, "."),
	    name);
	if (conf->store.is_read && access(path, F_OK) == -1 &&
	    (pid = fetch_spawn(conf, task, -1)) > 0)
		(void)waitpid(pid, NULL, 0);
	return open_plain(AT_FDCWD, path);
}

static bool
save_wav(const struct output *o, const char *name, struct pcm pcm, int samples)
{
	uint8_t header[PCM_WAV_HEADER];
	struct stat st;

	if (fstat(samples, &st) != 0 ||
	    !pcm_wav_header(pcm, (size_t)st.st_size, header))
		return false;
	return save_content(o, name,
	    &(struct content){ header, sizeof(header), samples });
}

/* Bare samples of a known rate get a header, so that players open them. */
static bool
becomes_wav(const char *path, struct pcm *ret)
{
	return pcm_from_path(path, ret) && ret->rate > 0;
}

/* A result may have been entered by hand: read only the task's own files. */
static bool
copy_artifact(const struct output *o, const char *name, const char *path,
    struct jtext task)
{
	struct pcm pcm;
	char own[48];

	(void)snprintf(own, sizeof(own), "/artifacts/%.*s.", (int)task.len,
	    task.at);
	errno = EPERM;
	if (strstr(path, own) == NULL || strstr(path, "/../") != NULL)
		return false;

	SCOPED_FD int fd = open_plain(AT_FDCWD, path);

	if (fd == -1)
		fd = open_fetched(o->batch->cli->conf, path);
	if (fd == -1)
		return false;
	if (becomes_wav(path, &pcm))
		return save_wav(o, name, pcm, fd);
	return save_content(o, name, &(struct content){ .fd = fd });
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

/*
 * A row's name is remembered with a trailing slash, or with two if its result
 * could not be saved, since the directory may then have the only copy.
 */
static bool
remember(struct output *o, const char *name, const char *suffix)
{
	char *copy = mem_printf("%s%s", name, suffix);
	char **node = tsearch(copy, &o->names, compare_names);

	if (node == NULL || *node != copy)
		mem_free(copy);
	return node != NULL;
}

static void
save_file(struct output *o, const char *row, int number, struct jtext file)
{
	static const char *const	 members[] = { "path", "text", "json" };
	const char *ext[] = { ".bin", ".txt", ".json" };
	char name[2 * NAME_MAX];
	char suffix[16] = "";
	int i = 0;

	if (!jtext_is_empty(jtext_child(file, "purged"))) {
		o->is_purged = true;
		return;
	}
	while (i < 3 && jtext_is_empty(jtext_child(file, members[i])))
		i++;
	if (i == 3) {
		(void)snprintf(o->error, sizeof(o->error), "file %d was not "
		    "downloaded from the provider", number);
		o->linked_task = json_count(jtext_child(file, "task"));
		return;
	}

	SCOPED_TEXT char *text = json_text_dup(jtext_child(file, members[i]));

	if (i == 0 && strchr(basename(text), '.') != NULL) {
		ext[0] = strrchr(text, '.');
		if (becomes_wav(text, &(struct pcm){}))
			ext[0] = ".wav";
	}
	if (number > 1)
		(void)snprintf(suffix, sizeof(suffix), "~%d", number);
	(void)snprintf(name, sizeof(name), "%s%s%s%.16s", o->prefix,
	    basename(row), suffix, ext[i]);

	bool is_saved;

	if (i == 0)
		is_saved = copy_artifact(o, name, text,
		    jtext_child(file, "task"));
	else
		is_saved = save(o, name, text, strlen(text));
	if (is_saved && remember(o, name, ""))
		buf_printf(&o->files, "%s%s", text_if(number > 1, "|"), name);
	else
		(void)snprintf(o->error, sizeof(o->error), "cannot copy "
		    "%.300s: %s", i == 0 ? text : name, strerror(errno));
}

int
output_save_row(struct output *o, int64_t task, const char *name,
    const char *files)
{
	struct jtext_iter it;
	struct jtext file;
	SCOPED_BUF struct buf list = { .max = 4 * INPUT_BYTES_MAX };

	buf_reset(&o->files);
	o->error[0] = '\0';
	o->task = task;
	o->linked_task = 0;
	o->is_purged = false;
	if (files != NULL) {
		if (jtext_clean(files, strlen(files), &list) != 0)
			return output_fail(o->batch);
		jtext_iter_init(&it, jtext_of(&list));
		for (int n = 1; jtext_iter_next(&it, NULL, &file); n++)
			save_file(o, name, n, file);
	}
	if (!remember(o, name, o->error[0] != '\0' ||
	    o->is_purged ? "//" : "/"))
		return output_fail(o->batch);
	return 0;
}

bool
output_digest(const struct output *o, const char *path, char *ret)
{
	SCOPED_FD int fd = open_plain(o->dir, path);

	return fd != -1 && sha256_file(fd, NULL, NULL, ret) == 0;
}

static bool
copy_within(const struct output *o, const char *from, const char *name)
{
	SCOPED_FD int fd = open_plain(o->dir, from);

	return fd != -1 && save_content(o, name, &(struct content){ .fd = fd });
}

/* Two rows may have equal files, so one that a row has taken is copied. */
bool
output_adopt(struct output *o, const char *from, const char *name,
    bool may_move)
{
	bool is_done = strcmp(from, name) == 0;

	if (!is_done && may_move &&
	    tfind(from, &o->names, compare_names) == NULL)
		is_done = output_set_aside(o, name) &&
		    output_rename(o, from, name);
	else if (!is_done)
		is_done = copy_within(o, from, name);
	if (!is_done || !remember(o, name, ""))
		return false;
	return buf_printf(&o->files, "%s%s",
	    text_if(buf_left(&o->files) > 0, "|"), name) == 0;
}

bool
output_own_name(struct output *o, const char *row)
{
	return remember(o, row, "/");
}

bool
output_has_name(const struct output *o, const char *path)
{
	return tfind(path, &o->names, compare_names) != NULL;
}

/* Whether a file is named after a row that was remembered with this suffix. */
static bool
is_of_row(const struct output *o, const char *name, const char *suffix)
{
	const char	*end = strchr(name, '~');
	char		 row[NAME_MAX + 3];

	if (end == NULL && (end = strrchr(name, '.')) == NULL)
		return false;
	(void)snprintf(row, sizeof(row), "%.*s%s", (int)(end - name), name,
	    suffix);
	return output_has_name(o, row);
}

/* A file may be a purged row's only copy, unless it is another task's. */
void
output_set_aside_former(const struct output *o, const char *name)
{
	char	 digest[SHA256_TEXT];

	if (!output_has_name(o, name) && (!is_of_row(o, name, "//") ||
	    (output_digest(o, name, digest) &&
	    file_index_has_digest(o->contents, digest))))
		(void)output_set_aside(o, name);
}

/* An earlier result must not pass for that of a row that has changed. */
void
output_set_aside_stale(struct output *o)
{
	SCOPED(output_close_dir) DIR *dir = opendir(o->batch->out);

	for (struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
		if (is_of_row(o, e->d_name, "/") &&
		    !output_has_name(o, e->d_name) &&
		    fnmatch("index*.html", e->d_name, 0) != 0)
			(void)output_set_aside(o, e->d_name);
	/* It is empty if the files of purged rows have only passed through. */
	(void)unlinkat(o->dir, "replaced", AT_REMOVEDIR);
}

FILE *
output_begin_listing(const struct output *o)
{
	return open_stream(open_part(o, LISTING_PART), "w");
}

/* People work in the answers, so a file that is not as we left it is kept. */
static bool
keep_edited(const struct output *o, const char *name)
{
	char path[NAME_MAX], stamp[STAMP_MAX];

	(void)snprintf(path, sizeof(path), ".%s.stamp", name);
	if (!is_as_stamped(o, name) && !output_set_aside(o, name))
		return false;
	if (!read_stamp(o, LISTING_PART, stamp))
		return false;

	const int fd = open_part(o, path);

	if (fd == -1)
		return false;

	const bool is_written = fd_write_all(fd, stamp, strlen(stamp)) == 0;

	return close(fd) == 0 && is_written;
}

int
output_end_listing(struct output *o, FILE *file, const char *name,
    bool keeps_edits)
{
	/* It may replace the only copy of an answer. */
	const bool is_synced = fflush(file) == 0 && fsync(fileno(file)) == 0;

	if (fclose(file) != 0 || !is_synced || !remember(o, name, ""))
		return output_fail(o->batch);
	if (keeps_edits && !keep_edited(o, name))
		return output_fail(o->batch);
	if (!output_rename(o, LISTING_PART, name))
		return output_fail(o->batch);
	return 0;
}

int
output_open(struct output *o, struct batch *b)
{
	*o = (struct output){ .batch = b };
	buf_init(&o->files, INPUT_BYTES_MAX);
	o->dir = open(b->out, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (o->dir == -1)
		return output_fail(b);
	return 0;
}

void
output_close(struct output *o)
{
	buf_done(&o->files);
	tdestroy(o->names, mem_free);
	fd_close(&o->dir);
}

/*
 * snapshot.c - reads the files of a configuration; see snapshot.h.
 *
 * A snapshot is a sequence of entries: a header, a name with its NUL, and data.
 * After an upgrade, a running payonced starts the next release's programs, so
 * a change of this format needs another MAGIC.
 */
#include "conf/snapshot.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "conf/conf.h"

#define MAGIC	"payonce configuration 1"
#define SEALS	(F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE)

enum { SNAPSHOT_MAX = 1 << 28 };
enum entry_type { ENTRY_FILE, ENTRY_LISTING, ENTRY_VALUE };

struct header {
	uint32_t	 type, name_size, len;
};

struct entry {
	const char	*name, *data;
	size_t		 len;
};

/* Like the parser, this is not reentrant. */
static struct snapshot	*selected;

static int
put_entry(struct buf *b, enum entry_type type, const char *name,
    const char *data, size_t len)
{
	const struct header	 h = { type, (uint32_t)strlen(name) + 1,
				    (uint32_t)len };

	buf_put(b, &h, sizeof(h));
	buf_put(b, name, h.name_size);
	buf_put(b, data, len);
	buf_putc(b, '\0');
	return buf_status(b);
}

/* A NULL name matches any.  If there is no such entry, its data is NULL. */
static struct entry
find_entry(const struct snapshot *s, enum entry_type type, const char *name)
{
	const char	*at = buf_text(&s->entries);
	size_t		 left = buf_left(&s->entries);
	struct header	 h;

	while (left >= sizeof(h)) {
		const char	*found = at + sizeof(h);
		uint64_t	 size;

		memcpy(&h, at, sizeof(h));
		size = (uint64_t)h.name_size + h.len + sizeof(h) + 1;
		if (size > left)
			break;
		if (h.type == type &&
		    (name == NULL || strcmp(found, name) == 0))
			return (struct entry){ found, found + h.name_size,
			    h.len };
		at += size;
		left -= size;
	}
	return (struct entry){ .name = "" };
}

struct snapshot *
snapshot_new(void)
{
	struct snapshot	*s = mem_alloc(sizeof(*s));

	if (s != NULL)
		buf_init(&s->entries, SNAPSHOT_MAX);
	return s;
}

void
snapshot_free(struct snapshot **sp)
{
	if (*sp == NULL)
		return;
	buf_done(&(*sp)->entries);
	desc_free(&(*sp)->settings);
	mem_free(*sp);
	*sp = NULL;
}

static void
put_value(struct buf *b, const char *key, const char *value)
{
	if (value != NULL)
		(void)put_entry(b, ENTRY_VALUE, key, value, strlen(value));
}

int
snapshot_seal(const struct snapshot *s, const char *path,
    const struct conf *conf)
{
	SCOPED_BUF struct buf head = { .max = SNAPSHOT_MAX };
	SCOPED_FD int fd = memfd_create("configuration",
	    MFD_CLOEXEC | MFD_ALLOW_SEALING);

	if (fd == -1)
		return -1;
	buf_put(&head, MAGIC, sizeof(MAGIC));
	put_value(&head, "path", path);
	put_value(&head, "state_dir", conf->state_dir);
	put_value(&head, "run_dir", conf->run_dir);
	put_value(&head, "user", conf->user);
	if (buf_status(&head) != 0)
		return -1;
	if (fd_write_all(fd, buf_head(&head), buf_left(&head)) != 0)
		return -1;
	if (fd_write_all(fd, buf_head(&s->entries), buf_left(&s->entries)) != 0)
		return -1;
	if (fcntl(fd, F_ADD_SEALS, SEALS) != 0)
		return -1;
	return fcntl(fd, F_DUPFD_CLOEXEC, SNAPSHOT_FD + 1);
}

bool
snapshot_is_inherited(void)
{
	const int	 seals = fcntl(SNAPSHOT_FD, F_GET_SEALS);
	char		 magic[sizeof(MAGIC)];

	return seals != -1 && (seals & SEALS) == SEALS &&
	    pread(SNAPSHOT_FD, magic, sizeof(magic), 0) == sizeof(magic) &&
	    memcmp(magic, MAGIC, sizeof(magic)) == 0;
}

void
snapshot_close_inherited(void)
{
	if (snapshot_is_inherited())
		(void)close(SNAPSHOT_FD);
}

int
snapshot_inherit(const char *path, struct snapshot **ret)
{
	struct stat	 st;
	char		*bytes;
	int		 rc = PO_ENOMEM;

	*ret = NULL;
	if (!snapshot_is_inherited())
		return 0;
	/* Several processes share the descriptor's offset. */
	if (fstat(SNAPSHOT_FD, &st) != 0)
		return PO_ENOMEM;
	bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE,
	    SNAPSHOT_FD, 0);
	if (bytes == MAP_FAILED)
		return PO_ENOMEM;
	if ((*ret = snapshot_new()) != NULL) {
		(*ret)->is_inherited = true;
		rc = buf_put(&(*ret)->entries, bytes + sizeof(MAGIC),
		    (size_t)st.st_size - sizeof(MAGIC));
	}
	(void)munmap(bytes, (size_t)st.st_size);
	if (rc != 0 ||
	    !text_is_same(find_entry(*ret, ENTRY_VALUE, "path").data, path))
		snapshot_free(ret);
	return rc;
}

const char *
snapshot_main_path(const struct snapshot *s)
{
	return find_entry(s, ENTRY_FILE, NULL).name;
}

static bool
restore_value(const struct snapshot *s, const char *key, char **value)
{
	const char	*fixed = find_entry(s, ENTRY_VALUE, key).data;

	mem_free(*value);
	*value = NULL;
	if (fixed == NULL)
		return true;
	*value = mem_strdup(fixed);
	return *value != NULL;
}

int
snapshot_restore_fixed(const struct snapshot *s, struct conf *conf)
{
	if (!restore_value(s, "state_dir", &conf->state_dir) ||
	    !restore_value(s, "run_dir", &conf->run_dir) ||
	    !restore_value(s, "user", &conf->user))
		return PO_ENOMEM;
	return 0;
}

void
snapshot_select(struct snapshot *s)
{
	selected = s;
}

/* The load succeeded, so a file without an entry was an optional one. */
static int
replay_file(const char *path, char **ret, size_t *ret_len)
{
	const struct entry	 e = find_entry(selected, ENTRY_FILE, path);

	if (e.data == NULL) {
		errno = ENOENT;
		return PO_EIO;
	}
	if ((*ret = mem_alloc(e.len + 1)) == NULL)
		return PO_ENOMEM;
	memcpy(*ret, e.data, e.len);
	*ret_len = e.len;
	return 0;
}

int
snapshot_read_file(const char *path, size_t max, char **ret, size_t *ret_len)
{
	SCOPED_TEXT char *text = NULL;
	size_t len = 0;
	int rc;

	if (selected != NULL && selected->is_inherited)
		rc = replay_file(path, &text, &len);
	else if ((rc = fd_read_file(path, max, &text, &len)) == 0 &&
	    selected != NULL)
		rc = put_entry(&selected->entries, ENTRY_FILE, path, text, len);
	if (rc != 0)
		return rc;
	*ret = scope_take(&text);
	if (ret_len != NULL)
		*ret_len = len;
	return 0;
}

int
snapshot_glob(const char *pattern, struct buf *paths)
{
	if (selected != NULL && selected->is_inherited) {
		const struct entry e = find_entry(selected, ENTRY_LISTING,
		    pattern);

		return buf_put(paths, e.data, e.len);
	}

	SCOPED(globfree) glob_t found = {};
	const int rc = glob(pattern, 0, NULL, &found);

	if (rc == GLOB_NOSPACE)
		return PO_ENOMEM;
	if (rc != 0 && rc != GLOB_NOMATCH)
		return PO_EIO;
	for (size_t i = 0; i < found.gl_pathc; i++)
		if (buf_put(paths, found.gl_pathv[i],
		    strlen(found.gl_pathv[i]) + 1) != 0)
			return PO_ENOMEM;
	if (selected == NULL)
		return 0;
	return put_entry(&selected->entries, ENTRY_LISTING, pattern,
	    buf_text(paths), buf_left(paths));
}

/*
 * files.c - the files that a worker of a role may touch (Landlock).
 *
 * A submit, poll or store worker may read what libc, libcurl and TLS read.
 * The first two may write artifacts and, who submits, receipts; a store worker
 * only reads artifacts.  They execute nothing, bind no TCP port and, where the
 * kernel can refuse it, signal no other process.
 *
 * The configuration and the keys of other kinds lie below /etc, which libc
 * reads.  landlock(7) cannot take back a part of an allowed folder.  So the
 * folders above those two are not allowed as a whole, but entry by entry
 * around them.  An older kernel knows less of this; what it knows is used.
 */
#include "common/confine/confine.h"

#include <linux/landlock.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/err.h"
#include "common/fdutil.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/process/features.h"
#include "common/process/sanitizer.h"

#define ABI_MIN		2	/* rename between folders: Linux 5.19 */
#define ABI_TRUNCATE	3
#define ABI_NET		4
#define ABI_IOCTL	5
#define ABI_SCOPE	6

/* bits of newer kernels, which the headers of the build may not have */
#define FS_REFER	(UINT64_C(1) << 13)
#define FS_TRUNCATE	(UINT64_C(1) << 14)
#define FS_IOCTL_DEV	(UINT64_C(1) << 15)
#define NET_BIND_TCP	(UINT64_C(1) << 0)
#define SCOPE_ABSTRACT	(UINT64_C(1) << 0)
#define SCOPE_SIGNAL	(UINT64_C(1) << 1)

#define FS_READ		(LANDLOCK_ACCESS_FS_READ_FILE |			\
	LANDLOCK_ACCESS_FS_READ_DIR)
#define FS_WRITE	(LANDLOCK_ACCESS_FS_WRITE_FILE |		\
	LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_MAKE_DIR |	\
	LANDLOCK_ACCESS_FS_REMOVE_FILE |				\
	LANDLOCK_ACCESS_FS_REMOVE_DIR | FS_REFER)
#define FS_ALL		((FS_REFER << 1) - 1)
/* of these, what a file and not a folder can have */
#define FS_OF_FILE	(LANDLOCK_ACCESS_FS_READ_FILE |			\
	LANDLOCK_ACCESS_FS_WRITE_FILE | FS_TRUNCATE)

struct ruleset_attr {
	uint64_t	fs;
	uint64_t	net;
	uint64_t	scoped;
};

/*
 * Files that are replaced by a new one of the same name, which Landlock then
 * closes to a living worker: sandbox_is_stale() looks for that.  They may be
 * links to anywhere, as the certificates are on SUSE and NixOS.
 */
static const char *const files_names[] = { "/etc/resolv.conf", "/etc/hosts",
    "/etc/nsswitch.conf", FEATURE_CA_FILES };
#define FILES_NAMES	(sizeof(files_names) / sizeof(files_names[0]))
static bool	files_was_open[FILES_NAMES];
static char	*files_missing[CONFINE_PATHS];

static int	files_open(int abi);
static void	files_allow_around(int ruleset, const char *path,
		    char *const hidden[HIDDEN_MAX]);
static void	files_allow_entries(int ruleset, const char *path,
		    char *const hidden[HIDDEN_MAX]);
static bool	files_is_closed(const char *path);
static void	files_allow(int ruleset, const char *path, uint64_t access);

static char *
files_resolve(const char *path)
{
	char *real = path != NULL ? realpath(path, NULL) : NULL;

	if (path != NULL && real == NULL && (real = mem_strdup(path)) == NULL)
		fatalx("out of memory at startup");
	return real;
}

static void
files_restrict(int ruleset)
{
	if (syscall(SYS_landlock_restrict_self, ruleset, 0) == -1)
		fatal("the kernel cannot restrict file access (Landlock); set "
		    "sandbox = no in payonce.conf to run without it");
	fd_close(&ruleset);
}

/* Landlock itself refuses a link or rename that makes a file readable. */
void
confine_hide(const char *directory)
{
	const uint64_t handled = FS_READ | FS_REFER;
	char *hidden[HIDDEN_MAX] = { NULL };
	int ruleset = -1;

	if (syscall(SYS_landlock_create_ruleset, NULL, 0,
	    LANDLOCK_CREATE_RULESET_VERSION) < ABI_MIN)
		return;
	ruleset = (int)syscall(SYS_landlock_create_ruleset, &handled,
	    sizeof(handled), 0);
	files_allow(ruleset, "/", handled & ~LANDLOCK_ACCESS_FS_READ_FILE);
	hidden[0] = files_resolve(directory);
	files_allow_entries(ruleset, "/", hidden);
	mem_free(hidden[0]);
	files_restrict(ruleset);
}

void
confine_files(const struct confine_paths *paths)
{
	static const char *const readable[] = { "/usr", "/lib", "/lib64",
	    "/etc", "/run", "/proc", "/sys/devices/system/cpu",
	    "/dev/null", "/dev/urandom" };
	uint64_t writing = FS_READ | FS_WRITE;
	char *hidden[HIDDEN_MAX];
	size_t i = 0;
	long abi = 0;
	int ruleset = -1;

	abi = syscall(SYS_landlock_create_ruleset, NULL, 0,
	    LANDLOCK_CREATE_RULESET_VERSION);
	if (abi < ABI_MIN) {
		log_debug("file access is not restricted: this kernel has no "
		    "Landlock");
		return;
	}
	if (abi >= ABI_TRUNCATE)
		writing |= FS_TRUNCATE;
	ruleset = files_open((int)abi);
	hidden[0] = files_resolve(PAYONCE_SYSCONFDIR);
	for (i = 1; i < HIDDEN_MAX; i++)
		hidden[i] = files_resolve(paths->hidden[i - 1]);
	for (i = 0; i < sizeof(readable) / sizeof(readable[0]); i++)
		files_allow_around(ruleset, readable[i], hidden);
	for (i = 0; i < FILES_NAMES; i++)
		files_allow_around(ruleset, files_names[i], hidden);
	for (i = 0; i < HIDDEN_MAX; i++)
		mem_free(hidden[i]);
	for (i = 0; i < FILES_NAMES; i++)
		files_was_open[i] = !files_is_closed(files_names[i]);
	for (i = 0; i < CONFINE_PATHS; i++) {
		if (paths->readable[i] != NULL &&
		    access(paths->readable[i], F_OK) == -1)
			files_missing[i] = mem_strdup(paths->readable[i]);
		files_allow(ruleset, paths->readable[i], FS_READ);
	}
	files_allow(ruleset, paths->removable,
	    FS_READ | LANDLOCK_ACCESS_FS_REMOVE_FILE);
	files_allow(ruleset, paths->writable[0], writing);
	files_allow(ruleset, paths->writable[1], writing);
	files_allow(ruleset, paths->writable[2], writing);
	files_allow(ruleset, sanitizer_report_dir(), writing);
#ifdef PAYONCE_INJECT
	if (getenv("PAYONCE_INJECT_DIR") != NULL)
		files_allow(ruleset, getenv("PAYONCE_INJECT_DIR"), writing);
#endif
	files_restrict(ruleset);
}

bool
sandbox_is_stale(void)
{
	size_t i = 0;

	for (i = 0; i < FILES_NAMES; i++)
		if (files_was_open[i] && files_is_closed(files_names[i]))
			return true;
	for (i = 0; i < CONFINE_PATHS; i++)
		if (files_missing[i] != NULL &&
		    access(files_missing[i], F_OK) == 0)
			return true;
	return false;
}

static bool
files_is_closed(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	bool is_closed = fd == -1 && errno == EACCES;

	fd_close(&fd);
	return is_closed;
}

static void
files_allow_entries(int ruleset, const char *path,
    char *const hidden[HIDDEN_MAX])
{
	DIR *dir = opendir(path);
	struct dirent *e = NULL;
	char inner[PATH_MAX];
	int len = 0;

	if (dir == NULL)
		return;		/* closed to us, so what is in it is, too */
	while ((e = readdir(dir)) != NULL) {
		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
			continue;
		len = snprintf(inner, sizeof(inner), "%s/%s",
		    path[1] != '\0' ? path : "", e->d_name);
		/* A longer path cannot be resolved, and stays closed. */
		if (len < (int)sizeof(inner))
			files_allow_around(ruleset, inner, hidden);
	}
	(void)closedir(dir);	/* read-only */
}

static bool
files_contains(const char *outer, const char *inner)
{
	size_t len = strlen(outer);

	return strncmp(outer, inner, len) == 0 && (len == 1 ||
	    inner[len] == '\0' || inner[len] == '/');
}

/*
 * Allows a path, or if a hidden folder lies below it the entries around that
 * one.  A link to a place above a hidden folder is left out, so that the calls
 * go no deeper than the hidden folders lie.
 */
static void
files_allow_around(int ruleset, const char *path,
    char *const hidden[HIDDEN_MAX])
{
	char *real = realpath(path, NULL);
	size_t i = 0;
	bool is_above = false, is_hidden = real == NULL;

	for (i = 0; i < HIDDEN_MAX && !is_hidden; i++) {
		if (hidden[i] == NULL)
			continue;
		is_hidden = files_contains(hidden[i], real);
		is_above = is_above || files_contains(real, hidden[i]);
	}
	if (is_above && !is_hidden && strcmp(real, path) == 0)
		files_allow_entries(ruleset, path, hidden);
	else if (!is_above && !is_hidden)
		files_allow(ruleset, path, FS_READ);
	mem_free(real);
}

static int
files_open(int abi)
{
	struct ruleset_attr attr = { .fs = FS_ALL };
	size_t len = sizeof(attr.fs);
	long fd = -1;

	if (abi >= ABI_TRUNCATE)
		attr.fs |= FS_TRUNCATE;
	if (abi >= ABI_IOCTL)
		attr.fs |= FS_IOCTL_DEV;
	if (abi >= ABI_NET) {
		attr.net = NET_BIND_TCP;
		len += sizeof(attr.net);
	}
	if (abi >= ABI_SCOPE) {
		attr.scoped = SCOPE_ABSTRACT | SCOPE_SIGNAL;
		len += sizeof(attr.scoped);
	}
#ifdef PAYONCE_INJECT
	attr.scoped &= ~SCOPE_SIGNAL;	/* a fault point may kill its parent */
#endif
	fd = syscall(SYS_landlock_create_ruleset, &attr, len, 0);
	if (fd == -1)
		fatal("the kernel cannot restrict file access (Landlock); set "
		    "sandbox = no in payonce.conf to run without it");
	return (int)fd;
}

/*
 * A path that does not exist, or that is closed to us, is left out: it could
 * not be read anyway.  Any other failure may pass, but a path that was left out
 * stays closed for the life of the worker.  So the worker leaves instead.
 */
static void
files_allow(int ruleset, const char *path, uint64_t access)
{
	struct landlock_path_beneath_attr attr = { .allowed_access = access };
	struct stat st;
	int fd = open(path != NULL ? path : "", O_PATH | O_CLOEXEC);

	if (fd == -1 && (errno == ENOENT || errno == ENOTDIR ||
	    errno == EACCES))
		return;
	if (fd == -1)
		fatal("cannot open %s; exiting, another worker takes over",
		    path);
	if (fstat(fd, &st) == -1)
		fatal("cannot stat %s; exiting, another worker takes over",
		    path);
	if (!S_ISDIR(st.st_mode))
		attr.allowed_access &= FS_OF_FILE;
	attr.parent_fd = fd;
	if (syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH,
	    &attr, 0) == -1)
		fatal("cannot add a Landlock rule for %s", path);
	fd_close(&fd);
}

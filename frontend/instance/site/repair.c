/*
 * repair.c - restores what ordinary copies and remounts change in a state.
 *
 * Git and object stores drop empty directories and modes, and Kubernetes makes
 * a volume group-writable.  PostgreSQL and payonced refuse both.
 */
#include <sys/stat.h>

#include <dirent.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <unistd.h>

#include "common/scope.h"
#include "frontend/instance/site/site.h"

static void
repair_cluster(const struct site *s)
{
	static const char *const empty[] = { "pg_commit_ts", "pg_dynshmem",
	    "pg_logical", "pg_logical/mappings", "pg_logical/snapshots",
	    "pg_notify", "pg_replslot", "pg_serial", "pg_snapshots", "pg_stat",
	    "pg_stat_tmp", "pg_tblspc", "pg_twophase",
	    "pg_wal/archive_status" };
	char path[SITE_PATH_MAX];
	SCOPED_FD int fd = open(directory_path(s, "pg", path),
	    O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd == -1)
		return;
	(void)fchmod(fd, 0700);
	for (size_t i = 0; i < countof(empty); i++)
		(void)mkdirat(fd, empty[i], 0700);
}

static void
repair_secrets(const struct site *s)
{
	char		 path[SITE_PATH_MAX];
	DIR		*dir = opendir(directory_path(s, "secrets", path));
	struct dirent	*e;
	struct stat	 st;

	(void)chmod(path, 0700);
	(void)chmod(directory_path(s, "gateway.key", path), 0600);
	while (dir != NULL && (e = readdir(dir)) != NULL)
		if (fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) ==
		    0 && S_ISREG(st.st_mode) && (st.st_mode & 077) != 0 &&
		    fchmodat(dirfd(dir), e->d_name, 0600, 0) == -1)
			break;
	if (dir != NULL)
		(void)closedir(dir);
}

/* The program that needs a file reports what could not be repaired. */
void
repair_site(const struct site *s)
{
	repair_cluster(s);
	repair_secrets(s);
}

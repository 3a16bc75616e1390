/*
 * disk.c - how much space a directory takes, and how much is left.
 */
#include "common/statedir/disk.h"

#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <errno.h>
#include <fts.h>
#include <stddef.h>

/* The reserve is a quarter of a small disk. */
enum { BLOCK_BYTES = 512, RESERVE_BYTES = 256 << 20, RESERVE_SHARE = 4 };

bool
disk_has_room(int fd, uint64_t bytes)
{
	struct statvfs	 fs;

	/* Some file systems report no size. */
	if (fstatvfs(fd, &fs) != 0 || fs.f_blocks == 0 ||
	    (uint64_t)fs.f_bavail * fs.f_frsize >= bytes + MIN(RESERVE_BYTES,
	    (uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE))
		return true;
	errno = ENOSPC;
	return false;
}

void
disk_measure(const char *dir, struct disk_use *ret)
{
	char *const	 roots[] = { (char *)(uintptr_t)dir, NULL };
	FTS		*tree = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW |
			    FTS_NOCHDIR, NULL);
	const FTSENT	*e;
	struct statvfs	 fs;

	ret->bytes = ret->free_bytes = -1;
	if (tree != NULL) {
		ret->bytes = 0;
		while ((e = fts_read(tree)) != NULL)
			if (e->fts_info == FTS_F || e->fts_info == FTS_D)
				ret->bytes += e->fts_statp->st_blocks *
				    BLOCK_BYTES;
		(void)fts_close(tree);
	}
	if (statvfs(dir, &fs) == 0)
		ret->free_bytes = (int64_t)(fs.f_bavail * fs.f_frsize);
}

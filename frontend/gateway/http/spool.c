/*
 * spool.c - the files of large request bodies; see spool.h.
 */
#include "frontend/gateway/http/spool.h"

#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/statedir/bodies.h"
#include "common/statedir/disk.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "provider/forward.h"
#include "common/sha256.h"

enum {
	WINDOW = 2 << 20,
	SMALL = 64 << 10,	/* is taken while there is any space */
	COPIES = 3		/* its input, and both in a local database */
};

void
spool_prepare(const char *dir, bool is_first)
{
	(void)mkdir(dir, 0750);
	if (is_first)
		bodies_clear(dir, BODIES_OF_CALLS);
}

struct spool *
spool_new(const char *dir)
{
	struct spool	*s = mem_alloc(sizeof(*s));

	if (s == NULL)
		return NULL;
	(void)snprintf(s->name, sizeof(s->name), "%08x%08x", arc4random(),
	    arc4random());
	s->path = mem_printf("%s/" BODIES_OF_CALLS "%s", dir, s->name);
	s->fd = -1;
	if (s->path != NULL)
		s->fd = open(s->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC,
		    0640);
	if (s->fd != -1)
		return s;
	mem_free(s->path);
	s->path = NULL;
	if ((s->fd = memfd_create("body", MFD_CLOEXEC)) == -1)
		spool_free(&s);
	return s;
}

void
spool_free(struct spool **sp)
{
	struct spool	*s = *sp;

	if (s == NULL)
		return;
	spool_unmap(s);
	if (s->path != NULL)
		(void)unlink(s->path);
	fd_close(&s->fd);
	mem_free(s->path);
	mem_free(s);
	*sp = NULL;
}

int
spool_put(struct spool *s, const void *data, size_t len)
{
	s->len += len;
	if (s->path != NULL && s->len > SMALL &&
	    !disk_has_room(s->fd, len + (uint64_t)COPIES * s->len))
		return PO_EIO;
	return fd_write_all(s->fd, data, len);
}

int
spool_read(const struct spool *s, size_t at, size_t len, struct buf *out)
{
	uint8_t	*room = buf_reserve(out, len);

	if (room == NULL)
		return PO_ENOMEM;
	if (pread(s->fd, room, len, (off_t)at) != (ssize_t)len)
		return PO_EIO;
	out->len += len;
	room[len] = '\0';
	return 0;
}

int
spool_map(struct spool *s)
{
	void *at = NULL;

	if (s->len > 0)
		at = mmap(NULL, s->len, PROT_READ, MAP_SHARED, s->fd, 0);
	if (at == MAP_FAILED)
		return PO_ENOMEM;
	s->at = s->released = at;
	return 0;
}

void
spool_unmap(struct spool *s)
{
	if (s->at != NULL)
		(void)munmap((void *)(uintptr_t)s->at, s->len);
	s->at = NULL;
}

void
spool_pass(struct spool *s, const char *at)
{
	if (at >= s->released && at - s->released < WINDOW)
		return;
	(void)madvise((void *)(uintptr_t)s->at, s->len, MADV_DONTNEED);
	s->released = at;
}

const char *
spool_find(struct spool *s, const char *from, const char *needle, size_t len)
{
	const char	*found;
	size_t		 left = s->len - (size_t)(from - s->at);

	for (;; from += WINDOW, left -= WINDOW) {
		found = memmem(from, MIN(left, WINDOW + len), needle, len);
		if (found != NULL || left <= WINDOW + len)
			return found;
		spool_pass(s, from + WINDOW);
	}
}

int
spool_put_omitted(struct spool *s, const char *from, size_t len,
    struct buf *out)
{
	struct evp_md_ctx_st *sum = NULL;
	char text[SHA256_TEXT];
	int rc = sha256_new(&sum);

	if (rc != 0)
		return rc;
	for (size_t at = 0; at < len; at += WINDOW) {
		sha256_add(sum, from + at, MIN(len - at, WINDOW));
		if (len > WINDOW)
			spool_pass(s, from + at);
	}
	if ((rc = sha256_end(&sum, text)) != 0)
		return rc;
	return buf_printf(out, "[%zu" FORWARD_OMITTED "%s]", len, text);
}

/*
 * mem.c - the one place where payonce's own code allocates.
 *
 * Owns the countdown by which a test makes the n-th allocation fail, and the
 * count of bytes asked for.  Must not log: its callers know what failed.
 */
#include "common/mem.h"

#include <errno.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static unsigned long	mem_countdown;		/* 0: off */
static unsigned long	mem_asked;
static bool		mem_exits;

static bool	mem_is_refused(size_t count, size_t len);

static void *
mem_check(void *p)
{
	if (p != NULL || !mem_exits)
		return p;
	(void)fputs("payonce: out of memory\n", stderr);
	_Exit(EXIT_FAILURE);
}

void
mem_exit_on_failure(void)
{
	mem_exits = true;
}

void *
mem_alloc(size_t len)
{
	return mem_array(1, len);
}

void *
mem_array(size_t count, size_t len)
{
	if (mem_is_refused(count, len))
		return mem_check(NULL);
	/* calloc(0) may be NULL, which our callers would take for failure. */
	return mem_check(calloc(count != 0 ? count : 1, len != 0 ? len : 1));
}

void *
mem_grow(void *old, size_t count, size_t len)
{
	if (mem_is_refused(count, len))
		return mem_check(NULL);
	return mem_check(reallocarray(old, count != 0 ? count : 1,
	    len != 0 ? len : 1));
}

char *
mem_strdup(const char *s)
{
	return mem_strndup(s, strlen(s));
}

char *
mem_strndup(const char *s, size_t len)
{
	char *ret = NULL;
	size_t used = strnlen(s, len);

	if ((ret = mem_array(used + 1, 1)) != NULL)
		memcpy(ret, s, used);
	return ret;
}

char *
mem_printf(const char *fmt, ...)
{
	va_list ap;
	char *ret = NULL;
	int len = 0;

	va_start(ap, fmt);
	len = vsnprintf(NULL, 0, fmt, ap);
	va_end(ap);
	if (len < 0 || (ret = mem_array((size_t)len + 1, 1)) == NULL)
		return mem_check(NULL);
	va_start(ap, fmt);
	(void)vsnprintf(ret, (size_t)len + 1, fmt, ap);	/* measured above */
	va_end(ap);
	return ret;
}

void
mem_free(void *p)
{
	int saved = errno;

	free(p);
	errno = saved;
}

void
mem_free_secret(void *p, size_t len)
{
	if (p == NULL)
		return;
	explicit_bzero(p, len);
	mem_free(p);
}

void
mem_trim(void)
{
#ifdef __GLIBC__
	(void)malloc_trim(0);
#endif
}

#if defined(__GLIBC__) && !defined(PAYONCE_SANITIZED)
/* Takes blocks of that length for good, until one comes from the heap's top. */
static void
mem_fill_gaps_of(size_t len)
{
	static void **taken;	/* a list, so that no leak checker objects */
	const struct mallinfo2 heap = mallinfo2();
	const uintptr_t top = (uintptr_t)sbrk(0) - heap.keepcost;

	for (size_t used = len; used <= heap.fordblks; used += len) {
		void **block = (void **)malloc(len);

		if (block == NULL)
			return;
		*block = (void *)taken;
		taken = block;
		if ((uintptr_t)block >= top)
			return;
	}
}
#endif

void
mem_fill_gaps(void)
{
#if defined(__GLIBC__) && !defined(PAYONCE_SANITIZED)
	(void)malloc_trim(0);	/* This also merges the small gaps. */
	for (size_t len = 4096; len > 1024; len -= 512)
		mem_fill_gaps_of(len);
	/* glibc keeps separate lists for each of these lengths. */
	for (size_t len = 1024; len > 0; len -= 16)
		mem_fill_gaps_of(len);
#endif
}

void
mem_fail_after(unsigned long n)
{
	mem_countdown = n;
}

unsigned long
mem_asked_bytes(void)
{
	return mem_asked;
}

static bool
mem_is_refused(size_t count, size_t len)
{
	size_t bytes = 0;

	if (ckd_mul(&bytes, count, len)) {
		errno = ENOMEM;
		return true;
	}
	if (mem_countdown > 0 && --mem_countdown == 0) {
		errno = ENOMEM;
		return true;
	}
	mem_asked += bytes;
	return false;
}

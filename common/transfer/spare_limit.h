/*
 * spare_limit.h - the greatest age of a spare connection to one provider.
 *
 * The path names a file that all workers of the provider on this host share.
 */
#ifndef PAYONCE_SPARE_LIMIT_H
#define PAYONCE_SPARE_LIMIT_H

#include <stdint.h>

/* 0: the server keeps unused connections too briefly for spares. */
int64_t	spare_limit_ms(const char *path);
/* Records that the server closed a connection of that age, or may have. */
void	spare_limit_lower(const char *path, int64_t closed_ms);

#endif

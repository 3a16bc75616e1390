/*
 * key_mask.h - overwrites a provider's key where an error repeats it.
 *
 * A text keeps its length, so a Content-Length and offsets into it stay right.
 * A long part of a key counts as the key.  A key may be NULL, and a very short
 * one is ignored, since it is a placeholder and part of ordinary words.
 */
#ifndef PAYONCE_PROVIDER_KEY_MASK_H
#define PAYONCE_PROVIDER_KEY_MASK_H

#include <stddef.h>

/* Whether it has overwritten anything. */
bool	key_mask(char *text, size_t len, const char *key);
/* The same for a string, which may be NULL. */
void	key_mask_text(char *text, const char *key);
bool	key_mask_finds(const char *text, size_t len, const char *key);
/* The first offset at which the key begins, or may if more follows; or len. */
size_t	key_mask_start(const char *text, size_t len, const char *key);

#endif

/*
 * key_mask.c - overwrites a provider's key in an error; see key_mask.h.
 */
#include "provider/key_mask.h"

#include <sys/param.h>

#include <string.h>

static constexpr size_t KEY_MIN = 8;
static constexpr size_t PART_MIN = 12;
static constexpr size_t PROBE = 4;

/* How many consecutive bytes of the key count as it; 0 if none do. */
static size_t
part_len(const char *key)
{
	const size_t len = key != NULL ? strnlen(key, PART_MIN) : 0;

	return len >= KEY_MIN ? len : 0;
}

/* The offset of the first part of the key, or len. */
static size_t
find_part(const char *text, size_t len, const char *key)
{
	const size_t part = part_len(key);

	if (part == 0)
		return len;

	const size_t whole = strlen(key);

	for (size_t i = 0; i + part <= len; i++) {
		/* Bytes that the key lacks rule out each part that has them. */
		if (memmem(key, whole, text + i + part - PROBE, PROBE) == NULL)
			i += part - PROBE;
		else if (memmem(key, whole, text + i, part) != NULL)
			return i;
	}
	return len;
}

bool
key_mask(char *text, size_t len, const char *key)
{
	const size_t part = part_len(key);
	bool is_changed = false;

	for (size_t at = find_part(text, len, key); at < len;
	    at += find_part(text + at, len - at, key)) {
		size_t end = at + part;

		while (end < len && memmem(key, strlen(key),
		    text + end + 1 - part, part) != NULL)
			end++;
		/* JSON stays valid if an escape keeps its letter. */
		if (at > 0 && text[at - 1] == '\\')
			at++;
		memset(text + at, '*', end - at);
		at = end;
		is_changed = true;
	}
	return is_changed;
}

void
key_mask_text(char *text, const char *key)
{
	if (text != NULL)
		(void)key_mask(text, strlen(text), key);
}

bool
key_mask_finds(const char *text, size_t len, const char *key)
{
	return find_part(text, len, key) < len;
}

size_t
key_mask_start(const char *text, size_t len, const char *key)
{
	const size_t part = part_len(key);

	if (part == 0)
		return len;
	for (const char *at = text;
	    (at = memchr(at, *key, len - (size_t)(at - text))) != NULL; at++) {
		const size_t offset = (size_t)(at - text);

		if (memcmp(at, key, MIN(part, len - offset)) == 0)
			return offset;
	}
	return len;
}

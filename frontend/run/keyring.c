/*
 * keyring.c - the vendors' keys that a run attempt has; see keyring.h.
 */
#include "frontend/run/keyring.h"

#include <sys/mman.h>

#include <string.h>

#include "common/mem.h"
#include "conf/runs.h"
#include "frontend/run/run_instance.h"

#define BLANKS	" \t\r\n"

static struct ring_key	*ring;	/* indexed like sdks_list() */

int
keyring_digest(const char *value, char ret[SHA256_TEXT])
{
	size_t	 end = strlen(value), start;

	while (end > 0 && strchr(BLANKS, value[end - 1]) != NULL)
		end--;
	for (start = end; start > 0 && !strchr(BLANKS, value[start - 1]);)
		start--;
	return sha256_text(value + start, end - start, ret);
}

struct ring_key *
keyring_find(const char *vendor)
{
	static struct ring_key	 none;

	for (size_t i = 0; ring != NULL && sdks_list()[i].vendor != NULL; i++)
		if (strcmp(sdks_list()[i].vendor, vendor) == 0)
			return &ring[i];
	none = (struct ring_key){ .state = RING_NONE };
	return &none;
}

/* A replay that shares a gateway is not told of its vendors. */
bool
keyring_is_accepted(const struct attempt *a, const char *vendor)
{
	return conf_lists_vendor(a->own->vendors, vendor) ||
	    a->choices.only_replays;
}

bool
keyring_is_taken(const struct attempt *a, const char *vendor,
    char ret_holder[HOLDER_SIZE])
{
	return a->own != NULL && !keyring_is_accepted(a, vendor) &&
	    instance_find_holder(&a->own->options.reply, vendor, ret_holder);
}

char *
keyring_placeholder(const struct attempt *a, const char *vendor)
{
	return mem_printf("%s" PLACEHOLDER_INFIX "%s", a->key, vendor);
}

bool
keyring_blame(const struct attempt *a, const char *value)
{
	const char	*rest = strstr(value, a->key);
	const size_t	 infix = strlen(PLACEHOLDER_INFIX);

	if (rest == NULL)
		return false;
	rest += strlen(a->key);
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		struct ring_key	*k = keyring_find(s->vendor);

		if (strncmp(rest, PLACEHOLDER_INFIX, infix) != 0)
			k->needs_keep |= k->is_replaced;
		else if (strncmp(rest + infix, s->vendor,
		    strlen(s->vendor)) == 0)
			k->needs_keep |= k->has_placeholder;
	}
	return true;
}

bool
keyring_begin(const struct attempt *a, const bool *is_replaced)
{
	void *shared = mmap(NULL, SDKS * sizeof(*ring), PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (shared == MAP_FAILED)
		return false;
	ring = shared;
	for (const struct sdk *s = sdks_list(); s->vendor != NULL; s++) {
		struct ring_key *k = keyring_find(s->vendor);

		if (sdks_find_key(s->vendor) != s ||
		    !keyring_is_accepted(a, s->vendor))
			continue;
		k->state = RING_EXPORTED;
		k->is_replaced = is_replaced[s - sdks_list()];
		if (keyring_digest(sdk_value(s->keys), k->digest) != 0)
			return false;
	}
	return true;
}

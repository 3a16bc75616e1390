/*
 * ticket_name.c - finds what may be the name of a ticket's file inside a text;
 * see ticket.h.
 *
 * The database has only the names' digests, so they are found by their shape:
 * a word that ends with a UUID, or a URI with a vendor's own scheme.
 */
#include <string.h>

#include "gateway/run/ticket.h"

#define WORD	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" \
		"0123456789_-"
#define UUID	"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"

static bool
ends_with_uuid(const char *word, size_t len)
{
	const size_t	 uuid_len = strlen(UUID);

	if (len < uuid_len)
		return false;
	word += len - uuid_len;
	for (size_t i = 0; i < uuid_len; i++)
		if ((word[i] == '-') != (UUID[i] == '-'))
			return false;
	return true;
}

/* The length of the URI that begins with this word, or 0. */
static size_t
measure_uri(const char *word, size_t len)
{
	if (strncmp(word + len, "://", 3) != 0 || strncmp(word, "http", 4) == 0)
		return 0;
	len += 3;
	len += strspn(word + len, WORD "./=~");
	/* It may end a sentence. */
	while (word[len - 1] == '.')
		len--;
	return len;
}

size_t
ticket_name_find(const char **at, const char *end)
{
	while (*at < end) {
		const size_t	 len = strspn(*at, WORD);
		size_t		 uri_len;

		if (len == 0) {
			/* The letter of an escape begins no word. */
			*at += **at == '\\' ? 2 : 1;
			continue;
		}
		uri_len = measure_uri(*at, len);
		if (uri_len > 0)
			return uri_len;
		if (ends_with_uuid(*at, len))
			return len;
		*at += len;
	}
	return 0;
}

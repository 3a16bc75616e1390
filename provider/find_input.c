/*
 * find_input.c - compares a task's input with a provider's copy of a request.
 *
 * Some files cannot be compared.  The input has only the name of a file that
 * payonce inserted, and either side may have shortened a data URI.  A request
 * that differs only in such files may be this task's or another customer's.
 */
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "provider/forward.h"
#include "provider/parts.h"

#define INSERTED	"\"payonce-"
#define LOWER_DIGITS	"abcdefghijklmnopqrstuvwxyz0123456789"
#define BASE64_START	";base64,"
#define BASE64_TEXT	LOWER_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ+/=-_\r\n"

/* "payonce-FORM:NAME".  In a user's text, the first letter is escaped. */
static bool
is_inserted(struct jtext string)
{
	const char *form = NULL;

	if (strncmp(string.at, INSERTED, strlen(INSERTED)) != 0)
		return false;
	form = string.at + strlen(INSERTED);
	return form[strspn(form, LOWER_DIGITS "-_")] == ':';
}

/* The gateway keeps only the beginning of a long string in a large request. */
static bool
is_abridged(struct jtext string)
{
	return memmem(string.at, string.len, FORWARD_OMITTED,
	    strlen(FORWARD_OMITTED)) != NULL;
}

/* Providers do not document this, so any text without the data counts. */
static bool
is_shortened_text(const char *copy, const char *uri)
{
	const char *data = strstr(copy, BASE64_START);

	if (strncmp(copy, uri, strlen(copy)) == 0)
		return true;
	if (strncmp(copy, "data:", 5) != 0)
		return strstr(copy, "://") == NULL;
	if (data == NULL)
		return strchr(copy, ',') == NULL ||
		    strstr(copy, "...") != NULL ||
		    strstr(copy, "\u2026") != NULL;
	data += strlen(BASE64_START);
	return data[0] == '\0' || data[strspn(data, BASE64_TEXT)] != '\0';
}

static bool
is_shortened(struct jtext copy, struct jtext uri)
{
	SCOPED_TEXT char *copy_text = NULL;
	SCOPED_TEXT char *uri_text = NULL;

	if (jtext_type(copy) != JTEXT_STRING)
		return jtext_is_empty(copy);
	/* A lack of memory rules nothing out. */
	if (jtext_dup_text(copy, &copy_text) != 0 ||
	    jtext_dup_text(uri, &uri_text) != 0)
		return true;
	return is_shortened_text(copy_text, uri_text);
}

/* A prompt may begin with "data:" too, but a space follows that. */
static bool
is_data_uri(struct jtext string)
{
	return jtext_starts(string, "data:") &&
	    !jtext_starts(string, "data: ") &&
	    memchr(string.at, ',', string.len) != NULL;
}

static bool
cannot_be_compared(struct jtext copy, struct jtext own)
{
	if (jtext_type(own) != JTEXT_STRING)
		return false;
	if (is_inserted(own) || is_abridged(own))
		return true;
	return is_data_uri(own) && is_shortened(copy, own);
}

bool
find_input_is_lost(struct jtext input)
{
	return jtext_type(input) == JTEXT_STRING && is_inserted(input);
}

enum find_fit
find_input_compare(struct jtext copy, struct jtext input)
{
	if (jtext_covers(copy, input))
		return FIT_EXACT;
	if (jtext_covers_except(copy, input, cannot_be_compared))
		return FIT_EXCEPT_FILES;
	return FIT_NONE;
}

/*
 * protected_host.c - the list of credentials of a protected host.
 */
#include "provider/protected_host.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/choice.h"
#include "common/codec.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"

/* Stored identities depend on this, so it must never change. */
#define ONLY_CREDENTIALS \
	"@(key|token|*secret|*authorization|*api?([-_])@(key|token)|" \
	"?(*[-_.])@(access|account|app|auth|bearer|client|consumer|id|jwt|" \
	"license|oauth|private|refresh|secret|security|session|subscription|" \
	"user)?([-_])@(key|token))"

enum { NAME_SIZE = 80 };

bool
protected_host_is_name(const char *vendor)
{
	return strncmp(vendor, PROTECTED_PREFIX, strlen(PROTECTED_PREFIX)) == 0;
}

bool
provider_is_protected(const struct provider *p)
{
	return p != NULL && protected_host_is_name(provider_secret_name(p));
}

int
protected_host_put(struct buf *key, const char *name, const char *digest,
    const char *value)
{
	if (buf_printf(key, ",%s=%s=", name, digest) != 0)
		return PO_ENOMEM;
	return codec_put_percent(key, value, strlen(value), CODEC_COMPONENT);
}

/* The next item that begins with len bytes of text, or NULL. */
static const char *
find(const char *key, const char *text, size_t len)
{
	while ((key = strchr(key, ',')) != NULL) {
		key++;
		if (strncmp(key, text, len) == 0)
			break;
	}
	return key;
}

/* The bytes of all such items. */
static size_t
measure(const char *key, const char *text, size_t len)
{
	size_t	 n = 0;

	while ((key = find(key, text, len)) != NULL)
		n += strcspn(key, ",");
	return n;
}

/* The length of "NAME=". */
static size_t
name_len(const char *item)
{
	const size_t	 len = strcspn(item, "=, \n");

	return len + (item[len] == '=');
}

/* The length of "NAME=DIGEST". */
static size_t
reference_len(const char *item)
{
	return name_len(item) + strcspn(item + name_len(item), "=, \n");
}

bool
protected_host_may_be_input(const char *reference)
{
	char	 name[NAME_SIZE];

	(void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(reference,
	    "= \n"), reference);
	return name[0] == '?' && fnmatch(ONLY_CREDENTIALS, name + 1,
	    FNM_EXTMATCH | FNM_CASEFOLD) != 0;
}

/* Tokens come and go, and must leave room for the keys of other names. */
static void
add_items(struct buf *out, const char *key)
{
	while ((key = find(key, "", 0)) != NULL)
		if (find(buf_text(out), key, reference_len(key)) == NULL &&
		    measure(buf_text(out), key, name_len(key)) <
		    PROTECTED_KEY_MAX / 2)
			(void)buf_put(out, key - 1, strcspn(key, ",") + 1);
}

char *
protected_host_merge(const char *newer, const char *older)
{
	struct buf	 out;

	buf_init(&out, PROTECTED_KEY_MAX);
	if (buf_puts(&out, PROTECTED_NO_KEY) != 0)
		return NULL;
	add_items(&out, newer);
	add_items(&out, older);
	return buf_steal(&out, NULL);
}

void
protected_host_index(const char *key, char ret[PROTECTED_INDEX_MAX])
{
	size_t	 len = 0;

	ret[0] = '\0';
	while (len < PROTECTED_INDEX_MAX && (key = find(key, "", 0)) != NULL)
		len += (size_t)snprintf(ret + len, PROTECTED_INDEX_MAX - len,
		    ",%.*s", (int)reference_len(key), key);
}

static const char *
skip_reference(const char *at)
{
	at += strcspn(at, " \n");
	return at + strspn(at, " ");
}

bool
protected_host_has_all(const char *index, const char *references)
{
	for (const char *at = references; *at != '\0' && *at != '\n';
	    at = skip_reference(at))
		if (find(index, at, strcspn(at, " \n")) == NULL)
			return false;
	return true;
}

static int
add_parameter(struct request *r, const char *item, const char *value)
{
	char	*url = mem_printf("%s%c%.*s%.*s", r->url, strchr(r->url, '?') !=
		    NULL ? '&' : '?', (int)name_len(item) - 1, item + 1,
		    (int)strcspn(value, ","), value);

	if (url == NULL)
		return PO_ENOMEM;
	mem_free_secret(r->url, strlen(r->url));
	r->url = url;
	return 0;
}

static void
free_secret_text(char **text)
{
	mem_free_secret(*text, strlen(text_or_empty(*text)));
}

static int
add_header(struct request *r, const char *item, const char *value)
{
	SCOPED(free_secret_text) char *text =
	    codec_decode_percent(value, strcspn(value, ","), NULL);
	size_t n = 0;

	if (text == NULL)
		return PO_ENOMEM;
	while (r->headers[n] != NULL)
		n++;

	char **list = mem_grow((void *)r->headers, n + 3, sizeof(*list));

	if (list == NULL)
		return PO_ENOMEM;
	r->headers = list;
	list[n] = mem_printf("%.*s: %.*s", (int)name_len(item) - 1, item,
	    (int)strcspn(text, "\r\n"), text);
	list[n + 1] = list[n + 2] = NULL;
	return list[n] != NULL ? 0 : PO_ENOMEM;
}

/*
 * An unsent call of an earlier start gets the token that has replaced its own.
 * Among several, it might get that of another account.
 */
static const char *
resolve(const char *key, const char *reference)
{
	const char	*item = find(key, reference, reference_len(reference));

	if (item != NULL || protected_host_may_be_input(reference))
		return item;
	item = find(key, reference, name_len(reference));
	if (item == NULL || find(item, reference, name_len(reference)) != NULL)
		return NULL;
	return item;
}

int
protected_host_restore(const char *key, const char *references,
    struct request *r)
{
	for (const char *at = references; *at != '\0' && *at != '\n';
	    at = skip_reference(at)) {
		const char *item = resolve(key, at);

		if (item == NULL)
			return PO_EINVAL;

		const char *value = item + reference_len(item);
		int rc;

		value += *value == '=';
		if (*item == '?')
			rc = add_parameter(r, item, value);
		else
			rc = add_header(r, item, value);
		if (rc != 0)
			return rc;
	}
	return 0;
}

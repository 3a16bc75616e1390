/*
 * failure.c - describes a failed HTTP call in one line; see failure.h.
 *
 * Every role may read the line.  Servers often repeat the request in their
 * errors, so the key and whatever may be a URL's signature are removed.
 */
#include "transfer/failure.h"

#include <sys/param.h>

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"

enum {
	DRAFT_MAX = 2048,
	KEY_MIN = 4,		/* a shorter key is part of ordinary words */
	KEY_PART_MIN = 12,
	WORD_MAX = 19		/* anything longer is taken for a token */
};

#define HIDDEN	"..."
#define SPACES	" \t\r\n"

/* Copies the text that follows a tag, up to the next one. */
static void
copy_element(const char *markup, const char *tag, char *ret, size_t cap)
{
	const char	*at = strcasestr(markup, tag);

	at = at != NULL ? at + strlen(tag) : "";
	(void)snprintf(ret, cap, "%.*s", (int)strcspn(at, "<"), at);
}

/* Object stores send XML, whose other elements hold the signature. */
static void
draft_markup(const char *body, char *ret, size_t cap)
{
	char	 code[64], text[DRAFT_MAX / 2];

	if (strcasestr(body, "<Error>") != NULL) {
		copy_element(body, "<Code>", code, sizeof(code));
		copy_element(body, "<Message>", text, sizeof(text));
		(void)snprintf(ret, cap, "%s %s", code, text);
		return;
	}
	copy_element(body, "<title>", text, sizeof(text));
	if (*text == '\0')
		copy_element(body, "<h1>", text, sizeof(text));
	if (*text == '\0')
		copy_element(body, "<body>", text, sizeof(text));
	(void)snprintf(ret, cap, "an HTML page instead of the expected "
	    "response%s%s", text_if(*text != '\0', ": "), text);
}

bool
failure_is_page(const struct http_call *c)
{
	const char	*body = buf_text(&c->body.text);

	return body[strspn(body, "\xef\xbb\xbf" SPACES)] == '<';
}

static void
draft_response(const struct http_call *c, const char *why, char *ret,
    size_t cap)
{
	const char *where = http_header(c, "Location");
	SCOPED_TEXT char *message = NULL;
	struct answer a = {};

	if (c->status / 100 == 3 && where != NULL) {
		(void)snprintf(ret, cap, "a redirect to %s%s%s", where,
		    text_if(why != NULL, ": "), text_or_empty(why));
		return;
	}
	if (failure_is_page(c)) {
		draft_markup(buf_text(&c->body.text), ret, cap);
		return;
	}
	/* A selector may have found the object around the message. */
	if ((why == NULL || *why == '{') && http_answer(c, &a) == 0 &&
	    (message = answer_message(&a)) != NULL)
		why = message;
	if (why == NULL)
		why = text_if(c->status / 100 == 2,
		    "not the expected response");
	(void)snprintf(ret, cap, "%s", why);
	mem_free(a.headers);
}

/* The length of the key, or of a long part of it, at the start of text. */
static size_t
key_len_at(const char *text, const char *key)
{
	const size_t	 whole = strlen(text_or_empty(key));
	size_t		 best = 0;

	for (size_t i = 0; i < whole; i++) {
		size_t	 n = 0;

		while (i + n < whole && text[n] == key[i + n])
			n++;
		if (n > best)
			best = n;
	}
	if (best >= KEY_PART_MIN || (best == whole && whole >= KEY_MIN))
		return best;
	return 0;
}

/* Writes nothing longer than what it replaces. */
static char *
hide(char *out, size_t len)
{
	return mempcpy(out, HIDDEN, strnlen(HIDDEN, len));
}

static void
hide_key(char *text, const char *key)
{
	char	*out = text;

	while (*text != '\0') {
		const size_t	 n = key_len_at(text, key);

		if (n > 0)
			out = hide(out, n);
		else
			*out++ = *text;
		text += MAX(n, 1);
	}
	*out = '\0';
}

/* Copies a URL or a path without its user, query and long segments. */
static char *
put_url(char *out, const char *at, const char *end)
{
	bool	 is_host = false;

	while (at < end && *at != '?') {
		size_t		 n = strcspn(at, "/?" SPACES);
		const char	*user_end = memrchr(at, '@', n);
		const bool	 is_scheme = n > 0 &&
				    strncmp(at + n - 1, "://", 3) == 0;

		if (is_host && user_end != NULL) {
			n -= (size_t)(user_end + 1 - at);
			at = user_end + 1;
		}
		if (n > WORD_MAX && !is_host && !is_scheme)
			out = hide(out, n);
		else
			out = (char *)memmove(out, at, n) + n;
		for (at += n; at < end && *at == '/'; at++)
			*out++ = '/';
		is_host = is_scheme;
	}
	return out;
}

/* Also joins the lines, and replaces control characters. */
static void
hide_urls(char *text)
{
	char	*out = text;

	for (char *at = text; *at != '\0'; at++)
		if (iscntrl((unsigned char)*at))
			*at = ' ';
	for (const char *at = text + strspn(text, " "); *at != '\0'; ) {
		const size_t	 n = strcspn(at, " ");
		const char	*next = at + n + strspn(at + n, " ");
		const char	*query = memchr(at, '?', n);

		if (memmem(at, n, "://", 3) != NULL || *at == '/' ||
		    (query != NULL && memchr(at, '=', n) != NULL))
			out = put_url(out, at, at + n);
		else
			out = (char *)memmove(out, at, n) + n;
		at = next;
		if (*at != '\0')
			*out++ = ' ';
	}
	*out = '\0';
}

const char *
failure_describe(const struct http_call *c, const char *why, const char *key,
    char ret[FAILURE_MAX])
{
	/* After a write error we have ended the transfer ourselves. */
	const bool	 is_answered = c != NULL && (c->code == CURLE_OK ||
			    (c->code == CURLE_WRITE_ERROR && why == NULL &&
			    c->status != 0 && failure_is_page(c)));
	char		 draft[DRAFT_MAX];
	size_t		 at = 0, len;

	if (c == NULL || (c->code == CURLE_WRITE_ERROR && why != NULL))
		(void)snprintf(draft, sizeof(draft), "%s", why);
	else if (!is_answered)
		(void)snprintf(draft, sizeof(draft), "%s", http_error(c));
	else
		draft_response(c, why, draft, sizeof(draft));
	hide_key(draft, key);
	hide_urls(draft);
	len = strlen(draft);
	text_clean(draft, len);
	if (is_answered)
		at = (size_t)snprintf(ret, FAILURE_MAX, "http %d%s", c->status,
		    text_if(len > 0, ": "));
	(void)snprintf(ret + at, FAILURE_MAX - at, "%.*s",
	    (int)text_clip(draft, len, FAILURE_MAX - at - 1), draft);
	return ret;
}

/* Ordinary words have only letters, and a capital only at their start. */
static bool
is_plain_word(const char *word, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (isdigit((unsigned char)word[i]) || word[i] == '_' ||
		    (i > 0 && isupper((unsigned char)word[i])))
			return false;
	return len <= WORD_MAX;
}

uint64_t
failure_hash(const char *text)
{
	const char	*start = text;
	uint64_t	 hash = 0;

	while (*text != '\0') {
		const size_t	 n = strcspn(text, " ");
		const bool	 is_status = text == start + 5 &&
				    strncmp(start, "http ", 5) == 0;

		if (is_status || is_plain_word(text, n))
			for (size_t i = 0; i < n; i++)
				hash = hash * 1099511628211u +
				    (unsigned char)text[i];
		text += n + strspn(text + n, " ");
	}
	return hash;
}

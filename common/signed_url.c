/*
 * signed_url.c - removes the signatures from the URLs in a request.
 *
 * Only the parameters that a signer adds are removed.  Those that choose the
 * content stay, such as S3's versionId, Google's generation and Azure's
 * snapshot.  Identities are made from the result, so a scheme must not change.
 */
#include "common/scope.h"
#include "common/signed_url.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#include "common/err.h"
#include "common/jtext.h"
#include "common/text.h"

enum { URL_MAX = 16 << 10 };

/* Anything else ends the query of a link within a text. */
#define QUERY_LETTERS \
	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789" \
	"-._~%&=+/:;,*@"

/* sql/functions/base/signed_url.sql has the same list. */
static const struct scheme {
	const char	*path;		/* a part that it must have */
	const char	*needs[2];	/* the parameters that identify it */
	const char	*signing;	/* between blanks, in lower case */
} schemes[] = {
	{ "", { "x-amz-signature", "x-amz-signature" }, " x-amz-algorithm "
	    "x-amz-credential x-amz-date x-amz-expires x-amz-signedheaders "
	    "x-amz-signature x-amz-security-token x-amz-content-sha256 " },
	{ "", { "awsaccesskeyid", "signature" }, " awsaccesskeyid expires "
	    "signature x-amz-security-token " },
	{ "", { "x-goog-signature", "x-goog-signature" }, " x-goog-algorithm "
	    "x-goog-credential x-goog-date x-goog-expires x-goog-signedheaders "
	    "x-goog-signature " },
	{ "", { "googleaccessid", "signature" }, " googleaccessid expires "
	    "signature " },
	{ "", { "sv", "sig" }, " sv ss srt sr sp st se sip spr si sig sdd ses "
	    "skoid sktid skt ske sks skv saoid suoid scid skdutid sduoid " },
	/* The token of a transformed image also has the transformation. */
	{ "/storage/v1/object/sign/", { "token", "token" }, " token " },
	{ "", { "key-pair-id", "signature" }, " key-pair-id expires policy "
	    "signature hash-algorithm " },
	{ "", { "ossaccesskeyid", "signature" }, " ossaccesskeyid expires "
	    "signature security-token " },
	{ "", { "x-oss-signature", "x-oss-signature" },
	    " x-oss-signature-version x-oss-credential x-oss-date "
	    "x-oss-expires x-oss-additional-headers x-oss-signature "
	    "x-oss-security-token " },
	{ "", { "q-ak", "q-signature" }, " q-sign-algorithm q-ak q-sign-time "
	    "q-key-time q-header-list q-url-param-list q-signature "
	    "x-cos-security-token " }
};

/* How many schemes levels 1 and 2 of signed_url.sql have. */
enum { FIRST_SCHEMES = 6, ALL_SCHEMES = countof(schemes) };

/* Advances from a '?' or '&' to the next parameter; false at the end. */
static bool
next_parameter(const char **at, size_t *ret_name_len, size_t *ret_len)
{
	if (**at != '?' && **at != '&')
		return false;
	++*at;
	*ret_name_len = strcspn(*at, "=&#");
	*ret_len = strcspn(*at, "&#");
	return true;
}

static bool
has_parameter(const char *query, const char *name)
{
	size_t	 name_len, len;

	for (; next_parameter(&query, &name_len, &len); query += len)
		if (name_len == strlen(name) &&
		    strncasecmp(query, name, name_len) == 0)
			return true;
	return false;
}

static bool
is_signing(const struct scheme *s, const char *name, size_t len)
{
	for (const char *at = s->signing; at[1] != '\0';
	    at = strchr(at + 1, ' '))
		if (strncasecmp(at + 1, name, len) == 0 && at[1 + len] == ' ' &&
		    memchr(name, ' ', len) == NULL)
			return true;
	return false;
}

static const struct scheme *
find_scheme(const char *url, const char *query, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (has_parameter(query, schemes[i].needs[0]) &&
		    has_parameter(query, schemes[i].needs[1]) &&
		    memmem(url, (size_t)(query - url), schemes[i].path,
		    strlen(schemes[i].path)) != NULL)
			return &schemes[i];
	return NULL;
}

/* Other stores, such as ByteDance's, use this word too. */
bool
signed_url_is_signed(const char *url)
{
	const char	*query = url + strcspn(url, "?#");

	return find_scheme(url, query, ALL_SCHEMES) != NULL ||
	    (*query == '?' && strcasestr(query, "signature=") != NULL);
}

/* Punctuation and the words after a comma are no part of the last parameter. */
static const char *
find_link_end(const char *query)
{
	const char	*end = query + 1 + strspn(query + 1, QUERY_LETTERS);
	const char	*last = memrchr(query, '&', (size_t)(end - query));
	const char	*comma;

	if (last == NULL)
		last = query;
	comma = memchr(last, ',', (size_t)(end - last));
	if (comma != NULL)
		end = comma;
	while (strchr(".:;*", end[-1]) != NULL)
		end--;
	return end;
}

/* Which of the words that follow a signing parameter's value stay. */
enum words { WORDS_NONE, WORDS_AFTER_SPACE, WORDS_ALL };

/* A prompt may begin with a link.  The parameter follows a '?' or '&'. */
static int
put_words(const char *parameter, size_t len, enum words words, struct buf *out)
{
	size_t link_len = len;

	if (words == WORDS_AFTER_SPACE)
		link_len = strcspn(parameter, "&# \t\r\n");
	else if (words == WORDS_ALL)
		link_len = (size_t)(find_link_end(parameter - 1) - parameter);
	if (link_len >= len)
		return 0;
	return buf_put(out, parameter + link_len, len - link_len);
}

/* Leaves out empty if the URL is not signed. */
static int
put_unsigned(const char *url, size_t count, enum words words, struct buf *out)
{
	const char		*at = url + strcspn(url, "?#");
	const struct scheme	*s = find_scheme(url, at, count);
	size_t			 name_len, len;
	char			 separator = '?';
	int			 rc;

	if (s == NULL)
		return 0;
	rc = buf_put(out, url, (size_t)(at - url));
	for (; rc == 0 && next_parameter(&at, &name_len, &len); at += len) {
		if (!is_signing(s, at, name_len)) {
			rc = buf_printf(out, "%c%.*s", separator, (int)len, at);
			separator = '&';
		} else
			rc = put_words(at, len, words, out);
	}
	return rc != 0 ? rc : buf_puts(out, at);
}

/* Considers only the first count schemes. */
static int
strip(const char *json, size_t count, enum words words, struct buf *out)
{
	const char *at = json, *done = json;
	SCOPED_BUF struct buf url = { .max = URL_MAX };
	SCOPED_BUF struct buf bare = { .max = URL_MAX };
	struct jtext string;
	int rc = 0;

	while (rc == 0 && jtext_next_string(&at, &string)) {
		if (string.len >= URL_MAX || (!jtext_starts(string,
		    "https://") && !jtext_starts(string, "http://")))
			continue;
		buf_reset(&url);
		buf_reset(&bare);
		if ((rc = jtext_put_text(string, &url)) != 0 ||
		    (rc = put_unsigned(buf_text(&url), count, words,
		    &bare)) != 0 || buf_left(&bare) == 0)
			continue;
		if ((rc = buf_put(out, done, (size_t)(string.at - done))) == 0)
			rc = text_put_json(out, buf_text(&bare),
			    buf_left(&bare));
		done = at;
	}
	if (rc == 0 && done != json)
		rc = buf_puts(out, done);
	return rc != 0 ? PO_ENOMEM : done != json;
}

int
signed_url_strip(const char *json, struct buf *out)
{
	return strip(json, ALL_SCHEMES, WORDS_ALL, out);
}

/*
 * Runs and batches store one identity without signatures.  If a request has a
 * link of the first schemes, releases before 0.14 have stored that identity
 * with its other links intact, and it must still match.
 */
int
signed_url_strip_0_15(const char *json, struct buf *out)
{
	const int rc = strip(json, FIRST_SCHEMES, WORDS_AFTER_SPACE, out);

	if (rc != 0)
		return rc;
	return strip(json, ALL_SCHEMES, WORDS_AFTER_SPACE, out);
}

int
signed_url_strip_0_13(const char *json, struct buf *out)
{
	return strip(json, FIRST_SCHEMES, WORDS_NONE, out);
}

/* The '?' of the first link from *at on, which becomes its start; or NULL. */
static const char *
find_link(const char **at)
{
	while ((*at = strstr(*at, "http")) != NULL) {
		const char	*link = *at;

		if (strncmp(link, "https://", 8) != 0 &&
		    strncmp(link, "http://", 7) != 0) {
			*at += strlen("http");
			continue;
		}
		*at += strcspn(link, "?# \t\r\n");
		if (**at == '?') {
			const char	*query = *at;

			*at = link;
			return query;
		}
	}
	return NULL;
}

/* Leaves out empty if the text has no signed link. */
static int
put_text_unsigned(const char *text, struct buf *out)
{
	const char *link = text, *done = text, *query, *end;
	SCOPED_BUF struct buf url = { .max = URL_MAX };
	SCOPED_BUF struct buf bare = { .max = URL_MAX };
	int rc = 0;

	for (; rc == 0 && (query = find_link(&link)) != NULL; link = end) {
		end = find_link_end(query);
		if (end - link >= URL_MAX - 1)
			continue;
		buf_reset(&url);
		buf_reset(&bare);
		rc = buf_put(&url, link, (size_t)(end - link));
		if (rc == 0)
			rc = put_unsigned(buf_text(&url), ALL_SCHEMES,
			    WORDS_NONE, &bare);
		if (rc != 0 || buf_left(&bare) == 0)
			continue;
		rc = buf_put(out, done, (size_t)(link - done));
		if (rc == 0)
			rc = buf_puts(out, buf_text(&bare));
		done = end;
	}
	if (rc == 0 && done != text)
		rc = buf_puts(out, done);
	return rc;
}

int
signed_url_strip_within(const char *json, struct buf *out)
{
	const char *at = json, *done = json;
	SCOPED_BUF struct buf text = { .max = strlen(json) + 1 };
	SCOPED_BUF struct buf bare = { .max = text.max };
	struct jtext string;
	int rc = 0;

	while (rc == 0 && jtext_next_string(&at, &string)) {
		if (memchr(string.at, '?', string.len) == NULL)
			continue;
		buf_reset(&text);
		buf_reset(&bare);
		rc = jtext_put_text(string, &text);
		/* A NUL would hide the rest of the text. */
		if (rc == 0 && strlen(buf_text(&text)) == buf_left(&text))
			rc = put_text_unsigned(buf_text(&text), &bare);
		if (rc != 0 || buf_left(&bare) == 0)
			continue;
		rc = buf_put(out, done, (size_t)(string.at - done));
		if (rc == 0)
			rc = text_put_json(out, buf_text(&bare),
			    buf_left(&bare));
		done = at;
	}
	if (rc == 0 && done != json)
		rc = buf_puts(out, done);
	return rc != 0 ? PO_ENOMEM : done != json;
}

/*
 * quota.c - reads rate limit headers.
 *
 * Vendors name them alike, with "remaining", "limit" and "reset" in one place:
 *
 *	x-ratelimit-remaining-requests		OpenAI, Azure, Groq
 *	anthropic-ratelimit-input-tokens-remaining
 *	x-ratelimit-remaining-tokens-minute	Mistral, without a reset
 */
#include "provider/quota.h"

#include <sys/param.h>

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/num.h"
#include "provider/parts.h"
#include "common/units.h"

#define EPOCH_MS_MIN	INT64_C(1000000000000)

enum {
	COUNT_MAX = 1000000000,
	LIMIT_UNKNOWN = 100,
	RESET_MAX_MS = 120000,	/* a daily quota is not spread over the day */
	TOKEN_BYTES = 4
};

/* The value of the header that has word in the place of "remaining". */
static const char *
sibling(const struct answer *a, const char *header, const char *word)
{
	const char	*at = strcasestr(header, "remaining");
	const char	*rest = at + strlen("remaining");
	char		 name[128];
	const int	 len = snprintf(name, sizeof(name), "%.*s%s%.*s:",
			    (int)(at - header), header, word,
			    (int)strcspn(rest, ":"), rest);

	for (const char **h = a->headers; *h != NULL; h++)
		if ((size_t)len < sizeof(name) &&
		    strncasecmp(*h, name, (size_t)len) == 0)
			return *h + len + strspn(*h + len, " \t");
	return NULL;
}

static bool
read_count(const char *text, int64_t *ret)
{
	return text != NULL && num_parse_i64(text, 0, COUNT_MAX, ret) == 0;
}

/* A duration, seconds, or a time; negative if it is none of them. */
static int64_t
reset_ms(const char *text, int64_t now)
{
	char	 seconds[32];
	int64_t	 n;

	/* OpenRouter's is a time in milliseconds. */
	if (num_parse_i64(text, EPOCH_MS_MIN, INT64_MAX, &n) == 0)
		return n > now * 1000 ? n - now * 1000 : 1000;
	/* Cerebras's seconds have more decimals than a duration may. */
	(void)snprintf(seconds, sizeof(seconds), "%.12ss", text);
	if (units_duration_ms(text, &n) == 0 ||
	    (units_duration_ms(seconds, &n) == 0 && n <= RESET_MAX_MS))
		return n;
	if (time_parse(text, &n) != 0 || n > now + RESET_MAX_MS / 1000)
		return -1;
	return MAX(n - now, 1) * 1000;
}

static int64_t
usage(const struct answer *a, const char *member)
{
	const char	*at, *end = a->body + a->body_len;
	int64_t		 n = 0;

	if (a->body_len == 0 ||
	    (at = memmem(a->body, a->body_len, member, strlen(member))) == NULL)
		return 0;
	for (at += strlen(member); at < end && n < COUNT_MAX &&
	    (*at == ' ' || (*at >= '0' && *at <= '9')); at++)
		if (*at != ' ')
			n = n * 10 + *at - '0';
	return n;
}

/* What this request took of the limit with that name. */
static int64_t
weight(const struct answer *a, const char *name, size_t request_len)
{
	int64_t	 n;

	if (strcasestr(name, "token") == NULL)
		return 1;
	if (strcasestr(name, "output") != NULL)
		return 1 + usage(a, "\"output_tokens\":");
	if ((n = usage(a, "\"total_tokens\":")) == 0) {
		n = usage(a, "\"input_tokens\":");
		if (strcasestr(name, "input") == NULL)
			n += usage(a, "\"output_tokens\":");
	}
	if (n > 0)
		return n;
	return 1 + (int64_t)request_len / TOKEN_BYTES;
}

static bool
read_one(const struct answer *a, const char *header, size_t request_len,
    int64_t now, struct quota *q)
{
	char		 name[96];
	const char	*reset;
	int64_t		 each;

	(void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(header, ":"),
	    header);
	if (strcasestr(name, "ratelimit") == NULL ||
	    strcasestr(name, "remaining") == NULL ||
	    !read_count(sibling(a, name, "remaining"), &q->left))
		return false;
	if ((reset = sibling(a, name, "reset")) != NULL ||
	    (reset = sibling(a, name, "renewalperiod")) != NULL)
		q->reset_ms = reset_ms(reset, now);
	else if (strcasestr(name, "day") != NULL ||
	    strcasestr(name, "month") != NULL)
		return false;
	else if (strcasestr(name, "minute") != NULL)
		q->reset_ms = 60000;
	else if (strcasestr(name, "-10-second") != NULL)
		q->reset_ms = 10000;
	else
		q->reset_ms = 1000;
	each = weight(a, name, request_len);
	if (!read_count(sibling(a, name, "limit"), &q->limit))
		q->limit = LIMIT_UNKNOWN * each;
	q->left /= each;
	q->limit /= each;
	return q->limit > 0 && q->reset_ms >= 0 && q->reset_ms <= RESET_MAX_MS;
}

bool
quota_read(const struct answer *a, size_t request_len, int64_t now,
    struct quota *ret)
{
	struct quota	 q;
	bool		 is_found = false;

	for (const char **h = a->headers; *h != NULL; h++)
		if (read_one(a, *h, request_len, now, &q) && (!is_found ||
		    (double)q.left / (double)q.limit <
		    (double)ret->left / (double)ret->limit)) {
			*ret = q;
			is_found = true;
		}
	return is_found;
}

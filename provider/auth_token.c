/*
 * auth_token.c - recognizes requests for tokens, and their responses.
 */
#include "provider/auth_token.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "common/mem.h"
#include "common/scope.h"
#include "provider/json.h"

#define PATHS		"*/@(*([!/])token?(s)|oauth?(2)|auth|authenticate|" \
			"authorize|@(log|sign)?(-|_)in)?(/|.*([!/]))"
#define BASE64URL	"ABCDEFGHIJKLMNOPQRSTUVWXYZ" \
			"abcdefghijklmnopqrstuvwxyz0123456789-_="

/* These match a member's name in lower case, without "_" and "-". */
#define TOKENS		"@(@(access|refresh|id|auth|bearer|jwt)token|jwt)"
#define LIFETIMES	"@(*expir*|ttl|validuntil|tokentype)"
#define SUBJECTS	"@(scope?(s)|audience|resource|region|user?(name)|" \
			"email|@(client|app|user|account|tenant|org)id)"
#define REMARKS		"@(issuedat|createdat|notbefore|sessionstate|ok|" \
			"success)"

enum { NAME_LEN = 64, VALUE_LEN = 16 };

/* What the members of a body have shown. */
struct signs {
	bool	 has_grant;
	bool	 has_secret;
	bool	 has_token;
	bool	 has_plain_token;	/* "token" may also be a job's id */
	bool	 has_lifetime;
	bool	 has_other;
};

static bool
matches(const char *pattern, const char *text)
{
	return fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool
auth_token_is_path(const char *path)
{
	return matches(PATHS, path);
}

/* The text may be quoted, and is followed by a NUL somewhere. */
static bool
is_jwt(const char *text, size_t len)
{
	const char	*at = text + strspn(text, "\" \t\r\n");
	int		 dots = 0;

	if (strncmp(at, "eyJ", 3) != 0)
		return false;
	for (; *(at += strspn(at, BASE64URL)) == '.'; at++)
		dots++;
	return (dots == 2 || dots == 4) &&
	    at + strspn(at, "\" \t\r\n") >= text + len;
}

/* A form's field has no value here. */
static void
note_member(struct signs *s, const char *name, size_t len, struct jtext value)
{
	const bool	 is_text = jtext_type(value) == JTEXT_STRING &&
			    !jtext_is_empty(value);
	char		 word[NAME_LEN] = "", text[VALUE_LEN] = "";

	for (size_t i = 0, n = 0; i < len && n < sizeof(word) - 1; i++)
		if (isalnum((unsigned char)name[i]))
			word[n++] = name[i];
	json_copy(value, text, sizeof(text));
	if (matches("granttype", word))
		s->has_grant = true;
	else if (matches("clientsecret", word))
		s->has_secret = true;
	else if (matches(TOKENS, word))
		s->has_token |= is_text;
	else if (matches("token", word) && is_text) {
		s->has_plain_token = true;
		s->has_token |= is_jwt(value.at, value.len);
	} else if (matches(LIFETIMES, word))
		s->has_lifetime = true;
	else if (!matches(SUBJECTS, word) && !matches(REMARKS, word) &&
	    !(matches("status", word) && matches("@(ok|success)", text)))
		s->has_other = true;
}

/* False if the body is not JSON. */
static bool
note_json(struct signs *s, const char *body, size_t len)
{
	SCOPED_BUF struct buf clean = { .max = 6 * len + 64 };
	struct jtext_iter it;
	struct jtext name, value;

	if (jtext_clean(body, len, &clean) != 0)
		return false;
	jtext_iter_init(&it, jtext_of(&clean));
	while (it.is_object && jtext_iter_next(&it, &name, &value))
		note_member(s, name.at, name.len, value);
	return true;
}

/* Markup may quote a form, but is none. */
static void
note_form(struct signs *s, const char *body, size_t len)
{
	SCOPED_TEXT char *copy = mem_strndup(body, len);
	char *rest = copy;

	if (copy == NULL || strpbrk(copy, "<\"") != NULL)
		return;
	for (const char *field; (field = strsep(&rest, "&")) != NULL;)
		note_member(s, field, strcspn(field, "="), (struct jtext){});
}

/* Some APIs take the client's secret with each paid call. */
bool
auth_token_is_request(const char *body, size_t len)
{
	struct signs	 s = { 0 };

	if (len > 0 && len <= AUTH_TOKEN_BODY_MAX && !note_json(&s, body, len))
		note_form(&s, body, len);
	return s.has_grant || (s.has_secret && !s.has_other);
}

bool
auth_token_is_response(const char *body, size_t len)
{
	struct signs	 s = { 0 };

	if (len == 0 || len > AUTH_TOKEN_BODY_MAX)
		return false;
	(void)note_json(&s, body, len);
	return is_jwt(body, len) || (!s.has_other && (s.has_token ||
	    (s.has_plain_token && s.has_lifetime)));
}

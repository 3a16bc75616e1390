/*
 * answer.c - an answer made ready for selectors: its clean body, its headers,
 * the provider's own words, and how long it asks to wait.
 *
 * Owns nothing: the clean body lives in the caller's buffer.
 */
#include <ctype.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "provider/json.h"
#include "provider/key_mask.h"
#include "provider/parts.h"
#include "common/text.h"

/*
 * A raw control byte becomes six, a bad byte three: the clean text of a body
 * full of them may not fit, and is then not looked at.
 */
#define CLEAN_MAX	(16u << 20)

#define REFUSAL_MAX	(64u << 10)
#define FIELD_MAX	200

#define RETRY_MAX_MS	3600000		/* no provider stops a kind for more */

static int	clip_text(char **text);
static int64_t	seconds_parse(const char *s, int64_t unit);
static int	two_digits(const char *s, int64_t min, int64_t max,
		    int64_t *ret);
static int	date_parse(const char *s, int64_t *ret);

/* view_open() gives 0 also for a body that cannot be read: body.at is NULL. */
int
view_open(struct view *view, const struct answer *answer, struct buf *clean)
{
	int rc = 0;

	*view = (struct view){ .answer = answer };
	buf_init(clean, CLEAN_MAX);
	if (answer->body == NULL || answer->body_len == 0 || answer->is_cut)
		return 0;
	rc = jtext_clean(answer->body, answer->body_len, clean);
	if (rc == 0)
		view->body = jtext_of(clean);
	view->is_too_deep = rc == PO_ERANGE;
	return rc == PO_EINVAL || rc == PO_ERANGE ? 0 : rc;
}

const char *
view_fault(const struct view *view)
{
	return view->is_too_deep ? "json_too_deep" : "not_json";
}

/* Where FastAPI, Zod, OpenAI and Google name the field that is invalid. */
static struct jtext
invalid_field(struct jtext body)
{
	static const char *const places[] = { "detail/0/loc", "issues/0/path",
	    "error/param", "error/details/0/fieldViolations/0/field" };
	struct jtext v = { 0 };

	for (size_t i = 0; i < sizeof(places) / sizeof(*places) &&
	    jtext_is_empty(v); i++)
		v = json_at(body, places[i]);
	return v;
}

/* ["body", "voice", "id"] becomes voice.id. */
static int
put_field(struct jtext field, struct buf *out)
{
	struct jtext_iter it;
	struct jtext v;
	int rc = 0;

	if (jtext_type(field) == JTEXT_STRING)
		return jtext_put_text(field, out);
	if (jtext_type(field) != JTEXT_ARRAY)
		return 0;
	jtext_iter_init(&it, field);
	while (rc == 0 && jtext_iter_next(&it, NULL, &v))
		if ((buf_left(out) > 0 || !jtext_is(v, "body")) &&
		    (rc = buf_puts(out, buf_left(out) > 0 ? "." : "")) == 0)
			rc = jtext_put_text(v, out);
	return rc;
}

/* Whether the text has the field's name as a word of its own. */
static bool
names_field(const char *text, const char *field)
{
	const size_t len = strlen(field);

	for (const char *at = text; (at = strstr(at, field)) != NULL; at++)
		if ((at == text || !isalnum((unsigned char)at[-1])) &&
		    !isalnum((unsigned char)at[len]))
			return true;
	return false;
}

/* Many messages, such as "Field required", do not say which field it is. */
static int
finish_error(const struct view *view, char **text)
{
	struct buf field;
	char *named = NULL;

	buf_init(&field, FIELD_MAX);
	if (put_field(invalid_field(view->body), &field) == 0 &&
	    buf_left(&field) > 0 && !names_field(*text, buf_text(&field)) &&
	    (named = mem_printf("%s: %s", buf_text(&field), *text)) != NULL) {
		mem_free(*text);
		*text = named;
	}
	buf_done(&field);
	if (view->task != NULL)
		key_mask_text(*text, view->task->key);
	return clip_text(text);
}

/*
 * view_error() is what the file's selectors find, else where most providers
 * put their words, else the beginning of a body that is no JSON.
 */
int
view_error(const struct selectors *list, const struct view *view, char **ret)
{
	static const char *const usual[] = {
		"error", "detail", "message", "title", "error_type"
	};
	struct jtext v = { 0 }, inner = { 0 };
	const struct answer *a = view->answer;
	size_t i = 0;
	int rc = selectors_text(list, view, ret);

	if (rc == 0)
		return finish_error(view, ret);
	if (rc != PO_ENOENT)
		return rc;
	for (i = 0; i < sizeof(usual) / sizeof(usual[0]) &&
	    jtext_is_empty(v); i++)
		v = jtext_child(view->body, usual[i]);
	inner = jtext_type(v) == JTEXT_ARRAY ? json_at(v, "0/msg") :
	    jtext_child(v, "message");
	if (!jtext_is_empty(inner))
		v = inner;
	if (!jtext_is_empty(v)) {
		rc = jtext_dup_text(v, ret);
	} else if (view->body.at == NULL && a != NULL && a->body_len > 0) {
		*ret = mem_strndup(a->body, text_clip(a->body, a->body_len,
		    200));
		rc = *ret != NULL ? 0 : PO_ENOMEM;
	} else
		return 0;
	return rc < 0 ? rc : finish_error(view, ret);
}

char *
answer_message(const struct answer *answer)
{
	const struct selectors none = { 0 };
	struct view view;
	struct buf clean;
	char *text = NULL;

	if (view_open(&view, answer, &clean) == 0)
		(void)view_error(&none, &view, &text);
	buf_done(&clean);
	return text;
}

int
view_refusal(const struct provider *p, const struct view *view, char **ret)
{
	const struct answer *a = view->answer;
	struct rule rule = {};
	struct buf b;
	int rc = predicates_any(&p->submit_rules.no_model, view,
	    "submit.no_model_if", &rule);

	if (rc != 0)
		return rc;
	buf_init(&b, REFUSAL_MAX);
	rc = buf_printf(&b, "{\"http_status\":%d,%s\"error\":", a->status,
	    rule.key != NULL ? "\"cause\":\"model\"," : "");
	if (rc == 0 && view->body.at != NULL &&
	    view->body.len < REFUSAL_MAX / 2)
		rc = buf_put(&b, view->body.at, view->body.len);
	else if (rc == 0)
		rc = text_put_json(&b, a->body != NULL ? a->body : "",
		    text_clip(a->body, a->body_len, PROVIDER_TEXT_MAX));
	if (rc == 0)
		rc = buf_putc(&b, '}');
	if (rc == 0 && (*ret = buf_steal(&b, NULL)) == NULL)
		rc = PO_ENOMEM;
	if (rc == 0 && view->task != NULL)
		key_mask_text(*ret, view->task->key);
	buf_done(&b);
	return rc;
}

int64_t
view_retry_after(const struct selectors *list, const struct view *view)
{
	const char *header = NULL;
	char *text = NULL;
	int64_t ms = -1;

	/* OpenAI and Azure send these beside a rounded Retry-After. */
	if ((header = answer_header(view->answer, "retry-after-ms")) != NULL ||
	    (header = answer_header(view->answer,
	    "x-ms-retry-after-ms")) != NULL)
		ms = seconds_parse(header, 1);
	if (ms < 0 && selectors_text(list, view, &text) == 0)
		ms = retry_after_ms(text, view->answer);
	mem_free(text);
	if (ms < 0 && (header = answer_header(view->answer,
	    "retry-after")) != NULL)
		ms = retry_after_ms(header, view->answer);
	return ms;
}

const char *
answer_header(const struct answer *a, const char *name)
{
	size_t len = strlen(name), i = 0;
	const char *value = NULL;

	for (i = 0; a->headers != NULL && a->headers[i] != NULL; i++)
		if (strncasecmp(a->headers[i], name, len) == 0 &&
		    a->headers[i][len] == ':') {
			value = a->headers[i] + len + 1;
			return value + strspn(value, " \t");
		}
	return NULL;
}

int64_t
retry_after_ms(const char *text, const struct answer *answer)
{
	const char *date = NULL;
	int64_t ms = seconds_parse(text, 1000), at = 0, now = 0;

	if (ms >= 0)
		return ms;
	if (date_parse(text, &at) < 0)
		return -1;
	/* The server's own clock is preferred: ours may differ. */
	if (answer == NULL || (date = answer_header(answer, "date")) == NULL ||
	    date_parse(date, &now) < 0)
		now = time(NULL);
	ms = at > now ? (at - now) * 1000 : 0;
	return ms > RETRY_MAX_MS ? RETRY_MAX_MS : ms;
}

static int
clip_text(char **text)
{
	size_t len = strlen(*text);

	text_clean(*text, len);
	(*text)[text_clip(*text, len, PROVIDER_TEXT_MAX)] = '\0';
	return 0;
}

/*
 * digits[.digits][s], of any length: an absurd figure is a long wait and not
 * none at all.  -1: something else.  unit is in milliseconds.
 */
static int64_t
seconds_parse(const char *s, int64_t unit)
{
	int64_t ms = 0;

	if (*s < '0' || *s > '9')
		return -1;
	for (; *s >= '0' && *s <= '9'; s++)
		if ((ms = ms * 10 + (*s - '0') * unit) > RETRY_MAX_MS)
			ms = RETRY_MAX_MS;
	if (*s == '.' && s[1] >= '0' && s[1] <= '9')
		for (s++; *s >= '0' && *s <= '9'; s++)
			ms += (*s - '0') * (unit /= 10);
	s += *s == 's';
	if (s[strspn(s, " \t")] != '\0')
		return -1;
	return ms > RETRY_MAX_MS ? RETRY_MAX_MS : ms;
}

static int
two_digits(const char *s, int64_t min, int64_t max, int64_t *ret)
{
	char text[3] = { s[0], s[1], '\0' };
	uint64_t value = 0;

	if (num_parse_u64(text, (uint64_t)max, &value) < 0 ||
	    (int64_t)value < min)
		return -1;
	*ret = (int64_t)value;
	return 0;
}

/* Days since 1970 of a date of our calendar. */
static int64_t
days_of(int64_t year, int64_t mon, int64_t day)
{
	/* the year begins in March, so that a leap day is its last day */
	year -= mon <= 2;
	mon = (mon + 9) % 12;
	return year * 365 + year / 4 - year / 100 + year / 400 +
	    (153 * mon + 2) / 5 + day - 1 - 719468;
}

int
day_parse(const char *s, int64_t *ret)
{
	int64_t century = 0, year = 0, mon = 0, day = 0;

	if (strlen(s) < 10 || s[4] != '-' || s[7] != '-' ||
	    two_digits(s, 19, 99, &century) < 0 ||
	    two_digits(s + 2, 0, 99, &year) < 0 ||
	    two_digits(s + 5, 1, 12, &mon) < 0 ||
	    two_digits(s + 8, 1, 31, &day) < 0)
		return PO_EINVAL;
	*ret = days_of(century * 100 + year, mon, day);
	return 0;
}

/* "2027-01-31T12:00:00.25+01:00"; without an offset it is UTC. */
int
time_parse(const char *s, int64_t *ret)
{
	int64_t day = 0, hour = 0, min = 0, sec = 0, off_hour = 0, off_min = 0;
	size_t len = strspn(s, "0123456789");

	if (len > 0 && (s[len] == '\0' || s[len] == '.')) {
		for (*ret = 0; len > 0 && *ret < INT32_MAX; len--)
			*ret = *ret * 10 + *s++ - '0';
		return len == 0 ? 0 : PO_EINVAL;
	}
	if (day_parse(s, &day) < 0 || strlen(s) < 19 || s[13] != ':' ||
	    (s[10] != 'T' && s[10] != ' ') || s[16] != ':' ||
	    two_digits(s + 11, 0, 23, &hour) < 0 ||
	    two_digits(s + 14, 0, 59, &min) < 0 ||
	    two_digits(s + 17, 0, 60, &sec) < 0)
		return PO_EINVAL;
	s += 19;
	if (*s == '.')
		s += 1 + strspn(s + 1, "0123456789");
	if ((*s == '+' || *s == '-') && (strlen(s) != 6 || s[3] != ':' ||
	    two_digits(s + 1, 0, 23, &off_hour) < 0 ||
	    two_digits(s + 4, 0, 59, &off_min) < 0))
		return PO_EINVAL;
	off_min = (off_hour * 60 + off_min) * (*s == '-' ? -1 : 1);
	if (*s != '\0' && *s != '+' && *s != '-' && strcmp(s, "Z") != 0)
		return PO_EINVAL;
	*ret = ((day * 24 + hour) * 60 + min - off_min) * 60 + sec;
	return 0;
}

/* Seconds since 1970 of an HTTP date in any form of RFC 9110, 5.6.7. */
static int
date_parse(const char *s, int64_t *ret)
{
	static const char *const forms[] = { "%a, %d %b %Y %T GMT ",
	    "%a, %d-%b-%y %T GMT ", "%a %b %d %T %Y " };
	size_t i = 0;

	for (i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		struct tm tm = { 0 };
		const char *end = strptime(s, forms[i], &tm);

		if (end != NULL && *end == '\0' && (*ret = timegm(&tm)) >= 0)
			return 0;
	}
	return -1;
}

/*
 * jtext.c - checks JSON text, makes it safe, and looks into it; see jtext.h.
 *
 * Owns nothing.  Checking is one pass without recursion: the nesting is a
 * small array, so that a body of a million brackets costs nothing.  All that
 * looks into a text relies on that: the text has no blanks, strings end,
 * brackets match.
 */
#include <string.h>

#include "common/err.h"
#include "common/jtext.h"
#include "common/num.h"
#include "common/text.h"

/* PostgreSQL's numeric ends at 131072 digits; nothing real comes near this. */
#define NUMBER_LEN_MAX	300
#define NUMBER_EXP_MAX	300

#define CHECK_DEPTH	128
#define INDEX_MAX	100000000u
#define REPLACEMENT	"\xef\xbf\xbd"		/* U+FFFD */

enum need { NEED_VALUE, NEED_KEY, NEED_NEXT };

struct cleaner {
	const char	*at;
	const char	*end;
	struct buf	*out;
	char		 open[CHECK_DEPTH];
	size_t		 depth;
	size_t		 max_depth;
	bool		 is_strict;	/* nothing is repaired */
	const char	*why, *next;	/* of a failure, which is at at */
};

/* The bytes that a string means, one after another: no memory is needed. */
struct spelled {
	const char	*at;
	const char	*end;
	char		 own[4];	/* of an escape */
	size_t		 len;
	size_t		 used;
};

static void	skip_blanks(struct cleaner *c);
static bool	next_is(const struct cleaner *c, char want);
static int	fail(struct cleaner *c, const char *why);
static int	fail_token(struct cleaner *c, const char *why);
static int	clean(const char *s, size_t len, size_t max_depth,
		    struct buf *out);
static int	clean_text(struct cleaner *c);
static int	clean_value(struct cleaner *c, enum need *need);
static int	clean_key(struct cleaner *c);
static int	clean_next(struct cleaner *c, enum need *need);
static size_t	char_len(const struct cleaner *c);
static int	clean_string(struct cleaner *c);
static int	clean_escape(struct cleaner *c);
static long	hex4(const char *s, const char *end);
static int	clean_unicode(struct cleaner *c);
static size_t	count_digits(const char *s, const char *end);
static int	clean_number(struct cleaner *c);
static int	clean_word(struct cleaner *c);
static struct spelled	spell(struct jtext string);
static int	next_byte(struct spelled *s);
static bool	is_same_string(struct jtext a, struct jtext b);
static bool	is_alike(struct jtext a, struct jtext b);
static struct jtext	member(struct jtext object, struct jtext key);
static const char	*skip_string(const char *at, const char *end);
static const char	*skip_value(const char *at, const char *end);
static size_t	write_utf8(unsigned long code, char b[4]);
static size_t	read_escape(const char **at, char ret[4]);

int
jtext_clean(const char *s, size_t len, struct buf *out)
{
	return clean(s, len, JTEXT_DEPTH, out);
}

int
jtext_clean_saved(const char *s, size_t len, struct buf *out)
{
	return clean(s, len, JTEXT_DEPTH + JTEXT_DEPTH_OWN, out);
}

int
jtext_check(const char *s, size_t len, enum jtext_type *ret_type,
    struct jtext_fault *ret_fault)
{
	struct buf out;
	struct cleaner c = { .at = s, .end = s + len, .out = &out,
	    .max_depth = CHECK_DEPTH, .is_strict = true };
	int rc = 0;

	buf_init(&out, 2 * len + 1);	/* huge numbers get quotes */
	if ((rc = clean_text(&c)) == 0)
		*ret_type = jtext_type(jtext_of(&out));
	else
		*ret_fault = (struct jtext_fault){ (size_t)(c.at - s), c.why,
		    c.next };
	buf_done(&out);
	return rc;
}

struct jtext
jtext_of(const struct buf *clean)
{
	return (struct jtext){ .at = buf_text(clean), .len = buf_left(clean) };
}

enum jtext_type
jtext_type(struct jtext v)
{
	if (v.at == NULL || v.len == 0)
		return JTEXT_ABSENT;
	switch (*v.at) {
	case '{':
		return JTEXT_OBJECT;
	case '[':
		return JTEXT_ARRAY;
	case '"':
		return JTEXT_STRING;
	case 'n':
		return JTEXT_NULL;
	case 't':
	case 'f':
		return JTEXT_BOOL;
	default:
		return JTEXT_NUMBER;
	}
}

bool
jtext_is_empty(struct jtext v)
{
	switch (jtext_type(v)) {
	case JTEXT_ABSENT:
	case JTEXT_NULL:
		return true;
	case JTEXT_STRING:
	case JTEXT_ARRAY:
	case JTEXT_OBJECT:
		return v.len == 2;
	default:
		return false;
	}
}

void
jtext_iter_init(struct jtext_iter *it, struct jtext v)
{
	enum jtext_type type = jtext_type(v);

	*it = (struct jtext_iter){ .is_object = type == JTEXT_OBJECT };
	if (type != JTEXT_OBJECT && type != JTEXT_ARRAY)
		return;
	it->at = v.at + 1;
	it->end = v.at + v.len - 1;
}

bool
jtext_iter_next(struct jtext_iter *it, struct jtext *ret_key,
    struct jtext *ret)
{
	const char *start = it->at;

	if (ret_key != NULL)
		*ret_key = (struct jtext){ 0 };
	if (it->at == NULL || it->at >= it->end)
		return false;
	if (it->is_object) {
		it->at = skip_string(it->at, it->end);
		if (ret_key != NULL)
			*ret_key = (struct jtext){ .at = start,
			    .len = (size_t)(it->at - start) };
		start = ++it->at;		/* the colon */
	}
	it->at = skip_value(it->at, it->end);
	*ret = (struct jtext){ .at = start, .len = (size_t)(it->at - start) };
	it->at++;				/* the comma, or past the end */
	return true;
}

struct jtext
jtext_value_at(const char *at, const char *end)
{
	return (struct jtext){ at, (size_t)(skip_value(at, end) - at) };
}

struct jtext
jtext_child(struct jtext v, const char *name)
{
	struct jtext_iter it;
	struct jtext key = { 0 }, at = { 0 }, found = { 0 };
	uint64_t index = 0, i = 0;

	jtext_iter_init(&it, v);
	if (!it.is_object && (num_parse_u64(name, INDEX_MAX, &index) < 0 ||
	    (name[0] == '0' && name[1] != '\0')))
		return found;
	while (jtext_iter_next(&it, &key, &at)) {
		if (it.is_object) {
			if (jtext_is(key, name))
				found = at;
		} else if (i++ == index)
			return at;
	}
	return found;
}

bool
jtext_is(struct jtext v, const char *text)
{
	struct spelled s;
	int byte = 0;

	if (jtext_type(v) != JTEXT_STRING)
		return false;
	if (memchr(v.at, '\\', v.len) == NULL)
		return strlen(text) == v.len - 2 &&
		    memcmp(v.at + 1, text, v.len - 2) == 0;
	s = spell(v);
	while ((byte = next_byte(&s)) != -1 && *text != '\0' &&
	    byte == (unsigned char)*text)
		text++;
	return byte == -1 && *text == '\0';
}

bool
jtext_starts(struct jtext v, const char *prefix)
{
	struct spelled s;

	if (jtext_type(v) != JTEXT_STRING)
		return false;
	s = spell(v);
	while (*prefix != '\0' && next_byte(&s) == (unsigned char)*prefix)
		prefix++;
	return *prefix == '\0';
}

bool
jtext_has(struct jtext object, struct jtext key)
{
	return member(object, key).at != NULL;
}

bool
jtext_covers(struct jtext all, struct jtext part)
{
	return jtext_covers_except(all, part, NULL);
}

/* The nesting is a small array here, too: a value of the part, and its like. */
bool
jtext_covers_except(struct jtext all, struct jtext part,
    bool (*is_exempt)(struct jtext, struct jtext))
{
	struct {
		struct jtext_iter	 part, all;
		struct jtext		 object;
	} open[JTEXT_DEPTH + JTEXT_DEPTH_OWN], *o = NULL;
	struct jtext key = { 0 };
	size_t depth = 0;

	for (;;) {
		if (is_exempt != NULL && is_exempt(all, part))
			all = part;
		if (!is_alike(all, part) ||
		    depth == sizeof(open) / sizeof(open[0]))
			return false;
		o = &open[depth++];
		o->object = all;
		jtext_iter_init(&o->part, part);
		jtext_iter_init(&o->all, all);
		while (!jtext_iter_next(&o->part, &key, &part)) {
			if (!o->part.is_object &&
			    jtext_iter_next(&o->all, NULL, &all))
				return false;
			if (--depth == 0)
				return true;
			o--;
		}
		if (o->part.is_object)
			all = member(o->object, key);
		else if (!jtext_iter_next(&o->all, NULL, &all))
			return false;
	}
}

bool
jtext_next_string(const char **at, struct jtext *ret)
{
	const char *s = strchr(*at, '"'), *end = NULL;

	if (s == NULL)
		return false;
	for (end = strchr(s + 1, '"'); jtext_is_escaped(end);)
		end = strchr(end + 1, '"');
	*at = end + 1;
	*ret = (struct jtext){ .at = s, .len = (size_t)(*at - s) };
	return true;
}

int
jtext_put_text(struct jtext v, struct buf *out)
{
	const char *at = NULL, *end = NULL, *stop = NULL;
	char own[4];
	int rc = 0;

	if (jtext_type(v) != JTEXT_STRING)
		return buf_put(out, v.at, v.len);
	at = v.at + 1;
	end = v.at + v.len - 1;
	while (rc == 0 && at < end) {
		stop = memchr(at, '\\', (size_t)(end - at));
		if (stop == NULL)
			stop = end;
		rc = buf_put(out, at, (size_t)(stop - at));
		at = stop;
		if (rc == 0 && at < end)
			rc = buf_put(out, own, read_escape(&at, own));
	}
	return rc;
}

int
jtext_dup_text(struct jtext v, char **ret)
{
	struct buf b;
	int rc = 0;

	buf_init(&b, v.len);
	if ((rc = jtext_put_text(v, &b)) == 0 &&
	    (*ret = buf_steal(&b, NULL)) == NULL)
		rc = PO_ENOMEM;
	buf_done(&b);
	return rc;
}

static void
skip_blanks(struct cleaner *c)
{
	while (c->at < c->end && (*c->at == ' ' || *c->at == '\t' ||
	    *c->at == '\n' || *c->at == '\r'))
		c->at++;
}

static bool
next_is(const struct cleaner *c, char want)
{
	return c->at < c->end && *c->at == want;
}

static int
fail(struct cleaner *c, const char *why)
{
	c->why = c->at == c->end ? "unexpected end of data" : why;
	return PO_EINVAL;
}

/* Recognizes the strings and numbers of other languages. */
static int
fail_token(struct cleaner *c, const char *why)
{
	const size_t left = (size_t)(c->end - c->at);

	if (next_is(c, '\''))
		why = "strings need double quotes";
	else if ((left >= 3 && memcmp(c->at, "NaN", 3) == 0) ||
	    (left >= 8 && memcmp(c->at, "Infinity", 8) == 0))
		why = "NaN and Infinity are not JSON numbers";
	return fail(c, why);
}

static int
clean(const char *s, size_t len, size_t max_depth, struct buf *out)
{
	struct cleaner c = {
		.at = s, .end = s + len, .out = out, .max_depth = max_depth
	};

	if (len >= 3 && memcmp(s, "\xef\xbb\xbf", 3) == 0)
		c.at += 3;			/* a byte order mark */
	return clean_text(&c);
}

static int
clean_text(struct cleaner *c)
{
	enum need need = NEED_VALUE;
	int rc = 0;

	for (;;) {
		skip_blanks(c);
		if (need == NEED_NEXT && c->depth == 0)
			return c->at == c->end ? 0 :
			    fail(c, "more text after the value");
		if (c->at == c->end)
			return fail(c, NULL);
		if (need == NEED_VALUE)
			rc = clean_value(c, &need);
		else if (need == NEED_KEY) {
			rc = clean_key(c);
			need = NEED_VALUE;
		} else
			rc = clean_next(c, &need);
		if (rc < 0)
			return rc;
	}
}

static int
clean_value(struct cleaner *c, enum need *need)
{
	char open = *c->at;
	char close = open == '{' ? '}' : ']';
	int rc = 0;

	*need = NEED_NEXT;
	if (open == '"')
		return clean_string(c);
	if (open == '-' || (open >= '0' && open <= '9'))
		return clean_number(c);
	if (open != '{' && open != '[')
		return clean_word(c);
	c->at++;
	if ((rc = buf_putc(c->out, open)) < 0)
		return rc;
	skip_blanks(c);
	if (next_is(c, close)) {
		c->at++;
		return buf_putc(c->out, close);
	}
	if (c->depth == c->max_depth) {
		c->why = "it is nested too deeply";
		return PO_ERANGE;
	}
	c->open[c->depth++] = open;
	*need = open == '{' ? NEED_KEY : NEED_VALUE;
	return 0;
}

static int
clean_key(struct cleaner *c)
{
	int rc = 0;

	if (*c->at != '"')
		return fail_token(c, "expected a name in double quotes");
	if ((rc = clean_string(c)) < 0)
		return rc;
	skip_blanks(c);
	if (!next_is(c, ':'))
		return fail(c, "expected a colon");
	c->at++;
	return buf_putc(c->out, ':');
}

static int
clean_next(struct cleaner *c, enum need *need)
{
	char open = c->open[c->depth - 1];
	char found = *c->at++;

	if (found == ',') {
		*need = open == '{' ? NEED_KEY : NEED_VALUE;
		return buf_putc(c->out, ',');
	}
	if (found != (open == '{' ? '}' : ']')) {
		c->at--;
		return fail(c, open == '{' ? "expected a comma or }" :
		    "expected a comma or ]");
	}
	c->depth--;
	return buf_putc(c->out, found);
}

/* char_len() is the length of the one character at at; 0: it is none. */
static size_t
char_len(const struct cleaner *c)
{
	size_t left = (size_t)(c->end - c->at), n = 0;

	for (n = 2; n <= 4 && n <= left; n++)
		if (text_valid_len(c->at, n) == n)
			return n;
	return 0;
}

/*
 * Raw control characters are no JSON, but an answer that is paid for is read
 * all the same: they become escapes.
 */
static int
clean_string(struct cleaner *c)
{
	size_t good = 0;
	unsigned char byte = 0;
	int rc = 0;

	c->at++;
	if ((rc = buf_putc(c->out, '"')) < 0)
		return rc;
	while (rc == 0 && c->at < c->end) {
		for (good = 0; c->at + good < c->end; good++) {
			byte = (unsigned char)c->at[good];
			if (byte < 0x20 || byte >= 0x80 || byte == '"' ||
			    byte == '\\')
				break;
		}
		if ((rc = buf_put(c->out, c->at, good)) < 0)
			return rc;
		c->at += good;
		if (c->at == c->end)
			break;
		byte = (unsigned char)*c->at;
		if (byte == '"') {
			c->at++;
			return buf_putc(c->out, '"');
		}
		if (byte == '\\') {
			rc = clean_escape(c);
		} else if (byte < 0x20 && c->is_strict) {
			c->next = "write it as an escape: \\n, \\t, \\u001b";
			return fail(c, "a control character in a string");
		} else if (byte == 0) {
			rc = buf_puts(c->out, REPLACEMENT);
			c->at++;
		} else if (byte < 0x20) {
			rc = buf_printf(c->out, "\\u%04x", byte);
			c->at++;
		} else {
			if ((good = char_len(c)) == 0 && c->is_strict)
				return fail(c, "invalid UTF-8");
			rc = good > 0 ? buf_put(c->out, c->at, good) :
			    buf_puts(c->out, REPLACEMENT);
			c->at += good > 0 ? good : 1;
		}
	}
	return rc < 0 ? rc : fail(c, NULL);
}

static int
clean_escape(struct cleaner *c)
{
	if (c->end - c->at < 2)
		return fail(c, "an invalid escape");
	if (c->at[1] == 'u')
		return clean_unicode(c);
	if (strchr("\"\\/bfnrt", c->at[1]) == NULL || c->at[1] == '\0')
		return fail(c, "an invalid escape");
	c->at += 2;
	return buf_put(c->out, c->at - 2, 2);
}

/* hex4() reads "\uXXXX" at s; -1: it is none. */
static long
hex4(const char *s, const char *end)
{
	static const char digits[] = "0123456789abcdef";
	const char *digit = NULL;
	long value = 0;
	int i = 0;

	if (end - s < 6 || s[0] != '\\' || s[1] != 'u')
		return -1;
	for (i = 2; i < 6; i++) {
		if (s[i] == '\0' || (digit = strchr(digits,
		    s[i] >= 'A' && s[i] <= 'F' ? s[i] + 32 : s[i])) == NULL)
			return -1;
		value = value * 16 + (digit - digits);
	}
	return value;
}

static int
clean_unicode(struct cleaner *c)
{
	long code = hex4(c->at, c->end);
	long low = 0;
	size_t len = 6;

	if (code < 0)
		return fail(c, "\\u without four hexadecimal digits");
	if (code >= 0xd800 && code <= 0xdbff) {
		low = hex4(c->at + 6, c->end);
		if (low >= 0xdc00 && low <= 0xdfff)
			len = 12;
	}
	if (code != 0 && (len == 12 || code < 0xd800 || code > 0xdfff)) {
		c->at += len;
		return buf_put(c->out, c->at - len, len);
	}
	if (c->is_strict) {
		c->why = code == 0 ? "\\u0000, which PostgreSQL cannot store "
		    "in text" : "an unpaired surrogate";
		c->next = "leave it out; pass binary data as base64, or as the "
		    "address of a file";
		return PO_ERANGE;
	}
	c->at += len;
	return buf_puts(c->out, REPLACEMENT);
}

static size_t
count_digits(const char *s, const char *end)
{
	const char *at = s;

	while (at < end && *at >= '0' && *at <= '9')
		at++;
	return (size_t)(at - s);
}

static int
clean_number(struct cleaner *c)
{
	const char *start = c->at;
	const char *at = start + (*start == '-');
	size_t digits = count_digits(at, c->end);
	size_t exp = 0, i = 0;
	bool is_huge = false;
	int rc = 0;

	if (digits == 0 || (digits > 1 && *at == '0'))
		return fail(c, "an invalid number");
	at += digits;
	if (at < c->end && *at == '.') {
		if ((digits = count_digits(++at, c->end)) == 0)
			return fail(c, "an invalid number");
		at += digits;
	}
	if (at < c->end && (*at == 'e' || *at == 'E')) {
		at++;
		if (at < c->end && (*at == '+' || *at == '-'))
			at++;
		if ((digits = count_digits(at, c->end)) == 0)
			return fail(c, "an invalid number");
		for (i = 0; i < digits && exp <= NUMBER_EXP_MAX; i++)
			exp = exp * 10 + (size_t)(at[i] - '0');
		is_huge = exp > NUMBER_EXP_MAX;
		at += digits;
	}
	c->at = at;
	if (at - start > NUMBER_LEN_MAX)
		is_huge = true;
	if (is_huge && (rc = buf_putc(c->out, '"')) < 0)
		return rc;
	if ((rc = buf_put(c->out, start, (size_t)(at - start))) < 0)
		return rc;
	return is_huge ? buf_putc(c->out, '"') : 0;
}

static int
clean_word(struct cleaner *c)
{
	static const char *const words[] = { "true", "false", "null" };
	size_t i = 0, len = 0;

	for (i = 0; i < 3; i++) {
		len = strlen(words[i]);
		if ((size_t)(c->end - c->at) >= len &&
		    memcmp(c->at, words[i], len) == 0) {
			c->at += len;
			return buf_put(c->out, words[i], len);
		}
	}
	return fail_token(c, "expected a value");
}

static struct spelled
spell(struct jtext string)
{
	return (struct spelled){ .at = string.at + 1,
	    .end = string.at + string.len - 1 };
}

/* -1: that was all */
static int
next_byte(struct spelled *s)
{
	if (s->used == s->len && s->at < s->end) {
		if (*s->at != '\\')
			return (unsigned char)*s->at++;
		s->len = read_escape(&s->at, s->own);
		s->used = 0;
	}
	return s->used < s->len ? (unsigned char)s->own[s->used++] : -1;
}

static bool
is_same_string(struct jtext a, struct jtext b)
{
	struct spelled x = spell(a), y = spell(b);
	int byte = 0;

	while ((byte = next_byte(&x)) == next_byte(&y))
		if (byte == -1)
			return true;
	return false;
}

/* Whether two values are the same; two lists, or two objects, always are. */
static bool
is_alike(struct jtext a, struct jtext b)
{
	enum jtext_type type = jtext_type(a);
	char x[64] = "", y[64] = "", diff[128] = "";

	if (type != jtext_type(b))
		return false;
	if (type == JTEXT_STRING)
		return is_same_string(a, b);
	if (type == JTEXT_OBJECT || type == JTEXT_ARRAY ||
	    (a.len == b.len && memcmp(a.at, b.at, a.len) == 0))
		return true;
	if (type != JTEXT_NUMBER || a.len >= sizeof(x) ||
	    b.len + 1 >= sizeof(y))
		return false;
	memcpy(x, a.at, a.len);
	y[0] = '-';
	memcpy(y + 1, b.at, b.len);
	return num_decimal_add(x, y[1] == '-' ? y + 2 : y, diff,
	    sizeof(diff)) == 0 && diff[strspn(diff, "-0.")] == '\0';
}

/* The last one counts, as in jsonb. */
static struct jtext
member(struct jtext object, struct jtext key)
{
	struct jtext_iter it;
	struct jtext own = { 0 }, at = { 0 }, found = { 0 };

	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &own, &at))
		if (own.at != NULL && is_same_string(own, key))
			found = at;
	return found;
}

bool
jtext_is_escaped(const char *quote)
{
	const char *at = quote;

	while (at[-1] == '\\')
		at--;
	return (quote - at) % 2 == 1;
}

static const char *
skip_string(const char *at, const char *end)
{
	do
		at = ++at < end ? memchr(at, '"', (size_t)(end - at)) : NULL;
	while (at != NULL && jtext_is_escaped(at));
	return at != NULL ? at + 1 : end;
}

static const char *
skip_value(const char *at, const char *end)
{
	size_t depth = 0;

	while (at < end) {
		if (*at == '"') {
			at = skip_string(at, end);
		} else if (*at == '{' || *at == '[') {
			depth++;
			at++;
			continue;
		} else if (*at == '}' || *at == ']') {
			depth--;
			at++;
		} else if (*at == ',' || *at == ':') {
			at++;
			continue;
		} else {
			at += strcspn(at, ",]}");
		}
		if (depth == 0)
			break;
	}
	return at < end ? at : end;
}

static size_t
write_utf8(unsigned long code, char b[4])
{
	if (code < 0x80) {
		b[0] = (char)code;
		return 1;
	}
	if (code < 0x800) {
		b[0] = (char)(0xc0 | code >> 6);
		b[1] = (char)(0x80 | (code & 0x3f));
		return 2;
	}
	if (code < 0x10000) {
		b[0] = (char)(0xe0 | code >> 12);
		b[1] = (char)(0x80 | (code >> 6 & 0x3f));
		b[2] = (char)(0x80 | (code & 0x3f));
		return 3;
	}
	b[0] = (char)(0xf0 | code >> 18);
	b[1] = (char)(0x80 | (code >> 12 & 0x3f));
	b[2] = (char)(0x80 | (code >> 6 & 0x3f));
	b[3] = (char)(0x80 | (code & 0x3f));
	return 4;
}

/* read_escape() gives its bytes; jtext_clean() has checked it. */
static size_t
read_escape(const char **at, char ret[4])
{
	static const char from[] = "bfnrt", to[] = "\b\f\n\r\t";
	const char *s = *at, *letter = NULL;
	unsigned long code = 0;

	if (s[1] != 'u') {
		*at += 2;
		letter = strchr(from, s[1]);
		ret[0] = letter != NULL ? to[letter - from] : s[1];
		return 1;
	}
	code = (unsigned long)hex4(s, s + 6);
	*at += 6;
	if (code >= 0xd800 && code <= 0xdbff) {
		code = 0x10000 + ((code - 0xd800) << 10) +
		    ((unsigned long)hex4(s + 6, s + 12) - 0xdc00);
		*at += 6;
	}
	return write_utf8(code, ret);
}

/*
 * fill.c - turns a row into JSON: the type of each cell, and templates.
 * payonce-batch(1) has the rules.
 */
#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

#include "frontend/batch/batch.h"
#include "common/choice.h"
#include "common/err.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/command/json_text.h"
#include "frontend/lib/sheet/sheet.h"

enum { SHOWN_DIGITS = 11 };	/* spreadsheets abbreviate longer numbers */

static int
refuse(struct row *r, const struct field *f, const char *why)
{
	(void)snprintf(r->error, sizeof(r->error), "%.80s \"%.60s\": %s",
	    f->name, f->text, why);
	return PO_EINVAL;
}

static int
fold(char c)
{
	return c == ' ' || c == '-' ? '_' : tolower((unsigned char)c);
}

static bool
is_named(const char *name, const char *s, size_t len)
{
	for (; len > 0 && *s == ' '; len--)
		s++;
	while (len > 0 && s[len - 1] == ' ')
		len--;
	for (size_t i = 0; i < len; i++)
		if (fold(name[i]) != fold(s[i]))
			return false;
	return name[len] == '\0';
}

const struct field *
fill_field(const struct row *r, const char *name, size_t len)
{
	for (size_t i = 0; i < r->count; i++)
		if (is_named(r->fields[i].name, name, len))
			return &r->fields[i];
	return NULL;
}

bool
fill_is_listed(const char *list, const char *name)
{
	for (size_t n; list != NULL && *list != '\0';
	    list += n + (list[n] == ',')) {
		n = strcspn(list, ",");
		if (is_named(name, list, n))
			return true;
	}
	return false;
}

bool
fill_is_required(const char *member)
{
	return fill_is_listed("prompt,text,input,content,promptText,"
	    "positivePrompt", member);
}

static int
put_string(struct buf *out, const char *s)
{
	return text_put_json(out, s, strlen(s));
}

static void
note_use(struct row *r, const struct field *f, enum field_use use)
{
	if (f->whole != NULL && f->text[0] != '\0')
		note_use(r, f->whole, FIELD_SENT);
	else if (f->whole == NULL && use > f->use)
		r->fields[f - r->fields].use = use;
}

static bool
has_failed(const char *cell)
{
	return fill_is_listed("#N/A,#REF!,#VALUE!,#NAME?,#DIV/0!,#NUM!", cell);
}

static int
check_calculated(struct row *r, const struct field *f)
{
	if (strcmp(f->text, XLSX_UNCALCULATED) != 0)
		return 0;
	return refuse(r, f, "the formula has no stored value; recalculate the "
	    "workbook in a spreadsheet, and save it");
}

static int
put_file(struct buf *out, const char *path)
{
	buf_puts(out, "{\"$file\":");
	put_string(out, path);
	buf_putc(out, '}');
	return buf_status(out);
}

/* Trailing zeros are dropped, so a cell's format does not change the row. */
static int
put_number_or_text(struct row *r, const struct field *f, struct buf *out)
{
	const char	*s = f->text, *digits = s + (*s == '-');
	const char	*rest = s + strspn(s,
	    "0123456789.,-\u00a0\u202f\u2212");
	char		 number[SHEET_NUMBER_MAX] = "";
	char		 mark = r->delimiter == ';' ? ',' : '.';
	size_t		 len;
	int		 rc;

	if (strchr(s, mark == ',' ? '.' : ',') != NULL)
		mark = '\0';
	rc = sheet_number(s, mark, number);
	if (rc == PO_EINVAL || (digits[0] == '0' &&
	    isdigit((unsigned char)digits[1])))
		return put_string(out, s);
	if (strncmp(rest, "E+", 2) == 0 && strcspn(number, ".") > SHOWN_DIGITS)
		return refuse(r, f, "the spreadsheet has rounded this number; "
		    "format the column as text and enter it again");
	if (*rest != '\0' && fnmatch("[eE][-+]*", rest, 0) != 0)
		return put_string(out, s);
	if (rc != 0)
		return refuse(r, f, "the separator could mark decimals or "
		    "thousands; remove it, append a 0, or use --text");
	len = strlen(number);
	while (memchr(number, '.', len) != NULL &&
	    strchr("0.", number[len - 1]) != NULL)
		len--;
	return buf_put(out, number, len);
}

/* Accounting negatives, full-width digits, and marks for a missing value. */
static bool
is_garbled_number(const char *s)
{
	return fill_is_listed("nan,inf,-inf,n/a", s) || (strlen(s) < 24 &&
	    (fnmatch("[(]+([0-9.,])[)]", s, FNM_EXTMATCH) == 0 ||
	    fnmatch("+([0-9.,])-", s, FNM_EXTMATCH) == 0 ||
	    (*s == '\xef' && s[strspn(s, "０１２３４５６７８９．－")] == '\0')));
}

static bool
names_file(const char *s, const char *member)
{
	if (*s == '@')
		return fnmatch("*.+([[:alnum:]])", s, FNM_EXTMATCH) == 0;
	if (fnmatch("[A-Z]:\\\\*", s, 0) == 0)
		s += 2;		/* a Windows drive is no URL scheme */
	return attach_is_media_path(s) && (strcasestr(member, "url") != NULL ||
	    strcasestr(member, "image") != NULL);
}

static bool
is_users(const struct field *f)
{
	return (f->whole != NULL ? f->whole : f)->author == AUTHOR_USER;
}

/* JSON may spell those letters as escapes. */
static bool
may_have_file(const char *json)
{
	return strstr(json, "$file") != NULL ||
	    fnmatch("*\\\\u00@(24|6[569cC])*", json, FNM_EXTMATCH) == 0;
}

static bool
is_file_cell(const struct batch *b, const struct field *f, const char *member,
    bool is_prose)
{
	if (fill_is_listed(b->sheet.attach_columns, f->name))
		return strstr(f->text, "://") == NULL;
	return !is_prose && is_users(f) && names_file(f->text, member);
}

static int
put_cell(struct batch *b, struct row *r, const struct field *f,
    const char *member, struct buf *out)
{
	const char *s = f->text;
	const bool is_prose = fill_is_required(member) ||
	    (strcasestr(member, "prompt") != NULL &&
	    strcasestr(member, "negative") != NULL) ||
	    fill_is_listed("system,system_prompt,$file", member);

	if (*s == '\0' && (fill_is_required(member) || member[0] == '$'))
		return refuse(r, f, "the cell is empty");
	if (*s == '\0' && f->json.at == NULL)
		return FILL_OMITTED;
	if (check_calculated(r, f) != 0)
		return PO_EINVAL;
	note_use(r, f, FIELD_SENT);
	if (fill_is_listed(b->sheet.text_columns, f->name))
		return put_string(out, s);
	if (has_failed(s))
		return refuse(r, f, "the cell's formula has failed");
	if (is_file_cell(b, f, member, is_prose)) {
		note_use(r, f, FIELD_ATTACHED);
		return put_file(out, s + (*s == '@'));
	}
	if (!is_users(f) && may_have_file(s))
		return put_string(out, s);
	if (f->json.at != NULL)
		return buf_put(out, f->json.at, f->json.len);
	if (is_prose)
		return put_string(out, s);
	if (fill_is_listed("true,false", s))
		return buf_puts(out, bool_text(fold(*s) == 't'));
	if (*s == '{' || *s == '[') {
		if (jtext_clean(s, strlen(s), out) == 0)
			return 0;
		return refuse(r, f, "invalid JSON; use --text if the column is "
		    "text");
	}
	if (is_garbled_number(s))
		return refuse(r, f, "write a plain number, empty the cell, or "
		    "use --text");
	return put_number_or_text(r, f, out);
}

const char *
fill_next_name(const char **at, size_t *ret_len)
{
	const char *open = strstr(*at, "{{");

	if (open == NULL)
		return NULL;

	const char *close = strstr(open, "}}"), *outer;

	if (close == NULL)
		return NULL;
	if (strncmp(open, "{{{{", 4) == 0 &&
	    (outer = strstr(close, "}}}}")) != NULL)
		close = outer + strspn(outer, "}") - 2;
	*ret_len = (size_t)(close - open) - 2;
	*at = close + 2;
	return open + 2;
}

/* Prose may begin with '@' and end in ".pdf", but has spaces. */
static bool
is_attachment(struct batch *b, const struct field *f, bool is_named)
{
	const char	*s = f->text;

	if (*s == '\0' || fill_is_listed(b->sheet.text_columns, f->name))
		return false;
	if (fill_is_listed(b->sheet.attach_columns, f->name))
		return true;
	if (!is_users(f))
		return false;
	if (*s == '@')
		return attach_is_media_path(s) && (strchr(s, ' ') == NULL ||
		    attach_type(&b->request.attachments, s + 1));
	return is_named && names_file(s, f->name);
}

void
fill_mark_attachments(struct batch *b, struct row *r)
{
	for (size_t i = 0; i < r->count; i++)
		if (!fill_is_listed(b->sheet.ignored_columns,
		    r->fields[i].name) &&
		    is_attachment(b, &r->fields[i], false))
			r->fields[i].use = FIELD_ATTACHED;
}

static int
put_text(struct batch *b, struct row *r, const struct field *f, bool is_prompt,
    struct buf *out)
{
	const bool is_attached = is_prompt && is_attachment(b, f, true);

	if (check_calculated(r, f) != 0)
		return PO_EINVAL;
	if (!is_prompt && f->text[0] == '\0' && fill_is_required(f->name))
		return refuse(r, f, "the cell is empty");
	if (is_prompt && has_failed(f->text) &&
	    !fill_is_listed(b->sheet.text_columns, f->name))
		return refuse(r, f, "the cell's formula has failed");
	if (is_attached && f->whole != NULL)
		return refuse(r, f, "a nested value cannot be attached; give "
		    "it a column, or name it in --text");
	note_use(r, f, is_attached ? FIELD_ATTACHED : FIELD_SENT);
	if (is_prompt && f->use == FIELD_ATTACHED)
		return 0;
	return buf_puts(out, f->text);
}

static int
fill_text(struct batch *b, struct row *r, const char *s, bool is_prompt,
    struct buf *out)
{
	const char *name, *done = s;

	for (size_t len; (name = fill_next_name(&s, &len)) != NULL; done = s) {
		if (buf_put(out, done, (size_t)(name - 2 - done)) != 0)
			return PO_ENOMEM;
		if (placeholder_is_literal(name, len)) {
			if (buf_put(out, name, len) != 0)
				return PO_ENOMEM;
			continue;
		}

		SCOPED(placeholder_done) struct placeholder p = {};
		int rc;

		if ((rc = placeholder_init(&p, r, name, len)) != 0)
			return rc;
		if ((rc = put_text(b, r, p.field, is_prompt, out)) != 0)
			return rc;
	}
	return buf_puts(out, done);
}

int
fill_prompt(struct batch *b, struct row *r, const char *text,
    struct buf *out)
{
	return fill_text(b, r, text, true, out);
}

static int
fill_string(struct batch *b, struct row *r, const char *whole,
    const char *member, struct buf *out)
{
	const char *rest = whole;
	size_t len;
	int rc;

	if (fill_next_name(&rest, &len) != NULL && *rest == '\0' &&
	    len + 4 == strlen(whole) &&
	    !placeholder_is_literal(whole + 2, len)) {
		SCOPED(placeholder_done) struct placeholder p = {};

		if ((rc = placeholder_init(&p, r, whole + 2, len)) != 0)
			return rc;
		return put_cell(b, r, p.field, member, out);
	}

	SCOPED_BUF struct buf text = { .max = INPUT_BYTES_MAX };

	if ((rc = fill_text(b, r, whole, false, &text)) != 0)
		return rc;
	return put_string(out, buf_text(&text));
}

int
fill_prefix(struct buf *out, const char *name)
{
	if (strchr("{[", buf_text(out)[buf_left(out) - 1]) == NULL &&
	    buf_putc(out, ',') != 0)
		return PO_ENOMEM;
	if (name == NULL)
		return 0;
	if (put_string(out, name) != 0)
		return PO_ENOMEM;
	return buf_putc(out, ':');
}

static int
fill_value(struct batch *b, struct row *r, struct jtext v,
    const char *member, struct buf *out)
{
	struct jtext_iter it;
	struct jtext key, value;

	if (jtext_type(v) == JTEXT_STRING) {
		SCOPED_TEXT char *text = json_text_dup(v);

		return fill_string(b, r, text, member, out);
	}
	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY)
		return buf_put(out, v.at, v.len);
	if (buf_putc(out, v.at[0]) != 0)
		return PO_ENOMEM;
	jtext_iter_init(&it, v);
	while (jtext_iter_next(&it, &key, &value)) {
		const size_t before = buf_left(out);
		SCOPED_TEXT char *name = NULL;

		if (it.is_object)
			name = json_text_dup(key);
		if (fill_prefix(out, name) != 0)
			return PO_ENOMEM;

		const int rc = fill_value(b, r, value, text_or(name, member),
		    out);

		if (rc < 0)
			return rc;
		if (rc == FILL_OMITTED)
			buf_truncate(out, before);
	}
	return buf_putc(out, v.at[v.len - 1]);
}

int
fill_template(struct batch *b, struct row *r, struct jtext template,
    struct buf *out)
{
	return fill_value(b, r, template, "", out);
}

static int
put_column(struct batch *b, struct row *r, const struct field *f,
    struct buf *out)
{
	char member[256];

	if (strlcpy(member, f->name, sizeof(member)) >= sizeof(member))
		return refuse(r, f, "the column's name is too long");
	if (member[0] == '\0' && f->text[0] != '\0')
		return refuse(r, f, "the column has no header");
	/* "Negative Prompt" is negative_prompt; promptText stays. */
	if (f->json.at == NULL && (isupper((unsigned char)member[0]) ||
	    strchr(member, ' ') != NULL))
		for (char *p = member; *p != '\0'; p++)
			*p = (char)fold(*p);
	if (fill_prefix(out, member) != 0)
		return PO_ENOMEM;
	return put_cell(b, r, f, member, out);
}

static int
fill_from_template(struct batch *b, struct row *r, struct buf *out)
{
	const int	 rc = fill_template(b, r,
			    jtext_of(&b->request.template), out);

	if (rc != 0)
		return rc;
	for (size_t i = 0; i < r->count; i++)
		if (r->fields[i].use != FIELD_UNUSED &&
		    r->fields[i].text[0] != '\0')
			return settings_complete_steps(b, out);
	(void)strlcpy(r->error, "every cell that the template uses is empty",
	    sizeof(r->error));
	return PO_EINVAL;
}

int
fill_row(struct batch *b, struct row *r, struct buf *out)
{
	(void)strlcpy(r->error, "the input exceeds 16 MB", sizeof(r->error));
	if (buf_left(&b->request.template) > 0)
		return fill_from_template(b, r, out);
	if (buf_putc(out, '{') != 0)
		return PO_ENOMEM;
	for (const struct field *f = r->fields; f < r->fields + r->count; f++) {
		if (f == r->name ||
		    fill_is_listed(b->sheet.ignored_columns, f->name))
			continue;

		const size_t before = buf_left(out);
		const int rc = put_column(b, r, f, out);

		if (rc < 0)
			return rc;
		if (rc == FILL_OMITTED)
			buf_truncate(out, before);
	}
	if (buf_left(out) == 1) {
		(void)strlcpy(r->error, "the row has no input",
		    sizeof(r->error));
		return PO_EINVAL;
	}
	return buf_putc(out, '}');
}

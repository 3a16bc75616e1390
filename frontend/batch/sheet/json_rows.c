/*
 * json_rows.c - reads the rows of a file in JSON Lines.
 */
#include <errno.h>
#include <string.h>

#include "common/choice.h"
#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/reader.h"
#include "frontend/lib/command/input.h"
#include "frontend/lib/command/json_text.h"

int
json_rows_split(struct row *row, struct jtext object)
{
	struct jtext_iter it;
	struct jtext key, value;

	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &value)) {
		struct field *f = &row->fields[row->count++];

		*f = (struct field){ .json = value };
		if (row->count == ROW_FIELDS_MAX)
			return PO_ERANGE;
		f->name = json_text_dup(key);
		if (jtext_type(value) == JTEXT_NULL)
			f->text = mem_strdup("");
		else
			f->text = json_text_dup(value);
	}
	return 0;
}

void
json_rows_clear(struct row *row)
{
	for (; row->count > 0; row->count--) {
		mem_free(row->fields[row->count - 1].name);
		mem_free(row->fields[row->count - 1].text);
	}
}

static void
take_object(struct reader *r, struct jtext object)
{
	const bool fits = json_rows_split(&r->row, object) == 0;

	if (fits && r->batch->nrows == 0) {
		reader_require_placeholders(r, r->batch->prompt.text);
		reader_require_placeholders(r, r->batch->prompt.system);
	}
	if (r->lacks_column)
		r->errors = ERRORS_MAX;
	else if (!fits)
		(void)reader_complain(r, "a row has at most 1023 members");
	else if (request_file_unwrap(r, object))
		(void)reader_take_row(r);
	json_rows_clear(&r->row);
}

/* The length of the escape at s, or of the text before the next one. */
static size_t
piece_len(const char *s)
{
	if (*s != '\\')
		return strcspn(s, "\\");
	if (s[1] != 'u')
		return 2;
	/* A surrogate pair is one character. */
	if (strchr("dD", s[2]) != NULL && strchr("89abAB", s[3]) != NULL)
		return 12;
	return 6;
}

/* Writes \uXXXX and \/ as characters, unless JSON requires the escape. */
static int
unescape(const char *s, struct buf *out)
{
	for (size_t len; *s != '\0'; s += len) {
		char string[16];

		len = piece_len(s);
		if (*s != '\\' || strchr("u/", s[1]) == NULL ||
		    strncmp(s, "\\u000", 5) == 0 ||
		    strncmp(s, "\\u001", 5) == 0) {
			buf_put(out, s, len);
			continue;
		}
		if (strncmp(s, "\\u0022", 6) == 0 ||
		    strncasecmp(s, "\\u005c", 6) == 0)
			buf_putc(out, '\\');
		(void)snprintf(string, sizeof(string), "\"%.*s\"", (int)len, s);
		(void)jtext_put_text((struct jtext){ string, len + 2 }, out);
	}
	return buf_status(out);
}

/* A list or an object reaches a prompt as JSON, but its strings are text. */
static void
take_line(struct reader *r, struct buf *clean)
{
	SCOPED_BUF struct buf plain = { .max = INPUT_BYTES_MAX };

	if (unescape(buf_text(clean), &plain) != 0)
		(void)reader_complain(r, "out of memory");
	else
		take_object(r, jtext_of(&plain));
	r->batch->sheet.has_escapes |= buf_left(&plain) != buf_left(clean);
}

void
json_rows_read(struct reader *r, FILE *file)
{
	SCOPED_TEXT char *line = mem_alloc(INPUT_BYTES_MAX);
	SCOPED_BUF struct buf clean = { .max = INPUT_BYTES_MAX };

	while (r->errors < ERRORS_MAX &&
	    fgets(line, INPUT_BYTES_MAX, file) != NULL) {
		r->row.line++;
		if (strlen(line) == INPUT_BYTES_MAX - 1) {
			(void)reader_complain(r, "the row exceeds 16 MB");
			break;
		}

		const char *text = decode_trim(line);
		size_t at;

		if (*text == '\0')
			continue;
		r->source.values = sheet_digest(SHEET_DIGEST, text,
		    strlen(text));
		buf_reset(&clean);
		if (*text == '[' && r->batch->nrows == 0 && r->errors == 0) {
			(void)reader_complain(r, "this is a JSON array; write "
			    "one object on each line, as `jq -c '.[]'` does");
			break;
		}
		if (*text == '{' && jtext_clean(text, strlen(text),
		    &clean) == 0)
			take_line(r, &clean);
		else
			(void)reader_complain(r, "%s",
			    text_or(input_cause(text, &at),
			    "expected one complete JSON object on each line"));
	}
	if (ferror(file))
		(void)reader_complain(r, "%s", strerror(errno));
	(void)fclose(file);
}

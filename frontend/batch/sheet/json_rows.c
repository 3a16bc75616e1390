/*
 * json_rows.c - reads the rows of a file in JSON Lines.
 */
#include <errno.h>
#include <string.h>

#include "common/decode.h"
#include "common/err.h"
#include "common/mem.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/reader.h"
#include "frontend/lib/command/input.h"

int
json_rows_split(struct row *row, struct jtext object)
{
	struct jtext_iter	 it;
	struct jtext		 key, value;
	int			 rc = 0;

	jtext_iter_init(&it, object);
	while (rc == 0 && jtext_iter_next(&it, &key, &value)) {
		struct field	*f = &row->fields[row->count++];

		*f = (struct field){ .json = value };
		if (row->count == ROW_FIELDS_MAX)
			rc = PO_ERANGE;
		else if ((rc = jtext_dup_text(key, &f->name)) == 0)
			rc = jtext_dup_text(jtext_type(value) != JTEXT_NULL ?
			    value : (struct jtext){ "\"\"", 2 }, &f->text);
	}
	return rc;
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
	const int	 rc = json_rows_split(&r->row, object);

	if (rc == 0 && r->batch->nrows == 0) {
		reader_require_placeholders(r, r->batch->prompt.text);
		reader_require_placeholders(r, r->batch->prompt.system);
	}
	if (r->lacks_column)
		r->errors = ERRORS_MAX;
	else if (rc != 0)
		(void)reader_complain(r, "%s", rc == PO_ERANGE ?
		    "a row has at most 1023 members" : "out of memory");
	else if (request_file_unwrap(r, object))
		(void)reader_take_row(r);
	json_rows_clear(&r->row);
}

/* Writes \uXXXX and \/ as characters, unless JSON requires the escape. */
static int
unescape(const char *s, struct buf *out)
{
	char	 string[16];
	size_t	 len;
	int	 rc = 0;

	for (; rc == 0 && *s != '\0'; s += len) {
		len = *s != '\\' ? strcspn(s, "\\") : s[1] != 'u' ? 2 :
		    strchr("dD", s[2]) && strchr("89abAB", s[3]) ? 12 : 6;
		if (*s != '\\' || strchr("u/", s[1]) == NULL ||
		    strncmp(s, "\\u000", 5) == 0 ||
		    strncmp(s, "\\u001", 5) == 0) {
			rc = buf_put(out, s, len);
			continue;
		}
		if (strncmp(s, "\\u0022", 6) == 0 ||
		    strncasecmp(s, "\\u005c", 6) == 0)
			rc = buf_putc(out, '\\');
		(void)snprintf(string, sizeof(string), "\"%.*s\"", (int)len, s);
		if (rc == 0)
			rc = jtext_put_text((struct jtext){ string, len + 2 },
			    out);
	}
	return rc;
}

/* A list or an object reaches a prompt as JSON, but its strings are text. */
static void
take_line(struct reader *r, struct buf *clean)
{
	struct buf	 plain;

	buf_init(&plain, INPUT_BYTES_MAX);
	if (unescape(buf_text(clean), &plain) != 0)
		(void)reader_complain(r, "out of memory");
	else
		take_object(r, jtext_of(&plain));
	r->batch->sheet.has_escapes |= buf_left(&plain) != buf_left(clean);
	buf_done(&plain);
}

void
json_rows_read(struct reader *r, FILE *file)
{
	char		*line = mem_alloc(INPUT_BYTES_MAX);
	struct buf	 clean;

	buf_init(&clean, INPUT_BYTES_MAX);
	while (line != NULL && r->errors < ERRORS_MAX &&
	    fgets(line, INPUT_BYTES_MAX, file) != NULL) {
		const char	*text, *cause;
		size_t		 at;

		r->row.line++;
		if (strlen(line) == INPUT_BYTES_MAX - 1) {
			(void)reader_complain(r, "the row exceeds 16 MB");
			break;
		}
		if (*(text = decode_trim(line)) == '\0')
			continue;
		r->source.values = sheet_digest(SHEET_DIGEST, text,
		    strlen(text));
		buf_reset(&clean);
		if (*text == '[' && r->batch->nrows == 0 && r->errors == 0) {
			(void)reader_complain(r,
			    "this is a JSON array; write one "
			    "object on each line, as `jq -c '.[]'` does");
			break;
		}
		if (*text == '{' && jtext_clean(text, strlen(text),
		    &clean) == 0)
			take_line(r, &clean);
		else
			(void)reader_complain(r, "%s", (cause =
			    input_cause(text,
			    &at)) != NULL ? cause : "expected one complete "
			    "JSON object on each line");
	}
	if (line == NULL || ferror(file))
		(void)reader_complain(r, "%s", strerror(errno));
	buf_done(&clean);
	mem_free(line);
	(void)fclose(file);
}

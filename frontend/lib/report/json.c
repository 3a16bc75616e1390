/*
 * json.c - query results as JSON text on stdout, for programs.
 *
 * Integers and booleans are JSON's, json columns are nested, times are ISO
 * 8601.  Money (numeric) is a string: it must not pass through a double,
 * which is why PostgreSQL's row_to_json() is of no use here.
 */
#include <string.h>

#include "common/jout.h"
#include "frontend/lib/report/report.h"

/* PostgreSQL's fixed type numbers. */
enum {
	TYPE_BOOL = 16, TYPE_INT8 = 20, TYPE_INT2 = 21, TYPE_INT4 = 23,
	TYPE_JSON = 114, TYPE_FLOAT4 = 700, TYPE_FLOAT8 = 701,
	TYPE_TIMESTAMPTZ = 1184, TYPE_JSONB = 3802
};

static void
put_text(const char *s, size_t len)
{
	size_t	 i;

	(void)putchar('"');
	for (i = 0; i < len; i++) {
		if (s[i] == '"' || s[i] == '\\')
			(void)printf("\\%c", s[i]);
		else if ((unsigned char)s[i] < 0x20)
			(void)printf("\\u%04x", (unsigned char)s[i]);
		else
			(void)putchar(s[i]);
	}
	(void)putchar('"');
}

void
json_put_text(const char *s)
{
	if (s == NULL)
		(void)fputs("null", stdout);
	else
		put_text(s, strlen(s));
}

void
json_put_lines(const char *text)
{
	const char	*comma = "";
	size_t		 n;

	(void)putchar('[');
	for (; *text != '\0'; text += n + (text[n] == '\n')) {
		n = strcspn(text, "\n");
		(void)fputs(comma, stdout);
		put_text(text, n);
		comma = ",";
	}
	(void)putchar(']');
}

/* "2026-01-31 12:00:00.5+00" -> "2026-01-31T12:00:00.5+00:00" */
static void
put_time(const char *s)
{
	const char	*blank = strchr(s, ' ');
	size_t		 len = strlen(s);

	if (blank == NULL)		/* infinity */
		json_put_text(s);
	else
		(void)printf("\"%.*sT%s%s\"", (int)(blank - s), s, blank + 1,
		    s[len - 3] == '+' || s[len - 3] == '-' ? ":00" : "");
}

static void
put_field(const PGresult *res, int row, int column)
{
	const char	*s = PQgetvalue(res, row, column);

	if (PQgetisnull(res, row, column)) {
		json_put_text(NULL);
		return;
	}
	switch (PQftype(res, column)) {
	case TYPE_BOOL:
		(void)fputs(s[0] == 't' ? "true" : "false", stdout);
		break;
	case TYPE_FLOAT4:
	case TYPE_FLOAT8:
		if (strpbrk(s, "NI") != NULL) {	/* NaN is no JSON number */
			json_put_text(s);
			break;
		}
		[[fallthrough]];
	case TYPE_INT2:
	case TYPE_INT4:
	case TYPE_INT8:
	case TYPE_JSON:
	case TYPE_JSONB:
		(void)fputs(s, stdout);
		break;
	case TYPE_TIMESTAMPTZ:
		put_time(s);
		break;
	default:
		json_put_text(s);
	}
}

void
json_put_members(const PGresult *res, int row)
{
	int	 i, n = PQfnumber(res, "text_only");

	if (n < 0)
		n = PQnfields(res);
	for (i = 0; i < n; i++) {
		(void)printf("%s\"%s\":", i > 0 ? "," : "", PQfname(res, i));
		put_field(res, row, i);
	}
}

void
json_put_rows(const PGresult *res)
{
	int	 i;

	(void)putchar('[');
	for (i = 0; i < PQntuples(res); i++) {
		(void)fputs(i > 0 ? ",{" : "{", stdout);
		json_put_members(res, i);
		(void)putchar('}');
	}
	(void)putchar(']');
}

void
json_print_object(struct buf *json)
{
	jout_end_object(json);
	if (buf_status(json) == 0)
		(void)puts(buf_text(json));
}

void
json_print_row(const PGresult *res, int row)
{
	(void)putchar('{');
	json_put_members(res, row);
	(void)puts("}");
}

void
json_print_rows(const PGresult *res)
{
	int	 i;

	for (i = 0; i < PQntuples(res); i++)
		json_print_row(res, i);
}

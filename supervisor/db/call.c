/*
 * call.c - one statement with its parameters, the text of SQL arrays among
 * them, and what an error means.
 */
#include "supervisor/db/db.h"

#include <string.h>

#include "common/err.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/text.h"
#include "supervisor/db/conn.h"

struct db_call *
db_call_new(const char *name, const char *sql)
{
	struct db_call *c = mem_alloc(sizeof(*c));

	if (c == NULL)
		return NULL;
	c->name = name;
	c->sql = sql;
	return c;
}

void
db_call_clear(struct db_call *c)
{
	int i = 0;

	for (i = 0; i < c->nparams; i++) {
		mem_free(c->params[i]);
		c->params[i] = NULL;
	}
	c->nparams = 0;
	c->is_frequent = false;
	c->err = 0;
}

void
db_call_free(struct db_call **cp)
{
	if (*cp == NULL)
		return;
	db_call_clear(*cp);
	mem_free(*cp);
	*cp = NULL;
}

/* Takes the text; NULL is an SQL NULL. */
static void
call_put(struct db_call *c, char *text)
{
	if (c->nparams >= DB_PARAMS_MAX)
		panic("statement %s has more than %d parameters", c->name,
		    DB_PARAMS_MAX);
	c->params[c->nparams++] = text;
}

/* Takes the text; NULL here means that there was no memory for it. */
static void
call_add(struct db_call *c, char *text)
{
	if (text == NULL)
		c->err = PO_ENOMEM;
	call_put(c, text);
}

void
db_call_add_text(struct db_call *c, const char *s)
{
	if (c == NULL)
		return;
	if (s != NULL)
		call_add(c, mem_strdup(s));
	else
		call_put(c, NULL);
}

void
db_call_add_i64(struct db_call *c, int64_t v)
{
	if (c != NULL)
		call_add(c, mem_printf("%lld", (long long)v));
}

void
db_call_add_bool(struct db_call *c, bool v)
{
	db_call_add_text(c, v ? "t" : "f");
}

void
db_call_add_buf(struct db_call *c, struct buf *b)
{
	size_t len = 0;

	if (c == NULL)
		return;
	if (buf_status(b) != 0)
		c->err = buf_status(b);
	call_add(c, buf_steal(b, &len));
}

void
db_call_add_array(struct db_call *c, struct array *a)
{
	if (c == NULL)
		return;
	if (a->err == 0)
		a->err = buf_putc(&a->text, '}');
	if (a->err != 0)
		c->err = a->err;
	db_call_add_buf(c, &a->text);
}

/*
 * Only the classes that speak of the values themselves refuse for good.
 * Everything else (deadlock, shutdown, a standby, a missing function, no
 * memory) is the server's state: the same words may go well later, and
 * nobody's task may be parked for it.
 */
enum db_outcome
db_classify(const PGresult *res)
{
	const char *state = NULL;

	switch (PQresultStatus(res)) {
	case PGRES_TUPLES_OK:
	case PGRES_COMMAND_OK:
		return DB_OK;
	default:
		break;
	}
	state = PQresultErrorField(res, PG_DIAG_SQLSTATE);
	if (state == NULL)
		return DB_LATER;
	if (strncmp(state, "22", 2) == 0 || strncmp(state, "23", 2) == 0 ||
	    strncmp(state, "54", 2) == 0 || strncmp(state, "P0", 2) == 0)
		return DB_REFUSED;
	return DB_LATER;
}

/*
 * PostgreSQL array literals, as text.
 *
 * Values only travel as parameters; this is the input syntax of an array
 * type, not SQL.  An element is always quoted, so no word can turn into
 * NULL and no comma into two elements.
 */

void
array_init(struct array *a, size_t max)
{
	buf_init(&a->text, max);
	a->err = buf_putc(&a->text, '{');
}

void
array_done(struct array *a)
{
	buf_done(&a->text);
}

static void
array_put(struct array *a, const char *s, size_t len)
{
	if (a->err == 0)
		a->err = buf_put(&a->text, s, len);
}

static void
array_comma(struct array *a)
{
	if (a->text.len > 1)
		array_put(a, ",", 1);
}

void
array_put_text(struct array *a, const char *s)
{
	size_t n = 0;

	if (s == NULL) {
		array_put_null(a);
		return;
	}
	array_comma(a);
	array_put(a, "\"", 1);
	while (*s != '\0') {
		n = strcspn(s, "\"\\");
		array_put(a, s, n);
		s += n;
		if (*s == '\0')
			break;
		array_put(a, "\\", 1);
		array_put(a, s++, 1);
	}
	array_put(a, "\"", 1);
}

void
array_put_i64(struct array *a, int64_t v)
{
	array_comma(a);
	if (a->err == 0)
		a->err = buf_printf(&a->text, "%lld", (long long)v);
}

void
array_put_null(struct array *a)
{
	array_comma(a);
	array_put(a, "NULL", 4);
}

char *
array_clean(const char *s, size_t len)
{
	char *copy = mem_alloc(len + 1);

	if (copy == NULL)
		return NULL;
	memcpy(copy, s, len);
	text_clean(copy, len);
	return copy;
}

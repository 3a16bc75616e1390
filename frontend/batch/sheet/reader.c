/*
 * reader.c - checks one row, and records it with its key.
 *
 * Rows go to a temporary file in the form that payonce.batch_add() takes.
 * Their cells go to another, for the listings.  Only names and slots stay in
 * memory.
 */
#include <errno.h>
#include <stdarg.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/chained_cells.h"
#include "frontend/batch/sheet/choosers.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/batch/sheet/inputs.h"
#include "frontend/batch/sheet/missing_files.h"
#include "frontend/batch/sheet/reader.h"

enum { COLUMNS_TEXT = 400 };

bool
reader_complain(struct reader *r, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);

	SCOPED_TEXT char *clean = term_clean(text);

	cli_fail(r->batch->cli, NULL, "%s: line %zu: %s", r->batch->path,
	    r->row.line, clean);
	r->errors++;
	return false;
}

/* Makes the row's name safe as a file name, without its extension. */
static bool
name_row(struct reader *r, char name[ROW_NAME_MAX + 1])
{
	struct batch *b = r->batch;
	const bool is_lax = b->sheet.name_column == NULL &&
	    b->prompt.text != NULL;

	key_find_name(b, &r->row, r->body.at != NULL ? r->id_member : "name");
	if (r->row.name == NULL && b->sheet.name_column != NULL)
		return reader_complain(r, "there is no \"%s\"",
		    b->sheet.name_column);
	if (r->row.name == NULL)
		(void)snprintf(name, ROW_NAME_MAX, "%zu", b->nrows +
		    r->chain.count);
	else if (strlen(r->row.name->text) > ROW_NAME_MAX ||
	    r->row.name->text[0] == '\0')
		return reader_complain(r, "the name must have 1 to %d bytes",
		    ROW_NAME_MAX);
	else
		key_put_name(r->row.name->text, name);

	struct seen *s = key_see(b, name, r->row.line);

	r->row.repeats_name = ++s->count > 1;
	if (r->row.repeats_name && is_lax)
		(void)snprintf(name + strlen(name), 20, " (line %zu)",
		    r->row.line);
	if (r->row.repeats_name && !is_lax)
		return reader_complain(r,
		    "the name \"%s\" is already used on line %zu", name,
		    s->line);
	return true;
}

/* The rows of JSON Lines may each bring new columns. */
static void
add_columns(struct batch *b, const struct row *row)
{
	for (size_t i = 0; i < row->count; i++) {
		const char *name = row->fields[i].name;
		size_t n = row->delimiter != '\0' ? i : 0;

		while (n < b->sheet.ncolumns && strcmp(b->sheet.columns[n],
		    name) != 0)
			n++;
		if (n != b->sheet.ncolumns || n >= ROW_FIELDS_MAX)
			continue;
		b->sheet.columns[b->sheet.ncolumns++] = mem_strdup(name);
	}
}

static bool
keep_cells(struct reader *r)
{
	struct batch *b = r->batch;
	struct buf *cell = &b->request.filled;

	/* It doubles at each power of two. */
	if ((b->nrows & (b->nrows - 1)) == 0)
		b->slots = mem_grow(b->slots, 2 * b->nrows, sizeof(*b->slots));
	b->slots[b->nrows - 1] = (struct slot){ .line = (uint32_t)r->row.line,
	    .cells_at = ftello(b->sheet.cells) };
	add_columns(b, &r->row);
	for (size_t n = 0; n < b->sheet.ncolumns; n++) {
		const struct field *f = r->row.fields;
		const struct field *end = f + r->row.count;

		if (r->row.delimiter != '\0')
			f += n;
		while (f < end && strcmp(f->name, b->sheet.columns[n]) != 0)
			f++;
		buf_reset(cell);
		if (f == end)
			buf_puts(cell, "null");
		else if (f->json.at != NULL)
			buf_put(cell, f->json.at, f->json.len);
		else
			jout_string(cell, NULL, f->text);
		if (buf_status(cell) != 0)
			return false;
		(void)fprintf(b->sheet.cells, "%c%s", n == 0 ? '[' : ',',
		    buf_text(cell));
	}
	return fputs("]\n", b->sheet.cells) != EOF;
}

/* The members by which the options for one start reach batch_add(). */
static void
put_orders(struct reader *r, struct slot *s, const char *name)
{
	struct batch *b = r->batch;
	const char *actor = buf_text(&r->actor);

	if (s->is_skipped) {
		(void)fputs("\"skip\":true,", b->rows);
		return;
	}
	s->take = takes_find(b, &r->row, name);
	s->is_redone = check_redo(r->check, &r->row, name);
	b->match.named_rows += s->take != 0 || s->is_redone;
	if (s->take < 0 || (s->take > 0 && s->is_redone)) {
		(void)reader_complain(r,
		    "--take and --redo must name the row \"%s\" only once",
		    name);
		if (s->take < 0)
			r->advice = "leave one take of that row in --take";
		else
			r->advice = "remove that row from --redo, or from "
			    "--take";
	} else if (s->take > 0)
		(void)fprintf(b->rows, "\"take\":%d,\"take_by\":%s,", s->take,
		    actor);
	if (s->is_redone)
		(void)fprintf(b->rows, "\"redo\":%s,", actor);
	else if (b->is_retry)
		(void)fprintf(b->rows, "\"%s\":%s,", b->prompt.text != NULL ?
		    "retry" : "retry_failed", actor);
}

static void
put_input(const struct batch *b, const char *member, const struct buf *input)
{
	struct jtext value = jtext_of(input);

	if (b->request.has_steps)
		value = jtext_child(value, "steps");
	(void)fprintf(b->rows, ",\"%s\":%.*s", member, (int)value.len,
	    value.at);
}

static bool
put_row(struct reader *r, const char *name, const struct buf *sent)
{
	struct batch *b = r->batch;
	const bool is_named = r->row.name != NULL && b->prompt.text == NULL;
	const char *identity = text_if(is_named, name);
	const uint64_t hash = key_hash(b, jtext_of(&r->keyed));
	struct slot *s = &b->slots[b->nrows - 1];

	s->name = key_see(b, name, r->row.line)->key;
	if (!is_named)
		s->number = (uint32_t)++*key_count(b, hash, 0);
	s->named_print = s->print = key_fingerprint(hash, identity);
	if (b->request.attachments.count > 0)
		s->named_print = key_fingerprint(
		    key_hash_named(b, jtext_of(&r->keyed)), identity);
	s->is_numbered = r->row.name == NULL || r->row.repeats_name;
	source_take_row(b, s, r->header, r->source, buf_text(&r->keyed));
	if (b->nrows == 1 && r->body.at == NULL && b->prompt.text == NULL &&
	    buf_left(&b->request.template) == 0)
		prompt_hint_note_row(b, &r->row, buf_text(sent));
	if (match_note_forms(b, s, &r->keyed, &r->trimmed) != 0)
		return reader_complain(r, "out of memory");
	put_orders(r, s, name);
	/* Even a name that has only escapes fits. */
	buf_reset(&r->quoted);
	jout_string(&r->quoted, NULL, name);
	(void)fprintf(b->rows, "\"line\":%zu,\"name\":%s", r->row.line,
	    buf_text(&r->quoted));
	put_input(b, b->request.has_steps ? "steps" : "input", sent);
	if (strcmp(buf_text(sent), buf_text(&r->keyed)) != 0)
		put_input(b, "keyed", &r->keyed);
	if (buf_left(&r->trimmed) > 0)
		put_input(b, "trimmed", &r->trimmed);
	(void)fputs("}\n", b->rows);
	return true;
}

static const char *
list_columns(const struct row *row, char ret[COLUMNS_TEXT])
{
	ret[0] = '\0';
	for (size_t i = 0; i < row->count; i++) {
		(void)strlcat(ret, text_if(i > 0, ", "), COLUMNS_TEXT);
		(void)strlcat(ret, row->fields[i].name, COLUMNS_TEXT);
	}
	return ret;
}

/* If the first row has no attachment either, the prompt is at fault. */
static bool
refuse_constant_prompt(struct reader *r)
{
	struct batch *b = r->batch;
	char columns[COLUMNS_TEXT];

	if (b->nrows > 1 || b->prompt.text == NULL ||
	    strstr(b->prompt.text, "{{") != NULL)
		return false;
	fill_mark_attachments(b, &r->row);
	for (size_t i = 0; i < r->row.count; i++)
		if (r->row.fields[i].use == FIELD_ATTACHED)
			return false;

	SCOPED_TEXT char *clean = term_clean(list_columns(&r->row, columns));

	cli_fail(b->cli, "write a column's name in double braces, or give "
	    "--prompt @FILE to read the prompt from a file", "the prompt has "
	    "no {{column}}, and the first row no attachment, so nothing was "
	    "bought; the columns are %s", clean);
	r->errors = ERRORS_MAX;
	return r->is_explained = true;
}

/* The options are at fault, so one error stands for all rows. */
static bool
refuse_local_path(struct reader *r)
{
	char	 error[sizeof(r->row.error)];

	memcpy(error, r->row.error, sizeof(error));
	if (!inputs_report_paths(r->batch, &r->row, true)) {
		memcpy(r->row.error, error, sizeof(error));
		return false;
	}
	r->errors = ERRORS_MAX;
	return r->is_explained = true;
}

/* --limit counts only the rows that are not skipped as hidden. */
static void
choose_row(struct batch *b, struct slot *s, bool is_hidden)
{
	s->source.is_hidden = is_hidden;
	if (is_hidden && text_is_same(b->sheet.hidden, "skip"))
		s->is_skipped = true;
	else if (b->limit > 0 && b->sheet.nwanted == (size_t)b->limit)
		s->is_skipped = true;
	else
		b->sheet.nwanted++;
	if (is_hidden && b->sheet.hidden == NULL)
		doubts_note(s, DOUBT_HIDDEN, NULL, NULL);
}

static int
build_key(struct reader *r, struct slot *s)
{
	struct batch	*b = r->batch;
	int		 rc;

	key_build_trimmed(b, &r->row, &r->trimmed);
	rc = key_build(b, &r->row, r->body, NULL, &r->keyed);
	missing_files_note_row(b, &r->row, s, rc == 0);
	if (rc == 0 || s->guarded_print == 0)
		return rc;
	/* An earlier release may have bought the row without its file. */
	chained_cells_detach(b, &r->row, s);
	buf_reset(&r->trimmed);
	return key_build(b, &r->row, r->body, NULL, &r->keyed);
}

bool
reader_take_row(struct reader *r)
{
	struct batch *b = r->batch;
	const bool may_differ = b->prompt.text != NULL ||
	    buf_left(&b->request.token_limit) > 0;
	char name[ROW_NAME_MAX + 1];

	if (chain_leaves_out(b, &r->chain, &r->row))
		return true;
	count_show(&r->count, "checked", ++b->nrows);

	const uint64_t guarded_print =
	    chained_cells_read(b, &r->chain, &r->row);

	if (!keep_cells(r)) {
		b->nrows--;
		r->errors = ERRORS_MAX;
		return reader_complain(r, "%s", strerror(errno));
	}

	struct slot *s = &b->slots[b->nrows - 1];

	s->guarded_print = guarded_print;
	choose_row(b, s, r->source.is_hidden);
	check_total(r->check, &r->row);
	check_units(r->check, &r->row);
	if (!name_row(r, name))
		return false;

	const int rc = build_key(r, s);

	if (rc != 0) {
		if (rc == PO_EPERM && refuse_local_path(r))
			return false;
		if (refuse_constant_prompt(r))
			return false;
		return reader_complain(r, "%s", r->row.error);
	}
	check_columns(r->check, &r->row, s,
	    strstr(buf_text(&r->keyed), FILE_REFERENCE) != NULL);
	choosers_note(b, &r->row, jtext_of(&r->keyed));
	answers_note_inputs(b, &r->row);
	inputs_note_row(b, &r->row);
	if (!may_differ)
		return put_row(r, name, &r->keyed);

	const struct jtext keyed = jtext_of(&r->keyed);

	if (key_build(b, &r->row, r->body, &keyed, &r->sent) != 0)
		return reader_complain(r, "%s", r->row.error);
	return put_row(r, name, &r->sent);
}

/* Said once, with the columns that there are, instead of for each row. */
void
reader_require_placeholders(struct reader *r, const char *text)
{
	const char	*name;
	char		 columns[COLUMNS_TEXT];
	size_t		 len;

	(void)list_columns(&r->row, columns);
	while (text != NULL && (name = fill_next_name(&text, &len)) != NULL)
		if (!placeholder_check(&r->row, "prompt", name, len)) {
			(void)reader_complain(r, "%s; the columns are %s",
			    r->row.error, columns);
			r->lacks_column = true;
			r->advice = "correct the prompt or the file";
		}
}

/*
 * source.c - recognizes a row that is unchanged, but is now read differently.
 *
 * A row's key hashes the input that was built from it, so a correction of the
 * reader or of that input changes the key.  Each task therefore also has its
 * row's source: a digest of the row and the header as the file stores them, of
 * the attached files, and of the options.  A row with a known source and a new
 * key was misread.  Stored digests must match in every later release.
 *
 * A workbook's number formats have a digest of their own.  It counts only under
 * the same CELL_FORMATS, since finding a cell's format can be corrected too.
 * So have the user's own prompt { } templates, which 0.6 did not record.
 */
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/jout.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/text.h"
#include "frontend/batch/batch.h"

enum { CHECKSUM_LEN = 64 };

static uint64_t
add_option(uint64_t digest, const char *name, const char *value)
{
	if (value == NULL || *value == '\0')
		return digest;
	digest = sheet_digest(digest, name, strlen(name) + 1);
	return sheet_digest(digest, value, strlen(value) + 1);
}

/* An absent option adds nothing, so a later release can add options. */
static uint64_t
digest_options(const struct batch *b, const char *fields,
    const char *const *settings, const char *encoding)
{
	const char *const	 options[][2] = {
		{ "template", buf_text(&b->request.template) },
		{ "prompt", b->prompt.text }, { "system", b->prompt.system },
		{ "fields", fields }, { "schema", fields != NULL ? NULL :
		    buf_text(&b->prompt.schema) },
		{ "name", b->sheet.name_column },
		    { "text", b->sheet.text_columns },
		{ "attach", b->sheet.attach_columns },
		{ "ignore", b->sheet.ignored_columns },
		    { "encoding", encoding },
		{ "step_model", b->request.step_model }
	};
	uint64_t digest = b->match.target;

	for (size_t i = 0; i < countof(options); i++)
		digest = add_option(digest, options[i][0], options[i][1]);
	for (; *settings != NULL; settings++)
		digest = add_option(digest, "set", *settings);
	return digest;
}

void
source_take_options(struct batch *b, const char *fields,
    const char *const *settings)
{
	b->match.kind = add_option(SHEET_DIGEST, "kind", b->kind);
	b->match.target = add_option(b->match.kind, "model", b->model);
	b->match.options = digest_options(b, fields, settings,
	    b->sheet.encoding);
	b->match.plain_options = digest_options(b, fields, settings, NULL);
}

static uint64_t
digest_values(uint64_t options, uint64_t header, uint64_t row, uint64_t files)
{
	return sheet_digest_number(sheet_digest_number(
	    sheet_digest_number(options, header), row), files);
}

void
source_take_row(const struct batch *b, struct slot *s,
    struct sheet_source header, struct sheet_source row, const char *input)
{
	uint64_t	 files = 0;

	while ((input = strstr(input, FILE_REFERENCE)) != NULL) {
		input += strlen(FILE_REFERENCE);
		/* Two files that have changed places are an edit. */
		files = sheet_digest(files != 0 ? files : SHEET_DIGEST, input,
		    strnlen(input, CHECKSUM_LEN));
	}
	s->source.values = digest_values(b->match.options, header.values,
	    row.values, files);
	s->plain_values = digest_values(b->match.plain_options, header.values,
	    row.values, files);
	s->source.formats = row.formats;
}

void
source_take_salt(struct batch *b, const char *salt)
{
	if (salt[0] == '\0')
		return;
	b->match.salt = add_option(SHEET_DIGEST, "salt", salt);
	b->match.target ^= b->match.salt;
	for (size_t i = 0; i < b->nrows; i++) {
		b->slots[i].source.values ^= b->match.salt;
		b->slots[i].plain_values ^= b->match.salt;
	}
}

/* A key also depends on the kind and the model.  This is its own inverse. */
int64_t
source_stored_print(const struct batch *b, uint64_t print)
{
	return (int64_t)(print ^ b->match.target);
}

int64_t
source_shift(const struct batch *b, const char *model)
{
	return source_stored_print(b, add_option(b->match.kind, "model",
	    model) ^ b->match.salt);
}

static int64_t
digest_templates(const struct batch *b)
{
	if (b->prompt.text == NULL)
		return 0;

	const struct jtext own =
	    jtext_child(jtext_of(&b->request.rules), "own_prompt");

	if (own.at == NULL)
		return 0;
	return (int64_t)sheet_digest(SHEET_DIGEST, own.at, own.len);
}

/* The identity and the salt enter the row's key, so their texts are fixed. */
void
source_put(const struct batch *b, size_t row, struct buf *out)
{
	const struct slot *s = &b->slots[row];
	char number[16], salt[24];

	(void)snprintf(number, sizeof(number), "/%u", s->number);
	jout_string(out, "identity", s->number > 0 ? number : s->name);
	if (b->match.salt != 0) {
		(void)snprintf(salt, sizeof(salt), "/%llx",
		    (unsigned long long)b->match.salt);
		jout_string(out, "salt", salt);
	}
	jout_array(out, "source");
	jout_int(out, NULL, (int64_t)s->source.values);
	jout_int(out, NULL, (int64_t)s->source.formats);
	jout_int(out, NULL, CELL_FORMATS);
	jout_int(out, NULL, digest_templates(b));
	jout_end_array(out);
	jout_int(out, "print", source_stored_print(b, s->print));
	jout_int(out, "number", s->number);
}

static int
compare_slots(const void *a, const void *b)
{
	const uint64_t	 x = (*(struct slot *const *)a)->source.values;
	const uint64_t	 y = (*(struct slot *const *)b)->source.values;

	return (x > y) - (x < y);
}

static void
match(struct batch *b, struct slot **sorted, const PGresult *res)
{
	const uint64_t	 values = (uint64_t)db_i64(res, 0, "cells", 0);
	const uint64_t	 formats = (uint64_t)db_i64(res, 0, "formats", 0);
	const bool	 is_same_reader = db_i64(res, 0, "reader", 0) ==
			    CELL_FORMATS;
	const uint64_t	 print = (uint64_t)source_stored_print(b,
			    (uint64_t)db_i64(res, 0, "print", 0));
	size_t		 low = 0;

	for (size_t high = b->nrows; low < high;) {
		const size_t	 middle = low + (high - low) / 2;

		if (sorted[middle]->source.values < values)
			low = middle + 1;
		else
			high = middle;
	}
	for (; low < b->nrows && sorted[low]->source.values == values; low++)
		if (sorted[low]->print != print &&
		    sorted[low]->named_print != print && (!is_same_reader ||
		    sorted[low]->source.formats == formats))
			sorted[low]->former_print = print;
}

/* The latest purchase counts.  The job's tasks are not held in memory. */
static int
match_tasks(struct batch *b)
{
	char templates[24];
	const char *params[] = { b->job.id, templates };
	int rc = 0;

	(void)snprintf(templates, sizeof(templates), "%lld",
	    (long long)digest_templates(b));
	if (!PQsendQueryParams(b->cli->db, "SELECT print, "
	    "source[1] AS cells, source[2] AS formats, source[3] AS reader "
	    "FROM payonce.batch_task WHERE job_id = $1 AND print IS NOT NULL "
	    "AND coalesce(source[4] = $2, true) "
	    "GROUP BY 1, 2, 3, 4 ORDER BY max(task_id)", 2, NULL, params, NULL,
	    NULL, 0)) {
		cli_fail(b->cli, NULL,
		    "the connection to the database was lost");
		return EXIT_CODE_FAILED;
	}
	(void)PQsetSingleRowMode(b->cli->db);

	struct slot **sorted = mem_array(b->nrows, sizeof(struct slot *));

	for (size_t i = 0; i < b->nrows; i++)
		sorted[i] = &b->slots[i];
	qsort(sorted, b->nrows, sizeof(struct slot *), compare_slots);
	for (PGresult *res; (res = PQgetResult(b->cli->db)) != NULL;) {
		if (PQresultStatus(res) == PGRES_SINGLE_TUPLE) {
			match(b, sorted, res);
		} else if (PQresultStatus(res) != PGRES_TUPLES_OK && rc == 0) {
			db_explain(b->cli, res);
			rc = EXIT_CODE_FAILED;
		}
		PQclear(res);
	}
	mem_free(sorted);
	return rc;
}

static void
swap_values(struct batch *b)
{
	for (struct slot *s = b->slots; s < b->slots + b->nrows; s++) {
		const uint64_t	 values = s->source.values;

		s->source.values = s->plain_values;
		s->plain_values = values;
	}
}

/* Adding --encoding is no edit of a row that it decodes to the same text. */
int
source_match(struct batch *b)
{
	if (b->sheet.encoding != NULL) {
		swap_values(b);

		const int rc = match_tasks(b);

		swap_values(b);
		if (rc != 0)
			return rc;
	}
	return match_tasks(b);
}

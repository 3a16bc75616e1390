/*
 * names.c - the preview's lines about which rows are bought, and their names.
 */
#include <fnmatch.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/command/json_text.h"

enum { SUGGESTED_NAME_MAX = 60 };

/* batch_add() does not return lines, so it gets one row at a time. */
static const char	bought_sql[] =
    "SELECT r->>'line' AS line, coalesce(r->'input', json_build_object("
    "'steps', r->'steps')) AS input FROM json_array_elements($2::json) r, "
    "CAST(nullif($1, '') AS bigint) job WHERE EXISTS (SELECT FROM "
    "payonce.batch_add(job, json_build_array(r), $3, $4, $5, true)) OR EXISTS "
    "(SELECT FROM payonce.batch_waiting(job, json_build_array(r), $3, $4)) "
    "LIMIT 6";

/* An attachment has its name without the checksum. */
static char *
describe_input(const char *input)
{
	static const char start[] = "\"from\":\"attachment:";
	SCOPED_TEXT char *copy = mem_strdup(input);

	for (char *at = copy; (at = strstr(at, start)) != NULL;) {
		const size_t len =
		    strspn(at += strlen(start), "0123456789abcdef");

		if (at[len] == '/')
			memmove(at, at + len + 1, strlen(at + len));
	}
	return term_brief(copy, 400);
}

int
names_find(struct batch *b, const char *const *params)
{
	struct batch_terminal *t = &b->terminal;

	if (t->nnames > NAMES_SHOWN)
		return 0;

	SCOPED_ROWS PGresult *res = db_query(b->cli, bought_sql, 5, params);

	if (res == NULL)
		return EXIT_CODE_FAILED;
	if (t->first_input == NULL && PQntuples(res) > 0)
		t->first_input = describe_input(db_text(res, 0, "input"));
	for (int i = 0; i < PQntuples(res) && t->nnames <= NAMES_SHOWN; i++) {
		const struct slot *s = rows_find(b, db_i64(res, i, "line", 0));

		if (s != NULL)
			t->names[t->nnames++] = s->name;
	}
	return 0;
}

void
names_print(const struct batch *b, FILE *out)
{
	const struct batch_terminal *t = &b->terminal;
	char list[(NAMES_SHOWN + 1) * (ROW_NAME_MAX + 2)];

	if (t->first_input == NULL)
		return;
	(void)snprintf(list, sizeof(list), "row%s ", plural_s(t->nnames));
	for (size_t i = 0; i < t->nnames && i < NAMES_SHOWN; i++) {
		(void)strlcat(list, text_if(i > 0, ", "), sizeof(list));
		(void)strlcat(list, t->names[i], sizeof(list));
	}
	if (t->nnames > NAMES_SHOWN)
		(void)strlcat(list, " and more", sizeof(list));
	term_wrap(b->cli, out, "sends   ", "        ", list);
	term_wrap(b->cli, out, "first   ", "        ", t->first_input);
}

static int
compare_names(const void *a, const void *b)
{
	return strcasecmp(a, b);
}

/* Whether that cell is a short name, which the tree did not have. */
static bool
add_name(void **tree, struct jtext cells, size_t column)
{
	struct jtext_iter it;
	struct jtext v;
	char name[ROW_NAME_MAX + 1];

	jtext_iter_init(&it, cells);
	for (size_t n = 0; n <= column; n++)
		if (!jtext_iter_next(&it, NULL, &v))
			return false;
	if (v.len > SUGGESTED_NAME_MAX ||
	    (jtext_type(v) != JTEXT_STRING && jtext_type(v) != JTEXT_NUMBER))
		return false;

	SCOPED_TEXT char *text = json_text_dup(v);

	key_put_name(text, name);
	if (name[0] == '\0')
		return false;

	char *copy = mem_strdup(name);
	char **node = tsearch(copy, tree, compare_names);

	if (node != NULL && *node == copy)
		return true;
	mem_free(copy);
	return false;
}

static bool
may_name_rows(const struct batch *b, size_t column)
{
	void *tree = NULL;
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;
	struct jtext cells;
	bool is_unique = b->sheet.columns[column][0] != '\0';

	for (size_t i = 0; is_unique && i < b->nrows; i++)
		is_unique = answers_read_cells(b, &b->slots[i], &line, &cap,
		    &cells) == 0 && add_name(&tree, cells, column);
	tdestroy(tree, mem_free);
	return is_unique;
}

/* Steps are keyed by their row's name, and a name's column is not sent. */
static void
suggest_column(const struct batch *b, FILE *out)
{
	size_t n = 0;

	if (b->prompt.text == NULL && buf_left(&b->request.template) == 0)
		return;
	if (b->request.has_steps && b->job.id[0] != '\0')
		return;
	for (size_t i = 0; i < b->nrows; i++)
		if (!b->slots[i].is_numbered)
			return;
	while (n < b->sheet.ncolumns && !may_name_rows(b, n))
		n++;
	if (n == b->sheet.ncolumns)
		return;

	SCOPED_TEXT char *word = words_quote(b->sheet.columns[n]);

	if (word == NULL)
		return;

	const char *effect = b->request.has_steps ?
	    "added later, it buys every row again" : "it buys nothing again";
	SCOPED_TEXT char *text = mem_printf("--name %s would name the files by "
	    "that column instead of by row number; %s", word, effect);

	term_wrap(b->cli, out, "hint    ", "        ", text);
}

void
names_advise(struct batch *b, FILE *out)
{
	const char *model = text_or(b->model, b->prompt.model);
	const bool is_media = prompt_expects_files(b) || chain_is_media(b) ||
	    (model != NULL && fnmatch("*@(-image|banana|-tts)*", model,
	    FNM_EXTMATCH) == 0);

	if (b->match.moved > 0 && (is_media || b->prompt.text == NULL))
		(void)fprintf(out, "note    this start renumbers the files of "
		    "%zu row%s\n", b->match.moved, plural_s(b->match.moved));
	if (is_media && b->nrows > 1)
		suggest_column(b, out);
}

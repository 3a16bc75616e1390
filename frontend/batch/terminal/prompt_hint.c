/*
 * prompt_hint.c - finds that a file needs a --prompt, and proposes one.
 *
 * It looks only at the first row, and leaves the file's errors to rows.c.
 * Whether a row is refused is decided by payonce.batch_add().
 */
#include <sys/stat.h>

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/scope_stdio.h"
#include "common/text.h"
#include "frontend/batch/batch.h"
#include "frontend/lib/advice/again.h"
#include "provider/json.h"

#define REBUY_NOTE \
	"  Another prompt than the batch's own buys every row again.\n"

/* A pipe is not opened, since it can be read only once. */
static FILE *
open_text(struct batch *b)
{
	struct decoding d = { .name = b->sheet.encoding };
	struct stat st;
	char error[DECODE_ERROR_MAX];

	if (strcmp(b->path, "-") == 0 || stat(b->path, &st) != 0 ||
	    !S_ISREG(st.st_mode))
		return NULL;
	if ((b->sheet.workbook = workbook_open_zip(b->path)) == NULL)
		return decode_open_as(b->path, &d, error);

	SCOPED_FILE FILE *text = tmpfile();

	if (text == NULL || xlsx_convert(fileno(b->sheet.workbook),
	    b->sheet.name, XLSX_VALUES, text, NULL, &b->sheet.report) != 0)
		return NULL;
	return scope_take_file(&text);
}

/* An API for media lists no members; it takes a text or a file. */
static bool
is_request(const struct row *r, struct jtext required)
{
	struct jtext_iter	 it;
	struct jtext		 v;
	char			 member[ROW_NAME_MAX] = "";

	if (required.at == NULL)
		return false;
	jtext_iter_init(&it, required);
	while (jtext_iter_next(&it, NULL, &v)) {
		json_copy(v, member, sizeof(member));
		if (fill_field(r, member, strlen(member)) != NULL)
			return true;
	}
	for (size_t i = 0; member[0] == '\0' && i < r->count; i++)
		if (fill_is_required(r->fields[i].name) ||
		    fnmatch("@([@{[]|http?(s):|data:)*", r->fields[i].text,
		    FNM_EXTMATCH) == 0)
			return true;
	return false;
}

/*
 * It names the column "prompt", or else the one with the longest cell.  If that
 * has an object, the file probably has whole requests, which are no prompts.
 */
static char *
propose_for(const struct row *r, struct jtext required)
{
	const struct field *best = NULL;

	if (is_request(r, required))
		return NULL;
	for (const struct field *f = r->fields; f < r->fields + r->count; f++)
		if (f->name[0] != '\0' &&
		    (best == NULL || strlen(f->text) > strlen(best->text)))
			best = f;
	if (best != NULL && (jtext_type(best->json) == JTEXT_OBJECT ||
	    jtext_type(json_at(best->json, "0")) == JTEXT_OBJECT))
		best = NULL;
	if (fill_field(r, "prompt", 6) != NULL)
		best = fill_field(r, "prompt", 6);
	if (best == NULL)
		return NULL;

	SCOPED_TEXT char *name = term_clean(best->name);

	return mem_printf("{{%s}}", name);
}

static char *
read_object(const struct batch *b, FILE *text, struct jtext required)
{
	SCOPED(json_rows_clear) struct row row = {};
	SCOPED_BUF struct buf clean = { .max = INPUT_BYTES_MAX };
	SCOPED_LINE char *line = NULL;
	size_t cap = 0;

	if (getline(&line, &cap, text) <= 0 || line[0] != '{')
		return NULL;
	if (jtext_clean(line, strlen(line), &clean) != 0)
		return NULL;
	if (json_rows_split(&row, jtext_of(&clean)) != 0)
		return NULL;
	if (request_file_body(b, &row, jtext_of(&clean)).at != NULL)
		return NULL;
	return propose_for(&row, required);
}

static char *
read_cells(const struct batch *b, FILE *text, struct jtext required)
{
	struct row row = { .count = 0 };
	SCOPED(sheet_close) struct sheet s = {};

	if (sheet_rows_open(b, &s, text) == 0 && sheet_next(&s) == 1)
		for (size_t i = 0; i < s.ncolumns && i < ROW_FIELDS_MAX; i++)
			row.fields[row.count++] = (struct field){
			    .name = s.columns[i], .text = s.cells[i] };
	return propose_for(&row, required);
}

char *
prompt_hint_make(const struct batch *given, struct jtext required)
{
	struct batch b = { .path = given->path, .sheet.name = given->sheet.name,
	    .sheet.encoding = given->sheet.encoding,
	    .sheet.name_column = given->sheet.name_column };
	SCOPED_FILE FILE *text = open_text(&b);
	SCOPED_FILE FILE *workbook = b.sheet.workbook;

	if (text == NULL)
		return NULL;
	if (rows_are_json(&b, text))
		return read_object(&b, text, required);
	return read_cells(&b, scope_take_file(&text), required);
}

void
prompt_hint_note_row(struct batch *b, const struct row *r, const char *input)
{
	b->terminal.bare_input = mem_strdup(input);
	b->terminal.proposal = propose_for(r, (struct jtext){ NULL, 0 });
}

static bool
lacks_prompt(const struct batch *b, struct jtext required)
{
	const char *input = b->terminal.bare_input;
	SCOPED(json_rows_clear) struct row row = {};

	if (input == NULL || b->terminal.proposal == NULL)
		return false;
	if (json_rows_split(&row, (struct jtext){ input, strlen(input) }) != 0)
		return false;
	return !is_request(&row, required);
}

/* The advice lacks --yes, so that nobody buys a guessed prompt unseen. */
static void
print_proposal(const struct batch *b, FILE *out, const char *prompt)
{
	struct stat st;

	again_print(out, &(struct again){ .option = "--prompt",
	    .value = text_or(prompt, "PROMPT") });
	if (prompt != NULL)
		(void)fputs(PROPOSE_NOTE, out);
	if (strcmp(b->path, "-") == 0)
		(void)fputs("  Give it the same rows on standard input. It "
		    "shows the preview, and buys\n  only with --yes.\n", out);
	else if (stat(b->path, &st) != 0 || !S_ISREG(st.st_mode))
		(void)fputs("  The rows came from a pipe; give them in the "
		    "same way again.\n", out);
}

/*
 * For an existing batch nothing is guessed: another prompt buys every row.
 * Only a private batch has its command, and only until a purge.
 */
static void
advise_existing(const struct batch *b)
{
	const char *job = b->job.id;
	SCOPED_ROWS PGresult *res = db_try(b->cli, "SELECT command, out_path, "
	    "dedupe_key FROM payonce.job WHERE id = $1 AND command ~ ' "
	    "''?--(prompt|template)[ =]'", 1, &job);

	if (PQntuples(res) > 0 && folder_record_has_command(b->out, res)) {
		(void)fprintf(stderr, "  The command that last started this "
		    "batch:\n    %s\n", db_text(res, 0, "command"));
	} else {
		(void)fputs("  Fill in the capitals of this command:\n",
		    stderr);
		print_proposal(b, stderr, NULL);
	}
	(void)fputs(REBUY_NOTE, stderr);
}

/* The first chunk is enough.  The preview reports any other refusal. */
static int
try_first_row(struct batch *b, const char *const *params, void *arg)
{
	bool *is_refused = arg;
	SCOPED_ROWS PGresult *res =
	    db_try(b->cli, "SELECT count(*) FROM " ADD_ROWS("true"), 5, params);
	const char *violated = PQresultErrorField(res, PG_DIAG_CONSTRAINT_NAME);

	*is_refused = text_is_same(violated, "requires");
	return -1;
}

/* The database is asked, since it still takes a row that it already has. */
int
prompt_hint_check(struct batch *b)
{
	const struct jtext	 required =
				    jtext_child(jtext_of(&b->request.rules),
				    "requires");
	char			 member[ROW_NAME_MAX] = "";
	bool			 is_refused = false;

	json_copy(json_at(required, "0"), member, sizeof(member));
	if (member[0] == '\0' || !lacks_prompt(b, required))
		return 0;
	if (chunks_send(b, try_first_row, &is_refused) > 0)
		return EXIT_CODE_FAILED;
	if (!is_refused)
		return 0;
	cli_fail(b->cli, NULL, "%s: line %u: the API needs \"%s\", so --prompt "
	    "is missing", b->path, b->slots[0].line, member);
	workbook_name_sheets(b);
	if (b->job.id[0] != '\0') {
		advise_existing(b);
	} else {
		(void)fputs("  The complete command:\n", stderr);
		print_proposal(b, stderr, b->terminal.proposal);
	}
	return EXIT_CODE_FAILED;
}

void
prompt_hint_for_header(const struct batch *b)
{
	const bool may_exist = b->folder.is_resumed || b->job.has_dedupe;
	SCOPED_TEXT char *prompt = NULL;

	if (!may_exist)
		prompt = prompt_hint_make(b, (struct jtext){ NULL, 0 });
	(void)fprintf(stderr, "  Nothing was bought. If that line is the "
	    "header, --prompt is missing.\n  %s:\n", prompt != NULL ?
	    "The complete command" : "Fill in the capitals of this command");
	print_proposal(b, stderr, prompt);
	if (may_exist)
		(void)fputs(REBUY_NOTE, stderr);
}

/* Some models for media take no text, so their rows cannot be refused. */
void
prompt_hint_after_failure(const struct batch *b)
{
	const struct jtext	 rules = jtext_of(&b->request.rules);

	if (json_at(rules, "prompt/body").at == NULL ||
	    json_at(rules, "requires/0").at != NULL ||
	    !lacks_prompt(b, (struct jtext){ "[]", 2 }))
		return;
	(void)puts("The rows have no prompt.\n  If the model needs one:");
	print_proposal(b, stdout, b->terminal.proposal);
}

/*
 * missing_files.c - the cells whose files cannot be attached, and the options
 * that say that their column is not meant as files.
 *
 * --ignore and --text change the request of every row that attaches a file in
 * that column, so their advice must not buy such rows again unasked.
 */
#include "frontend/batch/sheet/missing_files.h"

#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/batch/sheet/inputs.h"
#include "frontend/lib/advice/again.h"

static bool
mentions(const char *text, const struct row *r, const struct field *f)
{
	const char	*name;
	size_t		 len;

	while (text != NULL && (name = fill_next_name(&text, &len)) != NULL)
		if (fill_field(r, name, len) == f)
			return true;
	return false;
}

/* Under a prompt without placeholders, the files are all that a row has. */
static bool
is_unnamed(const struct batch *b, const struct row *r, const struct field *f)
{
	if (b->prompt.text == NULL || strstr(b->prompt.text, "{{") == NULL)
		return false;
	return !mentions(b->prompt.text, r, f) &&
	    !mentions(b->prompt.system, r, f) &&
	    !mentions(buf_text(&b->request.settings), r, f);
}

static bool
can_attach(struct batch *b, const struct field *f)
{
	const char	*path = f->text + (f->text[0] == '@');
	const char	*type = attach_type(&b->request.attachments, path);

	return type != NULL && prompt_cannot_attach(b, type) == NULL;
}

/* With a blank, fill.c takes the name of a missing file for prose. */
static bool
may_name_file(const struct batch *b, const struct field *f)
{
	return b->prompt.text != NULL && !b->sheet.has_paths_as_text &&
	    f->author == AUTHOR_USER && f->text[0] == '@' &&
	    strchr(f->text, ' ') != NULL && attach_is_media_path(f->text);
}

static bool
is_declared(const struct batch *b, const struct field *f)
{
	return fill_is_listed(b->sheet.text_columns, f->name) ||
	    fill_is_listed(b->sheet.ignored_columns, f->name) ||
	    fill_is_listed(b->sheet.attach_columns, f->name);
}

/* Only a later row may show that the column has files. */
static void
suspect(struct batch *b, struct slot *s, const struct field *f, size_t column)
{
	struct suspect *cell = mem_alloc(sizeof(*cell));

	*cell = (struct suspect){ .row = (size_t)(s - b->slots),
	    .column = column, .next = b->sheet.suspects,
	    .remark = mem_printf("%.80s \"%.200s\": no such file is beside the "
	    "sheet or in --files, although this column has files", f->name,
	    f->text) };
	b->sheet.suspects = cell;
}

void
missing_files_note_row(struct batch *b, const struct row *r, struct slot *s,
    bool is_built)
{
	for (const struct field *f = r->fields; f < r->fields + r->count; f++) {
		const bool is_attached = f->use == FIELD_ATTACHED;

		if ((!is_attached && !may_name_file(b, f)) || is_declared(b, f))
			continue;

		const size_t column = inputs_column_of(b, r, f);
		struct column_facts *facts = &b->sheet.facts[column];

		facts->is_unnamed = is_unnamed(b, r, f);
		if (!is_attached)
			suspect(b, s, f, column);
		else if (is_built || can_attach(b, f))
			facts->has_file = true;
		else
			facts->lacks_file = true;
	}
}

void
missing_files_end(struct batch *b)
{
	while (b->sheet.suspects != NULL) {
		struct suspect		*cell = b->sheet.suspects;
		struct column_facts	*facts = &b->sheet.facts[cell->column];

		if (facts->has_file) {
			facts->lacks_file = true;
			doubts_note(&b->slots[cell->row], DOUBT_MISSING,
			    cell->remark, NULL);
		} else
			mem_free(cell->remark);
		b->sheet.suspects = cell->next;
		mem_free(cell);
	}
}

static bool
has_started(const struct batch *b)
{
	char	 marker[PATH_MAX];

	(void)snprintf(marker, sizeof(marker), "%s/" BATCH_MARKER, b->out);
	return access(marker, F_OK) == 0;
}

/*
 * The columns that pass a test, after those that an option has already; NULL if
 * there are none.  A comma would split a name.
 */
static char *
list_columns(const struct batch *b, const char *given,
    bool (*is_wanted)(const struct column_facts *))
{
	SCOPED_BUF struct buf list = { .max = INPUT_BYTES_MAX };
	bool has_new = false;

	buf_puts(&list, text_or_empty(given));
	for (size_t i = 0; i < b->sheet.ncolumns; i++) {
		const char *name = b->sheet.columns[i];

		if (!is_wanted(&b->sheet.facts[i]) || name[0] == '\0' ||
		    strchr(name, ',') != NULL)
			continue;
		buf_printf(&list, "%s%s", text_if(buf_left(&list) > 0, ","),
		    name);
		has_new = true;
	}
	if (!has_new || buf_status(&list) != 0)
		return NULL;
	return buf_steal(&list, NULL);
}

/* In a batch that has bought rows, the command shows its preview and asks. */
static void
offer(const struct batch *b, const char *purpose, const char *option,
    const char *columns)
{
	const bool is_new = !has_started(b);

	(void)fprintf(stderr, "  %s%s:\n", purpose, text_if(!is_new,
	    ", which buys again any row that was bought with a file there"));
	again_print(stderr, &(struct again){ .option = option, .value = columns,
	    .is_whole = is_new, .may_ask = is_new });
}

static bool
is_unwanted(const struct column_facts *facts)
{
	return facts->lacks_file && facts->is_unnamed;
}

static bool
is_unwanted_and_unsent(const struct column_facts *facts)
{
	return is_unwanted(facts) && !facts->has_file;
}

void
missing_files_offer_ignore(const struct batch *b)
{
	SCOPED_TEXT char *columns = list_columns(b, b->sheet.ignored_columns,
		    has_started(b) ? is_unwanted_and_unsent : is_unwanted);

	if (columns != NULL && !b->cli->is_json)
		offer(b, "The prompt does not name that column. To leave out "
		    "its files", "--ignore", columns);
}

static bool
may_be_text(const struct column_facts *facts)
{
	return facts->lacks_file && !facts->has_file;
}

static bool
is_mixed(const struct column_facts *facts)
{
	return facts->lacks_file && facts->has_file;
}

static char *
show(const char *columns)
{
	if (columns == NULL)
		return NULL;

	SCOPED_TEXT char *clean = term_clean(columns);

	return words_quote(clean);
}

void
missing_files_offer_text(const struct batch *b)
{
	SCOPED_TEXT char *text =
	    list_columns(b, b->sheet.text_columns, may_be_text);
	SCOPED_TEXT char *mixed = list_columns(b, NULL, is_mixed);
	SCOPED_TEXT char *shown = show(mixed);

	if (text != NULL && !b->cli->is_json)
		offer(b, "If that column has text such as handles, to attach "
		    "none of its cells", "--text", text);
	if (shown != NULL && !b->cli->is_json)
		(void)fprintf(stderr, "  --text %s would attach no file of "
		    "that column, and so changes its other rows too.\n", shown);
}

static bool
is_sent_unnamed(const struct column_facts *facts)
{
	return facts->has_file && facts->is_unnamed && !facts->lacks_file;
}

void
missing_files_warn_unnamed(const struct batch *b)
{
	SCOPED_TEXT char *columns = list_columns(b, NULL, is_sent_unnamed);
	SCOPED_TEXT char *shown = show(columns);

	if (shown != NULL && !has_started(b))
		cli_fail(b->cli, NULL, "%s: the files in the column %s are "
		    "sent, although the prompt does not name it; --ignore %s "
		    "leaves them out", b->path, shown, shown);
}

/*
 * inputs.c - finds inputs that would not reach the model: an empty column, a
 * workbook's pictures and links, and a local path that is sent as text.
 */
#include "frontend/batch/sheet/inputs.h"

#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/lib/advice/again.h"
#include "frontend/lib/command/json_text.h"

enum { PATH_ROWS = 20 };	/* in which local paths are looked for */

#define FILE_MEMBER	"@(*url*|*image*|*mask*|*audio*|*video*|*file*)"

/* Replaces the local paths of a template or a --set with {"$file": PATH}. */
struct mending {
	struct batch	*batch;
	struct row	*row;
	bool		 is_refused;	/* the row, because of such a path */
	bool		 needs_cwd;	/* a file is only found from there */
	size_t		 count;
};

size_t
inputs_column_of(const struct batch *b, const struct row *r,
    const struct field *f)
{
	size_t	 n = r->delimiter != '\0' ? (size_t)(f - r->fields) : 0;

	while (n < b->sheet.ncolumns && strcmp(b->sheet.columns[n],
	    f->name) != 0)
		n++;
	return n;
}

static void
note_placeholders(struct batch *b, const struct row *r, const char *text)
{
	const struct field	*f;
	const char		*name;
	size_t			 len;

	while (text != NULL && (name = fill_next_name(&text, &len)) != NULL)
		if ((f = fill_field(r, name, len)) != NULL)
			b->sheet.facts[inputs_column_of(b, r, f)].is_used =
			    true;
}

/* The text of a link that shows its address loses nothing. */
static bool
is_caption(const struct batch *b, size_t column, const struct row *r)
{
	const char	*text = r->fields[column].text;

	return b->sheet.workbook != NULL && column < XLSX_COLUMNS &&
	    r->line >= b->sheet.report.links[column].top &&
	    r->line <= b->sheet.report.links[column].bottom &&
	    r->fields[column].use != FIELD_ATTACHED &&
	    fnmatch("@(*://*|*@*|www.*)", text, FNM_EXTMATCH) != 0;
}

static bool
is_local(struct mending *m, struct jtext v, const char *member)
{
	SCOPED_BUF struct buf filled = { .max = INPUT_BYTES_MAX };

	if (v.len >= PATH_MAX || fill_is_required(member) || member[0] == '$' ||
	    strcasestr(member, "name") != NULL)
		return false;
	if (!m->is_refused && memmem(v.at, v.len, "{{", 2) == NULL)
		return false;
	if (fnmatch(FILE_MEMBER, member, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
		return false;
	if (fill_template(m->batch, m->row, v, &filled) != 0 ||
	    jtext_type(jtext_of(&filled)) != JTEXT_STRING)
		return false;

	SCOPED_TEXT char *text = json_text_dup(jtext_of(&filled));
	const char *path = text + (text[0] == '@');

	if (!attach_is_media_path(text))
		return false;
	if (attach_type(&m->batch->request.attachments, path) != NULL)
		return true;
	if (path[0] != '/' && access(path, R_OK) == 0) {
		m->needs_cwd = true;
		return true;
	}
	return text[0] == '@';
}

/* "{{photo}}" alone is attached by the rules for cells. */
static bool
is_one_cell(struct jtext v)
{
	return v.len > 6 && strncmp(v.at, "\"{{", 3) == 0 &&
	    memmem(v.at, v.len, "}}", 2) == v.at + v.len - 3;
}

/* Copies a value.  The recursion is bounded by JTEXT_DEPTH. */
static void
mend(struct mending *m, struct jtext v, const char *member, struct buf *out)
{
	const char *done = v.at;
	struct jtext_iter it;
	struct jtext key, value;

	if (jtext_type(v) == JTEXT_STRING && !is_one_cell(v) &&
	    is_local(m, v, member)) {
		const int skipped = v.at[1] == '@' ? 2 : 1;

		m->count++;
		buf_printf(out, "{\"$file\":\"%.*s}", (int)v.len - skipped,
		    v.at + skipped);
		return;
	}
	if (jtext_type(v) != JTEXT_OBJECT && jtext_type(v) != JTEXT_ARRAY) {
		buf_put(out, v.at, v.len);
		return;
	}
	jtext_iter_init(&it, v);
	while (buf_status(out) == 0 && jtext_iter_next(&it, &key, &value)) {
		SCOPED_TEXT char *name = NULL;

		if (it.is_object)
			name = json_text_dup(key);
		buf_put(out, done, (size_t)(value.at - done));
		mend(m, value, text_or(name, member), out);
		done = value.at + value.len;
	}
	buf_put(out, done, (size_t)(v.at + v.len - done));
}

/* Writes the corrected value of a --set or of --template. */
static int
mend_option(struct mending *m, const struct arg *a, struct buf *out)
{
	if (opts_is(a, "template")) {
		mend(m, jtext_of(&m->batch->request.template), "", out);
		return buf_status(out);
	}

	const size_t len = strcspn(a->value, "=");
	const char *value = a->value + len + (a->value[len] == '=');
	SCOPED_BUF struct buf json = { .max = INPUT_BYTES_MAX };
	int rc = jtext_clean(value, strlen(value), &json);
	char name[128];

	if (rc == PO_EINVAL) {
		buf_reset(&json);
		rc = text_put_json(&json, value, strlen(value));
	}
	if (rc != 0)
		return rc;
	(void)snprintf(name, sizeof(name), ".%.*s", (int)len, a->value);
	buf_printf(out, "%s=", name + 1);
	mend(m, jtext_of(&json), strrchr(name, '.') + 1, out);
	return buf_status(out);
}

static void
print_mended(const struct mending *m, struct arg *mended)
{
	struct arg *typed = opts_line.args;
	char cwd[PATH_MAX];
	struct again change = { .is_whole = m->is_refused };

	if (m->needs_cwd && opts_find("files") == NULL &&
	    getcwd(cwd, sizeof(cwd)) != NULL) {
		change.option = "--files";
		change.value = cwd;
	}
	cli_fail(m->batch->cli, NULL, "%s: line %zu: %s\n  To attach the file:",
	    m->batch->path, m->row->line, m->is_refused ? "the request has the "
	    "path of a local file, which the provider cannot read; nothing was "
	    "bought" : "warning: the request has the path of a local file, "
	    "which is sent as text");
	opts_line.args = mended;
	again_print(stderr, &change);
	opts_line.args = typed;
}

bool
inputs_report_paths(struct batch *b, struct row *r, bool is_refused)
{
	struct mending m = { b, r, is_refused, false, 0 };
	struct arg *args = mem_array(opts_line.count, sizeof(*args));
	char **values = mem_array(opts_line.count, sizeof(*values));

	for (size_t i = 0; i < opts_line.count; i++) {
		const size_t before = m.count;
		struct arg *a = &args[i];
		SCOPED_BUF struct buf out = { .max = INPUT_BYTES_MAX };

		*a = opts_line.args[i];
		if (!opts_is(a, "set|template"))
			continue;
		if (mend_option(&m, a, &out) != 0 || m.count == before)
			continue;
		a->word = opts_is(a, "set") ? "--set" : "--template";
		a->value = values[i] = buf_steal(&out, NULL);
		a->is_split = true;
		a->is_stored = false;
	}
	if (m.count > 0)
		print_mended(&m, args);
	for (size_t i = 0; i < opts_line.count; i++)
		mem_free(values[i]);
	mem_free(values);
	mem_free(args);
	return m.count > 0;
}

/* A word such as pictures/{{SKU}}.png, if that file exists. */
static bool
report_prompt_path(struct batch *b, struct row *r)
{
	if (b->prompt.text == NULL)
		return false;

	SCOPED_TEXT char *copy = mem_strdup(b->prompt.text);

	for (char *rest = copy, *word; (word = strsep(&rest, " \t\n"));) {
		SCOPED_BUF struct buf path = { .max = PATH_MAX };

		word += word[0] == '@';
		if (strstr(word, "{{") == NULL || !attach_is_media_path(word))
			continue;
		if (fill_prompt(b, r, word, &path) != 0)
			continue;
		if (attach_type(&b->request.attachments,
		    buf_text(&path)) == NULL)
			continue;

		SCOPED_TEXT char *shown = term_clean(word);

		cli_fail(b->cli, NULL, "warning: %s in the prompt is sent as "
		    "text; to send those files, write their paths in a column, "
		    "and name it in --attach", shown);
		return true;
	}
	return false;
}

void
inputs_note_row(struct batch *b, struct row *r)
{
	const bool	 sends_all = b->prompt.text == NULL &&
			    buf_left(&b->request.template) == 0 &&
			    r->delimiter != '\0';

	if (b->nrows == 1) {
		note_placeholders(b, r, b->prompt.text);
		note_placeholders(b, r, b->prompt.system);
		note_placeholders(b, r, buf_text(&b->request.template));
		note_placeholders(b, r, buf_text(&b->request.settings));
	}
	for (size_t i = 0; i < r->count; i++) {
		const struct field	*f = &r->fields[i];
		const size_t		 column = inputs_column_of(b, r, f);
		struct column_facts	*facts = &b->sheet.facts[column];

		facts->is_used |= sends_all && f->name[0] != '\0' &&
		    !fill_is_listed(b->sheet.ignored_columns, f->name);
		facts->is_shown |= f == r->name || f->use != FIELD_UNUSED;
		facts->has_value |= f->text[0] != '\0';
		facts->has_caption |= f->text[0] != '\0' && is_caption(b, i, r);
	}
	if (b->nrows <= PATH_ROWS && !b->sheet.has_local_path)
		b->sheet.has_local_path = inputs_report_paths(b, r, false) ||
		    report_prompt_path(b, r);
}

static bool
lacks_files(const struct batch *b, size_t column)
{
	return !b->sheet.facts[column].has_value &&
	    fill_is_listed(b->sheet.attach_columns, b->sheet.columns[column]);
}

void
inputs_warn(const struct batch *b)
{
	const struct xlsx_report *report = &b->sheet.report;

	for (size_t i = 0; i < b->sheet.ncolumns; i++) {
		const struct column_facts *facts = &b->sheet.facts[i];
		SCOPED_TEXT char *name = term_clean(b->sheet.columns[i]);

		if (!facts->has_value && (facts->is_used || lacks_files(b, i)))
			cli_fail(b->cli, NULL, "%s: warning: the request uses "
			    "the column \"%s\", which is empty in all rows",
			    b->path, name);
		if (facts->has_caption &&
		    !fill_is_listed(b->sheet.ignored_columns,
		    b->sheet.columns[i]))
			cli_fail(b->cli, NULL, "%s: line %u: warning: the "
			    "links in the column \"%s\" are not read, only "
			    "their captions; to send the addresses, write them "
			    "in the cells", b->path, report->links[i].top,
			    name);
	}
}

int
inputs_admit(const struct batch *b, int64_t new_tasks)
{
	SCOPED_BUF struct buf others = { .max = INPUT_BYTES_MAX };
	SCOPED_TEXT char *empty = NULL;
	struct again change = { .dropped = "--attach", .is_whole = true };

	for (size_t i = 0; new_tasks > 0 && i < b->sheet.ncolumns; i++) {
		const char *name = b->sheet.columns[i];

		if (lacks_files(b, i) && empty == NULL)
			empty = term_clean(name);
		else if (b->sheet.facts[i].has_value &&
		    fill_is_listed(b->sheet.attach_columns, name))
			buf_printf(&others, "%s%s",
			    text_if(buf_left(&others) > 0, ","), name);
	}
	if (empty == NULL)
		return 0;
	cli_fail(b->cli, NULL, "--attach: the column \"%s\" names no file in "
	    "any row, so nothing was bought\n  Save the files beside %s, and "
	    "write their names in that column.\n  Or, to buy the rows without "
	    "them:", empty, b->path);
	if (buf_left(&others) > 0) {
		change.option = "--attach";
		change.value = buf_text(&others);
	}
	again_print(stderr, &change);
	return EXIT_CODE_FAILED;
}

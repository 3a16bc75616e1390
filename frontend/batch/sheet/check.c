/*
 * check.c - warns of likely mistakes, before anything is bought.
 *
 * payonce.batch_add() checks the rest: each input's model and required members.
 */
#include <sys/stat.h>

#include <fnmatch.h>
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/process/exitcodes.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"
#include "frontend/batch/sheet/doubts.h"
#include "frontend/lib/command/json_text.h"

enum { TOTALS_SHOWN = 5, UNIT_MAX = 24, UNIT_ROWS = 5, PATH_TEXT_MAX = 1024 };

#define UNATTACHED	"%s: line %zu: warning: the column %s names an " \
			"existing file, which is not attached; "

struct check {
	struct batch	*batch;
	char		*warned[ROW_FIELDS_MAX];	/* columns */
	size_t		 nwarned;
	size_t		 totals;
	size_t		 units_line;	/* of a first row that has no figure */
	/* Where it has a word: 1, or 2 if figures follow; otherwise 0. */
	uint8_t		 below_unit[ROW_FIELDS_MAX];
	struct {
		char	*names;		/* separated by NUL */
		bool	*is_found;	/* at each name's offset */
		size_t	 len;
		bool	 is_whole;	/* a row's name has commas */
	}		 redo[REPEATS_MAX];
};

struct check *
check_new(struct batch *b)
{
	struct check *c = mem_alloc(sizeof(*c));

	c->batch = b;
	for (size_t i = 0; b->match.redo[i] != NULL; i++) {
		c->redo[i].len = strlen(b->match.redo[i]) + 1;
		c->redo[i].names = mem_strdup(b->match.redo[i]);
		c->redo[i].is_found = mem_array(c->redo[i].len, sizeof(bool));
		for (char *s = c->redo[i].names; s != NULL;)
			(void)strsep(&s, ",\n");
	}
	return c;
}

bool
check_is_row(const char *word, const struct row *r, const char *name)
{
	const size_t	 len = strlen(name);

	word += strspn(word, " ");
	return (r->name != NULL && strcmp(word, r->name->text) == 0 &&
	    !r->repeats_name) ||
	    (strncasecmp(word, name, len) == 0 && (word[len] == '\0' ||
	    (strrchr(word, '.') == word + len && attach_is_media_path(word))));
}

bool
check_redo(struct check *c, const struct row *r, const char *name)
{
	bool	 is_named = false;

	for (size_t i = 0; c->batch->match.redo[i] != NULL; i++) {
		const char	*names = c->redo[i].names;

		if (check_is_row(c->batch->match.redo[i], r, name))
			is_named = c->redo[i].is_whole = true;
		for (size_t at = 0; at < c->redo[i].len;
		    at += strlen(names + at) + 1)
			if (check_is_row(names + at, r, name))
				is_named = c->redo[i].is_found[at] = true;
	}
	return is_named;
}

static bool
was_warned(const struct check *c, const char *column)
{
	for (size_t i = 0; i < c->nwarned; i++)
		if (strcmp(c->warned[i], column) == 0)
			return true;
	return c->nwarned == ROW_FIELDS_MAX;
}

/* Handles and addresses such as @example.com have other endings. */
static bool
has_document_extension(const char *name)
{
	const char	*dot = strrchr(name, '.');

	if (dot == NULL || dot == name || strpbrk(name, " \t\n@") != NULL)
		return false;
	return attach_is_media_path(name) || fill_is_listed("doc,docx,odt,rtf,"
	    "pages,txt,md,markdown,tex,epub,htm,html,xml,json,jsonl,yaml,yml,"
	    "log,eml,msg,csv,tsv,xls,xlsx,xlsm,ods,numbers,ppt,pptx,odp",
	    dot + 1);
}

/* A word or a handle is none, even if a file has that name. */
static bool
is_path(const char *text)
{
	const char	*dot = strrchr(text, '.');

	return strchr(text, '/') != NULL || (dot != NULL &&
	    fnmatch(".[[:alpha:]]*([[:alnum:]])", dot, FNM_EXTMATCH) == 0);
}

/* The type of the file, "" if it is out of reach, or NULL if there is none. */
static const char *
find_file(struct batch *b, const char *path)
{
	const char	*type;
	struct stat	 st;

	if (strlen(path) > PATH_TEXT_MAX || strstr(path, "://") != NULL)
		return NULL;
	type = attach_type(&b->request.attachments, path);
	if (type == NULL && stat(path, &st) == 0 && S_ISREG(st.st_mode))
		type = "";
	return type;
}

/* As find_file(), for the file that a cell names but does not attach. */
static const char *
find_unattached(struct batch *b, const struct row *r, const struct field *f)
{
	const char	*type = NULL;

	if (f->use == FIELD_ATTACHED || f->author == AUTHOR_MODEL)
		return NULL;
	/* Under --prompt, an unused column may be a forgotten attachment. */
	if (f->use == FIELD_UNUSED && (b->prompt.text == NULL || f == r->name))
		return NULL;
	/* The user has said what this column is. */
	if (fill_is_listed(b->sheet.text_columns, f->name) ||
	    fill_is_listed(b->sheet.ignored_columns, f->name))
		return NULL;
	if (f->text[0] == '@')
		type = find_file(b, f->text + 1);
	if (type == NULL && is_path(f->text))
		type = find_file(b, f->text);
	if (type == NULL && f->text[0] == '@' &&
	    has_document_extension(f->text + 1))
		type = "";
	return type;
}

static void
warn_unattached(struct check *c, const struct row *r, const struct field *f,
    const char *type)
{
	const struct batch *b = c->batch;
	const char *instead = prompt_cannot_attach(b, type);
	SCOPED_TEXT char *name = term_clean(f->name);
	SCOPED_TEXT char *column = words_quote(name);

	if (column != NULL && instead == NULL)
		cli_fail(b->cli, NULL, UNATTACHED "--attach %s attaches it",
		    b->path, r->line, column, column);
	else if (column != NULL)
		cli_fail(b->cli, NULL, UNATTACHED "--prompt cannot attach that "
		    "type for this provider%s", b->path, r->line, column,
		    instead);
	c->warned[c->nwarned++] = mem_strdup(f->name);
}

static void
doubt_unattached(const struct batch *b, const struct field *f, const char *type,
    struct slot *s)
{
	const char *others = b->sheet.attach_columns;
	const char *instead = prompt_cannot_attach(b, type);
	const char *why = "";
	char *columns = NULL;

	if (type[0] == '\0')
		why = "; no such file is beside the sheet or in --files";
	else if (instead != NULL)
		why = "; --prompt cannot attach that type for this provider";
	else
		columns = mem_printf("%s%s%s", text_or_empty(others),
		    text_if(others != NULL, ","), f->name);
	doubts_note(s, DOUBT_PATH, mem_printf("%.80s \"%.200s\": the name "
	    "would be sent in place of the file%s%s", f->name, f->text, why,
	    text_if(type[0] != '\0', text_or_empty(instead))), columns);
}

void
check_columns(struct check *c, const struct row *r, struct slot *s,
    bool has_files)
{
	struct batch *b = c->batch;

	for (size_t i = 0; i < r->count; i++) {
		const struct field *f = &r->fields[i];
		/* Beside an attachment, a bare path may be its caption. */
		const bool is_alone = f->text[0] == '@' || !has_files;
		const bool is_sent_instead = is_alone && f->use == FIELD_SENT &&
		    is_path(f->text);

		if (is_sent_instead && b->sheet.has_paths_as_text)
			continue;
		if (!is_sent_instead && was_warned(c, f->name))
			continue;

		const char *type = find_unattached(b, r, f);

		if (type == NULL)
			continue;
		if (is_sent_instead)
			doubt_unattached(b, f, type, s);
		else if (type[0] != '\0')
			warn_unattached(c, r, f, type);
	}
}

static bool
is_total(const char *cell, bool has_gap)
{
	char	 label[32];

	if (strlcpy(label, cell, sizeof(label)) >= sizeof(label))
		return false;
	label[strcspn(label, ":")] = '\0';
	return fill_is_listed("total,totals,grand total,subtotal,sum,summe,"
	    "gesamt,gesamtsumme,totale,totaal,somme,合计,合計", label) ||
	    (has_gap && (fnmatch("total *", label, FNM_CASEFOLD) == 0 ||
	    fnmatch("* total", label, FNM_CASEFOLD) == 0));
}

/* A label such as "Total", followed by nothing but figures. */
void
check_total(struct check *c, const struct row *r)
{
	const char	*label = NULL;
	size_t		 figures = 0;

	for (size_t i = 0; r->delimiter != '\0' && i < r->count; i++) {
		const char	*s = r->fields[i].text;

		if (*s == '\0')
			continue;
		if (label == NULL)
			label = s;
		else if (strlen(s) < 32 && strpbrk(s, "#0123456789") != NULL)
			figures++;
		else
			return;
	}
	if (figures > 0 && is_total(label, figures + 1 < r->count) &&
	    c->totals++ < TOTALS_SHOWN)
		cli_fail(c->batch->cli, NULL, "%s: line %zu: warning: this "
		    "looks like a total row; delete it, or it is bought like "
		    "the others", c->batch->path, r->line);
}

/* "12", "1,5", "$12.50" or "7%", but not "m2" or "1/min". */
static bool
is_figure(const char *s)
{
	return strpbrk(s, "0123456789") != NULL && strlen(s) < 32 &&
	    fnmatch("*[a-df-zA-DF-Z]*", s, 0) != 0;
}

static void
begin_units(struct check *c, const struct row *r)
{
	for (size_t i = 0; i < r->count; i++) {
		const char	*s = r->fields[i].text;

		if (is_figure(s) || strlen(s) > UNIT_MAX)
			return;
		c->below_unit[i] = *s != '\0' && !fill_is_listed("n/a,na,nan,"
		    "null,none,unknown,tbd,-,?", s);
	}
	c->units_line = r->line;
}

/* The first row has only short words, and figures follow below one of them. */
void
check_units(struct check *c, const struct row *r)
{
	if (r->delimiter == '\0' || r->count < 2 || c->batch->nrows > UNIT_ROWS)
		return;
	if (c->batch->nrows == 1) {
		begin_units(c, r);
		return;
	}
	for (size_t i = 0; i < r->count; i++)
		if (c->below_unit[i] > 0 && r->fields[i].text[0] != '\0')
			c->below_unit[i] = is_figure(r->fields[i].text) ?
			    2 : 0;
}

size_t
check_end(struct check *c, bool is_quiet)
{
	size_t missing = 0;

	if (c->units_line > 0 &&
	    memchr(c->below_unit, 2, sizeof(c->below_unit)) != NULL)
		cli_fail(c->batch->cli, NULL, "%s: line %zu: warning: this "
		    "looks like a row of units; delete it, or it is bought "
		    "like the others", c->batch->path, c->units_line);
	for (size_t i = 0; i < REPEATS_MAX; i++) {
		const char *names = c->redo[i].names;

		for (size_t at = 0; !is_quiet && !c->redo[i].is_whole &&
		    at < c->redo[i].len; at += strlen(names + at) + 1) {
			if (c->redo[i].is_found[at])
				continue;
			cli_fail(c->batch->cli, NULL, "--redo: no row%s has "
			    "the name \"%s\"; results.csv lists the names",
			    rows_describe_scope(c->batch), names + at);
			missing++;
		}
		mem_free(c->redo[i].names);
		mem_free(c->redo[i].is_found);
	}
	while (c->nwarned > 0)
		mem_free(c->warned[--c->nwarned]);
	mem_free(c);
	return missing;
}

static bool
ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) &&
	    strcmp(text + strlen(text) - strlen(end), end) == 0;
}

int
check_endpoint(const struct batch *b)
{
	const struct jtext url =
	    jtext_child(jtext_of(&b->request.rules), "url");

	if (b->sheet.endpoint[0] == '\0' || url.at == NULL)
		return 0;

	SCOPED_TEXT char *path = json_text_dup(url);

	if (ends_with(path, b->sheet.endpoint) ||
	    ends_with(b->sheet.endpoint, path))
		return 0;
	cli_fail(b->cli, "name a kind for that API; nothing was bought",
	    "%s: line %u: the requests are for %s, but the kind %s sends to %s",
	    b->path, b->slots[0].line, b->sheet.endpoint, b->kind, path);
	return EXIT_CODE_FAILED;
}

/*
 * chain.c - one batch feeds the next through the column "file" of its listing.
 *
 * A media batch notes that column's title in its directory.  A sheet there has
 * an empty cell for a row without a result, and a request without its picture
 * would be a useless purchase, so such a row is left out.
 */
#include <string.h>

#include "common/choice.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/batch/batch.h"

#define MARKER	".payonce-media"

static char *
read_marker(const char *dir)
{
	char path[PATH_MAX + sizeof(MARKER)], *title = NULL;

	(void)snprintf(path, sizeof(path), "%s/" MARKER, dir);
	if (dir[0] == '\0' || fd_read_file(path, NAME_MAX, &title, NULL) != 0)
		return NULL;
	return title;
}

bool
chain_is_media(const struct batch *b)
{
	SCOPED_TEXT char *title = read_marker(b->out);

	return title != NULL;
}

int
chain_mark(const struct batch *b, const char *title)
{
	if (fd_replace_file(b->out, MARKER, title) != 0)
		return output_fail(b);
	return 0;
}

void
chain_begin(struct batch *b, struct chain *c)
{
	*c = (struct chain){
	    .title = read_marker(b->request.attachments.roots[0]) };
	if (c->title != NULL && strcmp(basename(b->path), "results.csv") == 0) {
		mem_free(c->title);
		c->title = mem_strdup("file");
		c->must_be_used = true;
	}
}

/* results.csv has always been a possible input, also for reading its errors. */
static bool
is_used(const struct batch *b)
{
	return strcasestr(buf_text(&b->request.settings), "{{file}}") != NULL ||
	    strcasestr(buf_text(&b->request.template), "{{file}}") != NULL ||
	    fill_is_listed(b->sheet.attach_columns, "file") ||
	    (b->prompt.text != NULL && strcasestr(b->prompt.text, "{{file}}"));
}

bool
chain_leaves_out(struct batch *b, struct chain *c, struct row *r)
{
	if (c->title == NULL)
		return false;

	const struct field *f = fill_field(r, c->title, strlen(c->title));
	const size_t len = strlen(c->names);
	char name[ROW_NAME_MAX];

	if (f == NULL || f->text[0] != '\0' || (c->must_be_used && !is_used(b)))
		return false;
	key_find_name(b, r, "name");
	if (r->name != NULL && r->name->text[0] != '\0')
		(void)strlcpy(name, r->name->text, sizeof(name));
	else
		(void)snprintf(name, sizeof(name), "line %zu", r->line);
	if (c->named == c->count && len + strlen(name) + 2 < sizeof(c->names)) {
		(void)snprintf(c->names + len, sizeof(c->names) - len, "%s%s",
		    text_if(len > 0, ", "), name);
		c->named++;
	}
	c->count++;
	return true;
}

void
chain_end(const struct batch *b, struct chain *c)
{
	SCOPED_TEXT char *names = term_clean(c->names);
	char more[48] = "";

	if (c->named < c->count)
		(void)snprintf(more, sizeof(more), " and %zu more",
		    c->count - c->named);
	if (c->count > 0)
		cli_fail(b->cli, NULL, "%s: %zu %s left out: %s%s", b->path,
		    c->count, plural(c->count, "row has no file, and is",
		    "rows have no file, and are"), names, more);
	mem_free(c->title);
}

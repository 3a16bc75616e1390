/*
 * xlsx_book.c - opens a workbook: its sheets, shared strings and styles.
 */
#include <sys/param.h>

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include <zip.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/mem.h"
#include "common/num.h"
#include "frontend/batch/xlsx/xlsx_parts.h"

enum { STRINGS_BYTES_MAX = 512 << 20, TABLE_BYTES_MAX = 32 << 20,
    LINKS_MAX = 4096, FORMAT_IDS = 1 << 16 };

/* A relationship of the package or of the workbook. */
struct link {
	char	id[64], type[32], path[XLSX_PATH_MAX];
};

struct opening {
	struct xlsx_book	*book;
	const char		*wanted;	/* the sheet's name, or NULL */
	char			 dir[XLSX_PATH_MAX];	/* "" or "xl/" */
	struct buf		 links;		/* of struct link */
	char			**codes;	/* custom formats by id */
	int64_t			 last_id;	/* of those */
	struct buf		 style_ids;	/* of int64_t */
	bool			 is_in_formats, is_in_styles;
	bool			 is_in_text, is_phonetic;
};

static void
list_init(struct xlsx_list *l, size_t max)
{
	buf_init(&l->text, max);
	buf_init(&l->offsets, max / 4);
}

static void
list_done(struct xlsx_list *l)
{
	buf_done(&l->text);
	buf_done(&l->offsets);
}

static int
list_begin_item(struct xlsx_list *l)
{
	const uint32_t at = (uint32_t)buf_left(&l->text) + 1;

	if (buf_putc(&l->text, '\0') != 0)
		return PO_ENOMEM;
	return buf_put(&l->offsets, &at, sizeof(at));
}

const char *
xlsx_list_at(const struct xlsx_list *l, const char *number)
{
	const uint32_t *offsets = (const void *)l->offsets.data;
	int64_t n;

	if (num_parse_i64(number, 0, INT32_MAX, &n) != 0 ||
	    (size_t)n >= buf_left(&l->offsets) / sizeof(*offsets))
		return NULL;
	return buf_text(&l->text) + offsets[n];
}

static void
on_link(void *arg, const char *name, const char **attributes)
{
	struct opening *o = arg;
	const char *target = xlsx_attribute(attributes, "Target");
	struct link l = { .id = "" };

	if (strcmp(name, "Relationship") != 0)
		return;
	(void)strlcpy(l.id, xlsx_attribute(attributes, "Id"), sizeof(l.id));
	(void)strlcpy(l.type, basename(xlsx_attribute(attributes, "Type")),
	    sizeof(l.type));
	if (strncmp(target, "./", 2) == 0)
		target += 2;
	if (strncmp(target, "../", 3) == 0)
		target += 2;
	(void)strlcpy(l.path, text_if(*target != '/', o->dir), sizeof(l.path));
	(void)strlcat(l.path, target + (*target == '/'), sizeof(l.path));
	/* Some programs write the whole path without its leading slash. */
	if (!xlsx_has_part(o->book, l.path) && xlsx_has_part(o->book, target))
		(void)strlcpy(l.path, target, sizeof(l.path));
	if (buf_put(&o->links, &l, sizeof(l)) != 0)
		(void)xlsx_fail(o->book, PO_ERANGE, "it has more than %d "
		    "sheets", LINKS_MAX);
}

/* id NULL: any. */
static const char *
find_link(const struct opening *o, const char *type, const char *id)
{
	const struct link	*l = (const void *)o->links.data;

	for (size_t i = 0; i < buf_left(&o->links) / sizeof(*l); i++)
		if (strcmp(l[i].type, type) == 0 &&
		    (id == NULL || strcmp(l[i].id, id) == 0))
			return l[i].path;
	return NULL;
}

static void
take_sheet(struct opening *o, const char **attributes)
{
	struct xlsx_book *b = o->book;
	const char *name = xlsx_attribute(attributes, "name");
	const char *state = xlsx_attribute(attributes, "state");
	const char *path = find_link(o, "worksheet",
	    xlsx_attribute(attributes, "id"));
	const size_t len = strlen(b->report->sheets);
	const bool is_first = b->report->nsheets == 0;
	const bool is_hidden = strcasestr(state, "hidden") != NULL;

	if (path == NULL)	/* a chart or a macro */
		return;
	b->report->nsheets++;
	(void)snprintf(b->report->sheets + len, sizeof(b->report->sheets) - len,
	    "%s\"%s\"%s", text_if(!is_first, ", "), name,
	    text_if(is_hidden, " (hidden)"));
	if (o->wanted == NULL && is_first && is_hidden)
		(void)strlcpy(b->report->hidden_sheet, name, XLSX_NAME_MAX);
	if (b->sheet_path[0] != '\0' || (o->wanted == NULL && is_hidden))
		return;
	if (o->wanted != NULL && strcasecmp(name, o->wanted) != 0)
		return;
	(void)strlcpy(b->sheet_path, path, sizeof(b->sheet_path));
	(void)strlcpy(b->report->sheet, name, XLSX_NAME_MAX);
}

static void
on_workbook(void *arg, const char *name, const char **attributes)
{
	struct opening	*o = arg;
	const char	*epoch = xlsx_attribute(attributes, "date1904");

	if (strcmp(name, "sheet") == 0) {
		take_sheet(o, attributes);
	} else if (strcmp(name, "workbookPr") == 0 && *epoch != '\0') {
		o->book->is_1904 = xlsx_is_true(epoch);
		o->book->was_1904 = strcasecmp(epoch, "false") != 0;
	} else if (strcmp(name, "calcPr") == 0) {
		o->book->is_recalculated = xlsx_is_true(xlsx_attribute(
		    attributes, "fullCalcOnLoad"));
	}
}

static void
check_room(struct opening *o, int rc, const char *what)
{
	if (rc != 0)
		(void)xlsx_fail(o->book, PO_ERANGE, "its %s", what);
}

#define TOO_MANY_STRINGS	"shared strings exceed 512 MB"
#define TOO_MANY_STYLES		"styles exceed 32 MB"

static void
on_string_start(void *arg, const char *name, const char **attributes)
{
	struct opening	*o = arg;

	(void)attributes;
	if (strcmp(name, "si") == 0)
		check_room(o, list_begin_item(&o->book->strings),
		    TOO_MANY_STRINGS);
	o->is_phonetic |= strcmp(name, "rPh") == 0;
	o->is_in_text = strcmp(name, "t") == 0 && !o->is_phonetic;
}

static void
on_string_end(void *arg, const char *name)
{
	struct opening	*o = arg;

	o->is_phonetic &= strcmp(name, "rPh") != 0;
	o->is_in_text = false;
}

static void
on_string_text(void *arg, const char *text, size_t len)
{
	struct opening	*o = arg;

	if (o->is_in_text)
		check_room(o, buf_put(&o->book->strings.text, text, len),
		    TOO_MANY_STRINGS);
}

static void
on_style_start(void *arg, const char *name, const char **attributes)
{
	struct opening *o = arg;
	int64_t id = 0;

	(void)num_parse_i64(xlsx_attribute(attributes, "numFmtId"), 0,
	    FORMAT_IDS - 1, &id);
	o->is_in_formats |= strcmp(name, "numFmts") == 0;
	o->is_in_styles |= strcmp(name, "cellXfs") == 0;
	if (o->is_in_formats && strcmp(name, "numFmt") == 0) {
		const char *code = xlsx_attribute(attributes, "formatCode");

		o->last_id = MAX(id, o->last_id);
		mem_free(o->codes[id]);
		o->codes[id] = mem_strndup(code,
		    strnlen(code, XLSX_CODE_MAX - 1));
	} else if (o->is_in_styles && strcmp(name, "xf") == 0) {
		check_room(o, buf_put(&o->style_ids, &id, sizeof(id)),
		    TOO_MANY_STYLES);
	}
}

static void
on_style_end(void *arg, const char *name)
{
	struct opening	*o = arg;

	o->is_in_formats &= strcmp(name, "numFmts") != 0;
	o->is_in_styles &= strcmp(name, "cellXfs") != 0;
}

static void
read_styles(struct opening *o, const char *path)
{
	struct xlsx_book *b = o->book;

	o->codes = mem_array(FORMAT_IDS, sizeof(*o->codes));
	(void)xlsx_parse(b, path, &(struct xlsx_handlers){ on_style_start,
	    on_style_end, NULL }, o);

	const int64_t *ids = (const void *)o->style_ids.data;

	for (size_t i = 0; b->rc == 0 &&
	    i < buf_left(&o->style_ids) / sizeof(*ids); i++) {
		const char *code = text_or(o->codes[ids[i]],
		    xlsx_builtin_format(ids[i]));

		check_room(o, list_begin_item(&b->formats), TOO_MANY_STYLES);
		check_room(o, buf_puts(&b->formats.text, code),
		    TOO_MANY_STYLES);
	}
	for (int64_t i = 0; i <= o->last_id; i++)
		mem_free(o->codes[i]);
	mem_free(o->codes);
}

static void
read_workbook(struct opening *o)
{
	const struct xlsx_handlers links = { on_link, NULL, NULL };
	struct xlsx_book *b = o->book;
	char path[XLSX_PATH_MAX];
	char rels[2 * XLSX_PATH_MAX + 16];

	if (xlsx_has_part(b, "_rels/.rels"))
		(void)xlsx_parse(b, "_rels/.rels", &links, o);
	(void)strlcpy(path, text_or(find_link(o, "officeDocument", NULL),
	    "xl/workbook.xml"), sizeof(path));
	if (!xlsx_has_part(b, path) || strcasestr(path, ".bin") != NULL)
		(void)xlsx_fail(b, PO_EINVAL, "it is an archive, but not an "
		    ".xlsx workbook");
	(void)strlcpy(o->dir, path, (size_t)(basename(path) - path) + 1);
	(void)snprintf(rels, sizeof(rels), "%s_rels/%s.rels", o->dir,
	    basename(path));
	buf_reset(&o->links);
	(void)xlsx_parse(b, rels, &links, o);
	(void)xlsx_parse(b, path, &(struct xlsx_handlers){ on_workbook, NULL,
	    NULL }, o);
	if (b->report->nsheets == 0)
		(void)xlsx_fail(b, PO_EINVAL, "it has no worksheet");
	else if (b->sheet_path[0] == '\0')
		(void)xlsx_fail(b, PO_ENOENT, "it has no such sheet, but %s",
		    b->report->sheets);
}

/* Both parts are optional, and not every program links to them. */
static const char *
find_table(const struct opening *o, const char *type, const char *usual)
{
	const char *path = find_link(o, type, NULL);

	if (path != NULL && xlsx_has_part(o->book, path))
		return path;
	return xlsx_has_part(o->book, usual) ? usual : NULL;
}

static void
convert(struct opening *o, FILE *out)
{
	struct xlsx_book	*b = o->book;
	const char		*path;

	read_workbook(o);
	if ((path = find_table(o, "sharedStrings", "xl/sharedStrings.xml")))
		(void)xlsx_parse(b, path, &(struct xlsx_handlers){
		    on_string_start, on_string_end, on_string_text }, o);
	if ((path = find_table(o, "styles", "xl/styles.xml")) != NULL)
		read_styles(o, path);
	if (b->rc == 0 && xlsx_write_sheet(b, out) == PO_EOF)
		(void)xlsx_fail(b, PO_ENOENT, "the sheet \"%s\" is empty; its "
		    "sheets are %s", b->report->sheet, b->report->sheets);
	xlsx_find_pictures(b);
}

int
xlsx_convert(int fd, const char *sheet, enum xlsx_reading reading, FILE *out,
    struct buf *sources, struct xlsx_report *report)
{
	struct xlsx_book b =
	    { .report = report, .sources = sources, .reading = reading };
	struct opening o = { .book = &b, .wanted = sheet };
	int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

	*report = (struct xlsx_report){ .hidden_rows = 0 };
	if (copy != -1)
		b.zip = zip_fdopen(copy, 0, NULL);
	if (b.zip == NULL) {
		fd_close(&copy);
		return xlsx_fail(&b, PO_ECORRUPT, "the archive is incomplete "
		    "or damaged");
	}
	list_init(&b.strings, STRINGS_BYTES_MAX);
	list_init(&b.formats, TABLE_BYTES_MAX);
	buf_init(&o.links, LINKS_MAX * sizeof(struct link));
	buf_init(&o.style_ids, TABLE_BYTES_MAX);
	convert(&o, out);
	buf_done(&o.style_ids);
	buf_done(&o.links);
	list_done(&b.formats);
	list_done(&b.strings);
	zip_discard(b.zip);
	return b.rc;
}

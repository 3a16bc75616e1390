/*
 * xlsx_write.c - writes a workbook; see xlsx_write.h.
 *
 * The sheet has inline strings and is spooled to a temporary file, so memory
 * does not grow with the rows.
 */
#include "frontend/batch/xlsx/xlsx_write.h"

#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <zip.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"

#define XML	"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
#define SCHEMAS	"http://schemas.openxmlformats.org/"
#define MAIN	" xmlns=\"" SCHEMAS "spreadsheetml/2006/main\""
#define LINKS	SCHEMAS "officeDocument/2006/relationships"
#define TYPES	"application/vnd.openxmlformats-"
#define PART(path, type)						\
	"<Override PartName=\"/xl/" path "\" ContentType=\"" TYPES	\
	"officedocument.spreadsheetml." type "+xml\"/>"
#define LINK(id, type, path)						\
	"<Relationship Id=\"" id "\" Type=\"" LINKS "/" type		\
	"\" Target=\"" path "\"/>"
#define LINK_LIST(links)						\
	XML "<Relationships xmlns=\"" SCHEMAS "package/2006/relationships\">" \
	links "</Relationships>"
#define SHEET	"worksheets/sheet1.xml"

enum { FORMATS_MAX = 200, FIRST_FORMAT_ID = 164, TEXT_FORMAT_ID = 49 };
enum style { STYLE_PLAIN, STYLE_HEADER, STYLE_TEXT, STYLE_PROSE, STYLES };
/* Some versions of Excel show a longer cell of the format Text as #####. */
enum { TEXT_FORMAT_MAX = 255 };

struct xlsx_writer {
	FILE	*sheet;
	size_t	 columns, cells;
	char	*formats[FORMATS_MAX];
	int	 nformats;
};

static const char *const	fixed_parts[][2] = {
	{ "[Content_Types].xml", XML "<Types xmlns=\"" SCHEMAS "package/2006/"
	    "content-types\"><Default Extension=\"rels\" ContentType=\"" TYPES
	    "package.relationships+xml\"/><Default Extension=\"xml\" "
	    "ContentType=\"application/xml\"/>"
	    PART("workbook.xml", "sheet.main")
	    PART(SHEET, "worksheet") PART("styles.xml", "styles") "</Types>" },
	{ "_rels/.rels",
	    LINK_LIST(LINK("rId1", "officeDocument", "xl/workbook.xml")) },
	{ "xl/_rels/workbook.xml.rels", LINK_LIST(LINK("rId1", "worksheet",
	    SHEET) LINK("rId2", "styles", "styles.xml")) },
	{ "xl/workbook.xml", XML "<workbook" MAIN " xmlns:r=\"" LINKS "\">"
	    "<bookViews><workbookView/></bookViews><sheets><sheet name="
	    "\"answers\" sheetId=\"1\" r:id=\"rId1\"/></sheets></workbook>" }
};

struct xlsx_writer *
xlsx_writer_new(const size_t *widths, size_t columns)
{
	FILE *sheet = tmpfile();

	if (sheet == NULL)
		return NULL;

	struct xlsx_writer *w = mem_alloc(sizeof(*w));

	w->sheet = sheet;
	w->columns = columns;
	(void)fputs(XML "<worksheet" MAIN "><sheetViews><sheetView "
	    "workbookViewId=\"0\"><pane ySplit=\"1\" topLeftCell=\"A2\" "
	    "activePane=\"bottomLeft\" state=\"frozen\"/>"
	    "</sheetView></sheetViews><cols>",
	    w->sheet);
	for (size_t i = 1; i <= columns; i++)
		(void)fprintf(w->sheet, "<col min=\"%zu\" max=\"%zu\" "
		    "width=\"%zu\" customWidth=\"1\"/>", i, i, widths[i - 1]);
	(void)fputs("</cols><sheetData>", w->sheet);
	return w;
}

static void
begin_cell(struct xlsx_writer *w, int style, const char *type)
{
	const size_t row = w->cells / w->columns + 1;
	const size_t column = w->cells++ % w->columns + 1;
	char letters[16] = "", *first = letters + 15;

	if (column == 1)
		(void)fprintf(w->sheet, "%s<row r=\"%zu\">",
		    text_if(row > 1, "</row>"), row);
	for (size_t n = column; n > 0; n = (n - 1) / 26)
		*--first = (char)('A' + (n - 1) % 26);
	(void)fprintf(w->sheet, "<c r=\"%s%zu\" s=\"%d\" t=\"%s\">", first, row,
	    row == 1 ? STYLE_HEADER : style, type);
}

/* What XML cannot hold is written as _xHHHH_.  Returns the rest of the text. */
static const char *
put_escaped(FILE *out, const char *s)
{
	for (size_t units = 0; *s != '\0'; s++) {
		const unsigned char	 c = (unsigned char)*s;

		units += c >= 0xf0 ? 2 : (c & 0xc0) != 0x80;
		if (units > XLSX_CELL_MAX)
			break;
		if (c == '&' || c == '<' || c == '>' || c == '"' || c == '\r')
			(void)fprintf(out, "&#%d;", c);
		else if ((c < ' ' && c != '\n' && c != '\t') || (c == '_' &&
		    s[1] == 'x' && strspn(s + 2, "0123456789abcdefABCDEF") ==
		    4))
			(void)fprintf(out, "_x%04X_", c);
		else if (c == 0xef && s[1] == '\xbf' && (s[2] | 1) == '\xbf') {
			s += 2;
			(void)fputs(*s == '\xbe' ? "_xFFFE_" : "_xFFFF_", out);
		} else
			(void)putc_unlocked(c, out);
	}
	return s;
}

bool
xlsx_write_text(struct xlsx_writer *w, const char *text)
{
	if (*text == '\0') {
		begin_cell(w, STYLE_PLAIN, "n");
		(void)fputs("</c>", w->sheet);
		return true;
	}
	begin_cell(w, strlen(text) > TEXT_FORMAT_MAX ? STYLE_PROSE : STYLE_TEXT,
	    "inlineStr");
	(void)fputs("<is><t xml:space=\"preserve\">", w->sheet);
	text = put_escaped(w->sheet, text);
	(void)fputs("</t></is></c>", w->sheet);
	return *text == '\0';
}

/* Beyond the formats that a workbook may have, a number is shown bare. */
static int
style_of(struct xlsx_writer *w, const char *format)
{
	for (int i = 0; i < w->nformats; i++)
		if (strcmp(w->formats[i], format) == 0)
			return STYLES + i;
	if (*format == '\0' || w->nformats == FORMATS_MAX)
		return STYLE_PLAIN;
	w->formats[w->nformats] = mem_strdup(format);
	return STYLES + w->nformats++;
}

void
xlsx_write_number(struct xlsx_writer *w, const char *number, const char *format)
{
	begin_cell(w, style_of(w, format), "n");
	(void)fprintf(w->sheet, "<v>%s</v></c>", number);
}

void
xlsx_write_bool(struct xlsx_writer *w, bool value)
{
	begin_cell(w, STYLE_PLAIN, "b");
	(void)fprintf(w->sheet, "<v>%d</v></c>", value);
}

static FILE *
write_styles(const struct xlsx_writer *w)
{
	FILE *out = tmpfile();

	if (out == NULL)
		return NULL;
	(void)fprintf(out, XML "<styleSheet" MAIN "><numFmts count=\"%d\">",
	    w->nformats);
	for (int i = 0; i < w->nformats; i++) {
		(void)fprintf(out, "<numFmt numFmtId=\"%d\" formatCode=\"",
		    FIRST_FORMAT_ID + i);
		(void)put_escaped(out, w->formats[i]);
		(void)fputs("\"/>", out);
	}
	(void)fprintf(out, "</numFmts><fonts count=\"2\"><font><sz val=\"11\"/>"
	    "<name val=\"Calibri\"/></font><font><b/><sz val=\"11\"/><name val="
	    "\"Calibri\"/></font></fonts><fills count=\"2\"><fill><patternFill "
	    "patternType=\"none\"/></fill><fill><patternFill patternType="
	    "\"gray125\"/></fill></fills>"
	    "<borders count=\"1\"><border/></borders>"
	    "<cellStyleXfs count=\"1\"><xf numFmtId=\"0\" fontId=\"0\"/>"
	    "</cellStyleXfs><cellXfs count=\"%d\">", STYLES + w->nformats);
	for (int i = 0; i < STYLES + w->nformats; i++) {
		int format_id = 0;

		if (i >= STYLES)
			format_id = FIRST_FORMAT_ID + i - STYLES;
		else if (i == STYLE_TEXT)
			format_id = TEXT_FORMAT_ID;
		(void)fprintf(out, "<xf numFmtId=\"%d\" fontId=\"%d\" "
		    "xfId=\"0\" applyNumberFormat=\"1\" applyFont=\"1\" "
		    "applyAlignment=\"1\"><alignment vertical=\"top\" "
		    "wrapText=\"%d\"/></xf>", format_id, i == STYLE_HEADER,
		    i > STYLE_PLAIN && i < STYLES);
	}
	(void)fputs("</cellXfs><cellStyles count=\"1\">"
	    "<cellStyle name=\"Normal\" "
	    "xfId=\"0\" builtinId=\"0\"/></cellStyles></styleSheet>", out);
	return out;
}

/* The archive as a source for libzip: an empty file that it may write. */
static zip_int64_t
on_archive(void *arg, void *data, zip_uint64_t len, zip_source_cmd_t command)
{
	const zip_source_args_seek_t	*seek = data;
	FILE				*out = arg;

	switch (command) {
	case ZIP_SOURCE_SUPPORTS:
		return ZIP_SOURCE_SUPPORTS_WRITABLE;
	case ZIP_SOURCE_STAT:
		zip_stat_init(data);
		((zip_stat_t *)data)->valid = ZIP_STAT_SIZE;
		return sizeof(zip_stat_t);
	case ZIP_SOURCE_WRITE:
		return fwrite(data, 1, len, out) == len ? (zip_int64_t)len : -1;
	case ZIP_SOURCE_SEEK_WRITE:
		return fseeko(out, seek->offset, seek->whence);
	case ZIP_SOURCE_TELL_WRITE:
		return ftello(out);
	case ZIP_SOURCE_ERROR:
		memcpy(data, (int []){ ZIP_ER_WRITE, errno }, 2 * sizeof(int));
		return 2 * sizeof(int);
	default:
		return 0;
	}
}

static bool
add_part(zip_t *zip, const char *name, zip_source_t *source)
{
	if (source == NULL)
		return false;

	const zip_int64_t index = zip_file_add(zip, name, source, 0);

	if (index < 0) {
		zip_source_free(source);
		return false;
	}
	/* The default level is the slowest. */
	return zip_set_file_compression(zip, (zip_uint64_t)index,
	    ZIP_CM_DEFLATE, 3) == 0;
}

/* Takes the file. */
static bool
add_file(zip_t *zip, const char *name, FILE *file)
{
	zip_source_t	*source = NULL;

	if (file != NULL && (zip == NULL || fflush(file) != 0 || ferror(file) ||
	    fseeko(file, 0, SEEK_SET) != 0 ||
	    (source = zip_source_filep(zip, file, 0, -1)) == NULL))
		(void)fclose(file);
	return add_part(zip, name, source);
}

int
xlsx_writer_end(struct xlsx_writer *w, FILE *out)
{
	zip_source_t *target = NULL;
	zip_t *zip = NULL;

	if (out != NULL)
		target = zip_source_function_create(on_archive, out, NULL);
	if (target != NULL)
		zip = zip_open_from_source(target, ZIP_CREATE | ZIP_TRUNCATE,
		    NULL);

	bool is_ok = zip != NULL;

	for (size_t i = 0; i < countof(fixed_parts); i++)
		is_ok = is_ok && add_part(zip, fixed_parts[i][0],
		    zip_source_buffer(zip, fixed_parts[i][1],
		    strlen(fixed_parts[i][1]), 0));
	(void)fputs("</row></sheetData></worksheet>", w->sheet);
	is_ok = add_file(zip, "xl/" SHEET, w->sheet) && is_ok &&
	    add_file(zip, "xl/styles.xml", write_styles(w)) &&
	    zip_close(zip) == 0;
	if (zip == NULL)
		zip_source_free(target);
	else if (!is_ok)
		zip_discard(zip);
	while (w->nformats > 0)
		mem_free(w->formats[--w->nformats]);
	mem_free(w);
	return is_ok ? 0 : PO_EIO;
}

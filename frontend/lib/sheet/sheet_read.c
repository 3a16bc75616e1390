/*
 * sheet_read.c - a pull reader on libcsv, with delimiter and header detection.
 */
#include <sys/param.h>

#include <ctype.h>
#include <string.h>

#include <csv.h>

#include "common/err.h"
#include "common/mem.h"
#include "frontend/lib/sheet/sheet.h"

enum { COLUMNS_MAX = 1024, ROW_MAX = 16 << 20, SAMPLE_ROWS = 40 };

struct sheet_parser {
	FILE			*file;
	struct csv_parser	 csv;
	struct buf		 row;		/* cells, each with its NUL */
	size_t			 count;		/* cells in the row */
	size_t			 filled;	/* those that are not empty */
	size_t			 width;		/* up to the last of those */
	size_t			 first;		/* the first of those */
	size_t			 named;		/* the width of the header */
	size_t			 line;
	bool			 is_grid;
	bool			 is_after_cr;
	bool			 is_unquoted;	/* quotes are text */
	bool			 is_complete;
	bool			 is_too_large;
	char			 empty[1];
	char			*cells[COLUMNS_MAX];
	char			*columns[COLUMNS_MAX];
};

/* How the first rows look with one delimiter. */
struct layout {
	char	delimiter;
	size_t	header;		/* its index among the non-empty rows */
	size_t	score;
};

static int
fail(struct sheet *s, int code, const char *why)
{
	(void)snprintf(s->error, sizeof(s->error), "line %zu: %s", s->line,
	    why);
	return code;
}

static void
on_cell(void *text, size_t len, void *arg)
{
	struct sheet_parser	*p = arg;

	if (p->count == COLUMNS_MAX)
		p->is_too_large |= len > 0;
	else if ((len > 0 && buf_put(&p->row, text, len) != 0) ||
	    buf_putc(&p->row, '\0') != 0)
		p->is_too_large = true;
	else
		p->count++;
}

static void
on_row(int terminator, void *arg)
{
	struct sheet_parser *p = arg;
	char *next = (char *)p->row.data;

	(void)terminator;
	p->is_complete = true;
	p->line += p->is_grid;
	for (size_t i = 0; i < p->count; i++) {
		char *cell = next;

		next += strlen(cell) + 1;
		if (p->is_grid && *cell == *SHEET_MERGED) {
			p->cells[i] = p->empty;
			if (p->named > 0)
				p->cells[i] = decode_trim(cell + 1);
			continue;
		}
		p->cells[i] = decode_trim(cell);
		if (p->cells[i][0] != '\0') {
			if (p->filled++ == 0)
				p->first = i;
			p->width = i + 1;
		}
	}
}

/* Gives the parser a byte or EOF.  False: its quotes are wrong. */
static bool
feed(struct sheet_parser *p, int c)
{
	const char byte = (char)c;

	if (c == EOF)
		return csv_fini(&p->csv, on_cell, on_row, p) == 0;
	return csv_parse(&p->csv, &byte, 1, on_cell, on_row, p) == 1;
}

/* Returns CRLF and CR as LF, so that a cell is the same on every platform. */
static int
next_byte(struct sheet_parser *p)
{
	int	 c = getc_unlocked(p->file);

	if (c == '\n' && p->is_after_cr)
		c = getc_unlocked(p->file);
	p->is_after_cr = c == '\r';
	if (c == '\r')
		c = '\n';
	p->line += c == '\n' && !p->is_grid;
	return c;
}

static int
read_row(struct sheet *s)
{
	struct sheet_parser *p = s->parser;

	buf_reset(&p->row);
	p->count = p->filled = p->width = 0;
	p->is_complete = p->is_too_large = false;
	s->line = p->line;
	s->digest = SHEET_DIGEST;
	for (size_t len = 0; !p->is_complete && len < ROW_MAX; len++) {
		int c = next_byte(p);
		char byte = (char)c;

		/*
		 * A quote in an unquoted cell is text (5" nails).  A stray one
		 * in a quoted cell would swallow the following rows.
		 */
		(void)csv_set_opts(&p->csv, CSV_REPALL_NL | (p->csv.quoted ?
		    CSV_STRICT | CSV_STRICT_FINI : 0));
		if (!feed(p, c))
			return fail(s, PO_EINVAL, "a quoted cell is not "
			    "closed, or contains a quote that is not doubled");
		if (c == EOF && ferror(p->file))
			return fail(s, PO_EIO, "the file cannot be read");
		if (c == EOF && !p->is_complete)
			return 0;
		if (!p->is_complete)
			s->digest = sheet_digest(s->digest, &byte, 1);
	}
	if (!p->is_complete || p->is_too_large)
		return fail(s, PO_EINVAL,
		    "the row exceeds the limit of 16 MB or 1024 columns");
	return 1;
}

static int
read_filled_row(struct sheet *s)
{
	int	 rc;

	do {
		rc = read_row(s);
	} while (rc == 1 && (s->parser->filled == 0 || (s->line == 1 &&
	    strncmp(s->parser->cells[0], "sep=", 4) == 0)));
	return rc;
}

static void
restart(struct sheet *s, char delimiter)
{
	struct sheet_parser	*p = s->parser;

	csv_free(&p->csv);
	(void)csv_init(&p->csv, 0);
	csv_set_delim(&p->csv, (unsigned char)delimiter);
	if (p->is_unquoted && delimiter == '\t')
		csv_set_quote(&p->csv, '\0');
	csv_set_blk_size(&p->csv, 65536);
	(void)fseek(p->file, 0, SEEK_SET);
	p->line = 1;
	p->is_after_cr = false;
	s->delimiter = delimiter;
}

static bool
is_same_name(const char *a, const char *b)
{
	for (;; a++, b++) {
		a += strspn(a, " _-");
		b += strspn(b, " _-");
		if (tolower((unsigned char)*a) != tolower((unsigned char)*b))
			return false;
		if (*a == '\0')
			return true;
	}
}

static size_t
count_hints(const struct sheet_parser *p, const char *const *hints)
{
	size_t	 n = 0;

	for (; hints != NULL && *hints != NULL; hints++)
		for (size_t i = 0; i < p->width; i++)
			n += is_same_name(p->cells[i], *hints);
	return n;
}

/*
 * The header is the first row with the most hints.  Without any, it is the
 * first row that has as many values as half of the rows from there on.
 */
static struct layout
try_delimiter(struct sheet *s, char delimiter, const char *const *hints)
{
	struct layout	 l = { .delimiter = delimiter };
	size_t		 filled[SAMPLE_ROWS], count[SAMPLE_ROWS], n, hits = 0;

	restart(s, delimiter);
	for (n = 0; n < SAMPLE_ROWS && read_filled_row(s) == 1; n++) {
		size_t	 found = count_hints(s->parser, hints);

		filled[n] = s->parser->filled;
		count[n] = s->parser->count;
		if (found > hits) {
			hits = found;
			l.header = n;
		}
	}
	if (n == 0)
		return l;
	for (; hits == 0 && l.header + 1 < n; l.header++) {
		size_t	 wider = 0;

		for (size_t i = l.header; i < n; i++)
			wider += filled[i] > filled[l.header];
		if (2 * wider <= n - l.header)
			break;
	}
	l.score = (2 * hits + (count[l.header] > 1)) * (SAMPLE_ROWS + 1);
	for (size_t i = l.header; i < n; i++)
		l.score += count[i] == count[l.header];
	return l;
}

/*
 * Many programs write TSV without quoting.  A file is read so if its quotes
 * make no sense otherwise, and all rows then have the header's width.
 */
static bool
is_unquoted(struct sheet *s, const char *const *hints)
{
	struct sheet_parser	*p = s->parser;
	struct layout		 l;
	size_t			 width = 0;
	int			 rc = 1;

	p->is_unquoted = true;
	l = try_delimiter(s, '\t', hints);
	restart(s, '\t');
	for (size_t n = 0; (rc = read_filled_row(s)) == 1; n++) {
		if (n == l.header)
			width = p->count;
		if (n >= l.header && (width < 2 || p->count != width))
			break;
	}
	p->is_unquoted = false;
	if (rc != 0)
		return false;
	restart(s, '\t');
	while ((rc = read_filled_row(s)) == 1)
		continue;
	return rc == PO_EINVAL;
}

static size_t
measure_grid(struct sheet *s, size_t header)
{
	size_t	 width = 0;

	restart(s, ',');
	for (size_t n = 0; read_filled_row(s) == 1; n++)
		if (n >= header && s->parser->width > width)
			width = s->parser->width;
	return width;
}

static int
open_sheet(struct sheet *s, FILE *file, const char *const *hints, bool is_grid)
{
	struct sheet_parser *p = mem_alloc(sizeof(*p));
	struct layout best = { .delimiter = ',' };
	int rc = 1;

	*s = (struct sheet){ .parser = p, .line = 1 };
	p->file = file;
	buf_init(&p->row, ROW_MAX);
	p->is_grid = is_grid;
	p->is_unquoted = !is_grid && is_unquoted(s, hints);
	for (const char *d = is_grid ? "," : ",;\t|"; *d != '\0'; d++) {
		struct layout l = try_delimiter(s, *d, hints);

		if (l.score > best.score)
			best = l;
	}

	const size_t width = is_grid ? measure_grid(s, best.header) : 0;

	restart(s, best.delimiter);
	for (size_t i = 0; rc == 1 && i <= best.header; i++)
		rc = read_filled_row(s);
	if (rc < 0)
		return rc;
	if (rc == 0)
		return fail(s, PO_EINVAL, "the file is empty");
	s->header_line = s->line;
	s->title_rows = best.header;
	s->columns = p->columns;
	s->cells = p->cells;
	p->named = p->width;
	s->ncolumns = MAX(width, p->named);
	for (size_t i = 0; i < s->ncolumns; i++)
		p->columns[i] = mem_strdup(i < p->named ? p->cells[i] : "");
	return 0;
}

int
sheet_open_file(struct sheet *s, FILE *file, const char *const *hints)
{
	return open_sheet(s, file, hints, false);
}

int
sheet_open_grid(struct sheet *s, FILE *file, const char *const *hints)
{
	return open_sheet(s, file, hints, true);
}

int
sheet_open(struct sheet *s, const char *path, const char *const *hints)
{
	FILE	*file;

	*s = (struct sheet){ .parser = NULL };
	if ((file = decode_open(path, s->error)) == NULL)
		return PO_EINVAL;
	return sheet_open_file(s, file, hints);
}

int
sheet_next(struct sheet *s)
{
	struct sheet_parser	*p = s->parser;
	bool			 is_header;
	int			 rc;

	do {
		if ((rc = read_filled_row(s)) != 1)
			return rc;
		if (p->width > s->ncolumns)
			return fail(s, PO_ERANGE, "the row has more cells than "
			    "the header; quote cells that contain the "
			    "delimiter");
		is_header = p->named > 1;
		for (size_t i = 0; i < s->ncolumns; i++) {
			if (i >= p->count)
				p->cells[i] = p->empty;
			is_header &= strcmp(p->cells[i], p->columns[i]) == 0;
		}
		/* A note beside the table may have a row of its own. */
	} while (is_header || p->first >= p->named);
	return 1;
}

int
sheet_column(const struct sheet *s, const char *name)
{
	for (size_t i = 0; i < s->ncolumns; i++)
		if (is_same_name(s->columns[i], name))
			return (int)i;
	return -1;
}

void
sheet_close(struct sheet *s)
{
	struct sheet_parser	*p = s->parser;

	if (p == NULL)
		return;
	for (size_t i = 0; i < s->ncolumns; i++)
		mem_free(p->columns[i]);
	csv_free(&p->csv);
	buf_done(&p->row);
	(void)fclose(p->file);
	mem_free(p);
	s->parser = NULL;
}

/*
 * xlsx_write.h - writes a workbook of one sheet, row by row.
 *
 * The first row is a frozen header.  No cell is ever a formula.  Errors are
 * remembered, and xlsx_writer_end() returns them.
 */
#ifndef PAYONCE_SHEET_XLSX_WRITE_H
#define PAYONCE_SHEET_XLSX_WRITE_H

#include <stdio.h>

#define XLSX_CELL_MAX	32767	/* UTF-16 code units */

struct xlsx_writer;

/* NULL with errno.  The widths of the columns are in characters. */
struct xlsx_writer	*xlsx_writer_new(const size_t *widths, size_t columns);
/* Each of these fills the next cell.  False: the text was cut to fit. */
bool	xlsx_write_text(struct xlsx_writer *, const char *text);
/* number is in JSON's syntax, and format a number format's code or "". */
void	xlsx_write_number(struct xlsx_writer *, const char *number,
	    const char *format);
void	xlsx_write_bool(struct xlsx_writer *, bool);
/* Writes the workbook to out, unless that is NULL, and frees; 0 or PO_EIO. */
int	xlsx_writer_end(struct xlsx_writer *, FILE *out);

#endif

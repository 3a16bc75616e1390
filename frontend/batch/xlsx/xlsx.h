/*
 * xlsx.h - converts a worksheet of an .xlsx workbook for sheet_open_grid().
 *
 * A cell becomes the text of its value: a number with at most 15 digits, a date
 * or time in ISO 8601's order, or a code with its leading zeros.
 */
#ifndef PAYONCE_SHEET_XLSX_H
#define PAYONCE_SHEET_XLSX_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/buf.h"

#define XLSX_NAME_MAX		128
#define XLSX_COLUMNS		1024
#define XLSX_UNCALCULATED	"#UNCALCULATED!"	/* a formula's cell */

enum xlsx_reading {
	XLSX_VALUES,
	XLSX_WITH_UNITS,	/* "$12.50" instead of "12.5" */
	/*
	 * Only the types: "n", a plain number and a space; "d" for any other
	 * numeric cell; "b"; or "s".  A number's format follows in hexadecimal.
	 */
	XLSX_TYPES
};

struct xlsx_report {
	char	sheet[XLSX_NAME_MAX];		/* that was read */
	char	hidden_sheet[XLSX_NAME_MAX];	/* that was skipped, or "" */
	char	sheets[300];			/* all, quoted */
	size_t	nsheets;
	size_t	hidden_rows;			/* with values; they are read */
	size_t	unknown_formats;		/* cells with a bare number */
	char	unknown_list[120];		/* the first: "B3, B7" */
	char	unknown_code[80];		/* of the very first */
	size_t	pictures;			/* which are not read */
	char	picture_cell[32];		/* of the first, or "" */
	/* By column, the first and the last row with a link; 0: none. */
	struct { uint32_t top, bottom; } links[XLSX_COLUMNS];
	char	error[512];
};

/*
 * Writes one CSV record for each row.  sheet is a name, or NULL for the first
 * visible one.  Returns 0, or a negative code with a message in the report;
 * PO_ENOENT means that another sheet must be named.  sources is NULL, or gets
 * a struct sheet_source for each record.
 */
int	 xlsx_convert(int fd, const char *sheet, enum xlsx_reading, FILE *out,
	    struct buf *sources, struct xlsx_report *);

#endif

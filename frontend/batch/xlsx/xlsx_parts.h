/*
 * xlsx_parts.h - what the files of the workbook reader share.
 *
 * Functions return 0, or a negative code with a message in the report.
 */
#ifndef PAYONCE_SHEET_XLSX_PARTS_H
#define PAYONCE_SHEET_XLSX_PARTS_H

#include <stdint.h>

#include "common/buf.h"
#include "frontend/batch/xlsx/xlsx.h"

#define XLSX_BYTES_MAX	(1 << 30)	/* of a part, and of the result */
#define XLSX_PATH_MAX	512
#define XLSX_CODE_MAX	1024		/* of a number format, with its NUL */
#define XLSX_NUMBER_MAX	64

/* In a section's pattern; XML cannot contain these characters. */
#define XLSX_ZERO	"\1"		/* a digit, or else 0 */
#define XLSX_DIGIT	"\2"		/* a digit, or else nothing */
#define XLSX_POINT	"\3"
#define XLSX_PLACES	XLSX_ZERO XLSX_DIGIT

enum { XLSX_UNKNOWN_FORMAT = 1 };

/* What a format shows of a date or time. */
struct xlsx_clock {
	bool	has_date, has_time, has_seconds, has_milliseconds;
	bool	is_elapsed, is_12_hours;
};

/* A part of a number format, between semicolons. */
struct xlsx_section {
	struct xlsx_clock clock;
	bool	if_less, if_equal, if_greater;	/* than the limit */
	double	limit;
	int	shift;		/* it shows the value times this power of 10 */
	bool	is_free;	/* its places do not lay out the digits */
	bool	is_text;
	bool	is_invalid;
	bool	is_first;
	bool	has_own_sign;	/* its literals stand for the minus */
	char	pattern[XLSX_CODE_MAX];		/* this member comes last */
};

/* Strings by number. */
struct xlsx_list {
	struct buf	text;		/* each with its NUL */
	struct buf	offsets;	/* of uint32_t */
};

struct xlsx_book {
	struct zip		*zip;
	struct xlsx_report	*report;
	struct buf		*sources;	/* or NULL */
	enum xlsx_reading	 reading;
	int			 rc;		/* the first failure */
	char			 sheet_path[XLSX_PATH_MAX];
	struct xlsx_list	 strings;	/* shared */
	struct xlsx_list	 formats;	/* the code of each style */
	bool			 is_1904;
	bool			 was_1904;	/* for xlsx2csv */
	bool			 is_recalculated;	/* when it is opened */
};

/* Names come without their prefix.  Any of the functions may be NULL. */
struct xlsx_handlers {
	void	(*start)(void *arg, const char *name, const char **attributes);
	void	(*end)(void *arg, const char *name);
	void	(*text)(void *arg, const char *text, size_t len);
};

/* xlsx_xml.c */

/* Keeps the first failure, which also ends xlsx_parse(). */
int	xlsx_fail(struct xlsx_book *, int code, const char *fmt, ...)
	    __attribute__((format(printf, 3, 4)));
bool	xlsx_has_part(const struct xlsx_book *, const char *path);
int	xlsx_parse(struct xlsx_book *, const char *path,
	    const struct xlsx_handlers *, void *arg);
/* "" if it is absent. */
const char	*xlsx_attribute(const char **attributes, const char *name);
bool	xlsx_is_true(const char *value);
/* Appends a text with its _xHHHH_ escapes decoded; 0 or PO_ENOMEM. */
int	xlsx_put_text(struct buf *, const char *);

/* xlsx_book.c */

/* NULL if there is no such number. */
const char	*xlsx_list_at(const struct xlsx_list *, const char *number);

/* xlsx_sheet.c */
int	xlsx_write_sheet(struct xlsx_book *, FILE *out);

/* xlsx_drawing.c: both count in the report */
void	xlsx_note_picture(struct xlsx_book *, int64_t column, int64_t row);
void	xlsx_find_pictures(struct xlsx_book *);

/* xlsx_format.c */

/* The code of a built-in format; "" if it shows a plain number. */
const char	*xlsx_builtin_format(int64_t id);
size_t	xlsx_character_len(const char *);
/* False, with the section "General", if the format cannot be interpreted. */
bool	xlsx_choose_section(const char *code, double value,
	    struct xlsx_section *ret);
/* False if the format shows a text as it is. */
bool	xlsx_text_section(const char *code, struct xlsx_section *ret);

/* xlsx_date.c: here and below, appending returns 0 or PO_ENOMEM */

/* Appends "YYYY-MM-DD" for days since 1899-12-30. */
int	xlsx_put_day(struct buf *, int64_t days);
bool	xlsx_is_moment(const struct xlsx_book *, const struct xlsx_clock *,
	    double value);
int	xlsx_put_moment(const struct xlsx_book *, struct xlsx_clock,
	    double value, struct buf *out);
/* The number that stands for an ISO 8601 date, time or duration. */
bool	xlsx_parse_iso(const struct xlsx_book *, const char *, double *ret);

/* xlsx_number.c */

bool	xlsx_parse_number(const char *, double *ret);
void	xlsx_spell_number(const char *stored, double value,
	    char ret[XLSX_NUMBER_MAX]);
/* May also return XLSX_UNKNOWN_FORMAT, after appending the bare number. */
int	xlsx_put_number(const struct xlsx_book *, const char *stored,
	    const char *code, struct buf *out);
int	xlsx_put_iso_date(const struct xlsx_book *, const char *stored,
	    const char *code, struct buf *out);
int	xlsx_put_string(const struct xlsx_book *, const char *stored,
	    const char *code, struct buf *out);

#endif

/*
 * statements.h - finds and extends the statements of a configuration's text.
 */
#ifndef PAYONCE_CLI_STATEMENTS_H
#define PAYONCE_CLI_STATEMENTS_H

#include <stddef.h>

#include "common/buf.h"

/* "KEY = VALUE" or "KEY [TITLE] { BODY }", as offsets into a text. */
struct statement {
	char	 key[64], title[64];
	size_t	 start, end;
	size_t	 body;			/* after the brace; 0: no section */
};

/*
 * Reads the one at an offset; false at the end of the text or a section.  The
 * text has no comments, as that of parse_read().
 */
bool	statement_read(const char *text, size_t at, struct statement *ret);

/* These take any text.  The title may be "". */

/* Finds a top-level section.  0 or PO_ENOENT. */
int	statement_find(const char *text, const char *key, const char *title,
	    struct statement *ret);
/*
 * A file may have only one section of a name, so this adds keys to that
 * section, or appends it.  No line moves.  0 or a PO_E code.
 */
int	statement_add_keys(struct buf *text, const char *key, const char *title,
	    const char *keys);

#endif

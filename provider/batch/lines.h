/*
 * lines.h - the lines of a vendor batch's results.
 *
 * The functions take the carrier's provider, and return 0 or a negative code.
 */
#ifndef PAYONCE_PROVIDER_BATCH_LINES_H
#define PAYONCE_PROVIDER_BATCH_LINES_H

#include "common/jtext.h"
#include "provider/provider.h"

/* Of several lines for one row, the one with the highest class counts. */
enum line_class {
	LINE_UNRUN,		/* free, and may be sent again */
	LINE_FREE,		/* failed or canceled at no cost */
	LINE_UNCLEAR,		/* proves nothing */
	LINE_PAID,		/* may be billed, and has no usable result */
	LINE_RESULT
};

struct line_verdict {
	enum line_class		 class;
	const char		*status;	/* for payonce.apply_lines() */
	const char		*reason;
	char			*detail;
	char			 cost[64];	/* "": unknown */
	char			*currency;
	struct cost_estimate	 partial;	/* if a fee has no price */
	bool			 has_files;
	struct poll_verdict	 response;	/* its result, if any */
};

/* lines.c */

/*
 * The number of the row that a clean line is about.  0 if it has an id that is
 * not ours, and -1 if it has none.
 */
int	carrier_row_of(const struct provider *, const char *own_id,
	    struct jtext line);
/* response, unless NULL, is the one that a splitter has taken out of line. */
int	line_read(const struct provider *, const struct task_context *,
	    struct jtext line, const struct answer *response,
	    struct line_verdict *ret);
void	line_verdict_done(struct line_verdict *);
/* Appends an element of a part's "lines", still open.  Ask buf_status(). */
void	line_put(size_t row, const struct line_verdict *, struct buf *out);
/* Appends a whole element for a row that was refused. */
void	line_put_refusal(size_t row, const char *reason, const char *detail,
	    struct buf *out);

/* splitter.c: separates a long line, piece by piece, from its response */

struct selector;

struct splitter {
	const struct selector	*path;
	struct buf		 rest;		/* with a stand-in for it */
	size_t			 depth;
	size_t			 matched;	/* segments of path */
	size_t			 string;	/* the last one, in rest */
	bool			 is_string;
	bool			 is_escaped;
	bool			 is_next;	/* a value on the path comes */
	bool			 is_inside;	/* the response */
	bool			 is_found;
};

void	splitter_init(struct splitter *, const struct provider *, size_t max);
/*
 * Gives the part of the piece that belongs to the response, which may be empty.
 * PO_ERANGE: the rest of the line is longer than max.
 */
int	splitter_put(struct splitter *, const char *, size_t,
	    struct jtext *ret);
void	splitter_done(struct splitter *);

#endif

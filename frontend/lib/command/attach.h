/*
 * attach.h - local files in an input: {"$file": "photo.png", "as": "auto"}.
 */
#ifndef PAYONCE_CLI_ATTACH_H
#define PAYONCE_CLI_ATTACH_H

#include <limits.h>

#include "common/jtext.h"
#include "frontend/lib/report/report.h"

#define INPUT_BYTES_MAX	(16 << 20)

struct attachment;

struct attachments {
	char			 roots[2][PATH_MAX];	/* "": unused */
	void			*by_path;		/* tsearch(3) */
	struct attachment	*list;
	size_t			 count;
	size_t			 input_bytes;	/* of the current input */
	char			 error[512];
};

/*
 * Files must lie under the directory of source (NULL: the current one) or
 * under extra, because the input may have been written by someone else.
 * Returns 0 or an exit code.
 */
int	attach_init(const struct cli *, struct attachments *,
	    const char *source, const char *extra);
/*
 * Copies an input or job to out, replacing each "$file" with a reference.
 * Returns 0, or a negative code with a message in error.  PO_EPERM says that a
 * local path stands in place of a URL.
 */
int	attach_rewrite(struct attachments *, struct jtext, struct buf *out);
/* Stores the files in the database; 0 or an exit code. */
int	attach_store(struct cli *, struct attachments *);
void	attach_done(struct attachments *);
/* All of the above for one JSON text, which is replaced; 0 or an exit code. */
int	attach_all(struct cli *, char **json, const char *source,
	    const char *extra);
/* The media type of a file that may be attached; NULL with error. */
const char	*attach_type(struct attachments *, const char *name);
/* Whether a text looks like the path of an image, clip, sound or PDF. */
bool	attach_is_media_path(const char *);

#endif

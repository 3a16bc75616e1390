/*
 * body.h - the body of an answer, kept whole whatever its size.
 *
 * A short one stays in memory.  A longer one goes to a file of its attempt as
 * it arrives, and only what can be looked into stays in memory: its JSON with
 * a mark in the place of each long run of base64 or hex.  So an answer of
 * 200 MB with eight pictures in it costs a few kilobytes here, and what was
 * paid for is on the disk before anybody judges it.
 *
 * JSON that is still too long (embeddings, log probabilities) is reduced to an
 * outline: long arrays lose the later elements that cannot hold a file.  Status
 * and usage can be read from the outline; the result is the file.
 */
#ifndef PAYONCE_WORKER_BODY_H
#define PAYONCE_WORKER_BODY_H

#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/jtext.h"
#include "transfer/artifact.h"

#define BODY_MEMORY	(64u << 10)	/* a longer one gets a file */
#define BODY_TEXT_MAX	(4u << 20)	/* JSON that can be looked into */
#define BODY_MARK	"payonce-bytes:"	/* KEY:FROM+LENGTH in file */

enum body_state {
	BODY_PLAIN,		/* between strings */
	BODY_STRING,
	BODY_ESCAPE,		/* behind a backslash in a string */
	BODY_BYTES,		/* in a string that only the file has */
	BODY_BYTES_ESCAPE,
	BODY_OVER		/* more text than can be looked into */
};

/* An open array or object of an outline. */
struct body_level {
	uint32_t	 count;		/* elements so far */
	uint32_t	 start;		/* of this element's comma in text */
	bool		 is_array;
};

struct body {
	const char	*state_dir;	/* borrowed; NULL: there is no file */
	uint64_t	 task;
	uint64_t	 attempt;
	const char	*said;		/* Content-Type, borrowed, or NULL */
	int64_t		 len;		/* bytes that came */
	size_t		 memory;	/* a longer one gets a file */
	bool		 is_events;	/* see body_expect_events() */
	struct buf	 text;
	struct artifact_file file;	/* dir NULL: not open */
	char		*path;		/* of the file once it is kept */

	enum body_state	 state;
	size_t		 string;	/* where this one begins in text */
	int64_t		 from;		/* where its bytes begin in the file */
	bool		 is_code;	/* not one blank yet */
	/* BODY_MARK and a random key, which a response cannot contain */
	char		 mark[sizeof(BODY_MARK) + 17];

	bool		 is_outline;
	size_t		 depth;
	struct body_level levels[JTEXT_DEPTH];
};

/* body.c */

/* body_init() says whose answer it will be; the strings are borrowed. */
void	body_init(struct body *, const char *state_dir, uint64_t task,
	    uint64_t attempt);
/*
 * Says that the body is a stream of events, which are read as they arrive.  It
 * stays in memory up to that length.  Of a longer one, text has the beginning.
 */
void	body_expect_events(struct body *, size_t memory);
/*
 * body_put() takes a piece.  PO_ENOMEM or PO_EIO (errno says why): it took
 * nothing of it, and the same piece may be tried again.
 */
int	body_put(struct body *, const void *, size_t);
/* body_is_cut(): text holds only the beginning of what came. */
bool	body_is_cut(const struct body *);
/*
 * body_keep() makes the whole body a durable file, path, with a name by its
 * type.  0, PO_ENOMEM or PO_EIO; it may be called again.  A file that was not
 * kept goes with body_done().
 */
int	body_keep(struct body *);
/* Hides the key in an error that is not kept yet.  0, PO_ENOMEM or PO_EIO. */
int	body_hide_key(struct body *, const char *key);
/* body_read() fills the body from a kept file.  0, PO_ENOMEM or PO_EIO. */
int	body_read(struct body *, const char *path);
/*
 * body_decode() writes the bytes that a mark of the text stands for.  0,
 * PO_ENOENT (it is no mark), PO_EINVAL, PO_ERANGE or PO_EIO.
 */
int	body_decode(const struct body *, const char *mark, enum artifact_code,
	    struct artifact_file *, void (*on_piece)(void *), void *arg);
/* body_has_mark() says whether a string of the text had bytes taken out. */
bool	body_has_mark(const struct body *, struct jtext string);
/*
 * body_restore() appends such a string as it came, as clean JSON.  0,
 * PO_ENOMEM, PO_EIO, PO_EINVAL or PO_ERANGE: it has more than max bytes.
 */
int	body_restore(const struct body *, struct jtext string, size_t max,
	    struct buf *out);
void	body_done(struct body *);

#endif

/*
 * jtext.h - JSON as checked text, looked into without building a tree.
 *
 * jtext_clean() checks a text once and makes it safe; every other function
 * takes only values of such a text.  Numbers keep their digits (an id of 20
 * digits is an id, not a double), memory is bounded by the text's length, and
 * the clean text is what PostgreSQL's jsonb takes.  What returns no code needs
 * no memory: a member is never "not there" because there was none.
 * Of a member that is there twice, the last one counts, as in jsonb.
 */
#ifndef PAYONCE_JTEXT_H
#define PAYONCE_JTEXT_H

#include <stddef.h>

#include "common/buf.h"

#define JTEXT_DEPTH	64
#define JTEXT_DEPTH_OWN	3	/* what we put around an answer */

/* A value: its text, borrowed from the clean text.  at NULL: not there. */
struct jtext {
	const char	*at;
	size_t		 len;
};

enum jtext_type {
	JTEXT_ABSENT,
	JTEXT_NULL,
	JTEXT_BOOL,
	JTEXT_NUMBER,
	JTEXT_STRING,
	JTEXT_ARRAY,
	JTEXT_OBJECT
};

struct jtext_iter {
	const char	*at;
	const char	*end;
	bool		 is_object;
};

/* What is wrong with a text, in words for its author. */
struct jtext_fault {
	size_t		 at;
	const char	*why;
	const char	*next;	/* what to do about it, or NULL */
};

/* jtext.c */

/*
 * jtext_clean() appends the value in s[0..len) to out: without blanks, with
 * U+FFFD for broken UTF-8, NUL and lone surrogates, and with numbers that
 * no decimal type holds as strings.  0, PO_EINVAL (no JSON), PO_ERANGE
 * (deeper than JTEXT_DEPTH) or PO_ENOMEM (also: more than out's cap).
 */
int	jtext_clean(const char *s, size_t len, struct buf *out);
/* jtext_clean_saved() takes JTEXT_DEPTH_OWN levels more. */
int	jtext_clean_saved(const char *s, size_t len, struct buf *out);

/*
 * jtext_check() is for a text that goes to the database as it is, so it refuses
 * what jtext_clean() would repair.  0 and the value's type, PO_ENOMEM, or with
 * a fault PO_EINVAL (no JSON) or PO_ERANGE (JSON that cannot be stored).
 */
int	jtext_check(const char *s, size_t len, enum jtext_type *ret_type,
	    struct jtext_fault *ret_fault);

struct jtext	jtext_of(const struct buf *clean);
enum jtext_type	jtext_type(struct jtext);
/* jtext_is_empty(): absent, null, "", [] or {} */
bool		jtext_is_empty(struct jtext);
void		jtext_iter_init(struct jtext_iter *, struct jtext);
/* ret_key may be NULL; of an array's elements it is absent. */
bool		jtext_iter_next(struct jtext_iter *, struct jtext *ret_key,
		    struct jtext *ret);
/* The value that begins at this place of a clean text, which ends at end. */
struct jtext	jtext_value_at(const char *at, const char *end);
/* jtext_child() is the member of that name, or the element of that index. */
struct jtext	jtext_child(struct jtext, const char *name);
bool		jtext_has(struct jtext object, struct jtext key);
/*
 * jtext_covers() says whether all has every value of part: an object may have
 * more members, a list may not be longer, and 1 is 1.0.
 */
bool		jtext_covers(struct jtext all, struct jtext part);
/* The same, but two values also agree if is_exempt() is true of them. */
bool		jtext_covers_except(struct jtext all, struct jtext part,
		    bool (*is_exempt)(struct jtext all, struct jtext part));
/* jtext_is() says whether it is a string of these characters. */
bool		jtext_is(struct jtext, const char *text);
bool		jtext_starts(struct jtext, const char *prefix);
/*
 * jtext_next_string() gives the next string in clean text, keys included, and
 * moves *at behind it.
 */
bool		jtext_next_string(const char **at, struct jtext *ret);
/* For a quote after the opening one of a string, in any text. */
bool		jtext_is_escaped(const char *quote);
/* jtext_put_text() appends a string's characters, else the JSON itself. */
int		jtext_put_text(struct jtext, struct buf *out);
/* jtext_dup_text() is the same in memory of its own: 0 or PO_ENOMEM. */
int		jtext_dup_text(struct jtext, char **ret);

#endif

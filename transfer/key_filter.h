/*
 * key_filter.h - passes a response on, and hides our key in its errors.
 *
 * Bytes that may be the key wait until their event or the response has ended,
 * and so is known to be an error or not.  A success keeps every byte.
 */
#ifndef PAYONCE_TRANSFER_KEY_FILTER_H
#define PAYONCE_TRANSFER_KEY_FILTER_H

#include "common/buf.h"
#include "provider/provider.h"

enum key_filter_form {
	KEY_FILTER_WHOLE,	/* nobody reads its start before its end */
	KEY_FILTER_LIVE,
	KEY_FILTER_EVENTS
};

/* The caller fills the first part, whose pointers are borrowed. */
struct key_filter {
	const struct provider	*provider;
	const char		*key;
	enum key_filter_form	 form;
	bool			 is_error;	/* it may be set at any time */
	void			(*put)(void *arg, const void *, size_t);
	void			*arg;

	struct buf		 text;		/* an unfinished event */
	size_t			 passed;	/* bytes of it that put has */
};

void	key_filter_feed(struct key_filter *, const void *, size_t);
/* Passes on what is left.  It may be called again. */
void	key_filter_end(struct key_filter *);
void	key_filter_done(struct key_filter *);

#endif

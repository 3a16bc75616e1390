/*
 * signed_url.h - removes the signatures from the URLs in a request.
 */
#ifndef PAYONCE_SIGNED_URL_H
#define PAYONCE_SIGNED_URL_H

#include "common/buf.h"

/*
 * Copies clean JSON to out, with each string that is a signed URL replaced by
 * its unsigned form.  Returns 1, or 0 with out empty if there is none, or
 * PO_ENOMEM.
 */
int	signed_url_strip(const char *json, struct buf *out);
/* The form of 0.14 and 0.15.  It lacks words that directly follow a link. */
int	signed_url_strip_0_15(const char *json, struct buf *out);
/* The form that releases before 0.14 stored.  It lacks words after a link. */
int	signed_url_strip_0_13(const char *json, struct buf *out);
/*
 * The same for every signed link anywhere in a string.  No key is made from
 * this form, which only finds the rows and calls that were signed anew.
 */
int	signed_url_strip_within(const char *json, struct buf *out);
/* Also recognizes signers whose parameters signed_url_strip() keeps. */
bool	signed_url_is_signed(const char *url);

#endif

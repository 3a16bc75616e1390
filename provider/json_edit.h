/*
 * json_edit.h - sets one member in a caller's JSON, and keeps its other bytes.
 */
#ifndef PAYONCE_PROVIDER_JSON_EDIT_H
#define PAYONCE_PROVIDER_JSON_EDIT_H

#include "common/buf.h"
#include "provider/price/pricelist.h"

/*
 * Appends the text with this JSON value at "a/b/c".  jtext_clean() must have
 * accepted the text.  Returns 0, PO_ENOMEM, or PO_EINVAL if the path leads
 * through a value that is neither an object nor null.
 */
[[nodiscard]] int json_edit_set(struct slice text, const char *path,
    const char *value, struct buf *out);

#endif

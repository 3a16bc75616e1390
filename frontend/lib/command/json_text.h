/*
 * json_text.h - the text of a JSON value, for programs that exit when an
 * allocation fails.
 */
#ifndef PAYONCE_COMMAND_JSON_TEXT_H
#define PAYONCE_COMMAND_JSON_TEXT_H

#include "common/jtext.h"

/* A string's characters, or else the JSON itself.  The caller frees it. */
[[nodiscard]] static inline char *
json_text_dup(struct jtext value)
{
	char *text = NULL;

	(void)jtext_dup_text(value, &text);
	return text;
}

#endif

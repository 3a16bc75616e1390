/*
 * output_text.h - finds a model's output in a response or an event, and
 * estimates its tokens.
 */
#ifndef PAYONCE_PROVIDER_PRICE_OUTPUT_TEXT_H
#define PAYONCE_PROVIDER_PRICE_OUTPUT_TEXT_H

#include <stdint.h>

#include "common/jtext.h"

constexpr int64_t OUTPUT_TOKEN_BYTES = 4;

/* The members are private. */
struct output_walk {
	struct jtext_iter stack[JTEXT_DEPTH + 1];
	int depth;		/* -1: the stack is empty */
	struct jtext only;	/* the one piece, if the API has only one */
};

void output_walk_init(struct output_walk *, struct jtext);
/* Gives the next string of output that is not empty. */
bool output_walk_next(struct output_walk *, struct jtext *ret);
/* The tokens of one such string, which are at least 1. */
int64_t output_tokens(struct jtext string);
/* The tokens of all of them. */
int64_t output_total_tokens(struct jtext);

#endif

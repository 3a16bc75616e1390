/*
 * output_text.c - a model's output in a response; see output_text.h.
 */
#include "provider/price/output_text.h"

#include <sys/param.h>

#include "provider/json.h"

static bool
is_output(struct jtext key)
{
	static const char *const names[] = { "content", "text", "delta",
	    "arguments", "partial_json", "reasoning", "reasoning_content",
	    "thinking", "refusal", "transcript", NULL };

	return json_is_among(key, names);
}

static bool
is_text(struct jtext v)
{
	return jtext_type(v) == JTEXT_STRING && !jtext_is_empty(v);
}

void
output_walk_init(struct output_walk *w, struct jtext response)
{
	w->depth = 0;
	w->only = (struct jtext){};
	jtext_iter_init(&w->stack[0], response);
	/* The Responses API repeats its deltas in other events. */
	if (jtext_starts(json_at(response, "type"), "response.")) {
		w->only = json_at(response, "delta");
		w->depth = -1;
	}
}

bool
output_walk_next(struct output_walk *w, struct jtext *ret)
{
	struct jtext key;

	if (is_text(w->only)) {
		*ret = w->only;
		w->only = (struct jtext){};
		return true;
	}
	while (w->depth >= 0) {
		if (!jtext_iter_next(&w->stack[w->depth], &key, ret))
			w->depth--;
		else if (jtext_type(*ret) >= JTEXT_ARRAY &&
		    w->depth < JTEXT_DEPTH)
			jtext_iter_init(&w->stack[++w->depth], *ret);
		else if (is_text(*ret) && is_output(key))
			return true;
	}
	return false;
}

int64_t
output_tokens(struct jtext string)
{
	const int64_t bytes = (int64_t)string.len - 2;

	return MAX(1, (bytes + 1) / OUTPUT_TOKEN_BYTES);
}

int64_t
output_total_tokens(struct jtext response)
{
	struct output_walk walk;
	struct jtext string;
	int64_t n = 0;

	output_walk_init(&walk, response);
	while (output_walk_next(&walk, &string))
		n += output_tokens(string);
	return n;
}

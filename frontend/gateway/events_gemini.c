/*
 * events_gemini.c - a whole interaction of Google's API as events.
 *
 * Its earlier revision has "outputs" instead of "steps", and other event names.
 * The final event has neither, so clients read the answer from the deltas.
 */
#include <stdcountof.h>

#include "frontend/gateway/events.h"

#include "common/jout.h"
#include "common/text.h"

struct item {
	struct buf	*out;
	const char	*noun;		/* "step" or "content" */
	int		 index;
};

/* The helpers of events.h report a failure through the buffer too. */
static void
begin_event(struct buf *out, const char *noun, const char *verb)
{
	buf_printf(out, "event: %s.%s\ndata: {\"event_type\":\"%s.%s\"", noun,
	    verb, noun, verb);
}

static void
end_event(struct buf *out)
{
	buf_puts(out, "}\n\n");
}

static void
begin_item_event(const struct item *at, const char *verb)
{
	begin_event(at->out, at->noun, verb);
	jout_int(at->out, "index", at->index);
}

/* With a type, the value becomes that member of the delta. */
static void
put_delta(const struct item *at, const char *type, const char *member,
    struct jtext value)
{
	begin_item_event(at, "delta");
	if (type != NULL) {
		jout_object(at->out, "delta");
		jout_string(at->out, "type", type);
		(void)put_value(at->out, member, value);
		jout_end_object(at->out);
	} else {
		(void)put_value(at->out, "delta", value);
	}
	end_event(at->out);
}

static void
put_each(const struct item *at, const char *type, struct jtext list)
{
	struct jtext_iter it;
	struct jtext value;

	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &value);)
		put_delta(at, type, "content", value);
}

/* A step's arguments come as JSON text. */
static void
put_arguments(const struct item *at, struct jtext arguments)
{
	begin_item_event(at, "delta");
	jout_object(at->out, "delta");
	jout_string(at->out, "type", "arguments_delta");
	jout_bytes(at->out, "arguments", arguments.at, arguments.len);
	jout_end_object(at->out);
	end_event(at->out);
}

static void
put_item(const struct item *at, struct jtext item)
{
	static const struct change begun[] = { { "content", NULL },
	    { "summary", NULL }, { "signature", NULL }, { "text", NULL },
	    { "data", NULL }, { "arguments", "{}" } };
	const struct jtext type = jtext_child(item, "type");
	const struct jtext signature = jtext_child(item, "signature");
	const struct jtext arguments = jtext_child(item, "arguments");

	begin_item_event(at, "start");
	jout_raw(at->out, at->noun, "");
	(void)put_changed(at->out, item, begun,
	    countof(begun) - (arguments.at == NULL));
	end_event(at->out);
	if (jtext_is(type, "model_output")) {
		put_each(at, NULL, jtext_child(item, "content"));
	} else if (jtext_is(type, "thought")) {
		put_each(at, "thought_summary", jtext_child(item, "summary"));
		if (signature.at != NULL)
			put_delta(at, "thought_signature", "signature",
			    signature);
	} else if (!jtext_is(type, "function_call") || *at->noun != 's') {
		put_delta(at, NULL, NULL, item);
	} else if (arguments.at != NULL) {
		put_arguments(at, arguments);
	}
	begin_item_event(at, "stop");
	end_event(at->out);
}

static void
put_state(struct buf *out, const char *verb, struct jtext all, bool is_final)
{
	static const struct change changes[] = { { "steps", NULL },
	    { "outputs", NULL }, { "usage", NULL },
	    { "status", "\"in_progress\"" } };

	begin_event(out, "interaction", verb);
	jout_raw(out, "interaction", "");
	(void)put_changed(out, all, changes, is_final ? 2 : 4);
	end_event(out);
}

int
put_interaction(struct buf *out, struct jtext all)
{
	static const struct revision {
		const char *list, *noun, *first, *last;
	} current = { "steps", "step", "created", "completed" },
	    earlier = { "outputs", "content", "start", "complete" };
	const struct revision *names = &earlier;

	if (jtext_type(jtext_child(all, "steps")) == JTEXT_ARRAY)
		names = &current;

	struct item at = { .out = out, .noun = names->noun };
	struct jtext_iter it;
	struct jtext item;

	put_state(out, names->first, all, false);
	jtext_iter_init(&it, jtext_child(all, names->list));
	while (buf_status(out) == 0 && jtext_iter_next(&it, NULL, &item))
		if (!jtext_is(jtext_child(item, "type"), "user_input")) {
			put_item(&at, item);
			at.index++;
		}
	put_state(out, names->last, all, true);
	buf_puts(out, "event: done\ndata: [DONE]\n\n");
	return buf_status(out);
}

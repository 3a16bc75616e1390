/*
 * event_pattern.c - matches an event with the one before it; see
 * event_pattern.h.
 */
#include "provider/event_pattern.h"

#include <string.h>

#include "provider/json.h"
#include "provider/price/output_text.h"

static constexpr size_t TEXT_MAX = 4096;

/*
 * Vendors change these members at the top of each event.  Only a provider file
 * can give them a meaning.
 */
static const char *const fillers[] = { "obfuscation", "p", "sequence_number",
    "created", NULL };

/* Inserts the slot in the order of the text.  False: there is no room. */
static bool
add_slot(struct event_pattern *p, struct jtext value, bool is_output)
{
	if (p->nslots == EVENT_SLOTS_MAX)
		return false;

	const size_t from = (size_t)(value.at - buf_text(&p->text));
	size_t i = p->nslots++;

	for (; i > 0 && p->slots[i - 1].from > from; i--)
		p->slots[i] = p->slots[i - 1];
	p->slots[i] = (struct event_slot){ .from = from, .to = from + value.len,
	    .is_output = is_output };
	return true;
}

static bool
find_slots(struct event_pattern *p)
{
	struct output_walk walk;
	struct jtext_iter it;
	struct jtext key, v;

	output_walk_init(&walk, jtext_of(&p->text));
	while (output_walk_next(&walk, &v))
		if (!add_slot(p, v, true))
			return false;
	jtext_iter_init(&it, jtext_of(&p->text));
	while (jtext_iter_next(&it, &key, &v)) {
		const enum jtext_type type = jtext_type(v);

		if ((type == JTEXT_STRING || type == JTEXT_NUMBER) &&
		    json_is_among(key, fillers) && !add_slot(p, v, false))
			return false;
	}
	return true;
}

void
event_pattern_set(struct event_pattern *p, struct jtext event)
{
	event_pattern_clear(p);
	p->text.max = TEXT_MAX;
	if (buf_put(&p->text, event.at, event.len) != 0 || !find_slots(p))
		event_pattern_clear(p);
}

void
event_pattern_clear(struct event_pattern *p)
{
	buf_reset(&p->text);
	p->nslots = 0;
}

void
event_pattern_done(struct event_pattern *p)
{
	buf_done(&p->text);
	p->nslots = 0;
}

int64_t
event_pattern_match(const struct event_pattern *p, struct jtext event)
{
	const char *text = buf_text(&p->text);
	const char *at = event.at, *end = event.at + event.len;
	size_t done = 0;
	int64_t tokens = 0;

	for (size_t i = 0; i < p->nslots; i++) {
		const struct event_slot *slot = &p->slots[i];
		const size_t same = slot->from - done;

		if ((size_t)(end - at) <= same ||
		    memcmp(at, text + done, same) != 0)
			return 0;

		/* The text so far is the same, so a value begins here. */
		const struct jtext v = jtext_value_at(at + same, end);
		const struct jtext old = { text + slot->from,
		    slot->to - slot->from };

		/* A rule can tell an empty piece of output from any other. */
		if (jtext_type(v) != jtext_type(old) ||
		    (slot->is_output && jtext_is_empty(v)))
			return 0;
		if (slot->is_output)
			tokens += output_tokens(v);
		at = v.at + v.len;
		done = slot->to;
	}

	const size_t rest = buf_left(&p->text) - done;

	if ((size_t)(end - at) != rest || memcmp(at, text + done, rest) != 0)
		return 0;
	return tokens;
}

bool
event_pattern_varies(const struct event_pattern *p, struct jtext value)
{
	const size_t from = (size_t)(value.at - buf_text(&p->text));

	for (size_t i = 0; i < p->nslots; i++)
		if (p->slots[i].from >= from &&
		    p->slots[i].from < from + value.len)
			return true;
	return false;
}

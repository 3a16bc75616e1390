/*
 * event_pattern.h - recognizes an event of a stream that differs from the one
 * before it only in its output, its padding and its counters.
 *
 * Nearly all events are of that sort, and one comparison replaces a walk
 * through the event for each rule.  All events are clean JSON.
 */
#ifndef PAYONCE_PROVIDER_EVENT_PATTERN_H
#define PAYONCE_PROVIDER_EVENT_PATTERN_H

#include <stdint.h>

#include "common/buf.h"
#include "common/jtext.h"

constexpr size_t EVENT_SLOTS_MAX = 8;

/* A string or a number whose value may change.  The offsets are in the text. */
struct event_slot {
	size_t from, to;
	bool is_output;
};

/* A struct of zeros matches nothing. */
struct event_pattern {
	struct buf text;
	struct event_slot slots[EVENT_SLOTS_MAX];	/* sorted */
	size_t nslots;
};

/* If the event is too large or memory is short, nothing will match. */
void event_pattern_set(struct event_pattern *, struct jtext event);
void event_pattern_clear(struct event_pattern *);
void event_pattern_done(struct event_pattern *);

/* Returns the output tokens of an event that matches, and 0 for any other. */
int64_t event_pattern_match(const struct event_pattern *, struct jtext event);
/* Whether a value within the pattern's text is a slot, or contains one. */
bool event_pattern_varies(const struct event_pattern *, struct jtext value);

#endif

/*
 * slots.c - how many requests a provider accepts at once.
 *
 * When a provider refuses a request for its concurrency, the others that are
 * open fill its slots.  So each of them is replaced as soon as it ends, without
 * a pause.  Now and then one more is sent as a probe, since the limit may rise
 * or another client may free a slot.  A refused probe is free, and doubles the
 * time until the next.
 */
#include "supervisor/pool/slots.h"

#include <sys/param.h>

enum { PROBE_MS = 500, PROBE_MAX_MS = 60000 };

bool
slots_note_refusal(struct slots *s, int64_t asked_ms, struct mono now)
{
	if (s->open == 0)
		return false;
	if (s->open == s->accepted)
		s->wait_ms = MIN(2 * s->wait_ms, PROBE_MAX_MS);
	else
		s->wait_ms = PROBE_MS;
	s->accepted = s->open;
	s->probes = 0;
	s->probe_at = mono_add_ms(now, MAX(s->wait_ms, asked_ms));
	return true;
}

static bool
is_full(const struct slots *s)
{
	return s->accepted > 0 && s->open >= s->accepted + s->probes;
}

int64_t
slots_wait_ms(const struct slots *s, struct mono now)
{
	if (!is_full(s) || !mono_is_before(now, s->probe_at))
		return 0;
	return mono_diff_ms(s->probe_at, now) + 1;
}

/* While probes are accepted, they follow each other ever faster. */
void
slots_enter(struct slots *s, struct mono now)
{
	if (is_full(s))
		s->probe_at = mono_add_ms(now, PROBE_MS / ++s->probes);
	s->open++;
}

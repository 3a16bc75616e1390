/*
 * twins.c - what a new call means for the identical calls at this gateway.
 *
 * A retry can attach only to a call whose caller has left.  A proxy may hide
 * that, so an SDK's marked retry also ends the call that it must be repeating.
 */
#include <string.h>

#include "common/choice.h"
#include "common/mem.h"
#include "common/scope.h"
#include "frontend/gateway/call.h"

enum { FAILED_MS = 120000 };	/* an SDK obeys a Retry-After of a minute */

static bool
is_twin(const struct call *a, const struct call *b)
{
	return a != b && a->state != CALL_READ &&
	    strcmp(a->order.identity, b->order.identity) == 0;
}

/*
 * A client closes before it retries, but both can arrive in one turn.  If it
 * had taken the stop reason, only a marked retry gets that response again: the
 * newest, since the earlier ones were followed by further samples.
 */
static void
probe(const struct call *new)
{
	struct call	*c, *newest = NULL;
	bool		 is_retry = header_try(new->caller.request) > 1;

	TAILQ_FOREACH(c, &new->gateway->calls, entry) {
		if (!is_twin(c, new))
			continue;
		caller_probe(&c->caller);
		if (strcmp(c->run.attempt, new->run.attempt) != 0)
			continue;
		/* The retry has an original that got nothing. */
		is_retry &= c->caller.state != CALLER_UNDELIVERED &&
		    c->caller.status < 400;
		if (c->caller.state != CALLER_STOPPED)
			continue;
		if (newest != NULL)
			caller_settle(&newest->caller, false);
		newest = c;
	}
	if (newest != NULL)
		caller_settle(&newest->caller, is_retry);
}

/* A call with a key attaches by that, and a preloaded one passes no proxy. */
static void
read_try(struct call *c)
{
	const struct order	*o = &c->order;
	const int64_t		 number = header_try(c->caller.request);

	if (number == 0 || o->key != NULL || c->preloaded.origin[0] != '\0')
		return;

	SCOPED_TEXT char *text = mem_printf("%s %s/%s/%s", o->identity,
	    c->run.name, c->run.attempt, text_or_empty(o->customer));

	if (text != NULL &&
	    sha256_text(text, strlen(text), c->paid.try.request) == 0)
		c->paid.try.number = number;
}

static bool
precedes(const struct sdk_try *earlier, const struct sdk_try *retry)
{
	return earlier->number == retry->number - 1 &&
	    strcmp(earlier->request, retry->request) == 0;
}

/* Whether the gateway has seen a reason for the SDK to try again. */
static bool
has_failed(const struct caller *c)
{
	return c->state == CALLER_UNDELIVERED || c->status == 408 ||
	    c->status == 409 || c->status == 429 || c->status >= 500;
}

/* Uses up one failed try that explains this retry, if there is one. */
static bool
take_failure(const struct call *new)
{
	struct gateway		*g = new->gateway;
	struct failed_try	*f;
	struct call		*c;

	for (f = g->failed_tries; f < g->failed_tries + FAILED_TRIES; f++)
		if (precedes(&f->try, &new->paid.try) &&
		    mono_left_ms(f->until) > 0) {
			f->try.number = 0;
			return true;
		}
	TAILQ_FOREACH(c, &g->calls, entry)
		if (precedes(&c->paid.try, &new->paid.try) &&
		    has_failed(&c->caller)) {
			c->paid.try.number = 0;
			return true;
		}
	return false;
}

/*
 * Ends the oldest call with the previous try's number that has received no
 * byte.  If its caller is still there after all, it retries in its turn.
 */
static void
displace(const struct call *new)
{
	struct call	*c;

	TAILQ_FOREACH(c, &new->gateway->calls, entry)
		if (precedes(&c->paid.try, &new->paid.try) &&
		    c->caller.state == CALLER_WAITING) {
			c->paid.try.number = 0;
			caller_ask_to_retry(&c->caller);
			return;
		}
}

void
twins_begin(struct call *c)
{
	probe(c);
	read_try(c);
	if (c->paid.try.number > 1 && !take_failure(c))
		displace(c);
}

void
twins_end(const struct call *c)
{
	struct gateway		*g = c->gateway;
	struct failed_try	*f = &g->failed_tries[g->next_failed_try];

	if (c->paid.try.number == 0 || !has_failed(&c->caller))
		return;
	f->try = c->paid.try;
	f->until = mono_add_ms(mono_now(), FAILED_MS);
	g->next_failed_try = (g->next_failed_try + 1) % FAILED_TRIES;
}

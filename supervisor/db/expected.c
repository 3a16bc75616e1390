/*
 * expected.c - counts the tasks that are likely to ask for a write soon.
 *
 * Tasks that were written together ask for their next write within moments of
 * each other.  So a task counts from one write until it asks for the next, but
 * only in that period and the following one.
 */
#include "supervisor/db/db.h"

constexpr int64_t PERIOD_MS = 100;

/* Periods count from 1, since a task that does not count has 0. */
static void
advance(struct db_expected *e, struct mono now)
{
	const int64_t period = 1 + mono_diff_ms(now, (struct mono){}) /
	    PERIOD_MS;

	if (period <= e->period)
		return;
	e->previous = period == e->period + 1 ? e->current : 0;
	e->current = 0;
	e->period = period;
}

void
db_expected_remove(struct db_expected *e, struct task *t)
{
	if (t->written_in == 0)
		return;
	if (t->written_in == e->period)
		e->current--;
	else if (t->written_in == e->period - 1)
		e->previous--;
	t->written_in = 0;
}

void
db_expected_add(struct db_expected *e, struct task *t, struct mono now)
{
	db_expected_remove(e, t);
	advance(e, now);
	t->written_in = e->period;
	e->current++;
}

size_t
db_expected_count(struct db_expected *e, struct mono now)
{
	advance(e, now);
	return e->previous + e->current;
}

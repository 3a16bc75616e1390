/*
 * flow.c - applies a kind's window and slots, and publishes its bottleneck.
 */
#include "supervisor/pool/flow.h"

#include <string.h>

#include "common/choice.h"
#include "common/num.h"
#include "supervisor/supervisor.h"

enum { IDLE_MS = 120000, PACED_MS = 5000, TELL_MS = 1000, RETELL_MS = 10000 };

static bool
is_auto(const struct kind *k)
{
	return k->conf != NULL && k->conf->is_auto;
}

unsigned int
flow_limit(const struct kind *k, unsigned int limit)
{
	return is_auto(k) ? window_size(&k->flow.window) : limit;
}

static unsigned int
count_open(const struct pool *p)
{
	return p->kind->inflight - p->kind->parked - p->nwaiting;
}

bool
flow_admits(const struct pool *p, const struct task *t)
{
	struct flow	*f = &p->kind->flow;
	const int64_t	 wait_ms = slots_wait_ms(&f->slots, mono_now());

	if (t->mode != ASSIGN_SUBMIT)
		return true;
	if (wait_ms > 0) {
		f->full_by = BOTTLENECK_SLOTS;
		wake_within(p->super, wait_ms);
		return false;
	}
	f->full_by = BOTTLENECK_NONE;
	if (!is_auto(p->kind))
		return wait_ms == 0;
	if (count_open(p) == 0 && (!mono_is_set(f->sent_at) ||
	    mono_diff_ms(mono_now(), f->sent_at) > IDLE_MS))
		f->window = (struct window){ .doublings = 0 };
	f->full_by = window_check(&f->window, count_open(p), t->size);
	return f->full_by == BOTTLENECK_NONE;
}

void
flow_note_sent(const struct pool *p, struct task *t)
{
	struct flow	*f = &p->kind->flow;

	if (t->mode != ASSIGN_SUBMIT)
		return;
	flow_note_end(t, WINDOW_DROPPED);
	slots_enter(&f->slots, mono_now());
	t->has_slot = true;
	if (!is_auto(p->kind))
		return;
	f->sent_at = mono_now();
	window_enter(&f->window, &t->place, count_open(p), t->size,
	    f->sent_at);
}

void
flow_note_submitted(struct task *t)
{
	window_note_submitted(&t->kind->flow.window, &t->place);
}

/* Negative if there is no amount in USD. */
static double
dollars(const char *amount, const char *currency)
{
	char		 billionths[96];
	const char	*at = billionths;

	if (amount == NULL || strcmp(text_or(currency, "USD"), "USD") != 0)
		return -1;
	if (num_decimal_mul(amount, "1000000000", billionths,
	    sizeof(billionths)) != 0)
		return -1;
	return (double)num_take(&at) / 1e9;
}

void
flow_note_mark(struct task *t)
{
	double	 usd;

	if (mono_is_set(t->place.since) &&
	    (usd = dollars(t->report.bound, t->report.bound_currency)) > 0)
		window_note_bound(&t->kind->flow.window, &t->place, usd);
}

void
flow_note_end(struct task *t, enum window_end end)
{
	t->kind->flow.slots.open -= t->has_slot;
	t->has_slot = false;
	if (mono_is_set(t->place.since))
		window_leave(&t->kind->flow.window, &t->place, end,
		    dollars(t->report.cost, t->report.currency), mono_now());
}

static enum bottleneck
find_bottleneck(const struct kind *k)
{
	const struct flow	*f = &k->flow;

	if (mono_is_set(f->paced_at) &&
	    mono_diff_ms(mono_now(), f->paced_at) < PACED_MS)
		return BOTTLENECK_RATE;
	if (k->inflight == 0)
		return BOTTLENECK_NONE;
	if (f->full_by != BOTTLENECK_NONE || !is_auto(k))
		return f->full_by;
	return window_cause(&f->window);
}

static void
on_published(struct super *super, enum db_outcome outcome, PGresult *res,
    void *arg)
{
	(void)super;
	(void)outcome;	/* It is logged, and the next call repeats this one. */
	(void)res;
	(void)arg;
}

void
flow_publish(struct super *super, struct kind *k)
{
	struct flow		*f = &k->flow;
	const enum bottleneck	 now = find_bottleneck(k);
	struct db_call		*c;

	if (now == BOTTLENECK_NONE || mono_diff_ms(mono_now(), f->told_at) <
	    (now == f->told ? RETELL_MS : TELL_MS))
		return;
	f->told = now;
	f->told_at = mono_now();
	c = db_call_new("note a bottleneck",
	    "select payonce.note_bottleneck($1, $2)");
	db_call_add_text(c, k->name);
	db_call_add_i64(c, now);
	(void)db_call_send(super->db, &c, on_published, NULL);
}

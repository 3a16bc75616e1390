/*
 * health.c - what submissions show about their provider.
 *
 * This file only reports.  The database judges a kind's health, for all hosts
 * together (sql/functions/task/host/health.sql and silence.sql).
 */
#include "supervisor/task/health.h"

#include <stdcountof.h>

#include "common/num.h"
#include "common/text.h"
#include "supervisor/supervisor.h"

constexpr int64_t REPORT_EVERY_MS = 3000;

static bool
is_unreached(const char *reason)
{
	static const char *const reasons[] = { "resolve_failed",
	    "connect_failed", "connect_timeout", "tls_failed", "not_sent",
	    "upload_failed", "quote_failed" };

	for (size_t i = 0; i < countof(reasons); i++)
		if (text_is_same(reason, reasons[i]))
			return true;
	return false;
}

enum health
health_of(const struct task *t, const struct msg_ended *m, bool is_our_wish)
{
	switch (m->verdict) {
	case VERDICT_DONE:
		return HEALTH_GOOD;
	case VERDICT_REJECTED:
	case VERDICT_FAILED:
		/* Without a mark, the provider has not seen the request. */
		if (!t->row.is_marked || m->refusal != 0)
			return HEALTH_NONE;
		return HEALTH_GOOD;
	case VERDICT_THROTTLED:
		return m->is_overload ? HEALTH_REFUSED : HEALTH_NONE;
	case VERDICT_UNKNOWN:
		return m->is_provider ? HEALTH_LOST : HEALTH_NONE;
	case VERDICT_UNSENT:
		if (is_our_wish || t->mode != ASSIGN_SUBMIT)
			return HEALTH_NONE;
		return is_unreached(t->report.reason) ? HEALTH_UNREACHED :
		    HEALTH_UNSENT;
	default:
		return HEALTH_NONE;
	}
}

void
health_note_beat(struct child *c, uint64_t silent_ms)
{
	struct task *t = TAILQ_FIRST(&c->tasks);

	if (t == NULL || c->pool->role != ROLE_SUBMIT)
		return;
	t->silent_since = (struct mono){};
	if (silent_ms > 0 && silent_ms <= INT32_MAX)
		t->silent_since = mono_add_ms(mono_now(), -(int64_t)silent_ms);
}

/*
 * A gateway call does not count.  Its caller has its own timeout, and a hold
 * for a few long answers would refuse all other callers.
 */
static bool
is_silent(const struct task *t)
{
	return t != NULL && mono_is_set(t->silent_since) &&
	    t->request == NULL && (t->state == TS_SENT || t->state == TS_AGAIN);
}

static void
on_reported(struct super *super, enum db_outcome outcome, PGresult *res, void *)
{
	super->silence.is_asking = false;
	if (outcome != DB_OK)
		return;
	super->silence.has_overdue = PQntuples(res) > 0;
	for (int i = 0; i < PQntuples(res); i++) {
		int64_t id = 0;

		if (num_parse_i64(PQgetvalue(res, i, 0), 1, INT64_MAX,
		    &id) != 0)
			continue;

		struct task *t = task_find(&super->tasks, id);

		if (t != NULL)
			t->is_overdue = true;
	}
}

void
health_report_silence(struct super *super)
{
	const struct mono now = mono_now();
	struct array ids, waits;
	const struct child *c;
	bool is_due = super->silence.has_overdue;

	if (super->silence.is_asking || super->state != SUPER_READY ||
	    super->session.state < SESSION_CLAIMS ||
	    mono_is_before(now, super->silence.next))
		return;
	array_init(&ids, (size_t)1 << 20);
	array_init(&waits, (size_t)1 << 20);
	TAILQ_FOREACH(c, &super->children, all_link) {
		const struct task *t = TAILQ_FIRST(&c->tasks);

		if (!is_silent(t))
			continue;
		array_put_i64(&ids, t->id);
		array_put_i64(&waits, mono_diff_ms(now, t->silent_since));
		is_due = true;
	}
	if (is_due) {
		struct db_call *call = db_call_new("report silence",
		    "select payonce.note_silence($1, $2, $3)");

		db_call_add_text(call, super->host);
		db_call_add_array(call, &ids);
		db_call_add_array(call, &waits);
		super->silence.is_asking = db_call_send(super->db, &call,
		    on_reported, NULL) == 0;
		super->silence.next = mono_add_ms(now, REPORT_EVERY_MS);
	}
	array_done(&ids);
	array_done(&waits);
}

unsigned int
health_count_overdue(const struct pool *p)
{
	const struct child *c;
	unsigned int count = 0;

	TAILQ_FOREACH(c, &p->children, pool_link) {
		const struct task *t = TAILQ_FIRST(&c->tasks);

		count += is_silent(t) && t->is_overdue;
	}
	return count;
}

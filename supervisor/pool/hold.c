/*
 * hold.c - when a kind slows down, and when it stops.
 *
 * A rate limit or overload pauses one model under one key, or all kinds of the
 * key if the limit is the account's.  Nothing is submitted for as long as the
 * provider says, else for twice the last pause.  A pause belongs to this
 * process, and ends by the clock or with a reload; "payonce status" shows it.
 *
 * A bad key holds the kind.  A hold is a row of payonce.kind_hold: no host
 * claims the kind until a check or a probe succeeds, or a person releases it.
 * The database holds a kind for an outage (sql/functions/task/host/health.sql).
 */
#include <sys/param.h>

#include <string.h>

#include "common/log.h"
#include "common/mem.h"
#include "common/text.h"
#include "supervisor/pool/hold.h"
#include "supervisor/supervisor.h"

#define BACKOFF_MIN_MS	1000
#define BACKOFF_EARLY_MS 3000
#define BACKOFF_MAX_MS	60000
#define TELL_MS		1000	/* a shorter pause is over before one looks */
#define YIELD_MS	2000	/* tasks sit out a shorter one in their pool */

static void	pause_tell(struct super *, struct kind *, const char *reason,
		    const char *detail);

static void
pause_for(struct brake *b, int64_t ms, struct mono now)
{
	struct mono until = mono_add_ms(now, ms);

	if (!mono_is_set(b->paused_until) ||
	    mono_is_before(b->paused_until, until))
		b->paused_until = until;
}

/*
 * A burst of refusals that were all sent before the first came back is one
 * step of the backoff, not many.  It stays small beside the time that the
 * trouble has lasted, so that work resumes soon after a short outage.
 */
static int64_t
next_backoff(struct brake *b, struct mono now)
{
	int64_t most_ms = 0;

	if (b->backoff_ms == 0) {
		b->backoff_ms = BACKOFF_MIN_MS;
		b->since = now;
	} else if (!brake_is_paused(b, now))
		b->backoff_ms *= 2;
	most_ms = MIN(BACKOFF_MAX_MS, MAX(BACKOFF_EARLY_MS,
	    mono_diff_ms(now, b->since) / 6));
	b->backoff_ms = MIN(b->backoff_ms, most_ms);
	return b->backoff_ms;
}

void
brake_note(struct brake *b, enum brake_note what, int64_t asked_ms,
    struct mono now, int64_t *ret_delay_ms)
{
	*ret_delay_ms = 0;
	switch (what) {
	case BRAKE_ANSWERED:
		/* An answer to what was sent before the pause ends no pause. */
		b->ambiguous = 0;
		if (!brake_is_paused(b, now))
			brake_reset(b);
		break;
	case BRAKE_AMBIGUOUS:
		b->ambiguous++;
		break;
	case BRAKE_THROTTLED:
		b->ambiguous = 0;
		*ret_delay_ms = asked_ms >= 0 ? asked_ms : next_backoff(b, now);
		pause_for(b, *ret_delay_ms, now);
		break;
	case BRAKE_UNSENT:
		*ret_delay_ms = next_backoff(b, now);
		pause_for(b, *ret_delay_ms, now);
		break;
	case BRAKE_NEUTRAL:
	default:
		break;
	}
}

bool
brake_is_paused(const struct brake *b, struct mono now)
{
	return mono_is_set(b->paused_until) &&
	    mono_is_before(now, b->paused_until);
}

void
brake_reset(struct brake *b)
{
	b->ambiguous = 0;
	b->backoff_ms = 0;
	b->paused_until = (struct mono){ .ns = 0 };
}

static void
on_held(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	struct kind *k = arg;

	(void)super;
	(void)res;	/* void function */
	k->is_holding = false;
	if (outcome != DB_OK)
		log_warnx("kind=%s could not be held, retrying at the next "
		    "such response", k->name);
}

void
hold_kind_account(struct super *super, struct kind *k, const char *detail)
{
	struct db_call *c = NULL;

	k->is_doubted = false;
	if (k->is_holding)
		return;
	log_warnx("kind=%s held, reason: account%s%s; it resumes when the "
	    "provider accepts requests", k->name, detail != NULL ? ": " : "",
	    detail != NULL ? detail : "");
	brake_reset(&k->brake);
	c = db_call_new("hold a kind",
	    "select payonce.hold_kind($1, $2, 'account', $3)");
	db_call_add_text(c, super->host);
	db_call_add_text(c, k->name);
	db_call_add_text(c, detail);
	if (db_call_send(super->db, &c, on_held, k) != 0) {
		log_warnx("kind=%s: out of memory for the hold, retrying at "
		    "the next such response", k->name);
		return;
	}
	k->is_holding = true;
}

void
hold_kind_note(struct super *super, struct kind *k, enum brake_note what,
    int64_t asked_ms, int64_t *ret_delay_ms, const char *detail)
{
	bool was_paused = brake_is_paused(&k->brake, mono_now());

	brake_note(&k->brake, what, asked_ms, mono_now(), ret_delay_ms);
	if (!was_paused && brake_is_paused(&k->brake, mono_now()))
		log_warnx("kind=%s pauses %lld ms: %s", k->name,
		    (long long)*ret_delay_ms,
		    detail != NULL ? detail : "the provider's rate limit");
	if (what == BRAKE_THROTTLED || what == BRAKE_UNSENT)
		pause_tell(super, k, what == BRAKE_THROTTLED ? "throttled" :
		    "unreached", detail);
}

void
hold_share_pause(struct super *super, const struct kind *from,
    const char *detail)
{
	struct kind *k = NULL;

	TAILQ_FOREACH(k, &super->kinds, link) {
		if (k == from || k->key == NULL ||
		    !text_is_same(k->key, from->key))
			continue;
		pause_for(&k->brake, 0, from->brake.paused_until);
		pause_tell(super, k, "throttled", detail);
	}
}

static void
on_released(struct super *super, enum db_outcome outcome, PGresult *res,
    void *arg)
{
	int i = 0;

	(void)super;
	if (outcome != DB_OK)
		return;		/* logged; payonce release does the same */
	for (i = 0; i < PQntuples(res); i++)
		log_info("kind=%s released by %s", PQgetvalue(res, i, 0),
		    arg != NULL ? "an accepted request" : "the reload");
}

void
hold_kind_doubt(struct super *super, struct kind *k, const char *detail)
{
	hold_kind_account(super, k, detail);
	k->is_doubted = true;
}

void
hold_kind_accepted(struct super *super, struct kind *k, int64_t task)
{
	struct db_call *c = NULL;

	if (!k->is_doubted)
		return;
	k->is_doubted = false;
	c = db_call_new("release a kind",
	    "with h as materialized (select kind from payonce.kind_hold "
	    "where reason = 'account' and kind = $1) select kind from h "
	    "where payonce.release_kind(kind, 'task ' || $2::bigint)");
	db_call_add_text(c, k->name);
	db_call_add_i64(c, task);
	/* Without memory, a probe ends the hold. */
	(void)db_call_send(super->db, &c, on_released, k);
}

/*
 * A reload is how an operator says that the account is in order again, and any
 * host's will do: one without the new key holds the kind again.
 */
void
hold_kind_release_account(struct super *super)
{
	/* materialized: the server may not ask the function before the rest */
	struct db_call *c = db_call_new("release kinds",
	    "with h as materialized (select kind from payonce.kind_hold "
	    "where reason = 'account') select kind from h "
	    "where payonce.release_kind(kind, $1 || ' (reload)')");

	db_call_add_text(c, super->host);
	if (db_call_send(super->db, &c, on_released, NULL) != 0)
		log_warnx("out of memory while releasing kinds; payonce "
		    "release does the same");
}

static void
on_told(struct super *super, enum db_outcome outcome, PGresult *res, void *arg)
{
	(void)super;
	(void)outcome;	/* logged; the next pause tells again */
	(void)res;	/* void function */
	(void)arg;
}

/* model "": the whole kind.  left_ms 0: all its pauses are over. */
static void
tell(struct super *super, const struct kind *k, const char *model,
    const char *reason, const char *detail, int64_t left_ms)
{
	struct db_call *c = db_call_new("pause a kind",
	    "select payonce.pause_model($1, $2, $3, $4, $5, $6)");

	db_call_add_text(c, super->host);
	db_call_add_text(c, k->name);
	db_call_add_text(c, reason);
	db_call_add_text(c, detail);
	db_call_add_i64(c, left_ms);
	db_call_add_text(c, model);
	/* without memory its line is missing, no more */
	(void)db_call_send(super->db, &c, on_told, NULL);
}

/* Writes down a pause that is not written down yet. */
static void
pause_tell(struct super *super, struct kind *k, const char *reason,
    const char *detail)
{
	int64_t left_ms = 0;

	if (!brake_is_paused(&k->brake, mono_now()))
		return;
	left_ms = mono_left_ms(k->brake.paused_until);
	if (left_ms < TELL_MS || (mono_is_set(k->told_until) &&
	    mono_diff_ms(k->brake.paused_until, k->told_until) < TELL_MS))
		return;
	k->told_until = k->brake.paused_until;
	tell(super, k, "", reason, detail, left_ms);
}

static void
tell_model(struct super *super, struct kind *k, const struct limit *l)
{
	k->model_told_at = mono_now();
	tell(super, k, l->model, "throttled", l->detail,
	    MAX(1, mono_left_ms(l->brake.paused_until)));
}

void
hold_model_pause(struct super *super, struct kind *k, struct limit *l,
    int64_t asked_ms, int64_t *ret_delay_ms, const char *detail)
{
	const struct mono	 now = mono_now();
	const bool		 was_paused = brake_is_paused(&l->brake, now);
	const struct mono	 until = was_paused ? l->brake.paused_until :
				    now;

	brake_note(&l->brake, BRAKE_THROTTLED, asked_ms, now, ret_delay_ms);
	if (mono_is_before(super->paused_until, l->brake.paused_until))
		super->paused_until = l->brake.paused_until;
	mem_free(l->detail);
	l->detail = detail != NULL ? mem_strdup(detail) : NULL;
	if (!was_paused && brake_is_paused(&l->brake, now))
		log_warnx("kind=%s pauses %lld ms%s%s: %s", k->name,
		    (long long)*ret_delay_ms, l->model[0] != '\0' ?
		    " for model " : "", l->model,
		    detail != NULL ? detail : "the provider's rate limit");
	if (mono_diff_ms(l->brake.paused_until, until) >= TELL_MS)
		tell_model(super, k, l);
}

bool
hold_model_yields(struct super *super, struct kind *k, const struct limit *l)
{
	if (!brake_is_paused(&l->brake, mono_now()) ||
	    mono_left_ms(l->brake.paused_until) <= YIELD_MS)
		return false;
	/* Another kind may have met the limit, or a failover lost the row. */
	if (!mono_is_set(k->model_told_at) ||
	    mono_diff_ms(mono_now(), k->model_told_at) >= TELL_MS)
		tell_model(super, k, l);
	return true;
}

void
hold_end_pauses(struct super *super)
{
	struct kind *k = NULL;
	struct limit *l = NULL;

	TAILQ_FOREACH(l, &super->limits, link) {
		pace_reset(&l->pace);
		brake_reset(&l->brake);
	}
	TAILQ_FOREACH(k, &super->kinds, link) {
		/* the breaker's count stays: it is no question of patience */
		k->brake.backoff_ms = 0;
		k->brake.paused_until = (struct mono){ .ns = 0 };
		if (mono_is_set(k->told_until) || mono_is_set(k->model_told_at))
			tell(super, k, "", "reload", NULL, 0);
		k->told_until = k->model_told_at = (struct mono){ .ns = 0 };
	}
}

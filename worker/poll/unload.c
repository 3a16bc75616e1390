/*
 * unload.c - a vendor batch has ended: its results go to its rows.
 *
 * Each try downloads all files and sends the outcomes to the database in parts,
 * each a RESULT.  If rows are left because a file is missing, another poll and
 * try follow.  In the end the carrier reports which rows had no clear line.
 */
#include "worker/poll/unload.h"

#include <sys/param.h>

#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/fdutil.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/process/inject.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/json.h"

#define GRACE_MS	3600000		/* for the downloads */
#define LATE_MS		900000		/* for the name of a file */
#define REPEATS_MIN	4
#define BACKOFF_MS	1000		/* doubled each time */
#define BACKOFF_STEPS	6
#define PLACES_MAX	(16u << 20)
#define REMOVE_TRIES	3

static void
end_try(struct poll_task *t)
{
	if (t->unload == NULL)
		return;
	t->p->unloading--;
	batch_state_done(&t->unload->state);
	fd_close(&t->unload->fd);
	buf_done(&t->unload->places);
	mem_free(t->unload);
	t->unload = NULL;
}

void
unload_free(struct poll_task *t)
{
	end_try(t);
	mem_free(t->roster);
	t->roster = NULL;
}

/* The input, which may still have all the rows' requests, is then freed. */
static int
read_roster(struct poll_task *t)
{
	if (t->roster != NULL)
		return 0;

	SCOPED_BUF struct buf clean = { .max = 6 * t->job.input_len + 64 };

	if (t->job.input != NULL) {
		const int rc = jtext_clean(t->job.input, t->job.input_len,
		    &clean);

		if (rc != 0)
			return rc;
	}

	const struct jtext rows = jtext_child(jtext_of(&clean), "rows");
	struct jtext_iter it;
	struct jtext row;
	size_t count = 0;

	for (jtext_iter_init(&it, rows); jtext_iter_next(&it, NULL, &row);)
		count++;
	t->roster = mem_alloc(sizeof(*t->roster) +
	    count * sizeof(*t->roster->rows));
	if (t->roster == NULL)
		return PO_ENOMEM;
	for (jtext_iter_init(&it, rows); jtext_iter_next(&it, NULL, &row);)
		t->roster->rows[t->roster->count++] = (struct roster_row){
		    (uint64_t)MAX(0, json_count(jtext_child(row, "task"))),
		    (uint32_t)json_count(jtext_child(row, "attempt")) };
	t->roster->is_ours =
	    jtext_is_empty(jtext_child(jtext_of(&clean), "adopted"));
	mem_free(t->job.input);
	t->job.input = NULL;
	t->job.input_len = 0;
	return 0;
}

static size_t
count_open(const struct roster *r)
{
	size_t	 count = 0;

	for (size_t i = 0; i < r->count; i++)
		count += r->rows[i].task != 0;
	return count;
}

struct task_context
unload_context(const struct poll_task *t)
{
	struct task_context	 ctx;

	job_context(&t->job, t->p->w, &ctx);
	ctx.poll = t->answer;
	return ctx;
}

void
unload_note_trouble(struct poll_task *t, enum trouble trouble,
    const struct http_call *c, const char *why)
{
	struct unload	*u = t->unload;

	if (trouble <= u->trouble)
		return;
	u->trouble = trouble;
	(void)failure_describe(c, why, t->p->w->secret, u->why);
}

static void
try_later(struct poll_task *t, const char *why)
{
	unsigned int tries = 0;
	char copy[FAILURE_MAX];

	if (t->roster != NULL)
		tries = t->roster->tries++;
	(void)strlcpy(copy, why, sizeof(copy));
	end_try(t);
	report_failure(t->p->w, &t->job, "download", NULL, copy);
	poll_missed(t, copy, (int64_t)BACKOFF_MS << MIN(tries, BACKOFF_STEPS));
}

static void
park(struct poll_task *t, const char *reason, const char *detail)
{
	poll_set_state(t, POLL_STATE_REPORTED);
	report_unknown(t->p->w, &t->job, reason, detail, false);
}

static void
park_foreign(struct poll_task *t, const char *why)
{
	char	 detail[FAILURE_MAX];

	(void)snprintf(detail, sizeof(detail), "the adopted vendor batch "
	    "%.200s %s", t->job.request_id, why);
	t->job.finding = NULL;
	park(t, "batch_foreign", detail);
}

bool
unload_disown(struct poll_task *t)
{
	if (!provider_is_carrier(t->p->w->provider) || read_roster(t) != 0 ||
	    t->roster->is_ours || (t->missed < REPEATS_MIN && !t->is_last_ask))
		return false;
	park_foreign(t, "is unknown at the vendor");
	return true;
}

/* See payonce.end_carrier(). */
static void
put_ending(const struct poll_task *t, struct buf *out)
{
	const struct unload *u = t->unload;
	const size_t lines = buf_left(&u->places) / sizeof(struct line_place);
	char why[2 * FAILURE_MAX] = "";

	if (count_open(t->roster) > 0)
		(void)snprintf(why, sizeof(why), "%s%s%.400s", u->state.word,
		    text_if(u->state.message != NULL || u->unclear[0] != '\0',
		    ": "), text_or(u->state.message, u->unclear));
	jout_object(out, NULL);
	jout_object(out, "output");
	jout_array(out, "missing");
	for (size_t i = 0; i < t->roster->count; i++)
		if (t->roster->rows[i].task != 0)
			jout_int(out, NULL, (int64_t)i + 1);
	jout_end_array(out);
	jout_bool(out, "is_counted", u->state.finished >= 0 &&
	    u->unclear[0] == '\0' && (size_t)u->state.finished <= lines);
	jout_string(out, "why", why);
	jout_end_object(out);
	jout_raw(out, "artifacts", "[]");
	jout_end_object(out);
}

static void	remove_upload(struct poll_task *);

static void
on_removed(struct http_call *c, void *arg)
{
	struct poll_task	*t = arg;
	struct poll		*p = t->p;

	if (c->code == CURLE_OK && (c->status / 100 == 2 || c->status == 404))
		t->unload->removals = REMOVE_TRIES;
	download_end_call(t);
	remove_upload(t);
	poll_pump(p);
}

static void
remove_upload(struct poll_task *t)
{
	const struct task_context ctx = unload_context(t);
	struct request request = {};
	SCOPED_BUF struct buf ending = { .max = LIM_JSON };

	if (t->roster->is_ours && t->unload->removals++ < REMOVE_TRIES &&
	    carrier_build_remove(t->p->w->provider, &ctx, &request) == 0 &&
	    download_start_call(t, HTTP_READ, &request, on_removed) == 0)
		return;
	put_ending(t, &ending);
	if (buf_status(&ending) != 0) {
		try_later(t, po_strerrno(PO_ENOMEM));
		return;
	}
	poll_set_state(t, POLL_STATE_REPORTED);
	report_done(t->p->w, &t->job, buf_text(&ending), buf_left(&ending), "0",
	    NULL);
}

static void
finish(struct poll_task *t)
{
	const struct unload	*u = t->unload;

	INJECT("poll.fetched");
	if (!u->is_final) {
		try_later(t, u->why);
	} else if (u->trouble != TROUBLE_NONE) {
		report_failure(t->p->w, &t->job, "download", NULL, u->why);
		park(t, u->trouble == TROUBLE_EXPIRED ? "results_expired" :
		    "results_unreadable", u->why);
	} else {
		if (t->job.is_failing)
			report_success(t->p->w, &t->job, "download");
		remove_upload(t);
	}
}

static void
send_part(struct poll_task *t, const char *part)
{
	INJECT("poll.done");
	poll_set_state(t, POLL_STATE_SAVING);
	report_result(t->p->w, &t->job, part, strlen(part), NULL, NULL, -1,
	    false);
}

void
unload_next(struct poll_task *t)
{
	const size_t size = t->roster->count * sizeof(*t->roster->rows);
	SCOPED_TEXT char *before = mem_alloc(size + 1);
	SCOPED_BUF struct buf part = { .max = LIM_JSON };

	if (before == NULL) {
		try_later(t, po_strerrno(PO_ENOMEM));
		return;
	}
	memcpy(before, t->roster->rows, size);

	const int rc = parts_fill(t, &part);

	if (rc == 0) {
		send_part(t, buf_text(&part));
	} else if (rc == PO_ENOENT) {
		finish(t);
	} else {
		/* The rows of a part that is not sent are still open. */
		memcpy(t->roster->rows, before, size);
		try_later(t, po_strerrno(rc));
	}
}

/* As with other downloads, a missing file is asked for again for a lease. */
static bool
is_lasting(struct poll_task *t, enum trouble trouble)
{
	struct roster	*r = t->roster;

	if (r->trouble != (int)trouble) {
		r->trouble = (int)trouble;
		r->repeats = 0;
		r->since = mono_now();
	}
	return trouble != TROUBLE_TRANSIENT && r->repeats++ >= REPEATS_MIN &&
	    mono_diff_ms(mono_now(), r->since) >= (trouble == TROUBLE_LATE ?
	    LATE_MS : t->p->w->lease_ms);
}

/* Whether all that the vendor has given is in, and none of it is ours. */
static bool
is_foreign(const struct poll_task *t)
{
	const struct unload	*u = t->unload;

	return !t->roster->is_ours && u->trouble != TROUBLE_TRANSIENT &&
	    (u->trouble != TROUBLE_UNREADABLE || u->strangers > 0);
}

void
unload_downloaded(struct poll_task *t)
{
	struct unload	*u = t->unload;
	char		 text[FAILURE_MAX];

	if (is_foreign(t)) {
		park_foreign(t, "has neither this task's label nor a line "
		    "about its rows");
		return;
	}
	if (u->state.is_late) {
		(void)snprintf(text, sizeof(text), "the vendor batch is %s, "
		    "but a file of its results has no name yet", u->state.word);
		unload_note_trouble(t, TROUBLE_LATE, NULL, text);
	}
	if (parts_begin(t) == 0)
		u->trouble = TROUBLE_NONE;
	u->is_final = u->trouble == TROUBLE_NONE || is_lasting(t, u->trouble);
	unload_next(t);
}

static int
begin_try(struct poll_task *t, struct body *last_poll)
{
	struct task_context	 ctx;
	int			 rc = read_roster(t);

	mem_free(t->answer);
	t->answer = NULL;
	if (rc != 0)
		return rc;
	if ((t->answer = buf_steal(&last_poll->text, NULL)) == NULL ||
	    (t->unload = mem_alloc(sizeof(*t->unload))) == NULL)
		return PO_ENOMEM;
	t->p->unloading++;
	t->unload->fd = -1;
	buf_init(&t->unload->places, PLACES_MAX);
	ctx = unload_context(t);
	rc = carrier_read_state(t->p->w->provider, &ctx, t->answer,
	    &t->unload->state);
	t->roster->is_ours |= t->unload->state.has_label;
	return rc;
}

void
unload_begin(struct poll_task *t, struct body *last_poll)
{
	struct roster	*r;
	int		 rc;

	/* It may have ended while no host was running. */
	if (t->answer == NULL && mono_is_set(t->deadline) &&
	    mono_left_ms(t->deadline) < GRACE_MS) {
		t->deadline = mono_add_ms(mono_now(), GRACE_MS);
		t->is_last_ask = false;
	}
	if ((rc = begin_try(t, last_poll)) != 0) {
		try_later(t, po_strerrno(rc));
		return;
	}
	r = t->roster;
	if (count_open(r) == 0) {
		t->unload->is_final = true;
		finish(t);
	} else if (t->unload->state.unrun != NULL && r->is_ours) {
		memset(r->rows, 0, r->count * sizeof(*r->rows));
		t->unload->is_final = true;
		send_part(t, t->unload->state.unrun);
	} else
		download_results(t);
}

/* A vendor batch that a person has adopted may be somebody else's. */
static void
check_label(struct poll_task *t, const struct http_call *c)
{
	const struct task_context	 ctx = unload_context(t);
	struct batch_state		 state;

	t->roster->is_ours = carrier_read_state(t->p->w->provider, &ctx,
	    buf_text(&c->body.text), &state) == 0 && state.has_label;
	batch_state_done(&state);
	if (!t->roster->is_ours)
		t->cancels = 0;
}

void
unload_note_progress(struct poll_task *t, const struct http_call *c)
{
	struct answer	 a = { .status = 0 };
	char		 note[256];
	int		 permille = -1;

	if (read_roster(t) != 0)
		return;
	if (!t->roster->is_ours)
		check_label(t, c);
	if (http_answer(c, &a) == 0 && carrier_read_progress(t->p->w->provider,
	    &a, note, sizeof(note), &permille) == 0) {
		if (!t->roster->is_ours)
			(void)strlcat(note, "; it is not known to be ours, so "
			    "payonce will not cancel it", sizeof(note));
		else if (t->is_cancel_sent)
			(void)strlcat(note, "; the vendor was asked to cancel "
			    "it", sizeof(note));
		report_progress(t->p->w, &t->job, permille,
		    t->roster->is_ours && t->is_cancel_sent ? NOTE_CANCEL_SENT :
		    NOTE_INFO, note);
	}
	mem_free(a.headers);
}

/*
 * stream_reader.c - classifies and prices a streamed response.
 *
 * Vendors spread the model, the id and the usage over several events.  Merged,
 * they have the shape of the unstreamed response, so the same cost rules apply.
 */
#include "provider/stream_reader.h"

#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/mem.h"
#include "common/scope.h"
#include "provider/parts.h"
#include "provider/price/output_text.h"
#include "provider/unlisted_api.h"

enum { SUMMARY_MAX = 256 << 10, MEMBER_MAX = 32 << 10, MEMBERS_MAX = 256 };

static constexpr size_t SHORT_EVENT = 2048;

void
stream_reader_init(struct stream_reader *s, const struct provider *p)
{
	*s = (struct stream_reader){ .provider = p };
	buf_init(&s->summary, SUMMARY_MAX);
	buf_init(&s->clean, 6 * SHORT_EVENT + 64);
}

void
stream_reader_done(struct stream_reader *s)
{
	buf_done(&s->summary);
	buf_done(&s->clean);
	event_pattern_done(&s->plain);
	poll_verdict_done(&s->links);
}

static struct jtext
member_of(struct jtext object, struct jtext key)
{
	struct jtext_iter	 it;
	struct jtext		 k, v;
	int			 n = 0;

	jtext_iter_init(&it, object);
	while (n++ < MEMBERS_MAX && jtext_iter_next(&it, &k, &v))
		if (k.len == key.len && memcmp(k.at, key.at, k.len) == 0)
			return v;
	return (struct jtext){ 0 };
}

static bool
is_kept(struct jtext v)
{
	return !jtext_is_empty(v) && v.len <= MEMBER_MAX;
}

static void
put_key(struct buf *out, struct jtext key)
{
	const size_t len = buf_left(out);

	if (len > 0 && buf_text(out)[len - 1] != '{')
		buf_putc(out, ',');
	buf_printf(out, "%.*s:", (int)key.len, key.at);
}

/* Appends the members of from, unless over has a value that replaces them. */
static void
put_members(struct buf *out, struct jtext from, struct jtext over)
{
	struct jtext_iter it;
	struct jtext key, v;

	jtext_iter_init(&it, from);
	for (int n = 0; n < MEMBERS_MAX && jtext_iter_next(&it, &key, &v); n++)
		if (is_kept(v) && !is_kept(member_of(over, key))) {
			put_key(out, key);
			buf_put(out, v.at, v.len);
		}
}

static void
put_merged(struct buf *out, struct jtext old, struct jtext new)
{
	if (jtext_type(old) != JTEXT_OBJECT ||
	    jtext_type(new) != JTEXT_OBJECT) {
		buf_put(out, new.at, new.len);
		return;
	}
	buf_putc(out, '{');
	put_members(out, old, new);
	put_members(out, new, (struct jtext){});
	buf_putc(out, '}');
}

/* Merges an object, less one value, into the summary, two levels deep. */
static int
merge(struct stream_reader *s, struct jtext new, struct jtext except)
{
	struct buf out = { .max = SUMMARY_MAX };
	struct jtext old = {}, key, v;
	struct jtext_iter it;

	if (buf_left(&s->summary) > 0)
		old = jtext_of(&s->summary);
	buf_putc(&out, '{');
	put_members(&out, old, new);
	jtext_iter_init(&it, new);
	for (int n = 0; n < MEMBERS_MAX && jtext_iter_next(&it, &key, &v); n++)
		if (is_kept(v) && v.at != except.at) {
			put_key(&out, key);
			put_merged(&out, member_of(old, key), v);
		}
	buf_putc(&out, '}');
	if (buf_status(&out) != 0) {
		buf_done(&out);
		return PO_ENOMEM;
	}
	buf_done(&s->summary);
	s->summary = out;
	return 0;
}

/* The response object that an event wraps, if any. */
static struct jtext
unwrap(const struct selectors *list, const struct view *view)
{
	struct selector_walk	 walk;
	struct jtext		 v;
	size_t			 i;
	bool			 is_header;

	for (i = 0; i < list->count; i++) {
		selector_walk_init(&walk, &list->v[i], view);
		if (selector_next(&walk, &v, &is_header) && !is_header &&
		    jtext_type(v) == JTEXT_OBJECT)
			return v;
	}
	return (struct jtext){ 0 };
}

static bool
has_usage(struct jtext object)
{
	struct jtext_iter	 it;
	struct jtext		 key, v;

	jtext_iter_init(&it, object);
	while (jtext_iter_next(&it, &key, &v))
		if (jtext_starts(key, "usage") && !jtext_is_empty(v))
			return true;
	return false;
}

/* Whether a selector finds something in the plain event that may change. */
static bool
reads_slot(const struct stream_reader *s, const struct selector *selector)
{
	const struct view view = { .body = jtext_of(&s->plain.text) };
	struct selector reach = *selector;
	struct selector_walk walk;
	struct jtext v;
	bool is_header;

	/* A wildcard's condition may read any member of the elements. */
	for (size_t i = 0; i < reach.count; i++)
		if (strncmp(reach.segments[i], "*[", 2) == 0)
			reach.count = i;
	selector_walk_init(&walk, &reach, &view);
	while (selector_next(&walk, &v, &is_header))
		if (event_pattern_varies(&s->plain, v))
			return true;
	return false;
}

static bool
any_reads_slot(const struct stream_reader *s, const struct predicates *list)
{
	for (size_t i = 0; i < list->count; i++)
		for (size_t k = 0; k < list->v[i].count; k++)
			if (reads_slot(s, &list->v[i].parts[k].selector))
				return true;
	return false;
}

/* Whether the provider's file may tell apart two events that match. */
static bool
rules_read_slot(const struct stream_reader *s)
{
	const struct stream_rules *rules = &s->provider->stream_rules;
	const struct artifact_rules *files =
	    &s->provider->result_rules.artifacts;

	for (size_t i = 0; i < files->count; i++)
		if (artifacts_is_link_rule(&files->v[i]) &&
		    reads_slot(s, &files->v[i].selector))
			return true;
	for (size_t i = 0; i < rules->unwrap.count; i++)
		if (reads_slot(s, &rules->unwrap.v[i]))
			return true;
	return any_reads_slot(s, &rules->done) ||
	    any_reads_slot(s, &rules->failed) ||
	    any_reads_slot(s, &rules->stop);
}

/*
 * Counts an event that repeats the plain one with other output, and returns
 * false for any other.  The rules are checked at the first repeat, since in
 * some streams none ever comes.
 */
static bool
add_repeat(struct stream_reader *s, struct jtext event)
{
	const int64_t tokens = event_pattern_match(&s->plain, event);

	if (tokens == 0 || (!s->is_checked && rules_read_slot(s)))
		return false;
	s->is_checked = true;
	s->arrived += tokens;
	s->is_at_end = s->is_stopped = false;
	return true;
}

static int
add_event(struct stream_reader *s, struct jtext event)
{
	const struct stream_rules *rules = &s->provider->stream_rules;
	const char *no_headers[] = { NULL };
	const struct answer ok = { .status = 200, .headers = no_headers };
	const struct view view = { .answer = &ok, .body = event };
	struct rule done = {}, failed = {}, stop = {};

	if (jtext_type(event) != JTEXT_OBJECT || add_repeat(s, event))
		return 0;
	event_pattern_clear(&s->plain);
	s->is_checked = false;

	int rc = predicates_any(&rules->done, &view, "stream.done_if", &done);

	if (rc != 0)
		return rc;
	rc = predicates_any(&rules->failed, &view, "stream.failed_if", &failed);
	if (rc != 0)
		return rc;
	rc = predicates_any(&rules->stop, &view, "stream.stop_if", &stop);
	if (rc != 0)
		return rc;
	s->is_done |= done.key != NULL;
	s->is_failed |= failed.key != NULL;
	s->is_at_end = done.key != NULL || failed.key != NULL;

	const struct jtext inner = unwrap(&rules->unwrap, &view);
	const struct view inner_view = { .answer = &ok, .body = inner };

	if ((rc = artifacts_list_links(s->provider, &view, &s->links)) != 0)
		return rc;
	if (inner.at != NULL)
		rc = artifacts_list_links(s->provider, &inner_view, &s->links);
	if (rc != 0)
		return rc;

	const int64_t tokens = output_total_tokens(event);
	const bool is_usage = has_usage(event) || has_usage(inner);
	const struct fees fees_before = s->fees;

	if (tokens > 0)
		fees_forget_zeros(&s->fees);
	fees_scan(&s->fees, event);
	fees_scan(&s->fees, inner);
	s->arrived += tokens;
	s->is_stopped = s->is_at_end || stop.key != NULL ||
	    (s->is_stopped && tokens == 0);
	s->has_usage = is_usage || (s->has_usage && tokens == 0);
	/* fees_scan() reads no slot, so a repeat would change no fee either. */
	if (tokens > 0 && !s->is_stopped && !is_usage &&
	    fees_are_same(&fees_before, &s->fees))
		event_pattern_set(&s->plain, event);
	if (buf_left(&s->summary) > 0 && !s->is_at_end && !is_usage)
		return 0;
	if (inner.at != NULL && merge(s, inner, (struct jtext){}) != 0)
		return PO_ENOMEM;
	return merge(s, event, inner);
}

int
stream_reader_add(struct stream_reader *s, const char *data, size_t len)
{
	if (len >= 6 && memcmp(data, "[DONE]", 6) == 0) {
		s->is_done = s->is_at_end = s->is_stopped = true;
		return 0;
	}

	SCOPED_BUF struct buf own = { .max = 6 * len + 64 };
	struct buf *clean = len <= SHORT_EVENT ? &s->clean : &own;

	buf_reset(clean);

	int rc = jtext_clean(data, len, clean);

	if (rc == 0)
		rc = add_event(s, jtext_of(clean));
	return rc == PO_ENOMEM ? rc : 0;
}

int
stream_reader_add_array(struct stream_reader *s, const char *json, size_t len)
{
	SCOPED_BUF struct buf clean = { .max = 6 * len + 64 };
	struct jtext_iter it;
	struct jtext event;
	int rc = jtext_clean(json, len, &clean);

	if (rc == 0)
		jtext_iter_init(&it, jtext_of(&clean));
	while (rc == 0 && jtext_iter_next(&it, NULL, &event))
		rc = add_event(s, event);
	return rc == PO_ENOMEM ? rc : 0;
}

struct answer
stream_reader_answer(const struct stream_reader *s, const struct answer *a)
{
	const char	*body = text_filled_or(buf_text(&s->summary), "{}");

	return (struct answer){ .status = a->status, .headers = a->headers,
	    .body = body, .body_len = strlen(body) };
}

int
stream_reader_estimate(const struct stream_reader *s,
    const struct task_context *task, struct cost_estimate *ret)
{
	const struct answer	 a = stream_reader_answer(s,
				    &(struct answer){ 0 });
	const struct view	 view = { .answer = &a, .task = task,
				    .body = { a.body, a.body_len },
				    .fees = &s->fees };

	/* Complete usage needs no guess at the output. */
	return estimate_stream(s->provider, task, &view, s->has_usage ? 0 :
	    s->arrived, ret);
}

static bool
has_used_tools(const struct stream_reader *s)
{
	for (enum fee fee = 0; fee < FEE_MAX; fee++)
		if (fees_count(&s->fees, fee) != 0)
			return true;
	return false;
}

/* Keeps the message and the body of an error. */
static int
read_error(const struct provider *p, const struct view *view,
    struct submit_verdict *ret)
{
	const int rc = view_error(&p->submit_rules.error, view, &ret->error);

	if (rc != 0)
		return rc;
	return view_refusal(p, view, &ret->refusal);
}

int
stream_reader_verdict(const struct stream_reader *s,
    const struct task_context *task,
    const struct answer *whole, struct submit_verdict *ret)
{
	const struct provider	*p = s->provider;
	const struct answer	 a = stream_reader_answer(s, whole);
	const struct view	 view = { .answer = &a, .task = task,
				    .body = { a.body, a.body_len },
				    .fees = &s->fees };
	int			 rc = 0;

	*ret = (struct submit_verdict){ .class = SUBMIT_RESULT,
	    .retry_after_ms = -1 };
	if (s->is_failed) {
		/* Before any output, the file may declare the error free. */
		if (s->arrived == 0)
			rc = predicates_any(&p->submit_rules.preds[
			    SUBMIT_THROTTLED], &view, "submit.throttled_if",
			    &ret->rule);
		ret->class = ret->rule.key != NULL ? SUBMIT_THROTTLED :
		    SUBMIT_FAILED;
		if (rc != 0)
			return rc;
		rc = read_error(p, &view, ret);
		if (rc == 0)
			rc = submit_read_overload(p, &view, ret);
		if (rc != 0)
			return rc;
		if (ret->class == SUBMIT_THROTTLED)
			return submit_read_bill(p, &view, true, ret);
	} else if (!s->is_done && !provider_is_unlisted(p)) {
		ret->class = SUBMIT_UNKNOWN;
		ret->reason = mem_strdup("stream_incomplete");
		return ret->reason != NULL ? 0 : PO_ENOMEM;
	} else if (s->arrived == 0) {
		rc = predicates_any(&p->submit_rules.preds[SUBMIT_REJECTED],
		    &view, "submit.rejected_if", &ret->rule);
		if (rc != 0 || ret->rule.key != NULL)
			ret->class = SUBMIT_REJECTED;
		if (rc != 0)
			return rc;
		if (ret->rule.key != NULL) {
			rc = read_error(p, &view, ret);
			if (rc != 0)
				return rc;
			return submit_read_bill(p, &view, true, ret);
		}
	}
	/* Usage from before the output says little about a failed stream. */
	if (p->cost.at != NULL && (!s->is_failed || s->has_usage))
		rc = cost_of(p, task, &view, !s->is_failed, &ret->cost,
		    &ret->currency, &ret->estimate);
	if (rc != 0)
		return rc;
	if (s->is_failed && s->arrived == 0 && ret->cost == NULL &&
	    !has_used_tools(s))
		return cost_waive(p, &view, &ret->cost, &ret->currency);
	return 0;
}

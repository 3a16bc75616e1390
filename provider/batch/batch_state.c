/*
 * batch_state.c - what a vendor's list and polls say of a whole vendor batch.
 *
 * Rows count as unrun only by a predicate of the provider's file.
 */
#include <sys/param.h>

#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/batch/carrier.h"
#include "provider/batch/lines.h"
#include "provider/json.h"
#include "provider/parts.h"

/* How much earlier than the database's the vendor's clock may be. */
#define CLOCK_SKEW_S	600
#define PART_MAX	(7u << 20)

int
batch_holds(const struct predicates *list, const struct view *view)
{
	struct rule	 rule = { 0 };
	const int	 rc = predicates_any(list, view, "batch", &rule);

	if (rc < 0)
		return rc;
	return rule.key != NULL;
}

struct jtext
batch_value(const struct selectors *list, const struct view *view)
{
	struct selector_walk	 w;
	struct jtext		 value;
	bool			 is_header;

	for (size_t i = 0; i < list->count; i++) {
		selector_walk_init(&w, &list->v[i], view);
		if (selector_next(&w, &value, &is_header) && !is_header &&
		    !jtext_is_empty(value))
			return value;
	}
	return (struct jtext){ 0 };
}

/* Gemini writes its counts as strings. */
int64_t
batch_count(const struct selectors *list, const struct view *view)
{
	int64_t sum = -1;

	for (size_t i = 0; i < list->count; i++) {
		SCOPED_TEXT char *text = NULL;
		int64_t n;

		if (selector_text(&list->v[i], view, &text) == 0 &&
		    num_parse_i64(text, 0, INT32_MAX, &n) == 0)
			sum = MAX(sum, 0) + n;
	}
	return sum;
}

void
batch_put_text(struct buf *out, const char *name, const char *text)
{
	if (text != NULL && text[0] != '\0')
		jout_bytes(out, name, text, strnlen(text, PROVIDER_TEXT_MAX));
}

bool
carrier_is_unlabeled(const struct provider *p)
{
	return provider_is_carrier(p) && p->find_rules.matches.count == 0;
}

static int
read_listed(const struct provider *p, const struct task_context *task,
    const struct view *row, struct buf *ids, bool *has_open, bool *ret_is_older)
{
	SCOPED_TEXT char *id = NULL;
	SCOPED_TEXT char *time = NULL;
	SCOPED_TEXT char *state = NULL;
	int64_t at = 0, since, until;
	int rc = selectors_text(&p->find_rules.id, row, &id);

	find_window(task, &since, &until);
	if (selectors_text(&p->rows->batch.created, row, &time) != 0 ||
	    time_parse(time, &at) != 0)
		at = until;
	*ret_is_older = at < task->created_us / 1000000 - CLOCK_SKEW_S;
	if (rc != 0)
		return rc == PO_ENOENT ? 0 : rc;
	if (*ret_is_older || at > until)
		return 0;
	if ((rc = selectors_text(&p->poll_rules.status, row, &state)) != 0)
		return rc == PO_ENOENT ? 0 : rc;
	if (words_have(&p->poll_rules.words[POLL_DONE], state))
		return buf_put(ids, id, strlen(id) + 1);
	*has_open = true;
	return 0;
}

int
carrier_read_list(const struct provider *p, const struct task_context *task,
    const char *url, const struct answer *answer, struct find_pages *pages,
    struct buf *ids, bool *ret_has_open)
{
	SCOPED_BUF struct buf clean = {};
	struct view view;
	int rc = view_open(&view, answer, &clean);

	if (rc != 0)
		return rc;
	if (view.body.at == NULL || p->find_rules.rows.count == 0)
		return PO_EINVAL;

	struct selector_walk w;
	struct view row = view;
	size_t n = 0;
	bool is_header, is_older = false;

	selector_walk_init(&w, &p->find_rules.rows.v[0], &view);
	for (; selector_next(&w, &row.body, &is_header); n++) {
		rc = read_listed(p, task, &row, ids, ret_has_open, &is_older);
		if (rc != 0)
			return rc;
	}
	return find_next_page(p, &view, url, n, is_older, pages);
}

int
carrier_read_progress(const struct provider *p, const struct answer *answer,
    char *ret, size_t cap, int *ret_permille)
{
	SCOPED_BUF struct buf clean = {};
	SCOPED_TEXT char *state = NULL;
	struct view view;
	int rc = view_open(&view, answer, &clean);

	*ret_permille = -1;
	if (rc != 0)
		return rc;

	const int64_t done = batch_count(&p->rows->batch.finished, &view);
	const int64_t total = batch_count(&p->rows->batch.total, &view);

	if (total > 0 && done >= 0 && done <= total)
		*ret_permille = (int)(1000 * done / total);
	if ((rc = selectors_text(&p->poll_rules.status, &view, &state)) != 0)
		return rc;
	if (*ret_permille >= 0)
		(void)snprintf(ret, cap, "%.60s, %lld of %lld finished", state,
		    (long long)done, (long long)total);
	else
		(void)snprintf(ret, cap, "%.60s", state);
	return 0;
}

/* Lists the rows that validation names; *ret_first is the first message. */
static int
put_faults(const struct batch_rules *rules, const struct view *view,
    struct buf *out, char **ret_first)
{
	struct jtext_iter it;
	struct view fault = *view;
	bool is_named[CARRIER_ROWS_MAX + 1] = {};

	jtext_iter_init(&it, batch_value(&rules->faults, view));
	while (jtext_iter_next(&it, NULL, &fault.body)) {
		const int64_t row = json_count(jtext_child(fault.body, "line"));
		SCOPED_TEXT char *why = NULL;
		const int rc = view_error(&rules->error, &fault, &why);

		if (rc != 0)
			return rc;
		if (row > 0 && row <= CARRIER_ROWS_MAX && !is_named[row]) {
			is_named[row] = true;
			line_put_refusal((size_t)row, "rejected", why, out);
		}
		if (*ret_first == NULL)
			*ret_first = scope_take(&why);
	}
	return buf_status(out);
}

/* The part for a vendor batch of which no row ran, or else nothing. */
static int
put_unrun(const struct batch_rules *rules, const struct view *view,
    struct batch_state *state)
{
	const int full = batch_holds(&rules->full, view);
	const int invalid = batch_holds(&rules->invalid, view);
	SCOPED_BUF struct buf out = { .max = PART_MAX };

	if (full < 0)
		return full;
	if (invalid < 0)
		return invalid;
	jout_object(&out, NULL);
	jout_array(&out, "lines");

	const size_t without_lines = buf_left(&out);
	int rc = put_faults(rules, view, &out, &state->message);

	if (rc == 0 && state->message == NULL)
		rc = view_error(&rules->error, view, &state->message);
	if (rc != 0 || full + invalid == 0)
		return rc;
	if (full > 0)
		buf_truncate(&out, without_lines);
	jout_end_array(&out);
	jout_string(&out, "rest", full > 0 ? "full" : "invalid");
	batch_put_text(&out, "detail", state->message);
	jout_end_object(&out);
	if (buf_status(&out) != 0)
		return PO_ENOMEM;
	state->unrun = buf_steal(&out, NULL);
	return 0;
}

int
carrier_read_state(const struct provider *p, const struct task_context *task,
    const char *poll, struct batch_state *ret)
{
	const struct batch_rules *rules = &p->rows->batch;
	const struct answer answer = { .status = 200, .body = poll,
	    .body_len = strlen(poll) };
	SCOPED_BUF struct buf clean = {};
	struct view view;
	int rc = view_open(&view, &answer, &clean);

	*ret = (struct batch_state){
		.finished = batch_count(&rules->finished, &view) };
	/* Gemini omits a count that is zero. */
	if (ret->finished < 0 && batch_count(&rules->total, &view) > 0)
		ret->finished = 0;
	json_copy(batch_value(&p->poll_rules.status, &view), ret->word,
	    sizeof(ret->word));
	if (rc != 0)
		return rc;
	if (!carrier_is_unlabeled(p) &&
	    (rc = find_matches(p, task, &view, &ret->has_label)) != 0)
		return rc;
	if ((rc = batch_holds(&rules->late, &view)) < 0)
		return rc;
	ret->is_late = rc > 0;
	return put_unrun(rules, &view, ret);
}

void
batch_state_done(struct batch_state *state)
{
	mem_free(state->message);
	mem_free(state->unrun);
	*state = (struct batch_state){ .finished = -1 };
}

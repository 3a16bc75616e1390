/*
 * usage_estimate.c - estimates the cost of a language model's response whose
 * usage is missing, incomplete, or of a tier without a price.
 *
 * Without this the task would count at its reservation, which may be the
 * model's maximum.  Hidden reasoning and stored context are not seen here.
 */
#include <stdio.h>
#include <string.h>

#include "common/err.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/parts.h"
#include "provider/price/output_text.h"
#include "provider/price/usage.h"

static int
price_own(const struct price *own, const struct usage *t, char *sum)
{
	for (size_t i = 0; i < own->count; i++) {
		int64_t count = 0;

		if (text_is_same(own->parts[i].usage, "in"))
			count = t->counts[METER_IN];
		else if (text_is_same(own->parts[i].usage, "out"))
			count = t->counts[METER_OUT];

		const int rc = decimal_add_times(sum, count,
		    own->parts[i].each);

		if (rc != 0)
			return rc;
	}
	return 0;
}

static void
price(const struct provider *p, const struct task_context *task,
    const struct view *view, const struct usage *t, struct cost_estimate *ret)
{
	const struct price	*own = cost_price_for(&p->cost, task);
	const struct rate_query	 q = listed_query(p, task, t->tier,
				    t->counts[METER_IN]);
	struct slice		 entry;
	struct rates		 rates;
	char			 sum[DECIMAL_MAX] = "0";

	/* cost_of() has priced all that it could. */
	if (ret->missing[0] != '\0')
		return;
	if ((entry = listed_entry(p, task->model, &ret->currency)).at == NULL)
		entry = listed_entry(p, t->model, &ret->currency);
	if (own != NULL)
		ret->currency = p->cost.currency.code;
	pricelist_rates(entry, &q, &rates);
	if (own != NULL && price_own(own, t, sum) != 0)
		return;
	if (own == NULL && tokens_price(t, &rates, sum) != 0)
		return;
	if (ret->currency == NULL || num_decimal_check(sum) != 0 ||
	    !decimal_is_above(sum, "0"))
		return;
	(void)snprintf(ret->amount, sizeof(ret->amount), "%s", sum);
	fees_add(p, task, view, ret);
	if (own == NULL && !rates_bound(&rates, &q))
		fees_note_missing(ret, "the service tier");
}

static void
read_usage(const struct provider *p, const struct view *view, struct usage *t)
{
	usage_read(p->cost.format, cost_root(p, view), t);
}

/* Fills in what was not reported.  PO_ENOENT: there is nothing to go by. */
static int
complete(const struct provider *p, const struct task_context *task,
    int64_t arrived, struct usage *t, struct token_limits *l)
{
	if (task->input == NULL)
		return PO_ENOENT;

	SCOPED_BUF struct buf input = { .max = 6 * task->input_len + 64 };
	const int rc = jtext_clean(task->input, task->input_len, &input);

	if (rc != 0)
		return rc == PO_ENOMEM ? rc : PO_ENOENT;
	token_limits_read(p->cost.format, jtext_of(&input), task->stored_tokens,
	    l);
	if (t->counts[METER_IN] == 0)
		t->counts[METER_IN] = l->typical_in;
	if (l->out > 0 && arrived > l->out)
		arrived = l->out;
	if (t->counts[METER_OUT] < arrived)
		t->counts[METER_OUT] = arrived;
	if (t->tier[0] == '\0')
		memcpy(t->tier, l->tier, sizeof(t->tier));
	return 0;
}

int
estimate_stream(const struct provider *p, const struct task_context *task,
    const struct view *view, int64_t arrived, struct cost_estimate *ret)
{
	struct token_limits	 l;
	struct usage		 t;
	int			 rc;

	if (p->cost.format == NULL || strcmp(p->cost.format, "images") == 0)
		return 0;
	read_usage(p, view, &t);
	if ((rc = complete(p, task, arrived, &t, &l)) == 0)
		price(p, task, view, &t, ret);
	return rc == PO_ENOMEM ? rc : 0;
}

int
estimate_response(const struct provider *p, const struct task_context *task,
    const struct view *view, struct cost_estimate *ret)
{
	const struct answer	*a = view->answer;
	struct token_limits	 l;
	struct usage		 t;
	int			 rc;

	if (p->cost.format == NULL)
		return 0;
	read_usage(p, view, &t);
	if (t.is_reported) {
		price(p, task, view, &t, ret);
		return 0;
	}

	int64_t arrived = (int64_t)a->body_len / OUTPUT_TOKEN_BYTES;

	if (view->body.at != NULL)
		arrived = output_total_tokens(view->body);
	rc = complete(p, task, arrived, &t, &l);
	/* A bound that the request states is near enough, and safer. */
	if (rc == 0 && (a->status / 100 == 4 || ((l.is_in_open ||
	    l.is_out_open) && strcmp(p->cost.format, "images") != 0)))
		price(p, task, view, &t, ret);
	return rc == PO_ENOMEM ? rc : 0;
}

/*
 * lines.c - what a line of a vendor batch's results says of its row.
 *
 * A response is judged by the rules for a request that was sent alone.  A line
 * without one counts as free only by a predicate of the provider's file.
 */
#include "provider/batch/lines.h"

#include <stdcountof.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/jout.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "provider/json.h"
#include "provider/price/fees.h"
#include "provider/parts.h"

static const char	*no_headers[] = { NULL };
static const struct answer accepted = { .status = 200, .headers = no_headers };

void
line_put(size_t row, const struct line_verdict *v, struct buf *out)
{
	const char *result = v->response.result;

	jout_object(out, NULL);
	jout_int(out, "n", (int64_t)row);
	batch_put_text(out, "status", v->status);
	batch_put_text(out, "reason", v->reason);
	batch_put_text(out, "detail", v->detail);
	batch_put_text(out, "cost", v->cost);
	batch_put_text(out, "currency", v->currency);
	batch_put_text(out, "estimate", v->partial.amount);
	batch_put_text(out, "missing_fee", v->partial.missing);
	if (result == NULL)
		return;
	/* The result's members, without its braces. */
	jout_object(out, "result");
	buf_put(out, result + 1, strlen(result) - 2);
	if (v->class == LINE_RESULT && !v->has_files)
		jout_raw(out, "artifacts", "[]");
	jout_end_object(out);
}

void
line_put_refusal(size_t row, const char *reason, const char *detail,
    struct buf *out)
{
	line_put(row, &(struct line_verdict){ .status = "FAILED",
	    .reason = reason, .detail = (char *)detail, .cost = "0" }, out);
	jout_end_object(out);
}

int
carrier_row_of(const struct provider *p, const char *own_id, struct jtext line)
{
	const struct view view = { .answer = &accepted, .body = line };
	const size_t len = strlen(text_or_empty(own_id));
	char id[128] = "";
	uint64_t row = 0;

	json_copy(batch_value(&p->rows->batch.line_id, &view), id, sizeof(id));
	if (id[0] == '\0')
		return -1;
	if (len == 0 || strncmp(id, own_id, len) != 0 || id[len] != '-' ||
	    num_parse_u64(id + len + 1, CARRIER_ROWS_MAX, &row) != 0)
		return 0;
	return (int)row;
}

static int
price_at(struct provider *rows, const char *tier,
    const struct task_context *task, const struct view *view, bool has_result,
    char **ret, char **ret_currency)
{
	static const struct fees none;
	char			*own = rows->cost.tier;
	struct view		 tokens = *view;
	struct cost_estimate	 partial;
	int			 rc;

	tokens.fees = &none;
	mem_free(*ret_currency);
	*ret_currency = NULL;
	rows->cost.tier = (char *)tier;
	rc = cost_of(rows, task, &tokens, has_result, ret, ret_currency,
	    &partial);
	rows->cost.tier = own;
	return rc;
}

/* At the batch rates, or at half of the standard ones where there are none. */
static int
price(struct provider *rows, const struct task_context *task,
    const struct view *view, bool has_result, char ret[DECIMAL_MAX],
    char **ret_currency)
{
	SCOPED_TEXT char *batch = NULL;
	SCOPED_TEXT char *full = NULL;
	SCOPED_TEXT char *currency = NULL;
	int rc = price_at(rows, "batch", task, view, has_result, &batch,
	    &currency);

	if (rc == 0)
		rc = price_at(rows, "standard", task, view, has_result, &full,
		    ret_currency);
	ret[0] = '\0';
	if (batch != NULL && (full == NULL || decimal_is_above(full, batch)))
		(void)strlcpy(ret, batch, DECIMAL_MAX);
	else if (full != NULL && num_decimal_mul(full, "0.5", ret,
	    DECIMAL_MAX) != 0)
		ret[0] = '\0';
	if (ret[0] != '\0' && num_decimal_check(ret) != 0)
		ret[0] = '\0';
	if (*ret_currency == NULL)
		*ret_currency = scope_take(&currency);
	return rc;
}

/* The fees of tools have no discount. */
static int
price_line(struct provider *rows, const struct task_context *task,
    const struct view *view, struct line_verdict *v)
{
	struct cost_estimate	 sum = { 0 };
	const int		 rc = price(rows, task, view,
				    v->class == LINE_RESULT, sum.amount,
				    &v->currency);

	if (rc != 0 || sum.amount[0] == '\0')
		return rc;
	sum.currency = v->currency;
	fees_add(rows, task, view, &sum);
	if (num_decimal_check(sum.amount) != 0)
		return 0;
	if (sum.missing[0] != '\0')
		v->partial = sum;
	else
		(void)strlcpy(v->cost, sum.amount, sizeof(v->cost));
	return 0;
}

static bool
has_files(const struct poll_verdict *v)
{
	for (size_t i = 0; i < v->nartifacts; i++)
		if (strcmp(v->artifacts[i].encoding, "text") != 0)
			return true;
	return false;
}

static void
set_outcome(struct line_verdict *v, enum line_class class, const char *status,
    const char *reason)
{
	v->class = class;
	v->status = status;
	v->reason = reason;
	if (class < LINE_UNCLEAR)
		(void)strlcpy(v->cost, "0", sizeof(v->cost));
}

static void
judge(struct submit_verdict *first, struct line_verdict *v)
{
	struct poll_verdict	*last = &v->response;
	const bool		 is_free = !first->may_be_billed;

	v->has_files = has_files(last);
	if (first->class == SUBMIT_THROTTLED && is_free)
		set_outcome(v, LINE_UNRUN, "PENDING", "batch_retry");
	else if (first->class == SUBMIT_REJECTED ||
	    (first->class == SUBMIT_ACCOUNT && is_free)) {
		set_outcome(v, LINE_FREE, "FAILED",
		    text_or(first->reason, "rejected"));
		/* The response outlives first, and keeps the reason's text. */
		if (first->reason != NULL)
			last->reason = scope_take(&first->reason);
	} else if (last->class == POLL_DONE)
		set_outcome(v, LINE_RESULT, v->has_files ? "SUBMITTED" :
		    "SUCCEEDED", NULL);
	else if (last->class == POLL_PARK)
		set_outcome(v, LINE_PAID, "OUTCOME_UNKNOWN",
		    text_or(last->reason, "ended_with_nothing"));
	else if (first->class == SUBMIT_FAILED || last->class == POLL_FAILED ||
	    !is_free)
		set_outcome(v, LINE_PAID, "FAILED", "failed_by_provider");
	if (last->result == NULL && v->class != LINE_UNCLEAR)
		last->result = scope_take(&first->refusal);
	if (v->class == LINE_RESULT)
		return;
	v->detail = scope_take(&last->error);
	if (v->detail == NULL)
		v->detail = scope_take(&first->error);
}

static int
read_response(struct provider *rows, const struct task_context *task,
    const struct view *view, struct line_verdict *v)
{
	const struct answer *a = view->answer;
	struct submit_verdict first = { .class = SUBMIT_UNKNOWN };
	int rc = provider_read_submit(rows, task, a, &first);

	if (rc == 0 &&
	    (first.class == SUBMIT_RESULT || first.class == SUBMIT_ACCEPTED)) {
		if (provider_is_sync(rows))
			rc = provider_read_result(rows, task, a, &v->response);
		else
			rc = provider_read_poll(rows, task, a, &v->response);
	}
	judge(&first, v);
	submit_verdict_done(&first);
	if (rc != 0 || v->class == LINE_FREE)
		return rc;
	if (v->class > LINE_UNCLEAR)
		return price_line(rows, task, view, v);

	SCOPED_TEXT char *message = scope_take(&v->detail);

	v->detail = mem_printf("http %d%s%s", a->status,
	    text_if(message != NULL, ": "), text_or_empty(message));
	return v->detail != NULL ? 0 : PO_ENOMEM;
}

/* A line without a response. */
static int
read_error(const struct batch_rules *rules, const struct view *view,
    struct line_verdict *v)
{
	const struct {
		const struct predicates *rule;
		enum line_class class;
		const char *status, *reason;
	} cases[] = {
		{ &rules->expired, LINE_UNRUN, "PENDING", "batch_expired" },
		{ &rules->canceled, LINE_FREE, "CANCELED",
		    "canceled_by_provider" },
		{ &rules->retry, LINE_UNRUN, "PENDING", "batch_retry" },
		{ &rules->free, LINE_FREE, "FAILED", "failed_by_provider" }
	};

	for (size_t i = 0; i < countof(cases); i++) {
		const int holds = batch_holds(cases[i].rule, view);

		if (holds < 0)
			return holds;
		if (holds == 0)
			continue;
		set_outcome(v, cases[i].class, cases[i].status,
		    cases[i].reason);
		return view_error(&rules->error, view, &v->detail);
	}
	if (batch_value(&rules->error, view).at != NULL)
		set_outcome(v, LINE_PAID, "FAILED", "failed_by_provider");
	return view_error(&rules->error, view, &v->detail);
}

int
line_read(const struct provider *p, const struct task_context *task,
    struct jtext line, const struct answer *response, struct line_verdict *ret)
{
	const struct batch_rules *rules = &p->rows->batch;
	struct view view = { .answer = &accepted, .body = line, .task = task };
	const struct jtext body = batch_value(&rules->response, &view);
	const int64_t status = batch_count(&rules->status, &view);

	*ret = (struct line_verdict){ .class = LINE_UNCLEAR,
	    .status = "UNCLEAR", .response.class = POLL_MISSED };
	if (body.at == NULL)
		return read_error(rules, &view, ret);

	struct task_context row = *task;
	struct answer answer = response != NULL ? *response : accepted;
	SCOPED_BUF struct buf clean = {};
	SCOPED_TEXT char *text = NULL;

	row.request_id = row.poll = NULL;
	row.input = "{}";
	row.input_len = 2;
	answer.status = status > 0 ? (int)status : 200;
	answer.headers = no_headers;
	if (response != NULL) {
		const int rc = view_open(&view, &answer, &clean);

		if (rc != 0)
			return rc;
	} else {
		if ((text = mem_strndup(body.at, body.len)) == NULL)
			return PO_ENOMEM;
		answer.body = text;
		answer.body_len = body.len;
		view = (struct view){ .answer = &answer, .body = body };
	}
	view.task = &row;
	return read_response(p->rows, &row, &view, ret);
}

void
line_verdict_done(struct line_verdict *v)
{
	mem_free(v->detail);
	mem_free(v->currency);
	poll_verdict_done(&v->response);
	*v = (struct line_verdict){ .class = LINE_UNCLEAR };
}

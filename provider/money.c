/*
 * money.c - what an answer says about its price, in exact decimals.
 *
 * Owns nothing.  A figure that is not there, or that is no number, is
 * unknown: the result stays NULL, never "0".
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/num.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/parts.h"
#include "provider/price/fees.h"
#include "provider/price/usage.h"

static int	term_value(const struct cost_term *,
		    const struct task_context *, const struct view *,
		    bool has_result, char *, size_t);
static int	read_value(const struct cost_rules *,
		    const struct task_context *, const struct view *,
		    bool has_result, char *, size_t);
static int	read_usages(const struct cost_rules *,
		    const struct task_context *, const struct view *,
		    bool has_result, char *, size_t);
static int	price_usage(const struct cost_rules *, const char *usage,
		    const char *each, const struct task_context *,
		    const struct view *, bool has_result, char *, size_t);

bool
cost_is_at(const struct provider *p, const char *place)
{
	if (text_is_same(p->cost.at, "both"))
		return strcmp(place, "submit") == 0;	/* see cost_settle() */
	return text_is_same(p->cost.at, place);
}

static bool
is_amount(const char *text)
{
	return num_decimal_check(text) == 0 && text[0] != '-';
}

static int
read_currency(const struct cost_rules *c, const struct view *view,
    char **ret_currency)
{
	/*
	 * A currency that is absent is the usual one.  One that could not be
	 * read for lack of memory must not become another one.
	 */
	if (c->currency.code == NULL && selector_text(&c->currency.selector,
	    view, ret_currency) == PO_ENOMEM)
		return PO_ENOMEM;
	/* What Leonardo calls DOLLARS is what budgets call USD. */
	if (*ret_currency != NULL && (strlen(*ret_currency) > 16 ||
	    strcasecmp(*ret_currency, "dollars") == 0)) {
		mem_free(*ret_currency);
		*ret_currency = NULL;
	}
	if (*ret_currency == NULL)
		*ret_currency = mem_strdup(c->currency.code != NULL ?
		    c->currency.code : "USD");
	return *ret_currency != NULL ? 0 : PO_ENOMEM;
}

int
cost_read(const struct cost_rules *c, const struct task_context *task,
    const struct view *view, bool has_result, char **ret, char **ret_currency)
{
	char sum[DECIMAL_MAX] = "0";
	int rc = read_value(c, task, view, has_result, sum, sizeof(sum));

	if (rc == PO_ENOENT)
		rc = read_usages(c, task, view, has_result, sum, sizeof(sum));
	if (rc == PO_ENOMEM)
		return rc;
	if (rc < 0 || !is_amount(sum))
		return 0;
	if ((*ret = mem_strdup(sum)) == NULL)
		return PO_ENOMEM;
	return read_currency(c, view, ret_currency);
}

/* Takes off the price of the units that the rate NAME_free allows. */
static int
deduct_allowance(const struct rates *rates, const char *name, const char *each,
    char part[DECIMAL_MAX])
{
	char key[DECIMAL_MAX + sizeof("_free")], allowed[DECIMAL_MAX];
	int rc = 0;

	(void)snprintf(key, sizeof(key), "%s_free", name);
	if (!rates_get(rates, key, allowed))
		return 0;
	rc = num_decimal_mul(allowed, each, allowed, DECIMAL_MAX);
	if (rc < 0)
		return rc;
	if (decimal_is_above(part, allowed)) {
		rc = num_decimal_mul(allowed, "-1", allowed, DECIMAL_MAX);
		if (rc < 0)
			return rc;
		return num_decimal_add(part, allowed, part, DECIMAL_MAX);
	}
	memcpy(part, "0", 2);
	return 0;
}

/* The rate "requests" is a fee for each, unless the response counts them. */
static int
add_request_fee(const struct cost_rules *c, const struct rates *rates,
    char *sum)
{
	char fee[DECIMAL_MAX];

	for (size_t i = 0; i < c->usages.count; i++)
		if (strcmp(c->usages.v[i].name, "requests") == 0)
			return 0;
	if (!rates_get(rates, "requests", fee))
		return 0;
	return decimal_add_times(sum, 1, fee);
}

/* Listed rates for what cost.usage names: seconds, images, units. */
static int
add_units(const struct provider *p, const struct task_context *task,
    const struct view *view, bool has_result, const struct rates *rates,
    char *sum)
{
	char name[DECIMAL_MAX], each[DECIMAL_MAX], part[DECIMAL_MAX];
	size_t i = 0;
	int rc = 0, result = PO_ENOENT;

	for (i = 0; i < rates->count; i++) {
		(void)snprintf(name, sizeof(name), "%.*s",
		    (int)rates->names[i].len, rates->names[i].at);
		if (strcmp(name, "balance") == 0 &&
		    !listed_counts_balance(p, task))
			continue;
		if (!rates_get(rates, name, each) ||
		    (rc = price_usage(&p->cost, name, each, task, view,
		    has_result, part, sizeof(part))) == PO_ENOENT)
			continue;
		if (rc == 0)
			rc = deduct_allowance(rates, name, each, part);
		if (rc < 0 || (rc = decimal_add_times(sum, 1, part)) < 0)
			return rc;
		/* A result for no units may have been billed in another way. */
		if (!has_result || decimal_is_above(part, "0") ||
		    !decimal_is_above(each, "0"))
			result = 0;
	}
	if (result == 0 && has_result)
		return add_request_fee(&p->cost, rates, sum);
	return result;
}

/* Reported usage comes first; the entry's formula prices only a result. */
static int
read_listed(const struct provider *p, const struct task_context *task,
    const struct view *view, bool has_result, char *sum, const char **currency)
{
	struct rate_query q = listed_query(p, task, "", 0);
	struct slice entry;
	struct rates rates;
	struct buf input;
	int rc = PO_ENOENT;

	if (p->cost.format != NULL &&
	    (rc = listed_cost(p, task, view, sum, currency)) != PO_ENOENT)
		return rc;
	entry = listed_entry(p, task->model, currency);
	if (entry.at == NULL || (p->cost.format != NULL &&
	    pricelist_formula_kind(entry) != FORMULA_COST))
		return rc;
	buf_init(&input, 6 * task->input_len + 64);
	rc = jtext_clean(task->input_len > 0 ? task->input : "null",
	    task->input_len > 0 ? task->input_len : 4, &input);
	if (rc == 0) {
		q.input = jtext_of(&input);
		pricelist_rates(entry, &q, &rates);
		rc = add_units(p, task, view, has_result, &rates, sum);
		if (rc == PO_ENOENT && has_result &&
		    jtext_type(q.input) == JTEXT_OBJECT &&
		    rates.formula_kind == FORMULA_COST)
			rc = formula_exact_value(rates.formula, q.input, sum);
	}
	buf_done(&input);
	return rc;
}

/* OpenRouter, Perplexity and xAI add dollars to OpenAI's usage object. */
static bool
read_stated(const struct provider *p, const struct view *view, char *ret)
{
	static const char *const figures[][2] = {
		{ "cost", "1" }, { "cost/total_cost", "1" },
		{ "cost_in_usd_ticks", "0.0000000001" }
	};
	struct jtext usage = { 0 }, v;
	char text[DECIMAL_MAX];
	size_t i = 0;

	if (p->cost.format != NULL && p->cost.values.count == 0)
		usage = json_at(view->body, "usage");
	for (i = 0; i < 3; i++) {
		v = json_at(usage, figures[i][0]);
		if (jtext_type(v) != JTEXT_NUMBER || v.len >= sizeof(text))
			continue;
		(void)snprintf(text, sizeof(text), "%.*s", (int)v.len, v.at);
		return num_decimal_mul(text, figures[i][1], ret,
		    DECIMAL_MAX) == 0;
	}
	return false;
}

struct jtext
cost_root(const struct provider *p, const struct view *view)
{
	return p->cost.root == NULL ? view->body :
	    json_at(view->body, p->cost.root + 1);
}

/* With the user's own key, OpenRouter's figure is only its commission. */
static void
add_upstream(const struct view *view, struct cost_estimate *sum)
{
	const struct jtext usage = json_at(view->body, "usage");
	const struct jtext own = json_at(usage, "is_byok");
	const struct jtext v = json_at(usage,
	    "cost_details/upstream_inference_cost");
	char text[DECIMAL_MAX] = "";

	if (jtext_type(own) != JTEXT_BOOL || own.at[0] != 't')
		return;
	if (jtext_type(v) == JTEXT_NUMBER && v.len < sizeof(text))
		memcpy(text, v.at, v.len);
	if (decimal_add_times(sum->amount, 1, text) != 0)
		fees_note_missing(sum, "the upstream vendor");
}

/* A figure that the vendor states includes its fees. */
static int
read_sum(const struct provider *p, const struct task_context *task,
    const struct view *view, bool has_result, struct cost_estimate *sum)
{
	int rc = 0;

	if (!read_stated(p, view, sum->amount)) {
		sum->currency = p->cost.currency.code;
		rc = read_value(&p->cost, task, view, has_result, sum->amount,
		    sizeof(sum->amount));
	}
	if (rc == 0 && is_amount(sum->amount)) {
		add_upstream(view, sum);
		return 0;
	}
	if (rc == PO_ENOMEM)
		return rc;
	memcpy(sum->amount, "0", 2);
	if (cost_price_for(&p->cost, task) == NULL)
		rc = read_listed(p, task, view, has_result, sum->amount,
		    &sum->currency);
	else
		rc = rc != PO_ENOENT ? PO_EINVAL : read_usages(&p->cost, task,
		    view, has_result, sum->amount, sizeof(sum->amount));
	if (rc == 0)
		fees_add(p, task, view, sum);
	return rc;
}

int
cost_of(const struct provider *p, const struct task_context *task,
    const struct view *view, bool has_result, char **ret, char **ret_currency,
    struct cost_estimate *ret_partial)
{
	struct cost_estimate sum = { .amount = "0", .currency = "USD" };
	const int rc = read_sum(p, task, view, has_result, &sum);

	if (rc < 0 || !is_amount(sum.amount))
		return rc == PO_ENOMEM ? rc : 0;
	if (sum.missing[0] != '\0') {
		if (sum.currency != NULL)
			*ret_partial = sum;
		return 0;
	}
	if ((*ret = mem_strdup(sum.amount)) == NULL)
		return PO_ENOMEM;
	if (sum.currency == NULL)
		return read_currency(&p->cost, view, ret_currency);
	*ret_currency = mem_strdup(sum.currency);
	return *ret_currency != NULL ? 0 : PO_ENOMEM;
}

/* A configured or listed price must not replace what the vendor has stated. */
int
cost_settle(const struct provider *p, const struct task_context *task,
    const struct view *view, char **cost, char **currency)
{
	struct cost_rules stated = p->cost;

	if (!text_is_same(p->cost.at, "both"))
		return 0;
	stated.prices.count = 0;
	return cost_read(&stated, task, view, false, cost, currency);
}

/*
 * 1 if the vendor may run tools for this request.  A response repeats them,
 * also those of a stored prompt or of an input that the database has lost.
 */
static int
has_vendor_tools(const struct view *view)
{
	const struct task_context *task = view->task;
	SCOPED_BUF struct buf input = {};

	if (fees_has_vendor_tools(view->body))
		return 1;
	if (task == NULL || task->input_len == 0)
		return 0;
	buf_init(&input, 6 * task->input_len + 64);
	const int rc = jtext_clean(task->input, task->input_len, &input);

	if (rc == PO_ENOMEM)
		return rc;
	return rc == 0 && fees_has_vendor_tools(jtext_of(&input));
}

/* Whether this cost of 0 is only the price of no tokens, and no stated bill. */
static bool
is_zero_usage(const struct provider *p, const struct view *view,
    const char *cost)
{
	char stated[DECIMAL_MAX];

	return cost != NULL && !decimal_is_above(cost, "0") &&
	    p->cost.format != NULL && p->cost.values.count == 0 &&
	    !read_stated(p, view, stated);
}

/* Whether the stated amount is above 0.  PO_ENOENT: none is stated. */
static int
states_amount(const struct provider *p, const struct view *view)
{
	struct cost_estimate sum = { .amount = "0" };

	if (!read_stated(p, view, sum.amount)) {
		const int rc = read_value(&p->cost, view->task, view, false,
		    sum.amount, sizeof(sum.amount));

		if (rc != 0)
			return rc == PO_ENOMEM ? rc : PO_ENOENT;
	}
	add_upstream(view, &sum);
	return decimal_is_above(sum.amount, "0");
}

int
cost_is_stated(const struct provider *p, const struct view *view,
    bool is_stream, bool *ret)
{
	const int amount = states_amount(p, view);

	*ret = amount == 1;
	if (amount != PO_ENOENT)
		return amount < 0 ? amount : 0;
	for (size_t i = 0; !*ret && i < p->cost.usages.count; i++) {
		const struct cost_term *term = &p->cost.usages.v[i];
		char units[DECIMAL_MAX];

		if ((is_stream || p->cost.format != NULL) &&
		    term->selector.header == NULL)
			continue;

		const int rc = term_value(term, view->task, view, false, units,
		    sizeof(units));

		if (rc == PO_ENOMEM)
			return rc;
		*ret = rc == 0 && decimal_is_above(units, "0");
	}
	return 0;
}

int
cost_waive(const struct provider *p, const struct view *view, char **cost,
    char **currency)
{
	struct rule rule = { 0 };
	int rc = has_vendor_tools(view);

	/* The error and its usage may be those of the last of many rounds. */
	if (rc > 0 && is_zero_usage(p, view, *cost)) {
		mem_free(*cost);
		mem_free(*currency);
		*cost = *currency = NULL;
	}
	if (rc != 0)
		return rc < 0 ? rc : 0;

	struct view listed = *view;

	listed.is_listed = view->task != NULL &&
	    listed_has_model(p, view->task->model);
	rc = predicates_any(&p->cost.free, &listed, "cost.free_if", &rule);
	if (rc < 0 || rule.key == NULL)
		return rc;
	rc = states_amount(p, view);
	if (rc == 1 || rc == PO_ENOMEM)
		return rc == 1 ? 0 : rc;
	mem_free(*cost);
	*cost = mem_strdup("0");
	if (*currency == NULL)
		*currency = mem_strdup("USD");
	return *cost != NULL && *currency != NULL ? 0 : PO_ENOMEM;
}

int
decimal_to_i64(const char *text, const char *factor, int64_t *ret)
{
	char value[DECIMAL_MAX] = "";
	int rc = 0;

	if ((rc = num_decimal_mul(text, factor, value, sizeof(value))) < 0)
		return rc;
	value[strcspn(value, ".")] = '\0';
	return num_parse_i64(value, INT64_MIN, INT64_MAX, ret);
}

bool
decimal_is_above(const char *a, const char *b)
{
	char minus[DECIMAL_MAX] = "", diff[DECIMAL_MAX] = "";

	return num_decimal_mul(b, "-1", minus, sizeof(minus)) == 0 &&
	    num_decimal_add(a, minus, diff, sizeof(diff)) == 0 &&
	    diff[0] != '-' && strpbrk(diff, "123456789") != NULL;
}

/*
 * The bill itself.  A figure that is there, but is no number, leaves the price
 * unknown: the next selector may stand for something else.
 */
static int
read_value(const struct cost_rules *c, const struct task_context *task,
    const struct view *view, bool has_result, char *ret, size_t cap)
{
	size_t i = 0;
	int rc = PO_ENOENT;

	for (i = 0; rc == PO_ENOENT && i < c->values.count; i++)
		rc = term_value(&c->values.v[i], task, view, has_result, ret,
		    cap);
	return rc < 0 ? rc : num_decimal_mul(ret, c->scale, ret, cap);
}

/* What was used, times its price.  PO_ENOENT: nothing that has one. */
static int
read_usages(const struct cost_rules *c, const struct task_context *task,
    const struct view *view, bool has_result, char *ret, size_t cap)
{
	const struct price *p = cost_price_for(c, task);
	char part[DECIMAL_MAX] = "";
	bool is_known = false;
	size_t i = 0;
	int rc = 0;

	for (i = 0; p != NULL && i < p->count; i++) {
		rc = price_usage(c, p->parts[i].usage, p->parts[i].each, task,
		    view, has_result, part, sizeof(part));
		/* answers leave out what was not used */
		if (rc == PO_ENOENT)
			continue;
		if (rc == 0)
			rc = num_decimal_add(ret, part, ret, cap);
		if (rc < 0)
			return rc;
		is_known = true;
	}
	return is_known ? 0 : PO_ENOENT;
}

/* The price of the model before one for all; of these the newest that holds. */
const struct price *
cost_price_for(const struct cost_rules *c, const struct task_context *task)
{
	const int64_t today = task->created_us / 1000000 / 86400;
	const struct price *p = NULL, *best = NULL;
	enum name_match match = NAME_OTHER, best_match = NAME_OTHER;
	size_t i = 0;

	for (i = 0; i < c->prices.count; i++) {
		p = &c->prices.v[i];
		match = pricelist_match(slice_of(p->model), task->model);
		if (p->since > today ||
		    (p->model != NULL && match == NAME_OTHER))
			continue;
		if (best == NULL || match > best_match ||
		    (match == best_match && p->since >= best->since)) {
			best = p;
			best_match = match;
		}
	}
	return best;
}

/* Of one name the first figure that is there; usage NULL: of any name. */
static int
price_usage(const struct cost_rules *c, const char *usage, const char *each,
    const struct task_context *task, const struct view *view, bool has_result,
    char *ret, size_t cap)
{
	const struct cost_term *term = NULL;
	size_t i = 0;
	int rc = PO_ENOENT;

	for (i = 0; rc == PO_ENOENT && i < c->usages.count; i++) {
		term = &c->usages.v[i];
		if (usage == NULL || strcmp(term->name, usage) == 0)
			rc = term_value(term, task, view, has_result, ret, cap);
	}
	return rc < 0 ? rc : num_decimal_mul(ret, each, ret, cap);
}

/* PO_ENOENT: the selector finds nothing. */
static int
sum_values(const struct selector *selector, const struct view *view, char *ret,
    size_t cap)
{
	struct selector_walk w;
	struct jtext v = { 0 };
	char *text = NULL;
	bool is_header = false;
	int rc = PO_ENOENT;

	(void)snprintf(ret, cap, "0");
	selector_walk_init(&w, selector, view);
	while (selector_next(&w, &v, &is_header)) {
		if (jtext_type(v) == JTEXT_NULL)
			continue;
		rc = jtext_dup_text(v, &text);
		if (rc < 0)
			return rc;
		rc = num_decimal_add(ret, text, ret, cap);
		mem_free(text);
		if (rc < 0)
			return rc;
	}
	return rc;
}

static int
term_value(const struct cost_term *term, const struct task_context *task,
    const struct view *view, bool has_result, char *ret, size_t cap)
{
	struct view input_view = { 0 };
	struct buf input;
	char *text = NULL;
	int rc = 0;

	if (term->is_input && !has_result)
		return PO_ENOENT;
	buf_init(&input, 6 * task->input_len + 64);
	if (term->is_input) {
		rc = jtext_clean(task->input != NULL ? task->input : "null",
		    task->input != NULL ? task->input_len : 4, &input);
		input_view.body = jtext_of(&input);
	}
	if (term->is_input)
		view = &input_view;
	if (rc == 0 && term->is_sum)
		rc = sum_values(&term->selector, view, ret, cap);
	else if (rc == 0)
		rc = selector_text(&term->selector, view, &text);
	if (rc == 0 && !term->is_sum)
		rc = num_decimal_mul(text, "1", ret, cap);
	mem_free(text);
	buf_done(&input);
	return rc;
}

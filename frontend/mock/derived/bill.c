/*
 * bill.c - reports the money or the usage that amounts to the listed price.
 *
 * A token API reports the counts of mock_chat.c instead.  What a bill comes to
 * is asked of payonce's own reader, so no rule about prices is repeated here.
 */
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/scope.h"
#include "common/text.h"
#include "frontend/mock/derived/derived.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"

#define INPUT_TOKENS	"20"
#define TEXT_TOKENS	"10"
#define FILE_TOKENS	"1120"
#define SECONDS		"5"

/* The ledger's price where nobody knows one. */
static const char *const usual_prices[] = {
	[MEDIUM_IMAGE] = "0.03", [MEDIUM_SOUND] = "0.015",
	[MEDIUM_CLIP] = "0.50", [MEDIUM_TEXT] = "0.001", [MEDIUM_DATA] = "0.001"
};

static struct json_object *
put_number(struct reply *r, const struct cost_term *term, const char *number)
{
	if (term->is_input)
		return NULL;
	return reply_set_nth(r, &term->selector, 0, json_tokener_parse(number));
}

/* Google prices output tokens by their modality. */
static void
put_modality(struct json_object *usage, const struct order *o)
{
	static const char *const names[][2] = {
		[MEDIUM_IMAGE] = { "IMAGE", "image" },
		[MEDIUM_SOUND] = { "AUDIO", "audio" },
		[MEDIUM_CLIP] = { "VIDEO", "video" }
	};
	const bool has_candidates =
	    json_object_object_get(usage, "candidatesTokenCount") != NULL;
	SCOPED_BUF struct buf list = { .max = 256 };

	jout_array(&list, NULL);
	jout_object(&list, NULL);
	jout_string(&list, "modality",
	    names[o->medium][has_candidates ? 0 : 1]);
	jout_raw(&list, has_candidates ? "tokenCount" : "tokens", o->quantity);
	jout_end_object(&list);
	jout_end_array(&list);
	if (buf_status(&list) == 0)
		(void)json_object_object_add(usage, has_candidates ?
		    "candidatesTokensDetails" : "output_tokens_by_modality",
		    json_tokener_parse(buf_text(&list)));
}

static int
find_usage(const struct cost_rules *c, const char *name)
{
	for (size_t i = 0; i < c->usages.count; i++)
		if (text_is_same(c->usages.v[i].name, name))
			return (int)i;
	return -1;
}

void
bill_put(struct reply *r, const struct order *o)
{
	/* An embedding's bound has no output to make up for a short input. */
	const char *tokens = o->medium == MEDIUM_DATA ? "1" : INPUT_TOKENS;
	const char *const inputs[][2] = { { "in", tokens }, { "text", tokens },
	    { "seconds", SECONDS } };
	const struct cost_rules *c = &o->provider->cost;
	struct json_object *usage = NULL;

	for (size_t i = 0; c->format != NULL && i < countof(inputs); i++) {
		const int found = find_usage(c, inputs[i][0]);

		if (found >= 0)
			(void)put_number(r, &c->usages.v[found], inputs[i][1]);
	}
	if (o->quantity[0] == '\0')
		return;
	if (o->usage < 0 && c->values.count > 0)
		(void)put_number(r, &c->values.v[0], o->quantity);
	if (o->usage >= 0 && (size_t)o->usage < c->usages.count)
		usage = put_number(r, &c->usages.v[o->usage], o->quantity);
	if (json_object_is_type(usage, json_type_object) &&
	    text_is_same(c->format, "gemini") && o->medium < MEDIUM_TEXT)
		put_modality(usage, o);
	if (usage != NULL && text_is_same(c->format, "images"))
		(void)json_object_object_add(usage, "input_tokens",
		    json_tokener_parse(INPUT_TOKENS));
}

/* What payonce books for the order's bill; 0 if it books nothing. */
static double
read_back(const struct order *o, const struct task_context *task,
    bool has_result)
{
	SCOPED(reply_done) struct reply r = {};
	struct answer answer;

	reply_init(&r);
	bill_put(&r, o);

	SCOPED_TEXT char *head = reply_as_answer(&r, &answer);
	SCOPED_BUF struct buf clean = {};
	struct view view;
	if (head == NULL || view_open(&view, &answer, &clean) != 0)
		return 0;

	SCOPED_TEXT char *cost = NULL;
	SCOPED_TEXT char *currency = NULL;
	struct cost_estimate partial;
	(void)cost_of(o->provider, task, &view, has_result, &cost, &currency,
	    &partial);
	if (cost == NULL)
		return 0;
	return pricelist_number(cost);
}

static void
format_amount(double amount, char ret[AMOUNT_LEN])
{
	char	 text[DECIMAL_MAX];

	pricelist_format(amount, text);
	(void)strlcpy(ret, text, AMOUNT_LEN);
}

/*
 * Large quantities are tokens or ticks, which are whole.  It rounds down, since
 * payonce raises a model's bound after any bill above it.
 */
static void
set_quantity(struct order *o, double quantity)
{
	quantity *= 1 + 1e-14;
	if (quantity > 1e18)
		quantity = 1e18;
	if (quantity < 1000)
		format_amount((double)(int64_t)(quantity * 1e9) / 1e9,
		    o->quantity);
	else
		(void)snprintf(o->quantity, AMOUNT_LEN, "%lld",
		    (long long)quantity);
}

/* For a unit that has a price, when no formula says how many are billed. */
static double
usual_quantity(const struct order *o, const char *unit)
{
	const double	 seconds = json_object_get_double(member_search(o->body,
			    "duration"));

	if (!text_is_same(unit, "seconds"))
		return 1;
	return seconds > 0 ? seconds : pricelist_number(SECONDS);
}

/* The first usage that has a price makes up the whole bill. */
static bool
plan_units(struct order *o, const struct task_context *task, double price)
{
	const struct cost_terms *usages = &o->provider->cost.usages;

	for (o->usage = 0; (size_t)o->usage < usages->count; o->usage++) {
		const char *unit = usages->v[o->usage].name;

		set_quantity(o, 1);

		const double each = read_back(o, task, false);
		if (each <= 0)
			continue;
		if (price > 0)
			set_quantity(o, price / each);
		else
			set_quantity(o, usual_quantity(o, unit));
		return true;
	}
	o->quantity[0] = '\0';
	return false;
}

static void
plan_tokens(struct order *o, const struct task_context *task, double price)
{
	double	 fixed, each;

	o->usage = find_usage(&o->provider->cost, "out");
	if (o->usage < 0)
		return;
	fixed = read_back(o, task, false);
	set_quantity(o, 1000);
	each = (read_back(o, task, false) - fixed) / 1000;
	if (price > fixed && each > 0)
		set_quantity(o, (double)(int64_t)((price - fixed) / each));
	else
		(void)strlcpy(o->quantity, o->medium < MEDIUM_TEXT ?
		    FILE_TOKENS : TEXT_TOKENS, AMOUNT_LEN);
}

static void
plan_money(struct order *o, double price)
{
	if (price <= 0)
		price = pricelist_number(text_or(providers_estimate(o),
		    usual_prices[o->medium]));
	o->usage = -1;
	set_quantity(o, price / pricelist_number(o->provider->cost.scale));
}

/* The task's input is the body, a member of it, or its only element. */
static void
read_task(const struct order *o, struct task_context *ret)
{
	struct json_object	*body = o->body;

	if (json_object_is_type(body, json_type_array))
		body = json_object_array_get_idx(body, 0);
	*ret = (struct task_context){ .model = o->model,
	    .created_us = (int64_t)time(NULL) * 1000000 };
	ret->input = json_object_to_json_string_length(body, 0,
	    &ret->input_len);
	if (ret->input != NULL)
		(void)provider_read_input(o->provider, ret->input,
		    ret->input_len, &ret->input, &ret->input_len, NULL);
}

bool
bill_failure(struct reply *r, const struct order *o, bool is_poll,
    char ret_price[AMOUNT_LEN])
{
	SCOPED(submit_verdict_done) struct submit_verdict v = {
		.class = SUBMIT_FAILED
	};
	struct answer answer;
	SCOPED_TEXT char *head = reply_as_answer(r, &answer);
	SCOPED_BUF struct buf clean = {};
	struct task_context task;
	struct view view;

	read_task(o, &task);
	if (head != NULL && !is_poll) {
		(void)provider_read_submit(o->provider, &task, &answer, &v);
	} else if (head != NULL && view_open(&view, &answer, &clean) == 0) {
		view.task = &task;
		(void)cost_waive(o->provider, &view, &v.cost, &v.currency);
	}
	reply_done(r);
	if (v.class == SUBMIT_REJECTED || v.class == SUBMIT_THROTTLED ||
	    v.class == SUBMIT_ACCOUNT) {
		format_amount(0, ret_price);
		return true;
	}
	if (v.class != SUBMIT_FAILED)
		return false;
	if (v.cost != NULL || v.estimate.amount[0] != '\0')
		format_amount(pricelist_number(text_or(v.cost,
		    v.estimate.amount)), ret_price);
	return true;
}

bool
bill_is_amount(const struct order *o)
{
	return o->provider->cost.values.count > 0;
}

bool
bill_plan(struct order *o, const char *scripted, char ret_price[AMOUNT_LEN])
{
	const struct cost_rules *c = &o->provider->cost;
	struct task_context task;
	struct bound bound;
	double price = 0;
	bool takes_price = false;

	read_task(o, &task);
	if (provider_bound(o->provider, &task, &bound) == 0 &&
	    bound.amount[0] != '\0' && (c->format == NULL || bound.is_listed))
		price = pricelist_number(text_filled_or(bound.guess,
		    bound.amount));
	if (scripted[0] != '\0')
		price = pricelist_number(scripted);
	if (c->format != NULL) {
		plan_tokens(o, &task, price);
	} else if (c->values.count > 0) {
		plan_money(o, price);
		takes_price = true;
	} else {
		takes_price = plan_units(o, &task, price);
	}

	const double booked = read_back(o, &task, true);
	if (booked > 0)
		price = booked;
	if (price > 0)
		format_amount(price, ret_price);
	else
		(void)strlcpy(ret_price, usual_prices[o->medium], AMOUNT_LEN);
	return scripted[0] == '\0' ||
	    (takes_price && pricelist_number(scripted) > 0);
}

/*
 * bound.c - the most that a request can cost, for budgets to reserve.
 *
 * The model's formula in the price list comes first.  Without one, token APIs
 * are bounded by token_limits.c, others by the rules of cost.bound:
 * "[~|?][MODEL: ]USAGE=FORMULA".
 *
 * An approximate bound is either the operator's own or a guess.  Only a guess
 * limits how many requests run at once (sql/functions/money/guessed_bound.sql).
 *
 * A model without a price has no bound.  If its vendor will state the bill, it
 * gets a guess, which is that of the dearest listed model.
 */
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/num.h"
#include "provider/parts.h"
#include "provider/price/fees.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"
#include "provider/unlisted_api.h"
#include "common/scope.h"
#include "common/text.h"

enum {
	RULE_MAX = 512,
	TOOL_CALLS = 32		/* the fees reserved for server-side tools */
};

static const char	no_price[] = "the model has no price";
static const char	no_rule[] = "the provider has no cost.bound rule";
static const char	no_size[] = "the request does not state its size";
static const char	inexact[] = "the vendor may bill more units than the "
			    "request states";
static const char	guessed[] = "payonce can only guess how many units the "
			    "vendor will bill";
static const char	measured[] = "payonce can only guess the cost from the "
			    "size of the request";
static const char	unbilled[] = "payonce can only guess the cost, and the "
			    "vendor states no bill";

struct bound_rule {
	char		 text[RULE_MAX];
	char		*model, *usage, *factors;
	const char	*caveat;	/* NULL: the rule is firm */
};

/* The operator's cost.price, or else an entry of a price list. */
struct tariff {
	const struct price	*own;
	struct slice		 entry;
	struct rates		 rates;
};

static bool
rule_split(const char *text, struct bound_rule *r)
{
	char	*colon;

	r->caveat = NULL;
	if (text[0] == '~')
		r->caveat = inexact;
	else if (text[0] == '?')
		r->caveat = guessed;
	if (snprintf(r->text, RULE_MAX, "%s", text + (r->caveat != NULL)) >=
	    RULE_MAX)
		return false;
	r->model = NULL;
	r->factors = r->text;
	if ((colon = strstr(r->text, ": ")) != NULL) {
		*colon = '\0';
		r->model = r->text;
		r->factors = colon + 2;
	}
	r->usage = strsep(&r->factors, "=");
	return r->factors != NULL && r->usage[0] != '\0';
}

bool
bound_rule_is_valid(const char *text)
{
	struct bound_rule	 r;
	char			 value[DECIMAL_MAX];

	return rule_split(text, &r) && formula_value(slice_of(r.factors),
	    (struct jtext){ 0 }, value) != PO_EINVAL;
}

static bool
rule_is_for(const char *text, const char *model, struct bound_rule *r)
{
	return rule_split(text, r) && (r->model == NULL ||
	    pricelist_match(slice_of(r->model), model) != NAME_OTHER);
}

bool
bound_rule_applies(const char *text, const char *model)
{
	struct bound_rule	 r;

	return rule_is_for(text, model, &r);
}

/* Adds a usage by the first rule that the input satisfies. */
static bool
add_usage(const struct provider *p, const char *model, struct jtext input,
    const char *usage, const char *each, struct bound *b)
{
	for (size_t i = 0; i < p->cost.bounds.count; i++) {
		struct bound_rule r;
		char product[DECIMAL_MAX];

		if (!rule_is_for(p->cost.bounds.v[i], model, &r) ||
		    (usage != NULL && strcmp(usage, r.usage) != 0))
			continue;
		/* Units that cost 1 are money, not seconds or images. */
		if (r.caveat != NULL && strcmp(r.usage, "cost") != 0 &&
		    !decimal_is_above(each, "1") &&
		    !decimal_is_above("1", each))
			continue;
		if (formula_value(slice_of(r.factors), input, product) != 0)
			continue;
		if (num_decimal_mul(product, each, product, DECIMAL_MAX) != 0)
			continue;
		if (num_decimal_add(product, text_filled_or(b->amount, "0"),
		    b->amount, DECIMAL_MAX) != 0)
			continue;
		/* A sum of guesses is measured only if each of them is. */
		if (r.caveat == guessed &&
		    (b->caveat != guessed || b->is_measured))
			b->is_measured = formula_is_measured(
			    slice_of(r.factors), input);
		if (r.caveat != NULL && b->caveat != guessed)
			b->caveat = r.caveat;
		return true;
	}
	return false;
}

/* The caveat of an "about" formula.  One in cost.rates is the operator's. */
static const char *
estimate_caveat(const struct provider *p, const char *model)
{
	struct slice	 vendor;

	(void)provider_listing(p, model, &vendor);
	return vendor.at != NULL ? guessed : inexact;
}

/* Also reads the rates for this request. */
static bool
bound_formula(const struct provider *p, const struct task_context *task,
    struct jtext input, struct tariff *t, struct bound *b)
{
	struct rate_query	 q = listed_query(p, task, "", 0);

	q.input = input;
	pricelist_rates(t->entry, &q, &t->rates);
	if (formula_value(t->rates.formula, input, b->amount) != 0)
		return false;
	b->is_listed = true;
	b->is_measured = formula_is_measured(t->rates.formula, input);
	if (t->rates.formula_kind == FORMULA_ABOUT)
		b->caveat = estimate_caveat(p, task->model);
	return true;
}

static void
bound_units(const struct provider *p, const struct task_context *task,
    struct jtext input, struct tariff *t, struct bound *b)
{
	char			 each[DECIMAL_MAX], name[DECIMAL_MAX];
	bool			 is_whole = true;
	size_t			 i;

	for (i = 0; t->own != NULL && i < t->own->count; i++)
		if (decimal_is_above(t->own->parts[i].each, "0"))
			is_whole &= add_usage(p, task->model, input,
			    t->own->parts[i].usage, t->own->parts[i].each, b);
	for (i = 0; i < t->rates.count; i++) {
		(void)snprintf(name, sizeof(name), "%.*s",
		    (int)t->rates.names[i].len, t->rates.names[i].at);
		is_whole &= rates_get(&t->rates, name, each) &&
		    add_usage(p, task->model, input, name, each, b);
	}
	if (!is_whole && (b->caveat != guessed || b->amount[0] == '\0'))
		b->caveat = no_size;
}

/* Raises most to the highest rate among the names. */
static void
raise_rate(const struct tariff *t, const char *const *names,
    char most[DECIMAL_MAX])
{
	char	 each[DECIMAL_MAX];
	size_t	 i;

	for (; *names != NULL; names++) {
		if (rates_get(&t->rates, *names, each) &&
		    decimal_is_above(each, most))
			memcpy(most, each, DECIMAL_MAX);
		for (i = 0; t->own != NULL && i < t->own->count; i++)
			if ((t->own->parts[i].usage == NULL ||
			    strcmp(t->own->parts[i].usage, *names) == 0) &&
			    decimal_is_above(t->own->parts[i].each, most))
				(void)snprintf(most, DECIMAL_MAX, "%s",
				    t->own->parts[i].each);
	}
}

/* A recording from OpenRouter has 1,332 output tokens for max_tokens 16. */
static bool
obeys_max_tokens(const struct provider *p, const char *model)
{
	static const char *const known[] = { "openai", "azure", "anthropic",
	    "google", "aws", "deepseek", "groq", "mistral", NULL };
	const struct slice	 vendor = provider_vendor(p);
	const char *const	*name = known;

	/* Open models go to many hosts, each with its own price and limits. */
	if (slice_is(vendor, "openrouter") && model != NULL)
		return strchr(model, ':') == NULL &&
		    strstr(model, "-oss") == NULL &&
		    (strncmp(model, "openai/", 7) == 0 ||
		    strncmp(model, "anthropic/", 10) == 0);
	while (*name != NULL && !slice_is(vendor, *name))
		name++;
	return *name != NULL || vendor.at == NULL;
}

/* Leaves ret empty if the tokens have no price.  False: nor has their tier. */
static bool
price_limits(const struct provider *p, const struct task_context *task,
    const struct token_limits *l, const char *currency, struct tariff *t,
    char ret[DECIMAL_MAX])
{
	static const char *const ins[] = { "write_1h", "write", "in", "text",
	    NULL };
	static const char *const media[] = { "in_audio", "in_image", "in_video",
	    "image", NULL };
	static const char *const outs[] = { "out", "out_audio", "out_image",
	    "out_video", "reasoning", "thoughts", NULL };
	static const char *const fees[] = { "requests", NULL };
	static const char *const tools[] = { "searches", "file_searches",
	    NULL };
	char			 in[DECIMAL_MAX] = "0", out[DECIMAL_MAX] = "0";
	char			 fee[DECIMAL_MAX] = "0";
	char			 tool[DECIMAL_MAX] = "0", write[DECIMAL_MAX];
	char			 search[DECIMAL_MAX];
	struct rate_query	 q = { .tier = "" };
	const int		 tiers = l->tier[0] != '\0' ? 2 : 1;

	/* The vendor may use the standard tier, or the next hour's rates. */
	for (int i = 0; i < 2 * tiers; i++) {
		q = listed_query(p, task, text_if(i >= 2, l->tier), l->in);
		q.time_s += i % 2 * 3600;
		pricelist_rates(t->entry, &q, &t->rates);
		raise_rate(t, ins + !l->has_long_cache, in);
		if (l->has_12h_cache && tokens_rate(&t->rates, "write_12h",
		    write) && decimal_is_above(write, in))
			memcpy(in, write, DECIMAL_MAX);
		if (l->is_in_open || l->stored > 0)
			raise_rate(t, media, in);
		raise_rate(t, outs, out);
		raise_rate(t, fees, fee);
		raise_rate(t, tools, tool);
	}
	if (l->has_tools && fees_rate(p, task, FEE_SEARCH, currency, search) &&
	    decimal_is_above(search, tool))
		memcpy(tool, search, DECIMAL_MAX);
	if (decimal_add_times(fee, l->in, in) == 0 &&
	    decimal_add_times(fee, l->out, out) == 0 &&
	    decimal_add_times(fee, l->has_tools ? TOOL_CALLS : 0, tool) == 0 &&
	    num_decimal_mul(fee, l->is_regional ? REGIONAL_FACTOR : "1", fee,
	    sizeof(fee)) == 0 && decimal_is_above(fee, "0"))
		memcpy(ret, fee, DECIMAL_MAX);
	return t->own != NULL || rates_bound(&t->rates, &q);
}

static bool
is_stated(struct jtext input, const char *name)
{
	const struct jtext	 v = json_at(input, name);

	return !jtext_is_empty(v) && !jtext_is(v, "auto");
}

/* Whether a response has the amount of its bill, with all fees. */
static bool
states_amount(const struct provider *p)
{
	/* These two add their figure to the usage; see read_stated(). */
	return p->cost.values.count > 0 ||
	    slice_is(provider_vendor(p), "x-ai") ||
	    slice_is(provider_vendor(p), "perplexity");
}

static void
bound_tokens(const struct provider *p, const struct task_context *task,
    struct jtext input, struct tariff *t, struct bound *b)
{
	const bool		 is_image = text_is_same(p->cost.format,
				    "images");
	struct token_limits	 stated, most;
	const char		*unpriced = NULL;

	token_limits_read(p->cost.format, input, task->stored_tokens, &stated);
	if (is_image && is_stated(input, "quality") && is_stated(input, "size"))
		stated.out = stated.choices * image_maximum(task->model, input);

	/* A model's maximum would be that of dozens of pictures. */
	const bool is_picture = token_limits_guess_picture(&stated,
	    p->cost.format, task->model, &t->rates, input);

	most = stated;
	stated.is_in_open = stated.has_tools = false;
	if (!price_limits(p, task, &stated, b->currency, t, b->amount))
		b->caveat = "the service tier has no price";
	if (b->amount[0] == '\0') {
		b->caveat = "the model has no price for tokens";
		return;
	}
	if (is_image) {
		token_limits_widen_image(&most, task->model, input);
	} else {
		most.is_out_open |= most.out > 0 &&
		    !obeys_max_tokens(p, task->model);
		token_limits_widen(&most, p, task->model, &t->rates);
	}
	if (is_picture || (t->own == NULL && listed_is_guess(p, task->model)))
		b->caveat = text_or(b->caveat, guessed);
	if (!is_picture && (most.in > stated.in || most.out > stated.out))
		(void)price_limits(p, task, &most, b->currency, t, b->most);
	/* Each call of such a tool can fill the context again. */
	b->has_tools = most.has_tools;
	if (most.has_tools)
		b->caveat = "the request uses server-side tools";
	if (!states_amount(p))
		unpriced = fees_unpriced(p, task, input, b->currency);
	b->lacks_fee = unpriced != NULL;
	if (b->lacks_fee)
		b->caveat = unpriced;
	if (b->caveat != NULL)
		memcpy(b->guess, b->amount, DECIMAL_MAX);
}

/* An operator's copy of a token API's file may price something else. */
bool
cost_is_by_token(const struct provider *p, const struct price *own)
{
	char	 word[DECIMAL_MAX];
	size_t	 i;

	for (i = 0; own != NULL && i < own->count; i++) {
		(void)snprintf(word, sizeof(word), " %s ",
		    own->parts[i].usage != NULL ? own->parts[i].usage :
		    p->cost.usages.v[0].name);
		if (strstr(" in out cached read write thoughts text image ",
		    word) == NULL)
			return false;
	}
	return p->cost.format != NULL;
}

/* OpenRouter still bills for such a model's fallbacks, plugins and tools. */
static bool
is_free_variant(const struct provider *p, const char *model, struct jtext input)
{
	const char	*variant = strchr(text_or_empty(model), ':');
	bool		 has_fee[FEE_MAX];

	if (!text_is_same(variant, ":free") ||
	    !slice_is(provider_vendor(p), "openrouter"))
		return false;
	if (is_stated(input, "models") || is_stated(input, "plugins"))
		return false;
	fees_of_request(input, has_fee);
	return memchr(has_fee, true, sizeof(has_fee)) == NULL;
}

static void
bound_priced(const struct provider *p, const struct task_context *task,
    struct jtext input, struct tariff *t, struct bound *b)
{
	if (t->own == NULL)
		t->entry = listed_entry(p, task->model, &b->currency);
	if (bound_formula(p, task, input, t, b))
		return;
	if (t->own == NULL && t->entry.at == NULL) {
		if (is_free_variant(p, task->model, input))
			(void)strlcpy(b->amount, "0", DECIMAL_MAX);
		else
			b->caveat = no_price;
		return;
	}
	if (cost_is_by_token(p, t->own))
		bound_tokens(p, task, input, t, b);
	/* A token API may have models that are billed by the second. */
	if (b->amount[0] == '\0' &&
	    (!cost_is_by_token(p, t->own) || p->cost.bounds.count > 0))
		bound_units(p, task, input, t, b);
}

/* Whether the provider file and the list can yield a bill for this request. */
static bool
may_be_billed(const struct provider *p, const struct task_context *task,
    struct jtext input)
{
	struct rate_query	 q = listed_query(p, task, "", 0);
	struct rates		 rates;
	const char		*currency;
	char			 each[DECIMAL_MAX];

	if (p->cost.format != NULL || p->cost.values.count > 0 ||
	    cost_price_for(&p->cost, task) != NULL)
		return true;
	q.input = input;
	pricelist_rates(listed_entry(p, task->model, &currency), &q, &rates);
	for (size_t i = 0; i < p->cost.usages.count; i++)
		if (rates_get(&rates, p->cost.usages.v[i].name, each))
			return true;
	return rates.formula_kind == FORMULA_COST;
}

/* Whether no list has the model, although its responses will have a bill. */
static bool
learns_price(const struct provider *p, const char *model)
{
	const struct task_context	 task = { .model = model,
					    .created_us = INT64_MAX };
	struct slice			 block, entry;

	if (model == NULL || provider_is_unlisted(p) ||
	    cost_price_for(&p->cost, &task) != NULL)
		return false;
	/* The bills of a free variant say nothing about its fallbacks. */
	if (text_is_same(strrchr(model, ':'), ":free"))
		return false;
	entry = provider_listing(p, model, &block);
	if (entry.at == NULL)
		return states_amount(p);
	/* A vendor's entry for all models may price the units of its bills. */
	return block.at != NULL && slice_is(pricelist_name(entry), "*") &&
	    pricelist_formula_kind(entry) == FORMULA_NONE &&
	    provider_states_bill(p, model);
}

/* The listed entries of a provider, as far as they have been compared. */
struct dearest {
	struct tariff	 by_token;
	double		 token_price;
	char		 by_formula[DECIMAL_MAX];
};

static void
compare_entry(struct slice entry, const struct rate_query *q, struct dearest *d)
{
	struct rates	 rates;
	char		 amount[DECIMAL_MAX];
	double		 price;

	pricelist_rates(entry, q, &rates);
	if (formula_value(rates.formula, q->input, amount) == 0 &&
	    decimal_is_above(amount, d->by_formula))
		memcpy(d->by_formula, amount, DECIMAL_MAX);
	price = rates_number(&rates, "in") + rates_number(&rates, "out");
	if (price > d->token_price) {
		d->token_price = price;
		d->by_token.entry = entry;
	}
}

/* Leaves ret unchanged if no listed model has a price for this request. */
static void
guess_like_dearest(const struct provider *p, const struct task_context *task,
    struct jtext input, char ret[DECIMAL_MAX])
{
	struct rate_query	 q = listed_query(p, task, "", 0);
	struct dearest		 d = { .by_formula = "0" };
	struct bound		 tokens = { .currency = "USD" };
	const struct slice	*block = NULL;
	struct slice		 rest, entry;

	q.input = input;
	while ((block = pricelist_next_block(provider_vendor(p), block)) !=
	    NULL)
		for (rest = *block; pricelist_next(&rest, "model", &entry);)
			compare_entry(entry, &q, &d);
	if (p->cost.format != NULL && d.by_token.entry.at != NULL) {
		bound_tokens(p, task, input, &d.by_token, &tokens);
		memcpy(ret, tokens.amount, DECIMAL_MAX);
	} else if (decimal_is_above(d.by_formula, "0")) {
		memcpy(ret, d.by_formula, DECIMAL_MAX);
	}
}

/* The model's documented maximum replaces a guessed or missing amount. */
static void
bound_request(const struct provider *p, const struct task_context *task,
    struct jtext input, struct bound *b)
{
	struct tariff	 t = { .own = cost_price_for(&p->cost, task) };

	if (!add_usage(p, task->model, input, "cost", "1", b))
		bound_priced(p, task, input, &t, b);
	b->is_by_unit = b->amount[0] != '\0' &&
	    (b->is_listed || !cost_is_by_token(p, t.own));
	if (b->caveat == guessed)
		memcpy(b->guess, b->amount, DECIMAL_MAX);
	if ((b->caveat == guessed || b->amount[0] == '\0') &&
	    formula_value(t.rates.most, input, b->amount) == 0) {
		b->caveat = NULL;
		b->is_listed = false;
	}
	if (b->amount[0] == '\0' && learns_price(p, task->model)) {
		b->caveat = no_price;
		guess_like_dearest(p, task, input, b->guess);
	}
	b->is_unbilled = b->caveat == guessed && !may_be_billed(p, task, input);
	if (b->is_unbilled) {
		b->caveat = unbilled;
		b->caveat_code = "unbilled";
	} else if (b->caveat == guessed && b->is_measured) {
		b->caveat = measured;
		b->caveat_code = "measured";
	}
}

static enum formula_kind
listed_formula(const struct provider *p, const char *model)
{
	const struct task_context	 task = { .model = model,
					    .created_us = INT64_MAX };
	const char			*currency;

	if (cost_price_for(&p->cost, &task) != NULL)
		return FORMULA_NONE;
	return pricelist_formula_kind(listed_entry(p, model, &currency));
}

int
provider_bound(const struct provider *p, const struct task_context *task,
    struct bound *b)
{
	*b = (struct bound){
		.currency = text_or(p->cost.currency.code, "USD") };
	tariff_digest(p, task, b->tariff);
	if (p->cost.format == NULL && p->cost.bounds.count == 0 &&
	    listed_formula(p, task->model) == FORMULA_NONE &&
	    !learns_price(p, task->model)) {
		b->caveat = no_rule;
		if (provider_vendor(p).at != NULL &&
		    provider_price_source(p, task->model) == PRICE_NONE)
			b->caveat = no_price;
		return 0;
	}

	SCOPED_BUF struct buf input = { .max = 6 * task->input_len + 64 };
	int rc = PO_EINVAL;

	if (task->input != NULL)
		rc = jtext_clean(task->input, task->input_len, &input);
	if (rc == 0)
		bound_request(p, task, jtext_of(&input), b);
	if (num_decimal_check(b->guess) != 0)
		b->guess[0] = '\0';
	if (num_decimal_check(b->most) != 0)
		b->most[0] = '\0';
	if (num_decimal_check(b->amount) != 0) {
		b->amount[0] = b->most[0] = '\0';
		if (b->caveat != no_price)
			b->guess[0] = '\0';
		b->caveat = text_or(b->caveat, no_size);
	}
	return rc == PO_ENOMEM ? rc : 0;
}

const char *
provider_bound_caveat(const struct provider *p, const char *model)
{
	const enum formula_kind	 formula = listed_formula(p, model);
	const char		*caveat = NULL;
	struct bound_rule	 r;
	size_t			 i;

	if (model != NULL && provider_price_source(p, model) == PRICE_NONE)
		return no_price;
	if (p->cost.bounds.count == 0 && learns_price(p, model))
		return no_price;
	/* Each request for a listed model has its own caveat, if any. */
	if (model == NULL && provider_vendor(p).at != NULL)
		return NULL;
	if (p->cost.format != NULL || formula >= FORMULA_MOST)
		return NULL;
	caveat = no_rule;
	if (formula == FORMULA_ABOUT)
		caveat = estimate_caveat(p, model);
	for (i = 0; caveat != NULL && i < p->cost.bounds.count; i++)
		if (rule_is_for(p->cost.bounds.v[i], model, &r) &&
		    (formula == FORMULA_NONE || strcmp(r.usage, "cost") == 0))
			caveat = r.caveat;
	return caveat;
}

bool
provider_guesses_bound(const struct provider *p, const char *model)
{
	return provider_bound_caveat(p, model) == guessed &&
	    (p->cost.format != NULL || provider_states_bill(p, model));
}

bool
provider_states_bill(const struct provider *p, const char *model)
{
	const struct task_context	 task = { .model = model,
					    .created_us = INT64_MAX };
	const struct rate_query		 q = listed_query(p, &task, "", 0);
	const char			*currency;
	struct slice			 entry;
	struct rates			 rates;

	if (states_amount(p) || cost_price_for(&p->cost, &task) != NULL)
		return true;
	entry = listed_entry(p, model, &currency);
	for (size_t i = 0; i < p->cost.usages.count; i++)
		if (pricelist_has_rate(entry, p->cost.usages.v[i].name))
			return true;
	pricelist_rates(entry, &q, &rates);
	return rates.count > 0;
}

bool
provider_can_reserve(const struct provider *p, const char *model)
{
	const struct task_context	 task = { .model = model, .input = "{}",
	    .input_len = 2, .created_us = INT64_MAX };
	struct bound			 b;

	if (listed_formula(p, model) != FORMULA_NONE ||
	    (model == NULL && provider_vendor(p).at != NULL))
		return true;
	if (p->cost.format == NULL)
		return provider_bound(p, &task, &b) == 0 &&
		    (b.amount[0] != '\0' || b.guess[0] != '\0');
	return model != NULL && provider_price_source(p, model) != PRICE_NONE;
}

/*
 * fee_price.c - adds the fees of a vendor's tools to the cost of the tokens.
 *
 * A rate comes from the operator's cost.rates, or else from the shipped block
 * VENDOR-fees, or else from the model's entry.  No free allowance is assumed.
 * That block's "model *" only fills gaps in the vendor's own entries, so that
 * an import can still change a fee.
 */
#include <sys/param.h>

#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/text.h"
#include "provider/parts.h"
#include "provider/price/fees.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"

#define FEE(rate, title) { rate, title, "the fee for " title " has no price" }

static const struct {
	const char	*rate, *title, *caveat;
} names[FEE_MAX] = {
	[FEE_SEARCH] = FEE("searches", "web search"),
	[FEE_FILE_SEARCH] = FEE("file_searches", "file search"),
	[FEE_MAPS] = FEE("maps", "Google Maps"),
	[FEE_RETRIEVAL] = FEE("retrievals", "retrieval"),
	[FEE_CODE] = FEE("code_runs", "code execution"),
	[FEE_IMAGE] = FEE("tool_images", "the image tool"),
	[FEE_GUARDRAIL] = FEE("guardrails", "guardrails"),
	[FEE_OTHER] = FEE("other_tools", "a server-side tool")
};

struct invoice {
	const struct provider		*provider;
	const struct task_context	*task;
	struct jtext			 response;
	struct cost_estimate		*sum;
	char				 model[256];
	struct rates			 first, second;
};

void
fees_note_missing(struct cost_estimate *e, const char *title)
{
	const size_t	 len = strlen(e->missing);

	(void)snprintf(e->missing + len, sizeof(e->missing) - len, "%s%s",
	    text_if(len > 0, " and "), title);
}

static void
read_rates(struct invoice *v, const char *currency)
{
	const struct provider	*p = v->provider;
	const struct rate_query	 q = listed_query(p, v->task, "", 0);
	const bool		 is_usd = text_is_same(currency, "USD");
	struct slice		 block, named_block, named, fees;
	struct slice		 entry = provider_listing(p, v->task->model,
				    &block);
	const bool		 is_own = entry.at != NULL && block.at == NULL;
	bool			 is_entry_first = is_own;

	if (v->task->model != NULL)
		(void)strlcpy(v->model, v->task->model, sizeof(v->model));
	json_copy(json_at(v->response, "model"), v->model, sizeof(v->model));
	json_copy(json_at(v->response, "modelVersion"), v->model,
	    sizeof(v->model));
	named = provider_listing(p, v->model, &named_block);
	if (!is_own && named.at != NULL) {
		entry = named;
		block = named_block;
	}
	fees = listed_supplement(p, "fees", v->model);
	if (slice_is(pricelist_name(fees), "*") &&
	    slice_equal(pricelist_name(block), provider_vendor(p)))
		is_entry_first = true;
	if (is_own || is_usd)
		pricelist_rates(entry, &q,
		    is_entry_first ? &v->first : &v->second);
	if (is_usd)
		pricelist_rates(fees, &q,
		    is_entry_first ? &v->second : &v->first);
}

/* The Responses API repeats the request's tools, with their defaults. */
static struct jtext
find_tool(struct jtext response, const char *type)
{
	struct jtext_iter	 it;
	struct jtext		 tool;

	jtext_iter_init(&it, json_at(response, "tools"));
	while (jtext_iter_next(&it, NULL, &tool))
		if (jtext_starts(json_at(tool, "type"), type))
			return tool;
	return (struct jtext){ 0 };
}

/* OpenAI bills the tokens of the tool's own model. */
static bool
add_image_tokens(const struct invoice *v)
{
	const struct rate_query	 q = listed_query(v->provider, v->task, "", 0);
	const char		*currency;
	struct usage		 t;
	struct rates		 rates;

	usage_read_image_tool(v->response, &t);
	json_copy(json_at(find_tool(v->response, "image_generation"), "model"),
	    t.model, sizeof(t.model));
	pricelist_rates(listed_entry(v->provider, t.model, &currency), &q,
	    &rates);
	return t.counts[METER_OUT] > 0 &&
	    text_is_same(currency, v->sum->currency) &&
	    tokens_price(&t, &rates, v->sum->amount) == 0;
}

static bool
find_rate(const struct invoice *v, enum fee fee, char ret[DECIMAL_MAX])
{
	return rates_get(&v->first, names[fee].rate, ret) ||
	    rates_get(&v->second, names[fee].rate, ret);
}

/* False: the fee has no rate, or no count.  In the latter case one is added. */
static bool
add_fee(const struct invoice *v, enum fee fee, int64_t count)
{
	char	 each[DECIMAL_MAX];

	if (fee == FEE_IMAGE && add_image_tokens(v))
		return true;
	/* Before Gemini 3, Google bills a prompt, whatever its queries. */
	if (strstr(v->model, "gemini-2.") != NULL)
		count = 1;
	if (!find_rate(v, fee, each))
		return false;
	if (fee == FEE_SEARCH &&
	    find_tool(v->response, "web_search_preview").at != NULL)
		(void)rates_get(&v->first, "preview_searches", each);
	return decimal_add_times(v->sum->amount, MAX(count, 1), each) == 0 &&
	    count > 0;
}

void
fees_add(const struct provider *p, const struct task_context *task,
    const struct view *view, struct cost_estimate *sum)
{
	struct invoice		 v = { .provider = p, .task = task, .sum = sum,
				    .response = cost_root(p, view) };
	struct fees		 scanned = { 0 };
	const struct fees	*f = &scanned;
	const bool		 is_text = p->cost.format != NULL;
	bool			 has_rates = false;

	/* An operator who prices other units has chosen what counts. */
	if (is_text && !cost_is_by_token(p, cost_price_for(&p->cost, task)))
		return;
	if (!is_text)
		fees_scan_media(&scanned, v.response);
	else if (view->fees == NULL)
		fees_scan(&scanned, v.response);
	else
		f = view->fees;
	for (enum fee fee = 0; fee < FEE_MAX; fee++) {
		const int64_t	 count = fees_count(f, fee);

		if (count == 0)
			continue;
		if (!has_rates)
			read_rates(&v, sum->currency);
		has_rates = true;
		if (!add_fee(&v, fee, count))
			fees_note_missing(sum, names[fee].title);
	}
}

bool
fees_rate(const struct provider *p, const struct task_context *task,
    enum fee fee, const char *currency, char ret[DECIMAL_MAX])
{
	struct invoice	 v = { .provider = p, .task = task };

	read_rates(&v, currency);
	return find_rate(&v, fee, ret);
}

/* Whether add_image_tokens() will find the rates of the tool's model. */
static bool
lists_image_model(const struct invoice *v)
{
	char		 model[256] = "gpt-image-1";	/* OpenAI's default */
	const char	*currency;

	json_copy(json_at(find_tool(v->response, "image_generation"), "model"),
	    model, sizeof(model));
	return listed_entry(v->provider, model, &currency).at != NULL;
}

const char *
fees_unpriced(const struct provider *p, const struct task_context *task,
    struct jtext request, const char *currency)
{
	/* A request has its model and its tools where a response has them. */
	struct invoice	 v = { .provider = p, .task = task,
			    .response = request };
	char		 each[DECIMAL_MAX];
	bool		 has_fee[FEE_MAX];

	fees_of_request(request, has_fee);
	for (enum fee fee = 0; fee < FEE_MAX; fee++) {
		if (!has_fee[fee])
			continue;
		if (fee == FEE_IMAGE && lists_image_model(&v))
			continue;
		read_rates(&v, currency);
		if (!find_rate(&v, fee, each))
			return names[fee].caveat;
	}
	return NULL;
}

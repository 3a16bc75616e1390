/*
 * fees.c - finds the vendor's paid tools in a response, for fee_price.c.
 *
 * Only the places that a vendor fills are read, so a model's own text or a
 * function's arguments cannot cause a fee.  Tools that cost only their tokens,
 * such as URL fetches, MCP and Gemini's code execution, are not listed.
 */
#include "provider/price/fees.h"

#include <stdcountof.h>
#include <string.h>

#include "provider/json.h"

struct named_fee {
	const char	*name;
	enum fee	 fee;
};

static bool
has(struct jtext object, const char *path)
{
	return !jtext_is_empty(json_at(object, path));
}

static void
set_total(struct fees *f, enum fee fee, struct jtext count)
{
	const int64_t	 n = json_count(count);

	f->has_total[fee] |= n >= 0;
	if (n > f->totals[fee])
		f->totals[fee] = n;
}

static void
each(struct fees *f, struct jtext list,
    void (*scan)(struct fees *, struct jtext))
{
	struct jtext_iter	 it;
	struct jtext		 item;

	if (jtext_type(list) != JTEXT_ARRAY)
		return;
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &item);)
		scan(f, item);
}

/* Google bills each distinct query that is not empty.  The hash is FNV-1a. */
static void
add_query(struct fees *f, struct jtext query, uint64_t salt)
{
	uint64_t	 hash = 14695981039346656037ULL + salt;

	if (jtext_type(query) != JTEXT_STRING || query.len == 2)
		return;
	for (size_t i = 0; i < query.len; i++)
		hash = (hash ^ (unsigned char)query.at[i]) * 1099511628211ULL;
	for (int64_t i = 0; i < f->nqueries && i < FEE_QUERIES_MAX; i++)
		if (f->queries[i] == hash)
			return;
	if (f->nqueries < FEE_QUERIES_MAX)
		f->queries[f->nqueries] = hash;
	f->nqueries++;
}

static void
scan_web_query(struct fees *f, struct jtext query)
{
	add_query(f, query, 0);
}

static void
scan_image_query(struct fees *f, struct jtext query)
{
	add_query(f, query, 1);
}

static void
scan_chunk(struct fees *f, struct jtext chunk)
{
	f->is_shown[FEE_MAPS] |= has(chunk, "maps");
	/* A page that URL context has read is such a chunk too, and is free. */
	f->is_shown[FEE_SEARCH] |= f->nqueries > 0 && has(chunk, "web");
}

static void
scan_candidate(struct fees *f, struct jtext candidate)
{
	const struct jtext	 g = json_at(candidate, "groundingMetadata");

	each(f, json_at(g, "webSearchQueries"), scan_web_query);
	each(f, json_at(g, "imageSearchQueries"), scan_image_query);
	each(f, json_at(g, "groundingChunks"), scan_chunk);
	f->is_shown[FEE_SEARCH] |= has(g, "searchEntryPoint");
	f->is_shown[FEE_MAPS] |= has(g, "googleMapsWidgetContextToken");
	f->is_shown[FEE_RETRIEVAL] |= has(g, "retrievalQueries");
}

/* A step of Google's Interactions API. */
static void
scan_step(struct fees *f, struct jtext step)
{
	const struct jtext	 type = json_at(step, "type");

	if (jtext_is(type, "google_search_call")) {
		f->is_shown[FEE_SEARCH] = true;
		each(f, json_at(step, "arguments/queries"), scan_web_query);
	}
	f->is_shown[FEE_MAPS] |= jtext_is(type, "google_maps_call");
	f->is_shown[FEE_RETRIEVAL] |= jtext_is(type, "retrieval_call");
}

static void
scan_grounding_count(struct fees *f, struct jtext entry)
{
	const struct jtext	 type = json_at(entry, "type");
	enum fee		 fee = FEE_OTHER;

	if (jtext_is(type, "google_search"))
		fee = FEE_SEARCH;
	else if (jtext_is(type, "google_maps"))
		fee = FEE_MAPS;
	else if (jtext_is(type, "retrieval"))
		fee = FEE_RETRIEVAL;
	set_total(f, fee, json_at(entry, "count"));
}

/* An output item of the Responses API. */
static void
scan_item(struct fees *f, struct jtext item)
{
	static const struct named_fee types[] = {
		{ "file_search_call", FEE_FILE_SEARCH },
		{ "code_interpreter_call", FEE_CODE },
		{ "image_generation_call", FEE_IMAGE },
		{ "x_search_call", FEE_OTHER }
	};
	const struct jtext	 type = json_at(item, "type");

	for (size_t i = 0; i < countof(types); i++)
		f->calls[types[i].fee] += jtext_is(type, types[i].name);
	f->calls[FEE_SEARCH] += jtext_is(type, "web_search_call") &&
	    (!has(item, "action/type") ||
	    jtext_is(json_at(item, "action/type"), "search"));
	f->calls[FEE_CODE] += jtext_is(type, "shell_call") &&
	    jtext_starts(json_at(item, "environment/type"), "container");
}

/* A content block of Anthropic or Bedrock. */
static void
scan_block(struct fees *f, struct jtext block)
{
	char	 name[64] = "";

	if (has(block, "toolUse"))
		block = json_at(block, "toolUse");
	if (!jtext_is(json_at(block, "type"), "server_tool_use"))
		return;
	json_copy(json_at(block, "name"), name, sizeof(name));
	f->calls[FEE_CODE] += strstr(name, "code_") != NULL;
	f->calls[FEE_SEARCH] += strcmp(name, "web_search") == 0 ||
	    strcmp(name, "nova_grounding") == 0;
	/* Anthropic does not bill code that filters a search or a fetch. */
	f->is_code_free |= strncmp(name, "web_", 4) == 0 &&
	    jtext_starts(json_at(block, "caller/type"), "code_execution");
}

/* Groq's tools. */
static void
scan_executed_tool(struct fees *f, struct jtext tool)
{
	char	 type[64] = "";

	json_copy(json_at(tool, "type"), type, sizeof(type));
	if (strstr(type, "search") != NULL)
		f->is_shown[FEE_SEARCH] = true;
	else if (strcmp(type, "python") == 0)
		f->is_shown[FEE_CODE] = true;
	else
		f->is_shown[FEE_OTHER] = true;
}

static void
scan_annotation(struct fees *f, struct jtext note)
{
	f->is_shown[FEE_SEARCH] |= jtext_is(json_at(note, "type"),
	    "url_citation");
}

static void
scan_choice(struct fees *f, struct jtext choice)
{
	struct jtext	 message = json_at(choice, "delta");

	if (jtext_is_empty(message))
		message = json_at(choice, "message");
	each(f, json_at(message, "executed_tools"), scan_executed_tool);
	each(f, json_at(message, "annotations"), scan_annotation);
}

/* Counts by the tool's name.  An unknown tool is assumed to have a fee. */
static void
scan_tool_counts(struct fees *f, struct jtext counts)
{
	static const struct named_fee prefixes[] = {
		{ "web_search", FEE_SEARCH }, { "code_", FEE_CODE },
		{ "file_search", FEE_FILE_SEARCH }, { "image_gen", FEE_IMAGE },
		{ "web_fetch", FEE_MAX }, { "mcp", FEE_MAX },
		{ "tool_search", FEE_MAX }, { "", FEE_OTHER }
	};
	struct jtext_iter	 it;
	struct jtext		 key, v;

	if (jtext_type(counts) != JTEXT_OBJECT)
		return;
	for (jtext_iter_init(&it, counts); jtext_iter_next(&it, &key, &v);) {
		const struct named_fee	*p = prefixes;

		while (p->fee != FEE_OTHER && !jtext_starts(key, p->name))
			p++;
		if (p->fee != FEE_MAX)
			set_total(f, p->fee, v);
	}
}

static void
scan_usage(struct fees *f, struct jtext usage)
{
	/* Anthropic, xAI, Bedrock and Mistral. */
	scan_tool_counts(f, json_at(usage, "server_tool_use"));
	scan_tool_counts(f, json_at(usage, "server_side_tool_usage_details"));
	scan_tool_counts(f, json_at(usage, "serverToolUsage"));
	scan_tool_counts(f, json_at(usage, "connectors"));
	/* Google, Perplexity, Xiaomi, Alibaba, and xAI's former search. */
	each(f, json_at(usage, "grounding_tool_count"), scan_grounding_count);
	set_total(f, FEE_SEARCH, json_at(usage, "num_search_queries"));
	set_total(f, FEE_SEARCH, json_at(usage, "web_search_usage/tool_usage"));
	set_total(f, FEE_SEARCH, json_at(usage, "plugins/search/count"));
	f->is_shown[FEE_SEARCH] |= json_count(json_at(usage,
	    "num_sources_used")) > 0;
}

static void
scan_output(struct fees *f, struct jtext output)
{
	/* A stream's last event repeats the items that it has sent. */
	if (jtext_type(output) == JTEXT_ARRAY && !jtext_is_empty(output))
		memset(f->calls, 0, sizeof(f->calls));
	each(f, output, scan_item);
	each(f, json_at(output, "message/content"), scan_block);
}

/* OpenAI's search models search for every request, and do not report it. */
static bool
is_search_model(struct jtext model)
{
	return jtext_starts(model, "gpt-") &&
	    memmem(model.at, model.len, "-search-", 8) != NULL;
}

void
fees_scan(struct fees *f, struct jtext response)
{
	struct jtext_iter	 it;
	struct jtext		 key, v;

	if (jtext_type(response) != JTEXT_OBJECT)
		return;
	for (jtext_iter_init(&it, response); jtext_iter_next(&it, &key, &v);)
		if (jtext_type(v) < JTEXT_ARRAY) {
			f->is_shown[FEE_SEARCH] |= jtext_is(key, "model") &&
			    is_search_model(v);
			f->is_shown[FEE_GUARDRAIL] |= jtext_is(key,
			    "amazon-bedrock-guardrailAction") ||
			    (jtext_is(key, "stopReason") &&
			    jtext_is(v, "guardrail_intervened"));
		} else if (jtext_is(key, "choices"))
			each(f, v, scan_choice);
		else if (jtext_is(key, "candidates"))
			each(f, v, scan_candidate);
		else if (jtext_is(key, "usage"))
			scan_usage(f, v);
		else if (jtext_is(key, "tool_usage"))
			set_total(f, FEE_SEARCH, json_at(v,
			    "web_search/num_requests"));
		else if (jtext_is(key, "output"))
			scan_output(f, v);
		else if (jtext_is(key, "item") && jtext_is(json_at(response,
		    "type"), "response.output_item.done"))
			scan_item(f, v);
		else if (jtext_is(key, "content"))
			each(f, v, scan_block);
		else if (jtext_is(key, "content_block"))
			scan_block(f, v);
		else if (jtext_is(key, "steps") || jtext_is(key, "outputs"))
			each(f, v, scan_step);
		else if (jtext_is(key, "step") || jtext_is(key, "delta"))
			scan_step(f, v);
		else if (jtext_is(key, "trace"))
			f->is_shown[FEE_GUARDRAIL] |= has(v, "guardrail");
}

void
fees_scan_media(struct fees *f, struct jtext response)
{
	/* Ark.  The rest of such a response may be a model's own output. */
	scan_tool_counts(f, json_at(response, "usage/tool_usage"));
}

void
fees_forget_zeros(struct fees *f)
{
	for (int fee = 0; fee < FEE_MAX; fee++)
		f->has_total[fee] &= f->totals[fee] > 0;
}

bool
fees_are_same(const struct fees *a, const struct fees *b)
{
	for (int fee = 0; fee < FEE_MAX; fee++)
		if (a->totals[fee] != b->totals[fee] ||
		    a->calls[fee] != b->calls[fee] ||
		    a->has_total[fee] != b->has_total[fee] ||
		    a->is_shown[fee] != b->is_shown[fee])
			return false;
	return a->is_code_free == b->is_code_free &&
	    a->nqueries == b->nqueries &&
	    memcmp(a->queries, b->queries, sizeof(a->queries)) == 0;
}

int64_t
fees_count(const struct fees *f, enum fee fee)
{
	if (fee == FEE_CODE && f->is_code_free)
		return 0;
	if (f->has_total[fee])
		return f->totals[fee];

	/* Gemini lists the queries of Google Maps as those of a search. */
	const bool is_maps = f->is_shown[FEE_MAPS] && !f->is_shown[FEE_SEARCH];
	int64_t n = f->calls[fee];

	if (fee == (is_maps ? FEE_MAPS : FEE_SEARCH))
		n += f->nqueries;
	if (n == 0 && f->is_shown[fee])
		return -1;
	return n;
}

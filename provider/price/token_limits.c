/*
 * token_limits.c - the most tokens that a request can be billed for.
 *
 * A token is at least one byte, so the size of a text request limits its input.
 * What the request leaves open is limited only by the model (model_limits.c).
 */
#include <sys/param.h>

#include <string.h>

#include "common/choice.h"
#include "common/jout.h"
#include "common/scope.h"
#include "provider/forward.h"
#include "provider/price/usage.h"

enum {
	TEMPLATE_TOKENS = 256,	/* a vendor's chat template */
	TOOL_TOKENS = 1024,	/* its instructions for tools and schemas */
	MEDIA_TOKENS = 2048,	/* a guess */
	CHOICES_MAX = 100000,
	LONG_VALUE = 1024
};

static const char *const media[] = { "image_url", "video_url", "document_url",
    "input_audio", "file", "file_id", "file_url", "file_data", "fileData",
    "inline_data", "inlineData", "source", "image", "images", "mask", "audio",
    "image[]", NULL };
static const char *const stored[] = { "conversation", "cachedContent",
    "cached_content", "prompt/id", "promptVariables", "continuation_token",
    "continuationToken", "agent", "environment", "resumption/token", NULL };
/* payonce.stored_tokens() reads the same members. */
static const char *const earlier[] = { "previous_response_id",
    "previous_interaction_id", "thread/previous_message_id", NULL };
static const char *const server_side[] = { "web_search_options", "mcp_servers",
    "context_management", "container", "plugins", "search_parameters",
    "models", "fallbacks", "prediction", "reasoning/mode", NULL };
/* The caller's own JSON, in which member names mean nothing to the vendor. */
static const char *const schemas[] = { "tools", "toolConfig", "functions",
    "response_format", "output_config", "output_format", "format",
    "responseSchema", "responseJsonSchema", NULL };
const char *const token_limits_maxima[] = { "max_tokens",
    "max_completion_tokens", "max_output_tokens", "inferenceConfig/maxTokens",
    "generationConfig/maxOutputTokens", "generationConfig/max_output_tokens",
    "generation_config/maxOutputTokens", "generation_config/max_output_tokens",
    NULL };
static const char *const choices[] = { "n", "best_of",
    "generationConfig/candidateCount", "generationConfig/candidate_count",
    "generation_config/candidate_count", NULL };

static bool
has_any(struct jtext request, const char *const *paths)
{
	while (*paths != NULL &&
	    jtext_type(json_at(request, *paths)) <= JTEXT_NULL)
		paths++;
	return *paths != NULL;
}

static int64_t
largest(struct jtext request, const char *const *paths, int64_t most)
{
	int64_t	 n;

	for (; *paths != NULL; paths++)
		if ((n = json_count(json_at(request, *paths))) > most)
			most = n;
	return most;
}

void
token_limits_add_media(struct token_limits *l, struct jtext v)
{
	l->in += MEDIA_TOKENS - (int64_t)v.len;
	l->typical_in += MEDIA_TOKENS - (int64_t)v.len / 4;
	l->is_in_open = true;
}

static void
scan_members(struct jtext request, struct token_limits *l)
{
	struct jtext_iter	 stack[JTEXT_DEPTH + 1];
	struct jtext		 key, v;
	int			 depth = 0;

	jtext_iter_init(&stack[0], request);
	while (depth >= 0) {
		if (!jtext_iter_next(&stack[depth], &key, &v)) {
			depth--;
		} else if (jtext_is_empty(v)) {
			continue;
		} else if (json_is_among(key, schemas)) {
			l->in += TOOL_TOKENS;
		} else if (json_is_among(key, media)) {
			token_limits_add_media(l, v);
		} else if (jtext_is(key, "ttl") && jtext_is(v, "12h")) {
			l->has_12h_cache = true;
		} else if (jtext_type(v) >= JTEXT_ARRAY &&
		    depth < JTEXT_DEPTH) {
			jtext_iter_init(&stack[++depth], v);
		}
	}
}

bool
token_limits_has_vendor_tools(struct jtext tools)
{
	static const char *const own[] = { "function", "custom", "toolSpec",
	    "functionDeclarations", "function_declarations", "cachePoint",
	    NULL };
	struct jtext_iter	 it, members;
	struct jtext		 tool, key, v;

	jtext_iter_init(&it, tools);
	while (jtext_iter_next(&it, NULL, &tool)) {
		if (json_is_among(json_at(tool, "type"), own) ||
		    json_at(tool, "input_schema").at != NULL)
			continue;
		if (jtext_is_empty(tool))
			return true;
		jtext_iter_init(&members, tool);
		while (jtext_iter_next(&members, &key, &v))
			if (!json_is_among(key, own))
				return true;
	}
	return false;
}

static int64_t
image_tokens(struct jtext quality)
{
	if (jtext_is(quality, "high"))
		return IMAGE_TOKENS_HIGH;
	if (jtext_is(quality, "medium"))
		return IMAGE_TOKENS_MEDIUM;
	return IMAGE_TOKENS_LOW;
}

/*
 * The request with true in place of its long strings and lists, other than the
 * tools.  Each look-up of a member would walk through the whole conversation.
 */
static struct jtext
settings_of(struct jtext request, struct buf *out)
{
	struct jtext_iter it;
	struct jtext key, v;

	if (request.len <= LONG_VALUE || jtext_type(request) != JTEXT_OBJECT)
		return request;
	jout_object(out, NULL);
	for (jtext_iter_init(&it, request); jtext_iter_next(&it, &key, &v);) {
		if (v.len > LONG_VALUE && jtext_type(v) != JTEXT_OBJECT &&
		    !jtext_is(key, "tools"))
			v = (struct jtext){ "true", 4 };
		buf_printf(out, "%s%.*s:%.*s", text_if(buf_left(out) > 1, ","),
		    (int)key.len, key.at, (int)v.len, v.at);
	}
	jout_end_object(out);
	if (buf_status(out) != 0)
		return request;
	return jtext_of(out);
}

static void
read_settings(const char *format, struct jtext request, int64_t prompts,
    struct token_limits *l)
{
	int64_t	 n = largest(request, choices, 1);

	if (n < CHOICES_MAX)
		n *= prompts;
	l->out = largest(request, token_limits_maxima, 0);
	l->choices = MIN(n, CHOICES_MAX);
	l->is_regional = jtext_is(json_at(request, "inference_geo"), "us");
	json_copy(json_at(request, "service_tier"), l->tier, sizeof(l->tier));
	json_copy(json_at(request, "serviceTier"), l->tier, sizeof(l->tier));
	if (jtext_is(json_at(request, "speed"), "fast"))
		memcpy(l->tier, "fast", sizeof("fast"));
	l->has_tools = has_any(request, server_side) ||
	    token_limits_has_vendor_tools(json_at(request, "tools")) ||
	    token_limits_has_vendor_tools(json_at(request, "toolConfig/tools"));
	l->is_in_open |= l->has_tools || has_any(request, stored);
	if (l->stored == 0)
		l->is_in_open |= has_any(request, earlier);
	if (strcmp(format, "images") == 0)
		l->out = image_tokens(json_at(request, "quality"));
	else
		l->is_out_open = l->out == 0 &&
		    strcmp(format, "embeddings") != 0;
	l->out *= l->choices;
}

/* OpenAI's completions take a list of prompts, each with its own output. */
static int64_t
count_prompts(struct jtext request)
{
	struct jtext_iter	 it;
	struct jtext		 v = jtext_child(request, "prompt");
	int64_t			 n = 0;

	if (jtext_type(v) != JTEXT_ARRAY)
		return 1;
	for (jtext_iter_init(&it, v); jtext_iter_next(&it, NULL, &v);)
		n += jtext_type(v) != JTEXT_NUMBER;
	return MAX(n, 1);
}

void
token_limits_read(const char *format, struct jtext request,
    int64_t stored_tokens, struct token_limits *l)
{
	SCOPED_BUF struct buf settings = { .max = request.len + 1 };

	*l = (struct token_limits){ .stored = stored_tokens,
	    .typical_in = stored_tokens + (int64_t)request.len / 4,
	    .in = stored_tokens + (int64_t)request.len + TEMPLATE_TOKENS };
	/* The stored part may be written to the cache again, for an hour. */
	l->has_long_cache = stored_tokens > 0 ||
	    memmem(request.at, request.len, "\"1h\"", 4) != NULL;
	l->is_in_open = memmem(request.at, request.len, FORWARD_OMITTED,
	    strlen(FORWARD_OMITTED)) != NULL;
	scan_members(request, l);
	content_scan(request, l);
	read_settings(format, settings_of(request, &settings),
	    count_prompts(request), l);
}

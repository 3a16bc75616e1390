/*
 * output_cap.c - lowers the most output tokens that a text request allows.
 *
 * A maximum that the request has is lowered in place, since the vendor accepts
 * that member.  One is added, as the provider file's prompt.max_tokens, only
 * where the request is known to stay valid.
 */
#include "provider/output_cap.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/choice.h"
#include "common/err.h"
#include "common/scope.h"
#include "common/text.h"
#include "provider/json_edit.h"
#include "provider/parts.h"
#include "provider/price/pricing.h"
#include "provider/price/usage.h"

constexpr size_t MEMBER_MAX = 256;
/* OpenRouter gives Claude at least this budget if a request asks to reason. */
constexpr int64_t LEAST_BUDGET = 1024;

static const char *const modalities[] = { "modalities", "response_modalities",
    "generationConfig/responseModalities",
    "generationConfig/response_modalities",
    "generation_config/responseModalities",
    "generation_config/response_modalities", NULL };
/* The maximum includes these tokens, and must exceed them. */
static const char *const budgets[] = { "thinking/budget_tokens",
    "reasoning/max_tokens", "thinking_budget",
    "additionalModelRequestFields/thinking/budget_tokens",
    "additionalModelRequestFields/reasoning_config/budget_tokens",
    "generationConfig/thinkingConfig/thinkingBudget",
    "generationConfig/thinkingConfig/thinking_budget",
    "generationConfig/thinking_config/thinking_budget",
    "generation_config/thinking_config/thinking_budget", NULL };

static bool
is_set(struct jtext request, const char *path)
{
	return jtext_type(json_at(request, path)) > JTEXT_NULL;
}

static bool
has_media_modality(struct jtext list)
{
	struct jtext_iter it;
	struct jtext v;

	if (jtext_type(list) != JTEXT_ARRAY)
		return false;
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &v);)
		if (!jtext_is(v, "text") && !jtext_is(v, "TEXT"))
			return true;
	return false;
}

/* The value is a tool or a response's format, or a list of them. */
static bool
has_media_type(struct jtext value)
{
	static const char *const types[] = { "image_generation", "image",
	    "audio", "video", NULL };
	struct jtext_iter it;

	if (jtext_type(value) != JTEXT_ARRAY)
		return json_is_among(json_at(value, "type"), types);
	for (jtext_iter_init(&it, value); jtext_iter_next(&it, NULL, &value);)
		if (json_is_among(json_at(value, "type"), types))
			return true;
	return false;
}

/* Pictures and sound count as output tokens, and a part of one is useless. */
static bool
asks_for_media(const struct provider *p, const char *model,
    struct jtext request)
{
	const struct words *patterns = &p->answer.media_models;

	for (size_t i = 0; model != NULL && i < patterns->count; i++)
		if (fnmatch(patterns->v[i], model, 0) == 0)
			return true;
	for (const char *const *path = modalities; *path != NULL; path++)
		if (has_media_modality(json_at(request, *path)))
			return true;
	return is_set(request, "audio") ||
	    has_media_type(json_at(request, "tools")) ||
	    has_media_type(json_at(request, "response_format"));
}

static bool
fits_thinking(struct jtext request, int64_t tokens)
{
	for (const char *const *path = budgets; *path != NULL; path++)
		if (json_count(json_at(request, *path)) >= tokens)
			return false;
	return tokens > LEAST_BUDGET || !is_set(request, "reasoning") ||
	    !is_set(request, "messages");
}

/* The path of prompt.max_tokens, or "". */
static void
copy_own_path(const struct provider *p, char ret[MEMBER_MAX])
{
	(void)strlcpy(ret, text_or_empty(p->prompt.max_tokens), MEMBER_MAX);
	for (char *dot; (dot = strchr(ret, '.')) != NULL;)
		*dot = '/';
}

static bool
may_add(const struct provider *p, const struct output_cap *cap,
    struct jtext request)
{
	const enum jtext_type prompt = jtext_type(json_at(request, "prompt"));
	struct model_maxima most;

	/* A legacy completion has another member, and a default of 16. */
	if (prompt == JTEXT_STRING || prompt == JTEXT_ARRAY)
		return false;
	/* Azure's data sources and Nova's reasoning refuse this member. */
	if (is_set(request, "data_sources") ||
	    is_set(request, "additionalModelRequestFields/reasoningConfig"))
		return false;
	/* Another vendor's model, behind a base URL, may not know it. */
	if (cap->model == NULL ||
	    provider_price_source(p, cap->model) == PRICE_NONE)
		return false;
	model_maxima_find(p, cap->model, &most);
	/* Some models need room in their context for the whole maximum. */
	return cap->tokens <= most.output &&
	    (most.context == 0 ||
	    (int64_t)request.len + cap->tokens <= most.context);
}

/* The spelling of the provider's member that this request takes. */
static const char *
path_to_add(const char *own, const char *url, struct jtext request)
{
	const char *version = strstr(url, "api-version=20");

	if (strcmp(own, "generationConfig/maxOutputTokens") == 0 &&
	    json_at(request, "generation_config").at != NULL)
		return "generation_config/max_output_tokens";
	if (strcmp(own, "max_completion_tokens") == 0 && version != NULL &&
	    strcmp(version, "api-version=2024-12") < 0)
		return "max_tokens";
	return own;
}

/* Applies one change to what out has, or else to the body. */
static int
set_tokens(struct slice body, const char *path, int64_t tokens, struct buf *out)
{
	SCOPED_BUF struct buf before = *out;
	char value[24];

	if (buf_left(&before) > 0)
		body = (struct slice){ buf_text(&before), buf_left(&before) };
	buf_init(out, body.len + 8 * MEMBER_MAX);
	(void)snprintf(value, sizeof(value), "%lld", (long long)tokens);
	return json_edit_set(body, path, value, out);
}

static int
cap_request(const struct provider *p, const struct output_cap *cap,
    struct slice body, struct jtext request, struct buf *out)
{
	char own[MEMBER_MAX];
	bool has_maximum = false;
	int rc = 0;

	copy_own_path(p, own);
	for (size_t i = 0; rc == 0; i++) {
		const char *path = text_or(token_limits_maxima[i], own);

		has_maximum |= path[0] != '\0' && is_set(request, path);
		if (path[0] != '\0' &&
		    json_count(json_at(request, path)) > cap->tokens)
			rc = set_tokens(body, path, cap->tokens, out);
		if (path == own)
			break;
	}
	if (!has_maximum && own[0] != '\0' && may_add(p, cap, request))
		rc = set_tokens(body, path_to_add(own, cap->url, request),
		    cap->tokens, out);
	if (rc != 0)
		return rc == PO_ENOMEM ? rc : 0;
	return buf_left(out) > 0;
}

int
output_cap_apply(const struct provider *p, const struct output_cap *cap,
    struct slice body, struct buf *out)
{
	SCOPED_BUF struct buf clean = { .max = 6 * body.len + 64 };

	*out = (struct buf){};
	if (p->cost.format == NULL && p->prompt.max_tokens == NULL)
		return 0;

	const int rc = jtext_clean(body.at, body.len, &clean);

	if (rc != 0)
		return rc == PO_ENOMEM ? rc : 0;

	const struct jtext request = jtext_of(&clean);

	if (jtext_type(request) != JTEXT_OBJECT ||
	    asks_for_media(p, cap->model, request) ||
	    !fits_thinking(request, cap->tokens))
		return 0;
	return cap_request(p, cap, body, request, out);
}

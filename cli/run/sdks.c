/*
 * sdks.c - the environment variables that the vendors' SDKs read.
 */
#include "cli/run/sdks.h"

#include <stdlib.h>
#include <string.h>

static const struct sdk	 sdks[SDKS + 1] = {
	{ "openai", { "OPENAI_API_KEY" },
	    { "OPENAI_BASE_URL", "OPENAI_API_BASE" }, "" },
	{ "anthropic", { "ANTHROPIC_API_KEY" }, { "ANTHROPIC_BASE_URL",
	    "ANTHROPIC_API_BASE", "ANTHROPIC_API_URL" }, "/v1" },
	{ "gemini", { "GOOGLE_API_KEY", "GEMINI_API_KEY" },
	    { "GOOGLE_GEMINI_BASE_URL", "GEMINI_API_BASE" }, "/v1beta" },
	{ "replicate", { "REPLICATE_API_TOKEN", "REPLICATE_API_KEY" },
	    { "REPLICATE_BASE_URL", "REPLICATE_API_BASE" }, "/v1" },
	{ "groq", { "GROQ_API_KEY" }, { "GROQ_BASE_URL", "GROQ_API_BASE" },
	    "/openai/v1" },
	{ "bedrock", { "AWS_BEARER_TOKEN_BEDROCK" },
	    { "AWS_ENDPOINT_URL_BEDROCK_RUNTIME" }, "" },
	{ "azure_openai", { "AZURE_OPENAI_API_KEY" },
	    { "AZURE_OPENAI_ENDPOINT" }, "/openai" },
	{ "runway", { "RUNWAYML_API_SECRET", "RUNWAY_API_KEY" },
	    { "RUNWAYML_BASE_URL" }, "/v1" },
	{ "luma", { "LUMAAI_API_KEY", "LUMA_API_KEY" }, { "LUMAAI_BASE_URL" },
	    "" },
	/* Vercel's AI SDK has a key variable of its own. */
	{ .vendor = "gemini", .keys = { "GOOGLE_GENERATIVE_AI_API_KEY" } },
	{ .vendor = "ark", .keys = { "ARK_API_KEY" } },
	{ .vendor = "bfl", .keys = { "BFL_API_KEY" } },
	{ .vendor = "dashscope", .keys = { "DASHSCOPE_API_KEY" } },
	{ .vendor = "deepseek", .keys = { "DEEPSEEK_API_KEY" } },
	{ .vendor = "elevenlabs", .keys = { "ELEVENLABS_API_KEY" } },
	{ .vendor = "fal", .keys = { "FAL_KEY", "FAL_API_KEY" } },
	{ .vendor = "kling", .keys = { "KLINGAI_API_KEY", "KLING_API_KEY" } },
	{ .vendor = "leonardo", .keys = { "LEONARDO_API_KEY" } },
	{ .vendor = "minimax", .keys = { "MINIMAX_API_KEY" } },
	{ .vendor = "mistral", .keys = { "MISTRAL_API_KEY" } },
	{ .vendor = "openrouter", .keys = { "OPENROUTER_API_KEY" } },
	{ .vendor = "runware", .keys = { "RUNWARE_API_KEY" } },
	{ .vendor = "stability",
	    .keys = { "STABILITY_KEY", "STABILITY_API_KEY" } },
	{ .vendor = "together", .keys = { "TOGETHER_API_KEY" } },
	{ .vendor = "xai", .keys = { "XAI_API_KEY" } }
};

const struct sdk *
sdks_list(void)
{
	return sdks;
}

const char *
sdk_variable(const char *const *names)
{
	const char	*value;

	for (; *names != NULL; names++)
		if ((value = getenv(*names)) != NULL && *value != '\0')
			return *names;
	return NULL;
}

const char *
sdk_value(const char *const *names)
{
	const char	*name = sdk_variable(names);

	return name != NULL ? getenv(name) : NULL;
}

int
sdk_redirect(const struct sdk *s, const char *url, const char *key)
{
	/* Google's SDK warns if both of its variables are set. */
	const size_t	 usual = strcmp(s->vendor, "gemini") == 0;
	const int	 had_key = sdk_variable(s->keys) != NULL;
	int		 rc = 0;

	for (size_t i = 0; s->urls[i] != NULL; i++)
		rc |= setenv(s->urls[i], url, 1);
	for (size_t i = 0; s->keys[i] != NULL; i++)
		if (getenv(s->keys[i]) != NULL ||
		    (i == usual && (usual == 0 || !had_key)))
			rc |= setenv(s->keys[i], key, 1);
	/* The SDK would send it beside the client key. */
	if (strcmp(s->vendor, "anthropic") == 0)
		rc |= unsetenv("ANTHROPIC_AUTH_TOKEN");
	return rc;
}

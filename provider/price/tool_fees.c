/*
 * tool_fees.c - finds the fees that a request's tools may incur.
 *
 * fees.c finds them in the response.  As there, an unknown tool is assumed to
 * have a fee.  The names are those of the vendors' SDKs.
 */
#include "provider/price/fees.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>

#include "provider/json.h"

/* For a tool that the vendor runs, and that costs only its tokens. */
#define FEE_TOKENS	FEE_MAX
/* For a tool that the caller runs. */
#define FEE_NONE	(FEE_MAX + 1)

/* The arrays has_fee have a place for each fee, and one for FEE_TOKENS. */
enum { WORK_MAX = FEE_TOKENS + 1 };

/* The first prefix that matches a tool's type or name applies. */
static const struct {
	const char	*prefix;
	int		 fee;
} tools[] = {
	{ "web_search", FEE_SEARCH }, { "browser_search", FEE_SEARCH },
	{ "google_search", FEE_SEARCH }, { "googleSearch", FEE_SEARCH },
	{ "nova_grounding", FEE_SEARCH }, { "file_search", FEE_FILE_SEARCH },
	{ "google_maps", FEE_MAPS }, { "googleMaps", FEE_MAPS },
	{ "retrieval", FEE_RETRIEVAL }, { "image_generation", FEE_IMAGE },
	{ "code_interpreter", FEE_CODE }, { "nova_code", FEE_CODE },
	/* Anthropic's tool has a version.  Google's has none, and is free. */
	{ "code_execution_", FEE_CODE }, { "code_execution", FEE_TOKENS },
	{ "codeExecution", FEE_TOKENS }, { "fileSearch", FEE_TOKENS },
	{ "tool_search", FEE_TOKENS }, { "mcp", FEE_TOKENS },
	{ "web_fetch", FEE_TOKENS }, { "url", FEE_TOKENS },
	{ "advisor", FEE_TOKENS }, { "wait", FEE_TOKENS },
	{ "clock", FEE_TOKENS }, { "video_read", FEE_TOKENS },
	{ "programmatic_tool", FEE_TOKENS },
	{ "function", FEE_NONE }, { "custom", FEE_NONE },
	{ "namespace", FEE_NONE }, { "toolSpec", FEE_NONE },
	{ "cachePoint", FEE_NONE }, { "computer", FEE_NONE },
	{ "browser_toolset", FEE_NONE }, { "shell", FEE_NONE },
	{ "local_shell", FEE_NONE }, { "bash", FEE_NONE },
	{ "apply_patch", FEE_NONE }, { "text_editor", FEE_NONE },
	{ "memory", FEE_NONE }
};

static void
add_named(bool has_fee[WORK_MAX], struct jtext name)
{
	int	 fee = FEE_OTHER;

	for (size_t i = 0; i < countof(tools); i++)
		if (jtext_starts(name, tools[i].prefix)) {
			fee = tools[i].fee;
			break;
		}
	if (fee != FEE_NONE)
		has_fee[fee] = true;
}

/* Gemini and Bedrock have a member for each tool. */
static void
add_members(bool has_fee[WORK_MAX], struct jtext tool)
{
	struct jtext_iter	 it;
	struct jtext		 key, v;

	for (jtext_iter_init(&it, tool); jtext_iter_next(&it, &key, &v);)
		if (jtext_is(key, "systemTool"))
			add_named(has_fee, json_at(v, "name"));
		else if (jtext_type(v) >= JTEXT_ARRAY)
			add_named(has_fee, key);
}

static void
add_tool(bool has_fee[WORK_MAX], struct jtext tool)
{
	const struct jtext	 type = json_at(tool, "type");

	if (jtext_type(type) == JTEXT_STRING)
		add_named(has_fee, type);
	/* A function may have only its name and schema, as at Anthropic. */
	else if (jtext_type(tool) == JTEXT_OBJECT &&
	    json_at(tool, "name").at == NULL)
		add_members(has_fee, tool);
	/* A shell is the caller's own unless it is in a container. */
	if (jtext_is(type, "shell") &&
	    jtext_starts(json_at(tool, "environment/type"), "container"))
		has_fee[FEE_CODE] = true;
}

/* Anthropic runs code for free beside its web tools since this version. */
static bool
makes_code_free(struct jtext tool)
{
	char		 type[64] = "";
	const char	*version;

	json_copy(json_at(tool, "type"), type, sizeof(type));
	if (fnmatch("web_@(search|fetch)_+([0-9])", type, FNM_EXTMATCH) != 0)
		return false;
	version = strrchr(type, '_') + 1;
	return strcmp(version, "20260209") >= 0;
}

static void
add_list(bool has_fee[WORK_MAX], struct jtext list)
{
	struct jtext_iter	 it;
	struct jtext		 tool;
	bool			 is_code_free = false;

	/* Gemini takes a single tool in place of the list. */
	if (jtext_type(list) == JTEXT_OBJECT)
		add_tool(has_fee, list);
	if (jtext_type(list) != JTEXT_ARRAY)
		return;
	for (jtext_iter_init(&it, list); jtext_iter_next(&it, NULL, &tool);) {
		add_tool(has_fee, tool);
		is_code_free |= makes_code_free(tool);
	}
	if (is_code_free)
		has_fee[FEE_CODE] = false;
}

static void
add_request(bool ret[WORK_MAX], struct jtext request)
{
	struct jtext_iter	 it;
	struct jtext		 key, v;

	if (jtext_type(request) != JTEXT_OBJECT)
		return;
	for (jtext_iter_init(&it, request); jtext_iter_next(&it, &key, &v);)
		if (jtext_is(key, "tools"))
			add_list(ret, v);
		else if (jtext_is(key, "toolConfig"))
			add_list(ret, json_at(v, "tools"));
		else if (jtext_is(key, "web_search_options"))
			ret[FEE_SEARCH] |= jtext_type(v) == JTEXT_OBJECT;
		else if (jtext_is(key, "enable_search"))
			ret[FEE_SEARCH] |= jtext_type(v) == JTEXT_BOOL &&
			    v.at[0] == 't';
		else if (jtext_is(key, "guardrailConfig"))
			ret[FEE_GUARDRAIL] |= !jtext_is_empty(v);
		else if (jtext_is(key, "agent") || jtext_is(key, "plugins") ||
		    jtext_is(key, "mcp_servers"))
			ret[FEE_TOKENS] |= !jtext_is_empty(v);
}

void
fees_of_request(struct jtext request, bool ret[FEE_MAX])
{
	bool has_fee[WORK_MAX] = {};

	add_request(has_fee, request);
	memcpy(ret, has_fee, FEE_MAX * sizeof(*ret));
}

bool
fees_has_vendor_tools(struct jtext request)
{
	bool has_fee[WORK_MAX] = {};

	add_request(has_fee, request);
	return memchr(has_fee, true, sizeof(has_fee)) != NULL;
}

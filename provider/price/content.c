/*
 * content.c - finds the parts of a conversation that are not inline text.
 *
 * Only the size of inline text limits its tokens.  The lists below name what is
 * known to be such text, so a part that a vendor adds later opens the input.
 */
#include "provider/price/usage.h"

/* The members of a request that have content. */
static const char *const roots[] = { "messages", "input", "contents", "content",
    "system", "systemInstruction", "system_instruction", "instructions",
    "requests", NULL };
/* The members of a message or part that have further parts. */
static const char *const containers[] = { "content", "parts", "messages",
    "toolResult", "functionResponse", "function_response", NULL };
/* These have parts if they are arrays, and otherwise the caller's own JSON. */
static const char *const results[] = { "output", "result", "summary", NULL };
static const char *const text_types[] = { "text", "input_text", "output_text",
    "summary_text", "reasoning_text", "refusal", "message", "user_input",
    "system_input", "model_output", "thinking", "redacted_thinking", "thought",
    "function", "function_call", "function_call_output", "function_result",
    "custom_tool_call", "custom_tool_call_output", "shell_call",
    "shell_call_output", "local_shell_call", "local_shell_call_output",
    "apply_patch_call", "apply_patch_call_output", "tool_use", "tool_result",
    "tool_reference", "search_result", NULL };
/* Messages, and the parts of Gemini and Bedrock, are known by a member. */
static const char *const text_members[] = { "role", "text", "json", "stdout",
    "functionCall", "function_call", "response", "executableCode",
    "executable_code", "codeExecutionResult", "code_execution_result",
    "toolUse", "reasoningContent", "guardContent", "searchResult", "cachePoint",
    NULL };
/* Any part may have these. */
static const char *const annotations[] = { "thought", "thoughtSignature",
    "thought_signature", NULL };

/* An array of parts, or a part with what its members have shown so far. */
struct level {
	struct jtext_iter	 it;
	struct jtext		 type, data, encrypted, tools;
	bool			 has_text, has_other;
};

/* Returns whether the member's value has further parts. */
static bool
read_member(struct level *part, struct jtext key, struct jtext v)
{
	const bool	 is_container = json_is_among(key, containers);

	if (jtext_type(v) <= JTEXT_NULL)
		return false;
	if (jtext_is(key, "type"))
		part->type = v;
	else if (is_container || json_is_among(key, text_members))
		part->has_text = true;
	else if (!json_is_among(key, annotations))
		part->has_other = true;
	if (jtext_is(key, "data") && jtext_type(v) == JTEXT_STRING)
		part->data = v;
	if (jtext_is(key, "encrypted_content"))
		part->encrypted = v;
	if (jtext_is(key, "tools"))
		part->tools = v;
	return is_container ||
	    (jtext_type(v) == JTEXT_ARRAY && json_is_among(key, results));
}

/* Without their content, these two items refer to what the vendor stores. */
static bool
is_text(const struct level *part)
{
	if (part->type.at == NULL)
		return part->has_text || !part->has_other;
	if (jtext_is(part->type, "reasoning"))
		return !jtext_is_empty(part->encrypted);
	if (jtext_is(part->type, "additional_tools"))
		return part->tools.at != NULL &&
		    !token_limits_has_vendor_tools(part->tools);
	return json_is_among(part->type, text_types);
}

static void
judge_part(const struct level *part, struct token_limits *l)
{
	if (is_text(part))
		return;
	l->is_in_open = true;
	if (part->data.at != NULL)
		token_limits_add_media(l, part->data);
}

/* Whether this member or element may have parts.  Its level notes it. */
static bool
leads_to_parts(struct level *top, int depth, struct jtext key, struct jtext v)
{
	if (depth == 0)
		return json_is_among(key, roots);
	return !top->it.is_object || read_member(top, key, v);
}

void
content_scan(struct jtext request, struct token_limits *l)
{
	struct level	 stack[JTEXT_DEPTH + 1];
	struct jtext	 key, v;
	int		 depth = 0;

	stack[0] = (struct level){ .has_text = true };
	jtext_iter_init(&stack[0].it, request);
	while (depth >= 0) {
		struct level	*top = &stack[depth];

		if (!jtext_iter_next(&top->it, &key, &v)) {
			judge_part(top, l);
			depth--;
		} else if (leads_to_parts(top, depth, key, v) &&
		    jtext_type(v) >= JTEXT_ARRAY && depth < JTEXT_DEPTH) {
			stack[++depth] = (struct level){ .has_text = false };
			jtext_iter_init(&stack[depth].it, v);
		}
	}
}

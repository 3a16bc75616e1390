// The events of a streamed answer in three APIs.  Each piece of text has its
// number between two "#", by which the caller finds the time of its sending.
const WORDS = ["The", " quick", " brown", " fox", ",", " \"naïve\"", " jumps", ".\n\n"];
const piece = (n) => `${WORDS[n % WORDS.length]}#${n}#`;
const whole = (count) => Array.from({ length: count }, (_, n) => piece(n)).join("");
const padding = () => Math.random().toString(36).slice(2, 3 + Math.random() * 10);
const data = (value) => `data: ${JSON.stringify(value)}\n\n`;
const typed = (value) => `event: ${value.type}\n${data(value)}`;
const idOf = (serial) => String(serial).padStart(29, "0");

function chunk(serial, choices, usage = null) {
	return data({ id: `chatcmpl-${idOf(serial)}`, object: "chat.completion.chunk",
	    created: 1799000000, model: "gpt-4o-mini", service_tier: "default",
	    system_fingerprint: "fp_0123456789", choices, usage, obfuscation: padding() });
}

const choice = (delta, reason = null) =>
    [{ index: 0, delta, logprobs: null, finish_reason: reason }];

const chat = {
	provider: "openai_chat", portkey: "openai", path: "/chat/completions",
	request: (content) => ({ model: "gpt-4o-mini", messages: [{ role: "user", content }],
	    stream_options: { include_usage: true } }),
	first: (serial) => chunk(serial, choice({ role: "assistant", content: "" })),
	text: (serial, n) => chunk(serial, choice({ content: piece(n) })),
	last: (serial, count) => chunk(serial, choice({}, "stop")) + chunk(serial, [],
	    { prompt_tokens: 9, completion_tokens: count }) + "data: [DONE]\n\n",
};

const response = (serial, status, more) => ({ id: `resp_${idOf(serial)}`,
    object: "response", model: "gpt-4o-mini", status, error: null, ...more });
const place = (serial) => ({ item_id: `msg_${idOf(serial)}`, output_index: 0, content_index: 0 });

const responses = {
	provider: "openai", portkey: "openai", path: "/responses",
	request: (input) => ({ model: "gpt-4o-mini", input }),
	first: (serial) => typed({ type: "response.created", sequence_number: 0,
	    response: response(serial, "in_progress", { output: [], usage: null }) }),
	text: (serial, n) => typed({ type: "response.output_text.delta", sequence_number: n + 1,
	    ...place(serial), delta: piece(n), logprobs: [], obfuscation: padding() }),
	// This API repeats the whole text four times.
	last(serial, count) {
		const text = whole(count).replaceAll("#", "+");
		const part = { type: "output_text", annotations: [], text };
		const item = { id: place(serial).item_id, type: "message", status: "completed",
		    role: "assistant", content: [part] };
		return [
			{ type: "response.output_text.done", ...place(serial), text },
			{ type: "response.content_part.done", ...place(serial), part },
			{ type: "response.output_item.done", output_index: 0, item },
			{ type: "response.completed", response: response(serial, "completed",
			    { output: [item], usage: { input_tokens: 9, output_tokens: count } }) },
		].map((event, i) => typed({ ...event, sequence_number: count + 1 + i })).join("");
	},
};

// Anthropic pads an event with blanks before its last brace.
const padded = (value) => typed(value).replace(/}\n\n$/, `${" ".repeat(padding().length)}}\n\n`);

const messages = {
	provider: "anthropic", portkey: "anthropic", path: "/messages",
	request: (content) => ({ model: "claude-haiku-4-5", max_tokens: 4096,
	    messages: [{ role: "user", content }] }),
	first: (serial) => padded({ type: "message_start", message: { id: `msg_${idOf(serial)}`,
	    type: "message", role: "assistant", model: "claude-haiku-4-5", content: [],
	    stop_reason: null, usage: { input_tokens: 9, output_tokens: 1 } } }) +
	    padded({ type: "content_block_start", index: 0, content_block: { type: "text", text: "" } }),
	text: (_, n) => padded({ type: "content_block_delta", index: 0,
	    delta: { type: "text_delta", text: piece(n) } }),
	last: (_, count) => padded({ type: "content_block_stop", index: 0 }) +
	    padded({ type: "message_delta", delta: { stop_reason: "end_turn" },
	    usage: { output_tokens: count } }) + padded({ type: "message_stop" }),
};

export const apis = { chat, responses, messages };

// ten_calls.mjs - ten parallel calls that each allow the model's longest answer.  The argument
// names the SDK.  Any input makes the program fail, as a test runner's timeout would.
import { createAnthropic } from "@ai-sdk/anthropic";
import Anthropic from "@anthropic-ai/sdk";
import { generateText } from "ai";
import OpenAI from "openai";

const claude = "claude-opus-5-5";
const messages = (content) => [{ role: "user", content }];
const sdks = {
	// This SDK fills in the maximum by itself.
	vercel: (prompt) => generateText({ prompt,
		model: createAnthropic({ baseURL: `${process.env.ANTHROPIC_BASE_URL}/v1` })(claude) }),
	anthropic: (prompt) => new Anthropic().messages.stream({ model: claude, max_tokens: 128000,
		messages: messages(prompt) }).finalMessage(),
	openai: (prompt) => new OpenAI().chat.completions.create({ model: "gpt-6.1-sol",
		max_completion_tokens: 128000, messages: messages(prompt) }),
};

process.stdin.on("data", () => process.exit(1));
await Promise.all([...Array(10).keys()].map((n) => sdks[process.argv[2]](`Question ${n}`)));
process.exit(0);

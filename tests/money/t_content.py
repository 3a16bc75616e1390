"""Which inputs have a firm bound, and the rates of long cache writes and of xAI's aliases.  Nothing is sent."""

import json
import pathlib
import random
import subprocess
import sys
import tempfile
import unittest

SOURCES = pathlib.Path(__file__).resolve().parents[2]
LIMITED = {
    "gemini_interactions": ("gemini-3.8-flash", {"generation_config": {"max_output_tokens": 9}}),
    "gemini": ("gemini-3.8-flash", {"generationConfig": {"maxOutputTokens": 9}}),
    "openai": ("gpt-6.1-sol", {"max_output_tokens": 9}),
    "openai_chat": ("gpt-6.1-sol", {"max_tokens": 9}),
    "openai_embeddings": ("text-embedding-3-small", {}),
    "anthropic": ("claude-sonnet-5", {"max_tokens": 9}),
    "bedrock_converse": ("amazon.nova-pro-v1:0", {"inferenceConfig": {"maxTokens": 9}}),
}
TEXT, NEW = {"type": "text", "text": "a"}, {"type": "hologram", "uri": "x"}
# The caller's own JSON, whose types mean nothing to the vendor.
OWN = {"type": "video", "content": [{"type": "cat"}]}


def payonce(*words):
    return json.loads(
        subprocess.run(
            ["./payonce", "-c", top / "conf", *words, "--json"], stdout=subprocess.PIPE, check=True
        ).stdout.splitlines()[0]
    )


def tried(provider, request, response=None):
    model, limit = LIMITED[provider]
    (top / "response").write_text(json.dumps(response or {}))
    return payonce(
        "try",
        provider,
        "--model",
        model,
        "--input",
        json.dumps(limit | request),
        "--status",
        "200",
        "--to",
        "result",
        "--answer",
        top / "response",
    )


def messages(*parts):
    return {"messages": [{"role": "user", "content": parts}]}


class Content(unittest.TestCase):
    def check(self, is_open, cases):
        for provider, request in cases:
            found = tried(provider, request)
            self.assertTrue(found["bound"])
            self.assertEqual(("most" in found, "caveat" in found), (is_open, False), request)

    def test_unknown_parts_are_open(self):
        self.check(
            True,
            [
                ("gemini_interactions", {"input": [{"type": "video", "uri": "x"}, TEXT]}),
                ("gemini_interactions", {"input": NEW}),
                ("gemini_interactions", {"input": [{"type": "function_result", "result": [NEW]}]}),
                ("gemini", {"contents": [{"parts": [{"hologram": {"uri": "x"}}]}]}),
                ("openai", {"input": [{"type": "function_call_output", "output": [NEW]}]}),
                ("openai_chat", messages(TEXT, NEW | {"text": "a caption"})),
                ("anthropic", messages({"type": "tool_result", "content": [NEW]})),
                ("bedrock_converse", messages({"toolResult": {"content": [{"hologram": {}}]}})),
            ],
        )

    def test_stored_content_is_open(self):
        self.check(
            True,
            [
                ("gemini_interactions", {"input": "a", "previous_interaction_id": "i"}),
                ("gemini_interactions", {"continuation_token": "t"}),
                ("gemini", {"continuationToken": "t"}),
                ("openai", {"input": [{"id": "msg_1"}]}),
                ("openai", {"input": [{"type": "item_reference", "id": "msg_1"}]}),
                ("openai", {"input": [{"type": "reasoning", "id": "rs_1", "summary": []}]}),
                ("anthropic", {"thread": {"type": "continue", "previous_message_id": "m"}}),
                ("anthropic", {"resumption": {"type": "enabled", "token": "t"}}),
            ],
        )

    def test_inline_text_is_firm(self):
        self.check(
            False,
            [
                (
                    "gemini_interactions",
                    {
                        "previous_interaction_id": None,
                        "input": [
                            {"type": "user_input", "content": [TEXT]},
                            {"type": "function_call", "arguments": OWN},
                            {"type": "function_result", "result": OWN},
                            {"type": "function_result", "result": [TEXT]},
                        ],
                    },
                ),
                (
                    "gemini",
                    {
                        "contents": [
                            {
                                "parts": [
                                    {"text": "a"},
                                    {"thoughtSignature": "s"},
                                    {"functionCall": {"args": OWN}},
                                    {"functionResponse": {"name": "f", "response": OWN}},
                                ]
                            }
                        ]
                    },
                ),
                (
                    "openai",
                    {
                        "input": [
                            {"type": "function_call", "arguments": "{}"},
                            {"type": "function_call_output", "output": "a"},
                        ]
                    },
                ),
                (
                    "openai_chat",
                    {
                        "metadata": OWN,
                        "messages": [
                            {"role": "assistant", "tool_calls": [{"type": "function"}]},
                            {"role": "tool", "content": [TEXT]},
                        ],
                    },
                ),
                ("openai_embeddings", {"input": [[1, 2], [3]]}),
                (
                    "anthropic",
                    {"thread": {"type": "create"}}
                    | messages(
                        {"type": "tool_use", "input": OWN},
                        {"type": "tool_result", "content": [TEXT], "cache_control": {"type": "ephemeral"}},
                    ),
                ),
                (
                    "bedrock_converse",
                    messages({"toolUse": {"input": OWN}}, {"toolResult": {"content": [{"json": OWN}]}}),
                ),
            ],
        )

    def test_reasoning_and_tools_are_firm_only_if_inline(self):
        for is_open, item in (
            (False, {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": "gAAA"}),
            (True, {"type": "reasoning", "id": "rs_1", "encrypted_content": None}),
            (True, {"type": "reasoning", "id": "rs_1", "encrypted_content": ""}),
            (False, {"type": "additional_tools", "role": "developer", "tools": [{"type": "function", "name": "f"}]}),
            (True, {"type": "additional_tools", "role": "developer", "tools": [{"type": "web_search"}]}),
            (True, {"type": "additional_tools", "id": "at_1"}),
        ):
            self.check(is_open, [("openai", {"input": [item]})])
        large = {"type": "reasoning", "encrypted_content": "A" * 100000}
        self.assertAlmostEqual(float(tried("openai", {"input": [large]})["bound"]), 0.25, 2)

    def test_inline_media_does_not_count_as_text(self):
        small, large = (
            tried("gemini_interactions", {"input": [{"data": "A" * n, "type": "image"}]}) for n in (4, 90000)
        )
        self.assertEqual((small["bound"], small["most"]), (large["bound"], large["most"]))

    def test_random_nesting(self):
        dice = random.Random(1)

        def part(depth):
            if depth == 0:
                return dice.choice([TEXT, TEXT, "a", 7, None, {}, [], NEW])
            members = [("type", "message"), (dice.choice(["content", "output"]), [part(depth - 1) for _ in range(2)])]
            return dict(dice.sample(members, 2))

        for _ in range(12):
            request = {"input": [part(dice.randrange(4))]}
            self.check("hologram" in json.dumps(request), [("openai", request)])


class Rates(unittest.TestCase):
    def test_twelve_hour_cache(self):
        for long, cost in (200000, 1), (100000, 0.75), (0, 0.5):
            details = {"cache_write_tokens": 200000, "cache_write_tokens_details": {"ttl_12h_tokens": long}}
            response = {
                "choices": [{"message": {"content": "a"}, "finish_reason": "stop"}],
                "usage": {"prompt_tokens": 200000, "prompt_tokens_details": details},
            }
            self.assertEqual(float(tried("openai_chat", {}, response)["cost"]), cost)
        for ttl, bound in ("30m", 0.25), ("12h", 0.5):
            request = {"input": "a" * 100000, "prompt_cache_options": {"ttl": ttl}}
            self.assertAlmostEqual(float(tried("openai", request)["bound"]), bound, 2)

    def test_twelve_hours_elsewhere_are_no_cache(self):
        tool = {"type": "function", "name": "clock", "parameters": {"enum": ["12h", "24h"]}}
        request = {"input": "a" * 100000, "tools": [tool], "metadata": {"period": "12h"}}
        self.assertAlmostEqual(float(tried("openai", request)["bound"]), 0.25, 2)

    def test_xai(self):
        for provider, model, rate in (
            ("xai_chat", "grok-4.20-reasoning", 1.25),
            ("xai_chat", "grok-4-1-fast", 1.25),
            ("azure_openai_chat", "grok-4-1-fast", 0.2),
        ):
            self.assertIn(f"\tin={rate}/M", payonce("prices", provider, model)["entry"])
        self.assertEqual(payonce("models", "--all", "grok-4-0709")["ends"], "2026-05-15")


@unittest.skipUnless((SOURCES / ".ci").exists(), "the tarball has no .ci")
class Reasons(unittest.TestCase):
    def test_the_comparison_with_an_sdk_names_a_new_reason(self):
        types = top / "@anthropic-ai/sdk/resources/messages/messages.d.ts"
        types.parent.mkdir(parents=True)
        types.write_text("export type StopReason = 'end_turn' /* 'old' */ | 'refusal' | 'tired';")
        done = subprocess.run(
            [sys.executable, SOURCES / ".ci/reasons", top], capture_output=True, text=True, check=False
        )
        self.assertEqual(done.returncode, 1)
        self.assertIn("anthropic.conf lacks in answer { }: tired\n", done.stderr)
        self.assertIn("genai.d.ts: no value was found", done.stderr)

    def test_a_moved_price_source_is_noticed(self):
        module = top / "node_modules/@pydantic/genai-prices/index.js"
        module.parent.mkdir(parents=True)
        repository, service = "https://raw.githubusercontent.com/pydantic/genai-prices/main/", "https://prices.example"
        ours, newer = "prices/new_data/v2/data.json", "prices/new_data/v3/data.json"
        for url, served, status in [
            (repository + ours, ours, 0),
            (repository + newer, ours, 1),
            (service, ours, 0),
            (service, newer, 1),
        ]:
            module.write_text(f"exports.REMOTE_DATA_JSON_URL = '{url}';")
            module.with_name("README.md").write_text(f"`{service}` always\nserves the live file `{served}`.")
            words = [SOURCES / ".ci/price-source", top / "node_modules"]
            done = subprocess.run(words, capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, url in done.stderr), (status, bool(status)))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        top = pathlib.Path(name)
        (top / "conf").write_text(
            f"database = none  worker_path = /bin/false  providers = '{SOURCES}/etc/providers.d/*.conf'"
        )
        unittest.main()

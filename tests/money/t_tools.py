"""Under a limit, a tool whose fee has no price needs an estimate."""

import json
import random
import unittest

from harness import sandbox as v
from harness.money import buy, payonce
from harness.testcase import TestCase
from t_fees import CLAUDE, FLASH, GPT, damaged, responses
from t_media import configure
from t_stated_bills import marks

NOVA, OSS = "us.amazon.nova-pro-v1:0", "openai/gpt-oss-120b"
INTERPRETER = {"type": "code_interpreter", "container": {"type": "auto"}}
FUNCTION = {"type": "function", "name": "code_interpreter", "parameters": {"type": "web_search"}}


def tools(*given):
    return {"tools": [{"type": tool} if isinstance(tool, str) else tool for tool in given]}


# A request, and the fee that has no price.
CASES = [
    ("openai", GPT, tools(FUNCTION, INTERPRETER), "code execution"),
    ("openai", GPT, tools({"type": "shell", "environment": {"type": "container_auto"}}), "code execution"),
    ("openai", GPT, tools("future_tool"), "a server-side tool"),
    ("openai", GPT, tools({"type": "image_generation", "model": "unlisted"}), "the image tool"),
    ("openai", GPT, tools(FUNCTION, "custom", "mcp", "shell", "apply_patch", "computer", "tool_search"), None),
    ("openai", GPT, tools("web_search", "web_search_preview", "file_search", "image_generation"), None),
    ("openai", GPT, tools(), None),
    ("azure_openai", GPT, tools(INTERPRETER), "code execution"),
    ("anthropic", CLAUDE, tools({"type": "code_execution_20250825", "name": "code_execution"}), "code execution"),
    ("anthropic", CLAUDE, tools("code_execution_20250825", "web_fetch_20250910"), "code execution"),
    ("anthropic", CLAUDE, tools("code_execution_20250825", "web_search_20260209"), None),
    ("anthropic", CLAUDE, tools("web_fetch_20260309", "code_execution_20260120"), None),
    ("anthropic", CLAUDE, tools("web_search_20250305", "web_fetch_20250910", "bash_20250124", "memory_20250818"), None),
    ("anthropic", CLAUDE, tools({"name": "code_execution", "input_schema": {"type": "object"}}), None),
    ("gemini", FLASH, tools({"googleSearch": {}}, {"google_maps": {}}, {"codeExecution": {}, "urlContext": {}}), None),
    ("gemini", FLASH, tools({"functionDeclarations": [{"name": "a"}]}, {"file_search": {}}), None),
    ("gemini_interactions", FLASH, tools("code_execution", "file_search", "google_search", "mcp_server"), None),
    ("vertex_gemini", FLASH, tools({"retrieval": {"vertexAiSearch": {}}}), "retrieval"),
    ("groq", OSS, tools("browser_search"), "web search"),
    ("mistral", "mistral-large-latest", tools("web_search_premium"), "web search"),
    ("bedrock_converse", NOVA, {"toolConfig": tools({"systemTool": {"name": "nova_grounding"}})}, "web search"),
    ("bedrock_converse", NOVA, {"toolConfig": tools({"toolSpec": {"name": "a"}}, {"cachePoint": {}})}, None),
    ("bedrock_converse", NOVA, {"guardrailConfig": {"guardrailIdentifier": "a"}}, "guardrails"),
    # These vendors state the whole bill.
    ("xai_responses", "grok-4.3", tools("x_search", INTERPRETER), None),
    ("openrouter_chat", "openai/gpt-4o", tools("openrouter:web_search"), None),
]


class Interpreter:
    """A kind at OpenAI under a limit of $0.25, whose vendor bills $0.03 for each request with a container."""

    def __init__(self, name, provider="", kind="", budget=""):
        self.name, self.billed = name, 0
        configure(
            f'budget {name} {{ limit = 0.25 per = ever of = {{"kind:{name}"}} {budget} }}\n',
            v.kind(name, "openai", f"/{name}", f"cost {{ price = {{}} {provider} }}", f"model = 'gpt-4.1-mini' {kind}"),
        )
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))
        v.script(self.reply)

    def reply(self, request):
        text = {"type": "message", "content": [{"type": "output_text", "text": "a"}]}
        runs = [{"type": "code_interpreter_call"}] * (INTERPRETER in json.loads(request.body)["tools"])
        self.billed += 0.03 * len(runs)
        return 200, v.JSON, responses(*runs, text, usage={"input_tokens": 100, "output_tokens": 10})

    def buy(self, tool, count):
        return buy(self.name, [{"input": "a", "store": False, "max_output_tokens": 50} | tools(tool)] * count)

    def bought(self):
        return int(v.sql(f"SELECT count(result) FROM payonce.generation_task WHERE kind = '{self.name}'"))


class Tools(TestCase):
    def test_which_tools_lack_a_price(self):
        for case, mark in zip(CASES, marks([case[:3] for case in CASES]), strict=True):
            with self.subTest(case):
                self.assertEqual("lacks_fee" in mark, case[3] is not None)
                if case[3]:
                    self.assertEqual(mark["caveat"], f"the fee for {case[3]} has no price")

    def test_damaged_requests(self):
        dice = random.Random(1)
        requests = [(provider, model, damaged(given, dice)) for provider, model, given, _ in CASES * 20]
        self.assertEqual(len(marks(requests)), len(requests))

    def test_nothing_is_sent_without_an_estimate(self):
        """Not even after the model has bills, which say nothing about the fee."""
        kind = Interpreter("t_none")
        kind.buy(FUNCTION, 4)
        v.sql("SELECT payonce.add_up_spend()")
        waiting = kind.buy(INTERPRETER, 3)
        kind.buy("web_search", 1)
        self.assertEqual((kind.billed, kind.bought()), (0, 5))
        self.assertIn(
            "cannot count this request: the fee for code execution has no price; give the budget or kind t_none an",
            " ".join(payonce("show", str(waiting[0])).split()),
        )
        refused = v.Gateway().call("/t_none/responses", {"model": "gpt-4.1-mini", "input": "a"} | tools(INTERPRETER))
        self.assertEqual((refused.status, kind.billed), (402, 0))

    def test_an_estimate_or_a_rate_keeps_the_limit(self):
        for name, settings in [
            ("t_kind", {"kind": "estimate = 0.03"}),
            ("t_budget", {"budget": "estimate = 0.03"}),
            ("t_rate", {"provider": "rates = 'model gpt-4.1-mini\n in=0.4/M out=1.6/M code_runs=0.03'"}),
        ]:
            with self.subTest(name):
                kind = Interpreter(name, **settings)
                kind.buy(INTERPRETER, 20)
                # With a rate, the bound is open, so the last request may exceed the limit.
                self.assertEqual(kind.bought(), 9 if name == "t_rate" else 8)

    def test_without_a_limit_it_is_sent(self):
        kind = Interpreter("t_other")
        configure(v.kind("t_free", "openai", "/t_free", "cost { price = {} }", "model = 'gpt-4.1-mini'"))
        kind.name = "t_free"
        kind.buy(INTERPRETER, 2)
        self.assertEqual((kind.billed, kind.bought()), (0.06, 2))


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

"""The fees of server-side tools, and prices that depend on more than the model."""

import json
import random
import re
import unittest

from harness import sandbox as v
from harness.money import buy, chat, file, payonce
from harness.testcase import TestCase
from t_agreement import blocks_by_vendor, workers
from t_media import configure, costs, estimate, shipped
from t_prices import tried

FLASH, OLD_FLASH, GPT, CLAUDE = "gemini-3-flash-preview", "gemini-2.5-flash", "gpt-5.6-sol", "claude-sonnet-5-5"
SEARCH = {"type": "web_search_call", "action": {"type": "search"}}
CODE = {"type": "server_tool_use", "name": "bash_code_execution"}
PLACE, PAGE = {"maps": {"title": "a"}}, {"web": {"title": "a"}}


def gemini(**grounding):
    return {
        "candidates": [{"finishReason": "STOP", "groundingMetadata": grounding}],
        "usageMetadata": {"promptTokenCount": 0},
    }


def interaction(*steps, **usage):
    return {"id": "i", "status": "completed", "steps": steps, "usage": {"total_input_tokens": 0} | usage}


def responses(*output, **more):
    return {"id": "r", "status": "completed", "output": output, "usage": {"input_tokens": 0}} | more


def claude(*content, **counts):
    return {"content": content, "stop_reason": "end_turn", "usage": {"input_tokens": 0, "server_tool_use": counts}}


def converse(*content, **more):
    return {"output": {"message": {"content": content}}, "stopReason": "end_turn", "usage": {"inputTokens": 0}} | more


def said(**message):
    return chat(choices=[{"finish_reason": "stop", "message": {"content": "a"} | message}])


# Responses without tokens, their amount, and the fee that it leaves out.
CASES = [
    ("gemini", FLASH, gemini(webSearchQueries=["a", "b", "a", ""], imageSearchQueries=["a"]), 0.042, None),
    ("gemini", FLASH, gemini(webSearchQueries=[str(n) for n in range(200)]), 2.8, None),
    ("vertex_gemini", OLD_FLASH, gemini(webSearchQueries=["a", "b"]), 0.035, None),
    ("gemini", OLD_FLASH, gemini(webSearchQueries=["a", "b"]) | {"modelVersion": "gemini-3.5-flash-lite"}, 0.028, None),
    ("gemini", OLD_FLASH, gemini(webSearchQueries=["a"], groundingChunks=[PLACE]), 0.025, None),
    ("gemini", OLD_FLASH, gemini(webSearchQueries=["a"], groundingChunks=[PLACE, PAGE]), 0.06, None),
    ("gemini", FLASH, gemini(groundingChunks=[PLACE]), 0.014, "Google Maps"),
    ("gemini", FLASH, gemini(groundingChunks=[PAGE, {"retrievedContext": {"text": "a"}}]), 0, None),
    ("vertex_gemini", FLASH, gemini(retrievalQueries=["a"]), 0, "retrieval"),
    (
        "gemini_interactions",
        FLASH,
        interaction({"type": "google_search_call", "arguments": {"queries": ["a", "b"]}}),
        0.028,
        None,
    ),
    (
        "gemini_interactions",
        FLASH,
        interaction(grounding_tool_count=[{"type": "google_search", "count": 3}, {"type": "google_maps", "count": 2}]),
        0.07,
        None,
    ),
    ("openai", GPT, responses(SEARCH, SEARCH, tools=[{"type": "web_search_preview"}]), 0.02, None),
    ("openai", "gpt-4.1", responses(SEARCH, tools=[{"type": "web_search_preview"}]), 0.025, None),
    ("azure_openai", GPT, responses(SEARCH), 0.014, None),
    ("openai", GPT, responses(SEARCH, {"type": "code_interpreter_call"}), 0.01, "code execution"),
    (
        "openai",
        GPT,
        responses({"type": "shell_call", "environment": {"type": "container_reference"}}),
        0,
        "code execution",
    ),
    ("openai", GPT, responses({"type": "shell_call"}, {"type": "mcp_call"}, {"type": "function_call"}), 0, None),
    ("openai", GPT, responses({"type": "image_generation_call"}), 0, "the image tool"),
    (
        "openai",
        GPT,
        responses(
            {"type": "image_generation_call"},
            tool_usage={"image_gen": {"output_tokens": 1000}},
            tools=[{"type": "image_generation", "model": "gpt-image-1-mini"}],
        ),
        0.008,
        None,
    ),
    ("openai_chat", "x", chat(model="gpt-4o-search-preview"), 0.025, "web search"),
    ("openai_chat", "x", chat(model="gpt-4o-mini-search-preview-2025-03-11"), 0.025, "web search"),
    ("anthropic", CLAUDE, claude(CODE, web_search_requests=2, web_fetch_requests=1), 0.02, "code execution"),
    (
        "anthropic",
        CLAUDE,
        claude(CODE, CODE | {"name": "web_search", "caller": {"type": "code_execution_20260120"}}),
        0.01,
        None,
    ),
    ("anthropic", CLAUDE, claude(CODE | {"type": "tool_use", "input": CODE}), 0, None),
    ("anthropic", CLAUDE, claude(future_requests=1), 0, "a server-side tool"),
    (
        "xai_chat",
        "grok-4.3",
        chat(0, 0, {"server_side_tool_usage_details": {"web_search_calls": 2, "x_search_calls": 1}}),
        0.01,
        "a server-side tool",
    ),
    (
        "xai_chat",
        "grok-4.3",
        chat(0, 0, {"server_side_tool_usage_details": {"x_search_calls": 1}, "cost_in_usd_ticks": 10**8}),
        0.01,
        None,
    ),
    (
        "groq",
        "openai/gpt-oss-120b",
        said(executed_tools=[{"type": "browser_search"}, {"type": "python"}]),
        0,
        "web search and code execution",
    ),
    ("mistral", "mistral-large-latest", chat(0, 0, {"connectors": {"web_search": 1}}), 0, "web search"),
    (
        "bedrock_converse",
        "us.amazon.nova-pro-v1:0",
        converse({"toolUse": CODE | {"name": "nova_grounding"}}),
        0,
        "web search",
    ),
    (
        "bedrock_converse",
        "us.amazon.nova-pro-v1:0",
        converse({"text": "a"}, trace={"guardrail": {"a": 1}}),
        0,
        "guardrails",
    ),
    (
        "openrouter_chat",
        "a/b",
        chat(0, 0, {"cost": 0.01, "is_byok": True, "cost_details": {"upstream_inference_cost": 0.2}}),
        0.21,
        None,
    ),
    (
        "openrouter_chat",
        "a/b",
        chat(0, 0, {"cost": 0.2, "is_byok": False, "cost_details": {"upstream_inference_cost": 0.2}}),
        0.2,
        None,
    ),
    (
        "f_ark",
        "seedream-5-0-260128",
        {"data": [{"b64_json": "AAAA"}], "usage": {"generated_images": 1, "tool_usage": {"web_search": 1}}},
        0.035,
        "web search",
    ),
    ("f_rates", "mine", claude(CODE, CODE), 0.06, None),
    ("f_rates", "mine", claude(web_search_requests=1), 0.01, None),
    ("f_price", CLAUDE, claude(web_search_requests=1), 0.01, None),
]


def damaged(value, dice):
    if dice.random() < 0.12:
        return dice.choice([None, -1, 1e300, "", "a", [], [[1]], {}, {"": {}}, True])
    if isinstance(value, dict):
        return {key: damaged(item, dice) for key, item in value.items()}
    return [damaged(item, dice) for item in value] if isinstance(value, list | tuple) else value


def setUpModule():
    configure(
        "budget f_code { limit = 1000 of = {'kind:f_claude'} }\n",
        v.kind("f_rates", "anthropic", "/r", "cost { price = {} rates = 'model mine\n in=1/M code_runs=0.03' }"),
        v.kind("f_price", "anthropic", "/p", "cost { price = {'in=1/M'} }"),
        shipped("f_gemini", "gemini", FLASH),
        shipped("f_openai", "openai", GPT),
        shipped("f_claude", "anthropic", CLAUDE),
        shipped("f_luma", "luma_agents", "ray-3.2"),
        shipped("f_ark", "ark_image", "seedream-4-5-251128"),
        shipped("f_long", "gemini", "gemini-3.1-pro-preview"),
    )


class Fees(TestCase):
    def test_each_vendor(self):
        for provider, model, response, amount, missing in CASES:
            with self.subTest(provider, response=response):
                found = tried(provider, model, response)
                self.assertEqual(
                    ({key: float(found[key]) for key in ("cost", "estimate") if key in found}, found.get("omits")),
                    ({"estimate" if missing else "cost": amount}, missing),
                )

    def test_damage_gives_no_wild_amount(self):
        dice = random.Random(1)
        for provider, model, response, amount, _ in CASES * 2:
            found = tried(provider, model, {key: damaged(item, dice) for key, item in response.items()})
            self.assertTrue(0 <= float(found.get("cost", 0)) <= amount + 0.04, found)

    def test_streams(self):
        """A stream's summary has neither its earlier events nor its large members."""
        gateway, large = v.Gateway(), {"type": "message", "content": "a" * 40000}
        for path, model, events, expected in [
            (
                f"f_gemini/models/{FLASH}:streamGenerateContent?alt=sse",
                FLASH,
                [gemini(webSearchQueries=["a"]), gemini(webSearchQueries=["a", "b"]), gemini()],
                r"\|0.028\|",
            ),
            (
                "f_openai/responses",
                GPT,
                [
                    {"type": "response.output_item.done", "item": SEARCH},
                    {"type": "response.completed", "response": responses(SEARCH, large)},
                ],
                r"\|0.01\|",
            ),
            (
                "f_claude/messages",
                CLAUDE,
                [
                    {"type": "message_start", "message": claude(web_search_requests=0)},
                    {"type": "content_block_start", "content_block": CODE},
                    claude(web_search_requests=2),
                    {"type": "message_stop"},
                ],
                r"^0.02\|\|",
            ),
        ]:
            v.script((200, v.SSE, "".join(f"data: {json.dumps(event)}\n\n" for event in events)))
            task = gateway.call(f"/{path}", {"model": model, "stream": True}).headers["x-payonce-task"]
            v.wait(lambda task=task: v.sql(f"SELECT finished_at FROM payonce.generation_task WHERE id = {task}"))
            self.assertRegex(costs(task), expected)
        self.assertIn(
            f"budget f_code omits the fee for code execution of kind f_claude, which is unknown (e.g. task {task})",
            " ".join(payonce("budget").split()),
        )
        self.assertEqual(
            v.sql(
                f"SELECT payonce.dearest_bill(provider, model, 'USD') FROM payonce.generation_task WHERE id = {task}"
            ),
            "0",
        )


class Quotes(TestCase):
    def test_luma(self):
        for kind, video, price in [
            ("video", {}, 0.3),
            ("video_edit", {"resolution": "1080p", "duration": "10s"}, 4.32),
            ("video_edit", {}, 4.32),
            ("video", {"resolution": "1080p", "hdr": True, "exr_export": True}, 3.6),
            ("video_reframe", {}, 3.6),
            ("video", {"resolution": "4k"}, 10.8),
            ("video", {"duration": "20s"}, 10.8),
            ("upscale", {}, 10.8),
        ]:
            self.assertEqual(estimate("f_luma", {"type": kind, "video": video}), price, (kind, video))
        self.assertEqual(estimate("f_luma", {"image_ref": [{"url": "a"}] * 2}, "uni-1-max"), 0.106)
        self.assertEqual(estimate("f_luma", {"prompt": "a"}, "default"), 0.0404)

    def test_an_unlisted_request_takes_the_dearest_line(self):
        """For each model of the vendors whose responses state neither a cost nor units with a price."""

        def request(pairs):
            given = {}
            for pointer, value in pairs:
                *parents, name = pointer.split("/")
                place = given
                for parent in parents:
                    place = place.setdefault(parent, {})
                place[name] = None if value == "-" else value
            return json.dumps(given, separators=(",", ":"))

        for vendor in "luma", "luma-agents", "alibaba-video", "veo", "stability", "elevenlabs":
            conf = file(
                v.CONF.read_text().split("\n\n")[0]
                + f'\nprovider l {{ like = stability  base = "{v.VENDOR}"  cost {{ list = {vendor} }} }}\n'
            )
            for model, rules in re.findall(r"(?m)^model (\S+).*\n((?:\t.*\n)+)", blocks_by_vendor()[vendor]):
                # A member that is a factor has no list of values.
                formula = rules.splitlines()[0]
                lines = [
                    [
                        ("text", "a"),
                        ("inputs", "a"),
                        *(pair for pair in re.findall(r"\s/(\S+?)=([^, ]+)", line) if pair[0] not in formula),
                    ]
                    for line in rules.splitlines()
                    if "milliseconds:" not in line  # t_true_bounds.py has the plans of songs
                ]
                lines.append([(pointer, "?") for line in lines for pointer, _ in line])
                *listed, unlisted = map(float, workers(conf, (f"l\t{model}\t{request(line)}" for line in lines)))
                self.assertGreaterEqual(unlisted, max(*listed, 1e-9), model)

    def test_seedream(self):
        series = {"sequential_image_generation": "auto"}
        self.assertEqual(
            [
                estimate("f_ark", given)
                for given in ({}, series, series | {"sequential_image_generation_options": {"max_images": 4}})
            ],
            [0.04, 0.6, 0.16],
        )

    def test_long_contexts(self):
        """Above 200,000 tokens the rates rise from 2 and 12 to 4 and 18."""

        def check(basis):
            for tokens, price in (100_000, 0.212), (300_000, 1.218):
                found = v.sql(f"""SELECT cost, based_on FROM payonce.quote('f_long',
                    jsonb_build_object('contents', repeat('abc ', {tokens})), NULL)""").split("|")
                self.assertEqual((round(float(found[0]), 3), found[1]), (price, basis))

        check("the price list")
        v.script((200, v.JSON, gemini() | {"usageMetadata": {"promptTokenCount": 5, "candidatesTokenCount": 1000}}))
        buy("f_long", [{"contents": "abc"}] * 3)
        check("3 bills")


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

"""Models that the price list lacks: their guesses under a limit, and the search fees that they inherit."""

import json
import unittest

from harness import sandbox as v
from harness.money import buy, chat, enqueue, is_settled, payonce
from harness.testcase import TestCase
from t_fees import SEARCH, claude, gemini, responses, tried
from t_guesses import takes
from t_media import configure
from t_stated_bills import marks

SEARCHES = {"tools": [{"googleSearch": {}}]}


class Router:
    """A kind of clips at OpenRouter, where Sora 2 Pro is the dearest with $0.50 a second."""

    def __init__(self, name, limit, price, kind=""):
        self.name, self.price, self.sold, self.is_open = name, price, [], True
        self.model = f"acme/{name}"
        configure(
            f'budget {name} {{ limit = {limit} per = ever of = {{"kind:{name}"}} }}\n',
            v.kind(
                name,
                "openrouter",
                f"/{name}",
                "cost { price = {} }",
                f"model = '{self.model}' models = {{'*'}} concurrency = 10 {kind}",
            ),
        )
        v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))
        v.script(self.submit)
        v.server.poll = self.poll

    def submit(self, request):
        self.sold.append(json.loads(request.body)["model"])
        return 202, v.JSON, {"id": f"{self.name}{len(self.sold)}", "status": "pending"}

    def poll(self, request):
        if "/content" in request.path:
            return 200, {"Content-Type": "video/mp4"}, b"\0\0\0\x18ftypmp42"
        job = {"id": request.path.rpartition("/")[2], "status": "completed" if self.is_open else "in_progress"}
        return 200, v.JSON, job | {"unsigned_urls": [f"{v.VENDOR}/file/a"], "usage": {"cost": self.price}}

    def count(self, condition):
        return int(v.sql(f"SELECT count(*) FROM payonce.generation_task WHERE kind = '{self.name}' AND {condition}"))


def clips(count):
    return [{"prompt": prompt, "duration": 4} for prompt in takes(count)]


class Unlisted(TestCase):
    def test_which_models_get_a_guess(self):
        text = {"messages": [{"role": "user", "content": "a"}], "max_tokens": 1000}
        cases = [
            ("openrouter", {"duration": 4}, "openai/sora-2-pro"),
            ("openrouter_image", {"n": 2}, "microsoft/mai-image-2.6"),
            ("openrouter_chat", text, "openai/o1-pro"),
            ("bfl", {}, "flux-kontext-max"),
            ("bfl", {"resolution": "4k"}, "flux-3-image"),
            ("kling_tasks", {"settings": {"duration": 5}}, "kling-4.0"),
            ("runway", {}, "seedance2_5"),
            ("together", {}, "google/veo-3.0-audio"),
            ("xai", {"resolution": "720p"}, "grok-imagine-video-1.5"),
            ("xai_image", {}, "grok-imagine-image-2.0"),
        ]
        for provider, given, dearest in cases:
            with self.subTest(provider, given=given):
                new, listed = marks([(provider, "new", given), (provider, dearest, given)])
                self.assertEqual((new.get("bound"), new["guess"]), (None, listed["bound"]))
        # These state only units, or have no listed model.
        others = "ark", "dashscope", "fal", "replicate", "openai_chat", "anthropic", "gemini", "runware"
        for provider, mark in zip(others, marks([(name, "new", text) for name in others]), strict=True):
            self.assertFalse(mark.keys() & {"bound", "guess"}, provider)

    def test_one_request_first_and_then_its_bill(self):
        """Once the bill is known, clips fit that would not as Sora's."""
        shop = Router("u_learn", 3, 0.4)
        shop.is_open = False
        enqueue(shop.name, clips(10))
        v.wait(
            lambda: shop.count("status = 'SUBMITTED' AND cost_estimated = 2") + shop.count("wait_cause = 'trial'") == 10
        )
        self.assertEqual(len(shop.sold), 1)
        shop.is_open = True
        v.wait(lambda: is_settled(shop.name))
        self.assertEqual((len(shop.sold), shop.count("cost_actual = 0.4")), (7, 7))

    def test_a_dearer_model_exceeds_the_limit_by_one_request_at_most(self):
        shop = Router("u_dear", 10, 12)
        buy(shop.name, clips(5))
        self.assertEqual(len(shop.sold), 1)

    def test_a_bill_of_nothing_opens_no_burst(self):
        shop = Router("u_preview", 5, 0)
        buy(shop.name, clips(1))
        shop.price = 2
        buy(shop.name, clips(8))
        self.assertEqual(len(shop.sold), 3)

    def test_a_small_limit_refuses_it_and_no_listed_model(self):
        shop = Router("u_small", 1, 0.4)
        waiting = buy(shop.name, clips(2))
        buy(shop.name, clips(1), ", model => 'alibaba/wan-2.7'")
        self.assertEqual(shop.sold, ["alibaba/wan-2.7"])
        self.assertIn(
            "has no price, and the most expensive listed one would need 2.00 USD; give the budget or kind u_small an",
            " ".join(payonce("show", str(waiting[0])).split()),
        )

    def test_an_estimate_counts_instead(self):
        shop = Router("u_stated", 1, 0.4, "estimate = 0.4")
        buy(shop.name, clips(5))
        self.assertEqual(len(shop.sold), 2)

    def test_calls_for_text(self):
        configure(
            'budget u_text { limit = 1 per = ever of = {"kind:u_text"} }\n',
            v.kind("u_text", "openrouter_chat", "/u_text", "cost { price = {} }", "models = {'*'}"),
        )
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.budget WHERE name = 'u_text'"))
        gateway = v.Gateway()
        self.addCleanup(gateway.stop)
        seen = v.script((200, v.JSON, chat(5, 5, {"cost": 0.3})))
        statuses = []
        for n, tokens in enumerate((10000, 100, 10000, 100, 100)):
            request = {"model": "acme/text", "messages": [{"role": "user", "content": str(n)}], "max_tokens": tokens}
            call = gateway.call("/u_text/chat/completions", request)
            statuses.append(call.status)
            if call.status == 200:
                v.ended(call)
        self.assertEqual((statuses, len(seen)), ([402, 200, 200, 200, 402], 3))

    def test_a_small_bill_admits_no_far_larger_request(self):
        shop = Router("u_larger", 0.6, 0.001)
        buy(shop.name, [{"prompt": "short", "duration": 1}])
        waiting = buy(shop.name, [{"prompt": "long", "duration": 60}])
        self.assertEqual(len(shop.sold), 1)
        self.assertIn(
            "the model has no price, and a request of this size is guessed at 1.50 USD; give the budget or kind",
            " ".join(payonce("show", str(waiting[0])).split()),
        )


class SearchFees(TestCase):
    def test_a_grounded_picture_passes_a_limit(self):
        configure(
            'budget u_banana { limit = 5 per = ever of = {"kind:u_banana"} }\n',
            v.kind("u_banana", "gemini", "/u_banana", "cost { price = {} }", "model = gemini-nano-banana-2.1"),
        )
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.budget WHERE name = 'u_banana'"))
        v.script((200, v.JSON, gemini(webSearchQueries=["a", "b"])))
        (task,) = buy("u_banana", [{"contents": [{"parts": [{"text": "a"}]}]} | SEARCHES])
        self.assertEqual(float(v.sql(f"SELECT cost_actual FROM payonce.generation_task WHERE id = {task}")), 0.028)

    def test_new_models_inherit_them(self):
        rates = "cost { price = {} rates = 'model new\n in=1/M out=1/M' }"
        configure(*(v.kind(f"u_{name}", name, "/u", rates) for name in ("anthropic", "gemini", "openai", "groq")))
        grounded = gemini(webSearchQueries=["a", "b"])
        for provider, model, response, cost in [
            ("u_anthropic", "new", claude(web_search_requests=2), 0.02),
            ("u_openai", "new", responses(SEARCH), 0.01),
            ("u_gemini", "new", grounded, 0.028),
            ("gemini", "gemini-2.5-pro", grounded, 0.035),
        ]:
            with self.subTest(provider):
                self.assertEqual(float(tried(provider, model, response)["cost"]), cost)


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

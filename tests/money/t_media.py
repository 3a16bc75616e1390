"""Costs, estimates and limits for images, clips and speech, with shipped prices alone."""

import json
import pathlib
import random
import re
import unittest

from harness import sandbox as v
from harness.money import buy, file, payonce, rows
from harness.testcase import TestCase
from t_prices import cost

ETC = pathlib.Path(__file__).resolve().parents[2] / "etc"
LIST = (ETC / "prices-converted.txt").read_text() + (ETC / "prices.txt").read_text()
KINDS = {
    "m_fal": ("fal", "fal-ai/flux/dev"),
    "m_rep": ("replicate", "black-forest-labs/flux-schnell"),
    "m_image": ("openai_image", "gpt-image-2"),
    "m_chat": ("openai_chat", "gpt-4o"),
    "m_speech": ("openai_speech", "tts-1"),
    "m_core": ("stability", "core"),
}


def shipped(name, like, model):
    return v.kind(name, like, f"/{name}", "cost { price = {} }", f"model='{model}' concurrency=10")


def configure(*parts):
    v.configure(*parts)
    name = re.search(r"kind (\w+)", parts[-1])[1]
    v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.kind WHERE kind = '{name}'"))


def estimate(kind, given, model=""):
    call = f"payonce.estimate('{kind}', '{json.dumps(given)}', nullif('{model}', ''))"
    found = v.sql(f"SET ROLE payonce_app; SELECT cost FROM {call}")
    return float(found) if found else None


def costs(task):
    return v.sql(f"""SELECT trim_scale(cost_estimated), trim_scale(cost_actual), currency
        FROM payonce.generation_task WHERE id = {task}""")


def setUpModule():
    (v.SANDBOX / "imported-prices.txt").unlink(missing_ok=True)
    configure(*(shipped(name, *rest) for name, rest in KINDS.items()))


class Media(TestCase):
    def test_shipped_list_is_well_formed(self):
        imported = v.SANDBOX / "imported-prices.txt"
        self.addCleanup(imported.unlink)
        imported.write_text(LIST)
        payonce("prices")
        imported.write_text(LIST + "\tbound=2*\n")
        payonce("prices", status=1)

    def test_estimates(self):
        self.assertEqual(estimate("m_fal", {"num_images": 4, "image_size": "square_hd"}), 0.1)
        self.assertEqual(estimate("m_fal", {"resolution": "4K"}, "fal-ai/veo3.1"), 4.8)
        self.assertEqual(estimate("m_rep", {}), 0.003)
        self.assertEqual(estimate("m_image", {"n": 2, "quality": "high"}), 0.42144)
        chat = {"max_tokens": 100, "image": "A" * 40_000}
        self.assertAlmostEqual(estimate("m_chat", chat, "GPT-4o-2030-01-01"), 0.0035, 4)
        self.assertIsNone(estimate("m_fal", {}, "fal-ai/flux/dev-2"))
        for odd in "x", -1, 1e300, [], {}, True, "":
            self.assertIsNone(estimate("m_fal", {"num_images": odd}))
            self.assertAlmostEqual(estimate("m_chat", {"max_tokens": odd}), 0.01, 3)
        self.assertIn("$0.05", payonce("enqueue", "m_fal", '{"num_images": 2}', "--dry-run"))
        words = file("prompt\na\nb\nc\nd\n"), "--out", v.SANDBOX / "pictures"
        self.assertIn("about $0.10", payonce("batch", "m_fal", *words, "--dry-run"))

    def test_damaged_formula_is_refused_or_read(self):
        dice, line, accepted = random.Random(1), "/a=b,- cost=0.5+2*/n|3*/d|auto|9*characters:/t", 0
        base = v.CONF.read_text().split("\n\n")[0] + "\n"
        for _ in range(30):
            at = dice.randrange(len(line))
            rules = line[:at] + dice.choice("*+|/=,-e9 #") + line[at + 1 :]
            conf = file(f"""{base}provider p {{ like = stability
                cost {{ rates = 'model m\n{rules}' }} }}\n""")
            words = [v.PAYONCE, "-c", conf, "prices", "p", "m"]
            status = v.subprocess.run(words, capture_output=True, check=False).returncode
            self.assertIn(status, (0, 1), rules)
            if status == 0:
                accepted += 1
                v.sql(f"""SELECT payonce.store_prices('{{"p": [null, ["m", "", "{rules}"]]}}');
                    SELECT payonce.list_estimate('p', 'm', '{{"t": "a"}}')""")
        self.assertTrue(0 < accepted < 30, accepted)

    def test_the_request_determines_the_cost(self):
        v.script((200, {"content-type": "audio/mpeg"}, b"ID3" + bytes(99)))
        self.assertEqual(costs(*buy("m_speech", [{"input": "é\n😀a" * 250}])), "0.015|0.015|USD")
        v.script((200, v.JSON, {"image": "AAAA", "finish_reason": "SUCCESS"}))
        self.assertEqual(costs(*buy("m_core", [{"prompt": "a"}])), "0.03|0.03|USD")
        v.script((500, v.JSON, {}))
        self.assertEqual(costs(*buy("m_core", [{"prompt": "a"}])), "0.03||USD")
        image = {"data": [{"b64_json": "AAAA"}]}
        self.assertEqual(cost("m_image", "dall-e-3", image, {"quality": "hd"}), 0.08)
        self.assertIsNone(cost("m_image", "dall-e-3", image, {"quality": "new"}))

    def test_the_mark_records_the_estimate(self):
        """Whichever source the estimate has, a lost response counts at that amount."""
        v.sql("""INSERT INTO payonce.price (kind, model, currency, price, tasks, since)
            SELECT kind, model, 'USD', 7, 3, now() FROM payonce.kind
             WHERE kind IN ('m_speech', 'm_chat') ON CONFLICT (kind, model, currency)
            DO UPDATE SET price = 7""")
        self.addCleanup(v.sql, "DELETE FROM payonce.price WHERE price = 7")
        for kind, given, amount in [
            ("m_speech", {"input": "a" * 2000}, 0.03),  # the formula before the bills
            ("m_chat", {"max_tokens": 100}, 7),  # the bills before token prices
            ("m_image", {"n": 2, "quality": "high"}, 0.42144),
        ]:
            v.script((200, v.JSON, {}))
            self.assertEqual(estimate(kind, given), amount)
            self.assertEqual(float(costs(*buy(kind, [given])).split("|")[0]), amount)

    def test_a_reload_writes_only_changed_prices(self):
        versions = "SELECT count(*), sum(xmin::text::bigint) FROM payonce.list_price"
        before = v.sql(versions + " WHERE provider = 'x_m_fal'")
        configure(v.kind("m_reloaded", "stability", "/reloaded"))
        self.assertEqual(v.sql(versions + " WHERE provider = 'x_m_fal'"), before)
        self.assertFalse(before.startswith("0|"))

    def test_both_fal_files_read_results_alike(self):
        """Inheriting from fal would also bring its queue, and the operator's overrides."""
        for rule in r"complete_if = \{.*?\}", r"artifact += \{.*?\}", r"\tcost \{.*?\n\t\}":
            queued, direct = (
                re.search(rule, (ETC / f"providers.d/{name}.conf").read_text(), re.DOTALL)[0]
                for name in ("fal", "fal_direct")
            )
            self.assertEqual(queued, direct)

    def test_limit_of_clips(self):
        for like, model in [
            ("fal", "fal-ai/veo3.1"),
            ("replicate", "google/veo-3.1"),
            ("openrouter", "google/veo-3.1"),
        ]:
            with self.subTest(like):
                self.clips(f"clips_{like}", like, model)

    def clips(self, name, like, model):
        sold = {}

        def reply(request):
            if request.body:
                given = json.loads(request.body)
                given = given.get("input", given)
                key = given["prompt"]
                sold[key] = given["duration"]
                url = f"{v.VENDOR}/{name}/{key}"
                urls = dict.fromkeys(["status_url", "response_url", "polling_url"], url)
                return 200, v.JSON, urls | {"id": key, "request_id": key, "urls": {"get": url}}
            seconds, url = sold[re.search(r"take\d+", request.path)[0]], f"{v.VENDOR}/file/a"
            body = {
                "fal": {"status": "COMPLETED", "video": {"url": url}},
                "replicate": {"status": "succeeded", "output": url},
                "openrouter": {"status": "completed", "unsigned_urls": [url]},
            }[like]
            body["metrics"] = {"video_output_duration_seconds": seconds}
            body["usage"] = {"cost": seconds * 0.4}
            return 200, v.JSON | {"x-fal-billable-units": str(seconds)}, body

        budget = f'budget {name} {{ limit = 12 per = ever of = {{"kind:{name}"}} }}\n'
        configure(budget, shipped(name, like, model))
        v.script(reply)
        v.server.poll = reply
        takes = [{"prompt": f"take{i}", "duration": 2 if i < 3 else 10} for i in range(13)]
        buy(name, takes[:3])
        v.sql("SELECT payonce.add_up_spend()")
        self.assertEqual(estimate(name, takes[3]), 4)
        buy(name, takes[3:])
        self.assertEqual(sum(sold.values()), 26)
        total = rows("cost", "--kind", name)[-1]
        self.assertEqual((float(total["spent"]), float(total["estimated"])), (10.4, 0))
        self.assertNotIn(f"{name} is approximate", payonce("budget"))


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

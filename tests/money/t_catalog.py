"""Prices from models.dev, and the one command that cures a missing price at a service."""

import json
import random
import re
import shlex
import subprocess
import sys
import unittest

from harness import sandbox as v
from harness.money import buy, chat, file, payonce, rows
from harness.testcase import TestCase
from t_media import ETC, configure
from t_prices import M, cost
from t_stated_bills import marks, shipped

IMPORTED = v.SANDBOX / "imported-prices.txt"
CLIP = {"video": {"output": {"unit": "second", "price": 0.04}}}
TEXT = {"text": {"input": {"price": 2, "cache": {"read": 0}}, "output": {"price": 8}}}


def provider(name, kind, **costs):
    limit = {"context": 9000, "output": 1000}
    models = {model: {"id": model, "type": kind, "limit": limit, "cost": cost} for model, cost in costs.items()}
    return {"id": name, "models": models}


def by_second(price, *overrides, **more):
    changes = [{"when": when, "price": other} for when, other in overrides]
    return {"video": {"output": {"unit": "second", "price": price, "overrides": changes}}} | more


def equal(**options):
    return {name: {"equals": value} for name, value in options.items()}


def load(source, *words, **options):
    return payonce("prices", "import", file(source), *words, **options)


def bounds(name, model, *requests):
    found = marks([(name, model, request) for request in requests])
    return [float(mark["bound"]) if "bound" in mark else None for mark in found]


def converted(source):
    """Needs no service, so it is quick."""
    conf = v.SANDBOX / "catalog.conf"
    conf.write_text(shipped())
    words = [v.PAYONCE, "-c", conf, "prices", "import", "--print", file(source)]
    return subprocess.run(words, capture_output=True, text=True, check=False)


def finding(kind):
    """A reload wakes the deferred tasks for a moment."""
    query = f"SELECT command FROM payonce.findings() WHERE finding = 'limit' AND subject = '{kind}'"
    return v.wait(lambda: v.sql(query))


def limited(name, like, more=""):
    # The findings read only a hundred deferred tasks without a customer, and other cases leave theirs.
    # After a reload these are due, or even claimed.
    unsent = "FROM payonce.generation_task WHERE finished_at IS NULL AND submit_started_at IS NULL"
    v.sql(f"SELECT payonce.cancel(id) {unsent}")
    v.wait(lambda: v.sql(f"SELECT count(*) {unsent}") == "0")
    configure(
        f'budget {name} {{ limit = 5 per = ever of = {{"kind:{name}"}} }}\n',
        v.kind(name, like, f"/{name}", f"find {{ url = {{}} }} cost {{ price = {{}} {more} }}", "models = {'*'}"),
    )
    v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))


class Case(TestCase):
    def setUp(self):
        IMPORTED.unlink(missing_ok=True)
        self.addCleanup(IMPORTED.unlink, missing_ok=True)


class Conversion(Case):
    def test_options_choose_the_rate_and_doubt_the_highest(self):
        sizes = (equal(resolution="480P"), 0.02), (equal(resolution="4K HDR"), 0.1)
        load(provider("minimax", "video", sized=by_second(0.04, *sizes), loud=by_second(0.04, (equal(fps=60), 0.06))))
        requests = [{"duration": 10, "resolution": size} for size in ("480p", "768P", "4K HDR", None)]
        self.assertEqual(bounds("minimax", "sized", *requests), [0.2, 0.4, 1, 1])
        self.assertEqual(bounds("minimax", "loud", *requests), [0.6] * 4)
        self.assertIn("guess", marks([("minimax", "sized", requests[0])])[0])

    def test_without_a_bill_the_highest_rate_and_a_stated_size(self):
        regional = [{"when": equal(region="eu"), "factor": {"video": 1.5}}, {"when": {}, "factor": 0.5}]
        load(provider("google", "video", veo9=by_second(0.2, (equal(resolution="4k"), 0.4), multipliers=regional)))
        small = {"parameters": {"durationSeconds": 4, "resolution": "720p"}}
        self.assertEqual(bounds("gemini_veo", "veo9", small, {}), [2.4, None])

    def test_tokens_are_a_guess_with_the_models_maxima(self):
        long = {"price": 2, "overrides": [{"when": {"context": {"gt": 2 * M}}, "price": 4}]}
        load(provider("openai", "chat", new=TEXT, long={"text": TEXT["text"] | {"input": long}}))
        (mark,) = marks([("openai_chat", "new", {})])
        self.assertEqual((mark["guess"], round(float(mark["most"]), 3)), (mark["bound"], 0.009))
        self.assertEqual(cost("openai_chat", "new", chat(M, M, {"prompt_tokens_details": {"cached_tokens": M}})), 10)
        self.assertEqual([cost("openai_chat", "long", chat(n * M)) for n in (1, 3)], [2, 12])

    def test_any_other_list_outranks_it(self):
        load(provider("openai", "chat", new=TEXT, **{"gpt-4o": TEXT}))
        load([{"id": "openai", "models": [{"id": "new", "prices": {"input_mtok": 1}}]}], "--date", "2025-01-01")
        load(provider("openai", "chat", new=TEXT))
        self.assertEqual([cost("openai_chat", model, chat(M)) for model in ("new", "gpt-4o")], [1, 2.5])

    def test_no_price_of_zero_or_of_unknown_meaning(self):
        said = load(
            provider(
                "minimax",
                "video",
                good=CLIP,
                free=by_second(0),
                tiny=by_second(1e-12),
                partly=by_second(0.04, (equal(resolution="480P"), 0)),
                minutes={"video": {"output": {"unit": "minute", "price": 1}}},
                changed={"video": {"output": {"unit": "second", "price": 1, "per": 1000}}},
                fee=CLIP | {"request": {"price": 1}},
                negative=by_second(-1),
            )
        )
        self.assertIn("new or changed: 1, without a price: 7", said)

    def test_a_changed_or_oversized_source_changes_nothing(self):
        load(provider("minimax", "video", new=CLIP))
        before = IMPORTED.read_bytes()
        whole = json.dumps(provider("minimax", "video", new=by_second(1)))
        for source, why in [
            (provider("minimax", "video", new={"input": 1, "output": 2}), "does not have the format"),
            ({"id": "minimax", "models": {}}, "does not have the format"),
            (whole[:-1], "not complete JSON"),
            (whole + " " * (16 << 20), "exceeds 16 MiB"),
        ]:
            self.assertIn(why, load(source, status=1))
            self.assertEqual(IMPORTED.read_bytes(), before)

    def test_random_costs_are_never_priced_below_their_source(self):
        dice, sizes = random.Random(1), ["480P", "768P", "1080P"]

        def override():
            options = {"resolution": dice.choice(sizes), "fps": dice.choice([24, 60])}
            return equal(**dict(dice.sample(sorted(options.items()), dice.randint(1, 2)))), dice.randint(1, 99) / 100

        tables = {f"r{n}": (dice.randint(1, 99) / 100, [override() for _ in range(n % 5)]) for n in range(100)}
        load(provider("minimax", "video", **{name: by_second(base, *more) for name, (base, more) in tables.items()}))
        requests = [{"duration": 1, "resolution": size, "fps": fps} for size in sizes for fps in (24, 60)]
        cases = [("minimax", name, request) for name in tables for request in requests]
        for (_, name, request), mark in zip(cases, marks(cases), strict=True):
            base, more = tables[name]
            prices = [base, *(p for when, p in more if all(request[k] == c["equals"] for k, c in when.items()))]
            is_mapped = all("fps" not in when for when, _ in more)
            highest = prices[-1] if is_mapped else max([base, *(p for _, p in more)])
            self.assertTrue(prices[-1] <= float(mark["bound"]) <= highest, (tables[name], request, mark))

    def test_random_damage_gives_a_sound_list(self):
        dice = random.Random(1)
        odd = [None, True, 0, -1, 1e300, 1e-30, "", "a b", "*", "x\nmodel y", "cost=0", "é" * 200, [], [[]], {}, 3]

        def damage(value):
            if dice.random() < 0.04:
                return dice.choice(odd)
            if isinstance(value, dict):
                return {key: damage(member) for key, member in value.items() if dice.random() > 0.01}
            return [*map(damage, value)] if isinstance(value, list) else value

        surcharge = [{"when": {"context": {"gt": 9}}, "factor": {"text": 2}}]
        whole = {}
        for name, kind, sound in (
            ("minimax", "video", by_second(0.04, (equal(resolution="2K"), 0.1), multipliers=surcharge)),
            ("openai", "chat", TEXT | {"multipliers": surcharge}),
        ):
            whole[name] = provider(name, kind, **{f"d{n}": sound for n in range(1000)})
            whole[name]["models"] = {key: damage(model) for key, model in whole[name]["models"].items()}
        done = converted(whole)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertGreater(done.stdout.count("about="), 300)
        self.assertNotRegex(done.stdout, r"(?m)(?<!above)=0([/* ]|$)|^model (?!d\d+$)|\tabove=\d+ $")


class Shipped(Case):
    def opus(self, rate):
        prices = {"input_mtok": rate, "output_mtok": 20}
        load([{"id": "anthropic", "models": [{"id": "claude-opus-5-5", "prices": prices}]}])
        usage = {"input_tokens": M, "output_tokens": 0}
        message = {"content": [{"text": "a"}], "stop_reason": "end_turn"}
        speeds = {}, {"speed": "fast"}
        return [cost("anthropic", "claude-opus-5-5", message | {"usage": usage | more}) for more in speeds]

    def test_an_import_keeps_the_fast_tier_in_proportion(self):
        self.assertEqual([self.opus(rate) for rate in (4, 6, 3)], [[4, 8], [6, 12], [3, 6]])

    def test_an_import_keeps_another_platforms_rates(self):
        load([{"id": "google", "models": [{"id": "gemini-2.5-pro", "prices": {"input_mtok": 7}}]}])
        self.assertIn("\tin=7/M", rows("prices", "gemini", "gemini-2.5-pro")[0]["entry"])
        self.assertIn("\tin=1.25/M", rows("prices", "vertex_gemini", "gemini-2.5-pro")[0]["entry"])

    def test_an_unchanged_source_undoes_no_correction(self):
        prices = {"input_mtok": 0.2, "cache_read_mtok": 0.02, "output_mtok": 1.5}
        names = {"or": [{"equals": "grok-code-fast"}, {"equals": "grok-code-fast-1-0825"}]}
        source = [{"id": "x-ai", "models": [{"id": "grok-code-fast-1", "match": names, "prices": prices}]}]
        self.assertIn("new or changed: 0", load(source))
        self.assertIn("\tin=1.25/M", rows("prices", "xai_chat", "grok-code-fast-1")[0]["entry"])

    def test_the_tool_converts_both_sources(self):
        models = [{"id": name, "prices": {"input_mtok": 1}} for name in ("claude-opus-5-5", "claude-new")]
        genai = v.SANDBOX / "genai.json"
        genai.write_text(json.dumps([{"id": "anthropic", "models": models}]))
        words = v.PAYONCE, "2027-01-01", genai, "2027-01-02", file(provider("minimax", "video", new=CLIP))
        made = v.run(sys.executable, ETC.parent / "tools/make-prices", *words)
        self.assertEqual(
            re.findall(r"(?m)^(?:vendor|model) (\S+)", made)[:6],
            ["anthropic", "claude-new", "anthropic-superseded", "claude-opus-5-5", "minimax-video-catalog", "new"],
        )
        self.assertTrue((ETC / "prices-converted.txt").read_text().startswith(made.partition("\nvendor ")[0]))


class OneCommand(Case):
    def test_an_import_reloads_and_the_waiting_task_goes_on(self):
        limited("c_speech", "openrouter_speech")
        seen = v.script((200, {"content-type": "audio/mpeg"}, b"ID3sound"))
        (task,) = buy("c_speech", [{"input": "a" * 1000, "voice": "a"}], ", model => 'acme/voice'")
        self.assertEqual((finding("c_speech"), seen), ("payonce prices import", []))
        v.sql("""INSERT INTO payonce.host SELECT (jsonb_populate_record(h, '{"owner": "south"}')).*
            FROM payonce.alive_hosts() h LIMIT 1""")
        self.addCleanup(v.sql, "DELETE FROM payonce.host WHERE owner = 'south'")
        speech = {"text": {"input": {"unit": "character", "price": 15}}}
        said = load(provider("openrouter", "speech", **{"acme/voice": speech}))
        self.assertRegex(said, "This host has reloaded.*\n.*repeat this command on:\n  south\n$")
        query = f"SELECT trim_scale(cost_estimated) FROM payonce.generation_task WHERE id = {task}"
        self.assertEqual(v.wait(lambda: v.sql(f"{query} AND status = 'SUCCEEDED'")), "0.015")

    def test_the_finding_names_the_model_at_fal(self):
        limited("c_fal", "fal", "url = '/p?id={model}'")
        price = {"endpoint_id": "acme/new", "unit_price": 0.4, "unit": "images", "currency": "USD"}
        seen = v.script(lambda r: (422, v.JSON, {"detail": "no"}) if r.body else (200, v.JSON, {"prices": [price]}))
        buy("c_fal", [{"prompt": "a"}], ", model => 'acme/new'")
        command = finding("c_fal")
        self.assertEqual(command, "payonce prices import x_c_fal acme/new")
        for _ in range(2):
            payonce(*shlex.split(command)[1:])
        v.wait(lambda: any(request.body for request in seen))

    def test_no_import_is_advised_where_no_source_has_the_vendor(self):
        limited("c_replicate", "replicate")
        buy("c_replicate", [{"prompt": "a"}], ", model => 'acme/new'")
        self.assertEqual(finding("c_replicate"), "payonce budget")

    def test_a_new_kind_whose_model_has_no_price(self):
        self.addCleanup(v.CONF.write_text, settings := v.CONF.read_text())
        v.CONF.write_text(
            settings
            + 'budget c_new { limit = 5 per = ever of = {"kind:c_new"} }\n'
            + v.kind("c_new", "fal", "/c_new", "cost { price = {} url = '/p?id={model}' }", "model = 'acme/newer'")
        )
        price = {"endpoint_id": "acme/newer", "unit_price": 0.4, "unit": "images", "currency": "USD"}
        v.script((200, v.JSON, {"prices": [price]}))
        (command,) = re.findall("`(payonce prices .*?)`", payonce("reload", status=1))
        for _ in range(2):
            self.assertIn("This host has reloaded", payonce(*shlex.split(command)[1:]))
        v.wait(lambda: v.sql("SELECT 1 FROM payonce.budget WHERE name = 'c_new'"))

    def test_the_list_may_be_a_link_into_the_state_directory(self):
        """That is how the container's image has it, whose /etc is read-only."""
        target = v.SANDBOX / "volume/imported-prices.txt"
        IMPORTED.symlink_to(target)
        for _ in range(2):
            load(provider("openai", "chat", new=TEXT))
        self.assertTrue(IMPORTED.is_symlink() and "model new" in target.read_text())
        self.assertEqual(cost("openai_chat", "new", chat(M)), 2)


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

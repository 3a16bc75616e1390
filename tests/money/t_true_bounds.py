"""A request reserves about what it can really cost."""

import json
import re
import unittest

from harness import sandbox as v
from harness.money import buy, file, is_settled
from harness.testcase import TestCase
from mocks.sample_vendor import provider_names, setting
from t_agreement import blocks_by_vendor, database, workers
from t_media import LIST, configure, estimate
from t_prices import cost
from t_stated_bills import marks, shipped

PICTURE = "gemini-3.1-flash-image"
FOX = {"contents": [{"parts": [{"text": "a red fox"}]}]}
SENTENCE = "The quick brown fox jumps over the lazy dog, and then it does so again. " * 4
MEDIA = r"image|banana|tts|lyria|omni"
# The reservations that may exceed twenty times the usual cost, and why.
EXCUSED = {
    r"(gemini|gemini_batch|gemini_interactions|vertex_gemini) .*-tts.*": "the model decides how long it speaks",
    r"\w+ gemini-omni-flash-preview": "it has ended, and no source has the tokens of its clips",
}
# No source states an output limit for these.  Lyria is priced by the song.
WITHOUT_MAXIMA = {
    "gemini-2.5-flash-lite-preview-tts",
    "grok-4.20-non-reasoning",
    "grok-4.20-reasoning",
    "lyria-3.5",
    "lyria-3-clip-preview",
    "lyria-3-pro-preview",
}


def pictures(count):
    details = [{"modality": "IMAGE", "tokenCount": 1120 * count}]
    usage = {"promptTokenCount": 0, "candidatesTokenCount": 1120 * count, "candidatesTokensDetails": details}
    part = {"inlineData": {"mimeType": "image/png", "data": "iVBORw0KGgo="}}
    return {"candidates": [{"content": {"parts": [part]}, "finishReason": "STOP"}], "usageMetadata": usage}


def shop(name, limit):
    configure(
        f'budget {name} {{ limit = {limit} per = ever of = {{"kind:{name}"}} }}\n',
        v.kind(name, "gemini", f"/{name}", "cost { price = {} }", f"model = {PICTURE} concurrency = 10"),
    )
    v.wait(lambda: v.sql(f"SELECT 1 FROM payonce.budget WHERE name = '{name}'"))


def names_in(block):
    return [name.strip("*") for name in re.findall(r"(?m)^model (\S+)", block) if name != "*"]


def ordinary_requests():
    """Each listed model for media, with the example of each provider file that has its list."""
    blocks = blocks_by_vendor()
    for provider in provider_names():
        vendor = setting(provider, r"\n\tcost +{.*?\blist *= ([\w-]+)")
        form = setting(provider, r"\n\tcost +{.*?\bformat *= (\w+)")
        example = setting(provider, r"\n#\tinput: ({[^\n]*})\n")
        if vendor not in blocks or not example or form not in ("", "images", "gemini"):
            continue
        given = json.loads(example.replace("Hello", SENTENCE).replace("a red fox", SENTENCE))
        entries = blocks[vendor] + blocks.get(f"{vendor}-catalog", "")
        for model in names_in(entries) or ["any"]:
            if not form or re.search("^gpt-image|^dall" if form == "images" else MEDIA, model):
                yield provider, model, given


class Pictures(TestCase):
    def test_a_picture_is_guessed_by_its_size(self):
        large = FOX | {"generationConfig": {"imageConfig": {"imageSize": "4K"}}}
        several = FOX | {"generationConfig": {"candidateCount": 3}}
        for given, usual in (FOX, 0.0672), (large, 0.1512), (several, 0.2016):
            (mark,) = marks([("gemini", PICTURE, given)])
            self.assertAlmostEqual(float(mark["guess"]), usual, 3)
            self.assertNotIn("most", mark)

    def test_so_is_that_of_a_model_without_a_table(self):
        more = "provider new { like = gemini  cost { rates = 'model new\n in=1/M out=2/M out_image=100/M' } }"
        (mark,) = marks([("new", "new", FOX)], more)
        self.assertAlmostEqual(float(mark["guess"]), 0.112, 2)

    def test_a_stated_maximum_and_text_are_no_guesses(self):
        capped = FOX | {"generationConfig": {"maxOutputTokens": 2048}}
        firm, text = marks([("gemini", PICTURE, capped), ("gemini", "gemini-3.8-flash", FOX)])
        self.assertAlmostEqual(float(firm["bound"]), 0.123, 2)
        self.assertAlmostEqual(float(text["most"]), 0.49, 2)
        self.assertFalse({"guess", "caveat"} & (firm.keys() | text.keys()))

    def test_a_lost_picture_leaves_cents_at_risk(self):
        shop("b_lost", 20)
        v.script((502, {}, "Bad Gateway"))
        buy("b_lost", [FOX])
        v.script((200, v.JSON, pictures(1)))
        buy("b_lost", [FOX] * 8)
        found = v.sql("""SELECT count(cost_actual), max(cost_estimated) FILTER (WHERE status = 'OUTCOME_UNKNOWN') < 0.1
            FROM payonce.generation_task WHERE kind = 'b_lost'""")
        self.assertEqual(found, "8|t")

    def test_stories_of_ten_pictures_exceed_a_limit_by_one_request_at_most(self):
        shop("b_story", 3)
        v.script((200, v.JSON, pictures(1)))
        buy("b_story", [FOX])
        seen = v.script((200, v.JSON, pictures(10)))
        buy("b_story", [FOX] * 20)
        v.wait(lambda: is_settled("b_story"))
        self.assertIn(len(seen), (4, 5))


class WholeList(TestCase):
    def test_no_reservation_is_twenty_times_the_usual_cost(self):
        cases = list(ordinary_requests())
        providers = sorted({provider for provider, *_ in cases})
        exports = workers(file(shipped()), providers)
        prices = ",".join(f'"all_{name}":{export}' for name, export in zip(providers, exports, strict=True))
        usual = database(f"""BEGIN; SELECT FROM payonce.store_prices($j${{{prices}}}$j$);
            SELECT coalesce(e.cost, 0) FROM jsonb_array_elements($j${json.dumps(cases)}$j$) c,
                   payonce.list_estimate('all_' || (c->>0), c->>1, c->2) e; ROLLBACK""").split()
        compared, faults, used = 0, [], set()
        for (provider, model, _), mark, each in zip(cases, marks(cases), map(float, usual), strict=True):
            reserved = float(mark.get("most", mark.get("bound", 0)))
            compared += each > 0 and reserved > 0
            if reserved > 20 * each > 0:
                excuses = {pattern for pattern in EXCUSED if re.fullmatch(pattern, f"{provider} {model}")}
                used |= excuses
                faults += [] if excuses else [(provider, model, each, reserved)]
        self.assertEqual(faults, [])
        self.assertEqual(used, EXCUSED.keys())
        self.assertGreater(compared, 500)

    def test_current_models_have_their_maxima(self):
        """genai-prices keeps the models of years ago, so of its entries only those for media count."""
        cases = []
        for provider, vendor in (
            ("anthropic", "anthropic"),
            ("deepseek", "deepseek"),
            ("gemini", "google"),
            ("groq", "groq"),
            ("mistral", "mistral"),
            ("openai_chat", "openai"),
            ("xai_chat", "x-ai"),
        ):
            blocks = re.findall(rf"(?ms)^vendor {vendor}(?:-catalog)? date=\S+ source=(?!genai).*?(?=^vendor )", LIST)
            cases += [(provider, model) for model in names_in("".join(blocks)) if not re.match("dall|gpt-image", model)]
        cases += [("gemini", model) for model in names_in(blocks_by_vendor()["google"]) if re.search(MEDIA, model)]
        # Only genai-prices has the prices of these, and their maxima are our own entries.
        cases += [("anthropic", "claude-mythos-5-2"), ("mistral", "mistral-medium-3-5"), ("gemini", "xai/grok-4.7")]
        cases += [("openai_chat", "chat-latest"), ("xai_chat", "grok-build-0.1")]
        # At a dollar for each token, a request without a maximum reserves the number of tokens.
        more = "".join(
            f"provider m_{name} {{ like = {name}  cost {{ price = 'in=1/M out=1' }} }}\n"
            for name in {p for p, _ in cases}
        )
        found = marks([(f"m_{provider}", model, {}) for provider, model in cases], more)
        most = {model: int(float(mark.get("most", 0))) for (_, model), mark in zip(cases, found, strict=True)}
        ends = "".join(re.findall(r"(?ms)^vendor \S+-ends .*?(?=^vendor )", LIST)).replace("*", "").split()
        self.assertEqual({model for model in most if most[model] == 1 << 19} - set(ends), WITHOUT_MAXIMA)
        self.assertEqual(most["gemini-3.8-flash"], 65536)
        self.assertEqual((most["claude-mythos-5-2"], most["xai/grok-4.7"]), (128000, 500000))


class Corrections(TestCase):
    def test_music_by_a_plan(self):
        part = {"text": "[Verse]", "duration_ms": 15000}
        reused = {"song_id": "a", "range": {"start_ms": 1000, "end_ms": 6000}}
        configure(v.kind("b_music", "elevenlabs", "/b_music", "cost { price = {} }", "model = music"))
        for given, amount in [
            ({"composition_plan": {"chunks": [part, part]}}, 0.075),
            ({"composition_plan": {"sections": [part] * 3}}, 0.1125),
            ({"composition_plan": {"chunks": [part, reused]}}, 0.05),
            ({"composition_plan": {"chunks": [part, {"text": "no length"}]}}, 1.5),
            ({"composition_plan": {"chunks": "none"}}, 1.5),
            ({"prompt": "a waltz"}, 1.5),
            ({"prompt": "a waltz", "music_length_ms": 60000}, 0.15),
        ]:
            with self.subTest(given):
                (mark,) = marks([("elevenlabs", "music", given)])
                self.assertEqual((float(mark["bound"]), mark.get("caveat")), (amount, None))
                self.assertEqual(estimate("b_music", given), amount)

    def test_eleven_v3_conversational(self):
        models = "eleven_v3_conversational", "eleven_v3"
        found = marks([("elevenlabs", "voice", {"text": "a" * 1000, "model_id": model}) for model in models])
        self.assertEqual([float(mark["bound"]) for mark in found], [0.04, 0.08])

    def test_gemini_2_5_pro_has_two_platforms(self):
        usage = {"promptTokenCount": 100_000, "candidatesTokenCount": 100}
        response = {"candidates": [{"finishReason": "STOP"}], "usageMetadata": usage}
        configure(*(v.kind(f"b_{name}", name, "/b", "cost { price = {} }") for name in ("gemini", "vertex_gemini")))
        self.assertEqual(cost("b_gemini", "gemini-2.5-pro", response), 0.15075)
        self.assertEqual(cost("b_vertex_gemini", "gemini-2.5-pro", response), 0.126)
        self.assertEqual(cost("b_vertex_gemini", "gemini-3.8-flash", response), 0.15075)


if __name__ == "__main__":
    v.start()
    unittest.main(verbosity=2)

"""Models that end, their successors, quotes for pictures and speech, and the newer image APIs.

Dates are either long past, or relative to the day of the test.
"""

import datetime
import json
import pathlib
import re
import unittest

from harness import home
from harness.account import finish
from harness.testcase import TestCase
from mocks.media_vendor import MediaVendor

FLARE = "gpt-image-2.6-flare"


def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc).date() + datetime.timedelta(days)


class Models(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.user, cls.media_vendor = home.Home(), MediaVendor()
        cls.addClassCleanup(cls.user.close)
        cls.user.environment |= cls.media_vendor.variables()
        cls.user.verb("budget", "--limit", "none")
        cls.user.start("payonce", "console")  # It keeps the database running.

    def batch(self, model, out, rows, *more, status=0):
        self.user.write(f"{out}.csv", "p\n" + "".join(f"{row}\n" for row in rows))
        return finish(
            self.user.start(
                "payonce",
                "batch",
                model,
                f"{out}.csv",
                "--out",
                out,
                "--real-money",
                "--prompt",
                "{{p}}",
                "--yes",
                *more,
            ),
            status,
        )

    def test_the_successor_buys_only_the_remaining_rows(self):
        media_vendor, rows = self.media_vendor, ["a", "lost", "c", "d", "e"]
        self.batch("gpt-image-1", "ended", rows, "--limit", "2", status=None)
        first = (self.user.dir / "ended/1.png").read_bytes()
        media_vendor.take()
        media_vendor.ended.add("gpt-image-1")
        said = self.batch("gpt-image-1", "ended", rows, status=None)
        self.assertIn(f"gpt-image-1 was shut down on 2026-10-23; its successor is {FLARE}", " ".join(said.split()))
        command = re.search(rf"the others from {FLARE}:\n(.*)", said)[1]
        for expected in [(row, FLARE) for row in "cde"], []:
            finish(self.user.start("sh", "-c", command), None)
            self.assertEqual(media_vendor.take(), expected)
        self.assertEqual((self.user.dir / "ended/1.png").read_bytes(), first)
        self.assertEqual(len(list(self.user.dir.glob("ended/*.png"))), 4)
        for expected in [("a", FLARE)], []:
            self.batch(FLARE, "ended", rows, "--take", "1=2", status=None)
            self.assertEqual(media_vendor.take(), expected)
        self.batch(FLARE, "ended", rows, "--take", "1=1", status=None)
        self.assertEqual(((self.user.dir / "ended/1.png").read_bytes(), media_vendor.take()), (first, []))

    def paste_model(self, said, model, status=0):
        command = re.search(r"in place of NAME.*\n(.*)", said)[1].replace("NAME", model)
        return finish(self.user.start("sh", "-c", command), status)

    def test_the_rows_of_a_refused_model_stay(self):
        media_vendor = self.media_vendor
        self.batch("openai_image", "refused", "aab", "--model", "first")
        media_vendor.take()
        files = {path: path.read_bytes() for path in self.user.dir.glob("refused/*.png")}
        media_vendor.ended |= {"first", "mistyped"}
        said = self.batch("openai_image", "refused", "aabcd", "--model", "first", status=1)
        self.assertIn("keeps the 3 finished rows", said)
        self.assertEqual(said.partition("ROW  TASK")[2].count("No such model"), 1)
        said = self.paste_model(said, "mistyped", status=1)
        self.assertIn("keeps the 3 finished rows", said)
        for expected in [("c", "second"), ("d", "second")], []:
            self.assertIn('3 rows from "first";', self.paste_model(said, "second"))
            self.assertEqual(media_vendor.take(), expected)
        self.paste_model(said, "third")
        self.assertEqual(media_vendor.take(), [("c", "third"), ("d", "third")])
        self.assertEqual([path.read_bytes() == data for path, data in files.items()], [True] * 3)

    def test_a_model_that_works_again_is_replaced_in_all_rows(self):
        def batch(model, rows, *more, status=0):
            return self.batch("openai_image", "works", rows, "--model", model, *more, status=status)

        batch("flaky", "a")
        self.media_vendor.ended |= {"flaky", "mistyped"}
        batch("flaky", "ab", status=1)
        self.media_vendor.ended.remove("flaky")
        batch("flaky", "ab", "--retry")
        self.media_vendor.take()
        said = batch("mistyped", "ab", status=1)
        self.assertIn("Any model but flaky buys up to 2 finished rows again", said)
        for model, expected in ("flaky", []), ("other", [("a", "other"), ("b", "other")]):
            self.paste_model(said, model)
            self.assertEqual(self.media_vendor.take(), expected)

    def test_a_missing_add_on_does_not_refuse_the_model(self):
        for out, missing, bought in ("addon", "LoRA model", [("a", "next")]), ("named", "LoRA model tuned", []):
            rows = ["a", f"lacks {missing}"]
            self.batch("openai_image", out, "a", "--model", "tuned")
            self.batch("openai_image", out, rows, "--model", "tuned", status=1)
            self.media_vendor.take()
            self.batch("openai_image", out, rows, "--model", "next", status=1)
            self.assertEqual(self.media_vendor.take(), bought)

    def test_only_a_refused_model_is_followed_by_its_successor(self):
        """An error that merely has the word says nothing about a model that has ended elsewhere."""

        def advice(model, rows):
            said = self.batch(model, "worded", rows, status=1).partition("ROW  TASK")[2]
            return "its successor is" in " ".join(said.split())

        self.media_vendor.ended.discard("gpt-image-1")
        self.assertFalse(advice("gpt-image-1", ["a", "lacks LoRA model"]))
        self.media_vendor.ended.add("gpt-image-1")
        self.addCleanup(self.media_vendor.ended.discard, "gpt-image-1")
        self.assertTrue(advice("gpt-image-1", ["a", "b"]))
        self.media_vendor.take()
        self.assertFalse(advice(FLARE, ["a", "b", "forbidden"]))
        self.assertEqual(self.media_vendor.take(), [("b", FLARE)])

    def test_kept_is_a_count(self):
        self.batch("gpt-image-1-mini", "kept", "abc", "--limit", "2")
        self.assertRegex(self.batch(FLARE, "kept", "abc", "--dry-run"), r"(?s)sends +row 3\n.*kept +2 rows from")
        self.assertNotIn("other models", self.batch("gpt-image-1-mini", "kept", "abc", "--dry-run"))
        self.assertIn("up to 2 finished rows of other models", self.batch("gpt-image-1", "kept", "abc", "--dry-run"))
        self.assertRegex(self.batch(FLARE, "kept", "abc", "--dry-run", "--set", "quality=low"), "kept +0 rows from")

    def test_a_moderated_row_is_explained_once(self):
        first, second = (self.batch(FLARE, "moderated", ["a", "forbidden"], status=1) for _ in range(2))
        self.assertRegex(first, r"(?s)1 row failed:.*content filter")
        self.assertNotIn("base URL", first)
        self.assertNotIn("1 row failed:", second)
        self.assertIn("a content filter refused 1 row earlier", second)
        for said in first, second:
            self.assertEqual(said.partition("ROW  TASK")[2].count("Rejected by the safety"), 1)

    def test_a_date_only_warns(self):
        def settings(days, successor="new"):
            self.user.write(
                "ends.conf",
                f"""provider openai_image {{ cost {{ rates = 'model old
                about=0.01
                ends={in_days(days)} successor={successor}' }} }}""",
            )
            return "--settings", "ends.conf"

        def batch(model, rows, *more):
            return " ".join(self.batch("openai_image", "dates", rows, "--model", model, *more).split())

        self.media_vendor.take()
        self.assertNotIn("shut down", batch("old", "a", *settings(62)))
        said = batch("old", "a", *settings(60))
        self.assertRegex(said, r"old will be shut down on [-\d]+; its successor is new")
        self.assertNotIn("--model new", said)
        self.assertIn("to buy 1 task", batch("new", "a", "--dry-run", *settings(60)))
        self.assertIn("--model new", batch("old", "ab", *settings(0)))
        state = pathlib.Path(re.search(r"state (\S+)", said)[1])
        console = self.user.start("payonce", "console", "--state", state)
        home.read_until(console, "http")
        self.user.sql("UPDATE payonce.job SET created_at = '2000-01-01'", state)
        self.assertRegex(batch("old", "ab", *settings(0)), "from new: payonce batch openai_image .* --model new")
        self.assertRegex(self.user.verb("doctor", "--state", "dates", status=None), r"old was shut down")
        batch("new", "abc", *settings(0))
        batch("new", "abc", *settings(0, "another"))
        self.assertEqual(self.media_vendor.take(), [("a", "old"), ("b", "old"), ("c", "new")])

    def test_ended_models_are_hidden(self):
        def listed(*more):
            return {m["model"]: m for m in map(json.loads, self.user.verb("models", "--json", *more).splitlines())}

        self.assertNotIn("gpt-image-1", listed())
        self.assertEqual([listed("--all")["gpt-image-1"][key] for key in ("ends", "successor")], ["2026-10-23", FLARE])
        self.assertIn("--all", self.user.verb("models", "dall-e", status=2))

    def test_quotes(self):
        def quote(model, *settings, text="a"):
            said = self.batch(model, "quote" + model, [text], "--dry-run", "--json", *(f"--set={s}" for s in settings))
            return float(re.search(r'"estimate":\[\{"cost":"([\d.]+)', said)[1])

        self.assertEqual(quote(FLARE, "quality=max"), 7024 * 30 / 1e6)
        self.assertAlmostEqual(quote(FLARE, "quality=high", "size=1536x1024", "n=2"), 2 * 0.041, 3)
        self.assertAlmostEqual(quote("gemini-nano-banana-2.1", "generationConfig.imageConfig.imageSize=4K"), 0.1134)
        self.assertAlmostEqual(quote("gemini-2.5-flash-tts", text="a" * 3000), 0.05, 3)
        self.assertEqual(quote("grok-imagine-video"), 0.4)
        self.assertIn("assuming answers of 1,000 tokens", self.batch("gpt-5.4-mini", "text", "a", "--dry-run"))
        self.assertNotIn("assuming", self.batch("gpt-5.4-mini", "text", "a", "--dry-run", "--max-tokens", "50"))

    def test_images_cost_what_the_response_states(self):
        self.user.write("images.conf", self.media_vendor.redirect("xai_image", "ark_image", "openrouter_image"))
        for model, path, cost, more in (
            ("grok-imagine-image", "/images/edits", "0.03", ["--set", "image.url=https://a.example"]),
            ("seedream-4-5-251128", "/images/generations", "0.04", []),
            ("bytedance-seed/seedream-5-5", "/images", "0.05", []),
        ):
            self.batch(model, model[:4], "a", "--settings", "images.conf", "--max-spend", "1", *more)
            self.assertEqual(self.media_vendor.paths[-1], path)
            self.assertIn(f",{cost},USD", (self.user.dir / model[:4] / "results.csv").read_text())

    def test_klings_task_api(self):
        self.user.write("key", "made-up")
        self.user.write("kling.conf", self.media_vendor.redirect("kling_tasks"))
        self.media_vendor.take()
        more = "--max-spend", "2", "--set", "settings.duration=5"
        self.batch("kling-4.0", "kling", "a", "--settings", "kling.conf", "--key-file", "key", *more)
        self.assertEqual(
            (self.media_vendor.paths[-1], self.media_vendor.take()), ("/text-to-video/kling-4.0", [("a", "")])
        )
        self.assertIn(",0.785,USD", (self.user.dir / "kling/results.csv").read_text())

    def test_an_unlisted_model_is_learned_from_its_bill(self):
        """Until then a clip counts like one of Kling 4.0, with $7.07.  It is billed at 5 units."""
        self.user.write("key", "made-up")
        self.user.write("kling.conf", self.media_vendor.redirect("kling_tasks"))
        self.media_vendor.take()
        more = "--model", "kling-9", "--settings", "kling.conf", "--key-file", "key", "--max-spend"
        said = self.batch("kling_tasks", "small", "abc", *more, "2", status=None)
        self.assertIn("no known price", said)
        self.assertEqual(self.media_vendor.take(), [])
        command = re.search(r"(?m)^ *(payonce .*--estimate) USD", said)[1] + " 0.8"
        for expected in 2, 0:
            finish(self.user.start("sh", "-c", command), None)
            self.assertEqual(len(self.media_vendor.take()), expected)

        more = "--model", "kling-10", *more[2:]
        self.assertIn("cost unknown", self.batch("kling_tasks", "large", "abc", *more, "10"))
        self.assertEqual(len(self.media_vendor.take()), 3)
        self.assertEqual((self.user.dir / "large/results.csv").read_text().count(",0.785,USD"), 3)

    def test_each_speech_model_at_openrouter_gets_a_voice_of_its_own(self):
        voices = {
            "elevenlabs/.*": "george",
            "microsoft/mai-voice-2.1": "en-US-Harper:MAI-Voice-2.1",
            "microsoft/mai-voice-2.1-flash": "en-US-Harper:MAI-Voice-2.1-Flash",
            "mistralai/.*": "en_paul_neutral",
        }
        prices = (pathlib.Path(__file__).resolve().parents[2] / "etc/prices.txt").read_text()
        blocks = "".join(re.findall(r"(?ms)^vendor openrouter-speech .*?(?=^vendor )", prices))
        models = re.findall(r"\s(\w+/\S+)", blocks)
        self.assertGreaterEqual(len(models), 7)
        self.user.write("speech.conf", self.media_vendor.redirect("openrouter_speech"))
        for n, model in enumerate(models):
            self.batch(
                "openrouter_speech", f"voice{n}", "a", "--model", model, "--settings", "speech.conf", status=None
            )
            (voice,) = (voice for pattern, voice in voices.items() if re.fullmatch(pattern, model))
            self.assertLessEqual({"model": model, "voice": voice}.items(), self.media_vendor.bought[-1].items())

    def test_errors_name_the_field_and_what_a_model_is(self):
        self.user.write("fal.conf", self.media_vendor.redirect("fal"))
        self.assertIn(
            "text: Field required", self.batch("fal-ai/flux/dev", "field", "a", "--settings", "fal.conf", status=1)
        )
        self.batch("fal-ai/minimax/speech-02-hd", "speech", "a", "--settings", "fal.conf")
        self.assertEqual(self.media_vendor.bought[-1], {"text": "a"})
        self.user.write("key", "made-up")
        self.assertIn(
            "needs --model: the id of a voice", self.batch("elevenlabs", "voice", "a", "--key-file", "key", status=2)
        )


if __name__ == "__main__":
    unittest.main(warnings="ignore")

"""A sheet chooses each row's model or voice, and a column that chooses nothing gets advice that works."""

import base64
import json
import re
import shlex
import unittest

import xlsxwriter
from harness.batch_rig import BatchRig
from harness.testcase import TestCase
from mocks.image_vendor import Vendor, png

MODELS = "name,model,prompt\na,fal-ai/flux/dev,A harbour\nb,fal-ai/flux/schnell,A market\n"
AT_EACH_MODEL = [("/fal-ai/flux/dev", {"prompt": "A harbour"}), ("/fal-ai/flux/schnell", {"prompt": "A market"})]
DIALOGUE = "Voice,Line\nann,Ready?\nbob,Yes.\nann,Sure?\nbob,Yes.\n"
SPOKEN = [("ann", "Ready?"), ("ann", "Sure?"), ("bob", "Yes."), ("bob", "Yes.")]
WARNING = "does not choose the row's"
NO_PLAN = {"code": "paid_plan_required", "message": "Free users cannot use library voices via the API."}


def steps(kind, column, content):
    return json.dumps({"steps": {"row": {"kind": kind, "model": "{{%s}}" % column, "input": content}}})


def choices(bought, member):
    return {body["input"]: body[member] for _, body in bought}


SPEECH = "model,text\ntts-1,Hi\n,Ho\ntts-1-hd,Hu\n"
SAY = "--prompt", "{{text}}"
SPEAK = "--template", steps("elevenlabs", "Voice", {"text": "{{Line}}"})


class Billing(Vendor):
    """It notes the path and the body of each purchase."""

    def send(self, status, headers, body):
        super().send(status, headers or ({"Content-Type": "audio/mpeg"} if "speech" in self.path else {}), body)

    def route(self, rig, body):
        if self.command != "POST" or self.path == "/upload":
            return (200, {}) if self.path.endswith(("/voices", "/models")) else super().route(rig, body)
        if self.path.endswith("/library"):
            return 402, {"detail": NO_PLAN}
        if self.path.endswith("/removed"):
            return 404, {"detail": {"status": "voice_not_found", "message": "A voice with that id was not found."}}
        rig.seen.append((self.path, json.loads(body)))
        if "speech" in self.path:
            return 200, b"ID3" + body
        if "/images/" in self.path:
            return 200, {"data": [{"b64_json": base64.b64encode(png(body)).decode()}]}
        return super().route(rig, body)


class Case(TestCase):
    options = ("--real-money",)

    @classmethod
    def setUpClass(cls):
        cls.rig = rig = BatchRig()
        rig.vendor.RequestHandlerClass = Billing
        with open(rig.dir / "loopback.conf", "a") as conf:
            conf.write(f'provider elevenlabs {{ base = "{rig.base}/v1" key_hosts = {{}} }}\n')
        keys = dict.fromkeys(("ELEVENLABS_API_KEY", "OPENAI_API_KEY"), "not-a:key")
        rig.environment |= keys | {"OPENAI_BASE_URL": f"{rig.base}/v1"}

    def run_words(self, *words, status=0):
        """Returns what was bought."""
        self.rig.seen = []
        self.said = self.rig.verb(*words, status=status)
        return sorted(self.rig.seen, key=json.dumps)

    def batch(self, operand, rows, *more, sheet="rows.csv", out="", **options):
        if rows is not None:
            self.rig.write(sheet, rows)
        out = self._testMethodName + out
        return self.run_words("batch", operand, sheet, "--out", out, *self.options, *more, **options)

    def follow_advice(self, *words, **options):
        """Declines the purchase, and pastes the advice twice."""
        self.assertEqual(self.batch(*words, "--dry-run", **options), [])
        return self.paste()

    def paste(self):
        self.assertIn(WARNING, self.rig.stderr)
        advice = shlex.split(re.search(r"(?m)^    \S+payonce (batch .*)", self.rig.stderr)[1])
        advice = [word for word in advice if word not in ("--dry-run", "--settings", "loopback.conf")]
        bought = self.run_words(*advice)
        self.assertNotIn(WARNING, self.rig.stderr)
        self.assertEqual(self.run_words(*advice), [])
        return bought

    def follow_to_second_sheet(self, operand, rows, *more, **options):
        """Buys all rows, of which only the last is wrong, and then does as advised."""
        header, *lines = rows.splitlines(keepends=True)
        self.assertEqual(len(self.batch(operand, rows, *more, "--yes", **options)), len(lines))
        if found := re.search(r"second sheet (\S+)", self.rig.stderr):
            self.rig.write(found[1], header + lines[-1])
        return self.paste()

    def assert_spoken(self, bought, lines=SPOKEN):
        self.assertEqual(bought, [(f"/v1/text-to-speech/{voice}", {"text": text}) for voice, text in lines])


class Private(Case):
    def test_a_dialogue_is_one_command(self):
        self.assert_spoken(self.batch("elevenlabs", DIALOGUE, *SPEAK, "--yes"))
        self.assertEqual(self.batch("elevenlabs", DIALOGUE, *SPEAK, "--yes"), [])

    def test_an_unknown_voice_stops_no_other_row(self):
        rows = DIALOGUE.replace("\n", "\nremoved,Hello.\n", 1)
        self.assert_spoken(self.batch("elevenlabs", rows, *SPEAK, "--yes", status=1))
        self.assertNotIn("--model NAME", self.said)
        self.assert_spoken(self.batch("elevenlabs", rows.replace("removed", "cy"), *SPEAK, "--yes"), [("cy", "Hello.")])

    def test_an_empty_cell_gets_the_commands_model_or_is_not_sent(self):
        rows = "Voice,Line\nann,Ready?\n,Yes.\n"
        self.assert_spoken(self.batch("elevenlabs", rows, *SPEAK, "--yes", status=1), SPOKEN[:1])
        self.assert_spoken(self.batch("elevenlabs", rows, *SPEAK, "--yes", "--model", "bob"), SPOKEN[3:])

    def test_advice_for_a_model_in_the_url(self):
        self.assertEqual(self.follow_advice("fal", MODELS, "--model", "fal-ai/flux/dev"), AT_EACH_MODEL)
        more = "--prompt", "{{prompt}}", "--set", "model={{model}}", "--set", "seed=7"
        bought = self.follow_advice("fal-ai/flux/dev", MODELS, *more, out="2")
        self.assertEqual(bought, [(path, body | {"seed": 7}) for path, body in AT_EACH_MODEL])

    def test_advice_for_a_voice_and_a_speech_model(self):
        rows = "voice,model,text\nann,eleven_v3,Hi\nbob,eleven_v4,Ho\n"
        ann, bob = {"text": "Hi", "model_id": "eleven_v3"}, {"text": "Ho", "model_id": "eleven_v4"}
        bought = self.follow_advice("elevenlabs", rows, "--model", "ann")
        self.assertEqual(bought, [("/v1/text-to-speech/ann", ann), ("/v1/text-to-speech/bob", bob)])

    def test_advice_for_members_of_the_input(self):
        rows = "model,voice,text\ntts-1,ash,Hi\ntts-1-hd,coral,Ho\n"
        bought = self.follow_advice("tts-1", rows, "--prompt", "{{text}}")
        self.assertEqual(sorted((b["model"], b["voice"]) for _, b in bought), [("tts-1", "ash"), ("tts-1-hd", "coral")])

    def test_an_unchanged_command_sends_the_same(self):
        bought = self.batch("fal-ai/flux/dev", MODELS, "--yes")
        self.assertEqual(
            [(path, body["model"]) for path, body in bought], [(bought[0][0], p[1:]) for p, _ in AT_EACH_MODEL]
        )
        self.assertIn(f"line 3: warning: the column model {WARNING} model", self.rig.stderr)
        self.assertEqual(self.batch("fal-ai/flux/dev", MODELS, "--yes"), [])
        self.assertNotIn(WARNING, self.rig.stderr)
        self.batch("fal-ai/flux/dev", MODELS + "c,fal-ai/flux/dev,A barn\n", "--dry-run")
        self.assertIn("whose model is neither empty nor fal-ai/flux/dev\n", self.rig.stderr)

    def test_empty_cells_keep_the_commands_model(self):
        bought = self.follow_advice("tts-1", SPEECH, *SAY)
        self.assertEqual(choices(bought, "model"), {"Hi": "tts-1", "Ho": "tts-1", "Hu": "tts-1-hd"})
        bought = self.follow_advice("fal-ai/flux/dev", MODELS.replace("fal-ai/flux/dev", ""), out="2")
        self.assertEqual(bought, AT_EACH_MODEL)

    def test_a_second_sheet_spares_the_finished_rows(self):
        for operand, rows, more, expected in (
            ("tts-1", SPEECH, SAY, "tts-1-hd"),
            ("fal-ai/flux/dev", MODELS, (), "/fal-ai/flux/schnell"),
            ("elevenlabs", "voice,text\nann,Hi\n,Ho\nbob,Hu\n", ("--model", "ann"), "/bob"),
        ):
            with self.subTest(operand):
                bought = self.follow_to_second_sheet(operand, rows, *more, out=operand[:3])
                self.assertEqual(len(bought), 1)
                self.assertIn(expected, json.dumps(bought))

    def test_finished_rows_that_keep_their_keys_need_no_second_sheet(self):
        rows = "voice,text\nash,Hi\n,Ho\ncoral,Hu\n"
        self.assertEqual(len(self.batch("tts-1", rows, *SAY, "--set", "voice=ash", "--yes")), 3)
        self.assertEqual(choices(self.paste(), "voice"), {"Hu": "coral"})
        # No row was right.
        self.batch("tts-1", "model,text\ntts-1-hd,Hi\n", *SAY, "--yes", out="2")
        self.assertEqual(choices(self.paste(), "model"), {"Hi": "tts-1-hd"})

    def test_columns_that_mean_something_else(self):
        rows = "model,prompt\nPortrait,A fox\n"
        self.assertEqual(self.batch("fal-ai/flux/dev", rows, "--yes")[0][1], {"model": "Portrait", "prompt": "A fox"})
        self.assertNotIn(WARNING, self.rig.stderr)
        for more in ("--prompt", "{{prompt}} {{model}}"), ("--prompt", "{{prompt}}", "--ignore", "model"):
            self.batch("fal-ai/flux/dev", rows, *more, "--dry-run")
            self.assertNotIn(WARNING, self.rig.stderr)


class Service(Case):
    options = ()

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with open(cls.rig.dir / "loopback.conf", "a") as conf:
            conf.write('kind elevenlabs { provider = elevenlabs  model = "ann" }\n')
            conf.write('kind fal { provider = fal  model = "fal-ai/flux/dev" }\n')
        del cls.rig.environment["GROQ_API_KEY"], cls.rig.environment["OPENAI_API_KEY"]
        cls.rig.service = cls.rig.payonce("gateway", "--state", "state", "--real-money")
        cls.addClassCleanup(cls.rig.stop)
        next(line for line in cls.rig.service.stdout if line.startswith("gateway"))
        cls.rig.environment["PAYONCE_CONF"] = f"{cls.rig.dir}/state/payonce.conf"

    def test_advice_for_a_voice(self):
        self.assert_spoken(self.follow_advice("elevenlabs", DIALOGUE, "--prompt", "{{Line}}"))

    def test_a_second_sheet_spares_the_finished_rows(self):
        self.assertEqual(self.follow_to_second_sheet("fal", MODELS), AT_EACH_MODEL[1:])

    def test_a_missing_column_names_the_sheet(self):
        for name, has_notes in ("two.xlsx", True), ("one.xlsx", False):
            with xlsxwriter.Workbook(self.rig.dir / name) as book:
                book.add_worksheet("Notes").write_column(0, 0, ["Remark", "Read this first"])
                if has_notes:
                    page = book.add_worksheet("Lines")
                    for n, line in enumerate(DIALOGUE.splitlines()):
                        page.write_row(n, 0, line.split(","))
            self.assertEqual(self.batch("job", None, *SPEAK, "--yes", sheet=name, status=1), [])
            self.assertEqual("the sheet Notes was read; --sheet chooses among" in self.rig.stderr, has_notes)
        self.assert_spoken(self.batch("job", None, *SPEAK, "--yes", "--sheet", "Lines", sheet="two.xlsx"))

    def test_the_forms_in_which_spreadsheets_save_it(self):
        self.assertEqual(self.follow_advice("fal", MODELS), AT_EACH_MODEL)
        titled = MODELS.replace("name,model,prompt", "Name,Model,Prompt")
        with xlsxwriter.Workbook(self.rig.dir / "rows.xlsx") as book:
            page = book.add_worksheet()
            for n, line in enumerate(titled.splitlines()):
                page.write_row(n, 0, line.split(","))
        title, *cells = (line.split(",") for line in MODELS.splitlines())
        forms = {
            "excel.csv": "\ufeff" + titled.replace(",", ";").replace("\n", ";\r\n") + ";;;\r\n",
            "unicode.txt": titled.replace(",", "\t").replace("\n", "\r\n").encode("utf-16"),
            "rows.xlsx": None,
            "rows.jsonl": "".join(json.dumps(dict(zip(title, row, strict=True))) + "\n" for row in cells),
        }
        for sheet, rows in forms.items():
            with self.subTest(sheet):
                self.assertEqual(self.follow_advice("fal", rows, sheet=sheet, out=sheet), AT_EACH_MODEL)

    def test_a_voice_that_the_plan_lacks_fails_only_its_rows(self):
        rows = DIALOGUE + "".join(f"library,Line {n}\n" for n in range(8))
        self.assert_spoken(self.batch("job", rows, *SPEAK, "--yes", status=1))
        failed = [row for row in self.rig.results(self._testMethodName).values() if "library voices" in row["error"]]
        self.assertEqual(len(failed), 8)
        self.assert_spoken(self.batch("job", DIALOGUE, *SPEAK, "--yes", out="2"))


if __name__ == "__main__":
    unittest.main()

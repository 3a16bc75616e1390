"""Nested values and literal braces in a prompt, a trial's table, and answers.xlsx."""

import csv
import json
import random
import re
import subprocess
import unittest
import xml.etree.ElementTree as ET
import zipfile

from harness import workbooks
from harness.testcase import TestCase
from harness.text_rig import TextRig

ANSWER = 'say:{"note": "- one\\n=two", "n": 2.50, "ok": true}'
TEXT_FORMAT = "49"
FIELDS = "--prompt", "{{text}}", "--fields", "note,n:number,ok:boolean"
# A cell of the source, its value in answers.xlsx, and what a spreadsheet shows.
CELLS = [
    ("02000", "02000", "02000"),
    ("10115", "10115", "10115"),
    ((2134, "00000"), "02134", "02134"),
    ("+49 30 5000", "+49 30 5000", "+49 30 5000"),
    (19.99, 19.99, "19.99"),
    (True, True, "TRUE"),
    ((5551234567, r"\(###\)\ ###\-####"), "(555) 123-4567", "(555) 123-4567"),
    ("=1+1", "=1+1", "=1+1"),
    ((1234.5, '"$"#,##0.00'), 1234.5, "$1,234.50"),
    ((0.15, "0%"), 0.15, "15%"),
    (4006381333931, 4006381333931, "4006381333931"),
    ((46085, "d/m/yyyy"), 46085, "2026-03-04"),
    ("<a> & _x0041_ 北😀", "<a> & _x0041_ 北😀", "<a> & _x0041_ 北😀"),
]
BOOK = workbooks.table(
    ["", "Shop"], [], ["", "value", "text"], *(["", cell, ANSWER] for cell, _, _ in CELLS), strings_to_formulas=False
)


def setUpModule():
    global rig
    rig = TextRig()
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)


def lines(*rows):
    return "".join(json.dumps(row) + "\n" for row in rows)


def sheet_of(out):
    with zipfile.ZipFile(rig.dir / out / "answers.xlsx") as book:
        return {name: ET.fromstring(book.read(name)) for name in book.namelist()}["xl/worksheets/sheet1.xml"]


def values(out):
    def value(cell):
        text = re.sub("_x([0-9A-Fa-f]{4})_", lambda m: chr(int(m[1], 16)), "".join(cell.itertext()))
        return {"n": float, "b": "1".__eq__, "inlineStr": str}[cell.get("t")](text) if text else None

    return [[value(cell) for cell in row] for row in sheet_of(out).findall(".//{*}row")]


def text_formats(out):
    """The number formats of the text cells below the header."""
    with zipfile.ZipFile(rig.dir / out / "answers.xlsx") as book:
        styles = ET.fromstring(book.read("xl/styles.xml")).find("{*}cellXfs")
    return {
        styles[int(cell.get("s", 0))].get("numFmtId")
        for row in sheet_of(out).findall(".//{*}row")[1:]
        for cell in row
        if cell.get("t") == "inlineStr"
    }


class Placeholders(TestCase):
    def test_dots(self):
        row = {"order": {"item": "a mug", "n": 2, "none": None}, "turns": ["one", "two"], "a.b": "own", "a": {"b": 1}}
        rig.batch(
            "chat",
            lines(row),
            "dots",
            "--set",
            "seed={{order.n}}",
            "--prompt",
            "{{order.item}}|{{turns.0}}|{{ turns[1] }}|{{a.b}}|{{order.none}}",
        )
        self.assertEqual((rig.prompts(), rig.bought[0]["seed"]), (["a mug|one|two|own|"], 2))
        rig.batch("chat", 'id\torder\n1\t{"item": "a cup"}\n', "cell", "--prompt", "{{order.item}}")
        self.assertEqual(rig.prompts(), ["a cup"])

    def test_a_missing_value_buys_nothing(self):
        rig.batch(
            "chat",
            lines({"a": {"b": 1}}, {"a": "b"}, {"a": {"b": ""}}, {"a": {"b": "@x.png"}}),
            "missing",
            "--prompt",
            "Hi {{a.b}}",
            status=1,
        )
        self.assertRegex(rig.stderr, "line 2: there is no {{a.b}}.*\n.*line 3: every cell.*\n.*line 4: .*attached")
        self.assertEqual(rig.bought, [])

    def test_the_error_names_the_escape(self):
        for n, (rows, literal) in enumerate(
            [("text\nHi\nHi\n", "{{user}}"), (lines({"text": "Hi"}) * 2, '{{"team": "tech"}}')]
        ):
            rig.batch("chat", rows, f"braces{n}", "--prompt", literal + ": {{text}}", status=1)
            (escape,) = re.findall(r"for literal braces, write (.*)\)", rig.stderr)
            rig.batch("chat", rows, f"braces{n}", "--prompt", escape + ": {{text}}")
            self.assertEqual(rig.prompts(), [f"{literal}: Hi"] * 2)

    def test_random_paths_and_literals(self):
        rng, row, prompt, wanted = random.Random(1), {}, "", ""
        for n in range(300):
            value, path = f"v{n}", ""
            for step in rng.choices([0, 2, "k", "é x"], k=rng.randrange(4)):
                value = {step: value} if isinstance(step, str) else [None] * step + [value]
                path = rng.choice([f".{step}", f"[{step}]"]) + path
            row[f"c.{n}x"] = value
            literal = "{{" + "".join(rng.choices(["{", "}", "c", ".", '"'], k=3)) + "}}"
            prompt, wanted = f"{prompt}{{{{c.{n}x{path}}}}}{{{{{literal}}}}};", f"{wanted}v{n}{literal};"
        rig.batch("chat", lines(row), "random", "--prompt", prompt)
        self.assertEqual(rig.prompts(), [wanted])

    def test_a_trial_shows_each_input(self):
        shown = rig.batch("chat", "id,ticket\n7,say:yes\n8,say:no\n", "trial", "--prompt", "{{ticket}}", "--limit", "1")
        self.assertRegex(shown, r"ROW +STATUS +ticket +answer\n1 +succeeded +say:yes +yes\n")


class Workbook(TestCase):
    def test_cells_keep_their_types(self):
        self.assertIn("typed/answers.xlsx", rig.batch("chat", BOOK, "typed", *FIELDS))
        self.assertEqual(
            [row[-5:] for row in values("typed")],
            [["value", "text", "note", "n", "ok"], *([v, ANSWER, "- one\n=two", 2.5, True] for _, v, _ in CELLS)],
        )
        # In any other format than Text, "=1+1" becomes a formula and "02000" a number once the cell is edited.
        self.assertEqual(text_formats("typed"), {TEXT_FORMAT})
        self.assertEqual(sheet_of("typed").find(".//{*}pane").get("state"), "frozen")
        self.assertGreater(int(sheet_of("typed").findall(".//{*}col")[-4].get("width")), len(ANSWER))

    def test_the_option_and_files_that_are_not_ours(self):
        rows, path = "zip;price;phone\n02000;1,50;4930500000\n10115;-3;\n", rig.dir / "csv/answers.xlsx"
        rig.batch("chat", rows, "csv", "--prompt", "say:{{zip}}")
        self.assertFalse(path.exists())
        for content, more in (b"mine", ["--xlsx"]), (None, []), (b"edited", []):
            if content:
                path.write_bytes(content)
            rig.batch("chat", rows, "csv", "--prompt", "say:{{zip}}", *more)
            self.assertEqual(values("csv")[1:], [["02000", 1.5, "4930500000", "02000"], ["10115", -3, None, "10115"]])
            self.assertEqual(rig.bought, [])
        self.assertEqual([p.read_bytes() for p in sorted(rig.dir.glob("csv/replaced/*"))], [b"mine", b"edited"])

    def test_any_text_survives_and_a_long_one_is_reported(self):
        rng = random.Random(2)
        pieces = [*"<>&\"' \t\r\n\x01\x1b=_é😀\ufffe\uffff", "_x000a", "]]>"]
        texts = {f"c{n}": "".join(rng.choices(pieces, k=6)) for n in range(800)}
        rig.batch(
            "chat",
            lines(texts | {"id": 10**17 + 1, "text": "😀" * 17000}),
            "long",
            "--prompt",
            "say:{{text}}",
            "--xlsx",
        )
        self.assertEqual(values("long")[1], [*texts.values(), str(10**17 + 1), *["😀" * 16383] * 2])
        self.assertIn("only the beginning of a text of line 1 (2 in all)", rig.stderr)
        self.assertEqual(len(rig.typed("long")[0]["answer"]), 17000)


class Calc(TestCase):
    def test_libreoffice_shows_the_values(self):
        rig.batch("chat", BOOK, "calc", *FIELDS)
        subprocess.run(
            ["soffice", "--headless", "--convert-to", "csv:Text - txt - csv (StarCalc):44,34,76", "calc/answers.xlsx"],
            cwd=rig.dir,
            env=rig.environment,
            check=True,
            capture_output=True,
        )
        with open(rig.dir / "answers.csv", encoding="utf-8", newline="") as file:
            self.assertEqual(
                [row[-5:] for row in csv.reader(file)][1:],
                [[shown, ANSWER, "- one\n=two", "2.50", "TRUE"] for _, _, shown in CELLS],
            )


if __name__ == "__main__":
    unittest.main(defaultTest=["Placeholders", "Workbook"])

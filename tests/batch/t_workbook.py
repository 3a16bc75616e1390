"""Workbooks, judged by what the vendor receives."""

import io
import random
import re
import shlex
import unittest

import openpyxl

from harness.testcase import TestCase
from harness.text_rig import TextRig
from harness.workbooks import CELLS, alternate, book, edited, saved, strict, table
from mocks.image_vendor import png

SHEET = "xl/worksheets/sheet1.xml"
TEMPLATE = '{"messages": [{"role": "user", "content": "Advertise {{Title}}: {{Body (HTML)}}"}]}'


def setUpModule():
    global rig
    rig = TextRig()
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)


class Case(TestCase):
    def ask(self, data, *args, prompt="{{text}}", status=0):
        self.out = f"out{len(list(rig.dir.iterdir()))}"
        rig.batch("chat", data, self.out, "--prompt", prompt, *args, status=status)
        return rig.prompts()

    def texts(self):
        return [row["text"] for row in rig.typed(self.out)]


class Cells(Case):
    def test_formats(self):
        wanted = [text for *_, text in CELLS]
        for inline in False, True:
            data = table(["text"], *[[(value, code)] for value, code, _ in CELLS], constant_memory=inline)
            sent = self.ask(data)
            self.assertEqual(self.texts(), wanted)
            self.assertEqual(sent, sorted(wanted))

    def test_saved_cells(self):
        self.ask(saved("cells.xlsx"))
        self.assertEqual(
            self.texts(),
            [
                "2026-03-04",
                "2026-03-04 15:30:00",
                "4111111111111",
                "2026-03-04",
                "09:30 AM",
                "00:03:45",
                "36:15:00",
                "36:15",
                "2026-03-04 08:00:00",
                "19.99",
                "0.07",
                "15%",
                "$1234.10",
                "12.50 USD",
                "02134",
            ],
        )
        self.assertEqual(self.ask(saved("date1904-0.xlsx")), ["2026-03-04"])
        self.assertEqual(self.ask(table(["text"], [(44623, 14)], date_1904=True)), ["2026-03-04"])
        self.assertEqual(self.ask(saved("inline-rich.xlsx")), ["Do not refund this order"])
        long = saved("inline-long.xlsx")
        self.assertEqual(self.ask(long), [openpyxl.load_workbook(io.BytesIO(long)).active["B2"].value.strip()])

    def test_saved_formats(self):
        self.ask(saved("formats.xlsx"))
        self.assertEqual(
            self.texts(),
            ["12.50 USD", "06 12 34 56 78", "060-0001", "50.00 Dr", "No", "1200万円", "12 кг", "7.5%", "$1200"],
        )
        self.assertNotIn("warning", rig.stderr)

    def test_unknown_formats(self):
        codes = ["[DBNum1]0", '0" kg', "0;0;0;@;0", "[>x]0;0", "BOOLEAN", "0.0.0", "0 yyyy", '0"' + "a" * 2000 + '"']
        self.assertEqual(self.ask(table(["n", "text"], *[[1, (2.5, code)] for code in codes])), ["2.5"] * len(codes))
        self.assertIn(
            "cell B2, B3, B4, B5, B6, B7, B8, B9: warning: the number format [DBNum1]0", " ".join(rig.stderr.split())
        )

    def test_strict_and_alternate_twins(self):
        cells = [
            ("18:47:00.00000000000916800", 1127 / 1440, "h:mm:ss AM/PM"),
            ("PT0H11M0.000S", 11 / 1440, "[h]:mm"),
            ("15:59:59.99999979", 2 / 3, "h:mm"),
            ("2026-03-04", 46085, "d/m/yy"),
            ("1900-01-01", 1, "d/m/yy"),
            ("2026-03-04T23:59:59.9999Z", 46086, "d/m/yy h:mm"),
            ("1899-12-31T06:00:00", 0.25, "h:mm"),
            ("-P1DT12H", -1.5, "[h]:mm:ss"),
            ("1900-01-01T12:15:00", 1.5 + 1 / 96, "[h]:mm"),
            ("1850-06-01", -18109, "d/m/yyyy"),
            ("2026-03-04", 46085, '0" d"'),
        ]
        ordinary = table(["text"], *[[(value, code)] for _, value, code in cells])
        self.ask(ordinary)
        wanted = self.texts()
        self.assertEqual(wanted[:3], ["06:47:00 PM", "00:11", "16:00"])
        for twin in strict(*[(text, code) for text, _, code in cells]), alternate(ordinary):
            self.ask(twin)
            self.assertEqual(self.texts(), wanted)

    def test_random_values_agree_with_openpyxl(self):
        rng = random.Random(1)
        data = table(
            ["text", "n", "d"],
            *[
                [
                    "x",
                    rng.uniform(-1, 1) * 10 ** rng.randint(-20, 20),
                    (rng.randrange(86400, 86400 * 80000) / 86400, "yyyy-mm-dd hh:mm:ss"),
                ]
                for _ in range(150)
            ],
        )
        self.ask(data)
        rows = list(openpyxl.load_workbook(io.BytesIO(data)).active.values)[1:]
        for ours, (_, number, moment) in zip(rig.typed(self.out), rows, strict=True):
            self.assertAlmostEqual(float(ours["n"]) / number, 1, 13)
            self.assertEqual(ours["d"], str(moment).removesuffix(" 00:00:00"))

    def test_members_get_bare_numbers(self):
        rig.batch("chat", table(["n"], [(5, '0 "s"')]), "bare", "--template", '{"messages": [], "seed": "{{n}}"}')
        self.assertEqual(rig.bought[0]["seed"], 5)
        for cell, value in [
            ((0.075, "0.0%"), 0.075),
            ((-50, '0" Cr";0" Dr"'), -50),
            ((0, '"Yes";"Yes";"No"'), 0),
            ((600001, "[<=999]000;000-0000"), "060-0001"),
        ]:
            rig.batch("chat", table(["n"], [cell]), "bare", "--template", '{"messages": [], "seed": "{{n}}"}')
            self.assertEqual(rig.bought[0]["seed"], value)

    def test_another_file_format_buys_nothing(self):
        self.ask("text,n\n19.99,1\n02134,2\n")
        rig.batch("chat", table(["text"], [19.99], [(2134, "00000")]), self.out, "--prompt", "{{text}}")
        self.assertEqual(rig.bought, [])


class Sources(Case):
    """Other rules for the prompt stand for a later release that builds other keys from the same rows."""

    def correct_the_reader(self):
        rules = "UPDATE payonce.provider_chat SET rules = replace(rules::text, '%s', '%s')::jsonb"
        rig.sql(rules % ("messages", "messagez"))
        self.addCleanup(rig.sql, rules % ("messagez", "messages"))

    def again(self, data, out, *args, prompt="{{text}}"):
        shown = rig.batch("chat", data, out, "--prompt", prompt, *args)
        return len(rig.bought), re.findall("misread line ([0-9, ]+):", shown)

    def test_corrected_rows_are_listed_and_not_bought(self):
        files = {
            "csv": "text,n\na,1\nb,2\na,3\n",
            "jsonl": '\n{"text":"a"}\n{"text":"b"}\n{"text":"a"}\n',
            "xlsx": table(["text"], ["a"], [(7, "000")], ["a"]),
        }
        for out, data in files.items():
            self.assertEqual(self.again(data, out), (3, []))
        self.correct_the_reader()
        for out, data in files.items():
            self.assertEqual(self.again(data, out), (0, ["2, 3, 4"]))
        edited_rows = "text,n\nnew,0\na,3\nc,2\na,1"
        self.assertEqual(self.again(edited_rows, "csv"), (2, ["3, 5"]))
        self.assertEqual(self.again(edited_rows, "csv", "--redo-misread"), (2, []))
        self.assertEqual(self.again(edited_rows, "csv", "--redo-misread"), (0, []))

    def test_changes_by_the_user_are_bought(self):
        for expected, prompt, header, code, pdf in [
            (2, "{{a}}", "ab", "000", b""),
            (1, "{{a}}", "ab", "0000", b""),
            (2, "{{a}}", "ba", "0000", b""),
            (2, "{{a}}!", "ba", "0000", b""),
            (1, "{{a}}!", "ba", "0000", b"more"),
        ]:
            rig.write("a.pdf", b"%PDF-1.4\n" + pdf)
            rig.write("prompt.txt", prompt)
            data = table([*header, "file"], [(7, code), "x"], ["y", "z", "@a.pdf"])
            self.assertEqual(self.again(data, "changes", prompt="@prompt.txt"), (expected, []))

    def test_twin_above_is_no_misread(self):
        self.assertEqual(self.again("text,n\na,2\n", "twin"), (1, []))
        self.assertEqual(self.again("text,n\na,1\na,2\n", "twin"), (1, []))


class Encodings(Case):
    def test_named(self):
        self.assertEqual(self.ask(saved("polish-cp1250.csv"), "--encoding", "windows-1250"), ["Zamówienie nie dotarło"])
        for name, text in [
            ("cp1254", "Teşekkürler"),
            ("cp1251", "Заказ не пришёл"),
            ("cp932", "表示されない"),
            ("gb18030", "订单未到"),
            ("macintosh", "Grüße"),
            ("cp1255", "שלום"),
            ("utf-32be", "aĀ"),
            ("iso-2022-jp", "注文"),
        ]:
            for codec in name, "utf-8", "utf-8-sig", "utf-16", "utf-32":
                self.assertEqual(self.ask(f"text\n{text}".encode(codec), "--encoding", name), [text])

    def test_other_text_is_refused(self):
        for name, text in [
            ("cp1252", "Grüße, 5 €"),
            ("cp1250", "nie dotarło"),
            ("cp1250", "Előző fűtés"),
            ("cp1257", "Ačiū"),
            ("cp1254", "Teşekkürler"),
            ("cp1251", "посылка"),
        ]:
            self.assertEqual(self.ask(f"text\n{text}\n".encode(name), status=1), [])
            self.assertRegex(rig.stderr, "(?s)line 2: .*payonce batch .* --encoding windows-1252\n")
        self.ask("text\nGrüße\n".encode() + b"\xe9\n", status=1)
        self.assertRegex(rig.stderr, r"(?s)line 3: .*correct\s+that\s+line")
        self.ask(b"\xef\xbb\xbftext\n\xe9\n", "--encoding", "cp1252", status=1)
        self.assertIn("line 2: the text is not valid UTF-8", rig.stderr)
        for byte in b"\x81", b"\0":
            self.ask(b"text\na\n" + byte + b"\nb\n", "--encoding", "cp1250", status=1)
            self.assertIn("line 3: the text is not valid cp1250", rig.stderr)
        for name in "klingon", "cp1250//IGNORE":
            self.ask("text\na\n", "--encoding", name, status=2)

    def test_schema_must_be_utf_8(self):
        rig.write("schema.json", '{"type": "object",\n"properties": {"größe": {"type": "string"}}}'.encode("cp1252"))
        self.assertEqual(self.ask("text\na\n", "--schema", "schema.json", "--encoding", "cp1252", status=1), [])
        self.assertIn("line 2: the text is not valid UTF-8; save it as UTF-8", rig.stderr)

    def test_prompt_and_template(self):
        rig.write("prompt.txt", "Przetłumacz: {{text}}".encode("cp1250"))
        self.ask("text\nżółw\n", prompt="@prompt.txt", status=1)
        self.assertIn("--encoding", rig.stderr)
        self.assertEqual(self.ask("text\nżółw\n", "--encoding", "cp1250", prompt="@prompt.txt"), ["Przetłumacz: żółw"])
        rig.write("template.json", '{"messages": [], "user": "Grüße {{text}}"}'.encode("cp1252"))
        args = "chat", "text\na\n", "template", "--template", "template.json", "--dry-run"
        self.assertIn('"Grüße a"', rig.batch(*args, "--encoding", "cp1252"))
        rig.write("template.json", '{"messages": [], "user": "dotarło {{text}}"}'.encode("cp1250"))
        rig.batch(*args, status=1)
        self.assertIn("dotarło a", rig.batch(*args, "--encoding", "cp1250"))


class Layout(Case):
    def test_hidden(self):
        self.assertEqual(self.ask(saved("hidden-row.xlsx"), status=1), [])
        self.assertIn("line 3: the row is hidden", rig.stderr)
        self.assertEqual(self.ask(saved("hidden-sheet.xlsx")), ["this year's ticket"])
        self.assertIn("Sheet1 is hidden", rig.stderr)
        rig.batch("chat", saved("hidden-sheet.xlsx"), self.out, "--prompt", "{{text}}")
        self.assertEqual(self.ask(saved("hidden-sheet.xlsx"), "--sheet", "sheet1"), ["last year's ticket"])
        self.ask(saved("hidden-sheet.xlsx"), "--sheet", "none", status=1)
        self.assertIn('"Sheet1" (hidden), "Sheet2"', rig.stderr)
        self.ask(saved("hidden-sheet.xlsx"), "--sheet", "Sheet2", prompt="{{other}}", status=1)
        self.assertIn("--sheet chooses among", rig.stderr)

    def test_merged(self):
        self.assertEqual(self.ask(saved("merged.xlsx"), prompt="{{team}} {{text}}"), ["billing one", "billing two"])

        def fill(_, sheet):
            sheet.merge_range("A1:D1", "A title")
            sheet.write_row("A3", ["id", "a"])
            sheet.merge_range("C3:D3", "text")
            sheet.write("A4", "two\nlines")
            sheet.merge_range("B4:C4", "wide")
            for column in "ABC":
                sheet.merge_range(f"{column}5:{column}6", "tall")
            sheet.write("F9", "a note")

        self.assertEqual(self.ask(book(fill), prompt="{{text}} {{a}}"), ["tall tall", "wide wide"])
        self.assertEqual([row["line"] for row in rig.results(self.out).values()], ["4", "5"])

    def test_note_beside(self):
        self.assertEqual(self.ask(saved("note-beside.xlsx")), ["one", "two"])
        self.assertEqual(rig.answers(self.out)[2], ["b", "two", "", "ask Kim", "nothing"])

    def test_formulas(self):
        for data in saved("formula-without-value.xlsx"), table(["team", "text"], ["billing", "=UPPER(A2)"]):
            self.assertEqual(self.ask(data, status=1), [])
            self.assertRegex(rig.stderr, "line 2: .*no stored value")
            self.assertEqual(self.ask(data, prompt="{{team}}"), ["billing"])

        def fill(_, sheet):
            sheet.write("A1", "text")
            sheet.write_formula("A2", "=1-1", None, 0)
            sheet.write_formula("A3", '=UPPER("a")', None, "A")

        self.assertEqual(self.ask(book(fill)), ["0", "A"])

    def test_total_row(self):
        self.ask(saved("total-row.csv"), prompt="{{id}} {{text}}")
        self.assertRegex(rig.stderr, "line 4: warning: .*total row")
        self.ask("word,text\ntotal,is a word\nsum,\n", prompt="{{word}}")
        self.assertNotIn("warning", rig.stderr)

    def test_row_of_units(self):
        for data in (
            saved("units-row.csv"),
            "weight;price\n[кг];m2\n1,5;3\n",
            table(["weight", "price"], ["kg", "each"], [(2, "0"), (35, "$0.00")]),
        ):
            self.ask(data, "--dry-run", prompt="{{weight}} {{price}}")
            self.assertRegex(rig.stderr, "line 2: warning: .*row of units")
        for rows in "a,n/a\nb,2", "a,\nb,2", "1,kg\n2,3", "a,b\nc,2\nd,e", "a,b":
            self.ask(f"text,n\n{rows}\n", "--dry-run")
            self.assertNotIn("warning", rig.stderr)

    def test_json_that_is_not_json_lines(self):
        for data, cause in [
            ('[{"text": "a"}]', "line 1: this is a JSON array"),
            ('[\n {"text": "a"},\n {"text": "b"}\n]', "line 1: this is a JSON array"),
            ('{"text": "NaN"}\n{"text": "a", "n": NaN}', "line 2: NaN"),
            ('{"text": "a", "n": -Infinity}', "line 1: NaN or Infinity"),
        ]:
            self.assertEqual(self.ask(data, status=1), [])
            self.assertIn(cause, rig.stderr)
            self.assertEqual(rig.stderr.count(": line "), 1)

    def test_empty_row_under_a_template(self):
        rig.batch("chat", saved("variants.csv"), "empty", "--template", TEMPLATE, status=1)
        self.assertRegex(rig.stderr, "line 3: every cell .* is empty")
        self.assertEqual(rig.bought, [])


class Unread(Case):
    """Inputs that would not reach the model."""

    def photos(self, put):
        def fill(workbook, sheet):
            sheet.write_row(0, 0, ["text", "photo"])
            for row in 1, 2:
                sheet.write(row, 0, f"mug {row}")
                put(workbook, sheet, row)

        return book(fill)

    def paste(self):
        (command,) = re.findall(r"(?m)^    (\S*payonce .*)", rig.stderr)
        rig.bought.clear()
        for _ in range(2):
            rig.verb(*shlex.split(command)[1:])
        return rig.bought

    def test_pictures(self):
        pasted = self.photos(
            lambda _, sheet, row: sheet.insert_image(row, 1, "a.png", {"image_data": io.BytesIO(png(b""))})
        )
        self.assertEqual(self.ask(pasted, "--attach", "photo", prompt="{{text}} {{photo}}", status=1), [])
        self.assertRegex(
            rig.stderr, r'(?s)cell B2: warning: pictures .*\(2 in all\).*"photo", which is empty in all rows'
        )
        self.assertEqual(len(self.paste()), 2)
        rig.batch("chat", pasted, self.out, "--prompt", "{{text}} {{photo}}", "--attach", "photo")
        self.assertEqual(rig.bought, [])
        self.assertEqual(len(self.ask(edited(pasted, "xl/drawings/drawing1.xml", lambda xml: xml[:99]))), 2)
        self.assertNotIn("warning", rig.stderr)
        self.ask(self.photos(lambda _, sheet, row: sheet.write_formula(row, 1, '=_xlfn.IMAGE("a")', None, "x")))
        self.assertIn("cell B2: warning: pictures", rig.stderr)

    def test_a_chart_is_no_picture(self):
        def put(workbook, sheet, row):
            chart = workbook.add_chart({"type": "bar"})
            chart.add_series({"values": "=Sheet1!A2:A3"})
            sheet.insert_chart(row, 1, chart)

        self.ask(self.photos(put))
        self.assertNotIn("warning", rig.stderr)

    def test_links(self):
        url = "http://127.0.0.1/a.png"
        for put, warnings in (
            (lambda _, sheet, row: sheet.write_url(row, 1, url, string="see"), 1),
            (lambda _, sheet, row: sheet.write_formula(row, 1, f'=HYPERLINK("{url}","see")', None, "see"), 1),
            (lambda _, sheet, row: sheet.write_url(row, 1, url), 0),
        ):
            self.ask(self.photos(put), prompt="{{text}} {{photo}}")
            self.assertEqual(rig.stderr.count('line 2: warning: the links in the column "photo"'), warnings)

    def test_a_folder_in_place_of_its_listing(self):
        self.ask("text\na\n")
        rig.verb("batch", "chat", self.out, "--out", "next", "--prompt", "Shorten {{answer}}", "--yes", status=1)
        self.assertEqual(len(self.paste()), 1)

    def test_empty_columns(self):
        for rows in "text,n,other\na,,\nb,,\n", '{"text":"a","n":"","other":""}\n{"other":"","n":null,"text":"b"}\n':
            self.ask(rows, "--set", "seed={{n}}")
            self.assertEqual(re.findall('"(.*)", which is empty', rig.stderr), ["n"])
        self.ask("text,n\na,\nb,1\n", "--limit", "1", prompt="{{text}} {{n}}")
        self.assertNotIn("empty", rig.stderr)

    def test_a_path_that_is_built_from_cells(self):
        for name in "ab":
            rig.write(f"p-{name}.png", png(name.encode()))
        for options in (
            ("--set", "image_url=p-{{text}}.png"),
            ("--set=a.image_url=@p-{{text}}.png",),
            ("--set", 'parts=[{"url": "p-{{text}}.png"}]'),
        ):
            self.assertEqual(self.ask("text\na\nb\n", *options, status=1), [])
            self.assertEqual(rig.stderr.count("payonce batch:"), 1)
            self.assertEqual([str(request).count("data:image/png") for request in self.paste()], [1, 1])
        rig.batch("chat", "text\na\nb\n", "built", "--template", '{"messages": [], "url": "p-{{text}}.png"}', status=1)
        self.assertEqual([request["url"][:14] for request in self.paste()], ["data:image/png"] * 2)
        self.ask("text\na\nb\n", "--set", "image=p-{{text}}.png", "--dry-run")
        self.assertIn('\'image={"$file":"p-{{text}}.png"}\'', rig.stderr)
        self.ask("text\na\nb\n", "--dry-run", prompt="Describe @p-{{text}}.png")
        self.assertEqual(rig.stderr.count("in the prompt is sent as text"), 1)


class Limits(Case):
    def test_refusals(self):
        good = table(["text"], ["x" * 30000])

        def before_rows(text):
            return edited(good, SHEET, lambda xml: xml.replace(b"<sheetData>", b"<sheetData>" + text))

        for data, why in [
            (good[:200], "incomplete or damaged"),
            (edited(good, SHEET, lambda xml: xml[:-40]), "sheet1.xml"),
            (edited(good, SHEET, lambda xml: xml.replace(b"?>", b'?><!DOCTYPE a [<!ENTITY b "c">]>')), "document type"),
            (before_rows(b" " * (40 << 20)), "expands to 40 MB"),
            (before_rows(b"<!--" + b"a" * (2 << 20) + b"-->"), "more than 1 MB"),
            (before_rows(b"<a>" * 100), "levels deep"),
            (before_rows(b'<row r="2000000"/>'), "last row"),
            (before_rows(b'<row><c r="XFD1"><v>1</v></c></row>'), "column 1024"),
            (before_rows(b"<row>" + b'<c t="s"><v>1</v></c>' * 600 + b"</row>"), "exceeds 15 MB"),
            (before_rows(b'<row><c t="s"><v>9</v></c></row>'), "text that is missing"),
            (table(), "is empty"),
        ]:
            self.assertEqual(self.ask(data, status=1), [])
            self.assertIn(why, " ".join(rig.stderr.split()))


if __name__ == "__main__":
    unittest.main()

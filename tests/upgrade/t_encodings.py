"""Batches whose encoding release 0.13.0 has guessed buy nothing when the user follows the refusal's advice."""

import json
import re
import unittest

from harness import home, two_projects
from harness.account import finish

ROWS = "tag\ntag1 Grüße ~ 5 €\ntag2\n"


class Encodings(two_projects.Projects):
    is_prepared = False

    def setUp(self):
        super().setUp()
        self.h.environment["XDG_STATE_HOME"] = str(self.h.dir / self.id())

    def buy(self, out, data, *more, release="38782c24", **options):
        """Returns the answers that this release has bought."""
        (self.h.dir / f"{out}.txt").write_bytes(data)
        self.batch(out, f"{out}.txt", *more, PATH=home.released_path(release), **options)
        return self.column(out)

    def by_folder(self, out, *more, status=0):
        return finish(self.h.start("payonce", "batch", out, *more), status)

    def follow_twice(self, refusal):
        self.assertRegex(refusal, "line [12]: the text is not valid UTF-8")
        bill = self.bill()
        for _ in range(2):
            shown = self.paste(refusal, "usually:")
            self.assertEqual(self.bill(), bill)
        return shown

    def test_windows_1252(self):
        (self.h.dir / "prompt.txt").write_bytes("Prüfe {{tag}}".encode("cp1252"))
        prompt = {"request": ("--prompt", "@prompt.txt", "--model", "gpt-4o-mini")}
        answers = {
            "full": self.buy("full", ROWS.encode("cp1252")),
            "folder": self.buy("folder", ROWS.encode("cp1252")),
            "garbled": self.buy("garbled", "tag\ntag3 Előző fűtés\n".encode("cp1250")),
            "mixed": self.buy("mixed", ROWS.encode(), **prompt),
        }
        self.follow_twice(self.batch("full", "full.txt", status=1))
        for out in "folder", "garbled", "mixed":
            refusal = self.by_folder(out, "--yes", status=1)
            self.assertIn(f"payonce batch {out} --yes --encoding windows-1252\n", refusal)
            self.follow_twice(refusal)
            self.by_folder(out)
        self.assertEqual(({out: self.column(out) for out in answers}, len(self.bill())), (answers, 7))

    def test_utf_16_without_a_mark(self):
        answers = self.buy("wide", ROWS.encode("utf-16le"))
        advice = re.search(r"--encoding\s+utf-16le", self.by_folder("wide", "--yes", status=1))[0].split()
        self.by_folder("wide", "--yes", "--encoding", "windows-1252", status=1)
        for more in advice, advice, ():
            self.by_folder("wide", "--yes", *more)
        self.assertEqual((self.column("wide"), len(self.bill())), (answers, 2))

    def test_named_encodings_read_the_same(self):
        files = {
            "windows-1250": ROWS.encode(),
            "windows-1252": ROWS.encode("cp1252"),
            "koi8-r": ROWS.encode("utf-16"),
            "iso-2022-jp": "tag\ntag1 注文\n".encode("iso-2022-jp"),
            "shift_jis": b"tag\ntag1 ~ \\\n",
        }
        answers = {name: self.buy(name, data, "--encoding", name) for name, data in files.items()}
        for name in files:
            self.assertNotIn("misread", self.by_folder(name, "--yes"))
        self.assertEqual(({name: self.column(name) for name in files}, len(self.bill())), (answers, 8))

    def test_a_misread_row_keeps_its_source(self):
        row = '{"note": "Grüße", "tag": ' + json.dumps(["tag1", "北京"]) + "}\n"
        answers = self.buy("escaped", row.encode("cp1252"), release="a806b6b2")
        self.assertIn("misread line 1:", self.follow_twice(self.batch("escaped", "escaped.txt", status=1)))
        self.assertEqual(self.column("escaped"), answers)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

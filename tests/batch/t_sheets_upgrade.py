"""Batches that 0.13 began buy no row again, whatever this release would refuse or read differently."""

import unittest

from harness import batch_rig, testcase
from harness.sheet_case import PDF, PROMPT, STEPS, TEMPLATE, SheetCase, filtered, link
from harness.text_rig import TextRig

NAMED = f"name,text\na,x\nb,x\nçà,y\nd,{link(1, 'a')}\n"
WITHIN = "name,text\na,See {} now\n"
SECOND = "--prompt", "{{note}} {{doc}}"
FIELDS = "--fields", "pick"
ANSWERED = 'text\nsay:{"pick": "@scan.pdf"}\n'
FILES = "--files", "."


def worded(signature, *texts):
    return "text\n" + "".join(f"{link(1, signature)} {text}\n" for text in texts)


def begin():
    old = SheetCase()
    for old.out, rows, args in [
        ("test_renamed_rows", NAMED, TEMPLATE),
        ("worded", worded("a", "one", "two"), PROMPT),
        ("worded-steps", worded("a", "one", "two"), STEPS),
        ("test_an_edit_after_a_link", worded("a", "one"), PROMPT),
        ("test_a_link_within_a_prompt", WITHIN.format(link(1, "a")), TEMPLATE),
        ("test_hidden_rows", filtered("abc", [2]), (*PROMPT, "--limit", "2")),
        ("test_paths", "text\n@a.docx\nscan.pdf\nnew\n", (*PROMPT, "--limit", "2")),
        ("test_an_answer", ANSWERED, (*PROMPT, *FIELDS)),
        ("test_a_chain", "text,note,doc\na,- late,\nb,see,@scan.pdf\nc,plain,\nd,- new,\n", PROMPT),
    ]:
        old.start(rows, *args)
    old.chain(*SECOND, "--limit", "3")
    old.out = "test_an_answer"
    old.chain("--prompt", "{{pick}}", *FILES, listing="answers.jsonl")


@testcase.logs_on_failure()
def setUpModule():
    global rig
    batch_rig.BatchRig.is_prepared = False
    SheetCase.rig = rig = TextRig()
    rig.write("scan.pdf", PDF)
    rig.program = testcase.build_release("38782c24") / "payonce"
    rig.serve("state")
    try:
        begin()
    finally:
        rig.stop()
    rig.program = batch_rig.built_payonce()
    rig.serve("state")
    unittest.addModuleCleanup(rig.stop)


class Upgrade(SheetCase):
    def test_renamed_rows(self):
        a, b, c, d = self.tasks().values()
        rows = f"name,text\ne,x\nf,y\na,x\ng,{link(1, 'b')}\n"
        self.assertEqual(self.start(rows, *TEMPLATE, status=1), [])
        self.assertEqual(self.follow(self.advice("--ignore-signatures")), [])
        self.assertEqual(self.tasks(), {"e": b, "f": c, "a": a, "g": d})
        self.assertEqual(self.start(NAMED, *TEMPLATE), [])

    def test_a_link_before_words_is_signed_anew(self):
        for self.out, request in ("worded", PROMPT), ("worded-steps", STEPS):
            for signature, bought in ("b", [link(1, "b") + " three"]), ("c", []):
                rows = worded(signature, "one", "two", "three")
                self.assertEqual(self.start(rows, *request, "--ignore-signatures"), bought)

    def test_an_edit_after_a_link(self):
        self.assertEqual(self.start(worded("a", "two"), *PROMPT), [link(1, "a") + " two"])

    def test_a_link_within_a_prompt(self):
        self.assertEqual(self.start(WITHIN.format(link(1, "a")), *TEMPLATE), [])
        self.assertEqual(self.start(WITHIN.format(link(1, "b")), *TEMPLATE, status=1), [])
        self.assertEqual(self.follow(self.advice("--ignore-signatures")), [])

    def test_hidden_rows(self):
        self.assertEqual(self.start(filtered("abc", [2]), *PROMPT), ["c"])

    def test_paths(self):
        self.assertEqual(self.start("text\n@a.docx\nscan.pdf\nnew\n", *PROMPT), ["new"])

    def test_an_answer(self):
        pick = "--prompt", "{{pick}}", *FILES
        self.assertEqual(self.chain(*pick), ["@scan.pdf"])
        self.assertEqual(self.chain(*pick, listing="answers.jsonl"), [])
        self.assertIn("misread line 1:", self.said)

    def test_a_chain(self):
        for more, bought in ((), ["- new "]), (FILES, []), ((), []):
            self.assertEqual(self.chain(*SECOND, *more), bought)
            self.assertIn("misread line 2, 3:", self.said)
        self.assertEqual(self.chain(*SECOND, "--redo-misread", status=1), [])
        self.assertEqual(self.follow(self.advice("--files")), ["- late ", "see <file>"])
        self.assertEqual(self.chain(*SECOND, *FILES), [])
        self.assertNotIn("misread", self.said)
        rig.write("scan.pdf", PDF + b"edited")
        self.addCleanup(rig.write, "scan.pdf", PDF)
        self.assertEqual(self.chain(*SECOND, *FILES), ["see <file>"])


if __name__ == "__main__":
    unittest.main()

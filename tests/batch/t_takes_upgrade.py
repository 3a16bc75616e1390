"""The results that 0.6 and 0.7 bought and replaced are takes now, and none is bought again."""

import json
import shutil
import unittest

from harness import batch_rig
from harness.takes_rig import Page, TakesRig
from harness.testcase import TestCase, build_release
from mocks.takes_vendor import PICTURES


class OldRig(TakesRig):
    is_prepared = False


class Release06(TestCase):
    commit = "a806b6b2"

    def old_rig(self):
        rig, old = OldRig(), build_release(self.commit)
        shutil.copytree(old.parent / "etc/providers.d", rig.dir / "old/providers.d")
        for program in old.glob("payonce*"):
            if program.is_file():
                shutil.copy(program, rig.dir / "old")
        rig.program = rig.dir / "old/payonce"
        return rig

    def test_takes(self):
        rig = self.old_rig()

        def batch(out, *more):
            return rig.buy(
                PICTURES,
                "rows.csv",
                "--out",
                out,
                "--real-money",
                "--template",
                json.dumps({"prompt": "A {{Product}}"}),
                "--name",
                "SKU",
                *more,
            )

        files = {}
        for out in "kept", "purged":
            rig.write("rows.csv", "SKU,Product\nA,mug\nB,cup\n")
            batch(out)
            self.assertEqual(batch(out, "--redo", "A"), ["A mug"])
            rig.write("rows.csv", "SKU,Product\nA,mug\nB,jug\n")
            self.assertEqual(batch(out), ["A jug"])
            files[out] = rig.files(out)
        rig.verb("purge", "--job", "2", "--batches")
        shutil.rmtree(rig.dir / "kept/replaced")
        shutil.copy(rig.dir / "kept/A.png", rig.dir / "kept/1.png")  # As if --name had been added later.

        rig.program = batch_rig.built_payonce()
        for out in "kept", "purged":
            self.assertEqual(batch(out), [])
            self.assertEqual(rig.files(out), files[out])
            self.assertEqual(Page(rig.dir / out / "index.html").files("A"), {1: "replaced/1-A.png", 2: "A.png"})
            self.assertEqual([batch(out, "--take", take) for take in ("A=2", "A=1")], [[], []])
            self.assertEqual(
                [rig.files(out)[name] for name in ("A.png", "replaced/2-A.png")],
                [files[out][name] for name in ("replaced/1-A.png", "A.png")],
            )
        self.assertEqual(Page(rig.dir / "kept/index.html").files("B"), {1: "replaced/1-B.png", 2: "B.png"})
        self.assertEqual([rig.buy("kept", "--take", "B=1,A=3") for _ in range(2)], [["A mug"], []])


class Release07(Release06):
    commit = "f8e59107"

    def test_stored_command(self):
        """0.7 kept the command of a batch only while a row had not succeeded."""
        rig = self.old_rig()
        rig.write("rows.csv", "SKU,Product\nA,mug\nB,cup\nC,jug\n")
        command = PICTURES, "rows.csv", "--real-money", "--prompt", "A 'red' {{Product}}", "--name", "SKU"
        rig.buy(*command, "--out", "done", "--limit", "1")
        rig.broken.add("A 'red' cup")
        self.assertEqual(len(rig.buy(*command, "--out=open", "--limit", "2", "--json", "--retry", status=1)), 2)
        rig.broken.clear()
        rig.write("open/answers.csv", "the user's own\n")

        rig.program = batch_rig.built_payonce()
        self.assertEqual(rig.buy("done", status=2), [])
        self.assertEqual(rig.buy("open", status=1), [])
        self.assertNotIn('"rows"', rig.stdout)
        self.assertEqual(rig.buy("open", "--retry"), ["A 'red' cup"])
        self.assertEqual([rig.buy("open", "--limit", "none") for _ in range(2)], [["A 'red' jug"], []])
        self.assertEqual(sorted(rig.files("open")), ["A.png", "B.png", "C.png"])
        self.assertEqual((rig.dir / "open/replaced/1-answers.csv").read_text(), "the user's own\n")


if __name__ == "__main__":
    unittest.main()

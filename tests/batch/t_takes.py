"""Takes, the page that shows them, and one batch feeding the next."""

import csv
import io
import json
import os
import re
import shutil
import subprocess
import unittest
import zipfile

import xlsxwriter

from harness import processes
from harness.batch_rig import TEST_DIR
from harness.takes_rig import Page, TakesRig
from harness.testcase import TestCase
from mocks.image_vendor import png
from mocks.takes_vendor import CLIPS, PICTURES

PROMPT = "--prompt", "A {{Product}}"
SHEET = "SKU,Product,Note\nA,mug,\nB,cup,\n"


def workbook(rows):
    file = io.BytesIO()
    with xlsxwriter.Workbook(file) as book:
        sheet = book.add_worksheet()
        for number, row in enumerate(rows):
            sheet.write_row(number, 0, row)
    return file.getvalue()


class Case(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.rig = rig = TakesRig()
        rig.verb("budget", "--limit", "none")
        console = rig.payonce("console", stderr=subprocess.STDOUT)  # It keeps the database running.
        cls.addClassCleanup(console.communicate, timeout=120)
        cls.addClassCleanup(console.terminate)

    def setUp(self):
        self.out = self._testMethodName.removeprefix("test_")
        self.rig.broken = set()
        self.rig.gate.set()
        self.rig.write("rows.csv", SHEET)

    def words(self, *more, model=PICTURES, prompt=PROMPT, name=("--name", "SKU")):
        return model, "rows.csv", "--out", self.out, "--real-money", *name, *prompt, *more

    def buy(self, *more, status=0, **options):
        return self.rig.buy(*self.words(*more, **options), status=status)

    def page(self, name="index.html"):
        return Page(self.rig.dir / self.out / name)

    def listing(self, out):
        with open(self.rig.dir / out / "answers.csv", encoding="utf-8-sig", newline="") as file:
            return list(csv.reader(file))

    def browse(self, path, *choices, script="takes.mjs"):
        if not (shutil.which("chromium") and shutil.which("node")):
            print("SKIP: the page's test needs chromium and node")
            self.skipTest("no browser")
        return json.loads(
            subprocess.run(
                ["node", TEST_DIR / script, shutil.which("chromium"), self.rig.dir / "profile", path, *choices],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                check=True,
                timeout=240,
            ).stdout
        )

    def paste(self, command):
        """Runs a command in a shell, and returns how many purchases it made."""
        rig, before = self.rig, len(self.rig.bought)
        path = f"{os.path.dirname(rig.program)}:{rig.environment['PATH']}"
        with processes.start(
            "sh",
            "-c",
            f"{command} --yes",
            user=processes.ordinary("postgres"),
            cwd=rig.dir,
            env=rig.environment | {"PATH": path},
            stdin=subprocess.DEVNULL,
        ) as shell:
            try:
                self.assertEqual(shell.wait(240), 0)
            finally:
                shell.kill()
        return len(rig.bought) - before


class Takes(Case):
    def test_the_pages_whole_command_is_carried_out_once(self):
        self.buy()
        name = next(iter(self.page().rows))
        index = self.rig.dir / self.out / "index.html"
        for take, purchases in (2, 1), (1, 0), (2, 0):
            seen = self.browse(index, f"{name}={take}")
            self.assertEqual(seen["remembered"], "")
            self.assertEqual(seen["command"], f"payonce batch {self.out} --take {name}={take}")
            self.assertEqual([self.paste(seen["command"]) for _ in range(2)], [purchases, 0])
        self.assertEqual(self.browse(index)["remembered"], "")

    def test_from_pictures_to_clips(self):
        rig, start = self.rig, len(self.rig.bought)
        names = ["SKU-0001", "SKU-0003", "it's $HOME, #5=1"]
        products = ["mug", "<script>alert(1)</script>", "cup"]
        rig.write(
            "products.xlsx",
            workbook(
                [
                    ["SKU", "Product", "Price"],
                    *([name, product, 2.5] for name, product in zip(names, products, strict=True)),
                ]
            ),
        )
        rig.broken = {"A photo of mug"}
        clips = (
            CLIPS,
            "pictures/answers.csv",
            "--out",
            "clips",
            "--real-money",
            "--name",
            "SKU",
            "--prompt",
            "Turn slowly",
            "--set",
            "image_url={{file}}",
        )
        self.assertEqual(
            len(
                rig.buy(
                    PICTURES,
                    "products.xlsx",
                    "--out",
                    "pictures",
                    "--real-money",
                    "--name",
                    "SKU",
                    "--prompt",
                    "A photo of {{Product}}",
                    status=1,
                )
            ),
            3,
        )
        self.assertIn("pictures/index.html", rig.stdout)
        self.assertEqual(
            self.listing("pictures"),
            [
                ["SKU", "Product", "Price", "file"],
                [names[0], "mug", "2.5", ""],
                *([name, product, "2.5", f"{name}.png"] for name, product in zip(names[1:], products[1:], strict=True)),
            ],
        )
        with zipfile.ZipFile(rig.dir / "pictures/answers.xlsx") as book:
            self.assertTrue(any(b"SKU-0003.png" in book.read(part) for part in book.namelist()))
        self.assertIn("the model <b>crashed</b>", Page(rig.dir / "pictures/index.html").rows[names[0]][1]["text"])
        self.assertNotIn(str(rig.dir), (rig.dir / "pictures/index.html").read_text())

        self.assertEqual(len(rig.buy(*clips)), 2)
        self.assertIn("1 row has no file, and is left out: SKU-0001", rig.stderr)
        rig.broken = set()
        self.assertEqual(rig.buy("pictures", "--retry"), ["A photo of mug"])

        seen = self.browse(rig.dir / "pictures/index.html", "SKU-0003=2", f"{names[2]}=2")
        self.assertEqual((seen["names"], seen["price"]), (names, "2 new takes, about $0.05."))
        rig.kill_after_a_purchase("pictures", "--take", "SKU-0003=2")
        self.assertEqual([self.paste(seen["command"]) for _ in range(2)], [1, 0])
        self.assertEqual(len(rig.buy(*clips)), 3)

        # The owner's colleague gets the folder, and prefers one of the first pictures.
        shutil.make_archive(rig.dir / "sent", "zip", rig.dir, "pictures")
        shutil.unpack_archive(rig.dir / "sent.zip", rig.dir / "else where")
        seen = self.browse(rig.dir / "else where/pictures/index.html", "SKU-0003=1")
        self.assertEqual((seen["price"], seen["command"]), ("Free.", "payonce batch pictures --take SKU-0003=1"))
        self.assertEqual([self.paste(seen["command"]) for _ in range(2)], [0, 0])
        self.assertEqual(rig.buy(*clips), [])
        self.assertEqual(rig.buy("pictures", "--take", "SKU-0001=2"), ["A photo of mug"])
        self.assertEqual(rig.buy(*clips), ["Turn slowly"])
        self.assertEqual(
            rig.uploads[json.loads(rig.bought[-1])["image_url"]], (rig.dir / "pictures/SKU-0001.png").read_bytes()
        )

        # Every purchase but the failed one is in a folder exactly once, and the pages have what was billed.
        kept = [*rig.files("pictures").values(), *rig.files("clips").values()]
        self.assertEqual(sorted(kept), [n for n in range(start, len(rig.bought)) if n not in rig.failed])
        self.assertEqual(len(rig.bought) - start, 13)
        shown = sum(
            float(re.search(r"\$([\d.]+)", take["text"])[1])
            for out in ("pictures", "clips")
            for takes in Page(rig.dir / out / "index.html").rows.values()
            for take in takes.values()
        )
        self.assertAlmostEqual(shown, 7 * 0.025 + 6 * 0.35)

    def test_numbers_and_files(self):
        rig = self.rig
        self.assertEqual(self.buy(), ["A cup", "A mug"])
        first = rig.files(self.out)
        self.assertEqual(
            [self.buy("--take", "A=2"), self.buy("--take", "A=2"), self.buy("--redo", "A")], [["A mug"], [], ["A mug"]]
        )
        two, three = len(rig.bought) - 2, len(rig.bought) - 1
        self.assertEqual(
            rig.files(self.out),
            {"A.png": three, "B.png": first["B.png"], "replaced/1-A.png": first["A.png"], "replaced/2-A.png": two},
        )
        for more in ("--take", "A=1"), (), ("--retry",):
            self.assertEqual(self.buy(*more), [])
            self.assertEqual(rig.files(self.out), first | {"replaced/2-A.png": two, "replaced/3-A.png": three})
        self.assertIn("2 of 2 done", rig.stdout)
        self.assertEqual(rig.results(self.out)["A"]["cost"], "0.075")
        self.assertEqual(self.page().files("A"), {1: "A.png", 2: "replaced/2-A.png", 3: "replaced/3-A.png"})
        self.assertEqual(self.page().offers, {"A": 4, "B": 2})
        for words, status, message in (
            (("A=5",), 1, "A has no take 5; its next take is 4"),
            (("C=1",), 1, 'the name "C"'),
            (("A",), 2, "SKU-1=2"),
            (("A=0",), 2, "from 1"),
            (("A=1,A=2",), 1, "leave one take of that row"),
            (("A=4", "--redo", "A"), 1, "remove that row from --redo"),
        ):
            self.assertEqual(self.buy("--take", *words, status=status), [])
            self.assertIn(message, rig.stderr)
        for earlier, later in (1, 2), (4, 1):
            self.assertEqual(self.buy("--take", f"A={earlier},B=1", "--take", f"A={later}"), [])
            self.assertEqual(self.page().files("A")[later], "A.png")
        self.assertEqual(self.buy("--redo", "A"), ["A mug"])
        self.assertEqual(self.page().files("A")[4], "A.png")

    def test_a_new_name_and_a_removed_row(self):
        rig = self.rig
        self.buy(name=())
        self.buy("--take", "1=2", name=())
        before = rig.files(self.out)
        for copy in "best.png", "77.png":
            shutil.copy(rig.dir / self.out / "2.png", rig.dir / self.out / copy)
        rig.write("rows.csv", "SKU,Product\nC,jug\nA,mug\nB,cup\n")
        self.assertEqual(self.buy(name=()), ["A jug"])
        self.assertEqual([list(takes) for takes in self.page().rows.values()], [[1], [1, 2], [1]])
        rig.write("rows.csv", SHEET)
        self.assertEqual(self.buy(), [])
        after = rig.files(self.out)
        self.assertEqual(after.pop(next(name for name in after if name.endswith("-1.png"))), len(rig.bought) - 1)
        self.assertEqual(
            after,
            {
                "A.png": before["1.png"],
                "B.png": before["2.png"],
                "best.png": before["2.png"],
                "77.png": before["2.png"],
                "replaced/1-A.png": before["replaced/1-1.png"],
            },
        )

    def test_a_column_improves_one_row(self):
        rig, noted = self.rig, ("--prompt", "A {{Product}} {{Note}}")
        self.buy()
        first = rig.files(self.out)
        self.assertIn(
            'end the prompt with " {{Note}}"',
            " ".join(
                rig.verb(
                    "batch", *self.words("--take", "A=2", "--dry-run", prompt=("--prompt", "A {{Product}} on linen"))
                ).split()
            ),
        )
        rig.write("rows.csv", SHEET.replace("mug,", "mug,on linen"))
        self.assertEqual(self.buy("--take", "A=2", prompt=noted), ["A mug on linen"])
        self.assertNotIn("end the prompt", rig.stdout)
        self.assertRegex(self.page().rows["A"][1]["text"], "earlier request.*A mug$")
        for more in ("--take", "A=1"), ():
            self.assertEqual(self.buy(*more, prompt=noted), [])
            self.assertEqual(rig.files(self.out)["A.png"], first["A.png"])
        rig.write("rows.csv", SHEET.replace("mug,", "mug,on oak"))
        self.assertEqual(self.buy(prompt=noted), ["A mug on oak"])
        self.assertEqual(self.page().files("A"), {1: "replaced/1-A.png", 2: "replaced/2-A.png", 3: "A.png"})
        # A chosen take is no other row's to take.
        self.assertEqual(self.buy("--take", "A=1", prompt=noted), [])
        rig.write("rows.csv", SHEET.replace("mug,", "mug,on oak") + "C,mug,\n")
        self.assertEqual(self.buy(prompt=noted), ["A mug "])
        self.assertEqual(rig.files(self.out)["A.png"], first["A.png"])
        rig.write("rows.csv", SHEET.replace("mug,", "mug,on slate"))
        self.assertEqual(self.buy("--take", "A=1", prompt=noted, status=1), [])
        self.assertIn("row A has changed since the last start", rig.stderr)
        self.assertEqual([self.paste(rig.stderr.splitlines()[-1]) for _ in range(2)], [1, 0])

    def test_the_preview_names_what_it_buys(self):
        rig = self.rig
        rig.write("rows.csv", "Shop,SKU,Product\n" + "".join(f"x,S{n},mug {n}\n" for n in range(7)))
        self.buy(name=())
        self.assertRegex(rig.stdout, r"(?s)sends +rows 1, 2, 3, 4, 5 and more\n.*hint +--name SKU ")
        rig.write("rows.csv", "Shop,SKU,Product\nx,a,mug 1\nx,A,cup\nx,b,mug 2\n")
        self.buy("--dry-run", name=())
        self.assertRegex(
            rig.stdout, r'(?s)row 2\nfirst +{"prompt":"A cup"}.*renumbers the files of 1 row\n.*--name Product '
        )

    def test_a_folder_is_no_model(self):
        rig = self.rig
        self.buy()
        self.assertEqual(rig.buy(self.out, "--take", "A=2", "B=2", status=2), [])
        self.assertIn("separate rows with commas", rig.stderr)
        rig.write("rows v2.csv", SHEET + "C,jug,\n")
        self.assertEqual(rig.buy(self.out, "rows v2.csv", status=2), [])
        self.assertEqual([self.paste(rig.stderr.splitlines()[-1]) for _ in range(2)], [1, 0])

    def test_a_retouched_picture_keeps_its_clip(self):
        rig, folder = self.rig, self.rig.dir / self.out
        self.buy("--xlsx")
        rig.write(f"{self.out}/A.png", retouched := png(b"retouched"))
        rig.write(f"{self.out}/chosen.csv", "SKU,file\nA,A.png\n")
        rig.write(f"{self.out}/answers.xlsx", "annotated")
        rig.buy(
            CLIPS,
            folder / "chosen.csv",
            "--out",
            "chosen",
            "--real-money",
            "--prompt",
            "Turn",
            "--set",
            "image_url={{file}}",
        )
        self.assertEqual(rig.uploads[json.loads(rig.bought[-1])["image_url"]], retouched)
        self.buy("--take", "B=2")
        self.assertIn(f"answers.xlsx is in {self.out}/replaced/1-answers.xlsx", rig.stdout)
        self.assertEqual(rig.buy("chosen"), [])

    def test_edits_survive_an_interrupted_renumbering(self):
        rig = self.rig
        rig.write("rows.csv", "Product\nmug\ncup\njug\n")
        self.buy(name=())
        jug = rig.files(self.out)["3.png"]
        for name, data in ("1.png", "#1001"), ("2.png", "#1002"), ("replaced", "not a directory"):
            rig.write(f"{self.out}/{name}", data)
        rig.write("rows.csv", "Product\njug\nmug\ncup\n")
        self.buy(name=(), status=1)
        (rig.dir / self.out / "replaced").unlink()
        rig.write("rows.csv", "Product\ncup\njug\nmug\n")
        self.assertEqual(self.buy(name=()), [])
        self.assertEqual(rig.files(self.out), {"1.png": 1002, "2.png": jug, "3.png": 1001})

    @unittest.skipUnless(os.geteuid() == 0, "it needs a second user")
    def test_an_open_listing_is_named(self):
        """Another user's file in a sticky directory cannot be replaced, like one that Excel has open."""
        folder = self.rig.dir / self.out
        self.buy()
        for path in folder, folder / "answers.csv":
            os.chown(path, 0, 0)
        folder.chmod(0o1777)
        self.assertEqual(self.buy("--take", "A=2", status=1), ["A mug"])
        self.assertRegex(self.rig.stderr, rf"(?s){self.out}/answers.csv: .*close\s+it")
        folder.chmod(0o777)
        self.assertEqual(self.buy("--take", "A=2"), [])

    def test_a_column_improves_one_clip(self):
        rig, listing, clips = self.rig, f"{self.out}/answers.csv", f"{self.out}_clips"
        self.buy()
        rig.buy(
            CLIPS,
            listing,
            "--out",
            clips,
            "--real-money",
            "--name",
            "SKU",
            "--prompt",
            "Turn\nslowly",
            "--set",
            "image_url={{file}}",
        )
        self.assertIn('"from":"attachment:A.png"', rig.stdout)
        rig.write(listing, (rig.dir / listing).read_bytes().replace(b"mug,", b"mug,to the left"))
        self.assertEqual(rig.buy(clips, "--prompt", "Turn\nslowly {{Note}}"), ["Turn\nslowly to the left"])
        self.assertIn("--prompt 'Turn\nslowly {{Note}}'", rig.stderr)
        for prompt in "{{Note}}", "Turn {{Note}} slowly":
            self.assertEqual(rig.buy(clips, "--prompt", prompt, status=1), [])
            self.assertIn("every cell that the prompt uses is empty", rig.stderr)
        self.buy()
        self.assertIn("the earlier answers.csv is in", rig.stdout)
        self.assertIn("to the left", (rig.dir / self.out / "replaced/1-answers.csv").read_text())

    def test_equal_rows_keep_their_own_pictures(self):
        rig, noted = self.rig, ("--prompt", "A {{Product}} {{Note}}")
        rig.write("rows.csv", "SKU,Product,Note\nA,mug,\nB,mug,\nC,mug,\n")
        self.buy()
        first = rig.files(self.out)
        rig.write("rows.csv", "SKU,Product,Note\nA,mug,on linen\nC,mug,\nB,mug,\n")
        self.assertEqual([self.buy(prompt=noted) for _ in range(2)], [["A mug on linen"], []])
        self.assertEqual(
            rig.files(self.out), first | {"A.png": len(rig.bought) - 1, "replaced/1-A.png": first["A.png"]}
        )
        rig.write("rows.csv", "SKU,Product,Note\nD,mug,\nC,mug,\nB,mug,\nA,mug,\n")
        self.assertEqual([self.buy(prompt=noted) for _ in range(2)], [["A mug "], []])
        self.assertEqual(
            rig.files(self.out), first | {"D.png": len(rig.bought) - 1, "replaced/2-A.png": len(rig.bought) - 2}
        )

    def test_a_failed_take_needs_retry(self):
        rig = self.rig
        self.buy()
        rig.broken = {"A mug"}
        self.assertEqual([self.buy("--take", "A=2", status=1) for _ in range(2)], [["A mug"], []])
        self.assertEqual(self.buy("--take", "A=1", "--retry"), [])
        rig.broken = set()
        self.assertEqual([self.buy("--take", "A=2", "--retry") for _ in range(2)], [["A mug"], []])
        self.assertEqual(self.page().files("A"), {1: "replaced/1-A.png", 2: "A.png"})

    def test_a_parked_take_needs_retry_parked(self):
        rig, noted = self.rig, ("--prompt", "A {{Product}} {{Note}}")
        self.buy()
        rig.write("rows.csv", SHEET.replace("mug,", "mug,lost"))
        self.assertEqual([self.buy("--take", "A=2", prompt=noted, status=1) for _ in range(2)], [["A mug lost"], []])
        self.assertNotIn("A", self.page().offers)
        self.assertEqual(self.buy("--take", "A=3", prompt=noted, status=1), [])
        self.assertIn("--take A=2 --retry-parked", rig.stderr)
        self.assertEqual(self.buy("--take", "A=1", "--retry-parked", prompt=noted), [])
        self.assertEqual(self.buy("--take", "A=2", "--retry-parked", prompt=noted, status=1), ["A mug lost"])

    def test_going_back_cancels_an_unsent_take(self):
        self.buy()
        self.assertEqual(self.buy("--take", "A=2", "--max-spend", "0.06", status=1), [])
        self.assertEqual([self.buy("--take", "A=1", "--max-spend", "none"), self.buy("--retry")], [[], []])
        self.assertEqual(self.page().files("A"), {1: "A.png"})
        self.assertEqual([self.buy("--take", "A=2") for _ in range(2)], [["A mug"], []])

    def test_a_take_in_flight_is_kept_after_going_back(self):
        rig = self.rig
        self.buy()
        first = rig.files(self.out)
        rig.kill_after_a_purchase(*self.words("--take", "A=2"))
        rig.gate.clear()
        self.assertEqual(self.buy("--take", "A=1"), [])
        self.assertEqual(rig.files(self.out), first)
        rig.gate.set()
        self.assertEqual(self.buy("--take", "A=2"), [])
        self.assertEqual(rig.files(self.out)["A.png"], len(rig.bought) - 1)

    def test_text(self):
        options = {"model": "gemini-3.8-flash", "prompt": ("--prompt", "{{Product}}")}
        self.rig.broken = {"mug", "cup"}
        self.buy(**options)
        self.assertEqual([self.buy("--take", take, **options) for take in ("A=2", "A=2", "A=1")], [["mug"], [], []])
        self.assertEqual(self.listing(self.out)[0], ["SKU", "Product", "Note", "answer"])
        self.assertFalse((self.rig.dir / self.out / "index.html").exists())

    def test_steps(self):
        steps = {
            "still": {"kind": "fal", "model": PICTURES, "input": {"prompt": "A {{Product}}"}},
            "clip": {
                "kind": "fal",
                "model": CLIPS,
                "input": {"prompt": "Turn", "image_url": {"from": "still", "as": "url"}},
            },
        }
        options = {"model": "fal", "prompt": ("--template", json.dumps({"steps": steps}))}
        self.buy(**options)
        first = self.rig.files(self.out)
        self.assertEqual(
            [self.buy("--take", take, **options) for take in ("A=2", "A=2", "A=1")], [["A mug", "Turn"], [], []]
        )
        self.assertEqual(self.rig.files(self.out), first | {"replaced/2-A.png": len(self.rig.bought) - 1})
        steps["clip"]["input"]["prompt"] = "Turn {{SKU}}"
        self.rig.write("rows.csv", SHEET.replace("cup", "mug"))
        self.assertEqual(
            self.buy(model="fal", prompt=("--template", json.dumps({"steps": steps})), name=(), status=1), []
        )
        self.assertIn("lines 2 and 3 have an equal step", self.rig.stderr)
        self.assertNotIn("the database says", self.rig.stderr)

    def test_takes_outlive_a_purge(self):
        rig = self.rig
        self.buy()
        first = rig.files(self.out)
        self.buy("--take", "A=2")
        rig.verb("purge", "--job", self.out, "--batches")
        self.assertEqual(self.buy("--take", "A=1"), [])
        self.assertEqual(rig.files(self.out), first | {"replaced/2-A.png": len(rig.bought) - 1})
        self.assertEqual(self.page().files("A"), {1: "A.png", 2: "replaced/2-A.png"})

    def test_words_instead_of_a_picture(self):
        rig, options = self.rig, {"model": "gemini-nano-banana-2.1"}
        rig.broken = {"A mug"}
        self.assertEqual([self.buy(status=1, **options) for _ in range(2)], [["A cup", "A mug"], []])
        self.assertEqual(
            [rig.results(self.out)["A"][column] for column in ("status", "error")],
            ["empty", "the response has no picture: Which <b>colour</b>?"],
        )
        self.assertIn("Which <b>colour</b>?", self.page().rows["A"][1]["text"])
        self.assertEqual(
            [row[-2:] for row in self.listing(self.out)],
            [["answer", "file"], ["Which <b>colour</b>?", ""], ["Here it is.", "B.png"]],
        )
        rig.broken = set()
        self.assertEqual([self.buy("--retry", **options) for _ in range(2)], [["A mug"], []])
        self.assertEqual(self.page().files("A"), {1: "A.png"})
        rig.broken = {"A mug"}
        self.assertEqual(self.buy("--take", "A=2", status=1, **options), ["A mug"])
        rig.broken = set()
        self.assertEqual([self.buy("--take", "A=2", "--retry", **options) for _ in range(2)], [["A mug"], []])
        self.assertEqual(self.page().files("A"), {1: "replaced/1-A.png", 2: "A.png"})
        rig.broken, self.out = {"A mug"}, "words"
        self.buy("--set", 'generationConfig.responseModalities=["TEXT"]', **options)


if __name__ == "__main__":
    unittest.main()

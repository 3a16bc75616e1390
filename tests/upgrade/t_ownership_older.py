"""The commands of instance/t_ownership.py buy nothing again on states that released programs wrote."""

import json
import shutil
import unittest

from harness import home, processes, two_projects
from harness.account import finish
from harness.home import KEY, ask
from mocks.tls_vendor import PNG


class Release06(two_projects.Projects):
    release, is_prepared = "a806b6b2", False

    def setUp(self):
        """A release cannot open a state that a later one has migrated, so each case has its own."""
        super().setUp()
        self.old = home.released_path(self.release)
        self.h.environment["XDG_STATE_HOME"] = str(self.h.dir / self.id())

    def begin(self, out, tags, *more, **variables):
        """Under load, these releases may begin with any row, so all must be "held"."""
        self.vendor.gate.clear()
        process = self.start(out, tags, "--concurrency", "1", *more, **variables)
        processes.wait(lambda: self.vendor.reached, "a row")
        return process

    def count_pending(self):
        (data,) = (self.h.dir / self.id()).glob("payonce/*/pg")
        return self.h.verb("list", "--state", data.parent, PATH=self.old).count("pending")

    def test_stopped_rows_in_a_named_state(self):
        tags, state = ["tag1 held", "tag2 held", "tag3 held"], ("--state", "named")
        self.kill(self.begin("first", tags, *state, PATH=self.old))
        self.batch("second", ["tag4"], *state, **self.elsewhere)
        self.h.run("third", *ask("tag5"), more=state, **self.elsewhere)
        self.assertIn("batch first has 2 unfinished rows", self.h.verb("status", *state))
        self.batch("first", tags, *state)
        self.assertEqual((self.bill(), self.bill(self.other)), (["tag1", "tag2", "tag3"], ["tag4", "tag5"]))
        self.assertIn("--new-address", self.batch("first", tags, *state, status=1, **self.elsewhere))

    def test_a_requeued_call(self):
        h = self.h
        self.vendor.errors["tag1"].append((500, "server_error"))
        h.run("own", *ask("tag1"), PATH=self.old)
        h.verb("resolve", "1", "requeue", "--force", "--actor", "ann", "--note", "again", PATH=self.old)
        h.run("foreign", *ask("tag2"), **self.elsewhere)
        self.assertEqual(self.bill(self.other), ["tag2"])
        self.assertIn("tag1 gen", h.run("own", *ask("tag1")))
        self.assertEqual(self.bill(), ["tag1", "tag1"])

    def test_a_lost_row_is_looked_up_without_the_project(self):
        tags, project = ["tag1 held", "tag2 held"], {"OPENAI_PROJECT_ID": "proj_1"}
        self.begin("project", tags, PATH=self.old, **project)
        (lost,) = self.vendor.reached
        (queued,) = {"tag1", "tag2"} - {lost}
        self.cut_power()
        self.h.run("other", "true", **self.elsewhere)
        self.assertEqual(self.h.files_with(KEY), [])
        self.h.verb("rebuy", "yes")
        self.batch("project", tags, **project)
        self.assertEqual(self.bill(), ["tag1", "tag2"])
        self.assertEqual(
            [self.seen("OpenAI-Project", tag) for tag in (lost, queued)],
            [{("POST", None), ("GET", None)}, {("POST", "proj_1")}],
        )

    def test_attachments(self):
        for name, content in {"mug": b"1", "copy": b"1", "left": b"2", "right": b"3"}.items():
            (self.h.dir / f"{name}.png").write_bytes(PNG + content)
        # That release drops one of the rows with equal files, if they are in different chunks.
        self.h.write(
            "photos.csv",
            "tag,a,b\ntag1,@mug.png,\ntag1,@mug.png,\ntag2 "
            + "long " * 60000
            + ",,\ntag3,@left.png,@right.png\ntag1,@copy.png,\n",
        )
        self.batch("photos", "photos.csv", PATH=self.old, status=None)
        self.assertEqual(len(self.bill()), 4)
        for _ in range(2):
            self.assertNotIn("misread line", self.batch("photos", "photos.csv"))
            self.assertEqual((len(set(self.column("photos"))), len(self.bill())), (5, 5))

    def test_escaped_lists_are_misread(self):
        def sheet(note):
            self.h.write(
                "nested.jsonl",
                "".join(
                    json.dumps({"tag": tag, "note": note}) + "\n"
                    for tag in (["tag1", "北京"], "tag2 Köln", ["tag3"], ["tag1", "北京"])
                ),
            )

        sheet("unused")
        self.batch("nested", "nested.jsonl", PATH=self.old)
        answers = self.column("nested")
        # Only an unchanged row of 0.6 is recognized by its source.
        for note, status in ("unused", int(self.release != "a806b6b2")), ("edited", 1):
            sheet(note)
            shutil.rmtree(self.h.dir / "nested")
            shown = self.batch("nested", "nested.jsonl", status=status)
            self.assertIn("misread line 1, 4:", shown)
            self.assertEqual((self.column("nested"), len(self.bill())), (answers, 4))
        for _ in range(2):
            self.assertNotIn("misread line", self.paste(shown, "no result:"))
        self.assertEqual(self.bill(), ["tag1"] * 4 + ["tag2", "tag3"])

    def test_a_misread_row_in_flight_is_collected_and_queued_rows_wait(self):
        tags = ["tag1 held", "北京"], ["tag2", "北京"], "tag3"
        lines = [json.dumps({"tag": tag, "note": self.id()}) + "\n" for tag in tags]
        arguments = "open", "open.jsonl", "--concurrency", "1", "--set", "background=true"
        self.vendor.gate.clear()
        # The release may begin with any row, so the first is sent before the others are ordered.
        for queued in 0, 2:
            self.h.write("open.jsonl", "".join(lines[: 1 + queued]))
            self.start(*arguments, provider="openai", PATH=self.old)
            processes.wait(lambda: "tag1" in self.vendor.reached, "a poll")
            processes.wait(lambda queued=queued: self.count_pending() == queued, "the order")
            self.h.cut_power()
            self.vendor.reached.clear()
        for _ in range(2):
            process = self.start(*arguments, provider="openai")
            processes.wait(lambda: "tag1" in self.vendor.reached, "a poll after the upgrade")
            self.vendor.gate.set()
            shown = finish(process, 1)
            self.assertEqual((self.bill(), self.column("open")), (["tag1"], [*self.vendor.charges["tag1"], "", ""]))
        for _ in range(2):
            self.paste(shown, "no result:")
            self.assertEqual(self.bill(), ["tag1", "tag1", "tag2", "tag3"])


class Release05(Release06):
    release = "bb18dbcb"


if __name__ == "__main__":
    unittest.main(warnings="ignore")

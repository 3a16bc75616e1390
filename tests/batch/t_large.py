"""Large attachments arrive whole in every form, and a file with too many rows is refused unchecked."""

import base64
import json
import random
import unittest

from harness import processes
from harness.batch_rig import BatchRig
from harness.testcase import TestCase

FILES = {
    name: random.Random(size).randbytes(size)
    for name, size in {"a.bin": (2 << 20) + 1, "b.bin": (1 << 20) + 1, "c.bin": 49, "d.bin": 48}.items()
}


def encoded(name):
    return base64.b64encode(FILES[name]).decode()


class Large(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.rig = rig = BatchRig('kind image { provider = fal model = "a/b" }')
        rig.serve("state")
        cls.addClassCleanup(rig.stop)
        for name, data in FILES.items():
            rig.write(name, data)

    def buy(self, members):
        self.rig.verb("enqueue", "image", "--wait", stdin=json.dumps(members))
        return json.loads(self.rig.bought[-1])

    def test_every_form(self):
        rig = self.rig
        sent = self.buy(
            {name: {"$file": name, "as": "base64"} for name in FILES}
            | {"url": {"$file": "b.bin", "as": "upload"}, "file": {"$file": "a.bin", "as": "file"}, "last": "é"}
        )
        self.assertTrue(rig.uploads[sent.pop("url")] == FILES["b.bin"])
        self.assertTrue(
            sent
            == {name: encoded(name) for name in FILES}
            | {"file": "data:application/octet-stream;base64," + encoded("a.bin"), "last": "é"}
        )
        processes.wait(lambda: not list(rig.dir.glob("state/**/bodies/*")), "the spool file's removal")

    def test_a_file_that_an_application_has_stored_whole(self):
        name = self.rig.sql("SELECT payonce.attach(repeat('abcde', 500000)::bytea, 'text/plain')")
        self.assertTrue(
            self.buy({"data": {"from": name, "as": "base64"}}) == {"data": base64.b64encode(b"abcde" * 500000).decode()}
        )

    def test_wrong_parts_are_refused(self):
        rig, digest = self.rig, "0" * 64
        part = f"SELECT payonce.attach_part('{digest}', 'text/plain', NULL, 2000000, %d, repeat('a', %d)::bytea)"
        rig.sql(part % (0, 1000000))
        for at, size in (999999, 10), (1000001, 10), (1000000, 1000001):
            self.assertIn("not the next part", rig.sql(part % (at, size), status=1))
        rig.sql(part % (1000000, 1000000))
        bought = len(rig.bought)
        rig.verb(
            "enqueue",
            "image",
            "--wait",
            status=1,
            stdin=json.dumps({"data": {"from": f"attachment:{digest}", "as": "base64"}}),
        )
        self.assertIn("has changed", rig.sql("SELECT detail FROM payonce.generation_task WHERE status = 'FAILED'"))
        self.assertEqual(len(rig.bought), bought)

    def test_too_many_rows(self):
        """Each row is bad, so its error would show that it was checked."""
        rig = self.rig
        for text, is_refused in (
            ("prompt\r" + "#N/A\r" * 1000001, True),
            ("{\n" * 1000001, True),
            ("prompt\n#N/A\n" + "\n" * 1000001, False),
        ):
            rig.write("rows", text)
            rig.verb("batch", "image", "rows", "--out", "out", "--yes", status=1)
            self.assertEqual(
                ("at most 1000000 rows" in rig.stderr, "line 2" in rig.stderr), (is_refused, not is_refused)
            )


if __name__ == "__main__":
    unittest.main()

"""The steps of UPGRADES.md for a new major version of PostgreSQL."""

import os
import pathlib
import re
import subprocess
import unittest

from harness import home, postgres, testcase
from harness.account import SOURCES, counts, finish
from harness.home import ask


def version(programs):
    return int(re.search(r"\d+", subprocess.check_output([programs / "postgres", "-V"], text=True))[0])


class Upgrade(testcase.TestCase):
    @unittest.skipUnless(os.environ.get("PAYONCE_OTHER_POSTGRES"), "there is no second PostgreSQL")
    def test_nothing_is_bought_again(self):
        old, new = sorted(
            [postgres.find_programs(), pathlib.Path(os.environ["PAYONCE_OTHER_POSTGRES"], "bin")], key=version
        )
        section = (SOURCES / "doc/reference/UPGRADES.md").read_text().partition("## Upgrade PostgreSQL")[2]
        steps = re.sub(r"(?m)^new=\S+", f"new={new}", "\n".join(re.findall(r"(?m)^    (.*)", section)))
        with home.Home(is_prepared=False) as h:
            h.run("night", *ask("tag1"), PAYONCE_PG_BIN=old)
            h.await_stop()
            for _ in range(2):
                out = finish(h.start("sh", "-c", steps), None)
                self.assertEqual(int((h.state / "pg/PG_VERSION").read_text()), version(new), out)
            self.assertEqual(counts(h.run("night", *ask("tag1", "tag2"))), (1, 1))
            self.assertEqual(sum(map(len, h.vendor.charges.values())), 2)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

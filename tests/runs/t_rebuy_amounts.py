"""The default amounts up to which lost calls are bought again: less than $0.25 each, and $2 in all."""

import itertools
import json
import shutil
import unittest

from harness import run_rig
from harness.account import finish
from harness.testcase import TestCase

tags = (f"tag{n}" for n in itertools.count(1))


class Defaults(TestCase):
    def bought_again(self, price, count, *options):
        """How many of so many lost calls the program's retry gets.  The model has no other price."""
        lost = list(itertools.islice(tags, count))
        for tag in lost:
            site.vendor.errors[tag].append((500, "server_error"))
        calls = [
            json.dumps(
                {"path": "/openai/v1/chat/completions", "body": {"model": "unlisted", "messages": [f"{tag} retries=1"]}}
            )
            for tag in lost
        ]
        out = finish(
            site.payonce(
                "run",
                self.id(),
                "--real-money",
                "--state",
                self.id(),
                "--estimate",
                price,
                *options,
                "--",
                "/usr/bin/python3",
                "caller.py",
                *calls,
                keys=["OPENAI_API_KEY"],
            )
        )
        again = sum(len(site.vendor.charges[tag]) - 1 for tag in lost)
        self.assertEqual(out.count("200 gen"), again, out)
        return again

    def check_decision(self, *options):
        self.assertEqual(self.bought_again("0.25", 1, *options), 0)
        self.assertEqual(self.bought_again("0.249", 8, *options), 8)
        self.assertEqual(self.bought_again("0.009", 1, *options), 0)

    def test_rebuy_yes(self):
        self.addCleanup((site.top / "payonce/rebuy").unlink)
        finish(site.payonce("rebuy", "yes"))
        self.check_decision()

    def test_a_standing_decision(self):
        (site.top / "decided.conf").write_text("unknown { by = ann }\n")
        self.check_decision("--settings", "decided.conf")

    def test_the_total_of_a_run(self):
        self.assertEqual(self.bought_again("0.999", 2, "--rebuy-expected", "1"), 2)
        self.assertEqual(self.bought_again("0.003", 1, "--rebuy-expected", "1"), 0)


if __name__ == "__main__":
    with run_rig.RunRig() as site:
        shutil.copy(run_rig.TEST_DIR / "caller.py", site.top)
        unittest.main(warnings="ignore")

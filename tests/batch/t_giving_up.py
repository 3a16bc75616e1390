"""A private batch that cannot succeed says so and ends, judged by what the vendor receives."""

import collections
import json
import re
import subprocess
import unittest

from harness.batch_rig import BatchRig
from harness.testcase import TestCase
from mocks.image_vendor import Vendor

NO_QUOTA = 429, "Quota exceeded for metric: free_tier_requests, limit: 0, model: m. Please retry in 0.#s."
CAP = 429, "Your project has exceeded its monthly spending cap."
UNVERIFIED = 403, "Your organization must be verified to use the model."


class Picky(Vendor):
    """rig.refuse(row, count) may give the status and message for the row's nth request.  "#" is the row."""

    def route(self, rig, body):
        if self.command != "POST" or not (found := re.search(rb"row (\d+)", body)):
            return super().route(rig, body)
        row = int(found[1])
        rig.seen[row] += 1
        if refusal := rig.refuse(row, rig.seen[row]):
            return refusal[0], {"error": {"message": refusal[1].replace("#", str(row))}}
        return super().route(rig, body)


class Futile(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.rig = rig = BatchRig()
        rig.vendor.RequestHandlerClass = Picky
        rig.verb("budget", "--limit", "none")
        console = rig.payonce("console", stderr=subprocess.STDOUT)  # It keeps the database running.
        cls.addClassCleanup(console.communicate, timeout=120)
        cls.addClassCleanup(console.terminate)

    def setUp(self):
        self.before = len(self.rig.bought)

    def batch(self, rows, refuse, *more, status=1, provider="groq", prompt="row {{n}}"):
        """Returns the output on one line.  rig.seen has the requests of this start."""
        rig = self.rig
        rig.seen, rig.refuse = collections.Counter(), refuse
        rig.write("rows.csv", "n\n" + "".join(f"{n}\n" for n in range(rows)))
        return " ".join(
            rig.verb(
                "batch",
                provider,
                "rows.csv",
                "--model",
                "a/b",
                "--prompt",
                prompt,
                "--out",
                self._testMethodName,
                "--real-money",
                "--yes",
                *more,
                status=status,
            ).split()
        )

    def assert_bought_once(self, rows):
        self.assertEqual(
            sorted(int(re.search(rb"row (\d+)", body)[1]) for body in self.rig.bought[self.before :]), list(rows)
        )

    def test_each_start_tries_eight_other_rows(self):
        for start, refusal in enumerate([UNVERIFIED, NO_QUOTA]):
            out = self.batch(20, lambda *_, refusal=refusal: refusal)
            self.assertIn(refusal[1][:40], out)
            self.assertIn("The batch has stopped", out)
            self.assertNotIn("--retry", out)
            self.assertEqual(set(self.rig.seen), set(range(8 * start, 8 * start + 8)))
        for _ in range(2):
            self.batch(20, lambda *_: None, status=0)
        self.assert_bought_once(range(20))

    def test_bad_first_rows_do_not_block_the_others(self):
        def refuse(row, _):
            return (400, "The prompt 'row #' is too short") if row < 8 else None

        result = json.loads(self.batch(11, refuse, "--concurrency", "3", "--json"))
        self.assertIn("is too short", result["stopped_by"])
        self.assertEqual(self.rig.seen, dict.fromkeys(range(8), 1))
        self.assertIn("8 failed, 3 of 11 done", self.batch(11, refuse))
        self.assert_bought_once(range(8, 11))

    def test_billed_failures_are_not_sent_again(self):
        order = {"provider": "fal", "prompt": "flaky row {{n}}"}
        out = self.batch(10, lambda *_: None, **order)
        self.assertRegex(out, "The batch has stopped.*8 rows failed.*crashed.*2 rows are not finished")
        self.assert_bought_once(range(8))
        self.batch(10, lambda *_: None, **order)
        self.assert_bought_once(range(10))

    def test_a_small_batch_without_quota_or_under_a_cap(self):
        for rows, refusal in (2, NO_QUOTA), (5, NO_QUOTA), (5, CAP), (5, UNVERIFIED):
            self.assertIn(refusal[1][:40], self.batch(rows, lambda *_, refusal=refusal: refusal))
        self.batch(5, lambda *_: None, status=0)
        self.assert_bought_once(range(5))

    def test_the_quota_ends_after_a_success(self):
        self.assertIn("limit: 0", self.batch(6, lambda row, _: NO_QUOTA if row else None, "--concurrency", "1"))
        self.assert_bought_once([0])

    def test_a_passing_rate_limit_or_different_errors_stop_nothing(self):
        def refuse(row, count):
            if row < 8 and count == 1:
                return 429, "Rate limit reached, limit: 10, used: 10"
            return (400, "Too long" if row else "Too short") if row < 8 else None

        out = self.batch(12, refuse)
        self.assertIn("8 failed, 4 of 12 done", out)
        self.assertNotIn("has stopped", out)


if __name__ == "__main__":
    unittest.main()

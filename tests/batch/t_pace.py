"""A private batch opens more than eight requests only where it may, and a kill then buys nothing twice."""

import unittest

from harness import home, processes
from harness.account import finish
from harness.testcase import TestCase
from mocks.rate_limited_vendor import TOKENS_IN, TOKENS_OUT, RateLimitedVendor


class Pace(TestCase):
    def start(self, vendor, model, rows, *more):
        user.write("rows.csv", "text\n" + "".join(f"tag{n}\n" for n in range(rows)))
        return user.start(
            "payonce",
            "batch",
            "openai_chat",
            "rows.csv",
            "--model",
            model,
            "--real-money",
            "--yes",
            "--out",
            f"out{vendor.server_port}",
            "--prompt",
            "{{text}}",
            *more,
            OPENAI_BASE_URL=f"{vendor.url}/v1",
        )

    def test_a_kill_at_full_pace(self):
        vendor = RateLimitedVendor(seconds=1.5)
        vendor.hold_at = 33
        words = "gpt-4o-mini", 1000, "--max-tokens", str(2 * TOKENS_OUT), "--max-spend", "0.03"
        first = self.start(vendor, *words)
        processes.wait(lambda: vendor.most_open >= 33, "33 open requests")
        first.kill()
        first.communicate()
        vendor.seconds = 0
        vendor.gate.set()
        self.assertIn("--max-spend", finish(self.start(vendor, *words), 1))
        self.assertEqual(set(vendor.charges.values()), {1})
        self.assertTrue(0.029 < len(vendor.charges) * (TOKENS_IN * 0.15 + TOKENS_OUT * 0.6) / 1e6 <= 0.03)

    def test_less_than_a_dollar_is_in_flight(self):
        """A row costs $0.08625, so eleven cost $0.95."""
        vendor = RateLimitedVendor(seconds=0.5, tokens_out=500)
        finish(self.start(vendor, "gpt-4.5-preview", 70, "--max-tokens", "500"))
        self.assertIn(vendor.most_open, range(9, 12))

    def test_two_requests_at_once(self):
        vendor = RateLimitedVendor(seconds=0.3)
        vendor.at_once = 2
        finish(self.start(vendor, "gpt-4o-mini", 12))
        self.assertEqual(list(vendor.charges.values()), [1] * 12)

    def test_it_stays_at_eight(self):
        billed = user.write("billed.conf", "provider openai_chat { submit { maybe_billed = {429} } }")
        for model, *more in (
            ["unpriced"],
            ["gpt-4o-mini", "--concurrency", "8"],
            ["gpt-4o-mini", "--settings", billed],
        ):
            vendor = RateLimitedVendor(seconds=0.3)
            finish(self.start(vendor, model, 48, *more))
            self.assertLessEqual(vendor.most_open, 8)


if __name__ == "__main__":
    with home.Home() as user:
        unittest.main(warnings="ignore")

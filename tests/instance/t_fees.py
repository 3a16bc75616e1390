"""A limit at a vendor that charges for its tools, and a run's --estimate at one that states no bill."""

import re
import unittest

from harness import bill, home, processes
from harness.account import finish
from harness.testcase import TestCase
from mocks.batch_apis import Batches
from mocks.billing_vendor import BillingHandler

CODE = {
    "content": [{"type": "server_tool_use", "name": "bash_code_execution"}, {"type": "text", "text": "42"}],
    "type": "message",
    "stop_reason": "end_turn",
    "usage": {"input_tokens": 0, "output_tokens": 100},
}
CODE_TOOL = '[{"type": "code_execution_20260521", "name": "code_execution"}]'
ASK_CLAUDE = (
    """for n; do curl -sS "$ANTHROPIC_BASE_URL/v1/messages" -H "x-api-key: $ANTHROPIC_API_KEY" \
    -d '{"model": "claude-sonnet-5-5", "max_tokens": 100, "messages": ["tag'$n'"], "tools": """
    + CODE_TOOL
    + "}'; done"
)
ASK_LUMA = """for n in 1 2 3; do curl -sS "$LUMA_BASE_URL/generations" -H "Authorization: Bearer $LUMA_AGENTS_API_KEY" \
    -d '{"model": "ray-3.2", "type": "video", "prompt": "tag'$n'"}' & done; wait; cat"""
UNKNOWN = "the fee for code execution is unknown"


class Tools(BillingHandler):
    def gemini(self):
        self.respond(
            {
                "candidates": [
                    {
                        "finishReason": "STOP",
                        "content": {"parts": [{"text": self.answer}]},
                        "groundingMetadata": {"webSearchQueries": ["one", "two", "three"]},
                    }
                ],
                "usageMetadata": {"promptTokenCount": 20, "candidatesTokenCount": 300},
            }
        )

    def message(self):
        self.respond(CODE)

    def other(self):
        self.reply(201, {"id": self.id, "state": "queued"})

    def do_GET(self):
        if "/batches" in self.path:
            return self.server.batches.serve(self, self.body())
        if "/generations/" in self.path:
            return self.reply(200, {"state": "completed" if self.server.gate.is_set() else "processing"})
        return super().do_GET()

    def do_POST(self):
        return self.do_GET() if "/batches" in self.path else super().do_POST()


class Fees(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)
        self.vendor = self.h.vendor
        self.vendor.RequestHandlerClass, self.vendor.batches = Tools, Batches(lambda *_: CODE)
        self.h.environment |= dict.fromkeys(
            ("GOOGLE_GEMINI_BASE_URL", "ANTHROPIC_BASE_URL", "LUMA_BASE_URL"), self.vendor.url
        )
        self.h.environment |= {
            name: f"made-up-{name}" for name in ("GEMINI_API_KEY", "ANTHROPIC_API_KEY", "LUMA_AGENTS_API_KEY")
        }

    def batch(self, model, tools, rows, *more):
        self.h.write("rows.csv", "\n".join(["tag", *rows, ""]))
        return self.h.start(
            "payonce",
            "batch",
            model,
            "rows.csv",
            "--out",
            "out",
            "--real-money",
            "--yes",
            "--prompt",
            "{{tag}}",
            "--max-tokens",
            "1000",
            "--set",
            f"tools={tools}",
            *more,
        )

    def test_searches_count(self):
        out = finish(
            self.batch(
                "gemini-3-flash-preview",
                '[{"googleSearch": {}}]',
                [f"tag{n}" for n in range(40)],
                "--max-spend",
                "0.25",
            ),
            1,
        )
        charges = [bill.Charge(answer, 0.04291, True) for answers in self.vendor.charges.values() for answer in answers]
        self.assertEqual(len(charges), 6, out)
        self.assertIn("$0.257 spent", out)
        self.assertEqual(
            bill.disagreements(
                bill.Books(
                    [bill.Limit("the batch", 0.25, charges)],
                    [bill.Total("the batch", out, charges)],
                    [self.h.verb("cost")],
                    charges,
                    charges,
                    (self.h.dir / "out/answers.csv").read_text(),
                )
            ),
            [],
        )

    def test_a_batch_under_a_limit_needs_an_estimate_for_an_unknown_fee(self):
        rows = ["tag0 held", "tag1 held", "tag2 held"]
        out = finish(self.batch("claude-sonnet-5-5", CODE_TOOL, rows, "--max-spend", "100"), 1)
        self.assertRegex(out, "(?s)or its tool has no known price.*--estimate USD")
        self.assertFalse(self.vendor.reached)
        self.vendor.gate.clear()
        batch = self.batch("claude-sonnet-5-5", CODE_TOOL, rows, "--estimate", "0.05")
        processes.wait(lambda: len(self.vendor.reached) == 3, "three rows at once")
        self.vendor.gate.set()
        self.assertRegex(finish(batch), re.compile(UNKNOWN + r".*\$0.150* spent.*estimated", re.S))

    def test_half_price(self):
        self.h.write("half.conf", "provider anthropic { batch { interval = 0.1 } }\n")
        out = finish(
            self.batch("claude-sonnet-5-5", CODE_TOOL, ["tag0", "tag1"], "--half-price", "--settings", "half.conf")
        )
        self.assertIn(UNKNOWN, out)
        self.assertRegex(out, r"\$0.0010* spent.*estimated")

    def test_an_estimate_covers_an_unknown_fee(self):
        out = self.h.run("code", "sh", "-c", ASK_CLAUDE, "sh", "1", more=("--max-spend", "0.12"))
        self.assertRegex(out, "(?s)or its tool has no known price.*--estimate USD")
        self.assertFalse(self.vendor.charges)
        out = self.h.run("code", "sh", "-c", ASK_CLAUDE, "sh", "1", more=("--estimate", "0.05"))
        self.assertRegex(out, re.compile(UNKNOWN + ".*1 bought.*estimated", re.S))
        for _ in range(2):
            self.assertIn(
                "3 refused", self.h.run("code", "sh", "-c", ASK_CLAUDE, "sh", *"12345", more=("--estimate", "0.05"))
            )
            self.assertEqual(len(self.vendor.charges), 2)

    def test_a_purge_keeps_the_spending_and_the_latest_note_of_a_fee(self):
        self.addCleanup(finish, self.h.hold())
        for name in "123":
            self.h.run(f"code{name}", "sh", "-c", ASK_CLAUDE, "sh", name, more=("--estimate", "0.05"))
        self.h.sql("""SET session_replication_role = replica;
            UPDATE payonce.generation_task SET finished_at = finished_at - interval '100 days' WHERE id > 1;
            UPDATE payonce.job SET created_at = '2020-01-01'; UPDATE payonce.missing_fee SET day = day - 100""")
        self.assertIn("2 tasks were deleted", self.h.verb("purge", "--older-than", "90d", "--state", self.h.state))
        self.assertEqual(self.h.sql("SELECT task_id FROM payonce.missing_fee ORDER BY 1").split(), ["1", "3"])
        self.assertIn("$0.15", self.h.verb("cost"))

    def test_nothing_waits_where_no_bill_comes(self):
        def sold():
            return sum(map(len, self.vendor.charges.values()))

        self.vendor.gate.clear()
        fast = self.h.start_run("fast", "sh", "-c", ASK_LUMA, more=("--max-spend", "5", "--estimate", "0.5"))
        processes.wait(lambda: sold() == 3, "three clips at once")
        slow = self.h.start_run("slow", "sh", "-c", ASK_LUMA, more=("--max-spend", "5"))
        processes.wait(lambda: sold() == 6, "three more at once")
        self.assertIn("$1.50 reserved", finish(fast))
        self.assertIn("$0.90 reserved", finish(slow))
        self.vendor.gate.set()


if __name__ == "__main__":
    unittest.main(warnings="ignore")

"""Runs and batches at a vendor that bills half as much again as it announces, or fails with status 500."""

import json
import re
import unittest

from harness import home
from harness.account import finish
from harness.testcase import TestCase
from mocks.billing_vendor import BillingHandler

CLIP = "fal-ai/kling-video/v2.1/pro/image-to-video"
QUOTES = """provider fal { base = "%s"  hosts = {}  key_hosts = {}  key_check = '/check'  upload { url = '/upload' }
    find { url = {} }  gateway { free = {} }
    quote { ask = yes  url = "/quote"  body = '{}'  cost = {'/usd'} } }\n"""
ASK = """for n; do curl -sS --retry 1 "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
    -d '{"model": "gpt-5.2", %s "messages": [{"role": "user", "content": "tag'$n'"}]}' -o answer; done"""


class Overbilling(BillingHandler):
    """A clip of four seconds is billed as six, and a limited answer costs $0.30."""

    def do_POST(self):
        if self.path != "/quote":
            return super().do_POST()
        self.body()
        return self.reply(200, {"usd": 0.392})

    def other(self):
        url = f"{self.server.url}/requests/{self.id}"
        self.reply(200, {"request_id": self.id, "status_url": f"{url}/status", "response_url": url})

    def send(self, status, headers, body):
        if isinstance(body, dict) and "usage" in body and "max_tokens" in self.ask:
            body = body | {"usage": body["usage"] | {"cost": 0.3}}
        super().send(status, headers | {"x-fal-billable-units": "6"}, body)

    def fail(self, status, error):
        super().fail(status, {"message": "Internal server error"} if error["error"]["type"] == "proxy" else error)


def flat(text):
    return " ".join(text.split())


class Corrections(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)
        self.vendor = self.h.vendor
        self.vendor.RequestHandlerClass = Overbilling

    def paste_twice(self, out, charges):
        for _ in range(2):
            finish(self.h.start("sh", "-c", re.search(r"(?m)^    (payonce .*--max-spend \d.*)", out)[1]))
            self.assertEqual(sum(map(len, self.vendor.charges.values())), charges)

    def test_a_batch_with_quotes(self):
        self.h.environment |= {"FAL_KEY": "made-up:key"}
        self.h.write("rows.csv", "prompt,duration\n" + "".join(f"tag{n},4\n" for n in range(6)))
        self.h.write("quotes.conf", QUOTES % self.vendor.url)
        batch = (
            "payonce",
            "batch",
            CLIP,
            "rows.csv",
            "--out",
            "out",
            "--real-money",
            "--yes",
            "--settings",
            "quotes.conf",
            "--max-spend",
            "2.20",
        )
        out = finish(self.h.start(*batch, "--limit", "1"))
        self.assertEqual(flat(out).count("has billed 50 % more than it quoted"), 1, out)
        out = finish(self.h.start(*batch), 1)
        self.assertEqual(len(self.vendor.charges), 3, out)
        self.assertRegex(flat(self.h.verb("catalog")), r" 3 \$1.18 \$1.76 \+50.0 % .* 50 % more than it quoted")
        job = re.search(r"job +(\d+)", out)[1]
        self.assertRegex(
            flat(self.h.verb("show", "--job", job)),
            r"3 requests were estimated at \$1.18 and billed at \$1.76 \(\+50.0 %\).* \$0.588 \$0.392 \+50.0 %",
        )
        self.paste_twice(out, 6)

    def test_a_run_whose_user_corrects_the_price(self):
        def run(bound, limit, calls, status):
            self.h.write("own.conf", f"provider openai_chat {{ cost {{ bound = {{'cost={bound}'}} }} }}\n")
            return self.h.run(
                "chat",
                "sh",
                "ask.sh",
                *calls,
                status=status,
                more=("--max-spend", limit, "--settings", "own.conf", "--strict", "--stop"),
            )

        self.h.write("ask.sh", ASK % '"max_tokens": 9,')
        out = run(0.2, "0.85", "123", 75)
        self.assertEqual(len(self.vendor.charges), 2, out)
        self.assertEqual(out.count("warning: gpt-5.2 has billed 50 % more than its price allows"), 1, out)
        self.assertIn(
            "needs 0.30; gpt-5.2 has billed 50 % more",
            json.loads((self.h.dir / "answer").read_text())["error"]["message"],
        )
        self.assertNotIn("has billed", run(0.3, "0.9", "123", 0))
        self.assertEqual(len(self.vendor.charges), 3)

    def test_server_errors_leave_room(self):
        self.h.verb("rebuy", "yes")
        for tag in "tag1", "tag3", "tag4":
            self.vendor.errors[tag].append((500, "server_error"))
        self.assertRegex(
            self.h.run("own", "sh", "-c", ASK % "", "sh", *"12345", more=("--max-spend", "5", "--strict")),
            r"5 bought.*\$0.047\d at risk",
        )
        self.vendor.errors["tag7"].append((500, "proxy"))
        self.assertRegex(
            self.h.run("proxy", "sh", "-c", ASK % "", "sh", *"67", more=("--max-spend", "5")), r"\$1.79 at risk"
        )


if __name__ == "__main__":
    unittest.main(warnings="ignore")

"""Quotes, totals and the advice at a limit, compared with the vendor's bill."""

import json
import re
import signal
import unittest

from harness import home, processes
from harness.account import finish
from harness.home import ask, read_until
from harness.testcase import TestCase
from mocks.billing_vendor import BillingHandler

HANDBOOK = "Be polite. " * 8000
CALL = """curl -sS --fail-with-body "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
    -d '{"model": "%s", "messages": ["%s"]}'"""


class Meter(BillingHandler):
    """Bills gpt-4o's prices for a token in five bytes, and for answers of 20 tokens."""

    def respond(self, body):
        tokens = len(json.dumps(self.ask["messages"])) // 5
        self.server.bills.append(tokens * 2.5e-6 + 20 * 1e-5)
        self.server.last = self.ask
        super().respond(body | {"usage": {"prompt_tokens": tokens, "completion_tokens": 20}})


def amount(pattern, out):
    found = re.findall(pattern.replace("$", r"\$([\d.]*\d)"), out)
    assert found, out
    return float(found[-1])


def advice(out):
    return re.findall(r"(?m)^    (payonce .*)", out)


class Case(TestCase):
    @classmethod
    def setUpClass(cls):
        cls.h = home.Home()
        cls.addClassCleanup(cls.h.close)
        cls.vendor = cls.h.vendor
        cls.vendor.RequestHandlerClass = Meter

    def setUp(self):
        self.vendor.bills = []
        self.name = self.id().rpartition(".")[2]
        self.addCleanup(self.vendor.gate.set)

    def start(self, rows, *more, prompt="{{text}}", model="gpt-4o"):
        self.h.write("rows.csv", "text\n" + "".join(f"{row}\n" for row in rows))
        self.h.write("prompt", prompt)
        return self.h.start(
            "payonce",
            "batch",
            "openai_chat",
            "rows.csv",
            "--model",
            model,
            "--prompt",
            "@prompt",
            "--out",
            self.name,
            "--real-money",
            "--yes",
            *more,
        )

    def batch(self, *arguments, status=0, **options):
        return finish(self.start(*arguments, **options), status)

    def paste(self, command, status=0):
        """Twice, and the second time buys nothing."""
        out, bills = finish(self.h.start("sh", "-c", command), status), len(self.vendor.bills)
        finish(self.h.start("sh", "-c", command), status)
        self.assertEqual(len(self.vendor.bills), bills)
        return out


class Figures(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.h.paste(advice(cls.h.verb("budget"))[0])
        cls.h.verb("budget", "--limit", "none")
        read_until(cls.h.start("payonce", "console"), "Ctrl-C")  # It keeps the database running.

    def assert_near(self, quoted):
        self.assertAlmostEqual(quoted / sum(self.vendor.bills), 1, delta=0.35)

    def test_a_quote_follows_the_prompt(self):
        self.batch("abc")
        for prompt in HANDBOOK + "{{text}}", "Briefly: {{text}}":
            self.vendor.bills = []
            out = self.batch("abc", prompt=prompt)
            self.assert_near(amount("to buy  3 tasks, about $", out))
            self.assertAlmostEqual(amount("this start.* $ spent", out) / sum(self.vendor.bills), 1, delta=0.005)

    def test_a_projection_follows_the_rows(self):
        for pages in 1, 30:
            self.h.write(f"{pages}.pdf", "%PDF" + "page " * 2000 * pages)
        for rows in ("a", HANDBOOK, HANDBOOK.replace(" ", "")), ("@1.pdf", "@30.pdf", "b"):
            self.vendor.bills = []
            trial, rest = self.batch(rows, "--limit", "1"), self.batch(rows)
            self.assert_near(amount("all 3 rows: about $", trial))
            self.assert_near(amount("to buy  2 tasks, about $", rest))

    def test_the_preview_names_storage_and_open_requests(self):
        out = self.batch("a", "--dry-run", "--max-spend", "5")
        options = re.findall(r"(--set) (\S+) declines", out)[0] + re.findall(r"(--max-tokens) (\d+) prevents", out)[0]
        self.assertNotRegex(self.batch("a", "--max-spend", "5", *options), "stored|--max-tokens")
        self.assertIs(self.vendor.last["store"], False)
        self.assertRegex(out := self.batch("a", "--dry-run", "--max-spend", "none"), "buys the finished rows again")
        self.assertNotIn("--max-tokens", out)

    def test_reservations_and_ctrl_c(self):
        rows, more = ("tag1 held", "b", "c"), ("--max-spend", "5", "--concurrency", "1")
        self.vendor.gate.clear()
        batch = self.start(rows, *more)
        processes.wait(lambda: "tag1" in self.vendor.reached, "the request")
        self.assertRegex(self.h.verb("cost", "--job", self.name), r"SPENT +RESERVED\s[^$]*\$0.00 +\$0.16\d\s")
        self.assertRegex(self.h.verb("budget"), r"max-spend.* \$0.00 +\$0.16\d ")
        self.assertRegex(self.h.verb("status", status=None), r"; reserved \$0.16\d")
        exact = json.loads(self.h.verb("--json", "cost", "--job", self.name).splitlines()[0])
        self.assertRegex(str(exact["spent"]), r"0.16\d{3}")
        batch.send_signal(signal.SIGINT)
        read_until(batch, "stopping")
        self.vendor.gate.set()
        self.assertRegex(finish(batch, 1), r"1 of 3 done.*\n\$0.0002\d* spent, \$0.0004\d* to come\n")
        self.assertIn(self.vendor.charges["tag1"][0], (self.h.dir / self.name / "answers.csv").read_text())
        order = json.loads(self.batch(rows, "--dry-run", "--json").splitlines()[-1])
        self.assertEqual((order["new_tasks"], order["waiting_tasks"]), (0, 2))
        self.vendor.bills = []
        self.assert_near(amount("to buy  3 tasks, about $", self.batch([*rows, "d"])))

    def test_retry_sees_an_unusable_answer_that_nobody_collected(self):
        self.vendor.gate.clear()
        batch = self.start(["tag2 held"], "--fields", "a,b")
        processes.wait(lambda: "tag2" in self.vendor.reached, "the request")
        batch.kill()
        self.vendor.gate.set()
        self.batch(["tag2 held"], "--fields", "a,b", "--retry", status=1)
        self.assertEqual(len(self.vendor.bills), 2)

    def test_a_lost_response_uses_up_a_batchs_limit(self):
        self.vendor.errors["tag3"].append((500, "server_error"))
        out = self.batch(
            ["tag3", "b", "c"], "--max-spend", "0.10", "--set", "store=false", "--concurrency", "1", status=1
        )
        self.assertRegex(" ".join(out.split()), r"The limit \(\$0.10\) .*\$0.00 spent, \$0.10 at risk")
        self.assertRegex(advice(out)[0], r"--max-spend 0\.\d\d --max-tokens 1000")
        out = self.paste(advice(out)[0], 1)
        self.assertEqual(len(self.vendor.bills), 2)
        self.assertRegex(self.h.verb("budget"), r"(?s)RESERVED +AT RISK.* \$0.00 +\$0.10 ")
        self.paste(advice(out)[-1])

    def test_a_lower_output_limit_keeps_the_limit(self):
        out = self.batch("ab", "--max-spend", "0.10", "--set", "max_completion_tokens=16000", status=1)
        self.assertIn("--max-tokens 1000", advice(out)[0])
        self.assertIn("$0.10 over all starts", self.paste(advice(out)[0]))

    def test_a_lost_response_uses_up_a_runs_limit(self):
        self.vendor.errors["tag4"].append((500, "server_error"))
        call = CALL % ("gpt-4o", "tag4")
        out = self.h.run(
            "lost", "sh", "-c", f"{call} || {call}", status=22, more=("--limit", "0.10", "--rebuy-expected", "0.25")
        )
        self.assertRegex(" ".join(out.split()), r"The limit \(\$0.10\) .*\$0.00 spent, \$0.10 at risk")
        self.assertRegex(out.splitlines()[-1], r"\$0.00 spent; \$0.10 at risk")
        self.assertRegex(advice(out)[0], r"--limit 1\.\d0 ")
        self.paste(advice(out)[0])

    def test_a_batch_invents_no_price(self):
        renew, _, estimate = advice(self.batch("ab", "--max-spend", "5", model="novel", status=1))[:3]
        self.assertEqual(renew, "payonce prices import")
        self.assertIn("--estimate USD", estimate)
        self.assertIn("the vendor's price list", finish(self.h.start("sh", "-c", estimate), 2))
        self.assertEqual(self.vendor.bills, [])
        again = self.paste(estimate.replace("USD", "0.01"))
        self.assertIn("--max-spend 5 ", again)
        self.assertRegex(again, r"(\$0.0\d) spent. \1 of it estimated")

    def test_a_model_without_a_price(self):
        program = "sh", "-c", CALL % ("novel", "a")
        out = self.h.run("novel", *program, more=("--max-spend", "5"), status=22)
        # money/t_renewal.py runs these commands.
        renew, set_rates = advice(out)
        self.assertEqual([renew, set_rates.split()[1:3]], ["payonce prices import", ["prices", "set"]])
        self.assertIn("add --estimate USD", out)
        for sums in r"1 bought, (\$0.0\d) spent. \1 of it estimated", "1 replayed":
            again = self.h.run("novel", *program, more=("--estimate", "0.01"))
            self.assertRegex(again, f"(?s)remembers --max-spend 5\n.*{sums}")


class Notes(Case):
    def test_a_limit_has_no_note_on_kinds_that_were_not_called(self):
        self.vendor.RequestHandlerClass = BillingHandler
        self.h.run("noted", *ask("tag9"), more=("--max-spend", "5"))
        for verb in "budget", "doctor":
            self.assertNotIn("approximate", self.h.verb(verb, status=None))
        speech = (
            'curl -fsH "Authorization: Bearer $OPENAI_API_KEY" $OPENAI_BASE_URL/audio/speech '
            """--json '{"model": "tts-1", "input": "tag8"}'"""
        )
        self.h.run("noted", "sh", "-c", speech, more=("--max-spend", "5"))
        self.assertIn("approximate for kind openai_speech", self.h.verb("budget"))


class InstanceLimit(Case):
    def test_it_outlasts_settings_and_can_be_raised(self):
        h = self.h
        for bad in ("--limit", "-1"), ("--per", "day"), ("--limit", "1", "--per", "ever"):
            h.verb("budget", *bad, status=2)
        self.assertRegex(h.verb("budget", "--limit", "0", "--per", "day"), r"per day .* \$0.00 +in ")
        h.write("old.conf", "budget a { limit = 7  per = day }\nbudget b { limit = 8 }\nbudget c { limit = 9 }\n")
        h.write("new.conf", "budget b { limit = 80 }\nbudget c { limit = 9 }\n")
        h.run("one", "true", more=("--settings", "old.conf"))
        out = h.run("two", *ask("tag1"), more=("--settings", "new.conf"))
        self.assertEqual(
            re.findall(r"(\w+) the remembered budget (\w) \((\S+),", out),
            [("remove", "a", "$7.00"), ("change", "b", "$8.00")],
        )
        self.assertEqual(advice(out), ["payonce budget --limit 1.00 --per day"])
        batch = self.start("ab")
        out = read_until(batch, " --per day")
        self.assertRegex(" ".join(out.split()), "--max-tokens 1000.*The next day begins at .* 00:00 UTC")
        self.assertEqual(self.vendor.bills, [])
        for _ in range(2):
            h.paste(advice(out)[0])
        finish(batch)
        self.assertNotIn("per day", h.verb("budget", "--limit", "none"))


if __name__ == "__main__":
    unittest.main(warnings="ignore")

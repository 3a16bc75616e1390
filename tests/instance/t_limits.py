"""What a batch and a run do and say under a limit, if the cost is a guess or other work holds the budget."""

import json
import re
import signal
import unittest

from harness import home, processes
from harness.account import finish
from harness.home import read_until, replicate
from harness.testcase import TestCase
from mocks.batch_apis import Batches
from mocks.billing_vendor import BillingHandler

# The price list guesses five seconds of $0.05 for the edit of a clip, and this vendor bills 150.
MODEL = "xai/grok-imagine-video"
SUBMIT_THEN_COLLECT = f"""for n; do
    ids="$ids $(r models/{MODEL}/predictions -d '{{"input": {{"video": "v", "prompt": "tag'$n' held"}}}}' |
        grep -o '"id": *"[^"]*' | cut -d '"' -f 4)"; done
echo submitted
for id in $ids; do
    while state=$(r predictions/$id); echo "$state" | grep -q 'starting\\|processing'; do sleep 0.2; done
    echo "$state"; done"""


class Harsh(BillingHandler):
    def prediction(self, job, is_done):
        return super().prediction(job, is_done) | {"metrics": {"video_output_duration_seconds": 150} if is_done else {}}

    def do_GET(self):
        if re.search("/(files|batches)", self.path):
            return self.server.batches.serve(self, self.body())
        return super().do_GET()

    def do_POST(self):
        return self.do_GET() if re.search("/(files|batches)", self.path) else super().do_POST()

    do_DELETE = do_GET


def words(out):
    return " ".join(out.split())


def advice(out, after):
    return re.search(rf"{after}.*\n +(payonce .*)", out)[1]


class Limits(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)
        self.vendor = self.h.vendor
        self.vendor.RequestHandlerClass = Harsh
        self.vendor.batches = Batches(
            lambda *_: {
                "choices": [{"finish_reason": "stop", "message": {"content": "an answer"}}],
                "usage": {"prompt_tokens": 10, "completion_tokens": 10},
            }
        )
        self.h.environment |= {"REPLICATE_BASE_URL": self.vendor.url, "REPLICATE_API_TOKEN": "made-up-replicate-key"}
        self.h.write("rows.csv", "tag\n" + "".join(f"tag{n} held\n" for n in range(4)))

    def batch(self, out, *more):
        return self.h.start("payonce", "batch", *more, "rows.csv", "--out", out, "--real-money", "--prompt", "{{tag}}")

    def clips(self, *more):
        return self.batch("clips", "replicate", "--model", MODEL, "--set", "video=v", *more)

    def paste(self, command, status=0):
        return finish(self.h.start("sh", "-c", command), status)

    def test_a_batch_of_guesses(self):
        self.vendor.gate.clear()
        batch = self.clips("--max-spend", "20", "--yes")
        out = read_until(batch, "lets more run")
        self.assertIn(
            "one row runs at a time until the model has a bill, and that row can exceed the limit", words(out)
        )
        self.assertNotIn("at most", out)
        read_until(batch, "3 waiting for the model's first bill")
        read_until(batch, "--estimate USD lets more run")
        self.assertIn(f"one request for {MODEL} runs at a time", words(self.h.verb("doctor", status=None)))
        self.assertEqual(len(self.vendor.charges), 1)
        self.vendor.gate.set()
        out = finish(batch, 1)
        self.assertEqual(len(self.vendor.charges), 2)
        self.assertIn("$15.00 spent", out)
        for _ in range(2):
            self.assertIn("$30.00 spent", self.paste(advice(out, "under a higher limit")))

    def test_what_the_preview_promises(self):
        def preview(*more):
            return words(finish(self.batch("dry-" + more[0], *more, "--max-spend", "1", "--dry-run")))

        self.assertIn(
            "only if no row costs more than its estimate",
            preview("replicate", "--model", MODEL, "--set", "video=v", "--estimate", "0.5"),
        )
        self.assertRegex(
            preview("replicate", "--model", MODEL), r"at most \$1.00 over all [^,]*\(--max-spend\)(?!,| note)"
        )
        self.assertIn("(--max-spend), plus one request that leaves its size open", preview("gpt-4o-mini"))

    def test_a_run_that_submits_all_and_then_collects(self):
        self.h.verb("budget", "--limit", "20", "--per", "month")
        self.vendor.gate.clear()
        # The estimate is meant for another model.  It replaces neither the wait nor the dearest bill.
        run = self.h.start_run("clips", *replicate(SUBMIT_THEN_COLLECT, *"1234"), more=("--estimate", "0.03"))
        out = ""
        while "submitted" not in out or "until the model has a bill" not in out:
            out += read_until(run, "\n")
        self.assertNotIn("lets more run", out)
        self.assertEqual(len(self.vendor.charges), 1)
        self.vendor.gate.set()
        out = finish(run)
        self.assertEqual((len(self.vendor.charges), out.count('"status":402')), (2, 2), out)
        self.assertIn("2 bought, $15.00 spent; 2 refused\n", out)
        self.paste(advice(out, "To raise it"))
        self.assertIn(
            "2 replayed, $15.00 saved; 2 bought, $15.00 spent\n",
            self.h.run("clips", *replicate(SUBMIT_THEN_COLLECT, *"1234")),
        )

    def test_a_call_that_was_not_sent_is_not_bought(self):
        self.vendor.gate.clear()
        run = self.h.start_run("unsent", *replicate(SUBMIT_THEN_COLLECT, *"12"), more=("--max-spend", "20"))
        read_until(run, "submitted")
        run.send_signal(signal.SIGINT)
        self.assertIn("; 1 bought, $0.00 spent; $0.25 reserved; 1 queued\n", finish(run, None))
        self.assertEqual(self.h.sql("SELECT count(*) FROM payonce.run_use"), "1")

    def test_a_call_that_has_waited_is_bought_by_the_start_that_sends_it(self):
        self.h.verb("budget", "--limit", "10", "--per", "month")
        self.vendor.gate.clear()
        self.h.run("later", *replicate(SUBMIT_THEN_COLLECT.partition("echo submitted")[0], *"12"))
        self.vendor.gate.set()
        self.h.await_stop()
        self.h.verb("budget", "--limit", "none")
        self.assertEqual(len(self.vendor.charges), 1)
        self.assertIn(
            "1 replayed, $7.50 saved; 1 bought, $7.50 spent\n",
            self.h.run("later", *replicate(SUBMIT_THEN_COLLECT, *"12")),
        )

    def test_a_vendor_batch_holds_the_budget(self):
        self.h.verb("budget", "--limit", "0.3", "--per", "month")
        self.h.write("half.conf", "provider openai_chat { batch { interval = 0.1 } }\n")
        self.vendor.batches.is_held = True
        holder = self.batch("half", "gpt-4o", "--half-price", "--settings", "half.conf", "--yes")
        processes.wait(lambda: self.vendor.batches.all, "the vendor batch")
        large = "sh", "-c", home.ASK.replace("gpt-4o-mini", "gpt-4o").replace("1000", "16000"), "sh", "tag7"
        self.assertIn("The batch half has reserved", words(self.h.run("beside", *large)))
        holder.send_signal(signal.SIGINT)
        finish(holder, None)
        out = self.h.run("beside", *large)
        refusal = json.loads(out[out.index("{") :].splitlines()[0])["error"]["message"]
        self.assertRegex(refusal, r"The batch half is stopped, .* vendor batches.* Its command: .*payonce batch gpt-4o")
        self.assertIn("0 bought, $0.00 spent; 1 refused\n", out)
        self.assertEqual(refusal.count("has reserved"), 1)
        second = self.batch("second", "gpt-4o", "--yes")
        told = read_until(second, " --per month")
        self.assertIn("The batch half is stopped", words(told))
        self.assertEqual(dict(self.vendor.charges), {})
        command = re.search(r"has finished:\n +(.*)", out)[1]
        self.assertIn(command, told)
        self.vendor.batches.is_held = False
        for _ in range(2):
            self.paste(command)
        finish(second)
        self.assertIn("1 bought", self.h.run("beside", *large))
        self.assertEqual(len(self.vendor.batches.all), 1)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

"""payonce run: fresh samples, open calls, and what a decision buys again."""

import itertools
import json
import re
import shutil
import signal
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase
from mocks.object_vendor import ObjectVendor

KEYS = ["OPENAI_API_KEY", "REPLICATE_API_TOKEN"]
tags = (f"tag{n}" for n in itertools.count(1))


def calls(*prompts):
    return "/usr/bin/python3", site.top / "caller.py", *(p if isinstance(p, str) else json.dumps(p) for p in prompts)


def answers(out):
    return re.findall(r"gen\d+x", out)


class Base(TestCase):
    maxDiff = None

    def setUp(self):
        self.tag = next(tags)
        self.charges, self.errors = vendor.charges[self.tag], vendor.errors[self.tag]
        self.addCleanup(vendor.gate.set)

    def start(self, *command, more=(), **options):
        return site.payonce("run", self.tag, "--real-money", *more, "--", *command, keys=KEYS, **options)

    def ask(self, *prompts, status=0, more=()):
        return finish_both(self.start(*calls(*prompts), more=more), status)

    def statuses(self, *prompts, **options):
        return [int(line.split()[0]) for line in self.ask(*prompts, **options)[0].splitlines()]

    def paste(self, err, option, status=0):
        return finish_both(site.start("sh", "-c", run_rig.advised(err, option), keys=KEYS), status)

    def interrupt(self, *command, more=()):
        """Ends a run attempt while the vendor holds its request.  Returns its closing lines."""
        vendor.gate.clear()
        run = self.start(*command, more=more)
        processes.wait(lambda: self.tag in vendor.reached, "the request")
        run.terminate()
        return finish_both(run, 128 + signal.SIGTERM)[1]


class Fresh(Base):
    FRESH = ["--no-replay"]

    def test_samples_stay_distinct(self):
        first = answers(self.ask(*[self.tag] * 3)[0])
        out, err = self.ask(*[self.tag] * 2, more=self.FRESH)
        self.assertEqual((len({*first, *answers(out)}), last_counts(err), "--no-replay" in err), (5, (0, 2), False))
        out, err = self.ask(*[self.tag] * 6)
        self.assertEqual((answers(out)[:3], len(self.charges)), (first, 6))
        self.assertRegex(
            err,
            r"payonce: 5 samples of a repeated prompt were replayed.*own cache.*--no-replay.*"
            r"5 more calls \(\$0.00375\)\.\n",
        )

    def test_different_prompts_are_no_samples(self):
        for _ in range(2):
            self.assertNotIn("--no-replay", self.ask(f"{self.tag} a", f"{self.tag} b")[1])

    def test_it_takes_over_what_was_not_received(self):
        prompt = f"{self.tag} held"
        first = answers(self.ask(prompt)[0])
        self.interrupt(*calls(prompt), more=self.FRESH)
        vendor.gate.set()
        out, err = self.ask(prompt, prompt, more=self.FRESH)
        self.assertEqual((first + answers(out), last_counts(err)), (answers(" ".join(self.charges)), (1, 1)))

    def test_a_job_is_replayed_until_its_result_was_polled(self):
        command = "sh", "-c", run_rig.JOB % f"{self.tag} held"
        self.assertIn("still open", self.interrupt(*command))
        vendor.gate.set()
        finish(site.payonce("watch", "--job", self.tag))
        for charges in 1, 2, 3:
            out = finish(self.start(*command, more=self.FRESH))
            self.assertEqual((out.splitlines()[1:], len(self.charges)), (self.charges[-1:], charges))

    def test_uploads_and_unlisted_posts_are_replayed(self):
        script = (
            'send() { curl -sH "Authorization: Bearer $OPENAI_API_KEY" "$@"; }; '
            f"send $OPENAI_BASE_URL/files -F 'file=x;filename=a'; send $OPENAI_BASE_URL/batches -d {self.tag}"
        )
        first, again = (finish(self.start("sh", "-c", script, more=self.FRESH)) for _ in range(2))
        self.assertEqual((first, len(self.charges)), (again, 1))


class Open(Base):
    def hang(self, more=()):
        self.errors.append(("hangs", ""))
        err = self.interrupt(*calls(f"{self.tag} strict", f"{self.tag} next"), more=more)
        self.assertRegex(err, r"1 call is still open: task \d+\.")
        self.assertNotIn("--redo", err)
        return err, re.search(r"--park (\d+)", err)[1]

    def test_a_hung_call_is_parked_and_bought_again(self):
        # Nothing else keeps this instance from stopping.
        own = ["--state", site.top / "hung"]
        err, task = self.hang(own)
        for _ in range(2):
            out, parked = self.paste(err, "--park", 3)
            self.assertEqual((out, len(self.charges)), ("424\n", 1))
        for _ in range(2):
            self.assertEqual((len(answers(self.paste(parked, "--retry-parked")[0])), len(self.charges)), (2, 3))
        self.paste(err, "--park")
        vendor.gate.set()
        late = self.charges[0].split()[1]
        processes.wait(lambda: late in finish(site.payonce("show", task, "--json", *own)), "the late response")

    def test_a_parked_call_frees_the_only_slot(self):
        err, _ = self.hang(["--state", site.top / "narrow", "--concurrency", "1"])
        for _ in range(2):
            parked = self.paste(err, "--park", 3)[1]
        for _ in range(2):
            self.assertEqual((len(answers(self.paste(parked, "--retry-parked")[0])), len(self.charges)), (2, 3))

    def test_a_late_response_ends_the_parked_call(self):
        err, task = self.hang()
        self.paste(err, "--park", 3)
        vendor.gate.set()
        processes.wait(lambda: "SUCCEEDED" in finish(site.payonce("show", task, "--json")), "the late response")
        self.assertEqual((last_counts(self.paste(err, "--park")[1]), len(self.charges)), ((1, 1), 2))

    def test_a_decision_buys_it_once_it_is_parked(self):
        task = self.hang()[1]
        self.assertEqual(
            (self.statuses(f"{self.tag} strict", more=["--rebuy-below", "1", "--park", task]), len(self.charges)),
            ([200], 2),
        )

    def test_it_takes_only_a_task_of_this_run(self):
        self.assertIn("has no task", self.ask(more=["--park", "1"], status=1)[1])
        self.assertIn("--park takes", self.ask(more=["--park", "last"], status=2)[1])


class Decisions(Base):
    def dear(self, words=""):
        return {
            "path": "/openai/v1/chat/completions",
            "body": {
                "model": "gpt-4o",
                "max_tokens": 16000,
                "stream": "stream" in words,
                "messages": [f"{self.tag} {words}"],
            },
        }

    def test_repeated_prompts_pass_the_check(self):
        self.errors.append((200, "server_error"))
        samples = [self.dear("stream")] * 2
        self.ask(*samples)
        out, err = self.ask(*samples, more=["--rebuy-below", "0.01"])
        self.assertEqual((len(answers(out)), last_counts(err), len(self.charges)), (1, (2, 0), 1))
        self.assertRegex(err, r"did not buy task \d+ again, which was billed for an error: its price")
        self.assertEqual(
            last_counts(self.ask(*samples, more=["--rebuy-below", "1", "--rebuy-total", "0.1"])[1]), (2, 0)
        )
        self.assertEqual(last_counts(self.ask(*samples, more=["--rebuy-below", "1"])[1]), (1, 1))

    def test_a_retry_after_a_billed_error_counts(self):
        self.errors += [(200, "server_error")] * 5
        out, err = self.ask(self.dear("stream retries=9"), more=["--rebuy-below", "1", "--rebuy-total", "0.4"])
        self.assertEqual((out.split(), len(self.errors)), (["200"] * 3 + ["424"], 2))
        self.assertIn("of --rebuy-total 0.4 are used", err)
        self.errors.clear()
        for _ in range(2):
            self.assertEqual((len(answers(self.paste(err, "--redo")[0])), len(self.charges)), (1, 1))

    def test_an_outage_does_not_use_up_the_total_of_expected_costs(self):
        self.ask(self.dear("first"))
        self.errors += [(503, "x")] * 30
        out, err = self.ask(self.dear("retries=40"), more=["--rebuy-below", "0.02"])
        self.assertEqual(out.split(), ["503", "424"])
        self.assertIn("--rebuy-expected USD goes by", err)
        out, err = self.ask(self.dear("retries=40"), more=["--rebuy-expected", "0.01"])
        self.assertRegex(out + err, r"(?s)^424\n.*expected cost is \$0\.01\d+, which is not below \$0\.01")
        self.assertEqual(self.statuses(self.dear("retries=40"), more=["--rebuy-expected", "0.02"]), [503] * 29 + [200])

    def test_a_longer_input_is_expected_to_cost_more(self):
        self.ask(self.dear())
        self.errors.append((500, "x"))
        self.assertEqual(
            self.statuses(self.dear("retries=1 " + "long " * 999), more=["--rebuy-expected", "0.02"]), [500, 424]
        )

    def test_before_the_first_bill_a_usual_answer_is_expected(self):
        self.errors.append((500, "x"))
        self.assertEqual(self.statuses(self.dear("retries=1"), more=["--rebuy-expected", "0.05"]), [500, 200])

    def test_look_ups_are_named_and_recover_a_response(self):
        own = ["--state", site.top / "lookups"]
        self.errors.append((0, ""))
        self.assertRegex(self.ask(self.tag, more=own)[1], "--lookups.*vendor then stores the prompts")
        self.errors.append(("stored", ""))
        out, err = self.ask(f"{self.tag} more", more=[*own, "--lookups"])
        self.assertEqual((out.split()[0], len(self.charges), "--lookups" in err), ("200", 2, False))
        self.errors.append((0, ""))
        self.assertNotIn(
            "--lookups",
            self.ask({"path": "/openai/v1/embeddings", "body": {"model": "text-embedding-3-small", "input": self.tag}})[
                1
            ],
        )


if __name__ == "__main__":
    with run_rig.RunRig(ObjectVendor()) as site:
        vendor = site.vendor
        shutil.copy(run_rig.TEST_DIR / "caller.py", site.top)
        site.gateway()
        unittest.main(warnings="ignore")

"""payonce run: its variables, signals and last line, and the instance of --real-money."""

import json
import re
import signal
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase

ONLY = ["OPENAI_API_KEY"]


def ask(*prompts):
    return (
        "sh",
        "-c",
        """for prompt; do
        curl -sS "$OPENAI_BASE_URL/chat/completions" -H "Authorization: Bearer $OPENAI_API_KEY" \
            -d '{"model": "gpt-4o-mini", "max_tokens": 2000, "messages": ["'"$prompt"'"]}'
        echo; done""",
        "sh",
        *prompts,
    )


def await_stop():
    processes.wait(
        lambda: not site.instance() and not (site.state / "secrets/openai").exists(),
        "the instance to stop and remove its keys",
    )


class Command(TestCase):
    def setUp(self):
        global site, vendor
        site = run_rig.RunRig()
        vendor = site.vendor
        self.addCleanup(site.close)

    def test_two_runs_start_one_instance_and_share_their_calls(self):
        vendor.gate.clear()
        runs = [site.start_run("both", *ask("tag1 held"), keys=ONLY) for _ in range(2)]
        processes.wait(lambda: "tag1" in vendor.reached, "the call")
        vendor.gate.set()
        results = list(map(finish_both, runs))
        self.assertEqual(results[0][0], results[1][0])
        self.assertEqual(sorted(last_counts(err) for _, err in results), [(0, 1), (1, 0)])
        self.assertEqual(vendor.keys, {run_rig.KEYS["OPENAI_API_KEY"]})

    def test_a_killed_run_keeps_its_call_over_a_restart(self):
        vendor.gate.clear()
        first = site.start_run("killed", *ask("tag2", "tag2 held", "tag2"), keys=ONLY)
        processes.wait(lambda: "tag2" in vendor.reached, "the call")
        command = processes.look_up(processes.children(first.pid)[0])
        first.kill()
        processes.wait(lambda: not processes.is_alive(command), "the command to die with it")
        run_rig.kill(first)
        vendor.gate.set()
        await_stop()
        out, err = finish_both(site.start_run("killed", *ask("tag2", "tag2 held", "tag2"), keys=ONLY))
        self.assertEqual(re.findall(r"tag2 \w+", out), vendor.charges["tag2"])
        self.assertEqual(
            err.splitlines()[2:], ["payonce: run killed: 2 replayed, $0.0015 saved; 1 bought, $0.00075 spent"]
        )

    def test_a_run_brings_its_vendors_to_a_running_instance(self):
        holder = site.start_run("holder", "sh", "-c", "echo; cat", keys=ONLY)
        holder.stdout.readline()
        out, err = finish_both(site.start_run("all", "env"))
        variables = dict(line.split("=", 1) for line in out.splitlines())
        self.assertEqual([name for name, key in run_rig.KEYS.items() if key in out], [])
        self.assertRegex(err.splitlines()[0], "FAL_KEY .protected in Python, Node.js and Bun only")
        for name in "OPENAI_BASE_URL", "ANTHROPIC_BASE_URL", "GOOGLE_GEMINI_BASE_URL":
            self.assertRegex(variables[name], f"^{variables['PAYONCE_RUN_URL']}/")
        self.assertIn(
            "different key", finish_both(site.start_run("other", "true", keys=(), OPENAI_API_KEY="another"))[1]
        )
        borrow = (
            'curl -sw "%{http_code}" -o /dev/null -H "Authorization: Bearer $PAYONCE_KEY" $PAYONCE_RUN_URL/openai/v1/'
        )
        self.assertEqual(
            finish(site.start_run("other", "sh", "-c", f"{borrow}files; {borrow}responses -d {{}}", keys=()), 75),
            "401401",
        )
        finish(holder)

    def test_the_configured_gateway(self):
        finish(site.start_run("killed", *ask("tag2"), keys=ONLY))
        await_stop()
        site.gateway()
        conf = site.state / "payonce.conf"

        def run(*words, **options):
            return site.payonce("run", *words, keys=(), **options)

        self.assertEqual(
            last_counts(
                finish_both(site.payonce("-c", conf, "run", "killed", "--", *ask("tag2"), keys=(), PAYONCE_KEY=""))[1]
            ),
            (1, 0),
        )
        finish(run("x", "--", "sh", "-c", "exit 7"), 7)
        self.assertIn("no-such: No such file", finish_both(run("x", "--", "./no-such"), 127)[1])
        # If the signal came just before a read, dash would run its trap only after that read.
        for script, status in ("trap 'exit 5' TERM; echo; while :; do sleep 0.1; done", 5), ("echo; read x", 143):
            process = run("x", "--", "sh", "-c", script)
            process.stdout.readline()
            process.send_signal(signal.SIGTERM)
            process.wait()
            self.assertEqual(last_counts(finish_both(process, status)[1]), (0, 0))

        out, err = finish_both(run("a b/ä", "--limit", "0.002", "--", *ask(*["tag3"] * 3)), 75)
        self.assertEqual((last_counts(err), out.count("budget_exceeded") > 0), ((0, 2), True))
        report = json.loads(finish_both(run("a b/ä", "--json", "--no-strict", "--", *ask(*["tag3"] * 3)))[1])
        self.assertEqual((report["replayed"], report["bought"], report["limit"]), (2, 0, "0.002"))
        self.assertEqual(last_counts(finish_both(run("a b/ä", "--limit", "1", "--", *ask(*["tag3"] * 3)))[1]), (2, 1))

        self.assertIn("client key", finish_both(run("x", "--", "true", PAYONCE_KEY="no"), 1)[1])
        self.assertIn("run x -- COMMAND", finish_both(run("x"), 2)[1])
        self.assertIn("run x -- true", finish_both(run("x", "true"), 2)[1])
        for words in (
            ["", "--", "true"],
            ["x", "--limit", "lots", "--", "true"],
            ["x", "--strict", "--no-strict", "--", "true"],
            ["x", "--state", "dir", "--", "true"],
        ):
            self.assertIn("usage:", finish_both(run(*words), 2)[1])

    def test_a_service_withholds_the_keys_that_it_cannot_redirect(self):
        site.gateway()
        script = """url=$VENDOR key=$FAL_KEY; [ $# = 0 ] || url=$PAYONCE_RUN_URL key=$PAYONCE_KEY;
            curl -so /dev/null $url/fal/fal-ai/flux/dev -H "Authorization: Key $key" -d '{"prompt": "tag4"}';
            echo $FAL_KEY $GOOGLE_API_KEY $XAI_API_KEY"""
        keys = {"keys": ["FAL_KEY"], "GOOGLE_API_KEY": "for-maps", "XAI_API_KEY": "made-up-xai"}
        words = "run", "own", "--keep", "GOOGLE_API_KEY", "--", "sh", "-c", script.replace("\n", " "), "sh"
        out, err = finish_both(site.payonce("-c", site.state / "payonce.conf", *words, **keys))
        self.assertEqual((out, vendor.keys), ("payonce-withheld for-maps payonce-withheld\n", {"payonce-withheld"}))
        self.assertIn("For fal, use the base URL $PAYONCE_RUN_URL/fal and", err)
        self.assertNotIn("$PAYONCE_RUN_URL/xai", err)
        self.assertEqual(last_counts(finish_both(site.payonce(*words, "too", **keys))[1]), (0, 1))
        for _ in range(2):
            out, _ = finish_both(site.start("sh", "-c", run_rig.advised(err, "--keep FAL_KEY"), **keys))
            self.assertEqual(out, "made-up:fal for-maps made-up-xai\n")
            out, _ = finish_both(site.start("sh", "-c", run_rig.advised(err, "--real-money"), keys=["FAL_KEY"]))
            self.assertIn("-payonce-for-fal", out)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

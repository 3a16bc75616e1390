"""Streams that end early, under the vendors' own SDKs: one charge, and the answer as a stream."""

import json
import os
import shutil
import signal
import unittest

from harness import processes, run_rig
from harness.account import finish, finish_both, last_counts
from harness.testcase import TestCase, need

# Each prints the text of the deltas, and fails unless the final response has the same.
PYTHON = """
import openai, sys
with openai.OpenAI().responses.stream(model="gpt-4o-mini", input=sys.argv[1],
                                      background=sys.argv[2] == "background") as stream:
    events = list(stream)
    text = "".join(e.delta for e in events if e.type == "response.output_text.delta")
    assert text == stream.get_final_response().output_text
    assert [e.sequence_number for e in events] == list(range(len(events)))
print(text)"""
JAVASCRIPT = """
import OpenAI from "openai";
const stream = new OpenAI().responses.stream({ model: "gpt-4o-mini", input: process.argv[1], background: true });
let text = "";
stream.on("response.output_text.delta", (event) => { text += event.delta; });
if ((await stream.finalResponse()).output[0].content[0].text !== text) throw new Error(text);
console.log(text);"""
PLAIN = """
import openai, sys
events = openai.OpenAI().responses.create(model="gpt-4o-mini", input=sys.argv[1], stream=True, background=True)
print("".join(e.delta for e in events if e.type == "response.output_text.delta"))"""
GEMINI = """
import sys
from google import genai
client = genai.Client()
events = client.interactions.create(model="gemini-2.5-flash", input=sys.argv[1], stream=True, background=True)
print("".join(dict(e.delta)["text"] for e in events if e.event_type == "step.delta"))"""


class Background(TestCase):
    def start(self, *command):
        return site.payonce("run", self.id(), "--", *command)

    def payonce(self, *words):
        return finish(site.payonce("-c", site.state / "payonce.conf", *words))

    def last_task(self):
        task = json.loads(self.payonce("list", "--json", "--limit", "1"))
        return json.loads(self.payonce("show", task["id"], "--json"))

    def assert_recovered(self, tag, *command):
        for _ in range(2):
            out, err = finish_both(self.start(*command))
            self.assertEqual((out.splitlines(), last_counts(err)), (site.vendor.charges[tag], (1, 0)))

    def test_a_cut_stream_is_polled(self):
        for tag, *command in (
            ("tag1", python, "-c", PYTHON, "tag1 breaks", "background"),
            ("tag2", "node", "--input-type=module", "-e", JAVASCRIPT, "tag2 breaks"),
            ("tag3", python, "-c", GEMINI, "tag3 breaks"),
        ):
            with self.subTest(tag):
                out, err = finish_both(self.start(*command), status=1)
                self.assertEqual(out, "")
                self.assertNotIn("parked", err)
                self.assert_recovered(tag, *command)

    def test_a_whole_stream_is_recorded(self):
        command = python, "-c", PLAIN, "tag4"
        self.assertEqual(finish(self.start(*command)).splitlines(), site.vendor.charges["tag4"])
        self.assert_recovered("tag4", *command)
        task = self.last_task()
        self.assertIn(task["remote_request_id"], task["result"]["stream"])

    def test_its_worker_is_killed(self):
        command = python, "-c", PLAIN, "tag5 held"
        site.vendor.gate.clear()
        self.addCleanup(site.vendor.gate.set)
        first = self.start(*command)
        processes.wait(lambda: "tag5" in site.vendor.reached and self.last_task()["status"] == "SUBMITTED")
        task = self.last_task()
        (receipt,) = site.state.glob(f"**/receipts/open/{task['id']}.1")
        self.assertIn(task["remote_request_id"], receipt.read_text())
        (worker,) = (p for p in processes.family({site.instance().session}) if f"task {task['id']} sent" in p.title)
        processes.send(worker, signal.SIGKILL)
        finish(first, status=1)
        second = self.start(*command)
        processes.wait(lambda: any(e["reason"] == "recovered" for e in self.last_task()["events"]))
        site.vendor.gate.set()
        self.assertEqual(finish(second).splitlines(), site.vendor.charges["tag5"])

    def test_a_refused_key_ends_a_private_run(self):
        def start():
            return site.start_run("revoked", python, "-c", PLAIN, "tag8 breaks")

        site.vendor.refuses_reads = True
        self.addCleanup(setattr, site.vendor, "refuses_reads", False)
        finish(start(), status=1)
        err = finish_both(start(), status=128 + signal.SIGTERM)[1]
        self.assertRegex(err, "(?s)poll: http 401: this key was revoked.*Correct the key")
        site.vendor.refuses_reads = False
        self.assertEqual(finish(start()).splitlines(), site.vendor.charges["tag8"])

    def park(self, tag):
        command = python, "-c", PYTHON, f"{tag} breaks", "foreground"
        finish(self.start(*command), status=1)
        processes.wait(lambda: self.last_task()["status"] == "OUTCOME_UNKNOWN")
        return command, ["resolve", self.last_task()["id"], "--actor", "ann", "--note", "a test"]

    def test_an_adopted_result_is_streamed(self):
        command, resolve = self.park("tag6")
        self.payonce(*resolve, "adopt", "--request-id", site.vendor.charges["tag6"][0].split()[1])
        self.assert_recovered("tag6", *command)

    def test_a_result_that_has_no_events_is_an_error(self):
        command, resolve = self.park("tag7")
        self.payonce(*resolve, "succeeded", "--result", '{"text": "by hand"}')
        self.assertRegex(finish_both(self.start(*command), status=1)[1], "424.*cannot be sent as a stream")
        self.assertEqual(len(site.vendor.charges["tag7"]), 1)


python, modules = os.environ.get("PAYONCE_SDK_PYTHON"), os.environ.get("NODE_PATH")


if __name__ == "__main__":
    need(python and modules and shutil.which("node"), "the SDKs of .ci/install are not installed")
    with run_rig.RunRig() as site:
        (site.top / "node_modules").symlink_to(modules)
        site.gateway()
        unittest.main(warnings="ignore")

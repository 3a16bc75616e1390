"""While several relays are under way, fal's status comes from the task's row."""

import json
import os
import subprocess
import threading
import unittest

from harness import processes
from harness import sandbox as v
from harness.testcase import TestCase

OFFLINE = "key_check = '/check'  find { url = {} }  cost { url = {} }  callback { use = no }"
FAL = "upload { url = '/upload' }  quote { url = '/quote' }  gateway { free = {} }"
LOGS = [{"message": "step 1"}]
# It prints each status, and the result.
CLIENT = """const { createFalClient } = require("@fal-ai/client");
const fal = createFalClient({ credentials: "mine", proxyUrl: { url: process.argv[1], when: "always" } });
const onQueueUpdate = (update) => console.log(update.status, update.logs.map((log) => log.message).length);
fal.subscribe("a/b", { input: { prompt: "a fox" }, logs: true, pollInterval: 50, onQueueUpdate })
    .then((result) => console.log(result.data.text));"""


def vendor(request):
    """A poll with ?held waits for the end of the test."""
    if request.method == "POST":
        name = f"job{len(v.server.seen)}x{os.urandom(4).hex()}"
        return 200, v.JSON, {"request_id": name, "id": name, "status": "starting"}
    if "held" in request.path:
        released.wait()
    if "/predictions/" in request.path:
        return 200, v.JSON, {"status": "processing", "logs": LOGS}
    return 200, v.JSON, {"status": "IN_PROGRESS", "logs": LOGS}


def order(prefix, path, poll_path):
    """Returns the path of its polls."""
    response = gateway.call(prefix + path, {"input": {}})
    v.wait(
        lambda: v.sql(
            f"SELECT 1 FROM payonce.generation_task WHERE id = {response.headers['x-payonce-task']} "
            "AND status = 'SUBMITTED'"
        )
    )
    return prefix + poll_path.format(json.loads(response.body)["request_id"])


def order_at_fal(run=""):
    return order(f"{run}/x_fal", "/a/b", "/a/b/requests/{}/status")


def poll(path):
    response = gateway.call(path)
    assert response.status == 200, response.body
    return json.loads(response.body)


class Polls(TestCase):
    def setUp(self):
        self.seen = v.script(vendor)
        v.server.poll = lambda _: (200, v.JSON, {"status": "processing"})
        self.path = order_at_fal()
        released.clear()
        self.addCleanup(released.set)

    def hold_relays(self, count):
        """They belong to a run, whose polls are always relayed."""
        path = order_at_fal(f"/run/{self._testMethodName}/1")
        for _ in range(count):
            self.addCleanup(gateway.send(path + "?held").close)
        v.wait(lambda: sum("held" in request.path for request in self.seen) == count)

    def test_a_few_pollers_get_the_vendor_s_response(self):
        v.wait(lambda: poll(self.path)["logs"], "the relays of another test to end")
        self.hold_relays(3)
        for _ in range(10):
            self.assertEqual(poll(self.path + "?logs=1")["logs"], LOGS)

    def test_a_crowd_gets_the_row(self):
        other = order("/x_replicate", "/models/a/b/predictions", "/predictions/{}")
        self.hold_relays(5)
        before = len(self.seen)
        for query in "", "?logs=1", "?logs=true":
            # fal's Python client requires these members.
            status = poll(self.path + query)
            self.assertEqual((status["status"], status["logs"], status["queue_position"]), ("IN_PROGRESS", [], 0))
        self.assertEqual(len(self.seen), before)
        self.assertEqual(gateway.call(self.path, headers={"authorization": "Bearer other"}).status, 404)
        self.assertEqual(poll(other)["logs"], LOGS)
        released.set()
        v.wait(lambda: poll(self.path)["logs"], "the vendor's response")

    @unittest.skipUnless(os.environ.get("NODE_PATH"), "needs NODE_PATH, see .ci/install")
    def test_fal_s_client_accepts_the_row(self):
        self.hold_relays(4)
        client = processes.serve(
            "node", "-e", CLIENT, gateway.url + "/x_fal", cleanup=self.addCleanup, stdout=subprocess.PIPE, text=True
        )
        self.assertIn("IN_PROGRESS 0\n", client.stdout)
        v.server.poll = lambda r: (
            200,
            v.JSON,
            {"status": "COMPLETED"} if r.path.endswith("/status") else {"text": "a"},
        )
        self.assertEqual(client.stdout.readlines()[-2:], ["COMPLETED 0\n", "a\n"])


if __name__ == "__main__":
    v.start()
    released = threading.Event()
    v.configure(
        v.kind("replicate", "replicate", "/replicate", OFFLINE),
        v.kind("fal", "fal", "/fal", OFFLINE + FAL, "model = 'a/b'  concurrency = 8"),
    )
    gateway = v.Gateway()
    unittest.main(warnings="ignore")

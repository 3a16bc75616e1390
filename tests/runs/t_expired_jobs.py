"""The vendors' own SDKs in a rerun, after the vendor has forgotten its jobs, streams and files."""

import itertools
import json
import os
import shutil
import threading
import unittest

from harness import processes, run_rig
from harness.account import finish_both, last_counts
from harness.testcase import TestCase, need
from mocks.server import Scripted
from mocks.tls_vendor import PNG

PYTHON, MODULES = os.environ.get("PAYONCE_SDK_PYTHON"), os.environ.get("NODE_PATH")
JSON, SSE = {"Content-Type": "application/json"}, {"Content-Type": "text/event-stream"}
KEYS = "REPLICATE_API_TOKEN", "FAL_KEY"
PROGRAM = """
import replicate
made = replicate.models.predictions.create(model="a/b", input={"prompt": "a fox"})
made.wait()
print(made.output)
print("".join(map(str, replicate.stream("a/b", input={"prompt": "an owl"}))))"""


class Vendor(Scripted):
    """It signs a file's URL anew each time.  payonce gets a result only after the program has."""

    def __init__(self):
        super().__init__(None)
        self.gate, self.jobs, self.charges, self.signatures = threading.Event(), {}, 0, itertools.count()

    def prediction(self, name, status):
        url = f"{self.url}/v1/predictions/{name}"
        return {
            "id": name,
            "model": "a/b",
            "version": "v",
            "status": status,
            "input": {},
            "logs": "",
            "output": [name, " says\n", " yes"] if status == "succeeded" else None,
            "urls": {"get": url, "cancel": f"{url}/cancel", "stream": f"{self.url}/streams/{name}"},
        }

    def order(self, path):
        self.charges += 1
        self.jobs[name := f"gen{self.charges}x"] = threading.Event()
        url = f"{self.url}/fal/a/b/requests/{name}"
        return (
            200,
            JSON,
            self.prediction(name, "starting")
            if "predictions" in path
            else {"request_id": name, "status": "IN_QUEUE", "response_url": url, "status_url": f"{url}/status"},
        )

    def respond(self, request):
        path = request.path.partition("?")[0]
        name = next((part for part in path.split("/") if part in self.jobs), None)
        if request.method == "POST":
            return self.order(path)
        if not name:
            return 200 if path.endswith(("/models", "/account")) else 404, JSON, {"detail": "not found"}
        status = {"request_id": name, "status": "COMPLETED", "logs": []}
        if path.startswith("/files/"):
            return 200, {"Content-Type": "image/png"}, PNG + f" the picture {name}".encode().rjust(40)
        if path.startswith("/streams/"):
            return (
                200,
                SSE,
                (f"event: output\nid: 1\ndata: {name} says\ndata:  yes\n\nevent: done\nid: 2\ndata: {{}}\n\n"),
            )
        if "/predictions/" in path:
            return 200, JSON, self.prediction(name, "succeeded")
        if "/status" in path:
            return (200, SSE, f"data: {json.dumps(status)}\n\n") if path.endswith("/stream") else (200, JSON, status)
        if "payonce" in request.headers.get("User-Agent", ""):
            self.jobs[name].wait(60)
        self.jobs[name].set()
        return (
            200,
            JSON | {"x-fal-request-id": name},
            {
                "timings": {"inference": 1},
                "seed": 1,
                "images": [{"width": 1, "url": f"{self.url}/files/{name}/a.png?signature={next(self.signatures)}"}],
            },
        )


class Reruns(TestCase):
    def check(self, calls, *command, more=()):
        before = vendor.charges
        first, _ = finish_both(site.start_run(self.id(), *command, more=more, keys=KEYS))
        self.assertIn(f"gen{before + 2}x says\n yes", first)
        processes.wait(lambda: not site.keepers(), "the jobs to be collected")
        vendor.jobs.clear()
        second, err = finish_both(site.start_run(self.id(), *command, more=more, keys=KEYS))
        self.assertEqual((second, last_counts(err), vendor.charges), (first, (calls, 0), before + calls))

    def test_through_a_base_url(self):
        self.check(2, PYTHON, "-c", PROGRAM, more=["--no-preload"])

    def test_through_the_preload(self):
        self.check(4, "node", "forgotten.mjs", "a fox")


if __name__ == "__main__":
    need(PYTHON and MODULES and shutil.which("node"), "the SDKs of .ci/install are not installed")
    vendor = Vendor()
    with run_rig.RunRig(vendor) as site:
        shutil.copy(run_rig.TEST_DIR / "forgotten.mjs", site.top)
        (site.top / "node_modules").symlink_to(MODULES)
        unittest.main(warnings="ignore")

"""`payonce run` in a sandbox: a program that names its vendor's host gets the mock, and never the vendor."""

import json
import os
import re
import subprocess
import sys
import unittest
import urllib.request

from harness import offline, testcase
from harness.account import last_counts
from harness.testcase import TestCase

OWN_KEY = "made-up:key-of-the-program"
FAL_SDK = """
const { fal } = require("@fal-ai/client");
const type = async ({ data }) => (await fetch(data.images[0].url)).headers.get("content-type");
(async () => {
    for (const prompt of process.argv.slice(1)) {
        if (prompt === "direct") console.log(await type(await fal.run("fal-ai/flux/schnell", { input: { prompt } })));
        else if (prompt === "upload") console.log(new URL(await fal.storage.upload(new Blob(["a"]))).protocol);
        else console.log(await type(await fal.subscribe("fal-ai/flux/dev", { input: { prompt } })));
    }
})().catch((error) => console.log(error.status));
"""
# Like fal's Python client, it follows the URLs of the response.  Its arguments are the URL and the key.
QUEUE = """
import json, sys, time, urllib.error, urllib.request
def ask(url, body=None):
    headers = {"Authorization": "Key " + sys.argv[2], "Content-Type": "application/json"}
    return json.load(urllib.request.urlopen(urllib.request.Request(url, body, headers)))
try:
    job = ask(sys.argv[1], b'{"prompt": "a fox", "mock": {"latency_ms": 0}}')
    while ask(job["status_url"])["status"] != "COMPLETED":
        time.sleep(0.05)
    print(urllib.request.urlopen(ask(job["response_url"])["images"][0]["url"]).headers["Content-Type"])
except urllib.error.HTTPError as error:
    print(error.code)
except urllib.error.URLError:
    print("left for the vendor")
"""
FLUX = "https://queue.fal.run/fal-ai/flux/dev"


def shell(*words, status=0, **variables):
    environment = {name: os.environ[name] for name in ("PATH", "NODE_PATH")} | {"PAYONCE_CONF": str(box.conf)}
    done = subprocess.run(words, capture_output=True, text=True, check=False, env=environment | variables)
    assert done.returncode == status, done
    return done.stdout.split("\n")[:-1], done.stderr


def run(name, *command, more=("--max-spend", "5"), **options):
    return shell(offline.PAYONCE, "run", name, *more, "--", *command, **options)


def queue(url=FLUX):
    return sys.executable, "-c", QUEUE, url, OWN_KEY


def charges():
    ledger = box.dir / "ledger.jsonl"
    return sum(json.loads(line)["accepted"] for line in ledger.read_text().splitlines()) if ledger.exists() else 0


class Runs(TestCase):
    def test_fals_sdk_needs_no_change_and_no_key(self):
        before = charges()
        for counts, key in ((0, 2), {"FAL_KEY": OWN_KEY}), ((2, 0), {}):
            out, err = run("sdk", "node", "-e", FAL_SDK, "fox", "direct", "upload", PAYONCE_KEY=box.key, **key)
            self.assertEqual((out, last_counts(err)), (["image/png", "image/png", "http:"], counts), err)
            self.assertNotIn("warning", err)
        self.assertEqual(charges(), before + 2)

    def test_the_limit_holds(self):
        before = charges()
        out, _ = run("poor", "node", "-e", FAL_SDK, "fox", more=("--max-spend", "0.001"), status=75)
        self.assertEqual((out, charges()), (["402"], before))

    def test_a_key_in_the_program_is_neither_adopted_nor_stored(self):
        for counts in (0, 1), (1, 0):
            out, err = run("own", *queue())
            self.assertEqual((out, last_counts(err)), (["image/png"], counts), err)
        self.assertEqual(subprocess.run(["grep", "-rlF", "-D", "skip", OWN_KEY, box.dir], check=False).returncode, 1)

    def test_a_vendor_without_a_kind_is_refused(self):
        for url in "https://api.bfl.ai/v1/flux-2-pro", "https://llm.example/v1/chat/completions":
            out, err = run("lacking", *queue(url), status=75, BFL_API_KEY=OWN_KEY)
            self.assertEqual(out, ["424"])
            self.assertIn("does not get BFL_API_KEY", err)
            self.assertNotIn(OWN_KEY, err)
            advice = re.search(r'(?ms)^    (\S+payonce run .*--keep .*?"\$BFL_API_KEY")$', err)[1]
            for _ in range(2):
                self.assertEqual(shell("sh", "-c", advice, BFL_API_KEY=OWN_KEY)[0], ["left for the vendor"])

    def test_another_key_is_no_owner(self):
        script = "echo $FAL_KEY ${PAYONCE_PRELOAD-none}"
        out, err = run("guest", "sh", "-c", script, PAYONCE_KEY="any", FAL_KEY=OWN_KEY)
        self.assertEqual(out, ["payonce-withheld none"])
        self.assertIn("the key that the sandbox has printed", err)

    def test_the_printed_key_is_one_client_under_any_scheme(self):
        script = """curl -so /dev/null -w '%{http_code}\n' $PAYONCE_RUN_URL/fal/fal-ai/flux/dev --json '{"prompt": "a"}' \
            -H "Authorization: Key $PAYONCE_KEY" """
        self.assertEqual(run("scheme", "sh", "-c", script, more=("--max-spend", "0.001"), status=75)[0], ["402"])

    def test_the_printed_key_sets_a_customers_limit(self):
        url, body = f"{box.url}/payonce/v1/customers/ann/limit", json.dumps({"amount": 250}).encode()

        def put(key):
            headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
            with urllib.request.urlopen(urllib.request.Request(url, body, headers, method="PUT")) as response:
                return json.load(response)

        self.assertEqual([float(limit["limit"]) for limit in put(box.key)["limits"]], [250])
        with self.assertRaisesRegex(urllib.error.HTTPError, "403") as refused:
            put("any")
        refused.exception.close()


if __name__ == "__main__":
    testcase.need_programs("node")
    testcase.need("NODE_PATH" in os.environ, "the SDKs of .ci/install are not installed")
    offline.enter()
    box = offline.Sandbox("").start()
    box.lengthen_lease()
    unittest.main()

"""Batches and runs of 0.6.0 and 0.7.0 keep their models, hosts and keys, while new ones get today's."""

import pathlib
import re
import subprocess
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.testcase import TestCase
from mocks.media_vendor import MediaVendor

TESTS = pathlib.Path(__file__).resolve().parents[1]
FLARE = "gpt-image-2.6-flare"
CHINA, BYTEPLUS = "ark.cn-beijing.volces.com", "ark.ap-southeast.bytepluses.com"
# Posts to each URL with the key in that variable, and prints the response.
PROGRAM = """
import json, os, sys, urllib.request
for variable, url, model in (word.split() for word in sys.argv[1:]):
    request = urllib.request.Request(url, json.dumps({"model": model, "prompt": variable}).encode(), {
        "Authorization": "Bearer " + os.environ[variable], "Content-Type": "application/json"})
    print("got", json.load(urllib.request.urlopen(request, timeout=60))["data"])
"""


class Batches:
    def setUp(self):
        self.user, self.media_vendor = home.Home(is_prepared=False), MediaVendor()
        self.addCleanup(self.user.close)
        self.user.environment |= self.media_vendor.variables()
        self.old = home.released_path(self.release)

    def start(self, model, out, rows, *more, **variables):
        self.user.write(f"{out}.csv", "prompt\n" + "".join(f"{row}\n" for row in rows))
        return self.user.start(
            "payonce", "batch", model, f"{out}.csv", "--out", out, "--real-money", "--yes", *more, **variables
        )

    def batch(self, *words, **variables):
        return finish(self.start(*words, **variables), None)

    def test_default_model(self):
        media_vendor, rows = self.media_vendor, ["a", "lost", "c", "d"]
        self.batch("openai_image", "old", rows, "--limit", "2", PATH=self.old)
        self.batch("openai_image", "moved", "x", "--dedupe", "same", PATH=self.old)
        self.user.await_stop()
        self.assertEqual(media_vendor.take(), [(row, "gpt-image-2") for row in ("a", "lost", "x")])
        self.batch("openai_image", "old", rows)
        self.batch("openai_image", "elsewhere", "xy", "--dedupe", "same")
        self.assertEqual(media_vendor.take(), [(row, "gpt-image-2") for row in "cdy"])
        for rows_now in "n", "no":
            self.batch("openai_image", "new", rows_now)
        self.assertEqual(media_vendor.take(), [("n", FLARE), ("o", FLARE)])
        self.user.write(
            "ends.conf",
            f"""provider openai_image {{ cost {{ rates = 'model gpt-image-2
            ends=2000-01-01 successor={FLARE}' }} }}""",
        )
        for expected in [("e", FLARE)], []:
            self.batch("openai_image", "old", [*rows, "e"], "--settings", "ends.conf", "--model", FLARE)
            self.assertEqual(media_vendor.take(), expected)
        self.assertEqual(len(list(self.user.dir.glob("old/*.png"))), 4)

    def host_of(self, out, **variables):
        """The proxy refuses the connection, so the batch is ended while it waits."""
        self.media_vendor.hosts.clear()
        process = self.start("ark", out, "a", "--model", "seedance-1-5-pro-251215", **variables)
        home.read_until(process, "job  ")
        processes.wait(lambda: self.media_vendor.hosts, "a connection")
        process.terminate()
        finish(process, None)
        self.user.await_stop()
        return set(self.media_vendor.hosts)

    def test_host(self):
        self.assertEqual(self.host_of("old", PATH=self.old), {CHINA})
        for out, host in ("old", CHINA), ("new", BYTEPLUS), ("new", BYTEPLUS), ("old", CHINA):
            self.assertEqual(self.host_of(out), {host})


class Release06(Batches, TestCase):
    release = "a806b6b2"


class Release13(TestCase):
    release = "38782c24"
    setUp, start, batch = Batches.setUp, Batches.start, Batches.batch

    def test_a_batch_keeps_the_former_seedream(self):
        self.user.write("ark.conf", self.media_vendor.redirect("ark_image"))
        self.batch("ark_image", "old", "a", "--settings", "ark.conf", PATH=self.old)
        self.user.await_stop()
        self.batch("ark_image", "old", "ab", "--settings", "ark.conf")
        self.batch("ark_image", "new", "c", "--settings", "ark.conf")
        former, current = "doubao-seedream-5-0-260128", "doubao-seedream-5-0-pro-260628"
        self.assertEqual(self.media_vendor.take(), [("a", former), ("b", former), ("c", current)])


class Release07(Batches, TestCase):
    release = "f8e59107"

    def test_speech_keeps_its_keys(self):
        self.user.write("fal.conf", self.media_vendor.redirect("fal"))
        order = (
            "fal-ai/minimax/speech-02-hd",
            "speech",
            ["a", "lost", "c"],
            "--prompt",
            "{{prompt}}",
            "--settings",
            "fal.conf",
        )
        self.batch(*order, "--limit", "2", PATH=self.old)
        self.user.await_stop()
        self.batch(*order)
        self.assertEqual(self.media_vendor.bought[2:], [{"text": "c"}])
        self.batch(*order, "--retry")
        self.assertEqual(self.media_vendor.bought[3:], [{"text": "a"}])

    def test_unlisted_calls_are_replayed(self):
        media_vendor = self.media_vendor
        calls = [
            f"XAI_API_KEY {media_vendor.url}/x/v1/images/generations grok-imagine-image",
            f"XAI_API_KEY {media_vendor.url}/x/v1/images/edits grok-imagine-image",
            f"ARK_API_KEY {media_vendor.url}/a/api/v3/images/generations seedream-4-5-251128",
            f"OPENROUTER_API_KEY {media_vendor.url}/o/api/v1/images bytedance-seed/seedream-5-5",
        ]

        def run(name, *more, **variables):
            images = [] if variables else ["_image"]
            self.user.write(
                "vendors.conf",
                "".join(
                    media_vendor.redirect(*(vendor + api for api in apis + images), path=path)
                    for vendor, apis, path in (
                        ("xai", ["", "_chat", "_responses"], "/x/v1"),
                        ("ark", [""], "/a/api/v3"),
                        ("openrouter", ["", "_chat"], "/o/api/v1"),
                    )
                ),
            )
            return self.user.run(
                name, "python3", "-c", PROGRAM, *calls, more=["--settings", "vendors.conf", *more], **variables
            )

        # That release sent an unlisted call through the proxy, even to loopback.
        before = run("old", "--stop", PATH=self.old, HTTPS_PROXY=None, GEMINI_API_KEY=None, FAL_KEY=None)
        self.user.await_stop()
        after = run("old")
        self.assertEqual((counts(before), counts(after), len(media_vendor.bought)), ((0, 4), (4, 0), 4))
        self.assertEqual(re.findall("got .*", after), re.findall("got .*", before))
        calls.append(f"XAI_API_KEY {media_vendor.url}/x/v1/unlisted none")
        self.assertIn("$0.15", run("new", "--max-spend", "1", "--price", "/x/v1/unlisted=0"))

    def test_each_former_default_is_listed(self):
        table = (TESTS.parent / "frontend/instance/command/defaults.c").read_text()
        changes = subprocess.run(
            ["git", "-C", TESTS.parent, "diff", self.release, "--", "etc/providers.d"],
            text=True,
            stdout=subprocess.PIPE,
            check=True,
            timeout=60,
        ).stdout
        formers = re.findall(r'(?m)^-#\tkind \w+ \{ provider = (\w+) +model = "(.*?)"', changes)
        self.assertTrue(formers)
        for provider, model in formers:
            self.assertIn(f'{{ "{provider}", "{model}" }}', table)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

"""Whole jobs with one's own key and no installed service."""

import json
import os
import shutil
import signal
import subprocess
import unittest
import urllib.error
import urllib.request

from harness import processes
from harness.batch_rig import TEST_DIR, BatchRig
from harness.testcase import TestCase
from mocks.image_vendor import png, request_of


class Shop(TestCase):
    def test_500_rows_with_photos_five_failures_and_a_kill(self):
        rig = BatchRig()
        prompts = {f"SKU-{n:04}": f"{'flaky ' * (n % 100 == 7)}mug {n}" for n in range(500)}
        prompts |= {"SKU-0020": "a lost mug", "SKU-0120": "a dropped mug"}
        for name in prompts:
            rig.write(f"{name}.png", png(name.encode() * 2000))
        rows = [f"{name};{prompt};@{name}.png" for name, prompt in prompts.items()]
        rig.write("shop.csv", "\r\n".join(["name;prompt;image_url", *rows]))
        batch = (
            "batch",
            "fal",
            "shop.csv",
            "--out",
            "out",
            "--real-money",
            "--yes",
            "--concurrency",
            32,
            "--model",
            "a/b",
            "--estimate",
            "0.03",
        )
        with rig.payonce(*batch) as first:
            try:
                processes.wait(lambda: len(rig.bought) >= 250 or first.poll() is not None)
                (state,) = rig.dir.glob(".local/state/payonce/runs/batches/*")
                os.kill(int((state / "state/payonced.pid").read_text().split()[0]), signal.SIGKILL)
            finally:
                first.kill()
            self.assertIn("500 tasks, about $15.00", first.communicate()[0])
        # Workers that had won their marks still send.  The instance ends after them.
        subprocess.run(["flock", state / "sandbox.lock", "true"], check=True)
        sent = len(rig.bought)
        self.assertRegex(rig.verb(*batch, "--dry-run"), r"to buy  (\d+) tasks.*\n +including \1 that an earlier start")
        self.assertTrue(len(rig.bought) == sent < 500)

        rig.write("shop.csv", "\n".join(["name;prompt;image_url", *reversed(rows)]))
        rig.verb(*batch, status=1)
        parked = [r for r in rig.results("out").values() if r["status"] == "parked"]
        self.assertGreaterEqual(len(parked), 2)
        # What a person would find in the vendor's dashboard.
        ids = {json.loads(body)["prompt"]: n for n, body in enumerate(rig.bought)}
        rig.serve(state)
        for row in parked:
            n = ids.get(prompts[row["name"]])
            how = ("requeue", "--force") if n is None else ("adopt", "--request-id", n)
            rig.verb("resolve", row["task"], *how, "--actor", "shop", "--note", "checked")
        rig.stop()
        self.assertIn("5 failed, 495 of 500 done", rig.verb(*batch, status=1))
        self.assertIn("500 of 500 done", rig.verb(*batch, "--retry"))
        self.assertEqual(len(rig.bought), 505)
        self.assertEqual(len(list(rig.dir.glob("out/*.png"))), 500)
        for name, row in rig.results("out").items():
            request = request_of(rig.dir / "out" / row["file"])
            self.assertEqual((row["file"], request["prompt"]), (f"{name}.png", prompts[name]))
            self.assertEqual(rig.uploads[request["image_url"]], png(name.encode() * 2000))
        self.assertFalse((state / "secrets/fal").exists())
        rig.verb("sandbox", state, status=1)
        self.assertIn("created with --real-money", rig.stderr)

    def test_usual_key_variable_wins(self):
        rig = BatchRig()
        rig.write("rows.csv", "prompt\na fox\n")
        for state, usual, other in ("a", "not-a:key", "wrong"), ("b", "", "not-a:key"):
            rig.environment.update(FAL_KEY=usual, FAL_API_KEY=other)
            rig.verb("batch", "fal", "rows.csv", "--out", f"out-{state}", "--real-money", "--yes", "--state", state)
            self.assertTrue((rig.dir / f"out-{state}/1.png").exists())

    def test_text_results_keys_and_the_gateway(self):
        rig = BatchRig()
        rig.write("rows.csv", "name,prompt\nhello,Say hello\n")
        batch = (
            "batch",
            "groq",
            "rows.csv",
            "--out",
            "out",
            "--real-money",
            "--yes",
            "--state",
            "s",
            "--template",
            '{"messages":[{"role":"user","content":"{{prompt}}"}]}',
            "--key-file",
            "key",
        )
        rig.write("key", "wrong")
        self.assertRegex(rig.verb(*batch, status=1), "(?s)waiting for a hold to end.*http 401.*Correct the key")
        self.assertIn("concurrency 8", rig.stderr)
        rig.write("key", '# Groq\r\nexport GROQ_API_KEY="not-a:key" # new\r\n \r\n'.encode("utf-16"))
        rig.verb(*batch)
        self.assertEqual((rig.dir / "out/hello.txt").read_bytes(), "Grüße\n".encode())
        rig.serve("s", "groq")
        self.addCleanup(rig.stop)

        def post(key):
            try:
                with urllib.request.urlopen(
                    urllib.request.Request(
                        rig.gateway + "chat/completions",
                        b'{"model":"other","messages":[]}',
                        {"Authorization": f"Bearer {key}", "Content-Type": "application/json"},
                    )
                ) as response:
                    return response.status
            except urllib.error.URLError as error:
                return getattr(error, "code", None)

        processes.wait(lambda: post("any"))
        self.assertEqual((post("any"), post((rig.dir / "s/gateway.key").read_text())), (401, 200))
        self.assertEqual(len(rig.bought), 2)

    def test_parked_rows_without_a_service(self):
        rig = BatchRig()

        def run(name, answers, *args):
            rig.write(f"{name}.csv", f"prompt\ndropped {name}\n")
            keyboard, terminal = os.openpty()
            os.write(keyboard, answers)
            process = rig.payonce(
                "batch",
                "fal",
                f"{name}.csv",
                "--out",
                name,
                "--real-money",
                "--estimate",
                "0.03",
                *args,
                stdin=terminal,
                stderr=subprocess.STDOUT,
            )
            return process.communicate(timeout=120)[0], process.returncode

        self.assertRegex(run("a", b"y\n", "--yes")[0], "1 parked(.|\n)*--retry-parked")
        text, status = run("a", b"\ny\n", "--retry-parked")
        self.assertRegex(text, r"automatically(.|\n)*at risk 1 task, about \$0.03")
        self.assertEqual((status, len(rig.bought)), (0, 1))
        rig.payonce("rebuy", "yes").communicate(timeout=120)
        text, status = run("b", b"y\n")
        self.assertEqual((status, len(rig.bought), "automatically" in text), (0, 2, False))

    def test_an_outage_does_not_end_the_batch(self):
        rig = BatchRig()
        rig.write("rows.csv", "prompt\ndropped 1\ndropped 2\ndropped 3\nfine\n")
        self.assertIn(
            "3 parked, 1 of 4 done",
            rig.verb("batch", "fal", "rows.csv", "--out", "out", "--real-money", "--yes", "--concurrency", 1, status=1),
        )

    def test_console(self):
        if not (shutil.which("chromium") and shutil.which("node")):
            print("SKIP: the console test needs chromium and node")
            self.skipTest("no browser")
        rig = BatchRig('kind image { provider = fal model = "a/b" estimate = "0.03" concurrency = 32 }')
        rig.serve("state")
        self.addCleanup(rig.stop)
        rig.write(
            "rows.csv",
            "name,prompt\nx,lost\n"
            + "".join(f"SKU-{n},a {'flaky ' * (n > 66)}<i>mug</i> on table {n}\n" for n in range(70)),
        )
        rig.verb("batch", "image", "rows.csv", "--out", "out", "--yes", "--customer", "a&b", status=1)
        rig.verb("enqueue", "image", "{}", "--at", "2h", "--job", 1)
        subprocess.run(
            ["node", TEST_DIR / "pages.mjs", shutil.which("chromium"), rig.dir / "profile", rig.console],
            check=True,
            timeout=300,
        )
        self.assertIn("1 parked, 70 of 71 done", rig.verb("watch", "--job", 1, status=1))
        self.assertEqual(len(rig.bought), 74)


if __name__ == "__main__":
    unittest.main()

"""A request that keeps failing is shown by every command, and a lasting refusal ends a batch."""

import base64
import collections
import fcntl
import json
import os
import pathlib
import pty
import re
import shutil
import signal
import subprocess
import threading
import unittest
import urllib.request

from harness import processes
from harness.batch_rig import BatchRig
from harness.testcase import TestCase
from mocks.batch_apis import Batches
from mocks.image_vendor import Vendor
from mocks.text_vendor import respond

CLIP = ["batch", "fal", "rows.jsonl", "--model", "a/b", "--out", "out", "--yes"]
PAGE = "<!doctype html><title>Guest network</title>"


class Moody(Vendor):
    """While rig.fault is (pattern, status, body), the matching requests get that response."""

    def do_GET(self):
        rig, body = self.server.rig, self.body()
        pattern, status, error = rig.fault or ("^$", 0, "")
        if re.search(pattern, f"{self.command} {self.path}"):
            rig.failures += 1
            text = error if isinstance(error, str) else json.dumps({"error": error})
            return self.reply(status, text.replace("#", f"req_{rig.failures} for {self.headers['Authorization']}"))
        if rig.batches.serve(self, body):
            return None
        if self.path.endswith("/models"):
            return self.reply(200, {"data": []})
        with rig.lock:
            status, body = self.route(rig, body)
        return self.send(status, {"Content-Type": "application/json"} if isinstance(body, dict) else {}, body)

    do_POST = do_DELETE = do_GET


class Output:
    def __init__(self, file):
        self.text = ""
        self.thread = threading.Thread(target=self.read, args=(file,), daemon=True)
        self.thread.start()

    def read(self, file):
        with file:
            try:
                for line in file:
                    self.text += line
            except OSError:  # The other side of a terminal was closed.
                pass

    def wait(self, text):
        assert processes.poll(lambda: text in " ".join(self.text.split()), 60), (text, self.text)


class Case(TestCase):
    def setUp(self):
        self.rig = rig = BatchRig()
        self.bills = collections.Counter()
        rig.vendor.RequestHandlerClass, rig.fault, rig.failures = Moody, None, 0
        rig.batches = Batches(self.answer)
        often = "batch { interval = 0.1 }"
        rig.write(
            "loopback.conf",
            (rig.dir / "loopback.conf")
            .read_text()
            .replace("provider groq {", f'provider gemini {{ base = "{rig.base}" {often} }}\nprovider groq {{ {often}'),
        )
        rig.write("rows.jsonl", '{"prompt": "a fox"}\n')
        rig.write("rows.csv", "name,text\na,one\nb,two\n")

    def answer(self, path, request, _):
        self.bills[json.dumps(request)] += 1
        return respond(path, "yes", "", 1)

    def half(self, provider):
        return [
            "batch",
            provider,
            "rows.csv",
            "--model",
            "m",
            "--prompt",
            "{{text}}",
            "--out",
            "out",
            "--yes",
            "--real-money",
            "--half-price",
        ]

    def follow(self, *words):
        process = self.rig.payonce(*words, stderr=subprocess.STDOUT)
        self.addCleanup(lambda: (process.terminate(), process.wait(), process.stdin.close()))
        return process, Output(process.stdout)

    def page(self, path):
        login, host = re.match("http://(.*)@(127.0.0.1:[0-9]+)", self.rig.console).groups()
        with urllib.request.urlopen(
            urllib.request.Request(
                f"http://{host}{path}", headers={"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
            )
        ) as page:
            return page.read().decode()

    def interrupt(self, process, output):
        """Returns the closing lines."""
        before = len(output.text)
        process.send_signal(signal.SIGINT)
        process.wait()
        output.thread.join()
        return output.text[before:]


class Service(Case):
    def setUp(self):
        super().setUp()
        self.rig.serve("state")
        self.addCleanup(self.rig.stop)

    def column(self, name):
        return self.rig.sql(f"SELECT {name} FROM payonce.generation_task WHERE id = 1")

    def await_failures(self, count):
        first = self.rig.failures
        processes.wait(lambda: self.rig.failures >= first + count, "more failures")

    def test_a_row_that_ends_during_an_interrupt_is_not_reported_as_saved(self):
        rig = self.rig
        rig.fault = "/status$", 500, {"message": "Not now"}
        process, output = self.follow(*CLIP)
        output.wait("Not now")
        # The command locks its directory after it has read the rows for the last time.
        directory = os.open(rig.dir / "out", os.O_RDONLY)
        self.addCleanup(os.close, directory)
        fcntl.flock(directory, fcntl.LOCK_EX)
        process.terminate()
        processes.wait(
            lambda: re.search(f"-> FLOCK .* {process.pid} ", pathlib.Path("/proc/locks").read_text()),
            "the command to wait for its directory",
        )
        rig.fault = None
        processes.wait(lambda: self.column("status") == "SUCCEEDED", "the result")
        fcntl.flock(directory, fcntl.LOCK_UN)
        self.assertEqual(process.wait(), 1)
        output.thread.join()
        self.assertIn("1 row is not finished", output.text)
        self.assertNotIn("1 of 1 done", output.text)
        for _ in range(2):
            self.assertIn("1 of 1 done", rig.verb(*CLIP))
        self.assertEqual((len(rig.bought), len(list(rig.dir.glob("out/*.png")))), (1, 1))

    def test_every_command_shows_it_until_it_ends(self):
        rig, want = self.rig, "poll: http 500: Trouble with req_"
        rig.fault = "/status$", 500, {"message": "Trouble with # <b>"}
        batch = self.follow(*CLIP)[1]
        batch.wait(want)
        watch, watch_json = self.follow("watch", "1")[1], self.follow("watch", "1", "--json")[1]
        watch.wait(want)
        watch_json.wait(want)
        for words in ["show", "1"], ["show", "--job", "1"], ["status"]:
            self.assertIn(want, rig.verb(*words))
            self.assertIn(want, rig.verb(*words, "--json"))
        for path in "/task/1", "/job/1", "/live":
            self.assertRegex(self.page(path), f"{want}.* &lt;b&gt;")
        written = self.column("xmin, last_error")
        self.assertNotIn("not-a:key", written)
        self.await_failures(2)
        self.assertEqual(self.column("xmin, last_error"), written)
        rig.fault = "/status$", 200, {"message": "x"}
        processes.wait(lambda: self.column("last_error") == "poll: http 200: x", "the new cause")
        rig.fault = "/status$", 200, '{"status": "IN_PROGRESS"}'
        processes.wait(lambda: self.column("status, last_error") == "SUBMITTED|", "its removal")
        rig.fault = "GET /files/", 200, PAGE
        batch.wait("download: http 200: an HTML page")
        rig.fault = None
        processes.wait(lambda: self.column("status, last_error") == "SUCCEEDED|", "the result")

    def test_a_terminal_wraps_it(self):
        self.rig.fault = "/status$", 500, {"message": "word " * 30 + "end of the message"}
        ours, theirs = pty.openpty()
        subprocess.run(["stty", "cols", "60"], stdin=theirs, check=True)
        process = processes.start(
            os.path.abspath("payonce"),
            *CLIP,
            user=processes.ordinary("postgres"),
            cwd=self.rig.dir,
            env=self.rig.environment,
            stdout=theirs,
        )
        self.addCleanup(lambda: (process.kill(), process.wait()))
        os.close(theirs)
        screen = Output(os.fdopen(ours))
        screen.wait("end of the message \x1b[")
        frame, erased = re.search(r"([^\x1b]*message\n)\x1b\[(\d+)A", screen.text).groups()
        self.assertEqual(int(erased), frame.count("\n"))
        self.assertLessEqual(max(map(len, frame.splitlines()[1:])), 60)

    def test_a_parked_task_keeps_it_until_a_purge(self):
        self.rig.fault = "GET /files/", 410, {"message": "The fox has left"}
        self.assertIn("download: http 410: The fox has left", self.rig.verb(*CLIP, status=1))
        self.assertIn("download: http 410: The fox has left", self.column("detail"))
        self.rig.verb("resolve", "1", "failed", "--actor", "ann", "--note", "a test")
        self.rig.sql("UPDATE payonce.generation_task SET last_error = detail")
        self.rig.sql("SELECT payonce.purge_content(ARRAY[1::bigint])")
        self.assertNotIn("has left", self.column("generation_task"))

    def test_a_deadline_that_passed_unwatched(self):
        self.rig.fault = "/status$", 200, '{"status": "IN_PROGRESS"}'
        self.rig.verb(*CLIP, "--no-wait")
        processes.wait(lambda: self.column("status") == "SUBMITTED", "the submit")
        self.rig.sql("""UPDATE payonce.generation_task SET poll_deadline_at = now() - interval '1 day',
            submitted_at = now() - interval '3 days'""")
        self.rig.stop()
        self.rig.fault = "/status$", 503, {"message": "Not yet"}
        self.rig.serve("state")
        processes.wait(lambda: self.column("last_error"), "a failed poll")
        self.assertEqual(self.column("status"), "SUBMITTED")
        self.rig.fault = None
        self.rig.verb(*CLIP)
        self.assertEqual(len(self.rig.bought), 1)


class VendorBatch(Case):
    def test_the_job_page_has_one_line_for_it(self):
        rig = self.rig
        rig.serve("state", "groq")
        self.addCleanup(rig.stop)
        rig.fault = "GET /batches/", 502, {"message": "No"}
        self.follow(*(word for word in self.half("groq") if word != "--real-money"))[1].wait("poll: http 502: No")
        page = self.page("/job/1")
        self.assertEqual(len(re.findall(r"Vendor batch \d+</a>: [^<]*2 of 2 rows open", page)), 1, page)
        self.assertIn("poll: http 502: No", page)


class RealMoney(Case):
    def finish(self, words):
        self.rig.fault = None
        self.rig.verb(*words)
        self.assertEqual(list(self.bills.values()), [1, 1])

    def test_closing_lines_repeat_it(self):
        for pattern, status, want in (
            ("POST /batches", 429, "create: http 429: No"),
            ("GET /batches/", 502, "poll: http 502: No"),
        ):
            self.rig.fault = pattern, status, {"message": "No", "type": "server_error"}
            process, output = self.follow(*self.half("groq"))
            output.wait(f"2 tasks (groq): {want}")
            self.assertIn(want, self.interrupt(process, output))
        self.finish(self.half("groq"))

    def test_a_plan_without_vendor_batches(self):
        self.rig.environment["GEMINI_API_KEY"] = "not-a:key"
        for provider, pattern, status, want in (
            ("groq", "POST /files", 403, "upload"),
            ("gemini", ":batchGenerate", 400, "create"),
        ):
            with self.subTest(provider):
                self.rig.fault = pattern, status, {"message": "Not on this plan", "status": "FAILED_PRECONDITION"}
                words = [*self.half(provider), "--state", provider]
                error = json.loads(self.rig.verb(*words, "--json", status=1).splitlines()[-1])["errors"][0]
                self.assertEqual((error["tasks"], error["last_error"]), (2, f"{want}: http {status}: Not on this plan"))
                self.finish(words)
                self.bills.clear()
                shutil.rmtree(self.rig.dir / "out")

    def test_a_key_that_is_refused_for_polls(self):
        self.rig.fault = "GET /batches/", 401, {"message": "Wrong key"}
        self.assertIn("poll: http 401: Wrong key", self.rig.verb(*self.half("groq"), status=1))
        self.finish(self.half("groq"))

    def test_an_empty_account_ends_even_a_batch_of_one_row(self):
        rig, words = self.rig, [*CLIP, "--real-money"]
        rig.fault = "POST /a/b", 402, {"message": "Add credits"}
        for _ in range(2):
            before = rig.failures
            self.assertRegex(rig.verb(*words, status=1), "(?s)Add credits.*refuses the key or the account")
            self.assertGreater(rig.failures, before)
        rig.fault = None
        for _ in range(2):
            self.assertIn("1 of 1 done", rig.verb(*words))
        self.assertEqual(len(rig.bought), 1)

    def test_a_page_instead_of_a_vendor_batch(self):
        self.rig.fault = "POST /batches", 200, PAGE
        out = self.rig.verb(*self.half("groq"), status=1)
        self.assertRegex(out, "(?s)create: http 200: an HTML page.*2 parked")

    def test_run(self):
        del self.rig.environment["GROQ_API_KEY"]
        self.rig.fault = "GET /files/", 503, {"message": "Not now"}
        process, output = self.follow(
            "run",
            "r",
            "--real-money",
            "--",
            "/usr/bin/python3",
            "-c",
            """if True:
            import os, signal, urllib.request
            urllib.request.urlopen(urllib.request.Request(os.environ["PAYONCE_RUN_URL"] + "/fal/a/b", b"{}", {
                "Authorization": "Key " + os.environ["PAYONCE_KEY"], "Content-Type": "application/json"}))
            signal.pause()""",
        )
        output.wait("download: http 503: Not now")
        self.assertIn("download: http 503: Not now", self.interrupt(process, output), output.text)


if __name__ == "__main__":
    unittest.main()

"""Sent requests are collected after their batch has ended, or else have a deadline (frontend/instance/keeper/drain.c)."""

import datetime
import html
import json
import re
import shutil
import signal
import threading
import unittest

from harness import home, processes
from harness.account import finish
from harness.two_projects import Noting, Projects

TOKEN = "made-up-replicate-key-0003"
CLIPS = {"provider": "replicate", "request": ("--model", "a/b")}
COLLECTING = "being collected in the background"
PREDICT = home.replicate('r models/a/b/predictions -d "$1"', '{"input": {"prompt": "tag1 held"}}')


class Slow(Noting):
    """The response to a "late" prediction waits for the gate."""

    def predict(self):
        if "late" in self.text:
            self.pause(self.tag)
        super().predict()


class Clips(Projects):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.h.environment |= {"REPLICATE_API_TOKEN": TOKEN, "REPLICATE_BASE_URL": cls.vendor.url}
        cls.vendor.RequestHandlerClass = Slow

    def setUp(self):
        super().setUp()
        self.vendor.refuses_reads = False

    def clips(self, out, tags, *more, **variables):
        return self.start(out, tags, "--concurrency", "1", *more, **CLIPS | variables)

    def interrupt(self, out, tags, *more, how=signal.SIGINT, **variables):
        """Ends a batch whose first row is at the vendor, and returns what it has printed."""
        process = self.begin(out, tags, *more, **CLIPS | variables)
        process.send_signal(how)
        text = finish(process, -how if how == signal.SIGKILL else 1)
        self.await_drain()
        return text

    def let_it_end(self):
        """The vendor finishes its jobs, and forgets them when the instance has stopped."""
        self.vendor.gate.set()
        self.h.await_stop()
        self.assertEqual(self.h.files_with(TOKEN), [])
        self.vendor.jobs.clear()

    def assert_deadline(self, text):
        """Replicate keeps a result for an hour."""
        match = re.search(r"Continue by (\S+ \S+) UTC", text)
        self.assertTrue(match, text)
        left = datetime.datetime.fromisoformat(match[1] + "+00:00") - datetime.datetime.now(datetime.timezone.utc)
        self.assertTrue(datetime.timedelta(minutes=50) < left <= datetime.timedelta(hours=1), text)

    def results(self, out):
        return "".join(path.read_text() for path in sorted((self.h.dir / out).glob("*.txt")))


class Collection(Clips):
    def test_each_signal(self):
        for how, more in (
            (signal.SIGINT, ()),
            (signal.SIGKILL, ()),
            (signal.SIGHUP, ("--state", "own")),
            (signal.SIGTERM, ("--state", "own")),
        ):
            with self.subTest(how.name):
                self.setUp()
                tags = ["tag1 held", "tag2"]
                text = self.interrupt(how.name, tags, *more, how=how)
                self.assertEqual(COLLECTING in text, how != signal.SIGKILL, text)
                self.assertNotIn("hold", text)
                self.let_it_end()
                self.assertEqual(self.bill(), ["tag1"])
                finish(self.clips(how.name, tags, *more))
                self.assertIn(self.vendor.charges["tag1"][0], self.results(how.name))
                self.assertEqual(self.bill(), ["tag1", "tag2"])

    def test_an_id_that_arrives_after_the_kill(self):
        self.interrupt("late", ["tag1 late"], how=signal.SIGKILL)
        self.let_it_end()
        finish(self.clips("late", ["tag1 late"]))
        self.assertEqual(self.bill(), ["tag1"])

    def test_no_later_step_is_bought(self):
        steps = {
            name: {"kind": "replicate", "model": "a/b", "input": {"prompt": prompt}}
            for name, prompt in (("still", "{{tag}}"), ("clip", "tag2"))
        }
        steps["clip"]["after"] = ["still"]
        request = "--template", json.dumps({"steps": steps})
        self.interrupt("steps", ["tag1 held"], how=signal.SIGKILL, request=request)
        self.let_it_end()
        self.assertEqual(self.bill(), ["tag1"])
        finish(self.clips("steps", ["tag1 held"], request=request))
        self.assertEqual(self.bill(), ["tag1", "tag2"])

    def test_nothing_is_bought_again(self):
        """One job keeps the instance running while another row gets an error that may have been billed."""
        self.h.write(
            "again.conf",
            "unknown { by = ann  below = 1  per_day = 1 }\nprovider replicate { find { retry_for = 1 } }\n",
        )
        release = threading.Event()

        class Losing(Slow):
            def predict(self):
                if "tag2" not in self.text or release.is_set():
                    return super().predict()
                release.wait()
                return self.reply(500, {"detail": "no"})

        self.addCleanup(setattr, self.vendor, "RequestHandlerClass", Slow)
        self.addCleanup(release.set)
        self.vendor.RequestHandlerClass = Losing
        self.vendor.gate.clear()
        tags, options = ["tag1 held", "tag2"], ("--settings", "again.conf", "--estimate", "0.01")
        batch = self.start("again", tags, *options, **CLIPS)
        processes.wait(lambda: "tag1" in self.vendor.reached and self.vendor.charges["tag2"], "both rows")
        batch.kill()
        self.await_drain()
        release.set()
        processes.wait(lambda: "parked" in self.h.verb("list", "--state", "again"), "the park")
        self.let_it_end()
        self.assertEqual(self.bill(), ["tag1", "tag2"])
        self.batch("again", tags, *options, **CLIPS)
        self.assertEqual(self.bill(), ["tag1", "tag2", "tag2"])


class Deadlines(Clips):
    def test_a_power_cut(self):
        h, state = self.h, ("--state", "cut")
        self.begin("cut-out", ["tag1 held", "tag2"], *state, **CLIPS)
        processes.wait(lambda: '"sent": 1' in (h.dir / "cut/totals.json").read_text(), "the totals")
        self.cut_power()
        self.assert_deadline(status := h.verb("status"))
        self.assert_deadline(self.paste(status, "cut-out has an instance of its own"))
        console = h.start("payonce", "console", *state)
        url = re.search(r"http://\S+", home.read_until(console, "Ctrl-C"))[0]
        self.assert_deadline(html.unescape(finish(h.start("curl", "-sSf", url))))
        self.assert_deadline(h.verb("status", *state))
        (stopped,) = json.loads(h.verb("--json", "status", *state))["stopped"]
        self.assertEqual((stopped["tasks"], stopped["uncollected"], stopped["collect_by"][:2]), (2, 1, "20"))
        # As an earlier release would have left it, two hours ago.
        h.sql(
            "UPDATE payonce.kind SET fetch_within_s = NULL; SET session_replication_role = replica; UPDATE "
            "payonce.generation_task SET submit_started_at = submit_started_at - interval '2 hours'",
            h.dir / "cut",
        )
        self.assertIn("does not say how long", h.verb("status", *state))
        console.terminate()
        h.await_stop()
        self.assertIn("may be gone", h.verb("status", *state))
        h.await_stop()
        shutil.rmtree(h.dir / "cut")

    def test_a_stopped_run(self):
        self.vendor.gate.clear()
        self.assert_deadline(self.h.run("stopped", *PREDICT, more=("--stop",)))
        self.assert_deadline(self.h.verb("status").partition("stopped run stopped")[2])
        self.vendor.gate.set()
        self.assertNotIn("Continue by", self.h.run("stopped", *PREDICT))
        self.h.await_stop()


if __name__ == "__main__":
    unittest.main()

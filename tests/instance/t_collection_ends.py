"""What continues the collection of sent requests, and what ends it (frontend/instance/keeper/drain.c)."""

import re
import signal
import unittest

from harness import home, processes
from harness.account import finish
from harness.two_projects import OTHER_KEY
from t_collection import CLIPS, COLLECTING, PREDICT, TOKEN, Clips, Slow


class OtherCommands(Clips):
    def test_other_commands_leave_it_running(self):
        h, tags = self.h, ["tag1 held", "tag2"]
        self.interrupt("busy", tags)
        self.assertRegex(h.verb("status"), rf"busy has 2 unfinished rows.*\n.*{COLLECTING}")
        self.assertEqual(self.stopped("busy"), "f t")
        self.assertIn(COLLECTING, finish(self.clips("busy", tags, "--dry-run", "--estimate", "1")))
        self.assertIn("set REPLICATE_API_TOKEN", finish(self.clips("busy", tags, REPLICATE_API_TOKEN=None), None))
        self.assertIn("has not ended", h.verb("purge", "--job", "busy", "--batches", status=1))
        self.let_it_end()
        self.assertEqual(self.bill(), ["tag1"])
        self.assertIn("succeeded", h.verb("list", "--state", "busy"))

    def test_another_batch_in_its_state(self):
        state = "--state", "both"
        self.interrupt("first", ["tag1 held", "tag2"], *state)
        self.assertIn("of first are still being collected", self.batch("second", ["tag3"], *state, **CLIPS))
        self.let_it_end()
        self.assertEqual(self.bill(), ["tag1", "tag3"])
        finish(self.clips("first", ["tag1 held"], *state))

    def test_another_key(self):
        tags = ["tag1 held", "tag2"]
        self.interrupt("rotated", tags)
        text = finish(self.clips("rotated", tags, "--dry-run", REPLICATE_API_TOKEN=OTHER_KEY))
        self.assertRegex(text, "ended the background collection of rotated.*Continue by")
        self.assertEqual(self.seen("Authorization", "tag1"), {("GET", f"Bearer {TOKEN}")})
        self.vendor.reached.clear()
        self.interrupt("rotated", tags, how=signal.SIGKILL)
        batch = self.clips("rotated", tags, REPLICATE_API_TOKEN=OTHER_KEY)
        processes.wait(lambda: ("GET", f"Bearer {OTHER_KEY}") in self.seen("Authorization", "tag1"), "a poll")
        self.vendor.gate.set()
        finish(batch)
        self.assertEqual((self.bill(), self.h.files_with(TOKEN)), (["tag1", "tag2"], []))

    def test_a_cancel_needs_no_key(self):
        class Canceling(Slow):
            def do_POST(self):
                if not self.path.endswith("/cancel"):
                    return super().do_POST()
                job = self.server.jobs[self.path.split("/")[-2]]
                job["status"] = "canceled"
                return self.reply(200, self.prediction(job, False))

            def prediction(self, job, is_done):
                body = super().prediction(job, is_done)
                return body | {"status": job.get("status", body["status"])}

        self.addCleanup(setattr, self.vendor, "RequestHandlerClass", Slow)
        self.vendor.RequestHandlerClass = Canceling
        self.interrupt("canceled", ["tag1 held", "tag2"])
        self.h.verb("cancel", "--job", "canceled", REPLICATE_API_TOKEN=None)
        self.h.await_stop()
        self.assertEqual(self.h.verb("list", "--state", "canceled").count(" canceled  "), 2)

    def test_a_killed_keeper_leaves_stopped_work(self):
        self.interrupt("orphan", ["tag1 held"])
        holder = self.h.hold()
        (guest,) = {keeper.pid: keeper for keeper in self.h.keepers() if keeper.pid != self.h.keeper().pid}.values()
        processes.send(guest, signal.SIGKILL)
        processes.wait(lambda: self.stopped("orphan") == "t", "the work to be stopped")
        finish(holder)
        self.vendor.gate.set()
        finish(self.clips("orphan", ["tag1 held"]))

    def stopped(self, out):
        return self.h.sql(f"""SELECT string_agg(left(payonce.is_stopped(t, payonce.stopped_work())::text, 1), ' '
            ORDER BY id) FROM payonce.generation_task t JOIN payonce.batch_folder USING (job_id)
            WHERE label = '{out}'""")


class Runs(Clips):
    RESTART = "--settings", "other.conf"

    def leave_job(self, name, tag, **variables):
        self.h.write("other.conf", f"# {self.id()}\n")
        self.vendor.gate.clear()
        text = self.h.run(name, *(word.replace("tag1", tag) for word in PREDICT), **variables)
        processes.wait(lambda: tag in self.vendor.reached, "a poll")
        return text

    def test_another_key_ends_it_with_or_without_a_restart(self):
        for tag, more in ("tag1", ()), ("tag2", self.RESTART):
            self.leave_job(tag, tag)
            text = self.h.run("neighbor", "true", more=more, REPLICATE_API_TOKEN=OTHER_KEY)
            self.assertEqual(re.findall(r"ended the background collection of (\w+)\. 1 sent", text), [tag], text)
            self.assert_deadline(text)
            self.h.await_stop()
            self.assertNotIn(("GET", f"Bearer {OTHER_KEY}"), self.seen("Authorization", tag))

    def test_a_restart_continues_only_what_was_being_collected(self):
        self.leave_job("ended", "tag3")
        self.leave_job("continued", "tag4", REPLICATE_API_TOKEN=OTHER_KEY)
        text = self.h.run("third", "true", more=self.RESTART, REPLICATE_API_TOKEN=OTHER_KEY)
        self.let_it_end()
        self.assertNotIn(("GET", f"Bearer {OTHER_KEY}"), self.seen("Authorization", "tag3"))
        self.assertEqual(re.findall(r"of (\w+) are still being collected", text), ["continued"], text)
        self.assertIn("succeeded", self.h.verb("list", "--job", "continued"))


class Ends(Clips):
    def test_a_stopped_gateway(self):
        h, state = self.h, ("--state", "served")
        self.vendor.gate.clear()
        gateway = h.start("payonce", "gateway", "--real-money", "replicate", *state)
        url = re.search(r"gateway +(\S+)", home.read_until(gateway, "Ctrl-C"))[1]
        finish(
            h.start(
                *PREDICT,
                REPLICATE_BASE_URL=url + "replicate",
                REPLICATE_API_TOKEN=(h.dir / "served/gateway.key").read_text(),
            )
        )
        processes.wait(lambda: "tag1" in self.vendor.reached, "a poll")
        gateway.send_signal(signal.SIGINT)
        self.assert_deadline(finish(gateway))
        self.assert_deadline(h.verb("status", *state))

    def test_a_refused_key(self):
        h, tags, options = self.h, ["tag1 held"], ("--state", "refused", "--settings", "quick.conf")
        h.write("quick.conf", "provider replicate { poll { interval_max = 0.3 } }\n")
        self.interrupt("revoked", tags, *options)
        self.vendor.refuses_reads = True
        h.await_stop()
        self.assert_deadline(h.verb("status", *options[:2]))
        text = finish(self.clips("revoked", tags, *options), 1)
        self.assert_deadline(text)
        self.assertNotIn(COLLECTING, text)
        self.assertEqual(h.files_with(TOKEN), [])


if __name__ == "__main__":
    unittest.main()

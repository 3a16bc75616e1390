"""Batches and runs in one private instance (frontend/instance/README.md)."""

import json
import re
import shutil
import signal
import unittest

from harness import home, processes
from harness.account import counts, finish
from harness.home import KEY, ask
from harness.testcase import TestCase

OTHER_KEY = "made-up-openai-key-0002"
# The mock bills $0.00075 for each call, and the token limit reserves a little more.
TEXT = "--prompt", "{{tag}}", "--model", "gpt-4o-mini", "--max-tokens", "1300"
NO_LOOKUP = "provider openai_chat { find { url = {} } }\n"


class Shared(TestCase):
    def setUp(self):
        self.h = home.Home()
        self.addCleanup(self.h.close)

    def start(self, out, tags, *more, provider="openai_chat", request=TEXT, **variables):
        self.h.write(f"{out}.csv", "tag\n" + "".join(f"{tag}\n" for tag in tags))
        return self.h.start(
            "payonce",
            "batch",
            provider,
            f"{out}.csv",
            "--out",
            out,
            "--real-money",
            "--yes",
            *request,
            *more,
            **variables,
        )

    def batch(self, *arguments, status=0, **variables):
        return finish(self.start(*arguments, **variables), status)

    def tasks(self, *words):
        return [json.loads(line) for line in self.h.verb("--json", "list", *words).splitlines()]

    def bought(self):
        self.assertLessEqual({len(answers) for answers in self.h.vendor.charges.values()}, {0, 1})
        return sorted(tag for tag, answers in self.h.vendor.charges.items() if answers)

    def paste(self, out, before):
        """Runs the command on the line after these words."""
        return finish(self.h.start("sh", "-c", re.search(rf"{before}.*\n +(.*)", out)[1]))

    def test_one_ledger_and_one_budget(self):
        h = self.h
        h.write("runs.conf", "budget all { limit = 0.0027  per = ever }\n")
        h.run("night", *ask("tag1"), more=("--settings", "runs.conf"))
        self.assertIn(f"state   {h.state}\n", self.batch("a", ["tag2"]))
        out = self.batch("b", ["tag3", "tag4"], "--concurrency", "1", status=1)
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3"])
        self.assertEqual(list(h.dir.glob("**/PG_VERSION"))[0].parent, h.state / "pg")
        self.assertEqual([len(self.tasks(*words)) for words in ((), ("--state", "a"), ("--job", "b"))], [4, 1, 2])
        self.assertIn("$0.00225", h.verb("cost"))
        self.assertNotIn("$0.00225", h.verb("cost", "--state", "a"))
        h.write(h.state / "settings.conf", "budget all { limit = 1  per = ever }\n")
        self.paste(out, "shares that budget")
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3"])
        self.batch("b", ["tag3", "tag4"])
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3", "tag4"])

    def test_the_monthly_budget_of_a_batch_counts_all_and_limits_only_it(self):
        h = self.h
        h.write("b.conf", "budget all { limit = 0.0019  per = month }\n")
        self.batch("a", ["tag1", "tag2"], "--settings", "b.conf", "--concurrency", "1")
        waiting = self.start("b", ["tag3"], "--settings", "b.conf")
        processes.wait(lambda: any(task["reason"] == "budget" for task in self.tasks()), "the refusal")
        self.assertEqual(counts(h.run("night", *ask("tag4"))), (0, 1))
        self.batch("c", ["tag5"])
        self.assertEqual((self.bought(), waiting.poll()), (["tag1", "tag2", "tag4", "tag5"], None))
        self.assertFalse((h.state / "settings.conf").exists())

    def test_a_budget_without_a_period_is_the_total_of_its_batch(self):
        self.h.write("b.conf", "budget all { limit = 0.0019  per = ever }\n")
        options = "--settings", "b.conf", "--concurrency", "1"
        self.batch("a", ["tag1", "tag2"], *options)
        self.assertNotIn("shares that budget", self.batch("b", ["tag3", "tag4", "tag5"], *options, status=1))
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3", "tag4"])

    def test_each_has_its_own_key_and_a_stopped_batch_buys_nothing(self):
        h = self.h
        h.vendor.gate.clear()
        polls = []

        class Noting(h.vendor.RequestHandlerClass):
            def do_GET(self):
                polls.append((self.path, self.headers["Authorization"]))
                super().do_GET()

        h.vendor.RequestHandlerClass = Noting
        h.environment |= {"REPLICATE_API_TOKEN": OTHER_KEY, "REPLICATE_BASE_URL": h.vendor.url}
        clips = {
            "provider": "replicate",
            "request": ("--model", "a/b", "--concurrency", "1"),
            "REPLICATE_API_TOKEN": KEY,
        }
        first = self.start("a", ["tag1 held", "tag2"], **clips)
        processes.wait(lambda: "tag1" in h.vendor.reached, "the first row")
        h.write("runs.conf", "lease = 30\n")
        run = h.hold(more=("--settings", "runs.conf"))
        self.batch("b", ["tag3"], provider="replicate", request=("--model", "c/d"))
        first.send_signal(signal.SIGKILL)
        h.vendor.gate.set()
        processes.wait(lambda: len(h.keepers()) == 1, "the batch's keeper to end")
        self.assertEqual(h.files_with(KEY), [str((h.state / "secrets/openai").relative_to(h.dir))])
        h.sql("DELETE FROM payonce.kind_hold")
        h.run("night", *ask("tag4"))
        self.batch("b", ["tag3", "tag5"], provider="replicate", request=("--model", "c/d"))
        self.assertEqual(self.bought(), ["tag1", "tag3", "tag4", "tag5"])
        self.assertEqual({task["status"] for task in self.tasks("--state", "a")}, {"SUCCEEDED", "PENDING"})
        self.batch("a", ["tag1 held", "tag2"], **clips)
        (own,) = (job["id"] for job in h.vendor.jobs.values() if job["tag"] == "tag1")
        self.assertEqual({key.split()[1] for path, key in polls if own in path}, {KEY})
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3", "tag4", "tag5"])
        finish(run)

    def test_stopping_the_instance_stops_its_batches(self):
        h = self.h
        h.vendor.gate.clear()
        batch = self.start("a", ["tag1 held", "tag2"], "--concurrency", "1")
        processes.wait(lambda: "tag1" in h.vendor.reached, "the first row")
        processes.send(h.keeper(), signal.SIGTERM)
        (log,) = h.state.glob("batches/*/log/keeper.log")
        processes.wait(lambda: "stopping" in log.read_text(), "the batch to stop")
        h.vendor.gate.set()
        finish(batch, 1)
        h.await_stop()
        self.assertEqual((self.bought(), h.files_with(KEY)), (["tag1"], []))
        self.assertEqual({task["status"] for task in self.tasks()}, {"SUCCEEDED", "PENDING"})

    def test_purges_and_decisions_of_runs_leave_batches_alone(self):
        h = self.h
        h.write("runs.conf", "retain { content = 1s }\nunknown { by = ann  below = 1  per_day = 1 }\n")
        h.write("b.conf", NO_LOOKUP)
        h.vendor.errors["tag3"].append((500, "server_error"))
        self.batch("a", ["tag1"], "--customer", "acme")
        self.batch("b", ["tag2"])
        self.assertIn("1 row is parked", self.batch("c", ["tag3"], "--settings", "b.conf", status=1))
        h.run("night", *ask("tag4"), more=("--settings", "runs.conf"))
        processes.wait(
            lambda: h.verb("purge", "--expired", "--state", h.state) and "tag4" not in h.verb("show", "4"),
            "the run's content to expire",
        )
        run = h.hold()
        self.assertEqual(h.sql("SELECT tasks FROM payonce.purge_old(now(), false, 0, true)"), "{4}")
        finish(run)
        self.assertIn("has no tasks", h.verb("purge", "--customer", "acme", "--state", h.state, status=1))
        out = h.verb("purge", "--job", "1", status=1)
        self.assertEqual([f"tag{n}" in h.verb("show", str(n)) for n in (1, 2)], [True, True])
        self.assertIn("nothing is parked", h.verb("parked", "--state", "a"))
        self.assertEqual([task["status"] for task in self.tasks("--state", "c")], ["OUTCOME_UNKNOWN"])
        self.assertIn("not selected", h.verb("purge", "--task", "2", "--state", "a", status=1))
        self.assertNotIn("has yet to remove", self.paste(out, "belongs to a batch"))
        self.assertEqual([name for name in h.files_with("tag1 gen") if "/state/" in name and "/pg/" not in name], [])
        h.verb("purge", "--task", "2", "--state", "b")
        self.assertEqual([f"tag{n}" in h.verb("show", str(n)) for n in (1, 2)], [False, False])

    def test_the_place_of_a_batch_is_fixed(self):
        h = self.h
        h.write("own.conf", "retain { content = 7d }\n")
        self.batch("a", ["tag1"], "--dry-run")
        self.assertIn("the shared budgets do not count it", self.batch("a", ["tag1"], "--settings", "own.conf"))
        self.assertNotIn(str(h.state), self.batch("a", ["tag1"], "--settings", "/dev/null"))
        self.batch("b", ["tag2"])
        self.assertIn("cannot continue there", self.batch("b", ["tag2"], "--settings", "own.conf", status=1))
        self.batch("c", ["tag3"], "--state", "elsewhere")
        self.batch("c", ["tag3"])
        self.assertEqual([len(self.tasks(*words)) for words in ((), ("--state", "a"), ("--state", "c"))], [1, 1, 1])
        h.await_stop()
        h.state.rename(h.dir / "copy")
        self.assertIn(f"copy the directory {h.state} ", self.batch("b", ["tag2"], status=1))
        self.assertFalse(h.state.exists())
        h.paste(f"cp -a {next(h.dir.glob('copy/batches/*'))} part")
        self.assertIn("only a part", self.batch("b", ["tag2"], "--state", "part", status=1))
        self.batch("b", ["tag2"], "--state", "copy")
        self.batch("b", ["tag2"])
        self.assertEqual(self.bought(), ["tag1", "tag2", "tag3"])

    def test_a_database_that_went_back_waits_for_no_stopped_batch(self):
        h = self.h
        h.write("short.conf", "lease = 6\n")
        self.batch("a", ["tag1"], "--settings", "short.conf")
        h.run("night", *ask("tag2"), more=("--settings", "short.conf"))
        h.await_stop()
        h.paste(f"cp -a {h.state}/pg old")
        h.run("night", *ask("tag2", "tag3"))
        self.batch("a", ["tag1", "tag4"])
        h.await_stop()
        shutil.rmtree(h.state / "pg")
        (h.dir / "old").rename(h.state / "pg")
        h.run("night", *ask("tag2", "tag3", "tag5"))
        self.batch("a", ["tag1", "tag4", "tag6"])
        self.assertEqual(self.bought(), [f"tag{n}" for n in range(1, 7)])

    def test_the_preview_names_a_batch_with_the_same_requests(self):
        self.assertNotIn("another batch", self.batch("my try", ["tag1", "tag2"]))
        out = self.batch("final", ["tag2", "tag3", "tag1"], "--dry-run")
        self.assertRegex(out, f"has answers for 2 of these requests; they are in\n +'{self.h.dir}/my try'\n")
        out = self.batch("final", ["tag2", "tag1"], "--dry-run")
        self.assertRegex(out, f"has answers for 2 of these requests.*\n +give --out '{self.h.dir}/my try'\n")
        other = "--prompt", "{{tag}}", "--model", "gpt-4o", "--max-tokens", "1300"
        self.assertNotIn("another batch", self.batch("final", ["tag1"], "--dry-run", request=other))

    def test_max_spend_holds_over_all_starts(self):
        tags = [f"tag{n}" for n in range(10, 50)]
        self.assertIn("takes an amount", self.batch("a", tags, "--max-spend", "-1", status=2))
        self.batch("a", tags[:2])
        for more in ("--max-spend", "0.0042"), ():
            out = self.batch("a", tags, *more, status=1)
            self.assertIn("at most $0.0042 over all starts", out)
            self.assertEqual(len(self.bought()), 5)
        self.batch("a", tags, "--max-spend", "0.0271", "--concurrency", "1", status=1)
        self.assertEqual(len(self.bought()), 36)
        for _ in range(2):
            self.paste(out, "remove the limit")
        self.assertEqual(self.bought(), tags)


if __name__ == "__main__":
    unittest.main(warnings="ignore")

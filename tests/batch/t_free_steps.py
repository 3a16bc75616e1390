"""Parked rows: the advised commands take the free steps first, judged by the vendor's bill."""

import collections
import itertools
import json
import re
import signal
import sys
import threading
import unittest
import urllib.parse

from harness import processes
from harness.testcase import TestCase, logs_on_failure
from harness.vendor_batch_rig import PNG, Site
from mocks.server import Handler, Server

numbers = itertools.count()


class Clips(Handler):
    """An asynchronous API whose accounts see only their own jobs."""

    def do_POST(self):
        order = json.loads(self.body() or "{}")
        if self.path.endswith("/cancel"):
            clips.cancels.append(self.path)
            clips.status = "canceled"
            return self.answer("cancel", 200, {"status": "canceled"})
        if order["model"] != "m":
            return self.reply(404, {"error": f"The model {order['model']} does not exist"})
        job = {"id": f"j{next(numbers)}", "tag": order["tag"], "key": self.headers["Authorization"]}
        if clips.faults.get("submit") != "dropped":
            clips.bills[order["input"]["prompt"]] += 1
            clips.jobs[job["id"]] = job
        self.answer("submit", 200, job)

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        own = [job for job in list(clips.jobs.values()) if job["key"] == self.headers["Authorization"]]
        if url.path.startswith("/files/"):
            self.answer("download", 200, PNG, "image/png")
        elif url.query:
            self.answer("list", 200, {"jobs": [job for job in own if url.query == f"tag={job['tag']}"]})
        elif any(url.path == f"/jobs/{job['id']}" for job in own):
            self.answer("poll", 200, {"status": clips.status, "url": f"{clips.url}/files/a.png"})
        else:
            self.answer("poll", 404, {"error": "no such job"})

    def answer(self, request, status, *body):
        fault = clips.faults.get(request)
        clips.seen[request] += 1
        if fault == "stalled":
            clips.gate.wait()
        if fault in ("lost", "dropped"):
            self.close_connection = True
        elif fault == "page":
            self.reply(404, b"<html>Not Found</html>", "text/html")
        elif isinstance(fault, int):
            self.reply(fault, {"error": f"the {request} is out of order"})
        else:
            self.reply(status, *body)


class ClipSite(Site):
    def common_settings(self):
        return (
            super().common_settings()
            + f"""
            provider clips {{ base = "{clips.url}"  hosts = {{"{clips.host}"}}
                header = {{'Authorization: {{key}}'}}
                submit {{ url = '/jobs'  accept = {{200}}  rejected = {{404}}  id = {{"/id"}}
                    body = '{{"tag": "{{own}}", "model": "{{model}}", "input": "{{input}}"}}' }}
                find {{ url = '/jobs?tag={{own}}'  rows = '/jobs/*'  match = {{'/tag={{own}}'}}
                    id = {{"/id"}}  keep = 2  retry_for = 1 }}
                poll {{ url = '/jobs/{{id}}'  interval = 0.1  interval_max = 0.2  status = {{"/status"}}
                    pending = {{running}}  done = {{done}}  canceled = {{canceled}} }}
                cancel {{ url = '/jobs/{{id}}/cancel' }}
                result {{ artifact = {{'url /url'}} }} }}
            kind clip {{ provider = clips  model = "m"  estimate = 1  poll_deadline = 2  breaker = 1000 }}
            """
        )


@logs_on_failure()
def setUpModule():
    unittest.addModuleCleanup(lambda: site.close(keep=False))
    site.open()
    site.db.execute("CREATE ROLE app LOGIN IN ROLE payonce_app; CREATE ROLE guest LOGIN IN ROLE payonce_reader")
    use_key("first")


def restart():
    site.host.kill()
    site.host.start()
    site.host.wait_until_ready()


def use_key(key):
    site.host.write_secret("clips", key)
    restart()


def paste(command, status=0):
    got, out = processes.run("sh", "-c", f"PATH={site.top}/bin:$PATH; {command} </dev/null", check=False)
    assert got == status, f"{command}\nexit {got}\n{out}"
    return out


def advised(out):
    return [line.strip() for line in out.splitlines() if re.match(r" +\S*payonce -[cd] ", line)]


def plain(out):
    return next(line for line in advised(out) if " batch " in line and "--retry" not in line)


def paid(out):
    return [line for line in advised(out) if re.search("--retry|requeue", line)]


class Case(TestCase):
    def setUp(self):
        clips.faults, clips.status, clips.seen, clips.cancels = {}, "done", collections.Counter(), []
        clips.gate.clear()
        self.addCleanup(clips.gate.set)
        self.name = f"t{next(numbers)}"
        (site.work / f"{self.name}.csv").write_text(f"name,prompt\nrow,{self.name}\n")
        self.words = "batch", "clip", site.work / f"{self.name}.csv", "--out", site.work / self.name

    def batch(self, *options, status=1):
        got, out = site.host.payonce(*self.words, "--yes", *options, check=False)
        self.assertEqual(got, status, out)
        return out

    def task(self):
        return site.db.ask(
            """SELECT * FROM payonce.generation_task WHERE input->>'prompt' = %s
            ORDER BY id DESC""",
            self.name,
        )[0]

    def show(self):
        return site.host.payonce("show", self.task()["id"])[1]

    def assert_delivered(self, bills=1):
        self.assertEqual((site.work / self.name / "row.png").read_bytes(), PNG)
        self.assertEqual(clips.bills[self.name], bills)

    def assert_withheld(self, cause):
        """No command advises a purchase, and --retry-parked makes none."""
        for out in self.batch(), self.batch("--retry-parked"), self.batch("--retry-parked"):
            self.assertIn(cause, " ".join(out.split()))
        self.assertEqual((paid(out), paid(self.show()), clips.bills[self.name]), ([], [], 1))
        self.assertFalse(
            site.db.ask(
                """SELECT FROM payonce.task_event WHERE task_id = %s
            AND from_status = 'OUTCOME_UNKNOWN' AND to_status <> from_status""",
                self.task()["id"],
            )
        )
        return out


class Polls(Case):
    def test_a_failing_poll_is_repeated_by_each_start(self):
        clips.faults["poll"] = 500
        self.batch()
        out = self.assert_withheld("the poll is out of order")
        clips.faults.clear()
        for _ in range(2):
            paste(plain(out))
        self.assert_delivered()
        self.assertIsNone(self.task()["decided_by"])

    def test_a_running_request_is_waited_for(self):
        clips.status = "running"
        out = self.batch()
        self.assertIn("still working", out)
        paste(paid(out)[0], 1)
        clips.status = "done"
        for _ in range(2):
            paste(paid(out)[0])
        self.assert_delivered()

    def test_only_the_key_that_bought_it_can_show_that_it_is_gone(self):
        clips.status = "running"
        self.batch()
        self.addCleanup(use_key, "first")
        use_key("second")
        self.assert_withheld("another key or base URL")
        use_key("first")
        clips.jobs.clear()
        clips.status = "done"
        out = self.batch()
        self.assertIn("not confirmed", paste(paid(out)[0].replace(" --yes", ""), 1))
        self.assertEqual(clips.bills[self.name], 1)
        for _ in range(2):
            paste(paid(out)[0])
        self.assert_delivered(2)

    def test_an_earlier_404_buys_nothing(self):
        clips.faults["poll"] = 404
        out = self.batch()
        requeue = paid(self.show())[0]
        clips.faults["poll"] = 500
        paste(paid(out)[0], 1)
        self.assertIn("not bought again", paste(requeue, 1))
        clips.faults.clear()
        for _ in range(2):
            paste(requeue)
        paste(plain(out))
        self.assert_delivered()

    def test_the_404_page_of_a_proxy_buys_nothing(self):
        clips.faults["poll"] = "page"
        self.assertEqual(paid(self.batch()), [])

    def test_an_attempt_without_a_recorded_key_needs_a_person(self):
        clips.faults["poll"] = 404
        self.batch()
        site.db.execute("UPDATE payonce.generation_task SET key_digest = NULL WHERE id = %s", self.task()["id"])
        self.assertIn("not recorded which key", " ".join(self.batch("--retry-parked").split()))
        self.assertEqual(clips.bills[self.name], 1)
        requeue = paid(self.show())[0]
        clips.faults.clear()
        paste(requeue)
        self.batch(status=0)
        self.assert_delivered(2)

    def test_a_cancel_is_not_undone(self):
        clips.status = "running"
        self.batch()
        site.db.execute(
            "UPDATE payonce.generation_task SET cancel_requested_at = now() WHERE id = %s", self.task()["id"]
        )
        self.batch("--retry-parked")
        self.assertEqual((self.task()["status"], len(clips.cancels), clips.bills[self.name]), ("CANCELED", 1, 1))


class Downloads(Case):
    def test_a_file_that_is_too_large_is_not_bought_again(self):
        self.addCleanup(restart)
        self.addCleanup(site.host.configure)
        site.host.configure("max_artifact = 1000")
        restart()
        self.batch()
        out = self.assert_withheld("raise max_artifact")
        site.host.configure()
        restart()
        paste(plain(out))
        self.assert_delivered()

    def test_a_refused_download_buys_nothing(self):
        clips.faults["download"] = 403
        self.assertEqual(paid(self.batch()), [])

    def test_an_expired_file_is_bought_unless_it_is_back(self):
        for bills in 1, 2:
            self.setUp()
            clips.faults["download"] = 410
            out = self.batch()
            if bills == 2:
                paste(paid(out)[0], 1)
            clips.faults.clear()
            paste(paid(out)[0])
            self.assert_delivered(bills)


class Lookups(Case):
    def test_a_request_that_is_listed_late_is_found_by_either_command(self):
        for choose in plain, lambda out: paid(out)[0]:
            self.setUp()
            clips.faults = {"submit": "lost", "list": 503}
            out = self.batch()
            self.assertIn("the list is out of order", paste(paid(out)[0], 1))
            clips.faults.clear()
            for _ in range(2):
                paste(choose(out))
            self.assert_delivered()

    def test_a_request_that_never_arrived_is_bought_only_on_request(self):
        clips.faults["submit"] = "dropped"
        out = self.batch()
        clips.faults.clear()
        paste(plain(out), 1)
        self.assertEqual(clips.bills[self.name], 0)
        for _ in range(2):
            paste(paid(out)[0])
        self.assert_delivered()


class Rechecks(Case):
    def stall(self):
        """Parks the row, and returns while the poll of its recheck is in flight."""
        clips.faults["poll"] = 404
        self.batch()
        clips.faults["poll"], clips.seen["poll"] = "stalled", 0
        self.batch("--no-wait", status=0)
        processes.wait(lambda: clips.seen["poll"], "the recheck")
        self.assertEqual(self.task()["status"], "OUTCOME_UNKNOWN")

    def test_a_dead_worker_or_host_is_replaced(self):
        def kill_workers():
            for process in site.host.processes():
                if "payonce-worker" in process.title:
                    processes.send(process, signal.SIGKILL)

        for kill in kill_workers, restart:
            self.setUp()
            self.stall()
            clips.faults.clear()
            kill()
            processes.wait(lambda: self.task()["status"] == "SUCCEEDED", "another recheck")
            clips.gate.set()

    def test_a_decision_made_meanwhile_stands(self):
        self.stall()
        site.host.payonce("resolve", self.task()["id"], "failed", "--actor", "ann", "--note", "no")
        clips.gate.set()
        out = self.batch()
        processes.wait(lambda: not site.db.ask("SELECT FROM payonce.recheck WHERE is_open"), "a tick")
        self.assertEqual((self.task()["status"], paid(out)), ("FAILED", []))

    def test_an_application_may_ask_and_a_reader_may_not(self):
        clips.faults["poll"] = 404
        self.batch()
        clips.faults.clear()
        status, out = processes.run(
            "psql",
            site.cluster.conninfo("guest"),
            "-c",
            f"SELECT payonce.request_job_rechecks({self.task()['job_id']})",
            check=False,
        )
        self.assertIn("permission denied", out)
        processes.run(site.top / "bin/payonce", "-d", site.cluster.conninfo("app"), *self.words)
        self.assert_delivered()


class Limits(Case):
    def test_an_applications_batch_ends_at_its_limit(self):
        (site.work / f"{self.name}.csv").write_text(f"name,prompt\na,{self.name}a\nb,{self.name}b\n")
        command = site.top / "bin/payonce", "-d", site.cluster.conninfo("app"), *self.words
        status, out = processes.run(*command, "--yes", "--max-spend", "1.5", check=False)
        self.assertEqual((status, clips.bills[f"{self.name}a"] + clips.bills[f"{self.name}b"]), (1, 1), out)
        self.assertNotIn("permission denied", out)


class Failures(Case):
    def test_a_wrong_model_is_corrected_and_not_retried(self):
        out = self.batch("--model", "typo")
        self.assertIn("The model typo does not exist", out)
        self.assertEqual((paid(out), paid(self.show())), ([], []))
        for _ in range(2):
            paste(advised(out)[0].replace("NAME", "m"))
        self.assert_delivered()

    def test_a_prompt_without_a_column_is_one_error(self):
        (site.work / "two.csv").write_text("name,text\na,b\nc,d\n")
        for prompt in "Rate {text}", "prompt.txt":
            status, out = site.host.payonce(
                "batch", "chat", site.work / "two.csv", "--out", site.work / self.name, "--prompt", prompt, check=False
            )
            self.assertEqual((status, len(out.splitlines())), (1, 2), out)
            self.assertRegex(out, "columns are name, text\n.*--prompt @FILE")


class VendorBatches(Case):
    def park(self, kind, plan):
        self.setUp()
        self.rows = [f"{self.name}-{n}" for n in range(3)]
        self.words = *site.command(kind, self.name, self.rows), "--half-price"
        site.batches.plans.append(plan)
        return self.batch()

    def list_late(self):
        for batch in site.batches.all.values():
            batch.plan = ""

    def assert_answered(self):
        self.assertEqual([site.bills[row] for row in self.rows], [1] * 3)
        self.assertEqual(
            [row["answer"] for row in site.table(self.name, "answers.csv").values()],
            [f"answer to {row}" for row in self.rows],
        )

    def test_one_that_is_listed_late_is_found_by_each_advised_command(self):
        for kind, choose in itertools.product(["chat", "claude", "gemini"], range(3)):
            with self.subTest(kind=kind, choose=choose):
                out = self.park(kind, "unlisted")
                self.assertIn("3 rows are parked with 1 vendor batch", out)
                command = [plain(out), paid(out)[0], paid(paste(advised(out)[1]))[0]][choose]
                self.list_late()
                for _ in range(2):
                    paste(command)
                paste(plain(out))
                self.assert_answered()

    def test_one_with_empty_results_parks_and_is_found_once_they_appear(self):
        reads = collections.Counter()

        def empty_results(_, url):
            # Look-ups are at least a second apart, so only one that ignores find_for gets the results.
            reads[url] += 1
            return (200, {}, "\n") if url.endswith("/results") and reads[url] <= 8 else None

        self.addCleanup(site.batches.reset)
        site.batches.override = empty_results
        for out in self.park("claude", "lose"), self.batch("--retry-parked"):
            self.assertIn("only its results can tell", " ".join(out.split()))
            self.assertEqual(paid(out), [])
        site.batches.reset()
        for _ in range(2):
            paste(plain(out))
        self.assert_answered()

    def test_it_is_one_entry_with_the_sum_of_its_rows(self):
        self.park("chat", "drop")
        entries = [entry for entry in site.host.payonce("parked")[1].split("\n\n") if "chat" in entry]
        amount = re.search(r"a vendor batch with 3 rows, about (\$0\.\d*[1-9]\d*)", entries[0])[1]
        self.assertEqual(len(entries), 1, entries)
        self.assertIn(f"about {amount} at risk", entries[0])
        self.assertIn(f"3 rows, about {amount}", paste(f"{paid(entries[0])[0]} --force --dry-run"))
        self.assertIn(f"again   3 tasks, about {amount}", self.batch("--retry-parked", status=0))
        self.assert_answered()


if __name__ == "__main__":
    clips = Server(Clips).start()
    clips.bills, clips.jobs, clips.gate = collections.Counter(), {}, threading.Event()
    site = ClipSite("interval = 0.1 gather = 1 find_for = 2")
    sys.exit(unittest.main())

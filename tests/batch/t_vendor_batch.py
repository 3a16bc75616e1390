"""Vendor batches, judged by what the vendor billed and what the user got."""

import base64
import json
import os
import pathlib
import signal
import subprocess
import unittest
import urllib.request

from harness import processes
from harness.vendor_batch_case import Case, open_site
from harness.vendor_batch_rig import KINDS, PNG


def setUpModule():
    global site, vendor
    site, vendor = open_site()


class Plain(Case):
    def test_every_vendor(self):
        # A worker that another test has killed before its create leaves its upload.
        started, earlier = [], set(vendor.files)
        for kind in KINDS:
            self.fresh(6, kind)
            self.batch("--no-wait")
            started.append((kind, self.name, self.rows))
        for self.kind, self.name, self.rows in started:
            with self.subTest(self.kind):
                self.finish()
        processes.wait(lambda: set(vendor.files) <= earlier, "the uploads to be deleted")

    def test_prices(self):
        self.fresh(6)
        self.batch("--limit", "2", half=False)
        out = self.batch()
        self.assertRegex(out, r"to buy  4 tasks, about \$.*\n.*may take 24 hours\n.*at full price: 4 tasks")
        self.assertEqual([task["cost_actual"] for task in self.tasks()], [0.0035] * 2 + [0.00175] * 4)
        self.assertIn("nothing new", self.batch(half=False))
        self.assert_bought_once()

    def test_rows_whose_mark_was_lost_end_under_the_carriers(self):
        self.send()
        self.await_rows_followed()
        site.db.execute(
            """SET LOCAL session_replication_role = replica;
            UPDATE payonce.generation_task SET status = 'RUNNING', submit_started_at = NULL,
                submitted_at = NULL, remote_request_id = NULL
             WHERE input::text LIKE %s""",
            f"%row:{self.name}-%",
        )
        self.finish()
        self.assertEqual({task["submit_started_at"] for task in self.tasks()}, {self.carrier()["submit_started_at"]})

    def test_one_commit_marks_all(self):
        self.send()
        self.assertEqual(
            site.db.rows(
                """SELECT count(*) AS marks, count(DISTINCT xmin::text) AS commits
            FROM payonce.task_event WHERE reason = 'marked' AND task_id >= %s""",
                self.tasks()[0]["id"],
            ),
            [{"marks": 5, "commits": 1}],
        )
        self.finish()

    def test_rows_are_ordered_alike(self):
        # The first row is ordered by add_task(), and the others by batch_add_alike().
        site.host.payonce("hold", "chat", "--note", "a test")
        self.batch("--no-wait", "--customer", " bob ")
        tasks = self.tasks()
        site.host.payonce("release", "chat")
        for row, task in zip(self.rows, tasks, strict=True):
            own = {key: task[key] for key in ("id", "dedupe_key", "turn", "updated_at")}
            self.assertEqual(task, json.loads(json.dumps(tasks[0]).replace(self.rows[0], row)) | own)
        self.assertEqual(tasks, sorted(tasks, key=lambda task: task["turn"]))
        self.finish()

    def test_many_vendor_batches_end_at_once(self):
        self.fresh(80)
        vendor.is_held = True
        self.batch("--no-wait")
        processes.wait(lambda: len(self.made()) == 20, "the creates")
        self.finish()

    def test_split_by_bytes(self):
        site.db.execute("UPDATE payonce.batch_queue SET max_bytes = 3000 WHERE kind = 'chat'")
        self.addCleanup(site.db.execute, "UPDATE payonce.batch_queue SET max_bytes = 16777216")
        self.batch("--system", "x" * 1000)
        self.assert_bought_once()
        self.assertEqual([batch.size for batch in self.made()], [2, 2])


class Events(Case):
    def test_free_requests_fail(self):
        for kind, mishaps in (
            ("chat", [("/files$", "lost"), ("/batch_", "absent"), ("/content", "cut"), ("/content", "absent")]),
            ("claude", [("/batch_", "absent"), ("/results", "cut")]),
            ("gemini", [("upload_id", "lost"), (":download", "cut")]),
        ):
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.mishaps.extend(mishaps)
                self.finish()
                self.assertEqual((vendor.mishaps, len(self.made())), ([], 1))

    def test_search_waits_for_an_unlabeled_batch(self):
        self.fresh(4, "claude")
        vendor.is_held = True
        vendor.plans.append("lose")
        self.batch("--no-wait")
        processes.wait(
            lambda: (
                self.made()
                and site.db.rows(
                    """SELECT FROM payonce.generation_task t
            JOIN payonce.task_event e ON e.task_id = t.id AND e.reason = 'recovered'
            WHERE t.id = %s AND e.at > t.submit_started_at + '3 s' OFFSET 1""",
                    self.carrier()["id"],
                )
            ),
            "look-ups after find_for",
        )
        self.assertEqual((self.statuses(), self.made()[0].state), (["SUBMITTED"] * 4, "open"))
        self.finish()

    def test_one_resolve_adopts_all(self):
        vendor.is_held = True
        vendor.plans.append("unlisted")
        self.batch(status=1)
        self.assertEqual(self.statuses(), ["OUTCOME_UNKNOWN"] * 4)
        self.resolve("adopt", "--request-id", self.made()[0].id)
        processes.wait(lambda: self.statuses() == ["SUBMITTED"] * 4, "the rows to follow")
        self.finish()

    def test_flag_is_added_while_a_row_is_in_flight(self):
        self.arm("submit.sent", "stop")
        self.batch("--no-wait", "--limit", "1", half=False)
        self.await_point("submit.sent")
        self.batch("--no-wait")
        self.resume()
        self.batch()
        self.assert_bought_once()
        self.assertEqual([batch.size for batch in self.made()], [3])

    def test_key_of_the_kind(self):
        for row in self.rows[:3]:
            site.db.execute("SELECT payonce.enqueue('slow', %s)", {"messages": [f"row:{row}"]})
        processes.wait(lambda: self.statuses() == ["SUCCEEDED"] * 3, "the tasks")
        self.assertFalse(site.at_full_price & set(self.rows))

    def test_a_client_gets_no_message_about_a_vendor_batch_that_it_shares(self):
        query = "SELECT body FROM payonce.api_call(%s, %s, NULL, NULL, NULL, '', %s, NULL, %s, %s, '{}', NULL, false)"
        for plan, words in ("refuse", "the batch is refused"), ("fail", "no such schema"):
            for other in "bob", "ann":
                with self.subTest(plan, other=other):
                    vendor.plans.append(plan)
                    site.db.execute("BEGIN")
                    for client, row in zip((other, "ann"), self.rows, strict=False):
                        order = {"kind": "slow", "input": {"messages": [f"row:{row}"]}}
                        key = plan + other + row
                        task = site.db.rows(query, "createTask", client, None, order, key)[0]["body"]["id"]
                    site.db.execute("COMMIT")
                    stored = f"SELECT detail FROM payonce.generation_task WHERE id = {task} AND status = 'FAILED'"
                    self.assertIn(words, processes.wait(lambda q=stored: site.db.rows(q), "its end")[0]["detail"])
                    shown = site.db.rows(query, "getTask", "ann", task, None, None)[0]
                    self.assertEqual(words in json.dumps(shown), other == "ann", shown)
        self.assertFalse(set(site.bills) & set(self.rows))

    def test_key_of_the_kind_in_the_task_api(self):
        key = site.add_client()

        def call(path, body=None, **headers):
            try:
                with urllib.request.urlopen(
                    urllib.request.Request(
                        f"http://127.0.0.1:{site.host.port}/payonce/v1{path}",
                        body and json.dumps(body).encode(),
                        {"Authorization": f"Bearer {key}", **headers},
                    )
                ) as response:
                    return json.load(response)
            except OSError:  # The gateway has not reloaded yet.
                return None

        processes.wait(lambda: call("/tasks"), "the key to work")
        ids = [
            call("/tasks", {"kind": "slow", "input": {"messages": [f"row:{row}"]}}, **{"Idempotency-Key": row})["id"]
            for row in self.rows * 2
        ]
        for row, task in zip(self.rows, ids[4:], strict=True):
            self.assertIn(f"answer to {row}", json.dumps(call(f"/tasks/{task}?wait=100")))
        self.assertEqual([task["cost_actual"] for task in self.tasks()], [0.00175] * 4)
        self.assertEqual(sum(batch.size for batch in self.made()), 4)

    def test_estimates_are_of_the_full_price(self):
        self.fresh(8, "learner")
        self.batch("--limit", "2", half=False)
        self.batch()
        price = processes.wait(
            lambda: (
                site.db.execute("SELECT payonce.add_up_spend()")
                or site.db.rows("SELECT * FROM payonce.estimate('learner') WHERE based_on = '8 bills'")
            ),
            "the bills",
        )
        self.assertEqual(price[0]["cost"], 0.0035)
        self.assertEqual(
            site.db.rows("SELECT attempts, spent FROM payonce.spend WHERE kind = 'learner'"),
            [{"attempts": 8, "spent": 0.0175}],
        )

    def test_results_with_files(self):
        self.buy_pictures()

    def test_attachments_at_every_vendor(self):
        (site.work / "b.png").write_bytes(PNG)
        for kind in sorted(set(KINDS) - {"embed"}):
            with self.subTest(kind):
                self.fresh(2, kind)
                (site.work / "photos.csv").write_text(
                    "name,text,photo\n" + "".join(f"{row},row:{row},@b.png\n" for row in self.rows)
                )
                site.host.payonce(
                    "batch",
                    kind,
                    site.work / "photos.csv",
                    "--out",
                    site.work / self.name,
                    "--yes",
                    "--prompt",
                    "{{text}} {{photo}}",
                    "--half-price",
                )
                self.assert_bought_once()
                for row in self.rows:
                    self.assertIn(base64.b64encode(PNG).decode(), json.dumps(site.requests[row]))
                self.assertEqual([batch.size for batch in self.made()], [2])

    def test_lost_create_behind_a_page(self):
        for kind in "chat", "claude", "gemini", "mistral", "groq":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("buried")
                self.finish()
                self.assertEqual(len(self.made()), 1)
            with vendor.lock:
                vendor.all = {name: batch for name, batch in vendor.all.items() if batch.size}

    def test_upload_of_a_refused_create_is_deleted(self):
        earlier = set(vendor.files)
        for kind in "chat", "gemini", "mistral", "groq":
            with self.subTest(kind):
                self.fresh(2, kind)
                vendor.plans.extend(["full"] * (kind in ("gemini", "mistral")) + ["refuse"])
                self.assertIn("the batch is refused", self.batch(status=1))
                processes.wait(lambda: set(vendor.files) <= earlier, "the uploads to be deleted")

    def test_breaker(self):
        self.fresh(24, "fragile")
        vendor.plans.extend(["drop"] * 6)
        self.batch("--no-wait")
        processes.wait(
            lambda: (
                self.statuses().count("OUTCOME_UNKNOWN") >= 8
                and not site.db.rows(
                    """SELECT FROM payonce.generation_task WHERE kind = 'fragile-vendor-batch'
            AND status = 'RUNNING'"""
                )
            ),
            "the outage",
        )
        self.assertEqual(
            site.db.rows("SELECT kind, reason FROM payonce.kind_hold"),
            [{"kind": "fragile-vendor-batch", "reason": "breaker"}],
        )
        self.assertGreaterEqual(len(vendor.plans), 3)
        self.assertIn("release fragile-vendor-batch", site.host.payonce("status", check=False)[1])
        vendor.plans.clear()
        site.host.payonce("release", "fragile-vendor-batch")
        self.batch("--retry-parked")
        self.assert_bought_once()

    def test_attachment_and_redo(self):
        (site.work / "a.png").write_bytes(b"\x89PNG\r\n\x1a\nxyz")
        (site.work / "photos.csv").write_text(f"name,text,photo\n{self.name},row:{self.name},@a.png\n")
        words = [
            "batch",
            "chat",
            site.work / "photos.csv",
            "--out",
            site.work / self.name,
            "--yes",
            "--prompt",
            "{{text}} {{photo}}",
            "--half-price",
        ]
        site.host.payonce(*words)
        self.assertIn("data:image/png;base64,iVBOR", json.dumps(site.requests[self.name]))
        site.host.payonce(*words, "--redo", self.name)
        self.assertEqual((site.bills[self.name], len(self.made())), (2, 2))

    def test_lost_create(self):
        for kind in "chat", "claude", "gemini", "mistral", "groq":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("lose")
                self.finish()
                self.assertEqual(len(self.made()), 1)

    def test_create_that_never_arrived(self):
        for kind in "chat", "claude":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("drop")
                self.batch(status=1)
                self.assertEqual((self.statuses(), self.made()), (["OUTCOME_UNKNOWN"] * 4, []))
                self.batch("--retry-parked")
                self.assert_bought_once()

    def test_one_resolve_fails_all(self):
        vendor.plans.append("drop")
        self.batch(status=1)
        self.resolve("failed")
        processes.wait(lambda: self.statuses() == ["FAILED"] * 4, "the rows to follow")
        self.batch("--retry")
        self.assert_bought_once()
        self.assertEqual([batch.size for batch in self.made()], [4])

    def test_full_queue(self):
        self.fresh(8)
        vendor.room = 3
        self.finish()
        self.fresh(4, "claude")
        vendor.plans.append("full")
        self.finish()

    def test_bad_line(self):
        for kind in "chat", "claude":
            with self.subTest(kind):
                self.fresh(4, kind)
                self.rows[1] += "invalid"
                self.assertIn("the row is invalid", self.batch(status=1))
                self.assertEqual(self.tasks()[1]["cost_actual"], 0)
                self.assert_bought_once([self.rows[0], *self.rows[2:]])

    def test_expiry(self):
        for kind in "chat", "claude":
            with self.subTest(kind):
                self.fresh(4, kind)
                vendor.plans.append("expire")
                self.finish()
                self.assertEqual([batch.size for batch in self.made()], [4, 2])
        self.fresh(4, "gemini")
        vendor.plans.append("expire")
        self.batch(status=1)
        self.assertEqual((self.statuses(), len(self.made())), (["OUTCOME_UNKNOWN"] * 4, 1))

    def test_cancel(self):
        self.send()
        site.host.payonce("cancel", "--job", self.tasks()[0]["job_id"], check=False)
        processes.wait(lambda: self.statuses() == ["SUCCEEDED", "CANCELED"] * 2, "the cancel")
        self.assertEqual([batch.state for batch in self.made()], ["canceled"])

    def test_cancel_of_one_row_is_too_late(self):
        self.send()
        site.db.execute("SELECT payonce.cancel(%s)", self.tasks()[1]["id"])
        self.finish()

    def test_interrupt_and_edit(self):
        self.send()
        process = processes.start(
            *site.host.command(*site.command("chat", self.name, self.rows)), stdout=subprocess.PIPE, text=True
        )
        next(line for line in process.stdout if "in_progress, 0 of 4 finished" in line)
        process.send_signal(signal.SIGINT)
        process.communicate()
        self.rows.append(f"{self.name}-new")
        self.finish()
        self.assertEqual([(b.size, b.state) for b in self.made()], [(4, "done"), (1, "done")])

    def test_budget(self):
        site.db.execute("SELECT payonce.set_customer_limit('thrifty', 0.012)")
        self.fresh(4)
        self.batch("--customer", "thrifty", "--max-tokens", "1000")
        self.assert_bought_once()
        self.assertLessEqual(max(batch.size for batch in self.made()), 2)


class Crashes(Case):
    def test_worker_dies(self):
        for point in (
            "submit.assigned",
            "submit.intent",
            "submit.before_mark",
            "submit.sent",
            "submit.answered",
            "submit.receipt",
            "poll.done",
            "poll.saved",
            "poll.fetched",
        ):
            with self.subTest(point):
                self.fresh()
                self.arm(point, "kill")
                self.finish()
                self.await_point(point)
                self.assertEqual(len(self.made()), 1)

    def test_worker_dies_between_mark_and_send(self):
        self.arm("submit.marked", "kill")
        self.batch(status=1)
        self.assertEqual((self.statuses(), self.made()), (["OUTCOME_UNKNOWN"] * 4, []))
        self.resolve("requeue", "--force")
        processes.wait(lambda: "OUTCOME_UNKNOWN" not in self.statuses(), "the rows to follow")
        self.finish()

    def test_host_dies_before_the_id_is_committed(self):
        self.arm("super.recording", "kill")
        self.batch("--no-wait")
        site.host.supervisor.wait()
        site.host.kill()
        site.host.start()
        self.finish()

    def test_row_is_canceled_before_the_mark(self):
        earlier = set(vendor.files)
        self.arm("submit.before_mark", "stop")
        self.batch("--no-wait")
        self.await_point("submit.before_mark")
        site.db.execute("SELECT payonce.cancel(%s)", self.tasks()[1]["id"])
        self.resume()
        processes.wait(lambda: self.statuses() == ["SUCCEEDED", "CANCELED"] + ["SUCCEEDED"] * 2, "the rest")
        self.assertEqual([batch.size for batch in self.made()], [3])
        processes.wait(lambda: set(vendor.files) <= earlier, "both uploads to be deleted")


class Failovers(Case):
    def setUp(self):
        super().setUp()
        site.cluster.build_standby()

    def fail_over(self):
        site.cluster.primary.kill()
        site.cluster.promote()
        processes.wait(
            lambda: site.db.try_rows("""SELECT FROM payonce.incarnation
            WHERE timeline = payonce.server_timeline() AND lifted_at IS NOT NULL"""),
            "the barrier",
        )

    def cut_with_rows_queued(self):
        site.host.payonce("hold", self.kind, "--note", "a test")
        self.batch("--no-wait")
        site.cluster.cut_replication()
        site.host.payonce("release", self.kind)

    def test_rows_and_carrier_are_lost(self):
        site.cluster.cut_replication()
        self.send()
        self.fail_over()
        self.finish()
        self.assertEqual(len(self.made()), 1)

    def test_carrier_and_its_response_are_lost(self):
        self.fresh(4, "claude")
        self.cut_with_rows_queued()
        vendor.is_held = True
        vendor.plans.append("lose")
        processes.wait(self.made, "the create")
        self.fail_over()
        site.host.payonce("release", self.kind)
        self.finish()
        self.assertEqual(len(self.made()), 1)

    def test_expiry_and_second_batch_are_lost(self):
        vendor.plans.append("expire")
        self.send()
        site.cluster.cut_replication()
        self.finish()
        self.fail_over()
        self.finish()
        self.assertEqual([batch.size for batch in self.made()], [4, 2])

    def test_lost_refusal_is_replayed_after_the_retry(self):
        """One host's 429 is lost, so another host sends the same attempt.  This row is at full price."""
        self.fresh(1, "claude")
        site.host.payonce("hold", self.kind, "--note", "a test")
        self.batch("--no-wait", half=False)
        site.cluster.cut_replication()
        vendor.override = lambda *_: (429, {"Retry-After": "60"}, {"error": {"message": "slow down"}})
        site.host.payonce("release", self.kind)
        processes.wait(lambda: self.tasks()[0]["attempt"] > 1, "the refusal")
        self.fail_over()
        site.host.kill()
        vendor.reset()
        self.arm("submit.answered", "kill")
        other = site.add_host("other")
        self.addCleanup(other.payonce, "drain", "--retire")
        other.payonce("release", self.kind)
        processes.wait(lambda: self.statuses() == ["OUTCOME_UNKNOWN"], "the retry to park")
        site.cluster.build_standby()
        site.host.start()
        self.fail_over()
        self.assertEqual((self.statuses(), site.bills[self.rows[0]]), (["OUTCOME_UNKNOWN"], 1))
        site.host.payonce("resolve", self.tasks()[0]["id"], "failed", "--actor", "ann", "--note", "a test")

    def lose_batches_of_two_hosts(self):
        """Returns the first carrier, and the host that has sent its expired rows and is down."""
        first, late = site.host, site.add_host(f"late-{self.name}")
        late.wait_until_ready()
        late.kill()
        site.cluster.cut_replication()
        vendor.plans.append("expire")
        self.send()
        carrier = self.carrier()["id"]
        first.kill()
        late.start()
        self.finish()
        late.kill()
        site.cluster.primary.kill()
        site.cluster.promote()
        first.start()
        return carrier, late

    def test_host_of_the_second_batch_is_waived(self):
        carrier, late = self.lose_batches_of_two_hosts()
        restored = "SELECT FROM payonce.vendor_batch WHERE carrier = %s"
        processes.wait(lambda: site.db.try_rows(restored, carrier), "the first host's receipts")
        site.host.payonce("waive", late.id(), "--note", "a test")
        self.batch(status=1)
        self.assertEqual(sorted(self.statuses()), ["OUTCOME_UNKNOWN"] * 2 + ["SUCCEEDED"] * 2)
        self.assertEqual([site.bills[row] for row in self.rows], [1] * 4)
        self.resolve("failed")

    def test_host_of_the_second_batch_reports_late(self):
        carrier, late = self.lose_batches_of_two_hosts()
        self.addCleanup(late.payonce, "drain", "--retire")
        # The first host has read the expiry once the carrier has ended, or is claimed again.
        processes.wait(
            lambda: (
                site.host.log.read_text().count(f"task={carrier}.1: polling continues") > 1
                or site.db.try_rows(f"""SELECT FROM payonce.generation_task
                           WHERE id = {carrier} AND finished_at IS NOT NULL""")
            ),
            "the expiry",
        )
        late.start()
        self.finish()
        self.assertEqual([batch.size for batch in self.made()], [4, 2])

    def test_saved_results_are_lost_before_the_carrier_ends(self):
        self.send()
        self.await_rows_followed()
        site.cluster.cut_replication()
        self.arm("super.completing", "stop")
        vendor.is_held = False
        self.await_point("super.completing")
        self.assertEqual(self.statuses(), ["SUCCEEDED"] * 4)
        row = self.tasks()[0]["id"]
        site.cluster.primary.kill()
        site.cluster.promote()
        self.resume()
        processes.wait(
            lambda: site.db.try_rows(
                """SELECT FROM payonce.generation_task
            WHERE id = %s AND status <> 'SUBMITTED'""",
                row,
            ),
            "the rows to end",
        )
        self.assertEqual(self.statuses(), ["SUCCEEDED"] * 4)
        self.batch()
        self.assert_bought_once()
        self.assertEqual(len(self.made()), 1)

    def test_expiry_and_full_price_rest_are_lost(self):
        vendor.plans.append("expire")
        self.send()
        site.cluster.cut_replication()
        site.host.payonce("hold", self.kind, "--note", "a test")
        vendor.is_held = False
        processes.wait(lambda: "PENDING" in self.statuses(), "the expiry")
        self.batch("--no-wait", half=False)
        site.host.payonce("release", self.kind)
        self.batch(half=False)
        self.assertEqual(len(site.at_full_price & set(self.rows)), 2)
        self.fail_over()
        self.batch()
        self.assert_bought_once()


class Surroundings(Case):
    def test_private_instance(self):
        (site.work / "loopback.conf").write_text(site.providers())
        (site.work / "key").write_text("key")
        processes.give(site.work / "key").chmod(0o600)
        words = [
            os.path.abspath("payonce"),
            *site.command(
                "openai_chat",
                self.name,
                self.rows,
                "--half-price",
                "--real-money",
                "--model",
                "gpt-4o",
                "--state",
                site.work / "state",
                "--settings",
                site.work / "loopback.conf",
                "--key-file",
                site.work / "key",
            ),
        ]
        vendor.is_held = True
        process = processes.start(*words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        processes.wait(lambda: self.made() or process.poll() is not None, "the create")
        process.send_signal(signal.SIGINT)
        self.assertRegex(
            process.communicate()[0],
            "not been collected. The provider file does not say how long.*\n"
            "(.*\n)* *To continue, which buys nothing twice",
        )
        self.assertFalse((site.work / "state/secrets/openai").exists())
        vendor.is_held = False
        for counts in "0 reused.* 4 bought", "4 reused.* 0 bought":
            self.assertRegex(processes.run(*words)[1], "this start: " + counts)
        self.assert_bought_once()
        self.assertEqual([batch.state for batch in self.made()], ["done"])

    def test_sandbox(self):
        payonce, state = os.path.abspath("payonce"), site.work / "sandbox"
        sandbox = processes.start(payonce, "sandbox", state, death="TERM", stdout=subprocess.PIPE, text=True)
        self.addCleanup(lambda: (sandbox.terminate(), sandbox.communicate()))
        next(line for line in sandbox.stdout if "ready" in line)
        processes.run(
            payonce,
            "-c",
            state / "payonce.conf",
            *site.command("chat", self.name, self.rows, "--half-price", "--fields", "team:billing|tech"),
        )
        self.assertLessEqual(
            {row["team"] for row in site.table(self.name, "answers.csv").values()}, {"billing", "tech"}
        )

    def test_purge(self):
        self.finish()
        processes.wait(lambda: self.carrier()["status"] == "SUCCEEDED", "the carrier")
        site.db.execute("SELECT payonce.expire_content(0, 0, false, %s, false)", self.tasks()[0]["id"] - 1)
        self.assertEqual(self.tasks(), [])
        self.finish()
        carrier = self.carrier()["id"]
        site.db.execute("SELECT payonce.expire_tasks(0, 0, false, %s, false)", carrier - 1)
        self.assertEqual(site.db.rows("SELECT FROM payonce.vendor_batch WHERE carrier = %s", carrier), [])


class Recordings(Case):
    """The vendor replays a recorded batch, with our ids in the place of "0" and "1"."""

    def bodies(self, file):
        path = pathlib.Path(os.environ.get("PAYONCE_RECORDINGS", "none"), "batches", file)
        if not path.exists():
            print("SKIP: no recordings")
            return None
        return [json.loads(line)["answer"]["body"] for line in path.read_text().splitlines()]

    def replay(self, file, kind):
        if not (bodies := self.bodies(file)):
            return None
        self.fresh(2, kind)
        self.send()
        batch, last = self.made()[0], [b for b in bodies if isinstance(b, dict)][-1]
        with vendor.lock:
            vendor.end(batch, "done")
            self.assertLessEqual(set(batch.view()), set(last))
            inline = last.get("outputs") or [
                {"key": line["metadata"]["custom_id"], "response": line["response"]}
                for line in last.get("response", {}).get("inlinedResponses", {}).get("inlinedResponses", [])
            ]
            lines = inline or [json.loads(line) for line in bodies[-1].splitlines()]
            self.assertLessEqual(set(json.loads(batch.output[0])), set(lines[0]))
            key = "key" if kind == "gemini" else "custom_id"
            batch.output = [
                json.dumps(line | {key: json.loads(sent)[key]}) for line, sent in zip(lines, batch.lines, strict=True)
            ]
        self.batch()
        return [row.get("answer") for row in site.table(self.name, "answers.csv").values()]

    def test_recorded_results(self):
        # The cost of the first row, from its tokens and the batch rates.
        for file, kind, cost in (
            ("anthropic.jsonl", "claude", 20 * 0.5 + 5 * 2.5),
            ("gemini.jsonl", "gemini", 13 * 0.15 + 44 * 1.25),
            ("openai.jsonl", "responses", None),
            ("mistral.jsonl", "mistral", None),
        ):
            with self.subTest(file):
                if answers := self.replay(file, kind):
                    self.assertEqual(answers, ["4", "Jupiter"])
                    self.assertGreater(self.tasks()[0]["cost_actual"], 0)
                    if cost:
                        self.assertAlmostEqual(self.tasks()[0]["cost_actual"] * 1e6, cost)

    def test_recorded_embeddings(self):
        if self.replay("openai-embeddings.jsonl", "embed"):
            lines = self.bodies("openai-embeddings.jsonl")[-1].splitlines()
            got = (site.work / self.name / "answers.jsonl").read_text().splitlines()
            self.assertEqual(
                [json.loads(line)["embedding"] for line in got],
                [json.loads(line)["response"]["body"]["data"][0]["embedding"] for line in lines],
            )
            self.assertAlmostEqual(self.tasks()[0]["cost_actual"] * 1e6, 6 * 0.01)

    def test_recorded_cancel(self):
        # The recording ends while the batch is "canceling", when a row may still finish.
        if not (bodies := self.bodies("anthropic-cancel.jsonl")):
            return
        self.fresh(2, "claude")
        self.send()
        batch = self.made()[0]
        self.assertLessEqual(set(batch.view()), set(bodies[0]))
        batch.recorded = bodies[0]
        site.host.payonce("cancel", "--job", self.tasks()[0]["job_id"], check=False)
        processes.wait(lambda: batch.state == "canceled", "the cancel")
        batch.recorded = bodies[1]
        processes.wait(lambda: (self.carrier()["progress_note"] or "").startswith("canceling"), "a poll")
        self.assertEqual(self.statuses(), ["SUBMITTED"] * 2)
        batch.recorded = None
        processes.wait(lambda: self.statuses() == ["SUCCEEDED", "CANCELED"], "the end")


if __name__ == "__main__":
    unittest.main()

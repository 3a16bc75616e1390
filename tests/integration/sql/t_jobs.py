"""A job's status, cancel and redo while one of its steps is parked.

The tests act as a supervisor.  They commit, since job.ended is emitted at the commit.
"""

import collections
import json
import os
import re
import subprocess
import unittest

from harness import job_rig, testcase
from harness.postgres import Refused, Session
from harness.testcase import TestCase

PARKED = "OUTCOME_UNKNOWN"
CHANGES = {
    "mark": {"cost": 1, "currency": "USD"},
    "record": {"request_id": "r1", "deadline_s": 600},
    "done": {"result": "{}"},
    "fail": {"reason": "failed_by_provider"},
    "park": {"reason": "no_answer"},
}


def setUpModule():
    global db, app
    Session(os.environ["PAYONCE_TEST_PG"] + " dbname=postgres").execute("CREATE DATABASE jobs")
    db = Session(os.environ["PAYONCE_TEST_PG"] + " dbname=jobs")
    payonce("migrate")
    db.execute((testcase.LIB / "claim.sql").read_text())
    db.execute("""INSERT INTO payonce.kind (kind, provider, model, estimate, currency, events, by_host)
        VALUES ('clip', 'p', 'm', 1, 'USD', NULL, 'a'), ('webhook-shop', NULL, NULL, NULL, NULL, '{job.ended}', 'a')""")
    claim()
    app = Session(db.conninfo)
    app.execute("SET ROLE payonce_app")


def payonce(*words):
    return subprocess.check_output(["./payonce", "-d", db.conninfo, *words], text=True)


def claim():
    return db.rows("SELECT * FROM test.claim('a', '{clip}', '{p}', '{m}', '{1}', 3600, true)")


def film(take=1):
    return {"steps": {"clip": {"kind": "clip", "try": take}, "film": {"kind": "clip", "after": ["clip"]}}}


def order(take=1):
    return app.execute("SELECT payonce.enqueue_job(%s, 'film', 'ann')", film(take))


def status(job):
    return app.execute("SELECT payonce.job_status(%s)", job)


def cancel(job):
    return [(row["step"], row["answer"]) for row in app.rows("SELECT * FROM payonce.cancel_job(%s)", job)]


def decide():
    db.execute("UPDATE payonce.kind SET resend_by = 'ann', resend_below = 5, resend_per_day = 50 WHERE kind = 'clip'")
    db.execute("SELECT payonce.resend_lost()")


def endings():
    query = "SELECT input #>> '{data,status}' AS status FROM payonce.generation_task WHERE kind = 'webhook-shop'"
    return [row["status"] for row in db.rows(query)]


def finish():
    for _ in film()["steps"]:
        Task("mark", "done")


def api(operation, job=None, body=None, client="shop"):
    query = "SELECT * FROM payonce.api_call(%s, %s, NULL, NULL, NULL, '', %s, NULL, %s, 'film', '{}', NULL, false)"
    return db.rows(query, operation, client, job, body)[0]


class Task:
    """The next task of the queue."""

    def __init__(self, *ops):
        (self.claimed,) = claim()
        self.id = self.claimed["id"]
        for op in ops:
            self.write(op)

    def write(self, op):
        change = {"op": op, "id": self.id, "token": self.claimed["lease_token"]} | CHANGES[op]
        assert db.rows("SELECT FROM payonce.write('a', %s) WHERE NOT is_busy", json.dumps([change])), op

    def __getitem__(self, column):
        return db.rows("SELECT * FROM payonce.generation_task WHERE id = %s", self.id)[0][column]

    def parked(self, column):
        return app.rows("SELECT * FROM payonce.parked WHERE id = %s", self.id)[0][column]

    def resolve(self, action, request_id=None):
        return db.execute("SELECT payonce.resolve(%s, %s, 'ann', 'why', %s)", self.id, action, request_id)

    def replay(self, outcome, sent_s=0):
        receipt = job_rig.receipt(self.claimed, outcome, sent_s=sent_s)
        db.execute("SELECT payonce.replay_receipts('a', %s)", json.dumps([receipt]))


def lose_everything():
    for table in "task_event", "task_dep", "past_attempt", "generation_task", "job":
        db.execute(f"DELETE FROM payonce.{table}")


class Case(TestCase):
    def setUp(self):
        lose_everything()
        db.execute("UPDATE payonce.kind SET resend_by = NULL")


class Functions(TestCase):
    def test_none_replaces_another(self):
        """A second definition with the same signature would silently change the first one's callers."""
        text = "".join(path.read_text() for path in (testcase.LIB.parents[1] / "sql/functions").rglob("*.sql"))
        written = collections.Counter(re.findall(r"CREATE OR REPLACE FUNCTION payonce\.(\w+)", text))
        installed = db.rows("SELECT proname FROM pg_proc WHERE pronamespace = 'payonce'::regnamespace")
        self.assertGreater(len(written), 100)
        self.assertFalse(written - collections.Counter(row["proname"] for row in installed))


class Status(Case):
    def test_it_follows_the_listed_steps(self):
        job = order()
        self.assertEqual(status(job), "RUNNING")
        clip = Task("mark", "park")
        self.assertEqual(status(job), PARKED)
        clip.resolve("failed")
        self.assertEqual(status(job), "FAILED")
        order(2)
        finish()
        self.assertEqual(status(job), "SUCCEEDED")
        order(3)
        self.assertEqual(cancel(job), [("film", "canceled"), ("clip", "canceled")])
        self.assertEqual(status(job), "CANCELED")
        self.assertCountEqual(endings(), ["FAILED", "SUCCEEDED", "CANCELED"])

    def test_an_unknown_job(self):
        self.assertEqual((status(-1), cancel(-1)), ("", []))


class Cancel(Case):
    def test_it_reaches_a_replaced_step(self):
        job = order()
        Task("mark", "record")
        order(2)
        Task("mark", "done")
        self.assertEqual(cancel(job), [("film", "canceled"), ("clip", "ended"), ("clip", "requested")])

    def test_a_client_cancels_only_its_own_tasks(self):
        job = api("createJob", body=film())["body"]["id"]
        replaced = Task("mark", "record")
        api("createJob", body=film(2))
        foreign = int(app.execute("SELECT payonce.enqueue('clip', '{}', job_id => %s)", job))
        self.assertEqual(api("cancelJob", job, client="other")["state"], "P0002")
        self.assertIsNone(replaced["cancel_requested_at"])
        body = api("cancelJob", job)["body"]
        self.assertEqual(body["status"], "CANCELED")
        self.assertEqual([task["reason"] for task in body["tasks"]], ["canceled", "parent_failed"])
        self.assertIsNotNone(replaced["cancel_requested_at"])
        self.assertEqual(Task().id, foreign)

    def test_a_parked_step_stays_parked_through_any_order(self):
        job = order()
        clip = Task("mark", "park")
        self.assertEqual(cancel(job), [("film", "canceled"), ("clip", "too_late")])
        for take in 1, 2, 1:
            order(take)
            decide()
            self.assertEqual((clip.parked("unwanted"), clip.parked("at_risk")), ("canceled", 1))
        self.assertIn("It was canceled", clip.parked("explanation"))
        self.assertEqual(clip.resolve("requeue"), "PENDING")
        Task("mark", "done")

    def test_a_person_can_adopt_it_with_a_pasted_id(self):
        job = order()
        clip = Task("mark", "park")
        cancel(job)
        self.assertRaisesRegex(Refused, "needs the request_id", clip.resolve, "adopt", " \t")
        clip.resolve("adopt", "\u00a0 r 7\r\n")
        self.assertEqual((clip["remote_request_id"], clip["cancel_requested_at"]), ("r 7", None))

    def test_a_late_receipt_that_nothing_was_sent_ends_it(self):
        job = order()
        clip = Task("mark", "park")
        cancel(job)
        clip.replay("unsent")
        self.assertEqual((clip["status"], clip["submit_started_at"]), ("FAILED", None))

    def test_a_batchs_row_is_left_alone(self):
        job = order()
        row = Task("mark", "park")
        db.execute("INSERT INTO payonce.batch_task (task_id, job_id, name, line) VALUES (%s, %s, 'a', 1)", row.id, job)
        db.execute("UPDATE payonce.job SET tasks = '{}'")
        cancel(job)
        self.assertIsNone(row.parked("unwanted"))
        decide()
        self.assertEqual(row["status"], "PENDING")

    def test_the_advice_buys_only_what_is_wanted(self):
        for _ in range(3):
            app.execute("SELECT payonce.enqueue('clip', '{}')")
        tasks = [Task("mark", "park") for _ in range(3)]
        app.execute("SELECT payonce.cancel(%s)", tasks[0].id)
        for advice in payonce("parked"), payonce("show", str(tasks[0].id)):
            self.assertIn("It was canceled", advice)
            self.assertIn(f"resolve {tasks[0].id} failed", advice)
            self.assertNotIn(f"resolve {tasks[0].id} requeue", advice)
        for _ in range(2):
            for line in payonce("parked").splitlines():
                if " requeue --" in line:
                    subprocess.run("./" + line.strip(), shell=True, check=True, stdout=subprocess.DEVNULL)
            self.assertEqual([task["status"] for task in tasks], [PARKED, "PENDING", "PENDING"])


class Redo(Case):
    def test_a_parked_step_is_bought_only_while_it_is_listed(self):
        order()
        clip = Task("mark", "park")
        order(2)
        decide()
        self.assertEqual(clip.parked("unwanted"), "replaced")
        order(1)
        self.assertIsNone(clip.parked("unwanted"))
        decide()
        self.assertEqual(clip["status"], "PENDING")

    def test_it_is_not_bought_before_the_redo_commits(self):
        order()
        clip = Task("mark", "park")
        app.execute("BEGIN")
        order(2)
        decide()
        app.execute("COMMIT")
        self.assertEqual(clip["status"], PARKED)

    def test_the_job_ends_once_without_it(self):
        order()
        clip = Task("mark", "park")
        order(2)
        self.assertEqual(endings(), [])
        finish()
        self.assertEqual(endings(), ["SUCCEEDED"])
        clip.resolve("failed")
        self.assertEqual(endings(), ["SUCCEEDED"])

    def test_it_parks_after_the_others_have_ended(self):
        decide()
        order()
        clip = Task("mark")
        order(2)
        finish()
        self.assertEqual(endings(), [])
        clip.write("park")
        self.assertEqual((clip.parked("unwanted"), endings()), ("replaced", ["SUCCEEDED"]))

    def test_an_order_only_drops_it(self):
        order()
        Task("mark", "done")
        Task("mark", "park")
        self.assertEqual(endings(), [])
        app.execute("SELECT payonce.enqueue_job(%s, 'film', 'ann')", {"steps": {"clip": film()["steps"]["clip"]}})
        self.assertEqual(endings(), ["SUCCEEDED"])


def shots(**seconds):
    return {"steps": {name: {"kind": "clip", "input": {"seconds": n}} for name, n in seconds.items()}}


def edit(job):
    """Orders by the command.  Returns the estimate's cost, and the warnings that both have given."""
    app.execute("BEGIN READ ONLY")
    (estimate,) = app.rows("SELECT * FROM payonce.estimate_job(%s, 'film')", job)
    app.execute("COMMIT")
    words = "./payonce", "-d", db.conninfo, "job", "/dev/stdin", "--dedupe", "film"
    told = subprocess.run(words, input=json.dumps(job), capture_output=True, text=True, check=True).stderr
    warnings = re.findall("warning: (.*)", told)
    assert [text.split(";")[0] for text in warnings] == [text.split(";")[0] for text in estimate["warnings"]], told
    return estimate["cost"], warnings


class Edit(Case):
    def test_inputs_are_compared_by_value(self):
        self.assertEqual(edit(shots(a=7.0, b=8.0)), (2, []))
        Task("mark", "done")
        failed = Task("mark", "fail")
        self.assertEqual(edit(shots(a=7, b=8.0)), (0, []))
        self.assertEqual(edit(shots(a=7, b=8)), (1, []))
        Task("mark", "done")
        self.assertEqual(edit(shots(a=7, b=8.0)), (0, []))
        self.assertEqual((status(failed["job_id"]), claim()), ("FAILED", []))
        self.assertEqual(edit(shots(a=7.5, b=8)), (1, []))

    def test_a_corrected_spelling_reaches_the_steps_that_were_not_sent(self):
        edit(shots(a=7.0, b=7.0, c=7.0, d=7.0))
        sent, refused = Task("mark", "record"), Task("mark", "fail")
        db.execute("SELECT payonce.cancel(task_id) FROM payonce.job_task WHERE name = 'c'")
        self.assertEqual(edit(shots(a=7, b=7.0, c=7, d=7)), (0, []))
        self.assertEqual(edit(shots(a=7, b=7, c=7, d=7)), (3, []))
        sent.write("done")
        self.assertEqual([Task("mark", "done").claimed["input"] for _ in "bcd"], ['{"seconds": 7}'] * 3)
        self.assertEqual((status(refused["job_id"]), claim()), ("SUCCEEDED", []))

    def test_only_renamed_paid_work_is_refused(self):
        edit(shots(a=1, b=2, c=3, d=4))
        done, _, _ = Task("mark", "done"), Task("mark", "fail"), Task("mark", "done")
        with self.assertRaises(subprocess.CalledProcessError) as refused:
            edit(shots(w=1.0, x=2, c=3, y=3, z=4))
        self.assertIn(f"step w would buy the work of step a (task {done.id}) again", refused.exception.stderr)
        self.assertEqual(edit(shots(a=1.0, x=2, c=3, y=3, z=4)), (3, []))

    def test_the_advice_for_a_step_that_can_never_run(self):
        job = order()
        cancel(job)
        longer = {"steps": film()["steps"] | {"poster": {"kind": "clip", "after": ["film"]}, "song": {"kind": "clip"}}}
        cost, (warning,) = edit(longer)
        self.assertEqual(cost, 1)
        self.assertIn("step poster can never run, because step clip", warning)
        for _ in range(2):
            terminal = "script", "-qec", "./" + warning.split("`")[1], "/dev/null"
            subprocess.run(terminal, input=b"y\n", check=True, stdout=subprocess.DEVNULL)
        for _ in longer["steps"]:
            Task("mark", "done")
        self.assertEqual((status(job), claim()), ("SUCCEEDED", []))

    def test_a_purged_parent_shows_in_the_estimate(self):
        order()
        clip, last = Task("mark", "done"), Task("mark", "done")
        db.execute("SELECT count(*) FROM payonce.purge_content(%s)", {clip.id, last.id})
        redo = film()
        redo["steps"]["film"]["try"] = 2
        self.assertIn("was purged", app.execute("SELECT warnings FROM payonce.estimate_job(%s, 'film')", redo))

    def test_the_task_api_prices_and_warns(self):
        self.assertEqual(api("createJob", body=shots(a=1, b=2))["body"]["warnings"], [])
        Task("mark", "done")
        estimate = api("estimate", body=shots(c=1, b=2))["body"]
        self.assertEqual((estimate["cost"], len(estimate["warnings"])), (1, 1))
        self.assertEqual(api("estimate", body=shots(c=1, b=2), client="other")["body"]["cost"], 2)
        self.assertIn(api("createJob", body=shots(c=1, b=2))["message"].split(";")[0], estimate["warnings"][0])
        api("cancelJob", db.execute("SELECT id FROM payonce.job"))
        longer = {"steps": shots(a=1, b=2)["steps"] | {"c": {"kind": "clip", "after": ["b"]}}}
        (warning,) = api("estimate", body=longer)["body"]["warnings"]
        self.assertEqual(api("createJob", body=longer)["body"]["warnings"], [warning])

    def test_each_edit_without_a_new_task_ends_the_job_again(self):
        edit(shots(a=1, b=2))
        Task("mark", "fail")
        Task("mark", "done")
        for job in shots(b=2), shots(b=2), shots(a=1, b=2), shots(b=2):
            edit(job)
        self.assertCountEqual(endings(), ["FAILED", "SUCCEEDED"] * 2)

    def test_a_plain_requeue_buys_a_replaced_step(self):
        edit(shots(a=1))
        lost = Task("mark", "park")
        edit(shots(a=2))
        Task("mark", "done")
        lost.resolve("requeue")
        self.assertEqual(Task("mark", "done").id, lost.id)

    def test_a_retry_undoes_the_jobs_cancel_for_the_dependents(self):
        job = order()
        clip = Task("mark", "record")
        cancel(job)
        clip.write("fail")
        app.execute("SELECT payonce.retry(%s)", clip.id)
        finish()
        self.assertEqual(status(job), "SUCCEEDED")

    def test_but_not_a_dependents_own_cancel(self):
        job = order()
        clip = Task("mark", "record")
        app.execute("SELECT payonce.cancel(%s)", clip.id + 1)
        cancel(job)
        clip.write("fail")
        app.execute("SELECT payonce.retry(%s)", clip.id)
        Task("mark", "done")
        self.assertEqual(status(job), "CANCELED")

    def test_the_command_says_that_a_parked_tasks_cancel_was_recorded(self):
        order()
        words = "./payonce", "-d", db.conninfo, "cancel", str(Task("mark", "park").id)
        ended = subprocess.run(words, capture_output=True, text=True, check=False)
        self.assertEqual(ended.returncode, 1)
        self.assertIn("the cancel was recorded", " ".join(ended.stderr.split()))


class Restore(Case):
    def restored(self):
        order()
        lost = Task("mark")
        lose_everything()
        lost.replay("sent", 1_750_000_000)
        return Task("park")

    def test_it_shows_the_receipts_time(self):
        clip = self.restored()
        self.assertRegex(clip.parked("marked_at"), "^2025-06-1")
        self.assertEqual(clip["submit_started_at"], clip["created_at"])
        for text in payonce("parked"), payonce("show", str(clip.id)):
            self.assertRegex(text, r"made\sat\s+2025-06-1")
        order()
        clip.resolve("requeue")
        self.assertEqual(Task("mark", "park").parked("marked_at"), clip["submit_started_at"])

    def test_a_mark_that_was_not_lost_keeps_its_time(self):
        order()
        clip = Task("mark", "park")
        clip.replay("sent", 1_750_000_000)
        self.assertEqual(clip.parked("marked_at"), clip["submit_started_at"])

    def test_a_lost_list_replaces_no_step(self):
        clip = self.restored()
        self.assertIsNone(clip.parked("unwanted"))
        order(2)
        self.assertEqual(clip.parked("unwanted"), "replaced")


if __name__ == "__main__":
    testcase.restart_under("with-pg")
    unittest.main()
